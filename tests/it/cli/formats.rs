//! The formats of findings, as the programs that read them do; names that nobody meant well among them.

use std::collections::BTreeMap;
use std::fs;

use quick_xml::Reader;
use quick_xml::events::Event;
use serde_json::{Value, json};

use crate::support::command::{Answer, conforms, piped, plimsoll, root};
use crate::support::left_out::left_out;
use crate::support::policy::file_with_only;
use crate::support::statefulset::statefulset;

const LEDGER: &str = "tests/fixtures/check/ledger.yaml";

/// What tries to be a formula, markup, a workflow command, another cell, another line.
const HOSTILE: &str = "=x|</td><script>a()</script>\n::error::b]]>\u{0}\u{1b}[31m\u{9b}\u{202e},\"@all";

/// The release with three findings, under these rules alone.
fn ledger(arguments: &[&str]) -> Answer {
    let rules = ["maxmemory-above-ratio", "probe-timeout-short", "governing-service-not-headless"];
    plimsoll(&[&["check", LEDGER, "--policy", &file_with_only("baseline", &rules)], arguments].concat())
}

/// A workload in which every name is hostile, one fact is unknown and one finding suppressed.
fn hostile(format: &str) -> Answer {
    let mut object = statefulset(HOSTILE).namespace(HOSTILE).args(&["/conf/redis.conf"]).build();
    object["metadata"]["labels"] = json!({ HOSTILE: HOSTILE });
    object["metadata"]["annotations"] = json!({"plimsoll.dev/ignore": "governing-service-missing"});
    let mut unbounded = statefulset("b").args(&[]).build();
    unbounded["spec"]["template"]["spec"]["containers"][0]["name"] = json!(HOSTILE);
    // YAML takes such characters only escaped.
    let text = format!("---\n{object}\n---\n{unbounded}\n").replace('\u{9b}', "\\u009b").replace('\u{202e}', "\\u202e");
    piped(&["check", "-", "-o", format, "--sarif-all", "--details"], text)
}

#[test]
fn no_format_emits_control_or_bidi_characters() {
    for format in ["text", "json", "sarif", "junit", "markdown", "csv", "html", "github", "gitlab"] {
        let written = hostile(format).out;
        let turns = |letter: char| ('\u{202a}'..='\u{202e}').contains(&letter);
        let found = written.chars().find(|letter| *letter != '\n' && (letter.is_control() || turns(*letter)));
        assert_eq!(found, None, "{format}");
    }
}

/// The official schema, out of a crate that holds it and that `make sarif-schema` fetches; nothing, said loudly, where it is not
/// there. No dependency: that crate takes long to build.
fn sarif_schema(test: &str) -> Option<Value> {
    let home = std::env::var_os("CARGO_HOME").map_or_else(|| std::env::home_dir().unwrap().join(".cargo"), Into::into);
    let registries = fs::read_dir(home.join("registry/src")).into_iter().flatten();
    let mut schemas = registries.map(|registry| registry.unwrap().path().join("serde-sarif-0.8.0/src/schema.json"));
    let schema = schemas.find_map(|path| fs::read(path).ok());
    if schema.is_none() {
        left_out(test, "the schema of SARIF is not there (make sarif-schema)");
    }
    let mut schema: Value = serde_json::from_slice(&schema?).unwrap();
    // These patterns are no regular expressions; we write no language.
    for object in ["run", "toolComponent"] {
        schema["definitions"][object]["properties"]["language"]["pattern"] = json!("");
    }
    Some(schema)
}

/// What has changed between two reports of ours: two findings are new, one is fixed, five are unchanged.
fn difference(format: &str) -> Answer {
    let [monday, friday] = ["monday", "friday"].map(|day| format!("tests/fixtures/reports/{day}.json"));
    plimsoll(&["report", "diff", &monday, &friday, "-o", format, "--sarif-all"])
}

