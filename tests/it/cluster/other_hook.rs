//! Somebody else's mutating webhook, as a VerticalPodAutoscaler's: it changes the memory of what is created.

use std::net::SocketAddr;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio_rustls::TlsAcceptor;

use crate::support::control_plane::{ControlPlane, Identity, PATIENCE, wait_until};

/// A running webhook and its configuration, both gone when dropped.
#[derive(Debug)]
pub(crate) struct OtherHook {
    cluster: &'static ControlPlane,
    name: String,
    _runtime: Runtime,
}

impl OtherHook {
    /// Whatever of `resource` (of `group`) is created in `namespace` gets `memory` as request and limit of the first
    /// container of the Pod spec at `spec`. The API server asks by the order of `name`s; ours begins with `plimsoll`.
    pub(crate) fn start(
        cluster: &'static ControlPlane,
        name: &str,
        namespace: &str,
        (group, resource, spec): (&str, &str, &str),
        memory: &str,
    ) -> Self {
        let resources = json!({"requests": {"memory": memory}, "limits": {"memory": memory}});
        let patch = json!([{"op": "add", "path": format!("{spec}/containers/0/resources"), "value": resources}]);
        let rule =
            json!({"apiGroups": [group], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": [resource]});
        Self::register(cluster, name, namespace, &patch, &json!({"rules": [rule]}))
    }

    /// Each Deployment gets a memory request and limit of 512Mi after Plimsoll has answered, also at updates.
    pub(crate) fn raising_memory(cluster: &'static ControlPlane, namespace: &str) -> Self {
        let resources = json!({"requests": {"memory": "512Mi"}, "limits": {"memory": "512Mi"}});
        let patch = json!([{"op": "add", "path": "/spec/template/spec/containers/0/resources", "value": resources}]);
        let rule = json!({"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"], "resources": ["deployments"]});
        Self::register(cluster, "then-raises", namespace, &patch, &json!({"rules": [rule]}))
    }

    /// Each Deployment and StatefulSet with the label `hook: LABEL` gets a memory request of 512Mi, also at updates.
    pub(crate) fn setting_request(
        cluster: &'static ControlPlane,
        namespace: &str,
        label: &str,
        reinvocation: &str,
    ) -> Self {
        let path = "/spec/template/spec/containers/0/resources/requests/memory";
        let patch = json!([{"op": "add", "path": path, "value": "512Mi"}]);
        let settings = json!({
            "rules": [{
                "apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"],
                "resources": ["deployments", "statefulsets"],
            }],
            "objectSelector": {"matchLabels": {"hook": label}},
            "reinvocationPolicy": reinvocation,
        });
        let hook = Self::register(cluster, &format!("{label}-{namespace}"), namespace, &patch, &settings);
        let container = json!({"name": "web", "image": "nginx", "resources": {"requests": {"memory": "1Mi"}}});
        let labels = json!({"hook": label});
        let probe = json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "labels": labels},
            "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}}},
        });
        wait_until("the API server to ask the other webhook", PATIENCE, || {
            let ran = cluster
                .kubectl(&["create", "--dry-run=server", "-n", namespace, "-o=json", "-f", "-"], &probe.to_string());
            if ran.stdout.contains("512Mi") { Ok(()) } else { Err(ran.stderr) }
        });
        hook
    }

    fn register(cluster: &'static ControlPlane, name: &str, namespace: &str, patch: &Value, settings: &Value) -> Self {
        let identity = Identity::for_loopback();
        let runtime = Runtime::new().unwrap();
        let verdict = json!({"allowed": true, "patchType": "JSONPatch", "patch": STANDARD.encode(patch.to_string())});
        let address = runtime.block_on(listen(&identity, move |_, _| verdict.clone()));
        let mut webhook = json!({
            "name": "memory.tests.example", "sideEffects": "None", "admissionReviewVersions": ["v1"],
            "clientConfig": {"url": format!("https://{address}/"), "caBundle": STANDARD.encode(&identity.authority)},
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
        });
        json_patch::merge(&mut webhook, settings);
        let configuration = json!({
            "apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration",
            "metadata": {"name": name}, "webhooks": [webhook],
        });
        cluster.kubectl(&["create", "-f", "-"], &configuration.to_string()).done();
        Self { cluster, name: name.to_owned(), _runtime: runtime }
    }
}

impl Drop for OtherHook {
    fn drop(&mut self) {
        drop(self.cluster.kubectl(&["delete", "mutatingwebhookconfiguration", &self.name], ""));
    }
}

/// Answers every review by a function of its path and its request.
pub(super) async fn listen(
    identity: &Identity,
    respond: impl Fn(&str, &Value) -> Value + Clone + Send + Sync + 'static,
) -> SocketAddr {
    let chain = vec![CertificateDer::from_pem_slice(identity.certificate.as_bytes()).unwrap()];
    let key = PrivateKeyDer::from_pem_slice(identity.key.as_bytes()).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let config = config.with_no_client_auth().with_single_cert(chain, key).unwrap();
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let acceptor = acceptor.clone();
            let respond = respond.clone();
            tokio::spawn(async move {
                let Ok(stream) = acceptor.accept(stream).await else { return };
                let service = service_fn(|request| answer(request, &respond));
                drop(http1::Builder::new().serve_connection(TokioIo::new(stream), service).await);
            });
        }
    });
    address
}

async fn answer(
    request: Request<Incoming>,
    respond: &impl Fn(&str, &Value) -> Value,
) -> Result<Response<Full<Bytes>>, hyper::Error> {
    let path = request.uri().path().to_owned();
    let body = request.into_body().collect().await?.to_bytes();
    let review: Value = serde_json::from_slice(&body).unwrap_or_default();
    let mut verdict = respond(&path, &review["request"]);
    verdict["uid"] = review["request"]["uid"].clone();
    let answer = json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": verdict});
    let response = Response::builder().header("content-type", "application/json");
    Ok(response.body(Full::new(answer.to_string().into())).unwrap_or_default())
}
