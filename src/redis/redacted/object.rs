//! Redacts everything that looks like a password from a Kubernetes object.

use serde_json::{Map, Value};

use super::probe::redact_probe_passwords_and_header_values;
use super::references::takes_all_passwords_from_variables_or_files;
use super::renames::{RENAME, RenameCommandScanner};
use super::words::{
    HIDDEN, PASSWORD_OPTIONS_IN_SCRIPT, SECRET_NAME_PARTS, name_suggests_secret, option_value_may_be_secret,
};

/// The annotation in which `kubectl apply` stores the whole manifest on one line, including its passwords. Its value is
/// always redacted.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Returns a copy of `value` with the same structure, in which the secrets are replaced.
pub(super) fn redact_secrets_in_json(value: &Value) -> Value {
    match value {
        Value::Object(map) => Value::Object(redact_secrets_in_object_fields(map)),
        Value::Array(list) => redact_secrets_in_array_or_argument_list(list),
        Value::String(text) if text.contains("PRIVATE KEY") => HIDDEN.into(),
        Value::String(text) => {
            Value::String(text.split('\n').map(redact_line_from_first_possible_secret).collect::<Vec<_>>().join("\n"))
        }
        other => other.clone(),
    }
}

fn redact_secrets_in_object_fields(map: &Map<String, Value>) -> Map<String, Value> {
    let has_secret_name = map.get("name").and_then(Value::as_str).is_some_and(name_suggests_secret);
    let mut shown = Map::new();
    for (key, value) in map {
        let is_secret = name_suggests_secret(key) || key == LAST_APPLIED || (has_secret_name && key == "value");
        let value = match value {
            value if is_secret && !is_collection_bool_or_null(value) => HIDDEN.into(),
            // In a RedisFailover's `customCommandRenames`, `to` is the new name of a command, which acts as a password.
            Value::String(name) if key == "to" && map.contains_key("from") && !name.is_empty() => HIDDEN.into(),
            value if key == RENAME => redact_new_names_in_rename_command_value(value),
            Value::Object(_) if key.ends_with("Probe") => redact_probe_passwords_and_header_values(value),
            value => redact_secrets_in_json(value),
        };
        shown.insert(key.clone(), value);
    }
    shown
}

/// Redacts the new command names in the value of a JSON key `rename-command`.
fn redact_new_names_in_rename_command_value(value: &Value) -> Value {
    match value {
        Value::Array(items) => items.iter().map(redact_new_names_in_rename_command_value).collect(),
        Value::String(words) => redact_line_from_first_possible_secret(&format!("{RENAME} {words}"))
            .strip_prefix(RENAME)
            .unwrap_or(HIDDEN)
            .trim_start()
            .into(),
        other => redact_secrets_in_json(other),
    }
}

fn is_collection_bool_or_null(value: &Value) -> bool {
    matches!(value, Value::Object(_) | Value::Array(_) | Value::Bool(_) | Value::Null)
}

/// Redacts a list of arguments. After an option that takes a password, the next argument is hidden even if it looks
/// like an option, and so are all arguments up to the next option.
fn redact_secrets_in_array_or_argument_list(list: &[Value]) -> Value {
    let (mut hides_next, mut hides_rest) = (false, false);
    let (mut shown, mut renames) = (Vec::new(), RenameCommandScanner::default());
    for value in list {
        let Value::String(text) = value else {
            shown.push(redact_secrets_in_json(value));
            continue;
        };
        let is_option = text.starts_with('-');
        // True if this argument has the secret new name for a `rename-command` in an earlier argument, and so is hidden
        // whole. If both are in the same argument, `redact_line_from_first_possible_secret` hides only the name.
        let has_new_name = renames.scan_for_offset_of_new_command_name(text).is_some_and(|start| {
            RenameCommandScanner::default().scan_for_offset_of_new_command_name(text) != Some(start)
        });
        if std::mem::take(&mut hides_next) || has_new_name || (hides_rest && !is_option) {
            shown.push(HIDDEN.into());
            continue;
        }
        hides_rest = is_option && option_value_may_be_secret(text);
        hides_next = hides_rest && !text.contains([' ', '=']);
        shown.push(redact_secrets_in_json(value));
    }
    Value::Array(shown)
}

/// Hides the rest of a line after the first word that indicates a password, and the credentials in URLs. A line of JSON
/// with such a word is hidden completely, because the password may precede the word.
fn redact_line_from_first_possible_secret(text: &str) -> String {
    let lower = text.to_ascii_lowercase(); // ASCII lowercasing keeps all byte offsets.
    if lower.trim_start().starts_with(['{', '[']) && name_suggests_secret(text) {
        return HIDDEN.to_owned();
    }
    let password =
        if takes_all_passwords_from_variables_or_files(text) { None } else { find_offset_of_possible_password(&lower) };
    let start =
        password.into_iter().chain(RenameCommandScanner::default().scan_for_offset_of_new_command_name(text)).min();
    match start.and_then(|start| text.split_at_checked(start)) {
        Some((shown, rest)) if !rest.trim().is_empty() => {
            format!("{} {HIDDEN}", redact_url_credentials(shown.trim_end()))
        }
        _ => redact_url_credentials(text),
    }
}

