//! `adopt --undo`: removes the annotations and the maxmemory values that `--apply` wrote, and nothing else.
//!
//! At a failover, Sentinel makes each server save its runtime settings to its configuration file. `--undo` runs `CONFIG
//! REWRITE` only on a server whose file may have been rewritten like that.

use std::sync::Arc;

use futures_util::{StreamExt as _, stream};
use jiff::Timestamp;
use serde_json::{Map, Value, json};

use super::apply::{build_maxmemory_record, try_patch};
use super::plan::{AdoptionPlan, WorkloadAdoptionPlan, group_by_stored_object};
use super::resource::build_annotation_patch;
use super::rollout::MaxmemoryAfterRollout;
use super::server::QueriedServer;
use super::subject::AdoptionCandidate;
use super::write::{ConfigWriteError, MaxmemoryWriter};
use crate::cluster::{Annotator, ClusterReader, ReadError};
use crate::live::{MAX_CONCURRENT_QUERIES, ServerSurvey};
use crate::report::format_count_with_noun;
use crate::rules::maxmemory::size;
use crate::rules::{ADOPT, MEASURED_ANNOTATION, Measurement, SetMaxmemory};
use crate::workload::Topology;

/// A failed undo on one server, which keeps its maxmemory or may get it back at a restart.
#[derive(Debug)]
pub(super) struct IncompleteUndo {
    pub(super) reason: String,
    /// The records of the server's maxmemory, which stay in the annotation so that the next `--undo` can retry.
    records: Vec<SetMaxmemory>,
}

impl AdoptionPlan {
    /// Turns this into a plan for `--undo`, which contains only the workloads that `--apply` has changed.
    pub(crate) async fn into_undo_plan(mut self, reader: &ClusterReader) -> Self {
        self.entries.retain(|entry| entry.subject.measurement.is_some() || entry.subject.has_only_peak);
        let annotator = Annotator(reader.clone());
        for group in group_by_stored_object(&mut self.entries) {
            let Some(first) = group.first() else { continue };
            let written = find_written_maxmemory(&first.subject, &annotator).await;
            for entry in group {
                match &written {
                    Ok(bytes) => entry.subject.written_maxmemory = *bytes,
                    Err(error) => entry.failures.push(format!("its maxmemory may stay in the resource: {error}")),
                }
            }
        }
        Self { is_undo: true, ..self }
    }

    /// Summarises the changes that [`AdoptionPlan::undo_adoptions`] would make; `None` if there are none.
    pub(crate) fn summarise_pending_undo(&self) -> Option<String> {
        let workloads = format_count_with_noun(self.entries.len(), "workload");
        let mut samples = self.entries.iter().flat_map(|entry| &entry.servers).flat_map(|server| &server.info);
        let files = if samples.any(|sample| sample.has_config_file) {
            ", with CONFIG REWRITE where a server has stored it"
        } else {
            ""
        };
        match self.entries.iter().map(|entry| entry.list_server_indices_with_maxmemory_set_by_adopt().len()).sum() {
            _ if self.entries.is_empty() => None,
            0 => Some(format!("Remove the annotations of {workloads}{files}")),
            servers => Some(format!(
                "Remove the annotations of {workloads} and the maxmemory of {}{files}",
                format_count_with_noun(servers, "running server")
            )),
        }
    }

    /// Undoes the adoption of each workload. `print_progress` is called with one line for each workload.
    pub(crate) async fn undo_adoptions(
        &mut self,
        survey: &ServerSurvey,
        reader: &ClusterReader,
        print_progress: &dyn Fn(&str),
    ) {
        let annotator = &Annotator(reader.clone());
        let groups = stream::iter(group_by_stored_object(&mut self.entries));
        let work = groups.for_each_concurrent(MAX_CONCURRENT_QUERIES, |mut group| async move {
            undo_adoption(&mut group, survey, annotator).await;
            for entry in group {
                entry.update_decision();
                entry.print_done_or_failed(print_progress);
            }
        });
        work.await;
    }
}

