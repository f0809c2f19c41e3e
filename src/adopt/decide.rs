//! Chooses the next adoption step for a workload, from its configuration and its servers' `INFO`. It does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use super::eviction::{
    describe_behaviour_at_maxmemory, find_eviction_policy_needing_allow_eviction_flag, is_evicting_policy,
    list_eviction_policies_activated_by_adoption,
};
use super::rollout::MaxmemoryAfterRollout;
use super::server::{QueriedServer, ServerInfo};
use super::subject::{AdoptionCandidate, configured_nonzero_maxmemory};
use crate::kubernetes::Quantity;
use crate::next::{BoundedServer, MemoryShortage};
use crate::report::format_count_with_noun;
use crate::rules::maxmemory::first_limit::FirstLimit;
use crate::rules::maxmemory::limit::{Need, Sizing};
use crate::rules::maxmemory::resilient::ForkBehavior;
use crate::rules::maxmemory::size;
use crate::rules::{count_uncovered_slots, has_no_maxmemory};

/// A container with this many restarts counts as crash-looping until the kubelet resets its back-off.
const CRASH_LOOP_RESTARTS: u64 = 3;
const CRASH_LOOP_SECONDS: u64 = 10 * 60;
/// For this long after an OOM kill, the restarted server counts as still refilling, so its data size is not trusted.
const REFILL_SECONDS: u64 = 24 * 60 * 60;

/// The next step in the adoption of a workload. Workloads are printed in the order of these variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AdoptionStep {
    AdoptNow,
    /// The data fits, but the servers refuse `CONFIG`, so only a rollout can set maxmemory.
    AdoptAtRollout,
    /// The workload is annotated as adopted, but a server still runs without its maxmemory.
    AdoptedWithMaxmemoryPending,
    /// The data fits, but a maxmemory would activate an eviction policy, which needs `--allow-eviction`.
    NeedsAllowEvictionFlag,
    RaiseLimit,
    NeedsLimit,
    /// The user has to change the workload's Redis configuration by hand, because `adopt` can't.
    NeedsManualConfiguration,
    CannotMeasure,
    Excluded,
    /// The adoption is complete: the servers run with the maxmemory that it gave them.
    Adopted,
    /// The servers run with a maxmemory that `adopt` did not set.
    HasUserSetMaxmemory,
}

/// The next step that `adopt` has chosen for a workload, with its message and the maxmemory values.
#[derive(Debug, Clone)]
pub(super) struct AdoptionDecision {
    pub(super) step: AdoptionStep,
    pub(super) message: String,
    /// The memory limit that the workload needs, in bytes; `None` if no new limit is advised.
    pub(super) needed_limit: Option<u64>,
    /// The maxmemory in bytes that is derived from each container's memory limit, by container name.
    pub(super) maxmemory_by_container: BTreeMap<String, u64>,
    /// The `run_id`s of the servers that get back a maxmemory lost in a restart, although their data has no headroom.
    pub(super) restored_run_ids: BTreeSet<String>,
    /// True if the maxmemory is withheld until the user passes `--allow-eviction`.
    pub(super) needs_consent: bool,
    /// True if a server holds more than its own maxmemory.
    pub(super) is_full: bool,
}

/// A server that has answered `INFO`, with the maxmemory that is planned for its container.
#[derive(Clone, Copy)]
struct AnsweringServer<'a> {
    server: &'a QueriedServer,
    info: &'a ServerInfo,
    target_maxmemory: Option<u64>,
}

impl AdoptionStep {
    /// Returns the step's name in the JSON output.
    pub(super) fn json_name(self) -> &'static str {
        match self {
            Self::AdoptNow => "adopt-now",
            Self::AdoptAtRollout => "adopt-at-rollout",
            Self::AdoptedWithMaxmemoryPending => "roll-out",
            Self::RaiseLimit => "raise-limit",
            Self::NeedsLimit => "needs-limit",
            // The released JSON schema allows no new step name, so these two steps share a name. The JSON field
            // `needs_consent` distinguishes them.
            Self::NeedsManualConfiguration | Self::NeedsAllowEvictionFlag => "configure",
            Self::CannotMeasure => "cannot-ask",
            Self::Excluded => "excluded",
            Self::Adopted => "adopted",
            Self::HasUserSetMaxmemory => "bounded",
        }
    }

    /// Returns true if every server has answered, the data fits the maxmemory, and `--allow-eviction` is not missing.
    pub(super) fn is_adoptable_or_adopted(self) -> bool {
        matches!(self, Self::AdoptNow | Self::AdoptAtRollout | Self::AdoptedWithMaxmemoryPending | Self::Adopted)
    }
}

