//! A PersistentVolumeClaim, as written in a template or stored in the cluster.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, Pointer, array_at, json, text_at};
use crate::workload::long_names::truncate_name_to_byte_limit;
use crate::workload::resources::Amount;

/// The longest `accessModes` list that is read. Only four modes exist, so a longer list is ignored.
const MAX_MODES: usize = 8;

/// The size, access modes and storage class of a PersistentVolumeClaim or claim template.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Claim {
    /// The object that declares the claim: the claim itself, or the workload that has its template.
    pub(crate) object: ObjectRef,
    /// The claim's size: the requested storage, or a bound claim's capacity if that is larger; `None` if neither is a
    /// valid quantity. The JSON pointer in the `Amount` is a path within the object that declares the claim.
    pub(crate) storage: Option<Amount>,
    /// The access modes as written: `ReadWriteOnce`, `ReadWriteOncePod`, `ReadWriteMany` or `ReadOnlyMany`.
    pub(crate) access_modes: Vec<String>,
    /// The name of the storage class; `None` for the cluster's default.
    pub(crate) storage_class: Option<String>,
}

impl Claim {
    /// Reads a claim from its `spec`. `status_capacity` is the `status.capacity.storage` of a bound claim.
    pub(super) fn from_spec(
        object: ObjectRef,
        spec_at: &Pointer,
        spec: &Value,
        status_capacity: Option<&Value>,
    ) -> Self {
        let storage_at = spec_at.join("resources/requests/storage");
        let status_capacity =
            status_capacity.and_then(|status_capacity| Amount::parse_quantity(status_capacity, storage_at.clone()));
        let requested = json::at(spec, "/resources/requests/storage")
            .and_then(|requested| Amount::parse_quantity(requested, storage_at));
        let modes = Some(array_at(spec, "/accessModes")).filter(|modes| modes.len() <= MAX_MODES).unwrap_or_default();
        let class = text_at(spec, "/storageClassName");
        Self {
            object,
            // On a tie, `max_by_key` returns the last amount, which is the request as the user wrote it.
            storage: status_capacity.into_iter().chain(requested).max_by_key(|amount| amount.bytes),
            access_modes: modes
                .iter()
                .filter_map(Value::as_str)
                .filter(|mode| !mode.is_empty())
                .map(truncate_name_to_byte_limit)
                .collect(),
            storage_class: (!class.is_empty()).then(|| truncate_name_to_byte_limit(class)),
        }
    }

    /// Reads a PersistentVolumeClaim object.
    pub(super) fn from_claim_object(claim: &Value) -> Self {
        let spec = claim.get("spec").unwrap_or(&Value::Null);
        Self::from_spec(ObjectRef::of(claim), &Pointer::new("/spec"), spec, json::at(claim, "/status/capacity/storage"))
    }

    /// Returns true if only one node, or only one Pod, may write to the claim at a time.
    #[must_use]
    pub(crate) fn is_exclusive(&self) -> bool {
        let has_mode = |mode: &str| self.access_modes.iter().any(|written| written == mode);
        (has_mode("ReadWriteOnce") || has_mode("ReadWriteOncePod")) && !has_mode("ReadWriteMany")
    }
}
