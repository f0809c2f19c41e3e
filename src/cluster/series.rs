//! Limits the number of series in a metric that counts findings, because a cluster can have any number of namespaces
//! and rules.

/// The maximum number of rule and namespace pairs that get their own time series in a metric. Further findings are
/// counted under the labels from [`overflow_series_rule_and_namespace_labels`].
pub(crate) const MAX_SERIES: usize = 2000;

/// Returns the labels `rule` and `namespace` for a finding that gets no series of its own. The namespace label is
/// `_others`, which is not a valid name of a namespace.
pub(crate) fn overflow_series_rule_and_namespace_labels(rule_id: &str) -> (String, String) {
    let rule_id = if rule_id.contains('/') { "custom" } else { rule_id };
    (rule_id.to_owned(), "_others".to_owned())
}
