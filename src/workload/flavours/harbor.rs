//! Harbor's images `redis-photon` and, since Harbor 2.16, `valkey-photon`.
//!
//! Source: goharbor/harbor, `make/photon/redis` (1.5 to 2.15) and `make/photon/valkey`: `Dockerfile` and `redis.conf`.

use crate::workload::image::image_name;

/// The configuration file that the default command of Harbor's images passes to the server.
pub(super) const CONFIG_FILE: &str = "/etc/redis.conf";

/// The directives in the image's redis.conf that rules read and that differ from the server's defaults. No version sets
/// maxmemory.
pub(super) const DIRECTIVES: &str = "dir /var/lib/redis\nprotected-mode no\n";

pub(super) const WORKING_DIRECTORY: &str = "/var/lib/redis";

/// Returns the default command of a Harbor image. Only Harbor uses these image names, so they are recognised in any
/// registry.
pub(super) fn find_image_default_command(image: &str) -> Option<&'static [&'static str]> {
    match image_name(image) {
        "redis-photon" => Some(&["redis-server", CONFIG_FILE]),
        "valkey-photon" => Some(&["valkey-server", CONFIG_FILE]),
        _ => None,
    }
}

pub(super) fn is_harbor_image(image: &str) -> bool {
    find_image_default_command(image).is_some()
}
