//! Queries all servers of several workloads concurrently.

use std::collections::BTreeMap;

use futures_util::{StreamExt as _, stream};
use serde_json::Value;

use super::answers::QueryResult;
use super::credentials::ServerCredentials;
use super::members::{ServerContext, deduplicate_and_add_expected_unqueried_instances};
use super::pods::{RunningPod, RunningPods};
use super::query::{ContainerQuery, WorkloadAnswers, WorkloadQuery};
use super::refusal::QueryError;
use super::route::{ServerQuerier, ServerQuery, ServerRoute, host_without_port};
use crate::cluster::ReadError;
use crate::diagnosis::{QueryOutcome, RedisInstance, ServerSetVerdict, diagnose_server_sets_by_main_workload};
use crate::kubernetes::ObjectRef;
use crate::workload::LiveServer;

const KNOWN_SERVER: &str = "a container that is known to run a server; name a copy of a public image under `[[image]]` in \
    plimsoll.toml, and under `images` in Plimsoll's chart";

/// The maximum number of servers that are queried at the same time.
pub(crate) const MAX_CONCURRENT_QUERIES: usize = 8;

/// The client and the credentials for querying all servers of a set of workloads.
pub(crate) struct ServerSurvey {
    pub(crate) querier: ServerQuerier,
    pub(crate) credentials: ServerCredentials,
    /// True if Pods are queried through port-forwards. If false, only the addresses from `--live-address` are queried.
    pub(crate) uses_port_forwards: bool,
}

/// A server to query, with its route, its login and the workload that it belongs to.
struct ServerToQuery<'a> {
    server: LiveServer,
    query: ServerQuery<'a>,
    context: ServerContext<'a>,
}

/// The answers and the diagnoses from querying the servers of several workloads.
pub(crate) struct SurveyResult {
    /// The answers for each `WorkloadQuery`, in the order of the queries.
    pub(crate) observations: Vec<WorkloadAnswers>,
    pub(crate) verdicts: BTreeMap<ObjectRef, ServerSetVerdict>,
}

impl ServerSurvey {
    /// Queries each server once. `dumped_pods` are the Pods of a cluster dump, which map an address to its Pod.
    ///
    /// # Errors
    /// Fails if port-forwards are enabled and the Pods can't be listed.
    pub(crate) async fn query_and_diagnose_servers(
        &self,
        queries: &[WorkloadQuery],
        dumped_pods: &[&Value],
    ) -> Result<SurveyResult, ReadError> {
        let dumped_pods = RunningPods::from_pods_in_cluster_dump(dumped_pods, queries);
        let pods = self.list_running_pods(queries).await?;
        let mut observations = vec![WorkloadAnswers::default(); queries.len()];
        let mut pending_queries = Vec::new();
        for (index, (query, observation)) in queries.iter().zip(&mut observations).enumerate() {
            let targets =
                self.list_servers_to_query(query, pods.pods_for_query(index), dumped_pods.pods_for_query(index));
            if self.uses_port_forwards && targets.is_empty() && query.expects_pods {
                let missing = if query.containers.is_empty() { KNOWN_SERVER } else { "a running Pod" };
                observation.missing_inputs.push(missing.to_owned());
            }
            pending_queries.extend(targets.into_iter().map(|target| self.query_one_server(index, target)));
        }
        let mut answers: Vec<_> = stream::iter(pending_queries)
            .enumerate()
            .map(await_with_index)
            .buffer_unordered(MAX_CONCURRENT_QUERIES)
            .collect()
            .await;
        answers.sort_by_key(|(position, _)| *position);
        let mut refusals: BTreeMap<(usize, QueryError), Vec<String>> = BTreeMap::new();
        let mut queried_members: BTreeMap<usize, Vec<RedisInstance>> = BTreeMap::new();
        for (_, (index, ServerToQuery { mut server, query: server_query, context }, query_result)) in answers {
            queried_members.entry(index).or_default().push(context.to_redis_instance_for_diagnosis(
                &server.name,
                &server_query.route,
                &query_result,
            ));
            server.answers = query_result.answers;
            for refusal in query_result.errors {
                refusals.entry((index, refusal)).or_default().push(server.name.clone());
            }
            if let Some(observation) = observations.get_mut(index) {
                observation.servers.push(server);
            }
        }
        for ((index, refusal), mut servers) in refusals {
            servers.dedup();
            if let Some(observation) = observations.get_mut(index) {
                observation.missing_inputs.push(refusal.describe_missing_input(&servers.join(", ")));
            }
        }
        let mut members = Vec::new();
        for (index, query) in queries.iter().enumerate() {
            let missing = self.outcome_to_record_for_missing_servers(query, pods.pods_for_query(index));
            members.extend(deduplicate_and_add_expected_unqueried_instances(
                query,
                queried_members.remove(&index).unwrap_or_default(),
                &missing,
            ));
        }
        Ok(SurveyResult { observations, verdicts: diagnose_server_sets_by_main_workload(&members) })
    }

