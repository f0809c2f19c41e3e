//! A Flux Kustomization, or a source of an Argo CD Application, that deploys a folder of this repository.

use std::path::{Path, PathBuf};

use serde_json::{Map, Value};

use super::fields::list_field_paths_of_argo_sources;
use super::variables::FluxVariables;
use crate::kubernetes::{ObjectRef, json};
use crate::manifests::boundary::{PathBoundary, find_repository_root};
use crate::manifests::document::ManifestDocument;
use crate::manifests::files::{CHART, KUSTOMIZATIONS, parent_folder};
use crate::manifests::render::kustomize::kustomization::EditedFileContents;
use crate::manifests::render::kustomize::kustomize_options::{
    argo_options_to_kustomization_fields, flux_spec_to_kustomization_fields,
};
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::trace::layer::{YamlLayer, find_value_by_keys};
use crate::manifests::render::trace::origin::layer_from_document;
use crate::manifests::set::ManifestSet;
use crate::yaml::{Location, Position, Span};

pub(crate) const FLUX_GROUP: &str = "kustomize.toolkit.fluxcd.io";
const ARGO_GROUP: &str = "argoproj.io";

#[derive(Clone)]
pub(crate) struct FolderDeployer {
    pub(crate) object_name: ObjectRef,
    pub(crate) location: Location,
    /// The file that contains the Flux Kustomization or Argo CD Application.
    pub(crate) file: ReadablePath,
    pub(crate) folder: ReadablePath,
    /// The Kustomize options: the `spec` of a Flux Kustomization, or the `kustomize` field of an Argo CD source.
    pub(crate) options: YamlLayer,
    /// The keys that lead from the root of the Kustomization or Application to `options`.
    pub(crate) options_path: Vec<String>,
    /// The variables from the ConfigMaps and Secrets that Flux's `postBuild.substituteFrom` refers to.
    referenced_variables: FluxVariables,
    /// The canonical paths of the files that define the ConfigMaps of Flux's `substituteFrom`.
    pub(crate) variable_files: Vec<PathBuf>,
}

/// Returns true for a Flux Kustomization or an Argo CD Application.
pub(crate) fn is_flux_kustomization_or_application(name: &ObjectRef) -> bool {
    matches!((name.group(), name.kind.as_str()), (FLUX_GROUP, "Kustomization") | (ARGO_GROUP, "Application"))
}

/// Returns true if `text` may contain a Flux Kustomization or an Argo CD Application.
pub(crate) fn may_contain_flux_kustomization_or_application(text: &str) -> bool {
    text.contains(FLUX_GROUP) && text.contains("sourceRef") || text.contains(ARGO_GROUP) && text.contains("repoURL")
}

/// Reads the Flux Kustomizations and Argo CD sources in `set` that deploy a folder. The ConfigMaps and Secrets with
/// their variables are searched for in `all_sets`.
pub(crate) fn read_folder_deployers(
    set: &ManifestSet,
    all_sets: &[&ManifestSet],
    boundary: &PathBoundary,
) -> Vec<FolderDeployer> {
    let mut deployers = Vec::new();
    let patches_sources = all_sets
        .iter()
        .flat_map(|set| set.objects_of_kind("Kustomization"))
        .any(|parent| json::mentions(&parent["spec"]["patches"], "substituteFrom"));
    let documents = set.documents_of_kind("Kustomization").chain(set.documents_of_kind("Application"));
    for document in documents.filter(|document| is_flux_kustomization_or_application(&document.name)) {
        let sources = if document.name.group() == FLUX_GROUP {
            vec!["spec".to_owned()]
        } else {
            list_field_paths_of_argo_sources(document.load_object())
        };
        for source in sources {
            let Some(mut deployer) =
                FolderDeployer::read_if_source_is_local_manifest_folder(document, set, &source, boundary)
            else {
                continue;
            };
            let references = deployer.options.list_items_at("postBuild/substituteFrom");
            deployer.referenced_variables.may_inherit = references.is_empty() && patches_sources;
            for reference in references {
                deployer.add_variables_of_substitute_from_entry(&reference, set, all_sets);
            }
            deployers.push(deployer);
        }
    }
    deployers
}

