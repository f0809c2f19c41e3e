//! Reads the paths of mounts and volumes as the kubelet does, so that each spelling means what the plain path means.
//!
//! Only a mount's identity, as in the mark or a merge, and the API server's own validation use the written text.

use std::borrow::Cow;

use serde_json::Value;

use crate::kubernetes::text_at;
use crate::shell::normalise_path;

/// Returns the cleaned `mountPath` of a volume mount.
pub(crate) fn mount_path(mount: &Value) -> Cow<'_, str> {
    clean_absolute_path(text_at(mount, "/mountPath"))
}

/// Returns the cleaned `subPath` of a volume mount; empty if it has none, or names the whole volume.
pub(crate) fn sub_path(mount: &Value) -> Cow<'_, str> {
    clean_path_in_volume(text_at(mount, "/subPath"))
}

/// Returns the cleaned `path` of one of a volume's `items`.
pub(crate) fn item_path(item: &Value) -> Cow<'_, str> {
    clean_path_in_volume(text_at(item, "/path"))
}

/// Cleans a path that starts at the root even without a leading slash. It ends with no slash, so the root is empty.
pub(crate) fn clean_absolute_path(path: &str) -> Cow<'_, str> {
    let cleaned = normalise_path(path);
    if cleaned == "/" { Cow::Borrowed("") } else { cleaned }
}

/// Cleans a path within a volume. It has no slash at either end, so the top of the volume is empty.
pub(crate) fn clean_path_in_volume(path: &str) -> Cow<'_, str> {
    if path.is_empty() || !path.split('/').any(|part| matches!(part, "" | "." | "..")) {
        return Cow::Borrowed(path);
    }
    Cow::Owned(normalise_path(path).trim_start_matches('/').to_owned())
}

/// Returns the rest of `path` below `folder`, which is empty for the folder itself; `None` if it lies elsewhere. Both
/// are cleaned paths in a container.
pub(crate) fn path_below<'p>(folder: &str, path: &'p str) -> Option<&'p str> {
    let (rest, resolved) = (strip_folder(folder, path), follow_var_run(path));
    // A script's paths are compared with every mount, so only those in `/run` are compared twice.
    if rest.is_some() || !resolved.starts_with("/run") {
        return rest;
    }
    strip_folder(follow_var_run(folder), resolved)
}

fn strip_folder<'p>(folder: &str, path: &'p str) -> Option<&'p str> {
    match path.strip_prefix(folder)? {
        "" => Some(""),
        rest => rest.strip_prefix('/'),
    }
}

/// `/var/run` is a symlink to `/run` in all images, and the container runtime follows it for a mount too.
fn follow_var_run(path: &str) -> &str {
    match path.strip_prefix("/var") {
        Some(rest) if strip_folder("/run", rest).is_some() => rest,
        _ => path,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mount_path_starts_at_the_root() {
        for written in ["/etc/redis", "etc/redis", "./etc/redis/", "//etc//redis", "/etc/a/../redis/.", "../etc/redis"]
        {
            assert_eq!(clean_absolute_path(written), "/etc/redis", "{written}");
        }
        for written in ["", "/", ".", "/a/.."] {
            assert_eq!(clean_absolute_path(written), "", "{written}");
        }
    }

    #[test]
    fn a_path_in_a_volume_keeps_names_that_begin_with_dots() {
        for (written, cleaned) in
            [("./a.conf", "a.conf"), ("a//b/./", "a/b"), (".", ""), ("./", ""), ("..data/.a", "..data/.a")]
        {
            assert_eq!(clean_path_in_volume(written), cleaned);
        }
    }

    #[test]
    fn a_path_is_below_a_folder_by_whole_names_and_through_var_run() {
        for (folder, path, rest) in [
            ("/data", "/data", Some("")),
            ("/data", "/data/a/b", Some("a/b")),
            ("/data", "/database", None),
            ("/var/run/redis", "/run/redis/a", Some("a")),
            ("/run", "/var/run/redis", Some("redis")),
            ("/var", "/var/run/redis", Some("run/redis")),
            ("/var", "/run/redis", None),
            ("/runtime", "/var/runtime", None),
        ] {
            assert_eq!(path_below(folder, path), rest, "{folder} {path}");
        }
    }
}
