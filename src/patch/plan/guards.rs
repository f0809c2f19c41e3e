//! Checks that a plan still matches a container. Each check gives the same result for a Pod template and for its Pods.
//!
//! A Pod differs from its template by defaults, claims, injected containers, mounts and variables, and mirrored images.
//! The checks therefore read only the fields that a planned value replaces or is added to.

use serde_json::{Value, json};

use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::kubernetes::{array_at, json, string_in_map, text_at};
use crate::patch::container_path;
use crate::patch::delivery::path::DeliveryPath;
use crate::patch::ownership::digests::digest;
use crate::patch::ownership::mark::{Entry, Key, Mark, are_equal_values_or_quantities};
use crate::patch::ownership::owned::read_field_at_key;
use crate::patch::ownership::{MEMORY_LIMIT_PATH, MEMORY_REQUEST_PATH, startup_probe};

/// The annotation in which the API server lists the requests and limits that a Pod got from a `LimitRange`, such as
/// `LimitRanger plugin set: cpu, memory request for container redis; memory limit for container redis`.
const LIMIT_RANGER: &str = "kubernetes.io/limit-ranger";

/// Returns a container's image without registry, path and version.
pub(crate) fn read_short_image_name<'a>(object: &'a Value, container: &str) -> Option<&'a str> {
    let image = text_at(container_path::find_container_pointer(object, container)?.find(object)?, "/image");
    image.rsplit('/').next()?.split([':', '@']).next()
}

/// Returns the digest of a container's command line, and of the variables and volumes that `directives` are added to.
pub(super) fn digest_command_line_and_deliveries(object: &Value, container: &str, directives: &Mark) -> Option<String> {
    let container = container_path::find_container_pointer(object, container)?.find(object)?;
    let mut digested_fields = vec![json!(array_at(container, "/command")), json!(array_at(container, "/args"))];
    for entry in directives.entries.values() {
        match entry.via.as_deref().and_then(DeliveryPath::parse) {
            Some(DeliveryPath::Env(name)) => {
                let variable = find_last_item_by_field(array_at(container, "/env"), "/name", &name);
                digested_fields.push(json!([text_at(variable, "/value").trim_end(), array_at(container, "/envFrom")]));
            }
            Some(DeliveryPath::Overlay { mount_path, .. }) => {
                let mount = find_last_item_by_field(array_at(container, "/volumeMounts"), "/mountPath", &mount_path);
                let volumes = array_at(container_path::pod_template_pointer(object).find(object)?, "/spec/volumes");
                let volume = find_last_item_by_field(volumes, "/name", text_at(mount, "/name"));
                let source = json!([text_at(volume, "/configMap/name"), array_at(volume, "/configMap/items")]);
                digested_fields.push(json!([text_at(mount, "/subPath"), text_at(mount, "/subPathExpr"), source]));
            }
            Some(DeliveryPath::Args | DeliveryPath::Script) | None => {}
        }
    }
    Some(digest(&Value::from(digested_fields)))
}

/// Returns true if the planned `entry` may be written at `key`: `object` still has the value that the entry replaces,
/// or already has the entry's new value.
pub(super) fn can_replace_with_planned_value(object: &Value, key: &Key, entry: &Entry) -> bool {
    if startup_probe::is_outdated_startup_probe(object, key, entry) || !can_set_without_invalidating_pod(object, key) {
        return false;
    }
    let default = match key.path.as_str() {
        MEMORY_REQUEST_PATH => {
            // A request above the planned one stays, since an autoscaler may have raised it with the limit.
            read_value_unless_from_limit_range(object, &Key::directive(&key.container, MEMORY_LIMIT_PATH))
                .filter(|limit| parse_quantity_as_bytes(limit) <= parse_quantity_as_bytes(&entry.set))
                .cloned()
        }
        path => default_of_probe_setting(path).map(Value::from),
    };
    let [written, was] =
        [read_value_unless_from_limit_range(object, key), entry.was.as_ref()].map(|value| value.or(default.as_ref()));
    match written {
        Some(written) => {
            are_equal_values_or_quantities(written, &entry.set)
                || was.is_some_and(|was| are_equal_values_or_quantities(written, was))
        }
        None => was.is_none(),
    }
}

/// Returns the API server's default for a probe setting such as `livenessProbe.timeoutSeconds`; `None` for other paths.
pub(super) fn default_of_probe_setting(path: &str) -> Option<u64> {
    match path.split_once("Probe.")? {
        ("liveness" | "readiness" | "startup", "initialDelaySeconds") => Some(0),
        ("liveness" | "readiness" | "startup", "timeoutSeconds") => Some(1),
        ("liveness" | "readiness" | "startup", "failureThreshold") => Some(3),
        ("liveness" | "readiness" | "startup", "periodSeconds") => Some(10),
        _ => None,
    }
}

/// Returns false if a value at `key` could make the Pod invalid. That applies to a setting of a missing probe, and to a
/// memory request or limit in a Pod with Pod-level `resources`. The API server defaults Pod-level resources from the
/// containers' resources before it calls any webhook.
fn can_set_without_invalidating_pod(object: &Value, key: &Key) -> bool {
    if [MEMORY_LIMIT_PATH, MEMORY_REQUEST_PATH].contains(&key.path.as_str()) {
        let pod_resources =
            container_path::pod_template_pointer(object).join("spec/resources").find(object).unwrap_or(&Value::Null);
        return ["/requests", "/limits"].iter().all(|at| json::at(pod_resources, at).is_none_or(Value::is_null));
    }
    let parent = container_path::pointer_for_mark_key(object, key).and_then(|at| at.parent());
    parent.is_some_and(|parent| parent.find(object).is_some_and(Value::is_object))
}

/// Returns the value at `key`; `None` if the value is unset or is the default of a `LimitRange`.
fn read_value_unless_from_limit_range<'a>(object: &'a Value, key: &Key) -> Option<&'a Value> {
    let request_or_limit = match key.path.as_str() {
        MEMORY_LIMIT_PATH => "limit",
        MEMORY_REQUEST_PATH => "request",
        _ => return read_field_at_key(object, key),
    };
    let template = container_path::pod_template_pointer(object).find(object)?;
    let defaulted = string_in_map(template, "/metadata/annotations", LIMIT_RANGER).unwrap_or_default();
    let is_defaulted = defaulted.split("; ").any(|clause| {
        let (resources, container) = clause.split_once(&format!(" {request_or_limit} for ")).unwrap_or_default();
        resources.contains("memory") && container.rsplit(' ').next() == Some(key.container.as_str())
    });
    if is_defaulted { None } else { read_field_at_key(object, key) }
}

fn find_last_item_by_field<'a>(items: &'a [Value], field_path: &str, wanted: &str) -> &'a Value {
    items.iter().rfind(|item| text_at(item, field_path) == wanted).unwrap_or(&Value::Null)
}
