//! Builds Kustomize overlays, and finds the source files that contribute to each built object.

pub(super) mod builds;
pub(super) mod built;
pub(super) mod chart_marks;
pub(super) mod helm_charts;
pub(super) mod kustomization;
pub(super) mod kustomize_options;
pub(super) mod loose_patches;
pub(super) mod missing_parts;
pub(super) mod overlay;
pub(super) mod overlay_chart;
pub(super) mod overlay_releases;
pub(super) mod unnamed;
pub(super) mod written;
