//! Judges objects outside admission: manifests in files, and objects that are stored in a cluster.

pub(super) mod alternatives;
pub(super) mod change;
mod creation;
pub(super) mod exceptions;
pub(super) mod fixable;
pub(super) mod ignore;
mod outside_admission;
pub(super) mod provenance;
pub(super) mod resource;
mod unapplied;
pub(super) mod workload;
