//! From a path in a container to the key of a ConfigMap, through mounts, items and projections, before any script ran.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::environment::Environment;
use super::pod::{Pod, WORK_OF_FIELD, WORK_OF_LOOKUP};
use super::user::User;
use crate::kubernetes::{ObjectRef, Place, Pointer, Seen, field, json, list, member, text};
use crate::needs::Needs;
use crate::shell::normalise;
use crate::workload::placeholder::is_to_be_filled_in;

/// The fields of a projected source that name a file whose content the kubelet gets.
const KUBELET_FILES: [&str; 5] = [
    "/serviceAccountToken/path",
    "/clusterTrustBundle/path",
    "/podCertificate/credentialBundlePath",
    "/podCertificate/keyPath",
    "/podCertificate/certificateChainPath",
];

/// A file that was found.
#[derive(Debug, Clone)]
pub(crate) struct Source<'a> {
    /// The location of its text.
    pub(crate) place: Place,
    /// Borrowed if it is stored as text.
    pub(crate) text: Cow<'a, str>,
}

/// What is at a path.
#[derive(Debug, Clone)]
pub(crate) enum Found<'a> {
    File(Source<'a>),
    Missing,
    Folder,
    /// What it would take to see it.
    Unknown(Needs),
}

/// The files of one container: what its mounts show.
pub(crate) struct Mounts<'a> {
    pub(crate) pod: &'a Pod<'a>,
    pub(crate) container: &'a Value,
    /// Who runs its commands.
    pub(super) user: User,
    /// The mounts of the container: the path without the slash at its end, the mount, and what of its volume it shows;
    /// nothing where that is not known.
    by_path: Vec<(&'a str, &'a Value, Option<String>)>,
}

impl<'a> Mounts<'a> {
    /// The files as the manifest mounts them, before any start script.
    pub(crate) fn of_manifest(pod: &'a Pod<'a>, container: &'a Value, environment: &Environment) -> Self {
        let mut by_path = Vec::new();
        for mount in list(container, "/volumeMounts") {
            pod.meter.keep(WORK_OF_FIELD);
            let expression = text(mount, "/subPathExpr");
            let sub_path = if expression.is_empty() {
                Some(text(mount, "/subPath").to_owned())
            } else if pod.meter.is_spent() {
                None
            } else {
                environment.expand(expression).known().filter(|path| pod.meter.keep(path.len())).map(str::to_owned)
            };
            let sub_path = sub_path.map(|path| path.trim_matches('/').to_owned());
            by_path.push((text(mount, "/mountPath").trim_end_matches('/'), mount, sub_path));
        }
        Self { pod, container, user: User::of_container(pod.template, container), by_path }
    }

    /// Whether something is mounted at or below a folder.
    pub(crate) fn are_below(&self, folder: &str) -> bool {
        self.by_path.iter().any(|(path, _, _)| {
            let rest = path.strip_prefix(folder.trim_end_matches('/'));
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        })
    }

    /// Where in its volume a path is: the mount, and the path in the volume; nothing where that is not known.
    pub(crate) fn place_in_volume(&self, path: &str) -> Option<(&'a Value, String)> {
        let (index, mount, rest) = self.mount(path)?;
        let (_, _, sub_path) = self.by_path.get(index)?;
        let inner = match (sub_path.as_deref()?, rest) {
            ("", rest) => rest.to_owned(),
            (sub_path, "") => sub_path.to_owned(),
            (sub_path, rest) => [sub_path, "/", rest].concat(),
        };
        Some((mount, inner))
    }

    /// Whether a path is a link which the kubelet makes: to the files of an object in `..data`, where the whole volume is
    /// mounted.
    pub(crate) fn is_link(&self, path: &str) -> bool {
        let Some((index, mount, rest)) = self.mount(path) else { return false };
        let is_whole = self.by_path.get(index).is_some_and(|(_, _, sub_path)| sub_path.as_deref() == Some(""));
        is_whole && !rest.is_empty() && !rest.contains('/') && self.is_of_object(mount)
    }

