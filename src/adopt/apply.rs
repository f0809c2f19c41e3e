//! `--apply`: marks the workloads whose data fits and, with `--now`, sets maxmemory on their servers.
//!
//! The annotation names each server before that is written to. So an interrupted run can be repeated or undone.

use std::sync::Arc;

use futures_util::{StreamExt as _, stream};
use jiff::Timestamp;
use serde_json::{Map, Value};

use super::decide::AdoptionStep;
use super::eviction::list_dormant;
use super::plan::{Entry, Plan, measure};
use super::rollout::Outlook;
use super::server::Server;
use super::write::{Room, WriteError, Writer};
use crate::cluster::{Annotator, ClusterReader, ReadError};
use crate::live::{AT_ONCE, Survey};
use crate::report::counted;
use crate::rules::maxmemory::size;
use crate::rules::{ADOPT, MEASURED, Measurement, SetMaxmemory};

/// When the servers get their maxmemory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Timing {
    AtRollout,
    Now,
}

impl Plan {
    /// Says what [`Plan::apply`] would change; `None` if that is nothing.
    pub(crate) fn describe_apply(&self, timing: Timing) -> Option<String> {
        let due: Vec<&Entry> = self.entries.iter().filter(|entry| entry.is_due()).collect();
        let workloads = counted(due.len(), "workload");
        match due.iter().map(|entry| entry.list_to_set(timing).len()).sum() {
            _ if due.is_empty() => None,
            0 => Some(format!("Annotate {workloads}")),
            servers => {
                Some(format!("Annotate {workloads} and set maxmemory on {}", counted(servers, "running server")))
            }
        }
    }

    /// Names the workloads that wait for `--allow-eviction`, in a line each.
    pub(crate) fn list_unallowed(&self) -> Vec<String> {
        let waiting = self.in_order().into_iter().filter(|entry| entry.decision.needs_consent);
        waiting.map(|entry| format!("{}: no maxmemory without --allow-eviction", entry.subject.name())).collect()
    }

    /// Measures again, and makes the changes of the plan that still hold. `report` gets a line for each workload.
    ///
    /// # Errors
    /// When the Pods can't be listed. Nothing is changed then.
    pub(crate) async fn apply(
        &mut self,
        survey: &Survey,
        reader: &ClusterReader,
        timing: Timing,
        report: &dyn Fn(&str),
    ) -> Result<(), ReadError> {
        let mut due: Vec<&mut Entry> = self.entries.iter_mut().filter(|entry| entry.is_due()).collect();
        let agreed: Vec<_> =
            due.iter().map(|entry| (entry.decision.step.fits(), entry.decision.targets.clone())).collect();
        measure(survey, &mut due).await?;
        for (entry, (fitted, targets)) in due.iter_mut().zip(agreed) {
            if fitted != entry.decision.step.fits() || targets != entry.decision.targets {
                entry.failures.push("it has changed since the plan was made".to_owned());
            }
        }
        due.retain(|entry| entry.failures.is_empty() && entry.is_due());
        // Charts keep a master and its replicas in two workloads.
        let (masters, replicas): (Vec<_>, Vec<_>) = due.into_iter().partition(|entry| entry.has_master());
        let annotator = &Annotator(reader.clone());
        for wave in [replicas, masters] {
            let work = stream::iter(wave).for_each_concurrent(AT_ONCE, |entry| async move {
                entry.apply(survey, annotator, timing).await;
                entry.report_progress(report);
            });
            work.await;
        }
        Ok(())
    }
}

impl Entry {
    /// Returns true if it is to be annotated. An adopted workload that has outgrown its limit gets the new measurement alone,
    /// by which the webhook withholds the maxmemory.
    pub(super) fn is_due(&self) -> bool {
        let is_outgrown = matches!(self.decision.step, AdoptionStep::RaiseLimit | AdoptionStep::NeedsLimit)
            && self.subject.is_adopted
            && self.subject.resource.is_none()
            && self.subject.rollout.outlook != Outlook::Configured
            && self.servers.iter().all(|server| server.sample.is_ok());
        self.decision.step.fits() || is_outgrown || !self.decision.restored.is_empty()
    }

    /// Lists the servers to write to, by their index and with their maxmemory, replicas first.
    pub(super) fn list_to_set(&self, timing: Timing) -> Vec<(usize, u64)> {
        let mut servers = Vec::new();
        for (index, server) in self.servers.iter().enumerate().filter(|(_, server)| server.takes_config) {
            servers.extend(self.find_change(server, timing).map(|bytes| (!is_replica(server), index, bytes)));
        }
        servers.sort_unstable();
        servers.into_iter().map(|(_, index, bytes)| (index, bytes)).collect()
    }

