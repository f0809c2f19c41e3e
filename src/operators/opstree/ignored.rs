//! Finds the fields that OpsTree's CRDs accept but its operator ignores.

use super::config::{DYNAMIC, GATE, InitContainerConfigGate, MAXMEMORY_PERCENT_POINTER};
use super::set::CLAIM;
use crate::kubernetes::scalar_to_string;
use crate::operators::note::FieldNote;
use crate::operators::resource::OperatorResource;

/// Finds the fields of a `RedisCluster` that are set but have no effect.
pub(super) fn find_ignored_redis_cluster_fields(resource: &OperatorResource) -> Vec<FieldNote> {
    const WHY: &str = "has no effect in a RedisCluster";
    let mut ignored_fields = vec![
        ("/spec/resources".to_owned(), "move it to spec.kubernetesConfig.resources"),
        (
            "/spec/redisConfig/additionalRedisConfig".to_owned(),
            "move it to spec.redisLeader.redisConfig and spec.redisFollower.redisConfig",
        ),
    ];
    for role in ["redisLeader", "redisFollower"] {
        for key in ["maxMemoryPercentOfLimit", "dynamicConfig"] {
            ignored_fields.push((
                format!("/spec/{role}/redisConfig/{key}"),
                "move it to spec.redisConfig, which serves both roles",
            ));
        }
    }
    let set = ignored_fields.iter().filter(|(field, _)| resource.has_non_empty_value_at(field));
    let mut notes: Vec<FieldNote> =
        set.map(|(field, advice)| FieldNote::for_ignored_field(field, WHY, advice)).collect();
    if resource.has_non_empty_value_at(&format!("{CLAIM}/spec")) && !resource.is_true_at("/spec/persistenceEnabled") {
        let why = "has no effect without spec.persistenceEnabled: the data is on no volume";
        notes.push(FieldNote::for_ignored_field(CLAIM, why, "set spec.persistenceEnabled to true"));
    }
    notes
}

/// Returns a note if `maxMemoryPercentOfLimit` is set but may have no effect. `has_memory_limit` is true if the
/// resource gives any server a memory limit.
pub(super) fn note_if_maxmemory_percent_may_be_ignored(
    resource: &OperatorResource,
    gate: Option<InitContainerConfigGate>,
    has_memory_limit: bool,
) -> Option<FieldNote> {
    const ADVICE: &str = "set maxmemory in spec.redisConfig.dynamicConfig, or in the file of additionalRedisConfig";
    resource.number_at(MAXMEMORY_PERCENT_POINTER)?;
    if !has_memory_limit {
        let why = "has no effect without a memory limit in the resource";
        return Some(FieldNote::for_ignored_field(
            MAXMEMORY_PERCENT_POINTER,
            why,
            "set a memory limit, and run the operator with its feature gate",
        ));
    }
    let is_sent = resource.list_at(DYNAMIC).iter().any(|line| scalar_to_string(line).starts_with("maxmemory "));
    match gate {
        _ if is_sent => None,
        Some(InitContainerConfigGate::On) => None,
        Some(InitContainerConfigGate::Off) => Some(FieldNote::for_ignored_field(
            MAXMEMORY_PERCENT_POINTER,
            &format!("has no effect: the operator runs without its gate {GATE}"),
            ADVICE,
        )),
        None => {
            let why = format!("has no effect unless the operator runs with its gate {GATE}, which is off by default");
            Some(FieldNote::for_ignored_field(MAXMEMORY_PERCENT_POINTER, &why, ADVICE))
        }
    }
}

/// Returns a note if a `RedisReplication` with embedded Sentinels sets `spec.TLS`, which those Sentinels ignore.
pub(super) fn note_if_embedded_sentinels_ignore_tls(resource: &OperatorResource) -> Option<FieldNote> {
    const TLS: &str = "/spec/TLS";
    let why = "has no effect on the Sentinels of spec.sentinel: they call the TLS-only servers in plain text, and never fail over";
    let advice = "run the Sentinels as a RedisSentinel with TLS and `tls-replication yes`, unless your operator's release gives them TLS";
    resource.has_non_empty_value_at(TLS).then(|| FieldNote::for_ignored_field(TLS, why, advice))
}

/// Returns a note if `spec.sentinel.quorum` differs from the quorum that the operator really gives the embedded
/// Sentinels.
pub(super) fn note_if_embedded_sentinel_quorum_is_ignored(
    resource: &OperatorResource,
    effective_quorum: u64,
) -> Option<FieldNote> {
    const QUORUM: &str = "/spec/sentinel/quorum";
    let given = scalar_to_string(resource.non_null_value_at(QUORUM)?).parse::<u64>().ok()?;
    // The CRD defaults the quorum to 2, so in a stored resource that value may not come from the user.
    let is_default = given == 2 && resource.has_non_empty_value_at("/metadata/uid");
    let why = format!("has no effect: the operator uses size/2+1, which is {effective_quorum}");
    (given != effective_quorum && !is_default).then(|| FieldNote::for_ignored_field(QUORUM, &why, "remove the field"))
}
