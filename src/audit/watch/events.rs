//! Writes a Kubernetes Event on a workload for each new finding of high severity, so that `kubectl describe` shows it.
//! A finding that is already in a stored report is not new, so a restart of the audit repeats no Event.
//!
//! The Event is written before the report. If the audit restarts between the two writes, the Event is written again
//! under the same name, so the API server keeps only one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kube::Client;
use tokio::time::Instant;

use super::findings::NamespacedReportName;
use super::report_object::{HighSeverityFinding, ReportObject, StoredReport};
use crate::cluster::{EventKind, NewEvent, await_request_with_timeout};

pub(super) const AT_RISK_EVENT: EventKind = EventKind {
    controller: "plimsoll.dev/audit",
    instance: "plimsoll-audit",
    action: "Audit",
    reason: "RedisAtRisk",
    event_type: "Warning",
};
/// The burst size of the rate limit for Events; after that, one is allowed per `REFILL_INTERVAL`. The first audit pass
/// may have thousands of findings.
pub(super) const MAX_EVENT_BURST: u32 = 20;
const REFILL_INTERVAL: Duration = Duration::from_secs(10);
/// The number of rejected Events in one batch after which writing stops, since the permission is probably missing.
const MAX_REJECTED_EVENTS: u32 = 50;
/// The time after which the Event of an ongoing problem is written again, because the first may have expired.
pub(super) const EVENT_RENEWAL_INTERVAL: Duration = Duration::from_mins(10);
/// The timeout for writing one whole batch of Events. The reports are not written until then.
pub(super) const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// The stored reports of one report kind, by namespace and name.
pub(super) type StoredReports = Arc<BTreeMap<NamespacedReportName, StoredReport>>;

/// The writer of Kubernetes Events for new findings of high severity.
pub(super) struct FindingEventWriter {
    client: Client,
    /// For each report, the fingerprints of the findings that already got an Event.
    reported: BTreeMap<NamespacedReportName, BTreeSet<String>>,
    /// The stored reports of every report kind. A finding is not new if its report only moves to another kind.
    stored: Vec<StoredReports>,
    token_bucket: EventTokenBucket,
}

/// A token bucket that limits how many Events may be written.
struct EventTokenBucket {
    tokens: u32,
    last_refill: Instant,
}

impl FindingEventWriter {
    pub(super) fn new(client: Client) -> Self {
        let allowance = EventTokenBucket { tokens: MAX_EVENT_BURST, last_refill: Instant::now() };
        Self { client, reported: BTreeMap::new(), stored: Vec::new(), token_bucket: allowance }
    }

    /// Replaces the known stored reports, and forgets the Events of each report for which `report_exists` is false.
    pub(super) fn sync_with_stored_reports(
        &mut self,
        stored: Vec<StoredReports>,
        report_exists: impl Fn(&NamespacedReportName) -> bool,
    ) {
        self.stored = stored;
        self.reported.retain(|name, _| report_exists(name));
    }

    /// Writes an Event for each new finding of high severity in `reports`, which are about to be stored.
    pub(super) async fn write_events_for_new_findings(&mut self, reports: &[(&NamespacedReportName, &ReportObject)]) {
        let mut new_findings = Vec::new();
        for (name, report) in reports {
            new_findings.extend(
                self.filter_new_findings(name, report.list_high_severity_findings())
                    .into_iter()
                    .map(|finding| (*name, finding)),
            );
        }
        if let Err(error) =
            await_request_with_timeout(WRITE_TIMEOUT, self.write_events_within_rate_limit(new_findings)).await
        {
            tracing::warn!(error = error.to_string(), "Events can't be written");
        }
    }

