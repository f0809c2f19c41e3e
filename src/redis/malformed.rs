//! Recognises values that no release could accept. Any other refused value may be valid in a release that
//! `versions.txt` lacks.
//!
//! New releases have turned yes/no into enums, single words into lists and numbers into sizes, and have widened ranges.
//! So this module lists known mistakes, such as `maxmemory 512Mi`, and does not try to predict how a directive may be
//! extended.

use super::kind::ValueKind;
use super::memory::Bytes;
use super::value::parse_integer_without_plus_or_leading_zero;
use super::versions::is_directive;

const LAST_PORT: i128 = 65535;
/// The memory units of redis.conf and of Kubernetes, in lower case.
const UNITS: [&str; 11] = ["b", "k", "kb", "m", "mb", "g", "gb", "ki", "mi", "gi", "ti"];

/// Returns true if the refused value `words` is a mistake in any release, including future releases.
pub(super) fn is_invalid_even_in_future_releases(kind: &ValueKind, words: &[Vec<u8>]) -> bool {
    if !kind.takes_multiple_words()
        && !accepts_free_text(kind)
        && words.iter().any(|word| word.trim_ascii() != word.as_slice())
    {
        return true;
    }
    // The value is split again at whitespace, because one argument may contain several words, as `"900 1"` does.
    let words = words.iter().flat_map(|word| word.split(u8::is_ascii_whitespace));
    let words: Vec<&[u8]> = words.filter(|word| !word.is_empty()).collect();
    if has_too_few_arguments(kind, &words) {
        return true;
    }
    for (index, word) in words.iter().enumerate() {
        if is_comment_or_dashed_option_or_shell_punctuation(word)
            || (index > 0 && is_stray_size_unit_or_conf_path_or_directive(kind, word))
        {
            return true;
        }
        let is_host = *kind == ValueKind::Replicaof && index == 0;
        if !accepts_free_text(kind) && !is_host && is_known_syntax_mistake_for_value_kind(kind, word) {
            return true;
        }
    }
    // A file name with a slash would point outside the server's working directory.
    matches!(kind, ValueKind::FileName | ValueKind::NonEmptyFileName) && words.iter().any(|word| word.contains(&b'/'))
}

/// Returns true if a value of this kind may contain any character.
fn accepts_free_text(kind: &ValueKind) -> bool {
    matches!(
        kind,
        ValueKind::Text
            | ValueKind::NonEmptyText
            | ValueKind::FileName
            | ValueKind::NonEmptyFileName
            | ValueKind::Dir
            | ValueKind::Template
            | ValueKind::HostName
            | ValueKind::Address
            | ValueKind::Ignored
            | ValueKind::Lax
    )
}

fn has_too_few_arguments(kind: &ValueKind, words: &[&[u8]]) -> bool {
    match kind {
        ValueKind::Save => {
            words.len() % 2 == 1 && words.iter().all(|word| parse_integer_without_plus_or_leading_zero(word).is_some())
        }
        ValueKind::Replicaof => words.len() < 2,
        ValueKind::OomScores => words.len() < 3,
        ValueKind::OutputBuffer | ValueKind::LaxOutputBuffer => words.len() < 4,
        _ => words.is_empty(),
    }
}

/// Returns true if `word` starts a comment (`#`) or an option (`--`), or is punctuation of a shell or another file
/// format, such as `&&` or `=`.
fn is_comment_or_dashed_option_or_shell_punctuation(word: &[u8]) -> bool {
    word.starts_with(b"#")
        || word.starts_with(b"--")
        || equals_any_ignoring_case(word, &["=", ":", ";", "\\", "&", "&&", "|", "||"])
}

/// Returns true if `word`, an extra argument of a directive, is a detached unit (the `mb` of `512 mb`), a `.conf` file
/// or the name of another directive.
fn is_stray_size_unit_or_conf_path_or_directive(kind: &ValueKind, word: &[u8]) -> bool {
    // Some valid keywords, such as `save` in `shutdown-on-sigterm save`, are also names of directives.
    let is_name = !matches!(kind, ValueKind::SomeOf(_)) && std::str::from_utf8(word).is_ok_and(is_directive);
    is_name || word.ends_with(b".conf") || (accepts_memory_size(kind) && equals_any_ignoring_case(word, &UNITS))
}

