//! Recognises values that only refer to a password, such as the name of a Secret. A suggested diff must show them
//! unredacted, or the user can't apply it.

use serde_json::Value;

use super::lists::is_variable_reference_in_parens_or_braces;
use super::probe::{is_probe_or_hook, redact_probe_passwords_and_header_values};

/// Copies variable references and the names of Secrets and files from `original` back into its `redacted` form.
pub(super) fn unredact_secret_names_paths_and_variables(original: &Value, redacted: &mut Value) {
    match (original, redacted) {
        (Value::Object(members), Value::Object(redacted)) => {
            for (key, member) in members {
                let name = members.get("name").and_then(Value::as_str).filter(|_| key == "value").unwrap_or(key);
                match redacted.get_mut(key) {
                    Some(redacted) if is_secret_reference_or_free_of_passwords(name, member) => {
                        redacted.clone_from(member);
                    }
                    Some(redacted) => unredact_secret_names_paths_and_variables(member, redacted),
                    None => {}
                }
            }
        }
        (Value::Array(items), Value::Array(redacted)) => {
            items
                .iter()
                .zip(redacted)
                .for_each(|(item, redacted)| unredact_secret_names_paths_and_variables(item, redacted));
        }
        (Value::String(text), redacted) if text.is_empty() || is_variable_reference_in_parens_or_braces(text) => {
            redacted.clone_from(original);
        }
        _ => {}
    }
}

/// Returns true if the `value` of the key or variable `name` is safe to show: it names a Secret or a file, allows an
/// empty password, or is an exec probe without a literal password.
fn is_secret_reference_or_free_of_passwords(name: &str, value: &Value) -> bool {
    let Some(text) = value.as_str() else {
        return is_probe_or_hook(name) && is_exec_probe_without_literal_password(value);
    };
    let name = name.to_ascii_lowercase();
    let is_file = name.ends_with("file") && text.starts_with('/');
    is_file || ["existingsecret", "secretname", "allow_empty"].iter().any(|part| name.contains(part))
}

/// Returns true if redaction would not change the exec probe. `${NAME}` is rewritten first, because
/// `redact_probe_passwords_and_header_values` recognises only `$NAME`.
fn is_exec_probe_without_literal_password(probe: &Value) -> bool {
    let plain = serde_json::from_str::<Value>(&probe.to_string().replace("${", "$"));
    plain.is_ok_and(|plain| plain.get("exec").is_some() && redact_probe_passwords_and_header_values(&plain) == plain)
}

/// Returns true if a line of a Helm template is safe to show: it only names a Secret or its key, or its value is a
/// variable or a `{{ }}` action without a string literal.
pub(crate) fn is_template_line_without_literal_secret(line: &str) -> bool {
    let entry = line.trim().trim_start_matches("- ");
    let is_key = |key: &str| key.bytes().all(|byte| byte.is_ascii_alphabetic());
    let (key, value) = entry.split_once(':').filter(|(key, _)| is_key(key)).unwrap_or(("", entry));
    let value = value.trim().trim_matches('"');
    let action = value.strip_prefix("{{").and_then(|rest| rest.strip_suffix("}}"));
    let is_lookup = action.is_some_and(|action| !action.contains(['"', '`', '{']) && !action.contains("/*"));
    let names_object = matches!(key, "name" | "key" | "secretName" | "optional") && !value.contains(": ");
    names_object
        || is_lookup
        || is_variable_reference_in_parens_or_braces(value)
        || (value.is_empty() && !key.is_empty())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::is_template_line_without_literal_secret;
    use crate::redis::Redacted;

    fn redact_and_restore(written: &Value) -> Value {
        Redacted::object(written).into_value()
    }

    fn probe(script: &str) -> Value {
        json!({"livenessProbe": {"exec": {"command": ["sh", "-c", script]}}})
    }

    #[test]
    fn names_are_shown() {
        for written in [
            json!({"auth": {"existingSecret": "cart", "existingSecretPasswordKey": "pw", "password": ""}}),
            json!({"secret": {"secretName": "cart"}, "password": "${FROM_FLUX}"}),
            json!([{"name": "REDIS_PASSWORD_FILE", "value": "/run/pw"}, {"name": "ALLOW_EMPTY_PASSWORD", "value": "yes"}]),
            json!(["--requirepass", "$(REDIS_PASSWORD)"]),
            probe("redis-cli -a \"${REDIS_PASSWORD}\" ping\n"),
        ] {
            assert_eq!(redact_and_restore(&written), written);
        }
        for line in ["  valueFrom:", "- name: REDIS_PASSWORD", "key: password", "value: {{ .Values.password | quote }}"]
        {
            assert!(is_template_line_without_literal_secret(line), "{line}");
        }
    }

    #[test]
    fn passwords_stay_hidden() {
        for written in [
            json!({"auth": {"existingSecret": "cart", "password": "hunter2", "passwordFile": "hunter2"}}),
            json!(["--requirepass", "$(A)hunter2"]),
            json!({"name": "REDIS_PASSWORD", "value": "/hunter2"}),
            probe("redis-cli -a ${REDIS_PASSWORD:-hunter2} ping"),
            probe("redis-cli -a ${REDIS_PASSWORD}hunter2 ping"),
        ] {
            assert!(!redact_and_restore(&written).to_string().contains("hunter2"), "{written}");
        }
        for line in
            ["value: hunter2", "- hunter2", "value: {{ .Values.a | default \"hunter2\" }}", "name: a, value: hunter2"]
        {
            assert!(!is_template_line_without_literal_secret(line), "{line}");
        }
    }
}
