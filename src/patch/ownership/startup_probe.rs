//! Handles an owned `startupProbe`. Its command is a copy of the liveness probe's command, and must not be kept once
//! that command changes.

use serde_json::Value;

use super::mark::{Entry, Key};
use crate::patch::{container_path, edit};

pub(crate) const STARTUP_PROBE_PATH: &str = "startupProbe";

/// Returns true if `entry` is a `startupProbe` whose command differs from the current liveness probe's command. Such a
/// probe might never succeed.
pub(crate) fn is_outdated_startup_probe(object: &Value, key: &Key, entry: &Entry) -> bool {
    let liveness =
        container_path::find_container_pointer(object, &key.container).map(|at| at.join("livenessProbe/exec"));
    key.path == STARTUP_PROBE_PATH && liveness.and_then(|at| at.find(object)) != entry.set.get("exec")
}

/// Removes the owned `exec` handler if an apply has merged the user's own handler into the `startupProbe`, because the
/// API server refuses a probe with two handlers.
pub(super) fn remove_exec_if_user_added_handler(object: &mut Value, key: &Key, entry: &Entry) {
    let Some(at) = container_path::pointer_for_mark_key(object, key).filter(|_| key.path == STARTUP_PROBE_PATH) else {
        return;
    };
    let Some(probe) = at.find(object) else { return };
    let has_other_handler = ["tcpSocket", "httpGet", "grpc"].iter().any(|handler| probe[handler].is_object());
    if has_other_handler && probe.get("exec") == entry.set.get("exec") {
        edit::remove(object, &at.key("exec"));
    }
}
