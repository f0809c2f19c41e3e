//! Reports a server that saves its data to storage that is deleted with the Pod.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::kubernetes::{Pointer, string_in_map};
use crate::operators::OperatorFeature;
use crate::purpose::KnownPurpose;
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::define::info::FixSafety;
use crate::rules::define::input::RequiredRuleInput;
use crate::rules::define::profile::{DENY, OFF, ProfileAction, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::Scene;
use crate::workload::{Container, Fact, FactName, Persistence, Storage, VolumeSource, Workload};

/// The parameters.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(crate) struct StorageEphemeral {
    /// Whether save points that nobody wrote, redis-server's defaults, count as well (default false).
    even_by_default: bool,
}

rule! {
    /// Persistent data is on storage that is deleted with its Pod
    ///
    /// ## What it checks
    /// A server with an append-only file or save points must keep its data directory on a volume that outlives the Pod.
    /// An emptyDir, a claim that is made for the Pod, and the container's own file system do not. The rule skips a
    /// directory that it can't determine.
    ///
    /// A declared cache does not get this finding, and a declared queue gets `queue-not-durable` instead. If the Pod
    /// mounts a claim at another path, `dir-off-volume` applies.
    ///
    /// The finding is low for a server that always starts as a replica of another workload and has no Sentinel beside
    /// it. It gets its data back from the master, whose own storage is checked.
    ///
    /// If `evenByDefault` is false, the finding is also low for:
    ///
    /// - a server with an `allkeys` eviction policy, and Argo CD's Redis;
    /// - a name or namespace with the word `dev` or `development`;
    /// - a Bitnami release whose persistence is disabled. The emptyDir of any other chart is medium, since its values
    ///   may have chosen it.
    ///
    /// ## Why it matters
    /// The server saves its data set so that it survives a restart, and the first Pod that is evicted, moved or rolled
    /// out starts empty. An empty master is then copied by its replicas.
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
    ///         - {name: redis, image: "redis:7.4", args: [--appendonly, "yes"], volumeMounts: [{name: data, mountPath: /data}]}
    ///       volumes: [{name: data, emptyDir: {}}]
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
    /// `evenByDefault`: also report a server that has only Redis's default save points. It is true under `bounded`,
    /// `resilient` and `production`, and false otherwise. A server with `save ""` and `appendonly no` passes either
    /// way.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// A claim costs money, and volumeClaimTemplates are immutable.
    ///
    /// ## Sources
    /// Redis, "Redis persistence"; Kubernetes, "Volumes", emptyDir; "Ephemeral Volumes".
    StorageEphemeral = RuleInfo {
        id: "storage-ephemeral",
        group: "storage",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN)
            .production(DENY.by_severity(&[(Severity::Low, ProfileAction::Warn)]).params(&[("evenByDefault", "true")]))
            .cache(OFF),
        is_fixed_by_other_rules: true,
        input: Some(RequiredRuleInput::Fact(FactName::Persistence)),
        feature: Some(OperatorFeature::Claim),
        is_about_durability: true,
        loses_data: Some(Severity::Medium),
        chart_topic: Some(ChartTopic::Claim),
    }
}

impl SceneRule for StorageEphemeral {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        // The label `helm.sh/chart` proves nothing on an operator's workload, since operators copy it from their own
        // chart.
        let has_chart_label = string_in_map(scene.object(), "/metadata/labels", "helm.sh/chart").is_some();
        let mut violations = Vec::new();
        self.report_servers_on_ephemeral_storage(
            &mut violations,
            scene.workload(),
            has_chart_label && scene.custom_resource_kind().is_none(),
        );
        let is_queue = scene.purpose().is_some_and(KnownPurpose::is_declared_queue);
        for mut violation in violations {
            let server = scene.workload().servers().find(|server| server.name == violation.subject);
            if let Some(server) = server {
                let keep_data_advice = scene.suggest_durable_storage(server);
                violation.set_fix(scene.advise_keeping_data_or_not_saving(server, keep_data_advice));
            }
            findings.push(violation.waived_if(is_queue));
        }
    }
}

