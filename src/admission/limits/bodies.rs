//! Reads request bodies within a shared memory limit.
//!
//! If the limit is exceeded, the server rejects a stalled body, or else the newest large body. Legitimate requests are
//! usually small, an older large body gets to finish, and the API server retries a rejected request a second later.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use crate::admission::http::refusal::Refusal;

/// The maximum buffer size that is allocated up front from a body's `Content-Length`, so that a body that never arrives
/// uses little memory.
const MAX_PREALLOCATED_BYTES: usize = 1 << 20;

/// The maximum size of a body that counts as small. Nearly every admission request is small.
const MAX_SMALL_BODY_BYTES: usize = 64 << 10;
/// Extra memory above the shared limit that only small bodies may use. Large bodies that have fully arrived can no
/// longer be rejected, and could otherwise block all small bodies.
const SMALL_BODY_HEADROOM_BYTES: usize = 2 << 20;
/// A body counts as stalled if its next `MAX_SMALL_BODY_BYTES` take longer than this to arrive.
const STALL_TIMEOUT: Duration = Duration::from_millis(250);

/// Reads request bodies, and tracks the memory of all bodies that are arriving or have arrived.
#[derive(Debug)]
pub(crate) struct BodyReader {
    ledger: Mutex<BodyLedger>,
    /// The memory limit for all bodies together.
    max_total_bytes: usize,
    /// The maximum size of a single body.
    max_body_bytes: usize,
    /// The timeout for receiving one whole body.
    timeout: Duration,
}

#[derive(Debug, Default)]
struct BodyLedger {
    total_bytes: usize,
    next_id: u64,
    bodies: BTreeMap<u64, BodyEntry>,
}

#[derive(Debug)]
struct BodyEntry {
    bytes: usize,
    is_complete: bool,
    stalls_at: Instant,
    rejection_signal: Arc<Notify>,
}

/// A buffered request body, which counts towards the shared memory limit until it is dropped.
#[derive(Debug)]
pub(crate) struct BufferedBody<'a> {
    pub(crate) bytes: Vec<u8>,
    reservation: BodyReservation<'a>,
}

/// One body's share of the memory limit. Dropping this value releases the share.
#[derive(Debug)]
struct BodyReservation<'a> {
    reader: &'a BodyReader,
    id: u64,
}

impl BodyLedger {
    /// Rejects bodies that are still arriving until the total fits `max_bytes`. A rejected body is subtracted from the
    /// total at once, so that its bytes do not cause another rejection.
    fn reject_bodies_until_within_limit(&mut self, max_bytes: usize) {
        while self.total_bytes > max_bytes {
            let now = Instant::now();
            let arriving = self.bodies.iter().filter(|(_, body)| !body.is_complete && body.bytes > 0);
            // The first choice is a stalled body, then the newest large body, then the largest small body.
            let body_to_reject = arriving
                .max_by_key(|(id, body)| (body.stalls_at < now, body.bytes.min(MAX_SMALL_BODY_BYTES + 1), **id));
            let Some((&id, body)) = body_to_reject else { return };
            if now <= body.stalls_at
                && body.bytes <= MAX_SMALL_BODY_BYTES
                && self.total_bytes <= max_bytes + SMALL_BODY_HEADROOM_BYTES
            {
                return;
            }
            body.rejection_signal.notify_one();
            self.remove_body(id);
        }
    }

    fn remove_body(&mut self, id: u64) {
        if let Some(body) = self.bodies.remove(&id) {
            self.total_bytes -= body.bytes;
        }
    }
}

impl BodyReader {
    pub(crate) fn new(max_bytes: usize, max_body_bytes: usize, timeout: Duration) -> Self {
        Self { ledger: Mutex::default(), max_total_bytes: max_bytes.max(max_body_bytes), max_body_bytes, timeout }
    }

