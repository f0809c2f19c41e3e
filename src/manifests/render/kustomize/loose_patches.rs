//! Handles the fields of a kustomization that may target objects from a missing resource or chart. Kustomize fails on
//! most of these fields if their target does not exist.

use std::path::Path;

use serde_json::{Value, json};

use super::kustomization::{Role, Scan};
use crate::kubernetes::{array_at, text_at};
use crate::manifests::render::sources::paths::{Named, normalize};
use crate::manifests::render::sources::signs::is_server;
use crate::manifests::render::trace::layer::Layer;
use crate::manifests::set::ManifestSet;

/// Rewrites a kustomization's patches, generators and replicas so that Kustomize skips them if their target is absent.
/// `applies_to_available_chart` is true if they also apply to a chart whose objects are not rendered yet.
pub(crate) fn loosen(fields: &mut Value, folder: &Path, scan: &Scan, applies_to_available_chart: bool) {
    let patches = list_targeted(fields, folder, scan);
    json_patch::merge(fields, &json!({"patchesStrategicMerge": null, "patches": patches}));
    if applies_to_available_chart {
        return;
    }
    for field in ["configMapGenerator", "secretGenerator", "replicas"] {
        if let Some(entries) = fields.get_mut(field).and_then(Value::as_array_mut) {
            entries
                .retain(|entry| (field != "replicas" && creates(entry)) || may_define(scan, text_at(entry, "/name")));
        }
    }
}

/// Returns true if a kustomization that applies to the objects of `kustomization_folder` modifies a Redis server that
/// is missing from `build`.
pub(crate) fn changes_absent_server(scan: &Scan, kustomization_folder: &Path, build: &ManifestSet) -> bool {
    let modifying_folders = scan.list_changers(kustomization_folder);
    let is_absent =
        |name: &str| is_server(name) && build.candidates().all(|workload| !workload.name.name.contains(name));
    for (folder, fields) in scan.read_kustomizations().iter().filter(|(folder, _)| modifying_folders.contains(*folder))
    {
        for patch in list_targeted(fields, folder, scan).iter().chain(array_at(fields, "/patchesJson6902")) {
            let is_workload = matches!(text_at(patch, "/target/kind"), "Deployment" | "StatefulSet");
            if is_workload
                && is_absent(text_at(patch, "/target/name"))
                && !text_at(patch, "/patch").contains("\"delete\"")
            {
                return true;
            }
        }
        let mut named = array_at(fields, "/images").iter().chain(array_at(fields, "/replicas"));
        if named.any(|entry| is_server(text_at(entry, "/name"))) && build.workloads().is_empty() {
            return true;
        }
    }
    false
}

/// Lists the patches of a kustomization in the order in which they apply, and gives each patch an explicit `target` if
/// possible.
fn list_targeted(fields: &Value, folder: &Path, scan: &Scan) -> Vec<Value> {
    let mut entries = Vec::new();
    for written in array_at(fields, "/patchesStrategicMerge").iter().filter_map(Value::as_str) {
        entries.push(if written.contains(':') { json!({"patch": written}) } else { json!({"path": written}) });
    }
    entries.extend_from_slice(array_at(fields, "/patches"));
    let mut patches = Vec::new();
    for entry in entries {
        let file = scan.copy.files.get(&normalize(&folder.join(text_at(&entry, "/path"))));
        let written = file.and_then(|file| read(scan, file));
        let documents = Layer::of_text(written.as_deref().unwrap_or(text_at(&entry, "/patch")), "".into());
        let is_named =
            !documents.is_empty() && documents.iter().all(|document| !document.text("metadata/name").is_empty());
        if entry.get("target").is_some() || !is_named {
            patches.push(entry);
            continue;
        }
        for document in documents {
            let [kind, name, namespace] = ["kind", "metadata/name", "metadata/namespace"].map(|key| document.text(key));
            // Kustomize treats the names in a patch's `target` as regular expressions, so they must be escaped.
            let [name, namespace] = [name, namespace].map(|name| regex::escape(&name).replace("\\-", "-"));
            let target = json!({"kind": kind, "name": name, "namespace": namespace});
            patches.push(json!({"target": target, "patch": document.value.to_string(), "options": entry["options"]}));
        }
    }
    patches
}

fn read(scan: &Scan, file: &Named) -> Option<String> {
    scan.drafts.get(&file.real).cloned().or_else(|| file.read())
}

fn creates(generator: &Value) -> bool {
    !matches!(text_at(generator, "/behavior"), "merge" | "replace")
}

/// Returns true if an available resource or generator may produce an object named `name`.
fn may_define(scan: &Scan, name: &str) -> bool {
    let resources = scan.inputs.iter().filter(|input| input.role == Role::Resource);
    let mut names: Vec<String> =
        resources.flat_map(|input| Layer::of_file(&input.file)).map(|object| object.text("metadata/name")).collect();
    let mut has_affix = false;
    for fields in scan.read_kustomizations().values() {
        has_affix |= fields.get("namePrefix").or(fields.get("nameSuffix")).is_some();
        let generators = array_at(fields, "/configMapGenerator").iter().chain(array_at(fields, "/secretGenerator"));
        names.extend(generators.filter(|entry| creates(entry)).map(|entry| text_at(entry, "/name").to_owned()));
    }
    names.iter().any(|defined_name| defined_name == name || (has_affix && name.contains(defined_name)))
}