    /// Writes as many Events as the rate limit allows. A rejected Event is not retried, and does not stop the others.
    async fn write_events_within_rate_limit(
        &mut self,
        findings: Vec<(&NamespacedReportName, HighSeverityFinding)>,
    ) -> Result<(), kube::Error> {
        let mut closed_namespaces: BTreeSet<&String> = BTreeSet::new();
        let (mut left_out, mut refused) = (0, 0);
        for (name, finding) in findings {
            let fingerprint = finding.fingerprint.clone();
            if closed_namespaces.contains(&name.0) {
                continue;
            }
            if refused >= MAX_REJECTED_EVENTS || !self.token_bucket.try_take_token() {
                left_out += 1;
                continue;
            }
            match build_event(finding).create_unless_exists(&self.client).await {
                Ok(()) => {}
                Err(error) if is_namespace_terminating_error(&error) => {
                    self.token_bucket.return_token();
                    closed_namespaces.insert(&name.0);
                }
                Err(kube::Error::Api(status)) if is_non_retryable_client_error(status.code) => {
                    tracing::warn!(namespace = name.0, code = status.code, "an Event is refused");
                    self.token_bucket.return_token();
                    refused += 1;
                    if status.code == 403 {
                        closed_namespaces.insert(&name.0);
                    }
                }
                Err(error) => return Err(error),
            }
            self.reported.entry(name.clone()).or_default().insert(fingerprint);
        }
        if left_out > 0 {
            tracing::info!(left_out, "too many Events at once: the reports say the rest");
        }
        Ok(())
    }

    /// Returns the `findings` that have no Event yet and are in no stored report. Also forgets the Events of findings
    /// that are gone.
    fn filter_new_findings(
        &mut self,
        report_name: &NamespacedReportName,
        mut findings: Vec<HighSeverityFinding>,
    ) -> Vec<HighSeverityFinding> {
        if let Some(reported) = self.reported.get_mut(report_name) {
            reported.retain(|reported| findings.iter().any(|finding| finding.fingerprint == *reported));
        }
        findings.retain(|finding| !self.is_already_reported(report_name, finding));
        findings
    }

    fn is_already_reported(&self, report_name: &NamespacedReportName, finding: &HighSeverityFinding) -> bool {
        let mut stored = self.stored.iter().filter_map(|stored| stored.get(report_name));
        let is_reported =
            self.reported.get(report_name).is_some_and(|reported| reported.contains(&finding.fingerprint));
        is_reported || stored.any(|stored| stored.high_severity_fingerprints.contains(&finding.fingerprint))
    }
}

pub(super) async fn write_outage_event(client: &Client, event: NewEvent, namespace: &str) {
    let write = async {
        event
            .create_unless_exists(client)
            .await
            .or_else(|error| if is_namespace_terminating_error(&error) { Ok(()) } else { Err(error) })
    };
    if let Err(error) = await_request_with_timeout(WRITE_TIMEOUT, write).await {
        tracing::warn!(%error, namespace, "the Event of an outage can't be written");
    }
}

fn build_event(finding: HighSeverityFinding) -> NewEvent {
    let HighSeverityFinding { rule, message, owner, owner_uid, fingerprint } = finding;
    AT_RISK_EVENT.build_event(owner, &owner_uid, &fingerprint, &format!("{rule}: {message}"))
}

/// Returns true if the HTTP status means that the API server rejects this Event, but may accept others.
fn is_non_retryable_client_error(http_status: u16) -> bool {
    (400..500).contains(&http_status) && ![401, 408, 429].contains(&http_status)
}

/// Returns true if an object was refused because its namespace is being deleted.
pub(super) fn is_namespace_terminating_error(error: &kube::Error) -> bool {
    let kube::Error::Api(status) = error else { return false };
    status.details.iter().flat_map(|details| &details.causes).any(|cause| cause.reason == "NamespaceTerminating")
}

impl EventTokenBucket {
    /// Puts back the token that was taken for an Event that the API server did not store.
    fn return_token(&mut self) {
        self.tokens += 1;
    }

    fn try_take_token(&mut self) -> bool {
        let earned =
            u32::try_from(self.last_refill.elapsed().as_secs() / REFILL_INTERVAL.as_secs()).unwrap_or(u32::MAX);
        self.last_refill += REFILL_INTERVAL * earned;
        self.tokens = self.tokens.saturating_add(earned).min(MAX_EVENT_BURST);
        let has_token = self.tokens > 0;
        self.tokens = self.tokens.saturating_sub(1);
        has_token
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn allows_a_burst_and_then_one_event_per_interval() {
        let mut allowance = EventTokenBucket { tokens: MAX_EVENT_BURST, last_refill: Instant::now() };
        let mut take = |count: u32| (0..count).filter(|_| allowance.try_take_token()).count();
        assert_eq!(take(100), 20);
        tokio::time::advance(REFILL_INTERVAL * 3).await;
        assert_eq!(take(100), 3);
        tokio::time::advance(REFILL_INTERVAL * 1000).await;
        assert_eq!(take(100), 20);
    }
}
