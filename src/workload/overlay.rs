//! Decides if an overlay is possible; the `patch` module builds it. An overlay delivers a directive to a server that a
//! script starts, without changing the ConfigMap. It replaces the mounted configuration folder with a projected volume,
//! in which the file that is read last comes from an annotation of the Pod template.

use serde_json::Value;
use sha2::{Digest, Sha256};

use super::config::read::ServerConfigWithExecutionPaths;
use super::delivery_kinds::Overlay;
use super::mount_paths::{item_path, sub_path};
use super::start::Startup;
use super::start::concurrent_writers::find_probe_or_hook_that_may_read_file;
use super::start::filesystem::ContainerMounts;
use crate::kubernetes::{Seen, array_at, string_in_map, text_at};
use crate::shell::{ANY_FILE, Dialect, ExpandedWordPart, PartialText, Pattern};

/// The Pod template annotation that contains the overlay's configuration file, which the server reads last.
pub(crate) const OVERLAY_ANNOTATION: &str = "plimsoll.dev/maxmemory-conf";

/// The folder in the overlay volume that contains the user's own file, which Plimsoll's file includes.
pub(crate) const OVERLAY_FOLDER: &str = "plimsoll";

const NAME_LIMIT: usize = 63;
const SUFFIX: &str = "-plimsoll";

/// The reason why an overlay is impossible. Each message also tells the user what to do instead.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum OverlayError {
    #[error("the start script starts the server with different files: write the line into each of them")]
    SeveralFiles,
    #[error("the start script gives the server no configuration file: add the option to the command there")]
    NoFile,
    #[error("a start script decides: write the line into the file that it reads last")]
    NotInConfigMapFolder,
    #[error("two servers in one Pod: write the line into the configuration of each")]
    SeveralServers,
    #[error("the start script may read {path} itself: write the line there")]
    ReadByScript { path: String },
    #[error("the {who} may read {path} itself: write the line there")]
    ReadByOther { who: &'static str, path: String },
    #[error("ConfigMap {name} includes files of any folder: write the line into it")]
    IncludesFolders { name: String },
    #[error("ConfigMap {name} does not hold {key} as a text: write the line into it")]
    MissingKey { name: String, key: String },
}

/// Returns the name of the overlay volume for the user's volume. A name over 63 characters is shortened with a hash.
#[must_use]
pub(crate) fn overlay_volume_name(original_volume_name: &str) -> String {
    let plain = format!("{original_volume_name}{SUFFIX}");
    if plain.len() <= NAME_LIMIT {
        return plain;
    }
    let digest: String =
        Sha256::digest(original_volume_name.as_bytes()).iter().take(4).map(|byte| format!("{byte:02x}")).collect();
    let kept: String = original_volume_name.chars().take(NAME_LIMIT - SUFFIX.len() - 1 - digest.len()).collect();
    format!("{kept}-{digest}{SUFFIX}")
}

/// Returns true if a volume is an overlay, that is, if it projects [`OVERLAY_ANNOTATION`].
#[must_use]
pub(crate) fn is_overlay_volume(volume: &Value) -> bool {
    let path = format!("metadata.annotations['{OVERLAY_ANNOTATION}']");
    for source in array_at(volume, "/projected/sources") {
        if array_at(source, "/downwardAPI/items").iter().any(|item| text_at(item, "/fieldRef/fieldPath") == path) {
            return true;
        }
    }
    false
}

/// Returns the overlay for a server, or the reason why none is possible. The Pod must have one server, and the file
/// that is read last must be in a ConfigMap that is mounted as a whole folder. That folder may already be an overlay.
pub(crate) fn plan_overlay(
    startup: &Startup,
    server_config: &ServerConfigWithExecutionPaths,
    server_count: usize,
) -> Result<Overlay, OverlayError> {
    let Startup { mounts, at, .. } = startup;
    if server_count > 1 {
        return Err(OverlayError::SeveralServers);
    }
    let path = find_mounted_path_of_last_loaded_config(startup, server_config)?;
    if startup
        .process
        .files_read_by_scripts
        .iter()
        .any(|searched| would_overlay_change_what_script_reads(searched, &path))
    {
        return Err(OverlayError::ReadByScript { path });
    }
    // The file that the server loads may be a copy of the mounted file, so both paths are checked.
    let loaded_files = server_config.path_configs.iter().filter_map(|path_config| path_config.loaded.files.last());
    for path in loaded_files.chain([&path]) {
        if let Some(who) = find_probe_or_hook_that_may_read_file(&startup.to_container_context(), path) {
            return Err(OverlayError::ReadByOther { who, path: path.clone() });
        }
    }
    let (index, mount, rest) =
        mounts.find_mount_index_json_and_relative_path(&path).ok_or(OverlayError::NotInConfigMapFolder)?;
    if !sub_path(mount).is_empty() || !text_at(mount, "/subPathExpr").is_empty() {
        return Err(OverlayError::NotInConfigMapFolder);
    }
    let (volume, key) = find_original_volume_and_config_map_key(mounts, text_at(mount, "/name"), rest)
        .ok_or(OverlayError::NotInConfigMapFolder)?;
    let name = text_at(volume, "/configMap/name");
    if name.is_empty() {
        return Err(OverlayError::NotInConfigMapFolder);
    }
    match mounts.pod.look_up_config_map(name) {
        Seen::Found(config_map) if has_include_with_folder_glob(config_map) => {
            return Err(OverlayError::IncludesFolders { name: name.to_owned() });
        }
        Seen::Found(config_map) if string_in_map(config_map, "/data", key).is_some() => {}
        _ => return Err(OverlayError::MissingKey { name: name.to_owned(), key: key.to_owned() }),
    }
    Ok(Overlay {
        volume: text_at(volume, "/name").to_owned(),
        source: volume.clone(),
        mount: at.join("volumeMounts").key(index),
        mount_path: text_at(mount, "/mountPath").to_owned(),
        config_map: name.to_owned(),
        key: key.to_owned(),
    })
}

