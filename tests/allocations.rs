//! Counts the allocations of one create through both hooks. Unlike a time, the count is the same on every machine.
//!
//! The allocator counts for the whole process, so this test has a binary of its own.
#![expect(clippy::unwrap_used, reason = "a helper of tests fails its test")]

use std::alloc::System;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use plimsoll::admission::Reviewer;
use plimsoll::engine::Hook;
use plimsoll::kubernetes::MemoryLookups;
use plimsoll::policy::Policies;
use serde_json::{Value, json};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// Each release with its count. Raise one only for work that is worth its cost, and lower it after a gain.
const COUNTS: [(&str, usize); 2] = [
    (include_str!("../benches/check/redis.yaml"), 6_320),
    (include_str!("fixtures/releases/wrapped-sentinel.yaml"), 23_300),
];

#[tokio::test]
async fn a_create_allocates_within_five_percent_of_its_known_count() {
    let mut wrong = Vec::new();
    for (release, expected) in COUNTS {
        let text = release.replace(": NAMESPACE", ": shop").replace(": NAME", ": cart");
        let mut options = serde_saphyr::Options::default();
        options.legacy_octal_numbers = true;
        let mut objects: Vec<Value> = serde_saphyr::from_multiple_with_options(&text, options).unwrap();
        let set = objects.extract_if(.., |object| object["kind"] == "StatefulSet").next().unwrap();
        let lookups = MemoryLookups::new(objects.into_iter().map(Arc::new).collect::<Vec<_>>());
        let policies = Policies::profile("baseline").unwrap();
        let reviewer = Reviewer::new(policies, Arc::new(lookups));
        // The first create also builds tables and starts threads.
        count_create(&reviewer, set.clone(), "first").await;
        let counted = count_create(&reviewer, set, "second").await;
        if counted.abs_diff(expected) > expected / 20 {
            wrong.push(format!("{counted} allocations, not {expected}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:?}");
}

async fn count_create(reviewer: &Reviewer, mut set: Value, name: &str) -> usize {
    set["metadata"]["name"] = json!(name);
    let mut count = 0;
    for hook in [Hook::Mutate, Hook::Validate] {
        let body = write_review(&set);
        let region = Region::new(ALLOCATOR);
        let answer = reviewer.answer(hook, body.as_bytes(), Duration::from_mins(1)).await.unwrap();
        count += region.change().allocations;
        let response = &serde_json::from_slice::<Value>(&answer).unwrap()["response"];
        assert_eq!(response["allowed"], true, "{response}");
        if hook == Hook::Mutate {
            let patch = base64::engine::general_purpose::STANDARD.decode(response["patch"].as_str().unwrap()).unwrap();
            json_patch::patch(&mut set, &serde_json::from_slice::<json_patch::Patch>(&patch).unwrap()).unwrap();
        }
    }
    count
}

fn write_review(set: &Value) -> String {
    let request = json!({
        "uid": "1", "operation": "CREATE", "userInfo": {"username": "jane"}, "object": set,
        "kind": {"group": "apps", "version": "v1", "kind": "StatefulSet"},
        "resource": {"group": "apps", "version": "v1", "resource": "statefulsets"},
        "name": set["metadata"]["name"], "namespace": set["metadata"]["namespace"],
    });
    json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request}).to_string()
}
