//! The reasons not to write a change for a server that is already running.

use std::fmt;

use super::finding_id::FindingId;
use crate::kubernetes::ObjectRef;
use crate::purpose::{PURPOSE, Purpose};
use crate::rules::Precaution;

/// A reason not to write a change for a server that is deployed.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Danger {
    /// A rule of `check --before` reports harm. `is_refused` is true if the API server would reject the update.
    Harm {
        id: FindingId,
        message: String,
        step: String,
        is_refused: bool,
    },
    /// The change introduces a finding that fails `check`, or makes such a finding worse.
    NewFinding(FindingId),
    /// The server's data may not fit under a new memory limit or maxmemory.
    DataMayNotFit,
    /// The restart can lose keys of a server that is not known to be a cache. It has the purpose of a queue or a store.
    LosesData(Option<Purpose>),
    /// The server would stop without a final save, and is not known to be a cache.
    MissesFinalSave,
    /// The edit declares a cache, after which a restart or a maxmemory would be allowed to drop keys.
    DeclaresCache,
    LosesCluster,
    SharesFolder,
    /// The restart would undo `CONFIG SET appendonly yes`, which the user must run before a withheld suggestion.
    UndoesAofPrecaution,
    /// The change would restart the server only for CPU values, a default value, or findings of severity info.
    NeedlessRestart,
    /// The server still needs a first or lower maxmemory, which would restart it again.
    WaitsForMaxmemory,
    /// The restarted Pods run servers or Sentinels, and it is unknown which master the Sentinels watch.
    MayLeaveNoMaster,
    /// The change sets an eviction policy without a maxmemory, so the policy would have no effect.
    EvictionPolicyWithoutMaxmemory,
    /// The Sentinels would restart at the same time as the servers of this workload.
    RestartsWithServers(ObjectRef),
}

impl Danger {
    /// Returns true if the danger comes from the restart itself, whichever change triggers it.
    pub(super) fn is_caused_by_restart(&self) -> bool {
        !matches!(
            self,
            Self::Harm { .. }
                | Self::NewFinding(_)
                | Self::DataMayNotFit
                | Self::EvictionPolicyWithoutMaxmemory
                | Self::DeclaresCache
        )
    }

    /// Returns true if the change is only postponed until another change is made.
    pub(super) fn only_waits_for_another_change(&self) -> bool {
        matches!(self, Self::NeedlessRestart | Self::WaitsForMaxmemory | Self::EvictionPolicyWithoutMaxmemory)
    }

    /// Returns true if `fix --new` may write the change once the user has taken the manual step in the message.
    pub(super) fn can_be_written_after_manual_step(&self) -> bool {
        !matches!(self, Self::NewFinding(_) | Self::RestartsWithServers(_))
    }

    pub(super) fn is_rejected_by_api_server(&self) -> bool {
        matches!(self, Self::Harm { is_refused: true, .. })
    }

    /// Returns true if advice with these precautions already deals with the danger.
    pub(super) fn is_covered_by(&self, precautions: &[Precaution]) -> bool {
        precautions.iter().any(|precaution| match self {
            Self::SharesFolder => matches!(precaution, Precaution::DropRollingUpdate(_)),
            Self::UndoesAofPrecaution => *precaution == Precaution::TurnOnAof,
            Self::DataMayNotFit => *precaution == Precaution::CheckUsedMemory,
            Self::LosesCluster => *precaution == Precaution::AcceptClusterLoss,
            Self::LosesData(_) => matches!(
                precaution,
                Precaution::DrainQueue
                    | Precaution::TurnOnAof
                    | Precaution::CopyKeysToSpareServer
                    | Precaution::AcceptKeyLoss
                    | Precaution::AcceptClusterLoss
            ),
            _ => false,
        })
    }

    /// Describes the harm in words that hold for each server that has this danger, so that they are printed once.
    pub(super) fn describe_harm(&self) -> String {
        let harm = match self {
            Self::Harm { message, .. } => message,
            Self::NewFinding(id) => return format!("`check` would then fail for {}", id.rule),
            Self::DataMayNotFit => {
                "a server that holds more than its new maxmemory or limit drops keys, refuses writes or is killed"
            }
            Self::LosesData(_) => {
                return format!(
                    "a restart can lose the data of a server that is not declared a cache (`{PURPOSE}: cache`)"
                );
            }
            Self::MissesFinalSave => "a server that makes no final save loses the writes since its last snapshot",
            Self::DeclaresCache => "a server that is declared a cache may lose its keys",
            Self::LosesCluster => "each node loses its nodes.conf with its Pod, so the restart leaves no Cluster",
            Self::SharesFolder => {
                "a rolling update would put two servers on one folder, and lose the writes since the last snapshot"
            }
            Self::UndoesAofPrecaution => "a restart would undo `CONFIG SET appendonly yes`",
            Self::NeedlessRestart => "a minor change is not worth a restart",
            Self::WaitsForMaxmemory => "a change waits for the maxmemory, so that the server restarts only once",
            Self::EvictionPolicyWithoutMaxmemory => "an eviction policy does nothing without a maxmemory",
            Self::MayLeaveNoMaster => "it is unknown which master the Sentinels watch, so a rollout may leave none",
            Self::RestartsWithServers(_) => "Sentinels that restart together with their servers can leave no master",
        };
        harm.to_owned()
    }

    /// Returns the step that comes before the change, in the imperative.
    pub(super) fn describe_step(&self) -> String {
        const MOVE: &str = "move its data to a volume (docs/moving-data.md)";
        let step = match self {
            Self::Harm { step, .. } => step,
            Self::NewFinding(id) => {
                return format!("add what `plimsoll explain {0}` advises to the same change", id.rule);
            }
            Self::DataMayNotFit => "check that its used_memory fits the new size",
            Self::LosesData(Some(Purpose::Queue)) => {
                return format!("{}, or {MOVE}", Precaution::DrainQueue.format_instruction(false));
            }
            Self::LosesData(Some(_)) => MOVE,
            Self::LosesData(None) => {
                return format!("{MOVE}, or {}", Precaution::AcceptKeyLoss.format_instruction(true));
            }
            Self::MissesFinalSave => "stop its writers and run `SAVE`",
            Self::DeclaresCache => "make sure that it is a cache",
            Self::LosesCluster => return Precaution::AcceptClusterLoss.format_instruction(false),
            Self::SharesFolder => "set the strategy to Recreate",
            Self::UndoesAofPrecaution => "turn the append-only file on, and deploy that in the same change",
            Self::NeedlessRestart => "wait for a change that is worth a restart",
            Self::WaitsForMaxmemory | Self::EvictionPolicyWithoutMaxmemory => "set its maxmemory in the same change",
            Self::MayLeaveNoMaster => {
                "prepare to deploy the servers and the Sentinels together in a planned stop (docs/fix.md#a-planned-stop)"
            }
            Self::RestartsWithServers(servers) => {
                return format!(
                    "deploy the changes of {servers}, and wait until the Sentinels agree on a master (a single change \
                     that restarts both needs a planned stop)"
                );
            }
        };
        step.to_owned()
    }

    /// Returns the step for a place that does not describe the harm. The advice of a rule makes no sense without it.
    pub(super) fn describe_step_with_cause(&self) -> String {
        match self {
            Self::Harm { message, step, .. } => format!("note that {message} ({step})"),
            _ => self.describe_step(),
        }
    }
}

impl fmt::Display for Danger {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Harm { message, step, .. } => write!(out, "{message}: {step}"),
            _ => write!(out, "{}; first {}", self.describe_harm(), self.describe_step()),
        }
    }
}
