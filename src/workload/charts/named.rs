//! Charts by the names that `plimsoll size --chart` takes.

use super::keys::{Chart, Section, Selector, ValueSetting};
use super::table::CHARTS;
use crate::workload::topology::Topology;

impl Chart {
    pub(crate) fn short_names() -> Vec<String> {
        let mut names: Vec<String> = CHARTS.iter().map(Self::short_name).collect();
        names.dedup();
        names
    }

    /// Returns the newest version of a chart.
    pub(crate) fn by_short_name(name: &str) -> Option<&'static Self> {
        CHARTS.iter().find(|chart| chart.short_name() == name)
    }

    /// Lists the sections of the servers that it renders in a topology.
    pub(crate) fn sections_of(&self, topology: Topology) -> impl Iterator<Item = &Section> {
        self.servers.iter().filter(move |section| match section.selector {
            Selector::Component("master" | "primary") => topology != Topology::Sentinel,
            Selector::Component("replica") | Selector::Kind("StatefulSet") => topology == Topology::Replication,
            Selector::Component("node") => topology == Topology::Sentinel,
            Selector::Kind(_) => topology == Topology::Standalone,
            _ => true,
        })
    }

    pub(crate) fn sentinel_section(&self) -> Option<&Section> {
        self.sentinel.as_ref()
    }

    /// Returns the key that takes the annotations of a section's Pods. Most charts have it beside `resources`.
    pub(crate) fn pod_annotations_key(&self, section: &Section) -> String {
        match self.name {
            "harbor" => "redis.podAnnotations".to_owned(),
            _ => format!("{}podAnnotations", section.resources.trim_end_matches("resources")),
        }
    }

    /// Makes `bitnami-redis` of "Bitnami redis, from 19.5".
    fn short_name(&self) -> String {
        self.documented.0.split(',').next().unwrap_or_default().to_ascii_lowercase().replace(' ', "-")
    }
}

impl Section {
    /// Lists the keys that have to be true for a claim.
    pub(crate) fn persistence_switches(&self) -> impl Iterator<Item = &'static str> {
        self.persistence.unwrap_or_default().iter().filter_map(|setting| match setting {
            ValueSetting::To(key, "true") => Some(*key),
            _ => None,
        })
    }
}
