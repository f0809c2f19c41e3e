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
const REQUEST_BYTES: usize = 16 << 10;
/// The memory limit for all open requests of a port. It is enough for three API servers that use all their HTTP/2
/// streams.
const MAX_BYTES: usize = 12 << 20;
/// The maximum number of requests of evicted connections that may still be in memory before the port pauses serving.
const MAX_ENDING: usize = 500;

/// Tracks the memory used by the open requests and unsent responses of one port.
#[derive(Debug, Default)]
pub(crate) struct OpenRequests(Mutex<Ledger>);

#[derive(Debug, Default)]
struct Ledger {
    next: u64,
    bytes: usize,
    /// The number of live reservations. This includes the reservations of evicted connections, which are no longer in
    /// `entries`.
    charges: usize,
    /// The connection and the size in bytes of each reservation, by ID and therefore oldest first.
    entries: BTreeMap<u64, (Arc<Connection>, usize)>,
}

/// The memory of one request or response, which counts towards the port's limit until this value is dropped.
pub(crate) struct Charge {
    requests: Arc<OpenRequests>,
    connection: Arc<Connection>,
    number: u64,
}

/// A response body, whose memory stays reserved until hyper has written and dropped the bytes.
struct Unwritten {
    bytes: Bytes,
    _charge: Charge,
}

impl OpenRequests {
    /// Reserves the fixed memory overhead for a request whose headers have arrived.
    pub(crate) fn open(self: &Arc<Self>, connection: &Arc<Connection>) -> Charge {
        self.charge(connection, REQUEST_BYTES)
    }

    /// Runs the connection's future `serving`, but yields while too many requests of evicted connections are still in
    /// memory. Their tasks must finish first, because a client can open requests faster than the server cleans them up.
    pub(crate) async fn pace<T>(&self, mut serving: impl Future<Output = T> + Unpin) -> T {
        poll_fn(|context| {
            if self.lock().count_ending() > MAX_ENDING {
                context.waker().wake_by_ref();
                return Poll::Pending;
            }
            Pin::new(&mut serving).poll(context)
        })
        .await
    }

    fn charge(self: &Arc<Self>, connection: &Arc<Connection>, bytes: usize) -> Charge {
        let mut ledger = self.lock();
        let id = ledger.next;
        ledger.next += 1;
        ledger.charges += 1;
        ledger.bytes += bytes;
        ledger.entries.insert(id, (Arc::clone(connection), bytes));
        while ledger.bytes > MAX_BYTES
            && let Some(largest_connection) = ledger.find_greediest()
        {
            largest_connection.end();
            ledger.entries.retain(|_, (connection, _)| !Arc::ptr_eq(connection, &largest_connection));
            ledger.bytes = ledger.entries.values().map(|(_, bytes)| bytes).sum();
        }
        Charge { requests: Arc::clone(self), connection: Arc::clone(connection), number: id }
    }

    fn lock(&self) -> MutexGuard<'_, Ledger> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Ledger {
    fn count_ending(&self) -> usize {
        self.charges - self.entries.len()
    }

    fn find_greediest(&self) -> Option<Arc<Connection>> {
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

impl Charge {
    /// Replaces the request's reservation with a reservation for `response_body`, which lasts as long as the body is in
    /// memory.
    pub(crate) async fn count_answer(self, response_body: Body) -> Body {
        // Every response body of this server is already in memory, so `collect` neither waits nor fails.
        let bytes = response_body.collect().await.unwrap_or_default().to_bytes();
        let reservation = self.requests.charge(&self.connection, REQUEST_BYTES + bytes.len());
        Body::from(Bytes::from_owner(Unwritten { bytes, _charge: reservation }))
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        let mut ledger = self.requests.lock();
        ledger.charges -= 1;
        if let Some((_, bytes)) = ledger.entries.remove(&self.number) {
            ledger.bytes -= bytes;
        }
    }
}

impl AsRef<[u8]> for Unwritten {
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
        let api_server = connections.admit(IpAddr::from([10, 0, 0, 1])).await.unwrap();
        let pod = connections.admit(IpAddr::from([10, 0, 0, 7])).await.unwrap();
        let (oldest, mut unread) = (requests.open(&api_server), Vec::new());
        for _ in 0..2 {
            assert!(pod.has_to_end().now_or_never().is_none());
            unread.push(requests.open(&pod).count_answer(vec![0; MAX_BYTES / 2].into()).await);
        }
        assert!(pod.has_to_end().now_or_never().is_some() && api_server.has_to_end().now_or_never().is_none());
        drop((oldest, unread));
        assert_eq!(requests.lock().bytes, 0);
    }
}
