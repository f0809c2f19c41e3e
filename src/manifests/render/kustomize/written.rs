//! Lists the fragments of the user's files (resources, patches and variables) from which an overlay builds an object,
//! each with its address, so that `fix` can edit them. The list is a guess: only a second build proves that an edit
//! took effect.

use std::path::PathBuf;
use std::sync::Arc;

use serde_json::Value;

use super::kustomization::Role;
use super::overlay::Overlay;
use crate::kubernetes::ObjectRef;
use crate::manifests::render::gitops::patches::{may_match, may_select};
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::trace::layer::Layer;
use crate::policy::labels_of;

/// The position of a value in a YAML text: a document and a path of keys inside that document.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Hop {
    /// The index of the YAML document. If the text is a top-level list, each item counts as a document.
    pub(crate) document: usize,
    pub(crate) keys: Vec<String>,
}

/// The position of a value in a YAML file, which may be inside YAML that is embedded in a string.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Address {
    /// The canonical path of the file.
    pub(crate) file: PathBuf,
    pub(crate) name: Arc<str>,
    /// The steps to the value. Each step except the last leads to a string that contains YAML. An empty list addresses
    /// the whole file.
    pub(crate) hops: Vec<Hop>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    Resource,
    MergePatch,
    /// One operation of a JSON patch.
    Operation,
    /// A file whose content a `configMapGenerator` puts into a ConfigMap.
    Text,
    /// The `postBuild.substitute` map of a Flux Kustomization.
    Variables,
}

pub(crate) struct Piece {
    pub(crate) form: Form,
    pub(crate) address: Address,
    pub(crate) value: Arc<Value>,
    /// The namespace that the kustomizations set for this fragment's object; empty if they set none.
    namespace: String,
    /// The `target` selector, if the fragment is a patch that has one.
    target: Option<Layer>,
}

/// The resources, patches and other source fragments of an overlay, in the reverse of the order in which Kustomize
/// applies them.
pub(crate) struct Pieces(Vec<Piece>);

/// The position in the user's files at which `fix` adds a new patch to an overlay.
pub(crate) struct PatchList {
    /// The address of the kustomization, or of the Kustomize options in the Flux or Argo CD object.
    pub(crate) address: Address,
    /// True if the patches belong to a Flux or Argo CD object, which contains its patches inline.
    pub(crate) is_inline: bool,
    /// The `namePrefix` and `nameSuffix` that Kustomize adds to names after it applies these patches.
    pub(crate) affixes: [String; 2],
}

impl Address {
    fn of_file(file: &Named) -> Self {
        Self { file: file.real.clone(), name: file.label(), hops: Vec::new() }
    }

    /// Returns the address of the YAML document with the given index inside the text at this address.
    fn document(&self, document_index: usize) -> Self {
        let mut address = self.clone();
        address.hops.push(Hop { document: document_index, keys: Vec::new() });
        address
    }

    pub(crate) fn below<S: ToString>(&self, keys: &[S]) -> Self {
        let mut address = self.clone();
        if let Some(last) = address.hops.last_mut() {
            last.keys.extend(keys.iter().map(ToString::to_string));
        }
        address
    }
}

impl Overlay {
    pub(crate) fn read_pieces(&self) -> Pieces {
        let mut fragments = Pieces(Vec::new());
        if let Some((address, options)) = self.find_options() {
            let options = Layer::new(options.into(), None);
            fragments.add_patches(&options, &address, &self.folder, "");
            if let Some(variables) = options.below("postBuild/substitute") {
                let address = address.below(&["postBuild", "substitute"]);
                fragments.0.push(Piece::new(Form::Variables, address, variables.value, ""));
            }
        }
        for input in &self.scan.inputs {
            let (address, namespace) = (Address::of_file(&input.file), input.namespace.as_str());
            match input.role {
                Role::Kustomization => {
                    let folder = input.file.folder();
                    if let Some((fields, folder)) = Layer::of_file(&input.file).first().zip(folder) {
                        fragments.add_patches(fields, &address.document(0), &folder, namespace);
                    }
                }
                Role::Resource => {
                    for (index, layer) in Layer::of_file(&input.file).into_iter().enumerate() {
                        fragments.0.push(Piece::new(Form::Resource, address.document(index), layer.value, namespace));
                    }
                }
                Role::Text => {
                    let text = input.file.read().map(|text| Arc::new(Value::from(text)));
                    fragments.0.extend(text.map(|text| Piece::new(Form::Text, address, text, namespace)));
                }
                Role::Patch | Role::Plugin | Role::Values | Role::Other => {}
            }
        }
        fragments
    }

