//! The table entry for the fictional chart `tests/charts/invented`, which shares no key with a real chart. Only unit
//! tests compile it.

use super::{CHART, SECTION, STANDALONE};
use crate::workload::charts::directives::Directives;
use crate::workload::charts::keys::ValueSetting::To;
use crate::workload::charts::keys::{Chart, Mode, Section};
use crate::workload::topology::Topology::Replication;

pub(super) const TIDEPOOL: Chart = Chart {
    id: "tidepool",
    name: "tidepool",
    publisher: Some("charts.example"),
    repository: ("example", "https://charts.example"),
    telling_keys: "pool.lines pool.sizes pool.copies",
    sure_keys: &["pool.sizes"],
    modes: &[
        STANDALONE,
        Mode { topology: Replication, values: &[To("pool.follow", "true")], pods: Some("pool.copies"), ..STANDALONE },
    ],
    exporter: Some("pool.watched"),
    servers: &[Section {
        directives: Some(Directives::LineList("pool.lines")),
        resources: "pool.sizes",
        probes: Some("pool.checks."),
        ..SECTION
    }],
    ..CHART
};
