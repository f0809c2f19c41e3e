//! Tests which CEL expressions are rejected, how the others evaluate, and that the costliest allowed ones finish.

use serde_json::json;

use super::workload::WORKLOAD;
use super::*;
use crate::cel::{FieldType, SchemaField};

mod docs;
mod fuzz;
mod messages;
mod schema;
mod verdicts;

fn compile_cel_condition(cel_source: &str) -> Result<CelExpression, cel::CompileError> {
    CelExpression::compile_condition(&LANGUAGE, cel_source)
}

#[track_caller]
fn assert_compile_error_contains(cel_source: &str, expected_error: &str) {
    let diagnostic = compile_cel_condition(cel_source).unwrap_err().to_string();
    assert!(diagnostic.contains(expected_error), "{cel_source}: {diagnostic}");
}

#[track_caller]
fn assert_evaluates_to(cel_source: &str, model: &Value, expected: Result<bool, &str>) {
    let expression =
        compile_cel_condition(cel_source).unwrap_or_else(|diagnostic| panic!("{cel_source}: {diagnostic}"));
    let unseen: Vec<&str> =
        model["unknown"].as_array().unwrap().iter().map(|fact| fact["fact"].as_str().unwrap()).collect();
    let actual = expression.evaluate_to_bool(&LANGUAGE.build_evaluation_context(model, &unseen));
    match (actual, expected) {
        (Ok(actual), Ok(expected)) => assert_eq!(actual, expected, "{cel_source}"),
        (Err(actual), Err(expected_error)) => {
            assert!(actual.to_string().contains(expected_error), "{cel_source}: {actual}");
        }
        (actual, expected) => panic!("{cel_source}: {actual:?} is not {expected:?}"),
    }
}

fn build_sample_model_with_unknown_fact(fact: &str) -> Value {
    let mut model = samples::build_sample_model_with_every_field_set();
    model[fact] = Value::Null;
    model["unknown"] = json!([{"fact": fact, "needs": "ConfigMap shop/cache"}]);
    model
}

#[test]
fn rejects_an_invalid_expression_with_its_position() {
    assert_compile_error_contains("", "empty");
    assert_compile_error_contains("workload.replicas >", "not valid CEL");
    assert_compile_error_contains("workload.replica == 3", "column 9: there is no field `replica`");
    assert_compile_error_contains(
        "workload.name == 'a' ||\n  workload.memory.limit == 3",
        "line 2, column 18: there is no field `limit`",
    );
    assert_compile_error_contains("object.spec.replicas == 3", "column 1: there is no `object`");
    assert_compile_error_contains("workload.containers.all(c, d.name == '')", "column 28: there is no `d`");
    assert_compile_error_contains("workload.name.matches('a.*')", "there is no function `matches`");
    assert_compile_error_contains("timestamp('2020-01-01T00:00:00Z') == null", "there is no function `timestamp`");
    assert_compile_error_contains("now() > 3", "there is no function `now`");
    assert_compile_error_contains("optional.of(1).hasValue()", "there is no");
    assert_compile_error_contains("workload.?name == ''", "not valid CEL");
    assert_compile_error_contains("dyn(workload).x", "there is no function `dyn`");
    assert_compile_error_contains("type(workload.name) == string", "there is no function `type`");
    assert_compile_error_contains("{'a': 1}.a == 1", "maps are not taken");
    assert_compile_error_contains("a.B{x: 1} == null", "messages are not taken");
    assert_compile_error_contains("workload.containers.all(workload, true)", "not `workload`");
    assert_compile_error_contains("@result == 1", "not valid CEL");
}

