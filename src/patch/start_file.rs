//! Gives an operator's Pod a configuration file for its start. The file is an annotation in a downward API volume. It
//! takes the place of the owner's file and includes that last, so that the owner's directives win.
//!
//! A file whose variables the operator expands must keep its place. Such a Pod gets only a maxmemory, by a variable.

use serde_json::{Value, json};

use super::edit::{self, TreeError};
use crate::kubernetes::{Pointer, array_at, string_in_map, text_at};
use crate::operators::StartFile;
use crate::redis::Server;
use crate::workload::{START_ANNOTATION, clean_absolute_path, mount_path, path_below};

const VOLUME: &str = "plimsoll-start";
const FOLDER: &str = "/plimsoll-start";
const NAME: &str = "start.conf";
const PATH: &str = "/plimsoll-start/start.conf";
/// No Pod has this annotation, so its file is empty.
const UNSET_ANNOTATION: &str = "plimsoll.dev/unset";

/// A start file that fits one Pod.
pub(crate) struct StartFilePlan {
    variable: &'static str,
    /// The server, and the init container that writes its configuration.
    containers: Vec<Pointer>,
    /// The line that includes the owner's file; `None` if the Pod has no such file.
    include: Option<String>,
    /// The owner's file, if the volume of the start file has to show it.
    copy: Option<ConfigMapKey>,
    /// True if `variable` takes the maxmemory itself, and the Pod gets no file.
    is_variable_only: bool,
}

struct ConfigMapKey {
    config_map: String,
    key: String,
}

impl StartFilePlan {
    /// Plans the file for a Pod or a Pod template. Returns `None` if the server would not read it, or could not read the
    /// owner's file beside it.
    pub(crate) fn new(pod: &Value, server_name: &str, file: &StartFile) -> Option<Self> {
        let server_at = find_container(pod, "/spec/containers", server_name)?;
        let init_at = find_container(pod, "/spec/initContainers", file.init_container);
        let image = text_at(server_at.find(pod)?, "/image");
        if !has_reader(pod, server_name, file) {
            return None;
        }
        let writer = init_at.as_ref().unwrap_or(&server_at).find(pod)?;
        if let Some(init) = init_at.clone().filter(|_| may_expand_owners_file(pod, writer, file)) {
            let (variable, containers) = (file.maxmemory_variable, vec![init]);
            return Some(Self { variable, containers, include: None, copy: None, is_variable_only: true });
        }
        let path = read_path(writer, file)?;
        let mut copy = None;
        let include = if path == PATH {
            // The webhook is called a second time.
            let text = string_in_map(pod, "/metadata/annotations", START_ANNOTATION)?;
            text.lines().find(|line| line.starts_with("include ")).map(str::to_owned)
        } else {
            match (may_mount(pod, writer, path, init_at.is_some()), init_at.is_some()) {
                (false, true) => None,
                // A plain `include` would stop the server if the file is missing.
                _ if Server::of_image(image).certainly_supports_include_globs() => Some(format_glob_include(path)?),
                (false, false) => None,
                (true, _) => {
                    copy = find_config_map_key(pod, writer, path);
                    Some(format!("include {FOLDER}/{}", copy.as_ref()?.key))
                }
            }
        };
        let containers = init_at.into_iter().chain([server_at]).collect();
        Some(Self { variable: file.variable, containers, include, copy, is_variable_only: false })
    }

    fn build_volume(&self) -> Value {
        let show = |path: &str, annotation: &str| {
            let source = json!({"fieldPath": format!("metadata.annotations['{annotation}']")});
            json!({"items": [{"path": path, "fieldRef": source}]})
        };
        let start = show(NAME, START_ANNOTATION);
        let Some(ConfigMapKey { config_map, key }) = &self.copy else {
            return json!({"name": VOLUME, "downwardAPI": start});
        };
        // A later source replaces the file of an earlier one. So the included file exists even if the key is removed.
        let sources = json!([
            {"downwardAPI": show(key, UNSET_ANNOTATION)},
            {"configMap": {"name": config_map, "optional": true}},
            {"downwardAPI": start},
        ]);
        json!({"name": VOLUME, "projected": {"sources": sources}})
    }

