//! Reads the Helm releases that an Argo CD Application installs.

use std::sync::Arc;

use serde_json::Value;

use super::fields::{list_source_paths, ruleset_of_application};
use super::file_pattern::{Wanted, find_matching, split_pattern};
use super::release::{Installer, Release};
use crate::manifests::files::CHART;
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::helm::chart::ChartSource;
use crate::manifests::render::helm::helm_invocation::{HelmInvocation, Values};
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::trace::layer::{Layer, scalar};

/// Returns a release for each source of the Application that is a chart, or that is in another repository and may be a
/// chart.
pub(crate) fn read_application(installer: &Installer, application: &Layer) -> Vec<Release> {
    let mut releases = Vec::new();
    for source in list_sources(application) {
        let (chart, path) = (source.text("chart"), source.text("path"));
        let is_whole_artifact = source.text("repoURL").starts_with("oci://") && chart.is_empty();
        // The file search already finds the plain manifests and overlays of this repository.
        let is_searched = installer.find_path(&path).is_some_and(|folder| !folder.real.join(CHART).is_file());
        if chart.is_empty() && !is_whole_artifact && (path.is_empty() || is_searched) {
            continue;
        }
        let name = match (chart.as_str(), is_whole_artifact) {
            (_, true) => source.text("repoURL"),
            // The name keeps every segment, since in a path such as `redis/overlays/prod` the last one does not show
            // Redis.
            ("", false) => path.replace('/', " "),
            (chart, false) => chart.to_owned(),
        };
        let values: Vec<Layer> = inline_values(&source).into_iter().collect();
        let chart = find_chart(installer, &source);
        let invocation = chart.clone().and_then(|chart| plan_source(installer, application, &source, chart));
        let release = Release::new(&name, &values, invocation).with_chart(chart.ok());
        releases.push(Release { since: ruleset_of_application(&application.value), ..release });
    }
    releases
}

pub(crate) fn list_sources(application: &Layer) -> Vec<Layer> {
    list_source_paths(&application.value).iter().filter_map(|path| application.below(path)).collect()
}

/// Returns the Helm values written inside an Argo CD source. If both fields are set, `valuesObject` replaces `values`.
fn inline_values(source: &Layer) -> Option<Layer> {
    source.below("helm/valuesObject").or_else(|| source.below("helm/values"))
}

fn find_chart(installer: &Installer, source: &Layer) -> Result<ChartSource, Obstacle> {
    let (repository, name) = (source.text("repoURL"), source.text("chart"));
    if name.is_empty() && !repository.starts_with("oci://") {
        return installer.find_chart(&source.text("path"));
    }
    let version = source.text("targetRevision");
    Ok(ChartSource::Remote(RemoteChart { repository, name, version, is_plain_http: false }))
}

/// An Argo CD source, followed by the `.argocd-source*.yaml` files in its chart's folder. Later layers override earlier
/// layers.
struct Overridden(Vec<Layer>);

impl Overridden {
    fn new(source: &Layer, chart: &ChartSource, application_name: &str) -> Self {
        let mut layers = vec![source.clone()];
        if let ChartSource::Local(chart) = chart {
            for name in [".argocd-source.yaml".to_owned(), format!(".argocd-source-{application_name}.yaml")] {
                layers.extend(chart.folder.join_inside(&name).iter().flat_map(Layer::of_file));
            }
        }
        Self(layers)
    }

    fn below(&self, field_path: &str) -> Option<Layer> {
        self.0.iter().rev().find_map(|layer| layer.below(field_path))
    }

    fn text(&self, field_path: &str) -> String {
        self.below(field_path).and_then(|layer| scalar(&layer.value)).unwrap_or_default()
    }

    fn items(&self, field_path: &str) -> Vec<Layer> {
        self.0
            .iter()
            .rev()
            .find(|layer| layer.below(field_path).is_some())
            .map(|layer| layer.items(field_path))
            .unwrap_or_default()
    }

    /// Returns the `valuesObject` maps of all layers, which Argo CD merges; if there is none, the `values` text.
    fn inline_values(&self) -> Vec<Layer> {
        let maps: Vec<Layer> = self.0.iter().filter_map(|layer| layer.below("helm/valuesObject")).collect();
        if maps.is_empty() { self.below("helm/values").into_iter().collect() } else { maps }
    }
}

