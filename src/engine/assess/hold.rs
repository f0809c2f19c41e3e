//! The reasons why a fix is not applied as its rule proposed it.

use crate::engine::request::intent::OPT_OUT;
use crate::kubernetes::Pointer;
use crate::rules::Withheld;

/// A reason to leave a fix out or to cut it down, or not to demand it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Hold {
    /// The fix could harm a server or its data.
    Risk(Withheld),
    /// The workload opts out.
    OptedOut,
    /// The fix changes a request that the container reads.
    RequestRead,
    /// The policy's `delivery` keeps the directive out of the object.
    NotDelivered,
    /// A quota or a LimitRange would refuse the Pods.
    NoRoom(String),
    /// The Pods would fit no node, or an autoscaler sets their memory. A value that the fix set earlier does not stay.
    Unschedulable(String),
    /// An operator's resource can't take the fix.
    Obstacle(Obstacle),
    /// The object came past the mutation, which would have applied the fix.
    NotMutated(Withheld),
    /// The memory request has run as it is. The finding is not denied, unless that past can be forged.
    RanAsItIs,
    /// The fix is not demanded over old data. The finding is not denied, whoever may have made that data up.
    OldData,
    /// The fix is applied with a lower maxmemory than the limit allows. The text is the warning.
    KeptLower(String),
}

/// The reason why a fix is not written to a field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Obstacle {
    /// The operator stops sending at this line.
    RefusedLine(Pointer),
    /// Any other, with the way around it.
    Other(String),
}

impl Hold {
    /// Returns true if no mutation applies the fix.
    pub(super) fn stops_mutation(&self) -> bool {
        match self {
            Self::Risk(_)
            | Self::OptedOut
            | Self::RequestRead
            | Self::NotDelivered
            | Self::NoRoom(_)
            | Self::Unschedulable(_)
            | Self::Obstacle(_) => true,
            Self::NotMutated(_) | Self::RanAsItIs | Self::OldData | Self::KeptLower(_) => false,
        }
    }

    /// Returns true if the fix needs the user's word.
    pub(super) fn makes_unsafe(&self) -> bool {
        matches!(self, Self::Risk(_) | Self::OptedOut | Self::RequestRead)
    }

    /// Returns its value for the released `Fix::withheld`.
    pub(crate) fn to_withheld(&self) -> Option<Withheld> {
        match self {
            Self::Risk(withheld) | Self::NotMutated(withheld) => Some(withheld.clone()),
            Self::OptedOut => Some(Withheld { why: format!("it is annotated {OPT_OUT}"), is_adoptable: false }),
            _ => None,
        }
    }

    /// Returns its value for the released `Fix::no_room`.
    pub(super) fn no_room(&self) -> Option<&str> {
        match self {
            Self::NoRoom(why) | Self::Unschedulable(why) => Some(why),
            _ => None,
        }
    }
}
