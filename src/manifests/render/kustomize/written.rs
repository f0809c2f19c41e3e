//! Lists the fragments of the user's files (resources, patches and variables) from which an overlay builds an object,
//! each with its address, so that `fix` can edit them. The list is a guess: only a second build proves that an edit
//! took effect.

use std::path::PathBuf;
use std::sync::Arc;

use serde_json::Value;

use super::kustomization::InputRole;
use super::overlay::KustomizeOverlay;
use crate::kubernetes::ObjectRef;
use crate::manifests::render::gitops::patches::{may_match_label_selector, may_match_target_pattern};
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::trace::layer::YamlLayer;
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
pub(crate) struct OverlayFragments(Vec<OverlayFragment>);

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
        let mut fragments = OverlayFragments(Vec::new());
        if let Some((address, options)) = self.find_deployer_options_in_file() {
            let options = YamlLayer::new(options.into(), None);
            fragments.add_patches_of_kustomization(&options, &address, &self.folder, "");
            if let Some(variables) = options.subtree_at_path("postBuild/substitute") {
                let address = address.join_keys(&["postBuild", "substitute"]);
                fragments.0.push(OverlayFragment::new(FragmentKind::Variables, address, variables.value, ""));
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
                        fragments.0.push(OverlayFragment::new(
                            FragmentKind::Resource,
                            address.join_document(index),
                            layer.value,
                            namespace,
                        ));
                    }
                }
                InputRole::ConfigMapFile => {
                    let text = input.file.read_text().map(|text| Arc::new(Value::from(text)));
                    fragments.0.extend(
                        text.map(|text| OverlayFragment::new(FragmentKind::ConfigMapFile, address, text, namespace)),
                    );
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

    /// Returns true if this fragment may describe the rendered object. Kustomize may have added a prefix and a suffix
    /// to the object's name.
    fn may_refer_to_rendered_object(&self, rendered: &ObjectRef) -> bool {
        let own_name = self.object_name();
        let namespace = if self.namespace.is_empty() { &own_name.namespace } else { &self.namespace };
        own_name.kind == rendered.kind
            && rendered.name.contains(&own_name.name)
            && (self.kind != FragmentKind::Resource || namespace.is_empty() || *namespace == rendered.namespace)
    }

    fn may_patch_rendered_object(&self, rendered: &Value, base_resource_name: Option<&str>) -> bool {
        let name = ObjectRef::of(rendered);
        if !self.namespace.is_empty() && self.namespace != name.namespace {
            return false;
        }
        let Some(target) = &self.target else {
            return self.may_refer_to_rendered_object(&name)
                && base_resource_name
                    .is_none_or(|base_resource_name| self.object_name().name.contains(base_resource_name));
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
                    self.0.push(OverlayFragment { target: entry.subtree_at_path("target"), ..fragment });
                }
            }
        }
    }

    /// Returns the resource that a rendered object was built from; `None` if a generator or a chart produced the
    /// object.
    pub(crate) fn find_base_resource(&self, rendered: &ObjectRef) -> Option<&OverlayFragment> {
        let bases = self.0.iter().filter(|fragment| {
            fragment.kind == FragmentKind::Resource && fragment.may_refer_to_rendered_object(rendered)
        });
        bases.max_by_key(|fragment| fragment.object_name().name.len())
    }

    /// Lists the patches that may apply to a rendered object, in reverse order of application, followed by the object's
    /// base resource.
    pub(crate) fn list_patches_and_base_of(&self, rendered: &Value) -> Vec<&OverlayFragment> {
        let base = self.find_base_resource(&ObjectRef::of(rendered));
        let name = base.map(|base| base.object_name().name);
        let patches = self
            .0
            .iter()
            .filter(|fragment| matches!(fragment.kind, FragmentKind::MergePatch | FragmentKind::JsonPatchOperation));
        patches.filter(|patch| patch.may_patch_rendered_object(rendered, name.as_deref())).chain(base).collect()
    }

    pub(crate) fn filter_by_kind(&self, kind: FragmentKind) -> impl Iterator<Item = &OverlayFragment> {
        self.0.iter().filter(move |fragment| fragment.kind == kind)
    }
}
