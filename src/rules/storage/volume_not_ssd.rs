//! Reports a server whose data files are on magnetic disks or a network file system.

use std::cmp::Reverse;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use super::storage_ephemeral::StorageEphemeral;
use crate::kubernetes::{Kind, json, string_in_map, text_at};
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{AUDIT, OFF, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::Scene;
use crate::workload::Persistence;

/// The parameters, as a `RedisPolicy` writes them.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct VolumeNotSsd {
    /// Storage classes that are known to be fast.
    good: Vec<String>,
    /// Storage classes that are known to be slow.
    bad: Vec<String>,
}

rule! {
    /// The data files are on slow storage
    ///
    /// ## What it checks
    /// The rule reports a server that saves its data to a claim whose StorageClass is known to be slow. These are
    /// magnetic disks (AWS `st1`, `sc1`, `standard`; Google `pd-standard`; Azure `Standard_LRS`) and network file
    /// systems (NFS, EFS, Azure Files, Filestore). If the claim names no class, the default class counts. Files that
    /// lack the StorageClass pass.
    ///
    /// ## Why it matters
    /// On slow storage a snapshot keeps its fork alive for longer, which costs memory, and a slow fsync of the AOF
    /// blocks all clients.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--appendonly, "yes"]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {storageClassName: disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ---
    /// apiVersion: storage.k8s.io/v1
    /// kind: StorageClass
    /// metadata: {name: disk}
    /// provisioner: ebs.csi.aws.com
    /// parameters: {type: st1}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--appendonly, "yes"]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {storageClassName: disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ---
    /// apiVersion: storage.k8s.io/v1
    /// kind: StorageClass
    /// metadata: {name: disk}
    /// provisioner: ebs.csi.aws.com
    /// parameters: {type: gp3}
    /// ```
    ///
    /// ## Parameters
    /// `good`, `bad`: names of storage classes that pass or fail, whatever their provisioner.
    ///
    /// ## Fix safety
    /// Manual fix: the class of a claim can't be changed, so the data has to be copied.
    ///
    /// ## Sources
    /// The documentation of each CSI driver.
    VolumeNotSsd = RuleInfo {
        id: "volume-not-ssd",
        group: "storage",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN).cache(OFF),
        doors: Doors::FILES_AND_CLUSTER,
        needs: &["StorageClass"],
        is_about_durability: true,
        replaces: &[StorageEphemeral::INFO.id],
    }
}

impl SceneRule for VolumeNotSsd {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let Some((volume, claim)) = server.storage.as_ref().and_then(|storage| storage.claimed()) else { continue };
            let persistence = server.config.as_ref().and_then(|config| config.persistence.value());
            if persistence.is_none_or(|persistence| *persistence == Persistence::None) {
                continue;
            }
            let class = find_named_or_default_storage_class(scene, claim.storage_class.as_deref());
            let Some(name) = claim.storage_class.as_deref().or(class.map(|class| text_at(class, "/metadata/name")))
            else {
                continue;
            };
            let medium = match class.and_then(describe_storage_type_if_slow) {
                _ if self.good.iter().any(|good| good == name) => continue,
                Some(medium) => medium,
                None if self.bad.iter().any(|bad| bad == name) => "storage that the policy calls slow",
                None => continue,
            };
            let message = format!(
                "volume {} is of class {name}, which gives {medium}: saves and fsyncs stall clients",
                volume.name
            );
            let fix = Fix::display("move the data to an SSD class, such as gp3, pd-ssd or managed-premium");
            findings.push(
                Self::finding(workload, &server.name, workload.place(volume.mount.clone()), message)
                    .with_fix(fix)
                    .with_risk_of_advice("a new claim starts empty (docs/moving-data.md)"),
            );
        }
    }
}

/// Returns the StorageClass called `name`, or the cluster's default StorageClass if `name` is `None`.
fn find_named_or_default_storage_class<'a>(scene: &Scene<'a>, name: Option<&str>) -> Option<&'a Value> {
    let mut classes = scene.list_in_all_namespaces(&Kind::STORAGE_CLASS)?.iter().map(|class| &**class);
    if let Some(name) = name {
        return classes.find(|class| text_at(class, "/metadata/name") == name);
    }
    // If several StorageClasses are the default, Kubernetes takes the newest, then the first by name. A class without a
    // `creationTimestamp` is yet to be created, so it counts as the newest.
    classes.filter(|class| is_default_storage_class(class)).max_by_key(|class| {
        let created = text_at(class, "/metadata/creationTimestamp");
        (created.is_empty(), created, Reverse(text_at(class, "/metadata/name")))
    })
}

