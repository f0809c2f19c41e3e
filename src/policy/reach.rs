//! The namespaces whose requests reach the webhook. The API server decides that, by the `namespaceSelector` of each webhook.

use serde_json::{Map, Value};

use super::api::matching::Labels;
use super::set::Policies;
use crate::kubernetes::{list, selects, text};

/// The label that switches the webhook off for a namespace.
const OFF_SWITCH: (&str, &str) = ("plimsoll.dev/mode", "off");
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
        for webhook in configurations.flat_map(|configuration| list(configuration, "/webhooks")) {
            let selector = webhook.get("namespaceSelector").cloned().unwrap_or_else(|| Value::Object(Map::new()));
            if text(webhook, "/name").ends_with(DOMAIN) && !selectors.contains(&selector) {
                selectors.push(selector);
            }
        }
        Self { selectors }
    }

    /// Returns why the webhook is never called for a namespace; `None` if it is called.
    pub(crate) fn why_excluded(&self, policies: &Policies, namespace: &str) -> Option<&'static str> {
        let labels = policies.labels_of_namespace(namespace);
        let is_off = labels.is_some_and(|labels| labels.get(OFF_SWITCH.0).is_some_and(|mode| mode == OFF_SWITCH.1));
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
