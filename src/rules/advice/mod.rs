//! What a finding advises, as steps, edits, Helm values and lines to copy.

pub(super) mod chart_fix;
pub(super) mod chart_values;
pub(super) mod chart_words;
pub(super) mod directive;
pub(crate) mod lines;
pub(super) mod operator_chart;
pub(super) mod precaution;
pub(super) mod remedy;
pub(super) mod resize;
pub(super) mod resource_fix;
pub(super) mod step;
pub(super) mod step_edits;
