//! Renders Helm charts: their dependencies, the choice of their values, and the runs of `helm template`.

pub(super) mod actions;
pub(super) mod capabilities;
pub(super) mod chart;
pub(super) mod chart_jobs;
pub(super) mod environment;
pub(super) mod guessed;
pub(super) mod helm_invocation;
pub(super) mod helmfile;
pub(super) mod job;
pub(super) mod left_out;
pub(super) mod loose_values;
pub(super) mod missing_values;
pub(super) mod public_charts;
pub(super) mod published;
pub(super) mod random_keys;
pub(super) mod release_values;
pub(super) mod rendered_again;
pub(super) mod renderer;
pub(super) mod section;
pub(super) mod template;
pub(super) mod unrelated;
