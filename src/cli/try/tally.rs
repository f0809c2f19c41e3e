//! Counts the admission reviews that `plimsoll try` sends, and the time that they take.

use std::time::Duration;

use serde_json::Value;

use crate::report::{TrialEvent, TrialInput};
use crate::sandbox::{ApplyOutcome, SandboxError, SimulatedCluster};

/// The number and the total duration of the admission reviews sent so far.
#[derive(Default)]
pub(crate) struct ReviewCounter {
    reviews: usize,
    duration: Duration,
}

impl ReviewCounter {
    /// Applies an object to the simulated cluster, and adds the number and duration of its reviews to the totals.
    pub(crate) async fn apply_and_count_reviews(
        &mut self,
        cluster: &mut SimulatedCluster,
        object: &Value,
    ) -> Result<ApplyOutcome, SandboxError> {
        let (duration_before, reviews_before) = (cluster.total_review_time(), cluster.review_count());
        let applied = cluster.apply_through_webhooks(object).await?;
        self.duration += cluster.total_review_time().saturating_sub(duration_before);
        self.reviews += cluster.review_count() - reviews_before;
        Ok(applied)
    }

    /// Returns the final event of a `plimsoll try` run, with the number and the duration of its reviews.
    pub(crate) fn build_end_event(&self, input: TrialInput) -> TrialEvent {
        TrialEvent::Ended { tried: input, reviews: self.reviews, took: self.duration }
    }
}
