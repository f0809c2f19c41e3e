//! Declares the CEL variable `workload` of custom rules, which is the JSON that `inspect` prints.
//!
//! `workload/fields.rs` documents the fields. This table adds size limits, enum values and an example for each field,
//! and a test checks that both have the same fields and types.

use std::sync::LazyLock;

use super::on_demand::{PURPOSE, SECURITY_CONTEXT, VERSION};
use super::{samples, words};
use crate::cel::{Amounts, Field, FieldType, Language, NAME, Schema, field, nullable, one_of, unseen_as, unseen_with};
use crate::kubernetes::{self, Quantity};
use crate::yaml::hint_within;

/// The CEL environment in which custom rules are compiled and evaluated.
pub(crate) static LANGUAGE: LazyLock<Language> = LazyLock::new(|| {
    Language::new::<Quantities>(Schema {
        variable: "workload",
        fields: WORKLOAD,
        example: "workload.quorum",
        hint: |name, names| hint_within(MAX_NAMES_IN_HINT, name, names),
        samples: samples::list_sample_models,
    })
});

/// Returns true if a field of the CEL variable `workload` comes from a related object of this kind. Admission looks up
/// these kinds for any policy with a custom rule.
pub(crate) fn can_rules_read_related_kind(kind: &kubernetes::Kind) -> bool {
    matches!(kind.name, "Service" | "PersistentVolumeClaim")
}

/// The maximum number of field names listed in the error for an unknown field; enough for all fields of `workload`.
const MAX_NAMES_IN_HINT: usize = 36;
const LONG_TEXT_BYTES: u64 = 1024;
const MAX_ARGUMENT_BYTES: u64 = 4096;
const MAX_ARGUMENTS: u64 = 64;
/// The maximum length of a list of containers; more than any real Pod has.
const MAX_CONTAINERS: u64 = 64;
/// The maximum length of a list of access modes. Kubernetes has four.
const MAX_ACCESS_MODES: u64 = 8;

/// Parses and formats Kubernetes quantities, such as `512Mi`, for the CEL functions `quantity` and `formatQuantity`.
struct Quantities;

impl Amounts for Quantities {
    fn parse(text: &str) -> Option<i64> {
        Quantity::parse(text).ok()?.bytes().and_then(|bytes| i64::try_from(bytes).ok())
    }

    fn format(units: i64) -> Option<String> {
        Quantity::parse(&units.to_string()).ok().map(|quantity| quantity.to_string())
    }
}

/// The fields of the CEL variable `workload`. `inspect` prints only the fields before `labels`.
pub(crate) const WORKLOAD: &[Field] = &[
    field("apiVersion", FieldType::Text(NAME), "workload.apiVersion == 'apps/v1'"),
    one_of(words::KINDS, field("kind", FieldType::Text(NAME), "workload.kind == 'StatefulSet'")),
    field("namespace", FieldType::Text(NAME), "workload.namespace != 'default'"),
    field("name", FieldType::Text(NAME), "!workload.name.startsWith('test-')"),
    one_of(words::FLAVOURS, field("flavour", FieldType::Text(NAME), "workload.flavour in ['bitnami', 'official']")),
    one_of(words::TOPOLOGIES, field("topology", FieldType::Text(NAME), "workload.topology == 'sentinel'")),
    nullable("replicas", FieldType::Int, "has(workload.replicas) && workload.replicas >= 3"),
    field(
        "containers",
        FieldType::List(&FieldType::Object(CONTAINER), MAX_CONTAINERS),
        "workload.containers.exists(c, c.role == 'exporter')",
    ),
    field("memory", FieldType::Object(MEMORY), "has(workload.memory.limit_bytes)"),
    nullable(
        "maxmemory_bytes",
        FieldType::Int,
        "has(workload.maxmemory_bytes) && workload.maxmemory_bytes <= quantity('8Gi')",
    ),
    unseen_with(
        "maxmemory_bytes",
        nullable(
            "maxmemory_origin",
            FieldType::Object(ORIGIN),
            "has(workload.maxmemory_origin) && workload.maxmemory_origin.object.kind == 'ConfigMap'",
        ),
    ),
    nullable("maxmemory_policy", FieldType::Word, "workload.maxmemory_policy == 'noeviction'"),
    one_of(words::PERSISTENCES, field("persistence", FieldType::Text(NAME), "workload.persistence in ['aof', 'both']")),
    nullable("storage", FieldType::Object(STORAGE), "!has(workload.storage) || workload.storage.source != 'empty-dir'"),
    nullable("sentinels", FieldType::Int, "workload.sentinels == null || workload.sentinels % 2 == 1"),
    nullable("quorum", FieldType::Int, "workload.quorum == null || workload.quorum >= 2"),
    nullable(
        "governing_service",
        FieldType::Text(NAME),
        "workload.kind != 'StatefulSet' || has(workload.governing_service)",
    ),
    nullable("governing_service_headless", FieldType::Bool, "workload.governing_service_headless != false"),
    field("probes", FieldType::Object(PROBES), "has(workload.probes.readiness.periodSeconds)"),
    field(
        "unknown",
        FieldType::List(&FieldType::Object(UNKNOWN), MAX_CONTAINERS),
        "!workload.unknown.exists(u, u.fact == 'persistence')",
    ),
    field(
        "assumed",
        FieldType::List(&FieldType::Object(ASSUMED), MAX_CONTAINERS),
        "!workload.assumed.exists(a, a.fact == 'maxmemory_bytes')",
    ),
    field("labels", FieldType::Map(NAME), "workload.labels['team'] != null"),
    field("pod_labels", FieldType::Map(NAME), "'app.kubernetes.io/name' in workload.pod_labels"),
    Field {
        secret: true,
        ..field("directives", FieldType::Map(LONG_TEXT_BYTES), "workload.directives['appendfsync'] != 'no'")
    },
    Field {
        secret: true,
        ..field("annotations", FieldType::Map(LONG_TEXT_BYTES), "'example.com/owner' in workload.annotations")
    },
    Field {
        secret: true,
        ..field("pod_annotations", FieldType::Map(LONG_TEXT_BYTES), "workload.pod_annotations['a'] != 'b'")
    },
    nullable("priority_class", FieldType::Text(NAME), "workload.priority_class == 'critical'"),
    field("security_context", FieldType::Object(SECURITY_CONTEXT), "workload.security_context.runAsNonRoot == true"),
    field("version", FieldType::Object(VERSION), "has(workload.version.major) && workload.version.major >= 7"),
    field("purpose", FieldType::Object(PURPOSE), "has(workload.purpose.value)"),
    field(
        "init_containers",
        FieldType::List(&FieldType::Object(INIT_CONTAINER), MAX_CONTAINERS),
        "size(workload.init_containers) <= 2",
    ),
    nullable(SERVERS_FIELD, FieldType::Int, "!has(workload.servers) || workload.servers >= 3"),
];

