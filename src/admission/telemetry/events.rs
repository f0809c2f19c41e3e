//! Events for the fixes and warnings of a service account's request. A review only queues them; a task of its own writes.

use std::sync::Arc;
use std::time::Duration;

use kube::Client;
use sha2::{Digest as _, Sha256};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::sleep;

use super::metrics::Metrics;
use crate::cluster::{ApiError, EventKind, NewEvent, answer_within};
use crate::engine::{Answer, Notices, Request};
use crate::kubernetes::{is_label, text};

const FIXED: EventKind = EventKind {
    controller: "plimsoll.dev/webhook",
    instance: "plimsoll",
    action: "Admit",
    reason: "RedisFixed",
    event_type: "Normal",
};
const WARNED: EventKind = EventKind { reason: "RedisWarning", event_type: "Warning", ..FIXED };

/// Events that wait, of about 1 KiB each: enough for the first sync of a hundred servers.
const MAX_QUEUED: usize = 512;
/// Warnings of one request. The most severe come first.
const MAX_WARNINGS: usize = 24;
/// A longer uid was not made by an API server.
const MAX_UID: usize = 64;
/// The pause after each write, which bounds the load on the API server.
const PAUSE: Duration = Duration::from_millis(200);
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// The reviews' end of the queue.
pub(crate) struct EventQueue {
    sender: Sender<NewEvent>,
    metrics: Arc<Metrics>,
}

/// The writer's end of the queue.
pub(crate) struct EventWriter {
    receiver: Receiver<NewEvent>,
    metrics: Arc<Metrics>,
}

pub(crate) fn event_channel(metrics: &Arc<Metrics>) -> (EventQueue, EventWriter) {
    let (sender, receiver) = channel(MAX_QUEUED);
    (EventQueue { sender, metrics: Arc::clone(metrics) }, EventWriter { receiver, metrics: Arc::clone(metrics) })
}

impl EventQueue {
    /// Queues the Events of a validation that is no dry run. Never waits: an Event that finds the queue full is dropped.
    pub(crate) fn offer(&self, request: &Request, answer: &Answer) {
        let notices = Notices::of(request, answer);
        // `kubectl describe` finds Events by the uid, which a new object gets between the two hooks.
        let uid = text(&request.object, "/metadata/uid");
        // Whoever reaches the port may name any namespace, and it becomes part of a path.
        if notices.is_empty() || uid.is_empty() || uid.len() > MAX_UID || !is_label(&request.target.namespace) {
            return;
        }
        let revision = Sha256::digest(Notices::revision(&request.object).map(ToString::to_string).unwrap_or_default());
        let revision: String = revision.iter().map(|byte| format!("{byte:02x}")).collect();
        let fixed = notices.fixed.iter().map(|note| (&FIXED, note));
        let warned = notices.warnings.iter().take(MAX_WARNINGS).map(|note| (&WARNED, note));
        for (kind, note) in fixed.chain(warned) {
            let event = kind.on(request.target.clone(), uid, &format!("{revision} {note}"), note);
            if self.sender.try_send(event).is_err() {
                self.metrics.count_event("dropped");
            }
        }
    }
}

impl EventWriter {
    /// Writes Events one at a time. One that fails is not tried again, and an error is logged once until a write succeeds.
    pub(crate) async fn run(mut self, client: Client) {
        let mut last_error = None;
        while let Some(event) = self.receiver.recv().await {
            let error = answer_within(WRITE_TIMEOUT, event.write(&client)).await.err();
            if let Some(error) = error
                && last_error != Some(error)
            {
                log_error(error);
            }
            self.metrics.count_event(if error.is_some() { "failed" } else { "written" });
            last_error = error;
            sleep(PAUSE).await;
        }
    }
}

fn log_error(error: ApiError) {
    let advice = match error {
        ApiError::Answered(403) => ": allow `create` on events.events.k8s.io, or serve with --no-events",
        _ => "",
    };
    tracing::warn!(error = error.to_string(), "Events can't be written{advice}");
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::engine::{Operation, Verdict};
    use crate::kubernetes::ObjectRef;

    fn request(namespace: &str) -> Request {
        Request {
            operation: Operation::Create,
            subresource: None,
            target: ObjectRef::new("apps/v1", "StatefulSet", namespace, "cart"),
            object: Arc::new(json!({"metadata": {"uid": "u-1"}})),
            old: None,
            user: "system:serviceaccount:argocd:controller".to_owned(),
        }
    }

    fn warning() -> Answer {
        Verdict { warnings: vec!["a warning".to_owned()], ..Verdict::default() }.into()
    }

    #[test]
    fn a_full_queue_drops_and_counts() {
        let metrics = Arc::new(Metrics::new());
        let (queue, writer) = event_channel(&metrics);
        for _ in 0..MAX_QUEUED + 3 {
            queue.offer(&request("shop"), &warning());
        }
        assert_eq!(writer.receiver.len(), MAX_QUEUED);
        assert!(metrics.render().contains(r#"plimsoll_events_total{result="dropped"} 3"#));
    }

    #[test]
    fn a_forged_namespace_gets_no_event() {
        let (queue, writer) = event_channel(&Arc::new(Metrics::new()));
        queue.offer(&request("shop/../other"), &warning());
        assert!(writer.receiver.is_empty());
    }
}
