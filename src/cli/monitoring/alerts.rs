//! `plimsoll generate alerts`: the alerting rules as a `PrometheusRule` or a rule file.

use clap::{Args, ValueEnum};
use serde_json::{Map, Value, json};

use super::alert_rules::build_server_alert_rules;
use super::promql::{LabelMatcher, add_label_matchers};
use super::thresholds::Thresholds;
use crate::cli::failure::CliError;
use crate::kubernetes::{MAX_LABEL_BYTES, array_at, is_dns_label, is_dns_subdomain, text_at};

/// The alerting rules for Plimsoll's webhook. The Helm chart installs the same file.
const WEBHOOK_ALERTS: &str = include_str!("../../../deploy/chart/files/alerts.yaml");
/// The label matcher with which `WEBHOOK_ALERTS` selects the webhook's replicas.
const WEBHOOK_MATCHER: &str = r#"job="plimsoll""#;

/// The options of `generate alerts`.
#[derive(Debug, Args)]
pub(crate) struct AlertsCommand {
    /// Print the alerts for Plimsoll's own webhook instead. They select job="plimsoll", unless --match is given.
    #[arg(long, conflicts_with = "Thresholds")]
    webhook: bool,
    /// The form of the output.
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = Format::PrometheusRule)]
    output: Format,
    /// The name of the rule group, and of the object.
    #[arg(long, value_name = "NAME", default_value = "plimsoll-redis", value_parser = parse_object_name)]
    #[arg(default_value_if("webhook", "true", "plimsoll-webhook"))]
    name: String,
    /// The namespace of the object. It does not limit the servers: use --match for that.
    #[arg(short, long, value_name = "NAMESPACE", value_parser = parse_namespace)]
    namespace: Option<String>,
    /// A label of the object, for the ruleSelector of your Prometheus; may be repeated.
    #[arg(long = "label", value_name = "KEY=VALUE", value_parser = parse_label)]
    labels: Vec<(String, String)>,
    /// Alert only on targets that match, such as namespace=shop or 'job=~cache-.*'; may be repeated.
    #[arg(long = "match", value_name = "MATCHER")]
    matchers: Vec<LabelMatcher>,
    #[command(flatten)]
    thresholds: Thresholds,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    /// An object for the Prometheus Operator.
    PrometheusRule,
    /// A rule file for Prometheus itself.
    Rules,
}

impl AlertsCommand {
    /// Returns the alerts as a `PrometheusRule` object or as a Prometheus rule file, according to `--output`.
    pub(crate) fn build_rules_document(&self) -> Result<Value, CliError> {
        let matchers = self.matchers.iter().map(LabelMatcher::to_string).collect::<Vec<_>>().join(", ");
        let rules = if self.webhook { build_webhook_alerts(&matchers)? } else { self.build_server_alerts(&matchers) };
        let groups = json!({"groups": [{"name": self.name, "rules": rules}]});
        if self.output == Format::PrometheusRule {
            return Ok(json!({
                "apiVersion": "monitoring.coreos.com/v1",
                "kind": "PrometheusRule",
                "metadata": self.build_object_metadata(),
                "spec": groups,
            }));
        }
        if self.namespace.is_some() || !self.labels.is_empty() {
            let message = "a rule file has no metadata for --namespace or --label; to select servers, use --match";
            return Err(CliError::Usage(message.to_owned()));
        }
        Ok(groups)
    }

    fn build_object_metadata(&self) -> Value {
        let mut metadata = Map::new();
        metadata.insert("name".to_owned(), json!(self.name));
        if let Some(namespace) = &self.namespace {
            metadata.insert("namespace".to_owned(), json!(namespace));
        }
        if !self.labels.is_empty() {
            metadata.insert("labels".to_owned(), self.labels.iter().cloned().collect());
        }
        metadata.into()
    }

    fn build_server_alerts(&self, label_matchers: &str) -> Vec<Value> {
        let mut rules = Vec::new();
        for rule in build_server_alert_rules(&self.thresholds, &self.matchers) {
            rules.push(json!({
                "alert": rule.name,
                "expr": add_label_matchers(&rule.expression, label_matchers),
                "for": rule.for_duration,
                "labels": {"severity": rule.severity},
                "annotations": {"summary": rule.summary, "description": rule.description},
            }));
        }
        rules
    }
}

fn build_webhook_alerts(label_matchers: &str) -> Result<Vec<Value>, CliError> {
    let file: Value = serde_saphyr::from_str(WEBHOOK_ALERTS).map_err(|error| CliError::Run(error.to_string()))?;
    let mut rules = array_at(&file, "/groups/0/rules").to_vec();
    if !label_matchers.is_empty() {
        for rule in &mut rules {
            rule["expr"] = text_at(rule, "/expr").replace(WEBHOOK_MATCHER, label_matchers).into();
        }
    }
    Ok(rules)
}

/// An object name, a namespace or a label that the API server would reject.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum MetadataError {
    #[error("write a Kubernetes name: lower-case letters, digits and hyphens")]
    Name,
    #[error("write a Kubernetes label as KEY=VALUE, such as release=kube-prometheus-stack")]
    Label,
}

fn parse_object_name(text: &str) -> Result<String, MetadataError> {
    if is_dns_subdomain(text) { Ok(text.to_owned()) } else { Err(MetadataError::Name) }
}

fn parse_namespace(text: &str) -> Result<String, MetadataError> {
    if is_dns_label(text) { Ok(text.to_owned()) } else { Err(MetadataError::Name) }
}

fn parse_label(text: &str) -> Result<(String, String), MetadataError> {
    let (key, value) = text.split_once('=').ok_or(MetadataError::Label)?;
    let is_key = match key.split_once('/') {
        Some((prefix, name)) => is_dns_subdomain(prefix) && is_valid_label_name_or_value(name),
        None => is_valid_label_name_or_value(key),
    };
    if is_key && (value.is_empty() || is_valid_label_name_or_value(value)) {
        Ok((key.to_owned(), value.to_owned()))
    } else {
        Err(MetadataError::Label)
    }
}

/// Returns true for a valid label value, or the name part of a label key.
fn is_valid_label_name_or_value(text: &str) -> bool {
    const INNER: [char; 3] = ['-', '_', '.'];
    (1..=MAX_LABEL_BYTES).contains(&text.len())
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || INNER.contains(&letter))
        && text.trim_matches(INNER) == text
}