    /// Returns the position for a new patch; `None` if the patch belongs in a Flux or Argo CD object that is not
    /// written literally in a file.
    pub(crate) fn find_patch_list(&self) -> Option<PatchList> {
        // Kustomize applies the folder's own patches before those of Flux or Argo CD, and the folder's patches can't
        // depend on Flux's variables.
        let is_inline = self.deployer.as_ref().is_some_and(|deployer| {
            let fields = deployer.fields();
            let comes_later = fields.contains_key("patches") || fields.contains_key("components");
            comes_later || self.anchor != self.file.start() || self.file.real == deployer.file.real
        });
        let address = if is_inline { self.find_options()?.0 } else { Address::of_file(&self.file).document(0) };
        Some(PatchList { address, is_inline, affixes: self.scan.affixes.clone() })
    }

    /// Returns the address and the value of the Kustomize options as they are written in the file of the Flux or Argo
    /// CD object.
    fn find_options(&self) -> Option<(Address, Value)> {
        let deployer = self.deployer.as_ref()?;
        let (index, options) = deployer.find_written(&deployer.file.read()?)?;
        Some((Address::of_file(&deployer.file).document(index).below(&deployer.keys), options))
    }
}

impl Piece {
    fn new(kind: Form, address: Address, value: Arc<Value>, namespace: &str) -> Self {
        Self { kind, address, value, namespace: namespace.to_owned(), target: None }
    }

    pub(crate) fn name(&self) -> ObjectRef {
        ObjectRef::of(&self.value)
    }

    /// Returns true if this fragment may describe the rendered object. Kustomize may have added a prefix and a suffix
    /// to the object's name.
    fn names(&self, rendered: &ObjectRef) -> bool {
        let own_name = self.name();
        let namespace = if self.namespace.is_empty() { &own_name.namespace } else { &self.namespace };
        own_name.kind == rendered.kind
            && rendered.name.contains(&own_name.name)
            && (self.form != Form::Resource || namespace.is_empty() || *namespace == rendered.namespace)
    }

    fn patches(&self, rendered: &Value, base_resource_name: Option<&str>) -> bool {
        let name = ObjectRef::of(rendered);
        if !self.namespace.is_empty() && self.namespace != name.namespace {
            return false;
        }
        let Some(target) = &self.target else {
            return self.names(&name)
                && base_resource_name.is_none_or(|base_resource_name| self.name().name.contains(base_resource_name));
        };
        may_match(&target.text("kind"), &name.kind)
            && base_resource_name
                .into_iter()
                .chain([name.name.as_str()])
                .any(|name| may_match(&target.text("name"), name))
            && may_select(&target.text("labelSelector"), &labels_of(rendered))
    }
}

impl Pieces {
    fn add_patches(&mut self, fields: &Layer, address: &Address, folder: &Named, namespace: &str) {
        for field in ["patchesJson6902", "patches", "patchesStrategicMerge"] {
            for (index, entry) in fields.items(field).iter().enumerate().rev() {
                let entry_address = address.below(&[field.to_owned(), index.to_string()]);
                let path = entry.value.as_str().map_or_else(|| entry.text("path"), str::to_owned);
                let (text, documents) = match (entry.below("patch"), folder.join(path)) {
                    (Some(patch), _) => (entry_address.below(&["patch"]), patch.embedded()),
                    (None, Some(file)) => (Address::of_file(&file), Layer::of_file(&file)),
                    (None, None) => (entry_address, entry.embedded()),
                };
                for (index, layer) in documents.into_iter().enumerate().rev() {
                    let kind = if layer.value.get("op").is_some() { Form::Operation } else { Form::MergePatch };
                    let fragment = Piece::new(kind, text.document(index), layer.value, namespace);
                    self.0.push(Piece { target: entry.below("target"), ..fragment });
                }
            }
        }
    }

    /// Returns the resource that a rendered object was built from; `None` if a generator or a chart produced the
    /// object.
    pub(crate) fn find_base(&self, rendered: &ObjectRef) -> Option<&Piece> {
        let bases = self.0.iter().filter(|fragment| fragment.form == Form::Resource && fragment.names(rendered));
        bases.max_by_key(|fragment| fragment.name().name.len())
    }

    /// Lists the patches that may apply to a rendered object, in reverse order of application, followed by the object's
    /// base resource.
    pub(crate) fn list_sources(&self, rendered: &Value) -> Vec<&Piece> {
        let base = self.find_base(&ObjectRef::of(rendered));
        let name = base.map(|base| base.name().name);
        let patches = self.0.iter().filter(|fragment| matches!(fragment.form, Form::MergePatch | Form::Operation));
        patches.filter(|patch| patch.patches(rendered, name.as_deref())).chain(base).collect()
    }

    pub(crate) fn of_form(&self, kind: Form) -> impl Iterator<Item = &Piece> {
        self.0.iter().filter(move |fragment| fragment.form == kind)
    }
}
