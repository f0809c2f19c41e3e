//! The namespace labels that switch the webhook off in a namespace, or put the namespace in `enforce` mode.

use std::fmt;
use std::str::FromStr;

use super::api::matching::{Labels, is_valid_label_value};
use crate::kubernetes::is_dns_subdomain;

/// The namespace label that switches the webhook off when it has the value [`OFF`].
pub(crate) const MODE_LABEL: &str = "plimsoll.dev/mode";
pub(super) const OFF: &str = "off";

/// The label that puts a namespace in `enforce` mode while other namespaces keep a lower mode.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EnforceLabel {
    pub(crate) key: String,
    pub(crate) value: String,
}

/// The error of parsing a string as an [`EnforceLabel`].
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum EnforceLabelError {
    #[error("write one label as KEY=VALUE, such as {MODE_LABEL}=enforce")]
    Malformed,
    #[error("the value of {MODE_LABEL} names a mode; write {MODE_LABEL}=enforce")]
    OtherMode,
}

impl EnforceLabel {
    pub(crate) fn is_set_in(&self, labels: &Labels) -> bool {
        labels.get(&self.key) == Some(&self.value)
    }
}

/// Returns a message if a namespace's [`MODE_LABEL`] has no effect; `None` if the label works or is not set.
pub(crate) fn message_if_mode_label_has_no_effect(
    namespace_labels: &Labels,
    enforce_label: Option<&EnforceLabel>,
) -> Option<String> {
    let value = namespace_labels.get(MODE_LABEL).filter(|value| *value != OFF)?;
    let reason = match enforce_label {
        Some(label) if label.key == MODE_LABEL && label.value == *value => return None,
        Some(label) => format!("only {label} and {MODE_LABEL}={OFF} change a namespace's mode"),
        None => format!("only `{OFF}` counts, unless the installation names an enforceLabel (docs/install.md)"),
    };
    Some(format!("the label {MODE_LABEL}={value} has no effect: {reason}"))
}

impl FromStr for EnforceLabel {
    type Err = EnforceLabelError;

    fn from_str(text: &str) -> Result<Self, EnforceLabelError> {
        let (key, value) = text.split_once('=').ok_or(EnforceLabelError::Malformed)?;
        let is_key = match key.split_once('/') {
            Some((prefix, name)) => is_dns_subdomain(prefix) && is_valid_label_name(name),
            None => is_valid_label_name(key),
        };
        if !is_key || !is_valid_label_name(value) {
            return Err(EnforceLabelError::Malformed);
        }
        if key == MODE_LABEL && value != "enforce" {
            return Err(EnforceLabelError::OtherMode);
        }
        Ok(Self { key: key.to_owned(), value: value.to_owned() })
    }
}

fn is_valid_label_name(text: &str) -> bool {
    let is_alphanumeric = |character: char| character.is_ascii_alphanumeric();
    is_valid_label_value(text) && text.starts_with(is_alphanumeric) && text.ends_with(is_alphanumeric)
}

impl fmt::Display for EnforceLabel {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}={}", self.key, self.value)
    }
}

impl serde::Serialize for EnforceLabel {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
