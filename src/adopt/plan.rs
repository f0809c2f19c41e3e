//! The plan for all workloads: their servers are asked side by side, and each gets its next step.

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

/// The workloads with servers, and what has been done to them.
pub(crate) struct Plan {
    pub(super) time: Timestamp,
    pub(super) entries: Vec<Entry>,
    /// True for the plan of `--undo`, which has no next steps.
    pub(super) is_undo: bool,
    /// See [`PlanOptions::command`].
    pub(super) command: String,
}

/// The user's choices for a plan.
pub(crate) struct PlanOptions {
    /// True if a maxmemory may wake an eviction policy.
    pub(crate) allows_eviction: bool,
    /// The command line that makes this plan again.
    pub(crate) command: String,
}

/// One workload of a plan.
pub(super) struct Entry {
    pub(super) subject: Subject,
    pub(super) query: WorkloadQuery,
    pub(super) servers: Vec<Server>,
    pub(super) decision: NextStep,
    /// The changes that this run has made.
    pub(super) changes: Vec<String>,
    /// The servers that it has skipped, as the plan foresaw.
    pub(super) skipped: Vec<String>,
    /// The changes that it could not make.
    pub(super) failures: Vec<String>,
}

impl Plan {
    /// Asks the servers of these workloads. It changes nothing.
    ///
    /// # Errors
    /// When the Pods can't be listed.
    pub(crate) async fn make(
        survey: &Survey,
        reader: &ClusterReader,
        policies: &Policies,
        mut workloads: Vec<ManifestWorkload<'_>>,
        options: PlanOptions,
    ) -> Result<Self, ReadError> {
        workloads.retain(may_run_server);
        let subjects = map_in_parallel(&workloads, |manifest| Subject::read(policies, manifest));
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

/// Asks the servers of these workloads, and decides on each.
pub(super) async fn measure(survey: &Survey, entries: &mut [&mut Entry]) -> Result<(), ReadError> {
    let queries: Vec<WorkloadQuery> = entries.iter().map(|entry| entry.query.clone()).collect();
    for (entry, asked) in entries.iter_mut().zip(survey.ask_pods(&queries).await?) {
        entry.servers = asked.into_iter().filter_map(Server::read).collect();
        entry.decide();
    }
    Ok(())
}

/// Tells each workload the masters of its replicas, and decides on it again.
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

/// Leaves out Sentinels, and Pods that are listed beside their workload.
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

    /// Returns the maxmemory that a server would get; `None` if it keeps its own, or none can be derived.
    pub(super) fn planned(&self, server: &Server) -> Option<u64> {
        if !self.subject.may_set(server) {
            return None;
        }
        self.decision.targets.get(&server.container).copied()
    }

    /// Returns true if the plan lets a server have its planned maxmemory.
    pub(super) fn may_bound(&self, server: &Server) -> bool {
        self.decision.step.fits()
            || server.sample.as_ref().is_ok_and(|sample| self.decision.restored.contains(&sample.run))
    }

    /// Returns true if the user has to know the effects of an adoption: it is made, or only a flag away.
    pub(super) fn shows_effects(&self) -> bool {
        self.decision.step.fits()
            || self.decision.step == AdoptionStep::NeedsConsent
            || !self.decision.restored.is_empty()
    }

    /// Returns the bytes that the next rollout adds to the memory requests of all its Pods.
    pub(super) fn added_request(&self) -> u64 {
        self.subject.rollout.added_request.saturating_mul(self.subject.expected_pods())
    }

    /// Lists the lines for its manifest or values, if it comes from Git or no webhook would write them.
    pub(super) fn lines_for_repository(&self) -> Vec<String> {
        let is_wanted = match self.subject.rollout.outlook {
            Outlook::Configured => false,
            Outlook::Lost(_) => true,
            Outlook::Kept | Outlook::Unknown(_) => self.subject.workload.gitops.is_some(),
        };
        let targets = self.decision.targets.iter().filter(|_| is_wanted && self.decision.step.fits());
        targets.map(|(container, bytes)| self.subject.describe_fix(container, *bytes)).collect()
    }
}
