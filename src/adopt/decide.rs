//! The one next step for a workload, from its configuration and the numbers of its servers. It does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use super::eviction::{describe_when_full, find_unallowed, list_dormant};
use super::rollout::Outlook;
use super::server::{Sample, Server};
use super::subject::{Subject, configured_maxmemory};
use crate::kubernetes::Quantity;
use crate::report::counted;
use crate::rules::is_unbounded;
use crate::rules::maxmemory::size;

/// Limits are advised in multiples of this.
const LIMIT_STEP: u64 = 32 << 20;
/// No limit is searched above 1Pi: a server may report any size.
const HIGHEST_LIMIT: u64 = 1 << 50;
/// A container is in a crash loop after so many restarts, until the kubelet resets its back-off.
const LOOP_RESTARTS: u64 = 3;
const LOOP_SECONDS: u64 = 10 * 60;
/// For so long after an OOM kill, the data counts as still growing back.
const REFILL_SECONDS: u64 = 24 * 60 * 60;

/// A next step, in the order in which they are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AdoptionStep {
    AdoptNow,
    /// It fits, but its servers refuse `CONFIG`.
    AdoptAtRollout,
    /// It is marked, and a server still runs without its maxmemory.
    RollOut,
    /// It fits, but a maxmemory would wake an eviction policy.
    NeedsConsent,
    RaiseLimit,
    NeedsLimit,
    /// Only its owner can write the maxmemory.
    Configure,
    CannotAsk,
    Excluded,
    /// Its servers run with the maxmemory of an adoption.
    Adopted,
    /// Its servers run with a maxmemory of their own.
    Bounded,
}

/// The decision on a workload.
#[derive(Debug, Clone)]
pub(super) struct NextStep {
    pub(super) step: AdoptionStep,
    pub(super) message: String,
    /// The limit that it needs, in bytes.
    pub(super) limit: Option<u64>,
    /// For each container, the maxmemory that its limit gives, in bytes.
    pub(super) targets: BTreeMap<String, u64>,
    /// The servers that have no room to grow, but get a lost maxmemory back, by their run.
    pub(super) restored: BTreeSet<String>,
    /// True if a maxmemory waits for `--allow-eviction`.
    pub(super) needs_consent: bool,
}

/// A server that has answered.
#[derive(Clone, Copy)]
struct Asked<'a> {
    server: &'a Server,
    sample: &'a Sample,
    target: Option<u64>,
}

impl AdoptionStep {
    /// Returns its name in JSON.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::AdoptNow => "adopt-now",
            Self::AdoptAtRollout => "adopt-at-rollout",
            Self::RollOut => "roll-out",
            Self::RaiseLimit => "raise-limit",
            Self::NeedsLimit => "needs-limit",
            // The released schema lists all names, so a field of its own tells these two apart.
            Self::Configure | Self::NeedsConsent => "configure",
            Self::CannotAsk => "cannot-ask",
            Self::Excluded => "excluded",
            Self::Adopted => "adopted",
            Self::Bounded => "bounded",
        }
    }

    /// Returns true if every server has answered, its data fits, and no consent is missing.
    pub(super) fn fits(self) -> bool {
        matches!(self, Self::AdoptNow | Self::AdoptAtRollout | Self::RollOut | Self::Adopted)
    }
}

impl NextStep {
    fn new(step: AdoptionStep, message: String) -> Self {
        Self { step, message, limit: None, targets: BTreeMap::new(), restored: BTreeSet::new(), needs_consent: false }
    }

    fn cannot_ask(why: &str) -> Self {
        Self::new(AdoptionStep::CannotAsk, format!("skipped: {why}"))
    }
}

pub(super) fn decide(subject: &Subject, servers: &[Server]) -> NextStep {
    let mut targets = BTreeMap::new();
    for container in subject.workload.servers() {
        targets.extend(subject.target(&container.name, servers).map(|target| (container.name.clone(), target)));
    }
    let mut asked = Vec::new();
    for server in servers {
        let target = targets.get(&server.container).copied();
        asked.extend(server.sample.as_ref().ok().map(|sample| Asked { server, sample, target }));
    }
    let mut decision = find_exclusion(subject)
        .or_else(|| find_unfit_eviction(subject, servers))
        .or_else(|| find_oom_kill(subject, servers))
        .or_else(|| find_unmeasured(subject, servers))
        .or_else(|| find_small_replica(subject, &asked))
        .or_else(|| judge_own_values(subject, &asked))
        .or_else(|| find_misfit(subject, &asked))
        .unwrap_or_else(|| choose_adoption(subject, &asked));
    if decision.step == AdoptionStep::RaiseLimit {
        decision.restored = list_restorable(subject, &asked);
    }
    if let Some(policy) = find_unallowed(subject, servers) {
        wait_for_consent(&mut decision, &policy);
    }
    NextStep { targets, ..decision }
}

