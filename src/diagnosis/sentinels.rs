//! Checks that the Sentinels of a set of servers report the right master, and are able to fail over.

use super::cure::{RecoveryCommand, RecoveryStep};
use super::history::have_same_replication_id;
use super::member::{QueryOutcome, RedisInstance, format_instance_names};
use super::replication::{build_sentinel_auth_pass_commands, plan_making_one_server_the_only_master};
use super::services::do_clients_depend_on_sentinels;
use super::sets::{ExcessSentinels, SentinelViewOfMaster, ServerSet};
use super::verdict::Diagnosis;
use crate::kubernetes::quote_for_shell;
use crate::rules::OutageCause;
use crate::workload::Topology;

/// The time that Sentinels need to elect a leader and promote a replica, once they consider the master down.
const ELECTION_MILLISECONDS: u64 = 15_000;
/// The time within which Sentinels give a server its new role. They poll `INFO` every ten seconds, and then wait eight
/// more seconds.
const ROLE_CHANGE_SECONDS: u64 = 30;
/// The time for which a Sentinel stays in tilt mode after a stall.
const TILT_SECONDS: u64 = 30;
/// The time allowed for a failover by Sentinels that were not queried: twice the default `down-after-milliseconds`.
const UNSEEN_FAILOVER_SECONDS: u64 = 60;

/// Returns true while a failover is in progress, during which wrong roles are expected to be corrected automatically.
pub(super) fn is_failover_in_progress(set: &ServerSet) -> bool {
    let mut states = set.servers.iter().map(|server| server.info_text("master_failover_state"));
    if states.any(|state| matches!(state, "waiting-for-sync" | "failover-in-progress")) {
        return true;
    }
    if set.sentinel_views.is_empty() {
        let is_recent = |server: &&RedisInstance| {
            server.seconds_since_master_link_down().is_some_and(|seconds| seconds < UNSEEN_FAILOVER_SECONDS)
        };
        return set.masters().is_empty()
            && set.servers.iter().any(|server| server.declared_setup.topology == Topology::Sentinel)
            && set.servers.iter().any(is_recent);
    }
    set.sentinel_views
        .iter()
        .any(|view| !is_in_tilt_mode(view.sentinel) && is_sentinel_in_or_near_a_failover(set, *view))
}

fn is_sentinel_in_or_near_a_failover(set: &ServerSet, view: SentinelViewOfMaster) -> bool {
    if view.master_field_text("failover-state") == "reconf_slaves" {
        return true;
    }
    if view.master_has_flag("s_down") {
        return may_have_promotable_replica(set, view)
            && !lacks_quorum(view)
            && view.master_field_number("s-down-time") < ELECTION_MILLISECONDS;
    }
    let masters = set.masters();
    let has_switched = view.master_field_number("config-epoch") > 0
        && view.master_field_number("role-reported-time") < ROLE_CHANGE_SECONDS * 1000;
    let is_missing = view.master_has_flag("disconnected") || (masters.is_empty() && !set.stopped_servers().is_empty());
    let awaits_replica = masters.iter().any(|server| {
        view.reports_as_master(server)
            && server.info_number("connected_slaves") < view.master_field_number("num-slaves")
    });
    let has_returned = masters
        .iter()
        .any(|server| !view.reports_as_master(server) && server.info_number("uptime_in_seconds") < ROLE_CHANGE_SECONDS);
    view.master_has_flag("failover_in_progress")
        || has_switched
        || (is_missing && may_have_promotable_replica(set, view))
        || (awaits_replica && has_returned)
}

/// Returns true unless the Sentinel is known to have no replica that it could promote.
fn may_have_promotable_replica(set: &ServerSet, view: SentinelViewOfMaster) -> bool {
    let is_candidate = |server: &&RedisInstance| {
        server.response != QueryOutcome::Down
            && server.info_text("slave_priority") != "0"
            && !view.reports_as_master(server)
    };
    view.master_field_number("num-slaves") > 0 && (set.servers.is_empty() || set.servers.iter().any(is_candidate))
}

