//! The files of a container while its scripts run: the scripts' changes, layered over the initial files.

use std::collections::{BTreeMap, BTreeSet};

use super::content::FileContent;
use super::shared::{MAP_ENTRY_BYTES, list_differing_keys};
use super::world::{ContainerAtStartup, PathEntry};
use crate::needs::Needs;

/// The changes that scripts made to a container's files. Paths are absolute and normalised.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct ContainerFiles {
    changed: BTreeMap<String, ScriptChangeToPath>,
    /// The reason why every writable file that is not in `changed` is unknown; `None` if those files are unchanged.
    unknown_writes: Option<Needs>,
    /// The files that a concurrent command writes. They stay unknown even after the script overwrites them.
    permanently_unknown: BTreeSet<String>,
    /// The reason why all writable files stay unknown even after the script overwrites them.
    all_permanently_unknown: Option<Needs>,
    /// The volume-qualified paths of the symbolic links that scripts made to read-only files. A write through such a
    /// link fails.
    links: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum ScriptChangeToPath {
    Written(FileContent),
    Removed,
    Folder,
    Unknown(Needs),
}

impl ScriptChangeToPath {
    fn clone_size_in_bytes(&self) -> usize {
        if let Self::Written(content) = self { size_of_val(content.segments()) } else { 0 }
    }
}

impl ContainerFiles {
    /// Returns the file or folder that is currently at `path`.
    pub(crate) fn look_up_path(&self, path: &str, container: &dyn ContainerAtStartup) -> PathEntry {
        match self.changed.get(&container.to_volume_qualified_path(path)) {
            Some(ScriptChangeToPath::Written(content)) => return PathEntry::File(content.clone()),
            Some(ScriptChangeToPath::Removed) => return PathEntry::Missing,
            Some(ScriptChangeToPath::Folder) => return PathEntry::Folder,
            Some(ScriptChangeToPath::Unknown(needs)) => return PathEntry::Unknown(needs.clone()),
            None => {}
        }
        match (&self.unknown_writes, container.look_up_path(path)) {
            (None, seen) | (Some(_), seen @ PathEntry::Folder) => seen,
            (Some(needs), _) if container.is_writable(path) != Some(false) => {
                PathEntry::Unknown(Needs::thing("the text of {} after {}").with(path).with(needs))
            }
            (Some(_), seen) => seen,
        }
    }

    /// Returns the file or folder at `path`, moving out any written content. The caller edits the content and writes it
    /// back.
    pub(crate) fn look_up_path_and_move_out_written_content(
        &mut self,
        path: &str,
        container: &dyn ContainerAtStartup,
    ) -> PathEntry {
        match self.changed.get_mut(&container.to_volume_qualified_path(path)) {
            Some(ScriptChangeToPath::Written(content)) => PathEntry::File(std::mem::take(content)),
            _ => self.look_up_path(path, container),
        }
    }

    /// Replaces the content of the file at `path`. Does nothing if the file is read-only, and makes the content unknown
    /// if the write may fail or race with another command.
    pub(crate) fn write_file(&mut self, path: &str, content: FileContent, container: &dyn ContainerAtStartup) {
        self.record_change_unless_path_is_read_only(path, ScriptChangeToPath::Written(content), container);
    }

    /// Creates a symbolic link at `path` to a read-only file with the given content.
    pub(crate) fn create_symlink_to_read_only_file(
        &mut self,
        path: &str,
        content: FileContent,
        container: &dyn ContainerAtStartup,
    ) {
        let is_made = self.can_write(path, container) == Some(true);
        self.write_file(path, content, container);
        if is_made {
            self.links.insert(container.to_volume_qualified_path(path));
        }
    }

    /// Stops treating `path` as a symbolic link, because another file replaces the link.
    pub(crate) fn stop_treating_path_as_symlink(&mut self, path: &str, container: &dyn ContainerAtStartup) {
        if !self.links.is_empty() {
            self.links.remove(&container.to_volume_qualified_path(path));
        }
    }

