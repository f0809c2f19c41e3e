//! `adopt --apply`: annotates the workloads whose data fits their memory limit. With `--now`, it also sets maxmemory on
//! their running servers.
//!
//! Each server is recorded as pending before it is changed, and as done afterwards. So an interrupted run can be repeated or undone.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::{StreamExt as _, stream};
use jiff::Timestamp;
use serde_json::{Map, Value, json};

use super::decide::AdoptionStep;
use super::eviction::list_eviction_policies_activated_by_adoption;
use super::plan::{AdoptionPlan, WorkloadAdoptionPlan, group_by_stored_object, query_servers_and_update_decisions};
use super::resource::build_annotation_patch;
use super::rollout::MaxmemoryAfterRollout;
use super::server::QueriedServer;
use super::write::{ConfigWriteError, MaxmemoryWriter, RequiredHeadroom};
use crate::cluster::{Annotator, ClusterReader, ReadError};
use crate::live::{MAX_CONCURRENT_QUERIES, ServerSurvey};
use crate::manifests::ProgressItem;
use crate::report::format_count_with_noun;
use crate::rules::maxmemory::size;
use crate::rules::{ADOPT, MEASURED_ANNOTATION, MeasuredPeak, Measurement, SetMaxmemory};

/// The time at which adopted servers get their maxmemory: at the next rollout, or now through `CONFIG SET`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ApplyTiming {
    AtRollout,
    Now,
}

impl AdoptionPlan {
    /// Summarises, for the confirmation prompt, the changes that `adopt --apply` would make; `None` if there are none.
    pub(crate) fn summarise_pending_changes(&self, timing: ApplyTiming) -> Option<String> {
        let to_annotate: Vec<&WorkloadAdoptionPlan> =
            self.entries.iter().filter(|entry| entry.should_write_adoption_annotations()).collect();
        let first = match to_annotate.iter().filter(|entry| !entry.subject.is_adopted).count() {
            0 => format!("Record the data of {}", format_count_with_noun(to_annotate.len(), "adopted workload")),
            new => format!("Annotate {}", format_count_with_noun(new, "workload")),
        };
        let adoption = match to_annotate
            .iter()
            .map(|entry| entry.list_server_index_and_maxmemory_to_set_now(timing).len())
            .sum()
        {
            _ if to_annotate.is_empty() => None,
            0 => Some(first),
            servers => {
                Some(format!("{first} and set maxmemory on {}", format_count_with_noun(servers, "running server")))
            }
        };
        let bounded = self.entries.iter().filter(|entry| {
            !entry.should_write_adoption_annotations() && entry.has_peak_to_record(self.command.names_workload())
        });
        let bounded = bounded.count();
        let peaks = format!("the peak of {}", format_count_with_noun(bounded, "workload"));
        match adoption {
            _ if bounded == 0 => adoption,
            Some(adoption) => Some(format!("{adoption}, and record {peaks}")),
            None => Some(format!("Record {peaks}")),
        }
    }

