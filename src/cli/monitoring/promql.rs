//! The `PromQL` expressions that the alerts and the dashboard share, and the label matchers that restrict them.

use std::fmt;
use std::str::FromStr;

use serde_json::Value;

/// Used memory as a share of maxmemory, counted as Redis counts it for eviction. A server without a maxmemory yields no
/// series, rather than infinity.
pub(super) const MEMORY_RATIO: &str =
    "(redis_memory_used_bytes - redis_mem_not_counted_for_eviction_bytes) / (redis_memory_max_bytes > 0)";

/// Bytes that each online replica has not acknowledged, as its master reports them.
pub(super) const LAG_BYTES: &str = "redis_master_repl_offset - on(namespace, job, instance) group_right() \
    redis_connected_slave_offset_bytes{slave_state=\"online\"}";

/// Seconds since each online replica's last acknowledgement. The exporter has no `redis_replication_lag`.
pub(super) const LAG_SECONDS: &str = "redis_connected_slave_lag_seconds{slave_state=\"online\"}";

/// Adds the comma-separated label `matchers` to each Redis exporter metric (`redis_*` and `up`) in `expression`.
pub(super) fn add_label_matchers(expression: &str, matchers: &str) -> String {
    if matchers.is_empty() {
        return expression.to_owned();
    }
    let mut narrowed = String::new();
    let mut rest = expression;
    while !rest.is_empty() {
        let (name, after) = rest.split_at(rest.find(|letter| !is_identifier_char(letter)).unwrap_or(rest.len()));
        let (gap, next) = after.split_at(after.find(is_identifier_char).unwrap_or(after.len()));
        if !name.starts_with("redis_") && name != "up" {
            narrowed.extend([name, gap]);
        } else if let Some(inside) = gap.strip_prefix('{') {
            narrowed.extend([name, "{", matchers, ", ", inside]);
        } else {
            narrowed.extend([name, "{", matchers, "}", gap]);
        }
        rest = next;
    }
    narrowed
}

fn is_identifier_char(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

/// A Prometheus label matcher, such as `namespace="shop"`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LabelMatcher {
    label: String,
    operator: &'static str,
    value: String,
}

/// The error for a string that is not a valid Prometheus label matcher.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum MatcherError {
    #[error("write one label, one of = != =~ !~ and a value, such as namespace=shop; repeat the option for more")]
    Form,
    #[error("`{0}` is not a regular expression")]
    Pattern(String),
}

impl LabelMatcher {
    pub(super) fn is_for_namespace_label(&self) -> bool {
        self.label == "namespace"
    }
}

impl FromStr for LabelMatcher {
    type Err = MatcherError;

    fn from_str(text: &str) -> Result<Self, MatcherError> {
        let (label, rest) = text.split_at(text.find(|letter| !is_identifier_char(letter)).ok_or(MatcherError::Form)?);
        if label.is_empty() || label.starts_with("__") || label.starts_with(|letter: char| letter.is_ascii_digit()) {
            return Err(MatcherError::Form);
        }
        let operator = ["=~", "!~", "!=", "="].into_iter().find(|operator| rest.starts_with(operator));
        let operator = operator.ok_or(MatcherError::Form)?;
        let value = rest.trim_start_matches(operator);
        let value = value.strip_prefix('"').and_then(|value| value.strip_suffix('"')).unwrap_or(value);
        let is_pattern = operator.ends_with('~');
        // `a=b,c=d` is rejected: it would parse as one matcher that selects no series, and so silence every alert.
        if value.contains('"') || (value.contains(',') && value.contains(['=', '~'])) {
            return Err(MatcherError::Form);
        }
        if is_pattern && regex::Regex::new(value).is_err() {
            return Err(MatcherError::Pattern(value.to_owned()));
        }
        Ok(Self { label: label.to_owned(), operator, value: value.to_owned() })
    }
}

impl fmt::Display for LabelMatcher {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The escapes of a JSON string are valid in PromQL.
        write!(formatter, "{}{}{}", self.label, self.operator, Value::from(self.value.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn narrows_only_the_metrics_of_the_exporter() {
        let expression = r#"up == 0 and rate(redis_errors_total{err="OOM"}[5m]) > kube_x or redis_master_link_up"#;
        let narrowed = r#"up{a="b"} == 0 and rate(redis_errors_total{a="b", err="OOM"}[5m]) > kube_x or redis_master_link_up{a="b"}"#;
        assert_eq!(add_label_matchers(expression, r#"a="b""#), narrowed);
        assert_eq!(add_label_matchers(expression, ""), expression);
    }

    #[test]
    fn quotes_and_escapes_the_value_of_a_matcher() {
        for (text, written) in [
            ("namespace=shop", r#"namespace="shop""#),
            (r#"namespace!="shop""#, r#"namespace!="shop""#),
            (r"job=~redis-\d{1,2}", r#"job=~"redis-\\d{1,2}""#),
            ("team=", r#"team="""#),
        ] {
            assert_eq!(text.parse::<LabelMatcher>().unwrap().to_string(), written);
        }
    }

    #[test]
    fn refuses_malformed_matchers() {
        for text in ["", "shop", "=shop", "1a=b", "__name__=up", "a.b=c", "a=b,c=d", r#"a="b",c="d""#, "a=~(", "ü=a"] {
            assert!(text.parse::<LabelMatcher>().is_err(), "{text}");
        }
    }
}
