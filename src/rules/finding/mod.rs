//! [`Finding`], the result of a rule. Its message and advice stay data until somebody asks for their words.

pub(super) mod applicability;
pub(super) mod consent;
pub(super) mod cost;
pub(super) mod fault;
pub(super) mod fix;
pub(super) mod gap;
pub(super) mod remark;
pub(super) mod withheld;

use std::borrow::Cow;

use sha2::{Digest, Sha256};

use super::advice::lines::AdviceSnippet;
use super::advice::precaution::Precaution;
use super::advice::remedy::{AdviceOption, format_advice_options};
use super::advice::step::AdviceStep;
use super::define::context::Context;
use super::define::door::Door;
use super::define::rule_id::RuleId;
use super::finding::cost::FixSideEffect;
use super::finding::fix::{Fix, Identity, Related, Severity};
use super::finding::remark::{ReasonStyle, ViolationRemark, format_advice_with_remarks, format_message_with_remarks};
use crate::kubernetes::{ObjectRef, Place};
use crate::purpose::{KnownPurpose, PurposeSource};
use crate::workload::{FactName, Needs};

/// A problem that a rule found in a workload, or a notice that a rule lacked the input to check it.
#[derive(Debug, Clone, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Finding {
    /// The rule's id, or that of a [`Notice`](super::Notice).
    pub rule: RuleId,
    /// The severity of this finding, which is at most the severity in the rule's metadata.
    pub severity: Severity,
    /// The rule's own words for the problem, without the container's name and the remarks. Users get [`Self::message`].
    pub(crate) problem: String,
    /// The name or path in `problem` that is quoted from a configuration. Some recipients are not allowed to read it.
    pub(crate) quoted: Option<String>,
    /// The workload that the finding is about.
    pub workload: ObjectRef,
    /// The name of the container, volume or directive that the finding is about. The name is part of the finding's
    /// identity, so it is never an index or a value.
    pub subject: String,
    /// The object and field that the finding points to.
    pub at: Place,
    /// Other places that are relevant to the finding.
    pub(crate) related: Vec<Related>,
    /// The fix for the problem, if there is one. Its description lacks the remarks that [`Self::advice`] adds.
    pub fix: Option<Fix>,
    /// The relative distance of the checked value from the allowed value: 0.5 means 50% too much or too little. It is 0
    /// if the rule measures no value.
    pub gap: f64,
    /// For an `unknown-fact` notice, the missing input that would make the fact known.
    pub needs: Option<Needs>,
    /// The fact of the model that is unknown, if any.
    pub(crate) fact: Option<FactName>,
    /// The fact that the finding assumes without proof. Such a finding is never denied.
    pub(crate) assumed_fact: Option<FactName>,
    /// The source of the server's purpose (declared or inferred), if the finding applies only because of that
    /// purpose.
    pub(crate) purpose_source: Option<PurposeSource>,
    /// True if the server's purpose makes the finding irrelevant. It is then reported only if the policy denies it.
    pub(crate) is_waived: bool,
    /// True if only `check --before` can find this finding, although the rule also runs at admission.
    pub(crate) is_only_in_files: bool,
    /// True if the change may be right, but risks the keys of a declared queue or store, so that its owner must accept it.
    pub(crate) needs_consent: bool,
    /// The effect of the faulty redis.conf line on a server that loads it, if that is certain enough to deny the
    /// ConfigMap.
    pub(crate) when_loaded: Option<ConfigLoadEffect>,
    /// The name of the container that the finding is about.
    pub(crate) container: Option<String>,
    /// The display name of a component of an operator's resource. Messages show it in place of the container's name,
    /// which the user never wrote.
    component: Option<String>,
    /// True if the finding would be less severe if the server had no replicas.
    pub(crate) is_worse_because_of_replicas: bool,
    /// True if no policy may deny a request because of this finding.
    pub(crate) is_never_denied: bool,
    /// True if `plimsoll fix` writes none of the finding's suggestions, since only the user can decide on them.
    pub(crate) needs_user_decision: bool,
    /// True if the server gets no default limit even when it is new, so that its owner must choose one.
    pub(crate) needs_own_limit: bool,
    /// True if nothing is wrong, and the finding only carries an edit of `fix --memory`.
    pub(crate) is_resize: bool,
    pub(crate) remarks: Vec<ViolationRemark>,
    /// The manifest or script lines that implement the advice, shown for the user to copy.
    pub(crate) lines: Vec<AdviceSnippet>,
    /// The harm that following the advice can do to a running server.
    risk: Option<Cow<'static, str>>,
    /// The consequence of the finding for the server, if the message does not state one.
    effect: Option<&'static str>,
    container_prefix: ContainerPrefix,
    reason_style: ReasonStyle,
}

