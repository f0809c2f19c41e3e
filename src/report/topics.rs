//! The pages of `plimsoll explain` on profiles and rulesets. Their lists of rules come from the rules themselves.

use std::fmt::Display;

use crate::policy::{Action, Policies, Target};
use crate::rules::{self, Severity};

const PROFILES: [(&str, &str); 5] = [
    (
        "bounded",
        "The default. It gives each new server a memory limit and a maxmemory, with room for a save under heavy writes: a \
         limit of 1Gi gets 481mb. It refuses only a server that can't work or can't be bounded, and a governing Service with \
         a cluster IP where Pods' names are used. It never refuses a server that is created again over its own claim.",
    ),
    (
        "baseline",
        "It fixes what is safe to fix, refuses only what can't work, and warns of other risks. It admits servers without a limit. A limit of 1Gi \
         gets a maxmemory of 768mb.",
    ),
    (
        "production",
        "For data that must survive. It also refuses serious risks that it can't fix. A limit of 1Gi gets a maxmemory of 768mb.",
    ),
    (
        "cache",
        "For data that may be lost. It adds an eviction policy, and gives running servers a maxmemory at their next \
         rollout. A limit of 1Gi gets a maxmemory of 768mb.",
    ),
    (
        "resilient",
        "Like production, with room for a save under heavy writes and for slow readers. That costs memory: where the \
         server saves, a limit of 1Gi gets a maxmemory of 481mb.",
    ),
];

const ABOUT_PROFILES: &str = "A profile says which findings are fixed, refused or only reported. Choose one with \
    `--profile`, or with `profile` in plimsoll.toml or the chart's values (docs/policies.md).";

const ABOUT_RULESETS: &str = "## Rulesets\n\
    Without a pin, the newest ruleset applies. A pin keeps rules that are newer than it from refusing a workload or \
    failing a run. Set it with `--ruleset`, or with `ruleset` in plimsoll.toml, the chart's values or a policy. \
    A number below 0.11 acts as 0.11.\n\n\
    An upgrade restarts no Redis and refuses no unchanged one. It may refuse a new workload, so run \
    `plimsoll audit -A` with the new binary first.\n\n\
    `fix -` needs the number of the newest ruleset on its command line, because a change of its output \
    restarts servers (docs/rulesets.md).";

/// A Markdown page of `plimsoll explain` about profiles or rulesets.
pub(crate) struct ExplainPage(pub(super) String);

impl ExplainPage {
    pub(crate) fn for_all_profiles() -> Self {
        let mut parts = vec![format!("## Profiles\n{ABOUT_PROFILES} `plimsoll explain NAME` lists the rules of one.")];
        for (name, summary) in PROFILES {
            parts.push(format!("## {name}\n{summary}"));
        }
        Self(parts.join("\n\n"))
    }

    /// Returns the page of the profile `name`. `policies` is that profile.
    pub(crate) fn for_profile(name: &str, policies: &Policies) -> Self {
        let summary = PROFILES.iter().find(|(profile, _)| *profile == name).map_or("", |(_, summary)| summary);
        let policy = policies.of(&Target::namespace(""));
        let mut fixed = Vec::new();
        let mut refused = Vec::new();
        for rule in rules::all() {
            let responses = Severity::ALL.map(|severity| policy.action(rule.id, severity));
            if responses.iter().any(|(action, _)| *action == Action::Mutate) {
                fixed.push(rule.id);
            }
            if responses.iter().any(|(_, otherwise)| *otherwise == Action::Deny) {
                refused.push(rule.id);
            }
        }
        Self(format!(
            "## Profile {name}\n{summary}\n\n{ABOUT_PROFILES}\n\n\
             ## Fixed where that is safe\n{}\n\n## May be refused\n{}",
            fixed.join(", "),
            refused.join(", ")
        ))
    }

    pub(crate) fn for_rulesets(newest: impl Display) -> Self {
        Self(format!("{ABOUT_RULESETS}\n\nThe newest ruleset is {newest}."))
    }
}