    /// Writes the file, with these lines before the owner's. The first one is the maxmemory.
    pub(crate) fn write(&self, pod: &mut Value, lines: &[String]) -> Result<(), TreeError> {
        if self.is_variable_only
            && let Some((line, container)) = lines.first().zip(self.containers.first())
        {
            record_start_lines(pod, std::slice::from_ref(line))?;
            return self.set_variable(pod, container, line.rsplit(' ').next().unwrap_or_default());
        }
        record_start_lines(pod, &[lines, self.include.as_slice()].concat())?;
        add_unless_named(pod, &Pointer::new("/spec/volumes"), self.build_volume())?;
        for container in &self.containers {
            let mount = json!({"name": VOLUME, "mountPath": FOLDER, "readOnly": true});
            add_unless_named(pod, &container.key("volumeMounts"), mount)?;
            self.set_variable(pod, container, PATH)?;
        }
        Ok(())
    }

    fn set_variable(&self, pod: &mut Value, container: &Pointer, value: &str) -> Result<(), TreeError> {
        let (env, variable) = (container.key("env"), json!({"name": self.variable, "value": value}));
        match array_at(pod, env.as_str()).iter().rposition(|entry| entry["name"] == self.variable) {
            Some(index) => edit::set(pod, &env.key(index), variable).map(drop),
            None => add_unless_named(pod, &env, variable),
        }
    }
}

/// Returns true unless the operator's init container certainly leaves the variables in the owner's file as they are.
fn may_expand_owners_file(pod: &Value, init: &Value, file: &StartFile) -> bool {
    let may_be_on = match array_at(init, "/env").iter().rfind(|entry| entry["name"] == file.expansion_variable) {
        Some(entry) => !matches!(entry["value"].as_str(), Some("" | "false")),
        None => !array_at(init, "/envFrom").is_empty(),
    };
    may_be_on && read_path(init, file).is_none_or(|path| path != PATH && may_mount(pod, init, path, true))
}

/// Writes the annotation that shows which directives a Pod has got for its start.
pub(crate) fn record_start_lines(pod: &mut Value, lines: &[String]) -> Result<(), TreeError> {
    let at = Pointer::new("/metadata/annotations").key(START_ANNOTATION);
    edit::set(pod, &at, Value::from(lines.join("\n") + "\n")).map(drop)
}

/// Returns true if the operator's init container writes a maxmemory itself, which the start file would override.
pub(crate) fn has_operators_maxmemory(pod: &Value, file: &StartFile) -> bool {
    let init = array_at(pod, "/spec/initContainers").iter().find(|container| container["name"] == file.init_container);
    init.is_some_and(|init| array_at(init, "/env").iter().any(|entry| entry["name"] == file.maxmemory_variable))
}

/// Returns false if neither the operator's init container nor the server's entrypoint would include a file.
pub(crate) fn has_reader(pod: &Value, server_name: &str, file: &StartFile) -> bool {
    let server = array_at(pod, "/spec/containers").iter().find(|container| container["name"] == server_name);
    find_container(pod, "/spec/initContainers", file.init_container).is_some()
        || server.is_some_and(|server| file.may_be_read_by_image(text_at(server, "/image")))
}

