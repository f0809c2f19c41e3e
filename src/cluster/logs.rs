//! Reads the last lines of a container's log, for `audit --logs`.

use http_body_util::{BodyExt as _, Limited};
use kube::api::LogParams;
use kube::client::Body;
use kube::core::Request;

use super::lists::{ClusterReader, ReadError, format_innermost_error_source};
use super::paths::is_valid_object_name;
use crate::kubernetes::ObjectRef;

/// The number of log lines to read. A Redis crash report has about 400 lines, and the cause is logged before it.
const MAX_LINES: i64 = 1000;
const MAX_BYTES: usize = 256 << 10;

/// The container instance whose log is read: the latest, or the previous one as with `kubectl logs --previous`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LatestOrPreviousContainer {
    Latest,
    Previous,
}

impl ClusterReader {
    /// Returns the last lines of a container's log. They may contain passwords, so no error quotes them.
    ///
    /// # Errors
    /// Fails if the log can't be read. The error is `NotFound` if the node has no log of that run.
    pub(crate) async fn read_log_tail(
        &self,
        pod: &ObjectRef,
        container: &str,
        run: LatestOrPreviousContainer,
    ) -> Result<String, ReadError> {
        if !is_valid_object_name(&pod.namespace) || !is_valid_object_name(&pod.name) {
            return Err(ReadError::NotFound);
        }
        let params = LogParams {
            container: Some(container.to_owned()),
            previous: run == LatestOrPreviousContainer::Previous,
            tail_lines: Some(MAX_LINES),
            limit_bytes: i64::try_from(MAX_BYTES).ok(),
            ..LogParams::default()
        };
        let request = Request::new(format!("/api/v1/namespaces/{}/pods", pod.namespace)).logs(&pod.name, &params);
        let response = self
            .send_request_and_read_capped_log_text(request.map_err(|error| ReadError::Unreachable(error.to_string()))?);
        match self.timeout {
            Some(timeout) => tokio::time::timeout(timeout, response).await.map_err(|_| ReadError::Late(timeout))?,
            None => response.await,
        }
    }

    /// Sends a log request. Decoding is lossy and the body is capped, because a log need not be UTF-8 and a node may
    /// exceed `limitBytes`.
    async fn send_request_and_read_capped_log_text(
        &self,
        request: hyper::Request<Vec<u8>>,
    ) -> Result<String, ReadError> {
        let response = self.client.send(request.map(Body::from)).await;
        let response = response.map_err(|error| ReadError::Unreachable(format_innermost_error_source(&error)))?;
        match response.status().as_u16() {
            200 => {}
            204 | 400 | 404 => return Err(ReadError::NotFound),
            403 => return Err(ReadError::Forbidden),
            code => return Err(ReadError::Refused { code, message: "no log".to_owned() }),
        }
        let body = Limited::new(response.into_body(), 2 * MAX_BYTES).collect().await;
        let body = body.map_err(|error| ReadError::Unreachable(error.to_string()))?;
        Ok(String::from_utf8_lossy(&body.to_bytes()).into_owned())
    }
}
