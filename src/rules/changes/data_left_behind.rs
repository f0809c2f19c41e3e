//! A change after which a server no longer loads or saves its files.

use crate::kubernetes::{Place, Pointer, array_at, may_be_same_namespace};
use crate::purpose::{KnownPurpose, Purpose};
use crate::rules::define::door::Door;
use crate::rules::define::info::{Doors, FixSafety, Strongest};
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::consent::{RESTART_RULE, advise_annotation};
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::maxmemory::existing_data::{has_lasting_volume, has_no_maxmemory};
use crate::rules::maxmemory::measurement::Measurement;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::scene::before::ChangeHarm;
use crate::rules::scene::transition::{DeployTool, PodReplacement, Teardown};
use crate::rules::scene::{
    AllPodsStopCause, ClaimDeletion, DataLocation, DeletionCause, DurableVolume, PredictedDataOutcome, RemovalCause,
    Scene, ServerChange, StartVariant, find_evicting_maxmemory_policy,
};
use crate::workload::{Container, Persistence};

rule! {
    /// A change leaves the server's data behind
    ///
    /// ## What it checks
    /// The rule reports a change after which a server no longer loads or saves its files on a persistent volume. The cause may be
    /// another claim, volume, `subPath`, mount, `dir` or file name, or persistence that is switched off.
    ///
    /// The webhook refuses such an update only for a declared queue or store that keeps its volume. It also refuses one that newly
    /// lets such a server evict keys. A rollback and a move to another volume get a warning. To accept the loss, add
    /// `plimsoll.dev/ignore: data-left-behind` in the same update, to the workload or the ConfigMap that you change. A ConfigMap
    /// has no revisions, so its rollback needs the annotation too. An annotation from an earlier update counts again only with a new
    /// `plimsoll.dev/ignore-reason`. The purpose is the one that the workload has after the update.
    ///
    /// `check --before` also reports these changes:
    ///
    /// - The workload is renamed, moved or replaced, and so gets new claims. Removing such a server is medium.
    /// - Helm, Flux, Argo CD or a StatefulSet's retention policy deletes a claim. This is medium if the deletion is not certain, and
    ///   low if the files name no tool.
    /// - All Pods of a Sentinel group or Cluster without files stop at once. This is high.
    /// - A declared queue or store that keeps no files is restarted, and no replica can take over. This is high. It is medium if
    ///   the server is removed or scaled to 0, or if a rolling update puts two servers on one folder.
    /// - An inferred queue turns its append-only file off, and keeps only snapshots. This is medium.
    ///
    /// A server whose purpose is `cache` passes, and so does a replica of another workload. For an unknown image, only the claims
    /// are compared.
    ///
    /// ## Why it matters
    /// The new server starts empty, is ready at once, and reports no error. Its replicas then copy the empty data set. Most storage classes
    /// delete a volume together with its claim.
    ///
    /// ## Fails
    /// ```yaml
    /// # before
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// pod: {volumes: [{name: data, persistentVolumeClaim: {claimName: cache}}]}
    /// ---
    /// # after
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// pod: {volumes: [{name: data, persistentVolumeClaim: {claimName: cache-data}}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// # before
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// pod: {volumes: [{name: data, persistentVolumeClaim: {claimName: cache}}]}
    /// ---
    /// # after
    /// volumeMounts: [{name: cache-data, mountPath: /data}]
    /// pod: {volumes: [{name: cache-data, persistentVolumeClaim: {claimName: cache}}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: keep the old location, or copy the data before the clients move. `docs/moving-data.md` has the steps. Before you
    /// restart a queue without files, drain it, and accept the finding with the annotation `plimsoll.dev/ignore`.
    ///
    /// ## Sources
    /// Redis, "Redis persistence"; Kubernetes, "StatefulSets", "Stable storage".
    pub(crate) struct DataLeftBehind = RuleInfo {
        id: "data-left-behind",
        group: "changes",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        doors: Doors::ADMISSION,
        at_config_map: Strongest::Deny,
        is_essential: true,
        change_harm: Some(ChangeHarm::Other),
        is_about_durability: true,
        loses_data: Some(Severity::Medium),
    }
}

impl SceneRule for DataLeftBehind {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        for succession in scene.list_server_changes() {
            let loss = check_server_keeps_data(scene, &succession)
                .or_else(|| check_restart_keeps_data(scene, &succession))
                .or_else(|| check_inferred_queue_keeps_aof(scene, &succession));
            match loss {
                Some(mut finding) => {
                    finding.is_never_denied = !is_loss_on_same_volume(scene, &succession);
                    findings.push(finding);
                }
                None => findings.extend(check_server_evicts_as_before(scene, &succession)),
            }
        }
    }
}

