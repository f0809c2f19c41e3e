//! Determines which objects of a Kustomize overlay a change affects. A changed resource file affects its own objects. A
//! changed kustomization or patch affects the objects that it applies to.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::Value;

use super::files::ChangedFiles;
use super::trail::Trail;
use crate::kubernetes::{ObjectRef, array_at, text_at};
use crate::manifests::document::Document;
use crate::manifests::render::kustomize::kustomization::{Input, Role, Scan};
use crate::manifests::render::kustomize::missing_parts::{MissingPart, PartKind};
use crate::manifests::render::kustomize::overlay::Overlay;
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::tools::command::Tools;
use crate::manifests::render::trace::layer::Layer;
use crate::manifests::render::trace::origin::may_name;

const GENERATORS: [(&str, &str); 2] = [("/configMapGenerator", "ConfigMap"), ("/secretGenerator", "Secret")];

pub(crate) struct OverlayReach<'a> {
    scan: &'a Scan,
    /// True if any input file of the overlay has changed.
    pub(crate) is_changed: bool,
    objects: Vec<WrittenObject<'a>>,
    edits: Vec<Edit<'a>>,
    /// For each `helmCharts` entry of the overlay, true if the chart or its values have changed.
    charts: Vec<bool>,
}

struct WrittenObject<'a> {
    name: ObjectRef,
    /// The folder of the kustomization that lists or generates the object.
    owner: &'a Path,
    is_changed: bool,
}

/// A changed input, such as a patch, that modifies the objects of a kustomization.
struct Edit<'a> {
    owner: &'a Path,
    /// A part of the names of the modified objects; empty if all objects are modified.
    name: String,
}

impl ChangedFiles {
    /// Returns the change status that all objects of an overlay share. A change to the Flux or Argo CD object that
    /// deploys the overlay affects every object.
    pub(crate) fn trace_overlay(&self, overlay: &Overlay) -> Trail {
        let mut parts = vec![self.shorten(&overlay.folder.real), overlay.scan.refusal.is_some().to_string()];
        let links = overlay.scan.copy.files.iter().filter(|(place, file)| **place != file.real);
        parts.extend(links.map(|(_, file)| self.shorten(&file.real)));
        let mut is_changed = false;
        if let Some(deployer) = &overlay.deployer {
            parts.push(format!("{} {} {:?}", deployer.owner, Value::from(deployer.fields()), deployer.variables()));
            let mut files = deployer.variable_files.iter().chain([&deployer.file.real]);
            is_changed = self.are_named() && files.any(|file| self.has_real(file));
        }
        Trail { is_changed, identity: Value::from(parts).to_string() }
    }

    /// Runs Kustomize, only once for both checkouts if the overlay is unchanged. A different `round` forces another
    /// run, which reveals random values.
    pub(in crate::manifests::render) fn run_kustomize(
        &self,
        overlay: &Overlay,
        tools: &Tools,
        round: u8,
    ) -> Result<String, Obstacle> {
        if self.reach_scan(&overlay.scan) {
            return overlay.run_kustomize(tools);
        }
        let inputs: Vec<String> = overlay.list_inputs().map(|input| self.shorten(input)).collect();
        self.share(format!("{round} {} {inputs:?}", self.trace_overlay(overlay).identity), || {
            overlay.run_kustomize(tools)
        })
    }

    fn reach_scan(&self, scan: &Scan) -> bool {
        scan.inputs.iter().any(|input| self.has_real(&input.file.real))
            || scan.copy.charts.iter().filter_map(|chart| chart.source.local()).any(|chart| self.reach_chart(chart))
    }
}

impl<'a> OverlayReach<'a> {
    pub(crate) fn new(changed: &ChangedFiles, overlay: &'a Overlay) -> Self {
        let scan = &overlay.scan;
        let mut reach = Self {
            scan,
            is_changed: changed.reach_scan(scan),
            objects: Vec::new(),
            edits: Vec::new(),
            charts: Vec::new(),
        };
        if !reach.is_changed {
            return reach;
        }
        reach.charts = scan.copy.charts.iter().map(|chart| changed.reach_helm(&chart.to_invocation())).collect();
        let kustomizations = scan.read_kustomizations();
        for input in &scan.inputs {
            let is_changed = changed.has_real(&input.file.real);
            let kustomization = kustomizations.get(input.owner.as_path()).unwrap_or(&Value::Null);
            for name in list_objects(input, kustomization) {
                reach.objects.push(WrittenObject { name, owner: &input.owner, is_changed });
            }
            if is_changed {
                reach.edits.extend(
                    list_targets(input, kustomization).into_iter().map(|name| Edit { owner: &input.owner, name }),
                );
                reach.add_copies(input, &kustomizations);
            }
        }
        reach
    }

