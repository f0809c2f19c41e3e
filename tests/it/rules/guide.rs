//! `docs/reference/guide.md` accounts for every statement of the guide.

use regex::Regex;

use crate::support::command::plimsoll;

const PAGE: &str = include_str!("../../../docs/reference/guide.md");

#[test]
fn every_statement_has_a_row() {
    let rows = Regex::new(r"(?m)^\| (\d+) \| .+ \| .+ \|$").unwrap();
    let numbers: Vec<u32> = rows.captures_iter(PAGE).map(|row| row[1].parse().unwrap()).collect();
    assert_eq!(numbers, (1..=35).collect::<Vec<_>>());
}

/// Links to the pages of rules are followed by the test of all links.
#[test]
fn the_alerts_and_commands_that_it_names_exist() {
    let alerts = plimsoll(&["generate", "alerts"]).out;
    for name in Regex::new(r"alerts? .*").unwrap().find_iter(PAGE).flat_map(|rest| rest.as_str().split('`')) {
        assert!(!name.starts_with("Redis") || alerts.contains(&format!("alert: {name}")), "{name}");
    }
    for command in Regex::new(r"`plimsoll ([a-z ]+)`").unwrap().captures_iter(PAGE) {
        let words: Vec<&str> = command[1].split(' ').chain(["--help"]).collect();
        assert_eq!(plimsoll(&words).code, 0, "{}", &command[1]);
    }
}
