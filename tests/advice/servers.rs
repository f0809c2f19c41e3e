//! Starts a real server with each kind of configuration that advice leads to.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::control_plane::programs::pinned;
use super::control_plane::{PATIENCE, wait_until};
use super::left_out::left_out;
use super::outcome::Outcome;
use super::redis::Redis;
use crate::rules::{Edit, Precaution};
use crate::workload::HelmValueEdit;

/// The texts by their words without numbers.
#[derive(Default)]
pub(super) struct Configurations(BTreeMap<String, String>);

impl Configurations {
    pub(super) fn add(&mut self, outcome: &Outcome) {
        let mut lines = Vec::new();
        for edit in &outcome.alternative.edits {
            if let Edit::Directive { name, value, .. } = edit {
                lines.push(format!("{name} {value}"));
            }
        }
        for edit in &outcome.alternative.values {
            if let HelmValueEdit::Directive(edit) = edit {
                lines.push(format!("{} {}", edit.name, edit.value));
            }
        }
        // The server of a test has its own folder, and listens only on loopback.
        lines.retain(|line| !line.starts_with("dir ") && !line.starts_with("bind "));
        let text = lines.join("\n");
        self.0.entry(text.replace(|letter: char| letter.is_ascii_digit(), "")).or_insert(text);
    }

    pub(super) fn start_servers(&self, test: &str) {
        let Some(program) = find_server(test) else { return };
        for text in self.0.values() {
            assert_eq!(Redis::start(&program, text).cli(&["ping"]).trim(), "PONG", "{text}");
        }
        println!("started {} configurations", self.0.len());
    }
}

fn find_server(test: &str) -> Option<PathBuf> {
    let folder = pinned(&["redis-"]).into_iter().rev().find_map(|(_, folder)| folder);
    if folder.is_none() {
        left_out(test, "no pinned Redis is installed: make servers");
    }
    Some(folder?.join("redis-server"))
}

#[test]
fn enabling_aof_keeps_keys_only_after_the_advised_command() {
    let Some(program) = find_server("law::keys_survive") else { return };
    let advice = Precaution::TurnOnAof.format_instruction(false);
    let command: Vec<&str> = advice.split('`').nth(1).unwrap().split(' ').collect();
    for (is_taken, keys) in [(true, "1"), (false, "0")] {
        let old = Redis::start(&program, "save 60 1");
        old.cli(&["set", "job", "1"]);
        if is_taken {
            old.cli(&command);
            let is_written = || old.info("aof_rewrites") == "1" && old.info("aof_rewrite_in_progress") == "0";
            wait_until("the rewrite", PATIENCE, || if is_written() { Ok(()) } else { Err("it runs".to_owned()) });
        }
        old.cli(&["shutdown"]);
        let new = Redis::start(&program, &format!("dir {}\nappendonly yes", old.folder.display()));
        assert_eq!(new.cli(&["dbsize"]).trim(), keys);
    }
}
