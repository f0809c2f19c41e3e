//! The options that `-h` shows, one line each, for commands whose full help would not fit an 80 by 24 terminal.

use clap::{Arg, Command};

/// The long name of an option, and its one-line help.
type OptionHelp = (&'static str, &'static str);

const PROFILE: OptionHelp = ("profile", "baseline, bounded, production, resilient, cache");
const RULESET: OptionHelp = ("ruleset", "Pin the rules to a version, such as 0.13");
const VALUES: OptionHelp = ("values", "A values file for Helm charts");
const DOWNLOAD: OptionHelp = ("allow-download", "Download remote charts and bases");
const NAMESPACE: OptionHelp = ("namespace", "The namespace to read");
const TARGET_NAMESPACE: OptionHelp = ("namespace", "The namespace to install into");
const ALL_NAMESPACES: OptionHelp = ("all-namespaces", "Read all namespaces");
const ALL_MARKED: OptionHelp = ("all-namespaces", "All workloads that hold Plimsoll's values");
const CONTEXT: OptionHelp = ("context", "The context of the kubeconfig");
const FORMATS: OptionHelp = ("output", "text, json, sarif, markdown, html and others");
const TEXT_OR_JSON: OptionHelp = ("output", "text or json");
const DETAILS: OptionHelp = ("details", "Show more of each finding");
const THRESHOLD: OptionHelp = ("threshold", "The lowest severity that fails the run");
const MODE: OptionHelp = ("mode", "observe, warn or enforce");
const IMAGE: OptionHelp = ("image", "The image as your registry has it");
const FILE: OptionHelp = ("file", "Read files instead of the cluster");

