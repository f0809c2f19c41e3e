//! Creates Kubernetes Events for the fixes and warnings of a request from a service account. A review only queues the
//! Events, and a background task writes them.

use std::sync::Arc;
use std::time::Duration;

use kube::Client;
use sha2::{Digest as _, Sha256};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::sleep;

use super::metrics::Metrics;
use crate::cluster::{ApiError, EventKind, NewEvent, await_request_with_timeout};
use crate::engine::{Notices, Request, Verdict};
use crate::kubernetes::{is_dns_label, text_at};

const FIXED_EVENT: EventKind = EventKind {
    controller: "plimsoll.dev/webhook",
    instance: "plimsoll",
    action: "Admit",
    reason: "RedisFixed",
    event_type: "Normal",
};
const WARNING_EVENT: EventKind = EventKind { reason: "RedisWarning", event_type: "Warning", ..FIXED_EVENT };

/// The capacity of the queue. An Event takes about 1 KiB, and the capacity is enough for the first sync of a hundred
/// Redis servers.
const MAX_QUEUED_EVENTS: usize = 512;
/// The maximum number of warning Events for one request. The most severe warnings come first.
const MAX_WARNING_EVENTS: usize = 24;
/// The maximum length of an object's uid. An API server never generates a longer uid.
const MAX_UID_BYTES: usize = 64;
/// The pause after each write, which bounds the load on the API server.
const PAUSE_BETWEEN_WRITES: Duration = Duration::from_millis(200);
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// The sending end of the Event queue, which reviews use.
pub(crate) struct EventQueue {
    sender: Sender<NewEvent>,
    metrics: Arc<Metrics>,
}

/// The receiving end of the Event queue, which writes the Events to the API server.
pub(crate) struct EventWriter {
    receiver: Receiver<NewEvent>,
    metrics: Arc<Metrics>,
}

pub(crate) fn event_channel(metrics: &Arc<Metrics>) -> (EventQueue, EventWriter) {
    let (sender, receiver) = channel(MAX_QUEUED_EVENTS);
    (EventQueue { sender, metrics: Arc::clone(metrics) }, EventWriter { receiver, metrics: Arc::clone(metrics) })
}

impl EventQueue {
    /// Queues the Events for a validation that is not a dry run. This never blocks: if the queue is full, the Event is
    /// dropped.
    pub(crate) fn try_queue_events(&self, request: &Request, verdict: &Verdict) {
        let notices = Notices::from_validation(request, verdict);
        // `kubectl describe` finds Events by the object's uid, which a new object gets between mutation and validation.
        let uid = text_at(&request.object, "/metadata/uid");
        // The namespace is validated because any client of the webhook can forge it, and it becomes part of a URL path.
        if notices.is_empty() || uid.is_empty() || uid.len() > MAX_UID_BYTES || !is_dns_label(&request.target.namespace)
        {
            return;
        }
        let revision = Sha256::digest(
            Notices::pod_template_or_spec_or_data(&request.object).map(ToString::to_string).unwrap_or_default(),
        );
        let revision: String = revision.iter().map(|byte| format!("{byte:02x}")).collect();
        let fixed = notices.fixed.iter().map(|note| (&FIXED_EVENT, note));
        let warned = notices.warnings.iter().take(MAX_WARNING_EVENTS).map(|note| (&WARNING_EVENT, note));
        for (kind, note) in fixed.chain(warned) {
            let event = kind.build_event(request.target.clone(), uid, &format!("{revision} {note}"), note);
            if self.sender.try_send(event).is_err() {
                self.metrics.count_kubernetes_event("dropped");
            }
        }
    }
}

impl EventWriter {
    /// Writes the queued Events one at a time, without retries. A repeated error is logged only once, until a write
    /// succeeds or the error changes.
    pub(crate) async fn write_queued_events(mut self, client: Client) {
        let mut last_error = None;
        while let Some(event) = self.receiver.recv().await {
            let error = await_request_with_timeout(WRITE_TIMEOUT, event.create_unless_exists(&client)).await.err();
            if let Some(error) = &error
                && last_error.as_ref() != Some(error)
            {
                log_write_error(error);
            }
            self.metrics.count_kubernetes_event(if error.is_some() { "failed" } else { "written" });
            last_error = error;
            sleep(PAUSE_BETWEEN_WRITES).await;
        }
    }
}

fn log_write_error(error: &ApiError) {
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
    use crate::engine::Operation;
    use crate::kubernetes::ObjectRef;

    fn request_in_namespace(namespace: &str) -> Request {
        Request {
            operation: Operation::Create,
            subresource: None,
            target: ObjectRef::new("apps/v1", "StatefulSet", namespace, "cart"),
            object: Arc::new(json!({"metadata": {"uid": "u-1"}})),
            old: None,
            user: "system:serviceaccount:argocd:controller".to_owned(),
        }
    }

    fn verdict_with_warning() -> Verdict {
        Verdict { warnings: vec!["a warning".to_owned()], ..Verdict::default() }
    }

    #[test]
    fn a_full_queue_drops_events_and_counts_them() {
        let metrics = Arc::new(Metrics::new());
        let (queue, writer) = event_channel(&metrics);
        for _ in 0..MAX_QUEUED_EVENTS + 3 {
            queue.try_queue_events(&request_in_namespace("shop"), &verdict_with_warning());
        }
        assert_eq!(writer.receiver.len(), MAX_QUEUED_EVENTS);
        assert!(metrics.render().contains(r#"plimsoll_events_total{result="dropped"} 3"#));
    }

    #[test]
    fn a_forged_namespace_gets_no_event() {
        let (queue, writer) = event_channel(&Arc::new(Metrics::new()));
        queue.try_queue_events(&request_in_namespace("shop/../other"), &verdict_with_warning());
        assert!(writer.receiver.is_empty());
    }
}
