//! Releases with something else in them somewhere: what the API server takes without us it takes with us too, or we deny it. A
//! patch that it can't apply, or that makes an object invalid, would refuse what nobody forbids.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::manifests::list;
use super::webhook::{Webhook, with_controllers};
use crate::support::control_plane::ControlPlane;
use crate::support::releases::own_releases;
use crate::support::settings::TestSettings;

const OBJECTS: usize = 120;
/// What stands in place of a text.
const TEXTS: [&str; 6] = ["", "$(A)$(B)", "--maxmemory", "1e3Mi", "\u{202e}redis", "redis-server /data/redis.conf"];

/// Numbers that look like chance, and are the same at every run.
struct Numbers(u64);

impl Numbers {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % bound
    }

    fn pick<T: Clone>(&mut self, from: &[T]) -> T {
        from[self.below(from.len())].clone()
    }
}

/// Adds the place of each value in this one.
fn add_places(value: &Value, at: &str, places: &mut Vec<String>) {
    let keys: Vec<String> = match value {
        Value::Object(fields) => fields.keys().map(|key| key.replace('~', "~0").replace('/', "~1")).collect(),
        Value::Array(items) => (0..items.len()).map(|index| index.to_string()).collect(),
        _ => Vec::new(),
    };
    for (key, inner) in keys.iter().zip(json_children(value)) {
        let at = format!("{at}/{key}");
        add_places(inner, &at, places);
        places.push(at);
    }
}

fn json_children(value: &Value) -> Vec<&Value> {
    match value {
        Value::Object(fields) => fields.values().collect(),
        Value::Array(items) => items.iter().collect(),
        _ => Vec::new(),
    }
}

/// The workload with one to three values changed, of which most keep their type: any other the API server can't even read.
fn mutate(mut object: Value, numbers: &mut Numbers) -> Value {
    for _ in 0..=numbers.below(3) {
        let mut places = Vec::new();
        add_places(&object["spec"], "/spec", &mut places);
        let place = object.pointer_mut(&numbers.pick(&places)).unwrap();
        let changed = match &*place {
            _ if numbers.below(3) == 0 => Value::Null,
            Value::String(_) => json!(numbers.pick(&TEXTS)),
            Value::Number(_) => json!(numbers.pick(&[-1, 0, 1, 7, 100_000])),
            Value::Bool(is_set) => json!(!is_set),
            Value::Array(items) => json!([items.as_slice(), items.as_slice()].concat()),
            other => other.clone(),
        };
        *place = changed;
    }
    object
}

/// The names of the objects that pass, and what is said of the others.
fn try_out(cluster: &ControlPlane, (verb, namespace): (&str, &str), objects: &[Value]) -> (BTreeSet<String>, String) {
    let words = [verb, "--dry-run=server", "--validate=ignore", "-o", "name", "-n", namespace, "-f", "-"];
    let ran = cluster.kubectl(&words, &list(objects));
    (ran.stdout.lines().map(str::to_owned).collect(), ran.stderr)
}

#[test]
fn fuzzed_valid_workloads_are_admitted_or_denied_without_webhook_errors() {
    let Some(cluster) = with_controllers("fuzzed_valid_workloads_are_admitted_or_denied_without_webhook_errors") else {
        return;
    };
    // All rules, unlike the other tests here. `production` would deny most of what is to be replaced.
    let mut webhook = Webhook::start(cluster, "mutated", TestSettings::profile("baseline"));
    let (with, without) = (webhook.namespace("mutated"), cluster.namespace("mutated-without"));
    let mut stored = Vec::new();
    for object in own_releases().iter().flat_map(crate::support::releases::Release::objects) {
        if object["spec"]["template"].is_object() {
            let mut object = object;
            let name = format!("stored-{}", stored.len());
            object["metadata"] = json!({"name": name, "labels": object["metadata"]["labels"]});
            stored.push(object);
        }
    }
    let mut numbers = Numbers(1);
    let (mut created, mut replaced) = (Vec::new(), Vec::new());
    for index in 0..OBJECTS {
        let object = mutate(numbers.pick(&stored), &mut numbers);
        replaced.push(object.clone());
        created.push(object);
        created[index]["metadata"]["name"] = json!(format!("created-{index}"));
    }
    for namespace in [&with, &without] {
        for object in &mut stored {
            object["spec"]["replicas"] = json!(0);
        }
        // What is denied is not there to be replaced.
        cluster.kubectl(&["create", "--validate=ignore", "-n", namespace, "-f", "-"], &list(&stored));
    }
    webhook.restart(TestSettings::profile("production"), &with);
    for (verb, objects) in [("create", created), ("replace", replaced)] {
        let (passes, _) = try_out(cluster, (verb, &without), &objects);
        let (passes_with, said) = try_out(cluster, (verb, &with), &objects);
        for wrong in ["InternalError", "failed calling webhook", "panicked"] {
            assert!(!said.contains(wrong), "{verb}: {said}");
        }
        let refused = passes.difference(&passes_with).count();
        // Kubernetes 1.30 stores a StatefulSet without containers, which makes no Pod. Our match condition fails on it.
        let empty = objects.iter().filter(|object| object["spec"]["template"]["spec"]["containers"].is_null()).count();
        let unmatched = said.matches("no such overload: size").count().min(empty);
        let explained = said.matches("denied the request").count() + said.matches("(NotFound)").count() + unmatched;
        eprintln!("{verb}: of {} objects {} pass, and {refused} of these are denied", objects.len(), passes.len());
        assert!(refused <= explained, "{verb}: {refused} refused, {explained} explained: {said}");
        // Else it would prove little.
        assert!(passes_with.len() > OBJECTS / 12, "{verb}: {}", passes_with.len());
    }
    assert_eq!(webhook.reviews(&[r#"result="error""#]), 0, "{}", webhook.metrics());
}
