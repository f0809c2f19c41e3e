//! Reports a Deployment whose rolling update starts a new server while the old Pod still uses the same claim.

use crate::kubernetes::{Place, Pointer};
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::topology::servers_share_claim::find_data_claim_shared_by_all_pods;
use crate::workload::{Persistence, Strategy, VolumeSource, Workload};

rule! {
    /// A Deployment's rollout puts two servers on one claim
    ///
    /// ## What it checks
    /// A Deployment whose server keeps its data on a claim must use the strategy `Recreate`. The default,
    /// `RollingUpdate`, starts the new Pod before it stops the old one. A `hostPath` counts like a claim if a single
    /// server saves its data there.
    ///
    /// The finding is low with `maxSurge: 0`, where the old Pod is told to stop first but may still be writing. The
    /// rule skips a claim that it can't determine. For several replicas on one claim, `servers-share-claim` applies.
    ///
    /// ## Why it matters
    /// The new Pod starts while the old one has the claim. On another node, it waits for a volume that is never
    /// released, and the rollout hangs. On the same node, or with a claim that many nodes can mount, both servers write
    /// the same files. The new server then starts from an older snapshot, and the latest writes are lost.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: cart, namespace: shop}
    /// spec:
    ///   selector: {matchLabels: {app: cart}}
    ///   template:
    ///     metadata: {labels: {app: cart}}
    ///     spec:
    ///       containers: [{name: redis, image: "redis:7.4", volumeMounts: [{name: data, mountPath: /data}]}]
    ///       volumes: [{name: data, persistentVolumeClaim: {claimName: cart}}]
    /// ---
    /// apiVersion: v1
    /// kind: PersistentVolumeClaim
    /// metadata: {name: cart, namespace: shop}
    /// spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: cart, namespace: shop}
    /// spec:
    ///   strategy: {type: Recreate}
    ///   selector: {matchLabels: {app: cart}}
    ///   template:
    ///     metadata: {labels: {app: cart}}
    ///     spec:
    ///       containers: [{name: redis, image: "redis:7.4", volumeMounts: [{name: data, mountPath: /data}]}]
    ///       volumes: [{name: data, persistentVolumeClaim: {claimName: cart}}]
    /// ---
    /// apiVersion: v1
    /// kind: PersistentVolumeClaim
    /// metadata: {name: cart, namespace: shop}
    /// spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice. With `Recreate`, each rollout has a moment without
    /// a server. The alternative is to replace the Deployment with a StatefulSet.
    ///
    /// ## Sources
    /// Kubernetes, "Deployments", strategy; "Persistent Volumes", access modes.
    pub(crate) struct DeploymentSharesClaim = RuleInfo {
        id: "deployment-shares-claim",
        group: "topology",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        needs: &["PersistentVolumeClaim"],
        is_fixed_by_other_rules: true,
        loses_data: Some(Severity::Medium),
    }
}

impl ModelRule for DeploymentSharesClaim {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        let Some(Strategy::Rolling { surges }) = workload.strategy else { return };
        let claimed = workload.servers().filter_map(|server| Some((server, server.storage.as_ref()?.claimed()?)));
        // Only a named claim is shared between the old and the new Pod. An ephemeral claim belongs to one Pod, even if
        // several servers of that Pod use it.
        let mut shared = claimed.filter(|(server, (volume, claim))| match volume.source {
            VolumeSource::Claim(_, _) if claim.is_exclusive() => true,
            VolumeSource::Claim(_, _) => {
                workload.replicas.value() == Some(&1) && find_data_claim_shared_by_all_pods(server).is_some()
            }
            _ => false,
        });
        let Some((_, (volume, claim))) = shared.next() else {
            return findings.extend(check_host_path_shared_during_rollout(workload, surges));
        };
        let (severity, consequence) = match surges {
            true if claim.is_exclusive() => {
                (Severity::Medium, "the old one has it: the rollout hangs, or two servers write")
            }
            true => (Severity::Medium, "the old one has it: two servers write"),
            false => (Severity::Low, "the old one may still be writing"),
        };
        let mut modes = ["ReadWriteMany", "ReadWriteOnce"].into_iter();
        let mode = modes.find(|mode| claim.access_modes.iter().any(|written| written == mode));
        let mode = mode.unwrap_or("ReadWriteOncePod");
        let message =
            format!("volume {}: RollingUpdate starts a Pod on a {mode} claim while {consequence}", volume.name);
        let place = workload.place(Pointer::new("/spec/strategy"));
        let modes = Place::new(claim.object.clone(), Pointer::new("/spec/accessModes"));
        let finding = Self::finding(workload, &volume.name, place, message).with_severity(severity);
        findings.push(finding.with_related_place(modes, "the claim").with_fix(suggest_recreate_strategy(workload)));
    }
}

