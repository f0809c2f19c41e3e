//! Runs all checks on each set of servers, and takes the worst diagnosis as the set's verdict.

use std::collections::{BTreeMap, BTreeSet};

use super::grouping::group_into_server_sets;
use super::member::{QueryOutcome, RedisInstance, format_instance_names};
use super::server_index::{ServerIndex, ServerKey};
use super::sets::ServerSet;
use super::verdict::{Diagnosis, ServerSetVerdict, ServingState};
use super::{cluster, replication, sentinels, server, services};
use crate::kubernetes::ObjectRef;
use crate::rules::OutageCause;
use crate::workload::ADDRESS_ONLY_KIND;

/// Returns the verdict of each set of servers, keyed by the set's main workload, which is preferably the one with the
/// master. A workload with several sets, such as Sentinels that monitor several unknown masters, gets the worst
/// verdict.
pub(crate) fn diagnose_server_sets_by_main_workload(
    instances: &[RedisInstance],
) -> BTreeMap<ObjectRef, ServerSetVerdict> {
    let mut by_namespace: BTreeMap<&str, Vec<&RedisInstance>> = BTreeMap::new();
    for instance in instances {
        by_namespace.entry(&instance.declared_setup.object.namespace).or_default().push(instance);
    }
    let bare_masters: Vec<&RedisInstance> = instances.iter().filter(|instance| is_bare_master(instance)).collect();
    let bare_index = ServerIndex::new(&bare_masters);
    let mut verdicts: BTreeMap<ObjectRef, ServerSetVerdict> = BTreeMap::new();
    for set in by_namespace.values().flat_map(|instances| group_into_server_sets(instances)) {
        let lead = set.servers_and_sentinels().min_by_key(|instance| {
            (
                instance.is_sentinel,
                !instance.declared_setup.must_one_of_own_servers_be_master(),
                instance.declared_setup.master_hosts.len(),
            )
        });
        let Some(workload) = lead.map(|lead| lead.declared_setup.object.clone()) else { continue };
        let mut diagnosis = find_worst_diagnosis_of_server_set(&set);
        if diagnosis.state == ServingState::Serving {
            diagnosis = diagnose_possible_split(&set, &bare_masters, &bare_index).unwrap_or(diagnosis);
        }
        if let Some(verdict) = verdicts.get_mut(&workload) {
            verdict.replace_diagnosis_if_worse(&diagnosis);
            continue;
        }
        let mut others: BTreeSet<ObjectRef> =
            set.servers_and_sentinels().map(|instance| instance.declared_setup.object.clone()).collect();
        others.remove(&workload);
        verdicts
            .insert(workload.clone(), ServerSetVerdict { workload, others: others.into_iter().collect(), diagnosis });
    }
    verdicts
}

/// Returns true for a master whose address names no workload.
fn is_bare_master(instance: &RedisInstance) -> bool {
    instance.is_master() && instance.declared_setup.object.kind == ADDRESS_ONLY_KIND
}

/// Diagnoses a set of bare addresses from which another master may have split off. That is no proved outage: only a
/// workload tells a split from servers that were parted on purpose.
fn diagnose_possible_split<'a>(
    set: &ServerSet<'a>,
    bare_masters: &[&'a RedisInstance],
    index: &ServerIndex<'a>,
) -> Option<Diagnosis> {
    let own = set.servers.iter().copied().find(|server| is_bare_master(server))?;
    let suspects = if own.info_number("cluster_enabled") == 1 {
        cluster::list_possible_lost_masters(set, bare_masters)
    } else {
        let related = index.find(own.list_replication_ids().into_iter().map(ServerKey::ReplicationId));
        related.into_iter().filter_map(|position| bare_masters.get(position).copied()).collect()
    };
    let is_in_set = |other: &RedisInstance| {
        set.servers.iter().any(|server| server.info_text("run_id") == other.info_text("run_id"))
    };
    let other = suspects.into_iter().find(|other| !is_in_set(other))?;
    Some(Diagnosis::unknown(format!(
        "{} may have split from {}; if they belong together, name their workload: NAMESPACE/NAME=HOST:PORT",
        other.name, own.name
    )))
}

