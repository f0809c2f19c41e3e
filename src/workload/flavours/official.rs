//! Docker Hub's images `redis` and `valkey`, with or without arguments.
//!
//! Source: redis/docker-library-redis, valkey-io/valkey-container and valkey-io/valkey-bundle: `Dockerfile` and the
//! entrypoints.

use serde_json::Value;

use super::facts::FlavourFacts;
use super::variable::FlagsVariable;
use crate::kubernetes::{array_at, iter_strings_at, text_at};
use crate::redis::is_official_image;
use crate::shell::{ImageCommandBehaviour, PartialText, base_name};
use crate::workload::image::{image_name, parse_tag_version_numbers};
use crate::workload::role::Role;
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::ContainerProcess;

/// The flavour of Docker Hub's official `redis` and `valkey` images.
pub(crate) struct Official;

/// The variable that the entrypoint of Valkey's images appends after all other arguments, for any command.
const VALKEY_FLAGS: FlagsVariable = FlagsVariable::appended_last_with_word_splitting("VALKEY_EXTRA_FLAGS");

/// The command that Valkey's entrypoint runs if its arguments are options or a configuration file.
const SERVER_WITH_FLAGS: &str = r#"exec valkey-server "$@" $VALKEY_EXTRA_FLAGS"#;

/// The command that Valkey's entrypoint runs if its arguments begin with a program.
const COMMAND_WITH_FLAGS: &str = r#"exec "$@" $VALKEY_EXTRA_FLAGS"#;

/// The user id of `redis` in the official images.
const REDIS_USER: i64 = 999;

/// The entries of the root folder in Debian and Alpine images, plus `data`.
const ROOT_FOLDERS: [&str; 24] = [
    "bin",
    "boot",
    "data",
    "dev",
    "etc",
    "home",
    "lib",
    "lib32",
    "lib64",
    "libx32",
    "lost+found",
    "media",
    "mnt",
    "opt",
    "proc",
    "root",
    "run",
    "sbin",
    "srv",
    "sys",
    "tmp",
    "usr",
    "var",
    ".dockerenv",
];

