//! What docs/audit.md shows of a running server is what a real one makes the audit say.

use std::fs;

use super::installed;
use crate::support::command::{plimsoll, root};
use crate::support::redis::Redis;
use crate::support::renewal::assert_file_holds;

const COMMAND: &str =
    "$ plimsoll audit sts/cart --from-dump tests/fixtures/stored --live-address shop/cart=localhost:6379\n";
const SHOWN: &str = "localhost:6379";

#[test]
fn the_memory_of_a_server_without_a_workload_is_unknown() {
    let Some(program) = installed("the_memory_of_a_server_without_a_workload_is_unknown") else { return };
    let server = Redis::start(&program, "save \"\"\nmaxmemory 100mb");
    let page = plimsoll(&["audit", "--live-address", &server.address(), "-o", "html"]).out;
    assert!(page.contains("The memory of 1 of 1 workload is unknown") && !page.contains("runs no server"), "{page}");
    let unbounded = Redis::start(&program, "save \"\"");
    let page = plimsoll(&["audit", "--live-address", &unbounded.address(), "-o", "html"]).out;
    assert!(page.contains("1 of 1 workload has no memory cap"), "{page}");
}

#[test]
fn documented_live_finding_matches_a_real_server() {
    let Some(program) = installed("documented_live_finding_matches_a_real_server") else { return };
    let server = Redis::start(&program, "save \"\"\nmaxmemory 100mb");
    let its = format!("shop/cart={}", server.address());
    let said = plimsoll(&["audit", "sts/cart", "--from-dump", "tests/fixtures/stored", "--live-address", &its]).out;
    let start = said.find("  medium  live-maxmemory-differs").unwrap();
    let lines: Vec<&str> = said[start..].lines().take(3).collect();
    let finding = lines.join("\n").replace(&server.address(), SHOWN);
    let file = root().join("docs/audit.md");
    let page = fs::read_to_string(&file).unwrap();
    let (before, rest) = page.split_once(COMMAND).unwrap();
    let (_, after) = rest.split_once("```").unwrap();
    assert_file_holds(&file, &format!("{before}{COMMAND}...\n{finding}\n...\n```{after}"));
}

#[test]
fn a_server_that_refuses_writes_counts_as_down() {
    let Some(program) = installed("a_server_that_refuses_writes_counts_as_down") else { return };
    for (size, down) in [("100mb", "<strong>0</strong> <span>down<"), ("100kb", "<strong>1</strong> <span>down<")] {
        let server = Redis::start(&program, &format!("save \"\"\nmaxmemory {size}"));
        let page = plimsoll(&["audit", "--live-address", &server.address(), "-o", "html"]).out;
        assert!(page.contains(down) && !page.contains("no server was asked"), "{page}");
    }
}

#[test]
fn a_page_says_beside_its_count_of_outages_that_no_server_was_asked() {
    let page = plimsoll(&["audit", "--from-dump", "tests/fixtures/stored", "-o", "html"]).out;
    assert!(page.contains("<span>down</span> <small>no server was asked</small>"), "{page}");
}
