//! Connects to one server, logs in and runs the query.

use std::sync::Arc;
use std::time::Duration;

use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::BufReader;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::access::{ConnectionSettings, RedisLogin};
use super::answers::{QueryResult, query_info, query_server_state};
use super::certificates::CertificateKeys;
use super::query::ContainerQuery;
use super::refusal::QueryError;
use super::replication;
use super::secret_reader::{LoginsFromSecret, SecretReader};
use super::secrets::SecretKey;
use super::session::{RedisSession, ServerStream};
use crate::cluster::{ClusterReader, ReadError};
use crate::kubernetes::ObjectRef;
use crate::rules::Tristate;
use crate::workload::Answers;

/// The network path to a server: a direct connection or a port-forward.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ServerRoute {
    /// A direct TCP connection to `host:port`.
    Address(String),
    /// A port-forward through the API server to a port of a Pod.
    Pod { namespace: String, name: String, port: u16, tls: Tristate },
}

impl ServerRoute {
    /// A server with both kinds of port is reached over TLS only if the user gave a CA.
    pub(super) fn to_pod(pod: &ObjectRef, server: &ContainerQuery, has_given_authority: bool) -> Self {
        let (port, tls) = if server.has_tls && (has_given_authority || server.port == server.tls_port) {
            (server.tls_port, Tristate::Yes)
        } else {
            (server.port, if server.is_tls_unknown { Tristate::Unknown } else { Tristate::No })
        };
        Self::Pod { namespace: pod.namespace.clone(), name: pod.name.clone(), port, tls }
    }
}

/// The Secret keys that a Pod names for one of its servers.
#[derive(Debug, Clone)]
pub(crate) struct PodSecrets {
    pub(super) passwords: Vec<SecretKey>,
    /// The logins that the workload or its ConfigMaps spell out.
    pub(super) written: Vec<RedisLogin>,
    pub(super) certificates: CertificateKeys,
}

/// A server to query, with its login and the directives to read.
#[derive(Debug, Clone)]
pub(crate) struct ServerQuery<'a> {
    pub(crate) route: ServerRoute,
    pub(crate) login: &'a RedisLogin,
    /// The Secret keys of the server's Pod; `None` if Secrets may not be read.
    pub(crate) secrets: Option<&'a PodSecrets>,
    /// The directives to read with `CONFIG GET`.
    pub(crate) directives: &'a [String],
}

/// A connection that is logged in, and the `INFO` that the server has just sent over it.
pub(crate) struct LoggedInConnection {
    pub(crate) stream: BufReader<Box<dyn ServerStream>>,
    pub(crate) answers: Answers,
}

/// A client that connects to running servers and queries them.
pub(crate) struct ServerQuerier {
    pub(crate) settings: ConnectionSettings,
    /// The Kubernetes API client for port-forwards and Secrets; `None` if the run has no cluster connection.
    pub(crate) cluster: Option<ClusterReader>,
}

impl ServerQuerier {
    /// Queries one server, and returns the answers together with the errors.
    pub(crate) async fn query_answers_and_errors(&self, query: &ServerQuery<'_>) -> (Answers, Vec<QueryError>) {
        let QueryResult { answers, errors: refusals, .. } = self.query_and_retry_with_password_from_secret(query).await;
        (answers, refusals)
    }

    pub(super) async fn query_and_retry_with_password_from_secret(&self, query: &ServerQuery<'_>) -> QueryResult {
        let mut failed = QueryResult { needs_password: query.login.password.is_some(), ..QueryResult::default() };
        let tls = match self.choose_tls(query).await {
            Ok(tls) => tls,
            Err(error) => return QueryResult { errors: vec![error], ..failed },
        };
        let mut result = self.query_with_login(query, tls.as_ref(), query.login).await;
        if query.should_retry_with_secret(result.as_ref().err()) {
            failed.needs_password = true;
            match self.read_logins_from_pod_secret(query).await {
                Ok(secret) => {
                    failed.has_tried_own_secret = secret.is_own;
                    for login in &secret.logins {
                        if query.should_retry_with_secret(result.as_ref().err()) {
                            result = self.query_with_login(query, tls.as_ref(), login).await;
                        }
                    }
                }
                Err(error) => result = Err(error),
            }
            if let Some(login) = self.find_last_login(query, result.as_ref().err()) {
                result = self.query_with_login(query, tls.as_ref(), login).await;
            }
        }
        match result {
            Ok(examination) => examination,
            Err(error @ QueryError::OutOfConnections) => QueryResult {
                answers: Answers { is_at_maxclients: true, ..Answers::default() },
                errors: vec![error],
                ..failed
            },
            Err(QueryError::TimedOut(timeout)) if tls.is_some() => {
                QueryResult { errors: vec![QueryError::TimedOutTls(timeout)], ..failed }
            }
            Err(QueryError::Closed) if tls.is_some() => QueryResult { errors: vec![QueryError::ClosedTls], ..failed },
            Err(error) => QueryResult { errors: vec![error], ..failed },
        }
    }

