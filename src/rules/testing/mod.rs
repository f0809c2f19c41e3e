//! Helpers for the unit tests of rules. They expand a YAML fragment of a container into a StatefulSet, run a rule on
//! it, and assert on the findings and fixes.

pub(super) mod replication_fixtures;
mod tests;

use std::sync::Arc;

use serde_json::{Value, json};

use super::define::configured::ConfiguredRule;
use super::define::context::{Context, Lifecycle};
use super::define::door::Door;
use super::define::example::expand_example_to_statefulset;
use super::define::rule::{Described, SceneRule, SceneRuleAdapter};
use super::finding::Finding;
use super::finding::applicability::Applicability;
use super::maxmemory::derivation::Derivation;
use super::scene::Scene;
use super::scene::before::WorkloadBeforeChange;
use crate::kubernetes::{
    Inventory, Kind, Lookup, NamedClient, ObjectRef, Quantity, Seen, Snapshot, WorkloadsByLabel,
    index_clients_by_service, scalar_to_string,
};
use crate::workload::{Answers, Fields, LiveServer, Surroundings, Workload};
use crate::{operators, patch};

/// The Kubernetes objects of a test, read from YAML. A document that has only a container's fields becomes a
/// StatefulSet.
pub(crate) struct Fixture {
    pub(crate) objects: Vec<Arc<Value>>,
    /// The simulated replies of the workloads' running Redis servers.
    live_servers: Vec<LiveServer>,
    pub(crate) inventory: Snapshot,
}

impl Fixture {
    pub(crate) fn new(text: &str) -> Self {
        let mut documents: Vec<Value> = serde_saphyr::from_multiple(text).unwrap();
        let live = documents
            .extract_if(.., |document| document.get("live").is_some())
            .map(|document| parse_live_server(&document))
            .collect();
        if documents.is_empty() {
            documents.push(json!({}));
        }
        let objects: Vec<Arc<Value>> =
            documents.into_iter().map(|document| Arc::new(expand_example_to_statefulset(document))).collect();
        let mut inventory = Snapshot::complete(&objects);
        let running = objects
            .iter()
            .filter(|object| Kind::of(&ObjectRef::of(object)).is_some_and(Kind::has_pod_template_or_is_cron_job));
        let mut named: Vec<NamedClient> =
            running.map(|object| NamedClient::from_workload_or_stub_object(object)).collect();
        let mut by_label = WorkloadsByLabel::default();
        for workload in &mut named {
            by_label.take_pods_of(workload);
        }
        for (key, clients) in index_clients_by_service(named.into_iter(), &inventory) {
            inventory.insert(Lookup::All(&Kind::CLIENTS, key), Seen::Found(clients));
        }
        for (key, selected) in by_label.index_by_service(objects.iter().filter(|it| it["kind"] == "Service").cloned()) {
            inventory.insert(Lookup::All(&Kind::SELECTED_WORKLOADS, key), Seen::Found(selected));
        }
        Self { objects, live_servers: live, inventory }
    }

    /// Builds a fixture from the YAML example under the heading "Fails" of a rule's documentation page.
    pub(crate) fn from_failing_example(page: &str) -> Self {
        Self::new(&read_example(page, "Fails"))
    }

    /// Runs a rule on all workloads of the fixture, and returns the findings.
    ///
    /// The door is files by default, and the cluster audit if the fixture has a Namespace. Two fragments stand for one
    /// container before and after an update at admission.
    pub(crate) fn findings(&self, rule: &dyn ConfiguredRule) -> Vec<Finding> {
        self.findings_with_inventory(rule, &self.inventory)
    }

    /// Runs a `SceneRule` value, with the parameters that the test has set in it, and returns the findings.
    pub(crate) fn findings_of_scene_rule(&self, rule: impl SceneRule) -> Vec<Finding> {
        self.findings(&SceneRuleAdapter(rule))
    }

