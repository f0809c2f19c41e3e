//! Describes the product and version of a server, as the set of releases that its image may contain.

use super::additions::DirectiveOfUnlistedRelease;
use super::args::all_releases_read_appended_option_as_own_directive;
use super::versions::{KnownRelease, ModuleDirectiveNames, OptionSyntax, Product, ReleaseSet, Version};

/// The product and version of a server, as far as they can be inferred from its image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Server {
    /// The releases in `versions.txt` that the server's image may contain, judging by its name and tag.
    pub(crate) releases: ReleaseSet,
    /// The known releases with the image tag's minor version, such as 8.6.3 for the tag 8.6.0. A directive that one of
    /// them accepts is not reported.
    pub(crate) same_minor_releases: ReleaseSet,
    /// For a major tag such as `7`, the last known patch of each minor version, because the tag no longer points to
    /// earlier patches. Empty for any other tag.
    pub(crate) last_patches: ReleaseSet,
    pub(crate) knowledge: VersionKnowledge,
    /// True if `versions.txt` lists every release that the server may be. Any other release may accept more directives
    /// and values.
    pub(crate) is_covered_by_table: bool,
    /// The product and the version in the image tag; `None` if the tag has no version.
    tagged_version: Option<(Product, TagVersion)>,
    pub(crate) modules: PreloadedModules,
    /// The server's name in messages, such as `Redis 7.2.4`; `None` if the version is unknown.
    name: Option<String>,
    may_have_baked_config: bool,
    /// False if the image proves a release that keeps its default save points when it gets an argument.
    pub(super) may_drop_default_save_points: bool,
    /// The unchanged release inside an image whose configuration is unknown, as OpsTree's is.
    pub(super) public_build: Option<Box<Self>>,
}

/// The extent to which a server's version is known from its image tag: known, unknown, or outside the range of
/// `versions.txt`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum VersionKnowledge {
    /// The image tag gives a version within the range of `versions.txt`.
    Known,
    /// The version is unknown, so a directive is refused only if all releases refuse it.
    Unknown,
    /// The version is older or newer than all releases in `versions.txt`, so no problem is certain.
    OutOfRange,
}

/// The Redis modules that the image's entrypoint loads, in addition to those in the configuration's `loadmodule` lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PreloadedModules {
    /// The modules bundled with Docker Hub's Redis 8, which the image's entrypoint loads.
    Bundled,
    /// Plimsoll does not know which Redis modules, if any, the image loads by itself.
    Unknown,
}

/// The prefixes of the directives of Redis 8's bundled modules: search, time series, Bloom and cuckoo filters, JSON and
/// vector sets.
const BUNDLED_MODULE_PREFIXES: [&str; 6] = ["search-", "ts-", "bf-", "cf-", "json-", "vset-"];

/// The first release that keeps its default save points when it gets an argument.
const KEEPS_DEFAULT_SAVE_POINTS: Version = [6, 2, 0];

/// The final patch release of each minor version that has reached its end of life.
const FINAL_PATCHES: [(Product, Version); 1] = [(Product::Redis, [7, 0, 15])];

/// The version in an image tag, which may be partial: `7`, `7.2` or `7.2.4`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TagVersion {
    pub(crate) major: u16,
    pub(crate) minor: Option<u16>,
    pub(crate) patch: Option<u16>,
}

impl Server {
    /// Returns a server of unknown product and version. It refuses only the directives that every version refuses.
    #[must_use]
    pub(crate) fn unknown() -> Self {
        Self {
            releases: ReleaseSet::all(),
            same_minor_releases: ReleaseSet::NONE,
            last_patches: ReleaseSet::NONE,
            knowledge: VersionKnowledge::Unknown,
            is_covered_by_table: false,
            tagged_version: None,
            modules: PreloadedModules::Unknown,
            name: None,
            may_have_baked_config: true,
            may_drop_default_save_points: true,
            public_build: None,
        }
    }

    /// Returns a server whose product is known but whose version is not. `product_releases` are that product's releases
    /// in `versions.txt`.
    pub(super) fn with_unknown_version(product_releases: ReleaseSet) -> Self {
        Self { releases: product_releases, ..Self::unknown() }.without_config_file_in_image()
    }

