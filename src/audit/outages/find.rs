//! Decides whether a workload has lacked ready Pods for long enough to be an outage, and formats the message.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::Value;

use super::event::Event;
use super::evidence::OutageEvidence;
use super::readiness::{
    creation_time, find_false_or_unknown_condition, find_true_condition, has_long_crash_loop, is_within_grace_period,
    last_transition_time, unready_since,
};
use super::reason::{OutageReason, UnreadyPod};
use super::subject::MonitoredWorkload;
use crate::kubernetes::{
    find_controller_owner, is_being_deleted, list_possible_owning_workloads, string_in_map, text_at,
};
use crate::report::{ReadinessBlocker, format_count_with_noun};

/// Pods of a workload that are missing or not ready, for one kind of reason.
#[derive(Debug, Clone)]
pub(in crate::audit) struct Outage {
    pub(in crate::audit) cause: ReadinessBlocker,
    /// True if the workload has no ready Pod.
    pub(in crate::audit) is_down: bool,
    pub(in crate::audit) since: Option<Timestamp>,
    /// The names of the unready Pods; empty if the Pods do not exist.
    pub(in crate::audit) pods: Vec<String>,
    pub(in crate::audit) message: String,
}

/// A workload with its current Pods and the number of them that are ready.
struct WorkloadHealth<'a> {
    subject: &'a MonitoredWorkload,
    evidence: &'a OutageEvidence,
    pods: Vec<&'a Value>,
    ready: u64,
}

pub(in crate::audit) fn find_outages(subject: &MonitoredWorkload, evidence: &OutageEvidence) -> Vec<Outage> {
    let health = WorkloadHealth::new(subject, evidence);
    let mut outages = health.find_unready_pod_outages();
    outages.extend(health.find_pod_creation_outage());
    if outages.is_empty() {
        outages.extend(health.find_idle_operator_outage().or_else(|| health.find_unexplained_outage()));
    }
    outages
}

impl<'a> WorkloadHealth<'a> {
    fn new(subject: &'a MonitoredWorkload, evidence: &'a OutageEvidence) -> Self {
        let mut pods: Vec<&Value> = evidence.pods_of_workload(subject).collect();
        // Finished Pods are skipped: their controller replaces them, but may not delete them.
        pods.retain(|pod| {
            find_controller_owner(pod).is_none()
                || !matches!(text_at(pod, "/status/phase"), "Failed" | "Succeeded")
                || is_being_deleted(pod)
        });
        if count_as_u64(pods.iter().filter(|pod| !is_being_deleted(pod))) >= subject.desired_pods {
            pods.retain(|pod| !is_being_deleted(pod));
        }
        let ready = if pods.is_empty() {
            subject.count_ready_pods_in_status()
        } else {
            count_as_u64(pods.iter().filter(|pod| unready_since(pod, evidence.find_node_of_pod(pod)).is_none()))
        };
        Self { subject, evidence, pods, ready }
    }

    fn is_within_grace_period(&self, time: Option<Timestamp>) -> bool {
        time.is_some_and(|time| is_within_grace_period(time, self.evidence.now))
    }

    /// Returns one outage for each kind of cause that has kept Pods unready past the grace period.
    fn find_unready_pod_outages(&self) -> Vec<Outage> {
        let mut overdue = Vec::new();
        for pod in &self.pods {
            let Some(since) = unready_since(pod, self.evidence.find_node_of_pod(pod)) else { continue };
            if (!self.is_within_grace_period(Some(since)) || has_long_crash_loop(pod)) && !self.is_being_replaced(pod) {
                overdue.push(UnreadyPod { pod, since, evidence: self.evidence });
            }
        }
        overdue.sort_by_key(|unready| unready.since);
        let mut by_cause: BTreeMap<ReadinessBlocker, Vec<&UnreadyPod>> = BTreeMap::new();
        for unready in &overdue {
            by_cause.entry(unready.find_reason().cause).or_default().push(unready);
        }
        by_cause.values().filter_map(|same_cause| self.build_outage_for_unready_pods(same_cause)).collect()
    }

