//! The first maxmemory of an adopted server, and the data that `plimsoll adopt` has recorded of it.

use std::sync::Arc;

use plimsoll::engine::Hook;
use serde_json::{Value, json};

use crate::support::namespace::Namespace;
use crate::support::statefulset::statefulset;

const NOW: &str = "2030-01-31T00:00:00Z";

/// An adopted set without maxmemory. `measured` is the annotation, if any.
fn adopted(limit: &str, measured: Option<&str>) -> Value {
    let mut set = statefulset("cache").namespace("shop").limit(limit).request(limit).build();
    set["metadata"]["annotations"] = json!({"plimsoll.dev/adopt": "true"});
    if let Some(measured) = measured {
        set["metadata"]["annotations"]["plimsoll.dev/measured"] = measured.into();
    }
    set
}

fn measured(mebibytes: u64, time: &str) -> String {
    json!({"v": 1, "time": time, "data": {"redis": mebibytes << 20}}).to_string()
}

fn restarted(mut set: Value) -> Value {
    set["spec"]["template"]["metadata"]["annotations"] = json!({"restarted": "now"});
    set
}

/// Returns the stored object and the warnings of both hooks. The update is never denied.
#[track_caller]
fn update(profile: &str, old: &Value, new: &Value) -> (Value, String) {
    let mut namespace = Namespace::with_only(profile, &["maxmemory-missing"]);
    namespace.policies = namespace.policies.clone().at(NOW.parse().unwrap());
    let old = Arc::new(old.clone());
    let mutated = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(new.clone()), Some(&old)));
    let (stored, validated) = namespace.apply(new, Some(&old));
    assert_eq!(validated.denial, None);
    (Value::clone(&stored), [mutated.warnings, validated.warnings].concat().join("\n"))
}

fn maxmemory(set: &Value) -> Option<&str> {
    let args = set["spec"]["template"]["spec"]["containers"][0]["args"].as_array()?;
    args.iter().skip_while(|word| *word != "--maxmemory").nth(1)?.as_str()
}

#[test]
fn first_maxmemory_is_withheld_if_below_the_measured_data_size() {
    let full = measured(110, NOW);
    let old = adopted("128Mi", Some(&full));
    for profile in ["baseline", "production", "cache"] {
        // The second is `kubectl replace`, which drops the measurement.
        for new in [old.clone(), adopted("128Mi", None)] {
            let (stored, warnings) = update(profile, &old, &restarted(new));
            assert_eq!(maxmemory(&stored), None, "{profile}");
            assert!(warnings.contains("not applied: it held 110mb on 2030-01-31; raise the limit"), "{warnings}");
        }
        assert_eq!(maxmemory(&update(profile, &old, &adopted("256Mi", Some(&full))).0), Some("192mb"));
    }
}

#[test]
fn a_missing_or_old_measurement_warns() {
    for (annotation, words) in [
        (None, Some("its data was not measured")),
        (Some("{\"v\": 1, \"data\": 7}".to_owned()), Some("its data was not measured")),
        (Some(measured(10, "2030-01-01T00:00:00Z")), Some("measured 30 days ago")),
        (Some(measured(10, "2030-01-30T00:00:00Z")), None),
    ] {
        let old = adopted("128Mi", annotation.as_deref());
        let (stored, warnings) = update("baseline", &old, &restarted(old.clone()));
        assert_eq!(maxmemory(&stored), Some("96mb"));
        assert!(words.map_or(!warnings.contains("measured"), |words| warnings.contains(words)), "{warnings}");
    }
}

#[test]
fn owned_maxmemory_follows_a_lower_limit_despite_the_measurement() {
    let small = measured(60, NOW);
    let old = adopted("128Mi", Some(&small));
    let (bounded, _) = update("baseline", &old, &restarted(old.clone()));
    let mut lower = bounded.clone();
    lower["spec"] = adopted("64Mi", None)["spec"].clone();
    let (stored, warnings) = update("baseline", &bounded, &lower);
    assert_eq!(maxmemory(&stored), Some("48mb"), "{warnings}");
}

#[test]
fn adopt_annotation_causes_no_restart_and_warns_without_a_measurement() {
    let mut old = adopted("128Mi", None);
    old["metadata"]["annotations"] = json!({});
    for annotation in [None, Some(measured(10, NOW))] {
        let (stored, warnings) = update("baseline", &old, &adopted("128Mi", annotation.as_deref()));
        assert_eq!(stored["spec"], old["spec"]);
        assert_eq!(warnings.contains("The data was not measured"), annotation.is_none(), "{warnings}");
    }
}
