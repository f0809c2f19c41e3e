//! Queries the servers in the Pods of workloads, and keeps the endpoint of each server for a later connection.

use futures_util::{StreamExt as _, stream};

use super::access::Login;
use super::pods::{Restarts, RunningPod};
use super::query::{ContainerQuery, WorkloadQuery};
use super::refusal::Refusal;
use super::route::{OpenServer, Route, ServerToAsk};
use super::secrets::SecretKey;
use super::survey::{AT_ONCE, Survey, keep_place};
use crate::cluster::ReadError;
use crate::workload::{Answers, LiveServer};

/// The answers of the server in one container of a Pod.
pub(crate) struct PodServer {
    pub(crate) live: LiveServer,
    pub(crate) refusals: Vec<Refusal>,
    pub(crate) restarts: Restarts,
    pub(crate) contact: Contact,
}

/// The Pod, port and login that are needed to connect to one server.
#[derive(Debug, Clone, Default)]
pub(crate) struct Contact {
    namespace: String,
    pod: String,
    port: u16,
    login: Login,
    secrets: Option<Vec<SecretKey>>,
}

impl Contact {
    fn to_ask<'a>(&'a self, directives: &'a [String]) -> ServerToAsk<'a> {
        let route = Route::Pod { namespace: self.namespace.clone(), name: self.pod.clone(), port: self.port };
        ServerToAsk { route, login: &self.login, secrets: self.secrets.as_deref(), directives }
    }
}

impl Survey {
    /// Queries the running Pods, and returns the servers of each query in the same order.
    ///
    /// # Errors
    /// Fails if the Pods can't be listed.
    pub(crate) async fn ask_pods(&self, queries: &[WorkloadQuery]) -> Result<Vec<Vec<PodServer>>, ReadError> {
        let pods = self.list_pods(queries).await?;
        let mut pending_queries = Vec::new();
        for (index, query) in queries.iter().enumerate() {
            for pod in pods.of(index) {
                for container in &query.containers {
                    pending_queries.push(async move { (index, self.ask_pod(query, pod, container).await) });
                }
            }
        }
        let mut answers: Vec<_> =
            stream::iter(pending_queries).enumerate().map(keep_place).buffer_unordered(AT_ONCE).collect().await;
        answers.sort_by_key(|(position, _)| *position);
        let mut servers: Vec<Vec<PodServer>> = queries.iter().map(|_| Vec::new()).collect();
        for (_, (index, server)) in answers {
            if let Some(servers) = servers.get_mut(index) {
                servers.push(server);
            }
        }
        Ok(servers)
    }

    /// Reconnects to a server, logs in, and reads the server's `INFO`.
    ///
    /// # Errors
    /// Fails if the connection, the login or `INFO` fails.
    pub(crate) async fn open(&self, endpoint: &Contact) -> Result<OpenServer, Refusal> {
        self.asker.open(&endpoint.to_ask(&[])).await
    }

    async fn ask_pod(&self, query: &WorkloadQuery, pod: &RunningPod, container: &ContainerQuery) -> PodServer {
        let contact = Contact {
            namespace: pod.name.namespace.clone(),
            pod: pod.name.name.clone(),
            port: self.port_of(container),
            login: self.credentials.login_for(query, &container.name, None).clone(),
            secrets: self.secrets_of(pod, container).map(<[SecretKey]>::to_vec),
        };
        let restarts = pod.restarts(&container.name);
        let (answers, refusals) = if restarts.is_down {
            (Answers::default(), vec![Refusal::Unreachable("its container is not running".to_owned())])
        } else {
            self.asker.ask(&contact.to_ask(&container.directives)).await
        };
        let (name, limit_bytes) = (pod.name.name.clone(), pod.limit(&container.name));
        let live = LiveServer { name, container: container.name.clone(), limit_bytes, answers };
        PodServer { live, refusals, restarts, contact }
    }
}
