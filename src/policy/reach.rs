//! The namespaces whose requests reach the webhook. The API server decides that, by the `namespaceSelector` of each webhook.

use serde_json::{Map, Value};

use super::api::matching::Labels;
use super::enforce_label::{MODE_LABEL, OFF};
use super::set::Policies;
use crate::kubernetes::{list, selects, text};

/// The namespaces that `deploy/manifests/webhooks.yaml` leaves out.
const LEFT_OUT: [&str; 2] = ["kube-system", "plimsoll-system"];
/// The end of the names of Plimsoll's webhooks.
const DOMAIN: &str = ".plimsoll.dev";

/// The namespace selectors of the webhook. The default is those of the shipped manifests.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Reach {
    /// Those that a cluster has registered; empty if it has none, or they can't be read.
    selectors: Vec<Value>,
}

impl Reach {
    /// Reads the selectors of Plimsoll's webhooks in these `MutatingWebhookConfigurations`.
    pub(crate) fn read<'a>(configurations: impl Iterator<Item = &'a Value>) -> Self {
        let mut selectors = Vec::new();
        for webhook in own_webhooks(configurations) {
            let selector = webhook.get("namespaceSelector").cloned().unwrap_or_else(|| Value::Object(Map::new()));
            if !selectors.contains(&selector) {
                selectors.push(selector);
            }
        }
        Self { selectors }
    }

    /// Returns why the webhook is never called for a namespace; `None` if it is called.
    pub(crate) fn why_excluded(&self, policies: &Policies, namespace: &str) -> Option<&'static str> {
        let labels = policies.labels_of_namespace(namespace);
        let is_off = labels.is_some_and(|labels| labels.get(MODE_LABEL).is_some_and(|mode| mode == OFF));
        let is_reached = match labels {
            Some(labels) if !self.selectors.is_empty() => self.selects(labels),
            _ => !is_off && !LEFT_OUT.contains(&namespace),
        };
        match (is_reached, is_off) {
            (true, _) => None,
            (false, true) => Some("it is labelled plimsoll.dev/mode=off"),
            (false, false) => Some("the webhook's namespaceSelector excludes it"),
        }
    }

    fn selects(&self, labels: &Labels) -> bool {
        let labels: Map<String, Value> =
            labels.iter().map(|(key, value)| (key.clone(), value.as_str().into())).collect();
        self.selectors.iter().any(|selector| selects(Some(selector), Some(&labels)))
    }
}

/// Lists Plimsoll's webhooks in these configurations.
pub(super) fn own_webhooks<'a>(configurations: impl Iterator<Item = &'a Value>) -> impl Iterator<Item = &'a Value> {
    let webhooks = configurations.flat_map(|configuration| list(configuration, "/webhooks"));
    webhooks.filter(|webhook| text(webhook, "/name").ends_with(DOMAIN))
}
