//! The validation that `RedisPolicy` and `RedisPolicyException` share: `apiVersion`, `kind`, `metadata`, and the check
//! of `spec` against its schema.

use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::schema::{API_VERSION, EXCEPTION, POLICY};
use super::validate::{describe_value_for_error, remove_invalid_fields, validate_against_schema};
use crate::kubernetes::{is_dns_subdomain, json};
use crate::yaml::{Diagnostic, Path, format_did_you_mean_or_choices};

pub(crate) fn find_string_at<'a>(object: &'a Value, pointer: &str) -> Option<&'a str> {
    json::at(object, pointer).and_then(Value::as_str)
}

/// Checks an object's `apiVersion`, `kind` and `metadata`, and that it has a `spec`. A wrong kind or version is
/// returned as `Err` and ends the validation; other errors are added to `errors`.
pub(crate) fn validate_kind_and_metadata(
    object: &Value,
    expected_kind: &str,
    errors: &mut Vec<Diagnostic>,
) -> Result<(), Vec<Diagnostic>> {
    if let Some(error) = error_unless_kind_is_policy_or_exception(object) {
        return Err(vec![error]);
    }
    let metadata = Path::root("metadata");
    let mut refuse = |at: &Path, message: &str| errors.push(Diagnostic::new(at.clone(), message.to_owned()));
    match find_string_at(object, "/metadata/name").filter(|name| !name.is_empty()) {
        Some(name) if !is_dns_subdomain(name) => {
            let message = format!(
                "`{name}` is not a valid name of an object: use lower-case letters, digits, hyphens and dots, 253 at \
                 most, and start and end with a letter or digit"
            );
            refuse(&metadata.key("name"), &message);
        }
        None if find_string_at(object, "/metadata/generateName").is_none() => refuse(&metadata, "`name` is required"),
        _ => {}
    }
    let has_namespace = find_string_at(object, "/metadata/namespace").is_some_and(|namespace| !namespace.is_empty());
    if expected_kind == EXCEPTION && !has_namespace {
        refuse(&metadata, "`namespace` is required: an exception counts only in the namespaces that a policy names");
    }
    if expected_kind == POLICY && has_namespace {
        let message = "a RedisPolicy is cluster-scoped: leave the namespace out; spec.match selects workloads";
        refuse(&metadata.key("namespace"), message);
    }
    match object.get("spec") {
        None => refuse(&Path::default(), "`spec` is required"),
        Some(Value::Null) => refuse(&Path::root("spec"), "is empty"),
        Some(_) => {}
    }
    Ok(())
}

/// Returns an error unless the object's `apiVersion` and `kind` are those of a policy or an exception.
pub(crate) fn error_unless_kind_is_policy_or_exception(object: &Value) -> Option<Diagnostic> {
    const POLICY_KINDS: [&str; 2] = [POLICY, EXCEPTION];
    let root = Path::default();
    let expected = format!("a {POLICY} or a {EXCEPTION} of {API_VERSION}");
    let Some(fields) = object.as_object() else {
        return Some(Diagnostic::new(root, format!("expected {expected}, found {}", describe_value_for_error(object))));
    };
    let non_empty = |key: &str| fields.get(key).and_then(Value::as_str).filter(|text| !text.is_empty());
    let (at, message) = match (non_empty("apiVersion"), non_empty("kind")) {
        (Some(API_VERSION), Some(kind)) if POLICY_KINDS.contains(&kind) => return None,
        (None, None) => (root, format!("expected {expected}, found a mapping without `kind` and `apiVersion`")),
        (Some(_), None) => (root, format!("`kind` is required: {POLICY} or {EXCEPTION}")),
        (None, Some(kind)) if POLICY_KINDS.contains(&kind) => {
            (root, format!("`apiVersion` is required: {API_VERSION}"))
        }
        (Some(version), Some(kind)) if POLICY_KINDS.contains(&kind) => {
            (Path::root("apiVersion"), format!("`{version}` has no {kind}; write {API_VERSION}"))
        }
        (Some(API_VERSION), Some(kind)) => (
            Path::root("kind"),
            format!(
                "there is no kind `{kind}` in {API_VERSION}{}",
                format_did_you_mean_or_choices(kind, &POLICY_KINDS)
            ),
        ),
        (version, kind) => {
            let found = [version, kind].into_iter().flatten().collect::<Vec<_>>().join(" ");
            (Path::root("kind"), format!("expected {expected}, found {found}"))
        }
    };
    Some(Diagnostic::new(at, message))
}

/// Validates an object's `spec` against `schema`, adds the errors to `errors`, and deserializes the valid fields.
/// `None` if there is no `spec`, or if the valid fields don't form a `T`.
pub(crate) fn validate_and_parse_spec<T: DeserializeOwned>(
    object: &Value,
    schema: &Value,
    errors: &mut Vec<Diagnostic>,
) -> Option<T> {
    let mut spec = object.get("spec").cloned().filter(|spec| !spec.is_null())?;
    remove_null_fields(&mut spec);
    replace_false_actions_with_off(&mut spec);
    validate_and_deserialize_valid_fields(&spec, schema, &Path::root("spec"), errors)
}

/// Validates a value against `schema`, adds the errors to `errors`, and deserializes the valid fields. `None` if they
/// don't form a `T`.
pub(crate) fn validate_and_deserialize_valid_fields<T: DeserializeOwned>(
    value: &Value,
    schema: &Value,
    field_path: &Path,
    errors: &mut Vec<Diagnostic>,
) -> Option<T> {
    let mut new_errors = Vec::new();
    validate_against_schema(schema, value, field_path, &mut new_errors);
    let root = Path::root("value");
    let places = new_errors.iter().map(|error| error.path.relative_to_or_self(field_path).prefixed_with(&root));
    let valid_part = remove_invalid_fields(json!({"value": value}), places)["value"].take();
    let result = T::deserialize(valid_part);
    if let (Err(error), true) = (&result, new_errors.is_empty()) {
        new_errors.push(Diagnostic::new(field_path.clone(), error.to_string()));
    }
    errors.append(&mut new_errors);
    result.ok()
}

/// Recursively removes the fields whose value is null, so that they count as unset.
pub(crate) fn remove_null_fields(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, value| !value.is_null());
            fields.values_mut().for_each(remove_null_fields);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_null_fields),
        _ => {}
    }
}

/// Turns an action `false` back into `off`, because YAML 1.1 parsers such as kubectl's read a bare `off` as `false`.
fn replace_false_actions_with_off(spec: &mut Value) {
    fn replace_false_with_off(action: &mut Value) {
        if *action == Value::Bool(false) {
            *action = "off".into();
        }
    }
    fn replace_false_with_off_in_rule_entry(value: &mut Value) {
        replace_false_with_off(value);
        for key in ["action", "otherwise"] {
            value.get_mut(key).into_iter().for_each(replace_false_with_off);
        }
    }
    for rule in spec.get_mut("customRules").and_then(Value::as_array_mut).into_iter().flatten() {
        replace_false_with_off_in_rule_entry(rule);
    }
    for (_, rule) in spec.get_mut("rules").and_then(Value::as_object_mut).into_iter().flatten() {
        replace_false_with_off_in_rule_entry(rule);
        let severities = rule.get_mut("severities").and_then(Value::as_object_mut);
        severities.into_iter().flatten().for_each(|(_, value)| replace_false_with_off_in_rule_entry(value));
    }
}
