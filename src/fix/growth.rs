//! Measures how much more memory the fixes request from the scheduler, and detects changes that are too large to be
//! safe.

use std::fmt;

use serde_json::Value;

use super::round::PendingFileFix;
use crate::kubernetes::{Pointer, Quantity, list_differing_fields, scalar_to_string};
use crate::manifests::ManifestWorkload;
use crate::rules::Edit;
use crate::workload::Container;

/// A request that grows by this factor and by [`LARGE_BYTES`] may fit on no node. `docs/fix.md` has the data behind
/// both thresholds.
const LARGE_FACTOR: u64 = 3;
const LARGE_BYTES: u64 = 256 << 20;
/// The smallest memory request that may become a limit. A smaller request is usually only a hint for the scheduler, and
/// is no evidence of the data's size.
const SMALLEST_SAFE_FIRST_LIMIT: u64 = 256 << 20;

/// A change of a container's memory that is too risky to make without the user's consent. Amounts are in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LargeMemoryChange {
    /// The request would rise to the limit.
    ToLimit { request: u64, limit: u64 },
    /// The request would rise to a newly added limit, which is sized for the server's existing maxmemory.
    ToFirstLimit { request: u64, limit: u64 },
    /// The request would become the limit of a server that has no maxmemory.
    Ceiling { request: u64 },
}

impl LargeMemoryChange {
    /// Returns the large memory change that a fix makes; `None` if there is none, or if the size from `--memory` covers
    /// it.
    pub(super) fn detect_in_fix(selected: &PendingFileFix, memory_option_bytes: Option<u64>) -> Option<Self> {
        let (workload, old) = (selected.workload, selected.workload.written_object());
        let new = apply_fix_if_it_sets_memory(selected)?;
        for place in list_differing_fields(old, &new).iter().filter(|place| is_memory_request_or_limit(place)) {
            let resources = place.parent()?.parent()?;
            let container = workload.workload.containers.iter().find(|container| resources.is_within(&container.at));
            // In an operator's custom resource, `resources` is not inside a container, so use the first server.
            let container = container.or_else(|| workload.workload.servers().next());
            let defaults = container.map(|container| &container.memory);
            let request =
                read_memory_bytes(old, &resources, "requests").or(defaults.and_then(|memory| memory.default_request));
            let Some(request) = workload.workload.pod_request_bytes().or(request) else { continue };
            let limit = read_memory_bytes(&new, &resources, "requests").unwrap_or(request);
            let is_large =
                limit >= request.saturating_mul(LARGE_FACTOR) && limit.saturating_sub(request) >= LARGE_BYTES;
            let first_limit = read_memory_bytes(&new, &resources, "limits");
            if first_limit == read_memory_bytes(old, &resources, "limits") {
                if is_large && memory_option_bytes.is_none_or(|bytes| bytes < limit) {
                    return Some(Self::ToLimit { request, limit });
                }
            } else if memory_option_bytes.is_none() {
                if is_large {
                    return Some(Self::ToFirstLimit { request, limit });
                }
                if first_limit == Some(request)
                    && request < SMALLEST_SAFE_FIRST_LIMIT
                    && !container.is_some_and(has_maxmemory)
                {
                    return Some(Self::Ceiling { request });
                }
            }
        }
        None
    }
}

impl fmt::Display for LargeMemoryChange {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::ToLimit { request, limit } | Self::ToFirstLimit { request, limit } => {
                let [request, limit] = [request, limit].map(Quantity::of_bytes);
                let lower = match self {
                    Self::ToLimit { .. } => "lower the limit and maxmemory",
                    _ => "lower maxmemory, and with it the limit,",
                };
                write!(
                    out,
                    "the request would grow from {request} to {limit}, and the Pod may then fit no node. Either raise it \
                     with --unsafe or `--memory {limit}`, or {lower} to what the data need"
                )
            }
            Self::Ceiling { request } => write!(
                out,
                "the request of {} was no ceiling: more data fitted, and writes would now be refused below that size. \
                 Either choose a higher request and limit, as in `--memory 512Mi`, or accept this limit and its \
                 maxmemory with --unsafe",
                Quantity::of_bytes(request)
            ),
        }
    }
}

/// Sums the memory requests of all Redis containers, or of their Pod if it has one, over the replicas, in bytes.
pub(super) fn sum_memory_request_bytes(workloads: &[ManifestWorkload]) -> u64 {
    let mut sum: u64 = 0;
    for ManifestWorkload { workload, .. } in workloads {
        let replicas = workload.replicas.value().copied().unwrap_or(1);
        if let Some(request) = workload.pod_request_bytes() {
            sum = sum.saturating_add(request.saturating_mul(replicas));
            continue;
        }
        for Container { memory, .. } in workload.redis_containers() {
            // Kubernetes uses the limit as the request if the request is missing.
            let written = memory.request.as_ref().or(memory.limit.as_ref()).map(|amount| amount.bytes);
            sum = sum.saturating_add(written.or(memory.default_request).unwrap_or(0).saturating_mul(replicas));
        }
    }
    sum
}

/// Returns true if `at` points to a memory request or limit.
pub(super) fn is_memory_request_or_limit(at: &Pointer) -> bool {
    at.as_str().ends_with("/requests/memory") || at.as_str().ends_with("/limits/memory")
}

/// Returns the workload's object with the fix applied; `None` if the fix sets no memory.
fn apply_fix_if_it_sets_memory(selected: &PendingFileFix) -> Option<Value> {
    if !selected.chosen.fields.is_empty() {
        return selected.chosen.apply_to_operator_resource(selected.workload.written_object());
    }
    selected.chosen.edits.iter().find(|edit| matches!(edit, Edit::Set { at, .. } if is_memory_request_or_limit(at)))?;
    selected.apply_to_copy(selected.workload.written_object())
}

fn read_memory_bytes(object: &Value, resources: &Pointer, requests_or_limits: &str) -> Option<u64> {
    Quantity::parse(&scalar_to_string(resources.key(requests_or_limits).key("memory").find(object)?)).ok()?.bytes()
}

fn has_maxmemory(server: &Container) -> bool {
    server.config.as_ref().and_then(|config| config.maxmemory.value()).is_some_and(|setting| setting.value > 0)
}
