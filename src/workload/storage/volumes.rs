//! The volumes that a container mounts, and the claims behind them.
//!
//! A claim that can't be read is unknown. So is a claim that does not exist, since it may be applied a moment later.

use serde_json::Value;

use super::claim::Claim;
use super::{Volume, VolumeSource};
use crate::kubernetes::{Inventory, ObjectRef, Pointer, Seen, json, list, text};
use crate::needs::Needs;
use crate::workload::fact::Fact;
use crate::workload::start::Startup;

/// The maximum number of a StatefulSet's Pods whose existing claims are considered.
const MAX_CLAIMS: u64 = 16;

/// Reads the volumes of one container.
pub(super) struct Volumes<'a> {
    pub(super) start: &'a Startup<'a>,
}

impl Volumes<'_> {
    /// Returns true if a server could write its data set to this volume. Volumes built from API objects are read-only.
    pub(super) fn may_hold_data(&self, volume_name: &str) -> bool {
        const READ_ONLY: [&str; 4] = ["configMap", "secret", "projected", "downwardAPI"];
        let volume = self.start.pod.volume(volume_name);
        let is_read_only = READ_ONLY.iter().any(|kind| volume.and_then(|volume| source_of(volume, kind)).is_some());
        self.claim_template(volume_name).is_some() || !is_read_only
    }

    pub(super) fn volume_of(&self, directory: &str) -> Fact<Volume> {
        let Some((index, mount, rest)) = self.start.mounts.mount(directory) else { return Fact::Unset };
        let name = text(mount, "/name");
        match self.read_source(name) {
            None => Fact::Unknown(
                Needs::thing("volume {}, which the Pod template does not have")
                    .because("the Pod template has no volume {}")
                    .with(name),
            ),
            Some(source) => Fact::Set(Volume {
                name: name.to_owned(),
                mount: self.start.at.join("volumeMounts").key(index),
                folder: format!("{}/{rest}", text(mount, "/subPath")).trim_matches('/').to_owned(),
                is_split: !text(mount, "/subPathExpr").is_empty(),
                source,
            }),
        }
    }

    /// Returns the path and value of the StatefulSet's claim template with this name. It overrides a volume of the same
    /// name.
    fn claim_template(&self, name: &str) -> Option<(Pointer, &Value)> {
        let templates = list(self.start.pod.object, "/spec/volumeClaimTemplates");
        let index = *self.start.pod.claim_templates.get(name)?;
        Some((Pointer::new("/spec/volumeClaimTemplates").key(index), templates.get(index)?))
    }

    /// Reads the type and claim of the named volume; `None` if the Pod template has no such volume.
    pub(super) fn read_source(&self, name: &str) -> Option<VolumeSource> {
        let own_ref = || ObjectRef::of(self.start.pod.object);
        if let Some((at, template)) = self.claim_template(name) {
            let spec = template.get("spec").unwrap_or(&Value::Null);
            let written = Claim::read(own_ref(), &at.join("spec"), spec, None);
            return Some(VolumeSource::ClaimTemplate(self.smallest_claim(name).unwrap_or(written)));
        }
        let volume = self.start.pod.volume(name)?;
        if let Some(claim) = source_of(volume, "persistentVolumeClaim") {
            let name = text(claim, "/claimName");
            return Some(VolumeSource::Claim(name.to_owned(), self.find_claim(name)));
        }
        if let Some(ephemeral) = source_of(volume, "ephemeral") {
            let index = list(self.start.pod.template, "/spec/volumes")
                .iter()
                .position(|candidate| std::ptr::eq(candidate, volume))?;
            let at = self.start.pod.template_at.join("spec/volumes").key(index);
            let spec = json::at(ephemeral, "/volumeClaimTemplate/spec").unwrap_or(&Value::Null);
            let claim = Claim::read(own_ref(), &at.join("ephemeral/volumeClaimTemplate/spec"), spec, None);
            return Some(VolumeSource::EphemeralClaim(claim));
        }
        Some(if source_of(volume, "hostPath").is_some() {
            VolumeSource::HostPath
        } else if source_of(volume, "emptyDir").is_some_and(|source| text(source, "/medium") == "Memory") {
            VolumeSource::Memory
        } else if source_of(volume, "emptyDir").is_some() || !names_a_kind(volume) {
            VolumeSource::EmptyDir
        } else {
            VolumeSource::Other
        })
    }

    fn claim_ref(&self, name: &str) -> ObjectRef {
        ObjectRef::new("v1", "PersistentVolumeClaim", self.start.pod.namespace, name)
    }

    fn find_claim(&self, name: &str) -> Fact<Claim> {
        let object = self.claim_ref(name);
        match self.start.pod.inventory.object(&object) {
            Seen::Found(claim) => Fact::Set(Claim::read_object(claim)),
            Seen::Absent => Fact::Unknown(Needs::absent(object)),
            Seen::Unknown(_) => Fact::Unknown(Needs::object(object)),
        }
    }

    /// Returns the smallest existing claim that a StatefulSet created from a template. The template is immutable, but
    /// its claims can be expanded. Only the first Pod's claim is looked up; the others count if the inventory already
    /// has them.
    fn smallest_claim(&self, template_name: &str) -> Option<Claim> {
        let pod = self.start.pod;
        let name = text(pod.object, "/metadata/name");
        if name.is_empty() || text(pod.object, "/kind") != "StatefulSet" {
            return None;
        }
        let number = |at: &str| json::at(pod.object, at).and_then(Value::as_u64);
        let first = number("/spec/ordinals/start").unwrap_or(0);
        let count = number("/spec/replicas").unwrap_or(1).clamp(1, MAX_CLAIMS);
        let claim_of = |ordinal: u64| self.claim_ref(&format!("{template_name}-{name}-{ordinal}"));
        let mut claims = Vec::new();
        claims.extend(pod.inventory.object(&claim_of(first)).found());
        for ordinal in (first..first.saturating_add(count)).skip(1) {
            claims.extend(pod.inventory.peek(claim_of(ordinal)));
        }
        let claims = claims.into_iter().map(Claim::read_object);
        claims.min_by_key(|claim| claim.storage.as_ref().map(|storage| storage.bytes))
    }
}

/// Returns a volume's source of the given type, such as `emptyDir`; `None` if it is absent or null.
fn source_of<'a>(volume: &'a Value, volume_type: &str) -> Option<&'a Value> {
    volume.get(volume_type).filter(|source| !source.is_null())
}

/// Returns true if a volume declares a source. The API server defaults a volume without a source to an emptyDir.
fn names_a_kind(volume: &Value) -> bool {
    let fields = volume.as_object().into_iter().flatten();
    fields.filter(|(field, source)| *field != "name" && !source.is_null()).count() > 0
}
