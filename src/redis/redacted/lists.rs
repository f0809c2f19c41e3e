//! Recognises lists of arguments, directives or environment variables that can be shown unredacted, because their
//! passwords come from variables or files.

use serde_json::Value;

use super::object::redact_secrets_in_json;
use super::words::name_suggests_secret;

/// Returns true if a list of arguments, directives or variables contains no password. It may refer to a variable or
/// file that has a password.
pub(super) fn contains_no_literal_password(list: &Value) -> bool {
    let Some(list) = list.as_array() else { return redact_secrets_in_json(list) == *list };
    let mut doubtful = Vec::new();
    for option in list.chunk_by(|_, next| next.as_str().is_some_and(|word| !word.starts_with("--"))) {
        if !option_values_are_only_variables_usernames_or_paths(option) {
            doubtful.extend(option.iter().map(rename_referenced_variables_to_password_or_x));
        }
    }
    let doubtful = Value::Array(doubtful);
    redact_secrets_in_json(&doubtful) == doubtful
}

/// Returns true if the values of a command-line option are only variables, a user name or a path, even if the option's
/// name suggests a password.
fn option_values_are_only_variables_usernames_or_paths(option: &[Value]) -> bool {
    let words: Vec<&str> = option.iter().filter_map(Value::as_str).flat_map(str::split_whitespace).collect();
    match words.as_slice() {
        ["--masteruser" | "--primaryuser", _] => true,
        ["--user", rules @ ..] => rules.iter().all(|rule| {
            let password = rule.trim_start_matches(['"', '\'']).strip_prefix(['>', '<', '#', '!']);
            !rule.starts_with("--") && password.is_none_or(is_variable_reference_in_parens_or_braces)
        }),
        [name, value] if name.starts_with("--") && is_variable_reference_in_parens_or_braces(value) => {
            !name.contains('=')
        }
        [name, path] if path.starts_with('/') => name.ends_with("file") || matches!(*name, "--include" | "--dir"),
        _ => false,
    }
}

/// Returns true for `$(NAME)` and `${NAME}`, with or without quotes.
pub(super) fn is_variable_reference_in_parens_or_braces(word: &str) -> bool {
    let word = word.trim_matches(['"', '\'']);
    let name = word.strip_prefix("$(").and_then(|rest| rest.strip_suffix(')'));
    let name = name.or_else(|| word.strip_prefix("${")?.strip_suffix('}')).unwrap_or_default();
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Replaces each variable reference with `$(PASSWORD)` if its name suggests a secret, and else with `$(X)`. The
/// redaction recognises these two forms as variables.
fn rename_referenced_variables_to_password_or_x(value: &Value) -> Value {
    match value {
        Value::String(text) => {
            let mut plain = String::new();
            for piece in text.split_inclusive(char::is_whitespace) {
                let word = piece.trim_end();
                let name = if name_suggests_secret(word) { "$(PASSWORD)" } else { "$(X)" };
                plain.push_str(&if is_variable_reference_in_parens_or_braces(word) {
                    piece.replacen(word, name, 1)
                } else {
                    piece.to_owned()
                });
            }
            plain.into()
        }
        Value::Object(members) => members
            .iter()
            .map(|(key, member)| (key.clone(), rename_referenced_variables_to_password_or_x(member)))
            .collect(),
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn shows_a_list_only_if_all_passwords_come_from_variables_or_files() {
        for list in [
            json!(["--save", "", "--requirepass", "$(REDISCLI_AUTH)", "--maxmemory", "768mb"]),
            json!(["redis-server", "--requirepass $(pw_2)", "--masteruser", "copy", "--masterauth", "$(pw_2)"]),
            json!(["--user", "default", "on", ">$(PASSWORD)", "~*", "+@all"]),
            json!(["--aclfile", "/run/secrets/users.acl", "--tls-key-file-pass", "$(KEY)"]),
            json!(["sh", "-c", "exec redis-server --requirepass '$(PW1)' --maxmemory 768mb"]),
            json!([{"name": "REDIS_PASSWORD"}, {"name": "REDIS_ARGS", "value": "--requirepass $(pw) --maxmemory 1gb"}]),
        ] {
            assert!(contains_no_literal_password(&list), "{list}");
        }
        for list in [
            json!(["--requirepass", "hunter2"]),
            json!(["--requirepass", "--hunter2"]),
            json!(["--requirepass", "/hunter2"]),
            json!(["--requirepass", "hunter2$(A)"]),
            json!(["--requirepass", "$(A)", "--masterauth", "hunter2"]),
            json!(["--requirepass $(A) --masterauth hunter2"]),
            json!(["--user", "$(NAME)", "on", ">hunter2"]),
            json!(["--user app on >$(A) --requirepass hunter2"]),
            json!(["--tls-key-file-pass", "/hunter2"]),
            json!(["sh", "-c", "exec redis-server --requirepass ${A:-hunter2}"]),
            json!(["maxmemory 1gb", "masterauth hunter2"]),
            json!([{"name": "REDIS_ARGS", "value": "--requirepass hunter2"}]),
        ] {
            assert!(!contains_no_literal_password(&list), "{list}");
        }
    }
}
