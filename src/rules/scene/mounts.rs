//! Lists the files that ConfigMaps and Secrets mount into a container, before any script has run.

use std::borrow::Cow;

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{
    ConfigMapOrSecretKeys, Lookup, ObjectRef, Place, Pointer, array_at, json, string_in_map, text_at,
};
use crate::rules::define::door::Door;
use crate::workload::{clean_absolute_path, item_path, mount_path, path_below, sub_path};

/// A file that is mounted from a ConfigMap or a Secret.
pub(crate) struct MountedFile<'a> {
    pub(crate) path: String,
    /// The index of the file's mount in the container's `volumeMounts`.
    pub(crate) mount_index: usize,
    /// The ConfigMap and the key that provide the file; `None` for a Secret, or for a ConfigMap that is unknown.
    source: Option<(&'a Value, &'a str)>,
}

impl<'a> MountedFile<'a> {
    pub(crate) fn file_name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    pub(crate) fn contents(&self) -> Option<&'a str> {
        let (config_map, key) = self.source?;
        string_in_map(config_map, "/data", key)
    }

    /// Returns the place of the file's contents in its ConfigMap.
    pub(crate) fn place_in_config_map(&self) -> Option<Place> {
        let (config_map, key) = self.source?;
        Some(Place::new(ObjectRef::of(config_map), Pointer::new("/data").key(key)))
    }
}

impl<'a> Scene<'a> {
    /// Returns a ConfigMap of the workload's namespace. At admission, only the ConfigMaps that the server reads at
    /// startup are available.
    pub(crate) fn find_config_map(&self, name: &str) -> Option<&'a Value> {
        self.find_config_map_in_namespace(&self.workload().object.namespace, name)
    }

    /// Returns the keys of a `ConfigMap` or `Secret` in the workload's namespace. They are unknown at admission, where
    /// the same apply may still change them.
    pub(crate) fn find_config_map_or_secret_keys(&self, kind: &str, name: &str) -> Option<ConfigMapOrSecretKeys<'a>> {
        if self.context().door == Door::Admission {
            return None;
        }
        ConfigMapOrSecretKeys::look_up_if_all_keys_are_known(
            self.inventory(),
            kind,
            &self.workload().object.namespace,
            name,
        )
    }

    pub(super) fn find_config_map_in_namespace(&self, namespace: &str, name: &str) -> Option<&'a Value> {
        if name.is_empty() {
            return None;
        }
        let lookup = Lookup::Object(ObjectRef::new("v1", "ConfigMap", namespace, name));
        if self.context().door == Door::Admission && !self.workload().references.contains(&lookup) {
            return None;
        }
        self.inventory().first(&lookup).found()
    }

    /// Lists a container's mounted files whose paths are known from the keys of a ConfigMap, from `items` or from
    /// `subPath`.
    pub(crate) fn list_mounted_files(&self, container: &'a Value) -> Vec<MountedFile<'a>> {
        let mut files = Vec::new();
        for (index, mount) in array_at(container, "/volumeMounts").iter().enumerate() {
            if !text_at(mount, "/subPathExpr").is_empty() {
                continue;
            }
            let Some(volume) = self.find_volume_for_mount(mount) else { continue };
            for volume_source in array_at(volume, "/projected/sources").iter().chain([volume]) {
                self.collect_files_of_volume_source(&mut files, volume_source, index, mount);
            }
        }
        files
    }

    /// Returns the entry of the Pod's `volumes` that a volume mount refers to.
    pub(crate) fn find_volume_for_mount(&self, mount: &Value) -> Option<&'a Value> {
        array_at(self.pod_spec(), "/volumes").iter().find(|volume| text_at(volume, "/name") == text_at(mount, "/name"))
    }

    /// Appends to `files` the files of a volume, or of one source of a projected volume.
    fn collect_files_of_volume_source(
        &self,
        files: &mut Vec<MountedFile<'a>>,
        volume_source: &'a Value,
        mount_index: usize,
        mount: &'a Value,
    ) {
        let config_map = self.find_config_map(text_at(volume_source, "/configMap/name"));
        let Some(source) = json::at(volume_source, "/configMap").or_else(|| json::at(volume_source, "/secret")) else {
            return;
        };
        let (folder, sub_path) = (mount_path(mount), sub_path(mount));
        let items = array_at(source, "/items").iter();
        let mut keys: Vec<(&str, Cow<str>)> = items.map(|item| (text_at(item, "/key"), item_path(item))).collect();
        if keys.is_empty() {
            match config_map.and_then(|map| json::at(map, "/data")?.as_object()) {
                Some(data) => keys.extend(data.keys().map(|key| (key.as_str(), Cow::Borrowed(key.as_str())))),
                None if sub_path.is_empty() => {}
                None => keys.push((text_at(mount, "/subPath"), sub_path.clone())),
            }
        }
        for (key, inner) in keys {
            let path = match inner.strip_prefix(&*sub_path) {
                Some(_) if sub_path.is_empty() => format!("{folder}/{inner}"),
                Some(rest) if rest.is_empty() || rest.starts_with('/') => format!("{folder}{rest}"),
                _ => continue,
            };
            files.push(MountedFile { path, mount_index, source: config_map.map(|map| (map, key)) });
        }
    }
}

/// Returns the volume mount that contains `path`, with its index. Of nested mounts, the innermost wins.
pub(crate) fn find_mount_containing_path<'a>(container: &'a Value, path: &str) -> Option<(usize, &'a Value)> {
    if !path.starts_with('/') {
        return None;
    }
    let path = clean_absolute_path(path);
    let (mut innermost, mut shortest) = (None, usize::MAX);
    for (index, mount) in array_at(container, "/volumeMounts").iter().enumerate() {
        let folder = mount_path(mount);
        let Some(rest) = path_below(&folder, &path) else { continue };
        if !folder.is_empty() && rest.len() <= shortest {
            (innermost, shortest) = (Some((index, mount)), rest.len());
        }
    }
    innermost
}
