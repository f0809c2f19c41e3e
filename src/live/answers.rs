//! Sends the read-only commands to one server, and parses the replies.

use std::ops::RangeInclusive;

use super::access::RedisLogin;
use super::command::ReadOnlyCommand;
use super::refusal::QueryError;
use super::reply::Reply;
use super::session::RedisSession;
use crate::diagnosis::{HostPort, NodeTable};
use crate::workload::{Answers, Fields, SLOTS};

/// The maximum number of masters about which one Sentinel is queried.
const MAX_MASTERS: usize = 100;

/// The answers and errors from querying one server.
#[derive(Default)]
pub(super) struct QueryResult {
    pub(super) answers: Answers,
    pub(super) errors: Vec<QueryError>,
    /// The addresses of the nodes in a Cluster node's reply to `CLUSTER SHARDS`.
    pub(super) peers: Vec<HostPort>,
    pub(super) node_table: NodeTable,
    /// The directives, such as `replica-announce-ip`, with which the server announces an address other than its own.
    pub(super) announce_directives: Fields,
    pub(super) needs_password: bool,
    /// True if the query failed after a retry with the password from a Secret that the server's own container
    /// references.
    pub(super) has_tried_own_secret: bool,
    /// The login that got furthest.
    pub(super) login: RedisLogin,
}

/// Queries a server or Sentinel, including the values of `directives`. The errors of single commands are returned in
/// the result, together with the answers.
///
/// # Errors
/// Fails if `INFO` fails, or on an error after which no command can succeed.
pub(super) async fn query_server_state(
    session: &mut RedisSession<'_>,
    directives: &[String],
) -> Result<QueryResult, QueryError> {
    let mut answers = query_info(session).await?;
    // Valkey may report the mode as `server_mode`.
    let mode = answers.info.text("redis_mode").or(answers.info.text("server_mode")).unwrap_or_default().to_owned();
    let (mut command_errors, mut peers) = (Vec::new(), Vec::new());
    let mode_result = match mode.as_str() {
        "sentinel" => query_sentinel_masters_and_quorums(session, &mut answers).await,
        "cluster" => query_cluster_state(session, &mut answers, &mut peers).await,
        _ => Ok(()),
    };
    collect_error_unless_fatal(mode_result, &mut command_errors)?;
    let mut node_table = NodeTable::default();
    // Only the diagnosis reads the table, so a refusal is ignored.
    if mode == "cluster"
        && let Ok(nodes) = session.run_command_and_log_in_if_required(ReadOnlyCommand::ClusterNodes).await
    {
        node_table = NodeTable::parse(nodes.as_text().unwrap_or_default());
    }
    let mut announced = Fields::default();
    if mode != "sentinel" {
        collect_error_unless_fatal(
            query_config_directives(session, directives, &mut answers).await,
            &mut command_errors,
        )?;
        // Errors are ignored for the extra directives that only the outage diagnosis reads, since no rule needs them.
        let diagnosis_directives = list_unread_directives_needed_for_diagnosis(session, &answers);
        let _ = query_config_directives(session, &diagnosis_directives, &mut answers).await;
        let pattern = if mode == "cluster" { "cluster-*" } else { "replica-announce-*" };
        announced = query_directives_by_pattern_ignoring_errors(session, pattern).await;
        // `INFO` already reports forks, the most important pauses, so a refused `LATENCY LATEST` is ignored.
        answers.pauses = session
            .run_command_and_log_in_if_required(ReadOnlyCommand::LatencyLatest)
            .await
            .map(|events| parse_max_latency_by_event(&events))
            .unwrap_or_default();
    }
    Ok(QueryResult {
        answers,
        errors: command_errors,
        peers,
        node_table,
        announce_directives: announced,
        needs_password: session.has_logged_in,
        ..QueryResult::default()
    })
}

/// Reads `INFO`, with the counts of commands if they can show that a past peak was not data.
pub(super) async fn query_info(session: &mut RedisSession<'_>) -> Result<Answers, QueryError> {
    let info = parse_info_reply(&session.run_command_and_log_in_if_required(ReadOnlyCommand::Info).await?);
    let mut answers = Answers { info, ..Answers::default() };
    if answers.may_peak_have_been_buffers()
        && let Ok(reply) = session.run_command_and_log_in_if_required(ReadOnlyCommand::InfoCommandStats).await
    {
        for (name, counts) in parse_info_reply(&reply).iter() {
            answers.info.insert(name, counts.to_owned());
        }
    }
    Ok(answers)
}

/// Lists the directives that are not in `answers` yet, and that decide whether a symptom in `INFO`, such as a failed
/// save, is an outage.
fn list_unread_directives_needed_for_diagnosis(session: &RedisSession<'_>, answers: &Answers) -> Vec<String> {
    let mut names = Vec::new();
    if answers.info.text("rdb_last_bgsave_status") == Some("err") {
        names.extend(["stop-writes-on-bgsave-error", "save"]);
    }
    if answers.info.text("role") == Some("master") && answers.info.number("min_slaves_good_slaves") > Some(0) {
        names.push("min-replicas-to-write");
    }
    if !session.has_logged_in && answers.info.number("rejected_connections") > Some(0) {
        names.extend(["protected-mode", "bind"]);
    }
    if answers.is_master_link_down_and_not_syncing() && answers.info.number("cluster_enabled") == Some(1) {
        names.push("cluster-node-timeout");
    }
    names.into_iter().filter(|name| answers.config.text(name).is_none()).map(str::to_owned).collect()
}

