//! Values that users write where another chart, version or architecture takes them. Helm ignores these without a word.

use serde_json::Value;

use super::ChartRelease;
use super::directives::find;
use super::keys::{Section, Selector};
use crate::kubernetes::plain;

/// The prefixes below which charts keep the keys of a server.
pub(super) const SECTIONS: [&str; 7] = ["", "master.", "primary.", "replica.", "slave.", "redis.", "valkey."];
/// The keys below them that take directives in some chart.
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

/// A size that the user wrote under a key without effect. Both keys start at the top of the release's values.
pub(crate) struct IgnoredSize {
    pub(crate) key: String,
    /// The key that the chart reads.
    pub(crate) home: String,
    /// True if `key` lies outside the chart's own values, so that its neighbours are ignored too.
    pub(crate) is_stray: bool,
}

impl ChartRelease {
    /// Finds the user's resources or preset under a key without effect, while the server has the chart's default size.
    /// `prefix` leads to the chart's own values, as `valkey.` does. `unread` are the top keys that no workload is made from.
    pub(crate) fn find_ignored_size(self, values: &Value, prefix: &str, unread: &[&str]) -> Option<IgnoredSize> {
        if !self.installs_only_servers() || has_memory(values, &format!("{prefix}{}", self.server.resources)) {
            return None;
        }
        let has_default_preset =
            self.chart.has_presets && !has_preset(values, &format!("{prefix}{}", self.server.resources));
        let enabled = unread.iter().filter(|top| values[**top]["enabled"] != false);
        for start in std::iter::once(prefix.to_owned()).chain(enabled.map(|top| format!("{top}."))) {
            for section in SECTIONS {
                let ending = format!("{section}resources");
                let key = format!("{start}{ending}");
                if self.list_sections().iter().any(|read| key.strip_prefix(prefix) == Some(read.resources)) {
                    continue;
                }
                let suffix = if has_memory(values, &key) {
                    ""
                } else if has_default_preset && has_preset(values, &key) {
                    "Preset"
                } else {
                    continue;
                };
                let meant = self.list_sections().iter().find(|read| read.resources == ending).unwrap_or(self.server);
                let home = format!("{prefix}{}{suffix}", meant.resources);
                return Some(IgnoredSize { key: key + suffix, home, is_stray: start != prefix });
            }
        }
        None
    }

    /// Finds a key that sets a directive without effect.
    pub(crate) fn find_ignored_directive(self, values: &Value, name: &str) -> Option<String> {
        if !self.installs_only_servers() {
            return None;
        }
        for section in SECTIONS {
            for ending in DIRECTIVE_KEYS.into_iter().chain([name]) {
                let key = format!("{section}{ending}");
                let is_set =
                    find(values, &key).is_some_and(|value| ending == name || find_directive(value, name).is_some());
                if is_set && !self.list_sections().iter().any(|read| takes_directives(read, &key)) {
                    return Some(key);
                }
            }
        }
        None
    }

    /// In the chart of an application, the same keys are the application's.
    pub(crate) fn installs_only_servers(self) -> bool {
        ["redis", "valkey", "keydb"].iter().any(|product| self.chart.name.starts_with(product))
    }

    /// Lists the sections that the release may read. With Sentinel, Bitnami's charts read only one.
    pub(super) fn list_sections(self) -> &'static [Section] {
        match self.server.selector {
            Selector::Component("node") => std::slice::from_ref(self.server),
            _ => self.chart.servers,
        }
    }
}

pub(super) fn has_memory(values: &Value, key: &str) -> bool {
    ["limits", "requests"].iter().any(|kind| find(values, &format!("{key}.{kind}.memory")).is_some())
}

/// Returns true if the preset beside these resources is a size that the user chose. `nano` is the charts' default.
pub(super) fn has_preset(values: &Value, resources: &str) -> bool {
    find(values, &format!("{resources}Preset"))
        .and_then(Value::as_str)
        .is_some_and(|name| !["", "none", "nano"].contains(&name))
}

/// Returns the first argument of a directive in a map, in lines or in options.
pub(super) fn find_directive(value: &Value, name: &str) -> Option<String> {
    match value {
        Value::Object(map) => map.get(name).map(|argument| plain(argument).trim().to_owned()),
        Value::Array(items) => items.iter().rev().find_map(|item| find_directive(item, name)),
        _ => plain(value).lines().rev().find_map(|line| {
            let mut words = line.trim().trim_start_matches("--").split_whitespace();
            if words.next() == Some(name) { Some(words.next().unwrap_or_default().to_owned()) } else { None }
        }),
    }
}

pub(super) fn takes_directives(section: &Section, key: &str) -> bool {
    [section.shared_lines, section.later_lines, section.options].contains(&Some(key))
        || section
            .directives
            .is_some_and(|keys| keys.key("").split('.').take(key.split('.').count()).eq(key.split('.')))
}
