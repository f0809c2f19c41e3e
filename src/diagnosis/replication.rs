//! Checks the replication roles in a set of servers. There must be exactly one master, which all replicas follow.

use super::cure::{RecoveryCommand, RecoveryStep, to_strings};
use super::history::{
    DataRelationToMaster, choose_master_that_preserves_data, compare_data_with_master,
    describe_keys_and_replication_ids, replicates_from_outside_set,
};
use super::member::{HostPort, RedisInstance, format_instance_names};
use super::sets::{SentinelViewOfMaster, ServerSet};
use super::verdict::Diagnosis;
use crate::rules::OutageCause;
use crate::workload::Topology;

/// The time within which a healthy replica reconnects to its master.
const RECONNECT_SECONDS: u64 = 10;
/// The per-master Sentinel settings that `SENTINEL REMOVE` discards and `SENTINEL MASTERS` shows, with their defaults.
const SENTINEL_SETTINGS: [(&str, &str); 3] =
    [("down-after-milliseconds", "30000"), ("failover-timeout", "180000"), ("parallel-syncs", "1")];

pub(super) fn diagnose_missing_or_multiple_masters(set: &ServerSet) -> Option<Diagnosis> {
    let masters = set.masters();
    if masters.is_empty() {
        return diagnose_missing_master(set);
    }
    // A promoted replica keeps its old master's replication ID. That proves replication even if the manifests show
    // none.
    let was_promoted = |server: &RedisInstance| {
        masters.iter().any(|old| old.answers.info.text("master_replid") == Some(server.info_text("master_replid2")))
    };
    let is_replicated = set.servers.iter().any(|server| {
        was_promoted(server) || matches!(server.declared_setup.topology, Topology::Replication | Topology::Sentinel)
    });
    if masters.len() == 1
        || set.has_several_sentinel_master_names()
        || (!is_replicated && set.sentinel_views.is_empty())
    {
        return None;
    }
    let ready = masters.iter().filter(|master| master.pod.as_ref().is_none_or(|pod| pod.is_ready));
    if ready.filter(|master| !master.answers.has_uptime_under_ten_seconds()).count() < 2 {
        return Some(Diagnosis::unknown("a server is starting, and has no role yet"));
    }
    let message =
        format!("{} are masters of one set, so clients write to different data", format_instance_names(&masters));
    Some(Diagnosis {
        cure: plan_making_one_server_the_only_master(set),
        ..Diagnosis::outage(OutageCause::TwoMasters, message)
    })
}

fn diagnose_missing_master(set: &ServerSet) -> Option<Diagnosis> {
    let (replicas, down) = (set.replicas(), set.stopped_servers());
    if set.servers.is_empty() || replicas.len() + down.len() < set.servers.len() {
        return None;
    }
    let Some(first) = replicas.first() else {
        return Some(Diagnosis::outage(OutageCause::ServerDown, "no server is running"));
    };
    if !set.servers.iter().any(|server| server.declared_setup.must_one_of_own_servers_be_master()) {
        return None;
    }
    if let Some(down) = down.first() {
        // A terminating master is not queried, but serves until it exits. So this is an outage only if a replica has
        // lost its link.
        let message = format!("{} is not running, and the other servers are replicas", down.name);
        return (!replicas.iter().all(|replica| replica.is_master_link_up()))
            .then(|| Diagnosis::outage(OutageCause::ServerDown, message));
    }
    if replicas.iter().all(|replica| replica.answers.has_uptime_under_ten_seconds()) {
        return Some(Diagnosis::unknown("the servers have just started, and have no master yet"));
    }
    let stray = replicas
        .iter()
        .find(|replica| replica.is_master_link_up() && !replicas.iter().any(|other| replica.is_replica_of(other)));
    let upstream = stray.unwrap_or(first).master_address()?;
    let (fault, which) = match stray {
        Some(_) => (OutageCause::ForeignMaster, "is outside the set"),
        None => (OutageCause::NoMaster, "is no working master"),
    };
    let name = &stray.unwrap_or(first).name;
    let message =
        format!("every server is a replica, so writes get READONLY; {name} follows {upstream}, which {which}");
    Some(Diagnosis { cure: plan_making_one_server_the_only_master(set), ..Diagnosis::outage(fault, message) })
}

