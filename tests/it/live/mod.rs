//! `plimsoll audit --live-address` on real servers: what it finds, what it sends, and what becomes of servers that refuse,
//! hang or lie. Through port-forwards it is tried on a real node (`tests/it/node/running.rs`).

mod access;
mod advice;
mod credentials;
mod hostile;
mod memory;
mod page;
mod peers;
mod replication;
mod versions;

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use crate::support::command::{Answer, conforms, plimsoll};
use crate::support::left_out::left_out;
use crate::support::redis::Redis;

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

/// Audits a workload of this name as the owner of a server.
fn audit_as(server: &Redis, workload: &Value) -> Answer {
    let dump = server.folder.join("dump.json");
    std::fs::write(&dump, workload.to_string()).unwrap();
    let address = format!("{}={}", workload["metadata"]["name"].as_str().unwrap(), server.address());
    audit(&[address], &["--from-dump", dump.to_str().unwrap()])
}

/// Returns the first finding of a rule.
fn finding(answer: &Answer, rule: &str) -> Option<Value> {
    answer.json()["findings"].as_array().unwrap().iter().find(|finding| finding["rule"] == rule).cloned()
}

/// Sets each key to a value of `size` bytes.
fn write(server: &Redis, keys: impl Iterator<Item = String>, size: usize) {
    let mut stream = BufReader::new(TcpStream::connect(server.address()).unwrap());
    let value = "x".repeat(size);
    for key in keys {
        let command = format!("*3\r\n$3\r\nSET\r\n${}\r\n{key}\r\n${size}\r\n{value}\r\n", key.len());
        stream.get_mut().write_all(command.as_bytes()).unwrap();
        let mut reply = String::new();
        stream.read_line(&mut reply).unwrap();
        assert_eq!(reply, "+OK\r\n");
    }
}

/// Stops or continues a server that the test has started.
fn signal(process: &str, signal: &str) {
    assert!(Command::new("kill").args([signal, process]).status().unwrap().success());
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
