//! The pages of `plimsoll explain` on profiles and rulesets. Their lists of rules come from the rules themselves.

use crate::policy::{Action, Policies, Target};
use crate::rules::{self, Ruleset, Severity};

const PROFILES: [(&str, &str); 5] = [
    (
        "baseline",
        "The default. It fixes what is safe to fix, refuses only what can't work, and warns of other risks. A limit of 1Gi \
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
    (
        "bounded",
        "For a first installation, and the choice of `init`. It has the values and findings of resilient, but refuses only a \
         server that can't work or can't be bounded, and a governing Service with a cluster IP where Pods' names are used. \
         It never refuses a server that is created again over its own claim.",
    ),
];

const ABOUT_PROFILES: &str = "A profile says which findings are fixed, refused or only reported. Choose one with \
    `--profile`, or with `profile` in plimsoll.toml or the chart's values (docs/policies.md).";

const RULESETS: [(Ruleset, &str); Ruleset::AFTER_FIRST.len() + 1] = [
    (Ruleset::FIRST, "The first rules. They are enforced even if you name no ruleset."),
    (Ruleset::V0_2, "It adds rules on security, networks and failover, and is the default of the Helm chart."),
    (Ruleset::V0_3, "It adds fixes for snapshots and output buffers. A Redis that can't be judged fails the run."),
    (
        Ruleset::V0_4,
        "Findings and fixes follow each server's purpose: cache, queue or store. Only files that are deployed are \
         checked, policies inherit the installed settings, and findings are printed briefly.",
    ),
    (
        Ruleset::V0_6,
        "A ConfigMap that would break its server is refused. The profile resilient only warns of your own maxmemory up to \
         75% of the limit. There is no ruleset 0.5.",
    ),
    (
        Ruleset::V0_7,
        "A new server is bounded or refused in whatever order its objects come, if the profile demands a maxmemory. A \
         harmful ConfigMap no longer passes as an old problem.",
    ),
    (
        Ruleset::V0_8,
        "`adopt` also bounds a running server that has no memory limit. A replacement Pod keeps its maxmemory, and the \
         next rollout adds the limit.",
    ),
    (
        Ruleset::V0_9,
        "A rollback to a limit that can't hold the data is refused. Terraform's kubernetes_manifest is refused with the \
         lines to write, instead of being patched.",
    ),
    (
        Ruleset::V0_11,
        "An update that leaves no place for a server's maxmemory is refused. So is a server whose configuration file is \
         proved missing. `adopt` bounds the servers of operators, whose Pods get a maxmemory for their start.",
    ),
];

const ABOUT_RULESETS: &str = "A ruleset keeps an upgrade from refusing or changing your workloads: a new rule is enforced \
    once you name its ruleset or a later one. Name it with `--ruleset`, or with `ruleset` in plimsoll.toml, the chart's values \
    or a policy.\n\nThere are two exceptions. A policy without a ruleset enforces the rules that it names, and the profiles \
    bounded and resilient limit output buffers under any ruleset (docs/rulesets.md).";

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

    /// Returns the page of the profile `name`. `policies` is that profile, loaded under the newest ruleset.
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
            "## Profile {name}\n{summary}\n\n{ABOUT_PROFILES} These lists are for ruleset {}.\n\n\
             ## Fixed where that is safe\n{}\n\n## May be refused\n{}",
            Ruleset::CURRENT,
            fixed.join(", "),
            refused.join(", ")
        ))
    }

    pub(crate) fn for_all_rulesets() -> Self {
        let newest = Ruleset::CURRENT;
        let mut parts = vec![format!(
            "## Rulesets\n{ABOUT_RULESETS}\n\nA new project should use {newest}. `plimsoll explain {newest}` lists the rules that it adds."
        )];
        for (ruleset, summary) in RULESETS {
            parts.push(format!("## {ruleset}\n{summary}"));
        }
        Self(parts.join("\n\n"))
    }

    /// Returns the page of a ruleset; `None` if this version of Plimsoll does not have that ruleset.
    pub(crate) fn for_ruleset(ruleset: Ruleset) -> Option<Self> {
        let (_, summary) = RULESETS.iter().find(|(known, _)| *known == ruleset)?;
        let added: Vec<&str> = rules::all().iter().filter(|rule| rule.since == ruleset.0).map(|rule| rule.id).collect();
        let added = if added.is_empty() { "None.".to_owned() } else { added.join(", ") };
        Some(Self(format!("## Ruleset {ruleset}\n{summary}\n\n{ABOUT_RULESETS}\n\n## Rules that it adds\n{added}")))
    }
}
