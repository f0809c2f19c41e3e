//! The errors that leave a webhook call without a verdict, or without any AdmissionReview response.

use crate::admission::decode::envelope_error::EnvelopeError;
use crate::admission::limits::memory::ReserveError;

/// The reason why a webhook call gets no AdmissionReview response.
#[derive(Debug, thiserror::Error)]
pub enum Unanswered {
    /// The body can't be answered as an AdmissionReview.
    #[error(transparent)]
    Envelope(#[from] EnvelopeError),
    /// Other reviews are using all the memory or CPU time. The caller can retry the request.
    #[error("too many reviews at once; ask again in a second")]
    Busy,
}

/// The reason why the engine produced no verdict for a webhook call.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NoVerdict {
    /// The call gets an HTTP error instead of an AdmissionReview response.
    #[error(transparent)]
    Unanswered(#[from] Unanswered),
    /// The review panicked. The policy's `onError` decides if the request is allowed.
    #[error("internal error in plimsoll on this object; its log names the place")]
    Panic,
    /// The object needs more memory or time than one review may use. The policy's `onBudget` decides if the request is
    /// allowed.
    #[error("the object takes more {0} than one review may")]
    OverBudget(ExhaustedResource),
}

/// The resource that a review ran out of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExhaustedResource {
    /// The parsed object would not fit into the memory budget for reviews.
    Memory,
    /// The engine did not finish before the API server's timeout.
    Time,
}

impl From<EnvelopeError> for NoVerdict {
    fn from(error: EnvelopeError) -> Self {
        Self::Unanswered(error.into())
    }
}

impl From<ReserveError> for NoVerdict {
    fn from(error: ReserveError) -> Self {
        match error {
            ReserveError::Busy => Unanswered::Busy.into(),
            ReserveError::TooLarge => Self::OverBudget(ExhaustedResource::Memory),
        }
    }
}

impl std::fmt::Display for ExhaustedResource {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(match self {
            Self::Memory => "memory",
            Self::Time => "time",
        })
    }
}
