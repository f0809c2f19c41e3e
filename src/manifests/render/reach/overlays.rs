//! Determines which objects of a Kustomize overlay a change affects. A changed resource file affects its own objects. A
//! changed kustomization or patch affects the objects that it applies to.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::Value;

use super::files::ChangedFiles;
use super::trail::ChangeStatus;
use crate::kubernetes::{ObjectRef, array_at, text_at};
use crate::manifests::document::ManifestDocument;
use crate::manifests::render::kustomize::kustomization::{InputRole, KustomizationScan, KustomizeInput};
use crate::manifests::render::kustomize::missing_parts::{MissingBuildInput, MissingBuildInputKind};
use crate::manifests::render::kustomize::overlay::KustomizeOverlay;
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::tools::command::RenderTools;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::manifests::render::trace::objects::may_render_as_name;

const GENERATORS: [(&str, &str); 2] = [("/configMapGenerator", "ConfigMap"), ("/secretGenerator", "Secret")];

pub(crate) struct OverlayChanges<'a> {
    scan: &'a KustomizationScan,
    /// True if any input file of the overlay has changed.
    pub(crate) is_changed: bool,
    objects: Vec<DeclaredObject<'a>>,
    changed_modifiers: Vec<ChangedModifier<'a>>,
    /// For each `helmCharts` entry of the overlay, true if the chart or its values have changed.
    charts: Vec<bool>,
}

struct DeclaredObject<'a> {
    name: ObjectRef,
    /// The folder of the kustomization that lists or generates the object.
    owner: &'a Path,
    is_changed: bool,
}

/// A changed input, such as a patch, that modifies the objects of a kustomization.
struct ChangedModifier<'a> {
    owner: &'a Path,
    /// A substring of the names of the objects that the changed input modifies; empty if it modifies all objects.
    name: String,
}

impl ChangedFiles {
    /// Returns the change status that all objects of an overlay share. A change to the Flux or Argo CD object that
    /// deploys the overlay affects every object.
    pub(crate) fn change_status_of_overlay(&self, overlay: &KustomizeOverlay) -> ChangeStatus {
        let mut parts = vec![
            self.format_relative_to_checkout(&overlay.folder.canonical),
            overlay.scan.refusal.is_some().to_string(),
        ];
        let links = overlay.scan.copy.files.iter().filter(|(place, file)| **place != file.canonical);
        parts.extend(links.map(|(_, file)| self.format_relative_to_checkout(&file.canonical)));
        let mut is_changed = false;
        if let Some(deployer) = &overlay.deployer {
            parts.push(format!(
                "{} {} {:?}",
                deployer.object_name,
                Value::from(deployer.fields_added_to_deployed_kustomization()),
                deployer.post_build_variables()
            ));
            let mut files = deployer.variable_files.iter().chain([&deployer.file.canonical]);
            is_changed =
                self.is_explicit_list_rather_than_diff() && files.any(|file| self.is_canonical_path_changed(file));
        }
        ChangeStatus { is_changed, identity: Value::from(parts).to_string() }
    }

    /// Runs Kustomize, only once for both checkouts if the overlay is unchanged. A different `round` forces another
    /// run, which reveals randomly generated values.
    pub(in crate::manifests::render) fn run_kustomize_cached(
        &self,
        overlay: &KustomizeOverlay,
        tools: &RenderTools,
        round: u8,
    ) -> Result<String, RenderError> {
        if self.affects_overlay_inputs(&overlay.scan) {
            return overlay.run_kustomize(tools);
        }
        let inputs: Vec<String> =
            overlay.list_input_paths().map(|input| self.format_relative_to_checkout(input)).collect();
        self.run_once_for_both_checkouts(
            format!("{round} {} {inputs:?}", self.change_status_of_overlay(overlay).identity),
            || overlay.run_kustomize(tools),
        )
    }

    fn affects_overlay_inputs(&self, scan: &KustomizationScan) -> bool {
        scan.inputs.iter().any(|input| self.is_canonical_path_changed(&input.file.canonical))
            || scan
                .copy
                .charts
                .iter()
                .filter_map(|chart| chart.source.as_local())
                .any(|chart| self.affects_chart(chart))
    }
}

impl<'a> OverlayChanges<'a> {
    pub(crate) fn new(changed: &ChangedFiles, overlay: &'a KustomizeOverlay) -> Self {
        let scan = &overlay.scan;
        let mut reach = Self {
            scan,
            is_changed: changed.affects_overlay_inputs(scan),
            objects: Vec::new(),
            changed_modifiers: Vec::new(),
            charts: Vec::new(),
        };
        if !reach.is_changed {
            return reach;
        }
        reach.charts =
            scan.copy.charts.iter().map(|chart| changed.affects_helm_invocation(&chart.to_helm_invocation())).collect();
        let kustomizations = scan.parse_kustomizations_by_folder();
        for input in &scan.inputs {
            let is_changed = changed.is_canonical_path_changed(&input.file.canonical);
            let kustomization = kustomizations.get(input.kustomization_folder.as_path()).unwrap_or(&Value::Null);
            for name in list_declared_objects(input, kustomization) {
                reach.objects.push(DeclaredObject { name, owner: &input.kustomization_folder, is_changed });
            }
            if is_changed {
                reach.changed_modifiers.extend(
                    list_modified_object_names(input, kustomization)
                        .into_iter()
                        .map(|name| ChangedModifier { owner: &input.kustomization_folder, name }),
                );
                reach.mark_all_modified_if_values_may_be_copied(input, &kustomizations);
            }
        }
        reach
    }