fn is_default_storage_class(storage_class: &Value) -> bool {
    let keys = ["storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class"];
    keys.iter().any(|key| string_in_map(storage_class, "/metadata/annotations", key) == Some("true"))
}

fn describe_storage_type_if_slow(storage_class: &Value) -> Option<&'static str> {
    // The names of StorageClass parameters are compared in lower case, because Azure's drivers ignore their case.
    let parameters = json::at(storage_class, "/parameters").and_then(Value::as_object).into_iter().flatten();
    let mut types = parameters
        .filter(|(name, _)| ["type", "skuname", "storageaccounttype"].contains(&name.to_ascii_lowercase().as_str()));
    let disk_type = types.next().and_then(|(_, disk_type)| disk_type.as_str()).unwrap_or_default().to_ascii_lowercase();
    let is_magnetic = match text_at(storage_class, "/provisioner") {
        "ebs.csi.aws.com" | "ebs.csi.eks.amazonaws.com" | "kubernetes.io/aws-ebs" => {
            matches!(disk_type.as_str(), "st1" | "sc1" | "standard")
        }
        "pd.csi.storage.gke.io" | "kubernetes.io/gce-pd" => matches!(disk_type.as_str(), "" | "pd-standard"),
        "disk.csi.azure.com" | "kubernetes.io/azure-disk" => disk_type == "standard_lrs",
        "efs.csi.aws.com" | "file.csi.azure.com" | "kubernetes.io/azure-file" | "filestore.csi.storage.gke.io" => {
            return Some("a network file system");
        }
        other => return other.contains("nfs").then_some("a network file system"),
    };
    is_magnetic.then_some("magnetic disks")
}

#[cfg(test)]
mod tests {
    use super::VolumeNotSsd;
    use crate::rules::testing::{Fixture, finds, passes};

    const CLAIMED: &str = "args: [--appendonly, 'yes']\nvolumeMounts: [{name: data, mountPath: /data}]\n\
                           set: {volumeClaimTemplates: [{metadata: {name: data}, spec: {}}]}";

    fn with_default_class(class: &str) -> String {
        format!(
            "{CLAIMED}\n---\n{{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {{name: disk, \
             annotations: {{storageclass.kubernetes.io/is-default-class: 'true'}}}}, {class}}}"
        )
    }

    #[test]
    fn recognises_slow_storage_by_provisioner_and_disk_type() {
        for class in [
            "provisioner: kubernetes.io/gce-pd",
            "provisioner: disk.csi.azure.com, parameters: {skuName: Standard_LRS}",
        ] {
            finds::<VolumeNotSsd>(&with_default_class(class), "magnetic");
        }
        finds::<VolumeNotSsd>(&with_default_class("provisioner: nfs.csi.k8s.io"), "network file system");
        for class in [
            "provisioner: ebs.csi.aws.com",
            "provisioner: disk.csi.azure.com, parameters: {skuName: StandardSSD_LRS}",
            "provisioner: example.com/own",
        ] {
            passes::<VolumeNotSsd>(&with_default_class(class));
        }
        passes::<VolumeNotSsd>(
            &with_default_class("provisioner: nfs.csi.k8s.io").replace("--appendonly, 'yes'", "--save, ''"),
        );
    }

    #[test]
    fn follows_the_good_and_bad_classes_of_the_policy() {
        let names = vec!["disk".to_owned()];
        let slow = Fixture::new(&with_default_class("provisioner: nfs.csi.k8s.io"));
        assert!(slow.findings_of_scene_rule(VolumeNotSsd { good: names.clone(), bad: Vec::new() }).is_empty());
        let unknown = Fixture::new(&CLAIMED.replace("spec: {}", "spec: {storageClassName: disk}"));
        assert_eq!(unknown.findings_of_scene_rule(VolumeNotSsd { good: Vec::new(), bad: names }).len(), 1);
    }
}
