//! Finds directives that are valid alone, but that together make every known server or Sentinel exit at startup.
//!
//! A value with a placeholder never conflicts, because it may become anything and its line may be absent.

use super::loaded::{Applied, Loaded, Mode};
use super::refused::has_placeholder;
use super::word::Word;

/// The highest client port of a Redis Cluster node, because the Cluster bus listens on the port 10000 above it.
const LAST_CLUSTER_PORT: u16 = 55535;

/// A directive that makes the server exit at startup because of other directives.
pub(crate) struct Conflict<'a> {
    pub(crate) line: &'a Applied,
    /// The description of the conflict, which follows the directive's name in a message.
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

/// Returns the first conflict among the directives that were read.
pub(crate) fn find_conflict(loaded: &Loaded) -> Option<Conflict<'_>> {
    in_ports(loaded).or_else(|| in_tls(loaded)).or_else(|| in_users(loaded)).or_else(|| in_cluster(loaded))
}

fn at<'a>(loaded: &'a Loaded, directive: &str, reason: &'static str, advice: &'static str) -> Option<Conflict<'a>> {
    Some(Conflict { line: loaded.last(directive)?, reason, advice, may_be_lifted: false })
}

/// Returns the first word of the last line that sets `directive`; empty if no line sets it.
pub(super) fn first<'a>(loaded: &'a Loaded, directive: &str) -> &'a [u8] {
    loaded.last(directive).and_then(|applied| applied.words.first()).map_or(&[], Word::bytes)
}

fn is_yes(loaded: &Loaded, directive: &str) -> bool {
    first(loaded, directive).eq_ignore_ascii_case(b"yes")
}

/// Returns the port that `directive` sets, or its default; `None` if the value is not a number, such as a placeholder.
fn port(loaded: &Loaded, directive: &str) -> Option<u16> {
    match first(loaded, directive) {
        b"" if directive != "port" => Some(0),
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
    let enabling_directive = for_peers.or(has_port.then_some("tls-port"))?;
    if first(loaded, "tls-cert-file").is_empty() || first(loaded, "tls-key-file").is_empty() {
        return at(
            loaded,
            enabling_directive,
            "needs both tls-cert-file and tls-key-file",
            "set tls-cert-file and tls-key-file",
        );
    }
    if !first(loaded, "tls-ca-cert-file").is_empty() || !first(loaded, "tls-ca-cert-dir").is_empty() {
        return None;
    }
    if for_peers.is_some() {
        return at(loaded, enabling_directive, "needs a CA to verify peers", "set tls-ca-cert-file")
            .map(Conflict::liftable);
    }
    let clients = first(loaded, "tls-auth-clients");
    if clients.eq_ignore_ascii_case(b"no") || has_placeholder(clients) {
        return None;
    }
    at(loaded, enabling_directive, "needs a CA to verify clients", "set tls-ca-cert-file, or `tls-auth-clients no`")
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
        (client_port, 0) if client_port > LAST_CLUSTER_PORT => {
            at(loaded, name, "leaves no room for the Cluster bus", "choose a port up to 55535")
        }
        (client_port, bus_port) if client_port == bus_port && bus_port != 0 => {
            at(loaded, "cluster-port", "is the clients' port too", "give the bus a port of its own")
        }
        _ => None,
    }
}
