//! How far a workload is, and its situation, from which `next` chooses the step that remains.

use super::apply::ApplyTiming;
use super::decide::{AdoptionStep, is_cluster_broken};
use super::plan::{AdoptCommand, WorkloadAdoptionPlan};
use super::rollout::MaxmemoryAfterRollout;
use super::subject::configured_nonzero_maxmemory;
use crate::command::{Command, Printer};
use crate::kubernetes::Quantity;
use crate::next::{
    self, Actor, Bound, DataOutcome, Effect, Obstacle, Reason, Rollout, RunningWorkload, ServerCount, ServerRole,
    Situation, Step,
};
use crate::rules::has_no_maxmemory;
use crate::rules::maxmemory::size::MAXMEMORY;

/// How far a workload is. Those that need the most attention come last, so that they stay on the screen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Progress {
    Bounded,
    LeftAlone,
    AwaitsRollout,
    ToAdopt,
    AwaitsConsent,
    AwaitsLimit,
    ToConfigure,
    Skipped,
    Failed,
}

/// The parts of the list of steps, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StepGroup {
    KeepsData,
    Other,
    DeletesData,
}

/// What holds for many workloads, and so is said once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Hint {
    DeployValues,
    SecondRollout,
    OldLimitWarnings,
    SentinelOrder,
}

impl Hint {
    pub(super) fn describe(self) -> &'static str {
        match self {
            Self::DeployValues => {
                "Set these values where it is deployed from, by hand or with the command if one follows. Deploy it, and adopt it again."
            }
            Self::SecondRollout => "Unless that deploy sets maxmemory too, a second rollout follows.",
            Self::OldLimitWarnings => "Ignore Helm's warnings about the old limit.",
            Self::SentinelOrder => "Under Sentinels, replace the replicas, fail over, and then replace the old master.",
        }
    }
}

/// A step as `adopt` prints it.
pub(super) struct RemainingStep {
    pub(super) group: StepGroup,
    /// Empty if the heading of the group and the command say all.
    pub(super) advice: String,
    pub(super) hints: Vec<Hint>,
    /// Lines for whoever deploys the workload.
    pub(super) values: Vec<String>,
    pub(super) command: Option<String>,
}

impl Progress {
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Bounded => "bounded",
            Self::LeftAlone => "left alone",
            Self::AwaitsRollout => "waiting for a rollout",
            Self::ToAdopt => "to adopt",
            Self::AwaitsConsent => "waiting for --allow-eviction",
            Self::AwaitsLimit => "waiting for a limit",
            Self::ToConfigure => "to configure",
            Self::Skipped => "skipped",
            Self::Failed => "failed",
        }
    }
}

