//! Reads the memory requests and limits of containers and Pods, and applies the defaults of LimitRanges.

use std::sync::Arc;

use serde_json::Value;

use super::placeholder::is_template_placeholder;
use crate::kubernetes::{ObjectRef, Place, Pointer, Quantity, array_at, json, scalar_to_string, text_at};
use crate::needs::Needs;

/// Memory request and limit of a container as declared, and the limit of its Pod.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Memory {
    /// `resources.requests.memory`. If it is unset and a limit is set, the API server copies the limit into it.
    pub request: Option<Amount>,
    /// The container's `resources.limits.memory`; `None` if it is unset, 0 or malformed.
    pub limit: Option<Amount>,
    /// The default limit in bytes from a LimitRange, if `limit` is unset.
    pub(crate) default_limit: Option<u64>,
    /// The default request in bytes from a LimitRange, if `limit` and `request` are both unset.
    pub(crate) default_request: Option<u64>,
    /// The place of the first LimitRange entry that gave this container a default memory limit or request; `None` if no
    /// entry did.
    pub(crate) defaults_from: Option<Place>,
    /// The missing input, if `limit` is unset and the namespace's LimitRanges could not be read.
    pub(crate) default_unseen: Option<Needs>,
    /// The Pod-level limit, `spec.resources.limits.memory`, if the Pod has one.
    pub(crate) pod_limit: Option<PodLimit>,
    /// Requests and limits that are not valid memory quantities.
    pub(crate) malformed: Vec<Malformed>,
    /// True if a `resourceFieldRef` in the Pod exposes this container's memory request, so that a start script or
    /// argument may depend on its value.
    pub(crate) is_request_read: bool,
}

/// A Pod-level memory limit, as it applies to one of the Pod's containers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PodLimit {
    /// The Pod's limit.
    pub(crate) amount: Amount,
    /// The sum of the other containers' limits, in bytes; `None` if one of those containers has no limit.
    pub(crate) others: Option<u64>,
}

/// The memory of a whole Pod as declared, `spec.resources` of the Pod template.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct PodMemory {
    /// The Pod-level memory request.
    pub(crate) request: Option<Amount>,
    /// The Pod-level memory limit.
    pub(crate) limit: Option<Amount>,
    /// The Pod-level requests and limits that are not valid memory quantities.
    pub(crate) malformed: Vec<Malformed>,
}

impl PodMemory {
    /// Returns true if the Pod declares no Pod-level memory, so that only the containers' own values apply.
    #[must_use]
    pub(crate) fn is_unset(&self) -> bool {
        self.request.is_none() && self.limit.is_none() && self.malformed.is_empty()
    }
}

impl Memory {
    /// Returns the container's effective memory limit in bytes: the declared limit, else a LimitRange's default, capped
    /// by the Pod's limit. With only a Pod limit, returns that limit minus the other containers' limits, or `None` if
    /// one of them has no limit. Without any limit, returns `None`.
    #[must_use]
    pub(crate) fn limit_bytes(&self) -> Option<u64> {
        match (self.declared_or_limit_range_limit_bytes(), &self.pod_limit) {
            (Some(own), Some(pod)) => Some(own.min(pod.amount.bytes)),
            (None, Some(pod)) => Some(pod.amount.bytes.saturating_sub(pod.others?)),
            (own, None) => own,
        }
    }

    /// Returns the most bytes that the container can use: [`Memory::limit_bytes`], or the whole Pod limit if the
    /// container's share is unknown. `None` if there is no limit at all.
    #[must_use]
    pub(crate) fn most_bytes(&self) -> Option<u64> {
        self.limit_bytes().or_else(|| self.pod_limit.as_ref().map(|pod| pod.amount.bytes))
    }

