//! Checks that a plan still matches a container. Each check gives the same result for a Pod template and for its Pods.
//!
//! A Pod differs from its template by defaults, claims, injected containers, mounts and variables, and mirrored images.
//! The checks therefore read only the fields that a planned value replaces or is added to.

use serde_json::{Value, json};

use crate::kubernetes::{field, json, list, text};
use crate::patch::container_path;
use crate::patch::delivery::path::DeliveryPath;
use crate::patch::ownership::digests::digest;
use crate::patch::ownership::mark::{Entry, Key, Mark, same};
use crate::patch::ownership::owned::value_of;
use crate::patch::ownership::{LIMIT, REQUEST, startup_probe};

/// The annotation in which the API server lists the requests and limits that a Pod got from a `LimitRange`, such as
/// `LimitRanger plugin set: cpu, memory request for container redis; memory limit for container redis`.
const LIMIT_RANGER: &str = "kubernetes.io/limit-ranger";

/// Returns a container's image without registry, path and version.
pub(super) fn image_name<'a>(object: &'a Value, container: &str) -> Option<&'a str> {
    let image = text(container_path::container(object, container)?.find(object)?, "/image");
    image.rsplit('/').next()?.split([':', '@']).next()
}

/// Returns the digest of a container's command line, and of the variables and volumes that `directives` are added to.
pub(super) fn start_digest(object: &Value, container: &str, directives: &Mark) -> Option<String> {
    let container = container_path::container(object, container)?.find(object)?;
    let mut digested_fields = vec![json!(list(container, "/command")), json!(list(container, "/args"))];
    for entry in directives.entries.values() {
        match entry.via.as_deref().and_then(DeliveryPath::parse) {
            Some(DeliveryPath::Env(name)) => {
                let variable = find_last(list(container, "/env"), "/name", &name);
                digested_fields.push(json!([text(variable, "/value").trim_end(), list(container, "/envFrom")]));
            }
            Some(DeliveryPath::Overlay { mount_path, .. }) => {
                let mount = find_last(list(container, "/volumeMounts"), "/mountPath", &mount_path);
                let volumes = list(container_path::template(object).find(object)?, "/spec/volumes");
                let volume = find_last(volumes, "/name", text(mount, "/name"));
                let source = json!([text(volume, "/configMap/name"), list(volume, "/configMap/items")]);
                digested_fields.push(json!([text(mount, "/subPath"), text(mount, "/subPathExpr"), source]));
            }
            Some(DeliveryPath::Args) | None => {}
        }
    }
    Some(digest(&Value::from(digested_fields)))
}

/// Returns true if the planned `entry` may be written at `key`: `object` still has the value that the entry replaces,
/// or already has the entry's new value.
pub(super) fn is_replaceable(object: &Value, key: &Key, entry: &Entry) -> bool {
    if startup_probe::is_stale(object, key, entry) || !has_place(object, key) {
        return false;
    }
    let default = match key.path.as_str() {
        REQUEST => read_written(object, &Key::directive(&key.container, LIMIT)).cloned(),
        path => probe_default(path).map(Value::from),
    };
    let [written, was] = [read_written(object, key), entry.was.as_ref()].map(|value| value.or(default.as_ref()));
    match written {
        Some(written) => same(written, &entry.set) || was.is_some_and(|was| same(written, was)),
        None => was.is_none(),
    }
}

/// Returns the API server's default for a probe setting such as `livenessProbe.timeoutSeconds`; `None` for other paths.
pub(super) fn probe_default(path: &str) -> Option<u64> {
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
fn has_place(object: &Value, key: &Key) -> bool {
    if [LIMIT, REQUEST].contains(&key.path.as_str()) {
        let pod_resources =
            container_path::template(object).join("spec/resources").find(object).unwrap_or(&Value::Null);
        return ["/requests", "/limits"].iter().all(|at| json::at(pod_resources, at).is_none_or(Value::is_null));
    }
    let parent = container_path::of_key(object, key).and_then(|at| at.parent());
    parent.is_some_and(|parent| parent.find(object).is_some_and(Value::is_object))
}

/// Returns the value at `key`; `None` if the value is unset or is the default of a `LimitRange`.
fn read_written<'a>(object: &'a Value, key: &Key) -> Option<&'a Value> {
    let request_or_limit = match key.path.as_str() {
        LIMIT => "limit",
        REQUEST => "request",
        _ => return value_of(object, key),
    };
    let template = container_path::template(object).find(object)?;
    let defaulted = field(template, "/metadata/annotations", LIMIT_RANGER).unwrap_or_default();
    let is_defaulted = defaulted.split("; ").any(|clause| {
        let (resources, container) = clause.split_once(&format!(" {request_or_limit} for ")).unwrap_or_default();
        resources.contains("memory") && container.rsplit(' ').next() == Some(key.container.as_str())
    });
    if is_defaulted { None } else { value_of(object, key) }
}

fn find_last<'a>(items: &'a [Value], field_path: &str, wanted: &str) -> &'a Value {
    items.iter().rfind(|item| text(item, field_path) == wanted).unwrap_or(&Value::Null)
}
