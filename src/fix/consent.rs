//! Accepts the risk of an edit that the user has released for a named server, so that it passes `check --before`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::plan::{AppliedFileFix, PlannedFixes};
use super::selection::FixSelection;
use super::verdict::judge_changed_workloads;
use crate::change::RandomFieldDetector;
use crate::engine::{extend_ignore_annotation, renew_ignore_reason, set_ignore_annotation};
use crate::manifests::{DocumentId, ManifestSet};
use crate::policy::Policies;
use crate::rules::{AOF_RULE, AOF_WRITTEN, IGNORE};

impl FixSelection {
    /// Returns true if the user has named the servers, and has sized them or taken the printed steps.
    pub(super) fn gives_consent(&self) -> bool {
        self.edits_files && !self.workloads.is_empty() && (self.memory.is_some() || self.is_new)
    }
}

impl PlannedFixes {
    /// Adds the ignore annotation to each fixed workload that needs it.
    pub(super) fn annotate_accepted_risks(
        &mut self,
        set: &mut ManifestSet,
        policies: &Policies,
        selection: &FixSelection,
    ) {
        if !selection.gives_consent() || self.applied.is_empty() {
            return;
        }
        let original = self.copy_manifests_without_fixes(set);
        let mut values: BTreeMap<DocumentId, String> = BTreeMap::new();
        let random = RandomFieldDetector::default();
        let fixed: BTreeSet<DocumentId> = self.applied.values().map(|applied| applied.owner).collect();
        for verdict in judge_changed_workloads([&original, set], &random, policies, |_| Vec::new()) {
            let is_fixed = fixed.contains(&verdict.owner);
            let (true, Some(value), Some(document)) =
                (is_fixed, verdict.accepting_annotation, set.document(verdict.owner))
            else {
                continue;
            };
            // The components of one resource share its annotation.
            let mut object = Value::clone(document.load_object());
            let value = if let Some(value) = extend_ignore_annotation(&object, &value.split(", ").collect::<Vec<_>>()) {
                set_ignore_annotation(&mut object, &value);
                value
            } else if values.contains_key(&verdict.owner) {
                continue;
            } else {
                renew_ignore_reason(&mut object);
                value
            };
            if let Some(old) = set.replace_object_and_return_previous(verdict.owner, Arc::new(object)) {
                self.originals.entry(verdict.owner).or_insert(old);
            }
            values.insert(verdict.owner, value);
        }
        for applied in self.applied.values_mut() {
            // Only the first fix of a workload gets the note.
            if let Some(value) = values.remove(&applied.owner) {
                applied.add_note(format!("the annotation `{IGNORE}: {value}` lets this change pass `check --before`"));
            }
        }
    }
}

impl AppliedFileFix {
    /// Names the annotation for a chart. It goes on the release, since a chart's common annotations would restart Pods.
    pub(super) fn ask_to_annotate_release(&mut self, value: &str) {
        self.add_note(format!(
            "so that this passes `check --before`, annotate the workload or its release with `{IGNORE}: {value}` and a \
             new `{IGNORE}-reason`"
        ));
        if value.split(", ").any(|rule| rule == AOF_RULE) {
            self.add_note(format!(
                "before you deploy, set `{AOF_WRITTEN}` on the running workload, as the page of {AOF_RULE} shows"
            ));
        }
    }

    fn add_note(&mut self, note: String) {
        self.note = Some(match self.note.take() {
            Some(earlier) => format!("{earlier}. Also, {note}"),
            None => note,
        });
    }
}
