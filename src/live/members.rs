//! Converts query results into the `RedisInstance`s (servers and Sentinels) that the diagnosis evaluates.

use super::answers::QueryResult;
use super::pods::RunningPod;
use super::query::{ContainerQuery, WorkloadQuery};
use super::refusal::QueryError;
use super::route::{ServerRoute, host_without_port};
use crate::diagnosis::{QueryOutcome, RedisInstance, RejectionReason, ServerEndpoint};

/// The most placeholder instances that are added for one workload's unqueried servers, since `replicas` may be
/// arbitrarily large.
const MAX_MISSING_MEMBERS: u64 = 64;

/// The workload, container and Pod that a queried server belongs to.
#[derive(Clone, Copy)]
pub(super) struct ServerContext<'a> {
    pub(super) query: &'a WorkloadQuery,
    pub(super) container: Option<&'a ContainerQuery>,
    pub(super) pod: Option<&'a RunningPod>,
}

impl ServerContext<'_> {
    pub(super) fn to_redis_instance_for_diagnosis(
        self,
        server_name: &str,
        route: &ServerRoute,
        query_result: &QueryResult,
    ) -> RedisInstance {
        let QueryResult { answers, errors: refusals, peers, announce_directives: announced, needs_password, .. } =
            query_result;
        let response = self.classify_server_response(server_name, query_result);
        let current_limit =
            self.pod.zip(self.container).and_then(|(pod, container)| pod.memory_limit_bytes(&container.name));
        let is_sentinel = match answers.info.text("run_id") {
            Some(_) => answers.info.text("sentinel_masters").is_some(),
            None => self.container.is_some_and(|container| container.is_sentinel),
        };
        let mut target = self.build_endpoint_for_recovery_commands(route);
        target.has_expired_certificate = refusals.contains(&QueryError::CertificateExpired);
        // An expired certificate prevents the handshake, so only the Pod spec shows whether a password is needed.
        target.needs_password = *needs_password || (target.needs_password && target.has_expired_certificate);
        RedisInstance {
            is_sentinel,
            answers: answers.clone(),
            peers: peers.clone(),
            node_table: query_result.node_table.clone(),
            announced: announced.clone(),
            endpoint: target,
            pod: self.pod.map(|pod| pod.member.clone()),
            limit: current_limit.into_iter().chain(self.container.and_then(|container| container.limit)).min(),
            certificate_file: self.container.and_then(|container| container.certificate_file.clone()),
            is_config_command_disabled: refusals.contains(&QueryError::UnknownCommand("CONFIG GET")),
            is_unresponsive: refusals.iter().any(|error| {
                matches!(error, QueryError::ConnectionRefused(_) | QueryError::TimedOut(_) | QueryError::TimedOutTls(_))
            }),
            ..RedisInstance::new(server_name.to_owned(), &self.query.declared_setup, response)
        }
    }

    fn build_endpoint_for_recovery_commands(self, route: &ServerRoute) -> ServerEndpoint {
        match (route, self.pod.zip(self.container)) {
            (ServerRoute::Pod { port, .. }, Some((pod, container))) => {
                container.build_redis_cli_endpoint(&pod.name, *port, pod.login_inside_container(&container.name))
            }
            (ServerRoute::Pod { .. }, None) => ServerEndpoint::default(),
            (ServerRoute::Address(address), _) => {
                let port = address.rsplit(':').next().and_then(|port| port.parse().ok());
                ServerEndpoint {
                    host: host_without_port(address).to_owned(),
                    port: port.unwrap_or(0),
                    ..ServerEndpoint::default()
                }
            }
        }
    }

    fn classify_server_response(self, server_name: &str, query_result: &QueryResult) -> QueryOutcome {
        // A failed `CONFIG GET` or `SENTINEL CKQUORUM` is minor, since `INFO` already gives the server's role.
        let is_minor = |refusal: &&QueryError| {
            refusal
                .command_name_if_only_one_command_failed()
                .is_some_and(|command| ["CONFIG GET", "SENTINEL CKQUORUM"].contains(&command))
        };
        let Some(refusal) = query_result.errors.iter().find(|refusal| !is_minor(refusal)) else {
            let info = &query_result.answers.info;
            let has_role =
                matches!(info.text("role"), Some("master" | "slave")) || info.text("sentinel_masters").is_some();
            if has_role && info.text("dragonfly_version").is_none() {
                return QueryOutcome::Answered;
            }
            return QueryOutcome::NotQueried(format!("a Redis master, replica or Sentinel on {server_name}"));
        };
        // If the server has ACL users, its Secret may contain the password of a user whose name is unknown. A refused
        // password is then no evidence of an outage.
        let has_users = self.container.is_some_and(|container| container.has_users);
        match refusal {
            QueryError::Loading => QueryOutcome::Blocked(RejectionReason::Loading),
            QueryError::Busy(command) => QueryOutcome::Blocked(RejectionReason::Busy(command)),
            QueryError::OutOfConnections => QueryOutcome::Blocked(RejectionReason::NoFreeConnection),
            QueryError::CertificateExpired => QueryOutcome::Blocked(RejectionReason::CertificateExpired),
            QueryError::WrongPassword if query_result.has_tried_own_secret && !has_users => {
                QueryOutcome::Blocked(RejectionReason::PasswordRefused)
            }
            _ if self
                .pod
                .zip(self.container)
                .is_some_and(|(pod, container)| pod.container_restarts(&container.name).is_down) =>
            {
                QueryOutcome::Down
            }
            _ => QueryOutcome::NotQueried(refusal.describe_missing_input(server_name)),
        }
    }
}

/// Removes the duplicates of servers that were reached twice. Then adds a placeholder instance with
/// `outcome_if_missing` for each server or Sentinel that the workload should have, but that was not queried.
pub(super) fn deduplicate_and_add_expected_unqueried_instances(
    query: &WorkloadQuery,
    queried_instances: Vec<RedisInstance>,
    outcome_if_missing: &QueryOutcome,
) -> Vec<RedisInstance> {
    let mut instances: Vec<RedisInstance> = Vec::new();
    for instance in queried_instances {
        let id = instance.info_text("run_id");
        instances.retain(|known| id.is_empty() || known.info_text("run_id") != id);
        instances.push(instance);
    }
    let name = format!("a Pod of {}", query.object.name);
    let pods = query.declared_setup.replicas.unwrap_or(1);
    for is_sentinel in [false, true] {
        let in_pod = query.containers.iter().filter(|container| container.is_sentinel == is_sentinel).count();
        let present = instances.iter().filter(|instance| instance.is_sentinel == is_sentinel).count();
        let [in_pod, present] = [in_pod, present].map(|count| u64::try_from(count).unwrap_or(u64::MAX));
        for _ in 0..pods.saturating_mul(in_pod).saturating_sub(present).min(MAX_MISSING_MEMBERS) {
            instances.push(RedisInstance {
                is_sentinel,
                ..RedisInstance::new(name.clone(), &query.declared_setup, outcome_if_missing.clone())
            });
        }
    }
    if instances.is_empty() && query.expects_pods {
        instances.push(RedisInstance::new(
            name,
            &query.declared_setup,
            QueryOutcome::NotQueried("a container that is known to run Redis".to_owned()),
        ));
    }
    instances
}
