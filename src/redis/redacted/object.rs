//! Redacts everything that looks like a password from a Kubernetes object.

use serde_json::{Map, Value};

use super::probe::{is_probe_or_hook, redact_probe_passwords_and_header_values};
use super::references::takes_all_passwords_from_variables_or_files;
use super::renames::{RENAME, RenameCommandScanner};
use super::words::{
    HIDDEN, PASSWORD_OPTIONS_IN_SCRIPT, SECRET_NAME_PARTS, name_suggests_secret, option_value_may_be_secret,
};

/// The annotation in which `kubectl apply` stores the whole manifest on one line, including its passwords. Its value is
/// always redacted.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The most harmless names in one line that are examined. The next one counts as a secret's.
const MAX_NAMES: usize = 64;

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
            Value::Object(members) if is_probe_or_hook(key) => {
                let mut probe = redact_probe_passwords_and_header_values(value);
                // A chart's values may have a script under any key.
                for field in members.keys().filter(|field| *field != "exec") {
                    let shown = redact_secrets_in_json(&probe[field]);
                    probe[field] = shown;
                }
                probe
            }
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
    if lower.trim_start().starts_with(['{', '[']) && find_end_of_first_secret_name(&lower).is_some() {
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
    let mut starts = Vec::from_iter(find_end_of_first_secret_name(lowercase_line));
    for option in PASSWORD_OPTIONS_IN_SCRIPT {
        starts.extend(lowercase_line.find(option).map(|offset| offset + option.len()));
    }
    let directive = lowercase_line.trim_start();
    if directive.starts_with("user ") {
        starts.push(lowercase_line.len() - directive.len() + "user".len());
    }
    starts.into_iter().min()
}

/// Returns the byte offset after the first word of `lowercase_line` that names a secret.
fn find_end_of_first_secret_name(lowercase_line: &str) -> Option<usize> {
    let mut ends = Vec::new();
    for part in SECRET_NAME_PARTS {
        for (index, (start, _)) in lowercase_line.match_indices(part).enumerate() {
            let end = find_end_of_identifier(lowercase_line, start + part.len());
            if index == MAX_NAMES || !is_inside_harmless_name(&lowercase_line[..start], &lowercase_line[end..]) {
                ends.push(end);
                break;
            }
        }
    }
    ends.into_iter().min()
}

/// Returns true if a word such as `token`, between `before` and `after`, is only a part of a longer name such as
/// `token-store`, which is no option, key, script or directive that a secret may follow.
fn is_inside_harmless_name(before: &str, after: &str) -> bool {
    let is_name_letter = |letter: char| letter.is_ascii_alphanumeric() || "-_./".contains(letter);
    let (lead, rest) = (before.trim_end_matches(is_name_letter), after.trim_start_matches(is_name_letter));
    let is_option = before[lead.len()..].starts_with('-');
    let is_script = after[..after.len() - rest.len()].rsplit_once('.').is_some_and(|(_, extension)| extension == "sh");
    let is_directive = lead.trim().is_empty() && rest.starts_with([' ', '\t']);
    let next = rest.trim_start_matches(['"', '\'', ' ']);
    // A port, a tag or the entry of a mark may follow a name's colon.
    let is_key = next.starts_with('=')
        || next
            .strip_prefix(':')
            .is_some_and(|value| !value.starts_with(|first: char| first.is_ascii_digit() || first == '{'));
    after.starts_with(['-', '.', '/']) && !(is_option || is_script || is_directive || is_key)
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
        for line in
            ["secret-key hunter2", "a secret.key: hunter2", "--token-value hunter2", "sh /password-set.sh hunter2"]
        {
            assert_hides_password(&json!(line));
        }
        assert_hides_password(&json!({"preStop": {"exec": {"command": ["redis-cli", "auth", "hunter2"]}}}));
        assert_hides_password(&json!({"args": ["--primaryauth", "hunter2"]}));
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
            "names": ["token-store", "secrets-cache:6379", "registry/token-store:7.4", "auth-token"],
            "script": "exec redis-server --replicaof token-store-0.token-store 6379",
            "mark": r#"{"v":1,"token-store/maxmemory":{"via":"args","set":"768mb"}}"#,
        });
        assert_eq!(redact_secrets_in_json(&plain), plain);
    }

    #[test]
    fn any_number_of_urls_fits_the_stack() {
        assert!(!redact_url_credentials(&"redis://:pw@a/".repeat(100_000)).contains("pw"));
    }
}
