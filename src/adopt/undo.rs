//! `--undo`: takes back the annotations and the running values that `--apply` has recorded, and nothing else.

use futures_util::{StreamExt as _, stream};
use serde_json::{Map, Value};

use super::plan::{Entry, Plan};
use super::server::Server;
use super::write::{WriteError, Writer};
use crate::cluster::{Annotator, ClusterReader};
use crate::live::{AT_ONCE, Survey};
use crate::report::counted;
use crate::rules::{ADOPT, MEASURED, Measurement};

impl Plan {
    /// Keeps the workloads that `--apply` has changed.
    pub(crate) fn into_undo(mut self) -> Self {
        self.entries.retain(|entry| entry.subject.measurement.is_some());
        Self { is_undo: true, ..self }
    }

    /// Says what [`Plan::undo`] would change; `None` if that is nothing.
    pub(crate) fn describe_undo(&self) -> Option<String> {
        let workloads = counted(self.entries.len(), "workload");
        match self.entries.iter().map(|entry| entry.list_to_unset().len()).sum() {
            _ if self.entries.is_empty() => None,
            0 => Some(format!("Remove the annotations of {workloads}")),
            servers => Some(format!(
                "Remove the annotations of {workloads} and the maxmemory of {}",
                counted(servers, "running server")
            )),
        }
    }

    /// Undoes each adoption. `report` gets a line for each workload.
    pub(crate) async fn undo(&mut self, survey: &Survey, reader: &ClusterReader, report: &dyn Fn(&str)) {
        let annotator = &Annotator(reader.clone());
        let work = stream::iter(&mut self.entries).for_each_concurrent(AT_ONCE, |entry| async move {
            entry.undo(survey, annotator).await;
            entry.report_progress(report);
        });
        work.await;
    }
}

impl Entry {
    /// Lists the servers that still run with the value that was set, by their index.
    pub(super) fn list_to_unset(&self) -> Vec<usize> {
        let is_set =
            |server: &Server| server.sample.as_ref().is_ok_and(|sample| self.subject.find_set(sample).is_some());
        self.servers.iter().enumerate().filter(|(_, server)| is_set(server)).map(|(index, _)| index).collect()
    }

    async fn undo(&mut self, survey: &Survey, annotator: &Annotator) {
        let Some(mut measurement) = self.subject.measurement.clone() else { return };
        for index in self.list_to_unset() {
            let Some(server) = self.servers.get_mut(index) else { continue };
            match unbound(survey, server).await {
                Ok(()) => self.changes.push(format!("removed the maxmemory of {}", server.pod)),
                Err(error) => self.failures.push(format!("{} keeps its maxmemory: {error}", server.pod)),
            }
        }
        self.keep_unfinished(&mut measurement);
        let mut annotations = Map::new();
        let was_annotated = std::mem::take(&mut measurement.annotated);
        if was_annotated {
            annotations.insert(ADOPT.to_owned(), Value::Null);
        }
        // The servers that are left stay on record, for the next run.
        let left = Some(measurement).filter(|measurement| !measurement.set.is_empty());
        annotations.insert(MEASURED.to_owned(), left.as_ref().map(Measurement::to_annotation).into());
        match annotator.annotate(&self.subject.stored, &annotations).await {
            Ok(_) => {
                let removed = annotations.iter().filter(|(_, value)| value.is_null());
                self.changes.extend(removed.map(|(name, _)| format!("removed {name}")));
                self.subject.is_adopted &= !was_annotated;
                self.subject.measurement = left;
            }
            Err(error) => self.failures.push(format!("its annotations stay: {error}")),
        }
        self.decide();
    }

    /// Keeps the records of the servers that still run with their value, or may.
    fn keep_unfinished(&mut self, measurement: &mut Measurement) {
        let mut unfinished = Vec::new();
        for set in measurement.set.drain(..) {
            let server = self.servers.iter().find(|server| server.pod == set.pod && server.container == set.container);
            // A container that has ended has lost the value.
            match server.filter(|server| !server.restarts.is_down).map(|server| &server.sample) {
                Some(Ok(sample)) if sample.run == set.run && sample.maxmemory == set.bytes => unfinished.push(set),
                Some(Err(requirement)) => {
                    self.failures.push(format!("{} may keep its maxmemory: it requires {requirement}", set.pod));
                    unfinished.push(set);
                }
                Some(Ok(_)) | None => {}
            }
        }
        measurement.set = unfinished;
    }
}

async fn unbound(survey: &Survey, server: &mut Server) -> Result<(), WriteError> {
    let writer = Writer::open(survey, server).await?;
    server.sample = Ok(writer.unbound().await?);
    Ok(())
}
