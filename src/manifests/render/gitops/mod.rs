//! Reads the objects of Flux and Argo CD, which install charts and deploy folders.

pub(super) mod application_set;
pub(super) mod argo;
pub(super) mod deployer;
pub(super) mod destinations;
pub(super) mod expressions;
pub(super) mod fields;
pub(super) mod file_pattern;
pub(super) mod flux;
pub(super) mod generators;
pub(super) mod ignores;
pub(super) mod owners;
pub(super) mod patches;
pub(super) mod purposes;
pub(super) mod release;
pub(super) mod unapplied;
pub(super) mod variables;
