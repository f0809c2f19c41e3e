//! Reports a server that writes snapshots or an append-only file to a memory-backed emptyDir.

use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::define::context::Context;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::Scene;
use crate::workload::{Container, Persistence, Workload};

rule! {
    /// The data files are in memory and count against the limit
    ///
    /// ## What it checks
    /// The rule reports a server that writes snapshots or an append-only file to an emptyDir with `medium: Memory`.
    /// Redis's default save points count too.
    ///
    /// ## Why it matters
    /// Files on such a volume are charged to the container's memory limit and can't be evicted. During a save the old
    /// and the new file lie beside the data set, so the server is OOM-killed well below its maxmemory. The files
    /// outlive the container, so it may be killed again at each start.
    ///
    /// ## Fails
    /// ```yaml
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// pod: {volumes: [{name: data, emptyDir: {medium: Memory}}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// Choose between a volume on disk and no persistence.
    ///
    /// ## Sources
    /// Kubernetes, "Volumes", emptyDir; "Resource Management for Pods and Containers", memory-backed emptyDir volumes.
    pub(crate) struct DataOnMemoryVolume = RuleInfo {
        id: "data-on-memory-volume",
        group: "storage",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        harm: Some(Harm::OomKill),
        loses_data: Some(Severity::Medium),
        chart_topic: Some(ChartTopic::Claim),
    }
}

const RISK: &str = "the new volume starts empty (docs/moving-data.md)";

impl ModelRule for DataOnMemoryVolume {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        for server in workload.servers() {
            let persistence = server.config.as_ref().and_then(|config| config.persistence.value());
            let Some(storage) = server.storage.as_ref().filter(|storage| storage.is_in_memory()) else { continue };
            let (Some(volume), Some(persistence)) = (storage.volume.value(), persistence) else { continue };
            if *persistence == Persistence::None {
                continue;
            }
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!(
                    "volume {} is in memory, so the data files count against the limit and a save may be OOM-killed",
                    volume.name
                ),
            );
            let fix = Fix::display("use a volume on disk");
            findings.push(
                Self::finding(workload, &server.name, workload.place(volume.mount.clone()), message)
                    .with_fix(fix)
                    .with_risk_of_advice(RISK),
            );
        }
    }

    fn refine_fix_with_scene(scene: &Scene, server: &Container, _finding: &Finding) -> Option<Fix> {
        Some(scene.advise_keeping_data_or_not_saving(server, scene.suggest_durable_storage(server)))
    }
}

#[cfg(test)]
mod tests {
    use super::DataOnMemoryVolume;
    use crate::rules::testing::{finds, passes};

    fn with_empty_dir(args: &str, path: &str, source: &str) -> String {
        format!(
            "args: [{args}]\nvolumeMounts: [{{name: v, mountPath: {path}}}]\npod: {{volumes: [{{name: v, emptyDir: {source}}}]}}"
        )
    }

    #[test]
    fn only_data_files_in_memory_are_reported() {
        let memory = "{medium: Memory}";
        finds::<DataOnMemoryVolume>(
            &with_empty_dir("--appendonly, 'yes', --dir, /ram/db", "/ram", memory),
            "volume v is in memory",
        );
        passes::<DataOnMemoryVolume>(&with_empty_dir("--save, ''", "/data", memory));
        passes::<DataOnMemoryVolume>(&with_empty_dir("--appendonly, 'yes'", "/tmp", memory));
        passes::<DataOnMemoryVolume>(&with_empty_dir("--appendonly, 'yes'", "/data", "{}"));
    }
}
