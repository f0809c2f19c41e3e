//! `plimsoll audit --live-address` on real servers: what it finds, what it sends, and what becomes of servers that refuse,
//! hang or lie. Through port-forwards it is tried on a real node (`tests/it/node/running.rs`).

mod access;
mod hostile;
mod page;
mod peers;
mod versions;

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde_json::Value;

use crate::support::command::{Answer, conforms, plimsoll};
use crate::support::left_out::left_out;

/// The installed server; nothing, said loudly, where there is none.
fn installed(test: &str) -> Option<PathBuf> {
    let server = crate::servers::live::installed().map(|(_, path)| path);
    if server.is_none() {
        left_out(test, "no redis-server is installed");
    }
    server
}

/// Audits servers that belong to no workload.
fn audit(addresses: &[String], more: &[&str]) -> Answer {
    let mut arguments = vec!["audit", "-o", "json"];
    for address in addresses {
        arguments.extend(["--live-address", address]);
    }
    arguments.extend(more);
    plimsoll(&arguments)
}

/// The messages of findings, by their rules.
#[track_caller]
fn messages(answer: &Answer) -> BTreeMap<String, String> {
    let report = answer.json();
    conforms(&report, "check.schema.json");
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let findings = report["findings"].as_array().unwrap().iter();
    findings.map(|finding| (text(&finding["rule"]), text(&finding["message"]))).collect()
}
