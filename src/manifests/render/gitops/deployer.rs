//! A Flux Kustomization, or a source of an Argo CD Application, that deploys a folder of this repository.

use std::path::{Path, PathBuf};

use serde_json::{Map, Value};

use super::fields::list_source_paths;
use super::variables::Variables;
use crate::kubernetes::{ObjectRef, json};
use crate::manifests::boundary::{Boundary, find_repository};
use crate::manifests::document::Document;
use crate::manifests::files::{CHART, KUSTOMIZATIONS, folder_of};
use crate::manifests::render::kustomize::kustomization::Drafts;
use crate::manifests::render::kustomize::kustomize_options::{translate_argo, translate_flux};
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::trace::layer::{Layer, find};
use crate::manifests::render::trace::origin::layer_of;
use crate::manifests::set::ManifestSet;
use crate::yaml::{Location, Position, Span};

pub(crate) const FLUX_GROUP: &str = "kustomize.toolkit.fluxcd.io";
const ARGO_GROUP: &str = "argoproj.io";

#[derive(Clone)]
pub(crate) struct Deployer {
    pub(crate) owner: ObjectRef,
    pub(crate) location: Location,
    /// The file that contains the Flux Kustomization or Argo CD Application.
    pub(crate) file: Named,
    pub(crate) folder: Named,
    /// The Kustomize options: the `spec` of a Flux Kustomization, or the `kustomize` field of an Argo CD source.
    pub(crate) options: Layer,
    /// The keys that lead from the root of the Kustomization or Application to `options`.
    pub(crate) keys: Vec<String>,
    /// The variables from the ConfigMaps and Secrets that Flux's `postBuild.substituteFrom` refers to.
    inherited: Variables,
    /// The canonical paths of the files that define the ConfigMaps of Flux's `substituteFrom`.
    pub(crate) variable_files: Vec<PathBuf>,
}

/// Returns true for a Flux Kustomization or an Argo CD Application.
pub(crate) fn is_deployer(name: &ObjectRef) -> bool {
    matches!((name.group(), name.kind.as_str()), (FLUX_GROUP, "Kustomization") | (ARGO_GROUP, "Application"))
}

/// Returns true if `text` may contain a Flux Kustomization or an Argo CD Application.
pub(crate) fn mentions_deployer(text: &str) -> bool {
    text.contains(FLUX_GROUP) && text.contains("sourceRef") || text.contains(ARGO_GROUP) && text.contains("repoURL")
}

/// Reads the Flux Kustomizations and Argo CD sources in `set` that deploy a folder. The ConfigMaps and Secrets with
/// their variables are searched for in `all_sets`.
pub(crate) fn read_deployers(set: &ManifestSet, all_sets: &[&ManifestSet], boundary: &Boundary) -> Vec<Deployer> {
    let mut deployers = Vec::new();
    let patches_sources = all_sets
        .iter()
        .flat_map(|set| set.of_kind("Kustomization"))
        .any(|parent| json::mentions(&parent["spec"]["patches"], "substituteFrom"));
    let documents = set.documents_of_kind("Kustomization").chain(set.documents_of_kind("Application"));
    for document in documents.filter(|document| is_deployer(&document.name)) {
        let sources = if document.name.group() == FLUX_GROUP {
            vec!["spec".to_owned()]
        } else {
            list_source_paths(document.value())
        };
        for source in sources {
            let Some(mut deployer) = Deployer::read(document, set, &source, boundary) else { continue };
            let references = deployer.options.items("postBuild/substituteFrom");
            deployer.inherited.may_inherit = references.is_empty() && patches_sources;
            for reference in references {
                deployer.inherit(&reference, set, all_sets);
            }
            deployers.push(deployer);
        }
    }
    deployers
}

