//! The connections of a port. Where all places are taken, one that has been idle for long makes room: who opens connections and
//! says nothing keeps nobody out.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

/// The places of a port.
#[derive(Debug)]
pub(crate) struct Connections {
    places: Arc<Semaphore>,
    count: u32,
    idle: Mutex<Idle>,
}

/// Connections without a request whose body is there, by the order in which they became so.
///
/// The longer of both queues gives way. So a flood of silent connections ends none that an API server keeps for its next review,
/// and a flood of used ones leaves a new connection time for its handshake.
#[derive(Debug, Default)]
struct Idle {
    next: u64,
    /// Those that never sent a whole request.
    silent: Queue,
    used: Queue,
}

/// What ends each connection, by its number.
type Queue = BTreeMap<u64, Arc<Notify>>;

/// An open connection with its place, given back when dropped.
#[derive(Debug)]
pub(crate) struct Connection {
    /// Who opened it.
    pub(crate) address: IpAddr,
    connections: Arc<Connections>,
    _place: OwnedSemaphorePermit,
    ended: Arc<Notify>,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    requests: usize,
    /// Whether its last request got an answer, and no HTTP error.
    was_answered: bool,
    /// Its place among the idle ones, while it is one.
    idle: Option<u64>,
}

/// A request that is being answered: its connection is not idle until this is dropped.
#[derive(Debug)]
pub(crate) struct Answering(Arc<Connection>);

impl Idle {
    fn remove(&mut self, number: u64) {
        self.silent.remove(&number);
        self.used.remove(&number);
    }
}

impl Connections {
    pub(crate) fn new(count: usize) -> Arc<Self> {
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        Arc::new(Self { places: Arc::new(Semaphore::new(count as usize)), count, idle: Mutex::default() })
    }

    /// A place for a connection that has come. Where there is none, an idle one is ended.
    pub(crate) async fn admit(self: &Arc<Self>, address: IpAddr) -> Option<Arc<Connection>> {
        let place = if let Ok(place) = Arc::clone(&self.places).try_acquire_owned() {
            place
        } else {
            self.end_longest_idle();
            Arc::clone(&self.places).acquire_owned().await.ok()?
        };
        let ended = Arc::new(Notify::new());
        let idle = Some(self.begin_idling(&ended, |idle| &mut idle.silent));
        let state = Mutex::new(State { requests: 0, was_answered: false, idle });
        Some(Arc::new(Connection { address, connections: Arc::clone(self), _place: place, ended, state }))
    }

    /// Waits until none is open.
    pub(crate) async fn wait_until_closed(&self) {
        let _ = self.places.acquire_many(self.count).await;
    }

    fn end_longest_idle(&self) {
        let idle = &mut *self.lock();
        let longer = if idle.silent.len() >= idle.used.len() { &mut idle.silent } else { &mut idle.used };
        if let Some((_, ended)) = longer.pop_first() {
            ended.notify_one();
        }
    }

    fn begin_idling(&self, ended: &Arc<Notify>, queue: fn(&mut Idle) -> &mut Queue) -> u64 {
        let mut idle = self.lock();
        let number = idle.next;
        idle.next += 1;
        queue(&mut idle).insert(number, Arc::clone(ended));
        number
    }

    fn lock(&self) -> MutexGuard<'_, Idle> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Connection {
    /// Waits until it has to make room for another one.
    pub(crate) async fn has_to_end(&self) {
        self.ended.notified().await;
    }

    /// Whether its last request got an answer, and no HTTP error.
    pub(crate) fn was_answered(&self) -> bool {
        self.lock().was_answered
    }

    /// Records what its last request got.
    pub(crate) fn set_answered(&self, was_answered: bool) {
        self.lock().was_answered = was_answered;
    }

    /// Tells it to make room.
    pub(crate) fn end(&self) {
        self.ended.notify_one();
    }

    /// Begins to answer a request whose body is there.
    pub(crate) fn answer(self: &Arc<Self>) -> Answering {
        let mut state = self.lock();
        state.requests += 1;
        if let Some(number) = state.idle.take() {
            self.connections.lock().remove(number);
        }
        Answering(Arc::clone(self))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        if let Some(number) = self.lock().idle {
            self.connections.lock().remove(number);
        }
    }
}

impl Drop for Answering {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.requests -= 1;
        if state.requests == 0 {
            state.idle = Some(self.0.connections.begin_idling(&self.0.ended, |idle| &mut idle.used));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    const HERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    async fn ends(connection: &Connection) -> bool {
        timeout(Duration::from_millis(1), connection.has_to_end()).await.is_ok()
    }

    /// Which of these connections makes room for another one: `b` is busy, `u` was used, `s` is silent.
    async fn find_ended(states: &str) -> Vec<usize> {
        let connections = Connections::new(states.len());
        let (mut open, mut answering) = (Vec::new(), Vec::new());
        for state in states.chars() {
            let connection = connections.admit(HERE).await.unwrap();
            match state {
                'b' => answering.push(connection.answer()),
                'u' => drop(connection.answer()),
                _ => {}
            }
            open.push(connection);
        }
        let next = tokio::spawn(async move { connections.admit(HERE).await });
        let mut ended = Vec::new();
        for (index, connection) in open.iter().enumerate() {
            ended.extend(ends(connection).await.then_some(index));
        }
        open.remove(ended[0]);
        assert!(next.await.unwrap().is_some());
        ended
    }

    #[tokio::test(start_paused = true)]
    async fn the_oldest_of_the_longer_queue_makes_room() {
        for (states, ended) in [("bss", 1), ("buu", 1), ("uss", 1), ("suu", 1), ("bus", 2)] {
            assert_eq!(find_ended(states).await, [ended], "{states}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_closed_connection_leaves_its_place() {
        let connections = Connections::new(1);
        drop(connections.admit(HERE).await);
        assert!(connections.lock().silent.is_empty());
        let open = connections.admit(HERE).await;
        assert!(timeout(Duration::from_secs(1), connections.wait_until_closed()).await.is_err());
        drop(open);
        connections.wait_until_closed().await;
    }
}
