//! The overlay: how a directive reaches a server whose start script decides, without touching its ConfigMap. The mounted
//! folder of configuration files is swapped for a projected volume in which the file that is read last is an annotation
//! of the Pod template. Here is whether that can be done; `patch` does it.

use serde_json::Value;
use sha2::{Digest, Sha256};

use super::config::read::Read;
use super::model::Overlay;
use super::start::Startup;
use super::start::concurrent_writers::reads_beside;
use super::start::filesystem::Mounts;
use crate::kubernetes::{Seen, field, list, text};
use crate::shell::{ANY_FILE, Dialect, Fragment, Pattern, Text};

/// The annotation of the Pod template that holds the file that is read last.
pub const OVERLAY_ANNOTATION: &str = "plimsoll.dev/maxmemory-conf";

/// The folder of our volume that holds the user's own file, which ours includes.
pub const OVERLAY_FOLDER: &str = "plimsoll";

const NAME_LIMIT: usize = 63;
const SUFFIX: &str = "-plimsoll";

/// Why there can't be an overlay, and what to do instead.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum OverlayError {
    #[error("the start script starts the server with different files: write the line into each of them")]
    SeveralFiles,
    #[error("the start script gives the server no configuration file: add the option to the command there")]
    NoFile,
    #[error("a start script decides: write the line into the file that it reads last")]
    Elsewhere,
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

/// The name of our volume beside the user's: at most 63 characters, cut with a hash.
#[must_use]
pub fn overlay_volume_name(volume: &str) -> String {
    let plain = format!("{volume}{SUFFIX}");
    if plain.len() <= NAME_LIMIT {
        return plain;
    }
    let digest: String = Sha256::digest(volume.as_bytes()).iter().take(4).map(|byte| format!("{byte:02x}")).collect();
    let kept: String = volume.chars().take(NAME_LIMIT - SUFFIX.len() - 1 - digest.len()).collect();
    format!("{kept}-{digest}{SUFFIX}")
}

/// Whether a volume is ours: only one of ours projects our annotation.
#[must_use]
pub fn is_overlay_volume(volume: &Value) -> bool {
    let path = format!("metadata.annotations['{OVERLAY_ANNOTATION}']");
    for source in list(volume, "/projected/sources") {
        if list(source, "/downwardAPI/items").iter().any(|item| text(item, "/fieldRef/fieldPath") == path) {
            return true;
        }
    }
    false
}

/// The overlay, where its conditions hold: a folder of one ConfigMap, mounted whole into the one server container, that
/// holds the file which is read last. The folder may be an overlay of ours already.
pub(crate) fn overlay(start: &Startup, read: &Read, servers: usize) -> Result<Overlay, OverlayError> {
    let Startup { mounts, at, .. } = start;
    if servers > 1 {
        return Err(OverlayError::SeveralServers);
    }
    let path = last_file(start, read)?;
    if start.process.searched.iter().any(|searched| finds_overlay(searched, &path)) {
        return Err(OverlayError::ReadByScript { path });
    }
    // What the server is given may be a copy.
    let given = read.ways.iter().filter_map(|way| way.loaded.files.last());
    for path in given.chain([&path]) {
        if let Some(who) = reads_beside(&start.world(), path) {
            return Err(OverlayError::ReadByOther { who, path: path.clone() });
        }
    }
    let (index, mount, rest) = mounts.mount(&path).ok_or(OverlayError::Elsewhere)?;
    if !text(mount, "/subPath").is_empty() || !text(mount, "/subPathExpr").is_empty() {
        return Err(OverlayError::Elsewhere);
    }
    let (volume, key) = winning_file(mounts, text(mount, "/name"), rest).ok_or(OverlayError::Elsewhere)?;
    let name = text(volume, "/configMap/name");
    if name.is_empty() {
        return Err(OverlayError::Elsewhere);
    }
    match mounts.pod.config_map(name) {
        Seen::Found(config_map) if includes_folders(config_map) => {
            return Err(OverlayError::IncludesFolders { name: name.to_owned() });
        }
        Seen::Found(config_map) if field(config_map, "/data", key).is_some() => {}
        _ => return Err(OverlayError::MissingKey { name: name.to_owned(), key: key.to_owned() }),
    }
    Ok(Overlay {
        volume: text(volume, "/name").to_owned(),
        source: volume.clone(),
        mount: at.join("volumeMounts").key(index),
        mount_path: text(mount, "/mountPath").to_owned(),
        config_map: name.to_owned(),
        key: key.to_owned(),
    })
}

/// Whether a file includes others by a pattern of folders, which our own folder may match.
pub(super) fn includes_folders(config_map: &Value) -> bool {
    let files = config_map.get("data").and_then(Value::as_object).into_iter().flatten();
    let mut lines = files.filter_map(|(_, file)| file.as_str()).flat_map(str::lines);
    lines.any(|line| {
        let folder = line.rsplit_once('/').map_or("", |(folder, _)| folder);
        line.trim_start().get(..7).is_some_and(|name| name.eq_ignore_ascii_case("include"))
            && folder.contains(['*', '?', '['])
    })
}

/// Whether a command that looks at a path, or at what a pattern names, finds something else once there is an overlay in the
/// place of this file: its text, and our folder beside it.
fn finds_overlay(searched: &str, path: &str) -> bool {
    let folder = path.rsplit_once('/').map_or("/", |(folder, _)| folder);
    // The kubelet's own way to the file.
    let direct = searched.replace("/..data", "");
    let is_around = direct == ANY_FILE || folder.strip_prefix(&direct).is_some_and(|rest| rest.starts_with('/'));
    direct == path || direct == folder || is_around || matches_overlay_folder(&direct, folder)
}

/// Whether a pattern may name the overlay's folder inside this one.
fn matches_overlay_folder(searched: &str, folder: &str) -> bool {
    let Some((within, name)) = searched.rsplit_once('/') else { return false };
    let pattern = Pattern::new(&[Fragment::bare(name)], Dialect::Posix);
    within == folder && pattern.matches(&Text::from(OVERLAY_FOLDER)) != Some(false)
}

/// The mounted file that is read last, which must be the same in all ways to start.
fn last_file(start: &Startup, read: &Read) -> Result<String, OverlayError> {
    let mut last: Option<String> = None;
    for (way, loaded) in start.process.ways.iter().zip(&read.ways) {
        let path = loaded.loaded.files.last().ok_or(OverlayError::NoFile)?;
        let origin = start.origin_of(way, path).ok_or(OverlayError::Elsewhere)?;
        if last.as_ref().is_some_and(|last| *last != origin) {
            return Err(OverlayError::SeveralFiles);
        }
        last = Some(origin);
    }
    last.ok_or(OverlayError::Elsewhere)
}

/// The user's volume behind a mounted one, and the key of the file that is read last, given its path in the folder.
fn winning_file<'r>(mounts: &'r Mounts, mounted: &str, path: &'r str) -> Option<(&'r Value, &'r str)> {
    let volume = mounts.volume(mounted)?;
    if is_overlay_volume(volume) {
        let (_, theirs) = mounts.pod.volumes.iter().find(|(name, _)| overlay_volume_name(name) == mounted)?;
        let key = path.strip_prefix(OVERLAY_FOLDER)?.strip_prefix('/')?;
        return Some((*theirs, key));
    }
    if path.is_empty() || path.contains('/') {
        return None;
    }
    let items = list(volume, "/configMap/items");
    match items.iter().find(|item| text(item, "/path") == path) {
        Some(item) => Some((volume, text(item, "/key"))),
        None if items.is_empty() => Some((volume, path)),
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
