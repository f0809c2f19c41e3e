//! Tests CEL expressions with a schema that describes a box, to show that the module has no Redis-specific code.

use serde_json::{Value, json};

use super::{
    CelExpression, CelLanguage, CelSchema, FieldType, MAX_NAME_BYTES, QuantityFormat, SampleModel, SchemaField,
    non_null_field, nullable_field, unknown_if_fact_is_unknown, unknown_if_value_equals,
};

const PARTS: &[SchemaField] = &[
    non_null_field("name", FieldType::Text(MAX_NAME_BYTES), ""),
    unknown_if_value_equals("hidden", non_null_field("colour", FieldType::Text(MAX_NAME_BYTES), "")),
    nullable_field("weight", FieldType::Int, ""),
];

const FIELDS: &[SchemaField] = &[
    nullable_field("size", FieldType::Int, ""),
    unknown_if_fact_is_unknown("size", nullable_field("unit", FieldType::Keyword, "")),
    non_null_field("parts", FieldType::List(&FieldType::Object(PARTS), 8), ""),
];

struct Dozens;

impl QuantityFormat for Dozens {
    fn parse(text: &str) -> Option<i64> {
        text.strip_suffix("dozen")?.parse::<i64>().ok().map(|dozens| dozens * 12)
    }

    fn format(units: i64) -> Option<String> {
        Some(format!("{}dozen", units / 12))
    }
}

fn sample() -> Value {
    json!({"size": 24, "unit": "cm", "parts": [{"name": "lid", "colour": "red"}, {"name": "side", "colour": "hidden"}]})
}

fn language() -> CelLanguage {
    CelLanguage::new::<Dozens>(CelSchema {
        variable: "box",
        fields: FIELDS,
        example: "box.size",
        hint: |name, names| format!("; not `{name}` but {}", names.join(" or ")),
        samples: || vec![SampleModel { name: "that is full", model: sample(), unseen: Vec::new() }],
    })
}

#[track_caller]
fn assert_compile_error(text: &str, expected: &str) {
    let error = CelExpression::compile_condition(&language(), text).unwrap_err().to_string();
    assert_eq!(error, expected, "{text}");
}

#[track_caller]
fn assert_evaluates_to(text: &str, unseen: &[&str], expected: Result<bool, &str>) {
    let language = language();
    let expression =
        CelExpression::compile_condition(&language, text).unwrap_or_else(|error| panic!("{text}: {error}"));
    let answer = expression.evaluate_to_bool(&language.build_evaluation_context(&sample(), unseen));
    assert_eq!(answer.map_err(|error| error.to_string()), expected.map_err(str::to_owned), "{text}");
}

#[test]
fn error_messages_use_the_schemas_names() {
    assert_compile_error("", "it is empty; write what has to hold, such as has(box.size)");
    assert_compile_error("workload == 1", "column 1: there is no `workload`; the one variable is `box`");
    assert_compile_error("box.unt == 'a'", "column 4: there is no field `unt`; not `unt` but size or unit or parts");
    assert_compile_error("box.size > 1", "column 4: `box.size` can be null here; write `has(box.size) && …` before it");
    assert_compile_error("quantity('1Gi') > 1", "column 10: `1Gi` is not a quantity; write it as '512Mi' or '2Gi'");
    let nested = "box.parts.all(a, box.parts.all(b, box.parts.all(c, [a.name, b.name].all(x, x == c.name))))";
    assert_compile_error(nested, "column 72: loops are nested more than 3 deep");
}

#[test]
fn evaluates_fields_and_quantities_by_the_schema() {
    assert_evaluates_to("has(box.size) && box.size == quantity('2dozen')", &[], Ok(true));
    assert_evaluates_to("has(box.size) && formatQuantity(box.size) == '3dozen'", &[], Ok(false));
    assert_evaluates_to("box.parts.exists(p, p.colour == 'red')", &[], Ok(true));
    assert_evaluates_to("box.parts.all(p, p.weight == null)", &[], Ok(true));
}

#[test]
fn reading_an_unknown_field_is_an_error() {
    assert_evaluates_to("box.parts.all(p, p.colour == 'red')", &[], Err("colour could not be determined"));
    assert_evaluates_to("box.size == 24", &["size"], Err("size could not be determined"));
    assert_evaluates_to("box.unit == 'cm'", &["size"], Err("unit could not be determined"));
    assert_evaluates_to("box.parts.size() == 2 || box.size == 24", &["size"], Ok(true));
}
