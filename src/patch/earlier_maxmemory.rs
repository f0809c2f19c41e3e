//! The highest maxmemory that Plimsoll has set in a field of an operator's resource, for as long as the field has another.
//! A resource has no revisions, so only this tells a way back from a raise.
//!
//! The mark holds it as `"revisions":{"spec.config":"116mb"}`.

use serde_json::{Map, Value};

use super::ownership::MarkedObject;
use super::ownership::mark::Entry;
use super::resource::Marked;
use crate::operators::Field;
use crate::rules::maxmemory::size::{self, MAXMEMORY};

/// Returns the earlier maxmemory of a field, in bytes.
pub(crate) fn read(stored: MarkedObject, field: &Field) -> Option<u64> {
    size::of_directive(stored.mark.content.record.as_ref()?.get(field.path())?.as_str()?)
}

/// Returns the record after an update whose result has the entries `new`. The record that the request brings is ignored.
pub(crate) fn record_after_update(stored: MarkedObject, new: &Marked) -> Option<Value> {
    let before = Marked::from_parsed(stored).owned;
    let Marked { owned, waiting } = new;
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
    if record.is_empty() { None } else { Some(Value::Object(record)) }
}
