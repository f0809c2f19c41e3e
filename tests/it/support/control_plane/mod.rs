//! A real control plane for the tests: etcd and kube-apiserver, and the controllers where they are built.
//!
//! Nothing here knows Redis or the webhook. No mock counts: where the binaries are absent a test is left out
//! (`left_out.rs`). Every server is ended by its own process id, and with the test process, however that ends.

mod api;
mod identity;
mod ports;
pub(crate) mod programs;
mod server;
mod volumes;

use std::ffi::OsStr;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use rustix::io::Errno;
use rustix::process::{Pid, test_kill_process};
use serde_json::{Value, json};

use self::api::Api;
pub(crate) use self::identity::Identity;
pub(crate) use self::ports::free_port;
pub(crate) use self::programs::{Ran, has_controllers, run, tool};
pub(crate) use self::server::Server;
use super::left_out::{left_out, require_suite_line};
use super::plain;

const TOKEN: &str = "admin-of-the-tests";
/// A small chart of ours.
pub(crate) const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/chart");
/// Bound for anything that a healthy server does in a few seconds; generous, since CI machines are shared.
pub(crate) const PATIENCE: Duration = Duration::from_secs(90);

/// The control plane that all tests share, or `None` after having said that `test` is left out.
pub(crate) fn shared(test: &str) -> Option<&'static ControlPlane> {
    static SHARED: OnceLock<Result<ControlPlane, String>> = OnceLock::new();
    require_suite_line("kubernetes");
    match SHARED.get_or_init(|| ControlPlane::start("shared", &Place::here())) {
        Ok(cluster) => Some(cluster),
        Err(why) => {
            left_out(test, &format!("no control plane ({why})"));
            None
        }
    }
}

/// Likewise for a test that runs helm.
pub(crate) fn shared_with_helm(test: &str) -> Option<&'static ControlPlane> {
    match tool("helm") {
        Ok(_) => shared(test),
        Err(why) => {
            left_out(test, &why);
            None
        }
    }
}

/// Polls until `probe` gives something. Panics with `what` and the last refusal when the bound is reached.
#[track_caller]
pub(crate) fn wait_until<T>(what: &str, bound: Duration, mut probe: impl FnMut() -> Result<T, String>) -> T {
    let started = Instant::now();
    loop {
        let refusal = match probe() {
            Ok(seen) => return seen,
            Err(refusal) => refusal,
        };
        assert!(started.elapsed() < bound, "waited {bound:?} for {what}: {refusal}");
        // Some probes start a process, which takes the processor from what is waited for.
        std::thread::park_timeout((started.elapsed() / 5).clamp(Duration::from_millis(50), Duration::from_millis(400)));
    }
}

/// Where servers and clients run: in the machine's own network, or in a node's.
#[derive(Debug, Clone, Default)]
pub(crate) struct Place {
    prefix: Vec<String>,
    /// Whether Pods run there, and find the API server where Kubernetes tells them.
    has_pods: bool,
}

impl Place {
    pub(crate) fn here() -> Self {
        Self::default()
    }

    /// In the network namespace of the process with this id: a node's.
    pub(crate) fn node(pid: u32) -> Self {
        let prefix = vec!["nsenter".into(), format!("--net=/proc/{pid}/ns/net"), "--".into()];
        Self { prefix, has_pods: true }
    }

    pub(crate) fn has_pods(&self) -> bool {
        self.has_pods
    }

    /// GET in plain HTTP from there: the body of an answer 200.
    pub(crate) fn get(&self, address: SocketAddr, path: &str) -> Result<String, String> {
        if self.prefix.is_empty() {
            let (status, body) = plain::get(address, path)?;
            return if status == 200 { Ok(body) } else { Err(format!("{path} answers {status}")) };
        }
        let ran =
            run(self.command("busybox").args(["wget", "-q", "-O", "-"]).arg(format!("http://{address}{path}")), "");
        if ran.ok { Ok(ran.stdout) } else { Err(format!("{path}: {}", ran.stderr)) }
    }

    pub(crate) fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut words = self.prefix.iter();
        match words.next() {
            None => Command::new(program),
            Some(first) => {
                let mut command = Command::new(first);
                command.args(words).arg(program);
                command
            }
        }
    }
}

