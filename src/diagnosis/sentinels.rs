//! Checks that the Sentinels of a set of servers report the right master, and are able to fail over.

use super::cure::{Action, Cure};
use super::history::have_one_history;
use super::member::{Member, Response, name_all};
use super::replication::{give_password, unite};
use super::services::needs_sentinels;
use super::sets::{ExcessSentinels, ServerSet, Watch};
use super::verdict::Diagnosis;
use crate::kubernetes::quote_for_shell;
use crate::rules::OutageCause;
use crate::workload::Topology;

/// The time that Sentinels need to elect a leader and promote a replica, once they consider the master down.
const ELECTION_MILLISECONDS: u64 = 15_000;
/// The time within which Sentinels give a server its new role. They poll `INFO` every ten seconds, and then wait eight
/// more.
const CONVERSION_SECONDS: u64 = 30;
/// The time allowed for a failover by Sentinels that were not queried: twice the default `down-after-milliseconds`.
const UNSEEN_FAILOVER_SECONDS: u64 = 60;

/// Returns true while a failover is in progress, during which wrong roles are expected to be corrected automatically.
pub(super) fn is_failing_over(set: &ServerSet) -> bool {
    let mut states = set.servers.iter().map(|server| server.text("master_failover_state"));
    if states.any(|state| matches!(state, "waiting-for-sync" | "failover-in-progress")) {
        return true;
    }
    if set.watches.is_empty() {
        let is_recent =
            |server: &&Member| server.seconds_unlinked().is_some_and(|seconds| seconds < UNSEEN_FAILOVER_SECONDS);
        return set.masters().is_empty()
            && set.servers.iter().any(|server| server.shape.topology == Topology::Sentinel)
            && set.servers.iter().any(is_recent);
    }
    set.watches.iter().any(|watch| !is_in_tilt(watch.sentinel) && is_acting(set, *watch))
}

fn is_acting(set: &ServerSet, watch: Watch) -> bool {
    if watch.text("failover-state") == "reconf_slaves" {
        return true;
    }
    if watch.has_flag("s_down") {
        return has_candidate(set, watch)
            && !lacks_quorum(watch)
            && watch.number("s-down-time") < ELECTION_MILLISECONDS;
    }
    let masters = set.masters();
    let has_switched =
        watch.number("config-epoch") > 0 && watch.number("role-reported-time") < CONVERSION_SECONDS * 1000;
    let is_missing = watch.has_flag("disconnected") || (masters.is_empty() && !set.down().is_empty());
    let awaits_replica = masters
        .iter()
        .any(|server| watch.names(server) && server.number("connected_slaves") < watch.number("num-slaves"));
    let has_returned =
        masters.iter().any(|server| !watch.names(server) && server.number("uptime_in_seconds") < CONVERSION_SECONDS);
    watch.has_flag("failover_in_progress")
        || has_switched
        || (is_missing && has_candidate(set, watch))
        || (awaits_replica && has_returned)
}

/// Returns true unless the Sentinel is known to have no replica that it could promote.
fn has_candidate(set: &ServerSet, watch: Watch) -> bool {
    let is_candidate = |server: &&Member| {
        server.response != Response::Down && server.text("slave_priority") != "0" && !watch.names(server)
    };
    watch.number("num-slaves") > 0 && (set.servers.is_empty() || set.servers.iter().any(is_candidate))
}

fn lacks_quorum(watch: Watch) -> bool {
    watch.text("ckquorum").starts_with("NOQUORUM")
}

fn is_in_tilt(sentinel: &Member) -> bool {
    sentinel.number("sentinel_tilt") == 1
}

pub(super) fn check_tilt(set: &ServerSet) -> Option<Diagnosis> {
    let tilted: Vec<&Member> = set.sentinels.iter().copied().filter(|sentinel| is_in_tilt(sentinel)).collect();
    let first = tilted.first()?;
    let is_stuck = set.masters().is_empty()
        && !set.watches.is_empty()
        && set.watches.iter().all(|watch| is_in_tilt(watch.sentinel) && watch.has_flag("disconnected"));
    let effect = if is_stuck { "the dead master is not replaced" } else { "it takes no part in a failover" };
    let message = format!("Sentinel is in tilt mode on {}, so {effect}", name_all(&tilted));
    let advice = "wait: tilt ends 30 seconds after the last stall; if it goes on, look for slow DNS, a CPU limit or a jumping clock";
    let wait = Action::WaitWhile { on: first.target.clone(), line: "sentinel_tilt:1" };
    Some(Diagnosis::outage(OutageCause::Tilt, message).degraded_if(!is_stuck).cured_by(Cure::new(advice, vec![wait])))
}

