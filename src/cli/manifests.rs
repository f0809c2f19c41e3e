//! `plimsoll generate manifests`: the files of `deploy/manifests` for a mode. A trial registers nothing that could stop a
//! request: only under `enforce` is a workload refused while nobody answers.

use std::fmt::Write as _;
use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;

use super::args::policies::Mode;
use super::args::text_file;
use super::failure::Failure;

const NAMESPACE: &str = include_str!("../../deploy/manifests/namespace.yaml");
const RIGHTS: &str = include_str!("../../deploy/manifests/rbac.yaml");
const SERVER: &str = include_str!("../../deploy/manifests/server.yaml");
const WEBHOOKS: &str = include_str!("../../deploy/manifests/webhooks.yaml");
const AUDIT_RIGHTS: &str = include_str!("../../deploy/audit/rbac.yaml");
const AUDIT: &str = include_str!("../../deploy/audit/deployment.yaml");

/// Where cert-manager finds the authority: the certificate of `certs/cert-manager.yaml`.
const INJECTED: &str = "  annotations: {cert-manager.io/inject-ca-from: plimsoll-system/plimsoll-tls}\n";
/// What `server.yaml` calls the image.
const IMAGE: &str = concat!("plimsoll:", env!("CARGO_PKG_VERSION"));

const CERTIFICATES: &str = "certificates as PEM";

/// What the manifests are to say.
#[derive(Debug, Args)]
pub(crate) struct ManifestsCommand {
    /// How far Plimsoll may go. Under `observe` and `warn` nothing is stopped, not even while Plimsoll is away.
    #[arg(long, value_name = "MODE", value_enum)]
    mode: Mode,
    #[command(flatten)]
    authority: Authority,
    /// The image as your registry has it.
    #[arg(long, value_name = "IMAGE", default_value = IMAGE)]
    image: String,
}

/// What the manifests of the continuous audit are to say.
#[derive(Debug, Args)]
pub(crate) struct AuditManifests {
    /// The image as your registry has it.
    #[arg(long, value_name = "IMAGE", default_value = IMAGE)]
    image: String,
}

impl AuditManifests {
    /// All of them, in the order in which they are to be applied.
    pub(crate) fn text(&self) -> String {
        let deployment = with_image(AUDIT, &self.image);
        [NAMESPACE, AUDIT_RIGHTS, &deployment].iter().map(|document| format!("---\n{document}")).collect()
    }
}

/// A Plimsoll Deployment with another image.
fn with_image(text: &str, image: &str) -> String {
    text.replace(&format!("image: {IMAGE}\n"), &format!("image: {image}\n"))
}

/// Whom the API server trusts when it calls the webhook. One has to be named: without any, no call succeeds.
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
struct Authority {
    /// The authorities behind the certificate, as PEM: trusted.crt of certs/self-signed.sh.
    #[arg(long, value_name = "FILE")]
    ca_bundle: Option<PathBuf>,
    /// Leave it to cert-manager, with certs/cert-manager.yaml.
    #[arg(long)]
    cert_manager: bool,
}

impl Authority {
    /// The `caBundle` of each webhook.
    fn bundle(&self) -> Result<Option<String>, Failure> {
        let Some(file) = &self.ca_bundle else { return Ok(None) };
        let (name, text) = text_file::read(file, CERTIFICATES)?;
        if text.contains("PRIVATE KEY") || !text.contains("BEGIN CERTIFICATE") {
            return Err(Failure::Usage(format!("{name}: expected {CERTIFICATES}")));
        }
        Ok(Some(STANDARD.encode(text)))
    }
}

impl ManifestsCommand {
    /// All of them, in the order in which they are to be applied.
    pub(crate) fn text(&self) -> Result<String, Failure> {
        let bundle = self.authority.bundle()?;
        let documents = [NAMESPACE.to_owned(), RIGHTS.to_owned(), self.server(), self.webhooks(bundle.as_deref())];
        Ok(documents.iter().map(|document| format!("---\n{document}")).collect())
    }

    fn server(&self) -> String {
        let mode = format!("            - serve\n            - --mode={}\n", self.mode.name());
        with_image(&SERVER.replace("            - serve\n", &mode), &self.image)
    }

