//! Chooses the next steps of an audit, each with one command.

use std::collections::{BTreeMap, BTreeSet};

use super::commands::SuggestedCommandBuilder;
use super::memory::{
    find_step_after_refused_writes, find_step_for_overridden_configs, find_step_to_add_memory,
    find_step_to_restore_limit, find_step_to_size_replicas, list_steps_to_keep_maxmemory,
};
use super::workload::{TriagedWorkload, new_step_for_workloads};
use crate::command::AdoptAction;
use crate::diagnosis::{RecoveryStep, ServingState};
use crate::kubernetes::{ObjectRef, quote_for_shell};
use crate::purpose::KnownPurpose;
use crate::report::{
    AuditNextStep, DataGrowthOutlook, Incident, IncidentKind, ReadinessBlocker, RiskAssessment, WorkloadRisk,
    find_harm_of_rule, find_high_severity_finding, format_count_with_noun, list_unsuppressed_known_findings,
};
use crate::rules::{self, Finding, Harm, OutageCause, Severity};
use crate::workload::{ADDRESS_ONLY_KIND, MemoryContent};

const MAX_STEPS: usize = 5;
/// The percentage of its memory limit above which a server counts as nearly full, and is highlighted in the next steps.
const NEARLY_FULL_PERCENT: u64 = 75;
/// Advice for Helm 4: a change by kubectl takes field ownership from Helm, even if Git later gets the same value.
const HELM_CONFLICT_ADVICE: &str = "use --force-conflicts when Helm 4 reports a conflict";

/// Chooses up to `MAX_STEPS` next steps for `workloads`, which are sorted with the worst first.
pub(super) fn choose_next_steps(
    workloads: &[TriagedWorkload],
    commands: &SuggestedCommandBuilder,
) -> Vec<AuditNextStep> {
    let (mut failures, mut recovered) = (Vec::new(), Vec::new());
    for workload in workloads {
        let (assessment, steps) = (workload.assessment, workload.list_steps_for_current_failures(commands));
        let mut current = assessment.incidents.iter().filter(|incident| incident.is_current);
        if assessment.is_failing || !current.all(Incident::has_recovered) {
            failures.push(steps);
        } else if !assessment.has_lost_bound {
            recovered.push((assessment.risk, steps));
        }
    }
    // One workload's alternatives must not crowd out another's outage.
    if failures.iter().map(Vec::len).sum::<usize>() > MAX_STEPS {
        for steps in &mut failures {
            if let [first, _, ..] = steps.as_mut_slice() {
                first.message.push_str(" (an audit of this workload alone has more steps)");
            }
            steps.truncate(1);
        }
    }
    let mut dying = failures.concat();
    dying.extend(workloads.iter().filter_map(|workload| workload.find_step_for_unresponsive_server(commands)));
    let named: Vec<TriagedWorkload> =
        workloads.iter().copied().filter(TriagedWorkload::has_kubernetes_object).collect();
    let workloads = named.as_slice();
    let open: Vec<AuditNextStep> =
        workloads.iter().filter_map(|workload| workload.find_step_for_exposed_server(commands)).collect();
    let fatal: Vec<AuditNextStep> =
        workloads.iter().filter_map(|workload| workload.find_step_for_fatal_finding(commands)).collect();
    let (again, once): (Vec<_>, Vec<_>) = recovered.into_iter().partition(|(risk, _)| *risk == WorkloadRisk::Dying);
    let [again, once] = [again, once].map(|group| group.into_iter().flat_map(|(_, steps)| steps).collect::<Vec<_>>());
    let lost = Vec::from_iter(find_step_for_lost_bounds(workloads, commands));
    let tiers = [dying, lost, again, fatal, open, list_steps_to_prevent_oom_kills(workloads, commands), once];
    let mut later_tiers = tiers.iter().filter(|tier| !tier.is_empty()).count().min(MAX_STEPS);
    let mut steps = Vec::new();
    for mut tier in tiers.into_iter().filter(|tier| !tier.is_empty()).take(MAX_STEPS) {
        // One slot is reserved for each later tier of steps, so that every kind of risk gets a step.
        later_tiers -= 1;
        let capacity = MAX_STEPS.saturating_sub(steps.len() + later_tiers).min(tier.len());
        let mut omitted: BTreeSet<ObjectRef> =
            tier.split_off(capacity).into_iter().flat_map(|step| step.workloads).collect();
        omitted.retain(|workload| tier.iter().all(|step| !step.workloads.contains(workload)));
        let omitted = omitted.len();
        if let Some(last) = tier.last_mut()
            && omitted > 0
        {
            last.message = format!("{} ({omitted} more with this risk above)", last.message);
        }
        steps.extend(tier);
    }
    steps.extend(workloads.iter().filter_map(|workload| find_step_after_refused_writes(workload, commands)).take(2));
    steps.extend(find_step_for_overridden_configs(workloads, commands));
    steps.extend(list_steps_to_keep_maxmemory(workloads, commands));
    steps.extend(workloads.iter().find_map(|workload| workload.find_step_for_sentinels_on_one_node(commands)));
    steps.extend(list_steps_for_remaining_high_findings(workloads, commands));
    steps.truncate(MAX_STEPS);
    steps
}