impl AdoptionDecision {
    fn new(step: AdoptionStep, message: String) -> Self {
        Self {
            step,
            message,
            needed_limit: None,
            maxmemory_by_container: BTreeMap::new(),
            restored_run_ids: BTreeSet::new(),
            needs_consent: false,
            is_full: false,
        }
    }

    fn skipped_as_unmeasurable(reason: &str) -> Self {
        Self::new(AdoptionStep::CannotMeasure, format!("skipped: {reason}"))
    }
}

pub(super) fn decide_next_step(subject: &AdoptionCandidate, servers: &[QueriedServer]) -> AdoptionDecision {
    let mut targets = BTreeMap::new();
    for container in subject.workload.servers() {
        targets.extend(
            subject.derive_target_maxmemory(&container.name, servers).map(|target| (container.name.clone(), target)),
        );
    }
    let mut answering = Vec::new();
    for server in servers {
        let target = targets.get(&server.container).copied();
        answering.extend(server.info.as_ref().ok().map(|sample| AnsweringServer {
            server,
            info: sample,
            target_maxmemory: target,
        }));
    }
    let mut decision = skip_if_excluded(subject)
        .or_else(|| refuse_if_queue_or_store_would_start_evicting(subject, servers))
        .or_else(|| skip_if_given_memory_does_not_fit(subject))
        .or_else(|| advise_higher_limit_after_recent_oom_kill(subject, servers))
        .or_else(|| skip_if_any_server_is_unmeasured(subject, servers))
        .or_else(|| skip_if_master_may_outgrow_replica(subject, &answering))
        .or_else(|| advise_limit_for_undersized_replica(subject, &answering))
        .or_else(|| decide_when_all_servers_have_user_set_maxmemory(subject, &answering))
        .or_else(|| advise_more_memory_if_data_does_not_fit(subject, &answering))
        .unwrap_or_else(|| decide_for_data_that_fits(subject, &answering));
    if matches!(decision.step, AdoptionStep::RaiseLimit | AdoptionStep::NeedsLimit) {
        decision.restored_run_ids = list_run_ids_with_restorable_maxmemory(subject, &answering);
    }
    if let Some(policy) = find_eviction_policy_needing_allow_eviction_flag(subject, servers) {
        withhold_maxmemory_for_missing_allow_eviction(&mut decision, &policy);
    }
    if let Some(name) = &subject.blocking_component
        && decision.step == AdoptionStep::AdoptNow
    {
        decision = AdoptionDecision::skipped_as_unmeasurable(&format!(
            "it is adopted together with {name}, whose step comes first"
        ));
    }
    if matches!(decision.step, AdoptionStep::Adopted | AdoptionStep::HasUserSetMaxmemory) && is_cluster_broken(servers)
    {
        "it has a maxmemory, but its Cluster is broken: some slots have no master".clone_into(&mut decision.message);
    }
    AdoptionDecision { maxmemory_by_container: targets, ..decision }
}

pub(super) fn is_cluster_broken(servers: &[QueriedServer]) -> bool {
    servers.iter().any(|server| count_uncovered_slots(&server.live) > Some(0))
}

/// Returns a refusal if the workload is a queue or store, and a maxmemory would make it evict keys; otherwise `None`.
/// `--allow-eviction` does not override this: the flag is meant for caches, and applies to all workloads of a run.
fn refuse_if_queue_or_store_would_start_evicting(
    subject: &AdoptionCandidate,
    servers: &[QueriedServer],
) -> Option<AdoptionDecision> {
    let purpose = subject.purpose.as_ref().filter(|purpose| purpose.is_queue_or_store())?;
    let policy = list_eviction_policies_activated_by_adoption(subject, servers).pop_first()?;
    let server = purpose.describe_as_purpose_with_evidence();
    let message = format!(
        "set `maxmemory-policy noeviction` first: with a maxmemory, {server} {}",
        describe_behaviour_at_maxmemory(&policy)
    );
    Some(AdoptionDecision::new(AdoptionStep::NeedsManualConfiguration, message))
}

