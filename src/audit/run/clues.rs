//! Explains failing containers by what they left: logs, statuses, Events and the previous revision.

use std::slice;

use futures_util::{StreamExt as _, stream};
use serde_json::Value;

use super::session::Session;
use crate::audit::outages::Evidence;
use crate::audit::pods::{PodState, Pods, TroubledContainer};
use crate::audit::revisions::{find_previous, list_revisions, name_revision_kind};
use crate::cluster::{ClusterReader, ContainerRun, ReadError};
use crate::diagnosis::{Action, Crash, Cure, Diagnosis, LastWords, Revision, ServingState};
use crate::kubernetes::ObjectRef;
use crate::live::WorkloadQuery;
use crate::manifests::ManifestWorkload;
use crate::report::{History, Incident, IncidentKind, Obstacle};
use crate::rules::Fault;
use crate::workload::{Container, Role};

/// The incidents of one audit for which logs and revisions are read.
const MAX_FETCHED: usize = 100;
const AT_ONCE: usize = 8;
/// An Event may precede the exit that it explains by so much.
const EVENT_SECONDS: i64 = 10 * 60;

/// The search for causes in one audit.
#[derive(Default)]
pub(super) struct Inquiry {
    pub(super) reads_logs: bool,
    fetched: usize,
    pub(super) logs_error: Option<ReadError>,
}

/// An incident with its worst Pod.
pub(super) struct Case<'a> {
    workload: &'a ManifestWorkload<'a>,
    surroundings: Surroundings<'a>,
    incident: &'a mut Incident,
    pod: &'a PodState,
    container: &'a Container,
    logged: Option<&'static LastWords>,
    revisions: Vec<Value>,
}

/// The facts that decide whether a step for one Pod is safe for the others.
#[derive(Clone, Copy)]
struct Surroundings<'a> {
    workloads: &'a [ManifestWorkload<'a>],
    pods: &'a Pods,
    /// The verdict on the workload's set, if its servers were asked.
    verdict: Option<&'a Diagnosis>,
}

pub(super) fn list_cases<'a>(
    workloads: &'a [ManifestWorkload<'a>],
    histories: &'a mut [History],
    pods: &'a Pods,
) -> Vec<Case<'a>> {
    let mut cases = Vec::new();
    for (workload, history) in workloads.iter().zip(histories) {
        let History { incidents, verdict, .. } = history;
        let surroundings = Surroundings { workloads, pods, verdict: verdict.as_ref().map(|it| &it.diagnosis) };
        cases.extend(incidents.iter_mut().filter_map(|incident| Case::open(workload, incident, surroundings)));
    }
    cases
}

impl Inquiry {
    pub(super) fn explain(&mut self, mut cases: Vec<Case>, session: Option<&Session>, evidence: &mut Evidence) {
        if let Some(Session { runtime, reader }) = session {
            let count = cases.len().min(MAX_FETCHED - self.fetched);
            self.fetched += count;
            let pods = cases.iter().take(count).map(|case| case.pod.name.clone()).collect();
            runtime.block_on(evidence.read_events_of(reader, pods));
            let reads_logs = self.reads_logs;
            let reads = stream::iter(cases.iter_mut().take(count)).map(|case| case.fetch(reader, reads_logs));
            let results: Vec<_> = runtime.block_on(reads.buffer_unordered(AT_ONCE).collect());
            if let Some(error) = results.into_iter().find_map(Result::err) {
                self.logs_error = Some(error);
            }
        }
        for case in cases {
            case.conclude(evidence);
        }
    }
}

impl<'a> Case<'a> {
    fn open(
        workload: &'a ManifestWorkload<'a>,
        incident: &'a mut Incident,
        surroundings: Surroundings<'a>,
    ) -> Option<Self> {
        let has_run = match incident.kind {
            IncidentKind::NotReady => matches!(incident.obstacle, Some(Obstacle::Probe | Obstacle::Container)),
            IncidentKind::Crashed | IncidentKind::ProbeKilled | IncidentKind::NotServing | IncidentKind::Degraded => {
                true
            }
            _ => false,
        };
        let name = incident.pods.first().filter(|_| has_run && incident.is_current)?;
        let pod = *surroundings.pods.of(&ObjectRef::new("v1", "Pod", &workload.name().namespace, name)).first()?;
        let names = incident.container.as_ref().map_or(pod.unready.as_slice(), slice::from_ref);
        let mut containers = workload.workload.containers.iter().filter(|container| names.contains(&container.name));
        let container = containers.find(|container| container.role.is_redis() || container.role == Role::Unknown)?;
        Some(Self { workload, surroundings, incident, pod, container, logged: None, revisions: Vec::new() })
    }

