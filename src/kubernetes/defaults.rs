//! Normalizes manifests, so that two manifests are equal if the API server would store the same object for both.

use serde_json::{Map, Value};

use super::fields::{scalar_to_string, text_at};
use super::quantity::Quantity;

/// The parent field name that the `DEFAULTS` table uses for the `rollingUpdate` of a StatefulSet or DaemonSet, whose
/// defaults differ from a Deployment's.
const ROLLING_UPDATE_OF_SET: &str = "updateStrategy.rollingUpdate";

/// The API server's defaults for workloads, claims and Services, as (parent field or `*` for any, field, value).
const DEFAULTS: &[(&str, &str, &str)] = &[
    ("*", "defaultMode", "420"),
    ("*", "failureThreshold", "3"),
    ("*", "initialDelaySeconds", "0"),
    ("*", "periodSeconds", "10"),
    ("*", "readOnly", "false"),
    ("*", "stdin", "false"),
    ("*", "successThreshold", "1"),
    ("*", "terminationMessagePath", "/dev/termination-log"),
    ("*", "terminationMessagePolicy", "File"),
    ("*", "timeoutSeconds", "1"),
    ("*", "tty", "false"),
    ("fieldRef", "apiVersion", "v1"),
    ("httpGet", "path", "/"),
    ("httpGet", "scheme", "HTTP"),
    ("persistentVolumeClaimRetentionPolicy", "whenDeleted", "Retain"),
    ("persistentVolumeClaimRetentionPolicy", "whenScaled", "Retain"),
    ("ports", "protocol", "TCP"),
    ("resourceFieldRef", "divisor", "0"),
    ("rollingUpdate", "maxSurge", "25%"),
    ("rollingUpdate", "maxUnavailable", "25%"),
    (ROLLING_UPDATE_OF_SET, "maxSurge", "0"),
    (ROLLING_UPDATE_OF_SET, "maxUnavailable", "1"),
    (ROLLING_UPDATE_OF_SET, "partition", "0"),
    ("spec", "dnsPolicy", "ClusterFirst"),
    ("spec", "hostIPC", "false"),
    ("spec", "hostNetwork", "false"),
    ("spec", "hostPID", "false"),
    ("spec", "internalTrafficPolicy", "Cluster"),
    ("spec", "minReadySeconds", "0"),
    ("spec", "paused", "false"),
    ("spec", "podManagementPolicy", "OrderedReady"),
    ("spec", "progressDeadlineSeconds", "600"),
    ("spec", "publishNotReadyAddresses", "false"),
    ("spec", "replicas", "1"),
    ("spec", "restartPolicy", "Always"),
    ("spec", "revisionHistoryLimit", "10"),
    ("spec", "schedulerName", "default-scheduler"),
    ("spec", "sessionAffinity", "None"),
    ("spec", "terminationGracePeriodSeconds", "30"),
    ("spec", "type", "ClusterIP"),
    ("spec", "volumeMode", "Filesystem"),
    ("strategy", "type", "RollingUpdate"),
    ("updateStrategy", "type", "RollingUpdate"),
];

const POD_DEFAULTS: [(&str, &str); 4] = [
    ("enableServiceLinks", "true"),
    ("preemptionPolicy", "PreemptLowerPriority"),
    ("priority", "0"),
    ("serviceAccountName", "default"),
];

/// The map fields whose keys the user chooses, such as `labels`. Their entries are compared as written, even if a key
/// looks like a field with a default.
const USER_KEYED_MAPS: [&str; 6] = ["annotations", "binaryData", "data", "labels", "matchLabels", "nodeSelector"];
/// The fields for which an empty value means something different from an absent field.
const SIGNIFICANT_IF_EMPTY: [&str; 5] =
    ["affinity", "lifecycle", "namespaceSelector", "podSelector", "storageClassName"];
/// The metadata fields that record where and when an object is stored. Comparisons ignore them.
const STORAGE_METADATA_FIELDS: [&str; 6] =
    ["creationTimestamp", "generation", "managedFields", "namespace", "resourceVersion", "uid"];

