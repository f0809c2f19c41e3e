//! Finds the start of a line of YAML, JSON or redis.conf that a report can quote without revealing a password.
//!
//! A password can look like anything, and its name may be on another line. So a line is shown only up to the first word
//! that is not known to be safe. Safe words are keys, the values of some fields, booleans, small numbers, references to
//! variables, and directives without a password.

use std::ops::Range;

use super::renames::RENAME;
use super::words::{HIDDEN, is_secret_directive, name_suggests_secret};
use crate::redis::versions::is_directive;

/// The marker that replaces the rest of a line if that rest is not known to be free of passwords.
pub(crate) const ELLIPSIS: &str = "…";

/// The space-separated names of manifest fields whose values are never passwords, and so may be shown.
const SAFE_FIELDS: &str = "accessModes apiVersion app architecture claimName clusterIP clusterSize component containerPort controlledResources \
    cpu enabled expires failureThreshold fsGroup host hostNetwork hostPort image imagePullPolicy kind maxReplicas maxSurge \
    maxUnavailable medium memory minAvailable minReplicas mountPath name namespace nodePort path persistenceEnabled \
    podManagementPolicy port protocol publishNotReadyAddresses quorum readOnly readOnlyRootFilesystem registry replicaCount \
    replicas repository resourcesPreset role runAsUser serviceName shards size sizeLimit storage storageClass storageClassName \
    subPath tag targetPort topologyKey type updateMode";
/// The suffixes of further field names whose values are never passwords.
const SAFE_FIELD_SUFFIXES: &str =
    "Class Count Limit Mode Name Path Percent Policy Port Preset Seconds Size Strategy Type Version";
/// The space-separated names of programs and their common arguments, which are never passwords and so may be shown.
const PROGRAMS: &str = "redis-server redis-sentinel redis-cli valkey-server valkey-sentinel valkey-cli keydb-server exec sh \
    bash -c -ec echo ping";
/// The space-separated punctuation tokens of YAML and the shell, which can't be passwords and so may be shown.
const PUNCTUATION: &str = ": - --- | |- |+ > >- >> && ; \\";
/// The space-separated keywords of redis.conf that count as directives here, although `versions.txt` does not list
/// them.
const STATEMENTS: &str = "include loadmodule rename-command sentinel user";

/// The start of a line that contains no password and so may be shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ShowablePrefix {
    /// The length of the prefix in bytes.
    pub(crate) length: usize,
    /// The marker that replaces the rest of the line; `None` if the whole line is shown.
    pub(crate) rest_marker: Option<&'static str>,
}

/// The kind of word that comes next in a source line, which decides whether that word may be a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NextWordKind {
    Anything,
    /// The next word is the `value` of an environment variable. It may be a password, because the variable's `name` may
    /// come only later in the file.
    Variable,
    /// The next word is the value of a field in [`SAFE_FIELDS`], such as `image`, and so is never a password.
    Field,
    /// The next word is an argument of a redis.conf directive, of which this many more arguments may be shown. After
    /// those, short numbers and IP addresses may still be shown.
    Arguments(u8),
    /// The next word is an argument of `rename-command`. Contains the number of words that remain before the command's
    /// new name, which acts as a password.
    Rename(u8),
    /// The next word follows a mention of a password, such as `--requirepass`. It is treated as a password unless it is
    /// a YAML key.
    MaybePassword,
    Password,
    Comment,
}

