//! The real binary as a webhook of a control plane, as the shipped files install it: rights from
//! `deploy/manifests/rbac.yaml`, a certificate from `certs/self-signed.sh`, configurations from `plimsoll generate
//! manifests` for its mode. It runs as a process and not as Pods, so they name a URL; since tests share one API
//! server they are renamed, and restricted to namespaces that carry the webhook's label.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

use base64::Engine as _;
use serde_json::{Value, json};

use super::control_plane::{ControlPlane, PATIENCE, Server, has_controllers, run, shared, wait_until};
use super::left_out::left_out;
use super::policy::RULES_IN_CLUSTER_TESTS;
use super::releases::documents;
use super::settings::TestSettings;

/// The label that puts a namespace under a webhook of the tests.
const LABEL: &str = "plimsoll.dev/tests";
const SYSTEM: &str = "plimsoll-system";
/// Both hooks have something to say about it, whatever the profile.
const PROBE: &str = r#"
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: probe-of-the-tests}
spec:
  replicas: 0
  serviceName: ""
  selector: {matchLabels: {app: probe-of-the-tests}}
  template:
    metadata: {labels: {app: probe-of-the-tests}}
    spec:
      containers:
        - name: redis
          image: redis:7.4
          args: [--maxmemory, 1gb]
          resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
          livenessProbe: {tcpSocket: {port: 6379}}
"#;

/// The settings of the tests of single cases, which no later rule changes.
pub(crate) const BASELINE: TestSettings = TestSettings::profile("baseline").with_only(&RULES_IN_CLUSTER_TESTS);
pub(crate) const PRODUCTION: TestSettings = TestSettings::profile("production").with_only(&RULES_IN_CLUSTER_TESTS);

/// The options of `plimsoll serve`.
#[derive(Debug, Clone, Default)]
pub(crate) struct Serve {
    settings: Option<TestSettings>,
    /// The registration follows these two.
    mode: Option<&'static str>,
    enforce_label: Option<&'static str>,
    flags: Vec<String>,
}

impl From<TestSettings> for Serve {
    fn from(settings: TestSettings) -> Self {
        Self { settings: Some(settings), ..Self::default() }
    }
}

impl Serve {
    pub(crate) fn policy(file: &str) -> Self {
        Self::default().flags(&["--policy", file])
    }

    pub(crate) fn mode(self, mode: &'static str) -> Self {
        Self { mode: Some(mode), ..self }
    }

    pub(crate) fn enforce_label(self, label: &'static str) -> Self {
        Self { enforce_label: Some(label), ..self }
    }

    /// Adds flags that only the process gets.
    pub(crate) fn flags(mut self, flags: &[&str]) -> Self {
        self.flags.extend(flags.iter().map(|&flag| flag.to_owned()));
        self
    }

    fn arguments(&self) -> Vec<String> {
        let mut arguments = self.settings.map(TestSettings::flags).unwrap_or_default();
        arguments.extend(self.mode.map(|mode| format!("--mode={mode}")));
        arguments.extend(self.enforce_label.map(|label| format!("--enforce-label={label}")));
        arguments.extend_from_slice(&self.flags);
        arguments
    }
}

/// A running webhook and its configurations, both gone when dropped.
#[derive(Debug)]
pub(crate) struct Webhook {
    pub(crate) cluster: &'static ControlPlane,
    name: String,
    folder: PathBuf,
    program: PathBuf,
    options: Serve,
    server: Option<Server>,
    listen: SocketAddr,
    metrics: SocketAddr,
}

/// The shared webhook under the settings of `init`, or `None` after having said that `test` is left out.
pub(crate) fn recommended(test: &str) -> Option<&'static Webhook> {
    static WEBHOOK: OnceLock<Webhook> = OnceLock::new();
    let cluster = with_controllers(test)?;
    Some(WEBHOOK.get_or_init(|| Webhook::start(cluster, "recommended", TestSettings::recommended())))
}