    /// Returns the server for an image of `product` whose tag has the version `tag_version`.
    pub(super) fn from_tag_version(product_releases: ReleaseSet, product: Product, tag_version: TagVersion) -> Self {
        let possible_releases = find_releases_for_tag_unless_out_of_known_range(product_releases, product, tag_version);
        let (knowledge, releases) = match possible_releases {
            Some(releases) => (VersionKnowledge::Known, releases),
            None => (VersionKnowledge::OutOfRange, product_releases),
        };
        let line =
            ReleaseSet::matching(|release| is_same_minor_version(release, product, tag_version)).intersection(releases);
        let name = Some(format!("{} {tag_version}", product.display_name()));
        let last_patches = ReleaseSet::matching(|release| {
            is_newest_patch_of_its_minor_under_major_only_tag(product_releases, release, product, tag_version)
        })
        .intersection(product_releases);
        Self {
            releases,
            same_minor_releases: line,
            last_patches,
            knowledge,
            is_covered_by_table: is_tag_covered_by_version_table(product_releases, product, tag_version),
            tagged_version: Some((product, tag_version)),
            name,
            may_drop_default_save_points: tag_version.lowest_and_highest_version()[0] < KEEPS_DEFAULT_SAVE_POINTS,
            ..Self::with_unknown_version(product_releases)
        }
    }

    /// Marks the server as having an entrypoint that loads the modules bundled with the image.
    pub(crate) fn with_bundled_modules_loaded_by_entrypoint(self) -> Self {
        Self { modules: PreloadedModules::Bundled, ..self }
    }

    /// Marks the server as having no configuration file built into its image.
    pub(crate) fn without_config_file_in_image(self) -> Self {
        Self { may_have_baked_config: false, ..self }
    }

    /// Marks the server as started by the container's `command`. This skips the image's entrypoint, so the bundled
    /// modules may not be loaded.
    #[must_use]
    pub(crate) fn without_entrypoint(self) -> Self {
        Self { modules: PreloadedModules::Unknown, ..self }
    }

    /// Returns true if the image may contain its own configuration, which the server reads when it starts without
    /// arguments.
    #[must_use]
    pub(crate) fn may_bake_configuration(&self) -> bool {
        self.may_have_baked_config
    }

    /// Returns true if the server may be a release with the newest command-line parser, and that parser reads an option
    /// appended to `args` as a new directive, not as the preceding option's value.
    pub(crate) fn newest_parser_reads_appended_option_as_own_directive(&self, args: &[Vec<u8>]) -> bool {
        let newest = self
            .releases
            .intersection(ReleaseSet::matching(|release| release.option_syntax == OptionSyntax::BareSaveAndSentinel));
        !newest.is_empty() && all_releases_read_appended_option_as_own_directive(args, newest)
    }

    /// Returns true if the server may be newer than the newest release in `versions.txt`.
    pub(crate) fn may_be_newer_than_known_releases(&self) -> bool {
        let Some((product, tag_version)) = self.tagged_version else { return true };
        let [_, last] = tag_version.lowest_and_highest_version();
        !self.is_covered_by_table && !self.releases.any(|release| release.product == product && last <= release.last)
    }

    /// Returns the server as the listed releases of its release line; `None` unless a newer line has superseded it.
    pub(super) fn as_superseded_line(&self) -> Option<Self> {
        let (_, tag) = self.tagged_version?;
        if self.knowledge != VersionKnowledge::Known || self.may_be_newer_than_known_releases() {
            return None;
        }
        let line = match tag.minor {
            Some(_) => self.same_minor_releases,
            None => self.releases.intersection(ReleaseSet::matching(|release| release.first[0] == tag.major)),
        };
        let releases = if line.is_empty() { self.releases } else { line };
        Some(Self { releases, is_covered_by_table: true, ..self.clone() })
    }

    /// Returns the listed releases of the server's product that are newer than its tag.
    pub(super) fn newer_releases(&self) -> ReleaseSet {
        let Some((product, tag)) = self.tagged_version else { return ReleaseSet::NONE };
        let [_, last] = tag.lowest_and_highest_version();
        ReleaseSet::matching(|release| release.product == product && release.first > last)
    }

