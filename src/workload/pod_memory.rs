//! Pod-level memory (`spec.resources`), which Kubernetes enables by default since 1.34. The containers share it, and
//! the scheduler uses it instead of the sum of their requests.
//!
//! Source: Kubernetes, "Assign Pod-level CPU and memory resources"; `PodRequests` and the defaults of Pods in 1.36.

use serde_json::Value;

use super::model::{Container, Workload};
use super::resources::{Memory, PodLimit, PodMemory, read_declared_memory, read_pod_level_memory};
use crate::kubernetes::{Pointer, array_at, text_at};

/// Records in each container the Pod-level memory limit and the sum of the other containers' limits.
pub(crate) fn record_pod_limit_in_containers(containers: &mut [Container], pod: &PodMemory) {
    let Some(limit) = &pod.limit else { return };
    let declared: Vec<Option<u64>> =
        containers.iter().map(|container| container.memory.declared_or_limit_range_limit_bytes()).collect();
    for (index, container) in containers.iter_mut().enumerate() {
        let mut others = declared.iter().enumerate().filter(|(other, _)| *other != index);
        let others = others.try_fold(0_u64, |sum, (_, limit)| Some(sum.saturating_add((*limit)?)));
        container.memory.pod_limit = Some(PodLimit { amount: limit.clone(), others });
    }
}

/// Returns the effective memory limit of a container in bytes, like `Memory::limit_bytes`, but from the object alone,
/// without look-ups.
#[must_use]
pub(crate) fn declared_limit(object: &Value, pod_template_at: &Pointer, container_name: &str) -> Option<u64> {
    let spec = pod_template_at.join("spec");
    let mut memory = None;
    let mut others = Some(0_u64);
    for field in ["containers", "initContainers"] {
        let list = spec.key(field);
        let declared = list.find(object).and_then(Value::as_array);
        for (index, value) in declared.into_iter().flatten().enumerate() {
            if field == "initContainers" && text_at(value, "/restartPolicy") != "Always" {
                continue;
            }
            let container_memory = read_declared_memory(value, &list.key(index));
            if text_at(value, "/name") == container_name {
                memory = Some(container_memory);
            } else {
                others = others
                    .zip(container_memory.declared_or_limit_range_limit_bytes())
                    .map(|(sum, limit)| sum.saturating_add(limit));
            }
        }
    }
    let mut memory = memory?;
    let pod = read_pod_level_memory(object, pod_template_at);
    memory.pod_limit = pod.limit.map(|amount| PodLimit { amount, others });
    memory.limit_bytes()
}

/// Returns the request of a Pod spec in bytes, like `Workload::pod_request_bytes`, but from the object alone.
pub(crate) fn declared_pod_request(spec: &Value) -> Option<u64> {
    let pod = read_declared_memory(spec, &Pointer::root());
    if let Some(request) = pod.request {
        return Some(request.bytes);
    }
    let sidecars = array_at(spec, "/initContainers").iter().filter(|init| text_at(init, "/restartPolicy") == "Always");
    let containers = array_at(spec, "/containers").iter().chain(sidecars);
    let requests =
        containers.map(|container| written_request_bytes(&read_declared_memory(container, &Pointer::root())));
    Some(default_pod_request(requests, pod.limit?.bytes))
}

/// The API server defaults a Pod's request before a LimitRange gives its containers anything.
fn written_request_bytes(memory: &Memory) -> u64 {
    memory.request.as_ref().or(memory.limit.as_ref()).map_or(0, |amount| amount.bytes)
}

fn default_pod_request(container_requests: impl Iterator<Item = u64>, pod_limit: u64) -> u64 {
    let requested = container_requests.fold(0, u64::saturating_add);
    if requested > 0 { requested } else { pod_limit }
}

impl Workload {
    /// Returns the bytes that the scheduler reserves for a Pod with Pod-level memory: the Pod's request, else the sum
    /// of the containers' requests, else the Pod's limit. `None` for a Pod without Pod-level memory.
    #[must_use]
    pub(crate) fn pod_request_bytes(&self) -> Option<u64> {
        let PodMemory { request, limit, .. } = &self.pod_memory;
        if let Some(request) = request {
            return Some(request.bytes);
        }
        let requests = self.containers.iter().map(|container| written_request_bytes(&container.memory));
        Some(default_pod_request(requests, limit.as_ref()?.bytes))
    }