    /// Formats the most memory that the container can use as a quantity such as `1Gi`, in the manifest's spelling if
    /// the manifest has that value; `None` if there is no limit.
    #[must_use]
    pub(crate) fn limit_text(&self) -> Option<String> {
        let bytes = self.most_bytes()?;
        Some(match self.limit_written().filter(|written| written.bytes == bytes) {
            Some(written) => written.text.clone(),
            None => Quantity::of_bytes(bytes).to_string(),
        })
    }

    /// Returns the declared amount, of the container or the Pod, that determines the limit; `None` if there is none, or
    /// if a LimitRange determines the limit.
    #[must_use]
    pub(crate) fn limit_written(&self) -> Option<&Amount> {
        let pod = self.pod_limit.as_ref().map(|pod| &pod.amount);
        match (&self.limit, pod) {
            (Some(own), Some(pod)) if pod.bytes < own.bytes => Some(pod),
            (Some(own), _) => Some(own),
            (None, Some(pod)) if self.default_limit.is_none_or(|default| pod.bytes < default) => Some(pod),
            (None, _) => None,
        }
    }

    /// Returns the container's memory limit if it is not a usable quantity, such as `1GB`; otherwise `None`.
    #[must_use]
    pub(crate) fn malformed_limit(&self) -> Option<&Malformed> {
        self.malformed.iter().find(|malformed| malformed.is_limit)
    }

    /// Returns true if the limit is set, even to a malformed value. No LimitRange default applies then.
    pub(crate) fn has_valid_or_malformed_limit(&self) -> bool {
        self.limit.is_some() || self.malformed_limit().is_some()
    }

    /// Returns the container's memory request if it is not a usable quantity, such as `1GB`; otherwise `None`.
    #[must_use]
    pub(crate) fn malformed_request(&self) -> Option<&Malformed> {
        self.malformed.iter().find(|malformed| !malformed.is_limit)
    }

    /// Returns the container's own limit in bytes, ignoring the Pod's: the declared limit, else a LimitRange's default.
    pub(crate) fn declared_or_limit_range_limit_bytes(&self) -> Option<u64> {
        self.limit.as_ref().map(|limit| limit.bytes).or(self.default_limit)
    }
}

/// A declared amount of memory or storage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Amount {
    /// The amount in bytes, rounded up as the API server does.
    pub bytes: u64,
    /// The amount as written, such as `1Gi`.
    pub(crate) text: String,
    /// The amount's path in the object.
    pub(crate) at: Pointer,
}

impl Amount {
    /// Parses the quantity `value`, whose path is `at`; `None` if it is invalid or negative.
    pub(crate) fn parse_quantity(value: &Value, at: Pointer) -> Option<Self> {
        let text = scalar_to_string(value);
        let bytes = Quantity::parse(&text).ok()?.bytes()?;
        Some(Self { bytes, text, at })
    }
}

/// A memory request or limit that is not a usable quantity, such as `1GB`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Malformed {
    /// True for a limit, false for a request.
    pub(crate) is_limit: bool,
    /// The unusable memory request or limit as written in the manifest, such as `1GB`.
    pub(crate) text: String,
    /// The value's path in the object.
    pub(crate) at: Pointer,
    /// The reason why the value is unusable.
    pub(crate) wrong: Wrong,
}

/// The reason why a memory request or limit is unusable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wrong {
    /// The value is not a quantity, so the API server rejects it.
    NoQuantity,
    /// The value is negative, so the API server rejects it.
    Negative,
    /// The value is in thousandths of a byte, like `512m` or `4096m`. The API server accepts it, but no container can
    /// run with it.
    Fraction,
    /// The value has no unit and is only a few bytes, like `4`. The API server accepts it, but no container can start
    /// with it.
    Bytes,
    /// The value is a placeholder, like `${MEMORY}`, that a tool replaces before the object is applied.
    Open,
}

