//! CPU requests and limits, with the defaults that the API server and LimitRanges fill in.

use std::fmt;

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{Kind, Lookup, Quantity, Seen, array_at, json, scalar_to_string, text_at};
use crate::workload::Container;

/// An amount of CPU in thousandths of a core.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Millicores(pub(crate) u64);

impl Millicores {
    /// Reads a quantity such as `250m` or `0.5`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Quantity::parse(text).ok()?.saturating_mul(1000).bytes().map(Self)
    }
}

impl fmt::Display for Millicores {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            amount if amount % 1000 == 0 => write!(formatter, "{}", amount / 1000),
            amount => write!(formatter, "{amount}m"),
        }
    }
}

/// The CPU request and limit of a container.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct CpuResources {
    pub(crate) request: Option<Millicores>,
    pub(crate) limit: Option<Millicores>,
    /// True if a LimitRange that was not looked up may give the container a default CPU request.
    pub(crate) may_get_default: bool,
}

impl Scene<'_> {
    /// Returns a container's CPU request and limit after defaulting; `None` if an amount is not a valid quantity.
    pub(crate) fn effective_cpu_resources(&self, container: &Container) -> Option<CpuResources> {
        let own = read_cpu_resources(self.container_json(container))?;
        let pod = read_cpu_resources(self.pod_spec())?;
        // If only a limit is set, the API server copies it to the request before any LimitRange applies.
        let mut cpu = CpuResources { request: own.request.or(own.limit), ..own };
        if cpu.limit.is_none() {
            let lookup = Lookup::All(&Kind::LIMIT_RANGE, self.workload().object.namespace.clone());
            match self.inventory().look(&lookup) {
                Seen::Found(ranges) => ranges.iter().for_each(|range| apply_limit_range_defaults(&mut cpu, range)),
                Seen::Unknown(_) => cpu.may_get_default = cpu.request.is_none(),
                Seen::Absent => {}
            }
        }
        Some(CpuResources { request: cpu.request.or(pod.request).or(pod.limit), limit: cpu.limit.or(pod.limit), ..cpu })
    }
}

/// Reads the CPU request and limit from the `resources` of a container or a Pod spec.
fn read_cpu_resources(container_or_pod: &Value) -> Option<CpuResources> {
    let mut cpu = CpuResources::default();
    for (pointer, amount) in [("/resources/requests/cpu", &mut cpu.request), ("/resources/limits/cpu", &mut cpu.limit)]
    {
        if let Some(written) = json::at(container_or_pod, pointer).filter(|written| !written.is_null()) {
            *amount = Some(Millicores::parse(&scalar_to_string(written))?);
        }
    }
    // A CPU limit of 0 means unlimited.
    cpu.limit = cpu.limit.filter(|limit| limit.0 > 0);
    Some(cpu)
}

/// Fills in a missing CPU request or limit from a LimitRange, with the same fallbacks as the API server.
fn apply_limit_range_defaults(cpu: &mut CpuResources, limit_range: &Value) {
    for item in array_at(limit_range, "/spec/limits").iter().filter(|item| text_at(item, "/type") == "Container") {
        let limit = read_millicores_at(item, "/default/cpu").or(read_millicores_at(item, "/max/cpu"));
        cpu.limit = cpu.limit.or(limit);
        cpu.request = cpu
            .request
            .or(read_millicores_at(item, "/defaultRequest/cpu"))
            .or(limit)
            .or(read_millicores_at(item, "/min/cpu"));
    }
}

fn read_millicores_at(item: &Value, pointer: &str) -> Option<Millicores> {
    Millicores::parse(&scalar_to_string(json::at(item, pointer)?))
}
