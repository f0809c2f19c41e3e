//! The result of reading manifests, and the choice of how much of each object it keeps.

use std::path::PathBuf;

use serde_json::Value;

use super::document::ManifestDocument;
use super::unjudged::UnjudgedObject;
use crate::kubernetes::ObjectRef;
use crate::yaml::Diagnostic;

/// The number of files, or items of a List, that are parsed before their results are merged. This bounds memory use.
pub(super) const FILES_AT_ONCE: usize = 2048;

/// The amount of an object that is kept in memory after its file is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ObjectRetention {
    /// The whole parsed object is kept.
    WholeObject,
    /// Only the name is kept, and the object is read again on demand.
    NameOnly,
    /// The object is only counted.
    Nothing,
}

/// A function that decides how much of an object is kept in memory. It gets the object's name, the object, and a flag
/// that is true if the document mentions Redis.
pub(crate) type RetentionChooser = fn(&ObjectRef, &Value, bool) -> ObjectRetention;

/// A note that is shown only if a Redis uses one of its objects.
#[derive(Debug)]
pub(crate) struct ObjectNote {
    pub(super) note: Diagnostic,
    pub(super) objects: Vec<ObjectRef>,
}

/// The objects and diagnostics that result from reading manifest files.
#[derive(Debug, Default)]
pub(crate) struct Manifests {
    /// The objects that were kept, in the order of the files.
    pub(crate) documents: Vec<ManifestDocument>,
    /// The manifests that could not be read, or that the API server would refuse.
    pub(crate) diagnostics: Vec<Diagnostic>,
    /// The number of read errors whose document may define a Redis. These errors come first in the list of diagnostics.
    pub(crate) unread_redis_count: usize,
    /// Warnings that never fail a run, such as a duplicate key.
    pub(crate) notes: Vec<Diagnostic>,
    /// The warnings that matter only if a Redis uses their objects.
    pub(crate) object_notes: Vec<ObjectNote>,
    /// The warnings about objects that no Redis uses.
    pub(crate) unrelated_notes: Vec<Diagnostic>,
    /// The parse errors of files that do not look like Kubernetes manifests, and were therefore skipped.
    pub(crate) skipped: Vec<Diagnostic>,
    /// The objects that were read but can't be evaluated as they are written.
    pub(crate) unjudged: Vec<UnjudgedObject>,
    /// The files without a Kubernetes object.
    pub(crate) other_files: Vec<PathBuf>,
    /// The number of Kubernetes objects that were read, including those that were not kept.
    pub(crate) object_count: usize,
    /// True if a path that the user named does not exist or can't be read.
    pub(crate) has_missing_path: bool,
}

impl Manifests {
    pub(super) fn append(&mut self, other: Self) {
        if self.documents.is_empty() && self.documents.capacity() < other.documents.len() {
            self.documents = other.documents; // A copy would double the memory of a large List.
        } else {
            self.documents.extend(other.documents);
        }
        for (index, diagnostic) in other.diagnostics.into_iter().enumerate() {
            self.add_read_error(diagnostic, index < other.unread_redis_count);
        }
        self.notes.extend(other.notes);
        self.object_notes.extend(other.object_notes);
        self.skipped.extend(other.skipped);
        self.unjudged.extend(other.unjudged);
        self.object_count += other.object_count;
    }

    pub(super) fn add_read_error(&mut self, diagnostic: Diagnostic, may_hold_redis: bool) {
        let last = self.diagnostics.len();
        self.diagnostics.push(diagnostic);
        if may_hold_redis {
            self.diagnostics.swap(self.unread_redis_count, last);
            self.unread_redis_count += 1;
        }
    }
}
