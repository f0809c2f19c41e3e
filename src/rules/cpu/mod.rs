//! Rules on CPU requests and limits.

mod cpu_request_low;

use super::registry::Entry;

/// The rules of this group, in the order of every table that we print.
#[rustfmt::skip]
pub(crate) const RULES: &[Entry] = &[
    Entry::with_scene::<cpu_request_low::CpuRequestLow>().with_values(cpu_request_low::in_values),
];