/// The effect of a faulty redis.conf line on a server that loads it. A Pod loads a changed ConfigMap at its next
/// restart, even without a rollout.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConfigLoadEffect {
    Exits,
    /// The server exits, but a newer release accepts the line.
    ExitsUntilUpgrade,
    OutgrowsLimit,
}

/// The message and advice that the brief text report prints for a finding. A field is `None` if the finding's normal
/// text is used.
#[derive(Debug, Clone, Default)]
pub(crate) struct BriefText {
    pub(crate) message: Option<String>,
    pub(crate) advice: Option<String>,
}

/// A finding's message, split into the problem and the assumptions that follow it. A report prints the assumptions only
/// once for findings that it groups together.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct MessageWithAssumptions {
    pub(crate) fault: String,
    /// The short message without the assumption under which the manifest was rendered; `None` if there is no such
    /// assumption.
    pub(crate) without_caveat: Option<String>,
    pub(crate) assumptions: Vec<ViolationRemark>,
}

/// The message of a finding as the rule writes it, with the container's name kept apart from the text.
pub(crate) struct ViolationMessage {
    container: Option<String>,
    container_prefix: ContainerPrefix,
    text: String,
}

/// The style in which a message begins with the container's name: not at all, as a label (`container redis: …`), or as
/// the subject (`container redis has …`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ContainerPrefix {
    Absent,
    Label,
    Subject,
}

impl ViolationMessage {
    /// Returns a message with the container as a label before a whole sentence: `container redis: the limit is too
    /// low`.
    pub(crate) fn with_container_label(container_name: &str, sentence: impl Into<String>) -> Self {
        Self {
            container: Some(container_name.to_owned()),
            container_prefix: ContainerPrefix::Label,
            text: sentence.into(),
        }
    }

    /// Returns a message with the container as the subject of the sentence: `container redis has no limit`.
    pub(crate) fn with_container_as_subject(container_name: &str, predicate: impl Into<String>) -> Self {
        Self {
            container: Some(container_name.to_owned()),
            container_prefix: ContainerPrefix::Subject,
            text: predicate.into(),
        }
    }
}

impl From<String> for ViolationMessage {
    fn from(text: String) -> Self {
        Self { container: None, container_prefix: ContainerPrefix::Absent, text }
    }
}

impl Finding {
    /// Creates a finding without a fix and without related places.
    pub(crate) fn new(identity: Identity, severity: Severity, at: Place, message: impl Into<ViolationMessage>) -> Self {
        let Identity { rule, workload, subject } = identity;
        let ViolationMessage { container, container_prefix, text } = message.into();
        Self {
            rule,
            severity,
            problem: text,
            quoted: None,
            workload,
            subject,
            at,
            related: Vec::new(),
            fix: None,
            gap: 0.0,
            needs: None,
            fact: None,
            assumed_fact: None,
            purpose_source: None,
            is_waived: false,
            is_only_in_files: false,
            needs_consent: false,
            when_loaded: None,
            container,
            component: None,
            is_worse_because_of_replicas: false,
            is_never_denied: false,
            needs_user_decision: false,
            needs_own_limit: false,
            is_resize: false,
            remarks: Vec::new(),
            lines: Vec::new(),
            risk: None,
            effect: None,
            reason_style: ReasonStyle::Parenthesis,
            container_prefix,
        }
    }

