//! Other people's deployments under the profile `bounded`: each starts, is sent more data than its limit holds, and is not
//! killed. `PLIMSOLL_DEPLOYMENTS` names a folder with one file for each.
//!
//! The node has one image of Redis, one machine and no provisioner, so images, affinities and storage classes are replaced.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use regex::Regex;
use serde_json::{Value, json};

use super::rehearsals::find_programs;
use super::{Node, PATIENCE};
use crate::cluster::manifests::{list, without_namespace};
use crate::support::control_plane::wait_until;
use crate::support::left_out::left_out;
use crate::support::settings::TestSettings;
use crate::support::webhook::Webhook;

const TEST: &str = "public_deployments_are_filled_past_their_limit_and_not_killed";
const VALUE_BYTES: u64 = 100_000;

struct Deployment {
    node: &'static Node,
    namespace: String,
    password: Option<String>,
}

impl Deployment {
    /// Creates the workloads one after the other, since Sentinels look for a master at their start.
    fn install(node: &'static Node, namespace: String, text: &str) -> Self {
        let text = text.replace(".default.svc", &format!(".{namespace}.svc")).replace("#!/bin/bash", "#!/bin/sh");
        let mut objects = without_namespace(&text);
        objects.iter_mut().for_each(fit_to_node);
        let configuration: String = objects.iter().flat_map(list_texts).collect();
        let deployment = Self { node, namespace, password: find_password(&configuration) };

        let (workloads, mut others): (Vec<Value>, Vec<Value>) =
            objects.into_iter().partition(|it| it["apiVersion"] == "apps/v1");
        others.extend((0..6).map(|number| deployment.make_volume(number)));
        node.cluster.apply(&deployment.namespace, &list(&others));
        for workload in workloads {
            node.cluster.apply(&deployment.namespace, &workload.to_string());
            let words = ["rollout", "status", "--timeout=240s", "-n", &deployment.namespace, "-f", "-"];
            node.cluster.kubectl(&words, &workload.to_string()).done();
        }
        deployment
    }

    fn make_volume(&self, number: usize) -> Value {
        let name = format!("{}-{number}", self.namespace);
        json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": {
            "accessModes": ["ReadWriteOnce", "ReadWriteMany"], "capacity": {"storage": "100Gi"},
            "hostPath": {"path": self.node.cluster.folder().join(&name), "type": "DirectoryOrCreate"}}})
    }

    fn list_pods(&self) -> Vec<Value> {
        let printed = self.node.cluster.kubectl(&["get", "pods", "-n", &self.namespace, "-o=json"], "").done();
        serde_json::from_str::<Value>(&printed).unwrap()["items"].as_array().unwrap().clone()
    }

    fn redis_cli(&self, pod: &Value, words: &str, stdin: &str) -> String {
        let login = self.password.as_ref().map(|password| format!("REDISCLI_AUTH='{password}' ")).unwrap_or_default();
        let script = format!("{login}redis-cli {words} 2>/dev/null; true");
        let name = pod["metadata"]["name"].as_str().unwrap();
        self.node.cluster.kubectl(&["exec", "-i", "-n", &self.namespace, name, "--", "sh", "-c", &script], stdin).stdout
    }

    fn read_info(&self, pod: &Value, field: &str) -> Option<u64> {
        let info = self.redis_cli(pod, "info everything", "");
        info.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':')?.trim().parse().ok())
    }

    /// Waits for the servers, and forms their Cluster if they are one.
    fn await_servers(&self) -> Vec<Value> {
        let mut servers = self.list_pods();
        servers.retain(|pod| !pod["spec"]["containers"][0].to_string().contains("sentinel"));
        for server in &servers {
            wait_until("the server", PATIENCE, || {
                self.read_info(server, "maxmemory").ok_or_else(|| server.to_string())
            });
        }
        if self.read_info(&servers[0], "cluster_enabled") == Some(1) {
            let addresses: String =
                servers.iter().map(|pod| format!(" {}:6379", pod["status"]["podIP"].as_str().unwrap())).collect();
            let replicas = servers.len() / 3 - 1;
            self.redis_cli(
                &servers[0],
                &format!("--cluster create{addresses} --cluster-replicas {replicas} --cluster-yes"),
                "",
            );
            for server in &servers {
                wait_until("the Cluster", PATIENCE, || {
                    let info = self.redis_cli(server, "cluster info", "");
                    if info.contains("cluster_state:ok") { Ok(()) } else { Err(info) }
                });
            }
        }
        servers
    }

    /// Sends a master a fifth more data than its limit, and returns a line on the outcome.
    fn overfill(&self, master: &Value) -> String {
        let limit = master["spec"]["containers"][0]["resources"]["limits"]["memory"].as_str().unwrap();
        let writes = plimsoll::kubernetes::Quantity::parse(limit).unwrap().bytes().unwrap() * 6 / 5 / VALUE_BYTES;
        // A node of a Cluster takes only keys of its own slots.
        let tag = (0..100).find(|tag| self.redis_cli(master, &format!("set {{{tag}}} 1"), "").trim() == "OK").unwrap();
        let mut commands = String::new();
        for number in 0..writes {
            write!(commands, "SETRANGE {{{tag}}}{number} {} x\r\n", VALUE_BYTES - 1).unwrap();
        }
        let answer = self.redis_cli(master, "--pipe", &commands);
        assert!(answer.contains(&format!("replies: {writes}")), "{answer}");
        let [maxmemory, used] = ["maxmemory", "used_memory"].map(|field| self.read_info(master, field).unwrap());
        let keys = self.redis_cli(master, "dbsize", "").trim().parse::<u64>().unwrap();
        assert!(keys > 0 && keys < writes && used > maxmemory / 2, "{keys} keys in {used} of {maxmemory} bytes");
        format!(
            "{}: limit {limit}, maxmemory {}mb, kept {keys} of {writes} keys",
            master["metadata"]["name"],
            maxmemory >> 20
        )
    }
}

