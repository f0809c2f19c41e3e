//! Detects servers that run without maxmemory because their operator sends none while another Pod is not ready.

use jiff::Timestamp;
use serde_json::Value;

use super::choice::list_config_map_names_in_spec;
use super::outages::is_within_grace_period;
use super::pods::PodState;
use crate::diagnosis::{RecoveryCommand, RecoveryStep};
use crate::kubernetes::json;
use crate::live::WorkloadQuery;
use crate::manifests::ManifestWorkload;
use crate::operators::find_operator_of_resource;
use crate::report::{Incident, IncidentKind};
use crate::rules::OutageCause;
use crate::rules::maxmemory::size::{self, MAXMEMORY};

/// Adds an incident for the servers that started while another Pod was down, and so got no maxmemory from their
/// operator. Their OOM kills get that as the explanation.
pub(super) fn add_missing_maxmemory_incident(
    incidents: &mut Vec<Incident>,
    workload: &ManifestWorkload,
    pods: &[&PodState],
    now: Option<Timestamp>,
) {
    let Some(down_pod) =
        pods.iter().filter(|pod| is_persistently_unready(pod, now)).min_by_key(|pod| pod.unready_since)
    else {
        return;
    };
    let Some(gap) = explain_missing_maxmemory_at_start(workload) else { return };
    for incident in incidents.iter_mut().filter(|incident| incident.kind == IncidentKind::OomKilled) {
        if incident.last_time > down_pod.unready_since && incident.pods.iter().any(|pod| *pod != down_pod.name.name) {
            incident.explanation =
                Some(format!("its operator has sent no maxmemory since {} went down", down_pod.name.name));
        }
    }
    let mut late_pods = pods.to_vec();
    late_pods.retain(|pod| {
        pod.unready_since.is_none()
            && pod.started > down_pod.unready_since
            && !running_server_has_maxmemory(workload, pod)
    });
    let Some(first) = late_pods.first() else { return };
    let names: Vec<String> = late_pods.iter().map(|pod| pod.name.name.clone()).collect();
    let others =
        if late_pods.len() > 1 { format!(" (the same for {} more)", late_pods.len() - 1) } else { String::new() };
    let message = format!(
        "{} started while {} was not ready, and runs without the operator's maxmemory{others}",
        first.name.name, down_pod.name.name
    );
    incidents.push(Incident {
        pods: names,
        is_current: true,
        fault: Some(OutageCause::LateMaxmemory),
        explanation: Some(gap.to_owned()),
        recovery: advise_setting_maxmemory(workload, &late_pods),
        ..Incident::new(
            workload.name().clone(),
            workload.operator_generated_name(),
            IncidentKind::WithoutMaxmemory,
            message,
        )
    });
}

/// Returns true if the Pod is unready for more than a rollout's moment: it has no node, a container of it has stopped,
/// or the grace period is over.
fn is_persistently_unready(pod: &PodState, now: Option<Timestamp>) -> bool {
    let Some(since) = pod.unready_since else { return false };
    pod.node.is_empty()
        || pod.failing_containers.iter().any(|container| !container.is_running)
        || now.is_some_and(|now| !is_within_grace_period(since, now))
}

fn running_server_has_maxmemory(workload: &ManifestWorkload, pod: &PodState) -> bool {
    let mut servers = workload.workload.live.iter();
    servers.any(|server| server.name == pod.name.name && server.answers.info.number(MAXMEMORY) > Some(0))
}

/// Returns the operator's explanation of why a server starts without maxmemory; `None` if a ConfigMap sets one.
fn explain_missing_maxmemory_at_start(workload: &ManifestWorkload) -> Option<&'static str> {
    let operator = find_operator_of_resource(workload.name())?;
    let resource = workload.written_object();
    for name in list_config_map_names_in_spec(resource) {
        let config_map =
            workload.inventory_without_operator_objects().config_map(&workload.name().namespace, name).found();
        if config_map.is_some_and(sets_maxmemory) {
            return None;
        }
    }
    let fields = operator.list_fields_for_directive(resource, &workload.operator_generated_name()?, MAXMEMORY);
    operator.explain_if_restarted_server_may_lack_maxmemory(
        resource,
        fields.iter().find(|field| field.read_effective_value(resource).is_some())?,
    )
}

fn sets_maxmemory(config_map: &Value) -> bool {
    let Some(files) = config_map["data"].as_object() else { return false };
    files
        .values()
        .filter_map(Value::as_str)
        .flat_map(str::lines)
        .any(|line| line.split_whitespace().next() == Some(MAXMEMORY))
}

fn advise_setting_maxmemory(workload: &ManifestWorkload, late_pods: &[&PodState]) -> Option<RecoveryStep> {
    let model = &workload.workload;
    let amount = size::format_redis_size(model.servers().next()?.config.as_ref()?.maxmemory.value()?.value);
    let stored =
        workload.inventory_without_operator_objects().object(&model.object).found().unwrap_or(workload.object());
    let query = WorkloadQuery::new(model, workload.object(), workload.inventory());
    let mut actions = Vec::new();
    for pod in late_pods {
        let target =
            query.build_redis_cli_endpoint_for_server_in_pod(&pod.name, json::at(stored, "/spec/template")?)?;
        actions.push(RecoveryCommand::redis_command(&target, &["CONFIG", "SET", MAXMEMORY, &amount]));
    }
    let cure = RecoveryStep::new(format!("set maxmemory {amount} yourself"), actions);
    Some(cure.with_data_loss_warning("data above that amount is evicted, or stops writes"))
}
