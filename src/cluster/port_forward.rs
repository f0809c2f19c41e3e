//! A connection to a port of a Pod, through the API server and the Pod's node.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::Portforwarder;
use kube::client::UpgradeConnectionError;
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf};

use super::lists::{ClusterReader, ReadError, format_innermost_error_source};

/// The time that a Kubernetes node gets to close a finished port-forward, before the forwarding task is aborted.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of characters that are shown of a Kubernetes node's error message about a failed port-forward.
const MAX_ERROR_CHARS: usize = 300;

/// A port-forward to a Pod. The node connects to the port only after the API server has accepted the request, and
/// reports a failure on a separate channel. A read from this stream returns that failure.
struct ForwardedPort {
    port: u16,
    stream: DuplexStream,
    /// The channel on which the node reports a failure; `None` once the channel has been read.
    error: Option<Pin<Box<dyn Future<Output = Option<String>> + Send>>>,
    /// The handle of kube's port-forward task; `None` only while the connection is being dropped.
    forwarder: Option<Portforwarder>,
}

impl ClusterReader {
    /// Opens a port-forward to a port of a Pod, without reading the Pod object.
    ///
    /// # Errors
    /// Fails if RBAC forbids the port-forward, or if the API server or the node does not answer.
    pub(crate) async fn forward(
        &self,
        namespace: &str,
        pod: &str,
        port: u16,
    ) -> Result<impl AsyncRead + AsyncWrite + Unpin + Send + use<>, ReadError> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), namespace);
        let mut forwarder = pods.portforward(pod, &[port]).await.map_err(|error| match &error {
            kube::Error::UpgradeConnection(UpgradeConnectionError::ProtocolSwitch(status)) => match status.as_u16() {
                403 => ReadError::Forbidden,
                401 => ReadError::Unauthorized,
                404 => ReadError::NotFound,
                code => ReadError::Refused { code, message: "no port-forward".to_owned() },
            },
            _ => ReadError::Unreachable(format_innermost_error_source(&error)),
        })?;
        let (Some(stream), Some(error)) = (forwarder.take_stream(port), forwarder.take_error(port)) else {
            return Err(ReadError::Unreachable("no stream for the port".to_owned()));
        };
        Ok(ForwardedPort { port, stream, error: Some(Box::pin(error)), forwarder: Some(forwarder) })
    }
}

impl ForwardedPort {
    fn poll_forwarding_error_reported_by_node(&mut self, context: &mut Context<'_>) -> Option<io::Error> {
        let Poll::Ready(message) = self.error.as_mut()?.as_mut().poll(context) else { return None };
        self.error = None;
        Some(convert_node_message_to_short_io_error(&message?, self.port))
    }
}

/// Converts the node's error message to a short `io::Error`. Container runtimes put long sandbox IDs before the cause.
fn convert_node_message_to_short_io_error(message: &str, port: u16) -> io::Error {
    let lower = message.to_ascii_lowercase();
    if lower.contains("connection refused") {
        return io::Error::new(
            io::ErrorKind::ConnectionRefused,
            format!("connection refused on port {port} of the Pod"),
        );
    }
    if lower.contains("connection reset") || lower.contains("broken pipe") {
        return io::ErrorKind::ConnectionReset.into();
    }
    let shown: String = message.chars().filter(|letter| !letter.is_control()).take(MAX_ERROR_CHARS).collect();
    io::Error::other(format!("the port-forward failed: {shown}"))
}

impl AsyncRead for ForwardedPort {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        if buffer.filled().len() > before {
            return read;
        }
        self.poll_forwarding_error_reported_by_node(context).map_or(read, |error| Poll::Ready(Err(error)))
    }
}

impl AsyncWrite for ForwardedPort {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        // A failed write is ignored, because the next read may still return the server's last reply or the node's
        // error.
        match Pin::new(&mut self.stream).poll_write(context, bytes) {
            Poll::Ready(Err(_)) if self.error.is_some() => Poll::Ready(Ok(bytes.len())),
            written => written,
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

impl Drop for ForwardedPort {
    /// Aborts the forwarding task after a delay, even if the node hangs. Otherwise a continuous audit would leak
    /// connections.
    fn drop(&mut self) {
        if let (Some(forwarder), Ok(runtime)) = (self.forwarder.take(), tokio::runtime::Handle::try_current()) {
            runtime.spawn(async move {
                tokio::time::sleep(CLOSE_TIMEOUT).await;
                forwarder.abort();
            });
        }
    }
}