#[test]
fn types_are_checked() {
    assert_compile_error_contains("workload.name", "must be a bool, found string");
    assert_compile_error_contains("workload.name == 3", "column 15: string never equals int");
    assert_compile_error_contains("workload.name > 3", "have an order");
    assert_compile_error_contains("workload.name + 3 == 'a3'", "added, found string and int");
    assert_compile_error_contains("workload.containers == 'a'", "never equals");
    assert_compile_error_contains("'a' in workload.name", "`in` takes a list");
    assert_compile_error_contains("workload.memory == workload.memory", "object");
    assert_compile_error_contains("has(workload.memory)", "`memory` is always there");
    assert_compile_error_contains("workload.containers.name == ''", "list of object has no field `name`");
    assert_compile_error_contains("workload.containers['redis'].name == ''", "this takes int, found string");
    assert_compile_error_contains("workload.kind ? true : false", "this takes bool, found string");
    assert_compile_error_contains("workload.kind == 'Pod' ? 1 : 'b'", "must be a bool");
    assert_compile_error_contains("1u == 1", "without `u`");
    assert_compile_error_contains("1.5 * 2 == 3.0", "found double and int");
    assert_compile_error_contains("quantity('1 GiB') > 3", "`1 GiB` is not a quantity");
    assert_compile_error_contains("'3' in [1, 2]", "string is never in a list of int");
    assert_compile_error_contains("workload.name.startsWith(3)", "this takes string, found int");
    assert_compile_error_contains("workload.containers.map(c, c.name) == [1]", "never equals");
}

#[test]
fn nullable_field_needs_a_null_check() {
    assert_compile_error_contains(
        "workload.maxmemory_bytes > 3",
        "`workload.maxmemory_bytes` can be null here; write `has(",
    );
    assert_compile_error_contains(
        "workload.maxmemory_bytes == null && workload.maxmemory_bytes > 3",
        "can be null here",
    );
    assert_compile_error_contains("workload.maxmemory_bytes > 3 && has(workload.maxmemory_bytes)", "can be null here");
    assert_compile_error_contains("has(workload.maxmemory_bytes) || workload.maxmemory_bytes > 3", "can be null here");
    assert_compile_error_contains(
        "(has(workload.quorum) || workload.kind == 'Pod') && workload.quorum > 1",
        "can be null here",
    );
    assert_compile_error_contains(
        "!(workload.quorum == null && workload.kind == 'Pod') && workload.quorum > 1",
        "can be null here",
    );
    assert_compile_error_contains(
        "workload.probes.liveness.timeoutSeconds == 5",
        "`workload.probes.liveness` can be null here",
    );
    assert_compile_error_contains(
        "workload.containers.all(c, has(c.memory.limit_bytes)) && workload.containers.all(c, c.memory.limit_bytes > 1)",
        "can be null",
    );
    // A null check of the outer loop variable `c` does not cover the inner `c`.
    assert_compile_error_contains(
        "workload.containers.all(c, has(c.memory.limit_bytes) && workload.containers.all(c, c.memory.limit_bytes > 1))",
        "can be null",
    );
    for valid in [
        "has(workload.maxmemory_bytes) && workload.maxmemory_bytes > 3",
        "null != workload.maxmemory_bytes && workload.maxmemory_bytes > 3",
        "workload.maxmemory_bytes == null || workload.maxmemory_bytes > 3",
        "!(workload.maxmemory_bytes == null) && workload.maxmemory_bytes > 3",
        "!has(workload.maxmemory_bytes) || workload.maxmemory_bytes > 3",
        "has(workload.maxmemory_bytes) ? workload.maxmemory_bytes > 3 : true",
        "has(workload.quorum) && has(workload.sentinels) && workload.quorum > workload.sentinels / 2",
        "workload.quorum == null || workload.sentinels == null || workload.quorum > workload.sentinels / 2",
        "!(has(workload.quorum) && workload.kind == 'Pod') || workload.quorum > 1",
        "workload.quorum == 2 && workload.quorum + 1 == 3",
        "workload.quorum in [2, 3] && workload.quorum > 1",
        "has(workload.probes.liveness.exec.command) && size(workload.probes.liveness.exec.command) > 1",
        "workload.containers.all(c, has(c.memory.limit_bytes) && c.memory.limit_bytes > 1)",
        "workload.containers.filter(c, has(c.memory.limit_bytes)).map(c, c.name).size() == 3",
        "workload.quorum == null",
        "workload.quorum == workload.sentinels",
    ] {
        if let Err(diagnostic) = compile_cel_condition(valid) {
            panic!("{valid}: {diagnostic}");
        }
    }
}

