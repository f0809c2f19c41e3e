//! A client of the webhook, with the protocol and version that a test wants.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::{http1, http2};
use hyper::header::RETRY_AFTER;
use hyper::{Request, StatusCode};
use hyper_util::rt::{TokioExecutor, TokioIo};
use plimsoll::admission::Handle;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore, SupportedProtocolVersion, version};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// Bound for what a healthy server answers in milliseconds.
const BOUND: Duration = Duration::from_mins(2);

/// The time at which a client sends a refused review again.
#[derive(Clone, Copy)]
pub(crate) enum Retry {
    AtOnce,
    /// After `Retry-After`, as an API server does.
    #[cfg_attr(not(target_os = "linux"), allow(dead_code))]
    AsTold,
}

/// A client of a webhook that trusts one authority.
pub(crate) struct Client {
    pub(crate) address: SocketAddr,
    /// What the webhook's certificate has to be for.
    pub(crate) name: &'static str,
    pub(crate) authority: String,
}

impl Client {
    pub(crate) fn of(handle: &Handle) -> Self {
        Self::on_loopback(handle.addr().port(), handle.ca_pem().unwrap_or_default())
    }

    pub(crate) fn on_loopback(port: u16, authority: &str) -> Self {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        Self { address, name: "127.0.0.1", authority: authority.to_owned() }
    }

    pub(crate) async fn connect(
        &self,
        protocol: &str,
        version: &'static SupportedProtocolVersion,
    ) -> TlsStream<TcpStream> {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_slice(self.authority.as_bytes()).unwrap()).unwrap();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(&[version]).unwrap();
        let mut config = builder.with_root_certificates(roots).with_no_client_auth();
        config.alpn_protocols = vec![protocol.as_bytes().to_vec()];
        let stream = TcpStream::connect(self.address).await.unwrap();
        stream.set_nodelay(true).unwrap(); // As an API server does.
        let name = ServerName::try_from(self.name).unwrap();
        TlsConnector::from(Arc::new(config)).connect(name, stream).await.unwrap()
    }

    pub(crate) async fn h2(&self) -> http2::SendRequest<Full<Bytes>> {
        let stream = TokioIo::new(self.connect("h2", &version::TLS13).await);
        let (sender, connection) = http2::handshake(TokioExecutor::new(), stream).await.unwrap();
        tokio::spawn(connection);
        sender
    }

    pub(crate) async fn h1(&self) -> http1::SendRequest<Full<Bytes>> {
        let stream = TokioIo::new(self.connect("http/1.1", &version::TLS12).await);
        let (sender, connection) = http1::handshake(stream).await.unwrap();
        tokio::spawn(connection);
        sender
    }

    pub(crate) async fn ask(&self, request: Request<Full<Bytes>>) -> (StatusCode, hyper::HeaderMap, Bytes) {
        read(self.h2().await.send_request(request).await.unwrap()).await
    }

    /// Has an object validated. Asks again at once if the webhook is busy, or if the body took too long.
    pub(crate) async fn validate(&self, review: Bytes) -> Value {
        self.validate_with_retry(review, Retry::AtOnce).await
    }

    pub(crate) async fn validate_with_retry(&self, review: Bytes, retry: Retry) -> Value {
        let mut sender = self.h2().await;
        let asking = async {
            loop {
                let answer = sender.send_request(post("/validate?timeout=30s", review.clone())).await;
                match answer {
                    Ok(answer) => {
                        let (status, headers, answer) = read(answer).await;
                        if status == StatusCode::OK {
                            return serde_json::from_slice(&answer).unwrap();
                        }
                        let is_for_later =
                            [StatusCode::SERVICE_UNAVAILABLE, StatusCode::REQUEST_TIMEOUT].contains(&status);
                        assert!(is_for_later, "{status}: {}", String::from_utf8_lossy(&answer));
                        if let (Retry::AsTold, Some(seconds)) = (retry, headers.get(RETRY_AFTER)) {
                            tokio::time::sleep(Duration::from_secs(seconds.to_str().unwrap().parse().unwrap())).await;
                        }
                    }
                    Err(_) => sender = self.h2().await,
                }
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(BOUND, asking).await.unwrap()
    }
}

pub(crate) async fn read(response: hyper::Response<hyper::body::Incoming>) -> (StatusCode, hyper::HeaderMap, Bytes) {
    let (parts, body) = response.into_parts();
    (parts.status, parts.headers, body.collect().await.unwrap().to_bytes())
}

pub(crate) fn post(path: &str, body: impl Into<Bytes>) -> Request<Full<Bytes>> {
    let request = Request::post(format!("https://127.0.0.1{path}")).header("host", "127.0.0.1");
    request.body(Full::new(body.into())).unwrap()
}