/// etcd, kube-apiserver and kube-controller-manager of one run, in a folder of their own.
#[derive(Debug)]
pub(crate) struct ControlPlane {
    pub(crate) place: Place,
    dir: PathBuf,
    /// Where etcd answers, in plain HTTP.
    pub(crate) etcd: String,
    pub(crate) api: Api,
    servers: Vec<Server>,
    /// How the API server was started.
    apiserver: Command,
}

impl ControlPlane {
    /// Starts the servers and waits until they are ready. The error says what is missing or what ended.
    pub(crate) fn start(name: &str, place: &Place) -> Result<Self, String> {
        for program in ["etcd", "kube-apiserver", "kubectl"] {
            tool(program)?;
        }
        let dir = run_folder(name);
        let mut last = String::new();
        // A free port may be taken before the server binds it.
        for attempt in 0..3 {
            let dir = dir.join(attempt.to_string());
            fs::create_dir_all(&dir).map_err(|error| error.to_string())?;
            match Self::start_once(place, dir) {
                Ok(started) => return Ok(started),
                Err(why) => last = why,
            }
        }
        // The binaries are there: this is a failure, not something to leave out.
        panic!("the control plane does not start: {last}");
    }

    fn start_once(place: &Place, dir: PathBuf) -> Result<Self, String> {
        let etcd_port = free_port();
        // Pods ask the address of the Service `kubernetes`, which the node has on its loopback: no proxy runs there.
        let port = if place.has_pods { 443 } else { free_port() };
        let peer = format!("http://127.0.0.1:{}", free_port());
        let etcd_url = format!("http://127.0.0.1:{etcd_port}");
        write_identity(&dir, port);
        let path = |file: &str| dir.join(file).display().to_string();

        let mut etcd = place.command(tool("etcd")?);
        etcd.args(["--unsafe-no-fsync", "--log-level=error", "--name=default"])
            .arg(format!("--data-dir={}", path("etcd")))
            .arg(format!("--listen-client-urls={etcd_url}"))
            .arg(format!("--advertise-client-urls={etcd_url}"))
            .arg(format!("--listen-peer-urls={peer}"))
            .arg(format!("--initial-advertise-peer-urls={peer}"))
            .arg(format!("--initial-cluster=default={peer}"));
        let etcd = Server::start("etcd", &etcd, &dir)?;

        let mut apiserver = place.command(tool("kube-apiserver")?);
        apiserver
            .args(["--authorization-mode=RBAC", "--allow-privileged=true"])
            .args(["--service-account-issuer=https://kubernetes.default.svc"])
            .args(["--kubelet-preferred-address-types=InternalIP,Hostname"])
            .arg(format!("--etcd-servers={etcd_url}"))
            .arg(format!("--secure-port={port}"))
            .arg(format!("--cert-dir={}", path("certs")))
            .arg(format!("--tls-cert-file={}", path("server.pem")))
            .arg(format!("--tls-private-key-file={}", path("server.key")))
            .arg(format!("--admission-control-config-file={}", path("admission.json")))
            .arg(format!("--client-ca-file={}", path("clients.pem")))
            .arg(format!("--token-auth-file={}", path("tokens.csv")))
            .arg(format!("--service-account-key-file={}", path("accounts.pub")))
            .arg(format!("--service-account-signing-key-file={}", path("accounts.key")));
        apiserver
            .arg(format!("--audit-policy-file={}", path("audit.json")))
            .arg(format!("--audit-log-path={}", path("audit.log")));
        apiserver.args(admission_policy_flags()?);
        if place.has_pods {
            apiserver.args([
                "--bind-address=0.0.0.0",
                "--advertise-address=10.99.0.1",
                "--enable-aggregator-routing=true",
                "--service-cluster-ip-range=10.96.0.0/20",
            ]);
        } else {
            apiserver.args(["--bind-address=127.0.0.1", "--disable-admission-plugins=ServiceAccount"]);
            // The API server calls a webhook at the address of its Service, which must not lead away from this machine.
            apiserver.arg("--service-cluster-ip-range=127.96.0.0/20");
        }
        let servers = vec![etcd, Server::start("kube-apiserver", &apiserver, &dir)?];

        let mut kubectl = place.command(tool("kubectl")?);
        kubectl.env("KUBECONFIG", path("kubeconfig")).env("HOME", &dir);
        let api = Api::start(kubectl, &dir)?;

        let mut started = Self { place: place.clone(), dir, etcd: etcd_url, api, servers, apiserver };
        started.await_ready()?;
        if has_controllers() {
            let controllers = started.start_controllers()?;
            started.servers.push(controllers);
        }
        Ok(started)
    }

