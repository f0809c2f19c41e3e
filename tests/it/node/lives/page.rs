//! The table "what survives what" of tests/fixtures/lives/operations.md, written from what was seen on the node.

use std::fmt::Write as _;
use std::fs;

use super::judge::{denials, size, warnings};
use super::life::{Life, Step};
use super::walk::Outcome;
use crate::support::command::root;
use crate::support::renewal::assert_file_holds;

const START: &str = "<!-- The table is written by `make bless-cluster` from what a real node shows. -->\n";
const END: &str = "<!-- end of the table -->\n";

/// A life with what came of it, with Plimsoll and without.
pub(super) struct Walked {
    pub(super) life: Life,
    pub(super) with: Vec<Outcome>,
    pub(super) without: Vec<Outcome>,
}

/// Fails where the page shows another table.
#[track_caller]
pub(super) fn assert_page_shows(lives: &[&Walked]) {
    let file = root().join("tests/fixtures/lives/operations.md");
    let page = fs::read_to_string(&file).unwrap();
    let (before, rest) = page.split_once(START).unwrap();
    let (_, after) = rest.split_once(END).unwrap();
    assert_file_holds(&file, &format!("{before}{START}\n{}\n{END}{after}", table(lives)));
}

fn table(lives: &[&Walked]) -> String {
    let mut text = "| operation | maxmemory | memory request | restart | answer |\n|---|---|---|---|---|\n".to_owned();
    for walked in lives {
        for (index, step) in walked.life.steps.iter().enumerate() {
            let Some(operation) = &step.operation else { continue };
            let (with, without) = (&walked.with[index], &walked.without[index]);
            let (maxmemory, request) = (maxmemory(with, &walked.without[..=index]), request(with, without));
            let (restart, answer) = (restart(step, with, without), answer(step, with));
            writeln!(text, "| {operation} | {maxmemory} | {request} | {restart} | {answer} |").unwrap();
        }
    }
    text
}

/// A value is the user's where the Redis without Plimsoll has it too, or had it before something was denied here.
fn maxmemory(with: &Outcome, without: &[Outcome]) -> String {
    let sizes = |outcome: &Outcome| -> Vec<String> {
        let mut sizes: Vec<String> = outcome.observed.servers.values().map(|server| size(server.maxmemory)).collect();
        sizes.dedup();
        sizes
    };
    let is_theirs = without.iter().any(|outcome| sizes(outcome) == sizes(with));
    let text = sizes(with).join(", ");
    match text.as_str() {
        "" | "none" => text,
        _ if is_theirs => format!("{text}, yours"),
        _ => format!("{text}, derived"),
    }
}

fn request(with: &Outcome, without: &Outcome) -> String {
    let request = &with.observed.request;
    let whose = if *request == without.observed.request { "yours" } else { "raised" };
    if request.is_empty() { "none".to_owned() } else { format!("{request}, {whose}") }
}

fn restart(step: &Step, with: &Outcome, without: &Outcome) -> String {
    if without.observed.is_broken {
        let restarts = if with.started > 0 { "yes" } else { "no" };
        return format!("{restarts}; without Plimsoll Redis no longer starts");
    }
    match (with.started, without.started) {
        (0, 0) => "no".to_owned(),
        (0, _) => "no; without Plimsoll it restarts".to_owned(),
        (with, without) if with > without => {
            let why = step.restart.as_ref().map(|why| format!(": {why}"));
            format!("**because of Plimsoll**{}", why.unwrap_or_default())
        }
        _ => "yes".to_owned(),
    }
}

fn answer(step: &Step, with: &Outcome) -> String {
    let code = |rules: Vec<String>| rules.iter().map(|rule| format!("`{rule}`")).collect::<Vec<_>>().join(", ");
    let (denials, warnings) = (denials(with), warnings(with));
    let mut parts = Vec::new();
    if !denials.is_empty() {
        parts.push(format!("**denied:** {}", code(denials)));
    } else if !with.ran.ok {
        parts.push(if step.refused.is_some() { "**refused**" } else { "**fails**" }.to_owned());
    }
    if !warnings.is_empty() {
        parts.push(format!("warned: {}", code(warnings)));
    }
    parts.extend(step.shortfall.as_ref().map(|right| format!("**Known shortfall:** {right}")));
    parts.join("<br>")
}
