//! Caches the findings of each workload of a cluster until an object that they depend on changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::changes::PreviousClusterState;
use super::findings::{ClusterFindings, FindingCountKey};
use super::judgement::{CachedJudgement, JudgedRedis};
use super::live_findings::LiveFindingDebouncer;
use super::live_rounds::LiveQueryRound;
use super::objects::WatchedClusterSnapshot;
use super::report_object::report_name_for_workload;
use crate::audit::outages::MonitoredWorkload;
use crate::kubernetes::{Inventory, Kind, ObjectRef, is_being_deleted};
use crate::live::WorkloadQuery;
use crate::manifests::{ManifestSet, map_in_parallel};
use crate::policy::{Policies, WebhookNamespaceSelectors};
use crate::workload::{Peer, Ties, find_ties};

/// The cached results of judging each workload of a cluster.
#[derive(Default)]
pub(super) struct ClusterFindingsCache {
    previous_state: PreviousClusterState,
    /// The namespaces that the admission webhook covered at the previous audit pass.
    reach: WebhookNamespaceSelectors,
    workloads: BTreeMap<ObjectRef, CachedJudgement>,
    /// The links of workloads to Sentinels in other workloads, for each object that has any.
    sentinel_ties: BTreeMap<ObjectRef, Vec<Ties>>,
    /// The latest replies of running Redis servers; `None` if the servers are not queried.
    round: Option<Arc<LiveQueryRound>>,
    /// The history of each workload's findings from running servers. It is kept when the workload is judged again.
    live: BTreeMap<ObjectRef, LiveFindingDebouncer>,
    /// The workloads whose status lacked ready Pods at the last audit pass.
    pub(super) suspects: Vec<MonitoredWorkload>,
    /// The namespaces that are being deleted. Pods that stop there are not an outage.
    terminating_namespaces: BTreeSet<String>,
}

/// The objects and policies of one audit pass.
struct AuditPassInput<'a> {
    /// The objects that may be Redis workloads.
    candidates: BTreeMap<ObjectRef, Arc<Value>>,
    cluster: ManifestSet,
    policies: &'a Policies,
}

impl ClusterFindingsCache {
    /// Stores the latest replies of running servers. A new round makes the next audit pass judge each Redis workload
    /// again.
    pub(super) fn set_live_query_round(&mut self, round: Option<Arc<LiveQueryRound>>) {
        if self.round.as_ref().map(|round| round.number) != round.as_ref().map(|round| round.number) {
            self.workloads.retain(|_, cached| cached.redis.is_none());
        }
        self.round = round;
    }

    /// Lists the queries to send to running Redis servers in the next round.
    pub(super) fn list_live_queries(&self) -> Vec<WorkloadQuery> {
        self.iter_redis_outside_terminating_namespaces().flat_map(|(_, redis)| &redis.queries).cloned().collect()
    }

    /// Runs one audit pass and returns the cluster's findings. Only the workloads affected by changes since the
    /// previous pass are judged. The first pass, and a pass after a policy change, use all CPUs for a while.
    pub(super) fn run_audit_pass(&mut self, cluster: WatchedClusterSnapshot, policies: &Policies) -> ClusterFindings {
        let WatchedClusterSnapshot { objects, unread, unseen, reach } = cluster;
        if reach != self.reach {
            self.workloads.clear();
            self.reach = reach;
        }
        let mut changes = self.previous_state.replace_objects_and_diff(&objects, &unseen);
        let candidates = index_workload_objects_by_name(&objects);
        let count = objects.len();
        let input =
            AuditPassInput { candidates, cluster: ManifestSet::from_cluster_objects(objects, count, unseen), policies };
        self.previous_state.replace_clients_and_diff(&input.cluster, &mut changes);
        self.workloads
            .retain(|name, cached| input.candidates.contains_key(name) && !cached.is_stale(&changes, policies.now));
        self.live.retain(|name, _| input.candidates.contains_key(name));
        let unjudged = input.candidates.keys().filter(|name| !self.workloads.contains_key(*name));
        self.judge_and_cache_workloads(&input, unjudged.cloned().collect());
        // Which Sentinels monitor which servers is known only after all workloads are read, so the few monitored
        // workloads are judged a second time.
        self.sentinel_ties = self.find_sentinel_links(&input);
        self.judge_and_cache_workloads(&input, self.list_workloads_with_changed_sentinel_links());
        let terminating = input.cluster.objects_of_kind("Namespace").filter(|namespace| is_being_deleted(namespace));
        self.terminating_namespaces = terminating.map(|namespace| ObjectRef::of(namespace).name).collect();
        self.suspects = self.list_workloads_lacking_ready_pods(&input);
        let mut findings = self.collect_cluster_findings();
        // Reports name their workload's kind without its API group. So if only Kruise's StatefulSets are unreadable,
        // the stale reports of all other StatefulSets must still be deleted.
        for (kind, _) in unread
            .iter()
            .filter(|(kind, _)| kind.can_have_findings() && !kind.is_shadowed_by_same_name_in_kinds_table())
        {
            findings.unread_kinds.insert(kind.name);
        }
        if !unread.is_empty() {
            let undecided = self.workloads.iter().filter(|(_, cached)| cached.redis.is_none());
            findings.undecided_reports =
                undecided.map(|(name, _)| (name.namespace.clone(), report_name_for_workload(name))).collect();
        }
        findings
    }

