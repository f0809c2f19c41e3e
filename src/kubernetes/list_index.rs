//! The index of one list, which answers a [`Search`].

use std::collections::HashMap;
use std::ops::Deref;
use std::sync::Arc;

use serde_json::Value;

use super::clients::NamedClient;
use super::fields::{array_at, text_at};
use super::json;
use super::search::{
    Alternatives, Key, POD_NAME, Search, TEMPLATE_LABELS, hash_fixed_label, hash_required_label, is_plain, read_labels,
    read_selector,
};
use super::shared_list::SharedList;

/// The positions of a list's objects, by what searches ask of them.
pub(crate) struct ListIndex {
    /// The hash of a key with the position of an object, sorted.
    entries: Vec<(u64, usize)>,
    /// The objects that every search finds, such as those that select all Pods.
    always: Vec<usize>,
    count: usize,
}

impl ListIndex {
    pub(crate) fn new(objects: impl IntoIterator<Item = impl Deref<Target = Value>>) -> Self {
        let mut index = Self { entries: Vec::new(), always: Vec::new(), count: 0 };
        let mut selectors: Vec<(usize, Vec<Alternatives>)> = Vec::new();
        for object in objects {
            selectors.extend(read_selector_of_object(&object).map(|conditions| (index.count, conditions)));
            selectors.extend(read_selector_without_role(&object).map(|conditions| (index.count, conditions)));
            index.add_object(&object);
        }
        let mut uses: HashMap<u64, usize> = HashMap::new();
        for key in selectors.iter().flat_map(|(_, conditions)| conditions).flatten() {
            *uses.entry(*key).or_default() += 1;
        }
        // A selector is filed under its rarest condition alone, so that a label which all share costs nothing.
        for (position, conditions) in selectors {
            match conditions.into_iter().min_by_key(|keys| keys.iter().filter_map(|key| uses.get(key)).min().copied()) {
                Some(keys) => index.entries.extend(keys.into_iter().map(|key| (key, position))),
                None => index.always.push(position),
            }
        }
        index.entries.sort_unstable();
        index
    }

