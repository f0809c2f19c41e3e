//! Estimates the memory of a value through its `Hash`. A derived `Hash` visits every field, so a new field is counted
//! automatically.

use std::hash::{Hash, Hasher};

/// The bytes that a memory estimate adds for each number, enum tag and length in a value, to cover padding, pointers
/// and spare capacity.
const FIELD_BYTES: usize = 24;

/// Estimates the bytes that a value takes, including its heap data. Data that it references twice is counted twice.
pub(crate) fn estimate_bytes_in_memory(value: &impl Hash) -> usize {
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
        0 // `ByteCounter` only counts bytes, so the hash value is never used.
    }
}