impl StorageEphemeral {
    fn report_servers_on_ephemeral_storage(
        &self,
        findings: &mut Vec<Finding>,
        workload: &Workload,
        is_from_helm_chart: bool,
    ) {
        for server in workload.servers() {
            if !self.is_server_meant_to_persist_data(server) {
                continue;
            }
            let Some(storage) = &server.storage else { continue };
            let Some(EphemeralStorage { mount, problem }) = find_ephemeral_storage(storage) else { continue };
            let at = mount.cloned().unwrap_or_else(|| server.at.join("volumeMounts"));
            let (severity, note) = if workload.is_permanent_replica_of_other_workload(server) {
                (Severity::Low, "; as a replica it loses nothing unless it is promoted")
            } else if self.even_by_default {
                (Severity::High, "")
            } else {
                (choose_ephemeral_storage_severity(workload, server, is_from_helm_chart && mount.is_some()), "")
            };
            let message = ViolationMessage::with_container_label(&server.name, format!("{problem}{note}"));
            let fix = Fix::display("mount a PersistentVolumeClaim at the data directory");
            findings.push(
                Self::finding(workload, &server.name, workload.place(at), message)
                    .with_severity(severity)
                    .with_fix(fix),
            );
        }
    }

    fn is_server_meant_to_persist_data(&self, server: &Container) -> bool {
        let Some(config) = &server.config else { return false };
        let is_on = config.persistence.value().is_some_and(|persistence| *persistence != Persistence::None);
        is_on && (config.persistence_chosen || self.even_by_default)
    }
}

/// Returns the severity for a server whose data is on ephemeral storage. `is_volume_from_chart` is true if a Helm chart
/// mounts the volume, so that the user's values may have chosen it on purpose.
fn choose_ephemeral_storage_severity(workload: &Workload, server: &Container, is_volume_from_chart: bool) -> Severity {
    let mut name_parts = workload.object.namespace.split('-').chain(workload.object.name.split('-'));
    let is_for_development = name_parts.any(|name_part| matches!(name_part, "dev" | "development"));
    // Bitnami's charts write `appendonly yes` even if the user has disabled persistence in the values.
    let is_persistence_disabled = is_volume_from_chart && workload.flavour.name().starts_with("bitnami");
    if is_for_development || is_persistence_disabled || Scene::has_disposable_data(workload, server) {
        Severity::Low
    } else if is_volume_from_chart {
        Severity::Medium
    } else {
        Severity::High
    }
}

/// The location of a server's data if that data does not outlive the Pod.
struct EphemeralStorage<'a> {
    /// The volume mount that contains the data directory; `None` if the directory is on no volume.
    mount: Option<&'a Pointer>,
    problem: &'static str,
}

/// Describes how the data is lost with the container or Pod; `None` if the volume is persistent or unknown.
fn find_ephemeral_storage(storage: &Storage) -> Option<EphemeralStorage<'_>> {
    let volume = match &storage.volume {
        Fact::Set(volume) => volume,
        // If a claim is mounted outside the data directory, the rule `dir-off-volume` reports that instead.
        Fact::Unset => {
            let problem = "its data is on no volume, and is lost when the container restarts";
            return storage.missed.is_empty().then_some(EphemeralStorage { mount: None, problem });
        }
        Fact::Unknown(_) => return None,
    };
    let problem = match volume.source {
        VolumeSource::EmptyDir | VolumeSource::Memory => {
            "its data is on an emptyDir, and is lost when the Pod is deleted"
        }
        VolumeSource::EphemeralClaim(_) => "its data is on an ephemeral volume, and is lost when the Pod is deleted",
        _ => return None,
    };
    Some(EphemeralStorage { mount: Some(&volume.mount), problem })
}

#[cfg(test)]
mod tests {
    use crate::rules::finding::fix::Severity;
    use crate::rules::storage::storage_ephemeral::StorageEphemeral;
    use crate::rules::testing::{Fixture, finds, passes, shows};

    /// Returns a Deployment whose server has the arguments `args` and mounts `volume` at `/data`.
    fn deployment(args: &str, volume: &str) -> String {
        format!(
            "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: cart, namespace: shop}}, spec: {{template: {{spec: {{\
             containers: [{{name: redis, image: 'redis:7.4', args: [{args}], volumeMounts: [{{name: data, mountPath: /data}}]}}], \
             volumes: [{{name: data, {volume}}}]}}}}}}}}"
        )
    }

