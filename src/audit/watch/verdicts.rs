//! Debounces the diagnoses of running servers over query rounds, and reports them as a metric and as Events.

use std::collections::BTreeMap;

use kube::Client;
use tokio::time::Instant;

use super::events::{AT_RISK_EVENT, EVENT_RENEWAL_INTERVAL, MAX_EVENT_BURST, write_outage_event};
use super::findings::{ROUNDS_TO_CLEAR, ROUNDS_TO_CONFIRM};
use super::status::{AuditStatus, VerdictLabels};
use crate::cluster::EventKind;
use crate::diagnosis::{Diagnosis, ServerSetVerdict, ServingState};
use crate::kubernetes::ObjectRef;
use crate::live::WorkloadQuery;

const NOT_SERVING_EVENT: EventKind = EventKind { reason: "RedisNotServing", ..AT_RISK_EVENT };
const DEGRADED_EVENT: EventKind = EventKind { reason: "RedisDegraded", ..AT_RISK_EVENT };
const SERVING_EVENT: EventKind = EventKind { reason: "RedisServing", event_type: "Normal", ..AT_RISK_EVENT };

/// The recent diagnoses of each workload's running servers.
#[derive(Default)]
pub(super) struct DiagnosisHistory(BTreeMap<ObjectRef, TrackedDiagnosis>);

#[derive(Default)]
struct TrackedDiagnosis {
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

impl DiagnosisHistory {
    pub(super) fn record_round_and_update_metrics(
        &mut self,
        verdicts: BTreeMap<ObjectRef, ServerSetVerdict>,
        status: &AuditStatus,
    ) {
        self.0.retain(|workload, _| verdicts.contains_key(workload));
        for (workload, verdict) in verdicts {
            self.0.entry(workload).or_default().record_diagnosis(verdict.diagnosis);
        }
        let mut confirmed: Vec<_> =
            self.0.iter().filter_map(|(name, tracked)| Some((name, tracked.confirmed.as_ref()?))).collect();
        // The worst states come first, because the metric exports only a limited number of series.
        confirmed.sort_by_key(|(_, diagnosis)| diagnosis.state);
        status.set_verdict_metrics(
            confirmed.into_iter().map(|(name, diagnosis)| VerdictLabels::new(name, diagnosis)).collect(),
        );
    }

    pub(super) async fn write_pending_events(&mut self, client: &Client, queries: &[WorkloadQuery]) {
        let mut remaining_events = MAX_EVENT_BURST;
        for query in queries {
            if remaining_events == 0 {
                break;
            }
            let Some(tracked) = self.0.get_mut(&query.object) else { continue };
            let (Some(kind), Some(diagnosis)) = (tracked.find_event_to_write(), &tracked.confirmed) else { continue };
            let fingerprint = format!("{} {} {:?} {}", query.object, kind.reason, diagnosis.fault, tracked.recoveries);
            let resource = &query.declared_setup.resource;
            let event = kind.build_event(resource.clone(), &query.uid, &fingerprint, &diagnosis.message);
            write_outage_event(client, event, &resource.namespace).await;
            remaining_events -= 1;
            tracked.written = Some(Instant::now());
            tracked.has_warned = diagnosis.should_report_as_incident();
            tracked.recoveries += u64::from(!tracked.has_warned);
        }
    }
}

impl TrackedDiagnosis {
    fn record_diagnosis(&mut self, diagnosis: Diagnosis) {
        // A server that stops replying has not recovered, so the confirmed incident stays.
        if diagnosis.may_be_down && self.confirmed.as_ref().is_some_and(Diagnosis::should_report_as_incident) {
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

    fn find_event_to_write(&self) -> Option<&'static EventKind> {
        if self.written.is_some_and(|time| time.elapsed() < EVENT_RENEWAL_INTERVAL) {
            return None;
        }
        let diagnosis = self.confirmed.as_ref()?;
        match diagnosis.state {
            ServingState::NotServing => Some(&NOT_SERVING_EVENT),
            ServingState::Degraded if diagnosis.should_report_as_incident() => Some(&DEGRADED_EVENT),
            ServingState::Serving if self.has_warned => Some(&SERVING_EVENT),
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
            let mut tracked = TrackedDiagnosis {
                confirmed: Some(Diagnosis::outage(OutageCause::Full, "")),
                ..TrackedDiagnosis::default()
            };
            for _ in 0..ROUNDS_TO_CLEAR {
                tracked.record_diagnosis(Diagnosis { may_be_down, ..Diagnosis::unknown("") });
            }
            assert_eq!(tracked.confirmed.unwrap().state, state);
        }
    }

    #[test]
    fn ignores_a_state_that_lasts_only_one_round() {
        let (mut tracked, mut reported) = (TrackedDiagnosis::default(), String::new());
        for round in "..x.xx.x...".chars() {
            let state = if round == 'x' { ServingState::NotServing } else { ServingState::Serving };
            tracked.record_diagnosis(Diagnosis { state, ..Diagnosis::outage(OutageCause::Full, "") });
            reported.push(if tracked.find_event_to_write().is_some() { 'x' } else { '.' });
        }
        assert_eq!(reported, ".....xxxxx.");
    }
}
