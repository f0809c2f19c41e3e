//! Matches file names against the glob patterns of redis.conf's `include` directive, as glob(3) does.

/// Returns true if the file name matches `pattern`, with `*`, `?` and `[…]` as in glob(3). The match backtracks only to
/// the last `*`, so the time is at most the product of both lengths for any input.
pub(crate) fn matches_glob(pattern: &[u8], name: &[u8]) -> bool {
    let (mut pattern, mut name) = (pattern, name);
    let mut star: Option<(&[u8], &[u8])> = None;
    loop {
        if let [b'*', pattern_rest @ ..] = pattern {
            star = Some((pattern_rest, name));
            pattern = pattern_rest;
        } else if let ([], []) = (pattern, name) {
            return true;
        } else if let Some((pattern_rest, name_rest)) =
            match_one_byte_and_return_rest_of_pattern_and_name(pattern, name)
        {
            (pattern, name) = (pattern_rest, name_rest);
        } else {
            let Some((pattern_rest, [_, name_rest @ ..])) = star else { return false };
            star = Some((pattern_rest, name_rest));
            (pattern, name) = (pattern_rest, name_rest);
        }
    }
}

/// Returns true if the file `name` matches one path segment of a pattern. A hidden file matches only if the segment
/// starts with a dot.
pub(super) fn matches_glob_requiring_explicit_leading_dot(segment: &str, name: &str) -> bool {
    matches_glob(segment.as_bytes(), name.as_bytes()) && (!name.starts_with('.') || segment.starts_with('.'))
}

/// Matches the first byte of the file name `name` against the start of the glob `pattern`. Returns the rest of
/// `pattern` and of `name`; `None` if the byte does not match.
fn match_one_byte_and_return_rest_of_pattern_and_name<'a>(
    pattern: &'a [u8],
    name: &'a [u8],
) -> Option<(&'a [u8], &'a [u8])> {
    let (byte, name_rest) = name.split_first()?;
    let pattern_rest = match pattern {
        [b'?', pattern_rest @ ..] => pattern_rest,
        [b'[', pattern_rest @ ..] => match_bracket_and_return_remaining_pattern(pattern_rest, *byte)?,
        [b'\\', literal, pattern_rest @ ..] | [literal, pattern_rest @ ..] if literal == byte => pattern_rest,
        _ => return None,
    };
    Some((pattern_rest, name_rest))
}

/// Matches `byte` against a glob's bracket expression, such as `[a-z]`. `pattern` starts just after the `[`. Returns
/// the pattern after the `]`; `None` if the byte does not match.
fn match_bracket_and_return_remaining_pattern(pattern: &[u8], byte: u8) -> Option<&[u8]> {
    let (negated, set) = match pattern {
        [b'!' | b'^', rest @ ..] => (true, rest),
        _ => (false, pattern),
    };
    let end = set.iter().skip(1).position(|byte| *byte == b']')? + 1;
    let (set, rest) = set.split_at_checked(end)?;
    let mut is_member = false;
    let mut members = set;
    while let Some((first, after_first)) = members.split_first() {
        if let [b'-', last, after @ ..] = after_first {
            is_member |= (*first..=*last).contains(&byte);
            members = after;
        } else {
            is_member |= *first == byte;
            members = after_first;
        }
    }
    (is_member != negated).then(|| rest.get(1..).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use crate::redis::glob::matches_glob;

    #[test]
    fn globs_as_the_shell_does() {
        for (pattern, name) in
            [("*.conf", "a.conf"), ("a?c", "abc"), ("[a-c]*", "beta"), ("*a*b", "xaxab"), ("\\*", "*")]
        {
            assert!(matches_glob(pattern.as_bytes(), name.as_bytes()), "{pattern} {name}");
        }
        for (pattern, name) in [("*.conf", "a.con"), ("[!a]b", "ab"), ("a", ""), ("", "a"), ("\\*", "a")] {
            assert!(!matches_glob(pattern.as_bytes(), name.as_bytes()), "{pattern} {name}");
        }
    }

    #[test]
    fn many_stars_take_no_exponential_time() {
        assert!(!matches_glob("a*".repeat(2000).as_bytes(), format!("{}b", "a".repeat(250)).as_bytes()));
    }
}
