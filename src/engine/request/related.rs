//! The workloads that an object under review belongs to: those that read a ConfigMap, are governed or exposed by a Service or
//! mount a claim, and the controllers of a Pod.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::kind::RequestKind;
use crate::engine::verdict::Request;
use crate::kubernetes::{
    Inventory, Kind, Layered, Lookup, ObjectRef, Seen, controller, is_external, json, list, member,
    referenced_deployment,
};
use crate::operators::resource_of;
use crate::rules::{Finding, exposes};
use crate::workload::{Needs, Role, Surroundings, Workload};

/// The memory of the workloads that one review judges, in bytes: a hundred usual ones.
const MAX_BYTES: usize = 2 << 20;

/// A Redis workload that the object under review belongs to.
pub(crate) struct RelatedWorkload {
    /// Its model, with the object as it would be after this request.
    pub(crate) workload: Arc<Workload>,
    /// The workload itself.
    pub(crate) object: Arc<Value>,
}

/// The look-ups of all workloads of a namespace.
pub(crate) fn workload_lookups(namespace: &str) -> impl Iterator<Item = Lookup> {
    Kind::with_template().map(|kind| Lookup::All(kind, namespace.to_owned()))
}

/// The workloads of the namespace that say the name of the object under review, whatever they are; nothing where some
/// could not be seen. Of a namespace's many workloads few do, and only those have to be read.
pub(crate) fn candidates(kind: RequestKind, request: &Request, inventory: &dyn Inventory) -> Option<Vec<Arc<Value>>> {
    let own = ObjectRef::of(&request.object);
    let mut candidates = Vec::new();
    for lookup in workload_lookups(&request.target.namespace) {
        let objects = match inventory.look(&lookup) {
            Seen::Found(objects) => objects,
            Seen::Absent => continue,
            Seen::Unknown(_) => return None,
        };
        for object in objects {
            let says_name = match kind {
                RequestKind::ConfigMap => reads_config_map(object, &own.name),
                RequestKind::Service => {
                    json::at(object, "/spec/serviceName").and_then(Value::as_str) == Some(&own.name)
                        || exposes(&request.object, object)
                }
                // The model names only the first claim of a set, so all are matched by name.
                RequestKind::Claim => Workload::mounts_claim(object, &request.target.name),
                _ => false,
            };
            if says_name {
                candidates.push(Arc::clone(object));
            }
        }
    }
    Some(candidates)
}

/// Whether a Pod template says the name of a ConfigMap where it can mean one: in its volumes, or in what the environment
/// of a container comes from. A namespace may have a thousand of them, so nothing else is looked at.
fn reads_config_map(object: &Value, name: &str) -> bool {
    let Some(spec) = json::at(object, "/spec/template/spec") else { return false };
    let says = |value: &Value, field: &str| member(value, field).is_some_and(|value| json::holds(value, name));
    if list(spec, "/volumes").iter().any(|volume| says(volume, "configMap") || says(volume, "projected")) {
        return true;
    }
    let mut containers = list(spec, "/containers").iter().chain(list(spec, "/initContainers"));
    containers.any(|container| {
        says(container, "envFrom") || list(container, "/env").iter().any(|variable| says(variable, "valueFrom"))
    })
}

/// Those of the candidates that are Redis workloads and have to do with the object under review, and whether some were not
/// read since they take too much, alone or together.
pub(crate) fn related(
    kind: RequestKind,
    request: &Request,
    surroundings: Surroundings,
    candidates: &[Arc<Value>],
) -> (Vec<RelatedWorkload>, bool) {
    let after = Layered::with(surroundings.inventory, Arc::clone(&request.object));
    let after = surroundings.with(&after);
    let own = Lookup::Object(ObjectRef::of(&request.object));
    let (mut related, mut bytes, mut has_unread) = (Vec::new(), 0, false);
    for object in candidates {
        let Some(workload) = after.read_workload(object) else { continue };
        if bytes > MAX_BYTES || workload.is_cut_short {
            return (related, true);
        }
        bytes += workload.size();
        has_unread |= workload.unknown.iter().any(|unknown| unknown.needs == Needs::Budget);
        let is_matched = kind == RequestKind::Claim || is_external_service(request);
        if is_matched || workload.references.contains(&own) || hides_its_start(&workload, &after) {
            related.push(RelatedWorkload { workload, object: Arc::clone(object) });
        }
    }
    (related, has_unread)
}