fn list_texts(object: &Value) -> Vec<String> {
    let data = object["data"].as_object().into_iter().flat_map(|data| data.values());
    data.filter_map(Value::as_str).map(|text| format!("{text}\n")).collect()
}

/// Returns the first password without its quotes. An empty one turns the login off, and the server then refuses `AUTH`.
fn find_password(configuration: &str) -> Option<String> {
    let pattern = Regex::new(r#"(?m)^\s*requirepass[ \t]+(?:"(.*)"|'(.*)'|(\S+))"#).unwrap();
    for found in pattern.captures_iter(configuration) {
        let (_, [password]) = found.extract();
        if !password.is_empty() {
            return Some(password.to_owned());
        }
    }
    None
}

fn fit_to_node(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.shift_remove("affinity");
            fields.shift_remove("storageClassName");
            if fields.contains_key("image") {
                fields.insert("image".to_owned(), json!("redis:7.4"));
                fields.insert("imagePullPolicy".to_owned(), json!("IfNotPresent"));
            }
            fields.values_mut().for_each(fit_to_node);
        }
        Value::Array(items) => items.iter_mut().for_each(fit_to_node),
        _ => {}
    }
}

#[test]
fn a_password_loses_its_quotes_and_an_empty_one_is_none() {
    for (configuration, expected) in [
        ("requirepass hush\n", Some("hush")),
        ("  requirepass \"two words\"\n", Some("two words")),
        ("requirepass ''\nrequirepass 'hush'\n", Some("hush")),
        ("requirepass \"\"\n", None),
        ("requirepass \nport 6379\n", None),
        ("# requirepass foobared\n", None),
    ] {
        assert_eq!(find_password(configuration).as_deref(), expected, "{configuration}");
    }
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn public_deployments_are_filled_past_their_limit_and_not_killed() {
    let Some(folder) = std::env::var_os("PLIMSOLL_DEPLOYMENTS") else {
        return left_out(TEST, "PLIMSOLL_DEPLOYMENTS names no folder of manifests");
    };
    let programs = match find_programs() {
        Ok(programs) => programs,
        Err(why) => return left_out(TEST, &format!("no node ({why})")),
    };
    let node: &'static Node = Box::leak(Box::new(Node::start_with("deployments", &programs)));
    let webhook = Webhook::start(&node.cluster, "deployments", TestSettings::recommended());
    let mut files: Vec<_> = fs::read_dir(Path::new(&folder)).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    assert!(!files.is_empty());
    for (index, file) in files.iter().enumerate() {
        let deployment = Deployment::install(
            node,
            webhook.namespace(&format!("public-{index}")),
            &fs::read_to_string(file).unwrap(),
        );
        let mut masters = deployment.await_servers();
        masters.retain(|server| deployment.redis_cli(server, "role", "").starts_with("master"));
        assert!(!masters.is_empty(), "{}", file.display());
        for master in &masters {
            println!("{}: {}", file.display(), deployment.overfill(master));
            deployment.redis_cli(master, "bgsave schedule", "");
            wait_until("its snapshot", PATIENCE, || {
                let is_saved = deployment.read_info(master, "rdb_changes_since_last_save") == Some(0);
                if is_saved { Ok(()) } else { Err(deployment.redis_cli(master, "info persistence", "")) }
            });
        }
        for pod in deployment.list_pods() {
            let containers = pod["status"]["containerStatuses"].as_array().unwrap();
            assert!(containers.iter().all(|it| it["restartCount"] == 0 && it["ready"] == true), "{}", pod["status"]);
        }
        node.cluster.kubectl(&["delete", "deployments,statefulsets", "--all", "-n", &deployment.namespace], "").done();
    }
}
