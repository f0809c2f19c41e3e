//! Resolves a container's environment variables as the kubelet does, as far as their values can be read.

use std::collections::BTreeMap;

use serde_json::Value;

use super::pod::{PodContext, WORK_OF_FIELD};
use crate::budget::Meter;
use crate::kubernetes::{Quantity, Seen, array_at, json, json_member, scalar_to_string, string_in_map, text_at};
use crate::needs::Needs;
use crate::shell::{PartialText, TextShape, UnknownPiece};
use crate::workload::assumption::{AssumptionTracker, ModelAssumption, looks_like_credential_variable};

/// The maximum size in bytes of one expanded argument or variable. Linux starts no program with a value of 128 KiB
/// (`MAX_ARG_STRLEN`), and nested `$(VAR)` references can expand a few bytes to that size.
const MAX_VALUE_BYTES: usize = 32 << 10;
/// The work charged to the budget for reading one variable.
const WORK_OF_VARIABLE: usize = 700;
/// The memory charged to the budget for one variable, beyond its name and value.
const BYTES_PER_VARIABLE: usize = 160;
/// The maximum total size in bytes of a container's arguments, and separately of its variables.
pub(super) const MAX_TOTAL_BYTES: usize = 256 << 10;

/// The text that replaces an unknown password in an argument or inline script, since a script can be parsed only if its
/// whole text is known.
const ANY_PASSWORD: &str = "password";

/// The environment variables of a container, from its `env` and `envFrom`.
#[derive(Debug, Clone, Default)]
pub(crate) struct ContainerEnvironment {
    values: BTreeMap<String, PartialText>,
    /// The missing input, if an unreadable `envFrom` source may define more variables; `None` if all variables are
    /// known by name.
    unreadable_source: Option<Needs>,
    /// True if the kubelet adds variables for the namespace's Services (`enableServiceLinks`).
    has_service_links: bool,
    assumptions: AssumptionTracker,
}

impl ContainerEnvironment {
    /// Reads a container's `envFrom` and then its `env`. A later definition of a variable overrides an earlier one.
    pub(crate) fn from_container(pod: &PodContext, container: &Value) -> Self {
        let links = json::at(pod.template, "/spec/enableServiceLinks");
        let has_services = links != Some(&Value::Bool(false));
        let mut environment =
            Self { has_service_links: has_services, assumptions: pod.assumptions.clone(), ..Self::default() };
        for from in array_at(container, "/envFrom") {
            if !try_charge_budget_for_variable(pod, 0) {
                environment.mark_all_values_unknown(&pod.meter, &Needs::Budget);
                break;
            }
            environment.add_variables_of_env_from_entry(pod, from);
        }
        let mut bytes = 0;
        for entry in array_at(container, "/env") {
            if !try_charge_budget_for_variable(pod, 0) {
                environment.mark_all_values_unknown(&pod.meter, &Needs::Budget);
                break;
            }
            let name = text_at(entry, "/name").to_owned();
            let Some(value) = environment.resolve_env_value_unless_optional_and_absent(pod, container, entry) else {
                environment.values.remove(&name);
                continue;
            };
            pod.meter.keep(value.size_in_bytes());
            bytes += value.size_in_bytes();
            environment
                .values
                .insert(name, if bytes > MAX_TOTAL_BYTES { unknown_text_for_oversized_value() } else { value });
        }
        environment
    }

    /// Returns the value of a variable; `None` if it is not declared or not fully known.
    pub(crate) fn get_value_if_declared_and_fully_known(&self, variable_name: &str) -> Option<&str> {
        self.values.get(variable_name)?.as_known_str()
    }

    /// Returns the value that the manifest gives a variable, or an unknown text if an unreadable source may set it;
    /// otherwise `None`.
    pub(crate) fn value_from_manifest(&self, variable_name: &str) -> Option<PartialText> {
        self.values.get(variable_name).cloned().or_else(|| {
            self.unreadable_source.is_some().then(|| PartialText::fully_unknown(Needs::variable(variable_name)))
        })
    }

