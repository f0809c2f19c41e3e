//! Proof that a container has nothing at a path.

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
    /// The volume of this name has no such file.
    NotInVolume(String),
    /// The mount's `subPath` names no file of this volume, so the kubelet mounts an empty folder.
    WrongSubPath(String),
    /// A command line, an option or shell syntax stands where a program belongs.
    NoProgramName,
    /// The file of a ConfigMap lacks the mode to be run.
    NotExecutable,
}

/// Returns why nothing is at an absolute path once the scripts of `ways` have run; `None` if something may be there.
pub(super) fn find_absence(start: &Startup, ways: &[StartCommand], path: &str) -> Option<Absence> {
    if !path.starts_with('/') || path.contains("..") || has_placeholder(path.as_bytes()) {
        return None;
    }
    let path = normalise(path);
    let inside = format!("{path}/");
    // The runtime makes the folders above a mount, and the working directory.
    let mounts = list(start.container, "/volumeMounts");
    if mounts.iter().any(|mount| text(mount, "/mountPath").trim_end_matches('/').starts_with(&inside))
        || format!("{}/", text(start.container, "/workingDir")).starts_with(&inside)
    {
        return None;
    }
    let image = text(start.container, "/image");
    let Some((_, mount, rest)) = start.mounts.mount(&path) else {
        return (lacks_path(image, &path) && !may_be_made(start, ways, &path)).then_some(Absence::NotInImage);
    };
    let name = text(mount, "/name");
    if start.pod.has_claim_template(name) {
        return None;
    }
    if start.mounts.is_private_volume(&path) {
        let is_empty = !rest.is_empty() && is_stock_server(image) && !may_be_made(start, ways, &path);
        return is_empty.then_some(Absence::NotInVolume(name.to_owned()));
    }
    let (_, inner) = start.mounts.place_in_volume(&path)?;
    let inner = inner.trim_start_matches("./");
    if inner.is_empty() || has_placeholder(inner.as_bytes()) || !lacks_file(start, start.pod.volume(name)?, inner) {
        return None;
    }
    Some(if rest.is_empty() { Absence::WrongSubPath(name.to_owned()) } else { Absence::NotInVolume(name.to_owned()) })
}

/// Returns true if a start script or a hook may have put something at a path.
pub(super) fn may_be_made(start: &Startup, ways: &[StartCommand], path: &str) -> bool {
    if ways.is_empty() {
        return false;
    }
    let words = said_by(start.pod, start.container);
    let scripts = scripts_behind(start.pod, &words);
    let mut texts = words.iter().map(String::as_str).chain(scripts.iter().map(|(_, script)| *script));
    // The model does not record a folder that only the image's permissions may allow.
    if texts.any(|script| script.contains("mkdir")) || !start.container["lifecycle"]["postStart"].is_null() {
        return true;
    }
    let world = start.world();
    let mut paths: Vec<&str> = path.match_indices('/').skip(1).filter_map(|(end, _)| path.get(..end)).collect();
    paths.push(path);
    ways.iter().any(|way| {
        way.files.unknown_changes().is_some() || paths.iter().any(|path| !way.files.is_untouched(path, &world))
    })
}

/// Returns true if a volume, or a source of a projected one, is made of objects that give no such file or folder.
fn lacks_file(start: &Startup, volume: &Value, inner: &str) -> bool {
    let sources = list(volume, "/projected/sources");
    if !sources.is_empty() {
        return sources.iter().all(|source| lacks_file(start, source, inner));
    }
    for (field, kind) in [("configMap", "ConfigMap"), ("secret", "Secret")] {
        let source = &volume[field];
        let Some(name) = source["name"].as_str().or(source["secretName"].as_str()) else { continue };
        let items = list(source, "/items");
        if items.is_empty() {
            return Keys::find(start.pod.inventory, kind, start.pod.namespace, name)
                .is_some_and(|keys| keys.lack(inner));
        }
        let mut paths = items.iter().map(|item| text(item, "/path").trim_start_matches("./"));
        let folder = format!("{inner}/");
        return !paths.any(|path| path == inner || path.starts_with(&folder) || has_placeholder(path.as_bytes()));
    }
    false
}
