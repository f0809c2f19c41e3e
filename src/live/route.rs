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
use super::login_search::LoginSearch;
use super::query::ContainerQuery;
use super::refusal::QueryError;
use super::replication;
use super::secret_reader::{KeyScope, LoginsFromSecret, SecretReader};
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
    /// True if the server's configuration defines ACL users.
    pub(super) has_users: bool,
    pub(super) certificates: CertificateKeys,
}

impl PodSecrets {
    /// Lists the logins from the Secrets and from the workload, the likeliest first.
    async fn read_logins(
        &self,
        reader: &mut SecretReader<'_>,
        scope: KeyScope,
    ) -> Result<LoginsFromSecret, QueryError> {
        let read = reader.read_logins(&self.passwords, scope).await;
        let mut found = if self.written.is_empty() { read? } else { read.unwrap_or_default() };
        let at = if found.is_own { found.logins.len() } else { 0 };
        found.logins.splice(at..at, self.written.iter().cloned());
        Ok(found)
    }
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
        let needs_password = query.login.password.is_some();
        let mut failed = QueryResult { needs_password, login: query.login.clone(), ..QueryResult::default() };
        let tls = match self.choose_tls(query).await {
            Ok(tls) => tls,
            Err(error) => return QueryResult { errors: vec![error], ..failed },
        };
        let search = self.search_for_login(query, tls.as_ref()).await;
        failed.needs_password |= search.has_retried();
        failed.has_tried_own_secret = search.has_tried_own_secret;
        match search.result {
            Ok(examination) => QueryResult { login: search.login, ..examination },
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

    /// Queries a server with its given login, and then with those of its Pod until one may run every command.
    async fn search_for_login(&self, query: &ServerQuery<'_>, tls: Option<&Arc<ClientConfig>>) -> LoginSearch {
        let mut search = LoginSearch::new(query.login, self.query_with_login(query, tls, query.login).await);
        // A direct address gets no other password, because only a port-forward is sure to reach the Pod.
        let (ServerRoute::Pod { namespace, name, .. }, Some(cluster), Some(secrets)) =
            (&query.route, &self.cluster, query.secrets)
        else {
            return search;
        };
        let mut reader = SecretReader::new(cluster, namespace);
        for scope in [KeyScope::UpToOwn, KeyScope::All] {
            if search.is_over() {
                break;
            }
            match secrets.read_logins(&mut reader, scope).await {
                Ok(found) => {
                    search.has_tried_own_secret = found.is_own;
                    for login in &found.logins {
                        if search.should_try(login) {
                            search.record(login, self.query_with_login(query, tls, login).await);
                        }
                    }
                }
                Err(error) => search.record(query.login, Err(error)),
            }
            // The container's own password is the only one, unless the server has several users.
            if !search.has_tried_own_secret || (search.has_refused_all() && !secrets.has_users) {
                break;
            }
        }
        if let Some(last) = &self.settings.last_login
            && !search.is_over()
        {
            let login = last.take_for_pod(namespace, name);
            search.record(login, self.query_with_login(query, tls, login).await);
        }
        search
    }

    /// Connects with the query's login, and tries no other.
    pub(super) async fn connect_and_read_info(
        &self,
        query: &ServerQuery<'_>,
    ) -> Result<LoggedInConnection, QueryError> {
        let tls = self.choose_tls(query).await?;
        self.connect_with_login_and_read_info(&query.route, tls.as_ref(), query.login).await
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
