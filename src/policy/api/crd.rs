//! Generates the schemas of `RedisPolicy` and `RedisPolicyException` from the Rust types: as JSON Schema for Plimsoll's
//! own validation, and as structural schemas for the CRDs.

use std::sync::LazyLock;

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, SchemaGenerator};
use serde_json::{Map, Value, json};

use super::keywords::UNTYPED;
use super::schema::{API_VERSION, EXCEPTION, GROUP, KEY_NOUN_KEYWORD, POLICY, RawException, RawSpec};

/// A temporary schema keyword that stores the description of each enum value, until these are merged into the field's
/// description.
const ENUM_DESCRIPTIONS: &str = "x-plimsoll-words";

/// The JSON Schema of a `RedisPolicy`'s `spec`.
pub(crate) static POLICY_SPEC: LazyLock<Value> = LazyLock::new(generate_simplified_json_schema::<RawSpec>);
/// The JSON Schema of a `RedisPolicyException`'s `spec`.
pub(crate) static EXCEPTION_SPEC: LazyLock<Value> = LazyLock::new(generate_simplified_json_schema::<RawException>);

/// Returns the CRDs of `RedisPolicy` and `RedisPolicyException`, each with the name of its file.
#[must_use]
pub fn custom_resource_definitions() -> [(&'static str, Value); 2] {
    let policy = CustomResourceKindDefinition {
        name: POLICY,
        plural: "redispolicies",
        short: "rp",
        scope: "Cluster",
        spec: &POLICY_SPEC,
        status: json!({"mode": {
            "type": "string",
            "enum": ["observe", "warn", "enforce"],
            "description": "The mode that holds: the lower of spec.mode and --mode.",
        }}),
        columns: json!([
            build_printer_column("Mode", "string", ".status.mode", 0),
            build_printer_column("Extends", "string", ".spec.extends", 0),
            build_printer_column("Priority", "integer", ".spec.priority", 0),
            build_condition_printer_column("Accepted"),
            build_condition_printer_column("Active"),
            build_printer_column("Age", "date", ".metadata.creationTimestamp", 0),
        ]),
    };
    let exception = CustomResourceKindDefinition {
        name: EXCEPTION,
        plural: "redispolicyexceptions",
        short: "rpx",
        scope: "Namespaced",
        spec: &EXCEPTION_SPEC,
        status: json!({}),
        columns: json!([
            build_printer_column("Namespace-Of", "string", ".spec.workload.namespace", 1),
            build_printer_column("Workload", "string", ".spec.workload.name", 0),
            build_printer_column("Rules", "string", ".spec.rules", 0),
            build_printer_column("Expires", "string", ".spec.expires", 0),
            build_condition_printer_column("Active"),
            build_printer_column("Age", "date", ".metadata.creationTimestamp", 0),
        ]),
    };
    [("redispolicies.yaml", policy.build_crd()), ("redispolicyexceptions.yaml", exception.build_crd())]
}

struct CustomResourceKindDefinition<'a> {
    name: &'a str,
    plural: &'a str,
    short: &'a str,
    scope: &'a str,
    spec: &'a Value,
    /// The JSON Schemas of the custom resource's status fields other than `conditions`, by field name.
    status: Value,
    columns: Value,
}

impl CustomResourceKindDefinition<'_> {
    fn build_crd(&self) -> Value {
        let singular = self.name.to_ascii_lowercase();
        let version = API_VERSION.rsplit('/').next().unwrap_or_default();
        json!({
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": format!("{}.{GROUP}", self.plural)},
            "spec": {
                "group": GROUP,
                "names": {
                    "kind": self.name,
                    "listKind": format!("{}List", self.name),
                    "plural": self.plural,
                    "singular": singular,
                    "shortNames": [self.short],
                    "categories": ["plimsoll"],
                },
                "scope": self.scope,
                "versions": [{
                    "name": version,
                    "served": true,
                    "storage": true,
                    "subresources": {"status": {}},
                    "additionalPrinterColumns": self.columns,
                    "schema": {"openAPIV3Schema": {
                        "type": "object",
                        "required": ["spec"],
                        "properties": {"spec": to_structural_schema(self.spec), "status": build_status_schema_with_conditions(&self.status)},
                    }},
                }],
            },
        })
    }
}

fn build_printer_column(name: &str, column_type: &str, json_path: &str, priority: u8) -> Value {
    let mut column = json!({"name": name, "type": column_type, "jsonPath": json_path});
    // A printer column's priority of 0 is omitted, because the API server drops it and Argo CD would report drift.
    if priority > 0 {
        column["priority"] = json!(priority);
    }
    column
}

