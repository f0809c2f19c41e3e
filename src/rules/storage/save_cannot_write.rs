//! Reports a server that has to save its data but can't write to its data directory.

use crate::rules::advice::directive::has_data_directory_on_no_volume;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::fault::OutageCause;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{Scene, has_persistence_disabled};
use crate::workload::{Container, Obstacle, Persistence, Workload};

rule! {
    /// The server can't write to its data directory
    ///
    /// ## What it checks
    /// A server with save points or an append-only file must be able to write to its data directory. Redis's default
    /// save points count too. So must a replica, which keeps a full sync in a temporary file unless
    /// `repl-diskless-load` is on.
    ///
    /// The finding is high if the directory is on a read-only mount. It is medium in these cases, where the result
    /// depends on the cluster:
    ///
    /// - The directory is on no volume, and `readOnlyRootFilesystem` is set. This works only with runtimes that mount a
    ///   volume of their own where the image declares one.
    /// - The directory is on a claim and `runAsUser` is set, but neither an `fsGroup` nor another container gives that
    ///   user the volume. Most drivers make volumes that belong to root.
    /// - The directory is the root of such a claim, and the official image of Redis 8 or `latest` runs without
    ///   `runAsUser`. Its entrypoint switches to user 999, but does not change the owner of a folder that holds
    ///   `lost+found`, as a new ext4 volume does.
    ///
    /// ## Why it matters
    /// After the first snapshot that fails the server refuses every write (`MISCONF`); with an append-only file it does not
    /// even start. A replica never finishes its first sync.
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
    ///       containers:
    ///         - {name: redis, image: "redis:7.4", args: [--maxmemory, 96mb], securityContext: {readOnlyRootFilesystem: true}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: cart, namespace: shop}
    /// spec:
    ///   selector: {matchLabels: {app: cart}}
    ///   template:
    ///     metadata: {labels: {app: cart}}
    ///     spec:
    ///       containers:
    ///         - {name: redis, image: "redis:7.4", args: [--maxmemory, 96mb, --save, ""], securityContext: {readOnlyRootFilesystem: true}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice. Changing the owner of a large volume can take a
    /// long time.
    ///
    /// ## Sources
    /// redis.conf, `stop-writes-on-bgsave-error`; Kubernetes, "Configure a Security Context for a Pod or Container";
    /// redis/docker-library-redis, `docker-entrypoint.sh`.
    pub(crate) struct SaveCannotWrite = RuleInfo {
        id: "save-cannot-write",
        group: "storage",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        is_fixed_by_other_rules: true,
        explains: &[OutageCause::NotWritable],
        harm: Some(Harm::FailedStart),
    }
}

const RISK: &str = "a restart loses any keys that it could not save";

impl ModelRule for SaveCannotWrite {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        for server in workload.servers() {
            let writes_sync_file = workload.may_start_as_or_become_replica(server) && writes_full_sync_to_disk(server);
            let Some(what_follows) =
                describe_effect_of_failed_save(server).or(writes_sync_file.then_some(FULL_SYNC_NEEDS_FILE))
            else {
                continue;
            };

