//! One run of `helm template`: a chart, a release name and values.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::{Value, json};

use super::capabilities::Capabilities;
use super::chart::{ChartSource, LocalChart};
use super::missing_values::MissingValueWorkarounds;
use crate::manifests::render::caveats::RenderCaveats;
use crate::manifests::render::obstacle::{HELM_EXECUTION_ERROR_PREFIX, RenderError};
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::sources::signs::RedisLikelihood;
use crate::manifests::render::tools::command::{KustomizeBuild, NetworkAccess, RenderTools};
use crate::manifests::render::tools::helm_guard::format_values_option;
use crate::manifests::render::tools::vetted_copy::RenderInputCopier;
use crate::manifests::render::trace::layer::{YamlLayer, scalar_to_string};
use crate::manifests::render::trace::origin::RenderingOrigin;
use crate::manifests::set::ManifestSet;
use crate::yaml::Location;

/// The maximum length that Helm allows for a release name.
pub(crate) const MAX_RELEASE_NAME: usize = 53;

/// One source of Helm values: a file, inline YAML or a `--set` assignment.
#[derive(Clone)]
pub(crate) enum ValuesArgument {
    File(ReadablePath),
    /// The path of a values file relative to the chart, and a flag that is true if the file is optional.
    InChart(String, bool),
    /// Values written inside an object, as a map or as a string of YAML.
    Inline(YamlLayer),
    /// A `key=value` assignment, a flag that selects `--set-string` instead of `--set`, and the YAML that the value
    /// comes from.
    Set(String, bool, YamlLayer),
}

#[derive(Clone)]
pub(crate) struct HelmInvocation {
    pub(crate) chart: ChartSource,
    pub(crate) release: String,
    pub(crate) namespace: String,
    /// The sources of the Helm values. A later source overrides an earlier source.
    pub(crate) values: Vec<ValuesArgument>,
    /// Flux's post-renderers. Each entry contains the `patches` and `images` of a kustomization.
    pub(crate) post_renderers: Vec<YamlLayer>,
    /// The labels and annotations that Flux adds to every rendered object.
    pub(crate) common_metadata: Option<YamlLayer>,
    /// True if the values files replace the chart's `values.yaml`, as Flux's `valuesFiles` do.
    pub(crate) replaces_defaults: bool,
    pub(crate) capabilities: Capabilities,
    /// Maps each placeholder in the values to the name of the unknown Argo CD parameter that it replaces.
    pub(crate) placeholders: BTreeMap<String, String>,
    /// The location for findings that can't be traced to a more precise line; `None` to use the location of the
    /// release.
    pub(crate) fallback_location: Option<Location>,
    /// The Argo CD Application that installs the release. For an ApplicationSet, this is its template with the
    /// parameters substituted.
    pub(crate) application: Option<Arc<Value>>,
    /// The notes and assumptions about the rendering that are known before Helm runs.
    pub(crate) caveats: RenderCaveats,
    /// Edited file contents that replace the chart's files on disk, by canonical path.
    pub(crate) edited_files: Arc<BTreeMap<PathBuf, Arc<str>>>,
    /// True if Helm is retried with placeholder values, and without failing templates that are unrelated to Redis, when
    /// the chart needs values that only the user's CI pipeline passes.
    pub(crate) tolerates_missing_values: bool,
}

impl HelmInvocation {
    pub(crate) fn new(chart: ChartSource, release: &str, namespace: &str) -> Self {
        let namespace = if namespace.is_empty() { "default" } else { namespace }.to_owned();
        Self {
            chart,
            release: to_valid_release_name(release),
            namespace,
            values: Vec::new(),
            post_renderers: Vec::new(),
            common_metadata: None,
            replaces_defaults: false,
            capabilities: Capabilities::default(),
            placeholders: BTreeMap::new(),
            fallback_location: None,
            application: None,
            caveats: RenderCaveats::default(),
            edited_files: Arc::default(),
            tolerates_missing_values: false,
        }
    }

    pub(crate) fn local_chart(&self) -> Option<&LocalChart> {
        self.chart.as_local()
    }

