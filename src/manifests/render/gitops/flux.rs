//! Reads the Helm release that a Flux HelmRelease or a k3s HelmChart installs. The two kinds have equivalent fields
//! under different names.

use std::path::Path;
use std::sync::Arc;

use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::release::{ChartInstaller, DeclaredRelease};
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::helm::chart::ChartSource;
use crate::manifests::render::helm::helm_invocation::{HelmInvocation, MAX_RELEASE_NAME, ValuesArgument};
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::trace::layer::{YamlLayer, find_value_by_keys};

/// The text that replaces a Helm value which comes from a Secret. The rules treat this text as an unknown value.
const SECRET_PLACEHOLDER: &str = "${FROM_SECRET}";

pub(crate) fn read_helm_release(installer: &ChartInstaller) -> DeclaredRelease {
    let object = &installer.object;
    let reference = object
        .subtree_at_path("spec/chartRef")
        .map(|reference| (find_referenced_object(installer, &reference), reference));
    let chart = match &reference {
        Some((Ok(source), _)) => {
            format!("{}{}", source.scalar_text_at("spec/url"), source.scalar_text_at("spec/chart"))
        }
        Some((Err(_), reference)) => reference.scalar_text_at("name"),
        // In the first version of the HelmRelease API, the fields are directly under `chart`, without an inner `spec`.
        None => ["spec/chart", "name", "path"].map(|key| object.scalar_text_at(&format!("spec/chart/{key}"))).concat(),
    };
    let source = reference.map(|(source, _)| source).transpose();
    let chart_and_template = source.and_then(|source| {
        let template = source
            .and_then(|source| source.subtree_at_path("spec"))
            .or_else(|| object.subtree_at_path("spec/chart/spec"));
        let template = template.or_else(|| object.subtree_at_path("spec/chart"));
        let template = template.ok_or_else(|| RenderError::Unsupported("it names no chart".to_owned()))?;
        Ok((resolve_chart_source(installer, &template)?, template))
    });
    let invocation =
        chart_and_template.clone().and_then(|(chart, template)| build_helm_invocation(installer, chart, &template));
    DeclaredRelease::new(&chart, object.subtree_at_path("spec/values").as_slice(), invocation)
        .with_chart_if_invocation_is_error(chart_and_template.ok().map(|(chart, _)| chart))
}

fn build_helm_invocation(
    installer: &ChartInstaller,
    chart: ChartSource,
    chart_spec: &YamlLayer,
) -> Result<HelmInvocation, RenderError> {
    let object = &installer.object;
    let (name, target) = (&installer.name.name, object.scalar_text_at("spec/targetNamespace"));
    let release = match object.scalar_text_at("spec/releaseName") {
        given if !given.is_empty() => given,
        _ if target.is_empty() => name.clone(),
        _ => format!("{target}-{name}"),
    };
    let namespace = if target.is_empty() { &installer.name.namespace } else { &target };
    let mut invocation = HelmInvocation::new(chart, &shorten_release_name_with_hash_if_too_long(release), namespace);
    let is_optional = chart_spec.scalar_text_at("ignoreMissingValuesFiles") == "true";
    for file in chart_spec.subtree_at_path("valuesFile").into_iter().chain(chart_spec.list_items_at("valuesFiles")) {
        invocation.replaces_defaults = true;
        let path = file.value.as_str().unwrap_or_default();
        // If the chart comes from a git repository, the path of a values file is relative to the repository's root.
        let local = invocation.local_chart().and_then(|_| installer.find_path_in_repository(path));
        invocation
            .values
            .push(local.map_or_else(|| ValuesArgument::InChart(path.to_owned(), is_optional), ValuesArgument::File));
    }
    let first_reference = invocation.values.len();
    for reference in object.list_items_at("spec/valuesFrom") {
        add_helm_values_of_values_from_entry(&mut invocation, installer, &reference)?;
    }
    invocation.values.extend(object.subtree_at_path("spec/values").map(ValuesArgument::Inline));
    drop_set_arguments_overridden_by_later_values(
        &mut invocation.values,
        first_reference,
        &object.value["spec"]["values"],
    );
    invocation.common_metadata = object.subtree_at_path("spec/commonMetadata");
    for renderer in object.list_items_at("spec/postRenderers") {
        // Only inline patches are accepted, because any other field of a patch could name a file to fetch.
        let is_inline = renderer.list_items_at("kustomize/patches").iter().all(has_only_patch_and_target_keys);
        let is_old = ["patchesStrategicMerge", "patchesJson6902"]
            .iter()
            .any(|old| renderer.value["kustomize"].get(old).is_some());
        if !is_inline || is_old {
            return Err(RenderError::Unsupported(
                "only `patches` and `images` of postRenderers are supported".to_owned(),
            ));
        }
        invocation.post_renderers.extend(renderer.subtree_at_path("kustomize"));
    }
    Ok(invocation)
}

