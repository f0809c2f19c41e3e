//! Records the memory limits that an operator's resource was created with. Such a resource has no revisions. If the
//! operator itself raises `metadata.generation`, only this record proves that lowering a limit is not a rollback.
//!
//! The mark stores the record as `"revisions":{"limits":{"bytes":[2147483648],"generation":1}}`: the limit of each
//! component, and the last generation up to which the limits are known to be unchanged.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::ownership::MarkContent;
use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::kubernetes::{Snapshot, json};
use crate::operators::{CONTAINER, expand_into_components};

const RECORD_KEY: &str = "limits";

/// The memory limit of each component at creation, and the last generation known to have had these limits.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct InitialLimits {
    bytes: Vec<Option<u64>>,
    generation: u64,
}

impl InitialLimits {
    pub(crate) fn from_mark(mark: &MarkContent) -> Option<Self> {
        Self::deserialize(mark.record.as_ref()?.get(RECORD_KEY)?).ok()
    }

    /// Returns the record of a resource that is being created.
    pub(crate) fn for_new_resource(resource: &Value) -> Self {
        Self { bytes: list_component_memory_limits(resource), generation: 1 }
    }

    /// Returns true if `stored` never had other limits. `stored` may be one generation ahead of the record, because no
    /// generation with other limits can lie between the two.
    pub(crate) fn are_unchanged_since_creation(&self, stored: &Value) -> bool {
        matches!(read_generation(stored).checked_sub(self.generation), Some(0 | 1))
            && self.bytes == list_component_memory_limits(stored)
    }

    /// Returns the record after an update of the spec; `None` if the limits change, or may have changed while Plimsoll
    /// was not called.
    pub(crate) fn advance_generation_if_limits_unchanged(self, stored: &Value, new: &Value) -> Option<Self> {
        let is_kept = self.are_unchanged_since_creation(stored) && self.bytes == list_component_memory_limits(new);
        is_kept.then(|| Self { generation: read_generation(stored), ..self })
    }
}

/// Writes `limits` into the record of `mark`, or removes the recorded limits if `limits` is `None`.
pub(crate) fn write_initial_limits(mark: &mut MarkContent, limits: Option<&InitialLimits>) {
    let mut record = mark.record.as_ref().and_then(Value::as_object).cloned().unwrap_or_default();
    record.shift_remove(RECORD_KEY);
    record.extend(limits.map(|limits| (RECORD_KEY.to_owned(), json!(limits))));
    mark.record = if record.is_empty() { None } else { Some(Value::Object(record)) };
}

fn read_generation(resource: &Value) -> u64 {
    json::at(resource, "/metadata/generation").and_then(Value::as_u64).unwrap_or(1)
}

fn list_component_memory_limits(resource: &Value) -> Vec<Option<u64>> {
    let components =
        expand_into_components(resource, &Snapshot::new()).map_or_else(Vec::new, |expansion| expansion.components);
    let at = format!("{CONTAINER}/resources/limits/memory");
    components.iter().map(|component| json::at(&component.object, &at).and_then(parse_quantity_as_bytes)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resource(limit: &str, generation: u64) -> Value {
        json!({
            "apiVersion": "redis.redis.opstreelabs.in/v1beta2", "kind": "Redis",
            "metadata": {"name": "cart", "generation": generation},
            "spec": {"kubernetesConfig": {"image": "redis", "resources": {"limits": {"memory": limit}}}},
        })
    }

    #[test]
    fn stored_record_opens_whole() {
        let mut stored = resource("512Mi", 1);
        let mark = r#"{"v":1,"revisions":{"limits":{"bytes":[536870912],"generation":1}}}"#;
        stored["metadata"]["annotations"] = json!({"plimsoll.dev/applied": mark});
        assert_eq!(
            InitialLimits::from_mark(&MarkContent::read(&stored)),
            Some(InitialLimits::for_new_resource(&stored))
        );
    }

    #[test]
    fn record_is_valid_only_up_to_the_next_generation() {
        let first = InitialLimits::for_new_resource(&resource("0.5Gi", 1));
        assert!(first.are_unchanged_since_creation(&resource("512Mi", 2)));
        assert!(!first.are_unchanged_since_creation(&resource("1Gi", 2)));
        assert!(!first.are_unchanged_since_creation(&resource("512Mi", 3)), "the second may have had another limit");
    }

    #[test]
    fn an_update_extends_the_record_only_while_the_limits_stay() {
        let after = |stored, limit| {
            InitialLimits::for_new_resource(&resource("1Gi", 1))
                .advance_generation_if_limits_unchanged(&stored, &resource(limit, 0))
        };
        let extended = after(resource("1Gi", 2), "1Gi").unwrap();
        assert!(extended.are_unchanged_since_creation(&resource("1Gi", 3)));
        assert!(!extended.are_unchanged_since_creation(&resource("1Gi", 1)), "it is the record of a copy");
        assert_eq!(after(resource("1Gi", 2), "2Gi"), None);
        assert_eq!(after(resource("1Gi", 3), "1Gi"), None);
    }

    #[test]
    fn the_other_members_of_the_record_stay() {
        let mut marked = MarkContent { record: Some(json!({"spec.config": "116mb"})), ..MarkContent::default() };
        let (before, limits) = (marked.clone(), InitialLimits::for_new_resource(&resource("1Gi", 1)));
        write_initial_limits(&mut marked, Some(&limits));
        assert_eq!(InitialLimits::from_mark(&marked), Some(limits));
        write_initial_limits(&mut marked, None);
        assert_eq!(marked, before);
    }
}
