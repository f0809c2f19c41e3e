//! A next step, and its words.

use super::change::RedisChange;
use super::files::Bound;
use super::pod_hold::PodHold;
use super::situation::{Obstacle, Rollout, Situation};
use super::start_step::StartStep;
use super::template_owner::TemplateOwner;
use crate::command::{Command, Printer};
use crate::kubernetes::Quantity;

const FAILOVER: &str = "replace the replicas, fail over, and then replace the old master";

#[derive(Debug, Clone)]
pub(crate) struct Step {
    pub(crate) reason: Reason,
    /// In their order; empty if no command is known to be safe, or to do it.
    pub(crate) commands: Vec<Command>,
    /// Lines for the owner's files.
    pub(crate) values: Vec<String>,
    pub(crate) effect: Effect,
    pub(crate) actor: Actor,
    /// True if the forecast of a rollout describes the effect.
    pub(super) rolls_out: bool,
}

#[derive(Debug, Clone)]
pub(crate) enum Reason {
    Obstacle(Obstacle),
    Held(PodHold),
    WriteIntoResource { restarts_later: bool },
    AwaitOperator,
    StartValue(Box<StartStep>),
    DeployedBy(TemplateOwner),
    RolloutFallsShort(Rollout),
    RolesUnknown,
    UnderSentinels { is_on_delete: bool },
    AwaitRollout,
    SharesFolder,
    RollOut(Rollout),
}

/// What a step does to the data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    NoRestart,
    KeepsData,
    MayLoseData,
}

/// Who can take a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Actor {
    /// Anybody with rights in the cluster.
    ClusterUser,
    /// Whoever can change the files that the workload is deployed from.
    Owner,
}

impl Effect {
    pub(super) fn of(forecast: &RedisChange) -> Self {
        match forecast {
            _ if !forecast.notes.is_empty() => Self::MayLoseData,
            _ if !forecast.restarts => Self::NoRestart,
            _ if forecast.keeps_data() => Self::KeepsData,
            _ => Self::MayLoseData,
        }
    }
}

impl Step {
    pub(super) fn new(reason: Reason, commands: Vec<Command>) -> Self {
        let (effect, actor) = (Effect::NoRestart, Actor::ClusterUser);
        Self { reason, commands, values: Vec::new(), effect, actor, rolls_out: false }
    }

    pub(super) fn with_rollout(server: &Situation, reason: Reason, commands: Vec<Command>) -> Self {
        let effect = server.restart.as_ref().map_or(Effect::MayLoseData, Effect::of);
        Self { effect, rolls_out: true, ..Self::new(reason, commands) }
    }

    pub(super) fn for_owner(server: &Situation, reason: Reason, fix: Option<Command>) -> Self {
        let step = Self::with_rollout(server, reason, Vec::from_iter(fix));
        // The forecast does not show what the end of a pause does.
        let is_unknown = server.hold.is_some() && step.effect == Effect::NoRestart;
        Self { actor: Actor::Owner, effect: if is_unknown { Effect::MayLoseData } else { step.effect }, ..step }
    }

    /// Returns true for a rollout that needs nothing but its commands.
    pub(crate) fn is_plain_rollout(&self) -> bool {
        matches!(self.reason, Reason::RollOut(Rollout::AddsMaxmemory))
            && matches!(self.commands[..], [Command::Restart(_), Command::AwaitRollout(_)])
    }

    /// Returns the commands as one line; `None` if there are none, or if a person has to take them one at a time.
    pub(crate) fn format_command(&self, printer: &Printer) -> Option<String> {
        let is_script = !self.commands.is_empty() && !self.commands.iter().any(Command::is_manual);
        is_script.then(|| printer.format_in_order(&self.commands))
    }

    /// Lists the commands that a person has to take one at a time.
    pub(crate) fn list_manual_commands(&self, printer: &Printer) -> Vec<String> {
        if !self.commands.iter().any(Command::is_manual) {
            return Vec::new();
        }
        let mut lines: Vec<String> = self.commands.iter().map(|command| printer.format(command)).collect();
        // The owner's choice looks like the first patch of an earlier run.
        if matches!(self.reason, Reason::UnderSentinels { is_on_delete: true }) {
            lines.push("# If you set OnDelete only for these steps, restore your update strategy now.".to_owned());
        }
        lines
    }