impl Deployer {
    /// Reads the source at `source_path` in a Kustomization or Application; `None` if the source is a chart, or is not
    /// in this repository.
    pub(crate) fn read(document: &Document, set: &ManifestSet, source_path: &str, boundary: &Boundary) -> Option<Self> {
        let object = layer_of(document, set.origin());
        let source = object.below(source_path)?;
        let is_flux = document.name.group() == FLUX_GROUP;
        let path = source.text("path");
        if !is_flux && (path.is_empty() || source.below("plugin").or_else(|| source.below("directory")).is_some()) {
            return None;
        }
        // A Flux Kustomization with neither `path` nor `sourceRef` is only a patch of another Kustomization.
        if is_flux && path.is_empty() && source.below("sourceRef").is_none() {
            return None;
        }
        let location = locate(document, set);
        let file = Named::new(Path::new(&*location.file), boundary)?;
        let folder = Named::new(&folder_of(&file.name), boundary)?.find_in_repository(&path)?;
        let has_kustomization = KUSTOMIZATIONS.iter().any(|name| folder.join(name).is_some());
        // Every repository has a root folder, so a path to the root does not show that this repository is meant.
        let is_top = path.trim_matches(['.', '/']).is_empty() || find_repository(&folder.real) == Some(&*folder.real);
        let is_foreign = is_flux && is_top && !matches!(source.text("sourceRef/name").as_str(), "" | "flux-system");
        if is_foreign || !folder.real.is_dir() || !has_kustomization && (!is_flux || folder.join(CHART).is_some()) {
            return None;
        }
        let source_path = if is_flux { source_path.to_owned() } else { format!("{source_path}/kustomize") };
        let mut options = object.below(&source_path).unwrap_or_else(|| Layer::new(Value::Null.into(), None));
        if !is_flux {
            options = apply_source_files(options, &folder, &document.name.name);
        }
        let keys = source_path.split('/').map(str::to_owned).collect();
        let (owner, inherited) = (document.name.clone(), Variables::default());
        Some(Self {
            object_name: owner,
            location,
            file,
            folder,
            options,
            keys,
            referenced_variables: inherited,
            variable_files: Vec::new(),
        })
    }

    /// Adds the variables of the ConfigMap or Secret that one entry of Flux's `substituteFrom` refers to.
    fn inherit(&mut self, reference: &Layer, own_set: &ManifestSet, all_sets: &[&ManifestSet]) {
        let (kind, name) = (reference.text("kind"), reference.text("name"));
        let mut candidates = Vec::new();
        for set in all_sets {
            for document in set.documents_of_kind(&kind).filter(|document| document.name.name == name) {
                let namespaces = [&document.name.namespace, &self.owner.namespace];
                if namespaces[0] == namespaces[1] || namespaces.iter().any(|namespace| namespace.is_empty()) {
                    // Several clusters may share one repository, so the file with the nearest path is assumed to be
                    // this cluster's.
                    let is_own = std::ptr::eq(*set, own_set) && own_set.origin().is_some();
                    let pairs = document.file.split('/').zip(self.location.file.split('/'));
                    candidates.push((
                        (
                            is_own,
                            pairs.take_while(|(left_segment, right_segment)| left_segment == right_segment).count(),
                        ),
                        document,
                        *set,
                    ));
                }
            }
        }
        let nearest = candidates.iter().map(|(nearness, ..)| *nearness).max();
        candidates.retain(|(nearness, ..)| Some(*nearness) == nearest);
        let Some((_, first, set)) = candidates.first() else {
            self.inherited.is_open = true;
            return;
        };
        // An empty ConfigMap or Secret is filled in later by a controller, so it may set any variable.
        self.inherited.is_open |=
            ["data", "stringData"].iter().all(|key| first.value()[key].as_object().is_none_or(Map::is_empty));
        if kind == "ConfigMap" && candidates.iter().all(|(_, other, _)| other.value()["data"] == first.value()["data"])
        {
            self.inherited.set_all(&first.value()["data"]);
            let written = layer_of(first, set.origin()).locate(&["data".to_owned()], None);
            self.variable_files.extend(written.and_then(|location| std::fs::canonicalize(&*location.file).ok()));
        } else {
            for (_, document, _) in &candidates {
                self.inherited.hide_all(document.value());
            }
        }
    }

    /// Returns true if this deployer was read from `document`, rather than from an object of the same name in another
    /// file or namespace.
    pub(crate) fn is_of(&self, document: &Document, set: &ManifestSet) -> bool {
        document.name == self.owner && locate(document, set).file == self.location.file
    }