    /// Reads a whole request body into memory.
    ///
    /// # Errors
    /// Fails if the body is too large, arrives too slowly, is interrupted, or is rejected to free memory for other
    /// bodies.
    pub(crate) async fn read(&self, body: Body) -> Result<BufferedBody<'_>, Refusal> {
        let content_length = body.size_hint().lower();
        if content_length > self.max_body_bytes as u64 {
            return Err(Refusal::BodyTooLarge(self.max_body_bytes));
        }
        let rejection_signal = Arc::new(Notify::new());
        let mut buffered =
            BufferedBody { bytes: Vec::new(), reservation: self.register_body(Arc::clone(&rejection_signal)) };
        buffered.bytes.reserve_exact(usize::try_from(content_length).unwrap_or(0).min(MAX_PREALLOCATED_BYTES));
        let reading = timeout(self.timeout, buffered.read_frames(Limited::new(body, self.max_body_bytes)));
        tokio::select! {
            result = reading => result.map_err(|_| Refusal::BodyTimeout)??,
            () = rejection_signal.notified() => return Err(Refusal::Busy),
        }
        // The body may have been rejected just as its last bytes arrived. Its memory is then untracked, so the read
        // must fail.
        self.lock().bodies.get_mut(&buffered.reservation.id).ok_or(Refusal::Busy)?.is_complete = true;
        Ok(buffered)
    }

    fn register_body(&self, rejection_signal: Arc<Notify>) -> BodyReservation<'_> {
        let mut ledger = self.lock();
        let id = ledger.next_id;
        ledger.next_id += 1;
        ledger
            .bodies
            .insert(id, BodyEntry { bytes: 0, is_complete: false, stalls_at: Instant::now(), rejection_signal });
        BodyReservation { reader: self, id }
    }

    fn lock(&self) -> MutexGuard<'_, BodyLedger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl BufferedBody<'_> {
    async fn read_frames(&mut self, mut body: Limited<Body>) -> Result<(), Refusal> {
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| {
                let is_too_large = error.is::<LengthLimitError>();
                if is_too_large {
                    Refusal::BodyTooLarge(self.reservation.reader.max_body_bytes)
                } else {
                    Refusal::BodyInterrupted
                }
            })?;
            let Ok(data) = frame.into_data() else { continue };
            self.reservation.add_received_bytes(data.len());
            self.bytes.extend_from_slice(&data);
        }
        Ok(())
    }
}

impl BodyReservation<'_> {
    /// Adds `added_bytes` to this body's size, and rejects arriving bodies if the total then exceeds the memory limit.
    fn add_received_bytes(&self, added_bytes: usize) {
        let mut ledger = self.reader.lock();
        // The entry is missing if this body has just been rejected.
        let Some(body) = ledger.bodies.get_mut(&self.id) else { return };
        if body.bytes == 0 || body.bytes % MAX_SMALL_BODY_BYTES + added_bytes >= MAX_SMALL_BODY_BYTES {
            body.stalls_at = Instant::now() + STALL_TIMEOUT;
        }
        body.bytes += added_bytes;
        ledger.total_bytes += added_bytes;
        ledger.reject_bodies_until_within_limit(self.reader.max_total_bytes);
    }
}

impl Drop for BodyReservation<'_> {
    fn drop(&mut self) {
        self.reader.lock().remove_body(self.id);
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

    /// Returns a body that yields `chunks` chunks, and ends once `gate` is set to true.
    fn gated_body(chunks: usize, gate: &watch::Sender<bool>) -> Body {
        let mut gate = gate.subscribe();
        let end = stream::once(async move {
            let _ = gate.wait_for(|open| *open).await;
            Ok::<_, Infallible>(Bytes::new())
        });
        let chunks = stream::iter(vec![Ok(Bytes::from_static(&CHUNK)); chunks]);
        Body::from_stream(chunks.chain(end))
    }

    #[tokio::test(start_paused = true)]
    async fn rejects_the_newest_large_body_when_over_the_limit() {
        let bodies = BodyReader::new(10 * CHUNK.len(), 10 * CHUNK.len(), Duration::from_secs(10));
        let (gate, _open) = watch::channel(false);
        let (large, late, small) = (gated_body(6, &gate), gated_body(5, &gate), gated_body(1, &gate));
        let opening = async { gate.send_replace(true) };
        let (large, late, small, _) = tokio::join!(bodies.read(large), bodies.read(late), bodies.read(small), opening);
        assert!(matches!(late, Err(Refusal::Busy)));
        assert_eq!((large.unwrap().bytes.len(), small.unwrap().bytes.len()), (6 * CHUNK.len(), CHUNK.len()));
        assert_eq!(bodies.lock().total_bytes, 0, "what was dropped counts no more");
    }

    #[tokio::test(start_paused = true)]
    async fn accepts_small_bodies_when_complete_large_bodies_fill_the_limit() {
        let bodies = BodyReader::new(10 * CHUNK.len(), 10 * CHUNK.len(), Duration::from_secs(10));
        let (gate, _open) = watch::channel(true);
        let _large = bodies.read(gated_body(10, &gate)).await.unwrap();
        assert!(matches!(bodies.read(gated_body(2, &gate)).await, Err(Refusal::Busy)));
        assert!(bodies.read(gated_body(1, &gate)).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn rejects_a_stalled_body_first() {
        let bodies = BodyReader::new(10 * CHUNK.len(), 10 * CHUNK.len(), Duration::from_secs(10));
        let (closed, open) = (watch::Sender::new(false), watch::Sender::new(true));
        let later = async {
            tokio::time::advance(2 * STALL_TIMEOUT).await;
            bodies.read(gated_body(2, &open)).await
        };
        let (stalled, later) = tokio::join!(bodies.read(gated_body(9, &closed)), later);
        assert!(matches!(stalled, Err(Refusal::Busy)) && later.is_ok());
    }
}
