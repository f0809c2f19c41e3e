//! The requests that a real API server sends to each webhook, compared with the released chart's registration.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::other_hook::listen;
use crate::support::chart::{CHART, RELEASED_CHART, helms};
use crate::support::command::root;
use crate::support::control_plane::{ControlPlane, Identity, PATIENCE, Place, run, wait_until};
use crate::support::left_out::left_out;
use crate::support::operators::{install_definitions, resources_to_fix};
use crate::support::releases::documents;
use crate::support::webhook;

/// By webhook, the requests that it got.
type Requests = BTreeMap<String, BTreeSet<String>>;

/// A webhook that admits everything, and records the requests under `REGISTRATION/NAMESPACE`.
struct Recorder {
    identity: Identity,
    address: SocketAddr,
    requests: Arc<Mutex<BTreeMap<String, Requests>>>,
    _runtime: Runtime,
}

impl Recorder {
    fn start() -> Self {
        let identity = Identity::for_loopback();
        let runtime = Runtime::new().unwrap();
        let requests: Arc<Mutex<BTreeMap<String, Requests>>> = Arc::default();
        let shared = Arc::clone(&requests);
        let address = runtime.block_on(listen(&identity, move |path, request| {
            let (registration, webhook) = path[1..].split_once('/').unwrap();
            // Controllers send theirs at any time.
            if request["userInfo"]["username"] == "admin" {
                let key = format!("{registration}/{}", request["namespace"].as_str().unwrap());
                let line = ["operation", "kind", "name", "dryRun"].map(|field| request[field].to_string()).join(" ");
                shared.lock().unwrap().entry(key).or_default().entry(webhook.to_owned()).or_default().insert(line);
            }
            json!({"allowed": true})
        }));
        Self { identity, address, requests, _runtime: runtime }
    }

    /// Registers the webhooks of a rendered chart, and returns their failure policies.
    fn register(&self, cluster: &ControlPlane, registration: &str, manifests: &str) -> BTreeMap<String, Value> {
        let mut failure_policies = BTreeMap::new();
        for mut configuration in documents(manifests) {
            configuration["metadata"] = json!({"name": registration});
            for webhook in configuration["webhooks"].as_array_mut().unwrap() {
                let name = webhook["name"].as_str().unwrap().trim_end_matches(".plimsoll.dev").to_owned();
                let url = format!("https://{}/{registration}/{name}", self.address);
                webhook["clientConfig"] = json!({"url": url, "caBundle": STANDARD.encode(&self.identity.authority)});
                webhook["timeoutSeconds"] = json!(30);
                failure_policies.insert(name, webhook["failurePolicy"].clone());
            }
            cluster.kubectl(&["create", "-f", "-"], &configuration.to_string()).done();
        }
        wait_until("the API server to ask both hooks", PATIENCE, || {
            cluster.kubectl(&["create", "configmap", "redis", "--dry-run=server"], "").done();
            let heard = self.requests(&format!("{registration}/default"));
            if heard.len() == 2 { Ok(()) } else { Err(format!("{heard:?}")) }
        });
        failure_policies
    }

    fn requests(&self, key: &str) -> Requests {
        self.requests.lock().unwrap().get(key).cloned().unwrap_or_default()
    }
}

/// Lists the fixtures, each under a name of its own and without a namespace.
fn fixtures() -> String {
    let mut objects = resources_to_fix();
    for folder in ["releases", "well-run"] {
        for entry in fs::read_dir(root().join("tests/fixtures").join(folder)).unwrap() {
            let file = entry.unwrap().path();
            if file.extension().is_some_and(|extension| extension == "yaml") {
                objects.extend(documents(&fs::read_to_string(file).unwrap()));
            }
        }
    }
    let kinds = ["StatefulSet", "Deployment", "DaemonSet", "Pod", "Service", "ConfigMap", "Redis", "RedisFailover"];
    objects.retain(|object| kinds.iter().any(|kind| object["kind"] == *kind));
    for (index, object) in objects.iter_mut().enumerate() {
        let name = format!("{}-{index}", object["metadata"]["name"].as_str().unwrap());
        object["metadata"] = json!({"name": name, "labels": object["metadata"]["labels"]});
    }
    objects.extend(documents(include_str!("../../fixtures/installation/other-kinds.yaml")));
    json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string()
}

fn send_requests(cluster: &ControlPlane, namespace: &str, objects: &str) {
    let kubectl = |words: &[&str]| cluster.kubectl(&[words, &["-n", namespace]].concat(), objects).done();
    kubectl(&["create", "--validate=false", "--dry-run=server", "--field-manager=argocd-controller", "-f", "-"]);
    kubectl(&["create", "--validate=false", "-f", "-"]);
    kubectl(&["label", "-f", "-", "team=shop", "--overwrite"]);
    kubectl(&["scale", "deployment/web", "--replicas=2"]);
    kubectl(&["patch", "pod/resized", "--subresource=resize", "--patch={}"]);
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn webhooks_match_the_same_requests_as_in_the_released_chart() {
    const TEST: &str = "webhooks_match_the_same_requests_as_in_the_released_chart";
    let Some(helm) = helms(TEST).pop() else { return };
    let cluster = match ControlPlane::start("registration", &Place::here()) {
        Ok(cluster) => cluster,
        Err(why) => return left_out(TEST, &format!("no control plane ({why})")),
    };
    if cluster.is_older_than(33, TEST) {
        return;
    }
    cluster.apply("default", include_str!("../../fixtures/workload-definitions.yaml"));
    install_definitions(&cluster);
    webhook::install(&cluster);
    let namespaces = ["pilot", "other"].map(|name| cluster.namespace(name));
    cluster.kubectl(&["label", "namespace", "pilot", "wave=1"], "").done();

    let recorder = Recorder::start();
    let register = |registration: &str, chart: &str, values: &str| {
        let mut template = cluster.command(helm, &["template", chart, "-n", "guard", "--kube-version=1.30.0"]);
        template.args(["--show-only=templates/webhook/configurations.yaml", "--set", values]);
        recorder.register(&cluster, registration, &run(&mut template, "").done())
    };
    let mut released_policies = register("released", RELEASED_CHART, "mode=enforce");
    // The released chart lacks this webhook, which must fail open and get the same resizes as the validating one.
    released_policies.insert("resize.mutate".to_owned(), "Ignore".into());
    let mut current_policies = register("current", CHART, "mode=enforce");
    assert_eq!(current_policies.remove("workloads.retry-unenforced").unwrap(), "Ignore", "it is idle under enforce");
    assert_eq!(current_policies, released_policies);
    let labelled_policies = register("labelled", CHART, "enforceLabel=wave=1");
    let objects = fixtures();
    for namespace in &namespaces {
        send_requests(&cluster, namespace, &objects);
    }

    let mut expected = recorder.requests("released/pilot");
    expected.insert("resize.mutate".to_owned(), expected["resize.validate"].clone());
    assert_eq!(
        expected.keys().collect::<Vec<_>>(),
        released_policies.keys().collect::<Vec<_>>(),
        "each webhook is asked"
    );
    assert_eq!(recorder.requests("current/pilot"), expected);
    assert_eq!(recorder.requests("labelled/pilot"), expected);
    for (name, policy) in &released_policies {
        assert_eq!(labelled_policies[name], *policy, "{name}");
    }
    expected.remove("workloads.retry");
    for (name, requests) in recorder.requests("labelled/other") {
        assert_eq!(labelled_policies[&name], "Ignore", "{name}");
        assert_eq!(Some(requests), expected.remove(name.trim_end_matches("-unenforced")), "{name}");
    }
    assert_eq!(expected, Requests::new());
}
