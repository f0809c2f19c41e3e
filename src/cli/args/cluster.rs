//! The kubectl-style arguments that select a cluster, shared by every command that reads a cluster.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use hyper::Uri;
use jiff::SignedDuration;
use kube::Client;

use crate::cli::failure::CliError;
use crate::cluster::{ClusterReader, Connection};
use crate::kubernetes::quote_for_shell;

/// Which cluster is read, and as whom.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Cluster")]
pub(crate) struct ClusterArgs {
    /// The kubeconfig file; without it $KUBECONFIG, ~/.kube/config, or the service account of a Pod.
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// The context of the kubeconfig; without it the current one.
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// The cluster of the kubeconfig; without it that of the context.
    #[arg(long = "cluster", value_name = "NAME")]
    cluster_entry: Option<String>,
    /// The user of the kubeconfig; without it that of the context.
    #[arg(long = "user", value_name = "NAME")]
    user_entry: Option<String>,
    /// The address of the API server instead of the cluster's, such as `http://localhost:8001` for `kubectl proxy`.
    #[arg(long = "server", value_name = "URL")]
    server: Option<Uri>,
    /// The user to act as.
    #[arg(long = "as", value_name = "USER")]
    user: Option<String>,
    /// A group to act as; may be repeated.
    #[arg(long = "as-group", value_name = "GROUP", requires = "user")]
    groups: Vec<String>,
    /// How long one answer of the API server may take, such as 5s or 2m; 0 for any time.
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = parse_timeout)]
    request_timeout: Timeout,
}

/// The time limit for one response; `None` for no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Timeout(pub(super) Option<Duration>);

/// The API clients for a cluster, with its default namespace.
pub(crate) struct ConnectedCluster {
    pub(crate) client: Client,
    pub(crate) reader: ClusterReader,
    /// The namespace of the kubeconfig's context.
    pub(crate) namespace: String,
}

impl ClusterArgs {
    /// Creates the API clients for the cluster. No request is sent yet.
    pub(crate) async fn connect(&self) -> Result<ConnectedCluster, CliError> {
        self.connect_by(self.to_connection_settings()).await
    }

    /// Connects with a client that returns a 429 with its message, instead of repeating the request.
    pub(crate) async fn connect_without_retries(&self) -> Result<ConnectedCluster, CliError> {
        self.connect_by(Connection { retries: false, ..self.to_connection_settings() }).await
    }

    async fn connect_by(&self, connection: Connection) -> Result<ConnectedCluster, CliError> {
        let client = connection.connect().await.map_err(|error| CliError::Usage(error.to_string()))?;
        let namespace = client.default_namespace().to_owned();
        let reader = ClusterReader::new(client.clone(), self.request_timeout.0);
        Ok(ConnectedCluster { client, reader, namespace })
    }

    /// Returns the cluster's name for messages; `None` if this program runs inside the cluster.
    pub(crate) fn cluster_name(&self) -> Option<String> {
        self.to_connection_settings().cluster_display_name()
    }

    /// Formats the options that select the cluster and the user, for a suggested command. Each option starts with a
    /// space.
    pub(crate) fn format_as_cli_options(&self) -> String {
        let kubeconfig = self.kubeconfig.as_ref().map(|path| path.display().to_string());
        // The `user:password@` part of the URL is removed, so that no password is printed.
        let server = self.server.as_ref().map(|server| {
            let address = server.to_string();
            let user = server.authority().and_then(|authority| authority.as_str().rsplit_once('@'));
            user.map_or_else(|| address.clone(), |(user, _)| address.replacen(&format!("{user}@"), "", 1))
        });
        let mut options = vec![
            ("kubeconfig", kubeconfig.as_ref()),
            ("context", self.context.as_ref()),
            ("cluster", self.cluster_entry.as_ref()),
            ("user", self.user_entry.as_ref()),
            ("server", server.as_ref()),
            ("as", self.user.as_ref()),
        ];
        options.extend(self.groups.iter().map(|group| ("as-group", Some(group))));
        let given =
            options.into_iter().filter_map(|(name, value)| Some(format!(" --{name} {}", quote_for_shell(value?))));
        given.collect::<Vec<_>>().concat()
    }

    fn to_connection_settings(&self) -> Connection {
        Connection {
            kubeconfig: self.kubeconfig.clone(),
            context: self.context.clone(),
            cluster_entry: self.cluster_entry.clone(),
            user_entry: self.user_entry.clone(),
            server: self.server.clone(),
            user: self.user.clone(),
            groups: self.groups.clone(),
            retries: true,
        }
    }
}

/// Runs `work` to completion on a new single-threaded Tokio runtime.
pub(crate) fn block_on<T>(work: impl Future<Output = Result<T, CliError>>) -> Result<T, CliError> {
    start_runtime()?.block_on(work)
}

pub(super) fn start_runtime() -> Result<tokio::runtime::Runtime, CliError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| CliError::Run(format!("no runtime can be started: {error}")))
}

/// The error for an argument that is not a valid timeout.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a duration; write 5s, 2m or 1h")]
pub(super) struct TimeoutError(String);

/// Parses a timeout as kubectl does: a number with a unit, or plain seconds. Zero means no limit.
pub(super) fn parse_timeout(text: &str) -> Result<Timeout, TimeoutError> {
    let seconds = text.parse::<u32>().map(|seconds| Duration::from_secs(seconds.into()));
    let time = match seconds {
        Ok(time) => time,
        Err(_) => text
            .parse::<SignedDuration>()
            .ok()
            .and_then(|time| time.try_into().ok())
            .ok_or_else(|| TimeoutError(text.to_owned()))?,
    };
    Ok(Timeout((!time.is_zero()).then_some(time)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_timeouts_as_kubectl_does() {
        for (text, seconds) in [("5s", Some(5)), ("2m", Some(120)), ("1h", Some(3600)), ("7", Some(7)), ("0", None)] {
            assert_eq!(parse_timeout(text), Ok(Timeout(seconds.map(Duration::from_secs))), "{text}");
        }
        for text in ["", "soon", "-5s", "5 apples"] {
            assert!(parse_timeout(text).is_err(), "{text}");
        }
    }
}
