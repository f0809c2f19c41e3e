//! Names that no release knows and that are a slip of the hand away from a directive.

use super::versions::{all_directives, is_directive};

/// Shorter names may have one slip, and others two.
const LONG_NAME: usize = 10;
/// Two slips make another word of one that is no longer than this.
const SHORT_WORD: usize = 4;

/// Returns the directive of which a name, in lower case, is a misspelling.
pub(crate) fn find_meant_directive(name: &str) -> Option<&'static str> {
    if is_directive(name) {
        return None;
    }
    let known: Vec<&str> = all_directives().iter().map(|directive| directive.spelling).collect();
    find_meant(name, &known)
}

fn find_meant<'a>(name: &str, known: &[&'a str]) -> Option<&'a str> {
    let mut nearest: Option<(usize, &str)> = None;
    // Releases have added a spelling with hyphens to each name with an underscore.
    for &directive in known.iter().filter(|directive| !directive.contains('_')) {
        let allowed = if directive.len() < LONG_NAME { 1 } else { 2 };
        if directive.len().abs_diff(name.len()) > allowed {
            continue;
        }
        let slips = strsim::osa_distance(&name.replace('_', "-"), directive);
        if slips <= allowed && nearest.is_none_or(|(fewest, _)| slips < fewest) {
            nearest = Some((slips, directive));
        }
    }
    let (_, directive) = nearest?;
    let is_slip = strip_marks(name) == strip_marks(directive) || !may_be_new(name, directive, known);
    is_slip.then_some(directive)
}

/// Removes the hyphens, and the endings `s` and `ed` of each word.
fn strip_marks(name: &str) -> String {
    name.split('-').map(|word| word.trim_end_matches("ed").trim_end_matches('s')).collect()
}

/// Returns true if a name differs from a directive as real ones do: it is made of known words, as `set-max-listpack-value`
/// beside `zset-max-listpack-value`, or it has another short word, such as `bus` for `tls`.
fn may_be_new(name: &str, directive: &str, known: &[&str]) -> bool {
    let is_known = |word: &str| known.iter().any(|other| other.split('-').any(|known| known == word));
    if name.split('-').all(is_known) {
        return true;
    }
    let mut pairs = name.split('-').zip(directive.split('-'));
    name.matches('-').count() == directive.matches('-').count()
        && pairs.any(|(word, real)| real.len() <= SHORT_WORD && strsim::osa_distance(word, real) > 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slip_names_the_directive() {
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
            assert_eq!(find_meant_directive(name), Some(meant), "{name}");
        }
    }

    #[test]
    fn other_names_are_no_slips() {
        for name in ["maxmemory", "a-directive-of-tomorrow", "list-max-listpack-value", "search-workers", ""] {
            assert_eq!(find_meant_directive(name), None, "{name}");
        }
    }

    #[test]
    fn no_real_directive_would_have_been_taken_for_a_slip_before_its_release() {
        let all = all_directives();
        for new in all {
            let others = all.iter().filter(|other| other.spelling != new.spelling && other.releases != new.releases);
            let known: Vec<&str> = others.map(|other| other.spelling).collect();
            if !new.spelling.contains('_') {
                assert_eq!(find_meant(new.spelling, &known), None, "{}", new.spelling);
            }
        }
    }
}
