//! One Redis server or Sentinel under diagnosis, with its replies and its Pod.

use std::fmt;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::cure::{Action, Target};
use super::shape::Shape;
use crate::kubernetes::ObjectRef;
use crate::workload::{Answers, Fields};

/// The length of the longest DNS name.
const MAX_HOST: usize = 253;

/// A Redis server or Sentinel that is running, or should be.
#[derive(Debug, Clone)]
pub(crate) struct Member {
    /// The name of the member's Pod, or the address at which the member was queried.
    pub(crate) name: String,
    pub(crate) shape: Arc<Shape>,
    pub(crate) is_sentinel: bool,
    pub(crate) response: Response,
    pub(crate) answers: Answers,
    /// The peer addresses in a Cluster node's table; empty unless the node misses slots and supports `CLUSTER SHARDS`.
    pub(crate) peers: Vec<Address>,
    /// The member's announce directives, such as `replica-announce-ip`; empty if it refused `CONFIG GET`.
    pub(crate) announced: Fields,
    pub(crate) target: Target,
    pub(crate) pod: Option<MemberPod>,
    /// The lower of the running container's memory limit and the limit in the Pod template, in bytes.
    pub(crate) limit: Option<u64>,
    pub(crate) certificate_file: Option<String>,
    /// True if `CONFIG` is renamed or disabled.
    pub(crate) lacks_config: bool,
    /// True if nothing listens on the member's port, or if the member did not answer in time.
    pub(crate) is_silent: bool,
}

/// The outcome of querying a server or Sentinel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Response {
    Answered,
    /// The server is running, but rejects every client.
    Blocked(Block),
    /// The server's Pod or container is not running.
    Down,
    /// The server was not queried, or only Plimsoll's own access failed. The text completes "a verdict requires …".
    Unasked(String),
}

/// The reason why a running server rejects every client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Block {
    Loading,
    /// The server is stuck in a script. The text is the command, such as `SCRIPT`, whose `KILL` subcommand stops it.
    Busy(&'static str),
    NoFreeConnection,
    CertificateExpired,
    PasswordRefused,
}

#[derive(Debug, Clone)]
pub(crate) struct MemberPod {
    pub(crate) object: ObjectRef,
    pub(crate) ip: String,
    pub(crate) labels: Map<String, Value>,
    pub(crate) is_ready: bool,
}

/// A host and a port that are safe to print.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Address {
    pub(super) host: String,
    pub(super) port: u16,
}

impl Address {
    /// Reads an address from two fields of a server's reply. The reply is untrusted, so an invalid host name becomes
    /// `?`.
    pub(crate) fn read(fields: &Fields, host: &str, port: &str) -> Option<Self> {
        let host = fields.text(host)?;
        let host = if is_host(host) { host } else { "?" };
        Some(Self { host: host.to_owned(), port: fields.text(port)?.parse().ok()? })
    }
}

fn is_host(text: &str) -> bool {
    (1..=MAX_HOST).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte))
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.host, self.port)
    }
}

impl Member {
    /// Creates a member without any replies, Pod or connection details.
    pub(crate) fn new(name: String, shape: &Arc<Shape>, response: Response) -> Self {
        Self {
            name,
            shape: Arc::clone(shape),
            is_sentinel: false,
            response,
            answers: Answers::default(),
            peers: Vec::new(),
            announced: Fields::default(),
            target: Target::default(),
            pod: None,
            limit: None,
            certificate_file: None,
            lacks_config: false,
            is_silent: false,
        }
    }

    /// Returns the value of an `INFO` field; empty if the field is missing.
    pub(crate) fn text(&self, field: &str) -> &str {
        self.answers.info.text(field).unwrap_or_default()
    }

    /// Returns the value of a numeric `INFO` field; 0 if the field is missing.
    pub(super) fn number(&self, field: &str) -> u64 {
        self.answers.info.number(field).unwrap_or(0)
    }

    pub(super) fn is_master(&self) -> bool {
        self.response == Response::Answered && self.text("role") == "master"
    }

    pub(super) fn is_replica(&self) -> bool {
        self.response == Response::Answered && self.text("role") == "slave"
    }

    pub(super) fn is_linked(&self) -> bool {
        self.text("master_link_status") == "up"
    }

