//! The files of a container while its scripts run: what they wrote, over what was there before.

use std::collections::{BTreeMap, BTreeSet};

use super::content::Content;
use super::shared::{ENTRY, differing};
use super::world::{AtPath, World};
use crate::needs::Needs;

/// What scripts did to files. Paths are absolute and normal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Files {
    changed: BTreeMap<String, Change>,
    /// Why whatever can be written and is not in `changed` is unknown; nothing where it is as before.
    clobbered: Option<Needs>,
    /// Locations that something else writes at the same time: they stay unknown whatever is written.
    spoiled: BTreeSet<String>,
    /// Why that holds for all that can be written.
    all_spoiled: Option<Needs>,
    /// Locations of links to files that no command can change: nothing can be written through them.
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
    /// What is at a path now.
    pub(crate) fn look(&self, path: &str, world: &dyn World) -> AtPath {
        match self.changed.get(&world.locate(path)) {
            Some(Change::Written(content)) => return AtPath::File(content.clone()),
            Some(Change::Removed) => return AtPath::Missing,
            Some(Change::Folder) => return AtPath::Folder,
            Some(Change::Unknown(needs)) => return AtPath::Unknown(needs.clone()),
            None => {}
        }
        match (&self.clobbered, world.look(path)) {
            (None, seen) | (Some(_), seen @ AtPath::Folder) => seen,
            (Some(needs), _) if world.is_writable(path) != Some(false) => {
                AtPath::Unknown(Needs::thing("the text of {} after {}").with(path).with(needs))
            }
            (Some(_), seen) => seen,
        }
    }

    /// What is at a path now, taken out to be changed and written again.
    pub(crate) fn take(&mut self, path: &str, world: &dyn World) -> AtPath {
        match self.changed.get_mut(&world.locate(path)) {
            Some(Change::Written(content)) => AtPath::File(std::mem::take(content)),
            _ => self.look(path, world),
        }
    }

    /// Makes this the content of a file.
    pub(crate) fn write(&mut self, path: &str, content: Content, world: &dyn World) {
        self.change(path, Change::Written(content), world);
    }

    /// Makes a link to a file with this content, which no command can change.
    pub(crate) fn link(&mut self, path: &str, content: Content, world: &dyn World) {
        let is_made = self.can_write(path, world) == Some(true);
        self.write(path, content, world);
        if is_made {
            self.links.insert(world.locate(path));
        }
    }

    /// A link gives way to what is put in its place.
    pub(crate) fn unlink(&mut self, path: &str, world: &dyn World) {
        if !self.links.is_empty() {
            self.links.remove(&world.locate(path));
        }
    }

    /// Takes a file away, or a folder that scripts made. One that the container begins with may be a mount, and stay.
    pub(crate) fn remove(&mut self, path: &str, world: &dyn World) {
        self.unlink(path, world);
        let change = match world.look(path) {
            AtPath::Folder => Change::Unknown(Needs::answer("whether {} can be removed").with(path)),
            _ => Change::Removed,
        };
        self.change(path, change, world);
    }

    fn change(&mut self, path: &str, change: Change, world: &dyn World) {
        let writes = self.can_write(path, world);
        if writes == Some(false) {
            return;
        }
        let location = world.locate(path);
        let spoiled: Option<Needs> = if self.spoiled.contains(&location) {
            Some(Needs::thing("a command that runs at the same time"))
        } else if writes.is_none() {
            Some(Needs::answer("whether {} can be written").with(path))
        } else {
            self.all_spoiled.clone()
        };
        self.changed.insert(location, spoiled.map_or(change, Change::Unknown));
    }

    /// A file is not known from now on, whatever is written to it.
    pub(crate) fn spoil(&mut self, path: &str, needs: &Needs, world: &dyn World) {
        self.forget(path, needs, world);
        self.spoiled.insert(world.locate(path));
    }

    /// Nothing that can be written is known from now on.
    pub(crate) fn spoil_all(&mut self, needs: &Needs) {
        self.forget_all(needs);
        self.all_spoiled = Some(needs.clone());
    }

    /// Makes a folder where nothing is known to be.
    pub(crate) fn make_folder(&mut self, path: &str, world: &dyn World) {
        let location = world.locate(path);
        let is_free = matches!(self.changed.get(&location), None | Some(Change::Removed));
        if is_free && world.is_writable(path) == Some(true) {
            self.changed.insert(location, Change::Folder);
        }
    }

    /// Whether a file can be written: its folder has to be there, and be writable.
    pub(crate) fn can_write(&self, path: &str, world: &dyn World) -> Option<bool> {
        if !self.links.is_empty() && self.links.contains(&world.locate(path)) {
            return Some(false);
        }
        match self.has_folder(path, world) {
            Some(true) => world.is_writable(path),
            other => other,
        }
    }

    /// Whether the folder that a path is in is there.
    pub(crate) fn has_folder(&self, path: &str, world: &dyn World) -> Option<bool> {
        let folder = path.rsplit_once('/').map_or("/", |(folder, _)| folder);
        if folder.is_empty() { Some(true) } else { self.is_folder(folder, world) }
    }

    /// Whether a folder is there. Of one that nothing is known of that is taken for granted: a server could not read what was
    /// written there else.
    pub(crate) fn is_folder(&self, path: &str, world: &dyn World) -> Option<bool> {
        match self.look(path, world) {
            AtPath::Missing | AtPath::File(_) => Some(false),
            // It was not there, and something may have made it.
            AtPath::Unknown(_) if matches!(world.look(path), AtPath::Missing) => None,
            AtPath::Folder | AtPath::Unknown(_) => Some(true),
        }
    }

    /// A file is no longer known. A folder stays one.
    pub(crate) fn forget(&mut self, path: &str, needs: &Needs, world: &dyn World) {
        self.unlink(path, world);
        if world.is_writable(path) != Some(false) && !matches!(self.look(path, world), AtPath::Folder) {
            self.changed.insert(world.locate(path), Change::Unknown(needs.clone()));
        }
    }

    /// Nothing that can be written is known any more. Folders stay.
    pub(crate) fn forget_all(&mut self, needs: &Needs) {
        self.changed.retain(|_, change| matches!(change, Change::Folder));
        self.links.clear();
        self.clobbered = Some(needs.clone());
    }

    /// Nothing below a folder is known any more.
    pub(crate) fn forget_below(&mut self, folder: &str, needs: &Needs, world: &dyn World) {
        // The paths alone don't show what was there before: forget everything not known to be elsewhere.
        let below = format!("{}/", world.locate(folder).trim_end_matches('/'));
        self.changed.retain(|location, _| !location.starts_with(&below));
        self.clobbered = Some(needs.clone());
    }

    /// What may have put anything at any path, a link too; nothing where all is known that was done.
    pub(crate) fn unknown_changes(&self) -> Option<&Needs> {
        self.all_spoiled.as_ref().or(self.clobbered.as_ref())
    }

    /// Bytes that a copy of it takes. Texts are shared.
    pub(crate) fn weight(&self) -> usize {
        let changed = self.changed.iter().map(|(path, change)| ENTRY + path.len() + change.weight());
        changed.sum::<usize>() + ENTRY * (self.spoiled.len() + self.links.len())
    }

    /// Makes of these files what they are where one of two paths left them.
    pub(crate) fn join(&mut self, other: &Self, world: &dyn World) {
        let mut joined = Vec::new();
        for path in differing(&self.changed, &other.changed) {
            let change = match (self.change_at(path, world), other.change_at(path, world)) {
                (Some(one), Some(two)) => join_changes(path, (&one, &two), world),
                _ => unknown(path),
            };
            joined.push((path.clone(), change));
        }
        self.changed.extend(joined);
        // What is a link in one of them only can be written in the other.
        for location in self.links.symmetric_difference(&other.links) {
            self.changed.insert(location.clone(), unknown(location));
        }
        self.links.retain(|location| other.links.contains(location));
        self.clobbered = self.clobbered.take().or_else(|| other.clobbered.clone());
        self.spoiled.extend(other.spoiled.iter().cloned());
        self.all_spoiled = self.all_spoiled.take().or_else(|| other.all_spoiled.clone());
    }

    /// What is at a location, as a change; nothing where it is not known.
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

    /// The locations of the files in volumes whose text scripts wrote.
    pub(crate) fn written_in_volumes(&self) -> impl Iterator<Item = &str> {
        let in_volumes = self.changed.iter().filter(|(location, _)| !location.starts_with('/'));
        in_volumes.filter(|(_, change)| matches!(change, Change::Written(_))).map(|(location, _)| location.as_str())
    }

    /// Returns true if no script has written, removed or hidden what is at a path.
    pub(crate) fn is_untouched(&self, path: &str, world: &dyn World) -> bool {
        !self.changed.contains_key(&world.locate(path))
    }

    /// Takes over the files that `before` has in other volumes than these, which a container could not reach.
    pub(crate) fn keep_others(&mut self, before: &Self, volumes: &[&str]) {
        for (location, change) in &before.changed {
            if location.split_once(':').is_some_and(|(volume, _)| !volumes.contains(&volume)) {
                self.changed.insert(location.clone(), change.clone());
            }
        }
    }

    /// Takes it that nothing is at a path.
    pub(crate) fn lack(&mut self, path: &str, world: &dyn World) {
        self.changed.insert(world.locate(path), Change::Removed);
    }

    /// Keeps what is in volumes, for later containers: their locations are not paths. What else is in
    /// volumes is not known to them anyway.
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

