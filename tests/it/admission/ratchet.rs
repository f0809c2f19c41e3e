//! The ratchet over whole sequences: what held at the last rollout counts, not what a ConfigMap says since a second ago.

use std::sync::Arc;

use plimsoll::engine::{Hook, Verdict};
use plimsoll::kubernetes::{Lookup, ObjectRef, Seen};
use plimsoll::patch::MARK_ANNOTATION;
use serde_json::{Value, json};

use crate::support::namespace::{Namespace, stuck, warns_of};
use crate::support::policy::policies_with_only;
use crate::support::statefulset::{config_map, in_namespace, statefulset};

/// What these tests speak of. All other rules are off.
const RULES: [&str; 3] = ["maxmemory-missing", "maxmemory-above-ratio", "memory-request-below-limit"];

/// A namespace under the profile `production`.
fn production() -> Namespace {
    Namespace::with_only("production", &RULES)
}

fn conf(maxmemory: &str) -> Value {
    in_namespace(config_map("cart", &format!("appendonly no\nmaxmemory {maxmemory}\n")), "shop")
}

/// A set of 256Mi that reads the ConfigMap, as Helm renders it: with a checksum of that.
fn set(checksum: &str) -> Value {
    let set = statefulset("cart").namespace("shop").limit("256Mi").args(&["/conf/redis.conf"]);
    let mut set = set.volume("conf", "/conf", json!({"configMap": {"name": "cart"}})).build();
    set["spec"]["template"]["metadata"]["annotations"] = json!({"checksum/config": checksum});
    set
}

fn with_args(words: &[&str]) -> Value {
    statefulset("cart").namespace("shop").limit("256Mi").args(words).build()
}

/// The set after a ConfigMap with this maxmemory, as `helm install` and `helm upgrade` apply them. What is refused is not
/// stored.
fn upgrade(namespace: &mut Namespace, maxmemory: &str, old: Option<&Arc<Value>>) -> (Arc<Value>, Verdict) {
    namespace.apply(&conf(maxmemory), None);
    namespace.apply(&set(maxmemory), old)
}

#[track_caller]
fn assert_denied(verdict: &Verdict) {
    let denial = verdict.denial.as_deref().unwrap_or_default();
    assert!(denial.contains("\nmaxmemory-above-ratio: "), "{verdict:#?}");
}

#[track_caller]
fn assert_warned(verdict: &Verdict) {
    assert_eq!(verdict.denial, None);
    assert!(warns_of(verdict, "maxmemory-above-ratio"), "{:#?}", verdict.warnings);
}

fn mark(object: &Value) -> &Value {
    &object["metadata"]["annotations"][MARK_ANNOTATION]
}

#[test]
fn excessive_maxmemory_is_denied_on_upgrade_via_config_map_or_args() {
    assert_denied(&upgrade(&mut production(), "1gb", None).1);
    let mut namespace = production();
    let (stored, _) = upgrade(&mut namespace, "100mb", None);
    assert_denied(&upgrade(&mut namespace, "1gb", Some(&stored)).1);
    let (_, verdict) = upgrade(&mut namespace, "150mb", Some(&stored));
    assert_eq!(verdict.denial, None);
    let mut namespace = production();
    let (stored, _) = namespace.apply(&with_args(&["--maxmemory", "100mb"]), None);
    assert_denied(&namespace.apply(&with_args(&["--maxmemory", "1gb"]), Some(&stored)).1);
}

/// What the set has after its ConfigMap names no maxmemory any more, and the verdict, where `existing` holds.
fn take_out(existing: &str) -> (Value, Verdict) {
    let mut namespace = production();
    namespace.policies = policies_with_only("production", &RULES, &format!("maxmemory: {{existing: {existing}}}"));
    let (stored, _) = upgrade(&mut namespace, "100mb", None);
    namespace.apply(&in_namespace(config_map("cart", "appendonly no\n"), "shop"), None);
    let (set, verdict) = namespace.apply(&set("none"), Some(&stored));
    (set["spec"]["template"]["spec"]["containers"][0]["args"].clone(), verdict)
}

#[test]
fn removed_maxmemory_is_derived_under_raise_and_denied_under_keep() {
    let (args, verdict) = take_out("raise");
    assert_eq!((args, verdict.denial), (json!(["/conf/redis.conf", "--maxmemory", "192mb"]), None));
    let (args, verdict) = take_out("keep");
    assert_eq!(args, json!(["/conf/redis.conf"]));
    assert!(verdict.denial.is_some_and(|denial| denial.contains("\nmaxmemory-missing: ")));
}

