//! Gets and lists whole objects of a cluster. Lists are read page by page, and only the items that the caller keeps
//! stay in memory.

use std::sync::Arc;
use std::time::Duration;

use hyper::header::{ACCEPT, HeaderValue};
use kube::Client;
use kube::api::GetParams;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use super::paths::{
    BuiltRequest, build_params_for_one_list_page, create_request_builder_if_names_are_valid, is_valid_object_name,
};
use crate::kubernetes::managers::parse_json_with_managers;
use crate::kubernetes::{
    Kind, Lookup, ObjectRef, Seen, array_at, has_redis_keyword, parse_json_without_managed_fields,
};

/// The target size of a list page in bytes. The number of items per page is adapted to it.
const PAGE_BYTES: usize = 1 << 20;
/// The number of items in the first page of a list, when the size of the objects is still unknown.
const FIRST_PAGE_ITEMS: usize = 100;
/// The minimum and maximum number of items in each later page of a list.
const PAGE_ITEM_BOUNDS: (usize, usize) = (20, 1000);
/// The maximum number of times that a list restarts after its `continue` token has expired (410 Gone).
const MAX_RESTARTS: usize = 3;

/// Reads objects from a cluster with its client's permissions, and writes nothing.
#[derive(Clone)]
pub(crate) struct ClusterReader {
    pub(super) client: Client,
    /// The timeout of each request; `None` for no timeout.
    pub(super) timeout: Option<Duration>,
}

/// The namespace and label selector that restrict a list request.
#[derive(Debug, Clone, Default)]
pub(crate) struct ListScope {
    /// The namespace to list; empty for all namespaces.
    pub(crate) namespace: String,
    /// A label selector in the syntax of `kubectl -l`; empty for all objects.
    pub(crate) selector: String,
}

/// The reason why an object or a list could not be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ReadError {
    /// There is no such object, or the API server serves no such kind.
    #[error("the API server knows nothing of it")]
    NotFound,
    /// RBAC forbids the request (403).
    #[error("forbidden; `plimsoll generate rbac` prints the RBAC rules")]
    Forbidden,
    /// The API server accepts neither the token nor the client certificate (401).
    #[error("the API server does not accept the credentials")]
    Unauthorized,
    /// The API server returned another error, such as for an invalid selector.
    #[error("the API server answered {code}: {message}")]
    Refused {
        /// The HTTP status code of the API server's response.
        code: u16,
        /// The API server's error message.
        message: String,
    },
    /// The request timed out after this duration.
    #[error("no answer within {0:?} (--request-timeout)")]
    Late(Duration),
    /// The API server sent no response, or a response that is not JSON.
    #[error("the API server could not be asked: {0}")]
    Unreachable(String),
}

/// One page of a list response. The items stay unparsed JSON, so that only the wanted ones are parsed.
#[derive(Deserialize)]
pub(super) struct ListResponsePage<'a> {
    #[serde(default)]
    pub(super) metadata: PageMetadata,
    #[serde(borrow)]
    pub(super) items: Option<Vec<&'a RawValue>>,
}

#[derive(Default, Deserialize)]
pub(super) struct PageMetadata {
    #[serde(default, rename = "continue")]
    pub(super) token: String,
}

impl ClusterReader {
    /// Creates a reader that uses `client`, with an optional timeout for each request.
    #[must_use]
    pub(crate) fn new(client: Client, timeout: Option<Duration>) -> Self {
        Self { client, timeout }
    }

    /// Gets one object of `kind` from the API server, by namespace and name.
    ///
    /// # Errors
    /// Fails if the object does not exist, or can't be read.
    pub(crate) async fn get(&self, kind: &Kind, namespace: &str, name: &str) -> Result<Value, ReadError> {
        let text = self.get_text(kind, namespace, name).await?;
        parse_json_without_managed_fields(&text).map_err(|error| ReadError::Unreachable(error.to_string()))
    }

    pub(super) async fn get_text(&self, kind: &Kind, namespace: &str, name: &str) -> Result<String, ReadError> {
        if !is_valid_object_name(name) {
            return Err(ReadError::NotFound);
        }
        let requests =
            create_request_builder_if_names_are_valid(kind, kind.api_version, namespace).ok_or(ReadError::NotFound)?;
        self.send_and_read_text(requests.get(name, &GetParams::default())).await
    }

    /// Lists the objects of a kind, and collects each `Some` that `keep` returns. `keep` gets each item's JSON text,
    /// which lacks `apiVersion` and `kind`.
    ///
    /// # Errors
    /// Fails if any page can't be read. A partial list is never returned.
    pub(crate) async fn list<T>(
        &self,
        kind: &Kind,
        scope: &ListScope,
        keep: impl FnMut(&str) -> Option<T>,
    ) -> Result<Vec<T>, ReadError> {
        self.list_with_field_selector(kind, scope, None, keep).await
    }

