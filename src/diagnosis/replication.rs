//! Checks the replication roles in a set of servers. There must be exactly one master, which all replicas follow.

use super::cure::{Action, Cure, to_strings};
use super::history::{Relation, choose_master, describe_data, is_stray, relate};
use super::member::{Address, Member, name_all};
use super::sets::{ServerSet, Watch};
use super::verdict::Diagnosis;
use crate::rules::OutageCause;
use crate::workload::Topology;

/// The time within which a healthy replica reconnects to its master.
const RECONNECT_SECONDS: u64 = 10;
/// The per-master Sentinel settings that `SENTINEL REMOVE` discards and `SENTINEL MASTERS` shows, with their defaults.
const SENTINEL_SETTINGS: [(&str, &str); 3] =
    [("down-after-milliseconds", "30000"), ("failover-timeout", "180000"), ("parallel-syncs", "1")];

pub(super) fn check_masters(set: &ServerSet) -> Option<Diagnosis> {
    let masters = set.masters();
    if masters.is_empty() {
        return describe_no_master(set);
    }
    // A promoted replica keeps its old master's replication ID. That proves replication even if the manifests show
    // none.
    let was_promoted = |server: &Member| {
        masters.iter().any(|old| old.answers.info.text("master_replid") == Some(server.text("master_replid2")))
    };
    let is_replicated = set.servers.iter().any(|server| {
        was_promoted(server) || matches!(server.shape.topology, Topology::Replication | Topology::Sentinel)
    });
    if masters.len() == 1 || set.is_sharded() || (!is_replicated && set.watches.is_empty()) {
        return None;
    }
    let ready = masters.iter().filter(|master| master.pod.as_ref().is_none_or(|pod| pod.is_ready));
    if ready.filter(|master| !master.answers.has_just_started()).count() < 2 {
        return Some(Diagnosis::unknown("a server is starting, and has no role yet"));
    }
    let message = format!("{} are masters of one set, so clients write to different data", name_all(&masters));
    Some(Diagnosis { cure: unite(set), ..Diagnosis::outage(OutageCause::TwoMasters, message) })
}

fn describe_no_master(set: &ServerSet) -> Option<Diagnosis> {
    let (replicas, down) = (set.replicas(), set.down());
    if set.servers.is_empty() || replicas.len() + down.len() < set.servers.len() {
        return None;
    }
    let Some(first) = replicas.first() else {
        return Some(Diagnosis::outage(OutageCause::ServerDown, "no server is running"));
    };
    if !set.servers.iter().any(|server| server.shape.holds_master()) {
        return None;
    }
    if let Some(down) = down.first() {
        // A terminating master is not queried, but serves until it exits. So this is an outage only if a replica has
        // lost its link.
        let message = format!("{} is not running, and the other servers are replicas", down.name);
        return (!replicas.iter().all(|replica| replica.is_linked()))
            .then(|| Diagnosis::outage(OutageCause::ServerDown, message));
    }
    if replicas.iter().all(|replica| replica.answers.has_just_started()) {
        return Some(Diagnosis::unknown("the servers have just started, and have no master yet"));
    }
    let stray =
        replicas.iter().find(|replica| replica.is_linked() && !replicas.iter().any(|other| replica.follows(other)));
    let upstream = stray.unwrap_or(first).upstream()?;
    let (fault, which) = match stray {
        Some(_) => (OutageCause::ForeignMaster, "is outside the set"),
        None => (OutageCause::NoMaster, "is no working master"),
    };
    let name = &stray.unwrap_or(first).name;
    let message =
        format!("every server is a replica, so writes get READONLY; {name} follows {upstream}, which {which}");
    Some(Diagnosis { cure: unite(set), ..Diagnosis::outage(fault, message) })
}

/// Diagnoses the first replica that does not receive the master's writes.
pub(super) fn check_replicas(set: &ServerSet) -> Option<Diagnosis> {
    let masters = set.masters();
    let [master] = masters.as_slice() else { return None };
    for replica in set.replicas().into_iter().filter(|replica| !replica.answers.has_just_started()) {
        let follows = set.servers.iter().any(|other| replica.follows(other));
        let is_cut_off = replica.seconds_unlinked() >= Some(RECONNECT_SECONDS) && !master.feeds_new_replica();
        if !is_cut_off && !is_stray(set, replica) && !has_false_sync(set, replica) {
            continue;
        }
        let message =
            format!("{} follows {}, and gets no writes of {}", replica.name, replica.upstream()?, master.name);
        let cure = if follows { None } else { unite(set) };
        let cure = cure.unwrap_or_else(|| {
            let cure = Cure::new("check the replica's masterauth and its network", vec![replica.inspect()]);
            if relate(replica, master) == Relation::Contained {
                return cure;
            }
            cure.losing(format!(
                "the replica's data is replaced once it connects; {}",
                describe_data(&[replica, *master], set)
            ))
        });
        return Some(Diagnosis::degraded(OutageCause::ReplicaCutOff, message).cured_by(cure).logged_by(replica));
    }
    None
}

/// Returns true if a replica reports a sync in progress that no server is sending. Valkey 9 reports this for as long as
/// the master refuses the replica.
fn has_false_sync(set: &ServerSet, replica: &Member) -> bool {
    let is_waiting = replica.number("master_sync_in_progress") == 1 && replica.number("master_sync_read_bytes") == 0;
    let since = replica.answers.info.number("master_link_down_since_seconds");
    let connected_replicas =
        set.servers.iter().map(|server| server.number("connected_slaves")).fold(0, u64::saturating_add);
    let linked: u64 = set.servers.iter().map(|server| u64::from(server.is_linked())).sum();
    is_waiting && since.is_none_or(|seconds| seconds >= RECONNECT_SECONDS) && connected_replicas <= linked
}

