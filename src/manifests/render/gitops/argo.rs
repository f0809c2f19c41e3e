//! Reads the Helm releases that an Argo CD Application installs.

use std::sync::Arc;

use serde_json::Value;

use super::fields::list_field_paths_of_argo_sources;
use super::file_pattern::{DirEntryKind, find_entries_matching_glob, split_glob_into_literal_folder_and_rest};
use super::release::{ChartInstaller, DeclaredRelease};
use crate::manifests::files::CHART;
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::helm::chart::ChartSource;
use crate::manifests::render::helm::helm_invocation::{HelmInvocation, ValuesArgument};
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::trace::layer::{YamlLayer, scalar_to_string};

/// Returns a release for each source of the Application that is a chart, or that is in another repository and may be a
/// chart.
pub(crate) fn read_helm_releases_of_application(
    installer: &ChartInstaller,
    application: &YamlLayer,
) -> Vec<DeclaredRelease> {
    let mut releases = Vec::new();
    for source in list_application_sources(application) {
        let (chart, path) = (source.scalar_text_at("chart"), source.scalar_text_at("path"));
        let is_whole_artifact = source.scalar_text_at("repoURL").starts_with("oci://") && chart.is_empty();
        // A source that is a folder of this repository without `Chart.yaml` is skipped, because the search for
        // manifests already finds it.
        let is_searched =
            installer.find_path_in_repository(&path).is_some_and(|folder| !folder.canonical.join(CHART).is_file());
        if chart.is_empty() && !is_whole_artifact && (path.is_empty() || is_searched) {
            continue;
        }
        let name = match (chart.as_str(), is_whole_artifact) {
            (_, true) => source.scalar_text_at("repoURL"),
            // The name keeps every segment of the path, because in `redis/overlays/prod` the last segment alone would
            // hide that the source is a Redis.
            ("", false) => path.replace('/', " "),
            (chart, false) => chart.to_owned(),
        };
        let values: Vec<YamlLayer> = find_inline_helm_values(&source).into_iter().collect();
        let chart = resolve_chart_of_argo_source(installer, &source);
        let invocation = chart.clone().and_then(|chart| build_helm_invocation(installer, application, &source, chart));
        releases.push(DeclaredRelease::new(&name, &values, invocation).with_chart_if_invocation_is_error(chart.ok()));
    }
    releases
}

pub(crate) fn list_application_sources(application: &YamlLayer) -> Vec<YamlLayer> {
    list_field_paths_of_argo_sources(&application.value)
        .iter()
        .filter_map(|path| application.subtree_at_path(path))
        .collect()
}

/// Returns the Helm values written inside an Argo CD source. If both fields are set, `valuesObject` replaces `values`.
fn find_inline_helm_values(argo_source: &YamlLayer) -> Option<YamlLayer> {
    argo_source.subtree_at_path("helm/valuesObject").or_else(|| argo_source.subtree_at_path("helm/values"))
}

fn resolve_chart_of_argo_source(
    installer: &ChartInstaller,
    argo_source: &YamlLayer,
) -> Result<ChartSource, RenderError> {
    let (repository, name) = (argo_source.scalar_text_at("repoURL"), argo_source.scalar_text_at("chart"));
    if name.is_empty() && !repository.starts_with("oci://") {
        return installer.find_chart_in_repository(&argo_source.scalar_text_at("path"));
    }
    let version = argo_source.scalar_text_at("targetRevision");
    Ok(ChartSource::Remote(RemoteChart { repository, name, version, is_plain_http: false }))
}

/// An Argo CD source, followed by the `.argocd-source*.yaml` files in its chart's folder. Later layers override earlier
/// layers.
struct ArgoSourceWithOverrideFiles(Vec<YamlLayer>);