/// Diagnoses the first replica that does not receive the master's writes; `None` if all do, or if the set does not have
/// exactly one master.
pub(super) fn diagnose_disconnected_replica(set: &ServerSet) -> Option<Diagnosis> {
    let masters = set.masters();
    let [master] = masters.as_slice() else { return None };
    for replica in set.replicas().into_iter().filter(|replica| !replica.answers.has_uptime_under_ten_seconds()) {
        let follows = set.servers.iter().any(|other| replica.is_replica_of(other));
        let is_cut_off =
            replica.seconds_since_master_link_down() >= Some(RECONNECT_SECONDS) && !master.has_replica_in_full_sync();
        if !is_cut_off && !replicates_from_outside_set(set, replica) && !reports_sync_that_no_master_sends(set, replica)
        {
            continue;
        }
        let message =
            format!("{} follows {}, and gets no writes of {}", replica.name, replica.master_address()?, master.name);
        let cure = if follows { None } else { plan_making_one_server_the_only_master(set) };
        let cure = cure.unwrap_or_else(|| {
            let cure = RecoveryStep::new(
                "check the replica's masterauth and its network",
                vec![replica.build_kubectl_logs_or_else_info_command()],
            );
            if compare_data_with_master(replica, master) == DataRelationToMaster::Contained {
                return cure;
            }
            cure.with_data_loss_warning(format!(
                "the replica's data is replaced once it connects; {}",
                describe_keys_and_replication_ids(&[replica, *master], set)
            ))
        });
        return Some(
            Diagnosis::degraded(OutageCause::ReplicaCutOff, message)
                .with_recovery_step(cure)
                .with_container_whose_log_may_explain_fault(replica),
        );
    }
    None
}

/// Returns true if a replica reports a sync in progress that no server is sending. Valkey 9 reports this for as long as
/// the master refuses the replica.
fn reports_sync_that_no_master_sends(set: &ServerSet, replica: &RedisInstance) -> bool {
    let is_waiting =
        replica.info_number("master_sync_in_progress") == 1 && replica.info_number("master_sync_read_bytes") == 0;
    let since = replica.answers.info.number("master_link_down_since_seconds");
    let connected_replicas =
        set.servers.iter().map(|server| server.info_number("connected_slaves")).fold(0, u64::saturating_add);
    let linked: u64 = set.servers.iter().map(|server| u64::from(server.is_master_link_up())).sum();
    is_waiting && since.is_none_or(|seconds| seconds >= RECONNECT_SECONDS) && connected_replicas <= linked
}

/// Returns the step that makes one server the master for all servers and Sentinels that answered; `None` if that is
/// already so, or no server answered. If no commands are safe, the step explains what the user has to do instead.
pub(super) fn plan_making_one_server_the_only_master(set: &ServerSet) -> Option<RecoveryStep> {
    if set.masters().is_empty() && set.replicas().is_empty() {
        return None; // No server has answered, so there is no candidate for master.
    }
    let data = describe_keys_and_replication_ids(&set.servers, set);
    let Some(master) = choose_master_that_preserves_data(set) else {
        return Some(RecoveryStep::without_command(format!(
            "{data}. Only you can tell which data is right: back up each server, then make the others replicas of the one whose data you keep"
        )));
    };
    let others = set.filter_servers(|server| {
        !std::ptr::eq(server, master) && (server.is_master() || (server.is_replica() && !server.is_replica_of(master)))
    });
    let views: Vec<SentinelViewOfMaster> =
        set.sentinel_views.iter().copied().filter(|view| !view.reports_as_master(master)).collect();
    if master.is_master() && others.is_empty() && views.is_empty() {
        return None;
    }
    let mut advice = format!("{data}. Make {} the only master", master.name);
    if let Some(blocker) = explain_why_promotion_commands_are_unsafe(set, master, &others) {
        return Some(RecoveryStep::without_command(format!("{advice}, after a backup of the others; {blocker}")));
    }

    // A master may still accept writes until the user runs the step, so even an empty master is backed up.
    let demoted: Vec<&RedisInstance> = others.iter().copied().filter(|other| other.is_master()).collect();
    let mut actions: Vec<RecoveryCommand> =
        demoted.iter().map(|server| RecoveryCommand::KeepCopy { of: server.endpoint.clone() }).collect();
    // Sentinels would revert the role change and gossip the old master to each other, so each of them first gets
    // `SENTINEL REMOVE` for the old master.
    actions.extend(
        views.iter().map(|view| view.sentinel.build_redis_command(&["SENTINEL", "REMOVE", view.master_name()])),
    );
    if master.is_replica() {
        actions.push(master.build_redis_command(&["REPLICAOF", "NO", "ONE"]));
    }
    if !others.is_empty() || !views.is_empty() {
        let Some(address) = master
            .address_known_to_peers()
            .filter(|_| others.iter().all(|other| other.address_known_to_peers().is_some()))
        else {
            return Some(RecoveryStep::without_command(format!("{advice}; `--live` finds the addresses for that")));
        };
        actions.extend(
            others
                .iter()
                .map(|other| other.build_redis_command(&["REPLICAOF", &address.host, &address.port.to_string()])),
        );
        for view in &views {
            actions.extend(build_sentinel_monitor_commands(*view, master, &address));
        }
    }
    if views.is_empty() {
        advice.push_str("; configure these roles too, or a restart undoes them and can lose keys");
    } else {
        advice.push_str(", and point the Sentinels at it; set their auth-user and scripts again if they had any");
    }
    let cure = RecoveryStep::new(advice, actions);
    Some(match demoted.as_slice() {
        [] if master.is_master() => cure,
        [] => cure.with_data_loss_warning(format!("writes that have not reached {} are dropped", master.name)),
        all => cure.with_data_loss_warning(format!(
            "the data of {} is saved as replaced-*.rdb, and then replaced",
            format_instance_names(all)
        )),
    })
}