    /// Lists the objects of a kind that match `field_selector`, if given, and collects each `Some` that
    /// `filter_map_item_json` returns for an item's JSON text.
    pub(crate) async fn list_with_field_selector<T>(
        &self,
        kind: &Kind,
        scope: &ListScope,
        field_selector: Option<&str>,
        mut filter_map_item_json: impl FnMut(&str) -> Option<T>,
    ) -> Result<Vec<T>, ReadError> {
        let requests = create_request_builder_if_names_are_valid(kind, kind.api_version, &scope.namespace)
            .ok_or(ReadError::NotFound)?;
        let mut restarts = 0;
        let (mut kept, mut token, mut limit) = (Vec::new(), String::new(), FIRST_PAGE_ITEMS);
        loop {
            let mut params = build_params_for_one_list_page(&scope.selector, limit, &token);
            params.field_selector = field_selector.map(str::to_owned);
            let text = match self.send_and_read_text(requests.list(&params)).await {
                Ok(text) => text,
                Err(ReadError::Refused { code: 410, .. }) if restarts < MAX_RESTARTS => {
                    restarts += 1;
                    kept.clear();
                    token.clear();
                    continue;
                }
                Err(error) => return Err(error),
            };
            let page: ListResponsePage =
                serde_json::from_str(&text).map_err(|error| ReadError::Unreachable(error.to_string()))?;
            let items = page.items.unwrap_or_default();
            kept.extend(items.iter().filter_map(|item| filter_map_item_json(item.get())));
            if page.metadata.token.is_empty() {
                return Ok(kept);
            }
            token = page.metadata.token;
            limit = (PAGE_BYTES * items.len().max(1) / text.len().max(1)).clamp(PAGE_ITEM_BOUNDS.0, PAGE_ITEM_BOUNDS.1);
        }
    }

    /// Performs a look-up against the API server. A look-up of Pods by label is unsupported, and gives `Seen::Unknown`.
    pub(crate) async fn look(&self, lookup: &Lookup) -> Seen<Vec<Arc<Value>>> {
        let result = match (lookup, lookup.kind()) {
            (Lookup::Object(name), Some(kind)) => {
                self.get(kind, &name.namespace, &name.name).await.map(|object| vec![Arc::new(object)])
            }
            (Lookup::All(_, namespace), Some(kind)) => {
                let scope = ListScope { namespace: namespace.clone(), selector: String::new() };
                self.list(kind, &scope, |item| item_of_list(kind, item).map(Arc::new)).await
            }
            _ => return Seen::Unknown(lookup.needs()),
        };
        match result {
            Ok(objects) if objects.is_empty() => Seen::Absent,
            Ok(objects) => Seen::Found(objects),
            Err(ReadError::NotFound) => Seen::Absent,
            Err(error) => Seen::Unknown(format!("{}: {error}", lookup.needs())),
        }
    }

    /// Returns true if `kind` is a custom resource that API discovery shows to be not installed. Discovery needs no
    /// RBAC rule, whereas a list without such a rule is forbidden whether or not the kind exists.
    pub(crate) async fn is_custom_kind_missing_from_api_discovery(&self, kind: &Kind) -> bool {
        if !kind.is_defined_by_crd() {
            return false;
        }
        let request = hyper::Request::get(format!("/apis/{}", kind.api_version)).body(Vec::new());
        match self.send_and_read_text(request.map_err(kube::core::request::Error::BuildRequest)).await {
            Ok(text) => parse_json_without_managed_fields(&text).is_ok_and(|served| {
                array_at(&served, "/resources").iter().all(|resource| resource["name"] != kind.plural)
            }),
            Err(error) => error == ReadError::NotFound,
        }
    }

    pub(super) async fn send_and_read_text(&self, request: BuiltRequest) -> Result<String, ReadError> {
        let mut request = request.map_err(|error| ReadError::Unreachable(error.to_string()))?;
        request.headers_mut().insert(ACCEPT, HeaderValue::from_static("application/json"));
        let response = self.client.request_text(request);
        let response = match self.timeout {
            Some(timeout) => tokio::time::timeout(timeout, response).await.map_err(|_| ReadError::Late(timeout))?,
            None => response.await,
        };
        response.map_err(|error| match error {
            kube::Error::Api(status) => match status.code {
                404 => ReadError::NotFound,
                403 => ReadError::Forbidden,
                401 => ReadError::Unauthorized,
                code => ReadError::Refused { code, message: status.message.clone() },
            },
            error => ReadError::Unreachable(format_innermost_error_source(&error)),
        })
    }
}

/// Returns the message of the innermost source of `error`, because the outer errors only name a layer of the HTTP
/// client.
pub(super) fn format_innermost_error_source(error: &dyn std::error::Error) -> String {
    let mut root = error;
    while let Some(source) = root.source() {
        root = source;
    }
    root.to_string()
}

