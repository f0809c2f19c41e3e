//! Reads a Secret, for `--live-secrets`. Plimsoll defines no `Kind` constant for Secrets, so its ordinary
//! look-ups and lists can't read them.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kube::api::GetParams;
use kube::core::Request;

use super::lists::{ClusterReader, ReadError};
use super::paths::is_valid_object_name;
use crate::kubernetes::parse_json_without_managed_fields;

impl ClusterReader {
    /// Returns the decoded values of the Secret `name` by key. No error message quotes the Secret.
    ///
    /// # Errors
    /// Fails if the Secret can't be read.
    pub(crate) async fn read_secret(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<BTreeMap<String, Vec<u8>>, ReadError> {
        if !is_valid_object_name(namespace) || !is_valid_object_name(name) {
            return Err(ReadError::NotFound);
        }
        let requests = Request::new(format!("/api/v1/namespaces/{namespace}/secrets"));
        let text = self.send_and_read_text(requests.get(name, &GetParams::default())).await?;
        let secret = parse_json_without_managed_fields(&text)
            .map_err(|_| ReadError::Unreachable("its answer is not JSON".to_owned()))?;
        let data = secret.get("data").and_then(|data| data.as_object()).into_iter().flatten();
        Ok(data.filter_map(|(key, value)| Some((key.clone(), STANDARD.decode(value.as_str()?).ok()?))).collect())
    }
}
