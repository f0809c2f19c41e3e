//! Maps places in a component, and in the objects generated with it, to the fields of the operator's resource.

use crate::kubernetes::{ObjectRef, Place, Pointer};

/// A map from each part of a component to the resource field that the part comes from.
#[derive(Debug, Clone, Default)]
pub(super) struct FieldMap(Vec<FieldMapping>);

#[derive(Debug, Clone)]
struct FieldMapping {
    /// The generated object that the mapping is for; `None` for the workload itself.
    object: Option<ObjectRef>,
    at: Pointer,
    /// The line in a generated file; `None` if the mapping covers the whole value.
    line: Option<u32>,
    field: Pointer,
    /// True if the value at `at` is a copy of `field`, so that all nested values correspond too.
    is_copy: bool,
}

impl FieldMap {
    /// Records that a value of the workload is a copy of a resource field, whether or not the field is set.
    pub(super) fn record_copied_from_field(&mut self, workload_pointer: &str, field_pointer: &str) {
        self.0.push(FieldMapping {
            object: None,
            at: Pointer::new(workload_pointer),
            line: None,
            field: Pointer::new(field_pointer),
            is_copy: true,
        });
    }

    /// Records that a resource field determines a value of the workload, including all nested values.
    pub(super) fn record_derived_from_field(&mut self, workload_pointer: &str, field_pointer: &str) {
        let (workload_pointer, field_pointer) = (Pointer::new(workload_pointer), Pointer::new(field_pointer));
        self.0.push(FieldMapping {
            object: None,
            at: workload_pointer,
            line: None,
            field: field_pointer,
            is_copy: false,
        });
    }

    /// Records that a resource field determines a generated object, or one line of that object's file.
    pub(super) fn record_source_of_generated_object(&mut self, object: ObjectRef, line: Option<u32>, field: &str) {
        let field = Pointer::new(field);
        self.0.push(FieldMapping { object: Some(object), at: Pointer::root(), line, field, is_copy: false });
    }

    pub(super) fn remove_mappings_below(&mut self, workload_pointer: &Pointer) {
        self.0.retain(|entry| entry.object.is_some() || !entry.at.is_within(workload_pointer));
    }

    /// Returns the resource field that is copied to `workload_pointer`; `None` if the value there is not a copy.
    pub(super) fn find_field_copied_to(&self, workload_pointer: &Pointer) -> Option<Pointer> {
        self.find_most_specific_mapping(None, workload_pointer, None)
            .filter(|entry| entry.is_copy)
            .map(|entry| entry.translate_to_resource_pointer(workload_pointer))
    }

    /// Returns the resource field that determines `place`. `generated_object` is `None` for a place in the workload
    /// itself.
    pub(super) fn find_source_field(&self, generated_object: Option<&ObjectRef>, place: &Place) -> Option<Pointer> {
        self.find_most_specific_mapping(generated_object, &place.at, place.line)
            .map(|entry| entry.translate_to_resource_pointer(&place.at))
    }

    /// Returns the most specific mapping that covers `json_pointer`. Of equally specific mappings, the last one wins.
    fn find_most_specific_mapping(
        &self,
        object: Option<&ObjectRef>,
        json_pointer: &Pointer,
        line: Option<u32>,
    ) -> Option<&FieldMapping> {
        let covering = self.0.iter().filter(|entry| {
            entry.object.as_ref() == object
                && json_pointer.is_within(&entry.at)
                && (entry.line.is_none() || entry.line == line)
        });
        covering.max_by_key(|entry| (entry.at.as_str().len(), entry.line))
    }
}

impl FieldMapping {
    fn translate_to_resource_pointer(&self, workload_pointer: &Pointer) -> Pointer {
        let below =
            workload_pointer.as_str().strip_prefix(self.at.as_str()).filter(|_| self.is_copy).unwrap_or_default();
        Pointer::new(&[self.field.as_str(), below].concat())
    }
}

/// Formats a JSON pointer as users write a field path, such as `spec.redis.customConfig[1]`.
pub(crate) fn format_field_path(pointer: &Pointer) -> String {
    let mut name = String::new();
    for key in pointer.segments() {
        if key.parse::<usize>().is_ok() {
            name.extend(["[", &key, "]"]);
        } else {
            name.extend([if name.is_empty() { "" } else { "." }, &key]);
        }
    }
    name
}