fn plan_source(
    installer: &Installer,
    application: &Layer,
    source: &Layer,
    chart: ChartSource,
) -> Result<HelmInvocation, Obstacle> {
    let (name, destination) = (application.text("metadata/name"), application.text("spec/destination/namespace"));
    let fields = Overridden::new(source, &chart, &name);
    if let Some(field) = ["plugin", "helm/fileParameters"].into_iter().find(|field| fields.below(field).is_some()) {
        return Err(Obstacle::Unsupported(format!("its `{}` can't be applied", field.replace('/', "."))));
    }
    let names = [fields.text("helm/releaseName"), name.clone(), installer.name.name.clone()];
    let release = names.into_iter().find(|name| is_written(name)).unwrap_or_default();
    let namespace = [fields.text("helm/namespace"), destination.clone()].into_iter().find(|name| is_written(name));
    let mut invocation = HelmInvocation::new(chart, &release, &namespace.unwrap_or_default());
    invocation.application = Some(Arc::clone(&application.value));
    invocation.capabilities.kube_version = Some(fields.text("helm/kubeVersion")).filter(|version| is_written(version));
    invocation.capabilities.api_versions =
        fields.items("helm/apiVersions").iter().filter_map(|api_version| scalar(&api_version.value)).collect();
    let variables = [
        ("ARGOCD_APP_NAMESPACE", destination),
        ("ARGOCD_APP_NAME", name),
        ("ARGOCD_APP_PROJECT_NAME", application.text("spec/project")),
        ("ARGOCD_APP_SOURCE_PATH", source.text("path")),
        ("ARGOCD_APP_SOURCE_TARGET_REVISION", source.text("targetRevision")),
    ];
    let is_optional = fields.text("helm/ignoreMissingValueFiles") == "true";
    let files = fields.items("helm/valueFiles");
    let paths: Vec<String> =
        files.iter().map(|file| expand(file.value.as_str().unwrap_or_default(), &variables)).collect();
    for path in &paths {
        let mut matching_files = find_values_files(installer, source, &invocation, path, is_optional)?;
        if split_pattern(path).is_some() {
            // A values file that is also listed without a wildcard keeps the position of that explicit entry.
            let explicit_files: Vec<Named> =
                paths.iter().filter_map(|path| find_values_path(installer, source, path)).collect();
            let is_explicit = |file: &Named| explicit_files.iter().any(|explicit| explicit.real == file.real);
            matching_files.retain(|values| !matches!(values, Values::File(file) if is_explicit(file)));
        }
        invocation.values.extend(matching_files);
    }
    invocation.values.extend(fields.inline_values().into_iter().map(Values::Inline));
    for parameter in fields.items("helm/parameters") {
        let Some(mut value) = parameter.below("value") else { continue };
        if let Some(expanded) = value.value.as_str().map(|text| expand(text, &variables)) {
            value = value.with_value(Value::from(expanded));
        }
        invocation.values.push(Values::assignment(
            &parameter.text("name"),
            value,
            parameter.text("forceString") == "true",
        ));
    }
    Ok(invocation)
}

/// Resolves one entry of Argo CD's `valueFiles`, which may be a glob pattern, to the files that it names.
fn find_values_files(
    installer: &Installer,
    source: &Layer,
    invocation: &HelmInvocation,
    path: &str,
    is_optional: bool,
) -> Result<Vec<Values>, Obstacle> {
    let name = path.rsplit('@').next().unwrap_or_default();
    let refuse = |reason: &str| Err(Obstacle::Unsupported(format!("the values file {name} {reason}")));
    if path.contains("{{") || path.contains("ARGOCD_") {
        // An optional path with one ApplicationSet parameter is treated as matching no file.
        return if is_optional && path.matches("{{").count() == 1 {
            Ok(Vec::new())
        } else {
            refuse("is filled in by Argo CD")
        };
    }
    if path.contains("://") {
        return refuse("is not in this repository");
    }
    let is_in_download = invocation.local_chart().is_none() && !path.starts_with('$');
    let files: Vec<Named> = match split_pattern(path) {
        Some(_) if is_in_download => return refuse("is a pattern in a remote chart"),
        None if is_in_download => return Ok(vec![Values::InChart(path.to_owned(), is_optional)]),
        Some((folder, pattern)) => {
            let folder = find_values_path(installer, source, folder);
            folder
                .iter()
                .flat_map(|folder| find_matching(folder, pattern, Wanted::Files))
                .map(|(_, file)| file)
                .collect()
        }
        None => find_values_path(installer, source, path).into_iter().collect(),
    };
    if files.is_empty() && !is_optional {
        return refuse("is not in this repository");
    }
    Ok(files.into_iter().map(Values::File).collect())
}

/// Resolves a path from Argo CD's `valueFiles` to a file or folder of this repository; `None` if there is none.
pub(crate) fn find_values_path(installer: &Installer, source: &Layer, path: &str) -> Option<Named> {
    match path.strip_prefix('$').and_then(|path| path.split_once('/')) {
        // A path such as `$values/…` is relative to the root of another Argo CD source, which is usually this
        // repository.
        Some((_, path)) => installer.find_path(path),
        None if !source.text("chart").is_empty() => None,
        None if path.starts_with('/') => installer.find_path(path),
        None => installer.find_path(&format!("{}/{path}", source.text("path"))),
    }
}

/// Replaces the variables of Argo CD's build environment in `text`. If one variable's name is a prefix of another's,
/// the longer name must come first in `variables`.
fn expand(text: &str, variables: &[(&str, String)]) -> String {
    let mut text = text.to_owned();
    for (name, value) in variables.iter().filter(|(_, value)| is_written(value)) {
        text = text.replace(&format!("${{{name}}}"), value).replace(&format!("${name}"), value);
    }
    text
}

fn is_written(text: &str) -> bool {
    !text.is_empty() && !text.contains("{{")
}
