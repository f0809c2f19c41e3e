//! Rules on exporters, scrapes and alerts.

mod alerts_missing;
mod exporter_missing;
mod monitor_missing;

use super::registry::Entry;
use crate::operators::Feature;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_scene::<exporter_missing::ExporterMissing>()
        .with_values(exporter_missing::in_values)
        .fixed_by(Feature::Exporter),
    Entry::with_scene::<monitor_missing::MonitorMissing>(),
    Entry::with_scene::<alerts_missing::AlertsMissing>(),
];