/// Undoes the adoption of the workloads that share one stored object.
async fn undo_adoption(group: &mut [&mut WorkloadAdoptionPlan], survey: &ServerSurvey, annotator: &Annotator) {
    if group.iter().any(|entry| !entry.failures.is_empty()) || !try_remove_written_maxmemory(group, annotator).await {
        return;
    }
    let Some(stored) = group.first().map(|entry| Arc::clone(&entry.subject.stored)) else { return };
    let mut measurement =
        Measurement::read_from_annotation(&stored).unwrap_or_else(|| Measurement::new(Timestamp::now()));
    measurement.peak = None;
    measurement.set.clear();
    measurement.earlier.clear();
    measurement.evicts.clear();
    measurement.limits.clear();
    for entry in &mut *group {
        for index in 0..entry.servers.len() {
            if let Err(IncompleteUndo { reason, records }) =
                entry.remove_maxmemory_from_server_and_config_file(survey, index).await
            {
                entry.failures.push(reason);
                measurement.set.extend(records);
            }
        }
    }
    let mut annotations = Map::new();
    let was_annotated = std::mem::take(&mut measurement.annotated);
    if was_annotated {
        annotations.insert(ADOPT.to_owned(), Value::Null);
    }
    // Servers whose undo failed stay in the annotation, so that the next run can retry them.
    let remaining = Some(measurement).filter(|measurement| !measurement.set.is_empty());
    annotations.insert(MEASURED_ANNOTATION.to_owned(), remaining.as_ref().map(Measurement::to_annotation).into());
    let patch = build_annotation_patch(&stored, annotations.clone());
    if try_patch(group, annotator, patch, "its annotations stay").await {
        for entry in group {
            let removed = annotations.iter().filter(|(_, value)| value.is_null());
            entry.changes.extend(removed.map(|(name, _)| format!("removed {name}")));
            entry.subject.is_adopted &= !was_annotated;
            entry.subject.measurement.clone_from(&remaining);
        }
    }
}

/// Tells the maxmemory that `--now` wrote into a resource from the owner's, by the field's manager.
async fn find_written_maxmemory(subject: &AdoptionCandidate, annotator: &Annotator) -> Result<Option<u64>, ReadError> {
    let Some(field) = &subject.lasting_field else { return Ok(None) };
    let Some(Value::String(value)) = field.read_effective_value(&subject.stored) else { return Ok(None) };
    let path = format!("{}.{}", field.display_path(), size::MAXMEMORY);
    Ok(if annotator.is_only_owner(&subject.stored, &path).await? { size::parse_redis_size(&value) } else { None })
}

/// Removes the maxmemory that `--now` wrote into a resource, before its operator can send it again. Returns false if it stays.
async fn try_remove_written_maxmemory(group: &mut [&mut WorkloadAdoptionPlan], annotator: &Annotator) -> bool {
    let Some(subject) = group.first().map(|entry| &entry.subject) else { return true };
    let Some((field, bytes)) = subject.lasting_field.clone().zip(subject.written_maxmemory) else { return true };
    let mut patch = json!({});
    field.try_set_value(&mut patch, &Value::Null);
    if !try_patch(group, annotator, patch, &format!("its maxmemory stays in {}", field.display_path())).await {
        return false;
    }
    for entry in group {
        entry.changes.push(format!("removed the maxmemory from {}", field.display_path()));
        entry.subject.rollout.outlook = MaxmemoryAfterRollout::Lost("its maxmemory was removed".to_owned());
        // A server that has started since then took the value from the resource, and is on no record.
        if let Some(measurement) = &mut entry.subject.measurement {
            measurement.set.extend(entry.servers.iter().filter_map(|server| build_maxmemory_record(server, bytes)));
        }
    }
    true
}

impl WorkloadAdoptionPlan {
    /// Lists the indices of the servers that still run with the maxmemory that `adopt` set.
    pub(super) fn list_server_indices_with_maxmemory_set_by_adopt(&self) -> Vec<usize> {
        let is_set = |server: &QueriedServer| match self.subject.written_maxmemory {
            Some(bytes) => server.info.as_ref().is_ok_and(|sample| sample.maxmemory == bytes),
            None => !self.subject.has_maxmemory_in_resource() && self.subject.has_adopted_maxmemory(server),
        };
        self.servers.iter().enumerate().filter(|(_, server)| is_set(server)).map(|(index, _)| index).collect()
    }

    async fn remove_maxmemory_from_server_and_config_file(
        &mut self,
        survey: &ServerSurvey,
        server_index: usize,
    ) -> Result<(), IncompleteUndo> {
        let Some(server) = self.servers.get_mut(server_index) else { return Ok(()) };
        let Some(record) = find_maxmemory_record_to_undo(&self.subject, server)? else { return Ok(()) };
        let pod = server.pod.clone();
        let is_replacement = self.subject.find_maxmemory_of_replacement_pod(server).is_some();
        let to_unfinished = |error: ConfigWriteError| IncompleteUndo {
            reason: format!("{pod} keeps its maxmemory: {error}"),
            records: vec![record.clone()],
        };
        let mut writer = MaxmemoryWriter::connect_if_server_unchanged(survey, server).await.map_err(to_unfinished)?;
        if writer.info.maxmemory > 0 {
            writer.remove_maxmemory().await.map_err(to_unfinished)?;
            server.info = Ok(writer.info.clone());
            let caveat = if is_replacement {
                ", but a restart of its container brings it back until the Pod is replaced"
            } else {
                ""
            };
            self.changes.push(format!("removed the maxmemory of {pod}{caveat}"));
        }
        if writer.info.has_config_file && rewrite_config_file_if_it_may_have_maxmemory(&mut writer, record).await? {
            self.changes.push(format!("ran CONFIG REWRITE on {pod}"));
        }
        Ok(())
    }
}

