//! Rules on exporters, scrapes and alerts.

mod alerts_missing;
mod exporter_missing;
mod monitor_missing;

use super::registry::Entry;

/// The rules of this group, in the order in which Plimsoll lists them.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_scene::<exporter_missing::ExporterMissing>(),
    Entry::with_scene::<monitor_missing::MonitorMissing>(),
    Entry::with_scene::<alerts_missing::AlertsMissing>(),
];
