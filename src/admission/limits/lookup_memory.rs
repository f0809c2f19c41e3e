//! Limits the memory for the objects that a review looks up. A few lines of a manifest can reference a hundred large
//! ConfigMaps.

use std::sync::Arc;

use serde_json::Value;

use super::memory::{MemoryBudget, MemoryPermit};
use crate::kubernetes::{FailedLookup, LookupResult, Seen, json};

/// The bytes of looked-up objects that each review may keep without reserving from the shared `MemoryBudget`. Most
/// Redis configurations are smaller.
const UNRESERVED_BYTES_PER_REVIEW: usize = 64 << 10;
/// The maximum total size of the looked-up objects that one review may keep.
const MAX_BYTES_PER_REVIEW: usize = 16 << 20;

/// Tracks the memory used by the objects that one review has looked up by name.
pub(crate) struct LookupMemory<'a> {
    memory: &'a MemoryBudget,
    namespace: &'a str,
    /// The memory that the review has reserved for its own objects.
    review_bytes: usize,
    used_bytes: usize,
    /// The memory reserved from the shared budget, which is released when the review ends.
    permits: Vec<MemoryPermit>,
}

impl<'a> LookupMemory<'a> {
    pub(crate) fn new(memory: &'a MemoryBudget, namespace: &'a str, review_bytes: usize) -> Self {
        Self { memory, namespace, review_bytes, used_bytes: 0, permits: Vec::new() }
    }

    /// Reserves memory for the objects in `seen`, and returns `seen`. Returns `Seen::Unknown` instead if the objects are
    /// too large, and fails if they only don't fit beside other reviews.
    pub(crate) fn reserve_for_result_or_make_unknown(&mut self, seen: Seen<Vec<Arc<Value>>>) -> LookupResult {
        let Seen::Found(objects) = &seen else { return Ok(seen) };
        let capacity = MAX_BYTES_PER_REVIEW - self.used_bytes;
        let remaining = objects.iter().try_fold(capacity, |remaining, object| json::left_after(object, remaining));
        let bytes = remaining.map_or(usize::MAX, |remaining| capacity - remaining);
        if self.used_bytes.saturating_add(bytes) > UNRESERVED_BYTES_PER_REVIEW {
            // Twice the size is reserved, because the buffers of parsed JSON can have as much spare capacity as
            // content.
            let Ok(permit) = self.memory.try_reserve(self.namespace, bytes.saturating_mul(2)) else {
                let looked_up = self.used_bytes.saturating_add(bytes).saturating_mul(2);
                // Reservations are rounded up, so a review near the limit might not even fit alone.
                let with_margin = looked_up.saturating_add(self.review_bytes).saturating_mul(2);
                if self.memory.fits_namespace_limit(with_margin) {
                    return Err(FailedLookup("memory that other reviews are using".to_owned()));
                }
                return Ok(Seen::Unknown("less text in the objects that the workload names".to_owned()));
            };
            self.permits.push(permit);
        }
        self.used_bytes += bytes;
        Ok(seen)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_result_that_only_other_reviews_crowd_out_is_a_failure() {
        let memory = MemoryBudget::new(8 << 20);
        let _others = memory.try_reserve("a", 6 << 20).unwrap();
        let seen = Seen::Found(vec![Arc::new(json!({"data": {"a": "x".repeat(1 << 20)}}))]);
        assert!(LookupMemory::new(&memory, "a", 0).reserve_for_result_or_make_unknown(seen.clone()).is_err());
        let of_large_review = LookupMemory::new(&memory, "a", 5 << 20).reserve_for_result_or_make_unknown(seen);
        assert!(matches!(of_large_review, Ok(Seen::Unknown(_))));
    }

    #[test]
    fn large_objects_are_kept_until_the_budget_is_used_up() {
        let memory = MemoryBudget::new(6 << 20);
        let large = || Seen::Found(vec![Arc::new(json!({"data": {"a": "x".repeat(1 << 20)}}))]);
        let small = || Seen::Found(vec![Arc::new(json!({"data": {"a": "x"}}))]);
        let mut lookup_memory = LookupMemory::new(&memory, "a", 0);
        let kept = (0..100)
            .filter(|_| lookup_memory.reserve_for_result_or_make_unknown(large()).unwrap().found().is_some())
            .count();
        assert_eq!(kept, 2);
        assert!(
            LookupMemory::new(&memory, "a", 0).reserve_for_result_or_make_unknown(small()).unwrap().found().is_some(),
            "another review has its own"
        );
        drop(lookup_memory);
        assert!(
            LookupMemory::new(&memory, "a", 0).reserve_for_result_or_make_unknown(large()).unwrap().found().is_some()
        );
    }
}
