//! A finding with its facts, as rules return it. The released [`Finding`] is made from it where it leaves the engine.

use std::borrow::{Borrow, Cow};
use std::ops::{Deref, DerefMut};

use super::context::Context;
use super::cost::Cost;
use super::finding::{Finding, Fix, Identity, Severity};
use super::info::{Door, RuleInfo};
use super::lines::Lines;
use super::precaution::Precaution;
use super::proposal::Proposal;
use super::remark::{ReasonStyle, Remark, word_advice, word_message};
use super::remedy::{Remedy, word_remedies};
use super::rule_id::RuleId;
use super::ruleset::Ruleset;
use super::step::Step;
use crate::kubernetes::{ObjectRef, Place};
use crate::purpose::{KnownPurpose, PurposeSource};

/// A finding that is not worded yet.
///
/// It dereferences to its [`Finding`] for the identity, the places and the edits. The texts there are only the rule's own
/// part: show those of [`Violation::into_finding`].
#[derive(Debug, Clone, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Violation {
    finding: Finding,
    /// The ruleset that brought this case, if it came later than its rule.
    pub(crate) since: Option<Ruleset>,
    /// The source of the purpose that it rests on.
    pub(crate) purpose_source: Option<PurposeSource>,
    /// True if the purpose makes it pointless. It is then reported only where the policy denies it.
    pub(crate) is_waived: bool,
    /// True for a case that only `check --before` finds, although its rule also runs at admission.
    pub(crate) is_only_in_files: bool,
    /// The harm of its line, if that is certain enough to refuse a ConfigMap for it.
    pub(crate) when_loaded: Option<WhenLoaded>,
    /// The name of the container that it is about.
    pub(crate) container: Option<String>,
    /// The words that name a part of an operator's resource. They take the place of the container, which the user never named.
    component: Option<String>,
    /// True if it would be milder without the server's replicas.
    pub(crate) rests_on_replicas: bool,
    /// True if no policy may deny it.
    pub(crate) is_never_denied: bool,
    /// True if `fix` writes none of its suggestions, since only the user can decide on them.
    pub(crate) is_left_to_user: bool,
    /// The change that its fix makes or describes; empty if the remedies hold it.
    pub(crate) steps: Vec<Step>,
    /// The choices that its fix offers; empty if the fix's edits are the only one, or if it is one decision.
    pub(crate) remedies: Vec<Remedy>,
    pub(crate) remarks: Vec<Remark>,
    /// The lines that carry its advice out, for the author of a manifest.
    pub(crate) lines: Vec<Lines>,
    /// The harm that its advice can do to a running server.
    risk: Option<Cow<'static, str>>,
    /// The consequence for the server, if the message names none.
    effect: Option<&'static str>,
    opening: Opening,
    reason_style: ReasonStyle,
}

/// The fate of a server that loads a line. A Pod loads its ConfigMaps at each restart, without any rollout.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WhenLoaded {
    Exits,
    OutgrowsLimit,
}

/// The sentences that the brief text prints in place of a finding's own; `None` where they are the same.
#[derive(Debug, Clone, Default)]
pub(crate) struct BriefWording {
    pub(crate) message: Option<String>,
    pub(crate) advice: Option<String>,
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

    pub(crate) fn lines(mut self, lines: Vec<Lines>) -> Self {
        self.lines = lines;
        self
    }

    /// Says, as a clause, how its advice can cost a running server keys or clients. The advice then begins with that.
    pub(crate) fn risk(mut self, risk: impl Into<Cow<'static, str>>) -> Self {
        self.risk = Some(risk.into());
        self
    }

    pub(crate) fn set_fix(&mut self, proposal: Proposal) {
        self.finding.fix = Some(proposal.fix);
        self.steps = proposal.steps;
        self.remedies = proposal.remedies;
        self.remarks.retain(|remark| !remark.is_about_fix());
        self.remarks.extend(proposal.remarks);
    }

    /// Begins each suggestion with the steps that make it safe. `workload` is `None` if an operator or a controller updates it.
    pub(crate) fn add_precautions(&mut self, context: &Context, workload: Option<&ObjectRef>, is_name_guessed: bool) {
        // A warning of the webhook has no room for it.
        if context.door != Door::Admission
            && let Some(risk) = self.risk.take()
        {
            self.remarks.push(Remark::Risk(risk.into_owned()));
        }
        let mut is_changed = false;
        for remedy in &mut self.remedies {
            if let Remedy::Suggestion(suggestion) = remedy {
                is_changed |= !suggestion.precautions.is_empty();
                suggestion.fit_precautions(context, workload);
                if is_name_guessed {
                    suggestion.precautions.iter_mut().for_each(Precaution::use_placeholders);
                }
                is_changed |= !suggestion.precautions.is_empty();
            }
        }
        if is_changed && let Some(fix) = &mut self.finding.fix {
            fix.description = word_remedies(&self.remedies, None);
        }
    }

    /// Returns the harm that its advice can do, unless a remark says it already.
    pub(crate) fn untold_risk(&self) -> Option<&str> {
        self.risk.as_deref()
    }