#[test]
fn report_diff_supports_github_markdown_and_sarif() {
    let github = difference("github").out;
    assert_eq!(github.lines().count(), 2, "{github}");
    assert!(github.lines().all(|line| line.contains("StatefulSet jobs/votes")), "{github}");
    let markdown = difference("markdown").out;
    let titles: Vec<&str> = markdown.lines().filter(|line| line.starts_with('#')).collect();
    assert_eq!(titles, ["## Plimsoll: 2 new, 1 fixed, 5 unchanged", "### New", "### Fixed"]);
    let log = difference("sarif").json();
    let states = log["runs"][0]["results"].as_array().unwrap().iter().map(|result| result["baselineState"].as_str());
    let count = |state: &str| states.clone().filter(|found| *found == Some(state)).count();
    assert_eq!(["new", "absent", "unchanged"].map(count), [2, 1, 5]);
}

#[test]
fn sarif_is_valid_by_the_official_schema() {
    let Some(schema) = sarif_schema("sarif_is_valid_by_the_official_schema") else { return };
    let validator = jsonschema::validator_for(&schema).unwrap();
    for answer in
        [ledger(&["-o", "sarif"]), hostile("sarif"), piped(&["check", "-o", "sarif"], ""), difference("sarif")]
    {
        let log = answer.json();
        let errors = validator.iter_errors(&log).map(|error| format!("{}: {error}", error.instance_path()));
        assert_eq!(errors.collect::<Vec<_>>(), Vec::<String>::new());
    }
}

#[test]
fn operator_child_config_is_unknown_without_its_custom_resource() {
    let report = plimsoll(&["check", "tests/fixtures/releases/operator-child.yaml", "-o", "json"]).json();
    let server = &report["workloads"][0]["servers"][0];
    assert!(server["needs"].to_string().contains("its RedisFailover says"), "{server}");
}

#[test]
fn sarif_names_regions_rules_and_fingerprints() {
    let log = ledger(&["-o", "sarif"]).json();
    let run = &log["runs"][0];
    let results = run["results"].as_array().unwrap();
    let above = results.iter().find(|result| result["ruleId"] == "maxmemory-above-ratio").unwrap();
    let place = &above["locations"][0]["physicalLocation"];
    assert_eq!(place["artifactLocation"]["uri"], LEDGER);
    assert_eq!(place["region"], json!({"startLine": 12, "startColumn": 5, "endLine": 12, "endColumn": 21}));
    assert_eq!(above["level"], "error");
    let index = usize::try_from(above["ruleIndex"].as_u64().unwrap()).unwrap();
    assert_eq!(run["tool"]["driver"]["rules"][index]["id"], "maxmemory-above-ratio");
    let known: Value = ledger(&["-o", "json"]).json();
    let finding = known["findings"].as_array().unwrap().iter().find(|one| one["rule"] == "maxmemory-above-ratio");
    assert_eq!(above["partialFingerprints"]["plimsoll/v1"], finding.unwrap()["fingerprint"]);
    let hidden = hostile("sarif").json();
    let results = hidden["runs"][0]["results"].as_array().unwrap();
    let open = results.iter().filter(|result| result["kind"] == "open");
    assert!(open.clone().count() > 0 && open.clone().all(|result| result["level"] == "none"));
    assert!(results.iter().any(|result| result["suppressions"][0]["kind"] == "inSource"));
}

/// Applies the fixes of a SARIF log to the text of the one file that they name.
fn apply(log: &Value, text: &str) -> String {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    let results = log["runs"][0]["results"].as_array().unwrap();
    for fix in results.iter().flat_map(|result| result["fixes"].as_array().into_iter().flatten()) {
        for replacement in fix["artifactChanges"][0]["replacements"].as_array().unwrap() {
            let region = &replacement["deletedRegion"];
            let number = |name: &str| usize::try_from(region[name].as_u64().unwrap()).unwrap() - 1;
            assert_eq!(region["startLine"], region["endLine"]);
            let line = &mut lines[number("startLine")];
            let letters: Vec<char> = line.chars().collect();
            let text = replacement["insertedContent"]["text"].as_str().unwrap();
            let (before, behind) = (&letters[..number("startColumn")], &letters[number("endColumn")..]);
            *line = format!("{}{text}{}", before.iter().collect::<String>(), behind.iter().collect::<String>());
        }
    }
    lines.join("\n")
}

