//! Going back from `enforce` to `warn` or `observe`: nothing is added, and nothing is taken away.

use serde_json::json;

use super::{RULES, cache, configure, edited, maxmemory, namespace, request, rolled_out};
use crate::support::policy::policies_with_only;

#[test]
fn warn_and_observe_modes_keep_owned_values() {
    for mode in ["warn", "observe"] {
        let mut namespace = namespace("cache");
        configure(&mut namespace, "appendonly yes\n");
        let (ours, _) = namespace.apply(&cache(&[]).build(), None);
        // Another profile, which would write no eviction policy.
        namespace.policies = policies_with_only("baseline", &RULES, &format!("mode: {mode}"));
        assert_eq!(namespace.apply(&cache(&[]).build(), Some(&ours)).0, ours, "the same manifest");
        let (next, _) = namespace.apply(&rolled_out(&[], "redis:8"), Some(&ours));
        let mut expected = ours["spec"].clone();
        expected["template"]["spec"]["containers"][0]["image"] = json!("redis:8");
        assert_eq!(next["spec"], expected, "a rollout");
        for (limit, kept, asked) in [("1Gi", "192mb", "256Mi"), ("128Mi", "96mb", "128Mi")] {
            for object in [edited(&ours, "limits", limit), cache(&[]).limit(limit).request("64Mi").build()] {
                let (changed, _) = namespace.apply(&object, Some(&ours));
                assert_eq!((maxmemory(&changed), request(&changed)), (kept, &json!(asked)), "{mode} {limit}");
            }
        }
        let (theirs, _) = namespace.apply(&cache(&["--maxmemory", "100mb"]).build(), Some(&ours));
        assert_eq!(maxmemory(&theirs), "100mb");
    }
}

#[test]
fn warn_mode_adds_no_new_values() {
    let mut namespace = namespace("cache");
    let (early, _) = namespace.apply(&cache(&[]).request("256Mi").build(), None);
    namespace.policies = policies_with_only("cache", &RULES, "mode: warn");
    configure(&mut namespace, "appendonly yes\n");
    let next = rolled_out(&[], "redis:8");
    assert_eq!(namespace.apply(&next, Some(&early)).0["spec"], next["spec"], "its maxmemory was only awaited");
    assert_eq!(*namespace.apply(&next, None).0, next);
}
