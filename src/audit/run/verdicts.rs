//! Adds the diagnoses of running servers and of their proxies to the incident histories of workloads.

use std::cmp::Reverse;

use jiff::Timestamp;

use super::session::ClusterSession;
use crate::audit::proxies::{diagnose_proxies, list_proxy_pods};
use crate::diagnosis::{Diagnosis, FrontProxy, ServingState};
use crate::kubernetes::{ObjectRef, Search};
use crate::manifests::ManifestWorkload;
use crate::report::{Incident, IncidentKind, WorkloadHistory};
use crate::rules::{Context, Derivation, Door, Lifecycle, Scene};

pub(super) fn diagnose_proxies_of_workload(
    workload: &ManifestWorkload,
    session: Option<&ClusterSession>,
    now: Timestamp,
) -> Option<Diagnosis> {
    let context = Context::new(Door::Cluster, Lifecycle::MayHoldData, Derivation::default());
    let scene = Scene::new(&context, &workload.workload, workload.object(), workload.inventory());
    let proxies = FrontProxy::list_for_workload(&scene, workload.inventory());
    if proxies.is_empty() || workload.workload.replicas.value() == Some(&0) {
        return None;
    }
    let listed = session.map(|session| session.runtime.block_on(list_proxy_pods(&session.reader, &proxies)));
    let (listed, dump) = (listed.as_ref(), workload.manifest_set());
    let find_pods = |proxy: &FrontProxy| match listed {
        Some(listed) => Vec::from_iter(listed),
        None => dump.search_objects("", "Pod", &proxy.object.namespace, &Search::having(&proxy.pod_labels)),
    };
    diagnose_proxies(&proxies, find_pods, now)
}

/// Adds an incident to `history` if the diagnosis is serious enough to be an incident.
pub(super) fn add_diagnosis_as_incident(
    history: &mut WorkloadHistory,
    workload: &ObjectRef,
    component: Option<String>,
    diagnosis: &Diagnosis,
) {
    if !diagnosis.should_report_as_incident() {
        return;
    }
    let is_down = diagnosis.state == ServingState::NotServing;
    let kind = if is_down { IncidentKind::NotServing } else { IncidentKind::Degraded };
    let message = format!("{}: {}", diagnosis.state.display_name(), diagnosis.message);
    let incident = Incident {
        is_down,
        is_current: true,
        fault: diagnosis.fault,
        recovery: diagnosis.cure.clone(),
        pods: diagnosis.witness.iter().map(|console| console.pod.name.clone()).collect(),
        container: diagnosis.witness.as_ref().map(|console| console.container.clone()),
        ..Incident::new(workload.clone(), component, kind, message)
    };
    history.incidents.insert(0, incident);
    history.incidents.sort_by_key(|incident| Reverse((incident.is_down, incident.is_current)));
}
