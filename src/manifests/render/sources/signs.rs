//! Estimates from unrendered text whether a chart or overlay contains Redis. The estimate decides what is worth
//! rendering and how serious a failure to render is. It never decides a finding.

use serde_json::Value;

use super::namesakes::{ParentKeyTracker, is_monitoring_document};
use crate::kubernetes::{ObjectRef, has_redis_keyword};

const SERVER_NAMES: [&str; 4] = ["redis", "valkey", "keydb", "dragonfly"];
/// Substrings of the names of programs that work with a Redis server but are not servers themselves.
const COMPANION_NAME_PARTS: [&str; 5] = ["operator", "exporter", "insight", "commander", "proxy"];
const SERVER_WORDS: [&str; 6] =
    ["redis-server", "redis-sentinel", "valkey-server", "keydb-server", "maxmemory", "containerport: 6379"];
/// The YAML keys whose value may be the name of a program.
const NAMING_KEYS: [&str; 7] = ["image", "repository", "name", "newname", "chart", "kind", "imagename"];
/// The keys of chart values that configure a Redis server, and not a client.
const SERVER_KEYS: [&str; 7] = ["architecture", "image", "master", "persistence", "primary", "replica", "resources"];
/// The keys of chart values that more likely configure a bundled Redis chart than a client.
const BUNDLE_KEYS: [&str; 8] =
    ["auth", "commonConfiguration", "metrics", "nodeSelector", "replicaCount", "statefulSet", "storage", "tolerations"];
/// The keys besides `enabled` that switch a chart's own Redis server on or off.
const ENABLING_KEYS: [&str; 3] = ["create", "deploy", "install"];
/// The keys of chart values that give a client the address of its server.
const ADDRESS_KEYS: [&str; 8] = ["addr", "address", "endpoint", "host", "hostname", "hosts", "uri", "url"];

/// The strength of the evidence for Redis, weakest first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RedisLikelihood {
    #[default]
    Absent,
    /// Only a comment or a port number suggests Redis. The input is worth rendering, but a failure to render is
    /// ignored.
    Faint,
    /// A value such as `redisEnabled` switches a server on.
    SwitchedOn,
    /// The chart or its values imply a Redis server.
    Implied,
    /// Redis is mentioned, as it would be by a client. A failure to render counts under `--strict`.
    Mention,
    /// The chart or its values imply a Redis server, and Redis is also mentioned as a client would mention it.
    ImpliedMention,
    /// A Redis server is likely. A failure to render fails the run.
    Server,
}

impl RedisLikelihood {
    pub(crate) fn from_text(text: &str) -> Self {
        let text = text.to_ascii_lowercase();
        if !has_redis_keyword(text.as_bytes()) && !mentions_redis_or_compatible_server(&text) {
            return Self::Absent;
        }
        let documents = text.split("\n---").filter(|document| !is_monitoring_document(document));
        documents.map(Self::from_lowercase_yaml_document).fold(Self::Faint, Self::max)
    }

    fn from_lowercase_yaml_document(document: &str) -> Self {
        let mut likelihood = Self::Faint;
        let mut parent_keys = ParentKeyTracker::new(document);
        for indented in document.lines() {
            let line = indented.split(" #").next().unwrap_or_default().trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            parent_keys.advance_to_line(indented);
            if SERVER_WORDS.iter().any(|word| line.contains(word)) || line_names_redis_server(line, &parent_keys) {
                return Self::Server;
            }
            if mentions_redis_or_compatible_server(line) {
                likelihood = Self::Mention;
            }
        }
        likelihood
    }

    /// Estimates the likelihood of Redis from the name or address of a chart or remote base.
    pub(crate) fn from_chart_or_image_name(name: &str) -> Self {
        if is_redis_server_name(&name.to_ascii_lowercase()) { Self::Server } else { Self::Absent }
    }

    /// Estimates the likelihood of Redis from chart values, which may enable a bundled Redis or give a generic chart a
    /// Redis image.
    pub(crate) fn from_chart_values(values: &Value) -> Self {
        Self::from_chart_values_recursively(values, true)
    }

    fn from_chart_values_recursively(values: &Value, is_top_level: bool) -> Self {
        let mut likelihood = Self::Absent;
        for (key, value) in values.as_object().into_iter().flatten() {
            let key = key.to_ascii_lowercase();
            let is_image =
                |image: &Value| image.as_str().is_some_and(|image| is_redis_server_name(&image.to_ascii_lowercase()));
            if matches!(key.as_str(), "image" | "repository") && is_image(value) {
                return Self::Server;
            }
            if key == "image" && is_image(&value["name"]) {
                likelihood = likelihood.max(Self::Implied);
            }
            if *value == true && ["redisenabled", "valkeyenabled"].contains(&key.as_str()) {
                likelihood = likelihood.max(Self::SwitchedOn);
            }
            let is_section = is_redis_server_name(&key) && !key.contains("external");
            if value["enabled"] == false || (is_section && is_redis_section_disabled(value)) {
                continue;
            }
            if is_section {
                likelihood = likelihood.max(Self::from_redis_values_section(value, is_top_level));
            }
            likelihood = likelihood.max(Self::from_chart_values_recursively(value, false));
        }
        values
            .as_array()
            .into_iter()
            .flatten()
            .map(|item| Self::from_chart_values_recursively(item, false))
            .fold(likelihood, Self::max)
    }

