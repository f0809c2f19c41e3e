//! Finds Helm values under keys that only another chart, version or architecture reads. Helm ignores them silently.

use serde_json::Value;

use super::ChartRelease;
use super::directives::find_by_dotted_key;
use super::keys::{ChartSection, SectionSelector};
use crate::kubernetes::scalar_to_string;

/// The prefixes under which various charts keep the Helm values of a server.
pub(super) const SECTION_PREFIXES: [&str; 7] = ["", "master.", "primary.", "replica.", "slave.", "redis.", "valkey."];
/// The Helm values keys, relative to a server's prefix, that accept directives in some chart.
pub(super) const DIRECTIVE_KEYS: [&str; 9] = [
    "configuration",
    "commonConfiguration",
    "configmap",
    "config",
    "extraConfig",
    "redisConfig",
    "valkeyConfig",
    "extraFlags",
    "extraArgs",
];

/// A `resources` or `resourcesPreset` value that the user set under a Helm key that the chart ignores. `key` and
/// `correct_key` are dotted paths from the root of the release's values.
pub(crate) struct IgnoredResources {
    pub(crate) key: String,
    /// The Helm values key that the user should have set, from which the chart reads `resources` or `resourcesPreset`.
    pub(crate) correct_key: String,
    /// True if `key` is outside the part of the Helm values that the server's chart receives, so that its sibling keys
    /// are ignored too.
    pub(crate) is_outside_chart_prefix: bool,
}

impl ChartRelease {
    /// Finds resources or a `resourcesPreset` under a Helm key that the chart ignores; `None` if there are none, or if
    /// the correct key sets memory. `chart_prefix` is the key prefix of the chart, such as `valkey.`.
    /// `top_keys_rendering_no_workload` are the top-level keys from which no workload is rendered.
    pub(crate) fn find_resources_under_key_the_chart_ignores(
        self,
        values: &Value,
        chart_prefix: &str,
        top_keys_rendering_no_workload: &[&str],
    ) -> Option<IgnoredResources> {
        if !self.is_redis_chart_rather_than_application_chart()
            || sets_memory_limit_or_request(values, &format!("{chart_prefix}{}", self.server.resources))
        {
            return None;
        }
        let has_default_preset = self.chart.has_presets
            && !sets_non_default_resources_preset(values, &format!("{chart_prefix}{}", self.server.resources));
        let enabled = top_keys_rendering_no_workload.iter().filter(|top| values[**top]["enabled"] != false);
        for start in std::iter::once(chart_prefix.to_owned()).chain(enabled.map(|top| format!("{top}."))) {
            for section in SECTION_PREFIXES {
                let ending = format!("{section}resources");
                let key = format!("{start}{ending}");
                if self
                    .list_values_sections_the_release_reads()
                    .iter()
                    .any(|section_keys| key.strip_prefix(chart_prefix) == Some(section_keys.resources))
                {
                    continue;
                }
                let suffix = if sets_memory_limit_or_request(values, &key) {
                    ""
                } else if has_default_preset && sets_non_default_resources_preset(values, &key) {
                    "Preset"
                } else {
                    continue;
                };
                let meant = self
                    .list_values_sections_the_release_reads()
                    .iter()
                    .find(|section_keys| section_keys.resources == ending)
                    .unwrap_or(self.server);
                let home = format!("{chart_prefix}{}{suffix}", meant.resources);
                return Some(IgnoredResources {
                    key: key + suffix,
                    correct_key: home,
                    is_outside_chart_prefix: start != chart_prefix,
                });
            }
        }
        None
    }

    /// Returns a key in `values` under which the user set `directive`, but which the chart ignores; `None` if none is
    /// found.
    pub(crate) fn find_ignored_key_setting_directive(self, values: &Value, directive: &str) -> Option<String> {
        if !self.is_redis_chart_rather_than_application_chart() {
            return None;
        }
        for section in SECTION_PREFIXES {
            for ending in DIRECTIVE_KEYS.into_iter().chain([directive]) {
                let key = format!("{section}{ending}");
                let is_set = find_by_dotted_key(values, &key).is_some_and(|value| {
                    ending == directive || find_first_argument_of_directive(value, directive).is_some()
                });
                if is_set
                    && !self
                        .list_values_sections_the_release_reads()
                        .iter()
                        .any(|section_keys| reads_directives_from_key(section_keys, &key))
                {
                    return Some(key);
                }
            }
        }
        None
    }

    /// Returns true if the chart installs only Redis, Valkey or `KeyDB`. In an application's chart, keys such as
    /// `resources` configure the application.
    pub(crate) fn is_redis_chart_rather_than_application_chart(self) -> bool {
        ["redis", "valkey", "keydb"].iter().any(|product| self.chart.name.starts_with(product))
    }

    /// Lists the sections of the Helm values, such as `master` and `replica`, that the release may read. With Sentinel,
    /// Bitnami's charts read only one section.
    pub(super) fn list_values_sections_the_release_reads(self) -> &'static [ChartSection] {
        match self.server.selector {
            SectionSelector::Component("node") => std::slice::from_ref(self.server),
            _ => self.chart.servers,
        }
    }
}

pub(super) fn sets_memory_limit_or_request(values: &Value, resources_key: &str) -> bool {
    ["limits", "requests"]
        .iter()
        .any(|kind| find_by_dotted_key(values, &format!("{resources_key}.{kind}.memory")).is_some())
}

/// Returns true if the user chose a `resourcesPreset` next to `resources_key`. `nano` is the charts' default, so it
/// does not count.
pub(super) fn sets_non_default_resources_preset(values: &Value, resources_key: &str) -> bool {
    find_by_dotted_key(values, &format!("{resources_key}Preset"))
        .and_then(Value::as_str)
        .is_some_and(|name| !["", "none", "nano"].contains(&name))
}

/// Returns the first argument of a directive in a Helm value, which may be a map, redis.conf lines or command-line
/// options.
pub(super) fn find_first_argument_of_directive(helm_value: &Value, directive: &str) -> Option<String> {
    match helm_value {
        Value::Object(map) => map.get(directive).map(|argument| scalar_to_string(argument).trim().to_owned()),
        Value::Array(items) => items.iter().rev().find_map(|item| find_first_argument_of_directive(item, directive)),
        _ => scalar_to_string(helm_value).lines().rev().find_map(|line| {
            let mut words = line.trim().trim_start_matches("--").split_whitespace();
            if words.next() == Some(directive) { Some(words.next().unwrap_or_default().to_owned()) } else { None }
        }),
    }
}

pub(super) fn reads_directives_from_key(section: &ChartSection, key: &str) -> bool {
    [section.shared_lines, section.later_lines, section.options].contains(&Some(key))
        || section.directives.is_some_and(|keys| {
            keys.values_key_for_directive("").split('.').take(key.split('.').count()).eq(key.split('.'))
        })
}
