//! Decides whether the measurement of an adopted server still holds. A server that has run without its maxmemory may
//! have outgrown the recorded limit, and would then be killed at every start.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde_json::Value;

use super::adoption::takes_adopted_maxmemory;
use super::bound::find_maxmemory;
use crate::kubernetes::{Lookup, ObjectRef, Seen, array_at, text_at};
use crate::patch::ownership;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Measurement, is_recent, may_load_data_at_startup};
use crate::workload::{Container, Surroundings, Workload, read_start_maxmemory};

/// The most Pods that are looked up for one server. Only a recent measurement speaks for the others.
const MAX_PODS: usize = 64;

/// A stored server that may load data, and still lacks the limit which `plimsoll adopt` recorded for it.
pub(crate) struct MeasuredServer<'a> {
    pub(crate) server: &'a Container,
    measurement: &'a Measurement,
    workload: &'a Workload,
    stored: &'a Value,
}

impl<'a> MeasuredServer<'a> {
    /// `stored` is the workload's object, or the operator's resource that it comes from.
    pub(crate) fn list(measurement: &'a Measurement, workload: &'a Workload, stored: &'a Value) -> Vec<Self> {
        let mut servers = Vec::new();
        for server in workload.servers() {
            if server.memory.most_bytes().is_none()
                && measurement.limits.contains_key(&server.name)
                && may_load_data_at_startup(workload, server)
            {
                servers.push(Self { server, measurement, workload, stored });
            }
        }
        servers
    }

    /// Lists the Pods by name, because a list by labels has only their metadata.
    pub(crate) fn list_lookups(&self) -> Vec<Lookup> {
        self.list_pods().into_iter().map(Lookup::Object).collect()
    }

    /// Returns the reason why the measurement may no longer hold. Without `now`, no measurement counts as old.
    pub(crate) fn find_doubt(&self, surroundings: Surroundings, now: Option<Timestamp>) -> Option<String> {
        if let Some(days) = now.and_then(|now| self.measurement.age_in_days_if_stale(now)) {
            return Some(format!("its data was measured {days} days ago"));
        }
        if self.has_own_maxmemory() {
            return None;
        }
        let mut bounded: u64 = 0;
        for pod in self.list_pods() {
            let name = &pod.name;
            let was_set = self.list_set_pods().any(|set| set == name);
            match surroundings.inventory.object(&pod) {
                Seen::Found(found)
                    if (was_set && self.has_run_since_measurement(found))
                        || self.has_adopted_maxmemory_in_spec(found, surroundings) =>
                {
                    bounded += 1;
                }
                Seen::Found(_) if was_set => return Some(format!("Pod {name} has restarted since it was measured")),
                Seen::Absent if was_set => return Some(format!("the measured Pod {name} is gone")),
                Seen::Unknown(_) => return Some(format!("its Pod {name} could not be read")),
                Seen::Found(_) | Seen::Absent => {}
            }
        }
        let are_all_bounded = bounded >= self.workload.count_expected_pods(self.stored).max(1)
            && self.list_set_pods().count() <= MAX_PODS;
        let is_old = now.is_some_and(|now| !is_recent(self.measurement.time, now));
        (is_old && !are_all_bounded).then(|| "its data was measured over an hour ago".to_owned())
    }

    /// A maxmemory that came after the adoption doesn't count: loading ignores it, so the data may be larger.
    fn has_own_maxmemory(&self) -> bool {
        let name = &self.server.name;
        self.measurement.highest_maxmemory_set(name).is_none()
            && !takes_adopted_maxmemory(self.server, self.stored)
            && !ownership::owned_values(self.stored).contains(name, MAXMEMORY)
    }

    fn list_set_pods(&self) -> impl Iterator<Item = &String> {
        self.measurement.set.iter().filter(|set| set.container == self.server.name && !set.pending).map(|set| &set.pod)
    }

    /// Lists the Pods whose maxmemory `adopt` set, and with them the other Pods of a StatefulSet.
    fn list_pods(&self) -> Vec<ObjectRef> {
        let workload = &self.workload.object;
        let mut names: BTreeSet<String> = self.list_set_pods().take(MAX_PODS).cloned().collect();
        if !names.is_empty() && workload.kind == "StatefulSet" {
            let first = self.stored.pointer("/spec/ordinals/start").and_then(Value::as_u64).unwrap_or(0);
            for ordinal in first..first.saturating_add(self.workload.count_expected_pods(self.stored)) {
                if names.len() == MAX_PODS {
                    break;
                }
                names.insert(format!("{}-{ordinal}", workload.name));
            }
        }
        names.iter().map(|name| ObjectRef::new("v1", "Pod", &workload.namespace, name)).collect()
    }

    /// Both times are in whole seconds, so a start in the second of the measurement may have followed it.
    fn has_run_since_measurement(&self, pod: &Value) -> bool {
        let mut statuses: Vec<&Value> = array_at(pod, "/status/containerStatuses").iter().collect();
        // An operator may name its container differently from the model. Then all containers count.
        let all = statuses.iter().copied().chain(array_at(pod, "/status/initContainerStatuses"));
        let own: Vec<&Value> = all.filter(|status| text_at(status, "/name") == self.server.name).collect();
        if !own.is_empty() {
            statuses = own;
        }
        !statuses.is_empty()
            && statuses.iter().all(|status| {
                let started = text_at(status, "/state/running/startedAt").parse::<Timestamp>();
                started.is_ok_and(|started| started < self.measurement.time)
            })
    }

    /// A maxmemory from the template proves nothing: the rollout that wrote it withheld the limit, perhaps over more data.
    fn has_adopted_maxmemory_in_spec(&self, pod: &Value, surroundings: Surroundings) -> bool {
        let name = &self.server.name;
        let bytes = read_start_maxmemory(pod).or_else(|| find_maxmemory(surroundings.read_draft(pod).as_deref(), name));
        takes_adopted_maxmemory(self.server, self.stored)
            && bytes.is_some_and(|bytes| Some(bytes) <= self.measurement.highest_maxmemory_set(name))
    }
}