    /// Marks all objects of a kustomization as modified if it has `replacements`, `vars` or `transformers`, which may
    /// copy a value from the changed `input` into any object.
    fn add_copies(&mut self, input: &'a Input, kustomizations: &BTreeMap<&Path, Value>) {
        for owner in self.scan.list_changers(&input.owner) {
            let has_key = |key: &&str| kustomizations.get(owner).is_some_and(|fields| fields.get(key).is_some());
            if ["replacements", "vars", "transformers"].iter().any(has_key) {
                self.edits.push(Edit { owner, name: String::new() });
            }
        }
    }

    pub(crate) fn has_object(&self, document: &Document) -> bool {
        if !self.is_changed {
            return false;
        }
        let ObjectRef { kind, namespace, name, .. } = &document.name;
        let is_target = |target: &str| target.is_empty() || may_name(target, name);
        if let Some(number) = document.find_chart_number() {
            let chart = self.scan.copy.charts.get(number);
            return self.has_chart(number) || chart.is_none_or(|chart| self.is_edited(&chart.folder.real, is_target));
        }
        let mut sources: Vec<&WrittenObject> = self.objects.iter().filter(|source| source.name.kind == *kind).collect();
        sources.retain(|source| {
            may_name(&source.name.name, name)
                && (source.name.namespace.is_empty() || may_name(&source.name.namespace, namespace))
        });
        if sources.iter().any(|source| source.name.name == *name) {
            sources.retain(|source| source.name.name == *name);
        }
        sources.is_empty() || sources.iter().any(|source| source.is_changed || self.is_edited(source.owner, is_target))
    }

    pub(in crate::manifests::render) fn has_part(&self, part: &MissingPart) -> bool {
        let is_elsewhere = |target: &str| {
            self.objects.iter().all(|object| object.name.name != target || object.name.kind == "ConfigMap")
        };
        let may_configure =
            |object: &WrittenObject| object.is_changed && object.owner == part.owner && object.name.kind == "ConfigMap";
        matches!(part.kind, PartKind::Chart(number) if self.has_chart(number))
            || self.is_edited(&part.owner, is_elsewhere)
            || self.objects.iter().any(may_configure)
    }

    fn has_chart(&self, chart_index: usize) -> bool {
        self.charts.get(chart_index) == Some(&true)
    }

    fn is_edited(&self, kustomization_folder: &Path, is_target: impl Fn(&str) -> bool) -> bool {
        let changers = self.scan.list_changers(kustomization_folder);
        self.edits.iter().any(|edit| changers.contains(edit.owner) && is_target(&edit.name))
    }
}

/// Lists the objects that a resource file contains or a kustomization generates. `kustomization` is the parsed
/// kustomization that `input` belongs to.
fn list_objects(input: &Input, kustomization: &Value) -> Vec<ObjectRef> {
    let mut names = Vec::new();
    if input.role == Role::Resource {
        names.extend(Layer::of_file(&input.file).iter().map(|object| ObjectRef::of(&object.value)));
    } else if input.role == Role::Kustomization {
        for (field, kind) in GENERATORS {
            names.extend(
                array_at(kustomization, field)
                    .iter()
                    .map(|entry| ObjectRef::new("v1", kind, "", text_at(entry, "/name"))),
            );
        }
    }
    if !input.namespace.is_empty() {
        for name in &mut names {
            name.namespace.clone_from(&input.namespace);
        }
    }
    names
}

/// Lists the names of the objects that an input, such as a patch, modifies. An empty name stands for all objects.
fn list_targets(input: &Input, kustomization: &Value) -> Vec<String> {
    if matches!(input.role, Role::Resource | Role::Values) {
        return Vec::new();
    }
    let file = input.file.name.file_name().unwrap_or_default().to_string_lossy();
    let mut names = Vec::new();
    for field in ["/patches", "/patchesJson6902", "/patchesStrategicMerge", "/configMapGenerator", "/secretGenerator"] {
        for entry in array_at(kustomization, field).iter().filter(|entry| entry.to_string().contains(&*file)) {
            if input.role == Role::Patch && entry.get("target").is_none() {
                names.extend(Layer::of_file(&input.file).iter().map(|patch| patch.text("metadata/name")));
            } else {
                names.push(text_at(entry.get("target").unwrap_or(entry), "/name").to_owned());
            }
        }
    }
    let has_pattern = names.iter().any(|name| name.contains(|letter: char| !letter.is_alphanumeric() && letter != '-'));
    if names.is_empty() || has_pattern { vec![String::new()] } else { names }
}