/// Finds the record of a maxmemory that `adopt` set, and that the server still runs with or may have in its
/// configuration file. Returns `None` if there is nothing to undo, and an error if that can't be determined.
pub(super) fn find_maxmemory_record_to_undo(
    subject: &AdoptionCandidate,
    server: &QueriedServer,
) -> Result<Option<SetMaxmemory>, IncompleteUndo> {
    if subject.has_maxmemory_in_resource() {
        return Ok(None);
    }
    let mut records: Vec<SetMaxmemory> = subject.list_records_of_maxmemory_set_by_adopt(server).cloned().collect();
    let from_webhook = subject.find_maxmemory_of_replacement_pod(server);
    if records.is_empty() {
        records.extend(from_webhook.clone());
    }
    // A stopped container has lost its runtime maxmemory, unless a Sentinel failover saved it to the configuration
    // file.
    if records.is_empty() || (server.restarts.is_down && subject.workload.topology == Topology::Standalone) {
        return Ok(None);
    }
    let pod = &server.pod;
    let sample = match &server.info {
        Ok(sample) => sample,
        Err(requirement) => {
            return Err(IncompleteUndo {
                reason: format!("{pod} may keep its maxmemory: it requires {requirement}"),
                records,
            });
        }
    };
    if let Some(record) = subject.find_record_that_adopt_set_current_maxmemory(server).cloned().or(from_webhook) {
        return Ok(Some(record));
    }
    if !sample.has_config_file {
        return Ok(None);
    }
    if sample.maxmemory == 0 {
        // An earlier undo may have reset the runtime value, and then failed to rewrite the configuration file.
        return Ok(records.into_iter().find(|record| record.run == sample.run_id));
    }
    if subject.rollout.outlook == MaxmemoryAfterRollout::AlreadyConfigured
        || records.iter().all(|record| record.bytes != sample.maxmemory)
    {
        return Ok(None);
    }
    let reason = format!(
        "{pod} has maxmemory {} after a restart, and its configuration can't be read. If the value is yours, remove the \
         annotation {MEASURED_ANNOTATION}; otherwise run CONFIG SET maxmemory 0 and CONFIG REWRITE",
        size::format_redis_size(sample.maxmemory)
    );
    Err(IncompleteUndo { reason, records })
}

/// Runs `CONFIG REWRITE` if the removed maxmemory may still be in the server's configuration file. Returns true if the
/// file was rewritten.
async fn rewrite_config_file_if_it_may_have_maxmemory(
    writer: &mut MaxmemoryWriter,
    record: SetMaxmemory,
) -> Result<bool, IncompleteUndo> {
    let has_come_back = record.run != writer.info.run_id;
    let run = writer.info.run_id.clone();
    let to_unfinished = |error: ConfigWriteError, count: u64| IncompleteUndo {
        reason: format!(
            "{} may get maxmemory {} back from its configuration file at a restart: {error}. Run CONFIG REWRITE on it, then undo again",
            record.pod,
            size::format_redis_size(record.bytes)
        ),
        records: vec![SetMaxmemory { run: run.clone(), rewrites: Some(count), ..record.clone() }],
    };
    // If the server's count of `CONFIG REWRITE` calls can't be read, `u64::MAX` is recorded. The next `--undo` then
    // can't mistake a higher count for proof that the user has rewritten the file.
    let rewrites = writer.query_config_rewrites().await.map_err(|error| to_unfinished(error, u64::MAX))?;
    let is_stored = match record.rewrites {
        _ if has_come_back => true,
        Some(at_last_undo) => rewrites.count <= at_last_undo,
        None => rewrites.count > 0 || rewrites.is_likely,
    };
    if !is_stored {
        return Ok(false);
    }
    match writer.send_config_rewrite().await {
        Ok(()) => Ok(true),
        // If the file is read-only, a Sentinel failover can't have saved the maxmemory to it either.
        Err(ConfigWriteError::ReadOnlyFile) if rewrites.count == 0 => Ok(false),
        Err(error) => Err(to_unfinished(error, rewrites.count)),
    }
}
