//! What the tests of rules share: a fragment of a container becomes a StatefulSet, and the helpers prove the laws on it.

use std::sync::Arc;

use serde_json::{Value, json};

use super::before::Before;
use super::context::{Context, Lifecycle};
use super::example::expand_fragment;
use super::finding::{Applicability, Finding};
use super::info::Door;
use super::maxmemory::derivation::Derivation;
use super::rule::{ConfiguredRule, Described, SceneCheck, SceneRule};
use super::scene::Scene;
use super::violation::Violation;
use crate::kubernetes::{
    Inventory, Kind, Lookup, NamedClient, ObjectRef, Quantity, Seen, Snapshot, index_clients, plain,
};
use crate::workload::{Answers, Fields, LiveServer, Surroundings, Workload};
use crate::{operators, patch};

/// Objects from YAML: whole ones, or fragments of a container that are put into a StatefulSet.
pub(crate) struct Fixture {
    pub(crate) objects: Vec<Arc<Value>>,
    /// What running servers of its workloads say.
    live: Vec<LiveServer>,
    pub(crate) inventory: Snapshot,
}

impl Fixture {
    pub(crate) fn new(text: &str) -> Self {
        let mut documents: Vec<Value> = serde_saphyr::from_multiple(text).unwrap();
        let live =
            documents.extract_if(.., |document| document.get("live").is_some()).map(|said| read_live(&said)).collect();
        if documents.is_empty() {
            documents.push(json!({}));
        }
        let objects: Vec<Arc<Value>> =
            documents.into_iter().map(|document| Arc::new(expand_fragment(document))).collect();
        let mut inventory = Snapshot::complete(&objects);
        let running = objects.iter().filter(|object| Kind::of(&ObjectRef::of(object)).is_some_and(Kind::runs_pods));
        for (key, clients) in index_clients(running.map(|object| NamedClient::read(object)), &inventory) {
            inventory.insert(Lookup::All(&Kind::CLIENTS, key), Seen::Found(clients));
        }
        Self { objects, live, inventory }
    }

    /// Reads the example under *Fails* of a rule's page.
    pub(crate) fn failing(page: &str) -> Self {
        Self::new(&read_example(page, "Fails"))
    }

    /// Runs a rule on all workloads of the fixture, as files; as a cluster if it holds a Namespace. Two fragments are one
    /// container before and after an update at admission.
    pub(crate) fn findings(&self, rule: &dyn ConfiguredRule) -> Vec<Finding> {
        self.findings_among(rule, &self.inventory)
    }

    /// Runs a rule whose parameters are set.
    pub(crate) fn findings_of(&self, rule: impl SceneRule) -> Vec<Finding> {
        self.findings(&SceneCheck(rule))
    }

    /// Runs a rule that makes its look-ups in `inventory`.
    pub(crate) fn findings_among(&self, rule: &dyn ConfiguredRule, inventory: &dyn Inventory) -> Vec<Finding> {
        let mut workloads = Vec::new();
        for object in &self.objects {
            if let Some(mut workload) = Workload::read(object, &self.inventory) {
                workload.live.clone_from(&self.live);
                workloads.push((workload, object));
            }
        }
        self.tie_to_sentinels(&mut workloads);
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
            let before = old.map(|old| Before::new(old, workloads[0].1, inventory));
            let scene = Scene::new(&context, workload, object, inventory).changed_from(before);
            let purpose = scene.find_declared_purpose(None, None);
            rule.check_scene(&scene.with_purpose(purpose), &mut findings);
        }
        for expansion in self.objects.iter().filter_map(|object| operators::expand(object, &self.inventory)) {
            let (component, workload) = expansion.read(Surroundings::from(&self.inventory as &dyn Inventory)).remove(0);
            let context = Context::new(door, lifecycle, Derivation::default());
            let inventory = component.inventory(inventory);
            let scene = Scene::new(&context, &workload, &component.object, &inventory);
            rule.check_scene(&scene.in_resource(&component), &mut findings);
        }
        findings.into_iter().map(Violation::into_finding).collect()
    }

    /// Tells servers which other workload's Sentinels watch them, as files and audits do.
    fn tie_to_sentinels(&self, workloads: &mut [(Workload, &Arc<Value>)]) {
        let peers: Vec<_> = workloads.iter().map(|(workload, _)| workload.peer()).collect();
        let ties = crate::workload::find_ties(
            &peers,
            |server, _, host| peers[server].answers_to(workloads[server].1, host, "shop", &self.inventory),
            |_, _| false,
        );
        for ((workload, _), ties) in workloads.iter_mut().zip(ties).filter(|(_, ties)| ties.watched_by.is_some()) {
            workload.tie(&ties);
        }
    }
}