    /// Marks all objects of a kustomization as modified if it has `replacements`, `vars` or `transformers`, which may
    /// copy a value from the changed `input` into any object.
    fn mark_all_modified_if_values_may_be_copied(
        &mut self,
        input: &'a KustomizeInput,
        kustomizations: &BTreeMap<&Path, Value>,
    ) {
        for owner in self.scan.list_kustomization_folders_that_modify(&input.kustomization_folder) {
            let has_key = |key: &&str| kustomizations.get(owner).is_some_and(|fields| fields.get(key).is_some());
            if ["replacements", "vars", "transformers"].iter().any(has_key) {
                self.changed_modifiers.push(ChangedModifier { owner, name: String::new() });
            }
        }
    }

    pub(crate) fn affects_object(&self, document: &ManifestDocument) -> bool {
        if !self.is_changed {
            return false;
        }
        let ObjectRef { kind, namespace, name, .. } = &document.name;
        let is_target = |target: &str| target.is_empty() || may_render_as_name(target, name);
        if let Some(number) = document.find_number_of_helm_charts_entry_that_rendered() {
            let chart = self.scan.copy.charts.get(number);
            return self.is_helm_chart_changed(number)
                || chart.is_none_or(|chart| self.has_changed_patch_for_target(&chart.folder.canonical, is_target));
        }
        let mut sources: Vec<&DeclaredObject> =
            self.objects.iter().filter(|source| source.name.kind == *kind).collect();
        sources.retain(|source| {
            may_render_as_name(&source.name.name, name)
                && (source.name.namespace.is_empty() || may_render_as_name(&source.name.namespace, namespace))
        });
        if sources.iter().any(|source| source.name.name == *name) {
            sources.retain(|source| source.name.name == *name);
        }
        sources.is_empty()
            || sources
                .iter()
                .any(|source| source.is_changed || self.has_changed_patch_for_target(source.owner, is_target))
    }

    pub(in crate::manifests::render) fn affects_missing_build_input(&self, part: &MissingBuildInput) -> bool {
        let is_elsewhere = |target: &str| {
            self.objects.iter().all(|object| object.name.name != target || object.name.kind == "ConfigMap")
        };
        let may_configure = |object: &DeclaredObject| {
            object.is_changed && object.owner == part.kustomization_folder && object.name.kind == "ConfigMap"
        };
        matches!(part.kind, MissingBuildInputKind::Chart(number) if self.is_helm_chart_changed(number))
            || self.has_changed_patch_for_target(&part.kustomization_folder, is_elsewhere)
            || self.objects.iter().any(may_configure)
    }

    fn is_helm_chart_changed(&self, chart_index: usize) -> bool {
        self.charts.get(chart_index) == Some(&true)
    }

    fn has_changed_patch_for_target(&self, kustomization_folder: &Path, is_target: impl Fn(&str) -> bool) -> bool {
        let changers = self.scan.list_kustomization_folders_that_modify(kustomization_folder);
        self.changed_modifiers.iter().any(|edit| changers.contains(edit.owner) && is_target(&edit.name))
    }
}

/// Lists the objects that a resource file contains or a kustomization generates. `kustomization` is the parsed
/// kustomization that `input` belongs to.
fn list_declared_objects(input: &KustomizeInput, kustomization: &Value) -> Vec<ObjectRef> {
    let mut names = Vec::new();
    if input.role == InputRole::Resource {
        names.extend(YamlLayer::read_documents(&input.file).iter().map(|object| ObjectRef::of(&object.value)));
    } else if input.role == InputRole::Kustomization {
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
fn list_modified_object_names(input: &KustomizeInput, kustomization: &Value) -> Vec<String> {
    if matches!(input.role, InputRole::Resource | InputRole::Values) {
        return Vec::new();
    }
    let file = input.file.display_path.file_name().unwrap_or_default().to_string_lossy();
    let mut names = Vec::new();
    for field in ["/patches", "/patchesJson6902", "/patchesStrategicMerge", "/configMapGenerator", "/secretGenerator"] {
        for entry in array_at(kustomization, field).iter().filter(|entry| entry.to_string().contains(&*file)) {
            if input.role == InputRole::Patch && entry.get("target").is_none() {
                names.extend(
                    YamlLayer::read_documents(&input.file).iter().map(|patch| patch.scalar_text_at("metadata/name")),
                );
            } else {
                names.push(text_at(entry.get("target").unwrap_or(entry), "/name").to_owned());
            }
        }
    }
    let has_pattern = names.iter().any(|name| name.contains(|letter: char| !letter.is_alphanumeric() && letter != '-'));
    if names.is_empty() || has_pattern { vec![String::new()] } else { names }
}