    fn state(&self) -> Option<&'a TroubledContainer> {
        self.pod.troubled.iter().find(|state| state.name == self.container.name)
    }

    /// Returns true if the incident is about a run that has ended.
    fn has_ended(&self) -> bool {
        matches!(self.incident.kind, IncidentKind::Crashed | IncidentKind::ProbeKilled)
            || self.state().is_some_and(|state| !state.is_running)
    }

    async fn fetch(&mut self, reader: &ClusterReader, reads_logs: bool) -> Result<(), ReadError> {
        if self.incident.kind == IncidentKind::Crashed {
            self.revisions = list_revisions(reader, &self.workload.workload.object).await;
        }
        let runs: &[ContainerRun] = match self.state() {
            _ if !reads_logs => &[],
            Some(state) if !state.is_running => &[ContainerRun::Latest, ContainerRun::Previous],
            _ if self.has_ended() => &[ContainerRun::Previous],
            _ => &[ContainerRun::Latest],
        };
        for run in runs {
            match reader.log_tail(&self.pod.name, &self.container.name, *run).await {
                Ok(log) => self.logged = LastWords::find(&log),
                Err(ReadError::NotFound) => {}
                Err(error) => return Err(error),
            }
            if self.logged.is_some() {
                break;
            }
        }
        Ok(())
    }

    fn conclude(self, evidence: &Evidence) {
        let exit = self.state().and_then(|state| state.last_exit).filter(|_| self.has_ended());
        let restarted = self.state().filter(|state| state.lacks_last_state()).and_then(|state| state.started);
        let since = exit.and_then(|exit| exit.time).or(restarted).into_iter().chain(self.pod.unready_since).min();
        let notes =
            since.map(|since| evidence.list_notes(self.pod, since.as_second() - EVENT_SECONDS)).unwrap_or_default();
        let crash = self.to_crash();
        let sources = [
            ("its log", self.logged),
            ("the Pod's status", exit.and_then(|exit| exit.last_words)),
            ("an Event", notes.iter().find_map(|note| LastWords::find(note))),
        ];
        let is_crash = self.incident.kind == IncidentKind::Crashed;
        let heard = sources
            .into_iter()
            .find_map(|(source, words)| Some((source, words.filter(|it| !(is_crash && it.survives))?)));
        let older_image = crash.describe_older_image().filter(|_| exit.is_some_and(|exit| exit.code == 1));
        let is_loading = self.surroundings.verdict.is_some_and(|verdict| verdict.fault == Some(Fault::Loading));
        // A server that runs again needs no repair and no restart.
        let is_failing = self.incident.is_down || self.pod.unready_since.is_some() || is_loading;
        let (log, incident) = (self.show_log(), self.incident);
        let probes: Vec<&str> = notes.iter().copied().filter(|note| names_fatal_probe(note)).collect();
        let is_killed = incident.kind == IncidentKind::ProbeKilled;
        let is_stuck_loading = probes.iter().any(|note| note.contains("LOADING"))
            || (is_loading && (incident.is_down || !probes.is_empty()));
        let is_unreadable = |fault| {
            matches!(fault, Fault::NewerFormat | Fault::SnapshotDamaged | Fault::AofDamaged | Fault::AofIncomplete)
        };

        if is_failing && older_image.is_some() && heard.is_none_or(|(_, it)| is_unreadable(it.fault)) {
            (incident.fault, incident.explanation) = (Some(Fault::NewerFormat), older_image);
            incident.cure = crash.find_cure(Fault::NewerFormat);
        } else if let Some((source, words)) = heard {
            incident.fault = Some(words.fault);
            incident.explanation = Some(format!("{source} says that {}", words.meaning));
            // A server that runs may log the same of a file that it only receives.
            let has_ended = is_crash || (is_killed && words.fault == Fault::Loading);
            let cure =
                crash.find_cure(words.fault).filter(|_| (has_ended && is_failing) || words.fault == Fault::VolumeFull);
            let advice = words.advice_with_fs_group.as_ref().filter(|_| crash.has_fs_group()).unwrap_or(&words.advice);
            incident.cure = cure.or(incident.cure.take()).or_else(|| Some(Cure::new(advice, vec![log])));
        } else if is_killed && is_failing && is_stuck_loading {
            incident.fault = Some(Fault::Loading);
            incident.explanation = Some("its liveness or startup probe kills it while it loads its data".to_owned());
            incident.cure = crash.find_cure(Fault::Loading);
        } else if is_killed && !probes.is_empty() {
            incident.fault = Some(Fault::ProbeFailed);
            incident.explanation = Some("an Event says that its liveness or startup probe failed".to_owned());
        }
    }

    fn to_crash(&self) -> Crash<'a> {
        let (workload, Surroundings { workloads, pods, verdict }) = (self.workload, self.surroundings);
        let query = WorkloadQuery::new(&workload.workload, workload.object(), workload.inventory());
        let mut others = pods.of(&workload.workload.object);
        others.retain(|other| other.name != self.pod.name);
        let peer = others.first().filter(|_| others.iter().all(|other| other.unready_since.is_none()));
        let template = workload.workload.template.find(workload.object());
        let has_master = verdict.is_some_and(|it| matches!(it.state, ServingState::Serving | ServingState::Degraded));
        Crash {
            workload: &workload.workload,
            object: workload.object(),
            resource: workload.name(),
            container: self.container,
            pod: &self.pod.name,
            previous: self.find_previous(),
            inventory: workload.manifests(),
            peer: peer.zip(template).and_then(|(peer, template)| query.find_server_in(&peer.name, template)),
            may_lead: !has_master && query.shape.may_have_replicas(workloads.iter().map(|it| &*it.workload)),
        }
    }

    fn find_previous(&self) -> Option<Revision> {
        if self.incident.kind != IncidentKind::Crashed {
            return None;
        }
        let name = &self.workload.workload.object;
        let saved = self.workload.set().of_kind(name_revision_kind(name));
        find_previous(self.revisions.iter().chain(saved), name, self.pod.unready_since)
    }

    fn show_log(&self) -> Action {
        let mut arguments = vec!["-c", self.container.name.as_str()];
        if self.has_ended() && self.state().is_some_and(|state| state.restarts > 0) {
            arguments.push("--previous");
        }
        Action::kubectl("logs", &self.pod.name, &arguments)
    }
}

fn names_fatal_probe(note: &str) -> bool {
    let note = note.to_ascii_lowercase();
    note.contains("liveness probe") || note.contains("startup probe")
}
