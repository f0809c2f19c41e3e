//! Real Terraform with `kubernetes_manifest`, under the settings of `init`.

use std::fs;
use std::process::Command;

use serde_json::json;

use crate::support::command::plimsoll;
use crate::support::control_plane::programs::client;
use crate::support::control_plane::run;
use crate::support::left_out::left_out;
use crate::support::releases::documents;
use crate::support::statefulset::{read_memory, statefulset};
use crate::support::webhook::recommended;

const MAIN: &str = r#"resource "kubernetes_manifest" "redis" { manifest = jsondecode(file("redis.json")) }"#;

#[test]
fn manifest_with_the_refusals_lines_applies_twice_and_plans_no_change() {
    let Some(webhook) = recommended("terraform") else { return };
    let program = match client("terraform") {
        Ok(program) => program,
        Err(why) => return left_out("terraform", &why),
    };
    let (cluster, namespace) = (webhook.cluster, webhook.namespace("terraform"));
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
    let terraform = |words: &str| {
        let mut command = Command::new(&program);
        command.current_dir(&folder).env_clear().env("HOME", folder.path()).env("CHECKPOINT_DISABLE", "1");
        run(command.env("KUBE_CONFIG_PATH", cluster.kubeconfig()).args(words.split(' ')).arg("-no-color"), "")
    };
    let mirror = json!(program.parent().unwrap().with_file_name("plugins"));
    write(
        ".terraformrc",
        &format!("provider_installation {{\n  filesystem_mirror {{\n    path = {mirror}\n  }}\n}}\n"),
    );
    write("main.tf", MAIN);
    let server = statefulset("cart").namespace(&namespace).args(&["--appendonly", "yes"]);
    let mut manifest = server.container("resources", json!({})).build_as("Deployment");
    write("redis.json", &manifest.to_string());
    terraform("init").done();

    let refusal = terraform("apply -auto-approve").stderr;
    let read_lines = |heading: &str| {
        let (_, rest) = refusal.split_once(heading).unwrap_or_else(|| panic!("{refusal}"));
        let lines: Vec<&str> = rest.lines().take_while(|line| line.starts_with("    ")).collect();
        documents(&lines.join("\n")).remove(0)
    };
    let container = &mut manifest["spec"]["template"]["spec"]["containers"][0];
    json_patch::merge(container, &read_lines("Add to container redis:\n"));
    let appended = read_lines("Append to the args of container redis:\n");
    container["args"].as_array_mut().unwrap().extend(appended.as_array().unwrap().clone());
    write("redis.json", &manifest.to_string());
    terraform("apply -auto-approve").done();
    let created = cluster.get("deployment", &namespace, "cart");
    assert_eq!(read_memory(&created["spec"]["template"]), ["512Mi", "-", "238mb"]);
    assert_eq!(created["spec"]["template"]["spec"]["containers"][0]["args"][0], "--appendonly");

    manifest["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:7.4.11");
    write("redis.json", &manifest.to_string());
    terraform("apply -auto-approve").done();
    terraform("plan -detailed-exitcode").done();
    assert_eq!(cluster.get("deployment", &namespace, "cart")["metadata"]["uid"], created["metadata"]["uid"]);
}

#[test]
fn forecast_names_the_workloads_that_need_lines() {
    let Some(cluster) = crate::support::control_plane::shared("terraform") else { return };
    let namespace = cluster.namespace("terraform-before");
    for (name, manager) in [("cart", "--field-manager=Terraform"), ("pages", "--field-manager=helm")] {
        let manifest = statefulset(name).build_as("Deployment").to_string();
        cluster.kubectl(&["apply", "--server-side", manager, "-n", &namespace, "-f", "-"], &manifest).done();
    }
    let kubeconfig = format!("--kubeconfig={}", cluster.kubeconfig().display());
    let report = plimsoll(&["audit", "-n", &namespace, &kubeconfig]).out;
    assert!(report.contains("#terraform): Deployment terraform-before/cart\n"), "{report}");
}
