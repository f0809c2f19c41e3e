//! Files that kubectl reads are read with the same meaning. The first line of each file in `tests/fixtures/reading` says what
//! is right.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use super::check::{exits, finding, rules};
use crate::support::command::{Answer, piped, plimsoll, root};
use crate::support::control_plane::{run, tool};
use crate::support::left_out::left_out;

pub(super) fn fixture(name: &str) -> String {
    format!("tests/fixtures/reading/{name}")
}

/// A ConfigMap and its StatefulSet, with a finding of high severity and nothing wrong with the YAML.
pub(super) fn cart() -> String {
    let text = fs::read_to_string(root().join(fixture("bom-after-separator.yaml"))).unwrap();
    text.split_once('\n').unwrap().1.replace('\u{FEFF}', "")
}

fn check(name: &str) -> Answer {
    plimsoll(&["check", "-o", "json", &fixture(name)])
}

pub(super) fn check_text(text: impl Into<Vec<u8>>) -> Answer {
    piped(&["check", "-", "-o", "json"], text)
}

/// Fails unless one of the streams says this, however its lines are wrapped.
#[track_caller]
pub(super) fn says(answer: &Answer, part: &str) {
    let words: Vec<&str> = answer.err.split_whitespace().chain(answer.out.split_whitespace()).collect();
    assert!(words.join(" ").contains(part), "no `{part}` in\n{}{}", answer.err, answer.out);
}

fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    format!("\u{FEFF}{}", text.replace('\n', "\r\n")).encode_utf16().flat_map(bytes).collect()
}

#[test]
fn file_encoding_does_not_change_findings_or_locations() {
    let plain = check_text(format!("# a comment\n{}", cart()));
    let place = |answer: &Answer| {
        let found = finding(answer, "maxmemory-above-ratio");
        (found["line"].clone(), found["column"].clone())
    };
    let big_endian = check_text(utf16(&format!("# a comment\n{}", cart()), u16::to_be_bytes));
    for answer in [check("utf16.yaml"), check("bom-after-separator.yaml"), big_endian] {
        assert_eq!((rules(&answer), place(&answer), answer.code), (rules(&plain), place(&plain), 14));
        assert_eq!(answer.err, "");
    }
    let latin = check("latin1-comment.yaml");
    assert_eq!((rules(&latin), latin.err), (rules(&plain), String::new()));
    let in_value: Vec<u8> =
        cart().replace("Cart", "@art").bytes().map(|byte| if byte == b'@' { 0xC7 } else { byte }).collect();
    says(&check_text(in_value), "this character is not UTF-8, so kubectl replaces it");
}

#[test]
fn last_duplicate_key_wins_with_a_note() {
    let answer = check("duplicate-key.yaml");
    exits(&answer, 14);
    says(&answer, "key `app` is duplicated in this mapping; first on line 30; the last one counts");
    assert_eq!(answer.json()["summary"]["unreadable"], 0);
    let raised = check_text(cart().replace("memory: 1Gi", "memory: 1Gi\n              memory: 2Gi"));
    assert!(!rules(&raised).contains(&"maxmemory-above-ratio".to_owned()), "{}", raised.out);
}

#[test]
fn a_merge_overrides_the_keys_before_it() {
    let answer = check("merge-key-last.yaml");
    let found = finding(&answer, "maxmemory-above-ratio");
    assert!(found["severity"] == "high" && found["message"].as_str().unwrap().contains("256Mi"), "{found}");
    says(&answer, "`<<` overrides the `memory` before it");
}

/// The unit tests of `yaml` hold Plimsoll to the same answers.
#[test]
fn kubectl_parses_yaml_as_recorded() {
    let kubectl = match tool("kubectl") {
        Ok(kubectl) => kubectl,
        Err(why) => return left_out("kubectl_parses_yaml_as_recorded", &why),
    };
    let cases: Vec<(String, Value)> = serde_json::from_str(include_str!("../../data/kubectl-yaml.json")).unwrap();
    for (text, expected) in cases {
        let mut command = Command::new(&kubectl);
        command.env_clear().args(["annotate", "--local", "-f", "-", "unused-", "-o", "json"]);
        let ran = run(&mut command, &format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a}}\n{text}"));
        let read: Value = serde_json::from_str(&ran.stdout).unwrap_or_default();
        assert_eq!(read["w"], expected, "{text}");
    }
}

