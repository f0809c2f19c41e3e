//! Reports a server that makes snapshots by Redis's default save points although no persistent volume keeps them.

use crate::kubernetes::json;
use crate::purpose::Purpose;
use crate::redis::{EMPTY_WORD, Server};
use crate::rules::advice::directive::{SAVE, has_data_directory_on_no_volume};
use crate::rules::define::info::{FixSafety, SettingGroup, Stage};
use crate::rules::define::profile::{MUTATE_OR_WARN, OFF, ProfileAction, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::applicability::Applicability;
use crate::rules::finding::cost::FixSideEffect;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::remark::ViolationRemark;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::Scene;
use crate::workload::{Container, Delivery, Persistence, Topology, VolumeSource};

rule! {
    /// The server makes default snapshots that no volume keeps
    ///
    /// ## What it checks
    /// The rule reports a server that has only Redis's default save points, no append-only file, and no volume that
    /// outlives the Pod. The finding is low on an emptyDir. Without any volume it is low if Plimsoll can fix it, and
    /// info otherwise. A Pod that has a persistent volume elsewhere, or names an `.rdb` file, passes, because it may
    /// copy its snapshot.
    ///
    /// Under `bounded`, `resilient` and `production`, the rule applies only to a declared cache. Other servers get
    /// `storage-ephemeral` there.
    ///
    /// ## Why it matters
    /// A busy server forks for a snapshot every minute, and copies each page that is written meanwhile. That can kill a full
    /// cache, for a file that is lost with the container or the Pod.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 384mb]
    /// resources: {requests: {memory: 512Mi}, limits: {memory: 512Mi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 384mb, --save, ""]
    /// resources: {requests: {memory: 512Mi}, limits: {memory: 512Mi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Safe on CREATE if the data directory is on no volume, since no restarted container could read the snapshot. The
    /// fix sets `save ""`. The webhook removes its `save ""` again at the rollout that adds a volume. If `fix` wrote
    /// it, you must remove it yourself.
    ///
    /// The fix is manual for a running or replicated server, for an operator's resource, and on an emptyDir, where the
    /// snapshot survives a restart of the container. Plimsoll never turns off the snapshots of a queue, a store, or a
    /// server on which you set `noeviction`.
    ///
    /// ## Sources
    /// redis.conf, "save"; Redis documentation, "Redis administration".
    pub(crate) struct SnapshotNotKept = RuleInfo {
        id: "snapshot-not-kept",
        group: "storage",
        severity: Severity::Low,
        fix: FixSafety::SafeOnCreate,
        profiles: Profiles::all(MUTATE_OR_WARN.by_severity(&[(Severity::Info, ProfileAction::Audit)])).production(OFF),
        // A maxmemory may depend on whether the server forks, as it does on the limit.
        stage: Some(Stage::Limit),
        adds_directive: Some(SAVE),
        settings: Some(SettingGroup::Limit),
        always_fixes_caches: true,
    }
}

impl SceneRule for SnapshotNotKept {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload
            .servers()
            .filter(|server| has_only_default_save_points(server) && !may_pod_copy_snapshot_elsewhere(scene))
        {
            let volume = server.storage.as_ref().and_then(|storage| storage.volume.value());
            let (fault, severity, fix) = if has_data_directory_on_no_volume(server) {
                let proposal = suggest_turning_snapshots_off(scene, server);
                let severity =
                    if proposal.applicability == Applicability::Safe { Severity::Low } else { Severity::Info };
                ("it saves to no volume: that costs memory, and a restart still loses all data", severity, proposal)
            } else if volume
                .is_some_and(|volume| matches!(volume.source, VolumeSource::EmptyDir | VolumeSource::Memory))
            {
                (
                    "it saves to an emptyDir: that costs memory, and a new Pod still starts empty",
                    Severity::Low,
                    advise_adding_volume_or_disabling_saves(scene, server),
                )
            } else {
                continue;
            };
            let message = ViolationMessage::with_container_label(&server.name, fault);
            let finding = Self::finding(workload, &server.name, workload.place(server.at.clone()), message);
            let is_queue = scene.purpose().is_some_and(|purpose| purpose.value == Purpose::Queue);
            findings.push(finding.with_severity(severity).with_fix(fix).waived_if(is_queue));
        }
    }
}