/// Lists the `run_id`s of the servers that lost their maxmemory in a restart, and whose data is still below it.
fn list_run_ids_with_restorable_maxmemory(
    subject: &AdoptionCandidate,
    answering: &[AnsweringServer],
) -> BTreeSet<String> {
    let mut runs = BTreeSet::new();
    for AnsweringServer { server, info: sample, target_maxmemory: target } in answering {
        let Some((lost, target)) = subject.find_maxmemory_lost_in_restart(server).zip(*target) else { continue };
        if lost <= target && sample.used_bytes < target && !sample.is_loading {
            runs.insert(sample.run_id.clone());
        }
    }
    runs
}

/// Changes the decision so that it sets no maxmemory and asks for `--allow-eviction`, because a maxmemory would
/// activate `eviction_policy`.
fn withhold_maxmemory_for_missing_allow_eviction(decision: &mut AdoptionDecision, eviction_policy: &str) {
    let cost = format!(
        "a maxmemory wakes {eviction_policy}, and a full server then {}",
        describe_behaviour_at_maxmemory(eviction_policy)
    );
    if matches!(
        decision.step,
        AdoptionStep::AdoptNow | AdoptionStep::AdoptAtRollout | AdoptionStep::AdoptedWithMaxmemoryPending
    ) {
        decision.step = AdoptionStep::NeedsAllowEvictionFlag;
        decision.message = format!("add --allow-eviction, or set `maxmemory-policy noeviction` first: {cost}");
        decision.needs_consent = true;
    } else if !decision.restored_run_ids.is_empty() {
        decision.restored_run_ids.clear();
        decision.message = format!("{}. Its lost maxmemory needs --allow-eviction: {cost}", decision.message);
        decision.needs_consent = true;
    }
}

/// Advises a higher memory limit if a replica is too small for its master's maxmemory; `None` if no replica is. If
/// several are, the highest limit is advised.
fn advise_limit_for_undersized_replica(
    subject: &AdoptionCandidate,
    answering: &[AnsweringServer],
) -> Option<AdoptionDecision> {
    let mut decisions = Vec::new();
    for AnsweringServer { server, info: sample, .. } in
        answering.iter().filter(|answer| subject.is_replica_ignoring_maxmemory(answer.server))
    {
        let Some(master) = subject.masters.find_master_of(sample) else { continue };
        let limit = subject.present_or_first_limit(server).unwrap_or(0);
        let Some(maxmemory) = master.find_maxmemory_above_replica_limit(limit) else { continue };
        let reason = format!(
            "replica {} ignores maxmemory, and its master {} may hold {}",
            server.pod,
            master.name,
            size::format_mb_rounded_up(maxmemory)
        );
        let for_data = sample.lowest_maxmemory_with_headroom();
        let need = if for_data > maxmemory { Need::Data(for_data) } else { Need::Maxmemory(maxmemory) };
        decisions.push(advise_limit(subject, server, need, &reason));
    }
    decisions.into_iter().max_by_key(|decision| decision.needed_limit)
}

/// Skips a workload that can't get the limit of `--memory`, since a maxmemory for that limit might bound nothing.
fn skip_if_given_memory_does_not_fit(subject: &AdoptionCandidate) -> Option<AdoptionDecision> {
    let given = Quantity::of_bytes(subject.given_memory?);
    (subject.rollout.lacks_limit && subject.rollout.outlook == MaxmemoryAfterRollout::AddedByWebhook).then(|| {
        AdoptionDecision::skipped_as_unmeasurable(&format!(
            "a rollout adds no limit of {given}, because {}; give less --memory, or none",
            subject.rollout.explain_missing_value()
        ))
    })
}

/// Skips a replica whose first limit its master could outgrow, since that limit would kill it.
fn skip_if_master_may_outgrow_replica(
    subject: &AdoptionCandidate,
    answering: &[AnsweringServer],
) -> Option<AdoptionDecision> {
    let is_new = subject.first_limits.keys().any(|container| subject.recorded_limit(container).is_none());
    let follows_unbounded = |answer: &AnsweringServer| {
        let master = subject.masters.find_master_of(answer.info);
        subject.is_replica_ignoring_maxmemory(answer.server)
            && master.is_none_or(|master| !master.has_or_gets_maxmemory && master.limit.is_none())
    };
    (is_new && answering.iter().all(follows_unbounded)).then(|| {
        AdoptionDecision::skipped_as_unmeasurable(
            "a replica grows with its master, so adopt both in one run: name their namespace, but no workload",
        )
    })
}

