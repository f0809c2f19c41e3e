//! Whole objects of a cluster, one or page by page: of a list only what the caller keeps stays in memory.

use std::sync::Arc;
use std::time::Duration;

use hyper::header::{ACCEPT, HeaderValue};
use kube::Client;
use kube::api::GetParams;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use super::paths::{BuiltRequest, collection, is_name, page_params};
use crate::kubernetes::{Kind, Lookup, ObjectRef, Seen, list, may_concern_redis, parse_object};

/// What a page should hold, in bytes: small objects come in large pages, large ones in small pages.
const PAGE_BYTES: usize = 1 << 20;
/// Objects of the first page, before anybody knows how large they are, and the least and most of the others.
const FIRST_PAGE: usize = 100;
const PAGES: (usize, usize) = (20, 1000);
/// How often a list is begun anew that took longer than the API server remembers its start (410 Gone).
const MAX_RESTARTS: usize = 3;

/// Reads a cluster with the rights of its client, and writes nothing.
#[derive(Clone)]
pub struct ClusterReader {
    pub(super) client: Client,
    /// How long one answer may take; nothing for any time.
    pub(super) timeout: Option<Duration>,
}

/// Which objects of a kind are listed.
#[derive(Debug, Clone, Default)]
pub struct ListScope {
    /// Empty for those of all namespaces.
    pub namespace: String,
    /// As kubectl takes it by `-l`; empty for all.
    pub selector: String,
}

/// Why something could not be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// There is no such object, or the API server serves no such kind.
    #[error("the API server knows nothing of it")]
    NotFound,
    /// The right is missing.
    #[error("forbidden; `plimsoll generate rbac` prints the RBAC rules")]
    Forbidden,
    /// The API server knows neither token nor certificate.
    #[error("the API server does not accept the credentials")]
    Unauthorized,
    /// It answered something else, such as that the selector is none.
    #[error("the API server answered {code}: {message}")]
    Refused {
        /// The status code.
        code: u16,
        /// What it said.
        message: String,
    },
    /// No answer came in time.
    #[error("no answer within {0:?} (--request-timeout)")]
    Late(Duration),
    /// There was no answer, or none in JSON.
    #[error("the API server could not be asked: {0}")]
    Unreachable(String),
}