    /// Returns the outcome to record for the servers that a workload should have but that were not queried: `Down` if
    /// their Pods are known to be missing, and otherwise `NotQueried`.
    fn outcome_to_record_for_missing_servers(&self, query: &WorkloadQuery, pods: &[RunningPod]) -> QueryOutcome {
        if !self.uses_port_forwards {
            return QueryOutcome::NotQueried(format!("a --live-address for each server of {}", query.object.name));
        }
        // An empty list of Pods does not always mean an outage: an operator may name its workloads differently, and a
        // DaemonSet may match no node.
        if pods.is_empty() && (query.declared_setup.is_operator_managed() || query.declared_setup.replicas.is_none()) {
            return QueryOutcome::NotQueried(format!("a running Pod of {}", query.object.name));
        }
        QueryOutcome::Down
    }

    pub(super) async fn list_running_pods(&self, queries: &[WorkloadQuery]) -> Result<RunningPods, ReadError> {
        let Some(reader) = &self.querier.cluster else { return Ok(RunningPods::default()) };
        match RunningPods::list_from_cluster(reader, queries).await {
            // Without port-forwards the Pods only supply the current memory limits, and the declared limits suffice.
            Err(_) if !self.uses_port_forwards => Ok(RunningPods::default()),
            listed => listed,
        }
    }

    async fn query_one_server<'a>(
        &self,
        query_index: usize,
        target: ServerToQuery<'a>,
    ) -> (usize, ServerToQuery<'a>, QueryResult) {
        if matches!(target.query.route, ServerRoute::Pod { .. })
            && target.context.container.is_some_and(|container| container.is_portless)
        {
            let refusal = QueryError::Unreachable("it can't be asked, since it has `port 0`".to_owned());
            return (query_index, target, QueryResult { errors: vec![refusal], ..QueryResult::default() });
        }
        let examination = self.querier.query_and_retry_with_password_from_secret(&target.query).await;
        (query_index, target, examination)
    }

    fn list_servers_to_query<'a>(
        &'a self,
        query: &'a WorkloadQuery,
        pods: &'a [RunningPod],
        dumped_pods: &'a [RunningPod],
    ) -> Vec<ServerToQuery<'a>> {
        let mut targets = Vec::new();
        for address in &query.addresses {
            let mut target = self.build_server_to_query_for_explicit_address(query, pods, address);
            let owners: Vec<&RunningPod> =
                pods.iter().chain(dumped_pods).filter(|pod| pod.member.ip == host_without_port(address)).collect();
            if let [pod] = owners[..] {
                target.context.pod = Some(pod);
            }
            targets.push(target);
        }
        if !self.uses_port_forwards {
            return targets;
        }
        for pod in pods {
            for container in &query.containers {
                let server = new_server_without_answers(
                    &pod.name.name,
                    &container.name,
                    pod.memory_limit_bytes(&container.name),
                );
                let server_query = self.build_query_for_pod(query, pod, container);
                targets.push(ServerToQuery {
                    server,
                    query: server_query,
                    context: ServerContext { query, container: Some(container), pod: Some(pod) },
                });
            }
        }
        targets
    }

    pub(super) fn build_query_for_pod<'a>(
        &'a self,
        query: &WorkloadQuery,
        pod: &'a RunningPod,
        container: &'a ContainerQuery,
    ) -> ServerQuery<'a> {
        ServerQuery {
            route: ServerRoute::to_pod(&pod.name, container, self.querier.settings.tls.is_some()),
            login: self.credentials.login_for_container(query, &container.name, None),
            secrets: pod.secrets.get(&container.name).filter(|_| self.credentials.reads_secrets),
            directives: &container.directives,
        }
    }

    /// Prepares the query of an address from `--live-address`. The address is assumed to lead to the workload's first
    /// server container, or else its first Sentinel container.
    fn build_server_to_query_for_explicit_address<'a>(
        &'a self,
        query: &'a WorkloadQuery,
        pods: &[RunningPod],
        address: &str,
    ) -> ServerToQuery<'a> {
        let container = query.containers.iter().min_by_key(|container| container.is_sentinel);
        let name = container.map_or("", |container| container.name.as_str());
        let server_query = ServerQuery {
            route: ServerRoute::Address(address.to_owned()),
            login: self.credentials.login_for_container(query, name, Some(address)),
            secrets: None,
            directives: container.map(|container| container.directives.as_slice()).unwrap_or_default(),
        };
        let server =
            new_server_without_answers(address, name, RunningPod::memory_limit_if_same_in_all_pods(pods, name));
        ServerToQuery { server, query: server_query, context: ServerContext { query, container, pod: None } }
    }
}

/// Awaits a future and returns its output with `index`, so that results which finish out of order can be sorted again.
pub(super) async fn await_with_index<F: Future>((index, future): (usize, F)) -> (usize, F::Output) {
    (index, future.await)
}

fn new_server_without_answers(server_name: &str, container_name: &str, limit_bytes: Option<u64>) -> LiveServer {
    LiveServer {
        name: server_name.to_owned(),
        container: container_name.to_owned(),
        limit_bytes,
        ..LiveServer::default()
    }
}
