//! Lists the fragments of the user's files (resources, patches and variables) from which an overlay builds an object,
//! each with its address, so that `fix` can edit them. The list is a guess: only a second build proves that an edit
//! took effect.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::Value;

use super::kustomization::InputRole;
use super::overlay::KustomizeOverlay;
use crate::kubernetes::ObjectRef;
use crate::manifests::render::gitops::patches::{
    is_literal_target_pattern, may_match_label_selector, may_match_target_pattern,
};
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::manifests::render::trace::names::NameIndex;
use crate::policy::labels_of;

/// The position of a value in a YAML text: a document and a path of keys inside that document.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DocumentKeyPath {
    /// The index of the YAML document. If the text is a top-level list, each item counts as a document.
    pub(crate) document: usize,
    pub(crate) keys: Vec<String>,
}

/// The position of a value in a YAML file, which may be inside YAML that is embedded in a string.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct YamlAddress {
    /// The canonical path of the file.
    pub(crate) file: PathBuf,
    pub(crate) name: Arc<str>,
    /// The steps to the value. Each step except the last leads to a string that contains YAML. An empty list addresses
    /// the whole file.
    pub(crate) nested_paths: Vec<DocumentKeyPath>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FragmentKind {
    Resource,
    MergePatch,
    /// One operation of a JSON patch.
    JsonPatchOperation,
    /// A file whose content a `configMapGenerator` puts into a ConfigMap.
    ConfigMapFile,
    /// The `postBuild.substitute` map of a Flux Kustomization.
    Variables,
}

pub(crate) struct OverlayFragment {
    pub(crate) kind: FragmentKind,
    pub(crate) address: YamlAddress,
    pub(crate) value: Arc<Value>,
    /// The namespace that the kustomizations set for this fragment's object; empty if they set none.
    namespace: String,
    /// The `target` selector of a Kustomize patch; `None` for a patch without one and for other fragments.
    target: Option<YamlLayer>,
}

/// The resources, patches and other source fragments of an overlay, in the reverse of the order in which Kustomize
/// applies them.
#[derive(Default)]
pub(crate) struct OverlayFragments {
    all: Vec<OverlayFragment>,
    resources: NameIndex,
    /// The patches by the name that they select, under an empty kind. One that selects by a pattern has an empty name.
    patches: NameIndex,
    /// The first generator's file with each text.
    files: BTreeMap<String, usize>,
    variables: Option<usize>,
}

/// The position in the user's files at which `fix` adds a new patch to an overlay.
pub(crate) struct PatchInsertionPoint {
    /// The address of the kustomization, or of the Kustomize options in the Flux or Argo CD object.
    pub(crate) address: YamlAddress,
    /// True if the patches belong to a Flux or Argo CD object, which contains its patches inline.
    pub(crate) is_inline: bool,
    /// The `namePrefix` and `nameSuffix` that Kustomize adds to names after it applies these patches.
    pub(crate) name_prefix_and_suffix: [String; 2],
}

impl YamlAddress {
    fn for_whole_file(file: &ReadablePath) -> Self {
        Self { file: file.canonical.clone(), name: file.display_name(), nested_paths: Vec::new() }
    }

    /// Returns the address of the YAML document with the given index inside the text at this address.
    fn join_document(&self, document_index: usize) -> Self {
        let mut address = self.clone();
        address.nested_paths.push(DocumentKeyPath { document: document_index, keys: Vec::new() });
        address
    }

    pub(crate) fn join_keys<S: ToString>(&self, keys: &[S]) -> Self {
        let mut address = self.clone();
        if let Some(last) = address.nested_paths.last_mut() {
            last.keys.extend(keys.iter().map(ToString::to_string));
        }
        address
    }
}

