//! The adoption plan: queries the servers of all workloads concurrently, and chooses the next step for each workload.

use std::collections::BTreeMap;

use futures_util::{StreamExt as _, stream};
use jiff::Timestamp;

use super::decide::{AdoptionStep, NextStep, decide};
use super::masters::Master;
use super::rollout::{NextRollout, Outlook};
use super::server::Server;
use super::subject::Subject;
use crate::cluster::{ClusterReader, ReadError};
use crate::engine::OwnerRelation;
use crate::live::{AT_ONCE, Survey, WorkloadQuery};
use crate::manifests::{ManifestWorkload, map_in_parallel};
use crate::policy::Policies;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::workload::Role;

/// The plan of one `adopt` run: each workload with Redis servers, its next step, and the changes made so far.
pub(crate) struct Plan {
    pub(super) time: Timestamp,
    pub(super) entries: Vec<Entry>,
    /// True if the command is `adopt --undo`, whose output shows no next steps.
    pub(super) is_undo: bool,
    /// The command line that produces this plan again. The printed notes quote it.
    pub(super) command: String,
}

/// The command-line options that affect an adoption plan.
pub(crate) struct PlanOptions {
    /// True if `--allow-eviction` was given, so that setting a maxmemory may activate an eviction policy.
    pub(crate) allows_eviction: bool,
    /// The command line that produces this plan again. The printed notes quote it.
    pub(crate) command: String,
}

/// The part of an adoption plan that concerns one workload.
pub(super) struct Entry {
    pub(super) subject: Subject,
    pub(super) query: WorkloadQuery,
    pub(super) servers: Vec<Server>,
    pub(super) decision: NextStep,
    /// A message for each change that this run has made.
    pub(super) changes: Vec<String>,
    /// A message for each server that this run has skipped as planned, because the server refuses `CONFIG`.
    pub(super) skipped: Vec<String>,
    /// A message for each change that this run could not make.
    pub(super) failures: Vec<String>,
}

impl Plan {
    /// Queries the servers of these workloads, and chooses the next step for each workload. It changes nothing.
    ///
    /// # Errors
    /// Fails if the Pods can't be listed.
    pub(crate) async fn make(
        survey: &Survey,
        reader: &ClusterReader,
        policies: &Policies,
        mut workloads: Vec<ManifestWorkload<'_>>,
        options: PlanOptions,
    ) -> Result<Self, ReadError> {
        workloads.retain(may_run_server);
        let subjects = map_in_parallel(&workloads, |manifest| Subject::from_manifest(policies, manifest));
        let rollouts = stream::iter(&workloads).map(|manifest| NextRollout::predict(reader, policies, manifest));
        let rollouts: Vec<NextRollout> = rollouts.buffered(AT_ONCE).collect().await;
        let mut entries = Vec::with_capacity(workloads.len());
        for ((manifest, subject), rollout) in workloads.iter().zip(subjects).zip(rollouts) {
            let query = WorkloadQuery::new(&manifest.workload, manifest.object(), manifest.inventory());
            let query = query.in_resource(manifest.name(), manifest.is_first()).of_servers(MAXMEMORY);
            entries.push(Entry::new(Subject { rollout, allows_eviction: options.allows_eviction, ..subject }, query));
        }
        measure(survey, &mut entries.iter_mut().collect::<Vec<_>>()).await?;
        link_replicas(&mut entries);
        Ok(Self { time: Timestamp::now(), entries, is_undo: false, command: options.command })
    }

    pub(crate) fn has_failures(&self) -> bool {
        self.entries.iter().any(|entry| !entry.failures.is_empty())
    }

    /// Lists the workloads by their next step, and then by name.
    pub(super) fn in_order(&self) -> Vec<&Entry> {
        let mut entries: Vec<&Entry> = self.entries.iter().collect();
        entries.sort_by_key(|entry| (entry.decision.step, &entry.subject.name().namespace, &entry.subject.name().name));
        entries
    }
}

