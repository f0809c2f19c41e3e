//! The law of printed commands: each `plimsoll` command in the output of `check`, `fix` and the audit runs as it stands, and does what the
//! output has promised.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::thread;

use regex::Regex;
use serde_json::{Value, json};

use super::deployed::read;
use crate::support::command::{Answer, corpus, root};
use crate::support::fixtures::list_manifests;
use crate::support::repository::{Repository, answer};
use crate::support::settings::LAW_SETTINGS;

const PURPOSES: [&str; 4] = ["", "queue", "", "cache"];
const USAGE_ERROR: i32 = 2;

#[derive(Default)]
struct Tally {
    /// The commands that edit no file, and so run only once.
    reading: BTreeSet<String>,
    kept_promises: usize,
    /// The number of `fix` commands that the audit has printed.
    planned: usize,
    faults: Vec<String>,
}

pub(super) fn list_commands(printed: &str) -> Vec<&str> {
    let quoted = printed.lines().flat_map(|line| line.split('`').skip(1).step_by(2));
    quoted.filter(|text| text.starts_with("plimsoll ")).collect()
}

pub(super) fn run_printed(repository: &Repository, command: &str) -> Answer {
    let words = shlex::split(command).unwrap();
    answer(repository.command(env!("CARGO_BIN_EXE_plimsoll")).args(&words[1..]))
}

fn write_settings(number: usize) -> String {
    // Three settings and four purposes meet in every pair.
    let (settings, purpose) = (LAW_SETTINGS[number % 3], PURPOSES[number % PURPOSES.len()]);
    let declaration = if purpose.is_empty() { String::new() } else { format!("[[purpose]]\nvalue = \"{purpose}\"\n") };
    settings.toml() + &declaration
}

fn find_option(command: &str, name: &str) -> Option<String> {
    shlex::split(command)?.into_iter().skip_while(|word| word != name).nth(1)
}

/// Lists the rules that a command was to end, and that its workload still has findings of.
fn list_staying(repository: &Repository, command: &str, workload: &str, kind: Option<&str>) -> Vec<String> {
    let rules = find_option(command, "--rule").unwrap_or_else(|| "memory-limit-missing,maxmemory-missing".to_owned());
    let mut staying = Vec::new();
    for finding in repository.check(". -o json").json()["findings"].as_array().unwrap() {
        let [namespace, name] = ["namespace", "name"].map(|key| finding["workload"][key].as_str().unwrap_or_default());
        let rule = finding["rule"].as_str().unwrap();
        let is_its_own = format!("{namespace}/{name}").trim_start_matches('/') == workload
            && kind.is_none_or(|kind| finding["workload"]["kind"] == kind);
        if is_its_own && finding["suppressedBy"].is_null() && rules.split(',').any(|named| named == rule) {
            staying.push(rule.to_owned());
        }
    }
    staying
}

/// Returns the kind of the workload for which a closing command is printed. Another kind may have the same name.
fn find_kind_above<'a>(printed: &'a str, command: &str) -> Option<&'a str> {
    let (above, _) = printed.split_once(&format!("`{command}`"))?;
    above.lines().rfind(|line| !line.starts_with("   "))?.split_whitespace().next()
}

