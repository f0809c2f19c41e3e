//! How the API server of a cluster is reached: as kubectl reaches it, or as a Pod does.

use std::path::PathBuf;

use hyper::Uri;
use kube::Client;
use kube::config::{Config, InferConfigError, KubeConfigOptions, Kubeconfig, KubeconfigError};

/// What somebody chose; all else is as kubectl has it.
#[derive(Debug, Clone, Default)]
pub struct Connection {
    /// The kubeconfig file. Without it `$KUBECONFIG` and `~/.kube/config` are read, and else the service account of a Pod.
    pub kubeconfig: Option<PathBuf>,
    /// The context in it; without one the current one.
    pub context: Option<String>,
    /// The cluster in it; without one that of the context.
    pub cluster_entry: Option<String>,
    /// The user in it; without one that of the context.
    pub user_entry: Option<String>,
    /// The address of the API server; without one that of the cluster.
    pub server: Option<Uri>,
    /// Whom to act as.
    pub user: Option<String>,
    /// The groups of whom to act as.
    pub groups: Vec<String>,
    /// Whether to ask again, after a pause that the API server names, where it has too much to do.
    pub retries: bool,
}

/// Why no API server can be asked.
#[derive(Debug, thiserror::Error)]
pub enum ConnectionError {
    /// The kubeconfig can't be used.
    #[error("{}: {error}", .path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        error: KubeconfigError,
    },
    /// The context can't be used.
    #[error("context {context}: {error}")]
    Context {
        /// Its name.
        context: String,
        /// What is wrong with it.
        error: KubeconfigError,
    },
    /// What else was chosen of the kubeconfig can't be used.
    #[error("the kubeconfig: {0}")]
    Choice(KubeconfigError),
    /// No cluster is named anywhere.
    #[error("no API server is known: {0}; give --kubeconfig FILE")]
    Unknown(InferConfigError),
    /// The credentials can't be used.
    #[error("the API server can't be reached: {0}")]
    Client(kube::Error),
}

impl Connection {
    /// A client of the API server. Nothing is asked yet.
    ///
    /// # Errors
    /// When no API server is known, or the credentials for it can't be read.
    pub async fn connect(self) -> Result<Client, ConnectionError> {
        let mut config = match (self.config().await, &self.server) {
            // An address is enough for who needs no credentials.
            (Err(ConnectionError::Unknown(_)), Some(server)) => Config::new(server.clone()),
            (config, _) => config?,
        };
        if let Some(server) = self.server {
            config.cluster_url = server;
        }
        config.default_retry = self.retries;
        if self.user.is_some() {
            config.auth_info.impersonate = self.user;
        }
        if !self.groups.is_empty() {
            config.auth_info.impersonate_groups = Some(self.groups);
        }
        Client::try_from(config).map_err(ConnectionError::Client)
    }

    async fn config(&self) -> Result<Config, ConnectionError> {
        let options = KubeConfigOptions {
            context: self.context.clone(),
            cluster: self.cluster_entry.clone(),
            user: self.user_entry.clone(),
        };
        if let Some(path) = &self.kubeconfig {
            let wrong = |error| ConnectionError::File { path: path.clone(), error };
            let kubeconfig = Kubeconfig::read_from(path).map_err(wrong)?;
            return Config::from_custom_kubeconfig(kubeconfig, &options).await.map_err(wrong);
        }
        if options.context.is_some() || options.cluster.is_some() || options.user.is_some() {
            return Config::from_kubeconfig(&options).await.map_err(|error| match &self.context {
                Some(context) => ConnectionError::Context { context: context.clone(), error },
                None => ConnectionError::Choice(error),
            });
        }
        Config::infer().await.map_err(ConnectionError::Unknown)
    }
}
