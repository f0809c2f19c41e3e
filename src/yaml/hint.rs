//! Suggests the known name that is closest to a misspelt name.

/// Returns `; did you mean …?` if one of `names` is similar to `input`. Otherwise returns `; write one of …` for up to
/// 12 names, or else an empty string.
pub(crate) fn format_did_you_mean_or_choices(input: &str, names: &[&str]) -> String {
    const FEW: usize = 12;
    format_did_you_mean_or_limited_choices(FEW, input, names)
}

/// Works like [`format_did_you_mean_or_choices`], but lists the names only if there are at most `max_listed`.
pub(crate) fn format_did_you_mean_or_limited_choices(max_listed: usize, input: &str, names: &[&str]) -> String {
    match find_similar_name(input, names) {
        Some(name) => format!("; did you mean `{name}`?"),
        None if names.is_empty() => String::new(),
        None if names.len() <= max_listed => format!("; write one of {}", names.join(", ")),
        None => String::new(),
    }
}

/// Returns the name that is most similar to `input`; `None` if no name is similar enough.
pub(crate) fn find_similar_name<'a>(input: &str, names: &[&'a str]) -> Option<&'a str> {
    const NEAR: f32 = 0.7;
    similar::get_close_matches(input, names, 1, NEAR).first().copied()
}

/// Returns the name that `input` misspells by letter case or by one typo (two from 8 bytes on). Returns `None` if
/// `input` is itself one of `names`, or is close to none of them.
pub(crate) fn find_intended_name_if_misspelt<'a>(
    input: &str,
    names: impl IntoIterator<Item = &'a str>,
) -> Option<&'a str> {
    const LONG: usize = 8;
    let mut nearest: Option<(usize, &str)> = None;
    for name in names {
        let allowed = if name.len() < LONG { 1 } else { 2 };
        if name == input {
            return None;
        }
        if name.len().abs_diff(input.len()) > allowed {
            continue;
        }
        let typos = count_typos(input.as_bytes(), name.as_bytes(), allowed);
        if typos <= allowed && nearest.is_none_or(|(fewest, _)| typos < fewest) {
            nearest = Some((typos, name));
        }
    }
    nearest.map(|(_, name)| name)
}

/// Counts the letters that are added, dropped, replaced or swapped, ignoring case. Stops counting above `max_typos`.
fn count_typos(first: &[u8], second: &[u8], max_typos: usize) -> usize {
    match (first, second) {
        ([], rest) | (rest, []) => rest.len(),
        ([a, first @ ..], [b, second @ ..]) if a.eq_ignore_ascii_case(b) => count_typos(first, second, max_typos),
        _ if max_typos == 0 => 1,
        ([a, first_rest @ ..], [b, second_rest @ ..]) => {
            let swapped = first_rest.strip_prefix(&[*b]).zip(second_rest.strip_prefix(&[*a]));
            let options =
                [(first_rest, second), (first, second_rest), (first_rest, second_rest)].into_iter().chain(swapped);
            1 + options.map(|(first, second)| count_typos(first, second, max_typos - 1)).min().unwrap_or(max_typos)
        }
    }
}

/// Describes the first character that is invisible or looks like a space, but that YAML does not treat as white space.
/// Returns `None` if `text` has no such character.
pub(crate) fn describe_invisible_character(text: &str) -> Option<String> {
    let invisible = text.chars().find(|letter| {
        let has_no_width = matches!(letter, '\u{AD}' | '\u{200B}'..='\u{200F}' | '\u{2060}' | '\u{FEFF}');
        has_no_width || (letter.is_whitespace() && !letter.is_ascii())
    })?;
    let name = match invisible {
        '\u{A0}' => "a no-break space",
        '\u{FEFF}' => "a byte order mark",
        _ => "an invisible character",
    };
    Some(format!("{name} (U+{:04X})", u32::from(invisible)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinguishes_typos_from_other_names() {
        let names = ["List", "Pod", "Service", "StatefulSet", "PersistentVolumeClaim"];
        for (found, meant) in [("Lsit", "List"), ("list", "List"), ("Pods", "Pod"), ("Statefullsets", "StatefulSet")] {
            assert_eq!(find_intended_name_if_misspelt(found, names), Some(meant));
        }
        for other in ["Pod", "Node", "Secret", "ServiceAccount", "PersistentVolume", ""] {
            assert_eq!(find_intended_name_if_misspelt(other, names), None, "{other}");
        }
    }

    #[test]
    fn suggests_the_most_similar_name() {
        assert_eq!(
            format_did_you_mean_or_choices("maxmemory-mising", &["maxmemory-missing", "x"]),
            "; did you mean `maxmemory-missing`?"
        );
        assert_eq!(format_did_you_mean_or_choices("strict", &["baseline", "cache"]), "; write one of baseline, cache");
        assert_eq!(format_did_you_mean_or_choices("custom/a/b", &[]), "");
    }
}
