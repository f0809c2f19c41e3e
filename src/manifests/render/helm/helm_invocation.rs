//! One run of `helm template`: a chart, a release name and values.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::{Value, json};

use super::capabilities::Capabilities;
use super::chart::{Chart, ChartSource};
use super::missing_values::MissingValues;
use crate::manifests::render::caveats::Caveats;
use crate::manifests::render::obstacle::{CHART_REFUSES, Obstacle};
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::sources::signs::Sign;
use crate::manifests::render::tools::command::{Access, Build, Tools};
use crate::manifests::render::tools::helm_guard::name_values;
use crate::manifests::render::tools::vetted_copy::Copier;
use crate::manifests::render::trace::layer::{Layer, scalar};
use crate::manifests::render::trace::origin::Origin;
use crate::manifests::set::ManifestSet;
use crate::yaml::Location;

/// The maximum length that Helm allows for a release name.
pub(crate) const MAX_RELEASE_NAME: usize = 53;

/// One source of Helm values: a file, inline YAML or a `--set` assignment.
#[derive(Clone)]
pub(crate) enum Values {
    File(Named),
    /// The path of a values file relative to the chart, and a flag that is true if the file is optional.
    InChart(String, bool),
    /// Values written inside an object, as a map or as a string of YAML.
    Inline(Layer),
    /// A `key=value` assignment, a flag that selects `--set-string` instead of `--set`, and the YAML that the value
    /// comes from.
    Set(String, bool, Layer),
}

#[derive(Clone)]
pub(crate) struct HelmInvocation {
    pub(crate) chart: ChartSource,
    pub(crate) release: String,
    pub(crate) namespace: String,
    /// The sources of the Helm values. A later source overrides an earlier source.
    pub(crate) values: Vec<Values>,
    /// Flux's post-renderers. Each entry contains the `patches` and `images` of a kustomization.
    pub(crate) post_renderers: Vec<Layer>,
    /// The labels and annotations that Flux adds to every rendered object.
    pub(crate) common_metadata: Option<Layer>,
    /// True if the values files replace the chart's `values.yaml`, as Flux's `valuesFiles` do.
    pub(crate) replaces_defaults: bool,
    pub(crate) capabilities: Capabilities,
    /// Maps each placeholder in the values to the name of the unknown Argo CD parameter that it replaces.
    pub(crate) placeholders: BTreeMap<String, String>,
    /// The location for findings that can't be traced to a more precise line; `None` to use the location of the
    /// release.
    pub(crate) anchor: Option<Location>,
    /// The Argo CD Application that installs the release. For an ApplicationSet, this is its template with the
    /// parameters substituted.
    pub(crate) application: Option<Arc<Value>>,
    /// The notes and assumptions about the rendering that are known before Helm runs.
    pub(crate) caveats: Caveats,
    /// Edited file contents that replace the chart's files on disk, by canonical path.
    pub(crate) edited: BTreeMap<PathBuf, Arc<str>>,
    /// True if the chart is rendered as far as possible when values that the user's CI pipeline passes are missing.
    pub(crate) may_lack_values: bool,
}

impl HelmInvocation {
    pub(crate) fn new(chart: ChartSource, release: &str, namespace: &str) -> Self {
        let namespace = if namespace.is_empty() { "default" } else { namespace }.to_owned();
        Self {
            chart,
            release: to_release_name(release),
            namespace,
            values: Vec::new(),
            post_renderers: Vec::new(),
            common_metadata: None,
            replaces_defaults: false,
            capabilities: Capabilities::default(),
            placeholders: BTreeMap::new(),
            anchor: None,
            application: None,
            caveats: Caveats::default(),
            edited: BTreeMap::new(),
            may_lack_values: false,
        }
    }

    pub(crate) fn local_chart(&self) -> Option<&Chart> {
        self.chart.local()
    }

    /// Estimates from the user's own chart and values files how likely the rendering is to contain Redis.
    pub(crate) fn sign(&self) -> Sign {
        let mut evidence = self.local_chart().map(Chart::sign).unwrap_or_default();
        for layer in self.list_layers() {
            evidence = evidence.max(Sign::of_values(&layer.value));
            // A general-purpose chart may accept its image under any key, so the whole text of the values is searched.
            evidence = evidence.max(match Sign::from_text(&layer.value.to_string()) {
                text_evidence if self.local_chart().is_some() => text_evidence.min(Sign::Mention),
                Sign::Server => Sign::Faint,
                _ => Sign::Absent,
            });
        }
        evidence
    }

