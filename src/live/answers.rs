//! Sends the read-only commands to one server, and parses the replies.

use std::ops::RangeInclusive;

use super::command::Command;
use super::refusal::Refusal;
use super::reply::Reply;
use super::session::Session;
use crate::diagnosis::Address;
use crate::workload::{Answers, Fields, SLOTS};

/// The maximum number of masters about which one Sentinel is queried.
const MAX_MASTERS: usize = 100;

/// The answers and errors from querying one server.
#[derive(Default)]
pub(super) struct Examination {
    pub(super) answers: Answers,
    pub(super) refusals: Vec<Refusal>,
    /// The addresses of the nodes in a Cluster node's reply to `CLUSTER SHARDS`.
    pub(super) peers: Vec<Address>,
    /// The directives, such as `replica-announce-ip`, with which the server announces an address other than its own.
    pub(super) announced: Fields,
    pub(super) needs_password: bool,
    /// True if the login came from a Secret that the server's own container names.
    pub(super) has_tried_own_secret: bool,
}

/// Queries a server or Sentinel, including the values of `directives`. The errors of single commands are returned in
/// the result, together with the answers.
///
/// # Errors
/// Fails if `INFO` fails, or on an error after which no command can succeed.
pub(super) async fn ask_server(session: &mut Session<'_>, directives: &[String]) -> Result<Examination, Refusal> {
    let mut answers = Answers { info: read_info(&session.ask(Command::Info).await?), ..Answers::default() };
    // Valkey may report the mode as `server_mode`.
    let mode = answers.info.text("redis_mode").or(answers.info.text("server_mode")).unwrap_or_default().to_owned();
    let (mut command_errors, mut peers) = (Vec::new(), Vec::new());
    let mode_result = match mode.as_str() {
        "sentinel" => ask_sentinel(session, &mut answers).await,
        "cluster" => ask_cluster(session, &mut answers, &mut peers).await,
        _ => Ok(()),
    };
    record_refusal(mode_result, &mut command_errors)?;
    let mut announced = Fields::default();
    if mode != "sentinel" {
        record_refusal(ask_config(session, directives, &mut answers).await, &mut command_errors)?;
        // An error here is ignored: only the diagnosis needs these directives, and no rule does.
        let diagnosis_directives = list_deciding_directives(session, &answers);
        let _ = ask_config(session, &diagnosis_directives, &mut answers).await;
        let pattern = if mode == "cluster" { "cluster-*" } else { "replica-announce-*" };
        announced = ask_announced(session, pattern).await;
        // `INFO` already reports forks, the most important pauses, so a refused `LATENCY LATEST` is ignored.
        answers.pauses =
            session.ask(Command::LatencyLatest).await.map(|events| read_pauses(&events)).unwrap_or_default();
    }
    Ok(Examination {
        answers,
        refusals: command_errors,
        peers,
        announced,
        needs_password: session.has_logged_in,
        has_tried_own_secret: false,
    })
}

/// Lists the directives that decide whether a state in `INFO` stops writes, and that are not known yet.
fn list_deciding_directives(session: &Session<'_>, answers: &Answers) -> Vec<String> {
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
    if answers.is_master_link_down() && answers.info.number("cluster_enabled") == Some(1) {
        names.push("cluster-node-timeout");
    }
    names.into_iter().filter(|name| answers.config.text(name).is_none()).map(str::to_owned).collect()
}

/// Adds an error that affects only one command to `command_errors`, and returns any other error.
fn record_refusal(result: Result<(), Refusal>, command_errors: &mut Vec<Refusal>) -> Result<(), Refusal> {
    match result {
        Err(error) if error.is_final() => return Err(error),
        Err(error) => command_errors.push(error),
        Ok(()) => {}
    }
    Ok(())
}

async fn ask_config(session: &mut Session<'_>, directives: &[String], answers: &mut Answers) -> Result<(), Refusal> {
    for name in directives {
        let reply = session.ask(Command::ConfigGet(name)).await?;
        // A server version without this directive replies with an empty list.
        if let Some(value) = reply.get(name).and_then(Reply::text) {
            answers.config.insert(name, value.to_owned());
        }
    }
    Ok(())
}