    /// Returns the sum of the memory requests of all containers but `server`, in bytes.
    #[must_use]
    pub(crate) fn request_bytes_beside(&self, server: &Container) -> u64 {
        let others = self.containers.iter().filter(|container| container.name != server.name);
        others.map(|container| written_request_bytes(&container.memory)).fold(0, u64::saturating_add)
    }

    /// Returns the most bytes that a Pod with Pod-level memory can use: the Pod's limit, else the sum of the
    /// containers' limits. `None` for a Pod without Pod-level memory, or if the sum is needed and a container has no
    /// limit.
    #[must_use]
    pub(crate) fn pod_limit_bytes(&self) -> Option<u64> {
        if let Some(limit) = &self.pod_memory.limit {
            return Some(limit.bytes);
        }
        self.pod_memory.request.as_ref()?;
        let mut limits = self.containers.iter().map(|container| container.memory.declared_or_limit_range_limit_bytes());
        limits.try_fold(0_u64, |sum, limit| Some(sum.saturating_add(limit?)))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::Snapshot;

    const MIB: u64 = 1 << 20;

    /// Returns a Pod with Pod-level resources, a server container and an exporter container.
    fn object(resources: &str, server: &str, exporter: &str) -> Value {
        let [resources, server, exporter] = [resources, server, exporter].map(|text| {
            let resources: Value = serde_saphyr::from_str(text).unwrap();
            resources
        });
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": {
            "resources": resources,
            "containers": [
                {"name": "redis", "image": "redis:8.2", "resources": server},
                {"name": "exporter", "image": "oliver006/redis_exporter:v1.67.0", "resources": exporter},
            ],
        }})
    }

    fn read(object: &Value) -> Workload {
        Workload::read(object, &Snapshot::new()).unwrap()
    }

    #[test]
    fn subtracts_the_other_containers_limits_from_the_pod_limit() {
        for (server, exporter, limit, most) in [
            ("{}", "{limits: {memory: 128Mi}}", Some(1920), 1920),
            ("{}", "{requests: {memory: 128Mi}}", None, 2048),
            ("{limits: {memory: 1Gi}}", "{}", Some(1024), 1024),
            ("{limits: {memory: 3Gi}}", "{}", Some(2048), 2048),
        ] {
            let object = object("{limits: {memory: 2Gi}}", server, exporter);
            let memory = read(&object).containers.remove(0).memory;
            assert_eq!(memory.limit_bytes(), limit.map(|limit| limit * MIB), "{server} {exporter}");
            assert_eq!(memory.most_bytes(), Some(most * MIB), "{server} {exporter}");
            assert_eq!(declared_limit(&object, &Pointer::root(), "redis"), memory.limit_bytes());
        }
    }

    #[test]
    fn derives_the_pod_level_request_and_limit() {
        for (resources, server, exporter, request, limit) in [
            ("{}", "{requests: {memory: 1Gi}}", "{}", None, None),
            ("{requests: {memory: 1Gi}}", "{limits: {memory: 2Gi}}", "{}", Some(1024), None),
            ("{requests: {memory: 1Gi}}", "{limits: {memory: 2Gi}}", "{limits: {memory: 1Gi}}", Some(1024), Some(3072)),
            ("{limits: {memory: 2Gi}}", "{}", "{}", Some(2048), Some(2048)),
            ("{limits: {memory: 2Gi}}", "{requests: {memory: 1Gi}}", "{limits: {memory: 1Mi}}", Some(1025), Some(2048)),
        ] {
            let workload = read(&object(resources, server, exporter));
            let actual = (workload.pod_request_bytes(), workload.pod_limit_bytes());
            let mib = |amount: Option<u64>| amount.map(|amount| amount * MIB);
            assert_eq!(actual, (mib(request), mib(limit)), "{resources} {server} {exporter}");
            assert_eq!(declared_pod_request(&object(resources, server, exporter)["spec"]), mib(request));
        }
    }
}
