//! The help headings of the options that several commands share. They are assigned here, because clap would apply the
//! heading of a flattened struct to the options after that struct too.

use clap::{Arg, Command};

/// A command with at most this many arguments lists them without headings.
const MAX_UNGROUPED: usize = 10;

const HEADINGS: [(&str, &[&str]); 7] = [
    ("Settings", &["config", "no-config", "settings-from"]),
    (
        "Charts and overlays",
        &[
            "values",
            "set",
            "release-name",
            "charts",
            "kube-version",
            "api-versions",
            "allow-download",
            "download-timeout",
            "no-render",
        ],
    ),
    (
        "Rules",
        &[
            "profile",
            "policy",
            "ruleset",
            "default-memory",
            "write-to",
            "image-like",
            "exceptions-in",
            "mode",
            "enforce-label",
        ],
    ),
    ("Output", &["output", "output-file", "all", "details", "sarif-all", "team-label"]),
    ("Exit code", &["threshold", "fail-on", "strict", "require-workloads", "no-exit-codes", "baseline", "no-baseline"]),
    ("Certificates", &["tls-cert", "tls-key", "tls-secret", "tls-service", "webhook-configuration", "client-ca"]),
    ("Logging", &["log-format", "log-level"]),
];

/// Assigns help headings to the options of `command` and of all its subcommands.
pub(in crate::cli) fn group_options_under_headings(command: Command) -> Command {
    let command = command.mut_subcommands(group_options_under_headings);
    if command.get_arguments().count() > MAX_UNGROUPED { command.mut_args(assign_help_heading) } else { command }
}

fn assign_help_heading(argument: Arg) -> Arg {
    let name = argument.get_long().unwrap_or_default();
    match HEADINGS.iter().find(|(_, names)| names.contains(&name)) {
        Some((heading, _)) => argument.help_heading(*heading),
        None => argument,
    }
}
