//! Reads and merges kubeconfig files, and selects a cluster and a user as kubectl does.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hyper::Uri;
use kube::config::{Cluster, Config, Context, Kubeconfig, KubeconfigError};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::error::{ClientSetupError, ConnectionError};

/// The command-line options that select a kubeconfig file, and a context, cluster or user in it.
pub(super) struct KubeconfigOptions<'a> {
    pub(super) file: Option<&'a Path>,
    pub(super) context: Option<&'a str>,
    pub(super) cluster: Option<&'a str>,
    pub(super) user: Option<&'a str>,
    pub(super) server: Option<&'a Uri>,
}

/// The client settings, and the kubeconfig's cluster entry from which they were read.
pub(super) struct SelectedCluster {
    pub(super) config: Config,
    pub(super) cluster: Cluster,
}

impl KubeconfigOptions<'_> {
    /// Reads the kubeconfig and builds the client settings. Returns `None` only if no option is set and no kubeconfig
    /// has a context; the caller then uses the Pod's service account.
    pub(super) fn load_cluster_config_if_kubeconfig_or_flags_given(
        &self,
    ) -> Result<Option<SelectedCluster>, ConnectionError> {
        let kubeconfig = self.read_merged_kubeconfig()?;
        let is_chosen =
            self.file.is_some() || self.server.is_some() || self.context.or(self.cluster).or(self.user).is_some();
        if !is_chosen && kubeconfig.contexts.is_empty() && kubeconfig.current_context.is_none() {
            return Ok(None);
        }
        let context =
            self.find_selected_context(&kubeconfig).map_err(|error| self.attach_file_or_context_to_error(error))?;
        let cluster = self
            .find_selected_cluster(&kubeconfig, &context)
            .map_err(|error| self.attach_file_or_context_to_error(error))?;
        let mut config = Config::new(self.resolve_server_address(&cluster)?);
        if let Some(namespace) = context.namespace.filter(|namespace| !namespace.is_empty()) {
            config.default_namespace = namespace;
        }
        config.root_cert = read_ca_certificates_as_der_if_configured(&cluster)?;
        config.accept_invalid_certs = cluster.insecure_skip_tls_verify.unwrap_or(false);
        config.disable_compression = cluster.disable_compression.unwrap_or(false);
        config.tls_server_name = cluster.tls_server_name.clone().filter(|name| !name.is_empty());

        let name = self.user.or(context.user.as_deref());
        match kubeconfig.auth_infos.into_iter().find(|user| Some(user.name.as_str()) == name) {
            Some(user) => config.auth_info = user.auth_info.unwrap_or_default(),
            None => {
                if let Some(name) = self.user {
                    return Err(ClientSetupError::Other(format!("the kubeconfig has no user named {name}")).into());
                }
            }
        }
        Ok(Some(SelectedCluster { config, cluster }))
    }

    /// Returns the Kubernetes cluster's name for messages: from `--server`, `--cluster` or `--context`, or else the
    /// current context; `None` if none of these is set.
    pub(super) fn cluster_display_name(&self) -> Option<String> {
        // Use only the host of the server's URL, because the URL may contain a password.
        let named = self.server.and_then(Uri::host).or(self.cluster).or(self.context);
        named.map(str::to_owned).or_else(|| self.read_merged_kubeconfig().ok()?.current_context)
    }

    /// Reads and merges the kubeconfig files. The first file that sets a value wins. Only a file given by
    /// `--kubeconfig` has to exist.
    fn read_merged_kubeconfig(&self) -> Result<Kubeconfig, ConnectionError> {
        let paths = self.file.map_or_else(list_default_kubeconfig_paths, |file| vec![file.to_owned()]);
        let mut merged = Kubeconfig::default();
        for path in paths {
            let mut next = match Kubeconfig::read_from(&path) {
                Ok(next) => next,
                Err(KubeconfigError::ReadConfig(error, _))
                    if error.kind() == io::ErrorKind::NotFound && self.file.is_none() =>
                {
                    continue;
                }
                Err(error) => return Err(ConnectionError::File { path, error }),
            };
            next.current_context = next.current_context.filter(|name| !name.is_empty());
            merged = merged.merge(next).map_err(|error| ConnectionError::File { path, error })?;
        }
        Ok(merged)
    }

    fn find_selected_context(&self, kubeconfig: &Kubeconfig) -> Result<Context, KubeconfigError> {
        let Some(name) = self.context.or(kubeconfig.current_context.as_deref()) else {
            if self.cluster.is_some() || self.server.is_some() {
                return Ok(Context::default());
            }
            return Err(KubeconfigError::CurrentContextNotSet);
        };
        let named = kubeconfig.contexts.iter().find(|context| context.name == name);
        named.and_then(|named| named.context.clone()).ok_or_else(|| KubeconfigError::LoadContext(name.to_owned()))
    }

    fn find_selected_cluster(&self, kubeconfig: &Kubeconfig, context: &Context) -> Result<Cluster, KubeconfigError> {
        let name = self.cluster.unwrap_or(&context.cluster);
        match kubeconfig.clusters.iter().find(|cluster| cluster.name == name) {
            Some(named) => Ok(named.cluster.clone().unwrap_or_default()),
            None if self.server.is_some() && self.cluster.is_none() => Ok(Cluster::default()),
            None => Err(KubeconfigError::LoadClusterOfContext(name.to_owned())),
        }
    }

    fn resolve_server_address(&self, cluster: &Cluster) -> Result<Uri, ConnectionError> {
        let address: Uri = match (self.server, &cluster.server) {
            (Some(server), _) => server.clone(),
            (None, Some(text)) => text
                .parse()
                .map_err(|error| self.attach_file_or_context_to_error(KubeconfigError::ParseClusterUrl(error)))?,
            (None, None) => return Err(self.attach_file_or_context_to_error(KubeconfigError::MissingClusterUrl)),
        };
        match address.scheme_str() {
            Some("http" | "https") => Ok(address),
            _ => Err(ClientSetupError::Scheme.into()),
        }
    }

    /// Wraps a kubeconfig error so that its message names the file or the context that the user chose.
    fn attach_file_or_context_to_error(&self, error: KubeconfigError) -> ConnectionError {
        match (self.file, self.context) {
            (Some(path), _) => ConnectionError::File { path: path.to_owned(), error },
            (None, Some(context)) => ConnectionError::Context { context: context.to_owned(), error },
            (None, None) => ConnectionError::Choice(error),
        }
    }
}

