//! Monitors the workloads that lack ready Pods, and reports each outage as a metric and as an Event.

use std::collections::BTreeMap;
use std::time::Duration;

use kube::Client;
use tokio::sync::watch::Receiver;
use tokio::time::{Instant, sleep, timeout};

use super::events::{AT_RISK_EVENT, EVENT_RENEWAL_INTERVAL, MAX_EVENT_BURST, write_outage_event};
use super::status::{AuditStatus, OutageLabels};
use crate::audit::outages::{MonitoredWorkload, Outage, OutageEvidence, find_outages};
use crate::cluster::{ClusterReader, EventKind};
use crate::kubernetes::{ObjectRef, text_at};

const NOT_READY_EVENT: EventKind = EventKind { reason: "RedisNotReady", ..AT_RISK_EVENT };
/// The shortest pause between two checks for outages, because each check lists Pods.
const MIN_PAUSE: Duration = Duration::from_secs(15);
/// The longest wait for a change before outages are checked anyway. A Pod's grace period can end without any change.
const MAX_WAIT: Duration = Duration::from_secs(45);

/// The outages of the last check, each with the time at which its Event was written.
type OutageEventTimes = BTreeMap<OutageLabels, Option<Instant>>;

/// Checks the workloads that may lack ready Pods in a loop, until the `suspects` channel is closed. It makes no API
/// request while there are none.
pub(super) async fn monitor_outages(
    client: &Client,
    reader: &ClusterReader,
    status: &AuditStatus,
    mut suspects: Receiver<Vec<MonitoredWorkload>>,
) {
    let mut known = OutageEventTimes::new();
    let mut last_error = None;
    while !matches!(timeout(MAX_WAIT, suspects.changed()).await, Ok(Err(_))) {
        let current = suspects.borrow_and_update().clone();
        let evidence = OutageEvidence::read_from_cluster(reader, &current).await;
        if let Some(error) = &evidence.events_error
            && evidence.events_error != last_error
        {
            tracing::warn!(%error, "Events can't be read, so an outage may lack its reason");
            last_error = Some(error.clone());
        }
        known = find_outages_and_write_events(client, &current, &evidence, &known).await;
        status.set_outage_metrics(known.keys().cloned().collect());
        if !current.is_empty() {
            sleep(MIN_PAUSE).await;
        }
    }
}

async fn find_outages_and_write_events(
    client: &Client,
    suspects: &[MonitoredWorkload],
    evidence: &OutageEvidence,
    previous_outages: &OutageEventTimes,
) -> OutageEventTimes {
    // An outage is kept if its namespace's Pods could not be listed, because it may still be going on.
    let mut known = previous_outages.clone();
    known.retain(|labels, _| evidence.unreadable_namespaces.contains(&labels.namespace));
    let mut remaining_events = MAX_EVENT_BURST;
    for suspect in suspects.iter().filter(|suspect| !evidence.unreadable_namespaces.contains(&suspect.name.namespace)) {
        for outage in find_outages(suspect, evidence) {
            let labels = OutageLabels::new(&suspect.name, &outage);
            let mut written = previous_outages.get(&labels).copied().flatten();
            if remaining_events > 0 && written.is_none_or(|time| time.elapsed() >= EVENT_RENEWAL_INTERVAL) {
                remaining_events -= 1;
                write_not_ready_event(client, suspect, &outage).await;
                written = Some(Instant::now());
            }
            known.insert(labels, written);
        }
    }
    known
}

async fn write_not_ready_event(client: &Client, suspect: &MonitoredWorkload, outage: &Outage) {
    let resource = &suspect.resource;
    let fingerprint = format!("{} {} {}", suspect.name, outage.cause.name(), outage.is_down);
    let event = NOT_READY_EVENT.build_event(
        ObjectRef::of(resource),
        text_at(resource, "/metadata/uid"),
        &fingerprint,
        &outage.message,
    );
    write_outage_event(client, event, &suspect.name.namespace).await;
}