/// One page of a list, whose items are read only by who keeps them.
#[derive(Deserialize)]
pub(super) struct Page<'a> {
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
    /// Reads with this client's rights; each answer may take so long.
    #[must_use]
    pub fn new(client: Client, timeout: Option<Duration>) -> Self {
        Self { client, timeout }
    }

    /// One object, whole.
    ///
    /// # Errors
    /// When it is not there, or can't be read.
    pub async fn get(&self, kind: &Kind, namespace: &str, name: &str) -> Result<Value, ReadError> {
        let requests =
            collection(kind, kind.api_version, namespace).filter(|_| is_name(name)).ok_or(ReadError::NotFound)?;
        let text = self.read(requests.get(name, &GetParams::default())).await?;
        parse_object(&text).map_err(|error| ReadError::Unreachable(error.to_string()))
    }

    /// What `keep` makes of the objects of a kind. It gets the JSON of each, which names neither version nor kind.
    ///
    /// # Errors
    /// When one of the pages can't be read: part of a list is none.
    pub async fn list<T>(
        &self,
        kind: &Kind,
        scope: &ListScope,
        keep: impl FnMut(&str) -> Option<T>,
    ) -> Result<Vec<T>, ReadError> {
        self.list_by_fields(kind, scope, None, keep).await
    }

    /// Lists like [`Self::list`], with a field selector.
    pub(crate) async fn list_by_fields<T>(
        &self,
        kind: &Kind,
        scope: &ListScope,
        fields: Option<&str>,
        mut keep: impl FnMut(&str) -> Option<T>,
    ) -> Result<Vec<T>, ReadError> {
        let requests = collection(kind, kind.api_version, &scope.namespace).ok_or(ReadError::NotFound)?;
        let mut restarts = 0;
        let (mut kept, mut token, mut limit) = (Vec::new(), String::new(), FIRST_PAGE);
        loop {
            let mut params = page_params(&scope.selector, limit, &token);
            params.field_selector = fields.map(str::to_owned);
            let text = match self.read(requests.list(&params)).await {
                Ok(text) => text,
                Err(ReadError::Refused { code: 410, .. }) if restarts < MAX_RESTARTS => {
                    restarts += 1;
                    kept.clear();
                    token.clear();
                    continue;
                }
                Err(error) => return Err(error),
            };
            let page: Page = serde_json::from_str(&text).map_err(|error| ReadError::Unreachable(error.to_string()))?;
            let items = page.items.unwrap_or_default();
            kept.extend(items.iter().filter_map(|item| keep(item.get())));
            if page.metadata.token.is_empty() {
                return Ok(kept);
            }
            token = page.metadata.token;
            limit = (PAGE_BYTES * items.len().max(1) / text.len().max(1)).clamp(PAGES.0, PAGES.1);
        }
    }

    /// What a look-up sees. Pods by their labels are not looked for.
    pub async fn look(&self, lookup: &Lookup) -> Seen<Vec<Arc<Value>>> {
        let found = match (lookup, lookup.kind()) {
            (Lookup::Object(name), Some(kind)) => {
                self.get(kind, &name.namespace, &name.name).await.map(|object| vec![Arc::new(object)])
            }
            (Lookup::All(_, namespace), Some(kind)) => {
                let scope = ListScope { namespace: namespace.clone(), selector: String::new() };
                self.list(kind, &scope, |item| item_of_list(kind, item).map(Arc::new)).await
            }
            _ => return Seen::Unknown(lookup.needs()),
        };
        match found {
            Ok(objects) if objects.is_empty() => Seen::Absent,
            Ok(objects) => Seen::Found(objects),
            Err(ReadError::NotFound) => Seen::Absent,
            Err(error) => Seen::Unknown(format!("{}: {error}", lookup.needs())),
        }
    }

    /// Returns true if discovery, which takes no rights, says that the API server does not serve an optional kind. A list
    /// without the right is forbidden either way.
    pub(crate) async fn lacks(&self, kind: &Kind) -> bool {
        if !kind.is_optional() {
            return false;
        }
        let request = hyper::Request::get(format!("/apis/{}", kind.api_version)).body(Vec::new());
        match self.read(request.map_err(kube::core::request::Error::BuildRequest)).await {
            Ok(text) => parse_object(&text)
                .is_ok_and(|served| list(&served, "/resources").iter().all(|resource| resource["name"] != kind.plural)),
            Err(error) => error == ReadError::NotFound,
        }
    }

    pub(super) async fn read(&self, request: BuiltRequest) -> Result<String, ReadError> {
        let mut request = request.map_err(|error| ReadError::Unreachable(error.to_string()))?;
        request.headers_mut().insert(ACCEPT, HeaderValue::from_static("application/json"));
        let answer = self.client.request_text(request);
        let answer = match self.timeout {
            Some(timeout) => tokio::time::timeout(timeout, answer).await.map_err(|_| ReadError::Late(timeout))?,
            None => answer.await,
        };
        answer.map_err(|error| match error {
            kube::Error::Api(status) => match status.code {
                404 => ReadError::NotFound,
                403 => ReadError::Forbidden,
                401 => ReadError::Unauthorized,
                code => ReadError::Refused { code, message: status.message.clone() },
            },
            error => ReadError::Unreachable(innermost(&error)),
        })
    }
}

/// What an error says at its root: the layers above only name themselves.
pub(super) fn innermost(error: &dyn std::error::Error) -> String {
    let mut root = error;
    while let Some(source) = root.source() {
        root = source;
    }
    root.to_string()
}