#[test]
fn expressions_read_the_model() {
    let full = samples::build_sample_model_with_every_field_set();
    assert_evaluates_to("workload.replicas == 3 && workload.containers.size() == 3", &full, Ok(true));
    assert_evaluates_to(
        "has(workload.maxmemory_bytes) && workload.maxmemory_bytes <= quantity('1.5Gi')",
        &full,
        Ok(true),
    );
    assert_evaluates_to(
        "has(workload.maxmemory_bytes) && workload.maxmemory_bytes <= quantity('1Gi')",
        &full,
        Ok(false),
    );
    assert_evaluates_to("formatQuantity(quantity('1024Mi')) == '1Gi'", &full, Ok(true));
    assert_evaluates_to("workload.containers.exists_one(c, c.role == 'server')", &full, Ok(true));
    assert_evaluates_to("workload.containers.map(c, c.role == 'server', c.name) == ['redis']", &full, Ok(true));
    assert_evaluates_to(
        "workload.containers.all(a, workload.containers.exists_one(b, a.name == b.name))",
        &full,
        Ok(true),
    );
    assert_evaluates_to("workload.containers[7].name == ''", &full, Err("no such entry"));
    assert_evaluates_to("1 / (workload.containers.size() - 3) == 1", &full, Err("divides by zero"));
    assert_evaluates_to(
        "has(workload.replicas) && workload.replicas * 9223372036854775807 > 0",
        &full,
        Err("too large"),
    );
    assert_evaluates_to(
        "workload.memory.limit_bytes == 2147483648 && workload.memory.limit_bytes == 2147483648.0",
        &full,
        Ok(true),
    );
    assert_evaluates_to(
        "has(workload.probes.liveness.tcpSocket.port) && workload.probes.liveness.tcpSocket.port in [6379, 'redis']",
        &full,
        Ok(true),
    );
}

#[test]
fn unknown_fact_is_an_error_and_not_null() {
    let model = build_sample_model_with_unknown_fact("maxmemory_bytes");
    assert_evaluates_to("workload.maxmemory_bytes == null", &model, Err("maxmemory_bytes could not be determined"));
    assert_evaluates_to("has(workload.maxmemory_bytes)", &model, Err("could not be determined"));
    assert_evaluates_to("!has(workload.maxmemory_origin)", &model, Err("could not be determined"));
    assert_evaluates_to(
        "workload.maxmemory_bytes == null || workload.maxmemory_bytes > 3",
        &model,
        Err("could not be determined"),
    );
    // An expression whose result does not depend on the unknown fact is still evaluated.
    assert_evaluates_to("workload.maxmemory_bytes == null || workload.kind == 'StatefulSet'", &model, Ok(true));
    assert_evaluates_to("has(workload.maxmemory_bytes) && workload.kind == 'Deployment'", &model, Ok(false));
    assert_evaluates_to("workload.unknown.exists(u, u.fact == 'maxmemory_bytes')", &model, Ok(true));
    let mut role = samples::build_sample_model_with_every_field_set();
    role["containers"][2]["role"] = json!("unknown");
    assert_evaluates_to("workload.containers.all(c, c.role != 'proxy')", &role, Err("role could not be determined"));
    assert_evaluates_to("workload.containers.exists(c, c.role == 'server')", &role, Ok(true));
    // A `maxmemory_policy` that is not a keyword reaches the expression as null.
    let mut odd = samples::build_sample_model_with_every_field_set();
    odd["maxmemory_policy"] = json!("Hello, reader");
    assert_evaluates_to("workload.maxmemory_policy == null", &odd, Ok(true));
}

#[test]
fn oversized_value_counts_as_unknown() {
    let mut model = samples::build_sample_model_with_every_field_set();
    model["containers"] = json!(vec![model["containers"][0].clone(); 256]);
    let nest = "workload.containers.all(a, workload.containers.all(b, a.name == b.name))";
    assert_evaluates_to(nest, &model, Err("containers could not be determined"));
    assert_evaluates_to("workload.kind == 'StatefulSet'", &model, Ok(true));
    model = samples::build_sample_model_with_every_field_set();
    model["probes"]["liveness"]["exec"]["command"] = json!(["x".repeat(5000)]);
    assert_evaluates_to("has(workload.probes.liveness.exec.command)", &model, Err("command could not be determined"));
}

