//! The images of Software Collections, which Red Hat and Fedora publish too: `sclorg/redis-7-c9s`, `rhel9/redis-7`.
//!
//! The start script passes the server a configuration file, followed by the script's arguments. The file comes from the
//! distribution's package and not from the image's sources, so it is unknown unless the manifest mounts a replacement.
//!
//! Source: sclorg/redis-container and sclorg/valkey-container: the Dockerfiles, `run-redis` and `run-valkey`.

use crate::shell::{ImageCommandBehaviour, base_name};
use crate::workload::image::image_name;
use crate::workload::start::Startup;

/// The start scripts that sclorg's images run as their default command.
pub(super) const START_SCRIPTS: [&str; 2] = ["run-redis", "run-valkey"];

/// Returns the default command of a sclorg image; `None` for any other image.
pub(super) fn find_image_default_command(image: &str) -> Option<&'static [&'static str]> {
    if !is_sclorg_image(image) {
        return None;
    }
    Some(if is_valkey_image(image) { &["run-valkey"] } else { &["run-redis"] })
}

/// Returns true for a sclorg image, which is recognised by the Linux distribution in its name or its repository path.
pub(super) fn is_sclorg_image(image: &str) -> bool {
    let mut words = image_name(image).split('-');
    if !matches!(words.next(), Some("redis" | "valkey")) {
        return false;
    }
    let folder = image.rsplit('/').nth(1).unwrap_or_default();
    match (words.next(), words.next(), words.next()) {
        // OpenShift's image streams are called just `openshift/redis` or `openshift/valkey`.
        (None, _, _) => folder == "openshift",
        (Some(version), None, _) => is_nonempty_and_all_digits(version) && is_linux_distribution_name(folder),
        (Some(version), Some(distribution), None) => {
            is_nonempty_and_all_digits(version) && is_linux_distribution_name(distribution)
        }
        _ => false,
    }
}

/// Returns how the shell interpreter simulates a command of a sclorg image: the entrypoint runs its arguments, and a
/// start script starts the server. Returns `None` for any other command or image.
pub(super) fn find_behaviour_of_entrypoint_or_start_script(
    image: &str,
    command_name: &str,
) -> Option<ImageCommandBehaviour> {
    let known = match base_name(command_name) {
        "container-entrypoint" => ImageCommandBehaviour::RunsArguments(1),
        script if START_SCRIPTS.contains(&script) => ImageCommandBehaviour::StartsServer,
        _ => return None,
    };
    is_sclorg_image(image).then_some(known)
}

/// Returns the path of the configuration file that sclorg's start script passes to the server.
pub(super) fn find_config_file_path(start: &Startup, image: &str) -> String {
    const BEFORE_9: [&str; 7] = ["rhel7", "rhel8", "centos7", "centos8", "c8s", "-el7", "-el8"];
    let variable = if is_valkey_image(image) { "VALKEY_CONF" } else { "REDIS_CONF" };
    let file = match start.environment.get_value_if_declared_and_fully_known(variable) {
        Some(file) => file,
        None if is_valkey_image(image) => "/etc/valkey/valkey.conf",
        None if BEFORE_9.iter().any(|name| image.contains(name)) => "/etc/redis.conf",
        None => "/etc/redis/redis.conf",
    };
    file.to_owned()
}

fn is_valkey_image(image: &str) -> bool {
    image_name(image).starts_with("valkey")
}

/// Returns true for the name of a distribution such as `rhel9`, `centos7`, `c10s` or `fedora`.
fn is_linux_distribution_name(word: &str) -> bool {
    let stream = word.strip_prefix('c').and_then(|rest| rest.strip_suffix('s'));
    let versions = [word.strip_prefix("rhel"), word.strip_prefix("centos"), stream];
    word == "fedora" || versions.into_iter().flatten().any(is_nonempty_and_all_digits)
}

fn is_nonempty_and_all_digits(word: &str) -> bool {
    !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit())
}
