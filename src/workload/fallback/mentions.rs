//! Finds the occurrences of a directive's name in a text, such as a script or a configuration file.

use memchr::memmem;

/// The suffixes of other directives whose names begin with `maxmemory-`, which must not count as mentions of
/// `maxmemory`.
const LONGER_NAMES: [&str; 4] = ["policy", "samples", "clients", "eviction"];

/// One occurrence of a directive's name in a text, classified by the value that follows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DirectiveMention<'a> {
    /// The directive's name is followed by the value 0, which for maxmemory means no limit.
    Zero,
    /// The directive is a command-line option with this literal value, and no shell variable follows that could
    /// override it.
    LastOption(&'a str),
    Other,
}

/// Finds each occurrence of a directive's name in a text, ignoring case and comment lines. `_` matches `-`, so that a
/// variable such as `MAXMEMORY_POLICY` counts too.
pub(super) fn find_directive_mentions<'a>(directive: &str, text: &'a str) -> Vec<DirectiveMention<'a>> {
    let plain = text.to_ascii_lowercase().replace('_', "-");
    let last_variable = text.rfind(['$', '`']);
    let finder = memmem::Finder::new(directive);
    let mut mentions = Vec::new();
    let mut offset = 0;
    for line in plain.split_inclusive('\n') {
        if line.trim_start().starts_with('#') {
            offset += line.len();
            continue;
        }
        for start in finder.find_iter(line.as_bytes()) {
            let (before, after) = (line.get(..start).unwrap_or_default(), line.get(start + directive.len()..));
            let longer = after.and_then(|after| after.strip_prefix('-')).unwrap_or_default();
            if LONGER_NAMES.iter().any(|rest| longer.starts_with(rest)) {
                continue;
            }
            let value = read_literal_directive_value(
                text.get(offset + start + directive.len()..offset + line.len()).unwrap_or_default(),
            );
            let is_last = last_variable.is_none_or(|at| at < offset + start);
            // `CONFIG SET maxmemory 0` must not count as a harmless `maxmemory 0`: at run time it would remove the
            // maxmemory that Plimsoll adds.
            let is_config_set = before.trim_end_matches([' ', '\t', '"', '\'']).ends_with("set");
            mentions.push(match value {
                Some("0" | "0mb" | "0gb") if !is_config_set => DirectiveMention::Zero,
                Some(value) if before.ends_with("--") && is_last => DirectiveMention::LastOption(value),
                _ => DirectiveMention::Other,
            });
        }
        offset += line.len();
    }
    mentions
}

/// Returns the literal value at the start of the text that follows a directive's name; `None` if there is none, or if
/// it continues with a variable or another special character.
fn read_literal_directive_value(text_after_name: &str) -> Option<&str> {
    const MAX_BYTES: usize = 32;
    let value = text_after_name.strip_prefix([' ', '\t'])?.trim_start_matches([' ', '\t', '"', '\'']);
    let length = value.bytes().take(MAX_BYTES).take_while(|byte| byte.is_ascii_alphanumeric() || *byte == b'-').count();
    let (value, rest) = value.split_at_checked(length)?;
    let is_whole = rest.is_empty() || rest.starts_with([' ', '\t', '\r', '\n', '"', '\'', ';']);
    (is_whole && !value.is_empty()).then_some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classifies_zero_values_last_options_and_other_mentions() {
        for (text, expected) in [
            ("# maxmemory <bytes>\nmaxmemory-policy allkeys-lru\nMAXMEMORY_SAMPLES=5", &[][..]),
            ("maxmemory 0\necho 'maxmemory \"0\"'\n--maxmemory 0", &[DirectiveMention::Zero; 3]),
            ("$A --maxmemory 384mb --hz 10", &[DirectiveMention::LastOption("384mb")]),
            ("--maxmemory 384mb $A", &[DirectiveMention::Other]),
            ("MaxMemory 1gb\nREDIS_MAXMEMORY_MB\nmaxmemory 0$X\nmaxmemory 0.5gb", &[DirectiveMention::Other; 4]),
            ("redis-cli CONFIG SET maxmemory 0", &[DirectiveMention::Other]),
        ] {
            assert_eq!(find_directive_mentions("maxmemory", text), expected, "{text}");
        }
    }
}
