//! Combines the edits of Helm releases with the edits of manifests. A file may contain both, in different documents.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use super::cause::FileRefusal;
use super::file::EditedFile;
use super::finding_id::FindingId;
use super::left::UnfixedFinding;
use super::run::FixRunOutcome;
use crate::yaml::{self, split_documents};

impl FixRunOutcome {
    /// Adds the outcome of [`fix_releases`](super::helm::fix_releases).
    pub(crate) fn merge_helm_outcome(mut self, releases: Self) -> Self {
        let unrecommended = BTreeSet::from_iter(releases.unrecommended_fixes);
        self.manual_fixes.retain(|fix| {
            !unrecommended.contains(&(Arc::clone(&fix.file), FindingId::from_finding(&fix.fixable.finding)))
        });
        let in_releases: BTreeSet<_> = releases.unfixed.iter().map(UnfixedFinding::key).collect();
        self.unfixed.retain(|unfixed| !in_releases.contains(&unfixed.key()));
        self.unfixed.extend(releases.unfixed);
        self.unwritten.extend(releases.unwritten);
        self.added_memory = self.added_memory.saturating_add(releases.added_memory);
        let mut unmerged = Vec::new();
        let mut positions: BTreeMap<Option<PathBuf>, usize> = BTreeMap::new();
        for (position, file) in self.files.iter().enumerate() {
            positions.entry(fs::canonicalize(&*file.name).ok()).or_insert(position);
        }
        for file in releases.files {
            let position = *positions.entry(fs::canonicalize(&*file.name).ok()).or_insert(self.files.len());
            let Some(same_file) = self.files.get_mut(position) else {
                self.files.push(file);
                continue;
            };
            if merge_edited_documents(same_file, &file).is_none() {
                self.refused.push(FileRefusal::TwoFixes.to_diagnostic(&file.name));
                unmerged.push(file.name);
            }
        }
        self.applied.extend(releases.applied.into_iter().filter(|applied| !unmerged.contains(&applied.changed_file)));
        self
    }
}

/// Copies the YAML documents that `other` changes into `file`; `None` if both change the same document.
fn merge_edited_documents(file: &mut EditedFile, other: &EditedFile) -> Option<()> {
    let [old_parts, own_parts, other_parts] =
        [&file.old_text, &file.new_text, &other.new_text].map(|text| split_documents(text.as_bytes()));
    if file.old_text != other.old_text || old_parts.len() != own_parts.len() || old_parts.len() != other_parts.len() {
        return None;
    }
    let mut text = file.new_text.clone();
    for ((old, own), new) in old_parts.iter().zip(&own_parts).zip(&other_parts).rev() {
        let (old, new) = (file.old_text.get(old.start..old.end)?, other.new_text.get(new.start..new.end)?);
        if old != new {
            text.get(own.start..own.end).filter(|own| *own == old)?;
            text.replace_range(own.start..own.end, new);
        }
    }
    file.new_bytes = yaml::decode_file(&file.old_bytes).encode(&text).ok()?;
    file.new_text = text;
    Some(())
}
