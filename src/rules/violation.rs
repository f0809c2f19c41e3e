//! `Violation`, the form in which rules return a finding. It is converted to the public [`Finding`] when it leaves the
//! engine.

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

/// A rule's finding whose message and advice are not formatted yet.
///
/// It dereferences to its [`Finding`] for the identity, the places and the edits. The texts of that `Finding` lack the
/// container's name and the remarks, so show users the result of [`Violation::into_finding`].
#[derive(Debug, Clone, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Violation {
    finding: Finding,
    /// The ruleset in which the rule began to report this case, if that is later than the ruleset that added the rule.
    pub(crate) since: Option<Ruleset>,
    /// The source of the server's purpose (declared or inferred), if the violation applies only because of that
    /// purpose.
    pub(crate) purpose_source: Option<PurposeSource>,
    /// True if the server's purpose makes the violation irrelevant. It is then reported only if the policy denies it.
    pub(crate) is_waived: bool,
    /// True if only `check --before` can find this violation, although the rule also runs at admission.
    pub(crate) is_only_in_files: bool,
    /// The effect of the faulty redis.conf line on a server that loads it, if that is certain enough to deny the
    /// ConfigMap.
    pub(crate) when_loaded: Option<WhenLoaded>,
    /// The name of the container that the violation is about.
    pub(crate) container: Option<String>,
    /// The display name of a component of an operator's resource. Messages show it in place of the container's name,
    /// which the user never wrote.
    component: Option<String>,
    /// True if the violation would be less severe if the server had no replicas.
    pub(crate) rests_on_replicas: bool,
    /// True if no policy may deny a request because of this violation.
    pub(crate) is_never_denied: bool,
    /// True if `plimsoll fix` writes none of the violation's suggestions, since only the user can decide on them.
    pub(crate) is_left_to_user: bool,
    /// The steps of the change that the fix makes or describes; empty if the steps are in `remedies`.
    pub(crate) steps: Vec<Step>,
    /// The alternatives that the advice offers; empty if the only option is the fix's edits or one user decision.
    pub(crate) remedies: Vec<Remedy>,
    pub(crate) remarks: Vec<Remark>,
    /// The manifest or script lines that implement the advice, shown for the user to copy.
    pub(crate) lines: Vec<Lines>,
    /// The harm that following the advice can do to a running server.
    risk: Option<Cow<'static, str>>,
    /// The consequence of the violation for the server, if the message does not state one.
    effect: Option<&'static str>,
    opening: Opening,
    reason_style: ReasonStyle,
}

/// The effect of a faulty redis.conf line on a server that loads it. A Pod loads a changed ConfigMap at its next
/// restart, even without a rollout.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WhenLoaded {
    Exits,
    OutgrowsLimit,
}

/// The message and advice that the brief text report prints for a finding. A field is `None` if the finding's normal
/// text is used.
#[derive(Debug, Clone, Default)]
pub(crate) struct BriefWording {
    pub(crate) message: Option<String>,
    pub(crate) advice: Option<String>,
}

/// The message of a violation as the rule writes it, with the container's name kept apart from the text.
pub(crate) struct Message {
    container: Option<String>,
    opening: Opening,
    text: String,
}

/// The style in which a message begins with the container's name: not at all, as a label (`container redis: …`), or as
/// the subject (`container redis has …`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Opening {
    Absent,
    Label,
    Subject,
}

impl Message {
    /// Returns a message with the container as a label before a whole sentence: `container redis: the limit is too
    /// low`.
    pub(crate) fn in_container(container_name: &str, sentence: impl Into<String>) -> Self {
        Self { container: Some(container_name.to_owned()), opening: Opening::Label, text: sentence.into() }
    }

