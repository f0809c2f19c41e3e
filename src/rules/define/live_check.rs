//! The code that the rules for running servers share. All Pods in which a container has the same problem produce one
//! finding, so that the finding keeps its identity while Pods come and go.

use std::collections::BTreeMap;

use crate::rules::define::context::Context;
use crate::rules::define::door::Door;
use crate::rules::define::rule::{Described, new_violation};
use crate::rules::finding::Finding;
use crate::rules::finding::applicability::Applicability;
use crate::rules::finding::fix::{Edit, Fix, Severity};
use crate::rules::finding::remark::ViolationRemark;
use crate::rules::maxmemory::first_limit::{FirstLimit, maxmemory_with_headroom};
use crate::rules::maxmemory::headroom::memory_needed_without_fork;
use crate::rules::maxmemory::limit::{Need, Sizing};
use crate::rules::maxmemory::reserved::ReservedMemory;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::scene::Scene;
use crate::workload::{Answers, Container, LiveServer, MemoryContent, SLOTS, Workload};

/// The maximum number of other affected servers that a message lists by name. Above it, the message gives a count.
const MAX_LISTED_SERVERS: usize = 4;
/// The maximum length, in bytes, of a text from a server that a message quotes.
const MAX_QUOTED_BYTES: usize = 64;

/// A problem that a rule found on one running server.
pub(crate) struct ServerProblem {
    /// The severity of the resulting finding.
    pub(crate) severity: Severity,
    /// The distance of the measured value from the allowed value, as a fraction of the allowed value.
    pub(crate) gap: f64,
    /// The description of the problem, which follows the server's name in the finding.
    pub(crate) message: String,
    /// The advice to the user, in the imperative.
    pub(crate) fix: String,
}

/// Checks each running server, and adds one finding for each container name. The finding describes the server with the
/// worst problem and lists the other affected servers.
pub(crate) fn check_running_servers<R: Described>(
    findings: &mut Vec<Finding>,
    workload: &Workload,
    check_server: impl Fn(&LiveServer) -> Option<ServerProblem>,
) {
    let mut containers: BTreeMap<&str, Vec<(&LiveServer, ServerProblem)>> = BTreeMap::new();
    for server in &workload.live {
        if let Some(problem) = check_server(server) {
            containers.entry(&server.container).or_default().push((server, problem));
        }
    }
    for (container, mut problems) in containers {
        problems.sort_by(|(_, first), (_, second)| {
            second.severity.cmp(&first.severity).then_with(|| second.gap.total_cmp(&first.gap))
        });
        let mut problems = problems.into_iter();
        let Some((server, ServerProblem { severity, gap, message, fix })) = problems.next() else { continue };
        let others: Vec<&str> = problems.map(|(server, _)| server.name.as_str()).collect();
        let message = format!("{}: {message}{}", server.name, format_other_affected_servers(&others));
        let at = workload.container_of(server).map(|container| container.at.clone()).unwrap_or_default();
        let subject = if container.is_empty() { "server" } else { container };
        let finding = new_violation(&R::INFO, workload, subject, workload.place(at), message.into());
        findings.push(finding.with_severity(severity).with_gap_to_allowed_value(gap).with_fix(Fix::display(&fix)));
    }
}

fn format_other_affected_servers(other_server_names: &[&str]) -> String {
    match other_server_names {
        [] => String::new(),
        _ if other_server_names.len() <= MAX_LISTED_SERVERS => {
            format!("; also affected: {}", other_server_names.join(", "))
        }
        _ => format!("; also affected: {} other servers", other_server_names.len()),
    }
}

/// Marks a fix as unsafe if it sets a maxmemory below the data that a running server holds now.
///
/// The added remarks contain no measured size, so that a continuous audit's report stays the same as the data grows.
pub(crate) fn mark_fix_unsafe_if_data_exceeds_maxmemory(finding: &mut Finding, workload: &Workload) {
    let mut remarks = Vec::new();
    let Some(fix) = finding.fix.as_mut() else { return };
    for edit in &fix.edits {
        let Edit::Directive { container, name, value, .. } = edit else { continue };
        if name != MAXMEMORY {
            continue;
        }
        let Some(bytes) = size::parse_redis_size(value) else { continue };
        let mut servers = workload.live.iter().filter(|server| server.container == *container);
        let Some(server) = servers.find(|server| server.answers.bytes_counted_for_maxmemory() > Some(bytes)) else {
            continue;
        };
        remarks.push(ViolationRemark::Detail(format!(
            "{} already holds more than the derived maxmemory {value}",
            server.name
        )));
        remarks.push(ViolationRemark::Caveat(
            "raise the memory limit first, or the server will evict keys or refuse writes".to_owned(),
        ));
        if fix.applicability == Applicability::Safe {
            fix.applicability = Applicability::Unsafe;
        }
    }
    finding.remarks.extend(remarks);
}

/// The memory limit that the data of running servers need.
pub(crate) struct MeasuredLimit {
    pub(crate) bytes: u64,
    /// The reason for the limit, such as `cart-0 holds about 144Mi`.
    pub(crate) reason: String,
}

