//! Reads the Helm release that a Flux HelmRelease or a k3s HelmChart installs. The two kinds have equivalent fields
//! under different names.

use std::path::Path;
use std::sync::Arc;

use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::release::{Installer, Release};
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::helm::chart::ChartSource;
use crate::manifests::render::helm::helm_invocation::{HelmInvocation, MAX_RELEASE_NAME, Values};
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::trace::layer::{Layer, find};

/// The text that replaces a Helm value which comes from a Secret. The rules treat this text as an unknown value.
const SECRET_PLACEHOLDER: &str = "${FROM_SECRET}";

pub(crate) fn read_helm_release(installer: &Installer) -> Release {
    let object = &installer.object;
    let reference = object.below("spec/chartRef").map(|reference| (find_referenced(installer, &reference), reference));
    let chart = match &reference {
        Some((Ok(source), _)) => format!("{}{}", source.text("spec/url"), source.text("spec/chart")),
        Some((Err(_), reference)) => reference.text("name"),
        // In the first version of the HelmRelease API, the fields are directly under `chart`, without an inner `spec`.
        None => ["spec/chart", "name", "path"].map(|key| object.text(&format!("spec/chart/{key}"))).concat(),
    };
    let source = reference.map(|(source, _)| source).transpose();
    let chart_and_template = source.and_then(|source| {
        let template = source.and_then(|source| source.below("spec")).or_else(|| object.below("spec/chart/spec"));
        let template = template.or_else(|| object.below("spec/chart"));
        let template = template.ok_or_else(|| Obstacle::Unsupported("it names no chart".to_owned()))?;
        Ok((find_chart(installer, &template)?, template))
    });
    let invocation = chart_and_template.clone().and_then(|(chart, template)| plan_release(installer, chart, &template));
    Release::new(&chart, object.below("spec/values").as_slice(), invocation)
        .with_chart(chart_and_template.ok().map(|(chart, _)| chart))
}

fn plan_release(installer: &Installer, chart: ChartSource, chart_spec: &Layer) -> Result<HelmInvocation, Obstacle> {
    let object = &installer.object;
    let (name, target) = (&installer.name.name, object.text("spec/targetNamespace"));
    let release = match object.text("spec/releaseName") {
        given if !given.is_empty() => given,
        _ if target.is_empty() => name.clone(),
        _ => format!("{target}-{name}"),
    };
    let namespace = if target.is_empty() { &installer.name.namespace } else { &target };
    let mut invocation = HelmInvocation::new(chart, &shorten(release), namespace);
    let is_optional = chart_spec.text("ignoreMissingValuesFiles") == "true";
    for file in chart_spec.below("valuesFile").into_iter().chain(chart_spec.items("valuesFiles")) {
        invocation.replaces_defaults = true;
        let path = file.value.as_str().unwrap_or_default();
        // If the chart comes from a git repository, the path of a values file is relative to the repository's root.
        let local = invocation.local_chart().and_then(|_| installer.find_path(path));
        invocation.values.push(local.map_or_else(|| Values::InChart(path.to_owned(), is_optional), Values::File));
    }
    let first_reference = invocation.values.len();
    for reference in object.items("spec/valuesFrom") {
        add_values_from(&mut invocation, installer, &reference)?;
    }
    invocation.values.extend(object.below("spec/values").map(Values::Inline));
    drop_overridden(&mut invocation.values, first_reference, &object.value["spec"]["values"]);
    invocation.common_metadata = object.below("spec/commonMetadata");
    for renderer in object.items("spec/postRenderers") {
        // Only inline patches are accepted, because any other field of a patch could name a file to fetch.
        let is_inline = renderer.items("kustomize/patches").iter().all(is_inline_patch);
        let is_old = ["patchesStrategicMerge", "patchesJson6902"]
            .iter()
            .any(|old| renderer.value["kustomize"].get(old).is_some());
        if !is_inline || is_old {
            return Err(Obstacle::Unsupported("only `patches` and `images` of postRenderers are supported".to_owned()));
        }
        invocation.post_renderers.extend(renderer.below("kustomize"));
    }
    Ok(invocation)
}

/// Replaces the end of a long release name with its hash, as Flux does.
fn shorten(name: String) -> String {
    if name.len() <= MAX_RELEASE_NAME {
        return name;
    }
    let hash: Vec<String> = Sha256::digest(&name).iter().take(6).map(|byte| format!("{byte:02x}")).collect();
    format!("{name:.40}-{}", hash.concat())
}

