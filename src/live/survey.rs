//! Queries all servers of several workloads concurrently.

use std::collections::BTreeMap;

use futures_util::{StreamExt as _, stream};
use serde_json::Value;

use super::answers::Examination;
use super::credentials::Credentials;
use super::members::{Seat, complete};
use super::pods::{RunningPod, RunningPods};
use super::query::{ContainerQuery, Observation, WorkloadQuery};
use super::refusal::Refusal;
use super::route::{Asker, Route, ServerToAsk, host_of};
use super::secrets::SecretKey;
use crate::cluster::ReadError;
use crate::diagnosis::{Member, Response, Verdict, judge_sets};
use crate::kubernetes::ObjectRef;
use crate::workload::LiveServer;

/// The maximum number of servers that are queried at the same time.
pub(crate) const AT_ONCE: usize = 8;

/// The client and the credentials for querying all servers of a set of workloads.
pub(crate) struct Survey {
    pub(crate) asker: Asker,
    pub(crate) credentials: Credentials,
    /// True if Pods are queried through port-forwards. Explicit addresses are always queried.
    pub(crate) uses_port_forwards: bool,
}

/// A server to query, with its route, its login and the workload that it belongs to.
struct Target<'a> {
    server: LiveServer,
    way: ServerToAsk<'a>,
    seat: Seat<'a>,
}

/// The answers and the diagnoses from querying the servers of several workloads.
pub(crate) struct Surveyed {
    /// The answers for each `WorkloadQuery`, in the order of the queries.
    pub(crate) observations: Vec<Observation>,
    pub(crate) verdicts: BTreeMap<ObjectRef, Verdict>,
}

impl Survey {
    /// Queries each server once. `dumped_pods` are the Pods of a cluster dump, which map an address to its Pod.
    ///
    /// # Errors
    /// Fails if port-forwards are enabled and the Pods can't be listed.
    pub(crate) async fn run(&self, queries: &[WorkloadQuery], dumped_pods: &[&Value]) -> Result<Surveyed, ReadError> {
        let dumped_pods = RunningPods::of_saved(dumped_pods, queries);
        let pods = self.list_pods(queries).await?;
        let mut observations = vec![Observation::default(); queries.len()];
        let mut pending_queries = Vec::new();
        for (index, (query, observation)) in queries.iter().zip(&mut observations).enumerate() {
            let targets = self.find_targets(query, pods.of(index), dumped_pods.of(index));
            if self.uses_port_forwards && targets.is_empty() && query.expects_pods {
                observation.missing.push("a running Pod".to_owned());
            }
            pending_queries.extend(targets.into_iter().map(|target| self.ask(index, target)));
        }
        let mut answers: Vec<_> =
            stream::iter(pending_queries).enumerate().map(keep_place).buffer_unordered(AT_ONCE).collect().await;
        answers.sort_by_key(|(position, _)| *position);
        let mut refusals: BTreeMap<(usize, Refusal), Vec<String>> = BTreeMap::new();
        let mut queried_members: BTreeMap<usize, Vec<Member>> = BTreeMap::new();
        for (_, (index, Target { mut server, way: server_query, context }, query_result)) in answers {
            queried_members.entry(index).or_default().push(context.to_member(
                &server.name,
                &server_query.route,
                &query_result,
            ));
            server.answers = query_result.answers;
            for refusal in query_result.refusals {
                refusals.entry((index, refusal)).or_default().push(server.name.clone());
            }
            if let Some(observation) = observations.get_mut(index) {
                observation.servers.push(server);
            }
        }
        for ((index, refusal), mut servers) in refusals {
            servers.dedup();
            if let Some(observation) = observations.get_mut(index) {
                observation.missing.push(refusal.requirement(&servers.join(", ")));
            }
        }
        let mut members = Vec::new();
        for (index, query) in queries.iter().enumerate() {
            let missing = self.explain_missing(query, pods.of(index));
            members.extend(complete(query, queried_members.remove(&index).unwrap_or_default(), &missing));
        }
        Ok(Surveyed { observations, verdicts: judge_sets(&members) })
    }

