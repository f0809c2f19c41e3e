//! The result of diagnosing a set of servers, which states whether a client can connect and write to exactly one
//! master.

use serde::{Deserialize, Serialize};

use super::cure::{ContainerCli, RecoveryStep};
use super::member::RedisInstance;
use crate::kubernetes::ObjectRef;
use crate::rules::OutageCause;

/// The health of a set of servers. The variants are ordered from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ServingState {
    NotServing,
    /// Writes succeed, but a part of the set does not work.
    Degraded,
    /// A server was not queried, or the set is in transition, such as during a failover.
    Unknown,
    Serving,
}

/// The serving state of a set of servers, with its cause and the recovery step.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Diagnosis {
    pub(crate) state: ServingState,
    #[serde(rename = "reason")]
    pub(crate) fault: Option<OutageCause>,
    pub(crate) message: String,
    /// The recovery step; `None` if nothing is wrong, or if the step has to be derived from a Pod's status.
    #[serde(skip)]
    pub(crate) cure: Option<RecoveryStep>,
    /// The container whose log may explain the fault; `None` if there is no log to read.
    #[serde(skip)]
    pub(crate) witness: Option<ContainerCli>,
    /// True if the serving state is unknown because a server that may be the master does not answer.
    #[serde(skip)]
    pub(crate) may_be_down: bool,
}

/// The diagnosis of one set of servers.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ServerSetVerdict {
    /// The workload that should contain the master. With an operator, this is a component and not the custom resource.
    pub(crate) workload: ObjectRef,
    /// The other workloads with servers or Sentinels of the set.
    pub(crate) others: Vec<ObjectRef>,
    #[serde(flatten)]
    pub(crate) diagnosis: Diagnosis,
}

impl ServingState {
    /// Returns the state's name in JSON output and in metrics.
    pub(crate) fn json_name(self) -> &'static str {
        match self {
            Self::NotServing => "not-serving",
            Self::Degraded => "degraded",
            Self::Unknown => "unknown",
            Self::Serving => "serving",
        }
    }

    pub(crate) fn display_name(self) -> &'static str {
        if self == Self::NotServing { "not serving" } else { self.json_name() }
    }
}

impl Diagnosis {
    pub(crate) fn outage(fault: OutageCause, message: impl Into<String>) -> Self {
        Self { state: ServingState::NotServing, fault: Some(fault), ..Self::unknown(message) }
    }

    pub(super) fn degraded(fault: OutageCause, message: impl Into<String>) -> Self {
        Self::outage(fault, message).soften_to_degraded_if(true)
    }

    pub(crate) fn unknown(message: impl Into<String>) -> Self {
        Self {
            state: ServingState::Unknown,
            fault: None,
            message: message.into(),
            cure: None,
            witness: None,
            may_be_down: false,
        }
    }

    pub(super) fn serving(message: String) -> Self {
        Self { state: ServingState::Serving, ..Self::unknown(message) }
    }

    pub(crate) fn soften_to_degraded_if(self, may_still_serve_clients: bool) -> Self {
        if may_still_serve_clients { Self { state: ServingState::Degraded, ..self } } else { self }
    }

    pub(crate) fn with_recovery_step(self, step: RecoveryStep) -> Self {
        Self { cure: Some(step), ..self }
    }

    pub(super) fn with_container_whose_log_may_explain_fault(self, instance: &RedisInstance) -> Self {
        Self { witness: instance.endpoint.console.clone(), ..self }
    }

    /// Returns true if an administrator should act. A set that is degraded only by a stopped Pod does not count: that
    /// happens in every rollout, and Pod failures are reported separately.
    pub(crate) fn should_report_as_incident(&self) -> bool {
        match self.state {
            ServingState::NotServing => true,
            ServingState::Degraded => self.fault != Some(OutageCause::ServerDown),
            ServingState::Unknown | ServingState::Serving => false,
        }
    }
}

impl ServerSetVerdict {
    /// Replaces the verdict's diagnosis if the given diagnosis is worse.
    pub(crate) fn replace_diagnosis_if_worse(&mut self, diagnosis: &Diagnosis) {
        if diagnosis.state < self.diagnosis.state {
            self.diagnosis = diagnosis.clone();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ServingState;

    #[test]
    fn a_state_has_the_same_name_in_metrics_and_in_json() {
        for state in [ServingState::NotServing, ServingState::Degraded, ServingState::Unknown, ServingState::Serving] {
            assert_eq!(serde_json::json!(state), state.json_name());
        }
    }
}
