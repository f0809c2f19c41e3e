//! Finds charts without a workload: by their ids, their publishers, or the keys of a values file.

use serde_json::Value;

use super::directives::find;
use super::keys::{Chart, Section, Selector};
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

    /// Lists the charts that `init` offers, the usual ones first.
    pub(crate) fn list_public() -> Vec<&'static Self> {
        let mut charts = Self::list();
        charts.retain(|chart| !chart.telling_keys.is_empty());
        let rank = |chart: &Self| USUAL_PUBLISHERS.iter().position(|usual| chart.publisher == Some(usual));
        charts.sort_by_key(|chart| rank(chart).unwrap_or(usize::MAX));
        charts
    }

    /// Returns true if these values can only be those of a server's chart.
    pub(crate) fn has_sure_keys(values: &Value) -> bool {
        let mut sets = CHARTS.iter().flat_map(|chart| chart.sure_keys);
        sets.any(|keys| keys.split(' ').all(|key| find(values, key).is_some()))
    }

    /// Lists the charts that have most keys of these values. A name in the file's path decides between equals.
    pub(crate) fn guess(values: &Value, path: &str) -> Vec<&'static Self> {
        let rank = |chart: &Self| {
            let keys = chart.telling_keys.split(' ').filter(|key| find(values, key).is_some()).count();
            (keys, path.contains(chart.repository.0) || path.contains(chart.name))
        };
        let mut charts = Self::list_public();
        let best = charts.iter().map(|chart| rank(chart)).max();
        charts.retain(|chart| Some(rank(chart)) == best);
        charts
    }

    /// Returns the name by which `init` knows it, such as `bitnami/redis`.
    pub(crate) fn public_name(&self) -> String {
        format!("{}/{}", self.repository.0, self.name)
    }

    /// Returns the folder into which [`Self::pull_command`] unpacks it.
    pub(crate) fn folder(&self) -> String {
        format!("vendor/{}", self.public_name())
    }

    pub(crate) fn pull_command(&self) -> String {
        let (repository, address) = self.repository;
        let name = self.name;
        let source =
            if address.starts_with("oci:") { format!("{address}/{name}") } else { format!("{name} --repo {address}") };
        format!("helm pull {source} --untar --untardir vendor/{repository}")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn keys_tell_the_chart_and_the_path_decides_between_equals() {
        let guess = |values, path| Chart::guess(&values, path).iter().map(|it| it.public_name()).collect::<Vec<_>>();
        assert_eq!(guess(json!({"architecture": "standalone", "master": {}}), "valkey.yaml"), ["bitnami/redis"]);
        assert_eq!(guess(json!({"cluster": {"nodes": 6}, "redis": {}}), "a.yaml"), ["bitnami/redis-cluster"]);
        assert_eq!(guess(json!({"commonConfiguration": ""}), "a.yaml"), ["bitnami/redis", "bitnami/valkey"]);
        assert_eq!(guess(json!({"commonConfiguration": ""}), "valkey.yaml"), ["bitnami/valkey"]);
    }

    #[test]
    fn the_pull_command_follows_the_kind_of_repository() {
        let commands: Vec<String> = Chart::list_public().iter().map(|chart| chart.pull_command()).collect();
        assert_eq!(
            commands[0],
            "helm pull oci://registry-1.docker.io/bitnamicharts/redis --untar --untardir vendor/bitnami"
        );
        assert_eq!(
            commands[6],
            "helm pull valkey --repo https://valkey-io.github.io/valkey-helm --untar --untardir vendor/valkey"
        );
    }
}
