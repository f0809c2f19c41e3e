//! The allowed values of the model's enum fields. A CEL expression that compares such a field with any other string is
//! rejected.

pub(crate) const KINDS: &[&str] = &[
    "StatefulSet",
    "Deployment",
    "DaemonSet",
    "Pod",
    "ReplicaSet",
    "ReplicationController",
    "Rollout",
    "CloneSet",
    "DeploymentConfig",
];
pub(crate) const FLAVOURS: &[&str] = &["dragonfly", "bitnami", "bitnami-cluster", "official", "script", "plain"];
pub(crate) const TOPOLOGIES: &[&str] = &["standalone", "replication", "sentinel", "cluster", "unknown"];
pub(crate) const PERSISTENCES: &[&str] = &["aof", "rdb", "both", "none", "unknown"];
/// The container roles that a CEL expression may compare `role` with. `unknown` is omitted, because a role with that
/// value counts as an unknown fact.
pub(crate) const ROLES: &[&str] = &["server", "sentinel", "exporter", "client", "proxy", "other"];
