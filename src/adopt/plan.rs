//! The adoption plan: queries the servers of all workloads concurrently, and chooses the next step for each workload.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, stream};
use jiff::Timestamp;

use super::decide::{AdoptionDecision, AdoptionStep, decide_next_step};
use super::first_limit::choose_first_limits;
use super::masters::MasterMemory;
use super::rollout::{MaxmemoryAfterRollout, RolloutPrediction};
use super::server::QueriedServer;
use super::subject::AdoptionCandidate;
use crate::cluster::{ClusterReader, ReadError};
use crate::command::{Printer, Scope};
use crate::engine::OwnerRelation;
use crate::kubernetes::ObjectRef;
use crate::live::{MAX_CONCURRENT_QUERIES, ServerSurvey, StuckPod, WorkloadQuery};
use crate::manifests::{ManifestWorkload, ProgressItem, map_in_parallel};
use crate::next::{Bound, ServerCount, TemplateOwner};
use crate::policy::Policies;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Measurement, advise_annotation};
use crate::workload::{Container, Role};

/// The plan of one `adopt` run: each workload with Redis servers, its next step, and the changes made so far.
pub(crate) struct AdoptionPlan {
    pub(super) time: Timestamp,
    pub(super) entries: Vec<WorkloadAdoptionPlan>,
    /// True if the command is `adopt --undo`, whose output shows no next steps.
    pub(super) is_undo: bool,
    /// True once the plan was shown before a question, so that the result does not repeat it.
    pub(super) was_shown: bool,
    pub(super) command: AdoptCommand,
}

/// The command-line options that affect an adoption plan.
pub(crate) struct PlanOptions {
    /// True if `--allow-eviction` was given, so that setting a maxmemory may activate an eviction policy.
    pub(crate) allows_eviction: bool,
    /// The bytes of `--memory`.
    pub(crate) memory: Option<u64>,
    /// The namespaces in which a webhook is known to enforce.
    pub(crate) enforced: BTreeSet<String>,
    pub(crate) command: AdoptCommand,
}

/// The command line of this run, without the flags that write or that give consent.
pub(crate) struct AdoptCommand {
    pub(crate) scope: Scope,
    pub(crate) printer: Printer,
}

impl AdoptCommand {
    pub(super) fn names_workload(&self) -> bool {
        self.scope.target.is_some()
    }
}

/// The part of an adoption plan that concerns one workload.
pub(super) struct WorkloadAdoptionPlan {
    pub(super) subject: AdoptionCandidate,
    pub(super) query: WorkloadQuery,
    pub(super) servers: Vec<QueriedServer>,
    pub(super) stuck_pod: Option<StuckPod>,
    pub(super) decision: AdoptionDecision,
    /// A message for each change that this run has made.
    pub(super) changes: Vec<String>,
    /// A message for each server that this run has skipped as planned, because the server refuses `CONFIG`.
    pub(super) skipped: Vec<String>,
    /// A message for each change that this run could not make.
    pub(super) failures: Vec<String>,
}

