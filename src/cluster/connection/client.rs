//! Builds an HTTP client for one API server and one set of credentials.

use std::sync::Arc;

use hyper::Uri;
use hyper::header::{AUTHORIZATION, HeaderValue};
use hyper_rustls::{FixedServerNameResolver, HttpsConnector, HttpsConnectorBuilder, MaybeHttpsStream};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::{TokioExecutor, TokioIo};
use kube::client::retry::RetryPolicy;
use kube::client::{AuthError, Body, ConfigExt as _};
use kube::{Client, Config};
use rustls::ClientConfig;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::sign::SingleCertAndKey;
use tokio::net::TcpStream;
use tower::retry::RetryLayer;
use tower::util::BoxCloneSyncService;
use tower::{BoxError, ServiceBuilder, ServiceExt as _};
use tower_http::decompression::DecompressionLayer;

use super::credentials::KubeCredentials;
use super::error::{ClientSetupError, format_auth_error_without_secrets};
use crate::trust;

/// Opens a byte stream to the API server, directly or through a proxy.
type Dialer = BoxCloneSyncService<Uri, MaybeHttpsStream<TokioIo<TcpStream>>, BoxError>;

/// The client settings for an API server, and the proxy through which it is reached.
pub(super) struct ApiServerEndpoint {
    pub(super) config: Config,
    pub(super) proxy: Option<Intercept>,
}

impl ApiServerEndpoint {
    pub(super) fn build_client(&self, credentials: &KubeCredentials) -> Result<Client, ClientSetupError> {
        let mut config = self.config.clone();
        if let Some(token) = &credentials.token {
            let mut header = HeaderValue::try_from(format!("Bearer {token}")).map_err(|_| ClientSetupError::Token)?;
            header.set_sensitive(true);
            config.headers.push((AUTHORIZATION, header));
        }
        let mut connector = TimeoutConnector::new(self.build_https_connector(credentials)?);
        connector.set_connect_timeout(config.connect_timeout);
        connector.set_write_timeout(config.write_timeout);
        let http = hyper_util::client::legacy::Client::builder(TokioExecutor::new()).build::<_, Body>(connector);
        let service = ServiceBuilder::new()
            .map_err(explain_tls_error_or_redact_auth_error)
            .layer(config.base_uri_layer())
            .layer(DecompressionLayer::new().gzip(!config.disable_compression))
            .option_layer(config.default_retry.then(|| RetryLayer::new(RetryPolicy::server_retry())))
            .option_layer(config.auth_layer()?)
            .layer(config.extra_headers_layer()?)
            .map_err(BoxError::from)
            .service(http);
        Ok(Client::new(service, config.default_namespace))
    }

    fn build_https_connector(&self, credentials: &KubeCredentials) -> Result<HttpsConnector<Dialer>, ClientSetupError> {
        let mut tls = self.build_tls_config()?;
        if let Some(identity) = &credentials.identity {
            tls.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(Arc::clone(identity)));
        }
        let mut builder = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http();
        if let Some(name) = &self.config.tls_server_name {
            let name = ServerName::try_from(name.clone());
            let name =
                name.map_err(|error| ClientSetupError::Field { field: "tls-server-name", why: error.to_string() })?;
            builder = builder.with_server_name_resolver(FixedServerNameResolver::new(name));
        }
        Ok(builder.enable_http1().wrap_connector(self.build_direct_or_proxy_dialer()?))
    }

    fn build_tls_config(&self) -> Result<ClientConfig, ClientSetupError> {
        // A program that uses this crate as a library may not have installed a rustls crypto provider.
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let mut config = self.config.clone();
        let is_plain = config.cluster_url.scheme_str() == Some("http") && self.proxy.is_none();
        if config.root_cert.is_none() && (is_plain || config.accept_invalid_certs) {
            // Plain HTTP and `insecure-skip-tls-verify` need no root certificates, so an empty list avoids a failure on
            // a system that has none.
            config.root_cert = Some(Vec::new());
        }
        let mut tls = config.rustls_client_config()?;
        // In a Pod, the kube crate reloads the CA file when it is rotated, so its certificate verifier is not replaced
        // with Plimsoll's there.
        let is_verified_here = !config.accept_invalid_certs && config.root_cert_file.is_none();
        if is_verified_here && let Some(authorities) = self.config.root_cert.clone() {
            let verifier =
                trust::CaCertificateVerifier::new(authorities.into_iter().map(CertificateDer::from).collect());
            let verifier = verifier.map_err(|error| ClientSetupError::Other(error.to_string()))?;
            tls.dangerous().set_certificate_verifier(Arc::new(verifier));
        }
        Ok(tls)
    }

    fn build_direct_or_proxy_dialer(&self) -> Result<Dialer, ClientSetupError> {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        let Some(proxy) = &self.proxy else {
            return Ok(Dialer::new(tcp.map_response(MaybeHttpsStream::Http).map_err(BoxError::from)));
        };
        let address = proxy.uri().clone();
        let name = address.to_string();
        if matches!(address.scheme_str(), Some("socks5" | "socks5h")) {
            let mut socks = SocksV5::new(address, tcp);
            if let Some((user, password)) = proxy.raw_auth() {
                socks = socks.with_auth(user.to_owned(), password.to_owned());
            }
            let socks = socks.map_response(MaybeHttpsStream::Http);
            return Ok(Dialer::new(socks.map_err(move |error| build_proxy_error(&name, &error))));
        }
        // As in kubectl, an https proxy is verified against the cluster's certificate authorities.
        let to_proxy =
            HttpsConnectorBuilder::new().with_tls_config(self.build_tls_config()?).https_or_http().enable_http1();
        let mut tunnel = Tunnel::new(address, to_proxy.wrap_connector(tcp));
        if let Some(header) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(header.clone());
        }
        Ok(Dialer::new(tunnel.map_err(move |error| build_proxy_error(&name, &error))))
    }
}

/// Builds a connection error that names the proxy. `proxy_address` contains no user name or password.
fn build_proxy_error(proxy_address: &str, error: &dyn std::error::Error) -> BoxError {
    let cause = crate::cluster::lists::format_innermost_error_source(error);
    format!("proxy {}: {cause}", proxy_address.trim_end_matches('/')).into()
}

/// Removes secrets from an authentication error, and replaces a TLS certificate error with advice for the user. Returns
/// any other error unchanged.
fn explain_tls_error_or_redact_auth_error(error: BoxError) -> BoxError {
    if let Some(advice) = trust::find_tls_error(&*error).and_then(trust::explain_certificate_error) {
        return advice.into();
    }
    match error.downcast_ref::<AuthError>() {
        Some(cause) => format_auth_error_without_secrets(cause).into(),
        None => error,
    }
}
