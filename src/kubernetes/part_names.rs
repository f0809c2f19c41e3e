//! The names by which the workloads of one Redis installation show that they are its parts.

use serde_json::Value;

use super::fields::text_at;
use super::owner::{find_controller_owner, list_possible_owning_workloads};

const PART_WORDS: [&str; 11] =
    ["master", "primary", "leader", "main", "replica", "slave", "follower", "read", "sentinel", "shard", "node"];

/// Returns true if a workload is named like one part of several, such as `cart-master` or `cart-s2`. A controller's Pod
/// has the answer of its workload.
pub(crate) fn is_named_like_part(object: &Value) -> bool {
    let owner = find_controller_owner(object).filter(|_| text_at(object, "/kind") == "Pod");
    let workload = owner.and_then(|owner| list_possible_owning_workloads(&owner).pop());
    let name = workload.as_ref().map_or(text_at(object, "/metadata/name"), |workload| &workload.name);
    strip_role_suffix(name) != name || name.rsplit_once('-').is_some_and(|(_, last)| looks_like_shard_index(last))
}

/// Returns the part of a name before its first role word: `cart` for `cart-replicas` and for `cart-shard2-a`.
pub(crate) fn strip_role_suffix(name: &str) -> &str {
    for (dash, _) in name.match_indices('-') {
        let (before, rest) = name.split_at(dash);
        let word = rest.split('-').nth(1).unwrap_or_default().trim_end_matches(|letter: char| letter.is_ascii_digit());
        if PART_WORDS.contains(&word.strip_suffix('s').unwrap_or(word)) {
            return before;
        }
    }
    name
}

/// Returns true if the last segment of a name looks like a shard index: `2`, `s2`, `b`.
pub(crate) fn looks_like_shard_index(name_segment: &str) -> bool {
    name_segment.len() == 1 || name_segment.ends_with(|letter: char| letter.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn strips_the_role_suffix_from_a_name() {
        for name in ["cart-db", "cart-db-master", "cart-db-replicas", "cart-db-shard2-a", "cart-db-sentinel"] {
            assert_eq!(strip_role_suffix(name), "cart-db");
        }
        assert_eq!(strip_role_suffix("master-cart"), "master-cart");
    }

    #[test]
    fn a_pod_is_judged_by_the_name_of_its_workload() {
        for (kind, owner, is_part) in [
            ("StatefulSet", "cart", false),
            ("StatefulSet", "cart-master", true),
            ("ReplicaSet", "cart-59f8d7c9", false),
            ("ReplicaSet", "cart-s2-59f8d7c9b", true),
        ] {
            let owners = json!([{"apiVersion": "apps/v1", "kind": kind, "name": owner, "controller": true}]);
            let pod = json!({"kind": "Pod", "metadata": {"name": format!("{owner}-0"), "ownerReferences": owners}});
            assert_eq!(is_named_like_part(&pod), is_part, "{owner}");
        }
    }
}
