//! The notes for a run that passes only because the user has not selected a ruleset.

use std::collections::{BTreeMap, BTreeSet};

use super::RunReport;
use super::gate::Gate;
use super::page::format_count_with_noun;
use crate::policy::{Action, RulesetSource};
use crate::rules::{Finding, Ruleset};

impl RunReport {
    /// Returns notes on the findings that pass only because no ruleset is selected. Under `--fail-on deny` there is one
    /// note for each ruleset.
    pub(crate) fn explain_passes_due_to_unset_ruleset(&self, gate: Gate) -> Vec<String> {
        if gate != Gate::Action(Action::Deny) {
            return Vec::from_iter(self.explain_findings_that_need_ruleset_to_fail(gate));
        }
        let mut passed: BTreeMap<(Ruleset, RulesetSource), Vec<&Finding>> = BTreeMap::new();
        for checked in self.unsuppressed_findings() {
            let Some(newer) = self.find_stricter_action_of_newer_ruleset(checked) else { continue };
            let finding = checked.finding();
            // If a RedisPolicy omits the ruleset, the webhook in a cluster lets the finding pass too, so no note is
            // needed.
            let may_differ = !newer.is_pinned && newer.source != RulesetSource::Policy;
            if may_differ && newer.action == Action::Deny {
                passed.entry((newer.ruleset, newer.source)).or_default().push(finding);
            }
        }
        let notes =
            passed.iter().map(|((ruleset, source), findings)| format_unset_ruleset_note(*ruleset, *source, findings));
        notes.chain(self.explain_failures_that_webhook_would_admit()).collect()
    }

    /// Returns a note that lists the rules whose findings fail the run although the webhook would admit them.
    fn explain_failures_that_webhook_would_admit(&self) -> Option<String> {
        let raised =
            self.unsuppressed_findings().filter(|checked| checked.action_for_fail_on() > checked.webhook_action());
        let rules: BTreeSet<&str> = raised.map(|checked| checked.finding().rule.as_str()).collect();
        let rules = Vec::from_iter(rules).join(", ");
        (!rules.is_empty())
            .then(|| format!("the policy denies {rules}, so that counts although the webhook would let it pass"))
    }

    /// Returns a note that lists the rules whose findings would fail the run if a ruleset were selected; `None` if
    /// there are none, or if another finding fails the run anyway.
    fn explain_findings_that_need_ruleset_to_fail(&self, gate: Gate) -> Option<String> {
        let mut rules = BTreeSet::new();
        for checked in self
            .unsuppressed_findings()
            .filter(|checked| gate.fails(checked.finding().severity, checked.action_for_fail_on()))
        {
            // A finding that needs no newer ruleset fails the run anyway.
            checked.detailed.fail_adjustments.ruleset_to_count?;
            rules.insert(checked.finding().rule.as_str());
        }
        let rules = Vec::from_iter(rules).join(", ");
        let newest = Ruleset::CURRENT;
        (!rules.is_empty())
            .then(|| format!("findings of {rules} fail no run yet; name ruleset {newest} (docs/rulesets.md)"))
    }
}

fn format_unset_ruleset_note(ruleset: Ruleset, source: RulesetSource, findings: &[&Finding]) -> String {
    let rules: BTreeSet<&str> = findings.iter().map(|finding| finding.rule.as_str()).collect();
    let rules = Vec::from_iter(rules).join(", ");
    let chart = if ruleset <= Ruleset::HELM_CHART_DEFAULT { ", as the Helm chart installs it," } else { "" };
    let advice = if source == RulesetSource::Flag {
        "name your webhook's ruleset with `--ruleset`"
    } else {
        "add a RedisPolicy for the remaining workloads with your webhook's `ruleset`"
    };
    format!(
        "no ruleset is named, so this run lets {} pass that a webhook with ruleset {ruleset}{chart} would deny: {rules}. \
         To agree with it, {advice}; the newest is {} (docs/rulesets.md)",
        format_count_with_noun(findings.len(), "finding"),
        Ruleset::CURRENT
    )
}
