//! Resolves a path in a container to a ConfigMap key, through mounts, `items` and projected volumes, before any script
//! runs.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::environment::ContainerEnvironment;
use super::pod::{PodContext, WORK_OF_FIELD, WORK_OF_LOOKUP};
use super::user::UserAndReadOnlyRoot;
use crate::kubernetes::{ObjectRef, Place, Pointer, Seen, array_at, json, json_member, string_in_map, text_at};
use crate::needs::Needs;
use crate::shell::normalise_path;
use crate::workload::mount_paths::{clean_path_in_volume, item_path, mount_path, path_below, sub_path};
use crate::workload::placeholder::is_template_placeholder;

/// The JSON pointers, within a source of a projected volume, to the paths of files that the kubelet generates, such as
/// a service account token.
const KUBELET_FILES: [&str; 5] = [
    "/serviceAccountToken/path",
    "/clusterTrustBundle/path",
    "/podCertificate/credentialBundlePath",
    "/podCertificate/keyPath",
    "/podCertificate/certificateChainPath",
];

/// The folders of the usual `PATH`.
pub(crate) const PROGRAM_FOLDERS: [&str; 6] =
    ["/bin", "/sbin", "/usr/bin", "/usr/sbin", "/usr/local/bin", "/usr/local/sbin"];

/// The content of a mounted file, with the place that it comes from.
#[derive(Debug, Clone)]
pub(crate) struct MountedFileText<'a> {
    /// The ConfigMap key or annotation that contains the file's text.
    pub(crate) place: Place,
    /// The file's text. It is borrowed unless it was decoded from `binaryData`.
    pub(crate) text: Cow<'a, str>,
}

/// The result of looking up a path in a container's mounts.
#[derive(Debug, Clone)]
pub(crate) enum MountedPathContent<'a> {
    File(MountedFileText<'a>),
    Missing,
    Folder,
    /// The content of the path is unknown; the `Needs` names the input that is missing to resolve it.
    Unknown(Needs),
}

/// The volume mounts of one container, through which its files are looked up.
pub(crate) struct ContainerMounts<'a> {
    pub(crate) pod: &'a PodContext<'a>,
    pub(crate) container: &'a Value,
    /// The user that runs the container's commands.
    pub(super) user: UserAndReadOnlyRoot,
    /// The names of the volumes into which an earlier init container may have written anything.
    pub(super) volumes_of_unread_scripts: Vec<String>,
    /// The container's volume mounts, in the order of `volumeMounts`.
    entries: Vec<MountEntry<'a>>,
}

/// One entry of a container's `volumeMounts`.
struct MountEntry<'a> {
    /// The cleaned `mountPath`.
    mount_path: Cow<'a, str>,
    /// The JSON of the `volumeMounts` entry, as the manifest declares it.
    mount: &'a Value,
    /// The mount's `subPath` or expanded `subPathExpr`: empty if it has neither, `None` if the expansion is unknown.
    sub_path: Option<String>,
}

impl<'a> ContainerMounts<'a> {
    /// Reads a container's mounts as the manifest declares them, before any start script runs.
    pub(crate) fn from_manifest(
        pod: &'a PodContext<'a>,
        container: &'a Value,
        environment: &ContainerEnvironment,
    ) -> Self {
        let mut entries = Vec::new();
        for mount in array_at(container, "/volumeMounts") {
            pod.meter.keep(WORK_OF_FIELD);
            let expression = text_at(mount, "/subPathExpr");
            let sub_path = if expression.is_empty() {
                Some(sub_path(mount).into_owned())
            } else if pod.meter.is_spent() {
                None
            } else {
                environment
                    .expand_kubernetes_env_references(expression)
                    .as_known_str()
                    .filter(|path| pod.meter.keep(path.len()))
                    .map(|path| clean_path_in_volume(path).into_owned())
            };
            entries.push(MountEntry { mount_path: mount_path(mount), mount, sub_path });
        }
        let user = UserAndReadOnlyRoot::from_security_context(pod.template, container);
        Self { pod, container, user, volumes_of_unread_scripts: Vec::new(), entries }
    }