impl Malformed {
    /// Returns the quantity that the author most likely meant: `1Gi` for `1GB`, `512Mi` for `512m`; `None` if there is
    /// no good guess.
    #[must_use]
    pub(crate) fn meant(&self) -> Option<String> {
        if self.wrong == Wrong::Bytes {
            // A small number without a unit most likely means gigabytes, and a large number megabytes.
            let number: f64 = self.text.parse().ok()?;
            return Some(format!("{}{}", self.text, if number <= 64.0 { "Gi" } else { "Mi" }));
        }
        let digits = self.text.find(|letter: char| !letter.is_ascii_digit() && letter != '.')?;
        let (number, unit) = self.text.split_at_checked(digits).filter(|(number, _)| !number.is_empty())?;
        let unit = match unit.trim().to_ascii_lowercase().as_str() {
            "k" | "kb" | "ki" | "kib" => "Ki",
            "m" | "mb" | "mi" | "mib" => "Mi",
            "g" | "gb" | "gi" | "gib" => "Gi",
            "t" | "tb" | "ti" | "tib" => "Ti",
            _ => return None,
        };
        let meant = format!("{number}{unit}");
        Quantity::parse(&meant).is_ok().then_some(meant)
    }
}

/// The memory in bytes below which no container can start.
const MIN_CONTAINER_BYTES: u64 = 1 << 20;

/// Reads the memory in the `resources` of a container or Pod spec, without LimitRange defaults or the Pod's limit.
pub(crate) fn read_declared_memory(container_or_pod_spec: &Value, at: &Pointer) -> Memory {
    let mut memory = Memory::default();
    for (path, is_limit) in [("/resources/requests/memory", false), ("/resources/limits/memory", true)] {
        let Some(value) = json::at(container_or_pod_spec, path).filter(|value| !value.is_null()) else { continue };
        match parse_memory_amount(value, at.join(path)) {
            // The kubelet treats a limit of 0 as no limit.
            Ok(amount) if is_limit && amount.bytes == 0 => {}
            Ok(amount) if is_limit => memory.limit = Some(amount),
            Ok(amount) => memory.request = Some(amount),
            Err(malformed) => memory.malformed.push(Malformed { is_limit, ..malformed }),
        }
    }
    memory
}

/// Returns a container's CPU limit in millicores; `None` if it is unset, invalid or 0.
pub(crate) fn read_cpu_limit_millicores(container: &Value) -> Option<u64> {
    let limit = Quantity::parse(&scalar_to_string(json::at(container, "/resources/limits/cpu")?)).ok()?;
    limit.saturating_mul(1000).bytes().filter(|millicores| *millicores > 0)
}

/// Reads the Pod-level memory from the Pod template at the path `template_at` in `object`.
pub(crate) fn read_pod_level_memory(object: &Value, template_at: &Pointer) -> PodMemory {
    let at = template_at.join("spec");
    let Some(spec) = at.find(object) else { return PodMemory::default() };
    let Memory { request, limit, malformed, .. } = read_declared_memory(spec, &at);
    PodMemory { request, limit, malformed }
}

/// Parses a memory quantity into whole bytes. The API server rejects an invalid quantity, but only warns of a fraction
/// of a byte.
fn parse_memory_amount(value: &Value, at: Pointer) -> Result<Amount, Malformed> {
    let text = scalar_to_string(value);
    let wrong = match Quantity::parse(&text) {
        Err(_) if is_template_placeholder(&text) => Wrong::Open,
        Err(_) => Wrong::NoQuantity,
        Ok(quantity) if quantity.is_below_one() => Wrong::Fraction,
        Ok(quantity) => match quantity.bytes() {
            Some(1..MIN_CONTAINER_BYTES) if text.ends_with(|letter: char| letter.is_ascii_digit()) => Wrong::Bytes,
            Some(1..MIN_CONTAINER_BYTES) if text.ends_with('m') => Wrong::Fraction,
            Some(bytes) => return Ok(Amount { bytes, text, at }),
            None => Wrong::Negative,
        },
    };
    Err(Malformed { is_limit: false, text, at, wrong })
}

