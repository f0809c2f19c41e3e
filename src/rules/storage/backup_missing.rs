//! Reports a server that keeps its data on a claim and has no backup.

use serde_json::Value;

use super::storage_ephemeral::StorageEphemeral;
use crate::kubernetes::{ClientRole, Kind, NamedClient, Search, array_at, guess_client_role, text_at};
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{OFF, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::Scene;
use crate::workload::{Container, Persistence, Topology, VolumeSource};

rule! {
    /// Nothing copies the data away
    ///
    /// ## What it checks
    /// A server that keeps its data on a claim must have a backup. That can be a sidecar or a CronJob that copies data,
    /// a VolumeSnapshot of the claim, or a Velero Schedule for the namespace. A CronJob counts if it names one of the
    /// server's Services or mounts its claim. For a Cluster, it must visit every shard. Replicas of another workload
    /// need no backup.
    ///
    /// ## Why it matters
    /// A claim survives a restart, but not FLUSHALL, a faulty release or a deleted namespace. Replicas copy such a
    /// mistake within milliseconds.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--appendonly, "yes"]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop, labels: {app: cache}}
    /// spec: {selector: {app: cache}, ports: [{port: 6379}]}
    /// ---
    /// {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--appendonly, "yes"]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop, labels: {app: cache}}
    /// spec: {selector: {app: cache}, ports: [{port: 6379}]}
    /// ---
    /// {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
    /// ---
    /// apiVersion: batch/v1
    /// kind: CronJob
    /// metadata: {name: cache-backup, namespace: shop}
    /// spec:
    ///   schedule: "17 3 * * *"
    ///   jobTemplate:
    ///     spec:
    ///       template:
    ///         spec:
    ///           restartPolicy: OnFailure
    ///           containers:
    ///             - {name: dump, image: "redis:7.4", command: [redis-cli, -h, cache, --rdb, /backup/dump.rdb]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. Turn the rule off if backups are made from outside the cluster.
    ///
    /// ## Sources
    /// Redis, "Persistence".
    pub(crate) struct BackupMissing = RuleInfo {
        id: "backup-missing",
        group: "storage",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(OFF).production(WARN),
        doors: Doors::CLUSTER,
        needs: &["CronJob", "Schedule", "VolumeSnapshot"],
        is_about_durability: true,
        replaces: &[StorageEphemeral::INFO.id],
    }
}

impl SceneRule for BackupMissing {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let Some((server, claim_prefix)) =
            workload.servers().find_map(|server| Some((server, find_data_claim_name_prefix(scene, server)?)))
        else {
            return;
        };
        let Some(jobs) = scene.search_own_namespace(&Kind::CRON_JOB, &Search::backing_up(&claim_prefix)).listed()
        else {
            return;
        };
        if !scene.has_complete_inventory() {
            return;
        }
        let mut sidecars = workload.containers.iter().filter(|container| !container.role.is_redis());
        let mut jobs = jobs.iter().map(|job| NamedClient::from_workload_or_stub_object(job).client);
        if sidecars.any(|sidecar| guess_client_role(scene.container_json(sidecar)) == ClientRole::Backup)
            // A backup job that names no host may get the host from a Secret, or copy the files through kubectl.
            || jobs.any(|job| job.claims.iter().any(|name| name.starts_with(&claim_prefix)) || (job.is_backup && job.mentions.is_empty()))
            || has_volume_snapshot_or_velero_schedule(scene, &claim_prefix)
        {
            return;
        }
        let mut backups = scene.list_client_connections(ClientRole::Backup);
        // The search for replicas reads every neighbour's manifest.
        if scene.may_have_client_in_namespace(ClientRole::Backup) {
            for replicas in scene.list_replica_workloads().unwrap_or_default() {
                backups.extend(scene.scene_for_peer_workload(&replicas).list_client_connections(ClientRole::Backup));
            }
        }
        let is_complete = backups.iter().any(|backup| backup.from.client.visits_all_nodes || backup.mentions.len() > 1);
        let message = match backups.as_slice() {
            [] => "no CronJob, sidecar or snapshot copies its data away: a deleted claim or FLUSHALL loses all of it"
                .to_owned(),
            [only] if workload.topology == Topology::Cluster && !is_complete => {
                format!("{} copies one node of the Cluster: the other shards have no backup", only.from.name)
            }
            _ => return,
        };
        let fix = Fix::display("add a CronJob that runs `redis-cli --rdb` against each master and uploads the files");
        findings.push(Self::finding(workload, "backup", workload.place(server.at.clone()), message).with_fix(fix));
    }
}

/// Returns the common prefix of the names of the server's data claims. Returns `None` if the server saves no data to a
/// claim, or is only a replica.
fn find_data_claim_name_prefix(scene: &Scene, server: &Container) -> Option<String> {
    let config = server.config.as_ref()?;
    let is_replica = config.master_from_environment.is_some()
        || config.directive("replicaof").value().is_some_and(|master| !master.value.eq_ignore_ascii_case("no one"));
    if *config.persistence.value()? == Persistence::None
        || (is_replica && scene.workload().topology == Topology::Replication)
    {
        return None;
    }
    let volume = server.storage.as_ref()?.volume.value()?;
    match &volume.source {
        VolumeSource::ClaimTemplate(_) => Some(format!("{}-{}-", volume.name, scene.workload().object.name)),
        VolumeSource::Claim(name, _) => Some(name.clone()),
        _ => None,
    }
}

