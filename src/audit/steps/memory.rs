//! The next steps that make a running server's maxmemory permanent, or give a full server more memory.

use std::collections::BTreeMap;

use super::commands::SuggestedCommandBuilder;
use super::workload::{TriagedWorkload, new_step_for_workloads};
use crate::kubernetes::{ObjectRef, Quantity, to_printable_line};
use crate::next::{StartStep, TemplateOwner, describe_amounts};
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
    // The key is the loss that a restart causes, so the harmless rollouts come first.
    let mut rollouts: BTreeMap<Option<String>, Vec<&TriagedWorkload>> = BTreeMap::new();
    let mut steps: Vec<AuditNextStep> = Vec::new();
    let mut others = Vec::new();
    for workload in workloads {
        let assessment = workload.assessment;
        if let Some(doubt) = &assessment.memory_plan.doubt {
            let advice = format!("a rollout gives it no memory limit, because {doubt}; measure it again first");
            let command = commands.format_adopt_command(&[*workload], " --apply --now");
            steps.push(workload.new_step(WorkloadRisk::UntilRestart, &advice, command));
            continue;
        }
        if !matches!(assessment.growth, DataGrowthOutlook::BoundedUntilRestart(_)) {
            continue;
        }
        let can_roll_out = assessment.is_adopted
            && workload.object_ref().group() == "apps"
            && assessment.memory_plan.template_owner.is_none();
        match &assessment.memory_plan.restart {
            // Its own step comes first.
            _ if assessment.risk == WorkloadRisk::Dying => {}
            _ if let Some(step) = find_step_for_held_pods(workload, commands) => others.push(step),
            _ if let Some(step) = &assessment.memory_plan.start_step => {
                others.push(build_step_to_replace_pods(workload, step, commands));
            }
            Some(restart) if can_roll_out && restart.is_plain_restart() => {
                let loss = (!restart.keeps_data()).then(|| restart.describe_effect_of_applying());
                rollouts.entry(loss).or_default().push(workload);
            }
            _ => others.push(build_step_without_rollout(workload, commands)),
        }
    }
    steps.dedup_by(|step, earlier| step.command == earlier.command);
    steps.extend(rollouts.into_iter().map(|(loss, group)| build_rollout_step(group, loss, commands)));
    // The components of one resource share their step.
    others.dedup_by(|step, earlier| step.workloads == earlier.workloads && step.command == earlier.command);
    steps.extend(others);
    steps.truncate(MAX_STEPS);
    steps
}

fn find_step_for_held_pods(workload: &TriagedWorkload, commands: &SuggestedCommandBuilder) -> Option<AuditNextStep> {
    let plan = &workload.assessment.memory_plan;
    let hold = plan.hold.as_ref()?;
    let would_roll_out = match &plan.start_step {
        Some(step) => step.late_start.reaches_new_pods,
        None => workload.assessment.is_adopted && plan.template_owner.is_none(),
    };
    would_roll_out.then(|| {
        let advice = format!("{}. This command prints the steps, and what they do to the data", hold.describe());
        workload.new_step(WorkloadRisk::UntilRestart, &advice, commands.format_adopt_command(&[*workload], ""))
    })
}

fn build_rollout_step(
    mut workloads: Vec<&TriagedWorkload>,
    loss: Option<String>,
    commands: &SuggestedCommandBuilder,
) -> AuditNextStep {
    workloads.truncate(MAX_ROLLOUTS);
    let is_known = workloads.iter().all(|workload| workload.assessment.memory_plan.is_enforced.is_some());
    let condition = if is_known { "" } else { ", if the webhook enforces there" };
    let names: Vec<String> = workloads.iter().map(|workload| workload.checked.display_name()).collect();
    let effect = match loss {
        None => "The data comes back from a volume or a master".to_owned(),
        Some(loss) => format!("That can lose data, and can wait. The rollout {loss}"),
    };
    let message = format!("A rollout makes the maxmemory of {} permanent{condition}. {effect}", names.join(", "));
    let objects: Vec<&ObjectRef> = workloads.iter().map(|workload| workload.object_ref()).collect();
    let mut lines = Vec::new();
    // One at a time, so that no master restarts together with its replicas.
    for object in &objects {
        let both = ["rollout restart", "rollout status"].map(|verb| commands.format_kubectl_command(verb, object));
        lines.push(to_printable_line(&format!("{} --timeout=10m", both.join(" && "))));
    }
    new_step_for_workloads(WorkloadRisk::UntilRestart, message, lines.join("\n"), &objects)
}