    fn webhooks(&self, bundle: Option<&str>) -> String {
        let mut text = String::with_capacity(2 * WEBHOOKS.len());
        for line in WEBHOOKS.lines() {
            let line = match self.mode {
                Mode::Enforce => line.to_owned(),
                Mode::Observe | Mode::Warn => line.replace("failurePolicy: Fail", "failurePolicy: Ignore"),
            };
            text.push_str(&line);
            text.push('\n');
            if let (Some(bundle), Some(indent)) = (bundle, line.strip_suffix("clientConfig:")) {
                _ = writeln!(text, "{indent}  caBundle: {bundle}");
            }
            if self.authority.cert_manager && line == "  name: plimsoll" {
                text.push_str(INJECTED);
            }
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use serde_json::Value;

    use super::*;

    const AUTHORITY: &str = "-----BEGIN CERTIFICATE-----\n";

    fn manifests(mode: Mode, authority: Authority) -> Vec<Value> {
        let manifests = ManifestsCommand { mode, authority, image: "r.example/plimsoll:1".to_owned() };
        serde_saphyr::from_multiple(&manifests.text().unwrap()).unwrap()
    }

    fn by_cert_manager() -> Authority {
        Authority { ca_bundle: None, cert_manager: true }
    }

    fn webhooks(manifests: &[Value]) -> Vec<&Value> {
        manifests.iter().filter_map(|object| object["webhooks"].as_array()).flatten().collect()
    }

    #[test]
    fn only_enforce_can_stop_a_request() {
        for (mode, stopping) in [(Mode::Observe, 0), (Mode::Warn, 0), (Mode::Enforce, 4)] {
            let manifests = manifests(mode, by_cert_manager());
            let policies = webhooks(&manifests).into_iter().map(|webhook| webhook["failurePolicy"].as_str().unwrap());
            assert_eq!(policies.filter(|policy| *policy != "Ignore").count(), stopping, "{mode:?}");
            let deployment = manifests.iter().find(|object| object["kind"] == "Deployment").unwrap();
            let container = &deployment["spec"]["template"]["spec"]["containers"][0];
            assert_eq!(container["args"][1], format!("--mode={}", mode.name()));
            assert_eq!(container["image"], "r.example/plimsoll:1");
        }
    }

    #[test]
    fn the_audit_brings_its_rights_and_takes_another_image() {
        let text = AuditManifests { image: "r.example/plimsoll:1".to_owned() }.text();
        let manifests: Vec<Value> = serde_saphyr::from_multiple(&text).unwrap();
        let kinds: Vec<&str> = manifests.iter().map(|object| object["kind"].as_str().unwrap()).collect();
        assert_eq!((kinds[0], kinds[1], kinds.last().copied()), ("Namespace", "ServiceAccount", Some("Deployment")));
        let deployment = manifests.last().unwrap();
        assert_eq!(deployment["spec"]["template"]["spec"]["containers"][0]["image"], "r.example/plimsoll:1");
    }

    #[test]
    fn every_webhook_trusts_the_authority() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, AUTHORITY).unwrap();
        let manifests = manifests(Mode::Warn, Authority { ca_bundle: Some(file.path().into()), cert_manager: false });
        assert!(webhooks(&manifests).len() >= 12);
        for webhook in webhooks(&manifests) {
            assert_eq!(webhook["clientConfig"]["caBundle"], STANDARD.encode(AUTHORITY));
        }
    }

    #[test]
    fn cert_manager_learns_where_the_authority_is() {
        let manifests = manifests(Mode::Warn, by_cert_manager());
        for configuration in manifests.iter().filter(|object| object["webhooks"].is_array()) {
            let annotations = &configuration["metadata"]["annotations"];
            assert_eq!(annotations["cert-manager.io/inject-ca-from"], "plimsoll-system/plimsoll-tls");
        }
    }

    #[test]
    fn a_private_key_is_no_authority() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, format!("{AUTHORITY}-----BEGIN PRIVATE KEY-----\n")).unwrap();
        let authority = Authority { ca_bundle: Some(file.path().into()), cert_manager: false };
        assert!(authority.bundle().unwrap_err().to_string().contains("expected certificates"));
    }
}
