//! Connections that are new, or whose last request was refused, are served one at a time.
//!
//! A review is woken a dozen times, and each time it waits for all tasks that are ready. Hundreds of connections that flood the
//! port would all be ready. In the lane only one of them is, and an API server's waits there only after a refusal.

use std::pin::pin;
use std::task::Poll;

use futures_util::{pending, poll};
use tokio::sync::Mutex;

use super::connections::Connection;

/// The slow lane of one port.
#[derive(Debug, Default)]
pub(crate) struct SlowLane(Mutex<()>);

impl SlowLane {
    /// Does the work of a connection. It has its turn only while it computes: one that waits for bytes holds up nobody.
    pub(crate) async fn drive<T>(&self, connection: &Connection, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            let turn = if connection.was_answered() { None } else { Some(self.0.lock().await) };
            if let Poll::Ready(result) = poll!(&mut work) {
                return result;
            }
            drop(turn);
            pending!();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future;

    use futures_util::FutureExt as _;

    use super::*;
    use crate::admission::limits::connections::Connections;

    #[tokio::test]
    async fn only_new_and_refused_connections_wait_for_a_turn() {
        let (lane, connection) = (SlowLane::default(), Connections::new(1).admit([10, 0, 0, 1].into()).await.unwrap());
        let is_served = || lane.drive(&connection, future::ready(())).now_or_never().is_some();
        let mut idle = pin!(lane.drive(&connection, future::pending::<()>()));
        assert!(poll!(&mut idle).is_pending() && is_served());
        let _turn = lane.0.lock().await;
        assert!(!is_served());
        for is_answered in [true, false] {
            connection.set_answered(is_answered);
            assert_eq!(is_served(), is_answered);
        }
    }
}
