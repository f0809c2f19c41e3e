//! Probes as declared, with the API server's defaults.

use serde_json::Value;

use super::probe_timeout::{Inner, InnerTimeout, find_inner_timeout};
use crate::kubernetes::{Pointer, json, member, words};
use crate::shell::base_name;

/// The integer fields of a probe that rules read.
pub(super) const NUMBERS: [&str; 4] = ["initialDelaySeconds", "timeoutSeconds", "periodSeconds", "failureThreshold"];

/// The probes of a container.
#[derive(Debug, Clone, Default)]
pub struct Probes {
    /// Restarts the container when it fails.
    pub liveness: Option<Probe>,
    /// Takes the Pod out of its Services when it fails.
    pub readiness: Option<Probe>,
    /// Holds the others back until it succeeds.
    pub startup: Option<Probe>,
}

impl Probes {
    /// The probes that are declared, with their field names.
    pub fn declared(&self) -> impl Iterator<Item = (&'static str, &Probe)> {
        [("livenessProbe", &self.liveness), ("readinessProbe", &self.readiness), ("startupProbe", &self.startup)]
            .into_iter()
            .filter_map(|(name, probe)| probe.as_ref().map(|probe| (name, probe)))
    }
}

/// One probe, with the API server's defaults filled in.
#[derive(Debug, Clone)]
pub struct Probe {
    /// Where it is.
    pub at: Pointer,
    /// Seconds before the first try; 0 where unset.
    pub initial_delay_seconds: i64,
    /// Seconds that one try may take; 1 where unset.
    pub timeout_seconds: i64,
    /// Seconds between tries; 10 where unset.
    pub period_seconds: i64,
    /// Tries until it counts as failed; 3 where unset.
    pub failure_threshold: i64,
    /// The time limit that the probe's own command carries, where the script is known, or that a service mesh keeps for it.
    pub inner: Option<InnerTimeout>,
    /// Whether it runs a command whose own time limit we can't see.
    pub script_unknown: bool,
    /// Whether one of its numeric fields holds text: somebody fills it in, or the API server refuses it.
    pub is_open: bool,
    /// The probe as declared.
    pub declared: Value,
}

/// The probes of a container at a place. Those that are declared as they were `before`, at the same place, stay.
pub(crate) fn read_probes(container: &Value, at: &Pointer, before: Probes) -> Probes {
    let read = |field: &str, before| read_field(container, field, at, before);
    Probes {
        liveness: read("livenessProbe", before.liveness),
        readiness: read("readinessProbe", before.readiness),
        startup: read("startupProbe", before.startup),
    }
}

fn read_field(container: &Value, field: &str, at: &Pointer, before: Option<Probe>) -> Option<Probe> {
    let declared = member(container, field).filter(|probe| probe.is_object())?;
    match before {
        Some(before) if json::equal(&before.declared, declared) => Some(before),
        _ => Some(read_probe(declared, &at.key(field))),
    }
}

fn read_probe(declared: &Value, at: &Pointer) -> Probe {
    let command = words(declared, "/exec/command");
    let inner = find_inner_timeout(&command, &at.join("exec/command"));
    Probe {
        at: at.clone(),
        initial_delay_seconds: read_number(declared, "initialDelaySeconds", 0),
        timeout_seconds: read_number(declared, "timeoutSeconds", 1),
        period_seconds: read_number(declared, "periodSeconds", 10),
        failure_threshold: read_number(declared, "failureThreshold", 3),
        is_open: NUMBERS.iter().any(|field| member(declared, field).is_some_and(Value::is_string)),
        script_unknown: match inner {
            Inner::Unlimited => runs_unknown_script(&command),
            Inner::Limited(_) => false,
            Inner::Unread => true,
        },
        inner: if let Inner::Limited(inner) = inner { Some(inner) } else { None },
        declared: declared.clone(),
    }
}

/// 0 means unset to the API server, except for the delay, whose default it is.
fn read_number(declared: &Value, field: &str, default: i64) -> i64 {
    member(declared, field).and_then(Value::as_i64).filter(|value| *value != 0).unwrap_or(default)
}

/// A shell or a script whose own time limit we can't see. Redis' client has none.
fn runs_unknown_script(command: &[String]) -> bool {
    let mut words = command.iter().flat_map(|word| word.split_whitespace());
    !command.is_empty() && !words.any(|word| matches!(base_name(word), "redis-cli" | "valkey-cli"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(declared: &Value) -> Probe {
        read_probe(declared, &Pointer::new("/livenessProbe"))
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
    fn a_text_for_a_number_leaves_it_open() {
        assert!(read(&json!({"timeoutSeconds": "${TIMEOUT}"})).is_open);
        assert!(!read(&json!({"timeoutSeconds": 5, "periodSeconds": null})).is_open);
    }

    #[test]
    fn a_plain_ping_has_none_and_other_scripts_are_unknown() {
        let probe = read(&json!({"exec": {"command": ["sh", "-c", "redis-cli -h 127.0.0.1 ping"]}}));
        assert!(probe.inner.is_none() && !probe.script_unknown);
        assert!(read(&json!({"exec": {"command": ["/check.sh"]}})).script_unknown);
        assert!(read(&json!({"exec": {"command": ["sh", "-c", "timeout $T redis-cli ping"]}})).script_unknown);
        assert!(!read(&json!({"exec": "nonsense"})).script_unknown);
    }
}