/// Replaces the end of a long release name with its hash, as Flux does.
fn shorten_release_name_with_hash_if_too_long(name: String) -> String {
    if name.len() <= MAX_RELEASE_NAME {
        return name;
    }
    let hash: Vec<String> = Sha256::digest(&name).iter().take(6).map(|byte| format!("{byte:02x}")).collect();
    format!("{name:.40}-{}", hash.concat())
}

fn has_only_patch_and_target_keys(patch: &YamlLayer) -> bool {
    patch.value.as_object().is_some_and(|fields| fields.keys().all(|key| key == "patch" || key == "target"))
}

fn find_referenced_object(installer: &ChartInstaller, reference: &YamlLayer) -> Result<YamlLayer, RenderError> {
    let (kind, name) = (reference.scalar_text_at("kind"), reference.scalar_text_at("name"));
    let object = installer.find_object_in_nearest_file(&kind, &reference.scalar_text_at("namespace"), &name);
    object.ok_or_else(|| RenderError::MissingSource(format!("{kind} {name}")))
}

/// Returns the chart that the `spec` of a Flux chart template, HelmChart or OCIRepository refers to.
fn resolve_chart_source(installer: &ChartInstaller, spec: &YamlLayer) -> Result<ChartSource, RenderError> {
    let Some(reference) = spec.subtree_at_path("sourceRef") else {
        if !spec.scalar_text_at("git").is_empty() {
            return installer.find_chart_in_repository(&spec.scalar_text_at("path"));
        }
        let mut repository = format!("{}{}", spec.scalar_text_at("url"), spec.scalar_text_at("repository"));
        let versions = ["ref/semver", "ref/tag", "version"].map(|key| spec.scalar_text_at(key));
        let mut version = versions.into_iter().find(|version| !version.is_empty()).unwrap_or_default();
        let digest = spec.scalar_text_at("ref/digest");
        if !digest.is_empty() {
            repository = format!("{repository}@{digest}");
        }
        // An OCIRepository without `ref` follows the tag `latest`.
        if version.is_empty() && !spec.scalar_text_at("url").is_empty() {
            version = if digest.is_empty() { "latest".to_owned() } else { "by its digest".to_owned() };
        }
        let is_plain_http = spec.scalar_text_at("insecure") == "true";
        return Ok(ChartSource::Remote(RemoteChart {
            repository,
            name: spec.scalar_text_at("name"),
            version,
            is_plain_http,
        }));
    };
    if reference.scalar_text_at("kind") != "HelmRepository" {
        return installer.find_chart_in_repository(&spec.scalar_text_at("chart"));
    }
    let (name, version) = (spec.scalar_text_at("chart"), spec.scalar_text_at("version"));
    Ok(ChartSource::Remote(match find_referenced_object(installer, &reference) {
        Ok(source) => {
            let is_plain_http = source.scalar_text_at("spec/insecure") == "true";
            RemoteChart { repository: source.scalar_text_at("spec/url"), name, version, is_plain_http }
        }
        Err(_) => RemoteChart::from_source_object_absent_from_manifests(
            &format!("HelmRepository {}", reference.scalar_text_at("name")),
            name,
            version,
        ),
    }))
}

