//! The steps from a request body to the response: look-ups, the call of the engine, and the answer if that fails.

mod call;
#[cfg(test)]
mod captured_tests;
mod fallback_answer;
mod field_owners;
mod lookup_handover;
pub(super) mod no_verdict;
mod policy_review;
mod related_workloads;
pub(super) mod reviewer;
