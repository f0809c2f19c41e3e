//! `Violation`, the form in which rules return a finding. It is converted to a [`Finding`] when it leaves the engine.

use std::borrow::{Borrow, Cow};
use std::ops::{Deref, DerefMut};

use super::context::Context;
use super::cost::FixSideEffect;
use super::door::Door;
use super::finding::{Finding, Fix, Identity, Severity};
use super::lines::AdviceSnippet;
use super::precaution::Precaution;
use super::remark::{ReasonStyle, ViolationRemark, format_advice_with_remarks, format_message_with_remarks};
use super::remedy::{AdviceOption, format_advice_options};
use super::rule_id::RuleId;
use super::step::AdviceStep;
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
    /// The source of the server's purpose (declared or inferred), if the violation applies only because of that
    /// purpose.
    pub(crate) purpose_source: Option<PurposeSource>,
    /// True if the server's purpose makes the violation irrelevant. It is then reported only if the policy denies it.
    pub(crate) is_waived: bool,
    /// True if only `check --before` can find this violation, although the rule also runs at admission.
    pub(crate) is_only_in_files: bool,
    /// True if the change may be right, but risks the keys of a declared queue or store, so that its owner must accept it.
    pub(crate) needs_consent: bool,
    /// The effect of the faulty redis.conf line on a server that loads it, if that is certain enough to deny the
    /// ConfigMap.
    pub(crate) when_loaded: Option<ConfigLoadEffect>,
    /// The name of the container that the violation is about.
    pub(crate) container: Option<String>,
    /// The display name of a component of an operator's resource. Messages show it in place of the container's name,
    /// which the user never wrote.
    component: Option<String>,
    /// True if the violation would be less severe if the server had no replicas.
    pub(crate) is_worse_because_of_replicas: bool,
    /// True if no policy may deny a request because of this violation.
    pub(crate) is_never_denied: bool,
    /// True if `plimsoll fix` writes none of the violation's suggestions, since only the user can decide on them.
    pub(crate) needs_user_decision: bool,
    /// True if the server gets no default limit even when it is new, so that its owner must choose one.
    pub(crate) needs_own_limit: bool,
    /// True if nothing is wrong, and the violation only carries an edit of `fix --memory`.
    pub(crate) is_resize: bool,
    pub(crate) remarks: Vec<ViolationRemark>,
    /// The manifest or script lines that implement the advice, shown for the user to copy.
    pub(crate) lines: Vec<AdviceSnippet>,
    /// The harm that following the advice can do to a running server.
    risk: Option<Cow<'static, str>>,
    /// The consequence of the violation for the server, if the message does not state one.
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

/// The message of a violation as the rule writes it, with the container's name kept apart from the text.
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

impl Violation {
    pub(crate) fn new(identity: Identity, severity: Severity, at: Place, message: ViolationMessage) -> Self {
        let finding = Finding::new(identity, severity, at, message.text);
        Self { container: message.container, container_prefix: message.container_prefix, ..Self::from(finding) }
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
        self.finding.fix = Some(fix);
    }

    pub(crate) fn steps(&self) -> &[AdviceStep] {
        self.finding.fix.as_ref().map_or(&[], |fix| &fix.steps)
    }

    pub(crate) fn options(&self) -> &[AdviceOption] {
        self.finding.fix.as_ref().map_or(&[], |fix| &fix.options)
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
        let Some(fix) = &mut self.finding.fix else { return };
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
        if let Some(fix) = &mut self.finding.fix {
            fix.options = options;
            fix.description = advice;
        }
        self.reason_style = ReasonStyle::Clause;
    }

