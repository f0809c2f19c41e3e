//! The rule for a running server that cannot write its data to disk.

use crate::rules::define::context::Context;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{ServerProblem, check_running_servers};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::workload::{Fields, Workload};

rule! {
    /// A running server fails to save its data
    ///
    /// ## What it checks
    /// The rule reads `INFO persistence`. It reports a failure of the last snapshot, of the last write to the append-only file, or
    /// of that file's last rewrite.
    ///
    /// ## Why it matters
    /// With the last snapshot failed the server refuses every write (MISCONF), unless `stop-writes-on-bgsave-error` is off; then a
    /// restart brings back old data. The usual causes are a full volume, a folder that the user may not write to, and no memory for
    /// the fork.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-0
    /// info: {rdb_last_bgsave_status: err, rdb_changes_since_last_save: 51200, rdb_last_save_time: 1797700000, server_time_usec: 1797716851164363}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// live: cache-0
    /// info: {rdb_last_bgsave_status: ok, rdb_changes_since_last_save: 12, rdb_last_save_time: 1797716840, server_time_usec: 1797716851164363}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: the server's log names the cause. Allowing writes without a save is not a fix.
    ///
    /// ## Sources
    /// Redis, "Redis persistence" and "INFO", section persistence.
    pub(crate) struct LiveSaveFailing = RuleInfo {
        id: "live-save-failing",
        group: "live",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
        harm: Some(Harm::Outage),
        loses_data: Some(Severity::Medium),
    }
}

/// The status fields of `INFO persistence`, each with the operation that it reports on.
const SAVE_STATUS_FIELDS: [(&str, &str); 3] = [
    ("rdb_last_bgsave_status", "the last snapshot"),
    ("aof_last_write_status", "the last write to the append-only file"),
    ("aof_last_bgrewrite_status", "the last rewrite of the append-only file"),
];
const MINUTE: u64 = 60;

impl ModelRule for LiveSaveFailing {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running_servers::<Self>(findings, workload, |server| {
            let info = &server.answers.info;
            let failed: Vec<&str> = SAVE_STATUS_FIELDS
                .iter()
                .filter(|(field, _)| info.text(field) == Some("err"))
                .map(|(_, operation)| *operation)
                .collect();
            if failed.is_empty() {
                return None;
            }
            Some(ServerProblem {
                severity: Severity::High,
                gap: 1.0,
                message: format!("{} failed{}", failed.join(" and "), describe_unsaved_changes(info)),
                fix: format!(
                    "read the log of {}: the volume may be full or not writable, or the fork may lack memory",
                    server.name
                ),
            })
        });
    }
}

/// Describes the changes that no snapshot contains yet, timed by the server's own clock; empty if there are none or
/// their number is unknown.
fn describe_unsaved_changes(info: &Fields) -> String {
    let changes = info.number("rdb_changes_since_last_save").filter(|changes| *changes > 0);
    let clocks = info.number("server_time_usec").zip(info.number("rdb_last_save_time"));
    let Some((changes, (now, saved))) = changes.zip(clocks) else { return String::new() };
    let minutes = (now / 1_000_000).saturating_sub(saved) / MINUTE;
    format!("; {changes} changes of the last {minutes} minutes are not in a snapshot")
}