    /// Estimates from the user's own chart and values files how likely the rendering is to contain Redis.
    pub(crate) fn estimate_redis_likelihood(&self) -> RedisLikelihood {
        let mut evidence = self.local_chart().map(LocalChart::cached_redis_likelihood).unwrap_or_default();
        for layer in self.read_user_values_as_yaml_maps() {
            evidence = evidence.max(RedisLikelihood::from_chart_values(&layer.value));
            // A general-purpose chart may accept its image under any key, so the whole text of the values is searched.
            evidence = evidence.max(match RedisLikelihood::from_text(&layer.value.to_string()) {
                text_evidence if self.local_chart().is_some() => text_evidence.min(RedisLikelihood::Mention),
                RedisLikelihood::Server => RedisLikelihood::Faint,
                _ => RedisLikelihood::Absent,
            });
        }
        evidence
    }

    /// Reads the user's Helm values as one YAML map for each source.
    pub(crate) fn read_user_values_as_yaml_maps(&self) -> Vec<YamlLayer> {
        let mut layers = Vec::new();
        for values in &self.values {
            layers.extend(match values {
                ValuesArgument::File(file) => YamlLayer::read_documents(file),
                ValuesArgument::Inline(layer) => [layer.parse_embedded_yaml(), vec![layer.clone()]].concat(),
                ValuesArgument::Set(_, _, layer) => {
                    let nested =
                        layer.target.iter().rev().fold((*layer.value).clone(), |value, key| json!({key: value}));
                    vec![layer.with_value(nested)]
                }
                ValuesArgument::InChart(path, _) => {
                    read_values_file_in_chart(self.local_chart().map(|chart| &chart.folder), path)
                }
            });
        }
        layers
    }

    /// Returns all the user's Helm values and post-renderers as one string, for text searches.
    pub(crate) fn read_values_and_post_renderers_as_text(&self) -> String {
        let mut texts = Vec::new();
        for values in &self.values {
            texts.extend(match values {
                ValuesArgument::File(file) => file.read_text(),
                ValuesArgument::InChart(path, _) => {
                    self.local_chart().and_then(|chart| chart.folder.join_without_leaving_folder(path)?.read_text())
                }
                ValuesArgument::Inline(layer) => Some(layer.value.to_string()),
                ValuesArgument::Set(assignment, ..) => Some(assignment.clone()),
            });
        }
        texts.extend(self.post_renderers.iter().map(|renderer| renderer.value.to_string()));
        texts.join("\n")
    }

    pub(crate) fn list_values_files(&self) -> impl Iterator<Item = &ReadablePath> {
        self.values.iter().filter_map(|values| if let ValuesArgument::File(file) = values { Some(file) } else { None })
    }

    /// Lists the user's files and folders that the rendering depends on.
    pub(crate) fn list_input_paths(&self) -> Vec<PathBuf> {
        let mut inputs = Vec::new();
        if let Some(chart) = self.local_chart() {
            inputs.push(chart.folder.canonical.clone());
            inputs.extend(chart.list_local_dependency_folders().into_iter().map(|folder| folder.canonical));
        }
        for values in &self.values {
            match values {
                ValuesArgument::File(file) => inputs.push(file.canonical.clone()),
                ValuesArgument::Inline(layer) => {
                    inputs.extend(
                        layer.locate_value(&[], None).and_then(|location| fs::canonicalize(&*location.file).ok()),
                    );
                }
                ValuesArgument::InChart(..) | ValuesArgument::Set(..) => {}
            }
        }
        inputs
    }

    /// Returns a key that is equal for two invocations only if both produce the same rendering.
    pub(crate) fn cache_key(&self) -> String {
        self.cache_key_relative_to(Path::new(""))
    }

