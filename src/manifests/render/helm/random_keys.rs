//! Finds the keys of Secrets whose values differ between two renderings of one chart. The values are compared and never
//! stored.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::kubernetes::{array_at, text_at};
use crate::manifests::render::gitops::ignores::list_deployed_non_chart_folders;
use crate::manifests::render::kustomize::built::BuiltOverlay;
use crate::manifests::render::options::RenderOptions;
use crate::manifests::render::tools::command::RenderTools;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::manifests::render::trace::origin::layer_from_document;
use crate::manifests::set::ManifestSet;
use crate::workload::RandomSecretKey;

const REFERENCES: [&str; 3] = ["/secretKeyRef/name", "/secretRef/name", "/secret/secretName"];

/// Returns true if Argo CD deploys a Redis workload that reads a rendered Secret, so that rendering twice to detect a
/// random password is worth its cost. Helm and Flux are exempt because they let a chart look up its existing Secret.
pub(crate) fn is_argo_deployed_redis_using_rendered_secret(deployer: &Value, set: &ManifestSet) -> bool {
    let secrets: Vec<&str> = set.documents_of_kind("Secret").map(|secret| secret.name.name.as_str()).collect();
    text_at(deployer, "/apiVersion").starts_with("argoproj.io/")
        && !secrets.is_empty()
        && set.redis_workloads().iter().any(|workload| references_any_secret(workload.object(), &secrets))
}

/// Returns true if an environment variable or a volume anywhere in `value` refers to one of the Secrets in
/// `secret_names`.
fn references_any_secret(value: &Value, secret_names: &[&str]) -> bool {
    match value {
        Value::Object(fields) => {
            REFERENCES.iter().any(|pointer| secret_names.contains(&text_at(value, pointer)))
                || fields.values().any(|field| references_any_secret(field, secret_names))
        }
        Value::Array(items) => items.iter().any(|item| references_any_secret(item, secret_names)),
        _ => false,
    }
}

/// Lists the Secret keys that differ between two renderings, and that each sync of the Argo CD Application or
/// ApplicationSet therefore replaces.
pub(crate) fn list_secret_keys_regenerated_on_sync(
    application: &Value,
    first_rendering: &str,
    second_rendering: &str,
) -> Vec<RandomSecretKey> {
    let spec = application.pointer("/spec/template/spec").unwrap_or(&application["spec"]);
    let second = read_secret_values(second_rendering);
    let mut secrets = read_secret_values(first_rendering);
    secrets.retain(|key, value| second.get(key) != Some(value) && !is_key_preserved_on_sync(spec, key));
    secrets.into_keys().collect()
}

/// Builds each overlay with `helmCharts` that an Argo CD Application deploys a second time, and records the Secret keys
/// that differ.
pub(crate) fn rebuild_overlays_to_record_random_secret_keys(
    built: &mut [BuiltOverlay],
    plain_manifests: &ManifestSet,
    tools: &RenderTools,
    options: &RenderOptions,
) {
    let mut applications = BTreeMap::new();
    for set in built.iter().filter_map(|built| built.result.as_ref().ok()).chain([plain_manifests]) {
        for document in set.documents_of_kind("Application") {
            let application = layer_from_document(document, set.origin());
            for folder in list_deployed_non_chart_folders(document, &application, &document.file, &options.boundary) {
                applications.insert(folder, application.clone());
            }
        }
    }
    for BuiltOverlay { overlay, result, .. } in built.iter_mut().filter(|built| built.overlay.uses_helm_charts()) {
        let build_again = || match &options.changed {
            Some(changed) => changed.run_kustomize_cached(overlay, tools, 2),
            None => overlay.run_kustomize(tools),
        };
        if let (Ok(set), Some(application)) = (result, applications.get(&overlay.folder.canonical))
            && is_argo_deployed_redis_using_rendered_secret(&application.value, set)
            && let Some(first) = set.documents().first().and_then(|document| document.source.in_memory_text())
            && let Ok(second) = build_again().and_then(|text| overlay.substitute_flux_variables(text))
        {
            set.facts.random_keys = list_secret_keys_regenerated_on_sync(&application.value, first, &second.text);
        }
    }
}

fn read_secret_values(rendering: &str) -> BTreeMap<RandomSecretKey, Value> {
    let mut values = BTreeMap::new();
    let documents = rendering
        .split("\n---\n")
        .filter(|document| document.contains("Secret") && !document.contains("openAPIV3Schema"));
    for object in documents
        .flat_map(|document| YamlLayer::parse_documents(document, "".into()))
        .filter(|object| object.scalar_text_at("kind") == "Secret")
    {
        for (key, value) in ["data", "stringData"].iter().filter_map(|field| object.value[field].as_object()).flatten()
        {
            values.insert(
                RandomSecretKey { secret: object.scalar_text_at("metadata/name"), key: key.clone() },
                value.clone(),
            );
        }
    }
    values
}

/// Returns true if Argo CD keeps the live value of a Secret key. Without the sync option `RespectIgnoreDifferences`,
/// `ignoreDifferences` only hides the change until the next sync.
fn is_key_preserved_on_sync(application_spec: &Value, RandomSecretKey { secret, key }: &RandomSecretKey) -> bool {
    let is_respected = array_at(application_spec, "/syncPolicy/syncOptions")
        .iter()
        .any(|option| option == "RespectIgnoreDifferences=true");
    is_respected
        && array_at(application_spec, "/ignoreDifferences").iter().any(|entry| {
            let name = text_at(entry, "/name");
            let mut pointers = array_at(entry, "/jsonPointers").iter().filter_map(Value::as_str);
            let may_cover_key = pointers
                .any(|pointer| ["/data", "/stringData", key].iter().any(|end| pointer.ends_with(end)))
                || entry.get("jqPathExpressions").or_else(|| entry.get("managedFieldsManagers")).is_some();
            matches!(text_at(entry, "/kind"), "Secret" | "*")
                && (name.is_empty() || name == secret || name.contains("{{"))
                && may_cover_key
        })
}