fn is_inline_patch(patch: &Layer) -> bool {
    patch.value.as_object().is_some_and(|fields| fields.keys().all(|key| key == "patch" || key == "target"))
}

fn find_referenced(installer: &Installer, reference: &Layer) -> Result<Layer, Obstacle> {
    let (kind, name) = (reference.text("kind"), reference.text("name"));
    let object = installer.find(&kind, &reference.text("namespace"), &name);
    object.ok_or_else(|| Obstacle::MissingSource(format!("{kind} {name}")))
}

/// Returns the chart that the `spec` of a Flux chart template, HelmChart or OCIRepository refers to.
fn find_chart(installer: &Installer, spec: &Layer) -> Result<ChartSource, Obstacle> {
    let Some(reference) = spec.below("sourceRef") else {
        if !spec.text("git").is_empty() {
            return installer.find_chart(&spec.text("path"));
        }
        let mut repository = format!("{}{}", spec.text("url"), spec.text("repository"));
        let versions = ["ref/semver", "ref/tag", "version"].map(|key| spec.text(key));
        let mut version = versions.into_iter().find(|version| !version.is_empty()).unwrap_or_default();
        let digest = spec.text("ref/digest");
        if !digest.is_empty() {
            repository = format!("{repository}@{digest}");
        }
        // An OCIRepository without `ref` follows the tag `latest`.
        if version.is_empty() && !spec.text("url").is_empty() {
            version = if digest.is_empty() { "latest".to_owned() } else { "by its digest".to_owned() };
        }
        let is_plain_http = spec.text("insecure") == "true";
        return Ok(ChartSource::Remote(RemoteChart { repository, name: spec.text("name"), version, is_plain_http }));
    };
    if reference.text("kind") != "HelmRepository" {
        return installer.find_chart(&spec.text("chart"));
    }
    let (name, version) = (spec.text("chart"), spec.text("version"));
    Ok(ChartSource::Remote(match find_referenced(installer, &reference) {
        Ok(source) => {
            let is_plain_http = source.text("spec/insecure") == "true";
            RemoteChart { repository: source.text("spec/url"), name, version, is_plain_http }
        }
        Err(_) => RemoteChart::of_unread_source(&format!("HelmRepository {}", reference.text("name")), name, version),
    }))
}

/// Adds the values of one entry of a HelmRelease's `valuesFrom` to the invocation. Secrets are never read.
fn add_values_from(invocation: &mut HelmInvocation, installer: &Installer, reference: &Layer) -> Result<(), Obstacle> {
    let (kind, name, target) = (reference.text("kind"), reference.text("name"), reference.text("targetPath"));
    let key = Some(reference.text("valuesKey")).filter(|key| !key.is_empty()).unwrap_or_else(|| "values.yaml".into());
    let is_config_map = kind == "ConfigMap";
    let config_map = is_config_map.then(|| installer.find(&kind, "", &name)).flatten();
    let generated = (is_config_map && config_map.is_none()).then(|| installer.find_generated(&name, &key)).flatten();
    let unwritten = |text: &str| Layer::new(Arc::new(Value::from(text)), None);
    let is_optional = reference.text("optional") == "true";
    let values = match (config_map.as_ref().and_then(|object| object.below_keys(&["data".to_owned(), key])), generated)
    {
        (Some(values), _) if target.is_empty() => Values::Inline(values),
        (Some(value), _) => assign(reference, value),
        (None, Some(file)) if target.is_empty() => Values::File(file),
        (None, Some(file)) => assign(reference, unwritten(file.read().unwrap_or_default().trim_end())),
        (None, None) if is_optional && config_map.is_some() => return Ok(()),
        (None, None) if !target.is_empty() => Values::assignment(&target, unwritten(SECRET_PLACEHOLDER), true),
        (None, None) if is_optional && !is_among_files(installer, &kind, &name) => {
            invocation.caveats.assumptions.push(format!("that the optional {kind} {name} does not exist"));
            return Ok(());
        }
        (None, None) => {
            return Err(Obstacle::Unsupported(format!("its values come from {kind} {name}, which was not read")));
        }
    };
    invocation.values.push(values);
    Ok(())
}

/// Returns true if the object is in a rendering or in the release's own file. That file is read again because the sets
/// of unrendered manifests keep no Secrets.
fn is_among_files(installer: &Installer, kind: &str, name: &str) -> bool {
    let file = Named::new(Path::new(&*installer.location.file), installer.boundary);
    let mut objects = file.iter().flat_map(Layer::of_file);
    objects.any(|object| object.text("kind") == kind && object.text("metadata/name") == name)
        || installer.find(kind, "", name).is_some()
}

