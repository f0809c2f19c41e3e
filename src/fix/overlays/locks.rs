//! The files of overlays that may not be edited.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use super::text::read_text;
use crate::fix::sealed::find_owner;
use crate::manifests::{Address, Overlay};

pub(super) struct Locks<'a> {
    /// The canonical paths of the files that the user named.
    pub(super) editable: &'a BTreeSet<PathBuf>,
    /// The overlays that can't be built: nothing shows what an edit would do to them.
    pub(super) failed: &'a [Arc<Overlay>],
}

impl Locks<'_> {
    /// Says why a file is locked; `None` if it is not.
    pub(super) fn explain(&self, address: &Address) -> Option<String> {
        let Address { file, name, .. } = address;
        if !self.editable.contains(file) {
            return Some(format!("{name} is not edited: it is excluded, or outside the named paths"));
        }
        if let Some(overlay) = self.failed.iter().find(|overlay| overlay.list_inputs().any(|input| input == file)) {
            return Some(format!("{name} is not edited: {} reads it, and can't be built", overlay.name()));
        }
        let cause = find_owner(name, file, &read_text(file)?)?;
        Some(format!("{name} is not edited: {cause}"))
    }
}
