//! The Pods of an object, and what the API server counts of them against a quota: `PodRequests` and `PodUsageFunc` of
//! Kubernetes 1.34, with the amounts that its LimitRanges and defaults give before quotas are asked.

use serde_json::Value;

use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Quantity, json};

/// The fields of a Pod's spec that say what it asks for, and which quotas count it.
const COUNTED_BY: [&str; 8] = [
    "activeDeadlineSeconds",
    "affinity",
    "containers",
    "initContainers",
    "overhead",
    "priorityClassName",
    "resources",
    "runtimeClassName",
];

/// What is counted of the memory of Pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Counted {
    Requests,
    Limits,
}

/// The Pods that a controller makes, all alike, or a bare one.
#[derive(Debug)]
pub(crate) struct Pods<'a> {
    spec: Option<&'a Value>,
    /// How many; of a DaemonSet that no cluster has scheduled yet, one.
    pub(crate) number: u64,
    /// Whether each node gets one, and nobody knows how many nodes there are.
    pub(crate) each_node: bool,
    defaults: Defaults,
    class: Class<'a>,
    /// The memory overhead of their `RuntimeClass` in bytes; `None` if they name one that is not seen.
    overhead: Option<u64>,
}

/// The `PriorityClass` of Pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Class<'a> {
    Named(&'a str),
    /// A Pod of a cluster, which has none.
    None,
    /// None is written, and no default one is seen; of a cluster's default nothing is known.
    Unwritten,
}

/// What the LimitRanges of a namespace give containers that say nothing themselves.
#[derive(Debug, Clone, Copy, Default)]
struct Defaults {
    /// The memory request in bytes.
    request: Option<u64>,
    /// The memory limit in bytes.
    limit: Option<u64>,
    /// Whether they give anything that ends `BestEffort`.
    any: bool,
}

impl<'a> Pods<'a> {
    /// Reads them with what the LimitRanges of their namespace and the default `PriorityClass` give, as far as these are seen.
    pub(crate) fn read(object: &'a Value, inventory: &'a dyn Inventory) -> Self {
        let name = ObjectRef::of(object);
        let spec = json::at(object, "/spec/template/spec").or_else(|| object.get("spec"));
        let scheduled = json::at(object, "/status/desiredNumberScheduled").and_then(Value::as_u64);
        let (number, each_node) = match name.kind.as_str() {
            "DaemonSet" => (scheduled.unwrap_or(1), scheduled.is_none()),
            "Pod" if has_ended(object) => (0, false),
            "Pod" => (1, false),
            _ => (json::at(object, "/spec/replicas").and_then(Value::as_u64).unwrap_or(1), false),
        };
        let written = spec.and_then(|spec| text(spec, "/priorityClassName")).filter(|class| !class.is_empty());
        // Admission writes the default class into a Pod, so that of a stored one is final.
        let is_stored = name.kind == "Pod" && json::at(object, "/metadata/uid").is_some();
        let class = match written.or_else(|| default_class(inventory).filter(|_| !is_stored)) {
            Some(class) => Class::Named(class),
            None if is_stored => Class::None,
            None => Class::Unwritten,
        };
        let defaults = Defaults::read(&name.namespace, inventory);
        Self { spec, number, each_node, defaults, class, overhead: None }.with_overhead(inventory)
    }

    /// The same with the overhead of their `RuntimeClass` as this inventory has it.
    pub(crate) fn with_overhead(self, inventory: &dyn Inventory) -> Self {
        let memory = |object, at| json::at(object, at).and_then(bytes).unwrap_or(0);
        let overhead = match self.runtime_class() {
            Some(class) => inventory.object(&class).found().map(|class| memory(class, "/overhead/podFixed/memory")),
            None => Some(self.spec.map_or(0, |spec| memory(spec, "/overhead/memory"))),
        };
        Self { overhead, ..self }
    }

    /// The `RuntimeClass` whose overhead the API server adds to each Pod; `None` if the spec holds an overhead already.
    pub(crate) fn runtime_class(&self) -> Option<ObjectRef> {
        let spec = self.spec.filter(|spec| json::at(spec, "/overhead/memory").is_none())?;
        let name = text(spec, "/runtimeClassName").filter(|name| !name.is_empty())?;
        Some(ObjectRef::new(Kind::RUNTIME_CLASS.api_version, Kind::RUNTIME_CLASS.name, "", name))
    }

    /// Whether [`Pods::memory`] includes their overhead.
    pub(crate) fn is_overhead_known(&self) -> bool {
        self.overhead.is_some()
    }

