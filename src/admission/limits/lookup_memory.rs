//! What the look-ups of a review find, as far as there is memory for it: a few lines can name a hundred large ConfigMaps.

use std::sync::Arc;

use serde_json::Value;

use super::memory::{Claim, MemoryBudget};
use crate::kubernetes::{Seen, json};

/// Bytes that every review may keep, whatever others do: more than most configurations have.
const FREE: usize = 64 << 10;
/// Bytes that one may keep at most.
const MAX: usize = 16 << 20;

/// The objects that were found for a review by their names.
pub(crate) struct LookupMemory<'a> {
    memory: &'a MemoryBudget,
    namespace: &'a str,
    bytes: usize,
    /// Given back with the review.
    claims: Vec<Claim>,
}

impl<'a> LookupMemory<'a> {
    pub(crate) fn new(memory: &'a MemoryBudget, namespace: &'a str) -> Self {
        Self { memory, namespace, bytes: 0, claims: Vec::new() }
    }

    /// Keeps what was found; without room for it, it is as good as not seen.
    pub(crate) fn keep(&mut self, seen: Seen<Vec<Arc<Value>>>) -> Seen<Vec<Arc<Value>>> {
        let Seen::Found(objects) = &seen else { return seen };
        let room = MAX - self.bytes;
        let left = objects.iter().try_fold(room, |left, object| json::left_after(object, left));
        let bytes = left.map_or(usize::MAX, |left| room - left);
        if self.bytes.saturating_add(bytes) > FREE {
            // A tree that was parsed has room for as much again.
            let Ok(claim) = self.memory.try_claim(self.namespace, bytes.saturating_mul(2)) else {
                return Seen::Unknown("less text in the objects that the workload names".to_owned());
            };
            self.claims.push(claim);
        }
        self.bytes += bytes;
        seen
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn large_objects_are_kept_while_there_is_room() {
        let memory = MemoryBudget::new(6 << 20);
        let large = || Seen::Found(vec![Arc::new(json!({"data": {"a": "x".repeat(1 << 20)}}))]);
        let small = || Seen::Found(vec![Arc::new(json!({"data": {"a": "x"}}))]);
        let mut found = LookupMemory::new(&memory, "a");
        let kept = (0..100).filter(|_| found.keep(large()).found().is_some()).count();
        assert_eq!(kept, 2);
        assert!(LookupMemory::new(&memory, "a").keep(small()).found().is_some(), "another review has its own");
        drop(found);
        assert!(LookupMemory::new(&memory, "a").keep(large()).found().is_some());
    }
}
