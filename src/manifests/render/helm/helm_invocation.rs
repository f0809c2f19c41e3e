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

/// Helm's limit.
pub(crate) const MAX_RELEASE_NAME: usize = 53;

/// One source of values.
#[derive(Clone)]
pub(crate) enum Values {
    File(Named),
    /// A file relative to the chart, and whether it may be absent.
    InChart(String, bool),
    /// A map, or a string of YAML.
    Inline(Layer),
    /// The argument of `--set`, or of `--set-string` if true, and where its value is written.
    Set(String, bool, Layer),
}

#[derive(Clone)]
pub(crate) struct HelmInvocation {
    pub(crate) chart: ChartSource,
    pub(crate) release: String,
    pub(crate) namespace: String,
    /// A later one overrides an earlier one.
    pub(crate) values: Vec<Values>,
    /// Flux's post-renderers: each is the `patches` and `images` of a kustomization.
    pub(crate) post_renderers: Vec<Layer>,
    /// Flux's labels and annotations for every object.
    pub(crate) common_metadata: Option<Layer>,
    /// True if the values files take the place of the chart's `values.yaml`, as Flux's do.
    pub(crate) replaces_defaults: bool,
    pub(crate) capabilities: Capabilities,
    /// The placeholders in the values, each with the name of the parameter that it stands for.
    pub(crate) placeholders: BTreeMap<String, String>,
    /// The place of findings that have no better one, if it is not the release.
    pub(crate) anchor: Option<Location>,
    /// The Application that asks for it. That of an ApplicationSet is filled in.
    pub(crate) application: Option<Arc<Value>>,
    /// Those that are known before rendering.
    pub(crate) caveats: Caveats,
    /// Texts that take the place of the chart's files, by canonical path.
    pub(crate) edited: BTreeMap<PathBuf, Arc<str>>,
    /// True if it is rendered as far as it can be without the values of its pipeline.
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

    /// Guesses from the user's own chart and values files whether the rendering holds Redis.
    pub(crate) fn sign(&self) -> Sign {
        let mut sign = self.local_chart().map(Chart::sign).unwrap_or_default();
        for layer in self.list_layers() {
            sign = sign.max(Sign::of_values(&layer.value));
            // A generic chart may take its image under any key.
            sign = sign.max(match Sign::of_text(&layer.value.to_string()) {
                of_text if self.local_chart().is_some() => of_text.min(Sign::Mention),
                Sign::Server => Sign::Faint,
                _ => Sign::Absent,
            });
        }
        sign
    }

    /// Reads the user's values, each source as a whole map.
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

    /// Returns the user's values as one text, to be searched.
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

    /// Returns a text that is equal for two invocations only if they render the same.
    pub(crate) fn identify(&self) -> String {
        self.identify_below(Path::new(""))
    }

