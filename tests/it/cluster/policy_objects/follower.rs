//! A webhook that follows the policies of a cluster, and a way to the API server that can be shut.

use std::fs;
use std::net::SocketAddr;
use std::sync::Arc;

use kube::Client;
use kube::config::{Config as ClusterConfig, KubeConfigOptions, Kubeconfig};
use plimsoll::admission::{Handle, Server};
use plimsoll::cluster::{ClusterLookups, PolicyWatch};
use plimsoll::policy::{Mode, Policies};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, JoinSet};

use super::SOON;
use crate::support::control_plane::{ControlPlane, free_port, wait_until};
use crate::support::plain;
use crate::support::serving::on_loopback;

/// The rights that following takes, and no others.
const RIGHTS: &str = "
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: follower}
rules:
  - {apiGroups: [plimsoll.dev], resources: [redispolicies, redispolicyexceptions], verbs: [list, watch]}
  - {apiGroups: [plimsoll.dev], resources: [redispolicies/status, redispolicyexceptions/status], verbs: [patch]}
  - {apiGroups: [''], resources: [namespaces], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: follower}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: follower}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: follower}]
";

async fn client(cluster: &ControlPlane, user: Option<&str>, url: Option<String>) -> Client {
    let kubeconfig = Kubeconfig::read_from(cluster.kubeconfig()).unwrap();
    let mut config = ClusterConfig::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await.unwrap();
    config.default_retry = false;
    config.auth_info.impersonate = user.map(str::to_owned);
    if let Some(url) = url {
        config.cluster_url = url.parse().unwrap();
    }
    Client::try_from(config).unwrap()
}

/// A webhook that follows the cluster, as `serve` does.
pub(super) async fn serve(cluster: &ControlPlane) -> Handle {
    serve_with(cluster, follower(cluster, None).await).await
}

/// A client with the rights that following takes, and with another address of the API server if need be.
pub(super) async fn follower(cluster: &ControlPlane, url: Option<String>) -> Client {
    cluster.kubectl(&["apply", "-f", "-"], RIGHTS).done();
    client(cluster, Some("follower"), url).await
}

pub(super) async fn serve_with(cluster: &ControlPlane, follower: Client) -> Handle {
    serve_in(cluster, follower, Mode::Enforce).await
}

pub(super) async fn serve_in(cluster: &ControlPlane, follower: Client, mode: Mode) -> Handle {
    let baseline = Policies::profile("baseline").unwrap().capped(mode);
    let mut following = PolicyWatch::start_for_cluster(follower, baseline).await;
    let lookups = ClusterLookups::new(client(cluster, None, None).await);
    let config = on_loopback(following.policies(), Arc::new(lookups));
    let mut handle = Server::start(config).unwrap();
    handle.follow(following);
    handle
}

/// Sends the reviews of StatefulSets in namespaces with this label, and of our own kinds, to a server.
pub(super) fn register(cluster: &ControlPlane, handle: &Handle) {
    use base64::Engine as _;
    let authority = base64::engine::general_purpose::STANDARD.encode(handle.ca_pem().unwrap());
    let webhook = |name: &str, group: &str, resources: &[&str]| {
        json!({
            "name": name, "sideEffects": "None", "admissionReviewVersions": ["v1"], "failurePolicy": "Fail",
            "clientConfig": {"url": format!("https://{}/validate", handle.addr()), "caBundle": authority},
            "rules": [{"apiGroups": [group], "apiVersions": ["*"], "operations": ["CREATE", "UPDATE"], "resources": resources}],
        })
    };
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "plimsoll"},
        "webhooks": [
            webhook("workloads.plimsoll.dev", "apps", &["statefulsets"]),
            webhook("policies.plimsoll.dev", "plimsoll.dev", &["redispolicies", "redispolicyexceptions"]),
        ],
    });
    cluster.kubectl(&["apply", "-f", "-"], &configuration.to_string()).done();
}

/// Waits until so many kinds can't be followed.
#[track_caller]
pub(super) fn until_failing(handle: &Handle, kinds: usize) {
    let expected = format!("\nplimsoll_watches_failing {kinds}\n");
    wait_until(&format!("{kinds} watches to fail"), SOON, || {
        let (_, metrics) = plain::get(handle.metrics_addr().unwrap(), "/metrics")?;
        if metrics.contains(&expected) { Ok(()) } else { Err(metrics) }
    });
}

/// A way to the API server that can be shut.
pub(super) struct Gate {
    listen: SocketAddr,
    behind: SocketAddr,
    /// Ends all its connections when dropped.
    running: Option<JoinHandle<()>>,
}

impl Gate {
    pub(super) async fn open(cluster: &ControlPlane) -> Self {
        let kubeconfig: Value = serde_json::from_str(&fs::read_to_string(cluster.kubeconfig()).unwrap()).unwrap();
        let url = kubeconfig["clusters"][0]["cluster"]["server"].as_str().unwrap();
        let behind = url.strip_prefix("https://").unwrap().trim_end_matches('/').parse().unwrap();
        let mut gate = Self { listen: SocketAddr::from(([127, 0, 0, 1], free_port())), behind, running: None };
        gate.reopen().await;
        gate
    }

    pub(super) fn url(&self) -> String {
        format!("https://{}", self.listen)
    }

    pub(super) fn close(&mut self) {
        self.running.take().unwrap().abort();
    }

    pub(super) async fn reopen(&mut self) {
        let listener = TcpListener::bind(self.listen).await.unwrap();
        let behind = self.behind;
        self.running = Some(tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((mut near, _)) = listener.accept().await {
                connections.spawn(async move {
                    let mut far = tokio::net::TcpStream::connect(behind).await?;
                    tokio::io::copy_bidirectional(&mut near, &mut far).await
                });
            }
        }));
    }
}
