//! Parses chart versions and version ranges as Helm does:
//! `1.2.3`, `1.x`, `~1.2`, `>=1.2 <2`, `1.2 - 1.4`, `1.x || 3.x`.

use semver::{Comparator, Op, Version};

/// Parses a chart version. Helm accepts short forms such as `v1.2`, and an OCI registry writes `_` for `+`.
pub(crate) fn parse_version(text: &str) -> Option<Version> {
    let text = text.trim().trim_start_matches('v').replace('_', "+");
    let (numbers, rest) = text.split_at(text.find(['-', '+']).unwrap_or(text.len()));
    let zeros = ".0".repeat(2_usize.saturating_sub(numbers.matches('.').count()));
    Version::parse(&format!("{numbers}{zeros}{rest}")).ok()
}

/// The versions that a release or a dependency accepts.
#[derive(Debug)]
pub(crate) struct VersionRange {
    /// The alternatives that `||` separates. A version must meet all conditions of at least one alternative.
    alternatives: Vec<Vec<VersionCondition>>,
}

#[derive(Debug)]
struct VersionCondition {
    comparator: Comparator,
    is_negated: bool,
}

impl VersionRange {
    /// Parses a range of chart versions; `None` if `text` is not a range, such as the tag `stable`. An empty text
    /// accepts every version that is not a prerelease.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let text = text.split('@').next().unwrap_or_default();
        Some(Self {
            alternatives: text.split("||").map(parse_version_conditions_that_must_all_hold).collect::<Option<_>>()?,
        })
    }

    pub(crate) fn allows(&self, version: &Version) -> bool {
        self.alternatives.iter().any(|conditions| {
            let takes_prereleases = conditions.iter().any(|condition| !condition.comparator.pre.is_empty());
            (version.pre.is_empty() || takes_prereleases)
                && conditions.iter().all(|condition| condition.is_met_by(version))
        })
    }

    /// Returns true if the range names exactly one version, so that a newly published chart can't change its meaning.
    pub(crate) fn is_exact(&self) -> bool {
        let [conditions] = self.alternatives.as_slice() else { return false };
        let [VersionCondition { comparator, is_negated: false }] = conditions.as_slice() else { return false };
        comparator.op == Op::Exact && comparator.patch.is_some()
    }

    pub(crate) fn has_upper_bound(&self) -> bool {
        !self.allows(&Version::new(u64::MAX, 0, 0))
    }

    /// Returns the first version that is written in the range, with zeros for missing numbers; `None` for a range such
    /// as `*`.
    pub(crate) fn first_mentioned_version(&self) -> Option<Version> {
        let Comparator { major, minor, patch, .. } = &self.alternatives.iter().flatten().next()?.comparator;
        Some(Version::new(*major, minor.unwrap_or(0), patch.unwrap_or(0)))
    }
}

impl VersionCondition {
    fn is_met_by(&self, version: &Version) -> bool {
        // The `semver` crate compares a prerelease only with prereleases of the same version, but Helm compares it with
        // all versions.
        let Comparator { major, minor, patch, .. } = self.comparator;
        let is_same = (major, minor, patch) == (version.major, Some(version.minor), Some(version.patch));
        let release = Version::new(version.major, version.minor, version.patch);
        self.comparator.matches(if is_same { version } else { &release }) != self.is_negated
    }
}

fn parse_version_conditions_that_must_all_hold(text: &str) -> Option<Vec<VersionCondition>> {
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
        conditions.push(VersionCondition { comparator, is_negated: written == "!=" });
    }
    Some(conditions)
}

/// Returns a sort key for the distance of `version` from `target`. The first version number that differs has the most
/// weight.
pub(crate) fn version_distance_as_sort_key(version: &Version, target: &Version) -> [u64; 3] {
    // Among versions below the target, higher minor and patch numbers are nearer. Above the target, lower numbers are
    // nearer.
    let towards = |number: u64| if version < target { u64::MAX - number } else { number };
    match (version.major.abs_diff(target.major), version.minor.abs_diff(target.minor)) {
        (0, 0) => [0, 0, version.patch.abs_diff(target.patch)],
        (0, minor) => [0, minor, towards(version.patch)],
        (major, _) => [major, towards(version.minor), towards(version.patch)],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interprets_version_ranges_like_helm() {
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
            let allows = |version| VersionRange::parse(range).unwrap().allows(&parse_version(version).unwrap());
            assert_eq!((allows(inside), allows(outside)), (true, false), "{range}");
        }
        assert!(["stable", "sha256:ab", "${VERSION}"].iter().all(|tag| VersionRange::parse(tag).is_none()));
    }
}
