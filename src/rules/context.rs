//! What a rule may know besides the workload: at which door it is checked, whether data may be running, what we wrote
//! ourselves, how maxmemory is derived.

use super::finding::Applicability;
use super::info::Door;
use super::maxmemory::derivation::Derivation;
use super::maxmemory::size;
use crate::workload::{Container, Workload};

/// What a rule may know besides the workload.
#[derive(Debug, Clone)]
pub struct Context<'a> {
    /// Where the workload is checked.
    pub door: Door,
    /// Whether a data set may be running.
    pub lifecycle: Lifecycle,
    /// How the policy derives maxmemory.
    pub derivation: Derivation,
    /// The values that Plimsoll owns according to the mark.
    pub owned: OwnedValues,
    /// The workload before an update.
    pub old: Option<&'a Workload>,
    /// What may hold its data, in the words of messages: `claim data-redis-0 may hold data`.
    pub data_holder: Option<String>,
    /// Whether the governing Service is the object under review, being created: then it can still be made headless.
    pub service_is_new: bool,
}

impl<'a> Context<'a> {
    /// A workload with no owned values and no previous state.
    #[must_use]
    pub fn new(door: Door, lifecycle: Lifecycle, derivation: Derivation) -> Self {
        Self {
            door,
            lifecycle,
            derivation,
            owned: OwnedValues::default(),
            old: None,
            data_holder: None,
            service_is_new: false,
        }
    }

    /// The same with the owned values.
    #[must_use]
    pub fn owned(mut self, owned: OwnedValues) -> Self {
        self.owned = owned;
        self
    }

    /// The same with the workload before an update.
    #[must_use]
    pub fn old(mut self, old: Option<&'a Workload>) -> Self {
        self.old = old;
        self
    }

    /// The same with the words for what may hold data.
    #[must_use]
    pub fn data_holder(mut self, data_holder: Option<String>) -> Self {
        self.data_holder = data_holder;
        self
    }

    /// The same with a governing Service that may still be made headless.
    #[must_use]
    pub fn service_is_new(mut self, service_is_new: bool) -> Self {
        self.service_is_new = service_is_new;
        self
    }

    /// The applicability of a fix that is Safe on CREATE or for an owned value, and Unsafe on a running data set.
    #[must_use]
    pub fn safe_on_create(&self, container: &str, path: &str) -> Applicability {
        let is_safe = self.lifecycle == Lifecycle::Creating || self.owned.contains(container, path);
        if is_safe { Applicability::Safe } else { Applicability::Unsafe }
    }

    /// The maxmemory of a server, derived from a limit. While the limit is unchanged, an owned value never
    /// gets lower, and one that the same headroom gave stays as it is.
    #[must_use]
    pub fn maxmemory_for(&self, workload: &Workload, server: &Container, limit_bytes: u64) -> Option<u64> {
        let derived = self.derivation.maxmemory_for(workload, server, limit_bytes)?;
        if let Some(owned) = self.owned.maxmemory(&server.name).filter(|owned| owned.limit_bytes == limit_bytes)
            && self.derivation.headroom.is_some()
            && self.owned.derivations.contains(&(server.name.clone(), self.derivation.name()))
        {
            return Some(owned.bytes); // An earlier release may have derived it by another model.
        }
        Some(self.not_below_owned(&server.name, limit_bytes, derived))
    }

    /// Returns true for an update of a Pod, such as a resize. Its arguments can't be changed.
    pub(crate) fn is_running_pod(&self, workload: &Workload) -> bool {
        self.door == Door::Admission && workload.object.kind == "Pod" && self.old.is_some()
    }