/// Likewise under [`BASELINE`].
pub(crate) fn baseline(test: &str) -> Option<&'static Webhook> {
    static WEBHOOK: OnceLock<Webhook> = OnceLock::new();
    let cluster = with_controllers(test)?;
    Some(WEBHOOK.get_or_init(|| Webhook::start(cluster, "baseline", BASELINE)))
}

/// Likewise under [`PRODUCTION`].
pub(crate) fn production(test: &str) -> Option<&'static Webhook> {
    static WEBHOOK: OnceLock<Webhook> = OnceLock::new();
    let cluster = with_controllers(test)?;
    Some(WEBHOOK.get_or_init(|| Webhook::start(cluster, "production", PRODUCTION)))
}

/// The control plane with the controllers, which write revisions; or `None` after having said so.
pub(crate) fn with_controllers(test: &str) -> Option<&'static ControlPlane> {
    if !has_controllers() {
        left_out(test, "kube-controller-manager is absent");
        return None;
    }
    let openssl = Command::new("openssl").arg("version").output();
    if !openssl.is_ok_and(|ran| ran.status.success()) {
        left_out(test, "openssl is absent");
        return None;
    }
    shared(test)
}

impl Webhook {
    /// Starts `plimsoll serve`, waits until it is ready, and registers it.
    pub(crate) fn start(cluster: &'static ControlPlane, name: &str, options: impl Into<Serve>) -> Self {
        Self::start_program(cluster, name, env!("CARGO_BIN_EXE_plimsoll").into(), options)
    }

    /// The same with any build of Plimsoll.
    pub(crate) fn start_program(
        cluster: &'static ControlPlane,
        name: &str,
        program: PathBuf,
        options: impl Into<Serve>,
    ) -> Self {
        install(cluster);
        let options: Serve = options.into();
        if let Some(settings) = options.settings.filter(|settings| settings.rules.is_some()) {
            restrict(cluster, name, settings);
        }
        let folder = cluster.folder().join(format!("webhook-{name}"));
        fs::create_dir_all(&folder).unwrap();
        certify(cluster, name, &folder);
        write_kubeconfig(cluster, &folder);
        let nowhere = SocketAddr::from(([127, 0, 0, 1], 0));
        let mut webhook = Self {
            cluster,
            name: name.to_owned(),
            folder,
            program,
            options,
            server: None,
            listen: nowhere,
            metrics: nowhere,
        };
        webhook.serve();
        webhook.register();
        webhook
    }

    fn serve(&mut self) {
        let log = self.folder.join("plimsoll.log");
        drop(fs::remove_file(&log));
        let mut command = self.cluster.place.command(&self.program);
        command.env("MIMALLOC_PURGE_DELAY", "0").env("MIMALLOC_ALLOW_THP", "0"); // As the shipped Deployment does.
        let path = |file: &str| self.folder.join(file);
        command.arg("serve").arg("--listen").arg(self.listen.to_string());
        command.args(["--metrics-listen", "127.0.0.1:0", "--log-format", "json", "--shutdown-delay", "0"]);
        command.arg("--tls-cert").arg(path("tls.crt")).arg("--tls-key").arg(path("tls.key"));
        command.arg("--kubeconfig").arg(path("kubeconfig")).args(self.options.arguments());
        let mut server = Server::start("plimsoll", &command, &self.folder).unwrap();
        let (listen, metrics) = wait_until("the webhook", PATIENCE, || {
            server.check_alive()?;
            let serving = server.log().lines().find_map(|line| serde_json::from_str::<Value>(line).ok());
            let fields = serving.map(|line| line["fields"].clone()).unwrap_or_default();
            let address = |key: &str| fields[key].as_str().and_then(|text| text.parse::<SocketAddr>().ok());
            let addresses = address("listen").zip(address("metrics")).ok_or("no addresses in its log")?;
            self.cluster.place.get(addresses.1, "/readyz").map(|_| addresses)
        });
        (self.server, self.listen, self.metrics) = (Some(server), listen, metrics);
    }

