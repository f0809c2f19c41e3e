//! What is found on one workload of a cluster, with all that this rests on.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::changes::{Changes, Ground, grounds_of};
use super::live_findings::LiveFindings;
use super::live_rounds::Round;
use super::report_object::ReportObject;
use crate::engine::{self, Judged, OwnerRelation, Provenance, Redactor, ResourceComponent};
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Recorder, text};
use crate::live::WorkloadQuery;
use crate::manifests::has_resource;
use crate::operators::{self, Expansion};
use crate::policy::{Policies, Reach, Target};
use crate::report::ObjectReport;
use crate::rules::{RuleId, Severity, Urgency};
use crate::workload::{Peer, Surroundings, Ties, Workload};

/// How much is found that counts.
type Counts = BTreeMap<(Severity, RuleId), usize>;

/// What an object was judged to be.
pub(super) struct Judgement {
    grounds: Box<[Ground]>,
    /// When it has to be judged anew though nothing has changed: an exception ends.
    ends: Option<Timestamp>,
    /// Nothing where it is not Redis, or where the workload that made it speaks for it.
    pub(super) redis: Option<JudgedRedis>,
}

/// A Redis workload, or an operator's resource with all its components.
pub(super) struct JudgedRedis {
    /// Each workload as Sentinels see it, with the object that it was read from.
    pub(super) peers: Vec<(Peer, Arc<Value>)>,
    /// The ties that these were judged with, in the same order; empty if none has any.
    pub(super) ties: Vec<Ties>,
    /// Nothing where nothing is found that counts.
    pub(super) report: Option<Arc<ReportObject>>,
    pub(super) counts: Counts,
    /// The queries for its running servers; empty without `--live`.
    pub(super) queries: Vec<WorkloadQuery>,
}

/// The workloads of one object, with the findings on all of them.
#[derive(Default)]
struct Found {
    peers: Vec<(Peer, Arc<Value>)>,
    workloads: Vec<Workload>,
    judged: Vec<Judged>,
    queries: Vec<WorkloadQuery>,
}

impl Judgement {
    /// Judges an object of a cluster, with these ties of its workloads to the Sentinels of others. `live` is the latest round of
    /// answers, and the history of its live findings.
    pub(super) fn new(
        object: &Arc<Value>,
        ties: &[Ties],
        cluster: &dyn Inventory,
        policies: &Policies,
        reach: &Reach,
        live: Option<(&Round, &mut LiveFindings)>,
    ) -> Self {
        let round = live.as_ref().map(|(round, _)| *round);
        let cluster = Recorder::new(cluster);
        let mut found = match operators::expand_with_twins(object, &cluster) {
            Some(expansion) => judge_resource(object, expansion, ties, &cluster, policies, round),
            None => judge_workload(object, ties, &cluster, policies, round).unwrap_or_default(),
        };
        for query in &mut found.queries {
            text(object, "/metadata/uid").clone_into(&mut query.uid);
        }
        if let Some((round, history)) = live {
            history.stabilise(round, &mut found.judged);
        }
        let name = ObjectRef::of(object);
        if reach.why_excluded(policies, &name.namespace).is_some() {
            for judged in &mut found.judged {
                judged.cap_action_at_audit();
            }
        }
        let policy_of = |workload| policies.of(&Target::workload(workload, object));
        let ends = found.workloads.iter().filter_map(|workload| policies.next_end(policy_of(workload), &name)).min();
        let policy = found.workloads.first().map(|workload| policy_of(workload).name.clone());
        let redis = policy.map(|policy| report_on(found, ties, object, &cluster, &policy));
        let mut asked = cluster.references();
        // Its policy may hold by the labels of its namespace.
        asked.push(Lookup::Object(ObjectRef::new("v1", "Namespace", "", &name.namespace)));
        asked.push(Lookup::Object(name));
        let mut grounds: Vec<Ground> = asked.iter().flat_map(grounds_of).collect();
        grounds.sort_unstable();
        grounds.dedup();
        Self { grounds: grounds.into(), ends, redis }
    }

    /// Whether it holds no longer.
    pub(super) fn is_stale(&self, changes: &Changes, now: Option<Timestamp>) -> bool {
        changes.concern(&self.grounds) || now.zip(self.ends).is_some_and(|(now, end)| now >= end)
    }
}

