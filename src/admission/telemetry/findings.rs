//! What a review found, by rule, for the log and the metrics. Never contains text from the object.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;

use crate::cluster::{MAX_SERIES, others_of};
use crate::engine::{FIXED, Verdict};
use crate::kubernetes::is_label;
use crate::policy::Action;

/// The rules that found something, each with what is done about it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct RuleActions(BTreeSet<(String, &'static str)>);

impl RuleActions {
    pub(crate) fn of(verdict: &Verdict) -> Self {
        let mut found = BTreeSet::new();
        for judged in verdict.judged.iter().filter(|judged| judged.suppressed_by.is_none()) {
            found.insert((judged.finding.rule.to_string(), judged.action.name()));
        }
        let fixed = verdict.audit_annotations.get(FIXED).map(String::as_str).unwrap_or_default();
        for rule in fixed.split(',').filter(|rule| !rule.is_empty()) {
            found.insert((rule.to_owned(), Action::Mutate.name()));
        }
        Self(found)
    }

    /// Returns both sets as one.
    pub(crate) fn with(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        self
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// As the log has them: `maxmemory-missing=audit,…`.
    pub(crate) fn to_text(&self) -> String {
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

/// How often rules found something, in a bounded number of series.
#[derive(Debug, Default)]
pub(crate) struct FindingCounts {
    pub(crate) family: Family<FindingLabels, Counter>,
    series: Mutex<BTreeSet<FindingLabels>>,
}

impl FindingCounts {
    pub(crate) fn count(&self, found: &RuleActions, namespace: &str) {
        for (rule, action) in &found.0 {
            let labels = FindingLabels { rule: rule.clone(), action, namespace: namespace.to_owned() };
            self.family.get_or_create(&self.bounded(labels)).inc();
        }
    }

    fn bounded(&self, labels: FindingLabels) -> FindingLabels {
        let mut series = self.series.lock().unwrap_or_else(PoisonError::into_inner);
        if series.contains(&labels) {
            return labels;
        }
        // Whoever reaches the port may name any namespace, and values of labels are written as they are.
        if series.len() < MAX_SERIES && is_label(&labels.namespace) {
            series.insert(labels.clone());
            return labels;
        }
        let (rule, namespace) = others_of(&labels.rule);
        FindingLabels { rule, namespace, ..labels }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(rule: &str) -> RuleActions {
        RuleActions(BTreeSet::from([(rule.to_owned(), "audit")]))
    }

    fn count_of(counts: &FindingCounts, rule: &str, namespace: &str) -> u64 {
        let labels = FindingLabels { rule: rule.to_owned(), action: "audit", namespace: namespace.to_owned() };
        counts.family.get_or_create(&labels).get()
    }

    #[test]
    fn however_many_namespaces_there_are_the_series_are_bounded() {
        let counts = FindingCounts::default();
        for number in 0..MAX_SERIES + 10 {
            counts.count(&found("maxmemory-missing"), &format!("shop-{number}"));
        }
        counts.count(&found("maxmemory-missing"), "shop-0");
        counts.count(&found("custom/mine/a"), "late");
        assert_eq!(count_of(&counts, "maxmemory-missing", "shop-0"), 2, "what was counted apart stays so");
        assert_eq!(count_of(&counts, "maxmemory-missing", "_others"), 10);
        assert_eq!(count_of(&counts, "custom", "_others"), 1);
        assert_eq!(counts.series.lock().unwrap().len(), MAX_SERIES);
    }

    #[test]
    fn only_the_name_of_a_namespace_becomes_a_label() {
        let forged = FindingLabels { rule: "a".to_owned(), action: "warn", namespace: "x\"} 1\nforged".to_owned() };
        assert_eq!(FindingCounts::default().bounded(forged).namespace, "_others");
    }
}