const COMMON_OPTIONS: &[(&str, &[OptionHelp])] = &[
    (
        "init",
        &[
            PROFILE,
            ("purpose", "cache, queue or store, as in jobs/redis=queue"),
            ("webhook", "Also write values for the Helm chart"),
            ("workflow", "Also write a pull-request workflow"),
            ("yes", "Ask nothing"),
            DOWNLOAD,
        ],
    ),
    (
        "check",
        &[
            PROFILE,
            RULESET,
            VALUES,
            DOWNLOAD,
            ("before", "Judge only the change since this git revision"),
            FORMATS,
            ("all", "List minor findings too"),
            DETAILS,
            THRESHOLD,
        ],
    ),
    (
        "fix",
        &[
            ("diff", "Print a diff and change nothing"),
            ("suggested", "Also follow the advice, such as adding a volume"),
            ("new", "Tell --suggested that nothing is deployed yet"),
            ("unsafe", "Also apply fixes that may evict keys or cost money"),
            ("rule", "Apply only the fixes of this rule"),
            ("memory", "The limit for servers that have none, such as 512Mi"),
            PROFILE,
            RULESET,
            VALUES,
            DOWNLOAD,
        ],
    ),
    (
        "size",
        &[
            ("data", "The size of the data set, such as 6Gi"),
            ("purpose", "cache, queue or store"),
            PROFILE,
            ("writes", "Writes a second at the busiest time"),
            ("topology", "standalone, replication, sentinel or cluster"),
            ("chart", "Print values for a chart, such as bitnami-redis"),
            ("output", "text, json, manifest, deploy or values"),
            ("info", "Measure the output of `redis-cli info`"),
        ],
    ),
    ("inspect", &[VALUES, DOWNLOAD, TEXT_OR_JSON]),
    (
        "audit",
        &[
            NAMESPACE,
            ALL_NAMESPACES,
            CONTEXT,
            ("live", "Also ask the servers whether they serve"),
            ("live-secrets", "Log in with each Pod's own Secret"),
            ("logs", "Also look for causes in the logs"),
            PROFILE,
            RULESET,
            FORMATS,
            ("all", "List every finding"),
            DETAILS,
        ],
    ),
    (
        "adopt",
        &[
            NAMESPACE,
            ALL_NAMESPACES,
            CONTEXT,
            ("apply", "Let the next rollout set maxmemory"),
            ("now", "With --apply, set it on running servers too"),
            ("undo", "Take back what --apply wrote"),
            ("live-secrets", "Read the servers' passwords from Secrets"),
        ],
    ),
    (
        "report",
        &[
            FORMATS,
            ("from-cluster", "Read the reports of `audit --watch`"),
            ("by", "namespace, rule, severity or label=KEY"),
            ("namespace", "Show only this namespace"),
            ("selector", "Show only these labels, such as team=shop"),
        ],
    ),
    ("report diff", &[FORMATS, THRESHOLD]),
    (
        "report delete",
        &[
            ("namespace", "The namespace to delete them in"),
            ("all-namespaces", "Delete them in all namespaces"),
            CONTEXT,
        ],
    ),
    ("try", &[PROFILE, RULESET, MODE, ("policy", "A file with RedisPolicy objects"), VALUES, DOWNLOAD]),
    (
        "policy impact",
        &[
            ("old", "The policy or profile in force now"),
            ("against", "`cluster` reads a cluster instead of files"),
            NAMESPACE,
            ALL_NAMESPACES,
            TEXT_OR_JSON,
        ],
    ),
    (
        "exception create",
        &[
            ("rule", "The rule to let through"),
            ("for", "The time until it ends, such as 14d"),
            ("reason", "The reason, for those who read it later"),
            ("namespace", "The namespace of the workload"),
            ("in", "The namespace of the exception"),
        ],
    ),
    ("why", &[NAMESPACE, ALL_MARKED, CONTEXT, FILE, TEXT_OR_JSON]),
    ("generate values", &[NAMESPACE, ALL_MARKED, CONTEXT, FILE]),
    ("generate manifests", &[MODE, IMAGE, TARGET_NAMESPACE, PROFILE, RULESET]),
    (
        "generate alerts",
        &[
            ("webhook", "Alert on the webhook instead of the servers"),
            ("namespace", "The namespace of the PrometheusRule"),
            ("label", "A label for the PrometheusRule"),
        ],
    ),
    (
        "self-test",
        &[
            ("mode", "Fail unless the webhook acts in this mode"),
            ("namespace", "The namespace of the dry runs"),
            CONTEXT,
        ],
    ),
    (
        "serve",
        &[
            ("listen", "The address to serve HTTPS on"),
            ("tls-cert", "The certificate, in PEM"),
            ("tls-key", "Its private key"),
            MODE,
            PROFILE,
            RULESET,
        ],
    ),
];

/// Hides all but the common options from the `-h` output of `command` and its subcommands. `parent_path` contains the
/// names of the enclosing subcommands, and is empty for a top-level subcommand.
pub(super) fn limit_short_help_to_common_options(command: Command, parent_path: &str) -> Command {
    let path = format!("{parent_path} {}", command.get_name());
    let path = path.trim_start();
    let command = command.mut_subcommands(|subcommand| limit_short_help_to_common_options(subcommand, path));
    let Some((_, common_options)) = COMMON_OPTIONS.iter().find(|(name, _)| *name == path) else { return command };
    debug_assert!(
        common_options
            .iter()
            .all(|(name, _)| command.get_arguments().any(|argument| argument.get_long() == Some(name))),
        "`{path}` lacks one of its common options"
    );
    command
        .mut_args(|argument| shorten_or_hide_option_help(argument, common_options))
        .after_help("`--help` lists all options.")
}

fn shorten_or_hide_option_help(argument: Arg, common_options: &[OptionHelp]) -> Arg {
    let Some(name) = argument.get_long() else { return argument };
    let Some((order, (_, line))) = common_options.iter().enumerate().find(|(_, (common, _))| *common == name) else {
        return argument.hide_short_help(true);
    };
    let takes_values = argument.get_action().takes_values();
    let argument = argument.help(*line).help_heading(None).display_order(order).hide_env(true);
    argument.hide_default_value(takes_values).hide_possible_values(takes_values)
}
