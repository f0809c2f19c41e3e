//! Converts a workload's owned values to Helm values, if the chart can express them exactly. The chart then renders the
//! same Pod template, so no Pod restarts.

use serde_json::{Map, Value, json};

use super::takeover::extract_owned_lines;
use crate::kubernetes::{Pointer, array_at};
use crate::patch::container_path;
use crate::redis::{Passwords, may_hold_password};
use crate::workload::find_values_section;

/// The container fields that a chart copies whole from its values, each with the name of its Helm value.
const HELM_VALUE_NAMES: [(&str, &str); 4] = [
    ("resources", "resources"),
    ("livenessProbe", "customLivenessProbe"),
    ("readinessProbe", "customReadinessProbe"),
    ("startupProbe", "customStartupProbe"),
];

/// The Helm values that reproduce a workload's owned values.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ChartValues {
    /// The Helm values, grouped by the section that configures each container, such as `replica`.
    pub(crate) values: Value,
    /// The owned fields that are not given as Helm values, as pairs of container name and field name.
    pub(crate) left: Vec<(String, String)>,
}

/// Returns a workload's owned values as Helm values; `None` if nothing is owned or the chart is unknown.
#[must_use]
pub(crate) fn chart_values(object: &Value) -> Option<ChartValues> {
    let owned_patch = extract_owned_lines(object)?;
    let mut helm_values = ChartValues { values: json!({}), left: Vec::new() };
    for field in ["containers", "initContainers"] {
        for container in array_at(&owned_patch, &format!("/spec/template/spec/{field}")) {
            let Some(fields) = container.as_object().filter(|fields| fields.len() > 1) else { continue };
            let name = container["name"].as_str().unwrap_or_default();
            let section = find_values_section(object, name)?;
            helm_values.add_container_fields(
                section,
                &container_path::find_container_pointer(object, name)?,
                object,
                fields,
            );
        }
    }
    Some(helm_values)
}

impl ChartValues {
    /// Adds the `fields` of the container at `at` to the Helm values under `helm_values_section`, with their values from `object`.
    /// A field that has no Helm value or contains a secret is listed in `left` instead.
    fn add_container_fields(
        &mut self,
        helm_values_section: &str,
        at: &Pointer,
        object: &Value,
        fields: &Map<String, Value>,
    ) {
        for field in fields.keys().filter(|field| *field != "name") {
            let value = at.key(field).find(object).unwrap_or(&Value::Null);
            let has_no_secret = !may_hold_password(&Passwords::default(), &json!({field: value}));
            match HELM_VALUE_NAMES
                .iter()
                .find(|(container_field, _)| container_field == field)
                .filter(|_| has_no_secret)
            {
                Some((_, name)) => self.values[helm_values_section][name] = value.clone(),
                None => self.left.push((fields["name"].as_str().unwrap_or_default().to_owned(), field.clone())),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stateful_set(labels: &Value) -> Value {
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
        let object = stateful_set(labels);
        chart_values(&object)
    }

    #[test]
    fn whole_fields_go_into_the_values_section_of_their_container() {
        let labels = json!({"helm.sh/chart": "redis-23.1.1", "app.kubernetes.io/component": "node"});
        let helm_values = values(&labels).unwrap();
        let expected = json!({"replica": {
            "resources": {"requests": {"memory": "1Gi"}, "limits": {"memory": "1Gi"}},
            "customReadinessProbe": {"timeoutSeconds": 6, "tcpSocket": {"port": 6379}},
        }});
        assert_eq!(helm_values.values, expected);
        assert_eq!(helm_values.left, [("redis".to_owned(), "args".to_owned())]);
    }

    #[test]
    fn unknown_chart_gives_no_values() {
        for chart in ["redis-ha-4.33", "redis", "other-1.0"] {
            assert_eq!(
                values(&json!({"helm.sh/chart": chart, "app.kubernetes.io/component": "node"})),
                None,
                "{chart}"
            );
        }
    }
}
