//! Chooses the next adoption step for a workload, from its configuration and its servers' `INFO`. It does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use super::eviction::{describe_when_full, find_unallowed, list_dormant};
use super::rollout::Outlook;
use super::server::{Sample, Server};
use super::subject::{Subject, configured_maxmemory};
use crate::kubernetes::Quantity;
use crate::report::format_count_with_noun;
use crate::rules::has_no_maxmemory;
use crate::rules::maxmemory::size;

/// Advised memory limits are rounded up to a multiple of this many bytes.
const LIMIT_STEP: u64 = 32 << 20;
/// The search for a sufficient memory limit stops at 1Pi, because a server may report any data size.
const HIGHEST_LIMIT: u64 = 1 << 50;
/// A container with this many restarts counts as crash-looping until the kubelet resets its back-off.
const LOOP_RESTARTS: u64 = 3;
const LOOP_SECONDS: u64 = 10 * 60;
/// For this long after an OOM kill, a server's data is assumed to be still growing back.
const REFILL_SECONDS: u64 = 24 * 60 * 60;

/// The next step in the adoption of a workload. Workloads are printed in the order of these variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AdoptionStep {
    AdoptNow,
    /// The data fits, but the servers refuse `CONFIG`, so only a rollout can set maxmemory.
    AdoptAtRollout,
    /// The workload is annotated as adopted, but a server still runs without its maxmemory.
    RollOut,
    /// The data fits, but a maxmemory would activate an eviction policy, which needs `--allow-eviction`.
    NeedsConsent,
    RaiseLimit,
    NeedsLimit,
    /// The user has to change the workload's configuration, because `adopt` can't.
    Configure,
    CannotAsk,
    Excluded,
    /// The servers run with the maxmemory that the adoption gave them.
    Adopted,
    /// The servers run with a maxmemory that `adopt` did not set.
    Bounded,
}

/// The next step that `adopt` has chosen for a workload, with its message and the maxmemory values.
#[derive(Debug, Clone)]
pub(super) struct NextStep {
    pub(super) step: AdoptionStep,
    pub(super) message: String,
    /// The memory limit that the workload needs, in bytes; `None` if no new limit is advised.
    pub(super) limit: Option<u64>,
    /// The maxmemory in bytes that is derived from each container's memory limit, by container name.
    pub(super) targets: BTreeMap<String, u64>,
    /// The `run_id`s of the servers that get back a maxmemory lost in a restart, although their data has no headroom.
    pub(super) restored: BTreeSet<String>,
    /// True if the maxmemory is withheld until the user passes `--allow-eviction`.
    pub(super) needs_consent: bool,
}

/// A server that has answered `INFO`, with the maxmemory that is planned for its container.
#[derive(Clone, Copy)]
struct Asked<'a> {
    server: &'a Server,
    sample: &'a Sample,
    target: Option<u64>,
}

impl AdoptionStep {
    /// Returns the step's name in the JSON output.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::AdoptNow => "adopt-now",
            Self::AdoptAtRollout => "adopt-at-rollout",
            Self::RollOut => "roll-out",
            Self::RaiseLimit => "raise-limit",
            Self::NeedsLimit => "needs-limit",
            // The released JSON schema fixes the step names, so the `needs_consent` field distinguishes these two
            // steps.
            Self::Configure | Self::NeedsConsent => "configure",
            Self::CannotAsk => "cannot-ask",
            Self::Excluded => "excluded",
            Self::Adopted => "adopted",
            Self::Bounded => "bounded",
        }
    }

    /// Returns true if every server has answered, the data fits the maxmemory, and `--allow-eviction` is not missing.
    pub(super) fn fits(self) -> bool {
        matches!(self, Self::AdoptNow | Self::AdoptAtRollout | Self::RollOut | Self::Adopted)
    }
}

impl NextStep {
    fn new(step: AdoptionStep, message: String) -> Self {
        Self { step, message, limit: None, targets: BTreeMap::new(), restored: BTreeSet::new(), needs_consent: false }
    }

    fn cannot_ask(reason: &str) -> Self {
        Self::new(AdoptionStep::CannotAsk, format!("skipped: {reason}"))
    }
}