    /// Measures the servers again, and makes the planned changes that are still valid.
    ///
    /// # Errors
    /// Fails if the Pods can't be listed. In that case nothing is changed.
    pub(crate) async fn remeasure_and_apply_planned_changes(
        &mut self,
        survey: &ServerSurvey,
        reader: &ClusterReader,
        timing: ApplyTiming,
    ) -> Result<(), ReadError> {
        let (is_named, time) = (self.command.names_workload(), Timestamp::now());
        let mut to_annotate: Vec<&mut WorkloadAdoptionPlan> = self.entries.iter_mut().collect();
        to_annotate.retain(|entry| entry.should_write_adoption_annotations() || entry.has_peak_to_record(is_named));
        let confirmed: Vec<_> = to_annotate
            .iter()
            .map(|entry| (entry.decision.step.is_adoptable_or_adopted(), entry.decision.maxmemory_by_container.clone()))
            .collect();
        query_servers_and_update_decisions(survey, &mut to_annotate).await?;
        for (entry, (fitted, targets)) in to_annotate.iter_mut().zip(confirmed) {
            if fitted != entry.decision.step.is_adoptable_or_adopted()
                || targets != entry.decision.maxmemory_by_container
            {
                entry.failures.push("it has changed since the plan was made".to_owned());
            }
        }
        let mut groups = group_by_stored_object(&mut self.entries);
        groups.retain(|group| group.iter().all(|entry| entry.failures.is_empty()));
        for group in &mut groups {
            group.retain(|entry| entry.should_write_adoption_annotations());
        }
        // Helm charts put a master and its replicas into separate workloads. The replicas' workloads are changed first.
        let (masters, replicas): (Vec<_>, Vec<_>) =
            groups.into_iter().partition(|group| group.iter().any(|entry| entry.has_master_or_unmeasured_server()));
        let annotator = &Annotator(reader.clone());
        for wave in [replicas, masters] {
            let mut changes = Vec::new();
            for mut group in wave.into_iter().filter(|group| !group.is_empty()) {
                let pending = ProgressItem::queue();
                changes.push(async move {
                    annotate_and_set_maxmemory(&mut group, survey, annotator, timing).await;
                    drop(pending);
                });
            }
            stream::iter(changes).for_each_concurrent(MAX_CONCURRENT_QUERIES, |change| change).await;
        }
        let mut bounded = group_by_stored_object(&mut self.entries);
        // The components of a resource may share a container's name, so all of them are needed.
        bounded
            .retain(|group| group.iter().all(|entry| entry.failures.is_empty() && entry.has_peak_to_record(is_named)));
        let work = stream::iter(bounded).for_each_concurrent(MAX_CONCURRENT_QUERIES, |mut group| async move {
            record_peak(&mut group, annotator, time).await;
        });
        work.await;
        Ok(())
    }
}

async fn record_peak(group: &mut [&mut WorkloadAdoptionPlan], annotator: &Annotator, time: Timestamp) {
    let Some(first) = group.first() else { return };
    let (mut bytes, mut maxmemory) = (BTreeMap::new(), BTreeMap::new());
    for entry in &*group {
        entry.add_peaks_to(&mut bytes);
        maxmemory.extend(entry.list_maxmemory_from_config_maps());
    }
    // An adoption keeps its own time, since its limits were not chosen again.
    let mut measurement = first.subject.measurement.clone().unwrap_or_else(|| Measurement::new(time));
    measurement.peak = Some(MeasuredPeak::new(time, bytes, maxmemory));
    let mut annotations = Map::new();
    annotations.insert(MEASURED_ANNOTATION.to_owned(), Value::from(measurement.to_annotation()));
    let patch = build_annotation_patch(&first.subject.stored, annotations);
    if try_patch(group, annotator, patch, "its peak was not recorded").await {
        for entry in group.iter_mut().filter(|entry| entry.changes.is_empty()) {
            entry.changes.push("recorded its peak".to_owned());
        }
    }
}

/// Adopts the workloads that share one stored object.
async fn annotate_and_set_maxmemory(
    group: &mut [&mut WorkloadAdoptionPlan],
    survey: &ServerSurvey,
    annotator: &Annotator,
    timing: ApplyTiming,
) {
    group.sort_by_key(|entry| entry.has_master_or_unmeasured_server());
    let to_set: Vec<_> = group.iter().map(|entry| entry.list_server_index_and_maxmemory_to_set_now(timing)).collect();
    let now = Timestamp::now();
    let mut measurement = Measurement::new(now);
    for entry in &*group {
        measurement.absorb(entry.build_measurement_annotation(timing, now));
    }
    let was_adopted = group.iter().any(|entry| entry.subject.is_adopted);
    if !try_write_adoption_annotations(group, annotator, &measurement).await {
        return;
    }
    let mut unchanged = Vec::new();
    for (entry, to_set) in group.iter_mut().zip(to_set) {
        entry.changes.push(if was_adopted { "recorded its data" } else { "marked as adopted" }.to_owned());
        let refusing = entry.servers.iter().filter(|server| {
            !server.accepts_config_command && entry.find_maxmemory_to_set_now(server, timing).is_some()
        });
        entry.skipped = refusing.map(|server| format!("{} refuses CONFIG", server.pod)).collect();
        unchanged.extend(entry.set_maxmemory_and_list_records_not_applied(survey, &to_set).await);
    }
    // A record stays pending if it is unknown whether its server took the value.
    if measurement.set.iter().any(|set| set.pending) {
        measurement.set.retain(|set| !unchanged.contains(set));
        let samples = || group.iter().flat_map(|entry| &entry.servers).flat_map(|server| &server.info);
        for set in &mut measurement.set {
            set.pending &= !samples().any(|sample| sample.run_id == set.run && sample.maxmemory == set.bytes);
        }
        try_write_adoption_annotations(group, annotator, &measurement).await;
    }
    if timing == ApplyTiming::Now {
        write_lasting_field(group, annotator).await;
    }
    hand_over_ignore_list(group, annotator).await;
    for entry in group {
        if timing == ApplyTiming::Now && entry.failures.is_empty() {
            entry.add_failures_for_unrestored_maxmemory();
        }
        entry.update_decision();
    }
}

