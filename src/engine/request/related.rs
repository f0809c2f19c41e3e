//! Finds the workloads that are related to the object under review: the workloads that read a ConfigMap, are governed
//! or exposed by a Service, or mount a claim, and the owners of a Pod.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::kind::RequestKind;
use crate::engine::verdict::Request;
use crate::kubernetes::{
    Inventory, Kind, Layered, Lookup, ObjectRef, Seen, array_at, find_controller_owner,
    find_deployment_of_argo_rollout, is_exposed_outside_cluster, json, json_member,
};
use crate::operators::find_owning_operator_resource;
use crate::rules::{Finding, may_expose_workload_externally};
use crate::workload::{Needs, Role, Surroundings, Workload};

/// The maximum total size of the related models in one review, in bytes. About a hundred typical workloads fit.
const MAX_RELATED_MODEL_BYTES: usize = 2 << 20;

/// A Redis workload that uses the ConfigMap, Service or claim under review.
pub(crate) struct RelatedWorkload {
    /// The workload's model, read as if the request had already been applied.
    pub(crate) workload: Arc<Workload>,
    /// The workload's Kubernetes object.
    pub(crate) object: Arc<Value>,
}

/// Returns the look-ups that list all workloads of a namespace.
pub(crate) fn workload_lookups(namespace: &str) -> impl Iterator<Item = Lookup> {
    Kind::with_template().map(|kind| Lookup::All(kind, namespace.to_owned()))
}

/// Returns the namespace's workloads, Redis or not, that refer to the object under review; `None` if any list is
/// unknown. This cheap filter leaves few workloads whose model has to be read.
pub(crate) fn find_workloads_referring_to_object(
    kind: RequestKind,
    request: &Request,
    inventory: &dyn Inventory,
) -> Option<Vec<Arc<Value>>> {
    let reviewed = ObjectRef::of(&request.object);
    let mut candidates = Vec::new();
    for lookup in workload_lookups(&request.target.namespace) {
        for object in inventory.look(&lookup).listed()? {
            let refers_to_object = match kind {
                RequestKind::ConfigMap => mentions_config_map(object, &reviewed.name),
                RequestKind::Service => {
                    json::at(object, "/spec/serviceName").and_then(Value::as_str) == Some(&reviewed.name)
                        || may_expose_workload_externally(&request.object, object)
                }
                // The model refers only to a StatefulSet's first claim, so claims are matched by name instead.
                RequestKind::Claim => Workload::mounts_claim(object, &request.target.name),
                _ => false,
            };
            if refers_to_object {
                candidates.push(Arc::clone(object));
            }
        }
    }
    Some(candidates)
}

/// Returns true if a Pod template mentions `config_map_name` in a ConfigMap or projected volume, in `envFrom` or in `valueFrom`.
/// No other field is searched, because a namespace may have a thousand workloads.
fn mentions_config_map(object: &Value, config_map_name: &str) -> bool {
    let Some(spec) = json::at(object, "/spec/template/spec") else { return false };
    let mentions_name =
        |value: &Value, field: &str| json_member(value, field).is_some_and(|value| json::holds(value, config_map_name));
    if array_at(spec, "/volumes")
        .iter()
        .any(|volume| mentions_name(volume, "configMap") || mentions_name(volume, "projected"))
    {
        return true;
    }
    let mut containers = array_at(spec, "/containers").iter().chain(array_at(spec, "/initContainers"));
    containers.any(|container| {
        mentions_name(container, "envFrom")
            || array_at(container, "/env").iter().any(|variable| mentions_name(variable, "valueFrom"))
    })
}

/// Returns the `candidates` that run Redis and use the object under review. The flag is true if some were not fully
/// read because they exceed the budget, alone or together.
pub(crate) fn read_related_workloads(
    kind: RequestKind,
    request: &Request,
    surroundings: Surroundings,
    candidates: &[Arc<Value>],
) -> (Vec<RelatedWorkload>, bool) {
    let after = Layered::with(surroundings.inventory, Arc::clone(&request.object));
    let after = surroundings.with(&after);
    let reviewed = Lookup::Object(ObjectRef::of(&request.object));
    let (mut related, mut bytes, mut has_unread) = (Vec::new(), 0, false);
    for object in candidates {
        let Some(workload) = after.read_workload(object) else { continue };
        if bytes > MAX_RELATED_MODEL_BYTES || workload.is_cut_short {
            return (related, true);
        }
        bytes += workload.size();
        has_unread |= workload.unknown.iter().any(|unknown| unknown.needs == Needs::Budget);
        let is_matched = kind == RequestKind::Claim || is_externally_reachable_service(request);
        if is_matched
            || workload.references.contains(&reviewed)
            || needs_lookups_to_identify_containers(&workload, &after)
        {
            related.push(RelatedWorkload { workload, object: Arc::clone(object) });
        }
    }
    (related, has_unread)
}

/// Returns true for a Service that is reachable from outside the cluster. Such a Service affects every workload that it
/// selects.
pub(crate) fn is_externally_reachable_service(request: &Request) -> bool {
    request.target.kind == "Service" && is_exposed_outside_cluster(&request.object)
}

