//! The environment variables that a container starts with, as the kubelet makes them, as far as they can be seen.

use std::collections::BTreeMap;

use serde_json::Value;

use super::pod::{Pod, WORK_OF_FIELD};
use crate::kubernetes::{Quantity, Seen, field, json, list, member, plain, text};
use crate::needs::Needs;
use crate::shell::{Shape, Text, Unknown};
use crate::workload::assumption::{Assumption, Assumptions, is_credential};

/// Bytes of one argument or variable that are followed. Linux starts no program with 128 KiB (`MAX_ARG_STRLEN`); references
/// that repeat each other make as much of a few bytes.
const MAX_WORD_BYTES: usize = 32 << 10;
/// Work of reading a variable.
const WORK_OF_VARIABLE: usize = 700;
/// Memory of one beside its name and value.
const VARIABLE: usize = 160;
/// Bytes of all arguments, and of all variables.
pub(super) const MAX_WORDS_BYTES: usize = 256 << 10;

/// The word that stands for an assumed password inside another word or a script, which have to be known whole.
const ANY_PASSWORD: &str = "password";

/// The environment of a container.
#[derive(Debug, Clone, Default)]
pub(crate) struct Environment {
    values: BTreeMap<String, Text>,
    /// What it would take to see variables that are not among them.
    hidden: Option<Needs>,
    /// Whether the kubelet adds variables for the Services of the namespace.
    has_services: bool,
    assumptions: Assumptions,
}

impl Environment {
    /// Reads `envFrom` and `env`, the later of which wins.
    pub(crate) fn read(pod: &Pod, container: &Value) -> Self {
        let links = json::at(pod.template, "/spec/enableServiceLinks");
        let has_services = links != Some(&Value::Bool(false));
        let mut environment = Self { has_services, assumptions: pod.assumptions.clone(), ..Self::default() };
        for from in list(container, "/envFrom") {
            if !take_variable(pod, 0) {
                environment.hide(pod, &Needs::Budget);
                break;
            }
            environment.add_source(pod, from);
        }
        let mut bytes = 0;
        for entry in list(container, "/env") {
            if !take_variable(pod, 0) {
                environment.hide(pod, &Needs::Budget);
                break;
            }
            let name = text(entry, "/name").to_owned();
            let Some(value) = environment.value_of(pod, container, entry) else {
                environment.values.remove(&name);
                continue;
            };
            pod.meter.keep(value.size());
            bytes += value.size();
            environment.values.insert(name, if bytes > MAX_WORDS_BYTES { too_long() } else { value });
        }
        environment
    }