    /// Returns true if a rollout has just created a Pod of a different revision than `pod`.
    fn is_being_replaced(&self, pod: &Value) -> bool {
        self.pods.iter().any(|other| {
            self.is_within_grace_period(creation_time(other)) && read_pod_revision(other) != read_pod_revision(pod)
        })
    }

    fn build_outage_for_unready_pods(&self, pods_with_same_cause: &[&UnreadyPod]) -> Option<Outage> {
        let first = pods_with_same_cause.first()?;
        let is_newer = |other: &&Value| {
            read_pod_revision(other) != read_pod_revision(first.pod) && creation_time(other) <= creation_time(first.pod)
        };
        let rollout = if self.ready > 0 && self.pods.iter().any(is_newer) { "the rollout is stuck: " } else { "" };
        let others = if pods_with_same_cause.len() > 1 {
            format!(", like {} more,", pods_with_same_cause.len() - 1)
        } else {
            String::new()
        };
        let symptom = format!("{rollout}Pod {}{others} has not been ready", text_at(first.pod, "/metadata/name"));
        let pods =
            pods_with_same_cause.iter().map(|unready| text_at(unready.pod, "/metadata/name").to_owned()).collect();
        Some(Outage { pods, ..self.new_outage(&symptom, Some(first.since), &first.find_reason()) })
    }

    /// Returns an outage if the API server rejects the workload's Pods, for example for a quota, Pod Security or a
    /// webhook.
    fn find_pod_creation_outage(&self) -> Option<Outage> {
        let stored = self.subject.stored.as_deref()?;
        let (since, message) = if let Some(failure) = find_true_condition(stored, "ReplicaFailure") {
            (last_transition_time(failure), text_at(failure, "/message"))
        } else {
            let refusals = self.list_failed_create_events();
            let latest = *refusals.iter().max_by_key(|event| event.last_seen)?;
            (refusals.iter().map(|event| event.first_seen).min(), latest.message.as_str())
        };
        if self.is_within_grace_period(since)
            || self.pods.iter().any(|pod| self.is_within_grace_period(creation_time(pod)))
        {
            return None;
        }
        Some(self.new_outage(
            "a Pod has been missing",
            since,
            &OutageReason::new(ReadinessBlocker::Creation, "it can't be created", message),
        ))
    }

