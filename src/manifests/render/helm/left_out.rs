//! Handles chart dependencies that would need a download. An empty chart replaces each of them, so that Helm can render
//! the rest.

use serde_json::{Value, json};

use crate::manifests::render::sources::signs::RedisLikelihood;

/// The prefix of the comment that an empty chart prints in place of a missing dependency.
const OMITTED_COMMENT_PREFIX: &str = "# plimsoll left out: ";

/// A chart dependency that the values enable, but that was not available locally.
pub(crate) struct OmittedDependency {
    /// The chart's name and version.
    pub(crate) title: String,
    pub(crate) redis_evidence: RedisLikelihood,
}

impl OmittedDependency {
    /// Returns the paths and contents of an empty chart that replaces a dependency. Helm still evaluates whether the
    /// dependency is enabled, and merges its values.
    pub(crate) fn build_empty_chart_files(name: &str, title: &str) -> [(&'static str, String); 2] {
        let chart = json!({"apiVersion": "v2", "name": name, "version": "0.0.0", "description": title});
        let template = format!("{OMITTED_COMMENT_PREFIX}{{{{ toJson (list .Chart.Description .Values) }}}}\n");
        [("Chart.yaml", chart.to_string()), ("templates/left-out.yaml", template)]
    }

    /// Lists the dependencies that were omitted from a rendering. The dependency most likely to run Redis comes first.
    pub(crate) fn list_in_rendering(rendering: &str) -> Vec<Self> {
        let mut dependencies = Vec::new();
        for comment in rendering.lines().filter_map(|line| line.strip_prefix(OMITTED_COMMENT_PREFIX)) {
            let Ok((title, mut values)) = serde_json::from_str::<(String, Value)>(comment) else { continue };
            if let Some(fields) = values.as_object_mut() {
                fields.remove("global");
            }
            dependencies.push(Self {
                redis_evidence: RedisLikelihood::from_chart_or_image_name(&title)
                    .max(RedisLikelihood::from_chart_values(&values)),
                title,
            });
        }
        dependencies.sort_by_key(|dependency| std::cmp::Reverse(dependency.redis_evidence));
        dependencies
    }
}