    /// Estimates the likelihood of a server from the values under a key such as `redis`, which may also configure a
    /// client.
    fn from_redis_values_section(section: &Value, is_top_level: bool) -> Self {
        // A scalar `master`, `primary` or `replica` is no evidence of a server, because clients use it for a name or an
        // address.
        let has_server_key = SERVER_KEYS.iter().any(|key| match section.get(key) {
            Some(value) if value.is_object() => !has_nonempty_host_or_url_key(value),
            Some(_) => !["master", "primary", "replica"].contains(key),
            None => false,
        });
        let is_enabled = section["enabled"] == true;
        let is_internal = ENABLING_KEYS.iter().any(|key| section[key] == true)
            || section["type"] == "internal"
            || section["internal"]["enabled"] == true;
        let is_client = has_nonempty_host_or_url_key(section) && !is_internal;
        if has_server_key || (is_enabled && !is_client) {
            Self::Server
        } else if is_enabled && is_top_level {
            Self::Mention
        } else if is_internal
            || (is_top_level && !is_client && BUNDLE_KEYS.iter().any(|key| section.get(key).is_some()))
        {
            Self::Implied
        } else {
            Self::Absent
        }
    }

    /// Raises the likelihood to at least `Implied`, for a chart that is known to bundle a Redis server.
    pub(crate) fn raise_to_implied_server(self) -> Self {
        self.max(if self >= Self::Mention { Self::ImpliedMention } else { Self::Implied })
    }

    /// Returns true if the chart or overlay probably runs a Redis server, and is not merely a client.
    pub(crate) fn is_server_likely(self) -> bool {
        matches!(self, Self::SwitchedOn | Self::Implied | Self::ImpliedMention | Self::Server)
    }
}

/// Returns true if the values under a key such as `redis` disable the chart's own server.
pub(crate) fn is_redis_section_disabled(section: &Value) -> bool {
    ENABLING_KEYS.iter().chain(&["enabled"]).any(|key| section[key] == false)
        || section["type"] == "external"
        || section["external"] == true
        || section["external"]["enabled"] == true
}

pub(crate) fn has_nonempty_host_or_url_key(section: &Value) -> bool {
    ADDRESS_KEYS.iter().filter_map(|key| section.get(key)).any(|address| !address.is_null() && address != "")
}

fn mentions_redis_or_compatible_server(text: &str) -> bool {
    SERVER_NAMES.iter().any(|server| text.contains(server))
}

pub(crate) fn is_redis_server_name(name: &str) -> bool {
    mentions_redis_or_compatible_server(name) && !COMPANION_NAME_PARTS.iter().any(|companion| name.contains(companion))
}

/// Returns true if a line such as `image: redis:7` names a Redis server. A line in YAML flow style may have several
/// keys.
fn line_names_redis_server(line: &str, parent_keys: &ParentKeyTracker) -> bool {
    for entry in line.split([',', '{', '[']) {
        let Some((key, value)) = entry.split_once(':') else { continue };
        let key = key.trim_matches([' ', '-', '"']);
        let value = value.trim_matches([' ', '"', '\'', '}', ']']);
        // A `name` must equal a server's name exactly, because clients have names such as `redis-password` and
        // `REDIS_URL`.
        let is_match = if key == "name" {
            SERVER_NAMES.contains(&value) && !parent_keys.is_inside_secret_or_config_data()
        } else {
            is_redis_server_name(value)
        };
        if is_match && NAMING_KEYS.contains(&key) {
            return true;
        }
    }
    // A templated image counts too, such as `image: {{ .Values.image | default "redis:7" }}`.
    line.split_once("image:")
        .is_some_and(|(_, image)| image.trim_start().starts_with(['{', '"']) && is_redis_server_name(image))
}

/// Returns true for the GitOps kinds that install a chart, define a chart's source, or patch the manifests of a folder.
pub(crate) fn is_gitops_release_source_or_deployer_kind(name: &ObjectRef) -> bool {
    match name.group() {
        "helm.toolkit.fluxcd.io" | "source.toolkit.fluxcd.io" | "helm.fluxcd.io" | "helm.cattle.io" => true,
        "kustomize.toolkit.fluxcd.io" => name.kind == "Kustomization",
        "argoproj.io" => matches!(name.kind.as_str(), "Application" | "ApplicationSet"),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::RedisLikelihood;

    #[test]
    fn does_not_take_data_named_after_redis_for_a_server() {
        for (text, is_server) in [
            ("configMapGenerator:\n- files: [a.json]\n  name: redis", false),
            ("valueFrom:\n  secretKeyRef: {name: redis}", false),
            ("kind: Secret\nmetadata:\n  name: redis", false),
            ("kind: PrometheusRule\nspec: {expr: redis_config_maxmemory}", false),
            (r#"{"panels": [{"name": "redis", "expr": "redis_config_maxmemory"}]}"#, false),
            ("configMapGenerator:\n- name: a\nhelmCharts:\n- name: redis", true),
            ("kind: ServiceMonitor\n---\nkind: Deployment\nmetadata:\n  name: redis", true),
            ("kind: ConfigMap\ndata:\n  redis.conf: maxmemory 1gb", true),
        ] {
            assert_eq!(RedisLikelihood::from_text(text).is_server_likely(), is_server, "{text}");
        }
    }
}
