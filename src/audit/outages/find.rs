//! Decides whether a workload has lacked ready Pods for long enough to be an outage, and formats the message.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::Value;

use super::event::Event;
use super::evidence::Evidence;
use super::readiness::{
    creation_time, has_long_crash_loop, is_recent, met_condition, transition_time, unmet_condition, unready_since,
};
use super::reason::{Reason, UnreadyPod};
use super::subject::Subject;
use crate::kubernetes::{
    find_controller_owner, is_being_deleted, list_possible_owning_workloads, string_in_map, text_at,
};
use crate::report::{Obstacle, counted};

/// Pods of a workload that are missing or not ready, for one kind of reason.
#[derive(Debug, Clone)]
pub(in crate::audit) struct Outage {
    pub(in crate::audit) obstacle: Obstacle,
    /// True if the workload has no ready Pod.
    pub(in crate::audit) is_down: bool,
    pub(in crate::audit) since: Option<Timestamp>,
    /// The names of the unready Pods; empty if the Pods do not exist.
    pub(in crate::audit) pods: Vec<String>,
    pub(in crate::audit) message: String,
}

/// A workload with its current Pods and the number of them that are ready.
struct Census<'a> {
    subject: &'a Subject,
    evidence: &'a Evidence,
    pods: Vec<&'a Value>,
    ready: u64,
}

pub(in crate::audit) fn find_outages(subject: &Subject, evidence: &Evidence) -> Vec<Outage> {
    let health = Census::take(subject, evidence);
    let mut outages = health.find_unready();
    outages.extend(health.find_refused());
    if outages.is_empty() {
        outages.extend(health.find_unmade().or_else(|| health.find_missing()));
    }
    outages
}

impl<'a> Census<'a> {
    fn take(subject: &'a Subject, evidence: &'a Evidence) -> Self {
        let mut pods: Vec<&Value> = evidence.pods_of(subject).collect();
        // Finished Pods are skipped: their controller replaces them, but may not delete them.
        pods.retain(|pod| {
            find_controller_owner(pod).is_none()
                || !matches!(text_at(pod, "/status/phase"), "Failed" | "Succeeded")
                || is_being_deleted(pod)
        });
        if count(pods.iter().filter(|pod| !is_being_deleted(pod))) >= subject.desired {
            pods.retain(|pod| !is_being_deleted(pod));
        }
        let ready = if pods.is_empty() {
            subject.ready_in_status()
        } else {
            count(pods.iter().filter(|pod| unready_since(pod, evidence.node_of(pod)).is_none()))
        };
        Self { subject, evidence, pods, ready }
    }

    fn is_recent(&self, time: Option<Timestamp>) -> bool {
        time.is_some_and(|time| is_recent(time, self.evidence.now))
    }

    /// Returns one outage for each kind of cause that has kept Pods unready past the grace period.
    fn find_unready(&self) -> Vec<Outage> {
        let mut overdue = Vec::new();
        for pod in &self.pods {
            let Some(since) = unready_since(pod, self.evidence.node_of(pod)) else { continue };
            if (!self.is_recent(Some(since)) || has_long_crash_loop(pod)) && !self.is_being_replaced(pod) {
                overdue.push(UnreadyPod { pod, since, evidence: self.evidence });
            }
        }
        overdue.sort_by_key(|unready| unready.since);
        let mut by_cause: BTreeMap<Obstacle, Vec<&UnreadyPod>> = BTreeMap::new();
        for unready in &overdue {
            by_cause.entry(unready.explain().obstacle).or_default().push(unready);
        }
        by_cause.values().filter_map(|same_cause| self.describe_unready(same_cause)).collect()
    }

    /// Returns true if a rollout has just created a Pod of a different revision than `pod`.
    fn is_being_replaced(&self, pod: &Value) -> bool {
        self.pods.iter().any(|other| self.is_recent(creation_time(other)) && revision(other) != revision(pod))
    }

    fn describe_unready(&self, pods_with_same_cause: &[&UnreadyPod]) -> Option<Outage> {
        let first = pods_with_same_cause.first()?;
        let is_newer =
            |other: &&Value| revision(other) != revision(first.pod) && creation_time(other) <= creation_time(first.pod);
        let rollout = if self.ready > 0 && self.pods.iter().any(is_newer) { "the rollout is stuck: " } else { "" };
        let others = if pods_with_same_cause.len() > 1 {
            format!(", like {} more,", pods_with_same_cause.len() - 1)
        } else {
            String::new()
        };
        let symptom = format!("{rollout}Pod {}{others} has not been ready", text_at(first.pod, "/metadata/name"));
        let pods =
            pods_with_same_cause.iter().map(|unready| text_at(unready.pod, "/metadata/name").to_owned()).collect();
        Some(Outage { pods, ..self.new_outage(&symptom, Some(first.since), &first.explain()) })
    }

    /// Returns an outage if the API server rejects the workload's Pods, for example for a quota, Pod Security or a
    /// webhook.
    fn find_refused(&self) -> Option<Outage> {
        let stored = self.subject.stored.as_deref()?;
        let (since, message) = if let Some(failure) = met_condition(stored, "ReplicaFailure") {
            (transition_time(failure), text_at(failure, "/message"))
        } else {
            let refusals = self.list_refusals();
            let latest = *refusals.iter().max_by_key(|event| event.last)?;
            (refusals.iter().map(|event| event.first).min(), latest.note.as_str())
        };
        if self.is_recent(since) || self.pods.iter().any(|pod| self.is_recent(creation_time(pod))) {
            return None;
        }
        Some(self.new_outage(
            "a Pod has been missing",
            since,
            &Reason::new(Obstacle::Creation, "it can't be created", message),
        ))
    }

