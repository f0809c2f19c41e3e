//! The values of the released chart still render, and each of them still reaches an object.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use plimsoll::policy::Policies;
use serde_json::{Value, json};

use crate::released::{
    RELEASE_0_2, RELEASE_0_3, RELEASE_0_4, RELEASE_0_6, RELEASE_0_7, RELEASE_0_8, RELEASE_0_9, RELEASE_0_11,
    RELEASE_0_12, RELEASED_RULESETS, file_of, read, read_json,
};
use crate::support::chart::{CHART, helms};
use crate::support::command::plimsoll;
use crate::support::control_plane::{run, tool};
use crate::support::releases::documents;

/// The files in `chart/values/`. Together they set every key of the released schema.
const VALUES: [(&str, &str); 10] = [
    (RELEASE_0_2, "everything"),
    (RELEASE_0_2, "cert-manager"),
    (RELEASE_0_2, "secret"),
    (RELEASE_0_2, "audit-alone"),
    (RELEASE_0_3, "added"),
    (RELEASE_0_4, "added"),
    (RELEASE_0_6, "added"),
    (RELEASE_0_7, "added"),
    (RELEASE_0_8, "added"),
    (RELEASE_0_9, "added"),
];

fn read_values(release: &str, name: &str) -> Value {
    documents(&read(file_of(release, &format!("chart/{name}.yaml")))).remove(0)
}

/// Renders a chart; the error is Helm's.
fn render(helm: &str, chart: &str, values: &Value) -> Result<String, String> {
    let mut command = Command::new(tool(helm).unwrap());
    command.args(["template", "plimsoll", chart, "--kube-version=1.30.0", "-n", "guard", "--values", "-"]);
    command.arg("--api-versions=admissionregistration.k8s.io/v1/MutatingAdmissionPolicy");
    command.arg("--api-versions=plimsoll.dev/v1alpha1/RedisPolicy");
    let ran = run(command.env("KUBECONFIG", "/dev/null"), &values.to_string());
    if ran.ok { Ok(ran.stdout) } else { Err(ran.stderr) }
}

/// Adds the JSON pointer of a value and of everything in it.
fn list_pointers(found: &mut Vec<String>, value: &Value, at: &str) {
    found.push(at.to_owned());
    for (key, member) in value.as_object().into_iter().flatten() {
        list_pointers(found, member, &format!("{at}/{key}"));
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        list_pointers(found, item, &format!("{at}/{index}"));
    }
}

fn pointers(value: &Value) -> Vec<String> {
    let mut found = Vec::new();
    list_pointers(&mut found, value, "");
    found
}

/// Adds the keys that a part of the schema declares, as JSON pointers without indexes.
fn list_keys(found: &mut BTreeSet<String>, schema: &Value, part: &Value, at: &str) {
    if let Some(reference) = part["$ref"].as_str() {
        return list_keys(found, schema, schema.pointer(reference.trim_start_matches('#')).unwrap(), at);
    }
    found.insert(at.to_owned());
    for (key, property) in part["properties"].as_object().into_iter().flatten() {
        list_keys(found, schema, property, &format!("{at}/{key}"));
    }
    if part["items"].is_object() {
        list_keys(found, schema, &part["items"], at);
    }
}

#[test]
fn the_recorded_values_set_every_key_of_the_schema() {
    let schema = read_json(file_of(RELEASE_0_9, "chart/values.schema.json"));
    let mut unset = BTreeSet::new();
    list_keys(&mut unset, &schema, &schema, "");
    assert!(unset.contains("/audit/resources/limits/memory"), "{unset:?}");
    for (release, name) in VALUES {
        for pointer in pointers(&read_values(release, &format!("values/{name}"))) {
            let keys: Vec<&str> = pointer.split('/').filter(|part| part.parse::<usize>().is_err()).collect();
            unset.remove(&keys.join("/"));
        }
    }
    assert_eq!(unset, BTreeSet::new());
}

#[test]
fn every_string_and_number_value_appears_in_a_rendered_object() {
    for helm in helms("every_string_and_number_value_appears_in_a_rendered_object") {
        for (release, name) in VALUES {
            let values = read_values(release, &format!("values/{name}"));
            let rendered = render(helm, CHART, &values).unwrap();
            let mut objects = documents(&rendered);
            objects.retain(|object| object["kind"] != "CustomResourceDefinition");
            let objects = Value::Array(objects);
            let leaves: Vec<&Value> = pointers(&objects).iter().filter_map(|at| objects.pointer(at)).collect();
            for pointer in pointers(&values) {
                let is_there = match values.pointer(&pointer).unwrap() {
                    // These two are rendered as a choice of objects, and as base64.
                    _ if ["/certificates/source", "/certificates/secret/caBundle"].contains(&&*pointer) => true,
                    Value::String(text) => leaves.iter().any(|leaf| leaf.as_str().is_some_and(|it| it.contains(text))),
                    number @ Value::Number(_) => leaves.contains(&number),
                    _ => true,
                };
                assert!(is_there, "{helm}: {pointer} of {name}.yaml has no effect");
            }
            match values["certificates"]["source"].as_str() {
                Some("secret") => assert!(rendered.contains("LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0t"), "{rendered}"),
                Some(_) => assert!(rendered.contains("kind: Certificate\n"), "{rendered}"),
                None => {}
            }
        }
    }
}