/// Returns the prefix of `text`, a part of one line, that is safe to show. `preceding_text` is the text before it in
/// the file, and `word_known_to_be_safe` is a word that the finding's message shows anyway.
pub(crate) fn find_password_free_prefix(
    preceding_text: &str,
    text: &str,
    word_known_to_be_safe: Option<&str>,
) -> ShowablePrefix {
    let mut expected = predict_word_kind_after_text(preceding_text);
    let mut length = text.len() - text.trim_start_matches([' ', '\t']).len();
    for range in split_into_word_ranges(text) {
        let word = &text[range.clone()];
        let key = parse_yaml_key_and_offset_after_colon(text, &range);
        if expected == NextWordKind::Rename(0)
            && contains_empty_quotes(text.get(length..range.start).unwrap_or_default())
        {
            expected = NextWordKind::Anything;
        }
        let after = match (&key, expected) {
            (None, NextWordKind::Password | NextWordKind::MaybePassword) if is_kubelet_variable_reference(word) => {
                Some(NextWordKind::Anything)
            }
            (_, NextWordKind::Password | NextWordKind::Comment | NextWordKind::Rename(0)) => None,
            (Some((key, _)), _) => Some(predict_word_kind_after_yaml_key(key, expected)),
            (None, _) if word_known_to_be_safe.is_some_and(|shown| shown.eq_ignore_ascii_case(word)) => {
                Some(NextWordKind::Comment)
            }
            (None, _) => predict_next_word_kind_unless_word_may_be_password(word, expected),
        };
        let Some(after) = after else {
            let is_password =
                matches!(expected, NextWordKind::Password | NextWordKind::MaybePassword | NextWordKind::Rename(0));
            return ShowablePrefix { length, rest_marker: Some(if is_password { HIDDEN } else { ELLIPSIS }) };
        };
        expected = after;
        length = key.map_or(range.end, |(_, end)| end);
    }
    // The rest of the line is hidden if a password is still expected, because a password may consist only of separators
    // such as `[]`, which `split_into_word_ranges` skips.
    let has_rest = expected == NextWordKind::Password && !text[length..].trim().is_empty();
    if has_rest {
        ShowablePrefix { length, rest_marker: Some(HIDDEN) }
    } else {
        ShowablePrefix { length: text.len(), rest_marker: None }
    }
}

/// Returns true if `text_between_words` contains `""` or `''`.
fn contains_empty_quotes(text_between_words: &str) -> bool {
    ["\"\"", "''", "\\\"\\\""].iter().any(|empty| text_between_words.contains(empty))
}

/// Returns the byte offset of the mapping key at the end of `text`; `None` if `text` does not end in a key.
pub(crate) fn find_offset_of_trailing_yaml_key(text: &str) -> Option<usize> {
    let range = split_into_word_ranges(text).pop()?;
    parse_yaml_key_and_offset_after_colon(text, &range)?;
    Some(range.start - usize::from(text[..range.start].ends_with(['"', '\''])))
}

/// Predicts whether the word after `text` may be a password, from the last word of `text` other than punctuation. For
/// example, a password follows `- --requirepass`.
fn predict_word_kind_after_text(text: &str) -> NextWordKind {
    let words = split_into_word_ranges(text);
    let Some(range) = words.iter().rfind(|range| !is_in_space_separated_list(PUNCTUATION, &text[(*range).clone()]))
    else {
        return NextWordKind::Anything;
    };
    let word = &text[range.clone()];
    if suggests_that_password_follows(word) {
        return NextWordKind::MaybePassword;
    }
    match word.strip_prefix("--").and_then(predict_next_word_kind_if_directive) {
        Some(NextWordKind::Arguments(_)) => NextWordKind::Arguments(1),
        Some(expected @ NextWordKind::Rename(_)) => expected,
        _ => NextWordKind::Anything,
    }
}

/// Returns true for a field whose value is never a password.
pub(super) fn is_safe_field(key: &str) -> bool {
    is_in_space_separated_list(SAFE_FIELDS, key)
        || SAFE_FIELD_SUFFIXES.split(' ').any(|end| key.ends_with(end))
        || key.starts_with("app.kubernetes.io/")
}

fn predict_word_kind_after_yaml_key(key: &str, current_kind: NextWordKind) -> NextWordKind {
    if suggests_that_password_follows(key) && key != "a" {
        NextWordKind::Password
    } else if is_safe_field(key) {
        NextWordKind::Field
    } else if key == "value" {
        if current_kind == NextWordKind::MaybePassword { NextWordKind::Password } else { NextWordKind::Variable }
    } else {
        predict_next_word_kind_if_directive(key).unwrap_or(NextWordKind::Anything)
    }
}

