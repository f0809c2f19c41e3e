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
    /// The restart loses keys, and the server is not known to be a cache. `effect` describes the loss.
    LosesData {
        /// The server's purpose if it is a queue or a store; otherwise `None`.
        purpose: Option<Purpose>,
        effect: String,
    },
    /// The edit declares a cache, after which a restart or a maxmemory would be allowed to drop keys.
    DeclaresCache,
    LosesCluster,
    SharesFolder,
    /// The restart would undo `CONFIG SET appendonly yes`, which the user must run before a withheld suggestion.
    UndoesAofPrecaution,
    /// The change would restart the server only to set CPU values or a default value.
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
}

impl fmt::Display for Danger {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Harm { message, step, .. } => write!(out, "{message}: {step}"),
            Self::NewFinding(id) => write!(out, "`check` would then fail for {0}; follow the advice of `plimsoll explain {0}` in the same change", id.rule),
            Self::DataMayNotFit => {
                let step = Precaution::CheckUsedMemory.format_instruction(false);
                write!(out, "a full server would refuse writes or drop keys; first {step}")
            }
            Self::LosesData { purpose: None, effect } => write!(
                out,
                "it is not declared a cache, and applying this {effect}. First move its data to a volume \
                 (docs/moving-data.md), or {}; a cache takes `{PURPOSE}: cache`",
                Precaution::AcceptKeyLoss.format_instruction(false)
            ),
            Self::LosesData { purpose: Some(purpose), effect } => {
                write!(out, "it is a {purpose}, and applying this {effect}. First move its data to a volume (docs/moving-data.md)")
            }
            Self::DeclaresCache => out.write_str("it would be declared a cache, which may lose its keys; first make sure that it is one"),
            Self::LosesCluster => {
                let step = Precaution::AcceptClusterLoss.format_instruction(false);
                write!(out, "each node loses its nodes.conf with its Pod, so the restart leaves no Cluster: first {step}")
            }
            Self::SharesFolder => {
                out.write_str("its rolling update would put two servers on one folder, and lose the writes since the last snapshot; first set the strategy to Recreate")
            }
            Self::UndoesAofPrecaution => out.write_str(
                "a restart would undo `CONFIG SET appendonly yes`; apply this together with the append-only file, and let no \
                 restart come between that step and the edit",
            ),
            Self::NeedlessRestart => {
                out.write_str("a CPU value or a default is not worth a restart; it is written with the next change that is")
            }
            Self::WaitsForMaxmemory => out.write_str("this waits for the maxmemory, so that the server restarts only once"),
            Self::MayLeaveNoMaster => out.write_str(
                "it is unknown which master the Sentinels watch, so a rollout may leave none. Write the changes of the servers \
                 and the Sentinels, and deploy them together in a planned stop (docs/fix.md#a-planned-stop)",
            ),
            Self::EvictionPolicyWithoutMaxmemory => out.write_str("an eviction policy does nothing without a maxmemory, so it waits for that"),
            Self::RestartsWithServers(servers) => write!(
                out,
                "Sentinels would restart together with {servers}, which can leave no master. First deploy the other \
                 changes, and wait until the Sentinels agree on a master. A single change that restarts both needs a planned \
                 stop"
            ),
        }
    }
}
