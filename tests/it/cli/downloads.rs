//! `--allow-download` with the real Helm, against a chart repository and an OCI registry on loopback.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Barrier, Mutex};
use std::thread;

use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::releases::FLUX;
use super::render::{CHART, TOO_HIGH};
use crate::support::control_plane::tool;
use crate::support::repository::{Repository, answer};

const VERSIONS: [&str; 3] = ["1.0.0", "1.1.0", "1.2.0"];
const SCHEMES: [&str; 2] = ["http", "oci"];
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

/// `user:hunter2`
const LOGIN: &str = "dXNlcjpodW50ZXIy";

/// A server for both protocols.
struct Site {
    host: String,
    files: BTreeMap<String, Vec<u8>>,
    login: &'static str,
    /// Holds back archives until so many are asked for at once.
    together: Barrier,
    archives_sent: Mutex<usize>,
}

impl Site {
    fn serve(login: &'static str, together: usize) -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let host = listener.local_addr().unwrap().to_string();
        let site = Arc::new(Self {
            host,
            files: publish(),
            login,
            together: Barrier::new(together),
            archives_sent: Mutex::new(0),
        });
        let served = Arc::clone(&site);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let site = Arc::clone(&served);
                thread::spawn(move || site.respond(stream));
            }
        });
        site
    }

    fn respond(&self, mut stream: TcpStream) {
        let head: String =
            BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
        let (status, body): (&str, &[u8]) = match self.files.get(head.split(' ').nth(1).unwrap_or_default()) {
            _ if !head.contains(self.login) => ("401 Unauthorized\r\nWWW-Authenticate: Basic realm=\"charts\"", &[]),
            Some(body) => ("200 OK", body),
            None => ("404 Not Found", &[]),
        };
        let (length, digest) = (body.len(), digest(body));
        let body = if head.starts_with("HEAD") { &[] } else { body };
        if body.starts_with(b"\x1f\x8b") {
            *self.archives_sent.lock().unwrap() += 1;
            self.together.wait();
        }
        let head = format!(
            "HTTP/1.1 {status}\r\nContent-Length: {length}\r\nContent-Type: {MANIFEST}\r\n\
             Docker-Content-Digest: {digest}\r\nConnection: close\r\n\r\n"
        );
        let _ = stream.write_all(&[head.as_bytes(), body].concat());
    }
}

/// Packages the test chart in all versions, and returns the files by their paths.
fn publish() -> BTreeMap<String, Vec<u8>> {
    let folder = Repository::new(&CHART);
    let mut files = BTreeMap::from([("/v2/".to_owned(), Vec::new())]);
    let mut entries = Vec::new();
    for version in VERSIONS {
        helm(&folder, &format!("package chart --version {version}"));
        let name = format!("redis-{version}.tgz");
        let archive = fs::read(folder.root().join(&name)).unwrap();
        let entry = json!({"apiVersion": "v2", "name": "redis", "version": version, "urls": [name]});
        let mut add_blob = |kind: &str, bytes: &[u8]| {
            files.insert(format!("/v2/redis/blobs/{}", digest(bytes)), bytes.to_vec());
            let media_type = format!("application/vnd.cncf.helm.{kind}");
            json!({"mediaType": media_type, "digest": digest(bytes), "size": bytes.len()})
        };
        let config = add_blob("config.v1+json", entry.to_string().as_bytes());
        let layer = add_blob("chart.content.v1.tar+gzip", &archive);
        let manifest = json!({"schemaVersion": 2, "config": config, "layers": [layer]}).to_string().into_bytes();
        files.insert(format!("/v2/redis/manifests/{}", digest(&manifest)), manifest.clone());
        files.insert(format!("/v2/redis/manifests/{version}"), manifest);
        files.insert(format!("/{name}"), archive);
        entries.push(entry);
    }
    files.insert("/v2/redis/tags/list".to_owned(), json!({"tags": VERSIONS}).to_string().into());
    files.insert(
        "/index.yaml".to_owned(),
        json!({"apiVersion": "v1", "entries": {"redis": entries}}).to_string().into(),
    );
    files
}

