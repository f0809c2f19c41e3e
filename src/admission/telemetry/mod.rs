//! Metrics, Events and log fields that describe the result of a review.

pub(super) mod events;
pub(super) mod findings;
pub(super) mod metrics;
pub(super) mod outcome;
pub(super) mod preview;
