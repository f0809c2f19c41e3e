//! The purpose of a server: a cache, a queue or a store. Users declare it, or it is inferred from a table of known
//! applications.
//!
//! This module only compares strings and reads no Kubernetes objects. `rules/scene/purpose.rs` collects the evidence
//! for one workload.

mod known;
mod signs;
mod value;

pub(crate) use self::known::{KnownPurpose, PurposeSource, RepositoryEvidence};
pub(crate) use self::signs::{ClientEvidence, PurposeEvidence, SettingNameHint, infer_purpose_from_server_labels};
pub(crate) use self::value::{PURPOSE, Purpose};