    /// Returns true if every release that the image can contain expands a glob in an `include`.
    pub(crate) fn certainly_supports_include_globs(&self) -> bool {
        !self.public_build.as_deref().unwrap_or(self).releases.any(|release| !release.supports_include_globs)
    }

    /// Returns true if the server certainly drops its default save points when it gets any argument, as releases
    /// before 6.2 do (redis/redis#5629).
    pub(super) fn drops_default_save_points(&self) -> bool {
        self.tagged_version.is_some_and(|(_, tag)| tag.lowest_and_highest_version()[1] < KEEPS_DEFAULT_SAVE_POINTS)
    }

    /// Returns true if the image tag can only refer to a release of Redis older than `version`.
    pub(super) fn is_certainly_redis_older_than(&self, version: Version) -> bool {
        self.tagged_version.is_some_and(|(product, tag_version)| {
            product == Product::Redis && tag_version.lowest_and_highest_version()[1] < version
        })
    }

    /// Returns true if every release that the image tag can refer to accepts `addition`, a directive or value from a
    /// release that `versions.txt` lacks.
    pub(super) fn certainly_supports_directive(&self, addition: &DirectiveOfUnlistedRelease) -> bool {
        self.tagged_version.is_some_and(|(product, tag_version)| {
            addition.is_supported_throughout_version_range(product, tag_version.lowest_and_highest_version())
        })
    }

    /// Returns the server's name for messages, such as `Redis 7.2.4`.
    pub(crate) fn display_name(&self) -> &str {
        self.name.as_deref().unwrap_or("any version that is known")
    }

    /// Returns the likelihood that the directive `name`, which `releases_lacking_it` do not know, belongs to a Redis
    /// module; `None` if it can't belong to one.
    pub(crate) fn check_if_directive_may_belong_to_module(
        &self,
        releases_lacking_it: ReleaseSet,
        name: &str,
    ) -> Option<ModuleDirectiveLikelihood> {
        if name.contains([':', '=']) {
            return None; // No Redis module may register a directive with `:` or `=` in its name.
        }
        let some_release_allows = |names| {
            !releases_lacking_it.intersection(ReleaseSet::matching(|release| release.modules == names)).is_empty()
        };
        if name.contains('.') {
            return (some_release_allows(ModuleDirectiveNames::Any)
                || some_release_allows(ModuleDirectiveNames::Dotted))
            .then_some(ModuleDirectiveLikelihood::Possible);
        }
        if !some_release_allows(ModuleDirectiveNames::Any) {
            return (self.knowledge != VersionKnowledge::Known).then_some(ModuleDirectiveLikelihood::Possible);
        }
        let is_bundled = BUNDLED_MODULE_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        match (self.knowledge, self.modules) {
            (_, PreloadedModules::Bundled) if is_bundled => Some(ModuleDirectiveLikelihood::Bundled),
            (VersionKnowledge::Known, PreloadedModules::Bundled) => None,
            (VersionKnowledge::Known, PreloadedModules::Unknown) if !is_bundled => None,
            _ => Some(ModuleDirectiveLikelihood::Possible),
        }
    }
}

/// The likelihood that a directive that the server itself does not know belongs to a module.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ModuleDirectiveLikelihood {
    /// The directive belongs to a module that the official Redis 8 image loads, as `search-threads` does.
    Bundled,
    /// The directive may belong to a loaded module.
    Possible,
}

impl TagVersion {
    /// Returns the lowest and the highest full version that this partial version can refer to.
    pub(super) fn lowest_and_highest_version(self) -> [Version; 2] {
        [0, u16::MAX].map(|missing| [self.major, self.minor.unwrap_or(missing), self.patch.unwrap_or(missing)])
    }
}

impl std::fmt::Display for TagVersion {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}", self.major)?;
        for number in [self.minor, self.patch].into_iter().flatten() {
            write!(formatter, ".{number}")?;
        }
        Ok(())
    }
}

fn is_same_minor_version(release: &KnownRelease, product: Product, tag_version: TagVersion) -> bool {
    let [major, minor, _] = release.first;
    release.product == product && major == tag_version.major && tag_version.minor == Some(minor)
}

