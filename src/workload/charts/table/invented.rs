//! The table entry for the fictional chart `tests/charts/invented`, which shares no key with a real chart. Only unit
//! tests compile it.

use super::{CHART, SECTION, STANDALONE};
use crate::workload::charts::directives::HelmDirectiveKeys;
use crate::workload::charts::keys::RequiredHelmValue::To;
use crate::workload::charts::keys::{ChartMode, ChartSection, KnownChart};
use crate::workload::topology::Topology::Replication;

pub(super) const TIDEPOOL: KnownChart = KnownChart {
    id: "tidepool",
    name: "tidepool",
    publisher: Some("charts.example"),
    repository: ("example", "https://charts.example"),
    distinguishing_keys: "pool.lines pool.sizes pool.copies",
    conclusive_key_sets: &["pool.sizes"],
    modes: &[
        STANDALONE,
        ChartMode {
            topology: Replication,
            values: &[To("pool.follow", "true")],
            pods: Some("pool.copies"),
            ..STANDALONE
        },
    ],
    exporter: Some("pool.watched"),
    servers: &[ChartSection {
        directives: Some(HelmDirectiveKeys::LineList("pool.lines")),
        resources: "pool.sizes",
        probes: Some("pool.checks."),
        ..SECTION
    }],
    ..CHART
};