    /// Returns true if a volume is mounted at or below `folder`.
    pub(crate) fn has_mount_at_or_below(&self, folder: &str) -> bool {
        self.entries.iter().any(|entry| path_below(folder.trim_end_matches('/'), &entry.mount_path).is_some())
    }

    /// Returns true if a volume may supply a program, which is named by its path or searched in the usual `PATH`.
    pub(crate) fn may_supply_program(&self, program: &str) -> bool {
        if !program.contains('/') {
            return PROGRAM_FOLDERS.iter().any(|folder| self.may_supply_file(&format!("{folder}/{program}")));
        }
        if !program.starts_with('/') {
            return true;
        }
        // In most images, `/bin` and `/sbin` are symlinks into `/usr`.
        let path = normalise_path(program);
        let short = path.strip_prefix("/usr").unwrap_or(&path);
        if short.starts_with("/bin/") || short.starts_with("/sbin/") {
            return self.may_supply_file(short) || self.may_supply_file(&format!("/usr{short}"));
        }
        self.may_supply_file(&path)
    }

    fn may_supply_file(&self, path: &str) -> bool {
        self.find_mount_index_json_and_relative_path(path).is_some()
            && !self.is_in_unshared_empty_dir(path)
            && !matches!(self.look_up_path(path), MountedPathContent::Missing)
    }

    /// Returns the mount that contains `path`, and the corresponding path within the volume. `None` if the path is on
    /// no volume, or if the mount's `subPathExpr` is unknown.
    pub(crate) fn find_mount_and_path_in_volume(&self, path: &str) -> Option<(&'a Value, String)> {
        let (index, mount, rest) = self.find_mount_index_json_and_relative_path(path)?;
        let sub_path = &self.entries.get(index)?.sub_path;
        let inner = match (sub_path.as_deref()?, rest) {
            ("", rest) => rest.to_owned(),
            (sub_path, "") => sub_path.to_owned(),
            (sub_path, rest) => [sub_path, "/", rest].concat(),
        };
        Some((mount, inner))
    }

    /// Returns true if `path` is a top-level entry of a ConfigMap, Secret, projected or downward API volume that is
    /// mounted without a `subPath`. The kubelet creates such an entry as a symlink into the volume's `..data` folder.
    pub(crate) fn is_kubelet_symlink_in_api_object_volume(&self, path: &str) -> bool {
        let Some((index, mount, rest)) = self.find_mount_index_json_and_relative_path(path) else { return false };
        let is_whole = self.entries.get(index).is_some_and(|entry| entry.sub_path.as_deref() == Some(""));
        is_whole
            && !rest.is_empty()
            && !rest.contains('/')
            && self.mounts_config_map_secret_downward_or_projected(mount)
    }

