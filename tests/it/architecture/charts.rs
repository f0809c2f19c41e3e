//! Charts are data: outside `src/workload/charts/`, no code tells one chart from another.

use std::fs;

use regex::Regex;

use super::source::read_all;

/// Lists the files outside the table's folder, each with its text up to the tests and without comments.
fn list_other_files() -> Vec<(&'static str, String)> {
    let mut files = Vec::new();
    for (module, file) in read_all().iter().filter(|(module, _)| !module.starts_with("workload::charts")) {
        let text = fs::read_to_string(&file.path).unwrap();
        let lines = text.split("#[cfg(test)]\nmod tests").next().unwrap().lines();
        files.push((
            module.as_str(),
            lines.filter(|line| !line.trim().starts_with("//")).collect::<Vec<_>>().join("\n"),
        ));
    }
    files
}

#[track_caller]
fn assert_absent(pattern: &str, examples: &[&str], exceptions: &[&str]) {
    let pattern = Regex::new(pattern).unwrap();
    for example in examples {
        assert!(pattern.is_match(example), "{example}");
    }
    for (module, text) in list_other_files() {
        let hit =
            pattern.find(&text).map(|hit| hit.as_str()).filter(|_| !exceptions.iter().any(|it| module.ends_with(it)));
        assert_eq!(hit, None, "{module}: give the chart a field in src/workload/charts/ instead");
    }
}

#[test]
fn directives_variants_are_used_only_in_the_chart_table() {
    assert_absent(r"\bDirectives::[A-Z{*]", &["Directives::Map(_)", "use Directives::{Lines, Map};"], &[]);
}

#[test]
fn no_code_compares_the_name_of_a_known_chart() {
    // The `Chart` of `manifests` is any folder of the user's, so the table's is reached through a release or its keys.
    const FIELD: &str = r"((release|keys|self)\s*\.chart\s*\.name|\bchart\s*\.id)\b";
    let pattern = format!(
        r#"{FIELD}\s*([=!]= "|\.(starts_with|ends_with|contains|strip_\w+)\()|(match |matches!\()[\w.]*{FIELD}"#
    );
    let examples = [
        r#"chart.keys.chart.name == "redis""#,
        r#"release.chart.name.ends_with("-cluster")"#,
        "match chart.id {",
        r#"matches!(self.chart.name, "keydb")"#,
    ];
    assert_absent(&pattern, &examples, &[]);
    let plain = Regex::new(r"\bchart\.name\s*([=!]=|\.(starts|ends)_with)").unwrap();
    for (module, text) in list_other_files().iter().filter(|(module, _)| !module.starts_with("manifests")) {
        assert!(!plain.is_match(text), "{module}: give the chart a field in src/workload/charts/ instead");
    }
}

#[test]
fn chart_ids_are_not_hard_coded_outside_the_chart_table() {
    let refusal = crate::support::command::plimsoll(&["size", "--data", "1Gi", "--chart", "none"]).err;
    let ids: Vec<&str> = refusal.trim().split_once("one of ").unwrap().1.split(", ").collect();
    // These list the usual names of charts and of values keys, to say what was not rendered or not read.
    let lists = ["::bundled", "::release_values", "::subchart", "::lone_values"];
    assert_absent(&format!(r#""({})""#, ids.join("|")), &[r#"name == "valkey-helm""#], &lists);
}

#[test]
fn at_most_ten_rules_have_custom_helm_values_advice() {
    let mut rules = list_other_files();
    rules.retain(|(_, text)| text.contains("in_values: Some("));
    let names: Vec<&str> = rules.iter().map(|(module, _)| *module).collect();
    assert!((1..=10).contains(&names.len()), "state the fix as steps instead: {names:#?}");
}