fn skip_if_excluded(subject: &AdoptionCandidate) -> Option<AdoptionDecision> {
    subject
        .exclusion
        .as_ref()
        .map(|reason| AdoptionDecision::new(AdoptionStep::Excluded, format!("left alone: {reason}")))
}

/// Advises a higher memory limit if a server was OOM-killed recently; otherwise `None`. The server restarts with little
/// data, so its current size does not show that the limit is enough.
fn advise_higher_limit_after_recent_oom_kill(
    subject: &AdoptionCandidate,
    servers: &[QueriedServer],
) -> Option<AdoptionDecision> {
    for server in servers.iter().filter(|server| server.restarts.was_oom_killed) {
        let is_refilling = server.info.as_ref().is_ok_and(|sample| {
            sample.maxmemory == 0 && !sample.has_allkeys_eviction_policy() && sample.uptime_seconds < REFILL_SECONDS
        });
        if !server.restarts.is_down && !is_refilling {
            continue;
        }
        let Some(limit) = server.limit else { continue };
        let reason = format!("{} was OOM-killed at {}", server.pod, Quantity::of_bytes(limit));
        return Some(advise_limit(subject, server, Need::Data(limit), &reason));
    }
    None
}

fn skip_if_any_server_is_unmeasured(
    subject: &AdoptionCandidate,
    servers: &[QueriedServer],
) -> Option<AdoptionDecision> {
    if subject.workload.servers().next().is_none() {
        let missing = subject.workload.unknown.first().map(|unknown| unknown.needs.format_reason_for_unknown_fact());
        let reason = subject.image_advice.clone().or(missing).map(|reason| format!(": {reason}")).unwrap_or_default();
        return Some(AdoptionDecision::skipped_as_unmeasurable(&format!("it may run no server{reason}")));
    }
    let mut runs = BTreeSet::new();
    for server in servers {
        let (pod, restarts) = (&server.pod, server.restarts);
        let is_young = server.info.as_ref().is_ok_and(|sample| sample.uptime_seconds < CRASH_LOOP_SECONDS);
        let reason = match &server.info {
            _ if restarts.is_down || (is_young && restarts.count >= CRASH_LOOP_RESTARTS) => format!(
                "{pod} keeps ending ({}); see `kubectl logs -n {} {pod} -c {} --previous`",
                format_count_with_noun(usize::try_from(restarts.count).unwrap_or(usize::MAX), "restart"),
                subject.workload_ref().namespace,
                server.container
            ),
            Err(requirement) => format!("it requires {requirement}"),
            Ok(sample) if sample.is_loading => format!("{pod} has not loaded all its data yet"),
            Ok(sample) if !runs.insert(&sample.run_id) => {
                format!("the port of container {} is unknown", server.container)
            }
            Ok(_) => continue,
        };
        return Some(AdoptionDecision::skipped_as_unmeasurable(&reason));
    }
    let pods: BTreeSet<&str> = servers.iter().map(|server| server.pod.as_str()).collect();
    match (u64::try_from(pods.len()).unwrap_or(u64::MAX), subject.expected_pod_count()) {
        (0, 0) => Some(AdoptionDecision::skipped_as_unmeasurable("it is scaled to zero")),
        (0, 1) => Some(AdoptionDecision::skipped_as_unmeasurable("its Pod is not running")),
        (0, _) => Some(AdoptionDecision::skipped_as_unmeasurable("none of its Pods is running")),
        (running, expected) if running < expected => {
            Some(AdoptionDecision::skipped_as_unmeasurable(&format!("only {running} of its {expected} Pods run")))
        }
        _ => None,
    }
}

