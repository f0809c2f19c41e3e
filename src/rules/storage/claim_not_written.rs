//! Reports a server whose data directory is on a claim although its persistence is turned off.

use crate::purpose::Purpose;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{Scene, has_persistence_disabled};

rule! {
    /// The server has a claim, and saves nothing to it
    ///
    /// ## What it checks
    /// A server whose data directory is on a claim has save points or an append-only file. A server whose purpose is `cache`
    /// passes, and so does a replica of another workload. For a declared queue, `queue-not-durable` applies instead.
    ///
    /// ## Why it matters
    /// The claim suggests that the data survives a restart. But the server starts empty, or from an old snapshot. This happens
    /// when a claim is added to a server that has `save ""`.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--save, ""]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--save, "", --appendonly, "yes"]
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
    /// The rollout that turns persistence on loses the data, unless `CONFIG SET` has saved it before.
    ///
    /// ## Sources
    /// Redis, "Redis persistence".
    pub(crate) struct ClaimNotWritten = RuleInfo {
        id: "claim-not-written",
        group: "storage",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        loses_data: Some(Severity::Medium),
    }
}

impl SceneRule for ClaimNotWritten {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let is_waived =
            scene.purpose().is_some_and(|purpose| purpose.value == Purpose::Cache || purpose.is_declared_queue());
        for server in workload.servers() {
            let has_claim = server.storage.as_ref().is_some_and(|storage| storage.claimed().is_some());
            if !has_claim
                || !has_persistence_disabled(server)
                || workload.is_permanent_replica_of_other_workload(server)
            {
                continue;
            }
            let message = ViolationMessage::with_container_label(
                &server.name,
                "it saves nothing to its claim, so a restart loses its data",
            );
            let violation = Self::finding(workload, &server.name, workload.place(server.at.clone()), message);
            findings.push(
                violation
                    .with_fix(scene.advise_keeping_data_or_not_saving(server, scene.suggest_durable_storage(server)))
                    .waived_if(is_waived),
            );
        }
    }
}
