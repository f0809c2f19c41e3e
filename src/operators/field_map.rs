//! The map from places in a component, and in the objects made with it, to the fields of the resource.

use crate::kubernetes::{ObjectRef, Place, Pointer};

/// Where each part of a component comes from.
#[derive(Debug, Clone, Default)]
pub(super) struct FieldMap(Vec<Entry>);

#[derive(Debug, Clone)]
struct Entry {
    /// The object made with the workload; `None` for the workload itself.
    object: Option<ObjectRef>,
    at: Pointer,
    /// The line of a file; `None` for all of the place.
    line: Option<u32>,
    field: Pointer,
    /// True if the place is a copy of the field, so that everything below corresponds too.
    is_copy: bool,
}

impl FieldMap {
    /// Records that a place of the workload is a copy of a field, whether or not the field is set.
    pub(super) fn add_copy(&mut self, at: &str, field: &str) {
        self.0.push(Entry {
            object: None,
            at: Pointer::new(at),
            line: None,
            field: Pointer::new(field),
            is_copy: true,
        });
    }

    /// Records that a field decides a place of the workload, and everything below it.
    pub(super) fn add_origin(&mut self, at: &str, field: &str) {
        let (at, field) = (Pointer::new(at), Pointer::new(field));
        self.0.push(Entry { object: None, at, line: None, field, is_copy: false });
    }

    /// Records that a field decides another object, or one line of its file.
    pub(super) fn add_made(&mut self, object: ObjectRef, line: Option<u32>, field: &str) {
        let field = Pointer::new(field);
        self.0.push(Entry { object: Some(object), at: Pointer::root(), line, field, is_copy: false });
    }

    pub(super) fn remove_below(&mut self, at: &Pointer) {
        self.0.retain(|entry| entry.object.is_some() || !entry.at.is_within(at));
    }

    /// The field that a place of the workload is a copy of.
    pub(super) fn copied_from(&self, at: &Pointer) -> Option<Pointer> {
        self.nearest(None, at, None).filter(|entry| entry.is_copy).map(|entry| entry.translate(at))
    }

    /// The field that decides a place. `object` is `None` for the workload itself.
    pub(super) fn origin(&self, object: Option<&ObjectRef>, place: &Place) -> Option<Pointer> {
        self.nearest(object, &place.at, place.line).map(|entry| entry.translate(&place.at))
    }

    /// The most specific entry; of equal ones the last.
    fn nearest(&self, object: Option<&ObjectRef>, at: &Pointer, line: Option<u32>) -> Option<&Entry> {
        let around = self.0.iter().filter(|entry| {
            entry.object.as_ref() == object && at.is_within(&entry.at) && (entry.line.is_none() || entry.line == line)
        });
        around.max_by_key(|entry| (entry.at.as_str().len(), entry.line))
    }
}

impl Entry {
    fn translate(&self, at: &Pointer) -> Pointer {
        let below = at.as_str().strip_prefix(self.at.as_str()).filter(|_| self.is_copy).unwrap_or_default();
        Pointer::new(&[self.field.as_str(), below].concat())
    }
}

/// A field as users write it: `spec.redis.customConfig[1]`.
pub(crate) fn field_name(at: &Pointer) -> String {
    let mut name = String::new();
    for key in at.segments() {
        if key.parse::<usize>().is_ok() {
            name.extend(["[", &key, "]"]);
        } else {
            name.extend([if name.is_empty() { "" } else { "." }, &key]);
        }
    }
    name
}
