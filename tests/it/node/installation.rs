//! The chart on a real node, from the image and behind its Service: installed, upgraded, disturbed and removed.

use std::io::Write as _;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::sync::{OnceLock, PoisonError, RwLockWriteGuard};
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::{BUSY, Node, PATIENCE, start_once};
use crate::support::chart::{
    CHART, ChartRelease, GUESSED_PATHS, SYSTEM, await_nothing_installed, await_token, ca_bundles, delete_definitions,
    helms, install_before_the_chart, paths,
};
use crate::support::control_plane::{ControlPlane, Server, run, wait_until};
use crate::support::statefulset::statefulset;

pub(super) const REDIS: &str = include_str!("../../fixtures/node/bitnami-shaped.yaml");
pub(super) const REDIS_POD: &str = "ledger-master-0";
/// 0.75 of its limit of 256Mi.
pub(super) const MAXMEMORY: &str = "201326592";
/// 116mb, which leaves room for a fork under the profile `bounded`.
pub(super) const BOUNDED_MAXMEMORY: &str = "121634816";
const WEBHOOK_PODS: &str = "app.kubernetes.io/name=plimsoll";
/// The least number of creates around each disturbance.
const CREATES: usize = 300;

/// A node for one of these tests at a time: an installation covers the whole cluster, and its timeouts are the shipped 3 s.
pub(super) fn exclusive(test: &str) -> Option<(&'static Node, RwLockWriteGuard<'static, ()>)> {
    static NODE: OnceLock<Result<Node, String>> = OnceLock::new();
    let alone = BUSY.write().unwrap_or_else(PoisonError::into_inner);
    Some((start_once(&NODE, "installation", test)?, alone))
}

/// Waits until all replicas of the webhook are current and ready and no old one is left, and returns them.
#[track_caller]
pub(super) fn await_replicas(release: &ChartRelease) -> Vec<Value> {
    let list = |kind: &str| {
        let args = ["get", kind, "-n", release.namespace, "-l", WEBHOOK_PODS, "-o", "json"];
        let list: Value = serde_json::from_str(&release.cluster.kubectl(&args, "").done()).unwrap();
        list["items"].as_array().unwrap().clone()
    };
    wait_until("the webhook's replicas", PATIENCE, || {
        let (deployment, pods) = (list("deployments").remove(0), list("pods"));
        let (status, replicas) = (&deployment["status"], &deployment["spec"]["replicas"]);
        let is_current = status["observedGeneration"] == deployment["metadata"]["generation"];
        let is_ready = pods.iter().all(|pod| pod["status"]["containerStatuses"][0]["ready"] == true);
        if is_current && is_ready && status["updatedReplicas"] == *replicas && *replicas == pods.len() {
            return Ok(pods);
        }
        let logs = release.cluster.kubectl(&["logs", "-n", release.namespace, "-l", WEBHOOK_PODS], "");
        Err(format!("{status}\n{}{}", logs.stdout, logs.stderr))
    })
}

/// Runs `helm test` once the rollout is over, and checks the proof that it prints.
#[track_caller]
pub(super) fn assert_helm_test_proves(release: &ChartRelease, proof: &str) {
    await_replicas(release);
    let ran = release.run("test", if release.helm == "helm4" { &["--logs"] } else { &[] });
    assert!(ran.ok && format!("{}{}", ran.stdout, ran.stderr).contains(proof), "{}{}", ran.stdout, ran.stderr);
}

/// A Redis that runs with the maxmemory that Plimsoll gave it.
pub(super) struct Redis<'a> {
    node: &'a Node,
    namespace: String,
    uid: Value,
    maxmemory: &'static str,
}

impl<'a> Redis<'a> {
    #[track_caller]
    pub(super) fn start(node: &'a Node, namespace: &str, maxmemory: &'static str) -> Self {
        let namespace = node.cluster.namespace(namespace);
        node.cluster.apply(&namespace, REDIS);
        let uid = node.await_pod_ready(&namespace, REDIS_POD)["metadata"]["uid"].clone();
        assert_eq!(node.config_get(&namespace, REDIS_POD, "maxmemory"), maxmemory);
        Self { node, namespace, uid, maxmemory }
    }

