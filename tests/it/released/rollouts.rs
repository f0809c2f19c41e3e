//! A stored plan gives new Pods the same values, a stored adoption decides the next rollout, and a start value counts.

use std::sync::Arc;

use serde_json::{Value, json};

use super::stored::own_objects;
use super::{RELEASE_0_3, RELEASE_0_11, file_of, read, read_json};
use crate::support::command::piped;
use crate::support::namespace::Namespace;
use crate::support::plans::{admit, child_of, plan_of};
use crate::support::settings::TestSettings;

#[test]
fn a_stored_plan_gives_a_pod_the_same_values() {
    let mut planned = own_objects();
    planned.retain(|stored| plan_of(&stored.object).is_some());
    assert_eq!(planned.len(), 11);
    for stored in planned {
        let mut namespace = Namespace::new(TestSettings::profile("baseline"));
        for neighbour in stored.read_manifests().neighbours {
            namespace.snapshot.insert_object(Arc::new(neighbour));
        }
        let (release, name) = stored.title.split_once('/').unwrap();
        let recorded = read_json(file_of(release, &format!("pods/{name}")));
        assert_ne!(recorded["spec"], stored.object["spec"]["template"]["spec"], "{name}");
        assert_eq!(admit(&namespace, &child_of(&stored.object)), recorded, "{name}");
    }
}

#[test]
fn why_command_lists_the_values_that_a_pod_got_from_its_plan() {
    for name in ["args--sessions", "env--flags", "overlay--ledger-master", "script--branches"] {
        let answer = piped(&["why", "-"], read(file_of(RELEASE_0_3, &format!("pods/{name}--planned.json"))));
        assert!(answer.out.contains("container redis: maxmemory = "), "{name}: {}{}", answer.out, answer.err);
        assert!(!answer.out.contains("drifted"), "{name}: {}", answer.out);
    }
}

/// Rolls the adopted workload out with this limit, and returns the arguments of its server.
fn roll_out_adopted(limit: &str) -> Value {
    let stored = Arc::new(read_json(file_of(RELEASE_0_3, "adopted.json")));
    let mut rolled = Value::clone(&stored);
    rolled["spec"]["template"]["metadata"]["annotations"] = json!({"restarted": "now"});
    rolled["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"]["memory"] = json!(limit);
    let (after, verdict) = Namespace::with_only("baseline", &["maxmemory-missing"]).apply(&rolled, Some(&stored));
    assert_eq!(verdict.denial, None);
    after["spec"]["template"]["spec"]["containers"][0]["args"].clone()
}

#[test]
fn adopted_workload_gets_maxmemory_only_if_its_measured_data_fits() {
    assert_eq!(roll_out_adopted("128Mi"), json!(["redis-server", "--maxmemory", "96mb"]));
    assert_eq!(roll_out_adopted("64Mi"), json!(["redis-server"]));
}

#[test]
fn a_stored_start_value_bounds_its_pod() {
    let audit = |dump: &Value| piped(&["audit", "--from-dump", "-"], dump.to_string()).out;
    let mut dump = read_json(file_of(RELEASE_0_11, "start-values.json"));
    let stored = audit(&dump);
    assert!(stored.contains("redis/carts") && !stored.contains("without maxmemory"), "{stored}");

    // Each Pod follows its StatefulSet in the list.
    let objects = dump["items"].as_array_mut().unwrap();
    for pod in [2, 5, 8] {
        objects[pod]["spec"] = objects[pod - 1]["spec"]["template"]["spec"].clone();
        objects[pod]["metadata"]["annotations"] = json!({});
    }
    let without = audit(&dump);
    assert_eq!(without.matches("-0 starts without maxmemory").count(), 3, "{without}");
}