    pub(crate) fn class(&self) -> Class<'a> {
        self.class
    }

    /// What one Pod asks for, or is limited to, in bytes: what its containers and sidecars have together, or an init container
    /// with the sidecars started before it where that is more; else what the Pod itself has; and its overhead.
    pub(crate) fn memory(&self, counted: Counted) -> u64 {
        let (mut sidecars, mut starting) = (0_u64, 0);
        for container in self.containers("initContainers") {
            let memory = self.memory_of(container, counted);
            if text(container, "/restartPolicy") == Some("Always") {
                sidecars = sidecars.saturating_add(memory);
                starting = starting.max(sidecars);
            } else {
                starting = starting.max(sidecars.saturating_add(memory));
            }
        }
        let running = self.containers("containers").map(|container| self.memory_of(container, counted));
        let containers = running.fold(sidecars, u64::saturating_add).max(starting);
        let (request, limit) = (self.spec.and_then(memory_request), self.spec.and_then(memory_limit));
        let pod = match counted {
            Counted::Requests => request.or(limit.filter(|_| containers == 0)).unwrap_or(containers),
            Counted::Limits => limit.unwrap_or(containers),
        };
        match counted {
            // Without any limit there is nothing that the overhead is added to.
            Counted::Limits if pod == 0 => 0,
            _ => pod.saturating_add(self.overhead.unwrap_or(0)),
        }
    }

    /// The memory request and limit of each container, in bytes.
    pub(crate) fn amounts_of_containers(&self) -> Vec<[u64; 2]> {
        let all = self.containers("containers").chain(self.containers("initContainers"));
        all.map(|container| [Counted::Requests, Counted::Limits].map(|counted| self.memory_of(container, counted)))
            .collect()
    }

    /// Whether each container says this amount itself, or is known to be given it.
    pub(crate) fn names_all(&self, counted: Counted) -> bool {
        let mut all = self.containers("containers").chain(self.containers("initContainers"));
        all.all(|container| self.memory_of(container, counted) > 0)
    }

    /// Whether its class of quality of service is `BestEffort`: no memory and no CPU is asked for or limited anywhere.
    pub(crate) fn is_best_effort(&self) -> bool {
        let all = self.containers("containers").chain(self.containers("initContainers"));
        let containers: Vec<&Value> = all.collect();
        let has_defaults = self.defaults.any && !containers.is_empty();
        let has_amounts =
            self.spec.is_some_and(names_amounts) || containers.iter().any(|container| names_amounts(container));
        !has_defaults && !has_amounts
    }

    /// Whether it has a deadline.
    pub(crate) fn is_terminating(&self) -> bool {
        let deadline = self.spec.and_then(|spec| spec.get("activeDeadlineSeconds")).and_then(Value::as_i64);
        deadline.is_some_and(|seconds| seconds >= 0)
    }

    /// Whether a term of its affinity or anti-affinity to Pods names other namespaces.
    pub(crate) fn crosses_namespaces(&self) -> bool {
        let Some(affinity) = self.spec.and_then(|spec| spec.get("affinity")) else { return false };
        ["podAffinity", "podAntiAffinity"].iter().filter_map(|kind| affinity.get(kind)).any(|terms| {
            let required = list(terms, "requiredDuringSchedulingIgnoredDuringExecution");
            let preferred = list(terms, "preferredDuringSchedulingIgnoredDuringExecution");
            required.chain(preferred.filter_map(|term| term.get("podAffinityTerm"))).any(names_namespaces)
        })
    }

    fn containers(&self, key: &'a str) -> impl Iterator<Item = &'a Value> {
        self.spec.into_iter().flat_map(move |spec| list(spec, key))
    }

    /// Where no request is written, the API server takes the limit, and then what a LimitRange gives.
    fn memory_of(&self, container: &Value, counted: Counted) -> u64 {
        let limit = memory_limit(container);
        match counted {
            Counted::Requests => memory_request(container).or(limit).or(self.defaults.request),
            Counted::Limits => limit.or(self.defaults.limit),
        }
        .unwrap_or(0)
    }
}

/// Takes out of an object what its Pods are not counted by, for whoever keeps very many.
pub(crate) fn take_out_uncounted(object: &mut Value) {
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.retain(|field, _| ["name", "namespace", "uid"].contains(&field.as_str()));
    }
    let is_pod = json::at(object, "/spec/template").is_none();
    let at = if is_pod { "/spec" } else { "/spec/template/spec" };
    if let Some(spec) = object.pointer_mut("/spec").and_then(Value::as_object_mut) {
        spec.retain(|field, _| is_pod || ["replicas", "template"].contains(&field.as_str()));
    }
    if let Some(template) = object.pointer_mut("/spec/template").and_then(Value::as_object_mut) {
        template.shift_remove("metadata");
    }
    let Some(spec) = object.pointer_mut(at).and_then(Value::as_object_mut) else { return };
    spec.retain(|field, _| COUNTED_BY.contains(&field.as_str()));
    for field in ["containers", "initContainers"] {
        let containers = spec.get_mut(field).and_then(Value::as_array_mut).into_iter().flatten();
        for container in containers.filter_map(Value::as_object_mut) {
            container.retain(|field, _| ["resources", "restartPolicy"].contains(&field.as_str()));
        }
    }
}

