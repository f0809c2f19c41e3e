//! Formats a denied finding so that a developer needs nothing but the denial: the problem, each possible fix, and the
//! YAML lines to write.

use crate::command::{AdoptAction, Scope, format_adopt_in_message};
use crate::engine::judge::ignore::{IGNORE_REASON, read_ignored_rule_ids};
use crate::engine::message::redactor::Redactor;
use crate::engine::message::snippet::Snippet;
use crate::engine::message::{format_fix_advice, format_problem_with_location};
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::engine::verdict::Operation;
use crate::kubernetes::{Pointer, Quantity, to_printable_line};
use crate::policy::Policies;
use crate::rules::maxmemory::size;
use crate::rules::{
    ADOPT, AdviceOption, AdviceStep, Decision, FIRST_BOUND_RULE, Finding, Fix, IGNORE, Lifecycle, MeasuredPeak,
    RESTART_RULE, SettingGroup, SuggestionTarget, ViolationRemark, find_evicting_maxmemory_policy, has_no_maxmemory,
    setting_group_of_rule,
};
use crate::workload::{ChartRelease, Container, Workload};

/// The example memory limit in a snippet, for a server whose real size only the user can choose.
const EXAMPLE_LIMIT: u64 = 1 << 30;

/// The formatter of the denial of one request.
pub(super) struct DenialFormatter<'a> {
    pub(super) policies: &'a Policies,
    pub(super) review: &'a Review<'a>,
    pub(super) quotes: &'a Redactor<'a>,
}

