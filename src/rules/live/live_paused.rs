//! The rule for a running server that was blocked for a second or longer.

use crate::rules::define::context::Context;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{ServerProblem, check_running_servers, sanitize_server_text};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::workload::{LiveServer, Workload};

rule! {
    /// A running server was blocked for a second or longer
    ///
    /// ## What it checks
    /// The rule reports a pause of one second or more. It reads the time of the last fork (`latest_fork_usec` of `INFO`), and the
    /// pauses in `LATENCY LATEST`. The server records those only if `latency-monitor-threshold` is above 0.
    ///
    /// ## Why it matters
    /// Redis serves all clients with one thread. While it forks for a snapshot, waits for a disk or runs one slow command, no client
    /// gets an answer: clients time out, probes fail and restart a healthy server, and a Sentinel may fail over.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-0
    /// info: {latest_fork_usec: 1400000}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// live: cache-0
    /// info: {latest_fork_usec: 14000}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: a fork takes longer the more memory the server holds.
    ///
    /// ## Sources
    /// Redis, "Diagnosing latency issues", "Latency monitoring"; `LATENCY LATEST`.
    pub(crate) struct LivePaused = RuleInfo {
        id: "live-paused",
        group: "live",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
    }
}

/// The shortest pause that is reported, in milliseconds.
const LONG_PAUSE_MILLIS: u64 = 1000;

impl ModelRule for LivePaused {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running_servers::<Self>(findings, workload, |server| {
            let (event, longest) =
                find_longest_latency_event(server).filter(|(_, longest)| *longest >= LONG_PAUSE_MILLIS)?;
            let fix = match event {
                "fork" => "shard the data, or take snapshots on a replica only",
                _ => "find the cause with `LATENCY DOCTOR` and `SLOWLOG GET`",
            };
            Some(ServerProblem {
                severity: Severity::Medium,
                #[expect(clippy::cast_precision_loss, reason = "a pause of seconds")]
                gap: longest as f64 / LONG_PAUSE_MILLIS as f64,
                message: format!(
                    "was blocked for {}.{} s ({})",
                    longest / 1000,
                    longest % 1000 / 100,
                    sanitize_server_text(event)
                ),
                fix: fix.to_owned(),
            })
        });
    }
}

/// Returns the name of the latency event that blocked the server longest, and its duration in milliseconds.
fn find_longest_latency_event(server: &LiveServer) -> Option<(&str, u64)> {
    let fork = server.answers.info.number("latest_fork_usec").map(|microseconds| ("fork", microseconds / 1000));
    let events = server.answers.pauses.iter().filter_map(|(event, longest)| Some((event, longest.parse().ok()?)));
    events.chain(fork).max_by_key(|(_, longest)| *longest)
}

#[cfg(test)]
mod tests {
    use crate::rules::live::live_paused::LivePaused;
    use crate::rules::testing::{finds, passes};

    #[test]
    fn reports_the_longest_pause() {
        finds::<LivePaused>(
            "{live: cache-0, info: {latest_fork_usec: 1100000}, pauses: {command: 2300, fork: 1500}}",
            "cache-0: was blocked for 2.3 s (command)",
        );
        passes::<LivePaused>("{live: cache-0, info: {latest_fork_usec: 999999}, pauses: {command: 20}}");
    }
}
