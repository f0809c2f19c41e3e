//! Finds out why containers fail, from their logs, statuses and Events and from the workload's previous revision.

use std::rc::Rc;
use std::slice;

use futures_util::{StreamExt as _, stream};
use serde_json::Value;

use super::session::ClusterSession;
use crate::audit::outages::{FailedRun, OutageEvidence};
use crate::audit::pods::{ContainerExit, FailingContainer, PodState, RedisPodIndex};
use crate::audit::revisions::{find_previous_revision, list_revisions, revision_kind_for_workload};
use crate::cluster::{ClusterReader, LatestOrPreviousContainer, ReadError};
use crate::diagnosis::{
    CrashingContainer, Diagnosis, FollowedHosts, KnownFailureMessage, PreviousRevision, RecoveryCommand, RecoveryStep,
    ServingState,
};
use crate::kubernetes::{ObjectRef, Search};
use crate::live::WorkloadQuery;
use crate::manifests::ManifestWorkload;
use crate::report::{FailedProbe, Incident, IncidentKind, ReadinessBlocker, WorkloadHistory};
use crate::rules::{OutageCause, ProbeSymptom};
use crate::workload::{Container, Role};

/// The maximum number of incidents in one audit for which logs and revisions are fetched.
const MAX_INCIDENTS_TO_FETCH: usize = 100;
const MAX_CONCURRENT_REQUESTS: usize = 8;
/// The number of seconds by which an Event may precede the container exit that it explains.
const EVENT_LOOKBACK_SECONDS: i64 = 10 * 60;

/// The state of one audit's search for the causes of incidents.
#[derive(Default)]
pub(super) struct IncidentCauseSearch {
    pub(super) reads_logs: bool,
    fetched: usize,
    pub(super) logs_error: Option<ReadError>,
}

/// An incident whose cause is searched for, with its worst Pod and the failing container.
pub(super) struct IncidentInvestigation<'a> {
    workload: &'a ManifestWorkload<'a>,
    peer_context: PeerContext<'a>,
    incident: &'a mut Incident,
    pod: &'a PodState,
    container: &'a Container,
    fatal_log_message: Option<&'static KnownFailureMessage>,
    revisions: Vec<Value>,
}

/// The context that decides whether advice for one Pod is safe for the workload's other Pods.
#[derive(Clone)]
struct PeerContext<'a> {
    followed: Rc<FollowedHosts>,
    pods: &'a RedisPodIndex,
    /// The diagnosis of the workload's servers as a group, if they were queried.
    verdict: Option<&'a Diagnosis>,
}

pub(super) fn list_incidents_to_investigate<'a>(
    workloads: &'a [ManifestWorkload<'a>],
    histories: &'a mut [WorkloadHistory],
    pods: &'a RedisPodIndex,
) -> Vec<IncidentInvestigation<'a>> {
    let followed = Rc::new(FollowedHosts::of(workloads.iter().map(|workload| &*workload.workload)));
    let mut investigations = Vec::new();
    for (workload, history) in workloads.iter().zip(histories) {
        let WorkloadHistory { incidents, verdict, .. } = history;
        let verdict = verdict.as_ref().map(|verdict| &verdict.diagnosis);
        let surroundings = PeerContext { followed: Rc::clone(&followed), pods, verdict };
        investigations.extend(
            incidents
                .iter_mut()
                .filter_map(|incident| IncidentInvestigation::for_failing_container(workload, incident, &surroundings)),
        );
    }
    investigations
}

impl IncidentCauseSearch {
    pub(super) fn add_causes_to_incidents(
        &mut self,
        mut investigations: Vec<IncidentInvestigation>,
        session: Option<&ClusterSession>,
        evidence: &mut OutageEvidence,
    ) {
        if let Some(ClusterSession { runtime, reader }) = session {
            let count = investigations.len().min(MAX_INCIDENTS_TO_FETCH - self.fetched);
            self.fetched += count;
            let pods = investigations.iter().take(count).map(|investigation| investigation.pod.name.clone()).collect();
            runtime.block_on(evidence.read_events_of_objects(reader, pods));
            let reads_logs = self.reads_logs;
            let reads = stream::iter(investigations.iter_mut().take(count))
                .map(|investigation| investigation.fetch_logs_and_revisions(reader, reads_logs));
            let results: Vec<_> = runtime.block_on(reads.buffer_unordered(MAX_CONCURRENT_REQUESTS).collect());
            if let Some(error) = results.into_iter().find_map(Result::err) {
                self.logs_error = Some(error);
            }
        }
        for investigation in investigations {
            investigation.set_incident_cause_and_advice(evidence);
        }
    }
}