/// Returns the byte offset at which the first password in `lowercase_line` may begin; `None` if no word of the line
/// indicates a password.
fn find_offset_of_possible_password(lowercase_line: &str) -> Option<usize> {
    let mut starts = Vec::new();
    for part in SECRET_NAME_PARTS {
        starts.extend(
            lowercase_line.find(part).map(|offset| find_end_of_identifier(lowercase_line, offset + part.len())),
        );
    }
    for option in PASSWORD_OPTIONS_IN_SCRIPT {
        starts.extend(lowercase_line.find(option).map(|offset| offset + option.len()));
    }
    let directive = lowercase_line.trim_start();
    if directive.starts_with("user ") {
        starts.push(lowercase_line.len() - directive.len() + "user".len());
    }
    starts.into_iter().min()
}

/// Returns the byte offset at which the identifier at `offset` ends. A name such as `REDIS_PASSWORD_FILE` continues
/// after the part that indicates a password.
fn find_end_of_identifier(line: &str, offset: usize) -> usize {
    let rest = line.get(offset..).unwrap_or_default();
    offset + rest.find(|letter: char| !letter.is_alphanumeric() && letter != '_').unwrap_or(rest.len())
}

fn redact_url_credentials(text: &str) -> String {
    let (mut redacted, mut remaining) = (String::new(), text);
    while let Some((before, rest)) = remaining.split_once("://") {
        let host = rest.find(['/', ' ', '\'', '"']).unwrap_or(rest.len());
        let user_ends = rest[..host].rfind('@');
        redacted.extend([before, "://", user_ends.map_or("", |_| HIDDEN)]);
        remaining = &rest[user_ends.unwrap_or(0)..];
    }
    redacted + remaining
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[track_caller]
    fn assert_hides_password(value: &Value) {
        let shown = redact_secrets_in_json(value).to_string();
        assert!(!shown.contains("hunter2"), "{shown}");
        assert!(shown.contains(HIDDEN), "{shown}");
    }

    #[test]
    fn passwords_are_never_shown() {
        assert_hides_password(&json!({"env": [{"name": "REDIS_PASSWORD", "value": "hunter2"}]}));
        assert_hides_password(&json!({"env": [{"value": "hunter2", "name": "authToken"}]}));
        assert_hides_password(&json!({"args": ["--requirepass", "hunter2", "--port", "6379"]}));
        assert_hides_password(&json!({"args": ["--user", "default", "on", ">hunter2"]}));
        assert_hides_password(&json!({"args": ["--sentinel", "auth-pass", "cart", "hunter2"]}));
        assert_hides_password(&json!({"args": ["--requirepass hunter2"]}));
        assert_hides_password(&json!({"args": ["--requirepass=hunter2"]}));
        assert_hides_password(&json!({"command": ["redis-cli", "-a", "hunter2", "ping"]}));
        assert_hides_password(&json!({"command": ["sh", "-c", "redis-cli -a hunter2 ping"]}));
        assert_hides_password(&json!({"command": ["sh", "-c", "set -e\nexec redis-server --masterauth hunter2"]}));
        assert_hides_password(&json!({"redis.conf": "port 6379\nrequirepass hunter2\nmasterauth hunter2\n"}));
        assert_hides_password(&json!({"redis.conf": "user default on >hunter2 ~* +@all\n"}));
        assert_hides_password(&json!({"sentinel.conf": "SENTINEL AUTH-PASS cart hunter2"}));
        assert_hides_password(&json!({"value": "redis://:hunter2@cart:6379/0 redis://:hunter2@cart:6379"}));
        assert_hides_password(&json!({"annotations": {LAST_APPLIED: "{\"a\":\"hunter2\"}"}}));
        assert_hides_password(&json!({"args": ["--requirepass", "--hunter2", "--port", "6379"]}));
        assert_hides_password(&json!({"annotations": {"mine": "{\"value\":\"hunter2\",\"name\":\"REDIS_PASSWORD\"}"}}));
        assert_hides_password(&json!({"tls.key": "-----BEGIN PRIVATE KEY-----\nhunter2\n"}));
        assert_hides_password(&json!({"spec": {"password": "hunter2"}}));
    }

    #[test]
    fn keeps_values_that_are_not_secret() {
        let plain = json!({
            "args": ["/etc/redis/redis.conf", "--maxmemory", "768mb"],
            "env": [{"name": "REDIS_PASSWORD", "valueFrom": {"secretKeyRef": {"name": "cart", "key": "redis"}}}],
            "automountServiceAccountToken": false,
            "value": "https://cart:6379/0",
            "replicas": 2,
        });
        assert_eq!(redact_secrets_in_json(&plain), plain);
    }

    #[test]
    fn any_number_of_urls_fits_the_stack() {
        assert!(!redact_url_credentials(&"redis://:pw@a/".repeat(100_000)).contains("pw"));
    }
}