    /// Returns the value of a variable as scripts see it. An undeclared variable is unknown, since the image may set
    /// it.
    pub(crate) fn value_seen_by_scripts(&self, name: &str) -> PartialText {
        if let Some(value) = self.values.get(name) {
            return value.clone();
        }
        let shape = match name {
            "HOSTNAME" => TextShape::Word,
            // `PATH` is taken to contain no spaces, since they would break every script that uses it unquoted.
            "PATH" => TextShape::Field,
            // An undeclared variable that is named like a password is taken to contain no whitespace: a Secret in
            // `envFrom` either sets it to one word or leaves it unset.
            _ if self.unreadable_source.is_some() && has_password_like_name(name) => TextShape::Field,
            _ => TextShape::Any,
        };
        UnknownPiece::new(shape, Needs::variable(name)).into()
    }

    /// Returns true if the manifest declares a variable with this name.
    pub(crate) fn declares_variable(&self, name: &str) -> bool {
        self.values.contains_key(name)
    }

    /// Lists the names of the variables that the manifest declares.
    pub(crate) fn variable_names(&self) -> impl Iterator<Item = &str> {
        self.values.keys().map(String::as_str)
    }

    /// Returns true if the manifest declares a variable, or if an unreadable source may declare it.
    pub(crate) fn may_declare_variable(&self, name: &str) -> bool {
        self.values.contains_key(name) || self.unreadable_source.is_some()
    }

    /// Expands `$(VAR)` references in an entry of `command` or `args`, or in a variable's value. A boolean gives an
    /// unknown text: the API server rejects it, and YAML also parses `yes` and `no` as booleans, so the original
    /// spelling is lost.
    pub(crate) fn expand_env_references_in_manifest_value(&self, value: &Value) -> PartialText {
        match value {
            Value::Bool(_) => UnknownPiece::new(
                TextShape::Word,
                Needs::thing("a quoted string instead of true or false")
                    .with_custom_reason_for_unknown_fact("a value is an unquoted boolean; put it in quotes"),
            )
            .into(),
            value => self.expand_kubernetes_env_references(&scalar_to_string(value)),
        }
    }

    /// Expands `$(NAME)` as Kubernetes does in `command`, `args` and `env`. A reference to an undeclared variable stays
    /// as written.
    pub(crate) fn expand_kubernetes_env_references(&self, unexpanded: &str) -> PartialText {
        let mut expanded = PartialText::default();
        let mut bytes = unexpanded.len();
        let mut rest = unexpanded;
        // No reference can end after the last `)`. Searching that tail for each `$(` would take quadratic time.
        let unclosed = unexpanded.rsplit(')').next().map_or(0, str::len);
        while let Some(at) = rest.find('$') {
            expanded.push_str(rest.get(..at).unwrap_or_default());
            let after_dollar = rest.get(at + 1..).unwrap_or_default();
            if let Some(after) = after_dollar.strip_prefix('$') {
                expanded.push_str("$");
                rest = after;
                continue;
            }
            let named = after_dollar
                .strip_prefix('(')
                .filter(|inner| inner.len() > unclosed)
                .and_then(|inner| inner.split_once(')'));
            let Some((name, after)) = named else {
                expanded.push_str("$");
                rest = after_dollar;
                continue;
            };
            let value = self.resolve_kubernetes_env_reference(name);
            bytes += value.size_in_bytes();
            if bytes > MAX_VALUE_BYTES {
                return unknown_text_for_oversized_value();
            }
            expanded.push_text(&value);
            rest = after;
        }
        expanded.push_str(rest);
        expanded
    }

