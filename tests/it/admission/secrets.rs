//! Passwords are never shown: hostile ones, in every place where one can stand, leave no trace in anything that we print.
//! `cluster::events` looks for them in Events, logs and metrics.

use std::fmt::Write as _;
use std::fs;
use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::patch::MARK_ANNOTATION;
use plimsoll::workload::Workload;
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::support::command::piped;
use crate::support::namespace::Namespace;
use crate::support::passwords::{CANARY, releases};
use crate::support::repository::Repository;
use crate::support::settings::TestSettings;
use crate::support::statefulset::statefulset;

const CONTAINER: &str = "/spec/template/spec/containers/0";

/// Everything that is said of a release or written into its annotations, but for the patch, which goes to the API server alone.
fn said(mut namespace: Namespace, release: &[Value]) -> String {
    let mut said = String::new();
    for object in release {
        let (stored, verdict) = namespace.apply(object, None);
        let judged = namespace.judge(&stored);
        for finding in judged.iter().chain(&verdict.judged).map(|judged| &judged.finding) {
            // The edits of this fix are the patch, which has the probe's whole script.
            if finding.rule == "probe-timeout-short" {
                write!(said, "{} {:?}", finding.message(), finding.fix.as_ref().map(|fix| &fix.description)).unwrap();
            } else {
                write!(said, "{finding:?}").unwrap();
            }
        }
        let model = Workload::read(&stored, &namespace.snapshot).map(|workload| workload.to_json());
        write!(said, "{:?} {:?} {:?} {model:?}", verdict.denial, verdict.warnings, verdict.audit_annotations).unwrap();
        let mut next = object.clone();
        if let Some(container) = next.pointer_mut(CONTAINER) {
            container["workingDir"] = json!("/data");
        }
        let rollout = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(next.clone()), Some(&stored)));
        json_patch::patch(&mut next, &rollout.patch).unwrap();
        for object in [&*stored, &next] {
            write!(said, "{} {}", object["metadata"], object["spec"]["template"]["metadata"]).unwrap();
        }
        write!(said, "{:?}", rollout.warnings).unwrap();
    }
    said
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 8, max_shrink_iters: 0, failure_persistence: None, rng_seed: proptest::test_runner::RngSeed::Fixed(7), ..ProptestConfig::default() })]
    #[test]
    fn passwords_never_appear_in_output(before in "|[ -#%-~][ -~\u{e9}\u{3b1}]{0,6}", after in "[ -~\u{e9}]{0,6}") {
        // A denial comes without warnings.
        let all = [TestSettings::profile("production"), TestSettings::recommended()].map(TestSettings::policies);
        let planned = TestSettings::recommended().policies_with(json!({"writeTo": "pods"}));
        for release in releases(&format!("{before}{CANARY}{after}")) {
            for policies in all.iter().chain([&planned]) {
                let said = said(Namespace::under(policies.clone()), &release);
                prop_assert!(!said.contains(CANARY), "{release:?}: {said}");
            }
        }
    }
}

#[test]
fn a_mark_without_the_password_keeps_the_workload_unchanged() {
    for release in releases("x7y") {
        let mut namespace = Namespace::new(TestSettings::recommended());
        for object in &release {
            let (stored, verdict) = namespace.apply(object, None);
            if verdict.denial.is_some() {
                continue;
            }
            // In `observe`, a value that is not recognised as Plimsoll's own is not written again.
            namespace.policies = TestSettings::recommended().policies_with(json!({"mode": "observe"}));
            assert_eq!(namespace.apply(object, Some(&stored)).0, stored);
            namespace.policies = TestSettings::recommended().policies();
        }
    }
}

#[test]
fn a_stored_mark_with_a_password_lasts_until_the_next_rollout() {
    let script = |seconds: u8| format!("timeout {seconds} redis-cli -a {CANARY} ping");
    let flags = format!("--requirepass {CANARY}\n");
    let manifest = statefulset("cart").namespace("shop").image("valkey/valkey:8.1");
    let manifest = manifest.container("env", json!([{"name": "VALKEY_EXTRA_FLAGS", "value": flags}]));
    let mut manifest =
        manifest.container("readinessProbe", json!({"exec": {"command": ["sh", "-c", script(2)]}})).build();
    let mut namespace = Namespace::new(TestSettings::recommended());
    let mut stored = Value::clone(&namespace.apply(&manifest, None).0);
    let text = &mut stored["metadata"]["annotations"][MARK_ANNOTATION];
    let mut mark: Value = serde_json::from_str(text.as_str().unwrap()).unwrap();
    assert_eq!(mark["redis/maxmemory"]["was"], "(redacted)\n");
    mark["redis/maxmemory"]["was"] = json!(flags);
    mark["redis/readinessProbe.exec.command.2"] = json!({"set": script(5), "was": script(2)});
    mark["revisions"]["ran"] = json!([{"template": "1", "pod": "2", "redis/maxmemory": mark["redis/maxmemory"]}]);
    *text = json!(mark.to_string());
    let stored = Arc::new(stored);
    assert_eq!(namespace.apply(&manifest, Some(&stored)).0, stored);

    manifest.pointer_mut(CONTAINER).unwrap()["image"] = json!("valkey/valkey:8.1.4");
    let next = namespace.apply(&manifest, Some(&stored)).0;
    assert!(!next["metadata"].to_string().contains(CANARY), "{}", next["metadata"]);
    let [old, new] = [&stored, &next].map(|object| object.pointer(CONTAINER).unwrap());
    assert_eq!((&old["env"], &old["readinessProbe"]), (&new["env"], &new["readinessProbe"]));
}

