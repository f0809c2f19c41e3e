//! Decides which files the commands of a container may write or execute.

use serde_json::Value;

use super::filesystem::ContainerMounts;
use super::images::ImageKnowledge;
use crate::kubernetes::{array_at, json_member, text_at};
use crate::workload::mount_paths::item_path;

/// The folders of an image that every user may write to.
const WORLD_WRITABLE_FOLDERS: [&str; 3] = ["/tmp", "/var/tmp", "/dev/shm"];

/// The execute bits of a file mode.
const EXECUTABLE: i64 = 0o111;

impl ContainerMounts<'_> {
    /// Returns true if `path` is on a mount that the container can't change: a ConfigMap, Secret, projected, downward
    /// API or image volume, or a mount or volume with `readOnly: true`.
    pub(crate) fn is_on_read_only_mount(&self, path: &str) -> bool {
        let Some((_, mount, _)) = self.find_mount_index_json_and_relative_path(path) else { return false };
        has_read_only_flag(mount)
            || self.mounts_config_map_secret_downward_or_projected(mount)
            || self.is_volume_source_of_mount_read_only(mount)
    }

    /// Returns true if a mount's volume is read-only in itself, regardless of the mount's `readOnly`.
    fn is_volume_source_of_mount_read_only(&self, mount: &Value) -> bool {
        let volume = self.volume_by_name(text_at(mount, "/name")).and_then(Value::as_object);
        volume.into_iter().flatten().any(|(kind, source)| kind == "image" || has_read_only_flag(source))
    }

    /// Returns the container's `runAsUser`; `None` if it is unset or root.
    pub(crate) fn run_as_user_if_set_and_not_root(&self) -> Option<i64> {
        self.user.non_root_uid
    }

    /// Returns true if a mount's volume is a ConfigMap, Secret, projected or downward API volume.
    pub(crate) fn mounts_config_map_secret_downward_or_projected(&self, mount: &Value) -> bool {
        self.volume_by_name(text_at(mount, "/name")).is_some_and(is_config_map_secret_downward_or_projected_volume)
    }

    /// Returns true if the container's commands can write to `path`; `None` if that depends on the permissions in the
    /// image.
    pub(crate) fn is_path_writable_if_known(&self, path: &str, images: &dyn ImageKnowledge) -> Option<bool> {
        if self.find_mount_index_json_and_relative_path(path).is_some() {
            // File ownership on a volume is ignored: a server that can't write to its volume does not start anyway.
            return Some(!self.is_on_read_only_mount(path));
        }
        let is_below = |folder: &str| is_in_folder(path, folder);
        if self.user.has_read_only_root {
            return Some(["/dev", "/proc"].into_iter().any(is_below));
        }
        (self.user.non_root_uid.is_none()
            || WORLD_WRITABLE_FOLDERS.into_iter().any(is_below)
            || self.is_in_image_workdir_or_initially_empty_folder(path, images))
        .then_some(true)
    }

    /// Returns true if `path` is in the image's working directory, or in a folder of the image that starts empty. The
    /// server is taken to be able to write to both.
    fn is_in_image_workdir_or_initially_empty_folder(&self, path: &str, images: &dyn ImageKnowledge) -> bool {
        let directory = images.default_working_directory(text_at(self.container, "/image"));
        directory.is_some_and(|folder| is_in_folder(path, folder))
            || images.is_in_initially_empty_folder(self.container, path)
    }

    /// Returns false if `path` is a ConfigMap's file whose mode has no execute bit, and true for any other path.
    pub(crate) fn is_executable_or_not_from_config_map(&self, path: &str) -> bool {
        let Some((mount, inner)) = self.find_mount_and_path_in_volume(path) else { return true };
        let source = self.volume_by_name(text_at(mount, "/name")).and_then(|volume| json_member(volume, "configMap"));
        let Some(source) = source.filter(|source| !source.is_null()) else { return true };
        let item = array_at(source, "/items").iter().find(|item| item_path(item) == inner);
        let mode = item.and_then(|item| json_member(item, "mode")).or_else(|| json_member(source, "defaultMode"));
        // Without `mode` or `defaultMode`, a ConfigMap's file has mode 0644, which is not executable.
        mode.and_then(Value::as_i64).is_some_and(|mode| mode & EXECUTABLE != 0)
    }
}

/// Returns true if a volume is a ConfigMap, Secret, projected or downward API volume.
fn is_config_map_secret_downward_or_projected_volume(volume: &Value) -> bool {
    ["configMap", "secret", "projected", "downwardAPI"]
        .iter()
        .any(|kind| json_member(volume, kind).is_some_and(|source| !source.is_null()))
}

fn is_in_folder(path: &str, folder: &str) -> bool {
    path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'))
}

/// Returns true if a mount or a volume source has `readOnly: true`.
fn has_read_only_flag(mount_or_source: &Value) -> bool {
    json_member(mount_or_source, "readOnly") == Some(&Value::Bool(true))
}