fn list_default_kubeconfig_paths() -> Vec<PathBuf> {
    match env::var_os("KUBECONFIG").filter(|list| !list.is_empty()) {
        Some(list) => env::split_paths(&list).filter(|path| !path.as_os_str().is_empty()).collect(),
        None => env::home_dir().map(|home| home.join(".kube/config")).into_iter().collect(),
    }
}

/// Returns the cluster's CA certificates as DER; `None` if the system's root certificates apply.
fn read_ca_certificates_as_der_if_configured(cluster: &Cluster) -> Result<Option<Vec<Vec<u8>>>, ClientSetupError> {
    let field = "certificate-authority";
    let data = cluster.certificate_authority_data.as_deref();
    let Some(pem) = read_base64_or_file(field, data, cluster.certificate_authority.as_deref())? else {
        return Ok(None);
    };
    let certificates: Vec<Vec<u8>> = CertificateDer::pem_slice_iter(&pem).flatten().map(|der| der.to_vec()).collect();
    if certificates.is_empty() {
        return Err(ClientSetupError::Field { field, why: "it holds no certificate as PEM".to_owned() });
    }
    Ok(Some(certificates))
}

/// Reads a kubeconfig field that is given inline as base64 (`FIELD-data`) or as the path of a file; `None` if neither
/// is set.
pub(super) fn read_base64_or_file(
    field: &'static str,
    base64_data: Option<&str>,
    file_path: Option<&str>,
) -> Result<Option<Vec<u8>>, ClientSetupError> {
    if let Some(base64_data) = base64_data.filter(|base64_data| !base64_data.is_empty()) {
        let joined: String = base64_data.split_whitespace().collect();
        return STANDARD
            .decode(joined)
            .map(Some)
            .map_err(|_| ClientSetupError::Field { field, why: "it is not base64".to_owned() });
    }
    let Some(file_path) = file_path.filter(|file_path| !file_path.is_empty()) else { return Ok(None) };
    fs::read(file_path)
        .map(Some)
        .map_err(|error| ClientSetupError::Field { field, why: format!("{file_path}: {error}") })
}