    /// Does the same with paths that start at the top of a checkout.
    pub(crate) fn identify_below(&self, top: &Path) -> String {
        let name = |place: &Named| place.real.strip_prefix(top).unwrap_or(&place.real).display().to_string();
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

    /// Lists the ways in which its rendering may differ from the cluster's.
    pub(crate) fn list_caveats(&self, tools: &Tools, rendering: &str) -> Caveats {
        let mut caveats = self.caveats.clone();
        caveats.stand_ins.extend(self.chart.list_assumptions(tools));
        MissingValues::read(rendering).unwrap_or_default().add_to(&mut caveats);
        // A chart may have tested the others, or computed with them. It only encodes a password.
        let is_secret = |name: &str| ["PASS", "SECRET", "TOKEN"].iter().any(|word| name.contains(word));
        let hidden = self.placeholders.iter().filter(|(name, _)| !rendering.contains(*name) && !is_secret(name));
        let names: Vec<&str> = hidden.map(|(_, parameter)| parameter.as_str()).collect();
        if !names.is_empty() {
            caveats.assumptions.push(format!("that Argo CD's value for {} changes nothing", names.join(", ")));
        }
        caveats
    }

    /// Renders the chart. Dependencies that must be downloaded are left out, and the text names them.
    pub(crate) fn render(&self, tools: &Tools) -> Result<String, Obstacle> {
        let temporary = tools.new_folder()?;
        let (scratch, copy) = (temporary.path(), temporary.path().join("chart"));
        let mut copier = Copier::default();
        copier.edited.clone_from(&self.edited);
        // Kustomize drops the comments that name them.
        copier.may_leave_out = self.post_renderers.is_empty();
        // A post-renderer may patch a schema.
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
        let mut text = rendered.map_err(|obstacle| {
            self.explain(tools, self.name_files(obstacle, scratch, &folder), copier.left_out.first())
        })?;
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

    /// Reads its rendering.
    pub(crate) fn read(&self, text: &str, origin: Origin) -> ManifestSet {
        let mut set = ManifestSet::of_rendering(text, origin, Some(&self.namespace));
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

    /// Blames an error of Helm on the part that was not the real one, if there is such a part.
    fn explain(&self, tools: &Tools, obstacle: Obstacle, left_out: Option<&Obstacle>) -> Obstacle {
        let Obstacle::Failed(error) = &obstacle else { return obstacle };
        if let Some(left_out) = left_out.filter(|_| !error.contains(CHART_REFUSES) && !error.contains("kubeVersion")) {
            return left_out.clone();
        }
        if let Some(assumption) = self.chart.list_assumptions(tools).first() {
            return Obstacle::Download(format!("assuming {assumption} failed ({error}), so that chart"));
        }
        if !self.placeholders.is_empty() {
            return Obstacle::Unsupported(format!(
                "its template is filled in by Argo CD, and placeholders fail: {error}"
            ));
        }
        obstacle
    }

    /// Replaces the names of temporary copies in an error.
    fn name_files(&self, mut obstacle: Obstacle, scratch: &Path, chart: &Named) -> Obstacle {
        for (index, values) in self.values.iter().enumerate() {
            let name = match values {
                Values::File(file) => file.label().to_string(),
                Values::InChart(path, _) => path.clone(),
                Values::Inline(_) | Values::Set(..) => "the inline values".to_owned(),
            };
            obstacle = obstacle.rename(&scratch.join(format!("values-{index}.yaml")), &name);
        }
        obstacle.rename(&scratch.join("chart"), &chart.label())
    }

    /// Reads the inputs that findings may point at.
    pub(crate) fn origin(&self, anchor: Location) -> Origin {
        let chart = self.local_chart().map(|chart| chart.folder.clone());
        let mut origin = Origin { chart, has_one_chart: true, ..Origin::new(self.anchor.clone().unwrap_or(anchor)) };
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
    /// Makes the value of `--set` on the command line.
    pub(crate) fn of_flag(assignment: &str) -> Self {
        let (path, value) = assignment.split_once('=').unwrap_or((assignment, ""));
        Self::Set(assignment.to_owned(), false, Layer::new(Value::from(value).into(), None).assigned_to(path, '.'))
    }

    /// Makes an assignment of the scalar in `value`.
    pub(crate) fn assignment(path: &str, value: Layer, is_string: bool) -> Self {
        let text = scalar(&value.value).unwrap_or_default();
        // Braces are Helm's list; any other comma would start the next assignment.
        let text = if text.starts_with('{') && text.ends_with('}') { text } else { text.replace(',', "\\,") };
        Self::Set(format!("{path}={text}"), is_string, value.assigned_to(path, '.'))
    }
}

fn read_in_chart(chart: Option<&Named>, path: &str) -> Vec<Layer> {
    chart.and_then(|chart| chart.join_inside(path)).map(|file| Layer::of_file(&file)).unwrap_or_default()
}

fn unreadable(file: &str) -> Obstacle {
    Obstacle::Failed(format!("the values file {file} is missing, or lies outside the repository"))
}

/// Makes a valid release name of any name.
fn to_release_name(name: &str) -> String {
    let letters = name.chars().map(|c| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' });
    let name: String = letters.take(MAX_RELEASE_NAME).collect();
    match name.trim_matches('-') {
        "" => "release".to_owned(),
        name => name.to_owned(),
    }
}
