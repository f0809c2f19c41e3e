//! Renews credentials that expire, so that a watch outlives a plugin's token or certificate.

use std::sync::Arc;

use hyper::{Request, Response, StatusCode};
use jiff::{SignedDuration, Timestamp};
use kube::Client;
use kube::client::Body;
use tokio::sync::Mutex;
use tower::BoxError;

use super::client::ApiServerEndpoint;
use super::credentials::KubeCredentialSource;
use super::error::ClientSetupError;

/// Credentials count as expired this much early, so that they last through a request.
const EXPIRY_MARGIN: SignedDuration = SignedDuration::from_secs(10);
/// Credentials that get a 401 are renewed only once they are this old, because a credential plugin would otherwise
/// prompt the user for each request.
const MIN_AGE_FOR_RENEWAL: SignedDuration = SignedDuration::from_mins(1);

/// Returns a client that obtains credentials now, and again when they expire or are refused.
pub(super) async fn build_credential_renewing_client(
    endpoint: ApiServerEndpoint,
    source: KubeCredentialSource,
) -> Result<Client, ClientSetupError> {
    let source = Arc::new(source);
    let first = ClientWithCredentials::obtain_credentials_and_build_client(&endpoint, &source).await?;
    if !source.uses_token_file_or_plugin() {
        return Ok(first.client);
    }
    let namespace = endpoint.config.default_namespace.clone();
    let renewing = Arc::new(RenewingClient { endpoint, source, login: Mutex::new(first) });
    Ok(Client::new(
        tower::service_fn(move |request| Arc::clone(&renewing).send_and_expire_credentials_on_401(request)),
        namespace,
    ))
}

/// A Kubernetes client with one set of credentials. Each renewal builds a new client, because a new certificate needs
/// new connections.
struct ClientWithCredentials {
    client: Client,
    obtained: Timestamp,
    expires: Option<Timestamp>,
}

impl ClientWithCredentials {
    async fn obtain_credentials_and_build_client(
        endpoint: &ApiServerEndpoint,
        source: &Arc<KubeCredentialSource>,
    ) -> Result<Self, ClientSetupError> {
        let source = Arc::clone(source);
        let obtained = tokio::task::spawn_blocking(move || source.obtain_credentials()).await;
        let credentials = obtained.map_err(|error| ClientSetupError::Other(error.to_string()))??;
        Ok(Self {
            client: endpoint.build_client(&credentials)?,
            obtained: Timestamp::now(),
            expires: credentials.expires,
        })
    }
}

struct RenewingClient {
    endpoint: ApiServerEndpoint,
    source: Arc<KubeCredentialSource>,
    login: Mutex<ClientWithCredentials>,
}

impl RenewingClient {
    async fn send_and_expire_credentials_on_401(
        self: Arc<Self>,
        request: Request<Body>,
    ) -> Result<Response<Body>, BoxError> {
        let response = self.get_client_renewing_if_expired().await?.send(request).await?;
        if response.status() == StatusCode::UNAUTHORIZED {
            let mut login = self.login.lock().await;
            let now = Timestamp::now();
            if now > login.obtained + MIN_AGE_FOR_RENEWAL {
                login.expires = Some(now);
            }
        }
        Ok(response)
    }

    async fn get_client_renewing_if_expired(&self) -> Result<Client, ClientSetupError> {
        let mut login = self.login.lock().await;
        if login.expires.is_some_and(|expires| Timestamp::now() + EXPIRY_MARGIN > expires) {
            *login = ClientWithCredentials::obtain_credentials_and_build_client(&self.endpoint, &self.source).await?;
        }
        Ok(login.client.clone())
    }
}
