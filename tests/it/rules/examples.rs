//! What a user reads of each rule: the whole output of `check` on the rule's own example under *Fails*, under a policy
//! in which only this rule is on. One snapshot a rule, `snapshots/<id>.snap`.

use std::fs;
use std::sync::Arc;

use plimsoll::engine::{Hook, Verdict};
use plimsoll::policy::{Action, Policies, Target};
use plimsoll::rules::{self, RuleInfo};
use regex::Regex;
use serde_json::{Value, json};

use crate::support::command::{piped, plimsoll, root};
use crate::support::namespace::Namespace;
use crate::support::policy::{file_with_only, only, policy_file};
use crate::support::releases::documents;
use crate::support::renewal::is_blessing;
use crate::support::said;
use crate::support::statefulset::statefulset;

const SNAPSHOTS: &str = "tests/it/rules/snapshots";

/// The objects of the example under *Fails*.
pub(crate) fn failing_example(rule: &RuleInfo) -> Vec<Value> {
    let (_, rest) = rule.page.split_once("## Fails\n ```yaml\n").unwrap();
    let (example, _) = rest.split_once("\n ```").unwrap();
    // Doc comments carry one blank before each line.
    let lines: Vec<&str> = example.lines().map(|line| line.strip_prefix(' ').unwrap_or(line)).collect();
    documents(&lines.join("\n")).into_iter().map(whole).collect()
}

/// A fragment of a container as a whole StatefulSet.
fn whole(document: Value) -> Value {
    if document.get("kind").is_some() || document.get("live").is_some() {
        return document;
    }
    let mut set = statefulset("cache").namespace("shop").build();
    let container = set["spec"]["template"]["spec"]["containers"][0].as_object_mut().unwrap();
    container.remove("resources");
    container.extend(document.as_object().unwrap().clone());
    let [pod, spec] = ["pod", "set"].map(|key| container.shift_remove(key).unwrap_or(json!({})));
    if let Some(purpose) = container.shift_remove("purpose") {
        set["metadata"]["annotations"] = json!({"plimsoll.dev/purpose": purpose});
    }
    json_patch::merge(&mut set["spec"]["template"]["spec"], &pod);
    json_patch::merge(&mut set["spec"], &spec);
    set
}

/// What `check` prints of them; of two states of one object, what an API server is answered to the update.
fn said(rule: &RuleInfo, objects: &[Value]) -> String {
    if let Some(live) = objects.iter().position(|object| object.get("live").is_some()) {
        return said_of_running(rule, &objects[..live], &objects[live]);
    }
    if let [before, after, others @ ..] = objects
        && before["metadata"]["name"] == after["metadata"]["name"]
        && before["kind"] == after["kind"]
    {
        if rule.doors.admission == rules::Strongest::Never {
            return said_of_change(rule, before, after, others);
        }
        return said_of_update(rule, before, after);
    }
    let mut objects = objects.to_vec();
    // An example with a Namespace is of a cluster, whose objects have a uid.
    if objects.iter().any(|object| object["kind"] == "Namespace") {
        objects[0]["metadata"]["uid"] = json!("a1");
    }

    let policy = policy_for(rule);
    let answer = piped(&["check", "-", "--all", "--details", "--policy", &policy], write_stream(&objects));
    format!("{}{}exit code {}\n", answer.out, answer.err, answer.code).replace(&policy, "policy.yaml")
}

/// Returns a policy file in which only this rule is on: as in `baseline`, or as a warning if it is off there.
fn policy_for(rule: &RuleInfo) -> String {
    let baseline = Policies::profile("baseline").unwrap();
    if baseline.of(&Target::namespace("")).action(rule.id, rule.severity).0 != Action::Off {
        return file_with_only("baseline", &[rule.id]);
    }
    policy_file(&format!("{}-on", rule.id), &format!("{}    {}: warn\n", only("baseline", &[rule.id], ""), rule.id))
}

/// What `audit` prints of a server that says what the example does.
fn said_of_running(rule: &RuleInfo, objects: &[Value], live: &Value) -> String {
    let container = live.get("limit").map_or(json!({}), |limit| json!({"resources": {"limits": {"memory": limit}}}));
    let set = objects.first().cloned().unwrap_or_else(|| whole(container));
    let dump = policy_file(&format!("{}-dump", rule.id), &serde_saphyr::to_string(&set).unwrap());
    let address = said::serve(live.clone());
    let its = format!("shop/cache={address}");
    let policy = file_with_only("baseline", &[rule.id]);
    let answer = plimsoll(&["audit", "--from-dump", &dump, "--live-address", &its, "--all", "--policy", &policy]);
    let text = format!("{}{}exit code {}\n", without_unknowns(&answer.out), answer.err, answer.code);
    text.replace(&address, live["live"].as_str().unwrap()).replace(&policy, "policy.yaml").replace(&dump, "dump.yaml")
}

/// A report without what a dump of one object lacks: that grows with every kind that another rule needs.
fn without_unknowns(report: &str) -> String {
    let paragraphs: Vec<&str> =
        report.split("\n\n").filter(|paragraph| !paragraph.starts_with("Not determined")).collect();
    Regex::new(r", \d+ unknown").unwrap().replace(&paragraphs.join("\n\n"), "").into_owned()
}

fn write_stream<'a>(objects: impl IntoIterator<Item = &'a Value>) -> String {
    objects.into_iter().map(|object| format!("---\n{}\n", serde_saphyr::to_string(object).unwrap())).collect()
}

/// Returns the output of `check --before` on two states of a workload among the same objects.
fn said_of_change(rule: &RuleInfo, before: &Value, after: &Value, others: &[Value]) -> String {
    let [before, after] = [before, after].map(|workload| write_stream([workload].into_iter().chain(others)));
    let file = policy_file(&format!("{}-before", rule.id), &before);
    let answer = piped(&["check", "-", "--before", &file, "--all", "--policy", &policy_for(rule)], after);
    format!("{}{}exit code {}\n", answer.out, answer.err, answer.code).replace(&file, "before.yaml")
}

fn said_of_update(rule: &RuleInfo, before: &Value, after: &Value) -> String {
    let mut namespace = Namespace::with_only("baseline", &[rule.id]);
    let request = Namespace::request(&Arc::new(after.clone()), Some(&Arc::new(before.clone())));
    let Verdict { denial, warnings, .. } = namespace.decide(Hook::Validate, &request);
    format!("update of {}\ndenial: {denial:?}\nwarnings: {warnings:#?}\n", request.target)
}

#[test]
fn every_rule_example_matches_its_snapshot() {
    let mut settings = insta::Settings::new();
    settings.set_prepend_module_to_snapshot(false);
    settings.set_omit_expression(true);
    settings.bind(|| {
        // Those of releases need Helm, and are in `releases.rs`.
        for rule in rules::all().into_iter().filter(|rule| rule.group != "releases") {
            let said = said(&rule, &failing_example(&rule));
            assert!(said.contains(rule.id), "{}: its example has no finding of it: {said}", rule.id);
            insta::assert_snapshot!(rule.id, said);
        }
    });
}

#[test]
fn every_snapshot_belongs_to_an_existing_rule() {
    let ids: Vec<String> = rules::all().iter().map(|rule| format!("{}.snap", rule.id)).collect();
    for entry in fs::read_dir(root().join(SNAPSHOTS)).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        if ids.contains(&name) || name.ends_with(".new") {
            continue;
        }
        assert!(is_blessing(), "{SNAPSHOTS}/{name}: there is no such rule any more; make bless removes it");
        fs::remove_file(entry.path()).unwrap();
    }
}
