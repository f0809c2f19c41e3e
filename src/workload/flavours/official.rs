//! Docker Hub's images `redis` and `valkey`, with or without arguments.
//!
//! Source: redis/docker-library-redis, valkey-io/valkey-container and valkey-io/valkey-bundle: `Dockerfile` and the
//! entrypoints.

use serde_json::Value;

use super::facts::FlavourFacts;
use super::variable::FlagsVariable;
use crate::kubernetes::{list, said, text};
use crate::redis::is_official_image;
use crate::shell::{Known, Text, base_name};
use crate::workload::image::{image_name, tag_numbers};
use crate::workload::role::Role;
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::Process;

/// The flavour.
pub(crate) struct Official;

/// What the entrypoint of Valkey's images puts behind all other words, whatever it is given.
const VALKEY_FLAGS: FlagsVariable = FlagsVariable::split_by_shell("VALKEY_EXTRA_FLAGS");

/// What the entrypoint of Valkey's images does with options or a file.
const SERVER_WITH_FLAGS: &str = r#"exec valkey-server "$@" $VALKEY_EXTRA_FLAGS"#;

/// What it does with a command.
const COMMAND_WITH_FLAGS: &str = r#"exec "$@" $VALKEY_EXTRA_FLAGS"#;

/// The number of the user `redis`.
const REDIS_USER: i64 = 999;

/// What the root folders of Debian and Alpine hold, and `data`.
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

    fn summary(&self) -> &'static str {
        "An official image, with or without arguments."
    }

    fn is_it(&self, container: &Value, process: &Process) -> bool {
        let image = text(container, "/image");
        !process.scripted && !image.contains("bitnami") && self.role_of_image(image).is_some()
    }

    fn role_of_image(&self, image: &str) -> Option<Role> {
        matches!(image_name(image), "redis" | "valkey" | "valkey-bundle").then_some(Role::Server)
    }

    /// Only Valkey's entrypoint has one, which a `command` passes by.
    fn flags_variable(&self, container: &Value, process: &Process) -> Option<FlagsVariable> {
        let image = text(container, "/image");
        (reads_flags(image) && !process.scripted && runs_entrypoint(container)).then_some(VALKEY_FLAGS)
    }

    /// Images of other makers have entrypoints of their own.
    fn doubtful_flags_variable(&self, start: &Startup) -> Option<&'static str> {
        let image = text(start.container, "/image");
        let is_foreign = is_valkey(image) && !image.contains("bitnami") && !is_official(image);
        let is_given = !start.process.scripted && start.environment.contains_key(VALKEY_FLAGS.name);
        (is_foreign && is_given && runs_entrypoint(start.container)).then_some(VALKEY_FLAGS.name)
    }

    /// Their Dockerfiles say `WORKDIR /data`.
    fn working_directory(&self, image: &str) -> Option<&'static str> {
        is_official(image).then_some("/data")
    }

    /// Of their own they have but `/data` in the root folder, nothing in `/tmp` and `/usr/local/etc`, and few programs.
    fn lacks(&self, image: &str, path: &str) -> bool {
        if let Some(program) = path.strip_prefix("/usr/bin/") {
            return lacks_program(image, program);
        }
        let top = path.trim_start_matches('/').split('/').next().unwrap_or_default();
        let is_beside = !top.is_empty() && !ROOT_FOLDERS.contains(&top);
        let is_empty = ["/tmp/", "/usr/local/etc/"].iter().any(|folder| path.starts_with(folder));
        is_official(image) && (is_beside || is_empty)
    }

    /// Since 2020 their Dockerfiles set only `PATH` and what was installed, such as `REDIS_VERSION` and `VALKEY_DOWNLOAD_URL`.
    fn lacks_variable(&self, image: &str, name: &str) -> bool {
        let is_of_build = name == "PATH" || ["_VERSION", "_URL", "_SHA"].iter().any(|end| name.ends_with(end));
        is_official(image) && !is_of_build
    }

    /// The entrypoint gives options and files to the server, and runs anything else.
    fn known_command(&self, container: &Value, name: &str, arguments: &[Text]) -> Option<Known> {
        let image = text(container, "/image");
        if let ("which", [program]) = (name, arguments)
            && program.known().is_some_and(|program| program == format!("{}-server", image_name(image)))
            && is_official(image)
        {
            return Some(Known::Prints(format!("/usr/local/bin/{}-server\n", image_name(image)).into()));
        }
        if !is_entrypoint(name) {
            return None;
        }
        let is_for_server = arguments.first().is_some_and(|first| {
            first.known_start().starts_with('-') || first.known().is_some_and(|word| word.ends_with(".conf"))
        });
        let known = if is_for_server { Known::RunsServer("redis-server") } else { Known::Runs(1) };
        if !reads_flags(image) {
            return Some(known);
        }
        let script = if is_for_server { SERVER_WITH_FLAGS } else { COMMAND_WITH_FLAGS };
        Some(Known::RunsScript(script, Box::new(known)))
    }

    fn takes_arguments(&self, image: &str) -> bool {
        is_official(image)
    }

    /// Since Redis 8 the entrypoint takes over only a folder that holds nothing but data files, and a new ext4 volume holds
    /// `lost+found`. It becomes the user `redis` all the same.
    fn user_without_volume(&self, start: &Startup) -> Option<i64> {
        let image = text(start.container, "/image");
        let drops_root = runs_entrypoint(start.container)
            && !start.process.scripted
            && !start.environment.contains_key("SKIP_DROP_PRIVS")
            && may_change_user(start.container);
        (is_official(image) && is_redis_8_or_later(image) && drops_root).then_some(REDIS_USER)
    }
}

