//! A running server whose current directives differ from those in its configuration.

use crate::redis::{has_one_plain_value, is_settable_only_at_start};
use crate::rules::define::context::Context;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{
    ServerProblem, check_running_servers, format_config_set_advice, quote_for_redis_cli, sanitize_server_text,
};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::workload::{LiveServer, Workload};

rule! {
    /// A running server has other directives than its configuration
    ///
    /// ## What it checks
    /// The rule compares the directives that the configuration is known to set with the answers to `CONFIG GET`. It covers numbers,
    /// sizes, fixed choices and save points, and never asks for a password. `live-maxmemory-differs` checks maxmemory.
    ///
    /// ## Why it matters
    /// Somebody ran `CONFIG SET`, or the configuration changed after the start. Either way the server behaves differently after
    /// its next restart. The finding is medium for persistence and eviction, and otherwise low.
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
const DATA_DIRECTIVES: [&str; 4] = ["appendfsync", "appendonly", "maxmemory-policy", "save"];
/// The port directives. Changing one on a running server cuts off its clients and peers.
const PORT_DIRECTIVES: [&str; 2] = ["port", "tls-port"];

/// A directive whose value on the running server differs from its value in the configuration.
struct DirectiveDifference {
    name: String,
    configured: String,
    running: String,
}

impl ModelRule for LiveConfigDiffers {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running_servers::<Self>(findings, workload, |server| {
            let mut differences = find_directives_differing_from_config(workload, server);
            // Directives that affect the data come first.
            differences.sort_by_key(|difference| !affects_stored_data(&difference.name));
            let descriptions: Vec<String> = differences
                .iter()
                .map(|DirectiveDifference { name, configured: written, running: runs }| {
                    format!(
                        "{name} is {}, but the configuration sets {}",
                        quote_for_redis_cli(sanitize_server_text(runs)),
                        quote_for_redis_cli(sanitize_server_text(written))
                    )
                })
                .collect();
            let first = differences.first()?;
            let severity = if affects_stored_data(&first.name) { Severity::Medium } else { Severity::Low };
            let message = descriptions.join("; ");
            Some(ServerProblem {
                severity,
                gap: 0.0,
                message,
                fix: format_advice_for_differences(server, &differences),
            })
        });
    }
}

/// Returns the directives whose values on the running server differ from those in its configuration.
fn find_directives_differing_from_config(workload: &Workload, server: &LiveServer) -> Vec<DirectiveDifference> {
    let config = workload.container_of(server).and_then(|container| container.config.as_ref());
    let Some(config) = config.filter(|_| server.answers.config.iter().next().is_some()) else { return Vec::new() };
    let mut differences = Vec::new();
    for (name, written) in config.settings() {
        let Some(runs) = server.answers.config.text(&name) else { continue };
        if name != MAXMEMORY && has_one_plain_value(&name) && !runs.eq_ignore_ascii_case(&written) {
            differences.push(DirectiveDifference { running: runs.to_owned(), name, configured: written });
        }
    }
    differences
}

fn affects_stored_data(directive: &str) -> bool {
    DATA_DIRECTIVES.contains(&directive)
}

fn requires_restart(directive: &str) -> bool {
    is_settable_only_at_start(directive) || PORT_DIRECTIVES.contains(&directive)
}

/// Returns the advice for the differences. It is a ready `CONFIG SET` command only if a single directive differs, and
/// setting that directive is harmless and possible at run time.
fn format_advice_for_differences(server: &LiveServer, differences: &[DirectiveDifference]) -> String {
    match differences {
        [difference] if is_safe_to_set_at_runtime(difference) => {
            format_config_set_advice(server, &difference.name, &difference.configured)
        }
        _ if differences.iter().any(|difference| requires_restart(&difference.name)) => {
            "restart the Pod when it suits you: the change takes effect only at start".to_owned()
        }
        _ => "put the right values into the configuration, then apply them with `CONFIG SET` or restart the Pod"
            .to_owned(),
    }
}

fn is_safe_to_set_at_runtime(difference: &DirectiveDifference) -> bool {
    !affects_stored_data(&difference.name) && !requires_restart(&difference.name)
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