    pub(super) async fn connect_and_retry_with_password_from_secret(
        &self,
        query: &ServerQuery<'_>,
    ) -> Result<LoggedInConnection, QueryError> {
        let tls = self.choose_tls(query).await?;
        let mut opened = self.connect_with_login_and_read_info(&query.route, tls.as_ref(), query.login).await;
        if !query.should_retry_with_secret(opened.as_ref().err()) {
            return opened;
        }
        match self.read_logins_from_pod_secret(query).await {
            Ok(secret) => {
                for login in &secret.logins {
                    if query.should_retry_with_secret(opened.as_ref().err()) {
                        opened = self.connect_with_login_and_read_info(&query.route, tls.as_ref(), login).await;
                    }
                }
            }
            Err(error) => opened = Err(error),
        }
        match self.find_last_login(query, opened.as_ref().err()) {
            Some(login) => self.connect_with_login_and_read_info(&query.route, tls.as_ref(), login).await,
            None => opened,
        }
    }

    fn find_last_login(&self, query: &ServerQuery<'_>, error: Option<&QueryError>) -> Option<&RedisLogin> {
        match (&query.route, error?) {
            (ServerRoute::Pod { namespace, name, .. }, QueryError::WrongPassword | QueryError::NoSecret(_)) => {
                Some(self.settings.last_login.as_ref()?.take_for_pod(namespace, name))
            }
            _ => None,
        }
    }

    /// Returns the TLS configuration for a server; `None` for a plain connection.
    async fn choose_tls(&self, query: &ServerQuery<'_>) -> Result<Option<Arc<ClientConfig>>, QueryError> {
        let given = self.settings.tls.as_ref();
        let ServerRoute::Pod { namespace, tls, .. } = &query.route else {
            return Ok(given.map(|given| Arc::clone(&given.for_addresses)));
        };
        let has_tls = match tls {
            // A TLS port closes a plain connection at once, while a plain port lets a handshake time out.
            Tristate::Unknown if given.is_some() || query.secrets.is_some() => {
                match self.connect_with_login_and_read_info(&query.route, None, &RedisLogin::default()).await {
                    Err(error @ QueryError::TimedOut(_)) => return Err(error),
                    plain => matches!(plain, Err(QueryError::Closed | QueryError::NotRedis(_))),
                }
            }
            known => *known == Tristate::Yes,
        };
        let configs = match (self.cluster.as_ref().zip(query.secrets), given) {
            _ if !has_tls => return Ok(None),
            (Some((cluster, keys)), _) => keys.certificates.read(SecretReader::new(cluster, namespace), given).await?,
            (None, Some(given)) => given.clone(),
            (None, None) => return Err(QueryError::NoAuthority("pass --live-secrets, or --live-ca FILE".to_owned())),
        };
        Ok(Some(configs.for_port_forwards))
    }

    /// Reads the logins from the Secret that the server's Pod references. A direct address never gets this password,
    /// because only a port-forward is sure to reach that Pod.
    async fn read_logins_from_pod_secret(&self, query: &ServerQuery<'_>) -> Result<LoginsFromSecret, QueryError> {
        match (&query.route, &self.cluster, query.secrets) {
            (ServerRoute::Pod { namespace, .. }, Some(cluster), Some(keys)) => {
                let read = SecretReader::new(cluster, namespace).read_logins(&keys.passwords).await;
                let mut found = if keys.written.is_empty() { read? } else { read.unwrap_or_default() };
                let at = if found.is_own { found.logins.len() } else { 0 };
                found.logins.splice(at..at, keys.written.iter().cloned());
                Ok(found)
            }
            _ => Err(QueryError::NoPassword),
        }
    }

