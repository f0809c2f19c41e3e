//! The errors of reading an AdmissionReview and of writing the response.

/// The reason why a request body can't be answered as an AdmissionReview. Each message is a single line, meant for the
/// API server's log.
#[derive(Debug, thiserror::Error)]
pub enum EnvelopeError {
    /// The body is not UTF-8.
    #[error("the body is not UTF-8: bad byte at offset {0}; send JSON in UTF-8")]
    NotText(usize),
    /// The body is not JSON, or does not have the structure of an AdmissionReview.
    #[error("the body is not an AdmissionReview: {0}")]
    NotReview(serde_json::Error),
    /// The body has another `kind` or `apiVersion` than an AdmissionReview v1.
    #[error("expected admission.k8s.io/v1 AdmissionReview, found `{found}`; set admissionReviewVersions to [v1]")]
    OtherKind {
        /// The `apiVersion` and `kind` of the body, truncated to a bounded length.
        found: String,
    },
    /// The AdmissionReview has no `request`.
    #[error("the AdmissionReview has no request")]
    NoRequest,
    /// The request has no `uid`, which the response must repeat.
    #[error("the AdmissionReview has no request.uid")]
    NoUid,
    /// An object in the request can't be parsed, for example because it is nested too deeply.
    #[error("request.{field} can't be read: {error}")]
    BadObject {
        /// The field that contains the object: `object` or `oldObject`.
        field: &'static str,
        /// The parse error, with its position in the object.
        error: serde_json::Error,
    },
    /// The response could not be serialized, which is an internal error.
    #[error("internal error: the answer can't be written: {0}")]
    Unwritable(serde_json::Error),
}
