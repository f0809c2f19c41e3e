//! The one step that remains until a workload keeps its maxmemory through every restart.

use super::apply::ApplyTiming;
use super::decide::{AdoptionStep, is_cluster_broken};
use super::plan::{AdoptCommand, WorkloadAdoptionPlan, format_workload_arguments};
use super::rollout::MaxmemoryAfterRollout;
use crate::kubernetes::{ObjectRef, Quantity, quote_for_shell};
use crate::live::StuckPod;
use crate::next::{DataOutcome, RedisChange, ResizeCommand, TemplateOwner, describe_amounts};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Precaution, has_no_maxmemory};

const USUAL_LIMIT_BYTES: u64 = 512 << 20;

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

impl StepGroup {
    fn for_effect(effect: &RedisChange) -> Self {
        let is_harmless = effect.notes.is_empty() && (effect.keeps_data() || !effect.restarts);
        if is_harmless { Self::Other } else { Self::DeletesData }
    }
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

impl RemainingStep {
    pub(super) fn new(advice: String, command: Option<String>) -> Self {
        Self { group: StepGroup::Other, advice, hints: Vec::new(), values: Vec::new(), command }
    }
}

impl WorkloadAdoptionPlan {
    pub(super) fn progress(&self) -> Progress {
        let subject = &self.subject;
        let is_configured = subject.rollout.outlook == MaxmemoryAfterRollout::AlreadyConfigured;
        let is_permanent = if subject.start_step.is_some() {
            subject.list_pods_without_start_value(&self.servers).is_empty()
        } else {
            let has_old_pod = self.servers.iter().any(|server| subject.has_adopted_maxmemory(server));
            is_configured && (subject.lasting_field.is_some() || !has_old_pod)
        };
        let can_set_now = !self.list_server_index_and_maxmemory_to_set_now(ApplyTiming::Now).is_empty();
        match self.decision.step {
            _ if !self.failures.is_empty() => Progress::Failed,
            AdoptionStep::AdoptNow | AdoptionStep::AdoptAtRollout => Progress::ToAdopt,
            AdoptionStep::AdoptedWithMaxmemoryPending if can_set_now => Progress::ToAdopt,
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

    /// Returns `None` if nothing remains, or only `--apply --now`.
    pub(super) fn find_remaining_step(&self, adopt: &AdoptCommand, all: &[Self]) -> Option<RemainingStep> {
        let message = self.decision.message.clone();
        let memory = self.subject.given_memory.map(|bytes| format!(" --memory {}", Quantity::of_bytes(bytes)));
        let command = if self.needs_master_in_same_run() {
            adopt.for_same_workloads()
        } else {
            adopt.for_workload(&ObjectRef::of(&self.subject.stored))
        };
        let again = format!("{command}{} --apply --now", memory.unwrap_or_default());
        // A run for this workload alone would advise itself.
        let retry = (!adopt.names_workload).then(|| again.clone());
        Some(match self.progress() {
            Progress::Skipped | Progress::AwaitsRollout if let Some(pod) = &self.stuck_pod => {
                self.build_step_for_stuck_pod(pod, adopt)
            }
            Progress::Bounded if is_cluster_broken(&self.servers) => self.build_step_for_broken_cluster(adopt),
            Progress::Bounded if self.decision.is_full => match self.find_step_for_large_first_limit(adopt) {
                Some(step) if self.subject.rollout.changes.iter().any(|change| change.setting == MAXMEMORY) => {
                    let advice =
                        format!("it holds more than its maxmemory, which rises with a limit, but {}", step.advice);
                    RemainingStep { advice, ..step }
                }
                _ => RemainingStep::new(message, None),
            },
            Progress::Bounded => return self.find_step_for_large_first_limit(adopt),
            Progress::LeftAlone | Progress::ToAdopt => return None,
            Progress::AwaitsRollout if let Some(step) = self.find_step_for_held_pods(adopt) => step,
            Progress::AwaitsRollout if self.subject.is_component() || self.subject.start_step.is_some() => {
                self.build_lasting_step_for_operator(adopt)
            }
            Progress::AwaitsRollout => self.build_lasting_step(adopt),
            Progress::AwaitsConsent => RemainingStep::new(message, Some(format!("{again} --allow-eviction"))),
            Progress::AwaitsLimit => self.build_step_to_raise_limit(adopt, all),
            Progress::ToConfigure if self.subject.resource.is_some() => RemainingStep::new(message, None),
            Progress::ToConfigure => RemainingStep {
                values: Vec::from_iter(self.advise_accepting_annotation()),
                ..self.build_step_with_rollout(&message, None)
            },
            Progress::Skipped if retry.is_some() => {
                RemainingStep::new(format!("{message}. Once that has changed, run:"), retry)
            }
            Progress::Skipped => RemainingStep::new(message, None),
            Progress::Failed => RemainingStep::new(format!("failed: {}", self.failures.join("; ")), retry),
        })
    }

    /// Returns true for skipped replicas without a limit, since their first limit follows their master's.
    fn needs_master_in_same_run(&self) -> bool {
        let mut samples = self.servers.iter().flat_map(|server| &server.info).peekable();
        self.progress() == Progress::Skipped
            && samples.peek().is_some()
            && samples.all(|sample| sample.is_replica)
            && self.subject.workload.servers().any(|server| server.memory.limit_bytes().is_none())
    }

    fn build_step_to_raise_limit(&self, adopt: &AdoptCommand, all: &[Self]) -> RemainingStep {
        let message = &self.decision.message;
        let Some(limit) = self.decision.needed_limit else { return RemainingStep::new(message.clone(), None) };
        if self.can_resize_running_servers() {
            return RemainingStep::new(format!("{message}. This needs no restart"), self.format_resize_command(adopt));
        }
        let command = self.format_fix_command_for_release(limit, all);
        let mut hints = vec![Hint::DeployValues];
        if !self.subject.is_adopted && self.subject.workload.servers().any(has_no_maxmemory) {
            hints.push(Hint::SecondRollout);
        }
        // Helm sends the ConfigMap with the new maxmemory before the workload.
        if command.is_some() && self.find_chart_section().is_some() {
            hints.push(Hint::OldLimitWarnings);
        }
        if self.subject.restart.as_ref().is_some_and(|restart| restart.has_sentinels_of_unknown_master) {
            hints.push(Hint::SentinelOrder);
        }
        let mut values = self.list_values_for_limit(limit);
        values.extend(self.advise_accepting_annotation());
        RemainingStep { hints, values, ..self.build_step_with_rollout(message, command) }
    }

    /// Returns `None` unless a rollout is all that remains, and a setting keeps it from some Pods.
    fn find_step_for_held_pods(&self, adopt: &AdoptCommand) -> Option<RemainingStep> {
        let subject = &self.subject;
        let hold = subject.hold.as_ref()?;
        let is_configured = subject.rollout.outlook == MaxmemoryAfterRollout::AlreadyConfigured;
        let is_patched = subject.rollout.outlook == MaxmemoryAfterRollout::AddedByWebhook
            && subject.template_owner.is_none()
            && !subject.is_component();
        let has_own_order = !subject.is_component() && self.find_order_under_sentinels(adopt).is_some();
        if has_own_order || !(is_configured || is_patched) {
            return None;
        }
        let mut commands = Vec::new();
        if subject.is_component() {
            if subject.start_step.is_some() {
                commands.push(self.build_lasting_step_for_operator(adopt).command?);
            }
            let mut resource = ObjectRef::of(&subject.stored);
            // Other operators have kinds of the same name.
            resource.kind = format!("{}.{}", resource.kind, resource.group());
            let target = format!("{}{}", format_workload_arguments(&resource), adopt.cluster_options);
            // No command can wait for an operator, so the owner puts the hold back.
            let [release, _] = hold.format_release_and_return(&target);
            commands.push(release);
        } else {
            let target = self.format_target(adopt);
            let [release, put_back] = hold.format_release_and_return(&target);
            commands.extend(is_patched.then(|| format!("kubectl rollout restart {target}")));
            commands.extend([release, format_wait(&target), put_back]);
        }
        // The forecast is of a rollout under the hold, which may replace no Pod at all.
        if !subject.restart.as_ref().is_some_and(|restart| restart.restarts) {
            let advice = format!("{}. That can restart them at once. Then adopt it again", hold.describe());
            return Some(RemainingStep { group: StepGroup::DeletesData, ..RemainingStep::new(advice, None) });
        }
        let may_patch =
            subject.template_owner.is_none() && subject.restart.as_ref().is_some_and(RedisChange::is_plain_restart);
        Some(self.build_step_with_rollout(&hold.describe(), may_patch.then(|| commands.join(" && "))))
    }

    fn build_step_for_stuck_pod(&self, pod: &StuckPod, adopt: &AdoptCommand) -> RemainingStep {
        let what = if self.subject.is_rolling_out() { "its rollout" } else { "it" };
        let place = format!("-n {}{}", quote_for_shell(&self.subject.workload_ref().namespace), adopt.cluster_options);
        RemainingStep::new(
            format!("{what} is stuck: Pod {} waits with the reason {}. This shows the details:", pod.name, pod.reason),
            Some(format!("kubectl describe pod {} {place}", quote_for_shell(&pod.name))),
        )
    }

    fn build_step_for_broken_cluster(&self, adopt: &AdoptCommand) -> RemainingStep {
        let namespace = quote_for_shell(&self.subject.workload_ref().namespace);
        RemainingStep::new(
            format!("{}. This shows the cause:", self.decision.message),
            Some(format!("plimsoll audit -n {namespace} --live{}", adopt.cluster_options)),
        )
    }

    /// Announces a limit above the usual one, since its request may fit on no node.
    fn find_step_for_large_first_limit(&self, adopt: &AdoptCommand) -> Option<RemainingStep> {
        let subject = &self.subject;
        let limit = subject.first_limits.values().copied().max().filter(|_| !subject.rollout.lacks_limit)?;
        if limit <= subject.default_memory.unwrap_or(USUAL_LIMIT_BYTES) || subject.is_component() {
            return None;
        }
        let advice = format!(
            "it has no memory limit. Its next rollout sets one, and requests {} for each Pod, so check that the nodes have room",
            Quantity::of_bytes(limit)
        );
        let command = match subject.template_owner {
            Some(_) => self.format_lasting_fix_command(),
            None => self.format_plain_rollout(adopt),
        };
        Some(self.build_step_with_rollout(&advice, command))
    }

    pub(super) fn format_target(&self, adopt: &AdoptCommand) -> String {
        format!("{}{}", format_workload_arguments(self.subject.workload_ref()), adopt.cluster_options)
    }

    /// Returns `None` unless a restart is known to break nothing but, perhaps, the data.
    fn format_plain_rollout(&self, adopt: &AdoptCommand) -> Option<String> {
        let is_plain = self.subject.workload_ref().group() == "apps"
            && self.subject.restart.as_ref().is_some_and(RedisChange::is_plain_restart);
        is_plain.then(|| format_rollout(&self.format_target(adopt)))
    }

    fn find_lasting_limit(&self) -> Option<u64> {
        self.servers.iter().filter_map(|server| self.subject.present_or_first_limit(server)).max()
    }

    fn describe_lasting_amounts(&self) -> String {
        let maxmemory = self.decision.maxmemory_by_container.values().copied().max();
        describe_amounts(self.find_lasting_limit(), maxmemory.unwrap_or(0), self.subject.restart.as_ref())
    }

    fn format_lasting_fix_command(&self) -> Option<String> {
        Some(self.find_fix_command()?.format(self.find_lasting_limit()?))
    }

    fn build_lasting_step_for_operator(&self, adopt: &AdoptCommand) -> RemainingStep {
        let subject = &self.subject;
        if subject.is_component() && !subject.has_maxmemory_in_resource() {
            let advice =
                format!("write {} into its manifest, deploy it, and adopt it again", self.describe_lasting_amounts());
            let step = self.build_step_with_rollout(&advice, self.format_lasting_fix_command());
            // An operator that sends a maxmemory to running servers replaces no Pod for it.
            let has_limits = self.servers.iter().all(|server| server.limit == self.find_lasting_limit());
            return match &subject.restart {
                Some(restart) if has_limits && subject.start_step.is_some() => {
                    let effect = restart.describe_effect_of_applying();
                    RemainingStep {
                        advice: format!("{advice}. `adopt` then prints a last step, which {effect}"),
                        ..step
                    }
                }
                _ => step,
            };
        }
        let Some(step) = &subject.start_step else {
            return RemainingStep::new("its operator has yet to replace its Pods, so wait for that".to_owned(), None);
        };
        if let Some(limit) = self.servers.iter().filter_map(|server| subject.find_limit_for_start_value(server)).max() {
            let limit = Quantity::of_bytes(limit);
            let advice = format!("raise the limit to {limit}: a server holds more than its next Pod would start with");
            return self.build_step_with_rollout(&advice, None);
        }
        let pods = subject.list_pods_without_start_value(&self.servers);
        let command = step.format_command(&pods, &adopt.cluster_options);
        if step.deletes_pods() {
            let group = step.deletion.as_deref().map_or(StepGroup::DeletesData, StepGroup::for_effect);
            return RemainingStep { group, ..RemainingStep::new(step.describe(), command) };
        }
        self.build_step_with_rollout(&step.describe(), command)
    }

    fn build_lasting_step(&self, adopt: &AdoptCommand) -> RemainingStep {
        let subject = &self.subject;
        let (amounts, fix) = (self.describe_lasting_amounts(), self.format_lasting_fix_command());
        let (target, restart) = (self.format_target(adopt), self.format_plain_rollout(adopt));
        let is_unbounded = self.decision.step == AdoptionStep::AdoptedWithMaxmemoryPending;
        if let Some(step) = self.find_order_under_sentinels(adopt) {
            return step;
        }
        let (advice, command) = match (&subject.rollout.outlook, &subject.template_owner) {
            (MaxmemoryAfterRollout::AlreadyConfigured, _) if subject.is_rolling_out() => {
                return RemainingStep::new(
                    "its rollout is under way, so wait for it".to_owned(),
                    Some(format_wait(&target)),
                );
            }
            (MaxmemoryAfterRollout::AlreadyConfigured, _) => {
                ("its template has a maxmemory, which its Pods get when they are replaced".to_owned(), restart)
            }
            (_, Some(owner @ TemplateOwner::Resource(_))) => {
                return RemainingStep::new(owner.describe_lasting_step(&amounts), None);
            }
            (_, Some(owner)) => (owner.describe_lasting_step(&amounts), fix),
            (MaxmemoryAfterRollout::Lost(reason), None) => {
                (format!("a rollout loses its maxmemory, because {reason}; write {amounts} into its manifests"), fix)
            }
            (MaxmemoryAfterRollout::Unknown(reason), None) => {
                (format!("a rollout may lose its maxmemory ({reason}); write {amounts} into its manifests"), fix)
            }
            (MaxmemoryAfterRollout::AddedByWebhook, None) if restart.is_some() => {
                let step = self.build_step_with_rollout("roll it out", restart);
                match subject.restart.as_ref().filter(|_| !is_unbounded) {
                    Some(change) if change.keeps_data() => {
                        return RemainingStep { group: StepGroup::KeepsData, advice: String::new(), ..step };
                    }
                    Some(change) if change.data == Some(DataOutcome::Lost) => {
                        return RemainingStep { advice: String::new(), ..step };
                    }
                    _ => ("roll it out".to_owned(), step.command),
                }
            }
            (MaxmemoryAfterRollout::AddedByWebhook, None) if self.needs_only_recreate_strategy() => {
                let advice = "roll it out with the strategy Recreate, and write that into its manifest too. A rolling update would \
                    put two servers on one folder, and lose writes. This way it restarts, and loads what it has saved";
                let command =
                    format!("kubectl patch {target}{} && {}", Precaution::RECREATE_PATCH, format_rollout(&target));
                return RemainingStep::new(advice.to_owned(), Some(command));
            }
            (MaxmemoryAfterRollout::AddedByWebhook, None) => {
                // Under `OnDelete`, this changes only the template.
                let keeps_pods = subject.restart.as_ref().is_some_and(|restart| !restart.restarts);
                let can_roll_out = matches!(subject.workload_ref().kind.as_str(), "StatefulSet" | "DaemonSet");
                let command = (keeps_pods && can_roll_out && subject.workload_ref().group() == "apps")
                    .then(|| format!("kubectl rollout restart {target}"));
                ("its next rollout makes its maxmemory permanent".to_owned(), command)
            }
        };
        let state = if is_unbounded { "it refuses CONFIG, so it has no maxmemory yet; " } else { "" };
        self.build_step_with_rollout(&format!("{state}{advice}"), command)
    }

    fn needs_only_recreate_strategy(&self) -> bool {
        let Some(restart) = &self.subject.restart else { return false };
        // `AtRisk` is data that would come back but for the shared folder.
        self.subject.workload_ref().kind == "Deployment"
            && restart.shares_folder
            && restart.data == Some(DataOutcome::AtRisk)
            && restart.notes.len() == 1
            && !restart.dissolves_cluster
    }

    /// Returns `None` where `fix` could not write the maxmemory.
    fn find_fix_command(&self) -> Option<&ResizeCommand> {
        let is_writable = self.subject.template_owner != Some(TemplateOwner::Terraform)
            && self.find_chart_section().is_none_or(|(_, section)| section.directives.is_some());
        if is_writable { self.subject.resize_command.as_ref() } else { None }
    }

    /// One command raises all workloads of a release that need this limit, so that replicas grow with their master.
    fn format_fix_command_for_release(&self, limit: u64, all: &[Self]) -> Option<String> {
        let mut command = self.find_fix_command()?.clone();
        for other in all {
            if other.decision.step == AdoptionStep::RaiseLimit
                && other.decision.needed_limit == Some(limit)
                && let Some(other) = &other.subject.resize_command
            {
                command.merge_if_same_release(other);
            }
        }
        Some(command.format(limit))
    }

    /// Builds a step that restarts the servers, and says what that does to their data.
    fn build_step_with_rollout(&self, advice: &str, command: Option<String>) -> RemainingStep {
        let Some(restart) = &self.subject.restart else { return RemainingStep::new(advice.to_owned(), command) };
        if self.needs_only_recreate_strategy() {
            let effect = "That restarts it. Give it the strategy Recreate first, or two servers share one folder and writes are lost";
            return RemainingStep::new(format!("{advice}. {effect}"), command);
        }
        RemainingStep {
            group: StepGroup::for_effect(restart),
            ..RemainingStep::new(format!("{advice}. The rollout {}", restart.describe_effect_of_applying()), command)
        }
    }
}

fn format_wait(target: &str) -> String {
    format!("kubectl rollout status {target} --timeout=10m")
}

fn format_rollout(target: &str) -> String {
    format!("kubectl rollout restart {target} && {}", format_wait(target))
}
