//! Reconciles a cluster's report objects with the findings. A report that is already stored with the right content is
//! not written again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, select_all};
use jiff::Timestamp;
use kube::api::{ApiResource, DeleteParams, Patch, PatchParams};
use kube::runtime::watcher;
use kube::{Api, Client};
use tokio::sync::watch::Receiver;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::events::{FindingEventWriter, StoredReports, is_namespace_terminating_error};
use super::findings::{ClusterFindings, NamespacedReportName};
use super::report_object::{MANAGED_BY, ReportDigest, ReportObject, StoredReport};
use crate::cluster::{
    ApiError, KindWatchState, WatchedObject, api_resource_for_kind, await_request_with_timeout,
    create_watch_state_channel, watch_kind_forever,
};
use crate::kubernetes::Kind;

/// The kinds of reports, the preferred one first.
const REPORT_KINDS: [Kind; 2] = [Kind::REPORT, Kind::POLICY_REPORT];
/// The timeout for applying or deleting one report.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of concurrent writes of reports.
const MAX_CONCURRENT_WRITES: usize = 4;
/// The delay before the first retry of failed writes. It doubles with each further retry.
const INITIAL_RETRY_DELAY: Duration = Duration::from_millis(500);
/// The longest delay between two retries of failed writes.
const MAX_RETRY_DELAY: Duration = Duration::from_mins(1);
/// The longest time that the watch is expected to take to deliver a report that was just written.
const MAX_WATCH_LAG: Duration = Duration::from_secs(10);
/// The delay after a stored report changes, so that a burst of changes is handled at once.
const DEBOUNCE_DELAY: Duration = Duration::from_millis(200);

/// The task that creates, updates and deletes report objects.
pub(super) struct ReportWriter {
    kinds: Vec<ReportKindWriter>,
    events: FindingEventWriter,
    is_absence_logged: bool,
    /// The watch tasks, which are aborted when this set is dropped.
    _tasks: JoinSet<()>,
}

/// One API kind of report, with the watch on Plimsoll's objects of that kind.
struct ReportKindWriter {
    client: Client,
    resource: ApiResource,
    stored: Receiver<KindWatchState<StoredReport>>,
    /// The last write of each report, with the resulting `resourceVersion`. Without this, a report would be rewritten
    /// for ever if the cluster's CRD drops one of its fields.
    written: BTreeMap<NamespacedReportName, WrittenReport>,
}

/// A record of this process's last write of one report.
struct WrittenReport {
    digest: ReportDigest,
    version: Option<String>,
    time: Instant,
    /// True once the watch has delivered this write. Until then, the watch's copy of the report is older.
    is_seen: bool,
}

/// A pending write to one report object.
enum ReportWrite<'a> {
    Apply(&'a NamespacedReportName, &'a ReportObject),
    Delete(NamespacedReportName),
}

impl<'a> ReportWrite<'a> {
    /// Returns the name and content of the report to apply; `None` for a deletion.
    fn report_to_apply(&self) -> Option<(&'a NamespacedReportName, &'a ReportObject)> {
        match self {
            Self::Apply(name, report) => Some((name, report)),
            Self::Delete(_) => None,
        }
    }
}

impl ReportWriter {
    pub(super) fn start_watches(client: &Client, namespace: Option<&str>) -> Self {
        let mut tasks = JoinSet::new();
        let mut kinds = Vec::new();
        for kind in &REPORT_KINDS {
            let resource = api_resource_for_kind(kind);
            let api: Api<WatchedObject> = match namespace {
                Some(namespace) => Api::namespaced_with(client.clone(), namespace, &resource),
                None => Api::all_with(client.clone(), &resource),
            };
            let (sender, stored) = create_watch_state_channel();
            let config = watcher::Config::default().labels(&format!("{}={}", MANAGED_BY.0, MANAGED_BY.1));
            tasks.spawn(watch_kind_forever(api, config, sender, |WatchedObject(object, ())| {
                Some(StoredReport::from_object(object))
            }));
            kinds.push(ReportKindWriter { client: client.clone(), resource, stored, written: BTreeMap::new() });
        }
        let events = FindingEventWriter::new(client.clone());
        Self { kinds, events, is_absence_logged: false, _tasks: tasks }
    }

