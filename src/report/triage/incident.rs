//! Incidents: events in a workload's Pods, such as an OOM kill. They are not findings, so they fail a run only under
//! `--fail-on outage`.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::memory_plan::MemoryPlan;
use crate::diagnosis::{RecoveryStep, ServerSetVerdict, ServingState};
use crate::kubernetes::ObjectRef;
use crate::rules::{Harm, OutageCause, ProbeSymptom};

/// The runtime facts of a workload, which its Pod template does not show.
#[derive(Debug, Default)]
pub(crate) struct WorkloadHistory {
    /// The incidents of the workload, the worst first.
    pub(crate) incidents: Vec<Incident>,
    pub(crate) adoption: AdoptionState,
    pub(crate) lowered_limit: Option<super::memory_plan::LoweredLimit>,
    pub(crate) memory_plan: MemoryPlan,
    /// The verdict on the running servers; `None` unless they were queried and this workload leads their set.
    pub(crate) verdict: Option<ServerSetVerdict>,
}

/// The progress of `plimsoll adopt` on a workload.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum AdoptionState {
    #[default]
    None,
    /// The workload has the annotation `plimsoll.dev/adopt`.
    Annotated,
    /// A restart has taken the maxmemory that `adopt --now` set.
    Lost,
    /// Each running server has the maxmemory of `adopt --now`, or was started with one.
    MaxmemorySet,
}

/// An event, such as an OOM kill, that has happened to one or more Pods of a workload.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Incident {
    pub(crate) workload: ObjectRef,
    /// For an operator's resource, the name of the component that the operator creates.
    pub(crate) component: Option<String>,
    pub(crate) kind: IncidentKind,
    pub(crate) message: String,
    pub(crate) container: Option<String>,
    /// The names of the affected Pods, the worst first. For `OlderRevision` and `WithoutPlan`, only Pods that lack the
    /// template's maxmemory are listed.
    pub(crate) pods: Vec<String>,
    /// The total restarts of the affected Pods, whatever their reason, since Kubernetes keeps only the last reason.
    pub(crate) restarts: u64,
    pub(crate) last_time: Option<Timestamp>,
    /// True if a container can't start or is in a crash loop, or if no Pod is ready.
    #[serde(rename = "down")]
    pub(crate) is_down: bool,
    /// True if a container is down or was killed within the last day, or if too few Pods are ready.
    #[serde(rename = "current")]
    pub(crate) is_current: bool,
    /// The category of the reason that Kubernetes gives for a Pod that is not ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) obstacle: Option<ReadinessBlocker>,
    /// The time since which too few Pods have been ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) since: Option<Timestamp>,
    pub(crate) likely_cause: Option<LikelyCause>,
    /// A description of the incident's cause, if that cause is not a finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) explanation: Option<String>,
    /// The fault that caused the incident, if there is evidence of one.
    #[serde(default, rename = "reason", skip_serializing_if = "Option::is_none")]
    pub(crate) fault: Option<OutageCause>,
    /// The command that shows the log of the terminated container.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) log_command: Option<String>,
    #[serde(skip)]
    pub(crate) recovery: Option<RecoveryStep>,
    /// The step for an OOM kill that no finding explains.
    #[serde(skip)]
    pub(crate) check_of_suspects: Option<RecoveryStep>,
    /// The kind of harm that a finding's rule must lead to for the finding to be a possible cause of this incident.
    #[serde(skip)]
    pub(crate) harm: Option<Harm>,
    #[serde(skip)]
    pub(crate) failed_probe: Option<FailedProbe>,
}

/// The probe that Events blame for the end of a container.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FailedProbe {
    /// `livenessProbe` or `startupProbe`.
    pub(crate) field: &'static str,
    /// `None` if no Event shows how it failed.
    pub(crate) symptom: Option<ProbeSymptom>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum IncidentKind {
    OomKilled,
    ProbeKilled,
    Crashed,
    CannotStart,
    OlderRevision,
    SentinelsOnOneNode,
    WithoutPlan,
    NotReady,
    NotServing,
    Degraded,
    WithoutMaxmemory,
}

/// The step at which a workload fails to get a ready Pod.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ReadinessBlocker {
    Node,
    Operator,
    Creation,
    Volume,
    Scheduling,
    Container,
    Probe,
    Termination,
    Unknown,
}

impl ReadinessBlocker {
    /// Returns the name of this blocker in JSON and in metrics.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Operator => "operator",
            Self::Creation => "creation",
            Self::Volume => "volume",
            Self::Scheduling => "scheduling",
            Self::Container => "container",
            Self::Probe => "probe",
            Self::Termination => "termination",
            Self::Unknown => "unknown",
        }
    }
}

/// The finding that explains an incident.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct LikelyCause {
    pub(crate) rule: String,
    pub(crate) fingerprint: String,
    pub(crate) message: String,
    /// The description of the finding's fix.
    #[serde(skip)]
    pub(crate) fix: Option<String>,
}

