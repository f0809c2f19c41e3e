//! The settings of a cluster's webhook, read from the flags and environment variables of its Deployment.

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::action::Mode;
use super::api::matching::Labels;
use super::defaults::InstallationDefaults;
use super::enforce_label::EnforceLabel;
use super::memory_size::DefaultMemory;
use super::profiles::{PROFILE_NAMES, default_memory_of_profile};
use super::reach::list_plimsoll_webhooks;
use crate::kubernetes::{ObjectRef, array_at, is_dns_label, text_at};

/// The options of `plimsoll serve` that affect how the webhook treats a workload.
#[derive(Debug, Clone)]
pub(crate) struct InstalledWebhookSettings {
    pub(crate) defaults: InstallationDefaults,
    mode: Mode,
    pub(crate) enforce_label: Option<EnforceLabel>,
}

impl InstalledWebhookSettings {
    /// Finds the webhook's Deployment through the Service in these `MutatingWebhookConfigurations`. Labels are not
    /// trusted: any user can label a Deployment as Plimsoll's, but only an administrator can register a webhook.
    pub(crate) fn find_webhook_deployment<'a>(
        webhook_configurations: impl Iterator<Item = &'a Value>,
    ) -> Option<ObjectRef> {
        let service = &list_plimsoll_webhooks(webhook_configurations).next()?["clientConfig"]["service"];
        let namespace = service["namespace"].as_str().unwrap_or("plimsoll-system");
        Some(ObjectRef::new("apps/v1", "Deployment", namespace, service["name"].as_str().unwrap_or("plimsoll")))
    }

    /// Reads the settings from the webhook's Deployment; `None` if a setting comes from a file or another object, or is
    /// unknown to this version.
    pub(crate) fn read_from_deployment(deployment: &Value) -> Option<Self> {
        let containers = array_at(deployment, "/spec/template/spec/containers");
        let container =
            containers.iter().find(|container| list_command_and_args(container).any(|word| word == "serve"))?;
        if read_first_flag_value_or_env_value(container, "policy").is_some()
            || !array_at(container, "/envFrom").is_empty()
        {
            return None;
        }
        let mut installed =
            Self { defaults: InstallationDefaults::default(), mode: Mode::Enforce, enforce_label: None };
        let is_old = is_release_before_0_12(text_at(container, "/image"));
        if let Some(profile) = read_first_flag_value_or_env_value(container, "profile").or(is_old.then_some("baseline"))
        {
            PROFILE_NAMES.into_iter().find(|name| *name == profile)?.clone_into(&mut installed.defaults.profile);
        }
        if is_old && default_memory_of_profile(&installed.defaults.profile).is_some() {
            installed.defaults.default_memory = Some(DefaultMemory(None));
        }
        if let Some(ruleset) = read_first_flag_value_or_env_value(container, "ruleset") {
            installed.defaults.ruleset = Some(ruleset.parse().ok()?);
        }
        if let Some(write_to) = read_first_flag_value_or_env_value(container, "write-to") {
            installed.defaults.write_to = parse_enum_variant(write_to)?;
        }
        if let Some(size) = read_first_flag_value_or_env_value(container, "default-memory") {
            installed.defaults.default_memory = Some(size.parse().ok()?);
        }
        for alias in read_flag_values_or_else_env_value(container, "image-like")
            .into_iter()
            .flat_map(|aliases| aliases.split(','))
        {
            installed.defaults.images.push(alias.parse().ok()?);
        }
        installed.defaults.exceptions_namespace = read_first_flag_value_or_env_value(container, "exceptions-in")
            .filter(|name| is_dns_label(name))
            .map(str::to_owned);
        if let Some(mode) = read_first_flag_value_or_env_value(container, "mode") {
            installed.mode = parse_enum_variant(mode)?;
        }
        if let Some(label) = read_first_flag_value_or_env_value(container, "enforce-label") {
            installed.enforce_label = Some(label.parse().ok()?);
        }
        Some(installed)
    }

    /// Returns the webhook's mode (`observe`, `warn` or `enforce`) in a namespace; `None` if the mode depends on the
    /// namespace's labels and they are unknown.
    pub(crate) fn mode_for_namespace_unless_labels_needed(&self, namespace_labels: Option<&Labels>) -> Option<Mode> {
        match &self.enforce_label {
            Some(label) if label.is_set_in(namespace_labels?) => Some(Mode::Enforce),
            _ => Some(self.mode),
        }
    }
}

