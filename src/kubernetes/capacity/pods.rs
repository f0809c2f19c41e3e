//! Computes the memory that the API server charges to a quota for an object's Pods, after defaults and LimitRanges are
//! applied. It follows `PodRequests` and `PodUsageFunc` of Kubernetes 1.34.

use serde_json::Value;

use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Quantity, json};

/// The fields of a Pod spec that determine the Pod's resource usage and which quotas count the Pod.
const QUOTA_RELEVANT_FIELDS: [&str; 8] = [
    "activeDeadlineSeconds",
    "affinity",
    "containers",
    "initContainers",
    "overhead",
    "priorityClassName",
    "resources",
    "runtimeClassName",
];

/// Selects which memory amount of a Pod is counted: the requests or the limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestsOrLimits {
    Requests,
    Limits,
}

/// The memory request and limit of a container or a Pod, in bytes; 0 if unset.
#[derive(Debug, Clone, Copy)]
pub(super) struct MemoryRequestAndLimit {
    pub(super) request: u64,
    pub(super) limit: u64,
}

/// The identical Pods that a workload's controller creates, or a single bare Pod.
#[derive(Debug)]
pub(crate) struct WorkloadPods<'a> {
    spec: Option<&'a Value>,
    /// The number of Pods that the workload runs: 0 for a terminated Pod, and 1 for a DaemonSet that has none yet.
    pub(crate) pod_count: u64,
    /// True for a DaemonSet without Pods: it has one Pod per node, and the number of nodes is unknown.
    pub(crate) is_one_per_node: bool,
    defaults: LimitRangeDefaults,
    class: PodPriorityClass<'a>,
    /// The memory overhead of the Pods' `RuntimeClass`, in bytes; `None` if that class is not in the inventory.
    overhead: Option<u64>,
}

/// The `PriorityClass` of a workload's Pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PodPriorityClass<'a> {
    Named(&'a str),
    /// The Pod already exists without a `PriorityClass`, so the cluster's default class will not be added.
    None,
    /// The spec names no `PriorityClass`, and the cluster's default class is unknown.
    Unspecified,
}

/// The defaults that a namespace's LimitRanges give to containers without a request or limit.
#[derive(Debug, Clone, Copy, Default)]
struct LimitRangeDefaults {
    /// The memory request in bytes that a LimitRange gives to a container without one; `None` if there is no default.
    request: Option<u64>,
    /// The memory limit in bytes that a LimitRange gives to a container without one; `None` if there is no default.
    limit: Option<u64>,
    /// True if there is a default for memory or CPU, which takes a Pod out of the `BestEffort` QoS class.
    has_any_default: bool,
}

impl<'a> WorkloadPods<'a> {
    /// Reads the Pods of a workload or bare Pod, applying the LimitRanges and default `PriorityClass` from the
    /// inventory.
    pub(crate) fn from_workload(object: &'a Value, inventory: &'a dyn Inventory) -> Self {
        let name = ObjectRef::of(object);
        let spec = json::at(object, "/spec/template/spec").or_else(|| object.get("spec"));
        // The API server gives a new DaemonSet a status of zeros.
        let scheduled =
            json::at(object, "/status/desiredNumberScheduled").and_then(Value::as_u64).filter(|number| *number > 0);
        let (number, each_node) = match name.kind.as_str() {
            "DaemonSet" => (scheduled.unwrap_or(1), scheduled.is_none()),
            "Pod" if has_pod_terminated(object) => (0, false),
            "Pod" => (1, false),
            _ => (json::at(object, "/spec/replicas").and_then(Value::as_u64).unwrap_or(1), false),
        };
        let written =
            spec.and_then(|spec| find_string_at(spec, "/priorityClassName")).filter(|class| !class.is_empty());
        // Admission writes the default `PriorityClass` into a new Pod, so the class of a stored Pod is final.
        let is_stored = name.kind == "Pod" && json::at(object, "/metadata/uid").is_some();
        let class = match written.or_else(|| find_default_priority_class_name(inventory).filter(|_| !is_stored)) {
            Some(class) => PodPriorityClass::Named(class),
            None if is_stored => PodPriorityClass::None,
            None => PodPriorityClass::Unspecified,
        };
        let defaults = LimitRangeDefaults::for_namespace(&name.namespace, inventory);
        Self { spec, pod_count: number, is_one_per_node: each_node, defaults, class, overhead: None }
            .with_runtime_class_overhead(inventory)
    }