impl TriagedWorkload<'_> {
    /// Returns false for a server that was audited without a Kubernetes workload, which only `redis-cli` can address.
    fn has_kubernetes_object(&self) -> bool {
        self.object_ref().kind != ADDRESS_ONLY_KIND
    }

    fn list_steps_for_current_failures(&self, commands: &SuggestedCommandBuilder) -> Vec<AuditNextStep> {
        let mut current: Vec<&Incident> =
            self.assessment.incidents.iter().filter(|incident| incident.is_current).collect();
        current.retain(|incident| self.has_kubernetes_object() || incident.recovery.is_some());
        // A `NotServing` incident sorts last, so that a Pod's incident decides the step, if it has no recovery or if
        // the server is killed each time it loads its data.
        let is_killed = current.iter().any(|incident| {
            (incident.restarts > 0 && incident.fault == Some(OutageCause::Loading))
                || (incident.is_down && incident.kind == IncidentKind::OomKilled)
        });
        current.sort_by_key(|incident| {
            incident.kind == IncidentKind::NotServing
                && (incident.recovery.is_none() || (is_killed && incident.fault == Some(OutageCause::Loading)))
        });
        let Some((first, others)) = current.split_first() else {
            let finding =
                find_high_severity_finding(self.checked, Harm::Outage).filter(|_| self.has_kubernetes_object());
            return Vec::from_iter(finding.map(|finding| {
                self.new_step(
                    WorkloadRisk::Dying,
                    &format_message_with_fix(finding),
                    commands.format_live_audit_command(self.object_ref()),
                )
            }));
        };
        let mut steps = self.list_steps_for_incident(first, commands);
        for other in others.iter().filter(|other| other.recovery.is_some() && other.fault != first.fault) {
            steps.extend(self.list_steps_for_incident(other, commands));
        }
        steps
    }

    /// Returns the step for a server that does not respond; `None` if a current incident already explains that.
    fn find_step_for_unresponsive_server(&self, commands: &SuggestedCommandBuilder) -> Option<AuditNextStep> {
        let diagnosis = &self.assessment.verdict.as_ref()?.diagnosis;
        if diagnosis.state != ServingState::Unknown
            || self.assessment.incidents.iter().any(|incident| incident.is_current)
        {
            return None;
        }
        let cure = diagnosis.cure.as_ref()?;
        Some(self.new_step(WorkloadRisk::Unknown, &cure.advice, commands.format_actions_as_shell_line(&cure.actions)))
    }

    /// Returns the step that ends an incident. A full server also gets the lasting ways out: eviction, and more memory.
    fn list_steps_for_incident(&self, incident: &Incident, commands: &SuggestedCommandBuilder) -> Vec<AuditNextStep> {
        let first = self.build_step_for_incident(incident, commands);
        if incident.fault != Some(OutageCause::Full) {
            return vec![first];
        }
        let risk = first.risk;
        let more_memory =
            find_step_to_restore_limit(self, risk).or_else(|| find_step_to_add_memory(self, risk, commands));
        let mut steps = Vec::new();
        // The stopgap would advise another size, or hide the adopted maxmemory from `adopt`.
        let is_replaced = self.assessment.memory_plan.more_memory.is_some_and(|more| more.is_recorded)
            || (first.command.is_empty() && more_memory.as_ref().is_some_and(|step| !step.command.is_empty()));
        let mut contents =
            self.checked.workload.live.iter().filter_map(|server| server.answers.find_what_fills_maxmemory());
        if !is_replaced || contents.any(|content| content != MemoryContent::Data) {
            steps.push(first);
        }
        steps.extend(more_memory);
        steps.extend(find_step_to_size_replicas(self, risk, commands));
        let purpose = self.checked.purpose.as_ref();
        if let Some(eviction) = incident.recovery.as_ref().and_then(|cure| cure.for_cache.as_deref())
            && !purpose.is_some_and(KnownPurpose::is_queue_or_store)
        {
            let (advice, command) =
                (describe_recovery(eviction, commands), commands.format_actions_as_shell_line(&eviction.actions));
            if purpose.is_some_and(KnownPurpose::is_cache_by_declaration_or_labels) {
                steps.insert(0, self.new_step(risk, &format!("it is a full cache; {advice}"), command));
            } else {
                steps.push(self.new_step(
                    risk,
                    &format!("only if it is a cache, which may lose any key: {advice}"),
                    command,
                ));
            }
        }
        steps
    }

    fn build_step_for_incident(&self, incident: &Incident, commands: &SuggestedCommandBuilder) -> AuditNextStep {
        let (advice, command) = match &incident.recovery {
            Some(cure) => (describe_recovery(cure, commands), commands.format_actions_as_shell_line(&cure.actions)),
            None => self.choose_advice_and_command(incident, commands),
        };
        let is_dying = incident.is_outage_or_recent_crash() && self.assessment.risk == WorkloadRisk::Dying;
        let risk = if is_dying { WorkloadRisk::Dying } else { WorkloadRisk::Endangered };
        let rolls_out = incident.recovery.as_ref().is_some_and(|cure| cure.rolls_out() && cure.data_loss.is_none());
        let restart = self.situation().and_then(|server| server.restart.as_ref()).filter(|_| rolls_out);
        let restart =
            restart.map(|restart| format!("; a rollout {}", restart.describe_effect_of_applying())).unwrap_or_default();
        self.new_step(risk, &format!("{}; {advice}{restart}", incident.short_label()), command)
    }

    /// Returns the advice for an incident, and its command.
    fn choose_advice_and_command(&self, incident: &Incident, commands: &SuggestedCommandBuilder) -> (String, String) {
        let (object, name) = (self.object_ref(), incident.container.as_deref().unwrap_or_default());
        let pod = ObjectRef::new("v1", "Pod", &object.namespace, incident.pods.first().map_or("", String::as_str));
        let container = self.checked.workload.containers.iter().find(|container| container.name == name);
        let is_unbounded =
            self.assessment.growth == DataGrowthOutlook::Unbounded && container.is_some_and(rules::has_no_maxmemory);
        let cause = incident.likely_cause.as_ref();
        match (incident.kind, cause.and_then(|cause| Some((&cause.rule, cause.fix.as_ref()?)))) {
            (IncidentKind::OomKilled, _) if is_unbounded => (
                "measure its data, and give it a maxmemory".to_owned(),
                commands.format_adopt_command(&[*self], AdoptAction::Show),
            ),
            (_, Some((rule, fix))) => {
                (format!("{rule}: {fix}"), commands.format_audit_command_for_rule(&[object], rule))
            }
            (IncidentKind::OomKilled, None) => match &incident.check_of_suspects {
                Some(check) => (check.advice.clone(), commands.format_actions_as_shell_line(&check.actions)),
                None if !self.checked.workload.live.is_empty() => {
                    let logs = format!(
                        "{} -c {}",
                        commands.printer.format_kubectl("logs --previous", &pod),
                        quote_for_shell(name)
                    );
                    (
                        "see in its last log whether it was loading or saving, which needs a higher limit".to_owned(),
                        logs,
                    )
                }
                None => (
                    "compare the memory that it uses with its limit".to_owned(),
                    commands.format_live_audit_command(object),
                ),
            },
            (_, None) => {
                if let Some(command) =
                    incident.log_command.clone().filter(|_| incident.fault != Some(OutageCause::ProbeFailed))
                {
                    let offer = if commands.should_suggest_logs { ", or audit again with --logs" } else { "" };
                    return (format!("read the log of its last run{offer}"), command);
                }
                let described = if incident.pods.is_empty() { object } else { &pod };
                (
                    advice_for_blocker(incident.obstacle).to_owned(),
                    commands.printer.format_kubectl("describe", described),
                )
            }
        }
    }

    /// Finds a fatal finding; `None` if the workload is scaled to zero, or is `Dying` and so already has a step.
    fn find_fatal_finding_needing_step(&self) -> Option<&Finding> {
        if matches!(self.assessment.risk, WorkloadRisk::Dying | WorkloadRisk::Idle) {
            return None;
        }
        self.checked.find_fatal_finding()
    }

    fn find_step_for_fatal_finding(&self, commands: &SuggestedCommandBuilder) -> Option<AuditNextStep> {
        let finding = self.find_fatal_finding_needing_step()?;
        Some(self.new_step(
            WorkloadRisk::Endangered,
            &format_message_with_fix(finding),
            commands.format_audit_command_for_rule(&[self.object_ref()], &finding.rule),
        ))
    }

    fn find_step_for_exposed_server(&self, commands: &SuggestedCommandBuilder) -> Option<AuditNextStep> {
        if self.assessment.risk == WorkloadRisk::Idle {
            return None;
        }
        let finding = find_high_severity_finding(self.checked, Harm::Intrusion)?;
        Some(self.new_step(
            WorkloadRisk::Open,
            &format_message_with_fix(finding),
            commands.printer.format_kubectl("edit", &finding.at.object),
        ))
    }

    fn find_step_for_sentinels_on_one_node(&self, commands: &SuggestedCommandBuilder) -> Option<AuditNextStep> {
        let mut incidents = self.assessment.incidents.iter();
        let incident = incidents.find(|incident| incident.kind == IncidentKind::SentinelsOnOneNode)?;
        let advice = format!("{}; require their Pods to run on different nodes", incident.short_label());
        Some(self.new_step(
            WorkloadRisk::Endangered,
            &advice,
            commands.printer.format_kubectl("edit", self.object_ref()),
        ))
    }
}