/// Returns true if a declared queue or store keeps its volume, but no longer saves or loads its files there. Another
/// volume may hold a copy.
fn is_loss_on_same_volume(scene: &Scene, succession: &ServerChange) -> bool {
    scene.purpose().is_some_and(KnownPurpose::is_declared_queue_or_store)
        && match &succession.data_outcome {
            PredictedDataOutcome::LeftBehind { from, to } => {
                let keeps_volume =
                    to.as_ref().map_or_else(|| keeps_old_mount(scene, succession), |to| from.is_on_same_volume_as(to));
                keeps_volume && scene.workload_relocation().is_none()
            }
            PredictedDataOutcome::FileRenamed(..)
            | PredictedDataOutcome::AofIgnored(_)
            | PredictedDataOutcome::NoLongerSaved(_) => true,
            _ => false,
        }
}

/// Returns true if the new server still mounts the old one's volume, although its folder is known to be on none that lasts.
fn keeps_old_mount(scene: &Scene, succession: &ServerChange) -> bool {
    let old_volume = succession.old.storage.as_ref().and_then(|storage| storage.volume.value());
    old_volume.zip(succession.new).is_some_and(|(volume, new)| {
        let mut mounts = array_at(scene.container_json(new), "/volumeMounts").iter();
        !has_lasting_volume(new) && mounts.any(|mount| mount["name"] == volume.name.as_str())
    })
}

/// Reports an update that lets a declared queue or store evict keys. In files, `eviction-drops-data` is a new finding then.
fn check_server_evicts_as_before(scene: &Scene, succession: &ServerChange) -> Option<Finding> {
    let purpose = scene.purpose().filter(|purpose| purpose.is_declared_queue_or_store())?.value;
    let (old, new) = (succession.old, succession.new?);
    let policy = find_evicting_maxmemory_policy(new)?;
    if scene.context().door != Door::Admission
        || has_no_maxmemory(new)
        || scene.workload().is_permanent_replica_of_other_workload(new)
        || old.config.as_ref()?.maxmemory_policy.is_unknown()
    {
        return None;
    }
    let had_policy = find_evicting_maxmemory_policy(old).is_some();
    if had_policy && !is_first_own_maxmemory(scene, old, new) {
        return None;
    }
    let message = format!("this {purpose} begins to evict keys when it is full, and no client sees an error");
    let mut finding = DataLeftBehind::finding(scene.workload(), &new.name, policy.origin.clone(), message)
        .with_fix(Fix::display("set `maxmemory-policy noeviction`"));
    finding.needs_consent = had_policy;
    Some(finding)
}

/// Returns true if the owner writes a maxmemory into the Pod template of a server that has had none from anybody.
fn is_first_own_maxmemory(scene: &Scene, old: &Container, new: &Container) -> bool {
    let setting = new.config.as_ref().and_then(|config| config.maxmemory.value());
    let is_adopted =
        scene.scene_before_change().is_some_and(|before| Measurement::read_if_adopted(before.object()).is_some());
    has_no_maxmemory(old)
        && !is_adopted
        && scene.custom_resource_kind().is_none()
        && !scene.context().owned.contains(&new.name, MAXMEMORY)
        && setting.is_some_and(|setting| setting.origin.object == scene.workload().object)
}

fn check_server_keeps_data(scene: &Scene, succession: &ServerChange) -> Option<Finding> {
    let report = |directive: Option<&str>, message: String, advice: &str| {
        build_finding(scene, succession, directive, message, advice)
    };
    Some(match &succession.data_outcome {
        PredictedDataOutcome::Deleted(deletion) => {
            let verb = if deletion.is_certain() { "is" } else { "may be" };
            let message = format!("the data {verb} deleted with {}: {deletion}", deletion.claims);
            report(None, message, &format_claim_deletion_advice(deletion))
                .with_severity(severity_of_claim_deletion(deletion))
                .mark_as_found_only_in_files()
        }
        PredictedDataOutcome::NeverKept if scene.can_fail_over_within_workload() => {
            let stop = scene.find_cause_of_all_pods_stopping()?;
            let message = format!("all Pods stop at once and none keeps files, so the data is lost: {stop}");
            let advice = advice_to_avoid_stopping_all_pods(&stop);
            report(None, message, advice).mark_as_found_only_in_files()
        }
        PredictedDataOutcome::LeftBehind { from, to } => report_data_left_behind(scene, succession, from, to.as_ref()),
        PredictedDataOutcome::FileRenamed(home, directive) => report(
            Some(directive),
            format!("{directive} changes, so the server ignores its files in {home} and starts empty"),
            "keep the name of the files",
        ),
        PredictedDataOutcome::AofIgnored(home) => report(
            Some("appendonly"),
            format!(
                "appendonly is turned off and there is no snapshot, so the server ignores its data in {home} and starts empty"
            ),
            "keep appendonly, or first add save points in a rollout of their own",
        ),
        PredictedDataOutcome::NoLongerSaved(home) => report(
            Some("save"),
            format!("persistence is turned off, so every restart goes back to the last snapshot in {home}"),
            "keep appendonly and the save points as they were; or declare the server a cache, and delete the snapshot",
        ),
        PredictedDataOutcome::NeverKept
        | PredictedDataOutcome::WithMaster
        | PredictedDataOutcome::Loaded(_)
        | PredictedDataOutcome::VolumeKept(_)
        | PredictedDataOutcome::SnapshotIgnored(_) => return None,
    })
}

