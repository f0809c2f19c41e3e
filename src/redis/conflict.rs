//! Finds directives that are valid alone, but that together make every known server or Sentinel exit at startup.
//!
//! A value with a placeholder never conflicts, because it may become anything and its line may be absent.

use super::loaded::{Applied, Loaded, Mode};
use super::refused::has_placeholder;
use super::word::Word;

/// The highest client port of a Redis Cluster node, because the Cluster bus listens on the port 10000 above it.
const LAST_CLUSTER_PORT: u16 = 55535;

/// A directive that makes the server exit at startup because of other directives.
pub(crate) struct DirectiveConflict<'a> {
    pub(crate) line: &'a Applied,
    /// The description of the conflict, which follows the directive's name in a message, such as "needs a CA to verify
    /// peers".
    pub(crate) reason: &'static str,
    pub(crate) advice: &'static str,
    /// True if the conflicting directives could in principle work together, so that a newer release may allow them.
    pub(crate) newer_release_may_allow: bool,
}

impl DirectiveConflict<'_> {
    fn mark_as_maybe_allowed_in_newer_release(self) -> Self {
        Self { newer_release_may_allow: true, ..self }
    }
}

/// Returns the first conflict between directives that makes the server exit at startup, such as `tls-port` without a
/// certificate; `None` if there is none.
pub(crate) fn find_directive_conflict(loaded: &Loaded) -> Option<DirectiveConflict<'_>> {
    find_duplicate_port_or_missing_listener(loaded)
        .or_else(|| find_missing_tls_certificate_key_or_ca(loaded))
        .or_else(|| find_aclfile_combined_with_user_lines(loaded))
        .or_else(|| find_replicaof_or_bus_port_conflict_in_cluster(loaded))
}

fn build_conflict_at_last_line_of_directive<'a>(
    loaded: &'a Loaded,
    directive: &str,
    reason: &'static str,
    advice: &'static str,
) -> Option<DirectiveConflict<'a>> {
    Some(DirectiveConflict { line: loaded.last(directive)?, reason, advice, newer_release_may_allow: false })
}

/// Returns the first argument of the last line that sets `directive`; empty if no line sets it.
pub(super) fn effective_first_argument_or_empty<'a>(loaded: &'a Loaded, directive: &str) -> &'a [u8] {
    loaded.last(directive).and_then(|applied| applied.words.first()).map_or(&[], Word::unredacted_bytes)
}

fn is_directive_set_to_yes(loaded: &Loaded, directive: &str) -> bool {
    effective_first_argument_or_empty(loaded, directive).eq_ignore_ascii_case(b"yes")
}

/// Returns the port that `directive` sets, or its default; `None` if the value is not a number, such as a placeholder.
fn read_port_or_default_unless_unparsable(loaded: &Loaded, directive: &str) -> Option<u16> {
    match effective_first_argument_or_empty(loaded, directive) {
        b"" if directive != "port" => Some(0),
        b"" => Some(if loaded.mode == Mode::Sentinel { 26379 } else { 6379 }),
        written => std::str::from_utf8(written).ok()?.parse().ok(),
    }
}

fn find_duplicate_port_or_missing_listener(loaded: &Loaded) -> Option<DirectiveConflict<'_>> {
    let (plain, tls) = (
        read_port_or_default_unless_unparsable(loaded, "port")?,
        read_port_or_default_unless_unparsable(loaded, "tls-port")?,
    );
    if plain != tls {
        return None;
    }
    if plain != 0 {
        return build_conflict_at_last_line_of_directive(
            loaded,
            "tls-port",
            "is the plain port too",
            "add `port 0`, or give each a number of its own",
        );
    }
    if !effective_first_argument_or_empty(loaded, "unixsocket").is_empty()
        || read_port_or_default_unless_unparsable(loaded, "rdma-port") != Some(0)
    {
        return None;
    }
    build_conflict_at_last_line_of_directive(
        loaded,
        "port",
        "is 0, and nothing else is set to listen on",
        "set port, tls-port or unixsocket",
    )
}