fn describe_recovery(cure: &RecoveryStep, commands: &SuggestedCommandBuilder) -> String {
    let advice = match &cure.data_loss {
        Some(loss) => format!("this step can lose data ({loss}): {}", cure.advice),
        None => cure.advice.clone(),
    };
    if !cure.undo.is_empty() {
        return format!(
            "{advice}; Helm 3 keeps this change, so go back with `{}`, and {HELM_CONFLICT_ADVICE}",
            commands.format_actions_as_shell_line(&cure.undo)
        );
    }
    if cure.makes_change_that_next_deploy_overwrites() {
        format!("{advice}; make the same change in Git, and {HELM_CONFLICT_ADVICE}")
    } else {
        advice
    }
}

fn advice_for_blocker(blocker: Option<ReadinessBlocker>) -> &'static str {
    match blocker {
        Some(ReadinessBlocker::Node) => {
            "check the Pod's node, and force the Pod's deletion only if that machine is off"
        }
        Some(ReadinessBlocker::Operator) => "check that the operator runs, and read its log",
        Some(ReadinessBlocker::Creation) => "satisfy the quota or the admission check that refuses the Pod",
        Some(ReadinessBlocker::Volume) => "make the Pod's volume available",
        Some(ReadinessBlocker::Scheduling) => "add a node that fits, or lower the Pod's demands",
        Some(ReadinessBlocker::Probe) => "read the output of the Pod's probe",
        Some(ReadinessBlocker::Termination) => "check the Pod's finalizers and its node",
        Some(ReadinessBlocker::Container | ReadinessBlocker::Unknown) | None => "read the Pod's events",
    }
}

