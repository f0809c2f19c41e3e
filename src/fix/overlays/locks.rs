//! The files of overlays that may not be edited.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::text::read_text;
use crate::fix::cause::Cause;
use crate::fix::sealed::find_owner;
use crate::manifests::{Address, Overlays};

pub(super) struct Locks<'a> {
    /// The canonical paths of the files that the user named.
    pub(super) editable: &'a BTreeSet<PathBuf>,
    /// Nothing shows what an edit would do to those that can't be built, or are not named.
    pub(super) overlays: &'a Overlays,
}

impl Locks<'_> {
    /// Says why a file is locked; `None` if it is not.
    pub(super) fn explain(&self, address: &Address) -> Option<String> {
        let Address { file, name, .. } = address;
        if !self.editable.contains(file) {
            return Some(format!("{name} is not edited: it is excluded, or outside the named paths"));
        }
        if let Some(overlay) =
            self.overlays.failed.iter().find(|overlay| overlay.list_inputs().any(|input| input == file))
        {
            return Some(format!("{name} is not edited: {} reads it, and can't be built", overlay.name()));
        }
        let cause = match self.overlays.find_unnamed_reader(file) {
            Some(overlay) => Cause::UnnamedOverlay(overlay.name().to_owned()),
            None => find_owner(name, file, &read_text(file)?)?,
        };
        Some(format!("{name} is not edited: {cause}"))
    }
}