    /// Reads the user's Helm values as one YAML map for each source.
    pub(crate) fn list_layers(&self) -> Vec<Layer> {
        let mut layers = Vec::new();
        for values in &self.values {
            layers.extend(match values {
                Values::File(file) => Layer::of_file(file),
                Values::Inline(layer) => [layer.embedded(), vec![layer.clone()]].concat(),
                Values::Set(_, _, layer) => {
                    let nested =
                        layer.target.iter().rev().fold((*layer.value).clone(), |value, key| json!({key: value}));
                    vec![layer.with_value(nested)]
                }
                Values::InChart(path, _) => read_in_chart(self.local_chart().map(|chart| &chart.folder), path),
            });
        }
        layers
    }

    /// Returns all the user's Helm values and post-renderers as one string, for text searches.
    pub(crate) fn read_values(&self) -> String {
        let mut texts = Vec::new();
        for values in &self.values {
            texts.extend(match values {
                Values::File(file) => file.read(),
                Values::InChart(path, _) => self.local_chart().and_then(|chart| chart.folder.join_inside(path)?.read()),
                Values::Inline(layer) => Some(layer.value.to_string()),
                Values::Set(assignment, ..) => Some(assignment.clone()),
            });
        }
        texts.extend(self.post_renderers.iter().map(|renderer| renderer.value.to_string()));
        texts.join("\n")
    }

    pub(crate) fn list_files(&self) -> impl Iterator<Item = &Named> {
        self.values.iter().filter_map(|values| if let Values::File(file) = values { Some(file) } else { None })
    }

    /// Lists the user's files and folders that the rendering depends on.
    pub(crate) fn inputs(&self) -> Vec<PathBuf> {
        let mut inputs = Vec::new();
        if let Some(chart) = self.local_chart() {
            inputs.push(chart.folder.real.clone());
            inputs.extend(chart.local_dependencies().into_iter().map(|folder| folder.real));
        }
        for values in &self.values {
            match values {
                Values::File(file) => inputs.push(file.real.clone()),
                Values::Inline(layer) => {
                    inputs.extend(layer.locate(&[], None).and_then(|location| fs::canonicalize(&*location.file).ok()));
                }
                Values::InChart(..) | Values::Set(..) => {}
            }
        }
        inputs
    }

    /// Returns a key that is equal for two invocations only if both produce the same rendering.
    pub(crate) fn identify(&self) -> String {
        self.identify_below(Path::new(""))
    }

    /// Returns the cache key with paths relative to `checkout_root`, so that invocations from two checkouts can be
    /// compared.
    pub(crate) fn identify_below(&self, checkout_root: &Path) -> String {
        let name = |file: &Named| file.real.strip_prefix(checkout_root).unwrap_or(&file.real).display().to_string();
        let mut parts = vec![self.release.clone(), self.namespace.clone(), self.replaces_defaults.to_string()];
        parts.push(match &self.chart {
            ChartSource::Local(chart) => name(&chart.folder),
            ChartSource::Remote(chart) => format!("{chart:?}"),
        });
        parts.extend(self.capabilities.arguments());
        parts.extend(self.values.iter().map(|values| match values {
            Values::File(file) => format!("file {}", name(file)),
            Values::InChart(path, is_optional) => format!("in chart {is_optional} {path}"),
            Values::Inline(layer) => format!("inline {}", layer.value),
            Values::Set(assignment, is_string, _) => format!("set {is_string} {assignment}"),
        }));
        parts.extend(self.post_renderers.iter().map(|renderer| renderer.value.to_string()));
        Value::from(parts).to_string()
    }

