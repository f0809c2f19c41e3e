//! Recovers the unread rest of an HTTP/1.1 request body if the handler responds without reading the whole body.
//!
//! If an unfinished body is dropped, hyper closes the connection without announcing that in the response. The client
//! may then get a broken pipe instead of the response, or send its next request on the closed connection.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use http_body_util::{BodyExt as _, Limited};
use hyper::body::{Body, Bytes, Frame, Incoming, SizeHint};
use tokio::sync::oneshot;

/// A request body wrapper. If the wrapper is dropped before the body's end, it sends the unread rest back through a
/// channel.
pub(crate) struct RecoverableBody(Option<(Incoming, oneshot::Sender<Incoming>)>);

impl RecoverableBody {
    /// Wraps `body`. The returned receiver gets the unread rest if the wrapper is dropped before the body's end.
    pub(crate) fn new(body: Incoming) -> (Self, oneshot::Receiver<Incoming>) {
        let (sender, receiver) = oneshot::channel();
        (Self(Some((body, sender))), receiver)
    }
}

impl Body for RecoverableBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        let Some((body, _)) = &mut self.0 else { return Poll::Ready(None) };
        let frame = ready!(Pin::new(body).poll_frame(context));
        if frame.is_none() {
            self.0 = None;
        }
        Poll::Ready(frame)
    }

    fn size_hint(&self) -> SizeHint {
        self.0.as_ref().map_or(SizeHint::with_exact(0), |(body, _)| body.size_hint())
    }
}

impl Drop for RecoverableBody {
    fn drop(&mut self) {
        if let Some((body, sender)) = self.0.take().filter(|(body, _)| !body.is_end_stream()) {
            let _ = sender.send(body);
        }
    }
}

/// Reads and discards at most `max_bytes` of `body`.
pub(crate) async fn discard_body(body: Incoming, max_bytes: usize) {
    let mut body = Limited::new(body, max_bytes);
    while let Some(Ok(_)) = body.frame().await {}
}