pub(super) fn decide(subject: &Subject, servers: &[Server]) -> NextStep {
    let mut targets = BTreeMap::new();
    for container in subject.workload.servers() {
        targets.extend(subject.target(&container.name, servers).map(|target| (container.name.clone(), target)));
    }
    let mut answering = Vec::new();
    for server in servers {
        let target = targets.get(&server.container).copied();
        answering.extend(server.sample.as_ref().ok().map(|sample| Asked { server, sample, target }));
    }
    let mut decision = find_exclusion(subject)
        .or_else(|| find_unfit_eviction(subject, servers))
        .or_else(|| find_oom_kill(subject, servers))
        .or_else(|| find_unmeasured(subject, servers))
        .or_else(|| find_small_replica(subject, &answering))
        .or_else(|| judge_own_values(subject, &answering))
        .or_else(|| find_misfit(subject, &answering))
        .unwrap_or_else(|| choose_adoption(subject, &answering));
    if decision.step == AdoptionStep::RaiseLimit {
        decision.restored = list_restorable(subject, &answering);
    }
    if let Some(policy) = find_unallowed(subject, servers) {
        wait_for_consent(&mut decision, &policy);
    }
    NextStep { maxmemory_by_container: targets, ..decision }
}

/// Returns a refusal if a maxmemory would activate the eviction policy of a queue or store. `--allow-eviction` does not
/// override this: the flag is meant for caches, and applies to all workloads of a run.
fn find_unfit_eviction(subject: &Subject, servers: &[Server]) -> Option<NextStep> {
    let purpose = subject.purpose.as_ref().filter(|purpose| purpose.keeps_keys())?;
    let policy = list_dormant(subject, servers).pop_first()?;
    let server = purpose.name_server();
    let message =
        format!("set `maxmemory-policy noeviction` first: with a maxmemory, {server} {}", describe_when_full(&policy));
    Some(NextStep::new(AdoptionStep::Configure, message))
}

/// Lists the `run_id`s of the servers that lost their maxmemory in a restart, and whose data is still below it.
fn list_restorable(subject: &Subject, answering: &[Asked]) -> BTreeSet<String> {
    let mut runs = BTreeSet::new();
    for Asked { server, sample, target_maxmemory: target } in answering {
        let Some((lost, target)) = subject.lost_bound(server).zip(*target) else { continue };
        if lost <= target && sample.data < target && !sample.is_loading {
            runs.insert(sample.run.clone());
        }
    }
    runs
}

/// Changes the decision so that it sets no maxmemory, since that would activate this eviction policy.
fn wait_for_consent(decision: &mut NextStep, eviction_policy: &str) {
    let cost =
        format!("a maxmemory wakes {eviction_policy}, and a full server then {}", describe_when_full(eviction_policy));
    if matches!(decision.step, AdoptionStep::AdoptNow | AdoptionStep::AdoptAtRollout | AdoptionStep::RollOut) {
        decision.step = AdoptionStep::NeedsConsent;
        decision.message = format!("add --allow-eviction, or set `maxmemory-policy noeviction` first: {cost}");
        decision.needs_consent = true;
    } else if !decision.restored.is_empty() {
        decision.restored.clear();
        decision.message = format!("{}. Its lost maxmemory needs --allow-eviction: {cost}", decision.message);
        decision.needs_consent = true;
    }
}

/// Advises a higher memory limit if a replica is too small for its master's maxmemory. The highest such limit wins.
fn find_small_replica(subject: &Subject, answering: &[Asked]) -> Option<NextStep> {
    let mut decisions = Vec::new();
    for Asked { server, sample, .. } in answering.iter().filter(|answer| subject.ignores_maxmemory(answer.server)) {
        let Some(master) = subject.masters.of(sample) else { continue };
        let advised = master.advise_replica(subject.limit_of(server).unwrap_or(0));
        let Some((limit, maxmemory)) = advised.zip(master.maxmemory) else { continue };
        let reason = format!(
            "replica {} ignores maxmemory, and its master {} may hold {}",
            server.pod,
            master.name,
            size::format_mb_rounded_up(maxmemory)
        );
        let for_present_data = find_limit(subject, server, sample.lowest_maxmemory());
        decisions.push(advise_limit(subject, server, round_up(limit).max(for_present_data), &reason));
    }
    decisions.into_iter().max_by_key(|decision| decision.limit)
}

fn find_exclusion(subject: &Subject) -> Option<NextStep> {
    subject.exclusion.as_ref().map(|reason| NextStep::new(AdoptionStep::Excluded, format!("left alone: {reason}")))
}

/// Advises a higher memory limit after a recent OOM kill. The server restarts small, so its current data size proves
/// nothing.
fn find_oom_kill(subject: &Subject, servers: &[Server]) -> Option<NextStep> {
    for server in servers.iter().filter(|server| server.restarts.was_oom_killed) {
        let is_refilling = server.sample.as_ref().is_ok_and(|sample| {
            sample.maxmemory == 0 && !sample.evicts_any_key() && sample.uptime_seconds < REFILL_SECONDS
        });
        if !server.restarts.is_down && !is_refilling {
            continue;
        }
        let Some(limit) = server.limit else { continue };
        let reason = format!("{} was OOM-killed at {}", server.pod, Quantity::of_bytes(limit));
        return Some(advise_limit(subject, server, find_limit(subject, server, limit), &reason));
    }
    None
}

