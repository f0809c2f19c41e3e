//! Proves that a path does not exist in a container.

use serde_json::Value;

use super::image::{image_lacks_path, is_official_server_image_with_official_tag};
use crate::kubernetes::{ConfigMapOrSecretKeys, array_at, text_at};
use crate::redis::has_placeholder;
use crate::shell::normalise_path;
use crate::workload::mount_paths::{clean_absolute_path, item_path, mount_path, path_below};
use crate::workload::start::Startup;
use crate::workload::start::pod_scripts::{list_name_and_text_of_called_scripts, read_command_and_args};
use crate::workload::start::way::StartCommand;

/// The reason why a container can't open or run a file that it needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum AbsenceReason {
    NotInImage,
    /// The volume with this name has no such file.
    NotInVolume(String),
    /// The mount's `subPath` names no file of this volume, so the kubelet mounts an empty folder.
    WrongSubPath(String),
    /// A whole command line, an option or shell syntax is written in place of a program name.
    NoProgramName,
    /// The ConfigMap's file is mounted without an executable mode.
    NotExecutable,
}

/// Returns the reason why an absolute path does not exist after the start scripts have run; `None` if it may exist.
pub(super) fn prove_path_absent(
    startup: &Startup,
    start_commands: &[StartCommand],
    path: &str,
) -> Option<AbsenceReason> {
    if !path.starts_with('/') || path.contains("..") || has_placeholder(path.as_bytes()) {
        return None;
    }
    let path = normalise_path(path);
    // The container runtime creates the working directory and the parent folders of each mount.
    let mounts = array_at(startup.container, "/volumeMounts");
    if mounts.iter().any(|mount| path_below(&path, &mount_path(mount)).is_some_and(|rest| !rest.is_empty()))
        || path_below(&path, &clean_absolute_path(text_at(startup.container, "/workingDir"))).is_some()
    {
        return None;
    }
    let image = text_at(startup.container, "/image");
    let Some((_, mount, rest)) = startup.mounts.find_mount_index_json_and_relative_path(&path) else {
        return (image_lacks_path(image, &path) && !may_startup_create_path(startup, start_commands, &path))
            .then_some(AbsenceReason::NotInImage);
    };
    let name = text_at(mount, "/name");
    if startup.pod.has_claim_template(name) {
        return None;
    }
    if startup.mounts.is_in_unshared_empty_dir(&path) {
        let is_empty = !rest.is_empty()
            && is_official_server_image_with_official_tag(image)
            && !may_startup_create_path(startup, start_commands, &path);
        return is_empty.then_some(AbsenceReason::NotInVolume(name.to_owned()));
    }
    let (_, path_in_volume) = startup.mounts.find_mount_and_path_in_volume(&path)?;
    if path_in_volume.is_empty()
        || has_placeholder(path_in_volume.as_bytes())
        || !config_map_or_secret_volume_lacks_file(startup, startup.pod.volume_by_name(name)?, &path_in_volume)
    {
        return None;
    }
    Some(if rest.is_empty() {
        AbsenceReason::WrongSubPath(name.to_owned())
    } else {
        AbsenceReason::NotInVolume(name.to_owned())
    })
}

/// Returns true if a start script or a `postStart` hook may have created `path`.
pub(super) fn may_startup_create_path(startup: &Startup, start_commands: &[StartCommand], path: &str) -> bool {
    if start_commands.is_empty() {
        return false;
    }
    let words = read_command_and_args(startup.pod, startup.container);
    let scripts = list_name_and_text_of_called_scripts(startup.pod, &words);
    let mut texts = words.iter().map(String::as_str).chain(scripts.iter().map(|(_, script)| *script));
    // The model does not record a `mkdir` whose success depends on the image's permissions, so any `mkdir` counts.
    if texts.any(|script| script.contains("mkdir")) || !startup.container["lifecycle"]["postStart"].is_null() {
        return true;
    }
    let world = startup.to_container_context();
    let mut paths: Vec<&str> = path.match_indices('/').skip(1).filter_map(|(end, _)| path.get(..end)).collect();
    paths.push(path);
    start_commands.iter().any(|command| {
        command.files.reason_why_any_file_may_have_changed().is_some()
            || paths.iter().any(|path| !command.files.is_path_unchanged_by_scripts(path, &world))
    })
}

/// Returns true if the ConfigMaps and Secrets of a volume, or of one projected source, provably lack a file or folder.
fn config_map_or_secret_volume_lacks_file(startup: &Startup, volume: &Value, path_in_volume: &str) -> bool {
    let sources = array_at(volume, "/projected/sources");
    if !sources.is_empty() {
        return sources.iter().all(|source| config_map_or_secret_volume_lacks_file(startup, source, path_in_volume));
    }
    for (field, kind) in [("configMap", "ConfigMap"), ("secret", "Secret")] {
        let source = &volume[field];
        let Some(name) = source["name"].as_str().or(source["secretName"].as_str()) else { continue };
        let items = array_at(source, "/items");
        if items.is_empty() {
            return ConfigMapOrSecretKeys::look_up_if_all_keys_are_known(
                startup.pod.inventory,
                kind,
                startup.pod.namespace,
                name,
            )
            .is_some_and(|keys| keys.is_key_certainly_missing(path_in_volume));
        }
        let mut paths = items.iter().map(item_path);
        let folder = format!("{path_in_volume}/");
        return !paths
            .any(|path| path == path_in_volume || path.starts_with(&folder) || has_placeholder(path.as_bytes()));
    }
    false
}
