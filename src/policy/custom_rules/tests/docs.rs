//! Tests the docs on custom rules: the examples run, and the field reference matches `WORKLOAD`.

use std::fmt::Write as _;

use serde_json::Value;

use super::schema;
use crate::cel::{CelExpression, FieldType, SchemaField};
use crate::policy::custom_rules::samples;
use crate::policy::custom_rules::workload::{LANGUAGE, WORKLOAD};
use crate::policy::set::Policies;

const PAGE: &str = include_str!("../../../../docs/custom-rules.md");
const FIELDS: &str = include_str!("../../../../docs/reference/workload-fields.md");

/// Lists the fenced code blocks of `docs/custom-rules.md` that are tagged with `language`.
fn list_code_blocks_of_custom_rules_page(language: &str) -> Vec<&'static str> {
    let opening = format!("```{language}\n");
    PAGE.split(&opening).skip(1).map(|rest| rest.split("\n```").next().unwrap()).collect()
}

#[test]
fn cel_examples_compile_and_evaluate() {
    let examples: Vec<&str> = list_code_blocks_of_custom_rules_page("cel").into_iter().flat_map(str::lines).collect();
    assert!(examples.len() >= 10, "{examples:?}");
    for text in examples {
        let expression =
            CelExpression::compile_condition(&LANGUAGE, text).unwrap_or_else(|error| panic!("{text}: {error}"));
        for model in
            [samples::build_sample_model_with_every_field_set(), samples::build_sample_model_without_optional_fields()]
        {
            expression
                .evaluate_to_bool(&LANGUAGE.build_evaluation_context(&model, &[]))
                .unwrap_or_else(|error| panic!("{text}: {error}"));
        }
    }
    let refused: Vec<&str> =
        list_code_blocks_of_custom_rules_page("cel refused").into_iter().flat_map(str::lines).collect();
    assert!(!refused.is_empty());
    for text in refused {
        assert!(
            CelExpression::compile_condition(&LANGUAGE, text).unwrap_err().to_string().contains("can be null here"),
            "{text}"
        );
    }
}

#[test]
fn policy_examples_load() {
    let policies = list_code_blocks_of_custom_rules_page("yaml");
    assert!(!policies.is_empty());
    for text in policies {
        Policies::parse(&[("docs/custom-rules.md".to_owned(), text.to_owned())]).unwrap();
    }
}

#[test]
fn field_reference_matches_the_field_table() {
    let start = FIELDS.find("<!-- fields").unwrap();
    let (_, documented) = FIELDS[start..].split_once("-->\n").unwrap();
    let expected = format_workload_fields_as_markdown_tables();
    assert!(documented == expected, "docs/reference/workload-fields.md ends in:\n{expected}");
}

/// Formats a Markdown table of the fields of each object type, under the first path that reaches the type.
fn format_workload_fields_as_markdown_tables() -> String {
    let mut text = String::new();
    let workload = schema::build_workload_schema();
    let mut queue: Vec<(String, &'static [SchemaField], &Value)> = vec![("workload".to_owned(), WORKLOAD, &workload)];
    let mut visited: Vec<&'static [SchemaField]> = Vec::new();
    while !queue.is_empty() {
        let (path, fields, object) = queue.remove(0);
        if visited.contains(&fields) {
            continue;
        }
        visited.push(fields);
        write!(text, "\n## `{path}`\n\n| field | type | meaning | example |\n|---|---|---|---|\n").unwrap();
        for field in fields.iter().take_while(|field| field.name != "labels") {
            let null = if field.nullable { " or null" } else { "" };
            let example = field.example.replace('|', "\\|");
            let described = schema::find_property_schema(object, field.name);
            let (kind, meaning) = (field.kind.documented_name(), schema::read_description(described));
            writeln!(text, "| `{}` | {kind}{null} | {meaning} | `{example}` |", field.name).unwrap();
            let path = format!("{path}.{}", field.name);
            match field.kind {
                FieldType::Object(inner) => queue.push((path, inner, described)),
                FieldType::List(FieldType::Object(inner), _) => {
                    queue.push((format!("{path}[…]"), inner, schema::find_item_schema(described)));
                }
                _ => {}
            }
        }
    }
    text
}

#[test]
fn full_sample_has_the_fields_that_inspect_prints() {
    let object: Value = serde_json::json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "cache", "namespace": "shop"},
        "spec": {"serviceName": "cache", "template": {"spec": {"containers": [
            {"name": "redis", "image": "redis:7.4", "args": ["--maxmemory", "100mb"],
             "volumeMounts": [{"name": "data", "mountPath": "/data"}]},
        ]}}, "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": {}}]},
    });
    let workload = crate::workload::Workload::read(&object, &crate::kubernetes::Snapshot::new()).unwrap();
    let mut model = workload.to_json();
    for field in WORKLOAD.iter().skip_while(|field| field.name != "labels") {
        model[field.name] = Value::Null;
    }
    let keys = |value: &Value| value.as_object().unwrap().keys().cloned().collect::<Vec<_>>();
    let sample = samples::build_sample_model_with_every_field_set();
    assert_eq!(keys(&model), keys(&sample));
    for pointer in [
        "/containers/0",
        "/containers/0/memory",
        "/containers/0/probes",
        "/maxmemory_origin",
        "/maxmemory_origin/object",
        "/storage",
        "/unknown/0",
    ] {
        assert_eq!(keys(model.pointer(pointer).unwrap()), keys(sample.pointer(pointer).unwrap()), "{pointer}");
    }
}
