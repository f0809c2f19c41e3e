//! Which server an image holds, by its name and tag: only names that are known to be their makers' say so.

use super::refused::has_placeholder;
use super::server::{Numbers, Server};
use super::versions::{Product, Releases, Version};

/// Folders of Docker Hub's own images, in whose place a mirror may put its own.
const HUB: [&str; 8] = [
    "library",
    "docker.io",
    "index.docker.io",
    "registry-1.docker.io",
    "registry.hub.docker.com",
    "mirror.gcr.io",
    "dockerhub",
    "docker-hub",
];

/// The folders of Valkey's makers: `valkey` on Docker Hub and ECR Public, `valkey-io` on GHCR.
/// Source: valkey-io/valkey-container, issue 17; valkey-io/valkey-bundle, issue 16.
const VALKEY_FOLDERS: [&str; 2] = ["valkey", "valkey-io"];

/// Folders in which Docker Hub keeps its own images for one architecture each.
/// Source: docker-library/official-images, "Architectures other than amd64?".
const ARCHITECTURES: [&str; 10] =
    ["amd64", "arm32v5", "arm32v6", "arm32v7", "arm64v8", "i386", "mips64le", "ppc64le", "riscv64", "s390x"];

/// The name of an image has 255 characters at most, and so no more segments than this.
const MAX_SEGMENTS: usize = 128;

/// An image's name taken apart.
struct Image<'a> {
    host: Option<&'a str>,
    folders: Vec<&'a str>,
    name: &'a str,
    tag: Option<&'a str>,
}

/// Who made an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Maker {
    /// The product's own, with its numbers.
    Official,
    /// Somebody who numbers as the product does.
    Packager,
    /// Redis Stack and Valkey's bundle: the first two numbers are the server's.
    Stack,
    /// Anybody: whoever builds upon `redis:7.2.4` gives his image that number too, and perhaps a configuration.
    Private,
}

impl Server {
    /// The server of an image, as a container names it.
    #[must_use]
    pub fn of_image(image: &str) -> Self {
        Self::of_image_among(image, Releases::all())
    }

    /// The same, if only the `known` releases had a table.
    pub(super) fn of_image_among(image: &str, known: Releases) -> Self {
        let image = read_image(image);
        let Some((product, maker)) = maker(&image).filter(|(_, maker)| *maker != Maker::Private) else {
            let mut server = Self::unknown();
            server.releases = known;
            return server;
        };
        let own = known.and(Releases::which(|release| release.product == product));
        match (maker, image.tag.and_then(read_numbers)) {
            (_, None) => Self::of_product(own),
            (Maker::Stack, Some(numbers)) => Self::of_version(own, product, Numbers { patch: None, ..numbers }),
            (Maker::Official, Some(numbers)) if product == Product::Redis => {
                Self::of_version(own, product, numbers).with_bundled_modules()
            }
            (_, Some(numbers)) => Self::of_version(own, product, numbers),
        }
    }
}

/// Whether an image holds a given release or a later one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reaches {
    Always,
    /// Its tag can mean earlier and later releases.
    ByMovingTag,
    /// It is private, and its tag has the numbers of such a release.
    IfNumberedAlike,
    /// It does not, or nothing says so.
    Never,
}

/// Tells whether an image holds this release of Redis or a later one.
pub(crate) fn reaches_redis(name: &str, release: Version) -> Reaches {
    let image = read_image(name);
    let Some((Product::Redis, maker)) = maker(&image) else { return Reaches::Never };
    // Redis Stack ended with 7.4, and Bitnami's archive with 8.2.
    if maker == Maker::Stack || image.folders.contains(&"bitnamilegacy") || has_placeholder(name.as_bytes()) {
        return Reaches::Never;
    }
    // A release candidate counts as its release.
    let numbers = image.tag.and_then(|tag| read_numbers(tag.split('-').next()?));
    let [major, ..] = release;
    match (maker, numbers.map(Numbers::span)) {
        (Maker::Private, Some([first, _])) if first >= release && first.starts_with(&[major]) => {
            Reaches::IfNumberedAlike
        }
        (Maker::Private, _) => Reaches::Never,
        (_, Some([first, _])) if first >= release => Reaches::Always,
        (_, Some([_, last])) if last < release => Reaches::Never,
        _ => Reaches::ByMovingTag,
    }
}

/// Whether an image is the one that its product's own makers publish, or a mirror that keeps its path: nothing else is
/// certain to start as that does.
#[must_use]
pub fn is_official_image(image: &str) -> bool {
    maker(&read_image(image)).is_some_and(|(_, maker)| matches!(maker, Maker::Official | Maker::Stack))
}

/// Returns the product and the numbers of the tag, for images that are known to number as the product does.
pub(crate) fn release_of(image: &str) -> Option<(Product, Numbers)> {
    let image = read_image(image);
    let (product, maker) = maker(&image)?;
    let numbers = read_numbers(image.tag?)?;
    match maker {
        Maker::Official | Maker::Packager => Some((product, numbers)),
        Maker::Stack => Some((product, Numbers { patch: None, ..numbers })),
        Maker::Private => None,
    }
}