            let Some(storage) = &server.storage else { continue };
            let (Some(obstacle), Some(directory)) = (storage.obstacle, storage.directory.value()) else { continue };
            let mount = storage.volume.value().map(|volume| volume.mount.clone());
            let (severity, at, problem, fix) = match obstacle {
                Obstacle::ReadOnlyMount => (
                    Severity::High,
                    mount.unwrap_or_else(|| server.at.clone()),
                    format!("can't save: {directory} is read-only"),
                    AdviceOption::from_decision_text("mount a volume that can be written at the data directory"),
                ),
                Obstacle::ReadOnlyRoot => (
                    Severity::Medium,
                    server.at.join("securityContext/readOnlyRootFilesystem"),
                    format!(
                        "may be unable to save: its root file system is read-only, and {directory} is in no volume"
                    ),
                    AdviceOption::from_decision_text("mount a volume at the data directory"),
                ),
                Obstacle::OwnedByRoot { user } => (
                    Severity::Medium,
                    mount.unwrap_or_else(|| server.at.clone()),
                    format!(
                        "may be unable to save: it runs as user {user}, and most drivers give a new volume to root"
                    ),
                    suggest_fs_group_for_user(workload, server, user),
                ),
            };
            let message =
                ViolationMessage::with_container_as_subject(&server.name, format!("{problem}; {what_follows}"));
            let finding = Self::finding(workload, &server.name, workload.place(at), message);
            findings.push(
                finding
                    .with_quoted_text_to_redact(Some(directory.clone()))
                    .with_severity(severity)
                    .with_fix(fix)
                    .with_risk_of_advice(RISK),
            );
        }
    }

    fn refine_fix_with_scene(scene: &Scene, server: &Container, finding: &Finding) -> Option<Fix> {
        let keep_data_advice = match server.storage.as_ref()?.obstacle? {
            Obstacle::ReadOnlyRoot if has_data_directory_on_no_volume(server) && !has_persistence_disabled(server) => {
                scene.suggest_durable_storage(server)
            }
            Obstacle::ReadOnlyRoot | Obstacle::ReadOnlyMount => finding.options().first()?.clone(),
            Obstacle::OwnedByRoot { .. } => return None,
        };
        Some(scene.advise_keeping_data_or_not_saving(server, keep_data_advice))
    }
}

const FULL_SYNC_NEEDS_FILE: &str = "a replica writes a temporary file for each full sync";

/// Suggests an `fsGroup` that makes the volume writable for `user_id`.
///
/// Alpine images also need `runAsUser`: their user `redis` (999) is in group 1000, and the entrypoint drops all other
/// groups unless `runAsUser` is set.
fn suggest_fs_group_for_user(workload: &Workload, server: &Container, user_id: i64) -> AdviceOption {
    let security_context = workload.template.join("spec/securityContext");
    let mut steps = vec![AdviceStep::set_workload_field(security_context.key("fsGroup"), user_id)];
    if user_id == 999 && server.image.contains("alpine") {
        steps.push(AdviceStep::set_workload_field(security_context.key("runAsUser"), user_id));
    }
    steps.into()
}

/// Returns true if the server, as a replica, writes a full sync from its master to a file before loading it.
fn writes_full_sync_to_disk(server: &Container) -> bool {
    let Some(config) = &server.config else { return false };
    let load = config.directive("repl-diskless-load");
    load.is_unset() || load.value().is_some_and(|setting| setting.value == "disabled")
}