fn find_missing_tls_certificate_key_or_ca(loaded: &Loaded) -> Option<DirectiveConflict<'_>> {
    let for_peers = ["tls-replication", "tls-cluster"].into_iter().find(|name| is_directive_set_to_yes(loaded, name));
    let has_port = read_port_or_default_unless_unparsable(loaded, "tls-port").is_some_and(|port| port != 0);
    let enabling_directive = for_peers.or(has_port.then_some("tls-port"))?;
    if effective_first_argument_or_empty(loaded, "tls-cert-file").is_empty()
        || effective_first_argument_or_empty(loaded, "tls-key-file").is_empty()
    {
        return build_conflict_at_last_line_of_directive(
            loaded,
            enabling_directive,
            "needs both tls-cert-file and tls-key-file",
            "set tls-cert-file and tls-key-file",
        );
    }
    if !effective_first_argument_or_empty(loaded, "tls-ca-cert-file").is_empty()
        || !effective_first_argument_or_empty(loaded, "tls-ca-cert-dir").is_empty()
    {
        return None;
    }
    if for_peers.is_some() {
        return build_conflict_at_last_line_of_directive(
            loaded,
            enabling_directive,
            "needs a CA to verify peers",
            "set tls-ca-cert-file",
        )
        .map(DirectiveConflict::mark_as_maybe_allowed_in_newer_release);
    }
    let clients = effective_first_argument_or_empty(loaded, "tls-auth-clients");
    if clients.eq_ignore_ascii_case(b"no") || has_placeholder(clients) {
        return None;
    }
    build_conflict_at_last_line_of_directive(
        loaded,
        enabling_directive,
        "needs a CA to verify clients",
        "set tls-ca-cert-file, or `tls-auth-clients no`",
    )
    .map(DirectiveConflict::mark_as_maybe_allowed_in_newer_release)
}

fn find_aclfile_combined_with_user_lines(loaded: &Loaded) -> Option<DirectiveConflict<'_>> {
    let file = effective_first_argument_or_empty(loaded, "aclfile");
    let mut names = loaded.all("user").filter_map(|user| user.words.first());
    if file.is_empty() || has_placeholder(file) || names.all(|name| has_placeholder(name.unredacted_bytes())) {
        return None;
    }
    build_conflict_at_last_line_of_directive(
        loaded,
        "aclfile",
        "excludes `user` lines",
        "move the `user` lines into the ACL file",
    )
    .map(DirectiveConflict::mark_as_maybe_allowed_in_newer_release)
}

fn find_replicaof_or_bus_port_conflict_in_cluster(loaded: &Loaded) -> Option<DirectiveConflict<'_>> {
    if loaded.mode == Mode::Sentinel || !is_directive_set_to_yes(loaded, "cluster-enabled") {
        return None;
    }
    let master = effective_first_argument_or_empty(loaded, "replicaof");
    if !master.is_empty() && !master.eq_ignore_ascii_case(b"no") && !has_placeholder(master) {
        return build_conflict_at_last_line_of_directive(
            loaded,
            "replicaof",
            "is not allowed in a Cluster",
            "remove it, and use CLUSTER REPLICATE",
        )
        .map(DirectiveConflict::mark_as_maybe_allowed_in_newer_release);
    }
    let name = if is_directive_set_to_yes(loaded, "tls-cluster") { "tls-port" } else { "port" };
    match (
        read_port_or_default_unless_unparsable(loaded, name)?,
        read_port_or_default_unless_unparsable(loaded, "cluster-port")?,
    ) {
        (client_port, 0) if client_port > LAST_CLUSTER_PORT => build_conflict_at_last_line_of_directive(
            loaded,
            name,
            "leaves no room for the Cluster bus",
            "choose a port up to 55535",
        ),
        (client_port, bus_port) if client_port == bus_port && bus_port != 0 => {
            build_conflict_at_last_line_of_directive(
                loaded,
                "cluster-port",
                "is the clients' port too",
                "give the bus a port of its own",
            )
        }
        _ => None,
    }
}