    /// Returns the seconds for which a replica has been disconnected from its master; `None` while it is connected or
    /// syncing.
    pub(super) fn seconds_unlinked(&self) -> Option<u64> {
        let uptime = self.number("uptime_in_seconds");
        let since = self.answers.info.number("master_link_down_since_seconds").unwrap_or(uptime);
        self.answers.is_master_link_down().then_some(since.min(uptime))
    }

    /// Returns true if a replica of this master is waiting for its full sync, or receiving it.
    pub(super) fn feeds_new_replica(&self) -> bool {
        usize::try_from(self.number("connected_slaves"))
            .is_ok_and(|all| all > self.answers.list_replicas_in_state("online").len())
    }

    pub(super) fn upstream(&self) -> Option<Address> {
        Address::read(&self.answers.info, "master_host", "master_port")
    }

    /// Returns true if this server replicates from `other`, or is configured to.
    pub(super) fn follows(&self, other: &Self) -> bool {
        let Some(upstream) = self.upstream() else { return false };
        let history = self.text("master_replid");
        other.is_at(&upstream)
            || (self.is_linked() && other.is_master() && !history.is_empty() && history == other.text("master_replid"))
    }

    /// Sums a keyspace counter of `INFO`, `keys` or `expires`, over all of the server's databases.
    pub(super) fn count(&self, counter_name: &str) -> u64 {
        let mut sum: u64 = 0;
        for (_, database) in self.answers.info.iter().filter(|(name, _)| name.starts_with("db")) {
            let count =
                database.split(',').find_map(|part| part.strip_prefix(counter_name)?.strip_prefix('=')?.parse().ok());
            sum = sum.saturating_add(count.unwrap_or(0));
        }
        sum
    }

    /// Returns the address at which other servers reach this member; `None` if it was queried through the user's own
    /// tunnel.
    pub(super) fn address(&self) -> Option<Address> {
        let direct = self.own_address()?;
        let role = if self.number("cluster_enabled") == 1 { "cluster" } else { "replica" };
        let host = self.announced.text(&format!("{role}-announce-ip")).filter(|host| is_host(host));
        let port = self.announced_port(&format!("{role}-announce-port")).unwrap_or(direct.port);
        Some(Address { host: host.map_or(direct.host, str::to_owned), port })
    }

    pub(super) fn announced_port(&self, directive: &str) -> Option<u16> {
        self.announced.text(directive)?.parse().ok().filter(|port| *port > 0)
    }

    fn own_address(&self) -> Option<Address> {
        let Target { host, port, .. } = &self.target;
        let host = match &self.pod {
            Some(pod) => pod.ip.as_str(),
            None if self.answers.info.number("tcp_port").is_some_and(|direct| direct != u64::from(*port)) => {
                return None;
            }
            None if host == "localhost" => "127.0.0.1",
            None => host.as_str(),
        };
        (!host.is_empty()).then(|| Address { host: host.to_owned(), port: *port })
    }

    pub(super) fn is_at(&self, address: &Address) -> bool {
        if self.address().as_ref() == Some(address) {
            return true;
        }
        if address.port != self.target.port {
            return false;
        }
        let names_pod = self.pod.as_ref().is_some_and(|pod| address.host.split('.').next() == Some(&pod.object.name));
        let is_named = (names_pod || self.shape.replicas == Some(1)) && self.shape.answers_to(&address.host);
        is_named || self.own_address().as_ref() == Some(address)
    }

    pub(super) fn send(&self, command: &[&str]) -> Action {
        Action::send(&self.target, command)
    }

    pub(super) fn configure(&self, directive: &str, value: &str) -> Action {
        self.send(&["CONFIG", "SET", directive, value])
    }

    /// Returns the command that shows the member's log, or its `INFO` if the member's container is unknown.
    pub(super) fn inspect(&self) -> Action {
        match &self.target.console {
            Some(console) => Action::kubectl("logs", &console.pod, &["-c", &console.container, "--tail", "50"]),
            None => self.send(&["INFO"]),
        }
    }
}

/// Formats the members' names for a message: `a`, `a and b`, or `a and 2 more`.
pub(super) fn name_all(members: &[&Member]) -> String {
    match members {
        [] => String::new(),
        [only] => only.name.clone(),
        [first, second] => format!("{} and {}", first.name, second.name),
        [first, others @ ..] => format!("{} and {} more", first.name, others.len()),
    }
}
