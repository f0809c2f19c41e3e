//! The webhook's server in this process: protocols, limits, reloading certificates, shutdown.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::client::conn::{http1, http2};
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::{TokioExecutor, TokioIo};
use plimsoll::admission::{Certificate, Config, Handle, Limits, Server};
use plimsoll::kubernetes::{Lookup, LookupFuture, Lookups, MemoryLookups, Seen};
use plimsoll::policy::Policies;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore, version};
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, watch};
use tokio_rustls::TlsConnector;

use crate::support::client::{Client, post, read};
use crate::support::control_plane::Identity;
use crate::support::serving::on_loopback;

/// Bound for what a healthy server does in milliseconds.
const BOUND: Duration = Duration::from_secs(30);

fn start(limits: Limits, lookups: impl Lookups + 'static, certificate: Certificate) -> Handle {
    let config = on_loopback(Policies::profile("baseline").unwrap(), Arc::new(lookups));
    Server::start(Config { certificate, limits, ..config }).unwrap()
}

fn started(limits: Limits) -> Handle {
    start(limits, MemoryLookups::default(), Certificate::Loopback)
}

fn captured() -> Bytes {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/reviews");
    std::fs::read(folder.join("statefulset-create-kubectl-apply-mutate.json")).unwrap().into()
}

#[track_caller]
fn is_patched(answer: &[u8]) {
    let answer: Value = serde_json::from_slice(answer).unwrap();
    let sent: Value = serde_json::from_slice(&captured()).unwrap();
    assert_eq!(answer["response"]["uid"], sent["request"]["uid"]);
    assert_eq!(answer["response"]["patchType"], "JSONPatch", "{answer}");
}

/// The answer of the plain port.
async fn ask_plain(address: SocketAddr, method: Method, path: &str) -> (StatusCode, hyper::HeaderMap, Bytes) {
    let stream = TcpStream::connect(address).await.unwrap();
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.unwrap();
    tokio::spawn(connection);
    let request = Request::builder().method(method).uri(path).header("host", "x");
    read(sender.send_request(request.body(Full::new(Bytes::new())).unwrap()).await.unwrap()).await
}

pub(crate) async fn metrics(handle: &Handle) -> String {
    let (status, _, body) = ask_plain(handle.metrics_addr().unwrap(), Method::GET, "/metrics").await;
    assert_eq!(status, StatusCode::OK);
    String::from_utf8(body.to_vec()).unwrap()
}

/// Asks until it is so.
async fn until<F: Future<Output = bool>>(what: &str, mut holds: impl FnMut() -> F) {
    let polling = async {
        while !holds().await {
            tokio::task::yield_now().await;
        }
    };
    assert!(tokio::time::timeout(BOUND, polling).await.is_ok(), "never happened: {what}");
}

#[tokio::test]
async fn webhook_serves_http1_and_http2_over_tls_1_2_and_1_3() {
    let handle = started(Limits::default());
    let client = Client::of(&handle);
    for version in [&version::TLS12, &version::TLS13] {
        let stream = TokioIo::new(client.connect("h2", version).await);
        let (mut sender, connection) = http2::handshake(TokioExecutor::new(), stream).await.unwrap();
        tokio::spawn(connection);
        let response = sender.send_request(post("/mutate?timeout=5s", captured())).await.unwrap();
        is_patched(&read(response).await.2);
        let stream = TokioIo::new(client.connect("http/1.1", version).await);
        let (mut sender, connection) = http1::handshake(stream).await.unwrap();
        tokio::spawn(connection);
        let response = sender.send_request(post("/mutate", captured())).await.unwrap();
        is_patched(&read(response).await.2);
    }
    let metrics = metrics(&handle).await;
    let counted = r#"plimsoll_reviews_total{hook="mutate",kind="StatefulSet",operation="CREATE",result="patched"} 4"#;
    assert!(metrics.contains(counted), "{metrics}");
    assert!(metrics.contains("plimsoll_certificate_expiry_timestamp_seconds"), "{metrics}");
}

