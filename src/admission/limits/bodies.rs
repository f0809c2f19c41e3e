//! The bodies of requests as they arrive. Together they take a bounded part of the memory: where there is no room for more,
//! one that stalls is refused, else the youngest of the large ones. Honest reviews are small, an older large one gets done, and the
//! API server sends the refused one again a second later.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use crate::admission::http::refusal::Refusal;

/// Bytes reserved at once for a body that announces its length: one that never comes should not take much.
const MAX_RESERVED: usize = 1 << 20;

/// Up to so many bytes a body is small, as that of nearly every review is.
const MAX_SMALL: usize = 64 << 10;
/// Bytes beyond the bound that only small bodies get: large ones that are there can't be refused any more.
const RESERVE: usize = 2 << 20;
/// A body stalls that takes longer than this for as many bytes as a small one has.
const PATIENCE: Duration = Duration::from_millis(250);

/// All bodies that are there, or on their way.
#[derive(Debug)]
pub(crate) struct Bodies {
    held: Mutex<Held>,
    /// Bytes that they may take together.
    max_bytes: usize,
    /// Bytes of one body.
    max_body_bytes: usize,
    /// For one body to arrive.
    timeout: Duration,
}

#[derive(Debug, Default)]
struct Held {
    bytes: usize,
    next: u64,
    bodies: BTreeMap<u64, HeldBody>,
}

#[derive(Debug)]
struct HeldBody {
    bytes: usize,
    is_complete: bool,
    stalls_at: Instant,
    refused: Arc<Notify>,
}

/// A body that is there, with its part of the memory until it is dropped.
#[derive(Debug)]
pub(crate) struct ReadBody<'a> {
    pub(crate) bytes: Vec<u8>,
    part: Part<'a>,
}

/// What one body takes, until it is dropped.
#[derive(Debug)]
struct Part<'a> {
    bodies: &'a Bodies,
    number: u64,
}

impl Held {
    /// Refuses bodies on their way until the rest fits. They count no more from now on: else the next would be refused for them.
    fn make_room(&mut self, max_bytes: usize) {
        while self.bytes > max_bytes {
            let now = Instant::now();
            let arriving = self.bodies.iter().filter(|(_, body)| !body.is_complete && body.bytes > 0);
            // One that stalls, else the youngest of the large ones, else the largest.
            let worst =
                arriving.max_by_key(|(number, body)| (body.stalls_at < now, body.bytes.min(MAX_SMALL + 1), **number));
            let Some((&number, body)) = worst else { return };
            if now <= body.stalls_at && body.bytes <= MAX_SMALL && self.bytes <= max_bytes + RESERVE {
                return;
            }
            body.refused.notify_one();
            self.forget(number);
        }
    }

    fn forget(&mut self, number: u64) {
        if let Some(body) = self.bodies.remove(&number) {
            self.bytes -= body.bytes;
        }
    }
}

impl Bodies {
    pub(crate) fn new(max_bytes: usize, max_body_bytes: usize, timeout: Duration) -> Self {
        Self { held: Mutex::default(), max_bytes: max_bytes.max(max_body_bytes), max_body_bytes, timeout }
    }

    /// Reads a body whole.
    ///
    /// # Errors
    /// When it is too large, too slow, breaks off, or has to make room for others.
    pub(crate) async fn read(&self, body: Body) -> Result<ReadBody<'_>, Refusal> {
        let announced = body.size_hint().lower();
        if announced > self.max_body_bytes as u64 {
            return Err(Refusal::TooLarge(self.max_body_bytes));
        }
        let refused = Arc::new(Notify::new());
        let mut read = ReadBody { bytes: Vec::new(), part: self.begin(Arc::clone(&refused)) };
        read.bytes.reserve_exact(usize::try_from(announced).unwrap_or(0).min(MAX_RESERVED));
        let reading = timeout(self.timeout, read.take_in(Limited::new(body, self.max_body_bytes)));
        tokio::select! {
            result = reading => result.map_err(|_| Refusal::TooSlow)??,
            () = refused.notified() => return Err(Refusal::Busy),
        }
        // It may have been refused with its last bytes: then nobody counts it.
        self.lock().bodies.get_mut(&read.part.number).ok_or(Refusal::Busy)?.is_complete = true;
        Ok(read)
    }

    fn begin(&self, refused: Arc<Notify>) -> Part<'_> {
        let mut held = self.lock();
        let number = held.next;
        held.next += 1;
        held.bodies.insert(number, HeldBody { bytes: 0, is_complete: false, stalls_at: Instant::now(), refused });
        Part { bodies: self, number }
    }

    fn lock(&self) -> MutexGuard<'_, Held> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ReadBody<'_> {
    async fn take_in(&mut self, mut body: Limited<Body>) -> Result<(), Refusal> {
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| {
                let is_too_large = error.is::<LengthLimitError>();
                if is_too_large { Refusal::TooLarge(self.part.bodies.max_body_bytes) } else { Refusal::BrokenOff }
            })?;
            let Ok(data) = frame.into_data() else { continue };
            self.part.grow(data.len());
            self.bytes.extend_from_slice(&data);
        }
        Ok(())
    }
}

