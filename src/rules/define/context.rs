//! The inputs of a rule besides the workload: the door, whether the servers may already have data, the values that
//! Plimsoll owns, and the policy's formula for maxmemory.

use std::collections::BTreeMap;

use crate::rules::define::door::Door;
use crate::rules::finding::applicability::Applicability;
use crate::rules::maxmemory::derivation::Derivation;
use crate::rules::maxmemory::size;
use crate::workload::{Container, Workload};

/// The inputs of a rule besides the workload, such as the door and the values that Plimsoll owns.
#[derive(Debug, Clone)]
pub(crate) struct Context<'a> {
    /// The door at which the workload is checked: admission, files or the cluster audit.
    pub(crate) door: Door,
    /// The workload's state: it is either being created, or may already have data.
    pub(crate) lifecycle: Lifecycle,
    /// The policy's settings for deriving maxmemory from the memory limit.
    pub(crate) derivation: Derivation,
    /// The values that Plimsoll owns according to the mark.
    pub(crate) owned: OwnedValues,
    /// The workload before an update.
    pub(crate) old: Option<&'a Workload>,
    /// The reason why the workload may already have data, as a message: `claim data-redis-0 may hold data`.
    pub(crate) data_holder: Option<String>,
    /// True if the request creates the StatefulSet's governing Service. Only then can that Service be made headless.
    pub(crate) service_is_new: bool,
    /// For each container, the peak in bytes that `plimsoll adopt` has just recorded on the stored workload.
    pub(crate) peaks: BTreeMap<String, u64>,
}

impl<'a> Context<'a> {
    /// Creates a context for a workload with no owned values and no previous state.
    #[must_use]
    pub(crate) fn new(door: Door, lifecycle: Lifecycle, derivation: Derivation) -> Self {
        Self {
            door,
            lifecycle,
            derivation,
            owned: OwnedValues::default(),
            old: None,
            data_holder: None,
            service_is_new: false,
            peaks: BTreeMap::new(),
        }
    }

    /// Sets the values that Plimsoll owns.
    #[must_use]
    pub(crate) fn owned(mut self, owned: OwnedValues) -> Self {
        self.owned = owned;
        self
    }

    /// Sets the workload as it was before the update.
    #[must_use]
    pub(crate) fn old(mut self, old: Option<&'a Workload>) -> Self {
        self.old = old;
        self
    }

    /// Sets the reason that messages give for why the workload may already have data.
    #[must_use]
    pub(crate) fn data_holder(mut self, data_holder: Option<String>) -> Self {
        self.data_holder = data_holder;
        self
    }

    /// Sets whether the request creates the governing Service, which can then still be made headless.
    #[must_use]
    pub(crate) fn service_is_new(mut self, service_is_new: bool) -> Self {
        self.service_is_new = service_is_new;
        self
    }

    #[must_use]
    pub(crate) fn peaks(mut self, peaks: BTreeMap<String, u64>) -> Self {
        self.peaks = peaks;
        self
    }

    /// Returns `Safe` if the workload is being created or Plimsoll owns the value at `path`. Otherwise returns
    /// `Unsafe`, because the fix could harm existing data.
    #[must_use]
    pub(crate) fn safe_on_create(&self, container: &str, path: &str) -> Applicability {
        let is_safe = self.lifecycle == Lifecycle::Creating || self.owned.contains(container, path);
        if is_safe { Applicability::Safe } else { Applicability::Unsafe }
    }

    /// Derives a server's maxmemory from its memory limit. While the limit is unchanged, an owned maxmemory is never
    /// lowered, and it stays exactly as it is if it was derived with the same `headroom` setting.
    #[must_use]
    pub(crate) fn maxmemory_for(&self, workload: &Workload, server: &Container, limit_bytes: u64) -> Option<u64> {
        let derived = self.derivation.maxmemory_for(workload, server, limit_bytes)?;
        if let Some(owned) = self.owned.maxmemory(&server.name).filter(|owned| owned.limit_bytes == limit_bytes)
            && self.derivation.headroom().is_some()
            && self.owned.find_maxmemory_formula(&server.name) == Some(self.derivation.name().as_str())
        {
            return Some(owned.bytes); // An earlier Plimsoll release may have used another formula for this value.
        }
        Some(self.raise_derived_maxmemory_to_owned_value(&server.name, limit_bytes, derived))
    }

    /// Returns true if the request updates an existing Pod, as a resize does. A Pod's arguments can't be changed.
    pub(crate) fn is_update_of_existing_pod(&self, workload: &Workload) -> bool {
        self.door == Door::Admission && workload.object.kind == "Pod" && self.old.is_some()
    }

