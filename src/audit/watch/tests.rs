//! Tests that the cached findings equal those of a fresh audit pass after any change in the cluster.

use std::sync::Arc;

use jiff::Timestamp;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::findings::ClusterFindings;
use super::judged_cluster::ClusterFindingsCache;
use super::objects::WatchedClusterSnapshot;
use crate::audit::scan::AuditScope;
use crate::cluster::ReadError;
use crate::engine::testing::decide;
use crate::engine::{Hook, Judged, Operation, Request};
use crate::kubernetes::{Kind, KindRole, ObjectRef};
use crate::manifests::{ManifestSet, judge_workloads, read_namespace_name_and_labels};
use crate::policy::{Policies, WebhookNamespaceSelectors};

/// The manifests of the test cluster's workloads, including Sentinels that monitor the servers of other workloads.
const RELEASES: [&str; 4] = [
    include_str!("../../../tests/fixtures/releases/official-replication.yaml"),
    include_str!("../../../tests/fixtures/releases/official-conf.yaml"),
    include_str!("../../../tests/fixtures/releases/sentinel-script.yaml"),
    include_str!("../../../tests/fixtures/cases/topology/sentinel-in-own-deployment.yaml"),
];

/// The test cluster's other objects: a Namespace, its limits, a PodDisruptionBudget, a policy and an exception.
const OTHER_OBJECTS: &str = "
{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {tier: gold}}}
---
{apiVersion: v1, kind: LimitRange, metadata: {name: sizes, namespace: shop}, spec: {limits: [{type: Container, default: {memory: 1Gi}}]}}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: memory, namespace: shop},
 spec: {hard: {requests.memory: 9Gi}}, status: {used: {requests.memory: 8Gi}}}
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: prices, namespace: shop},
 spec: {maxUnavailable: 1, selector: {matchLabels: {app: prices}}}}
---
{apiVersion: plimsoll.dev/v1alpha1, kind: RedisPolicy, metadata: {name: gold},
 spec: {extends: production, exceptions: {namespaces: [default]}, match: {namespaceSelector: {matchLabels: {tier: gold}}}}}
---
apiVersion: plimsoll.dev/v1alpha1
kind: RedisPolicyException
metadata: {name: sessions, namespace: default, creationTimestamp: '2027-01-01T00:00:00Z'}
spec: {workload: {apiVersion: apps/v1, kind: Deployment, namespace: shop, name: sessions}, rules: [memory-limit-missing], reason: a test, expires: '2027-01-05'}
";

/// An in-memory cluster. Each object has an original and a changed version, and may be deleted.
struct TestCluster {
    objects: Vec<(Arc<Value>, Arc<Value>, Presence)>,
    /// A kind that can't be read.
    unread: Option<&'static Kind>,
    day: u8,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Presence {
    First,
    Changed,
    Gone,
}

#[derive(Debug, Clone)]
enum Edit {
    Object(prop::sample::Index, Presence),
    Unread(Option<prop::sample::Index>),
    NextDay,
}

fn edits() -> impl Strategy<Value = Vec<Edit>> {
    let presence = prop_oneof![Just(Presence::First), Just(Presence::Changed), Just(Presence::Gone)];
    let object = (any::<prop::sample::Index>(), presence).prop_map(|(index, presence)| Edit::Object(index, presence));
    let unread = any::<Option<prop::sample::Index>>().prop_map(Edit::Unread);
    prop::collection::vec(prop_oneof![8 => object, 1 => unread, 1 => Just(Edit::NextDay)], 1..8)
}

impl TestCluster {
    fn new() -> Self {
        let texts = RELEASES.into_iter().chain([OTHER_OBJECTS]);
        let mut objects = Vec::new();
        for mut object in texts.flat_map(|text| serde_saphyr::from_multiple::<Value>(text).unwrap()) {
            object["metadata"]["uid"] = json!(ObjectRef::of(&object).to_string());
            let changed = Arc::new(change_object(object.clone()));
            objects.push((Arc::new(object), changed, Presence::First));
        }
        Self { objects, unread: None, day: 4 }
    }

    fn apply(&mut self, edit: &Edit) {
        match edit {
            Edit::Object(index, presence) => {
                let index = index.index(self.objects.len());
                self.objects[index].2 = *presence;
            }
            Edit::Unread(index) => {
                let kinds: Vec<&Kind> = Kind::all().iter().filter(|kind| kind.role != KindRole::Policy).collect();
                self.unread = index.map(|index| kinds[index.index(kinds.len())]);
            }
            Edit::NextDay => self.day += 1,
        }
    }

