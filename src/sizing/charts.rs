//! The sizes as values of a known Helm chart.

use super::load::TopologyKind;
use super::manifest::Document;
use super::new_release::NewRelease;
use super::sizes::Sizes;
use crate::workload::{Chart, Topology};

/// Why a chart can't take the sizes.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChartError {
    #[error("there is no chart `{0}`; write one of {names}", names = list_ids())]
    Unknown(String),
    #[error("chart {chart} does not make this topology; give --topology {}", .makes.join(" or "))]
    Topology { chart: String, makes: Vec<&'static str> },
}

fn list_ids() -> String {
    Chart::list().iter().map(|chart| chart.id).collect::<Vec<_>>().join(", ")
}

pub(crate) fn chart_values(sizes: &Sizes, name: &str, release: &str) -> Result<Document, ChartError> {
    let chart = Chart::list().into_iter().find(|chart| chart.id == name);
    let chart = chart.ok_or_else(|| ChartError::Unknown(name.to_owned()))?;
    let Some(mode) = chart.modes.iter().find(|mode| mode.topology == topology_of(sizes.load.topology)) else {
        let makes = chart.modes.iter().map(|mode| mode.topology.name()).collect();
        return Err(ChartError::Topology { chart: name.to_owned(), makes });
    };
    Ok(NewRelease::new(chart, mode, sizes).write(release))
}

fn topology_of(kind: TopologyKind) -> Topology {
    match kind {
        TopologyKind::Standalone => Topology::Standalone,
        TopologyKind::Replication => Topology::Replication,
        TopologyKind::Sentinel => Topology::Sentinel,
        TopologyKind::Cluster => Topology::Cluster,
    }
}