/// Returns the step that makes one server the master for all servers and Sentinels that answered. If no commands are
/// safe, the step explains what the user has to do instead.
pub(super) fn unite(set: &ServerSet) -> Option<Cure> {
    if set.masters().is_empty() && set.replicas().is_empty() {
        return None; // No server has answered, so there is no candidate for master.
    }
    let data = describe_data(&set.servers, set);
    let Some(master) = choose_master(set) else {
        return Some(Cure::without_command(format!(
            "{data}. Only you can tell which data is right: back up each server, then make the others replicas of the one whose data you keep"
        )));
    };
    let others = set.select(|server| {
        !std::ptr::eq(server, master) && (server.is_master() || (server.is_replica() && !server.follows(master)))
    });
    let watches: Vec<Watch> = set.watches.iter().copied().filter(|watch| !watch.names(master)).collect();
    if master.is_master() && others.is_empty() && watches.is_empty() {
        return None;
    }
    let mut advice = format!("{data}. Make {} the only master", master.name);
    if let Some(blocker) = find_obstacle(set, master, &others) {
        return Some(Cure::without_command(format!("{advice}, after a backup of the others; {blocker}")));
    }

    // A master may still accept writes until the user runs the step, so even an empty master is backed up.
    let demoted: Vec<&Member> = others.iter().copied().filter(|other| other.is_master()).collect();
    let mut actions: Vec<Action> =
        demoted.iter().map(|server| Action::KeepCopy { of: server.target.clone() }).collect();
    // Sentinels would revert the role change and gossip the old master to each other, so all of them remove it first.
    actions.extend(watches.iter().map(|watch| watch.sentinel.send(&["SENTINEL", "REMOVE", watch.name()])));
    if master.is_replica() {
        actions.push(master.send(&["REPLICAOF", "NO", "ONE"]));
    }
    if !others.is_empty() || !watches.is_empty() {
        let Some(address) = master.address().filter(|_| others.iter().all(|other| other.address().is_some())) else {
            return Some(Cure::without_command(format!("{advice}; `--live` finds the addresses for that")));
        };
        actions.extend(others.iter().map(|other| other.send(&["REPLICAOF", &address.host, &address.port.to_string()])));
        for watch in &watches {
            actions.extend(monitor(*watch, master, &address));
        }
    }
    if watches.is_empty() {
        advice.push_str("; configure these roles too, or a restart undoes them and can lose keys");
    } else {
        advice.push_str(", and point the Sentinels at it; set their auth-user and scripts again if they had any");
    }
    let cure = Cure::new(advice, actions);
    Some(match demoted.as_slice() {
        [] if master.is_master() => cure,
        [] => cure.losing(format!("writes that have not reached {} are dropped", master.name)),
        all => cure.losing(format!("the data of {} is saved as replaced-*.rdb, and then replaced", name_all(all))),
    })
}

/// Returns the reason why no command can safely make this server the master; `None` if there is no such reason.
fn find_obstacle(set: &ServerSet, master: &Member, others: &[&Member]) -> Option<&'static str> {
    let lacks_directory = |server: &&Member| {
        server.is_master() && server.target.console.as_ref().is_some_and(|console| console.directory.is_none())
    };
    if set.members().any(|member| member.shape.has_operator()) {
        Some("its operator sets the roles too, so read its log first, and stop it while you do that")
    } else if set.find_foreign_sentinels().is_some() {
        Some("Sentinels outside the set would undo that, so separate them first")
    } else if master.shape.is_follower && set.watches.is_empty() {
        Some("it always starts as a replica, so copy its data to the configured master afterwards")
    } else if !set.watches.is_empty() && master.announced.text("replica-announce-port").is_none() {
        Some("use the address that it announces, which the audit can't read without CONFIG GET")
    } else if others.iter().any(lacks_directory) {
        Some("the audit can't tell in which directory to keep a copy")
    } else {
        None
    }
}

fn monitor(watch: Watch, master: &Member, address: &Address) -> Vec<Action> {
    let (name, port) = (watch.name(), address.port.to_string());
    let mut actions =
        vec![watch.sentinel.send(&["SENTINEL", "MONITOR", name, &address.host, &port, watch.text("quorum")])];
    if master.target.needs_password {
        actions.extend(give_password(watch, master));
    }
    let mut settings = Vec::new();
    for (setting, default) in SENTINEL_SETTINGS {
        if let Some(value) = watch.fields.text(setting).filter(|value| *value != default) {
            settings.extend([setting, value]);
        }
    }
    if !settings.is_empty() {
        actions.push(watch.sentinel.send(&[vec!["SENTINEL", "SET", name], settings].concat()));
    }
    actions
}

pub(super) fn give_password(watch: Watch, master: &Member) -> Vec<Action> {
    let mut actions = vec![Action::SendPassword {
        to: watch.sentinel.target.clone(),
        words: to_strings(&["SENTINEL", "SET", watch.name(), "auth-pass"]),
        of: Box::new(master.target.clone()),
    }];
    // A Redis 6 Sentinel keeps its existing connection, and would never send the new password without a reset.
    if watch.sentinel.text("redis_version").starts_with("6.") {
        actions.push(watch.sentinel.send(&["SENTINEL", "RESET", watch.name()]));
    }
    actions
}
