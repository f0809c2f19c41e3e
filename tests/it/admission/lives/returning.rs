//! What we gave comes back: after the user's own word went, after a rollout without us, after a rollback.

use std::sync::Arc;

use serde_json::{Value, json};

use super::{MARK, RULES, cache, configure, maxmemory, namespace, request, rolled_out, undone};
use crate::support::policy::policies_with_only;

#[test]
fn owned_maxmemory_returns_when_the_users_argument_is_removed() {
    for theirs in ["100mb", "192mb", "230mb"] {
        let mut namespace = namespace("baseline");
        configure(&mut namespace, "appendonly yes\n");
        let (ours, _) = namespace.apply(&cache(&[]).build(), None);
        let (set, _) = namespace.apply(&cache(&["--maxmemory", theirs]).build(), Some(&ours));
        assert_eq!(maxmemory(&set), theirs);
        let mut labelled = (*set).clone();
        labelled["metadata"]["labels"] = json!({"team": "shop"});
        let (set, _) = namespace.apply(&labelled, Some(&set));
        for back in [cache(&[]).build(), rolled_out(&[], "redis:8")] {
            assert_eq!(maxmemory(&namespace.apply(&back, Some(&set)).0), "192mb", "{theirs}");
        }
    }
}

#[test]
fn owned_maxmemory_returns_when_the_config_map_directive_is_removed() {
    for theirs in ["100mb", "230mb"] {
        let mut namespace = namespace("baseline");
        configure(&mut namespace, "appendonly yes\n");
        let (ours, _) = namespace.apply(&cache(&[]).build(), None);
        configure(&mut namespace, &format!("maxmemory {theirs}\n"));
        let (set, _) = namespace.apply(&rolled_out(&[], "redis:7.4.1"), Some(&ours));
        assert_eq!(maxmemory(&set), "", "{theirs} holds");
        configure(&mut namespace, "appendonly yes\n");
        let (back, _) = namespace.apply(&rolled_out(&[], "redis:7.4.2"), Some(&set));
        assert_eq!(maxmemory(&back), "192mb", "{theirs}");
    }
}

#[test]
fn owned_maxmemory_returns_after_a_rollout_that_bypassed_the_webhook() {
    let mut namespace = namespace("baseline");
    configure(&mut namespace, "appendonly yes\n");
    let (ours, _) = namespace.apply(&cache(&[]).build(), None);
    // What `kubectl apply` leaves while nobody asks us: the manifest, and annotations that it does not name.
    let mut bare = cache(&[]).build();
    bare["metadata"]["annotations"] = ours["metadata"]["annotations"].clone();
    let bare = Arc::new(bare);
    let (same, _) = namespace.apply(&bare, Some(&bare));
    assert_eq!(same["spec"], bare["spec"], "nobody is rolling out");
    let (back, _) = namespace.apply(&rolled_out(&[], "redis:8"), Some(&same));
    assert_eq!((maxmemory(&back), request(&back)), ("192mb", &json!("64Mi")), "it runs with that request");
}

#[test]
fn statefulset_created_before_its_config_map_gets_maxmemory_at_next_rollout() {
    let mut namespace = namespace("baseline");
    let (early, _) = namespace.apply(&cache(&[]).build(), None);
    assert_eq!(maxmemory(&early), "");
    configure(&mut namespace, "appendonly yes\n");
    let (same, _) = namespace.apply(&cache(&[]).build(), Some(&early));
    assert_eq!(same, early, "nobody is rolling out");
    let (back, _) = namespace.apply(&rolled_out(&[], "redis:8"), Some(&same));
    assert_eq!(maxmemory(&back), "192mb");
    // Unless the file brings one.
    configure(&mut namespace, "maxmemory 100mb\n");
    let (theirs, _) = namespace.apply(&rolled_out(&[], "redis:8"), Some(&early));
    assert_eq!(maxmemory(&theirs), "");
}

