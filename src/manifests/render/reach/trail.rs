//! The data that decides whether a change affects a chart, release or overlay.

use std::collections::BTreeSet;

/// The `ChangeStatus::identity` strings of all charts, releases and overlays of one checkout.
pub(crate) type RenderInputIdentities = BTreeSet<String>;

#[derive(Clone, Default)]
pub(crate) struct ChangeStatus {
    /// True if the chart, release or overlay reads a changed file.
    pub(crate) is_changed: bool,
    /// A text of everything besides file contents that the rendering depends on, such as inline values, the chart
    /// version and file names.
    pub(crate) identity: String,
}

impl ChangeStatus {
    /// Returns true if the input reads a changed file, or if the other checkout has no input with the same identity.
    /// `identities_in_other_checkout` is `None` if no checkouts are compared.
    pub(crate) fn is_affected_by_change(&self, identities_in_other_checkout: Option<&RenderInputIdentities>) -> bool {
        self.is_changed || identities_in_other_checkout.is_some_and(|identities| !identities.contains(&self.identity))
    }
}
