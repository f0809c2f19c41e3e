//! Reads Flux's HelmRelease, and the HelmChart of k3s, which has the same parts under other names.

use std::sync::Arc;

use serde_json::Value;

use super::chart::ChartSource;
use super::layer::Layer;
use super::obstacle::Obstacle;
use super::plan::{Plan, Values};
use super::release::{Installer, Release};
use super::tools::RemoteChart;

/// Stands for a value from a Secret. The rules take it for unknown.
const PLACEHOLDER: &str = "${FROM_SECRET}";

pub(super) fn read_helm_release(installer: &Installer) -> Release {
    let object = &installer.object;
    let reference = object.below("spec/chartRef").map(|reference| (find_referenced(installer, &reference), reference));
    let chart = match &reference {
        Some((Ok(source), _)) => format!("{}{}", source.text("spec/url"), source.text("spec/chart")),
        Some((Err(_), reference)) => reference.text("name"),
        // The first version of the API has no `spec` in `chart`.
        None => ["spec/chart", "name", "path"].map(|key| object.text(&format!("spec/chart/{key}"))).concat(),
    };
    let source = reference.map(|(source, _)| source).transpose();
    let plan = source.and_then(|source| plan_release(installer, source));
    Release::new(&chart, object.below("spec/values").as_slice(), plan)
}

fn plan_release(installer: &Installer, source: Option<Layer>) -> Result<Plan, Obstacle> {
    let object = &installer.object;
    let template = source.and_then(|source| source.below("spec")).or_else(|| object.below("spec/chart/spec"));
    let template = template.or_else(|| object.below("spec/chart"));
    let template = template.ok_or_else(|| Obstacle::Unsupported("it names no chart".to_owned()))?;
    let (name, target) = (&installer.name.name, object.text("spec/targetNamespace"));
    let release = match object.text("spec/releaseName") {
        given if !given.is_empty() => given,
        _ if target.is_empty() => name.clone(),
        _ => format!("{target}-{name}"),
    };
    let namespace = if target.is_empty() { &installer.name.namespace } else { &target };
    let mut plan = Plan::new(find_chart(installer, &template)?, &release, namespace);
    let is_optional = template.text("ignoreMissingValuesFiles") == "true";
    for file in template.items("valuesFiles") {
        let path = file.value.as_str().unwrap_or_default();
        // In a git repository the path starts at the top.
        let local = plan.local_chart().and_then(|_| installer.find_path(path));
        plan.values.push(local.map_or_else(|| Values::InChart(path.to_owned(), is_optional), Values::File));
    }
    for reference in object.items("spec/valuesFrom") {
        plan.values.extend(read_values_from(installer, &reference)?);
    }
    plan.values.extend(object.below("spec/values").map(Values::Inline));
    for renderer in object.items("spec/postRenderers") {
        // Anything else could name a file to fetch.
        let is_inline = renderer.items("kustomize/patches").iter().all(is_inline_patch);
        let is_old = ["patchesStrategicMerge", "patchesJson6902"]
            .iter()
            .any(|old| renderer.value["kustomize"].get(old).is_some());
        if !is_inline || is_old {
            return Err(Obstacle::Unsupported("only `patches` and `images` of postRenderers are supported".to_owned()));
        }
        plan.post_renderers.extend(renderer.below("kustomize"));
    }
    Ok(plan)
}

fn is_inline_patch(patch: &Layer) -> bool {
    patch.value.as_object().is_some_and(|fields| fields.keys().all(|key| key == "patch" || key == "target"))
}

fn find_referenced(installer: &Installer, reference: &Layer) -> Result<Layer, Obstacle> {
    let (kind, name) = (reference.text("kind"), reference.text("name"));
    let found = installer.find(&kind, &reference.text("namespace"), &name);
    found.ok_or_else(|| Obstacle::MissingSource(format!("{kind} {name}")))
}