/// Returns true if a VolumeSnapshot covers a claim whose name starts with `claim_prefix`, or a Velero Schedule covers
/// the namespace.
fn has_volume_snapshot_or_velero_schedule(scene: &Scene, claim_prefix: &str) -> bool {
    let snapshots = scene
        .search_own_namespace(&Kind::VOLUME_SNAPSHOT, &Search::backing_up(claim_prefix))
        .found()
        .unwrap_or_default();
    let schedules = scene.list_in_all_namespaces(&Kind::VELERO_SCHEDULE).unwrap_or_default();
    snapshots
        .iter()
        .any(|snapshot| text_at(snapshot, "/spec/source/persistentVolumeClaimName").starts_with(claim_prefix))
        || schedules.iter().any(|schedule| schedule_includes_namespace(schedule, &scene.workload().object.namespace))
}

fn schedule_includes_namespace(velero_schedule: &Value, namespace: &str) -> bool {
    let included = array_at(velero_schedule, "/spec/template/includedNamespaces");
    let is_excluded =
        array_at(velero_schedule, "/spec/template/excludedNamespaces").iter().any(|name| name == namespace);
    !is_excluded && (included.is_empty() || included.iter().any(|name| name == "*" || name == namespace))
}

#[cfg(test)]
mod tests {
    use super::BackupMissing;
    use crate::rules::testing::{CACHE_SERVICE, finds, in_cluster, passes};

    const CLAIMED: &str = "args: [--appendonly, 'yes']\nvolumeMounts: [{name: data, mountPath: /data}]\n\
                           set: {volumeClaimTemplates: [{metadata: {name: data}, spec: {}}]}";

    fn with_job(server: &str, script: &str) -> String {
        in_cluster(&format!(
            "{server}{CACHE_SERVICE}\n---\n{{apiVersion: batch/v1, kind: CronJob, metadata: {{name: j, namespace: shop}}, \
             spec: {{jobTemplate: {{spec: {{template: {{spec: {{containers: [{{name: j, image: 'redis:7.4', \
             args: [sh, -c, '{script}']}}]}}}}}}}}}}}}"
        ))
    }

    #[test]
    fn requires_a_job_that_copies_this_server_and_every_shard() {
        passes::<BackupMissing>(&with_job(CLAIMED, "redis-cli -h cache --rdb /out"));
        finds::<BackupMissing>(&with_job(CLAIMED, "redis-cli -h other --rdb /out"), "no CronJob");
        finds::<BackupMissing>(&with_job(CLAIMED, "redis-cli -h cache del x"), "no CronJob");
        finds::<BackupMissing>(&with_job(CLAIMED, "redis-cli -h cache bgsave"), "no CronJob");
        let suspended = with_job(CLAIMED, "redis-cli -h cache --rdb /out").replace("{jobT", "{suspend: true, jobT");
        finds::<BackupMissing>(&suspended, "no CronJob");
        let cluster = CLAIMED.replace("args: [", "args: [--cluster-enabled, 'yes', ");
        finds::<BackupMissing>(&with_job(&cluster, "redis-cli -h cache-0.cache --rdb /out"), "one node");
        passes::<BackupMissing>(&with_job(&cluster, "redis-cli --cluster backup cache:6379 /out"));
    }

    #[test]
    fn counts_the_backup_of_a_replica_in_another_workload() {
        let replica = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: copy, namespace: shop}, \
                       spec: {template: {metadata: {labels: {app: copy}}, spec: {containers: \
                       [{name: redis, image: 'redis:7.4', args: [--replicaof, cache, '6379']}]}}}}\n---\n\
                       {apiVersion: v1, kind: Service, metadata: {name: copy, namespace: shop}, \
                       spec: {selector: {app: copy}, ports: [{port: 6379}]}}";
        let servers = format!("{CLAIMED}\n---\n{replica}");
        // A namespace with this many Services is not searched for backups beforehand.
        let mut crowded = vec![servers.clone()];
        for index in 0..600 {
            crowded.push(format!("{{apiVersion: v1, kind: Service, metadata: {{name: a{index}, namespace: shop}}}}"));
        }
        for objects in [servers, crowded.join("\n---\n")] {
            passes::<BackupMissing>(&with_job(&objects, "redis-cli -h copy --rdb /out"));
            finds::<BackupMissing>(&with_job(&objects, "redis-cli -h copy del x"), "no CronJob");
        }
    }

    #[test]
    fn passes_with_volume_snapshots_and_for_caches_and_replicas() {
        for other in [
            "{apiVersion: velero.io/v1, kind: Schedule, metadata: {name: s, namespace: velero}, spec: {}}",
            "{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {name: s, namespace: shop}, \
             spec: {source: {persistentVolumeClaimName: data-cache-0}}}",
        ] {
            passes::<BackupMissing>(&in_cluster(&format!("{CLAIMED}\n---\n{other}")));
        }
        passes::<BackupMissing>(&in_cluster("{}"));
        passes::<BackupMissing>(&in_cluster(&CLAIMED.replace("args: [", "args: [--replicaof, master, '6379', ")));
        passes::<BackupMissing>(CLAIMED);
    }
}
