//! Finds the memory requests that a Pod exposes through the downward API, since a startup may depend on their values.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::kubernetes::{array_at, json, text_at};

/// Returns the names of the containers whose memory request a `resourceFieldRef` exposes, in an environment variable of
/// any container or in a volume.
pub(crate) fn find_containers_with_memory_request_in_downward_api(template: &Value) -> BTreeSet<&str> {
    let mut readers: Vec<(&Value, &str)> = Vec::new();
    for container in ["/spec/containers", "/spec/initContainers"].into_iter().flat_map(|at| array_at(template, at)) {
        let variables =
            array_at(container, "/env").iter().filter_map(|entry| json::at(entry, "/valueFrom/resourceFieldRef"));
        readers.extend(variables.map(|fields| (fields, text_at(container, "/name"))));
    }
    for volume in array_at(template, "/spec/volumes") {
        let projected =
            array_at(volume, "/projected/sources").iter().flat_map(|source| array_at(source, "/downwardAPI/items"));
        let items = array_at(volume, "/downwardAPI/items").iter().chain(projected);
        readers.extend(items.filter_map(|item| json::at(item, "/resourceFieldRef")).map(|fields| (fields, "")));
    }
    let mut container_names = BTreeSet::new();
    for (fields, declaring_container) in
        readers.into_iter().filter(|(fields, _)| text_at(fields, "/resource") == "requests.memory")
    {
        let named = text_at(fields, "/containerName");
        container_names.insert(if named.is_empty() { declaring_container } else { named });
    }
    container_names
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn finds_requests_exposed_by_variables_and_volumes() {
        let field = |resource: &str, container: &str| {
            let mut field = json!({"resource": resource});
            if !container.is_empty() {
                field["containerName"] = json!(container);
            }
            field
        };
        let variable =
            |field: &Value| json!({"env": [{"name": "M", "valueFrom": {"resourceFieldRef": field}}], "name": "a"});
        let pod =
            |containers: &Value, volumes: &Value| json!({"spec": {"initContainers": containers, "volumes": volumes}});
        let read = |pod: &Value| {
            find_containers_with_memory_request_in_downward_api(pod).into_iter().map(str::to_owned).collect::<Vec<_>>()
        };
        assert_eq!(read(&pod(&json!([variable(&field("requests.memory", ""))]), &json!([]))), ["a"]);
        assert_eq!(read(&pod(&json!([variable(&field("requests.memory", "b"))]), &json!([]))), ["b"]);
        assert_eq!(read(&pod(&json!([variable(&field("limits.memory", ""))]), &json!([]))), [""; 0]);
        let items = json!({"items": [{"path": "m", "resourceFieldRef": field("requests.memory", "c")}]});
        assert_eq!(read(&pod(&json!([]), &json!([{"downwardAPI": items}]))), ["c"]);
        assert_eq!(read(&pod(&json!([]), &json!([{"projected": {"sources": [{"downwardAPI": items}]}}]))), ["c"]);
    }
}
