//! Facts about images that change over time: vulnerabilities, removed and archived images, and operators' default
//! images. `dated_facts.toml` has the data and its sources.

use std::sync::LazyLock;

use serde::Deserialize;

use super::image::{is_official_image, parse_image_version_if_publisher_is_known};
use super::server::TagVersion;
use super::versions::{Product, Version};

const TEXT: &str = include_str!("dated_facts.toml");

/// The parsed `dated_facts.toml`. A test proves that the file parses, so the empty default is never used.
pub(crate) static DATED_FACTS: LazyLock<DatedFacts> = LazyLock::new(|| toml::from_str(TEXT).unwrap_or_default());

#[derive(Debug, Default, Deserialize)]
pub(crate) struct DatedFacts {
    /// The known vulnerabilities of Redis and Valkey that let a client run code, oldest first.
    #[serde(rename = "flaw")]
    pub(crate) flaws: Vec<RedisVulnerability>,
    advised: Vec<VersionsByProduct>,
    withdrawn: Vec<VersionsByProduct>,
    pub(crate) gone: Vec<GoneFolder>,
    #[serde(rename = "archive")]
    archives: Vec<ArchivedRegistryNamespace>,
    #[serde(rename = "operator")]
    operators: Vec<OperatorImages>,
}

/// A vulnerability that lets a client run code on the server.
#[derive(Debug, Deserialize)]
pub(crate) struct RedisVulnerability {
    pub(crate) name: String,
    /// The first release that fixes the vulnerability in each minor version of Redis and Valkey, oldest first.
    #[serde(flatten)]
    pub(crate) fixes: VersionsByProduct,
    /// The first vulnerable release; `None` if all older releases are vulnerable.
    pub(crate) first: Option<Version>,
    #[serde(default)]
    pub(crate) cluster_only: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct VersionsByProduct {
    redis: Vec<Version>,
    valkey: Vec<Version>,
}

/// A prefix of image names, such as `public.ecr.aws/bitnami/`, whose images the registry no longer serves.
#[derive(Debug, Deserialize)]
pub(crate) struct GoneFolder {
    pub(crate) prefix: String,
    pub(crate) registry: String,
    pub(crate) when: String,
    /// True if the registry still serves the tag `latest`, and has removed only the tags with a version.
    #[serde(default)]
    pub(crate) keeps_latest: bool,
}

/// A registry namespace, such as `bitnamilegacy`, whose images get no updates.
#[derive(Debug, Deserialize)]
pub(crate) struct ArchivedRegistryNamespace {
    pub(crate) folder: String,
    pub(crate) when: String,
}

/// The images that an operator uses if its custom resource names no image.
#[derive(Debug, Deserialize)]
struct OperatorImages {
    name: String,
    server: String,
    exporter: String,
}

impl VersionsByProduct {
    pub(crate) fn versions_for(&self, product: Product) -> &[Version] {
        match product {
            Product::Redis => &self.redis,
            Product::Valkey => &self.valkey,
            Product::KeyDb => &[],
        }
    }
}

impl RedisVulnerability {
    /// Returns the nearest release that fixes this vulnerability; `None` if `tag_version` may refer to a release that
    /// is not vulnerable, or if no fix is listed.
    pub(crate) fn find_fixed_release_if_tag_is_vulnerable(
        &self,
        product: Product,
        tag_version: TagVersion,
    ) -> Option<Version> {
        let line = [tag_version.major, tag_version.minor.unwrap_or(0), 0];
        let newest = [tag_version.major, tag_version.minor.unwrap_or(u16::MAX), tag_version.patch.unwrap_or(u16::MAX)];
        if self.first.is_some_and(|first| newest < first) {
            return None;
        }
        self.fixes.versions_for(product).iter().copied().find(|fix| *fix >= line).filter(|fix| newest < *fix)
    }
}

impl DatedFacts {
    /// Returns the release to recommend as an upgrade: `first_fixed_release`, which fixes a vulnerability, or a later
    /// patch of the same minor version that `dated_facts.toml` lists under `advised`.
    pub(crate) fn newest_advised_patch_or_first_fixed(
        &self,
        product: Product,
        first_fixed_release: Version,
    ) -> Version {
        let [major, minor, _] = first_fixed_release;
        let advised = self.advised.iter().flat_map(|releases| releases.versions_for(product)).copied();
        advised.filter(|release| release.starts_with(&[major, minor])).fold(first_fixed_release, Version::max)
    }

    pub(crate) fn is_release_withdrawn(&self, product: Product, release: Version) -> bool {
        self.withdrawn.iter().any(|releases| releases.versions_for(product).contains(&release))
    }

    /// Returns the registry namespace without updates, such as `bitnamilegacy`, that `image` comes from, also through a
    /// mirror; `None` if the image is not from such a namespace.
    pub(crate) fn find_archived_namespace_of_image(&self, image: &str) -> Option<&ArchivedRegistryNamespace> {
        self.archives.iter().find(|archive| image.rsplit('/').skip(1).any(|folder| folder == archive.folder))
    }

    /// Returns true if `image` gets no more updates: it is archived, or its minor version gets no security fixes.
    pub(crate) fn is_image_archived_or_without_security_fixes(&self, image: &str) -> bool {
        let Some((product, numbers)) = parse_official_image_version(image) else {
            return self.find_archived_namespace_of_image(image).is_some();
        };
        let line = TagVersion { patch: None, ..numbers };
        self.flaws.iter().any(|flaw| flaw.find_fixed_release_if_tag_is_vulnerable(product, line).is_some())
    }

    pub(crate) fn default_server_image_of_operator(&self, operator: &str) -> &str {
        self.operators.iter().find(|images| images.name == operator).map_or("", |images| &images.server)
    }

    pub(crate) fn default_exporter_image_of_operator(&self, operator: &str) -> &str {
        self.operators.iter().find(|images| images.name == operator).map_or("", |images| &images.exporter)
    }
}

/// Returns the product and the version in the tag of an official image; `None` for any other image, a digest or a tag
/// without a version. A release candidate counts as its release.
pub(crate) fn parse_official_image_version(image: &str) -> Option<(Product, TagVersion)> {
    if !is_official_image(image) || image.contains('@') {
        return None;
    }
    let Some((release, _)) = image.rsplit_once("-rc").filter(|(_, rest)| !rest.contains(['/', ':'])) else {
        return parse_image_version_if_publisher_is_known(image);
    };
    let (product, numbers) = parse_image_version_if_publisher_is_known(release)?;
    Some((product, TagVersion { patch: numbers.minor.and(numbers.patch.or(Some(0))), ..numbers }))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[derive(Deserialize)]
    struct Provenance {
        source: String,
        source_date: String,
        read: String,
    }

    #[test]
    fn each_entry_has_a_source_and_valid_dates() {
        let facts: DatedFacts = toml::from_str(TEXT).unwrap();
        for flaw in &facts.flaws {
            assert!(flaw.fixes.redis.is_sorted() && flaw.fixes.valkey.is_sorted(), "{}", flaw.name);
        }
        let entries: BTreeMap<String, Vec<Provenance>> = toml::from_str(TEXT).unwrap();
        for entry in entries.values().flatten() {
            let [written, read] =
                [&entry.source_date, &entry.read].map(|date| date.parse::<jiff::civil::Date>().unwrap());
            assert!(!entry.source.is_empty() && written <= read, "{}", entry.source);
        }
    }
}