    const AOF: &str = "--appendonly, 'yes'";

    #[test]
    fn reports_storage_that_is_deleted_with_the_pod() {
        finds::<StorageEphemeral>(&deployment(AOF, "emptyDir: {}"), "container redis: its data is on an emptyDir");
        finds::<StorageEphemeral>(
            &deployment(AOF, "ephemeral: {volumeClaimTemplate: {spec: {}}}"),
            "an ephemeral volume",
        );
        finds::<StorageEphemeral>("args: [--appendonly, 'yes']", "on no volume");
        finds::<StorageEphemeral>("args: [--save, '60', '1']", "on no volume");
        finds::<StorageEphemeral>(
            "{image: 'mine/redis-server:1', command: [redis-server], args: [--appendonly, 'yes']}",
            "on no volume",
        );
        shows::<StorageEphemeral>(&deployment(AOF, "emptyDir: {}"));
    }

    #[test]
    fn passes_persistent_volumes() {
        for volume in ["persistentVolumeClaim: {claimName: x}", "hostPath: {path: /mnt}", "nfs: {server: nas, path: /}"]
        {
            passes::<StorageEphemeral>(&deployment(AOF, volume));
        }
        // The rule `dir-off-volume` reports a claim that is mounted outside the data directory.
        passes::<StorageEphemeral>(&deployment(
            "--appendonly, 'yes', --dir, /tmp",
            "persistentVolumeClaim: {claimName: x}",
        ));
    }

    #[test]
    fn passes_a_read_only_claim() {
        let claim = deployment(AOF, "persistentVolumeClaim: {claimName: x}");
        passes::<StorageEphemeral>(&claim.replace("mountPath: /data", "mountPath: /data, readOnly: true"));
    }

    #[test]
    fn passes_if_persistence_is_off_or_unknown() {
        passes::<StorageEphemeral>(&deployment("--save, '', --appendonly, 'no'", "emptyDir: {}"));
        passes::<StorageEphemeral>(&deployment("/redis.conf", "emptyDir: {}"));
        let hidden = deployment(AOF, "emptyDir: {}").replace("redis:7.4", "mirror.example/redis:7.4");
        passes::<StorageEphemeral>(&hidden);
    }

    #[test]
    fn default_save_points_count_only_with_even_by_default() {
        let text = deployment("", "emptyDir: {}");
        passes::<StorageEphemeral>(&text);
        let findings = Fixture::new(&text).findings_of_scene_rule(StorageEphemeral { even_by_default: true });
        assert_eq!(findings.len(), 1, "{findings:#?}");
        let without_saving =
            Fixture::new("args: [--save, '']").findings_of_scene_rule(StorageEphemeral { even_by_default: true });
        assert!(without_saving.is_empty(), "{without_saving:#?}");
    }

    #[test]
    fn is_low_for_a_replica_of_another_workload() {
        let severity = |text: &str| Fixture::new(text).findings_of_scene_rule(StorageEphemeral::default())[0].severity;
        let following = |host: &str| deployment(&format!("{AOF}, --replicaof, {host}, '6379'"), "emptyDir: {}");
        for host in ["cart-master", "cart-master-0.cart-master", "10.0.0.7"] {
            assert_eq!(severity(&following(host)), Severity::Low, "{host}");
        }
        assert_eq!(severity(&following("cart-0.cart")), Severity::High, "one of its own Pods is the master");
        let sentinel = "containers: [{name: sentinel, image: 'redis:7.4', command: [redis-sentinel, /s.conf]}, ";
        assert_eq!(severity(&following("cart-master").replace("containers: [", sentinel)), Severity::High);
        let by_ordinal = "command: [sh, -c, 'case $HOSTNAME in *-0) exec redis-server --appendonly yes;; \
                          *) exec redis-server --appendonly yes --replicaof first 6379;; esac']";
        assert_eq!(severity(by_ordinal), Severity::High);
        let bitnami = "{image: 'bitnami/redis:7.4', env: [{name: REDIS_REPLICATION_MODE, value: replica}, \
                       {name: REDIS_MASTER_HOST, value: master}, {name: REDIS_EXTRA_FLAGS, value: --appendonly yes}]}";
        assert_eq!(severity(bitnami), Severity::Low);
    }
}
