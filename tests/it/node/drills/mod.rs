//! The drills that need a kubelet: port-forwards, Secrets, Services, logs, restarts and volumes.
//!
//! `PLIMSOLL_DRILLS=aof,probe` runs only those.

mod crashes;
mod deployed;
mod redis_ha;
mod running;
mod steps;

use std::fs;
use std::path::Path;
use std::sync::PoisonError;

use serde_json::{Value, json};

use super::{BUSY, Node, PATIENCE, start_own};
use crate::drills::{Attempt, KEYS, Stage, count_keys, expect, get_keys, set_keys};
use crate::support::chart::helms;
use crate::support::control_plane::{Ran, run, tool, wait_until};
use crate::support::statefulset::{StatefulSet, headless_service, statefulset};

/// Shows an object, and corrects the one misspelt directive of the drills.
const EDITOR: &str = "sed -i -e s/maxmemroy/maxmemory/ -e w/dev/stdout";

/// The name of a namespace, and the drill that runs in it.
type Drill = (&'static str, fn(&Site));

#[test]
#[ignore = "long: `make test-all` runs it"]
fn first_suggested_step_resolves_each_outage() {
    let _alone = BUSY.write().unwrap_or_else(PoisonError::into_inner);
    let Some(node) = &start_own("drills", "first_suggested_step_resolves_each_outage") else { return };
    let plain = [crashes::DRILLS, running::DRILLS, steps::DRILLS].concat();
    let mut drills: Vec<(Drill, Option<&str>)> = plain.into_iter().map(|drill| (drill, None)).collect();
    for helm in helms("first_suggested_step_resolves_each_outage") {
        drills.extend(deployed::DRILLS.iter().map(|drill| (*drill, Some(helm))));
    }
    if let Ok(names) = std::env::var("PLIMSOLL_DRILLS") {
        drills.retain(|((name, _), _)| names.split(',').any(|wanted| wanted == *name));
    }
    let mut failed = Vec::new();
    for group in drills.chunks(6) {
        std::thread::scope(|scope| {
            let mut threads = Vec::new();
            for &((name, drill), helm) in group {
                let thread = std::thread::Builder::new().name(name.to_owned());
                threads.push((
                    name,
                    helm,
                    thread.spawn_scoped(scope, move || Site::new(node, name, helm).run(drill)).unwrap(),
                ));
            }
            for (name, helm, thread) in threads {
                if thread.join().is_err() {
                    failed.push((name, helm));
                }
            }
        });
    }
    assert!(failed.is_empty(), "{failed:?}");
}

/// A namespace on the node, with the workload `cart`.
struct Site<'a> {
    node: &'a Node,
    namespace: String,
    options: String,
    /// The Helm that deploys its objects; `None` for kubectl.
    helm: Option<&'static str>,
}

impl<'a> Site<'a> {
    fn new(node: &'a Node, name: &str, helm: Option<&'static str>) -> Self {
        let name = helm.map_or_else(|| name.to_owned(), |helm| format!("{name}-{helm}"));
        Self {
            node,
            namespace: node.cluster.namespace(&name),
            options: "--live --live-secrets --logs".to_owned(),
            helm,
        }
    }

    /// Runs a drill, and ends its Pods, so that they take no processor time from the next.
    fn run(&self, drill: fn(&Site)) {
        drill(self);
        self.kubectl("delete statefulsets --all");
    }

    fn with_options(&self, options: &str) -> Self {
        Self { namespace: self.namespace.clone(), options: options.to_owned(), ..*self }
    }

    /// Deploys an object, together with those that were deployed before.
    #[track_caller]
    fn deploy(&self, object: &Value) {
        self.deploy_with(object, &[]);
    }

    /// Deploys it after a step, with the option that the step names.
    #[track_caller]
    fn deploy_after(&self, audit: &Value, object: &Value) {
        assert!(audit["nextSteps"][0]["message"].as_str().unwrap().contains("--force-conflicts"), "{audit:#}");
        self.deploy_with(object, if self.helm == Some("helm4") { &["--force-conflicts"] } else { &[] });
    }

