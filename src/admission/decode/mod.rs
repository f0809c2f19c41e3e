//! Decodes the raw JSON of an AdmissionReview into a request for the engine.

pub(super) mod envelope_error;
pub(super) mod field_manager;
pub(super) mod outline;
pub(super) mod request;
pub(super) mod unquoted;
