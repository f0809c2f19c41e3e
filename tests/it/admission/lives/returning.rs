//! What we gave comes back: after the user's own word went, after a rollout without us, after a rollback.

use std::sync::Arc;

use serde_json::{Value, json};

use super::{cache, configure, maxmemory, namespace, request, rolled_out, says_why};

#[test]
fn ours_comes_back_when_the_users_maxmemory_goes() {
    for (theirs, after) in [("100mb", "192mb"), ("192mb", "192mb"), ("230mb", "")] {
        let mut namespace = namespace("baseline");
        configure(&mut namespace, "appendonly yes\n");
        let (ours, _) = namespace.apply(&cache(&[]).build(), None);
        let (set, _) = namespace.apply(&cache(&["--maxmemory", theirs]).build(), Some(&ours));
        assert_eq!(maxmemory(&set), theirs);
        let mut labelled = (*set).clone();
        labelled["metadata"]["labels"] = json!({"team": "shop"});
        let (set, _) = namespace.apply(&labelled, Some(&set));
        let (back, verdict) = namespace.apply(&cache(&[]).build(), Some(&set));
        assert_eq!(maxmemory(&back), after, "{theirs}");
        if after.is_empty() {
            says_why(&verdict, "or annotate plimsoll.dev/adopt=true; not done, as it had 230mb");
            // Nor is it lowered behind the user's back, a rollout later.
            let (later, verdict) = namespace.apply(&rolled_out(&[], "redis:8"), Some(&back));
            assert_eq!(maxmemory(&later), "");
            says_why(&verdict, "it may already hold data");
        }
    }
}

#[test]
fn ours_comes_back_when_the_maxmemory_of_a_config_map_goes() {
    for (theirs, after) in [("100mb", "192mb"), ("230mb", "")] {
        let mut namespace = namespace("baseline");
        configure(&mut namespace, "appendonly yes\n");
        let (ours, _) = namespace.apply(&cache(&[]).build(), None);
        configure(&mut namespace, &format!("maxmemory {theirs}\n"));
        let (set, _) = namespace.apply(&rolled_out(&[], "redis:7.4.1"), Some(&ours));
        assert_eq!(maxmemory(&set), "", "{theirs} holds");
        configure(&mut namespace, "appendonly yes\n");
        let (back, _) = namespace.apply(&rolled_out(&[], "redis:7.4.2"), Some(&set));
        assert_eq!(maxmemory(&back), after, "{theirs}");
    }
}

#[test]
fn ours_comes_back_after_somebody_rolled_out_without_us() {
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
    assert_eq!((maxmemory(&back), request(&back)), ("192mb", &json!("256Mi")));
}

#[test]
fn a_set_that_comes_before_its_config_map_is_given_its_maxmemory_at_the_next_rollout() {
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
fn a_rollback_keeps_the_request_ours() {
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