/// Decides on a workload whose servers all run with a maxmemory that `adopt` may not replace; `None` for other
/// workloads.
fn decide_when_all_servers_have_user_set_maxmemory(
    subject: &AdoptionCandidate,
    answering: &[AnsweringServer],
) -> Option<AdoptionDecision> {
    let is_unconfigured = |answer: &AnsweringServer| {
        subject.find_server_container(&answer.server.container).is_some_and(has_no_maxmemory)
    };
    // If a server's manually set maxmemory equals the value that the webhook would write, the workload can still be
    // adopted: it lacks only the annotation.
    let is_markable =
        |answer: &AnsweringServer| is_unconfigured(answer) && answer.target_maxmemory == Some(answer.info.maxmemory);
    if answering
        .iter()
        .any(|answer| subject.may_set_maxmemory(answer.server) || (is_markable(answer) && subject.resource.is_none()))
    {
        return None;
    }
    if let Some(decision) = answering.iter().find_map(|answer| advise_on_shortage(subject, answer, answering)) {
        return Some(decision);
    }
    for answer in answering {
        let (pod, current) = (&answer.server.pod, size::format_redis_size(answer.info.maxmemory));
        let reason = format!("{pod} runs with maxmemory {current}");
        match subject.lower_of_running_and_template_memory_limit(answer.server) {
            None if !is_unconfigured(answer)
                && !subject.rollout.lacks_limit
                && subject.first_limits.contains_key(&answer.server.container) => {}
            None => return Some(advise_limit(subject, answer.server, Need::Maxmemory(answer.info.maxmemory), &reason)),
            Some(_) if is_unconfigured(answer) && subject.resource.is_none() => {
                let fix = subject.describe_how_to_set_maxmemory(&answer.server.container, answer.info.maxmemory);
                return Some(AdoptionDecision::new(
                    AdoptionStep::NeedsManualConfiguration,
                    format!("{fix}: {reason}, which a restart loses"),
                ));
            }
            Some(_) => {}
        }
    }
    // An evicting server is always full, and slightly above its maxmemory between two commands, so 1% is tolerated.
    let is_full = |info: &ServerInfo| {
        let tolerance = if is_evicting_policy(&info.eviction_policy) { info.used_bytes / 100 } else { 0 };
        info.used_bytes - tolerance > info.maxmemory
    };
    if let Some(full) = answering.iter().find(|answer| is_full(answer.info)) {
        let message = format!(
            "{} holds more than its maxmemory, and evicts keys or refuses writes; `plimsoll audit --live` says what to do",
            full.server.pod
        );
        return Some(AdoptionDecision {
            is_full: true,
            ..AdoptionDecision::new(AdoptionStep::HasUserSetMaxmemory, message)
        });
    }
    if !subject.first_limits.is_empty() {
        return Some(decide_for_data_that_fits(subject, answering));
    }
    Some(AdoptionDecision::new(AdoptionStep::HasUserSetMaxmemory, "nothing to do: it runs with a maxmemory".to_owned()))
}

/// Advises the change after which a server's limit holds its maxmemory; `None` if it does already.
fn advise_on_shortage(
    subject: &AdoptionCandidate,
    answer: &AnsweringServer,
    answering: &[AnsweringServer],
) -> Option<AdoptionDecision> {
    let container = subject.find_server_container(&answer.server.container)?;
    // A restart brings the configured value back.
    let maxmemory = answer.info.maxmemory.max(configured_nonzero_maxmemory(container).unwrap_or(0));
    let limit = subject.lower_of_running_and_template_memory_limit(answer.server)?;
    let server = BoundedServer { workload: &subject.workload, object: &subject.stored, container, maxmemory, limit };
    let shortage = MemoryShortage::find(server, subject.derivation)?;
    let reason = format!("{}, so a full server can be OOMKilled", shortage.describe());
    // The template may have been raised already.
    let higher = shortage.fitting_limit.max(container.memory.limit_bytes().unwrap_or(0));
    let peers: Vec<&AnsweringServer> =
        answering.iter().filter(|peer| peer.server.container == container.name).collect();
    let needed = peers.iter().map(|peer| peer.info.lowest_maxmemory_with_headroom()).max().unwrap_or(0);
    // A lower maxmemory that the data does not fit would evict keys or refuse writes.
    let Some(bytes) = shortage.fitting_maxmemory.filter(|bytes| needed <= *bytes) else {
        return Some(build_decision_to_add_or_raise_memory_limit(subject, answer.server, higher, &reason));
    };
    let written = configured_nonzero_maxmemory(container).filter(|written| (needed..=bytes).contains(written));
    let (lower, higher) = (size::format_redis_size(written.unwrap_or(bytes)), Quantity::of_bytes(higher));
    let (link, mut step) = match written {
        Some(_) => ("Or", format!("roll it out, since its configuration already says `maxmemory {lower}`")),
        None => (
            "To make it last,",
            format!("write `maxmemory {lower}` where it is deployed from, or raise the limit to {higher}"),
        ),
    };
    // An operator would put its own value back.
    if subject.resource.is_none()
        && peers.iter().all(|peer| peer.server.accepts_config_command)
        && peers.iter().any(|peer| peer.info.maxmemory > bytes)
    {
        step = format!("run `CONFIG SET maxmemory {lower}` on each server, which needs no restart. {link} {step}");
    }
    Some(AdoptionDecision::new(AdoptionStep::NeedsManualConfiguration, format!("{step}: {reason}")))
}