    /// Removes a file, or a folder that a script created. A folder that existed at the container's start may be a
    /// mount, which cannot be removed, so that folder becomes unknown.
    pub(crate) fn remove_path(&mut self, path: &str, container: &dyn ContainerAtStartup) {
        self.stop_treating_path_as_symlink(path, container);
        let change = match container.look_up_path(path) {
            PathEntry::Folder => ScriptChangeToPath::Unknown(Needs::answer("whether {} can be removed").with(path)),
            _ => ScriptChangeToPath::Removed,
        };
        self.record_change_unless_path_is_read_only(path, change, container);
    }

    fn record_change_unless_path_is_read_only(
        &mut self,
        path: &str,
        change: ScriptChangeToPath,
        container: &dyn ContainerAtStartup,
    ) {
        let is_writable = self.can_write(path, container);
        if is_writable == Some(false) {
            return;
        }
        let location = container.to_volume_qualified_path(path);
        let unknown_reason: Option<Needs> = if self.permanently_unknown.contains(&location) {
            Some(Needs::thing("a command that runs at the same time"))
        } else if is_writable.is_none() {
            Some(Needs::answer("whether {} can be written").with(path))
        } else {
            self.all_permanently_unknown.clone()
        };
        self.changed.insert(location, unknown_reason.map_or(change, ScriptChangeToPath::Unknown));
    }

    /// Marks a file as unknown from now on, even if the script overwrites it.
    pub(crate) fn mark_file_unknown_despite_later_writes(
        &mut self,
        path: &str,
        needs: &Needs,
        container: &dyn ContainerAtStartup,
    ) {
        self.mark_file_unknown(path, needs, container);
        self.permanently_unknown.insert(container.to_volume_qualified_path(path));
    }

    /// Marks all writable files as unknown from now on, even if the script overwrites them.
    pub(crate) fn mark_writable_files_unknown_despite_later_writes(&mut self, needs: &Needs) {
        self.mark_writable_files_unknown(needs);
        self.all_permanently_unknown = Some(needs.clone());
    }

    /// Creates a folder at `path`, if the path is writable and no script has put anything there.
    pub(crate) fn make_folder_if_path_is_free_and_writable(&mut self, path: &str, container: &dyn ContainerAtStartup) {
        let location = container.to_volume_qualified_path(path);
        let is_free = matches!(self.changed.get(&location), None | Some(ScriptChangeToPath::Removed));
        if is_free && container.is_writable(path) == Some(true) {
            self.changed.insert(location, ScriptChangeToPath::Folder);
        }
    }

    /// Returns `Some(true)` if `path` is writable and its parent folder exists; `None` if that is unknown.
    pub(crate) fn can_write(&self, path: &str, container: &dyn ContainerAtStartup) -> Option<bool> {
        if !self.links.is_empty() && self.links.contains(&container.to_volume_qualified_path(path)) {
            return Some(false);
        }
        match self.parent_folder_exists(path, container) {
            Some(true) => container.is_writable(path),
            other => other,
        }
    }

    /// Returns `Some(true)` if the parent folder of `path` exists; `None` if that is unknown.
    pub(crate) fn parent_folder_exists(&self, path: &str, container: &dyn ContainerAtStartup) -> Option<bool> {
        let folder = path.rsplit_once('/').map_or("/", |(folder, _)| folder);
        if folder.is_empty() { Some(true) } else { self.is_known_or_assumed_folder(folder, container) }
    }

    /// Returns `Some(true)` if `path` is a folder. An unknown path is assumed to be a folder, because a server could
    /// not otherwise read the files that a script writes there.
    pub(crate) fn is_known_or_assumed_folder(&self, path: &str, container: &dyn ContainerAtStartup) -> Option<bool> {
        match self.look_up_path(path, container) {
            PathEntry::Missing | PathEntry::File(_) => Some(false),
            // The path was missing at the container's start, but a command may have created it since.
            PathEntry::Unknown(_) if matches!(container.look_up_path(path), PathEntry::Missing) => None,
            PathEntry::Folder | PathEntry::Unknown(_) => Some(true),
        }
    }

    /// Marks a writable file as unknown. A folder stays a folder.
    pub(crate) fn mark_file_unknown(&mut self, path: &str, needs: &Needs, container: &dyn ContainerAtStartup) {
        self.stop_treating_path_as_symlink(path, container);
        if container.is_writable(path) != Some(false)
            && !matches!(self.look_up_path(path, container), PathEntry::Folder)
        {
            self.changed.insert(container.to_volume_qualified_path(path), ScriptChangeToPath::Unknown(needs.clone()));
        }
    }