    /// Lists the `FailedCreate` Events since the last Pod was created; empty if no Pod is missing.
    fn list_refusals(&self) -> Vec<&'a Event> {
        if count(self.pods.iter()) >= self.subject.desired || self.ready >= self.subject.desired {
            return Vec::new();
        }
        let created = self.events().filter(|event| event.reason == "SuccessfulCreate").map(|event| event.last);
        let last_created = self.pods.iter().filter_map(|pod| creation_time(pod)).chain(created).max();
        self.events().filter(|event| event.reason == "FailedCreate" && Some(event.last) >= last_created).collect()
    }

    /// Lists the Events of the workload and of its ReplicaSets.
    fn events(&self) -> impl Iterator<Item = &'a Event> + use<'a> {
        let Subject { name, stored, .. } = self.subject;
        self.evidence.events_in(&name.namespace).iter().filter(move |event| {
            if event.regarding.kind == name.kind {
                return stored.as_ref().is_some_and(|stored| event.is_about(stored));
            }
            event.regarding.name.starts_with(&name.name)
                && list_possible_owning_workloads(&event.regarding).contains(name)
        })
    }

    /// Returns an outage if an operator has created neither a workload nor a Pod for its custom resource.
    fn find_unmade(&self) -> Option<Outage> {
        let Subject { resource, name, stored, .. } = self.subject;
        let created = creation_time(resource)?;
        // Another version of the operator may give its workloads other names.
        let has_pod = self
            .evidence
            .pod_names(&name.namespace)?
            .iter()
            .any(|pod| pod.contains(text_at(resource, "/metadata/name")));
        if stored.is_some() || has_pod || !self.pods.is_empty() || self.is_recent(Some(created)) {
            return None;
        }
        let reason = Reason::new(Obstacle::Operator, "its operator may not be running, or may refuse it", "");
        Some(self.new_outage("the resource has no Pod", None, &reason))
    }

    /// Returns an outage if the workload's status lacks ready Pods, although no Pod and no Event shows a cause.
    fn find_missing(&self) -> Option<Outage> {
        let subject = self.subject;
        let stored = subject.stored.as_deref()?;
        let since = unmet_condition(stored, "Available").and_then(transition_time);
        if subject.name.kind == "Pod"
            || !subject.is_observed()
            || self.ready >= subject.desired
            || self.is_recent(since)
            || self.is_recent(Some(creation_time(stored)?))
            || self.is_advancing()
        {
            return None;
        }
        if subject.pods_in_status().max(count(self.pods.iter())) < subject.desired
            && self.ready >= subject.pods_in_status()
        {
            let reason = Reason::new(Obstacle::Creation, "no Event that was read says why", "");
            return Some(self.new_outage("its controller has not created a missing Pod", since, &reason));
        }
        let reason = Reason::new(Obstacle::Unknown, "its Pods were not read", "");
        Some(self.new_outage("the workload has been unavailable", Some(since?), &reason))
    }

    /// Returns true if the workload's controller is waiting for a new Pod, has just acted, or is retrying to create a
    /// Pod.
    fn is_advancing(&self) -> bool {
        let is_step = |event: &Event| {
            ["SuccessfulCreate", "SuccessfulDelete", "ScalingReplicaSet"].contains(&event.reason.as_str())
        };
        self.ready < count(self.pods.iter())
            || self.pods.iter().any(|pod| self.is_recent(met_condition(pod, "Ready").and_then(transition_time)))
            || self.events().any(|event| is_step(event) && self.is_recent(Some(event.last)))
            || !self.list_refusals().is_empty()
            || self.subject.stored.as_ref().is_some_and(|stored| met_condition(stored, "ReplicaFailure").is_some())
    }

    fn new_outage(&self, symptom: &str, since: Option<Timestamp>, reason: &Reason) -> Outage {
        let desired = counted(usize::try_from(self.subject.desired).unwrap_or(usize::MAX), "Pod");
        let duration =
            since.map(|since| describe_duration(self.evidence.now.as_second() - since.as_second())).unwrap_or_default();
        let message = format!("{} of {desired} ready; {symptom}{duration}: {}", self.ready, reason.text);
        Outage { obstacle: reason.obstacle, is_down: self.ready == 0, since, pods: Vec::new(), message }
    }
}

fn count<T>(items: impl Iterator<Item = T>) -> u64 {
    u64::try_from(items.count()).unwrap_or(u64::MAX)
}

/// Returns an identifier that all Pods of one Pod template share: the revision hash, or else the owner's name.
fn revision(pod: &Value) -> Option<String> {
    let label = string_in_map(pod, "/metadata/labels", "controller-revision-hash");
    label.map(str::to_owned).or_else(|| Some(find_controller_owner(pod)?.name))
}

/// Formats a duration as a message suffix such as ` for 2 hours`; empty below about two minutes.
fn describe_duration(seconds: i64) -> String {
    match (seconds + 30) / 60 {
        ..2 => String::new(),
        minutes @ 2..110 => format!(" for {minutes} minutes"),
        minutes @ 110..2880 => format!(" for {} hours", (minutes + 30) / 60),
        minutes => format!(" for {} days", minutes / 1440),
    }
}