    /// Returns these Pods with the memory overhead of their `RuntimeClass`, looked up in `inventory`.
    pub(crate) fn with_runtime_class_overhead(self, inventory: &dyn Inventory) -> Self {
        let memory = |object, at| json::at(object, at).and_then(parse_quantity_as_bytes).unwrap_or(0);
        let overhead = match self.runtime_class_ref_unless_spec_has_overhead() {
            Some(class) => inventory.object(&class).found().map(|class| memory(class, "/overhead/podFixed/memory")),
            None => Some(self.spec.map_or(0, |spec| memory(spec, "/overhead/memory"))),
        };
        Self { overhead, ..self }
    }

    /// Returns the `RuntimeClass` whose overhead the API server adds to each Pod; `None` if the spec names none or
    /// already has an overhead.
    pub(crate) fn runtime_class_ref_unless_spec_has_overhead(&self) -> Option<ObjectRef> {
        let spec = self.spec.filter(|spec| json::at(spec, "/overhead/memory").is_none())?;
        let name = find_string_at(spec, "/runtimeClassName").filter(|name| !name.is_empty())?;
        Some(ObjectRef::new(Kind::RUNTIME_CLASS.api_version, Kind::RUNTIME_CLASS.name, "", name))
    }

    /// Returns true if the memory overhead of the Pods' `RuntimeClass` is known, so that their computed memory includes
    /// it.
    pub(crate) fn is_runtime_class_overhead_known(&self) -> bool {
        self.overhead.is_some()
    }

