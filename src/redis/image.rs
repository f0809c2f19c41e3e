//! Infers the server's product and version from an image's name and tag. Only images of known publishers are trusted.

use super::refused::has_placeholder;
use super::server::{Server, TagVersion};
use super::versions::{Product, ReleaseSet, Version};

/// The hosts and path segments that stand for Docker Hub's official images, also on a mirror.
const DOCKER_HUB_NAMES: [&str; 8] = [
    "library",
    "docker.io",
    "index.docker.io",
    "registry-1.docker.io",
    "registry.hub.docker.com",
    "mirror.gcr.io",
    "dockerhub",
    "docker-hub",
];

/// The registry namespaces of the Valkey project: `valkey` on Docker Hub and ECR Public, `valkey-io` on GHCR.
/// Source: valkey-io/valkey-container, issue 17; valkey-io/valkey-bundle, issue 16.
const VALKEY_FOLDERS: [&str; 2] = ["valkey", "valkey-io"];

/// The namespaces in which Docker Hub keeps its official images for a single architecture.
/// Source: docker-library/official-images, "Architectures other than amd64?".
const ARCHITECTURES: [&str; 10] =
    ["amd64", "arm32v5", "arm32v6", "arm32v7", "arm64v8", "i386", "mips64le", "ppc64le", "riscv64", "s390x"];

/// The tags without a version that have never named a release before 6.2, or that still move.
const CURRENT_TAGS: [&str; 4] = ["latest", "alpine", "bookworm", "trixie"];

/// The maximum number of path segments in an image name, which has at most 255 characters.
const MAX_SEGMENTS: usize = 128;

/// An image reference, split into registry host, path segments, name and tag.
struct ImageReference<'a> {
    host: Option<&'a str>,
    folders: Vec<&'a str>,
    name: &'a str,
    tag: Option<&'a str>,
}

/// The kind of publisher of an image, which decides whether the tag is the server's version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ImagePublisher {
    /// The image is the official one of Redis, Valkey or KeyDB, so its tag is the server's version.
    Official,
    /// The image is from a known third party, such as Bitnami, whose tags are the server's versions.
    Packager,
    /// The image is Redis Stack or the Valkey bundle, whose tags start with the server's major and minor version.
    Bundle,
    /// The image's publisher is unknown, so its tag is not trusted. An image built on `redis:7.2.4` may keep that tag,
    /// and may contain its own configuration.
    Private,
}

/// A minimal image whose start is known from its public definition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HardenedImage {
    DockerRedis,
    DockerValkey,
    Chainguard,
}

impl HardenedImage {
    pub(crate) fn identify(image: &str) -> Option<Self> {
        let may_match = image.contains("dhi.io/") || image.contains("chainguard/");
        if may_match { Self::from_reference(&parse_image_reference(image)) } else { None }
    }

    fn from_reference(image: &ImageReference) -> Option<Self> {
        match (image.folders.last().copied().or(image.host)?, image.name) {
            _ if image.tag.is_some_and(|tag| tag.contains("sentinel")) => None,
            ("dhi.io", "redis") => Some(Self::DockerRedis),
            ("dhi.io", "valkey") => Some(Self::DockerValkey),
            ("chainguard", "redis" | "valkey") => Some(Self::Chainguard),
            _ => None,
        }
    }
}

/// Returns true if the path of `image` shows a pull-through proxy of Docker Hub that drops the folder `library`.
pub(crate) fn is_behind_docker_hub_proxy(image: &str) -> bool {
    is_docker_hub_proxy(&parse_image_reference(image).folders)
}

fn is_docker_hub_proxy(folders: &[&str]) -> bool {
    const WORDS: [&str; 4] = ["-proxy", "-cache", "-mirror", "-remote"];
    let Some(last) = folders.last() else { return false };
    let mut upstreams = WORDS.iter().filter_map(|word| last.strip_suffix(word));
    // GitLab's dependency proxy serves only Docker Hub.
    folders.ends_with(&["dependency_proxy", "containers"]) || upstreams.any(|name| DOCKER_HUB_NAMES.contains(&name))
}

