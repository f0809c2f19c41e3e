//! The flags that a Dragonfly starts with: its command line, the flag files that this names, and `DFLY_` variables.
//!
//! The syntax is that of Abseil's flags. The last of a name wins, and a variable counts only where no flag has its name.

use serde_json::Value;

use super::fact::{Fact, Setting};
use super::flavours::dragonfly::find_first_flag;
use super::placeholder::is_to_be_filled_in;
use super::start::environment::Environment;
use super::start::filesystem::{Found, Mounts};
use super::start::pod::Pod;
use super::topology::Topology;
use crate::kubernetes::{Inventory, ObjectRef, Place, Pointer, Recorder, list, text};
use crate::needs::Needs;
use crate::shell::Text;

/// The flags that are read here and may have their value in the next word.
const WITH_VALUE: [&str; 23] = [
    "aclfile",
    "admin_bind",
    "admin_port",
    "bind",
    "cluster_mode",
    "cluster_node_id",
    "dbfilename",
    "dbnum",
    "flagfile",
    "masterauth",
    "maxmemory",
    "memcached_port",
    "notify_keyspace_events",
    "port",
    "proactor_threads",
    "replicaof",
    "requirepass",
    "snapshot_cron",
    "tls_ca_cert_dir",
    "tls_ca_cert_file",
    "tls_cert_file",
    "tls_key_file",
    "unixsocket",
];
/// The switches that are read here. `--noNAME` turns one off.
const SWITCHES: [&str; 5] = ["admin_nopass", "df_snapshot_format", "no_tls_on_admin_port", "tls", "tls_replication"];
/// The most flags that are read. The server has about 300.
const MAX_FLAGS: usize = 1000;

/// One flag of the command line or of a flag file.
struct Flag {
    name: String,
    value: Text,
    at: Place,
}

/// The flags of one container.
pub(crate) struct DragonflyFlags {
    given: Vec<Flag>,
    /// The last word or file that could not be read, and the number of flags before it, which it may override.
    hidden: Option<(Needs, usize)>,
    environment: Environment,
    /// The names in the container's `env`, in order.
    variables: Vec<String>,
    container: Place,
}

impl DragonflyFlags {
    /// Reads the flags of the container at `at` in a workload.
    pub(crate) fn read(object: &Value, at: &Pointer, inventory: &dyn Inventory) -> Option<Self> {
        let recorder = Recorder::new(inventory);
        let pod = Pod::of_workload(object, &recorder, None)?;
        Some(Self::of_container(&pod, at.find(object)?, at))
    }

