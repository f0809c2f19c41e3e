//! Servers that restarted while their operator sends no maxmemory, because another Pod of their set is not ready.

use super::pods::PodState;
use crate::manifests::ManifestWorkload;
use crate::operators::operator_of;
use crate::report::Incident;
use crate::rules::maxmemory::size::MAXMEMORY;

/// Adds that to the incidents of those restarts.
pub(super) fn explain_restarts(incidents: &mut [Incident], workload: &ManifestWorkload, pods: &[&PodState]) {
    let unready = pods.iter().filter(|pod| pod.unready_since.is_some());
    let Some(down) = unready.min_by_key(|pod| pod.unready_since) else { return };
    let Some(gap) = find_gap(workload) else { return };
    for incident in incidents {
        if !workload.workload.servers().any(|server| Some(&server.name) == incident.container.as_ref()) {
            continue;
        }
        let mut restarted = pods.iter().filter(|pod| incident.pods.contains(&pod.name.name));
        if let Some(pod) = restarted.find(|pod| pod.name != down.name && pod.started > down.unready_since) {
            incident.explanation = Some(format!(
                "{} started while {} was not ready, and runs without the operator's maxmemory: {gap}",
                pod.name.name, down.name.name
            ));
        }
    }
}

fn find_gap(workload: &ManifestWorkload) -> Option<&'static str> {
    let operator = operator_of(workload.name())?;
    let resource = workload.resource();
    let fields = operator.directive_fields(resource, &workload.made_name()?, MAXMEMORY);
    operator.gap_at_start(resource, fields.iter().find(|field| field.get(resource).is_some())?)
}
