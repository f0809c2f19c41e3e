//! Renews credentials that expire, so that a watch outlives a plugin's token or certificate.

use std::sync::Arc;

use hyper::{Request, Response, StatusCode};
use jiff::{SignedDuration, Timestamp};
use kube::Client;
use kube::client::Body;
use tokio::sync::Mutex;
use tower::BoxError;

use super::client::Endpoint;
use super::credentials::Source;
use super::error::Problem;

/// Credentials count as expired this much early, so that they last through a request.
const MARGIN: SignedDuration = SignedDuration::from_secs(10);
/// Refused credentials younger than this are not renewed, because a plugin would then prompt for each request.
const FRESH: SignedDuration = SignedDuration::from_mins(1);

/// Returns a client that obtains credentials now, and again when they expire or are refused.
pub(super) async fn client(endpoint: Endpoint, source: Source) -> Result<Client, Problem> {
    let source = Arc::new(source);
    let first = Login::new(&endpoint, &source).await?;
    if !source.can_change() {
        return Ok(first.client);
    }
    let namespace = endpoint.config.default_namespace.clone();
    let renewing = Arc::new(Renewing { endpoint, source, login: Mutex::new(first) });
    Ok(Client::new(tower::service_fn(move |request| Arc::clone(&renewing).send(request)), namespace))
}

/// A client with one set of credentials. Each login has its own client, because a new certificate needs new
/// connections.
struct Login {
    client: Client,
    obtained: Timestamp,
    expires: Option<Timestamp>,
}

impl Login {
    async fn new(endpoint: &Endpoint, source: &Arc<Source>) -> Result<Self, Problem> {
        let source = Arc::clone(source);
        let obtained = tokio::task::spawn_blocking(move || source.obtain()).await;
        let credentials = obtained.map_err(|error| Problem::Other(error.to_string()))??;
        Ok(Self { client: endpoint.client(&credentials)?, obtained: Timestamp::now(), expires: credentials.expires })
    }
}

struct Renewing {
    endpoint: Endpoint,
    source: Arc<Source>,
    login: Mutex<Login>,
}

impl Renewing {
    async fn send(self: Arc<Self>, request: Request<Body>) -> Result<Response<Body>, BoxError> {
        let response = self.current().await?.send(request).await?;
        if response.status() == StatusCode::UNAUTHORIZED {
            let mut login = self.login.lock().await;
            let now = Timestamp::now();
            if now > login.obtained + FRESH {
                login.expires = Some(now);
            }
        }
        Ok(response)
    }

    async fn current(&self) -> Result<Client, Problem> {
        let mut login = self.login.lock().await;
        if login.expires.is_some_and(|expires| Timestamp::now() + MARGIN > expires) {
            *login = Login::new(&self.endpoint, &self.source).await?;
        }
        Ok(login.client.clone())
    }
}