/// The text at a location, which branches left differently.
fn unknown(location: &str) -> Change {
    let place = match location.split_once(':') {
        Some((volume, inner)) if !location.starts_with('/') => format!("{inner} in volume {volume}"),
        _ => location.to_owned(),
    };
    Change::Unknown(Needs::branch("writes {}").with(place))
}

fn join_changes(path: &str, (one, two): (&Change, &Change), world: &dyn World) -> Change {
    match (one, two) {
        _ if one == two => one.clone(),
        (Change::Written(one), Change::Written(two)) if !world.meter().keep(one.size() + two.size()) => unknown(path),
        (Change::Written(one), Change::Written(two)) => {
            join_contents(one, two, world).map_or_else(|| unknown(path), Change::Written)
        }
        (Change::Unknown(needs), _) | (_, Change::Unknown(needs)) => Change::Unknown(needs.clone()),
        _ => unknown(path),
    }
}

/// Joins two files by their lines. A password or address that could hold line breaks may be assumed to hold none.
fn join_contents(one: &Content, two: &Content, world: &dyn World) -> Option<Content> {
    if let Some(joined) = one.join(two) {
        return Some(joined);
    }
    world.meter().lend(one.size() + two.size()).then_some(())?;
    let [one, two] = [one, two].map(|content| content.with_whole_lines(|start| world.assumes_one_line(start)));
    one.join(&two)
}
