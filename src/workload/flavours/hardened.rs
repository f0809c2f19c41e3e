//! Docker's hardened images and Chainguard's. None of them sets maxmemory.
//!
//! Source: docker-hardened-images/catalog, `image/redis` and `image/valkey`; chainguard-images/images, `images/redis` and
//! `images/valkey`.

use crate::redis::HardenedImage;

const CONFIG_FILE: &str = "/etc/redis/redis.conf";

/// Returns the command that `args` must repeat. Chainguard's entrypoint is the server itself, so it has none.
pub(super) fn find_image_default_command(image: &str) -> Option<&'static [&'static str]> {
    match HardenedImage::identify(image)? {
        // Earlier builds include that folder only on their command line, and detach without it.
        HardenedImage::DockerRedis => Some(&["redis-server", CONFIG_FILE, "--include", "/etc/redis/conf.d/*.conf"]),
        HardenedImage::DockerValkey => Some(&["valkey-server"]),
        HardenedImage::Chainguard => None,
    }
}

/// Returns the directives that rules read in a file of the image.
pub(super) fn find_directives(image: &str, path: &str) -> Option<&'static str> {
    match (HardenedImage::identify(image)?, path) {
        (HardenedImage::DockerRedis, CONFIG_FILE) => Some("include /etc/redis/conf.d/*.conf\n"),
        (HardenedImage::DockerRedis, "/etc/redis/conf.d/docker.conf") => Some("daemonize no\n"),
        _ => None,
    }
}