impl ArgoSourceWithOverrideFiles {
    fn new(source: &YamlLayer, chart: &ChartSource, application_name: &str) -> Self {
        let mut layers = vec![source.clone()];
        if let ChartSource::Local(chart) = chart {
            for name in [".argocd-source.yaml".to_owned(), format!(".argocd-source-{application_name}.yaml")] {
                layers
                    .extend(chart.folder.join_without_leaving_folder(&name).iter().flat_map(YamlLayer::read_documents));
            }
        }
        Self(layers)
    }

    fn find_field(&self, field_path: &str) -> Option<YamlLayer> {
        self.0.iter().rev().find_map(|layer| layer.subtree_at_path(field_path))
    }

    fn read_field_text(&self, field_path: &str) -> String {
        self.find_field(field_path).and_then(|layer| scalar_to_string(&layer.value)).unwrap_or_default()
    }

    fn list_field_items(&self, field_path: &str) -> Vec<YamlLayer> {
        self.0
            .iter()
            .rev()
            .find(|layer| layer.subtree_at_path(field_path).is_some())
            .map(|layer| layer.list_items_at(field_path))
            .unwrap_or_default()
    }

    /// Returns the `valuesObject` maps of all layers, which Argo CD merges; if there is none, the `values` text.
    fn list_inline_helm_values(&self) -> Vec<YamlLayer> {
        let maps: Vec<YamlLayer> =
            self.0.iter().filter_map(|layer| layer.subtree_at_path("helm/valuesObject")).collect();
        if maps.is_empty() { self.find_field("helm/values").into_iter().collect() } else { maps }
    }
}

fn build_helm_invocation(
    installer: &ChartInstaller,
    application: &YamlLayer,
    argo_source: &YamlLayer,
    chart: ChartSource,
) -> Result<HelmInvocation, RenderError> {
    let (name, destination) =
        (application.scalar_text_at("metadata/name"), application.scalar_text_at("spec/destination/namespace"));
    let fields = ArgoSourceWithOverrideFiles::new(argo_source, &chart, &name);
    if let Some(field) = ["plugin", "helm/fileParameters"].into_iter().find(|field| fields.find_field(field).is_some())
    {
        return Err(RenderError::Unsupported(format!("its `{}` can't be applied", field.replace('/', "."))));
    }
    let names = [fields.read_field_text("helm/releaseName"), name.clone(), installer.name.name.clone()];
    let release = names.into_iter().find(|name| is_nonempty_without_template_expression(name)).unwrap_or_default();
    let namespace = [fields.read_field_text("helm/namespace"), destination.clone()]
        .into_iter()
        .find(|name| is_nonempty_without_template_expression(name));
    let mut invocation = HelmInvocation::new(chart, &release, &namespace.unwrap_or_default());
    invocation.application = Some(Arc::clone(&application.value));
    invocation.capabilities.kube_version = Some(fields.read_field_text("helm/kubeVersion"))
        .filter(|version| is_nonempty_without_template_expression(version));
    invocation.capabilities.api_versions = fields
        .list_field_items("helm/apiVersions")
        .iter()
        .filter_map(|api_version| scalar_to_string(&api_version.value))
        .collect();
    let variables = [
        ("ARGOCD_APP_NAMESPACE", destination),
        ("ARGOCD_APP_NAME", name),
        ("ARGOCD_APP_PROJECT_NAME", application.scalar_text_at("spec/project")),
        ("ARGOCD_APP_SOURCE_PATH", argo_source.scalar_text_at("path")),
        ("ARGOCD_APP_SOURCE_TARGET_REVISION", argo_source.scalar_text_at("targetRevision")),
    ];
    let is_optional = fields.read_field_text("helm/ignoreMissingValueFiles") == "true";
    let files = fields.list_field_items("helm/valueFiles");
    let paths: Vec<String> = files
        .iter()
        .map(|file| expand_argocd_build_env_variables(file.value.as_str().unwrap_or_default(), &variables))
        .collect();
    for path in &paths {
        let mut matching_files = resolve_values_files(installer, argo_source, &invocation, path, is_optional)?;
        if split_glob_into_literal_folder_and_rest(path).is_some() {
            // A values file that is also listed without a wildcard keeps the position of that explicit entry.
            let explicit_files: Vec<ReadablePath> = paths
                .iter()
                .filter_map(|path| resolve_value_files_path_in_repository(installer, argo_source, path))
                .collect();
            let is_explicit =
                |file: &ReadablePath| explicit_files.iter().any(|explicit| explicit.canonical == file.canonical);
            matching_files.retain(|values| !matches!(values, ValuesArgument::File(file) if is_explicit(file)));
        }
        invocation.values.extend(matching_files);
    }
    invocation.values.extend(fields.list_inline_helm_values().into_iter().map(ValuesArgument::Inline));
    for parameter in fields.list_field_items("helm/parameters") {
        let Some(mut value) = parameter.subtree_at_path("value") else { continue };
        if let Some(expanded) = value.value.as_str().map(|text| expand_argocd_build_env_variables(text, &variables)) {
            value = value.with_value(Value::from(expanded));
        }
        invocation.values.push(ValuesArgument::from_key_and_value(
            &parameter.scalar_text_at("name"),
            value,
            parameter.scalar_text_at("forceString") == "true",
        ));
    }
    Ok(invocation)
}

