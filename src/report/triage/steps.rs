//! Chooses the next steps of an audit, each with one command.

use std::collections::{BTreeMap, BTreeSet};

use super::causes::{find_high, harm_of, list_known};
use super::commands::Commands;
use super::incident::{Incident, IncidentKind, Obstacle};
use super::ranking::{Assessed, Growth, NextStep, Risk};
use crate::diagnosis::{Cure, ServingState};
use crate::kubernetes::ObjectRef;
use crate::report::CheckedWorkload;
use crate::report::page::counted;
use crate::rules::{self, Finding, Harm, OutageCause, Severity};
use crate::workload::ADDRESS_ONLY_KIND;

const MAX_STEPS: usize = 5;
/// The percentage of its memory limit above which a server counts as nearly full, and is highlighted in the next steps.
const NEARLY_FULL: u64 = 75;
/// Advice for Helm 4: a change by kubectl takes field ownership from Helm, even if Git later gets the same value.
const CONFLICTS: &str = "use --force-conflicts when Helm 4 reports a conflict";

/// A workload with its risk assessment.
#[derive(Clone, Copy)]
pub(super) struct Subject<'a> {
    pub(super) reported: &'a CheckedWorkload,
    pub(super) assessed: &'a Assessed,
}

/// Chooses up to `MAX_STEPS` next steps for `workloads`, which are sorted with the worst first.
pub(super) fn choose_steps(workloads: &[Subject], commands: &Commands) -> Vec<NextStep> {
    let mut dying: Vec<NextStep> = workloads.iter().flat_map(|workload| workload.stop_dying(commands)).collect();
    dying.extend(workloads.iter().filter_map(|workload| workload.check_silence(commands)));
    let named: Vec<Subject> = workloads.iter().copied().filter(Subject::has_workload).collect();
    let workloads = named.as_slice();
    let open: Vec<NextStep> = workloads.iter().filter_map(|workload| workload.close(commands)).collect();
    let fatal: Vec<NextStep> = workloads.iter().filter_map(|workload| workload.fix_fatal(commands)).collect();
    let tiers = [dying, fatal, open, bound_memory(workloads, commands)];
    let mut later_tiers = tiers.iter().filter(|tier| !tier.is_empty()).count();
    let mut steps = Vec::new();
    for mut tier in tiers.into_iter().filter(|tier| !tier.is_empty()) {
        // One slot is reserved for each later tier of steps, so that every kind of risk gets a step.
        later_tiers -= 1;
        let capacity = MAX_STEPS.saturating_sub(steps.len() + later_tiers).min(tier.len());
        let omitted: usize = tier.split_off(capacity).iter().map(|step| step.workloads.len()).sum();
        if let Some(last) = tier.last_mut()
            && omitted > 0
        {
            last.message = format!("{} ({omitted} more with this risk above)", last.message);
        }
        steps.extend(tier);
    }
    steps.extend(keep_bounds(workloads, commands));
    steps.extend(workloads.iter().find_map(|workload| workload.spread(commands)));
    steps.extend(fix_common_findings(workloads, commands));
    steps.truncate(MAX_STEPS);
    steps
}

