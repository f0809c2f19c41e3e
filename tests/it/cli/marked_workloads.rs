//! `why -A` and `generate values -A` on saved objects.

use serde_json::{Value, json};

use crate::support::command::{Answer, piped, plimsoll};
use crate::support::statefulset::{StatefulSet, statefulset};

const MARK: &str = r#"{"v": 1, "redis/maxmemory": {"via": "args", "set": "768mb"}}"#;

fn marked(set: StatefulSet, mark: &str) -> Value {
    let mut object = set.namespace("shop").args(&["--maxmemory", "768mb"]).build();
    object["metadata"]["annotations"] = json!({"plimsoll.dev/applied": mark});
    object
}

fn run_both(objects: &[Value]) -> [Answer; 2] {
    [&["why"][..], &["generate", "values"]]
        .map(|command| piped(&[command, &["-A", "-f", "-"]].concat(), json!(objects).to_string()))
}

#[test]
fn only_workloads_with_owned_values_are_listed_whatever_their_image() {
    let unmarked = statefulset("wiki").build();
    let objects =
        [marked(statefulset("own").image("shop/db:1"), MARK), unmarked.clone(), marked(statefulset("cart"), MARK)];
    for Answer { code, out, .. } in run_both(&objects) {
        assert!(code == 0 && out.contains("shop/cart") && out.contains("shop/own") && !out.contains("wiki"), "{out}");
    }
    for Answer { code, err, .. } in run_both(&[unmarked]) {
        assert!(code == 3 && err.contains("no workload holds values"), "{err}");
    }
}

#[test]
fn incomplete_listing_is_printed_and_exits_1() {
    let objects = [marked(statefulset("bad"), "{"), marked(statefulset("cart"), MARK)];
    for Answer { code, out, .. } in run_both(&objects) {
        assert!(code == 1 && out.contains("can't be read") && out.contains("768mb"), "{out}");
    }
    let objects = [marked(statefulset("cart"), MARK), marked(statefulset("wiki"), MARK)];
    let charts = piped(&["generate", "values", "-A", "-o", "chart", "-f", "-"], json!(objects).to_string());
    assert!(charts.code == 1 && charts.out.contains("shop/wiki: no chart"), "{}", charts.out);
    assert_eq!(plimsoll(&["why", "-A", "-f", "absent.yaml"]).code, 1);
    assert_eq!([&["why"][..], &["why", "-A", "sts/cart"]].map(|words| plimsoll(words).code), [2, 2]);
}
