//! Requests to the API server that start no process. A start of kubectl costs a hundred times as much as its request.
//!
//! They go through one `kubectl proxy` on a Unix socket, which also reaches into the network of a node.

use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use super::server::Server;

/// Longer than the API server's own limit for a request.
const TIMEOUT: Duration = Duration::from_secs(90);

#[derive(Debug)]
pub(crate) struct Api {
    socket: PathBuf,
    resources: Mutex<Vec<Resource>>,
    _proxy: Server,
    _folder: TempDir,
}

/// One entry of the API server's discovery.
#[derive(Debug)]
struct Resource {
    /// Each name that kubectl takes for it, in lower case.
    names: Vec<String>,
    /// Such as `/apis/apps/v1`.
    prefix: String,
    plural: String,
    is_namespaced: bool,
}

#[derive(Debug)]
pub(crate) struct Response {
    /// The status line and the headers, which hold the warnings.
    pub(crate) head: String,
    pub(crate) body: String,
}

impl Response {
    /// Returns the body, which is the error if the request failed.
    pub(crate) fn into_result(self) -> Result<String, String> {
        let is_success = self.head.split(' ').nth(1).is_some_and(|status| status.starts_with('2'));
        if is_success { Ok(self.body) } else { Err(self.body) }
    }
}

impl Api {
    /// Starts the proxy. Requests fail until it listens.
    pub(super) fn start(mut kubectl: Command, logs: &Path) -> Result<Self, String> {
        // The path of a socket has to be short.
        let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
        let socket = folder.path().join("api");
        kubectl.args(["proxy", "--unix-socket"]).arg(&socket);
        let proxy = Server::start("kubectl-proxy", &kubectl, logs)?;
        Ok(Self { socket, resources: Mutex::default(), _proxy: proxy, _folder: folder })
    }

    /// Sends YAML or JSON. The body of a PATCH is a merge patch.
    pub(crate) fn send(&self, method: &str, path: &str, body: &str) -> Result<Response, String> {
        let media = match method {
            "PATCH" => "merge-patch+json",
            "GET" => "json",
            _ => "yaml",
        };
        // By HTTP/1.0 no answer comes in chunks.
        let request = format!(
            "{method} {path} HTTP/1.0\r\nhost: localhost\r\nuser-agent: tests\r\ncontent-type: application/{media}\r\n\
             content-length: {}\r\n\r\n{body}",
            body.len()
        );
        let answer = self.exchange(&request).map_err(|error| format!("{method} {path}: {error}"))?;
        let (head, body) = answer.split_once("\r\n\r\n").ok_or_else(|| format!("{method} {path}: no answer"))?;
        Ok(Response { head: head.to_owned(), body: body.to_owned() })
    }

    fn exchange(&self, request: &str) -> std::io::Result<String> {
        let mut stream = UnixStream::connect(&self.socket)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(request.as_bytes())?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        Ok(answer)
    }

    pub(crate) fn read_text(&self, path: &str) -> Result<String, String> {
        self.send("GET", path, "")?.into_result()
    }

    pub(super) fn read_json(&self, path: &str) -> Result<Value, String> {
        serde_json::from_str(&self.read_text(path)?).map_err(|error| format!("{path}: {error}"))
    }

    pub(super) fn get(&self, kind: &str, namespace: &str, name: &str) -> Result<Value, String> {
        self.read_json(&format!("{}/{name}", self.path_of(kind, namespace)?)).map(without_managed_fields)
    }

    pub(super) fn list(&self, kind: &str, namespace: &str) -> Result<Vec<Value>, String> {
        let list = self.read_json(&self.path_of(kind, namespace)?)?;
        let mut objects = Vec::new();
        for item in items(&list["items"]) {
            let mut object = without_managed_fields(item.clone());
            object["apiVersion"] = list["apiVersion"].clone();
            object["kind"] = text(&list["kind"]).trim_end_matches("List").into();
            objects.push(object);
        }
        Ok(objects)
    }

    /// Returns the path of a kind's objects. A kind without namespaces ignores `namespace`.
    pub(super) fn path_of(&self, kind: &str, namespace: &str) -> Result<String, String> {
        let kind = kind.to_lowercase();
        let is_named = |resource: &Resource| resource.names.contains(&kind);
        let mut resources = self.resources.lock().unwrap_or_else(PoisonError::into_inner);
        if !resources.iter().any(is_named) {
            *resources = self.discover()?;
        }
        match resources.iter().find(|resource| is_named(resource)) {
            Some(Resource { prefix, plural, is_namespaced: true, .. }) => {
                Ok(format!("{prefix}/namespaces/{namespace}/{plural}"))
            }
            Some(Resource { prefix, plural, .. }) => Ok(format!("{prefix}/{plural}")),
            None => Err(format!("the API server has no resource {kind}")),
        }
    }

    fn discover(&self) -> Result<Vec<Resource>, String> {
        let mut resources = self.discover_group("", "/api/v1")?;
        for group in items(&self.read_json("/apis")?["groups"]) {
            for version in items(&group["versions"]) {
                let prefix = format!("/apis/{}", text(&version["groupVersion"]));
                // Another test may just have deleted this group's definitions.
                resources.extend(self.discover_group(text(&group["name"]), &prefix).unwrap_or_default());
            }
        }
        Ok(resources)
    }

    fn discover_group(&self, group: &str, prefix: &str) -> Result<Vec<Resource>, String> {
        let mut resources = Vec::new();
        for entry in items(&self.read_json(prefix)?["resources"]) {
            let plural = text(&entry["name"]).to_owned();
            if plural.contains('/') {
                continue;
            }
            let singular = text(&entry["kind"]).to_lowercase();
            let mut names = vec![format!("{plural}.{group}"), format!("{singular}.{group}"), plural.clone(), singular];
            names.extend(items(&entry["shortNames"]).iter().map(|name| text(name).to_owned()));
            let is_namespaced = entry["namespaced"] == true;
            resources.push(Resource { names, prefix: prefix.to_owned(), plural, is_namespaced });
        }
        Ok(resources)
    }
}

/// Returns an object as kubectl prints it, which also sorts the keys.
fn without_managed_fields(mut object: Value) -> Value {
    if let Some(metadata) = object["metadata"].as_object_mut() {
        metadata.remove("managedFields");
    }
    object.sort_all_objects();
    object
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