    /// Returns the response to record for the servers that a workload should have but that were not queried.
    fn explain_missing(&self, query: &WorkloadQuery, pods: &[RunningPod]) -> Response {
        if !self.uses_port_forwards {
            return Response::Unasked(format!("a --live-address for each server of {}", query.object.name));
        }
        // No Pods need not mean an outage: an operator may name its workloads differently, and a DaemonSet may match no
        // node.
        if pods.is_empty() && (query.shape.has_operator() || query.shape.replicas.is_none()) {
            return Response::Unasked(format!("a running Pod of {}", query.object.name));
        }
        Response::Down
    }

    pub(super) async fn list_pods(&self, queries: &[WorkloadQuery]) -> Result<RunningPods, ReadError> {
        let Some(reader) = &self.asker.cluster else { return Ok(RunningPods::default()) };
        match RunningPods::list(reader, queries).await {
            // Without port-forwards the Pods only supply the current memory limits, and the declared limits suffice.
            Err(_) if !self.uses_port_forwards => Ok(RunningPods::default()),
            listed => listed,
        }
    }

    async fn ask<'a>(&self, query_index: usize, target: Target<'a>) -> (usize, Target<'a>, Examination) {
        if matches!(target.way.route, Route::Pod { .. })
            && target.seat.container.is_some_and(|container| container.is_portless)
        {
            let refusal = Refusal::Unreachable("it can't be asked, since it has `port 0`".to_owned());
            return (query_index, target, Examination { refusals: vec![refusal], ..Examination::default() });
        }
        let examination = self.asker.examine(&target.way).await;
        (query_index, target, examination)
    }

    fn find_targets<'a>(
        &'a self,
        query: &'a WorkloadQuery,
        pods: &'a [RunningPod],
        dumped_pods: &'a [RunningPod],
    ) -> Vec<Target<'a>> {
        let mut targets = Vec::new();
        for address in &query.addresses {
            let mut target = self.at_address(query, pods, address);
            let owners: Vec<&RunningPod> =
                pods.iter().chain(dumped_pods).filter(|pod| pod.member.ip == host_of(address)).collect();
            if let [pod] = owners[..] {
                target.seat.pod = Some(pod);
            }
            targets.push(target);
        }
        if !self.uses_port_forwards {
            return targets;
        }
        for pod in pods {
            for container in &query.containers {
                let (port, secrets) = (self.port_of(container), self.secrets_of(pod, container));
                let route = Route::Pod { namespace: pod.name.namespace.clone(), name: pod.name.name.clone(), port };
                let login = self.credentials.login_for(query, &container.name, None);
                let server = describe_server(&pod.name.name, &container.name, pod.limit(&container.name));
                let server_query = ServerToAsk { route, login, secrets, directives: &container.directives };
                targets.push(Target {
                    server,
                    way: server_query,
                    seat: Seat { query, container: Some(container), pod: Some(pod) },
                });
            }
        }
        targets
    }

    pub(super) fn port_of(&self, container: &ContainerQuery) -> u16 {
        if self.asker.access.tls.is_some() { container.tls_port } else { container.port }
    }

    pub(super) fn secrets_of<'a>(&self, pod: &'a RunningPod, container: &ContainerQuery) -> Option<&'a [SecretKey]> {
        self.credentials.reads_secrets.then(|| pod.password_keys(&container.name))
    }

    /// Builds the target for an explicit address, which is taken to be the workload's first server, or else its first
    /// Sentinel.
    fn at_address<'a>(&'a self, query: &'a WorkloadQuery, pods: &[RunningPod], address: &str) -> Target<'a> {
        let container = query.containers.iter().min_by_key(|container| container.is_sentinel);
        let name = container.map_or("", |container| container.name.as_str());
        let server_query = ServerToAsk {
            route: Route::Address(address.to_owned()),
            login: self.credentials.login_for(query, name, Some(address)),
            secrets: None,
            directives: container.map(|container| container.directives.as_slice()).unwrap_or_default(),
        };
        let server = describe_server(address, name, RunningPod::common_limit(pods, name));
        Target { server, way: server_query, seat: Seat { query, container, pod: None } }
    }
}

/// Awaits a future and returns its output with `index`, so that results which finish out of order can be sorted again.
pub(super) async fn keep_place<F: Future>((index, future): (usize, F)) -> (usize, F::Output) {
    (index, future.await)
}

fn describe_server(server_name: &str, container_name: &str, limit_bytes: Option<u64>) -> LiveServer {
    LiveServer {
        name: server_name.to_owned(),
        container: container_name.to_owned(),
        limit_bytes,
        ..LiveServer::default()
    }
}