/// Advises a higher memory limit or maxmemory, sized for the server that needs the most; `None` if the data of every
/// server fits its planned maxmemory.
fn advise_more_memory_if_data_does_not_fit(
    subject: &AdoptionCandidate,
    answering: &[AnsweringServer],
) -> Option<AdoptionDecision> {
    let misfits = answering.iter().filter(|answer| {
        answer.target_maxmemory.is_none_or(|target| answer.maxmemory_needed_for_data_and_headroom() > target)
    });
    let answer = misfits.max_by_key(|answer| answer.maxmemory_needed_for_data_and_headroom())?;
    let AnsweringServer { server, info: sample, target_maxmemory: target } = *answer;
    let mut reason = format!("{} holds {}", server.pod, size::format_mb_rounded_up(sample.used_bytes));
    if answer.maxmemory_needed_for_data_and_headroom() == sample.peak_bytes && sample.peak_bytes > sample.used_bytes {
        reason = format!("{reason}, and {} at its peak", size::format_mb_rounded_up(sample.peak_bytes));
    }
    if sample.reserved.is_large() {
        reason = format!("{reason}, and {}", sample.reserved);
    }
    let mut needed = answer.maxmemory_needed_for_data_and_headroom();
    let Some((target, current_limit)) = target.zip(subject.present_or_first_limit(server)) else {
        return Some(advise_limit(subject, server, Need::Data(needed), &reason));
    };
    reason = format!("{reason}; maxmemory {} leaves no room to grow", size::format_redis_size(target));
    let container = subject.find_server_container(&server.container);
    let derived =
        container.and_then(|container| subject.derivation.maxmemory_for(&subject.workload, container, current_limit));
    if container.and_then(configured_nonzero_maxmemory) == Some(target) {
        if derived >= Some(needed) {
            return Some(AdoptionDecision::new(
                AdoptionStep::NeedsManualConfiguration,
                format!("raise the maxmemory in its configuration: {reason}"),
            ));
        }
    } else if let Some(derived) = derived.filter(|derived| *derived > target) {
        // The webhook's policy derives a smaller maxmemory than the policy that this command sees, so the need is
        // scaled up.
        let scaled = (u128::from(derived) * u128::from(needed)).div_ceil(u128::from(target.max(1)));
        needed = u64::try_from(scaled).unwrap_or(u64::MAX);
    }
    Some(advise_limit(subject, server, Need::Data(needed), &reason))
}

