//! Parses `versions.txt`, which lists the known releases and the directives that each accepts. The file is generated
//! from the servers' sources.

use std::collections::HashMap;
use std::sync::LazyLock;

use super::kind::ValueKind;
use super::line::QuoteSyntax;

/// A version as major, minor and patch number.
pub(crate) type Version = [u16; 3];

/// A Redis-compatible server product.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Product {
    Redis,
    Valkey,
    KeyDb,
}

impl Product {
    /// Returns the product's name in its official spelling.
    pub(crate) fn display_name(self) -> &'static str {
        match self {
            Self::Redis => "Redis",
            Self::Valkey => "Valkey",
            Self::KeyDb => "KeyDB",
        }
    }
}

/// The rule by which a release decides whether an argument that starts with `--` is a new option or a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OptionSyntax {
    /// Every argument that starts with `--` is a new option.
    AlwaysStartsOption,
    /// An argument that starts with `--` is a new option only if the preceding option has its value in a separate
    /// argument.
    ValueRequired,
    /// An option that lacks its value takes the next argument even if that starts with `--`. But an option and its
    /// value may be one argument, as in `"--port 6380"`, and `--save` needs no value.
    BareSave,
    /// An option that lacks its value takes the next argument even if that starts with `--`. But an option and its
    /// value may be one argument, and neither `--save` nor `--sentinel` needs a value.
    BareSaveAndSentinel,
}

/// The rule by which a release decides which unknown directive names may belong to a Redis module: none, those with a
/// dot, or any.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ModuleDirectiveNames {
    /// The release has no directives for modules, so every unknown directive is an error.
    None,
    /// An unknown directive may belong to a module if its name contains a dot.
    Dotted,
    /// Any unknown directive may belong to a module.
    Any,
}

/// A range of versions of one product that parse their configuration identically.
#[derive(Debug)]
pub(crate) struct KnownRelease {
    pub(crate) product: Product,
    pub(crate) first: Version,
    pub(crate) last: Version,
    pub(crate) option_syntax: OptionSyntax,
    pub(crate) modules: ModuleDirectiveNames,
    /// True if a directive with several values also accepts them in one argument, such as `"900 1"`.
    pub(crate) splits_single_argument: bool,
    /// True if `include` accepts a glob pattern.
    pub(crate) supports_include_globs: bool,
    pub(crate) quotes: QuoteSyntax,
}

/// A set of releases, with one bit for each release in the order of `versions.txt`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ReleaseSet(u64);

impl ReleaseSet {
    pub(crate) const NONE: Self = Self(0);

    pub(crate) fn only_release_at_version_table_index(index: usize) -> Self {
        Self(u32::try_from(index).ok().and_then(|index| 1u64.checked_shl(index)).unwrap_or(0))
    }

    pub(crate) fn all() -> Self {
        Self::matching(|_| true)
    }

    /// Returns the set of all known releases for which `condition` is true.
    pub(crate) fn matching(condition: impl Fn(&KnownRelease) -> bool) -> Self {
        let mut matching = Self::NONE;
        for (index, release) in TABLE.releases.iter().enumerate() {
            if condition(release) {
                matching = matching.union(Self::only_release_at_version_table_index(index));
            }
        }
        matching
    }

    pub(crate) fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(crate) fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    pub(crate) fn difference(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    pub(crate) fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns true if `self` has the newer release, ignoring the releases that are in both sets. "Newer" means later
    /// in `versions.txt`, which is ordered by product and then version.
    pub(crate) fn is_newer_ignoring_shared_releases(self, other: Self) -> bool {
        self.0 > other.0
    }

    /// Returns the releases of the set, ordered by product and version.
    pub(crate) fn iter(self) -> impl Iterator<Item = &'static KnownRelease> {
        let all = all_known_releases().iter().enumerate();
        all.filter(move |(index, _)| !self.intersection(Self::only_release_at_version_table_index(*index)).is_empty())
            .map(|(_, release)| release)
    }

    pub(crate) fn any(self, condition: impl Fn(&KnownRelease) -> bool) -> bool {
        !self.intersection(Self::matching(condition)).is_empty()
    }
}

/// One row of `versions.txt`: a directive, the type of its value, and the releases that accept it.
#[derive(Debug)]
pub(crate) struct DirectiveSpec {
    /// The directive's name as it is written in redis.conf, which may be an alias such as `slaveof` for `replicaof`.
    pub(crate) spelling: &'static str,
    /// The canonical name, which is the directive's name in Redis 7.0.
    pub(crate) name: &'static str,
    pub(crate) kind: ValueKind,
    pub(crate) releases: ReleaseSet,
    /// The default value, as `CONFIG GET` shows it; `None` if `versions.txt` does not have it.
    #[cfg(test)]
    pub(crate) default: Option<String>,
}

#[derive(Debug, Default)]
struct VersionTable {
    releases: Vec<KnownRelease>,
    /// All directive rows of `versions.txt`, sorted by the name as written in redis.conf (`spelling`).
    directives: Vec<DirectiveSpec>,
}

static TABLE: LazyLock<VersionTable> = LazyLock::new(|| parse_version_table(include_str!("versions.txt")));

/// Returns all releases in `versions.txt`, ordered by product and version.
pub(crate) fn all_known_releases() -> &'static [KnownRelease] {
    &TABLE.releases
}

/// Returns true if any known release has a directive called `name`.
#[must_use]
pub(crate) fn is_directive(name: &str) -> bool {
    !find_version_table_rows_of_directive(&name.to_ascii_lowercase()).is_empty()
}

