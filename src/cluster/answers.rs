//! The answers of the API server to look-ups, within bounds: an object may have a million bytes, and a list hundreds of
//! such. Whoever may create them must not fill the memory of the webhook with them.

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

/// Look-ups that are answered at once, in all and for one namespace.
const AT_ONCE: usize = 12;
const OF_NAMESPACE: usize = 8;
/// Bytes of text that any of them may read.
const SMALL: usize = 256 << 10;
/// Bytes of one answer. Of those that are not small one is read at a time: until it is a tree it takes three times its text.
const MAX_ANSWER: usize = 4 << 20;

/// Reads answers with a client's rights.
#[derive(Clone)]
pub(super) struct Answers {
    client: Client,
    turns: Arc<FairSemaphore>,
    large: Arc<Semaphore>,
}

/// The reading of one look-up, with all its pages. It keeps its turn until it ends: to wait for another one while others wait
/// for it would stop all.
pub(super) struct AnswerReader<'a> {
    client: &'a Client,
    bytes: usize,
    large: &'a Arc<Semaphore>,
    is_large: Option<OwnedSemaphorePermit>,
    _turn: Option<FairPermit>,
}

/// Why there is no answer to be used.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum AnswerError {
    NotFound,
    Forbidden,
    /// It has more bytes than one answer may.
    TooLarge,
    /// What it would take.
    Other(String),
}

impl Answers {
    pub(super) fn new(client: Client) -> Self {
        Self { client, turns: Arc::new(FairSemaphore::new(AT_ONCE, OF_NAMESPACE)), large: Arc::new(Semaphore::new(1)) }
    }

    /// Begins to read once it has a turn.
    pub(super) async fn begin(&self, namespace: &str) -> AnswerReader<'_> {
        let turn = self.turns.acquire(namespace, 1).await;
        AnswerReader { client: &self.client, bytes: 0, large: &self.large, is_large: None, _turn: turn }
    }
}

impl AnswerReader<'_> {
    /// The text of an answer.
    pub(super) async fn read(&mut self, request: BuiltRequest, accept: &'static str) -> Result<Vec<u8>, AnswerError> {
        let mut request =
            request.map_err(|_| AnswerError::Other("a path that the API server would accept".to_owned()))?;
        request.headers_mut().insert(ACCEPT, HeaderValue::from_static(accept));
        let answer = self.client.send(request.map(Body::from)).await.map_err(|error| unreachable(&error))?;
        match answer.status() {
            status if status.is_success() => {}
            StatusCode::NOT_FOUND => return Err(AnswerError::NotFound),
            StatusCode::FORBIDDEN => return Err(AnswerError::Forbidden),
            status => return Err(AnswerError::Other(ApiError::Answered(status.as_u16()).to_string())),
        }
        let (mut body, mut text) = (answer.into_body(), Vec::new());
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
