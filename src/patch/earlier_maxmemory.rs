//! Records the highest maxmemory that Plimsoll has set in a field of an operator's resource, while the field has a
//! lower or no owned value. Such a resource has no revisions, so only this record distinguishes a rollback from a new
//! increase.
//!
//! The mark stores the value as `"revisions":{"spec.config":"116mb"}`.

use serde_json::{Map, Value};

use super::ownership::MarkedObject;
use super::ownership::mark::Entry;
use super::resource::FieldMark;
use crate::operators::ResourceField;
use crate::rules::maxmemory::size::{self, MAXMEMORY};

/// Returns the highest earlier maxmemory that is recorded for `field`, in bytes.
pub(crate) fn read_highest_earlier_maxmemory(stored: MarkedObject, field: &ResourceField) -> Option<u64> {
    size::parse_redis_size(stored.mark.content.record.as_ref()?.get(field.display_path())?.as_str()?)
}

/// Builds the record to store after an update whose result has the mark `new_mark`. A record in the received object is
/// ignored.
pub(crate) fn build_record_after_update(stored: MarkedObject, new_mark: &FieldMark) -> Option<Value> {
    let before = FieldMark::from_marked_object(stored).owned;
    let FieldMark { owned, waiting } = new_mark;
    let mut record = Map::new();
    for field in owned.keys().chain(waiting.keys()) {
        if field.directive_name_or_path_in_block() != MAXMEMORY {
            continue;
        }
        let highest =
            read_highest_earlier_maxmemory(stored, field).max(before.get(field).and_then(Entry::maxmemory_bytes));
        if let Some(bytes) = highest
            && highest > owned.get(field).and_then(Entry::maxmemory_bytes)
        {
            record.insert(field.display_path(), size::format_redis_size(bytes).into());
        }
    }
    if record.is_empty() { None } else { Some(Value::Object(record)) }
}
