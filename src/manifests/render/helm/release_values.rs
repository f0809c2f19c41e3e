//! Finds the part of a release's values that a rendered workload gets, and the parts that reach no workload.

use serde_json::Value;

use crate::kubernetes::string_in_map;
use crate::manifests::document::ManifestDocument;
use crate::manifests::render::sources::bundled::parse_chart_name;
use crate::manifests::render::sources::signs::{has_nonempty_host_or_url_key, is_redis_section_disabled};
use crate::manifests::set::ManifestSet;
use crate::manifests::subchart::list_subcharts_in_template_path;
use crate::workload::{RenderingFacts, UserReleaseValues};

/// The keys under which users commonly write the values for a Redis subchart.
const SERVER_CHARTS: [&str; 7] =
    ["redis", "valkey", "keydb", "redis-cluster", "valkey-cluster", "redis-ha", "redisCluster"];

impl ManifestSet {
    /// Returns the facts about this rendering that the rules need for `workload`, including its release's Helm values.
    pub(in crate::manifests) fn collect_rendering_facts(&self, workload: &ManifestDocument) -> RenderingFacts {
        RenderingFacts { values: self.read_helm_values_for_workload(workload), ..self.facts.clone() }
    }

    fn read_helm_values_for_workload(&self, workload: &ManifestDocument) -> Option<UserReleaseValues> {
        let origin = self.origin()?.origin_for_document(workload);
        let label = read_helm_chart_label(workload.load_object())?;
        let template = workload.find_helm_template_path();
        let archive = format!("{label}.tgz");
        let subcharts = match &template {
            Some(template) => list_subcharts_in_template_path(template),
            // The template is unknown after a post-renderer, which drops Helm's `# Source:` comments.
            None if parse_chart_name(&archive) == origin.chart_name => Vec::new(),
            None => vec![parse_chart_name(&archive)],
        };
        // If the top chart is the Redis chart itself, its default values are skipped, because the user did not choose
        // them.
        let values =
            if subcharts.is_empty() { origin.merge_values_without_defaults()? } else { origin.merge_chart_values()? };
        Some(UserReleaseValues {
            prefix: subchart_names_to_values_prefix(&subcharts),
            stray_prefixes: if template.is_some() {
                self.list_unused_redis_value_prefixes(&values, &subcharts)
            } else {
                Vec::new()
            },
            makes_secret: self.objects_of_kind("Secret").any(|secret| read_helm_chart_label(secret) == Some(label)),
            values,
        })
    }

    /// Lists the value prefixes, such as `redis.`, that are named like a Redis chart but configure no workload. Only
    /// the siblings of the workload's subchart and of its parents are checked.
    fn list_unused_redis_value_prefixes(&self, values: &Value, subcharts: &[&str]) -> Vec<String> {
        let mut prefixes = Vec::new();
        for depth in 0..subcharts.len().max(1) {
            let parents = subcharts.get(..depth).unwrap_or_default();
            for name in SERVER_CHARTS {
                let section = &parents.iter().fold(values, |values, key| &values[key])[name];
                let is_for_server = section.is_object()
                    && !is_redis_section_disabled(section)
                    && !has_nonempty_host_or_url_key(section);
                if is_for_server && (subcharts.is_empty() || !self.has_workload_for_subchart(parents, name)) {
                    prefixes.push(format!("{}{name}.", subchart_names_to_values_prefix(parents)));
                }
            }
        }
        // If all Redis workloads come from this subchart, the chart is only a wrapper, and top-level values were
        // probably meant for Redis too.
        let mut templates = self.redis_candidates_by_template().keys().flatten();
        if !subcharts.is_empty() && templates.all(|template| list_subcharts_in_template_path(template) == subcharts) {
            prefixes.push(String::new());
        }
        prefixes
    }

    /// Returns true if a workload comes from the subchart `name` below the chart path `parents`, or comes from that
    /// parent chart and has `name` in its own or its template's name.
    fn has_workload_for_subchart(&self, parents: &[&str], name: &str) -> bool {
        self.redis_candidates_by_template().iter().any(|(template, workloads)| {
            let template = template.as_deref().unwrap_or_default();
            match list_subcharts_in_template_path(template).strip_prefix(parents) {
                Some([subchart, ..]) => *subchart == name,
                Some([]) => template.contains(name) || workloads.iter().any(|workload| workload.contains(name)),
                None => false,
            }
        })
    }
}

fn read_helm_chart_label(object: &Value) -> Option<&str> {
    ["helm.sh/chart", "chart"].iter().find_map(|key| string_in_map(object, "/metadata/labels", key))
}

fn subchart_names_to_values_prefix(subcharts: &[&str]) -> String {
    subcharts.iter().flat_map(|name| [name, "."]).collect()
}
