//! The error of a failed API request, formatted alike in logs and status conditions.

use std::time::Duration;

use tokio::time::timeout;

/// The reason why an API request failed. The API server's own message is omitted, because it may quote an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ApiError {
    /// The API server responded with this HTTP status code.
    #[error("the API server answered {0}")]
    Answered(u16),
    /// The API server could not be reached.
    #[error("the API server could not be asked")]
    Unreachable,
    /// The request timed out after this duration.
    #[error("no answer within {0:?}")]
    Late(Duration),
}

impl From<&kube::Error> for ApiError {
    fn from(error: &kube::Error) -> Self {
        match error {
            kube::Error::Api(status) => Self::Answered(status.code),
            _ => Self::Unreachable,
        }
    }
}

/// Awaits an API request; fails with `ApiError::Late` after `time_limit`.
pub(crate) async fn await_request_with_timeout<T>(
    time_limit: Duration,
    request: impl Future<Output = Result<T, kube::Error>>,
) -> Result<T, ApiError> {
    match timeout(time_limit, request).await {
        Ok(response) => response.map_err(|error| ApiError::from(&error)),
        Err(_) => Err(ApiError::Late(time_limit)),
    }
}