/// Returns the kind of word expected after `word`, such as a password or a directive's argument; `None` if `word`
/// itself may be a password and must not be shown.
fn predict_next_word_kind_unless_word_may_be_password(word: &str, current_kind: NextWordKind) -> Option<NextWordKind> {
    if is_in_space_separated_list(PUNCTUATION, word) {
        return Some(current_kind);
    }
    if word == "#" {
        return Some(NextWordKind::Comment);
    }
    match current_kind {
        _ if word.contains("://") => None,
        NextWordKind::Field if suggests_that_password_follows(word) => Some(NextWordKind::MaybePassword),
        NextWordKind::Field => Some(NextWordKind::Anything),
        NextWordKind::Arguments(3) if word.eq_ignore_ascii_case(RENAME) => Some(NextWordKind::Rename(2)),
        NextWordKind::Rename(remaining) => remaining.checked_sub(1).map(NextWordKind::Rename),
        NextWordKind::Arguments(remaining @ 1..) if !word.starts_with("--") && !word.contains('=') => {
            Some(if suggests_that_password_follows(word) {
                NextWordKind::Password
            } else {
                NextWordKind::Arguments(remaining - 1)
            })
        }
        NextWordKind::Arguments(0) if word.bytes().all(|byte| byte.is_ascii_digit()) && word.len() <= 5 => {
            Some(current_kind)
        }
        NextWordKind::Arguments(0) if looks_like_ip_address(word) => Some(current_kind),
        NextWordKind::MaybePassword if !word.starts_with("--") => None,
        NextWordKind::Variable if !word.starts_with("--") && !is_size_with_unit(word) => None,
        _ if is_size_with_unit(word)
            || is_known_program_or_sh_or_conf_path(word)
            || is_boolean_null_or_up_to_three_digits(word)
            || is_kubelet_or_shell_variable_reference(word) =>
        {
            Some(NextWordKind::Anything)
        }
        _ if word
            .split_once('=')
            .is_some_and(|(option, value)| is_option_set_to_size_boolean_or_small_number(option, value)) =>
        {
            Some(NextWordKind::Anything)
        }
        _ => predict_next_word_kind_if_directive(word.strip_prefix("--").unwrap_or(word)),
    }
}

/// Returns the kind of word expected after the directive name `word`, such as a password after `requirepass`; `None` if
/// `word` is not a directive.
fn predict_next_word_kind_if_directive(word: &str) -> Option<NextWordKind> {
    let name = word.to_ascii_lowercase();
    if !is_directive(&name) && !is_in_space_separated_list(STATEMENTS, &name) {
        return None;
    }
    Some(match name.as_str() {
        _ if suggests_that_password_follows(&name) => NextWordKind::Password,
        "sentinel" => NextWordKind::Arguments(3),
        RENAME => NextWordKind::Rename(1),
        _ => NextWordKind::Arguments(1),
    })
}

fn suggests_that_password_follows(word: &str) -> bool {
    let name = word.trim_start_matches('-').to_ascii_lowercase();
    name_suggests_secret(word)
        || is_secret_directive(&name)
        || name.contains("pass")
        || matches!(name.as_str(), "a" | "auth")
}

/// Returns true for a size with a unit, such as `768mb` or `1Gi`. Returns false for a bare number, which may be a
/// password.
fn is_size_with_unit(word: &str) -> bool {
    let unit = word.trim_start_matches(|letter: char| letter.is_ascii_digit());
    unit.len() < word.len() && ["kb", "mb", "gb", "Ki", "Mi", "Gi"].iter().any(|known| known.eq_ignore_ascii_case(unit))
}