    fn await_ready(&mut self) -> Result<(), String> {
        let started = Instant::now();
        loop {
            for server in &mut self.servers {
                server.check_alive()?;
            }
            let seen = self.api.read_text("/readyz").and_then(|_| self.try_get("namespace", "", "default"));
            let Err(why) = seen else { return Ok(()) };
            if started.elapsed() > PATIENCE {
                return Err(format!("not ready after {PATIENCE:?}: {why}"));
            }
            std::thread::park_timeout(Duration::from_millis(100));
        }
    }

    /// Kills the API server and starts it again: every watch drops. So does it with the controllers, which end by themselves
    /// where they had only begun.
    pub(crate) fn restart_apiserver(&mut self) {
        self.servers.truncate(1);
        self.servers.push(self.start_apiserver());
        self.await_ready().unwrap();
        if has_controllers() {
            let controllers = self.start_controllers().unwrap();
            self.servers.push(controllers);
        }
    }

    /// Starts an API server in place of one that has ended, and does not wait for it.
    pub(crate) fn start_apiserver(&self) -> Server {
        Server::start("kube-apiserver", &self.apiserver, &self.dir).unwrap()
    }

    pub(crate) fn start_scheduler(&self) -> Server {
        let mut scheduler = self.place.command(tool("kube-scheduler").unwrap());
        scheduler
            .args(["--leader-elect=false", "--bind-address=127.0.0.1"])
            .arg(format!("--secure-port={}", free_port()))
            .arg(format!("--cert-dir={}", self.folder().join("certs").display()))
            .arg(format!("--kubeconfig={}", self.kubeconfig().display()));
        Server::start("kube-scheduler", &scheduler, self.folder()).unwrap()
    }

    fn start_controllers(&self) -> Result<Server, String> {
        let mut controllers = self.place.command(tool("kube-controller-manager")?);
        controllers
            .args(["--leader-elect=false", "--bind-address=127.0.0.1", "--allocate-node-cidrs=false"])
            // A test that deletes many Pods would otherwise wait for the controllers' 20 requests a second.
            .args(["--kube-api-qps=200", "--kube-api-burst=300"])
            // An account for each controller, as every installer sets it up: by that its Pods are known.
            .arg("--use-service-account-credentials=true")
            .arg(format!("--secure-port={}", free_port()))
            .arg(format!("--cert-dir={}", self.dir.join("certs").display()))
            .arg(format!("--kubeconfig={}", self.kubeconfig().display()))
            .arg(format!("--root-ca-file={}", self.dir.join("authority.pem").display()))
            .arg(format!("--service-account-private-key-file={}", self.dir.join("accounts.key").display()));
        Server::start("kube-controller-manager", &controllers, &self.dir)
    }

    /// Returns true, after having said that `test` is left out, if the API server is older than 1.`minor`.
    pub(crate) fn is_older_than(&self, minor: u32, test: &str) -> bool {
        let version = self.api.read_json("/version").unwrap();
        let served: u32 = version["minor"].as_str().unwrap().trim_end_matches('+').parse().unwrap();
        if served < minor {
            left_out(test, &format!("on Kubernetes 1.{served}, since it needs 1.{minor}"));
        }
        served < minor
    }