fn is_known_syntax_mistake_for_value_kind(kind: &ValueKind, word: &[u8]) -> bool {
    let has_odd_byte = word.iter().any(|byte| !byte.is_ascii_graphic() || b"\"'`".contains(byte));
    if has_odd_byte || matches!(word.last(), Some(b';' | b',')) || equals_any_ignoring_case(word, &["true", "false"]) {
        return true;
    }
    let digits = word.strip_prefix(b"-").unwrap_or(word);
    let is_numeric = digits.first().is_some_and(u8::is_ascii_digit);
    match kind {
        ValueKind::Bool => equals_any_ignoring_case(word, &["on", "off", "1", "0"]),
        ValueKind::Int(_, LAST_PORT) => !is_integer_up_to_max_port(word),
        ValueKind::Replicaof => !is_integer_up_to_max_port(word) && !looks_like_directive_name_or_enum_value(word),
        // An integer with `+` is always a mistake: it comes from Helm, which writes a large number as `1e+06`. So is a
        // Kubernetes unit such as `Ki`.
        ValueKind::Int(..) => is_numeric && (word.contains(&b'+') || word.ends_with(b"i")),
        _ if accepts_memory_size(kind) && is_numeric => {
            let amount = word.strip_suffix(b"%").unwrap_or(word);
            parse_integer_without_plus_or_leading_zero(amount).is_none() && Bytes::parse(word).is_err()
        }
        _ => false,
    }
}

/// Returns true for an integer up to 65535. A negative port passes, because a release may give it a meaning such as
/// "none".
fn is_integer_up_to_max_port(word: &[u8]) -> bool {
    parse_integer_without_plus_or_leading_zero(word).is_some_and(|port| i128::from(port) <= LAST_PORT)
}

fn accepts_memory_size(kind: &ValueKind) -> bool {
    matches!(
        kind,
        ValueKind::Memory(..)
            | ValueKind::LaxMemory(..)
            | ValueKind::MemoryOrPercent
            | ValueKind::SignedMemory(_)
            | ValueKind::OutputBuffer
    )
}

fn equals_any_ignoring_case(word: &[u8], texts: &[&str]) -> bool {
    texts.iter().any(|text| text.as_bytes().eq_ignore_ascii_case(word))
}

/// Returns true if `word` has the form of a directive's name or of a keyword value, such as `allkeys-lru`.
pub(super) fn looks_like_directive_name_or_enum_value(word: &[u8]) -> bool {
    word.first().is_some_and(u8::is_ascii_alphabetic)
        && word.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(byte))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::redis::split_line;
    use crate::redis::versions::find_version_table_rows_of_directive;

    /// Returns true if `line` is malformed according to the directive's last row in `versions.txt` since Redis 7.
    fn is_mistake(line: &str) -> bool {
        let mut words = split_line(line.as_bytes()).unwrap();
        let name = String::from_utf8(words.remove(0)).unwrap();
        let mut rows = find_version_table_rows_of_directive(&name)
            .iter()
            .filter(|row| row.releases.any(|release| release.splits_single_argument));
        is_invalid_even_in_future_releases(&rows.next_back().unwrap().kind, &words)
    }

    #[test]
    fn known_mistakes_are_malformed() {
        for line in [
            "maxmemory",
            "maxmemory ''",
            "maxmemory 1Gi",
            "maxmemory 1.5gb",
            "maxmemory 1 gb",
            "maxmemory '1gb '",
            "maxmemory -1gb",
            "maxmemory = 1gb",
            "maxmemory 1gb # of 2",
            "maxmemory 1gb appendonly yes",
            "maxmemory '1gb --appendonly yes'",
            "maxmemory-policy allkeys-lru;",
            "maxmemory-policy '\"allkeys-lru\"'",
            "appendonly true",
            "appendonly ON",
            "appendonly yes /etc/redis.conf",
            "appendfsync false",
            "maxclients 1e+06",
            "port 70000",
            "port none",
            "port tcp://10.0.0.1:6379",
            "save 900",
            "save '\"\"'",
            "replicaof cache:6379",
            "client-output-buffer-limit replica 1Gi 0 0",
            "client-output-buffer-limit replica 0 0",
            "dbfilename /data/dump.rdb",
            "requirepass a && b",
        ] {
            assert!(is_mistake(line), "{line}");
        }
    }

    #[test]
    fn values_that_a_newer_release_may_accept_are_not_malformed() {
        for line in [
            "rdbcompression lz4",
            "rdbcompression zstd:3",
            "rdbcompression zstd 3",
            "rdbcompression 'lz4 zstd'",
            "maxmemory-policy allkeys-2q",
            "shutdown-on-sigterm newer save",
            "io-threads auto",
            "io-threads 1024",
            "timeout 5m",
            "set-max-listpack-value 1kb",
            "maxmemory 75%",
            "maxmemory -1",
            "proto-max-bulk-len 1kb",
            "cluster-port -1",
            "requirepass old new",
            "tls-cert-file /tls/rsa.crt /tls/ec.crt",
            "replicaof ::1 6379 tls",
            "save 0 1",
            "oom-score-adj-values 0 200 800 900",
            "client-output-buffer-limit replica 10% 5% 60",
            "cluster-announce-hostname a_b",
        ] {
            assert!(!is_mistake(line), "{line}");
        }
    }
}
