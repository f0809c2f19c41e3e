//! Reads one key of a Secret, for `--live-secrets`. Secrets have no `Kind` constant, so no look-up or list can read
//! them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kube::api::GetParams;
use kube::core::Request;

use super::lists::{ClusterReader, ReadError};
use super::paths::is_name;
use crate::kubernetes::{field, parse_object};

impl ClusterReader {
    /// Returns the decoded value of `key` in the Secret `name`. No error message quotes the Secret.
    ///
    /// # Errors
    /// Fails if the Secret can't be read. A missing key is reported as `ReadError::NotFound`.
    pub(crate) async fn secret_value(&self, namespace: &str, name: &str, key: &str) -> Result<Vec<u8>, ReadError> {
        if !is_name(namespace) || !is_name(name) {
            return Err(ReadError::NotFound);
        }
        let requests = Request::new(format!("/api/v1/namespaces/{namespace}/secrets"));
        let text = self.read(requests.get(name, &GetParams::default())).await?;
        let secret = parse_object(&text).map_err(|_| ReadError::Unreachable("its answer is not JSON".to_owned()))?;
        field(&secret, "/data", key).and_then(|value| STANDARD.decode(value).ok()).ok_or(ReadError::NotFound)
    }
}