#[test]
fn size_and_time_are_bounded() {
    assert_compile_error_contains(&format!("'{}' == ''", "x".repeat(2048)), "at most 2048");
    assert_compile_error_contains(&format!("1{} == 2", "+1".repeat(900)), "words and marks");
    assert_compile_error_contains(&format!("{}1{} == 1", "(".repeat(60), ")".repeat(60)), "not valid CEL");
    assert_compile_error_contains(&format!("1{} == 2", "+1".repeat(200)), "nested more than 64 deep");
    assert_compile_error_contains(&format!("workload{} == 2", ".a".repeat(200)), "nested more than 64 deep");
    let nest = |depth: usize| {
        let open: String = (0..depth).map(|level| format!("workload.containers.all(c{level}, ")).collect();
        format!("{open}c0.name == ''{}", ")".repeat(depth))
    };
    assert_compile_error_contains(&nest(3), "steps on a large workload");
    assert_compile_error_contains(&nest(4), "loops are nested more than 3 deep");
    assert_compile_error_contains(
        "workload.containers.map(a, workload.containers.map(b, a.name + b.name)).size() > 0 && workload.containers.map(a, workload.containers.map(b, a.name + b.name + a.name)).size() > 1",
        "steps",
    );
    let doubled = (0..40).fold("'x'".to_owned(), |text, _| format!("[{text}].map(x, x + x)[0]"));
    assert!(compile_cel_condition(&format!("{doubled} == ''")).is_err());
}

/// Evaluates the costliest allowed expressions on the largest model that is within the size limits.
#[test]
fn costliest_allowed_expressions_finish() {
    let mut model = samples::build_sample_model_with_every_field_set();
    model["containers"] = json!(vec![model["containers"][0].clone(); 64]);
    for (index, container) in model["containers"].as_array_mut().unwrap().iter_mut().enumerate() {
        container["name"] = json!(format!("{index:0>253}"));
        container["probes"]["liveness"]["exec"]["command"] = json!(vec!["y".repeat(4096); 64]);
    }
    let doubled = (0..7).fold("'xxxxxxxxxxxxxxxx'".to_owned(), |text, _| format!("[{text}].map(x, x + x)[0]"));
    let words = "has(c.probes.liveness.exec.command) && c.probes.liveness.exec.command";
    let worst = [
        "workload.containers.all(a, workload.containers.exists_one(b, a.name == b.name))".to_owned(),
        "workload.containers.map(a, workload.containers.map(b, b.name)).size() > 0".to_owned(),
        "workload.containers.map(a, workload.containers.map(b, a.role)).exists(x, x.exists(y, y == 'z'))".to_owned(),
        format!("workload.containers.exists(c, {words}.exists(w, w == 'z'))"),
        format!("{doubled} == 'a'"),
        "workload.containers.filter(a, workload.containers.filter(b, true).size() > 1).size() > 0".to_owned(),
    ];
    let context = LANGUAGE.build_evaluation_context(&model, &[]);
    let mut allowed = 0;
    for text in &worst {
        let Ok(expression) = compile_cel_condition(text) else { continue };
        allowed += 1;
        expression.evaluate_to_bool(&context).unwrap_or_else(|error| panic!("{text}: {error}"));
    }
    assert!(allowed >= 3, "the bound leaves useful loops");
}

#[test]
fn messages_quote_no_secret() {
    let condition = CelExpression::compile_condition(&LANGUAGE, "false").unwrap();
    let message = |text: &str| CelExpression::compile_message(&LANGUAGE, text, &condition);
    let command = "has(workload.probes.liveness.exec.command) ? workload.probes.liveness.exec.command[0] : ''";
    assert!(message(command).unwrap_err().to_string().contains("may hold a password"));
    assert!(message("1").unwrap_err().to_string().contains("a message is a string, this is int"));
    assert!(message("'maxmemory comes from ' + workload.name").is_ok());
}

