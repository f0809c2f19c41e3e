//! Queries the running servers of all workloads, one round after another.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use kube::Client;
use tokio::sync::watch::{Receiver, Sender};
use tokio::time::sleep;

use super::status::AuditStatus;
use super::verdicts::DiagnosisHistory;
use crate::audit::proxies::{diagnose_proxies, list_proxy_pods};
use crate::cluster::ClusterReader;
use crate::diagnosis::ServerSetVerdict;
use crate::kubernetes::ObjectRef;
use crate::live::{
    ConnectionSettings, ServerAddress, ServerCredentials, ServerQuerier, ServerSurvey, SurveyResult, WorkloadAnswers,
    WorkloadQuery,
};
use crate::workload::Workload;

/// A callback that rereads the password and certificate files. It returns `None` if they can be read only once.
type ReloadCredentials = Box<dyn Fn() -> Option<Result<(ConnectionSettings, ServerCredentials), String>>>;

/// The settings of `audit --watch --live`.
pub(crate) struct LiveQuerySettings {
    /// True if Pods are queried through port-forwards.
    pub(crate) uses_port_forward: bool,
    pub(crate) addresses: Vec<ServerAddress>,
    /// The pause between two rounds of queries to the running servers.
    pub(crate) interval: Duration,
    pub(crate) access: ConnectionSettings,
    pub(crate) credentials: ServerCredentials,
    pub(crate) reload: ReloadCredentials,
}

/// The replies from one round of queries to all running Redis servers.
#[derive(Debug, Default)]
pub(super) struct LiveQueryRound {
    /// The round's sequence number, from 1; 0 until the first round has ended.
    pub(super) number: u64,
    pub(super) observations: BTreeMap<ObjectRef, WorkloadAnswers>,
}

impl LiveQueryRound {
    /// Adds the replies of a workload's servers to its model.
    pub(super) fn add_server_replies_to_workload(&self, workload: &mut Workload) {
        if let Some(observation) = self.observations.get(&workload.object) {
            observation.clone().add_to_model_unless_dragonfly(workload);
        }
    }
}

impl LiveQuerySettings {
    /// Queries the servers of the latest audit pass in a loop, and sends each round's replies to `rounds`. Returns when
    /// a channel is closed.
    pub(super) async fn query_servers_in_loop(
        &self,
        client: &Client,
        reader: &ClusterReader,
        status: &AuditStatus,
        mut workloads: Receiver<Vec<WorkloadQuery>>,
        rounds: Sender<Arc<LiveQueryRound>>,
    ) {
        let asker = ServerQuerier { settings: self.access.clone(), cluster: Some(reader.clone()) };
        let mut survey = ServerSurvey {
            querier: asker,
            credentials: self.credentials.clone(),
            uses_port_forwards: self.uses_port_forward,
        };
        let (mut number, mut history) = (0, DiagnosisHistory::default());
        if workloads.changed().await.is_err() {
            return;
        }
        while !rounds.is_closed() {
            self.reload_credentials_into(&mut survey);
            let mut queries = workloads.borrow().clone();
            for error in
                self.addresses.iter().filter_map(|address| address.add_to_query_of_named_workload(&mut queries).err())
            {
                tracing::warn!(%error, "a --live-address is skipped");
            }
            match survey.query_and_diagnose_servers(&queries, &[]).await {
                Ok(SurveyResult { observations, mut verdicts }) => {
                    add_proxy_failures_to_verdicts(&mut verdicts, reader, &queries).await;
                    history.record_round_and_update_metrics(verdicts, status);
                    history.write_pending_events(client, &queries).await;
                    number += 1;
                    tracing::debug!(round = number, workloads = queries.len(), "queried the running servers");
                    let observations = queries.into_iter().map(|query| query.object).zip(observations).collect();
                    rounds.send_replace(Arc::new(LiveQueryRound { number, observations }));
                }
                Err(error) => tracing::warn!(%error, "can't list Pods; the live findings stay as they are"),
            }
            sleep(self.interval).await;
        }
    }

    /// Rereads the credentials into `survey`, so that a rotated Secret takes effect.
    fn reload_credentials_into(&self, survey: &mut ServerSurvey) {
        match (self.reload)() {
            Some(Ok((access, credentials))) => {
                survey.querier.settings = access;
                survey.credentials = credentials;
            }
            Some(Err(error)) => tracing::warn!(%error, "can't reload the credentials; the last valid ones stay in use"),
            None => {}
        }
    }
}

async fn add_proxy_failures_to_verdicts(
    verdicts: &mut BTreeMap<ObjectRef, ServerSetVerdict>,
    reader: &ClusterReader,
    queries: &[WorkloadQuery],
) {
    for query in queries {
        let Some(verdict) = verdicts.get_mut(&query.object) else { continue };
        let pods = list_proxy_pods(reader, &query.declared_setup.proxies).await;
        if let Some(diagnosis) =
            diagnose_proxies(&query.declared_setup.proxies, |_| Vec::from_iter(&pods), Timestamp::now())
        {
            verdict.replace_diagnosis_if_worse(&diagnosis);
        }
    }
}
