//! Parses a Kubernetes Event of either API, `v1` or `events.k8s.io/v1`.

use jiff::Timestamp;
use serde_json::Value;

use crate::audit::pods::read_time;
use crate::kubernetes::{ObjectRef, json, text_at};

const TIMESTAMP_POINTERS: [&str; 6] = [
    "/firstTimestamp",
    "/lastTimestamp",
    "/eventTime",
    "/series/lastObservedTime",
    "/deprecatedFirstTimestamp",
    "/deprecatedLastTimestamp",
];
const COUNT_POINTERS: [&str; 3] = ["/series/count", "/count", "/deprecatedCount"];

pub(super) struct Event {
    pub(super) regarding: ObjectRef,
    uid: String,
    /// The part of the object that the Event is about, such as `spec.containers{redis}`.
    field_path: String,
    pub(super) reason: String,
    /// The Event's raw message, which may contain a password.
    pub(super) message: String,
    pub(super) first_seen: Timestamp,
    pub(super) last_seen: Timestamp,
    /// How often it has happened; `None` if the Event does not say.
    pub(super) count: Option<i64>,
}

impl Event {
    pub(super) fn from_json(event: &Value) -> Option<Self> {
        let object = event.get("involvedObject").or_else(|| event.get("regarding"))?;
        let namespace = text_at(event, "/metadata/namespace");
        let times = TIMESTAMP_POINTERS.iter().filter_map(|pointer| read_time(event, pointer));
        let created = read_time(event, "/metadata/creationTimestamp");
        Some(Self {
            regarding: ObjectRef::new(
                text_at(object, "/apiVersion"),
                text_at(object, "/kind"),
                namespace,
                text_at(object, "/name"),
            ),
            uid: text_at(object, "/uid").to_owned(),
            field_path: text_at(object, "/fieldPath").to_owned(),
            reason: text_at(event, "/reason").to_owned(),
            message: [text_at(event, "/message"), text_at(event, "/note")].concat(),
            first_seen: times.clone().min().or(created)?,
            last_seen: times.max().or(created)?,
            count: COUNT_POINTERS.iter().find_map(|pointer| json::at(event, pointer)?.as_i64()),
        })
    }

    /// Returns true unless the Event names another container.
    pub(super) fn may_be_about_container(&self, name: &str) -> bool {
        self.field_path.is_empty() || self.field_path.ends_with(&format!("{{{name}}}"))
    }

    /// Returns true if the Event is about `object`, and not about a deleted object of the same name. The namespaces
    /// must already match.
    pub(super) fn is_about_object(&self, object: &Value) -> bool {
        let uid = text_at(object, "/metadata/uid");
        self.regarding.name == text_at(object, "/metadata/name")
            && self.regarding.kind == text_at(object, "/kind")
            && (uid.is_empty() || self.uid.is_empty() || self.uid == uid)
    }
}
