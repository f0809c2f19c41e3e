//! The messages on the parts of a set that are not read or not judged.

use super::ManifestSet;
use crate::manifests::unjudged::{Reason, name_unjudged};
use crate::policy::{self};
use crate::yaml::Diagnostic;

impl ManifestSet {
    /// Forgets the messages about all files but those that `is_wanted` accepts.
    pub(crate) fn keep_notes(&mut self, is_wanted: impl Fn(&str) -> bool) {
        self.unjudged.retain(|unjudged| is_wanted(&unjudged.file));
        let mut others = self.diagnostics.split_off(self.unread_redis);
        for diagnostics in [&mut self.diagnostics, &mut others, &mut self.repeats, &mut self.notes] {
            diagnostics.retain(|diagnostic| diagnostic.file.as_deref().is_none_or(&is_wanted));
        }
        self.unread_redis = self.diagnostics.len();
        self.diagnostics.append(&mut others);
    }

    /// Names each object that may run Redis and is not judged.
    pub(crate) fn list_passed_over(&self) -> Vec<Diagnostic> {
        let passed_over = self.unjudged.iter().filter(|unjudged| unjudged.is_passed_over());
        passed_over.flat_map(|one| name_unjudged(std::slice::from_ref(one))).collect()
    }

    /// Counts the objects that probably run Redis and are not judged.
    pub(crate) fn count_unjudged_servers(&self) -> usize {
        self.unjudged.iter().filter(|unjudged| unjudged.is_server()).count()
    }

    /// Counts those that `--strict` lets pass before ruleset 0.3.
    pub(crate) fn count_suspected(&self) -> usize {
        self.unjudged.iter().filter(|unjudged| unjudged.reason == Reason::NewOperator).count()
    }

    /// Warns that Plimsoll objects among the manifests have no effect, which is easy to miss.
    pub(crate) fn find_own_objects(&self) -> Vec<Diagnostic> {
        let mut diagnostics = Vec::new();
        for document in self.documents.iter().filter(|document| document.name.group() == policy::GROUP) {
            let help = "`check` and `try` take it by --policy, `policy impact` as its first file";
            diagnostics.push(document.diagnostic(format!("{} does not count here: {help}", document.name)));
        }
        diagnostics
    }
}
