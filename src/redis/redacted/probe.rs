//! Redacts the passwords in a probe's command and HTTP headers.
//!
//! A password can look like anything, so a command is shown only up to the first word that is not known to be safe.
//! Safe words are programs, options, Redis commands and replies, paths of scripts, and variables.

use serde_json::Value;

use super::words::{HIDDEN, PROBE_PASSWORD_OPTIONS, SAFE_PROBE_WORDS};

/// The characters that end a word in a shell command.
const SEPARATORS: &str = " \t\n\"'`;|&()<>=![]{},";
/// The shell keywords after which a new command begins.
const COMMAND_KEYWORDS: [&str; 7] = ["if", "then", "else", "do", "while", "until", "elif"];
/// The words in a probe's command after which a number is not a password, as in `timeout 5`. A number is also safe
/// after an option, a script or another number.
const WORDS_BEFORE_NUMBER: [&str; 4] = ["timeout", "sleep", "exit", "eq"];

/// Returns true for the key of a probe or a lifecycle hook, which have the same handlers.
pub(super) fn is_probe_or_hook(key: &str) -> bool {
    key.ends_with("Probe") || matches!(key, "postStart" | "preStop")
}

/// Returns true unless one argument of a probe's command, such as its script, is known to hold no password.
pub(crate) fn probe_argument_may_hold_password(text: &str) -> bool {
    let text = text.replace("${", "$");
    redact_from_first_possible_password(&text, "-c") != text
}

/// Returns a copy of a container's `probe` with possible passwords in its command, and all HTTP header values,
/// redacted.
pub(super) fn redact_probe_passwords_and_header_values(probe: &Value) -> Value {
    let mut shown = probe.clone();
    if let Some(command) = shown.pointer_mut("/exec/command").and_then(Value::as_array_mut) {
        redact_possible_passwords_in_probe_command(command);
    }
    for header in shown.pointer_mut("/httpGet/httpHeaders").and_then(Value::as_array_mut).into_iter().flatten() {
        if let Some(value) = header.get_mut("value") {
            *value = HIDDEN.into();
        }
    }
    shown
}

fn redact_possible_passwords_in_probe_command(command: &mut [Value]) {
    let mut previous_word = String::new();
    for word in command {
        let Some(text) = word.as_str().map(str::to_owned) else { continue };
        // A probe's argument is a variable only in the form `$(NAME)`, because no shell expands it. Any other argument
        // that starts with `$` may be a password.
        let reference = text.strip_prefix("$(").and_then(|text| text.strip_suffix(')'));
        if !reference.is_some_and(has_only_alphanumerics_and_underscores) {
            *word = if text.starts_with('$') {
                HIDDEN.into()
            } else {
                redact_from_first_possible_password(&text, &previous_word).into()
            };
        }
        previous_word = text;
    }
}

/// Returns `text`, an argument or a shell script of a probe, with everything from the first word that may be a password
/// replaced by `(redacted)`. `previous_word` is the argument before `text`.
fn redact_from_first_possible_password(text: &str, previous_word: &str) -> String {
    // `NAME=` is a shell assignment, and so safe to show, only in a script after `sh -c`. Elsewhere it may be part of a
    // password.
    let mut begins_command = previous_word.starts_with('-') && previous_word.ends_with('c');
    let mut previous_word = previous_word;
    let mut offset = 0;
    for piece in text.split_inclusive(|letter: char| SEPARATORS.contains(letter)) {
        let word = piece.trim_end_matches(|letter: char| SEPARATORS.contains(letter));
        let end = piece.get(word.len()..).unwrap_or_default();
        if !word.is_empty() {
            let is_assigned = begins_command && end == "=" && has_only_alphanumerics_and_underscores(word);
            let before = text.get(..offset).unwrap_or_default();
            // In single quotes, `$word` is no variable.
            let is_quoted_password = before.ends_with(" '") && PROBE_PASSWORD_OPTIONS.contains(&previous_word);
            if is_quoted_password && word != "$" || !is_assigned && !is_certainly_not_password(word, previous_word) {
                let kept = before.trim_end_matches(['"', '\'']);
                return format!("{kept}{HIDDEN}");
            }
            previous_word = word;
            begins_command = COMMAND_KEYWORDS.contains(&word);
        }
        begins_command |= end.starts_with([';', '|', '&', '(', '\n']);
        offset += piece.len();
    }
    text.to_owned()
}

