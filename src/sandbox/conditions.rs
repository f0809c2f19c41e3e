//! Evaluates a webhook's `matchConditions` as the API server does, with only the variables `object`, `oldObject` and
//! `request`.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

use cel::extractors::This;
use cel::objects::{Key, Map};
use cel::{Context, Env, ExecutionError, Program};
use serde_json::Value;

use crate::cel::EvalError;

static ENV: LazyLock<Arc<Env>> = LazyLock::new(|| Arc::new(Env::stdlib()));

/// A condition that a request must meet, or its webhook is not called.
pub(crate) struct CompiledCondition {
    pub(crate) name: String,
    program: Program,
}

/// The CEL variables that a match condition can read: `object`, `oldObject` and `request`.
pub(crate) struct MatchVariables {
    variables: [(&'static str, cel::Value); 3],
}

impl CompiledCondition {
    /// Compiles a match condition; `None` if `expression` is not valid CEL.
    pub(crate) fn compile_cel(name: &str, expression: &str) -> Option<Self> {
        let program = ENV.compile(expression).ok()?;
        Some(Self { name: name.to_owned(), program })
    }

    /// Returns true if the condition is met, or an error if the condition can't be evaluated.
    pub(crate) fn evaluate(&self, variables: &MatchVariables) -> Result<bool, EvalError> {
        let mut context = Context::with_env(Arc::clone(&ENV));
        context.add_function("sum", sum_integer_list).map_err(|_| EvalError::Undeclared("sum".to_owned()))?;
        for (name, value) in &variables.variables {
            context.add_variable_from_value(*name, value.clone());
        }
        match self.program.execute(&context) {
            Ok(cel::Value::Bool(holds)) => Ok(holds),
            Ok(_) => Err(EvalError::NotBool),
            Err(error) => Err(to_eval_error_without_object_values(&error)),
        }
    }
}

impl MatchVariables {
    pub(crate) fn new(object: &Value, old: Option<&Value>, request: &Value) -> Self {
        let old = old.map_or(cel::Value::Null, json_to_cel_value_without_null_fields);
        Self {
            variables: [
                ("object", json_to_cel_value_without_null_fields(object)),
                ("oldObject", old),
                ("request", json_to_cel_value_without_null_fields(request)),
            ],
        }
    }
}

/// Implements Kubernetes' CEL function `sum()` for lists of integers.
fn sum_integer_list(This(list): This<cel::Value>) -> Result<cel::Value, ExecutionError> {
    let cel::Value::List(items) = list else { return Err(ExecutionError::function_error("sum", "not a list")) };
    let mut total = 0_i64;
    for item in items.iter() {
        let cel::Value::Int(number) = item else { return Err(ExecutionError::function_error("sum", "not an integer")) };
        total = total.saturating_add(*number);
    }
    Ok(cel::Value::Int(total))
}

/// Converts JSON to a CEL value. Null fields are dropped, as the API server drops them when it reads an object.
fn json_to_cel_value_without_null_fields(json: &Value) -> cel::Value {
    match json {
        Value::Null => cel::Value::Null,
        Value::Bool(bool) => cel::Value::Bool(*bool),
        Value::String(text) => cel::Value::String(Arc::new(text.clone())),
        Value::Number(number) => match (number.as_i64(), number.as_u64()) {
            (Some(number), _) => cel::Value::Int(number),
            (None, Some(number)) => cel::Value::UInt(number),
            (None, None) => cel::Value::Float(number.as_f64().unwrap_or(f64::NAN)),
        },
        Value::Array(list) => {
            cel::Value::List(Arc::new(list.iter().map(json_to_cel_value_without_null_fields).collect()))
        }
        Value::Object(map) => {
            let fields = map.iter().filter(|(_, value)| !value.is_null());
            let fields =
                fields.map(|(key, value)| (Key::from(key.clone()), json_to_cel_value_without_null_fields(value)));
            cel::Value::Map(Map { map: Arc::new(fields.collect::<HashMap<_, _>>()) })
        }
    }
}

/// Converts an interpreter error to Plimsoll's own error, because the interpreter's message may quote values of the
/// object.
fn to_eval_error_without_object_values(error: &ExecutionError) -> EvalError {
    match error {
        ExecutionError::NoSuchKey(field) => EvalError::MissingField(field.to_string()),
        ExecutionError::UndeclaredReference(name) => EvalError::Undeclared(name.to_string()),
        ExecutionError::FunctionError { function, .. } => EvalError::Argument(function.clone()),
        _ => EvalError::UnexpectedType,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[track_caller]
    fn holds(expression: &str, object: &Value) -> Result<bool, EvalError> {
        let subject = MatchVariables::new(object, None, &json!({"operation": "CREATE"}));
        CompiledCondition::compile_cel("some", expression).expect("it is CEL").evaluate(&subject)
    }

    /// Checks the CEL features that the shipped conditions use against the results that CEL's specification gives.
    #[test]
    fn evaluates_optional_fields_patterns_and_lists_as_cel_specifies() {
        let object = json!({
            "metadata": {"labels": {"app": "my-redis-7"}, "deletionTimestamp": null},
            "spec": {"ports": [{"port": 80, "targetPort": "http"}, {"port": 6379}], "none": []},
        });
        let cases = [
            ("request.?subResource.orValue('') == ''", true),
            ("request.?operation.orValue('') == 'CREATE'", true),
            ("!has(object.metadata.deletionTimestamp)", true),
            ("oldObject == null", true),
            ("object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey'))", true),
            ("object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('^redis'))", false),
            ("object.metadata.?annotations.orValue({}).exists(k, k == 'a')", false),
            ("object.?data.orValue({}).exists(k, true)", false),
            // A list of numbers never contains a string, and testing for one is not an error.
            ("object.spec.?ports.orValue([]).exists(p, p.?targetPort.orValue(0) in [6379, 26379])", false),
            ("object.spec.?ports.orValue([]).exists(p, p.port in [6379, 26379])", true),
            ("(object.spec.none + object.spec.?other.orValue([])).exists(c, true)", false),
            (
                "(object.spec.ports + object.spec.?other.orValue([]).filter(c, c.?a.orValue('') == 'b')).exists(c, c.port == 80)",
                true,
            ),
            // An error in one operand of `||` is ignored if the other operand is true.
            ("object.spec.absent.exists(c, true) || object.metadata.labels['app'].contains('redis')", true),
            ("object.spec.ports.exists(p, p.targetPort == 'http')", true),
            ("'x.conf'.matches('[.]conf$')", true),
        ];
        for (expression, expected) in cases {
            assert_eq!(holds(expression, &object), Ok(expected), "{expression}");
        }
    }

    #[test]
    fn errors_do_not_quote_values_of_the_object() {
        let object = json!({"metadata": {"labels": {"app": 5, "pass": "hunter2"}}});
        assert_eq!(holds("object.spec.replicas == 1", &object).unwrap_err().to_string(), "the object has no `spec`");
        assert!(holds("authorizer.allowed()", &object).is_err());
        for wrong in ["object.metadata.labels['app'].matches('a')", "object.metadata.labels['pass'] + 1 == 2"] {
            let why = holds(wrong, &object).expect_err(wrong).to_string();
            assert!(!why.contains("hunter2") && !why.is_empty(), "{why}");
        }
    }
}