    pub(super) fn not_below_owned(&self, container: &str, limit_bytes: u64, derived: u64) -> u64 {
        match self.owned.maxmemory(container) {
            // A higher limit may still give less than an earlier derivation did.
            Some(owned) if owned.limit_bytes <= limit_bytes && self.derivation.is_resilient() => {
                let most = if self.derivation.override_ { self.derivation.ratio.of(limit_bytes) } else { u64::MAX };
                if owned.bytes <= most { derived.max(owned.bytes) } else { derived }
            }
            Some(owned) if owned.limit_bytes == limit_bytes && !self.derivation.override_ => derived.max(owned.bytes),
            _ => derived,
        }
    }
}

/// Whether a data set may be running behind the workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lifecycle {
    /// It is being created, and nothing of it exists.
    Creating,
    /// It exists, or may.
    MayHoldData,
}

/// The values of one workload that the mark names as owned.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OwnedValues {
    values: Vec<OwnedValue>,
    /// The containers with an owned maxmemory, each with the name of its derivation.
    derivations: Vec<(String, String)>,
    /// The containers with an owned limit that a LimitRange's default gave.
    default_limits: Vec<String>,
}

impl OwnedValues {
    /// Records the derivation that gave a container its maxmemory, as the mark names it.
    pub(crate) fn derived_by(&mut self, container: &str, name: &str) {
        self.derivations.push((container.to_owned(), name.to_owned()));
    }

    pub(crate) fn add_default_limit(&mut self, container: &str) {
        self.default_limits.push(container.to_owned());
    }

    /// Returns true if Plimsoll wrote a container's limit from a LimitRange's default.
    pub(crate) fn has_default_limit(&self, container: &str) -> bool {
        self.default_limits.iter().any(|name| name == container)
    }

    /// Whether Plimsoll owns the value at this path of a container.
    #[must_use]
    pub fn contains(&self, container: &str, path: &str) -> bool {
        self.find(container, path).is_some_and(|value| !value.is_waiting)
    }

    /// Whether Plimsoll may set a server's directive once nobody else sets it.
    #[must_use]
    pub fn is_waiting(&self, container: &str, path: &str) -> bool {
        self.find(container, path).is_some_and(|value| value.is_waiting)
    }

    fn find(&self, container: &str, path: &str) -> Option<&OwnedValue> {
        self.values.iter().find(|value| value.container == container && value.path == path)
    }

    /// The owned maxmemory of a container.
    #[must_use]
    pub fn maxmemory(&self, container: &str) -> Option<OwnedMaxmemory> {
        self.find(container, size::MAXMEMORY)?.maxmemory
    }
}

impl FromIterator<OwnedValue> for OwnedValues {
    fn from_iter<Values: IntoIterator<Item = OwnedValue>>(values: Values) -> Self {
        Self { values: values.into_iter().collect(), ..Self::default() }
    }
}

/// A value that the mark names as owned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnedValue {
    /// The container.
    pub container: String,
    /// The path in it, such as `resources.requests.memory`, or a directive, such as `maxmemory`.
    pub path: String,
    /// Its numbers, where it is a maxmemory.
    pub maxmemory: Option<OwnedMaxmemory>,
    /// Whether the object lacks it: a directive that waits until nobody else says anything.
    pub is_waiting: bool,
}

/// A maxmemory that Plimsoll has set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OwnedMaxmemory {
    /// Its value.
    pub bytes: u64,
    /// The memory limit that it was derived from.
    pub limit_bytes: u64,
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
        };
        let owned = std::iter::once(maxmemory).collect();
        let context = Context::new(Door::Admission, Lifecycle::MayHoldData, Derivation::default()).owned(owned);
        assert_eq!(context.not_below_owned("redis", GIB, 768 * MIB), 800 * MIB);
        assert_eq!(context.not_below_owned("redis", GIB / 2, 384 * MIB), 384 * MIB);
        assert_eq!(context.not_below_owned("other", GIB, 768 * MIB), 768 * MIB);
        assert_eq!(context.safe_on_create("redis", "maxmemory"), Applicability::Safe);
        assert_eq!(context.safe_on_create("redis", "resources.limits.memory"), Applicability::Unsafe);
    }
}
