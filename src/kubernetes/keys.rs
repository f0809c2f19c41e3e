//! Reads the keys of a ConfigMap, or of a Secret among the manifests. Rules have no other access to a Secret.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::fields::{string_in_map, text_at};
use super::inventory::Inventory;
use super::object::ObjectRef;

/// The domains of annotations that are known not to make a controller add keys to a ConfigMap or Secret.
const PASSIVE_DOMAINS: [&str; 6] = [
    "helm.sh/",
    "argocd.argoproj.io/",
    "kubectl.kubernetes.io/",
    "config.kubernetes.io/",
    "reloader.",
    "plimsoll.dev/",
];

/// A ConfigMap or Secret, wrapped so that rules can ask which data keys it has without getting their values.
pub(crate) struct ConfigMapOrSecretKeys<'a>(&'a Value);

impl<'a> ConfigMapOrSecretKeys<'a> {
    /// Looks up the keys of a `ConfigMap` or `Secret`; `None` if it is not in the inventory, has no keys, has a
    /// placeholder in a key, or may get more keys from a controller.
    pub(crate) fn look_up_if_all_keys_are_known(
        inventory: &'a dyn Inventory,
        kind: &str,
        namespace: &str,
        name: &str,
    ) -> Option<Self> {
        let object = inventory.object(&ObjectRef::new("v1", kind, namespace, name)).found()?;
        let mut annotations = object["metadata"]["annotations"].as_object().into_iter().flatten();
        let is_passive =
            annotations.all(|(key, _)| !key.contains('/') || PASSIVE_DOMAINS.iter().any(|domain| key.contains(domain)));
        let keys = Self(object);
        let is_written_out =
            keys.key_names().next().is_some() && !keys.key_names().any(|key| key.contains(['$', '{', '<']));
        if !is_passive || !is_written_out || text_at(object, "/type") == "kubernetes.io/service-account-token" {
            return None;
        }
        Some(keys)
    }

    /// Returns true if the object certainly lacks `key`. A `key` with a placeholder may become any key, so it is never
    /// missing.
    pub(crate) fn is_key_certainly_missing(&self, key: &str) -> bool {
        !key.is_empty() && !key.contains(['$', '{', '<']) && self.key_names().all(|name| name != key)
    }

    /// Returns true if the value of a Secret's key ends in a line break, as `echo password | base64` leaves it.
    pub(crate) fn value_ends_in_line_break(&self, key: &str) -> bool {
        if let Some(value) = string_in_map(self.0, "/stringData", key) {
            return value.ends_with('\n');
        }
        let encoded: String =
            string_in_map(self.0, "/data", key).unwrap_or_default().split_ascii_whitespace().collect();
        STANDARD.decode(encoded).is_ok_and(|value| value.ends_with(b"\n"))
    }

    fn key_names(&self) -> impl Iterator<Item = &'a String> {
        let maps = ["data", "stringData", "binaryData"].map(|name| self.0[name].as_object());
        maps.into_iter().flatten().flat_map(|map| map.keys())
    }
}
