//! The ladder of next steps. The first rung that applies gives the step.

use serde_json::{Value, json};

use super::change::RedisChange;
use super::situation::{Obstacle, Rollout, Situation};
use super::step::{Effect, Reason, Step};
use crate::command::{Adopt, AdoptAction, Command, Scope};
use crate::kubernetes::Quantity;

pub(crate) fn choose(server: &Situation) -> Step {
    remove_obstacle(server)
        .or_else(|| release_held_pods(server))
        .or_else(|| replace_operator_pods(server))
        .or_else(|| write_values_unless_rollout_does(server))
        .or_else(|| fail_over_under_sentinels(server))
        .unwrap_or_else(|| roll_out(server))
}

fn remove_obstacle(server: &Situation) -> Option<Step> {
    let obstacle = server.obstacle.as_ref()?;
    let reason = Reason::Obstacle(obstacle.clone());
    let adopt = Adopt::new(Scope::of(&server.deployed), AdoptAction::SetNow);
    let command = match obstacle {
        Obstacle::StuckPod { name, .. } => Command::DescribePod(server.pod(name)),
        Obstacle::BrokenCluster(_) => Command::AuditLive(Scope::namespace(&server.deployed.namespace)),
        Obstacle::Unmeasured(_) | Obstacle::Outdated(_) => Command::Adopt(adopt),
        Obstacle::WouldEvict(_) => Command::Adopt(Adopt { allows_eviction: true, ..adopt }),
        Obstacle::TooSmall { is_recorded: true, .. } => Command::Adopt(Adopt { memory: server.bound.limit, ..adopt }),
        Obstacle::TooSmall { .. } => return Some(raise_limit(server, reason)),
        Obstacle::Misconfigured { restarts: true, .. } => return Some(Step::for_owner(server, reason, None)),
        Obstacle::Misconfigured { .. } => return Some(Step::new(reason, Vec::new())),
    };
    Some(Step::new(reason, vec![command]))
}

fn raise_limit(server: &Situation, reason: Reason) -> Step {
    let fix = find_fix(server).filter(|_| server.bound.maxmemory.is_none() || server.files.can_raise_maxmemory);
    let values = match server.bound.limit {
        Some(limit) if server.is_component => {
            vec![format!("{}: a memory limit and request of {}", server.deployed, Quantity::of_bytes(limit))]
        }
        Some(limit) => server.files.list_values_for_limit(limit),
        None => Vec::new(),
    };
    Step { values, ..Step::for_owner(server, reason, fix) }
}

/// A paused workload or a partition keeps a rollout from its Pods, so the step lifts that hold for a while.
fn release_held_pods(server: &Situation) -> Option<Step> {
    let hold = server.hold.as_ref()?;
    let gets_values = server.rollout.gets_values() && server.owner.is_none() && !server.is_component;
    if !(gets_values || server.rollout == Rollout::Configured) || needs_failover(server) {
        return None;
    }
    let (workload, reason) = (&server.deployed, Reason::Held(hold.clone()));
    // Under a pause the forecast shows no restart, and so nothing of what the release does. No command is known to be safe.
    if !server.restart_is(|restart| restart.restarts) {
        return Some(Step { effect: Effect::MayLoseData, ..Step::new(reason, Vec::new()) });
    }
    let [release, put_back] = hold.list_release_and_return(workload);
    let mut commands = Vec::new();
    if server.is_component {
        if let Some(start) = &server.start_step {
            commands.push(start.list_commands().pop()?);
        }
        // No command can wait for an operator, so the owner puts the hold back.
        commands.push(release);
    } else {
        commands.extend(gets_values.then(|| Command::Restart(workload.clone())));
        commands.extend([release, Command::AwaitRollout(workload.clone()), put_back]);
    }
    if server.owner.is_some() || !server.restart_is(RedisChange::is_plain_restart) {
        commands.clear();
    }
    Some(Step::with_rollout(server, reason, commands))
}

/// An operator would undo a rollout of its workload. Its resource gets the values, and then its Pods are replaced.
fn replace_operator_pods(server: &Situation) -> Option<Step> {
    let has_values = server.rollout == Rollout::Configured;
    if server.is_component && !has_values {
        // An operator that sends a maxmemory to running servers replaces no Pod for it.
        let restarts_later = server.start_step.is_some() && !matches!(server.rollout, Rollout::LacksLimit(_));
        return Some(Step::for_owner(server, Reason::WriteIntoResource { restarts_later }, find_fix(server)));
    }
    let Some(start) = &server.start_step else {
        return server.is_component.then(|| Step::new(Reason::AwaitOperator, Vec::new()));
    };
    if start.pods.is_empty() && matches!(server.rollout, Rollout::LacksLimit(_)) {
        return None;
    }
    let (reason, commands) = (Reason::StartValue(Box::new(start.clone())), start.list_commands());
    if !start.deletes_pods() {
        return Some(Step::with_rollout(server, reason, commands));
    }
    Some(Step {
        effect: start.deletion.as_ref().map_or(Effect::MayLoseData, Effect::of),
        ..Step::new(reason, commands)
    })
}