    /// Returns the innermost mount that contains `path`: its index, its `volumeMounts` entry, and the rest of the path
    /// below it. `None` if `path` is on no volume.
    pub(crate) fn find_mount_index_json_and_relative_path<'p>(
        &self,
        path: &'p str,
    ) -> Option<(usize, &'a Value, &'p str)> {
        self.pod.meter.work(WORK_OF_FIELD / 4 * self.entries.len() + path.len());
        let mut shortest = usize::MAX;
        let mut best_match = None;
        for (index, MountEntry { mount_path, mount, .. }) in self.entries.iter().enumerate() {
            let Some(rest) = path_below(mount_path, path) else { continue };
            // If two mounts have the same path, the later mount hides the earlier.
            if !mount_path.is_empty() && rest.len() <= shortest {
                shortest = rest.len();
                best_match = Some((index, *mount, rest.trim_start_matches('/')));
            }
        }
        best_match
    }

    /// Returns the Pod's volume with this name; `None` if the Pod template has no such volume.
    pub(crate) fn volume_by_name(&self, name: &str) -> Option<&'a Value> {
        self.pod.volume_by_name(name)
    }

    /// Looks up the file or folder that the mounts provide at `path`.
    pub(crate) fn look_up_path(&self, path: &str) -> MountedPathContent<'a> {
        if !self.pod.meter.work(WORK_OF_LOOKUP) {
            return MountedPathContent::Unknown(Needs::Budget);
        }
        let path = normalise_path(path);
        let Some((mount, inner)) = self.find_mount_and_path_in_volume(&path) else {
            let is_mounted = self.find_mount_index_json_and_relative_path(&path).is_some();
            let needs = if is_mounted {
                Needs::thing("{}, whose subPathExpr is not known")
            } else {
                Needs::thing("{}, which is in the image or is created at startup")
            };
            return MountedPathContent::Unknown(needs.with(&*path));
        };
        let name = text_at(mount, "/name");
        if self.pod.has_claim_template(name) {
            return MountedPathContent::Unknown(
                Needs::thing("{}, which is on the volume of claim template {}").with(&*path).with(name),
            );
        }
        let Some(volume) = self.volume_by_name(name) else {
            return MountedPathContent::Unknown(
                Needs::thing("volume {}, which the Pod template does not have")
                    .with_custom_reason_for_unknown_fact("the Pod template has no volume {}")
                    .with(name),
            );
        };
        if let Some(source) = json_member(volume, "configMap").filter(|source| !source.is_null()) {
            return self.look_up_path_in_config_map_volume(text_at(source, "/name"), source, &inner);
        }
        if let Some(projected) = json_member(volume, "projected").filter(|projected| !projected.is_null()) {
            return self.look_up_path_in_projected_volume(projected, &inner);
        }
        let secret = text_at(volume, "/secret/secretName");
        if !secret.is_empty() {
            let needs = Needs::thing("{}, which is in Secret {}");
            let needs =
                needs.with_custom_reason_for_unknown_fact("{} comes from Secret {}, which Plimsoll does not read");
            return MountedPathContent::Unknown(needs.with(&*path).with(secret));
        }
        MountedPathContent::Unknown(
            Needs::thing("{}, which is in volume {}")
                .with_custom_reason_for_unknown_fact("{} is in volume {}, whose content is unknown")
                .with(&*path)
                .with(name),
        )
    }

    /// Describes the ConfigMap key that should provide the file at `path` but does not exist, and lists the existing
    /// keys. `None` if the key exists, or if `path` is not in a known ConfigMap.
    pub(crate) fn describe_missing_config_map_key(&self, path: &str) -> Option<Needs> {
        /// The maximum number of a ConfigMap's existing keys that the message about a missing key lists.
        const MAX_NAMED: usize = 3;
        let (mount, inner) = self.find_mount_and_path_in_volume(path)?;
        let source = json_member(self.volume_by_name(text_at(mount, "/name"))?, "configMap")?;
        let name = text_at(source, "/name");
        let config_map = self.pod.look_up_config_map(name).found()?;
        let item = array_at(source, "/items").iter().find(|item| item_path(item) == inner);
        let key = item.map_or(inner.as_str(), |item| text_at(item, "/key"));
        let maps = ["data", "binaryData"].map(|field| json_member(config_map, field).and_then(Value::as_object));
        let existing_keys: Vec<&str> =
            maps.into_iter().flatten().flat_map(|map| map.keys()).map(String::as_str).collect();
        if key.is_empty() || existing_keys.contains(&key) {
            return None;
        }
        let has = match existing_keys.get(..MAX_NAMED.min(existing_keys.len())) {
            None | Some([]) => "nothing".to_owned(),
            Some(first) if first.len() < existing_keys.len() => format!("{} and others", first.join(", ")),
            Some(all) => all.join(", "),
        };
        let object = Needs::object(self.pod.config_map_ref(name));
        Some(
            Needs::thing("key {} of {}, which has {}")
                .with_custom_reason_for_unknown_fact("key {} is missing from {}, which has {}")
                .with(key)
                .with(object)
                .with(has),
        )
    }

    /// Returns the path in the container at which a file of a volume appears; `None` if the file is not mounted.
    pub(crate) fn container_path_of_volume_file(&self, volume_name: &str, path_in_volume: &str) -> Option<String> {
        for MountEntry { mount_path, mount, sub_path } in &self.entries {
            let Some(sub_path) = sub_path.as_deref().filter(|_| text_at(mount, "/name") == volume_name) else {
                continue;
            };
            let Some(rest) = path_in_volume.strip_prefix(sub_path) else { continue };
            if sub_path.is_empty() || rest.is_empty() || rest.starts_with('/') {
                return Some(normalise_path(&format!("{mount_path}/{rest}")).into_owned());
            }
        }
        None
    }

    /// Returns true if `path` is on no volume, or in an emptyDir that no init container mounts. No earlier container
    /// can have written there.
    pub(crate) fn is_unmounted_or_in_empty_dir_unused_by_init_containers(&self, path: &str) -> bool {
        let Some((_, mount, _)) = self.find_mount_index_json_and_relative_path(path) else { return true };
        let name = text_at(mount, "/name");
        self.charge_budget_for_mount_scan();
        let is_empty_dir = self.volume_by_name(name).is_some_and(|volume| json_member(volume, "emptyDir").is_some());
        let mut earlier = array_at(self.pod.template, "/spec/initContainers").iter();
        is_empty_dir
            && !earlier.any(|container| {
                array_at(container, "/volumeMounts").iter().any(|mount| text_at(mount, "/name") == name)
            })
    }

    /// Returns true if `path` is in an emptyDir.
    pub(crate) fn is_in_empty_dir_volume(&self, path: &str) -> bool {
        let volume = self
            .find_mount_index_json_and_relative_path(path)
            .and_then(|(_, mount, _)| self.volume_by_name(text_at(mount, "/name")));
        volume.is_some_and(|volume| json_member(volume, "emptyDir").is_some())
    }

    /// Returns true if `path` is in an emptyDir that no other container mounts.
    pub(crate) fn is_in_unshared_empty_dir(&self, path: &str) -> bool {
        let Some((_, mount, _)) = self.find_mount_index_json_and_relative_path(path) else { return false };
        let name = text_at(mount, "/name");
        self.charge_budget_for_mount_scan();
        let mut users = 0;
        for containers in ["/spec/containers", "/spec/initContainers"] {
            for container in array_at(self.pod.template, containers) {
                users += usize::from(
                    array_at(container, "/volumeMounts").iter().any(|mount| text_at(mount, "/name") == name),
                );
            }
        }
        users == 1 && self.volume_by_name(name).is_some_and(|volume| json_member(volume, "emptyDir").is_some())
    }

    /// Charges the work budget for scanning the volume mounts of all the Pod's containers.
    fn charge_budget_for_mount_scan(&self) {
        for containers in ["/spec/containers", "/spec/initContainers"] {
            for container in array_at(self.pod.template, containers) {
                self.pod.meter.work(WORK_OF_FIELD * (1 + array_at(container, "/volumeMounts").len()));
            }
        }
    }

    /// Lists the file names in a folder at which a whole ConfigMap is mounted; `None` for any other folder.
    pub(crate) fn list_files_of_config_map_mounted_at(&self, folder: &str) -> Option<Vec<String>> {
        let folder = normalise_path(folder);
        let (mount, path_in_volume) = self.find_mount_and_path_in_volume(&folder)?;
        let volume = self.volume_by_name(text_at(mount, "/name"))?;
        let source = json_member(volume, "configMap").filter(|_| path_in_volume.is_empty())?;
        let items = array_at(source, "/items");
        if !self.pod.meter.work(4 * WORK_OF_FIELD * items.len()) {
            return None;
        }
        if !items.is_empty() {
            return Some(items.iter().map(|item| item_path(item).into_owned()).collect());
        }
        match self.pod.look_up_config_map(text_at(source, "/name")) {
            Seen::Found(config_map) => {
                let mut names = Vec::new();
                for data in ["/data", "/binaryData"] {
                    let data = json::at(config_map, data).and_then(Value::as_object);
                    for (name, _) in data.into_iter().flatten() {
                        self.pod.meter.keep(WORK_OF_FIELD + name.len());
                        names.push(name.clone());
                    }
                }
                Some(names)
            }
            Seen::Absent | Seen::Unknown(_) => None,
        }
    }

    fn look_up_path_in_config_map_volume(
        &self,
        config_map_name: &str,
        volume_source: &Value,
        path_in_volume: &str,
    ) -> MountedPathContent<'a> {
        // In a ConfigMap volume, the kubelet makes each file a symlink to the file of the same name in the folder
        // `..data`, so `..data/x` is looked up as `x`.
        let path_in_volume = path_in_volume.strip_prefix("..data/").unwrap_or(path_in_volume);
        let key = config_map_key_for_path(volume_source, path_in_volume);
        self.pod.meter.work(WORK_OF_FIELD * array_at(volume_source, "/items").len());
        let optional = json_member(volume_source, "optional") == Some(&Value::Bool(true));
        let config_map = match self.pod.look_up_config_map(config_map_name) {
            Seen::Found(config_map) => config_map,
            Seen::Absent if optional => return MountedPathContent::Missing,
            Seen::Absent => {
                return MountedPathContent::Unknown(Needs::absent(self.pod.config_map_ref(config_map_name)));
            }
            Seen::Unknown(_) => {
                return MountedPathContent::Unknown(Needs::object(self.pod.config_map_ref(config_map_name)));
            }
        };
        if path_in_volume.is_empty() {
            return MountedPathContent::Folder;
        }
        if path_in_volume.starts_with("..") {
            return MountedPathContent::Unknown(Needs::thing("{}, which the kubelet makes").with(path_in_volume));
        }
        let Some(key) = key else { return MountedPathContent::Missing };
        if let Some(text) = string_in_map(config_map, "/data", key) {
            let place = Place::new(self.pod.config_map_ref(config_map_name), Pointer::new("/data").key(key));
            return MountedPathContent::File(MountedFileText { place, text: Cow::Borrowed(text) });
        }
        if let Some(encoded) = string_in_map(config_map, "/binaryData", key) {
            self.pod.meter.work(encoded.len());
            if let Some(text) = decode_base64_text(encoded) {
                let place = Place::new(self.pod.config_map_ref(config_map_name), Pointer::new("/binaryData").key(key));
                return MountedPathContent::File(MountedFileText { place, text: Cow::Owned(text) });
            }
            return MountedPathContent::Unknown(
                Needs::thing("binaryData key {} of {}")
                    .with(key)
                    .with(Needs::object(self.pod.config_map_ref(config_map_name))),
            );
        }
        MountedPathContent::Missing
    }

    fn look_up_path_in_projected_volume(&self, projected: &Value, path_in_volume: &str) -> MountedPathContent<'a> {
        if path_in_volume.is_empty() {
            return MountedPathContent::Folder;
        }
        // If several projected sources provide the same path, the last one wins, as observed with a real kubelet.
        for source in array_at(projected, "/sources").iter().rev() {
            if !self.pod.meter.work(WORK_OF_LOOKUP) {
                return MountedPathContent::Unknown(Needs::Budget);
            }
            if let Some(config_map) = json_member(source, "configMap") {
                match self.look_up_path_in_config_map_volume(text_at(config_map, "/name"), config_map, path_in_volume) {
                    MountedPathContent::Missing => {}
                    lookup => return lookup,
                }
            }
            let items = array_at(source, "/downwardAPI/items");
            self.pod.meter.work(WORK_OF_FIELD * items.len());
            for item in items {
                if item_path(item) == path_in_volume {
                    return self.read_downward_api_annotation_as_file(text_at(item, "/fieldRef/fieldPath"));
                }
            }
            if let Some(secret) = json_member(source, "secret").filter(|secret| !text_at(secret, "/name").is_empty()) {
                self.pod.meter.work(WORK_OF_FIELD * array_at(secret, "/items").len());
                if may_projected_secret_provide_path(secret, path_in_volume) {
                    let needs = Needs::thing("Secret {}, which Plimsoll does not read");
                    return MountedPathContent::Unknown(needs.with(text_at(secret, "/name")));
                }
            }
            if KUBELET_FILES.iter().any(|at| may_be_at_or_below_path(text_at(source, at), path_in_volume)) {
                return MountedPathContent::Unknown(Needs::thing("{}, which the kubelet makes").with(path_in_volume));
            }
        }
        MountedPathContent::Missing
    }

    /// Returns the file that a downward API item projects from the Pod field `field_path`. Only annotations are
    /// resolved, since only they contain configuration; any other field is unknown.
    fn read_downward_api_annotation_as_file(&self, field_path: &str) -> MountedPathContent<'a> {
        let key = field_path.strip_prefix("metadata.annotations['").and_then(|rest| rest.strip_suffix("']"));
        let Some(key) = key else { return MountedPathContent::Unknown(Needs::thing("the Pod's {}").with(field_path)) };
        match string_in_map(self.pod.template, "/metadata/annotations", key) {
            Some(text) => {
                let at = self.pod.template_at.join("metadata/annotations").key(key);
                MountedPathContent::File(MountedFileText {
                    place: Place::new(ObjectRef::of(self.pod.object), at),
                    text: Cow::Borrowed(text),
                })
            }
            None => MountedPathContent::Missing,
        }
    }
}

