//! The error of a failed API request, formatted alike in logs and status conditions.

use std::error::Error;
use std::time::Duration;

use tokio::time::timeout;

use super::lists::format_innermost_error_source;

/// The reason why an API request failed. The API server's own message is omitted, because it may quote an object.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ApiError {
    /// The API server responded with this HTTP status code.
    #[error("the API server answered {0}")]
    Answered(u16),
    /// The API server could not be reached, for this reason.
    #[error("the API server could not be asked: {0}")]
    Unreachable(String),
    /// The request timed out after this duration.
    #[error("no answer within {0:?}")]
    Late(Duration),
}

impl ApiError {
    pub(super) fn from_transport_error(error: &(dyn Error + 'static)) -> Self {
        // A parser's message may quote the object.
        if std::iter::successors(Some(error), |error| (*error).source()).any(<dyn Error>::is::<serde_json::Error>) {
            return Self::Unreachable("its answer could not be parsed".to_owned());
        }
        Self::Unreachable(format_innermost_error_source(error))
    }
}

impl From<&kube::Error> for ApiError {
    fn from(error: &kube::Error) -> Self {
        match error {
            kube::Error::Api(status) => Self::Answered(status.code),
            _ => Self::from_transport_error(error),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_names_the_transport_error_but_never_quotes_an_answer() {
        let untrusted = kube::Error::Service(Box::new(std::io::Error::other("invalid peer certificate")));
        assert_eq!(
            ApiError::from(&untrusted).to_string(),
            "the API server could not be asked: invalid peer certificate"
        );
        let quoting = serde_json::from_str::<u8>("\"hunter2\"").unwrap_err();
        assert!(quoting.to_string().contains("hunter2"));
        assert!(!ApiError::from(&kube::Error::SerdeError(quoting)).to_string().contains("hunter2"));
    }
}