/// Resolves the `spec` of a chart template, a HelmChart or an OCIRepository.
fn find_chart(installer: &Installer, spec: &Layer) -> Result<ChartSource, Obstacle> {
    let Some(reference) = spec.below("sourceRef") else {
        if !spec.text("git").is_empty() {
            return installer.find_chart(&spec.text("path"));
        }
        let mut repository = format!("{}{}", spec.text("url"), spec.text("repository"));
        let versions = ["ref/semver", "ref/tag", "version"].map(|key| spec.text(key));
        let mut version = versions.into_iter().find(|version| !version.is_empty()).unwrap_or_default();
        if !spec.text("ref/digest").is_empty() {
            (repository, version) = (format!("{repository}@{}", spec.text("ref/digest")), String::new());
        }
        let is_plain_http = spec.text("insecure") == "true";
        return Ok(ChartSource::Remote(RemoteChart { repository, name: spec.text("name"), version, is_plain_http }));
    };
    if reference.text("kind") != "HelmRepository" {
        return installer.find_chart(&spec.text("chart"));
    }
    let source = find_referenced(installer, &reference)?;
    Ok(ChartSource::Remote(RemoteChart {
        repository: source.text("spec/url"),
        name: spec.text("chart"),
        version: spec.text("version"),
        is_plain_http: source.text("spec/insecure") == "true",
    }))
}

/// Reads one entry of `valuesFrom`. Secrets are never read.
fn read_values_from(installer: &Installer, reference: &Layer) -> Result<Option<Values>, Obstacle> {
    let (kind, name, target) = (reference.text("kind"), reference.text("name"), reference.text("targetPath"));
    let key = Some(reference.text("valuesKey")).filter(|key| !key.is_empty()).unwrap_or_else(|| "values.yaml".into());
    let config_map = (kind == "ConfigMap").then(|| installer.find(&kind, "", &name)).flatten();
    match config_map.and_then(|found| found.below_keys(&["data".to_owned(), key])) {
        Some(values) if target.is_empty() => Ok(Some(Values::Inline(values))),
        Some(value) => Ok(Some(Values::assignment(&target, value, false))),
        None if !target.is_empty() => {
            Ok(Some(Values::assignment(&target, Layer::new(Arc::new(Value::from(PLACEHOLDER)), None), true)))
        }
        None if reference.text("optional") == "true" => Ok(None),
        None => Err(Obstacle::Unsupported(format!("its values come from {kind} {name}, which was not read"))),
    }
}

pub(super) fn read_k3s_chart(installer: &Installer) -> Release {
    let object = &installer.object;
    let (chart, repository) = (object.text("spec/chart"), object.text("spec/repo"));
    let values: Vec<Layer> = ["spec/valuesContent", "spec/values"].iter().filter_map(|key| object.below(key)).collect();
    if object.below("spec/valuesSecrets").is_some() || (repository.is_empty() && !chart.contains("://")) {
        let why = "its chart or values are only in the cluster".to_owned();
        return Release::new(&chart, &values, Err(Obstacle::Unsupported(why)));
    }
    let (repository, name) =
        if repository.is_empty() { (chart.clone(), String::new()) } else { (repository, chart.clone()) };
    let is_plain_http = object.text("spec/plainHTTP") == "true";
    let remote = RemoteChart { repository, name, version: object.text("spec/version"), is_plain_http };
    let target = object.text("spec/targetNamespace");
    let namespace = if target.is_empty() { &installer.name.namespace } else { &target };
    let mut plan = Plan::new(ChartSource::Remote(remote), &installer.name.name, namespace);
    plan.values.extend(values.iter().cloned().map(Values::Inline));
    for path in object.value.pointer("/spec/set").and_then(Value::as_object).into_iter().flat_map(|set| set.keys()) {
        let value = object.below_keys(&["spec".to_owned(), "set".to_owned(), path.clone()]);
        plan.values.extend(value.map(|value| Values::assignment(path, value, false)));
    }
    Release::new(&chart, &values, Ok(plan))
}