fn read_image(image: &str) -> Image<'_> {
    let path = image.split('@').next().unwrap_or(image);
    let mut folders: Vec<&str> = path.rsplitn(MAX_SEGMENTS, '/').collect();
    folders.reverse();
    let last = folders.pop().unwrap_or_default();
    let (name, tag) = last.split_once(':').map_or((last, None), |(name, tag)| (name, Some(tag)));
    let host = folders.first().copied().filter(|folder| folder.contains(['.', ':']) || *folder == "localhost");
    folders.drain(..usize::from(host.is_some()));
    Image { host, folders, name, tag }
}

fn maker(image: &Image) -> Option<(Product, Maker)> {
    let product = match image.name {
        "redis" | "redis-sentinel" | "redis-cluster" | "redis-stack" | "redis-stack-server" => Product::Redis,
        "valkey" | "valkey-sentinel" | "valkey-cluster" | "valkey-bundle" => Product::Valkey,
        "keydb" => Product::KeyDb,
        _ => return None,
    };
    let is_in = |name: &str| image.folders.iter().any(|folder| folder.starts_with(name));
    let last = image.folders.last().copied();
    let maker = if is_in("bitnami") || is_in("cloudpirates") {
        Maker::Packager
    } else if image.name.starts_with("redis-stack") {
        if last == Some("redis") { Maker::Stack } else { Maker::Private }
    } else if image.name == "valkey-bundle" {
        if last.is_some_and(|folder| VALKEY_FOLDERS.contains(&folder)) { Maker::Stack } else { Maker::Private }
    } else if is_official(image, last) {
        Maker::Official
    } else {
        Maker::Private
    };
    Some((product, maker))
}

fn is_official(image: &Image, last: Option<&str>) -> bool {
    let is_hub = image.host.is_none_or(|host| HUB.contains(&host));
    match (image.name, last) {
        ("redis" | "valkey", None) => is_hub,
        ("redis", Some(folder)) => HUB.contains(&folder) || (is_hub && ARCHITECTURES.contains(&folder)),
        ("valkey", Some(folder)) => VALKEY_FOLDERS.contains(&folder),
        ("keydb", Some("eqalpha")) => true,
        _ => false,
    }
}

/// The numbers at the start of a tag: `7.2.4-alpine`, `v8.0`, `alpine_x86_64_v6.3.4`; nothing for candidates of a
/// release and for what is no number.
fn read_numbers(tag: &str) -> Option<Numbers> {
    let tag = tag.rsplit_once("_v").map_or(tag, |(_, numbers)| numbers);
    let tag = tag.strip_prefix('v').unwrap_or(tag);
    let (numbers, suffix) = tag.split_once(['-', '_', '+']).unwrap_or((tag, ""));
    let is_candidate = suffix.starts_with("rc") || suffix.starts_with("m0") || suffix.starts_with("int");
    let mut parts = numbers.split('.');
    let major = parts.next()?.parse().ok()?;
    let mut number = || parts.next().map(str::parse).transpose();
    let (minor, patch) = (number().ok()?, number().ok()?);
    (!is_candidate && parts.next().is_none()).then_some(Numbers { major, minor, patch })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn is(image: &str, name: &str) {
        assert_eq!(Server::of_image(image).name(), name, "{image}");
    }

    #[test]
    fn a_known_name_says_product_and_version() {
        is("redis:7.0.15", "Redis 7.0.15");
        is("redis:7.2-alpine3.20", "Redis 7.2");
        is("docker.io/library/redis:8.2.1-bookworm@sha256:0a", "Redis 8.2.1");
        is("mirror.corp:5000/proxy/library/redis:7.2", "Redis 7.2");
        is("public.ecr.aws/docker/library/redis:7.4.1", "Redis 7.4.1");
        is("mirror.corp/docker.io/redis:6.2.14", "Redis 6.2.14");
        is("bitnami/redis:7.2.4-debian-12-r9", "Redis 7.2.4");
        is("registry-1.docker.io/bitnamilegacy/redis-cluster:7.4.2-debian-12-r0", "Redis 7.4.2");
        is("bitnami/valkey:8.0.1", "Valkey 8.0.1");
        is("redis/redis-stack-server:7.2.0-v10", "Redis 7.2");
        is("redis/redis-stack:6.2.6-v14", "Redis 6.2");
        is("valkey/valkey:9-alpine", "Valkey 9");
        is("ghcr.io/mirror/valkey/valkey:8.1.1", "Valkey 8.1.1");
        is("ghcr.io/valkey-io/valkey:9.0.4-alpine", "Valkey 9.0.4");
        is("public.ecr.aws/valkey/valkey:8.1.1", "Valkey 8.1.1");
        is("mirror.gcr.io/redis:7.2.4", "Redis 7.2.4");
        is("valkey/valkey-bundle:8.1.3", "Valkey 8.1");
        is("arm64v8/redis:7.2.4", "Redis 7.2.4");
        is("eqalpha/keydb:alpine_x86_64_v6.3.4", "KeyDB 6.3.4");
    }

    #[test]
    fn an_unknown_name_or_tag_says_nothing() {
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
            is(image, "any version that is known");
        }
    }

    #[test]
    fn an_image_of_anybody_may_hold_its_configuration() {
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
