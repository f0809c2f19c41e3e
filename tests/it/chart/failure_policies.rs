//! The webhooks that fail closed in each mode.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::rendering::template;
use crate::support::chart::helms;
use crate::support::releases::documents;

const MODES: [&str; 4] = ["mode=observe", "mode=warn", "mode=enforce", "enforceLabel=wave=1"];

/// Returns the webhooks that the chart renders, by name.
fn render_webhooks(helm: &str, values: &str) -> BTreeMap<String, Value> {
    let options = ["--show-only=templates/webhook/configurations.yaml", "--set", values];
    let mut webhooks = BTreeMap::new();
    for configuration in documents(&template(helm, "plimsoll", "guard", &options).done()) {
        for webhook in configuration["webhooks"].as_array().into_iter().flatten() {
            let name = webhook["name"].as_str().unwrap().trim_end_matches(".plimsoll.dev");
            webhooks.insert(name.to_owned(), webhook.clone());
        }
    }
    webhooks
}

#[test]
fn one_webhook_guards_owned_values_outside_enforced_namespaces() {
    let Some(helm) = helms("one_webhook_guards_owned_values_outside_enforced_namespaces").pop() else { return };
    let [observe, warn, enforce, labelled] = MODES.map(|values| render_webhooks(helm, values));
    let mut guard = labelled["workloads.retry-unenforced"].clone();
    assert_eq!(guard["failurePolicy"], "Fail");
    let requirements = guard["namespaceSelector"]["matchExpressions"].as_array_mut().unwrap();
    assert_eq!(requirements.pop().unwrap(), json!({"key": "wave", "operator": "NotIn", "values": ["1"]}));
    assert_eq!(requirements[0]["values"], json!(["kube-system", "guard"]));
    assert_eq!(requirements[1]["values"], json!(["off"]));

    // This name is in every released registration, so an upgrade finds its caBundle in place.
    guard["name"] = json!("workloads.retry.plimsoll.dev");
    for webhooks in [observe, warn] {
        let closed: Vec<&Value> = webhooks.values().filter(|webhook| webhook["failurePolicy"] == "Fail").collect();
        assert_eq!(closed, [&guard]);
    }
    assert_eq!(enforce["workloads.retry-unenforced"]["rules"], Value::Null);
}

/// An added webhook lacks its `caBundle` and its path until Plimsoll has written them.
#[test]
fn no_change_of_mode_adds_a_webhook_that_fails_closed() {
    let Some(helm) = helms("no_change_of_mode_adds_a_webhook_that_fails_closed").pop() else { return };
    let modes = MODES.map(|values| render_webhooks(helm, values));
    for (name, webhook) in modes.iter().flatten() {
        assert!(webhook["failurePolicy"] == "Ignore" || modes.iter().all(|mode| mode.contains_key(name)), "{name}");
    }
}
