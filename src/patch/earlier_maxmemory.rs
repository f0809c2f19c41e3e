//! The highest maxmemory that Plimsoll has set in a field of an operator's resource, for as long as the field has another.
//! A resource has no revisions, so only this tells a way back from a raise.
//!
//! The mark holds it as `"revisions":{"spec.config":"116mb"}`.

use serde_json::{Map, Value};

use super::ownership::mark::{Entry, read_record, write_record};
use super::resource::Marked;
use crate::operators::Field;
use crate::rules::maxmemory::size::{self, MAXMEMORY};

/// Returns the earlier maxmemory of a field, in bytes.
pub(crate) fn read(stored: &Value, field: &Field) -> Option<u64> {
    size::of_directive(read_record(stored)?.get(field.path())?.as_str()?)
}

/// Records it in the result of an update. The record that the request brings counts for nothing.
pub(crate) fn record(stored: &Value, new: &mut Value) {
    let before = Marked::of(stored).owned;
    let Marked { owned, waiting } = Marked::of(new);
    let mut record = Map::new();
    for field in owned.keys().chain(waiting.keys()) {
        if field.name() != MAXMEMORY {
            continue;
        }
        let highest = read(stored, field).max(before.get(field).and_then(Entry::maxmemory_bytes));
        if let Some(bytes) = highest
            && highest > owned.get(field).and_then(Entry::maxmemory_bytes)
        {
            record.insert(field.path(), size::directive(bytes).into());
        }
    }
    let record = if record.is_empty() { None } else { Some(Value::Object(record)) };
    if record != read_record(new) {
        write_record(new, record);
    }
}