    /// Lists the `FailedCreate` Events since the last Pod was created; empty if no Pod is missing.
    fn list_failed_create_events(&self) -> Vec<&'a Event> {
        if count_as_u64(self.pods.iter()) >= self.subject.desired_pods || self.ready >= self.subject.desired_pods {
            return Vec::new();
        }
        let created =
            self.list_workload_events().filter(|event| event.reason == "SuccessfulCreate").map(|event| event.last_seen);
        let last_created = self.pods.iter().filter_map(|pod| creation_time(pod)).chain(created).max();
        self.list_workload_events()
            .filter(|event| event.reason == "FailedCreate" && Some(event.last_seen) >= last_created)
            .collect()
    }

    /// Lists the Events of the workload and of its ReplicaSets.
    fn list_workload_events(&self) -> impl Iterator<Item = &'a Event> + use<'a> {
        let MonitoredWorkload { name, stored, .. } = self.subject;
        self.evidence.list_events_by_name_prefix(&name.namespace, &name.name).into_iter().filter(move |event| {
            if event.regarding.kind == name.kind {
                return stored.as_ref().is_some_and(|stored| event.is_about_object(stored));
            }
            list_possible_owning_workloads(&event.regarding).contains(name)
        })
    }

    /// Returns an outage if an operator has created neither a workload nor a Pod for its custom resource.
    fn find_idle_operator_outage(&self) -> Option<Outage> {
        let MonitoredWorkload { resource, name, stored, .. } = self.subject;
        let created = creation_time(resource)?;
        let pods = self.evidence.pod_names_in_namespace(&name.namespace)?;
        // Another version of the operator may give its workloads other names.
        let has_pod = || pods.iter().any(|pod| pod.contains(text_at(resource, "/metadata/name")));
        if stored.is_some() || !self.pods.is_empty() || self.is_within_grace_period(Some(created)) || has_pod() {
            return None;
        }
        let reason =
            OutageReason::new(ReadinessBlocker::Operator, "its operator may not be running, or may refuse it", "");
        Some(self.new_outage("the resource has no Pod", None, &reason))
    }

    /// Returns an outage if the workload's status lacks ready Pods, although no Pod and no Event shows a cause.
    fn find_unexplained_outage(&self) -> Option<Outage> {
        let subject = self.subject;
        let stored = subject.stored.as_deref()?;
        let since = find_false_or_unknown_condition(stored, "Available").and_then(last_transition_time);
        if subject.name.kind == "Pod"
            || !subject.is_current_generation_observed()
            || self.ready >= subject.desired_pods
            || self.is_within_grace_period(since)
            || self.is_within_grace_period(Some(creation_time(stored)?))
            || self.is_controller_still_working()
        {
            return None;
        }
        if subject.count_pods_in_status().max(count_as_u64(self.pods.iter())) < subject.desired_pods
            && self.ready >= subject.count_pods_in_status()
        {
            let reason = OutageReason::new(ReadinessBlocker::Creation, "no Event that was read says why", "");
            return Some(self.new_outage("its controller has not created a missing Pod", since, &reason));
        }
        let reason = OutageReason::new(ReadinessBlocker::Unknown, "its Pods were not read", "");
        Some(self.new_outage("the workload has been unavailable", Some(since?), &reason))
    }

    /// Returns true if the workload's controller is waiting for a new Pod, has just acted, or is retrying to create a
    /// Pod.
    fn is_controller_still_working(&self) -> bool {
        let is_step = |event: &Event| {
            ["SuccessfulCreate", "SuccessfulDelete", "ScalingReplicaSet"].contains(&event.reason.as_str())
        };
        self.ready < count_as_u64(self.pods.iter())
            || self.pods.iter().any(|pod| {
                self.is_within_grace_period(find_true_condition(pod, "Ready").and_then(last_transition_time))
            })
            || self
                .list_workload_events()
                .any(|event| is_step(event) && self.is_within_grace_period(Some(event.last_seen)))
            || !self.list_failed_create_events().is_empty()
            || self
                .subject
                .stored
                .as_ref()
                .is_some_and(|stored| find_true_condition(stored, "ReplicaFailure").is_some())
    }

    fn new_outage(&self, symptom: &str, since: Option<Timestamp>, reason: &OutageReason) -> Outage {
        let desired = format_count_with_noun(usize::try_from(self.subject.desired_pods).unwrap_or(usize::MAX), "Pod");
        let duration = since
            .map(|since| format_duration_suffix(self.evidence.now.as_second() - since.as_second()))
            .unwrap_or_default();
        let message = format!("{} of {desired} ready; {symptom}{duration}: {}", self.ready, reason.text);
        Outage { cause: reason.cause, is_down: self.ready == 0, since, pods: Vec::new(), message }
    }
}

fn count_as_u64<T>(items: impl Iterator<Item = T>) -> u64 {
    u64::try_from(items.count()).unwrap_or(u64::MAX)
}

/// Returns an identifier that all Pods of one Pod template share: the revision hash, or else the owner's name.
fn read_pod_revision(pod: &Value) -> Option<String> {
    let label = string_in_map(pod, "/metadata/labels", "controller-revision-hash");
    label.map(str::to_owned).or_else(|| Some(find_controller_owner(pod)?.name))
}

/// Formats a duration as a message suffix such as ` for 2 hours`; empty below about two minutes.
fn format_duration_suffix(seconds: i64) -> String {
    match (seconds + 30) / 60 {
        ..2 => String::new(),
        minutes @ 2..110 => format!(" for {minutes} minutes"),
        minutes @ 110..2880 => format!(" for {} hours", (minutes + 30) / 60),
        minutes => format!(" for {} days", minutes / 1440),
    }
}
