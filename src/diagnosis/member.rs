//! One Redis server or Sentinel under diagnosis, with its replies and its Pod.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::cure::{RecoveryCommand, ServerEndpoint};
use super::shape::DeclaredSetup;
use crate::kubernetes::ObjectRef;
use crate::workload::{Answers, Fields};

/// The length of the longest DNS name.
const MAX_HOST_LENGTH: usize = 253;

/// A Redis server or Sentinel that is running, or should be.
#[derive(Debug, Clone)]
pub(crate) struct RedisInstance {
    /// The name of the Redis instance's Pod, or the address at which the instance was queried.
    pub(crate) name: String,
    pub(crate) declared_setup: Arc<DeclaredSetup>,
    pub(crate) is_sentinel: bool,
    pub(crate) response: QueryOutcome,
    pub(crate) answers: Answers,
    /// The addresses of the other nodes that a Cluster node knows. They are read only if some slots have no reachable
    /// master, and the node supports `CLUSTER SHARDS`; otherwise the list is empty.
    pub(crate) peers: Vec<HostPort>,
    pub(crate) node_table: NodeTable,
    /// The instance's announce directives, such as `replica-announce-ip`; empty if it refused `CONFIG GET`.
    pub(crate) announced: Fields,
    pub(crate) endpoint: ServerEndpoint,
    pub(crate) pod: Option<InstancePod>,
    /// The lower of the running container's memory limit and the limit in the Pod template, in bytes.
    pub(crate) limit: Option<u64>,
    pub(crate) certificate_file: Option<String>,
    /// True if the server's `CONFIG` command is renamed or disabled.
    pub(crate) is_config_command_disabled: bool,
    /// True if nothing listens on the instance's port, or if the instance did not answer in time.
    pub(crate) is_unresponsive: bool,
}

/// The outcome of querying a server or Sentinel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum QueryOutcome {
    Answered,
    /// The server is running, but rejects every client.
    Blocked(RejectionReason),
    /// The server's Pod or container is not running.
    Down,
    /// The server was not queried, or only Plimsoll's own access failed. The text completes "a verdict requires …".
    NotQueried(String),
}

/// The reason why a running server rejects every client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RejectionReason {
    Loading,
    /// The server is stuck in a script. The string is the Redis command, such as `SCRIPT`, whose `KILL` subcommand
    /// stops the script.
    Busy(&'static str),
    NoFreeConnection,
    CertificateExpired,
    PasswordRefused,
}

#[derive(Debug, Clone)]
pub(crate) struct InstancePod {
    pub(crate) object: ObjectRef,
    pub(crate) ip: String,
    pub(crate) labels: Map<String, Value>,
    pub(crate) is_ready: bool,
}

/// A host and a port. A host from a server's reply has been validated, so it is safe to print.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct HostPort {
    pub(super) host: String,
    pub(super) port: u16,
}

impl HostPort {
    /// Reads an address from two fields of a server's reply; `None` if a field is missing or the port is invalid. The
    /// reply is untrusted, so an invalid host name becomes `?`.
    pub(crate) fn from_reply_fields(fields: &Fields, host_field: &str, port_field: &str) -> Option<Self> {
        let host = fields.text(host_field)?;
        let host = if is_valid_host_name(host) { host } else { "?" };
        Some(Self { host: host.to_owned(), port: fields.text(port_field)?.parse().ok()? })
    }
}

/// The hosts in a Cluster node's reply to `CLUSTER NODES`.
#[derive(Debug, Clone, Default)]
pub(crate) struct NodeTable {
    pub(super) own_id: String,
    /// The hosts of the node itself and of the peers that it reaches, by their ids.
    pub(super) hosts: BTreeMap<String, String>,
}

impl NodeTable {
    pub(crate) fn parse(reply: &str) -> Self {
        let mut table = Self::default();
        for line in reply.lines() {
            let [id, address, flags, _, _, _, _, "connected", ..] = line.split(' ').collect::<Vec<_>>()[..] else {
                continue;
            };
            let host =
                address.split('@').next().and_then(|address| address.rsplit_once(':')).map_or("", |(host, _)| host);
            if flags.contains("myself") {
                id.clone_into(&mut table.own_id);
            }
            if is_valid_host_name(host) {
                table.hosts.insert(id.to_owned(), host.to_owned());
            }
        }
        table
    }
}

fn is_valid_host_name(text: &str) -> bool {
    (1..=MAX_HOST_LENGTH).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte))
}

impl fmt::Display for HostPort {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.host, self.port)
    }
}

impl RedisInstance {
    /// Creates an instance without any replies, Pod or connection details.
    pub(crate) fn new(name: String, declared_setup: &Arc<DeclaredSetup>, response: QueryOutcome) -> Self {
        Self {
            name,
            declared_setup: Arc::clone(declared_setup),
            is_sentinel: false,
            response,
            answers: Answers::default(),
            peers: Vec::new(),
            node_table: NodeTable::default(),
            announced: Fields::default(),
            endpoint: ServerEndpoint::default(),
            pod: None,
            limit: None,
            certificate_file: None,
            is_config_command_disabled: false,
            is_unresponsive: false,
        }
    }

    /// Returns the value of an `INFO` field; empty if the field is missing.
    pub(crate) fn info_text(&self, field: &str) -> &str {
        self.answers.info.text(field).unwrap_or_default()
    }

    /// Returns the value of a numeric `INFO` field; 0 if the field is missing.
    pub(super) fn info_number(&self, field: &str) -> u64 {
        self.answers.info.number(field).unwrap_or(0)
    }

    pub(super) fn is_master(&self) -> bool {
        self.response == QueryOutcome::Answered && self.info_text("role") == "master"
    }