    /// The mount that a path is under: its index, the mount, and the rest of the path.
    pub(crate) fn mount<'p>(&self, path: &'p str) -> Option<(usize, &'a Value, &'p str)> {
        self.pod.meter.work(WORK_OF_FIELD / 4 * self.by_path.len() + path.len());
        let mut longest = 0;
        let mut found = None;
        for (index, (mount_path, mount, _)) in self.by_path.iter().enumerate() {
            let Some(rest) = path.strip_prefix(mount_path) else { continue };
            let is_under = !mount_path.is_empty() && (rest.is_empty() || rest.starts_with('/'));
            // Of two mounts at one path the later one is seen.
            if is_under && mount_path.len() >= longest {
                longest = mount_path.len();
                found = Some((index, *mount, rest.trim_start_matches('/')));
            }
        }
        found
    }

    /// The volume of a mount, by its name.
    pub(crate) fn volume(&self, name: &str) -> Option<&'a Value> {
        self.pod.volume(name)
    }

    /// What is at a path.
    pub(crate) fn find(&self, path: &str) -> Found<'a> {
        if !self.pod.meter.work(WORK_OF_LOOKUP) {
            return Found::Unknown(Needs::Budget);
        }
        let path = normalise(path);
        let Some((mount, inner)) = self.place_in_volume(&path) else {
            let is_mounted = self.mount(&path).is_some();
            let needs = if is_mounted {
                Needs::thing("{}, whose subPathExpr is not known")
            } else {
                Needs::thing("{}, which is in the image or is created at startup")
            };
            return Found::Unknown(needs.with(&*path));
        };
        let name = text(mount, "/name");
        if self.pod.has_claim_template(name) {
            return Found::Unknown(
                Needs::thing("{}, which is on the volume of claim template {}").with(&*path).with(name),
            );
        }
        let Some(volume) = self.volume(name) else {
            return Found::Unknown(
                Needs::thing("volume {}, which the Pod template does not have")
                    .because("the Pod template has no volume {}")
                    .with(name),
            );
        };
        if let Some(source) = member(volume, "configMap").filter(|source| !source.is_null()) {
            return self.find_in_config_map(text(source, "/name"), source, &inner);
        }
        if let Some(projected) = member(volume, "projected").filter(|projected| !projected.is_null()) {
            return self.find_in_projected(projected, &inner);
        }
        let secret = text(volume, "/secret/secretName");
        if !secret.is_empty() {
            let needs = Needs::thing("{}, which is in Secret {}");
            let needs = needs.because("{} comes from Secret {}, which Plimsoll does not read");
            return Found::Unknown(needs.with(&*path).with(secret));
        }
        Found::Unknown(
            Needs::thing("{}, which is in volume {}")
                .because("{} is in volume {}, whose content is unknown")
                .with(&*path)
                .with(name),
        )
    }

    /// The key that is to make the file at a path, where its ConfigMap has none of that name, with those that it has.
    pub(crate) fn missing_key(&self, path: &str) -> Option<Needs> {
        /// Keys that are named.
        const MAX_NAMED: usize = 3;
        let (mount, inner) = self.place_in_volume(path)?;
        let source = member(self.volume(text(mount, "/name"))?, "configMap")?;
        let name = text(source, "/name");
        let config_map = self.pod.config_map(name).found()?;
        let item = list(source, "/items").iter().find(|item| text(item, "/path") == inner);
        let key = item.map_or(inner.as_str(), |item| text(item, "/key"));
        let maps = ["data", "binaryData"].map(|field| member(config_map, field).and_then(Value::as_object));
        let there: Vec<&str> = maps.into_iter().flatten().flat_map(|map| map.keys()).map(String::as_str).collect();
        if key.is_empty() || there.contains(&key) {
            return None;
        }
        let has = match there.get(..MAX_NAMED.min(there.len())) {
            None | Some([]) => "nothing".to_owned(),
            Some(first) if first.len() < there.len() => format!("{} and others", first.join(", ")),
            Some(all) => all.join(", "),
        };
        let object = Needs::object(self.pod.config_map_ref(name));
        Some(
            Needs::thing("key {} of {}, which has {}")
                .because("key {} is missing from {}, which has {}")
                .with(key)
                .with(object)
                .with(has),
        )
    }

    /// The path at which a file of a volume shows, where there is one.
    pub(crate) fn path_of(&self, volume: &str, inner: &str) -> Option<String> {
        for (path, mount, sub_path) in &self.by_path {
            let Some(sub_path) = sub_path.as_deref().filter(|_| text(mount, "/name") == volume) else { continue };
            let Some(rest) = inner.strip_prefix(sub_path) else { continue };
            if sub_path.is_empty() || rest.is_empty() || rest.starts_with('/') {
                return Some(normalise(&format!("{path}/{rest}")).into_owned());
            }
        }
        None
    }

    /// Whether what is at a path is an emptyDir that no init container mounts, or is not a volume: nobody wrote there before
    /// this container, but itself.
    pub(crate) fn is_own_volume(&self, path: &str) -> bool {
        let Some((_, mount, _)) = self.mount(path) else { return true };
        let name = text(mount, "/name");
        self.count_mounts();
        let is_empty_dir = self.volume(name).is_some_and(|volume| member(volume, "emptyDir").is_some());
        let mut earlier = list(self.pod.template, "/spec/initContainers").iter();
        is_empty_dir
            && !earlier
                .any(|container| list(container, "/volumeMounts").iter().any(|mount| text(mount, "/name") == name))
    }

    /// Whether a path is in an emptyDir.
    pub(crate) fn is_empty_dir(&self, path: &str) -> bool {
        let volume = self.mount(path).and_then(|(_, mount, _)| self.volume(text(mount, "/name")));
        volume.is_some_and(|volume| member(volume, "emptyDir").is_some())
    }

    /// Whether a path is in an emptyDir that no other container mounts.
    pub(crate) fn is_private_volume(&self, path: &str) -> bool {
        let Some((_, mount, _)) = self.mount(path) else { return false };
        let name = text(mount, "/name");
        self.count_mounts();
        let mut users = 0;
        for containers in ["/spec/containers", "/spec/initContainers"] {
            for container in list(self.pod.template, containers) {
                users += usize::from(list(container, "/volumeMounts").iter().any(|mount| text(mount, "/name") == name));
            }
        }
        users == 1 && self.volume(name).is_some_and(|volume| member(volume, "emptyDir").is_some())
    }

    /// Takes what it costs to go through the mounts of all containers.
    fn count_mounts(&self) {
        for containers in ["/spec/containers", "/spec/initContainers"] {
            for container in list(self.pod.template, containers) {
                self.pod.meter.work(WORK_OF_FIELD * (1 + list(container, "/volumeMounts").len()));
            }
        }
    }

    /// The names in a folder that one ConfigMap makes.
    pub(crate) fn list(&self, folder: &str) -> Option<Vec<String>> {
        let folder = normalise(folder);
        let (mount, inner) = self.place_in_volume(&folder)?;
        let volume = self.volume(text(mount, "/name"))?;
        let source = member(volume, "configMap").filter(|_| inner.is_empty())?;
        let items = list(source, "/items");
        if !self.pod.meter.work(4 * WORK_OF_FIELD * items.len()) {
            return None;
        }
        if !items.is_empty() {
            return Some(items.iter().map(|item| text(item, "/path").to_owned()).collect());
        }
        match self.pod.config_map(text(source, "/name")) {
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

    fn find_in_config_map(&self, name: &str, source: &Value, inner: &str) -> Found<'a> {
        // The kubelet links every file to the one of this name in `..data`.
        let inner = inner.strip_prefix("..data/").unwrap_or(inner);
        let key = key_of(source, inner);
        self.pod.meter.work(WORK_OF_FIELD * list(source, "/items").len());
        let optional = member(source, "optional") == Some(&Value::Bool(true));
        let config_map = match self.pod.config_map(name) {
            Seen::Found(config_map) => config_map,
            Seen::Absent if optional => return Found::Missing,
            Seen::Absent => {
                return Found::Unknown(Needs::absent(self.pod.config_map_ref(name)));
            }
            Seen::Unknown(_) => return Found::Unknown(Needs::object(self.pod.config_map_ref(name))),
        };
        if inner.is_empty() {
            return Found::Folder;
        }
        if inner.starts_with("..") {
            return Found::Unknown(Needs::thing("{}, which the kubelet makes").with(inner));
        }
        let Some(key) = key else { return Found::Missing };
        if let Some(text) = field(config_map, "/data", key) {
            let place = Place::new(self.pod.config_map_ref(name), Pointer::new("/data").key(key));
            return Found::File(Source { place, text: Cow::Borrowed(text) });
        }
        if let Some(encoded) = field(config_map, "/binaryData", key) {
            self.pod.meter.work(encoded.len());
            if let Some(text) = decode(encoded) {
                let place = Place::new(self.pod.config_map_ref(name), Pointer::new("/binaryData").key(key));
                return Found::File(Source { place, text: Cow::Owned(text) });
            }
            return Found::Unknown(
                Needs::thing("binaryData key {} of {}").with(key).with(Needs::object(self.pod.config_map_ref(name))),
            );
        }
        Found::Missing
    }

    fn find_in_projected(&self, projected: &Value, inner: &str) -> Found<'a> {
        if inner.is_empty() {
            return Found::Folder;
        }
        // Where paths collide the last source wins, as seen under a kubelet.
        for source in list(projected, "/sources").iter().rev() {
            if !self.pod.meter.work(WORK_OF_LOOKUP) {
                return Found::Unknown(Needs::Budget);
            }
            if let Some(config_map) = member(source, "configMap") {
                match self.find_in_config_map(text(config_map, "/name"), config_map, inner) {
                    Found::Missing => {}
                    found => return found,
                }
            }
            let items = list(source, "/downwardAPI/items");
            self.pod.meter.work(WORK_OF_FIELD * items.len());
            for item in items {
                if text(item, "/path") == inner {
                    return self.find_annotation(text(item, "/fieldRef/fieldPath"));
                }
            }
            if let Some(secret) = member(source, "secret").filter(|secret| !text(secret, "/name").is_empty()) {
                self.pod.meter.work(WORK_OF_FIELD * list(secret, "/items").len());
                if self.pod.secrets_hide_volumes || may_give(secret, inner) {
                    let needs = Needs::thing("Secret {}, which Plimsoll does not read");
                    return Found::Unknown(needs.with(text(secret, "/name")));
                }
            }
            if KUBELET_FILES.iter().any(|at| may_be_at(text(source, at), inner)) {
                return Found::Unknown(Needs::thing("{}, which the kubelet makes").with(inner));
            }
        }
        Found::Missing
    }

    /// A field of the Pod that a downward API item projects: only annotations hold configuration.
    fn find_annotation(&self, path: &str) -> Found<'a> {
        let key = path.strip_prefix("metadata.annotations['").and_then(|rest| rest.strip_suffix("']"));
        let Some(key) = key else { return Found::Unknown(Needs::thing("the Pod's {}").with(path)) };
        match field(self.pod.template, "/metadata/annotations", key) {
            Some(text) => {
                let at = self.pod.template_at.join("metadata/annotations").key(key);
                Found::File(Source { place: Place::new(ObjectRef::of(self.pod.object), at), text: Cow::Borrowed(text) })
            }
            None => Found::Missing,
        }
    }
}