    /// Applies the same manifest, as a GitOps sync does.
    #[track_caller]
    pub(super) fn sync(&self) {
        self.node.cluster.apply(&self.namespace, REDIS);
    }

    #[track_caller]
    pub(super) fn assert_undisturbed(&self) {
        let cluster = &self.node.cluster;
        assert_eq!(cluster.get("statefulset", &self.namespace, "ledger-master")["metadata"]["generation"], 1);
        let pod = cluster.get("pod", &self.namespace, REDIS_POD);
        assert_eq!(pod["metadata"]["uid"], self.uid);
        assert_eq!(pod["status"]["containerStatuses"][0]["restartCount"], 0);
        assert_eq!(self.node.config_get(&self.namespace, REDIS_POD, "maxmemory"), self.maxmemory);
    }
}

/// The creates that did not end as a patched set.
#[derive(Debug, Default)]
pub(super) struct Losses {
    attempts: usize,
    retries: usize,
    pub(super) refused: Vec<String>,
    pub(super) unpatched: usize,
}

/// `kubectl proxy` on a Unix socket, which reaches into the node's network. A kubectl for each create would be too slow to meet
/// a short gap.
struct Proxy {
    socket: PathBuf,
    _server: Server,
    _folder: TempDir,
}

impl Proxy {
    fn start(cluster: &ControlPlane) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("api");
        let command = cluster.command("kubectl", &["proxy", "--unix-socket", socket.to_str().unwrap()]);
        let server = Server::start("kubectl-proxy", &command, folder.path()).unwrap();
        wait_until("kubectl proxy", PATIENCE, || UnixStream::connect(&socket).map_err(|error| error.to_string()));
        Self { socket, _server: server, _folder: folder }
    }

    /// Repeats a request as client-go does, which kubectl, Helm, Argo CD and Flux use.
    fn post_with_retries(&self, path: &str, object: &Value, retries: &mut usize) -> String {
        let mut answer = self.post(path, object);
        for _ in 0..10 {
            if !answer.starts_with("HTTP/1.0 429") || !answer.contains("Retry-After: 1\r") {
                break;
            }
            *retries += 1;
            std::thread::park_timeout(Duration::from_secs(1));
            answer = self.post(path, object);
        }
        answer
    }

    /// Returns the whole answer, with its head.
    fn post(&self, path: &str, object: &Value) -> String {
        let body = object.to_string();
        let head = format!("host: localhost\r\ncontent-type: application/json\r\ncontent-length: {}", body.len());
        let mut stream = UnixStream::connect(&self.socket).unwrap();
        write!(stream, "POST {path} HTTP/1.0\r\n{head}\r\n\r\n{body}").unwrap();
        std::io::read_to_string(stream).unwrap()
    }
}

