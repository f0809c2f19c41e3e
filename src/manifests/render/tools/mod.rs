//! Runs Helm and Kustomize on temporary copies of untrusted files.

pub(super) mod command;
pub(super) mod confine;
pub(super) mod helm_guard;
pub(super) mod vetted_copy;
