//! Connects to one server, logs in and runs the query.

use std::sync::Arc;
use std::time::Duration;

use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::BufReader;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::access::{Access, Login};
use super::answers::{Examination, ask_server, read_info};
use super::command::Command;
use super::refusal::Refusal;
use super::replication;
use super::secrets::{SecretKey, SecretLogin, read_login};
use super::session::{Session, Stream};
use crate::cluster::{ClusterReader, ReadError};
use crate::workload::Answers;

/// The network path to a server: a direct connection or a port-forward.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Route {
    /// A direct TCP connection to `host:port`.
    Address(String),
    /// A port-forward through the API server to a port of a Pod.
    Pod { namespace: String, name: String, port: u16 },
}

/// A server to query, with its login and the directives to read.
#[derive(Debug, Clone)]
pub(crate) struct ServerToAsk<'a> {
    pub(crate) route: Route,
    pub(crate) login: &'a Login,
    /// The Secret keys of the server's Pod, to try if the server rejects `login`; `None` if Secrets may not be read.
    pub(crate) secrets: Option<&'a [SecretKey]>,
    /// The directives to read with `CONFIG GET`.
    pub(crate) directives: &'a [String],
}

/// A connection that is logged in, and the `INFO` that the server has just sent over it.
pub(crate) struct OpenServer {
    pub(crate) stream: BufReader<Box<dyn Stream>>,
    pub(crate) answers: Answers,
}

/// A client that connects to running servers and queries them.
pub(crate) struct Asker {
    pub(crate) access: Access,
    /// The API client for port-forwards and Secrets; `None` without a cluster.
    pub(crate) cluster: Option<ClusterReader>,
}

impl Asker {
    /// Queries one server, and returns the answers together with the errors.
    pub(crate) async fn ask(&self, query: &ServerToAsk<'_>) -> (Answers, Vec<Refusal>) {
        let Examination { answers, errors: refusals, .. } = self.examine(query).await;
        (answers, refusals)
    }

    pub(super) async fn examine(&self, query: &ServerToAsk<'_>) -> Examination {
        let mut failed = Examination { needs_password: query.login.password.is_some(), ..Examination::default() };
        let mut result = self.try_to_ask(query, query.login).await;
        if query.needs_secret(result.as_ref().err()) {
            failed.needs_password = true;
            match self.read_secret(query).await {
                Ok(secret) => {
                    failed.has_tried_own_secret = secret.is_own;
                    for login in &secret.logins {
                        if query.needs_secret(result.as_ref().err()) {
                            result = self.try_to_ask(query, login).await;
                        }
                    }
                }
                Err(error) => result = Err(error),
            }
        }
        match result {
            Ok(examination) => examination,
            Err(error @ Refusal::OutOfConnections) => {
                Examination { answers: Answers::for_maxclients_refusal(), refusals: vec![error], ..failed }
            }
            Err(Refusal::Closed) if self.access.tls.is_some() => {
                Examination { refusals: vec![Refusal::ClosedTls], ..failed }
            }
            Err(error) => Examination { refusals: vec![error], ..failed },
        }
    }

    pub(super) async fn open(&self, query: &ServerToAsk<'_>) -> Result<OpenServer, Refusal> {
        let mut opened = self.try_to_open(&query.route, query.login).await;
        if !query.needs_secret(opened.as_ref().err()) {
            return opened;
        }
        for login in &self.read_secret(query).await?.logins {
            if query.needs_secret(opened.as_ref().err()) {
                opened = self.try_to_open(&query.route, login).await;
            }
        }
        opened
    }

    /// Reads the logins from the Secret that the server's Pod references. A direct address never gets this password,
    /// because only a port-forward is sure to reach that Pod.
    async fn read_secret(&self, query: &ServerToAsk<'_>) -> Result<SecretLogin, Refusal> {
        match (&query.route, &self.cluster, query.secrets) {
            (Route::Pod { namespace, .. }, Some(cluster), Some(keys)) => read_login(cluster, namespace, keys).await,
            _ => Err(Refusal::NoPassword),
        }
    }

    async fn try_to_open(&self, route: &Route, login: &Login) -> Result<OpenServer, Refusal> {
        let open = async {
            let mut session = Session::open(self.connect(route).await?, login).await?;
            let info = read_info(&session.ask(Command::Info).await?);
            Ok(OpenServer { stream: session.into_stream(), answers: Answers { info, ..Answers::default() } })
        };
        within(self.access.timeout, open).await
    }

    async fn try_to_ask(&self, query: &ServerToAsk<'_>, login: &Login) -> Result<Examination, Refusal> {
        let first = async {
            let mut session = Session::open(self.connect(&query.route).await?, login).await?;
            let answered = ask_server(&mut session, query.directives).await?;
            Ok((session, answered))
        };
        let (mut session, mut examination) = within(self.access.timeout, first).await?;
        // Plimsoll itself waits for replication to settle, so that wait is added to the server's timeout.
        let timeout = self.access.timeout.map(|timeout| timeout.saturating_add(replication::MAX_WAIT));
        within(timeout, replication::confirm(&mut session, &mut examination.answers)).await?;
        Ok(examination)
    }

    async fn connect(&self, route: &Route) -> Result<Box<dyn Stream>, Refusal> {
        match route {
            Route::Address(address) => {
                let stream = TcpStream::connect(address).await?;
                let Some(tls) = &self.access.tls else { return Ok(Box::new(stream)) };
                start_tls(Box::new(stream), &tls.named, host_of(address)).await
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

impl ServerToAsk<'_> {
    fn needs_secret(&self, error: Option<&Refusal>) -> bool {
        self.secrets.is_some() && matches!(error, Some(Refusal::NoPassword | Refusal::WrongPassword))
    }
}

pub(super) fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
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

/// Awaits `work`, and fails with `QueryError::TimedOut` if it takes longer than `timeout`.
pub(crate) async fn within<T>(
    timeout: Option<Duration>,
    work: impl Future<Output = Result<T, Refusal>>,
) -> Result<T, Refusal> {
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