    #[track_caller]
    fn deploy_with(&self, object: &Value, options: &[&str]) {
        const TEMPLATE: &str =
            "{{ range $path, $_ := .Files.Glob \"*.json\" }}\n---\n{{ $.Files.Get $path }}\n{{ end }}";
        let Some(helm) = self.helm else { return self.apply(object) };
        let chart = self.node.cluster.folder().join(&self.namespace);
        fs::create_dir_all(chart.join("templates")).unwrap();
        fs::write(chart.join("Chart.yaml"), "{apiVersion: v2, name: cart, version: 1.0.0}").unwrap();
        fs::write(chart.join("templates/all.yaml"), TEMPLATE).unwrap();
        let [kind, name] = [&object["kind"], &object["metadata"]["name"]].map(|it| it.as_str().unwrap());
        fs::write(chart.join(format!("{kind}-{name}.json")), object.to_string()).unwrap();
        let upgrade = ["upgrade", "--install", "cart", chart.to_str().unwrap(), "-n", self.namespace.as_str()];
        run(self.node.cluster.command(helm, &upgrade).args(options), "").done();
    }

    /// Gives each Pod of a StatefulSet a volume of 4Mi. That of the first is at `$DATA`, the next at `$DATA-1`.
    fn add_volumes(&self, set: &mut Value) {
        let class = &self.namespace;
        self.apply(&json!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": class},
            "provisioner": "kubernetes.io/no-provisioner", "allowVolumeExpansion": true,
        }));
        for index in 0..set["spec"]["replicas"].as_u64().unwrap() {
            let suffix = if index == 0 { String::new() } else { format!("-{index}") };
            self.on_node(&format!("mkdir -p $DATA{suffix} && mount -n -t tmpfs -o size=4m tmpfs $DATA{suffix}"));
            let claim = format!("data-{}-{index}", set["metadata"]["name"].as_str().unwrap());
            let name = format!("{class}{suffix}");
            let spec = json!({
                "storageClassName": class, "capacity": {"storage": "4Mi"}, "accessModes": ["ReadWriteOnce"],
                "hostPath": {"path": format!("/run/volumes/{name}")}, "claimRef": {"namespace": class, "name": claim},
            });
            self.apply(
                &json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec}),
            );
        }
        let claim = &mut set["spec"]["volumeClaimTemplates"][0]["spec"];
        claim["storageClassName"] = json!(class);
        claim["resources"]["requests"]["storage"] = json!("4Mi");
    }

    fn with_claim(&self, set: StatefulSet) -> Value {
        let mut set = set.claim("data", "/data", "4Mi").build();
        self.add_volumes(&mut set);
        set
    }

    /// Runs a script on the node, where `$DATA` is the folder of the first claim.
    fn on_node(&self, script: &str) {
        let folder = format!("/run/volumes/{}", self.namespace);
        self.shell(&format!("DATA={folder} nsenter --mount=/proc/{}/ns/mnt sh -c '{script}'", self.node.pid)).done();
    }

    fn find_ip(&self, pod: &str) -> String {
        self.shell(&format!("kubectl -n {} get pod {pod} -o jsonpath={{.status.podIP}}", self.namespace)).stdout
    }

    fn pipe(&self, pod: &str, options: &str, input: &str) -> String {
        self.shell(&format!("printf %s '{input}' | timeout 20 redis-cli -c -h '{}' {options}", self.find_ip(pod)))
            .stdout
    }

    #[track_caller]
    fn await_keys(&self, pod: &str, options: &str, wanted: usize) {
        wait_until(&format!("{wanted} keys in {pod}"), PATIENCE, || {
            let answers = self.pipe(pod, options, &format!("ping\n{}", get_keys()));
            expect(answers.contains("PONG") && count_keys(&answers) == wanted, &answers)
        });
    }

    /// Writes the numbered keys.
    fn seed(&self, pod: &str, options: &str) {
        wait_until("the numbered keys", PATIENCE, || {
            let answers = self.pipe(pod, options, &set_keys());
            expect(answers.lines().filter(|line| *line == "OK").count() == KEYS, &answers)
        });
    }

    /// Replaces each Pod, and expects so many keys in each.
    #[track_caller]
    fn restart_and_count(&self, pods: &[&str], options: &str, wanted: usize) {
        for pod in pods {
            self.await_keys(pod, options, wanted);
            self.kubectl(&format!("delete pod {pod} --ignore-not-found"));
            self.node.await_pod_ready(&self.namespace, pod);
        }
        for pod in pods {
            self.await_keys(pod, options, wanted);
        }
    }

    /// Starts a healthy server with the numbered keys.
    fn start_with_keys(&self, set: &Value, options: &str) {
        self.start(set);
        self.is_healthy("cart", options);
        self.seed("cart-0", options);
    }

    fn apply(&self, object: &Value) {
        self.node.cluster.apply(&self.namespace, &object.to_string());
    }

    #[track_caller]
    fn kubectl(&self, line: &str) -> String {
        self.shell(&format!("kubectl -n {} {line}", self.namespace)).done()
    }

    fn start(&self, set: &Value) {
        let name = set["metadata"]["name"].as_str().unwrap();
        self.apply(&headless_service(name));
        self.deploy(set);
        self.node
            .await_pod_ready(&self.namespace, &format!("{name}-{}", set["spec"]["replicas"].as_u64().unwrap() - 1));
    }

    fn set_secret(&self, data: &Value) {
        self.apply(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "cart"}, "stringData": data}));
    }

    fn add_service(&self, name: &str, selector: &Value) {
        self.apply(&service(name, selector));
    }

    /// Sends a command to each ready endpoint of a Service, as its clients would.
    fn ask(&self, service: &str, words: &str) -> Result<Vec<String>, String> {
        let endpoints = self.node.cluster.try_get("endpoints", &self.namespace, service)?;
        let mut answers = Vec::new();
        for address in endpoints["subsets"][0]["addresses"].as_array().ok_or("no endpoints")? {
            let ran = self.shell(&format!("timeout 5 redis-cli --no-auth-warning -h {} {words} 2>&1", address["ip"]));
            answers.push(ran.stdout.trim().to_owned());
        }
        Ok(answers)
    }

    fn write(&self, service: &str, options: &str) -> Attempt {
        self.ask(service, &format!("{options} set order 1"))?
            .iter()
            .try_for_each(|answer| expect(answer == "OK", answer))
    }

    /// Waits until a client can write, and the audit agrees.
    #[track_caller]
    fn is_healthy(&self, service: &str, options: &str) {
        wait_until("a first write", PATIENCE, || self.write(service, options));
        self.serves();
    }
}

