//! The connections of a real API server to a webhook behind a Service. They are HTTP/1.1, and a review that is sent while the
//! webhook closes one is not sent again.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use plimsoll::admission::{Certificate, Config, Handle, Limits, Server};
use plimsoll::kubernetes::MemoryLookups;
use plimsoll::policy::Policies;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::support::control_plane::{ControlPlane, Identity, PATIENCE, shared, wait_until};
use crate::support::plain;
use crate::support::serving::on_loopback;

/// The name of the namespace, of the Service and of the registration.
const NAME: &str = "short-connections";
/// With each of them the connection may be ended.
const REVIEWS: usize = 1000;

async fn serve(cluster: &ControlPlane, identity: &Identity, limits: Limits) -> Handle {
    let (certificate, key) = (cluster.folder().join("short.crt"), cluster.folder().join("short.key"));
    std::fs::write(&certificate, &identity.certificate).unwrap();
    std::fs::write(&key, &identity.key).unwrap();
    let config = on_loopback(Policies::profile("baseline").unwrap(), Arc::new(MemoryLookups::default()));
    Server::start(Config { certificate: Certificate::Files { certificate, key }, limits, ..config }).await.unwrap()
}

/// Has every Secret of the namespace reviewed through a Service that leads to a port of this machine.
fn register(cluster: &ControlPlane, identity: &Identity, port: u16) {
    cluster.kubectl(&["create", "service", "externalname", NAME, "-n", NAME, "--external-name=localhost"], "").done();
    let service = json!({"namespace": NAME, "name": NAME, "path": "/validate", "port": port});
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration", "metadata": {"name": NAME},
        "webhooks": [{
            "name": "connections.tests.example", "sideEffects": "None", "admissionReviewVersions": ["v1"], "timeoutSeconds": 30,
            "clientConfig": {"service": service, "caBundle": STANDARD.encode(&identity.authority)},
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": NAME}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["secrets"]}],
        }],
    });
    cluster.kubectl(&["create", "-f", "-"], &configuration.to_string()).done();
}

/// Creates so many Secrets as a dry run, one after the other. Returns the errors that kubectl printed.
fn create(cluster: &ControlPlane, count: usize) -> String {
    let items: Vec<Value> = vec![json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}}); count];
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string();
    cluster.kubectl(&["create", "--dry-run=server", "--validate=false", "-n", NAME, "-f", "-"], &list).stderr
}

#[test]
fn no_review_is_lost_where_a_connection_ends_for_its_age() {
    let Some(cluster) = shared("no_review_is_lost_where_a_connection_ends_for_its_age") else { return };
    cluster.namespace(NAME);
    let (runtime, identity) = (Runtime::new().unwrap(), Identity::for_names(&[&format!("{NAME}.{NAME}.svc")]));
    let limits = Limits { max_connection_age: Duration::from_millis(3), ..Limits::default() };
    let server = runtime.block_on(serve(cluster, &identity, limits));
    register(cluster, &identity, server.addr().port());
    wait_until("the API server to ask", PATIENCE, || {
        let errors = create(cluster, 1);
        let (_, metrics) = plain::get(server.metrics_addr().unwrap(), "/metrics")?;
        if metrics.contains("plimsoll_reviews_total{") { Ok(()) } else { Err(errors) }
    });

    let errors = create(cluster, REVIEWS);
    cluster.kubectl(&["delete", "validatingwebhookconfiguration", NAME], "").done();
    let first = errors.lines().next().unwrap_or_default();
    assert!(errors.is_empty(), "{} of {REVIEWS} reviews were lost; the first: {first}", errors.lines().count());
}
