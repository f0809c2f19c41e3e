//! The NetworkPolicies that restrict traffic into a workload's Pods.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{Kind, json, list, selects, text};

impl<'a> Scene<'a> {
    /// Returns the NetworkPolicies that isolate the Pods for ingress; `None` if the list is unknown. Their rules add up.
    pub(crate) fn ingress_policies(&self) -> Option<Vec<&'a Value>> {
        let mut policies = Vec::new();
        for policy in self.list(&Kind::NETWORK_POLICY)? {
            let types = list(policy, "/spec/policyTypes");
            let restricts_ingress = types.is_empty() || types.iter().any(|name| name == "Ingress");
            // An omitted podSelector is the empty one, which selects all Pods.
            let selector = json::at(policy, "/spec/podSelector").filter(|selector| !selector.is_null());
            if restricts_ingress && (selector.is_none() || selects(selector, self.pod_labels())) {
                policies.push(&**policy);
            }
        }
        Some(policies)
    }

    /// Returns true if the namespace has any NetworkPolicy.
    pub(crate) fn has_network_policies(&self) -> bool {
        self.list(&Kind::NETWORK_POLICY).is_some_and(|policies| !policies.is_empty())
    }

    /// Returns true if the `ports` of an ingress rule include this TCP port. A rule without `ports` includes all.
    pub(crate) fn covers_port(&self, rule: &Value, port: u16) -> bool {
        let (entries, port) = (list(rule, "/ports"), u64::from(port));
        for entry in entries.iter().filter(|entry| matches!(text(entry, "/protocol"), "" | "TCP")) {
            let is_covered = match &entry["port"] {
                Value::Null => true,
                Value::String(name) => self.port_named(name) == Some(port),
                first => first
                    .as_u64()
                    .is_some_and(|first| (first..=entry["endPort"].as_u64().unwrap_or(first)).contains(&port)),
            };
            if is_covered {
                return true;
            }
        }
        entries.is_empty()
    }
}
