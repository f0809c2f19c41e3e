//! The reasons why a fix is not applied as its rule proposed it.

use crate::engine::request::intent::OPT_OUT;
use crate::kubernetes::Pointer;
use crate::rules::Withheld;

/// A reason to withhold a fix, to reduce it, or not to deny a workload that lacks it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum WithholdReason {
    /// The fix could harm a server or its data.
    Risk(Withheld),
    /// The workload opts out.
    OptedOut,
    /// The fix changes a memory request that the container reads through a `resourceFieldRef`.
    ContainerReadsRequest,
    /// The policy's `delivery` setting forbids writing the directive into the object.
    DeliveryForbidden,
    /// A quota or a LimitRange would refuse the Pods.
    NoCapacity(String),
    /// The Pods would fit on no node, or an autoscaler sets their memory. A value that this fix wrote earlier is not
    /// preserved either.
    Unschedulable(String),
    /// The fix can't be written to the operator's resource.
    FieldBlocked(FieldBlocker),
    /// The object missed the mutating webhook, which would have applied the fix.
    MissedMutation(Withheld),
    /// The workload has already run with this memory request. The finding is not denied, unless the prior state can be
    /// forged.
    RanWithSameRequest,
    /// The fix is not required, because the server may have existing data. The finding is not denied, even if the
    /// evidence of that data can be forged.
    ExistingData,
    /// The fix is applied with a lower maxmemory than the limit allows. The string is the warning for the user.
    MaxmemoryKeptLower(String),
}

/// The reason why a fix is not written to a field of an operator's resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum FieldBlocker {
    /// The server rejects this configuration line, and the operator sends no later line.
    RefusedLine(Pointer),
    /// Any other reason, as a message that includes the workaround.
    Other(String),
}

impl WithholdReason {
    /// Returns true if this reason prevents a mutation from applying the fix.
    pub(super) fn prevents_applying_fix(&self) -> bool {
        match self {
            Self::Risk(_)
            | Self::OptedOut
            | Self::ContainerReadsRequest
            | Self::DeliveryForbidden
            | Self::NoCapacity(_)
            | Self::Unschedulable(_)
            | Self::FieldBlocked(_) => true,
            Self::MissedMutation(_) | Self::RanWithSameRequest | Self::ExistingData | Self::MaxmemoryKeptLower(_) => {
                false
            }
        }
    }

    /// Returns true if this reason makes the fix unsafe, so that it needs the user's consent.
    pub(super) fn makes_fix_unsafe(&self) -> bool {
        matches!(self, Self::Risk(_) | Self::OptedOut | Self::ContainerReadsRequest)
    }

    /// Returns the value for `Fix::withheld`, if this reason has one.
    pub(crate) fn to_withheld(&self) -> Option<Withheld> {
        match self {
            Self::Risk(withheld) | Self::MissedMutation(withheld) => Some(withheld.clone()),
            Self::OptedOut => Some(Withheld { why: format!("it is annotated {OPT_OUT}"), is_adoptable: false }),
            _ => None,
        }
    }

    /// Returns the message for `Fix::no_room`, if this reason is a lack of capacity.
    pub(super) fn capacity_shortage_reason(&self) -> Option<&str> {
        match self {
            Self::NoCapacity(why) | Self::Unschedulable(why) => Some(why),
            _ => None,
        }
    }
}
