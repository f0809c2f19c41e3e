//! Finds known Helm charts without a rendered workload: by id, by publisher, or by the keys of a values file.

use serde_json::Value;

use super::directives::find_by_dotted_key;
use super::keys::{ChartSection, KnownChart, SectionSelector};
use super::table::{CHARTS, USUAL_PUBLISHERS};
use crate::workload::topology::Topology;

impl KnownChart {
    /// Lists the newest version of each chart.
    pub(crate) fn list_newest_version_of_each_chart() -> Vec<&'static Self> {
        let mut charts: Vec<&Self> = CHARTS.iter().collect();
        charts.dedup_by_key(|chart| chart.id);
        charts
    }

    /// Returns true if the URLs from a Chart.yaml contain the publisher of a known chart.
    pub(crate) fn mentions_known_publisher(chart_urls: &str) -> bool {
        CHARTS.iter().filter_map(|chart| chart.publisher).any(|publisher| chart_urls.contains(publisher))
    }

    /// Lists the sections of the Helm values for the servers that the chart renders in `topology`.
    pub(crate) fn list_server_sections_for_topology(&self, topology: Topology) -> impl Iterator<Item = &ChartSection> {
        self.servers.iter().filter(move |section| match section.selector {
            SectionSelector::Component("master" | "primary") => topology != Topology::Sentinel,
            SectionSelector::Component("replica") | SectionSelector::Kind("StatefulSet") => {
                topology == Topology::Replication
            }
            SectionSelector::Component("node") => topology == Topology::Sentinel,
            SectionSelector::Kind(_) => topology == Topology::Standalone,
            _ => true,
        })
    }

    /// Lists the charts that `plimsoll init` offers, with those of the most common publishers first.
    pub(crate) fn list_offered_by_init_command() -> Vec<&'static Self> {
        let mut charts = Self::list_newest_version_of_each_chart();
        charts.retain(|chart| !chart.distinguishing_keys.is_empty());
        let rank = |chart: &Self| USUAL_PUBLISHERS.iter().position(|usual| chart.publisher == Some(usual));
        charts.sort_by_key(|chart| rank(chart).unwrap_or(usize::MAX));
        charts
    }

    /// Returns true if the Helm values contain keys that only a Redis chart has.
    pub(crate) fn values_have_keys_unique_to_redis_charts(values: &Value) -> bool {
        let mut sets = CHARTS.iter().flat_map(|chart| chart.conclusive_key_sets);
        sets.any(|keys| keys.split(' ').all(|key| find_by_dotted_key(values, key).is_some()))
    }

    /// Lists the charts that a Helm values file is most likely for: those with the most distinguishing keys in
    /// `values`. A chart or repository name in `file_path` breaks ties.
    pub(crate) fn list_best_matches_for_values_file(values: &Value, file_path: &str) -> Vec<&'static Self> {
        let rank = |chart: &Self| {
            let keys =
                chart.distinguishing_keys.split(' ').filter(|key| find_by_dotted_key(values, key).is_some()).count();
            (keys, file_path.contains(chart.repository.0) || file_path.contains(chart.name))
        };
        let mut charts = Self::list_offered_by_init_command();
        let best = charts.iter().map(|chart| rank(chart)).max();
        charts.retain(|chart| Some(rank(chart)) == best);
        charts
    }

    /// Returns the chart's name as `plimsoll init` shows it, such as `bitnami/redis`.
    pub(crate) fn name_with_repository(&self) -> String {
        format!("{}/{}", self.repository.0, self.name)
    }

    /// Returns the folder into which the command from [`Self::format_helm_pull_command`] unpacks the chart.
    pub(crate) fn vendored_folder_path(&self) -> String {
        format!("vendor/{}", self.name_with_repository())
    }

    pub(crate) fn format_helm_pull_command(&self) -> String {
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
    fn guesses_the_chart_by_keys_and_breaks_ties_by_path() {
        let guess = |values, path| {
            KnownChart::list_best_matches_for_values_file(&values, path)
                .iter()
                .map(|chart| chart.name_with_repository())
                .collect::<Vec<_>>()
        };
        assert_eq!(guess(json!({"architecture": "standalone", "master": {}}), "valkey.yaml"), ["bitnami/redis"]);
        assert_eq!(guess(json!({"cluster": {"nodes": 6}, "redis": {}}), "a.yaml"), ["bitnami/redis-cluster"]);
        assert_eq!(guess(json!({"commonConfiguration": ""}), "a.yaml"), ["bitnami/redis", "bitnami/valkey"]);
        assert_eq!(guess(json!({"commonConfiguration": ""}), "valkey.yaml"), ["bitnami/valkey"]);
    }

    #[test]
    fn formats_the_pull_command_for_oci_and_http_repositories() {
        let commands: Vec<String> =
            KnownChart::list_offered_by_init_command().iter().map(|chart| chart.format_helm_pull_command()).collect();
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