/// Writes each object into a file of its own: as YAML, as one line of JSON, and as the webhook stores it.
fn write_releases(repository: &Repository) {
    let mut stored = Vec::new();
    for (number, release) in releases(&format!("x{CANARY}y")).into_iter().enumerate() {
        let mut namespace = Namespace::new(TestSettings::recommended());
        for (index, mut object) in release.into_iter().enumerate() {
            object["metadata"]["namespace"] = json!(format!("shop-{number}"));
            repository.write(&format!("yaml/{number}-{index}.yaml"), &serde_saphyr::to_string(&object).unwrap());
            repository.write(&format!("json/{number}-{index}.json"), &object.to_string());
            stored.push(Value::clone(&namespace.apply(&object, None).0));
        }
    }
    // Before, every password was another one.
    let mut earlier = Vec::new();
    for (number, release) in releases(&format!("z{CANARY}")).into_iter().enumerate() {
        for mut object in release {
            object["metadata"]["namespace"] = json!(format!("shop-{number}"));
            earlier.push(object);
        }
    }
    repository.write("earlier.json", &json!({"apiVersion": "v1", "kind": "List", "items": earlier}).to_string());
    let metadata = json!({"name": "s", "namespace": "shop-1"});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"word": CANARY}});
    repository.write("yaml/secret.yaml", &secret.to_string());
    repository.write("stored.json", &json!({"apiVersion": "v1", "kind": "List", "items": stored}).to_string());
    repository.write("plimsoll.toml", &TestSettings::recommended().toml());
}

#[test]
fn cli_commands_never_print_a_password() {
    let repository = Repository::new(&[("out/empty", "")]);
    write_releases(&repository);
    let formats = ["short", "json", "sarif", "junit", "markdown", "csv", "html", "github", "gitlab"];
    let all = |name: &str| formats.map(|format| format!(" -o {format}=out/{name}.{format}")).concat();
    let mut outputs = Vec::new();
    for command in [
        format!("check yaml --details --all -o text{}", all("check")).as_str(),
        "check json --profile production -o json",
        format!("audit --from-dump stored.json --details -o text{}", all("audit")).as_str(),
        format!("report out/check.json -o text{}", all("report")).as_str(),
        format!("check yaml --before earlier.json --details -o text{}", all("change")).as_str(),
        "report diff out/audit.json out/check.json",
        "inspect yaml",
        "inspect yaml -o json",
        "try yaml",
        "policy impact production yaml",
        "why -A -f stored.json",
        "why -A -f stored.json -o json",
        "generate values -A -f stored.json",
        "generate values -A -f stored.json -o chart",
        "fix yaml --diff --new",
        "fix json --diff --new --unsafe",
        "fix yaml --new --suggested --details",
    ] {
        let answer = repository.plimsoll(command);
        assert!(answer.out.len() > 1000, "{command}: {}{}", answer.out, answer.err);
        outputs.push((command.to_owned(), answer.out + &answer.err));
    }
    for file in fs::read_dir(repository.root().join("out")).unwrap().map(|entry| entry.unwrap().path()) {
        outputs.push((file.file_name().unwrap().display().to_string(), fs::read_to_string(file).unwrap()));
    }
    let mut leaks = Vec::new();
    for (source, text) in outputs {
        leaks.extend(text.lines().filter(|line| line.contains(CANARY)).map(|line| format!("{source}: {line}")));
    }
    assert!(leaks.is_empty(), "{}", leaks.join("\n"));
}

#[test]
fn a_diff_hides_the_chart_values_that_reach_a_password() {
    let args = ["--maxmemory", "100mb", "--masterauth", "$(D)", "--user", "app", "on", ">{{ .Values.app }}"];
    let mut set = statefulset("cart").args(&args);
    set = set.container("env", json!([{"name": "D", "valueFrom": {"secretKeyRef": {"name": "cart", "key": "k"}}}]));
    let set = serde_saphyr::to_string(&set.container("resources", json!("RESOURCES")).build()).unwrap();
    let set = set.replace("RESOURCES", "{{ toJson .Values.resources }}");
    let secret =
        "{apiVersion: v1, kind: Secret, metadata: {name: cart}, data: {k: {{ b64enc .Values.door | quote }} }}";
    let files = [
        ("Chart.yaml", "{apiVersion: v2, name: cart, version: 1.0.0}"),
        ("values.yaml", "app: Zq1pw\nresources: {}\ndoor: Zq2pw\n"),
        ("templates/secret.yaml", secret),
        ("templates/set.yaml", &set),
    ];
    let Some(repository) = Repository::with_tools("a_diff_hides_the_chart_values_that_reach_a_password", &files) else {
        return;
    };
    let answer = repository.plimsoll("fix . --diff --new --memory 512Mi");
    assert!(answer.out.contains("door: (redacted)") && !answer.out.contains("Zq"), "{}{}", answer.out, answer.err);
}

#[test]
fn harmless_names_are_shown() {
    for name in ["token-store", "secrets-cache", "auth-token"] {
        let mut set = statefulset(name).namespace(name).build();
        set.pointer_mut(CONTAINER).unwrap()["name"] = json!(name);
        let tried = piped(&["try", "-"], set.to_string()).out;
        assert!(tried.contains(&format!("containers[{name}]")) && !tried.contains("redacted"), "{tried}");
    }
}
