//! Finds the part of a release's values that a rendered workload gets, and the parts that reach no workload.

use serde_json::Value;

use crate::kubernetes::string_in_map;
use crate::manifests::document::Document;
use crate::manifests::render::sources::bundled::name_chart;
use crate::manifests::render::sources::signs::{has_address, is_turned_off};
use crate::manifests::set::ManifestSet;
use crate::manifests::subchart::list_subcharts;
use crate::workload::{RenderingFacts, UserReleaseValues};

/// The keys under which users commonly write the values for a Redis subchart.
const SERVER_CHARTS: [&str; 7] =
    ["redis", "valkey", "keydb", "redis-cluster", "valkey-cluster", "redis-ha", "redisCluster"];

impl ManifestSet {
    /// Returns the facts about this rendering that the rules need for `workload`, including the Helm values of its
    /// release.
    pub(in crate::manifests) fn describe_rendering(&self, workload: &Document) -> RenderingFacts {
        RenderingFacts { values: self.read_release_values(workload), ..self.facts.clone() }
    }

    fn read_release_values(&self, workload: &Document) -> Option<UserReleaseValues> {
        let origin = self.origin()?.of(workload);
        let label = read_chart_label(workload.value())?;
        let template = workload.find_template();
        let archive = format!("{label}.tgz");
        let subcharts = match &template {
            Some(template) => list_subcharts(template),
            // The template is unknown after a post-renderer, which drops Helm's `# Source:` comments.
            None if name_chart(&archive) == origin.chart_name => Vec::new(),
            None => vec![name_chart(&archive)],
        };
        // If the top chart is the Redis chart itself, its default values are skipped, because the user did not choose
        // them.
        let values = if subcharts.is_empty() { origin.merge_given_values()? } else { origin.merge_values()? };
        Some(UserReleaseValues {
            prefix: to_prefix(&subcharts),
            stray_prefixes: if template.is_some() { self.list_stray_prefixes(&values, &subcharts) } else { Vec::new() },
            makes_secret: self.of_kind("Secret").any(|secret| read_chart_label(secret) == Some(label)),
            values,
        })
    }

    /// Lists the value prefixes, such as `redis.`, that are named like a Redis chart but configure no workload. Only
    /// the siblings of the workload's subchart and of its parents are checked.
    fn list_stray_prefixes(&self, values: &Value, subcharts: &[&str]) -> Vec<String> {
        let mut prefixes = Vec::new();
        for depth in 0..subcharts.len().max(1) {
            let parents = subcharts.get(..depth).unwrap_or_default();
            for name in SERVER_CHARTS {
                let section = &parents.iter().fold(values, |values, key| &values[key])[name];
                let is_for_server = section.is_object() && !is_turned_off(section) && !has_address(section);
                if is_for_server
                    && (subcharts.is_empty() || !self.candidates().any(|workload| is_made_by(workload, parents, name)))
                {
                    prefixes.push(format!("{}{name}.", to_prefix(parents)));
                }
            }
        }
        // If the chart only wraps the Redis chart, the user also means the top-level values for Redis.
        let mut templates = self.candidates().filter_map(Document::find_template);
        if !subcharts.is_empty() && templates.all(|template| list_subcharts(&template) == subcharts) {
            prefixes.push(String::new());
        }
        prefixes
    }
}

/// Returns true if a workload comes from the subchart `name` below the chart path `parents`, or comes from that parent
/// chart and has `name` in its own or its template's name.
fn is_made_by(workload: &Document, parents: &[&str], name: &str) -> bool {
    let template = workload.find_template().unwrap_or_default();
    match list_subcharts(&template).strip_prefix(parents) {
        Some([subchart, ..]) => *subchart == name,
        Some([]) => template.contains(name) || workload.name.name.contains(name),
        None => false,
    }
}

fn read_chart_label(object: &Value) -> Option<&str> {
    ["helm.sh/chart", "chart"].iter().find_map(|key| string_in_map(object, "/metadata/labels", key))
}

fn to_prefix(subcharts: &[&str]) -> String {
    subcharts.iter().flat_map(|name| [name, "."]).collect()
}
