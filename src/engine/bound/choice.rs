//! A chosen maxmemory, the reasons to withhold it in their order, and their words. Other fixes share those reasons.

use jiff::Timestamp;

use crate::command::{AdoptAction, Scope, format_adopt_in_message};
use crate::kubernetes::ObjectRef;
use crate::purpose::{PURPOSE, Purpose};
use crate::rules::Derived;
use crate::rules::maxmemory::size;
use crate::workload::Container;

/// The formula that the mark records for a maxmemory that was kept instead of derived.
pub(crate) const KEPT: &str = "kept";

/// The value is written if there is no reason against it. A withheld value is still shown as advice.
#[derive(Default)]
pub(crate) struct Choice {
    pub(crate) value: Option<Bound>,
    /// The strongest first.
    pub(crate) reasons: Vec<Reason>,
}

impl Choice {
    pub(super) fn write(value: Bound) -> Self {
        Self { value: Some(value), reasons: Vec::new() }
    }

    pub(super) fn adopt(bytes: u64) -> Self {
        Self::write(Bound { bytes, source: Source::Adopted, formula: None })
    }

    pub(crate) fn into_written(self) -> Option<Bound> {
        if self.reasons.is_empty() { self.value } else { None }
    }
}

pub(crate) struct Bound {
    pub(crate) bytes: u64,
    pub(crate) source: Source,
    pub(super) formula: Option<String>,
}

impl Bound {
    /// Returns the limit and the formula that the mark records beside the value.
    pub(crate) fn origin(&self, server: &Container) -> Option<Derived> {
        Some(Derived { limit: server.memory.limit_text()?, by: self.formula.clone()? })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    Derived,
    Owned,
    Rollback,
    Previous,
    Adopted,
    Resource,
}

impl Source {
    /// Returns `None` for a derived value, which its rule explains, and for one that only a Pod gets.
    pub(crate) fn describe(self) -> Option<&'static str> {
        match self {
            Self::Derived | Self::Resource => None,
            Self::Rollback => Some("this revision ran with it"),
            Self::Owned | Self::Previous => Some("it had a maxmemory before"),
            Self::Adopted => Some("`plimsoll adopt` chose it"),
        }
    }
}

/// The size of the data that `plimsoll adopt` has measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Measured {
    pub(crate) bytes: u64,
    pub(crate) time: Timestamp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reason {
    OptedOut,
    RollbackRanWithout,
    WouldEvict(Purpose),
    MisspeltPurpose,
    BelowData(Measured),
    MayHoldData,
    OldVolume,
    OwnerHadOne,
}

impl Reason {
    /// Returns `None` for a reason that the rule or the opt-out words, or that nobody is shown.
    pub(crate) fn describe(self, workload: &ObjectRef) -> Option<String> {
        Some(match self {
            Self::OptedOut | Self::MayHoldData | Self::OwnerHadOne => return None,
            Self::RollbackRanWithout => "this revision ran without it".to_owned(),
            Self::WouldEvict(purpose) => format!("this {purpose} would evict keys"),
            Self::MisspeltPurpose => format!("its annotation {PURPOSE} names no purpose"),
            Self::BelowData(Measured { bytes, time }) => format!(
                "it held {} on {}; raise the limit, or measure again with {}",
                size::format_mb_rounded_up(bytes),
                time.strftime("%Y-%m-%d"),
                format_adopt_in_message(Scope::of(workload), AdoptAction::Record)
            ),
            Self::OldVolume => "its volume may hold keys that would be evicted".to_owned(),
        })
    }
}

/// What withholds any value.
#[derive(Default)]
pub(crate) struct Vetoes {
    /// The workload opts out, and the policy would not deny it for that.
    pub(crate) is_opted_out: bool,
    /// Only outside `enforce`, or out of an unfinished rollout: any other template would replace the Pods that survived.
    pub(crate) rollback_ran_without: bool,
    /// A queue or store whose first maxmemory would wake its eviction policy, which drops keys without any error.
    pub(crate) would_evict: Option<Purpose>,
}

impl Vetoes {
    pub(crate) fn list(&self) -> Vec<Reason> {
        let mut reasons = Vec::from_iter(self.is_opted_out.then_some(Reason::OptedOut));
        reasons.extend(self.rollback_ran_without.then_some(Reason::RollbackRanWithout));
        reasons.extend(self.would_evict.map(Reason::WouldEvict));
        reasons
    }
}

/// What withholds a derived value.
#[derive(Default)]
pub(crate) struct Risks {
    /// The value drops data, and the annotation may have been meant to name a queue.
    pub(crate) is_purpose_misspelt: bool,
    /// Set only for the first maxmemory of a running server.
    pub(crate) measured: Option<Measured>,
    /// The rule finds its fix unsafe: the server is neither new nor adopted, Plimsoll doesn't own the value, and the
    /// policy's `existing` doesn't allow it. In the audit, also if a running server holds more than the value.
    pub(crate) may_hold_data: bool,
    /// A server that is not a declared cache is created over an old volume, and would evict what it loads.
    pub(crate) may_evict_old_keys: bool,
}

impl Risks {
    pub(crate) fn find_first(&self, maxmemory: Option<u64>) -> Option<Reason> {
        let misspelt = self.is_purpose_misspelt.then_some(Reason::MisspeltPurpose);
        misspelt
            .or_else(|| self.find_data_above(maxmemory?))
            .or(self.may_hold_data.then_some(Reason::MayHoldData))
            .or(self.may_evict_old_keys.then_some(Reason::OldVolume))
    }

    pub(super) fn find_data_above(&self, maxmemory: u64) -> Option<Reason> {
        self.measured.filter(|measured| measured.bytes > maxmemory).map(Reason::BelowData)
    }
}
