//! Versions of charts, and ranges of them as Helm reads them: `1.2.3`, `1.x`, `~1.2`, `>=1.2 <2`, `1.2 - 1.4`, `1.x || 3.x`.

use semver::{Comparator, Op, Version};

/// Reads a version. Helm accepts `v1.2`, and a registry writes `_` for `+`.
pub(crate) fn parse_version(text: &str) -> Option<Version> {
    let text = text.trim().trim_start_matches('v').replace('_', "+");
    let (numbers, rest) = text.split_at(text.find(['-', '+']).unwrap_or(text.len()));
    let zeros = ".0".repeat(2_usize.saturating_sub(numbers.matches('.').count()));
    Version::parse(&format!("{numbers}{zeros}{rest}")).ok()
}

/// The versions that a release or a dependency accepts.
#[derive(Debug)]
pub(crate) struct Range {
    /// A version must meet all the conditions of one of these.
    alternatives: Vec<Vec<Condition>>,
}

#[derive(Debug)]
struct Condition {
    comparator: Comparator,
    is_negated: bool,
}

impl Range {
    /// Reads a range; `None` for anything else, such as the tag `stable`. An empty text accepts every release.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let text = text.split('@').next().unwrap_or_default();
        Some(Self { alternatives: text.split("||").map(parse_conditions).collect::<Option<_>>()? })
    }

    pub(crate) fn allows(&self, version: &Version) -> bool {
        self.alternatives.iter().any(|conditions| {
            let takes_prereleases = conditions.iter().any(|condition| !condition.comparator.pre.is_empty());
            (version.pre.is_empty() || takes_prereleases) && conditions.iter().all(|condition| condition.holds(version))
        })
    }

    /// Returns true if it names one version, so that a newer publication can't change its meaning.
    pub(crate) fn is_exact(&self) -> bool {
        let [conditions] = self.alternatives.as_slice() else { return false };
        let [Condition { comparator, is_negated: false }] = conditions.as_slice() else { return false };
        comparator.op == Op::Exact && comparator.patch.is_some()
    }

    pub(crate) fn has_upper_bound(&self) -> bool {
        !self.allows(&Version::new(u64::MAX, 0, 0))
    }

    /// Returns the first version that it names.
    pub(crate) fn first_version(&self) -> Option<Version> {
        let Comparator { major, minor, patch, .. } = &self.alternatives.iter().flatten().next()?.comparator;
        Some(Version::new(*major, minor.unwrap_or(0), patch.unwrap_or(0)))
    }
}

impl Condition {
    fn holds(&self, version: &Version) -> bool {
        // The crate compares a prerelease only with those of the same version; Helm compares it with all.
        let Comparator { major, minor, patch, .. } = self.comparator;
        let is_same = (major, minor, patch) == (version.major, Some(version.minor), Some(version.patch));
        let release = Version::new(version.major, version.minor, version.patch);
        self.comparator.matches(if is_same { version } else { &release }) != self.is_negated
    }
}

fn parse_conditions(text: &str) -> Option<Vec<Condition>> {
    let text = text.split_once(" - ").map_or_else(|| text.to_owned(), |(low, high)| format!(">={low} <={high}"));
    let (mut conditions, mut operator) = (Vec::new(), String::new());
    for word in text.split([' ', ',']) {
        let version = word.trim_start_matches(['<', '>', '=', '!', '~', '^']);
        operator.push_str(word.strip_suffix(version)?);
        if version.is_empty() {
            continue;
        }
        let written = std::mem::take(&mut operator);
        let version = version.trim_start_matches('v').split(['+', '_']).next()?;
        if version.split('.').all(|part| matches!(part, "*" | "x" | "X")) {
            continue;
        }
        let known = match written.as_str() {
            "" | "!=" => "=",
            "~>" => "~",
            "=>" => ">=",
            "=<" => "<=",
            other => other,
        };
        let comparator = Comparator::parse(&format!("{known}{version}")).ok()?;
        conditions.push(Condition { comparator, is_negated: written == "!=" });
    }
    Some(conditions)
}

/// Measures how far two versions are apart; the first number that differs decides.
pub(crate) fn measure_distance(one: &Version, other: &Version) -> [u64; 3] {
    // Of the versions on one side, the one next to the other has the least changed.
    let towards = |number: u64| if one < other { u64::MAX - number } else { number };
    match (one.major.abs_diff(other.major), one.minor.abs_diff(other.minor)) {
        (0, 0) => [0, 0, one.patch.abs_diff(other.patch)],
        (0, minor) => [0, minor, towards(one.patch)],
        (major, _) => [major, towards(one.minor), towards(one.patch)],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_mean_what_they_mean_to_helm() {
        for (range, inside, outside) in [
            ("1.2.3", "v1.2.3", "1.2.4"),
            ("1.2.0_b1", "1.2.0+b1", "1.2.1"),
            ("v1.2.3@sha256:ab", "1.2.3", "1.3.0"),
            ("1.2", "1.2.9", "1.3.0"),
            ("1.x.x", "1.9", "2.0.0"),
            ("", "9.0.0", "9.0.0-rc.1"),
            ("*", "0.0.1", "1.0.0-rc.1"),
            ("~1.2.3", "1.2.9", "1.3.0"),
            ("^0.2.3", "0.2.9", "0.3.0"),
            (">= 1.2, < 2 !=1.5.0", "1.9.0", "1.5.0"),
            ("1.2 - 1.4", "1.4.7", "1.5.0"),
            ("1.x || 3.x", "3.1.0", "2.0.0"),
            (">=2.0.0-0", "3.0.0-rc.1", "1.9.0"),
            ("1.0.0-rc.2", "1.0.0-rc.2", "1.0.0-rc.1"),
        ] {
            let allows = |version| Range::parse(range).unwrap().allows(&parse_version(version).unwrap());
            assert_eq!((allows(inside), allows(outside)), (true, false), "{range}");
        }
        assert!(["stable", "sha256:ab", "${VERSION}"].iter().all(|tag| Range::parse(tag).is_none()));
    }
}