    /// Returns the cache key with paths relative to `checkout_root`, so that invocations from two checkouts can be
    /// compared.
    pub(crate) fn cache_key_relative_to(&self, checkout_root: &Path) -> String {
        let name = |file: &ReadablePath| {
            file.canonical.strip_prefix(checkout_root).unwrap_or(&file.canonical).display().to_string()
        };
        let mut parts = vec![self.release.clone(), self.namespace.clone(), self.replaces_defaults.to_string()];
        parts.push(match &self.chart {
            ChartSource::Local(chart) => name(&chart.folder),
            ChartSource::Remote(chart) => format!("{chart:?}"),
        });
        parts.extend(self.capabilities.to_helm_arguments());
        parts.extend(self.values.iter().map(|values| match values {
            ValuesArgument::File(file) => format!("file {}", name(file)),
            ValuesArgument::InChart(path, is_optional) => format!("in chart {is_optional} {path}"),
            ValuesArgument::Inline(layer) => format!("inline {}", layer.value),
            ValuesArgument::Set(assignment, is_string, _) => format!("set {is_string} {assignment}"),
        }));
        parts.extend(self.post_renderers.iter().map(|renderer| renderer.value.to_string()));
        Value::from(parts).to_string()
    }

    /// Lists the reasons why `rendering` may differ from the objects that are deployed in the cluster.
    pub(crate) fn list_possible_differences_from_cluster(&self, tools: &RenderTools, rendering: &str) -> RenderCaveats {
        let mut caveats = self.caveats.clone();
        caveats.substitute_chart_assumptions.extend(self.chart.list_assumptions_about_substitute_charts(tools));
        MissingValueWorkarounds::parse_from_last_comment_of_rendering(rendering)
            .unwrap_or_default()
            .add_to_caveats(&mut caveats);
        // A placeholder that is absent from the output may still have been used in a condition or a calculation.
        // Passwords are exempt, because charts only encode them.
        let is_secret = |name: &str| ["PASS", "SECRET", "TOKEN"].iter().any(|keyword| name.contains(keyword));
        let hidden = self.placeholders.iter().filter(|(name, _)| !rendering.contains(*name) && !is_secret(name));
        let names: Vec<&str> = hidden.map(|(_, parameter)| parameter.as_str()).collect();
        if !names.is_empty() {
            caveats.assumptions.push(format!("that Argo CD's value for {} changes nothing", names.join(", ")));
        }
        caveats
    }

    /// Renders the chart. Dependencies that would need a download are omitted, and comments in the output name them.
    pub(crate) fn run_helm_template(&self, tools: &RenderTools) -> Result<String, RenderError> {
        let temporary = tools.create_temp_folder()?;
        let (scratch, copy) = (temporary.path(), temporary.path().join("chart"));
        let mut copier = RenderInputCopier::default();
        copier.edited.clone_from(&self.edited_files);
        // Dependencies can't be omitted with post-renderers, because Kustomize drops the comments that name them.
        copier.may_leave_out = self.post_renderers.is_empty();
        // Schemas are kept if there are post-renderers, because a post-renderer may patch a schema.
        copier.drops_schemas = self.post_renderers.is_empty();
        self.chart.copy_with_dependencies(tools, &mut copier, &copy)?;
        let folder = self.chart.find_or_download_chart_folder(tools)?;
        let mut arguments: Vec<OsString> = vec![format!("--namespace={}", self.namespace).into()];
        arguments.extend(self.capabilities.to_helm_arguments().into_iter().map(OsString::from));
        if self.replaces_defaults {
            fs::write(copy.join("values.yaml"), "")?;
        }
        for (index, values) in self.values.iter().enumerate() {
            let text = match values {
                ValuesArgument::Set(assignment, is_string, _) => {
                    arguments.push(format!("--set{}={assignment}", if *is_string { "-string" } else { "" }).into());
                    continue;
                }
                ValuesArgument::Inline(layer) => {
                    layer.value.as_str().map_or_else(|| layer.value.to_string(), str::to_owned)
                }
                ValuesArgument::File(file) => {
                    file.read_text().ok_or_else(|| unreadable_values_file_error(&file.display_name()))?
                }
                ValuesArgument::InChart(path, is_optional) => {
                    match folder.join_without_leaving_folder(path).and_then(|file| file.read_text()) {
                        None if *is_optional => continue,
                        text => text.ok_or_else(|| unreadable_values_file_error(path))?,
                    }
                }
            };
            let file = scratch.join(format!("values-{index}.yaml"));
            fs::write(&file, text)?;
            arguments.push(format_values_option(&file));
        }
        arguments.extend(["--".into(), self.release.as_str().into(), copy.clone().into()]);
        let lacks_dependency = !copier.left_out.is_empty();
        let mut missing = MissingValueWorkarounds { lacks_dependency, ..MissingValueWorkarounds::default() };
        let rendered = if self.tolerates_missing_values {
            missing.retry_helm_with_workarounds(tools, &copy, &arguments)
        } else {
            tools.run_helm_template(&arguments)
        };
        let text = rendered.map_err(|error| {
            self.blame_error_on_substituted_chart_or_placeholder(
                tools,
                self.replace_temporary_paths_in_error(error, scratch, &folder),
                copier.left_out.first(),
            )
        })?;
        let text = self.apply_post_renderers(tools, scratch, text)?;
        Ok(text + missing.serialize_as_yaml_comment().as_str())
    }