fn find_unmeasured(subject: &Subject, servers: &[Server]) -> Option<NextStep> {
    if subject.workload.servers().next().is_none() {
        return Some(NextStep::cannot_ask("it is unknown whether it runs a server; `plimsoll inspect` says why"));
    }
    let mut runs = BTreeSet::new();
    for server in servers {
        let (pod, restarts) = (&server.pod, server.restarts);
        let is_young = server.sample.as_ref().is_ok_and(|sample| sample.uptime_seconds < LOOP_SECONDS);
        let reason = match &server.sample {
            _ if restarts.is_down || (is_young && restarts.count >= LOOP_RESTARTS) => format!(
                "{pod} keeps ending ({}); see `kubectl logs -n {} {pod} -c {} --previous`",
                format_count_with_noun(usize::try_from(restarts.count).unwrap_or(usize::MAX), "restart"),
                subject.name().namespace,
                server.container
            ),
            Err(requirement) => format!("it requires {requirement}"),
            Ok(sample) if sample.is_loading => format!("{pod} has not loaded all its data yet"),
            Ok(sample) if !runs.insert(&sample.run) => format!("the port of container {} is unknown", server.container),
            Ok(_) => continue,
        };
        return Some(NextStep::cannot_ask(&reason));
    }
    let pods: BTreeSet<&str> = servers.iter().map(|server| server.pod.as_str()).collect();
    match (u64::try_from(pods.len()).unwrap_or(u64::MAX), subject.expected_pods()) {
        (0, 0) => Some(NextStep::cannot_ask("it is scaled to zero")),
        (0, 1) => Some(NextStep::cannot_ask("its Pod is not running")),
        (0, _) => Some(NextStep::cannot_ask("none of its Pods is running")),
        (running, expected) if running < expected => {
            Some(NextStep::cannot_ask(&format!("only {running} of its {expected} Pods run")))
        }
        _ => None,
    }
}

/// Decides on a workload whose servers all run with a maxmemory that `adopt` may not replace; `None` for other
/// workloads.
fn judge_own_values(subject: &Subject, answering: &[Asked]) -> Option<NextStep> {
    let is_unconfigured = |answer: &Asked| subject.container(&answer.server.container).is_some_and(has_no_maxmemory);
    // A manually set maxmemory that equals the webhook's value only needs the adoption annotation.
    let is_markable = |answer: &Asked| is_unconfigured(answer) && answer.target == Some(answer.sample.maxmemory);
    if answering
        .iter()
        .any(|answer| subject.may_set(answer.server) || (is_markable(answer) && subject.resource.is_none()))
    {
        return None;
    }
    for answer in answering {
        let (pod, current) = (&answer.server.pod, size::format_redis_size(answer.sample.maxmemory));
        let needed = subject.derivation.limit_for(answer.sample.maxmemory);
        let reason = format!("{pod} runs with maxmemory {current}");
        match subject.limit_of(answer.server) {
            None => return Some(advise_limit(subject, answer.server, needed, &reason)),
            Some(limit) if answer.sample.maxmemory >= limit => {
                return Some(advise_limit(
                    subject,
                    answer.server,
                    needed,
                    &format!("{reason}, which its limit can't hold"),
                ));
            }
            Some(_) if is_unconfigured(answer) && subject.resource.is_none() => {
                let fix = subject.describe_fix(&answer.server.container, answer.sample.maxmemory);
                return Some(NextStep::new(AdoptionStep::Configure, format!("{fix}: {reason}, which a restart loses")));
            }
            Some(_) => {}
        }
    }
    // An evicting server is always full, and slightly above its maxmemory between two commands, so 1% is tolerated.
    if let Some(full) =
        answering.iter().find(|answer| answer.sample.data - answer.sample.data / 100 > answer.sample.maxmemory)
    {
        let message = format!(
            "{} holds more than its maxmemory, and evicts keys or refuses writes: raise the limit, or delete keys",
            full.server.pod
        );
        return Some(NextStep::new(AdoptionStep::Bounded, message));
    }
    Some(NextStep::new(AdoptionStep::Bounded, "nothing to do: it runs with a maxmemory".to_owned()))
}