/// Chooses the adoption step for a workload whose data fits its maxmemory.
fn decide_for_data_that_fits(subject: &AdoptionCandidate, answering: &[AnsweringServer]) -> AdoptionDecision {
    let to_change: Vec<&AnsweringServer> = answering
        .iter()
        .filter(|answer| {
            subject.may_set_maxmemory(answer.server) && answer.target_maxmemory != Some(answer.info.maxmemory)
        })
        .collect();
    let is_marked = subject.is_adopted && subject.measurement.is_some();
    let Some(first) = to_change.first() else {
        return if is_marked {
            let message = match subject.rollout.outlook {
                _ if subject.situation.owner.is_some() => "adopted",
                MaxmemoryAfterRollout::AddedByWebhook => "adopted: its next rollout makes its maxmemory permanent",
                _ => "adopted",
            };
            AdoptionDecision::new(AdoptionStep::Adopted, message.to_owned())
        } else {
            AdoptionDecision::new(AdoptionStep::AdoptNow, "adopt now".to_owned())
        };
    };
    let fix = subject.describe_how_to_set_maxmemory(&first.server.container, first.target_maxmemory.unwrap_or(0));
    if let Some(obstacle) = &subject.obstacle {
        return AdoptionDecision::new(
            AdoptionStep::NeedsManualConfiguration,
            format!("{fix}: its data fits, and {obstacle}"),
        );
    }
    let refusing = format!("{} refuses CONFIG", first.server.pod);
    let (step, message) = match (to_change.iter().any(|answer| answer.server.accepts_config_command), is_marked) {
        (true, false) => (AdoptionStep::AdoptNow, "adopt now".to_owned()),
        (true, true) => (
            AdoptionStep::AdoptedWithMaxmemoryPending,
            "adopted; set its maxmemory with --apply --now, or roll it out".to_owned(),
        ),
        (false, _)
            if subject.resource.is_some() || matches!(subject.rollout.outlook, MaxmemoryAfterRollout::Lost(_)) =>
        {
            (AdoptionStep::NeedsManualConfiguration, format!("{fix}: its data fits, but {refusing}"))
        }
        (false, false) => (AdoptionStep::AdoptAtRollout, format!("adopt, then roll it out: {refusing}")),
        (false, true) => (AdoptionStep::AdoptedWithMaxmemoryPending, format!("adopted; roll it out: {refusing}")),
    };
    AdoptionDecision::new(step, message)
}

impl AnsweringServer<'_> {
    /// Returns the lowest maxmemory in bytes that fits the server's data with headroom; 0 for a cache that is meant to
    /// be full.
    fn maxmemory_needed_for_data_and_headroom(&self) -> u64 {
        // A cache that already runs with the planned maxmemory is meant to be full, so it needs no headroom.
        let is_full_cache =
            self.info.has_allkeys_eviction_policy() && self.target_maxmemory == Some(self.info.maxmemory);
        if is_full_cache { 0 } else { self.info.lowest_maxmemory_with_headroom() }
    }
}

fn advise_limit(subject: &AdoptionCandidate, server: &QueriedServer, need: Need, reason: &str) -> AdoptionDecision {
    let limit = match subject.find_server_container(&server.container) {
        Some(container) => {
            let floor = match (need, container.memory.limit_bytes()) {
                (Need::Maxmemory(_), Some(limit)) => limit,
                _ => FirstLimit::for_server(container, subject.default_memory).bytes(),
            };
            Sizing::for_server(subject.derivation, &subject.workload, container).limit(need, floor)
        }
        None => Sizing::new(subject.derivation, ForkBehavior::Maybe).limit(need, 0),
    };
    build_decision_to_add_or_raise_memory_limit(subject, server, limit, reason)
}

fn build_decision_to_add_or_raise_memory_limit(
    subject: &AdoptionCandidate,
    server: &QueriedServer,
    needed_limit: u64,
    reason: &str,
) -> AdoptionDecision {
    // Somebody has raised the Pod's limit, and its data may be about to grow into that.
    let needed_limit = needed_limit.max(server.resizer.and(server.limit).unwrap_or(0));
    let amount = Quantity::of_bytes(needed_limit);
    let both_limits = subject.describe_differing_limits(server);
    let reason = both_limits.map_or(reason.to_owned(), |limits| format!("{limits}; {reason}"));
    let template_limit =
        subject.find_server_container(&server.container).and_then(|container| container.memory.limit_bytes());
    if server.resizer.is_some() && template_limit >= Some(needed_limit) {
        let step = "give the Pod its limit back, and give any autoscaler `controlledValues: RequestsOnly`";
        return AdoptionDecision::new(AdoptionStep::RaiseLimit, format!("{step}: {reason}"));
    }
    let decision = if subject.lower_of_running_and_template_memory_limit(server).is_some() {
        AdoptionDecision::new(AdoptionStep::RaiseLimit, format!("raise the limit to {amount} first: {reason}"))
    } else {
        AdoptionDecision::new(AdoptionStep::NeedsLimit, format!("needs a limit of {amount}: {reason}"))
    };
    let message = if subject.has_adopted_maxmemory(server) {
        format!("bounded, but {}", decision.message)
    } else {
        decision.message
    };
    AdoptionDecision { needed_limit: Some(needed_limit), message, ..decision }
}
