//! Explains why one Pod is not ready, from its status and its Events.
//!
//! Only messages about scheduling, volumes and the creation of containers are quoted. The messages of probes, hooks and
//! exits are a program's output, which may contain a password.

use jiff::Timestamp;
use serde_json::Value;

use super::event::Event;
use super::evidence::OutageEvidence;
use super::readiness::{container_statuses, find_false_or_unknown_condition, find_true_condition};
use crate::audit::pods::{read_start_error, read_time};
use crate::audit::quote::{find_redis_error_code, truncate_before_secrets};
use crate::kubernetes::{array_at, is_being_deleted, text_at};
use crate::report::ReadinessBlocker;

/// The phrases at which the scheduler's message is cut off: the rest only states that preemption would not help.
const SCHEDULER_MESSAGE_CUTOFFS: [&str; 2] = [" no new claims to deallocate", " preemption: "];
const SANDBOX_EVENTS: [&str; 3] = ["FailedCreatePodSandBox", "FailedCreatePodContainer", "NetworkNotReady"];
/// The longest interval, in seconds, at which Kubernetes repeats the Event of an ongoing failure.
const REPEAT_SECONDS: i64 = 10 * 60;

pub(super) struct OutageReason {
    pub(super) cause: ReadinessBlocker,
    pub(super) text: String,
}

impl OutageReason {
    /// Builds the text from Plimsoll's summary and a message of Kubernetes, which may be empty.
    pub(super) fn new(obstacle: ReadinessBlocker, summary: &str, kubernetes_message: &str) -> Self {
        let text = if kubernetes_message.is_empty() {
            truncate_before_secrets(summary)
        } else {
            format!("{}: {}", truncate_before_secrets(summary), truncate_before_secrets(kubernetes_message))
        };
        Self { cause: obstacle, text }
    }
}

/// A Pod that is not ready.
pub(super) struct UnreadyPod<'a> {
    pub(super) pod: &'a Value,
    pub(super) since: Timestamp,
    pub(super) evidence: &'a OutageEvidence,
}