    /// Lists the reasons why `rendering` may differ from the objects that are deployed in the cluster.
    pub(crate) fn list_caveats(&self, tools: &Tools, rendering: &str) -> Caveats {
        let mut caveats = self.caveats.clone();
        caveats.stand_ins.extend(self.chart.list_assumptions(tools));
        MissingValues::read(rendering).unwrap_or_default().add_to(&mut caveats);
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
    pub(crate) fn render(&self, tools: &Tools) -> Result<String, Obstacle> {
        let temporary = tools.new_folder()?;
        let (scratch, copy) = (temporary.path(), temporary.path().join("chart"));
        let mut copier = Copier::default();
        copier.edited.clone_from(&self.edited);
        // Dependencies can't be omitted with post-renderers, because Kustomize drops the comments that name them.
        copier.may_leave_out = self.post_renderers.is_empty();
        // Schemas are kept if there are post-renderers, because a post-renderer may patch a schema.
        copier.drops_schemas = self.post_renderers.is_empty();
        self.chart.copy(tools, &mut copier, &copy)?;
        let folder = self.chart.folder(tools)?;
        let mut arguments: Vec<OsString> = vec![format!("--namespace={}", self.namespace).into()];
        arguments.extend(self.capabilities.arguments().into_iter().map(OsString::from));
        if self.replaces_defaults {
            fs::write(copy.join("values.yaml"), "")?;
        }
        for (index, values) in self.values.iter().enumerate() {
            let text = match values {
                Values::Set(assignment, is_string, _) => {
                    arguments.push(format!("--set{}={assignment}", if *is_string { "-string" } else { "" }).into());
                    continue;
                }
                Values::Inline(layer) => layer.value.as_str().map_or_else(|| layer.value.to_string(), str::to_owned),
                Values::File(file) => file.read().ok_or_else(|| unreadable(&file.label()))?,
                Values::InChart(path, is_optional) => match folder.join_inside(path).and_then(|file| file.read()) {
                    None if *is_optional => continue,
                    text => text.ok_or_else(|| unreadable(path))?,
                },
            };
            let file = scratch.join(format!("values-{index}.yaml"));
            fs::write(&file, text)?;
            arguments.push(name_values(&file));
        }
        arguments.extend(["--".into(), self.release.as_str().into(), copy.clone().into()]);
        let mut missing = MissingValues::default();
        missing.lacks_dependency = !copier.left_out.is_empty();
        let rendered = if self.may_lack_values {
            missing.render(tools, &copy, &arguments)
        } else {
            tools.helm_template(&arguments)
        };
        let mut text = rendered
            .map_err(|error| self.explain(tools, self.name_files(error, scratch, &folder), copier.left_out.first()))?;
        for renderer in &self.post_renderers {
            let mut kustomization = json!({"resources": ["rendered.yaml"]});
            for field in ["patches", "images"] {
                kustomization[field] = renderer.value.get(field).cloned().unwrap_or_else(|| json!([]));
            }
            fs::write(scratch.join("rendered.yaml"), &text)?;
            fs::write(scratch.join("kustomization.yaml"), kustomization.to_string())?;
            text = tools.kustomize(&Build {
                folder: scratch,
                access: Access::Offline,
                uses_helm: false,
                may_leave_folder: false,
            })?;
        }
        Ok(text + missing.to_comment().as_str())
    }

    /// Parses the output of Helm into a set of manifests, and adds Flux's common labels and annotations.
    pub(crate) fn read(&self, rendering: &str, origin: Origin) -> ManifestSet {
        let mut set = ManifestSet::of_rendering(rendering, origin, Some(&self.namespace));
        let Some(common) = &self.common_metadata else { return set };
        let mut metadata = common.value.as_object().cloned().unwrap_or_default();
        metadata.retain(|key, value| (key == "labels" || key == "annotations") && value.is_object());
        let patch = json!({"metadata": metadata});
        let documents = set.candidates().chain(set.documents_of_kind("Service"));
        let objects: Vec<_> =
            documents.filter_map(|document| Some((set.id_of(document)?, Value::clone(document.value())))).collect();
        for (id, mut object) in objects {
            json_patch::merge(&mut object, &patch);
            set.replace(id, Arc::new(object));
        }
        set
    }

    /// Attributes a Helm error to an omitted dependency, a substituted chart or a placeholder value, if the rendering
    /// used one of these.
    fn explain(&self, tools: &Tools, render_error: Obstacle, omitted_dependency: Option<&Obstacle>) -> Obstacle {
        let Obstacle::Failed(error) = &render_error else { return render_error };
        if let Some(omitted_dependency) = omitted_dependency
            && !error.contains(CHART_REFUSES)
            && !error.contains("kubeVersion")
        {
            return omitted_dependency.clone();
        }
        if let Some(assumption) = self.chart.list_assumptions(tools).first() {
            return Obstacle::Download(format!("assuming {assumption} failed ({error}), so that chart"));
        }
        if !self.placeholders.is_empty() {
            return Obstacle::Unsupported(format!(
                "its template is filled in by Argo CD, and placeholders fail: {error}"
            ));
        }
        render_error
    }

    /// Replaces the paths of temporary copies in an error with the names of the user's files.
    fn name_files(&self, mut error: Obstacle, temporary_folder: &Path, chart_folder: &Named) -> Obstacle {
        for (index, values) in self.values.iter().enumerate() {
            let name = match values {
                Values::File(file) => file.label().to_string(),
                Values::InChart(path, _) => path.clone(),
                Values::Inline(_) | Values::Set(..) => "the inline values".to_owned(),
            };
            error = error.rename(&temporary_folder.join(format!("values-{index}.yaml")), &name);
        }
        error.rename(&temporary_folder.join("chart"), &chart_folder.label())
    }

    /// Reads the chart's files and values into an `Origin`, which traces findings in the rendering back to the user's
    /// files.
    pub(crate) fn origin(&self, release_location: Location) -> Origin {
        let chart = self.local_chart().map(|chart| chart.folder.clone());
        let mut origin =
            Origin { chart, has_one_chart: true, ..Origin::new(self.anchor.clone().unwrap_or(release_location)) };
        for dependency in self.local_chart().into_iter().flat_map(Chart::local_dependencies).map(Chart::read) {
            origin.dependencies.insert(dependency.name, dependency.folder);
        }
        let mut files = Vec::new();
        for values in self.values.iter().rev() {
            match values {
                // `--set` overrides every file.
                Values::Set(_, _, layer) => origin.values.push(layer.clone()),
                Values::Inline(layer) if layer.value.is_string() => files.extend(layer.embedded()),
                Values::Inline(layer) => files.push(layer.clone()),
                Values::File(file) => files.extend(Layer::of_file(file)),
                Values::InChart(path, _) => files.extend(read_in_chart(origin.chart.as_ref(), path)),
            }
        }
        let defaults = read_in_chart(origin.chart.as_ref().filter(|_| !self.replaces_defaults), "values.yaml");
        origin.defaults = defaults.len();
        self.chart.name().clone_into(&mut origin.chart_name);
        files.extend(defaults);
        origin.values.extend(files);
        origin
    }
}

impl Values {
    /// Parses the `key=value` argument of a `--set` option on the command line.
    pub(crate) fn of_flag(assignment: &str) -> Self {
        let (path, value) = assignment.split_once('=').unwrap_or((assignment, ""));
        Self::Set(assignment.to_owned(), false, Layer::new(Value::from(value).into(), None).assigned_to(path, '.'))
    }