#[test]
fn message_is_type_checked_assuming_a_false_condition() {
    let message = "'maxmemory is ' + string(workload.maxmemory_bytes / 1048576) + 'mb'";
    let small =
        CelExpression::compile_condition(&LANGUAGE, "!has(workload.maxmemory_bytes) || workload.maxmemory_bytes < 5")
            .unwrap();
    assert!(CelExpression::compile_message(&LANGUAGE, message, &small).is_ok());
    let set = CelExpression::compile_condition(&LANGUAGE, "has(workload.maxmemory_bytes)").unwrap();
    let error = CelExpression::compile_message(&LANGUAGE, message, &set).unwrap_err().to_string();
    assert!(error.contains("`workload.maxmemory_bytes` can be null here"), "{error}");
}

fn build_raw_rule(name: &str, expression: &str) -> RawCustomRule {
    let rule = json!({"name": name, "expression": expression, "message": "it is wrong"});
    serde_json::from_value(rule).unwrap()
}

#[test]
fn reports_every_error_of_every_rule() {
    let mut long = build_raw_rule("long", "true");
    long.message = "x".repeat(257);
    let mut mutates = build_raw_rule("mutates", "nothing");
    mutates.action = Some(Action::Mutate);
    let mut lines = build_raw_rule("lines", "true");
    lines.message = "a\nb".to_owned();
    let rules = [
        build_raw_rule("Not_kebab", "true"),
        long,
        mutates,
        lines,
        build_raw_rule("twice", "true"),
        build_raw_rule("twice", "true"),
    ];
    let diagnostics = list_compile_errors_of_custom_rules(&rules);
    let messages: Vec<String> = diagnostics.iter().map(|diagnostic| diagnostic.message.clone()).collect();
    assert_eq!(messages.len(), 6, "{messages:#?}");
    assert!(
        list_compile_errors_of_custom_rules(&vec![build_raw_rule("x", "true"); 65])[0].message.contains("at most 64")
    );
    let nest = "workload.containers.all(a, workload.containers.exists_one(b, a.name == b.name))";
    let many: Vec<RawCustomRule> = (0..20).map(|number| build_raw_rule(&format!("r{number}"), nest)).collect();
    assert!(list_compile_errors_of_custom_rules(&many)[0].message.contains("steps together"));
}

fn list_compile_errors_of_custom_rules(raw_rules: &[RawCustomRule]) -> Vec<Diagnostic> {
    let mut diagnostics = Vec::new();
    compile_custom_rules("mine", raw_rules, &Path::default(), &mut diagnostics);
    diagnostics
}

/// Appends each field and its nested fields to `all`, with their dotted paths.
fn collect_nested_fields_with_paths(
    fields: &'static [SchemaField],
    path: &str,
    fields_by_path: &mut Vec<(String, &'static SchemaField)>,
) {
    for field in fields {
        let path = format!("{path}.{}", field.name);
        fields_by_path.push((path.clone(), field));
        match field.kind {
            FieldType::Object(inner) => collect_nested_fields_with_paths(inner, &path, fields_by_path),
            FieldType::List(FieldType::Object(inner), _) => {
                collect_nested_fields_with_paths(inner, &format!("{path}[]"), fields_by_path);
            }
            _ => {}
        }
    }
}

#[test]
fn the_table_has_every_field_that_inspect_prints() {
    let model = samples::build_sample_model_with_every_field_set();
    let names: Vec<&str> = WORKLOAD.iter().map(|field| field.name).collect();
    assert_eq!(model.as_object().unwrap().keys().map(String::as_str).collect::<Vec<_>>(), names);
}

#[test]
fn examples_of_fields_are_expressions_that_read_them() {
    let mut all = Vec::new();
    collect_nested_fields_with_paths(WORKLOAD, "workload", &mut all);
    for (path, field) in all {
        let expression = compile_cel_condition(field.example)
            .unwrap_or_else(|diagnostic| panic!("{path}: {}: {diagnostic}", field.example));
        expression
            .evaluate_to_bool(
                &LANGUAGE.build_evaluation_context(&samples::build_sample_model_with_every_field_set(), &[]),
            )
            .unwrap_or_else(|error| panic!("{path}: {error}"));
        assert!(field.example.contains(&format!(".{}", field.name)), "{path}: {}", field.example);
    }
}
