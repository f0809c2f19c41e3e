//! Asks `next` for the steps that make a running server's bound last, or give a full server more memory.

use std::collections::BTreeMap;

use super::commands::SuggestedCommandBuilder;
use super::workload::{TriagedWorkload, new_step_for_workloads};
use crate::command::{Adopt, AdoptAction, Command, Scope};
use crate::kubernetes::{ObjectRef, to_printable_line};
use crate::next::{self, Actor, Bound, Effect, Obstacle, RedisChange, Rollout, Situation, Step};
use crate::report::{AuditNextStep, DataGrowthOutlook, IncidentKind, MoreMemory, WorkloadRisk};
use crate::rules::maxmemory::size::format_redis_size;
use crate::rules::{OutageCause, describe_refused_writes};

/// The most workloads that one command restarts. The next audit names the others.
const MAX_ROLLOUTS: usize = 8;
/// The most steps of this kind, so that other findings get theirs.
const MAX_STEPS: usize = 3;

pub(super) fn list_steps_to_keep_maxmemory(
    workloads: &[TriagedWorkload],
    commands: &SuggestedCommandBuilder,
) -> Vec<AuditNextStep> {
    // The key is the loss that a restart causes.
    let mut rollouts: BTreeMap<Option<String>, Vec<(&TriagedWorkload, Step)>> = BTreeMap::new();
    let (mut steps, mut harmless, mut harmful) = (Vec::new(), Vec::new(), Vec::new());
    for workload in workloads {
        let Some(server) = describe_unfinished_server(workload) else { continue };
        let step = next::choose(&server);
        if server.obstacle.is_some() {
            steps.push(lay_out(workload, WorkloadRisk::UntilRestart, step, &server, commands));
        } else if step.is_plain_rollout() {
            let loss = server.restart.as_ref().filter(|_| step.effect != Effect::KeepsData);
            rollouts.entry(loss.map(RedisChange::describe_effect_of_applying)).or_default().push((workload, step));
        } else {
            let others = if step.effect == Effect::MayLoseData { &mut harmful } else { &mut harmless };
            others.push(lay_out(workload, WorkloadRisk::UntilRestart, step, &server, commands));
        }
    }
    steps.extend(rollouts.remove(&None).map(|group| join_rollouts(group, None, commands)));
    steps.extend(harmless);
    steps.extend(rollouts.into_iter().map(|(loss, group)| join_rollouts(group, loss, commands)));
    steps.extend(harmful);
    // The components of one resource share their step.
    steps.dedup_by(|step, earlier| step.workloads == earlier.workloads && step.command == earlier.command);
    let omitted = steps.split_off(MAX_STEPS.min(steps.len())).len();
    if let Some(last) = steps.last_mut().filter(|_| omitted > 0) {
        last.message = format!("{} (`plimsoll adopt` prints {omitted} more of these steps)", last.message);
    }
    steps
}

/// Returns `None` unless the running servers have a bound that has yet to be made to last.
fn describe_unfinished_server(workload: &TriagedWorkload) -> Option<Situation> {
    let (assessment, model) = (workload.assessment, &workload.checked.workload);
    let mut server = workload.situation()?.clone();
    server.obstacle = assessment.memory_plan.doubt.clone().map(Obstacle::Outdated);
    // A LimitRange that was not read may give the limit.
    let has_limit =
        model.servers().all(|server| server.memory.most_bytes().is_some() || server.memory.default_unseen.is_some());
    let configured = model.servers().map(|server| Some(server.config.as_ref()?.maxmemory.value()?.value));
    let configured = configured.min().flatten().filter(|bytes| *bytes > 0);
    match assessment.growth {
        _ if server.obstacle.is_some() => {}
        // Its own step comes first.
        _ if assessment.risk == WorkloadRisk::Dying => return None,
        DataGrowthOutlook::BoundedUntilRestart(running) if server.bound.maxmemory.or(configured).is_none() => {
            // `fix` would derive another value than the one that somebody set by hand.
            server.bound = Bound { limit: None, maxmemory: running };
        }
        DataGrowthOutlook::BoundedUntilRestart(_) => {}
        DataGrowthOutlook::Bounded if !has_limit && server.bound.limit.is_some() => {}
        _ => return None,
    }
    server.bound.maxmemory = server.bound.maxmemory.or(configured);
    server.rollout = match configured {
        None if !assessment.is_adopted => Rollout::LacksMaxmemory("no webhook is known to keep it".to_owned()),
        _ if !has_limit && (!assessment.gets_limit || model.operator.is_some()) => {
            Rollout::LacksLimit("no webhook is known to add one".to_owned())
        }
        None => Rollout::AddsMaxmemory,
        Some(_) if has_limit => Rollout::Configured,
        Some(_) => Rollout::AddsLimit,
    };
    if let Some(start) = &mut server.start_step {
        let late = assessment.incidents.iter().find(|incident| incident.kind == IncidentKind::WithoutMaxmemory);
        start.pods = late.map(|incident| incident.pods.clone()).unwrap_or_default();
    }
    Some(server)
}

fn lay_out(
    workload: &TriagedWorkload,
    risk: WorkloadRisk,
    mut step: Step,
    server: &Situation,
    commands: &SuggestedCommandBuilder,
) -> AuditNextStep {
    if let [Command::Adopt(adopt)] = &mut step.commands[..] {
        adopt.reads_secrets = commands.lacks_login_for(&[*workload]);
    }
    let (mut advice, command) = (step.describe(server), step.format_command(&commands.printer));
    if step.actor == Actor::Owner && command.is_some() {
        advice.push_str(". Run this in the folder of its manifests, and deploy them");
    }
    let manual = step.list_manual_commands(&commands.printer);
    AuditNextStep { manual, ..workload.new_step(risk, &advice, command.unwrap_or_default()) }
}

