//! Records which objects of a cluster were not read, so that a failed look-up is treated as unknown and not as absent.

use std::collections::BTreeMap;

use crate::kubernetes::{Kind, Lookup};

/// The kinds and namespaces of a cluster that were not read. An object of these that is not found is unknown, not
/// absent.
#[derive(Debug, Clone, Default)]
pub(crate) struct UnseenClusterObjects {
    /// The kinds that were not read completely, each with the reason.
    pub(crate) kinds: BTreeMap<&'static Kind, String>,
    /// The namespaces that were read; empty if all were.
    pub(crate) namespaces: Vec<String>,
}

impl UnseenClusterObjects {
    /// Returns the reason why the object of a look-up may exist although it was not found; `None` if it is known to be
    /// absent.
    pub(crate) fn reason_lookup_is_unknown(&self, lookup: &Lookup) -> Option<&str> {
        let Some(kind) = lookup.kind() else { return Some("objects of its kind are not read") };
        if *kind == Kind::STORAGE_CLASS {
            return self.kinds.get(kind).map(String::as_str); // StorageClasses are not namespaced.
        }
        if *kind == Kind::RESOURCE_QUOTA {
            // Only fixes depend on ResourceQuotas. If they were not read, the report assumes that no quota applies.
            return self.kinds.get(kind).map(String::as_str);
        }
        if !self.namespaces.is_empty() && self.namespaces.iter().all(|read| read != lookup.namespace()) {
            return Some("its namespace was not read");
        }
        self.kinds.get(kind).map(String::as_str)
    }
}
