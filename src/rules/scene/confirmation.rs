//! Reads the annotation by which an owner confirms that the running servers have written their append-only file.
//!
//! Its value is the version of the object whose update turns the file on. That update makes a new version, so a
//! confirmation covers no later switch.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{Lookup, ObjectRef, json, string_in_map, text_at};
use crate::rules::define::door::Door;

pub(crate) const AOF_WRITTEN: &str = "plimsoll.dev/aof-written";

/// The object whose update turns the append-only file on, as it was before that update.
pub(crate) struct AofSwitch<'a> {
    pub(crate) name: ObjectRef,
    old: &'a Value,
}

impl AofSwitch<'_> {
    pub(crate) fn is_config_map(&self) -> bool {
        self.name.kind == "ConfigMap"
    }

    /// Returns the field of `metadata` that has the version. A workload's `resourceVersion` changes with its status.
    pub(crate) fn version_field(&self) -> &'static str {
        if self.is_config_map() { "resourceVersion" } else { "generation" }
    }

    /// Returns the value that confirms this switch.
    pub(crate) fn version(&self) -> u64 {
        if self.is_config_map() {
            text_at(self.old, "/metadata/resourceVersion").parse().unwrap_or(0)
        } else {
            json::at(self.old, "/metadata/generation").and_then(Value::as_u64).unwrap_or(0)
        }
    }

    fn is_confirmed_by(&self, confirmed: u64) -> bool {
        // The annotation itself raises the generation of a Deployment, and of a resource that must list it as ignored.
        let version = self.version();
        confirmed == version || (!self.is_config_map() && version.checked_sub(1) == Some(confirmed))
    }
}

impl<'a> Scene<'a> {
    /// Finds the object whose update turns the append-only file on; `None` if the workload is created or replaced.
    /// `origin` is the object that has the directive.
    pub(crate) fn find_aof_switch(&self, origin: &ObjectRef) -> Option<AofSwitch<'a>> {
        let before = self.before?;
        if !self.is_workload_updated_in_place() {
            return None;
        }
        let has_same_pods = self.scene_before_change()?.pod_spec() == self.pod_spec();
        let mut switch = AofSwitch { name: self.written_object_name().clone(), old: before.resource };
        if self.component.is_some() {
            return Some(switch);
        }
        for lookup in &self.workload().references {
            let Lookup::Object(name) = lookup else { continue };
            if name.kind == "ConfigMap"
                && (name == origin || (has_same_pods && !switch.is_config_map()))
                && let Some(old) = before.inventory.object(name).found()
                && self.inventory().object(name).found().is_some_and(|new| new["data"] != old["data"])
            {
                switch = AofSwitch { name: name.clone(), old };
            }
        }
        Some(switch)
    }

    /// Returns true if the owner has confirmed `switch`, on the stored workload or in the update.
    pub(crate) fn is_aof_confirmed(&self, switch: &AofSwitch) -> bool {
        let old = self.before.and_then(|before| read_confirmed_version(before.resource));
        let new = read_confirmed_version(self.object());
        if self.context().door == Door::Files {
            // Files show no version, so only the change that brings the value counts.
            return new.is_some() && new != old;
        }
        [old, new].into_iter().flatten().any(|confirmed| switch.is_confirmed_by(confirmed))
    }
}

fn read_confirmed_version(object: &Value) -> Option<u64> {
    string_in_map(object, "/metadata/annotations", AOF_WRITTEN)?.parse().ok()
}