    fn apply_post_renderers(
        &self,
        tools: &RenderTools,
        scratch: &Path,
        mut text: String,
    ) -> Result<String, RenderError> {
        for renderer in &self.post_renderers {
            let mut kustomization = json!({"resources": ["rendered.yaml"]});
            for field in ["patches", "images"] {
                kustomization[field] = renderer.value.get(field).cloned().unwrap_or_else(|| json!([]));
            }
            fs::write(scratch.join("rendered.yaml"), &text)?;
            fs::write(scratch.join("kustomization.yaml"), kustomization.to_string())?;
            text = tools.run_kustomize_build(&KustomizeBuild {
                folder: scratch,
                access: NetworkAccess::Offline,
                uses_helm: false,
                may_leave_folder: false,
            })?;
        }
        Ok(text)
    }

    /// Parses the output of Helm into a set of manifests, and adds Flux's common labels and annotations.
    pub(crate) fn parse_rendering_and_add_common_metadata(
        &self,
        rendering: &str,
        origin: RenderingOrigin,
    ) -> ManifestSet {
        let mut set = ManifestSet::from_rendered_output(rendering, origin, Some(&self.namespace));
        set.facts.is_helm_release = true;
        let Some(common) = &self.common_metadata else { return set };
        let mut metadata = common.value.as_object().cloned().unwrap_or_default();
        metadata.retain(|key, value| (key == "labels" || key == "annotations") && value.is_object());
        let patch = json!({"metadata": metadata});
        let documents = set.redis_candidate_documents().chain(set.documents_of_kind("Service"));
        let objects: Vec<_> = documents
            .filter_map(|document| Some((set.id_of(document)?, Value::clone(document.load_object()))))
            .collect();
        for (id, mut object) in objects {
            json_patch::merge(&mut object, &patch);
            set.replace_object_and_return_previous(id, Arc::new(object));
        }
        set
    }

    /// Attributes a Helm error to an omitted dependency, a substituted chart or a placeholder value, if the rendering
    /// used one of these.
    fn blame_error_on_substituted_chart_or_placeholder(
        &self,
        tools: &RenderTools,
        render_error: RenderError,
        omitted_dependency: Option<&RenderError>,
    ) -> RenderError {
        let RenderError::Failed(error) = &render_error else { return render_error };
        if let Some(omitted_dependency) = omitted_dependency
            && !error.contains(HELM_EXECUTION_ERROR_PREFIX)
            && !error.contains("kubeVersion")
        {
            return omitted_dependency.clone();
        }
        if let Some(assumption) = self.chart.list_assumptions_about_substitute_charts(tools).first() {
            return RenderError::NeedsDownload(format!("assuming {assumption} failed ({error}), so that chart"));
        }
        if !self.placeholders.is_empty() {
            return RenderError::Unsupported(format!(
                "its template is filled in by Argo CD, and placeholders fail: {error}"
            ));
        }
        render_error
    }