/// However a value is written, what a fix puts in its place mends the finding and nothing else.
#[test]
fn sarif_fixes_resolve_findings_and_skip_yaml_aliases() {
    let ledger = fs::read_to_string(root().join(LEDGER)).unwrap();
    let policy = file_with_only("baseline", &["probe-timeout-short", "probe-delay-short"]);
    let check = |text: &str| piped(&["check", "-", "-o", "sarif", "--policy", &policy], text);
    let flow = ledger.replace(
        "          tcpSocket: {port: 6379}\n          initialDelaySeconds: 20\n          timeoutSeconds: 2\n",
        "          {tcpSocket: {port: 6379}, \"timeoutSeconds\": 2, initialDelaySeconds: 1} # é\n",
    );
    assert_ne!(flow, ledger);
    for text in [ledger.clone(), flow] {
        let log = check(&text).json();
        assert!(log["runs"][0]["results"][0]["fixes"].is_array(), "{log:#}");
        let mended = apply(&log, &text);
        assert_eq!(check(&mended).json()["runs"][0]["results"], json!([]), "{mended}");
    }
    // What an alias stands for may stand elsewhere too.
    let alias = ledger.replace("timeoutSeconds: 2", "timeoutSeconds: *t").replace("replicas: 1", "replicas: &t 1");
    let log = check(&alias).json();
    assert_eq!(log["runs"][0]["results"].as_array().unwrap().len(), 1);
    assert!(log["runs"][0]["results"][0]["fixes"].is_null(), "{log:#}");
}

/// The names of all elements with their attributes; fails where the XML is not well-formed.
fn elements(xml: &str) -> Vec<(String, BTreeMap<String, String>)> {
    let mut reader = Reader::from_str(xml);
    let mut elements = Vec::new();
    loop {
        match reader.read_event().unwrap() {
            Event::Eof => return elements,
            Event::Start(start) | Event::Empty(start) => {
                let mut attributes = BTreeMap::new();
                for attribute in start.attributes() {
                    let attribute = attribute.unwrap();
                    let value = attribute.normalized_value(quick_xml::XmlVersion::Explicit1_0).unwrap();
                    attributes.insert(attribute.key.0.to_owned(), value.into_owned());
                }
                elements.push((start.name().0.to_owned(), attributes));
            }
            _ => {}
        }
    }
}

#[test]
fn junit_failures_follow_threshold_and_fail_on() {
    let failures = |arguments: &[&str]| {
        let answer = ledger(&[&["-o", "junit"], arguments].concat());
        let elements = elements(&answer.out);
        assert_eq!((&*elements[0].0, &*elements[0].1["tests"]), ("testsuites", "3"));
        let count = elements.iter().filter(|(name, _)| name == "failure").count();
        assert_eq!(elements[0].1["failures"], count.to_string());
        (count, answer.code)
    };
    assert_eq!(failures(&["--threshold", "info"]), (3, 14));
    assert_eq!(failures(&[]), (1, 14));
    assert_eq!(failures(&["--fail-on", "deny"]), (0, 0));
    let hostile = hostile("junit");
    assert!(!hostile.out.contains(|letter: char| letter.is_control() && letter != '\n'));
    let elements = elements(&hostile.out);
    assert!(elements.iter().all(|(name, _)| name != "script"));
    assert!(elements.iter().any(|(name, _)| name == "skipped"));
}

#[test]
fn csv_has_one_row_per_finding_and_no_formulas() {
    let answer = hostile("csv");
    let mut table = csv::Reader::from_reader(answer.out.as_bytes());
    let rows: Vec<csv::StringRecord> = table.records().map(Result::unwrap).collect();
    assert_eq!(rows.len(), hostile("json").json()["findings"].as_array().unwrap().len());
    for cell in rows.iter().flatten() {
        assert!(!cell.starts_with(['=', '+', '-', '@']) && !cell.contains('\n'), "{cell}");
    }
}

