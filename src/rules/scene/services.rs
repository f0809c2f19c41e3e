//! The Services that select a workload's Pods.

use serde_json::{Map, Value};

use super::lists::Scene;
use crate::kubernetes::{Kind, json};

impl<'a> Scene<'a> {
    /// Returns the Services that are known to select the Pods. At admission that is the governing Service at most.
    pub(crate) fn services(&self) -> &[&'a Value] {
        self.services.get_or_init(|| {
            let labels = self.pod_labels();
            let Some(listed) = self.list(&Kind::SERVICE) else {
                return self
                    .governing_service()
                    .filter(|service| service_selects(service, labels))
                    .into_iter()
                    .collect();
            };
            listed.iter().map(|service| &**service).filter(|service| service_selects(service, labels)).collect()
        })
    }

    /// Returns the Service that a StatefulSet names in `serviceName`.
    pub(crate) fn governing_service(&self) -> Option<&'a Value> {
        let service = self.workload().governing.as_ref()?.service.value()?;
        self.inventory().object(&service.object).found()
    }
}

/// Returns true if a Service selects Pods with these labels. One without a selector selects none.
pub(crate) fn service_selects(service: &Value, labels: Option<&Map<String, Value>>) -> bool {
    let selector = json::at(service, "/spec/selector").and_then(Value::as_object);
    let (Some(selector), Some(labels)) = (selector, labels) else { return false };
    !selector.is_empty() && selector.iter().all(|(key, value)| json::get(labels, key) == Some(value))
}
