//! A change can't switch off the check that judges it.

use std::fs;
use std::path::Path;

use super::{Case, POD};
use crate::support::command::{Answer, root};
use crate::support::repository::answer;

const POLICY: &str =
    "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {name: a}\nspec: {extends: production}\n";

#[test]
fn changed_file_name_is_never_parsed_as_an_option() {
    for name in ["--no-exit-codes", "--exclude=pod.yaml", "--help", "-h"] {
        let case = Case::new(&[("pod.yaml", POD), (name, "")]);
        assert_eq!(case.run(&format!("check --changed {name} pod.yaml")).code, 14, "{name}");
        assert_eq!(case.run(&format!("check --changed {name}")).code, 0, "{name}");
        // As a shell expands `*`.
        let answer = case.run(&format!("check {name} pod.yaml"));
        assert!(answer.code == 2 && answer.err.contains("looks like an option"), "{name}: {}", answer.err);
    }
}

#[test]
fn file_named_like_an_option_does_not_disable_the_option() {
    let case = Case::new(&[("pod.yaml", POD), ("broken.yaml", "apiVersion: v1\nkind: Pod\n a: ["), ("--strict", "")]);
    assert_eq!(case.run("check . --strict").code, 2);
    assert_eq!(case.run("check --strict -- .").code, 1);
    assert_eq!(case.run("check --changed --strict --strict broken.yaml").code, 1);
}

/// Commits the files as the branch `main`, and returns a shallow clone, as a job has it.
fn clone_of(files: &[(&str, &str)]) -> Case {
    let mut case = Case::new(&[]);
    case.repository.path = format!(
        "{}:{}",
        Path::new(env!("CARGO_BIN_EXE_plimsoll")).parent().unwrap().display(),
        std::env::var("PATH").unwrap()
    );
    for (name, text) in files {
        case.write(&format!("../origin/{name}"), text);
    }
    let script = "cd ../origin && git init -q -b main && git add . && git -c user.name=a -c user.email=a@a.example commit -qm a \
                  && git branch change && cd ../repository && rm -r .git mark.sh \
                  && git clone -q --depth=1 -b change \"file://$PWD/../origin\" .";
    let cloned = answer(case.repository.command("sh").args(["-c", script]));
    assert_eq!(cloned.code, 0, "{}", cloned.err);
    case
}

fn run_action(case: &Case, settings_from: &str, arguments: &str) -> Answer {
    let runner = tempfile::tempdir().unwrap();
    let mut command = case.repository.command(root().join("action/run.sh"));
    command.arg("check").env("RUNNER_TEMP", runner.path()).env("GITHUB_OUTPUT", runner.path().join("output"));
    command.env("GITHUB_STEP_SUMMARY", runner.path().join("summary")).env("GITHUB_BASE_REF", "main");
    answer(command.env("INPUT_SETTINGS_FROM", settings_from).env("INPUT_ARGS", arguments))
}

#[test]
fn the_action_takes_its_settings_from_the_base_branch() {
    let settings = "policy = ['policy.yaml']\nbaseline = 'known.json'\nfail-on = 'deny'\n";
    let empty = Case::new(&[]).run("check . -o json").out;
    let base = [
        ("plimsoll.toml", settings),
        ("policy.yaml", POLICY),
        ("known.json", empty.as_str()),
        ("own.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: a}}"),
    ];
    let lax = POLICY.replace("production", "baseline");
    for (name, text, arguments) in [
        ("plimsoll.toml", "exclude = ['apps']", ""),
        ("policy.yaml", &lax, ""),
        ("policy.yaml", &lax, "--policy policy.yaml"),
        (".gitignore", "apps/", ""),
        ("known.json", "", ""),
    ] {
        let case = clone_of(&base);
        case.write("apps/pod.yaml", POD);
        if text.is_empty() {
            case.run("check . --no-baseline -o json=known.json");
        } else {
            case.write(name, text);
        }
        let [of_head, of_base] = ["head", "base"].map(|from| run_action(&case, from, arguments));
        assert_eq!((of_head.code, of_base.code), (0, 14), "{name}: {}{}{}", of_head.out, of_base.out, of_base.err);
        assert!(of_base.out.contains("::error file=apps/pod.yaml,"), "{}", of_base.out);
        assert_eq!(answer(case.repository.command("git").args(["diff", "--cached"])).out, "");
    }
}

#[test]
fn settings_added_by_the_change_are_ignored() {
    let case = clone_of(&[("README.md", "")]);
    case.write("pod.yaml", POD).write("plimsoll.toml", "paths = ['README.md']");
    assert_eq!(run_action(&case, "base", "").code, 14);
    assert_eq!(run_action(&case, "trunk", "").code, 2);
    fs::remove_dir_all(case.repository.root().with_file_name("origin")).unwrap();
    let answer = run_action(&case, "base", "");
    assert!(answer.code == 2 && answer.out.contains("can't be fetched"), "{}", answer.out);
    assert!(case.run("check . --settings-from gone").err.contains("--settings-from: gone: there is no such"));
}

#[test]
fn paths_for_github_start_at_the_top_of_the_repository() {
    let case = Case::new(&[("deploy/k8s/pod.yaml", POD), ("deploy/k8s/broken.yaml", "image: redis\napiVersion: [")]);
    let absolute = fs::canonicalize(case.repository.root()).unwrap();
    for (folder, path) in [("", "."), ("deploy", "."), ("deploy/k8s", "../k8s"), ("", absolute.to_str().unwrap())] {
        let mut command = case.repository.command(env!("CARGO_BIN_EXE_plimsoll"));
        command.current_dir(absolute.join(folder)).args(["check", path, "-o", "github", "-o", "sarif=/dev/stderr"]);
        let Answer { out, err, .. } = answer(&mut command);
        assert!(out.lines().count() > 2 && out.lines().all(|line| line.contains(" file=deploy/k8s/")), "{out}");
        let uris: Vec<&str> = err.lines().filter(|line| line.contains("\"uri\"")).collect();
        assert!(uris.len() > 2 && uris.iter().all(|line| line.contains("\"deploy/k8s/")), "{uris:?}");
    }
}