/// Returns true if the image's tag names a release whose webhook has `baseline` and no default memory without flags.
fn is_release_before_0_12(image: &str) -> bool {
    let name = image.split_once('@').map_or(image, |(name, _)| name);
    let Some((_, tag)) = name.rsplit_once(':') else { return false };
    let minor = tag.trim_start_matches('v').strip_prefix("0.").and_then(|rest| rest.split('.').next());
    minor.and_then(|minor| minor.parse::<u32>().ok()).is_some_and(|minor| minor < 12)
}

fn list_command_and_args(container: &Value) -> impl Iterator<Item = &str> {
    array_at(container, "/command").iter().chain(array_at(container, "/args")).filter_map(Value::as_str)
}

fn read_first_flag_value_or_env_value<'a>(container: &'a Value, flag_name: &str) -> Option<&'a str> {
    read_flag_values_or_else_env_value(container, flag_name).first().copied()
}

/// Lists the values of a flag of the container, or else the value of the flag's `PLIMSOLL_*` environment variable. A
/// variable with `valueFrom` gives an empty string.
fn read_flag_values_or_else_env_value<'a>(container: &'a Value, flag_name: &str) -> Vec<&'a str> {
    let flag = format!("--{flag_name}");
    let (mut words, mut values) = (list_command_and_args(container), Vec::new());
    while let Some(word) = words.next() {
        match word.split_once('=') {
            Some((key, value)) if key == flag => values.push(value),
            None if word == flag => values.extend(words.next()),
            _ => {}
        }
    }
    let variable = format!("PLIMSOLL_{}", flag_name.to_uppercase().replace('-', "_"));
    let entry = array_at(container, "/env").iter().rfind(|entry| text_at(entry, "/name") == variable);
    if values.is_empty() {
        values.extend(entry.map(|entry| text_at(entry, "/value")));
    }
    values
}

fn parse_enum_variant<T: DeserializeOwned>(name: &str) -> Option<T> {
    serde_json::from_value(name.into()).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(image: &str, flags: &[&str]) -> (String, Option<String>) {
        let container = json!({"image": image, "command": ["plimsoll", "serve"], "args": flags});
        let deployment = json!({"spec": {"template": {"spec": {"containers": [container]}}}});
        let defaults = InstalledWebhookSettings::read_from_deployment(&deployment).unwrap().defaults;
        (defaults.profile.clone(), defaults.default_memory_in_force().map(|size| size.to_string()))
    }

    #[test]
    fn unnamed_settings_are_those_of_the_installed_release() {
        for (image, flags, profile, memory) in [
            ("plimsoll:0.12.0", &[][..], "bounded", Some("512Mi")),
            ("example.com:5000/plimsoll@sha256:0123", &[], "bounded", Some("512Mi")),
            ("plimsoll:0.12.0", &["--default-memory=none"], "bounded", None),
            ("plimsoll:0.12.0", &["--profile=baseline"], "baseline", None),
            ("plimsoll:0.11.0", &[], "baseline", None),
            ("example.com:5000/plimsoll:v0.9.0@sha256:0123", &["--profile=bounded"], "bounded", None),
            ("plimsoll:0.11.0", &["--profile=bounded", "--default-memory=1Gi"], "bounded", Some("1Gi")),
        ] {
            assert_eq!(read(image, flags), (profile.to_owned(), memory.map(str::to_owned)), "{image} {flags:?}");
        }
    }
}