#[test]
fn rollback_keeps_the_memory_request_owned() {
    let mut namespace = namespace("baseline");
    configure(&mut namespace, "appendonly yes\n");
    let (first, _) = namespace.apply(&cache(&[]).build(), None);
    let limited = |object: &Value, limit: &str| {
        let mut object = object.clone();
        object["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"]["memory"] = json!(limit);
        object
    };
    let (second, _) = namespace.apply(&limited(&first, "512Mi"), Some(&first));
    assert_eq!((maxmemory(&second), request(&second)), ("384mb", &json!("512Mi")));
    // `kubectl rollout undo`: the older template; of a Deployment the older annotations too.
    for annotations in [&second, &first].map(|object| object["metadata"]["annotations"].clone()) {
        let mut undone = (*second).clone();
        undone["spec"]["template"] = first["spec"]["template"].clone();
        undone["metadata"]["annotations"] = annotations;
        let (undone, _) = namespace.apply(&undone, Some(&second));
        assert_eq!(undone["spec"], first["spec"]);
        let (lower, _) = namespace.apply(&limited(&undone, "128Mi"), Some(&undone));
        assert_eq!((maxmemory(&lower), request(&lower)), ("96mb", &json!("128Mi")));
    }
}

#[test]
fn a_rollback_gets_the_maxmemory_that_its_revision_ran_with() {
    for profile in ["baseline", "production"] {
        let mut namespace = namespace(profile);
        configure(&mut namespace, "appendonly yes\n");
        let (first, _) = namespace.apply(&cache(&[]).build(), None);
        configure(&mut namespace, "maxmemory 300mb\n");
        let (grown, _) = namespace.apply(&cache(&[]).limit("512Mi").build(), Some(&first));
        assert_eq!(maxmemory(&grown), "");
        let (back, verdict) = namespace.apply(&undone(&grown, &first), Some(&grown));
        assert_eq!((&back["spec"], verdict.denial), (&first["spec"], None), "the ConfigMap still says 300mb");
        configure(&mut namespace, "appendonly yes\n");
        // A mark of an earlier release lists no revisions.
        let mut older = (*grown).clone();
        let mut mark: Value = serde_json::from_str(older["metadata"]["annotations"][MARK].as_str().unwrap()).unwrap();
        mark["revisions"].as_object_mut().unwrap().remove("ran").unwrap();
        older["metadata"]["annotations"][MARK] = json!(mark.to_string());
        assert_eq!(namespace.apply(&cache(&[]).build(), Some(&Arc::new(older))).0["spec"], first["spec"]);
        namespace.policies = policies_with_only(profile, &RULES, "maxmemory: {ratio: 0.9}");
        assert_eq!(namespace.apply(&cache(&[]).build(), Some(&grown)).0["spec"], first["spec"], "whatever the ratio");
    }
}

#[test]
fn maxmemory_is_kept_or_derived_when_the_users_value_or_the_limit_is_removed() {
    let mut namespace = namespace("baseline");
    configure(&mut namespace, "appendonly yes\n");
    for (theirs, limit, after) in [("100mb", "256Mi", "192mb"), ("230mb", "256Mi", "230mb"), ("230mb", "128Mi", "96mb")]
    {
        let (set, _) = namespace.apply(&cache(&["--maxmemory", theirs]).build(), None);
        let (without, _) = namespace.apply(&cache(&[]).limit(limit).build(), Some(&set));
        let (later, _) = namespace.apply(&cache(&[]).limit(limit).image("redis:8").build(), Some(&without));
        assert_eq!([maxmemory(&without), maxmemory(&later)], [after; 2], "{theirs} {limit}");
    }
    let (ours, _) = namespace.apply(&cache(&[]).build(), None);
    let unlimited = cache(&[]).container("resources", json!({})).build();
    assert_eq!(maxmemory(&namespace.apply(&unlimited, Some(&ours)).0), "192mb", "nothing can be derived");
}