    /// Rewrites the message, the advice and its caveats.
    pub(crate) fn rewrite_texts(&mut self, rewrite: impl Fn(&str) -> String) {
        let mut texts = vec![&mut self.finding.message];
        texts.extend(&mut self.component);
        texts.extend(self.finding.fix.as_mut().map(|fix| &mut fix.description));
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

    /// Removes the cost remarks from the violation and returns them, for a caller that shows the costs separately.
    pub(crate) fn take_cost_remarks(&mut self) -> Vec<FixSideEffect> {
        let costs = self.remarks.iter().filter_map(ViolationRemark::as_cost).cloned().collect();
        self.remarks.retain(|remark| remark.as_cost().is_none());
        costs
    }

    /// Turns the fix into advice for the user to apply by hand, using the fix's `by_hand` text if it has one.
    pub(crate) fn make_fix_manual(&mut self) {
        let Some(fix) = &mut self.finding.fix else { return };
        if fix.by_hand.is_some() {
            self.remarks.retain(|remark| !remark.is_about_fix()); // The `by_hand` text already gives the reasons.
        }
        fix.steps.clear();
        let description = fix.by_hand.take().unwrap_or_else(|| fix.description.clone());
        fix.make_manual(&description);
    }

    /// Replaces the fix with the text `advice`, for cases in which its edits would not help. The policy's action for
    /// the violation stays the same.
    pub(crate) fn replace_fix_with_advice(&mut self, advice: String) {
        let Some(fix) = &mut self.finding.fix else { return };
        fix.description = advice;
        fix.edits.clear();
        fix.steps.clear();
        self.remarks.retain(|remark| !remark.is_about_fix());
    }

    /// Adds a second place that helps to explain the violation, with a label for reports.
    pub(crate) fn with_related_place(mut self, place: Place, label: &str) -> Self {
        self.finding = self.finding.related(place, label);
        self
    }

    /// Sets the violation's severity, for a case that is less severe than the rule's default.
    pub(crate) fn with_severity(mut self, severity: Severity) -> Self {
        self.finding.severity = severity;
        self
    }

    /// Records the name or absolute path that the message or advice quotes and that may come from another object. Only
    /// that text is hidden from a user who may not read the object.
    pub(crate) fn with_quoted_text_to_redact(mut self, quoted: Option<String>) -> Self {
        self.finding.quoted = quoted;
        self
    }

    /// Marks the violation as applying only because of the server's `purpose`. It is never denied if the purpose is
    /// inferred.
    pub(crate) fn depending_on_purpose(mut self, purpose: &KnownPurpose) -> Self {
        self.purpose_source = Some(purpose.source);
        self
    }

    /// Marks the violation as waived if `is_waived`: the server's purpose makes it irrelevant, or another rule reports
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
        self.finding.gap = gap;
        self
    }

    /// Formats the violation as a [`Finding`] whose fix is only advised, not applied.
    pub(crate) fn into_finding(mut self) -> Finding {
        self.remarks.retain(ViolationRemark::is_shown_for_unapplied_fix);
        self.into_finding_for_applied_fix()
    }

    /// Formats the violation as a [`Finding`] with all remarks, including those that are shown only if the fix is
    /// applied.
    pub(crate) fn into_finding_for_applied_fix(mut self) -> Finding {
        self.finding.message = format_message_with_remarks(self.format_message_with_container_prefix(), &self.remarks);
        if let Some(fix) = &mut self.finding.fix {
            fix.description =
                format_advice_with_remarks(std::mem::take(&mut fix.description), &self.remarks, self.reason_style);
            // The description says it all, and a report can contain thousands of fixes.
            (fix.steps, fix.options) = (Vec::new(), Vec::new());
        }
        self.finding
    }

    /// Sets the consequence for the server, for a message that states only what is wrong.
    pub(crate) fn with_consequence(mut self, effect: &'static str) -> Self {
        self.effect = Some(effect);
        self
    }

    /// Formats the violation for the brief text report: the message with its consequence, and the advice without the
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
        if let Some(fix) = &self.finding.fix
            && fix.no_room.is_none()
            && self.remarks.iter().any(ViolationRemark::explains_fix_value)
        {
            let mut remarks = self.remarks.clone();
            remarks.retain(|remark| remark.is_shown_for_unapplied_fix() && !remark.explains_fix_value());
            brief.advice = Some(format_advice_with_remarks(fix.description.clone(), &remarks, self.reason_style));
        }
        brief
    }

    fn format_message_with_container_prefix(&self) -> String {
        let text = &self.finding.message;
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
            self.finding.message = self.format_message_with_container_prefix();
            self.container_prefix = ContainerPrefix::Absent;
        }
        self.component = Some(component_name);
    }
}

impl From<Finding> for Violation {
    fn from(finding: Finding) -> Self {
        Self {
            finding,
            purpose_source: None,
            is_waived: false,
            is_only_in_files: false,
            needs_consent: false,
            when_loaded: None,
            container: None,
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
            container_prefix: ContainerPrefix::Absent,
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