impl AdoptionPlan {
    /// Queries the servers of these workloads, and chooses the next step for each workload. It changes nothing.
    ///
    /// # Errors
    /// Fails if the Pods can't be listed.
    pub(crate) async fn query_servers_and_plan(
        survey: &ServerSurvey,
        reader: &ClusterReader,
        policies: &Policies,
        mut workloads: Vec<ManifestWorkload<'_>>,
        options: PlanOptions,
    ) -> Result<Self, ReadError> {
        workloads.retain(may_run_redis_server_to_adopt);
        let subjects = map_in_parallel(&workloads, |manifest| {
            AdoptionCandidate::from_manifest(policies, manifest, options.enforced.contains(&manifest.name().namespace))
        });
        let mut entries = Vec::with_capacity(workloads.len());
        for (manifest, subject) in workloads.iter().zip(subjects) {
            let query = WorkloadQuery::without_diagnosis(&manifest.workload, manifest.object(), manifest.inventory());
            let query = query
                .with_owning_operator_resource(manifest.name(), manifest.is_plain_or_first_component())
                .without_sentinels_and_reading_only_directives(&[MAXMEMORY, "save", "dir"]);
            entries.push(WorkloadAdoptionPlan::new(
                AdoptionCandidate { given_memory: options.memory, allows_eviction: options.allows_eviction, ..subject },
                query,
            ));
        }
        query_servers_and_update_decisions(survey, &mut entries.iter_mut().collect::<Vec<_>>()).await?;
        for (entry, manifest) in entries.iter_mut().zip(&mut workloads) {
            entry.forecast_steps(policies, manifest);
        }
        let enforced = &options.enforced;
        // A replica's first limit follows its master's, which the first round chooses.
        for is_first_round in [true, false] {
            let work = stream::iter(entries.iter_mut().zip(&workloads));
            work.for_each_concurrent(MAX_CONCURRENT_QUERIES, |(entry, manifest)| async move {
                let limits = choose_first_limits(&entry.subject, &entry.servers);
                if is_first_round || limits != entry.subject.first_limits {
                    entry.subject.first_limits = limits;
                    entry.update_decision();
                    entry.subject.rollout = if entry.subject.resource.is_some() {
                        RolloutPrediction::for_operator(&manifest.workload, entry.subject.keeps_adoption_in_new_pods())
                    } else {
                        RolloutPrediction::predict_with_dry_run(
                            reader,
                            policies,
                            manifest,
                            &entry.build_trial_measurement(),
                            enforced.contains(&manifest.name().namespace),
                        )
                        .await
                    };
                    entry.update_decision();
                }
            })
            .await;
            link_replicas_to_masters_and_update_decisions(&mut entries);
        }
        hold_back_incomplete_resources(&mut entries);
        Ok(Self { time: Timestamp::now(), entries, is_undo: false, was_shown: false, command: options.command })
    }

    pub(crate) fn count_servers(&self) -> ServerCount {
        self.entries.iter().map(WorkloadAdoptionPlan::count_servers).sum()
    }

    pub(crate) fn has_failures(&self) -> bool {
        self.entries.iter().any(|entry| !entry.failures.is_empty())
    }

    /// Lists the workloads by their next step, and then by name.
    pub(super) fn list_workloads_sorted_by_step(&self) -> Vec<&WorkloadAdoptionPlan> {
        let mut entries: Vec<&WorkloadAdoptionPlan> = self.entries.iter().collect();
        entries.sort_by_key(|entry| {
            (entry.decision.step, &entry.subject.workload_ref().namespace, &entry.subject.workload_ref().name)
        });
        entries
    }
}

/// Queries the servers of these workloads, and updates the decision for each workload.
pub(super) async fn query_servers_and_update_decisions(
    survey: &ServerSurvey,
    entries: &mut [&mut WorkloadAdoptionPlan],
) -> Result<(), ReadError> {
    let queries: Vec<WorkloadQuery> = entries.iter().map(|entry| entry.query.clone()).collect();
    for (entry, pod_servers) in
        entries.iter_mut().zip(survey.query_servers_in_running_pods(&queries, ProgressItem::queue).await?)
    {
        entry.stuck_pod = pod_servers.stuck_pod;
        entry.servers = pod_servers.running.into_iter().filter_map(QueriedServer::from_query_unless_sentinel).collect();
        entry.update_decision();
    }
    Ok(())
}

/// Records in each workload the running masters of its replicas, and then updates the workload's decision.
pub(super) fn link_replicas_to_masters_and_update_decisions(entries: &mut [WorkloadAdoptionPlan]) {
    flag_unseen_replicas(entries);
    let mut masters = BTreeMap::new();
    for entry in &*entries {
        for server in &entry.servers {
            let Ok(sample) = &server.info else { continue };
            if sample.is_replica || sample.replication_id.is_empty() {
                continue;
            }
            masters.insert(sample.replication_id.clone(), entry.memory_as_master(server, sample.maxmemory));
        }
    }
    for entry in entries {
        for sample in entry.servers.iter().flat_map(|server| &server.info) {
            if let Some(master) = masters.get(&sample.replication_id) {
                entry.subject.masters.running.insert(sample.replication_id.clone(), master.clone());
            }
        }
        entry.update_decision();
    }
}