    /// A folder for the files of a test; it goes with the run.
    pub(crate) fn folder(&self) -> &Path {
        &self.dir
    }

    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.dir.join("kubeconfig")
    }

    /// Runs kubectl with a home of its own, `stdin` as its input.
    pub(crate) fn kubectl(&self, args: &[&str], stdin: &str) -> Ran {
        self.client("kubectl", args, stdin)
    }

    /// Runs helm likewise.
    pub(crate) fn helm(&self, args: &[&str]) -> Ran {
        self.client("helm", args, "")
    }

    fn client(&self, program: &str, args: &[&str], stdin: &str) -> Ran {
        run(&mut self.command(program, args), stdin)
    }

    /// A client program as [`ControlPlane::kubectl`] runs it.
    pub(crate) fn command(&self, program: &str, args: &[&str]) -> Command {
        let mut command = self.place.command(tool(program).unwrap());
        command.args(args).env("KUBECONFIG", self.kubeconfig()).env("HOME", &self.dir);
        // Collecting garbage takes a third of a short run of kubectl.
        command.env("GOGC", "off").env("GOMEMLIMIT", "512MiB");
        for name in ["HELM_NAMESPACE", "HELM_DRIVER", "KUBECTL_EXTERNAL_DIFF", "NO_PROXY"] {
            command.env_remove(name);
        }
        command
    }

    /// Applies manifests to a namespace as a user would; they had to be admitted.
    #[track_caller]
    pub(crate) fn apply(&self, namespace: &str, manifests: &str) -> Ran {
        // kubectl 1.30 takes YAML that begins with a brace for JSON.
        let marker = if manifests.starts_with("{apiVersion") { "---\n" } else { "" };
        let ran = self.kubectl(&["apply", "-n", namespace, "-f", "-"], &format!("{marker}{manifests}"));
        assert!(ran.ok, "{}{}", ran.stdout, ran.stderr);
        ran
    }

    /// The stored object.
    #[track_caller]
    pub(crate) fn get(&self, kind: &str, namespace: &str, name: &str) -> Value {
        self.try_get(kind, namespace, name).unwrap()
    }

    pub(crate) fn try_get(&self, kind: &str, namespace: &str, name: &str) -> Result<Value, String> {
        self.api.get(kind, namespace, name)
    }

    pub(crate) fn list(&self, kind: &str, namespace: &str) -> Result<Vec<Value>, String> {
        self.api.list(kind, namespace)
    }

    /// Creates an object of a test's set-up. What a user would send goes through kubectl or Helm.
    #[track_caller]
    pub(crate) fn create(&self, namespace: &str, object: &Value) {
        let path = self.api.path_of(object["kind"].as_str().unwrap(), namespace).unwrap();
        self.api.send("POST", &path, &object.to_string()).unwrap().into_result().unwrap();
    }

    /// Likewise, but merges it into an object of that name if there is one.
    #[track_caller]
    pub(crate) fn create_or_patch(&self, namespace: &str, object: &Value) {
        let [kind, name] = [&object["kind"], &object["metadata"]["name"]].map(|text| text.as_str().unwrap());
        if self.try_get(kind, namespace, name).is_err() {
            return self.create(namespace, object);
        }
        let path = format!("{}/{name}", self.api.path_of(kind, namespace).unwrap());
        self.api.send("PATCH", &path, &object.to_string()).unwrap().into_result().unwrap();
    }

    /// Deletes an object of a test's set-up, and does not wait.
    pub(crate) fn delete(&self, kind: &str, namespace: &str, name: &str) -> Result<String, String> {
        self.api.send("DELETE", &format!("{}/{name}", self.api.path_of(kind, namespace)?), "")?.into_result()
    }

    /// Creates the namespace of one test. The control plane is fresh, so a test's own name is unique.
    #[track_caller]
    pub(crate) fn namespace(&self, name: &str) -> String {
        self.create("", &json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}));
        name.to_owned()
    }
}

/// Returns the flags that switch `MutatingAdmissionPolicy` on in the versions that have it as a beta.
fn admission_policy_flags() -> Result<&'static [&'static str], String> {
    const BETA: [&str; 2] =
        ["--feature-gates=MutatingAdmissionPolicy=true", "--runtime-config=admissionregistration.k8s.io/v1beta1=true"];
    let version = run(Command::new(tool("kube-apiserver")?).arg("--version"), "").stdout;
    Ok(if version.contains("v1.34.") || version.contains("v1.35.") { &BETA } else { &[] })
}