    pub(super) fn of_container<'a>(pod: &'a Pod<'a>, container: &'a Value, at: &Pointer) -> Self {
        let mut flags = Self {
            given: Vec::new(),
            hidden: None,
            environment: Environment::read(pod, container),
            variables: list(container, "/env").iter().map(|entry| text(entry, "/name").to_owned()).collect(),
            container: Place::new(ObjectRef::of(pod.object), at.clone()),
        };
        let mounts = Mounts::of_manifest(pod, container, &flags.environment);
        match find_first_flag(container) {
            Some(first) => flags.add_command_line(&mounts, first),
            None => flags.hide(
                Needs::thing("Dragonfly's flags in args").because("a script starts Dragonfly, and is not followed"),
            ),
        }
        flags
    }

    /// Returns the value in force. A switch without a value is `true`.
    pub(crate) fn get(&self, name: &str) -> Fact<Setting<String>> {
        let first_certain = self.hidden.as_ref().map_or(0, |(_, count)| *count);
        if let Some(flag) = self.given.iter().skip(first_certain).rfind(|flag| flag.name == name) {
            return to_fact(name, &flag.value, flag.at.clone());
        }
        match &self.hidden {
            Some((needs, _)) => Fact::Unknown(needs.clone()),
            None => self.variable(name),
        }
    }

    /// Returns the variable `DFLY_name`, whether or not a flag overrides it.
    pub(crate) fn variable(&self, name: &str) -> Fact<Setting<String>> {
        let Some(value) = self.environment.given(&format!("DFLY_{name}")) else { return Fact::Unset };
        to_fact(name, &value, self.variable_place(name))
    }

    /// Lists the `DFLY_` variables that are surely set, without that prefix.
    pub(crate) fn variable_names(&self) -> impl Iterator<Item = &str> {
        self.environment.names().filter_map(|name| name.strip_prefix("DFLY_"))
    }

    pub(crate) fn variable_place(&self, name: &str) -> Place {
        let variable = format!("DFLY_{name}");
        let at = match self.variables.iter().rposition(|written| *written == variable) {
            Some(index) => self.container.at.key("env").key(index),
            None => self.container.at.key("envFrom"),
        };
        Place::new(self.container.object.clone(), at)
    }

    /// Returns true if `env` or a ConfigMap surely gives the variable `DFLY_name`.
    pub(crate) fn has_variable(&self, name: &str) -> bool {
        self.environment.contains_key(&format!("DFLY_{name}"))
    }

    /// Lists the flags of the command line and of flag files: name, value if it is known, and place.
    pub(crate) fn written(&self) -> impl Iterator<Item = (&str, Option<&str>, &Place)> {
        self.given.iter().map(|flag| (flag.name.as_str(), flag.value.known(), &flag.at))
    }

    pub(super) fn topology(&self) -> Topology {
        match (self.get("cluster_mode"), self.get("replicaof")) {
            (Fact::Set(mode), _) if mode.value == "yes" => Topology::Cluster,
            (_, Fact::Set(_)) => Topology::Replication,
            (_, Fact::Unset) => Topology::Standalone,
            (_, Fact::Unknown(_)) => Topology::Unknown,
        }
    }

    fn add_command_line(&mut self, mounts: &Mounts, first: usize) {
        let mut words = Vec::new();
        for field in ["command", "args"] {
            let written = mounts.container[field].as_array().into_iter().flatten();
            words.extend(written.enumerate().map(|(index, word)| (field, index, word)));
        }
        let mut words = words.into_iter().skip(first);
        while let Some((field, index, word)) = words.next() {
            let word = self.environment.read_word(word);
            if self.given.len() >= MAX_FLAGS || !mounts.pod.meter.keep(word.size()) {
                return self.hide(Needs::Budget);
            }
            if word.known() == Some("--") {
                return;
            }
            let Some((name, value)) = self.split_flag(&word) else { continue };
            let value = match value {
                None if WITH_VALUE.contains(&name.as_str()) => {
                    words.next().map(|(.., next)| self.environment.read_word(next))
                }
                value => value,
            };
            if let Some(paths) = &value
                && name == "flagfile"
            {
                self.add_files(mounts, paths);
                continue;
            }
            let at = Place::new(self.container.object.clone(), self.container.at.key(field).key(index));
            self.add(name, value, at);
        }
    }

    fn add_files(&mut self, mounts: &Mounts, paths: &Text) {
        let Some(paths) = paths.known() else { return self.hide(paths.needs()) };
        for path in paths.split(',').filter(|path| !path.is_empty()) {
            let file = match mounts.find(path) {
                Found::File(file) => file,
                Found::Unknown(needs) => return self.hide(needs),
                Found::Missing | Found::Folder => return self.hide(Needs::thing("the text of its flag file")),
            };
            if !mounts.pod.meter.keep(path.len() + file.text.len()) {
                return self.hide(Needs::Budget);
            }
            for (number, line) in (1..).zip(file.text.lines()) {
                if self.given.len() >= MAX_FLAGS {
                    return self.hide(Needs::Budget);
                }
                if let Some((name, value)) = self.split_flag(&Text::from(line.trim())) {
                    self.add(name, value, Place { line: Some(number), ..file.place.clone() });
                }
            }
        }
    }

    /// Splits `--name=value`; `None` for a word that is no flag, or may become any.
    fn split_flag(&mut self, word: &Text) -> Option<(String, Option<Text>)> {
        let start = word.known_start();
        let (head, value) = start.split_once('=').map_or((start, None), |(head, value)| (head, Some(value)));
        if head.starts_with('#') {
            return None;
        }
        if value.is_none() && word.known().is_none() {
            self.hide(word.needs());
            return None;
        }
        if is_to_be_filled_in(head) {
            self.hide(
                Needs::thing("the flag that is filled in before it is applied").because("a flag is a placeholder"),
            );
            return None;
        }
        let name = head.strip_prefix("--").or_else(|| head.strip_prefix('-'))?;
        let value = value.map(|value| if word.known().is_some() { Text::from(value) } else { Text::any(word.needs()) });
        Some((name.to_owned(), value))
    }

    fn add(&mut self, name: String, value: Option<Text>, at: Place) {
        if ["flagfile", "fromenv", "tryfromenv"].contains(&name.as_str()) {
            return self.hide(Needs::thing("the flags that --fromenv or a nested --flagfile adds"));
        }
        self.given.push(match name.strip_prefix("no").filter(|switch| SWITCHES.contains(switch)) {
            Some(switch) => Flag { name: switch.to_owned(), value: Text::from("false"), at },
            None => Flag { name, value: value.unwrap_or_else(|| Text::from("true")), at },
        });
    }

    fn hide(&mut self, needs: Needs) {
        self.hidden = Some((needs, self.given.len()));
    }
}

fn to_fact(name: &str, value: &Text, origin: Place) -> Fact<Setting<String>> {
    match value.known() {
        None => Fact::Unknown(value.needs()),
        Some(known) if is_to_be_filled_in(known) => Fact::Unknown(Needs::directive(name)),
        Some(known) => Fact::Set(Setting { value: known.to_owned(), origin }),
    }
}
