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
const MAX_CONCURRENT_LOOKUPS: usize = 12;
/// The maximum number of concurrent look-ups in one namespace.
const MAX_LOOKUPS_PER_NAMESPACE: usize = 8;
/// The number of bytes after which a look-up counts as large, and has to wait until no other large look-up is being
/// read.
const SMALL_LOOKUP_BYTES: usize = 256 << 10;
/// The maximum size of one response, in bytes. Large responses are read one at a time, because each takes three times
/// its size until it is parsed.
const MAX_RESPONSE_BYTES: usize = 4 << 20;

/// A Kubernetes client that limits the size and the concurrency of look-ups.
#[derive(Clone)]
pub(super) struct BoundedLookupClient {
    client: Client,
    lookup_permits: Arc<FairSemaphore>,
    large_response_permits: Arc<Semaphore>,
}

/// A reader for all response pages of one look-up. It keeps its concurrency permit until it is dropped, because
/// acquiring a permit for each page could deadlock with other readers.
pub(super) struct LookupResponseReader<'a> {
    client: &'a Client,
    bytes_read: usize,
    large_response_permits: &'a Arc<Semaphore>,
    large_response_permit: Option<OwnedSemaphorePermit>,
    _lookup_permit: Option<FairPermit>,
}

/// The reason why a look-up got no usable response.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum LookupResponseError {
    NotFound,
    Forbidden,
    /// The response exceeds the size limit.
    TooLarge,
    /// The API server was busy, broken or unreachable, so the next attempt may succeed. The text says why.
    Failed(String),
    /// The look-up would fail again for another reason. The text is shown to the user as the missing input.
    Other(String),
}

impl BoundedLookupClient {
    pub(super) fn new(client: Client) -> Self {
        Self {
            client,
            lookup_permits: Arc::new(FairSemaphore::new(MAX_CONCURRENT_LOOKUPS, MAX_LOOKUPS_PER_NAMESPACE)),
            large_response_permits: Arc::new(Semaphore::new(1)),
        }
    }

    /// Waits for a concurrency permit of `namespace`, and returns the reader for one look-up.
    pub(super) async fn wait_for_permit_and_create_reader(&self, namespace: &str) -> LookupResponseReader<'_> {
        let permit = self.lookup_permits.acquire_unless_above_namespace_limit(namespace, 1).await;
        LookupResponseReader {
            client: &self.client,
            bytes_read: 0,
            large_response_permits: &self.large_response_permits,
            large_response_permit: None,
            _lookup_permit: permit,
        }
    }
}

impl LookupResponseReader<'_> {
    /// Sends `request` with this `Accept` header, and returns the response body.
    pub(super) async fn send_and_read_body(
        &mut self,
        request: BuiltRequest,
        accept_header: &'static str,
    ) -> Result<Vec<u8>, LookupResponseError> {
        let mut request =
            request.map_err(|_| LookupResponseError::Other("a path that the API server would accept".to_owned()))?;
        request.headers_mut().insert(ACCEPT, HeaderValue::from_static(accept_header));
        let response =
            self.client.send(request.map(Body::from)).await.map_err(|error| log_and_convert_transport_error(&error))?;
        match response.status() {
            status if status.is_success() => {}
            StatusCode::NOT_FOUND => return Err(LookupResponseError::NotFound),
            StatusCode::FORBIDDEN => return Err(LookupResponseError::Forbidden),
            status => return Err(classify_status(status)),
        }
        let (mut body, mut text) = (response.into_body(), Vec::new());
        while let Some(frame) = body.frame().await {
            let Ok(data) = frame.map_err(|error| log_and_convert_transport_error(&error))?.into_data() else {
                continue;
            };
            if text.len() + data.len() > MAX_RESPONSE_BYTES {
                return Err(LookupResponseError::TooLarge);
            }
            self.bytes_read += data.len();
            if self.bytes_read > SMALL_LOOKUP_BYTES && self.large_response_permit.is_none() {
                self.large_response_permit = Arc::clone(self.large_response_permits).acquire_owned().await.ok();
            }
            text.extend_from_slice(&data);
        }
        Ok(text)
    }
}

fn classify_status(status: StatusCode) -> LookupResponseError {
    let reason = ApiError::Answered(status.as_u16()).to_string();
    // 410 ends a list whose next page came too late.
    let passing = [StatusCode::REQUEST_TIMEOUT, StatusCode::GONE, StatusCode::TOO_MANY_REQUESTS];
    if status.is_server_error() || passing.contains(&status) {
        LookupResponseError::Failed(reason)
    } else {
        LookupResponseError::Other(reason)
    }
}

fn log_and_convert_transport_error(error: &(dyn std::error::Error + 'static)) -> LookupResponseError {
    tracing::debug!(%error, "look-up failed");
    LookupResponseError::Failed(ApiError::from_transport_error(error).to_string())
}
