//! Reports a server that mounts a claim but has its data directory outside every mounted volume.

use crate::rules::define::context::Context;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::Scene;
use crate::workload::{Container, Persistence, Workload};

rule! {
    /// The data directory is outside every mounted volume
    ///
    /// ## What it checks
    /// If a server mounts a claim and writes snapshots or an append-only file, its data directory must be inside a
    /// mounted volume. The data directory is `dir`, or else the image's working directory. The rule skips a directory
    /// that it can't determine.
    ///
    /// ## Why it matters
    /// The claim is there and stays empty. The data set is in the container's own file system and is gone when the
    /// container is replaced, while everything looks as if it were kept.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: StatefulSet
    /// metadata: {name: cart, namespace: shop}
    /// spec:
    ///   serviceName: cart
    ///   selector: {matchLabels: {app: cart}}
    ///   template:
    ///     metadata: {labels: {app: cart}}
    ///     spec:
    ///       containers:
    ///         - {name: redis, image: "redis:7.4", args: [--appendonly, "yes"], volumeMounts: [{name: data, mountPath: /var/lib/redis}]}
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: StatefulSet
    /// metadata: {name: cart, namespace: shop}
    /// spec:
    ///   serviceName: cart
    ///   selector: {matchLabels: {app: cart}}
    ///   template:
    ///     metadata: {labels: {app: cart}}
    ///     spec:
    ///       containers:
    ///         - {name: redis, image: "redis:7.4", args: [--appendonly, "yes"], volumeMounts: [{name: data, mountPath: /data}]}
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice. Decide whether the mount or `dir` is wrong, and
    /// save the data of a running server first.
    ///
    /// ## Sources
    /// The Dockerfiles of Docker Hub's `redis` and `valkey` (`WORKDIR /data`); redis.conf, `dir`.
    pub(crate) struct DirOffVolume = RuleInfo {
        id: "dir-off-volume",
        group: "storage",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        is_fixed_by_other_rules: true,
        is_about_durability: true,
        loses_data: Some(Severity::Medium),
    }
}

impl ModelRule for DirOffVolume {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        for server in workload.servers() {
            let persistence = server.config.as_ref().and_then(|config| config.persistence.value());
            let (Some(storage), Some(persistence)) = (&server.storage, persistence) else { continue };
            if *persistence == Persistence::None {
                continue;
            }
            let Some(directory) = storage.directory.value() else { continue };
            // `storage.missed` lists the claim mounts outside the data directory. It is empty if the directory is
            // on a volume.
            let Some(mount) = storage.missed.first() else { continue };
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("the data directory {directory} is not on a mounted volume"),
            );
            let fix = Fix::display(&format!("mount the volume at {directory}, or set dir to where it is mounted"));
            let finding = Self::finding(workload, &server.name, workload.place(mount.clone()), message)
                .with_consequence("a restart loses the data");
            findings.push(finding.with_quoted_text_to_redact(Some(directory.clone())).with_fix(fix));
        }
    }

    fn refine_fix_with_scene(scene: &Scene, server: &Container, finding: &Finding) -> Option<Fix> {
        Some(scene.advise_keeping_data_or_not_saving(
            server,
            scene.suggest_mount_as_data_directory(server, &finding.at.at)?.into(),
        ))
    }
}

#[cfg(test)]
mod tests {
    use crate::rules::storage::dir_off_volume::DirOffVolume;
    use crate::rules::testing::{finds, passes, shows};

    fn deployment(container: &str, volume: &str) -> String {
        format!(
            "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: cart, namespace: shop}}, spec: {{template: {{spec: {{\
             containers: [{{name: redis, image: 'redis:7.4', {container}}}], volumes: [{{name: data, {volume}}}]}}}}}}}}"
        )
    }

    const CLAIM: &str = "persistentVolumeClaim: {claimName: cart}";

    #[test]
    fn reports_a_claim_mounted_outside_the_data_directory() {
        let expected = "container redis: the data directory /data is not on a mounted volume";
        let text = deployment("volumeMounts: [{name: data, mountPath: /redis}]", CLAIM);
        finds::<DirOffVolume>(&text, expected);
        shows::<DirOffVolume>(&text);
        let moved = deployment("args: [--dir, /tmp], volumeMounts: [{name: data, mountPath: /data}]", CLAIM);
        finds::<DirOffVolume>(&moved, "the data directory /tmp is not on");
    }

    #[test]
    fn passes_a_directory_that_is_on_a_volume_or_needs_no_volume() {
        passes::<DirOffVolume>(&deployment("volumeMounts: [{name: data, mountPath: /data}]", CLAIM));
        passes::<DirOffVolume>(&deployment(
            "args: [--dir, /redis/a], volumeMounts: [{name: data, mountPath: /redis}]",
            CLAIM,
        ));
        passes::<DirOffVolume>(&deployment("volumeMounts: [{name: data, mountPath: /redis}]", "emptyDir: {}"));
        passes::<DirOffVolume>(&deployment("volumeMounts: [{name: data, mountPath: /redis}]", "configMap: {name: x}"));
        passes::<DirOffVolume>(&deployment("command: [redis-server]", CLAIM));
        passes::<DirOffVolume>(&deployment(
            "args: [--save, ''], volumeMounts: [{name: data, mountPath: /backup}]",
            CLAIM,
        ));
    }

    #[test]
    fn ignores_volumes_that_are_not_meant_for_data() {
        for volume in ["hostPath: {path: /etc/localtime}", "csi: {driver: secrets-store.csi.k8s.io}", "emptyDir: {}"] {
            passes::<DirOffVolume>(&deployment("volumeMounts: [{name: data, mountPath: /etc/localtime}]", volume));
        }
        let read_only = "volumeMounts: [{name: data, mountPath: /seed, readOnly: true}]";
        passes::<DirOffVolume>(&deployment(read_only, CLAIM));
    }

    #[test]
    fn skips_an_unknown_directory() {
        let mounts = "volumeMounts: [{name: data, mountPath: /redis}]";
        passes::<DirOffVolume>(&deployment(&format!("args: [/redis.conf], {mounts}"), CLAIM));
        passes::<DirOffVolume>(&deployment(
            &format!("command: [sh, -c, 'cd /redis && redis-server --port 1'], {mounts}"),
            CLAIM,
        ));
    }
}