/// Reports the keys that a declared queue or store loses only because its Pods stop.
fn check_restart_keeps_data(scene: &Scene, succession: &ServerChange) -> Option<Finding> {
    let purpose = scene.purpose().filter(|purpose| purpose.is_declared_queue_or_store())?.value;
    if scene.context().door != Door::Files || scene.scene_before_change()?.workload().replicas.value() == Some(&0) {
        return None;
    }
    let restarts = scene.restarts_pods_in_place();
    let (severity, message, advice) = match succession.data_outcome {
        PredictedDataOutcome::NeverKept if scene.is_removed_or_scaled_to_zero() => (
            Severity::Medium,
            format!("this {purpose} keeps no files, so its data is lost when it stops"),
            "first drain it, or save a copy with `redis-cli --rdb`",
        ),
        PredictedDataOutcome::NeverKept
            if (restarts || !scene.is_workload_updated_in_place()) && !scene.may_fail_over_during_restart() =>
        {
            (
                Severity::High,
                format!("this {purpose} keeps no files, so its data is lost when this change restarts it"),
                "first drain it, or move its data (docs/moving-data.md)",
            )
        }
        PredictedDataOutcome::Loaded(_)
            if restarts
                && scene.find_removal_of_old_workload().is_none()
                && scene.new_pod_shares_data_folder(PodReplacement::Rollout) =>
        {
            (
                Severity::Medium,
                format!("the rolling update puts two servers on one folder, so this {purpose} can lose writes"),
                "use the strategy Recreate",
            )
        }
        _ => return None,
    };
    let when = if scene.is_workload_removed() { "in an earlier change, " } else { "" };
    let advice = format!("{advice}; to accept the loss, {when}{}", advise_annotation(RESTART_RULE));
    Some(build_finding(scene, succession, None, message, &advice).with_severity(severity).mark_as_needing_consent())
}

/// Reports an inferred queue that keeps only its snapshots. `queue-not-durable` fails the run only for a declared one.
fn check_inferred_queue_keeps_aof(scene: &Scene, succession: &ServerChange) -> Option<Finding> {
    let purpose = scene.purpose().filter(|purpose| purpose.value == Purpose::Queue && !purpose.is_declared())?;
    let old = succession.old.config.as_ref()?.persistence.value()?;
    let new = succession.new?.config.as_ref()?.persistence.value()?;
    let is_loaded = matches!(succession.data_outcome, PredictedDataOutcome::Loaded(_));
    if scene.context().door != Door::Files || !is_loaded || *old != Persistence::Both || *new != Persistence::Rdb {
        return None;
    }
    let message = format!(
        "appendonly is turned off, so {} loses the jobs since its last snapshot in a crash",
        purpose.describe_as_purpose_with_evidence()
    );
    let advice = "keep appendonly; if the server is no queue, declare its purpose";
    let finding = build_finding(scene, succession, Some("appendonly"), message, advice);
    Some(finding.with_severity(Severity::Medium).depending_on_purpose(purpose).mark_as_found_only_in_files())
}

fn report_data_left_behind(
    scene: &Scene,
    succession: &ServerChange,
    from: &DataLocation,
    to: Option<&DataLocation>,
) -> Finding {
    let report = |message: String, advice: &str| build_finding(scene, succession, None, message, advice);
    if succession.new.is_none() {
        let message =
            format!("the server is removed, and its data stays behind in {}", describe_old_data_location(scene, from));
        return report(message, "keep the server, or first save a copy with `redis-cli --rdb`")
            .with_severity(Severity::Medium);
    }
    if to.is_some_and(|to| from.is_on_same_volume_as(to)) && scene.workload_relocation().is_none() {
        return report(
            format!("the server starts empty in another folder of {from}, and its data stays behind"),
            "keep `dir`, the mount and its subPath, or move the files in an init container",
        );
    }
    let place = to.map_or_else(|| "without a lasting volume".to_owned(), |to| format!("on {to}"));
    report(
        format!(
            "the data stays behind in {}; the server starts empty {place}",
            describe_old_data_location(scene, from)
        ),
        "keep that volume at the data directory, or run the new server beside the old one and copy the data first",
    )
}

