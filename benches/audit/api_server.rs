//! Stores many objects on the API server, and reads what it has handed out.

use futures_util::{StreamExt as _, stream};
use hyper::Request;
use kube::Client;
use plimsoll::cluster::Connection;
use serde_json::Value;
use tokio::runtime::{Builder, Runtime};

use crate::support::control_plane::ControlPlane;

/// Objects that are created at once.
const AT_ONCE: usize = 16;

/// A client of the API server.
pub(crate) struct ApiServer {
    runtime: Runtime,
    client: Client,
}

impl ApiServer {
    pub(crate) fn connect(cluster: &ControlPlane) -> Self {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let connection = Connection { kubeconfig: Some(cluster.kubeconfig()), retries: true, ..Connection::default() };
        Self { client: runtime.block_on(connection.connect()).unwrap(), runtime }
    }

    pub(crate) fn create_all(&self, namespace: &str, objects: &[Value]) {
        self.runtime
            .block_on(stream::iter(objects).for_each_concurrent(AT_ONCE, |object| self.create(namespace, object)));
    }

    async fn create(&self, namespace: &str, object: &Value) {
        let group = if object["apiVersion"] == "v1" { "api" } else { "apis/apps" };
        let kind = object["kind"].as_str().unwrap().to_lowercase();
        let request = Request::post(format!("/{group}/v1/namespaces/{namespace}/{kind}s"));
        let request = request.header("content-type", "application/json").body(object.to_string().into_bytes());
        self.client.request_text(request.unwrap()).await.unwrap();
    }

    /// How many pages of lists it has handed out so far, and their bytes.
    pub(crate) fn count_pages(&self) -> (f64, f64) {
        let request = Request::get("/metrics").body(Vec::new()).unwrap();
        let metrics = self.runtime.block_on(self.client.request_text(request)).unwrap();
        (sum_lists(&metrics, "apiserver_response_sizes_count"), sum_lists(&metrics, "apiserver_response_sizes_sum"))
    }
}

fn sum_lists(metrics: &str, name: &str) -> f64 {
    let lines = metrics.lines().filter(|line| line.starts_with(name) && line.contains(r#"verb="LIST""#));
    lines.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum()
}