    /// Returns the measurement to record before the servers are written to.
    pub(super) fn to_record(&self, timing: Timing, now: Timestamp) -> Measurement {
        let subject = &self.subject;
        let mut measurement = Measurement::new(now);
        measurement.annotated = !subject.is_adopted || subject.measurement.as_ref().is_some_and(|old| old.annotated);
        for server in &self.servers {
            let Ok(sample) = &server.sample else { continue };
            // A full server is a little above its maxmemory, which must not cost it that bound at its rollout.
            let data = if sample.maxmemory == 0 { sample.data } else { sample.data.min(sample.maxmemory) };
            let most = measurement.data.entry(server.container.clone()).or_default();
            *most = data.max(*most);
            measurement.set.extend(subject.find_set(server).cloned());
        }
        for (index, bytes) in self.list_to_set(timing) {
            measurement.set.extend(self.servers.get(index).and_then(|server| describe_set(server, bytes)));
        }
        if subject.allows_eviction && self.shows_effects() {
            measurement.evicts = list_dormant(subject, &self.servers);
        }
        if let Some(old) = &subject.measurement {
            measurement.evicts.extend(old.evicts.iter().cloned());
            for container in subject.workload.servers() {
                measurement.earlier.extend(old.bound_of(&container.name).map(|bytes| (container.name.clone(), bytes)));
            }
        }
        measurement
    }

    pub(super) fn report_progress(&self, report: &dyn Fn(&str)) {
        let outcome = if self.failures.is_empty() { "done" } else { "failed" };
        report(&format!("{}: {outcome}", self.subject.name()));
    }

    async fn apply(&mut self, survey: &Survey, annotator: &Annotator, timing: Timing) {
        let (to_set, mut measurement) = (self.list_to_set(timing), self.to_record(timing, Timestamp::now()));
        let change = if self.subject.is_adopted { "recorded its data" } else { "marked as adopted" };
        if !self.record(annotator, &measurement).await {
            return;
        }
        self.changes.push(change.to_owned());
        let refusing = self.servers.iter().filter(|it| !it.takes_config && self.find_change(it, timing).is_some());
        self.skipped = refusing.map(|server| format!("{} refuses CONFIG", server.pod)).collect();
        let unchanged = self.bound_servers(survey, &to_set).await;
        // The audit takes a recorded server for bounded.
        if !unchanged.is_empty() {
            measurement.set.retain(|set| !unchanged.contains(set));
            self.record(annotator, &measurement).await;
        }
        if timing == Timing::Now && self.failures.is_empty() {
            self.report_lost_bounds();
        }
        self.decide();
    }

    /// Fails for each server that had a maxmemory, and that the plan can't give it back.
    fn report_lost_bounds(&mut self) {
        for server in &self.servers {
            if let Some(bytes) = self.subject.lost_bound(server)
                && !self.may_bound(server)
            {
                self.failures.push(format!("{} did not get its maxmemory {} back", server.pod, size::directive(bytes)));
            }
        }
    }

    /// Writes both annotations, and returns true if they were stored.
    async fn record(&mut self, annotator: &Annotator, measurement: &Measurement) -> bool {
        let mut annotations = Map::new();
        annotations.insert(ADOPT.to_owned(), Value::from("true"));
        annotations.insert(MEASURED.to_owned(), Value::from(measurement.to_annotation()));
        match annotator.annotate(&self.subject.stored, &annotations).await {
            Ok(stored) => {
                self.subject.stored = Arc::new(stored);
                self.subject.is_adopted = true;
                self.subject.measurement = Some(measurement.clone());
                true
            }
            Err(error) => {
                self.failures.push(format!("it was not annotated: {error}"));
                false
            }
        }
    }

    /// Writes to the servers in this order, and returns the values that were certainly not set.
    async fn bound_servers(&mut self, survey: &Survey, to_set: &[(usize, u64)]) -> Vec<SetMaxmemory> {
        let (mut unchanged, mut is_stopped) = (Vec::new(), false);
        let room = if self.decision.step.fits() { Room::ToGrow } else { Room::ForData };
        for &(index, bytes) in to_set {
            let Some(server) = self.servers.get_mut(index) else { continue };
            let planned = describe_set(server, bytes);
            if is_stopped {
                unchanged.extend(planned);
                continue;
            }
            match bound(survey, server, bytes, room).await {
                Ok(()) => self.changes.push(format!("set maxmemory {} on {}", size::directive(bytes), server.pod)),
                Err(error) => {
                    self.failures.push(format!("{} was skipped: {error}", server.pod));
                    unchanged.extend(planned.filter(|_| !error.may_have_written()));
                    // Anything else casts doubt on the measurement of the other servers too.
                    is_stopped = !error.is_refusal_of_config();
                }
            }
        }
        unchanged
    }

    fn find_change(&self, server: &Server, timing: Timing) -> Option<u64> {
        let runs = server.sample.as_ref().ok()?.maxmemory;
        self.planned(server).filter(|bytes| timing == Timing::Now && self.may_bound(server) && *bytes != runs)
    }

    fn has_master(&self) -> bool {
        !self.servers.iter().all(is_replica)
    }
}

async fn bound(survey: &Survey, server: &mut Server, bytes: u64, room: Room) -> Result<(), WriteError> {
    let mut writer = Writer::open(survey, server).await?;
    server.sample = Ok(writer.sample.clone());
    writer.bound(bytes, room).await?;
    server.sample = Ok(writer.sample);
    Ok(())
}

fn describe_set(server: &Server, bytes: u64) -> Option<SetMaxmemory> {
    let run = server.sample.as_ref().ok()?.run.clone();
    Some(SetMaxmemory { pod: server.pod.clone(), container: server.container.clone(), run, bytes, rewrites: None })
}

fn is_replica(server: &Server) -> bool {
    server.sample.as_ref().is_ok_and(|sample| sample.is_replica)
}
