//! Decides which files of Kustomize overlays `fix` must not edit.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::fix::cause::FileRefusal;
use crate::fix::sealed::find_reason_not_to_edit_file;
use crate::manifests::{ProjectOverlays, YamlAddress, read_file_unless_too_large};
use crate::yaml::decode_file;

type NamedFile = (PathBuf, Arc<str>);

pub(super) struct OverlayFileLocks<'a> {
    /// The canonical paths of the files that the user named.
    editable: &'a BTreeSet<PathBuf>,
    /// The project's overlays. A file is locked if an unbuildable or unnamed overlay reads it, since no build would
    /// show the edit's effect on that overlay.
    overlays: &'a ProjectOverlays,
    /// The answer for each file and its name, since finding it reads the whole file.
    reasons: RefCell<BTreeMap<NamedFile, Option<String>>>,
}

impl<'a> OverlayFileLocks<'a> {
    pub(super) fn new(editable: &'a BTreeSet<PathBuf>, overlays: &'a ProjectOverlays) -> Self {
        Self { editable, overlays, reasons: RefCell::default() }
    }

    /// Returns the reason why the file at `address` must not be edited; `None` if it may be edited.
    pub(super) fn explain_why_file_is_locked(&self, address: &YamlAddress) -> Option<String> {
        let YamlAddress { file, name, .. } = address;
        let mut reasons = self.reasons.borrow_mut();
        reasons.entry((file.clone(), Arc::clone(name))).or_insert_with(|| self.find_reason(file, name)).clone()
    }

    fn find_reason(&self, file: &Path, name: &str) -> Option<String> {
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
