//! The note of a run that passes only because no ruleset is named.

use std::collections::{BTreeMap, BTreeSet};

use super::RunReport;
use super::gate::Gate;
use super::page::counted;
use crate::policy::{Action, RulesetSource};
use crate::rules::{Finding, Ruleset};

impl RunReport {
    /// Explains the findings that pass only because no ruleset is named; under `--fail-on deny`, one note for each ruleset.
    pub(crate) fn explain_unnamed_ruleset(&self, gate: Gate) -> Vec<String> {
        if gate != Gate::Action(Action::Deny) {
            return Vec::from_iter(self.explain_advisory(gate));
        }
        let mut passed: BTreeMap<(Ruleset, RulesetSource), Vec<&Finding>> = BTreeMap::new();
        for found in self.counted() {
            let Some(newer) = self.newer_action(found) else { continue };
            let finding = found.finding();
            // A RedisPolicy without a ruleset does the same in a cluster.
            let may_differ = !newer.is_pinned && newer.source != RulesetSource::Policy;
            if may_differ && newer.action == Action::Deny {
                passed.entry((newer.ruleset, newer.source)).or_default().push(finding);
            }
        }
        let notes = passed.iter().map(|((ruleset, source), findings)| write_note(*ruleset, *source, findings));
        notes.chain(self.explain_denials_in_files()).collect()
    }

    /// Names the rules whose findings fail the run although the webhook lets them pass.
    fn explain_denials_in_files(&self) -> Option<String> {
        let raised = self.counted().filter(|found| found.gate_action() > found.action());
        let rules: BTreeSet<&str> = raised.map(|found| found.finding().rule.as_str()).collect();
        let rules = Vec::from_iter(rules).join(", ");
        (!rules.is_empty())
            .then(|| format!("the policy denies {rules}, so that counts although the webhook would let it pass"))
    }

    /// Names the rules whose findings alone would have failed the run.
    fn explain_advisory(&self, gate: Gate) -> Option<String> {
        let mut rules = BTreeSet::new();
        let mut ruleset = Ruleset::FIRST;
        for found in self.counted().filter(|found| gate.fails(found.finding().severity, found.gate_action())) {
            ruleset = ruleset.max(found.weighed.fail_adjustments.ruleset_to_count?);
            rules.insert(found.finding().rule.as_str());
        }
        let rules = Vec::from_iter(rules).join(", ");
        (!rules.is_empty())
            .then(|| format!("findings of {rules} fail no run until you name ruleset {ruleset} (docs/rulesets.md)"))
    }
}

fn write_note(ruleset: Ruleset, source: RulesetSource, findings: &[&Finding]) -> String {
    let rules: BTreeSet<&str> = findings.iter().map(|finding| finding.rule.as_str()).collect();
    let rules = Vec::from_iter(rules).join(", ");
    let chart = if ruleset <= Ruleset::CHART { ", as the Helm chart installs it," } else { "" };
    let remedy = if source == RulesetSource::Flag {
        format!("add `--ruleset {ruleset}`")
    } else {
        format!("add a RedisPolicy for the remaining workloads with `ruleset: \"{ruleset}\"`")
    };
    format!(
        "no ruleset is named, so this run lets {} pass that a webhook with ruleset {ruleset}{chart} would deny: {rules}. \
         To agree with it, {remedy} (docs/rulesets.md)",
        counted(findings.len(), "finding")
    )
}