/// Advises a higher limit or maxmemory if a server's data does not fit. The server that needs the most memory decides.
fn find_misfit(subject: &Subject, answering: &[Asked]) -> Option<NextStep> {
    let misfits = answering.iter().filter(|answer| answer.target.is_none_or(|target| answer.needs() > target));
    let answer = misfits.max_by_key(|answer| answer.needs())?;
    let Asked { server, sample, target_maxmemory: target } = *answer;
    let mut reason = format!("{} holds {}", server.pod, size::format_mb_rounded_up(sample.data));
    if answer.needs() == sample.peak && sample.peak > sample.data {
        reason = format!("{reason}, and {} at its peak", size::format_mb_rounded_up(sample.peak));
    }
    let mut limit = find_limit(subject, server, answer.needs());
    let Some((target, current_limit)) = target.zip(subject.limit_of(server)) else {
        return Some(advise_limit(subject, server, limit, &reason));
    };
    reason = format!("{reason}; maxmemory {} leaves no room to grow", size::format_redis_size(target));
    let container = subject.container(&server.container);
    let derived =
        container.and_then(|container| subject.derivation.maxmemory_for(&subject.workload, container, current_limit));
    if container.and_then(configured_maxmemory) == Some(target) {
        if limit <= current_limit {
            return Some(NextStep::new(
                AdoptionStep::Configure,
                format!("raise the maxmemory in its configuration: {reason}"),
            ));
        }
    } else if derived > Some(target) {
        // The webhook's policy derives a smaller maxmemory than the policy that this command sees, so the limit is
        // scaled up.
        let scaled = (u128::from(current_limit) * u128::from(answer.needs())).div_ceil(u128::from(target));
        limit = limit.max(round_up(u64::try_from(scaled).unwrap_or(u64::MAX)));
    }
    Some(advise_limit(subject, server, limit, &reason))
}

/// Chooses the adoption step for a workload whose data fits its maxmemory.
fn choose_adoption(subject: &Subject, answering: &[Asked]) -> NextStep {
    let to_change: Vec<&Asked> = answering
        .iter()
        .filter(|answer| subject.may_set(answer.server) && answer.target != Some(answer.sample.maxmemory))
        .collect();
    let is_marked = subject.is_adopted && subject.measurement.is_some();
    let Some(first) = to_change.first() else {
        return if is_marked {
            NextStep::new(AdoptionStep::Adopted, "adopted".to_owned())
        } else {
            NextStep::new(AdoptionStep::AdoptNow, "adopt now".to_owned())
        };
    };
    let fix = subject.describe_fix(&first.server.container, first.target.unwrap_or(0));
    if let Some(resource) = &subject.resource {
        return NextStep::new(
            AdoptionStep::Configure,
            format!("{fix}: its data fits, and {resource} decides its settings"),
        );
    }
    let refusing = format!("{} refuses CONFIG", first.server.pod);
    let (step, message) = match (to_change.iter().any(|answer| answer.server.takes_config), is_marked) {
        (true, false) => (AdoptionStep::AdoptNow, "adopt now".to_owned()),
        (true, true) => {
            (AdoptionStep::RollOut, "adopted; set its maxmemory with --apply --now, or roll it out".to_owned())
        }
        (false, _) if matches!(subject.rollout.outlook, Outlook::Lost(_)) => {
            (AdoptionStep::Configure, format!("{fix}: its data fits, but {refusing}"))
        }
        (false, false) => (AdoptionStep::AdoptAtRollout, format!("adopt, then roll it out: {refusing}")),
        (false, true) => (AdoptionStep::RollOut, format!("adopted; roll it out: {refusing}")),
    };
    NextStep::new(step, message)
}

impl Asked<'_> {
    /// Returns the lowest maxmemory that the server's data needs, in bytes.
    fn needs(&self) -> u64 {
        // A cache that already runs with the planned maxmemory is meant to be full, so it needs no headroom.
        let is_full_cache = self.sample.evicts_any_key() && self.target == Some(self.sample.maxmemory);
        if is_full_cache { 0 } else { self.sample.lowest_maxmemory() }
    }
}

fn advise_limit(subject: &Subject, server: &Server, limit: u64, reason: &str) -> NextStep {
    let amount = Quantity::of_bytes(limit);
    let decision = if subject.limit_of(server).is_some() {
        NextStep::new(AdoptionStep::RaiseLimit, format!("raise the limit to {amount} first: {reason}"))
    } else {
        NextStep::new(AdoptionStep::NeedsLimit, format!("needs a limit of {amount}: {reason}"))
    };
    NextStep { limit: Some(limit), ..decision }
}

/// Returns a rounded memory limit from which the policy derives at least this maxmemory. Both are in bytes.
fn find_limit(subject: &Subject, server: &Server, maxmemory: u64) -> u64 {
    let mut limit = round_up(subject.derivation.limit_for(maxmemory));
    let Some(container) = subject.container(&server.container) else { return limit };
    while limit < HIGHEST_LIMIT
        && subject.derivation.maxmemory_for(&subject.workload, container, limit) < Some(maxmemory)
    {
        limit = round_up(limit + limit / 32);
    }
    limit
}

fn round_up(limit: u64) -> u64 {
    limit.div_ceil(LIMIT_STEP).saturating_mul(LIMIT_STEP)
}
