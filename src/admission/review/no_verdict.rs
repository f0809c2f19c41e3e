//! Why a call has no verdict, or not even an answer.

use crate::admission::decode::envelope_error::EnvelopeError;
use crate::admission::limits::memory::NoRoom;

/// Why a call gets no answer.
#[derive(Debug, thiserror::Error)]
pub enum Unanswered {
    /// The body can't be answered as a review.
    #[error(transparent)]
    Envelope(#[from] EnvelopeError),
    /// Other reviews have all memory, or all time to compute: it can be asked again.
    #[error("too many reviews at once; ask again in a second")]
    Busy,
}

/// Why a call has no verdict.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NoVerdict {
    /// There is no answer either.
    #[error(transparent)]
    Unanswered(#[from] Unanswered),
    /// An internal error: `onError` decides.
    #[error("internal error in plimsoll on this object; its log names the place")]
    Panic,
    /// The object takes more than a review may: `onBudget` decides.
    #[error("the object takes more {0} than one review may")]
    OverBudget(Spent),
}

/// What an object takes too much of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Spent {
    /// Its tree would not fit into the memory for reviews.
    Memory,
    /// The engine was not done with it when the API server's time was over.
    Time,
}

impl From<EnvelopeError> for NoVerdict {
    fn from(error: EnvelopeError) -> Self {
        Self::Unanswered(error.into())
    }
}

impl From<NoRoom> for NoVerdict {
    fn from(no_room: NoRoom) -> Self {
        match no_room {
            NoRoom::Now => Unanswered::Busy.into(),
            NoRoom::Ever => Self::OverBudget(Spent::Memory),
        }
    }
}

impl std::fmt::Display for Spent {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(match self {
            Self::Memory => "memory",
            Self::Time => "time",
        })
    }
}