/// Groups the workloads by the object that stores their adoption. A plain workload is alone in its group.
pub(super) fn group_by_stored_object(entries: &mut [WorkloadAdoptionPlan]) -> Vec<Vec<&mut WorkloadAdoptionPlan>> {
    let mut groups: BTreeMap<ObjectRef, Vec<&mut WorkloadAdoptionPlan>> = BTreeMap::new();
    for entry in entries {
        groups.entry(ObjectRef::of(&entry.subject.stored)).or_default().push(entry);
    }
    groups.into_values().collect()
}

/// Holds back the components of each resource that also has one which can't be adopted yet.
fn hold_back_incomplete_resources(entries: &mut [WorkloadAdoptionPlan]) {
    for group in group_by_stored_object(entries).into_iter().filter(|group| group.len() > 1) {
        let blocking = group.iter().find(|entry| {
            let step = entry.decision.step;
            !step.is_adoptable_or_adopted() && step != AdoptionStep::HasUserSetMaxmemory
        });
        let Some(name) = blocking.map(|entry| entry.subject.workload_ref().name.clone()) else { continue };
        for entry in group {
            entry.subject.blocking_component = Some(name.clone());
            entry.update_decision();
        }
    }
}

fn flag_unseen_replicas(entries: &mut [WorkloadAdoptionPlan]) {
    let mut seen: BTreeMap<String, u64> = BTreeMap::new();
    for sample in entries.iter().flat_map(|entry| &entry.servers).flat_map(|server| &server.info) {
        *seen.entry(sample.replication_id.clone()).or_default() += u64::from(sample.is_replica);
    }
    for entry in entries {
        let mut samples = entry.servers.iter().flat_map(|server| &server.info);
        entry.subject.has_unseen_replicas =
            samples.any(|sample| seen.get(&sample.replication_id) < Some(&sample.connected_replicas));
    }
}

/// Returns true if the workload may run a Redis server that `adopt` should consider. It is false for Sentinels, for a
/// Pod whose owning workload is listed too, for a custom resource that its operator refuses, and for a role without Pods.
fn may_run_redis_server_to_adopt(manifest: &ManifestWorkload) -> bool {
    let mut containers = manifest.workload.containers.iter();
    manifest.owner_relation != OwnerRelation::ShrunkPod
        && manifest.is_accepted_by_operator()
        && (manifest.is_plain_or_first_component() || manifest.workload.replicas.value() != Some(&0))
        && containers.any(|container| matches!(container.role, Role::Server | Role::Unknown))
}

impl WorkloadAdoptionPlan {
    pub(super) fn new(subject: AdoptionCandidate, query: WorkloadQuery) -> Self {
        let decision = decide_next_step(&subject, &[]);
        let (changes, skipped, failures) = Default::default();
        Self { subject, query, servers: Vec::new(), stuck_pod: None, decision, changes, skipped, failures }
    }

    /// Lends the servers' answers to `manifest` for the forecast.
    pub(super) fn forecast_steps(&mut self, policies: &Policies, manifest: &mut ManifestWorkload) {
        manifest.workload.live = self.servers.iter().map(|server| server.live.clone()).collect();
        self.subject.forecast_steps(policies, manifest);
        manifest.workload.live.clear();
    }

    pub(super) fn update_decision(&mut self) {
        self.decision = decide_next_step(&self.subject, &self.servers);
    }

    /// Returns the record with which a rollout is tried. Over an unread configuration, the webhook writes only a value that
    /// `--now` has set.
    fn build_trial_measurement(&self) -> Measurement {
        let mut measurement = Measurement::new(Timestamp::now());
        measurement.limits.clone_from(&self.subject.first_limits);
        for server in self.servers.iter().filter(|server| server.accepts_config_command) {
            let container = self.subject.find_server_container(&server.container);
            if container.is_some_and(Container::has_place_beside_unread_maxmemory) {
                measurement
                    .earlier
                    .extend(self.planned_maxmemory(server).map(|bytes| (server.container.clone(), bytes)));
            }
        }
        measurement
    }