fn lacks_quorum(view: SentinelViewOfMaster) -> bool {
    view.master_field_text("ckquorum").starts_with("NOQUORUM")
}

fn is_in_tilt_mode(sentinel: &RedisInstance) -> bool {
    sentinel.info_number("sentinel_tilt") == 1
}

pub(super) fn diagnose_tilt_mode(set: &ServerSet) -> Option<Diagnosis> {
    let tilted: Vec<&RedisInstance> =
        set.sentinels.iter().copied().filter(|sentinel| is_in_tilt_mode(sentinel)).collect();
    let first = tilted.first()?;
    let is_stuck = set.masters().is_empty()
        && !set.sentinel_views.is_empty()
        && set.sentinel_views.iter().all(|view| is_in_tilt_mode(view.sentinel) && view.master_has_flag("disconnected"));
    let effect = if is_stuck { "the dead master is not replaced" } else { "it takes no part in a failover" };
    let message = format!("Sentinel is in tilt mode on {}, so {effect}", format_instance_names(&tilted));
    let advice = "wait: tilt ends 30 seconds after the last stall; if it goes on, look for slow DNS, a CPU limit or a jumping clock";
    let wait = RecoveryCommand::WaitWhile { on: first.endpoint.clone(), line: "sentinel_tilt:1" };
    // Slow DNS for the dead master's name renews the tilt without end.
    let has_outlasted_tilt =
        set.replicas().iter().any(|replica| replica.seconds_since_master_link_down() > Some(TILT_SECONDS));
    let replacement = match set.sentinel_views.first() {
        Some(view) if is_stuck && has_outlasted_tilt => plan_dead_master_replacement(set, *view, false),
        _ => None,
    };
    Some(
        Diagnosis::outage(OutageCause::Tilt, message)
            .soften_to_degraded_if(!is_stuck)
            .with_recovery_step(replacement.unwrap_or_else(|| RecoveryStep::new(advice, vec![wait]))),
    )
}

/// Diagnoses the Sentinels that consider their master down (`s_down`); `None` if no Sentinel does.
pub(super) fn diagnose_master_reported_down(set: &ServerSet) -> Option<Diagnosis> {
    let down: Vec<SentinelViewOfMaster> =
        set.sentinel_views.iter().copied().filter(|view| view.master_has_flag("s_down")).collect();
    let view = *down.first()?;
    let other_sentinels_reach_master = set
        .sentinel_views
        .iter()
        .any(|other| other.master_name() == view.master_name() && !other.master_has_flag("s_down"));
    let sentinels = format_instance_names(&down.iter().map(|view| view.sentinel).collect::<Vec<_>>());
    if let Some(master) = set.masters().into_iter().find(|master| view.reports_as_master(master)) {
        let cure = if master.endpoint.needs_password {
            let actions = down
                .iter()
                .filter(|view| view.reports_as_master(master))
                .flat_map(|view| build_sentinel_auth_pass_commands(*view, master))
                .collect();
            RecoveryStep::new(
                "give the Sentinels the master's password, here and in their configuration; if they have it, check the network",
                actions,
            )
        } else {
            RecoveryStep::new(
                "check the network and the password between them",
                vec![view.sentinel.build_kubectl_logs_or_else_info_command()],
            )
        };
        let message = format!("{} runs, but Sentinel on {sentinels} tells clients that it is down", master.name);
        return Some(
            Diagnosis::outage(OutageCause::SentinelsCutOff, message)
                .soften_to_degraded_if(other_sentinels_reach_master)
                .with_recovery_step(cure),
        );
    }
    let mut message =
        format!("Sentinel on {sentinels} names the master {}, which is down", view.format_master_address());
    if let [master] = set.masters().as_slice()
        && !set.sentinel_views.iter().any(|view| view.reports_as_master(master))
    {
        message = format!("{message}; no Sentinel watches the master {}", master.name);
    }
    let diagnosis =
        Diagnosis::outage(OutageCause::DeadMaster, message).soften_to_degraded_if(other_sentinels_reach_master);
    Some(Diagnosis { cure: plan_dead_master_replacement(set, view, other_sentinels_reach_master), ..diagnosis })
}

