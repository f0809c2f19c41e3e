//! Converts an `AdmissionRequest` into the engine's `Request`.

use std::sync::Arc;

use serde_json::Value;

use super::envelope_error::EnvelopeError;
use crate::admission::envelope::AdmissionRequest;
use crate::cluster::AUDIT_MANAGER;
use crate::engine::{Operation, Request};
use crate::kubernetes::{self, Kind, KindRole, ObjectRef, is_being_deleted, json};

/// Returns true if the received or the stored object may concern Redis. This only searches the JSON text, so the
/// objects of most requests are never parsed.
pub(crate) fn may_concern_redis(request: &AdmissionRequest<'_>) -> bool {
    // A `Scale` has only a replica count, so a search for Redis keywords would miss it.
    let is_scale = request.sub_resource.as_deref() == Some("scale");
    let objects = [request.object, request.old_object];
    let is_external = &*request.kind.kind == "Service"
        && request.object.is_some_and(|raw| kubernetes::may_be_exposed_outside_cluster(raw.get()));
    is_scale
        || is_external
        || objects.into_iter().flatten().any(|raw| kubernetes::has_redis_or_dragonfly_keyword(raw.get().as_bytes()))
}

/// Returns true if the request has the field manager of `audit --server-dry-run` in its options. The audit tests a
/// single patch, and needs the verdict that a real request would get. A text search is enough, because a false match
/// only makes a dry run as strict as a real apply.
pub(crate) fn is_from_audit_server_dry_run(body: &[u8]) -> bool {
    memchr::memmem::find(body, format!(r#""fieldManager":"{AUDIT_MANAGER}""#).as_bytes()).is_some()
}

/// Builds the request for the engine. Returns `None` if the request is always allowed: it is neither a create nor an
/// update, has no object, or updates an object that is being deleted.
///
/// # Errors
/// If the received or the stored object can't be parsed.
pub(crate) fn build_engine_request(request: &AdmissionRequest<'_>) -> Result<Option<Request>, EnvelopeError> {
    let Some(operation) = read_operation(request) else { return Ok(None) };
    let (Some(object), old) = (request.parse_object()?, request.parse_old_object()?) else { return Ok(None) };
    let is_terminating = is_being_deleted(&object) || old.as_ref().is_some_and(is_being_deleted);
    if operation == Operation::Update && is_terminating {
        return Ok(None);
    }
    let name = match &*request.name {
        "" => ObjectRef::of(&object).name,
        name => name.to_owned(),
    };
    let version = format_api_version(&request.kind.group, &request.kind.version);
    Ok(Some(Request {
        operation,
        subresource: request.sub_resource.as_deref().filter(|name| !name.is_empty()).map(str::to_owned),
        target: ObjectRef::new(&version, &request.kind.kind, &request.namespace, &name),
        object: Arc::new(object),
        old: old.map(Arc::new),
        user: request.user_info.username.to_string(),
    }))
}

/// A request to the `scale` subresource of a workload, such as a StatefulSet or a Deployment. The request has only a
/// replica count, so the workload has to be looked up.
pub(crate) struct ScaleRequest {
    /// The workload that is scaled.
    pub(crate) target: ObjectRef,
    operation: Operation,
    replicas: i64,
    user: String,
}

impl ScaleRequest {
    /// Reads a request to the `scale` subresource; `None` if the target is not a known kind of scalable workload.
    ///
    /// # Errors
    /// If the received object can't be parsed.
    pub(crate) fn from_admission_request(request: &AdmissionRequest<'_>) -> Result<Option<Self>, EnvelopeError> {
        let resource = (&*request.resource.group, &*request.resource.resource);
        let mut scalable = Kind::all().iter().filter(|kind| kind.scales && kind.role == KindRole::Workload);
        let Some(kind) = scalable.find(|kind| (kind.group(), kind.plural) == resource) else {
            return Ok(None);
        };
        let Some(operation) = read_operation(request).filter(|_| !request.name.is_empty()) else { return Ok(None) };
        let Some(scale) = request.parse_object()? else { return Ok(None) };
        let version = format_api_version(&request.resource.group, &request.resource.version);
        Ok(Some(Self {
            target: ObjectRef::new(&version, kind.name, &request.namespace, &request.name),
            operation,
            // A `Scale` with `spec: {}` means zero replicas.
            replicas: json::at(&scale, "/spec/replicas").and_then(Value::as_i64).unwrap_or(0),
            user: request.user_info.username.to_string(),
        }))
    }

    /// Returns the equivalent request for the workload: the `stored_workload` object with the requested replica count.
    pub(crate) fn into_workload_request(self, stored_workload: Arc<Value>) -> Request {
        let mut object = (*stored_workload).clone();
        if let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut) {
            spec.insert("replicas".to_owned(), self.replicas.into());
        }
        Request {
            operation: self.operation,
            subresource: Some("scale".to_owned()),
            target: self.target,
            object: Arc::new(object),
            old: Some(stored_workload),
            user: self.user,
        }
    }
}

/// Returns true if the name of the object, of its governing Service or of a container is far longer than Kubernetes
/// allows. The API server calls mutating webhooks before it validates names, and every finding contains a copy of them.
pub(crate) fn has_oversized_name(request: &Request) -> bool {
    const MAX_BYTES: usize = 1024;
    let objects = [Some(&request.object), request.old.as_ref()].into_iter().flatten();
    let mut names = objects.map(|object| ObjectRef::of(object)).chain([request.target.clone()]);
    kubernetes::text_at(&request.object, "/spec/serviceName").len() > MAX_BYTES
        || measure_longest_container_name(&request.object) > MAX_BYTES
        || names
            .any(|name| name.api_version.len() + name.kind.len() + name.namespace.len() + name.name.len() > MAX_BYTES)
}

fn measure_longest_container_name(object: &Value) -> usize {
    let Some(template) = Kind::of(&ObjectRef::of(object)).and_then(|kind| json::at(object, kind.template?)) else {
        return 0;
    };
    let containers = ["/spec/containers", "/spec/initContainers"].map(|list| kubernetes::array_at(template, list));
    containers.into_iter().flatten().map(|container| kubernetes::text_at(container, "/name").len()).max().unwrap_or(0)
}

fn read_operation(request: &AdmissionRequest<'_>) -> Option<Operation> {
    match &*request.operation {
        "CREATE" => Some(Operation::Create),
        "UPDATE" => Some(Operation::Update),
        _ => None,
    }
}

fn format_api_version(group: &str, version: &str) -> String {
    if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn create(object: Value) -> Request {
        let (target, user) = (ObjectRef::of(&object), String::new());
        Request { operation: Operation::Create, subresource: None, target, object: Arc::new(object), old: None, user }
    }

    #[test]
    fn a_container_name_of_more_than_a_kibibyte_is_oversized() {
        for list in ["containers", "initContainers"] {
            for (length, is_oversized) in [(1024, false), (1025, true)] {
                let spec = json!({list: [{"name": "redis"}, {"name": "a".repeat(length)}]});
                let pod = json!({"apiVersion": "v1", "kind": "Pod", "spec": spec});
                let set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "spec": {"template": {"spec": spec}}});
                assert_eq!(
                    [pod, set].map(|object| has_oversized_name(&create(object))),
                    [is_oversized; 2],
                    "{list} {length}"
                );
            }
        }
    }
}