impl Stage for Site<'_> {
    fn report(&self) -> Value {
        let ran = self.shell(&format!("plimsoll audit -n {} -o json {}", self.namespace, self.options));
        serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{ran:?}"))
    }

    fn shell(&self, line: &str) -> Ran {
        let (cluster, kubectl) = (&self.node.cluster, tool("kubectl").unwrap());
        let [ours, theirs] =
            [Path::new(env!("CARGO_BIN_EXE_plimsoll")), &kubectl].map(|it| it.parent().unwrap().display());
        let mut shell = cluster.place.command("timeout");
        shell.args(["180", "sh", "-c", line]).env("PATH", format!("{ours}:{theirs}:/usr/bin:/bin"));
        shell.env("KUBECONFIG", cluster.kubeconfig()).env("HOME", cluster.folder()).env("KUBE_EDITOR", EDITOR);
        run(shell.current_dir(cluster.folder()), "")
    }
}

fn service(name: &str, selector: &Value) -> Value {
    let spec = json!({"selector": selector, "ports": [{"port": 6379}]});
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec})
}

fn from_secret(variable: &str) -> Value {
    json!({"name": variable, "valueFrom": {"secretKeyRef": {"name": "cart", "key": "password"}}})
}

fn cart(args: &[&str]) -> StatefulSet {
    let probe = json!({"tcpSocket": {"port": 6379}, "periodSeconds": 1, "timeoutSeconds": 5});
    statefulset("cart")
        .limit("64Mi")
        .args(&[args, &["--protected-mode", "no"]].concat())
        .container("readinessProbe", probe)
}
