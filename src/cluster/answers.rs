//! Reads the API server's responses to look-ups, with limits on size and concurrency. An object may have a megabyte and
//! a list hundreds of objects, so a user who can create them could otherwise exhaust the webhook's memory.

use std::sync::Arc;

use http_body_util::BodyExt as _;
use hyper::StatusCode;
use hyper::header::{ACCEPT, HeaderValue};
use kube::Client;
use kube::client::Body;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::api_error::ApiError;
use super::fair_semaphore::{FairPermit, FairSemaphore};
use super::paths::BuiltRequest;

/// The maximum number of concurrent look-ups in all namespaces together.
const AT_ONCE: usize = 12;
/// The maximum number of concurrent look-ups in one namespace.
const OF_NAMESPACE: usize = 8;
/// The number of bytes that a look-up may read before it needs the single permit for large responses.
const SMALL: usize = 256 << 10;
/// The maximum size of one response, in bytes. Large responses are read one at a time, because each takes three times
/// its size until it is parsed.
const MAX_ANSWER: usize = 4 << 20;

/// A Kubernetes client that limits the size and the concurrency of look-ups.
#[derive(Clone)]
pub(super) struct Answers {
    client: Client,
    turns: Arc<FairSemaphore>,
    large: Arc<Semaphore>,
}

/// Reads all pages of one look-up. The reader keeps its permit until it is dropped, because acquiring a permit for each
/// page could deadlock with other readers.
pub(super) struct AnswerReader<'a> {
    client: &'a Client,
    bytes: usize,
    large: &'a Arc<Semaphore>,
    is_large: Option<OwnedSemaphorePermit>,
    _turn: Option<FairPermit>,
}

/// The reason why a look-up got no usable response.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum AnswerError {
    NotFound,
    Forbidden,
    /// The response exceeds the size limit.
    TooLarge,
    /// Another failure, described for the look-up's `needs`.
    Other(String),
}

impl Answers {
    pub(super) fn new(client: Client) -> Self {
        Self { client, turns: Arc::new(FairSemaphore::new(AT_ONCE, OF_NAMESPACE)), large: Arc::new(Semaphore::new(1)) }
    }

    /// Waits for a concurrency permit of `namespace`, and returns the reader for one look-up.
    pub(super) async fn begin(&self, namespace: &str) -> AnswerReader<'_> {
        let permit = self.turns.acquire(namespace, 1).await;
        AnswerReader { client: &self.client, bytes: 0, large: &self.large, is_large: None, _turn: permit }
    }
}

impl AnswerReader<'_> {
    /// Sends `request` with this `Accept` header, and returns the response body.
    pub(super) async fn read(
        &mut self,
        request: BuiltRequest,
        accept_header: &'static str,
    ) -> Result<Vec<u8>, AnswerError> {
        let mut request =
            request.map_err(|_| AnswerError::Other("a path that the API server would accept".to_owned()))?;
        request.headers_mut().insert(ACCEPT, HeaderValue::from_static(accept_header));
        let response = self.client.send(request.map(Body::from)).await.map_err(|error| unreachable(&error))?;
        match response.status() {
            status if status.is_success() => {}
            StatusCode::NOT_FOUND => return Err(AnswerError::NotFound),
            StatusCode::FORBIDDEN => return Err(AnswerError::Forbidden),
            status => return Err(AnswerError::Other(ApiError::Answered(status.as_u16()).to_string())),
        }
        let (mut body, mut text) = (response.into_body(), Vec::new());
        while let Some(frame) = body.frame().await {
            let Ok(data) = frame.map_err(|error| unreachable(&error))?.into_data() else { continue };
            if text.len() + data.len() > MAX_ANSWER {
                return Err(AnswerError::TooLarge);
            }
            self.bytes += data.len();
            if self.bytes > SMALL && self.is_large.is_none() {
                self.is_large = Arc::clone(self.large).acquire_owned().await.ok();
            }
            text.extend_from_slice(&data);
        }
        Ok(text)
    }
}

fn unreachable(error: &dyn std::error::Error) -> AnswerError {
    tracing::debug!(%error, "look-up failed");
    AnswerError::Other(ApiError::Unreachable.to_string())
}