    /// Returns at least those objects of `list` that `search` wants, in the list's order.
    pub(crate) fn search<'a>(list: &'a SharedList, search: &Search) -> Vec<&'a Arc<Value>> {
        let index = list.index(|objects| Self::new(objects.iter().map(|object| &**object)));
        index.find(search).into_iter().filter_map(|position| list.objects().get(position)).collect()
    }

    /// Returns the positions of the objects that meet the rarest condition of `search`, in ascending order.
    pub(crate) fn find(&self, search: &Search) -> Vec<usize> {
        let rarest =
            search.0.iter().min_by_key(|keys| keys.iter().map(|key| self.filed_under(*key).len()).sum::<usize>());
        let Some(keys) = rarest else { return (0..self.count).collect() };
        let mut positions = self.always.clone();
        positions.extend(keys.iter().flat_map(|key| self.filed_under(*key)).map(|(_, position)| *position));
        positions.sort_unstable();
        positions.dedup();
        positions
    }

    fn filed_under(&self, wanted: u64) -> &[(u64, usize)] {
        let start = self.entries.partition_point(|(key, _)| *key < wanted);
        let end = self.entries.partition_point(|(key, _)| *key <= wanted);
        self.entries.get(start..end).unwrap_or_default()
    }

    fn add_object(&mut self, object: &Value) {
        self.add_name(text_at(object, "/metadata/name"));
        self.add_name(text_at(object, "/spec/serviceSpec/name"));
        self.add_name(text_at(object, "/spec/source/persistentVolumeClaimName"));
        for pointer in ["/spec/clusterIP", "/spec/scaleTargetRef/name", "/spec/targetRef/name"] {
            self.add_key(&Key::Text(text_at(object, pointer)));
        }
        for owner in array_at(object, "/metadata/ownerReferences") {
            self.add_key(&Key::OwnedBy(text_at(owner, "/name")));
        }
        for container in array_at(object, "/spec/template/spec/containers") {
            for port in array_at(container, "/ports") {
                self.add_key(&Key::Text(text_at(port, "/name")));
            }
        }
        match text_at(object, "/kind") {
            "Service" => self.add_service(object),
            "CronJob" => self.add_cron_job(object),
            _ if json::at(object, TEMPLATE_LABELS).is_some() => self.add_labels(object, TEMPLATE_LABELS),
            _ => self.add_labels(object, "/metadata/labels"),
        }
        self.count += 1;
    }

    fn add_service(&mut self, service: &Value) {
        self.add_labels(service, "/spec/selector");
        for beginning in service["spec"]["selector"][POD_NAME].as_str().into_iter().flat_map(list_beginnings) {
            self.add_key(&Key::SelectsPod(beginning));
        }
    }

    fn add_cron_job(&mut self, object: &Value) {
        let job = NamedClient::from_workload_or_stub_object(object).client;
        for claim in &job.claims {
            self.add_name(claim);
        }
        // A job that names no host may back up any server.
        if job.is_backup && job.mentions.is_empty() {
            self.always.push(self.count);
        }
    }

    fn add_name(&mut self, name: &str) {
        self.add_key(&Key::Text(name));
        for beginning in list_beginnings(name) {
            self.add_key(&Key::Beginning(beginning));
        }
    }

    fn add_labels(&mut self, object: &Value, pointer: &str) {
        for (key, value) in json::at(object, pointer).and_then(Value::as_object).into_iter().flatten() {
            let Some(value) = value.as_str() else { continue };
            self.add_key(&Key::Has(key, value));
            if !is_plain(value) {
                self.always.push(self.count);
            }
        }
    }

    fn add_key(&mut self, key: &Key) {
        self.entries.push((key.id(), self.count));
    }
}

fn list_beginnings(name: &str) -> impl Iterator<Item = &[u8]> {
    (0..=name.len()).filter_map(move |length| name.as_bytes().get(..length))
}

/// Returns the conditions of an object's selector; `None` if the object selects nothing.
fn read_selector_of_object(object: &Value) -> Option<Vec<Alternatives>> {
    let spec = &object["spec"];
    match text_at(object, "/kind") {
        "Service" => Some(read_labels(Some(spec["selector"].as_object()?), hash_required_label)),
        "NetworkPolicy" => Some(read_selector(&spec["podSelector"], hash_required_label)),
        "PodDisruptionBudget" => Some(read_selector(&spec["selector"], hash_required_label)),
        "PodMonitor" | "ServiceMonitor" => {
            let mut conditions = read_selector(&spec["selector"], hash_required_label);
            let namespaces: Vec<&str> = match array_at(spec, "/namespaceSelector/matchNames") {
                _ if spec["namespaceSelector"]["any"] == true => return Some(conditions),
                [] => vec![text_at(object, "/metadata/namespace")],
                // A workload without a namespace may be installed in any.
                names => names.iter().filter_map(Value::as_str).chain([""]).collect(),
            };
            conditions.push(namespaces.into_iter().map(|namespace| Key::Watches(namespace).id()).collect());
            Some(conditions)
        }
        _ => None,
    }
}

