//! The volumes that a container mounts, and the claims behind them.
//!
//! A claim that can't be read is unknown. So is a claim that does not exist, since it may be applied a moment later.

use serde_json::Value;

use super::claim::Claim;
use super::{Volume, VolumeSource};
use crate::kubernetes::{Inventory, ObjectRef, Pointer, Seen, array_at, json, text_at};
use crate::needs::Needs;
use crate::workload::fact::Fact;
use crate::workload::mount_paths::sub_path;
use crate::workload::start::Startup;

/// The maximum number of a StatefulSet's Pods whose existing claims are considered.
const MAX_CLAIMS: u64 = 16;

/// Reads the volumes of one container.
pub(super) struct VolumeReader<'a> {
    pub(super) startup: &'a Startup<'a>,
}

impl VolumeReader<'_> {
    /// Returns true unless the volume is a ConfigMap, Secret, projected or downward API volume, which are read-only.
    pub(super) fn is_not_config_map_secret_downward_or_projected(&self, volume_name: &str) -> bool {
        const READ_ONLY: [&str; 4] = ["configMap", "secret", "projected", "downwardAPI"];
        let volume = self.startup.pod.volume_by_name(volume_name);
        let is_read_only =
            READ_ONLY.iter().any(|kind| volume.and_then(|volume| get_volume_source(volume, kind)).is_some());
        self.find_pointer_and_json_of_claim_template(volume_name).is_some() || !is_read_only
    }

    pub(super) fn find_volume_containing(&self, directory: &str) -> Fact<Volume> {
        let Some((index, mount, rest)) = self.startup.mounts.find_mount_index_json_and_relative_path(directory) else {
            return Fact::Unset;
        };
        let name = text_at(mount, "/name");
        match self.read_volume_source(name) {
            None => Fact::Unknown(
                Needs::thing("volume {}, which the Pod template does not have")
                    .with_custom_reason_for_unknown_fact("the Pod template has no volume {}")
                    .with(name),
            ),
            Some(source) => Fact::Set(Volume {
                name: name.to_owned(),
                mount: self.startup.at.join("volumeMounts").key(index),
                folder: format!("{}/{rest}", sub_path(mount)).trim_matches('/').to_owned(),
                is_split: !text_at(mount, "/subPathExpr").is_empty(),
                source,
            }),
        }
    }

    /// Returns the JSON pointer and value of the StatefulSet's claim template with this name, which overrides a volume
    /// of the same name; `None` if there is none.
    fn find_pointer_and_json_of_claim_template(&self, template_name: &str) -> Option<(Pointer, &Value)> {
        let templates = array_at(self.startup.pod.object, "/spec/volumeClaimTemplates");
        let index = *self.startup.pod.claim_templates.get(template_name)?;
        Some((Pointer::new("/spec/volumeClaimTemplates").key(index), templates.get(index)?))
    }

    /// Reads the type and claim of the named volume; `None` if the Pod template has no such volume.
    pub(super) fn read_volume_source(&self, name: &str) -> Option<VolumeSource> {
        let own_ref = || ObjectRef::of(self.startup.pod.object);
        if let Some((at, template)) = self.find_pointer_and_json_of_claim_template(name) {
            let spec = template.get("spec").unwrap_or(&Value::Null);
            let written = Claim::from_spec(own_ref(), &at.join("spec"), spec, None);
            return Some(VolumeSource::ClaimTemplate(
                self.find_smallest_claim_created_from_template(name).unwrap_or(written),
            ));
        }
        let volume = self.startup.pod.volume_by_name(name)?;
        if let Some(claim) = get_volume_source(volume, "persistentVolumeClaim") {
            let name = text_at(claim, "/claimName");
            return Some(VolumeSource::Claim(name.to_owned(), self.look_up_claim(name)));
        }
        if let Some(ephemeral) = get_volume_source(volume, "ephemeral") {
            let index = array_at(self.startup.pod.template, "/spec/volumes")
                .iter()
                .position(|candidate| std::ptr::eq(candidate, volume))?;
            let at = self.startup.pod.template_at.join("spec/volumes").key(index);
            let spec = json::at(ephemeral, "/volumeClaimTemplate/spec").unwrap_or(&Value::Null);
            let claim = Claim::from_spec(own_ref(), &at.join("ephemeral/volumeClaimTemplate/spec"), spec, None);
            return Some(VolumeSource::EphemeralClaim(claim));
        }
        Some(if get_volume_source(volume, "hostPath").is_some() {
            VolumeSource::HostPath
        } else if get_volume_source(volume, "emptyDir").is_some_and(|source| text_at(source, "/medium") == "Memory") {
            VolumeSource::Memory
        } else if get_volume_source(volume, "emptyDir").is_some() || !declares_volume_type(volume) {
            VolumeSource::EmptyDir
        } else {
            VolumeSource::Other
        })
    }

    fn claim_object_ref(&self, name: &str) -> ObjectRef {
        ObjectRef::new("v1", "PersistentVolumeClaim", self.startup.pod.namespace, name)
    }

    fn look_up_claim(&self, name: &str) -> Fact<Claim> {
        let object = self.claim_object_ref(name);
        match self.startup.pod.inventory.object(&object) {
            Seen::Found(claim) => Fact::Set(Claim::from_claim_object(claim)),
            Seen::Absent => Fact::Unknown(Needs::absent(object)),
            Seen::Unknown(_) => Fact::Unknown(Needs::object(object)),
        }
    }

    /// Returns the smallest existing claim that a StatefulSet created from a claim template; `None` if none is known.
    /// Existing claims are read because they can be expanded, while the template is immutable. Only the first Pod's
    /// claim is looked up; the others count if the inventory already has them.
    fn find_smallest_claim_created_from_template(&self, template_name: &str) -> Option<Claim> {
        let pod = self.startup.pod;
        let name = text_at(pod.object, "/metadata/name");
        if name.is_empty() || text_at(pod.object, "/kind") != "StatefulSet" {
            return None;
        }
        let number = |at: &str| json::at(pod.object, at).and_then(Value::as_u64);
        let first = number("/spec/ordinals/start").unwrap_or(0);
        let count = number("/spec/replicas").unwrap_or(1).clamp(1, MAX_CLAIMS);
        let claim_of = |ordinal: u64| self.claim_object_ref(&format!("{template_name}-{name}-{ordinal}"));
        let mut claims = Vec::new();
        claims.extend(pod.inventory.object(&claim_of(first)).found());
        for ordinal in (first..first.saturating_add(count)).skip(1) {
            claims.extend(pod.inventory.get_object_without_requesting_fetch(claim_of(ordinal)));
        }
        let claims = claims.into_iter().map(Claim::from_claim_object);
        claims.min_by_key(|claim| claim.storage.as_ref().map(|storage| storage.bytes))
    }
}

/// Returns a volume's source of the given type, such as `emptyDir`; `None` if it is absent or null.
fn get_volume_source<'a>(volume: &'a Value, volume_type: &str) -> Option<&'a Value> {
    volume.get(volume_type).filter(|source| !source.is_null())
}

/// Returns true if a volume has a field for its type, such as `hostPath` or `emptyDir`. The API server defaults a
/// volume without such a field to an emptyDir.
fn declares_volume_type(volume: &Value) -> bool {
    let fields = volume.as_object().into_iter().flatten();
    fields.filter(|(field, source)| *field != "name" && !source.is_null()).count() > 0
}
