//! The rule for a memory limit that is set or lowered below the data that a server loads at its start.

use crate::kubernetes::capacity::{
    limit_ranges_allow_memory_request_and_limit, list_limit_ranges_in_namespace_of_workload,
};
use crate::kubernetes::{Place, Quantity};
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::define::door::Door;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{ProfileAction, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::consent::{FIRST_BOUND_RULE, advise_annotation};
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::existing_data::has_no_maxmemory;
use crate::rules::maxmemory::first_limit::SMALLEST_FIRST_LIMIT;
use crate::rules::maxmemory::headroom::{max_data_bytes_under_limit, memory_needed_without_fork};
use crate::rules::maxmemory::measurement::Measurement;
use crate::rules::maxmemory::size;
use crate::rules::scene::before::ChangeHarm;
use crate::rules::scene::{PredictedDataOutcome, Scene, StartupRole, find_evicting_maxmemory_policy};
use crate::workload::{Container, Memory, Needs, VolumeSource};

rule! {
    /// An update lowers the memory limit below the data that the server may have to load
    ///
    /// ## What it checks
    /// The rule reports an update that lowers the memory limit of a server that loads its files or its master's data. The update
    /// passes if 1.1 x the old maxmemory + 12 MiB fits the new limit, or if the old maxmemory is no more than the policy would
    /// set for that limit.
    ///
    /// For a declared queue or store, the rule also reports any lower limit that lowers Plimsoll's maxmemory, once the last rollout
    /// has finished and every Pod is ready.
    ///
    /// Either update passes if `plimsoll adopt --apply` has measured the servers within the last hour, and their peak fits both the new
    /// maxmemory and the new limit. The webhook reads that measurement from the stored workload, so it covers a rollback too.
    ///
    /// In these cases the finding is medium, and no profile denies it:
    ///
    /// - The server had no maxmemory, neither in its configuration nor from `plimsoll adopt --now`.
    /// - A rollout is unfinished or a Pod is not ready, so that a rollback can always free a stuck workload.
    /// - The workload is created again, and a Pod or revision still shows what it ran with.
    /// - The old ConfigMap is gone. The update is still denied if the mark records the old maxmemory, and the data is on a
    ///   claim template.
    ///
    /// For an operator's resource, the workloads of its servers show whether a Pod is unready or missing. If the webhook finds none
    /// of them, it denies only the first change of the resource's limits.
    ///
    /// `check --before` also reports the first limit of a server that had no maxmemory, if that limit is below 256Mi or below the
    /// old request. This is medium, because files don't show the size of the data. For a declared queue or store, it reports
    /// such a first limit of any size, and a first maxmemory that puts an eviction policy into effect.
    ///
    /// ## Why it matters
    /// Loading ignores maxmemory. The server is killed (OOMKilled) before it answers, and again at every start, whatever its
    /// eviction policy.
    ///
    /// ## Fails
    /// ```yaml
    /// # before
    /// args: [--maxmemory, 768mb]
    /// resources: {limits: {memory: 1Gi}}
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ---
    /// # after
    /// args: [--maxmemory, 384mb]
    /// resources: {limits: {memory: 512Mi}}
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// # before
    /// args: [--maxmemory, 384mb]
    /// resources: {limits: {memory: 1Gi}}
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ---
    /// # after
    /// args: [--maxmemory, 384mb]
    /// resources: {limits: {memory: 512Mi}}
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
    /// Manual fix. If the data is small enough already, run the `adopt` command that the denial prints, and repeat the update
    /// within an hour. That command restarts nothing.
    ///
    /// Otherwise it takes two rollouts. First write the lower maxmemory and keep the limit. Delete keys or let them be evicted until
    /// `used_memory` is below it, and run `BGSAVE`, or `BGREWRITEAOF` for an append-only file. Then lower the limit. If a server
    /// no longer starts, raise the limit again and delete its Pod.
    ///
    /// Before a first limit, read `used_memory` with `INFO memory` on each server. If it fits, deploy a maxmemory that the limit
    /// holds, and the limit after it. The finding is then gone. To deploy both at once, accept the finding with the annotation
    /// `plimsoll.dev/ignore`, which `fix` adds when you give `--memory` and `--workload`.
    ///
    /// If the limit is a LimitRange's default that has fallen, write the old limit into the manifest, or raise the default again.
    ///
    /// ## Sources
    /// Tried with Redis 7.0, 8.8 and Valkey 9.1: a full server's dump could not be loaded under half its limit.
    pub(crate) struct MemoryLimitBelowData = RuleInfo {
        id: "memory-limit-below-data",
        group: "memory",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(WARN.by_severity(&[(Severity::High, ProfileAction::Deny)])),
        reported_with: Some(size::MAXMEMORY),
        doors: Doors::ADMISSION,
        change_harm: Some(ChangeHarm::NotLoaded),
        is_essential: true,
        chart_topic: Some(ChartTopic::Resources),
    }
}

impl SceneRule for MemoryLimitBelowData {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        // A Pod that is resized in place does not restart, so it does not load its data again.
        if scene.workload().object.kind == "Pod" {
            return;
        }
        for server in scene.workload().servers() {
            findings.extend(
                check_new_limit_fits_data(scene, server)
                    .or_else(|| check_lower_maxmemory_holds_data(scene, server))
                    .or_else(|| check_first_bound(scene, server)),
            );
        }
    }
}

