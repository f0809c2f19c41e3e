//! Errors of connecting to a cluster. Their messages never quote a secret.

use std::io;
use std::path::PathBuf;
use std::process::ExitStatus;

use kube::client::AuthError;
use kube::config::{InferConfigError, KubeconfigError};

/// The reason why no client for an API server could be built.
#[derive(Debug, thiserror::Error)]
pub enum ConnectionError {
    /// The kubeconfig can't be used.
    #[error("{}: {}", .path.display(), format_kubeconfig_error_without_secrets(.error))]
    File {
        /// The path of the kubeconfig.
        path: PathBuf,
        /// The error from reading or using the kubeconfig file.
        error: KubeconfigError,
    },
    /// The kubeconfig context that `--context` names can't be used.
    #[error("context {context}: {}", format_kubeconfig_error_without_secrets(.error))]
    Context {
        /// The name of the kubeconfig context that can't be used.
        context: String,
        /// The error from resolving the context in the kubeconfig.
        error: KubeconfigError,
    },
    /// The context, cluster or user selected in the default kubeconfig can't be used.
    #[error("the kubeconfig: {}", format_kubeconfig_error_without_secrets(.0))]
    Choice(KubeconfigError),
    /// No kubeconfig names a cluster, and the process does not run in a Pod with a service account.
    #[error(
        "no API server is known: no kubeconfig names one, and this is no Pod with a service account; give --kubeconfig FILE"
    )]
    Unknown(InferConfigError),
    /// No client can be built from the API server's address, the proxy or the credentials.
    #[error("the API server can't be reached: {}", format_client_error_without_secrets(.0))]
    Client(kube::Error),
}

/// An error in the API server's address, the proxy or the credentials.
#[derive(Debug, thiserror::Error)]
pub(super) enum ClientSetupError {
    #[error("its address must begin with https:// or http://")]
    Scheme,
    #[error("{0} is not a proxy URL; write http://, https:// or socks5://, then HOST:PORT")]
    Proxy(&'static str),
    #[error("{field} of the kubeconfig can't be read: {why}")]
    Field { field: &'static str, why: String },
    #[error("{0} is not a certificate with its private key, as PEM")]
    Identity(&'static str),
    #[error("the token has characters that an HTTP header can't hold")]
    Token,
    #[error("the credential plugin {program} is not installed{hint}")]
    PluginMissing { program: String, hint: String },
    #[error("the credential plugin {program} can't be started: {why}")]
    PluginStart { program: String, why: io::Error },
    #[error("the credential plugin {program} failed ({status}); log in again")]
    PluginFailed { program: String, status: ExitStatus },
    #[error("the credential plugin {0} printed no ExecCredential with a token or a certificate")]
    PluginOutput(String),
    #[error("the credential plugin {0} has interactiveMode Always, and standard input is no terminal")]
    PluginTerminal(String),
    #[error("{0}")]
    Other(String),
}

impl From<kube::Error> for ClientSetupError {
    fn from(error: kube::Error) -> Self {
        Self::Other(format_client_error_without_secrets(&error))
    }
}

impl From<ClientSetupError> for ConnectionError {
    fn from(problem: ClientSetupError) -> Self {
        Self::Client(kube::Error::Service(Box::new(problem)))
    }
}

fn format_kubeconfig_error_without_secrets(error: &KubeconfigError) -> String {
    match error {
        // The parser's own message quotes lines of the kubeconfig, which contain tokens and keys.
        KubeconfigError::Parse(error) => match error.location() {
            Some(at) => format!("not a valid kubeconfig at line {}, column {}", at.line(), at.column()),
            None => "not a valid kubeconfig".to_owned(),
        },
        KubeconfigError::ReadConfig(error, _) => format!("can't be read: {error}"),
        KubeconfigError::CurrentContextNotSet => "no current-context is set; give --context NAME".to_owned(),
        KubeconfigError::LoadContext(name) => {
            format!("no context is named {name}; `kubectl config get-contexts` lists them")
        }
        KubeconfigError::LoadClusterOfContext(name) => {
            format!("no cluster is named {name}; `kubectl config get-clusters` lists them")
        }
        other => other.to_string(),
    }
}

fn format_client_error_without_secrets(error: &kube::Error) -> String {
    match error {
        kube::Error::Service(cause) => cause.to_string(),
        kube::Error::Auth(cause) => format_auth_error_without_secrets(cause),
        other => other.to_string(),
    }
}

pub(super) fn format_auth_error_without_secrets(error: &AuthError) -> String {
    match error {
        // kube's own message contains the command's arguments and output, which may be secret.
        AuthError::AuthExecRun { out, .. } => format!("the command of the auth-provider failed ({})", out.status),
        other => other.to_string(),
    }
}