impl FolderDeployer {
    /// Reads the source at `source_field_path` in a Flux Kustomization or Argo CD Application; `None` if the source is
    /// a chart, or is not in this repository.
    pub(crate) fn read_if_source_is_local_manifest_folder(
        document: &ManifestDocument,
        set: &ManifestSet,
        source_field_path: &str,
        boundary: &PathBoundary,
    ) -> Option<Self> {
        let object = layer_from_document(document, set.origin());
        let source = object.subtree_at_path(source_field_path)?;
        let is_flux = document.name.group() == FLUX_GROUP;
        let path = source.scalar_text_at("path");
        if !is_flux
            && (path.is_empty()
                || source.subtree_at_path("plugin").or_else(|| source.subtree_at_path("directory")).is_some())
        {
            return None;
        }
        // A Flux Kustomization with neither `path` nor `sourceRef` is only a patch of another Kustomization.
        if is_flux && path.is_empty() && source.subtree_at_path("sourceRef").is_none() {
            return None;
        }
        let location = locate_object_in_original_file(document, set);
        let file = ReadablePath::new(Path::new(&*location.file), boundary)?;
        let folder =
            ReadablePath::new(&parent_folder(&file.display_path), boundary)?.resolve_from_repository_root(&path)?;
        let has_kustomization = KUSTOMIZATIONS.iter().any(|name| folder.join_existing(name).is_some());
        // Every repository has a root folder, so a path to the root does not show that this repository is meant.
        let is_top = path.trim_matches(['.', '/']).is_empty()
            || find_repository_root(&folder.canonical) == Some(&*folder.canonical);
        let is_foreign =
            is_flux && is_top && !matches!(source.scalar_text_at("sourceRef/name").as_str(), "" | "flux-system");
        if is_foreign
            || !folder.canonical.is_dir()
            || !has_kustomization && (!is_flux || folder.join_existing(CHART).is_some())
        {
            return None;
        }
        let options_path =
            if is_flux { source_field_path.to_owned() } else { format!("{source_field_path}/kustomize") };
        let mut options =
            object.subtree_at_path(&options_path).unwrap_or_else(|| YamlLayer::new(Value::Null.into(), None));
        if !is_flux {
            options = override_options_with_argocd_source_files(options, &folder, &document.name.name);
        }
        let keys = options_path.split('/').map(str::to_owned).collect();
        let (owner, inherited) = (document.name.clone(), FluxVariables::default());
        Some(Self {
            object_name: owner,
            location,
            file,
            folder,
            options,
            options_path: keys,
            referenced_variables: inherited,
            variable_files: Vec::new(),
        })
    }

