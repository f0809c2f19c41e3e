//! Sample workload models. Every CEL expression is evaluated on them when it is loaded, to confirm that the type
//! checker missed no error.

use serde_json::{Value, json};

use crate::cel::SampleModel;

/// Lists the sample models on which every CEL expression is tried.
pub(crate) fn list_sample_models_for_trying_cel_expressions() -> Vec<SampleModel> {
    let facts = [
        "maxmemory_bytes",
        "maxmemory_policy",
        "persistence",
        "storage",
        "quorum",
        "governing_service_headless",
        "topology",
    ];
    let sample = |name, model, unseen: &[&'static str]| SampleModel { name, model, unseen: unseen.to_vec() };
    vec![
        sample("in which everything is set", build_sample_model_with_every_field_set(), &[]),
        sample("in which nothing is set", build_sample_model_without_optional_fields(), &[]),
        sample("in which every fact is unknown", build_sample_model_without_optional_fields(), &facts),
        sample("with odd values", build_model_with_unusual_values(), &[]),
    ]
}

/// Builds a sample model in which every field is set.
pub(crate) fn build_sample_model_with_every_field_set() -> Value {
    let probe = json!({
        "initialDelaySeconds": 10, "timeoutSeconds": 5, "periodSeconds": 10, "successThreshold": 1,
        "failureThreshold": 5, "terminationGracePeriodSeconds": 30,
        "exec": {"command": ["redis-cli", "ping"]},
        "httpGet": {"path": "/", "port": 9121, "scheme": "HTTP", "host": "localhost"},
        "tcpSocket": {"port": "redis", "host": "localhost"},
        "grpc": {"port": 1, "service": "redis"},
    });
    let probes = json!({"liveness": probe, "readiness": probe, "startup": probe});
    let memory = json!({"request_bytes": 1_073_741_824, "limit_bytes": 2_147_483_648_u64});
    let security_context = json!({
        "runAsNonRoot": true, "runAsUser": 999, "runAsGroup": 999, "fsGroup": 999, "privileged": false,
        "readOnlyRootFilesystem": true, "allowPrivilegeEscalation": false, "seccomp_profile": "RuntimeDefault",
        "dropped_capabilities": ["ALL"],
    });
    let init_containers = json!([{"name": "prepare", "image": "busybox:1.36"}]);
    let container = |name: &str, role: &str| json!({"name": name, "image": "redis:7.4.6", "role": role, "memory": memory, "probes": probes});
    json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "namespace": "shop", "name": "cache",
        "flavour": "bitnami", "topology": "sentinel", "replicas": 3,
        "containers": [container("redis", "server"), container("sentinel", "sentinel"), container("metrics", "exporter")],
        "memory": memory, "maxmemory_bytes": 1_610_612_736,
        "maxmemory_origin": {
            "object": {"apiVersion": "v1", "kind": "ConfigMap", "namespace": "shop", "name": "cache"},
            "at": "/data/redis.conf", "line": 3,
        },
        "maxmemory_policy": "allkeys-lru", "persistence": "aof", "storage": {
            "directory": "/data", "volume": "data", "source": "claim", "claim": "cache", "storage_bytes": 8_589_934_592_u64,
            "access_modes": ["ReadWriteOnce"], "storage_class": "fast",
        }, "sentinels": 3, "quorum": 2,
        "governing_service": "cache-headless", "governing_service_headless": true,
        "probes": probes, "unknown": [{"fact": "role", "needs": "to know"}],
        "assumed": [{"fact": "quorum", "assumption": "an address is one word"}],
        "labels": {"team": "shop"}, "pod_labels": {"app.kubernetes.io/name": "redis"}, "directives": {"appendfsync": "always"},
        "annotations": {"example.com/owner": "shop"}, "pod_annotations": {"a": "b"}, "priority_class": "critical",
        "security_context": security_context, "version": {"major": 7, "minor": 4, "patch": 6},
        "purpose": {"value": "queue", "source": "annotation"},
        "init_containers": init_containers, "servers": 3,
    })
}

/// Builds a sample workload model that omits every optional field, so that CEL reads those fields as null.
pub(crate) fn build_sample_model_without_optional_fields() -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "DaemonSet", "namespace": "", "name": "cache",
        "flavour": "plain", "topology": "unknown", "containers": [], "persistence": "unknown", "unknown": [],
        "assumed": [], "security_context": {"dropped_capabilities": []}, "version": {}, "init_containers": [],
    })
}

/// Builds a sample model with unusual values, such as empty containers and invalid probes.
fn build_model_with_unusual_values() -> Value {
    let mut odd = build_sample_model_without_optional_fields();
    odd["containers"] =
        json!([{"name": "", "role": "other"}, {"name": "x", "role": "unknown", "probes": {"liveness": 3}}]);
    odd["maxmemory_bytes"] = json!(u64::MAX);
    odd["storage"] = json!({"source": "none", "access_modes": [1]});
    odd["probes"] = json!({"liveness": {"exec": {"command": [1, "x"]}, "httpGet": {"port": {}}}});
    odd
}