/// Finds the source of the file at `path`, if only the mount of a whole ConfigMap can have it.
fn find_config_map_key(pod: &Value, container: &Value, path: &str) -> Option<ConfigMapKey> {
    let path = clean_absolute_path(path);
    let mut mounts = Vec::new();
    for mount in array_at(container, "/volumeMounts") {
        mounts.extend(path_below(&mount_path(mount), &path).map(|key| (mount, key)));
    }
    // The operator's own volume may be mounted further up, and the deepest mount hides the others.
    let (mount, key) = mounts.into_iter().min_by_key(|(_, key)| key.len())?;
    let volume = array_at(pod, "/spec/volumes").iter().find(|volume| volume["name"] == mount["name"])?;
    let config_map = volume["configMap"]["name"].as_str()?;
    let is_whole = array_at(volume, "/configMap/items").is_empty()
        && ["/subPath", "/subPathExpr"].iter().all(|field| text_at(mount, field).is_empty());
    let is_key = !["", NAME].contains(&key) && !key.contains('/') && !key.starts_with("..");
    (is_whole && is_key).then(|| ConfigMapKey { config_map: config_map.to_owned(), key: key.to_owned() })
}

fn find_container(pod: &Value, list: &str, name: &str) -> Option<Pointer> {
    Some(Pointer::new(list).key(array_at(pod, list).iter().position(|container| container["name"] == name)?))
}

/// Returns the path of the file that a container includes; `None` if it is unknown, or can't stand in a glob.
fn read_path<'a>(container: &'a Value, file: &StartFile) -> Option<&'a str> {
    let Some(variable) = array_at(container, "/env").iter().rfind(|entry| entry["name"] == file.variable) else {
        return array_at(container, "/envFrom").is_empty().then_some(file.default_path);
    };
    let path = text_at(variable, "/value");
    let is_plain = path.chars().all(|letter| letter.is_ascii_alphanumeric() || "/._-".contains(letter));
    (path.starts_with('/') && is_plain).then_some(path)
}

/// Returns true if a volume of `container` may have the file. An `emptyDir` is still empty when the operator's init
/// container looks.
fn may_mount(pod: &Value, container: &Value, path: &str, is_init_container: bool) -> bool {
    array_at(container, "/volumeMounts").iter().any(|mount| {
        let volume = array_at(pod, "/spec/volumes").iter().find(|volume| volume["name"] == mount["name"]);
        let is_empty = is_init_container && volume.is_some_and(|volume| volume.get("emptyDir").is_some());
        !is_empty && path_below(&mount_path(mount), &clean_absolute_path(path)).is_some()
    })
}

fn format_glob_include(path: &str) -> Option<String> {
    let (start, last) = path.split_at_checked(path.len().checked_sub(1)?)?;
    Some(format!("include {start}[{last}]"))
}