fn format_message_with_fix(finding: &Finding) -> String {
    finding.advice().map_or_else(|| finding.message(), |advice| format!("{}; {advice}", finding.message()))
}

/// Returns one step for all workloads that run, and have lost the maxmemory that `adopt` set.
fn find_step_for_lost_bounds(
    workloads: &[TriagedWorkload],
    commands: &SuggestedCommandBuilder,
) -> Option<AuditNextStep> {
    let mut lost = workloads.to_vec();
    lost.retain(|workload| workload.assessment.has_lost_bound && !workload.assessment.is_failing);
    let subject = match lost.as_slice() {
        [] => return None,
        [only] => format!("{} has lost its", only.checked.display_name()),
        [first, others @ ..] => format!("{} and {} more have lost their", first.checked.display_name(), others.len()),
    };
    let message = format!("{subject} maxmemory; set it again without a restart. The command asks first");
    let objects: Vec<&ObjectRef> = lost.iter().map(TriagedWorkload::object_ref).collect();
    let command = commands.format_adopt_command(&lost, AdoptAction::SetNow);
    Some(new_step_for_workloads(WorkloadRisk::WillDie, message, command, &objects))
}

/// Returns the steps for servers that will be OOM-killed: one shared step for all workloads without a maxmemory, then
/// one for each other workload, nearly full ones first.
fn list_steps_to_prevent_oom_kills(
    workloads: &[TriagedWorkload],
    commands: &SuggestedCommandBuilder,
) -> Vec<AuditNextStep> {
    let (mut steps, mut others, mut unbounded) = (Vec::new(), Vec::new(), Vec::new());
    let has_no_step = |one: &RiskAssessment| one.risk != WorkloadRisk::Dying && !one.has_lost_bound;
    for workload in workloads.iter().filter(|workload| has_no_step(workload.assessment)) {
        let RiskAssessment { growth, memory_problem: memory, memory_usage_percent: fill, .. } = workload.assessment;
        let command = match growth {
            DataGrowthOutlook::Bounded | DataGrowthOutlook::BoundedUntilRestart(_) => continue,
            DataGrowthOutlook::Unbounded | DataGrowthOutlook::PodsStartUnbounded => {
                unbounded.push(*workload);
                continue;
            }
            _ if workload.assessment.lowered_limit.is_some() => {
                steps.extend(find_step_to_restore_limit(workload, WorkloadRisk::WillDie));
                continue;
            }
            DataGrowthOutlook::MaxmemoryTooLarge => commands.format_audit_command(workload.object_ref()),
            DataGrowthOutlook::OldPodsUnbounded
            | DataGrowthOutlook::PodsMissedPlan
            | DataGrowthOutlook::RunningServerAtRisk => commands.format_live_audit_command(workload.object_ref()),
        };
        let tier = if *fill > Some(NEARLY_FULL_PERCENT) { &mut steps } else { &mut others };
        let advice = match &workload.assessment.memory_plan.shortage {
            Some(shortage) => format!("{memory}; {}", shortage.advise()),
            None => memory.clone(),
        };
        tier.push(workload.new_step(WorkloadRisk::WillDie, &advice, command));
    }
    let is_unenforced = unbounded.iter().all(|workload| workload.assessment.memory_plan.is_enforced == Some(false));
    let (plan, action) = if is_unenforced {
        (
            "let the webhook enforce there first, since only it makes a new maxmemory last (docs/install.md#enforcing); then audit again",
            AdoptAction::Show,
        )
    } else if unbounded.iter().all(TriagedWorkload::has_kubernetes_object) {
        ("measure the data, and set one without a restart where it fits; the command asks first", AdoptAction::SetNow)
    } else {
        ("measure the data, and see which maxmemory fits", AdoptAction::Show)
    };
    let command = if is_unenforced { String::new() } else { commands.format_adopt_command(&unbounded, action) };
    let fullest = unbounded.iter().max_by_key(|workload| workload.assessment.memory_usage_percent);
    let step = match (unbounded.as_slice(), fullest) {
        ([only], _) => {
            let advice = format!("{}; {plan}", only.assessment.memory_problem);
            Some(only.new_step(WorkloadRisk::WillDie, &advice, command))
        }
        (all, Some(fullest)) => {
            let urgent = match fullest.assessment.memory_usage_percent.filter(|fill| *fill > NEARLY_FULL_PERCENT) {
                Some(fill) => format!(", and {} uses {fill}% of its limit", fullest.checked.display_name()),
                None => String::new(),
            };
            // A dying workload has its own step.
            let total =
                workloads.iter().filter(|workload| workload.assessment.growth == DataGrowthOutlook::Unbounded).count();
            let noun = if total > all.len() { "more workload" } else { "workload" };
            let message = format!("No maxmemory in {}{urgent}; {plan}", format_count_with_noun(all.len(), noun));
            let objects: Vec<&ObjectRef> = all.iter().map(TriagedWorkload::object_ref).collect();
            Some(new_step_for_workloads(WorkloadRisk::WillDie, message, command, &objects))
        }
        (_, None) => None,
    };
    // The shared step helps the most servers, so it comes first and is never cut off.
    step.into_iter().chain(steps).chain(others).collect()
}