impl Part<'_> {
    /// Counts more bytes, and has a body on its way refused where they are too many.
    fn grow(&self, more: usize) {
        let mut held = self.bodies.lock();
        let Some(own) = held.bodies.get_mut(&self.number) else { return }; // Refused a moment ago.
        if own.bytes == 0 || own.bytes % MAX_SMALL + more >= MAX_SMALL {
            own.stalls_at = Instant::now() + PATIENCE;
        }
        own.bytes += more;
        held.bytes += more;
        held.make_room(self.bodies.max_bytes);
    }
}

impl Drop for Part<'_> {
    fn drop(&mut self) {
        self.bodies.lock().forget(self.number);
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use axum::body::Bytes;
    use futures_util::stream::{self, StreamExt as _};
    use tokio::sync::watch;

    use super::*;

    static CHUNK: [u8; 50 << 10] = [b' '; 50 << 10];

    /// A body of some chunks that ends once the gate opens.
    fn body(chunks: usize, gate: &watch::Sender<bool>) -> Body {
        let mut gate = gate.subscribe();
        let end = stream::once(async move {
            let _ = gate.wait_for(|open| *open).await;
            Ok::<_, Infallible>(Bytes::new())
        });
        let chunks = stream::iter(vec![Ok(Bytes::from_static(&CHUNK)); chunks]);
        Body::from_stream(chunks.chain(end))
    }

    #[tokio::test(start_paused = true)]
    async fn the_youngest_of_the_large_makes_room() {
        let bodies = Bodies::new(10 * CHUNK.len(), 10 * CHUNK.len(), Duration::from_secs(10));
        let (gate, _open) = watch::channel(false);
        let (large, late, small) = (body(6, &gate), body(5, &gate), body(1, &gate));
        let opening = async { gate.send_replace(true) };
        let (large, late, small, _) = tokio::join!(bodies.read(large), bodies.read(late), bodies.read(small), opening);
        assert!(matches!(late, Err(Refusal::Busy)));
        assert_eq!((large.unwrap().bytes.len(), small.unwrap().bytes.len()), (6 * CHUNK.len(), CHUNK.len()));
        assert_eq!(bodies.lock().bytes, 0, "what was dropped counts no more");
    }

    #[tokio::test(start_paused = true)]
    async fn large_bodies_that_are_there_leave_room_for_small_ones() {
        let bodies = Bodies::new(10 * CHUNK.len(), 10 * CHUNK.len(), Duration::from_secs(10));
        let (gate, _open) = watch::channel(true);
        let _large = bodies.read(body(10, &gate)).await.unwrap();
        assert!(matches!(bodies.read(body(2, &gate)).await, Err(Refusal::Busy)));
        assert!(bodies.read(body(1, &gate)).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_that_stalls_makes_room_first() {
        let bodies = Bodies::new(10 * CHUNK.len(), 10 * CHUNK.len(), Duration::from_secs(10));
        let (closed, open) = (watch::Sender::new(false), watch::Sender::new(true));
        let later = async {
            tokio::time::advance(2 * PATIENCE).await;
            bodies.read(body(2, &open)).await
        };
        let (stalled, later) = tokio::join!(bodies.read(body(9, &closed)), later);
        assert!(matches!(stalled, Err(Refusal::Busy)) && later.is_ok());
    }
}
