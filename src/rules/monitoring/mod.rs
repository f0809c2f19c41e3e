//! Rules on exporters, scrapes and alerts.

mod alerts_missing;
mod exporter_missing;
mod monitor_missing;

use super::define::registry::Entry;

/// The rules of this group, in the order in which Plimsoll lists them.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_scene_rule::<exporter_missing::ExporterMissing>(),
    Entry::for_scene_rule::<monitor_missing::MonitorMissing>(),
    Entry::for_scene_rule::<alerts_missing::AlertsMissing>(),
];