    fn judge_and_cache_workloads(&mut self, input: &AuditPassInput, names: Vec<ObjectRef>) {
        let judged = map_in_parallel(&names, |name| {
            let object = input.candidates.get(name)?;
            let ties = self.sentinel_ties.get(name).map_or(&[] as &[Ties], Vec::as_slice);
            let mut history = self.live.get(name).cloned().unwrap_or_default();
            let live = self.round.as_deref().map(|round| (round, &mut history));
            let judgement =
                CachedJudgement::judge_object(object, ties, &input.cluster, input.policies, &self.reach, live);
            Some((judgement, history))
        });
        for (name, judged) in names.into_iter().zip(judged) {
            let Some((judgement, history)) = judged else { continue };
            if self.round.is_some() && judgement.redis.is_some() {
                self.live.insert(name.clone(), history);
            }
            self.workloads.insert(name, judgement);
        }
    }

    fn iter_redis_workloads(&self) -> impl Iterator<Item = (&ObjectRef, &JudgedRedis)> {
        self.workloads.iter().filter_map(|(name, cached)| Some((name, cached.redis.as_ref()?)))
    }

    fn iter_redis_outside_terminating_namespaces(&self) -> impl Iterator<Item = (&ObjectRef, &JudgedRedis)> {
        self.iter_redis_workloads().filter(|(name, _)| !self.terminating_namespaces.contains(&name.namespace))
    }

    fn list_workloads_lacking_ready_pods(&self, input: &AuditPassInput) -> Vec<MonitoredWorkload> {
        let mut suspects = Vec::new();
        for (name, redis) in self.iter_redis_outside_terminating_namespaces() {
            let Some(resource) = input.candidates.get(name) else { continue };
            for (_, workload) in &redis.peers {
                suspects.extend(
                    MonitoredWorkload::new(resource, workload, &input.cluster)
                        .filter(MonitoredWorkload::may_lack_ready_pods),
                );
            }
        }
        suspects
    }

    fn find_sentinel_links(&self, input: &AuditPassInput) -> BTreeMap<ObjectRef, Vec<Ties>> {
        let peer_objects: Vec<&(Peer, Arc<Value>)> =
            self.iter_redis_workloads().flat_map(|(_, redis)| &redis.peers).collect();
        let peers: Vec<Peer> = peer_objects.iter().map(|(peer, _)| peer.clone()).collect();
        let cluster: &dyn Inventory = &input.cluster;
        let sources: Vec<_> = peer_objects.iter().map(|(_, object)| (&**object, cluster)).collect();
        let ties = find_ties(&peers, &sources, |_, _| true);
        let (mut ties, mut tied) = (ties.into_iter(), BTreeMap::new());
        for (name, redis) in self.iter_redis_workloads() {
            let own: Vec<Ties> = ties.by_ref().take(redis.peers.len()).collect();
            if own.iter().any(|ties| *ties != Ties::default()) {
                tied.insert(name.clone(), own);
            }
        }
        tied
    }

    /// Lists the workloads whose links to Sentinels have changed since they were judged.
    fn list_workloads_with_changed_sentinel_links(&self) -> Vec<ObjectRef> {
        let no_ties = Vec::new();
        let outdated = self
            .iter_redis_workloads()
            .filter(|(name, redis)| redis.sentinel_ties != *self.sentinel_ties.get(*name).unwrap_or(&no_ties));
        outdated.map(|(name, _)| name.clone()).collect()
    }

    fn collect_cluster_findings(&self) -> ClusterFindings {
        let mut findings = ClusterFindings::default();
        for (name, redis) in self.iter_redis_workloads() {
            findings.workloads += redis.peers.len();
            for ((severity, rule), count) in &redis.counts {
                let kind =
                    FindingCountKey { severity: *severity, rule: rule.clone(), namespace: name.namespace.clone() };
                *findings.counts.entry(kind).or_default() += count;
            }
            if let Some(report) = &redis.report {
                findings.reports.insert((name.namespace.clone(), report_name_for_workload(name)), Arc::clone(report));
            }
        }
        findings
    }
}

fn index_workload_objects_by_name(objects: &[Arc<Value>]) -> BTreeMap<ObjectRef, Arc<Value>> {
    let mut candidates = BTreeMap::new();
    for object in objects {
        let name = ObjectRef::of(object);
        if Kind::of(&name).is_some_and(Kind::can_have_findings) {
            candidates.insert(name, Arc::clone(object));
        }
    }
    candidates
}
