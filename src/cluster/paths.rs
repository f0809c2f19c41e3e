//! Paths of an API server. Names come from users' manifests, so only what can be a name gets into a path.

use kube::Resource as _;
use kube::api::{ApiResource, DynamicObject, ListParams};
use kube::core::{GroupVersion, Request};

use crate::kubernetes::Kind;

/// A request as kube builds it.
pub(super) type BuiltRequest = Result<hyper::Request<Vec<u8>>, kube::core::request::Error>;

/// Requests for a kind, in any version of its group, in a namespace; without one, in all. Nothing for what is not a
/// name. (Secrets are not in the table of kinds, so this never leads to one.)
pub(crate) fn collection(kind: &Kind, version: &str, namespace: &str) -> Option<Request> {
    let is_version = version.split('/').count() <= 2 && version.split('/').all(is_name);
    let namespace = (!namespace.is_empty()).then_some(namespace);
    if !is_version || !namespace.is_none_or(is_name) {
        return None;
    }
    let version: GroupVersion = version.parse().ok()?;
    let resource = ApiResource::from_gvk_with_plural(&version.with_kind(kind.name), kind.plural);
    Some(Request::new(DynamicObject::url_path(&resource, namespace)))
}

/// A DNS subdomain (RFC 1123), as names of objects are.
pub(crate) fn is_name(name: &str) -> bool {
    let outer = |byte: Option<&u8>| byte.is_some_and(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit());
    let bytes = name.as_bytes();
    let inner = bytes.iter().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'));
    name.len() <= 253 && inner && outer(bytes.first()) && outer(bytes.last())
}

/// `key=value,…`; nothing where a key or value is not valid in a label.
pub(crate) fn selector(labels: &[(String, String)]) -> Option<String> {
    let is_label = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte));
    let mut pairs = Vec::new();
    for (key, value) in labels {
        if key.is_empty() || !is_label(key) || !is_label(value) {
            return None;
        }
        pairs.push(format!("{key}={value}"));
    }
    Some(pairs.join(","))
}

/// One page of a list; an empty selector or token is left out. It names no `resourceVersion`, so it is a quorum read.
pub(crate) fn page_params(selector: &str, limit: usize, token: &str) -> ListParams {
    ListParams {
        label_selector: (!selector.is_empty()).then(|| selector.to_owned()),
        limit: u32::try_from(limit).ok(),
        continue_token: (!token.is_empty()).then(|| token.to_owned()),
        ..ListParams::default()
    }
}