    /// Reconciles the reports whenever the findings or the stored reports change, until the `findings` channel is
    /// closed.
    pub(super) async fn reconcile_in_loop(mut self, mut findings: Receiver<Option<Arc<ClusterFindings>>>) {
        let mut pause = INITIAL_RETRY_DELAY;
        loop {
            let latest = findings.borrow_and_update().clone();
            let is_complete = match latest {
                Some(findings) => self.try_reconcile_all_kinds(&findings).await,
                None => true,
            };
            if !is_complete {
                sleep(pause).await;
                pause = (pause * 2).min(MAX_RETRY_DELAY);
                continue;
            }
            pause = INITIAL_RETRY_DELAY;
            tokio::select! {
                changed = findings.changed() => if changed.is_err() { return },
                () = self.wait_for_stored_report_change() => sleep(DEBOUNCE_DELAY).await,
            }
        }
    }

    async fn wait_for_stored_report_change(&mut self) {
        let changes: Vec<_> = self.kinds.iter_mut().map(|kind| Box::pin(kind.stored.changed())).collect();
        let _ = select_all(changes).await;
    }

    /// Applies and deletes reports until they match `findings`. Returns false if a write failed, or if another process
    /// writes the same reports.
    async fn try_reconcile_all_kinds(&mut self, findings: &ClusterFindings) -> bool {
        for kind in &mut self.kinds {
            let _ = kind.stored.wait_for(KindWatchState::is_current_or_forbidden).await;
        }
        let usable = self.kinds.iter().position(|kind| {
            let stored = kind.stored.borrow();
            stored.has_not_been_refused_with_404() && !stored.is_forbidden()
        });
        if usable.is_none() && !std::mem::replace(&mut self.is_absence_logged, true) {
            tracing::warn!("no kind of report is installed that may be written: `kubectl apply -f deploy/reports`");
        }
        let Some(preferred) = usable else { return true };
        self.is_absence_logged = false;
        let mut is_complete = true;
        let no_findings = ClusterFindings::default();
        let stored: Vec<StoredReports> =
            self.kinds.iter().filter_map(|kind| kind.stored.borrow().objects.clone()).collect();
        self.events.sync_with_stored_reports(stored.clone(), |name| findings.reports.contains_key(name));
        for (index, kind) in self.kinds.iter_mut().enumerate() {
            // Only the preferred kind gets reports, so reports written before that kind was installed move to it.
            let reports = if index == preferred { &findings.reports } else { &no_findings.reports };
            is_complete &= kind.try_reconcile_reports(reports, findings, &stored, &mut self.events).await;
        }
        is_complete
    }
}

impl ReportKindWriter {
    /// Makes the stored reports of this kind equal to `reports`. Returns false if a write failed, or if another process
    /// writes the same reports.
    async fn try_reconcile_reports(
        &mut self,
        reports: &BTreeMap<NamespacedReportName, Arc<ReportObject>>,
        findings: &ClusterFindings,
        all_stored: &[StoredReports],
        events: &mut FindingEventWriter,
    ) -> bool {
        let stored = self.stored.borrow_and_update().objects.clone().unwrap_or_default();
        self.written.retain(|name, _| reports.contains_key(name));
        for (name, written) in &mut self.written {
            let seen = stored.get(name).map(|stored| parse_resource_version(stored.version.as_ref()));
            written.is_seen |= seen.is_some_and(|seen| seen >= parse_resource_version(written.version.as_ref()));
        }
        let changes = self.list_needed_writes(&stored, reports, findings);
        let written: Vec<_> = changes.iter().filter_map(ReportWrite::report_to_apply).collect();
        events.write_events_for_new_findings(&written).await;
        if changes.is_empty() {
            return true;
        }
        let is_contested = changes.iter().any(|change| match change {
            ReportWrite::Apply(name, report) => self.was_overwritten_by_another_writer(stored.get(*name), name, report),
            ReportWrite::Delete(_) => false,
        });
        if is_contested {
            tracing::warn!("somebody else writes these reports: does another `audit --watch` run, by other policies?");
        }
        self.try_send_all_writes(&changes, all_stored).await && !is_contested
    }