impl UnreadyPod<'_> {
    /// Returns the reason why the Pod is unready, from the first step of its lifecycle that fails.
    pub(super) fn find_reason(&self) -> OutageReason {
        self.explain_node_failure()
            .or_else(|| self.explain_termination_or_eviction())
            .or_else(|| self.explain_scheduling_failure())
            .or_else(|| self.explain_volume_or_sandbox_failure())
            .or_else(|| self.explain_unready_container())
            .unwrap_or_else(|| self.explain_from_ready_condition())
    }

    /// Lists the Pod's Events with these reasons since it became unready, the latest first. The minute before is
    /// included, because the Event of a cause precedes the change of status.
    fn list_events_since_unready(&self, reasons: &[&str]) -> Vec<&Event> {
        let mut events = self.evidence.list_events_with_reasons(self.pod, reasons);
        events.retain(|event| event.last_seen.as_second() + 60 >= self.since.as_second());
        events
    }

    fn explain_node_failure(&self) -> Option<OutageReason> {
        let name = text_at(self.pod, "/spec/nodeName");
        if name.is_empty() {
            return None;
        }
        let mut message = "";
        let state = if let Some(node) = self.evidence.find_node_of_pod(self.pod) {
            message = text_at(find_false_or_unknown_condition(node, "Ready")?, "/message");
            "is not ready"
        } else if !self.evidence.nodes.is_empty() {
            "is gone"
        } else if self.has_evidence_of_lost_node() {
            "is not ready"
        } else {
            return None;
        };
        let deletion = if is_being_deleted(self.pod) { "it can't terminate, since " } else { "" };
        Some(OutageReason::new(ReadinessBlocker::Node, &format!("{deletion}its node {name} {state}"), message))
    }

    fn has_evidence_of_lost_node(&self) -> bool {
        // The node controller sets only `Ready` to false, and leaves `ContainersReady` true. A working kubelet would
        // update both.
        let is_stale = find_true_condition(self.pod, "ContainersReady").is_some();
        let is_evicted = find_true_condition(self.pod, "DisruptionTarget")
            .is_some_and(|target| matches!(text_at(target, "/reason"), "DeletionByTaintManager" | "DeletionByPodGC"));
        text_at(self.pod, "/status/reason") == "NodeLost"
            || (is_stale && is_evicted)
            || (find_false_or_unknown_condition(self.pod, "ContainersReady").is_none()
                && !self.list_events_since_unready(&["NodeNotReady"]).is_empty())
    }

    fn explain_termination_or_eviction(&self) -> Option<OutageReason> {
        if is_being_deleted(self.pod) {
            return Some(OutageReason::new(
                ReadinessBlocker::Termination,
                "it was deleted, and is still terminating",
                "",
            ));
        }
        let reason = text_at(self.pod, "/status/reason");
        if reason.is_empty() {
            return None;
        }
        Some(OutageReason::new(
            ReadinessBlocker::Node,
            &format!("its node does not run it ({reason})"),
            text_at(self.pod, "/status/message"),
        ))
    }

    fn explain_scheduling_failure(&self) -> Option<OutageReason> {
        if !text_at(self.pod, "/spec/nodeName").is_empty() || text_at(self.pod, "/status/phase") != "Pending" {
            return None;
        }
        let mut scheduler_text = find_false_or_unknown_condition(self.pod, "PodScheduled")
            .map_or("", |condition| text_at(condition, "/message"));
        if scheduler_text.is_empty() {
            scheduler_text = self
                .list_events_since_unready(&["FailedScheduling"])
                .first()
                .copied()
                .map_or("", |event| &event.message);
        }
        for tail in SCHEDULER_MESSAGE_CUTOFFS {
            scheduler_text = scheduler_text.split_once(tail).map_or(scheduler_text, |(start, _)| start);
        }
        let scheduling = OutageReason::new(
            ReadinessBlocker::Scheduling,
            "it is Pending without a node",
            scheduler_text.trim_end_matches('.'),
        );
        match self.explain_unbound_claim(scheduler_text) {
            Some(claim) => Some(OutageReason { text: format!("{}; {}", scheduling.text, claim.text), ..claim }),
            None => Some(scheduling),
        }
    }

    fn explain_unbound_claim(&self, scheduler_message: &str) -> Option<OutageReason> {
        let claim = self.evidence.find_unbound_claim_of_pod(self.pod)?;
        let mut events = self
            .evidence
            .list_events_with_reasons(claim, &["ProvisioningFailed", "FailedBinding", "VolumeMismatch", "ClaimLost"]);
        events.extend(self.evidence.list_events_with_reasons(claim, &["ExternalProvisioning"]));
        // Under WaitForFirstConsumer, an unbound claim is only the effect of a Pod without a node.
        if events.is_empty() && !scheduler_message.contains("unbound") {
            return None;
        }
        let name = text_at(claim, "/metadata/name");
        let summary = match text_at(claim, "/spec/storageClassName") {
            "" => format!("its claim {name} has no StorageClass and is not bound"),
            class => format!("its claim {name} of StorageClass {class} is not bound"),
        };
        Some(OutageReason::new(ReadinessBlocker::Volume, &summary, events.first().map_or("", |event| &event.message)))
    }

    /// Returns the volume or sandbox failure that keeps a scheduled Pod from starting any container.
    fn explain_volume_or_sandbox_failure(&self) -> Option<OutageReason> {
        if !container_statuses(self.pod).all(is_creating_or_initializing) {
            return None;
        }
        // Attach failures come first: an unattached volume also fails to mount, but that message is less specific.
        let mut events = self.list_events_since_unready(&["FailedAttachVolume"]);
        events.extend(self.list_events_since_unready(&["FailedMount", "FailedMapVolume"]));
        events.sort_by_key(|event| is_mount_timeout(event));
        events.extend(self.list_events_since_unready(&SANDBOX_EVENTS));
        let latest =
            events.iter().filter(|event| !is_mount_timeout(event)).map(|event| event.last_seen.as_second()).max();
        let event = events.iter().find(|event| Some(event.last_seen.as_second() + REPEAT_SECONDS) >= latest)?;
        let obstacle = if SANDBOX_EVENTS.contains(&event.reason.as_str()) {
            ReadinessBlocker::Container
        } else {
            ReadinessBlocker::Volume
        };
        Some(OutageReason::new(obstacle, &format!("it is in ContainerCreating ({})", event.reason), &event.message))
    }

    fn explain_unready_container(&self) -> Option<OutageReason> {
        let mut unready: Vec<&Value> = container_statuses(self.pod).filter(|status| status["ready"] != true).collect();
        unready.sort_by_key(|status| (is_creating_or_initializing(status), status["state"]["running"].is_object()));
        let status = *unready.first()?;
        let name = text_at(status, "/name");
        let is_init = array_at(self.pod, "/status/initContainerStatuses").contains(status);
        let container = if is_init { format!("init container {name}") } else { format!("container {name}") };
        let waiting_reason = text_at(status, "/state/waiting/reason");
        let start_error = read_start_error(status);
        if is_creating_or_initializing(status) {
            return Some(OutageReason::new(
                ReadinessBlocker::Unknown,
                &format!("{container} is still in {waiting_reason}"),
                "",
            ));
        }
        if !start_error.is_empty() || !matches!(waiting_reason, "" | "CrashLoopBackOff") {
            let state = if waiting_reason.is_empty() { "StartError" } else { waiting_reason };
            return Some(OutageReason::new(
                ReadinessBlocker::Container,
                &format!("{container} can't start ({state})"),
                start_error,
            ));
        }
        let failures = self.list_events_since_unready(&["Unhealthy"]);
        let latest = failures.first().map(|event| event.last_seen.as_second());
        let mut current = failures.iter().filter(|event| Some(event.last_seen.as_second() + REPEAT_SECONDS) >= latest);
        if let Some(code) = current.find_map(|event| find_redis_error_code(&event.message)) {
            return Some(OutageReason::new(
                ReadinessBlocker::Probe,
                &format!("{container} is not ready, and a probe gets {code}"),
                "",
            ));
        }
        Some(if read_time(status, "/state/running/startedAt").is_none() {
            let exit = status["state"].get("terminated").unwrap_or(&status["lastState"]["terminated"]);
            let how = if exit["reason"] == "OOMKilled" { "was OOMKilled" } else { "has exited" };
            OutageReason::new(ReadinessBlocker::Container, &format!("{container} {how}"), "")
        } else if is_init && failures.is_empty() {
            OutageReason::new(ReadinessBlocker::Container, &format!("{container} has not finished"), "")
        } else {
            let probe = if status["started"] == false { "startup" } else { "readiness" };
            OutageReason::new(
                ReadinessBlocker::Probe,
                &format!("{container} runs, but does not pass its {probe} probe"),
                "",
            )
        })
    }

    fn explain_from_ready_condition(&self) -> OutageReason {
        match find_false_or_unknown_condition(self.pod, "Ready") {
            Some(ready) if ready["reason"] == "ReadinessGatesNotReady" => {
                OutageReason::new(ReadinessBlocker::Unknown, "it waits for a readiness gate", "")
            }
            _ => {
                let node = text_at(self.pod, "/spec/nodeName");
                OutageReason::new(ReadinessBlocker::Unknown, &format!("its node {node} reports no reason"), "")
            }
        }
    }
}

fn is_creating_or_initializing(container_status: &Value) -> bool {
    matches!(text_at(container_status, "/state/waiting/reason"), "ContainerCreating" | "PodInitializing")
}

/// Returns true for the kubelet's generic Event about a timeout on volumes, which names no cause.
fn is_mount_timeout(event: &Event) -> bool {
    let event_text = &event.message;
    event_text.contains("Unable to attach or mount volumes")
}
