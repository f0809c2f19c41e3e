//! The memory of the open requests of a port, and of answers that nobody has read yet. A thousand connections may have 250 of each.
//! Where they take too much, the address that holds most loses the connection that holds most.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;

use axum::body::{Body, Bytes};
use http_body_util::BodyExt as _;

use super::connections::Connection;

/// What a request takes without its body: its headers, its stream and its task.
const REQUEST_BYTES: usize = 16 << 10;
/// What all may take: enough for three API servers that use all their streams.
const MAX_BYTES: usize = 12 << 20;
/// Requests of ended connections that may still be in memory.
const MAX_ENDING: usize = 500;

/// The open requests of one port.
#[derive(Debug, Default)]
pub(crate) struct OpenRequests(Mutex<Ledger>);

#[derive(Debug, Default)]
struct Ledger {
    next: u64,
    bytes: usize,
    /// Charges that exist. Those of a connection that was ended have no entry any more.
    charges: usize,
    /// The oldest first, each with its bytes.
    entries: BTreeMap<u64, (Arc<Connection>, usize)>,
}

/// Memory of a connection that counts until this is dropped.
pub(crate) struct Charge {
    requests: Arc<OpenRequests>,
    connection: Arc<Connection>,
    number: u64,
}

/// Bytes of an answer, which count until they are written.
struct Unwritten {
    bytes: Bytes,
    _charge: Charge,
}

impl OpenRequests {
    /// Counts a request whose headers have come.
    pub(crate) fn open(self: &Arc<Self>, connection: &Arc<Connection>) -> Charge {
        self.charge(connection, REQUEST_BYTES)
    }

    /// Serves a connection, but lets the tasks of ended connections finish first where these are many. Requests are opened
    /// faster than they are closed.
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
        let number = ledger.next;
        ledger.next += 1;
        ledger.charges += 1;
        ledger.bytes += bytes;
        ledger.entries.insert(number, (Arc::clone(connection), bytes));
        while ledger.bytes > MAX_BYTES
            && let Some(greediest) = ledger.find_greediest()
        {
            greediest.end();
            ledger.entries.retain(|_, (connection, _)| !Arc::ptr_eq(connection, &greediest));
            ledger.bytes = ledger.entries.values().map(|(_, bytes)| bytes).sum();
        }
        Charge { requests: Arc::clone(self), connection: Arc::clone(connection), number }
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
        let mut of_address: BTreeMap<IpAddr, usize> = BTreeMap::new();
        let mut of_connection: BTreeMap<*const Connection, usize> = BTreeMap::new();
        for (connection, bytes) in self.entries.values() {
            *of_address.entry(connection.address).or_default() += bytes;
            *of_connection.entry(Arc::as_ptr(connection)).or_default() += bytes;
        }
        // Of equal ones the last wins, which is the oldest here.
        let connections = self.entries.values().rev().map(|(connection, _)| connection);
        connections.max_by_key(|one| (of_address.get(&one.address), of_connection.get(&Arc::as_ptr(one)))).cloned()
    }
}

impl Charge {
    /// Counts the answer in the place of its request, for as long as it is in memory.
    pub(crate) async fn count_answer(self, answer: Body) -> Body {
        // Our answers are fully in memory, so this neither waits nor fails.
        let bytes = answer.collect().await.unwrap_or_default().to_bytes();
        let charge = self.requests.charge(&self.connection, REQUEST_BYTES + bytes.len());
        Body::from(Bytes::from_owner(Unwritten { bytes, _charge: charge }))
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
    async fn who_reads_no_answers_loses_his_connection() {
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
