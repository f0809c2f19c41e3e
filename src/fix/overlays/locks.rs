//! Decides which files of Kustomize overlays `fix` must not edit.

use std::collections::BTreeSet;
use std::path::PathBuf;

use crate::fix::cause::FileRefusal;
use crate::fix::sealed::find_reason_not_to_edit_file;
use crate::manifests::{ProjectOverlays, YamlAddress, read_file_unless_too_large};
use crate::yaml::decode_file;

pub(super) struct OverlayFileLocks<'a> {
    /// The canonical paths of the files that the user named.
    pub(super) editable: &'a BTreeSet<PathBuf>,
    /// The project's overlays. A file is locked if an unbuildable or unnamed overlay reads it, since no build would
    /// show the edit's effect on that overlay.
    pub(super) overlays: &'a ProjectOverlays,
}

impl OverlayFileLocks<'_> {
    /// Returns the reason why the file at `address` must not be edited; `None` if it may be edited.
    pub(super) fn explain_why_file_is_locked(&self, address: &YamlAddress) -> Option<String> {
        let YamlAddress { file, name, .. } = address;
        if !self.editable.contains(file) {
            return Some(format!("{name} is not edited: it is excluded, or outside the named paths"));
        }
        if let Some(overlay) =
            self.overlays.failed.iter().find(|overlay| overlay.list_input_paths().any(|input| input == file))
        {
            return Some(format!("{name} is not edited: {} reads it, and can't be built", overlay.display_file_name()));
        }
        let cause = if let Some(overlay) = self.overlays.find_outside_overlay_that_reads(file) {
            FileRefusal::UnnamedOverlay(overlay.display_file_name().to_owned())
        } else {
            let bytes = read_file_unless_too_large(file).ok()?;
            let decoded = decode_file(&bytes);
            let invalid = decoded.require_lossless().err().map(FileRefusal::Encoding);
            find_reason_not_to_edit_file(name, file, &decoded.text).or(invalid)?
        };
        Some(format!("{name} is not edited: {cause}"))
    }
}