#[tokio::test]
async fn invalid_requests_get_a_4xx_status_and_a_one_line_error() {
    let handle = started(Limits { max_body_bytes: 100_000, ..Limits::default() });
    let client = Client::of(&handle);
    let no_uid = r#"{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{}}"#;
    let cases: [(&str, Bytes, StatusCode, &str); 7] = [
        ("/mutate", "{".into(), StatusCode::BAD_REQUEST, "not an AdmissionReview"),
        ("/mutate", Bytes::new(), StatusCode::BAD_REQUEST, "not an AdmissionReview"),
        ("/validate", no_uid.into(), StatusCode::BAD_REQUEST, "no request.uid"),
        ("/validate", no_uid.replace("/v1", "/v1beta1").into(), StatusCode::BAD_REQUEST, "v1beta1"),
        ("/validate", Bytes::from_static(b"\xff"), StatusCode::BAD_REQUEST, "not UTF-8"),
        ("/validate", "x".repeat(100_001).into(), StatusCode::PAYLOAD_TOO_LARGE, "larger than 100000 bytes"),
        ("/", Bytes::new(), StatusCode::NOT_FOUND, "/validate"),
    ];
    for (path, body, expected, part) in cases {
        let (status, _, text) = client.ask(post(path, body)).await;
        let text = String::from_utf8(text.to_vec()).unwrap();
        assert_eq!(status, expected, "{text}");
        assert!(text.contains(part), "{text}");
        assert_eq!(text.trim_end().lines().count(), 1, "{text}");
    }
    let mut get = post("/validate", Bytes::new());
    *get.method_mut() = Method::GET;
    let (status, headers, _) = client.ask(get).await;
    assert_eq!(status, StatusCode::METHOD_NOT_ALLOWED);
    assert_eq!(headers["allow"], "POST");
    let metrics = metrics(&handle).await;
    for (code, count) in [(400, 5), (404, 1), (405, 1), (413, 1)] {
        let line = format!("plimsoll_requests_refused_total{{code=\"{code}\"}} {count}\n");
        assert!(metrics.contains(&line), "{line}: {metrics}");
    }
}

#[tokio::test]
async fn the_plain_port_serves_probes_and_metrics() {
    let handle = started(Limits::default());
    let address = handle.metrics_addr().unwrap();
    for (path, status) in [("/healthz", 200), ("/readyz", 200), ("/metrics", 200), ("/mutate", 404), ("/", 404)] {
        assert_eq!(ask_plain(address, Method::GET, path).await.0, status, "{path}");
    }
    let (_, headers, body) = ask_plain(address, Method::GET, "/metrics").await;
    assert_eq!(headers["content-type"], "application/openmetrics-text; version=1.0.0; charset=utf-8");
    assert!(body.ends_with(b"\n# EOF\n"), "{body:?}");
    let (status, headers, _) = ask_plain(address, Method::POST, "/metrics").await;
    assert_eq!((status, &headers["allow"]), (StatusCode::METHOD_NOT_ALLOWED, &"GET,HEAD".parse().unwrap()));
}

#[tokio::test]
async fn reviews_over_the_concurrency_limit_get_503_with_retry_after() {
    let handle = started(Limits { max_reviews: 0, ..Limits::default() });
    let (status, headers, _) = Client::of(&handle).ask(post("/validate", captured())).await;
    assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(headers["retry-after"], "1");
}

#[tokio::test]
async fn incomplete_body_times_out_with_408() {
    let handle = started(Limits { body_timeout: Duration::from_millis(20), ..Limits::default() });
    let mut stream = Client::of(&handle).connect("http/1.1", &version::TLS13).await;
    stream.write_all(b"POST /mutate HTTP/1.1\r\nhost: x\r\ncontent-length: 9\r\n\r\n{").await.unwrap();
    let mut answer = Vec::new();
    let reading = stream.read_to_end(&mut answer);
    let _ = tokio::time::timeout(BOUND, reading).await.expect("an answer");
    assert!(answer.starts_with(b"HTTP/1.1 408"), "{}", String::from_utf8_lossy(&answer));
}

#[tokio::test]
async fn early_error_response_reaches_the_client_with_connection_close() {
    let handle = started(Limits { body_timeout: BOUND, ..Limits::default() });
    let body = vec![b' '; 16 << 20]; // More than the buffers of a socket hold.
    for (line, length, status) in
        [("POST /mutate", body.len() + 1, 413), ("POST /", body.len(), 404), ("PUT /mutate", body.len(), 405)]
    {
        let mut stream = Client::of(&handle).connect("http/1.1", &version::TLS13).await;
        stream
            .write_all(format!("{line} HTTP/1.1\r\nhost: x\r\ncontent-length: {length}\r\n\r\n").as_bytes())
            .await
            .unwrap();
        stream.write_all(&body).await.unwrap();
        let mut answer = Vec::with_capacity(1024);
        stream.read_buf(&mut answer).await.unwrap();
        let answer = String::from_utf8_lossy(&answer);
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")) && answer.contains("connection: close"), "{answer}");
    }
}

