//! Makes a Kubernetes message safe to print in an audit: one line of limited length, without passwords.

use crate::kubernetes::{hide_webhook_tokens, to_printable_line};

const MAX_CHARS: usize = 400;

/// Texts that may precede a password: a runtime quotes the command that it can't run, and a driver its mount options.
const SECRET_PREFIXES: [&str; 18] = [
    "lifecycle hook (",
    "command '",
    "requirepass ",
    "masterauth ",
    "primaryauth ",
    "--pass",
    "--user ",
    "auth-pass ",
    " -a ",
    "auth=",
    "key=",
    "pass=",
    "passwd=",
    "password=",
    "password:",
    "password\":",
    "secret=",
    "token=",
];

/// The codes with which Redis errors begin. Causes come before their effects: `NOAUTH` follows a wrong password.
const ERROR_CODES: [&str; 12] = [
    "WRONGPASS",
    "NOAUTH",
    "NOPERM",
    "DENIED",
    "LOADING",
    "MASTERDOWN",
    "CLUSTERDOWN",
    "NOQUORUM",
    "MISCONF",
    "READONLY",
    "BUSY",
    "OOM",
];

/// Returns the message as one line, cut off at `MAX_CHARS` or at the first point where a password may begin.
pub(super) fn truncate_before_secrets(message: &str) -> String {
    let line = to_printable_line(&hide_webhook_tokens(message)).split_whitespace().collect::<Vec<_>>().join(" ");
    let lowercase = line.to_ascii_lowercase();
    let mut ends = Vec::from_iter(line.char_indices().nth(MAX_CHARS).map(|(index, _)| index));
    for prefix in SECRET_PREFIXES {
        ends.extend(lowercase.find(prefix).map(|index| index + prefix.len()));
    }
    ends.extend(find_char_between_delimiters(&line, "://", ' ', '@').map(|(start, _)| start));
    // The runtime's `exec: "…"` error may quote a whole command line or script, so only the first word is kept.
    ends.extend(find_char_between_delimiters(&line, "exec: \"", '"', ' ').map(|(_, blank)| blank));
    match ends.into_iter().min() {
        Some(end) => format!("{}…", line.get(..end).unwrap_or_default()),
        None => line,
    }
}

/// Finds the first text between `opening` and `closing` that contains `wanted`. Returns the byte offsets of the text's
/// start and of `wanted`.
fn find_char_between_delimiters(line: &str, opening: &str, closing: char, wanted: char) -> Option<(usize, usize)> {
    for (index, _) in line.match_indices(opening).take(MAX_CHARS) {
        let start = index + opening.len();
        if let Some(offset) = line.get(start..)?.split(closing).next()?.find(wanted) {
            return Some((start, start + offset));
        }
    }
    None
}

/// Finds a Redis error code in a probe's output. The rest of the output is never shown, since it may contain a
/// password.
pub(super) fn find_redis_error_code(probe_output: &str) -> Option<&'static str> {
    let words: Vec<&str> = probe_output.split(|letter: char| !letter.is_ascii_alphanumeric()).collect();
    ERROR_CODES.into_iter().chain(["ERR"]).find(|code| words.contains(code))
}
