//! Describes the connection that a replica or Sentinel makes to its master, and finds the master's workload.

use super::answers::Tristate;
use super::auth_variables::ImageEnvironment;
use super::lists::Scene;
use super::login::{DEFAULT_USER, LoginAttempt, LoginRefusal};
use super::peers::PeerWorkload;
use super::probes::HostKind;
use super::replication::StartupRole;
use super::scripts::CommandScope;
use super::services::is_headless;
use super::ways::{ConfiguredValue, StartVariant};
use crate::kubernetes::{Place, array_at};
use crate::redis::{Applied, RedisClientTask, Word, has_placeholder};
use crate::workload::{Config, Container, Role, Topology};

/// A Redis Cluster with at most this many nodes is assumed to have only masters.
const MAX_NODES_WITHOUT_REPLICAS: u64 = 3;

/// The placeholder that the model uses as the master's host if a script may or may not write the `replicaof` line.
pub(super) const UNKNOWN_HOST: &str = "${unknown}";

/// The connection from a replica or Sentinel to its master, on one execution path of the container's start.
pub(crate) struct MasterLink<'a> {
    /// The master's host; `None` if Sentinels or the Redis Cluster assign the master at run time.
    pub(crate) host: Option<&'a str>,
    /// The master's port as configured, which may be a Service port rather than the Pod's port.
    pub(super) port: Option<u16>,
    pub(crate) at: Place,
    start_variant: StartVariant<'a>,
}

impl MasterLink<'_> {
    /// Describes the consequence if a server or Sentinel can't connect to its master.
    pub(crate) fn describe_effect_of_failure(&self, role: Role) -> &'static str {
        match (role, self.host) {
            (Role::Sentinel, _) => "the Sentinels never fail over",
            (_, Some(_)) => "the replica never syncs",
            (_, None) => "it can't sync once it becomes a replica",
        }
    }
}

/// The workload that runs the master: the scene's own workload or another.
pub(crate) enum MasterWorkload<'a> {
    Own,
    Other(Box<PeerWorkload<'a>>),
}

impl<'a> Scene<'a> {
    /// Lists the connections that a server or Sentinel makes to its master, at most one for each execution path. A
    /// server that starts as a master and always stays one has none.
    pub(crate) fn list_master_links(&self, redis: &'a Container) -> Vec<MasterLink<'a>> {
        let mut links = Vec::new();
        for (variant, host) in StartVariant::list_for_container(redis)
            .zip(redis.config.iter().flat_map(Config::replicaof_host_per_start_command))
        {
            let variables = variant
                .is_started_by_image_script(self.container_json(redis))
                .then(|| ImageEnvironment::for_container(self, redis, variant));
            let port_of_image = variables.as_ref().and_then(ImageEnvironment::master_port);
            let mut lines = variant.known_config_lines().iter();
            if redis.role == Role::Sentinel {
                if let Some(line) = lines.find(|line| line.is_sentinel_directive("monitor")) {
                    links.push(MasterLink {
                        host: directive_argument_at(line, 2),
                        port: parse_port_argument(line, 3),
                        at: variant.place_of_line(line),
                        start_variant: variant,
                    });
                } else if let Some(host) = variables.as_ref().and_then(ImageEnvironment::master_host) {
                    links.push(MasterLink {
                        host: Some(host),
                        port: port_of_image,
                        at: variant.place_of_directive("sentinel"),
                        start_variant: variant,
                    });
                }
            } else if host.is_some() {
                let port = lines.rfind(|line| line.name == "replicaof").map_or(port_of_image, read_replicaof_port);
                links.push(MasterLink {
                    host,
                    port,
                    at: variant.place_of_directive("replicaof"),
                    start_variant: variant,
                });
            } else if self.master_may_become_replica() {
                links.push(MasterLink {
                    host: None,
                    port: None,
                    at: variant.place_of_directive("cluster-enabled"),
                    start_variant: variant,
                });
            }
        }
        links
    }

    /// Returns true if a master of this workload may rejoin as a replica after a failover.
    pub(crate) fn master_may_become_replica(&self) -> bool {
        match self.workload().topology {
            Topology::Sentinel => self.has_replicas_now_or_after_failover(),
            Topology::Cluster => {
                self.count_cluster_nodes(MAX_NODES_WITHOUT_REPLICAS + 1)
                    .is_some_and(|nodes| nodes > MAX_NODES_WITHOUT_REPLICAS)
                    && self.script_text(CommandScope::All).cluster_replicas_per_master() != Some(0)
            }
            _ => false,
        }
    }

    /// Finds the workload of the master that `link` connects to. At admission, only the scene's own workload is found.
    pub(crate) fn find_master_workload(&self, link: &MasterLink) -> Option<MasterWorkload<'a>> {
        let starts_as = self.find_startup_role();
        let partner = match (link.host, starts_as) {
            (None, Some(StartupRole::Master)) => self.list_replica_workloads()?.into_iter().next()?,
            (None, _) => return Some(MasterWorkload::Own),
            (Some(host), Some(StartupRole::Master | StartupRole::Both)) if self.may_be_own_host(host) => {
                return Some(MasterWorkload::Own);
            }
            (Some(host), _) => self.find_master_workload_at_host(host)?,
        };
        Some(MasterWorkload::Other(Box::new(partner)))
    }