/// The name of the server count, the only CEL field that is read from other workloads.
pub(super) const SERVERS_FIELD: &str = "servers";

const INIT_CONTAINER: &[Field] = &[
    field("name", FieldType::Text(NAME), "workload.init_containers.all(c, c.name != 'debug')"),
    field("image", FieldType::Text(LONG_TEXT_BYTES), "workload.init_containers.all(c, !c.image.endsWith(':latest'))"),
];

const CONTAINER: &[Field] = &[
    field("name", FieldType::Text(NAME), "workload.containers.all(c, c.name != 'debug')"),
    field("image", FieldType::Text(LONG_TEXT_BYTES), "workload.containers.all(c, !c.image.endsWith(':latest'))"),
    unseen_as(
        "unknown",
        one_of(words::ROLES, field("role", FieldType::Text(NAME), "workload.containers.exists(c, c.role == 'server')")),
    ),
    field(
        "memory",
        FieldType::Object(MEMORY),
        "workload.containers.all(c, c.memory.request_bytes == c.memory.limit_bytes)",
    ),
    field(
        "probes",
        FieldType::Object(PROBES),
        "workload.containers.filter(c, c.role == 'sentinel').all(c, has(c.probes.liveness.periodSeconds))",
    ),
];

const MEMORY: &[Field] = &[
    nullable("request_bytes", FieldType::Int, "workload.memory.request_bytes == workload.memory.limit_bytes"),
    nullable(
        "limit_bytes",
        FieldType::Int,
        "has(workload.memory.limit_bytes) && workload.memory.limit_bytes >= quantity('512Mi')",
    ),
];

const ORIGIN: &[Field] = &[
    field(
        "object",
        FieldType::Object(OBJECT),
        "!has(workload.maxmemory_origin) || workload.maxmemory_origin.object.kind in ['ConfigMap', 'StatefulSet']",
    ),
    field(
        "at",
        FieldType::Text(LONG_TEXT_BYTES),
        "has(workload.maxmemory_origin) && workload.maxmemory_origin.at.startsWith('/data/')",
    ),
    nullable("line", FieldType::Int, "has(workload.maxmemory_origin.line) && workload.maxmemory_origin.line > 1"),
];

const OBJECT: &[Field] = &[
    field(
        "apiVersion",
        FieldType::Text(NAME),
        "has(workload.maxmemory_origin) && workload.maxmemory_origin.object.apiVersion == 'v1'",
    ),
    field(
        "kind",
        FieldType::Text(NAME),
        "has(workload.maxmemory_origin) && workload.maxmemory_origin.object.kind == 'ConfigMap'",
    ),
    field(
        "namespace",
        FieldType::Text(NAME),
        "has(workload.maxmemory_origin) && workload.maxmemory_origin.object.namespace == workload.namespace",
    ),
    field(
        "name",
        FieldType::Text(NAME),
        "!has(workload.maxmemory_origin) || workload.maxmemory_origin.object.name != 'shared-config'",
    ),
];

