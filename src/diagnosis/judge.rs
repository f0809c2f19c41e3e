//! Runs all checks on each set of servers, and takes the worst diagnosis as the set's verdict.

use std::collections::{BTreeMap, BTreeSet};

use super::member::{Member, Response, name_all};
use super::sets::{ServerSet, group};
use super::verdict::{Diagnosis, Verdict};
use super::{cluster, replication, sentinels, server, services};
use crate::kubernetes::ObjectRef;
use crate::rules::OutageCause;

/// Returns the verdict of each set of servers, by the set's main workload. A workload with several sets, such as
/// Sentinels that monitor several unknown masters, gets the worst verdict.
pub(crate) fn judge_sets(members: &[Member]) -> BTreeMap<ObjectRef, Verdict> {
    let mut by_namespace: BTreeMap<&str, Vec<&Member>> = BTreeMap::new();
    for member in members {
        by_namespace.entry(&member.shape.object.namespace).or_default().push(member);
    }
    let mut verdicts: BTreeMap<ObjectRef, Verdict> = BTreeMap::new();
    for set in by_namespace.values().flat_map(|members| group(members)) {
        let lead = set
            .members()
            .min_by_key(|member| (member.is_sentinel, !member.shape.holds_master(), member.shape.upstreams.len()));
        let Some(workload) = lead.map(|lead| lead.shape.object.clone()) else { continue };
        let diagnosis = diagnose(&set);
        if let Some(verdict) = verdicts.get_mut(&workload) {
            verdict.worsen(&diagnosis);
            continue;
        }
        let mut others: BTreeSet<ObjectRef> = set.members().map(|member| member.shape.object.clone()).collect();
        others.remove(&workload);
        verdicts.insert(workload.clone(), Verdict { workload, others: others.into_iter().collect(), diagnosis });
    }
    verdicts
}

/// Returns the worst diagnosis of a set. Among equally bad diagnoses the first wins, so causes are checked before
/// effects.
fn diagnose(set: &ServerSet) -> Diagnosis {
    let is_cluster = set.servers.iter().any(|server| server.number("cluster_enabled") == 1);
    let masters = set.masters();
    let has_masters = if is_cluster { cluster::has_all_masters(set) } else { !masters.is_empty() };
    let mut diagnoses = server::check_blocked(set, has_masters);
    diagnoses.extend(services::check_policies(set));
    if is_cluster {
        diagnoses.extend(cluster::check(set));
        diagnoses.extend(masters.iter().filter_map(|master| server::check_writes(set, master)));
    } else {
        diagnoses.extend(check_replicated(set));
    }
    if let Some(down) = set.members().find(|member| member.response == Response::Down && has_masters) {
        diagnoses.push(Diagnosis::degraded(OutageCause::ServerDown, format!("{} is not running", down.name)));
    }
    diagnoses.extend(sentinels::check_down(set));
    diagnoses.extend(server::check_silent(set, has_masters));
    for member in set.members() {
        if let Response::Unasked(needs) = &member.response {
            diagnoses.push(Diagnosis::unknown(format!("a verdict requires {needs}")));
        }
    }
    diagnoses.into_iter().min_by_key(|diagnosis| diagnosis.state).unwrap_or_else(|| match masters.as_slice() {
        [] => Diagnosis::unknown("its master was not asked"),
        _ if is_cluster => Diagnosis::serving("every slot has a master".to_owned()),
        [only] => Diagnosis::serving(format!("{} takes writes", only.name)),
        all => Diagnosis::serving(format!("{} take writes, each for its own data", name_all(all))),
    })
}

fn check_replicated(set: &ServerSet) -> Vec<Diagnosis> {
    let mut roles = Vec::from_iter(sentinels::check_master(set));
    roles.extend(replication::check_masters(set));
    roles.extend(sentinels::check_agreement(set));
    roles.extend(services::check(set));
    let masters = set.masters();
    let links = replication::check_replicas(set);
    let is_in_order = roles.is_empty() && links.is_none() && !masters.is_empty();

    let mut diagnoses = Vec::from_iter(sentinels::check_merged(set));
    diagnoses.extend(sentinels::check_tilt(set));
    let writes = masters.iter().filter_map(|master| server::check_writes(set, master));
    if !is_in_order && sentinels::is_failing_over(set) {
        diagnoses.push(Diagnosis::unknown("a failover is in progress"));
        diagnoses.extend(writes.filter(|diagnosis| diagnosis.fault != Some(OutageCause::TooFewReplicas)));
        return diagnoses;
    }
    // A master that refuses writes often makes its Pod unready and Sentinels report it down, so the refusal comes
    // first.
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
    diagnoses.extend(sentinels::check_quorum(set));
    diagnoses
}
