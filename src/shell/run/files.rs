//! The files of a container while its scripts run: the scripts' changes, layered over the initial files.

use std::collections::{BTreeMap, BTreeSet};

use super::content::Content;
use super::shared::{ENTRY, differing};
use super::world::{AtPath, World};
use crate::needs::Needs;

/// The changes that scripts made to a container's files. Paths are absolute and normalised.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Files {
    changed: BTreeMap<String, Change>,
    /// The reason why every writable file that is not in `changed` is unknown; `None` if those files are unchanged.
    clobbered: Option<Needs>,
    /// The files that a concurrent command writes. They stay unknown even after the script overwrites them.
    spoiled: BTreeSet<String>,
    /// The reason why all writable files stay unknown even after the script overwrites them.
    all_spoiled: Option<Needs>,
    /// The locations of symbolic links to read-only files. A write through such a link fails.
    links: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Change {
    Written(Content),
    Removed,
    Folder,
    Unknown(Needs),
}

impl Change {
    fn weight(&self) -> usize {
        if let Self::Written(content) = self { size_of_val(content.parts()) } else { 0 }
    }
}

impl Files {
    /// Returns the file or folder that is currently at `path`.
    pub(crate) fn look_up_path(&self, path: &str, world: &dyn World) -> AtPath {
        match self.changed.get(&world.locate(path)) {
            Some(Change::Written(content)) => return AtPath::File(content.clone()),
            Some(Change::Removed) => return AtPath::Missing,
            Some(Change::Folder) => return AtPath::Folder,
            Some(Change::Unknown(needs)) => return AtPath::Unknown(needs.clone()),
            None => {}
        }
        match (&self.clobbered, world.look_up_path(path)) {
            (None, seen) | (Some(_), seen @ AtPath::Folder) => seen,
            (Some(needs), _) if world.is_writable(path) != Some(false) => {
                AtPath::Unknown(Needs::thing("the text of {} after {}").with(path).with(needs))
            }
            (Some(_), seen) => seen,
        }
    }

    /// Returns the file or folder at `path`, moving out any written content. The caller edits the content and writes it
    /// back.
    pub(crate) fn take(&mut self, path: &str, world: &dyn World) -> AtPath {
        match self.changed.get_mut(&world.locate(path)) {
            Some(Change::Written(content)) => AtPath::File(std::mem::take(content)),
            _ => self.look_up_path(path, world),
        }
    }

    /// Replaces the content of the file at `path`.
    pub(crate) fn write(&mut self, path: &str, content: Content, world: &dyn World) {
        self.change(path, Change::Written(content), world);
    }

    /// Creates a symbolic link at `path` to a read-only file with the given content.
    pub(crate) fn link(&mut self, path: &str, content: Content, world: &dyn World) {
        let is_made = self.can_write(path, world) == Some(true);
        self.write(path, content, world);
        if is_made {
            self.links.insert(world.locate(path));
        }
    }

    /// Stops treating `path` as a symbolic link, because another file replaces the link.
    pub(crate) fn unlink(&mut self, path: &str, world: &dyn World) {
        if !self.links.is_empty() {
            self.links.remove(&world.locate(path));
        }
    }

    /// Removes a file, or a folder that a script created. A folder that existed at the container's start may be a
    /// mount, which cannot be removed, so that folder becomes unknown.
    pub(crate) fn remove(&mut self, path: &str, world: &dyn World) {
        self.unlink(path, world);
        let change = match world.look_up_path(path) {
            AtPath::Folder => Change::Unknown(Needs::answer("whether {} can be removed").with(path)),
            _ => Change::Removed,
        };
        self.change(path, change, world);
    }

    fn change(&mut self, path: &str, change: Change, world: &dyn World) {
        let is_writable = self.can_write(path, world);
        if is_writable == Some(false) {
            return;
        }
        let location = world.locate(path);
        let unknown_reason: Option<Needs> = if self.spoiled.contains(&location) {
            Some(Needs::thing("a command that runs at the same time"))
        } else if is_writable.is_none() {
            Some(Needs::answer("whether {} can be written").with(path))
        } else {
            self.all_spoiled.clone()
        };
        self.changed.insert(location, unknown_reason.map_or(change, Change::Unknown));
    }