    pub(crate) fn priority_class(&self) -> PodPriorityClass<'a> {
        self.class
    }

    /// Returns the effective memory request or limit of one Pod in bytes, including the overhead. A Pod-level amount
    /// takes precedence. Otherwise it is the sum over the containers and sidecars, or, if larger, an init container
    /// plus the sidecars that start before it.
    pub(crate) fn effective_memory_bytes_per_pod(&self, amount_kind: RequestsOrLimits) -> u64 {
        let (mut sidecars, mut init_peak) = (0_u64, 0);
        for container in self.containers_in_field("initContainers") {
            let memory = self.container_memory_bytes_with_defaults(container, amount_kind);
            if find_string_at(container, "/restartPolicy") == Some("Always") {
                sidecars = sidecars.saturating_add(memory);
                init_peak = init_peak.max(sidecars);
            } else {
                init_peak = init_peak.max(sidecars.saturating_add(memory));
            }
        }
        let running = self
            .containers_in_field("containers")
            .map(|container| self.container_memory_bytes_with_defaults(container, amount_kind));
        let containers = running.fold(sidecars, u64::saturating_add).max(init_peak);
        let (request, limit) = (self.spec.and_then(memory_request_bytes), self.spec.and_then(memory_limit_bytes));
        let pod = match amount_kind {
            RequestsOrLimits::Requests if containers == 0 => request.or(limit).unwrap_or(0),
            RequestsOrLimits::Requests => request.unwrap_or(containers),
            RequestsOrLimits::Limits => limit.unwrap_or(containers),
        };
        match amount_kind {
            // The overhead is added to a limit only if the Pod has a limit.
            RequestsOrLimits::Limits if pod == 0 => 0,
            _ => pod.saturating_add(self.overhead.unwrap_or(0)),
        }
    }

    /// Returns the memory request and limit of each container and init container.
    pub(super) fn list_memory_of_containers_and_init_containers(&self) -> Vec<MemoryRequestAndLimit> {
        let containers = self.containers_in_field("containers").chain(self.containers_in_field("initContainers"));
        containers
            .map(|container| MemoryRequestAndLimit {
                request: self.container_memory_bytes_with_defaults(container, RequestsOrLimits::Requests),
                limit: self.container_memory_bytes_with_defaults(container, RequestsOrLimits::Limits),
            })
            .collect()
    }

    /// Returns true if every container has a memory request, or a memory limit, as `amount_kind` selects. A default
    /// from a LimitRange counts too.
    pub(crate) fn all_containers_have_set_or_default_memory(&self, amount_kind: RequestsOrLimits) -> bool {
        let mut containers = self.containers_in_field("containers").chain(self.containers_in_field("initContainers"));
        containers.all(|container| self.container_memory_bytes_with_defaults(container, amount_kind) > 0)
    }

    /// Returns true if every container itself sets a resource as a quota names it, such as `limits.cpu`. A limit stands
    /// in for a missing request.
    pub(crate) fn all_containers_specify(&self, quota_resource: &str) -> bool {
        let (amounts, resource) = quota_resource.split_once('.').unwrap_or(("requests", quota_resource));
        let pointers = [amounts, "limits"].map(|field| format!("/resources/{field}/{resource}"));
        let mut containers = self.containers_in_field("containers").chain(self.containers_in_field("initContainers"));
        containers.all(|container| pointers.iter().any(|at| json::at(container, at).is_some()))
    }

    /// Returns true if the Pods' QoS class is `BestEffort`: they have no request or limit for memory or CPU.
    pub(crate) fn is_best_effort(&self) -> bool {
        let all = self.containers_in_field("containers").chain(self.containers_in_field("initContainers"));
        let containers: Vec<&Value> = all.collect();
        let has_defaults = self.defaults.has_any_default && !containers.is_empty();
        let has_amounts = self.spec.is_some_and(has_memory_or_cpu_request_or_limit)
            || containers.iter().any(|container| has_memory_or_cpu_request_or_limit(container));
        !has_defaults && !has_amounts
    }

    /// Returns true if the Pods have `activeDeadlineSeconds`, which puts them in the quota scope `Terminating`.
    pub(crate) fn has_active_deadline(&self) -> bool {
        let deadline = self.spec.and_then(|spec| spec.get("activeDeadlineSeconds")).and_then(Value::as_i64);
        deadline.is_some_and(|seconds| seconds >= 0)
    }

    /// Returns true if a term of the Pods' inter-Pod affinity or anti-affinity refers to other namespaces.
    pub(crate) fn has_cross_namespace_affinity(&self) -> bool {
        let Some(affinity) = self.spec.and_then(|spec| spec.get("affinity")) else { return false };
        ["podAffinity", "podAntiAffinity"].iter().filter_map(|kind| affinity.get(kind)).any(|terms| {
            let required = array_items_under_key(terms, "requiredDuringSchedulingIgnoredDuringExecution");
            let preferred = array_items_under_key(terms, "preferredDuringSchedulingIgnoredDuringExecution");
            required.chain(preferred.filter_map(|term| term.get("podAffinityTerm"))).any(refers_to_other_namespaces)
        })
    }

    fn containers_in_field(&self, spec_field: &'a str) -> impl Iterator<Item = &'a Value> {
        self.spec.into_iter().flat_map(move |spec| array_items_under_key(spec, spec_field))
    }

    /// Returns a container's memory request or limit in bytes, or 0 if it has none. As in the API server, a missing
    /// request defaults to the limit, and then to the LimitRange's default.
    fn container_memory_bytes_with_defaults(&self, container: &Value, amount_kind: RequestsOrLimits) -> u64 {
        let limit = memory_limit_bytes(container);
        match amount_kind {
            RequestsOrLimits::Requests => memory_request_bytes(container).or(limit).or(self.defaults.request),
            RequestsOrLimits::Limits => limit.or(self.defaults.limit),
        }
        .unwrap_or(0)
    }
}