    /// The value of a variable, where it can be seen.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name)?.known()
    }

    /// The value that the manifest gives a variable, or that a source which can't be seen may give it; nothing where neither
    /// does.
    pub(crate) fn given(&self, name: &str) -> Option<Text> {
        self.values.get(name).cloned().or_else(|| self.hidden.is_some().then(|| Text::any(Needs::variable(name))))
    }

    /// The value of a variable as scripts find it: the image may set what the manifest does not.
    pub(crate) fn text(&self, name: &str) -> Text {
        if let Some(value) = self.values.get(name) {
            return value.clone();
        }
        let shape = match name {
            "HOSTNAME" => Shape::Word,
            // A PATH with blanks breaks every script that names one.
            "PATH" => Shape::Field,
            // What `envFrom` takes from a Secret may be one of its keys, or none.
            _ if self.hidden.is_some() && is_password(name) => Shape::Field,
            _ => Shape::Any,
        };
        Unknown::new(shape, Needs::variable(name)).into()
    }

    /// Whether the manifest gives a variable of this name.
    pub(crate) fn contains_key(&self, name: &str) -> bool {
        self.values.contains_key(name)
    }

    /// Lists the variables that the manifest gives.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.values.keys().map(String::as_str)
    }

    /// Whether the manifest gives a variable, or a source that can't be seen may.
    pub(crate) fn may_hold(&self, name: &str) -> bool {
        self.values.contains_key(name) || self.hidden.is_some()
    }

    /// A word of `command` or `args`, or the value of a variable. The API server refuses `true` and `false`, which YAML makes of
    /// `yes` and `no` too: which of these was written nobody can tell.
    pub(crate) fn read_word(&self, word: &Value) -> Text {
        match word {
            Value::Bool(_) => Unknown::new(
                Shape::Word,
                Needs::thing("a quoted string instead of true or false")
                    .because("a value is an unquoted boolean; put it in quotes"),
            )
            .into(),
            word => self.expand(&plain(word)),
        }
    }

    /// `$(NAME)` as Kubernetes expands it in `command`, `args` and `env`: what is not declared stays as it is written.
    pub(crate) fn expand(&self, word: &str) -> Text {
        let mut expanded = Text::default();
        let mut bytes = word.len();
        let mut rest = word;
        // Behind the last `)` no reference ends: to search there for each `$(` would take quadratic time.
        let unclosed = word.rsplit(')').next().map_or(0, str::len);
        while let Some(at) = rest.find('$') {
            expanded.push_str(rest.get(..at).unwrap_or_default());
            let behind = rest.get(at + 1..).unwrap_or_default();
            if let Some(after) = behind.strip_prefix('$') {
                expanded.push_str("$");
                rest = after;
                continue;
            }
            let named =
                behind.strip_prefix('(').filter(|inner| inner.len() > unclosed).and_then(|inner| inner.split_once(')'));
            let Some((name, after)) = named else {
                expanded.push_str("$");
                rest = behind;
                continue;
            };
            let value = self.reference(name);
            bytes += value.size();
            if bytes > MAX_WORD_BYTES {
                return too_long();
            }
            expanded.push(&value);
            rest = after;
        }
        expanded.push_str(rest);
        expanded
    }

    fn reference(&self, name: &str) -> Text {
        let is_password = match self.values.get(name) {
            Some(value) => value.known().is_none() && value.shape() == Shape::Token,
            None => self.hidden.is_some() && is_password(name),
        };
        if is_password && self.assumptions.assume(Assumption::Password) {
            return Text::from(ANY_PASSWORD);
        }
        if let Some(value) = self.values.get(name) {
            return value.clone();
        }
        let is_name =
            !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte));
        match &self.hidden {
            Some(needs) if is_name => Text::any(needs.clone()),
            None if is_name && self.has_services && is_of_service(name) => {
                Unknown::new(Shape::Word, Needs::variable(name)).into()
            }
            _ => Text::from(format!("$({name})")),
        }
    }

    /// Adds what an entry of `envFrom` takes from a ConfigMap or Secret.
    fn add_source(&mut self, pod: &Pod, from: &Value) {
        let name = text(from, "/configMapRef/name");
        let secret = text(from, "/secretRef/name");
        let optional = json::at(from, "/configMapRef/optional") == Some(&Value::Bool(true));
        if name.is_empty() {
            if !secret.is_empty() {
                self.hide(pod, &Needs::thing("Secret {}, which Plimsoll does not read").with(secret));
            }
            return;
        }
        let config_map = match pod.config_map(name) {
            Seen::Found(config_map) => config_map,
            Seen::Absent if optional => return,
            Seen::Absent | Seen::Unknown(_) => return self.hide(pod, &Needs::object(pod.config_map_ref(name))),
        };
        let prefix = text(from, "/prefix");
        for (key, value) in config_map.get("data").and_then(Value::as_object).into_iter().flatten() {
            if !take_variable(pod, prefix.len() + key.len()) {
                return self.hide(pod, &Needs::Budget);
            }
            self.values.insert(format!("{prefix}{key}"), pod.read_text(value.as_str().unwrap_or_default()));
        }
    }

    /// A source that can't be seen may set any name, those of earlier sources too.
    fn hide(&mut self, pod: &Pod, needs: &Needs) {
        pod.meter.work(WORK_OF_FIELD * self.values.len());
        let hidden = Text::any(needs.clone());
        for value in self.values.values_mut() {
            value.clone_from(&hidden);
        }
        self.hidden.get_or_insert_with(|| needs.clone());
    }

    /// Returns true if a variable that takes `key` of a Secret is a password, and so one word.
    fn is_one_word(&self, name: &str, key: &Value) -> bool {
        if is_password(name) && member(key, "optional") != Some(&Value::Bool(true)) {
            return true;
        }
        is_credential(name, text(key, "/key")) && self.assumptions.assume(Assumption::Password)
    }

    /// The value of an entry of `env`; nothing where it sets none.
    fn value_of(&self, pod: &Pod, container: &Value, entry: &Value) -> Option<Text> {
        if let Some(value) = member(entry, "value").filter(|value| !value.is_null()) {
            return Some(self.read_word(value));
        }
        let from = member(entry, "valueFrom").filter(|from| !from.is_null());
        let Some(from) = from else { return Some(Text::default()) };
        let name = text(entry, "/name");
        let hidden = || Text::any(Needs::variable(name));
        if let Some(key) = member(from, "configMapKeyRef") {
            let optional = member(key, "optional") == Some(&Value::Bool(true));
            return match pod.config_map(text(key, "/name")) {
                Seen::Found(config_map) => match field(config_map, "/data", text(key, "/key")) {
                    Some(value) => Some(pod.read_text(value)),
                    None if optional => None,
                    None => Some(hidden()),
                },
                Seen::Absent if optional => None,
                Seen::Absent | Seen::Unknown(_) => {
                    Some(Text::any(Needs::object(pod.config_map_ref(text(key, "/name")))))
                }
            };
        }
        if let Some(key) = member(from, "secretKeyRef").filter(|key| self.is_one_word(name, key)) {
            let needs = Needs::thing("the value of {}, which is in Secret {}").with(name).with(text(key, "/name"));
            return Some(Unknown::new(Shape::Token, needs).into());
        }
        if let Some(resource) = member(from, "resourceFieldRef") {
            return Some(
                resource_field(container, resource)
                    .unwrap_or_else(|| Unknown::new(Shape::Word, Needs::variable(name)).into()),
            );
        }
        if let Some(path) = json::at(from, "/fieldRef/fieldPath").and_then(Value::as_str) {
            return Some(pod_field(pod, path).unwrap_or_else(|| {
                let shape = match path {
                    // The API server takes no blanks in a label, but it may be empty or missing.
                    _ if path.starts_with("metadata.labels['") => Shape::Field,
                    _ if path.starts_with("metadata.labels") || path.starts_with("metadata.annotations") => Shape::Any,
                    _ => Shape::Word,
                };
                Unknown::new(shape, Needs::variable(name)).into()
            }));
        }
        Some(hidden())
    }
}

