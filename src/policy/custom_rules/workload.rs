//! Declares the CEL variable `workload` of custom rules, which is the JSON that `inspect` prints.
//!
//! `workload/fields.rs` documents the fields. This table adds size limits, enum values and an example for each field,
//! and a test checks that both have the same fields and types.

use std::sync::LazyLock;

use super::on_demand::{PURPOSE, SECURITY_CONTEXT, VERSION};
use super::{samples, words};
use crate::cel::{
    CelLanguage, CelSchema, FieldType, MAX_NAME_BYTES, QuantityFormat, SchemaField, non_null_field, nullable_field,
    unknown_if_fact_is_unknown, unknown_if_value_equals, with_allowed_values,
};
use crate::kubernetes::{self, Quantity};
use crate::yaml::format_did_you_mean_or_limited_choices;

/// The CEL environment in which custom rules are compiled and evaluated.
pub(crate) static LANGUAGE: LazyLock<CelLanguage> = LazyLock::new(|| {
    CelLanguage::new::<Quantities>(CelSchema {
        variable: "workload",
        fields: WORKLOAD,
        example: "workload.quorum",
        hint: |name, names| format_did_you_mean_or_limited_choices(MAX_NAMES_IN_HINT, name, names),
        samples: samples::list_sample_models_for_trying_cel_expressions,
    })
});

/// Returns true if a field of the CEL variable `workload` comes from a related object of this kind. Admission looks up
/// these kinds for any policy with a custom rule.
pub(crate) fn can_custom_rules_read_objects_of_kind(kind: &kubernetes::Kind) -> bool {
    matches!(kind.name, "Service" | "PersistentVolumeClaim")
}

/// The maximum number of field names listed in the error for an unknown field; enough for all fields of `workload`.
const MAX_NAMES_IN_HINT: usize = 36;
const LONG_TEXT_BYTES: u64 = 1024;
const MAX_ARGUMENT_BYTES: u64 = 4096;
const MAX_ARGUMENTS: u64 = 64;
/// The maximum length of `workload.containers` and similar lists in CEL; more containers than any real Pod has.
const MAX_CONTAINERS: u64 = 64;
/// The maximum length of a PersistentVolumeClaim's list of access modes in CEL. Kubernetes has four modes.
const MAX_ACCESS_MODES: u64 = 8;

/// Parses and formats Kubernetes quantities, such as `512Mi`, for the CEL functions `quantity` and `formatQuantity`.
struct Quantities;

impl QuantityFormat for Quantities {
    fn parse(text: &str) -> Option<i64> {
        Quantity::parse(text).ok()?.bytes().and_then(|bytes| i64::try_from(bytes).ok())
    }

    fn format(units: i64) -> Option<String> {
        Quantity::parse(&units.to_string()).ok().map(|quantity| quantity.to_string())
    }
}

