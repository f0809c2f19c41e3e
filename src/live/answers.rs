//! The commands that a server is sent, and its answers as data.

use std::ops::RangeInclusive;

use super::command::Command;
use super::refusal::Refusal;
use super::reply::Reply;
use super::session::Session;
use crate::diagnosis::Address;
use crate::workload::{Answers, Fields, SLOTS};

/// Masters that a Sentinel is asked about.
const MAX_MASTERS: usize = 100;

/// All that one query has found out.
#[derive(Default)]
pub(super) struct Examination {
    pub(super) answers: Answers,
    pub(super) refusals: Vec<Refusal>,
    /// The addresses that a Cluster node holds.
    pub(super) peers: Vec<Address>,
    /// The directives by which it announces another address than its own.
    pub(super) announced: Fields,
    pub(super) needs_password: bool,
    /// True if the login came from a Secret that the server's own container names.
    pub(super) has_tried_own_secret: bool,
}

/// Asks a server or Sentinel. `directives` are those whose values are wanted. Refusals are returned with the answers.
///
/// # Errors
/// When nothing is to be had of it.
pub(super) async fn ask_server(session: &mut Session<'_>, directives: &[String]) -> Result<Examination, Refusal> {
    let mut answers = Answers { info: read_info(&session.ask(Command::Info).await?), ..Answers::default() };
    // Valkey may call it by another name.
    let mode = answers.info.text("redis_mode").or(answers.info.text("server_mode")).unwrap_or_default().to_owned();
    let (mut refused, mut peers) = (Vec::new(), Vec::new());
    let asked = match mode.as_str() {
        "sentinel" => ask_sentinel(session, &mut answers).await,
        "cluster" => ask_cluster(session, &mut answers, &mut peers).await,
        _ => Ok(()),
    };
    record_refusal(asked, &mut refused)?;
    let mut announced = Fields::default();
    if mode != "sentinel" {
        record_refusal(ask_config(session, directives, &mut answers).await, &mut refused)?;
        // A refusal of these leaves only the verdict unknown, and no fact of a rule.
        let deciding = list_deciding_directives(session, &answers);
        let _ = ask_config(session, &deciding, &mut answers).await;
        let pattern = if mode == "cluster" { "cluster-*" } else { "replica-announce-*" };
        announced = ask_announced(session, pattern).await;
        // INFO tells of forks, which matter most: without the right to ask for more that is enough.
        answers.pauses =
            session.ask(Command::LatencyLatest).await.map(|events| read_pauses(&events)).unwrap_or_default();
    }
    Ok(Examination {
        answers,
        refusals: refused,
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
    if answers.is_link_down() && answers.info.number("cluster_enabled") == Some(1) {
        names.push("cluster-node-timeout");
    }
    names.into_iter().filter(|name| answers.config.text(name).is_none()).map(str::to_owned).collect()
}

/// Goes on after what only one command was refused for.
fn record_refusal(asked: Result<(), Refusal>, refused: &mut Vec<Refusal>) -> Result<(), Refusal> {
    match asked {
        Err(refusal) if refusal.is_final() => return Err(refusal),
        Err(refusal) => refused.push(refusal),
        Ok(()) => {}
    }
    Ok(())
}

async fn ask_config(session: &mut Session<'_>, directives: &[String], answers: &mut Answers) -> Result<(), Refusal> {
    for name in directives {
        let reply = session.ask(Command::ConfigGet(name)).await?;
        // A version that does not know the directive answers an empty list.
        if let Some(value) = reply.get(name).and_then(Reply::text) {
            answers.config.insert(name, value.to_owned());
        }
    }
    Ok(())
}

/// Asks for the addresses that a server announces. A refusal leaves them unknown, and affects no rule.
async fn ask_announced(session: &mut Session<'_>, pattern: &str) -> Fields {
    session.ask(Command::ConfigGet(pattern)).await.map(|reply| read_pairs(&reply)).unwrap_or_default()
}

async fn ask_cluster(
    session: &mut Session<'_>,
    answers: &mut Answers,
    peers: &mut Vec<Address>,
) -> Result<(), Refusal> {
    answers.cluster = read_info(&session.ask(Command::ClusterInfo).await?);
    let is_whole = answers.cluster.number("cluster_slots_ok").is_none_or(|served| served >= u64::from(SLOTS));
    // Redis 6 lacks the command: the finding then names no slots.
    if !is_whole && let Ok(shards) = session.ask(Command::ClusterShards).await {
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
            // This one error is a verdict; all others are refusals.
            Reply::Error(verdict) if verdict.starts_with("NOQUORUM") => verdict,
            reply => session.accept(reply, command)?.text().unwrap_or_default().to_owned(),
        };
        fields.insert("ckquorum", verdict);
        answers.masters.push(fields);
    }
    Ok(())
}

/// Lines of `name:value`.
pub(super) fn read_info(reply: &Reply) -> Fields {
    let lines = reply.text().unwrap_or_default().lines();
    lines.filter_map(|line| line.split_once(':')).map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Events, each with when it came, how long it took and how long at most.
fn read_pauses(events: &Reply) -> Fields {
    let mut pauses = Fields::default();
    for event in events.list() {
        if let [Reply::Text(name), _, _, Reply::Text(longest), ..] = event.list() {
            pauses.insert(name, longest.clone());
        }
    }
    pauses
}

/// A flat list of names and values.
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
    let is = |name, value| node.get(name).and_then(Reply::text) == Some(value);
    is("role", "master") && is("health", "online")
}

/// The slots of shards with a master that is online.
fn served_slots(shards: &Reply) -> Vec<RangeInclusive<u16>> {
    let mut served = Vec::new();
    for shard in shards.list() {
        if !shard.get("nodes").is_some_and(|nodes| nodes.list().iter().any(is_online_master)) {
            continue;
        }
        let slots = shard.get("slots").map_or(&[] as &[Reply], Reply::list);
        for run in slots.chunks_exact(2) {
            if let [Reply::Text(first), Reply::Text(last)] = run
                && let (Ok(first), Ok(last)) = (first.parse(), last.parse())
            {
                served.push(first..=last);
            }
        }
    }
    served
}