/// Writes the annotations that mark the workloads as adopted and store their measurement. Returns false, and records a
/// failure, if the API server did not store them.
async fn try_write_adoption_annotations(
    group: &mut [&mut WorkloadAdoptionPlan],
    annotator: &Annotator,
    measurement: &Measurement,
) -> bool {
    let Some(first) = group.first() else { return false };
    let mut annotations = Map::new();
    annotations.insert(ADOPT.to_owned(), Value::from("true"));
    annotations.insert(MEASURED_ANNOTATION.to_owned(), Value::from(measurement.to_annotation()));
    let patch = build_annotation_patch(&first.subject.stored, annotations);
    let is_written = try_patch(group, annotator, patch, "it was not annotated").await;
    if is_written {
        for entry in group {
            entry.subject.is_adopted = true;
            entry.subject.measurement = Some(measurement.clone());
        }
    }
    is_written
}

/// Writes the maxmemory that all servers now have into the field that they read at their start, if their resource has one.
async fn write_lasting_field(group: &mut [&mut WorkloadAdoptionPlan], annotator: &Annotator) {
    let Some(first) = group.first() else { return };
    let Some(field) = first.subject.lasting_field.clone() else { return };
    let is_ready = group.iter().all(|entry| entry.failures.is_empty() && entry.decision.step.is_adoptable_or_adopted());
    let is_whole = first.subject.blocking_component.is_none();
    let lowest = group.iter().flat_map(|entry| entry.decision.maxmemory_by_container.values()).min();
    let Some(value) = lowest.map(|bytes| size::format_redis_size(*bytes)) else { return };
    if !is_ready || !is_whole || field.read_effective_value(&first.subject.stored).is_some() {
        return;
    }
    let mut patch = json!({});
    field.try_set_value(&mut patch, &Value::from(value.as_str()));
    if try_patch(group, annotator, patch, &format!("{} was not changed", field.display_path())).await {
        for entry in group {
            entry.subject.rollout.outlook = MaxmemoryAfterRollout::AlreadyConfigured;
            entry.changes.push(format!("wrote maxmemory {value} into {}", field.display_path()));
        }
    }
}

/// Leaves the ignore list to its deployer, whose server-side apply would otherwise conflict. The webhook then puts the
/// added names back at each deploy. Without a webhook, the conflict is all that prevents a restart, so it stays.
async fn hand_over_ignore_list(group: &mut [&mut WorkloadAdoptionPlan], annotator: &Annotator) {
    let Some(first) = group.first() else { return };
    let (Some(list), true) = (first.subject.ignore_list.clone(), first.subject.is_enforced) else { return };
    let result = annotator.disown_spec(&first.subject.stored).await.map(|stored| stored.map(Arc::new));
    for entry in group {
        match &result {
            Ok(Some(stored)) => entry.subject.stored = Arc::clone(stored),
            Ok(None) => {}
            Err(error) => entry.failures.push(format!("a server-side apply may conflict in {list}: {error}")),
        }
    }
}

/// Patches the object that the workloads share. Returns false, and records `failure`, if that was not stored.
pub(super) async fn try_patch(
    group: &mut [&mut WorkloadAdoptionPlan],
    annotator: &Annotator,
    patch: Value,
    failure: &str,
) -> bool {
    let Some(first) = group.first() else { return false };
    let result = annotator.patch_unless_changed_since_read(&first.subject.stored, patch).await.map(Arc::new);
    for entry in group {
        match &result {
            Ok(stored) => entry.subject.stored = Arc::clone(stored),
            Err(error) => entry.failures.push(format!("{failure}: {error}")),
        }
    }
    result.is_ok()
}

