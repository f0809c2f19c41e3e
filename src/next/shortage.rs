//! A maxmemory that its memory limit does not hold, although it is below that limit.

use serde_json::Value;

use crate::kubernetes::Quantity;
use crate::patch::applied_values;
use crate::patch::ownership::MEMORY_LIMIT_PATH;
use crate::patch::plan::with_mark_from_applied_plan;
use crate::rules::maxmemory::limit::{Need, OutputBuffer, Sizing};
use crate::rules::maxmemory::size::{MAXMEMORY, format_mb_rounded_up, format_redis_size};
use crate::rules::{Derivation, OutputBufferClass};
use crate::workload::{Container, Workload};

/// Amounts are in bytes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MemoryShortage {
    maxmemory: u64,
    limit: u64,
    /// The output buffer that takes the peak above a limit which Plimsoll chose; `None` if maxmemory is above the ratio.
    buffer: Option<OutputBuffer>,
    /// The maxmemory that the policy derives from the limit.
    pub(crate) fitting_maxmemory: Option<u64>,
    pub(crate) fitting_limit: u64,
}

/// A server with the amounts that it runs with.
#[derive(Clone, Copy)]
pub(crate) struct BoundedServer<'a> {
    pub(crate) workload: &'a Workload,
    pub(crate) object: &'a Value,
    pub(crate) container: &'a Container,
    pub(crate) maxmemory: u64,
    pub(crate) limit: u64,
}

impl MemoryShortage {
    pub(crate) fn find(server: BoundedServer, derivation: Derivation) -> Option<Self> {
        let BoundedServer { workload, container, maxmemory, limit, object } = server;
        let sizing = Sizing::for_server(derivation, workload, container);
        let mut buffer = None;
        if maxmemory <= derivation.ratio.of(limit) && maxmemory < limit {
            buffer = Some(sizing.find_overflowing_buffer(maxmemory, limit)?);
            if !is_owned(object, container, MEMORY_LIMIT_PATH) {
                return None;
            }
        }
        // A maxmemory that Plimsoll wrote grows with the limit.
        let grows = buffer.is_some() && is_owned(object, container, MAXMEMORY);
        let fitting_limit = sizing.limit(if grows { Need::Data(maxmemory) } else { Need::Maxmemory(maxmemory) }, 0);
        let fitting_maxmemory =
            if buffer.is_none() { derivation.maxmemory_for(workload, container, limit) } else { None };
        Some(Self { maxmemory, limit, buffer, fitting_maxmemory, fitting_limit })
    }

    pub(crate) fn describe(&self) -> String {
        let (maxmemory, limit) = (format_redis_size(self.maxmemory), Quantity::of_bytes(self.limit));
        match self.buffer {
            None => format!("maxmemory {maxmemory} is too high for the limit {limit}"),
            Some(OutputBuffer { class, bytes }) => format!(
                "the limit {limit} does not hold maxmemory {maxmemory} and an output buffer of {} for {} \
                 (client-output-buffer-limit)",
                format_mb_rounded_up(bytes),
                if class == OutputBufferClass::Replica { "replicas" } else { "subscribers" }
            ),
        }
    }

    pub(crate) fn advise(&self) -> String {
        let raise = format!("raise the limit to {}", Quantity::of_bytes(self.fitting_limit));
        match self.fitting_maxmemory {
            Some(bytes) => format!("write `maxmemory {}` if its data fits, or {raise}", format_redis_size(bytes)),
            None => raise,
        }
    }
}

/// Returns true if Plimsoll wrote the value at `path` of a container, and `object` still has it.
pub(super) fn is_owned(object: &Value, container: &Container, path: &str) -> bool {
    let applied = applied_values(with_mark_from_applied_plan(object).as_ref().unwrap_or(object));
    applied.iter().any(|value| value.holds && value.key.container == container.name && value.key.path == path)
}