impl<'a> IncidentInvestigation<'a> {
    fn for_failing_container(
        workload: &'a ManifestWorkload<'a>,
        incident: &'a mut Incident,
        surroundings: &PeerContext<'a>,
    ) -> Option<Self> {
        let has_run = match incident.kind {
            IncidentKind::NotReady => {
                matches!(incident.obstacle, Some(ReadinessBlocker::Probe | ReadinessBlocker::Container))
            }
            IncidentKind::Crashed | IncidentKind::ProbeKilled | IncidentKind::NotServing | IncidentKind::Degraded => {
                true
            }
            _ => false,
        };
        if !has_run || !incident.is_current {
            return None;
        }
        let name = incident.pods.first()?;
        let pod = *surroundings
            .pods
            .list_pods_of_workload(&ObjectRef::new("v1", "Pod", &workload.name().namespace, name))
            .first()?;
        let names = incident.container.as_ref().map_or(pod.unready_containers.as_slice(), slice::from_ref);
        let mut containers = workload.workload.containers.iter().filter(|container| names.contains(&container.name));
        let container =
            containers.find(|container| may_run_redis(container) || incident.kind == IncidentKind::ProbeKilled)?;
        Some(Self {
            workload,
            peer_context: surroundings.clone(),
            incident,
            pod,
            container,
            fatal_log_message: None,
            revisions: Vec::new(),
        })
    }

