//! The risks that editing a chart poses to releases with other values, which can't be rendered from this repository.

use super::amount::QuantitySource;
use super::state::RenderedFix;
use super::tree::FieldChange;
use super::unwritable::UnwritableReason;
use crate::kubernetes::Pointer;
use crate::rules::{Derived, Edit, Stage};

#[derive(Clone, Copy)]
pub(super) enum ChartEditRisk<'a> {
    /// A directive whose value is only right for the current memory limit.
    Size { name: &'a str, value: &'a str, derived: &'a Derived },
    /// A raised memory request, which may exceed the limit of another release.
    Request,
    /// A newly added memory limit, or the request that is added with it.
    FirstLimit,
    /// An immutable field, which would make the upgrade of an installed release fail.
    Immutable,
}

impl<'a> ChartEditRisk<'a> {
    /// Returns the risk of making `change` in the chart itself, given how the template produces the memory limit.
    pub(super) fn find_for_change(
        fix: &'a RenderedFix,
        change: &FieldChange,
        limit_source: &QuantitySource,
    ) -> Option<Self> {
        if matches!(change.at.as_str(), "/spec/clusterIP" | "/spec/serviceName") {
            return Some(Self::Immutable);
        }
        if *limit_source == QuantitySource::Literal {
            return None;
        }
        match fix.edits() {
            [Edit::Directive { name, value, derived: Some(derived), .. }] => {
                // The change may not contain the size: it may only prepare the delivery, or an operator may take a
                // percentage.
                let size = value.split(' ').next()?;
                change.new.to_string().contains(size).then_some(Self::Size { name, value, derived })
            }
            _ if fix.stage() == Some(Stage::Limit) => Some(Self::FirstLimit),
            _ if is_memory_request(&change.at) => Some(Self::Request),
            _ => None,
        }
    }

    /// Returns the reason why the change is not written into the chart, with advice for the user.
    pub(super) fn to_unwritable_reason(self) -> UnwritableReason {
        match self {
            Self::Size { name, .. } => UnwritableReason::FixedSize(name.to_owned()),
            Self::Request => UnwritableReason::RaisedRequest,
            Self::FirstLimit => UnwritableReason::FirstLimit,
            Self::Immutable => UnwritableReason::Immutable,
        }
    }
}

pub(super) fn is_memory_request(at: &Pointer) -> bool {
    at.as_str().ends_with("/requests/memory")
}
