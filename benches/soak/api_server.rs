//! Sends single writes to the API server, without retries.

use std::time::Duration;

use hyper::{Method, Request};
use kube::Client;
use plimsoll::cluster::Connection;
use serde_json::Value;
use tokio::runtime::{Builder, Runtime};

use crate::support::control_plane::ControlPlane;

const TIMEOUT: Duration = Duration::from_secs(30);

/// The answer to a write.
pub(crate) enum Answer {
    /// The object as it is stored, or the status of a deletion.
    Admitted(Value),
    Denied(String),
    NotFound,
    /// No decision came, so the write may or may not be stored.
    Failed(String),
}

impl Answer {
    pub(crate) fn describe(&self) -> String {
        match self {
            Self::Admitted(object) => format!("admitted as {object}"),
            Self::Denied(message) | Self::Failed(message) => message.clone(),
            Self::NotFound => "not found".to_owned(),
        }
    }

    fn of_error(error: kube::Error) -> Self {
        match error {
            kube::Error::Api(status) if status.code == 404 => Self::NotFound,
            // The validating webhook says `try again` if the mutating one gave no answer.
            kube::Error::Api(status)
                if status.message.contains("denied the request") && !status.message.contains("request: try again") =>
            {
                Self::Denied(status.message.clone())
            }
            kube::Error::Api(status) => Self::Failed(status.message.clone()),
            error => Self::Failed(error.to_string()),
        }
    }
}

/// A client of the API server.
pub(crate) struct ApiServer {
    runtime: Runtime,
    client: Client,
}

impl ApiServer {
    pub(crate) fn connect(cluster: &ControlPlane) -> Self {
        // A worker thread notices between two writes that a connection has closed.
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let connection = Connection { kubeconfig: Some(cluster.kubeconfig()), ..Connection::default() };
        Self { client: runtime.block_on(connection.connect()).unwrap(), runtime }
    }

    /// Creates or updates an object by server-side apply.
    pub(crate) fn apply(&self, path: &str, manifest: String) -> Answer {
        let uri = format!("{path}?fieldManager=soak&force=true");
        self.send(Method::PATCH, &uri, "application/apply-patch+yaml", manifest)
    }

    /// Changes an object as `kubectl patch` does.
    pub(crate) fn patch(&self, path: &str, patch: &Value) -> Answer {
        let uri = format!("{path}?fieldManager=kubectl-patch");
        self.send(Method::PATCH, &uri, "application/merge-patch+json", patch.to_string())
    }

    pub(crate) fn delete(&self, path: &str) -> Answer {
        self.send(Method::DELETE, path, "application/json", String::new())
    }

    fn send(&self, method: Method, uri: &str, content_type: &str, body: String) -> Answer {
        let request = Request::builder().method(method).uri(uri).header("content-type", content_type);
        let request = request.body(body.into_bytes()).unwrap();
        match self.runtime.block_on(async { tokio::time::timeout(TIMEOUT, self.client.request_text(request)).await }) {
            Ok(Ok(text)) => Answer::Admitted(serde_json::from_str(&text).unwrap()),
            Ok(Err(error)) => Answer::of_error(error),
            Err(_) => Answer::Failed(format!("no answer in {TIMEOUT:?}")),
        }
    }
}