fn has_only_default_save_points(server: &Container) -> bool {
    server.config.as_ref().is_some_and(|config| {
        config.persistence.value() == Some(&Persistence::Rdb) && config.directive(SAVE).is_unset()
    })
}

fn may_pod_copy_snapshot_elsewhere(scene: &Scene) -> bool {
    scene.may_have_durable_volume() || json::mentions(scene.pod_spec(), ".rdb")
}

fn suggest_turning_snapshots_off(scene: &Scene, server: &Container) -> Fix {
    if scene.must_keep_persistence(server) {
        return advise_adding_volume_or_disabling_saves(scene, server);
    }
    let is_delivered_by_env = matches!(server.delivery, Delivery::Env(_));
    let can_deliver_empty_value =
        !is_delivered_by_env || Server::of_image(&server.image).all_releases_unquote_and_split_single_argument();
    let is_proven = scene.workload().list_assumed_facts().next().is_none();
    // Only a standalone server gets the fix. With replication the master forks in any case, and another rule reports a
    // master without save points.
    let is_standalone = scene.workload().topology == Topology::Standalone && !scene.has_replicas_in_other_workloads();
    if can_deliver_empty_value
        && is_proven
        && is_standalone
        && scene.custom_resource_kind().is_none()
        && scene.is_new_server_or_had_directive(server, SAVE)
    {
        return scene
            .propose_directive_as_for_new_server(server, SAVE, EMPTY_WORD.into())
            .with_remark(ViolationRemark::Cost(FixSideEffect::NoSnapshots));
    }
    advise_adding_volume_or_disabling_saves(scene, server)
}

fn advise_adding_volume_or_disabling_saves(scene: &Scene, server: &Container) -> Fix {
    scene.advise_keeping_data_or_not_saving(server, scene.suggest_durable_storage(server))
}

#[cfg(test)]
mod tests {
    use super::SnapshotNotKept as Rule;
    use crate::rules::testing::{fixes, passes, shows};

    fn with_volume(path: &str, volume: &str) -> String {
        format!("{{volumeMounts: [{{name: a, mountPath: {path}}}], pod: {{volumes: [{{name: a, {volume}}}]}}}}")
    }

    #[test]
    fn only_default_save_points_are_turned_off() {
        fixes::<Rule>("args: [--appendonly, 'no']", "args: [--appendonly, 'no', --save, '']");
        for args in ["--save, '60', '1'", "--appendonly, 'yes'", "/etc/unseen.conf"] {
            passes::<Rule>(&format!("args: [{args}]"));
        }
    }

    #[test]
    fn does_not_turn_off_snapshots_that_may_be_read() {
        shows::<Rule>(&with_volume("/data", "emptyDir: {}"));
        shows::<Rule>("args: [--replicaof, master, '6379']");
        passes::<Rule>(&with_volume("/data", "persistentVolumeClaim: {claimName: a}"));
        passes::<Rule>(&with_volume("/backup", "hostPath: {path: /backup}"));
        passes::<Rule>("lifecycle: {preStop: {exec: {command: [upload, /data/dump.rdb]}}}");
    }

    #[test]
    fn fixes_through_a_variable_only_if_the_server_parses_quotes() {
        let valkey = "image: valkey/valkey:9.0.0";
        fixes::<Rule>(valkey, &format!("{valkey}\nenv: [{{name: VALKEY_EXTRA_FLAGS, value: '--save \"\"'}}]"));
        shows::<Rule>("image: redis/redis-stack-server:latest");
    }
}