/// Adds the values of one entry of a HelmRelease's `valuesFrom` to the invocation. Secrets are never read.
fn add_helm_values_of_values_from_entry(
    invocation: &mut HelmInvocation,
    installer: &ChartInstaller,
    values_from_entry: &YamlLayer,
) -> Result<(), RenderError> {
    let (kind, name, target) = (
        values_from_entry.scalar_text_at("kind"),
        values_from_entry.scalar_text_at("name"),
        values_from_entry.scalar_text_at("targetPath"),
    );
    let key = Some(values_from_entry.scalar_text_at("valuesKey"))
        .filter(|key| !key.is_empty())
        .unwrap_or_else(|| "values.yaml".into());
    let is_config_map = kind == "ConfigMap";
    let config_map = is_config_map.then(|| installer.find_object_in_nearest_file(&kind, "", &name)).flatten();
    let generated = (is_config_map && config_map.is_none())
        .then(|| installer.find_file_that_generates_config_map_key(&name, &key))
        .flatten();
    let unwritten = |text: &str| YamlLayer::new(Arc::new(Value::from(text)), None);
    let is_optional = values_from_entry.scalar_text_at("optional") == "true";
    let values =
        match (config_map.as_ref().and_then(|object| object.subtree_at_keys(&["data".to_owned(), key])), generated) {
            (Some(values), _) if target.is_empty() => ValuesArgument::Inline(values),
            (Some(value), _) => build_set_argument_for_target_path(values_from_entry, value),
            (None, Some(file)) if target.is_empty() => ValuesArgument::File(file),
            (None, Some(file)) => build_set_argument_for_target_path(
                values_from_entry,
                unwritten(file.read_text().unwrap_or_default().trim_end()),
            ),
            (None, None) if is_optional && config_map.is_some() => return Ok(()),
            (None, None) if !target.is_empty() => {
                ValuesArgument::from_key_and_value(&target, unwritten(SECRET_PLACEHOLDER), true)
            }
            (None, None) if is_optional && !is_object_in_manifest_sets_or_release_file(installer, &kind, &name) => {
                invocation.caveats.assumptions.push(format!("that the optional {kind} {name} does not exist"));
                return Ok(());
            }
            (None, None) => {
                return Err(RenderError::Unsupported(format!(
                    "its values come from {kind} {name}, which was not read"
                )));
            }
        };
    invocation.values.push(values);
    Ok(())
}

/// Returns true if an object of this kind and name is in a manifest set or in the HelmRelease's own file. That file is
/// read again because Secrets from plain manifests are not kept in memory.
fn is_object_in_manifest_sets_or_release_file(installer: &ChartInstaller, kind: &str, name: &str) -> bool {
    let file = ReadablePath::new(Path::new(&*installer.location.file), installer.boundary);
    let mut objects = file.iter().flat_map(YamlLayer::read_documents);
    objects.any(|object| object.scalar_text_at("kind") == kind && object.scalar_text_at("metadata/name") == name)
        || installer.find_object_in_nearest_file(kind, "", name).is_some()
}

/// Returns the `--set` assignment for a `valuesFrom` entry with a `targetPath`. Flux strips the quotes from a quoted
/// value and treats it as a string.
fn build_set_argument_for_target_path(values_from_entry: &YamlLayer, value: YamlLayer) -> ValuesArgument {
    let target = &values_from_entry.scalar_text_at("targetPath");
    let text = value.value.as_str().unwrap_or_default();
    if values_from_entry.scalar_text_at("literal") == "true" {
        let escaped = text.replace('\\', "\\\\").replace(',', "\\,").replace('{', "\\{");
        return ValuesArgument::Set(format!("{target}={escaped}"), true, value.assigned_to_key_path(target, '.'));
    }
    match ['\'', '"'].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote)) {
        Some(bare) => ValuesArgument::from_key_and_value(target, value.with_value(Value::from(bare)), true),
        None => ValuesArgument::from_key_and_value(target, value, false),
    }
}