fn add_unless_named(pod: &mut Value, list: &Pointer, item: Value) -> Result<(), TreeError> {
    let mut items = array_at(pod, list.as_str()).to_vec();
    if items.iter().all(|other| other["name"] != item["name"]) {
        items.push(item);
        edit::set(pod, list, Value::Array(items))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: StartFile = StartFile {
        variable: "FILE",
        default_path: "/conf/own.conf",
        init_container: "init",
        maxmemory_variable: "MAX",
        expansion_variable: "EXPAND",
        image: "opstree/redis",
        gate: "",
        cost_without: "",
        cost_without_reader: "",
    };

    /// Returns the text of the start file of a Pod with this server; `None` if it gets none.
    fn write(tag: &str, server: &Value, init: &[Value]) -> Option<String> {
        let mut container = json!({"name": "cart", "image": format!("quay.io/opstree/redis:{tag}")});
        json_patch::merge(&mut container, server);
        let volumes = json!([{"name": "own", "configMap": {"name": "own"}}, {"name": "empty", "emptyDir": {}}]);
        let mut pod = json!({"spec": {"containers": [container], "initContainers": init, "volumes": volumes}});
        let lines = ["maxmemory 96mb".to_owned()];
        StartFilePlan::new(&pod, "cart", &FILE)?.write(&mut pod, &lines).unwrap();
        let once = pod.clone();
        StartFilePlan::new(&pod, "cart", &FILE)?.write(&mut pod, &lines).unwrap();
        assert_eq!(pod, once);
        for container in array_at(&pod, "/spec/containers").iter().chain(array_at(&pod, "/spec/initContainers")) {
            assert_eq!(container["env"], json!([{"name": "FILE", "value": PATH}]));
            assert_eq!(array_at(container, "/volumeMounts").last()?["name"], VOLUME);
        }
        Some(pod["metadata"]["annotations"][START_ANNOTATION].as_str()?.to_owned())
    }

    fn mounting(volume: &str) -> Value {
        json!({"volumeMounts": [{"name": volume, "mountPath": "/conf"}]})
    }

    #[test]
    fn the_owners_file_is_included_last_by_a_glob() {
        assert_eq!(write("v7.0.15", &mounting("own"), &[]).unwrap(), "maxmemory 96mb\ninclude /conf/own.con[f]\n");
        let named = json!({"env": [{"name": "FILE", "value": "/x/y.cfg"}]});
        assert_eq!(write("v8.0.1", &named, &[]).unwrap(), "maxmemory 96mb\ninclude /x/y.cf[g]\n");
    }

    #[test]
    fn a_server_that_may_lack_globs_includes_only_a_file_that_always_exists() {
        for tag in ["v6.2.5", "latest"] {
            assert_eq!(
                write(tag, &mounting("own"), &[]).unwrap(),
                "maxmemory 96mb\ninclude /plimsoll-start/own.conf\n"
            );
            let part = json!({"volumeMounts": [{"name": "own", "mountPath": "/conf/own.conf", "subPath": "a"}]});
            assert_eq!(write(tag, &part, &[]), None);
            assert_eq!(write(tag, &mounting("empty"), &[]), None);
            assert_eq!(write(tag, &json!({}), &[]).unwrap(), "maxmemory 96mb\n");
        }
    }

    #[test]
    fn an_unknown_path_or_entrypoint_gets_no_file() {
        for server in [
            json!({"env": [{"name": "FILE", "valueFrom": {"secretKeyRef": {"name": "a", "key": "b"}}}]}),
            json!({"env": [{"name": "FILE", "value": "/a b/$(C)"}]}),
            json!({"envFrom": [{"secretRef": {"name": "a"}}]}),
            json!({"image": "redis:7.4"}),
            json!({"image": "redis"}),
            json!({"image": "registry.example.com/mirror/redis:7.4"}),
        ] {
            assert_eq!(write("v7.0.15", &server, &[]), None, "{server}");
        }
    }

    #[test]
    fn a_file_whose_variables_are_expanded_keeps_its_place() {
        let expand = json!({"name": "EXPAND", "value": "true"});
        let init = json!({"name": "init", "env": [expand], "volumeMounts": mounting("own")["volumeMounts"]});
        let server = json!({"name": "cart", "image": "quay.io/opstree/redis:v7.4.0"});
        let volumes = json!([{"name": "own", "configMap": {"name": "own"}}]);
        let mut pod = json!({"spec": {"containers": [server], "initContainers": [init], "volumes": volumes}});
        let mut wanted = pod["spec"].clone();
        wanted["initContainers"][0]["env"] = json!([expand, {"name": "MAX", "value": "96mb"}]);
        for _ in 0..2 {
            let lines = ["maxmemory 96mb".to_owned(), "maxmemory-policy allkeys-lru".to_owned()];
            StartFilePlan::new(&pod, "cart", &FILE).unwrap().write(&mut pod, &lines).unwrap();
            assert_eq!(pod["spec"], wanted);
            assert_eq!(pod["metadata"]["annotations"][START_ANNOTATION], "maxmemory 96mb\n");
        }
    }

    #[test]
    fn a_file_that_the_init_container_does_not_see_stays_unread() {
        let init = |volume| [json!({"name": "init", "volumeMounts": mounting(volume)["volumeMounts"]})];
        assert_eq!(write("v7.0.15", &mounting("own"), &init("empty")).unwrap(), "maxmemory 96mb\n");
        assert!(write("v7.0.15", &mounting("own"), &init("own")).unwrap().ends_with("own.con[f]\n"));
    }
}