/// A folder of this run. Folders of runs that are over are removed on the way.
pub(crate) fn run_folder(name: &str) -> PathBuf {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    // Cargo gives unit tests no such folder.
    let base =
        Path::new(option_env!("CARGO_TARGET_TMPDIR").unwrap_or(concat!(env!("CARGO_MANIFEST_DIR"), "/target/tmp")))
            .join("e2e");
    fs::create_dir_all(&base).unwrap();
    for entry in fs::read_dir(&base).unwrap().flatten() {
        let owner = entry.file_name().to_string_lossy().split('-').next().and_then(|pid| pid.parse().ok());
        if owner.and_then(Pid::from_raw).is_some_and(|pid| test_kill_process(pid) == Err(Errno::SRCH)) {
            drop(fs::remove_dir_all(entry.path()));
        }
    }
    let count = COUNT.fetch_add(1, Ordering::Relaxed);
    let folder = base.join(format!("{}-{count}-{name}", std::process::id()));
    fs::create_dir_all(&folder).unwrap();
    folder
}

/// Logs users' writes of sets with the webhooks' annotations, and the webhook's lists of workloads and Services, to `audit.log`.
fn audit_policy() -> Value {
    let sets = json!([{"group": "apps", "resources": ["statefulsets"]}]);
    let workloads = json!({"group": "apps", "resources": ["statefulsets", "deployments"]});
    let services = json!({"group": "", "resources": ["services"]});
    let autoscalers = json!({"group": "autoscaling.k8s.io"});
    let webhook = "system:serviceaccount:plimsoll-system:plimsoll";
    json!({
        "apiVersion": "audit.k8s.io/v1",
        "kind": "Policy",
        "omitStages": ["RequestReceived"],
        "rules": [
            {"level": "Metadata", "users": ["admin"], "verbs": ["create", "update", "patch"], "resources": sets},
            {"level": "Metadata", "users": [webhook], "verbs": ["list"], "resources": [workloads, services, autoscalers]},
            {"level": "None"},
        ],
    })
}

/// The API server shows webhooks a certificate, to those that ask for one: as docs/security.md says, but to all alike.
fn admission_configuration(webhooks: &Path) -> Value {
    let plugins = ["ValidatingAdmissionWebhook", "MutatingAdmissionWebhook"].map(|name| {
        json!({"name": name, "configuration": {
            "apiVersion": "apiserver.config.k8s.io/v1",
            "kind": "WebhookAdmissionConfiguration",
            "kubeConfigFile": webhooks,
        }})
    });
    json!({
        "apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration", "plugins": plugins,
    })
}

fn write_identity(dir: &Path, port: u16) {
    let identity = Identity::for_loopback();
    let accounts = rcgen::KeyPair::generate().unwrap();
    let (clients, clients_key) = identity::authority("authority of the clients");
    let kubeconfig = json!({
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "tests",
        "clusters": [{"name": "tests", "cluster": {
            "server": format!("https://127.0.0.1:{port}"),
            "certificate-authority": dir.join("authority.pem"),
        }}],
        "users": [{"name": "admin", "user": {"token": TOKEN}}],
        "contexts": [{"name": "tests", "context": {"cluster": "tests", "user": "admin"}}],
    });
    let shown = json!({
        "apiVersion": "v1",
        "kind": "Config",
        "users": [{"name": "*", "user": {
            "client-certificate": dir.join("server.pem"),
            "client-key": dir.join("server.key"),
        }}],
    });
    for (file, text) in [
        ("webhooks.kubeconfig", shown.to_string()),
        ("admission.json", admission_configuration(&dir.join("webhooks.kubeconfig")).to_string()),
        ("authority.pem", identity.authority),
        ("clients.pem", clients.self_signed(&clients_key).unwrap().pem()),
        ("clients.key", clients_key.serialize_pem()),
        ("server.pem", identity.certificate),
        ("server.key", identity.key),
        ("accounts.key", accounts.serialize_pem()),
        ("accounts.pub", accounts.public_key_pem()),
        ("tokens.csv", format!("{TOKEN},admin,admin,\"system:masters\"\n")),
        ("kubeconfig", kubeconfig.to_string()),
        ("audit.json", audit_policy().to_string()),
    ] {
        fs::write(dir.join(file), text).unwrap();
    }
}
