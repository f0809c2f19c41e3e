//! Finds the changed Secrets that a server reads when it starts. A change names no value.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::differences::RandomFieldDetector;
use crate::kubernetes::{
    ChangedKey, ObjectRef, array_at, join_command_and_args_in_lowercase, list_changed_secret_keys,
    list_changes_api_server_would_reject, text_at,
};
use crate::manifests::ManifestWorkload;
use crate::workload::Role;

const PASSWORD_WORDS: [&str; 4] = ["pass", "pwd", "auth", "acl"];

pub(super) struct ChangedSecret {
    pub(super) name: ObjectRef,
    pub(super) effect: SecretEffect,
    /// The keys whose plain value changes, and that the Pod takes by name as a password.
    pub(super) password_keys: Vec<String>,
}

/// The effect of a changed Secret on a running server, ordered from least to most severe.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SecretEffect {
    /// The server reads none of the changed keys, but the API server refuses the update.
    Unread,
    Setting,
    /// The changed password is encrypted or fetched from an external store, so its plain value may be unchanged.
    HiddenPassword,
    Password,
}

/// A container's reference to a Secret, through a variable or a volume.
struct SecretReference<'a> {
    /// The key that the container reads; empty if it reads all keys.
    key: &'a str,
    /// True if the Pod uses the value as a password, whatever its key is called.
    is_password: bool,
}

pub(super) fn list_changed_secrets(
    old: &ManifestWorkload,
    new: &ManifestWorkload,
    random_places: &RandomFieldDetector,
) -> Vec<ChangedSecret> {
    let mut changed = Vec::new();
    for (name, references) in index_references_by_secret_name(new) {
        let (Some(old_source), Some(new_source)) =
            (old.find_secret_or_its_generator(name), new.find_secret_or_its_generator(name))
        else {
            continue;
        };
        let is_secret = old_source["kind"] == "Secret" && new_source["kind"] == "Secret";
        let mut keys = list_changed_secret_keys(&to_comparable_secret(old_source), &to_comparable_secret(new_source));
        let count = keys.len();
        keys.retain(|key| !random_places.is_random_field(new.manifest_set(), old_source, new_source, &key.at));
        let is_only_random = keys.is_empty() && count > 0;
        let is_plain = is_secret && new_source.get("sops").is_none();
        let effect = match keys.iter().filter_map(|key| classify_changed_key(&references, key)).max() {
            Some(SecretEffect::Password) if !is_plain => SecretEffect::HiddenPassword,
            Some(effect) => effect,
            None if is_secret
                && !is_only_random
                && !list_changes_api_server_would_reject(old_source, new_source).is_empty() =>
            {
                SecretEffect::Unread
            }
            None => continue,
        };
        keys.retain(|key| {
            is_plain && references.iter().any(|reference| reference.is_password && reference.key == key.name)
        });
        let password_keys = keys.into_iter().map(|key| key.name).collect();
        let name = ObjectRef::new("v1", "Secret", &new.name().namespace, name);
        changed.push(ChangedSecret { name, effect, password_keys });
    }
    changed
}

/// Lists the manifests of the Secrets that the servers, Sentinels and init containers read.
pub(crate) fn list_secrets_read_at_start<'a>(workload: &ManifestWorkload<'a>) -> Vec<&'a Value> {
    let names = index_references_by_secret_name(workload).into_keys();
    names.filter_map(|name| workload.find_secret_or_its_generator(name)).collect()
}

/// Converts a SealedSecret or an ExternalSecret to a Secret whose `data` changes whenever the source's values do.
fn to_comparable_secret(source: &Value) -> Value {
    match text_at(source, "/kind") {
        "SealedSecret" => json!({"data": source["spec"]["encryptedData"]}),
        "ExternalSecret" => {
            let mut data = BTreeMap::new();
            for entry in array_at(source, "/spec/data") {
                let reference = ["/key", "/property", "/version"].map(|field| text_at(&entry["remoteRef"], field));
                data.insert(text_at(entry, "/secretKey"), reference.join("#"));
            }
            json!({"data": data})
        }
        _ => source.clone(),
    }
}

fn classify_changed_key(references: &[SecretReference], key: &ChangedKey) -> Option<SecretEffect> {
    let matching = references.iter().filter(|reference| reference.key.is_empty() || reference.key == key.name);
    let is_password = matching.map(|reference| reference.is_password).max()? || looks_like_password_name(&key.name);
    Some(if is_password { SecretEffect::Password } else { SecretEffect::Setting })
}

/// Returns the references that the servers, Sentinels and init containers make to Secrets, by Secret name.
fn index_references_by_secret_name<'a>(workload: &'a ManifestWorkload) -> BTreeMap<&'a str, Vec<SecretReference<'a>>> {
    let object: &Value = workload.object();
    let pod = workload.workload.template.key("spec").find(object).unwrap_or(&Value::Null);
    let mut containers: Vec<&Value> = array_at(pod, "/initContainers").iter().collect();
    for container in &workload.workload.containers {
        if matches!(container.role_with_dragonfly_as_server(), Role::Server | Role::Sentinel | Role::Unknown) {
            containers.extend(container.at.find(object));
        }
    }
    let mut references: BTreeMap<&str, Vec<SecretReference>> = BTreeMap::new();
    let mut add = |secret: &'a str, key: &'a str, is_password: bool| {
        references.entry(secret).or_default().push(SecretReference { key, is_password });
    };
    for container in containers {
        for variable in array_at(container, "/env") {
            let reference = &variable["valueFrom"]["secretKeyRef"];
            add(
                text_at(reference, "/name"),
                text_at(reference, "/key"),
                is_password_variable(container, text_at(variable, "/name")),
            );
        }
        for source in array_at(container, "/envFrom") {
            add(text_at(source, "/secretRef/name"), "", false);
        }
        let is_mounted =
            |volume: &&Value| array_at(container, "/volumeMounts").iter().any(|mount| mount["name"] == volume["name"]);
        for volume in array_at(pod, "/volumes").iter().filter(is_mounted) {
            for source in array_at(volume, "/projected/sources").iter().chain([volume]) {
                let name = source["secret"]["secretName"].as_str().unwrap_or(text_at(source, "/secret/name"));
                let items = array_at(source, "/secret/items");
                if items.is_empty() {
                    add(name, "", false);
                }
                for item in items {
                    add(name, text_at(item, "/key"), looks_like_password_name(text_at(item, "/path")));
                }
            }
        }
    }
    references.remove("");
    references
}

fn is_password_variable(container: &Value, variable_name: &str) -> bool {
    let line = join_command_and_args_in_lowercase(container);
    let mut values = line.split("requirepass").skip(1).filter_map(|rest| rest.split_whitespace().next());
    looks_like_password_name(variable_name) || values.any(|value| value.contains(&variable_name.to_ascii_lowercase()))
}

fn looks_like_password_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    PASSWORD_WORDS.iter().any(|word| name.contains(word))
}