#[test]
fn non_manifest_text_in_helm_output_is_skipped() {
    exits(&check("helm-dry-run.yaml"), 14);
    for name in ["helm3-get-all", "helm3-install-dry-run", "helm4-get-all", "helm4-upgrade-dry-run-debug"] {
        let answer = check(&format!("{name}.txt"));
        let summary = &answer.json()["summary"];
        // The Pod in the chart's notes is no object; the ConfigMap is in the namespace of the header.
        assert_eq!([&summary["objects"], &summary["workloads"], &summary["unreadable"]], [3, 1, 0], "{name}");
        assert_eq!(finding(&answer, "maxmemory-above-ratio")["object"]["namespace"], "shop");
        assert_eq!((answer.code, answer.err.as_str()), (14, ""), "{name}");
    }
}

#[test]
fn objects_without_a_namespace_assume_the_only_one_in_the_input() {
    let answer = check("namespace-on-some-objects.yaml");
    assert_eq!(finding(&answer, "maxmemory-above-ratio")["object"]["namespace"], "shop");
    for rule in ["governing-service-missing", "pdb-missing"] {
        assert!(!rules(&answer).contains(&rule.to_owned()), "{rule}");
    }
    says(&answer, "and 2 more name no namespace; assuming shop");
    let (config_map, set) = cart().split_once("---\n").map(|(one, other)| (one.to_owned(), other.to_owned())).unwrap();
    let bare = |text: &str| text.replace("  namespace: shop\n", "");
    let reversed = check_text(format!("{config_map}---\n{}", bare(&set)));
    assert_eq!(finding(&reversed, "maxmemory-above-ratio")["workload"]["namespace"], "shop");
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("config.yaml"), bare(&config_map)).unwrap();
    fs::write(folder.path().join("set.yaml"), &set).unwrap();
    finding(&plimsoll(&["check", "-o", "json", folder.path().to_str().unwrap()]), "maxmemory-above-ratio");
    // Nothing is assumed against `-n`, or between two namespaces.
    let told = plimsoll(&["check", "-n", "other", &fixture("namespace-on-some-objects.yaml")]);
    let two = check_text(format!("{}---\n{set}---\n{}", bare(&config_map), set.replace("shop", "stock")));
    for answer in [told, two] {
        assert!(!answer.err.contains("assuming") && !answer.out.contains("above 0.75"), "{}", answer.err);
    }
}

#[test]
fn api_schema_errors_are_reported_by_check_and_try() {
    for (from, to, said) in [
        ("- /etc/redis/redis.conf", "- --appendonly\n            - yes", "refuses true or false"),
        ("namespace: shop", "namespace: no", "where a string belongs (/metadata/namespace)"),
        ("description: Cart cache of the shop", "scrape: true", "(/metadata/annotations/scrape)"),
        ("replicas: 1", "replicas: \"1\"", "a string where a number belongs"),
        ("resources:", "resource:", "`resource` is not a field of a container; did you mean `resources`?"),
    ] {
        for command in ["check", "try"] {
            says(&piped(&[command, "-"], cart().replace(from, to)), said);
        }
    }
}