fn check_new_limit_fits_data(scene: &Scene, server: &Container) -> Option<Finding> {
    let deleted_server = scene.find_deleted_server_with_persistence(server);
    let (workload, old_server) =
        (scene.workload(), deleted_server.or_else(|| scene.find_server_before_update(server))?);
    if let Some(limit) = Scene::find_newly_imposed_memory_limit(old_server, server) {
        return check_newly_added_memory_limit(scene, old_server, server, limit);
    }
    let (limit, old_limit) = (server.memory.most_bytes()?, old_server.memory.most_bytes());
    let mut maxmemory =
        old_server.config.as_ref()?.maxmemory.value().map(|setting| setting.value).filter(|bytes| *bytes > 0);
    let mut may_go_back = scene.may_restore_earlier_state();
    // A plain workload's own status shows whether a rollback is needed.
    if let Some(before) = scene.scene_before_change()
        && scene.custom_resource_kind().is_none()
    {
        may_go_back = false;
        maxmemory =
            maxmemory.or_else(|| Measurement::read_if_adopted(before.object())?.highest_maxmemory_set(&server.name));
    }
    let data = maxmemory.into_iter().chain(old_limit).min()?;
    let fitting = largest_maxmemory_for_limit(scene, server, limit);
    if old_limit.is_some_and(|old| old <= limit) || does_data_fit(scene, server, data, limit) {
        return None;
    }
    let is_load_proved = match find_volume_loaded_after_unread_config(scene, old_server, server) {
        _ if deleted_server.is_some() => false,
        _ if loads_data_at_startup(scene, old_server, server) => true,
        // A claim template can't change, so the old server had the same volume.
        Some(source) => {
            matches!(source, VolumeSource::ClaimTemplate(_))
        }
        None => return None,
    };
    let message = ViolationMessage::with_container_label(
        &server.name,
        format!(
            "up to {} of data can't be loaded under the limit {}",
            size::format_redis_size(data),
            size::format_quantity(limit)
        ),
    );
    let keep = match old_limit {
        Some(old) => format!("keep the limit {} in the manifest or the Helm values; or ", Quantity::of_bytes(old)),
        None => String::new(),
    };
    let shrink = format!(
        "{keep}first lower maxmemory to {} in a rollout of its own, shrink the data to that and save it, then lower the limit",
        size::format_redis_size(fitting)
    );
    let fix =
        Fix::display(&old_limit.and_then(|old| advise_on_limit_range_default(scene, server, old)).unwrap_or(shrink));
    let is_certain = maxmemory.is_some() && is_load_proved && !may_go_back && !scene.is_rolling_out();
    let finding = MemoryLimitBelowData::finding(workload, &server.name, locate_memory_limit(scene, server), message)
        .with_fix(fix);
    let severity = if is_certain { Severity::High } else { Severity::Medium };
    Some(
        finding
            .with_severity(severity)
            .with_gap_to_allowed_value(fraction_of(memory_needed_without_fork(data) - limit, limit)),
    )
}

/// Returns true if the server can load `data`, the most that it may hold, or else a recent peak that leaves it writable.
fn does_data_fit(scene: &Scene, server: &Container, data: u64, limit: u64) -> bool {
    let fitting = largest_maxmemory_for_limit(scene, server, limit);
    let maxmemory = server.config.as_ref().and_then(|config| config.maxmemory.value()).map(|setting| setting.value);
    let maxmemory = maxmemory.filter(|bytes| *bytes > 0).unwrap_or(fitting);
    let bytes = match scene.context().peaks.get(&server.name) {
        Some(&peak) if peak <= maxmemory => peak.min(data),
        _ => data,
    };
    bytes <= fitting || memory_needed_without_fork(bytes) <= limit
}