/// Returns true if a Secret in a projected volume may provide a file or folder at `path_in_volume`. Without `items`,
/// the Secret may have any key, and so any top-level file.
fn may_projected_secret_provide_path(secret: &Value, path_in_volume: &str) -> bool {
    let items = array_at(secret, "/items");
    // The kubelet's own folders in a projected volume, such as `..data`, contain the files of all sources.
    let path_in_volume = path_in_volume.strip_prefix("..data/").unwrap_or(path_in_volume);
    path_in_volume.starts_with("..")
        || (items.is_empty() && !path_in_volume.contains('/'))
        || items.iter().any(|item| may_be_at_or_below_path(text_at(item, "/path"), path_in_volume))
}

/// Returns true if `projected_path` may equal `path_in_volume` or lie below it.
fn may_be_at_or_below_path(projected_path: &str, path_in_volume: &str) -> bool {
    let cleaned = clean_path_in_volume(projected_path);
    let rest = cleaned.strip_prefix(path_in_volume);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/')) || is_template_placeholder(projected_path)
}

/// Decodes a `binaryData` value; `None` unless it is base64 of UTF-8 text.
fn decode_base64_text(encoded: &str) -> Option<String> {
    let encoded: String = encoded.split_ascii_whitespace().collect();
    String::from_utf8(STANDARD.decode(encoded).ok()?).ok()
}

/// Returns the ConfigMap key that a ConfigMap volume would mount at a path, honouring `items`; `None` if no key can
/// appear there.
fn config_map_key_for_path<'s>(volume_source: &'s Value, path_in_volume: &'s str) -> Option<&'s str> {
    let items = array_at(volume_source, "/items");
    if items.is_empty() {
        return (!path_in_volume.contains('/')).then_some(path_in_volume);
    }
    let item = items.iter().find(|item| item_path(item) == path_in_volume);
    item.map(|item| text_at(item, "/key"))
}