#[test]
fn config_map_update_warns_that_the_next_rollout_will_be_denied() {
    let mut namespace = production();
    let (stored, _) = upgrade(&mut namespace, "100mb", None);
    namespace.snapshot.insert_workloads("shop", &Seen::Found(vec![Arc::clone(&stored)]));
    let before = Arc::new(conf("100mb"));
    let (_, verdict) = namespace.apply(&conf("1gb"), Some(&before));
    assert_warned(&verdict);
    let next = "maxmemory-above-ratio: the next rollout of StatefulSet/cart will be denied unless it raises the limit";
    assert!(verdict.warnings.iter().any(|warning| warning == next), "{:#?}", verdict.warnings);
    // It is true, and whoever only labels or scales is left alone.
    let mut labelled = (*stored).clone();
    labelled["metadata"]["labels"] = json!({"team": "shop"});
    labelled["spec"]["replicas"] = json!(2);
    let (again, verdict) = namespace.apply(&labelled, Some(&stored));
    assert_eq!((&*again, verdict.denial), (&labelled, None));
    let mut restarted = (*stored).clone();
    restarted["spec"]["template"]["metadata"]["annotations"]["restartedAt"] = json!("now");
    assert_denied(&namespace.apply(&restarted, Some(&stored)).1);
}

/// Returns a set with Plimsoll's maxmemory, whose ConfigMap has got this one since.
fn bounded_by_us(namespace: &mut Namespace, maxmemory: &str) -> Arc<Value> {
    namespace.apply(&in_namespace(config_map("cart", "appendonly no\n"), "shop"), None);
    let (stored, _) = namespace.apply(&set("none"), None);
    namespace.apply(&conf(maxmemory), None);
    stored
}

fn args(set: &Value) -> &Value {
    &set["spec"]["template"]["spec"]["containers"][0]["args"]
}

#[test]
fn owned_maxmemory_is_kept_over_an_excessive_config_map_value() {
    for mode in ["enforce", "warn"] {
        let mut namespace = production();
        let stored = bounded_by_us(&mut namespace, "1gb");
        namespace.policies = policies_with_only("production", &RULES, &format!("mode: {mode}"));
        let mut restarted = (*stored).clone();
        restarted["spec"]["template"]["metadata"]["annotations"]["restartedAt"] = json!("now");
        let mut upgraded = set("none");
        upgraded["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:7.4.2");
        for update in [restarted, set("1gb"), upgraded] {
            let told = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(update.clone()), Some(&stored)));
            assert!(told.warnings.concat().contains("keeps its maxmemory 192mb"), "{:?}", told.warnings);
            let (updated, verdict) = namespace.apply(&update, Some(&stored));
            assert_eq!((args(&updated), verdict.denial), (args(&stored), None), "{mode}");
            assert_eq!(namespace.apply(&update, Some(&updated)).0, updated);
        }
        namespace.apply(&conf("100mb"), None);
        assert_eq!(args(&namespace.apply(&set("100mb"), Some(&stored)).0), args(&set("100mb")), "it fits");
    }
}

