//! The options of `serve` for a certificate that it issues and renews itself.

use clap::Args;
use serde::Serialize;

use crate::admission::CertificateNames;
use crate::kubernetes::{is_dns_label, is_dns_subdomain};

/// The names of the objects that belong to a managed certificate.
#[derive(Debug, Args, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ManagedCertificateArgs {
    /// Issue and renew the serving certificate in this Secret, instead of reading files. Create it empty.
    #[arg(long, env = "PLIMSOLL_TLS_SECRET", value_name = "NAME", value_parser = parse_dns_subdomain)]
    #[arg(requires_all = ["tls_service", "webhook_configuration"], conflicts_with_all = ["tls_cert", "tls_key"])]
    tls_secret: Option<String>,
    /// The Service through which the API server calls the webhook; the certificate is issued for its name.
    #[arg(long, env = "PLIMSOLL_TLS_SERVICE", value_name = "NAME", value_parser = parse_dns_label)]
    #[arg(requires = "tls_secret", conflicts_with_all = ["tls_cert", "tls_key"])]
    tls_service: Option<String>,
    /// The name of the mutating and the validating webhook configuration, whose `caBundle` and paths are kept current.
    #[arg(long, env = "PLIMSOLL_WEBHOOK_CONFIGURATION", value_name = "NAME", value_parser = parse_dns_subdomain)]
    #[arg(requires = "tls_secret", conflicts_with_all = ["tls_cert", "tls_key"])]
    webhook_configuration: Option<String>,
    /// The namespace of that Secret and Service; without it the Pod's own, or that of the kubeconfig's context.
    #[arg(long, env = "PLIMSOLL_NAMESPACE", value_name = "NAMESPACE", value_parser = parse_dns_label)]
    namespace: Option<String>,
}

impl ManagedCertificateArgs {
    pub(crate) fn is_enabled(&self) -> bool {
        self.tls_secret.is_some()
    }

    /// Returns the names of the certificate's Kubernetes objects; `None` if the certificate comes from files.
    pub(crate) fn to_certificate_object_names(&self, default_namespace: &str) -> Option<CertificateNames> {
        Some(CertificateNames {
            namespace: self.namespace.as_deref().unwrap_or(default_namespace).to_owned(),
            secret: self.tls_secret.clone()?,
            service: self.tls_service.clone()?,
            configuration: self.webhook_configuration.clone()?,
        })
    }
}

/// The error for an argument that is not a valid Kubernetes name.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("write a Kubernetes name: lower-case letters, digits and hyphens")]
struct NameError;

fn parse_dns_label(text: &str) -> Result<String, NameError> {
    if is_dns_label(text) { Ok(text.to_owned()) } else { Err(NameError) }
}

fn parse_dns_subdomain(text: &str) -> Result<String, NameError> {
    if is_dns_subdomain(text) { Ok(text.to_owned()) } else { Err(NameError) }
}