    fn presence_mut(&mut self, kind: &str, name: &str) -> &mut Presence {
        let mut objects = self.objects.iter_mut();
        let found = objects.find(|(object, ..)| object["kind"] == kind && object["metadata"]["name"] == name);
        &mut found.unwrap().2
    }

    fn take_snapshot(&self) -> WatchedClusterSnapshot {
        let mut objects = Vec::new();
        for (first, changed, presence) in &self.objects {
            let object = if *presence == Presence::Changed { changed } else { first };
            let is_read = self.unread.is_none_or(|unread| Kind::of(&ObjectRef::of(object)) != Some(unread));
            if *presence != Presence::Gone && is_read {
                objects.push(Arc::clone(object));
            }
        }
        let unread: Vec<_> = self.unread.iter().map(|kind| (*kind, ReadError::Forbidden)).collect();
        let unseen = AuditScope::default().describe_unseen_objects(&unread);
        WatchedClusterSnapshot { objects, unread, unseen, reach: WebhookNamespaceSelectors::default() }
    }

    fn policies(&self) -> Policies {
        let WatchedClusterSnapshot { objects, .. } = self.take_snapshot();
        let own =
            objects.iter().filter(|object| ObjectRef::of(object).group() == "plimsoll.dev").map(|object| &**object);
        let namespaces = objects.iter().filter(|object| object["kind"] == "Namespace");
        let base = Policies::profile("baseline").unwrap();
        let base =
            base.with_namespaces(namespaces.filter_map(|object| read_namespace_name_and_labels(object)).collect());
        let (policies, refused) = base.of_objects(own);
        assert_eq!(refused, []);
        let now: Timestamp = format!("2027-01-{:02}T12:00:00Z", self.day).parse().unwrap();
        policies.at(now)
    }

    fn run_audit_pass(&self, judged: &mut ClusterFindingsCache) -> ClusterFindings {
        judged.run_audit_pass(self.take_snapshot(), &self.policies())
    }
}

/// Returns the object with a change that alters the findings.
fn change_object(mut object: Value) -> Value {
    match object["kind"].as_str().unwrap() {
        "ConfigMap" => {
            for text in object["data"].as_object_mut().unwrap().values_mut() {
                *text = text
                    .as_str()
                    .unwrap()
                    .replace("prices-master-0.prices", "sessions")
                    .replace("cart-0", "none")
                    .into();
                *text = format!("{}maxmemory 9gb\n", text.as_str().unwrap()).into();
            }
        }
        "Service" => object["spec"]["selector"] = json!({"app": "sessions"}),
        "Namespace" => object["metadata"]["labels"] = json!({}),
        "LimitRange" => object["spec"]["limits"][0]["default"]["memory"] = json!("2Gi"),
        "ResourceQuota" => object["status"]["used"]["requests.memory"] = json!("1Gi"),
        "PodDisruptionBudget" => object["spec"]["maxUnavailable"] = json!(0),
        "RedisPolicy" => object["spec"]["extends"] = json!("cache"),
        "RedisPolicyException" => object["spec"]["expires"] = json!("2027-01-07"),
        _ => {
            object["spec"]["replicas"] = json!(2);
            object["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({"limits": {"memory": "256Mi"}});
        }
    }
    object
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 16, max_shrink_iters: 64, ..ProptestConfig::default() })]

    #[test]
    fn cached_findings_equal_a_fresh_audit_after_any_edits(edits in edits()) {
        let mut world = TestCluster::new();
        let mut judged = ClusterFindingsCache::default();
        let mut findings = world.run_audit_pass(&mut judged);
        for edit in &edits {
            world.apply(edit);
            findings = world.run_audit_pass(&mut judged);
        }
        prop_assert_eq!(findings, world.run_audit_pass(&mut ClusterFindingsCache::default()));
    }
}

