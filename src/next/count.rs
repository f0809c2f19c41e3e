//! Counts the servers that are bounded for good: they have a limit and a maxmemory that fits, and both survive a restart.

use std::fmt;
use std::iter::Sum;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::shortage::{BoundedServer, MemoryShortage};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Derivation, Measurement, has_no_maxmemory};
use crate::workload::{Container, LiveServer, Role, Workload};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ServerCount {
    pub(crate) bounded_for_good: u64,
    pub(crate) total: u64,
}

/// What is known of a workload's running servers.
pub(crate) struct RunningWorkload<'a> {
    pub(crate) workload: &'a Workload,
    /// The object that the owner deploys.
    pub(crate) stored: &'a Value,
    pub(crate) derivation: Derivation,
    /// The servers that were asked.
    pub(crate) live: Vec<&'a LiveServer>,
    /// True if the webhook has given each Pod a maxmemory that the template lacks.
    pub(crate) has_start_values: bool,
}

impl RunningWorkload<'_> {
    /// Counts each server in each Pod, by its template and by what it has answered. Unread is not bounded.
    pub(crate) fn count_servers(&self) -> ServerCount {
        let pods = self.workload.count_expected_pods(self.stored);
        let mut count = ServerCount::default();
        for server in self.workload.servers() {
            count.total = count.total.saturating_add(pods);
            if self.is_bounded(server) {
                count.bounded_for_good = count.bounded_for_good.saturating_add(pods);
            }
        }
        if count.total == 0 && self.workload.containers.iter().any(|container| container.role == Role::Unknown) {
            count.total = pods;
        }
        count
    }

    fn is_bounded(&self, server: &Container) -> bool {
        let (workload, object) = (self.workload, self.stored);
        let fits = |maxmemory: u64, limit: Option<u64>| {
            let Some(limit) = limit.filter(|_| maxmemory > 0) else { return false };
            let server = BoundedServer { workload, object, container: server, maxmemory, limit };
            MemoryShortage::find(server, self.derivation).is_none()
        };
        let measurement = Measurement::read_if_adopted(object);
        let (mut has_answered, mut was_set_while_running) = (false, false);
        for live in self.live.iter().filter(|live| live.container == server.name) {
            let Some(maxmemory) = live.answers.info.number(MAXMEMORY) else { continue };
            if !fits(maxmemory, live.limit_bytes.or(server.memory.most_bytes())) {
                return false;
            }
            has_answered = true;
            let mut records = measurement.iter().flat_map(|measurement| &measurement.set);
            was_set_while_running |= records.any(|set| live.answers.info.text("run_id") == Some(set.run.as_str()));
        }
        match server.config.as_ref().and_then(|config| config.maxmemory.value()) {
            Some(setting) if setting.value > 0 => fits(setting.value, server.memory.most_bytes()),
            _ if self.has_start_values => server.memory.most_bytes().is_some(),
            // A configuration that can't be read has given the server its value, unless `adopt` has.
            _ => !has_no_maxmemory(server) && has_answered && !was_set_while_running,
        }
    }
}

impl ServerCount {
    /// Returns the count of a workload whose Pods have yet to get what its template has.
    pub(crate) fn with_none_bounded(self) -> Self {
        Self { bounded_for_good: 0, ..self }
    }
}

impl Sum for ServerCount {
    fn sum<I: Iterator<Item = Self>>(counts: I) -> Self {
        counts.fold(Self::default(), |sum, count| Self {
            bounded_for_good: sum.bounded_for_good.saturating_add(count.bounded_for_good),
            total: sum.total.saturating_add(count.total),
        })
    }
}

impl fmt::Display for ServerCount {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = if self.total == 1 { "server" } else { "servers" };
        let verb = if self.total == 1 || self.bounded_for_good == 1 { "is" } else { "are" };
        write!(out, "{} of {} {noun} {verb} bounded for good.", self.bounded_for_good, self.total)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::Snapshot;
    use crate::workload::Answers;

    #[test]
    fn a_server_counts_only_with_a_limit_and_a_fitting_maxmemory_that_a_restart_keeps() {
        let (own, unread) = (json!(["--maxmemory", "100mb"]), json!(["/unseen/redis.conf"]));
        for (args, limit, running, bounded) in [
            (&own, Some("1Gi"), None, 3),
            (&own, Some("1Gi"), Some(("a", 100)), 3),
            (&own, Some("1Gi"), Some(("a", 0)), 0),
            (&own, Some("1Gi"), Some(("a", 1000)), 0),
            (&own, Some("110Mi"), None, 0),
            (&own, None, Some(("a", 100)), 0),
            (&json!([]), Some("1Gi"), Some(("a", 100)), 0),
            (&unread, Some("1Gi"), None, 0),
            (&unread, Some("1Gi"), Some(("a", 100)), 3),
            (&unread, Some("1Gi"), Some(("adopted", 100)), 0),
        ] {
            let record = json!({"v": 1, "time": "2027-01-05T11:00:00Z", "data": {"redis": 1},
                "set": [{"pod": "a-0", "container": "redis", "run": "adopted", "bytes": 100 << 20}]});
            let annotations = json!({"plimsoll.dev/adopt": "true", "plimsoll.dev/measured": record.to_string()});
            let container = json!({"name": "redis", "image": "redis:7.4", "args": args, "resources": {"limits": {"memory": limit}}});
            let stored = json!({"apiVersion": "apps/v1", "kind": "StatefulSet",
                "metadata": {"name": "a", "annotations": annotations},
                "spec": {"replicas": 3, "template": {"spec": {"containers": [container]}}}});
            let live = running.map(|(run, mib): (&str, u64)| {
                let info = [("run_id".to_owned(), run.to_owned()), (MAXMEMORY.to_owned(), (mib << 20).to_string())];
                let answers = Answers { info: info.into_iter().collect(), ..Answers::default() };
                LiveServer { container: "redis".to_owned(), answers, ..LiveServer::default() }
            });
            let workload = &Workload::read(&stored, &Snapshot::complete([])).unwrap();
            let (derivation, live) = (Derivation::default(), Vec::from_iter(&live));
            let count = RunningWorkload { workload, stored: &stored, derivation, live, has_start_values: false }
                .count_servers();
            assert_eq!(count, ServerCount { bounded_for_good: bounded, total: 3 }, "{args} {limit:?} {running:?}");
        }
    }
}
