//! Values and manifests that are printed for pasting are complete.

use std::sync::Arc;

use serde_json::{Value, json};

use super::suggested::release;
use crate::support::command::{piped, plimsoll};
use crate::support::namespace::Namespace;
use crate::support::repository::{Repository, answer};
use crate::support::settings::TestSettings;

const STANDALONE: &str = "architecture: standalone\n";

fn render(repository: &Repository, options: &[&str]) -> Vec<Value> {
    let rendered =
        answer(repository.command("helm").args(["template", "t", "chart", "-f", "values.yaml"]).args(options));
    let mut objects: Vec<Value> = serde_saphyr::from_multiple(&rendered.out).unwrap();
    for object in &mut objects {
        object["metadata"]["namespace"] = "shop".into();
    }
    objects
}

fn write_list(objects: &[Value]) -> String {
    json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string()
}

/// Returns the objects as the webhook admits them.
fn admit(objects: &[Value]) -> Vec<Value> {
    let mut namespace = Namespace::new(TestSettings::profile("baseline"));
    objects.iter().map(|object| Arc::unwrap_or_clone(namespace.apply(object, None).0)).collect()
}

#[test]
fn chart_rendered_with_generated_values_needs_no_webhook_patch() {
    let sized = "resources: {requests: {memory: 512Mi}, limits: {memory: 1Gi}}";
    for (shape, values, maxmemory) in [("presets", STANDALONE, "144mb"), ("deployment", sized, "768mb")] {
        let Some(repository) = release("fix::generated_values", shape, values) else { return };
        let printed = piped(&["generate", "values", "-", "-o", "chart"], write_list(&admit(&render(&repository, &[]))));
        assert_eq!(printed.code, 0, "{}", printed.err);
        repository.write("printed.yaml", &printed.out);
        let unpatched = render(&repository, &["-f", "printed.yaml"]);
        assert!(write_list(&unpatched).contains(&format!("maxmemory {maxmemory}")), "{}", printed.out);
        for (admitted, written) in admit(&unpatched).iter().zip(&unpatched) {
            assert_eq!(admitted["spec"], written["spec"], "{}", printed.out);
        }
    }
}

#[test]
fn generate_values_fails_for_a_value_that_the_chart_has_no_key_for() {
    let server = json!({"name": "redis-cache", "image": "redis:7.4", "resources": {"limits": {"memory": "1Gi"}}});
    let metadata = json!({"name": "cache", "namespace": "shop", "labels": {"helm.sh/chart": "sourcegraph-5.11.0"}});
    let spec = json!({"template": {"spec": {"containers": [server]}}});
    let object = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec});
    let printed = piped(&["generate", "values", "-", "-o", "chart"], write_list(&admit(&[object])));
    assert!(printed.code != 0 && printed.err.contains("do NOT include maxmemory 768mb"), "{}", printed.err);
}

#[test]
fn printed_helm_values_leave_nothing_to_fix() {
    let Some(repository) = release("fix::values_to_paste", "presets", "") else { return };
    let said = repository.plimsoll("fix chart --new --no-config --profile resilient").out;
    let (_, rest) = said.split_once("Paste these values:\n").unwrap();
    repository.write("values.yaml", &format!("{}\n", rest.split_once("\n\n").unwrap().0));
    assert_eq!(repository.plimsoll("fix . --new --diff").out, "", "{said}");
}

#[test]
fn manifests_and_values_printed_by_size_pass_check() {
    for profile in ["baseline", "production", "resilient", "cache"] {
        for (purpose, data) in [("cache", "100mb"), ("queue", "500mb"), ("store", "20gb")] {
            let size = ["size", "--no-config", "--data", data, "--purpose", purpose, "--profile", profile];
            let manifest = plimsoll(&[&size[..], &["-o", "deploy"]].concat()).out;
            let checked = piped(&["check", "-", "--profile", profile], manifest);
            assert_eq!(checked.code, 0, "{profile} {purpose}: {}{}", checked.out, checked.err);

            let values = plimsoll(&[&size[..], &["--chart", "valkey-helm"]].concat()).out;
            let Some(repository) = release("fix::sizes_pass_check", "deployment", &values) else { return };
            let checked = repository.check(&format!(". --profile {profile}"));
            assert_eq!(checked.code, 0, "{profile} {purpose}: {}{}", checked.out, checked.err);
        }
    }
}