fn digest(bytes: &[u8]) -> String {
    let digits: Vec<String> = Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect();
    format!("sha256:{}", digits.concat())
}

fn helm(repository: &Repository, arguments: &str) {
    let answer = answer(repository.command(tool("helm").unwrap()).args(arguments.split(' ')));
    assert_eq!(answer.code, 0, "{}", answer.err);
}

fn write_release(repository: &Repository, namespace: &str, address: &str, version: &str) {
    let release = FLUX.replace("queue", namespace).replace("1.x", version);
    repository
        .write(&format!("{namespace}.yaml"), &release.replace("'ADDRESS'", &format!("'{address}', insecure: true")));
}

#[test]
fn charts_download_once_in_parallel_despite_a_missing_version() {
    for scheme in SCHEMES {
        let Some(repository) = Repository::with_tools("downloads::once", &[]) else { return };
        let site = Site::serve("", VERSIONS.len());
        let address = format!("{scheme}://{}", site.host);
        for (namespace, version) in [("a", "1.0.0"), ("b", "1.0.0"), ("c", "1.1.0"), ("d", "1.x"), ("e", "9.9.9")] {
            write_release(&repository, namespace, &address, version);
        }
        write_release(&repository, "f", &format!("{address}/"), "1.x");
        let answer = repository.check(". --allow-download -o json");
        assert_eq!(answer.json()["summary"]["workloads"], 5, "{}", answer.err);
        assert_eq!(answer.err.matches("plimsoll: downloading chart redis").count(), 4, "{}", answer.err);
        assert!(answer.code == 1 && answer.err.contains("correct its name or version"), "{}", answer.err);
        assert_eq!(repository.places("a.yaml d.yaml", TOO_HIGH).len(), 2);
        assert_eq!(*site.archives_sent.lock().unwrap(), VERSIONS.len());
    }
}

#[test]
fn a_private_chart_is_fetched_after_the_login_that_the_error_names() {
    let Some(repository) = Repository::with_tools("downloads::login", &[]) else { return };
    let site = Site::serve(LOGIN, 1);
    let logins = [format!("repo add NAME http://{}", site.host), format!("registry login {}", site.host)];
    for (scheme, login) in SCHEMES.into_iter().zip(logins) {
        write_release(&repository, "a", &format!("{scheme}://{}", site.host), "1.0.0");
        let refused = repository.check(". --allow-download");
        assert!(refused.code == 1 && refused.err.contains(&login), "{}", refused.err);
        let option = if scheme == "oci" { " --plain-http" } else { "" };
        helm(&repository, &format!("{login} --username user --password hunter2{option}"));
        let answer = repository.check(". --allow-download");
        assert!(answer.out.contains(TOO_HIGH) && !answer.err.contains("hunter2"), "{}", answer.err);
    }
}

#[test]
fn hanging_chart_server_times_out_and_gets_no_further_requests() {
    let Some(repository) = Repository::with_tools("downloads::hang", &[]) else { return };
    for scheme in SCHEMES {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        for minor in 0..6 {
            let address = format!("{scheme}://{}", listener.local_addr().unwrap());
            write_release(&repository, &format!("n{minor}"), &address, &format!("1.{minor}.0"));
        }
        let answer = repository.check(". --allow-download --download-timeout 1");
        assert_eq!((answer.code, answer.err.matches("raise --download-timeout").count()), (1, 6), "{}", answer.err);
        listener.set_nonblocking(true).unwrap();
        assert!(listener.incoming().map_while(Result::ok).count() <= 4);
    }
}

#[test]
fn helm_pull_printed_by_init_makes_the_chart_checkable() {
    let values = ("values.yaml", "architecture: standalone\nmaster: {count: 1}\n");
    let Some(repository) = Repository::with_tools("downloads::init", &[values]) else { return };
    let said = repository.plimsoll("init").out;
    let pull = said.lines().find_map(|line| line.trim().strip_prefix("helm pull oci://")).unwrap();
    let (_, chart) = pull.split_once("/bitnamicharts/").unwrap();
    helm(&repository, &format!("pull oci://{}/{chart} --plain-http", Site::serve("", 1).host));
    assert_eq!(repository.check(". -o json").json()["summary"]["workloads"], 1);
}
