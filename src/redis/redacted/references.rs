//! Recognises script lines that take their passwords from variables or files, and so can be shown unredacted.

use super::words::{PASSWORD_OPTIONS_IN_SCRIPT, name_suggests_secret};

/// Returns true if `line` has a word that indicates a password, and a variable or a file follows each such word.
pub(super) fn takes_all_passwords_from_variables_or_files(line: &str) -> bool {
    let mut words = line.split_whitespace().peekable();
    let mut has_reference = false;
    if words.peek().is_some_and(|first| first.eq_ignore_ascii_case("user")) {
        return false; // Any word of an ACL `user` line may be a password.
    }
    while let Some(word) = words.next() {
        if !name_suggests_secret(word) && !PASSWORD_OPTIONS_IN_SCRIPT.iter().any(|option| option.trim() == word) {
            continue;
        }
        let next = words.peek().copied().unwrap_or_default();
        let is_safe = match word.split_once('=') {
            Some((_, value)) => is_variable_reference_or_start_of_cat_substitution(value),
            None if is_variable_reference_or_start_of_cat_substitution(word) => !next.ends_with('='), // In a test such as `[ $PW = x ]`, the password follows.
            None if word.trim_start_matches('"').starts_with('/') => word.trim_end_matches(['"', ';']).ends_with(')'),
            None => is_variable_reference_or_start_of_cat_substitution(next) && !word.contains(['$', ':']),
        };
        if !is_safe {
            return false;
        }
        has_reference = true;
    }
    has_reference
}

/// Returns true for `${NAME}`, `$(NAME)`, a `$NAME` whose name indicates a password, and the start of `$(cat FILE)`.
pub(super) fn is_variable_reference_or_start_of_cat_substitution(word: &str) -> bool {
    let Some(rest) = word.trim_matches(['"', ';']).strip_prefix('$') else { return false };
    if matches!(rest, "(cat" | "(<") {
        return true;
    }
    let name = rest.trim_start_matches(['{', '(']).trim_end_matches(['}', ')', '"']);
    let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_');
    is_name && (rest.starts_with(['{', '(']) || name_suggests_secret(name) || name.ends_with("PW"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_a_line_only_if_all_passwords_come_from_variables_or_files() {
        for line in [
            "exec valkey-server \"$FILE\" --requirepass \"${VALKEY_PASSWORD}\" --maxmemory 384mb",
            "redis-server --requirepass $REDIS_PASSWORD --masterauth $(PW)",
            "[[ -f $REDIS_PASSWORD_FILE ]] && export REDIS_PASSWORD=\"$(< \"${REDIS_PASSWORD_FILE}\")\"",
            "redis-server --requirepass \"$(cat /secret/password)\"",
        ] {
            assert!(takes_all_passwords_from_variables_or_files(line), "{line}");
        }
        for line in [
            "redis-server --requirepass $REDIS_PASSWORD --masterauth hunter2",
            "redis-server --requirepass ${REDIS_PASSWORD:-hunter2} $REDIS_PASSWORD",
            "redis-cli -a hunter2 auth $REDIS_PASSWORD",
            "requirepass $HUNTER",
            "requirepass /hunter2password)",
            "[ \"$REDIS_PASSWORD\" = hunter2 ]",
            "user default on >hunter2 $REDIS_PASSWORD",
            "PASSWORD=hunter2 $REDIS_PASSWORD",
        ] {
            assert!(!takes_all_passwords_from_variables_or_files(line), "{line}");
        }
    }
}
