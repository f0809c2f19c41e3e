//! Fits an earlier maxmemory to the limit that the server has now.

use super::choice::{Bound, KEPT, Source};
use super::server::{Earlier, Occasion, ServerFacts};
use crate::rules::maxmemory::headroom::memory_needed_without_fork;

/// By default, an autoscaler requests this much more than a container uses, and never less than the minimum.
const AUTOSCALER_MARGIN_PERCENT: u64 = 15;
const AUTOSCALER_MINIMUM: u64 = 250 << 20;

/// Keeps the earlier value, unless the limit has fallen and derives a lower one.
pub(super) fn fit(earlier: &Earlier, server: &ServerFacts) -> Bound {
    let formula = Some(earlier.formula.as_deref().unwrap_or(KEPT).to_owned());
    let kept = Bound { bytes: earlier.bytes, source: Source::Owned, formula };
    let Some((limit, derived)) = server.limit.zip(server.derived) else { return kept };
    let (is_lower, is_higher) = (derived < earlier.bytes, derived > earlier.bytes);
    let takes_derived = match server.occasion {
        // It may rise here, because the owner's flags come later and still win.
        Occasion::Unread { has_later_flags: true } if is_higher => earlier.limit < Some(limit),
        // Under one limit and one name, the value differs only because an older release had another formula.
        Occasion::Unread { .. } if server.derivation.override_ => {
            is_lower && (earlier.limit != Some(limit) || earlier.formula != Some(server.derivation.name()))
        }
        Occasion::ConfigMap { .. } => is_lower,
        Occasion::ResizedPod { may_load_data: false, .. } => true,
        // Only the ratio lowers it: below its data it would refuse writes, and nobody sees a Pod's warnings.
        Occasion::ResizedPod { requested, in_template, .. } => {
            let least = derived.max(earlier.bytes).max(in_template);
            // Under the template's limit, only a request that a full server can't explain points to more data.
            let when_full = (memory_needed_without_fork(least) / 100).saturating_mul(100 + AUTOSCALER_MARGIN_PERCENT);
            let may_hold_more = Some(limit) > earlier.limit || requested > when_full.max(AUTOSCALER_MINIMUM);
            let wanted = if may_hold_more { least.max(requested) } else { least };
            return Bound { bytes: wanted.min(server.derivation.ratio.of(limit) >> 20 << 20), ..kept };
        }
        _ => is_lower && earlier.limit.is_none_or(|earlier| limit < earlier),
    };
    if takes_derived { server.as_derived(derived) } else { kept }
}

/// Takes the higher of an earlier and the derived value, because a lower one could evict keys or refuse writes.
pub(super) fn keep_or_raise(earlier: &Earlier, server: &ServerFacts) -> Bound {
    let kept = fit(earlier, server);
    let higher = match server.derived {
        Some(derived) if derived >= kept.bytes => server.as_derived(derived),
        _ => kept,
    };
    Bound { source: Source::Previous, ..higher }
}
