//! Proves that a path does not exist in a container.

use serde_json::Value;

use super::image::{is_stock_server, lacks_path};
use crate::kubernetes::{Keys, list, text};
use crate::redis::has_placeholder;
use crate::shell::normalise;
use crate::workload::start::Startup;
use crate::workload::start::pod_scripts::{said_by, scripts_behind};
use crate::workload::start::way::StartCommand;

/// The reason why a file can't be used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Absence {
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
pub(super) fn find_absence(startup: &Startup, start_commands: &[StartCommand], path: &str) -> Option<Absence> {
    if !path.starts_with('/') || path.contains("..") || has_placeholder(path.as_bytes()) {
        return None;
    }
    let path = normalise(path);
    let inside = format!("{path}/");
    // The container runtime creates the working directory and the parent folders of each mount.
    let mounts = list(startup.container, "/volumeMounts");
    if mounts.iter().any(|mount| text(mount, "/mountPath").trim_end_matches('/').starts_with(&inside))
        || format!("{}/", text(startup.container, "/workingDir")).starts_with(&inside)
    {
        return None;
    }
    let image = text(startup.container, "/image");
    let Some((_, mount, rest)) = startup.mounts.mount(&path) else {
        return (lacks_path(image, &path) && !may_be_made(startup, start_commands, &path))
            .then_some(Absence::NotInImage);
    };
    let name = text(mount, "/name");
    if startup.pod.has_claim_template(name) {
        return None;
    }
    if startup.mounts.is_private_volume(&path) {
        let is_empty = !rest.is_empty() && is_stock_server(image) && !may_be_made(startup, start_commands, &path);
        return is_empty.then_some(Absence::NotInVolume(name.to_owned()));
    }
    let (_, path_in_volume) = startup.mounts.place_in_volume(&path)?;
    let path_in_volume = path_in_volume.trim_start_matches("./");
    if path_in_volume.is_empty()
        || has_placeholder(path_in_volume.as_bytes())
        || !lacks_file(startup, startup.pod.volume(name)?, path_in_volume)
    {
        return None;
    }
    Some(if rest.is_empty() { Absence::WrongSubPath(name.to_owned()) } else { Absence::NotInVolume(name.to_owned()) })
}

/// Returns true if a start script or a `postStart` hook may have created `path`.
pub(super) fn may_be_made(startup: &Startup, start_commands: &[StartCommand], path: &str) -> bool {
    if start_commands.is_empty() {
        return false;
    }
    let words = said_by(startup.pod, startup.container);
    let scripts = scripts_behind(startup.pod, &words);
    let mut texts = words.iter().map(String::as_str).chain(scripts.iter().map(|(_, script)| *script));
    // The model does not record a `mkdir` whose success depends on the image's permissions, so any `mkdir` counts.
    if texts.any(|script| script.contains("mkdir")) || !startup.container["lifecycle"]["postStart"].is_null() {
        return true;
    }
    let world = startup.world();
    let mut paths: Vec<&str> = path.match_indices('/').skip(1).filter_map(|(end, _)| path.get(..end)).collect();
    paths.push(path);
    start_commands.iter().any(|command| {
        command.files.unknown_changes().is_some() || paths.iter().any(|path| !command.files.is_untouched(path, &world))
    })
}

/// Returns true if the ConfigMaps and Secrets of a volume, or of one projected source, provably lack a file or folder.
fn lacks_file(startup: &Startup, volume: &Value, path_in_volume: &str) -> bool {
    let sources = list(volume, "/projected/sources");
    if !sources.is_empty() {
        return sources.iter().all(|source| lacks_file(startup, source, path_in_volume));
    }
    for (field, kind) in [("configMap", "ConfigMap"), ("secret", "Secret")] {
        let source = &volume[field];
        let Some(name) = source["name"].as_str().or(source["secretName"].as_str()) else { continue };
        let items = list(source, "/items");
        if items.is_empty() {
            return Keys::find(startup.pod.inventory, kind, startup.pod.namespace, name)
                .is_some_and(|keys| keys.lack(path_in_volume));
        }
        let mut paths = items.iter().map(|item| text(item, "/path").trim_start_matches("./"));
        let folder = format!("{path_in_volume}/");
        return !paths
            .any(|path| path == path_in_volume || path.starts_with(&folder) || has_placeholder(path.as_bytes()));
    }
    false
}