/// A tag without a number, such as `latest` or `alpine`, is the newest release. A digest alone does not say.
fn is_redis_8_or_later(image: &str) -> bool {
    image_name(image) == "redis" && tag_numbers(image).next().map_or(!image.contains('@'), |major| major >= 8)
}

/// Whether a container keeps the capabilities that changing its user takes.
fn may_change_user(container: &Value) -> bool {
    keeps_capability(container, "SETUID") && keeps_capability(container, "SETGID")
}

/// Returns true if a container keeps one of the capabilities that it has by default.
pub(crate) fn keeps_capability(container: &Value, name: &str) -> bool {
    !lists_capability(container, "/securityContext/capabilities/drop", name)
        || lists_capability(container, "/securityContext/capabilities/add", name)
}

fn lists_capability(container: &Value, pointer: &str, name: &str) -> bool {
    let mut words = said(container, pointer);
    words.any(|word| word.eq_ignore_ascii_case("ALL") || word.trim_start_matches("CAP_").eq_ignore_ascii_case(name))
}

/// Returns true if an image is known to name no user.
pub(crate) fn starts_as_root(image: &str) -> bool {
    is_official(image)
}

/// Returns true if the entrypoint, run as root, takes over `/data` and changes its user without testing whether it may.
pub(crate) fn changes_user_blindly(container: &Value) -> bool {
    let image = text(container, "/image");
    let server = match image_name(image) {
        "redis" if tag_numbers(image).next().is_some_and(|major| major < 8) => "redis-server",
        "valkey" => "valkey-server",
        _ => return false,
    };
    let mut words = said(container, "/command").chain(said(container, "/args"));
    if !list(container, "/command").is_empty() && !words.next().is_some_and(|program| is_entrypoint(&program)) {
        return false;
    }
    words.next().is_none_or(|first| first == server || first.starts_with('-') || first.ends_with(".conf"))
}

/// Whether an image of Docker Hub's own lacks a program: those of servers, and the small ones that init containers run.
fn lacks_program(image: &str, program: &str) -> bool {
    let is_small = ["", "library/", "docker.io/", "docker.io/library/"].iter().any(|folder| {
        let name = image.strip_prefix(folder).and_then(|rest| rest.split([':', '@']).next());
        matches!(name, Some("alpine" | "busybox"))
    });
    let is_alpine = is_small || (is_official(image) && image.contains("alpine"));
    match program {
        "bash" => is_alpine,
        "envsubst" | "gawk" | "sudo" => is_alpine || is_official(image),
        _ => false,
    }
}

/// Docker Hub's own, or a mirror that keeps its path: nothing else is certain to be what Docker Hub has.
fn is_official(image: &str) -> bool {
    matches!(image_name(image), "redis" | "valkey" | "valkey-bundle") && is_official_image(image)
}

fn is_valkey(image: &str) -> bool {
    matches!(image_name(image), "valkey" | "valkey-bundle")
}

/// Whether the image's entrypoint is known to append the variable.
fn reads_flags(image: &str) -> bool {
    is_valkey(image) && is_official(image) && appends_flags(image)
}

/// Whether the entrypoint of this version appends the variable: that came with 7.2.7 and 8.0.1.
/// Source: valkey-io/valkey-container, pull request 41.
fn appends_flags(image: &str) -> bool {
    let numbers: Vec<u16> = tag_numbers(image).collect();
    !matches!(numbers.as_slice(), [7, 2, 0..=6, ..] | [8, 0, 0, ..])
}

/// Whether the image's entrypoint runs: a `command` replaces it, unless that names it.
fn runs_entrypoint(container: &Value) -> bool {
    list(container, "/command").is_empty() || said(container, "/command").any(|word| is_entrypoint(&word))
}

fn is_entrypoint(path: &str) -> bool {
    matches!(base_name(path), "docker-entrypoint.sh" | "bundle-docker-entrypoint.sh")
}

#[cfg(test)]
mod tests {
    use crate::workload::flavours::official::{appends_flags, is_official};

    #[test]
    fn only_some_images_are_known_to_be_docker_hubs() {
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
            assert!(is_official(image), "{image}");
        }
        for image in ["bitnami/redis", "mirror.example/redis:7", "redis-stack", "eqalpha/keydb", ""] {
            assert!(!is_official(image), "{image}");
        }
    }

    #[test]
    fn the_first_images_of_valkey_append_no_flags() {
        for (tag, appends) in [
            ("7.2.6", false),
            ("8.0.0-alpine", false),
            ("7.2.7", true),
            ("8.0.1", true),
            ("8.0", true),
            ("latest", true),
        ] {
            assert_eq!(appends_flags(&format!("valkey/valkey:{tag}")), appends, "{tag}");
        }
    }
}
