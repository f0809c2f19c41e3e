//! Applies each kind of alternative as an update to a real API server, after the commands that its advice prints.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU32, Ordering};

use serde_json::{Value, json};

use super::control_plane::{self, ControlPlane, Ran};
use super::inputs::write_stream;
use super::outcome::Outcome;
use crate::kubernetes::{ObjectRef, list_differing_fields};
use crate::rules::Precaution;

/// The built-in kinds that advice changes.
const KINDS: &str = "StatefulSet Deployment DaemonSet Service ConfigMap PersistentVolumeClaim PodDisruptionBudget NetworkPolicy \
    HorizontalPodAutoscaler Pod Job";

/// The tests share one API server.
static RUNS: AtomicU32 = AtomicU32::new(0);

struct Update {
    title: String,
    old: Vec<Value>,
    new: Vec<Value>,
    precautions: Vec<Precaution>,
}

/// One update for each set of changed fields and precautions.
#[derive(Default)]
pub(super) struct Updates(BTreeMap<String, Update>);

impl Updates {
    pub(super) fn add(&mut self, place: &str, outcome: &Outcome) {
        let precautions = outcome.alternative.precautions.clone();
        let title = format!("{place}: {}", outcome.alternative.description);
        let mut update = Update { title, old: Vec::new(), new: Vec::new(), precautions };
        let mut fields = BTreeSet::new();
        for new in outcome.after.objects.iter().filter(|new| KINDS.split(' ').any(|kind| new["kind"] == kind)) {
            let old = outcome.before.objects.iter().find(|old| ObjectRef::of(old) == ObjectRef::of(new));
            if old == Some(new) {
                continue;
            }
            // An example may leave out what its rule does not read, and a saved object belongs to another cluster.
            let is_fragment =
                !new["spec"]["template"].is_null() && new["spec"]["selector"].is_null() && new["kind"] != "Job";
            if is_fragment || !new["metadata"]["uid"].is_null() {
                return;
            }
            for at in list_differing_fields(old.unwrap_or(&json!("")), new) {
                let keys = at.segments().filter(|key| key.parse::<usize>().is_err()).take(if new["data"].is_null() {
                    5
                } else {
                    1
                });
                fields.insert(format!("{} {}", new["kind"], keys.collect::<Vec<_>>().join(".")));
            }
            update.old.extend(old.cloned());
            update.new.push(new.clone());
        }
        if !fields.is_empty() {
            let commands =
                update.precautions.iter().filter(|step| step.format_instruction(false).contains("kubectl")).count();
            self.0.entry(format!("{fields:?} {commands}")).or_insert(update);
        }
    }

    /// Returns the refusals. Each update has a namespace of its own for each way to apply it.
    pub(super) fn apply(&self, test: &str) -> Vec<String> {
        let Some(plane) = control_plane::shared(test) else { return Vec::new() };
        let mut refusals = Vec::new();
        for side in ["--server-side=false", "--server-side=true"] {
            let prefix = format!("advice-{}", RUNS.fetch_add(1, Ordering::Relaxed));
            let named = self.0.values().enumerate().map(|(index, update)| (format!("{prefix}-{index}"), update));
            let mut updates: Vec<(String, &Update)> = named.collect();
            let mut olds = Vec::new();
            for (namespace, update) in &updates {
                olds.push(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}));
                olds.extend(move_to(namespace, &update.old));
            }
            let created = apply(plane, side, &olds);
            // The API server refuses some faulty inputs. Those are never deployed, so their advice needs no update.
            updates.retain(|(namespace, update)| count_in(&created, namespace) == update.old.len());
            assert!(updates.len() * 4 >= self.0.len() * 3, "{}", created.stderr);
            for (namespace, update) in &updates {
                update.precautions.iter().for_each(|precaution| take(plane, precaution, namespace, update));
            }
            let news: Vec<Value> =
                updates.iter().flat_map(|(namespace, update)| move_to(namespace, &update.new)).collect();
            let updated = apply(plane, side, &news);
            for (namespace, update) in
                updates.iter().filter(|(name, update)| count_in(&updated, name) != update.new.len())
            {
                let why = apply(plane, side, &move_to(namespace, &update.new)).stderr;
                refusals.push(format!("{}\n    refused with {side}: {why}", update.title));
            }
            println!("applied {} updates with {side}", updates.len());
        }
        refusals
    }
}

fn move_to(namespace: &str, objects: &[Value]) -> Vec<Value> {
    let mut objects = objects.to_vec();
    for object in &mut objects {
        object["metadata"]["namespace"] = namespace.into();
        if object["kind"] == "PersistentVolumeClaim" {
            object["spec"]["storageClassName"] = namespace.into();
        }
    }
    objects
}

/// Prints the namespace of each object that is taken. A label tells those from the ones that were refused.
fn apply(plane: &ControlPlane, side: &str, objects: &[Value]) -> Ran {
    let run = format!("run-{}", RUNS.fetch_add(1, Ordering::Relaxed));
    let mut objects = objects.to_vec();
    for object in &mut objects {
        object["metadata"]["labels"]["applied"] = run.as_str().into();
    }
    let applied = plane.kubectl(&["apply", side, "--validate=false", "-f", "-"], &write_stream(&objects));
    let list =
        format!("get {} -A -l applied={run} -o jsonpath={{.items[*].metadata.namespace}}", KINDS.replace(' ', ","));
    Ran { stdout: plane.kubectl(&list.split(' ').collect::<Vec<_>>(), "").done(), ..applied }
}

fn count_in(applied: &Ran, namespace: &str) -> usize {
    applied.stdout.split_whitespace().filter(|name| *name == namespace).count()
}

/// Takes a precaution in the cluster. `servers` takes those on a server.
fn take(plane: &ControlPlane, precaution: &Precaution, namespace: &str, update: &Update) {
    if let Some(command) =
        precaution.format_instruction(false).split('`').find_map(|part| part.strip_prefix("kubectl -n "))
    {
        let mut words = vec!["-n", namespace];
        words.extend(command.split(' ').skip(1).map(|word| word.trim_matches('\'')));
        plane.kubectl(&words, "").done();
    } else if *precaution == Precaution::AllowVolumeExpansion {
        let claim = update.old.iter().find(|object| object["kind"] == "PersistentVolumeClaim").unwrap();
        let name = claim["metadata"]["name"].as_str().unwrap();
        let metadata = json!({"name": namespace});
        let class = json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": metadata,
            "provisioner": "example.com/disk", "allowVolumeExpansion": true});
        let spec = json!({"storageClassName": namespace, "hostPath": {"path": "/data"},
            "accessModes": claim["spec"]["accessModes"], "capacity": claim["spec"]["resources"]["requests"],
            "claimRef": {"namespace": namespace, "name": name}});
        let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec});
        plane.apply(namespace, &write_stream([&class, &volume])).done();
        let bound = r#"{"status":{"phase":"Bound"}}"#;
        plane.kubectl(&["-n", namespace, "patch", "pvc", name, "--subresource=status", "-p", bound], "").done();
    }
}