/// Reports a lower limit under which Plimsoll's own maxmemory may fall below the data of a declared queue or store.
fn check_lower_maxmemory_holds_data(scene: &Scene, server: &Container) -> Option<Finding> {
    let purpose = scene.purpose().filter(|purpose| purpose.is_declared_queue_or_store())?.value;
    let (context, old_server) = (scene.context(), scene.find_server_before_update(server)?);
    let read_maxmemory = |server: &Container| Some(server.config.as_ref()?.maxmemory.value()?.value);
    let (old, new) = (read_maxmemory(old_server)?, read_maxmemory(server)?);
    let (old_limit, limit) = (old_server.memory.most_bytes()?, server.memory.most_bytes()?);
    if context.door != Door::Admission
        || scene.custom_resource_kind().is_some()
        || !context.owned.contains(&server.name, size::MAXMEMORY)
        || limit >= old_limit
        || context.peaks.get(&server.name).map_or(old, |peak| old.min(*peak)) <= new
        || scene.is_rolling_out()
        || !loads_data_at_startup(scene, old_server, server)
    {
        return None;
    }
    let message = format!(
        "this {purpose} may hold {}, but the limit {} lowers its maxmemory to {}, so it would evict keys or refuse writes",
        size::format_redis_size(old),
        size::format_quantity(limit),
        size::format_redis_size(new)
    );
    let message = ViolationMessage::with_container_label(&server.name, message);
    let advice = format!("keep the limit {} in the manifest or the Helm values", Quantity::of_bytes(old_limit));
    let finding =
        MemoryLimitBelowData::finding(scene.workload(), &server.name, locate_memory_limit(scene, server), message);
    Some(finding.with_fix(Fix::display(&advice)).with_gap_to_allowed_value(fraction_of(old - new, old)))
}

fn check_newly_added_memory_limit(
    scene: &Scene,
    old_server: &Container,
    server: &Container,
    limit: u64,
) -> Option<Finding> {
    if scene.context().door != Door::Files {
        return None;
    }
    let doubt = match &old_server.memory.request {
        Some(request) if limit < request.bytes => format!("is below the old request {}", request.text),
        _ if limit < SMALLEST_FIRST_LIMIT => "is small".to_owned(),
        _ => return None,
    };
    if !loads_data_at_startup(scene, old_server, server) {
        return None;
    }
    let message = ViolationMessage::with_container_label(
        &server.name,
        format!(
            "its first memory limit {} {doubt}; if its data is larger, it is killed at every start",
            size::format_quantity(limit)
        ),
    );
    let advice = format!(
        "check that its used_memory is below {fitting}, and deploy `maxmemory {fitting}` before this limit; or choose a \
         higher limit",
        fitting = size::format_redis_size(largest_maxmemory_for_limit(scene, server, limit))
    );
    let finding =
        MemoryLimitBelowData::finding(scene.workload(), &server.name, locate_memory_limit(scene, server), message);
    Some(finding.with_fix(Fix::display(&advice)).with_severity(Severity::Medium).mark_as_found_only_in_files())
}

/// Reports the first limit of a declared queue or store, or a first maxmemory that makes it evict. A mark or an adoption
/// in the files shows that the running server has the value already.
fn check_first_bound(scene: &Scene, server: &Container) -> Option<Finding> {
    let purpose = scene.purpose().filter(|purpose| purpose.is_declared_queue_or_store())?.value;
    if scene.context().door != Door::Files {
        return None;
    }
    let mut changes = scene.list_server_changes().into_iter();
    let change = changes.find(|change| change.new.is_some_and(|new| new.name == server.name))?;
    let adoption = Measurement::read_if_adopted(scene.scene_before_change()?.object());
    let adopted_limit = adoption.as_ref().and_then(|adoption| adoption.limits.get(&server.name).copied());
    let adopted_maxmemory = adoption.and_then(|adoption| adoption.highest_maxmemory_set(&server.name));
    let owned = &scene.context().owned;

    let maxmemory = server.config.as_ref().and_then(|config| config.maxmemory.value()).map(|setting| setting.value);
    let first_maxmemory = maxmemory.filter(|bytes| {
        *bytes > 0
            && has_no_maxmemory(change.old)
            && !owned.contains(&server.name, size::MAXMEMORY)
            && adopted_maxmemory.is_none_or(|adopted| adopted > *bytes)
    });
    let (message, step) = if let Some((bytes, policy)) = first_maxmemory.zip(find_evicting_maxmemory_policy(server)) {
        let (bytes, policy) = (size::format_redis_size(bytes), &policy.value);
        let message = format!("with its first maxmemory {bytes}, this {purpose} begins to evict keys under {policy}");
        (message, format!("set `maxmemory-policy noeviction`; or check that its used_memory stays below {bytes}"))
    } else {
        let limit = Scene::find_newly_imposed_memory_limit(change.old, server)?;
        let starts_empty =
            matches!(change.data_outcome, PredictedDataOutcome::NeverKept) && !scene.may_fail_over_during_restart();
        if starts_empty
            || owned.contains(&server.name, "resources.limits.memory")
            || adopted_limit.is_some_and(|adopted| adopted <= limit)
        {
            return None;
        }
        let fitting = maxmemory.filter(|bytes| *bytes > 0).unwrap_or(largest_maxmemory_for_limit(scene, server, limit));
        let limit = size::format_quantity(limit);
        let message = format!(
            "this {purpose} gets its first memory limit {limit}; if its data is larger, it is killed at every start"
        );
        (message, format!("check that its used_memory is below {}", size::format_redis_size(fitting)))
    };
    let message = ViolationMessage::with_container_label(&server.name, message);
    let advice = format!("{step}; then {}", advise_annotation(FIRST_BOUND_RULE));
    let finding =
        MemoryLimitBelowData::finding(scene.workload(), &server.name, locate_memory_limit(scene, server), message);
    Some(finding.with_fix(Fix::display(&advice)).with_severity(Severity::Medium).mark_as_needing_consent())
}

