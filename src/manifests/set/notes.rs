//! The messages about the files and objects of a `ManifestSet` that could not be read or are not judged.

use super::ManifestSet;
use crate::manifests::unjudged::{UnjudgedObject, describe_unjudged_objects};
use crate::manifests::unjudged_inputs::{RedisEvidence, UnjudgedCause, UnjudgedInput};
use crate::policy::{self};
use crate::yaml::Diagnostic;

impl ManifestSet {
    /// Lists the set's notes, followed by its caveats about the rendering.
    pub(crate) fn list_notes_and_rendering_caveats(&self) -> Vec<Diagnostic> {
        self.notes.iter().chain(self.caveats.iter().map(|caveat| &caveat.note)).cloned().collect()
    }

    /// Removes and returns the unreadable documents and unjudged objects that no change affects. Also drops the notes
    /// about unaffected files.
    pub(in crate::manifests) fn take_unjudged_unaffected_by_change(
        &mut self,
        is_file_affected: impl Fn(&str) -> bool,
    ) -> Vec<UnjudgedInput> {
        let (reached, unchanged) =
            std::mem::take(&mut self.unjudged).into_iter().partition(|object: &UnjudgedObject| {
                let rendered = self.origin.iter().flat_map(|_| &self.documents);
                let matching = rendered.filter(|document| {
                    document.name.kind == object.name.kind && document.name.name == object.name.name
                });
                matching
                    .map(|document| document.is_affected_by_change)
                    .max()
                    .unwrap_or_else(|| is_file_affected(&object.file))
            });
        self.unjudged = unchanged;
        let mut inputs = self.list_unjudged_objects();
        self.unjudged = reached;
        let is_kept = |note: &Diagnostic| note.file.as_deref().is_none_or(&is_file_affected);
        let unread_redis = std::mem::take(&mut self.unread_redis_count);
        for (index, unread) in std::mem::take(&mut self.diagnostics).into_iter().enumerate() {
            if is_kept(&unread) {
                self.unread_redis_count += usize::from(index < unread_redis);
                self.diagnostics.push(unread);
            } else {
                let evidence = if index < unread_redis { RedisEvidence::Server } else { RedisEvidence::Absent };
                inputs.push(UnjudgedInput {
                    evidence,
                    cause: UnjudgedCause::Failed,
                    ..UnjudgedInput::for_redis_in_unsupported_format(unread)
                });
            }
        }
        self.duplicate_warnings.retain(is_kept);
        self.notes.retain(is_kept);
        self.unrelated_notes.retain(is_kept);
        self.caveats.retain(|caveat| is_kept(&caveat.note));
        inputs
    }

    /// Lists the objects that may run Redis and are not judged.
    pub(crate) fn list_unjudged_objects(&self) -> Vec<UnjudgedInput> {
        let mut inputs = Vec::new();
        for object in self.unjudged.iter().filter(|object| object.is_skipped_entirely()) {
            let evidence = if object.is_skipped_and_likely_redis_server() {
                RedisEvidence::Server
            } else {
                RedisEvidence::Mention
            };
            for diagnostic in describe_unjudged_objects(std::slice::from_ref(object)) {
                inputs.push(UnjudgedInput { evidence, ..UnjudgedInput::for_redis_in_unsupported_format(diagnostic) });
            }
        }
        inputs
    }

    /// Returns a warning for each Plimsoll object, such as a policy, among the manifests. Such objects have no effect
    /// there, which is easy to miss.
    pub(crate) fn warn_that_plimsoll_resources_have_no_effect(&self) -> Vec<Diagnostic> {
        let mut diagnostics = Vec::new();
        for document in self.documents.iter().filter(|document| document.name.group() == policy::GROUP) {
            let help = "`check` and `try` take it by --policy, `policy impact` as its first file";
            diagnostics
                .push(document.make_diagnostic_at_start(format!("{} does not count here: {help}", document.name)));
        }
        diagnostics
    }
}
