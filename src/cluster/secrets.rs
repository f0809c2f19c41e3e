//! Reads one key of a Secret, for `--live-secrets`. Plimsoll defines no `Kind` constant for Secrets, so its ordinary
//! look-ups and lists can't read them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kube::api::GetParams;
use kube::core::Request;

use super::lists::{ClusterReader, ReadError};
use super::paths::is_valid_object_name;
use crate::kubernetes::{parse_json_without_managed_fields, string_in_map};

impl ClusterReader {
    /// Returns the decoded value of `key` in the Secret `name`. No error message quotes the Secret.
    ///
    /// # Errors
    /// Fails if the Secret can't be read. A missing key is reported as `ReadError::NotFound`.
    pub(crate) async fn read_secret_value(&self, namespace: &str, name: &str, key: &str) -> Result<Vec<u8>, ReadError> {
        if !is_valid_object_name(namespace) || !is_valid_object_name(name) {
            return Err(ReadError::NotFound);
        }
        let requests = Request::new(format!("/api/v1/namespaces/{namespace}/secrets"));
        let text = self.send_and_read_text(requests.get(name, &GetParams::default())).await?;
        let secret = parse_json_without_managed_fields(&text)
            .map_err(|_| ReadError::Unreachable("its answer is not JSON".to_owned()))?;
        string_in_map(&secret, "/data", key).and_then(|value| STANDARD.decode(value).ok()).ok_or(ReadError::NotFound)
    }
}
