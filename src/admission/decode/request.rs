//! From the fields of a review to a request for the engine.

use std::sync::Arc;

use serde_json::Value;

use super::envelope_error::EnvelopeError;
use crate::admission::envelope::AdmissionRequest;
use crate::cluster::AUDIT_MANAGER;
use crate::engine::{Operation, Request};
use crate::kubernetes::{self, Kind, KindRole, ObjectRef, is_being_deleted, json};

/// Whether an object of the request may concern us. Checks its text, so most requests never get a tree.
pub(crate) fn may_concern_redis(request: &AdmissionRequest<'_>) -> bool {
    let is_scale = request.sub_resource.as_deref() == Some("scale"); // It holds a number, and no word.
    let objects = [request.object, request.old_object];
    let is_external =
        &*request.kind.kind == "Service" && request.object.is_some_and(|raw| kubernetes::may_be_external(raw.get()));
    is_scale
        || is_external
        || objects.into_iter().flatten().any(|raw| kubernetes::may_concern_server(raw.get().as_bytes()))
}

/// Whether a review has the field manager of `audit --server-dry-run` in its options. That tries one patch alone, and wants
/// the verdict of a real request. Searching the text is enough: a false match only makes a dry run as strict as an apply.
pub(crate) fn is_from_audit(body: &[u8]) -> bool {
    memchr::memmem::find(body, format!(r#""fieldManager":"{AUDIT_MANAGER}""#).as_bytes()).is_some()
}

/// The request for the engine; nothing where it is certain to pass.
///
/// # Errors
/// When an object of the review can't be read.
pub(crate) fn read_request(request: &AdmissionRequest<'_>) -> Result<Option<Request>, EnvelopeError> {
    let Some(operation) = read_operation(request) else { return Ok(None) };
    let (Some(object), old) = (request.parse_object()?, request.parse_old_object()?) else { return Ok(None) };
    let is_leaving = is_being_deleted(&object) || old.as_ref().is_some_and(is_being_deleted);
    if operation == Operation::Update && is_leaving {
        return Ok(None);
    }
    let name = match &*request.name {
        "" => ObjectRef::of(&object).name,
        name => name.to_owned(),
    };
    let version = join_api_version(&request.kind.group, &request.kind.version);
    Ok(Some(Request {
        operation,
        subresource: request.sub_resource.as_deref().filter(|name| !name.is_empty()).map(str::to_owned),
        target: ObjectRef::new(&version, &request.kind.kind, &request.namespace, &name),
        object: Arc::new(object),
        old: old.map(Arc::new),
        user: request.user_info.username.to_string(),
    }))
}

/// A scale of a StatefulSet or a Deployment. It holds only a number: the object itself has to be looked up.
pub(crate) struct Scale {
    /// The object that is scaled.
    pub(crate) target: ObjectRef,
    operation: Operation,
    replicas: i64,
    user: String,
}

impl Scale {
    /// The scale of a review; nothing where it is of another kind of object.
    ///
    /// # Errors
    /// When the object of the review can't be read.
    pub(crate) fn read(request: &AdmissionRequest<'_>) -> Result<Option<Self>, EnvelopeError> {
        let resource = (&*request.resource.group, &*request.resource.resource);
        let mut scalable = Kind::all().iter().filter(|kind| kind.scales && kind.role == KindRole::Workload);
        let Some(kind) = scalable.find(|kind| (kind.group(), kind.plural) == resource) else {
            return Ok(None);
        };
        let Some(operation) = read_operation(request).filter(|_| !request.name.is_empty()) else { return Ok(None) };
        let Some(scale) = request.parse_object()? else { return Ok(None) };
        let version = join_api_version(&request.resource.group, &request.resource.version);
        Ok(Some(Self {
            target: ObjectRef::new(&version, kind.name, &request.namespace, &request.name),
            operation,
            replicas: json::at(&scale, "/spec/replicas").and_then(Value::as_i64).unwrap_or(0), // `spec: {}` is zero.
            user: request.user_info.username.to_string(),
        }))
    }

    /// The request behind the scale: the stored object, with the number of replicas that is wanted.
    pub(crate) fn into_request(self, stored: Arc<Value>) -> Request {
        let mut object = (*stored).clone();
        if let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut) {
            spec.insert("replicas".to_owned(), self.replicas.into());
        }
        Request {
            operation: self.operation,
            subresource: Some("scale".to_owned()),
            target: self.target,
            object: Arc::new(object),
            old: Some(stored),
            user: self.user,
        }
    }
}

/// Whether a request gives its object, or the Service of that, a name that no object can have. Mutating webhooks are asked before that is
/// checked, and every finding holds the name.
pub(crate) fn has_long_name(request: &Request) -> bool {
    const MAX_BYTES: usize = 1024;
    let objects = [Some(&request.object), request.old.as_ref()].into_iter().flatten();
    let mut names = objects.map(|object| ObjectRef::of(object)).chain([request.target.clone()]);
    kubernetes::text(&request.object, "/spec/serviceName").len() > MAX_BYTES
        || names
            .any(|name| name.api_version.len() + name.kind.len() + name.namespace.len() + name.name.len() > MAX_BYTES)
}

fn read_operation(request: &AdmissionRequest<'_>) -> Option<Operation> {
    match &*request.operation {
        "CREATE" => Some(Operation::Create),
        "UPDATE" => Some(Operation::Update),
        _ => None,
    }
}

fn join_api_version(group: &str, version: &str) -> String {
    if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") }
}