    /// Says what to do, and what that does to the data. `server` is the situation that the step was chosen for.
    pub(crate) fn describe(&self, server: &Situation) -> String {
        let advice = self.describe_reason(server);
        let Some(forecast) = server.restart.as_ref().filter(|_| self.rolls_out) else { return advice };
        let effect = forecast.describe_effect_of_applying();
        match self.reason {
            Reason::WriteIntoResource { restarts_later: true } => {
                format!("{advice}. `adopt` then prints a last step, which {effect}")
            }
            _ if server.needs_only_recreate() => format!(
                "{advice}. That restarts it. Give it the strategy Recreate first, or two servers share one folder and writes are lost"
            ),
            Reason::DeployedBy(_) | Reason::RolloutFallsShort(_)
                if let Some(hold) = server.hold.as_ref().filter(|_| !forecast.restarts) =>
            {
                format!("{advice}. {}. That can restart them at once, and lose their data", hold.describe())
            }
            Reason::RollOut(_) if !forecast.restarts => {
                format!("{advice}. The rollout {effect}, so a Pod gets the values only once you delete it")
            }
            _ => format!("{advice}. The rollout {effect}"),
        }
    }

    fn describe_reason(&self, server: &Situation) -> String {
        let amounts = server.bound.describe(server.restart.as_ref());
        match &self.reason {
            Reason::Obstacle(obstacle) => self.describe_obstacle(obstacle, server),
            Reason::Held(hold) if self.rolls_out => hold.describe(),
            Reason::Held(hold) => format!("{}. That can restart them at once, and lose their data. Then adopt it again", hold.describe()),
            Reason::WriteIntoResource { .. } => format!("write {amounts} into its manifest, deploy it, and adopt it again"),
            Reason::AwaitOperator => "its operator has yet to replace its Pods, so wait for that".to_owned(),
            Reason::StartValue(start) => start.describe(),
            Reason::DeployedBy(owner) => owner.describe_lasting_step(&amounts),
            Reason::RolloutFallsShort(rollout) => {
                format!("{}; write {amounts} into its manifests", describe_rollout(rollout, server.bound))
            }
            Reason::RolesUnknown => format!("to make the maxmemory permanent, {FAILOVER}. This command prints those steps"),
            Reason::UnderSentinels { .. } if self.commands.is_empty() => {
                format!("its next rollout makes its maxmemory permanent, but may leave no master. So {FAILOVER}")
            }
            Reason::UnderSentinels { .. } => {
                format!("a rolling update may leave no master, so {FAILOVER}. Take these steps one at a time:")
            }
            Reason::AwaitRollout => "its rollout is under way, so wait for it".to_owned(),
            Reason::SharesFolder => "roll it out with the strategy Recreate, and write that into its manifest too. A rolling \
                update would put two servers on one folder, and lose writes. This way it restarts, and loads what it has saved"
                .to_owned(),
            Reason::RollOut(_) if self.is_plain_rollout() => "roll it out".to_owned(),
            Reason::RollOut(rollout) => describe_rollout(rollout, server.bound),
        }
    }

    fn describe_obstacle(&self, obstacle: &Obstacle, server: &Situation) -> String {
        match obstacle {
            Obstacle::StuckPod { name, reason } => {
                let what = if server.is_rolling_out() { "its rollout" } else { "it" };
                format!("{what} is stuck: Pod {name} waits with the reason {reason}. This shows the details:")
            }
            Obstacle::BrokenCluster(why) => format!("{why}. This shows the cause:"),
            Obstacle::Unmeasured(why) if !self.commands.is_empty() => format!("{why}. Once that has changed, run:"),
            Obstacle::Outdated(why) => {
                format!("a rollout gives it no memory limit, because {why}; measure it again first")
            }
            Obstacle::TooSmall { why, is_recorded: true } => format!("{why}. This needs no restart"),
            Obstacle::Unmeasured(why)
            | Obstacle::WouldEvict(why)
            | Obstacle::TooSmall { why, .. }
            | Obstacle::Misconfigured { advice: why, .. } => why.clone(),
        }
    }
}

fn describe_rollout(rollout: &Rollout, bound: Bound) -> String {
    match rollout {
        Rollout::Configured => {
            "its template has a limit and a maxmemory, which its Pods get when they are replaced".to_owned()
        }
        Rollout::AddsMaxmemory => "its next rollout makes its maxmemory permanent".to_owned(),
        Rollout::AddsLimit => format!(
            "it has no memory limit. Its next rollout sets one, and requests {} for each Pod, so check that the nodes have room",
            Quantity::of_bytes(bound.limit.unwrap_or(0))
        ),
        Rollout::LacksMaxmemory(cause) => format!("a rollout loses its maxmemory, because {cause}"),
        Rollout::LacksLimit(cause) => format!("a rollout adds no memory limit, because {cause}"),
        Rollout::Unknown(cause) => format!("a rollout may lose its maxmemory ({cause})"),
    }
}
