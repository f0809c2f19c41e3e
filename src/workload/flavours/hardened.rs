//! Docker's hardened images and Chainguard's. None of them sets maxmemory.
//!
//! Source: docker-hardened-images/catalog, `image/redis` and `image/valkey`; chainguard-images/images, `images/redis` and
//! `images/valkey`.

use crate::kubernetes::{iter_strings_at, text_at};
use crate::redis::HardenedImage;
use crate::shell::{base_name, is_server_or_sentinel_program_name};
use crate::workload::image::{parse_tag_version_numbers, split_repository_and_tag};
use crate::workload::start::Startup;

const CONFIG_FILE: &str = "/etc/redis/redis.conf";
const DROP_IN_FOLDER: &str = "/etc/redis/conf.d";

/// The reason why a hardened image can't run a container's `command` or `args`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WrongStart {
    /// `args` begin with an option or a file, and the entrypoint expects a program.
    ProgramMissing,
    /// `args` begin with a program, and the entrypoint is the server itself.
    ProgramRepeated,
    /// The program is a shell or a script, and the image has no shell.
    NoShell,
}

/// Returns the command that `args` must repeat. Chainguard's entrypoint is the server itself, so it has none.
pub(super) fn find_image_default_command(image: &str) -> Option<&'static [&'static str]> {
    match HardenedImage::identify(image)? {
        // Builds before April 2026 include that folder only on their command line, and refuse other Pods without it.
        HardenedImage::DockerRedis => Some(&["redis-server", CONFIG_FILE, "--include", "/etc/redis/conf.d/*.conf"]),
        HardenedImage::DockerValkey => Some(&["valkey-server"]),
        HardenedImage::Chainguard => None,
    }
}

/// Returns the default command of Docker's Redis without `--include`, if that option would change the user's settings.
pub(super) fn find_command_for_mounted_config(start: &Startup) -> Option<&'static [&'static str]> {
    let image = text_at(start.container, "/image");
    if HardenedImage::identify(image) != Some(HardenedImage::DockerRedis) {
        return None;
    }
    // The image's `bind` would override that of the user's file.
    let has_own_file = start.mounts.find_mount_index_json_and_relative_path(CONFIG_FILE).is_some();
    // The user's drop-in would be read twice, which a `user` or `rename-command` line does not survive. No build of 8.8
    // or later needs the option.
    let has_own_drop_in =
        start.mounts.has_mount_at_or_below(DROP_IN_FOLDER) && parse_tag_version_numbers(image).ge([8, 8]);
    (has_own_file || has_own_drop_in).then_some(&["redis-server", CONFIG_FILE])
}

/// Returns the file that the entrypoint puts before `args` that begin with an option. Only the `-compat` tags of Docker's
/// Redis start with such `args`, so the tag does not matter.
pub(crate) fn find_config_file_put_before_options(start: &Startup) -> Option<&'static str> {
    let process = &start.process;
    let has_only_options =
        !process.has_command && !process.is_scripted && process.argv.first().is_some_and(|word| word.starts_with('-'));
    let is_docker_redis =
        || HardenedImage::identify(text_at(start.container, "/image")) == Some(HardenedImage::DockerRedis);
    (has_only_options && is_docker_redis()).then_some(CONFIG_FILE)
}

/// Returns the reason why the container exits before a server runs; `None` unless the image and its tag prove that.
pub(crate) fn find_wrong_start(start: &Startup) -> Option<WrongStart> {
    let image = text_at(start.container, "/image");
    let hardened = HardenedImage::identify(image)?;
    let has_command = start.process.has_command;
    let first = iter_strings_at(start.container, if has_command { "/command" } else { "/args" }).next()?;
    let is_shell = matches!(base_name(&first), "sh" | "bash");
    match hardened {
        HardenedImage::Chainguard => {
            let is_program = is_shell || is_server_or_sentinel_program_name(base_name(&first));
            (is_program && !has_command && !first.starts_with('-')).then_some(WrongStart::ProgramRepeated)
        }
        HardenedImage::DockerRedis if !has_command && (first.starts_with('-') || first.ends_with(".conf")) => {
            has_version_and_only_variants(image, &["dev"]).then_some(WrongStart::ProgramMissing)
        }
        HardenedImage::DockerRedis => {
            let may_be_mounted = start.mounts.may_supply_program(&first)
                || (!is_shell && start.mounts.may_supply_program("/bin/sh"))
                || start.environment.declares_variable("PATH");
            let needs_shell = is_shell || base_name(&first) == "docker-entrypoint.sh";
            (needs_shell && !may_be_mounted && has_version_and_only_variants(image, &[])).then_some(WrongStart::NoShell)
        }
        HardenedImage::DockerValkey => None,
    }
}

/// Returns true if the tag names a version, and nothing else but a distribution, `fips` or one of `variants`. A digest or
/// a company's own tag may stand for any variant.
fn has_version_and_only_variants(image: &str, variants: &[&str]) -> bool {
    let parts = split_repository_and_tag(image).1.unwrap_or_default().split(['-', '.']);
    let mut words = parts.map(|part| part.trim_end_matches(|letter: char| letter.is_ascii_digit()));
    parse_tag_version_numbers(image).next().is_some_and(|major| (5..100).contains(&major))
        && words.all(|word| ["", "debian", "alpine", "fips"].contains(&word) || variants.contains(&word))
}

/// Returns the directives that rules read in a file of the image.
pub(super) fn find_directives(image: &str, path: &str) -> Option<&'static str> {
    match (HardenedImage::identify(image)?, path) {
        (HardenedImage::DockerRedis, CONFIG_FILE) => Some("bind 127.0.0.1 -::1\ninclude /etc/redis/conf.d/*.conf\n"),
        (HardenedImage::DockerRedis, "/etc/redis/conf.d/docker.conf") => Some("daemonize no\nbind 0.0.0.0 -::1\n"),
        _ => None,
    }
}
