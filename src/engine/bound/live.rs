//! The value of an operator's field, which reaches the running servers at once. A lower maxmemory evicts keys
//! immediately, and a higher one reaches the old Pods before their limit is raised.

use crate::rules::Derived;

/// A maxmemory, with the limit that the mark records for it. While that limit lags, a later update raises the value.
#[derive(Clone, Default)]
pub(crate) struct FieldValue {
    pub(crate) bytes: u64,
    pub(crate) derived: Option<Derived>,
}

/// The servers that read a field, before an update.
#[derive(Default)]
pub(crate) struct Running {
    /// Their highest maxmemory.
    pub(crate) value: FieldValue,
    pub(crate) is_owned: bool,
    /// The update lowers their limit, sets their first one, or asks for another percentage.
    pub(crate) may_lower: bool,
    /// What their limit derives; `None` until all Pods have that limit.
    pub(crate) derived: Option<FieldValue>,
    /// The highest value that the field had before; `None` while Pods with a lower limit are being replaced.
    pub(crate) earlier: Option<u64>,
    /// The most that their limit can hold; `None` unless all Pods are ready.
    pub(crate) ceiling: Option<FieldValue>,
}

/// Returns the value nearest to `wanted` that is safe for the running servers.
pub(crate) fn pace(wanted: FieldValue, running: &Running) -> FieldValue {
    let now = running.value.bytes;
    if wanted.bytes == now || (wanted.bytes < now && running.may_lower) {
        return wanted;
    }
    if (wanted.bytes > now || !running.is_owned)
        && let Some(restored) = roll_back(&wanted, running)
    {
        return restored;
    }
    if let Some(derived) = running.derived.as_ref().filter(|derived| derived.bytes.min(wanted.bytes) > now) {
        return if derived.bytes < wanted.bytes { derived.clone() } else { wanted };
    }
    // If the new limit allows more than an earlier, higher value, they get at least that back.
    let bytes = running.earlier.unwrap_or(0).min(wanted.bytes).max(now);
    roll_back(&FieldValue { bytes, ..running.value.clone() }, running).unwrap_or_else(|| running.value.clone())
}

/// Returns what replaces an owned value that no fix has written again; `None` if it stays. `derived` has a value for
/// each component. Only the highest may lower the field, since a lower one would evict keys that fit the largest.
pub(crate) fn refit_kept_field(derived: &[FieldValue], running: &Running) -> Option<FieldValue> {
    let lowest = derived.iter().min_by_key(|value| value.bytes)?;
    let highest = derived.iter().max_by_key(|value| value.bytes)?;
    if lowest.bytes > running.value.bytes {
        return roll_back(lowest, running);
    }
    (running.may_lower && highest.bytes < running.value.bytes).then(|| highest.clone())
}

/// Returns `None` unless `wanted` goes back to what the servers had. They get that at once, because they may refuse
/// writes until they do. But Pods that are all ready get only what their limit can hold.
fn roll_back(wanted: &FieldValue, running: &Running) -> Option<FieldValue> {
    let (earlier, now) = (running.earlier?, running.value.bytes);
    if wanted.bytes > earlier || (wanted.bytes < now && wanted.bytes != earlier) {
        return None;
    }
    Some(match &running.ceiling {
        Some(ceiling) if wanted.bytes > ceiling.bytes.max(now) => {
            FieldValue { bytes: ceiling.bytes.max(now), ..ceiling.clone() }
        }
        _ => wanted.clone(),
    })
}
