//! Handles the fields of a kustomization that may target objects from a missing resource or chart. Kustomize fails on
//! most of these fields if their target does not exist.

use std::path::Path;

use serde_json::{Value, json};

use super::kustomization::{InputRole, KustomizationScan};
use crate::kubernetes::{array_at, text_at};
use crate::manifests::render::sources::paths::{ReadablePath, normalize_path_lexically};
use crate::manifests::render::sources::signs::is_redis_server_name;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::manifests::set::ManifestSet;

/// Rewrites a kustomization's patches, generators and replicas so that Kustomize skips them if their target is absent.
/// `also_modifies_helm_chart` is true if they also apply to an available chart, whose objects are not known yet.
pub(crate) fn make_patches_tolerate_missing_objects(
    kustomization: &mut Value,
    folder: &Path,
    scan: &KustomizationScan,
    also_modifies_helm_chart: bool,
) {
    let patches = list_patches_and_make_targets_explicit(kustomization, folder, scan);
    json_patch::merge(kustomization, &json!({"patchesStrategicMerge": null, "patches": patches}));
    if also_modifies_helm_chart {
        return;
    }
    for field in ["configMapGenerator", "secretGenerator", "replicas"] {
        if let Some(entries) = kustomization.get_mut(field).and_then(Value::as_array_mut) {
            entries.retain(|entry| {
                (field != "replicas" && generator_creates_new_object(entry))
                    || may_define_object_named(scan, text_at(entry, "/name"))
            });
        }
    }
}

/// Returns true if a kustomization that applies to the objects of `kustomization_folder` modifies a Redis server that
/// is missing from `build`.
pub(crate) fn is_redis_patched_but_missing_from_build(
    scan: &KustomizationScan,
    kustomization_folder: &Path,
    build: &ManifestSet,
) -> bool {
    let modifying_folders = scan.list_kustomization_folders_that_modify(kustomization_folder);
    let is_absent = |name: &str| {
        is_redis_server_name(name)
            && build.redis_candidate_documents().all(|workload| !workload.name.name.contains(name))
    };
    for (folder, fields) in
        scan.parse_kustomizations_by_folder().iter().filter(|(folder, _)| modifying_folders.contains(*folder))
    {
        for patch in list_patches_and_make_targets_explicit(fields, folder, scan)
            .iter()
            .chain(array_at(fields, "/patchesJson6902"))
        {
            let is_workload = matches!(text_at(patch, "/target/kind"), "Deployment" | "StatefulSet");
            if is_workload
                && is_absent(text_at(patch, "/target/name"))
                && !text_at(patch, "/patch").contains("\"delete\"")
            {
                return true;
            }
        }
        let mut named = array_at(fields, "/images").iter().chain(array_at(fields, "/replicas"));
        if named.any(|entry| is_redis_server_name(text_at(entry, "/name"))) && build.redis_workloads().is_empty() {
            return true;
        }
    }
    false
}

/// Lists the patches of a kustomization in the order in which they apply, and gives each patch an explicit `target` if
/// possible.
fn list_patches_and_make_targets_explicit(
    kustomization: &Value,
    folder: &Path,
    scan: &KustomizationScan,
) -> Vec<Value> {
    let mut entries = Vec::new();
    for written in array_at(kustomization, "/patchesStrategicMerge").iter().filter_map(Value::as_str) {
        entries.push(if written.contains(':') { json!({"patch": written}) } else { json!({"path": written}) });
    }
    entries.extend_from_slice(array_at(kustomization, "/patches"));
    let mut patches = Vec::new();
    for entry in entries {
        let file = scan.copy.files.get(&normalize_path_lexically(&folder.join(text_at(&entry, "/path"))));
        let written = file.and_then(|file| read_edited_or_original_file(scan, file));
        let documents = YamlLayer::parse_documents(written.as_deref().unwrap_or(text_at(&entry, "/patch")), "".into());
        let is_named = !documents.is_empty()
            && documents.iter().all(|document| !document.scalar_text_at("metadata/name").is_empty());
        if entry.get("target").is_some() || !is_named {
            patches.push(entry);
            continue;
        }
        for document in documents {
            let [kind, name, namespace] =
                ["kind", "metadata/name", "metadata/namespace"].map(|key| document.scalar_text_at(key));
            // Kustomize treats the names in a patch's `target` as regular expressions, so they must be escaped.
            let [name, namespace] = [name, namespace].map(|name| regex::escape(&name).replace("\\-", "-"));
            let target = json!({"kind": kind, "name": name, "namespace": namespace});
            patches.push(json!({"target": target, "patch": document.value.to_string(), "options": entry["options"]}));
        }
    }
    patches
}

fn read_edited_or_original_file(scan: &KustomizationScan, file: &ReadablePath) -> Option<String> {
    scan.drafts.get(&file.canonical).cloned().or_else(|| file.read_text())
}

fn generator_creates_new_object(generator: &Value) -> bool {
    !matches!(text_at(generator, "/behavior"), "merge" | "replace")
}

/// Returns true if an available resource or generator may produce an object named `name`.
fn may_define_object_named(scan: &KustomizationScan, name: &str) -> bool {
    let resources = scan.inputs.iter().filter(|input| input.role == InputRole::Resource);
    let mut names: Vec<String> = resources
        .flat_map(|input| YamlLayer::read_documents(&input.file))
        .map(|object| object.scalar_text_at("metadata/name"))
        .collect();
    let mut has_affix = false;
    for fields in scan.parse_kustomizations_by_folder().values() {
        has_affix |= fields.get("namePrefix").or(fields.get("nameSuffix")).is_some();
        let generators = array_at(fields, "/configMapGenerator").iter().chain(array_at(fields, "/secretGenerator"));
        names.extend(
            generators
                .filter(|entry| generator_creates_new_object(entry))
                .map(|entry| text_at(entry, "/name").to_owned()),
        );
    }
    names.iter().any(|defined_name| defined_name == name || (has_affix && name.contains(defined_name)))
}
