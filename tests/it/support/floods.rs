//! Reviews that a tenant, or who else reaches the webhook, could send at once to take its memory.

use bytes::Bytes;
use serde_json::{Value, json};

use super::statefulset::statefulset;

/// The review of a StatefulSet that is created in a namespace.
pub(crate) fn review(namespace: &str, object: &str) -> Bytes {
    let kind = r#"{"group":"apps","version":"v1","kind":"StatefulSet"}"#;
    let place = format!(r#""name":"a","namespace":"{namespace}""#);
    let request = format!(r#""uid":"u","kind":{kind},{place},"operation":"CREATE","userInfo":{{}},"object":{object}"#);
    wrap_request(&request)
}

fn wrap_request(request: &str) -> Bytes {
    let review = format!(r#"{{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{{{request}}}}}"#);
    review.into()
}

/// The namespace of whoever floods.
pub(crate) const TENANT: &str = "tenant";

/// The review of a Redis whose container has these fields too.
pub(crate) fn set_in(namespace: &str, container: &Value) -> Bytes {
    let mut set = statefulset("a").build();
    set["metadata"]["namespace"] = json!(namespace);
    let of_redis = set["spec"]["template"]["spec"]["containers"][0].as_object_mut().unwrap();
    of_redis.extend(container.as_object().unwrap().clone());
    review(namespace, &set.to_string())
}

/// The review of an update of a policy whose new and stored spec are lists of so many numbers.
fn update_policy(namespace: &str, new: usize, stored: usize) -> Bytes {
    let [new, stored] = [new, stored].map(|count| format!(r#"{{"spec":[{}0]}}"#, "0,".repeat(count)));
    let kind = r#"{"group":"plimsoll.dev","version":"v1alpha1","kind":"RedisPolicy"}"#;
    let head = format!(r#""uid":"u","kind":{kind},"namespace":"{namespace}","operation":"UPDATE""#);
    wrap_request(&format!(r#"{head},"object":{new},"oldObject":{stored}"#))
}

/// What is sent, and how often at once.
pub(crate) fn floods() -> Vec<(&'static str, usize, Bytes)> {
    floods_in(TENANT)
}

/// Returns the same floods from another namespace.
pub(crate) fn floods_in(namespace: &str) -> Vec<(&'static str, usize, Bytes)> {
    let small_values = |count: usize, value: &str| {
        let values = vec![value; count].join(",");
        review(namespace, &format!(r#"{{"kind":"StatefulSet","spec":{{"a":"redis","b":[{values}]}}}}"#))
    };
    let mut variables = vec![json!({"name": "A0", "value": "x".repeat(100)})];
    for number in 1..40 {
        let before = number - 1;
        variables.push(json!({"name": format!("A{number}"), "value": format!("$(A{before})$(A{before})")}));
    }
    vec![
        ("a million arguments", 4, set_in(namespace, &json!({"args": vec!["a"; 1_000_000]}))),
        ("arguments that fit", 50, set_in(namespace, &json!({"args": vec!["a"; 5_000]}))),
        ("16 MB of small numbers", 2, small_values(8_000_000, "0")),
        ("many small objects", 200, small_values(30_000, r#"{"a":0}"#)),
        ("policies of small numbers", 50, update_policy(namespace, 120_000, 0)),
        ("a stored policy of 8 MB", 2, update_policy(namespace, 0, 4_000_000)),
        ("updates of 1.5 MB", 20, {
            let set = statefulset("a").namespace(namespace).args(&[&"a".repeat(1_500_000)]).build();
            let review = review(namespace, &format!(r#"{set},"oldObject":{set}"#));
            String::from_utf8_lossy(&review).replace("CREATE", "UPDATE").into()
        }),
        ("a mark of 2 MB of small lists", 4, {
            let mut set = statefulset("a").namespace(namespace).build();
            let mark = format!(r#"{{"v":1,"a":[{}0]}}"#, "[0],".repeat(500_000));
            set["metadata"]["annotations"] = json!({"plimsoll.dev/applied": mark});
            review(namespace, &set.to_string())
        }),
        (
            "variables that double",
            4,
            set_in(namespace, &json!({"env": variables, "args": ["--requirepass", "$(A39)"]})),
        ),
        ("arguments that repeat a variable", 4, {
            set_in(namespace, &json!({"env": variables[..11], "args": vec!["$(A10)"; 2_000]}))
        }),
        ("ten thousand unknown options", 4, {
            set_in(
                namespace,
                &json!({"args": (0..10_000).flat_map(|name| [format!("--no{name}"), "1".to_owned()]).collect::<Vec<_>>()}),
            )
        }),
    ]
}

/// One that finds something wrong with a Redis, so that its answer shows that it was read.
pub(crate) fn honest() -> Bytes {
    set_in("shop", &json!({"args": ["--port", "none"]}))
}
