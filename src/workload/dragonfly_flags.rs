//! Reads Dragonfly's flags from its command line, the flag files named there, and `DFLY_` environment variables.
//!
//! The syntax is that of Abseil's flags. The last occurrence of a flag wins, and a variable counts only if the flag is
//! absent.

use serde_json::Value;

use super::fact::{Fact, Setting};
use super::flavours::dragonfly::find_first_flag_index;
use super::placeholder::is_template_placeholder;
use super::start::environment::ContainerEnvironment;
use super::start::filesystem::{ContainerMounts, MountedPathContent};
use super::start::pod::PodContext;
use super::topology::Topology;
use crate::kubernetes::{Inventory, LookupRecorder, ObjectRef, Place, Pointer, array_at, text_at};
use crate::needs::Needs;
use crate::shell::PartialText;

/// The Dragonfly flags that Plimsoll reads and whose value may be in the next argument.
const FLAGS_WITH_VALUE: [&str; 23] = [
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
    value: PartialText,
    at: Place,
}

/// The flags of one Dragonfly container.
pub(crate) struct DragonflyFlags {
    flags: Vec<Flag>,
    /// The missing input for the last unreadable argument or flag file, and the number of flags before it. Those flags
    /// are unknown, since it may override them. `None` if everything was readable.
    last_unreadable: Option<(Needs, usize)>,
    environment: ContainerEnvironment,
    /// The names of the variables in the container's `env`, in order.
    variables: Vec<String>,
    container: Place,
}

impl DragonflyFlags {
    /// Reads the Dragonfly flags of the container at `container_at`; `None` if `object` is no workload or has no such
    /// container.
    pub(crate) fn read_from_workload_object(
        object: &Value,
        container_at: &Pointer,
        inventory: &dyn Inventory,
    ) -> Option<Self> {
        let recorder = LookupRecorder::new(inventory);
        let pod = PodContext::from_workload_object(object, &recorder, None)?;
        Some(Self::read_from_container(&pod, container_at.find(object)?, container_at))
    }

