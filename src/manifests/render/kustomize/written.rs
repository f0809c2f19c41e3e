//! Lists the pieces of the user's files that an overlay makes an object of, with their addresses, so that `fix` can edit
//! them. The list is a guess: only a second build shows that an edit had its effect.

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

/// A value in a YAML text.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Hop {
    /// The index of a document. Each item of a list at the top counts as one.
    pub(crate) document: usize,
    pub(crate) keys: Vec<String>,
}

/// A value in a file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Address {
    /// The canonical path.
    pub(crate) file: PathBuf,
    pub(crate) name: Arc<str>,
    /// Each but the last leads to a string of YAML. Empty for the whole text.
    pub(crate) hops: Vec<Hop>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    Resource,
    MergePatch,
    /// One operation of a JSON patch.
    Operation,
    /// A file of a generated ConfigMap.
    Text,
    /// The `substitute` of a Flux Kustomization.
    Variables,
}

pub(crate) struct Piece {
    pub(crate) form: Form,
    pub(crate) address: Address,
    pub(crate) value: Arc<Value>,
    /// The namespace that its kustomizations give it, or empty.
    namespace: String,
    /// The `target` of a patch.
    target: Option<Layer>,
}

/// The pieces of an overlay, the last to be applied first.
pub(crate) struct Pieces(Vec<Piece>);

/// The place that takes a new patch of an overlay.
pub(crate) struct PatchList {
    /// The kustomization, or the options of the deployer.
    pub(crate) address: Address,
    /// True for a deployer: its patches are written in it.
    pub(crate) is_inline: bool,
    /// The prefix and the suffix that names get after these patches.
    pub(crate) affixes: [String; 2],
}

impl Address {
    fn of_file(file: &Named) -> Self {
        Self { file: file.real.clone(), name: file.label(), hops: Vec::new() }
    }

    /// Returns the address of a document in the text at this one.
    fn document(&self, document: usize) -> Self {
        let mut address = self.clone();
        address.hops.push(Hop { document, keys: Vec::new() });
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
        let mut pieces = Pieces(Vec::new());
        if let Some((address, options)) = self.find_options() {
            let options = Layer::new(options.into(), None);
            pieces.add_patches(&options, &address, &self.folder, "");
            if let Some(variables) = options.below("postBuild/substitute") {
                let address = address.below(&["postBuild", "substitute"]);
                pieces.0.push(Piece::new(Form::Variables, address, variables.value, ""));
            }
        }
        for input in &self.scan.inputs {
            let (address, namespace) = (Address::of_file(&input.file), input.namespace.as_str());
            match input.role {
                Role::Kustomization => {
                    let folder = input.file.folder();
                    if let Some((fields, folder)) = Layer::of_file(&input.file).first().zip(folder) {
                        pieces.add_patches(fields, &address.document(0), &folder, namespace);
                    }
                }
                Role::Resource => {
                    for (index, layer) in Layer::of_file(&input.file).into_iter().enumerate() {
                        pieces.0.push(Piece::new(Form::Resource, address.document(index), layer.value, namespace));
                    }
                }
                Role::Text => {
                    let text = input.file.read().map(|text| Arc::new(Value::from(text)));
                    pieces.0.extend(text.map(|text| Piece::new(Form::Text, address, text, namespace)));
                }
                Role::Patch | Role::Plugin | Role::Values | Role::Other => {}
            }
        }
        pieces
    }

    /// Returns `None` if the deployer is not written out in a file.
    pub(crate) fn find_patch_list(&self) -> Option<PatchList> {
        // The folder's own patches come before those of a deployer, and can't depend on its variables.
        let is_inline = self.deployer.as_ref().is_some_and(|deployer| {
            let fields = deployer.fields();
            let comes_later = fields.contains_key("patches") || fields.contains_key("components");
            comes_later || self.anchor != self.file.start() || self.file.real == deployer.file.real
        });
        let address = if is_inline { self.find_options()?.0 } else { Address::of_file(&self.file).document(0) };
        Some(PatchList { address, is_inline, affixes: self.scan.affixes.clone() })
    }

    /// Returns the options of the deployer as they are written.
    fn find_options(&self) -> Option<(Address, Value)> {
        let deployer = self.deployer.as_ref()?;
        let (index, options) = deployer.find_written(&deployer.file.read()?)?;
        Some((Address::of_file(&deployer.file).document(index).below(&deployer.keys), options))
    }
}

impl Piece {
    fn new(form: Form, address: Address, value: Arc<Value>, namespace: &str) -> Self {
        Self { form, address, value, namespace: namespace.to_owned(), target: None }
    }

    pub(crate) fn name(&self) -> ObjectRef {
        ObjectRef::of(&self.value)
    }

    /// Returns true if a rendered object may be this one. Kustomize may have added a prefix and a suffix to its name.
    fn names(&self, rendered: &ObjectRef) -> bool {
        let own = self.name();
        let namespace = if self.namespace.is_empty() { &own.namespace } else { &self.namespace };
        own.kind == rendered.kind
            && rendered.name.contains(&own.name)
            && (self.form != Form::Resource || namespace.is_empty() || *namespace == rendered.namespace)
    }

    fn patches(&self, rendered: &Value, base: Option<&str>) -> bool {
        let name = ObjectRef::of(rendered);
        if !self.namespace.is_empty() && self.namespace != name.namespace {
            return false;
        }
        let Some(target) = &self.target else {
            return self.names(&name) && base.is_none_or(|base| self.name().name.contains(base));
        };
        may_match(&target.text("kind"), &name.kind)
            && base.into_iter().chain([name.name.as_str()]).any(|name| may_match(&target.text("name"), name))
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
                    let form = if layer.value.get("op").is_some() { Form::Operation } else { Form::MergePatch };
                    let piece = Piece::new(form, text.document(index), layer.value, namespace);
                    self.0.push(Piece { target: entry.below("target"), ..piece });
                }
            }
        }
    }

    /// Returns the resource that a rendered object was made from; `None` if it is generated, or from a chart.
    pub(crate) fn find_base(&self, rendered: &ObjectRef) -> Option<&Piece> {
        let bases = self.0.iter().filter(|piece| piece.form == Form::Resource && piece.names(rendered));
        bases.max_by_key(|piece| piece.name().name.len())
    }

    /// Lists the patches of a rendered object, the last to be applied first, and then its resource.
    pub(crate) fn list_sources(&self, rendered: &Value) -> Vec<&Piece> {
        let base = self.find_base(&ObjectRef::of(rendered));
        let name = base.map(|base| base.name().name);
        let patches = self.0.iter().filter(|piece| matches!(piece.form, Form::MergePatch | Form::Operation));
        patches.filter(|patch| patch.patches(rendered, name.as_deref())).chain(base).collect()
    }

    pub(crate) fn of_form(&self, form: Form) -> impl Iterator<Item = &Piece> {
        self.0.iter().filter(move |piece| piece.form == form)
    }
}