/// Refuses to wake the eviction policy of a queue or store. `--allow-eviction` is for caches, and covers a whole run.
fn find_unfit_eviction(subject: &Subject, servers: &[Server]) -> Option<NextStep> {
    let purpose = subject.purpose.as_ref().filter(|purpose| purpose.keeps_keys())?;
    let policy = list_dormant(subject, servers).pop_first()?;
    let server = purpose.name_server();
    let message =
        format!("set `maxmemory-policy noeviction` first: with a maxmemory, {server} {}", describe_when_full(&policy));
    Some(NextStep::new(AdoptionStep::Configure, message))
}

/// Lists the runs of the servers that a restart has cost their maxmemory, and whose data is still below it.
fn list_restorable(subject: &Subject, asked: &[Asked]) -> BTreeSet<String> {
    let mut runs = BTreeSet::new();
    for Asked { server, sample, target } in asked {
        let Some((lost, target)) = subject.lost_bound(server).zip(*target) else { continue };
        if lost <= target && sample.data < target && !sample.is_loading {
            runs.insert(sample.run.clone());
        }
    }
    runs
}

/// Holds back whatever would wake this eviction policy.
fn wait_for_consent(decision: &mut NextStep, policy: &str) {
    let cost = format!("a maxmemory wakes {policy}, and a full server then {}", describe_when_full(policy));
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

/// Finds the replica that needs the highest limit, among those that can't hold a full master.
fn find_small_replica(subject: &Subject, asked: &[Asked]) -> Option<NextStep> {
    let mut decisions = Vec::new();
    for Asked { server, sample, .. } in asked.iter().filter(|asked| subject.ignores_maxmemory(asked.server)) {
        let Some(master) = subject.masters.of(sample) else { continue };
        let advised = master.advise_replica(subject.limit_of(server).unwrap_or(0));
        let Some((limit, maxmemory)) = advised.zip(master.maxmemory) else { continue };
        let reason = format!(
            "replica {} ignores maxmemory, and its master {} may hold {}",
            server.pod,
            master.name,
            size::about(maxmemory)
        );
        let for_present_data = find_limit(subject, server, sample.lowest_maxmemory());
        decisions.push(advise_limit(subject, server, round_up(limit).max(for_present_data), &reason));
    }
    decisions.into_iter().max_by_key(|decision| decision.limit)
}

fn find_exclusion(subject: &Subject) -> Option<NextStep> {
    subject.exclusion.as_ref().map(|why| NextStep::new(AdoptionStep::Excluded, format!("left alone: {why}")))
}

/// A server that was killed for its size restarts small, so its present data proves nothing.
fn find_oom_kill(subject: &Subject, servers: &[Server]) -> Option<NextStep> {
    for server in servers.iter().filter(|server| server.restarts.was_oom_killed) {
        let is_refilling = server.sample.as_ref().is_ok_and(|sample| {
            sample.maxmemory == 0 && !sample.evicts_any_key() && sample.uptime_seconds < REFILL_SECONDS
        });
        let Some(limit) = server.limit.filter(|_| server.restarts.is_down || is_refilling) else { continue };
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
        let why = match &server.sample {
            _ if restarts.is_down || (is_young && restarts.count >= LOOP_RESTARTS) => format!(
                "{pod} keeps ending ({}); see `kubectl logs -n {} {pod} -c {} --previous`",
                counted(usize::try_from(restarts.count).unwrap_or(usize::MAX), "restart"),
                subject.name().namespace,
                server.container
            ),
            Err(requirement) => format!("it requires {requirement}"),
            Ok(sample) if sample.is_loading => format!("{pod} has not loaded all its data yet"),
            Ok(sample) if !runs.insert(&sample.run) => format!("the port of container {} is unknown", server.container),
            Ok(_) => continue,
        };
        return Some(NextStep::cannot_ask(&why));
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

/// Decides on a workload in which every server runs with a maxmemory that this command may not replace.
fn judge_own_values(subject: &Subject, asked: &[Asked]) -> Option<NextStep> {
    let is_unconfigured = |one: &Asked| subject.container(&one.server.container).is_some_and(is_unbounded);
    // A value that was set by hand needs only the mark, if the webhook would write the same.
    let is_markable = |one: &Asked| is_unconfigured(one) && one.target == Some(one.sample.maxmemory);
    if asked.iter().any(|one| subject.may_set(one.server) || (is_markable(one) && subject.resource.is_none())) {
        return None;
    }
    for one in asked {
        let (pod, runs) = (&one.server.pod, size::directive(one.sample.maxmemory));
        let needed = subject.derivation.limit_for(one.sample.maxmemory);
        let reason = format!("{pod} runs with maxmemory {runs}");
        match subject.limit_of(one.server) {
            None => return Some(advise_limit(subject, one.server, needed, &reason)),
            Some(limit) if one.sample.maxmemory >= limit => {
                return Some(advise_limit(
                    subject,
                    one.server,
                    needed,
                    &format!("{reason}, which its limit can't hold"),
                ));
            }
            Some(_) if is_unconfigured(one) && subject.resource.is_none() => {
                let fix = subject.describe_fix(&one.server.container, one.sample.maxmemory);
                return Some(NextStep::new(AdoptionStep::Configure, format!("{fix}: {reason}, which a restart loses")));
            }
            Some(_) => {}
        }
    }
    // A server that evicts is full all the time, and slightly above its maxmemory between two commands.
    if let Some(full) = asked.iter().find(|asked| asked.sample.data - asked.sample.data / 100 > asked.sample.maxmemory)
    {
        let message = format!(
            "{} holds more than its maxmemory, and evicts keys or refuses writes: raise the limit, or delete keys",
            full.server.pod
        );
        return Some(NextStep::new(AdoptionStep::Bounded, message));
    }
    Some(NextStep::new(AdoptionStep::Bounded, "nothing to do: it runs with a maxmemory".to_owned()))
}

/// Finds the server that needs the highest limit, among those whose data does not fit.
fn find_misfit(subject: &Subject, asked: &[Asked]) -> Option<NextStep> {
    let misfits = asked.iter().filter(|one| one.target.is_none_or(|target| one.needs() > target));
    let one = misfits.max_by_key(|one| one.needs())?;
    let Asked { server, sample, target } = *one;
    let mut reason = format!("{} holds {}", server.pod, size::about(sample.data));
    if one.needs() == sample.peak && sample.peak > sample.data {
        reason = format!("{reason}, and {} at its peak", size::about(sample.peak));
    }
    let mut limit = find_limit(subject, server, one.needs());
    let Some((target, now)) = target.zip(subject.limit_of(server)) else {
        return Some(advise_limit(subject, server, limit, &reason));
    };
    reason = format!("{reason}; maxmemory {} leaves no room to grow", size::directive(target));
    let container = subject.container(&server.container);
    let derived = container.and_then(|container| subject.derivation.maxmemory_for(&subject.workload, container, now));
    if container.and_then(configured_maxmemory) == Some(target) {
        if limit <= now {
            return Some(NextStep::new(
                AdoptionStep::Configure,
                format!("raise the maxmemory in its configuration: {reason}"),
            ));
        }
    } else if derived > Some(target) {
        // The webhook's policy gives a smaller share than the one that is known here.
        let scaled = (u128::from(now) * u128::from(one.needs())).div_ceil(u128::from(target));
        limit = limit.max(round_up(u64::try_from(scaled).unwrap_or(u64::MAX)));
    }
    Some(advise_limit(subject, server, limit, &reason))
}

/// Chooses the step for a workload whose data fits.
fn choose_adoption(subject: &Subject, asked: &[Asked]) -> NextStep {
    let due: Vec<&Asked> =
        asked.iter().filter(|one| subject.may_set(one.server) && one.target != Some(one.sample.maxmemory)).collect();
    let is_marked = subject.is_adopted && subject.measurement.is_some();
    let Some(first) = due.first() else {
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
    let (step, message) = match (due.iter().any(|one| one.server.takes_config), is_marked) {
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
    /// Returns the maxmemory that the server needs, in bytes.
    fn needs(&self) -> u64 {
        // A cache that runs with this maxmemory is meant to be full.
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

/// Finds a round limit from which the policy derives at least this maxmemory.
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