impl Incident {
    pub(crate) fn new(workload: ObjectRef, component: Option<String>, kind: IncidentKind, message: String) -> Self {
        Self {
            workload,
            component,
            kind,
            message,
            container: None,
            pods: Vec::new(),
            restarts: 0,
            last_time: None,
            is_down: false,
            is_current: false,
            obstacle: None,
            since: None,
            likely_cause: None,
            explanation: None,
            fault: None,
            log_command: None,
            recovery: None,
            check_of_suspects: None,
            harm: None,
            failed_probe: None,
        }
    }

    /// Returns a label of a few words for this incident, such as `OOMKilled earlier`.
    pub(crate) fn short_label(&self) -> &'static str {
        match self.kind {
            IncidentKind::OomKilled if self.is_current => "OOMKilled",
            IncidentKind::OomKilled => "OOMKilled earlier",
            IncidentKind::ProbeKilled
                if matches!(self.fault, Some(OutageCause::ProbeFailed | OutageCause::Loading)) =>
            {
                "killed by a probe"
            }
            IncidentKind::ProbeKilled if self.is_current => "stopped",
            IncidentKind::ProbeKilled => "restarted earlier",
            IncidentKind::Crashed if self.is_down => "crashes",
            IncidentKind::Crashed => "crashed",
            IncidentKind::CannotStart => "can't start",
            IncidentKind::OlderRevision => "older revision",
            IncidentKind::SentinelsOnOneNode => "Sentinels on one node",
            IncidentKind::WithoutPlan => "without its plan",
            IncidentKind::NotReady if self.is_down => "no ready Pod",
            IncidentKind::NotReady => "lacks ready Pods",
            IncidentKind::NotServing => "not serving",
            IncidentKind::Degraded => "degraded",
            IncidentKind::WithoutMaxmemory => "without maxmemory",
        }
    }

    /// Returns true for an outage, or for a container that ended within a day. A mere lack of some ready Pods is neither.
    pub(crate) fn is_outage_or_recent_crash(&self) -> bool {
        let still_serves =
            matches!(self.kind, IncidentKind::NotReady | IncidentKind::Degraded | IncidentKind::WithoutMaxmemory);
        self.is_down || (self.is_current && !still_serves)
    }

    /// Returns true for a container that ended, and runs again.
    pub(crate) fn has_recovered(&self) -> bool {
        !self.is_down
            && matches!(self.kind, IncidentKind::OomKilled | IncidentKind::ProbeKilled | IncidentKind::Crashed)
    }

    pub(crate) fn is_current_oom_kill(&self) -> bool {
        self.kind == IncidentKind::OomKilled && self.is_current
    }

    /// Returns the incident's message, followed by its explanation if it has one.
    pub(crate) fn message_with_explanation(&self) -> String {
        match &self.explanation {
            Some(explanation) => format!("{}; {explanation}", self.message),
            None => self.message.clone(),
        }
    }

    /// Returns true if this incident is of `kind`, and lists Pods that lack the template's maxmemory.
    pub(crate) fn is_kind_with_pods_lacking_maxmemory(&self, kind: IncidentKind) -> bool {
        self.kind == kind && !self.pods.is_empty()
    }
}

/// Returns true if the servers of a workload do not serve, or if none of its Pods works.
pub(in crate::report) fn is_outage<'a>(
    incidents: impl IntoIterator<Item = &'a Incident>,
    verdict: Option<&ServerSetVerdict>,
    replicas: Option<u64>,
) -> bool {
    let mut failing = BTreeSet::new();
    for incident in incidents.into_iter().filter(|incident| incident.is_down) {
        if matches!(incident.kind, IncidentKind::NotServing | IncidentKind::NotReady) {
            return true;
        }
        failing.extend(&incident.pods);
    }
    // The verdict overrides the state of the Pods, since a server that has just left a crash loop already serves again.
    let serves = verdict.is_some_and(|verdict| verdict.diagnosis.state == ServingState::Serving);
    !serves && u64::try_from(failing.len()).is_ok_and(|failing| failing >= replicas.unwrap_or(1).max(1))
}

#[cfg(test)]
mod tests {
    use super::ReadinessBlocker;

    #[test]
    fn uses_the_same_blocker_names_in_metrics_and_json() {
        for blocker in [
            ReadinessBlocker::Node,
            ReadinessBlocker::Operator,
            ReadinessBlocker::Creation,
            ReadinessBlocker::Volume,
            ReadinessBlocker::Scheduling,
            ReadinessBlocker::Container,
            ReadinessBlocker::Probe,
            ReadinessBlocker::Termination,
            ReadinessBlocker::Unknown,
        ] {
            assert_eq!(serde_json::json!(blocker), blocker.name());
        }
    }
}
