//! The reasons why an edit of a Helm release is not written.

use std::rc::Rc;
use std::sync::Arc;

use crate::fix::cause::FileRefusal;
use crate::fix::danger::Danger;
use crate::fix::proof::VerificationFailure;

#[derive(Debug, Clone, thiserror::Error)]
pub(super) enum UnwritableReason {
    #[error("{0}: {1}")]
    Sealed(Arc<str>, Rc<FileRefusal>),
    #[error("{0} is not among the files to fix")]
    NotNamed(Arc<str>),
    #[error("the values in {0} come from a merge key, or their layout can't be edited")]
    Layout(Arc<str>),
    #[error("--set or a parameter overrides {0}")]
    Overridden(String),
    #[error("no file takes its values; name your values file with --values")]
    NoFile,
    #[error("one of its keys holds a value of another type")]
    OtherType,
    #[error("these values have no effect here")]
    NoEffect,
    #[error("the chart ignores your value `{0}`; first move it to `{1}`")]
    IgnoredSize(String, String),
    #[error("the chart ignores your value `{0}`; move its directives to `{1}`")]
    IgnoredDirectives(String, String),
    #[error("no value of the chart sets it")]
    NoKey,
    #[error(
        "the release's own values are in no file that can be edited, and the chart's defaults serve other limits too"
    )]
    NoOwnFile,
    #[error("the chart takes the annotation only for its Pods, which restarts them; pass --unsafe")]
    RestartsPods,
    #[error("a new memory limit and its maxmemory are only written together")]
    LimitWithoutMaxmemory,
    #[error(
        "values can change the memory limit, and a {0} in the chart would not follow it; set it beside the limit in the \
         values of each release"
    )]
    FixedSize(String),
    #[error(
        "a release with a lower limit would be refused if the chart raised its request; set the request in the values of \
         each release, or pass --unsafe"
    )]
    RaisedRequest,
    #[error(
        "a release with a higher request would be refused if the chart set this limit; set it in the values of each \
         release, or choose one with --memory"
    )]
    FirstLimit,
    #[error(
        "the field is immutable, so the next upgrade of every installed release would fail; pass --unsafe if there is none"
    )]
    Immutable,
    /// Rendering the chart with the edit fails. The string is Helm's error message.
    #[error("the chart would fail: {0}")]
    ChartFails(String),
    #[error("nothing can be proved, since it can't be rendered")]
    NotRendered,
    #[error("{0}")]
    Harmful(Box<Danger>),
    #[error(transparent)]
    Disproved(#[from] VerificationFailure),
    #[error("{release} reads the same file, and there {cause}")]
    InOtherRelease { release: String, cause: Box<Self> },
}

impl UnwritableReason {
    /// Returns true if the owner's values may mean another amount than the one that the fix would write.
    pub(super) fn puts_amount_in_doubt(&self) -> bool {
        matches!(
            self,
            Self::IgnoredSize(..) | Self::IgnoredDirectives(..) | Self::Disproved(VerificationFailure::StandIn(..))
        )
    }

    pub(super) fn only_waits_for_another_change(&self) -> bool {
        matches!(self, Self::Harmful(danger) if danger.only_waits_for_another_change())
    }
}