/// Returns the reason why no command can safely make `new_master` the master; `None` if the commands are safe.
fn explain_why_promotion_commands_are_unsafe(
    set: &ServerSet,
    new_master: &RedisInstance,
    servers_to_repoint: &[&RedisInstance],
) -> Option<&'static str> {
    let lacks_directory = |server: &&RedisInstance| {
        server.is_master() && server.endpoint.console.as_ref().is_some_and(|console| console.directory.is_none())
    };
    if set.servers_and_sentinels().any(|member| member.declared_setup.is_operator_managed()) {
        Some("its operator sets the roles too, so read its log first, and stop it while you do that")
    } else if set.find_sentinel_that_reaches_foreign_sentinels().is_some() {
        Some("Sentinels outside the set would undo that, so separate them first")
    } else if new_master.declared_setup.is_follower && set.sentinel_views.is_empty() {
        Some("it always starts as a replica, so copy its data to the configured master afterwards")
    } else if !set.sentinel_views.is_empty() && new_master.announced.text("replica-announce-port").is_none() {
        Some("use the address that it announces, which the audit can't read without CONFIG GET")
    } else if servers_to_repoint.iter().any(lacks_directory) {
        Some("the audit can't tell in which directory to keep a copy")
    } else {
        None
    }
}

fn build_sentinel_monitor_commands(
    view: SentinelViewOfMaster,
    master: &RedisInstance,
    address: &HostPort,
) -> Vec<RecoveryCommand> {
    let (name, port) = (view.master_name(), address.port.to_string());
    let mut actions = vec![view.sentinel.build_redis_command(&[
        "SENTINEL",
        "MONITOR",
        name,
        &address.host,
        &port,
        view.master_field_text("quorum"),
    ])];
    if master.endpoint.needs_password {
        actions.extend(build_sentinel_auth_pass_commands(view, master));
    }
    let mut settings = Vec::new();
    for (setting, default) in SENTINEL_SETTINGS {
        if let Some(value) = view.fields.text(setting).filter(|value| *value != default) {
            settings.extend([setting, value]);
        }
    }
    if !settings.is_empty() {
        actions.push(view.sentinel.build_redis_command(&[vec!["SENTINEL", "SET", name], settings].concat()));
    }
    actions
}

pub(super) fn build_sentinel_auth_pass_commands(
    view: SentinelViewOfMaster,
    master: &RedisInstance,
) -> Vec<RecoveryCommand> {
    let mut actions = vec![RecoveryCommand::SendPassword {
        to: view.sentinel.endpoint.clone(),
        words: to_strings(&["SENTINEL", "SET", view.master_name(), "auth-pass"]),
        of: Box::new(master.endpoint.clone()),
    }];
    // A Redis 6 Sentinel keeps its existing connection, and would never send the new password without a reset.
    if view.sentinel.info_text("redis_version").starts_with("6.") {
        actions.push(view.sentinel.build_redis_command(&["SENTINEL", "RESET", view.master_name()]));
    }
    actions
}
