//! Edits Redis directives in text: lines of redis.conf, or options in a script or an environment variable.

use crate::rules::maxmemory::size;

/// Characters between the name of a directive and its value.
const SEPARATORS: [char; 6] = [' ', '\t', '"', '\'', '\\', '\n'];

/// Returns true if two values of a directive are equivalent, such as `1gb` and `1024MB`.
pub(super) fn are_directive_values_equivalent(first: &str, second: &str) -> bool {
    first.trim_matches('"').eq_ignore_ascii_case(second.trim_matches('"'))
        || size::parse_redis_size(first).is_some_and(|bytes| size::parse_redis_size(second) == Some(bytes))
}

/// Replaces the value `old` of `directive` with `new`, outside comments. If `only_line` (counted from 1) is given, only
/// that line is searched. Returns `None` if the text has no such value.
pub(super) fn replace_directive_value(
    text: &str,
    only_line: Option<usize>,
    directive: &str,
    (old, new): (&str, &str),
) -> Option<String> {
    let (mut edited, mut copied) = (String::new(), 0);
    let mut start = 0;
    for (index, written) in text.split_inclusive('\n').enumerate() {
        let is_wanted =
            only_line.is_none_or(|only_line| only_line == index + 1) && !written.trim_start().starts_with('#');
        for (at, _) in written.to_ascii_lowercase().match_indices(directive).filter(|_| is_wanted) {
            let before = written.get(..at)?;
            let rest = text.get(start + at + directive.len()..)?;
            let value = rest.trim_start_matches(SEPARATORS);
            let length = value.find(|letter| !is_word_character(letter)).unwrap_or(value.len());
            let is_name = (before.ends_with("--") || !before.ends_with(is_word_character)) && value.len() < rest.len();
            if is_name && are_directive_values_equivalent(value.get(..length)?, old) {
                let value_start = text.len() - value.len();
                edited.extend([text.get(copied..value_start)?, new]);
                copied = value_start + length;
            }
        }
        start += written.len();
    }
    (copied > 0).then(|| edited + text.get(copied..).unwrap_or_default())
}

fn is_word_character(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '-' | '_' | '.')
}

/// Adds `line` after the last non-blank line of `text`, with the line ending that `text` uses.
pub(super) fn append_line(text: &str, line: &str) -> String {
    let content = text.trim_ascii_end().len();
    if content == 0 {
        return format!("{line}\n");
    }
    let end =
        text.get(content..).and_then(|rest| rest.find(['\r', '\n'])).map_or(text.len(), |length| content + length);
    let (before, after) = text.split_at(end);
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    format!("{before}{newline}{line}{after}")
}
