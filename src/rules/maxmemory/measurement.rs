//! The annotation in which `plimsoll adopt` records the data sizes of a workload's servers, and the changes that it
//! made.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::kubernetes::string_in_map;
use crate::rules::finding::withheld::ADOPT;
use crate::rules::maxmemory::ratio::Ratio;

/// The name of the annotation. It is on the workload and not on the Pod template, so writing it restarts no Pod.
pub(crate) const MEASURED_ANNOTATION: &str = "plimsoll.dev/measured";

const VERSION: u8 = 1;
const HOUR: i64 = 60 * 60;
const DAY: i64 = 24 * HOUR;
/// The age in days at which a measurement becomes too old to rely on.
const STALE_AFTER_DAYS: i64 = 7;

/// The content of the annotation `plimsoll.dev/measured`, which `plimsoll adopt` writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Measurement {
    v: u8,
    pub(crate) time: Timestamp,
    /// For each container, the bytes of data in its fullest Pod.
    pub(crate) data: BTreeMap<String, u64>,
    /// True if `plimsoll adopt` added the annotation `plimsoll.dev/adopt`, and false if the user did.
    #[serde(default)]
    pub(crate) annotated: bool,
    /// The running servers that had no maxmemory until `plimsoll adopt` set one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) set: Vec<SetMaxmemory>,
    /// For each container, the maxmemory that earlier runs of `plimsoll adopt` set. It is kept separately because a
    /// server that has restarted is dropped from the field `set`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) earlier: BTreeMap<String, u64>,
    /// The `maxmemory-policy` values under which the user has allowed keys to be evicted.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) evicts: BTreeSet<String>,
    /// For each container without a memory limit, the limit that its next rollout writes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) limits: BTreeMap<String, u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) peak: Option<MeasuredPeak>,
}

/// The most memory that servers with a maxmemory have used. A workload that is not adopted has only this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MeasuredPeak {
    time: Timestamp,
    /// For each container, the bytes of its fullest Pod.
    bytes: BTreeMap<String, u64>,
    /// For each container, the maxmemory that it ran with from a ConfigMap. It counts at any age.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) maxmemory: BTreeMap<String, u64>,
}

impl MeasuredPeak {
    pub(crate) fn new(time: Timestamp, bytes: BTreeMap<String, u64>, maxmemory: BTreeMap<String, u64>) -> Self {
        Self { time: Timestamp::from_second(time.as_second()).unwrap_or(time), bytes, maxmemory }
    }

    pub(crate) fn read(object: &Value) -> Option<Self> {
        Measurement::parse_annotation(object)?.peak
    }

    /// Returns the peak of each container, if that was measured within the last hour.
    pub(crate) fn read_if_recent(object: &Value, now: Timestamp) -> Option<BTreeMap<String, u64>> {
        Self::read(object).filter(|peak| is_recent(peak.time, now)).map(|peak| peak.bytes)
    }
}

/// Returns true for a measurement under an hour old. The clock of `adopt` may be ahead, but by no more than that.
pub(crate) fn is_recent(time: Timestamp, now: Timestamp) -> bool {
    (now.as_second() - time.as_second()).abs() < HOUR
}

/// A maxmemory that `plimsoll adopt` set on a running server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SetMaxmemory {
    pub(crate) pod: String,
    pub(crate) container: String,
    /// The server's `run_id`, which changes at each start.
    pub(crate) run: String,
    pub(crate) bytes: u64,
    /// True from before the change until the server has confirmed it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) pending: bool,
    /// The number of times that the server had rewritten its configuration file when the change was undone. It is set
    /// only if the undo left the maxmemory in that file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rewrites: Option<u64>,
}

impl Measurement {
    /// Returns an empty measurement taken at `time`, truncated to whole seconds.
    pub(crate) fn new(time: Timestamp) -> Self {
        let time = Timestamp::from_second(time.as_second()).unwrap_or(time);
        Self {
            v: VERSION,
            time,
            data: BTreeMap::new(),
            annotated: false,
            set: Vec::new(),
            earlier: BTreeMap::new(),
            evicts: BTreeSet::new(),
            limits: BTreeMap::new(),
            peak: None,
        }
    }

    /// Reads the annotation of an object; `None` if it is absent or malformed, or has only a peak.
    pub(crate) fn read_from_annotation(object: &Value) -> Option<Self> {
        Self::parse_annotation(object).filter(|measurement| measurement.peak.is_none() || !measurement.data.is_empty())
    }

    fn parse_annotation(object: &Value) -> Option<Self> {
        let text = string_in_map(object, "/metadata/annotations", MEASURED_ANNOTATION)?;
        serde_json::from_str::<Self>(text).ok().filter(|measurement| measurement.v == VERSION)
    }