    fn is_flux(&self) -> bool {
        self.owner.group() == FLUX_GROUP
    }

    /// Returns the fields that Flux or Argo CD adds to the kustomization of the deployed folder.
    pub(crate) fn fields(&self) -> Map<String, Value> {
        let options = &self.options.value;
        let mut fields = if self.is_flux() { translate_flux(options) } else { translate_argo(options) };
        if let Some(Value::Array(components)) = fields.get_mut("components")
            && options["ignoreMissingComponents"] == true
        {
            components.retain(|path| path.as_str().is_some_and(|path| self.folder.join(path).is_some()));
        }
        fields
    }

    /// Returns the variables of Flux's `postBuild`; `None` if Flux substitutes no variables.
    pub(crate) fn variables(&self) -> Option<Variables> {
        if !self.is_flux() {
            return None;
        }
        let mut variables = self.inherited.clone();
        variables.set_all(&self.options.value.get("postBuild")?["substitute"]);
        let is_forced = self.options.text("postBuild/substituteStrategy") == "Always";
        if variables.is_empty() && !is_forced { None } else { Some(variables) }
    }

    /// Finds the Kustomization or Application in the text of its file, and returns its document index and its Kustomize
    /// options; `None` unless exactly one document matches.
    pub(crate) fn find_written(&self, file_text: &str) -> Option<(usize, Value)> {
        let mut occurrences = Vec::new();
        for (index, object) in Layer::of_text(file_text, self.file.label()).iter().enumerate() {
            let ObjectRef { kind, name, .. } = ObjectRef::of(&object.value);
            if kind == self.owner.kind && name == self.owner.name {
                occurrences.push((index, find(&object.value, &self.keys).cloned().unwrap_or_default()));
            }
        }
        if occurrences.len() == 1 { occurrences.pop() } else { None }
    }

    /// Returns a copy with the patches and variables from the edited version of its file. Values that another overlay
    /// has changed are kept.
    pub(crate) fn with_drafts(&self, drafts: &Drafts) -> Self {
        let new = drafts.get(&self.file.real).and_then(|text| self.find_written(text));
        let old = new.as_ref().and_then(|_| self.find_written(&self.file.read()?));
        let Some(((_, old), (_, new))) = old.zip(new) else { return self.clone() };
        let mut options = self.options.value.as_object().cloned().unwrap_or_default();
        if options.get("patches") == old.get("patches") {
            options.insert("patches".to_owned(), new["patches"].clone());
        }
        let variables = options.get_mut("postBuild").and_then(|options| options.get_mut("substitute"));
        for (name, value) in variables.and_then(Value::as_object_mut).into_iter().flatten() {
            if *value == old["postBuild"]["substitute"][name] {
                value.clone_from(&new["postBuild"]["substitute"][name]);
            }
        }
        Self { options: self.options.with_value(options.into()), ..self.clone() }
    }
}

/// Returns the location of an object in the file that it was rendered from, or else in the file that it was read from.
pub(crate) fn locate(document: &Document, set: &ManifestSet) -> Location {
    let start = Position { line: document.line, ..Position::START };
    let traced = set.origin().and_then(|origin| layer_of(document, Some(origin)).locate(&["kind".to_owned()], None));
    traced.unwrap_or_else(|| Location { file: document.file.clone(), span: Span::at(start) })
}

/// Overrides the Kustomize options of an Application with the `.argocd-source*.yaml` files in its folder, as Argo CD
/// does.
fn apply_source_files(mut options: Layer, folder: &Named, application_name: &str) -> Layer {
    for name in [".argocd-source.yaml".to_owned(), format!(".argocd-source-{application_name}.yaml")] {
        let file = folder.join_inside(&name).and_then(|file| Layer::of_file(&file).into_iter().next());
        if let Some(overrides) = file.and_then(|file| file.below("kustomize")) {
            let mut merged = Value::clone(&options.value);
            json_patch::merge(&mut merged, &overrides.value);
            options = options.with_value(merged);
        }
    }
    options
}