/// Returns a step for each rule with high findings that no other step covers, the most common first.
fn list_steps_for_remaining_high_findings(
    workloads: &[TriagedWorkload],
    commands: &SuggestedCommandBuilder,
) -> Vec<AuditNextStep> {
    let mut by_rule: BTreeMap<&str, Vec<&ObjectRef>> = BTreeMap::new();
    let mut troubled = BTreeSet::new();
    for workload in workloads.iter().filter(|workload| workload.assessment.risk != WorkloadRisk::Idle) {
        let RiskAssessment { growth, incidents, .. } = workload.assessment;
        if incidents.iter().any(|incident| incident.is_current) {
            troubled.insert(workload.object_ref());
        }
        for finding in
            list_unsuppressed_known_findings(workload.checked).filter(|finding| finding.severity == Severity::High)
        {
            let is_covered = match find_harm_of_rule(finding) {
                Some(Harm::Intrusion | Harm::Outage) => true,
                Some(Harm::OomKill) => *growth != DataGrowthOutlook::Bounded,
                _ => false,
            };
            if !is_covered && workload.find_fatal_finding_needing_step().is_none_or(|fatal| fatal.rule != finding.rule)
            {
                by_rule.entry(finding.rule.as_str()).or_default().push(workload.object_ref());
            }
        }
    }
    let mut steps = Vec::with_capacity(by_rule.len());
    for (rule, mut objects) in by_rule {
        // While a server is in trouble, its other findings are counted in a step, but start none.
        if objects.iter().all(|object| troubled.contains(object)) {
            continue;
        }
        objects.dedup();
        let summary = rules::entry(rule).map_or(rule, |entry| entry.info.summary.trim());
        let message = format!("{summary} ({})", format_count_with_noun(objects.len(), "workload"));
        steps.push(new_step_for_workloads(
            WorkloadRisk::Endangered,
            message,
            commands.format_audit_command_for_rule(&objects, rule),
            &objects,
        ));
    }
    steps.sort_by_key(|step| std::cmp::Reverse(step.workloads.len()));
    steps
}
