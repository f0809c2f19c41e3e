//! The commands that a server is sent, and its answers as data.

use std::ops::RangeInclusive;

use super::command::Command;
use super::refusal::Refusal;
use super::reply::Reply;
use super::session::Session;
use crate::workload::{Answers, Fields, SLOTS};

/// Masters that a Sentinel is asked about.
const MAX_MASTERS: usize = 100;

/// Asks a server or Sentinel. `directives` are those whose values are wanted. Refusals are returned with the answers.
///
/// # Errors
/// When nothing is to be had of it.
pub(super) async fn ask_server(
    session: &mut Session<'_>,
    directives: &[String],
) -> Result<(Answers, Vec<Refusal>), Refusal> {
    let mut answers = Answers { info: read_info(&session.ask(Command::Info).await?), ..Answers::default() };
    // Valkey may call it by another name.
    let mode = answers.info.text("redis_mode").or(answers.info.text("server_mode")).unwrap_or_default().to_owned();
    let mut refused = Vec::new();
    let asked = match mode.as_str() {
        "sentinel" => ask_sentinel(session, &mut answers).await,
        "cluster" => ask_cluster(session, &mut answers).await,
        _ => Ok(()),
    };
    record_refusal(asked, &mut refused)?;
    if mode != "sentinel" {
        record_refusal(ask_config(session, directives, &mut answers).await, &mut refused)?;
        // INFO tells of forks, which matter most: without the right to ask for more that is enough.
        answers.pauses =
            session.ask(Command::LatencyLatest).await.map(|events| read_pauses(&events)).unwrap_or_default();
    }
    Ok((answers, refused))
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

async fn ask_cluster(session: &mut Session<'_>, answers: &mut Answers) -> Result<(), Refusal> {
    answers.cluster = read_info(&session.ask(Command::ClusterInfo).await?);
    let is_whole = answers.cluster.number("cluster_slots_ok").is_none_or(|served| served >= u64::from(SLOTS));
    if !is_whole {
        // Redis 6 lacks the command: the finding then names no slots.
        answers.served_slots = session.ask(Command::ClusterShards).await.ok().map(|shards| served_slots(&shards));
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