    /// Runs a rule like [`Self::findings`], but makes the rule look up other objects in `inventory`.
    pub(crate) fn findings_with_inventory(&self, rule: &dyn ConfiguredRule, inventory: &dyn Inventory) -> Vec<Finding> {
        let mut workloads = Vec::new();
        for object in &self.objects {
            if let Some(mut workload) = Workload::read(object, &self.inventory) {
                workload.live.clone_from(&self.live_servers);
                workloads.push((workload, object));
            }
        }
        self.link_servers_to_sentinels(&mut workloads);
        let is_update = workloads.len() == 2 && workloads[0].0.object == workloads[1].0.object;
        let (door, lifecycle) = match self.objects.iter().any(|object| object["kind"] == "Namespace") {
            _ if is_update => (Door::Admission, Lifecycle::MayHoldData),
            true => (Door::Cluster, Lifecycle::MayHoldData),
            false => (Door::Files, Lifecycle::Creating),
        };
        let mut findings = Vec::new();
        for (index, (workload, object)) in workloads.iter().enumerate() {
            let old = (is_update && index == 1).then(|| &workloads[0].0);
            let context = Context::new(door, lifecycle, Derivation::default()).old(old);
            let before = old.map(|old| WorkloadBeforeChange::new(old, workloads[0].1, inventory));
            let scene = Scene::new(&context, workload, object, inventory).with_state_before_change(before);
            let purpose = scene.find_declared_purpose(None, None);
            rule.check_scene(&scene.with_purpose(purpose), &mut findings);
        }
        for expansion in
            self.objects.iter().filter_map(|object| operators::expand_into_components(object, &self.inventory))
        {
            let (component, workload) = expansion
                .into_redis_components_with_models(Surroundings::from(&self.inventory as &dyn Inventory))
                .remove(0);
            let context = Context::new(door, lifecycle, Derivation::default());
            let inventory = component.inventory_with_generated_objects(inventory);
            let scene = Scene::new(&context, &workload, &component.object, &inventory);
            rule.check_scene(&scene.with_operator_component(&component), &mut findings);
        }
        findings.into_iter().map(Finding::into_plain_text).collect()
    }

    /// Links each server workload to the workload whose Sentinels monitor it, as `check` and `audit` do.
    fn link_servers_to_sentinels(&self, workloads: &mut [(Workload, &Arc<Value>)]) {
        let peers: Vec<_> = workloads.iter().map(|(workload, _)| workload.peer()).collect();
        let inventory: &dyn Inventory = &self.inventory;
        let sources: Vec<_> = workloads.iter().map(|(_, object)| (&***object, inventory)).collect();
        let ties = crate::workload::find_ties(&peers, &sources, |_, _| true);
        for ((workload, _), ties) in workloads.iter_mut().zip(ties).filter(|(_, ties)| ties.watched_by.is_some()) {
            workload.tie(&crate::workload::Ties { watched_by: ties.watched_by, ..Default::default() });
        }
    }
}

/// Returns the YAML example under the heading `section` of a rule's page, without the leading space that each doc
/// comment line has.
pub(super) fn read_example(page: &str, section: &str) -> String {
    let (_, rest) =
        page.split_once(&format!("## {section}\n ```yaml\n")).unwrap_or_else(|| panic!("no {section} in {page}"));
    let lines = rest.split_once("\n ```").unwrap().0.lines();
    lines.map(|line| line.strip_prefix(' ').unwrap_or(line)).collect::<Vec<_>>().join("\n")
}

/// Extends a block-style YAML fragment with a ConfigMap that has one file and is mounted at `/conf`.
pub(crate) fn with_file(fragment: &str, name: &str, text: &str) -> String {
    let metadata = json!({"name": "conf", "namespace": "shop"});
    let config_map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {name: text}});
    format!(
        "{fragment}\nvolumeMounts: [{{name: conf, mountPath: /conf}}]\n\
         pod: {{volumes: [{{name: conf, configMap: {{name: conf}}}}]}}\n---\n{config_map}"
    )
}

/// Adds a Service that selects the Pods of a fragment, unless `spec` has another selector.
pub(crate) fn with_service(objects: &str, name: &str, spec: &str) -> String {
    let mut spec: Value = serde_saphyr::from_str(spec).unwrap();
    spec.as_object_mut().unwrap().entry("selector").or_insert(json!({"app": "cache"}));
    let metadata = json!({"name": name, "namespace": "shop"});
    format!("{objects}\n---\n{}", json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}))
}

/// A YAML document to append to a container fragment: a Service that selects the Pods of the fragment's StatefulSet.
pub(crate) const CACHE_SERVICE: &str = "\n---\n{apiVersion: v1, kind: Service, \
    metadata: {name: cache, namespace: shop, labels: {app: cache}}, \
    spec: {selector: {app: cache}, ports: [{name: redis, port: 6379}, {name: metrics, port: 9121}]}}";

/// Returns a YAML document to append to a fixture: the client Deployment `web`, with `fields` in its container.
pub(crate) fn client(fields: &str) -> String {
    format!(
        "\n---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, namespace: shop}}, \
         spec: {{template: {{spec: {{containers: [{{name: web, {fields}}}]}}}}}}}}"
    )
}

