//! `plimsoll serve` as a process that nobody registered; most tests give it no cluster, so that no look-up is answered.

use std::io::{BufRead as _, BufReader, Lines};
use std::path::Path;
use std::process::{Child, ChildStderr, Command, Stdio};
use std::sync::Arc;

use plimsoll::admission::{Certificate, Config, Limits};
use plimsoll::kubernetes::Lookups;
use plimsoll::policy::Policies;
use serde_json::{Value, json};

use super::control_plane::Identity;

/// A running webhook. Killed by its own process id where a test fails before it ended.
pub(crate) struct Serving {
    pub(crate) process: Child,
    /// The authority of its certificate, as PEM.
    pub(crate) authority: String,
    /// Where it serves reviews, and where metrics.
    pub(crate) listen: String,
    pub(crate) metrics: String,
    /// What it logs after it has begun to serve.
    pub(crate) log: Option<Lines<BufReader<ChildStderr>>>,
}

impl Drop for Serving {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Serving {
    /// Starts it, with files in `folder`, and waits until it serves.
    pub(crate) fn start(folder: &Path, options: &[&str]) -> Self {
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "nowhere",
            "clusters": [{"name": "nowhere", "cluster": {"server": "https://127.0.0.1:1"}}],
            "users": [{"name": "nobody", "user": {"token": "none"}}],
            "contexts": [{"name": "nowhere", "context": {"cluster": "nowhere", "user": "nobody"}}],
        });
        let file = folder.join("kubeconfig");
        std::fs::write(&file, kubeconfig.to_string()).unwrap();
        Self::start_at(&file, folder, options)
    }

    /// Likewise for the cluster of a kubeconfig.
    pub(crate) fn start_at(kubeconfig: &Path, folder: &Path, options: &[&str]) -> Self {
        let identity = Identity::for_loopback();
        std::fs::write(folder.join("tls.crt"), identity.certificate).unwrap();
        std::fs::write(folder.join("tls.key"), identity.key).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
        command.args(["serve", "--listen", "127.0.0.1:0", "--metrics-listen", "127.0.0.1:0", "--log-format", "json"]);
        command.args(["--shutdown-delay", "0", "--tls-cert"]).arg(folder.join("tls.crt")).args(options);
        command.arg("--tls-key").arg(folder.join("tls.key")).arg("--kubeconfig").arg(kubeconfig);
        command.env("MIMALLOC_PURGE_DELAY", "0").env("MIMALLOC_ALLOW_THP", "0"); // As the shipped Deployment does.
        let mut process = command.stderr(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
        let mut log = BufReader::new(process.stderr.take().unwrap()).lines();
        let first = log.next().unwrap().unwrap();
        let serving: Value = serde_json::from_str(&first).unwrap();
        assert_eq!(serving["fields"]["message"], "serving", "{serving}");
        let address = |name: &str| serving["fields"][name].as_str().unwrap().to_owned();
        let (listen, metrics) = (address("listen"), address("metrics"));
        Self { process, authority: identity.authority, listen, metrics, log: Some(log) }
    }
}

/// A server in this process, on free ports of loopback.
pub(crate) fn on_loopback(policies: Policies, lookups: Arc<dyn Lookups>) -> Config {
    let loopback = "127.0.0.1:0".parse().unwrap();
    Config {
        listen: loopback,
        metrics_listen: Some(loopback),
        certificate: Certificate::Loopback,
        client_ca: None,
        policies,
        lookups,
        limits: Limits::default(),
    }
}
