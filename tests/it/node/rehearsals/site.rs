//! A namespace on the node with a repository, its running servers and an application that writes.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Value, json};

use super::files::{Files, Shape, write_stream};
use crate::node::Node;
use crate::support::control_plane::{Ran, run, tool, wait_until};
use crate::support::settings::TestSettings;

/// The bound for any wait. Other tests may keep the processors busy.
pub(super) const PATIENCE: Duration = Duration::from_mins(5);

/// The number of keys that a server holds before the step.
const FILLED: usize = 500;

/// The program that deploys the servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tool {
    Kubectl,
    Helm3,
    Helm4,
}

impl Tool {
    pub(super) const ALL: [Self; 3] = [Self::Kubectl, Self::Helm3, Self::Helm4];
}

/// A running Pod with a server or a Sentinel.
pub(super) struct Pod {
    pub(super) name: String,
    pub(super) ip: String,
    pub(super) has_server: bool,
    pub(super) has_sentinel: bool,
}

pub(super) struct Site<'a> {
    node: &'a Node,
    pub(super) namespace: String,
    pub(super) shape: Shape,
    tool: Tool,
    pub(super) rule: &'static str,
    pub(super) files: Files,
    /// The password with which the rehearsal itself asks the servers.
    pub(super) password: Option<String>,
    /// The advice that was followed.
    pub(super) followed: String,
    pub(super) folder: PathBuf,
}