    /// Marks a file as unknown from now on, even if the script overwrites it.
    pub(crate) fn spoil(&mut self, path: &str, needs: &Needs, world: &dyn World) {
        self.forget(path, needs, world);
        self.spoiled.insert(world.locate(path));
    }

    /// Marks all writable files as unknown from now on, even if the script overwrites them.
    pub(crate) fn spoil_all(&mut self, needs: &Needs) {
        self.forget_all(needs);
        self.all_spoiled = Some(needs.clone());
    }

    /// Creates a folder at `path`, if the path is writable and no script has put anything there.
    pub(crate) fn make_folder(&mut self, path: &str, world: &dyn World) {
        let location = world.locate(path);
        let is_free = matches!(self.changed.get(&location), None | Some(Change::Removed));
        if is_free && world.is_writable(path) == Some(true) {
            self.changed.insert(location, Change::Folder);
        }
    }

    /// Returns `Some(true)` if `path` is writable and its parent folder exists; `None` if that is unknown.
    pub(crate) fn can_write(&self, path: &str, world: &dyn World) -> Option<bool> {
        if !self.links.is_empty() && self.links.contains(&world.locate(path)) {
            return Some(false);
        }
        match self.has_folder(path, world) {
            Some(true) => world.is_writable(path),
            other => other,
        }
    }

    /// Returns `Some(true)` if the parent folder of `path` exists; `None` if that is unknown.
    pub(crate) fn has_folder(&self, path: &str, world: &dyn World) -> Option<bool> {
        let folder = path.rsplit_once('/').map_or("/", |(folder, _)| folder);
        if folder.is_empty() { Some(true) } else { self.is_folder(folder, world) }
    }

    /// Returns `Some(true)` if `path` is a folder. An unknown path is assumed to be a folder, because a server could
    /// not otherwise read the files that a script writes there.
    pub(crate) fn is_folder(&self, path: &str, world: &dyn World) -> Option<bool> {
        match self.look_up_path(path, world) {
            AtPath::Missing | AtPath::File(_) => Some(false),
            // The path was missing at the container's start, but a command may have created it since.
            AtPath::Unknown(_) if matches!(world.look_up_path(path), AtPath::Missing) => None,
            AtPath::Folder | AtPath::Unknown(_) => Some(true),
        }
    }

    /// Marks a writable file as unknown. A folder stays a folder.
    pub(crate) fn forget(&mut self, path: &str, needs: &Needs, world: &dyn World) {
        self.unlink(path, world);
        if world.is_writable(path) != Some(false) && !matches!(self.look_up_path(path, world), AtPath::Folder) {
            self.changed.insert(world.locate(path), Change::Unknown(needs.clone()));
        }
    }

    /// Marks all writable files as unknown. Folders stay folders.
    pub(crate) fn forget_all(&mut self, needs: &Needs) {
        self.changed.retain(|_, change| matches!(change, Change::Folder));
        self.links.clear();
        self.clobbered = Some(needs.clone());
    }

    /// Marks all files under `folder` as unknown.
    pub(crate) fn forget_below(&mut self, folder: &str, needs: &Needs, world: &dyn World) {
        // The folder's initial files are not listed, so every writable file without a change elsewhere becomes unknown.
        let below = format!("{}/", world.locate(folder).trim_end_matches('/'));
        self.changed.retain(|location, _| !location.starts_with(&below));
        self.clobbered = Some(needs.clone());
    }

    /// Returns the cause of changes that may have put any file or link at any path; `None` if all changes are known.
    pub(crate) fn unknown_changes(&self) -> Option<&Needs> {
        self.all_spoiled.as_ref().or(self.clobbered.as_ref())
    }

    /// Returns the bytes that a clone of the recorded changes allocates. Clones share the text of the files.
    pub(crate) fn weight(&self) -> usize {
        let changed = self.changed.iter().map(|(path, change)| ENTRY + path.len() + change.weight());
        changed.sum::<usize>() + ENTRY * (self.spoiled.len() + self.links.len())
    }

