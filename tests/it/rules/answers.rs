//! The webhook's whole answer for the 30 rules that public manifests and default charts meet most often, on each rule's own
//! example. A developer may have nothing else to go by, so read a changed snapshot as a stranger.

use std::fmt::Write as _;
use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::Snapshot;
use plimsoll::rules::{self, RuleInfo};
use serde_json::Value;

use super::examples::failing_example;
use crate::support::namespace::Namespace;
use crate::support::policy::policies_with_only;
use crate::support::settings::TestSettings;

const COMMONEST: [&str; 30] = [
    "maxmemory-missing",
    "cpu-request-low",
    "memory-request-below-limit",
    "replica-buffer-not-sized",
    "maxmemory-policy-missing",
    "probe-timeout-short",
    "auth-missing",
    "memory-request-missing",
    "no-failover",
    "memory-limit-missing",
    "image-gone",
    "image-known-rce",
    "probe-missing",
    "spread-missing",
    "governing-service-not-headless",
    "readiness-ignores-sync",
    "image-tag-mutable",
    "maxmemory-above-ratio",
    "storage-ephemeral",
    "cpu-limit-below-one-core",
    "dir-off-volume",
    "subscriber-buffer-not-sized",
    "liveness-depends-on-others",
    "password-in-plain-text",
    "config-not-accepted",
    "probe-delay-short",
    "liveness-fails-while-loading",
    "deployment-shares-claim",
    "cluster-loses-peers",
    "sentinel-config-read-only",
];

/// Returns the lines that kubectl prints for the example under a profile.
fn answer(rule: &RuleInfo, profile: &str) -> String {
    let (workloads, others): (Vec<Value>, Vec<Value>) =
        failing_example(rule).into_iter().partition(|object| object.pointer("/spec/template").is_some());
    // With a rule that fixes only new servers, the webhook looks for Pods and claims, as a whole profile does.
    let rules = [rule.id, "cache-never-evicts"];
    let mut namespace = Namespace {
        policies: policies_with_only(profile, &rules, ""),
        snapshot: Snapshot::complete(&others.into_iter().map(Arc::new).collect::<Vec<_>>()),
        ..Namespace::new(TestSettings::profile("baseline"))
    };
    let mut lines = Vec::new();
    for workload in workloads {
        let mutated = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(workload.clone()), None));
        let validated = namespace.apply(&workload, None).1;
        let warnings = [mutated.warnings, validated.warnings].concat();
        assert!(validated.denial.is_none() || warnings.is_empty(), "{}: {warnings:?}", rule.id);
        let mut said = warnings.into_iter().chain(validated.denial).peekable();
        assert!(said.peek().is_none_or(|first| first.starts_with("Plimsoll")), "{}: {:?}", rule.id, said.peek());
        lines.extend(said);
    }
    assert!(!lines.is_empty(), "{} says nothing under {profile}", rule.id);
    lines.join("\n")
}

#[test]
fn output_for_the_most_common_findings_matches_the_snapshot() {
    let mut text = String::new();
    for id in COMMONEST {
        let rule = rules::entry(id).unwrap().info;
        let [bounded, resilient] = ["bounded", "resilient"].map(|profile| answer(rule, profile));
        writeln!(text, "== {id}\n{bounded}").unwrap();
        if resilient != bounded {
            writeln!(text, "-- under resilient\n{resilient}").unwrap();
        }
        text.push('\n');
    }
    insta::with_settings!({snapshot_path => "answers", prepend_module_to_snapshot => false}, {
        insta::assert_snapshot!("commonest", text);
    });
}