    /// Returns a hash that identifies the finding across runs: the first 32 hex digits of the SHA-256 of rule,
    /// group/kind, namespace, name and subject, joined by NUL.
    #[must_use]
    pub fn fingerprint(&self) -> String {
        let kind = format!("{}/{}", self.workload.group(), self.workload.kind);
        let parts = [self.rule.as_str(), &kind, &self.workload.namespace, &self.workload.name, &self.subject];
        let digest = Sha256::digest(parts.join("\0").as_bytes());
        format!("{digest:.32x}")
    }

    /// Returns true if both findings have the same rule, workload and subject, for example before and after a change.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        self.rule == other.rule && self.workload == other.workload && self.subject == other.subject
    }

    /// Sets the missing input without which the finding's fact stays unknown.
    #[must_use]
    pub(crate) fn needs(mut self, needs: Needs) -> Self {
        self.needs = Some(needs);
        self
    }

    pub(crate) fn with_fix(mut self, fix: impl Into<Fix>) -> Self {
        self.set_fix(fix.into());
        self
    }

    pub(crate) fn with_example_lines(mut self, lines: Vec<AdviceSnippet>) -> Self {
        self.lines = lines;
        self
    }

    /// Sets a clause that states how following the advice can cost a running server keys or clients. The formatted
    /// advice then begins with that clause.
    pub(crate) fn with_risk_of_advice(mut self, risk: impl Into<Cow<'static, str>>) -> Self {
        self.risk = Some(risk.into());
        self
    }

    pub(crate) fn set_fix(&mut self, mut fix: Fix) {
        self.remarks.retain(|remark| !remark.is_about_fix());
        self.remarks.extend(std::mem::take(&mut fix.remarks));
        self.fix = Some(fix);
    }

    pub(crate) fn steps(&self) -> &[AdviceStep] {
        self.fix.as_ref().map_or(&[], |fix| &fix.steps)
    }

    pub(crate) fn options(&self) -> &[AdviceOption] {
        self.fix.as_ref().map_or(&[], |fix| &fix.options)
    }

    /// Puts the steps that make each suggestion safe before that suggestion. `workload` is `None` if an operator or a
    /// controller updates the workload.
    pub(crate) fn add_precautions_to_suggestions(
        &mut self,
        context: &Context,
        workload: Option<&ObjectRef>,
        is_workload_name_guessed: bool,
    ) {
        // At admission the risk is not added to the advice, because a webhook's warning must be short.
        if context.door != Door::Admission
            && let Some(risk) = self.risk.take()
        {
            self.remarks.push(ViolationRemark::Risk(risk.into_owned()));
        }
        let Some(fix) = &mut self.fix else { return };
        let mut is_changed = false;
        for remedy in &mut fix.options {
            if let AdviceOption::Suggestion(suggestion) = remedy {
                is_changed |= !suggestion.precautions.is_empty();
                suggestion.add_required_precautions(context, workload);
                if is_workload_name_guessed {
                    suggestion.precautions.iter_mut().for_each(Precaution::replace_object_names_with_placeholders);
                }
                is_changed |= !suggestion.precautions.is_empty();
            }
        }
        if is_changed {
            fix.description = format_advice_options(&fix.options, None);
        }
    }

    /// Returns the harm that following the advice can do; `None` if there is none or it has been moved into a remark.
    pub(crate) fn risk_not_yet_in_remarks(&self) -> Option<&str> {
        self.risk.as_deref()
    }

    /// Lists the rules that may report new findings once the user follows the advice.
    pub(crate) fn list_follow_up_rules(&self) -> &[RuleId] {
        for remark in &self.remarks {
            if let ViolationRemark::FollowUpRules(rules) = remark {
                return rules;
            }
        }
        &[]
    }

    /// Replaces the description of the fix with `advice`, which names the Helm values to set, and its options.
    pub(crate) fn set_helm_values_advice(&mut self, advice: String, options: Vec<AdviceOption>) {
        if let Some(fix) = &mut self.fix {
            fix.options = options;
            fix.description = advice;
        }
        self.reason_style = ReasonStyle::Clause;
    }

    /// Rewrites the message, the advice and its caveats.
    pub(crate) fn rewrite_texts(&mut self, rewrite: impl Fn(&str) -> String) {
        let mut texts = vec![&mut self.problem];
        texts.extend(&mut self.component);
        texts.extend(self.fix.as_mut().map(|fix| &mut fix.description));
        for remark in &mut self.remarks {
            if let ViolationRemark::Caveat(text) | ViolationRemark::Detail(text) = remark {
                texts.push(text);
            }
        }
        for text in texts {
            *text = rewrite(text);
        }
    }

    /// Drops the remarks that explain the rule's own description of the fix. Remarks on costs, risks and follow-up
    /// findings stay, since they apply to any description.
    pub(crate) fn drop_remarks_explaining_fix(&mut self) {
        self.remarks.retain(|remark| {
            !remark.is_about_fix()
                || matches!(
                    remark,
                    ViolationRemark::Cost(_)
                        | ViolationRemark::FollowUpRules(_)
                        | ViolationRemark::WorsenedRules(_)
                        | ViolationRemark::Risk(_)
                )
        });
    }

    /// Removes the cost remarks from the finding and returns them, for a caller that shows the costs separately.
    pub(crate) fn take_cost_remarks(&mut self) -> Vec<FixSideEffect> {
        let costs = self.remarks.iter().filter_map(ViolationRemark::as_cost).cloned().collect();
        self.remarks.retain(|remark| remark.as_cost().is_none());
        costs
    }

    /// Turns the fix into advice for the user to apply by hand, using the fix's `by_hand` text if it has one.
    pub(crate) fn make_fix_manual(&mut self) {
        let Some(fix) = &mut self.fix else { return };
        if fix.by_hand.is_some() {
            self.remarks.retain(|remark| !remark.is_about_fix()); // The `by_hand` text already gives the reasons.
        }
        fix.steps.clear();
        let description = fix.by_hand.take().unwrap_or_else(|| fix.description.clone());
        fix.make_manual(&description);
    }

    /// Replaces the fix with the text `advice`, for cases in which its edits would not help. The policy's action for
    /// the finding stays the same.
    pub(crate) fn replace_fix_with_advice(&mut self, advice: String) {
        let Some(fix) = &mut self.fix else { return };
        fix.description = advice;
        fix.edits.clear();
        fix.steps.clear();
        self.remarks.retain(|remark| !remark.is_about_fix());
    }

    /// Adds a second place that helps to explain the finding, with a label for reports.
    pub(crate) fn with_related_place(mut self, place: Place, label: &str) -> Self {
        self.related.reserve_exact(1);
        self.related.push(Related { place, label: label.to_owned() });
        self
    }

    /// Sets the finding's severity, for a case that is less severe than the rule's default.
    pub(crate) fn with_severity(mut self, severity: Severity) -> Self {
        self.severity = severity;
        self
    }

    /// Records the name or absolute path that the message or advice quotes and that may come from another object. Only
    /// that text is hidden from a user who may not read the object.
    pub(crate) fn with_quoted_text_to_redact(mut self, quoted: Option<String>) -> Self {
        self.quoted = quoted;
        self
    }

    /// Marks the finding as applying only because of the server's `purpose`. It is never denied if the purpose is
    /// inferred.
    pub(crate) fn depending_on_purpose(mut self, purpose: &KnownPurpose) -> Self {
        self.purpose_source = Some(purpose.source);
        self
    }

    /// Marks the finding as waived if `is_waived`: the server's purpose makes it irrelevant, or another rule reports
    /// it.
    pub(crate) fn waived_if(mut self, is_waived: bool) -> Self {
        self.is_waived = is_waived;
        self
    }

    pub(crate) fn mark_as_found_only_in_files(mut self) -> Self {
        self.is_only_in_files = true;
        self
    }

    pub(crate) fn mark_as_needing_consent(mut self) -> Self {
        self.needs_consent = true;
        self.mark_as_found_only_in_files()
    }

    /// Sets the gap, which measures how far the setting is from the nearest allowed value.
    pub(crate) fn with_gap_to_allowed_value(mut self, gap: f64) -> Self {
        self.gap = gap;
        self
    }

    /// Returns a one-line description of the problem.
    #[must_use]
    pub fn message(&self) -> String {
        format_message_with_remarks(self.format_message_with_container_prefix(), &self.remarks)
    }

    /// Describes the fix as advice, with its reasons and caveats; `None` if there is no fix.
    #[must_use]
    pub fn advice(&self) -> Option<String> {
        self.format_fix_with_remarks(ViolationRemark::is_shown_for_unapplied_fix)
    }

    /// Describes the fix with the remarks that `is_shown` selects; `None` if there is no fix.
    pub(crate) fn format_fix_with_remarks(&self, is_shown: impl Fn(&ViolationRemark) -> bool) -> Option<String> {
        let description = self.fix.as_ref()?.description.clone();
        let remarks: Vec<ViolationRemark> = self.remarks.iter().filter(|&remark| is_shown(remark)).cloned().collect();
        Some(format_advice_with_remarks(description, &remarks, self.reason_style))
    }

    /// Keeps the same message and advice as plain text, and drops the data behind them. A report can contain thousands
    /// of findings, and the steps of advice are not redacted.
    pub(crate) fn into_plain_text(mut self) -> Self {
        self.problem = self.message();
        (self.component, self.container_prefix, self.lines) = (None, ContainerPrefix::Absent, Vec::new());
        let mut remarks = std::mem::take(&mut self.remarks);
        remarks.retain(ViolationRemark::is_shown_for_unapplied_fix);
        if let Some(fix) = &mut self.fix {
            fix.description =
                format_advice_with_remarks(std::mem::take(&mut fix.description), &remarks, self.reason_style);
            (fix.steps, fix.options) = (Vec::new(), Vec::new());
        }
        self
    }

    /// Borrows the message of a finding that [`Self::into_plain_text`] has returned.
    pub(crate) fn plain_message(&self) -> &str {
        debug_assert_eq!(self.problem, self.message());
        &self.problem
    }

    /// Lists the texts that make up the message.
    pub(crate) fn message_parts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let remarks = self.remarks.iter_mut().filter(|remark| !remark.is_about_fix());
        remarks.filter_map(ViolationRemark::text_mut).chain(self.component.as_mut()).chain([&mut self.problem])
    }

    /// Lists the texts that make up the advice.
    pub(crate) fn advice_parts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let remarks = self.remarks.iter_mut().filter(|remark| remark.is_about_fix());
        remarks.filter_map(ViolationRemark::text_mut).chain(self.fix.as_mut().map(|fix| &mut fix.description))
    }

    /// Returns the message apart from its assumptions; `None` if it has none.
    pub(crate) fn split_assumptions(&self) -> Option<MessageWithAssumptions> {
        let is_assumption = |remark: &ViolationRemark| matches!(remark, ViolationRemark::Assumption(_));
        if !self.remarks.iter().any(is_assumption) {
            return None;
        }
        let (assumptions, others): (Vec<_>, Vec<_>) = self.remarks.iter().cloned().partition(is_assumption);
        let fault = format_message_with_remarks(self.format_message_with_container_prefix(), &others);
        Some(MessageWithAssumptions { fault, without_caveat: None, assumptions })
    }

    /// Adds the assumption under which the manifest was rendered, if any, and then splits the message.
    pub(crate) fn add_rendering_assumption(&mut self, assuming: Option<&str>) -> Option<MessageWithAssumptions> {
        let Some(assuming) = assuming else { return self.split_assumptions() };
        let brief = self.format_brief_text().message.unwrap_or_else(|| self.message());
        self.remarks.push(ViolationRemark::Assumption(assuming.to_owned()));
        Some(MessageWithAssumptions { without_caveat: Some(brief), ..self.split_assumptions()? })
    }

    /// Sets the consequence for the server, for a message that states only what is wrong.
    pub(crate) fn with_consequence(mut self, effect: &'static str) -> Self {
        self.effect = Some(effect);
        self
    }

    /// Formats the finding for the brief text report: the message with its consequence, and the advice without the
    /// calculation of its value.
    pub(crate) fn format_brief_text(&self) -> BriefText {
        let mut brief = BriefText::default();
        if let Some(effect) = self.effect {
            brief.message = Some(format_message_with_remarks(
                format!("{}; {effect}", self.format_message_with_container_prefix()),
                &self.remarks,
            ));
        }
        // If the namespace lacks the capacity for the fix (`no_room`), the advice is not shortened.
        if self.fix.as_ref().is_some_and(|fix| fix.no_room.is_none())
            && self.remarks.iter().any(ViolationRemark::explains_fix_value)
        {
            brief.advice = self
                .format_fix_with_remarks(|remark| remark.is_shown_for_unapplied_fix() && !remark.explains_fix_value());
        }
        brief
    }

    fn format_message_with_container_prefix(&self) -> String {
        let text = &self.problem;
        let container = self.container.as_deref().unwrap_or_default();
        match (&self.component, self.container_prefix) {
            (Some(component), ContainerPrefix::Subject) => format!("{component}: its container {text}"),
            (Some(component), ContainerPrefix::Label | ContainerPrefix::Absent) => format!("{component}: {text}"),
            (None, ContainerPrefix::Subject) => format!("container {container} {text}"),
            (None, ContainerPrefix::Label) => format!("container {container}: {text}"),
            (None, ContainerPrefix::Absent) => text.clone(),
        }
    }

    /// Makes the message begin with the name of a component of an operator's resource. The message then omits the
    /// container's name if it is the operator's own container, but still names a container that the user added.
    pub(crate) fn prefix_message_with_component(&mut self, component_name: String, operator_container_name: &str) {
        if self.container.as_deref() != Some(operator_container_name) {
            self.problem = self.format_message_with_container_prefix();
            self.container_prefix = ContainerPrefix::Absent;
        }
        self.component = Some(component_name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::Pointer;

    #[test]
    fn plain_text_has_the_same_words() {
        let workload = ObjectRef::new("apps/v1", "StatefulSet", "shop", "cart");
        let at = Place::new(workload.clone(), Pointer::root());
        let identity = Identity { rule: "maxmemory-missing".into(), workload, subject: "redis".to_owned() };
        let message = ViolationMessage::with_container_as_subject("redis", "has no maxmemory");
        let mut finding = Finding::new(identity, Severity::High, at, message).with_fix(Fix::display("set it"));
        finding.remarks = vec![
            ViolationRemark::Assumption("assuming one".to_owned()),
            ViolationRemark::Reason("half of the limit".to_owned()),
            ViolationRemark::Cost(FixSideEffect::NoSnapshots),
        ];
        assert_eq!(finding.split_assumptions().unwrap().fault, "container redis has no maxmemory");
        let plain = finding.clone().into_plain_text();
        for finding in [finding, plain.clone(), plain.into_plain_text()] {
            assert_eq!(finding.message(), "container redis has no maxmemory (assuming one)");
            assert_eq!(finding.advice().unwrap(), "set it (half of the limit)");
        }
    }
}
