//! What the rules on running servers share: the servers of a container that are wrong alike make one finding, so that it
//! stays the same one while Pods come and go.

use std::collections::BTreeMap;

use super::context::Context;
use super::finding::{Finding, Fix, Severity};
use super::maxmemory::size::{self, MAXMEMORY};
use super::registry::Rule;
use crate::workload::{LiveServer, Workload};

/// A server that started less than so many seconds ago may not have found its peers yet.
const FRESH_SECONDS: u64 = 10;
/// Servers that a message names; of more it says the number.
const MAX_NAMED: usize = 4;
/// Bytes of a server's text that a message shows.
const MAX_SHOWN: usize = 64;

/// What is wrong with one running server.
pub(crate) struct Wrong {
    /// Of the finding.
    pub(crate) severity: Severity,
    /// How far from what is allowed; see [`Finding::gap`].
    pub(crate) gap: f64,
    /// As it reads behind the name of the server.
    pub(crate) message: String,
    /// What a human does about it, in the imperative.
    pub(crate) fix: String,
}

/// Checks each running server, and adds one finding for each container: the worst of its servers
/// speaks, the others are named.
pub(crate) fn check_running<R: Rule>(
    findings: &mut Vec<Finding>,
    workload: &Workload,
    check: impl Fn(&LiveServer) -> Option<Wrong>,
) {
    let mut containers: BTreeMap<&str, Vec<(&LiveServer, Wrong)>> = BTreeMap::new();
    for server in &workload.live {
        if let Some(wrong) = check(server) {
            containers.entry(&server.container).or_default().push((server, wrong));
        }
    }
    for (container, mut wrongs) in containers {
        wrongs.sort_by(|(_, one), (_, other)| {
            other.severity.cmp(&one.severity).then_with(|| other.gap.total_cmp(&one.gap))
        });
        let mut wrongs = wrongs.into_iter();
        let Some((server, Wrong { severity, gap, message, fix })) = wrongs.next() else { continue };
        let others: Vec<&str> = wrongs.map(|(server, _)| server.name.as_str()).collect();
        let message = format!("{}: {message}{}", server.name, mention_others(&others));
        let at = workload.container_of(server).map(|container| container.at.clone()).unwrap_or_default();
        let subject = if container.is_empty() { "server" } else { container };
        let finding = R::finding(workload, subject, workload.place(at), message);
        findings.push(finding.severity(severity).gap(gap).fix(Fix::display(&fix)));
    }
}

/// Whether it may still be looking for its master or its peers.
pub(crate) fn is_fresh(server: &LiveServer) -> bool {
    server.answers.info.number("uptime_in_seconds").is_some_and(|seconds| seconds < FRESH_SECONDS)
}

fn mention_others(others: &[&str]) -> String {
    match others {
        [] => String::new(),
        _ if others.len() <= MAX_NAMED => format!("; likewise {}", others.join(", ")),
        _ => format!("; likewise {} others", others.len()),
    }
}

/// The line that gives a running server a directive until its next start.
pub(crate) fn config_set(server: &LiveServer, name: &str, value: &str) -> String {
    let value = if value.is_empty() || value.contains(' ') { format!("\"{value}\"") } else { value.to_owned() };
    format!("run `CONFIG SET {name} {value}` on {}", server.name)
}

/// What may be done about a full server: a higher maxmemory at once where the limit that holds now leaves room for one.
pub(crate) fn make_room(context: &Context, workload: &Workload, server: &LiveServer) -> String {
    let now = server.answers.info.number(MAXMEMORY).unwrap_or(0);
    let limit = server.limit_bytes.zip(workload.container_of(server));
    let higher = limit.and_then(|(limit, container)| context.maxmemory_for(workload, container, limit));
    match higher.filter(|higher| *higher > now) {
        Some(higher) => format!("{}, which its limit leaves", config_set(server, MAXMEMORY, &size::directive(higher))),
        None => "give it more memory, with a maxmemory that follows; or store less".to_owned(),
    }
}

/// A text of a server as a message may show it: a server may say anything.
pub(crate) fn shown(text: &str) -> &str {
    let is_plain = text.len() <= MAX_SHOWN && text.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic());
    if is_plain { text } else { "something else" }
}

/// A part of a whole in percent, rounded down.
pub(crate) fn percent(part: u64, whole: u64) -> u64 {
    u64::try_from(u128::from(part) * 100 / u128::from(whole.max(1))).unwrap_or(u64::MAX)
}