impl WorkloadAdoptionPlan {
    pub(super) fn progress(&self) -> Progress {
        let subject = &self.subject;
        let is_configured = subject.rollout.outlook == MaxmemoryAfterRollout::AlreadyConfigured;
        let is_permanent = if subject.situation.start_step.is_some() {
            subject.list_pods_without_start_value(&self.servers).is_empty()
        } else {
            let has_old_pod = self.servers.iter().any(|server| subject.has_adopted_maxmemory(server));
            is_configured && (subject.lasting_field.is_some() || !has_old_pod)
        };
        let has_limit = self.servers.iter().all(|server| subject.has_limit_in_pod(server));
        let can_set_now = !self.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now).is_empty();
        match self.decision.step {
            _ if !self.failures.is_empty() => Progress::Failed,
            AdoptionStep::AdoptNow | AdoptionStep::AdoptAtRollout => Progress::ToAdopt,
            AdoptionStep::AdoptedWithMaxmemoryPending if can_set_now => Progress::ToAdopt,
            AdoptionStep::HasUserSetMaxmemory if !subject.first_limits.is_empty() && !subject.is_adopted => {
                Progress::AwaitsLimit
            }
            AdoptionStep::Adopted | AdoptionStep::HasUserSetMaxmemory if !has_limit => Progress::AwaitsRollout,
            AdoptionStep::Adopted if is_permanent => Progress::Bounded,
            AdoptionStep::Adopted | AdoptionStep::AdoptedWithMaxmemoryPending => Progress::AwaitsRollout,
            AdoptionStep::NeedsAllowEvictionFlag => Progress::AwaitsConsent,
            AdoptionStep::RaiseLimit | AdoptionStep::NeedsLimit => Progress::AwaitsLimit,
            AdoptionStep::NeedsManualConfiguration => Progress::ToConfigure,
            AdoptionStep::CannotMeasure => Progress::Skipped,
            AdoptionStep::Excluded => Progress::LeftAlone,
            AdoptionStep::HasUserSetMaxmemory if subject.has_maxmemory_in_resource() && !is_permanent => {
                Progress::AwaitsRollout
            }
            AdoptionStep::HasUserSetMaxmemory => Progress::Bounded,
        }
    }

    pub(super) fn count_servers(&self) -> ServerCount {
        let (subject, progress) = (&self.subject, self.progress());
        let running = RunningWorkload {
            workload: &subject.workload,
            stored: &subject.stored,
            derivation: subject.derivation,
            live: self.servers.iter().map(|server| &server.live).collect(),
            has_start_values: subject.situation.start_step.is_some() && progress == Progress::Bounded,
        };
        // A server that holds much, or was not measured, may still have its bound.
        let has_present_template = match progress {
            Progress::Bounded => true,
            Progress::AwaitsLimit | Progress::LeftAlone | Progress::Skipped => !subject.situation.has_old_pods,
            _ => false,
        };
        if has_present_template { running.count_servers() } else { running.count_servers().with_none_bounded() }
    }

    /// Returns `None` if nothing remains, or only `--apply --now`.
    pub(super) fn find_remaining_step(&self, adopt: &AdoptCommand, all: &[Self]) -> Option<RemainingStep> {
        let server = self.describe_situation(all)?;
        let mut step = next::choose(&server);
        if let [Command::Adopt(command)] = &mut step.commands[..] {
            command.memory = command.memory.or(self.subject.given_memory);
            if self.needs_master_in_same_run() {
                command.scope = adopt.scope.clone();
            }
        }
        // A run for this workload alone would advise itself.
        if adopt.names_workload() && matches!(step.reason, Reason::Obstacle(Obstacle::Unmeasured(_))) {
            step.commands.clear();
        }
        Some(self.lay_out(&step, &server, &adopt.printer))
    }

    pub(super) fn describe_situation(&self, all: &[Self]) -> Option<Situation> {
        let (subject, progress) = (&self.subject, self.progress());
        let obstacle = self.find_obstacle(progress);
        if obstacle.is_none() && progress != Progress::AwaitsRollout {
            return None;
        }
        let bound = match self.decision.needed_limit {
            Some(limit) => Bound { limit: Some(limit), maxmemory: None },
            None => Bound {
                limit: self.servers.iter().filter_map(|server| subject.present_or_first_limit(server)).max(),
                maxmemory: self.decision.maxmemory_by_container.values().copied().max(),
            },
        };
        let mut server = Situation { bound, obstacle, rollout: self.describe_rollout(), ..subject.situation.clone() };
        for queried in &self.servers {
            let is_replica = queried.info.as_ref().is_ok_and(|info| info.is_replica);
            server.roles.push(ServerRole { pod: queried.pod.clone(), is_replica });
        }
        if let Some(start) = &mut server.start_step {
            start.pods = subject.list_pods_without_start_value(&self.servers);
        }
        // One command raises all workloads of a release that need this limit, so that replicas grow with their master.
        if let (Some(fix), Some(limit)) = (&mut server.files.fix, self.decision.needed_limit) {
            let raised = all.iter().filter(|other| other.decision.step == AdoptionStep::RaiseLimit);
            for other in raised.filter(|other| other.decision.needed_limit == Some(limit)) {
                other.subject.situation.files.fix.iter().for_each(|other| fix.merge_if_same_release(other));
            }
        }
        Some(server)
    }

    fn find_obstacle(&self, progress: Progress) -> Option<Obstacle> {
        let (subject, message) = (&self.subject, self.decision.message.clone());
        Some(match progress {
            Progress::Skipped | Progress::AwaitsRollout if let Some(pod) = &self.stuck_pod => {
                Obstacle::StuckPod { name: pod.name.clone(), reason: pod.reason }
            }
            Progress::Bounded if is_cluster_broken(&self.servers) => Obstacle::BrokenCluster(message),
            Progress::Bounded if self.decision.is_full => Obstacle::Misconfigured { advice: message, restarts: false },
            Progress::Bounded | Progress::LeftAlone | Progress::ToAdopt => return None,
            Progress::AwaitsRollout => {
                let limit =
                    self.servers.iter().filter_map(|server| subject.find_limit_for_start_value(server)).max()?;
                let limit = Quantity::of_bytes(limit);
                let advice =
                    format!("raise the limit to {limit}: a server holds more than its next Pod would start with");
                Obstacle::Misconfigured { advice, restarts: true }
            }
            Progress::AwaitsConsent => Obstacle::WouldEvict(message),
            Progress::AwaitsLimit if self.decision.needed_limit.is_some() => {
                Obstacle::TooSmall { why: message, is_recorded: self.can_resize_running_servers() }
            }
            Progress::AwaitsLimit => Obstacle::Misconfigured { advice: message, restarts: false },
            // An operator may apply a directive to its running servers.
            Progress::ToConfigure => Obstacle::Misconfigured { advice: message, restarts: subject.resource.is_none() },
            Progress::Skipped => Obstacle::Unmeasured(message),
            Progress::Failed => Obstacle::Unmeasured(format!("failed: {}", self.failures.join("; "))),
        })
    }

    fn describe_rollout(&self) -> Rollout {
        let subject = &self.subject;
        let has_limit = subject.first_limits.is_empty();
        match &subject.rollout.outlook {
            _ if !has_limit && subject.resource.is_some() => {
                Rollout::LacksLimit("an operator makes its Pods".to_owned())
            }
            MaxmemoryAfterRollout::Lost(cause) => Rollout::LacksMaxmemory(cause.clone()),
            MaxmemoryAfterRollout::Unknown(cause) => Rollout::Unknown(cause.clone()),
            _ if !has_limit && subject.rollout.lacks_limit => {
                Rollout::LacksLimit(subject.rollout.explain_missing_value())
            }
            MaxmemoryAfterRollout::AddedByWebhook => Rollout::AddsMaxmemory,
            MaxmemoryAfterRollout::AlreadyConfigured if has_limit => Rollout::Configured,
            MaxmemoryAfterRollout::AlreadyConfigured => Rollout::AddsLimit,
        }
    }

    /// Returns true if the limit is only recorded so far, so that `adopt --memory` changes it without a restart.
    pub(super) fn can_resize_running_servers(&self) -> bool {
        let subject = &self.subject;
        subject.workload.servers().all(|container| {
            subject.first_limits.contains_key(&container.name) && configured_nonzero_maxmemory(container).is_none()
        }) && self.servers.iter().all(|server| subject.is_maxmemory_unset_or_set_by_adopt(server))
    }

    /// Returns true for skipped replicas without a limit, since their first limit follows their master's.
    fn needs_master_in_same_run(&self) -> bool {
        let mut samples = self.servers.iter().flat_map(|server| &server.info).peekable();
        self.progress() == Progress::Skipped
            && samples.peek().is_some()
            && samples.all(|sample| sample.is_replica)
            && self.subject.workload.servers().any(|server| server.memory.limit_bytes().is_none())
    }

    fn lay_out(&self, step: &Step, server: &Situation, printer: &Printer) -> RemainingStep {
        let mut shown = RemainingStep {
            group: if step.effect == Effect::MayLoseData { StepGroup::DeletesData } else { StepGroup::Other },
            advice: step.describe(server),
            hints: Vec::new(),
            values: [step.values.clone(), step.list_manual_commands(printer)].concat(),
            command: step.format_command(printer),
        };
        let forecast = server.restart.as_ref();
        if step.actor == Actor::Owner && server.obstacle.is_some() {
            shown.values.extend(self.advise_accepting_annotation());
        }
        if step.actor == Actor::Owner && self.decision.needed_limit.is_some() {
            let needs_second = !self.subject.is_adopted && self.subject.workload.servers().any(has_no_maxmemory);
            shown.hints.push(Hint::DeployValues);
            shown.hints.extend(needs_second.then_some(Hint::SecondRollout));
            // Helm sends the ConfigMap with the new maxmemory before the workload.
            shown
                .hints
                .extend((shown.command.is_some() && server.files.chart.is_some()).then_some(Hint::OldLimitWarnings));
            let has_sentinels = forecast.is_some_and(|restart| restart.has_sentinels_of_unknown_master);
            shown.hints.extend(has_sentinels.then_some(Hint::SentinelOrder));
        }
        let is_raised = self.subject.rollout.changes.iter().any(|change| change.setting == MAXMEMORY);
        if self.decision.step == AdoptionStep::AdoptedWithMaxmemoryPending && server.obstacle.is_none() {
            shown.advice.insert_str(0, "it refuses CONFIG, so it has no maxmemory yet; ");
        } else if self.decision.is_full && is_raised && server.obstacle.is_none() {
            shown.advice.insert_str(0, "it holds more than its maxmemory, which rises with a limit, but ");
        } else if step.is_plain_rollout() && step.effect == Effect::KeepsData {
            (shown.group, shown.advice) = (StepGroup::KeepsData, String::new());
        } else if step.is_plain_rollout() && forecast.is_some_and(|restart| restart.data == Some(DataOutcome::Lost)) {
            shown.advice.clear();
        }
        shown
    }
}