/// Diagnoses the Sentinels that consider their master down (`s_down`).
pub(super) fn check_master(set: &ServerSet) -> Option<Diagnosis> {
    let down: Vec<Watch> = set.watches.iter().copied().filter(|watch| watch.has_flag("s_down")).collect();
    let watch = *down.first()?;
    let other_sentinels_reach_master =
        set.watches.iter().any(|other| other.name() == watch.name() && !other.has_flag("s_down"));
    let sentinels = name_all(&down.iter().map(|watch| watch.sentinel).collect::<Vec<_>>());
    if let Some(master) = set.masters().into_iter().find(|master| watch.names(master)) {
        let cure = if master.target.needs_password {
            let actions = down
                .iter()
                .filter(|watch| watch.names(master))
                .flat_map(|watch| give_password(*watch, master))
                .collect();
            Cure::new(
                "give the Sentinels the master's password, here and in their configuration; if they have it, check the network",
                actions,
            )
        } else {
            Cure::new("check the network and the password between them", vec![watch.sentinel.inspect()])
        };
        let message = format!("{} runs, but Sentinel on {sentinels} tells clients that it is down", master.name);
        return Some(
            Diagnosis::outage(OutageCause::SentinelsCutOff, message)
                .degraded_if(other_sentinels_reach_master)
                .cured_by(cure),
        );
    }
    let mut message = format!("Sentinel on {sentinels} names the master {}, which is down", watch.describe_address());
    if let [master] = set.masters().as_slice()
        && !set.watches.iter().any(|watch| watch.names(master))
    {
        message = format!("{message}; no Sentinel watches the master {}", master.name);
    }
    let diagnosis = Diagnosis::outage(OutageCause::DeadMaster, message).degraded_if(other_sentinels_reach_master);
    Some(Diagnosis { cure: replace_master(set, watch, other_sentinels_reach_master), ..diagnosis })
}

fn replace_master(set: &ServerSet, watch: Watch, other_sentinels_reach_master: bool) -> Option<Cure> {
    let replicas = set.replicas();
    // Only disconnected replicas prove that the master is gone, and not merely unreachable for the Sentinels and the
    // audit.
    let is_gone = !other_sentinels_reach_master
        && set.masters().is_empty()
        && !replicas.is_empty()
        && !replicas.iter().any(|replica| replica.is_linked());
    // Sentinel compares offsets even across replication histories, and would promote a replica that has never synced.
    let is_comparable =
        have_one_history(&replicas) && !replicas.iter().any(|replica| replica.answers.has_never_synced());
    if is_gone && is_comparable && lacks_quorum(watch) && has_candidate(set, watch) && !set.have_all_answered() {
        let failover = Action::FailOver { sentinel: watch.sentinel.target.clone(), name: watch.name().to_owned() };
        let cure = Cure::new("fail over without the missing Sentinels", vec![failover]);
        return Some(cure.losing("writes that have not reached the replica are dropped"));
    }
    if set.masters().is_empty() && !set.down().is_empty() {
        return None; // The stopped Pod would come back as a second master.
    }
    let is_safe =
        !set.masters().is_empty() || set.have_all_answered() || (is_gone && replicas.len() + 1 == set.servers.len());
    let cure = if is_safe && !set.is_sharded() { unite(set) } else { None };
    let advice = if set.servers.is_empty() {
        "start that server again, or audit the Sentinels together with their servers to choose another"
    } else {
        "start that server again, or make all servers answer the audit, so that it can choose another"
    };
    let cure = cure.or_else(|| offer_unwatched(set, watch));
    Some(cure.unwrap_or_else(|| Cure::new(advice, vec![watch.sentinel.inspect()])))
}