#[tokio::test]
async fn silent_connection_is_closed_after_the_header_timeout() {
    let handle = started(Limits { header_timeout: Duration::from_millis(20), ..Limits::default() });
    let mut stream = TcpStream::connect(handle.metrics_addr().unwrap()).await.unwrap();
    let _ = tokio::time::timeout(BOUND, stream.read_to_end(&mut Vec::new())).await.expect("its end");
}

#[tokio::test]
async fn stalled_tls_handshake_does_not_block_other_clients() {
    let limits = Limits { handshake_timeout: Duration::from_millis(200), max_connections: 3, ..Limits::default() };
    let handle = started(limits);
    let stalled = TcpStream::connect(handle.addr()).await.unwrap();
    let mut nonsense = TcpStream::connect(handle.addr()).await.unwrap();
    nonsense.write_all(b"GET / HTTP/1.0\r\n\r\n").await.unwrap();
    let (status, _, _) = Client::of(&handle).ask(post("/mutate", captured())).await;
    assert_eq!(status, StatusCode::OK);
    until("both handshakes count as failed", || async {
        metrics(&handle).await.contains("plimsoll_tls_handshake_failures_total 2")
    })
    .await;
    drop(stalled);
}

/// Look-ups that wait at a gate.
struct Gated {
    entered: watch::Sender<bool>,
    gate: Arc<Semaphore>,
}

impl Lookups for Gated {
    fn look(&self, _: Lookup) -> LookupFuture<'_> {
        Box::pin(async {
            self.entered.send_replace(true);
            let _ = self.gate.acquire().await;
            Seen::Absent
        })
    }
}

#[tokio::test]
async fn a_request_in_flight_survives_shutdown() {
    let (entered, mut inside) = watch::channel(false);
    let gate = Arc::new(Semaphore::new(0));
    let handle = start(
        Limits { shutdown_delay: Duration::from_millis(50), ..Limits::default() },
        Gated { entered, gate: Arc::clone(&gate) },
        Certificate::Loopback,
    );
    let (client, address, plain) = (Client::of(&handle), handle.addr(), handle.metrics_addr().unwrap());
    let (mut h2, mut h1) = (client.h2().await, client.h1().await);
    let first = tokio::spawn(async move { read(h2.send_request(post("/mutate", captured())).await.unwrap()).await });
    let second = tokio::spawn(async move { read(h1.send_request(post("/mutate", captured())).await.unwrap()).await });
    inside.wait_for(|entered| *entered).await.unwrap();
    until("both reviews are in flight", || async { metrics(&handle).await.contains("plimsoll_reviews_in_flight 2") })
        .await;
    assert_eq!(ask_plain(plain, Method::GET, "/readyz").await.0, StatusCode::OK);
    let stopping = tokio::spawn(handle.shutdown());
    until("nobody is accepted any more", || async { TcpStream::connect(address).await.is_err() }).await;
    assert!(!stopping.is_finished());
    assert_eq!(ask_plain(plain, Method::GET, "/readyz").await.0, StatusCode::SERVICE_UNAVAILABLE);
    gate.add_permits(1000);
    for answer in [first.await.unwrap(), second.await.unwrap()] {
        assert_eq!(answer.0, StatusCode::OK);
        assert_eq!(serde_json::from_slice::<Value>(&answer.2).unwrap()["response"]["allowed"], true);
    }
    assert!(tokio::time::timeout(BOUND, stopping).await.unwrap().unwrap());
}

#[tokio::test]
async fn shutdown_answers_http1_requests_with_connection_close() {
    let handle = started(Limits { shutdown_delay: BOUND, ..Limits::default() });
    let (mut sender, plain) = (Client::of(&handle).h1().await, handle.metrics_addr().unwrap());
    let (_, headers, _) = read(sender.send_request(post("/mutate", captured())).await.unwrap()).await;
    assert!(!headers.contains_key("connection"), "{headers:?}");
    tokio::spawn(handle.shutdown());
    until("readiness ends", || async { ask_plain(plain, Method::GET, "/readyz").await.0 != StatusCode::OK }).await;
    sender.ready().await.unwrap();
    let (_, headers, answer) = read(sender.send_request(post("/mutate", captured())).await.unwrap()).await;
    is_patched(&answer);
    assert_eq!(headers["connection"], "close");
}