impl Server {
    /// Returns the product and version of the server in the image `image`, such as `redis:7.2.4`, as far as the name
    /// and tag show them.
    #[must_use]
    pub(crate) fn of_image(image: &str) -> Self {
        Self::from_image_as_if_table_listed_only(image, ReleaseSet::all())
    }

    /// Infers the server from an image's name and tag, as if `versions.txt` listed only the releases `listed_releases`.
    pub(super) fn from_image_as_if_table_listed_only(image: &str, listed_releases: ReleaseSet) -> Self {
        let is_pinned = image.contains('@');
        let image = parse_image_reference(image);
        let Some((product, maker)) =
            identify_product_and_publisher(&image).filter(|(_, maker)| *maker != ImagePublisher::Private)
        else {
            let mut server = Self::unknown();
            server.releases = listed_releases;
            if image.folders.last() == Some(&"opstree") && image.name.starts_with("redis") {
                let official = format!("redis:{}", image.tag.unwrap_or("latest"));
                server.public_build =
                    Some(Box::new(Self::from_image_as_if_table_listed_only(&official, listed_releases)));
            }
            return server;
        };
        let product_releases = listed_releases.intersection(ReleaseSet::matching(|release| release.product == product));
        match (maker, image.tag.and_then(parse_tag_version)) {
            (_, None) => {
                let is_current = !is_pinned && image.tag.is_none_or(|tag| CURRENT_TAGS.contains(&tag));
                let mut server = Self::with_unknown_version(product_releases);
                server.may_drop_default_save_points = !is_current && product != Product::Valkey;
                server
            }
            (ImagePublisher::Bundle, Some(tag_version)) => {
                Self::from_tag_version(product_releases, product, TagVersion { patch: None, ..tag_version })
            }
            (ImagePublisher::Official, Some(tag_version)) if product == Product::Redis => {
                Self::from_tag_version(product_releases, product, tag_version)
                    .with_bundled_modules_loaded_by_entrypoint()
            }
            (_, Some(tag_version)) => Self::from_tag_version(product_releases, product, tag_version),
        }
    }
}

/// The result of checking whether an image contains at least a given release of Redis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MeetsMinimumVersion {
    Always,
    /// The image has a moving tag, such as `latest`, which can refer to releases both before and after the minimum
    /// version.
    ByMovingTag,
    /// The image's publisher is unknown, so the image meets the minimum version only if its tag really is the version
    /// of Redis.
    IfTagIsRedisVersion,
    /// The image is older than the required minimum version of Redis, or its version is unknown.
    Never,
}

/// Checks whether `image_reference` contains Redis `minimum` or a later release.
pub(crate) fn compare_image_with_minimum_redis(image_reference: &str, minimum: Version) -> MeetsMinimumVersion {
    let image = parse_image_reference(image_reference);
    let Some((Product::Redis, maker)) = identify_product_and_publisher(&image) else {
        return MeetsMinimumVersion::Never;
    };
    // These images are never new enough: Redis Stack ended with Redis 7.4, and Bitnami's archived images with Redis
    // 8.2. An image name with a placeholder has no known version.
    if maker == ImagePublisher::Bundle
        || image.folders.contains(&"bitnamilegacy")
        || has_placeholder(image_reference.as_bytes())
    {
        return MeetsMinimumVersion::Never;
    }
    // The tag's suffix is dropped, so a release candidate such as `8.4-rc1` counts as its release, 8.4.
    let numbers = image.tag.and_then(|tag| parse_tag_version(tag.split('-').next()?));
    let [major, ..] = minimum;
    match (maker, numbers.map(TagVersion::lowest_and_highest_version)) {
        (ImagePublisher::Private, Some([first, _])) if first >= minimum && first.starts_with(&[major]) => {
            MeetsMinimumVersion::IfTagIsRedisVersion
        }
        (ImagePublisher::Private, _) => MeetsMinimumVersion::Never,
        (_, Some([first, _])) if first >= minimum => MeetsMinimumVersion::Always,
        (_, Some([_, last])) if last < minimum => MeetsMinimumVersion::Never,
        _ => MeetsMinimumVersion::ByMovingTag,
    }
}