impl KustomizeOverlay {
    pub(crate) fn read_source_fragments(&self) -> OverlayFragments {
        let mut fragments = OverlayFragments::default();
        if let Some((address, options)) = self.find_deployer_options_in_file() {
            let options = YamlLayer::new(options.into(), None);
            fragments.add_patches_of_kustomization(&options, &address, &self.folder, "");
            if let Some(variables) = options.subtree_at_path("postBuild/substitute") {
                let address = address.join_keys(&["postBuild", "substitute"]);
                fragments.push(OverlayFragment::new(FragmentKind::Variables, address, variables.value, ""));
            }
        }
        for input in &self.scan.inputs {
            let (address, namespace) = (YamlAddress::for_whole_file(&input.file), input.namespace.as_str());
            match input.role {
                InputRole::Kustomization => {
                    let folder = input.file.parent_folder();
                    if let Some((fields, folder)) = YamlLayer::read_documents(&input.file).first().zip(folder) {
                        fragments.add_patches_of_kustomization(fields, &address.join_document(0), &folder, namespace);
                    }
                }
                InputRole::Resource => {
                    for (index, layer) in YamlLayer::read_documents(&input.file).into_iter().enumerate() {
                        fragments.push(OverlayFragment::new(
                            FragmentKind::Resource,
                            address.join_document(index),
                            layer.value,
                            namespace,
                        ));
                    }
                }
                InputRole::ConfigMapFile => {
                    if let Some(text) = input.file.read_text() {
                        fragments.push(OverlayFragment::new(
                            FragmentKind::ConfigMapFile,
                            address,
                            Arc::new(text.into()),
                            namespace,
                        ));
                    }
                }
                InputRole::Patch | InputRole::Plugin | InputRole::Values | InputRole::Other => {}
            }
        }
        fragments
    }

    /// Returns the position for a new patch; `None` if the patch belongs in a Flux or Argo CD object that is not
    /// written literally in a file.
    pub(crate) fn find_insertion_point_for_new_patches(&self) -> Option<PatchInsertionPoint> {
        // Kustomize applies the folder's own patches before those of Flux or Argo CD, and the folder's patches can't
        // depend on Flux's variables.
        let is_inline = self.deployer.as_ref().is_some_and(|deployer| {
            let fields = deployer.fields_added_to_deployed_kustomization();
            let comes_later = fields.contains_key("patches") || fields.contains_key("components");
            comes_later
                || self.location != self.file.first_line_location()
                || self.file.canonical == deployer.file.canonical
        });
        let address = if is_inline {
            self.find_deployer_options_in_file()?.0
        } else {
            YamlAddress::for_whole_file(&self.file).join_document(0)
        };
        Some(PatchInsertionPoint {
            address,
            is_inline,
            name_prefix_and_suffix: self.scan.name_prefix_and_suffix.clone(),
        })
    }

    /// Returns the address and the value of the Kustomize options in the file of the Flux or Argo CD object; `None` if
    /// no such object is written in a file.
    fn find_deployer_options_in_file(&self) -> Option<(YamlAddress, Value)> {
        let deployer = self.deployer.as_ref()?;
        let (index, options) = deployer.find_own_document_index_and_kustomize_options(&deployer.file.read_text()?)?;
        Some((
            YamlAddress::for_whole_file(&deployer.file).join_document(index).join_keys(&deployer.options_path),
            options,
        ))
    }
}

impl OverlayFragment {
    fn new(kind: FragmentKind, address: YamlAddress, value: Arc<Value>, namespace: &str) -> Self {
        Self { kind, address, value, namespace: namespace.to_owned(), target: None }
    }

    pub(crate) fn object_name(&self) -> ObjectRef {
        ObjectRef::of(&self.value)
    }

    fn may_patch_rendered_object(&self, rendered: &Value, base_resource_name: Option<&str>) -> bool {
        let name = ObjectRef::of(rendered);
        if !self.namespace.is_empty() && self.namespace != name.namespace {
            return false;
        }
        let Some(target) = &self.target else {
            // Kustomize may have added a prefix and a suffix to the object's name.
            let own = self.object_name();
            return own.kind == name.kind
                && name.name.contains(&own.name)
                && base_resource_name.is_none_or(|base| own.name.contains(base));
        };
        may_match_target_pattern(&target.scalar_text_at("kind"), &name.kind)
            && base_resource_name
                .into_iter()
                .chain([name.name.as_str()])
                .any(|name| may_match_target_pattern(&target.scalar_text_at("name"), name))
            && may_match_label_selector(&target.scalar_text_at("labelSelector"), &labels_of(rendered))
    }
}