    /// Returns the scene of the workload that runs the master.
    pub(crate) fn scene_for_master<'b>(&'b self, master: &'b MasterWorkload) -> Scene<'b> {
        match master {
            MasterWorkload::Own => self.with_workload_model(self.workload()),
            MasterWorkload::Other(partner) => self.scene_for_peer_workload(partner),
        }
    }

    /// Returns the port on the master's Pod that `link` reaches, after any Service mapping; `None` if the port is
    /// unknown.
    pub(super) fn resolve_master_pod_port(&self, link: &MasterLink, master: &Scene) -> Option<u16> {
        let (host, port) = (link.host?, link.port?);
        let resolved = self.resolve_host(host);
        match resolved.service {
            Some(service) if !is_headless(service) => {
                master.resolve_target_port(array_at(service, "/spec/ports").iter().find(|entry| entry["port"] == port)?)
            }
            // The host may be a Service that is not in the inventory, and such a Service may forward to any port.
            None if resolved.statefulset_name.is_none() && self.classify_host(host) != HostKind::OwnPod => None,
            _ => Some(port),
        }
    }

    /// Returns the reason why the master refuses the login of this replica or Sentinel.
    pub(crate) fn find_login_refusal_for_link(
        &self,
        redis: &'a Container,
        link: &MasterLink<'a>,
    ) -> Option<LoginRefusal> {
        let master = self.find_master_workload(link)?;
        let master = self.scene_for_master(&master);
        // An operator adds directives that its custom resource does not show.
        if master.custom_resource_kind().is_some() {
            return None;
        }
        let (variant, port) = (link.start_variant, self.resolve_master_pod_port(link, &master));
        // Proving that a Sentinel names no user reads all scripts, and matters only if the default user is refused.
        if redis.role != Role::Server && variant.directive_lines("sentinel").is_none() {
            master.find_login_refusal_by_master(self.login_attempt_to_master(
                redis,
                variant,
                port,
                Some(DEFAULT_USER),
            ))?;
        }
        let user = self.read_user_for_master_login(redis, variant);
        master.find_login_refusal_by_master(self.login_attempt_to_master(redis, variant, port, user))
    }

    fn login_attempt_to_master(
        &self,
        redis: &'a Container,
        variant: StartVariant<'a>,
        port: Option<u16>,
        mut user: Option<&'a [u8]>,
    ) -> LoginAttempt<'a> {
        let mut uses_tls = match variant.directive_value("tls-replication") {
            written if written.equals_ignoring_case("yes") => Tristate::Yes,
            ConfiguredValue::Unset | ConfiguredValue::Text(_) => Tristate::No,
            ConfiguredValue::WithPlaceholder(_) | ConfiguredValue::Unknown => Tristate::Unknown,
        };
        if variant.is_started_by_image_script(self.container_json(redis)) {
            let variables = ImageEnvironment::for_container(self, redis, variant);
            uses_tls = variables.connects_to_master_with_tls(uses_tls);
            user = variables.user_for_master_login(user);
        }
        let user = match self.read_ports_and_auth_of_variant(redis, variant).master_auth {
            Tristate::Yes => user,
            // A replica or Sentinel without a password sends no user name.
            Tristate::No => Some(DEFAULT_USER),
            Tristate::Unknown => user.filter(|user| *user == DEFAULT_USER),
        };
        let job = if redis.role == Role::Sentinel { RedisClientTask::Monitor } else { RedisClientTask::Replicate };
        // A server presents its own TLS certificate to its master as the client certificate.
        LoginAttempt { job, port, uses_tls, has_certificate: Tristate::Yes, user }
    }

    /// Returns the user name from `masteruser` or `sentinel auth-user`, or else `default`; `None` if the user is
    /// unknown.
    fn read_user_for_master_login(&self, redis: &Container, variant: StartVariant<'a>) -> Option<&'a [u8]> {
        let line = if redis.role == Role::Server {
            variant.directive_lines("masteruser")?.last()
        } else if let Some(mut lines) = variant.directive_lines("sentinel") {
            lines.find(|line| line.is_sentinel_directive("auth-user"))
        } else {
            return self.lacks_sentinel_line(redis, "auth-user").then_some(DEFAULT_USER);
        };
        match line.and_then(|line| line.words.last()).map(Word::unredacted_bytes) {
            None | Some(b"") => Some(DEFAULT_USER),
            Some(name) => (!has_placeholder(name)).then_some(name),
        }
    }

    fn may_be_own_host(&self, host: &str) -> bool {
        has_placeholder(host.as_bytes())
            || self.classify_host(host) == HostKind::OwnPod
            || self.resolve_host(host).may_refer_to_workload(self.object())
    }
}

fn directive_argument_at(line: &Applied, index: usize) -> Option<&str> {
    line.words.get(index)?.text()
}

fn parse_port_argument(line: &Applied, index: usize) -> Option<u16> {
    directive_argument_at(line, index)?.parse().ok()
}

/// Returns the port of a `replicaof` line; `None` for a line that a script may omit, because the model gives such a
/// line the default port.
fn read_replicaof_port(line: &Applied) -> Option<u16> {
    if directive_argument_at(line, 0)? == UNKNOWN_HOST { None } else { parse_port_argument(line, 1) }
}
