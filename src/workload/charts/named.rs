//! Finds charts without a workload: by their ids, their publishers, or the keys of a values file.

use serde_json::Value;

use super::directives::find;
use super::keys::{Chart, PublicChart, Section, Selector};
use super::table::{CHARTS, USUAL_PUBLISHERS};
use crate::workload::topology::Topology;

impl Chart {
    /// Lists the newest version of each chart.
    pub(crate) fn list() -> Vec<&'static Self> {
        let mut charts: Vec<&Self> = CHARTS.iter().collect();
        charts.dedup_by_key(|chart| chart.id);
        charts
    }

    /// Returns true if the addresses in a Chart.yaml name the publisher of a known chart.
    pub(crate) fn names_publisher(addresses: &str) -> bool {
        CHARTS.iter().filter_map(|chart| chart.publisher).any(|publisher| addresses.contains(publisher))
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
}

impl PublicChart {
    /// Lists them, the usual ones first.
    pub(crate) fn list() -> Vec<&'static Self> {
        let mut charts = Chart::list();
        let rank = |chart: &Chart| USUAL_PUBLISHERS.iter().position(|usual| chart.publisher == Some(usual));
        charts.sort_by_key(|chart| rank(chart).unwrap_or(usize::MAX));
        charts.into_iter().filter_map(|chart| chart.public.as_ref()).collect()
    }

    /// Lists the charts that have most keys of these values. A name in the file's path decides between equals.
    pub(crate) fn guess(values: &Value, path: &str) -> Vec<&'static Self> {
        let rank = |chart: &Self| {
            let keys = chart.telling_keys.iter().filter(|key| find(values, key).is_some()).count();
            (keys, chart.id.split('/').any(|name| path.contains(name)))
        };
        let mut charts = Self::list();
        let best = charts.iter().map(|chart| rank(chart)).max();
        charts.retain(|chart| Some(rank(chart)) == best);
        charts
    }

    /// Returns the folder into which [`Self::pull_command`] unpacks it.
    pub(crate) fn folder(&self) -> String {
        format!("vendor/{}", self.id)
    }

    pub(crate) fn pull_command(&self) -> String {
        let repository = self.id.split('/').next().unwrap_or_default();
        format!("helm pull {} --untar --untardir vendor/{repository}", self.address)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn keys_tell_the_chart_and_the_path_decides_between_equals() {
        let guess = |values, path| PublicChart::guess(&values, path).iter().map(|chart| chart.id).collect::<Vec<_>>();
        assert_eq!(guess(json!({"architecture": "standalone", "master": {}}), "valkey.yaml"), ["bitnami/redis"]);
        assert_eq!(guess(json!({"cluster": {"nodes": 6}, "redis": {}}), "a.yaml"), ["bitnami/redis-cluster"]);
        assert_eq!(guess(json!({"commonConfiguration": ""}), "a.yaml"), ["bitnami/redis", "bitnami/valkey"]);
        assert_eq!(guess(json!({"commonConfiguration": ""}), "valkey.yaml"), ["bitnami/valkey"]);
    }
}
