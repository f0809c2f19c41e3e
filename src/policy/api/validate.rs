//! Validates a user's YAML against the JSON Schemas of Plimsoll's types, and reports all errors with their paths.
//!
//! Only the JSON Schema keywords that those schemas use are supported.

use serde_json::{Map, Value};

use super::schema::KEY_NOUN_KEYWORD;
use crate::yaml::{Diagnostic, Path, Segment, find_similar_name, format_did_you_mean_or_choices};

/// Appends to `errors` every violation of `schema` in `value`. `path` is the position of `value` in its document.
pub(crate) fn validate_against_schema(schema: &Value, value: &Value, path: &Path, errors: &mut Vec<Diagnostic>) {
    let mut report = |message: String| errors.push(Diagnostic::new(path.clone(), message));
    if let Some(message) = error_message_if_value_is_not_in_schema_enum(schema, value) {
        return report(message);
    }
    if let Some(branch) = find_one_of_branch_for_non_string_value(schema, value) {
        return validate_against_schema(branch, value, path, errors);
    }
    if let Some(expected) =
        schema.get("type").and_then(Value::as_str).filter(|expected| !is_of_json_schema_type(value, expected))
    {
        return report(format!(
            "must be {}, found {}{}",
            describe_schema_type_for_error(expected),
            describe_value_for_error(value),
            format_correction_hint_for_wrong_type_or_empty(expected, value)
        ));
    }
    if let Some(message) = error_message_if_out_of_range_or_empty(schema, value) {
        return report(message);
    }
    match value {
        Value::Object(fields) => validate_object_fields(schema, fields, path, errors),
        Value::Array(items) => {
            let Some(schema) = schema.get("items") else { return };
            for (index, item) in items.iter().enumerate() {
                validate_against_schema(schema, item, &path.index(index), errors);
            }
        }
        _ => {}
    }
}

fn validate_object_fields(schema: &Value, fields: &Map<String, Value>, path: &Path, errors: &mut Vec<Diagnostic>) {
    let properties = schema.get("properties").and_then(Value::as_object);
    let additional_properties = schema.get("additionalProperties");
    for (key, value) in fields {
        let path = path.key(key);
        match properties.and_then(|properties| properties.get(key)).or(additional_properties) {
            Some(Value::Bool(false)) => {
                let names: Vec<&str> = properties.into_iter().flatten().map(|(name, _)| name.as_str()).collect();
                let noun = schema.get(KEY_NOUN_KEYWORD).and_then(Value::as_str).unwrap_or("field");
                errors.push(Diagnostic::new(
                    path,
                    format!(
                        "there is no {noun} `{key}`{}",
                        format_suggestion_suffix_for_unknown_name(key, &names, noun)
                    ),
                ));
            }
            Some(schema) => validate_against_schema(schema, value, &path, errors),
            None => {}
        }
    }
    for required in read_string_array(schema, "required").filter(|name| !fields.contains_key(*name)) {
        errors.push(Diagnostic::new(path.clone(), format!("`{required}` is required")));
    }
}

fn format_suggestion_suffix_for_unknown_name(unknown_name: &str, valid_names: &[&str], noun_for_name: &str) -> String {
    let listing_hint = if noun_for_name == "rule" { " (`plimsoll rules` lists them)" } else { "" };
    match (valid_names, format_did_you_mean_or_choices(unknown_name, valid_names)) {
        ([], _) => format!("; it takes no {noun_for_name}s"),
        (_, hint) => format!("{hint}{listing_hint}"),
    }
}

/// Returns an error message if `schema` is an enum and `value` is none of its values.
fn error_message_if_value_is_not_in_schema_enum(schema: &Value, value: &Value) -> Option<String> {
    let allowed: Vec<&str> = match list_one_of_or_any_of_branches(schema) {
        None => read_string_array(schema, "enum").collect(),
        Some(branches) => {
            let allowed: Vec<&str> = branches.iter().flat_map(list_enum_values).collect();
            return error_message_if_value_is_not_allowed(&allowed, has_schema_branch_of_type_object(branches), value);
        }
    };
    error_message_if_value_is_not_allowed(&allowed, false, value)
}

