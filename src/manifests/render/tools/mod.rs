//! Runs Helm and Kustomize on a copy of files that are not trusted.

pub(super) mod command;
pub(super) mod confine;
pub(super) mod helm_guard;
pub(super) mod vetted_copy;