    fn resolve_kubernetes_env_reference(&self, name: &str) -> PartialText {
        let is_password = match self.values.get(name) {
            Some(value) => value.as_known_str().is_none() && value.overall_shape() == TextShape::Token,
            None => self.unreadable_source.is_some() && has_password_like_name(name),
        };
        if is_password && self.assumptions.try_record_assumption_if_allowed(ModelAssumption::PasswordIsOneWord) {
            return PartialText::from(ANY_PASSWORD);
        }
        if let Some(value) = self.values.get(name) {
            return value.clone();
        }
        let is_name =
            !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte));
        match &self.unreadable_source {
            Some(needs) if is_name => PartialText::fully_unknown(needs.clone()),
            None if is_name && self.has_service_links && looks_like_kubelet_service_variable(name) => {
                UnknownPiece::new(TextShape::Word, Needs::variable(name)).into()
            }
            _ => PartialText::from(format!("$({name})")),
        }
    }

    /// Adds the variables that an `envFrom` entry takes from a ConfigMap or Secret.
    fn add_variables_of_env_from_entry(&mut self, pod: &PodContext, env_from: &Value) {
        let name = text_at(env_from, "/configMapRef/name");
        let secret = text_at(env_from, "/secretRef/name");
        let optional = json::at(env_from, "/configMapRef/optional") == Some(&Value::Bool(true));
        if name.is_empty() {
            if !secret.is_empty() {
                self.mark_all_values_unknown(
                    &pod.meter,
                    &Needs::thing("Secret {}, which Plimsoll does not read").with(secret),
                );
            }
            return;
        }
        let config_map = match pod.look_up_config_map(name) {
            Seen::Found(config_map) => config_map,
            Seen::Absent if optional => return,
            Seen::Absent | Seen::Unknown(_) => {
                return self.mark_all_values_unknown(&pod.meter, &Needs::object(pod.config_map_ref(name)));
            }
        };
        let prefix = text_at(env_from, "/prefix");
        for (key, value) in config_map.get("data").and_then(Value::as_object).into_iter().flatten() {
            if !try_charge_budget_for_variable(pod, prefix.len() + key.len()) {
                return self.mark_all_values_unknown(&pod.meter, &Needs::Budget);
            }
            self.values.insert(format!("{prefix}{key}"), pod.to_cached_shell_text(value.as_str().unwrap_or_default()));
        }
    }

    /// Marks all environment variables read so far as unknown, because an unreadable `envFrom` source may override any
    /// of them.
    fn mark_all_values_unknown(&mut self, meter: &Meter, needs: &Needs) {
        meter.work(WORK_OF_FIELD * self.values.len());
        let hidden = PartialText::fully_unknown(needs.clone());
        for value in self.values.values_mut() {
            value.clone_from(&hidden);
        }
        self.unreadable_source.get_or_insert_with(|| needs.clone());
    }

    /// Returns true if a variable that is set from a Secret is a password, and so counts as one shell word.
    fn try_treat_secret_as_one_word_password(&self, variable_name: &str, secret_key_ref: &Value) -> bool {
        if has_password_like_name(variable_name) && json_member(secret_key_ref, "optional") != Some(&Value::Bool(true))
        {
            return true;
        }
        looks_like_credential_variable(variable_name, text_at(secret_key_ref, "/key"))
            && self.assumptions.try_record_assumption_if_allowed(ModelAssumption::PasswordIsOneWord)
    }

    /// Resolves the value of an `env` entry; `None` if the entry refers to an optional key that is absent.
    fn resolve_env_value_unless_optional_and_absent(
        &self,
        pod: &PodContext,
        container: &Value,
        entry: &Value,
    ) -> Option<PartialText> {
        if let Some(value) = json_member(entry, "value").filter(|value| !value.is_null()) {
            return Some(self.expand_env_references_in_manifest_value(value));
        }
        let from = json_member(entry, "valueFrom").filter(|from| !from.is_null());
        let Some(from) = from else { return Some(PartialText::default()) };
        let name = text_at(entry, "/name");
        let hidden = || PartialText::fully_unknown(Needs::variable(name));
        if let Some(key) = json_member(from, "configMapKeyRef") {
            let optional = json_member(key, "optional") == Some(&Value::Bool(true));
            return match pod.look_up_config_map(text_at(key, "/name")) {
                Seen::Found(config_map) => match string_in_map(config_map, "/data", text_at(key, "/key")) {
                    Some(value) => Some(pod.to_cached_shell_text(value)),
                    None if optional => None,
                    None => Some(hidden()),
                },
                Seen::Absent if optional => None,
                Seen::Absent | Seen::Unknown(_) => {
                    Some(PartialText::fully_unknown(Needs::object(pod.config_map_ref(text_at(key, "/name")))))
                }
            };
        }
        if let Some(key) =
            json_member(from, "secretKeyRef").filter(|key| self.try_treat_secret_as_one_word_password(name, key))
        {
            let needs = Needs::thing("the value of {}, which is in Secret {}").with(name).with(text_at(key, "/name"));
            return Some(UnknownPiece::new(TextShape::Token, needs).into());
        }
        if let Some(resource) = json_member(from, "resourceFieldRef") {
            return Some(
                resolve_memory_limit_ref(container, resource)
                    .unwrap_or_else(|| UnknownPiece::new(TextShape::Word, Needs::variable(name)).into()),
            );
        }
        if let Some(path) = json::at(from, "/fieldRef/fieldPath").and_then(Value::as_str) {
            return Some(resolve_label_or_annotation_ref(pod, path).unwrap_or_else(|| {
                let shape = match path {
                    // A label's value can't contain spaces, but it may be empty or missing.
                    _ if path.starts_with("metadata.labels['") => TextShape::Field,
                    _ if path.starts_with("metadata.labels") || path.starts_with("metadata.annotations") => {
                        TextShape::Any
                    }
                    _ => TextShape::Word,
                };
                UnknownPiece::new(shape, Needs::variable(name)).into()
            }));
        }
        Some(hidden())
    }
}

