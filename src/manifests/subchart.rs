//! Finds the subchart from which Helm rendered an object. In the release's values, a subchart's values are nested under
//! the subchart's name.

use serde_json::Value;

use super::document::ManifestDocument;
use super::set::ManifestSet;
use crate::workload::ParentChart;

/// The Helm chart that rendered an object.
#[derive(Default)]
pub(super) struct RenderedChart {
    /// The parent chart; `None` unless the object comes from a subchart.
    pub(super) parent: Option<ParentChart>,
    /// The merged Helm values of the whole release; `None` unless the object comes from a Helm chart.
    pub(super) values: Option<Value>,
    pub(super) unread_keys: Vec<&'static str>,
    /// The `assuming …` clause that is added to each finding; `None` if the rendering needed no assumptions.
    pub(super) assuming: Option<String>,
}

/// The top-level keys under which users commonly write the values of a Redis server.
const SERVER_KEYS: [&str; 10] = [
    "redis",
    "valkey",
    "keydb",
    "redis-cluster",
    "valkey-cluster",
    "redis-ha",
    "redisCluster",
    "cache",
    "master",
    "primary",
];

impl ManifestSet {
    /// Lists the common values keys for Redis that the chart probably ignores, because no subchart and no workload
    /// template in this rendering is named after them.
    pub(crate) fn list_redis_values_keys_ignored_by_chart(&self) -> Vec<&'static str> {
        let mut unread = SERVER_KEYS.to_vec();
        for template in self.redis_candidates_by_template().keys().flatten() {
            let path = template.split_once('/').map_or("", |(_, path)| path);
            match list_subcharts_in_template_path(template).first() {
                Some(subchart) => unread.retain(|key| key != subchart),
                None => unread.retain(|key| !path.contains(key)),
            }
        }
        unread
    }
}

impl ManifestDocument {
    /// Returns the chart or subchart that rendered this document. `values` are the merged values of the release.
    pub(super) fn describe_chart_that_rendered_it(
        &self,
        values: Option<Value>,
        unread_keys: Vec<&'static str>,
    ) -> RenderedChart {
        let template = self.find_helm_template_path().unwrap_or_default();
        let subcharts = list_subcharts_in_template_path(&template);
        if subcharts.is_empty() {
            return RenderedChart { parent: None, values, unread_keys, assuming: None };
        }
        let name = template.split('/').next().unwrap_or_default().to_owned();
        RenderedChart {
            parent: Some(ParentChart { name, prefix: subcharts.join(".") + "." }),
            values,
            unread_keys,
            assuming: None,
        }
    }
}

/// Lists the names or aliases of the subcharts in a template's path, the outermost first.
pub(crate) fn list_subcharts_in_template_path(template_path: &str) -> Vec<&str> {
    let (mut subcharts, mut folders) = (Vec::new(), template_path.split('/').skip(1));
    while folders.next() == Some("charts") {
        subcharts.extend(folders.next());
    }
    subcharts
}