/// Returns true if `word` is certainly not a password when it follows `previous_word`.
fn is_certainly_not_password(word: &str, previous_word: &str) -> bool {
    if word.starts_with('$') {
        return word.chars().skip(1).all(|letter| letter.is_ascii_alphanumeric() || "_?#@*".contains(letter));
    }
    if PROBE_PASSWORD_OPTIONS.contains(&previous_word) {
        return false;
    }
    let expects_number = previous_word.starts_with('-')
        || previous_word.ends_with(".sh")
        || WORDS_BEFORE_NUMBER.contains(&previous_word)
        || is_number_of_up_to_five_digits(previous_word);
    let name = word.rsplit('/').next().unwrap_or_default();
    let is_path = word.starts_with('/') && (name.ends_with(".sh") || SAFE_PROBE_WORDS.contains(&name));
    (is_number_of_up_to_five_digits(word) && expects_number)
        || is_path
        || SAFE_PROBE_WORDS.contains(&word)
        || PROBE_PASSWORD_OPTIONS.contains(&word)
}

fn is_number_of_up_to_five_digits(word: &str) -> bool {
    (1..=5).contains(&word.len()) && word.bytes().all(|byte| byte.is_ascii_digit())
}

fn has_only_alphanumerics_and_underscores(word: &str) -> bool {
    word.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn assert_redacts_to(command: &Value, expected: &Value) {
        assert_eq!(
            redact_probe_passwords_and_header_values(&json!({"exec": {"command": command}}))["exec"]["command"],
            *expected
        );
    }

    #[test]
    fn hides_what_follows_an_option() {
        assert_redacts_to(&json!(["redis-cli", "-a", "$hunter2", "ping"]), &json!(["redis-cli", "-a", HIDDEN, "ping"]));
        assert_redacts_to(
            &json!(["sh", "-c", "redis-cli -a 'hunter 2' ping"]),
            &json!(["sh", "-c", "redis-cli -a (redacted)"]),
        );
        assert_redacts_to(
            &json!(["sh", "-c", "REDISCLI_AUTH=x redis-cli ping"]),
            &json!(["sh", "-c", "REDISCLI_AUTH=(redacted)"]),
        );
        assert_redacts_to(
            &json!(["sh", "-c", "redis-cli -a\"x y\" ping"]),
            &json!(["sh", "-c", "redis-cli -a(redacted)"]),
        );
        assert_redacts_to(&json!(["sh", "-c", "redis-cli -a '$x'"]), &json!(["sh", "-c", "redis-cli -a (redacted)"]));
        assert_redacts_to(&json!(["sh", "-c", "redis-cli -ax ping"]), &json!(["sh", "-c", "redis-cli (redacted)"]));
        assert_redacts_to(&json!(["sh", "-c", "P=x; redis-cli -a $P ping"]), &json!(["sh", "-c", "P=(redacted)"]));
        assert_redacts_to(&json!(["sh", "-c", "echo 12345 | redis-cli -x auth"]), &json!(["sh", "-c", "(redacted)"]));
        assert_redacts_to(
            &json!(["sh", "-c", "redis-cli -a $0 ping", "12345"]),
            &json!(["sh", "-c", "redis-cli -a $0 ping", HIDDEN]),
        );
        assert_redacts_to(&json!(["redis-cli", "-u", "redis://u:p@h"]), &json!(["redis-cli", "-u", HIDDEN]));
        for password in ["aHVudGVy=", "aHVu=dGVy"] {
            assert_redacts_to(
                &json!(["redis-cli", "-a", password, "ping"]),
                &json!(["redis-cli", "-a", HIDDEN, "ping"]),
            );
        }
    }

    #[test]
    fn keeps_commands_without_a_password() {
        for command in [
            json!(["sh", "-c", "redis-cli -h localhost -a \"$REDIS_PASSWORD\" ping"]),
            json!(["redis-cli", "-a", "$(REDIS_PASSWORD)", "ping"]),
            json!(["/bin/bash", "-ec", "/health/ping_readiness_local.sh 1"]),
            json!(["sh", "-c", "test -a $X"]),
            json!(["sh", "-c", "redis-cli ping | grep -Eq 'PONG|LOADING'"]),
            json!(["redis-cli", "-h", "localhost", "-p", "6379", "ping"]),
            json!(["sh", "-c", "R=$(timeout -s 3 5 redis-cli ping); if [ \"$R\" != \"PONG\" ]; then exit 1; fi"]),
        ] {
            assert_redacts_to(&command, &command);
        }
    }

    #[test]
    fn hides_headers() {
        let shown = redact_probe_passwords_and_header_values(
            &json!({"httpGet": {"httpHeaders": [{"name": "Authorization", "value": "Basic x"}]}}),
        );
        assert_eq!(shown["httpGet"]["httpHeaders"][0], json!({"name": "Authorization", "value": HIDDEN}));
    }
}
