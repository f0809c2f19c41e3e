//! Sequences of an operator's day, with what the server has after each.

mod existing;
mod modes;
mod orphans;
mod requests;
mod returning;
mod skipped;

use std::sync::Arc;

use plimsoll::engine::Verdict;
use serde_json::{Value, json};

use crate::support::namespace::Namespace;
use crate::support::statefulset::{StatefulSet, config_map, in_namespace, statefulset};

/// What these tests speak of. All other rules are off.
const RULES: [&str; 4] =
    ["maxmemory-missing", "maxmemory-above-ratio", "maxmemory-policy-missing", "memory-request-below-limit"];
const MARK: &str = "plimsoll.dev/applied";

fn namespace(profile: &str) -> Namespace {
    Namespace::with_only(profile, &RULES)
}

/// A set that reads its configuration from a ConfigMap and has a claim.
fn cache(args: &[&str]) -> StatefulSet {
    let args = [&["/conf/redis.conf"], args].concat();
    statefulset("cache")
        .namespace("shop")
        .limit("256Mi")
        .request("64Mi")
        .args(&args)
        .volume("conf", "/conf", json!({"configMap": {"name": "cache"}}))
        .claim("data", "/data", "1Gi")
}

/// The same under another image: somebody rolls out.
fn rolled_out(args: &[&str], image: &str) -> Value {
    cache(args).image(image).build()
}

/// A stored object with another memory amount among its `requests` or `limits`, as `kubectl set resources` sends it.
fn edited(stored: &Value, amounts: &str, memory: &str) -> Value {
    let mut object = stored.clone();
    object["spec"]["template"]["spec"]["containers"][0]["resources"][amounts]["memory"] = json!(memory);
    object
}

/// A stored object with the template of an earlier one, as `kubectl rollout undo` sends it.
fn undone(stored: &Value, earlier: &Value) -> Value {
    let mut object = stored.clone();
    object["spec"]["template"] = earlier["spec"]["template"].clone();
    object
}

fn configure(namespace: &mut Namespace, text: &str) {
    namespace.snapshot.insert_object(Arc::new(in_namespace(config_map("cache", text), "shop")));
}

/// The maxmemory among the args; empty where there is none.
fn maxmemory(object: &Value) -> &str {
    let args = object["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
    let at = args.iter().position(|word| word == "--maxmemory");
    at.and_then(|at| args[at + 1].as_str()).unwrap_or_default()
}

fn request(object: &Value) -> &Value {
    &object["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["memory"]
}

/// A warning of a missing maxmemory with these words.
#[track_caller]
fn says_why(verdict: &Verdict, words: &str) {
    let told: Vec<&String> = verdict.warnings.iter().filter(|told| told.contains("maxmemory-missing: ")).collect();
    assert!(told.len() == 1 && told[0].contains(words) && !told[0].ends_with('…'), "{words:?}: {:?}", verdict.warnings);
}
