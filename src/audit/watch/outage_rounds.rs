//! Monitors the workloads that lack ready Pods, and reports each outage as a metric and as an Event.

use std::collections::BTreeMap;
use std::time::Duration;

use kube::Client;
use tokio::sync::watch::Receiver;
use tokio::time::{Instant, sleep, timeout};

use super::events::{AT_RISK, MAX_AT_ONCE, RENEWAL, write_outage};
use super::status::{AuditStatus, OutageLabels};
use crate::audit::outages::{Evidence, Outage, Subject, find_outages};
use crate::cluster::{ClusterReader, EventKind};
use crate::kubernetes::{ObjectRef, text_at};

const NOT_READY: EventKind = EventKind { reason: "RedisNotReady", ..AT_RISK };
/// The shortest pause between two checks for outages, because each check lists Pods.
const MIN_PAUSE: Duration = Duration::from_secs(15);
/// The longest wait for a change before outages are checked anyway. A Pod's grace period can end without any change.
const MAX_WAIT: Duration = Duration::from_secs(45);

/// The outages of the last check, each with the time at which its Event was written.
type Known = BTreeMap<OutageLabels, Option<Instant>>;

/// Checks the workloads that may lack ready Pods in a loop, until the `suspects` channel is closed. It makes no API
/// request while there are none.
pub(super) async fn follow_outages(
    client: &Client,
    reader: &ClusterReader,
    status: &AuditStatus,
    mut suspects: Receiver<Vec<Subject>>,
) {
    let mut known = Known::new();
    let mut last_error = None;
    while !matches!(timeout(MAX_WAIT, suspects.changed()).await, Ok(Err(_))) {
        let current = suspects.borrow_and_update().clone();
        let evidence = Evidence::read(reader, &current).await;
        if let Some(error) = &evidence.events_error
            && evidence.events_error != last_error
        {
            tracing::warn!(%error, "Events can't be read, so an outage may lack its reason");
            last_error = Some(error.clone());
        }
        known = report_outages(client, &current, &evidence, &known).await;
        status.record_outages(known.keys().cloned().collect());
        if !current.is_empty() {
            sleep(MIN_PAUSE).await;
        }
    }
}

async fn report_outages(client: &Client, suspects: &[Subject], evidence: &Evidence, previous_outages: &Known) -> Known {
    // An outage is kept if its namespace's Pods could not be listed, because it may still be going on.
    let mut known = previous_outages.clone();
    known.retain(|labels, _| evidence.unread.contains(&labels.namespace));
    let mut remaining_events = MAX_AT_ONCE;
    for suspect in suspects.iter().filter(|suspect| !evidence.unread.contains(&suspect.name.namespace)) {
        for outage in find_outages(suspect, evidence) {
            let labels = OutageLabels::new(&suspect.name, &outage);
            let mut written = previous_outages.get(&labels).copied().flatten();
            if remaining_events > 0 && written.is_none_or(|time| time.elapsed() >= RENEWAL) {
                remaining_events -= 1;
                write_event(client, suspect, &outage).await;
                written = Some(Instant::now());
            }
            known.insert(labels, written);
        }
    }
    known
}

async fn write_event(client: &Client, suspect: &Subject, outage: &Outage) {
    let resource = &suspect.resource;
    let fingerprint = format!("{} {} {}", suspect.name, outage.obstacle.name(), outage.is_down);
    let event = NOT_READY.build_event(
        ObjectRef::of(resource),
        text_at(resource, "/metadata/uid"),
        &fingerprint,
        &outage.message,
    );
    write_outage(client, event, &suspect.name.namespace).await;
}
