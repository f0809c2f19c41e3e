//! Reports a server that is used as a job queue and loses jobs at a restart.

use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{ProfileAction, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::Scene;
use crate::workload::Persistence;

rule! {
    /// A queue loses its jobs at a restart
    ///
    /// ## What it checks
    /// A server whose purpose is `queue` must keep an append-only file on a volume that outlives the Pod. The finding
    /// is high if a new Pod starts empty. It is medium if the server has only snapshots, or if its configuration is
    /// unknown. Replicas that nothing promotes are not checked.
    ///
    /// If the purpose is only inferred, the finding is low, or info with snapshots, and is never denied.
    ///
    /// A server that holds the metadata of JuiceFS is checked too, since nothing can rebuild that data. The finding is
    /// medium if a new Pod starts empty, and is never denied.
    ///
    /// ## Why it matters
    /// A producer forgets a job once the server has accepted it. Each rollout, drain or crash then loses the waiting and the
    /// scheduled jobs, and nobody sees an error.
    ///
    /// ## Fails
    /// ```yaml
    /// purpose: queue
    /// args: [--maxmemory, 768mb]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// purpose: queue
    /// args: [--maxmemory, 768mb, --appendonly, "yes"]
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
    /// A server that starts with `appendonly yes` ignores its snapshot, so turn the file on with `CONFIG SET` first.
    /// A new claim is empty, so let the workers drain the queue before you add one.
    ///
    /// ## Sources
    /// Redis, "Redis persistence".
    pub(crate) struct QueueNotDurable = RuleInfo {
        id: "queue-not-durable",
        group: "storage",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN.by_severity(&[(Severity::Info, ProfileAction::Audit)]))
            .production(WARN.by_severity(&[(Severity::High, ProfileAction::Deny)])),
        is_never_minor: true,
        loses_data: Some(Severity::Low),
    }
}

impl SceneRule for QueueNotDurable {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let Some(purpose) = &scene.find_purpose_requiring_durability() else { return };
        let workload = scene.workload();

        for server in workload.servers().filter(|server| !workload.is_permanent_replica_of_other_workload(server)) {
            let persistence = server.config.as_ref().and_then(|config| config.persistence.value());
            let ends_with_pod = scene.loses_files_with_pod(server);
            if !ends_with_pod && !matches!(persistence, Some(Persistence::None | Persistence::Rdb)) {
                continue;
            }
            let loses_all = ends_with_pod || persistence == Some(&Persistence::None);
            let severity = match (loses_all, purpose.is_declared()) {
                // High needs a known configuration, because an unread one might make the server a replica.
                (true, true) if persistence.is_some() => Severity::High,
                (_, true) => Severity::Medium,
                (true, false) if purpose.only_copy_of.is_some() => Severity::Medium,
                (true, false) => Severity::Low,
                (false, false) => Severity::Info,
            };
            let loss = match (loses_all, purpose.only_copy_of) {
                (true, data) => &format!("{} when the Pod restarts", data.unwrap_or("its jobs")),
                (false, Some(_)) => "the writes since its last snapshot in a crash",
                (false, None) => "the jobs since its last snapshot in a crash",
            };
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("{} loses {loss}", purpose.describe_as_purpose_with_evidence()),
            );
            let violation = Self::finding(workload, &server.name, workload.place(server.at.clone()), message);
            let gap = if loses_all { 1.0 } else { 0.0 };
            findings.push(
                violation
                    .with_severity(severity)
                    .with_gap_to_allowed_value(gap)
                    .with_fix(scene.suggest_durable_storage(server))
                    .depending_on_purpose(purpose),
            );
        }
    }
}
