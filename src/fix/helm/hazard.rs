//! The harm that an edit of a chart may do to releases with other values, which no rendering here shows.

use super::amount::Amount;
use super::state::RenderedFix;
use super::tree::Change;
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
    pub(super) fn explain(self) -> String {
        match self {
            Self::Size { name, .. } => format!(
                "values can change the memory limit, and a {name} in the chart would not follow it; set it beside the \
                 limit in the values of each release"
            ),
            Self::Request => "a release with a lower limit would be refused if the chart raised its request; set the \
                 request in the values of each release, or pass --unsafe"
                .to_owned(),
            Self::FirstLimit => {
                "a release with a higher request would be refused if the chart set this limit; set it in \
                 the values of each release, or choose one with --memory"
                    .to_owned()
            }
            Self::Immutable => {
                "the field is immutable, so the next upgrade of every installed release would fail; pass \
                 --unsafe if there is none"
                    .to_owned()
            }
        }
    }
}

pub(super) fn is_request(at: &Pointer) -> bool {
    at.as_str().ends_with("/requests/memory")
}