/// Creates sets with a limit of 128Mi one after the other, until `disturb` has returned. Each should get `maxmemory`.
pub(super) fn create_during(
    cluster: &ControlPlane,
    namespace: &str,
    maxmemory: &str,
    disturb: impl FnOnce() + Send,
) -> Losses {
    let path = format!("/apis/apps/v1/namespaces/{}/statefulsets", cluster.namespace(namespace));
    let proxy = Proxy::start(cluster);
    let mut losses = Losses::default();
    std::thread::scope(|scope| {
        let disturbing = scope.spawn(disturb);
        while !disturbing.is_finished() || losses.attempts < CREATES {
            losses.attempts += 1;
            let set = statefulset(&format!("set-{}", losses.attempts)).label("app", "redis").replicas(0).limit("128Mi");
            let answer = proxy.post_with_retries(&path, &set.build(), &mut losses.retries);
            if !answer.starts_with("HTTP/1.0 201") {
                losses.refused.push(answer);
            } else if !answer.contains(&format!(r#""--maxmemory","{maxmemory}""#)) {
                losses.unpatched += 1;
            }
            // Leaves processor time to the Pods that start meanwhile.
            std::thread::park_timeout(Duration::from_millis(50));
        }
    });
    cluster.kubectl(&["delete", "--raw", &path], "").done();
    losses
}

/// Forces a new CA and certificate, and waits until every replica serves it.
fn renew(release: &ChartRelease) {
    let cluster = release.cluster;
    let expiry = |pod: &Value| {
        let path = format!(
            "/api/v1/namespaces/{SYSTEM}/pods/{}:8080/proxy/metrics",
            pod["metadata"]["name"].as_str().unwrap()
        );
        let metrics = cluster.kubectl(&["get", "--raw", &path], "").done();
        metrics
            .lines()
            .find(|line| line.starts_with("plimsoll_certificate_expiry_timestamp_seconds"))
            .unwrap()
            .to_owned()
    };
    let pods = await_replicas(release);
    let (old_expiry, old_bundles) = (expiry(&pods[0]), ca_bundles(cluster, "plimsoll"));
    cluster.kubectl(&["annotate", "secret", "plimsoll-tls", "-n", SYSTEM, "plimsoll.dev/renew=now"], "").done();
    wait_until("every replica to serve a new certificate", PATIENCE, || {
        if pods.iter().all(|pod| expiry(pod) != old_expiry) { Ok(()) } else { Err(old_expiry.clone()) }
    });
    assert!(ca_bundles(cluster, "plimsoll") != old_bundles, "the CA is the old one");
    if paths(cluster, "plimsoll") != ["/mutate", "/validate"] {
        await_token(cluster, SYSTEM, "plimsoll");
    }
}

/// Deletes the Pod that holds the Lease, and waits until another holds it.
fn replace_leader(release: &ChartRelease) {
    let holder = || release.cluster.get("lease", SYSTEM, "plimsoll-tls")["spec"]["holderIdentity"].to_string();
    let (pods, before) = (await_replicas(release), holder());
    let mut names = pods.iter().filter_map(|pod| pod["metadata"]["name"].as_str());
    let leader = names.find(|name| before.contains(name)).unwrap();
    release.cluster.kubectl(&["delete", "pod", leader, "-n", SYSTEM], "").done();
    wait_until("another leader", PATIENCE, || {
        let now = holder();
        if now != before && now.contains("plimsoll") { Ok(()) } else { Err(now) }
    });
    await_replicas(release);
}

/// Sends a review from another Pod to each replica. Only the path with the token may get an answer.
#[track_caller]
pub(super) fn assert_other_pods_get_404(node: &Node, release: &ChartRelease) {
    const SCRIPT: &str = r#"
import http.client, json, ssl, sys
request = {"uid": "1", "operation": "CREATE", "namespace": "default", "userInfo": {"username": "a"},
           "kind": {"group": "", "version": "v1", "kind": "ConfigMap"},
           "resource": {"group": "", "version": "v1", "resource": "configmaps"},
           "object": {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "redis"}}}
review = json.dumps({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request})
for path in sys.argv[2:]:
    connection = http.client.HTTPSConnection(sys.argv[1], 9443, context=ssl._create_unverified_context())
    connection.request("POST", path, review)
    print(connection.getresponse().status)
"#;
    // The Pod borrows the machine's Python.
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "other"}, "spec": {
        "containers": [{"name": "other", "image": "pause:tests", "volumeMounts": [{"name": "usr", "mountPath": "/usr", "readOnly": true}]}],
        "volumes": [{"name": "usr", "hostPath": {"path": "/usr"}}],
    }});
    node.cluster.apply("default", &pod.to_string());
    node.await_pod_ready("default", "other");
    let with_token = format!("/validate/{}", await_token(&node.cluster, SYSTEM, "plimsoll"));
    for replica in await_replicas(release) {
        let address = replica["status"]["podIP"].as_str().unwrap();
        let exec = ["exec", "-n", "default", "other", "--", "/usr/bin/python3", "-c", SCRIPT, address, &with_token];
        // Plain paths stay open for a moment after an upgrade.
        wait_until("404 for each guess", PATIENCE, || {
            let statuses = node.cluster.kubectl(&[&exec[..], &GUESSED_PATHS[..]].concat(), "").done();
            if statuses == format!("200\n{}", "404\n".repeat(GUESSED_PATHS.len())) { Ok(()) } else { Err(statuses) }
        });
    }
}

