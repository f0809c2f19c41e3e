//! In what two versions of an object differ, as far as its model goes.

use serde_json::{Map, Value};

use crate::kubernetes::{json, list, text};

/// The fields of a container that say nothing of what it runs, but for the command of a probe without its numbers.
pub(super) const RESOURCE_FIELDS: [&str; 4] = ["resources", "livenessProbe", "readinessProbe", "startupProbe"];

/// The fields of an object's metadata that an API server sets between the two hooks, or changes with every update.
const BOOKKEEPING: [&str; 5] = ["creationTimestamp", "generation", "managedFields", "resourceVersion", "uid"];

/// In what two versions of an object differ.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Likeness {
    /// In nothing that is read.
    Same,
    /// Only in the resources of containers, and in when and how often their probes ask.
    Amounts,
    /// In more.
    Other,
}

/// In what two versions of an object differ.
pub(super) fn compare(before: &Value, after: &Value) -> Likeness {
    if std::ptr::eq(before, after) {
        return Likeness::Same;
    }
    compare_at(if text(after, "/kind") == "Pod" { Level::Pod } else { Level::Object }, before, after)
}

/// Whether an environment variable holds an amount of the container.
pub(super) fn has_resource_field(container: &Value) -> bool {
    list(container, "/env").iter().any(|entry| json::at(entry, "/valueFrom/resourceFieldRef").is_some())
}

/// The position of two values in an object.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Level {
    Object,
    Metadata,
    /// Those of a workload. Plimsoll's own are ignored: the mark comes with every patch.
    Annotations,
    /// A Pod is its own template, so that its scripts may read any annotation.
    Pod,
    PodMetadata,
    Container,
    Amount,
    ProbeCommand,
    Below,
}

impl Level {
    /// Whether a field has no effect on the model.
    fn leaves_out(self, key: &str) -> bool {
        match self {
            Self::Object | Self::Pod => key == "status",
            Self::Metadata | Self::PodMetadata => BOOKKEEPING.contains(&key),
            Self::Annotations => key.starts_with("plimsoll.dev/"),
            Self::Container | Self::Amount | Self::ProbeCommand | Self::Below => false,
        }
    }

    /// The level of what a field holds.
    fn of_field(self, key: &str, value: &Value) -> Self {
        match (self, key) {
            (Self::Object, "metadata") => Self::Metadata,
            (Self::Pod, "metadata") => Self::PodMetadata,
            (Self::Metadata, "annotations") => Self::Annotations,
            (Self::Container, _) if RESOURCE_FIELDS.contains(&key) => Self::Amount,
            // It may change the server's configuration.
            (Self::Amount, "exec") | (Self::ProbeCommand, _) => Self::ProbeCommand,
            (Self::Container, _) => Self::Below,
            (Self::Amount, _) => Self::Amount,
            (_, "containers" | "initContainers") if value.is_array() => Self::Container,
            _ => Self::Below,
        }
    }

    /// What it means that only one version has this value.
    fn difference(self, value: &Value) -> Likeness {
        if let (Self::Annotations, Value::Object(annotations)) = (self, value) {
            return compare_maps(self, annotations, &Map::new());
        }
        let runs_command = value.as_object().is_some_and(|probe| json::get(probe, "exec").is_some());
        if self == Self::Amount && !runs_command { Likeness::Amounts } else { Likeness::Other }
    }
}

fn compare_at(level: Level, before: &Value, after: &Value) -> Likeness {
    match (before, after) {
        (Value::Object(before), Value::Object(after)) => compare_maps(level, before, after),
        (Value::Array(before), Value::Array(after)) if before.len() == after.len() => {
            pick_strongest(before.iter().zip(after).map(|(before, after)| compare_at(level, before, after)))
        }
        _ if before == after => Likeness::Same,
        (Value::String(before), Value::String(after))
            if level == Level::ProbeCommand && say_the_same(before, after) =>
        {
            Likeness::Amounts
        }
        _ => level.difference(before).max(level.difference(after)),
    }
}

/// Whether two commands of a probe differ in numbers alone: how long it waits, or how often it asks.
fn say_the_same(before: &str, after: &str) -> bool {
    let is_number = |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit());
    let mut pairs = before.split(' ').zip(after.split(' '));
    before.split(' ').count() == after.split(' ').count()
        && pairs.all(|(before, after)| before == after || is_number(before) && is_number(after))
}

fn compare_maps(level: Level, before: &Map<String, Value>, after: &Map<String, Value>) -> Likeness {
    let found =
        pick_strongest(json::pairs(before, after).map(|(key, value, other)| compare_field(level, key, value, other)));
    // Where every field of one is in the other, and both have as many, none was added.
    let is_whole = level == Level::Below && before.len() == after.len();
    if found == Likeness::Other || is_whole {
        return found;
    }
    let added = json::pairs(after, before).filter(|(_, _, other)| other.is_none());
    found.max(pick_strongest(added.map(|(key, value, _)| compare_field(level, key, value, None))))
}

