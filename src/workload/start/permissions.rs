//! What the commands of a container may do with its files: change them, or run them.

use serde_json::Value;

use super::filesystem::Mounts;
use super::images::Images;
use crate::kubernetes::{list, member, text};

/// Folders of an image in which everybody may write.
const FOR_ALL: [&str; 3] = ["/tmp", "/var/tmp", "/dev/shm"];

/// The bits of a file's mode with which somebody may run it.
const EXECUTABLE: i64 = 0o111;

impl Mounts<'_> {
    /// Whether a mount gives what is at a path, and no command of the container can change it: the file of an object, or
    /// a volume that is mounted read-only.
    pub(crate) fn is_given(&self, path: &str) -> bool {
        let Some((_, mount, _)) = self.mount(path) else { return false };
        is_read_only(mount) || self.is_of_object(mount) || self.is_read_only_volume(mount)
    }

    /// Whether the volume of a mount is read-only wherever it is mounted.
    fn is_read_only_volume(&self, mount: &Value) -> bool {
        let volume = self.volume(text(mount, "/name")).and_then(Value::as_object);
        volume.into_iter().flatten().any(|(kind, source)| kind == "image" || is_read_only(source))
    }

    /// The user of the manifest that runs the commands, where that is not root.
    pub(crate) fn plain_user(&self) -> Option<i64> {
        self.user.plain
    }

    /// Whether the volume of a mount is made of objects.
    pub(crate) fn is_of_object(&self, mount: &Value) -> bool {
        self.volume(text(mount, "/name")).is_some_and(is_object_volume)
    }

    /// Whether a command of the container can change what is at a path; nothing where the image decides who may.
    pub(crate) fn is_writable(&self, path: &str, images: &dyn Images) -> Option<bool> {
        if self.mount(path).is_some() {
            // A volume belongs to the server: one that can't write there does not come up.
            return Some(!self.is_given(path));
        }
        let is_below = |folder: &str| is_in_folder(path, folder);
        if self.user.has_read_only_root {
            return Some(["/dev", "/proc"].into_iter().any(is_below));
        }
        (self.user.plain.is_none() || FOR_ALL.into_iter().any(is_below) || self.is_server_path(path, images))
            .then_some(true)
    }

    /// Whether a path is in a folder that the image provides for the server.
    fn is_server_path(&self, path: &str, images: &dyn Images) -> bool {
        let directory = images.working_directory(text(self.container, "/image"));
        directory.is_some_and(|folder| is_in_folder(path, folder)) || images.is_fresh_folder(self.container, path)
    }

    /// Whether the file of a ConfigMap may be run as a program: its mode says so.
    pub(crate) fn is_executable(&self, path: &str) -> bool {
        let Some((mount, inner)) = self.place_in_volume(path) else { return true };
        let source = self.volume(text(mount, "/name")).and_then(|volume| member(volume, "configMap"));
        let Some(source) = source.filter(|source| !source.is_null()) else { return true };
        let item = list(source, "/items").iter().find(|item| text(item, "/path") == inner);
        let mode = item.and_then(|item| member(item, "mode")).or_else(|| member(source, "defaultMode"));
        // Without one it is 0644.
        mode.and_then(Value::as_i64).is_some_and(|mode| mode & EXECUTABLE != 0)
    }
}

/// Whether the files of a volume come from API objects.
fn is_object_volume(volume: &Value) -> bool {
    ["configMap", "secret", "projected", "downwardAPI"]
        .iter()
        .any(|kind| member(volume, kind).is_some_and(|source| !source.is_null()))
}

fn is_in_folder(path: &str, folder: &str) -> bool {
    path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'))
}

/// Whether a mount or the source of a volume says that nothing is written there.
fn is_read_only(mount: &Value) -> bool {
    member(mount, "readOnly") == Some(&Value::Bool(true))
}
