//! Follows a change into the objects of an overlay. A resource reaches its own objects, and a kustomization or a patch
//! those that it applies to.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::Value;

use super::files::ChangedFiles;
use super::trail::Trail;
use crate::kubernetes::{ObjectRef, list, text};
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
    /// True if any file of the build has changed.
    pub(crate) is_changed: bool,
    objects: Vec<WrittenObject<'a>>,
    edits: Vec<Edit<'a>>,
    /// Whether each of its `helmCharts` has changed, or the values of that.
    charts: Vec<bool>,
}

struct WrittenObject<'a> {
    name: ObjectRef,
    /// The folder of its kustomization.
    owner: &'a Path,
    is_changed: bool,
}

/// A changed input that applies to the objects of a kustomization.
struct Edit<'a> {
    owner: &'a Path,
    /// A part of their names; empty for all.
    name: String,
}

impl ChangedFiles {
    /// Returns the trail of all objects of an overlay: a change of its deployer reaches each.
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

    /// Runs Kustomize, once for both checkouts if the overlay is unchanged. A second `round` shows random values.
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
            let fields = kustomizations.get(input.owner.as_path()).unwrap_or(&Value::Null);
            for name in list_objects(input, fields) {
                reach.objects.push(WrittenObject { name, owner: &input.owner, is_changed });
            }
            if is_changed {
                reach
                    .edits
                    .extend(list_targets(input, fields).into_iter().map(|name| Edit { owner: &input.owner, name }));
                reach.add_copies(input, &kustomizations);
            }
        }
        reach
    }

    /// Adds the kustomizations that may copy a value of a changed input into any of their objects.
    fn add_copies(&mut self, input: &'a Input, kustomizations: &BTreeMap<&Path, Value>) {
        for owner in self.scan.list_changers(&input.owner) {
            let has = |key: &&str| kustomizations.get(owner).is_some_and(|fields| fields.get(key).is_some());
            if ["replacements", "vars", "transformers"].iter().any(has) {
                self.edits.push(Edit { owner, name: String::new() });
            }
        }
    }

    pub(crate) fn has_object(&self, document: &Document) -> bool {
        if !self.is_changed {
            return false;
        }
        let ObjectRef { kind, namespace, name, .. } = &document.name;
        let is_meant = |target: &str| target.is_empty() || may_name(target, name);
        if let Some(number) = document.find_chart_number() {
            let chart = self.scan.copy.charts.get(number);
            return self.has_chart(number) || chart.is_none_or(|chart| self.is_edited(&chart.folder.real, is_meant));
        }
        let mut sources: Vec<&WrittenObject> = self.objects.iter().filter(|it| it.name.kind == *kind).collect();
        sources.retain(|it| {
            may_name(&it.name.name, name) && (it.name.namespace.is_empty() || may_name(&it.name.namespace, namespace))
        });
        if sources.iter().any(|source| source.name.name == *name) {
            sources.retain(|source| source.name.name == *name);
        }
        sources.is_empty() || sources.iter().any(|source| source.is_changed || self.is_edited(source.owner, is_meant))
    }

    pub(in crate::manifests::render) fn has_part(&self, part: &MissingPart) -> bool {
        let is_elsewhere = |target: &str| {
            self.objects.iter().all(|object| object.name.name != target || object.name.kind == "ConfigMap")
        };
        let may_configure = |it: &WrittenObject| it.is_changed && it.owner == part.owner && it.name.kind == "ConfigMap";
        matches!(part.kind, PartKind::Chart(number) if self.has_chart(number))
            || self.is_edited(&part.owner, is_elsewhere)
            || self.objects.iter().any(may_configure)
    }

    fn has_chart(&self, number: usize) -> bool {
        self.charts.get(number) == Some(&true)
    }

    fn is_edited(&self, folder: &Path, is_meant: impl Fn(&str) -> bool) -> bool {
        let changers = self.scan.list_changers(folder);
        self.edits.iter().any(|edit| changers.contains(edit.owner) && is_meant(&edit.name))
    }
}

/// Lists the objects of a resource, or those that a kustomization generates. `fields` are those of its kustomization.
fn list_objects(input: &Input, fields: &Value) -> Vec<ObjectRef> {
    let mut names = Vec::new();
    if input.role == Role::Resource {
        names.extend(Layer::of_file(&input.file).iter().map(|object| ObjectRef::of(&object.value)));
    } else if input.role == Role::Kustomization {
        for (field, kind) in GENERATORS {
            names.extend(list(fields, field).iter().map(|entry| ObjectRef::new("v1", kind, "", text(entry, "/name"))));
        }
    }
    for name in names.iter_mut().filter(|_| !input.namespace.is_empty()) {
        name.namespace.clone_from(&input.namespace);
    }
    names
}

/// Lists the names of the objects that an input changes. An empty name stands for all.
fn list_targets(input: &Input, fields: &Value) -> Vec<String> {
    if matches!(input.role, Role::Resource | Role::Values) {
        return Vec::new();
    }
    let file = input.file.name.file_name().unwrap_or_default().to_string_lossy();
    let mut names = Vec::new();
    for field in ["/patches", "/patchesJson6902", "/patchesStrategicMerge", "/configMapGenerator", "/secretGenerator"] {
        for entry in list(fields, field).iter().filter(|entry| entry.to_string().contains(&*file)) {
            if input.role == Role::Patch && entry.get("target").is_none() {
                names.extend(Layer::of_file(&input.file).iter().map(|patch| patch.text("metadata/name")));
            } else {
                names.push(text(entry.get("target").unwrap_or(entry), "/name").to_owned());
            }
        }
    }
    let has_pattern = names.iter().any(|name| name.contains(|letter: char| !letter.is_alphanumeric() && letter != '-'));
    if names.is_empty() || has_pattern { vec![String::new()] } else { names }
}
