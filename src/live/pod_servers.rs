//! Queries the servers in the Pods of workloads, and keeps the endpoint of each server for a later connection.

use futures_util::{StreamExt as _, stream};

use super::access::RedisLogin;
use super::answers::QueryResult;
use super::pods::{ContainerRestarts, RunningPod, StuckPod};
use super::query::{ContainerQuery, WorkloadQuery};
use super::refusal::QueryError;
use super::route::{LoggedInConnection, PodSecrets, ServerQuery, ServerRoute};
use super::survey::{MAX_CONCURRENT_QUERIES, ServerSurvey, await_with_index};
use crate::cluster::ReadError;
use crate::workload::LiveServer;

/// The answers of the server in one container of a Pod.
pub(crate) struct PodServer {
    pub(crate) live: LiveServer,
    pub(crate) errors: Vec<QueryError>,
    pub(crate) restarts: ContainerRestarts,
    pub(crate) resizer: Option<&'static str>,
    /// The start value that the webhook has given the Pod.
    pub(crate) start_maxmemory: Option<u64>,
    pub(crate) endpoint: PodEndpoint,
}

/// The servers of one workload.
pub(crate) struct WorkloadServers {
    pub(crate) running: Vec<PodServer>,
    pub(crate) stuck_pod: Option<StuckPod>,
}

/// The Pod, port and login that are needed to connect to one server.
#[derive(Debug, Clone)]
pub(crate) struct PodEndpoint {
    route: ServerRoute,
    login: RedisLogin,
    secrets: Option<PodSecrets>,
}

#[cfg(test)]
impl Default for PodEndpoint {
    fn default() -> Self {
        Self { route: ServerRoute::Address(String::new()), login: RedisLogin::default(), secrets: None }
    }
}

impl ServerSurvey {
    /// Queries the servers in the workloads' running Pods. Returns one list of servers for each of `queries`, in the
    /// same order. The result of `track` is kept for each server until it has answered.
    ///
    /// # Errors
    /// Fails if the Pods can't be listed.
    pub(crate) async fn query_servers_in_running_pods<T>(
        &self,
        queries: &[WorkloadQuery],
        track: fn() -> T,
    ) -> Result<Vec<WorkloadServers>, ReadError> {
        let pods = self.list_running_pods(queries).await?;
        let mut pending_queries = Vec::new();
        for (index, query) in queries.iter().enumerate() {
            for pod in pods.pods_for_query(index) {
                for container in &query.containers {
                    let pending = track();
                    pending_queries.push(async move {
                        let _pending = pending;
                        (index, self.query_server_in_container(query, pod, container).await)
                    });
                }
            }
        }
        let mut answers: Vec<_> = stream::iter(pending_queries)
            .enumerate()
            .map(await_with_index)
            .buffer_unordered(MAX_CONCURRENT_QUERIES)
            .collect()
            .await;
        answers.sort_by_key(|(position, _)| *position);
        let mut servers: Vec<WorkloadServers> = (0..queries.len())
            .map(|index| WorkloadServers { running: Vec::new(), stuck_pod: pods.stuck.get(&index).cloned() })
            .collect();
        for (_, (index, server)) in answers {
            if let Some(servers) = servers.get_mut(index) {
                servers.running.push(server);
            }
        }
        Ok(servers)
    }

    /// Reconnects to a server with the login that its query found, and reads the server's `INFO`.
    ///
    /// # Errors
    /// Fails if the connection, the login or `INFO` fails.
    pub(crate) async fn connect_log_in_and_read_info(
        &self,
        endpoint: &PodEndpoint,
    ) -> Result<LoggedInConnection, QueryError> {
        let PodEndpoint { route, login, secrets } = endpoint;
        let query = ServerQuery { route: route.clone(), login, secrets: secrets.as_ref(), directives: &[] };
        self.querier.connect_and_read_info(&query).await
    }

    async fn query_server_in_container(
        &self,
        query: &WorkloadQuery,
        pod: &RunningPod,
        container: &ContainerQuery,
    ) -> PodServer {
        let target = self.build_query_for_pod(query, pod, container);
        let restarts = pod.container_restarts(&container.name);
        let QueryResult { answers, errors: refusals, login, .. } = if restarts.is_down {
            let errors = vec![QueryError::Unreachable("its container is not running".to_owned())];
            QueryResult { errors, login: target.login.clone(), ..QueryResult::default() }
        } else {
            self.querier.query_and_retry_with_password_from_secret(&target).await
        };
        let contact = PodEndpoint { route: target.route, login, secrets: target.secrets.cloned() };
        let (name, limit_bytes) = (pod.name.name.clone(), pod.memory_limit_bytes(&container.name));
        let live = LiveServer { name, container: container.name.clone(), limit_bytes, answers };
        PodServer {
            live,
            errors: refusals,
            restarts,
            resizer: pod.resizer,
            start_maxmemory: pod.start_maxmemory,
            endpoint: contact,
        }
    }
}