#[track_caller]
pub(super) fn ctr(node: &Node, words: &[&str]) -> String {
    let mut ctr = std::process::Command::new("nsenter");
    run(ctr.arg(format!("--mount=/proc/{}/ns/mnt", node.pid)).args(["--", "ctr", "-n", "k8s.io"]).args(words), "")
        .done()
}

/// Sends SIGKILL to one replica, and waits until it is back.
fn kill_replica(node: &Node, release: &ChartRelease) {
    let pod = await_replicas(release).remove(0);
    let id = pod["status"]["containerStatuses"][0]["containerID"].as_str().unwrap().trim_start_matches("containerd://");
    ctr(node, &["task", "kill", "--signal", "SIGKILL", id]);
    wait_until("the replica to restart", PATIENCE, || {
        let seen = node.cluster.try_get("pod", SYSTEM, pod["metadata"]["name"].as_str().unwrap())?;
        let container = &seen["status"]["containerStatuses"][0];
        if container["restartCount"] == 1 && container["ready"] == true { Ok(()) } else { Err(container.to_string()) }
    });
}

#[track_caller]
pub(super) fn uninstall(release: &ChartRelease) {
    release.run("uninstall", &[]).done();
    await_nothing_installed(release.cluster);
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn chart_admits_no_unpatched_redis_during_upgrade_cert_renewal_or_pod_kill() {
    const TEST: &str = "chart_admits_no_unpatched_redis_during_upgrade_cert_renewal_or_pod_kill";
    let Some((node, _alone)) = exclusive(TEST) else { return };
    let Some(helm) = helms(TEST).into_iter().next() else { return };
    let release = ChartRelease::usual(&node.cluster, helm);
    release.install_as_documented();
    assert_helm_test_proves(&release, "ok, mode observe");
    assert_other_pods_get_404(node, &release);
    release.set("mode=enforce");
    assert_helm_test_proves(&release, "--maxmemory 632mb");
    let redis = Redis::start(node, "shop", BOUNDED_MAXMEMORY);

    let upgrade = create_during(&node.cluster, "upgrade", "55mb", || {
        release.set("podAnnotations.upgraded=yes");
        await_replicas(&release);
    });
    assert!(upgrade.refused.is_empty() && upgrade.unpatched == 0, "upgrade: {upgrade:?}");
    let renewal = create_during(&node.cluster, "renewal", "55mb", || {
        replace_leader(&release);
        renew(&release);
    });
    assert!(renewal.refused.is_empty() && renewal.unpatched == 0, "renewal: {renewal:?}");
    let kill = create_during(&node.cluster, "kill", "55mb", || kill_replica(node, &release));
    assert_eq!(kill.unpatched, 0, "kill: {kill:?}");
    let creates = [upgrade.attempts, renewal.attempts, kill.attempts];
    eprintln!("creates: {creates:?}; refused while a replica was dead: {}", kill.refused.len());

    release.run("rollback", &["1"]).done();
    assert_helm_test_proves(&release, "ok, mode observe");
    redis.sync();
    redis.assert_undisturbed();
    uninstall(&release);
    redis.assert_undisturbed();
    delete_definitions(&node.cluster);
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn chart_takes_over_a_running_installation_without_downtime() {
    const TEST: &str = "chart_takes_over_a_running_installation_without_downtime";
    let Some((node, _alone)) = exclusive(TEST) else { return };
    let Some(helm) = helms(TEST).pop() else { return };
    let release = ChartRelease::usual(&node.cluster, helm);
    install_before_the_chart(&node.cluster);
    await_replicas(&release);
    let kubeconfig = node.cluster.kubeconfig();
    let mut self_test = node.cluster.place.command(env!("CARGO_BIN_EXE_plimsoll"));
    run(self_test.args(["self-test", "--mode=enforce", "--wait=60", "--kubeconfig"]).arg(kubeconfig), "").done();
    let redis = Redis::start(node, "before", BOUNDED_MAXMEMORY);

    let takeover = create_during(&node.cluster, "takeover", "55mb", || {
        release.take_over();
        renew(&release);
    });
    assert!(takeover.refused.is_empty() && takeover.unpatched == 0, "{takeover:?}");
    release.run("upgrade", &[CHART, "--reset-then-reuse-values"]).done();
    assert_other_pods_get_404(node, &release);
    redis.sync();
    redis.assert_undisturbed();
    uninstall(&release);
    delete_definitions(&node.cluster);
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn helm_rollback_orphan_delete_and_node_drain_complete() {
    const TEST: &str = "helm_rollback_orphan_delete_and_node_drain_complete";
    const VALUES: &str =
        "mode=enforce,profile=production,audit.enabled=true,audit.replicas=1,policies.all.extends=production";
    let Some((node, _alone)) = exclusive(TEST) else { return };
    let Some(helm) = helms(TEST).into_iter().next() else { return };
    let (cluster, release) = (&node.cluster, ChartRelease::usual(&node.cluster, helm));
    let namespace = cluster.namespace("orphaned");
    cluster.apply(&namespace, &statefulset("old").build_as("Deployment").to_string());
    release.run("install", &[CHART, "--create-namespace", "--set", VALUES]).done();
    await_replicas(&release);
    release.set("audit.enabled=false");
    release.run("rollback", &[]).done();
    cluster.get("deployment", SYSTEM, "plimsoll-audit");

    await_replicas(&release);
    cluster.kubectl(&["delete", "deployment/old", "-n", &namespace, "--cascade=orphan", "--timeout=90s"], "").done();
    assert_eq!(cluster.kubectl(&["delete", "replicasets", "--all", "-n", &namespace], "").done().lines().count(), 1);

    for values in ["podDisruptionBudget.enabled=false", "podDisruptionBudget.enabled=true,mode=observe"] {
        release.set(values);
        await_replicas(&release);
        let drained = cluster.kubectl(&["drain", "node", "--pod-selector", WEBHOOK_PODS, "--timeout=120s"], "");
        cluster.kubectl(&["uncordon", "node"], "").done();
        drained.done();
    }

    uninstall(&release);
    delete_definitions(cluster);
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn chart_runs_on_host_network_as_any_uid_and_removes_reports_with_the_audit() {
    const TEST: &str = "chart_runs_on_host_network_as_any_uid_and_removes_reports_with_the_audit";
    const VALUES: &str = "mode=enforce,profile=cache,replicas=1,hostNetwork=true,ports.webhook=10270,ports.metrics=10271,\
        podSecurityContext.runAsUser=1000680000,podSecurityContext.runAsGroup=0,audit.enabled=true,audit.replicas=1";
    let Some((node, _alone)) = exclusive(TEST) else { return };
    let Some(helm) = helms(TEST).pop() else { return };
    let release = ChartRelease { cluster: &node.cluster, helm, name: "guard", namespace: "platform" };
    release.run("install", &[CHART, "--create-namespace", "--set", VALUES]).done();
    assert_helm_test_proves(&release, "--maxmemory 768mb");
    let redis = Redis::start(node, "audited", MAXMEMORY);
    let foreign = json!({"apiVersion": "openreports.io/v1alpha1", "kind": "Report", "metadata": {"name": "foreign"}});
    node.cluster.apply(&redis.namespace, &foreign.to_string());
    let reports = || node.cluster.kubectl(&["get", "reports", "-n", &redis.namespace, "-o", "name"], "").done();
    let await_report =
        || wait_until("the report", PATIENCE, || reports().contains("ledger").then_some(()).ok_or_else(reports));

    await_report();
    release.set("audit.enabled=false");
    assert_eq!(reports(), "report.openreports.io/foreign\n");
    release.set("audit.enabled=true,webhook.enabled=false");
    await_report();
    uninstall(&release);
    assert_eq!(reports(), "report.openreports.io/foreign\n");
    redis.assert_undisturbed();
    delete_definitions(&node.cluster);
}