#[tokio::test]
async fn an_idle_http1_connection_is_left_for_the_api_server_to_close() {
    let handle = started(Limits { max_connection_age: Duration::from_mins(1), ..Limits::default() });
    let mut sender = Client::of(&handle).h1().await;
    is_patched(&read(sender.send_request(post("/mutate", captured())).await.unwrap()).await.2);
    tokio::time::pause();
    tokio::time::sleep(Duration::from_secs(90)).await; // On the paused clock: the API server's idle timeout.
    tokio::time::resume();
    sender.ready().await.unwrap();
    let (_, headers, answer) = read(sender.send_request(post("/mutate", captured())).await.unwrap()).await;
    is_patched(&answer);
    assert_eq!(headers["connection"], "close", "it is past its age");
}

#[tokio::test]
async fn certificate_reload_keeps_existing_connections_open() {
    let folder = tempfile::tempdir().unwrap();
    let (certificate, key) = (folder.path().join("tls.crt"), folder.path().join("tls.key"));
    let write = |identity: &Identity| {
        std::fs::write(&certificate, &identity.certificate).unwrap();
        std::fs::write(&key, &identity.key).unwrap();
    };
    let (old, new) = (Identity::for_loopback(), Identity::for_loopback());
    write(&old);
    let limits = Limits { certificate_poll_interval: Duration::from_millis(10), ..Limits::default() };
    let source = Certificate::Files { certificate: certificate.clone(), key: key.clone() };
    let handle = start(limits, MemoryLookups::default(), source);
    let client = Client::on_loopback(handle.addr().port(), &old.authority);
    let mut living = client.h2().await;
    is_patched(&read(living.send_request(post("/mutate", captured())).await.unwrap()).await.2);
    write(&new);
    let leaf = CertificateDer::from_pem_slice(new.certificate.as_bytes()).unwrap();
    until("the new leaf is served", || async { served(handle.addr().port(), &[&old, &new]).await == leaf }).await;
    is_patched(&read(living.send_request(post("/mutate", captured())).await.unwrap()).await.2);
}

/// The leaf that a client is shown which trusts all of these.
async fn served(port: u16, trusted: &[&Identity]) -> CertificateDer<'static> {
    let mut roots = RootCertStore::empty();
    for identity in trusted {
        roots.add(CertificateDer::from_pem_slice(identity.authority.as_bytes()).unwrap()).unwrap();
    }
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let config = builder.with_root_certificates(roots).with_no_client_auth();
    let stream = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
    let name = ServerName::try_from("127.0.0.1").unwrap();
    let stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await.unwrap();
    stream.get_ref().1.peer_certificates().unwrap()[0].clone().into_owned()
}

#[tokio::test]
async fn old_connections_end_without_losing_a_request() {
    let handle = started(Limits { max_connection_age: Duration::from_millis(30), ..Limits::default() });
    let client = Client::of(&handle);
    let mut sender = client.h2().await;
    let mut connections = 1;
    for _ in 0..10_000 {
        if connections == 4 {
            return;
        }
        if sender.ready().await.is_err() {
            sender = client.h2().await;
            connections += 1;
        }
        match sender.send_request(post("/mutate", captured())).await {
            Ok(response) => is_patched(&read(response).await.2),
            // Sent after GOAWAY, so never begun: a client asks again on a new connection.
            Err(error) => assert!(error.is_canceled(), "{error:?}"),
        }
    }
    panic!("no connection was ended for its age");
}

#[tokio::test]
async fn body_limit_admits_a_12_mb_review_and_rejects_over_16_mib() {
    let handle = started(Limits::default());
    let escaped = "\\u003c".repeat(1024 * 1024);
    let object = format!(
        r#"{{"apiVersion":"v1","kind":"ConfigMap","metadata":{{"namespace":"shop","name":"redis"}},"data":{{"redis.conf":"{escaped}"}}}}"#
    );
    let review = format!(
        r#"{{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{{"uid":"u-1","kind":{{"group":"","version":"v1","kind":"ConfigMap"}},"namespace":"shop","name":"redis","operation":"UPDATE","object":{object},"oldObject":{object}}}}}"#
    );
    assert!(review.len() > 12_000_000);
    let (status, _, answer) = Client::of(&handle).ask(post("/validate", review)).await;
    assert_eq!(status, StatusCode::OK);
    assert_eq!(serde_json::from_slice::<Value>(&answer).unwrap()["response"]["allowed"], true);
    let (status, _, _) = Client::of(&handle).ask(post("/validate", "x".repeat(16 * 1024 * 1024 + 1))).await;
    assert_eq!(status, StatusCode::PAYLOAD_TOO_LARGE);
}
