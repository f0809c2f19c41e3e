//! Servers that ran before Plimsoll was installed, the repository of their manifests, and a client that writes to each.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use crate::node::installation::await_replicas;
use crate::node::{Node, PATIENCE};
use crate::support::chart::{CHART, CONFIGURATIONS, ChartRelease};
use crate::support::control_plane::{self, Ran, Server, run, tool, wait_until};
use crate::support::statefulset::{StatefulSet, config_map, headless_service, statefulset};

const NAMESPACE: &str = "shop";
/// The server that a chart deploys.
const CHARTED: &str = "search";
/// The number of values of 100 kB that each server holds at first.
const KEYS: u32 = 200;
/// The limit of `orders` is too small for its data.
pub(super) const NAMES: [&str; 8] = ["pages", "carts", "orders", "sessions", "rates", "jobs", "stock", CHARTED];
pub(super) const WITHOUT_VOLUME: [&str; 3] = ["pages", "sessions", "rates"];

fn with_replicas(set: StatefulSet, name: &str) -> StatefulSet {
    let start = "exec redis-server --protected-mode no --repl-diskless-sync-delay 0";
    let script =
        format!("if [ $HOSTNAME = {name}-0 ]; then {start}; else {start} --replicaof {name}-0.{name} 6379; fi");
    set.replicas(3).args(&["sh", "-c", &script])
}

fn list_objects(name: &str) -> Vec<Value> {
    let plain = statefulset(name).args(&["--protected-mode", "no"]).container("resources", json!({}));
    let with_volume = |set: StatefulSet| set.claim("data", "/data", "8Gi").build();
    let mut objects = vec![headless_service(name)];
    let workload = match name {
        "pages" => plain.build_as("Deployment"),
        "carts" => with_volume(plain),
        "orders" => with_volume(plain.limit("64Mi")),
        "tokens" => with_volume(plain.limit("256Mi").args(&["--protected-mode", "no", "--maxmemory", "500mb"])),
        "sessions" => plain.request("32Mi").build(),
        "rates" => {
            objects.push(config_map(name, "protected-mode no\nsave \"\"\n"));
            let set = plain.limit("128Mi").args(&["/etc/redis/redis.conf"]);
            set.volume("config", "/etc/redis", json!({"configMap": {"name": name}})).build_as("Deployment")
        }
        "jobs" => {
            with_volume(plain.limit("256Mi").request("64Mi").args(&["--protected-mode", "no", "--appendonly", "yes"]))
        }
        "stock" => with_volume(with_replicas(plain, name)),
        "prices" => with_volume(with_replicas(plain.limit("64Mi"), name)),
        "ledger" => {
            let arguments = ["--protected-mode", "no", "--replicaof", "ledger-0.ledger", "6379"];
            let replica = statefulset("mirror").args(&arguments).container("resources", json!({})).limit("64Mi");
            objects.extend([headless_service("mirror"), replica.build()]);
            with_volume(plain.limit("64Mi"))
        }
        "baskets" | "invoices" => {
            objects.push(json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
                "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "8Gi"}}}}));
            let set = plain.volume("data", "/data", json!({"persistentVolumeClaim": {"claimName": name}}));
            if name == "baskets" {
                set.limit("256Mi").build_as("Deployment")
            } else {
                let mut deployment = set.limit("64Mi").build_as("Deployment");
                deployment["spec"]["strategy"] = json!({"type": "Recreate"});
                deployment
            }
        }
        _ => unreachable!("{name}"),
    };
    objects.push(workload);
    objects
}

/// The fields of a server's `INFO`.
pub(super) type Info = BTreeMap<String, String>;

pub(super) struct Shop<'a> {
    pub(super) node: &'a Node,
    pub(super) names: &'static [&'static str],
    repository: PathBuf,
    /// The cluster IP that leads to each master.
    addresses: BTreeMap<&'static str, String>,
    clients: Vec<Server>,
}

