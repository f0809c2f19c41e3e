//! The harm that an edit of a chart may do to releases with other values, which no rendering here shows.

use super::amount::Amount;
use super::state::RenderedFix;
use super::tree::Change;
use super::unwritable::Unwritable;
use crate::kubernetes::Pointer;
use crate::rules::{Derived, Edit, Stage};

#[derive(Clone, Copy)]
pub(super) enum Hazard<'a> {
    /// A directive that suits only the present limit.
    Size { name: &'a str, value: &'a str, derived: &'a Derived },
    /// A request that may exceed another limit.
    Request,
    /// A first limit, or the request that comes with it.
    FirstLimit,
    /// A field that no installed release can change.
    Immutable,
}

impl<'a> Hazard<'a> {
    /// Returns the hazard of one change of a fix, given the source of the server's limit.
    pub(super) fn of(step: &'a RenderedFix, change: &Change, limit: &Amount) -> Option<Self> {
        if matches!(change.at.as_str(), "/spec/clusterIP" | "/spec/serviceName") {
            return Some(Self::Immutable);
        }
        if *limit == Amount::Literal {
            return None;
        }
        match step.edits() {
            [Edit::Directive { name, value, derived: Some(derived), .. }] => {
                // A change may only prepare the delivery, and an operator may take a percentage.
                let size = value.split(' ').next()?;
                change.new.to_string().contains(size).then_some(Self::Size { name, value, derived })
            }
            _ if step.stage() == Some(Stage::Limit) => Some(Self::FirstLimit),
            _ if is_request(&change.at) => Some(Self::Request),
            _ => None,
        }
    }

    /// Says why the chart does not take the change, and what to do.
    pub(super) fn explain(self) -> Unwritable {
        match self {
            Self::Size { name, .. } => Unwritable::FixedSize(name.to_owned()),
            Self::Request => Unwritable::RaisedRequest,
            Self::FirstLimit => Unwritable::FirstLimit,
            Self::Immutable => Unwritable::Immutable,
        }
    }
}

pub(super) fn is_request(at: &Pointer) -> bool {
    at.as_str().ends_with("/requests/memory")
}