/// Finds the memory limit at which the fullest running server of a container uses 80% of its derived maxmemory; `None`
/// if no server was queried.
///
/// The sizes are rounded up in coarse steps, so that a continuous audit's report seldom changes.
pub(crate) fn estimate_limit_from_used_memory(scene: &Scene, container: &Container) -> Option<MeasuredLimit> {
    let (context, workload) = (scene.context(), scene.workload());
    // The webhook cannot query running servers, so a simulation of admission must not use their replies.
    let servers =
        workload.live.iter().filter(|server| server.container == container.name && context.door == Door::Cluster);
    let (used, name) =
        servers.clone().filter_map(|server| Some((server.answers.info.number("used_memory")?, &server.name))).max()?;
    let used = used.checked_next_multiple_of((used.checked_next_power_of_two()? / 32).max(2 << 20))?;
    let mut maxmemory = 0;
    for LiveServer { answers, .. } in servers {
        let peak = answers.highest_possible_data_bytes();
        let used = answers.bytes_counted_for_maxmemory().unwrap_or(0).saturating_add(answers.unfilled_backlog_bytes());
        maxmemory = maxmemory.max(maxmemory_with_headroom(used, peak, ReservedMemory::for_running_server(answers)));
    }
    let bytes = size_limit_for_data(scene, container, maxmemory);
    Some(MeasuredLimit { bytes, reason: format!("{name} holds about {}", size::format_mi_rounded_up(used)) })
}

/// Returns the limit that `adopt` advises for data that needs this maxmemory.
pub(crate) fn size_limit_for_data(scene: &Scene, server: &Container, maxmemory: u64) -> u64 {
    let floor = FirstLimit::for_server(server, scene.default_memory_limit()).bytes();
    Sizing::for_server(scene.context().derivation, scene.workload(), server).limit(Need::Data(maxmemory), floor)
}

/// Returns the memory limit of the running container, or else the limit in the Pod template.
pub(crate) fn current_memory_limit(workload: &Workload, server: &LiveServer) -> Option<u64> {
    server.limit_bytes.or_else(|| workload.container_of(server)?.memory.most_bytes()).filter(|limit| *limit > 0)
}

/// Returns true if a server would be OOMKilled at `limit` before its data reaches `maxmemory`.
pub(crate) fn is_maxmemory_too_high_for_limit(context: &Context, maxmemory: u64, limit: u64) -> bool {
    maxmemory > context.derivation.ratio.of(limit) && memory_needed_without_fork(maxmemory) > limit
}

/// Counts the slots that are unassigned, or whose master the Cluster has declared failed. Slots in `pfail` do not
/// count, because only this node suspects their master.
pub(crate) fn count_uncovered_slots(server: &LiveServer) -> Option<u64> {
    let cluster = &server.answers.cluster;
    let unassigned = u64::from(SLOTS).saturating_sub(cluster.number("cluster_slots_assigned")?);
    Some(unassigned.saturating_add(cluster.number("cluster_slots_fail").unwrap_or(0)))
}

/// Returns the advice to run `CONFIG SET`, which changes a directive until the server's next start.
pub(crate) fn format_config_set_advice(server: &LiveServer, directive: &str, value: &str) -> String {
    format!("run `CONFIG SET {directive} {}` on {}", quote_for_redis_cli(value), server.name)
}

/// Quotes an argument for the prompt of redis-cli, unless it is a plain word.
pub(crate) fn quote_for_redis_cli(argument: &str) -> String {
    let is_plain = argument.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte));
    if is_plain && !argument.is_empty() {
        return argument.to_owned();
    }
    format!("\"{}\"", argument.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Returns the advice for a full server: to raise maxmemory at once if the current memory limit allows it, or else to
/// raise both.
pub(crate) fn advise_on_full_server(context: &Context, workload: &Workload, server: &LiveServer) -> String {
    let running_maxmemory = server.answers.info.number(MAXMEMORY).unwrap_or(0);
    if let Some(advice) = server.answers.find_what_fills_maxmemory().and_then(MemoryContent::advise_unless_data) {
        return advice.to_owned();
    }
    let limit = server.limit_bytes.zip(workload.container_of(server));
    let higher = limit.and_then(|(limit, container)| context.maxmemory_for(workload, container, limit));
    match higher.filter(|higher| *higher > running_maxmemory) {
        Some(higher) => {
            format!(
                "{}; the memory limit has room for it, but it lasts only until a restart",
                format_config_set_advice(server, MAXMEMORY, &size::format_redis_size(higher))
            )
        }
        None => "raise the memory limit and maxmemory together, or store less".to_owned(),
    }
}

/// Returns a clause that names what takes most of a full server's memory; empty if `INFO` does not show it.
pub(crate) fn describe_what_fills_server(answers: &Answers) -> String {
    let Some(content) = answers.find_what_fills_maxmemory() else { return String::new() };
    format!("; {} of that is {}", size::format_mb_rounded_up(answers.bytes_of(content)), content.name())
}

/// Returns `text` if it is short, printable ASCII, or else a placeholder. Text from a server is untrusted.
pub(crate) fn sanitize_server_text(text: &str) -> &str {
    let is_plain = text.len() <= MAX_QUOTED_BYTES && text.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic());
    if is_plain { text } else { "(unprintable)" }
}

/// Returns `part` as a percentage of `whole`, rounded down.
pub(crate) fn percent_of_whole(part: u64, whole: u64) -> u64 {
    u64::try_from(u128::from(part) * 100 / u128::from(whole.max(1))).unwrap_or(u64::MAX)
}