    pub(super) fn is_replica(&self) -> bool {
        self.response == QueryOutcome::Answered && self.info_text("role") == "slave"
    }

    pub(super) fn is_master_link_up(&self) -> bool {
        self.info_text("master_link_status") == "up"
    }

    /// Returns the seconds for which a replica has been disconnected from its master; `None` while it is connected or
    /// syncing.
    pub(super) fn seconds_since_master_link_down(&self) -> Option<u64> {
        let uptime = self.info_number("uptime_in_seconds");
        let since = self.answers.info.number("master_link_down_since_seconds").unwrap_or(uptime);
        self.answers.is_master_link_down_and_not_syncing().then_some(since.min(uptime))
    }

    /// Returns true if a replica of this master is waiting for its full sync, or receiving it.
    pub(super) fn has_replica_in_full_sync(&self) -> bool {
        usize::try_from(self.info_number("connected_slaves"))
            .is_ok_and(|all| all > self.answers.list_info_lines_of_replicas_in_state("online").len())
    }

    pub(super) fn master_address(&self) -> Option<HostPort> {
        HostPort::from_reply_fields(&self.answers.info, "master_host", "master_port")
    }

    /// Returns true if this server replicates from `upstream_server`, or is configured to.
    pub(super) fn is_replica_of(&self, upstream_server: &Self) -> bool {
        let Some(upstream) = self.master_address() else { return false };
        let history = self.info_text("master_replid");
        upstream_server.has_address(&upstream)
            || (self.is_master_link_up()
                && upstream_server.is_master()
                && !history.is_empty()
                && history == upstream_server.info_text("master_replid"))
    }

    /// Lists the current and the previous replication ID. An ID of all zeros means unset, and is left out.
    pub(super) fn list_replication_ids(&self) -> Vec<&str> {
        let mut ids = vec![self.info_text("master_replid"), self.info_text("master_replid2")];
        ids.retain(|id| id.bytes().any(|digit| digit != b'0'));
        ids
    }

    /// Sums a keyspace counter of `INFO`, `keys` or `expires`, over all of the server's databases.
    pub(super) fn sum_keyspace_counter_over_databases(&self, counter_name: &str) -> u64 {
        let mut sum: u64 = 0;
        for (_, database) in self.answers.info.iter().filter(|(name, _)| name.starts_with("db")) {
            let count =
                database.split(',').find_map(|part| part.strip_prefix(counter_name)?.strip_prefix('=')?.parse().ok());
            sum = sum.saturating_add(count.unwrap_or(0));
        }
        sum
    }

    /// Returns the address at which other servers reach this instance; `None` if it is unknown, as when the instance
    /// was queried through the user's own tunnel.
    pub(super) fn address_known_to_peers(&self) -> Option<HostPort> {
        let direct = self.address_ignoring_announce_directives()?;
        let role = if self.info_number("cluster_enabled") == 1 { "cluster" } else { "replica" };
        let host = self.announced.text(&format!("{role}-announce-ip")).filter(|host| is_valid_host_name(host));
        let port = self.announced_port(&format!("{role}-announce-port")).unwrap_or(direct.port);
        Some(HostPort { host: host.map_or(direct.host, str::to_owned), port })
    }

    pub(super) fn announced_port(&self, directive: &str) -> Option<u16> {
        self.announced.text(directive)?.parse().ok().filter(|port| *port > 0)
    }

    pub(super) fn address_ignoring_announce_directives(&self) -> Option<HostPort> {
        let ServerEndpoint { host, port, .. } = &self.endpoint;
        let host = match &self.pod {
            Some(pod) => pod.ip.as_str(),
            None if self.answers.info.number("tcp_port").is_some_and(|direct| direct != u64::from(*port)) => {
                return None;
            }
            None if host == "localhost" => "127.0.0.1",
            None => host.as_str(),
        };
        (!host.is_empty()).then(|| HostPort { host: host.to_owned(), port: *port })
    }

    pub(super) fn has_address(&self, address: &HostPort) -> bool {
        if self.address_known_to_peers().as_ref() == Some(address) {
            return true;
        }
        if address.port != self.endpoint.port {
            return false;
        }
        let names_pod = self.pod.as_ref().is_some_and(|pod| address.host.split('.').next() == Some(&pod.object.name));
        let is_named = (names_pod || self.declared_setup.replicas == Some(1))
            && self.declared_setup.is_dns_name_of_own_pod_or_service(&address.host);
        is_named || self.address_ignoring_announce_directives().as_ref() == Some(address)
    }

    pub(super) fn build_redis_command(&self, command: &[&str]) -> RecoveryCommand {
        RecoveryCommand::redis_command(&self.endpoint, command)
    }

    pub(super) fn build_config_set_command(&self, directive: &str, value: &str) -> RecoveryCommand {
        self.build_redis_command(&["CONFIG", "SET", directive, value])
    }

    /// Returns the command that shows the instance's log, or its `INFO` if the instance's container is unknown.
    pub(super) fn build_kubectl_logs_or_else_info_command(&self) -> RecoveryCommand {
        match &self.endpoint.console {
            Some(console) => {
                RecoveryCommand::kubectl_command("logs", &console.pod, &["-c", &console.container, "--tail", "50"])
            }
            None => self.build_redis_command(&["INFO"]),
        }
    }
}

/// Formats the instances' names for a message: `a`, `a and b`, or `a and 2 more`.
pub(super) fn format_instance_names(instances: &[&RedisInstance]) -> String {
    match instances {
        [] => String::new(),
        [only] => only.name.clone(),
        [first, second] => format!("{} and {}", first.name, second.name),
        [first, others @ ..] => format!("{} and {} more", first.name, others.len()),
    }
}
