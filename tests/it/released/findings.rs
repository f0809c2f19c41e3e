//! Saved findings open whole, and are compared with those of other releases.

use serde_json::Value;

use super::{RELEASE_0_2, RELEASE_0_4, RELEASE_0_5, RELEASE_0_6, RELEASES, file_of, read_json};
use crate::support::command::{piped, plimsoll};

#[test]
fn released_reports_load_without_loss_and_render_in_every_format() {
    for release in RELEASES {
        let file = file_of(release, "findings.json");
        let saved = read_json(&file);
        let shown = plimsoll(&["report", &file, "-o", "json"]).json();
        assert_contains(&shown, &saved, release);
        assert_eq!(shown["workloads"][0]["object"]["name"], "session-redis", "{release}");
        for format in ["text", "html", "markdown", "sarif", "junit", "csv"] {
            let answer = plimsoll(&["report", &file, "--by", "rule", "-o", format]);
            assert_eq!((answer.code, answer.err.as_str()), (0, ""), "{release} {format}");
            assert!(answer.out.contains("maxmemory-missing"), "{release} {format}: {}", answer.out);
            assert!(!answer.out.contains("January 1970") && !answer.out.contains("1970-01-01 "), "{release} {format}");
        }
    }
}

#[test]
fn released_baseline_loads_without_loss() {
    for release in [RELEASE_0_2, RELEASE_0_4] {
        let file = file_of(release, "repository/baseline.json");
        assert_contains(&plimsoll(&["report", &file, "-o", "json"]).json(), &read_json(&file), release);
    }
}

#[test]
fn released_audit_with_an_incident_loads_without_loss() {
    let file = file_of(RELEASE_0_5, "audit.json");
    assert_contains(&plimsoll(&["report", &file, "-o", "json"]).json(), &read_json(&file), RELEASE_0_5);
}

#[test]
fn a_report_keeps_its_settings_and_its_gate() {
    let [plain, gated] = ["findings.json", "gated.json"].map(|name| file_of(RELEASE_0_6, name));
    assert_contains(&plimsoll(&["report", &gated, "-o", "json"]).json(), &read_json(&gated), RELEASE_0_6);
    let text = plimsoll(&["report", &gated]).out;
    assert!(text.contains("profile resilient and ruleset 0.6 from plimsoll.toml"), "{text}");
    let compared = plimsoll(&["report", "diff", &plain, &gated]);
    assert_eq!(compared.code, 14, "the later report's gate counts its denials");
    assert!(compared.out.contains("judged by different settings"), "{}", compared.out);
}

/// Fails where `shown` lacks or changes anything of `saved`. It may have more fields.
#[track_caller]
fn assert_contains(shown: &Value, saved: &Value, at: &str) {
    match (shown, saved) {
        (Value::Object(_), Value::Object(members)) => {
            members.iter().for_each(|(key, member)| assert_contains(&shown[key], member, &format!("{at}/{key}")));
        }
        (Value::Array(shown), Value::Array(saved)) => {
            assert_eq!(shown.len(), saved.len(), "{at}");
            shown.iter().zip(saved).for_each(|(shown, saved)| assert_contains(shown, saved, at));
        }
        _ => assert_eq!(shown, saved, "{at}"),
    }
}

#[test]
fn saved_findings_of_different_releases_are_compared() {
    let [old, new, v0_2, v0_3, v0_4, v0_5, v0_6, v0_7, v0_8, v0_9, v0_11, v0_12] =
        RELEASES.map(|release| file_of(release, "findings.json"));
    let counts = |one: &str, other: &str| {
        let summary = plimsoll(&["report", "diff", one, other, "-o", "json"]).json()["summary"].take();
        ["new", "fixed", "gone", "unchanged"].map(|status| summary[status].as_u64().unwrap())
    };
    // The later release has one more rule that speaks: maxmemory-policy-missing.
    assert_eq!(counts(&old, &new), [1, 0, 0, 7]);
    assert_eq!(counts(&new, &old), [0, 1, 0, 7]);
    assert_eq!(counts(&old, &old), [0, 0, 0, 7]);
    assert_eq!(counts(&new, &new), [0, 0, 0, 8]);
    assert_eq!(counts(&new, &v0_2), [4, 0, 0, 8]);
    assert_eq!(counts(&v0_2, &v0_3), [0, 0, 0, 12]);
    assert_eq!(counts(&v0_3, &v0_4), [0, 0, 0, 12]);
    assert_eq!(counts(&v0_4, &v0_5), [0, 0, 0, 12]);
    assert_eq!(counts(&v0_5, &v0_6), [0, 0, 0, 12]);
    // One finding counts as worse, because 0.7.0 asks for a larger volume.
    assert_eq!(counts(&v0_6, &v0_7), [0, 0, 0, 11]);
    assert_eq!(counts(&v0_7, &v0_8), [0, 0, 0, 12]);
    assert_eq!(counts(&v0_8, &v0_9), [0, 0, 0, 12]);
    assert_eq!(counts(&v0_9, &v0_11), [0, 0, 0, 12]);
    // The default profile of 0.12.0 has more rules.
    assert_eq!(counts(&v0_11, &v0_12), [3, 0, 0, 12]);
    let trend = plimsoll(&["report", &new, &old]).out;
    let rows: Vec<&str> = trend.lines().skip_while(|line| !line.contains("over time")).skip(1).collect();
    assert!(rows[0].contains("undated") && rows[1].contains("2026-12-25"), "{trend}");
}

#[test]
fn a_damaged_report_of_the_first_release_is_refused() {
    for text in [r#"{"version": 1}"#, r#"{"version": 1, "findings": [7], "summary": 7}"#, "[1]"] {
        let answer = piped(&["report", "/dev/stdin"], text);
        assert_eq!(answer.code, 2, "{text}");
        assert!(answer.err.contains("is not a report"), "{text}: {}", answer.err);
    }
}

#[test]
fn report_without_settings_shows_none_and_diffs_without_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let new = folder.path().join("new.json").display().to_string();
    plimsoll(&["check", "tests/fixtures/fleet", "-o", &format!("json={new}")]);
    let earlier = RELEASES.into_iter().take_while(|release| *release != RELEASE_0_6);
    let checks = earlier.map(|release| file_of(release, "findings.json"));
    let files: Vec<_> = checks.chain([file_of(RELEASE_0_5, "audit.json")]).collect();
    for file in &files {
        let page = plimsoll(&["report", file, "-o", "html"]).out;
        assert!(
            page.contains("can lose data") && !page.contains("Judged by") && !page.contains("would be refused"),
            "{file}"
        );
        assert!(!plimsoll(&["report", "diff", file, &new]).out.contains("Warning"), "{file}");
    }
}
