//! Builds request paths for the API server. Names come from users' manifests, so only valid names get into a path.

use kube::Resource as _;
use kube::api::{ApiResource, DynamicObject, ListParams};
use kube::core::{GroupVersion, Request};

use crate::kubernetes::Kind;

/// The result of building an HTTP request with kube.
pub(super) type BuiltRequest = Result<hyper::Request<Vec<u8>>, kube::core::request::Error>;

/// Returns kube's request builder for the objects of `kind` in `namespace`, or in all namespaces if it is empty.
/// Returns `None` if `api_version` or `namespace` is not a valid name. Secrets have no [`Kind`], so the path never
/// leads to a Secret.
pub(crate) fn create_request_builder_if_names_are_valid(
    kind: &Kind,
    api_version: &str,
    namespace: &str,
) -> Option<Request> {
    let is_version = api_version.split('/').count() <= 2 && api_version.split('/').all(is_valid_object_name);
    let namespace = (!namespace.is_empty()).then_some(namespace);
    if !is_version || !namespace.is_none_or(is_valid_object_name) {
        return None;
    }
    let api_version: GroupVersion = api_version.parse().ok()?;
    let resource = ApiResource::from_gvk_with_plural(&api_version.with_kind(kind.name), kind.plural);
    Some(Request::new(DynamicObject::url_path(&resource, namespace)))
}

/// Returns true if `name` is a DNS subdomain (RFC 1123), as the name of an object must be.
pub(crate) fn is_valid_object_name(name: &str) -> bool {
    let is_alphanumeric =
        |byte: Option<&u8>| byte.is_some_and(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit());
    let bytes = name.as_bytes();
    let has_valid_bytes = bytes.iter().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'));
    name.len() <= 253 && has_valid_bytes && is_alphanumeric(bytes.first()) && is_alphanumeric(bytes.last())
}

/// Formats `labels` as the selector `key=value,…`; `None` if a key or value is not valid in a label.
pub(crate) fn format_label_selector_if_valid(labels: &[(String, String)]) -> Option<String> {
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

/// Returns the parameters for one page of a list, and omits an empty `label_selector` or `continue_token`. The
/// request has no `resourceVersion`, so it is a quorum read.
pub(crate) fn build_params_for_one_list_page(
    label_selector: &str,
    max_items: usize,
    continue_token: &str,
) -> ListParams {
    ListParams {
        label_selector: (!label_selector.is_empty()).then(|| label_selector.to_owned()),
        limit: u32::try_from(max_items).ok(),
        continue_token: (!continue_token.is_empty()).then(|| continue_token.to_owned()),
        ..ListParams::default()
    }
}
