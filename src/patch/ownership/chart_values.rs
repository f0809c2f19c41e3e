//! A workload's owned values as values of its chart, if the chart can express them exactly. The same Pod template
//! results, so nothing restarts.

use serde_json::{Map, Value, json};

use super::takeover::extract_owned_lines;
use crate::kubernetes::{Pointer, list};
use crate::patch::container_path;
use crate::redis::Redacted;
use crate::workload::Workload;

/// The fields of a container that charts take whole, and by which name.
const VALUES: [(&str, &str); 4] = [
    ("resources", "resources"),
    ("livenessProbe", "customLivenessProbe"),
    ("readinessProbe", "customReadinessProbe"),
    ("startupProbe", "customStartupProbe"),
];

/// Values of a chart.
#[derive(Debug, Clone, PartialEq)]
pub struct ChartValues {
    /// By the parts that speak of a container each.
    pub values: Value,
    /// What no value can say: containers with the name of a field.
    pub left: Vec<(String, String)>,
}

/// A workload's owned values as chart values; `None` if there are none or the chart is unknown.
#[must_use]
pub fn chart_values(workload: &Workload, object: &Value) -> Option<ChartValues> {
    let lines = extract_owned_lines(object)?;
    let mut found = ChartValues { values: json!({}), left: Vec::new() };
    for field in ["containers", "initContainers"] {
        for container in list(&lines, &format!("/spec/template/spec/{field}")) {
            let Some(fields) = container.as_object().filter(|fields| fields.len() > 1) else { continue };
            let name = container["name"].as_str().unwrap_or_default();
            let section = workload.flavour.values_section(object, name)?;
            found.add(section, &container_path::container(object, name)?, object, fields);
        }
    }
    Some(found)
}

impl ChartValues {
    /// Adds the fields of one container, as they are in the object.
    fn add(&mut self, section: &str, at: &Pointer, object: &Value, fields: &Map<String, Value>) {
        for field in fields.keys().filter(|field| *field != "name") {
            let value = at.key(field).find(object).unwrap_or(&Value::Null);
            let is_open = Redacted::object(value).value() == value;
            match VALUES.iter().find(|(of_container, _)| of_container == field).filter(|_| is_open) {
                Some((_, name)) => self.values[section][name] = value.clone(),
                None => self.left.push((fields["name"].as_str().unwrap_or_default().to_owned(), field.clone())),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::Snapshot;

    fn set(labels: &Value) -> Value {
        let mark = json!({"v": 1, "redis/resources.requests.memory": {"set": "1Gi", "was": "256Mi"},
            "redis/readinessProbe.timeoutSeconds": {"set": 6, "was": 2},
            "redis/maxmemory": {"via": "args", "set": "768mb"}});
        let container = json!({"name": "redis", "image": "docker.io/bitnami/redis:7.4", "args": ["--maxmemory", "768mb"],
            "resources": {"requests": {"memory": "1Gi"}, "limits": {"memory": "1Gi"}},
            "readinessProbe": {"timeoutSeconds": 6, "tcpSocket": {"port": 6379}}});
        json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet",
            "metadata": {"name": "cart", "labels": labels, "annotations": {"plimsoll.dev/applied": mark.to_string()}},
            "spec": {"template": {"spec": {"containers": [container]}}},
        })
    }

    fn values(labels: &Value) -> Option<ChartValues> {
        let object = set(labels);
        chart_values(&Workload::read(&object, &Snapshot::new())?, &object)
    }

    #[test]
    fn whole_fields_go_into_the_part_of_their_container() {
        let labels = json!({"helm.sh/chart": "redis-23.1.1", "app.kubernetes.io/component": "node"});
        let found = values(&labels).unwrap();
        let expected = json!({"replica": {
            "resources": {"requests": {"memory": "1Gi"}, "limits": {"memory": "1Gi"}},
            "customReadinessProbe": {"timeoutSeconds": 6, "tcpSocket": {"port": 6379}},
        }});
        assert_eq!(found.values, expected);
        assert_eq!(found.left, [("redis".to_owned(), "args".to_owned())]);
    }

    #[test]
    fn of_a_chart_that_is_not_known_nothing_is_said() {
        for chart in ["redis-ha-4.33", "redis", "other-1.0"] {
            assert_eq!(
                values(&json!({"helm.sh/chart": chart, "app.kubernetes.io/component": "node"})),
                None,
                "{chart}"
            );
        }
    }
}