/// The fields of the CEL variable `workload`. `inspect` prints only the fields before `labels`.
pub(crate) const WORKLOAD: &[SchemaField] = &[
    non_null_field("apiVersion", FieldType::Text(MAX_NAME_BYTES), "workload.apiVersion == 'apps/v1'"),
    with_allowed_values(
        words::KINDS,
        non_null_field("kind", FieldType::Text(MAX_NAME_BYTES), "workload.kind == 'StatefulSet'"),
    ),
    non_null_field("namespace", FieldType::Text(MAX_NAME_BYTES), "workload.namespace != 'default'"),
    non_null_field("name", FieldType::Text(MAX_NAME_BYTES), "!workload.name.startsWith('test-')"),
    with_allowed_values(
        words::FLAVOURS,
        non_null_field("flavour", FieldType::Text(MAX_NAME_BYTES), "workload.flavour in ['bitnami', 'official']"),
    ),
    with_allowed_values(
        words::TOPOLOGIES,
        non_null_field("topology", FieldType::Text(MAX_NAME_BYTES), "workload.topology == 'sentinel'"),
    ),
    nullable_field("replicas", FieldType::Int, "has(workload.replicas) && workload.replicas >= 3"),
    non_null_field(
        "containers",
        FieldType::List(&FieldType::Object(CONTAINER), MAX_CONTAINERS),
        "workload.containers.exists(c, c.role == 'exporter')",
    ),
    non_null_field("memory", FieldType::Object(MEMORY), "has(workload.memory.limit_bytes)"),
    nullable_field(
        "maxmemory_bytes",
        FieldType::Int,
        "has(workload.maxmemory_bytes) && workload.maxmemory_bytes <= quantity('8Gi')",
    ),
    unknown_if_fact_is_unknown(
        "maxmemory_bytes",
        nullable_field(
            "maxmemory_origin",
            FieldType::Object(ORIGIN),
            "has(workload.maxmemory_origin) && workload.maxmemory_origin.object.kind == 'ConfigMap'",
        ),
    ),
    nullable_field("maxmemory_policy", FieldType::Keyword, "workload.maxmemory_policy == 'noeviction'"),
    with_allowed_values(
        words::PERSISTENCES,
        non_null_field("persistence", FieldType::Text(MAX_NAME_BYTES), "workload.persistence in ['aof', 'both']"),
    ),
    nullable_field(
        "storage",
        FieldType::Object(STORAGE),
        "!has(workload.storage) || workload.storage.source != 'empty-dir'",
    ),
    nullable_field("sentinels", FieldType::Int, "workload.sentinels == null || workload.sentinels % 2 == 1"),
    nullable_field("quorum", FieldType::Int, "workload.quorum == null || workload.quorum >= 2"),
    nullable_field(
        "governing_service",
        FieldType::Text(MAX_NAME_BYTES),
        "workload.kind != 'StatefulSet' || has(workload.governing_service)",
    ),
    nullable_field("governing_service_headless", FieldType::Bool, "workload.governing_service_headless != false"),
    non_null_field("probes", FieldType::Object(PROBES), "has(workload.probes.readiness.periodSeconds)"),
    non_null_field(
        "unknown",
        FieldType::List(&FieldType::Object(UNKNOWN), MAX_CONTAINERS),
        "!workload.unknown.exists(u, u.fact == 'persistence')",
    ),
    non_null_field(
        "assumed",
        FieldType::List(&FieldType::Object(ASSUMED), MAX_CONTAINERS),
        "!workload.assumed.exists(a, a.fact == 'maxmemory_bytes')",
    ),
    non_null_field("labels", FieldType::Map(MAX_NAME_BYTES), "workload.labels['team'] != null"),
    non_null_field("pod_labels", FieldType::Map(MAX_NAME_BYTES), "'app.kubernetes.io/name' in workload.pod_labels"),
    SchemaField {
        secret: true,
        ..non_null_field("directives", FieldType::Map(LONG_TEXT_BYTES), "workload.directives['appendfsync'] != 'no'")
    },
    SchemaField {
        secret: true,
        ..non_null_field("annotations", FieldType::Map(LONG_TEXT_BYTES), "'example.com/owner' in workload.annotations")
    },
    SchemaField {
        secret: true,
        ..non_null_field("pod_annotations", FieldType::Map(LONG_TEXT_BYTES), "workload.pod_annotations['a'] != 'b'")
    },
    nullable_field("priority_class", FieldType::Text(MAX_NAME_BYTES), "workload.priority_class == 'critical'"),
    non_null_field(
        "security_context",
        FieldType::Object(SECURITY_CONTEXT),
        "workload.security_context.runAsNonRoot == true",
    ),
    non_null_field("version", FieldType::Object(VERSION), "has(workload.version.major) && workload.version.major >= 7"),
    non_null_field("purpose", FieldType::Object(PURPOSE), "has(workload.purpose.value)"),
    non_null_field(
        "init_containers",
        FieldType::List(&FieldType::Object(INIT_CONTAINER), MAX_CONTAINERS),
        "size(workload.init_containers) <= 2",
    ),
    nullable_field(SERVERS_FIELD, FieldType::Int, "!has(workload.servers) || workload.servers >= 3"),
];

/// The name of the CEL field with the number of Redis servers, the only field that is read from other workloads.
pub(super) const SERVERS_FIELD: &str = "servers";

const INIT_CONTAINER: &[SchemaField] = &[
    non_null_field("name", FieldType::Text(MAX_NAME_BYTES), "workload.init_containers.all(c, c.name != 'debug')"),
    non_null_field(
        "image",
        FieldType::Text(LONG_TEXT_BYTES),
        "workload.init_containers.all(c, !c.image.endsWith(':latest'))",
    ),
];