/// Returns true if a file of the ConfigMap has an `include` with a glob in the folder part of its path, as in
/// `/conf/*/a.conf`. Such a glob may match the folder that an overlay adds.
pub(super) fn has_include_with_folder_glob(config_map: &Value) -> bool {
    let files = config_map.get("data").and_then(Value::as_object).into_iter().flatten();
    let mut lines = files.filter_map(|(_, file)| file.as_str()).flat_map(str::lines);
    lines.any(|line| {
        let folder = line.rsplit_once('/').map_or("", |(folder, _)| folder);
        line.trim_start().get(..7).is_some_and(|name| name.eq_ignore_ascii_case("include"))
            && folder.contains(['*', '?', '['])
    })
}

/// Returns true if a script that reads the path or glob `read_by_script` would get a different result once an overlay
/// replaces `config_file`. The overlay changes the file's text and adds a folder beside it.
fn would_overlay_change_what_script_reads(read_by_script: &str, config_file: &str) -> bool {
    let folder = config_file.rsplit_once('/').map_or("/", |(folder, _)| folder);
    // The kubelet also exposes each mounted file under `..data`.
    let direct = read_by_script.replace("/..data", "");
    let is_around = direct == ANY_FILE || folder.strip_prefix(&direct).is_some_and(|rest| rest.starts_with('/'));
    direct == config_file || direct == folder || is_around || may_glob_match_overlay_folder(&direct, folder)
}

/// Returns true if `glob` may match the folder that an overlay adds inside `config_folder`.
fn may_glob_match_overlay_folder(glob: &str, config_folder: &str) -> bool {
    let Some((within, name)) = glob.rsplit_once('/') else { return false };
    let pattern = Pattern::new(&[ExpandedWordPart::from_unquoted_literal(name)], Dialect::Posix);
    within == config_folder && pattern.matches(&PartialText::from(OVERLAY_FOLDER)) != Some(false)
}

/// Returns the path of the mounted configuration file that the server loads last. Fails if there is none, or if the
/// possible start commands end with different files.
fn find_mounted_path_of_last_loaded_config(
    startup: &Startup,
    server_config: &ServerConfigWithExecutionPaths,
) -> Result<String, OverlayError> {
    let mut last: Option<String> = None;
    for (start_command, loaded) in startup.process.start_commands.iter().zip(&server_config.path_configs) {
        let path = loaded.loaded.files.last().ok_or(OverlayError::NoFile)?;
        let origin = startup
            .find_mounted_source_path_of_possibly_copied_file(start_command, path)
            .ok_or(OverlayError::NotInConfigMapFolder)?;
        if last.as_ref().is_some_and(|last| *last != origin) {
            return Err(OverlayError::SeveralFiles);
        }
        last = Some(origin);
    }
    last.ok_or(OverlayError::NotInConfigMapFolder)
}

/// Returns the user's volume and the ConfigMap key of a mounted file. If the mounted volume is an overlay, returns the
/// volume that the overlay replaced.
fn find_original_volume_and_config_map_key<'r>(
    mounts: &'r ContainerMounts,
    volume_name: &str,
    path_in_volume: &'r str,
) -> Option<(&'r Value, &'r str)> {
    let volume = mounts.volume_by_name(volume_name)?;
    if is_overlay_volume(volume) {
        let (_, user_volume) = mounts.pod.volumes.iter().find(|(name, _)| overlay_volume_name(name) == volume_name)?;
        let key = path_in_volume.strip_prefix(OVERLAY_FOLDER)?.strip_prefix('/')?;
        return Some((*user_volume, key));
    }
    if path_in_volume.is_empty() || path_in_volume.contains('/') {
        return None;
    }
    let items = array_at(volume, "/configMap/items");
    match items.iter().find(|item| item_path(item) == path_in_volume) {
        Some(item) => Some((volume, text_at(item, "/key"))),
        None if items.is_empty() => Some((volume, path_in_volume)),
        None => None,
    }
}

#[cfg(test)]
mod tests {
    use crate::workload::overlay::overlay_volume_name;

    #[test]
    fn cuts_long_names_with_a_hash() {
        assert_eq!(overlay_volume_name("config"), "config-plimsoll");
        let long = overlay_volume_name(&"x".repeat(63));
        assert_eq!(long.len(), 63);
        assert_ne!(long, overlay_volume_name(&format!("{}y", "x".repeat(62))));
    }
}
