//! Limits the memory of a port's open requests, and of the responses that clients have not read yet. Each of a thousand
//! connections may have 250 HTTP/2 streams. If the total exceeds the limit, the server finds the client IP address that
//! uses the most memory, and evicts the connection of that address that uses the most.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;

use axum::body::{Body, Bytes};
use http_body_util::BodyExt as _;

use super::connections::Connection;

/// The estimated memory of a request without its body: the headers, the HTTP/2 stream and the task.
const REQUEST_OVERHEAD_BYTES: usize = 16 << 10;
/// The memory limit for all open requests of a port. It is enough for three API servers that use all their HTTP/2
/// streams.
const MAX_TOTAL_BYTES: usize = 12 << 20;
/// The maximum number of requests of evicted connections that may still be in memory before the port pauses serving.
const MAX_EVICTED_REQUESTS: usize = 500;

/// Tracks the memory used by the open requests and unsent responses of one port.
#[derive(Debug, Default)]
pub(crate) struct OpenRequests(Mutex<Ledger>);

#[derive(Debug, Default)]
struct Ledger {
    next_id: u64,
    total_bytes: usize,
    /// The number of live reservations. This includes the reservations of evicted connections, which are no longer in
    /// `entries`.
    reservation_count: usize,
    /// The connection and the size in bytes of each reservation, by ID and therefore oldest first.
    entries: BTreeMap<u64, (Arc<Connection>, usize)>,
}

/// The memory of one request or response, which counts towards the port's limit until this value is dropped.
pub(crate) struct MemoryReservation {
    requests: Arc<OpenRequests>,
    connection: Arc<Connection>,
    id: u64,
}

/// A response body, whose memory stays reserved until hyper has written and dropped the bytes.
struct UnsentResponse {
    bytes: Bytes,
    _reservation: MemoryReservation,
}

impl OpenRequests {
    /// Reserves the fixed memory overhead for a request whose headers have arrived.
    pub(crate) fn reserve_request_memory(self: &Arc<Self>, connection: &Arc<Connection>) -> MemoryReservation {
        self.reserve_and_evict_if_over_limit(connection, REQUEST_OVERHEAD_BYTES)
    }

    /// Runs the connection's future `connection_future`, but yields while too many requests of evicted connections are still in
    /// memory. Their tasks must finish first, because a client can open requests faster than the server cleans them up.
    pub(crate) async fn run_with_backpressure<T>(&self, mut connection_future: impl Future<Output = T> + Unpin) -> T {
        poll_fn(|context| {
            if self.lock().count_evicted_requests() > MAX_EVICTED_REQUESTS {
                context.waker().wake_by_ref();
                return Poll::Pending;
            }
            Pin::new(&mut connection_future).poll(context)
        })
        .await
    }

    fn reserve_and_evict_if_over_limit(
        self: &Arc<Self>,
        connection: &Arc<Connection>,
        bytes: usize,
    ) -> MemoryReservation {
        let mut ledger = self.lock();
        let id = ledger.next_id;
        ledger.next_id += 1;
        ledger.reservation_count += 1;
        ledger.total_bytes += bytes;
        ledger.entries.insert(id, (Arc::clone(connection), bytes));
        while ledger.total_bytes > MAX_TOTAL_BYTES
            && let Some(largest_connection) = ledger.find_connection_using_most_memory()
        {
            largest_connection.evict();
            ledger.entries.retain(|_, (connection, _)| !Arc::ptr_eq(connection, &largest_connection));
            ledger.total_bytes = ledger.entries.values().map(|(_, bytes)| bytes).sum();
        }
        MemoryReservation { requests: Arc::clone(self), connection: Arc::clone(connection), id }
    }

    fn lock(&self) -> MutexGuard<'_, Ledger> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Ledger {
    fn count_evicted_requests(&self) -> usize {
        self.reservation_count - self.entries.len()
    }

    fn find_connection_using_most_memory(&self) -> Option<Arc<Connection>> {
        let mut bytes_by_address: BTreeMap<IpAddr, usize> = BTreeMap::new();
        let mut bytes_by_connection: BTreeMap<*const Connection, usize> = BTreeMap::new();
        for (connection, bytes) in self.entries.values() {
            *bytes_by_address.entry(connection.address).or_default() += bytes;
            *bytes_by_connection.entry(Arc::as_ptr(connection)).or_default() += bytes;
        }
        // On a tie, `max_by_key` returns the last item. The order is reversed so that the oldest request's connection
        // is chosen.
        let connections = self.entries.values().rev().map(|(connection, _)| connection);
        connections
            .max_by_key(|connection| {
                (bytes_by_address.get(&connection.address), bytes_by_connection.get(&Arc::as_ptr(connection)))
            })
            .cloned()
    }
}

impl MemoryReservation {
    /// Replaces the request's reservation with a reservation for `response_body`, which lasts as long as the body is in
    /// memory.
    pub(crate) async fn transfer_to_response(self, response_body: Body) -> Body {
        // Every response body of this server is already in memory, so `collect` neither waits nor fails.
        let bytes = response_body.collect().await.unwrap_or_default().to_bytes();
        let reservation =
            self.requests.reserve_and_evict_if_over_limit(&self.connection, REQUEST_OVERHEAD_BYTES + bytes.len());
        Body::from(Bytes::from_owner(UnsentResponse { bytes, _reservation: reservation }))
    }
}

impl Drop for MemoryReservation {
    fn drop(&mut self) {
        let mut ledger = self.requests.lock();
        ledger.reservation_count -= 1;
        if let Some((_, bytes)) = ledger.entries.remove(&self.id) {
            ledger.total_bytes -= bytes;
        }
    }
}

impl AsRef<[u8]> for UnsentResponse {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;
    use crate::admission::limits::connections::Connections;

    #[tokio::test]
    async fn a_client_that_reads_no_responses_is_evicted() {
        let (connections, requests) = (Connections::new(2), Arc::new(OpenRequests::default()));
        let api_server = connections.acquire_slot(IpAddr::from([10, 0, 0, 1])).await.unwrap();
        let pod = connections.acquire_slot(IpAddr::from([10, 0, 0, 7])).await.unwrap();
        let (oldest, mut unread) = (requests.reserve_request_memory(&api_server), Vec::new());
        for _ in 0..2 {
            assert!(pod.wait_until_evicted().now_or_never().is_none());
            unread.push(
                requests.reserve_request_memory(&pod).transfer_to_response(vec![0; MAX_TOTAL_BYTES / 2].into()).await,
            );
        }
        assert!(
            pod.wait_until_evicted().now_or_never().is_some()
                && api_server.wait_until_evicted().now_or_never().is_none()
        );
        drop((oldest, unread));
        assert_eq!(requests.lock().total_bytes, 0);
    }
}
