//! The body of an HTTP/1.1 request, lent to a handler that may answer without reading it to its end.
//!
//! hyper closes the connection where such a body is dropped, without saying so in the answer. The client may then get a broken pipe
//! in place of the answer, or send its next review into the closed connection.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use http_body_util::{BodyExt as _, Limited};
use hyper::body::{Body, Bytes, Frame, Incoming, SizeHint};
use tokio::sync::oneshot;

/// A body that goes back to its lender if it is dropped before its end.
pub(crate) struct LentBody(Option<(Incoming, oneshot::Sender<Incoming>)>);

impl LentBody {
    /// The receiver gets what was left unread.
    pub(crate) fn new(body: Incoming) -> (Self, oneshot::Receiver<Incoming>) {
        let (lender, unread) = oneshot::channel();
        (Self(Some((body, lender))), unread)
    }
}

impl Body for LentBody {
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

impl Drop for LentBody {
    fn drop(&mut self) {
        if let Some((body, lender)) = self.0.take().filter(|(body, _)| !body.is_end_stream()) {
            let _ = lender.send(body);
        }
    }
}

/// Reads at most `max_bytes` of a body, and keeps none.
pub(crate) async fn discard_body(body: Incoming, max_bytes: usize) {
    let mut body = Limited::new(body, max_bytes);
    while let Some(Ok(_)) = body.frame().await {}
}