/// Adds an error that affects only one command to `command_errors`, and returns `Ok`. An error that affects all
/// commands is returned as `Err`.
fn collect_error_unless_fatal(
    result: Result<(), QueryError>,
    command_errors: &mut Vec<QueryError>,
) -> Result<(), QueryError> {
    match result {
        Err(error) if error.affects_all_commands() => return Err(error),
        Err(error) => command_errors.push(error),
        Ok(()) => {}
    }
    Ok(())
}

async fn query_config_directives(
    session: &mut RedisSession<'_>,
    directives: &[String],
    answers: &mut Answers,
) -> Result<(), QueryError> {
    for name in directives {
        let reply = session.run_command_and_log_in_if_required(ReadOnlyCommand::ConfigGet(name)).await?;
        // A server version without this directive replies with an empty list.
        if let Some(value) = reply.find_value_by_name(name).and_then(Reply::as_text) {
            answers.config.insert(name, value.to_owned());
        }
    }
    Ok(())
}

/// Reads the directives that match `directive_pattern` with `CONFIG GET`. After an error the result is empty, which
/// affects no rule.
async fn query_directives_by_pattern_ignoring_errors(
    session: &mut RedisSession<'_>,
    directive_pattern: &str,
) -> Fields {
    session
        .run_command_and_log_in_if_required(ReadOnlyCommand::ConfigGet(directive_pattern))
        .await
        .map(|reply| parse_name_value_pairs(&reply))
        .unwrap_or_default()
}

async fn query_cluster_state(
    session: &mut RedisSession<'_>,
    answers: &mut Answers,
    peers: &mut Vec<HostPort>,
) -> Result<(), QueryError> {
    answers.cluster =
        parse_info_reply(&session.run_command_and_log_in_if_required(ReadOnlyCommand::ClusterInfo).await?);
    let serves_all_slots = answers.cluster.number("cluster_slots_ok").is_none_or(|served| served >= u64::from(SLOTS));
    // Redis 6 has no `CLUSTER SHARDS`, so the finding then does not name the unserved slots.
    if !serves_all_slots
        && let Ok(shards) = session.run_command_and_log_in_if_required(ReadOnlyCommand::ClusterShards).await
    {
        answers.served_slots = Some(list_slots_with_online_master(&shards));
        for node in shards
            .as_list_or_empty()
            .iter()
            .filter_map(|shard| shard.find_value_by_name("nodes"))
            .flat_map(Reply::as_list_or_empty)
        {
            let node = parse_name_value_pairs(node);
            peers.extend(
                HostPort::from_reply_fields(&node, "ip", "port")
                    .or_else(|| HostPort::from_reply_fields(&node, "ip", "tls-port")),
            );
        }
    }
    Ok(())
}

async fn query_sentinel_masters_and_quorums(
    session: &mut RedisSession<'_>,
    answers: &mut Answers,
) -> Result<(), QueryError> {
    let masters = session.run_command_and_log_in_if_required(ReadOnlyCommand::SentinelMasters).await?;
    for master in masters.as_list_or_empty().iter().take(MAX_MASTERS) {
        let mut fields = parse_name_value_pairs(master);
        let Some(name) = fields.text("name").map(str::to_owned) else { continue };
        let command = ReadOnlyCommand::SentinelCkquorum(&name);
        let verdict = match session.send_and_read_raw_reply(command).await? {
            // A `NOQUORUM` error is a valid answer to `SENTINEL CKQUORUM`. Any other error reply is a failure.
            Reply::Error(verdict) if verdict.starts_with("NOQUORUM") => verdict,
            reply => session.convert_error_reply_to_err(reply, command)?.as_text().unwrap_or_default().to_owned(),
        };
        fields.insert("ckquorum", verdict);
        answers.masters.push(fields);
    }
    Ok(())
}

/// Parses a reply that consists of `name:value` lines, such as that of `INFO`.
pub(super) fn parse_info_reply(reply: &Reply) -> Fields {
    let lines = reply.as_text().unwrap_or_default().lines();
    lines.filter_map(|line| line.split_once(':')).map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Maps each event in a reply to `LATENCY LATEST` to its maximum latency.
fn parse_max_latency_by_event(events: &Reply) -> Fields {
    let mut pauses = Fields::default();
    for event in events.as_list_or_empty() {
        if let [Reply::Text(name), _, _, Reply::Text(longest), ..] = event.as_list_or_empty() {
            pauses.insert(name, longest.clone());
        }
    }
    pauses
}

/// Parses a flat list in which names and values alternate.
fn parse_name_value_pairs(reply: &Reply) -> Fields {
    let mut fields = Fields::default();
    for pair in reply.as_list_or_empty().chunks_exact(2) {
        if let [Reply::Text(name), Reply::Text(value)] = pair {
            fields.insert(name, value.clone());
        }
    }
    fields
}

fn is_online_master(node: &Reply) -> bool {
    let has_value = |name, value| node.find_value_by_name(name).and_then(Reply::as_text) == Some(value);
    has_value("role", "master") && has_value("health", "online")
}

/// Returns the slot ranges of the shards whose master is online, from a reply to `CLUSTER SHARDS`.
fn list_slots_with_online_master(shards: &Reply) -> Vec<RangeInclusive<u16>> {
    let mut served = Vec::new();
    for shard in shards.as_list_or_empty() {
        if !shard.find_value_by_name("nodes").is_some_and(|nodes| nodes.as_list_or_empty().iter().any(is_online_master))
        {
            continue;
        }
        let slots = shard.find_value_by_name("slots").map_or(&[] as &[Reply], Reply::as_list_or_empty);
        for slot_range in slots.chunks_exact(2) {
            if let [Reply::Text(first), Reply::Text(last)] = slot_range
                && let (Ok(first), Ok(last)) = (first.parse(), last.parse())
            {
                served.push(first..=last);
            }
        }
    }
    served
}