/// Lists the `const` and `enum` strings that a branch of a `oneOf` or `anyOf` allows.
fn list_enum_values(branch: &Value) -> impl Iterator<Item = &str> {
    let constant = branch.get("const").and_then(Value::as_str);
    constant.into_iter().chain(read_string_array(branch, "enum"))
}

fn error_message_if_value_is_not_allowed(
    allowed_strings: &[&str],
    allows_mapping: bool,
    value: &Value,
) -> Option<String> {
    let or_mapping = if allows_mapping { " or a mapping" } else { "" };
    match value {
        _ if allowed_strings.is_empty() => None,
        Value::String(word) if allowed_strings.contains(&word.as_str()) => None,
        Value::Object(_) if allows_mapping => None,
        Value::String(word) => {
            let hint = format_did_you_mean_or_choices(word, allowed_strings);
            let choices = if find_similar_name(word, allowed_strings).is_some() {
                format!(" (one of {}{or_mapping})", allowed_strings.join(", "))
            } else {
                String::new()
            };
            Some(format!("`{word}` is not allowed{hint}{choices}"))
        }
        _ => {
            let quoting_hint = if value.is_boolean() {
                "; YAML reads a bare on, off, yes and no so: put the word in quotes"
            } else {
                ""
            };
            Some(format!(
                "must be one of {}{or_mapping}, found {}{quoting_hint}",
                allowed_strings.join(", "),
                describe_value_for_error(value)
            ))
        }
    }
}

fn has_schema_branch_of_type_object(branches: &[Value]) -> bool {
    branches.iter().any(|branch| branch.get("type").and_then(Value::as_str) == Some("object"))
}

/// Returns the first `oneOf` or `anyOf` branch that accepts the JSON type of `value`; `None` for a string.
fn find_one_of_branch_for_non_string_value<'a>(schema: &'a Value, value: &Value) -> Option<&'a Value> {
    let branches = list_one_of_or_any_of_branches(schema)?;
    branches.iter().find(|branch| !value.is_string() && branch_accepts_value_type(branch, value))
}

fn branch_accepts_value_type(branch: &Value, value: &Value) -> bool {
    branch.get("type").and_then(Value::as_str).is_none_or(|expected| is_of_json_schema_type(value, expected))
}

fn list_one_of_or_any_of_branches(schema: &Value) -> Option<&Vec<Value>> {
    schema.get("oneOf").or_else(|| schema.get("anyOf")).and_then(Value::as_array)
}

/// Returns a hint to append to a type error, such as to add quotes; empty if there is no likely correction.
fn format_correction_hint_for_wrong_type_or_empty(expected_type: &str, value: &Value) -> String {
    match (expected_type, value) {
        ("string", Value::Bool(_) | Value::Number(_)) => format!("; put it in quotes: \"{value}\""),
        ("boolean", Value::String(text)) if matches!(text.as_str(), "true" | "false") => {
            "; write it without quotes".to_owned()
        }
        ("integer" | "number", Value::String(text)) if text.parse::<f64>().is_ok_and(f64::is_finite) => {
            "; write it without quotes".to_owned()
        }
        ("number", Value::String(text)) => {
            let percent = text.strip_suffix('%').and_then(|text| text.trim().parse::<f64>().ok());
            percent.map_or(String::new(), |percent| format!("; write {}", percent / 100.0))
        }
        ("array", Value::String(text)) => format!("; write [{text}]"),
        _ => String::new(),
    }
}