/// Takes what a variable with a name of this length costs; whether there was as much.
fn take_variable(pod: &Pod, name: usize) -> bool {
    pod.meter.work(WORK_OF_VARIABLE) && pod.meter.keep(VARIABLE + name)
}

/// What stands for words that no program can be given.
pub(super) fn too_long() -> Text {
    Text::any(
        Needs::thing("arguments and variables that are short enough for a program")
            .because("the arguments and variables are too long to start a program"),
    )
}

/// Whether a variable is called a password: that is one word, or the server that is given it would not come up.
fn is_password(name: &str) -> bool {
    let name = name.to_ascii_uppercase();
    name.contains("PASSWORD") || name.contains("PASSWD") || ["PASS", "PW", "AUTH"].iter().any(|end| name.ends_with(end))
}

/// Whether the kubelet may add a variable of this name for a Service.
fn is_of_service(name: &str) -> bool {
    let is_upper = name.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_');
    is_upper && (name.contains("_SERVICE_") || name.ends_with("_PORT") || name.contains("_PORT_"))
}

/// A label or annotation of the Pod that the template gives.
fn pod_field(pod: &Pod, path: &str) -> Option<Text> {
    let (map, key) = path.split_once("['")?;
    let key = key.strip_suffix("']")?;
    let at = format!("/{}", map.replace('.', "/"));
    field(pod.template, &at, key).map(Text::from)
}

/// `limits.memory` of the container itself, divided and rounded up as the kubelet does.
fn resource_field(container: &Value, resource: &Value) -> Option<Text> {
    let own = text(container, "/name");
    let of = text(resource, "/containerName");
    if text(resource, "/resource") != "limits.memory" || !(of.is_empty() || of == own) {
        return None;
    }
    let limit = plain(json::at(container, "/resources/limits/memory")?);
    let limit = Quantity::parse(&limit).ok()?.bytes()?;
    let divisor = match member(resource, "divisor").map(plain).filter(|divisor| !divisor.is_empty() && divisor != "0") {
        None => 1,
        Some(divisor) => Quantity::parse(&divisor).ok()?.bytes()?,
    };
    (divisor > 0).then(|| Text::from(limit.div_ceil(divisor).to_string()))
}