/// Returns true if the text of a workload may concern Redis. A Rollout that takes its template from a Deployment need not say so.
pub(super) fn may_run_redis(item: &str) -> bool {
    may_concern_redis(item.as_bytes()) || item.contains(r#""workloadRef""#)
}

/// An object of a list, with the version and kind that its list names for all; nothing where the text is none.
#[must_use]
pub fn item_of_list(kind: &Kind, item: &str) -> Option<Value> {
    let mut object = parse_object(item).ok()?;
    let fields = object.as_object_mut()?;
    fields.insert("apiVersion".to_owned(), kind.api_version.into());
    fields.insert("kind".to_owned(), kind.name.into());
    Some(object)
}

/// The name of an object of a list, as its kind has it; nothing where the text is none.
#[must_use]
pub fn name_of_item(kind: &Kind, item: &str) -> Option<ObjectRef> {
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
    let Item { metadata } = serde_json::from_str(item).ok()?;
    Some(ObjectRef::new(kind.api_version, kind.name, &metadata.namespace, &metadata.name))
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use hyper::{Request, Response, StatusCode};
    use kube::client::Body;
    use serde_json::json;

    use super::*;

    /// A reader whose API server is a function from path and query to status and body; and what it was asked.
    fn reader(
        answer: impl Fn(&str, usize) -> (u16, Value) + Clone + Send + Sync + 'static,
    ) -> (ClusterReader, Arc<Mutex<Vec<String>>>) {
        let asked: Arc<Mutex<Vec<String>>> = Arc::default();
        let log = Arc::clone(&asked);
        let service = tower::service_fn(move |request: Request<Body>| {
            let path = request.uri().path_and_query().map_or("", |path| path.as_str()).to_owned();
            let mut log = log.lock().unwrap();
            let (code, body) = answer(&path, log.len());
            log.push(path);
            let response = Response::builder().status(StatusCode::from_u16(code).unwrap());
            std::future::ready(response.body(Body::from(body.to_string().into_bytes())))
        });
        (ClusterReader::new(kube::Client::new(service, "default"), None), asked)
    }

    /// A page of so many ConfigMaps, each with a text of so many bytes.
    fn page(first: usize, count: usize, bytes: usize, token: &str) -> (u16, Value) {
        let item = |number| json!({"metadata": {"name": format!("a-{number}")}, "data": {"a": "x".repeat(bytes)}});
        let items: Vec<Value> = (first..first + count).map(item).collect();
        (200, json!({"metadata": {"continue": token}, "items": items}))
    }

    async fn names(reader: &ClusterReader) -> Result<Vec<String>, ReadError> {
        let kind = Kind::find("", "ConfigMap").unwrap();
        let keep = |item: &str| name_of_item(kind, item).map(|name| name.name);
        reader.list(kind, &ListScope::default(), keep).await
    }

    #[tokio::test]
    async fn large_objects_come_in_small_pages() {
        let (small, asked) = reader(|_, request| page(request, 1, 10, if request < 1 { "more" } else { "" }));
        assert_eq!(names(&small).await.unwrap(), ["a-0", "a-1"]);
        assert_eq!(
            *asked.lock().unwrap(),
            ["/api/v1/configmaps?&limit=100", "/api/v1/configmaps?&limit=1000&continue=more"]
        );
        let (large, asked) = reader(|_, request| page(request, 1, 1 << 20, if request < 1 { "more" } else { "" }));
        names(&large).await.unwrap();
        assert_eq!(asked.lock().unwrap()[1], "/api/v1/configmaps?&limit=20&continue=more");
    }

    /// A list may take longer than the API server remembers how it began.
    #[tokio::test]
    async fn a_list_that_expired_begins_anew() {
        let gone = || (410, json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 410}));
        let (once, _) = reader(move |path, request| match request {
            1 => gone(),
            _ if path.contains("continue") => page(1, 1, 0, ""),
            _ => page(0, 1, 0, "more"),
        });
        assert_eq!(names(&once).await.unwrap(), ["a-0", "a-1"], "none twice");
        let (always, _) = reader(move |path, _| if path.contains("continue") { gone() } else { page(0, 1, 0, "more") });
        assert!(matches!(names(&always).await, Err(ReadError::Refused { code: 410, .. })));
    }

    #[tokio::test(start_paused = true)]
    async fn an_answer_that_does_not_come_is_not_waited_for() {
        let service =
            tower::service_fn(|_: Request<Body>| std::future::pending::<Result<Response<Body>, hyper::Error>>());
        let timeout = Duration::from_secs(5);
        let reader = ClusterReader::new(kube::Client::new(service, "default"), Some(timeout));
        assert_eq!(names(&reader).await, Err(ReadError::Late(timeout)));
    }
}
