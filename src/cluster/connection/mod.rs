//! Connects to the API server of a cluster, as kubectl does or as a Pod does.
//!
//! The kube crate's own set-up differs from kubectl's in proxies, credential plugins and certificates, and its errors
//! quote secrets. So this module chooses the settings and builds the client from kube's parts.

mod client;
mod credentials;
mod error;
mod kubeconfig;
mod proxy;
mod renewal;

use std::path::PathBuf;

use hyper::Uri;
use hyper::header::{HeaderValue, USER_AGENT};
use kube::Client;
use kube::config::{AuthInfo, Config};

use self::client::ApiServerEndpoint;
use self::credentials::KubeCredentialSource;
pub(crate) use self::error::ConnectionError;
use self::kubeconfig::SelectedCluster;

/// The options that choose a cluster and a user. The defaults are kubectl's.
#[derive(Debug, Clone, Default)]
pub struct Connection {
    /// The kubeconfig file. If `None`, `$KUBECONFIG` or `~/.kube/config` is read, or else the Pod's service account.
    pub kubeconfig: Option<PathBuf>,
    /// The name of the kubeconfig context; `None` for the current context.
    pub context: Option<String>,
    /// The name of the kubeconfig's cluster entry; `None` for the context's cluster.
    pub cluster_entry: Option<String>,
    /// The name of the kubeconfig's user entry; `None` for the context's user.
    pub user_entry: Option<String>,
    /// The address of the API server; `None` for the address in the cluster entry.
    pub server: Option<Uri>,
    /// The user to impersonate, as with `kubectl --as`; `None` keeps the kubeconfig's setting.
    pub user: Option<String>,
    /// The groups to impersonate, as with `kubectl --as-group`; an empty list keeps the kubeconfig's setting.
    pub groups: Vec<String>,
    /// True if a request is retried when the API server is overloaded, after the delay that the server asks for.
    pub retries: bool,
}

impl Connection {
    /// Returns a client of the API server. A credential plugin runs now; no request is sent yet.
    ///
    /// # Errors
    /// Fails if no API server is known, or the credentials for it can't be read.
    pub async fn connect(self) -> Result<Client, ConnectionError> {
        let (mut config, proxy, source) =
            match self.kubeconfig_options().load_cluster_config_if_kubeconfig_or_flags_given()? {
                Some(SelectedCluster { mut config, cluster }) => {
                    if config.cluster_url.scheme_str() == Some("http") {
                        config.auth_info = keep_only_impersonation_settings(config.auth_info);
                    }
                    let proxy = proxy::choose_proxy_from_kubeconfig_or_env(
                        &config.cluster_url,
                        cluster.proxy_url.as_deref(),
                        &proxy::read_non_empty_env_var_or_lowercase_form,
                    )?;
                    let source = KubeCredentialSource::take_from_kubeconfig_user(&mut config.auth_info, &cluster)?;
                    (config, proxy, source)
                }
                None => (load_in_cluster_config().await?, None, KubeCredentialSource::default()),
            };
        config.default_retry = self.retries;
        config.headers.push((USER_AGENT, HeaderValue::from_static(concat!("plimsoll/", env!("CARGO_PKG_VERSION")))));
        if self.user.is_some() {
            config.auth_info.impersonate = self.user;
        }
        if !self.groups.is_empty() {
            config.auth_info.impersonate_groups = Some(self.groups);
        }
        Ok(renewal::build_credential_renewing_client(ApiServerEndpoint { config, proxy }, source).await?)
    }

    /// Returns the cluster's name for messages; `None` for the cluster that this program runs in.
    pub(crate) fn cluster_display_name(&self) -> Option<String> {
        self.kubeconfig_options().cluster_display_name()
    }

    fn kubeconfig_options(&self) -> kubeconfig::KubeconfigOptions<'_> {
        kubeconfig::KubeconfigOptions {
            file: self.kubeconfig.as_deref(),
            context: self.context.as_deref(),
            cluster: self.cluster_entry.as_deref(),
            user: self.user_entry.as_deref(),
            server: self.server.as_ref(),
        }
    }
}

/// Returns the client settings of the Pod's service account, for use when there is no kubeconfig.
async fn load_in_cluster_config() -> Result<Config, ConnectionError> {
    let mut config = Config::infer().await.map_err(ConnectionError::Unknown)?;
    // Inside the cluster, compression costs the API server more than it saves.
    config.disable_compression = true;
    Ok(config)
}

/// Drops a user's credentials and keeps the impersonation settings. As in kubectl, no credentials are sent without TLS.
fn keep_only_impersonation_settings(user: AuthInfo) -> AuthInfo {
    AuthInfo {
        impersonate: user.impersonate,
        impersonate_uid: user.impersonate_uid,
        impersonate_groups: user.impersonate_groups,
        impersonate_user_extra: user.impersonate_user_extra,
        ..AuthInfo::default()
    }
}