/// Returns true if a projected Secret may have a file or folder at a path. Without `items` it may have any key.
fn may_give(secret: &Value, inner: &str) -> bool {
    let items = list(secret, "/items");
    // The kubelet's own folders hold the files of all sources.
    let inner = inner.strip_prefix("..data/").unwrap_or(inner);
    inner.starts_with("..")
        || (items.is_empty() && !inner.contains('/'))
        || items.iter().any(|item| may_be_at(text(item, "/path"), inner))
}

/// Returns true if a projected file may be at a path, or in a folder there.
fn may_be_at(file: &str, inner: &str) -> bool {
    let rest = file.trim_start_matches("./").strip_prefix(inner);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/')) || is_to_be_filled_in(file)
}

/// What `binaryData` holds, where that is a text.
fn decode(encoded: &str) -> Option<String> {
    let encoded: String = encoded.split_ascii_whitespace().collect();
    String::from_utf8(STANDARD.decode(encoded).ok()?).ok()
}

/// The key whose file a volume of a ConfigMap has at a path.
fn key_of<'s>(source: &'s Value, inner: &'s str) -> Option<&'s str> {
    let items = list(source, "/items");
    if items.is_empty() {
        return (!inner.contains('/')).then_some(inner);
    }
    let item = items.iter().find(|item| text(item, "/path").trim_start_matches("./") == inner);
    item.map(|item| text(item, "/key"))
}
