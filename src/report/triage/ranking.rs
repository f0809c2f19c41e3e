//! The data types for the result of an audit's triage: risks, data growth and next steps.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::incident::Incident;
use super::memory_plan::MemoryPlan;
use crate::diagnosis::ServerSetVerdict;
use crate::kubernetes::ObjectRef;

/// The parts of a report that only an audit has.
#[derive(Debug, Default)]
pub(crate) struct Triage {
    /// The risk assessment of each workload, in the order of the report's workloads.
    pub(crate) assessments: Vec<RiskAssessment>,
    pub(crate) steps: Vec<AuditNextStep>,
    /// The rules that `--rule` selected; empty for all rules.
    pub(crate) rules: Vec<String>,
    /// Each workload with each rule that its next rollout fixes.
    pub(crate) fixed_by_rollout: BTreeSet<(ObjectRef, String)>,
}

/// The risk level of a workload. The worst variant comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum WorkloadRisk {
    /// No Pod is ready, a container is down or keeps ending, or a server refuses commands.
    Dying,
    /// The server is reachable from outside the cluster without a password.
    Open,
    /// The server will be OOM-killed once its data grows enough.
    WillDie,
    /// The server has a maxmemory only until its next restart, and will then be OOM-killed once its data grows enough.
    UntilRestart,
    /// The workload has a finding of high severity, or an incident that is not severe enough for `Dying`.
    #[serde(rename = "at-risk")]
    Endangered,
    /// Plimsoll could not determine the role of the workload's containers, or its maxmemory.
    Unknown,
    /// The workload has no finding of high severity.
    Low,
    /// The workload is scaled to zero.
    Idle,
}

/// The risk of a workload with its reasons.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct RiskAssessment {
    pub(crate) risk: WorkloadRisk,
    /// True if it fails at this moment, and has not merely done so.
    pub(crate) is_failing: bool,
    /// True if an adopted server runs without its maxmemory.
    pub(crate) has_lost_bound: bool,
    pub(crate) incidents: Vec<Incident>,
    pub(crate) verdict: Option<ServerSetVerdict>,
    pub(crate) growth: DataGrowthOutlook,
    /// True if `adopt` has bounded the running servers, and the next rollout makes that permanent.
    pub(crate) is_adopted: bool,
    /// True if the webhook adds a memory limit at the next rollout.
    pub(crate) gets_limit: bool,
    pub(crate) lowered_limit: Option<super::memory_plan::LoweredLimit>,
    pub(crate) memory_plan: MemoryPlan,
    /// The percentage of its memory limit that the fullest server uses; `None` if that is unmeasured or below 50.
    pub(crate) memory_usage_percent: Option<u64>,
    /// A description of the workload's memory problem; empty if there is none.
    pub(crate) memory_problem: String,
    /// False if the workload has no finding of the rules that `--rule` selected.
    pub(crate) is_shown: bool,
    /// The numbers of the workload's high, medium and low findings.
    pub(super) finding_counts: [usize; 3],
}

impl WorkloadRisk {
    pub(crate) fn display_label(self) -> &'static str {
        match self {
            Self::Dying => "dying now",
            Self::Open => "open",
            Self::WillDie => "will die",
            Self::UntilRestart => "bounded now",
            Self::Endangered => "at risk",
            Self::Unknown => "unknown",
            Self::Low => "low",
            Self::Idle => "idle",
        }
    }
}

/// The outlook for a workload as its data grows: either a maxmemory stops the growth in time, or the reason why none
/// does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DataGrowthOutlook {
    /// No OOM kill is expected: a maxmemory stops the growth in time, or the facts are unknown, or no server runs.
    Bounded,
    /// Only the running servers have a maxmemory that fits, so a restart loses it. The size is known if they were
    /// queried.
    BoundedUntilRestart(Option<u64>),
    /// The configuration has no maxmemory.
    Unbounded,
    /// The maxmemory is too large for the memory limit.
    MaxmemoryTooLarge,
    /// The Pod template has a maxmemory that Pods of an older revision lack.
    OldPodsUnbounded,
    /// The plan has a maxmemory that some Pods did not get.
    PodsMissedPlan,
    /// An operator's Pods start without a maxmemory, and the operator may not have sent one since.
    PodsStartUnbounded,
    /// A running server is near its memory limit, or has lost its configured maxmemory.
    RunningServerAtRisk,
}

/// A step that an audit recommends, with its command.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct AuditNextStep {
    pub(crate) risk: WorkloadRisk,
    pub(crate) message: String,
    /// The shell command for the step; empty if the step needs a decision by the user.
    pub(crate) command: String,
    /// The commands and instructions of a step that a person takes one at a time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) manual: Vec<String>,
    pub(crate) workloads: Vec<ObjectRef>,
}

impl AuditNextStep {
    /// Lists the lines of the command, and then the manual ones.
    pub(crate) fn list_lines(&self) -> impl Iterator<Item = String> {
        self.list_command_lines().chain(self.manual.iter().map(|line| crate::kubernetes::to_printable_line(line)))
    }

    /// Lists the lines of the command. Only a step of rollouts has several.
    pub(crate) fn list_command_lines(&self) -> impl Iterator<Item = String> {
        let lines = self.command.split_terminator(|letter| letter == '\n' && self.risk == WorkloadRisk::UntilRestart);
        lines.map(crate::kubernetes::to_printable_line)
    }
}
