//! A finding with its facts, as rules return it. The released [`Finding`] is made from it where it leaves the engine.

use std::ops::{Deref, DerefMut};

use super::finding::{Finding, Identity, Severity};
use super::info::RuleInfo;
use super::proposal::Proposal;
use super::remark::{Remark, word_message};
use super::remedy::Remedy;
use super::ruleset::Ruleset;
use crate::kubernetes::{ObjectRef, Place};

/// A finding that is not worded yet.
///
/// It dereferences to its [`Finding`] for the identity, the places and the edits. The texts there are only the rule's own
/// part: show those of [`Violation::into_finding`].
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Violation {
    finding: Finding,
    /// The ruleset that brought this case, if it came later than its rule.
    pub(crate) since: Option<Ruleset>,
    /// The name of the container that it is about.
    pub(crate) container: Option<String>,
    /// The words that name a part of an operator's resource. They take the place of the container, which the user never named.
    component: Option<String>,
    /// True if it would be milder without the server's replicas.
    pub(crate) rests_on_replicas: bool,
    /// The choices that its fix offers; empty if that is plain text.
    pub(crate) remedies: Vec<Remedy>,
    pub(crate) remarks: Vec<Remark>,
    opening: Opening,
}

/// A rule's description of a fault.
pub(crate) struct Message {
    container: Option<String>,
    opening: Opening,
    text: String,
}

/// The way in which the container comes before a message's text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Opening {
    Absent,
    Label,
    Subject,
}

impl Message {
    /// Returns a whole sentence on a container: `container redis: the limit is too low`.
    pub(crate) fn in_container(name: &str, sentence: impl Into<String>) -> Self {
        Self { container: Some(name.to_owned()), opening: Opening::Label, text: sentence.into() }
    }

    /// Returns a sentence whose subject is a container: `container redis has no limit`.
    pub(crate) fn of_container(name: &str, predicate: impl Into<String>) -> Self {
        Self { container: Some(name.to_owned()), opening: Opening::Subject, text: predicate.into() }
    }
}

impl From<String> for Message {
    fn from(text: String) -> Self {
        Self { container: None, opening: Opening::Absent, text }
    }
}

impl Violation {
    pub(crate) fn new(identity: Identity, severity: Severity, at: Place, message: Message) -> Self {
        let finding = Finding::new(identity, severity, at, message.text);
        Self { container: message.container, opening: message.opening, ..Self::from(finding) }
    }

    /// Returns a violation of a rule, with the rule's severity.
    pub(super) fn of_rule(rule: &RuleInfo, object: &ObjectRef, subject: &str, at: Place, message: Message) -> Self {
        let identity = Identity { rule: rule.id.into(), workload: object.clone(), subject: subject.to_owned() };
        Self::new(identity, rule.severity, at, message)
    }

    /// Dates a case that is newer than its rule. Until that ruleset is named, it warns at most and fails no run.
    pub(crate) fn since(mut self, ruleset: Ruleset) -> Self {
        self.since = Some(ruleset);
        self
    }

    pub(crate) fn fix(mut self, fix: impl Into<Proposal>) -> Self {
        self.set_fix(fix.into());
        self
    }

    pub(crate) fn set_fix(&mut self, proposal: Proposal) {
        self.finding.fix = Some(proposal.fix);
        self.remedies = proposal.remedies;
    }

    /// Gives other advice than the rule's.
    pub(crate) fn replace_advice(&mut self, advice: String) {
        if let Some(fix) = &mut self.finding.fix {
            fix.description = advice;
        }
    }

    /// Adds another place.
    pub(crate) fn related(mut self, place: Place, label: &str) -> Self {
        self.finding = self.finding.related(place, label);
        self
    }

    /// Sets the severity, where it is lower than the rule's.
    pub(crate) fn severity(mut self, severity: Severity) -> Self {
        self.finding.severity = severity;
        self
    }

    /// Names the word of a configuration that its message quotes.
    pub(crate) fn quoting(mut self, quoted: Option<String>) -> Self {
        self.finding.quoted = quoted;
        self
    }

    /// Sets the distance from the allowed value.
    pub(crate) fn gap(mut self, gap: f64) -> Self {
        self.finding.gap = gap;
        self
    }

    /// Words it.
    pub(crate) fn into_finding(self) -> Finding {
        Finding { message: word_message(self.open_message(), &self.remarks), ..self.finding }
    }

    fn open_message(&self) -> String {
        let text = &self.finding.message;
        let container = self.container.as_deref().unwrap_or_default();
        match (&self.component, self.opening) {
            (Some(component), Opening::Subject) => format!("{component}: its container {text}"),
            (Some(component), Opening::Label | Opening::Absent) => format!("{component}: {text}"),
            (None, Opening::Subject) => format!("container {container} {text}"),
            (None, Opening::Label) => format!("container {container}: {text}"),
            (None, Opening::Absent) => text.clone(),
        }
    }

    /// Names the component of an operator's resource. Its own container goes without saying; one that the user added does not.
    pub(crate) fn name_component(&mut self, component: String, own_container: &str) {
        if self.container.as_deref() != Some(own_container) {
            self.finding.message = self.open_message();
            self.opening = Opening::Absent;
        }
        self.component = Some(component);
    }
}

impl From<Finding> for Violation {
    fn from(finding: Finding) -> Self {
        Self {
            finding,
            since: None,
            container: None,
            component: None,
            rests_on_replicas: false,
            remedies: Vec::new(),
            remarks: Vec::new(),
            opening: Opening::Absent,
        }
    }
}

impl Deref for Violation {
    type Target = Finding;

    fn deref(&self) -> &Finding {
        &self.finding
    }
}

impl DerefMut for Violation {
    fn deref_mut(&mut self) -> &mut Finding {
        &mut self.finding
    }
}
