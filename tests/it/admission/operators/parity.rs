//! One table of operations, `parity.yaml`, on a StatefulSet and on the resource of every operator. All get the same
//! answer, except where the table gives another and its reason.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use plimsoll::admission::Reviewer;
use plimsoll::engine::Hook;
use plimsoll::kubernetes::{Kind, KindRole, MemoryLookups, ObjectRef};
use plimsoll::patch::Mark;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Shop;
use crate::support::command::root;
use crate::support::policy::policies_with_only;

const RULES: [&str; 4] =
    ["memory-limit-missing", "memory-request-below-limit", "maxmemory-missing", "maxmemory-above-ratio"];

/// The kinds of warning that belong to no rule, each with words that only it has.
const REMARKS: [(&str, &str); 16] = [
    ("demanded", "the policy demands "),
    ("way-back", "to restart it without Plimsoll's values"),
    ("gitops", "Argo CD may see drift"),
    ("overridden", "the memory request stays "),
    ("quota", " Pods can run now: "),
    ("no-room", "; not fixed: ResourceQuota "),
    ("unanswered", "the mutating webhook gave no answer"),
    ("deferred", "dry run: "),
    ("early", "before the rollout replaces it can be OOM-killed"),
    ("held-back", "reaches the old Pods at once"),
    ("falls", "maxmemory falls from "),
    ("lost", " loses its maxmemory "),
    ("kept", " was bounded, so it gets "),
    ("kept", "if it needs more memory, "),
    ("kept", "to drop the bound at a later rollout, "),
    ("copied", "because the operator copies "),
];

/// The starts of the lines that come with any fix or denial.
const FRAME: [&str; 4] = ["cost: ", "Plimsoll refused ", "  ", "To deploy it as it is"];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    subjects: BTreeMap<String, Subject>,
    cases: Vec<Case>,
}

/// The manifest of three servers, with the places that the steps change.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Subject {
    manifest: Value,
    resources: String,
    replicas: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    name: String,
    #[serde(default)]
    policy: String,
    /// The profile that the policy extends, if not `production`.
    profile: Option<String>,
    steps: Vec<Step>,
    /// The answer to the last step.
    answer: String,
    /// The subjects that get another.
    #[serde(default)]
    except: BTreeMap<String, String>,
}

#[derive(Deserialize, Default)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Step {
    /// The memory request, and the limit if there is one.
    memory: Vec<String>,
    replicas: Option<u64>,
    annotations: Option<Value>,
    /// The other objects of the namespace.
    beside: Vec<Value>,
    /// True if the stored object is edited, and false if the manifest replaces it.
    edits: bool,
    skips_mutation: bool,
    dry_run: bool,
}

fn read_table() -> Table {
    serde_saphyr::from_str(&fs::read_to_string(root().join("tests/it/admission/operators/parity.yaml")).unwrap())
        .unwrap()
}

fn build(subject: &Subject, step: &Step, stored: Option<&Value>) -> Value {
    let mut object = if step.edits { stored.unwrap().clone() } else { subject.manifest.clone() };
    let resources = object.pointer_mut(&subject.resources).unwrap();
    for (key, amount) in ["requests", "limits"].into_iter().zip(&step.memory) {
        resources[key] = json!({"memory": amount});
    }
    if let Some(replicas) = step.replicas {
        *object.pointer_mut(&subject.replicas).unwrap() = json!(replicas);
    }
    if let Some(annotations) = &step.annotations {
        json_patch::merge(&mut object["metadata"]["annotations"], annotations);
    }
    object
}

/// Asks the validating webhook as the API server does, which alone can announce a dry run.
async fn validate(shop: &Shop, step: &Step, object: &Value, old: Option<&Value>) -> Value {
    let lookups = MemoryLookups::new(step.beside.iter().cloned().map(Arc::new).collect());
    let (group, version) = object["apiVersion"].as_str().unwrap().split_once('/').unwrap();
    let review = json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": {
        "uid": "u", "kind": {"group": group, "version": version, "kind": object["kind"]}, "namespace": "shop",
        "operation": if old.is_some() { "UPDATE" } else { "CREATE" }, "object": object, "oldObject": old,
        "dryRun": step.dry_run,
    }});
    let reviewer = Reviewer::new(shop.0.policies.clone(), Arc::new(lookups));
    let answer = reviewer.answer(Hook::Validate, review.to_string().as_bytes(), Duration::from_mins(1)).await.unwrap();
    serde_json::from_slice::<Value>(&answer).unwrap()["response"].take()
}