#[test]
fn owned_maxmemory_kept_over_a_config_map_value_follows_a_lower_limit() {
    let mut namespace = production();
    let stored = bounded_by_us(&mut namespace, "1gb");
    let mut lowered = set("none");
    lowered["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({"limits": {"memory": "128Mi"}});
    assert_eq!(args(&namespace.apply(&lowered, Some(&stored)).0)[2], "96mb");
}

#[test]
fn rollout_is_denied_if_a_start_script_overrides_the_owned_maxmemory() {
    let scripted = |checksum: &str| {
        let mut set = set(checksum);
        set["spec"]["template"]["spec"]["containers"][0]["command"] = json!(["sh", "/conf/start.sh"]);
        set
    };
    let script = |flags: &str| {
        let mut conf = in_namespace(config_map("cart", "appendonly no\n"), "shop");
        conf["data"]["start.sh"] = json!(format!("exec redis-server \"$@\" {flags}"));
        conf
    };
    let mut namespace = production();
    namespace.apply(&script(""), None);
    let (stored, _) = namespace.apply(&scripted("1"), None);
    assert!(mark(&stored).as_str().unwrap().contains(r#""set":"192mb""#), "{stored:#}");
    namespace.apply(&script("--maxmemory 1gb"), None);
    assert_denied(&namespace.apply(&scripted("2"), Some(&stored)).1);
}

#[test]
fn restart_with_an_earlier_config_is_not_treated_as_a_rollback() {
    let mut namespace = Namespace::with_only("baseline", &RULES);
    let (first, _) = upgrade(&mut namespace, "1gb", None);
    let (second, _) = upgrade(&mut namespace, "100mb", Some(&first));
    namespace.policies = policies_with_only("production", &RULES, "");
    namespace.apply(&conf("1gb"), None);
    assert_denied(&namespace.apply(&set("another"), Some(&second)).1);
}

#[test]
fn stricter_policy_denies_a_rollout_only_if_the_finding_gets_worse() {
    let mut namespace = Namespace::with_only("baseline", &RULES);
    let (stored, verdict) = upgrade(&mut namespace, "240mb", None);
    assert_warned(&verdict);
    namespace.policies = policies_with_only("production", &RULES, "");
    let mut upgraded = set("240mb");
    upgraded["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:7.4.2");
    let (stored, verdict) = namespace.apply(&upgraded, Some(&stored));
    assert_warned(&verdict);
    assert_denied(&upgrade(&mut namespace, "250mb", Some(&stored)).1);
}

#[test]
fn rollback_to_a_revision_that_was_not_bounded_passes_only_if_the_rollout_is_stuck() {
    let with_args = |maxmemory: &str| with_args(&["--maxmemory", maxmemory]);
    let mut namespace = Namespace::with_only("baseline", &RULES);
    let (first, _) = upgrade(&mut namespace, "240mb", None);
    let (second, _) = upgrade(&mut namespace, "100mb", Some(&first));
    namespace.policies = policies_with_only("production", &RULES, "");
    // `helm rollback`: the ConfigMap first.
    assert_denied(&upgrade(&mut namespace, "240mb", Some(&second)).1);
    let second = stuck(&second);
    assert_warned(&upgrade(&mut namespace, "240mb", Some(&second)).1);
    assert_denied(&upgrade(&mut namespace, "250mb", Some(&second)).1);

    let mut namespace = Namespace::with_only("baseline", &RULES);
    let (first, _) = namespace.apply(&with_args("240mb"), None);
    let (second, _) = namespace.apply(&with_args("100mb"), Some(&first));
    namespace.policies = policies_with_only("production", &RULES, "");
    // `kubectl rollout undo`: the stored template of then.
    let mut undone = (*second).clone();
    undone["spec"]["template"] = first["spec"]["template"].clone();
    assert_denied(&namespace.apply(&undone, Some(&second)).1);
    let second = stuck(&second);
    let (third, verdict) = namespace.apply(&undone, Some(&second));
    assert_warned(&verdict);
    assert_denied(&namespace.apply(&with_args("241mb"), Some(&second)).1);
    assert_eq!(namespace.apply(&with_args("100mb"), Some(&third)).1.denial, None);
}

#[test]
fn restart_does_not_excuse_scaling_to_too_few_sentinels() {
    let votes = |replicas: u64| {
        let set = statefulset("votes").namespace("shop").replicas(replicas);
        set.command(&["redis-sentinel", "/s.conf"]).build()
    };
    let mut namespace = Namespace::with_only("production", &["too-few-sentinels"]);
    let (stored, verdict) = namespace.apply(&votes(3), None);
    assert_eq!(verdict.denial, None);
    let mut fewer = votes(1);
    fewer["spec"]["template"]["metadata"]["annotations"]["restartedAt"] = json!("now");
    let (_, verdict) = namespace.apply(&fewer, Some(&stored));
    assert!(verdict.denial.is_some_and(|denial| denial.contains("\ntoo-few-sentinels")));
}

#[test]
fn unrecorded_statefulset_uses_the_current_config_map_as_its_baseline() {
    let mut namespace = production();
    namespace.snapshot.insert_object(Arc::new(conf("1gb")));
    let stored = Arc::new(set("100mb"));
    assert_warned(&namespace.apply(&set("1gb"), Some(&stored)).1);
}

/// While a trial runs, or the glass is broken, nobody writes down what rolls out.
#[test]
fn outdated_record_falls_back_to_the_current_config_map_as_baseline() {
    let mut namespace = production();
    let (first, _) = upgrade(&mut namespace, "100mb", None);
    let mut without_us = set("1gb");
    without_us["metadata"]["annotations"] = first["metadata"]["annotations"].clone();
    namespace.policies = policies_with_only("production", &RULES, "mode: warn");
    let (second, verdict) = {
        namespace.apply(&conf("1gb"), None);
        namespace.apply(&without_us, Some(&first))
    };
    assert_warned(&verdict);
    assert_eq!(mark(&second), mark(&first), "a trial patches nothing");
    namespace.policies = policies_with_only("production", &RULES, "");
    let mut upgraded = without_us.clone();
    upgraded["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:7.4.2");
    assert_warned(&namespace.apply(&upgraded, Some(&second)).1);
}

/// Ours goes with the user's manifest while nobody asks us: then the server had none before.
#[test]
fn owned_maxmemory_is_not_recorded_as_a_user_value() {
    let mut namespace = production();
    namespace.snapshot.insert_object(Arc::new(in_namespace(config_map("cart", "appendonly no\n"), "shop")));
    let (ours, _) = namespace.apply(&set("1"), None);
    assert!(!mark(&ours).as_str().unwrap().contains(r#""redis/maxmemory":"192mb""#), "{ours:#}");
    let mut synced = set("1");
    synced["metadata"]["annotations"] = ours["metadata"]["annotations"].clone();
    // By now less would be derived; but the limit is what it was, and so is what was ours.
    namespace.policies = policies_with_only("production", &RULES, "maxmemory: {ratio: 0.5}");
    let (set, verdict) = namespace.apply(&set("2"), Some(&Arc::new(synced)));
    let args = &set["spec"]["template"]["spec"]["containers"][0]["args"];
    assert_eq!((args, verdict.denial), (&json!(["/conf/redis.conf", "--maxmemory", "192mb"]), None));
}

#[test]
fn forged_rollout_record_is_overwritten() {
    let mut namespace = production();
    let (stored, _) = upgrade(&mut namespace, "100mb", None);
    let record = mark(&stored).as_str().unwrap().to_owned();
    assert!(record.contains(r#""redis/maxmemory":"100mb""#), "{record}");
    let forged = |object: Value| {
        let mut object = object;
        object["metadata"]["annotations"][MARK_ANNOTATION] = json!(record.replace("100mb", "4gb"));
        object
    };
    // On an update that rolls out nothing, on one that does, and on a CREATE.
    assert_eq!(mark(&namespace.apply(&forged(set("100mb")), Some(&stored)).0), &json!(record));
    let (rolled_out, _) = namespace.apply(&forged(set("other")), Some(&stored));
    assert!(!mark(&rolled_out).as_str().unwrap().contains("4gb"), "{rolled_out:#}");
    let (created, _) = namespace.apply(&forged(set("100mb")), None);
    assert_eq!(mark(&created), &json!(record));
    // Nor does it count where it came with an object that nobody looked at.
    let mut placeholder = forged(set("100mb"));
    placeholder["spec"]["template"]["spec"]["containers"][0]["image"] = json!("busybox");
    placeholder["spec"]["template"]["spec"]["containers"][0]["args"] = json!(["sleep"]);
    let placeholder = Arc::new(placeholder);
    let (harmless, _) = namespace.apply(&set("100mb"), Some(&placeholder));
    assert_eq!(mark(&harmless), &json!(record));
}

#[test]
fn rollout_record_is_unchanged_until_the_next_rollout() {
    let mut namespace = production();
    let (stored, _) = upgrade(&mut namespace, "100mb", None);
    namespace.apply(&conf("120mb"), None);
    let request = |object: &Value, old| Namespace::request(&Arc::new(object.clone()), old);
    let again = namespace.decide(Hook::Mutate, &request(&stored, Some(&stored)));
    assert_eq!(again.patch, [], "the ConfigMap alone");
    let (replaced, _) = namespace.apply(&set("100mb"), Some(&stored));
    assert_eq!(replaced["metadata"]["annotations"], stored["metadata"]["annotations"], "the manifest alone");
    let (rolled_out, _) = namespace.apply(&set("120mb"), Some(&stored));
    assert!(mark(&rolled_out).as_str().unwrap().contains("120mb"));
    let reinvoked = namespace.decide(Hook::Mutate, &request(&rolled_out, Some(&stored)));
    assert_eq!(reinvoked.patch, [], "another webhook followed");
}

/// Nobody knows whether it was as wrong.
#[test]
fn previously_unknown_config_downgrades_a_denial_to_a_warning() {
    let mut namespace = production();
    let unreadable = Lookup::Object(ObjectRef::of(&conf("1gb")));
    namespace.snapshot.insert(unreadable, Seen::Unknown("its rights".to_owned()));
    let (stored, verdict) = namespace.apply(&set("none"), None);
    assert!(warns_of(&verdict, "unknown-fact"), "{:#?}", verdict.warnings);
    assert_warned(&namespace.apply(&with_args(&["--maxmemory", "1gb"]), Some(&stored)).1);
}