fn build_finding(
    scene: &Scene,
    succession: &ServerChange,
    directive: Option<&str>,
    message: String,
    advice: &str,
) -> Finding {
    let subject = &succession.new.unwrap_or(succession.old).name;
    DataLeftBehind::finding(scene.workload(), subject, choose_finding_place(scene, succession, directive), message)
        .with_fix(Fix::display(advice))
}

fn severity_of_claim_deletion(deletion: &ClaimDeletion) -> Severity {
    match deletion.cause {
        _ if deletion.is_certain() => Severity::High,
        // A plain `kubectl apply` deletes nothing.
        DeletionCause::Claim(RemovalCause::Pruned { tool: DeployTool::Unknown, .. }) => Severity::Low,
        _ => Severity::Medium,
    }
}

/// Returns advice on how to keep a claim that the change deletes. A deployment tool reads the objects that it applied
/// earlier, so most safeguards must be deployed before the change.
fn format_claim_deletion_advice(deletion: &ClaimDeletion) -> String {
    let safeguard = match &deletion.cause {
        DeletionCause::Scaling => return "set `whenScaled: Retain` in persistentVolumeClaimRetentionPolicy".to_owned(),
        DeletionCause::Claim(RemovalCause::Forced { tool: DeployTool::Argo, .. }) => {
            return "don't force this object; Argo CD also obeys the live claim, so take its sync options off with kubectl \
                    annotate first, and then accept this finding; a refused change needs a new claim and a copy of the data"
                .to_owned();
        }
        DeletionCause::Claim(RemovalCause::Forced { .. }) | DeletionCause::Namespace(RemovalCause::Forced { .. }) => {
            return "don't force this object; create a claim with another name, and copy the data to it".to_owned();
        }
        DeletionCause::Claim(RemovalCause::Teardown(Teardown { tool, .. }) | RemovalCause::Pruned { tool, .. }) => {
            format_prune_protection_advice("claim", *tool)
        }
        DeletionCause::Namespace(RemovalCause::Teardown(Teardown { tool, .. }) | RemovalCause::Pruned { tool, .. }) => {
            format_prune_protection_advice("Namespace", *tool)
        }
        DeletionCause::WithStatefulSet(_) => {
            "set `whenDeleted: Retain` in persistentVolumeClaimRetentionPolicy".to_owned()
        }
        DeletionCause::WithResource(_) => "tell the operator to keep its claims".to_owned(),
    };
    format!("{safeguard}, and deploy that before this change")
}

fn format_prune_protection_advice(object_noun: &str, tool: DeployTool) -> String {
    match tool.annotation_that_prevents_deletion() {
        Some(annotation) => format!("annotate the {object_noun} with `{annotation}`"),
        None => format!("exempt the {object_noun} from pruning"),
    }
}

/// Describes the volume on which the old data remains, and notes if the change removes its claim from the manifests.
fn describe_old_data_location(scene: &Scene, home: &DataLocation) -> String {
    if let Some(place) = scene.workload_relocation() {
        return format!("{home} of the old {place}");
    }
    let (DurableVolume::Claim { claim, .. }, Some(old_scene)) = (&home.volume, scene.scene_before_change()) else {
        return home.to_string();
    };
    let mut name = home.to_string();
    if !may_be_same_namespace(&claim.namespace, &scene.workload().object.namespace) {
        name = format!("{name} of namespace {}", claim.namespace);
    }
    if scene.context().door == Door::Files
        && old_scene.find_own_version_of_object(claim).is_some()
        && scene.find_own_version_of_object(claim).is_none()
    {
        name.push_str(", which this change removes");
    }
    name
}

fn choose_finding_place(scene: &Scene, succession: &ServerChange, directive: Option<&str>) -> Place {
    let workload = scene.workload();
    let (Some(server), true) = (succession.new, scene.is_workload_updated_in_place()) else {
        return workload.place(Pointer::new("/metadata/name"));
    };
    if let (Some(directive), Some(variant)) = (directive, StartVariant::list_for_container(server).next()) {
        return variant.place_of_directive(directive);
    }
    let volume = server.storage.as_ref().and_then(|storage| storage.volume.value());
    workload.place(volume.map_or(&server.at, |volume| &volume.mount).clone())
}

fn advice_to_avoid_stopping_all_pods(stop: &AllPodsStopCause) -> &'static str {
    match stop {
        AllPodsStopCause::Removal(_) => {
            "undo this part of the change, or run the new servers beside the old ones and copy the data first"
        }
        AllPodsStopCause::Recreate | AllPodsStopCause::MaxUnavailable => {
            "use the strategy RollingUpdate with `maxUnavailable: 1`"
        }
    }
}
