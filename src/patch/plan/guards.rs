//! The facts that a plan depends on, read alike from a Pod template and from its Pods.
//!
//! A Pod differs from its template by defaults, claims, injected containers, mounts and variables, and mirrored images. So
//! only the fields count that a value replaces or is added to.

use serde_json::{Value, json};

use crate::kubernetes::{field, json, list, text};
use crate::patch::container_path;
use crate::patch::delivery::path::DeliveryPath;
use crate::patch::ownership::digests::digest;
use crate::patch::ownership::mark::{Entry, Key, Mark, same};
use crate::patch::ownership::owned::value_of;
use crate::patch::ownership::{LIMIT, REQUEST, startup_probe};

/// The annotation in which the API server lists the amounts that a Pod got from a `LimitRange`, such as
/// `LimitRanger plugin set: cpu, memory request for container redis; memory limit for container redis`.
const LIMIT_RANGER: &str = "kubernetes.io/limit-ranger";

/// Returns a container's image without registry, path and version.
pub(super) fn image_name<'a>(object: &'a Value, container: &str) -> Option<&'a str> {
    let image = text(container_path::container(object, container)?.find(object)?, "/image");
    image.rsplit('/').next()?.split([':', '@']).next()
}

/// Returns the digest of a container's command line, and of the variables and volumes that these directives go into.
pub(super) fn start_digest(object: &Value, container: &str, directives: &Mark) -> Option<String> {
    let container = container_path::container(object, container)?.find(object)?;
    let mut read = vec![json!(list(container, "/command")), json!(list(container, "/args"))];
    for entry in directives.entries.values() {
        match entry.via.as_deref().and_then(DeliveryPath::parse) {
            Some(DeliveryPath::Env(name)) => {
                let variable = find_last(list(container, "/env"), "/name", &name);
                read.push(json!([text(variable, "/value").trim_end(), list(container, "/envFrom")]));
            }
            Some(DeliveryPath::Overlay { mount_path, .. }) => {
                let mount = find_last(list(container, "/volumeMounts"), "/mountPath", &mount_path);
                let volumes = list(container_path::template(object).find(object)?, "/spec/volumes");
                let volume = find_last(volumes, "/name", text(mount, "/name"));
                let source = json!([text(volume, "/configMap/name"), list(volume, "/configMap/items")]);
                read.push(json!([text(mount, "/subPath"), text(mount, "/subPathExpr"), source]));
            }
            Some(DeliveryPath::Args) | None => {}
        }
    }
    Some(digest(&Value::from(read)))
}

/// Returns true if an object has the value that an entry replaces, or the entry's own.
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

/// Returns the API server's default of a probe's setting; `None` for any other path.
pub(super) fn probe_default(path: &str) -> Option<u64> {
    match path.split_once("Probe.")? {
        ("liveness" | "readiness" | "startup", "initialDelaySeconds") => Some(0),
        ("liveness" | "readiness" | "startup", "timeoutSeconds") => Some(1),
        ("liveness" | "readiness" | "startup", "failureThreshold") => Some(3),
        ("liveness" | "readiness" | "startup", "periodSeconds") => Some(10),
        _ => None,
    }
}

/// Returns false where a value could make the Pod invalid: a setting without its probe, or an amount in a Pod with
/// resources of its own, which are defaulted from those of the containers before any webhook is asked.
fn has_place(object: &Value, key: &Key) -> bool {
    if [LIMIT, REQUEST].contains(&key.path.as_str()) {
        let own = container_path::template(object).join("spec/resources").find(object).unwrap_or(&Value::Null);
        return ["/requests", "/limits"].iter().all(|at| json::at(own, at).is_none_or(Value::is_null));
    }
    let parent = container_path::of_key(object, key).and_then(|at| at.parent());
    parent.is_some_and(|parent| parent.find(object).is_some_and(Value::is_object))
}

/// Returns the value at a key, unless a `LimitRange` gave it.
fn read_written<'a>(object: &'a Value, key: &Key) -> Option<&'a Value> {
    let amount = match key.path.as_str() {
        LIMIT => "limit",
        REQUEST => "request",
        _ => return value_of(object, key),
    };
    let template = container_path::template(object).find(object)?;
    let defaulted = field(template, "/metadata/annotations", LIMIT_RANGER).unwrap_or_default();
    let is_defaulted = defaulted.split("; ").any(|part| {
        let (resources, container) = part.split_once(&format!(" {amount} for ")).unwrap_or_default();
        resources.contains("memory") && container.rsplit(' ').next() == Some(key.container.as_str())
    });
    if is_defaulted { None } else { value_of(object, key) }
}

fn find_last<'a>(items: &'a [Value], at: &str, wanted: &str) -> &'a Value {
    items.iter().rfind(|item| text(item, at) == wanted).unwrap_or(&Value::Null)
}