/// Argo CD, Flux and Terraform undo a rollout by kubectl, and a webhook may add nothing. The owner then writes the values.
fn write_values_unless_rollout_does(server: &Situation) -> Option<Step> {
    let reason = match (&server.rollout, &server.owner) {
        (Rollout::Configured, _) | (Rollout::AddsMaxmemory | Rollout::AddsLimit, None) => return None,
        (_, Some(owner)) => Reason::DeployedBy(owner.clone()),
        (rollout, None) => Reason::RolloutFallsShort(rollout.clone()),
    };
    Some(Step::for_owner(server, reason, find_fix(server)))
}

fn needs_failover(server: &Situation) -> bool {
    !server.is_component
        && server.owner.is_none()
        && server.restart_is(|restart| restart.has_sentinels_of_unknown_master)
}

/// A rolling update may leave no master. So the replicas are replaced first, and the master after a failover.
fn fail_over_under_sentinels(server: &Situation) -> Option<Step> {
    if !needs_failover(server) {
        return None;
    }
    let workload = &server.deployed;
    if server.roles.is_empty() {
        let adopt = Command::Adopt(Adopt::new(Scope::of(workload), AdoptAction::Show));
        return Some(Step::new(Reason::RolesUnknown, vec![adopt]));
    }
    let is_on_delete = server.update_strategy["type"] == "OnDelete";
    let reason = Reason::UnderSentinels { is_on_delete };
    let (replicas, masters): (Vec<_>, Vec<_>) = server.roles.iter().partition(|role| role.is_replica);
    let ([master], [_, ..], "StatefulSet") = (&masters[..], &replicas[..], workload.kind.as_str()) else {
        return Some(Step { effect: Effect::MayLoseData, ..Step::new(reason, Vec::new()) });
    };
    let set_strategy = |kind: &str, settings: &Value| {
        Command::Patch(workload.clone(), json!({"spec": {"updateStrategy": {"type": kind, "rollingUpdate": settings}}}))
    };
    let mut commands = Vec::from_iter((!is_on_delete).then(|| set_strategy("OnDelete", &Value::Null)));
    commands.extend(server.rollout.gets_values().then(|| Command::Restart(workload.clone())));
    for replica in replicas {
        commands.extend([Command::DeletePod, Command::AwaitSync].map(|command| command(server.pod(&replica.pod))));
    }
    let master = server.pod(&master.pod);
    // The Sentinels find a replica up to ten seconds late. One that they miss goes on following the old master.
    commands.push(Command::AwaitSentinels);
    // The old master would accept writes for some seconds after the failover, and then drop them.
    commands.extend([Command::PauseWrites(master.clone()), Command::FailOver]);
    commands.extend([Command::AwaitSync(master.clone()), Command::DeletePod(master)]);
    // The first patch has removed the owner's partition.
    commands.extend((!is_on_delete).then(|| set_strategy("RollingUpdate", &server.update_strategy["rollingUpdate"])));
    Some(Step { effect: Effect::KeepsData, ..Step::new(reason, commands) })
}

fn roll_out(server: &Situation) -> Step {
    let workload = &server.deployed;
    let (restart, wait) = (Command::Restart(workload.clone()), Command::AwaitRollout(workload.clone()));
    if server.rollout == Rollout::Configured && server.is_rolling_out() {
        return Step::new(Reason::AwaitRollout, vec![wait]);
    }
    if server.needs_only_recreate() && server.owner.is_none() {
        let recreate = json!({"spec": {"strategy": {"type": "Recreate", "rollingUpdate": null}}});
        let commands = vec![Command::Patch(workload.clone(), recreate), restart, wait];
        return Step { effect: Effect::KeepsData, ..Step::new(Reason::SharesFolder, commands) };
    }
    let commands = match &server.restart {
        _ if workload.group() != "apps" => Vec::new(),
        Some(forecast) if forecast.is_plain_restart() => vec![restart, wait],
        // Under `OnDelete`, this changes only the template.
        Some(forecast) if !forecast.restarts && server.rollout.gets_values() => {
            Vec::from_iter(matches!(workload.kind.as_str(), "StatefulSet" | "DaemonSet").then_some(restart))
        }
        // Something besides the data would break.
        _ => Vec::new(),
    };
    Step::with_rollout(server, Reason::RollOut(server.rollout.clone()), commands)
}

fn find_fix(server: &Situation) -> Option<Command> {
    // `fix` holds back what would put two servers on one folder, or leave no master.
    let is_held = server.restart_is(|restart| restart.shares_folder || restart.may_leave_no_master);
    let target = server.files.fix.clone().filter(|_| !is_held)?;
    Some(Command::Fix(target, server.bound.limit?))
}