impl Defaults {
    /// Of several LimitRanges, the first that says something. As the API server has it, a default request is the default
    /// limit where unset, that the largest limit, and without all of these the smallest amount.
    fn read(namespace: &str, inventory: &dyn Inventory) -> Self {
        let ranges = inventory.look(&Lookup::All(&Kind::LIMIT_RANGE, namespace.to_owned())).found().unwrap_or_default();
        let limits = ranges.iter().filter_map(|range| range.get("spec")).flat_map(|spec| list(spec, "limits"));
        let mut defaults = Self::default();
        for limit in limits.filter(|limit| text(limit, "/type") == Some("Container")) {
            let (memory, cpu) = (default_request(limit, "memory"), default_request(limit, "cpu"));
            defaults.request = defaults.request.or_else(|| bytes(memory?));
            let given = ["default", "max"].iter().find_map(|kind| json::at(limit, &format!("/{kind}/memory")));
            defaults.limit = defaults.limit.or_else(|| bytes(given?));
            defaults.any |= memory.is_some() || cpu.is_some();
        }
        defaults
    }
}

/// The request that a limit of a LimitRange gives where none is written.
fn default_request<'a>(limit: &'a Value, resource: &str) -> Option<&'a Value> {
    let kinds = ["defaultRequest", "default", "max", "min"];
    kinds.iter().find_map(|kind| json::at(limit, &format!("/{kind}/{resource}")))
}

/// The memory that a container or a Pod asks for, in bytes.
fn memory_request(requester: &Value) -> Option<u64> {
    bytes(json::at(requester, "/resources/requests/memory")?)
}

/// The memory that a container or a Pod is limited to, in bytes.
fn memory_limit(requester: &Value) -> Option<u64> {
    bytes(json::at(requester, "/resources/limits/memory")?)
}

/// Whether a container or a Pod asks for memory or CPU, or limits it.
fn names_amounts(requester: &Value) -> bool {
    ["requests/memory", "requests/cpu", "limits/memory", "limits/cpu"].iter().any(|at| {
        let amount = json::at(requester, &format!("/resources/{at}")).and_then(parse_quantity);
        amount.is_some_and(|amount| amount > Quantity::of_bytes(0))
    })
}

/// Whether a term of an affinity names other namespaces.
fn names_namespaces(term: &Value) -> bool {
    let names = term.get("namespaces").and_then(Value::as_array);
    names.is_some_and(|names| !names.is_empty())
        || term.get("namespaceSelector").is_some_and(|selector| !selector.is_null())
}

/// The `PriorityClass` that Pods get which name none, where it is seen.
fn default_class(inventory: &dyn Inventory) -> Option<&str> {
    let classes = inventory.look(&Lookup::All(&Kind::PRIORITY_CLASS, String::new())).found()?;
    text(classes.iter().find(|class| class.get("globalDefault") == Some(&Value::Bool(true)))?, "/metadata/name")
}

/// A Pod that is over counts against no quota.
fn has_ended(pod: &Value) -> bool {
    matches!(text(pod, "/status/phase"), Some("Succeeded" | "Failed"))
}

fn list<'a>(value: &'a Value, key: &str) -> impl Iterator<Item = &'a Value> {
    value.get(key).and_then(Value::as_array).into_iter().flatten()
}

fn text<'a>(value: &'a Value, at: &str) -> Option<&'a str> {
    json::at(value, at)?.as_str()
}

fn parse_quantity(amount: &Value) -> Option<Quantity> {
    match amount {
        Value::String(text) => Quantity::parse(text).ok(),
        Value::Number(number) => Quantity::parse(&number.to_string()).ok(),
        _ => None,
    }
}

/// An amount in bytes; nothing where it is none, or a negative one.
pub(crate) fn bytes(amount: &Value) -> Option<u64> {
    parse_quantity(amount)?.bytes()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::Snapshot;

    #[test]
    fn nothing_is_taken_out_that_counts() {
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
        let nothing = Snapshot::new();
        let counted = |object: &Value| {
            let pods = Pods::read(object, &nothing);
            let memory = [Counted::Requests, Counted::Limits].map(|counted| pods.memory(counted));
            (memory, pods.number, format!("{:?}", pods.class()), pods.is_terminating(), pods.crosses_namespaces())
        };
        for object in [set, pod] {
            let mut taken = object.clone();
            take_out_uncounted(&mut taken);
            assert!(!taken.to_string().contains("image"), "{taken}");
            assert_eq!(counted(&taken), counted(&object));
            assert!(counted(&object).0[0] > 0);
        }
    }
}