fn join_rollouts(
    mut rollouts: Vec<(&TriagedWorkload, Step)>,
    loss: Option<String>,
    commands: &SuggestedCommandBuilder,
) -> AuditNextStep {
    rollouts.truncate(MAX_ROLLOUTS);
    let (mut names, mut objects, mut lines, mut condition) = (Vec::new(), Vec::new(), Vec::new(), "");
    for (workload, step) in &rollouts {
        names.push(workload.checked.display_name());
        objects.push(workload.object_ref());
        // One at a time, so that no master restarts together with its replicas.
        lines.push(to_printable_line(&commands.printer.format_in_order(&step.commands)));
        if workload.assessment.memory_plan.is_enforced.is_none() {
            condition = ", if the webhook enforces there";
        }
    }
    let effect = match loss {
        None => "The data comes back from a volume or a master".to_owned(),
        Some(loss) => format!("That can lose data. The rollout {loss}"),
    };
    let message = format!("A rollout makes the maxmemory of {} permanent{condition}. {effect}", names.join(", "));
    new_step_for_workloads(WorkloadRisk::UntilRestart, message, lines.join("\n"), &objects)
}

/// Returns one step for all workloads whose own maxmemory may be overridden.
pub(super) fn find_step_for_overridden_configs(
    workloads: &[TriagedWorkload],
    commands: &SuggestedCommandBuilder,
) -> Option<AuditNextStep> {
    let (mut names, mut objects) = (Vec::new(), Vec::<&ObjectRef>::new());
    for workload in workloads {
        if let Some(bytes) = workload.assessment.memory_plan.overriding_maxmemory {
            names.push(format!("{} ({})", workload.checked.display_name(), format_redis_size(bytes)));
            objects.push(workload.object_ref());
        }
    }
    let command = commands.format_audit_command(objects.first()?);
    let message = format!(
        "The added maxmemory of {} overrides a configuration that Plimsoll can't read. The audit of one workload says how to hand it over",
        names.join(", ")
    );
    Some(new_step_for_workloads(WorkloadRisk::Unknown, message, command, &objects))
}

/// Returns the step for a Pod that was given less memory than its template has. A higher limit there would not reach it.
pub(super) fn find_step_to_restore_limit(workload: &TriagedWorkload, risk: WorkloadRisk) -> Option<AuditNextStep> {
    let lowered = workload.assessment.lowered_limit.as_ref()?;
    let advice = format!(
        "{}; give the Pod its limit back, and give any autoscaler `controlledValues: RequestsOnly`",
        lowered.describe()
    );
    Some(workload.new_step(risk, &advice, String::new()))
}

pub(super) fn find_step_to_add_memory(
    workload: &TriagedWorkload,
    risk: WorkloadRisk,
    commands: &SuggestedCommandBuilder,
) -> Option<AuditNextStep> {
    build_step_to_add_memory(workload, risk, "give it room for twice what it holds", commands)
}

/// Returns the step for a server that was full, and no longer is.
pub(super) fn find_step_after_refused_writes(
    workload: &TriagedWorkload,
    commands: &SuggestedCommandBuilder,
) -> Option<AuditNextStep> {
    if workload.assessment.incidents.iter().any(|incident| incident.fault == Some(OutageCause::Full)) {
        return None;
    }
    let refusals = workload.checked.workload.live.iter().find_map(|server| describe_refused_writes(&server.answers))?;
    build_step_to_add_memory(
        workload,
        WorkloadRisk::Endangered,
        &format!("it {refusals}. Give it twice the room"),
        commands,
    )
}

fn build_step_to_add_memory(
    workload: &TriagedWorkload,
    risk: WorkloadRisk,
    advice: &str,
    commands: &SuggestedCommandBuilder,
) -> Option<AuditNextStep> {
    let MoreMemory { bound, is_recorded } = workload.assessment.memory_plan.more_memory?;
    let known = workload.situation()?;
    let why = if is_recorded {
        advice.to_owned()
    } else {
        format!("{advice}: deploy {}", bound.describe(known.restart.as_ref()))
    };
    let server = Situation { bound, obstacle: Some(Obstacle::TooSmall { why, is_recorded }), ..known.clone() };
    Some(lay_out(workload, risk, next::choose(&server), &server, commands))
}

/// Returns the step for replicas in other workloads, which hold all that their master holds.
pub(super) fn find_step_to_size_replicas(
    workload: &TriagedWorkload,
    risk: WorkloadRisk,
    commands: &SuggestedCommandBuilder,
) -> Option<AuditNextStep> {
    let servers = &workload.checked.workload.live;
    let replicas = servers.iter().filter_map(|server| server.answers.info.number("connected_slaves")).max()?;
    let advice = "its replicas in other workloads need that room too, so size them afterwards; the command asks first";
    (workload.assessment.memory_plan.more_memory.is_some() && replicas >= servers.len() as u64).then(|| {
        let adopt = Adopt::new(Scope::namespace(&workload.object_ref().namespace), AdoptAction::SetNow);
        workload.new_step(risk, advice, commands.printer.format(&Command::Adopt(adopt)))
    })
}
