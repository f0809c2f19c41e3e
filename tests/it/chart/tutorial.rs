//! The commands of docs/tutorial.md, on a real API server with the real chart. There is no node, so the webhook runs as a
//! process with the arguments and the service account of the chart's Deployment.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::docs::{TUTORIAL, blocks_of};
use crate::support::chart::{CHART, CONFIGURATIONS, SYSTEM};
use crate::support::command::root;
use crate::support::control_plane::{ControlPlane, Place, Server, free_port, run, tool};
use crate::support::left_out::left_out;

const BINARY: &str = env!("CARGO_BIN_EXE_plimsoll");

#[test]
fn tutorial_commands_print_the_documented_output() {
    // A control plane of its own, since the tutorial deletes the namespace that the other tests install into.
    let tools = tool("helm").and(tool("kube-controller-manager"));
    let cluster = match tools.and_then(|_| ControlPlane::start("tutorial", &Place::here())) {
        Ok(cluster) => cluster,
        Err(why) => return left_out("tutorial_commands_print_the_documented_output", &why),
    };
    let folder = tempfile::tempdir().unwrap();
    let mut webhook = None;
    for block in blocks_of(&root().join(TUTORIAL)) {
        if block.language == "yaml" {
            fs::write(folder.path().join("redis.yaml"), &block.text).unwrap();
        } else if block.language == "console" {
            block.check_commands(|command| {
                let output = run_in_shell(&cluster, folder.path(), command);
                if command.starts_with("helm install ") {
                    webhook = Some(start_webhook(&cluster));
                }
                output
            });
        }
    }
    assert!(webhook.is_some(), "the tutorial installs nothing");
    assert_eq!(cluster.kubectl(&["get", &CONFIGURATIONS.join(","), "-o", "name"], "").done(), "");
}

/// Returns both streams in the order that a terminal shows them. The command has to succeed.
fn run_in_shell(cluster: &ControlPlane, folder: &Path, command: &str) -> String {
    let programs = [BINARY.into(), tool("kubectl").unwrap(), tool("helm").unwrap()];
    let folders = programs.map(|program| program.parent().unwrap().display().to_string());
    let mut shell = Command::new("sh");
    shell.arg("-c").arg(format!("exec 2>&1; {command}")).current_dir(folder).env_clear();
    shell.env("PATH", format!("{}:{}", folders.join(":"), std::env::var("PATH").unwrap()));
    shell.env("KUBECONFIG", cluster.kubeconfig()).env("HOME", cluster.folder()).env("CHART", CHART);
    let ran = run(&mut shell, "");
    assert!(ran.ok, "$ {command}\n{}", ran.stdout);
    ran.stdout
}

fn start_webhook(cluster: &ControlPlane) -> Server {
    let port = free_port();
    route_to_loopback(cluster, port);
    let deployment = cluster.get("deployment", SYSTEM, "plimsoll");
    let pod = &deployment["spec"]["template"]["spec"];

    let account = pod["serviceAccountName"].as_str().unwrap();
    let token = cluster.kubectl(&["create", "token", account, "-n", SYSTEM], "").done();
    let mut kubeconfig: Value = serde_json::from_slice(&fs::read(cluster.kubeconfig()).unwrap()).unwrap();
    kubeconfig["users"][0]["user"] = json!({"token": token.trim()});
    let file = cluster.folder().join("plimsoll.kubeconfig");
    fs::write(&file, kubeconfig.to_string()).unwrap();

    let mut serve = Command::new(BINARY);
    for argument in pod["containers"][0]["args"].as_array().unwrap() {
        serve.arg(argument.as_str().unwrap());
    }
    serve.args(["--listen", &format!("127.0.0.1:{port}"), "--metrics-listen", "127.0.0.1:0"]);
    serve.args(["--namespace", SYSTEM, "--kubeconfig"]).arg(file);
    Server::start("plimsoll", &serve, cluster.folder()).unwrap()
}

/// Leads the chart's Service to a local port. The API server still verifies the certificate for the Service's name.
fn route_to_loopback(cluster: &ControlPlane, port: u16) {
    let service = json!({"spec": {"type": "ExternalName", "externalName": "127.0.0.1"}}).to_string();
    cluster.kubectl(&["patch", "service", "plimsoll", "-n", SYSTEM, "-p", &service], "").done();
    for kind in CONFIGURATIONS {
        let mut configuration = cluster.get(kind, SYSTEM, "plimsoll");
        for webhook in configuration["webhooks"].as_array_mut().unwrap() {
            webhook["clientConfig"]["service"]["port"] = json!(port);
        }
        cluster.kubectl(&["replace", "-f", "-"], &configuration.to_string()).done();
    }
}