    /// Returns a message with the container as the subject of the sentence: `container redis has no limit`.
    pub(crate) fn of_container(container_name: &str, predicate: impl Into<String>) -> Self {
        Self { container: Some(container_name.to_owned()), opening: Opening::Subject, text: predicate.into() }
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

    /// Marks the violation as a case that `ruleset` added to an older rule. Until the user selects that ruleset, the
    /// violation at most warns and fails no run.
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

    /// Sets a clause that states how following the advice can cost a running server keys or clients. The formatted
    /// advice then begins with that clause.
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

    /// Puts the steps that make each suggestion safe before that suggestion. `workload` is `None` if an operator or a
    /// controller updates the workload.
    pub(crate) fn add_precautions(
        &mut self,
        context: &Context,
        workload: Option<&ObjectRef>,
        is_workload_name_guessed: bool,
    ) {
        // At admission the risk is not added to the advice, because a webhook's warning must be short.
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
                if is_workload_name_guessed {
                    suggestion.precautions.iter_mut().for_each(Precaution::use_placeholders);
                }
                is_changed |= !suggestion.precautions.is_empty();
            }
        }
        if is_changed && let Some(fix) = &mut self.finding.fix {
            fix.description = word_remedies(&self.remedies, None);
        }
    }

    /// Returns the harm that following the advice can do; `None` if there is none or it has been moved into a remark.
    pub(crate) fn untold_risk(&self) -> Option<&str> {
        self.risk.as_deref()
    }

    /// Lists the rules that may report new findings once the user follows the advice.
    pub(crate) fn announced(&self) -> &[RuleId] {
        for remark in &self.remarks {
            if let Remark::Next(rules) = remark {
                return rules;
            }
        }
        &[]
    }

    /// Replaces the description of the fix with `advice`, which names the Helm values to set.
    pub(crate) fn advise_values(&mut self, advice: String) {
        if let Some(fix) = &mut self.finding.fix {
            fix.description = advice;
        }
        self.reason_style = ReasonStyle::Clause;
    }

    /// Drops the remarks that explain the rule's own description of the fix. Remarks on costs, risks and follow-up
    /// findings stay, since they apply to any description.
    pub(crate) fn drop_explanations(&mut self) {
        self.remarks.retain(|remark| {
            !remark.is_about_fix() || matches!(remark, Remark::Cost(_) | Remark::Next(_) | Remark::Risk(_))
        });
    }

    /// Removes the cost remarks from the violation and returns them, for a caller that shows the costs separately.
    pub(crate) fn take_costs(&mut self) -> Vec<Cost> {
        let costs = self.remarks.iter().filter_map(Remark::cost).cloned().collect();
        self.remarks.retain(|remark| remark.cost().is_none());
        costs
    }

    /// Turns the fix into advice for the user to apply by hand, using the fix's `by_hand` text if it has one.
    pub(crate) fn leave_to_user(&mut self) {
        let Some(fix) = &mut self.finding.fix else { return };
        if fix.by_hand.is_some() {
            self.remarks.retain(|remark| !remark.is_about_fix()); // The `by_hand` text already gives the reasons.
        }
        self.steps.clear();
        *fix = Fix { needs: fix.needs.take(), ..Fix::display(fix.by_hand.as_ref().unwrap_or(&fix.description)) };
    }

    /// Replaces the fix with the text `advice`, for cases in which its edits would not help. The policy's action for
    /// the violation stays the same.
    pub(crate) fn advise_instead(&mut self, advice: String) {
        let Some(fix) = &mut self.finding.fix else { return };
        fix.description = advice;
        fix.edits.clear();
        self.steps.clear();
        self.remarks.retain(|remark| !remark.is_about_fix());
    }

    /// Adds a second place that helps to explain the violation, with a label for reports.
    pub(crate) fn related(mut self, place: Place, label: &str) -> Self {
        self.finding = self.finding.related(place, label);
        self
    }

    /// Sets the violation's severity, for a case that is less severe than the rule's default.
    pub(crate) fn severity(mut self, severity: Severity) -> Self {
        self.finding.severity = severity;
        self
    }

    /// Records the name or absolute path that the message or advice quotes and that may come from another object. Only
    /// that text is hidden from a user who may not read the object.
    pub(crate) fn quoting(mut self, quoted: Option<String>) -> Self {
        self.finding.quoted = quoted;
        self
    }

    /// Marks the violation as applying only because of the server's `purpose`. It is never denied if the purpose is
    /// inferred.
    pub(crate) fn resting_on(mut self, purpose: &KnownPurpose) -> Self {
        self.purpose_source = Some(purpose.source);
        self
    }

    /// Marks the violation as waived if `is_waived`: the server's purpose makes it irrelevant, or another rule reports
    /// it.
    pub(crate) fn waived_if(mut self, is_waived: bool) -> Self {
        self.is_waived = is_waived;
        self
    }

    pub(crate) fn only_in_files(mut self) -> Self {
        self.is_only_in_files = true;
        self
    }

    /// Sets the gap, which measures how far the setting is from the nearest allowed value.
    pub(crate) fn gap(mut self, gap: f64) -> Self {
        self.finding.gap = gap;
        self
    }

    /// Formats the violation as a [`Finding`] whose fix is only advised, not applied.
    pub(crate) fn into_finding(mut self) -> Finding {
        self.remarks.retain(Remark::is_shown_with_advice);
        self.into_fixed_finding()
    }

    /// Formats the violation as a [`Finding`] with all remarks, including those that are shown only if the fix is
    /// applied.
    pub(crate) fn into_fixed_finding(mut self) -> Finding {
        self.finding.message = word_message(self.open_message(), &self.remarks);
        if let Some(fix) = &mut self.finding.fix {
            fix.description = word_advice(std::mem::take(&mut fix.description), &self.remarks, self.reason_style);
        }
        self.finding
    }

    /// Sets the consequence for the server, for a message that states only what is wrong.
    pub(crate) fn effect(mut self, effect: &'static str) -> Self {
        self.effect = Some(effect);
        self
    }

    /// Formats the violation for the brief text report: the message with its consequence, and the advice without the
    /// calculation of its value.
    pub(crate) fn word_briefly(&self) -> BriefWording {
        let mut brief = BriefWording::default();
        if let Some(effect) = self.effect {
            brief.message = Some(word_message(format!("{}; {effect}", self.open_message()), &self.remarks));
        }
        // If the namespace lacks the capacity for the fix (`no_room`), the advice is not shortened.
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

    /// Makes the message begin with the name of a component of an operator's resource. The message then omits the
    /// container's name if it is the operator's own container, but still names a container that the user added.
    pub(crate) fn name_component(&mut self, component_name: String, operator_container_name: &str) {
        if self.container.as_deref() != Some(operator_container_name) {
            self.finding.message = self.open_message();
            self.opening = Opening::Absent;
        }
        self.component = Some(component_name);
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