/// Returns an object without its defaults, empty fields, status and namespace, and with each quantity normalized. Lists
/// keep their positions, so a pointer into the result is also valid for the original object.
pub(crate) fn strip_defaults_and_normalize_for_comparison(object: &Value) -> Value {
    let mut normalized = strip_defaults_and_empty_fields_recursively("", object);
    if object["kind"] == "Pod"
        && let Some(spec) = normalized.get_mut("spec").and_then(Value::as_object_mut)
    {
        drop_pod_only_defaults(spec);
    }
    normalized
}

/// Removes the defaults that the API server adds to a Pod but not to a Pod template.
fn drop_pod_only_defaults(spec: &mut Map<String, Value>) {
    spec.retain(|key, value| !POD_DEFAULTS.contains(&(key.as_str(), scalar_to_string(value).as_str())));
    for field in ["containers", "initContainers"] {
        for container in spec.get_mut(field).and_then(Value::as_array_mut).into_iter().flatten() {
            let limits = container["resources"]["limits"].clone();
            if let Some(requests) = container.pointer_mut("/resources/requests").and_then(Value::as_object_mut) {
                requests.retain(|resource, amount| limits.get(resource) != Some(amount));
            }
        }
    }
}

/// Returns a copy of `value`, the value of the field `field_name`, without the API server's defaults and without empty
/// fields. Each item of a list, such as `ports`, gets the defaults listed for the list's name.
fn strip_defaults_and_empty_fields_recursively(field_name: &str, value: &Value) -> Value {
    match value {
        Value::Array(items) => {
            items.iter().map(|item| strip_defaults_and_empty_fields_recursively(field_name, item)).collect()
        }
        Value::Object(fields) if !USER_KEYED_MAPS.contains(&field_name) => {
            let mut kept = Map::new();
            for (key, field) in fields {
                let field = match field_name {
                    "limits" | "requests" => normalize_quantity(field),
                    "updateStrategy" => strip_defaults_and_empty_fields_recursively(ROLLING_UPDATE_OF_SET, field),
                    _ => strip_defaults_and_empty_fields_recursively(key, field),
                };
                if !is_null_or_empty_like_absent_field(key, &field)
                    && !is_field_default_or_ignored_in_comparison(field_name, key, value)
                {
                    let key = if key == "serviceAccount" { "serviceAccountName" } else { key };
                    kept.insert(key.to_owned(), field);
                }
            }
            Value::Object(kept)
        }
        _ => value.clone(),
    }
}

fn normalize_quantity(value: &Value) -> Value {
    match Quantity::parse(&scalar_to_string(value)) {
        Ok(quantity) => format!("{quantity:?}").into(),
        Err(_) => value.clone(),
    }
}

fn is_null_or_empty_like_absent_field(key: &str, value: &Value) -> bool {
    match value {
        Value::Null => true,
        _ if SIGNIFICANT_IF_EMPTY.contains(&key) => false,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

/// Returns true if the field `key` of `parent` has the value that the API server would fill in anyway, or is ignored in
/// comparisons, as `status` is.
fn is_field_default_or_ignored_in_comparison(parent_name: &str, key: &str, parent: &Value) -> bool {
    let value = &parent[key];
    match (parent_name, key) {
        ("" | "volumeClaimTemplates", "apiVersion" | "kind" | "status") => true,
        ("metadata", _) => STORAGE_METADATA_FIELDS.contains(&key),
        ("ports", "targetPort") => *value == parent["port"],
        (_, "imagePullPolicy") => value == default_pull_policy(text_at(parent, "/image")),
        _ => DEFAULTS.iter().any(|(parent_field, field, default)| {
            *field == key && [parent_name, "*"].contains(parent_field) && scalar_to_string(value) == *default
        }),
    }
}

fn default_pull_policy(image: &str) -> &'static str {
    let tagged = image.split('@').next().unwrap_or_default();
    let last_part = tagged.rsplit('/').next().unwrap_or_default();
    match last_part.split_once(':') {
        Some((_, "latest")) => "Always",
        None if !image.contains('@') => "Always",
        _ => "IfNotPresent",
    }
}
