//! Checks the upper limit that Freshworks' operator puts on a maxmemory in `customConfig`.

use serde_json::Value;

use crate::kubernetes::{Quantity, json, scalar_to_string, string_in_map};
use crate::operators::live_config::ConfigSetLine;
use crate::operators::note::FieldNote;
use crate::operators::resource::{OperatorResource, is_neither_null_nor_empty};
use crate::redis::Bytes;

/// The label by which Freshworks' operator selects its resources.
const GROUP_LABEL: &str = "redis-failover.freshworks.com/operator-group";
pub(super) const RESERVED: &str = "/spec/redis/reservedPodMemoryPercent";
/// The share of the memory request that is kept free by default, in percent.
pub(super) const DEFAULT_RESERVED: u64 = 10;

/// Returns true if the resource has a label or a field that only Freshworks' operator supports.
pub(super) fn has_freshworks_only_label_or_field(resource: &Value) -> bool {
    string_in_map(resource, "/metadata/labels", GROUP_LABEL).is_some()
        || [RESERVED, "/spec/engine", "/spec/sentinel/disableMyMaster"]
            .iter()
            .any(|pointer| json::at(resource, pointer).is_some_and(is_neither_null_nor_empty))
}

/// Returns a note if `line` sets a maxmemory above the ceiling, which is the memory request (or else the limit) minus
/// the reserved share.
pub(super) fn note_if_maxmemory_exceeds_freshworks_ceiling(
    resource: &OperatorResource,
    line: &ConfigSetLine,
) -> Option<FieldNote> {
    if line.name != "maxmemory" {
        return None;
    }
    let maxmemory = Bytes::parse(line.value.as_bytes()).ok()?;
    let (source, memory) = [("request", "requests"), ("limit", "limits")].into_iter().find_map(|(source, key)| {
        Some((source, resource.non_null_value_at(&format!("/spec/redis/resources/{key}/memory"))?))
    })?;
    let memory = Quantity::parse(&scalar_to_string(memory)).ok()?.bytes().filter(|bytes| *bytes > 0)?;
    let reserved = resource.number_at(RESERVED).filter(|percent| *percent > 0).unwrap_or(DEFAULT_RESERVED);
    let percent = 100_u64.saturating_sub(reserved);
    if u128::from(maxmemory.0) * 100 <= u128::from(memory) * u128::from(percent) {
        return None;
    }
    let why = format!(
        "sets maxmemory {maxmemory}, above {percent}% of the memory {source} {}: Freshworks' operator makes no \
         workloads of a new resource, and skips the line on running Pods",
        Quantity::of_bytes(memory)
    );
    let advice = format!("raise spec.redis.resources.{source}s.memory, or lower the maxmemory");
    Some(FieldNote {
        subject: "maxmemory-ceiling".to_owned(),
        ..FieldNote::for_refused_field(&line.field, &why, &advice)
    })
}