    /// Reads the annotation of an object that is also annotated as adopted.
    pub(crate) fn read_if_adopted(object: &Value) -> Option<Self> {
        let is_adopted = string_in_map(object, "/metadata/annotations", ADOPT) == Some("true");
        if is_adopted { Self::read_from_annotation(object) } else { None }
    }

    /// Returns true if a container held more data than this maxmemory.
    pub(crate) fn exceeds(&self, container_name: &str, maxmemory: u64) -> bool {
        self.data.get(container_name).is_some_and(|data| *data > maxmemory)
    }

    /// Adds the measurement of another component of the same resource.
    pub(crate) fn absorb(&mut self, other: Self) {
        self.annotated |= other.annotated;
        self.evicts.extend(other.evicts);
        let unrecorded: Vec<SetMaxmemory> =
            other.set.into_iter().filter(|set| self.set.iter().all(|own| own.run != set.run)).collect();
        self.set.extend(unrecorded);
        for (own, other) in
            [(&mut self.data, other.data), (&mut self.earlier, other.earlier), (&mut self.limits, other.limits)]
        {
            for (container, bytes) in other {
                let highest = own.entry(container).or_default();
                *highest = bytes.max(*highest);
            }
        }
    }

    /// Renames a container in the annotation of `object`, if that has one.
    pub(crate) fn rename_container_in(object: &mut Value, from: &str, to: &str) {
        let Some(mut measurement) = Self::parse_annotation(object) else { return };
        let mut sizes = vec![&mut measurement.data, &mut measurement.earlier, &mut measurement.limits];
        sizes.extend(measurement.peak.iter_mut().flat_map(|peak| [&mut peak.bytes, &mut peak.maxmemory]));
        for by_container in sizes {
            if let Some(bytes) = by_container.remove(from) {
                by_container.insert(to.to_owned(), bytes);
            }
        }
        for set in measurement.set.iter_mut().filter(|set| set.container == from) {
            to.clone_into(&mut set.container);
        }
        object["metadata"]["annotations"][MEASURED_ANNOTATION] = measurement.to_annotation().into();
    }

    pub(crate) fn to_annotation(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Returns the highest maxmemory that `plimsoll adopt` set on the servers of a container.
    pub(crate) fn highest_maxmemory_set(&self, container_name: &str) -> Option<u64> {
        let running = self.set.iter().filter(|set| set.container == container_name).map(|set| set.bytes);
        running.max().or(self.earlier.get(container_name).copied())
    }

    /// Returns the maxmemory that a container gets in the next Pod, if its template has none. That is the adopted value,
    /// but at most `ratio` of the Pod's limit; `None` if the measured data exceeds that.
    pub(crate) fn maxmemory_for_next_pod(&self, container_name: &str, limit: Option<u64>, ratio: Ratio) -> Option<u64> {
        let mut bytes = self.highest_maxmemory_set(container_name)?;
        if let Some(highest) = limit.map(|limit| ratio.of(limit)).filter(|highest| *highest < bytes) {
            bytes = highest >> 20 << 20;
        }
        (bytes > 0 && !self.exceeds(container_name, bytes)).then_some(bytes)
    }

    /// Returns the measurement's age in days if it is too old to rely on.
    pub(crate) fn age_in_days_if_stale(&self, now: Timestamp) -> Option<i64> {
        Some((now.as_second() - self.time.as_second()) / DAY).filter(|days| *days >= STALE_AFTER_DAYS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peak_is_no_adoption_and_lasts_an_hour() {
        let time = Timestamp::from_second(DAY).unwrap();
        let mut measurement = Measurement::new(time);
        measurement.peak = Some(MeasuredPeak::new(time, BTreeMap::from([("redis".to_owned(), 1)]), BTreeMap::new()));
        let annotations = serde_json::json!({ADOPT: "true", MEASURED_ANNOTATION: measurement.to_annotation()});
        let object = serde_json::json!({"metadata": {"annotations": annotations}});
        assert_eq!(Measurement::read_if_adopted(&object), None);
        for (age, counts) in [(0, true), (HOUR - 1, true), (HOUR, false), (-60, true), (-HOUR, false)] {
            let now = Timestamp::from_second(DAY + age).unwrap();
            assert_eq!(MeasuredPeak::read_if_recent(&object, now).is_some(), counts, "{age}");
        }
    }

    #[test]
    fn next_pod_gets_what_fits_both_its_limit_and_the_data() {
        let mut measurement = Measurement::new(Timestamp::UNIX_EPOCH);
        measurement.earlier.insert("redis".to_owned(), 481 << 20);
        measurement.data.insert("redis".to_owned(), 200 << 20);
        for (limit, expected) in [(None, Some(481)), (Some(2048), Some(481)), (Some(300), Some(225)), (Some(256), None)]
        {
            let bytes = measurement.maxmemory_for_next_pod("redis", limit.map(|mib: u64| mib << 20), Ratio::GUIDE);
            assert_eq!(bytes.map(|bytes| bytes >> 20), expected, "{limit:?}");
        }
    }
}
