//! Tests that the CEL field table `WORKLOAD` has the same names, types and enum values as the model's JSON Schema.

use schemars::generate::SchemaSettings;
use serde_json::Value;

use crate::cel::{FieldType, SchemaField};
use crate::policy::custom_rules::workload::WORKLOAD;
use crate::workload::WorkloadView;

/// Returns the JSON Schema of the workload model, with all references inlined.
pub(super) fn build_workload_schema() -> Value {
    let mut settings = SchemaSettings::draft2020_12().for_serialize();
    settings.inline_subschemas = true;
    settings.into_generator().into_root_schema_for::<WorkloadView>().to_value()
}

/// Returns the schema of the property `name` of an object's schema.
pub(super) fn find_property_schema<'s>(object: &'s Value, name: &str) -> &'s Value {
    let schema = &non_null_branch_of_schema(object)["properties"][name];
    assert!(schema.is_object(), "{name} is not described");
    schema
}

/// Returns the schema of a list's items.
pub(super) fn find_item_schema(list: &Value) -> &Value {
    &non_null_branch_of_schema(list)["items"]
}

/// Returns the description in a field's schema, joined into one line.
pub(super) fn read_description(field: &Value) -> String {
    field["description"].as_str().unwrap().replace('\n', " ")
}

fn non_null_branch_of_schema(schema: &Value) -> &Value {
    schema["anyOf"].as_array().and_then(|any| any.first()).unwrap_or(schema)
}

fn schema_allows_null(schema: &Value) -> bool {
    let has_null = |types: &Value| types == "null" || types.as_array().is_some_and(|all| all.contains(&"null".into()));
    has_null(&schema["type"])
        || schema["anyOf"].as_array().is_some_and(|any| any.iter().any(|branch| has_null(&branch["type"])))
}

/// Returns the schema's non-null `type`; `None` for a value that the model copies as declared, whatever its type.
fn read_non_null_schema_type_name(schema: &Value) -> Option<&str> {
    let types = &non_null_branch_of_schema(schema)["type"];
    types.as_str().or_else(|| types.as_array()?.iter().filter_map(Value::as_str).find(|name| *name != "null"))
}

#[test]
fn the_table_has_the_fields_that_are_described() {
    // The fields from `labels` on are only for custom rules, and `inspect` does not print them.
    let printed: Vec<SchemaField> = WORKLOAD.iter().copied().take_while(|field| field.name != "labels").collect();
    let mut described = build_workload_schema();
    // A custom rule reads a component under its own kind and name, so only `inspect` has this field.
    described["properties"].as_object_mut().unwrap().shift_remove("component").unwrap();
    assert_cel_fields_match_json_schema("workload", &printed, &described);
}

fn assert_cel_fields_match_json_schema(path: &str, fields: &[SchemaField], object: &Value) {
    let described = non_null_branch_of_schema(object)["properties"].as_object().unwrap();
    let names: Vec<&str> = fields.iter().map(|field| field.name).collect();
    assert_eq!(described.keys().collect::<Vec<_>>(), names, "{path}");
    for field in fields {
        let (path, schema) = (format!("{path}.{}", field.name), &described[field.name]);
        let expected = match field.kind {
            FieldType::Bool => "boolean",
            FieldType::Int => "integer",
            FieldType::Text(_) | FieldType::Keyword => "string",
            FieldType::List(_, _) => "array",
            FieldType::Object(_) | FieldType::Map(_) | FieldType::IntOrString => "object",
        };
        if let Some(actual) = read_non_null_schema_type_name(schema) {
            assert_eq!(actual, expected, "{path}");
            // A null object reads as an object with no field set, so it need not be nullable in the table.
            let is_object = matches!(field.kind, FieldType::Object(_)) && !field.nullable;
            assert!(is_object || schema_allows_null(schema) == field.nullable, "{path} may be null in one of the two");
        }
        if let Some(words) = schema["enum"].as_array().filter(|_| !field.allowed_values.is_empty()) {
            let known: Vec<&str> = field.allowed_values.iter().copied().chain(field.unknown_marker).collect();
            assert_eq!(words, &known, "{path}");
        }
        match field.kind {
            FieldType::Object(inner) => assert_cel_fields_match_json_schema(&path, inner, schema),
            FieldType::List(FieldType::Object(inner), _) => {
                assert_cel_fields_match_json_schema(&format!("{path}[…]"), inner, find_item_schema(schema));
            }
            _ => {}
        }
    }
}
