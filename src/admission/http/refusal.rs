//! The HTTP errors that a request can get instead of an `AdmissionReview` response. Each body is one line of text.

use axum::http::StatusCode;
use axum::http::header::{ALLOW, CONTENT_TYPE, HeaderValue, RETRY_AFTER};
use axum::response::{IntoResponse, Response};

use crate::admission::decode::envelope_error::EnvelopeError;
use crate::admission::review::no_verdict::Unanswered;

/// The reason why a request is rejected with an HTTP error instead of being reviewed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("there is nothing here; POST to /mutate or /validate, with the token if the webhook's path has one")]
    NotFound,
    #[error("only POST is served here")]
    NotPost,
    #[error("too many reviews at once; ask again in a second")]
    Busy,
    #[error("the body is larger than {0} bytes")]
    BodyTooLarge(usize),
    #[error("the body did not arrive in time")]
    BodyTimeout,
    #[error("the body broke off")]
    BodyInterrupted,
    #[error(transparent)]
    Envelope(#[from] EnvelopeError),
}

impl From<Unanswered> for Refusal {
    fn from(unanswered: Unanswered) -> Self {
        match unanswered {
            Unanswered::Envelope(error) => Self::Envelope(error),
            Unanswered::Busy => Self::Busy,
        }
    }
}

impl Refusal {
    fn status_code(&self) -> StatusCode {
        match self {
            Self::NotFound => StatusCode::NOT_FOUND,
            Self::NotPost => StatusCode::METHOD_NOT_ALLOWED,
            Self::Busy => StatusCode::SERVICE_UNAVAILABLE,
            Self::BodyTooLarge(_) => StatusCode::PAYLOAD_TOO_LARGE,
            Self::BodyTimeout => StatusCode::REQUEST_TIMEOUT,
            Self::Envelope(EnvelopeError::Unwritable(_)) => StatusCode::INTERNAL_SERVER_ERROR,
            Self::BodyInterrupted | Self::Envelope(_) => StatusCode::BAD_REQUEST,
        }
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let status = self.status_code();
        // This logs at debug level because any client can cause thousands of rejections a second, and a full log pipe
        // would block the thread. A metric counts the rejections.
        tracing::debug!(status = status.as_u16(), refusal = %self, "request refused");
        let content_type = HeaderValue::from_static("text/plain; charset=utf-8");
        let mut response = (status, [(CONTENT_TYPE, content_type)], format!("{self}\n")).into_response();
        if matches!(self, Self::Busy) {
            // The API server honours `Retry-After` and retries the request, within the webhook's timeout.
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
        }
        if matches!(self, Self::NotPost) {
            response.headers_mut().insert(ALLOW, HeaderValue::from_static("POST"));
        }
        response
    }
}