    /// Joins these files with the files of another execution path, keeping only what is true on both paths.
    pub(crate) fn join(&mut self, other: &Self, world: &dyn World) {
        let mut joined = Vec::new();
        for path in differing(&self.changed, &other.changed) {
            let change = match (self.change_at(path, world), other.change_at(path, world)) {
                (Some(first), Some(second)) => join_changes(path, &first, &second, world),
                _ => unknown(path),
            };
            joined.push((path.clone(), change));
        }
        self.changed.extend(joined);
        // A path that is a read-only link on only one branch is writable on the other, so it becomes unknown.
        for location in self.links.symmetric_difference(&other.links) {
            self.changed.insert(location.clone(), unknown(location));
        }
        self.links.retain(|location| other.links.contains(location));
        self.clobbered = self.clobbered.take().or_else(|| other.clobbered.clone());
        self.spoiled.extend(other.spoiled.iter().cloned());
        self.all_spoiled = self.all_spoiled.take().or_else(|| other.all_spoiled.clone());
    }

    /// Returns the current state of a location as a `PathChange`; `None` if the state is unknown.
    fn change_at(&self, location: &str, world: &dyn World) -> Option<Change> {
        if let Some(change) = self.changed.get(location) {
            return Some(change.clone());
        }
        if self.clobbered.is_some() {
            return None;
        }
        match world.look_at_location(location) {
            AtPath::File(content) => Some(Change::Written(content)),
            AtPath::Missing => Some(Change::Removed),
            AtPath::Folder => Some(Change::Folder),
            AtPath::Unknown(_) => None,
        }
    }

    /// Returns the locations of the files in volumes to which a script wrote content.
    pub(crate) fn written_in_volumes(&self) -> impl Iterator<Item = &str> {
        let in_volumes = self.changed.iter().filter(|(location, _)| !location.starts_with('/'));
        in_volumes.filter(|(_, change)| matches!(change, Change::Written(_))).map(|(location, _)| location.as_str())
    }

    /// Returns true if no script has written `path`, removed it or made it unknown.
    pub(crate) fn is_untouched(&self, path: &str, world: &dyn World) -> bool {
        !self.changed.contains_key(&world.locate(path))
    }

    /// Copies from `earlier_files` the changes in the volumes that the container does not mount and so could not
    /// modify.
    pub(crate) fn keep_others(&mut self, earlier_files: &Self, mounted_volumes: &[&str]) {
        for (location, change) in &earlier_files.changed {
            if location.split_once(':').is_some_and(|(volume, _)| !mounted_volumes.contains(&volume)) {
                self.changed.insert(location.clone(), change.clone());
            }
        }
    }

    /// Records that no file or folder exists at `path`.
    pub(crate) fn lack(&mut self, path: &str, world: &dyn World) {
        self.changed.insert(world.locate(path), Change::Removed);
    }

    /// Discards all changes except those in volumes, which later containers can see. The location of a file in a volume
    /// does not start with `/`. The other files in volumes are unknown to later containers anyway.
    pub(crate) fn keep_volumes(&mut self) {
        for link in std::mem::take(&mut self.links) {
            self.changed.insert(link, Change::Unknown(Needs::answer("what a link leads to in another container")));
        }
        self.changed.retain(|location, _| !location.starts_with('/'));
        self.clobbered = None;
        self.spoiled.clear();
        self.all_spoiled = None;
    }
}

/// Returns the change that makes a file unknown because two branches left it different.
fn unknown(location: &str) -> Change {
    let place = match location.split_once(':') {
        Some((volume, inner)) if !location.starts_with('/') => format!("{inner} in volume {volume}"),
        _ => location.to_owned(),
    };
    Change::Unknown(Needs::branch("writes {}").with(place))
}

fn join_changes(path: &str, first: &Change, second: &Change, world: &dyn World) -> Change {
    match (first, second) {
        _ if first == second => first.clone(),
        (Change::Written(first), Change::Written(second)) if !world.meter().keep(first.size() + second.size()) => {
            unknown(path)
        }
        (Change::Written(first), Change::Written(second)) => {
            join_contents(first, second, world).map_or_else(|| unknown(path), Change::Written)
        }
        (Change::Unknown(needs), _) | (_, Change::Unknown(needs)) => Change::Unknown(needs.clone()),
        _ => unknown(path),
    }
}

/// Joins a file's contents from two branches line by line. If that fails, retries with the assumption that an unknown
/// password or address contains no line break.
fn join_contents(first: &Content, second: &Content, world: &dyn World) -> Option<Content> {
    if let Some(joined) = first.join(second) {
        return Some(joined);
    }
    world.meter().lend(first.size() + second.size()).then_some(())?;
    let [first, second] =
        [first, second].map(|content| content.with_whole_lines(|start| world.assumes_one_line(start)));
    first.join(&second)
}