fn plan_dead_master_replacement(
    set: &ServerSet,
    view: SentinelViewOfMaster,
    other_sentinels_reach_master: bool,
) -> Option<RecoveryStep> {
    let replicas = set.replicas();
    // Only disconnected replicas prove that the master is gone, and not merely unreachable for the Sentinels and the
    // audit.
    let is_gone = !other_sentinels_reach_master
        && set.masters().is_empty()
        && !replicas.is_empty()
        && !replicas.iter().any(|replica| replica.is_master_link_up());
    // Sentinel compares offsets even across replication histories, and would promote a replica that has never synced.
    let is_comparable = have_same_replication_id(&replicas)
        && !replicas.iter().any(|replica| replica.answers.is_replica_that_never_reached_its_master());
    if is_gone
        && is_comparable
        && lacks_quorum(view)
        && !is_in_tilt_mode(view.sentinel)
        && may_have_promotable_replica(set, view)
        && !set.have_all_servers_answered()
    {
        let failover =
            RecoveryCommand::FailOver { sentinel: view.sentinel.endpoint.clone(), name: view.master_name().to_owned() };
        let cure = RecoveryStep::new("fail over without the missing Sentinels", vec![failover]);
        return Some(cure.with_data_loss_warning("writes that have not reached the replica are dropped"));
    }
    if set.masters().is_empty() && !set.stopped_servers().is_empty() {
        return None; // The stopped Pod would come back as a second master.
    }
    let is_safe = !set.masters().is_empty()
        || set.have_all_servers_answered()
        || (is_gone && replicas.len() + 1 == set.servers.len());
    let cure = if is_safe && !set.has_several_sentinel_master_names() {
        plan_making_one_server_the_only_master(set)
    } else {
        None
    };
    let advice = if set.servers.is_empty() {
        "start that server again, or audit the Sentinels together with their servers to choose another"
    } else {
        "start that server again, or make all servers answer the audit, so that it can choose another"
    };
    let cure = cure.or_else(|| advise_pointing_sentinels_at_unmonitored_master(set, view));
    Some(
        cure.unwrap_or_else(|| {
            RecoveryStep::new(advice, vec![view.sentinel.build_kubectl_logs_or_else_info_command()])
        }),
    )
}

/// Returns advice that lists the masters that no Sentinel monitors; `None` if there are none. There is no proof that
/// the set's Sentinels belong to any of those masters, so the user has to decide.
fn advise_pointing_sentinels_at_unmonitored_master(
    set: &ServerSet,
    view: SentinelViewOfMaster,
) -> Option<RecoveryStep> {
    let (candidates, address) = match &*set.unmonitored_masters {
        [] => return None,
        [only] => (
            format!("the master {} of {}; if it is theirs", only.name, only.declared_setup.object),
            only.address_known_to_peers(),
        ),
        all => (format!("the masters {}; if one is theirs", format_instance_names(all)), None),
    };
    let address = address.map_or_else(|| "IP PORT".to_owned(), |address| format!("{} {}", address.host, address.port));
    let (name, quorum) = (quote_for_shell(view.master_name()), view.master_field_number("quorum"));
    Some(RecoveryStep::without_command(format!(
        "no Sentinel watches {candidates}, run `SENTINEL REMOVE {name}` and `SENTINEL MONITOR {name} {address} {quorum}` on each \
         Sentinel, and set their auth-pass and timeouts again; otherwise start the server that they name"
    )))
}

