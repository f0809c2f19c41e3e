//! The rollouts of each stored object get the recorded patches, marks and denials.

use std::fmt::Write;
use std::sync::Arc;

use plimsoll::policy::Mode;
use serde_json::{Value, json};

use super::stored::{Manifests, Stored, distinct, own_objects};
use crate::support::answers::{Answers, assert_recorded};
use crate::support::namespace::Namespace;
use crate::support::settings::TestSettings;

/// Sets each memory limit in `value`, which may be a workload or an operator's resource.
fn set_limits(value: &mut Value, limit: &str) {
    if let Some(memory) = value.pointer_mut("/limits/memory") {
        *memory = json!(limit);
    }
    match value {
        Value::Array(items) => {
            for item in items {
                set_limits(item, limit);
            }
        }
        Value::Object(fields) => {
            for field in fields.values_mut() {
                set_limits(field, limit);
            }
        }
        _ => {}
    }
}

/// Creates the manifest. Then it raises the stored limit, rolls back, lowers the limit, and opts out.
fn roll_out(stored: &Stored, settings: TestSettings, mode: Mode) -> Answers {
    let Manifests { workload, neighbours } = stored.read_manifests();
    let mut namespace = Namespace::under(settings.policies().capped(mode));
    for neighbour in neighbours {
        namespace.snapshot.insert_object(Arc::new(neighbour));
    }
    let mut answers = Answers::default();
    let (created, verdict) = namespace.apply(&workload, None);
    answers.add(&created, verdict.denial.as_deref());

    let [higher, lower, mut opted_out] = ["8Gi", "100Mi", "4Gi"].map(|limit| {
        let mut manifest = workload.clone();
        set_limits(&mut manifest, limit);
        manifest
    });
    opted_out["metadata"]["annotations"]["plimsoll.dev/opt-out"] = json!("true");
    let mut current = Arc::clone(&stored.object);
    for manifest in [&higher, &workload, &lower, &opted_out] {
        namespace.snapshot.insert_object(Arc::clone(&current));
        let (patched, verdict) = namespace.apply(manifest, Some(&current));
        answers.add(&patched, verdict.denial.as_deref());
        if verdict.denial.is_none() {
            current = patched;
        }
    }
    answers
}

#[test]
fn stored_objects_get_the_recorded_answers() {
    let mut lines = String::new();
    for stored in distinct(own_objects()).iter().filter(|stored| stored.has_own_manifest()) {
        for (name, settings, mode) in [
            ("default", TestSettings::recommended(), Mode::Enforce),
            ("warn", TestSettings::recommended(), Mode::Warn),
            ("production", TestSettings::profile("production"), Mode::Enforce),
        ] {
            write!(lines, "{} {name} {}", stored.title, roll_out(stored, settings, mode).into_line()).unwrap();
        }
    }
    assert_recorded("stored", &lines);
}