impl OverlayFragments {
    fn push(&mut self, fragment: OverlayFragment) {
        let (position, own) = (self.all.len(), fragment.object_name());
        match fragment.kind {
            FragmentKind::Resource => {
                let namespace = if fragment.namespace.is_empty() { &own.namespace } else { &fragment.namespace };
                self.resources.insert(&own.kind, namespace, &own.name, position);
            }
            FragmentKind::MergePatch | FragmentKind::JsonPatchOperation => {
                let name = match &fragment.target {
                    Some(target) => Some(target.scalar_text_at("name")).filter(|name| is_literal_target_pattern(name)),
                    None => Some(own.name),
                };
                self.patches.insert("", &fragment.namespace, &name.unwrap_or_default(), position);
            }
            FragmentKind::ConfigMapFile => {
                self.files.entry(fragment.value.as_str().unwrap_or_default().to_owned()).or_insert(position);
            }
            FragmentKind::Variables => self.variables = Some(position),
        }
        self.all.push(fragment);
    }

    fn add_patches_of_kustomization(
        &mut self,
        kustomization: &YamlLayer,
        address: &YamlAddress,
        folder: &ReadablePath,
        namespace: &str,
    ) {
        for field in ["patchesJson6902", "patches", "patchesStrategicMerge"] {
            for (index, entry) in kustomization.list_items_at(field).iter().enumerate().rev() {
                let entry_address = address.join_keys(&[field.to_owned(), index.to_string()]);
                let path = entry.value.as_str().map_or_else(|| entry.scalar_text_at("path"), str::to_owned);
                let (text, documents) = match (entry.subtree_at_path("patch"), folder.join_existing(path)) {
                    (Some(patch), _) => (entry_address.join_keys(&["patch"]), patch.parse_embedded_yaml()),
                    (None, Some(file)) => (YamlAddress::for_whole_file(&file), YamlLayer::read_documents(&file)),
                    (None, None) => (entry_address, entry.parse_embedded_yaml()),
                };
                for (index, layer) in documents.into_iter().enumerate().rev() {
                    let kind = if layer.value.get("op").is_some() {
                        FragmentKind::JsonPatchOperation
                    } else {
                        FragmentKind::MergePatch
                    };
                    let fragment = OverlayFragment::new(kind, text.join_document(index), layer.value, namespace);
                    self.push(OverlayFragment { target: entry.subtree_at_path("target"), ..fragment });
                }
            }
        }
    }

    /// Returns the resource that a rendered object was built from; `None` if a generator or a chart produced the
    /// object.
    pub(crate) fn find_base_resource(&self, rendered: &ObjectRef) -> Option<&OverlayFragment> {
        let bases = self.resources.list_within(&rendered.kind, &rendered.namespace, &rendered.name);
        bases.into_iter().map(|at| &self.all[at]).max_by_key(|fragment| fragment.object_name().name.len())
    }

    /// Lists the patches that may apply to a rendered object, in reverse order of application, followed by the object's
    /// base resource.
    pub(crate) fn list_patches_and_base_of(&self, rendered: &Value) -> Vec<&OverlayFragment> {
        let object = ObjectRef::of(rendered);
        let base = self.find_base_resource(&object);
        let name = base.map(|base| base.object_name().name);
        // Any target may select a name with a placeholder.
        let candidates = if object.name.contains('$') {
            self.patches.list_all("", &object.namespace).into_iter().collect()
        } else {
            self.patches.list_within("", &object.namespace, &object.name)
        };
        let patches = candidates.into_iter().map(|at| &self.all[at]);
        patches.filter(|patch| patch.may_patch_rendered_object(rendered, name.as_deref())).chain(base).collect()
    }

    /// Returns the first file of a `configMapGenerator` that has exactly this text.
    pub(crate) fn find_config_map_file(&self, text: &str) -> Option<&OverlayFragment> {
        self.all.get(*self.files.get(text)?)
    }

    pub(crate) fn find_flux_variables(&self) -> Option<&OverlayFragment> {
        self.all.get(self.variables?)
    }
}
