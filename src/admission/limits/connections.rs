//! Limits the number of open connections on a port. If all slots are in use, a new connection evicts a long-idle
//! connection. So a client that opens connections and sends no requests can't lock other clients out.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

/// The connection slots of one port, and the idle connections that may be evicted to free a slot.
#[derive(Debug)]
pub(crate) struct Connections {
    slots: Arc<Semaphore>,
    capacity: u32,
    idle: Mutex<IdleConnections>,
}

/// The idle connections, in the order in which they became idle. A connection is idle unless the server is answering
/// one of its requests, which starts once the request body has arrived.
#[derive(Debug, Default)]
struct IdleConnections {
    next_id: u64,
    by_id: BTreeMap<u64, (EvictionGroup, Arc<Notify>)>,
}

/// The key by which idle connections are grouped. Eviction picks from the largest group, so that a flood evicts its own
/// connections. Behind NAT, a flood may share the API server's IP address. `was_used` then still separates connections
/// that never sent a complete request from the API server's keep-alive connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct EvictionGroup {
    address: IpAddr,
    was_used: bool,
}

/// An open connection. Dropping this value releases the connection's slot.
#[derive(Debug)]
pub(crate) struct Connection {
    /// The IP address of the client.
    pub(crate) address: IpAddr,
    connections: Arc<Connections>,
    _slot: OwnedSemaphorePermit,
    eviction_signal: Arc<Notify>,
    state: Mutex<ConnectionState>,
}

#[derive(Debug)]
struct ConnectionState {
    active_requests: usize,
    /// True if the last request on the connection got a 2xx response.
    last_request_succeeded: bool,
    /// The connection's key in `IdleConnections`; `None` while the connection is busy.
    idle_id: Option<u64>,
}

/// A guard that marks a connection as busy, and so not idle, while the server answers a request on it.
#[derive(Debug)]
pub(crate) struct ActiveRequest(Arc<Connection>);

impl IdleConnections {
    /// Returns the ID of the connection that has been idle the longest in the largest group.
    fn find_connection_to_evict(&self) -> Option<u64> {
        let mut group_sizes: BTreeMap<EvictionGroup, usize> = BTreeMap::new();
        for (group, _) in self.by_id.values() {
            *group_sizes.entry(*group).or_default() += 1;
        }
        let largest_size = group_sizes.values().max();
        self.by_id.iter().find(|(_, (group, _))| group_sizes.get(group) == largest_size).map(|(id, _)| *id)
    }
}

impl Connections {
    pub(crate) fn new(capacity: usize) -> Arc<Self> {
        let capacity = u32::try_from(capacity).unwrap_or(u32::MAX);
        Arc::new(Self { slots: Arc::new(Semaphore::new(capacity as usize)), capacity, idle: Mutex::default() })
    }

    /// Takes a slot for a new connection. If no slot is free, evicts an idle connection, if there is any, and waits for
    /// a slot.
    pub(crate) async fn acquire_slot(self: &Arc<Self>, address: IpAddr) -> Option<Arc<Connection>> {
        let permit = if let Ok(permit) = Arc::clone(&self.slots).try_acquire_owned() {
            permit
        } else {
            self.evict_idle_connection();
            Arc::clone(&self.slots).acquire_owned().await.ok()?
        };
        let eviction_signal = Arc::new(Notify::new());
        let idle_id = Some(self.register_idle_connection(EvictionGroup { address, was_used: false }, &eviction_signal));
        let state = Mutex::new(ConnectionState { active_requests: 0, last_request_succeeded: false, idle_id });
        Some(Arc::new(Connection { address, connections: Arc::clone(self), _slot: permit, eviction_signal, state }))
    }

    /// Waits until all connections are closed.
    pub(crate) async fn wait_until_all_closed(&self) {
        let _ = self.slots.acquire_many(self.capacity).await;
    }

    fn evict_idle_connection(&self) {
        let mut idle = self.lock_idle_connections();
        if let Some((_, eviction_signal)) = idle.find_connection_to_evict().and_then(|id| idle.by_id.remove(&id)) {
            eviction_signal.notify_one();
        }
    }

