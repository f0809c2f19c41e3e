//! The continuous audit: it watches the cluster, and keeps a report object up to date for each workload with findings.
//!
//! Three tasks form a pipeline, so that none waits for a slower one. Watches cache the objects that rules may need
//! (`objects`), an audit pass judges the workloads that their changes affect (`judged_cluster`), and a writer updates
//! the reports (`report_writer`). With `--live`, a fourth task queries the running servers (`live_rounds`), and each of
//! its rounds triggers a pass. Another task examines the workloads that lack ready Pods (`outage_rounds`).

mod changes;
mod config_maps;
mod events;
mod findings;
mod judged_cluster;
mod judgement;
mod live_findings;
mod live_rounds;
mod objects;
mod outage_rounds;
mod report_object;
mod report_writer;
mod status;
#[cfg(test)]
mod tests;
mod verdicts;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use jiff::Timestamp;
use kube::Client;
use serde_json::Value;
use tokio::sync::watch;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{Instant, sleep, sleep_until};

use self::judged_cluster::ClusterFindingsCache;
use self::live_rounds::LiveQueryRound;
pub(crate) use self::live_rounds::LiveQuerySettings;
use self::objects::{WatchedClusterSnapshot, WatchedObjects};
use self::outage_rounds::monitor_outages;
use self::report_writer::ReportWriter;
pub(crate) use self::status::AuditStatus;
use super::outages::MonitoredWorkload;
use crate::cluster::{ActivePolicies, ClusterReader, PolicyWatchSnapshot};
use crate::live::WorkloadQuery;
use crate::manifests::read_namespace_name_and_labels;
use crate::policy::Policies;

/// The delay between a change and the next audit pass, so that objects that are applied together are judged together.
const DEBOUNCE_DELAY: Duration = Duration::from_millis(500);
/// Audit passes use at most 1/N of the time: a pass of one second is followed by a pause of nine. The pause is capped
/// at a minute.
const DUTY_CYCLE_DIVISOR: u32 = 10;
/// The longest time between two audit passes. Exceptions expire without any change in the cluster.
const MAX_PASS_INTERVAL: Duration = Duration::from_mins(1);
/// The delay before a retry if the API server is unavailable.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The longest wait for the first replies of running servers. Reports written earlier would lose the findings from
/// those servers at each restart.
const FIRST_ROUND_TIMEOUT: Duration = Duration::from_mins(2);

/// The configuration of `audit --watch`: the cluster, the namespace and the policies.
pub(crate) struct ContinuousAudit {
    pub(crate) client: Client,
    pub(crate) reader: ClusterReader,
    /// The namespace to audit; `None` for all namespaces.
    pub(crate) namespace: Option<String>,
    pub(crate) policies: Policies,
    /// True if the cluster's `RedisPolicy` and `RedisPolicyException` objects take precedence over `policies`.
    pub(crate) uses_cluster_policies: bool,
    /// The settings for querying running Redis servers; `None` if they are not queried.
    pub(crate) live: Option<LiveQuerySettings>,
    /// The source of the readiness probe and the metrics, which is updated after each audit pass.
    pub(crate) status: Arc<AuditStatus>,
}

impl ContinuousAudit {
    /// Keeps the cluster's report objects up to date. Never returns.
    pub(crate) async fn run_forever(&self) {
        let _working = self.status.mark_as_leader();
        let (queries, workloads) = watch::channel(Vec::new());
        let (rounds, latest_round) = watch::channel(Arc::default());
        let query_servers = async {
            if let Some(live) = &self.live {
                live.query_servers_in_loop(&self.client, &self.reader, &self.status, workloads, rounds).await;
            }
        };
        let (suspects, latest_suspects) = watch::channel(Vec::new());
        let outages = monitor_outages(&self.client, &self.reader, &self.status, latest_suspects);
        tokio::join!(self.audit_after_each_change(queries, suspects, latest_round), query_servers, outages);
    }