fn build_condition_printer_column(condition_type: &str) -> Value {
    build_printer_column(
        condition_type,
        "string",
        &format!(".status.conditions[?(@.type==\"{condition_type}\")].status"),
        0,
    )
}

fn build_status_schema_with_conditions(extra_status_properties: &Value) -> Value {
    let text = |description: &str| json!({"type": "string", "description": description});
    let condition = json!({
        "type": "object",
        "required": ["type", "status", "reason", "message", "lastTransitionTime"],
        "properties": {
            "type": text("Accepted or Active."),
            "status": {"type": "string", "enum": ["True", "False", "Unknown"], "description": "Whether it is so."},
            "reason": text("Why, in one word."),
            "message": text("Why, in full: every error with its place."),
            "observedGeneration": {
                "type": "integer", "format": "int64", "description": "The generation of the object that this speaks of.",
            },
            "lastTransitionTime": {
                "type": "string", "format": "date-time", "description": "Since when the status is as it is.",
            },
        },
    });
    let mut properties = extra_status_properties.clone();
    properties["conditions"] = json!({
        "type": "array",
        "description": "Accepted: it is valid. Active: it is in force.",
        "items": condition,
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["type"],
    });
    json!({
        "type": "object",
        "description": "What Plimsoll makes of it. Written by the webhook.",
        "properties": properties,
    })
}

/// Generates the simplified JSON Schema of a type, with all subschemas inlined.
pub(crate) fn generate_simplified_json_schema<T: JsonSchema>() -> Value {
    let settings = SchemaSettings::draft2020_12().with(|settings| {
        settings.inline_subschemas = true;
        settings.meta_schema = None;
    });
    let mut schema = SchemaGenerator::new(settings).into_root_schema_for::<T>().to_value();
    strip_titles_and_nulls_and_merge_enums_recursively(&mut schema);
    schema
}

/// Recursively removes null types, titles and other noise from a schema, and merges each enum into one `enum` list.
fn strip_titles_and_nulls_and_merge_enums_recursively(schema: &mut Value) {
    match schema {
        Value::Array(items) => items.iter_mut().for_each(strip_titles_and_nulls_and_merge_enums_recursively),
        Value::Object(fields) => {
            for (key, value) in fields.iter_mut() {
                match (key.as_str(), value) {
                    // The keys of `properties` are field names and not schema keywords, so only the values are
                    // simplified.
                    ("properties", Value::Object(properties)) => {
                        properties.values_mut().for_each(strip_titles_and_nulls_and_merge_enums_recursively);
                    }
                    (_, value) => strip_titles_and_nulls_and_merge_enums_recursively(value),
                }
            }
            strip_titles_and_nulls_and_merge_enums_in_node(fields);
        }
        _ => {}
    }
}

fn strip_titles_and_nulls_and_merge_enums_in_node(schema_keywords: &mut Map<String, Value>) {
    let null = json!("null");
    let maximum = match schema_keywords.get("format").and_then(Value::as_str) {
        Some("uint8") => Some(u64::from(u8::MAX)),
        Some("uint16") => Some(u64::from(u16::MAX)),
        Some("uint32") => Some(u64::from(u32::MAX)),
        _ => None,
    };
    if let (Some(maximum), None) = (maximum, schema_keywords.get("maximum")) {
        schema_keywords.insert("maximum".to_owned(), maximum.into());
    }
    if let Some(Value::Array(types)) = schema_keywords.get_mut("type") {
        types.retain(|type_name| *type_name != null);
        if let [only_type] = types.as_slice() {
            let only_type = only_type.clone();
            schema_keywords.insert("type".to_owned(), only_type);
        }
    }
    schema_keywords.retain(|key, value| match key.as_str() {
        "title" => !value.is_string(),
        "format" => value == "int32" || value == "int64",
        "default" => !(value.is_null() || value.is_object() || value.is_array()),
        _ => true,
    });
    if let Some(Value::String(description)) = schema_keywords.get_mut("description") {
        *description = description.replace('\n', " ");
    }
    for keyword in ["oneOf", "anyOf"] {
        let Some(Value::Array(mut branches)) = schema_keywords.shift_remove(keyword) else { continue };
        branches.retain(|branch| branch.get("type") != Some(&null));
        if let Some(variants) = map_enum_values_to_descriptions(&branches) {
            schema_keywords.insert("type".to_owned(), json!("string"));
            schema_keywords.insert("enum".to_owned(), variants.keys().cloned().map(Value::from).collect());
            schema_keywords.insert(ENUM_DESCRIPTIONS.to_owned(), Value::Object(variants));
        } else if let [Value::Object(only)] = branches.as_slice() {
            for (key, value) in only {
                schema_keywords.entry(key.clone()).or_insert_with(|| value.clone());
            }
        } else {
            schema_keywords.insert(keyword.to_owned(), Value::Array(branches));
        }
    }
}