    pub(super) fn read_from_container<'a>(
        pod: &'a PodContext<'a>,
        container: &'a Value,
        container_at: &Pointer,
    ) -> Self {
        let mut flags = Self {
            flags: Vec::new(),
            last_unreadable: None,
            environment: ContainerEnvironment::from_container(pod, container),
            variables: array_at(container, "/env").iter().map(|entry| text_at(entry, "/name").to_owned()).collect(),
            container: Place::new(ObjectRef::of(pod.object), container_at.clone()),
        };
        let mounts = ContainerMounts::from_manifest(pod, container, &flags.environment);
        match find_first_flag_index(container) {
            Some(first) => flags.add_flags_from_command_line(&mounts, first),
            None => flags.mark_earlier_flags_unknown(
                Needs::thing("Dragonfly's flags in args")
                    .with_custom_reason_for_unknown_fact("a script starts Dragonfly, and is not followed"),
            ),
        }
        flags
    }

    /// Returns the effective value of a flag. A boolean flag without a value is `true`.
    pub(crate) fn get_effective_value(&self, flag_name: &str) -> Fact<Setting<String>> {
        let first_certain = self.last_unreadable.as_ref().map_or(0, |(_, count)| *count);
        if let Some(flag) = self.flags.iter().skip(first_certain).rfind(|flag| flag.name == flag_name) {
            return flag_value_to_fact(flag_name, &flag.value, flag.at.clone());
        }
        match &self.last_unreadable {
            Some((needs, _)) => Fact::Unknown(needs.clone()),
            None => self.get_env_value_for_flag(flag_name),
        }
    }

    /// Returns the value of the variable `DFLY_<flag_name>`, even if a command-line flag overrides it.
    pub(crate) fn get_env_value_for_flag(&self, flag_name: &str) -> Fact<Setting<String>> {
        let Some(value) = self.environment.value_from_manifest(&format!("DFLY_{flag_name}")) else {
            return Fact::Unset;
        };
        flag_value_to_fact(flag_name, &value, self.place_of_env_for_flag(flag_name))
    }

    /// Lists the names of the `DFLY_` variables that are certainly set, without that prefix.
    pub(crate) fn list_names_of_flags_set_by_env(&self) -> impl Iterator<Item = &str> {
        self.environment.variable_names().filter_map(|variable| variable.strip_prefix("DFLY_"))
    }

    pub(crate) fn place_of_env_for_flag(&self, flag_name: &str) -> Place {
        let variable = format!("DFLY_{flag_name}");
        let at = match self.variables.iter().rposition(|written| *written == variable) {
            Some(index) => self.container.at.key("env").key(index),
            None => self.container.at.key("envFrom"),
        };
        Place::new(self.container.object.clone(), at)
    }

    /// Returns true if `env` or a ConfigMap certainly sets the variable `DFLY_<flag_name>`.
    pub(crate) fn has_env_for_flag(&self, flag_name: &str) -> bool {
        self.environment.declares_variable(&format!("DFLY_{flag_name}"))
    }

    /// Lists the flags from the command line and from flag files, each as its name, its value if known, and its place.
    pub(crate) fn list_command_line_and_flagfile_flags(&self) -> impl Iterator<Item = (&str, Option<&str>, &Place)> {
        self.flags.iter().map(|flag| (flag.name.as_str(), flag.value.as_known_str(), &flag.at))
    }

    pub(super) fn derive_topology(&self) -> Topology {
        match (self.get_effective_value("cluster_mode"), self.get_effective_value("replicaof")) {
            (Fact::Set(mode), _) if mode.value == "yes" => Topology::Cluster,
            (_, Fact::Set(_)) => Topology::Replication,
            (_, Fact::Unset) => Topology::Standalone,
            (_, Fact::Unknown(_)) => Topology::Unknown,
        }
    }

    fn add_flags_from_command_line(&mut self, mounts: &ContainerMounts, first_flag_index: usize) {
        let mut words = Vec::new();
        for field in ["command", "args"] {
            let written = mounts.container[field].as_array().into_iter().flatten();
            words.extend(written.enumerate().map(|(index, word)| (field, index, word)));
        }
        let mut words = words.into_iter().skip(first_flag_index);
        while let Some((field, index, word)) = words.next() {
            let word = self.environment.expand_env_references_in_manifest_value(word);
            if self.flags.len() >= MAX_FLAGS || !mounts.pod.meter.keep(word.size_in_bytes()) {
                return self.mark_earlier_flags_unknown(Needs::Budget);
            }
            if word.as_known_str() == Some("--") {
                return;
            }
            let Some((name, value)) = self.parse_flag_or_mark_earlier_flags_unknown(&word) else { continue };
            let value = match value {
                None if FLAGS_WITH_VALUE.contains(&name.as_str()) => {
                    words.next().map(|(.., next)| self.environment.expand_env_references_in_manifest_value(next))
                }
                value => value,
            };
            if let Some(paths) = &value
                && name == "flagfile"
            {
                self.add_flags_from_files(mounts, paths);
                continue;
            }
            let at = Place::new(self.container.object.clone(), self.container.at.key(field).key(index));
            self.add_flag_or_mark_unknown_if_it_imports_flags(name, value, at);
        }
    }

    fn add_flags_from_files(&mut self, mounts: &ContainerMounts, comma_separated_paths: &PartialText) {
        let Some(comma_separated_paths) = comma_separated_paths.as_known_str() else {
            return self.mark_earlier_flags_unknown(comma_separated_paths.missing_input_of_first_unknown_piece());
        };
        for path in comma_separated_paths.split(',').filter(|path| !path.is_empty()) {
            let file = match mounts.look_up_path(path) {
                MountedPathContent::File(file) => file,
                MountedPathContent::Unknown(needs) => return self.mark_earlier_flags_unknown(needs),
                MountedPathContent::Missing | MountedPathContent::Folder => {
                    return self.mark_earlier_flags_unknown(Needs::thing("the text of its flag file"));
                }
            };
            if !mounts.pod.meter.keep(path.len() + file.text.len()) {
                return self.mark_earlier_flags_unknown(Needs::Budget);
            }
            for (number, line) in (1..).zip(file.text.lines()) {
                if self.flags.len() >= MAX_FLAGS {
                    return self.mark_earlier_flags_unknown(Needs::Budget);
                }
                if let Some((name, value)) =
                    self.parse_flag_or_mark_earlier_flags_unknown(&PartialText::from(line.trim()))
                {
                    self.add_flag_or_mark_unknown_if_it_imports_flags(
                        name,
                        value,
                        Place { line: Some(number), ..file.place.clone() },
                    );
                }
            }
        }
    }

    /// Splits a Dragonfly argument `--name=value` into its name and optional value. Returns `None` if it is no flag or
    /// its name can't be determined; an undetermined name also makes the earlier flags unknown.
    fn parse_flag_or_mark_earlier_flags_unknown(
        &mut self,
        word: &PartialText,
    ) -> Option<(String, Option<PartialText>)> {
        let start = word.known_prefix();
        let (head, value) = start.split_once('=').map_or((start, None), |(head, value)| (head, Some(value)));
        if head.starts_with('#') {
            return None;
        }
        if value.is_none() && word.as_known_str().is_none() {
            self.mark_earlier_flags_unknown(word.missing_input_of_first_unknown_piece());
            return None;
        }
        if is_template_placeholder(head) {
            self.mark_earlier_flags_unknown(
                Needs::thing("the flag that is filled in before it is applied")
                    .with_custom_reason_for_unknown_fact("a flag is a placeholder"),
            );
            return None;
        }
        let name = head.strip_prefix("--").or_else(|| head.strip_prefix('-'))?;
        let value = value.map(|value| {
            if word.as_known_str().is_some() {
                PartialText::from(value)
            } else {
                PartialText::fully_unknown(word.missing_input_of_first_unknown_piece())
            }
        });
        Some((name.to_owned(), value))
    }

    fn add_flag_or_mark_unknown_if_it_imports_flags(&mut self, name: String, value: Option<PartialText>, at: Place) {
        if ["flagfile", "fromenv", "tryfromenv"].contains(&name.as_str()) {
            return self
                .mark_earlier_flags_unknown(Needs::thing("the flags that --fromenv or a nested --flagfile adds"));
        }
        self.flags.push(match name.strip_prefix("no").filter(|switch| SWITCHES.contains(switch)) {
            Some(switch) => Flag { name: switch.to_owned(), value: PartialText::from("false"), at },
            None => Flag { name, value: value.unwrap_or_else(|| PartialText::from("true")), at },
        });
    }

    fn mark_earlier_flags_unknown(&mut self, needs: Needs) {
        self.last_unreadable = Some((needs, self.flags.len()));
    }
}

fn flag_value_to_fact(flag_name: &str, value: &PartialText, origin: Place) -> Fact<Setting<String>> {
    match value.as_known_str() {
        None => Fact::Unknown(value.missing_input_of_first_unknown_piece()),
        Some(known) if is_template_placeholder(known) => Fact::Unknown(Needs::directive(flag_name)),
        Some(known) => Fact::Set(Setting { value: known.to_owned(), origin }),
    }
}
