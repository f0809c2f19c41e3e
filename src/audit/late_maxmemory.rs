//! Names the Pods of an operator's workload that start without a maxmemory.

use super::memory_plan::starts_with_maxmemory;
use super::pods::PodState;
use crate::manifests::ManifestWorkload;
use crate::report::{Incident, IncidentKind};
use crate::rules::{Measurement, OutageCause, has_no_maxmemory};

/// Adds an incident for these Pods, and names them as a suspect in their OOM kills.
pub(super) fn add_late_maxmemory_incident(
    incidents: &mut Vec<Incident>,
    workload: &ManifestWorkload,
    pods: &[&PodState],
) {
    const SUSPECT: &str = "it starts without maxmemory, and its operator may have sent none";
    let Some(late) = find_pods_without_start_value(workload, pods) else { return };
    for kill in incidents.iter_mut().filter(|incident| incident.kind == IncidentKind::OomKilled) {
        if let Some(others) = &mut kill.explanation
            && kill.pods.iter().any(|pod| late.pods.contains(pod))
        {
            *others = format!("{SUSPECT}. Otherwise {others}");
        }
    }
    incidents.push(late);
}

/// Returns `None` if the webhook has given each Pod a start value, or if a finding says that there is no maxmemory at all.
fn find_pods_without_start_value(workload: &ManifestWorkload, pods: &[&PodState]) -> Option<Incident> {
    let is_in_resource = !workload.workload.servers().any(has_no_maxmemory);
    let is_hidden_by_owner = workload.workload.operator.is_some();
    if !is_in_resource && !is_hidden_by_owner && Measurement::read_if_adopted(workload.written_object()).is_none() {
        return None;
    }
    let mut names = Vec::new();
    for pod in pods.iter().filter(|pod| pod.is_active && !starts_with_maxmemory(workload, pod)) {
        names.push(pod.name.name.clone());
    }
    let subject = match names.as_slice() {
        [] => return None,
        [only] => format!("Pod {only} starts"),
        all => format!("Pods {} start", all.join(", ")),
    };
    let cause = if is_in_resource { ", until the operator sends it" } else { "" };
    let message = format!("{subject} without maxmemory{cause}");
    let (name, component) = (workload.name().clone(), workload.operator_generated_name());
    Some(Incident {
        pods: names,
        fault: Some(OutageCause::LateMaxmemory),
        ..Incident::new(name, component, IncidentKind::WithoutMaxmemory, message)
    })
}
