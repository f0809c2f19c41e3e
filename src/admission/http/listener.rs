//! Accepts the connections of one port, serves a router on them, and closes them when they are too old or the server
//! stops.
//!
//! An open connection could outlive the certificate of its handshake, so every connection is closed after some minutes.
//! The reconnects also spread the load over the replicas.

use std::hash::{BuildHasher as _, RandomState};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use hyper::Version;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::connection_service::{ConnectionService, ShutdownPhase};
use crate::admission::config::Limits;
use crate::admission::limits::connections::{Connection, Connections};
use crate::admission::limits::open_requests::OpenRequests;
use crate::admission::limits::slow_lane::SlowLane;
use crate::admission::telemetry::metrics::Metrics;

/// The maximum number of concurrent HTTP/2 streams on one connection.
const MAX_STREAMS: u32 = 250;
/// The interval between keep-alive pings on an idle HTTP/2 connection.
const PING_INTERVAL: Duration = Duration::from_secs(30);
/// The timeout for the reply to an HTTP/2 keep-alive ping.
const PING_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum total size of a request's headers.
const MAX_HEADER_BYTES: u16 = 16 << 10;
/// The pause after `accept` fails, so that running out of file descriptors does not cause a busy loop.
const ACCEPT_RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The HTTP server for one port.
#[derive(Clone)]
pub(crate) struct Listener {
    pub(crate) router: Router,
    pub(crate) metrics: Arc<Metrics>,
    /// The open connections of this port, and the limit on their number.
    pub(crate) connections: Arc<Connections>,
    pub(crate) requests: Arc<OpenRequests>,
    pub(crate) slow_lane: Arc<SlowLane>,
    pub(crate) limits: Limits,
    /// The shutdown signal. A closed channel counts as `ShutdownPhase::Stopped`.
    pub(crate) phase: watch::Receiver<ShutdownPhase>,
}

impl Listener {
    /// Serves over TLS until the server stops.
    pub(crate) async fn serve_tls(self, socket: TcpListener, acceptor: TlsAcceptor) {
        while let Some((stream, connection)) = self.accept_connection(&socket).await {
            let (listener, acceptor) = (self.clone(), acceptor.clone());
            // Each handshake runs in a separate task, so that a stalled handshake does not block other connections.
            tokio::spawn(async move {
                if let Some(stream) = listener.perform_tls_handshake(stream, &connection, &acceptor).await {
                    let _open_connection_guard = listener.metrics.track_open_connection();
                    let is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
                    let version = if is_http2 { Version::HTTP_2 } else { Version::HTTP_11 };
                    listener.serve_connection(stream, connection, version).await;
                }
            });
        }
    }

    /// Serves over plain HTTP until the server stops.
    pub(crate) async fn serve_plain_http(self, socket: TcpListener) {
        while let Some((stream, connection)) = self.accept_connection(&socket).await {
            let listener = self.clone();
            tokio::spawn(async move { listener.serve_connection(stream, connection, Version::HTTP_11).await });
        }
    }

    /// Waits for the next TCP connection and for a free connection slot. Returns `None` once the server stops.
    async fn accept_connection(&self, socket: &TcpListener) -> Option<(TcpStream, Arc<Connection>)> {
        let accepting = async {
            let stream = accept_with_retry(socket).await;
            let address = stream.peer_addr().map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |peer| peer.ip().to_canonical());
            Some((stream, self.connections.acquire_slot(address).await?))
        };
        tokio::select! {
            () = self.wait_until_stopped() => None,
            accepted = accepting => accepted,
        }
    }

    /// Performs the TLS handshake. Returns `None` if the handshake fails or times out, the connection is evicted, or
    /// the server stops.
    async fn perform_tls_handshake(
        &self,
        stream: TcpStream,
        connection: &Connection,
        acceptor: &TlsAcceptor,
    ) -> Option<TlsStream<TcpStream>> {
        let handshake = timeout(
            self.limits.handshake_timeout,
            self.slow_lane.run_throttled_unless_last_request_succeeded(connection, acceptor.accept(stream)),
        );
        tokio::select! {
            () = self.wait_until_stopped() => None,
            () = connection.wait_until_evicted() => None,
            result = handshake => {
                let Ok(Ok(stream)) = result else {
                    self.metrics.count_tls_handshake_failure();
                    return None;
                };
                Some(stream)
            }
        }
    }

    /// Serves one connection until the client closes it, it reaches its maximum age, it is evicted, or the server
    /// stops.
    async fn serve_connection(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        connection: Arc<Connection>,
        version: Version,
    ) {
        let expiry = Instant::now() + add_jitter(self.limits.max_connection_age);
        // After `expiry`, an HTTP/1.1 connection stays open until its next response or until the client's idle timeout.
        let close_at = if version == Version::HTTP_2 { expiry } else { expiry + self.limits.header_timeout };
        let service = ConnectionService {
            router: self.router.clone(),
            connection: Arc::clone(&connection),
            requests: Arc::clone(&self.requests),
            phase: self.phase.clone(),
            expires_at: expiry,
            body_timeout: self.limits.body_timeout,
            max_body_bytes: self.limits.max_body_bytes,
        };
        let builder = self.http_connection_builder(version);
        let mut http_connection = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service));
        tokio::select! {
            result = self.slow_lane.run_throttled_unless_last_request_succeeded(&connection, self.requests.run_with_backpressure(http_connection.as_mut())) => {
                if let Err(error) = result {
                    tracing::debug!(%error, "connection ended");
                }
                return;
            }
            () = sleep_until(close_at) => {}
            () = self.wait_until_stopped() => {}
            // An evicted connection closes without draining, because a new connection may be waiting for its slot.
            () = connection.wait_until_evicted() => return,
        }
        http_connection.as_mut().graceful_shutdown();
        tokio::select! {
            _ = timeout(self.limits.drain_timeout, http_connection) => {}
            () = connection.wait_until_evicted() => {}
        }
    }

    fn http_connection_builder(&self, version: Version) -> auto::Builder<TokioExecutor> {
        let mut builder = auto::Builder::new(TokioExecutor::new());
        builder
            .http1()
            .timer(TokioTimer::new())
            .header_read_timeout(self.limits.header_timeout)
            .max_buf_size(MAX_HEADER_BYTES.into());
        builder
            .http2()
            .timer(TokioTimer::new())
            .max_concurrent_streams(MAX_STREAMS)
            .max_header_list_size(MAX_HEADER_BYTES.into())
            .keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(PING_TIMEOUT);
        // The HTTP version is set explicitly, because hyper's detection of the version from the first bytes has no
        // timeout.
        if version == Version::HTTP_2 { builder.http2_only() } else { builder.http1_only() }
    }

    async fn wait_until_stopped(&self) {
        let _ = self.phase.clone().wait_for(|phase| *phase == ShutdownPhase::Stopped).await;
    }
}

/// Accepts the next TCP connection. After an error, pauses and retries.
async fn accept_with_retry(socket: &TcpListener) -> TcpStream {
    loop {
        match socket.accept().await {
            Ok((stream, _)) => {
                let _ = stream.set_nodelay(true);
                return stream;
            }
            Err(error) => {
                tracing::warn!(%error, "can't accept a connection");
                sleep(ACCEPT_RETRY_PAUSE).await;
            }
        }
    }
}

/// Returns `max_connection_age` with a random jitter of ±10%, so that connections that were opened together do not close together.
fn add_jitter(max_connection_age: Duration) -> Duration {
    let random = u32::try_from(RandomState::new().hash_one(()) % 2001).unwrap_or_default();
    max_connection_age * 9 / 10 + max_connection_age / 10_000 * random
}
