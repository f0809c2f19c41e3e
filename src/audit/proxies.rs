//! Detects proxies in front of a Redis server that have no ready Pod.

use jiff::Timestamp;
use serde_json::Value;

use super::outages::is_within_grace_period;
use super::pods::PodState;
use crate::cluster::{ClusterReader, ListScope, item_of_list};
use crate::diagnosis::{Diagnosis, FrontProxy, RecoveryCommand, RecoveryStep};
use crate::kubernetes::{Kind, Quantity, array_at, is_being_deleted, scalar_to_string, text_at};
use crate::rules::OutageCause;
use crate::rules::maxmemory::size;

/// Lists the Pods of the proxies. A proxy whose Pods can't be listed gets none, and so is not diagnosed.
pub(super) async fn list_proxy_pods(reader: &ClusterReader, proxies: &[FrontProxy]) -> Vec<Value> {
    const PODS: &Kind = &Kind::PODS_OF_NAMESPACE;
    let mut pods = Vec::new();
    for proxy in proxies {
        let labels: Vec<String> =
            proxy.pod_labels.iter().map(|(key, value)| format!("{key}={}", scalar_to_string(value))).collect();
        let scope = ListScope { namespace: proxy.object.namespace.clone(), selector: labels.join(",") };
        pods.extend(reader.list(PODS, &scope, |item| item_of_list(PODS, item)).await.unwrap_or_default());
    }
    pods
}

/// Returns the diagnosis of the first proxy that is down: an outage, or only degraded if another proxy works.
/// `find_pods` gives at least the Pods of a proxy.
pub(super) fn diagnose_proxies<'a>(
    proxies: &[FrontProxy],
    find_pods: impl Fn(&FrontProxy) -> Vec<&'a Value>,
    now: Timestamp,
) -> Option<Diagnosis> {
    let down: Vec<Diagnosis> =
        proxies.iter().filter_map(|proxy| diagnose_proxy_without_ready_pod(proxy, &find_pods(proxy), now)).collect();
    let has_other = down.len() < proxies.len();
    Some(down.into_iter().next()?.soften_to_degraded_if(has_other))
}

fn diagnose_proxy_without_ready_pod(proxy: &FrontProxy, pods: &[&Value], now: Timestamp) -> Option<Diagnosis> {
    let mut failing = None;
    for pod in pods.iter().filter(|pod| pod_belongs_to_proxy(pod, proxy)) {
        let Some(state) = PodState::from_pod(pod) else { continue };
        let is_stuck = state
            .failing_containers
            .iter()
            .any(|container| container.stuck_reason.is_some() || (!container.is_running && container.restarts > 0));
        if !is_stuck && is_within_grace_period(state.unready_since?, now) {
            return None;
        }
        failing = Some((*pod, state));
    }
    let (pod, state) = failing?;
    let message = format!("its proxy {} has no ready Pod", proxy.object);
    Some(
        Diagnosis::outage(OutageCause::ProxyDown, message)
            .with_recovery_step(advise_on_failing_proxy(proxy, pod, &state)),
    )
}

fn pod_belongs_to_proxy(pod: &Value, proxy: &FrontProxy) -> bool {
    text_at(pod, "/metadata/namespace") == proxy.object.namespace
        && !is_being_deleted(pod)
        && proxy.pod_labels.iter().all(|(key, value)| pod["metadata"]["labels"].get(key) == Some(value))
}

fn advise_on_failing_proxy(proxy: &FrontProxy, pod: &Value, state: &PodState) -> RecoveryStep {
    let Some(crashed) = state.failing_containers.iter().find(|container| container.last_exit.is_some()) else {
        return RecoveryStep::new(
            "read the events of the proxy's Pod",
            vec![RecoveryCommand::kubectl_command("describe", &state.name, &[])],
        );
    };
    let container =
        array_at(pod, "/spec/containers").iter().find(|container| text_at(container, "/name") == crashed.name);
    let limit =
        container.and_then(|container| Quantity::parse(text_at(container, "/resources/limits/memory")).ok()?.bytes());
    let was_oom_killed = crashed.last_exit.is_some_and(|exit| exit.is_oom_kill);
    if was_oom_killed
        && proxy.object.api_version == "apps/v1"
        && let Some(limit) = limit
    {
        let memory = format!("memory={}", size::format_mi_rounded_up(limit.saturating_mul(2)));
        let arguments = ["-c", &crashed.name, "--limits", &memory, "--requests", &memory];
        let raise = RecoveryCommand::kubectl_command("set resources", &proxy.object, &arguments);
        let delete = RecoveryCommand::kubectl_command("delete", &state.name, &["--ignore-not-found"]);
        return RecoveryStep::new("the proxy was OOMKilled, so double its memory limit", vec![raise, delete]);
    }
    let advice =
        if was_oom_killed { "the proxy was OOMKilled, so lower its connection limit" } else { "read the proxy's log" };
    RecoveryStep::new(
        advice,
        vec![RecoveryCommand::kubectl_command("logs", &state.name, &["-c", &crashed.name, "--previous"])],
    )
}
