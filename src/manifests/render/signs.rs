//! Guesses from unrendered text whether a rendering holds Redis. The guess decides what is worth rendering and how much a
//! failure matters; it never decides a finding.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, may_concern_redis};

const SERVERS: [&str; 4] = ["redis", "valkey", "keydb", "dragonfly"];
/// Parts of the names of programs that only work with a server.
const COMPANIONS: [&str; 5] = ["operator", "exporter", "insight", "commander", "proxy"];
const SERVER_WORDS: [&str; 6] =
    ["redis-server", "redis-sentinel", "valkey-server", "keydb-server", "maxmemory", "containerport: 6379"];
/// Keys whose value names a program.
const NAMING_KEYS: [&str; 7] = ["image", "repository", "name", "newname", "chart", "kind", "imagename"];
/// Keys of chart values that configure a server, not a client.
const SERVER_KEYS: [&str; 7] = ["architecture", "image", "master", "persistence", "primary", "replica", "resources"];

/// The strength of the evidence for Redis, weakest first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sign {
    #[default]
    Absent,
    /// A comment or a number suggests it: worth rendering, but a failure does not count.
    Faint,
    /// Redis is mentioned, as a client would: a failure counts under `--strict`.
    Mention,
    /// A server is likely: a failure fails the run.
    Server,
}

impl Sign {
    pub(super) fn of_text(text: &str) -> Self {
        let text = text.to_ascii_lowercase();
        if !may_concern_redis(text.as_bytes()) && !names_server(&text) {
            return Self::Absent;
        }
        let mut sign = Self::Faint;
        for line in text.lines() {
            let line = line.split(" #").next().unwrap_or_default().trim();
            if line.starts_with('#') {
                continue;
            }
            if SERVER_WORDS.iter().any(|word| line.contains(word)) || names_program(line) {
                return Self::Server;
            }
            if names_server(line) {
                sign = Self::Mention;
            }
        }
        sign
    }

    /// Judges the name or address of a chart or remote base.
    pub(super) fn of_name(name: &str) -> Self {
        if is_server(&name.to_ascii_lowercase()) { Self::Server } else { Self::Absent }
    }

    /// Judges chart values: they may turn on a bundled Redis, or give a generic chart its image.
    pub(super) fn of_values(values: &Value) -> Self {
        let mut sign = Self::Absent;
        for (key, value) in values.as_object().into_iter().flatten() {
            let key = key.to_ascii_lowercase();
            let enabled = value.get("enabled").and_then(Value::as_bool);
            let is_configured = enabled == Some(true) || SERVER_KEYS.iter().any(|key| value.get(key).is_some());
            let names_image = matches!(key.as_str(), "image" | "repository")
                && value.as_str().is_some_and(|image| is_server(&image.to_ascii_lowercase()));
            if names_image || (is_server(&key) && !key.contains("external") && is_configured && enabled != Some(false))
            {
                return Self::Server;
            }
            if enabled != Some(false) {
                sign = sign.max(Self::of_values(value));
            }
        }
        values.as_array().into_iter().flatten().map(Self::of_values).fold(sign, Self::max)
    }
}

fn names_server(text: &str) -> bool {
    SERVERS.iter().any(|server| text.contains(server))
}

fn is_server(name: &str) -> bool {
    names_server(name) && !COMPANIONS.iter().any(|companion| name.contains(companion))
}

/// Returns true if a line such as `image: redis:7` names a server. Flow style puts several keys on one line.
fn names_program(line: &str) -> bool {
    for entry in line.split([',', '{', '[']) {
        let Some((key, value)) = entry.split_once(':') else { continue };
        let key = key.trim_matches([' ', '-', '"']);
        let value = value.trim_matches([' ', '"', '\'', '}', ']']);
        // Clients have names such as `redis-password` and `REDIS_URL`.
        let is_match = if key == "name" { SERVERS.contains(&value) } else { is_server(value) };
        if is_match && NAMING_KEYS.contains(&key) {
            return true;
        }
    }
    // `image: {{ .Values.image | default "redis:7" }}`
    line.split_once("image:").is_some_and(|(_, image)| image.trim_start().starts_with(['{', '"']) && is_server(image))
}

/// Returns true for the kinds that install a chart, say where one is, or patch a folder.
pub(crate) fn describes_release(name: &ObjectRef) -> bool {
    match name.group() {
        "helm.toolkit.fluxcd.io" | "source.toolkit.fluxcd.io" | "helm.fluxcd.io" | "helm.cattle.io" => true,
        "kustomize.toolkit.fluxcd.io" => name.kind == "Kustomization",
        "argoproj.io" => matches!(name.kind.as_str(), "Application" | "ApplicationSet"),
        _ => false,
    }
}