/// Runs the steps, and sums up the last: the request and the owned maxmemory, then what was denied, fixed and warned of.
async fn run(subject: &Subject, case: &Case) -> String {
    let (mut stored, mut summary) = (None, String::new());
    for step in &case.steps {
        let mut shop =
            Shop::under(policies_with_only(case.profile.as_deref().unwrap_or("production"), &RULES, &case.policy))
                .with(&step.beside);
        let mut object = build(subject, step, stored.as_ref());
        let mut lines = Vec::new();
        if !step.skips_mutation {
            let mutated = shop.0.decide(Hook::Mutate, &Shop::request(&object, stored.as_ref()));
            json_patch::patch(&mut object, &mutated.patch).unwrap();
            lines = mutated.warnings;
        }
        let response = validate(&shop, step, &object, stored.as_ref()).await;
        lines.extend(
            response["warnings"].as_array().into_iter().flatten().map(|line| line.as_str().unwrap().to_owned()),
        );
        let denial = response["status"]["message"].as_str().unwrap_or_default();
        let request = object.pointer(&format!("{}/requests/memory", subject.resources)).and_then(Value::as_str);
        let mark = Mark::of(&object);
        let maxmemory =
            mark.entries.iter().find(|(key, _)| key.path == "maxmemory").and_then(|(_, it)| it.set.as_str());
        summary = format!("{} {}{}", request.unwrap_or("-"), maxmemory.unwrap_or("-"), classify(&lines, denial));
        if denial.is_empty() {
            stored = Some(object);
        }
    }
    summary
}

fn classify(warnings: &[String], denial: &str) -> String {
    let mut kinds = BTreeSet::new();
    let warned = warnings.iter().map(|line| ("warn", line.trim_start_matches("Plimsoll: ")));
    for (action, line) in warned.chain(denial.lines().map(|line| ("deny", line))) {
        let mut found: Vec<String> =
            REMARKS.iter().filter(|it| line.contains(it.1)).map(|it| it.0.to_owned()).collect();
        let word = line.split(':').next().unwrap();
        let named = RULES.iter().filter(|rule| line.contains(**rule));
        if word.starts_with("Plimsoll changed ") {
            found.extend(named.map(|rule| format!("fix:{rule}")));
        } else if RULES.contains(&word)
            || word == "try again"
            || (found.is_empty() && !FRAME.iter().any(|start| line.starts_with(start)))
        {
            found.push(format!("{action}:{word}"));
        }
        kinds.extend(found);
    }
    kinds.iter().map(|kind| format!(", {kind}")).collect()
}

#[tokio::test]
async fn custom_resources_get_the_same_verdicts_as_a_statefulset() {
    let table = read_table();
    let mut wrong = Vec::new();
    for case in &table.cases {
        for (name, subject) in &table.subjects {
            let answer = run(subject, case).await;
            if answer != *case.except.get(name).unwrap_or(&case.answer) {
                wrong.push(format!("{}: {name}: {answer}", case.name));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn parity_table_covers_every_operator() {
    let compared: Vec<ObjectRef> =
        read_table().subjects.values().map(|subject| ObjectRef::of(&subject.manifest)).collect();
    for kind in Kind::all().iter().filter(|kind| kind.role == KindRole::Workload && kind.template.is_none()) {
        // No rule of Redis' judges a Dragonfly; `rules::dragonfly` compares it with a StatefulSet.
        assert!(
            kind.name == "Dragonfly" || compared.iter().any(|name| name.group() == kind.group()),
            "parity.yaml lacks {}",
            kind.group()
        );
    }
}
