//! A running server whose current directives differ from those in its configuration.

use crate::redis::{has_one_plain_value, is_start_only};
use crate::rules::context::Context;
use crate::rules::finding::Severity;
use crate::rules::info::{Doors, FixSafety};
use crate::rules::live_check::{Wrong, check_running, config_set, quote, shown};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::profile::{AUDIT, Profiles};
use crate::rules::registry::rule;
use crate::rules::rule::ModelRule;
use crate::rules::violation::Violation;
use crate::workload::{LiveServer, Workload};

rule! {
    /// A running server has other directives than its configuration
    ///
    /// ## What it checks
    /// `CONFIG GET` of each directive that the configuration certainly sets, as far as it takes a number, a size, a word of a
    /// list, or save points. maxmemory is left to `live-maxmemory-differs`. Passwords are never asked for.
    ///
    /// ## Why it matters
    /// It was changed with `CONFIG SET`, or the configuration changed after the start. Either way the server behaves differently
    /// after its next restart. Medium for persistence and eviction, otherwise low.
    ///
    /// ## Fails
    /// ```yaml
    /// {args: [--appendonly, "yes"]}
    /// ---
    /// {live: cache-0, config: {appendonly: "no"}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// {args: [--appendonly, "yes"]}
    /// ---
    /// {live: cache-0, config: {appendonly: "yes"}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: choose which of the two is right. A `CONFIG SET` is suggested only if it is harmless: not for directives that make
    /// the server fork, evict keys or change its port, nor for those that only a start reads.
    ///
    /// ## Sources
    /// Redis, "CONFIG SET". The start-only directives are those that Redis 6.2 to 8.8 and Valkey 9.1 refuse to set.
    pub(crate) struct LiveConfigDiffers = RuleInfo {
        id: "live-config-differs",
        group: "live",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
    }
}

/// The directives that affect the data: setting one on a running server can make it fork or evict keys.
const HOLDS_DATA: [&str; 4] = ["appendfsync", "appendonly", "maxmemory-policy", "save"];
/// The port directives. Changing one on a running server cuts off its clients and peers.
const PORTS: [&str; 2] = ["port", "tls-port"];

/// A directive whose value on the running server differs from its value in the configuration.
struct Difference {
    name: String,
    written: String,
    runs: String,
}

impl ModelRule for LiveConfigDiffers {
    fn check(&self, _: &Context, findings: &mut Vec<Violation>, workload: &Workload) {
        check_running::<Self>(findings, workload, |server| {
            let mut differences = find_differences(workload, server);
            // Directives that affect the data come first.
            differences.sort_by_key(|difference| !holds_data(&difference.name));
            let descriptions: Vec<String> = differences
                .iter()
                .map(|Difference { name, written, runs }| {
                    format!("{name} is {}, but the configuration sets {}", quote(shown(runs)), quote(shown(written)))
                })
                .collect();
            let first = differences.first()?;
            let severity = if holds_data(&first.name) { Severity::Medium } else { Severity::Low };
            let message = descriptions.join("; ");
            Some(Wrong { severity, gap: 0.0, message, fix: describe_fix(server, &differences) })
        });
    }
}

/// Returns the directives whose values on the running server differ from those in its configuration.
fn find_differences(workload: &Workload, server: &LiveServer) -> Vec<Difference> {
    let config = workload.container_of(server).and_then(|container| container.config.as_ref());
    let Some(config) = config.filter(|_| server.answers.config.iter().next().is_some()) else { return Vec::new() };
    let mut differences = Vec::new();
    for (name, written) in config.settings() {
        let Some(runs) = server.answers.config.text(&name) else { continue };
        if name != MAXMEMORY && has_one_plain_value(&name) && !runs.eq_ignore_ascii_case(&written) {
            differences.push(Difference { runs: runs.to_owned(), name, written });
        }
    }
    differences
}

fn holds_data(directive: &str) -> bool {
    HOLDS_DATA.contains(&directive)
}

fn requires_restart(directive: &str) -> bool {
    is_start_only(directive) || PORTS.contains(&directive)
}

/// Returns the advice for the differences. It is a ready `CONFIG SET` command only if a single directive differs, and
/// setting that directive is harmless and possible at run time.
fn describe_fix(server: &LiveServer, differences: &[Difference]) -> String {
    match differences {
        [difference] if is_settable(difference) => config_set(server, &difference.name, &difference.written),
        _ if differences.iter().any(|difference| requires_restart(&difference.name)) => {
            "restart the Pod when it suits you: the change takes effect only at start".to_owned()
        }
        _ => "put the right values into the configuration, then apply them with `CONFIG SET` or restart the Pod"
            .to_owned(),
    }
}

fn is_settable(difference: &Difference) -> bool {
    !holds_data(&difference.name) && !requires_restart(&difference.name)
}

#[cfg(test)]
mod tests {
    use super::LiveConfigDiffers;
    use crate::rules::testing::{finds, passes};

    #[test]
    fn values_are_compared_as_the_server_writes_them() {
        let args =
            "{args: [--save, '3600 1 300 100', --client-query-buffer-limit, 1gb, --loglevel, NOTICE, --hz, '20']}";
        let live = |config: &str| format!("{args}\n---\n{{live: cache-0, config: {{{config}}}}}");
        let good = "save: 3600 1 300 100, client-query-buffer-limit: 1073741824, loglevel: notice, hz: 20";
        passes::<LiveConfigDiffers>(&live(good));
        finds::<LiveConfigDiffers>(&live("save: ''"), "save is \"\", but the configuration sets \"3600 1 300 100\"");
        finds::<LiveConfigDiffers>(&live("hz: 10, save: ''"), "; hz is 10");
        passes::<LiveConfigDiffers>(&live("timeout: 300"));
    }

    #[test]
    fn ignores_a_different_password() {
        passes::<LiveConfigDiffers>("{args: [--requirepass, one]}\n---\n{live: cache-0, config: {requirepass: other}}");
    }

    #[test]
    fn a_hostile_value_is_not_shown() {
        let hostile = "{args: [--hz, '20']}\n---\n{live: cache-0, config: {hz: \"\\e[2J\"}}";
        finds::<LiveConfigDiffers>(hostile, "unprintable");
    }
}
