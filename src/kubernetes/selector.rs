//! Evaluates label selectors as the API server does.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};

use super::fields::{array_at, text_at};
use super::json;

/// What has to hold of a label.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
pub(crate) enum SelectorOperator {
    /// It has one of the values.
    In,
    /// It has none of the values, or is not there.
    NotIn,
    /// It is there.
    Exists,
    /// It is not there.
    DoesNotExist,
}

impl SelectorOperator {
    /// Returns true if a label meets the requirement; `label_value` is `None` for a label that is not set.
    pub(crate) fn is_satisfied_by_label_value(
        self,
        label_value: Option<&str>,
        selector_values: &[impl PartialEq<str>],
    ) -> bool {
        let is_listed =
            label_value.is_some_and(|label_value| selector_values.iter().any(|listed| listed == label_value));
        match self {
            Self::In => is_listed,
            Self::NotIn => !is_listed,
            Self::Exists => label_value.is_some(),
            Self::DoesNotExist => label_value.is_none(),
        }
    }
}

/// Returns true if a label selector matches `labels`. An empty selector matches everything, and a missing one nothing.
pub(crate) fn selector_matches_labels(selector: Option<&Value>, labels: Option<&Map<String, Value>>) -> bool {
    let Some(selector) = selector.filter(|selector| selector.is_object()) else { return false };
    let value_of = |key: &str| labels.and_then(|labels| labels.get(key)).and_then(Value::as_str);
    for (key, wanted) in selector.get("matchLabels").and_then(Value::as_object).into_iter().flatten() {
        if value_of(key) != wanted.as_str() {
            return false;
        }
    }
    array_at(selector, "/matchExpressions").iter().all(|expression| {
        let value = value_of(text_at(expression, "/key"));
        SelectorOperator::deserialize(&expression["operator"])
            .is_ok_and(|operator| operator.is_satisfied_by_label_value(value, array_at(expression, "/values")))
    })
}

/// Returns true if a Service selects Pods with these labels. A Service without a selector selects no Pods.
pub(crate) fn service_selects_labels(service: &Value, labels: Option<&Map<String, Value>>) -> bool {
    let selector = json::at(service, "/spec/selector").and_then(Value::as_object);
    let (Some(selector), Some(labels)) = (selector, labels) else { return false };
    !selector.is_empty() && selector.iter().all(|(key, value)| json::get(labels, key) == Some(value))
}

/// Returns a hash of each key-value pair in the label map at a JSON pointer.
pub(crate) fn hash_each_label(object: &Value, json_pointer: &str) -> Box<[u64]> {
    let labels = json::at(object, json_pointer).and_then(Value::as_object).into_iter().flatten();
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    labels.map(|(key, value)| hasher.hash_one((key, value.as_str()))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn matches_labels_as_the_api_server_does() {
        let labels = json!({"app": "cache", "tier": "x"});
        for (selector, expected) in [
            (json!({}), true),
            (json!(null), false),
            (json!({"matchLabels": {"app": "cache"}}), true),
            (json!({"matchLabels": {"app": "cache", "tier": "y"}}), false),
            (json!({"matchExpressions": [{"key": "app", "operator": "In", "values": ["a", "cache"]}]}), true),
            (json!({"matchExpressions": [{"key": "app", "operator": "NotIn", "values": ["cache"]}]}), false),
            (json!({"matchExpressions": [{"key": "other", "operator": "NotIn", "values": ["cache"]}]}), true),
            (json!({"matchExpressions": [{"key": "tier", "operator": "Exists"}]}), true),
            (json!({"matchExpressions": [{"key": "tier", "operator": "DoesNotExist"}]}), false),
            (json!({"matchExpressions": [{"key": "tier", "operator": "Like"}]}), false),
        ] {
            assert_eq!(selector_matches_labels(Some(&selector), labels.as_object()), expected, "{selector}");
        }
    }
}
