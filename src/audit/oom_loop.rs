//! Advice for a container that is OOM-killed at each start. A maxmemory does not help a server that dies while it loads
//! its data.

use serde_json::{Value, json};

use super::pods::PodState;
use crate::diagnosis::{RecoveryCommand, RecoveryStep, persists_data_on_ephemeral_volume};
use crate::kubernetes::{ObjectRef, json, text_at};
use crate::manifests::ManifestWorkload;
use crate::rules::has_no_maxmemory;
use crate::rules::maxmemory::size;

/// A Pod whose container is OOM-killed repeatedly.
pub(super) struct OomLoopingPod<'a> {
    pub(super) pod: &'a PodState,
    /// The memory limit with which the container was killed.
    pub(super) limit: Option<u64>,
}

/// Returns advice and kubectl commands that give the container more memory. `pods` is sorted worst first.
pub(super) fn advise_more_memory(
    workload: &ManifestWorkload,
    container_name: &str,
    pods: &[OomLoopingPod],
) -> Option<RecoveryStep> {
    let describe = vec![RecoveryCommand::kubectl_command("describe", &pods.first()?.pod.name, &[])];
    let container = workload.workload.containers.iter().find(|container| container.name == container_name);
    let limited = container.and_then(|container| Some((container, container.memory.limit_bytes()?)));
    let Some((container, limit)) = limited else {
        return Some(RecoveryStep::new("give it the memory that its data needs", describe));
    };
    let killed_at_limit = pods.iter().map(|looping| looping.limit.unwrap_or(limit)).max()?;
    let then = if has_no_maxmemory(container) { ", then give it a maxmemory" } else { "" };
    let (object, stored) = (workload.name(), workload.object());
    // A Deployment would create the Pod again from the old template, so its rollout has to go on.
    let is_deployment = object.kind == "Deployment";
    let mut advice = if killed_at_limit < limit {
        let step = if is_deployment { "find out why its rollout has stopped" } else { "replace the Pod" };
        let [tried, limit] = [killed_at_limit, limit].map(size::format_mi_rounded_up);
        format!("it was killed with a memory limit of {tried}, and its template has {limit} already, so {step}{then}")
    } else {
        format!("raise its memory limit of {} until it starts{then}", size::format_mi_rounded_up(killed_at_limit))
    };
    if persists_data_on_ephemeral_volume(container)
        || workload.workload.servers().any(persists_data_on_ephemeral_volume)
    {
        return Some(RecoveryStep::without_command(advice).with_data_loss_warning("its files end with the Pod"));
    }
    if object.api_version != "apps/v1" || (is_deployment && killed_at_limit < limit) {
        return Some(RecoveryStep::new(advice, describe));
    }
    let mut actions = Vec::new();
    if killed_at_limit >= limit {
        let doubled = size::format_mi_rounded_up(killed_at_limit.saturating_mul(2));
        let [limits, requests] = ["limits", "requests"].map(|field| format!("--{field}=memory={doubled}"));
        actions.push(RecoveryCommand::kubectl_command(
            "set resources",
            object,
            &["-c", container_name, &limits, &requests],
        ));
    }
    // Controllers other than a Deployment wait for an unready Pod, or replace no Pod at all, so the Pods must be
    // deleted.
    if !is_deployment {
        if let Some(patch) = build_patch_to_lower_partition(object, stored, pods) {
            advice.push_str("; the partition lets the new Pod have the new template");
            actions.push(patch);
        }
        for looping in pods {
            actions.push(RecoveryCommand::kubectl_command("delete", &looping.pod.name, &["--ignore-not-found"]));
        }
    }
    Some(RecoveryStep::new(advice, actions))
}

/// Returns the `kubectl patch` that lowers a StatefulSet's partition, so that `pods` are recreated from the newest
/// template. Ordinals below the partition get the old template. Without the field `rollingUpdate`, the number of other
/// old Pods acts as the partition.
fn build_patch_to_lower_partition(
    object: &ObjectRef,
    stored: &Value,
    pods: &[OomLoopingPod],
) -> Option<RecoveryCommand> {
    if object.kind != "StatefulSet" || text_at(stored, "/spec/updateStrategy/type") != "RollingUpdate" {
        return None;
    }
    let read_ordinal = |looping: &OomLoopingPod| looping.pod.name.name.rsplit('-').next()?.parse::<u64>().ok();
    let lowest = pods.iter().filter_map(read_ordinal).min()?;
    let partition = match json::at(stored, "/spec/updateStrategy/rollingUpdate") {
        Some(update) => (update["partition"].as_u64()? > lowest).then_some(lowest)?,
        None => (stored["spec"]["replicas"].as_u64()? > 1).then_some(0)?,
    };
    let patch = json!({"spec": {"updateStrategy": {"rollingUpdate": {"partition": partition}}}});
    Some(RecoveryCommand::kubectl_command("patch", object, &["-p", &patch.to_string()]))
}
