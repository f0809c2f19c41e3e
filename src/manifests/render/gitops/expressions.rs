//! Evaluates the `{{ … }}` expressions in the templates of an Argo CD ApplicationSet.

use serde_json::{Map, Value};

use crate::manifests::render::trace::layer::scalar_to_string;

pub(crate) type ApplicationParameters = Map<String, Value>;

/// Replaces `{{name}}` and `{{ .name }}` with the parameters of one Application. Other expressions are left unchanged.
pub(crate) fn substitute_parameters(template: &Value, parameters: &ApplicationParameters) -> Value {
    replace_template_expressions(template, &mut |expression| {
        find_parameter(parameters, strip_leading_dots(expression)).and_then(scalar_to_string)
    })
}

/// Replaces calls of the template functions `default` and `dig` with their results. The caller must know that a
/// parameter which is not in `parameters` is really absent.
pub(crate) fn substitute_default_and_dig_calls(template: &Value, parameters: &ApplicationParameters) -> Value {
    replace_template_expressions(template, &mut |expression| {
        evaluate_default_or_dig_template_call(expression, parameters).filter(|value| !value.is_empty())
    })
}

/// Evaluates a call of the template function `default` or `dig`; `None` for any other expression.
fn evaluate_default_or_dig_template_call(expression: &str, parameters: &ApplicationParameters) -> Option<String> {
    let mut expression = expression.to_owned();
    while let Some((before, rest)) = expression.rsplit_once('(') {
        let (inner, after) = rest.split_once(')')?;
        let value =
            evaluate_default_or_dig_template_call(inner, parameters).filter(|value| !value.contains(['(', ')']))?;
        expression = format!("{before}\"{value}\"{after}");
    }
    let look_up = |name: &str| find_parameter(parameters, name).map_or(Some(String::new()), scalar_to_string);
    let read = |token: &str| match token.strip_prefix('.') {
        Some(name) => look_up(name),
        None => Some(token.strip_prefix('"')?.strip_suffix('"')?.to_owned()),
    };
    let (value, fallback) = match expression.split_whitespace().collect::<Vec<_>>().as_slice() {
        ["default", fallback, value] | [value, "|", "default", fallback] => (read(value)?, read(fallback)?),
        ["dig", keys @ .., fallback, "."] => (look_up(&keys.join(".").replace('"', ""))?, read(fallback)?),
        _ => return None,
    };
    Some(if value.is_empty() { fallback } else { value })
}

/// Finds an ApplicationSet parameter by its whole name, or else by treating `name` as a dotted path into nested maps.
pub(crate) fn find_parameter<'a>(parameters: &'a ApplicationParameters, name: &str) -> Option<&'a Value> {
    parameters.get(name).or_else(|| {
        let (first, rest) = name.split_once('.')?;
        parameters.get(first)?.pointer(&format!("/{}", rest.replace('.', "/")))
    })
}

pub(crate) fn strip_leading_dots(expression: &str) -> &str {
    expression.trim_start_matches('.')
}

/// Replaces each `{{ … }}` expression in all strings of `value`. An expression is kept if `replace` returns `None`.
pub(crate) fn replace_template_expressions(value: &Value, replace: &mut dyn FnMut(&str) -> Option<String>) -> Value {
    match value {
        Value::String(text) => {
            let (mut filled, mut text) = (String::new(), text.as_str());
            while let Some((before, expression, after)) = split_around_first_template_expression(text) {
                match replace(expression) {
                    Some(value) => filled.extend([before, &value]),
                    None => filled.push_str(text.strip_suffix(after).unwrap_or(text)),
                }
                text = after;
            }
            Value::String(filled + text)
        }
        Value::Array(items) => items.iter().map(|item| replace_template_expressions(item, replace)).collect(),
        Value::Object(fields) => {
            fields.iter().map(|(key, value)| (key.clone(), replace_template_expressions(value, replace))).collect()
        }
        other => other.clone(),
    }
}

/// Splits `text` into the part before its first `{{ … }}`, the expression without braces, and the part after it; `None`
/// if there is no expression.
pub(crate) fn split_around_first_template_expression(text: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = text.split_once("{{")?;
    let rest = rest.trim_start_matches([' ', '-']);
    // A `}}` inside a quoted string does not end the expression.
    let quote = rest.chars().next().filter(|first| ['`', '"'].contains(first));
    let quoted = quote.and_then(|quote| Some(rest.get(1..)?.find(quote)? + 1)).unwrap_or(0);
    let (expression, after) = rest.split_at(quoted + rest.get(quoted..)?.find("}}")?);
    Some((before, expression.trim_end_matches([' ', '-']), after.strip_prefix("}}")?))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::evaluate_default_or_dig_template_call;

    #[test]
    fn uses_the_default_only_if_the_parameter_is_absent() {
        let parameters = json!({"name": "blog", "team": {"namespace": "press"}});
        for (expression, expected) in [
            (r#"default .name (dig "namespace" "" .)"#, Some("blog")),
            (r#"dig "team" "namespace" "web" ."#, Some("press")),
            (r#".namespace | default "web""#, Some("web")),
            (r#"default "web" .name"#, Some("blog")),
            (r#"default "web" (upper .name)"#, None),
            (r#"default "web" (.name"#, None),
        ] {
            assert_eq!(
                evaluate_default_or_dig_template_call(expression, parameters.as_object().unwrap()).as_deref(),
                expected,
                "{expression}"
            );
        }
    }
}