/// Returns true if `image` is an official image of Redis, Valkey or KeyDB, or a mirror that keeps its path. No other
/// image is certain to start as the official image does.
#[must_use]
pub(crate) fn is_official_image(image: &str) -> bool {
    identify_product_and_publisher(&parse_image_reference(image))
        .is_some_and(|(_, maker)| matches!(maker, ImagePublisher::Official | ImagePublisher::Bundle))
}

/// Returns the product and the version in the tag of `image`; `None` unless the publisher's tags are known to be the
/// server's versions.
pub(crate) fn parse_image_version_if_publisher_is_known(image: &str) -> Option<(Product, TagVersion)> {
    let image = parse_image_reference(image);
    let (product, maker) = identify_product_and_publisher(&image)?;
    let numbers = parse_tag_version(image.tag?)?;
    match maker {
        ImagePublisher::Official | ImagePublisher::Packager => Some((product, numbers)),
        ImagePublisher::Bundle => Some((product, TagVersion { patch: None, ..numbers })),
        ImagePublisher::Private => None,
    }
}

fn parse_image_reference(image: &str) -> ImageReference<'_> {
    let path = image.split('@').next().unwrap_or(image);
    let mut folders: Vec<&str> = path.rsplitn(MAX_SEGMENTS, '/').collect();
    folders.reverse();
    let last = folders.pop().unwrap_or_default();
    let (name, tag) = last.split_once(':').map_or((last, None), |(name, tag)| (name, Some(tag)));
    let host = folders.first().copied().filter(|folder| folder.contains(['.', ':']) || *folder == "localhost");
    folders.drain(..usize::from(host.is_some()));
    ImageReference { host, folders, name, tag }
}

fn identify_product_and_publisher(image: &ImageReference) -> Option<(Product, ImagePublisher)> {
    let product = match image.name {
        "redis" | "redis-sentinel" | "redis-cluster" | "redis-stack" | "redis-stack-server" => Product::Redis,
        "valkey" | "valkey-sentinel" | "valkey-cluster" | "valkey-bundle" => Product::Valkey,
        "keydb" => Product::KeyDb,
        _ => return None,
    };
    let is_in = |name: &str| image.folders.iter().any(|folder| folder.starts_with(name));
    let last_folder = image.folders.last().copied();
    let maker = if is_in("bitnami") || is_in("cloudpirates") || HardenedImage::from_reference(image).is_some() {
        ImagePublisher::Packager
    } else if image.name.starts_with("redis-stack") {
        if last_folder == Some("redis") { ImagePublisher::Bundle } else { ImagePublisher::Private }
    } else if image.name == "valkey-bundle" {
        if last_folder.is_some_and(|folder| VALKEY_FOLDERS.contains(&folder)) {
            ImagePublisher::Bundle
        } else {
            ImagePublisher::Private
        }
    } else if is_official_repository(image, last_folder) {
        ImagePublisher::Official
    } else {
        ImagePublisher::Private
    };
    Some((product, maker))
}

fn is_official_repository(image: &ImageReference, registry_namespace: Option<&str>) -> bool {
    let is_hub = image.host.is_none_or(|host| DOCKER_HUB_NAMES.contains(&host));
    match (image.name, registry_namespace) {
        ("redis" | "valkey", None) => is_hub,
        ("redis", Some(_)) if is_docker_hub_proxy(&image.folders) => true,
        ("redis", Some(folder)) => DOCKER_HUB_NAMES.contains(&folder) || (is_hub && ARCHITECTURES.contains(&folder)),
        ("valkey", Some(folder)) => VALKEY_FOLDERS.contains(&folder),
        ("keydb", Some("eqalpha")) => true,
        _ => false,
    }
}

