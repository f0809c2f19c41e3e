//! One port: accepting its connections, serving a router on them, ending them when they are old or the server stops.
//!
//! A live connection outlives its certificate, so each is ended after some minutes. That also lets replicas share the load.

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

use super::connection_service::{ConnectionService, Phase};
use crate::admission::config::Limits;
use crate::admission::limits::connections::{Connection, Connections};
use crate::admission::limits::open_requests::OpenRequests;
use crate::admission::limits::slow_lane::SlowLane;
use crate::admission::telemetry::metrics::Metrics;

/// HTTP/2 streams of one connection.
const MAX_STREAMS: u32 = 250;
/// How often an idle HTTP/2 connection is pinged.
const PING_INTERVAL: Duration = Duration::from_secs(30);
/// How long the answer to a ping may take.
const PING_TIMEOUT: Duration = Duration::from_secs(10);
/// Bytes of the headers of a request.
const MAX_HEADER_BYTES: u16 = 16 << 10;
/// The wait after a connection could not be accepted: running out of files must not turn into a busy loop.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// One port and its connections.
#[derive(Clone)]
pub(crate) struct Listener {
    pub(crate) router: Router,
    pub(crate) metrics: Arc<Metrics>,
    /// A place for each connection that may be open.
    pub(crate) connections: Arc<Connections>,
    pub(crate) requests: Arc<OpenRequests>,
    pub(crate) lane: Arc<SlowLane>,
    pub(crate) limits: Limits,
    /// A closed channel counts as stopped.
    pub(crate) phase: watch::Receiver<Phase>,
}

impl Listener {
    /// Serves over TLS until the server stops.
    pub(crate) async fn serve_tls(self, socket: TcpListener, acceptor: TlsAcceptor) {
        while let Some((stream, connection)) = self.accept(&socket).await {
            let (listener, acceptor) = (self.clone(), acceptor.clone());
            // In a task of its own: a handshake that stalls must not stall others.
            tokio::spawn(async move {
                if let Some(stream) = listener.shake_hands(stream, &connection, &acceptor).await {
                    let _open = listener.metrics.open_connection();
                    let is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
                    let version = if is_http2 { Version::HTTP_2 } else { Version::HTTP_11 };
                    listener.serve_connection(stream, connection, version).await;
                }
            });
        }
    }

    /// Serves over plain HTTP until the server stops.
    pub(crate) async fn serve_plain(self, socket: TcpListener) {
        while let Some((stream, connection)) = self.accept(&socket).await {
            let listener = self.clone();
            tokio::spawn(async move { listener.serve_connection(stream, connection, Version::HTTP_11).await });
        }
    }

    /// The next connection; nothing once the server stops.
    async fn accept(&self, socket: &TcpListener) -> Option<(TcpStream, Arc<Connection>)> {
        let accepting = async {
            let stream = accept_stream(socket).await;
            let address = stream.peer_addr().map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |peer| peer.ip().to_canonical());
            Some((stream, self.connections.admit(address).await?))
        };
        tokio::select! {
            () = self.wait_until_stopped() => None,
            accepted = accepting => accepted,
        }
    }

    /// The TLS handshake; nothing where it fails, takes too long, has to make room or the server stops.
    async fn shake_hands(
        &self,
        stream: TcpStream,
        connection: &Connection,
        acceptor: &TlsAcceptor,
    ) -> Option<TlsStream<TcpStream>> {
        let handshake = timeout(self.limits.handshake_timeout, self.lane.drive(connection, acceptor.accept(stream)));
        tokio::select! {
            () = self.wait_until_stopped() => None,
            () = connection.has_to_end() => None,
            result = handshake => {
                let Ok(Ok(stream)) = result else {
                    self.metrics.count_handshake_failure();
                    return None;
                };
                Some(stream)
            }
        }
    }

    /// Serves one connection until it ends, grows old, has to make room or the server stops.
    async fn serve_connection(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        place: Arc<Connection>,
        version: Version,
    ) {
        let expiry = Instant::now() + spread_age(self.limits.max_connection_age);
        // Past its expiry an HTTP/1.1 connection ends with its next answer, or by the client's idle timeout.
        let end = if version == Version::HTTP_2 { expiry } else { expiry + self.limits.header_timeout };
        let service = ConnectionService {
            router: self.router.clone(),
            connection: Arc::clone(&place),
            requests: Arc::clone(&self.requests),
            phase: self.phase.clone(),
            expiry,
            body_timeout: self.limits.body_timeout,
            max_body_bytes: self.limits.max_body_bytes,
        };
        let builder = self.configure_http(version);
        let mut connection = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service));
        tokio::select! {
            result = self.lane.drive(&place, self.requests.pace(connection.as_mut())) => {
                if let Err(error) = result {
                    tracing::debug!(%error, "connection ended");
                }
                return;
            }
            () = sleep_until(end) => {}
            () = self.wait_until_stopped() => {}
            // At once: the next connection is not accepted until this one is gone.
            () = place.has_to_end() => return,
        }
        connection.as_mut().graceful_shutdown();
        tokio::select! {
            _ = timeout(self.limits.drain_timeout, connection) => {}
            () = place.has_to_end() => {}
        }
    }

    fn configure_http(&self, version: Version) -> auto::Builder<TokioExecutor> {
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
        // The search for the version in the first bytes has no timeout.
        if version == Version::HTTP_2 { builder.http2_only() } else { builder.http1_only() }
    }

    async fn wait_until_stopped(&self) {
        let _ = self.phase.clone().wait_for(|phase| *phase == Phase::Stopped).await;
    }
}

/// The next connection of the queue.
async fn accept_stream(socket: &TcpListener) -> TcpStream {
    loop {
        match socket.accept().await {
            Ok((stream, _)) => {
                let _ = stream.set_nodelay(true);
                return stream;
            }
            Err(error) => {
                tracing::warn!(%error, "can't accept a connection");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

/// Up to a tenth more or less, so that connections opened together do not end together.
fn spread_age(age: Duration) -> Duration {
    let random = u32::try_from(RandomState::new().hash_one(()) % 2001).unwrap_or_default();
    age * 9 / 10 + age / 10_000 * random
}
