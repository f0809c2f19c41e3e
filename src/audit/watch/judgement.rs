//! Judges one workload of a cluster, and records the look-ups on which its findings depend.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::changes::{ClusterChanges, DependencyHash, hash_dependencies_of_lookup};
use super::live_findings::LiveFindingDebouncer;
use super::live_rounds::LiveQueryRound;
use super::report_object::ReportObject;
use crate::audit::dropped_values::describe_dropped_maxmemory;
use crate::engine::{self, Judged, OwnerRelation, Provenance, Redactor, ResourceComponent};
use crate::kubernetes::{Inventory, Lookup, LookupRecorder, ObjectRef, text_at};
use crate::live::WorkloadQuery;
use crate::manifests::is_owning_resource_in_inventory;
use crate::operators::{self, Expansion};
use crate::policy::{Policies, Target, WebhookNamespaceSelectors};
use crate::report::PolicyReportObject;
use crate::rules::{Rank, RuleId, Severity};
use crate::workload::{Peer, Surroundings, Ties, Workload};

/// The number of unsuppressed findings for each severity and rule.
type CountsBySeverityAndRule = BTreeMap<(Severity, RuleId), usize>;

/// The cached result of judging one object, with the dependencies that invalidate it.
pub(super) struct CachedJudgement {
    dependencies: Box<[DependencyHash]>,
    /// The time at which an exception expires, so that the object must be judged again even if it has not changed.
    expires_at: Option<Timestamp>,
    /// The findings; `None` if the object is not Redis, or if its owner is judged in its place.
    pub(super) redis: Option<JudgedRedis>,
}

/// The results for one Redis workload, or for an operator's resource with all its components.
pub(super) struct JudgedRedis {
    /// For each workload, the data needed to match it with Sentinels, and the object that it was read from.
    pub(super) peers: Vec<(Peer, Arc<Value>)>,
    /// The links to Sentinels with which each of `peers` was judged, in the same order; empty if none has a link.
    pub(super) sentinel_ties: Vec<Ties>,
    /// The report object; `None` if there is no unsuppressed finding.
    pub(super) report: Option<Arc<ReportObject>>,
    pub(super) counts: CountsBySeverityAndRule,
    /// The queries for the workload's running servers; empty without `--live`.
    pub(super) queries: Vec<WorkloadQuery>,
}

/// The workloads of one object, with the findings on all of them.
#[derive(Default)]
struct ObjectFindings {
    peers: Vec<(Peer, Arc<Value>)>,
    workloads: Vec<Workload>,
    judged: Vec<Judged>,
    queries: Vec<WorkloadQuery>,
}

impl CachedJudgement {
    /// Judges one object of a cluster. `sentinel_links` links its workloads to Sentinels in other workloads. `live` has
    /// the latest replies of running servers, and the history of the findings from them.
    pub(super) fn judge_object(
        object: &Arc<Value>,
        sentinel_links: &[Ties],
        cluster: &dyn Inventory,
        policies: &Policies,
        reach: &WebhookNamespaceSelectors,
        live: Option<(&LiveQueryRound, &mut LiveFindingDebouncer)>,
    ) -> Self {
        let round = live.as_ref().map(|(round, _)| *round);
        let cluster = LookupRecorder::new(cluster);
        let mut results = match operators::expand_including_identical_workloads(object, &cluster) {
            Some(expansion) => judge_operator_resource(object, expansion, sentinel_links, &cluster, policies, round),
            None => judge_workload(object, sentinel_links, &cluster, policies, round).unwrap_or_default(),
        };
        for query in &mut results.queries {
            text_at(object, "/metadata/uid").clone_into(&mut query.uid);
        }
        if let Some((round, history)) = live {
            history.replace_with_confirmed_findings(round, &mut results.judged);
        }
        let name = ObjectRef::of(object);
        if reach.explain_why_webhook_skips_namespace(policies, &name.namespace).is_some() {
            for judged in &mut results.judged {
                judged.cap_action_at_audit();
            }
        }
        let policy_of = |workload| policies.of(&Target::workload(workload, object));
        let ends = results
            .workloads
            .iter()
            .filter_map(|workload| policies.find_next_exception_expiry(policy_of(workload), &name))
            .min();
        let policy = results.workloads.first().map(|workload| policy_of(workload).name.clone());
        let redis = policy.map(|policy| build_report_and_counts(results, sentinel_links, object, &cluster, &policy));
        let mut lookups = cluster.list_lookups_worth_fetching();
        // A policy may select the workload by the labels of its namespace, so the Namespace is a dependency too.
        lookups.push(Lookup::Object(ObjectRef::new("v1", "Namespace", "", &name.namespace)));
        lookups.push(Lookup::Object(name));
        let mut grounds: Vec<DependencyHash> = lookups.iter().flat_map(hash_dependencies_of_lookup).collect();
        grounds.sort_unstable();
        grounds.dedup();
        Self { dependencies: grounds.into(), expires_at: ends, redis }
    }