#[test]
fn every_boolean_value_changes_the_rendered_objects() {
    let Some(helm) = helms("every_boolean_value_changes_the_rendered_objects").pop() else { return };
    for (release, name) in VALUES {
        let values = read_values(release, &format!("values/{name}"));
        let rendered = render(helm, CHART, &values).unwrap();
        // The key `enabled` is for the condition of a parent chart.
        for pointer in pointers(&values).into_iter().filter(|pointer| pointer != "/enabled") {
            let mut flipped = values.clone();
            let Some(Value::Bool(switch)) = flipped.pointer_mut(&pointer) else { continue };
            *switch = !*switch;
            assert!(render(helm, CHART, &flipped).as_ref() != Ok(&rendered), "{pointer} of {name}.yaml has no effect");
        }
    }
}

/// `helm upgrade --reuse-values` replaces the defaults by those of the installed chart, so newer keys are absent.
#[test]
fn the_templates_render_with_the_released_defaults() {
    let folder = tempfile::tempdir().unwrap();
    let chart = folder.path().join("chart");
    run(Command::new("cp").args(["-RL", CHART]).arg(&chart), "").done();
    for helm in helms("the_templates_render_with_the_released_defaults") {
        fs::write(chart.join("values.yaml"), read(file_of(RELEASE_0_12, "chart/values.yaml"))).unwrap();
        assert!(render(helm, chart.to_str().unwrap(), &json!({})).unwrap().contains("kind: Deployment"), "{helm}");
        for installed in
            [RELEASE_0_2, RELEASE_0_3, RELEASE_0_4, RELEASE_0_6, RELEASE_0_7, RELEASE_0_8, RELEASE_0_9, RELEASE_0_11]
        {
            fs::write(chart.join("values.yaml"), read(file_of(installed, "chart/values.yaml"))).unwrap();
            let rendered = render(helm, CHART, &read_values(installed, "values")).unwrap();
            assert!(rendered.contains("--ruleset=0.2"), "{helm}: {rendered}");
            for (release, name) in VALUES {
                let rendered = render(helm, chart.to_str().unwrap(), &read_values(release, &format!("values/{name}")));
                assert!(rendered.unwrap().contains("kind: Deployment"), "{helm}: {name}.yaml over {installed}");
            }
        }
        // The copy now has the defaults of 0.11.0. Only an upgrade that reuses them keeps them.
        for (chart, profile) in [(chart.to_str().unwrap(), "baseline"), (CHART, "bounded")] {
            let rendered = render(helm, chart, &json!({"mode": "enforce"})).unwrap();
            assert!(rendered.contains(&format!("- --profile={profile}\n")), "{helm}: {rendered}");
            assert_eq!(rendered.contains("--exceptions-in=guard"), profile == "bounded", "{helm}");
            assert!(!rendered.contains("--default-memory"), "{helm}");
        }
        let own = render(helm, CHART, &json!({"extraArgs": ["--exceptions-in=security"]})).unwrap();
        assert_eq!(own.matches("- --exceptions-in").count() + own.matches("- \"--exceptions-in").count(), 1, "{helm}");
    }
}

#[test]
fn a_release_with_each_old_pin_renders_arguments_that_the_webhook_accepts() {
    let Some(helm) = helms("a_release_with_each_old_pin_renders_arguments_that_the_webhook_accepts").pop() else {
        return;
    };
    for pin in RELEASED_RULESETS.into_iter().chain([""]) {
        let values = json!({"ruleset": pin, "policies": {"all": {"ruleset": pin}}});
        let objects = documents(&render(helm, CHART, &values).unwrap());
        let find = |kind: &str| objects.iter().find(|object| object["kind"] == kind).unwrap();
        let arguments = find("Deployment")["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
        let arguments: Vec<&str> = arguments.iter().filter_map(Value::as_str).chain(["--print-config"]).collect();
        assert_eq!(arguments.contains(&&*format!("--ruleset={pin}")), !pin.is_empty(), "{arguments:?}");
        let started = plimsoll(&arguments);
        assert_eq!(started.code, 0, "{pin}: {}", started.err);
        assert_eq!(Policies::profile("baseline").unwrap().review(find("RedisPolicy")).diagnostics, [], "{pin}");
    }
}
