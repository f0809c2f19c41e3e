//! The memory of a value, estimated through its `Hash`. A derived `Hash` visits every field, so a new one can't be forgotten.

use std::hash::{Hash, Hasher};

/// Bytes that are counted for each number, tag and length: padding, pointers, and unused room in vectors.
const FIELD_BYTES: usize = 24;

/// About how many bytes a value takes, with all that it points to. What it holds twice counts twice.
pub(crate) fn estimate_bytes(value: &impl Hash) -> usize {
    let mut counter = ByteCounter(0);
    value.hash(&mut counter);
    counter.0
}

struct ByteCounter(usize);

impl Hasher for ByteCounter {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = self.0.saturating_add(FIELD_BYTES + bytes.len());
    }

    fn finish(&self) -> u64 {
        0 // It is never used as a hash.
    }
}
