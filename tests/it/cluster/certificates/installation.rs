//! Two `serve` processes with a managed certificate, and only the rights that it is documented to need.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::{Value, json};

use crate::support::chart::{GUESSED_PATHS, await_token};
use crate::support::control_plane::{ControlPlane, PATIENCE, Server, free_port, wait_until};
use crate::support::plain;
use crate::support::policy::file_with_only;
use crate::support::webhook::decoded;

pub(super) const SECRET: &str = "plimsoll-tls";
pub(super) const KINDS: [&str; 2] = ["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"];

pub(super) struct Replica {
    pub(super) server: Option<Server>,
    pub(super) port: u16,
    metrics: SocketAddr,
}

impl Replica {
    pub(super) fn log(&self) -> String {
        self.server.as_ref().map(Server::log).unwrap_or_default()
    }

    pub(super) fn is_ready(&self) -> bool {
        plain::get(self.metrics, "/readyz").is_ok_and(|(status, _)| status == 200)
    }

    pub(super) fn metrics(&self) -> String {
        plain::get(self.metrics, "/metrics").unwrap().1
    }
}

/// The namespace and the webhook configurations share one name. Every request goes to both replicas, at both hooks.
pub(super) struct Installation {
    pub(super) cluster: &'static ControlPlane,
    pub(super) name: &'static str,
    pub(super) folder: PathBuf,
    pub(super) replicas: [Replica; 2],
}

impl Installation {
    /// Creates the objects, without the Secret and without rights.
    pub(super) fn new(cluster: &'static ControlPlane, name: &'static str) -> Self {
        let replicas = [(); 2].map(|()| Replica {
            server: None,
            port: free_port(),
            metrics: SocketAddr::from(([127, 0, 0, 1], free_port())),
        });
        let folder = cluster.folder().join(cluster.namespace(name));
        fs::create_dir_all(&folder).unwrap();
        let installation = Self { cluster, name, folder, replicas };
        installation.kubectl(&["create", "serviceaccount", "plimsoll"]);
        // The API server dials the external name, and verifies the Service's own.
        installation.kubectl(&["create", "service", "externalname", "plimsoll", "--external-name=127.0.0.1"]);
        installation.register();
        let token = installation.kubectl(&["create", "token", "plimsoll", "--duration=2h"]);
        let mut kubeconfig: Value = serde_json::from_str(&fs::read_to_string(cluster.kubeconfig()).unwrap()).unwrap();
        kubeconfig["users"][0]["user"] = json!({"token": token.trim()});
        kubeconfig["contexts"][0]["context"]["namespace"] = json!(name);
        fs::write(installation.folder.join("kubeconfig"), kubeconfig.to_string()).unwrap();
        installation
    }

    /// Installs with an empty Secret, and waits until the API server gets answers.
    pub(super) fn running(cluster: &'static ControlPlane, name: &'static str) -> Self {
        let mut installation = Self::new(cluster, name);
        installation.grant_rights();
        installation.kubectl(&["create", "secret", "generic", SECRET]);
        installation.start(0);
        installation.start(1);
        installation.wait_until_answered();
        installation
    }

    /// Applies the configurations as they are shipped, without `caBundle` and paths.
    pub(super) fn register(&self) {
        for kind in KINDS {
            self.cluster.apply(self.name, &self.configuration(kind).to_string());
        }
    }