    async fn connect_with_login_and_read_info(
        &self,
        route: &ServerRoute,
        tls: Option<&Arc<ClientConfig>>,
        login: &RedisLogin,
    ) -> Result<LoggedInConnection, QueryError> {
        let open = async {
            let mut session =
                RedisSession::start_and_log_in_if_user_given(self.connect(route, tls).await?, login).await?;
            let answers = query_info(&mut session).await?;
            Ok(LoggedInConnection { stream: session.into_stream(), answers })
        };
        run_with_timeout(self.settings.timeout, open).await
    }

    async fn query_with_login(
        &self,
        query: &ServerQuery<'_>,
        tls: Option<&Arc<ClientConfig>>,
        login: &RedisLogin,
    ) -> Result<QueryResult, QueryError> {
        let first = async {
            let mut session =
                RedisSession::start_and_log_in_if_user_given(self.connect(&query.route, tls).await?, login).await?;
            let answered = query_server_state(&mut session, query.directives).await?;
            Ok((session, answered))
        };
        let (mut session, mut examination) = run_with_timeout(self.settings.timeout, first).await?;
        // Plimsoll itself waits for replication to settle, so that wait is added to the server's timeout.
        let timeout = self.settings.timeout.map(|timeout| timeout.saturating_add(replication::MAX_WAIT));
        run_with_timeout(
            timeout,
            replication::poll_info_until_replication_is_healthy_or_timeout(&mut session, &mut examination.answers),
        )
        .await?;
        Ok(examination)
    }

    async fn connect(
        &self,
        route: &ServerRoute,
        tls: Option<&Arc<ClientConfig>>,
    ) -> Result<Box<dyn ServerStream>, QueryError> {
        match route {
            ServerRoute::Address(address) => {
                let stream = TcpStream::connect(address).await?;
                let Some(tls) = tls else { return Ok(Box::new(stream)) };
                start_tls(Box::new(stream), tls, host_without_port(address)).await
            }
            ServerRoute::Pod { namespace, name, port, .. } => {
                let cluster = self.cluster.as_ref().ok_or_else(|| QueryError::Unreachable("no cluster".to_owned()))?;
                let forwarded = cluster.forward(namespace, name, *port).await;
                let stream = forwarded.map_err(|error| QueryError::Unreachable(describe_port_forward_error(&error)))?;
                let Some(tls) = tls else { return Ok(Box::new(stream)) };
                start_tls(Box::new(stream), tls, name).await
            }
        }
    }
}

impl ServerQuery<'_> {
    fn should_retry_with_secret(&self, error: Option<&QueryError>) -> bool {
        self.secrets.is_some() && matches!(error, Some(QueryError::NoPassword | QueryError::WrongPassword))
    }
}

pub(super) fn host_without_port(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
}

fn describe_port_forward_error(error: &ReadError) -> String {
    match error {
        ReadError::Forbidden => {
            "pods/portforward is forbidden; `plimsoll generate rbac --live` prints the rights".to_owned()
        }
        ReadError::NotFound => "the Pod is gone".to_owned(),
        error => format!("the port-forward failed: {error}"),
    }
}

/// Awaits `work`, and fails with `QueryError::TimedOut` if it takes longer than `timeout`.
pub(crate) async fn run_with_timeout<T>(
    timeout: Option<Duration>,
    work: impl Future<Output = Result<T, QueryError>>,
) -> Result<T, QueryError> {
    match timeout {
        Some(timeout) => tokio::time::timeout(timeout, work).await.unwrap_or(Err(QueryError::TimedOut(timeout))),
        None => work.await,
    }
}

async fn start_tls(
    stream: Box<dyn ServerStream>,
    config: &Arc<ClientConfig>,
    host: &str,
) -> Result<Box<dyn ServerStream>, QueryError> {
    let name = ServerName::try_from(host.to_owned()).map_err(|error| QueryError::Unreachable(error.to_string()))?;
    let stream = TlsConnector::from(Arc::clone(config)).connect(name, stream).await?;
    Ok(Box::new(stream))
}
