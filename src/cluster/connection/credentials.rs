//! Obtains a user's token or client certificate: from the kubeconfig, from a token file or from a credential plugin.

use std::io::{self, IsTerminal as _};
use std::process::{Command, Stdio};
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use kube::config::{AuthInfo, Cluster, ExecAuthCluster, ExecConfig, ExecInteractiveMode};
use rustls::sign::CertifiedKey;
use secrecy::ExposeSecret;
use serde::Deserialize;
use serde_json::json;

use super::error::ClientSetupError;
use super::kubeconfig::read_base64_or_file;
use crate::trust;

/// Time after which a token file is read again, as in client-go.
const TOKEN_FILE_LIFETIME: SignedDuration = SignedDuration::from_mins(1);

/// A user's current token or client certificate. The type has no `Debug`, because the values are secret.
#[derive(Default)]
pub(super) struct KubeCredentials {
    pub(super) token: Option<String>,
    pub(super) identity: Option<Arc<CertifiedKey>>,
    pub(super) expires: Option<Timestamp>,
}

/// The source of a user's credentials. Basic authentication and `auth-provider` are handled by kube instead.
#[derive(Default)]
pub(super) struct KubeCredentialSource {
    token: Option<String>,
    token_file: Option<String>,
    identity: Option<Arc<CertifiedKey>>,
    plugin: Option<ExecConfig>,
}

impl KubeCredentialSource {
    /// Moves the credentials out of a kubeconfig's user, so that the client library does not use them too.
    pub(super) fn take_from_kubeconfig_user(user: &mut AuthInfo, cluster: &Cluster) -> Result<Self, ClientSetupError> {
        let (data, file) = (user.client_certificate_data.take(), user.client_certificate.take());
        let certificate = read_base64_or_file("client-certificate", data.as_deref(), file.as_deref())?;
        let (data, file) = (user.client_key_data.take(), user.client_key.take());
        let key = read_base64_or_file("client-key", data.as_ref().map(ExposeSecret::expose_secret), file.as_deref())?;
        let identity = match certificate {
            Some(certificate) => Some(parse_client_certificate(
                "client-certificate with client-key",
                &certificate,
                &key.unwrap_or_default(),
            )?),
            None => None,
        };
        let token =
            user.token.take().map(|token| token.expose_secret().trim().to_owned()).filter(|token| !token.is_empty());
        let token_file = user.token_file.take().filter(|file| !file.is_empty());

        // Like kubectl, we run no plugin for a user who has other credentials.
        let has_others = token.is_some() || token_file.is_some() || identity.is_some() || user.password.is_some();
        let mut plugin = user.exec.take().filter(|_| !has_others);
        if let Some(plugin) = plugin.as_mut().filter(|plugin| plugin.provide_cluster_info) {
            plugin.cluster = ExecAuthCluster::try_from(cluster).ok();
        }
        Ok(Self { token, token_file, identity, plugin })
    }

    /// Returns true if the credentials come from a token file or a plugin, and so may change later.
    pub(super) fn uses_token_file_or_plugin(&self) -> bool {
        self.token_file.is_some() || self.plugin.is_some()
    }

    /// Returns the current credentials. Blocks while a plugin runs, which may ask the user to log in.
    pub(super) fn obtain_credentials(&self) -> Result<KubeCredentials, ClientSetupError> {
        if let Some(plugin) = &self.plugin {
            return run_credential_plugin(plugin);
        }
        let mut credentials =
            KubeCredentials { token: self.token.clone(), identity: self.identity.clone(), expires: None };
        if let Some(file) = &self.token_file {
            match std::fs::read_to_string(file) {
                Ok(text) => credentials.token = Some(text.trim().to_owned()),
                Err(_) if self.token.is_some() => {}
                Err(error) => {
                    return Err(ClientSetupError::Field { field: "tokenFile", why: format!("{file}: {error}") });
                }
            }
            credentials.expires = Some(Timestamp::now() + TOKEN_FILE_LIFETIME);
        }
        Ok(credentials)
    }
}

fn parse_client_certificate(
    source_name_for_error: &'static str,
    certificate_pem: &[u8],
    key_pem: &[u8],
) -> Result<Arc<CertifiedKey>, ClientSetupError> {
    trust::load_client_identity(certificate_pem, key_pem).map_err(|_| ClientSetupError::Identity(source_name_for_error))
}

/// The output of a credential plugin.
#[derive(Deserialize)]
struct ExecCredential {
    status: Status,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Status {
    token: Option<String>,
    client_certificate_data: Option<String>,
    client_key_data: Option<String>,
    expiration_timestamp: Option<Timestamp>,
}

/// Runs a credential plugin. Errors name only the program, because its arguments, environment and output contain
/// secrets.
fn run_credential_plugin(plugin: &ExecConfig) -> Result<KubeCredentials, ClientSetupError> {
    let program = plugin.command.clone().unwrap_or_default();
    let output = match build_plugin_command(plugin, &program)?.output() {
        Ok(output) => output,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let hint = plugin.install_hint.as_ref().map(|hint| format!("\n{}", hint.trim())).unwrap_or_default();
            return Err(ClientSetupError::PluginMissing { program, hint });
        }
        Err(why) => return Err(ClientSetupError::PluginStart { program, why }),
    };
    if !output.status.success() {
        return Err(ClientSetupError::PluginFailed { program, status: output.status });
    }
    let Ok(ExecCredential { status }) = serde_saphyr::from_slice(&output.stdout) else {
        return Err(ClientSetupError::PluginOutput(program));
    };
    let token = status.token.filter(|token| !token.is_empty());
    let identity = match status.client_certificate_data.filter(|certificate| !certificate.is_empty()) {
        Some(certificate) => {
            let key = status.client_key_data.unwrap_or_default();
            Some(parse_client_certificate(
                "the output of the credential plugin",
                certificate.as_bytes(),
                key.as_bytes(),
            )?)
        }
        None if token.is_none() => return Err(ClientSetupError::PluginOutput(program)),
        None => None,
    };
    Ok(KubeCredentials { token, identity, expires: status.expiration_timestamp })
}

fn build_plugin_command(plugin: &ExecConfig, program: &str) -> Result<Command, ClientSetupError> {
    let interactive = plugin.interactive_mode != Some(ExecInteractiveMode::Never) && io::stdin().is_terminal();
    if !interactive && plugin.interactive_mode == Some(ExecInteractiveMode::Always) {
        return Err(ClientSetupError::PluginTerminal(program.to_owned()));
    }
    let mut info =
        json!({"apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": {"interactive": interactive}});
    if let Some(cluster) = &plugin.cluster {
        info["spec"]["cluster"] = json!(cluster);
    }
    let mut command = Command::new(program);
    command.args(plugin.args.iter().flatten());
    for variable in plugin.env.iter().flatten() {
        if let (Some(name), Some(value)) = (variable.get("name"), variable.get("value")) {
            command.env(name, value);
        }
    }
    command.env("KUBERNETES_EXEC_INFO", info.to_string());
    command.stdin(if interactive { Stdio::inherit() } else { Stdio::null() }).stderr(Stdio::inherit());
    Ok(command)
}