impl Subject<'_> {
    fn object(&self) -> &ObjectRef {
        &self.reported.workload.object
    }

    fn step(&self, risk: Risk, advice: &str, command: String) -> NextStep {
        let message = format!("{}: {advice}", self.reported.title());
        NextStep { risk, message, command, workloads: vec![self.object().clone()] }
    }

    /// Returns false for a server that was audited without a Kubernetes workload, which only `redis-cli` can address.
    fn has_workload(&self) -> bool {
        self.object().kind != ADDRESS_ONLY_KIND
    }

    fn stop_dying(&self, commands: &Commands) -> Vec<NextStep> {
        let mut current: Vec<&Incident> =
            self.assessed.incidents.iter().filter(|incident| incident.is_current).collect();
        current.retain(|incident| self.has_workload() || incident.cure.is_some());
        // A `NotServing` incident sorts last, so that a Pod's incident decides the step, if it has no recovery or if
        // the server is killed each time it loads its data.
        let is_killed = current.iter().any(|incident| {
            (incident.restarts > 0 && incident.fault == Some(OutageCause::Loading))
                || (incident.is_down && incident.kind == IncidentKind::OomKilled)
        });
        current.sort_by_key(|incident| {
            incident.kind == IncidentKind::NotServing
                && (incident.cure.is_none() || (is_killed && incident.fault == Some(OutageCause::Loading)))
        });
        let Some((first, others)) = current.split_first() else {
            let finding = find_high(self.reported, Harm::Outage).filter(|_| self.has_workload());
            return Vec::from_iter(
                finding.map(|finding| self.step(Risk::Dying, &with_fix(finding), commands.audit_live(self.object()))),
            );
        };
        let mut steps = vec![self.end_incident(first, commands)];
        for other in others.iter().filter(|other| other.cure.is_some() && other.fault != first.fault) {
            steps.push(self.end_incident(other, commands));
        }
        steps
    }

    /// Returns the step for a server that does not respond; `None` if a current incident already explains that.
    fn check_silence(&self, commands: &Commands) -> Option<NextStep> {
        let diagnosis = &self.assessed.verdict.as_ref()?.diagnosis;
        if diagnosis.state != ServingState::Unknown
            || self.assessed.incidents.iter().any(|incident| incident.is_current)
        {
            return None;
        }
        let cure = diagnosis.cure.as_ref()?;
        Some(self.step(Risk::Unknown, &cure.advice, commands.write(&cure.actions)))
    }

    fn end_incident(&self, incident: &Incident, commands: &Commands) -> NextStep {
        let (advice, command) = match &incident.cure {
            Some(cure) => (describe_cure(cure, commands), commands.write(&cure.actions)),
            None => self.advise(incident, commands),
        };
        let risk = if incident.is_deadly() { Risk::Dying } else { Risk::Endangered };
        self.step(risk, &format!("{}; {advice}", incident.label()), command)
    }

    /// Returns the advice for an incident, and its command.
    fn advise(&self, incident: &Incident, commands: &Commands) -> (String, String) {
        let (object, name) = (self.object(), incident.container.as_deref().unwrap_or_default());
        let pod = ObjectRef::new("v1", "Pod", &object.namespace, incident.pods.first().map_or("", String::as_str));
        let container = self.reported.workload.containers.iter().find(|container| container.name == name);
        let is_unbounded = self.assessed.growth == Growth::Unbounded && container.is_some_and(rules::has_no_maxmemory);
        let cause = incident.likely_cause.as_ref();
        match (incident.kind, cause.and_then(|cause| Some((&cause.rule, cause.fix.as_ref()?)))) {
            (IncidentKind::OomKilled, _) if is_unbounded => {
                ("measure its data, and give it a maxmemory".to_owned(), commands.adopt(&[object]))
            }
            (_, Some((rule, fix))) => (format!("{rule}: {fix}"), commands.audit_rule(&[object], rule)),
            (IncidentKind::OomKilled, None) => {
                ("compare the memory that it uses with its limit".to_owned(), commands.audit_live(object))
            }
            (_, None) => {
                if let Some(command) =
                    incident.log_command.clone().filter(|_| incident.fault != Some(OutageCause::ProbeFailed))
                {
                    let offer = if commands.offers_logs { ", or audit again with --logs" } else { "" };
                    return (format!("read the log of its last run{offer}"), command);
                }
                let described = if incident.pods.is_empty() { object } else { &pod };
                (advise_on(incident.obstacle).to_owned(), commands.kubectl("describe", described))
            }
        }
    }

    /// Finds a fatal finding; `None` if the workload is scaled to zero, or is `Dying` and so already has a step.
    fn find_fatal(&self) -> Option<&Finding> {
        if matches!(self.assessed.risk, Risk::Dying | Risk::Idle) {
            return None;
        }
        self.reported.find_fatal()
    }

    fn fix_fatal(&self, commands: &Commands) -> Option<NextStep> {
        let finding = self.find_fatal()?;
        Some(self.step(Risk::Endangered, &with_fix(finding), commands.audit_rule(&[self.object()], &finding.rule)))
    }

    fn close(&self, commands: &Commands) -> Option<NextStep> {
        if self.assessed.risk == Risk::Idle {
            return None;
        }
        let finding = find_high(self.reported, Harm::Intrusion)?;
        Some(self.step(Risk::Open, &with_fix(finding), commands.kubectl("edit", &finding.at.object)))
    }

    fn spread(&self, commands: &Commands) -> Option<NextStep> {
        let mut incidents = self.assessed.incidents.iter();
        let incident = incidents.find(|incident| incident.kind == IncidentKind::SentinelsOnOneNode)?;
        let advice = format!("{}; require their Pods to run on different nodes", incident.label());
        Some(self.step(Risk::Endangered, &advice, commands.kubectl("edit", self.object())))
    }
}

fn describe_cure(cure: &Cure, commands: &Commands) -> String {
    let advice = match &cure.loss {
        Some(loss) => format!("this step can lose data ({loss}): {}", cure.advice),
        None => cure.advice.clone(),
    };
    if !cure.undo.is_empty() {
        return format!(
            "{advice}; Helm 3 keeps this change, so go back with `{}`, and {CONFLICTS}",
            commands.write(&cure.undo)
        );
    }
    if cure.changes_manifest() { format!("{advice}; make the same change in Git, and {CONFLICTS}") } else { advice }
}

fn advise_on(blocker: Option<Obstacle>) -> &'static str {
    match blocker {
        Some(Obstacle::Node) => "check the Pod's node, and force the Pod's deletion only if that machine is off",
        Some(Obstacle::Operator) => "check that the operator runs, and read its log",
        Some(Obstacle::Creation) => "satisfy the quota or the admission check that refuses the Pod",
        Some(Obstacle::Volume) => "make the Pod's volume available",
        Some(Obstacle::Scheduling) => "add a node that fits, or lower the Pod's demands",
        Some(Obstacle::Probe) => "read the output of the Pod's probe",
        Some(Obstacle::Termination) => "check the Pod's finalizers and its node",
        Some(Obstacle::Container | Obstacle::Unknown) | None => "read the Pod's events",
    }
}

