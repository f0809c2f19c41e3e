//! The sizes as values of a known Helm chart.

use serde_json::{Value, json};

use super::complete_values::{complete, set, set_all};
use super::load::{PersistenceKind, TopologyKind};
use super::manifest::Document;
use super::sizes::{Sizes, quantity, sentinel_resources};
use crate::purpose::PURPOSE;
use crate::workload::{Chart, Directives, Section, Topology};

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
    let load = &sizes.load;
    let Some(mode) = chart.modes.iter().find(|mode| mode.topology == topology_of(load.topology)) else {
        let makes = chart.modes.iter().map(|mode| mode.topology.name()).collect();
        return Err(ChartError::Topology { chart: name.to_owned(), makes });
    };
    let mut values = json!({});
    set_all(&mut values, mode.values);
    let append_only = if load.persistence.has_append_only_file() { "yes" } else { "no" };
    for (key, value) in
        [(mode.pods, json!(load.pods())), (mode.replicas, json!(load.replicas)), (mode.append_only, json!(append_only))]
    {
        if let Some(key) = key {
            set(&mut values, key, value);
        }
    }
    let mut remarks = vec![format!("Values of chart {name}.")];
    if load.persistence.has_append_only_file() {
        remarks.push(
            "On a server that has only snapshots, first run `CONFIG SET appendonly yes`, or it starts empty."
                .to_owned(),
        );
    }
    let sections: Vec<&Section> = chart.sections_of(topology_of(load.topology)).collect();
    for section in &sections {
        remarks.extend(add_directives(&mut values, section, sizes));
        remarks.extend(add_section(&mut values, section, sizes));
        if let Some(purpose) = load.purpose {
            set(&mut values, &section.pod_annotations_key(), json!({PURPOSE: purpose}));
        }
    }
    if let Some(sentinel) = chart.sentinel.as_ref().filter(|_| load.topology == TopologyKind::Sentinel) {
        set(&mut values, sentinel.resources, sentinel_resources());
        if let Some((pods, quorum)) = chart.sentinel_pods.zip(chart.quorum) {
            set(&mut values, pods, load.pods().into());
            set(&mut values, quorum, (load.pods() / 2 + 1).into());
        }
    }
    remarks.extend(complete(&mut values, (chart, mode), &sections, sizes, release));
    if matches!(load.persistence, PersistenceKind::Rdb | PersistenceKind::Both)
        && sections.iter().any(|section| section.grace_period.is_none())
    {
        remarks.push(format!("Give the Pods a terminationGracePeriodSeconds of at least {}.", sizes.grace_seconds));
    }
    remarks.dedup();
    Ok(Document::new(sizes, remarks, values))
}

fn topology_of(kind: TopologyKind) -> Topology {
    match kind {
        TopologyKind::Standalone => Topology::Standalone,
        TopologyKind::Replication => Topology::Replication,
        TopologyKind::Sentinel => Topology::Sentinel,
        TopologyKind::Cluster => Topology::Cluster,
    }
}

/// Adds the values of one kind of server, and returns remarks on what the chart can't take.
fn add_section(values: &mut Value, section: &Section, sizes: &Sizes) -> Vec<String> {
    let mut remarks = Vec::new();
    set(values, section.resources, sizes.resources());
    match (sizes.claim, section.claim_size) {
        (Some(claim), Some(key)) => {
            for switch in section.persistence_switches() {
                set(values, switch, true.into());
            }
            set(values, key, quantity(claim).into());
            // Two Pods of a Deployment must not overlap on one claim.
            if let Some(strategy) = section.strategy {
                set(values, strategy, "Recreate".into());
            }
        }
        (Some(claim), None) => remarks.push(format!("The chart has no value for a claim of {}.", quantity(claim))),
        (None, _) => {
            // Harbor's switch is also that of its registry and its database.
            let is_servers_own = section.directives.is_some();
            for switch in section.persistence_switches() {
                if is_servers_own {
                    set(values, switch, false.into());
                }
            }
        }
    }
    remarks
}

/// Adds the directives of one kind of server, and returns a remark on those that the chart can't take.
fn add_directives(values: &mut Value, section: &Section, sizes: &Sizes) -> Option<String> {
    let is_taken = |name: &str| section.directives.is_some() && !section.fixed_directives.contains(&name);
    let (taken, refused): (Vec<_>, Vec<_>) = sizes.directives().into_iter().partition(|(name, _)| is_taken(name));
    let mut lines: Vec<String> = taken.iter().map(|(name, value)| format!("{name} {value}")).collect();
    match section.directives {
        Some(Directives::Lines(key)) => {
            let mut all = section.lines_replaced_by(key).to_vec();
            all.retain(|line| taken.iter().all(|(name, _)| line.split(' ').next() != Some(name)));
            all.extend(lines.iter().map(String::as_str));
            set(values, key, (all.join("\n") + "\n").into());
        }
        Some(Directives::LineList(key)) => set(values, key, json!(lines)),
        Some(Directives::Map(key)) => set(values, key, taken.into_iter().collect()),
        Some(Directives::MapList(key)) => {
            // The chart makes one argument of a text, and one of each word in a list.
            let words = |value: &str| {
                if value.contains(' ') { value.split(' ').collect() } else { Value::from(value.trim_matches('"')) }
            };
            set(values, key, taken.iter().map(|(name, value)| json!({*name: words(value)})).collect());
        }
        Some(Directives::Options(key)) => set(values, key, json!(sizes.arguments(section.fixed_directives))),
        Some(Directives::Named { maxmemory, policy, others }) => {
            set(values, maxmemory, sizes.maxmemory_directive().into());
            set(values, policy, sizes.load.policy.as_str().into());
            lines.retain(|line| !line.starts_with("maxmemory"));
            set(values, others, json!(lines));
        }
        None => {}
    }
    if refused.is_empty() {
        return None;
    }
    let quoted: Vec<String> = refused.iter().map(|(name, value)| format!("`{name} {value}`")).collect();
    Some(format!("The chart has no value for {}.", quoted.join(", ")))
}