impl WorkloadAdoptionPlan {
    /// Returns true if `--apply` should annotate this workload. An adopted workload that has outgrown its memory limit
    /// gets only the new measurement, which makes the webhook withhold the maxmemory.
    pub(super) fn should_write_adoption_annotations(&self) -> bool {
        let is_outgrown = matches!(self.decision.step, AdoptionStep::RaiseLimit | AdoptionStep::NeedsLimit)
            && self.subject.is_adopted
            && self.subject.obstacle.is_none()
            && self.subject.rollout.outlook != MaxmemoryAfterRollout::AlreadyConfigured
            && self.servers.iter().all(|server| server.info.is_ok());
        // A rollout has withheld the limit, and the data is above the maxmemory that it wrote. The new limit holds it.
        let needs_new_limit = self.decision.is_full && self.subject.is_adopted && !self.subject.first_limits.is_empty();
        self.decision.step.is_adoptable_or_adopted()
            || is_outgrown
            || needs_new_limit
            || !self.decision.restored_run_ids.is_empty()
    }

    /// Lists the servers that need a `CONFIG SET`, as pairs of index and new maxmemory in bytes. Replicas come first.
    pub(super) fn list_server_index_and_maxmemory_to_set_now(&self, timing: ApplyTiming) -> Vec<(usize, u64)> {
        let mut servers = Vec::new();
        for (index, server) in self.servers.iter().enumerate().filter(|(_, server)| server.accepts_config_command) {
            servers.extend(
                self.find_maxmemory_to_set_now(server, timing).map(|bytes| (!is_replica(server), index, bytes)),
            );
        }
        servers.sort_unstable();
        servers.into_iter().map(|(_, index, bytes)| (index, bytes)).collect()
    }

    /// Builds the measurement that is stored in the workload's annotation before any server is changed.
    pub(super) fn build_measurement_annotation(&self, timing: ApplyTiming, now: Timestamp) -> Measurement {
        let subject = &self.subject;
        let mut measurement = Measurement::new(now);
        measurement.limits.clone_from(&subject.first_limits);
        measurement.annotated = !subject.is_adopted || subject.measurement.as_ref().is_some_and(|old| old.annotated);
        for server in &self.servers {
            let Ok(sample) = &server.info else { continue };
            // A full server uses slightly more than its maxmemory. Recording that excess would make the next rollout
            // withhold the maxmemory. Any more was loaded, and has to fit the limit.
            let is_just_full = sample.used_bytes.saturating_sub(sample.maxmemory) <= sample.maxmemory / 10;
            let data = if is_just_full { sample.used_bytes.min(sample.maxmemory) } else { sample.used_bytes };
            let largest = measurement.data.entry(server.container.clone()).or_default();
            *largest = data.max(*largest);
            let done = subject.find_record_that_adopt_set_current_maxmemory(server);
            measurement.set.extend(done.map(|set| SetMaxmemory { pending: false, ..set.clone() }));
        }
        for (index, bytes) in self.list_server_index_and_maxmemory_to_set_now(timing) {
            measurement.set.extend(self.servers.get(index).and_then(|server| build_pending_record(server, bytes)));
        }
        if subject.allows_eviction && self.may_adopt_or_lacks_only_allow_eviction() {
            measurement.evicts = list_eviction_policies_activated_by_adoption(subject, &self.servers);
        }
        if let Some(old) = &subject.measurement {
            for (container, limit) in &old.limits {
                measurement.limits.entry(container.clone()).or_insert(*limit);
            }
            measurement.evicts.extend(old.evicts.iter().cloned());
            for container in subject.workload.servers() {
                measurement
                    .earlier
                    .extend(old.highest_maxmemory_set(&container.name).map(|bytes| (container.name.clone(), bytes)));
            }
            // Another component may be down now, and its new Pods still need their value.
            if subject.blocking_component.is_some() {
                measurement.absorb(old.clone());
            }
        }
        measurement
    }