/// Returns true if `check --before` would report `limit` as too small for a server that has no memory limit yet.
pub(super) fn may_new_limit_be_too_small_for_data(scene: &Scene, server: &Container, limit: u64) -> bool {
    let maxmemory = server.config.as_ref().and_then(|config| config.maxmemory.value());
    limit < SMALLEST_FIRST_LIMIT
        && maxmemory.is_none_or(|setting| setting.value == 0)
        && (replicates_from_master(scene) || scene.may_have_durable_volume())
}

fn largest_maxmemory_for_limit(scene: &Scene, server: &Container, limit: u64) -> u64 {
    scene
        .context()
        .derivation
        .maxmemory_for(scene.workload(), server, limit)
        .unwrap_or(max_data_bytes_under_limit(limit))
}

/// Returns true if the server loads its old files or its master's data when it starts.
fn loads_data_at_startup(scene: &Scene, old_server: &Container, server: &Container) -> bool {
    replicates_from_master(scene)
        || scene.find_old_server_with_inherited_files(server).is_some()
        || Scene::uses_same_inline_volume(old_server, server)
}

/// Returns the lasting volume that `server` loads, if only an object that is gone could show what the old server saved there.
fn find_volume_loaded_after_unread_config<'s>(
    scene: &Scene,
    old_server: &Container,
    server: &'s Container,
) -> Option<&'s VolumeSource> {
    let needs = old_server.config.as_ref()?.persistence.needs()?;
    let is_gone = matches!(needs, Needs::Absent(_));
    let source = &server.storage.as_ref()?.volume.value()?.source;
    let lasts = matches!(source, VolumeSource::ClaimTemplate(_) | VolumeSource::Claim(..) | VolumeSource::HostPath);
    (is_gone && lasts && scene.context().door == Door::Admission).then_some(source)
}

fn replicates_from_master(scene: &Scene) -> bool {
    match scene.find_startup_role() {
        Some(StartupRole::Replica(_)) => true,
        Some(StartupRole::Both) => scene.has_replicas_now_or_after_failover(),
        Some(StartupRole::Master) | None => false,
    }
}

fn locate_memory_limit(scene: &Scene, server: &Container) -> Place {
    scene.workload().place(server.memory.limit_written().map_or(&server.at, |limit| &limit.at).clone())
}

/// Returns advice on restoring the old memory limit if the new one is a LimitRange's default. The usual advice to
/// shrink the data first is impossible then, because every rollout gets the lower default.
fn advise_on_limit_range_default(scene: &Scene, server: &Container, old_limit: u64) -> Option<String> {
    if server.memory.limit_written().is_some() && !scene.context().owned.is_limit_from_limit_range(&server.name) {
        return None;
    }
    let range = Memory::from_limit_range_defaults(list_limit_ranges_in_namespace_of_workload(
        scene.object(),
        scene.inventory(),
    ))
    .defaults_from?
    .object
    .name;
    let old = Quantity::of_bytes(old_limit);
    Some(if limit_ranges_allow_memory_request_and_limit(scene.object(), &server.at, old_limit, scene.inventory()) {
        format!(
            "the limit is the default of LimitRange {range}: raise that to {old}, or write the limit {old} into the manifest"
        )
    } else {
        format!(
            "the limit is the default of LimitRange {range}: have the namespace allow {old}, then raise the default or write \
             that limit into the manifest"
        )
    })
}