const CONTAINER: &[SchemaField] = &[
    non_null_field("name", FieldType::Text(MAX_NAME_BYTES), "workload.containers.all(c, c.name != 'debug')"),
    non_null_field(
        "image",
        FieldType::Text(LONG_TEXT_BYTES),
        "workload.containers.all(c, !c.image.endsWith(':latest'))",
    ),
    unknown_if_value_equals(
        "unknown",
        with_allowed_values(
            words::ROLES,
            non_null_field(
                "role",
                FieldType::Text(MAX_NAME_BYTES),
                "workload.containers.exists(c, c.role == 'server')",
            ),
        ),
    ),
    non_null_field(
        "memory",
        FieldType::Object(MEMORY),
        "workload.containers.all(c, c.memory.request_bytes == c.memory.limit_bytes)",
    ),
    non_null_field(
        "probes",
        FieldType::Object(PROBES),
        "workload.containers.filter(c, c.role == 'sentinel').all(c, has(c.probes.liveness.periodSeconds))",
    ),
];

const MEMORY: &[SchemaField] = &[
    nullable_field("request_bytes", FieldType::Int, "workload.memory.request_bytes == workload.memory.limit_bytes"),
    nullable_field(
        "limit_bytes",
        FieldType::Int,
        "has(workload.memory.limit_bytes) && workload.memory.limit_bytes >= quantity('512Mi')",
    ),
];

const ORIGIN: &[SchemaField] = &[
    non_null_field(
        "object",
        FieldType::Object(OBJECT),
        "!has(workload.maxmemory_origin) || workload.maxmemory_origin.object.kind in ['ConfigMap', 'StatefulSet']",
    ),
    non_null_field(
        "at",
        FieldType::Text(LONG_TEXT_BYTES),
        "has(workload.maxmemory_origin) && workload.maxmemory_origin.at.startsWith('/data/')",
    ),
    nullable_field("line", FieldType::Int, "has(workload.maxmemory_origin.line) && workload.maxmemory_origin.line > 1"),
];

const OBJECT: &[SchemaField] = &[
    non_null_field(
        "apiVersion",
        FieldType::Text(MAX_NAME_BYTES),
        "has(workload.maxmemory_origin) && workload.maxmemory_origin.object.apiVersion == 'v1'",
    ),
    non_null_field(
        "kind",
        FieldType::Text(MAX_NAME_BYTES),
        "has(workload.maxmemory_origin) && workload.maxmemory_origin.object.kind == 'ConfigMap'",
    ),
    non_null_field(
        "namespace",
        FieldType::Text(MAX_NAME_BYTES),
        "has(workload.maxmemory_origin) && workload.maxmemory_origin.object.namespace == workload.namespace",
    ),
    non_null_field(
        "name",
        FieldType::Text(MAX_NAME_BYTES),
        "!has(workload.maxmemory_origin) || workload.maxmemory_origin.object.name != 'shared-config'",
    ),
];

const STORAGE: &[SchemaField] = &[
    nullable_field(
        "directory",
        FieldType::Text(LONG_TEXT_BYTES),
        "has(workload.storage.directory) && workload.storage.directory == '/data'",
    ),
    nullable_field("volume", FieldType::Text(MAX_NAME_BYTES), "has(workload.storage.volume)"),
    non_null_field(
        "source",
        FieldType::Text(MAX_NAME_BYTES),
        "has(workload.storage) && workload.storage.source in ['claim-template', 'claim']",
    ),
    nullable_field(
        "claim",
        FieldType::Text(MAX_NAME_BYTES),
        "!has(workload.storage.claim) || workload.storage.claim != 'shared'",
    ),
    nullable_field(
        "storage_bytes",
        FieldType::Int,
        "!has(workload.storage.storage_bytes) || workload.storage.storage_bytes >= quantity('1Gi')",
    ),
    non_null_field(
        "access_modes",
        FieldType::List(&FieldType::Text(MAX_NAME_BYTES), MAX_ACCESS_MODES),
        "!has(workload.storage) || workload.storage.access_modes.all(m, m != 'ReadWriteMany')",
    ),
    nullable_field(
        "storage_class",
        FieldType::Text(MAX_NAME_BYTES),
        "!has(workload.storage) || workload.storage.storage_class != 'standard'",
    ),
];

const PROBES: &[SchemaField] = &[
    nullable_field("liveness", FieldType::Object(PROBE), "has(workload.probes.liveness)"),
    nullable_field("readiness", FieldType::Object(PROBE), "has(workload.probes.readiness)"),
    nullable_field("startup", FieldType::Object(PROBE), "!has(workload.probes.startup)"),
];