/// Returns the worst diagnosis of a set. Among equally bad diagnoses the first wins, so causes are checked before
/// effects.
fn find_worst_diagnosis_of_server_set(set: &ServerSet) -> Diagnosis {
    let is_cluster = set.servers.iter().any(|server| server.info_number("cluster_enabled") == 1);
    let masters = set.masters();
    let has_masters =
        if is_cluster { cluster::have_all_cluster_masters_answered_or_run_elsewhere(set) } else { !masters.is_empty() };
    let mut diagnoses = server::diagnose_instances_rejecting_clients(set, has_masters);
    diagnoses.extend(services::diagnose_blocking_network_policy(set));
    if is_cluster {
        diagnoses.extend(cluster::diagnose_cluster_slots_and_membership(set));
        diagnoses.extend(masters.iter().filter_map(|master| server::diagnose_refused_writes(set, master)));
    } else {
        diagnoses.extend(diagnose_non_cluster_set(set));
    }
    if let Some(down) = set.servers_and_sentinels().find(|member| member.response == QueryOutcome::Down && has_masters)
    {
        diagnoses.push(Diagnosis::degraded(OutageCause::ServerDown, format!("{} is not running", down.name)));
    }
    diagnoses.extend(sentinels::diagnose_all_sentinels_down_if_clients_need_them(set));
    diagnoses.extend(server::diagnose_unresponsive_server(set, has_masters));
    for member in set.servers_and_sentinels() {
        if let QueryOutcome::NotQueried(needs) = &member.response {
            diagnoses.push(Diagnosis::unknown(format!("a verdict requires {needs}")));
        }
    }
    diagnoses.into_iter().min_by_key(|diagnosis| diagnosis.state).unwrap_or_else(|| match masters.as_slice() {
        [] => Diagnosis::unknown("its master was not asked"),
        _ if is_cluster => Diagnosis::serving("every slot has a master".to_owned()),
        [only] => Diagnosis::serving(format!("{} takes writes", only.name)),
        all => Diagnosis::serving(format!("{} take writes, each for its own data", format_instance_names(all))),
    })
}

fn diagnose_non_cluster_set(set: &ServerSet) -> Vec<Diagnosis> {
    let mut roles = Vec::from_iter(sentinels::diagnose_master_reported_down(set));
    roles.extend(replication::diagnose_missing_or_multiple_masters(set));
    roles.extend(sentinels::diagnose_sentinel_reporting_wrong_master(set));
    roles.extend(services::diagnose_writes_not_routed_to_master(set));
    let masters = set.masters();
    let links = replication::diagnose_disconnected_replica(set);
    let is_in_order = roles.is_empty() && links.is_none() && !masters.is_empty();

    let mut diagnoses = Vec::from_iter(sentinels::diagnose_sentinels_merged_with_another_set(set));
    diagnoses.extend(sentinels::diagnose_tilt_mode(set));
    let writes = masters.iter().filter_map(|master| server::diagnose_refused_writes(set, master));
    if !is_in_order && sentinels::is_failover_in_progress(set) {
        diagnoses.push(Diagnosis::unknown("a failover is in progress"));
        diagnoses.extend(writes.filter(|diagnosis| diagnosis.fault != Some(OutageCause::TooFewReplicas)));
        return diagnoses;
    }
    // A master that refuses writes often makes its Pod unready and Sentinels report it down. So with a single master,
    // the refused writes are listed first, as the cause.
    if masters.len() == 1 {
        diagnoses.extend(writes.chain(roles));
    } else {
        diagnoses.extend(roles.into_iter().chain(writes));
    }
    if let Some(link) = links {
        for effect in diagnoses.iter_mut().filter(|diagnosis| diagnosis.fault == Some(OutageCause::TooFewReplicas)) {
            effect.message = format!("{}; {}", effect.message, link.message);
            effect.witness.clone_from(&link.witness);
        }
        diagnoses.push(link);
    }
    diagnoses.extend(sentinels::diagnose_missing_quorum(set));
    diagnoses
}