/// Maps each value of a string enum to its description; `None` if the `oneOf` or `anyOf` branches are not such an enum.
fn map_enum_values_to_descriptions(branches: &[Value]) -> Option<Map<String, Value>> {
    branches
        .iter()
        .map(read_enum_value_and_description)
        .collect::<Option<Map<_, _>>>()
        .filter(|variants| !variants.is_empty())
}

fn read_enum_value_and_description(branch: &Value) -> Option<(String, Value)> {
    let variant = branch.get("const")?.as_str()?.to_owned();
    Some((variant, branch.get("description").cloned().unwrap_or_default()))
}

/// Converts a schema to the structural form that CRDs require. A field that allows several types becomes untyped.
fn to_structural_schema(schema: &Value) -> Value {
    let Some(fields) = schema.as_object() else { return schema.clone() };
    if ["oneOf", "anyOf", UNTYPED].iter().any(|keyword| fields.contains_key(*keyword)) {
        return json!({"description": build_description_with_enum_values(fields), UNTYPED: true});
    }
    let mut result = Map::new();
    result.insert("description".to_owned(), build_description_with_enum_values(fields).into());
    for (key, value) in fields {
        match key.as_str() {
            "properties" => {
                let properties = value.as_object().into_iter().flatten();
                let properties =
                    properties.map(|(name, schema)| (name.clone(), to_structural_schema(schema))).collect();
                result.insert(key.clone(), Value::Object(properties));
            }
            "items" => drop(result.insert(key.clone(), to_structural_schema(value))),
            "additionalProperties" if value.is_object() => {
                drop(result.insert(key.clone(), to_structural_schema(value)));
            }
            // The CRD makes the API server keep unknown keys, such as a misspelt rule id, so that Plimsoll can report
            // them and suggest the nearest match.
            KEY_NOUN_KEYWORD => drop(result.insert(UNTYPED.to_owned(), true.into())),
            "exclusiveMinimum" => {
                result.insert("minimum".to_owned(), value.clone());
                result.insert(key.clone(), true.into());
            }
            "additionalProperties" | "description" | ENUM_DESCRIPTIONS => {}
            _ => drop(result.insert(key.clone(), value.clone())),
        }
    }
    if result.get("description").and_then(Value::as_str) == Some("") {
        result.shift_remove("description");
    }
    Value::Object(result)
}

fn build_description_with_enum_values(schema_keywords: &Map<String, Value>) -> String {
    let mut text = schema_keywords.get("description").and_then(Value::as_str).unwrap_or_default().to_owned();
    for (variant, meaning) in schema_keywords.get(ENUM_DESCRIPTIONS).and_then(Value::as_object).into_iter().flatten() {
        for part in [" ", variant, ": ", meaning.as_str().unwrap_or_default()] {
            text.push_str(part);
        }
    }
    text.trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Collects the schema of every field, with the field's path.
    fn collect_fields(schema: &Value, path: &str, fields: &mut Vec<(String, Value)>) {
        fields.push((path.to_owned(), schema.clone()));
        for (name, field) in schema.get("properties").and_then(Value::as_object).into_iter().flatten() {
            collect_fields(field, &format!("{path}.{name}"), fields);
        }
        for keyword in ["items", "additionalProperties"] {
            if let Some(child) = schema.get(keyword) {
                collect_fields(child, &format!("{path}[]"), fields);
            }
        }
    }

    #[test]
    fn every_field_is_described_and_typed() {
        for (file, definition) in custom_resource_definitions() {
            let mut fields = Vec::new();
            collect_fields(&definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"], "", &mut fields);
            assert!(fields.len() > 10, "{file}");
            for (path, field) in fields {
                let typed = field["type"].is_string() || field[UNTYPED] == true;
                assert!(typed, "{file} {path}: {field}");
                let described = field["description"].is_string() || path.is_empty() || path.ends_with("[]");
                assert!(described, "{file} {path}: {field}");
                assert!(field.get("$ref").is_none() && field.get("title").is_none(), "{file} {path}");
                assert!(!field.to_string().contains("x-plimsoll"), "{file} {path}");
            }
        }
    }

    #[test]
    fn lists_and_describes_enum_values() {
        let mode = to_structural_schema(&POLICY_SPEC["properties"]["mode"]);
        assert_eq!(mode["enum"], json!(["observe", "warn", "enforce"]));
        assert!(mode["description"].as_str().unwrap().contains("enforce: As written."), "{mode}");
    }
}