impl DenialFormatter<'_> {
    pub(super) fn format_first_line(&self) -> String {
        let target = &self.review.request.target;
        let object = format!("{} {}", target.kind, target.name);
        match self.review.request.operation {
            Operation::Create => to_printable_line(&format!("Plimsoll refused {}.", object.trim_end())),
            Operation::Update => to_printable_line(&format!("Plimsoll refused this change to {object}.")),
        }
    }

    /// Returns the lines for one finding. `suffix` is appended to the first line.
    pub(super) fn format_finding_lines(&self, finding: &Finding, shows_fix: bool, suffix: &str) -> Vec<String> {
        let fault = format_problem_with_location(finding, &self.review.request.target);
        let mut lines = vec![format!("{}: {fault}{suffix}", finding.rule)];
        if shows_fix {
            self.append_fix_alternatives(&mut lines, finding);
        }
        if finding.rule.as_str() == FIRST_BOUND_RULE {
            lines.extend(self.advise_measuring());
        } else if finding.rule.as_str() == RESTART_RULE {
            lines.push(self.advise_accepting_loss());
        }
        lines.iter().map(|line| to_printable_line(line)).collect()
    }

    /// An annotation that the stored object has too has accepted an earlier change.
    fn advise_accepting_loss(&self) -> String {
        let request = self.review.request;
        let annotation = if read_ignored_rule_ids(&request.object).any(|id| id == RESTART_RULE) {
            format!("a new text for `{IGNORE_REASON}`")
        } else {
            format!("`{IGNORE}: {RESTART_RULE}`")
        };
        format!(
            "  Or: to accept the loss, add {annotation} to this {}'s own annotations, in the same update",
            request.target.kind
        )
    }

    /// Returns the way to a lower limit for a server that holds less than its maxmemory.
    fn advise_measuring(&self) -> Option<String> {
        let request = self.review.request;
        let stored = request.old.as_deref()?;
        let peaks = self.policies.now.and_then(|now| MeasuredPeak::read_if_recent(stored, now)).unwrap_or_default();
        Some(match peaks.into_values().max() {
            Some(peak) => format!("  Note: its measured peak of {} does not fit", size::format_mb_rounded_up(peak)),
            None => format!(
                "  Or: if it holds less, measure it with {}, and repeat this within an hour",
                format_adopt_in_message(Scope::of(&request.target), AdoptAction::Record)
            ),
        })
    }

    fn append_fix_alternatives(&self, lines: &mut Vec<String>, finding: &Finding) {
        for (index, alternative) in self.split_by_remedy(finding).iter().enumerate() {
            let Some(advice) = format_fix_advice(alternative) else { continue };
            lines.push(format!("  {}: {advice}", if index == 0 { "Fix" } else { "Or" }));
            for snippet in self.build_fix_snippets(alternative) {
                lines.extend(snippet.format_lines().iter().map(|line| format!("    {line}")));
            }
        }
        if self
            .find_workload_unless_chart_or_operator()
            .is_some_and(|workload| self.needs_adopt_annotation(finding, workload))
        {
            let leftover = self.review.prior.leftover.as_deref().unwrap_or_default();
            lines.push(format!(
                "  Note: {leftover}, so Plimsoll adds a maxmemory only with {ADOPT}. Any data there must fit"
            ));
        }
        if setting_group_of_rule(&finding.rule) == Some(SettingGroup::Limit) {
            lines.extend(
                self.list_notes_on_missing_limit(&finding.subject).iter().map(|note| format!("  Note: {note}")),
            );
        }
        lines.extend(finding.risk_not_yet_in_remarks().map(|risk| format!("  Note: {risk}")));
    }

    /// Returns a copy of `finding` for each of its remedies, without the remarks that only explain a value.
    fn split_by_remedy(&self, finding: &Finding) -> Vec<Finding> {
        let mut original = finding.clone();
        original.remarks.retain(|remark| !matches!(remark, ViolationRemark::WriteRate(_) | ViolationRemark::Reason(_)));
        if original.options().is_empty() || self.find_workload_unless_chart_or_operator().is_none() {
            return vec![original];
        }
        let mut alternatives = Vec::new();
        for mut remedy in original.options().iter().cloned() {
            // The denial doesn't show the findings that depend on the limit, so the advice must not refer to them.
            if let AdviceOption::Decision(Decision::ChooseLimit { is_first, .. }) = &mut remedy {
                *is_first = false;
            }
            let mut alternative = original.clone();
            alternative.set_fix(Fix::manual_from_options(vec![remedy]));
            alternative.remarks.clone_from(&original.remarks);
            self.quotes.redact_quoted_path(&mut alternative);
            alternatives.push(alternative);
        }
        alternatives
    }

    /// Returns the workload if the user writes its fields directly. A known Helm chart and an operator's resource get
    /// advice in terms of their own settings.
    fn find_workload_unless_chart_or_operator(&self) -> Option<&Workload> {
        let review = self.review;
        let workload = &*review.new.first()?.model;
        let is_of_chart = workload
            .servers()
            .any(|server| ChartRelease::recognise_from_workload(&review.request.object, &server.name).is_some());
        (review.kind == RequestKind::Workload && review.operator.is_none() && !is_of_chart).then_some(workload)
    }

    fn build_fix_snippets(&self, finding: &Finding) -> Vec<Snippet> {
        if !finding.lines.is_empty() {
            let mut snippets = Vec::new();
            for lines in &finding.lines {
                Snippet { heading: lines.heading.clone(), body: lines.body.clone() }
                    .append_or_merge_into(&mut snippets);
            }
            return snippets;
        }
        let Some(workload) = self.find_workload_unless_chart_or_operator() else { return Vec::new() };
        let mut steps = match finding.options().first() {
            Some(AdviceOption::Suggestion(suggestion)) => suggestion.steps.clone(),
            Some(AdviceOption::Decision(Decision::ChooseLimit { bytes, .. })) => {
                list_steps_for_limit(workload, &finding.subject, bytes.unwrap_or(EXAMPLE_LIMIT))
            }
            Some(AdviceOption::Decision(_)) => return Vec::new(),
            None => finding.steps().to_vec(),
        };
        if !steps.iter().all(is_step_safe_to_show_unredacted) {
            return Vec::new();
        }
        if self.needs_adopt_annotation(finding, workload) {
            steps.push(AdviceStep::set_workload_field(Pointer::new("/metadata/annotations").key(ADOPT), "true"));
        }
        let (object, inventory) = (&self.review.request.object, self.review.surroundings.inventory);
        let recipient = SuggestionTarget::new(workload, object, inventory, finding.container.as_deref());
        let edits = recipient.and_then(|recipient| recipient.list_edits_for_steps(&steps)).unwrap_or_default();
        Snippet::from_edits(workload, object, &edits)
    }

    /// Returns true if adding a first memory limit would not make Plimsoll add a maxmemory, because the new server's
    /// volume may contain data.
    fn needs_adopt_annotation(&self, finding: &Finding, workload: &Workload) -> bool {
        let server = workload.servers().find(|server| server.name == finding.subject);
        self.review.request.operation == Operation::Create
            && self.review.prior.lifecycle == Lifecycle::MayHoldData
            && setting_group_of_rule(&finding.rule) == Some(SettingGroup::Limit)
            && server.is_some_and(|server| has_no_maxmemory(server) && !self.is_limit_enough(server))
    }

    /// Returns true if a limit alone gets `server` a maxmemory, although its volume may contain data.
    fn is_limit_enough(&self, server: &Container) -> bool {
        let Self { policies, review, .. } = self;
        find_evicting_maxmemory_policy(server).is_none()
            && review
                .assessor(policies)
                .may_bound_old_data(review.policy_of_workload_or_namespace(policies), &review.request.object)
    }

    /// Lists the other places where a missing limit can be set, and why the container gets no default.
    fn list_notes_on_missing_limit(&self, container: &str) -> Vec<String> {
        let Self { policies, review, .. } = self;
        let mut notes = Vec::new();
        let server = review.new.first().and_then(|new| new.model.servers().find(|server| server.name == container));
        if server.and_then(Container::find_unread_source_of_maxmemory).is_some_and(|unread| !unread.is_object()) {
            notes.push(
                "Plimsoll can't read its configuration, so set a maxmemory there, and a limit of more than twice that"
                    .to_owned(),
            );
        }
        if review.request.operation != Operation::Create {
            return notes;
        }
        if let Some(leftover) = &review.prior.leftover {
            notes.push(format!("Plimsoll's defaultMemory is only for an empty server, but {leftover}"));
        } else if review.policy_of_workload_or_namespace(policies).default_memory.is_none() {
            notes.push(
                "an administrator can give such servers a limit, with defaultMemory in Plimsoll's chart".to_owned(),
            );
        }
        notes
    }
}