/// Queries the servers of these workloads, and updates the decision for each workload.
pub(super) async fn measure(survey: &Survey, entries: &mut [&mut Entry]) -> Result<(), ReadError> {
    let queries: Vec<WorkloadQuery> = entries.iter().map(|entry| entry.query.clone()).collect();
    for (entry, pod_servers) in entries.iter_mut().zip(survey.ask_pods(&queries).await?) {
        entry.servers = pod_servers.into_iter().filter_map(Server::read).collect();
        entry.decide();
    }
    Ok(())
}

/// Records in each workload the running masters of its replicas, and then updates the workload's decision.
pub(super) fn link_replicas(entries: &mut [Entry]) {
    let mut masters = BTreeMap::new();
    for entry in &*entries {
        for server in &entry.servers {
            let Ok(sample) = &server.sample else { continue };
            if sample.is_replica || sample.replication_id.is_empty() {
                continue;
            }
            let maxmemory = entry.planned(server).unwrap_or(0).max(sample.maxmemory);
            let master = Master {
                name: server.pod.clone(),
                maxmemory: Some(maxmemory).filter(|bytes| *bytes > 0),
                limit: entry.subject.limit_of(server),
                is_bounded: sample.maxmemory > 0 || entry.may_bound(server),
            };
            masters.insert(sample.replication_id.clone(), master);
        }
    }
    for entry in entries {
        for sample in entry.servers.iter().flat_map(|server| &server.sample) {
            if let Some(master) = masters.get(&sample.replication_id) {
                entry.subject.masters.running.insert(sample.replication_id.clone(), master.clone());
            }
        }
        entry.decide();
    }
}

/// Returns true if the workload may run a Redis server. It is false for Sentinels, and for a Pod whose owning workload
/// is listed too.
fn may_run_server(manifest: &ManifestWorkload) -> bool {
    let mut containers = manifest.workload.containers.iter();
    manifest.standing != OwnerRelation::ShrunkPod
        && manifest.is_made()
        && containers.any(|container| matches!(container.role, Role::Server | Role::Unknown))
}

impl Entry {
    pub(super) fn new(subject: Subject, query: WorkloadQuery) -> Self {
        let decision = decide(&subject, &[]);
        let (changes, skipped, failures) = Default::default();
        Self { subject, query, servers: Vec::new(), decision, changes, skipped, failures }
    }

    pub(super) fn decide(&mut self) {
        self.decision = decide(&self.subject, &self.servers);
    }

    /// Returns the maxmemory that a server would get; `None` if the server keeps its own value, or none can be derived.
    pub(super) fn planned(&self, server: &Server) -> Option<u64> {
        if !self.subject.may_set(server) {
            return None;
        }
        self.decision.targets.get(&server.container).copied()
    }

    /// Returns true if the decision allows setting the planned maxmemory on this server.
    pub(super) fn may_bound(&self, server: &Server) -> bool {
        self.decision.step.fits()
            || server.sample.as_ref().is_ok_and(|sample| self.decision.restored.contains(&sample.run))
    }

    /// Returns true if the output should show the adoption's effects: it can go ahead, or lacks only
    /// `--allow-eviction`.
    pub(super) fn shows_effects(&self) -> bool {
        self.decision.step.fits()
            || self.decision.step == AdoptionStep::NeedsConsent
            || !self.decision.restored.is_empty()
    }

    /// Returns the bytes that the next rollout adds to the memory requests, summed over the workload's Pods.
    pub(super) fn added_request(&self) -> u64 {
        self.subject.rollout.added_request.saturating_mul(self.subject.expected_pods())
    }

    /// Lists the maxmemory edits that the user should make in the manifest or Helm values. The list is empty unless a
    /// GitOps tool manages the workload, or no webhook would write the maxmemory.
    pub(super) fn lines_for_repository(&self) -> Vec<String> {
        let is_wanted = match self.subject.rollout.outlook {
            Outlook::Configured => false,
            Outlook::Lost(_) => true,
            Outlook::Kept | Outlook::Unknown(_) => self.subject.workload.gitops.is_some(),
        };
        if !is_wanted || !self.decision.step.fits() {
            return Vec::new();
        }
        let targets = self.decision.targets.iter();
        targets.map(|(container, bytes)| self.subject.describe_fix(container, *bytes)).collect()
    }
}