/// Lists the operators' custom resources whose Pods the Service under review exposes. Only the custom resource shows
/// whether a password is set.
pub(crate) fn list_exposed_custom_resources(request: &Request, related: &[RelatedWorkload]) -> BTreeSet<ObjectRef> {
    if request.target.kind != "Service" {
        return BTreeSet::new();
    }
    let exposed = related.iter().filter(|related| may_expose_workload_externally(&request.object, &related.object));
    exposed.filter_map(|related| find_owning_operator_resource(&related.object)).collect()
}

/// Returns true if a finding is located in a Service other than the workload's governing Service. Admission can find
/// such a Service only by listing Services.
pub(crate) fn is_in_non_governing_service(finding: &Finding, workload: &Workload) -> bool {
    let object = &finding.at.object;
    object.kind == "Service" && workload.governing.as_ref().is_none_or(|governing| governing.name != object.name)
}

/// Returns true if more look-ups are needed to know what a container runs, and therefore which objects the workload
/// reads.
fn needs_lookups_to_identify_containers(workload: &Workload, inventory: &dyn Inventory) -> bool {
    workload.containers.iter().any(|container| container.role == Role::Unknown)
        && workload.references.iter().any(|lookup| matches!(inventory.look(lookup), Seen::Unknown(_)))
}

/// Returns the known chain of a Pod's owners: its controller, that controller's owner, and the Deployment whose
/// template an Argo Rollout refers to.
pub(crate) fn list_owner_chain(request: &Request, inventory: &dyn Inventory) -> Vec<ObjectRef> {
    let namespace = &request.target.namespace;
    let Some(first) = find_controlling_workload(&request.object, namespace) else { return Vec::new() };
    let second = inventory.object(&first).found().and_then(|object| find_controlling_workload(object, namespace));
    let referenced =
        second.as_ref().and_then(|owner| find_deployment_of_argo_rollout(inventory.object(owner).found()?));
    std::iter::once(first).chain(second).chain(referenced).collect()
}

fn find_controlling_workload(object: &Value, namespace: &str) -> Option<ObjectRef> {
    let mut owner =
        find_controller_owner(object).filter(|owner| Kind::of(owner).is_some_and(|kind| kind.template.is_some()))?;
    namespace.clone_into(&mut owner.namespace); // A Pod under review may not have a namespace yet.
    Some(owner)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::engine::testing::{request, review};
    use crate::engine::verdict::Hook;
    use crate::kubernetes::Snapshot;

    fn stateful_set(name: &str, spec: &Value, container: &Value) -> Arc<Value> {
        let mut set = json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name, "namespace": "shop"},
            "spec": {"serviceName": "other", "template": {"spec": {"containers": [{
                "name": "redis", "image": "redis:7", "args": ["/conf/redis.conf"],
                "volumeMounts": [{"name": "conf", "mountPath": "/conf"}],
            }]}}},
        });
        let template = &mut set["spec"]["template"]["spec"];
        template["containers"][0].as_object_mut().unwrap().extend(container.as_object().unwrap().clone());
        template["volumes"] = spec["volumes"].clone();
        Arc::new(set)
    }

    #[test]
    fn workload_is_related_by_any_kind_of_config_map_reference() {
        let plain = json!({"volumes": [{"name": "conf", "configMap": {"name": "ours"}}]});
        let projected =
            json!({"volumes": [{"name": "conf", "projected": {"sources": [{"configMap": {"name": "ours"}}]}}]});
        let key = json!({"env": [{"name": "A", "valueFrom": {"configMapKeyRef": {"name": "ours", "key": "a"}}}]});
        // The ConfigMaps that this workload reads are unknown until its script is fetched.
        let scripts = json!({"name": "scripts", "configMap": {"name": "scripts"}});
        let scripted = json!({"volumes": [{"name": "conf", "configMap": {"name": "ours"}}, scripts]});
        let mounts = json!([{"name": "scripts", "mountPath": "/scripts"}, {"name": "conf", "mountPath": "/conf"}]);
        let sets = vec![
            stateful_set("volume", &plain, &json!({})),
            stateful_set("projected", &projected, &json!({})),
            stateful_set("env-from", &json!({}), &json!({"envFrom": [{"configMapRef": {"name": "ours"}}]})),
            stateful_set("key", &json!({}), &key),
            stateful_set(
                "scripted",
                &scripted,
                &json!({"command": ["sh", "/scripts/start.sh"], "volumeMounts": mounts}),
            ),
            stateful_set("mentions", &json!({}), &json!({"env": [{"name": "A", "value": "ours"}]})),
            stateful_set("ours", &json!({}), &json!({})),
        ];
        let mut snapshot = Snapshot::new();
        snapshot.insert_workloads("shop", &Seen::Found(sets));
        let config_map =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "ours", "namespace": "shop"}});
        let request = request(&config_map, None);
        let review = review(Hook::Validate, &request, &snapshot);
        let names: Vec<&str> = review.related.iter().map(|related| related.workload.object.name.as_str()).collect();
        assert_eq!(names, ["volume", "projected", "env-from", "key", "scripted"]);
    }
}