impl Memory {
    /// Applies the memory defaults of the namespace's LimitRanges to a container without a limit. If several entries
    /// give a default limit, or a default request, the first wins.
    ///
    /// An entry without `default` supplies its `max` as the limit. An entry without `defaultRequest` supplies that
    /// limit as the request, else its `min` (verified in tests/it/cluster/lookups.rs).
    pub(crate) fn apply_limit_range_defaults(&mut self, limit_ranges: &[Arc<Value>]) {
        for range in limit_ranges {
            for (index, entry) in array_at(range, "/spec/limits").iter().enumerate() {
                if text_at(entry, "/type") != "Container" {
                    continue;
                }
                let read = |at: &str| Quantity::parse(&scalar_to_string(json::at(entry, at)?)).ok()?.bytes();
                let limit = read("/default/memory").or_else(|| read("/max/memory"));
                let request = read("/defaultRequest/memory").or(limit).or_else(|| read("/min/memory"));
                let request = request.filter(|_| self.request.is_none());
                if limit.or(request).is_some() && self.defaults_from.is_none() {
                    let at = Pointer::new("/spec/limits").key(index);
                    self.defaults_from = Some(Place::new(ObjectRef::of(range), at));
                }
                self.default_limit = self.default_limit.or(limit);
                self.default_request = self.default_request.or(request);
            }
        }
    }

    /// Returns the memory that LimitRanges give a container that declares none.
    pub(crate) fn from_limit_range_defaults(limit_ranges: &[Arc<Value>]) -> Self {
        let mut memory = Self::default();
        memory.apply_limit_range_defaults(limit_ranges);
        memory
    }

