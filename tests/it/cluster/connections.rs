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
use crate::support::left_out::is_test_all;
use crate::support::plain;
use crate::support::serving::on_loopback;

/// The number of reviews to send. With each of them a connection may be ended.
fn count_reviews() -> usize {
    if is_test_all() { 1000 } else { 200 }
}

/// A webhook in this process that reviews the Secrets of a namespace, until it is dropped.
struct Hook {
    cluster: &'static ControlPlane,
    /// Of the namespace, the Service and the registration.
    name: &'static str,
    server: Handle,
    _runtime: Runtime,
}

impl Hook {
    /// Returns once the API server asks it.
    fn start(cluster: &'static ControlPlane, name: &'static str, limits: Limits) -> Self {
        let identity = Identity::for_names(&[&format!("{name}.{name}.svc")]);
        let [certificate, key] = ["crt", "key"].map(|ending| cluster.folder().join(format!("{name}.{ending}")));
        std::fs::write(&certificate, &identity.certificate).unwrap();
        std::fs::write(&key, &identity.key).unwrap();
        let usual = on_loopback(Policies::profile("baseline").unwrap(), Arc::new(MemoryLookups::default()));
        let config = Config { certificate: Certificate::Files { certificate, key }, limits, ..usual };
        let runtime = Runtime::new().unwrap();
        let hook = Self {
            cluster,
            name,
            server: runtime.block_on(async { Server::start(config) }).unwrap(),
            _runtime: runtime,
        };
        hook.register(&identity.authority);
        wait_until("the API server to ask", PATIENCE, || {
            let errors = hook.create(&[secret(0)]);
            let (_, metrics) = plain::get(hook.server.metrics_addr().unwrap(), "/metrics")?;
            if metrics.contains("plimsoll_reviews_total{") { Ok(()) } else { Err(errors.concat()) }
        });
        hook
    }

    /// Through a Service that leads to this machine: to a URL on loopback the API server would speak HTTP/2.
    fn register(&self, authority: &str) {
        let Self { cluster, name, .. } = *self;
        cluster.namespace(name);
        cluster
            .kubectl(&["create", "service", "externalname", name, "-n", name, "--external-name=localhost"], "")
            .done();
        let service = json!({"namespace": name, "name": name, "path": "/validate", "port": self.server.addr().port()});
        let configuration = json!({
            "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration", "metadata": {"name": name},
            "webhooks": [{
                "name": "connections.tests.example", "sideEffects": "None", "admissionReviewVersions": ["v1"], "timeoutSeconds": 30,
                "clientConfig": {"service": service, "caBundle": STANDARD.encode(authority)},
                "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": name}},
                "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["secrets"]}],
            }],
        });
        cluster.kubectl(&["create", "-f", "-"], &configuration.to_string()).done();
    }

    /// Creates objects as a dry run, one after the other. Returns the errors that kubectl printed.
    fn create(&self, objects: &[Value]) -> Vec<String> {
        let list = json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string();
        let args = ["create", "--dry-run=server", "--validate=false", "-n", self.name, "-f", "-"];
        self.cluster.kubectl(&args, &list).stderr.lines().map(str::to_owned).collect()
    }
}

impl Drop for Hook {
    fn drop(&mut self) {
        drop(self.cluster.kubectl(&["delete", "validatingwebhookconfiguration", self.name], ""));
    }
}

fn secret(bytes: usize) -> Value {
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}, "stringData": {"a": "x".repeat(bytes)}})
}

#[test]
fn max_connection_age_loses_no_review() {
    let Some(cluster) = shared("max_connection_age_loses_no_review") else { return };
    let reviews = count_reviews();
    let limits = Limits { max_connection_age: Duration::from_millis(3), ..Limits::default() };
    let lost = Hook::start(cluster, "short-connections", limits).create(&vec![secret(0); reviews]);
    assert!(lost.is_empty(), "{} of {reviews} reviews were lost: {}", lost.len(), lost[0]);
}

#[test]
fn review_after_an_oversized_request_is_not_lost() {
    let Some(cluster) = shared("review_after_an_oversized_request_is_not_lost") else { return };
    let reviews = count_reviews();
    let hook = Hook::start(cluster, "refused-bodies", Limits { max_body_bytes: 40_000, ..Limits::default() });
    let objects: Vec<Value> = [secret(30_000), secret(0)].into_iter().cycle().take(reviews).collect();
    let (refused, lost): (Vec<String>, Vec<String>) =
        hook.create(&objects).into_iter().partition(|error| error.contains("status code 413"));
    assert!(lost.is_empty(), "{} of {reviews} reviews were lost: {}", lost.len(), lost[0]);
    assert_eq!(refused.len(), reviews / 2);
}