/// Describes what happens to the server if it can't write its data files; `None` if persistence is off or unknown.
fn describe_effect_of_failed_save(server: &Container) -> Option<&'static str> {
    let config = server.config.as_ref()?;
    match config.persistence.value()? {
        Persistence::None => None,
        Persistence::Aof | Persistence::Both => Some("without its append-only file it does not start"),
        Persistence::Rdb => {
            let goes_on = config.directive("stop-writes-on-bgsave-error");
            let goes_on = goes_on.value().is_some_and(|setting| setting.value.eq_ignore_ascii_case("no"));
            Some(if goes_on {
                "no data is kept"
            } else {
                "a snapshot that fails makes it refuse every write (MISCONF)"
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::rules::storage::save_cannot_write::SaveCannotWrite;
    use crate::rules::testing::{Fixture, advises, finds, passes};

    /// Returns a StatefulSet with the given extra fields in its Redis container and in its Pod spec.
    fn stateful_set(container_fields: &str, pod_fields: &str) -> String {
        format!(
            "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: cart, namespace: shop}}, spec: {{template: {{spec: {{{pod_fields} \
             containers: [{{name: redis, image: 'redis:7.4', {container_fields}}}]}}}}, \
             volumeClaimTemplates: [{{metadata: {{name: data}}, spec: {{}}}}]}}}}"
        )
    }

    const MOUNT: &str = "volumeMounts: [{name: data, mountPath: /data}]";
    const USER: &str = "securityContext: {runAsUser: 1000},";

    #[test]
    fn reports_a_read_only_data_directory() {
        let read_only = MOUNT.replace("/data}", "/data, readOnly: true}");
        finds::<SaveCannotWrite>(
            &stateful_set(&read_only, ""),
            "/data is read-only; a snapshot that fails makes it refuse every write (MISCONF)",
        );
        let aof = format!("args: [--appendonly, 'yes'], {read_only}");
        finds::<SaveCannotWrite>(&stateful_set(&aof, ""), "without its append-only file it does not start");
        let root = "securityContext: {readOnlyRootFilesystem: true}";
        finds::<SaveCannotWrite>(&stateful_set(root, ""), "may be unable to save: its root file system is read-only");
        passes::<SaveCannotWrite>(&stateful_set(&format!("{root}, {MOUNT}"), ""));
        passes::<SaveCannotWrite>(&stateful_set(&format!("{root}, args: [--dir, /dev/shm]"), ""));
        passes::<SaveCannotWrite>(&stateful_set(&format!("args: [--save, ''], {read_only}"), ""));
        let forgiving = format!("args: [--stop-writes-on-bgsave-error, 'no'], {read_only}");
        finds::<SaveCannotWrite>(&stateful_set(&forgiving, ""), "no data is kept");
    }

    #[test]
    fn reports_a_non_root_user_without_fs_group() {
        let findings = Fixture::new(&stateful_set(MOUNT, USER)).findings(&SaveCannotWrite {});
        let [finding] = findings.as_slice() else { panic!("{findings:#?}") };
        assert!(finding.message().contains("it runs as user 1000"), "{}", finding.message());
        assert_eq!(finding.fix.as_ref().unwrap().description, "set the Pod's securityContext.fsGroup to 1000");
    }

    #[test]
    fn passes_if_the_user_may_write_to_the_volume() {
        passes::<SaveCannotWrite>(&stateful_set(MOUNT, ""));
        passes::<SaveCannotWrite>(&stateful_set(MOUNT, "securityContext: {runAsUser: 0},"));
        passes::<SaveCannotWrite>(&stateful_set(MOUNT, "securityContext: {runAsUser: 1000, fsGroup: 1000},"));
        let init = format!(
            "{USER} initContainers: [{{name: own, image: busybox, command: [chown, '1000', /data], {MOUNT}}}],"
        );
        passes::<SaveCannotWrite>(&stateful_set(MOUNT, &init));
    }

    #[test]
    fn reports_redis_8_on_the_root_of_a_new_volume() {
        let with_image =
            |image: &str, container: &str, pod: &str| stateful_set(container, pod).replace("redis:7.4", image);
        for image in ["redis:8.8", "redis", "redis:latest", "docker.io/library/redis:8.2.1-bookworm"] {
            advises::<SaveCannotWrite>(&with_image(image, MOUNT, ""), "securityContext.fsGroup to 999");
        }
        advises::<SaveCannotWrite>(
            &with_image("redis:8-alpine", MOUNT, ""),
            "fsGroup to 999 and the Pod's securityContext.runAsUser to 999",
        );
        let aof = format!("args: [redis-server, --appendonly, 'yes'], {MOUNT}");
        finds::<SaveCannotWrite>(&with_image("redis:8", &aof, ""), "it runs as user 999");
        for image in ["valkey/valkey:9", "redis@sha256:0", "mine.example/redis:8"] {
            passes::<SaveCannotWrite>(&with_image(image, MOUNT, ""));
        }
        passes::<SaveCannotWrite>(&with_image("redis:8", MOUNT, "securityContext: {fsGroup: 999},"));
        passes::<SaveCannotWrite>(&with_image("redis:8", &MOUNT.replace("/data}", "/data, subPath: redis}"), ""));
        for stays_root in [
            "command: [redis-server]",
            "args: [sh, -c, 'exec redis-server']",
            "env: [{name: SKIP_DROP_PRIVS, value: '1'}]",
            "securityContext: {capabilities: {drop: [ALL]}}",
        ] {
            passes::<SaveCannotWrite>(&with_image("redis:8", &format!("{stays_root}, {MOUNT}"), ""));
        }
    }

    #[test]
    fn a_replica_writes_even_without_persistence() {
        let replica = |more: &str| format!("args: [--save, '', --replicaof, master, '6379'{more}], {MOUNT}");
        finds::<SaveCannotWrite>(&stateful_set(&replica(""), USER), "a replica writes a temporary file");
        passes::<SaveCannotWrite>(&stateful_set(&replica(", --repl-diskless-load, swapdb"), USER));
        passes::<SaveCannotWrite>(&stateful_set(&replica(""), ""));
    }
}