impl<'a> Site<'a> {
    pub(super) fn new(node: &'a Node, name: &str, shape: Shape, tool: Tool, rule: &'static str) -> Self {
        let namespace = node.cluster.namespace(name);
        let folder = node.cluster.folder().join(name);
        for part in ["ledger", "chart/templates"] {
            fs::create_dir_all(folder.join(part)).unwrap();
        }
        fs::write(folder.join("chart/Chart.yaml"), "{apiVersion: v2, name: shop, version: 1.0.0}").unwrap();
        fs::write(folder.join("chart/templates/all.yaml"), r#"{{ .Files.Get "redis.yaml" }}"#).unwrap();
        let files = Files::new(shape, &namespace, &folder.join("ledger"));
        Self { node, namespace, shape, tool, rule, files, password: None, followed: String::new(), folder }
    }

    /// Deploys the servers and the application, and waits until they hold data.
    pub(super) fn open(&mut self) {
        let variable =
            self.files.objects.first().and_then(|store| store.pointer("/spec/template/spec/containers/0/env/0"));
        if let Some(variable) = variable.filter(|variable| variable["name"] == "REDIS_PASSWORD") {
            self.password = variable["value"].as_str().map(str::to_owned);
        }
        self.provide_volumes();
        self.deploy_servers();
        if self.shape == Shape::Cluster {
            self.create_cluster();
        }
        self.deploy();
        self.await_writes(FILLED);
    }

    /// Makes the volumes that claims are bound to. The node has no provisioner.
    fn provide_volumes(&self) {
        let mut objects = Vec::new();
        // A claim that names no class gets a volume that has none.
        let claim = self.files.objects.iter().find(|object| object["kind"] == "PersistentVolumeClaim");
        let class = claim.and_then(|claim| claim["spec"]["storageClassName"].as_str()).unwrap_or_default();
        if !class.is_empty() {
            objects
                .push(json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": class},
                "provisioner": "kubernetes.io/no-provisioner"}));
        }
        for number in 0..2 * self.files.count_pods() {
            let name = format!("{}-{number}", self.namespace);
            let place = json!({"path": self.folder.join(&name), "type": "DirectoryOrCreate"});
            let spec = json!({"storageClassName": class, "hostPath": place,
                "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}});
            objects.push(
                json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec}),
            );
        }
        self.apply(&objects);
    }

    pub(super) fn apply(&self, objects: &[Value]) {
        self.node.cluster.apply(&self.namespace, &write_stream(objects));
    }

    /// Hands the servers' objects to the cluster with the rehearsal's tool, and does not wait.
    pub(super) fn deploy_servers(&self) {
        self.files.write(&self.folder.join("repository"));
        let helm = match self.tool {
            Tool::Kubectl => return drop(self.shell("kubectl apply -f repository/redis.yaml").done()),
            Tool::Helm3 => "helm",
            Tool::Helm4 => "helm4",
        };
        self.shell(&format!("cp repository/redis.yaml chart/ && {helm} upgrade --install shop ./chart")).done();
    }

    /// Deploys all files, and waits until the servers have joined.
    pub(super) fn deploy(&self) {
        self.deploy_servers();
        self.shell("kubectl apply -f repository/web.yaml").done();
        self.await_servers();
    }

    /// Waits until every workload has rolled out, and returns the Pods.
    pub(super) fn await_pods(&self) -> Vec<Pod> {
        wait_until("the Pods", PATIENCE, || {
            self.check_rollouts("statefulsets")?;
            self.check_rollouts("deployments")?;
            self.list_ready_pods()
        })
    }

    pub(super) fn list(&self, kind: &str) -> Result<Vec<Value>, String> {
        self.node.cluster.list(kind, &self.namespace)
    }

    pub(super) fn check_rollouts(&self, resource: &str) -> Result<(), String> {
        for workload in self.list(resource)? {
            let (status, wanted) = (&workload["status"], &workload["spec"]["replicas"]);
            let is_complete =
                ["replicas", "updatedReplicas", "readyReplicas"].iter().all(|count| status[count] == *wanted);
            if !is_complete || status["observedGeneration"] != workload["metadata"]["generation"] {
                return Err(format!("{}: {status}", workload["metadata"]["name"]));
            }
        }
        Ok(())
    }

    fn list_ready_pods(&self) -> Result<Vec<Pod>, String> {
        let mut pods = Vec::new();
        for pod in self.list("pods")? {
            if pod["metadata"]["labels"]["app"].as_str().is_none_or(|app| app == "web") {
                continue;
            }
            let name = pod["metadata"]["name"].as_str().unwrap().to_owned();
            let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
            let is_ready = conditions.any(|it| it["type"] == "Ready" && it["status"] == "True");
            if !is_ready || !pod["metadata"]["deletionTimestamp"].is_null() {
                return Err(format!("{name} is not ready"));
            }
            let has = |container: &str| {
                pod["spec"]["containers"].as_array().unwrap().iter().any(|it| it["name"] == container)
            };
            let ip = pod["status"]["podIP"].as_str().unwrap().to_owned();
            pods.push(Pod { name, ip, has_server: has("redis"), has_sentinel: has("sentinel") });
        }
        if pods.len() as u64 == self.files.count_pods() { Ok(pods) } else { Err(format!("{} Pods run", pods.len())) }
    }

    /// Waits until each replica has its master, each Sentinel knows the others, and a Cluster serves all slots.
    pub(super) fn await_servers(&self) -> Vec<Pod> {
        let pods = self.await_pods();
        for pod in pods.iter().filter(|pod| pod.has_server) {
            self.await_reply(pod, "INFO", &["role:master", "master_link_status:up"]);
            self.await_reply(pod, "INFO", &["\nloading:0"]);
            if self.shape == Shape::Cluster {
                self.await_reply(pod, "CLUSTER INFO", &["cluster_state:ok"]);
            }
        }
        for pod in pods.iter().filter(|pod| pod.has_sentinel) {
            wait_until("the other Sentinels", PATIENCE, || {
                let others = self.ask(pod, "-p 26379 SENTINEL SENTINELS main");
                if others.matches("flags\nsentinel\n").count() >= 2 { Ok(()) } else { Err(others) }
            });
        }
        pods
    }

    /// Waits until all Sentinels name one master and see all its replicas in sync, and returns the master's Pod.
    pub(super) fn await_sentinels(&self) -> String {
        let pods = self.await_servers();
        // A Sentinel keeps the state of a replaced Pod until it reaches the new one, which has another run id.
        let mut run_ids = Vec::new();
        for server in pods.iter().filter(|pod| pod.has_server) {
            let info = self.ask(server, "INFO server");
            run_ids.push(info.lines().find_map(|line| line.strip_prefix("run_id:")).unwrap().trim().to_owned());
        }
        wait_until("the Sentinels to agree", PATIENCE, || {
            let mut masters = Vec::new();
            for sentinel in pods.iter().filter(|pod| pod.has_sentinel) {
                // A Sentinel that was kept from running for two seconds does not act for the next thirty.
                if !self.ask(sentinel, "-p 26379 INFO sentinel").contains("sentinel_tilt:0") {
                    return Err(format!("{} is in TILT mode", sentinel.name));
                }
                let master = self.ask(sentinel, "-p 26379 SENTINEL MASTER main");
                let known = self.ask(sentinel, "-p 26379 SENTINEL REPLICAS main");
                let in_sync = known.matches("master-link-status\nok").count();
                let is_current = run_ids.iter().all(|id| master.contains(id) || known.contains(id));
                let is_settled = master.contains("flags\nmaster\n") && master.contains("role-reported\nmaster");
                if !is_current || !is_settled || known.contains("disconnected") || in_sync + 1 < run_ids.len() {
                    return Err(master + &known);
                }
                masters.push(master.lines().nth(3).unwrap().trim_end_matches(".store").to_owned());
            }
            masters.dedup();
            if masters.len() > 1 { Err(masters.join(" ")) } else { Ok(masters.pop().unwrap_or_default()) }
        })
    }

    pub(super) fn read_password(&mut self) {
        self.password =
            Some(self.shell("kubectl get secret store-password -o jsonpath={.data.password} | base64 -d").done());
    }

    /// Follows the advice of another rule than the rehearsal's own.
    pub(super) fn with_rule(&mut self, rule: &'static str, follow: fn(&mut Site)) {
        let own = std::mem::replace(&mut self.rule, rule);
        follow(self);
        self.rule = own;
    }

    /// Waits until the reply to a command holds one of these texts.
    #[track_caller]
    pub(super) fn await_reply(&self, pod: &Pod, command: &str, texts: &[&str]) {
        wait_until(&format!("{texts:?} from {}", pod.name), PATIENCE, || {
            let reply = self.ask(pod, command);
            if texts.iter().any(|text| reply.contains(text)) { Ok(()) } else { Err(reply) }
        });
    }

    pub(super) fn ask(&self, pod: &Pod, command: &str) -> String {
        self.shell(&format!("{} {command}", self.redis_cli(&pod.ip))).stdout
    }

    /// Returns the command line of a client for an address.
    pub(super) fn redis_cli(&self, ip: &str) -> String {
        let login = self.password.as_ref().map_or(String::new(), |password| format!(" -a {password}"));
        format!("timeout 60 redis-cli -h {ip}{login}")
    }

    pub(super) fn create_cluster(&self) {
        let addresses: Vec<String> = self.await_pods().iter().map(|pod| format!("{}:6379", pod.ip)).collect();
        let (replica, masters) = addresses.split_last().unwrap();
        self.shell(&format!("redis-cli --cluster create {} --cluster-yes", masters.join(" "))).done();
        self.shell(&format!("redis-cli --cluster add-node {replica} {} --cluster-slave", masters[0])).done();
    }

    pub(super) fn delete_each_pod(&self) {
        for pod in self.await_servers() {
            // A ReplicaSet starts the next server on the same files before this one has ended, whatever step was taken.
            if self.shape == Shape::Deployment {
                self.stop_application();
            }
            self.shell(&format!("kubectl delete pod {}", pod.name)).done();
            if self.shape == Shape::Pod {
                self.deploy_servers();
            }
            // A server that hands over needs a replica that the Sentinels know to be in sync.
            if self.files.objects[0].to_string().contains("preStop") {
                self.await_sentinels();
            }
            self.await_servers();
            self.start_application();
        }
    }

    fn ledger(&self, name: &str) -> PathBuf {
        self.folder.join("ledger").join(name)
    }

    /// Waits until the application has had this many more writes acknowledged.
    pub(super) fn await_writes(&self, more: usize) {
        let read = |name| fs::read_to_string(self.ledger(name)).unwrap_or_default();
        let wanted = read("acknowledged").lines().count() + more;
        wait_until("the application to write", PATIENCE, || {
            if read("acknowledged").lines().count() >= wanted { Ok(()) } else { Err(read("error")) }
        });
    }

    pub(super) fn stop_application(&self) {
        drop(fs::remove_file(self.ledger("stopped")));
        fs::write(self.ledger("stop"), "").unwrap();
        wait_until("the application to stop", PATIENCE, || {
            fs::read(self.ledger("stopped")).map_err(|error| error.to_string())
        });
    }

    pub(super) fn start_application(&self) {
        drop(fs::remove_file(self.ledger("stop")));
    }

    /// Expects none of the keys so far, since the advice has announced their loss.
    pub(super) fn forget_keys(&self) {
        self.stop_application();
        fs::write(self.ledger("acknowledged"), "").unwrap();
        self.start_application();
    }

    /// Makes a request of tests/node/application.py, and returns its answer.
    pub(super) fn ask_application(&self, request: &str) -> String {
        drop(fs::remove_file(self.ledger("answer")));
        fs::write(self.ledger(request), "").unwrap();
        wait_until(request, PATIENCE, || {
            fs::read_to_string(self.ledger("answer"))
                .map_err(|_| fs::read_to_string(self.ledger("error")).unwrap_or_default())
        })
    }

    /// Asserts that the application writes, and reads every key that was acknowledged to it.
    pub(super) fn count_keys(&self) {
        self.await_writes(5);
        let counted = self.ask_application("count");
        let (found, acknowledged) = counted.trim().split_once(' ').unwrap();
        assert!(found == acknowledged, "{}: {found} of {acknowledged} keys are left", self.namespace);
    }

    /// Runs Plimsoll on the repository, with a policy under which every finding of the rule counts.
    pub(super) fn plimsoll(&self, command: &str, options: &[&str]) -> Ran {
        self.files.write(&self.folder.join("repository"));
        let settings = TestSettings::profile("production").toml() + "threshold = \"info\"\n";
        fs::write(self.folder.join("plimsoll.toml"), settings).unwrap();
        self.shell(&format!("plimsoll {command} repository {}", options.join(" ")))
    }

    /// Returns the advice of the rule's first finding.
    pub(super) fn find_advice(&self, options: &[&str]) -> Option<String> {
        let ran = self.plimsoll("check -o json", options);
        let report: Value = serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{ran:?}"));
        let finding = report["findings"].as_array().unwrap().iter().find(|finding| finding["rule"] == self.rule)?;
        Some(finding["fix"]["description"].as_str().unwrap().to_owned())
    }

    /// Returns the long output of `fix --suggested` for the rule.
    pub(super) fn ask_fix(&self) -> String {
        let ran = self.plimsoll("fix", &["--suggested", "--diff", "--details", "--rule", self.rule]);
        format!("{}{}", ran.stdout, ran.stderr)
    }

    /// Lets `fix` make the edits that it holds back from a deployed server.
    pub(super) fn write_edits(&mut self) {
        let ran = self.plimsoll("fix", &["--suggested", "--new", "--rule", self.rule]);
        let before = self.files.objects.clone();
        self.files.read(&self.folder.join("repository"));
        assert_ne!(self.files.objects, before, "fix wrote nothing: {ran:?}");
    }

    /// Merges values into those of the repository's release.
    pub(super) fn merge_values(&self, added: &Value) {
        let file = self.folder.join("repository/values.yaml");
        let mut values: Value = serde_saphyr::from_str(&fs::read_to_string(&file).unwrap()).unwrap();
        json_patch::merge(&mut values, added);
        fs::write(file, serde_saphyr::to_string(&values).unwrap()).unwrap();
    }

    /// Runs a line as a user would, in the node's network and with the namespace as the default.
    pub(super) fn shell(&self, line: &str) -> Ran {
        let cluster = &self.node.cluster;
        let context = self.folder.join("kubeconfig");
        if !context.exists() {
            let mut config: Value = serde_json::from_slice(&fs::read(cluster.kubeconfig()).unwrap()).unwrap();
            config["contexts"][0]["context"]["namespace"] = self.namespace.as_str().into();
            fs::write(&context, config.to_string()).unwrap();
        }
        let programs = [Path::new(env!("CARGO_BIN_EXE_plimsoll")), &tool("kubectl").unwrap(), &tool("helm4").unwrap()]
            .map(|program| program.parent().unwrap().display().to_string());
        let mut shell = cluster.place.command("timeout");
        shell.arg(PATIENCE.as_secs().to_string()).args(["sh", "-c", line]).current_dir(&self.folder);
        shell.env("PATH", format!("{}:/usr/bin:/usr/sbin:/bin", programs.join(":")));
        shell.env("KUBECONFIG", context).env("HOME", cluster.folder()).env("GOGC", "off").env("GOMEMLIMIT", "512MiB");
        run(&mut shell, "")
    }
}

impl Drop for Site<'_> {
    #[expect(clippy::print_stdout, reason = "the state of a failed rehearsal")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            let state = "kubectl get pods,pvc -o wide; kubectl get events --field-selector type=Warning | tail; \
                kubectl get pods -o name | xargs -n 1 kubectl logs --all-containers --prefix --ignore-errors --tail 8; cat ledger/error";
            println!("{}, after: {}\n{}", self.namespace, self.followed, self.shell(state).stdout);
        }
        self.shell("kubectl delete statefulsets,deployments,jobs --all --wait=false; kubectl delete pods --all --grace-period=1 --wait=false");
    }
}