const STORAGE: &[Field] = &[
    nullable(
        "directory",
        FieldType::Text(LONG_TEXT_BYTES),
        "has(workload.storage.directory) && workload.storage.directory == '/data'",
    ),
    nullable("volume", FieldType::Text(NAME), "has(workload.storage.volume)"),
    field(
        "source",
        FieldType::Text(NAME),
        "has(workload.storage) && workload.storage.source in ['claim-template', 'claim']",
    ),
    nullable("claim", FieldType::Text(NAME), "!has(workload.storage.claim) || workload.storage.claim != 'shared'"),
    nullable(
        "storage_bytes",
        FieldType::Int,
        "!has(workload.storage.storage_bytes) || workload.storage.storage_bytes >= quantity('1Gi')",
    ),
    field(
        "access_modes",
        FieldType::List(&FieldType::Text(NAME), MAX_ACCESS_MODES),
        "!has(workload.storage) || workload.storage.access_modes.all(m, m != 'ReadWriteMany')",
    ),
    nullable(
        "storage_class",
        FieldType::Text(NAME),
        "!has(workload.storage) || workload.storage.storage_class != 'standard'",
    ),
];

const PROBES: &[Field] = &[
    nullable("liveness", FieldType::Object(PROBE), "has(workload.probes.liveness)"),
    nullable("readiness", FieldType::Object(PROBE), "has(workload.probes.readiness)"),
    nullable("startup", FieldType::Object(PROBE), "!has(workload.probes.startup)"),
];

const PROBE: &[Field] = &[
    nullable(
        "initialDelaySeconds",
        FieldType::Int,
        "has(workload.probes.liveness.initialDelaySeconds) && workload.probes.liveness.initialDelaySeconds >= 10",
    ),
    nullable(
        "timeoutSeconds",
        FieldType::Int,
        "has(workload.probes.liveness.timeoutSeconds) && workload.probes.liveness.timeoutSeconds >= 5",
    ),
    nullable(
        "periodSeconds",
        FieldType::Int,
        "!has(workload.probes.readiness.periodSeconds) || workload.probes.readiness.periodSeconds <= 10",
    ),
    nullable(
        "successThreshold",
        FieldType::Int,
        "!has(workload.probes.readiness) || workload.probes.readiness.successThreshold in [null, 1]",
    ),
    nullable(
        "failureThreshold",
        FieldType::Int,
        "has(workload.probes.liveness.failureThreshold) && workload.probes.liveness.failureThreshold >= 5",
    ),
    nullable(
        "terminationGracePeriodSeconds",
        FieldType::Int,
        "!has(workload.probes.liveness.terminationGracePeriodSeconds)",
    ),
    nullable("exec", FieldType::Object(EXEC), "has(workload.probes.liveness.exec)"),
    nullable("httpGet", FieldType::Object(HTTP_GET), "!has(workload.probes.liveness.httpGet)"),
    nullable("tcpSocket", FieldType::Object(TCP_SOCKET), "!has(workload.probes.readiness.tcpSocket)"),
    nullable("grpc", FieldType::Object(GRPC), "!has(workload.probes.liveness.grpc)"),
];

const EXEC: &[Field] = &[Field {
    secret: true,
    ..nullable(
        "command",
        FieldType::List(&FieldType::Text(MAX_ARGUMENT_BYTES), MAX_ARGUMENTS),
        "!has(workload.probes.liveness.exec.command) || workload.probes.liveness.exec.command.exists(w, w.contains('ping'))",
    )
}];

const HTTP_GET: &[Field] = &[
    nullable(
        "path",
        FieldType::Text(LONG_TEXT_BYTES),
        "!has(workload.probes.liveness.httpGet.path) || workload.probes.liveness.httpGet.path != '/metrics'",
    ),
    nullable(
        "port",
        FieldType::Either,
        "!has(workload.probes.liveness.httpGet.port) || workload.probes.liveness.httpGet.port != 9121",
    ),
    nullable(
        "scheme",
        FieldType::Text(NAME),
        "!has(workload.probes.liveness.httpGet) || workload.probes.liveness.httpGet.scheme == 'HTTPS'",
    ),
    nullable("host", FieldType::Text(LONG_TEXT_BYTES), "!has(workload.probes.liveness.httpGet.host)"),
];

const TCP_SOCKET: &[Field] = &[
    nullable(
        "port",
        FieldType::Either,
        "!has(workload.probes.liveness.tcpSocket.port) || workload.probes.liveness.tcpSocket.port in [6379, 'redis']",
    ),
    nullable("host", FieldType::Text(LONG_TEXT_BYTES), "!has(workload.probes.liveness.tcpSocket.host)"),
];

const GRPC: &[Field] = &[
    nullable("port", FieldType::Int, "!has(workload.probes.liveness.grpc.port)"),
    nullable("service", FieldType::Text(LONG_TEXT_BYTES), "!has(workload.probes.liveness.grpc.service)"),
];

const UNKNOWN: &[Field] = &[
    field("fact", FieldType::Text(NAME), "workload.unknown.all(u, u.fact != 'quorum')"),
    field("needs", FieldType::Text(LONG_TEXT_BYTES), "!workload.unknown.exists(u, u.needs.startsWith('ConfigMap '))"),
];

const ASSUMED: &[Field] = &[
    field("fact", FieldType::Text(NAME), "workload.assumed.all(a, a.fact != 'quorum')"),
    field("assumption", FieldType::Text(NAME), "!workload.assumed.exists(a, a.assumption.contains('password'))"),
];
