//! Reads Dragonfly's flags from its command line, the flag files named there, and `DFLY_` environment variables.
//!
//! The syntax is that of Abseil's flags. The last occurrence of a flag wins, and a variable counts only if the flag is
//! absent.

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

/// The Dragonfly flags that Plimsoll reads and whose value may be in the next argument.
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
/// The boolean Dragonfly flags that Plimsoll reads. `--noNAME` sets such a flag to false.
const SWITCHES: [&str; 5] = ["admin_nopass", "df_snapshot_format", "no_tls_on_admin_port", "tls", "tls_replication"];
/// The maximum number of flags to read from one container. Dragonfly defines about 300.
const MAX_FLAGS: usize = 1000;

/// A Dragonfly flag from the command line or from a flag file.
struct Flag {
    name: String,
    value: Text,
    at: Place,
}

/// The flags of one Dragonfly container.
pub(crate) struct DragonflyFlags {
    given: Vec<Flag>,
    /// The missing input for the last unreadable argument or file, and the number of earlier flags, which it may
    /// override.
    hidden: Option<(Needs, usize)>,
    environment: Environment,
    /// The names of the variables in the container's `env`, in order.
    variables: Vec<String>,
    container: Place,
}

impl DragonflyFlags {
    /// Reads the Dragonfly flags of the container at `container_at` in a workload object.
    pub(crate) fn read(object: &Value, container_at: &Pointer, inventory: &dyn Inventory) -> Option<Self> {
        let recorder = Recorder::new(inventory);
        let pod = Pod::of_workload(object, &recorder, None)?;
        Some(Self::of_container(&pod, container_at.find(object)?, container_at))
    }

    pub(super) fn of_container<'a>(pod: &'a Pod<'a>, container: &'a Value, container_at: &Pointer) -> Self {
        let mut flags = Self {
            given: Vec::new(),
            hidden: None,
            environment: Environment::read(pod, container),
            variables: list(container, "/env").iter().map(|entry| text(entry, "/name").to_owned()).collect(),
            container: Place::new(ObjectRef::of(pod.object), container_at.clone()),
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

    /// Returns the effective value of a flag. A boolean flag without a value is `true`.
    pub(crate) fn get(&self, flag_name: &str) -> Fact<Setting<String>> {
        let first_certain = self.hidden.as_ref().map_or(0, |(_, count)| *count);
        if let Some(flag) = self.given.iter().skip(first_certain).rfind(|flag| flag.name == flag_name) {
            return to_fact(flag_name, &flag.value, flag.at.clone());
        }
        match &self.hidden {
            Some((needs, _)) => Fact::Unknown(needs.clone()),
            None => self.variable(flag_name),
        }
    }

    /// Returns the value of the variable `DFLY_<flag_name>`, even if a command-line flag overrides it.
    pub(crate) fn variable(&self, flag_name: &str) -> Fact<Setting<String>> {
        let Some(value) = self.environment.given(&format!("DFLY_{flag_name}")) else { return Fact::Unset };
        to_fact(flag_name, &value, self.variable_place(flag_name))
    }

    /// Lists the names of the `DFLY_` variables that are certainly set, without that prefix.
    pub(crate) fn variable_names(&self) -> impl Iterator<Item = &str> {
        self.environment.names().filter_map(|variable| variable.strip_prefix("DFLY_"))
    }

    pub(crate) fn variable_place(&self, flag_name: &str) -> Place {
        let variable = format!("DFLY_{flag_name}");
        let at = match self.variables.iter().rposition(|written| *written == variable) {
            Some(index) => self.container.at.key("env").key(index),
            None => self.container.at.key("envFrom"),
        };
        Place::new(self.container.object.clone(), at)
    }

    /// Returns true if `env` or a ConfigMap certainly sets the variable `DFLY_<flag_name>`.
    pub(crate) fn has_variable(&self, flag_name: &str) -> bool {
        self.environment.contains_key(&format!("DFLY_{flag_name}"))
    }

    /// Lists the flags from the command line and from flag files, each as its name, its value if known, and its place.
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

    fn add_command_line(&mut self, mounts: &Mounts, first_flag_index: usize) {
        let mut words = Vec::new();
        for field in ["command", "args"] {
            let written = mounts.container[field].as_array().into_iter().flatten();
            words.extend(written.enumerate().map(|(index, word)| (field, index, word)));
        }
        let mut words = words.into_iter().skip(first_flag_index);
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

    /// Splits `--name=value`. Returns `None` if the argument is no flag, or if its name is unknown, which also makes
    /// earlier flags unknown.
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
