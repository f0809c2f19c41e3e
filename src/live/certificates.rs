//! The certificates that a server's Pod mounts from Secrets.

use serde_json::Value;

use super::access::TlsClientConfigs;
use super::query::ContainerQuery;
use super::refusal::QueryError;
use super::secret_reader::SecretReader;
use super::secrets::{SecretKey, find_secret_key_mounted_at, list_server_and_init_containers};
use crate::kubernetes::{array_at, text_at};
use crate::trust::load_client_identity;
use crate::workload::mount_path;

/// The Secret keys that may hold each of a server's TLS files, the likeliest first.
#[derive(Debug, Clone, Default)]
pub(super) struct CertificateKeys {
    authorities: Vec<SecretKey>,
    certificates: Vec<SecretKey>,
    /// Empty if the server asks for no client certificate.
    private_keys: Vec<SecretKey>,
}

impl CertificateKeys {
    pub(super) fn find(pod: &Value, server: &ContainerQuery) -> Self {
        // Bitnami's and OpsTree's images name the files in variables.
        let list = |configured: &[&Option<String>], variable_endings: [&str; 2], usual_name: &str| {
            let mut keys = Vec::new();
            for container in list_server_and_init_containers(pod, &server.name) {
                let mut paths: Vec<String> = configured.iter().copied().flatten().cloned().collect();
                for variable in array_at(container, "/env") {
                    if variable_endings.iter().any(|ending| text_at(variable, "/name").ends_with(ending)) {
                        paths.push(text_at(variable, "/value").to_owned());
                    }
                }
                for mount in array_at(container, "/volumeMounts") {
                    paths.push(format!("{}/{usual_name}", mount_path(mount)));
                }
                keys.extend(paths.iter().filter_map(|path| find_secret_key_mounted_at(pod, container, path)));
            }
            keys
        };
        let certificates = [&server.client_certificate_file, &server.certificate_file];
        let private_keys = [&server.client_key_file, &server.key_file];
        Self {
            authorities: list(&[&server.authority_file], ["_TLS_CA_FILE", "_TLS_CA_KEY"], "ca.crt"),
            certificates: list(&certificates, ["_TLS_CERT_FILE", "_TLS_CERT"], "tls.crt"),
            private_keys: if server.may_demand_certificate {
                list(&private_keys, ["_TLS_KEY_FILE", "_TLS_CERT_KEY"], "tls.key")
            } else {
                Vec::new()
            },
        }
    }

    /// Adds the mounted certificates to those of the command line. The server's own certificate is trusted too, since
    /// many Secrets have no authority.
    pub(super) async fn read(
        &self,
        mut secrets: SecretReader<'_>,
        given: Option<&TlsClientConfigs>,
    ) -> Result<TlsClientConfigs, QueryError> {
        let mut trusted = Vec::from_iter(given.map(|given| given.authorities.clone()));
        let mut identity = given.and_then(|given| given.identity.clone());
        for key in &self.authorities {
            trusted.extend(secrets.read_value(key).await);
        }
        for key in &self.certificates {
            let Some(certificate) = secrets.read_value(key).await else { continue };
            for private_key in &self.private_keys {
                if identity.is_none()
                    && let Some(private_key) = secrets.read_value(private_key).await
                {
                    identity = load_client_identity(&certificate, &private_key).ok();
                }
            }
            trusted.push(certificate);
        }
        TlsClientConfigs::new(trusted.join(&b'\n'), identity).map_err(|_| {
            let reason = secrets.failure.unwrap_or("none was found in the Secrets that the Pod mounts".to_owned());
            QueryError::NoAuthority(format!("{reason}; pass --live-ca FILE"))
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn finds_named_files_first_and_a_private_key_only_on_demand() {
        let pod = json!({"spec": {"volumes": [{"name": "v", "secret": {"secretName": "s"}}], "containers": [{
            "name": "redis", "env": [{"name": "REDIS_TLS_KEY_FILE", "value": "/tls/own.key"}],
            "volumeMounts": [{"name": "v", "mountPath": "/tls"}]}]}});
        let names = |keys: Vec<SecretKey>| keys.into_iter().map(|key| key.key).collect::<Vec<_>>();
        let mut server = ContainerQuery::default();
        (server.name, server.authority_file) = ("redis".to_owned(), Some("/tls/root.pem".to_owned()));
        assert_eq!(names(CertificateKeys::find(&pod, &server).authorities), ["root.pem", "ca.crt"]);
        assert!(CertificateKeys::find(&pod, &server).private_keys.is_empty());
        server.may_demand_certificate = true;
        assert_eq!(names(CertificateKeys::find(&pod, &server).private_keys), ["own.key", "tls.key"]);
    }
}