/// Lists the steps that give a server a limit and an equal request. A request of the whole Pod must cover it.
fn list_steps_for_limit(workload: &Workload, server: &str, limit: u64) -> Vec<AdviceStep> {
    let mut steps = vec![AdviceStep::Memory(Quantity::of_bytes(limit).to_string())];
    let Some(pod_request) = &workload.pod_memory.request else { return steps };
    let mut total = limit;
    for other in workload.containers.iter().filter(|other| other.name != server) {
        let request = other.memory.request.as_ref().or(other.memory.limit.as_ref());
        total = total.saturating_add(request.map_or(0, |request| request.bytes));
    }
    if total > pod_request.bytes {
        steps.push(AdviceStep::set_workload_field(pod_request.at.clone(), Quantity::of_bytes(total).to_string()));
    }
    steps
}

/// Returns false if the edit of `step` may repeat text from a command line or a ConfigMap, which can contain a
/// password.
fn is_step_safe_to_show_unredacted(step: &AdviceStep) -> bool {
    match step {
        AdviceStep::Field { object, at, .. } => object.is_none() && at.as_str().contains("/resources/"),
        _ => matches!(
            step,
            AdviceStep::Directive { .. }
                | AdviceStep::LowerMaxmemory(_)
                | AdviceStep::RaiseLimit(_)
                | AdviceStep::Memory(_)
                | AdviceStep::Purpose(_)
                | AdviceStep::Claim(_)
                | AdviceStep::Recreate
                | AdviceStep::HeadlessService(_)
        ),
    }
}