#[test]
fn judges_only_the_affected_workloads_again() {
    let mut world = TestCluster::new();
    let mut judged = ClusterFindingsCache::default();
    let mut before = world.run_audit_pass(&mut judged);
    let mut changed_reports = |kind: &str, name: &str, presence: Presence| {
        *world.presence_mut(kind, name) = presence;
        let findings = world.run_audit_pass(&mut judged);
        let is_new =
            |(name, report): &(_, &Arc<_>)| before.reports.get(*name).is_none_or(|old| !Arc::ptr_eq(old, report));
        let names = findings.reports.iter().filter(is_new).map(|((_, name), _)| name.trim_start_matches("plimsoll-"));
        let names: Vec<String> = names.map(str::to_owned).collect();
        before = findings;
        names
    };
    assert_eq!(changed_reports("Deployment", "sessions", Presence::First), [""; 0], "nothing has changed");
    // A master looks up the other workloads to find its replicas.
    assert_eq!(
        changed_reports("ConfigMap", "sessions", Presence::Changed),
        ["deployment-sessions", "statefulset-cart", "statefulset-prices-master"]
    );
    // The Sentinels now monitor another server. The advice for a replica's password names the Sentinels' clients.
    assert_eq!(
        changed_reports("ConfigMap", "watchers", Presence::Changed),
        [
            "deployment-sessions",
            "statefulset-cart",
            "statefulset-prices-master",
            "statefulset-prices-replica",
            "statefulset-watchers"
        ]
    );
    assert!(changed_reports("RedisPolicy", "gold", Presence::Gone).len() > 4);
}

/// A kind that becomes unreadable counts as a change, even if it had no objects.
#[test]
fn judges_again_when_a_kind_becomes_unreadable() {
    let mut world = TestCluster::new();
    let mut judged = ClusterFindingsCache::default();
    *world.presence_mut("ConfigMap", "sessions") = Presence::Gone;
    let before = world.run_audit_pass(&mut judged);
    let kind = Kind::find("", "ConfigMap").unwrap();
    world.objects.retain(|(object, ..)| object["kind"] != kind.name);
    world.run_audit_pass(&mut judged);
    world.unread = Some(kind);
    let findings = world.run_audit_pass(&mut judged);
    assert_ne!(findings.reports, before.reports);
    assert_eq!(findings, world.run_audit_pass(&mut ClusterFindingsCache::default()));
}

/// The continuous audit, the one-off audit and admission all stop honouring an exception on the same day.
#[test]
fn an_exception_expires_at_all_doors_on_the_same_day() {
    const RULE: &str = "memory-limit-missing";
    let mut world = TestCluster::new();
    let mut judged = ClusterFindingsCache::default();
    // The LimitRange is deleted, because it would supply the missing memory limit.
    *world.presence_mut("LimitRange", "sizes") = Presence::Gone;
    let name = ObjectRef::new("apps/v1", "Deployment", "shop", "sessions");
    for day in 3..=6 {
        world.day = day;
        let policies = world.policies();
        let findings = world.run_audit_pass(&mut judged);
        let report = findings.reports.get(&("shop".to_owned(), "plimsoll-deployment-sessions".to_owned()));
        let is_reported = format!("{report:?}").contains(RULE);
        let WatchedClusterSnapshot { objects, unseen, .. } = world.take_snapshot();
        let set = ManifestSet::from_cluster_objects(objects, 0, unseen);
        let counts = |judged: &[Judged]| {
            judged.iter().any(|judged| judged.finding.rule == *RULE && judged.suppressed_by.is_none())
        };
        let workloads = set.redis_workloads();
        let workload = workloads.iter().find(|workload| workload.workload.object == name).unwrap();
        let is_audited = counts(&workload.judge(&policies));
        let request = Request {
            operation: Operation::Create,
            subresource: None,
            target: name.clone(),
            object: Arc::clone(workload.object()),
            old: None,
            user: "jane".to_owned(),
        };
        let is_at_admission = counts(&decide(&policies, Hook::Validate, &request, &set).judged);
        assert_eq!([is_reported, is_audited, is_at_admission], [day > 4; 3], "on day {day}");
    }
}

/// A pass of the continuous audit counts the same workloads and findings as a one-off audit.
#[test]
fn continuous_audit_matches_a_one_off_audit() {
    let world = TestCluster::new();
    let findings = world.run_audit_pass(&mut ClusterFindingsCache::default());
    let WatchedClusterSnapshot { objects, unseen, .. } = world.take_snapshot();
    let set = ManifestSet::from_cluster_objects(objects, 0, unseen);
    let workloads = set.redis_workloads();
    let judged = judge_workloads(&world.policies(), &workloads);
    let counted = judged.iter().flatten().filter(|judged| judged.suppressed_by.is_none());
    assert_eq!((findings.workloads, findings.counts.values().sum::<usize>()), (workloads.len(), counted.count()));
    assert!(workloads.iter().any(|workload| workload.workload.watched_by.is_some()));
}