    /// Returns true if a dependency has changed or an exception has expired, so that the object must be judged again.
    pub(super) fn is_stale(&self, changes: &ClusterChanges, now: Option<Timestamp>) -> bool {
        changes.affects_any_dependency(&self.dependencies)
            || now.zip(self.expires_at).is_some_and(|(now, end)| now >= end)
    }
}

/// Judges a workload; `None` if it is not Redis, or its owner is judged in its place.
fn judge_workload(
    object: &Arc<Value>,
    sentinel_links: &[Ties],
    cluster: &dyn Inventory,
    policies: &Policies,
    round: Option<&LiveQueryRound>,
) -> Option<ObjectFindings> {
    let mut workload = policies.parse_redis_workload_using_image_aliases(object, cluster)?;
    let relation = OwnerRelation::for_workload(&workload, object, cluster);
    if relation == OwnerRelation::Child || is_owning_resource_in_inventory(object, cluster) {
        return None;
    }
    let peers = vec![(workload.peer(), Arc::clone(object))];
    workload.tie(sentinel_links.first().unwrap_or(&Ties::default()));
    let mut queries = Vec::new();
    if let Some(round) = round.filter(|_| relation != OwnerRelation::ShrunkPod) {
        queries.push(WorkloadQuery::new(&workload, object, cluster));
        round.add_server_replies_to_workload(&mut workload);
    }
    let resource_component = ResourceComponent {
        resource: object,
        component: None,
        workload: &workload,
        owner_relation: relation,
        provenance: Provenance::default(),
    };
    let judged = engine::judge_component(policies, resource_component, cluster);
    Some(ObjectFindings { peers, workloads: vec![workload], judged, queries })
}

/// Judges the components of an operator's resource.
fn judge_operator_resource(
    resource: &Value,
    expansion: Expansion,
    sentinel_links: &[Ties],
    cluster: &dyn Inventory,
    policies: &Policies,
    round: Option<&LiveQueryRound>,
) -> ObjectFindings {
    let surroundings = Surroundings::from(cluster).with_image_aliases(policies.image_aliases());
    let (mut results, mut judged) = (ObjectFindings::default(), Vec::new());
    for (component, mut workload) in expansion.into_redis_components_with_models(surroundings) {
        let peer = workload.peer();
        workload.tie(sentinel_links.get(results.peers.len()).unwrap_or(&Ties::default()));
        results.peers.push((peer, Arc::clone(&component.object)));
        if let Some(round) = round {
            let query =
                WorkloadQuery::new(&workload, &component.object, &component.inventory_with_generated_objects(cluster));
            results.queries.push(query.with_owning_operator_resource(&component.resource, results.peers.len() == 1));
            round.add_server_replies_to_workload(&mut workload);
        }
        let relation = OwnerRelation::NoOwner;
        let resource_component = ResourceComponent {
            resource,
            component: Some(&component),
            workload: &workload,
            owner_relation: relation,
            provenance: Provenance::default(),
        };
        let own = engine::judge_component(policies, resource_component, cluster);
        if component.is_twin {
            // A twin differs from another component only in its name, so only its running servers add findings.
            results.judged.extend(own);
        } else {
            judged.push(own);
            results.workloads.push(workload);
        }
    }
    engine::deduplicate_unused_ignore_findings(&mut judged);
    results.judged.extend(judged.into_iter().flatten());
    describe_dropped_maxmemory(&mut results.judged, resource);
    results
}

/// Counts the findings that are not suppressed, and builds the report object if there are any.
fn build_report_and_counts(
    results: ObjectFindings,
    sentinel_links: &[Ties],
    object: &Value,
    cluster: &dyn Inventory,
    policy_name: &str,
) -> JudgedRedis {
    let ObjectFindings { peers, workloads, mut judged, queries } = results;
    judged.retain(|judged| judged.suppressed_by.is_none());
    // The most urgent findings come first, because a report that is too long is cut off at the end.
    judged.sort_by_key(|judged| Rank::of(&judged.finding));
    let mut counts = CountsBySeverityAndRule::new();
    for Judged { finding, .. } in &judged {
        *counts.entry((finding.severity, finding.rule.clone())).or_default() += 1;
    }
    let uid = object.pointer("/metadata/uid").and_then(Value::as_str).filter(|_| !judged.is_empty());
    let report = uid.map(|uid| {
        // Quoted values are redacted: a user who may read reports may not be allowed to read the objects that a
        // workload refers to.
        let redactor = Redactor::for_object(object, &workloads, cluster);
        for judged in &mut judged {
            redactor.redact_finding_and_subject(&mut judged.finding);
        }
        let name = ObjectRef::of(object);
        Arc::new(ReportObject::new(&name, uid, &PolicyReportObject::new(&name, uid, policy_name, &judged)))
    });
    JudgedRedis { peers, sentinel_ties: sentinel_links.to_vec(), report, counts, queries }
}
