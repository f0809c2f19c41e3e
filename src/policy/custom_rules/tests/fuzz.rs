//! Property tests: compiling any text never panics, and an expression that compiles has no type error at run time.

use proptest::prelude::*;

use crate::cel::CelExpression;
use crate::policy::custom_rules::samples;
use crate::policy::custom_rules::workload::LANGUAGE;

const TOKENS: [&str; 48] = [
    "workload",
    ".containers",
    ".memory",
    ".limit_bytes",
    ".name",
    ".maxmemory_bytes",
    ".probes",
    ".liveness",
    ".port",
    ".unknown",
    "c",
    "c.name",
    "has(",
    ".all(c, ",
    ".exists(c, ",
    ".map(c, ",
    ".filter(c, ",
    ".size()",
    "size(",
    "(",
    ")",
    "[",
    "]",
    "{",
    "}",
    ",",
    ":",
    "?",
    "!",
    "-",
    "+",
    "*",
    "/",
    "%",
    " && ",
    " || ",
    " == ",
    " != ",
    " < ",
    " in ",
    "null",
    "true",
    "1",
    "1.5",
    "'a'",
    "quantity('1Gi')",
    "string(",
    "\n",
];

/// Generates boolean CEL expressions, of which many pass the type checker.
fn arbitrary_boolean_cel_expression() -> impl Strategy<Value = String> {
    let number = prop_oneof![
        Just("1".to_owned()),
        Just("workload.containers.size()".to_owned()),
        Just("workload.maxmemory_bytes".to_owned()),
        Just("workload.memory.limit_bytes".to_owned()),
        Just("workload.probes.liveness.timeoutSeconds".to_owned()),
    ];
    let leaf = prop_oneof![
        Just("workload.kind == 'StatefulSet'".to_owned()),
        Just("has(workload.maxmemory_bytes)".to_owned()),
        Just("has(workload.probes.liveness.timeoutSeconds)".to_owned()),
        Just("workload.memory.limit_bytes != null".to_owned()),
        Just("workload.maxmemory_bytes == null".to_owned()),
        (number.clone(), number).prop_map(|(first, second)| format!("{first} < {second}")),
    ];
    leaf.prop_recursive(5, 24, 3, |inner| {
        prop_oneof![
            (inner.clone(), inner.clone()).prop_map(|(first, second)| format!("({first} && {second})")),
            (inner.clone(), inner.clone()).prop_map(|(first, second)| format!("({first} || {second})")),
            inner.clone().prop_map(|operand| format!("!({operand})")),
            (inner.clone(), inner.clone(), inner.clone())
                .prop_map(|(condition, if_true, if_false)| format!("({condition} ? {if_true} : {if_false})")),
            inner
                .clone()
                .prop_map(|operand| format!("workload.containers.all(c, c.memory.limit_bytes == null || {operand})")),
            inner.prop_map(|operand| format!(
                "workload.containers.exists(c, has(c.memory.limit_bytes) && c.memory.limit_bytes > 1 && {operand})"
            )),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(256))]

    #[test]
    fn any_text_does_not_panic(text in any::<String>()) {
        let _ = CelExpression::compile_condition(&LANGUAGE, &text);
    }

    #[test]
    fn any_tokens_do_not_panic(tokens in prop::collection::vec(prop::sample::select(&TOKENS[..]), 0..40)) {
        let _ = CelExpression::compile_condition(&LANGUAGE, &tokens.concat());
    }

    /// If the type checker missed a null, the trial on the sample models would report "don't fit together".
    #[test]
    fn type_checked_expression_evaluates_without_error(text in arbitrary_boolean_cel_expression()) {
        match CelExpression::compile_condition(&LANGUAGE, &text) {
            Ok(expression) => {
                let result = expression.evaluate_to_bool(&LANGUAGE.build_evaluation_context(&samples::build_sample_model_with_every_field_set(), &[]));
                prop_assert!(result.is_ok(), "{}: {:?}", text, result);
            }
            Err(diagnostic) => prop_assert!(!diagnostic.to_string().contains("don't fit together"), "{}: {}", text, diagnostic),
        }
    }
}