    /// Returns the memory that a master has once its next step is taken.
    fn memory_as_master(&self, server: &QueriedServer, running_maxmemory: u64) -> MasterMemory {
        let subject = &self.subject;
        let has_or_gets_maxmemory = running_maxmemory > 0 || self.does_decision_allow_setting_maxmemory_on(server);
        let mut maxmemory = self.planned_maxmemory(server).unwrap_or(0);
        let mut limit = subject.lower_of_running_and_template_memory_limit(server);
        match self.decision.needed_limit {
            // Replicas in the same workload are resized with it.
            Some(raised) if limit.is_some() && self.servers.len() == 1 => {
                limit = Some(raised);
                maxmemory = subject.derivation.maxmemory(raised).unwrap_or(0);
            }
            _ if has_or_gets_maxmemory => limit = subject.present_or_first_limit(server),
            _ => {}
        }
        let maxmemory = Some(maxmemory.max(running_maxmemory)).filter(|bytes| *bytes > 0);
        MasterMemory { name: server.pod.clone(), maxmemory, limit, has_or_gets_maxmemory }
    }

    /// Returns the maxmemory that a server would get; `None` if the server keeps its own value, or none can be derived.
    pub(super) fn planned_maxmemory(&self, server: &QueriedServer) -> Option<u64> {
        if !self.subject.may_set_maxmemory(server) {
            return None;
        }
        self.decision.maxmemory_by_container.get(&server.container).copied()
    }

    /// Returns true if the decision allows setting the planned maxmemory on this server.
    pub(super) fn does_decision_allow_setting_maxmemory_on(&self, server: &QueriedServer) -> bool {
        self.decision.step.is_adoptable_or_adopted()
            || server.info.as_ref().is_ok_and(|sample| self.decision.restored_run_ids.contains(&sample.run_id))
    }

    /// Returns true if the workload is adopted, can be adopted, gets a lost maxmemory back, or lacks only
    /// `--allow-eviction`. The output then shows the adoption's effects.
    pub(super) fn may_adopt_or_lacks_only_allow_eviction(&self) -> bool {
        self.decision.step.is_adoptable_or_adopted()
            || self.decision.step == AdoptionStep::NeedsAllowEvictionFlag
            || !self.decision.restored_run_ids.is_empty()
    }

    /// Returns the bytes that the next rollout adds to the memory requests, summed over the workload's Pods.
    pub(super) fn memory_request_added_at_rollout_for_all_pods(&self) -> u64 {
        self.subject.rollout.added_request.saturating_mul(self.subject.expected_pod_count())
    }

    /// Lists the maxmemory edits that the user should make in the manifest or Helm values. The list is empty unless a
    /// GitOps tool manages the workload, or no webhook would write the maxmemory.
    pub(super) fn list_maxmemory_edits_user_must_make_in_manifest(&self) -> Vec<String> {
        let is_wanted = match self.subject.rollout.outlook {
            MaxmemoryAfterRollout::AlreadyConfigured => false,
            MaxmemoryAfterRollout::Lost(_) => true,
            MaxmemoryAfterRollout::AddedByWebhook | MaxmemoryAfterRollout::Unknown(_) => {
                matches!(self.subject.situation.owner, Some(TemplateOwner::GitOps(_) | TemplateOwner::Terraform))
            }
        };
        if !is_wanted || !self.decision.step.is_adoptable_or_adopted() {
            return Vec::new();
        }
        let mut edits = Vec::new();
        for (container, bytes) in &self.decision.maxmemory_by_container {
            edits.push(match self.subject.first_limits.get(container) {
                Some(limit) => format!(
                    "give container {container} {}",
                    Bound { limit: Some(*limit), maxmemory: Some(*bytes) }.describe(None)
                ),
                None => self.subject.describe_how_to_set_maxmemory(container, *bytes),
            });
        }
        edits.extend(self.advise_accepting_annotation());
        edits
    }

    /// Returns `None` if a commit of the measured values passes `check --before` as it is.
    pub(super) fn advise_accepting_annotation(&self) -> Option<String> {
        let value = self.subject.situation.restart.as_ref()?.accepting_annotation.as_ref()?;
        Some(format!("for `check --before`, {}", advise_annotation(value)))
    }
}