/// Appends a Namespace to the YAML, so that the fixture judges the objects as the complete contents of a cluster.
pub(crate) fn in_cluster(objects: &str) -> String {
    format!("{objects}\n---\n{{apiVersion: v1, kind: Namespace, metadata: {{name: shop}}}}")
}

/// Parses a running server's replies from the notation of the rule pages: `{live: cache-0, limit: 1Gi, info: {…},
/// config: {…}}`.
fn parse_live_server(document: &Value) -> LiveServer {
    let fields = |value: &Value| -> Fields {
        value.as_object().into_iter().flatten().map(|(name, value)| (name.clone(), scalar_to_string(value))).collect()
    };
    let parse_slot_range = |slot_range: &Value| {
        let (first, last) = slot_range.as_str().unwrap().split_once('-').unwrap();
        first.parse().unwrap()..=last.parse().unwrap()
    };
    LiveServer {
        name: scalar_to_string(&document["live"]),
        container: "redis".to_owned(),
        limit_bytes: document["limit"].as_str().map(|limit| Quantity::parse(limit).unwrap().bytes().unwrap()),
        answers: Answers {
            config: fields(&document["config"]),
            info: fields(&document["info"]),
            pauses: fields(&document["pauses"]),
            cluster: fields(&document["cluster"]),
            served_slots: document["served"].as_array().map(|ranges| ranges.iter().map(parse_slot_range).collect()),
            masters: document["masters"].as_array().into_iter().flatten().map(fields).collect(),
            is_at_maxclients: false,
        },
    }
}

fn findings<R: Described>(fragment: &str) -> Vec<Finding> {
    Fixture::new(fragment).findings(&*super::entry(R::INFO.id).unwrap().build(None).unwrap())
}

#[track_caller]
fn single_finding<R: Described>(fragment: &str) -> Finding {
    let mut findings = findings::<R>(fragment);
    assert_eq!(findings.len(), 1, "one finding of {} in {fragment}: {findings:#?}", R::INFO.id);
    findings.remove(0)
}

/// Asserts that the rule `R` has no finding for the YAML fragment.
#[track_caller]
pub(crate) fn passes<R: Described>(fragment: &str) {
    let findings = findings::<R>(fragment);
    assert!(findings.is_empty(), "{fragment}: {findings:#?}");
}

/// Asserts that the rule `R` has exactly one finding, and that its message contains `expected_text`.
#[track_caller]
pub(crate) fn finds<R: Described>(fragment: &str, expected_text: &str) {
    let finding = single_finding::<R>(fragment);
    assert!(finding.message().contains(expected_text), "{:?} is not in {:?}", expected_text, finding.message());
}

/// Asserts that the rule `R` has exactly one finding, and that its fix is only displayed, for the user to apply.
#[track_caller]
pub(crate) fn shows<R: Described>(fragment: &str) {
    let finding = single_finding::<R>(fragment);
    let trust = finding.fix.map(|fix| fix.applicability);
    assert_eq!(trust, Some(Applicability::Display), "{fragment}");
}

/// Asserts that the rule `R` has exactly one finding with a safe fix, that the fix turns `fragment` into `fixed`, and
/// that `fixed` passes the rule.
#[track_caller]
pub(crate) fn fixes<R: Described>(fragment: &str, fixed: &str) {
    let finding = single_finding::<R>(fragment);
    assert_eq!(finding.fix.as_ref().map(|fix| fix.applicability), Some(Applicability::Safe), "{finding:#?}");
    let fixture = Fixture::new(fragment);
    let workload = Workload::read(&fixture.objects[0], &fixture.inventory).unwrap();
    let mut object = (*fixture.objects[0]).clone();
    patch::apply_fix(&mut object, Some(&workload), &finding).unwrap();
    let expected = Fixture::new(fixed);
    assert_eq!(object, *expected.objects[0], "the fix of {}", R::INFO.id);
    passes::<R>(fixed);
    // The fix must not change the object's kind, name or namespace.
    assert_eq!(ObjectRef::of(&object), finding.workload);
}

/// Asserts that the rule `R` has exactly one finding, and that the description of its fix contains `expected_text`.
#[track_caller]
pub(crate) fn advises<R: Described>(fragment: &str, expected_text: &str) {
    let description = single_finding::<R>(fragment).fix.unwrap().description;
    assert!(description.contains(expected_text), "{description}");
}