    fn configuration(&self, kind: &str) -> Value {
        let mut webhooks = Vec::new();
        for Replica { port, .. } in &self.replicas {
            webhooks.push(json!({
                "name": format!("port-{port}.plimsoll.dev"),
                "clientConfig": {"service": {"namespace": self.name, "name": "plimsoll", "port": port}},
                "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"], "operations": ["CREATE"]}],
                "objectSelector": {"matchLabels": {"reviewed-by": self.name}},
                "failurePolicy": "Fail", "timeoutSeconds": 30, "sideEffects": "None", "admissionReviewVersions": ["v1"],
            }));
        }
        json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": self.name}, "webhooks": webhooks})
    }

    pub(super) fn grant_rights(&self) {
        self.grant_verbs(&["get", "list", "watch", "patch"]);
    }

    /// Allows these verbs on the Secret and the configurations.
    pub(super) fn grant_verbs(&self, verbs: &[&str]) {
        let name = self.name;
        let namespaced = json!([
            {"apiGroups": [""], "resources": ["secrets"], "resourceNames": [SECRET], "verbs": verbs},
            {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "resourceNames": [SECRET], "verbs": ["get", "update"]},
            {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["create"]},
        ]);
        let resources = KINDS.map(|kind| kind.to_lowercase() + "s");
        let clustered = json!([
            {"apiGroups": ["admissionregistration.k8s.io"], "resources": resources, "resourceNames": [name], "verbs": verbs},
        ]);
        let mut items = Vec::new();
        for (kind, rules) in [("Role", namespaced), ("ClusterRole", clustered)] {
            let version = "rbac.authorization.k8s.io/v1";
            items.push(json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "rules": rules}));
            items.push(json!({
                "apiVersion": version, "kind": format!("{kind}Binding"), "metadata": {"name": name},
                "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": kind, "name": name},
                "subjects": [{"kind": "ServiceAccount", "name": "plimsoll", "namespace": name}],
            }));
        }
        self.cluster.apply(name, &json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string());
    }

    pub(super) fn start(&mut self, index: usize) {
        let replica = &mut self.replicas[index];
        let mut command = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
        command.args([
            "serve",
            "--tls-secret",
            SECRET,
            "--tls-service",
            "plimsoll",
            "--webhook-configuration",
            self.name,
        ]);
        command
            .arg(format!("--listen=127.0.0.1:{}", replica.port))
            .arg(format!("--metrics-listen={}", replica.metrics));
        command.args(["--log-level=debug", "--shutdown-delay=0", "--policy", &file_with_only("baseline", &[])]);
        command.arg("--kubeconfig").arg(self.folder.join("kubeconfig")).env_remove("HOME");
        replica.server = Some(Server::start(&format!("replica-{index}"), &command, &self.folder).unwrap());
    }

    #[track_caller]
    pub(super) fn kubectl(&self, arguments: &[&str]) -> String {
        self.cluster.kubectl(&[&["-n", self.name], arguments].concat(), "").done()
    }

    /// Sends ten creates through all four webhooks.
    pub(super) fn send_requests(&self) -> Result<(), String> {
        let metadata = json!({"name": "request", "labels": {"reviewed-by": self.name}});
        let items = vec![json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}); 10];
        let list = json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string();
        let arguments = ["create", "--dry-run=server", "--validate=false", "-n", self.name, "-f", "-"];
        let ran = self.cluster.kubectl(&arguments, &list);
        if ran.ok { Ok(()) } else { Err(ran.stderr) }
    }

    #[track_caller]
    pub(super) fn wait_until_answered(&self) {
        wait_until("both replicas to be ready and trusted", PATIENCE, || {
            if let Some(replica) = self.replicas.iter().find(|replica| !replica.is_ready()) {
                return Err(replica.log());
            }
            self.send_requests()
        });
    }

    #[track_caller]
    pub(super) fn wait_for_log(&self, index: usize, part: &str) {
        wait_until(part, PATIENCE, || {
            let log = self.replicas[index].log();
            if log.contains(part) { Ok(()) } else { Err(log) }
        });
    }

    /// Returns the `caBundle` of the last webhook to be written.
    pub(super) fn ca_bundle(&self) -> Vec<u8> {
        decoded(&self.kubectl(&["get", KINDS[1], self.name, "-o", "jsonpath={.webhooks[1].clientConfig.caBundle}"]))
    }

    /// Sets every `caBundle` to a base64 text.
    pub(super) fn set_ca_bundles(&self, bundle: &str) {
        let operation = [0, 1]
            .map(|at| json!({"op": "add", "path": format!("/webhooks/{at}/clientConfig/caBundle"), "value": bundle}));
        for kind in KINDS {
            self.kubectl(&["patch", kind, self.name, "--type=json", "-p", &json!(operation).to_string()]);
        }
    }

    /// Sets the plain paths, as a rollback to 0.11.0 does, or removes the paths, as an upgrade does.
    pub(super) fn set_plain_paths(&self, are_plain: bool) {
        for (kind, path) in KINDS.into_iter().zip(["/mutate", "/validate"]) {
            let value = are_plain.then_some(path);
            let operations = [0, 1].map(
                |at| json!({"op": "add", "path": format!("/webhooks/{at}/clientConfig/service/path"), "value": value}),
            );
            self.kubectl(&["patch", kind, self.name, "--type=json", "-p", &json!(operations).to_string()]);
        }
    }

    #[track_caller]
    pub(super) fn await_token(&self) -> String {
        await_token(self.cluster, self.name, self.name)
    }

    /// Returns the status that a caller other than the API server gets for the head of a request, before it sends the body.
    pub(super) fn ask(&self, index: usize, method: &str, path: &str, length: usize) -> String {
        let mut stream = self.connect(index, &self.ca_bundle()).unwrap();
        write!(stream, "{method} {path} HTTP/1.1\r\nhost: x\r\ncontent-length: {length}\r\n\r\n").unwrap();
        let line = BufReader::new(stream).lines().next().unwrap().unwrap();
        line.split(' ').nth(1).unwrap().to_owned()
    }

    #[track_caller]
    pub(super) fn assert_guesses_get_404(&self) {
        for index in [0, 1] {
            for path in GUESSED_PATHS {
                assert_eq!(self.ask(index, "POST", path, 100), "404", "{path}");
            }
            assert_eq!(self.ask(index, "GET", "/validate", 0), "404");
        }
    }

    /// Makes a new connection, as an API server with this bundle would, and returns the certificate that is served.
    pub(super) fn shake_hands(&self, index: usize, bundle: &[u8]) -> Result<CertificateDer<'static>, String> {
        Ok(self.connect(index, bundle)?.conn.peer_certificates().unwrap()[0].clone())
    }

    fn connect(&self, index: usize, bundle: &[u8]) -> Result<StreamOwned<ClientConnection, TcpStream>, String> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(bundle).flatten());
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
        let config = Arc::new(builder.with_root_certificates(roots).with_no_client_auth());
        let name = ServerName::try_from(format!("plimsoll.{}.svc", self.name)).unwrap();
        let mut connection = ClientConnection::new(config, name).unwrap();
        let mut stream = TcpStream::connect(("127.0.0.1", self.replicas[index].port)).unwrap();
        while connection.is_handshaking() {
            connection.complete_io(&mut stream).map_err(|error| error.to_string())?;
        }
        Ok(StreamOwned::new(connection, stream))
    }

    /// Causes a new certificate by `change`, and sends requests until both replicas serve it at its paths. None may fail.
    #[track_caller]
    pub(super) fn assert_lossless(&self, change: impl FnOnce()) {
        let mut bundle = self.ca_bundle();
        let old = self.shake_hands(0, &bundle).unwrap();
        change();
        wait_until("both replicas to serve a new certificate", PATIENCE, || {
            self.send_requests().unwrap();
            // The API server keeps its connections. These are new, and trust what was published a moment ago.
            let served = [0, 1].map(|index| self.shake_hands(index, &bundle).unwrap());
            assert!(self.replicas.iter().all(Replica::is_ready));
            bundle = self.ca_bundle();
            if served[0] != old && served[0] == served[1] { Ok(()) } else { Err(self.replicas[0].log()) }
        });
        self.send_requests().unwrap();
        self.await_token();
        self.send_requests().unwrap();
    }
}

impl Drop for Installation {
    fn drop(&mut self) {
        drop(self.cluster.kubectl(&["delete", &KINDS.join(","), self.name, "--ignore-not-found"], ""));
    }
}
