//! Finds the keys of Secrets that differ between two renderings. Their values are compared and never kept.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::kubernetes::{list, text};
use crate::manifests::render::gitops::ignores::list_deployed_folders;
use crate::manifests::render::kustomize::built::Built;
use crate::manifests::render::options::RenderOptions;
use crate::manifests::render::tools::command::Tools;
use crate::manifests::render::trace::layer::Layer;
use crate::manifests::render::trace::origin::layer_of;
use crate::manifests::set::ManifestSet;
use crate::workload::SecretKey;

const REFERENCES: [&str; 3] = ["/secretKeyRef/name", "/secretRef/name", "/secret/secretName"];

/// Returns true if a second rendering is worth its time. Unlike Argo CD, Helm and Flux let a chart look up its Secret.
pub(crate) fn may_have_random_password(deployer: &Value, set: &ManifestSet) -> bool {
    let secrets: Vec<&str> = set.documents_of_kind("Secret").map(|secret| secret.name.name.as_str()).collect();
    text(deployer, "/apiVersion").starts_with("argoproj.io/")
        && !secrets.is_empty()
        && set.workloads().iter().any(|workload| reads_secret(workload.object(), &secrets))
}

/// Returns true if a variable or a volume in a part of a workload comes from one of these Secrets.
fn reads_secret(part: &Value, secrets: &[&str]) -> bool {
    match part {
        Value::Object(fields) => {
            REFERENCES.iter().any(|at| secrets.contains(&text(part, at)))
                || fields.values().any(|field| reads_secret(field, secrets))
        }
        Value::Array(items) => items.iter().any(|item| reads_secret(item, secrets)),
        _ => false,
    }
}

/// Lists the keys that a sync of an Application or ApplicationSet replaces.
pub(crate) fn list_random_keys(application: &Value, first: &str, second: &str) -> Vec<SecretKey> {
    let spec = application.pointer("/spec/template/spec").unwrap_or(&application["spec"]);
    let second = read_secrets(second);
    let mut secrets = read_secrets(first);
    secrets.retain(|key, value| second.get(key) != Some(value) && !is_kept(spec, key));
    secrets.into_keys().collect()
}

/// Does the same for the overlays with `helmCharts` that an Application deploys.
pub(crate) fn add_random_keys_of_overlays(
    built: &mut [Built],
    plain: &ManifestSet,
    tools: &Tools,
    options: &RenderOptions,
) {
    let mut applications = BTreeMap::new();
    for set in built.iter().filter_map(|built| built.result.as_ref().ok()).chain([plain]) {
        for document in set.documents_of_kind("Application") {
            let application = layer_of(document, set.origin());
            for folder in list_deployed_folders(document, &application, &document.file, &options.boundary) {
                applications.insert(folder, application.clone());
            }
        }
    }
    for Built { overlay, result, .. } in built.iter_mut().filter(|built| built.overlay.uses_charts()) {
        let build_again = || match &options.changed {
            Some(changed) => changed.run_kustomize(overlay, tools, 2),
            None => overlay.run_kustomize(tools),
        };
        if let (Ok(set), Some(application)) = (result, applications.get(&overlay.folder.real))
            && may_have_random_password(&application.value, set)
            && let Some(first) = set.documents().first().and_then(|document| document.source.held_text())
            && let Ok(second) = build_again().and_then(|text| overlay.substitute(text))
        {
            set.facts.random_keys = list_random_keys(&application.value, first, &second.text);
        }
    }
}

fn read_secrets(rendering: &str) -> BTreeMap<SecretKey, Value> {
    let mut values = BTreeMap::new();
    let documents = rendering
        .split("\n---\n")
        .filter(|document| document.contains("Secret") && !document.contains("openAPIV3Schema"));
    for object in documents
        .flat_map(|document| Layer::of_text(document, "".into()))
        .filter(|object| object.text("kind") == "Secret")
    {
        for (key, value) in ["data", "stringData"].iter().filter_map(|field| object.value[field].as_object()).flatten()
        {
            values.insert(SecretKey { secret: object.text("metadata/name"), key: key.clone() }, value.clone());
        }
    }
    values
}

/// Without the sync option, `ignoreDifferences` only hides the change until the next sync.
fn is_kept(spec: &Value, SecretKey { secret, key }: &SecretKey) -> bool {
    let is_respected =
        list(spec, "/syncPolicy/syncOptions").iter().any(|option| option == "RespectIgnoreDifferences=true");
    is_respected
        && list(spec, "/ignoreDifferences").iter().any(|entry| {
            let name = text(entry, "/name");
            let mut pointers = list(entry, "/jsonPointers").iter().filter_map(Value::as_str);
            let may_cover_key = pointers
                .any(|pointer| ["/data", "/stringData", key].iter().any(|end| pointer.ends_with(end)))
                || entry.get("jqPathExpressions").or_else(|| entry.get("managedFieldsManagers")).is_some();
            matches!(text(entry, "/kind"), "Secret" | "*")
                && (name.is_empty() || name == secret || name.contains("{{"))
                && may_cover_key
        })
}