/// Runs a command of `fix` on a copy of the files, and returns the promise that it breaks.
fn try_fix(files: [(&str, &str); 2], command: &str, printed: &str) -> Option<String> {
    let repository = Repository::new(&files);
    let ran = run_printed(&repository, command);
    let said = format!("{}{}", ran.out, ran.err);
    let is_changed =
        if command.contains("--diff") { !ran.out.is_empty() } else { read(&repository, files[1].0) != files[1].1 };
    if printed.contains(&format!("`{command}` prints the steps")) {
        return (!said.contains("Held back") && !said.contains("left to you"))
            .then(|| format!("it prints no step: {said}"));
    }
    if ran.code == USAGE_ERROR || !is_changed {
        return Some(format!("it exits with {} and changes nothing: {said}", ran.code));
    }
    if let Some((_, rest)) = printed.split_once(&format!("`{command}` repairs ")) {
        let promise = format!("Fixed {} finding", rest.split(' ').next().unwrap());
        return (!said.contains(&promise)).then(|| format!("it does not say `{promise}`: {said}"));
    }
    let workload = find_option(command, "--workload")?;
    let mut staying = list_staying(&repository, command, &workload, find_kind_above(printed, command));
    // The command was for one component of a resource. Another may keep a finding of that rule for its own reason.
    if let Some((fixed, left)) = said.split_once("left to you") {
        let names_component =
            |text: &str, rule: &str| Regex::new(&format!(r"  {rule} \(\S+/\S+\)")).unwrap().is_match(text);
        staying.retain(|rule| !(names_component(fixed, rule) && names_component(left, rule)));
    }
    (!staying.is_empty()).then(|| format!("it leaves {staying:?}: {said}"))
}

fn try_reading(repository: &Repository, command: &str) -> Option<String> {
    // The user names a rule of the report. A command that asks a cluster is only parsed.
    let mut whole = command.replace(" RULE", " maxmemory-missing");
    if ["plimsoll audit", "plimsoll adopt"].iter().any(|start| command.starts_with(start)) {
        whole.push_str(" --help");
    }
    let ran = run_printed(repository, &whole);
    (ran.code == USAGE_ERROR).then(|| format!("it is a usage error: {}", ran.err))
}

/// Returns the cluster in which Flux has deployed the manifests, and `adopt` has bounded each server that lacks a maxmemory.
fn dump_adopted_servers(repository: &Repository, text: &str) -> Option<String> {
    let mut objects: Vec<Value> = serde_saphyr::from_multiple(text).ok()?;
    objects.retain(|object| object["metadata"].is_object());
    let report: Value = serde_json::from_str(&repository.check("redis.yaml -o json").out).ok()?;
    let mut pods = Vec::new();
    for object in &mut objects {
        let (name, kind) = (object["metadata"]["name"].clone(), object["kind"].clone());
        let namespace = object["metadata"]["namespace"].as_str().unwrap_or("shop").to_owned();
        object["metadata"]["namespace"] = json!(namespace);
        let mut workloads = report["workloads"].as_array()?.iter();
        let workload =
            workloads.find(|workload| workload["object"]["name"] == name && workload["object"]["kind"] == kind);
        let Some(server) = workload.and_then(|workload| workload["servers"].get(0)) else { continue };
        let (Some(container), true) = (server["container"].as_str(), object["apiVersion"] == "apps/v1") else {
            continue;
        };
        let (pod, time) = (format!("{}-0", name.as_str()?), "2027-01-05T11:00:00Z");
        let limit = server["limitBytes"].as_u64().or(server["requestBytes"].as_u64().max(Some(512 << 20)))?;
        let measured = json!({"v": 1, "time": time, "data": {container: 1}, "limits": {container: limit},
            "set": [{"pod": pod, "container": container, "run": "1", "bytes": limit / 4}]});
        let metadata = json!({"labels": {"kustomize.toolkit.fluxcd.io/name": "shop"},
            "annotations": {"plimsoll.dev/adopt": "true", "plimsoll.dev/measured": measured.to_string()}});
        json_patch::merge(object, &json!({"metadata": metadata}));
        let owner = json!({"apiVersion": "apps/v1", "kind": kind, "name": name, "controller": true});
        let status = json!({"name": container, "ready": true, "state": {"running": {"startedAt": time}}});
        pods.push(json!({"apiVersion": "v1", "kind": "Pod", "spec": object["spec"]["template"]["spec"],
            "metadata": {"name": pod, "namespace": namespace, "ownerReferences": [owner]},
            "status": {"phase": "Running", "containerStatuses": [status]}}));
    }
    Some(json!({"apiVersion": "v1", "kind": "List", "items": ([objects, pods].concat())}).to_string())
}