/// Removes the `--set` assignments that later values override in Flux. Helm would give them precedence over every file.
///
/// Flux merges `inline_values` before the first assignment and again at the end. The first assignment survives if it
/// writes into a map that no earlier `valuesFrom` entry has, since Flux then modifies the map of the inline values in
/// place.
fn drop_set_arguments_overridden_by_later_values(
    values: &mut Vec<ValuesArgument>,
    first_values_from_index: usize,
    inline_values: &Value,
) {
    let Some(first) = values.iter().position(|source| matches!(source, ValuesArgument::Set(..))) else { return };
    let earlier: Vec<YamlLayer> =
        values.iter().take(first).skip(first_values_from_index).flat_map(read_yaml_of_inline_or_file_values).collect();
    let is_only_inline = |keys: &[String]| {
        find_value_by_keys(inline_values, keys).is_some_and(Value::is_object)
            && earlier.iter().all(|layer| find_value_by_keys(&layer.value, keys).is_none())
    };
    let mut later: Vec<YamlLayer> = Vec::new();
    for index in (first..values.len()).rev() {
        let Some(ValuesArgument::Set(_, _, set)) = values.get(index) else {
            later.extend(values.get(index).into_iter().flat_map(read_yaml_of_inline_or_file_values));
            continue;
        };
        let mut parents = (1..set.target.len()).filter_map(|depth| set.target.get(..depth));
        let survives = index == first && parents.any(is_only_inline);
        if !survives && later.iter().any(|layer| find_value_by_keys(&layer.value, &set.target).is_some()) {
            values.remove(index);
        }
    }
}

fn read_yaml_of_inline_or_file_values(values: &ValuesArgument) -> Vec<YamlLayer> {
    match values {
        ValuesArgument::Inline(layer) => [layer.parse_embedded_yaml(), vec![layer.clone()]].concat(),
        ValuesArgument::File(file) => YamlLayer::read_documents(file),
        ValuesArgument::InChart(..) | ValuesArgument::Set(..) => Vec::new(),
    }
}

pub(crate) fn read_k3s_helm_chart(installer: &ChartInstaller) -> DeclaredRelease {
    let object = &installer.object;
    let (chart, repository) = (object.scalar_text_at("spec/chart"), object.scalar_text_at("spec/repo"));
    // A HelmChartConfig of the same name overrides the values.
    let config = installer.find_object_in_nearest_file("HelmChartConfig", "", &installer.name.name);
    let chart_and_config = || std::iter::once(object).chain(&config);
    let values: Vec<YamlLayer> = chart_and_config()
        .flat_map(|source| [source.subtree_at_path("spec/valuesContent"), source.subtree_at_path("spec/values")])
        .flatten()
        .collect();
    if chart_and_config().any(|source| source.subtree_at_path("spec/valuesSecrets").is_some())
        || (repository.is_empty() && !chart.contains("://"))
    {
        let reason = "its chart or values are only in the cluster".to_owned();
        return DeclaredRelease::new(&chart, &values, Err(RenderError::Unsupported(reason)));
    }
    let (repository, name) =
        if repository.is_empty() { (chart.clone(), String::new()) } else { (repository, chart.clone()) };
    let is_plain_http = object.scalar_text_at("spec/plainHTTP") == "true";
    let remote = RemoteChart { repository, name, version: object.scalar_text_at("spec/version"), is_plain_http };
    let target = object.scalar_text_at("spec/targetNamespace");
    let namespace = if target.is_empty() { &installer.name.namespace } else { &target };
    let mut invocation = HelmInvocation::new(ChartSource::Remote(remote), &installer.name.name, namespace);
    invocation.values.extend(values.iter().cloned().map(ValuesArgument::Inline));
    for path in object.value.pointer("/spec/set").and_then(Value::as_object).into_iter().flat_map(|set| set.keys()) {
        let value = object.subtree_at_keys(&["spec".to_owned(), "set".to_owned(), path.clone()]);
        invocation.values.extend(value.map(|value| ValuesArgument::from_key_and_value(path, value, false)));
    }
    DeclaredRelease::new(&chart, &values, Ok(invocation))
}