    fn register_idle_connection(&self, group: EvictionGroup, eviction_signal: &Arc<Notify>) -> u64 {
        let mut idle = self.lock_idle_connections();
        let id = idle.next_id;
        idle.next_id += 1;
        idle.by_id.insert(id, (group, Arc::clone(eviction_signal)));
        id
    }

    fn lock_idle_connections(&self) -> MutexGuard<'_, IdleConnections> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Connection {
    /// Waits until this connection is evicted, after which the caller must close the connection.
    pub(crate) async fn wait_until_evicted(&self) {
        self.eviction_signal.notified().await;
    }

    /// Returns true if the last request on this connection got a 2xx response.
    pub(crate) fn last_request_succeeded(&self) -> bool {
        self.lock().last_request_succeeded
    }

    /// Records whether the last request on this connection got a 2xx response.
    pub(crate) fn set_last_request_succeeded(&self, has_succeeded: bool) {
        self.lock().last_request_succeeded = has_succeeded;
    }

    /// Signals the task that serves this connection to close the connection.
    pub(crate) fn evict(&self) {
        self.eviction_signal.notify_one();
    }

    /// Marks the connection as busy until the returned guard is dropped. Call this once the request body has arrived.
    pub(crate) fn begin_request(self: &Arc<Self>) -> ActiveRequest {
        let mut state = self.lock();
        state.active_requests += 1;
        if let Some(id) = state.idle_id.take() {
            self.connections.lock_idle_connections().by_id.remove(&id);
        }
        ActiveRequest(Arc::clone(self))
    }

    fn lock(&self) -> MutexGuard<'_, ConnectionState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        if let Some(id) = self.lock().idle_id {
            self.connections.lock_idle_connections().by_id.remove(&id);
        }
    }
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.active_requests -= 1;
        if state.active_requests == 0 {
            let group = EvictionGroup { address: self.0.address, was_used: true };
            state.idle_id = Some(self.0.connections.register_idle_connection(group, &self.0.eviction_signal));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    const LOCALHOST: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    async fn is_evicted(connection: &Connection) -> bool {
        timeout(Duration::from_millis(1), connection.wait_until_evicted()).await.is_ok()
    }

    /// Opens a connection for each letter of `states`, and returns the indices of the connections that one more
    /// connection evicts. `b` is busy, `u` is idle after a request, and `s` never sent a request. A capital letter
    /// means another client address.
    async fn find_evicted_indices(states: &str) -> Vec<usize> {
        let connections = Connections::new(states.len());
        let (mut open, mut active_requests) = (Vec::new(), Vec::new());
        for state in states.chars() {
            let address = if state.is_uppercase() { [10, 0, 0, 1].into() } else { LOCALHOST };
            let connection = connections.acquire_slot(address).await.unwrap();
            match state.to_ascii_lowercase() {
                'b' => active_requests.push(connection.begin_request()),
                'u' => drop(connection.begin_request()),
                _ => {}
            }
            open.push(connection);
        }
        let next = tokio::spawn(async move { connections.acquire_slot(LOCALHOST).await });
        let mut evicted = Vec::new();
        for (index, connection) in open.iter().enumerate() {
            evicted.extend(is_evicted(connection).await.then_some(index));
        }
        open.remove(evicted[0]);
        assert!(next.await.unwrap().is_some());
        evicted
    }

    #[tokio::test(start_paused = true)]
    async fn evicts_the_longest_idle_connection_of_the_largest_group() {
        for (states, evicted) in [("bss", 1), ("buu", 1), ("uss", 1), ("suu", 1), ("uUU", 1), ("sSS", 1), ("busU", 1)] {
            assert_eq!(find_evicted_indices(states).await, [evicted], "{states}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_closed_connection_releases_its_slot() {
        let connections = Connections::new(1);
        drop(connections.acquire_slot(LOCALHOST).await);
        assert!(connections.lock_idle_connections().by_id.is_empty());
        let open = connections.acquire_slot(LOCALHOST).await;
        assert!(timeout(Duration::from_secs(1), connections.wait_until_all_closed()).await.is_err());
        drop(open);
        connections.wait_until_all_closed().await;
    }
}