#[test]
fn invisible_characters_in_redis_conf_are_named() {
    says(&check("nbsp-in-conf.yaml"), "maxmemory: the line has a no-break space (U+00A0)");
    for (line, said) in [
        ("maxmemory 900mb\u{200B}", "a zero-width space (U+200B)"),
        ("maxmemory\u{3000}900mb", "a Unicode space (U+3000)"),
        ("\u{A0}maxmemory 900mb", "maxmemory: the line has a no-break space"),
        ("maxmemory\u{2011}policy noeviction", "a typographic dash (U+2011)"),
        ("requirepass\u{A0}hunter2", "requirepass: the line has a no-break space"),
    ] {
        let answer = check_text(cart().replace("maxmemory 900mb", line));
        says(&answer, said);
        assert!(!answer.out.contains("hunter2"), "{}", answer.out);
    }
}

#[test]
fn misplaced_ignore_annotation_is_reported() {
    says(&check("ignore-on-pod.yaml"), "it belongs in metadata.annotations of the StatefulSet");
    let ignore = "{plimsoll.dev/ignore: probe-timeout-short}";
    for (from, to, said) in [
        ("data:\n  redis", format!("  annotations: {ignore}\ndata:\n  redis"), "has no effect on a ConfigMap"),
        ("  annotations:", format!("  labels: {ignore}\n  annotations:"), "has no effect in metadata.labels"),
        ("description: Cart", "plimsoll.io/ignore: Cart".to_owned(), "did you mean `plimsoll.dev/ignore`?"),
        ("description: Cart", "plimsoll.dev/ignore: auth-missing".to_owned(), "goes into plimsoll.dev/ignore-reason"),
    ] {
        says(&check_text(cart().replace(from, &to)), said);
    }
}

#[test]
fn an_ignore_shows_its_reason() {
    let annotations = "plimsoll.dev/ignore: |\n      probe-timeout-short\n      maxmemory-above-ratio\n    \
                       plimsoll.dev/ignore-reason: >\n      holds 20 MB\n      at most";
    let answer = check_text(cart().replace("description: Cart cache of the shop", annotations));
    for rule in ["probe-timeout-short", "maxmemory-above-ratio"] {
        assert_eq!(finding(&answer, rule)["suppressedBy"], "annotation plimsoll.dev/ignore: holds 20 MB at most");
    }
    assert_eq!(answer.err, "");
}

#[test]
fn policy_files_accept_other_encodings_and_duplicate_keys() {
    let policy = "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {name: a}\nspec:\n  rules:\n    \
                  probe-timeout-short: deny\n    probe-timeout-short: 'off'\n";
    let latin = [b"# Gr\xF6\xDFe\n---\n", policy.as_bytes()].concat();
    for bytes in [utf16(policy, u16::to_le_bytes), latin, format!("---\n\u{FEFF}{policy}").into_bytes()] {
        let checked = piped(&["policy", "check", "-"], bytes.clone());
        exits(&checked, 0);
        says(&checked, "the last one counts");
        let answer = piped(&["check", "-o", "json", "--policy", "-", &fixture("utf16.yaml")], bytes);
        assert!(!rules(&answer).contains(&"probe-timeout-short".to_owned()), "{}", answer.out);
        says(&answer, "key `probe-timeout-short` is duplicated");
    }
}

#[test]
fn saved_findings_are_read_or_refused_with_the_cause() {
    let saved = plimsoll(&["report", "-o", "json", &fixture("findings-utf16.json")]);
    assert_ne!(saved.json()["findings"], json!([]));
    says(&plimsoll(&["report", &fixture("findings-cut.json")]), "its JSON ends early at line");
    assert_eq!(piped(&["report", "-o", "json", "/dev/stdin"], format!("\u{FEFF}{}", saved.out)).out, saved.out);
    for (text, said) in [
        (String::new(), "is empty"),
        (saved.out.repeat(2), "has more text after its JSON, at line"),
        (format!("plimsoll: a warning\n{}", saved.out), "invalid JSON at line 1"),
        (saved.out.replacen("\"findings\"", "\"finding\"", 1), "missing field `findings`"),
        (r#"{"version": "hunter2"}"#.to_owned(), "invalid type: string, expected u32"),
    ] {
        let answer = piped(&["report", "/dev/stdin"], text);
        exits(&answer, 2);
        says(&answer, said);
    }
}
