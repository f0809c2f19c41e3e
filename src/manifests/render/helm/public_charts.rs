//! Recognises public charts: their copies in a repository, and their values by the keys.

use serde_json::Value;

use super::chart::Chart;
use crate::manifests::render::trace::layer::Layer;

/// The names of folders that hold copies of other people's code.
pub(crate) const VENDOR_FOLDERS: [&str; 5] = ["vendor", "vendored", "third_party", "third-party", "upstream"];
/// Parts of the addresses that public charts with a Redis give for themselves.
const PUBLISHERS: [&str; 11] = [
    "argoproj/argo-helm",
    "bitnami",
    "cloudpirates",
    "dandydeveloper",
    "dragonflydb",
    "enapter",
    "goharbor",
    "groundhog2k",
    "opstree",
    "ot-container-kit",
    "valkey-io",
];

/// A public chart of a server.
#[derive(Debug)]
pub(crate) struct PublicChart {
    /// Its publisher and its name.
    pub(crate) id: &'static str,
    /// The arguments by which Helm finds it.
    address: &'static str,
    /// The values that tell it from some of the others.
    keys: &'static [&'static str],
}

impl PublicChart {
    pub(crate) const ALL: &[Self] = &[
        Self {
            id: "bitnami/redis",
            address: "oci://registry-1.docker.io/bitnamicharts/redis",
            keys: &[
                "/architecture",
                "/master",
                "/commonConfiguration",
                "/replica/replicaCount",
                "/replica/resources",
                "/sentinel/masterSet",
            ],
        },
        Self {
            id: "bitnami/valkey",
            address: "oci://registry-1.docker.io/bitnamicharts/valkey",
            keys: &[
                "/architecture",
                "/primary",
                "/commonConfiguration",
                "/replica/replicaCount",
                "/replica/resources",
                "/sentinel/primarySet",
            ],
        },
        Self {
            id: "bitnami/redis-cluster",
            address: "oci://registry-1.docker.io/bitnamicharts/redis-cluster",
            keys: &["/cluster/nodes", "/usePassword", "/password", "/persistence", "/redis"],
        },
        Self {
            id: "bitnami/valkey-cluster",
            address: "oci://registry-1.docker.io/bitnamicharts/valkey-cluster",
            keys: &["/cluster/nodes", "/usePassword", "/password", "/persistence", "/valkey"],
        },
        Self {
            id: "cloudpirates/redis",
            address: "oci://registry-1.docker.io/cloudpirates/redis",
            keys: &[
                "/architecture",
                "/replicaCount",
                "/resources",
                "/persistence",
                "/config/content",
                "/extraConfig",
                "/clusterReplicaCount",
            ],
        },
        Self {
            id: "cloudpirates/valkey",
            address: "oci://registry-1.docker.io/cloudpirates/valkey",
            keys: &[
                "/architecture",
                "/replicaCount",
                "/resources",
                "/persistence",
                "/config/maxMemory",
                "/config/maxMemoryPolicy",
                "/config/extraConfig",
            ],
        },
        Self {
            id: "valkey/valkey",
            address: "valkey --repo https://valkey-io.github.io/valkey-helm",
            keys: &["/resources", "/dataStorage", "/valkeyConfig", "/auth/aclUsers", "/replica/enabled"],
        },
        Self {
            id: "groundhog2k/redis",
            address: "redis --repo https://groundhog2k.github.io/helm-charts",
            keys: &["/haMode", "/storage/requestedSize", "/redisConfig"],
        },
        Self {
            id: "groundhog2k/valkey",
            address: "valkey --repo https://groundhog2k.github.io/helm-charts",
            keys: &["/haMode", "/storage/requestedSize", "/valkeyConfig"],
        },
        Self {
            id: "dandydev/redis-ha",
            address: "redis-ha --repo https://dandydeveloper.github.io/charts",
            keys: &[
                "/replicas",
                "/haproxy",
                "/hardAntiAffinity",
                "/persistentVolume",
                "/redis",
                "/redis/config",
                "/redis/masterGroupName",
            ],
        },
    ];

    /// Lists the charts that have most keys of these values. A name in the file's path decides between equals.
    pub(in crate::manifests::render) fn guess(values: &Value, path: &str) -> Vec<&'static Self> {
        let rank = |chart: &Self| {
            let keys = chart.keys.iter().filter(|key| values.pointer(key).is_some()).count();
            (keys, chart.id.split('/').any(|name| path.contains(name)))
        };
        let best = Self::ALL.iter().map(rank).max();
        Self::ALL.iter().filter(|chart| Some(rank(chart)) == best).collect()
    }

    /// Returns the folder into which [`Self::pull_command`] unpacks it.
    pub(crate) fn folder(&self) -> String {
        format!("vendor/{}", self.id)
    }

    pub(crate) fn pull_command(&self) -> String {
        let publisher = self.id.split('/').next().unwrap_or_default();
        format!("helm pull {} --untar --untardir vendor/{publisher}", self.address)
    }
}

/// Returns true if a chart of the repository is somebody else's.
pub(crate) fn is_copy(chart: &Chart) -> bool {
    if chart.folder.name.iter().any(|folder| VENDOR_FOLDERS.iter().any(|vendor| folder == *vendor)) {
        return true;
    }
    let Some(fields) = Layer::of_file(&chart.file()).pop() else { return false };
    // A wrapper may name the home of the chart that it wraps.
    let is_wrapper = chart.folder.join("templates").is_none()
        || fields.items("dependencies").iter().any(|dependency| chart.name.contains(&dependency.text("name")));
    let addresses = ["home", "sources", "maintainers"].map(|key| fields.value[key].to_string()).concat();
    !is_wrapper && PUBLISHERS.iter().any(|publisher| addresses.to_ascii_lowercase().contains(publisher))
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
