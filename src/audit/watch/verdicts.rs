//! Debounces the diagnoses of running servers over query rounds, and reports them as a metric and as Events.

use std::collections::BTreeMap;

use kube::Client;
use tokio::time::Instant;

use super::events::{AT_RISK, MAX_AT_ONCE, RENEWAL, write_outage};
use super::findings::{ROUNDS_TO_CLEAR, ROUNDS_TO_CONFIRM};
use super::status::{AuditStatus, VerdictLabels};
use crate::cluster::EventKind;
use crate::diagnosis::{Diagnosis, ServingState, Verdict};
use crate::kubernetes::ObjectRef;
use crate::live::WorkloadQuery;

const NOT_SERVING: EventKind = EventKind { reason: "RedisNotServing", ..AT_RISK };
const DEGRADED: EventKind = EventKind { reason: "RedisDegraded", ..AT_RISK };
const SERVING: EventKind = EventKind { reason: "RedisServing", event_type: "Normal", ..AT_RISK };

/// The recent diagnoses of each workload's running servers.
#[derive(Default)]
pub(super) struct VerdictHistory(BTreeMap<ObjectRef, Tracked>);

#[derive(Default)]
struct Tracked {
    confirmed: Option<Diagnosis>,
    latest: Option<ServingState>,
    /// The number of consecutive query rounds that had the state `latest`.
    rounds: u32,
    /// The time at which the Event for the confirmed diagnosis was written.
    written: Option<Instant>,
    /// True from the Warning Event of an outage until the Event of its recovery.
    has_warned: bool,
    /// The number of recoveries so far. It is part of an Event's name, so that a second outage gets new Events.
    recoveries: u64,
}

impl VerdictHistory {
    pub(super) fn count(&mut self, verdicts: BTreeMap<ObjectRef, Verdict>, status: &AuditStatus) {
        self.0.retain(|workload, _| verdicts.contains_key(workload));
        for (workload, verdict) in verdicts {
            self.0.entry(workload).or_default().count(verdict.diagnosis);
        }
        let mut confirmed: Vec<_> =
            self.0.iter().filter_map(|(name, tracked)| Some((name, tracked.confirmed.as_ref()?))).collect();
        // The worst states come first, because the metric exports only a limited number of series.
        confirmed.sort_by_key(|(_, diagnosis)| diagnosis.state);
        status.record_verdicts(
            confirmed.into_iter().map(|(name, diagnosis)| VerdictLabels::new(name, diagnosis)).collect(),
        );
    }

    pub(super) async fn write_events(&mut self, client: &Client, queries: &[WorkloadQuery]) {
        let mut remaining_events = MAX_AT_ONCE;
        for query in queries {
            if remaining_events == 0 {
                break;
            }
            let Some(tracked) = self.0.get_mut(&query.object) else { continue };
            let (Some(kind), Some(diagnosis)) = (tracked.find_due_event(), &tracked.confirmed) else { continue };
            let fingerprint = format!("{} {} {:?} {}", query.object, kind.reason, diagnosis.fault, tracked.recoveries);
            let resource = &query.shape.resource;
            let event = kind.build_event(resource.clone(), &query.uid, &fingerprint, &diagnosis.message);
            write_outage(client, event, &resource.namespace).await;
            remaining_events -= 1;
            tracked.written = Some(Instant::now());
            tracked.has_warned = diagnosis.is_incident();
            tracked.recoveries += u64::from(!tracked.has_warned);
        }
    }
}

impl Tracked {
    fn count(&mut self, diagnosis: Diagnosis) {
        // A server that stops replying has not recovered, so the confirmed incident stays.
        if diagnosis.may_be_down && self.confirmed.as_ref().is_some_and(Diagnosis::is_incident) {
            self.latest = None;
            return;
        }
        self.rounds = if self.latest == Some(diagnosis.state) { self.rounds.saturating_add(1) } else { 1 };
        self.latest = Some(diagnosis.state);
        let is_better = self.confirmed.as_ref().is_some_and(|confirmed| diagnosis.state > confirmed.state);
        if self.rounds < if is_better { ROUNDS_TO_CLEAR } else { ROUNDS_TO_CONFIRM } {
            return;
        }
        if self.confirmed.as_ref().is_none_or(|old| old.state != diagnosis.state || old.fault != diagnosis.fault) {
            self.written = None;
        }
        self.confirmed = Some(diagnosis);
    }

    fn find_due_event(&self) -> Option<&'static EventKind> {
        if self.written.is_some_and(|time| time.elapsed() < RENEWAL) {
            return None;
        }
        let diagnosis = self.confirmed.as_ref()?;
        match diagnosis.state {
            ServingState::NotServing => Some(&NOT_SERVING),
            ServingState::Degraded if diagnosis.is_incident() => Some(&DEGRADED),
            ServingState::Serving if self.has_warned => Some(&SERVING),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::OutageCause;

    #[test]
    fn keeps_an_outage_while_the_server_does_not_reply() {
        for (may_be_down, state) in [(true, ServingState::NotServing), (false, ServingState::Unknown)] {
            let mut tracked =
                Tracked { confirmed: Some(Diagnosis::outage(OutageCause::Full, "")), ..Tracked::default() };
            for _ in 0..ROUNDS_TO_CLEAR {
                tracked.count(Diagnosis { may_be_down, ..Diagnosis::unknown("") });
            }
            assert_eq!(tracked.confirmed.unwrap().state, state);
        }
    }

    #[test]
    fn ignores_a_state_that_lasts_only_one_round() {
        let (mut tracked, mut reported) = (Tracked::default(), String::new());
        for round in "..x.xx.x...".chars() {
            let state = if round == 'x' { ServingState::NotServing } else { ServingState::Serving };
            tracked.count(Diagnosis { state, ..Diagnosis::outage(OutageCause::Full, "") });
            reported.push(if tracked.find_due_event().is_some() { 'x' } else { '.' });
        }
        assert_eq!(reported, ".....xxxxx.");
    }
}