/// Returns advice that lists the masters that no Sentinel monitors. There is no proof that these Sentinels belong to
/// any of them, so the user has to decide.
fn offer_unwatched(set: &ServerSet, watch: Watch) -> Option<Cure> {
    let mut masters = set.unwatched.clone();
    if masters.iter().any(|master| master.number("connected_slaves") > 0) {
        masters.retain(|master| master.number("connected_slaves") > 0);
    }
    let (candidates, address) = match masters.as_slice() {
        [] => return None,
        [only] => (format!("the master {} of {}; if it is theirs", only.name, only.shape.object), only.address()),
        all => (format!("the masters {}; if one is theirs", name_all(all)), None),
    };
    let address = address.map_or_else(|| "IP PORT".to_owned(), |address| format!("{} {}", address.host, address.port));
    let (name, quorum) = (quote_for_shell(watch.name()), watch.number("quorum"));
    Some(Cure::without_command(format!(
        "no Sentinel watches {candidates}, run `SENTINEL REMOVE {name}` and `SENTINEL MONITOR {name} {address} {quorum}` on each \
         Sentinel, and set their auth-pass and timeouts again; otherwise start the server that they name"
    )))
}

/// Diagnoses a Sentinel that sends clients to a server that is not the master.
pub(super) fn check_agreement(set: &ServerSet) -> Option<Diagnosis> {
    let mut watches = set.watches.clone();
    watches.retain(|watch| {
        !watch.has_flag("s_down") && !watch.text("runid").is_empty() && !watch.sentinel.answers.has_just_started()
    });
    if set.is_sharded() {
        return None;
    }
    let first = *watches.first()?;
    let (wrong, truth, cure) = match set.masters().as_slice() {
        [master] if !master.answers.has_just_started() => {
            let wrong = watches.iter().find(|watch| !watch.names(master))?;
            (wrong, format!("the master is {}", master.name), unite(set).filter(|_| set.unasked().is_empty()))
        }
        [] => {
            let wrong = watches
                .iter()
                .find(|watch| watch.text("runid") != first.text("runid") && watch.address() != first.address())?;
            (wrong, format!("that on {} names {}", first.sentinel.name, first.describe_address()), None)
        }
        _ => return None,
    };
    let advice = "audit the Sentinels together with all their servers, to choose one master";
    let cure = cure.unwrap_or_else(|| Cure::new(advice, vec![wrong.sentinel.inspect()]));
    let message =
        format!("Sentinel on {} sends clients to {}, but {truth}", wrong.sentinel.name, wrong.describe_address());
    Some(Diagnosis::outage(OutageCause::SentinelsDisagree, message).cured_by(cure))
}

/// Diagnoses Sentinels that have merged with the Sentinels of another set. Each group then reconfigures the other's
/// servers.
pub(super) fn check_merged(set: &ServerSet) -> Option<Diagnosis> {
    let ExcessSentinels { watch, usable, expected } = set.find_foreign_sentinels()?;
    let message = format!(
        "Sentinel on {} reaches {usable} Sentinels, of which only {expected} belong to the set",
        watch.sentinel.name
    );
    let advice = "back up the master, since the others may replace its data; then give each set its own master name and password, and run SENTINEL RESET";
    let cure = Cure::new(advice, vec![watch.sentinel.send(&["SENTINEL", "SENTINELS", watch.name()])]);
    Some(Diagnosis::degraded(OutageCause::ForeignSentinels, message).cured_by(cure))
}

/// Diagnoses a set whose clients depend on Sentinel while no Sentinel is running.
pub(super) fn check_down(set: &ServerSet) -> Option<Diagnosis> {
    let first = set.sentinels.first()?;
    if set.sentinels.iter().any(|sentinel| sentinel.response != Response::Down) || !needs_sentinels(set) {
        return None;
    }
    let diagnosis =
        Diagnosis::outage(OutageCause::ServerDown, "no Sentinel is running, so clients can't find the master");
    if set.servers.iter().all(|server| server.shape.object == first.shape.object) {
        return Some(diagnosis);
    }
    Some(diagnosis.cured_by(Cure::without_command(format!("start the Sentinels of {}", first.shape.object))))
}

pub(super) fn check_quorum(set: &ServerSet) -> Option<Diagnosis> {
    for sentinel in set
        .sentinels
        .iter()
        .filter(|sentinel| sentinel.response == Response::Answered && !sentinel.answers.has_just_started())
    {
        let problem = if sentinel.answers.masters.is_empty() {
            "monitors no master"
        } else if set.watches.iter().any(|watch| std::ptr::eq(watch.sentinel, *sentinel) && lacks_quorum(*watch)) {
            "reaches too few others"
        } else {
            continue;
        };
        let message = format!("Sentinel on {} {problem}, so it can't fail over", sentinel.name);
        let cure =
            Cure::new("make all Sentinels run, monitor the master and reach each other", vec![sentinel.inspect()]);
        return Some(Diagnosis::degraded(OutageCause::NoQuorum, message).cured_by(cure));
    }
    None
}