/// Diagnoses a Sentinel that sends clients to a server that is not the master.
pub(super) fn diagnose_sentinel_reporting_wrong_master(set: &ServerSet) -> Option<Diagnosis> {
    let mut views = set.sentinel_views.clone();
    views.retain(|view| {
        !view.master_has_flag("s_down")
            && !view.master_field_text("runid").is_empty()
            && !view.sentinel.answers.has_uptime_under_ten_seconds()
    });
    if set.has_several_sentinel_master_names() {
        return None;
    }
    let first = *views.first()?;
    let (wrong, truth, cure) = match set.masters().as_slice() {
        [master] if !master.answers.has_uptime_under_ten_seconds() => {
            let wrong = views.iter().find(|view| !view.reports_as_master(master))?;
            (
                wrong,
                format!("the master is {}", master.name),
                plan_making_one_server_the_only_master(set).filter(|_| set.unqueried_servers().is_empty()),
            )
        }
        [] => {
            let wrong = views.iter().find(|view| {
                view.master_field_text("runid") != first.master_field_text("runid")
                    && view.master_address() != first.master_address()
            })?;
            (wrong, format!("that on {} names {}", first.sentinel.name, first.format_master_address()), None)
        }
        _ => return None,
    };
    let advice = "audit the Sentinels together with all their servers, to choose one master";
    let cure = cure
        .unwrap_or_else(|| RecoveryStep::new(advice, vec![wrong.sentinel.build_kubectl_logs_or_else_info_command()]));
    let message =
        format!("Sentinel on {} sends clients to {}, but {truth}", wrong.sentinel.name, wrong.format_master_address());
    Some(Diagnosis::outage(OutageCause::SentinelsDisagree, message).with_recovery_step(cure))
}

/// Diagnoses Sentinels that have merged with the Sentinels of another set. Each group then reconfigures the other's
/// servers.
pub(super) fn diagnose_sentinels_merged_with_another_set(set: &ServerSet) -> Option<Diagnosis> {
    let ExcessSentinels { watch, usable, expected } = set.find_sentinel_that_reaches_foreign_sentinels()?;
    let message = format!(
        "Sentinel on {} reaches {usable} Sentinels, of which only {expected} belong to the set",
        watch.sentinel.name
    );
    let advice = "back up the master, since the others may replace its data; then give each set its own master name and password, and run SENTINEL RESET";
    let cure = RecoveryStep::new(
        advice,
        vec![watch.sentinel.build_redis_command(&["SENTINEL", "SENTINELS", watch.master_name()])],
    );
    Some(Diagnosis::degraded(OutageCause::ForeignSentinels, message).with_recovery_step(cure))
}

/// Diagnoses a set whose clients depend on Sentinel while no Sentinel is running.
pub(super) fn diagnose_all_sentinels_down_if_clients_need_them(set: &ServerSet) -> Option<Diagnosis> {
    let first = set.sentinels.first()?;
    if set.sentinels.iter().any(|sentinel| sentinel.response != QueryOutcome::Down)
        || !do_clients_depend_on_sentinels(set)
    {
        return None;
    }
    let diagnosis =
        Diagnosis::outage(OutageCause::ServerDown, "no Sentinel is running, so clients can't find the master");
    if set.servers.iter().all(|server| server.declared_setup.object == first.declared_setup.object) {
        return Some(diagnosis);
    }
    Some(diagnosis.with_recovery_step(RecoveryStep::without_command(format!(
        "start the Sentinels of {}",
        first.declared_setup.object
    ))))
}

pub(super) fn diagnose_missing_quorum(set: &ServerSet) -> Option<Diagnosis> {
    for sentinel in set.sentinels.iter().filter(|sentinel| {
        sentinel.response == QueryOutcome::Answered && !sentinel.answers.has_uptime_under_ten_seconds()
    }) {
        let problem = if sentinel.answers.masters.is_empty() {
            "monitors no master"
        } else if set.sentinel_views.iter().any(|watch| std::ptr::eq(watch.sentinel, *sentinel) && lacks_quorum(*watch))
        {
            "reaches too few others"
        } else {
            continue;
        };
        let message = format!("Sentinel on {} {problem}, so it can't fail over", sentinel.name);
        let cure = RecoveryStep::new(
            "make all Sentinels run, monitor the master and reach each other",
            vec![sentinel.build_kubectl_logs_or_else_info_command()],
        );
        return Some(Diagnosis::degraded(OutageCause::NoQuorum, message).with_recovery_step(cure));
    }
    None
}