fn build_step_to_replace_pods(
    workload: &TriagedWorkload,
    step: &StartStep,
    commands: &SuggestedCommandBuilder,
) -> AuditNextStep {
    let (assessment, plan) = (workload.assessment, &workload.assessment.memory_plan);
    let incident = assessment.incidents.iter().find(|incident| incident.kind == IncidentKind::WithoutMaxmemory);
    let pods = incident.map_or(&[][..], |incident| &incident.pods);
    let command = step.format_command(pods, &commands.cluster_options);
    let advice =
        if step.deletes_pods() { step.describe() } else { format!("{}{}", step.describe(), plan.describe_restart()) };
    workload.new_step(WorkloadRisk::UntilRestart, &advice, command.unwrap_or_default())
}

fn build_step_without_rollout(workload: &TriagedWorkload, commands: &SuggestedCommandBuilder) -> AuditNextStep {
    let plan = &workload.assessment.memory_plan;
    if let Some((owner, maxmemory)) = plan.template_owner.as_ref().zip(plan.adopted_maxmemory.values().max()) {
        let advice =
            owner.describe_lasting_step(&describe_amounts(plan.adopted_limit, *maxmemory, plan.restart.as_deref()));
        let fix = plan.resize_command.as_ref().zip(plan.adopted_limit).map(|(resize, limit)| resize.format(limit));
        let (restart, command) = match owner {
            TemplateOwner::GitOps(_) => (plan.describe_restart(), fix.unwrap_or_default()),
            TemplateOwner::Terraform => (plan.describe_restart(), String::new()),
            TemplateOwner::Resource(_) => Default::default(),
        };
        return workload.new_step(WorkloadRisk::UntilRestart, &format!("{advice}{restart}"), command);
    }
    let (advice, command) = match plan.resize_command.as_ref().zip(plan.adopted_limit) {
        _ if workload.assessment.is_adopted
            && plan.restart.as_ref().is_some_and(|restart| restart.may_leave_no_master) =>
        {
            (
                "to make the maxmemory permanent, replace the replicas, fail over, and then replace the old master. This command \
             prints those steps",
                commands.format_adopt_command(&[*workload], ""),
            )
        }
        _ if workload.assessment.is_adopted => ("its next rollout makes the maxmemory permanent", String::new()),
        Some((resize, limit)) if !plan.adopted_maxmemory.is_empty() => {
            ("no webhook is known to keep its maxmemory, so write it into its manifests", resize.format(limit))
        }
        _ => ("its maxmemory lasts only until a restart, so write it into its configuration", String::new()),
    };
    workload.new_step(WorkloadRisk::UntilRestart, &format!("{advice}{}", plan.describe_restart()), command)
}

/// Returns one step for all workloads whose own maxmemory may be overridden.
pub(super) fn find_step_for_overridden_configs(
    workloads: &[TriagedWorkload],
    commands: &SuggestedCommandBuilder,
) -> Option<AuditNextStep> {
    let (mut names, mut objects) = (Vec::new(), Vec::new());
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
    let plan = &workload.assessment.memory_plan;
    let by_hand = |limit: Option<u64>, maxmemory: u64| {
        (
            format!(
                "deploy {}{}",
                describe_amounts(limit, maxmemory, plan.restart.as_deref()),
                plan.describe_restart()
            ),
            String::new(),
        )
    };
    let (how, command) = match (plan.more_memory?, &plan.resize_command) {
        (MoreMemory::Adopt { limit }, _) => {
            let flags = format!(" --memory {} --apply --now", Quantity::of_bytes(limit));
            ("this needs no restart".to_owned(), commands.format_adopt_command(&[*workload], &flags))
        }
        (MoreMemory::Fix { limit, .. }, Some(resize)) => (
            format!("run this in the folder of its manifests, and deploy them{}", plan.describe_restart()),
            resize.format(limit),
        ),
        (MoreMemory::Fix { limit, maxmemory }, None) => by_hand(Some(limit), maxmemory),
        (MoreMemory::ByHand { limit, maxmemory }, _) => by_hand(limit, maxmemory),
    };
    Some(workload.new_step(risk, &format!("{advice}: {how}"), command))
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
        workload.new_step(risk, advice, commands.format_command_to_adopt_namespace(&workload.object_ref().namespace))
    })
}
