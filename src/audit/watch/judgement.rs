//! What is found on one workload of a cluster, with all that this rests on.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::changes::{Changes, Ground, grounds_of};
use super::report_object::ReportObject;
use crate::engine::{self, Judged, Quotes, Standing};
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Recorder};
use crate::policy::{Policies, Target};
use crate::report::ObjectReport;
use crate::rules::{RuleId, Severity};
use crate::workload::{Peer, Ties, Workload};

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

/// A Redis workload.
pub(super) struct JudgedRedis {
    pub(super) peer: Peer,
    /// What the Sentinels of other workloads were taken to be to it.
    pub(super) ties: Ties,
    /// Nothing where nothing is found that counts.
    pub(super) report: Option<Arc<ReportObject>>,
    pub(super) counts: Counts,
}

impl Judgement {
    /// Judges an object of a cluster, as if the Sentinels of others were this to it.
    pub(super) fn new(object: &Arc<Value>, ties: &Ties, cluster: &dyn Inventory, policies: &Policies) -> Self {
        let cluster = Recorder::new(cluster);
        let workload = policies.read_workload(object, &cluster);
        let standing = workload.as_ref().map_or(Standing::Alone, |workload| Standing::of(workload, object, &cluster));
        let (mut ends, mut redis) = (None, None);
        if let Some(mut workload) = workload.filter(|_| standing != Standing::Child) {
            let peer = workload.peer();
            workload.tie(ties);
            let policy = policies.of(&Target::workload(&workload, object));
            ends = policies.next_end(policy, &workload.object);
            let (report, counts) = report_on(&workload, standing, object, &cluster, policies);
            redis = Some(JudgedRedis { peer, ties: ties.clone(), report, counts });
        }
        let name = ObjectRef::of(object);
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

/// The report on a workload, where anything is found that counts, and how much that is.
fn report_on(
    workload: &Workload,
    standing: Standing,
    object: &Arc<Value>,
    cluster: &dyn Inventory,
    policies: &Policies,
) -> (Option<Arc<ReportObject>>, Counts) {
    let mut judged = engine::judge(policies, workload, object, cluster);
    standing.keep_own_findings(&mut judged);
    engine::suppress(&mut judged, workload, object);
    judged.retain(|judged| judged.suppressed_by.is_none());
    let mut counts = Counts::new();
    for Judged { finding, .. } in &judged {
        *counts.entry((finding.severity, finding.rule.clone())).or_default() += 1;
    }
    let uid = object.pointer("/metadata/uid").and_then(Value::as_str).filter(|_| !judged.is_empty());
    let report = uid.map(|uid| {
        // Who may read reports may not always read what a workload names.
        let quotes = Quotes::of_surroundings(object, [workload], cluster);
        for judged in &mut judged {
            quotes.hide_with_subject(&mut judged.finding);
        }
        let policy = &policies.of(&Target::workload(workload, object)).name;
        Arc::new(ReportObject::new(&workload.object, uid, &ObjectReport::new(&workload.object, policy, &judged)))
    });
    (report, counts)
}
