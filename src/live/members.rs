//! Converts query results into the `Member`s (servers and Sentinels) that the diagnosis evaluates.

use super::answers::Examination;
use super::pods::RunningPod;
use super::query::{ContainerQuery, WorkloadQuery};
use super::refusal::Refusal;
use super::route::{Route, host_of};
use crate::diagnosis::{Block, Member, Response, Target};

/// The maximum number of missing servers that are added for one workload, since `replicas` may be arbitrarily large.
const MAX_MISSING: u64 = 64;

/// The workload, container and Pod that a queried server belongs to.
#[derive(Clone, Copy)]
pub(super) struct Seat<'a> {
    pub(super) query: &'a WorkloadQuery,
    pub(super) container: Option<&'a ContainerQuery>,
    pub(super) pod: Option<&'a RunningPod>,
}

impl Seat<'_> {
    pub(super) fn to_member(self, server_name: &str, route: &Route, query_result: &Examination) -> Member {
        let Examination { answers, refusals, peers, announce_directives: announced, needs_password, .. } = query_result;
        let response = self.classify(server_name, query_result);
        let current_limit = self.pod.zip(self.container).and_then(|(pod, container)| pod.limit(&container.name));
        let is_sentinel = match answers.info.text("run_id") {
            Some(_) => answers.info.text("sentinel_masters").is_some(),
            None => self.container.is_some_and(|container| container.is_sentinel),
        };
        let mut target = self.find_target(route);
        target.has_expired_certificate = refusals.contains(&Refusal::CertificateExpired);
        // An expired certificate prevents the handshake, so only the Pod spec shows whether a password is needed.
        target.needs_password = *needs_password || (target.needs_password && target.has_expired_certificate);
        Member {
            is_sentinel,
            answers: answers.clone(),
            peers: peers.clone(),
            announced: announced.clone(),
            target,
            pod: self.pod.map(|pod| pod.member.clone()),
            limit: current_limit.into_iter().chain(self.container.and_then(|container| container.limit)).min(),
            certificate_file: self.container.and_then(|container| container.certificate_file.clone()),
            lacks_config: refusals.contains(&Refusal::UnknownCommand("CONFIG GET")),
            is_silent: refusals.iter().any(|error| matches!(error, Refusal::ConnectionRefused(_) | Refusal::Late(_))),
            ..Member::new(server_name.to_owned(), &self.query.shape, response)
        }
    }

    fn find_target(self, route: &Route) -> Target {
        match (route, self.pod.zip(self.container)) {
            (Route::Pod { port, .. }, Some((pod, container))) => {
                container.target_in(&pod.name, *port, pod.own_login(&container.name))
            }
            (Route::Pod { .. }, None) => Target::default(),
            (Route::Address(address), _) => {
                let port = address.rsplit(':').next().and_then(|port| port.parse().ok());
                Target { host: host_of(address).to_owned(), port: port.unwrap_or(0), ..Target::default() }
            }
        }
    }

    fn classify(self, server_name: &str, query_result: &Examination) -> Response {
        // A failed `CONFIG GET` or `SENTINEL CKQUORUM` is minor, since `INFO` already gives the server's role.
        let is_minor = |refusal: &&Refusal| {
            refusal.command().is_some_and(|command| ["CONFIG GET", "SENTINEL CKQUORUM"].contains(&command))
        };
        let Some(refusal) = query_result.refusals.iter().find(|refusal| !is_minor(refusal)) else {
            let info = &query_result.answers.info;
            let has_role =
                matches!(info.text("role"), Some("master" | "slave")) || info.text("sentinel_masters").is_some();
            if has_role && info.text("dragonfly_version").is_none() {
                return Response::Answered;
            }
            return Response::Unasked(format!("a Redis master, replica or Sentinel on {server_name}"));
        };
        // With ACL users, the Secret may contain the password of a user whose name is unknown.
        let has_users = self.container.is_some_and(|container| container.has_users);
        match refusal {
            Refusal::Loading => Response::Blocked(Block::Loading),
            Refusal::Busy(command) => Response::Blocked(Block::Busy(command)),
            Refusal::OutOfConnections => Response::Blocked(Block::NoFreeConnection),
            Refusal::CertificateExpired => Response::Blocked(Block::CertificateExpired),
            Refusal::WrongPassword if query_result.has_tried_own_secret && !has_users => {
                Response::Blocked(Block::PasswordRefused)
            }
            _ if self.pod.zip(self.container).is_some_and(|(pod, container)| pod.restarts(&container.name).is_down) => {
                Response::Down
            }
            _ => Response::Unasked(refusal.requirement(server_name)),
        }
    }
}

/// Removes the servers that were reached twice, and adds a member with `response_if_missing` for each server that the
/// workload should have but that was not queried.
pub(super) fn complete(
    query: &WorkloadQuery,
    queried_members: Vec<Member>,
    response_if_missing: &Response,
) -> Vec<Member> {
    let mut members: Vec<Member> = Vec::new();
    for member in queried_members {
        let id = member.text("run_id");
        members.retain(|known| id.is_empty() || known.text("run_id") != id);
        members.push(member);
    }
    let name = format!("a Pod of {}", query.object.name);
    let pods = query.shape.replicas.unwrap_or(1);
    for is_sentinel in [false, true] {
        let in_pod = query.containers.iter().filter(|container| container.is_sentinel == is_sentinel).count();
        let present = members.iter().filter(|member| member.is_sentinel == is_sentinel).count();
        let [in_pod, present] = [in_pod, present].map(|count| u64::try_from(count).unwrap_or(u64::MAX));
        for _ in 0..pods.saturating_mul(in_pod).saturating_sub(present).min(MAX_MISSING) {
            members
                .push(Member { is_sentinel, ..Member::new(name.clone(), &query.shape, response_if_missing.clone()) });
        }
    }
    if members.is_empty() && query.expects_pods {
        members.push(Member::new(
            name,
            &query.shape,
            Response::Unasked("a container that is known to run Redis".to_owned()),
        ));
    }
    members
}
