//! Describes where a Redis server stores its data, for `inspect`.

use crate::workload::{Claim, Fact, Storage, VolumeSource};

/// Describes a server's data directory, with the volume and the claim behind it.
pub(crate) fn describe_storage(storage: &Storage) -> String {
    let directory = storage.directory.value().map_or("directory unknown", String::as_str);
    match &storage.volume {
        Fact::Unknown(needs) => format!("unknown: {}", needs.format_reason_for_unknown_fact()),
        Fact::Unset => format!("{directory}, on no volume: lost when the container restarts"),
        Fact::Set(volume) => {
            format!("{directory}, in volume {}: {}", volume.name, describe_volume_source(&volume.source))
        }
    }
}

fn describe_volume_source(source: &VolumeSource) -> String {
    match source {
        VolumeSource::ClaimTemplate(claim) if claim.object.kind == "PersistentVolumeClaim" => {
            format!("a claim for each Pod, the smallest of {}", describe_claim(claim))
        }
        VolumeSource::ClaimTemplate(claim) => format!("a claim for each Pod, of {}", describe_claim(claim)),
        VolumeSource::Claim(name, Fact::Set(claim)) => format!("claim {name}, of {}", describe_claim(claim)),
        VolumeSource::Claim(name, Fact::Unknown(needs)) => {
            format!("claim {name}, unknown: {}", needs.format_reason_for_unknown_fact())
        }
        VolumeSource::Claim(name, Fact::Unset) => format!("claim {name}, not found"),
        VolumeSource::EphemeralClaim(claim) => {
            format!("an ephemeral claim, deleted with the Pod, of {}", describe_claim(claim))
        }
        VolumeSource::EmptyDir => "an emptyDir, deleted with the Pod".to_owned(),
        VolumeSource::Memory => "an emptyDir in memory, deleted with the Pod".to_owned(),
        VolumeSource::HostPath => "a hostPath".to_owned(),
        VolumeSource::Other => "neither a claim nor a hostPath".to_owned(),
    }
}

fn describe_claim(claim: &Claim) -> String {
    let storage = claim.storage.as_ref().map_or("no size", |storage| storage.text.as_str());
    let modes = claim.access_modes.join(" ");
    let class = claim.storage_class.as_ref().map(|class| format!("class {class}")).unwrap_or_default();
    let parts = [storage, &modes, &class].into_iter().filter(|part| !part.is_empty());
    parts.collect::<Vec<_>>().join(", ")
}