    /// Copies the LimitRange defaults from `previous`, if the container still has no limit.
    pub(crate) fn copy_limit_range_defaults_if_no_limit(&mut self, previous: Self) {
        if self.limit.is_none() {
            self.default_limit = previous.default_limit;
            self.default_request = previous.default_request.filter(|_| self.request.is_none());
            self.defaults_from = previous.defaults_from;
            self.default_unseen = previous.default_unseen;
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_limit_range_gives_containers_a_limit() {
        let given = |limits: Value| {
            let range = json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "a"}, "spec": {"limits": limits}});
            let mut memory = Memory::default();
            memory.apply_limit_range_defaults(&[Arc::new(range)]);
            (memory.default_limit, memory.default_request, memory.defaults_from.map(|place| place.at.to_string()))
        };
        let at = |index: u32| Some(format!("/spec/limits/{index}"));
        let pod = json!({"type": "Pod", "max": {"memory": "2Gi"}});
        assert_eq!(given(json!([pod])), (None, None, None));
        let container = json!({"type": "Container", "default": {"memory": "1Gi"}, "max": {"memory": "2Gi"}});
        assert_eq!(given(json!([pod, container])), (Some(1 << 30), Some(1 << 30), at(1)));
        let max = json!({"type": "Container", "max": {"memory": "2Gi"}, "defaultRequest": {"memory": "1Gi"}});
        assert_eq!(given(json!([max])), (Some(2 << 30), Some(1 << 30), at(0)));
        assert_eq!(given(json!([{"type": "Container", "default": {"cpu": "1"}}])), (None, None, None));
        for least in [json!({"defaultRequest": {"memory": "1Gi"}}), json!({"min": {"memory": "1Gi"}})] {
            let mut entry = least;
            entry["type"] = json!("Container");
            assert_eq!(given(json!([entry])), (None, Some(1 << 30), at(0)));
        }
    }

    #[test]
    fn records_an_invalid_limit_as_malformed() {
        let at = Pointer::new("/c");
        let read = |memory: Value| read_declared_memory(&json!({"resources": {"limits": {"memory": memory}}}), &at);
        assert_eq!(read(json!("1Gi")).limit.map(|limit| limit.bytes), Some(1 << 30));
        assert_eq!(read(json!(1_073_741_824)).limit.map(|limit| limit.text), Some("1073741824".to_owned()));
        assert_eq!(read(json!(null)), Memory::default());
        for absurd in [json!("-1Gi"), json!("lots"), json!("1GB"), json!({}), json!([1]), json!("512m"), json!(4)] {
            let memory = read(absurd.clone());
            assert!(memory.limit.is_none() && memory.malformed_limit().is_some(), "{absurd}");
        }
        assert_eq!(read(json!("0")), Memory::default(), "the kubelet sets no limit");
        for open in ["${MEMORY}", "{{ memory }}"] {
            assert_eq!(read(json!(open)).malformed_limit().map(|limit| limit.wrong), Some(Wrong::Open), "{open}");
        }
    }

    #[test]
    fn suggests_the_likely_intended_quantity() {
        let meant = |text: &str| {
            let at = Pointer::root();
            Malformed { is_limit: true, text: text.to_owned(), at, wrong: Wrong::NoQuantity }.meant()
        };
        for (text, expected) in
            [("1GB", "1Gi"), ("1gb", "1Gi"), ("512m", "512Mi"), ("1.5 GiB", "1.5Gi"), ("100kb", "100Ki")]
        {
            assert_eq!(meant(text).as_deref(), Some(expected), "{text}");
        }
        for text in ["", "lots", "GB", "1x", "-1Gi", "1.2.3GB"] {
            assert_eq!(meant(text), None, "{text}");
        }
    }

    /// Checks against recorded results of Kubernetes' Go parser: a text is reported as no quantity exactly if Go
    /// rejects it.
    #[test]
    fn rejects_the_same_quantities_as_go() {
        for line in include_str!("../../tests/data/quantity-go.txt").lines() {
            let mut fields = line.split('\t');
            let text: Value = serde_json::from_str(fields.next().unwrap()).unwrap();
            let is_refused = fields.next() != Some("OK");
            let memory = read_declared_memory(&json!({"resources": {"limits": {"memory": text}}}), &Pointer::root());
            let is_zero = Quantity::parse(&scalar_to_string(&text)).is_ok_and(|quantity| quantity.bytes() == Some(0));
            assert_eq!(memory.limit.is_none(), memory.malformed_limit().is_some() || is_zero, "{line}");
            assert!(!is_refused || memory.limit.is_none(), "{line}");
            let is_no_quantity = memory.malformed_limit().is_some_and(|limit| limit.wrong == Wrong::NoQuantity);
            assert_eq!(is_no_quantity, is_refused, "{line}");
        }
    }

    #[test]
    fn uses_the_smaller_of_the_container_and_pod_limits() {
        const GIB: u64 = 1 << 30;
        let amount = |gib: u64, at: &str| Amount { bytes: gib * GIB, text: format!("{gib}Gi"), at: Pointer::new(at) };
        let memory = |own: Option<u64>, pod: Option<u64>, others: Option<u64>| Memory {
            limit: own.map(|own| amount(own, "/own")),
            pod_limit: pod.map(|pod| PodLimit { amount: amount(pod, "/pod"), others }),
            ..Memory::default()
        };
        for (own, pod, others, effective, most, text) in [
            (None, None, None, None, None, None),
            (Some(2), None, None, Some(2), Some(2), Some("2Gi")),
            (Some(2), Some(4), None, Some(2), Some(2), Some("2Gi")),
            (Some(4), Some(2), Some(GIB), Some(2), Some(2), Some("2Gi")),
            (None, Some(4), Some(GIB), Some(3), Some(3), Some("3Gi")),
            (None, Some(4), Some(9 * GIB), Some(0), Some(0), Some("0")),
            (None, Some(4), None, None, Some(4), Some("4Gi")),
        ] {
            let memory = memory(own, pod, others);
            let actual = (memory.limit_bytes(), memory.most_bytes(), memory.limit_text());
            let gib = |amount: Option<u64>| amount.map(|amount| amount * GIB);
            assert_eq!(actual, (gib(effective), gib(most), text.map(str::to_owned)), "{memory:?}");
        }
    }
}
