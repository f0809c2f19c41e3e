//! Finds the directive or the choice that an unknown word is probably a typo of.

use super::versions::{all_directive_specs, is_directive};

/// The name length from which a misspelling may differ from a directive's name by two typos. Shorter names allow one
/// typo.
const LONG_NAME: usize = 10;
/// The maximum length of a short word in a directive's name, such as `tls` in `tls-port`. If two letters of such a word
/// differ, the name counts as another directive and not as a typo.
const SHORT_WORD: usize = 4;

/// Returns the directive of which the lower-case `name` is a misspelling; `None` if `name` is valid or has no close
/// match.
pub(crate) fn find_intended_directive_for_typo(name: &str) -> Option<&'static str> {
    if is_directive(name) {
        return None;
    }
    let known: Vec<&str> = all_directive_specs().iter().map(|directive| directive.spelling).collect();
    find_known_name_if_likely_typo(name, &known)
}

/// Returns the choice of which `value` is a misspelling; `None` if it is valid or may be a choice of a newer release.
pub(super) fn find_misspelt_choice<'a>(value: &str, choices: &[&'a str]) -> Option<&'a str> {
    if choices.iter().any(|choice| choice.eq_ignore_ascii_case(value)) {
        return None;
    }
    let value = value.to_ascii_lowercase();
    choices.iter().copied().find(|choice| is_typo_of_choice(&value, &choice.to_ascii_lowercase()))
}

fn is_typo_of_choice(value: &str, choice: &str) -> bool {
    if value.replace(['-', '_'], "") == choice.replace('-', "") {
        return true;
    }
    if value.len().abs_diff(choice.len()) > 1 || strsim::osa_distance(value, choice) > 1 {
        return false;
    }
    // One new letter in a short word can make a real choice, as `allkeys-lrm` is beside `allkeys-lru`.
    value.split('-').zip(choice.split('-')).all(|(written, real)| {
        let is_word = real == "yes" || (real.len() > SHORT_WORD && real.bytes().all(|byte| byte.is_ascii_alphabetic()));
        is_word || written.chars().all(|letter| real.contains(letter))
    })
}

fn find_known_name_if_likely_typo<'a>(name: &str, known_names: &[&'a str]) -> Option<&'a str> {
    let mut nearest: Option<(usize, &str)> = None;
    // Known names with an underscore are never suggested, because newer releases also have each of them with hyphens.
    for &directive in known_names.iter().filter(|directive| !directive.contains('_')) {
        let allowed = if directive.len() < LONG_NAME { 1 } else { 2 };
        if directive.len().abs_diff(name.len()) > allowed {
            continue;
        }
        let typos = strsim::osa_distance(&name.replace('_', "-"), directive);
        if typos <= allowed && nearest.is_none_or(|(fewest, _)| typos < fewest) {
            nearest = Some((typos, directive));
        }
    }
    let (_, directive) = nearest?;
    let is_typo = strip_hyphens_and_s_or_ed_endings(name) == strip_hyphens_and_s_or_ed_endings(directive)
        || !may_be_new_directive_rather_than_typo(name, directive, known_names);
    is_typo.then_some(directive)
}

/// Removes the hyphens from a directive's name, and the endings `s` and `ed` from each of its words, so that names that
/// differ only in these compare equal.
fn strip_hyphens_and_s_or_ed_endings(name: &str) -> String {
    name.split('-').map(|word| word.trim_end_matches("ed").trim_end_matches('s')).collect()
}

/// Returns true if `name` may be a new directive and not a typo of `similar_directive`. That is so if all its words
/// occur in known names, as in `set-max-listpack-value`, or if a short word differs, such as `bus` for `tls`.
fn may_be_new_directive_rather_than_typo(name: &str, similar_directive: &str, known_names: &[&str]) -> bool {
    let is_known = |word: &str| known_names.iter().any(|other| other.split('-').any(|known| known == word));
    if name.split('-').all(is_known) {
        return true;
    }
    let mut pairs = name.split('-').zip(similar_directive.split('-'));
    name.matches('-').count() == similar_directive.matches('-').count()
        && pairs.any(|(word, real)| real.len() <= SHORT_WORD && strsim::osa_distance(word, real) > 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_a_misspelt_choice_but_no_possible_new_one() {
        let choices = ["yes", "no", "sync", "local0", "allkeys-lru", "noeviction"];
        for (value, meant) in
            [("yse", "yes"), ("NOO", "no"), ("allkey-lru", "allkeys-lru"), ("no-eviction", "noeviction")]
        {
            assert_eq!(super::find_misspelt_choice(value, &choices), Some(meant));
        }
        for value in ["YES", "now", "async", "local8", "allkeys-lrm", "lz4", ""] {
            assert_eq!(super::find_misspelt_choice(value, &choices), None, "{value}");
        }
    }

    #[test]
    fn corrects_a_misspelled_directive() {
        for (name, meant) in [
            ("maxmemory-polcy", "maxmemory-policy"),
            ("maxmemory_policy", "maxmemory-policy"),
            ("maxmemroy-polcy", "maxmemory-policy"),
            ("max-memory", "maxmemory"),
            ("maxmemory-sample", "maxmemory-samples"),
            ("append-only", "appendonly"),
            ("apendonly", "appendonly"),
            ("requirepas", "requirepass"),
            ("replica-of", "replicaof"),
            ("database", "databases"),
            ("protect-mode", "protected-mode"),
            ("tcp_keepalive", "tcp-keepalive"),
            ("prot", "port"),
        ] {
            assert_eq!(find_intended_directive_for_typo(name), Some(meant), "{name}");
        }
    }

    #[test]
    fn does_not_correct_valid_or_distant_names() {
        for name in ["maxmemory", "a-directive-of-tomorrow", "list-max-listpack-value", "search-workers", ""] {
            assert_eq!(find_intended_directive_for_typo(name), None, "{name}");
        }
    }

    #[test]
    fn no_real_directive_looks_like_a_typo_of_another_release() {
        let all = all_directive_specs();
        for new in all {
            let others = all.iter().filter(|other| other.spelling != new.spelling && other.releases != new.releases);
            let known: Vec<&str> = others.map(|other| other.spelling).collect();
            if !new.spelling.contains('_') {
                assert_eq!(find_known_name_if_likely_typo(new.spelling, &known), None, "{}", new.spelling);
            }
        }
    }
}