fn is_newest_patch_of_its_minor_under_major_only_tag(
    product_releases: ReleaseSet,
    release: &KnownRelease,
    product: Product,
    tag_version: TagVersion,
) -> bool {
    let [major, minor, _] = release.first;
    if release.product != product || major != tag_version.major || tag_version.minor.is_some() {
        return false;
    }
    let line = TagVersion { minor: Some(minor), ..tag_version };
    !product_releases.any(|other| is_same_minor_version(other, product, line) && other.first > release.first)
}

/// Returns true if `versions.txt` lists the tag's exact version, or lists the tag's minor version up to its final
/// patch.
fn is_tag_covered_by_version_table(product_releases: ReleaseSet, product: Product, tag_version: TagVersion) -> bool {
    let [first, last] = tag_version.lowest_and_highest_version();
    if product_releases.any(|release| release.first <= first && last <= release.last) {
        return true;
    }
    let is_listed = |end: &Version| product_releases.any(|release| release.last == *end);
    let mut ends = FINAL_PATCHES
        .iter()
        .filter(|(ended, end)| *ended == product && first.get(..2) == end.get(..2) && is_listed(end));
    tag_version.minor.is_some() && ends.any(|(_, end)| tag_version.patch.is_none() || last <= *end)
}

/// Returns the releases that `tag_version` may refer to; `None` if it is older or newer than all known releases.
///
/// A version listed in `versions.txt` is exactly one release. Any other version is treated as the preceding release or
/// any later release, because later releases include the additions of a patch. A directive is then refused only if all
/// of those releases refuse it.
fn find_releases_for_tag_unless_out_of_known_range(
    product_releases: ReleaseSet,
    product: Product,
    tag_version: TagVersion,
) -> Option<ReleaseSet> {
    let [first, last] = tag_version.lowest_and_highest_version();
    let (oldest, newest) = (product_releases.iter().next()?.first, product_releases.iter().last()?.last);
    if last < oldest || first.get(..2) > newest.get(..2) {
        return None;
    }
    if is_tag_covered_by_version_table(product_releases, product, tag_version) {
        return Some(
            product_releases
                .intersection(ReleaseSet::matching(|release| release.first <= last && first <= release.last)),
        );
    }
    let before = product_releases.iter().filter(|release| release.last < first).map(|release| release.last).max();
    let start = if product_releases.any(|release| release.first == first) { first } else { before.unwrap_or(first) };
    if before.is_none() && first < oldest && tag_version.patch.is_some() {
        return None; // The version is older than all known releases.
    }
    Some(product_releases.intersection(ReleaseSet::matching(|release| release.last >= start)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_release_is_known_to_keep_its_default_save_points() {
        for (image, may_drop, drops) in [
            ("redis:5", true, true),
            ("redis:6.0.9-alpine", true, true),
            ("redis:6", true, false),
            ("redis:stretch", true, false),
            ("redis@sha256:0a", true, false),
            ("redis:latest@sha256:0a", true, false),
            ("registry.example.com/redis:7.4", true, false),
            ("redis:6.2", false, false),
            ("redis:7@sha256:0a", false, false),
            ("redis", false, false),
            ("redis:alpine", false, false),
            ("valkey/valkey@sha256:0a", false, false),
        ] {
            let server = Server::of_image(image);
            assert_eq!(
                (server.may_drop_default_save_points, server.drops_default_save_points()),
                (may_drop, drops),
                "{image}"
            );
        }
    }

    fn numbers(text: &str) -> TagVersion {
        let mut parts = text.split('.').map(|part| part.parse().unwrap());
        TagVersion { major: parts.next().unwrap(), minor: parts.next(), patch: parts.next() }
    }

    /// Returns the first version of each release that the tag `text` may refer to.
    fn list_possible_versions(product: Product, text: &str) -> Option<Vec<String>> {
        let releases = find_releases_for_tag_unless_out_of_known_range(
            ReleaseSet::matching(|release| release.product == product),
            product,
            numbers(text),
        )?;
        Some(releases.iter().map(|release| release.first.map(|number| number.to_string()).join(".")).collect())
    }

    #[test]
    fn only_some_tags_may_be_newer_than_the_known_releases() {
        for image in
            ["redis", "redis:8", "redis:8.8", "redis:8.8.3", "redis:8.12.0", "valkey/valkey:9", "team/redis:7.2.4"]
        {
            assert!(Server::of_image(image).may_be_newer_than_known_releases(), "{image}");
        }
        for image in ["redis:5", "redis:7", "redis:7.4.11", "redis:8.6", "redis:8.8.0", "valkey/valkey:9.0"] {
            assert!(!Server::of_image(image).may_be_newer_than_known_releases(), "{image}");
        }
    }

    #[test]
    fn a_listed_version_maps_to_one_release() {
        for (text, release) in
            [("7.0.0", "7.0.0"), ("7.0.2", "7.0.1"), ("7.0.15", "7.0.6"), ("7.2.4", "7.2.0"), ("8.6.3", "8.6.3")]
        {
            assert_eq!(list_possible_versions(Product::Redis, text).unwrap(), [release], "{text}");
        }
        assert_eq!(list_possible_versions(Product::Redis, "8.8.0").unwrap(), ["8.8.0"]);
        assert_eq!(list_possible_versions(Product::Valkey, "9.0.0").unwrap(), ["9.0.0"]);
        assert_eq!(list_possible_versions(Product::KeyDb, "6.3.4").unwrap(), ["6.3.4"]);
    }

    #[test]
    fn an_unlisted_version_maps_to_the_preceding_and_all_later_releases() {
        assert_eq!(list_possible_versions(Product::Redis, "8.2.4").unwrap(), ["8.2.3", "8.6.3", "8.8.0"]);
        assert_eq!(list_possible_versions(Product::Redis, "8.4.1").unwrap(), ["8.2.3", "8.6.3", "8.8.0"]);
        assert_eq!(list_possible_versions(Product::Redis, "8.4").unwrap(), ["8.2.3", "8.6.3", "8.8.0"]);
        assert_eq!(
            list_possible_versions(Product::Redis, "8.0.1").unwrap(),
            ["7.4.0", "8.0.2", "8.0.6", "8.2.3", "8.6.3", "8.8.0"]
        );
        assert_eq!(
            list_possible_versions(Product::Redis, "7.4.2").unwrap(),
            ["7.4.0", "8.0.2", "8.0.6", "8.2.3", "8.6.3", "8.8.0"]
        );
        assert_eq!(list_possible_versions(Product::Redis, "8.6.9").unwrap(), ["8.6.3", "8.8.0"]);
        assert_eq!(
            list_possible_versions(Product::Valkey, "8.1").unwrap(),
            ["8.0.0", "8.1.1", "9.0.0", "9.1.0", "9.1.2"]
        );
    }

    #[test]
    fn a_partial_tag_maps_to_all_its_releases() {
        assert_eq!(list_possible_versions(Product::Redis, "7.0").unwrap(), ["7.0.0", "7.0.1", "7.0.3", "7.0.6"]);
        assert_eq!(
            list_possible_versions(Product::Redis, "8").unwrap(),
            ["7.4.0", "8.0.2", "8.0.6", "8.2.3", "8.6.3", "8.8.0"]
        );
        assert_eq!(list_possible_versions(Product::Redis, "7").unwrap().first().unwrap(), "7.0.0");
        assert_eq!(list_possible_versions(Product::Redis, "6.2").unwrap().first().unwrap(), "6.2.0");
    }

    #[test]
    fn a_version_outside_the_known_range_maps_to_no_release() {
        for text in ["5", "5.0.14", "6.0.20", "8.10", "8.10.0", "9", "10.1", "2024.3"] {
            assert_eq!(list_possible_versions(Product::Redis, text), None, "{text}");
        }
        for text in ["7.2.4", "9.2", "10"] {
            assert_eq!(list_possible_versions(Product::Valkey, text), None, "{text}");
        }
        for text in ["5.3.3", "6.0.16", "6.2.0", "7"] {
            assert_eq!(list_possible_versions(Product::KeyDb, text), None, "{text}");
        }
    }
}