/// Returns the rows of `versions.txt` for the lower-case name `spelling`. There are several rows if releases differ in
/// the values that they accept.
pub(crate) fn find_version_table_rows_of_directive(spelling: &str) -> &'static [DirectiveSpec] {
    static BY_SPELLING: LazyLock<HashMap<&str, &[DirectiveSpec]>> = LazyLock::new(|| {
        let groups = TABLE.directives.chunk_by(|first, second| first.spelling == second.spelling);
        groups.filter_map(|rows| Some((rows.first()?.spelling, rows))).collect()
    });
    BY_SPELLING.get(spelling).copied().unwrap_or_default()
}

/// Returns every directive row of `versions.txt`.
pub(crate) fn all_directive_specs() -> &'static [DirectiveSpec] {
    &TABLE.directives
}

/// Returns the type of the directive's value: the first type in `versions.txt` that Plimsoll validates, or else the
/// first type listed. Returns `None` for an unknown directive.
pub(crate) fn find_value_kind_of_directive(name_or_alias: &str) -> Option<&'static ValueKind> {
    let kinds = || find_version_table_rows_of_directive(name_or_alias).iter().map(|directive| &directive.kind);
    let checked = kinds().find(|kind| !matches!(kind, ValueKind::Lax | ValueKind::Ignored | ValueKind::Unsure));
    checked.or_else(|| kinds().next())
}

/// Returns the canonical name, that of Redis 7.0, if `name` is an alias of a directive. Returns any other name
/// unchanged.
#[must_use]
pub(crate) fn directive_name(name: &str) -> &str {
    find_version_table_rows_of_directive(name).first().map_or(name, |directive| directive.name)
}

fn parse_version_table(text: &'static str) -> VersionTable {
    let mut table = VersionTable::default();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        match line.strip_prefix("release ") {
            Some(release) => table.releases.extend(parse_release_row_of_version_table(release)),
            None => table.directives.extend(parse_directive_row_of_version_table(line)),
        }
    }
    table
}

fn parse_release_row_of_version_table(line: &str) -> Option<KnownRelease> {
    let words: Vec<&str> = line.split(' ').collect();
    let [_, product, first, last, options, modules, splits, globs, quotes] = words.as_slice() else { return None };
    Some(KnownRelease {
        product: match *product {
            "redis" => Product::Redis,
            "valkey" => Product::Valkey,
            "keydb" => Product::KeyDb,
            _ => return None,
        },
        first: parse_version(first)?,
        last: parse_version(last)?,
        option_syntax: match *options {
            "options-each" => OptionSyntax::AlwaysStartsOption,
            "options-valued" => OptionSyntax::ValueRequired,
            "options-saved" => OptionSyntax::BareSave,
            "options-free" => OptionSyntax::BareSaveAndSentinel,
            _ => return None,
        },
        modules: match *modules {
            "modules-none" => ModuleDirectiveNames::None,
            "modules-dotted" => ModuleDirectiveNames::Dotted,
            "modules-any" => ModuleDirectiveNames::Any,
            _ => return None,
        },
        splits_single_argument: *splits == "split-yes",
        supports_include_globs: *globs == "glob-yes",
        quotes: if *quotes == "quotes-open" { QuoteSyntax::Open } else { QuoteSyntax::Closed },
    })
}

fn parse_version(text: &str) -> Option<Version> {
    let numbers: Vec<u16> = text.split('.').map_while(|number| number.parse().ok()).collect();
    numbers.try_into().ok()
}

fn parse_directive_row_of_version_table(line: &'static str) -> Option<DirectiveSpec> {
    let fields: Vec<&'static str> = line.split(" | ").collect();
    let [names, kind, _, releases] = *fields.as_slice() else { return None };
    let kind = ValueKind::parse_type_column_of_version_table(kind)?;
    let (spelling, name) = names.split_once('=').unwrap_or((names, names));
    let mut known = ReleaseSet::NONE;
    for run in releases.split(',') {
        let (first, last) = run.split_once('-').unwrap_or((run, run));
        for index in first.parse().ok()?..=last.parse::<usize>().ok()? {
            known = known.union(ReleaseSet::only_release_at_version_table_index(index));
        }
    }
    Some(DirectiveSpec {
        spelling,
        name,
        kind,
        releases: known,
        #[cfg(test)]
        default: fields.get(2).and_then(|default| serde_json::from_str(default).ok()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_line_of_the_table_is_read() {
        let lines = include_str!("versions.txt").lines().filter(|line| !line.starts_with('#'));
        assert_eq!(TABLE.releases.len() + TABLE.directives.len(), lines.count());
        assert!(TABLE.directives.is_sorted_by_key(|directive| directive.spelling));
        assert!(TABLE.directives.iter().all(|directive| !directive.releases.is_empty()));
    }

    #[test]
    fn each_release_has_at_most_one_row_per_directive() {
        for directive in &TABLE.directives {
            let same = find_version_table_rows_of_directive(directive.spelling)
                .iter()
                .filter(|other| !other.releases.intersection(directive.releases).is_empty());
            assert_eq!(same.count(), 1, "{}", directive.spelling);
        }
    }

    #[test]
    fn a_canonical_name_maps_to_itself() {
        for directive in &TABLE.directives {
            assert_eq!(directive_name(directive.name), directive.name, "{}", directive.spelling);
        }
    }
}
