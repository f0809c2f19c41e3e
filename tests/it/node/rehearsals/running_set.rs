//! Three servers and three Sentinels on the node, from a manifest or a public chart, with the repository that `fix` edits.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::time::Instant;

use serde_json::{Value, json};

use super::files::{pod_of, push};
use super::site::{PATIENCE, Site};
use crate::support::control_plane::wait_until;
use crate::support::settings::TestSettings;

/// The number of servers, and that of Sentinels.
const PODS: usize = 3;
const MOST_STARTS: usize = 4;
const INSTALL: &str = "helm upgrade --install store repository/chart -f repository/values.yaml -f stand-ins.yaml";

const SETTINGS: TestSettings = TestSettings::profile("production");
const IGNORED: &str = r#"
[[ignore]]
rule = "cpu-request-low"
reason = "the node has too few processors"
"#;

/// An entry of tests/node/rehearsals/releases.yaml.
pub(super) struct Release {
    pub(super) name: String,
    pub(super) chart: PathBuf,
    pub(super) plan: Value,
}

pub(super) struct RunningSet<'a> {
    pub(super) site: Site<'a>,
    /// `None` for the manifests of the site.
    pub(super) release: Option<Release>,
    started: Instant,
}

impl<'a> RunningSet<'a> {
    /// Deploys the set, and waits until it holds data.
    pub(super) fn open(site: Site<'a>, release: Option<Release>) -> Self {
        let mut set = Self { site, release, started: Instant::now() };
        set.create_repository();
        set.provide_volumes();
        set.start();
        set.site.await_writes(500);
        set
    }

    fn create_repository(&mut self) {
        let site = &mut self.site;
        let repository = site.folder.join("repository");
        site.shell("git init -q repository").done();
        let Some(Release { chart, plan, .. }) = &self.release else {
            return fs::write(repository.join("plimsoll.toml"), SETTINGS.toml() + IGNORED).unwrap();
        };
        site.files.objects.clear();
        pod_of(&mut site.files.web)["containers"][0]["env"] = json!([
            {"name": "REDIS_SENTINELS", "value": plan["sentinels"]}, {"name": "REDIS_MASTER_NAME", "value": plan["master"]}]);
        site.shell(&format!("cp -r '{}' repository/chart", chart.display())).done();
        let settings = format!(
            "{}{IGNORED}\n[[chart]]\npath = \"chart\"\nvalues = [\"values.yaml\"]\nrelease-name = \"store\"\nnamespace = \"{}\"\n",
            SETTINGS.toml(),
            site.namespace
        );
        fs::write(repository.join("plimsoll.toml"), settings).unwrap();
        fs::write(repository.join("values.yaml"), serde_saphyr::to_string(&plan["values"]).unwrap()).unwrap();
        fs::write(site.folder.join("stand-ins.yaml"), plan["standIns"].to_string()).unwrap();
    }

    /// Makes volumes that any user can write to, since `fsGroup` does not apply to folders of the node.
    fn provide_volumes(&self) {
        for number in 0..PODS {
            let name = format!("{}-{number}", self.site.namespace);
            let folder = self.site.folder.join(&name);
            fs::create_dir(&folder).unwrap();
            fs::set_permissions(&folder, fs::Permissions::from_mode(0o777)).unwrap();
            let spec = json!({"hostPath": {"path": folder}, "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "10Gi"}});
            let volume =
                json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec});
            self.site.apply(&[volume]);
        }
    }

    pub(super) fn master_name(&self) -> &str {
        self.release.as_ref().map_or("main", |release| release.plan["master"].as_str().unwrap())
    }

    /// Starts the servers, then Sentinels that have their own workload, and then the application.
    pub(super) fn start(&self) {
        if let Some(release) = &self.release {
            self.install_until_one_master(release);
        } else {
            let mut objects = self.site.files.objects.clone();
            objects.retain(|object| object["metadata"]["name"] == "store");
            self.site.apply(&objects);
            wait_until("the servers", PATIENCE, || self.check_servers());
        }
        self.deploy();
        self.site.start_application();
    }

    /// Repeats the start while it gives several masters, as the steps of a planned stop say.
    fn install_until_one_master(&self, release: &Release) {
        if let Some(value) = release.plan["splitBy"].as_str() {
            assert!(self.install_and_count_masters(&format!("--set {value}")) > 1);
            self.delete_stateful_sets();
        }
        for _ in 0..MOST_STARTS {
            if self.install_and_count_masters("") == 1 {
                return;
            }
            self.delete_stateful_sets();
        }
        panic!("{} did not start with one master", release.name);
    }

    fn install_and_count_masters(&self, options: &str) -> usize {
        self.site.shell(&format!("{INSTALL} {options}")).done();
        wait_until("the servers", PATIENCE, || self.site.check_rollouts("statefulsets"));
        self.ask_servers("INFO replication").concat().matches("role:master").count()
    }

    fn delete_stateful_sets(&self) {
        self.site.shell("kubectl delete statefulsets --all --cascade=foreground").done();
    }

