//! Directives that are valid alone, and with which together every known version of a server or Sentinel exits at its start.
//!
//! A value with a placeholder may be anything, and its line may be absent, so it conflicts with nothing.

use super::loaded::{Applied, Loaded, Mode};
use super::refused::has_placeholder;
use super::word::Word;

/// The highest port that leaves room for the Cluster bus 10000 above it.
const LAST_CLUSTER_PORT: u16 = 55535;

/// A line that the rest of the configuration makes fatal.
pub(crate) struct Conflict<'a> {
    pub(crate) line: &'a Applied,
    /// The fault, to follow the directive's name.
    pub(crate) reason: &'static str,
    pub(crate) remedy: &'static str,
    /// True if the lines could work together, so that a newer release may allow them.
    pub(crate) may_be_lifted: bool,
}

impl Conflict<'_> {
    fn liftable(self) -> Self {
        Self { may_be_lifted: true, ..self }
    }
}

/// Finds the first conflict among the lines that were read.
pub(crate) fn find_conflict(loaded: &Loaded) -> Option<Conflict<'_>> {
    in_ports(loaded).or_else(|| in_tls(loaded)).or_else(|| in_users(loaded)).or_else(|| in_cluster(loaded))
}

fn at<'a>(loaded: &'a Loaded, name: &str, reason: &'static str, remedy: &'static str) -> Option<Conflict<'a>> {
    Some(Conflict { line: loaded.last(name)?, reason, remedy, may_be_lifted: false })
}

/// Returns the first word of the line that wins; empty if there is none.
pub(super) fn first<'a>(loaded: &'a Loaded, name: &str) -> &'a [u8] {
    loaded.last(name).and_then(|applied| applied.words.first()).map_or(&[], Word::bytes)
}

fn is_yes(loaded: &Loaded, name: &str) -> bool {
    first(loaded, name).eq_ignore_ascii_case(b"yes")
}

/// Returns a port; `None` if it is still to be filled in.
fn port(loaded: &Loaded, name: &str) -> Option<u16> {
    match first(loaded, name) {
        b"" if name != "port" => Some(0),
        b"" => Some(if loaded.mode == Mode::Sentinel { 26379 } else { 6379 }),
        written => std::str::from_utf8(written).ok()?.parse().ok(),
    }
}

fn in_ports(loaded: &Loaded) -> Option<Conflict<'_>> {
    let (plain, tls) = (port(loaded, "port")?, port(loaded, "tls-port")?);
    if plain != tls {
        return None;
    }
    if plain != 0 {
        return at(loaded, "tls-port", "is the plain port too", "add `port 0`, or give each a number of its own");
    }
    if !first(loaded, "unixsocket").is_empty() || port(loaded, "rdma-port") != Some(0) {
        return None;
    }
    at(loaded, "port", "is 0, and nothing else is set to listen on", "set port, tls-port or unixsocket")
}

fn in_tls(loaded: &Loaded) -> Option<Conflict<'_>> {
    let for_peers = ["tls-replication", "tls-cluster"].into_iter().find(|name| is_yes(loaded, name));
    let has_port = port(loaded, "tls-port").is_some_and(|port| port != 0);
    let switch = for_peers.or(has_port.then_some("tls-port"))?;
    if first(loaded, "tls-cert-file").is_empty() || first(loaded, "tls-key-file").is_empty() {
        return at(loaded, switch, "needs both tls-cert-file and tls-key-file", "set tls-cert-file and tls-key-file");
    }
    if !first(loaded, "tls-ca-cert-file").is_empty() || !first(loaded, "tls-ca-cert-dir").is_empty() {
        return None;
    }
    if for_peers.is_some() {
        return at(loaded, switch, "needs a CA to verify peers", "set tls-ca-cert-file").map(Conflict::liftable);
    }
    let clients = first(loaded, "tls-auth-clients");
    if clients.eq_ignore_ascii_case(b"no") || has_placeholder(clients) {
        return None;
    }
    at(loaded, switch, "needs a CA to verify clients", "set tls-ca-cert-file, or `tls-auth-clients no`")
        .map(Conflict::liftable)
}

fn in_users(loaded: &Loaded) -> Option<Conflict<'_>> {
    let file = first(loaded, "aclfile");
    let mut names = loaded.all("user").filter_map(|user| user.words.first());
    if file.is_empty() || has_placeholder(file) || names.all(|name| has_placeholder(name.bytes())) {
        return None;
    }
    at(loaded, "aclfile", "excludes `user` lines", "move the `user` lines into the ACL file").map(Conflict::liftable)
}

fn in_cluster(loaded: &Loaded) -> Option<Conflict<'_>> {
    if loaded.mode == Mode::Sentinel || !is_yes(loaded, "cluster-enabled") {
        return None;
    }
    let master = first(loaded, "replicaof");
    if !master.is_empty() && !master.eq_ignore_ascii_case(b"no") && !has_placeholder(master) {
        return at(loaded, "replicaof", "is not allowed in a Cluster", "remove it, and use CLUSTER REPLICATE")
            .map(Conflict::liftable);
    }
    let name = if is_yes(loaded, "tls-cluster") { "tls-port" } else { "port" };
    match (port(loaded, name)?, port(loaded, "cluster-port")?) {
        (own, 0) if own > LAST_CLUSTER_PORT => {
            at(loaded, name, "leaves no room for the Cluster bus", "choose a port up to 55535")
        }
        (own, bus) if own == bus && bus != 0 => {
            at(loaded, "cluster-port", "is the clients' port too", "give the bus a port of its own")
        }
        _ => None,
    }
}