/// Removes the fields of a workload that don't affect quota usage, to save memory when many objects are kept.
pub(crate) fn strip_fields_irrelevant_to_quota(object: &mut Value) {
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.retain(|field, _| ["name", "namespace", "uid"].contains(&field.as_str()));
    }
    let is_pod = json::at(object, "/spec/template").is_none();
    let at = if is_pod { "/spec" } else { "/spec/template/spec" };
    if let Some(spec) = object.pointer_mut("/spec").and_then(Value::as_object_mut) {
        spec.retain(|field, _| is_pod || ["replicas", "strategy", "template"].contains(&field.as_str()));
    }
    if let Some(template) = object.pointer_mut("/spec/template").and_then(Value::as_object_mut) {
        template.shift_remove("metadata");
    }
    let Some(spec) = object.pointer_mut(at).and_then(Value::as_object_mut) else { return };
    spec.retain(|field, _| QUOTA_RELEVANT_FIELDS.contains(&field.as_str()));
    for field in ["containers", "initContainers"] {
        let containers = spec.get_mut(field).and_then(Value::as_array_mut).into_iter().flatten();
        for container in containers.filter_map(Value::as_object_mut) {
            container.retain(|field, _| ["resources", "restartPolicy"].contains(&field.as_str()));
        }
    }
}

impl LimitRangeDefaults {
    /// Reads the container defaults of a namespace; the first LimitRange that sets a value wins. As in the API server,
    /// `defaultRequest` falls back to `default`, then to `max`, and then to `min`.
    fn for_namespace(namespace: &str, inventory: &dyn Inventory) -> Self {
        let ranges = inventory.look(&Lookup::All(&Kind::LIMIT_RANGE, namespace.to_owned())).found().unwrap_or_default();
        let limits =
            ranges.iter().filter_map(|range| range.get("spec")).flat_map(|spec| array_items_under_key(spec, "limits"));
        let mut defaults = Self::default();
        for limit in limits.filter(|limit| find_string_at(limit, "/type") == Some("Container")) {
            let (memory, cpu) =
                (find_default_request_quantity(limit, "memory"), find_default_request_quantity(limit, "cpu"));
            defaults.request = defaults.request.or_else(|| parse_quantity_as_bytes(memory?));
            let given = ["default", "max"].iter().find_map(|kind| json::at(limit, &format!("/{kind}/memory")));
            defaults.limit = defaults.limit.or_else(|| parse_quantity_as_bytes(given?));
            defaults.has_any_default |= memory.is_some() || cpu.is_some();
        }
        defaults
    }
}

/// Returns the request that a LimitRange entry gives to a container that requests none of `resource`; `None` if it
/// gives none.
fn find_default_request_quantity<'a>(limit_range_entry: &'a Value, resource: &str) -> Option<&'a Value> {
    let kinds = ["defaultRequest", "default", "max", "min"];
    kinds.iter().find_map(|kind| json::at(limit_range_entry, &format!("/{kind}/{resource}")))
}

/// Returns the memory request of a container or a Pod spec, in bytes; `None` if it is unset or invalid.
fn memory_request_bytes(container_or_pod: &Value) -> Option<u64> {
    parse_quantity_as_bytes(json::at(container_or_pod, "/resources/requests/memory")?)
}

/// Returns the memory limit of a container or a Pod spec, in bytes; `None` if it is unset or invalid.
fn memory_limit_bytes(container_or_pod: &Value) -> Option<u64> {
    parse_quantity_as_bytes(json::at(container_or_pod, "/resources/limits/memory")?)
}

/// Returns true if a container or a Pod spec has a request or limit for memory or CPU.
fn has_memory_or_cpu_request_or_limit(container_or_pod: &Value) -> bool {
    ["requests/memory", "requests/cpu", "limits/memory", "limits/cpu"].iter().any(|at| {
        let amount = json::at(container_or_pod, &format!("/resources/{at}")).and_then(parse_quantity);
        amount.is_some_and(|amount| amount > Quantity::of_bytes(0))
    })
}