const PROBE: &[SchemaField] = &[
    nullable_field(
        "initialDelaySeconds",
        FieldType::Int,
        "has(workload.probes.liveness.initialDelaySeconds) && workload.probes.liveness.initialDelaySeconds >= 10",
    ),
    nullable_field(
        "timeoutSeconds",
        FieldType::Int,
        "has(workload.probes.liveness.timeoutSeconds) && workload.probes.liveness.timeoutSeconds >= 5",
    ),
    nullable_field(
        "periodSeconds",
        FieldType::Int,
        "!has(workload.probes.readiness.periodSeconds) || workload.probes.readiness.periodSeconds <= 10",
    ),
    nullable_field(
        "successThreshold",
        FieldType::Int,
        "!has(workload.probes.readiness) || workload.probes.readiness.successThreshold in [null, 1]",
    ),
    nullable_field(
        "failureThreshold",
        FieldType::Int,
        "has(workload.probes.liveness.failureThreshold) && workload.probes.liveness.failureThreshold >= 5",
    ),
    nullable_field(
        "terminationGracePeriodSeconds",
        FieldType::Int,
        "!has(workload.probes.liveness.terminationGracePeriodSeconds)",
    ),
    nullable_field("exec", FieldType::Object(EXEC), "has(workload.probes.liveness.exec)"),
    nullable_field("httpGet", FieldType::Object(HTTP_GET), "!has(workload.probes.liveness.httpGet)"),
    nullable_field("tcpSocket", FieldType::Object(TCP_SOCKET), "!has(workload.probes.readiness.tcpSocket)"),
    nullable_field("grpc", FieldType::Object(GRPC), "!has(workload.probes.liveness.grpc)"),
];

const EXEC: &[SchemaField] = &[SchemaField {
    secret: true,
    ..nullable_field(
        "command",
        FieldType::List(&FieldType::Text(MAX_ARGUMENT_BYTES), MAX_ARGUMENTS),
        "!has(workload.probes.liveness.exec.command) || workload.probes.liveness.exec.command.exists(w, w.contains('ping'))",
    )
}];

const HTTP_GET: &[SchemaField] = &[
    nullable_field(
        "path",
        FieldType::Text(LONG_TEXT_BYTES),
        "!has(workload.probes.liveness.httpGet.path) || workload.probes.liveness.httpGet.path != '/metrics'",
    ),
    nullable_field(
        "port",
        FieldType::IntOrString,
        "!has(workload.probes.liveness.httpGet.port) || workload.probes.liveness.httpGet.port != 9121",
    ),
    nullable_field(
        "scheme",
        FieldType::Text(MAX_NAME_BYTES),
        "!has(workload.probes.liveness.httpGet) || workload.probes.liveness.httpGet.scheme == 'HTTPS'",
    ),
    nullable_field("host", FieldType::Text(LONG_TEXT_BYTES), "!has(workload.probes.liveness.httpGet.host)"),
];

const TCP_SOCKET: &[SchemaField] = &[
    nullable_field(
        "port",
        FieldType::IntOrString,
        "!has(workload.probes.liveness.tcpSocket.port) || workload.probes.liveness.tcpSocket.port in [6379, 'redis']",
    ),
    nullable_field("host", FieldType::Text(LONG_TEXT_BYTES), "!has(workload.probes.liveness.tcpSocket.host)"),
];

const GRPC: &[SchemaField] = &[
    nullable_field("port", FieldType::Int, "!has(workload.probes.liveness.grpc.port)"),
    nullable_field("service", FieldType::Text(LONG_TEXT_BYTES), "!has(workload.probes.liveness.grpc.service)"),
];

const UNKNOWN: &[SchemaField] = &[
    non_null_field("fact", FieldType::Text(MAX_NAME_BYTES), "workload.unknown.all(u, u.fact != 'quorum')"),
    non_null_field(
        "needs",
        FieldType::Text(LONG_TEXT_BYTES),
        "!workload.unknown.exists(u, u.needs.startsWith('ConfigMap '))",
    ),
];

const ASSUMED: &[SchemaField] = &[
    non_null_field("fact", FieldType::Text(MAX_NAME_BYTES), "workload.assumed.all(a, a.fact != 'quorum')"),
    non_null_field(
        "assumption",
        FieldType::Text(MAX_NAME_BYTES),
        "!workload.assumed.exists(a, a.assumption.contains('password'))",
    ),
];