/// Returns true for a boolean, `null`, or a number that is too short for a password: `50`, `250m`, `30s`, `75%`.
fn is_boolean_null_or_up_to_three_digits(word: &str) -> bool {
    let number = word.strip_suffix(['m', 's', '%']).unwrap_or(word);
    matches!(word, "yes" | "no" | "true" | "false" | "null")
        || ((1..=3).contains(&number.len()) && number.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Returns true if `word` looks like an IP address in a `bind` directive, such as `10.0.0.7` or `-::1`.
fn looks_like_ip_address(word: &str) -> bool {
    word.contains(['.', ':']) && word.bytes().all(|byte| byte.is_ascii_digit() || b".:-*".contains(&byte))
}

/// Returns true for `$(NAME)`, which the kubelet replaces.
fn is_kubelet_variable_reference(word: &str) -> bool {
    word.strip_prefix("$(").and_then(|rest| rest.strip_suffix(')')).is_some_and(is_uppercase_variable_name)
}

/// Returns true for a reference to a variable: Kubernetes' `$(NAME)`, or the shell's `$NAME`, `$@` or `$1`.
fn is_kubelet_or_shell_variable_reference(word: &str) -> bool {
    let name = word.strip_prefix('$').unwrap_or_default();
    is_kubelet_variable_reference(word)
        || is_uppercase_variable_name(name)
        || matches!(name.as_bytes(), [b'@' | b'0'..=b'9'])
}

fn is_uppercase_variable_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_')
}

/// Returns true if `option=value` sets a directive to a size, a boolean or a short number, as `--maxmemory=1gb` does.
fn is_option_set_to_size_boolean_or_small_number(option: &str, value: &str) -> bool {
    option.strip_prefix("--").and_then(predict_next_word_kind_if_directive) == Some(NextWordKind::Arguments(1))
        && (is_size_with_unit(value) || is_boolean_null_or_up_to_three_digits(value))
}

/// Returns true for a known program, or for the path of a `.sh` or `.conf` file.
fn is_known_program_or_sh_or_conf_path(word: &str) -> bool {
    let name = word.rsplit('/').next().unwrap_or(word);
    let is_file = matches!(name.rsplit_once('.'), Some((_, "conf" | "sh")));
    word.bytes().all(is_valid_in_yaml_key_or_file_path) && (is_file || is_in_space_separated_list(PROGRAMS, name))
}

fn is_in_space_separated_list(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

fn is_valid_in_yaml_key_or_file_path(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"._/-".contains(&byte)
}

/// Parses the word at `word_range` in `text` as `key:` or `"key":`. Returns the key and the byte offset after its
/// colon; `None` if the word is no key.
fn parse_yaml_key_and_offset_after_colon<'a>(text: &'a str, word_range: &Range<usize>) -> Option<(&'a str, usize)> {
    let written = &text[word_range.clone()];
    let (key, end) = if text[..word_range.start].ends_with(['"', '\'']) {
        let rest = text[word_range.end..].strip_prefix(['"', '\''])?.trim_start_matches(' ').strip_prefix(':')?;
        (written, text.len() - rest.len())
    } else if text[word_range.end..].starts_with(" : ") {
        (written, word_range.end + 2)
    } else {
        (written.strip_suffix(':')?, word_range.end)
    };
    (!key.is_empty() && key.bytes().all(is_valid_in_yaml_key_or_file_path)).then_some((key, end))
}

/// Returns the byte ranges of the words in `text`. Words are separated by whitespace, the punctuation of YAML's flow
/// style, the colon after a quoted key, and escapes such as `\n`.
fn split_into_word_ranges(text: &str) -> Vec<Range<usize>> {
    let bytes = text.as_bytes();
    let (mut words, mut start, mut offset) = (Vec::new(), 0, 0);
    while offset < bytes.len() {
        let gap = match &bytes[offset..] {
            [b'\\', b'n' | b'r' | b't' | b'"', ..] | [b'"' | b'\'', b':', ..] => 2,
            [b'"' | b'\'', b' ', b':', ..] => 3,
            [byte, ..] if byte.is_ascii_whitespace() || b",[]{}\"'".contains(byte) => 1,
            _ => {
                offset += 1;
                continue;
            }
        };
        if start < offset {
            words.push(start..offset);
        }
        offset += gap;
        start = offset;
    }
    if start < offset {
        words.push(start..offset);
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn redact_excerpt(before: &str, text: &str) -> String {
        let ShowablePrefix { length, rest_marker: rest } = find_password_free_prefix(before, text, None);
        format!("{}{}", &text[..length], rest.map_or(String::new(), |rest| format!(" {rest}")))
    }

    #[test]
    fn harmless_lines_are_shown_whole() {
        for line in [
            "  resources: {requests: {memory: 256Mi}, limits: {memory: \"1Gi\"}}",
            "  - name: redis",
            "limit: 1Gi",
            "image : redis:8.4.0",
            r#"{"image":"redis:7.4@sha256:ab","timeoutSeconds":2}"#,
            "    MAXMEMORY 9GB",
            "    save 900 1",
            "    sentinel monitor cart cart-0.cart 6379 2",
            r#"args: ["/conf/redis.conf", "--maxmemory", "9gb"]"#,
            r#"redis.conf: "maxmemory 9gb\nappendonly yes\n""#,
            "exec redis-server --maxmemory 9gb \\",
            r#"exec redis-server --save "" --appendonly no "$@""#,
            r#"args: ["--maxmemory=1gb", --requirepass, "$(REDIS_PASSWORD)", --save, ""]"#,
            "bind 127.0.0.1 -::1",
            "securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}",
            "redisConfig: {maxMemoryPercentOfLimit: 50, podAntiAffinityPreset: soft}",
            "command: [sh, -c, /health/ready.sh 1]",
        ] {
            assert_eq!(redact_excerpt("", line), line);
        }
        assert_eq!(redact_excerpt("- --maxmemory\n", "- \"9000000000\""), "- \"9000000000\"");
        assert_eq!(redact_excerpt("key: password\n", "resources: {}"), "resources: {}");
    }

    #[test]
    fn a_line_ends_before_a_password() {
        for (before, line, shown) in [
            ("", "requirepass maxmemory", "requirepass (redacted)"),
            ("", "requirepass \"{[,]}\"", "requirepass (redacted)"),
            ("", "user default on >hunter2", "user (redacted)"),
            ("", "sentinel auth-pass cart hunter2", "sentinel auth-pass (redacted)"),
            ("", "rename-command CONFIG 12345", "rename-command CONFIG (redacted)"),
            ("", "rename-command CONFIG hunter2", "rename-command CONFIG (redacted)"),
            ("", "args: [--requirepass, \"name: x\"]", "args: [--requirepass (redacted)"),
            ("", "{name: REDIS_PASSWORD, value: sh}", "{name: REDIS_PASSWORD, value: (redacted)"),
            ("", "{value: hunter2, name: REDIS_PASSWORD}", "{value: …"),
            ("", "value: maxmemory hunter2", "value: …"),
            ("", "command: [redis-cli, -a, hunter2]", "command: [redis-cli …"),
            ("", "host: redis://:hunter2@cart", "host: …"),
            ("", "maxmemory 1gb # name: hunter2", "maxmemory 1gb # …"),
            ("", "args: [--requirepass=123]", "args: …"),
            ("", "args: [--requirepass, $SECRET]", "args: [--requirepass (redacted)"),
            ("", "args: [--requirepass, $(A)hunter2]", "args: [--requirepass (redacted)"),
            ("", "password : 123", "password : (redacted)"),
            ("", "pin: 123456", "pin: …"),
            ("", "adminPassword: true", "adminPassword: (redacted)"),
            ("- --requirepass\n", "- yes", "- (redacted)"),
            ("- name: REDIS_PASSWORD\n", "  value: 12gb", "  value: (redacted)"),
        ] {
            assert_eq!(redact_excerpt(before, line), shown);
        }
    }
}
