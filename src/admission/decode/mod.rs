//! Readers for the fields of an AdmissionReview, which turn its raw text into a request for the engine.

pub(super) mod envelope_error;
pub(super) mod field_manager;
pub(super) mod outline;
pub(super) mod request;
pub(super) mod unquoted;