/// What a field comes to, beside the one of the same name; nothing where there is none.
fn compare_field(level: Level, key: &str, value: &Value, other: Option<&Value>) -> Likeness {
    if level.leaves_out(key) || (!value.is_object() && !value.is_array() && other == Some(value)) {
        return Likeness::Same;
    }
    let within = level.of_field(key, value);
    other.map_or_else(|| within.difference(value), |other| compare_at(within, value, other))
}

fn pick_strongest(found: impl Iterator<Item = Likeness>) -> Likeness {
    let mut strongest = Likeness::Same;
    for likeness in found {
        strongest = strongest.max(likeness);
        if strongest == Likeness::Other {
            break;
        }
    }
    strongest
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn set(container: &Value) -> Value {
        json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a", "generation": 1},
            "spec": {"template": {
                "metadata": {"annotations": {"generation": "x"}}, "spec": {"containers": [container]},
            }},
        })
    }

    #[test]
    fn distinguishes_amounts_from_what_a_container_runs() {
        let before = set(&json!({"name": "a", "readinessProbe": {"exec": {"command": ["ping"]}, "timeoutSeconds": 1}}));
        for (container, likeness) in [
            (
                json!({"name": "a", "readinessProbe": {"exec": {"command": ["ping"]}, "timeoutSeconds": 1}}),
                Likeness::Same,
            ),
            (json!({"name": "a", "readinessProbe": {"exec": {"command": ["ping"]}}}), Likeness::Amounts),
            (
                json!({"name": "a", "resources": {}, "readinessProbe": {"exec": {"command": ["ping"]}}}),
                Likeness::Amounts,
            ),
            (
                json!({"name": "a", "readinessProbe": {"exec": {"command": ["set"]}, "timeoutSeconds": 1}}),
                Likeness::Other,
            ),
            (json!({"name": "a", "readinessProbe": {"timeoutSeconds": 1}}), Likeness::Other),
            (json!({"name": "a"}), Likeness::Other),
            (
                json!({"name": "b", "readinessProbe": {"exec": {"command": ["ping"]}, "timeoutSeconds": 1}}),
                Likeness::Other,
            ),
        ] {
            let after = set(&container);
            assert_eq!((compare(&before, &after), compare(&after, &before)), (likeness, likeness), "{container}");
        }
    }

    #[test]
    fn the_numbers_of_a_probes_command_are_amounts() {
        let probe = |words: &str| set(&json!({"livenessProbe": {"exec": {"command": ["sh", "-c", words]}}}));
        for (before, after, likeness) in [
            ("/health/ping.sh 1", "/health/ping.sh 5", Likeness::Amounts),
            ("timeout 1 redis-cli ping", "timeout 15 redis-cli ping", Likeness::Amounts),
            ("/health/ping.sh 1", "/health/ping.sh", Likeness::Other),
            ("/health/ping.sh 1", "/health/ping.sh x", Likeness::Other),
            ("/health/ping1.sh", "/health/ping2.sh", Likeness::Other),
        ] {
            assert_eq!(compare(&probe(before), &probe(after)), likeness, "{before} and {after}");
        }
    }

    #[test]
    fn what_an_api_server_counts_is_never_read() {
        let before = set(&json!({"name": "a"}));
        let mut after = before.clone();
        after["metadata"]["generation"] = json!(2);
        after["metadata"]["managedFields"] = json!([{"manager": "kubectl"}]);
        after["status"] = json!({"readyReplicas": 1});
        assert_eq!(compare(&before, &after), Likeness::Same);
        // As many fields as before, if others.
        let mut other = before.clone();
        other["metadata"].as_object_mut().unwrap().remove("generation");
        other["metadata"]["labels"] = json!({"helm.toolkit.fluxcd.io/name": "a"});
        assert_eq!(compare(&before, &other), Likeness::Other);
        after = before.clone();
        after["spec"]["template"]["metadata"]["annotations"]["generation"] = json!("y");
        assert_eq!(compare(&before, &after), Likeness::Other);
    }

    #[test]
    fn our_own_annotations_are_read_only_of_a_pod() {
        for (kind, key, likeness) in [
            ("StatefulSet", "plimsoll.dev/applied", Likeness::Same),
            ("StatefulSet", "argocd.argoproj.io/tracking-id", Likeness::Other),
            ("Pod", "plimsoll.dev/applied", Likeness::Other),
        ] {
            let before = json!({"kind": kind, "metadata": {}});
            let after = json!({"kind": kind, "metadata": {"annotations": {key: "a"}}});
            assert_eq!((compare(&before, &after), compare(&after, &before)), (likeness, likeness), "{kind} {key}");
        }
    }
}