fn check_host_path_shared_during_rollout(workload: &Workload, has_max_surge: bool) -> Option<Finding> {
    let volume = workload.servers().find_map(|server| {
        let volume = server.storage.as_ref()?.volume.value()?;
        let saves = server.config.as_ref()?.persistence.value() != Some(&Persistence::None);
        (saves && !volume.is_split && matches!(volume.source, VolumeSource::HostPath)).then_some(volume)
    })?;
    workload.replicas.value().filter(|replicas| **replicas == 1)?;
    let (severity, consequence) = if has_max_surge {
        (Severity::Medium, "has it: two servers write")
    } else {
        (Severity::Low, "may still be writing")
    };
    let message =
        format!("volume {}: RollingUpdate starts a Pod on a hostPath while the old one {consequence}", volume.name);
    let finding =
        DeploymentSharesClaim::finding(workload, &volume.name, workload.place(Pointer::new("/spec/strategy")), message);
    Some(finding.with_severity(severity).with_fix(suggest_recreate_strategy(workload)))
}

fn suggest_recreate_strategy(workload: &Workload) -> AdviceOption {
    match workload.object.kind.as_str() {
        "Rollout" => AdviceOption::from_decision_text(
            "use a StatefulSet with the same claim: a Rollout has no strategy Recreate",
        ),
        _ => AdviceStep::Recreate.into(),
    }
}

#[cfg(test)]
mod tests {
    use crate::rules::finding::fix::Severity;
    use crate::rules::testing::{Fixture, finds, passes, shows};
    use crate::rules::topology::deployment_shares_claim::DeploymentSharesClaim;

    fn workload(kind: &str, more: &str) -> String {
        format!(
            "{{apiVersion: apps/v1, kind: {kind}, metadata: {{name: cart, namespace: shop}}, spec: {{{more} \
             template: {{spec: {{containers: [{{name: redis, image: 'redis:7.4', volumeMounts: [{{name: data, mountPath: /data}}]}}], \
             volumes: [{{name: data, persistentVolumeClaim: {{claimName: cart}}}}]}}}}}}}}\n"
        )
    }

    fn claim(modes: &str) -> String {
        format!(
            "---\n{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: cart, namespace: shop}}, spec: {{accessModes: [{modes}]}}}}"
        )
    }

    fn deployment(strategy: &str) -> String {
        format!("{}{}", workload("Deployment", strategy), claim("ReadWriteOnce"))
    }

    #[test]
    fn an_unset_strategy_is_a_rolling_update_that_surges() {
        for strategy in [
            "",
            "strategy: {},",
            "strategy: {type: RollingUpdate},",
            "strategy: {rollingUpdate: {maxUnavailable: 1}},",
            "strategy: {rollingUpdate: {maxSurge: 1%}},",
        ] {
            let expected = "volume data: RollingUpdate starts a Pod on a ReadWriteOnce claim while the old one has it";
            finds::<DeploymentSharesClaim>(&deployment(strategy), expected);
            shows::<DeploymentSharesClaim>(&deployment(strategy));
        }
    }

    #[test]
    fn is_low_with_a_max_surge_of_zero() {
        for surge in ["0", "'0%'", "'0'"] {
            let text = deployment(&format!("strategy: {{rollingUpdate: {{maxSurge: {surge}, maxUnavailable: 1}}}},"));
            let finding = Fixture::new(&text).findings(&DeploymentSharesClaim {}).remove(0);
            assert_eq!(finding.severity, Severity::Low, "{surge}");
        }
    }

    #[test]
    fn reports_a_host_path() {
        let on_node = |more| {
            workload("Deployment", more).replace("persistentVolumeClaim: {claimName: cart}", "hostPath: {path: /srv}")
        };
        finds::<DeploymentSharesClaim>(&on_node(""), "on a hostPath while the old one has it: two servers write");
        passes::<DeploymentSharesClaim>(&on_node("strategy: {type: Recreate},"));
        passes::<DeploymentSharesClaim>(
            &on_node("").replace("image: 'redis:7.4'", "image: 'redis:7.4', args: [--save, '']"),
        );
    }

    #[test]
    fn recreate_and_other_kinds_pass() {
        passes::<DeploymentSharesClaim>(&deployment("strategy: {type: Recreate},"));
        passes::<DeploymentSharesClaim>(&format!("{}{}", workload("StatefulSet", ""), claim("ReadWriteOnce")));
    }

    #[test]
    fn reports_only_a_data_claim_that_is_found() {
        passes::<DeploymentSharesClaim>(&workload("Deployment", ""));
        finds::<DeploymentSharesClaim>(
            &format!("{}{}", workload("Deployment", ""), claim("ReadWriteOncePod")),
            "a ReadWriteOncePod claim",
        );
        let scratch = deployment("").replace("mountPath: /data", "mountPath: /scratch");
        passes::<DeploymentSharesClaim>(&scratch);
    }

    #[test]
    fn reports_a_read_write_many_claim() {
        let many = |more: &str| format!("{}{}", workload("Deployment", more), claim("ReadWriteOnce, ReadWriteMany"));
        finds::<DeploymentSharesClaim>(
            &many(""),
            "on a ReadWriteMany claim while the old one has it: two servers write",
        );
        passes::<DeploymentSharesClaim>(&many("replicas: 2,"));
        passes::<DeploymentSharesClaim>(
            &many("").replace("image: 'redis:7.4'", "image: 'redis:7.4', args: [--save, '']"),
        );
    }
}