/// Returns the `--set` assignment for a `valuesFrom` entry with a `targetPath`. Flux strips the quotes from a quoted
/// value and treats it as a string.
fn assign(reference: &Layer, value: Layer) -> Values {
    let target = &reference.text("targetPath");
    let text = value.value.as_str().unwrap_or_default();
    if reference.text("literal") == "true" {
        let escaped = text.replace('\\', "\\\\").replace(',', "\\,").replace('{', "\\{");
        return Values::Set(format!("{target}={escaped}"), true, value.assigned_to(target, '.'));
    }
    match ['\'', '"'].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote)) {
        Some(bare) => Values::assignment(target, value.with_value(Value::from(bare)), true),
        None => Values::assignment(target, value, false),
    }
}

/// Removes the `--set` assignments that later values override in Flux. Helm would give them precedence over every file.
///
/// Flux merges `inline_values` before the first assignment and again at the end. The first assignment survives if it
/// writes into a map that no earlier `valuesFrom` entry has, since Flux then modifies the map of the inline values in
/// place.
fn drop_overridden(values: &mut Vec<Values>, first_values_from_index: usize, inline_values: &Value) {
    let Some(first) = values.iter().position(|source| matches!(source, Values::Set(..))) else { return };
    let earlier: Vec<Layer> = values.iter().take(first).skip(first_values_from_index).flat_map(read_maps).collect();
    let is_only_inline = |keys: &[String]| {
        find(inline_values, keys).is_some_and(Value::is_object)
            && earlier.iter().all(|layer| find(&layer.value, keys).is_none())
    };
    let mut later: Vec<Layer> = Vec::new();
    for index in (first..values.len()).rev() {
        let Some(Values::Set(_, _, set)) = values.get(index) else {
            later.extend(values.get(index).into_iter().flat_map(read_maps));
            continue;
        };
        let mut parents = (1..set.target.len()).filter_map(|depth| set.target.get(..depth));
        let survives = index == first && parents.any(is_only_inline);
        if !survives && later.iter().any(|layer| find(&layer.value, &set.target).is_some()) {
            values.remove(index);
        }
    }
}

fn read_maps(values: &Values) -> Vec<Layer> {
    match values {
        Values::Inline(layer) => [layer.embedded(), vec![layer.clone()]].concat(),
        Values::File(file) => Layer::of_file(file),
        Values::InChart(..) | Values::Set(..) => Vec::new(),
    }
}

pub(crate) fn read_k3s_chart(installer: &Installer) -> Release {
    let object = &installer.object;
    let (chart, repository) = (object.text("spec/chart"), object.text("spec/repo"));
    // A HelmChartConfig of the same name overrides the values.
    let config = installer.find("HelmChartConfig", "", &installer.name.name);
    let chart_and_config = || std::iter::once(object).chain(&config);
    let values: Vec<Layer> = chart_and_config()
        .flat_map(|source| [source.below("spec/valuesContent"), source.below("spec/values")])
        .flatten()
        .collect();
    if chart_and_config().any(|source| source.below("spec/valuesSecrets").is_some())
        || (repository.is_empty() && !chart.contains("://"))
    {
        let reason = "its chart or values are only in the cluster".to_owned();
        return Release::new(&chart, &values, Err(Obstacle::Unsupported(reason)));
    }
    let (repository, name) =
        if repository.is_empty() { (chart.clone(), String::new()) } else { (repository, chart.clone()) };
    let is_plain_http = object.text("spec/plainHTTP") == "true";
    let remote = RemoteChart { repository, name, version: object.text("spec/version"), is_plain_http };
    let target = object.text("spec/targetNamespace");
    let namespace = if target.is_empty() { &installer.name.namespace } else { &target };
    let mut invocation = HelmInvocation::new(ChartSource::Remote(remote), &installer.name.name, namespace);
    invocation.values.extend(values.iter().cloned().map(Values::Inline));
    for path in object.value.pointer("/spec/set").and_then(Value::as_object).into_iter().flat_map(|set| set.keys()) {
        let value = object.below_keys(&["spec".to_owned(), "set".to_owned(), path.clone()]);
        invocation.values.extend(value.map(|value| Values::assignment(path, value, false)));
    }
    Release::new(&chart, &values, Ok(invocation))
}