    /// Lists the writes that store `reports` and delete Plimsoll's other reports of this kind.
    fn list_needed_writes<'a>(
        &self,
        stored: &BTreeMap<NamespacedReportName, StoredReport>,
        reports: &'a BTreeMap<NamespacedReportName, Arc<ReportObject>>,
        findings: &ClusterFindings,
    ) -> Vec<ReportWrite<'a>> {
        let wanted =
            reports.iter().filter(|(name, report)| !self.is_report_up_to_date(stored.get(*name), name, report));
        let mut changes: Vec<ReportWrite> = wanted.map(|(name, report)| ReportWrite::Apply(name, report)).collect();
        for (name, report) in stored.iter().filter(|(name, _)| !reports.contains_key(*name)) {
            let is_known =
                !findings.unread_kinds.contains(report.kind.as_str()) && !findings.undecided_reports.contains(name);
            if is_known {
                changes.push(ReportWrite::Delete(name.clone()));
            }
        }
        changes
    }

    /// Sends the writes to the API server. Returns true if all of them succeeded.
    async fn try_send_all_writes(&mut self, changes: &[ReportWrite<'_>], all_stored: &[StoredReports]) -> bool {
        let (mut applied, mut deleted, mut failed) = (0, 0, 0);
        for changes in changes.chunks(MAX_CONCURRENT_WRITES) {
            let writes: Vec<_> = changes
                .iter()
                .map(|change| apply_or_delete_report(&self.client, &self.resource, change, all_stored))
                .collect();
            for (result, change) in join_all(writes).await.into_iter().zip(changes) {
                match (result, change) {
                    (Err(error), _) => {
                        failed += 1;
                        tracing::debug!(%error, "a report can't be written");
                    }
                    (Ok(_), ReportWrite::Delete(_)) => deleted += 1,
                    (Ok(version), ReportWrite::Apply(name, report)) => {
                        applied += 1;
                        let (digest, time) = (report.digest, Instant::now());
                        self.written.insert((*name).clone(), WrittenReport { digest, version, time, is_seen: false });
                    }
                }
            }
        }
        tracing::info!(kind = self.resource.kind, applied, deleted, failed, "reports written");
        failed == 0
    }

    /// Returns true if this process has already written this content, and another writer has changed the report since.
    fn was_overwritten_by_another_writer(
        &self,
        stored: Option<&StoredReport>,
        name: &NamespacedReportName,
        report: &ReportObject,
    ) -> bool {
        let Some((stored, written)) = stored.zip(self.written.get(name)) else { return false };
        written.digest == report.digest
            && parse_resource_version(stored.version.as_ref()) > parse_resource_version(written.version.as_ref())
    }

    fn is_report_up_to_date(
        &self,
        stored: Option<&StoredReport>,
        name: &NamespacedReportName,
        report: &ReportObject,
    ) -> bool {
        let written = self.written.get(name).filter(|written| written.digest == report.digest);
        let is_under_way = written.is_some_and(|written| !written.is_seen && written.time.elapsed() < MAX_WATCH_LAG);
        let Some(stored) = stored else { return is_under_way };
        let is_as_written = written.is_some_and(|written| written.version == stored.version);
        is_under_way || is_as_written || stored.digest == report.digest
    }
}

fn parse_resource_version(version: Option<&String>) -> Option<u64> {
    version?.parse().ok()
}

/// The error for a report that could not be applied or deleted.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{namespace}/{name}: {error}")]
struct ReportWriteError {
    namespace: String,
    name: String,
    error: ApiError,
}

/// Applies or deletes one report. Returns the new `resourceVersion`; `None` if the report does not exist afterwards.
async fn apply_or_delete_report(
    client: &Client,
    resource: &ApiResource,
    change: &ReportWrite<'_>,
    all_stored: &[StoredReports],
) -> Result<Option<String>, ReportWriteError> {
    let (ReportWrite::Apply((namespace, name), _) | ReportWrite::Delete((namespace, name))) = change;
    let api: Api<WatchedObject> = Api::namespaced_with(client.clone(), namespace, resource);
    let work = async {
        match change {
            ReportWrite::Apply(key, report) => {
                let earlier: Vec<&StoredReport> = all_stored.iter().filter_map(|stored| stored.get(*key)).collect();
                let manifest = report.build_manifest_to_apply(resource, &earlier, Timestamp::now());
                match api.patch(name, &PatchParams::apply(MANAGED_BY.1).force(), &Patch::Apply(&manifest)).await {
                    // The namespace is being deleted, so a retry would only delay the reports of other namespaces.
                    Err(error) if is_namespace_terminating_error(&error) => Ok(None),
                    stored => stored.map(|stored| stored.0.metadata.resource_version),
                }
            }
            ReportWrite::Delete(_) => api.delete(name, &DeleteParams::default()).await.map(|_| None),
        }
    };
    match await_request_with_timeout(WRITE_TIMEOUT, work).await {
        Ok(version) => Ok(version),
        Err(ApiError::Answered(404)) => Ok(None), // The report or its namespace is already gone.
        Err(error) => Err(ReportWriteError { namespace: namespace.clone(), name: name.clone(), error }),
    }
}