    /// Replaces the paths of temporary copies in an error with the names of the user's files.
    fn replace_temporary_paths_in_error(
        &self,
        mut error: RenderError,
        temporary_folder: &Path,
        chart_folder: &ReadablePath,
    ) -> RenderError {
        for (index, values) in self.values.iter().enumerate() {
            let name = match values {
                ValuesArgument::File(file) => file.display_name().to_string(),
                ValuesArgument::InChart(path, _) => path.clone(),
                ValuesArgument::Inline(_) | ValuesArgument::Set(..) => "the inline values".to_owned(),
            };
            error = error.replace_temporary_path(&temporary_folder.join(format!("values-{index}.yaml")), &name);
        }
        error.replace_temporary_path(&temporary_folder.join("chart"), &chart_folder.display_name())
    }

    /// Reads the chart's files and values into a `RenderingOrigin`, which traces findings in the rendering back to the
    /// user's files.
    pub(crate) fn build_origin_for_tracing_findings_to_files(&self, release_location: Location) -> RenderingOrigin {
        let chart = self.local_chart().map(|chart| chart.folder.clone());
        let mut origin = RenderingOrigin {
            chart,
            has_one_chart: true,
            ..RenderingOrigin::new(self.fallback_location.clone().unwrap_or(release_location))
        };
        for dependency in self
            .local_chart()
            .into_iter()
            .flat_map(LocalChart::list_local_dependency_folders)
            .map(LocalChart::from_folder)
        {
            origin.dependencies.insert(dependency.name, dependency.folder);
        }
        let mut files = Vec::new();
        for values in self.values.iter().rev() {
            match values {
                // `--set` overrides every file.
                ValuesArgument::Set(_, _, layer) => origin.values.push(layer.clone()),
                ValuesArgument::Inline(layer) if layer.value.is_string() => files.extend(layer.parse_embedded_yaml()),
                ValuesArgument::Inline(layer) => files.push(layer.clone()),
                ValuesArgument::File(file) => files.extend(YamlLayer::read_documents(file)),
                ValuesArgument::InChart(path, _) => {
                    files.extend(read_values_file_in_chart(origin.chart.as_ref(), path));
                }
            }
        }
        let defaults =
            read_values_file_in_chart(origin.chart.as_ref().filter(|_| !self.replaces_defaults), "values.yaml");
        origin.default_layer_count = defaults.len();
        self.chart.name().clone_into(&mut origin.chart_name);
        files.extend(defaults);
        origin.values.extend(files);
        origin
    }
}

impl ValuesArgument {
    /// Parses the `key=value` argument of a `--set` option on the command line.
    pub(crate) fn from_set_flag(assignment: &str) -> Self {
        let (path, value) = assignment.split_once('=').unwrap_or((assignment, ""));
        Self::Set(
            assignment.to_owned(),
            false,
            YamlLayer::new(Value::from(value).into(), None).assigned_to_key_path(path, '.'),
        )
    }

    /// Returns a `--set` assignment of the scalar in `value` to `key_path`, or a `--set-string` assignment if
    /// `uses_set_string` is true.
    pub(crate) fn from_key_and_value(key_path: &str, value: YamlLayer, uses_set_string: bool) -> Self {
        let text = scalar_to_string(&value.value).unwrap_or_default();
        // Helm reads `{a,b}` as a list. Any other comma must be escaped, or it would start the next assignment.
        let text = if text.starts_with('{') && text.ends_with('}') { text } else { text.replace(',', "\\,") };
        Self::Set(format!("{key_path}={text}"), uses_set_string, value.assigned_to_key_path(key_path, '.'))
    }
}

fn read_values_file_in_chart(chart: Option<&ReadablePath>, path: &str) -> Vec<YamlLayer> {
    chart
        .and_then(|chart| chart.join_without_leaving_folder(path))
        .map(|file| YamlLayer::read_documents(&file))
        .unwrap_or_default()
}

fn unreadable_values_file_error(file: &str) -> RenderError {
    RenderError::Failed(format!("the values file {file} is missing, or lies outside the repository"))
}

/// Converts any name into a valid Helm release name.
fn to_valid_release_name(name: &str) -> String {
    let letters = name.chars().map(|c| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' });
    let name: String = letters.take(MAX_RELEASE_NAME).collect();
    match name.trim_matches('-') {
        "" => "release".to_owned(),
        name => name.to_owned(),
    }
}
