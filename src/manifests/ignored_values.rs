//! Finds the values of a workload's own chart among those of its release, so that ignored ones can be named.

use super::document::Document;
use super::render::Origin;
use super::subchart::list_subcharts;
use crate::engine::{self, ChartValues, Judged};
use crate::workload::Workload;

/// Rewrites the findings on the server of a rendered workload.
pub(super) fn name_ignored_values(
    origin: &Origin,
    unread_keys: &[&str],
    document: &Document,
    workload: &Workload,
    judged: &mut [&mut Judged],
) {
    let Some(merged) = origin.merge_values() else { return };
    let template = document.find_template().unwrap_or_default();
    let (subcharts, chart) = (list_subcharts(&template), template.split('/').next().unwrap_or_default());
    let prefix: String = subcharts.iter().flat_map(|name| [*name, "."]).collect();
    engine::name_ignored_values(
        &ChartValues { values: &merged, unread_keys, chart, prefix: &prefix },
        document.value(),
        workload,
        judged,
    );
}