/// Returns the example of a section of a rule's page. Doc comments carry one blank before each line.
pub(super) fn read_example(page: &str, section: &str) -> String {
    let (_, rest) =
        page.split_once(&format!("## {section}\n ```yaml\n")).unwrap_or_else(|| panic!("no {section} in {page}"));
    let lines = rest.split_once("\n ```").unwrap().0.lines();
    lines.map(|line| line.strip_prefix(' ').unwrap_or(line)).collect::<Vec<_>>().join("\n")
}

/// Mounts a ConfigMap with one file at `/conf` into a fragment in block style.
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

/// A further document: the Service of the StatefulSet that a fragment becomes.
pub(crate) const CACHE_SERVICE: &str = "\n---\n{apiVersion: v1, kind: Service, \
    metadata: {name: cache, namespace: shop, labels: {app: cache}}, \
    spec: {selector: {app: cache}, ports: [{name: redis, port: 6379}, {name: metrics, port: 9121}]}}";

/// Returns a further document: Deployment `web`, whose container has these fields.
pub(crate) fn client(fields: &str) -> String {
    format!(
        "\n---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, namespace: shop}}, \
         spec: {{template: {{spec: {{containers: [{{name: web, {fields}}}]}}}}}}}}"
    )
}

/// Adds a Namespace, so that the objects are judged as all that a cluster holds.
pub(crate) fn in_cluster(objects: &str) -> String {
    format!("{objects}\n---\n{{apiVersion: v1, kind: Namespace, metadata: {{name: shop}}}}")
}

/// What a server says, as the pages of the rules write it: `{live: cache-0, limit: 1Gi, info: {…}, config: {…}}`.
fn read_live(said: &Value) -> LiveServer {
    let fields = |value: &Value| -> Fields {
        value.as_object().into_iter().flatten().map(|(name, value)| (name.clone(), plain(value))).collect()
    };
    let run = |run: &Value| {
        let (first, last) = run.as_str().unwrap().split_once('-').unwrap();
        first.parse().unwrap()..=last.parse().unwrap()
    };
    LiveServer {
        name: plain(&said["live"]),
        container: "redis".to_owned(),
        limit_bytes: said["limit"].as_str().map(|limit| Quantity::parse(limit).unwrap().bytes().unwrap()),
        answers: Answers {
            config: fields(&said["config"]),
            info: fields(&said["info"]),
            pauses: fields(&said["pauses"]),
            cluster: fields(&said["cluster"]),
            served_slots: said["served"].as_array().map(|runs| runs.iter().map(run).collect()),
            masters: said["masters"].as_array().into_iter().flatten().map(fields).collect(),
        },
    }
}

fn findings<R: Described>(fragment: &str) -> Vec<Finding> {
    Fixture::new(fragment).findings(&*super::entry(R::INFO.id).unwrap().configure(None).unwrap())
}

#[track_caller]
fn only<R: Described>(fragment: &str) -> Finding {
    let mut findings = findings::<R>(fragment);
    assert_eq!(findings.len(), 1, "one finding of {} in {fragment}: {findings:#?}", R::INFO.id);
    findings.remove(0)
}

/// The rule is silent.
#[track_caller]
pub(crate) fn passes<R: Described>(fragment: &str) {
    let findings = findings::<R>(fragment);
    assert!(findings.is_empty(), "{fragment}: {findings:#?}");
}

/// The rule has one finding with these words in its message.
#[track_caller]
pub(crate) fn finds<R: Described>(fragment: &str, words: &str) {
    let finding = only::<R>(fragment);
    assert!(finding.message.contains(words), "{:?} is not in {:?}", words, finding.message);
}

/// The rule has one finding that a human must fix.
#[track_caller]
pub(crate) fn shows<R: Described>(fragment: &str) {
    let finding = only::<R>(fragment);
    let trust = finding.fix.map(|fix| fix.applicability);
    assert_eq!(trust, Some(Applicability::Display), "{fragment}");
}

/// The rule has one finding, whose fix is Safe, leads to `fixed`, and leaves nothing to find or to fix.
#[track_caller]
pub(crate) fn fixes<R: Described>(fragment: &str, fixed: &str) {
    let finding = only::<R>(fragment);
    assert_eq!(finding.fix.as_ref().map(|fix| fix.applicability), Some(Applicability::Safe), "{finding:#?}");
    let fixture = Fixture::new(fragment);
    let workload = Workload::read(&fixture.objects[0], &fixture.inventory).unwrap();
    let mut object = (*fixture.objects[0]).clone();
    patch::apply_fix(&mut object, Some(&workload), &finding).unwrap();
    let expected = Fixture::new(fixed);
    assert_eq!(object, *expected.objects[0], "the fix of {}", R::INFO.id);
    passes::<R>(fixed);
    // The fix touches nothing but what it says.
    assert_eq!(ObjectRef::of(&object), finding.workload);
}

/// The one finding has a fix that says this.
#[track_caller]
pub(crate) fn advises<R: Described>(fragment: &str, words: &str) {
    let description = only::<R>(fragment).fix.unwrap().description;
    assert!(description.contains(words), "{description}");
}