/// Queries the directives that match `directive_pattern`. An error leaves them unknown, which affects no rule.
async fn ask_announced(session: &mut Session<'_>, directive_pattern: &str) -> Fields {
    session.ask(Command::ConfigGet(directive_pattern)).await.map(|reply| read_pairs(&reply)).unwrap_or_default()
}

async fn ask_cluster(
    session: &mut Session<'_>,
    answers: &mut Answers,
    peers: &mut Vec<Address>,
) -> Result<(), Refusal> {
    answers.cluster = read_info(&session.ask(Command::ClusterInfo).await?);
    let serves_all_slots = answers.cluster.number("cluster_slots_ok").is_none_or(|served| served >= u64::from(SLOTS));
    // Redis 6 has no `CLUSTER SHARDS`, so the finding then does not name the unserved slots.
    if !serves_all_slots && let Ok(shards) = session.ask(Command::ClusterShards).await {
        answers.served_slots = Some(served_slots(&shards));
        for node in shards.list().iter().filter_map(|shard| shard.get("nodes")).flat_map(Reply::list) {
            let node = read_pairs(node);
            peers.extend(Address::read(&node, "ip", "port").or_else(|| Address::read(&node, "ip", "tls-port")));
        }
    }
    Ok(())
}

async fn ask_sentinel(session: &mut Session<'_>, answers: &mut Answers) -> Result<(), Refusal> {
    let masters = session.ask(Command::SentinelMasters).await?;
    for master in masters.list().iter().take(MAX_MASTERS) {
        let mut fields = read_pairs(master);
        let Some(name) = fields.text("name").map(str::to_owned) else { continue };
        let command = Command::SentinelCkquorum(&name);
        let verdict = match session.send(command).await? {
            // A `NOQUORUM` error is a valid answer to `SENTINEL CKQUORUM`. Any other error reply is a failure.
            Reply::Error(verdict) if verdict.starts_with("NOQUORUM") => verdict,
            reply => session.accept(reply, command)?.text().unwrap_or_default().to_owned(),
        };
        fields.insert("ckquorum", verdict);
        answers.masters.push(fields);
    }
    Ok(())
}

/// Parses a reply that consists of `name:value` lines, such as that of `INFO`.
pub(super) fn read_info(reply: &Reply) -> Fields {
    let lines = reply.text().unwrap_or_default().lines();
    lines.filter_map(|line| line.split_once(':')).map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Maps each event in a reply to `LATENCY LATEST` to its maximum latency.
fn read_pauses(events: &Reply) -> Fields {
    let mut pauses = Fields::default();
    for event in events.list() {
        if let [Reply::Text(name), _, _, Reply::Text(longest), ..] = event.list() {
            pauses.insert(name, longest.clone());
        }
    }
    pauses
}

/// Parses a flat list in which names and values alternate.
fn read_pairs(reply: &Reply) -> Fields {
    let mut fields = Fields::default();
    for pair in reply.list().chunks_exact(2) {
        if let [Reply::Text(name), Reply::Text(value)] = pair {
            fields.insert(name, value.clone());
        }
    }
    fields
}

fn is_online_master(node: &Reply) -> bool {
    let has_value = |name, value| node.get(name).and_then(Reply::text) == Some(value);
    has_value("role", "master") && has_value("health", "online")
}

/// Returns the slot ranges of the shards whose master is online, from a reply to `CLUSTER SHARDS`.
fn served_slots(shards: &Reply) -> Vec<RangeInclusive<u16>> {
    let mut served = Vec::new();
    for shard in shards.list() {
        if !shard.get("nodes").is_some_and(|nodes| nodes.list().iter().any(is_online_master)) {
            continue;
        }
        let slots = shard.get("slots").map_or(&[] as &[Reply], Reply::list);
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