/// Judges a workload; `None` if it is not Redis, or its owner is judged in its place.
fn judge_workload(
    object: &Arc<Value>,
    ties: &[Ties],
    cluster: &dyn Inventory,
    policies: &Policies,
    round: Option<&Round>,
) -> Option<Found> {
    let mut workload = policies.read_workload(object, cluster)?;
    let standing = OwnerRelation::for_workload(&workload, object, cluster);
    if standing == OwnerRelation::Child || has_resource(object, cluster) {
        return None;
    }
    let peers = vec![(workload.peer(), Arc::clone(object))];
    workload.tie(ties.first().unwrap_or(&Ties::default()));
    let mut queries = Vec::new();
    if let Some(round) = round {
        queries.push(WorkloadQuery::new(&workload, object, cluster));
        round.add_answers(&mut workload);
    }
    let part = ResourceComponent {
        resource: object,
        component: None,
        workload: &workload,
        owner_relation: standing,
        provenance: Provenance::default(),
    };
    let decisions = engine::judge_component(policies, part, cluster);
    let judged = decisions.into_iter().map(|decision| decision.judged).collect();
    Some(Found { peers, workloads: vec![workload], judged, queries })
}

/// Judges the components of an operator's resource.
fn judge_resource(
    resource: &Value,
    expansion: Expansion,
    ties: &[Ties],
    cluster: &dyn Inventory,
    policies: &Policies,
    round: Option<&Round>,
) -> Found {
    let surroundings = Surroundings::from(cluster).with_aliases(policies.image_aliases());
    let (mut found, mut judged) = (Found::default(), Vec::new());
    for (component, mut workload) in expansion.read(surroundings) {
        let peer = workload.peer();
        workload.tie(ties.get(found.peers.len()).unwrap_or(&Ties::default()));
        found.peers.push((peer, Arc::clone(&component.object)));
        if let Some(round) = round {
            let query = WorkloadQuery::new(&workload, &component.object, &component.inventory(cluster));
            found.queries.push(query.in_resource(&component.resource, found.peers.len() == 1));
            round.add_answers(&mut workload);
        }
        let standing = OwnerRelation::NoOwner;
        let part = ResourceComponent {
            resource,
            component: Some(&component),
            workload: &workload,
            owner_relation: standing,
            provenance: Provenance::default(),
        };
        let own = engine::judge_component(policies, part, cluster);
        if component.is_twin {
            // A twin has findings of its own only from its running servers.
            found.judged.extend(own.into_iter().map(|decision| decision.judged));
        } else {
            judged.push(own);
            found.workloads.push(workload);
        }
    }
    engine::deduplicate_unused_ignore_findings(&mut judged);
    found.judged.extend(judged.into_iter().flatten().map(|decision| decision.judged));
    found
}

/// Counts the findings that are not suppressed, and writes the report if there are any.
fn report_on(found: Found, ties: &[Ties], object: &Value, cluster: &dyn Inventory, policy: &str) -> JudgedRedis {
    let Found { peers, workloads, mut judged, queries } = found;
    judged.retain(|judged| judged.suppressed_by.is_none());
    // A report that is too long loses its last findings.
    judged.sort_by_key(|judged| Urgency::of(&judged.finding.rule, judged.finding.severity));
    let mut counts = Counts::new();
    for Judged { finding, .. } in &judged {
        *counts.entry((finding.severity, finding.rule.clone())).or_default() += 1;
    }
    let uid = object.pointer("/metadata/uid").and_then(Value::as_str).filter(|_| !judged.is_empty());
    let report = uid.map(|uid| {
        // Who may read reports may not always read what a workload names.
        let quotes = Redactor::for_object(object, &workloads, cluster);
        for judged in &mut judged {
            quotes.redact_finding_and_subject(&mut judged.finding);
        }
        let name = ObjectRef::of(object);
        Arc::new(ReportObject::new(&name, uid, &ObjectReport::new(&name, uid, policy, &judged)))
    });
    JudgedRedis { peers, ties: ties.to_vec(), report, counts, queries }
}