    pub(super) fn print_done_or_failed(&self, print_progress: &dyn Fn(&str)) {
        let outcome = if self.failures.is_empty() { "done" } else { "failed" };
        print_progress(&format!("{}: {outcome}", self.subject.workload_ref()));
    }

    /// Records a failure for each server that has lost its maxmemory and can't get it back under this plan.
    fn add_failures_for_unrestored_maxmemory(&mut self) {
        for server in &self.servers {
            if let Some(bytes) = self.subject.find_maxmemory_lost_in_restart(server)
                && !self.does_decision_allow_setting_maxmemory_on(server)
            {
                self.failures.push(format!(
                    "{} did not get its maxmemory {} back",
                    server.pod,
                    size::format_redis_size(bytes)
                ));
            }
        }
    }

    /// Sends `CONFIG SET maxmemory` to the listed servers in order. Returns the record of each planned value that was
    /// certainly not set.
    async fn set_maxmemory_and_list_records_not_applied(
        &mut self,
        survey: &ServerSurvey,
        bytes_by_server_index: &[(usize, u64)],
    ) -> Vec<SetMaxmemory> {
        let (mut unchanged, mut is_stopped) = (Vec::new(), false);
        let headroom = if self.decision.step.is_adoptable_or_adopted() {
            RequiredHeadroom::ForGrowth
        } else {
            RequiredHeadroom::OnlyCurrentData
        };
        for &(index, bytes) in bytes_by_server_index {
            let Some(server) = self.servers.get_mut(index) else { continue };
            let planned = build_pending_record(server, bytes);
            if is_stopped {
                unchanged.extend(planned);
                continue;
            }
            match set_maxmemory_if_server_unchanged_and_data_fits(survey, server, bytes, headroom).await {
                Ok(()) => {
                    self.changes.push(format!("set maxmemory {} on {}", size::format_redis_size(bytes), server.pod));
                }
                Err(error) => {
                    self.failures.push(format!("{} was skipped: {error}", server.pod));
                    if !error.may_have_changed_maxmemory() {
                        unchanged.extend(planned);
                    }
                    // Any error other than a refused `CONFIG` suggests that the other servers' measurements are stale
                    // too, so the remaining servers are skipped.
                    is_stopped = !error.is_config_command_refused();
                }
            }
        }
        unchanged
    }

    fn find_maxmemory_to_set_now(&self, server: &QueriedServer, timing: ApplyTiming) -> Option<u64> {
        let current = server.info.as_ref().ok()?.maxmemory;
        self.planned_maxmemory(server).filter(|bytes| {
            timing == ApplyTiming::Now && self.does_decision_allow_setting_maxmemory_on(server) && *bytes != current
        })
    }

    fn has_master_or_unmeasured_server(&self) -> bool {
        !self.servers.iter().all(is_replica)
    }
}

async fn set_maxmemory_if_server_unchanged_and_data_fits(
    survey: &ServerSurvey,
    server: &mut QueriedServer,
    maxmemory: u64,
    headroom: RequiredHeadroom,
) -> Result<(), ConfigWriteError> {
    let mut writer = MaxmemoryWriter::connect_if_server_unchanged(survey, server).await?;
    server.info = Ok(writer.info.clone());
    writer.set_maxmemory_if_data_fits(maxmemory, headroom).await?;
    server.info = Ok(writer.info);
    Ok(())
}

pub(super) fn build_maxmemory_record(server: &QueriedServer, maxmemory: u64) -> Option<SetMaxmemory> {
    let run = server.info.as_ref().ok()?.run_id.clone();
    Some(SetMaxmemory {
        pod: server.pod.clone(),
        container: server.container.clone(),
        run,
        bytes: maxmemory,
        pending: false,
        rewrites: None,
    })
}

fn build_pending_record(server: &QueriedServer, maxmemory: u64) -> Option<SetMaxmemory> {
    Some(SetMaxmemory { pending: true, ..build_maxmemory_record(server, maxmemory)? })
}

fn is_replica(server: &QueriedServer) -> bool {
    server.info.as_ref().is_ok_and(|sample| sample.is_replica)
}