fn with_fix(finding: &Finding) -> String {
    finding
        .fix
        .as_ref()
        .map_or_else(|| finding.message.clone(), |fix| format!("{}; {}", finding.message, fix.description))
}

/// Returns the steps for servers that will be OOM-killed: one shared step for all workloads without a maxmemory, then
/// one for each other workload, nearly full ones first.
fn bound_memory(workloads: &[Subject], commands: &Commands) -> Vec<NextStep> {
    let (mut steps, mut others) = (Vec::new(), Vec::new());
    let mut unbounded = Vec::new();
    for workload in workloads.iter().filter(|workload| workload.assessed.risk != Risk::Dying) {
        let Assessed { growth, memory, memory_usage_percent: fill, .. } = workload.assessed;
        let command = match growth {
            Growth::Stops | Growth::StopsUntilRestart(_) => continue,
            Growth::Unbounded => {
                unbounded.push(*workload);
                continue;
            }
            Growth::Overfull => commands.audit(workload.object()),
            Growth::OldPods | Growth::UnplannedPods | Growth::Measured => commands.audit_live(workload.object()),
        };
        let tier = if *fill > Some(NEARLY_FULL) { &mut steps } else { &mut others };
        tier.push(workload.step(Risk::WillDie, memory, command));
    }
    let plan = "measure the data, and see which maxmemory fits";
    let fullest = unbounded.iter().max_by_key(|workload| workload.assessed.fill);
    let step = match (unbounded.as_slice(), fullest) {
        ([only], _) => {
            let advice = format!("{}; {plan}", only.assessed.memory);
            Some(only.step(Risk::WillDie, &advice, commands.adopt(&[only.object()])))
        }
        (all, Some(fullest)) => {
            let urgent = match fullest.assessed.fill.filter(|fill| *fill > NEARLY_FULL) {
                Some(fill) => format!(", and {} uses {fill}% of its limit", fullest.reported.title()),
                None => String::new(),
            };
            let message = format!("No maxmemory in {}{urgent}; {plan}", counted(all.len(), "workload"));
            let objects: Vec<&ObjectRef> = all.iter().map(Subject::object).collect();
            Some(step_for_all(Risk::WillDie, message, commands.adopt(&objects), &objects))
        }
        (_, None) => None,
    };
    // The shared step helps the most servers, so it comes first and is never cut off.
    step.into_iter().chain(steps).chain(others).collect()
}

fn step_for_all(risk: Risk, message: String, command: String, objects: &[&ObjectRef]) -> NextStep {
    let distinct: BTreeSet<&ObjectRef> = objects.iter().copied().collect();
    NextStep { risk, message, command, workloads: distinct.into_iter().cloned().collect() }
}

fn keep_bounds(workloads: &[Subject], commands: &Commands) -> Option<NextStep> {
    let bounded = workloads.iter().filter(|workload| matches!(workload.assessed.growth, Growth::StopsUntilRestart(_)));
    let objects: Vec<&ObjectRef> = bounded.map(Subject::object).collect();
    let message = format!(
        "The maxmemory lasts only until a restart in {}; roll them out through the webhook, or configure it",
        counted(objects.len(), "workload")
    );
    (!objects.is_empty()).then(|| step_for_all(Risk::UntilRestart, message, commands.adopt(&objects), &objects))
}

/// Returns a step for each rule with high findings that no other step covers, the most common first.
fn fix_common_findings(workloads: &[Subject], commands: &Commands) -> Vec<NextStep> {
    let mut by_rule: BTreeMap<&str, Vec<&ObjectRef>> = BTreeMap::new();
    for workload in workloads.iter().filter(|workload| workload.assessed.risk != Risk::Idle) {
        let Assessed { growth, incidents, .. } = workload.assessed;
        if incidents.iter().any(|incident| incident.is_current) {
            continue;
        }
        for finding in list_known(workload.reported).filter(|finding| finding.severity == Severity::High) {
            let is_covered = match harm_of(finding) {
                Some(Harm::Intrusion | Harm::Outage) => true,
                Some(Harm::OomKill) => *growth != Growth::Stops,
                _ => false,
            };
            if !is_covered && workload.find_fatal().is_none_or(|fatal| fatal.rule != finding.rule) {
                by_rule.entry(finding.rule.as_str()).or_default().push(workload.object());
            }
        }
    }
    let mut steps = Vec::with_capacity(by_rule.len());
    for (rule, mut objects) in by_rule {
        objects.dedup();
        let summary = rules::entry(rule).map_or(rule, |entry| entry.info.summary.trim());
        let message = format!("{summary} ({})", counted(objects.len(), "workload"));
        steps.push(step_for_all(Risk::Endangered, message, commands.audit_rule(&objects, rule), &objects));
    }
    steps.sort_by_key(|step| std::cmp::Reverse(step.workloads.len()));
    steps
}
