//! Determines which namespaces' requests reach the webhook, as the API server does from each `namespaceSelector`.

use serde_json::{Map, Value};

use super::api::matching::Labels;
use super::enforce_label::{MODE_LABEL, OFF};
use super::set::Policies;
use crate::kubernetes::{array_at, selector_matches_labels, text_at};

/// The namespaces that the selectors in `deploy/manifests/webhooks.yaml` exclude.
const EXCLUDED_NAMESPACES: [&str; 2] = ["kube-system", "plimsoll-system"];
/// The suffix of the names of Plimsoll's webhooks.
const WEBHOOK_NAME_SUFFIX: &str = ".plimsoll.dev";

/// The namespace selectors of Plimsoll's webhooks. The default value behaves like the shipped manifests.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct WebhookNamespaceSelectors {
    /// The `namespaceSelector` of each Plimsoll webhook in the cluster; empty if there are none, or they can't be read.
    selectors: Vec<Value>,
}

impl WebhookNamespaceSelectors {
    /// Reads the selectors of Plimsoll's webhooks in these `MutatingWebhookConfigurations`.
    pub(crate) fn from_webhook_configurations<'a>(webhook_configurations: impl Iterator<Item = &'a Value>) -> Self {
        let mut selectors = Vec::new();
        for webhook in list_plimsoll_webhooks(webhook_configurations) {
            let selector = webhook.get("namespaceSelector").cloned().unwrap_or_else(|| Value::Object(Map::new()));
            if !selectors.contains(&selector) {
                selectors.push(selector);
            }
        }
        Self { selectors }
    }

    /// Returns the reason why the webhook is never called for a namespace; `None` if it is called.
    pub(crate) fn explain_why_webhook_skips_namespace(
        &self,
        policies: &Policies,
        namespace: &str,
    ) -> Option<&'static str> {
        let labels = policies.labels_of_namespace(namespace);
        let is_off = labels.is_some_and(|labels| labels.get(MODE_LABEL).is_some_and(|mode| mode == OFF));
        let is_reached = match labels {
            Some(labels) if !self.selectors.is_empty() => self.any_selector_matches(labels),
            _ => !is_off && !EXCLUDED_NAMESPACES.contains(&namespace),
        };
        match (is_reached, is_off) {
            (true, _) => None,
            (false, true) => Some("it is labelled plimsoll.dev/mode=off"),
            (false, false) => Some("the webhook's namespaceSelector excludes it"),
        }
    }

    fn any_selector_matches(&self, labels: &Labels) -> bool {
        let labels: Map<String, Value> =
            labels.iter().map(|(key, value)| (key.clone(), value.as_str().into())).collect();
        self.selectors.iter().any(|selector| selector_matches_labels(Some(selector), Some(&labels)))
    }
}

/// Lists Plimsoll's webhooks in these `MutatingWebhookConfigurations`.
pub(super) fn list_plimsoll_webhooks<'a>(
    webhook_configurations: impl Iterator<Item = &'a Value>,
) -> impl Iterator<Item = &'a Value> {
    let webhooks = webhook_configurations.flat_map(|configuration| array_at(configuration, "/webhooks"));
    webhooks.filter(|webhook| text_at(webhook, "/name").ends_with(WEBHOOK_NAME_SUFFIX))
}