/// Runs the `fix` commands of the planner, which `adopt` prints too.
fn follow_audit(file: &Path, settings: &str, text: &str, tally: &Mutex<Tally>) {
    let files = [("plimsoll.toml", settings), ("redis.yaml", text)];
    let audited = Repository::new(&files);
    let Some(dump) = dump_adopted_servers(&audited, text) else { return };
    audited.write("dump.json", &dump);
    let report: Value =
        serde_json::from_str(&audited.plimsoll("audit -A --from-dump dump.json -o json").out).unwrap_or_default();
    let commands =
        report["audit"]["nextSteps"].as_array().into_iter().flatten().filter_map(|step| step["command"].as_str());
    for command in commands.filter(|command| command.starts_with("plimsoll fix")) {
        let repository = Repository::new(&files);
        let ran = run_printed(&repository, command);
        let mut tally = tally.lock().unwrap();
        tally.planned += 1;
        if read(&repository, "redis.yaml") == text {
            tally.faults.push(format!(
                "{} under {settings:?}: `{command}` writes nothing: {}{}",
                file.display(),
                ran.out,
                ran.err
            ));
        }
    }
}

fn follow_manifest(file: &Path, number: usize, tally: &Mutex<Tally>) {
    let Ok(text) = fs::read_to_string(file) else { return };
    let settings = write_settings(number);
    follow_audit(file, &settings, &text, tally);
    let repository = Repository::new(&[("plimsoll.toml", &settings), ("redis.yaml", &text)]);
    for first in ["check .", "fix .", "fix . --suggested"] {
        let ran = repository.plimsoll(first);
        let (printed, text) = (ran.out + &ran.err, read(&repository, "redis.yaml"));
        for command in list_commands(&printed) {
            let edits = command.starts_with("plimsoll fix .");
            let fault = if edits {
                try_fix([("plimsoll.toml", &settings), ("redis.yaml", &text)], command, &printed)
            } else if tally.lock().unwrap().reading.insert(command.to_owned()) {
                try_reading(&repository, command)
            } else {
                None
            };
            let mut tally = tally.lock().unwrap();
            tally.kept_promises += usize::from(edits && fault.is_none());
            tally
                .faults
                .extend(fault.map(|fault| format!("{} under {settings:?}: `{command}`: {fault}", file.display())));
        }
    }
}

/// Follows each file under settings that differ from file to file.
fn follow_manifests(files: &[PathBuf]) {
    let tally = Mutex::new(Tally::default());
    thread::scope(|scope| {
        for half in 0..2 {
            let tally = &tally;
            scope.spawn(move || {
                for (index, file) in files.iter().enumerate().skip(half).step_by(2) {
                    follow_manifest(file, index, tally);
                }
            });
        }
    });
    let Tally { reading, kept_promises, planned, faults } = tally.into_inner().unwrap();
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    assert!(kept_promises * 4 >= files.len() && reading.len() >= 2, "only {kept_promises} edits, and {reading:?}");
    assert!(planned * 8 >= files.len(), "the audit printed only {planned} commands for {} files", files.len());
}

#[test]
fn printed_commands_have_the_stated_effect_on_sampled_fixtures() {
    let mut files = list_manifests(&root().join("tests/fixtures/deployed"));
    files.extend(list_manifests(&root().join("tests/fixtures")).into_iter().step_by(45));
    follow_manifests(&files);
}

#[test]
#[ignore = "long: every fixture"]
fn printed_commands_have_the_stated_effect_on_all_fixtures() {
    follow_manifests(&list_manifests(&root().join("tests/fixtures")));
}

#[test]
#[ignore = "long: the corpus and the charts"]
fn printed_commands_have_the_stated_effect_on_the_corpus_and_the_charts() {
    let Some(corpus) = corpus("printed_commands_have_the_stated_effect_on_the_corpus_and_the_charts") else { return };
    follow_manifests(&[list_manifests(&corpus), list_manifests(&corpus.with_file_name("charts"))].concat());
}