fn error_message_if_out_of_range_or_empty(schema: &Value, value: &Value) -> Option<String> {
    match value {
        Value::Number(number) => {
            let actual = number.as_f64()?;
            let above = read_numeric_bound(schema, "maximum").filter(|maximum| actual > *maximum);
            let below = read_numeric_bound(schema, "minimum").filter(|minimum| actual < *minimum);
            let not_above = read_numeric_bound(schema, "exclusiveMinimum").filter(|minimum| actual <= *minimum);
            above
                .map(|maximum| format!("must be at most {maximum}, found {number}"))
                .or_else(|| below.map(|minimum| format!("must be at least {minimum}, found {number}")))
                .or_else(|| not_above.map(|minimum| format!("must be above {minimum}, found {number}")))
        }
        Value::String(text) if is_below_minimum_length(schema, "minLength", text.len()) => Some("is empty".to_owned()),
        Value::Array(items) if is_below_minimum_length(schema, "minItems", items.len()) => Some("is empty".to_owned()),
        _ => None,
    }
}

/// Returns a numeric bound of a schema, such as `maximum`, or else the bound that the `int32` format implies; `None` if
/// there is neither.
fn read_numeric_bound(schema: &Value, keyword: &str) -> Option<f64> {
    let is_int32 = schema.get("format").and_then(Value::as_str) == Some("int32");
    let implied_by_format = match keyword {
        "minimum" if is_int32 => Some(f64::from(i32::MIN)),
        "maximum" if is_int32 => Some(f64::from(i32::MAX)),
        _ => None,
    };
    schema.get(keyword).and_then(Value::as_f64).or(implied_by_format)
}

fn is_below_minimum_length(schema: &Value, keyword: &str, length: usize) -> bool {
    schema.get(keyword).and_then(Value::as_u64).is_some_and(|minimum| (length as u64) < minimum)
}

fn is_of_json_schema_type(value: &Value, type_name: &str) -> bool {
    match type_name {
        "object" => value.is_object(),
        "array" => value.is_array(),
        "string" => value.is_string(),
        "boolean" => value.is_boolean(),
        // An integer beyond 64 bits is parsed as a float. Accept it here, so that the range check reports it.
        "integer" => value.is_i64() || value.is_u64() || value.as_f64().is_some_and(|number| number.abs() >= 18e18),
        "number" => value.is_number(),
        _ => true,
    }
}

fn describe_schema_type_for_error(type_name: &str) -> &'static str {
    match type_name {
        "object" => "a mapping",
        "array" => "a list",
        "string" => "a string",
        "boolean" => "true or false",
        "integer" => "a whole number",
        _ => "a number",
    }
}

/// Describes a JSON value for an error message, such as "a list".
pub(crate) fn describe_value_for_error(value: &Value) -> String {
    match value {
        Value::Object(_) => "a mapping".to_owned(),
        Value::Array(_) => "a list".to_owned(),
        Value::Null => "nothing".to_owned(),
        Value::String(text) => format!("the text `{text}`"),
        scalar => format!("`{scalar}`"),
    }
}

fn read_string_array<'a>(schema: &'a Value, keyword: &str) -> impl Iterator<Item = &'a str> {
    schema.get(keyword).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str)
}

/// Removes the fields at `invalid_paths`, so that the rest of `value` can still be deserialized.
pub(crate) fn remove_invalid_fields(mut value: Value, invalid_paths: impl Iterator<Item = Path>) -> Value {
    for path in invalid_paths {
        // If a list item is invalid, its whole list is removed, because removing only the item would shift the indices
        // of the others.
        let last_key_index = path.segments().iter().rposition(|segment| matches!(segment, Segment::Key(_)));
        let Some((Segment::Key(last), parents)) = last_key_index
            .and_then(|last_key_index| path.segments().get(..=last_key_index))
            .and_then(<[Segment]>::split_last)
        else {
            continue;
        };
        let parent = parents.iter().try_fold(&mut value, |value, segment| match segment {
            Segment::Key(key) => value.get_mut(key),
            Segment::Index(index) => value.get_mut(index),
            Segment::Character(_) => None,
        });
        if let Some(fields) = parent.and_then(Value::as_object_mut) {
            fields.shift_remove(last);
        }
    }
    value
}
