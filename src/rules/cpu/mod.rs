//! Rules on CPU requests and limits.

mod cpu_limit_below_one_core;
mod cpu_request_low;
mod io_threads_exceed_cpu;

use super::define::registry::Entry;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_scene_rule::<cpu_request_low::CpuRequestLow>(),
    Entry::for_scene_rule::<cpu_limit_below_one_core::CpuLimitBelowOneCore>(),
    Entry::for_scene_rule::<io_threads_exceed_cpu::IoThreadsExceedCpu>(),
];