/// Charges the budget for one variable. Returns false if the budget is spent.
fn try_charge_budget_for_variable(pod: &PodContext, name_len: usize) -> bool {
    pod.meter.work(WORK_OF_VARIABLE) && pod.meter.keep(BYTES_PER_VARIABLE + name_len)
}

/// Returns the unknown text that replaces arguments or variables that are too long to start a program with.
pub(super) fn unknown_text_for_oversized_value() -> PartialText {
    PartialText::fully_unknown(
        Needs::thing("arguments and variables that are short enough for a program")
            .with_custom_reason_for_unknown_fact("the arguments and variables are too long to start a program"),
    )
}

/// Returns true if a variable is named like a password. A password is taken to be one word, or the server would not
/// start.
fn has_password_like_name(name: &str) -> bool {
    let name = name.to_ascii_uppercase();
    name.contains("PASSWORD") || name.contains("PASSWD") || ["PASS", "PW", "AUTH"].iter().any(|end| name.ends_with(end))
}

/// Returns true if the kubelet may add a variable with this name for a Service.
fn looks_like_kubelet_service_variable(name: &str) -> bool {
    let is_upper = name.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_');
    is_upper && (name.contains("_SERVICE_") || name.ends_with("_PORT") || name.contains("_PORT_"))
}

/// Resolves a `fieldRef` to a label or annotation of the Pod template; `None` for any other field.
fn resolve_label_or_annotation_ref(pod: &PodContext, field_path: &str) -> Option<PartialText> {
    let (map, key) = field_path.split_once("['")?;
    let key = key.strip_suffix("']")?;
    let at = format!("/{}", map.replace('.', "/"));
    string_in_map(pod.template, &at, key).map(PartialText::from)
}

/// Resolves a `resourceFieldRef` to the container's own `limits.memory`, divided by `divisor` and rounded up as the
/// kubelet does; `None` for another resource or container, or if the container declares no valid limit.
fn resolve_memory_limit_ref(container: &Value, field_ref: &Value) -> Option<PartialText> {
    let own_name = text_at(container, "/name");
    let referenced_name = text_at(field_ref, "/containerName");
    if text_at(field_ref, "/resource") != "limits.memory"
        || !(referenced_name.is_empty() || referenced_name == own_name)
    {
        return None;
    }
    let limit = scalar_to_string(json::at(container, "/resources/limits/memory")?);
    let limit = Quantity::parse(&limit).ok()?.bytes()?;
    let divisor = match json_member(field_ref, "divisor")
        .map(scalar_to_string)
        .filter(|divisor| !divisor.is_empty() && divisor != "0")
    {
        None => 1,
        Some(divisor) => Quantity::parse(&divisor).ok()?.bytes()?,
    };
    (divisor > 0).then(|| PartialText::from(limit.div_ceil(divisor).to_string()))
}
