//! Writes Kubernetes Events. An Event's name is derived from the object that it is about and a deduplication key, so
//! the API server stores it only once, even if several replicas of Plimsoll write it.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client};
use sha2::{Digest as _, Sha256};

use crate::kubernetes::ObjectRef;

/// The maximum number of bytes of an object's name that go into the name of its Event.
const MAX_NAME_BYTES: usize = 200;
/// The maximum length of an Event's `note` that the API server accepts, in bytes.
const MAX_NOTE_BYTES: usize = 1024;

/// The fields that all Kubernetes Events with the same `reason` share.
#[derive(Debug)]
pub(crate) struct EventKind {
    pub(crate) controller: &'static str,
    pub(crate) instance: &'static str,
    pub(crate) action: &'static str,
    pub(crate) reason: &'static str,
    /// The Event's `type`: `Normal` or `Warning`.
    pub(crate) event_type: &'static str,
}

/// A Kubernetes Event that is built, but not yet sent to the API server.
#[derive(Debug)]
pub(crate) struct NewEvent {
    kind: &'static EventKind,
    name: String,
    regarding: ObjectRef,
    uid: String,
    note: String,
}

impl EventKind {
    /// Builds an Event about the object with this `uid`. Events with the same `uid` and `deduplication_key` get the
    /// same name, so only the first is stored.
    pub(crate) fn build_event(
        &'static self,
        regarding: ObjectRef,
        uid: &str,
        deduplication_key: &str,
        note: &str,
    ) -> NewEvent {
        let digest = Sha256::digest(format!("{uid} {deduplication_key}"));
        let digest: String = digest.iter().take(8).map(|byte| format!("{byte:02x}")).collect();
        let name =
            format!("{}.{digest}", truncate_to_bytes(&regarding.name, MAX_NAME_BYTES).trim_end_matches(['-', '.']));
        NewEvent {
            kind: self,
            name,
            regarding,
            uid: uid.to_owned(),
            note: truncate_to_bytes(note, MAX_NOTE_BYTES).to_owned(),
        }
    }
}

impl NewEvent {
    /// Creates the Event, unless it already exists. The API server keeps Events for an hour by default.
    pub(crate) async fn create_unless_exists(self, client: &Client) -> Result<(), kube::Error> {
        let Self { kind, name, regarding, uid, note } = self;
        let api: Api<Event> = Api::namespaced(client.clone(), &regarding.namespace);
        let namespace = Some(regarding.namespace);
        let event = Event {
            action: Some(kind.action.to_owned()),
            event_time: Some(MicroTime(Timestamp::now())),
            metadata: ObjectMeta { name: Some(name), namespace: namespace.clone(), ..ObjectMeta::default() },
            note: Some(note),
            reason: Some(kind.reason.to_owned()),
            regarding: Some(ObjectReference {
                api_version: Some(regarding.api_version),
                kind: Some(regarding.kind),
                name: Some(regarding.name),
                namespace,
                uid: Some(uid),
                ..ObjectReference::default()
            }),
            reporting_controller: Some(kind.controller.to_owned()),
            reporting_instance: Some(kind.instance.to_owned()),
            type_: Some(kind.event_type.to_owned()),
            ..Event::default()
        };
        match api.create(&PostParams::default(), &event).await {
            Err(kube::Error::Api(status)) if status.code == 409 => Ok(()),
            written => written.map(drop),
        }
    }
}

fn truncate_to_bytes(text: &str, max_bytes: usize) -> &str {
    text.get(..text.floor_char_boundary(max_bytes)).unwrap_or_default()
}
