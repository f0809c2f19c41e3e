//! Reads a container's liveness, readiness and startup probes, and fills in the API server's defaults.

use serde_json::Value;

use super::probe_timeout::{CommandTimeout, InnerTimeout, find_shortest_timeout_in_probe_command};
use crate::kubernetes::{Pointer, json, json_member, strings_at};
use crate::shell::base_name;

/// The integer fields of a probe that rules read.
pub(super) const NUMERIC_FIELDS: [&str; 4] =
    ["initialDelaySeconds", "timeoutSeconds", "periodSeconds", "failureThreshold"];

/// The probes of a container.
#[derive(Debug, Clone, Default)]
pub struct Probes {
    /// The `livenessProbe`, whose failure restarts the container; `None` if the container has none.
    pub liveness: Option<Probe>,
    /// The `readinessProbe`, whose failure takes the Pod out of its Services; `None` if the container has none.
    pub(crate) readiness: Option<Probe>,
    /// The `startupProbe`, which delays the other probes until it succeeds; `None` if the container has none.
    pub(crate) startup: Option<Probe>,
}

impl Probes {
    /// The probes that are declared, with their field names.
    pub(crate) fn declared(&self) -> impl Iterator<Item = (&'static str, &Probe)> {
        [("livenessProbe", &self.liveness), ("readinessProbe", &self.readiness), ("startupProbe", &self.startup)]
            .into_iter()
            .filter_map(|(name, probe)| probe.as_ref().map(|probe| (name, probe)))
    }
}

/// One probe, with the API server's defaults filled in.
#[derive(Debug, Clone)]
pub struct Probe {
    /// The probe's path in the object.
    pub(crate) at: Pointer,
    /// The seconds before the first attempt; 0 by default.
    pub(crate) initial_delay_seconds: i64,
    /// The seconds that one attempt may take; 1 by default.
    pub(crate) timeout_seconds: i64,
    /// The seconds between attempts; 10 by default.
    pub(crate) period_seconds: i64,
    /// The number of failed attempts after which the probe counts as failed; 3 by default.
    pub(crate) failure_threshold: i64,
    /// The timeout that applies besides `timeoutSeconds`: in the probe's command or script, as in `timeout 1 redis-cli
    /// ping`, or in a service mesh's sidecar. `None` if no such timeout was found.
    pub inner: Option<InnerTimeout>,
    /// True if the probe runs a command whose own timeout can't be determined.
    pub(crate) script_unknown: bool,
    /// True if a numeric field of the probe, such as `timeoutSeconds`, contains a string: either a placeholder, or a
    /// value that the API server rejects.
    pub(crate) is_open: bool,
    /// The probe's JSON as written in the manifest, without defaults.
    pub(crate) declared: Value,
}

/// Reads the probes of a container. A probe in `previous` is reused if its declaration is unchanged.
pub(crate) fn read_probes(container: &Value, container_at: &Pointer, previous: Probes) -> Probes {
    let read = |field: &str, previous| read_probe_or_reuse_if_unchanged(container, field, container_at, previous);
    Probes {
        liveness: read("livenessProbe", previous.liveness),
        readiness: read("readinessProbe", previous.readiness),
        startup: read("startupProbe", previous.startup),
    }
}

fn read_probe_or_reuse_if_unchanged(
    container: &Value,
    probe_field: &str,
    container_at: &Pointer,
    previous: Option<Probe>,
) -> Option<Probe> {
    let declared = json_member(container, probe_field).filter(|probe| probe.is_object())?;
    match previous {
        Some(previous) if json::equal(&previous.declared, declared) => Some(previous),
        _ => Some(read_probe_with_defaults_and_inner_timeout(declared, &container_at.key(probe_field))),
    }
}

fn read_probe_with_defaults_and_inner_timeout(probe_json: &Value, probe_at: &Pointer) -> Probe {
    let command = strings_at(probe_json, "/exec/command");
    let inner = find_shortest_timeout_in_probe_command(&command, &probe_at.join("exec/command"));
    Probe {
        at: probe_at.clone(),
        initial_delay_seconds: read_nonzero_probe_field_or_default(probe_json, "initialDelaySeconds", 0),
        timeout_seconds: read_nonzero_probe_field_or_default(probe_json, "timeoutSeconds", 1),
        period_seconds: read_nonzero_probe_field_or_default(probe_json, "periodSeconds", 10),
        failure_threshold: read_nonzero_probe_field_or_default(probe_json, "failureThreshold", 3),
        is_open: NUMERIC_FIELDS.iter().any(|field| json_member(probe_json, field).is_some_and(Value::is_string)),
        script_unknown: match inner {
            CommandTimeout::Unlimited => is_command_without_redis_cli(&command),
            CommandTimeout::Limited(_) => false,
            CommandTimeout::Unreadable => true,
        },
        inner: if let CommandTimeout::Limited(inner) = inner { Some(inner) } else { None },
        declared: probe_json.clone(),
    }
}

/// Reads a numeric field of a probe. Like the API server, this treats 0 as unset and returns the default.
fn read_nonzero_probe_field_or_default(probe_json: &Value, field: &str, default: i64) -> i64 {
    json_member(probe_json, field).and_then(Value::as_i64).filter(|value| *value != 0).unwrap_or(default)
}

/// Returns true if a probe has a command that does not call `redis-cli` or `valkey-cli`, and so may run a script with a
/// timeout of its own.
fn is_command_without_redis_cli(command: &[String]) -> bool {
    let mut words = command.iter().flat_map(|word| word.split_whitespace());
    !command.is_empty() && !words.any(|word| matches!(base_name(word), "redis-cli" | "valkey-cli"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(declared: &Value) -> Probe {
        read_probe_with_defaults_and_inner_timeout(declared, &Pointer::new("/livenessProbe"))
    }

    #[test]
    fn fills_in_the_defaults() {
        let probe = read(&json!({"tcpSocket": {"port": 6379}, "timeoutSeconds": null}));
        let numbers =
            [probe.initial_delay_seconds, probe.timeout_seconds, probe.period_seconds, probe.failure_threshold];
        assert_eq!(numbers, [0, 1, 10, 3]);
        assert!(!probe.script_unknown);
    }

    #[test]
    fn flags_a_string_in_a_numeric_field() {
        assert!(read(&json!({"timeoutSeconds": "${TIMEOUT}"})).is_open);
        assert!(!read(&json!({"timeoutSeconds": 5, "periodSeconds": null})).is_open);
    }

    #[test]
    fn finds_no_timeout_in_a_plain_ping_and_flags_other_scripts() {
        let probe = read(&json!({"exec": {"command": ["sh", "-c", "redis-cli -h 127.0.0.1 ping"]}}));
        assert!(probe.inner.is_none() && !probe.script_unknown);
        assert!(read(&json!({"exec": {"command": ["/check.sh"]}})).script_unknown);
        assert!(read(&json!({"exec": {"command": ["sh", "-c", "timeout $T redis-cli ping"]}})).script_unknown);
        assert!(!read(&json!({"exec": "nonsense"})).script_unknown);
    }
}
