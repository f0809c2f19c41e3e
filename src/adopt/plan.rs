//! The adoption plan: queries the servers of all workloads concurrently, and chooses the next step for each workload.

use std::collections::BTreeMap;

use futures_util::{StreamExt as _, stream};
use jiff::Timestamp;

use super::decide::{AdoptionDecision, AdoptionStep, decide_next_step};
use super::masters::MasterMemory;
use super::rollout::{MaxmemoryAfterRollout, RolloutPrediction};
use super::server::QueriedServer;
use super::subject::AdoptionCandidate;
use crate::cluster::{ClusterReader, ReadError};
use crate::engine::OwnerRelation;
use crate::live::{MAX_CONCURRENT_QUERIES, ServerSurvey, WorkloadQuery};
use crate::manifests::{ManifestWorkload, map_in_parallel};
use crate::policy::Policies;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::workload::Role;

/// The plan of one `adopt` run: each workload with Redis servers, its next step, and the changes made so far.
pub(crate) struct AdoptionPlan {
    pub(super) time: Timestamp,
    pub(super) entries: Vec<WorkloadAdoptionPlan>,
    /// True if the command is `adopt --undo`, whose output shows no next steps.
    pub(super) is_undo: bool,
    /// The `plimsoll adopt` command line that produces this plan again. The printed notes quote it.
    pub(super) command: String,
}

/// The command-line options that affect an adoption plan.
pub(crate) struct PlanOptions {
    /// True if `--allow-eviction` was given, so that setting a maxmemory may activate an eviction policy.
    pub(crate) allows_eviction: bool,
    /// The `plimsoll adopt` command line of this run, which the notes below the plan quote.
    pub(crate) command: String,
}

/// The part of an adoption plan that concerns one workload.
pub(super) struct WorkloadAdoptionPlan {
    pub(super) subject: AdoptionCandidate,
    pub(super) query: WorkloadQuery,
    pub(super) servers: Vec<QueriedServer>,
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
        let subjects = map_in_parallel(&workloads, |manifest| AdoptionCandidate::from_manifest(policies, manifest));
        let rollouts = stream::iter(&workloads)
            .map(|manifest| RolloutPrediction::predict_with_dry_run(reader, policies, manifest));
        let rollouts: Vec<RolloutPrediction> = rollouts.buffered(MAX_CONCURRENT_QUERIES).collect().await;
        let mut entries = Vec::with_capacity(workloads.len());
        for ((manifest, subject), rollout) in workloads.iter().zip(subjects).zip(rollouts) {
            let query = WorkloadQuery::new(&manifest.workload, manifest.object(), manifest.inventory());
            let query = query
                .with_owning_operator_resource(manifest.name(), manifest.is_plain_or_first_component())
                .without_sentinels_and_reading_only_directive(MAXMEMORY);
            entries.push(WorkloadAdoptionPlan::new(
                AdoptionCandidate { rollout, allows_eviction: options.allows_eviction, ..subject },
                query,
            ));
        }
        query_servers_and_update_decisions(survey, &mut entries.iter_mut().collect::<Vec<_>>()).await?;
        link_replicas_to_masters_and_update_decisions(&mut entries);
        Ok(Self { time: Timestamp::now(), entries, is_undo: false, command: options.command })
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
    for (entry, pod_servers) in entries.iter_mut().zip(survey.query_servers_in_running_pods(&queries).await?) {
        entry.servers = pod_servers.into_iter().filter_map(QueriedServer::from_query_unless_sentinel).collect();
        entry.update_decision();
    }
    Ok(())
}

/// Records in each workload the running masters of its replicas, and then updates the workload's decision.
pub(super) fn link_replicas_to_masters_and_update_decisions(entries: &mut [WorkloadAdoptionPlan]) {
    let mut masters = BTreeMap::new();
    for entry in &*entries {
        for server in &entry.servers {
            let Ok(sample) = &server.info else { continue };
            if sample.is_replica || sample.replication_id.is_empty() {
                continue;
            }
            let maxmemory = entry.planned_maxmemory(server).unwrap_or(0).max(sample.maxmemory);
            let master = MasterMemory {
                name: server.pod.clone(),
                maxmemory: Some(maxmemory).filter(|bytes| *bytes > 0),
                limit: entry.subject.lower_of_running_and_template_memory_limit(server),
                has_or_gets_maxmemory: sample.maxmemory > 0 || entry.does_decision_allow_setting_maxmemory_on(server),
            };
            masters.insert(sample.replication_id.clone(), master);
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

/// Returns true if the workload may run a Redis server that `adopt` should consider. It is false for Sentinels, for a
/// Pod whose owning workload is listed too, and for a custom resource that its operator refuses.
fn may_run_redis_server_to_adopt(manifest: &ManifestWorkload) -> bool {
    let mut containers = manifest.workload.containers.iter();
    manifest.owner_relation != OwnerRelation::ShrunkPod
        && manifest.is_accepted_by_operator()
        && containers.any(|container| matches!(container.role, Role::Server | Role::Unknown))
}

impl WorkloadAdoptionPlan {
    pub(super) fn new(subject: AdoptionCandidate, query: WorkloadQuery) -> Self {
        let decision = decide_next_step(&subject, &[]);
        let (changes, skipped, failures) = Default::default();
        Self { subject, query, servers: Vec::new(), decision, changes, skipped, failures }
    }

    pub(super) fn update_decision(&mut self) {
        self.decision = decide_next_step(&self.subject, &self.servers);
    }

    /// Returns the maxmemory that a server would get; `None` if the server keeps its own value, or none can be derived.
    pub(super) fn planned_maxmemory(&self, server: &QueriedServer) -> Option<u64> {
        if !self.subject.is_maxmemory_unset_or_set_by_adopt(server) {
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
                self.subject.workload.gitops.is_some()
            }
        };
        if !is_wanted || !self.decision.step.is_adoptable_or_adopted() {
            return Vec::new();
        }
        let targets = self.decision.maxmemory_by_container.iter();
        targets.map(|(container, bytes)| self.subject.describe_how_to_set_maxmemory(container, *bytes)).collect()
    }
}