/// Parses the version in a tag such as `7.2.4-alpine`, `v8.0` or `alpine_x86_64_v6.3.4`. Returns `None` for a release
/// candidate and for a tag without a version.
fn parse_tag_version(tag: &str) -> Option<TagVersion> {
    let tag = tag.rsplit_once("_v").map_or(tag, |(_, numbers)| numbers);
    let tag = tag.strip_prefix('v').unwrap_or(tag);
    let (numbers, suffix) = tag.split_once(['-', '_', '+']).unwrap_or((tag, ""));
    let is_candidate = suffix.starts_with("rc") || suffix.starts_with("m0") || suffix.starts_with("int");
    let mut parts = numbers.split('.');
    let major = parts.next()?.parse().ok()?;
    let mut number = || parts.next().map(str::parse).transpose();
    let (minor, patch) = (number().ok()?, number().ok()?);
    (!is_candidate && parts.next().is_none()).then_some(TagVersion { major, minor, patch })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn assert_server_name(image: &str, name: &str) {
        assert_eq!(Server::of_image(image).display_name(), name, "{image}");
    }

    #[test]
    fn infers_product_and_version_from_a_known_image() {
        assert_server_name("redis:7.0.15", "Redis 7.0.15");
        assert_server_name("redis:7.2-alpine3.20", "Redis 7.2");
        assert_server_name("docker.io/library/redis:8.2.1-bookworm@sha256:0a", "Redis 8.2.1");
        assert_server_name("mirror.corp:5000/proxy/library/redis:7.2", "Redis 7.2");
        assert_server_name("public.ecr.aws/docker/library/redis:7.4.1", "Redis 7.4.1");
        assert_server_name("mirror.corp/docker.io/redis:6.2.14", "Redis 6.2.14");
        assert_server_name("bitnami/redis:7.2.4-debian-12-r9", "Redis 7.2.4");
        assert_server_name("registry-1.docker.io/bitnamilegacy/redis-cluster:7.4.2-debian-12-r0", "Redis 7.4.2");
        assert_server_name("bitnami/valkey:8.0.1", "Valkey 8.0.1");
        assert_server_name("redis/redis-stack-server:7.2.0-v10", "Redis 7.2");
        assert_server_name("redis/redis-stack:6.2.6-v14", "Redis 6.2");
        assert_server_name("valkey/valkey:9-alpine", "Valkey 9");
        assert_server_name("ghcr.io/mirror/valkey/valkey:8.1.1", "Valkey 8.1.1");
        assert_server_name("ghcr.io/valkey-io/valkey:9.0.4-alpine", "Valkey 9.0.4");
        assert_server_name("public.ecr.aws/valkey/valkey:8.1.1", "Valkey 8.1.1");
        assert_server_name("mirror.gcr.io/redis:7.2.4", "Redis 7.2.4");
        assert_server_name("valkey/valkey-bundle:8.1.3", "Valkey 8.1");
        assert_server_name("arm64v8/redis:7.2.4", "Redis 7.2.4");
        assert_server_name("eqalpha/keydb:alpine_x86_64_v6.3.4", "KeyDB 6.3.4");
    }

    #[test]
    fn infers_no_version_from_an_unknown_name_or_tag() {
        for image in [
            "redis",
            "redis:latest",
            "redis:alpine",
            "redis@sha256:0a",
            "redis:8.0-rc1",
            "registry.corp/team/redis:7.2.4",
            "mine/base:7.0.15",
            "",
        ] {
            assert_server_name(image, "any version that is known");
        }
    }

    #[test]
    fn a_private_image_may_contain_its_own_configuration() {
        for image in [
            "registry.corp/team/redis:2024.3",
            "registry.corp/search/redis:5.1.0",
            "team/redis:1.4",
            "team/redis:prod",
            "ghcr.io/acme/redis:7.2.4",
            "registry.corp/redis:5.0.7-alpine",
            "123456789012.dkr.ecr.eu-west-1.amazonaws.com/redis:7.2.4",
            "localhost:5000/redis:7.2.4",
            "quay.io/opstree/redis:v7.0.12",
            "ghcr.io/acme/valkey:8.0.1",
            "team/redis-cache:7.2.4",
            "mine/base",
        ] {
            assert!(Server::of_image(image).may_bake_configuration(), "{image}");
        }
        for image in [
            "redis",
            "redis:7.2",
            "redis:5.0.14",
            "arm64v8/redis:7.2.4",
            "docker.io/redis:7",
            "mirror.corp/library/redis:7.2",
            "bitnami/redis",
            "valkey/valkey:8",
        ] {
            assert!(!Server::of_image(image).may_bake_configuration(), "{image}");
        }
    }
}