    /// Adds the variables of the ConfigMap or Secret that one entry of Flux's `substituteFrom` refers to.
    fn add_variables_of_substitute_from_entry(
        &mut self,
        substitute_from_entry: &YamlLayer,
        own_set: &ManifestSet,
        all_sets: &[&ManifestSet],
    ) {
        let (kind, name) = (substitute_from_entry.scalar_text_at("kind"), substitute_from_entry.scalar_text_at("name"));
        let mut candidates = Vec::new();
        for set in all_sets {
            for document in set.documents_of_kind(&kind).filter(|document| document.name.name == name) {
                let namespaces = [&document.name.namespace, &self.object_name.namespace];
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
            self.referenced_variables.has_unknown_source = true;
            return;
        };
        // An empty ConfigMap or Secret is filled in later by a controller, so it may set any variable.
        self.referenced_variables.has_unknown_source |=
            ["data", "stringData"].iter().all(|key| first.load_object()[key].as_object().is_none_or(Map::is_empty));
        if kind == "ConfigMap"
            && candidates.iter().all(|(_, other, _)| other.load_object()["data"] == first.load_object()["data"])
        {
            self.referenced_variables.set_from_map(&first.load_object()["data"]);
            let written = layer_from_document(first, set.origin()).locate_value(&["data".to_owned()], None);
            self.variable_files.extend(written.and_then(|location| std::fs::canonicalize(&*location.file).ok()));
        } else {
            for (_, document, _) in &candidates {
                self.referenced_variables.set_secret_keys_as_unknown(document.load_object());
            }
        }
    }

    /// Returns true if this deployer was read from `document`, rather than from an object of the same name in another
    /// file or namespace.
    pub(crate) fn was_read_from(&self, document: &ManifestDocument, set: &ManifestSet) -> bool {
        document.name == self.object_name && locate_object_in_original_file(document, set).file == self.location.file
    }

    fn is_flux_kustomization(&self) -> bool {
        self.object_name.group() == FLUX_GROUP
    }

    /// Returns the fields that Flux or Argo CD adds to the kustomization of the deployed folder.
    pub(crate) fn fields_added_to_deployed_kustomization(&self) -> Map<String, Value> {
        let options = &self.options.value;
        let mut fields = if self.is_flux_kustomization() {
            flux_spec_to_kustomization_fields(options)
        } else {
            argo_options_to_kustomization_fields(options)
        };
        if let Some(Value::Array(components)) = fields.get_mut("components")
            && options["ignoreMissingComponents"] == true
        {
            components.retain(|path| path.as_str().is_some_and(|path| self.folder.join_existing(path).is_some()));
        }
        fields
    }

    /// Returns the variables of Flux's `postBuild`; `None` if Flux substitutes no variables.
    pub(crate) fn post_build_variables(&self) -> Option<FluxVariables> {
        if !self.is_flux_kustomization() {
            return None;
        }
        let mut variables = self.referenced_variables.clone();
        variables.set_from_map(&self.options.value.get("postBuild")?["substitute"]);
        let is_forced = self.options.scalar_text_at("postBuild/substituteStrategy") == "Always";
        if variables.is_certainly_empty() && !is_forced { None } else { Some(variables) }
    }

    /// Finds the Kustomization or Application in the text of its file, and returns its document index and its Kustomize
    /// options; `None` unless exactly one document matches.
    pub(crate) fn find_own_document_index_and_kustomize_options(&self, file_text: &str) -> Option<(usize, Value)> {
        let mut occurrences = Vec::new();
        for (index, object) in YamlLayer::parse_documents(file_text, self.file.display_name()).iter().enumerate() {
            let ObjectRef { kind, name, .. } = ObjectRef::of(&object.value);
            if kind == self.object_name.kind && name == self.object_name.name {
                occurrences
                    .push((index, find_value_by_keys(&object.value, &self.options_path).cloned().unwrap_or_default()));
            }
        }
        if occurrences.len() == 1 { occurrences.pop() } else { None }
    }

    /// Returns a copy of this deployer with the Kustomize patches and Flux variables from the edited version of its
    /// file in `drafts`. A value that differs from the file on disk, because an overlay changed it, is kept.
    pub(crate) fn with_patches_and_variables_from_edited_file(&self, drafts: &EditedFileContents) -> Self {
        let new =
            drafts.get(&self.file.canonical).and_then(|text| self.find_own_document_index_and_kustomize_options(text));
        let old =
            new.as_ref().and_then(|_| self.find_own_document_index_and_kustomize_options(&self.file.read_text()?));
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
pub(crate) fn locate_object_in_original_file(document: &ManifestDocument, set: &ManifestSet) -> Location {
    let start = Position { line: document.line, ..Position::START };
    let traced = set
        .origin()
        .and_then(|origin| layer_from_document(document, Some(origin)).locate_value(&["kind".to_owned()], None));
    traced.unwrap_or_else(|| Location { file: document.file.clone(), span: Span::empty_at(start) })
}

/// Overrides the Kustomize options of an Application with the `.argocd-source*.yaml` files in its folder, as Argo CD
/// does.
fn override_options_with_argocd_source_files(
    mut kustomize_options: YamlLayer,
    folder: &ReadablePath,
    application_name: &str,
) -> YamlLayer {
    for name in [".argocd-source.yaml".to_owned(), format!(".argocd-source-{application_name}.yaml")] {
        let file = folder
            .join_without_leaving_folder(&name)
            .and_then(|file| YamlLayer::read_documents(&file).into_iter().next());
        if let Some(overrides) = file.and_then(|file| file.subtree_at_path("kustomize")) {
            let mut merged = Value::clone(&kustomize_options.value);
            json_patch::merge(&mut merged, &overrides.value);
            kustomize_options = kustomize_options.with_value(merged);
        }
    }
    kustomize_options
}