/// Returns true if a workload's JSON text may concern Redis. An Argo Rollout with a `workloadRef` always counts,
/// because its Pod template is in a Deployment.
pub(super) fn has_redis_keyword_or_workload_ref(item_json: &str) -> bool {
    has_redis_keyword(item_json.as_bytes()) || item_json.contains(r#""workloadRef""#)
}

/// Parses a list item and adds the `apiVersion` and `kind` that list items omit; `None` if the text is no JSON object.
#[must_use]
pub(crate) fn item_of_list(kind: &Kind, item_json: &str) -> Option<Value> {
    let mut object = parse_json_with_managers(item_json).ok()?;
    let fields = object.as_object_mut()?;
    fields.insert("apiVersion".to_owned(), kind.api_version.into());
    fields.insert("kind".to_owned(), kind.name.into());
    Some(object)
}

/// Parses only the namespace and name of a list item into a reference; `None` if the text has no valid `metadata`.
#[must_use]
pub(crate) fn name_of_item(kind: &Kind, item_json: &str) -> Option<ObjectRef> {
    #[derive(Deserialize)]
    struct Item {
        metadata: Metadata,
    }
    #[derive(Deserialize)]
    struct Metadata {
        name: String,
        #[serde(default)]
        namespace: String,
    }
    let Item { metadata } = serde_json::from_str(item_json).ok()?;
    Some(ObjectRef::new(kind.api_version, kind.name, &metadata.namespace, &metadata.name))
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use hyper::{Request, Response, StatusCode};
    use kube::client::Body;
    use serde_json::json;

    use super::*;

    /// Builds a reader on a mock API server, and the log of its requests. `respond` maps the path with query, and the
    /// request's number, to a status and a body.
    fn build_mock_reader(
        respond: impl Fn(&str, usize) -> (u16, Value) + Clone + Send + Sync + 'static,
    ) -> (ClusterReader, Arc<Mutex<Vec<String>>>) {
        let requests: Arc<Mutex<Vec<String>>> = Arc::default();
        let log = Arc::clone(&requests);
        let service = tower::service_fn(move |request: Request<Body>| {
            let path = request.uri().path_and_query().map_or("", |path| path.as_str()).to_owned();
            let mut log = log.lock().unwrap();
            let (code, body) = respond(&path, log.len());
            log.push(path);
            let response = Response::builder().status(StatusCode::from_u16(code).unwrap());
            std::future::ready(response.body(Body::from(body.to_string().into_bytes())))
        });
        (ClusterReader::new(kube::Client::new(service, "default"), None), requests)
    }

    /// Builds a list page of `count` ConfigMaps, each with `bytes` bytes of data.
    fn build_page(first: usize, count: usize, bytes: usize, token: &str) -> (u16, Value) {
        let item = |number| json!({"metadata": {"name": format!("a-{number}")}, "data": {"a": "x".repeat(bytes)}});
        let items: Vec<Value> = (first..first + count).map(item).collect();
        (200, json!({"metadata": {"continue": token}, "items": items}))
    }

    async fn list_config_map_names(reader: &ClusterReader) -> Result<Vec<String>, ReadError> {
        let kind = Kind::find("", "ConfigMap").unwrap();
        let keep = |item: &str| name_of_item(kind, item).map(|name| name.name);
        reader.list(kind, &ListScope::default(), keep).await
    }

    #[tokio::test]
    async fn large_objects_come_in_small_pages() {
        let (small, requests) =
            build_mock_reader(|_, request| build_page(request, 1, 10, if request < 1 { "more" } else { "" }));
        assert_eq!(list_config_map_names(&small).await.unwrap(), ["a-0", "a-1"]);
        assert_eq!(
            *requests.lock().unwrap(),
            ["/api/v1/configmaps?&limit=100", "/api/v1/configmaps?&limit=1000&continue=more"]
        );
        let (large, requests) =
            build_mock_reader(|_, request| build_page(request, 1, 1 << 20, if request < 1 { "more" } else { "" }));
        list_config_map_names(&large).await.unwrap();
        assert_eq!(requests.lock().unwrap()[1], "/api/v1/configmaps?&limit=20&continue=more");
    }

    /// A slow list can outlast its `continue` token, which the API server then rejects with 410 Gone.
    #[tokio::test]
    async fn restarts_a_list_whose_token_expired() {
        let gone = || (410, json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 410}));
        let (once, _) = build_mock_reader(move |path, request| match request {
            1 => gone(),
            _ if path.contains("continue") => build_page(1, 1, 0, ""),
            _ => build_page(0, 1, 0, "more"),
        });
        assert_eq!(list_config_map_names(&once).await.unwrap(), ["a-0", "a-1"], "none twice");
        let (always, _) =
            build_mock_reader(
                move |path, _| if path.contains("continue") { gone() } else { build_page(0, 1, 0, "more") },
            );
        assert!(matches!(list_config_map_names(&always).await, Err(ReadError::Refused { code: 410, .. })));
    }

    #[tokio::test(start_paused = true)]
    async fn times_out_if_no_response_arrives() {
        let service =
            tower::service_fn(|_: Request<Body>| std::future::pending::<Result<Response<Body>, hyper::Error>>());
        let timeout = Duration::from_secs(5);
        let reader = ClusterReader::new(kube::Client::new(service, "default"), Some(timeout));
        assert_eq!(list_config_map_names(&reader).await, Err(ReadError::Late(timeout)));
    }
}