    fn raise_derived_maxmemory_to_owned_value(&self, container: &str, limit_bytes: u64, derived_bytes: u64) -> u64 {
        match self.owned.maxmemory(container) {
            _ if self.derivation.asked_share().is_some() => derived_bytes,
            // Even with a higher limit, the current formula may give less than the maxmemory that Plimsoll owns.
            Some(owned) if owned.limit_bytes <= limit_bytes && self.derivation.is_resilient() => {
                let max_bytes =
                    if self.derivation.override_ { self.derivation.ratio.of(limit_bytes) } else { u64::MAX };
                if owned.bytes <= max_bytes { derived_bytes.max(owned.bytes) } else { derived_bytes }
            }
            Some(owned) if owned.limit_bytes == limit_bytes && !self.derivation.override_ => {
                derived_bytes.max(owned.bytes)
            }
            _ => derived_bytes,
        }
    }
}

/// The state of a workload's servers: new and empty, or possibly with data that a fix could harm.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lifecycle {
    /// The workload is being created, and no earlier Pods or claims of it exist.
    Creating,
    /// The workload exists or may exist, so its servers may have data.
    MayHoldData,
}

/// The values of one workload that the mark names as owned.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct OwnedValues {
    values: Vec<OwnedValue>,
}

impl OwnedValues {
    /// Returns true if Plimsoll wrote a container's limit from a LimitRange's default.
    pub(crate) fn is_limit_from_limit_range(&self, container: &str) -> bool {
        self.values.iter().any(|value| value.container == container && value.is_from_limit_range && !value.is_waiting)
    }

    /// Returns true if Plimsoll owns the value at this path of a container.
    #[must_use]
    pub(crate) fn contains(&self, container: &str, path: &str) -> bool {
        self.find_value(container, path).is_some_and(|value| !value.is_waiting)
    }

    /// Returns true if the mark lists the directive as awaited: Plimsoll may set it once the user's configuration does
    /// not.
    #[must_use]
    pub(crate) fn is_waiting(&self, container: &str, path: &str) -> bool {
        self.find_value(container, path).is_some_and(|value| value.is_waiting)
    }

    fn find_maxmemory_formula(&self, container: &str) -> Option<&str> {
        self.find_value(container, size::MAXMEMORY).filter(|value| !value.is_waiting)?.formula.as_deref()
    }

    fn find_value(&self, container: &str, path: &str) -> Option<&OwnedValue> {
        self.values.iter().find(|value| value.container == container && value.path == path)
    }

    /// The owned maxmemory of a container.
    #[must_use]
    pub(crate) fn maxmemory(&self, container: &str) -> Option<OwnedMaxmemory> {
        self.find_value(container, size::MAXMEMORY)?.maxmemory
    }
}

impl FromIterator<OwnedValue> for OwnedValues {
    fn from_iter<Values: IntoIterator<Item = OwnedValue>>(values: Values) -> Self {
        Self { values: values.into_iter().collect() }
    }
}

/// A value that the mark names as owned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct OwnedValue {
    /// The name of the container that has the value.
    pub(crate) container: String,
    /// The path in the container, such as `resources.requests.memory`, or a directive, such as `maxmemory`.
    pub(crate) path: String,
    /// The size and the memory limit that it was derived from, if the value is a maxmemory.
    pub(crate) maxmemory: Option<OwnedMaxmemory>,
    /// True if the value is an awaited directive: the object lacks it, and Plimsoll writes it once no other source sets
    /// it.
    pub(crate) is_waiting: bool,
    /// The formula that derived the value, under its name in the mark, such as `ratio:0.75`.
    pub(crate) formula: Option<String>,
    /// True if the value is a memory limit that came from a LimitRange's default.
    pub(crate) is_from_limit_range: bool,
}

/// A maxmemory that Plimsoll has set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OwnedMaxmemory {
    /// The maxmemory in bytes.
    pub(crate) bytes: u64,
    /// The memory limit, in bytes, from which the maxmemory was derived.
    pub(crate) limit_bytes: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;
    const GIB: u64 = 1 << 30;

    #[test]
    fn an_owned_value_is_not_lowered_while_the_limit_is_unchanged() {
        let maxmemory = OwnedValue {
            container: "redis".to_owned(),
            path: "maxmemory".to_owned(),
            maxmemory: Some(OwnedMaxmemory { bytes: 800 * MIB, limit_bytes: GIB }),
            is_waiting: false,
            formula: None,
            is_from_limit_range: false,
        };
        let owned = std::iter::once(maxmemory).collect();
        let context = Context::new(Door::Admission, Lifecycle::MayHoldData, Derivation::default()).owned(owned);
        assert_eq!(context.raise_derived_maxmemory_to_owned_value("redis", GIB, 768 * MIB), 800 * MIB);
        assert_eq!(context.raise_derived_maxmemory_to_owned_value("redis", GIB / 2, 384 * MIB), 384 * MIB);
        assert_eq!(context.raise_derived_maxmemory_to_owned_value("other", GIB, 768 * MIB), 768 * MIB);
        assert_eq!(context.safe_on_create("redis", "maxmemory"), Applicability::Safe);
        assert_eq!(context.safe_on_create("redis", "resources.limits.memory"), Applicability::Unsafe);
    }
}