    /// Lists the rules whose findings may follow its advice.
    pub(crate) fn announced(&self) -> &[RuleId] {
        for remark in &self.remarks {
            if let Remark::Next(rules) = remark {
                return rules;
            }
        }
        &[]
    }

    /// Gives the advice as Helm values.
    pub(crate) fn advise_values(&mut self, values: String) {
        if let Some(fix) = &mut self.finding.fix {
            fix.description = values;
        }
        self.reason_style = ReasonStyle::Clause;
    }

    /// Drops the remarks that explain the rule's own wording of the fix. Its costs hold in any wording.
    pub(crate) fn drop_explanations(&mut self) {
        self.remarks.retain(|remark| {
            !remark.is_about_fix() || matches!(remark, Remark::Cost(_) | Remark::Next(_) | Remark::Risk(_))
        });
    }

    /// Takes the costs out of its remarks, for a caller that shows them by themselves.
    pub(crate) fn take_costs(&mut self) -> Vec<Cost> {
        let costs = self.remarks.iter().filter_map(Remark::cost).cloned().collect();
        self.remarks.retain(|remark| remark.cost().is_none());
        costs
    }

    /// Leaves the fix to a person, in the words for that if it has any.
    pub(crate) fn leave_to_user(&mut self) {
        let Some(fix) = &mut self.finding.fix else { return };
        if fix.by_hand.is_some() {
            self.remarks.retain(|remark| !remark.is_about_fix()); // Those words give the reasons already.
        }
        self.steps.clear();
        *fix = Fix { needs: fix.needs.take(), ..Fix::display(fix.by_hand.as_ref().unwrap_or(&fix.description)) };
    }

    /// Replaces the fix by words, where its edits would not help. The policy's action on it stays the same.
    pub(crate) fn advise_instead(&mut self, advice: String) {
        let Some(fix) = &mut self.finding.fix else { return };
        fix.description = advice;
        fix.edits.clear();
        self.steps.clear();
        self.remarks.retain(|remark| !remark.is_about_fix());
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

    /// Names the word or absolute path that its texts quote, and that may come from another object. Only that is hidden from a
    /// recipient who may not read the object.
    pub(crate) fn quoting(mut self, quoted: Option<String>) -> Self {
        self.finding.quoted = quoted;
        self
    }

    /// Says that it holds only for this purpose. For an inferred one it is never denied.
    pub(crate) fn resting_on(mut self, purpose: &KnownPurpose) -> Self {
        self.purpose_source = Some(purpose.source);
        self
    }

    /// Says whether the server's purpose makes it pointless, or gives it to another rule.
    pub(crate) fn waived_if(mut self, is_waived: bool) -> Self {
        self.is_waived = is_waived;
        self
    }

    pub(crate) fn only_in_files(mut self) -> Self {
        self.is_only_in_files = true;
        self
    }

    /// Sets the distance from the allowed value.
    pub(crate) fn gap(mut self, gap: f64) -> Self {
        self.finding.gap = gap;
        self
    }

    /// Words it, with its fix as advice.
    pub(crate) fn into_finding(mut self) -> Finding {
        self.remarks.retain(Remark::is_shown_with_advice);
        self.into_fixed_finding()
    }

    /// Words it with all its remarks, as is due when its fix is applied.
    pub(crate) fn into_fixed_finding(mut self) -> Finding {
        self.finding.message = word_message(self.open_message(), &self.remarks);
        if let Some(fix) = &mut self.finding.fix {
            fix.description = word_advice(std::mem::take(&mut fix.description), &self.remarks, self.reason_style);
        }
        self.finding
    }

    /// Names the consequence, for a message that states only the fault.
    pub(crate) fn effect(mut self, effect: &'static str) -> Self {
        self.effect = Some(effect);
        self
    }

    /// Words it for the brief text: the message with its effect, and the advice without the derivation of its value.
    pub(crate) fn word_briefly(&self) -> BriefWording {
        let mut brief = BriefWording::default();
        if let Some(effect) = self.effect {
            brief.message = Some(word_message(format!("{}; {effect}", self.open_message()), &self.remarks));
        }
        // Advice for which the namespace has no room is printed whole.
        if let Some(fix) = &self.finding.fix
            && fix.no_room.is_none()
            && self.remarks.iter().any(Remark::is_derivation)
        {
            let mut remarks = self.remarks.clone();
            remarks.retain(|remark| remark.is_shown_with_advice() && !remark.is_derivation());
            brief.advice = Some(word_advice(fix.description.clone(), &remarks, self.reason_style));
        }
        brief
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
            purpose_source: None,
            is_waived: false,
            is_only_in_files: false,
            when_loaded: None,
            container: None,
            component: None,
            rests_on_replicas: false,
            is_never_denied: false,
            is_left_to_user: false,
            steps: Vec::new(),
            remedies: Vec::new(),
            remarks: Vec::new(),
            lines: Vec::new(),
            risk: None,
            effect: None,
            reason_style: ReasonStyle::Parenthesis,
            opening: Opening::Absent,
        }
    }
}

impl Borrow<Finding> for Violation {
    fn borrow(&self) -> &Finding {
        &self.finding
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