    fn find_container_state(&self) -> Option<&'a FailingContainer> {
        self.pod.failing_containers.iter().find(|state| state.name == self.container.name)
    }

    /// Returns true if the incident is about a container run that has exited, and not about a running container.
    fn is_about_exited_container(&self) -> bool {
        matches!(self.incident.kind, IncidentKind::Crashed | IncidentKind::ProbeKilled)
            || self.find_container_state().is_some_and(|state| !state.is_running)
    }

    async fn fetch_logs_and_revisions(&mut self, reader: &ClusterReader, reads_logs: bool) -> Result<(), ReadError> {
        if self.incident.kind == IncidentKind::Crashed {
            self.revisions = list_revisions(reader, &self.workload.workload.object).await;
        }
        let runs: &[LatestOrPreviousContainer] = match self.find_container_state() {
            _ if !reads_logs || !may_run_redis(self.container) => &[],
            Some(state) if !state.is_running => {
                &[LatestOrPreviousContainer::Latest, LatestOrPreviousContainer::Previous]
            }
            _ if self.is_about_exited_container() => &[LatestOrPreviousContainer::Previous],
            _ => &[LatestOrPreviousContainer::Latest],
        };
        for run in runs {
            match reader.read_log_tail(&self.pod.name, &self.container.name, *run).await {
                Ok(log) => self.fatal_log_message = KnownFailureMessage::find_in_log_since_last_recovery(&log),
                Err(ReadError::NotFound) => {}
                Err(error) => return Err(error),
            }
            if self.fatal_log_message.is_some() {
                break;
            }
        }
        Ok(())
    }

    fn find_exit(&self) -> Option<ContainerExit> {
        if self.is_about_exited_container() { self.find_container_state()?.last_exit } else { None }
    }

    /// Returns `None` if the Pod's status has no time with which Events could be compared.
    fn find_failed_run(&self) -> Option<FailedRun<'a>> {
        let exit = self.find_exit();
        let restarted = self
            .find_container_state()
            .filter(|state| state.has_restarted_without_last_state())
            .and_then(|state| state.started);
        let ended = exit.and_then(|exit| exit.time).or(restarted);
        let since = ended.into_iter().chain(self.pod.unready_since).min()?;
        Some(FailedRun {
            pod: self.pod,
            container: self.container,
            since: since.as_second() - EVENT_LOOKBACK_SECONDS,
            end: match ended {
                Some(time) if self.is_about_exited_container() => time.as_second(),
                _ => i64::MAX,
            },
            seconds: exit.and_then(|exit| exit.seconds),
            is_looping: self.incident.is_down,
        })
    }

    fn set_incident_cause_and_advice(self, evidence: &OutageEvidence) {
        let (exit, run) = (self.find_exit(), self.find_failed_run());
        let failed_probe = run.and_then(|run| run.find_failed_probe(evidence));
        if !may_run_redis(self.container) {
            if let Some(probe) = failed_probe {
                blame_probe(self.incident, probe);
            }
            return;
        }
        let messages = run.map(|run| run.list_event_messages(evidence)).unwrap_or_default();
        let crash = self.build_crash_context();
        let sources = [
            ("its log", self.fatal_log_message),
            ("the Pod's status", exit.and_then(|exit| exit.fatal_message)),
            (
                "an Event",
                messages.iter().find_map(|message| KnownFailureMessage::find_in_log_since_last_recovery(message)),
            ),
        ];
        let is_crash = self.incident.kind == IncidentKind::Crashed;
        let known_error = sources
            .into_iter()
            .find_map(|(source, fatal)| Some((source, fatal.filter(|fatal| !(is_crash && fatal.survives))?)));
        let older_image =
            crash.explain_if_image_cannot_read_old_data().filter(|_| exit.is_some_and(|exit| exit.code == 1));
        let is_loading = self.peer_context.verdict.is_some_and(|verdict| verdict.fault == Some(OutageCause::Loading));
        // A server that is running again needs no repair and no restart.
        let is_failing = self.incident.is_down || self.pod.unready_since.is_some() || is_loading;
        let (log, incident) = (self.build_kubectl_logs_command(), self.incident);
        let is_killed = incident.kind == IncidentKind::ProbeKilled;
        let is_stuck_loading = failed_probe.is_some_and(|probe| probe.symptom == Some(ProbeSymptom::Loading))
            || (is_loading && (incident.is_down || failed_probe.is_some()));

        if is_failing
            && older_image.is_some()
            && known_error.is_none_or(|(_, fatal)| is_about_unreadable_data(fatal.fault))
        {
            (incident.fault, incident.explanation) = (Some(OutageCause::NewerFormat), older_image);
            incident.recovery = crash.choose_first_recovery_step(OutageCause::NewerFormat);
        } else if let Some((source, fatal)) = known_error {
            incident.fault = Some(fatal.fault);
            incident.explanation = Some(format!("{source} says that {}", fatal.meaning));
            // A running server may log the same error about a file that it only receives, so a repair needs an exit.
            let has_ended = is_crash || (is_killed && fatal.fault == OutageCause::Loading);
            let cure = crash
                .choose_first_recovery_step(fatal.fault)
                .filter(|_| (has_ended && is_failing) || fatal.fault == OutageCause::VolumeFull);
            let advice = fatal.advice_with_fs_group.as_ref().filter(|_| crash.has_fs_group()).unwrap_or(&fatal.advice);
            incident.recovery =
                cure.or(incident.recovery.take()).or_else(|| Some(RecoveryStep::new(advice, vec![log])));
        } else if is_killed && is_failing && is_stuck_loading {
            incident.fault = Some(OutageCause::Loading);
            incident.explanation = Some("its liveness or startup probe kills it while it loads its data".to_owned());
            incident.recovery = crash.choose_first_recovery_step(OutageCause::Loading);
        } else if is_killed && let Some(probe) = failed_probe {
            blame_probe(incident, probe);
        }
    }

    fn build_crash_context(&self) -> CrashingContainer<'a> {
        let (workload, PeerContext { followed, pods, verdict }) = (self.workload, &self.peer_context);
        let query = WorkloadQuery::without_diagnosis(&workload.workload, workload.object(), workload.inventory());
        let mut others = pods.list_pods_of_workload(&workload.workload.object);
        others.retain(|other| other.name != self.pod.name);
        let peer = others.first().filter(|_| others.iter().all(|other| other.unready_since.is_none()));
        let template = workload.workload.template.find(workload.object());
        let has_master =
            verdict.is_some_and(|diagnosis| matches!(diagnosis.state, ServingState::Serving | ServingState::Degraded));
        CrashingContainer {
            workload: &workload.workload,
            object: workload.object(),
            resource: workload.name(),
            container: self.container,
            pod: &self.pod.name,
            previous: self.find_revision_before_crash(),
            inventory: workload.inventory_without_operator_objects(),
            peer: peer
                .zip(template)
                .and_then(|(peer, template)| query.build_redis_cli_endpoint_for_server_in_pod(&peer.name, template)),
            may_start_as_master: !has_master && query.declared_setup.may_own_servers_have_redis_replicas(followed),
        }
    }

    fn find_revision_before_crash(&self) -> Option<PreviousRevision> {
        if self.incident.kind != IncidentKind::Crashed {
            return None;
        }
        let name = &self.workload.workload.object;
        let (kind, search) = (revision_kind_for_workload(name), Search::owned_by(&name.name));
        let saved = self.workload.manifest_set().search_objects("apps", kind, &name.namespace, &search);
        find_previous_revision(self.revisions.iter().chain(saved), name, self.pod.unready_since)
    }

    fn build_kubectl_logs_command(&self) -> RecoveryCommand {
        let mut arguments = vec!["-c", self.container.name.as_str()];
        if self.is_about_exited_container() && self.find_container_state().is_some_and(|state| state.restarts > 0) {
            arguments.push("--previous");
        }
        RecoveryCommand::kubectl_command("logs", &self.pod.name, &arguments)
    }
}

fn is_about_unreadable_data(cause: OutageCause) -> bool {
    matches!(
        cause,
        OutageCause::NewerFormat | OutageCause::SnapshotDamaged | OutageCause::AofDamaged | OutageCause::AofIncomplete
    )
}

fn may_run_redis(container: &Container) -> bool {
    container.role.is_redis() || container.role == Role::Unknown
}

fn blame_probe(incident: &mut Incident, probe: FailedProbe) {
    let detail =
        if probe.symptom == Some(ProbeSymptom::TimedOut) { ": it got no answer within its timeout" } else { "" };
    incident.fault = Some(OutageCause::ProbeFailed);
    incident.explanation = Some(format!("an Event says that its liveness or startup probe failed{detail}"));
    incident.failed_probe = Some(probe);
}
