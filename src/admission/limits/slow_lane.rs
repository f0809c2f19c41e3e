//! Throttles connections that are new or whose last request got an HTTP error, by polling only one of them at a time.
//!
//! A review's task is woken about a dozen times, and each time it queues behind all other runnable tasks. In a flood,
//! hundreds of connections would be runnable at once. With the `SlowLane` mutex only one of them is runnable. An
//! established connection of the API server waits for the mutex only after an HTTP error.

use std::pin::pin;
use std::task::Poll;

use futures_util::{pending, poll};
use tokio::sync::Mutex;

use super::connections::Connection;

/// The mutex that a port's connections must lock before each poll, unless their last request succeeded.
#[derive(Debug, Default)]
pub(crate) struct SlowLane(Mutex<()>);

impl SlowLane {
    /// Runs the future `work` to completion. Unless the last request on `connection` succeeded, each poll first locks
    /// the mutex. The mutex is released between polls, so a connection that waits for bytes blocks no other connection.
    pub(crate) async fn run_throttled_unless_last_request_succeeded<T>(
        &self,
        connection: &Connection,
        work: impl Future<Output = T>,
    ) -> T {
        let mut work = pin!(work);
        loop {
            let guard = if connection.last_request_succeeded() { None } else { Some(self.0.lock().await) };
            if let Poll::Ready(result) = poll!(&mut work) {
                return result;
            }
            drop(guard);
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
    async fn only_new_and_rejected_connections_are_throttled() {
        let (lane, connection) =
            (SlowLane::default(), Connections::new(1).acquire_slot([10, 0, 0, 1].into()).await.unwrap());
        let is_served = || {
            lane.run_throttled_unless_last_request_succeeded(&connection, future::ready(())).now_or_never().is_some()
        };
        let mut idle = pin!(lane.run_throttled_unless_last_request_succeeded(&connection, future::pending::<()>()));
        assert!(poll!(&mut idle).is_pending() && is_served());
        let _guard = lane.0.lock().await;
        assert!(!is_served());
        for has_succeeded in [true, false] {
            connection.set_last_request_succeeded(has_succeeded);
            assert_eq!(is_served(), has_succeeded);
        }
    }
}
