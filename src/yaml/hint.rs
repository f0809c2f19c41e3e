//! The nearest of the names that are known.

/// `; did you mean …?` where one of `names` is near, else the names themselves where they are few.
pub(crate) fn hint(found: &str, names: &[&str]) -> String {
    const FEW: usize = 12;
    hint_within(FEW, found, names)
}

/// The same, with at most so many names.
pub(crate) fn hint_within(few: usize, found: &str, names: &[&str]) -> String {
    match find_near(found, names) {
        Some(name) => format!("; did you mean `{name}`?"),
        None if names.is_empty() => String::new(),
        None if names.len() <= few => format!("; write one of {}", names.join(", ")),
        None => String::new(),
    }
}

/// Returns the name that a hint suggests, if one is near enough.
pub(crate) fn find_near<'a>(found: &str, names: &[&'a str]) -> Option<&'a str> {
    const NEAR: f32 = 0.7;
    similar::get_close_matches(found, names, 1, NEAR).first().copied()
}

/// Returns the name of which `found` is a misspelling: another case, or a slip of one letter (two in a long name).
pub(crate) fn find_misspelt<'a>(found: &str, names: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    const LONG: usize = 8;
    let mut nearest: Option<(usize, &str)> = None;
    for name in names {
        let allowed = if name.len() < LONG { 1 } else { 2 };
        if name == found {
            return None;
        }
        if name.len().abs_diff(found.len()) > allowed {
            continue;
        }
        let slips = count_slips(found.as_bytes(), name.as_bytes(), allowed);
        if slips <= allowed && nearest.is_none_or(|(fewest, _)| slips < fewest) {
            nearest = Some((slips, name));
        }
    }
    nearest.map(|(_, name)| name)
}

/// Counts the letters that are added, dropped, replaced or swapped, whatever their case. It stops counting above `most`.
fn count_slips(one: &[u8], other: &[u8], most: usize) -> usize {
    match (one, other) {
        ([], rest) | (rest, []) => rest.len(),
        ([a, one @ ..], [b, other @ ..]) if a.eq_ignore_ascii_case(b) => count_slips(one, other, most),
        _ if most == 0 => 1,
        ([a, one_rest @ ..], [b, other_rest @ ..]) => {
            let swapped = one_rest.strip_prefix(&[*b]).zip(other_rest.strip_prefix(&[*a]));
            let ways = [(one_rest, other), (one, other_rest), (one_rest, other_rest)].into_iter().chain(swapped);
            1 + ways.map(|(one, other)| count_slips(one, other, most - 1)).min().unwrap_or(most)
        }
    }
}

/// Describes the first character of a text that looks like a space or like nothing, and that YAML takes for a letter.
pub(crate) fn find_invisible(text: &str) -> Option<String> {
    let found = text.chars().find(|letter| {
        let has_no_width = matches!(letter, '\u{AD}' | '\u{200B}'..='\u{200F}' | '\u{2060}' | '\u{FEFF}');
        has_no_width || (letter.is_whitespace() && !letter.is_ascii())
    })?;
    let name = match found {
        '\u{A0}' => "a no-break space",
        '\u{FEFF}' => "a byte order mark",
        _ => "an invisible character",
    };
    Some(format!("{name} (U+{:04X})", u32::from(found)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slips_are_told_from_other_names() {
        let names = ["List", "Pod", "Service", "StatefulSet", "PersistentVolumeClaim"];
        for (found, meant) in [("Lsit", "List"), ("list", "List"), ("Pods", "Pod"), ("Statefullsets", "StatefulSet")] {
            assert_eq!(find_misspelt(found, names), Some(meant));
        }
        for other in ["Pod", "Node", "Secret", "ServiceAccount", "PersistentVolume", ""] {
            assert_eq!(find_misspelt(other, names), None, "{other}");
        }
    }

    #[test]
    fn the_nearest_name_is_the_hint() {
        assert_eq!(hint("maxmemory-mising", &["maxmemory-missing", "x"]), "; did you mean `maxmemory-missing`?");
        assert_eq!(hint("strict", &["baseline", "cache"]), "; write one of baseline, cache");
        assert_eq!(hint("custom/a/b", &[]), "");
    }
}
