//! Builds the RBAC roles that `plimsoll generate rbac` prints. They allow exactly the requests that an audit makes.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::kubernetes::{Kind, KindRole};

/// The name of the ClusterRole for a one-off audit.
const AUDIT_ROLE_NAME: &str = "plimsoll-audit";
/// The name of the ClusterRole and the Role for the continuous audit.
const CONTINUOUS_AUDIT_ROLE_NAME: &str = "plimsoll-continuous-audit";

/// Returns the kinds that an audit lists: all known kinds except revisions, which are many and large, and matter only
/// after a crash.
pub(super) fn list_audited_kinds() -> impl Iterator<Item = &'static Kind> {
    Kind::all().iter().filter(|kind| kind.role != KindRole::Revision)
}

/// Returns the RBAC verbs needed to read a kind. ConfigMaps also need `get`, because a few are fetched by name.
fn rbac_verbs_to_read_kind(kind: &Kind) -> &'static [&'static str] {
    if kind.name == "ConfigMap" { &["get", "list"] } else { &["list"] }
}

/// The RBAC rules of a role: the resources for each pair of verbs and API group.
type RbacRules = BTreeMap<(&'static [&'static str], &'static str), Vec<&'static str>>;

/// The optional permissions that the audit's role gets only on request.
#[derive(Clone, Copy)]
pub(crate) struct OptionalPermissions {
    /// True to allow port-forwarding to Pods, through which running Redis servers are queried.
    pub(crate) live: bool,
    pub(crate) logs: bool,
}

/// Builds the ClusterRole for a one-off audit of all namespaces.
pub(crate) fn build_audit_cluster_role(OptionalPermissions { live, logs }: OptionalPermissions) -> Value {
    let mut rules = RbacRules::new();
    for kind in Kind::all() {
        rules.entry((rbac_verbs_to_read_kind(kind), kind.group())).or_default().push(kind.plural);
    }
    rules.entry((&["list"], "")).or_default().extend([Kind::NODE.plural, Kind::EVENT.plural]);
    let webhooks = &Kind::MUTATING_WEBHOOKS;
    rules.entry((&["list"], webhooks.group())).or_default().push(webhooks.plural);
    if live {
        allow_port_forward(&mut rules);
    }
    if logs {
        rules.insert((&["get"], ""), vec!["pods/log"]);
    }
    build_cluster_role(&json!({"name": AUDIT_ROLE_NAME, "labels": {"app.kubernetes.io/name": "plimsoll"}}), rules)
}

/// Builds the continuous audit's ClusterRole, for reading objects and writing reports, and the Role for its Lease.
pub(crate) fn build_continuous_audit_roles(allows_port_forward: bool) -> [Value; 2] {
    let mut rules = RbacRules::new();
    for kind in list_audited_kinds().chain([&Kind::MUTATING_WEBHOOKS]) {
        let verbs: &[&str] = if kind.name == "ConfigMap" { &["get", "list", "watch"] } else { &["list", "watch"] };
        rules.entry((verbs, kind.group())).or_default().push(kind.plural);
    }
    for kind in [Kind::REPORT, Kind::POLICY_REPORT] {
        rules.insert((&["create", "delete", "list", "patch", "watch"], kind.group()), vec![kind.plural]);
    }
    rules.insert((&["list"], ""), vec![Kind::EVENT.plural]);
    rules.insert((&["create"], "events.k8s.io"), vec!["events"]);
    if allows_port_forward {
        allow_port_forward(&mut rules);
    }
    let leases = RbacRules::from([((&["create", "get", "update"] as &[&str], "coordination.k8s.io"), vec!["leases"])]);
    let labels = json!({"app.kubernetes.io/name": "plimsoll-audit"});
    let mut lease_role = build_cluster_role(
        &json!({"name": CONTINUOUS_AUDIT_ROLE_NAME, "namespace": "plimsoll-system", "labels": labels.clone()}),
        leases,
    );
    lease_role["kind"] = json!("Role");
    [build_cluster_role(&json!({"name": CONTINUOUS_AUDIT_ROLE_NAME, "labels": labels}), rules), lease_role]
}

fn allow_port_forward(rules: &mut RbacRules) {
    // Older API servers require `get` to upgrade the connection, and newer ones require `create` too.
    rules.insert((&["create", "get"], ""), vec!["pods/portforward"]);
}

fn build_cluster_role(metadata: &Value, rules: RbacRules) -> Value {
    let mut written = Vec::with_capacity(rules.len());
    for ((verbs, group), resources) in rules {
        written.push(json!({"apiGroups": [group], "resources": resources, "verbs": verbs}));
    }
    json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": metadata, "rules": written,
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Lists each permission of the roles as the role's kind, API group, resource and verb.
    fn rights<'a>(roles: impl IntoIterator<Item = &'a Value>) -> BTreeSet<[String; 4]> {
        let mut rights = BTreeSet::new();
        for role in roles {
            let texts = |value: &Value| -> Vec<String> {
                value.as_array().unwrap().iter().map(|text| text.as_str().unwrap().to_owned()).collect()
            };
            for rule in role["rules"].as_array().unwrap() {
                for (resource, verb) in texts(&rule["resources"])
                    .iter()
                    .flat_map(|resource| texts(&rule["verbs"]).into_iter().map(move |verb| (resource.clone(), verb)))
                {
                    let kind = role["kind"].as_str().unwrap().to_owned();
                    rights.insert([kind, texts(&rule["apiGroups"]).concat(), resource, verb]);
                }
            }
        }
        rights
    }

    #[test]
    fn shipped_roles_match_the_generated_roles() {
        let shipped = include_str!("../../deploy/audit/rbac.yaml");
        let shipped: Vec<Value> = serde_saphyr::from_multiple(shipped).unwrap();
        let roles = shipped.iter().filter(|object| object["rules"].is_array());
        let differing = &rights(roles) ^ &rights(&build_continuous_audit_roles(false));
        assert!(differing.is_empty(), "deploy/audit/rbac.yaml and `generate rbac --watch` differ in {differing:?}");
    }
}