/// Resolves one entry of Argo CD's `valueFiles`, which may be a glob pattern, to the files that it names.
fn resolve_values_files(
    installer: &ChartInstaller,
    argo_source: &YamlLayer,
    invocation: &HelmInvocation,
    path: &str,
    is_optional: bool,
) -> Result<Vec<ValuesArgument>, RenderError> {
    let name = path.rsplit('@').next().unwrap_or_default();
    let refuse = |reason: &str| Err(RenderError::Unsupported(format!("the values file {name} {reason}")));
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
    let files: Vec<ReadablePath> = match split_glob_into_literal_folder_and_rest(path) {
        Some(_) if is_in_download => return refuse("is a pattern in a remote chart"),
        None if is_in_download => return Ok(vec![ValuesArgument::InChart(path.to_owned(), is_optional)]),
        Some((folder, pattern)) => {
            let folder = resolve_value_files_path_in_repository(installer, argo_source, folder);
            folder
                .iter()
                .flat_map(|folder| find_entries_matching_glob(folder, pattern, DirEntryKind::Files))
                .map(|(_, file)| file)
                .collect()
        }
        None => resolve_value_files_path_in_repository(installer, argo_source, path).into_iter().collect(),
    };
    if files.is_empty() && !is_optional {
        return refuse("is not in this repository");
    }
    Ok(files.into_iter().map(ValuesArgument::File).collect())
}

/// Resolves a path from Argo CD's `valueFiles` to a file or folder of this repository; `None` if there is none.
pub(crate) fn resolve_value_files_path_in_repository(
    installer: &ChartInstaller,
    argo_source: &YamlLayer,
    path: &str,
) -> Option<ReadablePath> {
    match path.strip_prefix('$').and_then(|path| path.split_once('/')) {
        // A path such as `$values/…` is relative to the root of another Argo CD source, which is usually this
        // repository.
        Some((_, path)) => installer.find_path_in_repository(path),
        None if !argo_source.scalar_text_at("chart").is_empty() => None,
        None if path.starts_with('/') => installer.find_path_in_repository(path),
        None => installer.find_path_in_repository(&format!("{}/{path}", argo_source.scalar_text_at("path"))),
    }
}

/// Replaces the variables of Argo CD's build environment in `text`. If one variable's name is a prefix of another's,
/// the longer name must come first in `variables`.
fn expand_argocd_build_env_variables(text: &str, variables: &[(&str, String)]) -> String {
    let mut text = text.to_owned();
    for (name, value) in variables.iter().filter(|(_, value)| is_nonempty_without_template_expression(value)) {
        text = text.replace(&format!("${{{name}}}"), value).replace(&format!("${name}"), value);
    }
    text
}

fn is_nonempty_without_template_expression(text: &str) -> bool {
    !text.is_empty() && !text.contains("{{")
}