impl FlavourFacts for Official {
    fn name(&self) -> &'static str {
        "official"
    }

    fn one_sentence_description(&self) -> &'static str {
        "An official image, with or without arguments."
    }

    fn matches_container(&self, container: &Value, process: &ContainerProcess) -> bool {
        let image = text_at(container, "/image");
        !process.is_scripted && !image.contains("bitnami") && self.default_role_of_image(image).is_some()
    }

    fn default_role_of_image(&self, image: &str) -> Option<Role> {
        matches!(image_name(image), "redis" | "valkey" | "valkey-bundle").then_some(Role::Server)
    }

    /// Returns `VALKEY_EXTRA_FLAGS` for an official Valkey image that reads it, unless a `command` or script bypasses
    /// the entrypoint. The official Redis image has no such variable.
    fn find_extra_flags_env_variable(&self, container: &Value, process: &ContainerProcess) -> Option<FlagsVariable> {
        let image = text_at(container, "/image");
        (image_reads_valkey_extra_flags(image) && !process.is_scripted && runs_image_entrypoint(container))
            .then_some(VALKEY_FLAGS)
    }

    /// Returns `VALKEY_EXTRA_FLAGS` if the container sets it for a Valkey image that is neither official nor Bitnami's.
    /// Such an image has its own entrypoint, which may ignore the variable.
    fn find_flags_variable_the_image_may_ignore(&self, start: &Startup) -> Option<&'static str> {
        let image = text_at(start.container, "/image");
        let is_foreign = is_valkey_image(image)
            && !image.contains("bitnami")
            && !is_official_redis_or_valkey_image(image)
            && crate::redis::HardenedImage::identify(image).is_none();
        let is_given = !start.process.is_scripted && start.environment.declares_variable(VALKEY_FLAGS.name);
        (is_foreign && is_given && runs_image_entrypoint(start.container)).then_some(VALKEY_FLAGS.name)
    }

    /// The Dockerfiles of the official images set `WORKDIR /data`.
    fn default_working_directory(&self, image: &str) -> Option<&'static str> {
        is_official_redis_or_valkey_image(image).then_some("/data")
    }

    /// The official images add only `/data` to the root folder, leave `/tmp` and `/usr/local/etc` empty, and contain
    /// few programs.
    fn image_lacks_path(&self, image: &str, path: &str) -> bool {
        if let Some(program) = path.strip_prefix("/usr/bin/") {
            return is_known_to_lack_bash_or_optional_tool(image, program);
        }
        let top = path.trim_start_matches('/').split('/').next().unwrap_or_default();
        let is_outside_root_folders = !top.is_empty() && !ROOT_FOLDERS.contains(&top);
        let is_empty = ["/tmp/", "/usr/local/etc/"].iter().any(|folder| path.starts_with(folder));
        is_official_redis_or_valkey_image(image) && (is_outside_root_folders || is_empty)
    }

    /// Since 2020 the official Dockerfiles set only `PATH` and build variables, such as `REDIS_VERSION` and
    /// `VALKEY_DOWNLOAD_URL`.
    fn image_lacks_variable(&self, image: &str, name: &str) -> bool {
        let is_of_build = name == "PATH" || ["_VERSION", "_URL", "_SHA"].iter().any(|end| name.ends_with(end));
        is_official_redis_or_valkey_image(image) && !is_of_build
    }

    /// The official entrypoint passes options and `.conf` files to the server, and runs any other arguments as a
    /// command.
    fn find_effect_of_image_provided_command(
        &self,
        container: &Value,
        name: &str,
        arguments: &[PartialText],
    ) -> Option<ImageCommandBehaviour> {
        let image = text_at(container, "/image");
        if let ("which", [program]) = (name, arguments)
            && program.as_known_str().is_some_and(|program| program == format!("{}-server", image_name(image)))
            && is_official_redis_or_valkey_image(image)
        {
            return Some(ImageCommandBehaviour::Prints(
                format!("/usr/local/bin/{}-server\n", image_name(image)).into(),
            ));
        }
        if !is_docker_entrypoint_script(name) {
            return None;
        }
        let is_for_server = arguments.first().is_some_and(|first| {
            first.known_prefix().starts_with('-') || first.as_known_str().is_some_and(|word| word.ends_with(".conf"))
        });
        let known = if is_for_server {
            ImageCommandBehaviour::RunsServer("redis-server")
        } else {
            ImageCommandBehaviour::RunsArguments(1)
        };
        if !image_reads_valkey_extra_flags(image) {
            return Some(known);
        }
        let script = if is_for_server { SERVER_WITH_FLAGS } else { COMMAND_WITH_FLAGS };
        Some(ImageCommandBehaviour::RunsScript(script, Box::new(known)))
    }

    fn entrypoint_passes_options_to_server(&self, image: &str) -> bool {
        is_official_redis_or_valkey_image(image)
    }

    /// Returns the id of the user `redis` if the entrypoint of Redis 8 or later switches to that user. That entrypoint
    /// changes a folder's owner only if the folder contains just data files, and so skips a new ext4 volume, which
    /// contains `lost+found`.
    fn find_uid_if_entrypoint_skips_volume_chown(&self, start: &Startup) -> Option<i64> {
        let image = text_at(start.container, "/image");
        let drops_root = runs_image_entrypoint(start.container)
            && !start.process.is_scripted
            && !start.environment.declares_variable("SKIP_DROP_PRIVS")
            && has_capabilities_to_change_user(start.container);
        (is_official_redis_or_valkey_image(image) && is_redis_8_or_later(image) && drops_root).then_some(REDIS_USER)
    }
}

/// Returns true for `redis` 8 or later. A tag without a number, such as `latest`, means the newest release; a digest
/// without a version gives false.
fn is_redis_8_or_later(image: &str) -> bool {
    image_name(image) == "redis"
        && parse_tag_version_numbers(image).next().map_or(!image.contains('@'), |major| major >= 8)
}

/// Returns true if a container keeps `SETUID` and `SETGID`, which the entrypoint needs to change its user.
fn has_capabilities_to_change_user(container: &Value) -> bool {
    keeps_default_capability(container, "SETUID") && keeps_default_capability(container, "SETGID")
}

/// Returns true if a container keeps a default Linux capability: its security context does not drop it, or adds it
/// back.
pub(crate) fn keeps_default_capability(container: &Value, capability: &str) -> bool {
    !is_capability_or_all_listed_at(container, "/securityContext/capabilities/drop", capability)
        || is_capability_or_all_listed_at(container, "/securityContext/capabilities/add", capability)
}

fn is_capability_or_all_listed_at(container: &Value, pointer: &str, capability: &str) -> bool {
    let mut words = iter_strings_at(container, pointer);
    words.any(|word| {
        word.eq_ignore_ascii_case("ALL") || word.trim_start_matches("CAP_").eq_ignore_ascii_case(capability)
    })
}

/// Returns true if the image is known to set no `USER`, so that it starts as root.
pub(crate) fn image_starts_as_root(image: &str) -> bool {
    is_official_redis_or_valkey_image(image)
}