    /// Marks all writable files as unknown. Folders stay folders.
    pub(crate) fn mark_writable_files_unknown(&mut self, needs: &Needs) {
        self.changed.retain(|_, change| matches!(change, ScriptChangeToPath::Folder));
        self.links.clear();
        self.unknown_writes = Some(needs.clone());
    }

    /// Marks all files under `folder` as unknown.
    pub(crate) fn mark_folder_and_unchanged_writable_files_unknown(
        &mut self,
        folder: &str,
        needs: &Needs,
        container: &dyn ContainerAtStartup,
    ) {
        // The files that the folder had at the container's start can't be listed, so every writable file becomes
        // unknown, except those outside the folder that a script has changed.
        let below = format!("{}/", container.to_volume_qualified_path(folder).trim_end_matches('/'));
        self.changed.retain(|location, _| !location.starts_with(&below));
        self.unknown_writes = Some(needs.clone());
    }

    /// Returns the cause of changes that may have put any file or link at any path; `None` if all changes are known.
    pub(crate) fn reason_why_any_file_may_have_changed(&self) -> Option<&Needs> {
        self.all_permanently_unknown.as_ref().or(self.unknown_writes.as_ref())
    }

    /// Returns the bytes that a clone of the recorded changes allocates. Clones share the text of the files.
    pub(crate) fn clone_size_in_bytes(&self) -> usize {
        let changed =
            self.changed.iter().map(|(path, change)| MAP_ENTRY_BYTES + path.len() + change.clone_size_in_bytes());
        changed.sum::<usize>() + MAP_ENTRY_BYTES * (self.permanently_unknown.len() + self.links.len())
    }

    /// Joins these files with the files of another execution path, keeping only what is true on both paths.
    pub(crate) fn join_with_other_branch(&mut self, other_branch: &Self, container: &dyn ContainerAtStartup) {
        let mut joined = Vec::new();
        for path in list_differing_keys(&self.changed, &other_branch.changed) {
            let change = match (
                self.describe_current_entry_as_change(path, container),
                other_branch.describe_current_entry_as_change(path, container),
            ) {
                (Some(first), Some(second)) => join_branch_changes(path, &first, &second, container),
                _ => make_unknown_change_for_differing_branches(path),
            };
            joined.push((path.clone(), change));
        }
        self.changed.extend(joined);
        // A path that is a read-only link on only one branch is writable on the other, so it becomes unknown.
        for location in self.links.symmetric_difference(&other_branch.links) {
            self.changed.insert(location.clone(), make_unknown_change_for_differing_branches(location));
        }
        self.links.retain(|location| other_branch.links.contains(location));
        self.unknown_writes = self.unknown_writes.take().or_else(|| other_branch.unknown_writes.clone());
        self.permanently_unknown.extend(other_branch.permanently_unknown.iter().cloned());
        self.all_permanently_unknown =
            self.all_permanently_unknown.take().or_else(|| other_branch.all_permanently_unknown.clone());
    }

    /// Returns the file, folder or absence that is now at a volume-qualified path, as the change that would produce it;
    /// `None` if no script changed the path and its entry is unknown.
    fn describe_current_entry_as_change(
        &self,
        location: &str,
        container: &dyn ContainerAtStartup,
    ) -> Option<ScriptChangeToPath> {
        if let Some(change) = self.changed.get(location) {
            return Some(change.clone());
        }
        if self.unknown_writes.is_some() {
            return None;
        }
        match container.look_up_volume_qualified_path(location) {
            PathEntry::File(content) => Some(ScriptChangeToPath::Written(content)),
            PathEntry::Missing => Some(ScriptChangeToPath::Removed),
            PathEntry::Folder => Some(ScriptChangeToPath::Folder),
            PathEntry::Unknown(_) => None,
        }
    }

    /// Returns the `VOLUME:PATH` of each file in a volume to which a script wrote content.
    pub(crate) fn list_written_volume_files(&self) -> impl Iterator<Item = &str> {
        let in_volumes = self.changed.iter().filter(|(location, _)| !location.starts_with('/'));
        in_volumes
            .filter(|(_, change)| matches!(change, ScriptChangeToPath::Written(_)))
            .map(|(location, _)| location.as_str())
    }