impl<'a> Shop<'a> {
    pub(super) fn open(node: &'a Node, names: &'static [&'static str]) -> Self {
        let repository = node.cluster.folder().join("repository");
        let mut shop = Self { node, names, repository, addresses: BTreeMap::new(), clients: Vec::new() };
        node.cluster.namespace(NAMESPACE);
        shop.write_repository();
        shop.provide_volumes();
        shop.deploy();
        for name in names {
            shop.start_client(name);
        }
        shop.await_writes();
        for name in names {
            shop.fill(name, "kept", KEYS);
        }
        shop
    }

    fn write_repository(&self) {
        fs::create_dir_all(self.repository.join("apps")).unwrap();
        for name in self.names.iter().filter(|name| **name != CHARTED) {
            let documents: Vec<_> =
                list_objects(name).iter().map(|object| serde_saphyr::to_string(object).unwrap()).collect();
            fs::write(self.repository.join(format!("apps/{name}.yaml")), documents.join("---\n")).unwrap();
        }
        if self.names.contains(&CHARTED) {
            run(Command::new("cp").args(["-R", control_plane::CHART]).arg(self.repository.join("chart")), "").done();
            let values = "image: redis:7.4\nreplicas: 1\nmemory: {request: 128Mi, limit: 256Mi}\n\
                          configuration: protected-mode no\ndelay: {liveness: 60, readiness: 1}\n";
            fs::write(self.repository.join("chart/values.yaml"), values).unwrap();
        }
        self.shell("git init -q").done();
    }

    /// The node has no provisioner.
    fn provide_volumes(&self) {
        let cluster = &self.node.cluster;
        let mut volumes = Vec::new();
        for name in NAMES {
            let place = json!({"path": cluster.folder().join(format!("volume-{name}")), "type": "DirectoryOrCreate"});
            volumes.push(json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name},
                "spec": {"hostPath": place, "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "8Gi"}}}));
        }
        cluster.apply(NAMESPACE, &json!({"apiVersion": "v1", "kind": "List", "items": volumes}).to_string());
    }

    /// Starts a client that raises a counter, and logs each answer.
    fn start_client(&mut self, name: &'static str) {
        let cluster = &self.node.cluster;
        let selector = if WITHOUT_VOLUME.contains(&name) || ["baskets", "invoices"].contains(&name) {
            json!({"app": name})
        } else {
            json!({"statefulset.kubernetes.io/pod-name": format!("{name}-0")})
        };
        let service = format!("{name}-writes");
        let spec = json!({"selector": selector, "ports": [{"port": 6379}]});
        cluster.create(
            NAMESPACE,
            &json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": service}, "spec": spec}),
        );
        let address = cluster.get("service", NAMESPACE, &service)["spec"]["clusterIP"].as_str().unwrap().to_owned();
        let log = cluster.folder().join(format!("{name}.answers"));
        let script = format!(
            "while sleep 0.2; do timeout 5 redis-cli -h {address} -r 20 -i 0.1 incr writes; done >>'{}'",
            log.display()
        );
        self.clients.push(
            Server::start(&service, cluster.place.command("sh").args(["-c", &script]), cluster.folder()).unwrap(),
        );
        self.addresses.insert(name, address);
    }

    /// Installs the chart with its defaults, and enforces.
    pub(super) fn install_plimsoll(&self) {
        let cluster = &self.node.cluster;
        let release = ChartRelease::usual(cluster, "helm");
        release.run("install", &[CHART, "--create-namespace", "--set", "mode=enforce"]).done();
        await_replicas(&release);
        // Other tests keep the processors busy, and a Pod passes unchanged if its webhook is late.
        for kind in CONFIGURATIONS {
            let mut patch = Vec::new();
            for index in 0..cluster.get(kind, "default", "plimsoll")["webhooks"].as_array().unwrap().len() {
                patch.push(json!({"op": "replace", "path": format!("/webhooks/{index}/timeoutSeconds"), "value": 30}));
            }
            cluster.kubectl(&["patch", kind, "plimsoll", "--type=json", "-p", &json!(patch).to_string()], "").done();
        }
        wait_until("the webhook to enforce", PATIENCE, || {
            let ran = self.shell("plimsoll self-test -n shop --mode enforce");
            if ran.ok { Ok(()) } else { Err(ran.stdout + &ran.stderr) }
        });
    }

    /// Runs a command line in the repository.
    pub(super) fn shell(&self, line: &str) -> Ran {
        let cluster = &self.node.cluster;
        let programs =
            [Path::new(env!("CARGO_BIN_EXE_plimsoll")).to_owned(), tool("kubectl").unwrap(), tool("helm").unwrap()];
        let folders = programs.map(|program| program.parent().unwrap().display().to_string());
        let mut command = cluster.place.command("sh");
        command.args(["-c", line]).current_dir(&self.repository);
        command.env("PATH", format!("{}:{}", folders.join(":"), std::env::var("PATH").unwrap()));
        run(command.env("KUBECONFIG", cluster.kubeconfig()).env("HOME", cluster.folder()), "")
    }

    pub(super) fn deploy(&self) {
        self.shell("kubectl apply -n shop -f apps").done();
        if self.names.contains(&CHARTED) {
            self.shell("helm upgrade --install search ./chart -n shop").done();
        }
        self.await_servers();
    }

    /// Starts more StatefulSets, in a new namespace.
    pub(super) fn deploy_elsewhere(&self, namespace: &str, objects: &[Value]) {
        self.node.cluster.namespace(namespace);
        self.node.cluster.apply(namespace, &json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string());
        self.shell(&format!("kubectl rollout status statefulsets -n {namespace} --timeout=5m")).done();
        for set in objects.iter().filter(|object| object["kind"] == "StatefulSet") {
            self.await_output(
                &format!("kubectl logs -n {namespace} sts/{}", set["metadata"]["name"]),
                "Ready to accept",
            );
        }
    }

    #[track_caller]
    pub(super) fn await_output(&self, line: &str, words: &str) -> String {
        wait_until(line, PATIENCE, || {
            let ran = self.shell(line);
            if ran.stdout.contains(words) { Ok(ran.stdout) } else { Err(ran.stdout + &ran.stderr) }
        })
    }

    /// Waits until all workloads have rolled out, and returns their Pods.
    pub(super) fn await_pods(&self) -> Vec<Value> {
        let cluster = &self.node.cluster;
        wait_until("the rollouts", PATIENCE, || {
            let mut wanted = 0;
            for workload in [cluster.list("statefulsets", NAMESPACE)?, cluster.list("deployments", NAMESPACE)?].concat()
            {
                let (status, replicas) = (&workload["status"], &workload["spec"]["replicas"]);
                let is_complete =
                    ["replicas", "updatedReplicas", "readyReplicas"].iter().all(|count| status[count] == *replicas);
                if !is_complete || status["observedGeneration"] != workload["metadata"]["generation"] {
                    return Err(format!("{}: {status}", workload["metadata"]["name"]));
                }
                wanted += replicas.as_u64().unwrap();
            }
            let pods = cluster.list("pods", NAMESPACE)?;
            let are_ready = pods.iter().all(|pod| pod["status"]["containerStatuses"][0]["ready"] == true);
            if are_ready && pods.len() as u64 == wanted { Ok(pods) } else { Err(format!("{} Pods", pods.len())) }
        })
    }

    /// Waits until each server has its data, and returns its `INFO` by the name of its Pod.
    pub(super) fn await_servers(&self) -> BTreeMap<String, Info> {
        let mut servers = BTreeMap::new();
        for pod in self.await_pods() {
            let name = pod["metadata"]["name"].as_str().unwrap();
            let line = format!("timeout 30 redis-cli -h {} info", pod["status"]["podIP"]);
            let text = wait_until(name, PATIENCE, || {
                let text = self.shell(&line).stdout;
                if text.contains("\nloading:0") && !text.contains("master_link_status:down") {
                    Ok(text)
                } else {
                    Err(text)
                }
            });
            let fields = text.lines().filter_map(|line| line.split_once(':'));
            servers.insert(name.to_owned(), fields.map(|(key, value)| (key.to_owned(), value.to_owned())).collect());
        }
        servers
    }

    /// Writes values of 100 kB, each by its own command, and returns true if the server took all of them.
    pub(super) fn fill(&self, name: &str, prefix: &str, values: u32) -> bool {
        let line = format!("seq -f 'setrange {prefix}%g 99999 x' {values} | redis-cli -h {}", self.addresses[name]);
        !self.shell(&line).done().contains("OOM")
    }

    fn read_counts(&self, name: &str) -> Vec<u64> {
        let answers =
            fs::read_to_string(self.node.cluster.folder().join(format!("{name}.answers"))).unwrap_or_default();
        answers.lines().filter_map(|line| line.parse().ok()).collect()
    }

    pub(super) fn await_write(&self, name: &str) {
        let before = self.read_counts(name).len();
        wait_until("a write", PATIENCE, || {
            if self.read_counts(name).len() > before { Ok(()) } else { Err(name.to_owned()) }
        });
    }

    pub(super) fn await_writes(&self) {
        for name in self.names {
            self.await_write(name);
        }
    }

    /// Asserts that a server has its first keys, and every write that it has acknowledged since.
    #[track_caller]
    pub(super) fn assert_lost_nothing(&self, name: &str) {
        self.await_write(name);
        let keys = self.shell(&format!("redis-cli -h {} keys 'kept*'", self.addresses[name])).done();
        assert_eq!(keys.lines().count(), KEYS as usize, "{name}");
        assert!(self.read_counts(name).is_sorted_by(|earlier, later| earlier < later), "{name} has lost writes");
    }
}
