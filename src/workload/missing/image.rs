//! The files and programs that Docker Hub's own images and the hardened ones are known to lack.
//!
//! Source: the Dockerfiles of redis/docker-library-redis and valkey-io/valkey-container. They install into `/usr/local`
//! of a slim Debian or of Alpine, and create none of the folders that a distribution's package would. The hardened
//! images have the sources of `flavours/hardened.rs`.

use crate::redis::{HardenedImage, is_official_image};
use crate::shell::base_name;
use crate::workload::flavours::AllFlavours;
use crate::workload::image::{image_name, parse_tag_version_numbers, split_repository_and_tag};
use crate::workload::start::images::ImageKnowledge as _;

/// The non-numeric parts of official image tags, such as `alpine` in `7.4-alpine`. A tag with any other part may belong
/// to a local build.
const OFFICIAL_TAG_PARTS: [&str; 8] = ["", "latest", "alpine", "stretch", "buster", "bullseye", "bookworm", "trixie"];
/// Path prefixes that the official images lack, and that configurations copied from a host or another image use.
const ABSENT_PATH_PREFIXES: [&str; 19] = [
    "/data/",
    "/etc/certs",
    "/etc/config/",
    "/etc/redis",
    "/etc/sentinel",
    "/etc/tls",
    "/etc/valkey",
    "/mnt/",
    "/opt/",
    "/run/redis",
    "/srv/",
    "/usr/bin/redis-",
    "/usr/bin/valkey-",
    "/usr/lib/redis",
    "/var/lib/redis",
    "/var/lib/valkey",
    "/var/log/redis",
    "/var/log/valkey",
    "/var/run/redis",
];

/// Returns true for the images `redis` and `valkey/valkey` with an official tag.
pub(super) fn is_official_server_image_with_official_tag(image: &str) -> bool {
    let tag_parts = split_repository_and_tag(image).1.unwrap_or_default().split(['-', '.']);
    let mut tag_parts = tag_parts.map(|tag_part| tag_part.trim_end_matches(|letter: char| letter.is_ascii_digit()));
    matches!(image_name(image), "redis" | "valkey")
        && is_official_image(image)
        && tag_parts.all(|tag_part| OFFICIAL_TAG_PARTS.contains(&tag_part))
}

/// Returns true for Docker Hub's `busybox` and `alpine`, which init containers often run.
pub(crate) fn is_busybox_or_alpine_image(image: &str) -> bool {
    let repository = split_repository_and_tag(image).0;
    let name = repository.rsplit_once("library/").map_or(repository.trim_start_matches("docker.io/"), |(_, name)| name);
    matches!(name, "busybox" | "alpine")
}

pub(super) fn image_lacks_path(image: &str, path: &str) -> bool {
    if let Some(hardened) = HardenedImage::identify(image) {
        let absent: &[&str] = match hardened {
            HardenedImage::DockerValkey => &["/usr/local/etc/", "/etc/valkey/", "/etc/redis/"],
            HardenedImage::DockerRedis | HardenedImage::Chainguard => &["/usr/local/etc/"],
        };
        return absent.iter().any(|prefix| path.starts_with(prefix));
    }
    if !is_official_server_image_with_official_tag(image) {
        return false;
    }
    if path.starts_with("/usr/local/lib/redis/") {
        // The official image has had modules in `/usr/local/lib/redis/` only since Redis 8, and Valkey's has none
        // there.
        return image_name(image) == "valkey" || parse_tag_version_numbers(image).next().is_some_and(|major| major < 8);
    }
    AllFlavours.is_image_known_to_lack_path(image, path)
        || ABSENT_PATH_PREFIXES.iter().any(|prefix| path.starts_with(prefix))
}

/// Returns true if no folder of the image has a program of this name.
pub(super) fn image_lacks_program(image: &str, program: &str) -> bool {
    let name = base_name(program);
    if is_busybox_or_alpine_image(image) {
        return matches!(name, "bash" | "curl" | "redis-cli" | "valkey-cli");
    }
    let is_alpine = split_repository_and_tag(image).1.is_some_and(|tag| tag.contains("alpine"));
    is_official_server_image_with_official_tag(image)
        && match name {
            "bash" => is_alpine,
            "curl" | "envsubst" | "keydb-server" | "keydb-cli" | "redis-stack-server" => true,
            // Valkey's image has `redis-*` symlinks, but Redis' image has no `valkey-*` programs.
            "valkey-server" | "valkey-sentinel" | "valkey-cli" => image_name(image) == "redis",
            _ => false,
        }
}
