//! The user that runs the commands of a container.

use serde_json::Value;

use crate::kubernetes::json;

/// The user that runs a container's commands, according to the `securityContext`.
pub(super) struct UserAndReadOnlyRoot {
    /// The UID from the container's or else the Pod's `runAsUser`; `None` if that is root, or if it is unset and the
    /// image's default user applies.
    pub(super) non_root_uid: Option<i64>,
    /// True if `readOnlyRootFilesystem` is set, so that only volumes are writable.
    pub(super) has_read_only_root: bool,
}

impl UserAndReadOnlyRoot {
    pub(super) fn from_security_context(pod_template: &Value, container: &Value) -> Self {
        let own = json::at(container, "/securityContext/runAsUser").and_then(Value::as_i64);
        let user = own.or_else(|| json::at(pod_template, "/spec/securityContext/runAsUser").and_then(Value::as_i64));
        let read_only = json::at(container, "/securityContext/readOnlyRootFilesystem");
        Self { non_root_uid: user.filter(|user| *user != 0), has_read_only_root: read_only == Some(&Value::Bool(true)) }
    }
}