    /// Runs an audit pass after each change in the cluster and after each round of queries to running servers.
    async fn audit_after_each_change(
        &self,
        queries: watch::Sender<Vec<WorkloadQuery>>,
        suspects: watch::Sender<Vec<MonitoredWorkload>>,
        mut rounds: watch::Receiver<Arc<LiveQueryRound>>,
    ) {
        let started = Instant::now();
        let mut objects = WatchedObjects::start_watches(&self.client, self.reader.clone(), self.namespace.as_deref());
        let in_force = Arc::new(ArcSwap::from_pointee(self.policies.clone()));
        let mut active = ActivePolicies::new(self.policies.clone(), Arc::clone(&in_force));
        active.checks_labels = false;
        let mut judged = ClusterFindingsCache::default();
        let (findings, latest) = watch::channel(None);
        let mut tasks = JoinSet::new();
        tasks.spawn(ReportWriter::start_watches(&self.client, self.namespace.as_deref()).reconcile_in_loop(latest));
        loop {
            let cluster = match objects.take_snapshot().await {
                Ok(cluster) => cluster,
                Err(error) => {
                    tracing::warn!(%error, "the cluster can't be read now");
                    sleep(RETRY_DELAY).await;
                    continue;
                }
            };
            active.publish_last_valid_policies_and_return_status_data(self.collect_policy_inputs(&cluster));
            let policies = Policies::clone(&in_force.load()).at(Timestamp::now());
            let began = Instant::now();
            let mut cache = std::mem::take(&mut judged);
            let round = self.live.as_ref().map(|_| Arc::clone(&rounds.borrow_and_update()));
            let lacks_first_round = round.as_ref().is_some_and(|round| round.number == 0);
            cache.set_live_query_round(round);
            let pass = spawn_blocking(move || (cache.run_audit_pass(cluster, &policies), cache));
            // If the pass panicked, the panic is already logged and the cache is lost, so the next pass judges
            // everything again.
            if let Ok((cluster_findings, cache)) = pass.await {
                judged = cache;
                tracing::debug!(
                    workloads = cluster_findings.workloads,
                    reports = cluster_findings.reports.len(),
                    "looked"
                );
                queries.send_replace(judged.list_live_queries());
                if *suspects.borrow() != judged.suspects {
                    suspects.send_replace(judged.suspects.clone());
                }
                if !lacks_first_round || started.elapsed() >= FIRST_ROUND_TIMEOUT {
                    self.status.record_audit_pass(&cluster_findings);
                    findings.send_replace(Some(Arc::new(cluster_findings)));
                }
            }
            let earliest = Instant::now() + (began.elapsed() * (DUTY_CYCLE_DIVISOR - 1)).min(MAX_PASS_INTERVAL);
            tokio::select! {
                () = objects.wait_for_change() => {}
                Ok(()) = rounds.changed() => {}
                () = sleep(MAX_PASS_INTERVAL) => {}
            }
            sleep_until(earliest.max(Instant::now() + DEBOUNCE_DELAY)).await;
        }
    }

    /// Collects the cluster's policies, exceptions and namespace labels, and a message for each unreadable kind.
    fn collect_policy_inputs(&self, cluster: &WatchedClusterSnapshot) -> PolicyWatchSnapshot {
        let own = self.uses_cluster_policies.then(|| {
            [list_objects_of_kind(cluster, "RedisPolicy"), list_objects_of_kind(cluster, "RedisPolicyException")]
        });
        let namespaces: BTreeMap<_, _> = list_objects_of_kind(cluster, "Namespace")
            .iter()
            .filter_map(|object| read_namespace_name_and_labels(object))
            .collect();
        let unread = cluster.unread.iter();
        let troubles = unread.map(|(kind, error)| format!("{} can't be read: {error}", kind.plural)).collect();
        PolicyWatchSnapshot { policies_and_exceptions: own, namespaces, watch_errors: troubles }
    }
}

fn list_objects_of_kind(cluster: &WatchedClusterSnapshot, kind: &str) -> Vec<Arc<Value>> {
    let objects = cluster.objects.iter().filter(|object| object.get("kind").and_then(Value::as_str) == Some(kind));
    objects.cloned().collect()
}
