//! One entry in the table of charts serves every command.
//!
//! Only this test binary has the invented chart's entry, so it runs each command in a second process of its own.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use serde_json::{Value, json};

use super::control_plane::programs::client;
use super::inputs::root;
use super::left_out::left_out;

const TEST: &str = "fix::law::invented_chart::chart_table_entry_is_used_by_init_check_fix_size_and_generate";
const COMMAND: &str = "PLIMSOLL_TEST_COMMAND";

/// Returns all that a command prints.
fn plimsoll(folder: &Path, tools: &Path, command: &str) -> String {
    let mut process = Command::new(env::current_exe().unwrap());
    process.args([TEST, "--exact", "--nocapture"]).current_dir(folder);
    let output = process.env_clear().env("PATH", tools).env("HOME", folder).env(COMMAND, command).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[track_caller]
fn assert_says(printed: &str, texts: &[&str]) {
    for text in texts {
        assert!(printed.contains(text), "`{text}` is not in:\n{printed}");
    }
}

/// Puts the chart where `helm pull` would.
fn pull_chart(folder: &Path) {
    for file in ["Chart.yaml", "values.yaml", "templates/all.yaml"] {
        let copy = folder.join("vendor/example/tidepool").join(file);
        fs::create_dir_all(copy.parent().unwrap()).unwrap();
        fs::copy(root().join("tests/charts/invented").join(file), copy).unwrap();
    }
}

#[test]
fn chart_table_entry_is_used_by_init_check_fix_size_and_generate() {
    if let Ok(command) = env::var(COMMAND) {
        crate::cli::run_with_arguments(["plimsoll"].into_iter().chain(command.split(' ')).map(Into::into).collect());
        return;
    }
    let tools: PathBuf = match client("helm") {
        Ok(helm) => helm.parent().unwrap().into(),
        Err(why) => return left_out(TEST, &why),
    };
    let repository = tempfile::tempdir().unwrap();
    let folder = repository.path();
    let run = |command: &str| plimsoll(folder, &tools, command);
    fs::create_dir(folder.join(".git")).unwrap();
    let values = "pool:\n  sizes: {requests: {memory: 512Mi}, limits: {memory: 1Gi}}\n";
    fs::write(folder.join("cart-values.yaml"), values).unwrap();

    let pull = "helm pull tidepool --repo https://charts.example --untar --untardir vendor/example";
    assert_says(&run("init --yes"), &[pull]);

    pull_chart(folder);
    let settings = "profile = 'production'\n\n\
        [[chart]]\npath = 'vendor/example/tidepool'\nvalues = ['cart-values.yaml']\n";
    fs::write(folder.join("plimsoll.toml"), settings).unwrap();
    assert_says(
        &run("check . -o json"),
        &[
            "set `[maxmemory 768mb]` in pool.lines (Helm values of tidepool)",
            "set pool.sizes.requests.memory and pool.sizes.limits.memory to 1Gi",
            "set pool.checks.livenessProbe.timeoutSeconds to 5",
        ],
    );

    let printed = run("fix . --new");
    let fixed: Value = serde_saphyr::from_str(&fs::read_to_string(folder.join("cart-values.yaml")).unwrap()).unwrap();
    assert_eq!(fixed["pool"]["lines"], json!(["maxmemory 768mb"]), "{printed}");
    assert_eq!(fixed["pool"]["sizes"]["requests"]["memory"], "1Gi", "{printed}");
    assert_eq!(fixed["pool"]["checks"]["livenessProbe"]["timeoutSeconds"], 5, "{printed}");

    let sized = run("size --data 1Gi --chart tidepool --topology replication --replicas 2");
    assert_says(
        &sized,
        &["  follow: true\n  copies: 3\n  lines:\n", "- maxmemory 1281mb\n", "  sizes:\n", "  watched: true\n"],
    );
    assert_says(&run("size --data 1Gi --chart tidepool --topology cluster"), &["--topology standalone or replication"]);

    let mark = json!({"v": 1, "redis/maxmemory": {"via": "args", "set": "768mb"}});
    let container = json!({"name": "redis", "image": "redis:8.2.9", "args": ["--maxmemory", "768mb"]});
    let metadata = json!({"name": "cart", "labels": {"helm.sh/chart": "tidepool-1.0.0"},
        "annotations": {"plimsoll.dev/applied": mark.to_string()}});
    let spec = json!({"template": {"spec": {"containers": [container]}}});
    let stored = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": spec});
    fs::write(folder.join("stored.json"), stored.to_string()).unwrap();
    assert_says(
        &run("generate values sts/cart -f stored.json -o chart"),
        &["pool:\n  lines:\n", "- maxmemory 768mb\n"],
    );
}