    /// Returns true if no script has written `path`, removed it or made it unknown.
    pub(crate) fn is_path_unchanged_by_scripts(&self, path: &str, container: &dyn ContainerAtStartup) -> bool {
        !self.changed.contains_key(&container.to_volume_qualified_path(path))
    }

    /// Copies from `earlier_files` the changes in the volumes that the container does not mount and so could not
    /// modify.
    pub(crate) fn copy_earlier_changes_in_unmounted_volumes(&mut self, earlier_files: &Self, mounted_volumes: &[&str]) {
        for (location, change) in &earlier_files.changed {
            if location.split_once(':').is_some_and(|(volume, _)| !mounted_volumes.contains(&volume)) {
                self.changed.insert(location.clone(), change.clone());
            }
        }
    }

    /// Records that no file or folder exists at `path`.
    pub(crate) fn mark_path_missing(&mut self, path: &str, container: &dyn ContainerAtStartup) {
        self.changed.insert(container.to_volume_qualified_path(path), ScriptChangeToPath::Removed);
    }

    /// Discards all changes except those in volumes, which later containers of the Pod can see. Links become unknown.
    /// The marks that make all writable files unknown are dropped, because later containers treat the unchanged files
    /// of a volume as unknown anyway.
    pub(crate) fn discard_changes_outside_volumes(&mut self) {
        for link in std::mem::take(&mut self.links) {
            self.changed
                .insert(link, ScriptChangeToPath::Unknown(Needs::answer("what a link leads to in another container")));
        }
        self.changed.retain(|location, _| !location.starts_with('/'));
        self.unknown_writes = None;
        self.permanently_unknown.clear();
        self.all_permanently_unknown = None;
    }
}

/// Returns the change that makes a file unknown because two branches left it different.
fn make_unknown_change_for_differing_branches(location: &str) -> ScriptChangeToPath {
    let place = match location.split_once(':') {
        Some((volume, inner)) if !location.starts_with('/') => format!("{inner} in volume {volume}"),
        _ => location.to_owned(),
    };
    ScriptChangeToPath::Unknown(Needs::branch("writes {}").with(place))
}

fn join_branch_changes(
    pod_location: &str,
    first: &ScriptChangeToPath,
    second: &ScriptChangeToPath,
    container: &dyn ContainerAtStartup,
) -> ScriptChangeToPath {
    match (first, second) {
        _ if first == second => first.clone(),
        (ScriptChangeToPath::Written(first), ScriptChangeToPath::Written(second))
            if !container.budget_meter().keep(first.size_in_bytes() + second.size_in_bytes()) =>
        {
            make_unknown_change_for_differing_branches(pod_location)
        }
        (ScriptChangeToPath::Written(first), ScriptChangeToPath::Written(second)) => {
            join_branch_contents(first, second, container)
                .map_or_else(|| make_unknown_change_for_differing_branches(pod_location), ScriptChangeToPath::Written)
        }
        (ScriptChangeToPath::Unknown(needs), _) | (_, ScriptChangeToPath::Unknown(needs)) => {
            ScriptChangeToPath::Unknown(needs.clone())
        }
        _ => make_unknown_change_for_differing_branches(pod_location),
    }
}

/// Merges a file's contents from two branches line by line, if necessary assuming that an unknown password or address
/// contains no line break. Returns `None` if the contents don't differ by whole lines or the budget is exhausted.
fn join_branch_contents(
    first: &FileContent,
    second: &FileContent,
    container: &dyn ContainerAtStartup,
) -> Option<FileContent> {
    if let Some(joined) = first.join_branches_by_line(second) {
        return Some(joined);
    }
    container.budget_meter().lend(first.size_in_bytes() + second.size_in_bytes()).then_some(())?;
    let [mut first, mut second] = [first, second].map(|content| {
        content.assuming_no_line_break_in_unknown_values(|start| container.assumes_value_has_no_line_break(start))
    });
    first.end_last_line_like(&second);
    second.end_last_line_like(&first);
    first.join_branches_by_line(&second)
}