/// Returns true if the entrypoint, run as root, chowns `/data` and switches user without checking that it has the
/// capabilities.
pub(crate) fn entrypoint_drops_root_without_capability_check(container: &Value) -> bool {
    let image = text_at(container, "/image");
    let server = match image_name(image) {
        "redis" if parse_tag_version_numbers(image).next().is_some_and(|major| major < 8) => "redis-server",
        "valkey" => "valkey-server",
        _ => return false,
    };
    let mut words = iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args"));
    if !array_at(container, "/command").is_empty()
        && !words.next().is_some_and(|program| is_docker_entrypoint_script(&program))
    {
        return false;
    }
    words.next().is_none_or(|first| first == server || first.starts_with('-') || first.ends_with(".conf"))
}

/// Returns true if an official Redis, Valkey, Alpine or `BusyBox` image is known to lack `program`.
fn is_known_to_lack_bash_or_optional_tool(image: &str, program: &str) -> bool {
    let is_small = ["", "library/", "docker.io/", "docker.io/library/"].iter().any(|folder| {
        let name = image.strip_prefix(folder).and_then(|rest| rest.split([':', '@']).next());
        matches!(name, Some("alpine" | "busybox"))
    });
    let is_alpine = is_small || (is_official_redis_or_valkey_image(image) && image.contains("alpine"));
    match program {
        "bash" => is_alpine,
        "envsubst" | "gawk" | "sudo" => is_alpine || is_official_redis_or_valkey_image(image),
        _ => false,
    }
}

/// Returns true for Docker Hub's official Redis and Valkey images, or a mirror that keeps their path. Any other image
/// may have different contents.
fn is_official_redis_or_valkey_image(image: &str) -> bool {
    matches!(image_name(image), "redis" | "valkey" | "valkey-bundle") && is_official_image(image)
}

fn is_valkey_image(image: &str) -> bool {
    matches!(image_name(image), "valkey" | "valkey-bundle")
}

/// Returns true if the image's entrypoint is known to append `VALKEY_EXTRA_FLAGS` to the command line.
fn image_reads_valkey_extra_flags(image: &str) -> bool {
    is_valkey_image(image) && is_official_redis_or_valkey_image(image) && version_supports_valkey_extra_flags(image)
}

/// Returns true if this Valkey version's entrypoint appends `VALKEY_EXTRA_FLAGS`, which was added in 7.2.7 and 8.0.1.
/// Source: valkey-io/valkey-container, pull request 41.
fn version_supports_valkey_extra_flags(image: &str) -> bool {
    let numbers: Vec<u16> = parse_tag_version_numbers(image).collect();
    !matches!(numbers.as_slice(), [7, 2, 0..=6, ..] | [8, 0, 0, ..])
}

/// Returns true if the image's entrypoint runs: the container has no `command`, or its `command` names the entrypoint.
fn runs_image_entrypoint(container: &Value) -> bool {
    array_at(container, "/command").is_empty()
        || iter_strings_at(container, "/command").any(|word| is_docker_entrypoint_script(&word))
}

fn is_docker_entrypoint_script(path: &str) -> bool {
    matches!(base_name(path), "docker-entrypoint.sh" | "bundle-docker-entrypoint.sh")
}

#[cfg(test)]
mod tests {
    use crate::workload::flavours::official::{is_official_redis_or_valkey_image, version_supports_valkey_extra_flags};

    #[test]
    fn recognises_official_images_and_their_mirrors() {
        for image in [
            "redis",
            "redis:7.4",
            "docker.io/library/redis@sha256:0",
            "mirror.example/library/redis:7",
            "valkey/valkey:8",
            "valkey/valkey-bundle:8.1",
            "arm64v8/redis:7",
            "ghcr.io/valkey-io/valkey:9.0.4-alpine",
            "ghcr.io/valkey-io/valkey-bundle:9",
            "public.ecr.aws/valkey/valkey:8",
            "mirror.gcr.io/redis:7",
        ] {
            assert!(is_official_redis_or_valkey_image(image), "{image}");
        }
        for image in ["bitnami/redis", "mirror.example/redis:7", "redis-stack", "eqalpha/keydb", ""] {
            assert!(!is_official_redis_or_valkey_image(image), "{image}");
        }
    }

    #[test]
    fn early_valkey_images_do_not_append_extra_flags() {
        for (tag, appends) in [
            ("7.2.6", false),
            ("8.0.0-alpine", false),
            ("7.2.7", true),
            ("8.0.1", true),
            ("8.0", true),
            ("latest", true),
        ] {
            assert_eq!(version_supports_valkey_extra_flags(&format!("valkey/valkey:{tag}")), appends, "{tag}");
        }
    }
}