/// Returns true if an affinity term has `namespaces` or a `namespaceSelector`.
fn refers_to_other_namespaces(affinity_term: &Value) -> bool {
    let names = affinity_term.get("namespaces").and_then(Value::as_array);
    names.is_some_and(|names| !names.is_empty())
        || affinity_term.get("namespaceSelector").is_some_and(|selector| !selector.is_null())
}

/// Returns the name of the cluster's default `PriorityClass`, if the inventory has it.
fn find_default_priority_class_name(inventory: &dyn Inventory) -> Option<&str> {
    let classes = inventory.look(&Lookup::All(&Kind::PRIORITY_CLASS, String::new())).found()?;
    find_string_at(
        classes.iter().find(|class| class.get("globalDefault") == Some(&Value::Bool(true)))?,
        "/metadata/name",
    )
}

/// Returns true if a Pod has succeeded or failed. Such a Pod counts against no quota.
fn has_pod_terminated(pod: &Value) -> bool {
    matches!(find_string_at(pod, "/status/phase"), Some("Succeeded" | "Failed"))
}

fn array_items_under_key<'a>(value: &'a Value, key: &str) -> impl Iterator<Item = &'a Value> {
    value.get(key).and_then(Value::as_array).into_iter().flatten()
}

fn find_string_at<'a>(value: &'a Value, pointer: &str) -> Option<&'a str> {
    json::at(value, pointer)?.as_str()
}

fn parse_quantity(amount: &Value) -> Option<Quantity> {
    match amount {
        Value::String(text) => Quantity::parse(text).ok(),
        Value::Number(number) => Quantity::parse(&number.to_string()).ok(),
        _ => None,
    }
}

/// Parses a Kubernetes quantity as bytes; `None` if it is invalid or negative.
pub(crate) fn parse_quantity_as_bytes(quantity: &Value) -> Option<u64> {
    parse_quantity(quantity)?.bytes()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::Snapshot;

    #[test]
    fn stripping_an_object_keeps_its_quota_usage() {
        let container = json!({"name": "a", "image": "redis", "env": [{"name": "A", "value": "b"}], "restartPolicy": "Always",
            "resources": {"requests": {"memory": "1Gi", "cpu": "1"}, "limits": {"memory": "2Gi"}}});
        let terms = json!([{"topologyKey": "a", "namespaces": ["b"]}]);
        let spec = json!({"containers": [container], "initContainers": [container], "volumes": [{"name": "a"}],
            "priorityClassName": "high", "activeDeadlineSeconds": 1, "overhead": {"memory": "1Mi"},
            "affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}});
        let metadata = json!({"name": "a", "namespace": "b", "uid": "c", "labels": {"app": "a"}});
        let set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata.clone(),
            "spec": {"replicas": 3, "template": {"spec": spec.clone()}, "volumeClaimTemplates": [{}]}});
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec});
        let empty_inventory = Snapshot::new();
        let counted = |object: &Value| {
            let pods = WorkloadPods::from_workload(object, &empty_inventory);
            let memory = [RequestsOrLimits::Requests, RequestsOrLimits::Limits]
                .map(|counted| pods.effective_memory_bytes_per_pod(counted));
            (
                memory,
                pods.pod_count,
                format!("{:?}", pods.priority_class()),
                pods.has_active_deadline(),
                pods.has_cross_namespace_affinity(),
            )
        };
        for object in [set, pod] {
            let mut stripped = object.clone();
            strip_fields_irrelevant_to_quota(&mut stripped);
            assert!(!stripped.to_string().contains("image"), "{stripped}");
            assert_eq!(counted(&stripped), counted(&object));
            assert!(counted(&object).0[0] > 0);
        }
    }
}
