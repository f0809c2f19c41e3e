//! The chart's values with the real Helm, and the workflow with the action's own script.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::{NEWEST_RULESET, VALUES, WORKFLOW, init, read, three_servers};
use crate::support::chart::{CHART, helms};
use crate::support::command::root;
use crate::support::control_plane::tool;
use crate::support::releases::documents;
use crate::support::repository::{REDIS, Repository, answer};

const APPLICATION: &str = "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: shop}\n";

pub(super) fn render(helm: &str, repository: &Repository) -> String {
    let arguments = ["template", "plimsoll", CHART, "--kube-version=1.30.0", "-n", "plimsoll-system", "-f", VALUES];
    let rendered = answer(repository.command(tool(helm).unwrap()).args(arguments));
    assert_eq!(rendered.code, 0, "{}", rendered.err);
    rendered.out
}

/// Returns the options of the rendered webhook that choose its rules.
fn webhook_options(rendered: &str) -> String {
    let deployment = documents(rendered).into_iter().find(|object| object["kind"] == "Deployment").unwrap();
    let args = deployment["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
    let mut options: Vec<&str> = args.iter().filter_map(Value::as_str).collect();
    assert!(options.contains(&"--mode=observe"));
    options.retain(|option| ["--profile", "--ruleset", "--write-to"].iter().any(|name| option.starts_with(name)));
    options.join(" ")
}

#[test]
fn the_values_agree_with_existing_settings() {
    for helm in helms("the_values_agree_with_existing_settings") {
        for (settings, options) in [
            ("", "--profile=bounded"),
            ("ruleset = 0.11\nprofile = 'cache'", "--profile=cache --ruleset=0.11"),
            ("ruleset = 'latest'", &format!("--profile=bounded --ruleset={NEWEST_RULESET}")),
            ("ruleset = '0.5'", "--profile=bounded --ruleset=0.11"),
            ("ruleset = '9.9'", &format!("--profile=bounded --ruleset={NEWEST_RULESET}")),
        ] {
            let repository = Repository::new(&[("plimsoll.toml", settings)]);
            init(&repository, "--webhook");
            assert_eq!(webhook_options(&render(helm, &repository)), options);
        }
    }
}

#[test]
fn the_values_hold_only_the_pin_and_what_was_named() {
    for (options, named) in [
        ("", json!({})),
        ("--profile bounded --default-memory none", json!({"defaultMemory": "none"})),
        ("--profile cache --default-memory 1Gi", json!({"profile": "cache", "defaultMemory": "1Gi"})),
    ] {
        let repository = three_servers();
        init(&repository, &format!("--webhook {options}"));
        let mut values = documents(&read(&repository, VALUES)).remove(0);
        assert_eq!(values.as_object_mut().unwrap().remove("ruleset"), Some(json!(NEWEST_RULESET)));
        assert_eq!(values, named);
    }
}

#[test]
fn the_audit_agrees_with_the_webhook_that_the_values_install() {
    for helm in helms("the_audit_agrees_with_the_webhook_that_the_values_install") {
        let repository = three_servers();
        repository.write("argo.yaml", APPLICATION);
        init(&repository, "--webhook");
        let rendered = render(helm, &repository);
        assert_eq!(webhook_options(&rendered), format!("--profile=bounded --ruleset={NEWEST_RULESET} --write-to=pods"));
        repository.write("installed.yaml", &rendered);
        assert!(rendered.contains("- --exceptions-in=plimsoll-system\n"));
        for (options, differs) in [("", false), ("--no-config", false), ("--profile baseline", true)] {
            let err = repository.plimsoll(&format!("audit -A {options} --from-dump installed.yaml redis.yaml")).err;
            assert_eq!(err.contains("has other settings"), differs, "{err}");
        }
        let err =
            repository.plimsoll("audit -A --image-like r.example/a=redis --from-dump installed.yaml redis.yaml").err;
        assert!(err.contains("like: redis}` to `images`") && !err.contains("has other settings"), "{err}");
    }
}

#[test]
fn write_to_is_pods_only_with_argo_cd_applications() {
    for (file, text, write_to) in [
        ("argo/a.json", r#"{"apiVersion": "argoproj.io/v1alpha1", "kind": "ApplicationSet"}"#, Some("pods")),
        ("chart/templates/a.yaml", &format!("{{{{ range .Values.apps }}}}\n{APPLICATION}{{{{ end }}}}"), Some("pods")),
        ("a.yaml", &APPLICATION.replace("Application", "Rollout"), None),
        ("a.yaml", &APPLICATION.replace("argoproj.io", "app.k8s.io"), None),
        ("a.yaml", &format!("# {}", APPLICATION.replace('\n', "\n# ")), None),
    ] {
        let chart = ("chart/Chart.yaml", "{apiVersion: v2, name: apps, version: 1.0.0}");
        let repository = Repository::new(&[("k8s/redis.yaml", REDIS), chart, (file, text)]);
        init(&repository, "k8s --webhook");
        assert_eq!(documents(&read(&repository, &format!("k8s/{VALUES}")))[0]["writeTo"].as_str(), write_to, "{text}");
    }
}

#[test]
fn workflow_matches_the_docs_and_uses_valid_action_inputs() {
    let page = fs::read_to_string(root().join("docs/ci.md")).unwrap();
    let block = page.split("```").find(|block| block.contains("on: pull_request")).unwrap();
    let documented = documents(block.trim_start_matches("yaml")).remove(0);
    let repository = three_servers();
    init(&repository, "--workflow");
    let written = documents(&read(&repository, WORKFLOW)).remove(0);
    for (key, value) in documented.as_object().unwrap() {
        assert_eq!(&written[key], value);
    }

    let repository = Repository::new(&[("k8s/redis.yaml", REDIS)]);
    init(&repository, "k8s --workflow --allow-download");
    let action = documents(&fs::read_to_string(root().join("action.yml")).unwrap()).remove(0);
    let inputs = inputs_of(&repository);
    let known = inputs.as_object().unwrap().keys().filter(|name| action["inputs"][name].is_object());
    assert_eq!(known.collect::<Vec<_>>(), ["compare", "paths", "allow-download"]);
}

fn inputs_of(repository: &Repository) -> Value {
    documents(&read(repository, WORKFLOW)).remove(0)["jobs"]["plimsoll"]["steps"][1]["with"].take()
}

#[test]
fn the_workflow_gates_a_change_by_the_written_profile() {
    const COMMIT: &str = "git init -q && git add . && git -c user.name=a -c user.email=a@a.example commit -qm first";
    for (folder, profile, maxmemory, passes) in [
        (".", "resilient", "200mb", false),
        ("k8s", "resilient", "200mb", false),
        ("k8s", "resilient", "192mb", true),
        ("k8s", "baseline", "192mb", true),
    ] {
        let mut repository = Repository::new(&[("k8s/redis.yaml", &REDIS.replace("192mb", "150mb"))]);
        let programs = Path::new(env!("CARGO_BIN_EXE_plimsoll")).parent().unwrap().display();
        repository.path = format!("{programs}:{}", std::env::var("PATH").unwrap());
        init(&repository, &format!("{folder} --workflow --profile {profile}"));
        assert_eq!(answer(repository.command("sh").args(["-c", COMMIT])).code, 0);
        repository.write("k8s/redis.yaml", &REDIS.replace("192mb", maxmemory));

        let runner = tempfile::tempdir().unwrap();
        let inputs = inputs_of(&repository);
        let mut action = repository.command(root().join("action/run.sh"));
        action.arg("check").env("RUNNER_TEMP", runner.path()).env("GITHUB_OUTPUT", runner.path().join("output"));
        action.env("GITHUB_STEP_SUMMARY", runner.path().join("summary")).env("BASE_COMMIT", "HEAD");
        action.env("INPUT_COMPARE", inputs["compare"].to_string());
        let ran = answer(action.env("INPUT_PATHS", inputs["paths"].as_str().unwrap_or_default()));
        assert_eq!(ran.code == 0, passes, "{folder} {profile}: {}{}", ran.out, ran.err);
        assert_eq!(ran.out.contains("maxmemory-above-ratio"), profile == "resilient", "{}", ran.out);
    }
}
