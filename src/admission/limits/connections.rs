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
#[derive(Debug, Default)]
struct Idle {
    next: u64,
    waiting: BTreeMap<u64, (Group, Arc<Notify>)>,
}

/// The largest group of idle connections gives way, so that a flood displaces its own. Behind NAT a flood may have the address of the
/// API server: then those that never sent a whole request are still apart from those that it keeps for its next review.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    address: IpAddr,
    was_used: bool,
}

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
    /// The number of the connection that has been idle for longest in the largest group.
    fn find_dispensable(&self) -> Option<u64> {
        let mut sizes: BTreeMap<Group, usize> = BTreeMap::new();
        for (group, _) in self.waiting.values() {
            *sizes.entry(*group).or_default() += 1;
        }
        let largest = sizes.values().max();
        self.waiting.iter().find(|(_, (group, _))| sizes.get(group) == largest).map(|(number, _)| *number)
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
            self.end_idle_connection();
            Arc::clone(&self.places).acquire_owned().await.ok()?
        };
        let ended = Arc::new(Notify::new());
        let idle = Some(self.begin_idling(Group { address, was_used: false }, &ended));
        let state = Mutex::new(State { requests: 0, was_answered: false, idle });
        Some(Arc::new(Connection { address, connections: Arc::clone(self), _place: place, ended, state }))
    }

    /// Waits until none is open.
    pub(crate) async fn wait_until_closed(&self) {
        let _ = self.places.acquire_many(self.count).await;
    }

    fn end_idle_connection(&self) {
        let mut idle = self.lock();
        if let Some((_, ended)) = idle.find_dispensable().and_then(|number| idle.waiting.remove(&number)) {
            ended.notify_one();
        }
    }

    fn begin_idling(&self, group: Group, ended: &Arc<Notify>) -> u64 {
        let mut idle = self.lock();
        let number = idle.next;
        idle.next += 1;
        idle.waiting.insert(number, (group, Arc::clone(ended)));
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
            self.connections.lock().waiting.remove(&number);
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
            self.connections.lock().waiting.remove(&number);
        }
    }
}

impl Drop for Answering {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.requests -= 1;
        if state.requests == 0 {
            let group = Group { address: self.0.address, was_used: true };
            state.idle = Some(self.0.connections.begin_idling(group, &self.0.ended));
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

    /// Which of these connections makes room for another one: `b` is busy, `u` was used, `s` is silent. A capital
    /// letter is one of another address.
    async fn find_ended(states: &str) -> Vec<usize> {
        let connections = Connections::new(states.len());
        let (mut open, mut answering) = (Vec::new(), Vec::new());
        for state in states.chars() {
            let address = if state.is_uppercase() { [10, 0, 0, 1].into() } else { HERE };
            let connection = connections.admit(address).await.unwrap();
            match state.to_ascii_lowercase() {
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
    async fn the_oldest_of_the_largest_group_makes_room() {
        for (states, ended) in [("bss", 1), ("buu", 1), ("uss", 1), ("suu", 1), ("uUU", 1), ("sSS", 1), ("busU", 1)] {
            assert_eq!(find_ended(states).await, [ended], "{states}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_closed_connection_leaves_its_place() {
        let connections = Connections::new(1);
        drop(connections.admit(HERE).await);
        assert!(connections.lock().waiting.is_empty());
        let open = connections.admit(HERE).await;
        assert!(timeout(Duration::from_secs(1), connections.wait_until_closed()).await.is_err());
        drop(open);
        connections.wait_until_closed().await;
    }
}