    /// Another process with other options, once the API server asks it about this namespace.
    #[track_caller]
    pub(crate) fn restart(&mut self, options: impl Into<Serve>, namespace: &str) {
        if let Some(mut server) = self.server.take() {
            server.terminate();
        }
        self.options = options.into();
        self.revive(namespace);
    }

    /// Ends the process as `kill -9` does. The configurations stay.
    pub(crate) fn kill(&mut self) {
        self.server = None;
    }

    /// The same process again, likewise. Its old port may be somebody else's by now, so it gets another.
    #[track_caller]
    pub(crate) fn revive(&mut self, namespace: &str) {
        self.listen.set_port(0);
        self.serve();
        self.register();
        self.await_asked(namespace);
    }

    /// Creates the configurations, or renews the address in them.
    pub(crate) fn register(&self) {
        for configuration in self.configurations() {
            self.cluster.create_or_patch("", &configuration);
        }
    }

    /// Deletes them.
    pub(crate) fn unregister(&self) {
        let name = self.configuration();
        for kind in ["mutatingwebhookconfiguration", "validatingwebhookconfiguration"] {
            if let Err(why) = self.cluster.delete(kind, "", &name) {
                assert!(why.contains("NotFound"), "{why}");
            }
        }
    }

    /// Deletes that of the mutating webhook, and waits until the API server asks the other alone about this namespace.
    #[track_caller]
    pub(crate) fn leave_mutating(&self, namespace: &str) {
        self.cluster.kubectl(&["delete", "mutatingwebhookconfiguration", &self.configuration()], "").done();
        let mutated = || self.reviews(&[r#"hook="mutate""#]);
        wait_until("the API server to ask one hook", PATIENCE, || {
            let before = mutated();
            // What the other would have put right the validating one tells too: only the count tells them apart.
            let [_, is_validated] = self.heard(namespace);
            if is_validated && mutated() == before { Ok(()) } else { Err("it asks the mutating one".to_owned()) }
        });
    }

    fn mode(&self) -> &str {
        self.options.mode.unwrap_or("enforce")
    }

    fn configuration(&self) -> String {
        format!("plimsoll-tests-{}", self.name)
    }

    /// The shipped configurations with a URL, another name and one more restriction.
    fn configurations(&self) -> Vec<Value> {
        let mut options = vec!["--mode", self.mode()];
        if let Some(label) = self.options.enforce_label {
            options.extend(["--enforce-label", label]);
        }
        let mut items = generate_with(&options, &self.folder.join("trusted.crt"));
        items.retain(|object| object["webhooks"].is_array());
        for item in &mut items {
            item["metadata"]["name"] = json!(self.configuration());
            // The audits of other tests would take it for the cluster's own, which leaves their namespaces out.
            item["metadata"]["labels"] = json!({});
            for hook in item["webhooks"].as_array_mut().unwrap() {
                if self.cluster.place.has_pods() {
                    // A node that starts many Pods leaves the webhook little of its processors.
                    hook["timeoutSeconds"] = json!(20);
                }
                let config = hook["clientConfig"].as_object_mut().unwrap();
                let service = config.remove("service").unwrap();
                let path = service["path"].as_str().unwrap();
                config.insert("url".to_owned(), json!(format!("https://{}{path}", self.listen)));
                let covered = json!({"key": LABEL, "operator": "In", "values": [self.name]});
                // Our own kinds are asked about wherever they are.
                if let Some(expressions) = hook.pointer_mut("/namespaceSelector/matchExpressions") {
                    expressions.as_array_mut().unwrap().push(covered);
                }
            }
        }
        items
    }

    /// Creates a namespace under this webhook.
    pub(crate) fn namespace(&self, name: &str) -> String {
        let namespace = self.cluster.namespace(name);
        self.cover(&namespace);
        namespace
    }

    /// Puts a namespace under this webhook, and waits until the API server asks both hooks.
    #[track_caller]
    pub(crate) fn cover(&self, namespace: &str) {
        self.label(namespace);
        self.await_asked(namespace);
    }

    pub(crate) fn label(&self, namespace: &str) {
        let patch = json!({"metadata": {"labels": {LABEL: self.name}}}).to_string();
        let path = format!("/api/v1/namespaces/{namespace}");
        self.cluster.api.send("PATCH", &path, &patch).unwrap().into_result().unwrap();
    }

    /// Waits until the API server asks both hooks about this namespace.
    #[track_caller]
    pub(crate) fn await_asked(&self, namespace: &str) {
        wait_until("the API server to ask both hooks", PATIENCE, || {
            let heard = self.heard(namespace);
            if heard == [true, true] { Ok(()) } else { Err(format!("mutate, validate: {heard:?}")) }
        });
    }

    /// Waits until it asks neither.
    #[track_caller]
    pub(crate) fn await_silence(&self, namespace: &str) {
        wait_until("the API server to ask no hook", PATIENCE, || {
            let heard = self.heard(namespace);
            if heard == [false, false] { Ok(()) } else { Err(format!("mutate, validate: {heard:?}")) }
        });
    }

    /// Whether the mutating and the validating hook are asked about the probe: they have a word to say about it, or, under
    /// `observe`, count it.
    fn heard(&self, namespace: &str) -> [bool; 2] {
        const HOOKS: [&str; 2] = [r#"hook="mutate""#, r#"hook="validate""#];
        let silent = self.mode() == "observe";
        let before = if silent { HOOKS.map(|hook| self.reviews(&[hook])) } else { [0, 0] };
        let send = |probe: &str| {
            let path = format!("/apis/apps/v1/namespaces/{namespace}/statefulsets?dryRun=All");
            let response = self.cluster.api.send("POST", &path, probe).unwrap();
            // The mark of an admitted object may name rules too.
            response.head.clone() + &response.into_result().err().unwrap_or_default()
        };
        let mut said = send(PROBE);
        if silent {
            return std::array::from_fn(|index| self.reviews(&[HOOKS[index]]) > before[index]);
        }
        // A denial comes alone, so only an admitted probe shows the mutation.
        if said.contains("Plimsoll refused") {
            said += &send(&PROBE.replace("1gb", "100mb, --save, '', --requirepass, probe"));
        }
        ["probe-delay-short", "maxmemory-above-ratio"].map(|rule| said.contains(rule))
    }

    /// Waits until its index holds the workloads of the cluster.
    #[track_caller]
    pub(crate) fn await_index(&self) {
        wait_until("the index", PATIENCE, || {
            let is_ready = self.log().iter().any(|line| line["fields"]["message"] == "indexed");
            if is_ready { Ok(()) } else { Err("its log does not say `indexed`".to_owned()) }
        });
    }

    /// The lines of its log.
    pub(crate) fn log(&self) -> Vec<Value> {
        let log = self.server.as_ref().map(Server::log).unwrap_or_default();
        log.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    }

    /// The webhook's own counts.
    pub(crate) fn metrics(&self) -> String {
        self.cluster.place.get(self.metrics, "/metrics").unwrap()
    }

    /// How many reviews of these words of a label set were answered (`kind="ConfigMap"`).
    pub(crate) fn reviews(&self, labels: &[&str]) -> u64 {
        let metrics = self.metrics();
        let lines = metrics.lines().filter(|line| line.starts_with("plimsoll_reviews_total{"));
        let wanted = lines.filter(|line| labels.iter().all(|label| line.contains(label)));
        wanted.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum()
    }
}

impl Drop for Webhook {
    fn drop(&mut self) {
        let name = self.configuration();
        for kind in ["mutatingwebhookconfiguration", "validatingwebhookconfiguration"] {
            drop(self.cluster.delete(kind, "", &name));
        }
        let policy = format!("tests-{}", self.name);
        drop(self.cluster.delete("redispolicy", "", &policy));
    }
}

/// What a base64 text says.
pub(crate) fn decoded(text: &str) -> Vec<u8> {
    base64::engine::general_purpose::STANDARD.decode(text).unwrap()
}

pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// What is registered for a mode.
pub(crate) fn webhook_configurations(mode: &str, trusted: &Path) -> Vec<Value> {
    let mut objects = generated_manifests(mode, trusted);
    objects.retain(|object| object["webhooks"].is_array());
    objects
}

/// What installs Plimsoll in a mode.
pub(crate) fn generated_manifests(mode: &str, trusted: &Path) -> Vec<Value> {
    generate_with(&["--mode", mode], trusted)
}

fn generate_with(options: &[&str], trusted: &Path) -> Vec<Value> {
    let mut generate = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
    generate.args(["generate", "manifests", "--ca-bundle"]).arg(trusted).args(options);
    documents(&run(&mut generate, "").done())
}

/// Our kinds, the namespace and the rights, once a control plane.
pub(crate) fn install(cluster: &ControlPlane) {
    static INSTALLED: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());
    // Held until all is there: another webhook needs it too.
    let mut installed = INSTALLED.lock().unwrap_or_else(PoisonError::into_inner);
    if installed.iter().any(|folder| folder == cluster.folder()) {
        return;
    }
    let definitions = root().join("deploy/crds");
    cluster.kubectl(&["apply", "--server-side", "-f", definitions.to_str().unwrap()], "").done();
    for kind in ["redispolicies", "redispolicyexceptions"] {
        wait_until("our kinds to be served", PATIENCE, || cluster.list(kind, "default"));
    }
    for file in ["namespace.yaml", "rbac.yaml"] {
        let path = root().join("deploy/manifests").join(file);
        cluster.kubectl(&["apply", "-f", path.to_str().unwrap()], "").done();
    }
    installed.push(cluster.folder().to_owned());
}

/// Turns off the other rules in the namespaces of this webhook.
fn restrict(cluster: &ControlPlane, name: &str, settings: TestSettings) {
    static PRIORITY: AtomicU32 = AtomicU32::new(1);
    // No two policies may have the same; those of the tests themselves are far above.
    let priority = PRIORITY.fetch_add(1, Ordering::Relaxed);
    let spec = json!({"priority": priority, "match": {"namespaceSelector": {"matchLabels": {LABEL: name}}}});
    cluster.create("", &settings.policy(&format!("tests-{name}"), spec));
}

/// Runs the shipped recipe, stores its Secret, and writes what the Secret then holds as a mount would.
fn certify(cluster: &ControlPlane, name: &str, folder: &Path) {
    let made = folder.join("made");
    let mut recipe = Command::new(root().join("certs/self-signed.sh"));
    run(recipe.arg("--out").arg(&made).args(["--host", "127.0.0.1"]), "").done();
    fs::copy(made.join("trusted.crt"), folder.join("trusted.crt")).unwrap();
    let mut secret = documents(&fs::read_to_string(made.join("secret.yaml")).unwrap()).remove(0);
    let stored = format!("{}-{name}", secret["metadata"]["name"].as_str().unwrap());
    secret["metadata"]["name"] = json!(stored);
    cluster.create(SYSTEM, &secret);
    let stored = cluster.get("secret", SYSTEM, &stored);
    for file in ["tls.crt", "tls.key"] {
        fs::write(folder.join(file), decoded(stored["data"][file].as_str().unwrap())).unwrap();
    }
}

/// How the `ServiceAccount` reaches the API server.
fn write_kubeconfig(cluster: &ControlPlane, folder: &Path) {
    let token = cluster.kubectl(&["create", "token", "plimsoll", "-n", SYSTEM, "--duration=2h"], "").done();
    let mut kubeconfig: Value = serde_json::from_str(&fs::read_to_string(cluster.kubeconfig()).unwrap()).unwrap();
    kubeconfig["users"][0]["user"] = json!({"token": token.trim()});
    fs::write(folder.join("kubeconfig"), kubeconfig.to_string()).unwrap();
}
