//! A maxmemory that its memory limit does not hold, although it is below that limit.

use serde_json::Value;

use super::marks::MarkedWorkload;
use crate::kubernetes::Quantity;
use crate::patch::ownership::MEMORY_LIMIT_PATH;
use crate::rules::maxmemory::size::{format_mb_rounded_up, format_redis_size};
use crate::rules::{Demand, Derivation, Writes};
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

#[derive(Debug, Clone, Copy)]
struct OutputBuffer {
    class: &'static str,
    bytes: u64,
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
        let BoundedServer { workload, container, maxmemory, limit, .. } = server;
        let mut fitting_limit = derivation.limit_that_derives(workload, container, maxmemory);
        let mut buffer = None;
        if maxmemory <= derivation.ratio.of(limit) {
            let demand = Demand::of(workload, container, Writes::ASSUMED);
            let parts = demand.parts(maxmemory);
            let peak = demand.peak(maxmemory);
            // A policy may accept that a snapshot does not fit.
            if peak <= limit || peak - parts.replica_buffer > limit || !has_owned_limit(server) {
                return None;
            }
            let (class, bytes) = demand.find_largest_buffer(maxmemory);
            buffer = Some(OutputBuffer { class, bytes });
            fitting_limit = fitting_limit.max(peak.next_multiple_of(32 << 20));
        }
        let derived = derivation.maxmemory_for(workload, container, limit);
        Some(Self { maxmemory, limit, buffer, fitting_maxmemory: derived.filter(|_| buffer.is_none()), fitting_limit })
    }

    pub(crate) fn describe(&self) -> String {
        let (maxmemory, limit) = (format_redis_size(self.maxmemory), Quantity::of_bytes(self.limit));
        match self.buffer {
            None => format!("maxmemory {maxmemory} is too high for the limit {limit}"),
            Some(OutputBuffer { class, bytes }) => format!(
                "the limit {limit} does not hold maxmemory {maxmemory} and an output buffer of {} for {class} \
                 (client-output-buffer-limit)",
                format_mb_rounded_up(bytes)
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

fn has_owned_limit(server: BoundedServer) -> bool {
    let owned = MarkedWorkload::read(server.workload, server.object).values;
    owned.iter().any(|value| value.holds && value.container == server.container.name && value.path == MEMORY_LIMIT_PATH)
}