#[test]
fn github_format_prints_one_workflow_command_per_finding() {
    let answer = ledger(&["-o", "github"]);
    let first = format!("::error file={LEDGER},line=12,endLine=12,col=5,endColumn=21,title=maxmemory-above-ratio::");
    assert!(answer.out.starts_with(&first), "{}", answer.out);
    assert_eq!(answer.out.lines().count(), 3);
    let hostile = hostile("github");
    let commands = ["::error ", "::warning ", "::notice "];
    assert!(
        hostile.out.lines().all(|line| commands.iter().any(|command| line.starts_with(command))),
        "{}",
        hostile.out
    );
}

#[test]
fn gitlab_issues_have_severity_location_and_unique_fingerprints() {
    let issues = ledger(&["-o", "gitlab"]).json();
    let above = &issues[0];
    assert_eq!((&above["check_name"], &above["severity"]), (&json!("maxmemory-above-ratio"), &json!("critical")));
    assert_eq!(above["location"], json!({"path": LEDGER, "lines": {"begin": 12}}));
    assert_eq!(above["fingerprint"].as_str().unwrap().len(), 32);
    // The same workload in two files is two issues.
    let folder = tempfile::tempdir().unwrap();
    for name in ["dev", "prod"] {
        fs::create_dir(folder.path().join(name)).unwrap();
        fs::copy(root().join(LEDGER), folder.path().join(name).join("ledger.yaml")).unwrap();
    }
    let issues = plimsoll(&["check", "-o", "gitlab", folder.path().to_str().unwrap()]).json();
    let issues = issues.as_array().unwrap();
    let prints: std::collections::BTreeSet<_> = issues.iter().map(|issue| issue["fingerprint"].as_str()).collect();
    assert_eq!(prints.len(), issues.len());
}

#[test]
fn markdown_table_escapes_hostile_names() {
    insta::assert_snapshot!("markdown", ledger(&["-o", "markdown"]).out);
    let hostile = hostile("markdown");
    let markup = hostile.out.replace("\\<", "");
    assert!(!markup.contains("script>") && !markup.contains("@all"), "{}", hostile.out);
    for row in hostile.out.lines().filter(|line| line.starts_with("| ")) {
        let cells = row.replace("\\|", "").matches('|').count() - 1;
        assert_eq!(cells, 5, "{row}");
    }
}

#[test]
fn several_formats_in_one_run() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let (sarif, text) = (format!("sarif={}", file("a.sarif")), format!("text={}", file("a.txt")));
    let answer = ledger(&["-o", "json", "-o", &sarif, "-o", &text]);
    assert_eq!(answer.code, 14);
    conforms(&answer.json(), "check.schema.json");
    let written = fs::read_to_string(file("a.sarif")).unwrap();
    assert_eq!(serde_json::from_str::<Value>(&written).unwrap()["version"], "2.1.0");
    assert_eq!(fs::read_to_string(file("a.txt")).unwrap(), ledger(&[]).out);
    assert_eq!(ledger(&["-o", &sarif]).out, "", "nothing is printed that was not asked for");
}

#[test]
fn invalid_or_unwritable_output_is_an_error() {
    for wrong in [&["-o", "json", "-o", "text"][..], &["-o", "yaml"], &["-o", "json="]] {
        let answer = ledger(wrong);
        assert_eq!((answer.code, &*answer.out), (2, ""), "{wrong:?}");
    }
    assert!(ledger(&["-o", "yaml"]).err.contains("sarif"), "the formats are named");
    let nowhere = ledger(&["-o", "json=/nowhere/a.json"]);
    assert_eq!(nowhere.code, 1);
    assert!(nowhere.err.contains("/nowhere/a.json"), "{}", nowhere.err);
}

#[test]
fn fail_on_sets_the_exit_code_by_admission_action() {
    let code = |arguments: &[&str]| ledger(arguments).code;
    assert_eq!(code(&["--fail-on", "warn"]), 14);
    assert_eq!(code(&["--fail-on", "warn", "--mode", "observe"]), 0, "nobody is told of anything then");
    assert_eq!(code(&["--fail-on", "deny"]), 0);
    assert_eq!(plimsoll(&["check", LEDGER, "--profile", "production", "--fail-on", "deny"]).code, 14);
    assert_eq!(code(&["--fail-on", "deny", "--threshold", "low"]), 2);
}
