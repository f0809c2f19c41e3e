//! Keeps nodes in little memory. Most labels of a node equal those of others in its pool, so a node shares the labels
//! of a similar one, and keeps only the differences.
//!
//! In a list, a compact node is two items: `{"sharedLabels": {…}}`, and then the node with `labelChanges` in place of
//! its labels. Each line of that text is `key=value`, or the key of a shared label that the node lacks.

use std::sync::{Arc, Weak};

use serde_json::{Map, Value, json};

use crate::kubernetes::{json, json_member, string_in_map};

/// The most sets of shared labels, because each node is compared with all of them.
const MAX_LABEL_SETS: usize = 32;

/// A node's name, labels, taints, `unschedulable` flag and allocatable memory, as the two items of a list.
pub(crate) type CompactNode = [Arc<Value>; 2];

/// The sets of labels that nodes share. A set is freed with its last node.
#[derive(Debug, Default)]
pub(crate) struct SharedLabels {
    sets: Vec<Weak<Value>>,
}

impl SharedLabels {
    /// Returns the compact form of a Node.
    pub(crate) fn compact(&mut self, node: &Value) -> CompactNode {
        let no_labels = Map::new();
        let labels = node["metadata"]["labels"].as_object().unwrap_or(&no_labels);
        let shared = self.find_or_add_similar_set(labels);
        let mut lines = Vec::new();
        for (key, value) in list_changes(&shared, labels) {
            lines.push(match value {
                Some(value) => format!("{key}={}", value.as_str().unwrap_or_default()),
                None => key.to_owned(),
            });
        }
        let own = json!({
            "metadata": {"name": node["metadata"]["name"], "labelChanges": lines.join("\n")},
            "spec": {"taints": node["spec"]["taints"], "unschedulable": node["spec"]["unschedulable"]},
            "status": {"allocatable": {"memory": node["status"]["allocatable"]["memory"]}},
        });
        [shared, Arc::new(own)]
    }

    fn find_or_add_similar_set(&mut self, labels: &Map<String, Value>) -> Arc<Value> {
        self.sets.retain(|set| set.strong_count() > 0);
        let (mut closest, mut fewest) = (None, usize::MAX);
        for set in self.sets.iter().filter_map(Weak::upgrade) {
            let changes = list_changes(&set, labels).len();
            if changes <= labels.len() / 4 {
                return set;
            }
            if changes < fewest {
                (closest, fewest) = (Some(set), changes);
            }
        }
        if self.sets.len() >= MAX_LABEL_SETS
            && let Some(set) = closest
        {
            return set;
        }
        let set = Arc::new(json!({"sharedLabels": labels}));
        self.sets.push(Arc::downgrade(&set));
        set
    }
}

/// Lists the labels that differ from a shared set, with `None` for one that only the set has.
fn list_changes<'a>(set: &'a Value, labels: &'a Map<String, Value>) -> Vec<(&'a str, Option<&'a Value>)> {
    let shared = &set["sharedLabels"];
    let mut changes = Vec::new();
    for (key, value) in labels {
        if shared.get(key) != Some(value) {
            changes.push((key.as_str(), Some(value)));
        }
    }
    for key in shared.as_object().into_iter().flat_map(Map::keys) {
        if !labels.contains_key(key) {
            changes.push((key.as_str(), None));
        }
    }
    changes
}

/// A node of a list, whether whole or compact.
#[derive(Debug, Clone, Copy)]
pub(super) struct ListedNode<'a> {
    pub(super) object: &'a Value,
    shared_labels: Option<&'a Value>,
}

impl<'a> ListedNode<'a> {
    /// Returns the next node of a list.
    pub(super) fn take_next(items: &mut impl Iterator<Item = &'a Value>) -> Option<Self> {
        let first = items.next()?;
        let shared_labels = json_member(first, "sharedLabels");
        let object = if shared_labels.is_some() { items.next()? } else { first };
        Some(Self { object, shared_labels })
    }

    pub(super) fn label(self, key: &str) -> Option<&'a str> {
        let Some(shared) = self.shared_labels else { return string_in_map(self.object, "/metadata/labels", key) };
        for line in json::at(self.object, "/metadata/labelChanges")?.as_str()?.lines() {
            match line.split_once('=') {
                Some((changed, value)) if changed == key => return Some(value),
                None if line == key => return None,
                _ => {}
            }
        }
        json_member(shared, key)?.as_str()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::capacity::list_eligible_nodes_largest_first;

    /// Returns a node with 100 labels. Two values and one key are its own, and 30 values are those of its pool.
    fn node(number: usize, pools: usize) -> Value {
        let mut labels = json!({"host": format!("node-{number}"), "serial": number.to_string()});
        labels[format!("disk-{number}")] = json!("");
        for flag in 0..97 {
            let value = if flag < 30 { number % pools } else { 0 };
            labels[format!("feature.node.kubernetes.io/flag-{flag}")] = json!(value.to_string());
        }
        let taints = if number == 7 { json!([{"key": "batch", "effect": "NoSchedule"}]) } else { json!([]) };
        json!({
            "metadata": {"name": format!("node-{number}"), "labels": labels},
            "spec": {"taints": taints, "unschedulable": number == 8},
            "status": {"allocatable": {"memory": format!("{}Gi", 1 + number % 5)}},
        })
    }

    fn list_eligible<'a>(spec: &Value, nodes: impl Iterator<Item = &'a Value>) -> String {
        format!("{:?}", list_eligible_nodes_largest_first(&json!({"spec": spec}), nodes))
    }

    #[test]
    fn compact_nodes_are_selected_as_whole_ones_are() {
        for pools in [3, MAX_LABEL_SETS + 5] {
            let mut whole: Vec<Value> = (0..50).map(|number| node(number, pools)).collect();
            whole.push(json!({"metadata": {"name": "bare"}, "status": {"allocatable": {"memory": "1Gi"}}}));
            let mut shared = SharedLabels::default();
            let compact: Vec<Arc<Value>> = whole.iter().flat_map(|node| shared.compact(node)).collect();
            assert!(shared.sets.len() <= MAX_LABEL_SETS);
            for key in ["host", "serial", "disk-0", "disk-40", "disk", "feature.node.kubernetes.io/flag-1"] {
                for operator in ["In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt"] {
                    let rule = json!({"key": key, "operator": operator, "values": ["2", "", "node-0", "node-41"]});
                    let terms = json!({"nodeSelectorTerms": [{"matchExpressions": [rule]}]});
                    let affinity = json!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}});
                    for spec in [json!({"affinity": affinity}), json!({"nodeSelector": {key: "2"}})] {
                        let found = list_eligible(&spec, compact.iter().map(|item| &**item));
                        assert_eq!(found, list_eligible(&spec, whole.iter()), "{spec}");
                    }
                }
            }
        }
    }

    #[test]
    fn the_nodes_of_a_pool_share_one_set_until_they_are_gone() {
        let mut shared = SharedLabels::default();
        let nodes: Vec<CompactNode> = (0..60).map(|number| shared.compact(&node(number, 3))).collect();
        assert_eq!(shared.sets.len(), 3);
        assert!(nodes.iter().all(|[_, own]| own.to_string().len() < 300));
        assert_eq!(shared.compact(&node(5, 3)), nodes[5], "a new list can keep the old node");
        drop(nodes);
        shared.compact(&node(0, 3));
        assert_eq!(shared.sets.len(), 1);
    }
}