/// Returns the other conditions of a Service that selects a role; `None` for any other object.
fn read_selector_without_role(object: &Value) -> Option<Vec<Alternatives>> {
    let selector = object["spec"]["selector"].as_object().filter(|_| object["kind"] == "Service")?;
    let conditions = read_labels(Some(selector), hash_fixed_label);
    (1..selector.len()).contains(&conditions.len()).then_some(conditions)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::POD_INDEX;

    fn labels(number: usize) -> Value {
        json!({"app": "redis", "instance": format!("r{number}")})
    }

    /// Indexes 100 objects that share a label, followed by objects with the specs in `more`.
    fn index(kind: &str, spec: impl Fn(Value) -> Value, more: &[Value]) -> ListIndex {
        let specs = (0..100).map(|number| spec(labels(number))).chain(more.iter().cloned());
        let objects: Vec<Value> = specs
            .enumerate()
            .map(|(number, spec)| {
                json!({"kind": kind, "metadata": {"name": format!("r{number}-svc"), "namespace": "shop"}, "spec": spec})
            })
            .collect();
        ListIndex::new(&objects)
    }

    fn selecting(number: usize) -> Search {
        Search::selecting("shop", labels(number).as_object())
    }

    #[test]
    fn finds_only_the_services_of_one_workload() {
        let selectors = [json!({"app": "redis"}), json!({POD_NAME: "r7-0"}), json!({POD_INDEX: "0"}), Value::Null];
        let more = selectors.map(|selector| json!({"selector": selector, "clusterIP": "10.0.0.1"}));
        let services = index("Service", |labels| json!({"selector": labels}), &more);
        assert_eq!(services.find(&selecting(7)), [7, 100, 102]);
        assert_eq!(services.find(&selecting(7).or_pod_of("r7")), [7, 100, 101, 102]);
        assert_eq!(services.find(&Search::named_after("r1")), [1, 102]);
        assert_eq!(services.find(&Search::named_after("")).len(), 104);
        assert_eq!(services.find(&Search::stating(["10.0.0.1"])), [100, 101, 102, 103]);
    }

    #[test]
    fn finds_a_service_whose_rarest_label_is_a_role() {
        let more = [7, 8].map(|number| {
            json!({"selector": {"app": "redis", "instance": format!("r{number}"), format!("role-{number}"): "master"}})
        });
        let services = index("Service", |labels| json!({"selector": labels}), &more);
        assert_eq!(services.find(&selecting(7)), [7]);
        assert_eq!(services.find(&Search::selecting_with_role(labels(7).as_object())), [100]);
    }

    #[test]
    fn keeps_each_selector_that_may_match() {
        let expression = |operator: &str| {
            let expression = json!({"key": "instance", "operator": operator, "values": ["r7", "r8"]});
            json!({"podSelector": {"matchExpressions": [expression]}})
        };
        let more = [json!({}), expression("NotIn"), expression("In")];
        let policies = index("NetworkPolicy", |labels| json!({"podSelector": {"matchLabels": labels}}), &more);
        assert_eq!(policies.find(&selecting(8)), [8, 100, 101, 102]);
        assert_eq!(policies.find(&selecting(9)), [9, 100, 101]);
    }

    #[test]
    fn tells_equal_monitors_apart_by_their_namespace() {
        let spec = json!({"selector": {"matchLabels": labels(1)}});
        let monitor = |name: &str| json!({"kind": "PodMonitor", "metadata": {"namespace": name}, "spec": spec});
        assert_eq!(ListIndex::new(&["wiki", "shop", "blog"].map(monitor)).find(&selecting(1)), [1]);
    }

    #[test]
    fn finds_the_revisions_of_one_owner() {
        let revision = |owner: &str| json!({"metadata": {"name": "cart", "ownerReferences": [{"name": owner}]}});
        assert_eq!(ListIndex::new(&["cart", "wiki", "cart"].map(revision)).find(&Search::owned_by("cart")), [0, 2]);
    }

    #[test]
    fn a_workload_with_a_placeholder_may_have_any_label() {
        let spec = |labels: Value| json!({"template": {"metadata": {"labels": labels}}});
        let workloads = index("Deployment", spec, &[spec(json!({"instance": "${NAME}"}))]);
        assert_eq!(workloads.find(&Search::having(labels(7).as_object().unwrap())), [7, 100]);
        assert_eq!(workloads.find(&Search::selected_by(&json!({"matchLabels": labels(7)}))), [7, 100]);
    }
}
