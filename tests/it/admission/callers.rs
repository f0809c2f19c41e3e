//! Who may ask for reviews: with `--client-ca` only who shows a certificate of that authority.

use std::io;
use std::path::Path;
use std::sync::Arc;

use hyper::StatusCode;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use plimsoll::admission::{Certificate, Config, Handle, Limits, Server};
use plimsoll::kubernetes::MemoryLookups;
use plimsoll::policy::Policies;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::support::client::{post, read};
use crate::support::control_plane::Identity;

/// A server that takes only the clients of an authority.
fn start(client_ca: &Path) -> Handle {
    let config = Config {
        listen: "127.0.0.1:0".parse().unwrap(),
        metrics_listen: None,
        certificate: Certificate::Loopback,
        client_ca: Some(client_ca.to_owned()),
        policies: Policies::profile("baseline").unwrap(),
        lookups: Arc::new(MemoryLookups::default()),
        limits: Limits::default(),
    };
    Server::start(config).unwrap()
}

/// The status of the answer to a client that shows this certificate. In TLS 1.3 it hears only then that it is refused.
async fn ask(handle: &Handle, client: Option<&Identity>) -> io::Result<StatusCode> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(handle.ca_pem().unwrap().as_bytes()).unwrap()).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let builder = builder.with_root_certificates(roots);
    let config = match client {
        Some(identity) => {
            let certificate = CertificateDer::from_pem_slice(identity.certificate.as_bytes()).unwrap();
            let key = PrivateKeyDer::from_pem_slice(identity.key.as_bytes()).unwrap();
            builder.with_client_auth_cert(vec![certificate], key).unwrap()
        }
        None => builder.with_no_client_auth(),
    };
    let stream = TcpStream::connect(handle.addr()).await?;
    let name = ServerName::try_from("127.0.0.1").unwrap();
    let stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await?;
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    tokio::spawn(connection);
    let answer = sender.send_request(post("/validate", "{}")).await.map_err(io::Error::other)?;
    Ok(read(answer).await.0)
}

#[tokio::test]
async fn client_ca_rejects_clients_without_a_certificate_from_that_ca() {
    let (ours, other) = (Identity::for_loopback(), Identity::for_loopback());
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, &ours.authority).unwrap();
    let handle = start(file.path());
    assert_eq!(ask(&handle, Some(&ours)).await.unwrap(), StatusCode::BAD_REQUEST, "an empty object is no review");
    assert!(ask(&handle, None).await.is_err(), "who shows none");
    assert!(ask(&handle, Some(&other)).await.is_err(), "who shows another authority's");
}
