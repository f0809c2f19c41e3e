//! Plimsoll as `generate manifests` installs it, with two processes in place of the Deployment's Pods.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};

use crate::builds::Build;
use crate::service::Service;
use crate::support::control_plane::{ControlPlane, PATIENCE, Server, free_port, run, wait_until};
use crate::support::releases::documents;
use crate::support::webhook;

/// The name of the replica that runs from start to end.
pub(crate) const STEADY: &str = "steady-replica";
/// The name of the replica that is killed.
pub(crate) const KILLED: &str = "killed-replica";
const SYSTEM: &str = "plimsoll-system";
const SECRET: &str = "plimsoll-tls";
/// A dead Pod stays an endpoint until its kubelet has reported it.
const ENDPOINT_DELAY: Duration = Duration::from_secs(1);

/// The replicas and their control plane, which all end when this is dropped.
pub(crate) struct Installation {
    steady: Replica,
    killed: Replica,
    service: Arc<Service>,
    pub(crate) cluster: ControlPlane,
    /// The certificate from before the last request for a renewal.
    old_certificate: String,
    renewals: u32,
}

impl Installation {
    /// Installs the build for a run of this length, and waits until both replicas are ready.
    pub(crate) fn start(cluster: ControlPlane, build: &Build, service: Arc<Service>, length: Duration) -> Self {
        let container = apply_manifests(&cluster, build, service.port);
        let kubeconfig = make_kubeconfig(&cluster, length + Duration::from_hours(1));
        let [mut steady, mut killed] =
            [STEADY, KILLED].map(|name| Replica::new(cluster.folder().join(name), build, &container, &kubeconfig));
        steady.start(&cluster, &service);
        killed.start(&cluster, &service);
        Self { steady, killed, service, cluster, old_certificate: String::new(), renewals: 0 }
    }

    /// Kills one replica as `kill -9` does, and returns once the Service has dropped it.
    pub(crate) fn kill_replica(&mut self) {
        self.killed.check_alive().unwrap();
        self.killed.server = None;
        thread::sleep(ENDPOINT_DELAY);
        self.service.remove_endpoint(self.killed.port);
    }

    pub(crate) fn restart_replica(&mut self) {
        self.killed.start(&self.cluster, &self.service);
    }

    /// Asks for a new certificate as docs/reference/certificates.md says.
    pub(crate) fn request_renewal(&mut self) {
        self.old_certificate = self.certificate();
        self.renewals += 1;
        let annotation = format!("plimsoll.dev/renew={}", self.renewals);
        self.cluster.kubectl(&["-n", SYSTEM, "annotate", "secret", SECRET, &annotation, "--overwrite"], "").done();
    }

    pub(crate) fn await_renewal(&self) {
        let condition = format!(r"--for=jsonpath={{.metadata.annotations.plimsoll\.dev/renewed}}={}", self.renewals);
        self.cluster.kubectl(&["-n", SYSTEM, "wait", "secret", SECRET, &condition, "--timeout=90s"], "").done();
        assert_ne!(self.certificate(), self.old_certificate, "the renewal left the certificate as it was");
    }

    /// Returns how many reviews the steady replica has answered, or an error if a replica has ended by itself.
    pub(crate) fn count_reviews(&mut self) -> Result<u64, String> {
        self.steady.check_alive()?;
        self.killed.check_alive()?;
        let metrics = self.cluster.place.get(self.steady.metrics, "/metrics")?;
        let lines = metrics.lines().filter(|line| line.starts_with("plimsoll_reviews_total{"));
        Ok(lines.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum())
    }

    fn certificate(&self) -> String {
        self.cluster.get("secret", SYSTEM, SECRET)["data"]["tls.crt"].to_string()
    }
}

struct Replica {
    server: Option<Server>,
    command: Command,
    folder: PathBuf,
    port: u16,
    metrics: SocketAddr,
}

impl Replica {
    /// Prepares a process with the arguments and variables of the shipped container. `Process::child` finds it by its folder.
    fn new(folder: PathBuf, build: &Build, container: &Value, kubeconfig: &Value) -> Self {
        let (port, metrics) = (free_port(), SocketAddr::from(([127, 0, 0, 1], free_port())));
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("kubeconfig"), kubeconfig.to_string()).unwrap();
        let mut command = Command::new(&build.program);
        command.args(container["args"].as_array().unwrap().iter().filter_map(Value::as_str));
        for variable in container["env"].as_array().unwrap() {
            command.env(variable["name"].as_str().unwrap(), variable["value"].as_str().unwrap());
        }
        // A Pod takes half of its limit of 128Mi as the budget.
        command.args(["--memory-budget=64Mi", "--namespace", SYSTEM, "--kubeconfig"]).arg(folder.join("kubeconfig"));
        command.arg(format!("--listen=127.0.0.1:{port}")).arg(format!("--metrics-listen={metrics}"));
        Self { server: None, command, folder, port, metrics }
    }

    /// Starts the process, and makes it an endpoint once it is ready.
    fn start(&mut self, cluster: &ControlPlane, service: &Service) {
        let mut server = Server::start("plimsoll", &self.command, &self.folder).unwrap();
        wait_until("a replica to be ready", PATIENCE, || {
            server.check_alive()?;
            cluster.place.get(self.metrics, "/readyz")
        });
        self.server = Some(server);
        service.add_endpoint(self.port);
    }

    fn check_alive(&mut self) -> Result<(), String> {
        self.server.as_mut().ok_or("the replica does not run")?.check_alive()
    }
}

/// Applies the manifests, with a Service that leads to a port of the loopback. Returns the Deployment's container.
fn apply_manifests(cluster: &ControlPlane, build: &Build, port: u16) -> Value {
    webhook::install(cluster);
    let mut generate = Command::new(&build.program);
    generate.args(["generate", "manifests", "--mode=enforce"]).args(build.options());
    let mut container = Value::Null;
    let mut items = Vec::new();
    for mut object in documents(&run(&mut generate, "").done()) {
        if object["kind"] == "Deployment" {
            container = object["spec"]["template"]["spec"]["containers"][0].take();
            continue;
        }
        if object["kind"] == "Service" {
            // The API server dials the external name, and verifies the Service's own.
            object["spec"] = json!({"type": "ExternalName", "externalName": "127.0.0.1"});
        }
        if let Some(Value::Array(hooks)) = object.get_mut("webhooks") {
            for hook in hooks {
                hook["clientConfig"]["service"]["port"] = json!(port);
            }
        }
        items.push(object);
    }
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
    cluster.kubectl(&["apply", "-f", "-"], &list.to_string()).done();
    container
}

/// Returns a kubeconfig with a token of Plimsoll's service account.
fn make_kubeconfig(cluster: &ControlPlane, lifetime: Duration) -> Value {
    let duration = format!("--duration={}s", lifetime.as_secs());
    let token = cluster.kubectl(&["create", "token", "plimsoll", "-n", SYSTEM, &duration], "").done();
    let mut kubeconfig: Value = serde_json::from_str(&fs::read_to_string(cluster.kubeconfig()).unwrap()).unwrap();
    kubeconfig["users"][0]["user"] = json!({"token": token.trim()});
    kubeconfig
}