/// Returns true for a Service with an address outside the cluster. It concerns the workloads that it selects.
pub(crate) fn is_external_service(request: &Request) -> bool {
    request.target.kind == "Service" && is_external(&request.object)
}

/// Names the operators' resources whose Pods a Service under review exposes. Only a resource tells its password.
pub(crate) fn exposed_resources(request: &Request, related: &[RelatedWorkload]) -> BTreeSet<ObjectRef> {
    if request.target.kind != "Service" {
        return BTreeSet::new();
    }
    let exposed = related.iter().filter(|related| exposes(&request.object, &related.object));
    exposed.filter_map(|related| resource_of(&related.object)).collect()
}

/// Returns true if a finding is in a Service that only selects the workload's Pods. Admission sees that by a list alone.
pub(crate) fn is_in_unnamed_service(finding: &Finding, workload: &Workload) -> bool {
    let object = &finding.at.object;
    object.kind == "Service" && workload.governing.as_ref().is_none_or(|governing| governing.name != object.name)
}

/// Whether it takes a look at more objects to know what a workload runs, and so what it reads.
fn hides_its_start(workload: &Workload, inventory: &dyn Inventory) -> bool {
    workload.containers.iter().any(|container| container.role == Role::Unknown)
        && workload.references.iter().any(|lookup| matches!(inventory.look(lookup), Seen::Unknown(_)))
}

/// The workload that a Pod was made from, as far as it is seen: its controller, the controller of that, and the Deployment
/// whose template a Rollout runs.
pub(crate) fn owners(request: &Request, inventory: &dyn Inventory) -> Vec<ObjectRef> {
    let namespace = &request.target.namespace;
    let Some(first) = find_owner(&request.object, namespace) else { return Vec::new() };
    let behind = inventory.object(&first).found().and_then(|object| find_owner(object, namespace));
    let referenced = behind.as_ref().and_then(|owner| referenced_deployment(inventory.object(owner).found()?));
    std::iter::once(first).chain(behind).chain(referenced).collect()
}

fn find_owner(object: &Value, namespace: &str) -> Option<ObjectRef> {
    let mut owner = controller(object).filter(|owner| Kind::of(owner).is_some_and(|kind| kind.template.is_some()))?;
    namespace.clone_into(&mut owner.namespace); // A Pod under review may not name its own yet.
    Some(owner)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::engine::testing::{request, review};
    use crate::engine::verdict::Hook;
    use crate::kubernetes::Snapshot;

    fn set(name: &str, spec: &Value, container: &Value) -> Arc<Value> {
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
    fn a_workload_is_related_by_whatever_names_the_config_map() {
        let plain = json!({"volumes": [{"name": "conf", "configMap": {"name": "ours"}}]});
        let projected =
            json!({"volumes": [{"name": "conf", "projected": {"sources": [{"configMap": {"name": "ours"}}]}}]});
        let key = json!({"env": [{"name": "A", "valueFrom": {"configMapKeyRef": {"name": "ours", "key": "a"}}}]});
        // What it reads is known once its script is seen.
        let scripts = json!({"name": "scripts", "configMap": {"name": "scripts"}});
        let scripted = json!({"volumes": [{"name": "conf", "configMap": {"name": "ours"}}, scripts]});
        let mounts = json!([{"name": "scripts", "mountPath": "/scripts"}, {"name": "conf", "mountPath": "/conf"}]);
        let sets = vec![
            set("volume", &plain, &json!({})),
            set("projected", &projected, &json!({})),
            set("env-from", &json!({}), &json!({"envFrom": [{"configMapRef": {"name": "ours"}}]})),
            set("key", &json!({}), &key),
            set("scripted", &scripted, &json!({"command": ["sh", "/scripts/start.sh"], "volumeMounts": mounts})),
            set("mentions", &json!({}), &json!({"env": [{"name": "A", "value": "ours"}]})),
            set("ours", &json!({}), &json!({})),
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