    /// Returns a `--set` assignment of the scalar in `value` to `key_path`, or a `--set-string` assignment if
    /// `is_string` is true.
    pub(crate) fn assignment(key_path: &str, value: Layer, is_string: bool) -> Self {
        let text = scalar(&value.value).unwrap_or_default();
        // Helm reads `{a,b}` as a list. Any other comma must be escaped, or it would start the next assignment.
        let text = if text.starts_with('{') && text.ends_with('}') { text } else { text.replace(',', "\\,") };
        Self::Set(format!("{key_path}={text}"), is_string, value.assigned_to(key_path, '.'))
    }
}

fn read_in_chart(chart: Option<&Named>, path: &str) -> Vec<Layer> {
    chart.and_then(|chart| chart.join_inside(path)).map(|file| Layer::of_file(&file)).unwrap_or_default()
}

fn unreadable(file: &str) -> Obstacle {
    Obstacle::Failed(format!("the values file {file} is missing, or lies outside the repository"))
}

/// Converts any name into a valid Helm release name.
fn to_release_name(name: &str) -> String {
    let letters = name.chars().map(|c| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' });
    let name: String = letters.take(MAX_RELEASE_NAME).collect();
    match name.trim_matches('-') {
        "" => "release".to_owned(),
        name => name.to_owned(),
    }
}
