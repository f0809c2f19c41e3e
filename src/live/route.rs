//! The query of one server, from the connection to the last answer.

use std::sync::Arc;
use std::time::Duration;

use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::access::{Access, Login};
use super::answers::ask_server;
use super::refusal::Refusal;
use super::replication;
use super::session::{Session, Stream};
use crate::cluster::{ClusterReader, ReadError};
use crate::workload::Answers;

/// The way to a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Route {
    /// Straight, at `host:port`.
    Address(String),
    /// Through the API server to a port of a Pod.
    Pod { namespace: String, name: String, port: u16 },
}

/// A server to query.
#[derive(Debug, Clone)]
pub(crate) struct ServerToAsk<'a> {
    pub(crate) route: Route,
    pub(crate) login: &'a Login,
    /// The directives whose values are wanted.
    pub(crate) directives: &'a [String],
}

/// Queries servers.
pub(crate) struct Asker {
    pub(crate) access: Access,
    /// The cluster that has the Pods.
    pub(crate) cluster: Option<ClusterReader>,
}

impl Asker {
    /// Queries one server, and returns its answers with whatever it refused.
    pub(crate) async fn ask(&self, target: &ServerToAsk<'_>) -> (Answers, Vec<Refusal>) {
        match self.try_to_ask(target).await {
            Ok(answered) => answered,
            Err(Refusal::OutOfConnections) => (Answers::out_of_connections(), vec![Refusal::OutOfConnections]),
            Err(Refusal::Closed) if self.access.tls.is_some() => (Answers::default(), vec![Refusal::ClosedTls]),
            Err(refusal) => (Answers::default(), vec![refusal]),
        }
    }

    async fn try_to_ask(&self, target: &ServerToAsk<'_>) -> Result<(Answers, Vec<Refusal>), Refusal> {
        let first = async {
            let mut session = Session::open(self.connect(&target.route).await?, target.login).await?;
            let answered = ask_server(&mut session, target.directives).await?;
            Ok((session, answered))
        };
        let (mut session, (mut answers, refused)) = within(self.access.timeout, first).await?;
        // The wait is ours, so it does not count against the server's time.
        let timeout = self.access.timeout.map(|timeout| timeout.saturating_add(replication::MAX_WAIT));
        within(timeout, replication::confirm(&mut session, &mut answers)).await?;
        Ok((answers, refused))
    }

    async fn connect(&self, route: &Route) -> Result<Box<dyn Stream>, Refusal> {
        match route {
            Route::Address(address) => {
                let stream = TcpStream::connect(address).await?;
                let Some(tls) = &self.access.tls else { return Ok(Box::new(stream)) };
                let host = address.rsplit_once(':').map_or(address.as_str(), |(host, _)| host);
                start_tls(Box::new(stream), &tls.named, host.trim_matches(['[', ']'])).await
            }
            Route::Pod { namespace, name, port } => {
                let cluster = self.cluster.as_ref().ok_or_else(|| Refusal::Unreachable("no cluster".to_owned()))?;
                let forwarded = cluster.forward(namespace, name, *port).await;
                let stream = forwarded.map_err(|error| Refusal::Unreachable(describe_forward_error(&error)))?;
                let Some(tls) = &self.access.tls else { return Ok(Box::new(stream)) };
                start_tls(Box::new(stream), &tls.forwarded, name).await
            }
        }
    }
}

fn describe_forward_error(error: &ReadError) -> String {
    match error {
        ReadError::Forbidden => {
            "pods/portforward is forbidden; `plimsoll generate rbac --live` prints the rights".to_owned()
        }
        ReadError::NotFound => "the Pod is gone".to_owned(),
        error => format!("the port-forward failed: {error}"),
    }
}

async fn within<T>(timeout: Option<Duration>, work: impl Future<Output = Result<T, Refusal>>) -> Result<T, Refusal> {
    match timeout {
        Some(timeout) => tokio::time::timeout(timeout, work).await.unwrap_or(Err(Refusal::Late(timeout))),
        None => work.await,
    }
}

async fn start_tls(
    stream: Box<dyn Stream>,
    config: &Arc<ClientConfig>,
    host: &str,
) -> Result<Box<dyn Stream>, Refusal> {
    let name = ServerName::try_from(host.to_owned()).map_err(|error| Refusal::Unreachable(error.to_string()))?;
    let stream = TlsConnector::from(Arc::clone(config)).connect(name, stream).await?;
    Ok(Box::new(stream))
}
