//! Summarizes a review's findings by rule, for the log and the metrics. The summary never contains text from the
//! object.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;

use crate::cluster::{MAX_SERIES, overflow_series_rule_and_namespace_labels};
use crate::engine::Verdict;
use crate::kubernetes::is_dns_label;
use crate::policy::Action;

/// The rules that have findings, as pairs of a rule ID and the action taken.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct RuleActions(BTreeSet<(String, &'static str)>);

impl RuleActions {
    pub(crate) fn from_verdict(verdict: &Verdict) -> Self {
        let mut rule_actions = BTreeSet::new();
        for judged in verdict.judged.iter().filter(|judged| judged.suppressed_by.is_none()) {
            rule_actions.insert((judged.finding.rule.to_string(), judged.action.name()));
        }
        for rule in &verdict.fixed {
            rule_actions.insert((rule.to_string(), Action::Mutate.name()));
        }
        Self(rule_actions)
    }

    /// Returns the union of `self` and `other`.
    pub(crate) fn merged_with(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        self
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Formats the pairs for the log, such as `maxmemory-missing=audit,…`.
    pub(crate) fn format_for_log(&self) -> String {
        let pairs: Vec<String> = self.0.iter().map(|(rule, action)| format!("{rule}={action}")).collect();
        pairs.join(",")
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(crate) struct FindingLabels {
    rule: String,
    action: &'static str,
    namespace: String,
}

/// The counters of findings by rule, action and namespace, with a bounded number of time series.
#[derive(Debug, Default)]
pub(crate) struct FindingCounts {
    pub(crate) family: Family<FindingLabels, Counter>,
    series: Mutex<BTreeSet<FindingLabels>>,
}

impl FindingCounts {
    pub(crate) fn count_findings(&self, rule_actions: &RuleActions, namespace: &str) {
        for (rule, action) in &rule_actions.0 {
            let labels = FindingLabels { rule: rule.clone(), action, namespace: namespace.to_owned() };
            self.family.get_or_create(&self.limit_label_cardinality(labels)).inc();
        }
    }

    fn limit_label_cardinality(&self, labels: FindingLabels) -> FindingLabels {
        let mut series = self.series.lock().unwrap_or_else(PoisonError::into_inner);
        if series.contains(&labels) {
            return labels;
        }
        // The namespace is validated because any client of the webhook can forge it, and label values are not escaped.
        if series.len() < MAX_SERIES && is_dns_label(&labels.namespace) {
            series.insert(labels.clone());
            return labels;
        }
        let (rule, namespace) = overflow_series_rule_and_namespace_labels(&labels.rule);
        FindingLabels { rule, namespace, ..labels }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn audited_rule(rule: &str) -> RuleActions {
        RuleActions(BTreeSet::from([(rule.to_owned(), "audit")]))
    }

    fn read_counter(counts: &FindingCounts, rule: &str, namespace: &str) -> u64 {
        let labels = FindingLabels { rule: rule.to_owned(), action: "audit", namespace: namespace.to_owned() };
        counts.family.get_or_create(&labels).get()
    }

    #[test]
    fn bounds_the_number_of_series_for_many_namespaces() {
        let counts = FindingCounts::default();
        for number in 0..MAX_SERIES + 10 {
            counts.count_findings(&audited_rule("maxmemory-missing"), &format!("shop-{number}"));
        }
        counts.count_findings(&audited_rule("maxmemory-missing"), "shop-0");
        counts.count_findings(&audited_rule("custom/mine/a"), "late");
        assert_eq!(read_counter(&counts, "maxmemory-missing", "shop-0"), 2, "what was counted apart stays so");
        assert_eq!(read_counter(&counts, "maxmemory-missing", "_others"), 10);
        assert_eq!(read_counter(&counts, "custom", "_others"), 1);
        assert_eq!(counts.series.lock().unwrap().len(), MAX_SERIES);
    }

    #[test]
    fn an_invalid_namespace_is_counted_under_others() {
        let forged = FindingLabels { rule: "a".to_owned(), action: "warn", namespace: "x\"} 1\nforged".to_owned() };
        assert_eq!(FindingCounts::default().limit_label_cardinality(forged).namespace, "_others");
    }
}