    /// Takes the steps of the page of `auth-missing`.
    pub(super) fn stop(&self) {
        self.site.stop_application();
        wait_until("the replicas to be in sync", PATIENCE, || {
            self.check_servers()?;
            let mut sizes = self.ask_servers("DBSIZE");
            sizes.dedup();
            if sizes.len() == 1 { Ok(()) } else { Err(sizes.concat()) }
        });
        assert_eq!(self.ask_servers("SAVE"), ["OK\n"; PODS]);
        self.delete_stateful_sets();
    }

    fn deploy(&self) {
        self.site.files.write(&self.site.folder.join("repository"));
        let servers = match self.release {
            Some(_) => INSTALL,
            None => "kubectl apply -f repository/redis.yaml",
        };
        self.site.shell(&format!("{servers} && kubectl apply -f repository/web.yaml")).done();
        self.await_set();
    }

    /// Deploys all files at once, and counts the keys when the set is whole again.
    #[expect(clippy::print_stdout, reason = "the time of each step, for `--nocapture`")]
    pub(super) fn roll_out(&self, change: &str) {
        self.deploy();
        self.site.count_keys();
        let (namespace, keys) = (&self.site.namespace, self.ask_servers("DBSIZE").remove(0));
        println!(
            "{namespace} kept its {} keys through {change}, at {} s",
            keys.trim(),
            self.started.elapsed().as_secs()
        );
    }

    pub(super) fn restart_last_server(&self) {
        let pods = self.site.list("pods").unwrap();
        let mut names = pods.iter().map(|pod| pod["metadata"]["name"].as_str().unwrap());
        let last = names.rfind(|name| name.starts_with("store")).unwrap();
        self.site.shell(&format!("kubectl delete pod {last}")).done();
        self.roll_out("a restart");
    }

    /// Gives the password to the application and to the rehearsal itself.
    pub(super) fn log_in_with(&mut self, password: &str) {
        self.site.password = Some(password.to_owned());
        let variables = &mut pod_of(&mut self.site.files.web)["containers"][0]["env"];
        push(variables, json!({"name": "REDIS_PASSWORD", "value": password}));
    }

    /// Runs a command in the repository, takes in its edits, and returns what it printed.
    pub(super) fn run(&mut self, command: &str) -> String {
        let repository = self.site.folder.join("repository");
        self.site.files.write(&repository);
        let ran = self.site.shell(&format!("cd repository && {command}; [ $? != 2 ]"));
        assert!(ran.ok, "{command}: {ran:?}");
        self.site.files.read(&repository);
        ran.stdout + &ran.stderr
    }

    /// Returns the manifests and the values.
    pub(super) fn read_files(&self) -> String {
        let values = fs::read_to_string(self.site.folder.join("repository/values.yaml")).unwrap_or_default();
        json!(self.site.files.objects).to_string() + &values
    }

    pub(super) fn find_advice(&mut self, rule: &str) -> Option<String> {
        let printed = self.run("plimsoll check . -o json 2>/dev/null");
        let report: Value = serde_json::from_str(&printed).unwrap_or_else(|_| panic!("{printed}"));
        let finding = report["findings"].as_array().unwrap().iter().find(|finding| finding["rule"] == rule)?;
        Some(finding["fix"]["description"].as_str().unwrap().to_owned())
    }

    /// Lists the addresses of the Pods whose names begin so.
    pub(super) fn list_addresses(&self, prefix: &str) -> Vec<String> {
        let mut addresses = Vec::new();
        for pod in self.site.list("pods").unwrap_or_default() {
            let is_named = pod["metadata"]["name"].as_str().is_some_and(|name| name.starts_with(prefix));
            if is_named && pod["metadata"]["deletionTimestamp"].is_null() {
                addresses.extend(pod["status"]["podIP"].as_str().map(str::to_owned));
            }
        }
        addresses
    }

    pub(super) fn ask_servers(&self, command: &str) -> Vec<String> {
        let mut replies = Vec::new();
        for address in self.list_addresses("store") {
            replies.push(self.site.shell(&format!("{} {command}", self.site.redis_cli(&address))).stdout);
        }
        replies
    }

    fn check_servers(&self) -> Result<(), String> {
        self.site.check_rollouts("statefulsets")?;
        let replies = self.ask_servers("INFO replication").concat();
        let is_joined =
            replies.matches("role:master").count() == 1 && replies.matches("master_link_status:up").count() == PODS - 1;
        if is_joined { Ok(()) } else { Err(replies) }
    }

    /// Succeeds if each Sentinel reaches the master and all its replicas.
    fn check_sentinels(&self) -> Result<(), String> {
        let (prefix, port) = if self.release.is_some() { ("store", 26379) } else { ("watchers", 5000) };
        for address in self.list_addresses(prefix) {
            let (client, name) = (format!("timeout 10 redis-cli -h {address} -p {port}"), self.master_name());
            let seen =
                self.site.shell(&format!("{client} SENTINEL MASTER {name}; {client} SENTINEL REPLICAS {name}")).stdout;
            if !seen.contains("flags\nmaster\n") || seen.matches("flags\nslave\n").count() < PODS - 1 {
                return Err(seen);
            }
        }
        Ok(())
    }

    /// Waits for one master with its replicas, and until each Sentinel reaches them all.
    fn await_set(&self) {
        wait_until(&format!("a whole set in {}", self.site.namespace), PATIENCE, || {
            self.check_servers()?;
            self.site.check_rollouts("deployments")?;
            self.check_sentinels()
        });
    }
}
