//! The plan for all workloads: their servers are asked side by side, and each gets its next step.

use futures_util::{StreamExt as _, stream};
use jiff::Timestamp;

use super::decide::{Decision, decide};
use super::rollout::{NextRollout, Outlook};
use super::server::Server;
use super::subject::Subject;
use crate::cluster::{ClusterReader, ReadError};
use crate::engine::Standing;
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
}

/// One workload of a plan.
pub(super) struct Entry {
    pub(super) subject: Subject,
    pub(super) query: WorkloadQuery,
    pub(super) servers: Vec<Server>,
    pub(super) decision: Decision,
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
    ) -> Result<Self, ReadError> {
        workloads.retain(may_run_server);
        let subjects = map_in_parallel(&workloads, |manifest| Subject::read(policies, manifest));
        let rollouts = stream::iter(&workloads).map(|manifest| NextRollout::predict(reader, policies, manifest));
        let rollouts: Vec<NextRollout> = rollouts.buffered(AT_ONCE).collect().await;
        let mut entries = Vec::with_capacity(workloads.len());
        for ((manifest, subject), rollout) in workloads.iter().zip(subjects).zip(rollouts) {
            let query = WorkloadQuery::new(&manifest.workload, manifest.object(), manifest.inventory());
            let query = query.in_resource(manifest.name(), manifest.is_first()).of_servers(MAXMEMORY);
            entries.push(Entry::new(Subject { rollout, ..subject }, query));
        }
        measure(survey, &mut entries.iter_mut().collect::<Vec<_>>()).await?;
        Ok(Self { time: Timestamp::now(), entries, is_undo: false })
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

/// Leaves out Sentinels, and Pods that are listed beside their workload.
fn may_run_server(manifest: &ManifestWorkload) -> bool {
    let mut containers = manifest.workload.containers.iter();
    manifest.standing != Standing::Shrunk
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
        let is_open = server.sample.as_ref().is_ok_and(|sample| self.subject.may_set(sample));
        self.decision.targets.get(&server.container).copied().filter(|_| is_open)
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
