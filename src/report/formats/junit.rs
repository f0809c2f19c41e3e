//! Writes a report as `JUnit` XML for CI servers, with a test suite for each workload and a test case for each finding.

use std::collections::HashMap;
use std::io::{self, Write};

use quick_xml::Writer;
use quick_xml::events::{BytesDecl, BytesText, Event};

use crate::kubernetes::to_printable_text_keeping_line_feeds;
use crate::report::forecast::WebhookForecast;
use crate::report::gate::Gate;
use crate::report::numbered::Numbered;
use crate::report::saved::{FindingsByWorkload, SavedFinding, SavedReport, SavedUnread};

/// A `JUnit` test suite: the findings on one workload, or on all exceptions.
struct Suite<'a> {
    name: String,
    file: Option<&'a str>,
    findings: Vec<Numbered<'a, SavedFinding>>,
}

/// The result of the `JUnit` test case that represents a finding.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TestCaseOutcome {
    /// The finding fails the run.
    Failed,
    /// The finding is suppressed, or only reports an unknown fact.
    Skipped,
    /// The finding is below the threshold that fails the run.
    Passed,
}

/// The number of times that each test name was used. GitLab keeps only one test case of each name in a class.
#[derive(Default)]
struct UsedTestNames(HashMap<String, usize>);

impl UsedTestNames {
    /// Returns `name`, with a suffix such as ` #2` if the name was used before.
    fn make_unique_name(&mut self, name: &str) -> String {
        let name = replace_invalid_xml_characters(name);
        let count = self.0.entry(name.clone()).or_default();
        *count += 1;
        if *count == 1 { name } else { format!("{name} #{count}") }
    }
}

type XmlWriter<'a> = Writer<&'a mut dyn Write>;

pub(super) fn write_junit_xml(
    out: &mut dyn Write,
    report: &SavedReport,
    forecast: &WebhookForecast,
    gate: Gate,
) -> io::Result<()> {
    let suites = build_suites(report);
    let outcomes: Vec<TestCaseOutcome> =
        report.findings.iter().map(|finding| classify_finding(finding, gate)).collect();
    let mut xml = Writer::new_with_indent(out, b' ', 2);
    xml.write_event(Event::Decl(BytesDecl::new("1.0", Some("UTF-8"), None)))?;
    let (unread_redis, others) = report.split_unreadable_into_redis_and_other();
    let incidents = report.list_incidents_as_notes();
    let cases: usize = suites.iter().map(|suite| suite.findings.len().max(1)).sum::<usize>()
        + report.unread.len()
        + incidents.len()
        + report.not_judged.len();
    let skipped = outcomes.iter().filter(|outcome| **outcome == TestCaseOutcome::Skipped).count()
        + others.len()
        + incidents.len()
        + report.not_judged.len();
    let failed = outcomes.iter().filter(|outcome| **outcome == TestCaseOutcome::Failed).count() + unread_redis.len();
    let element = xml.create_element("testsuites").with_attribute(("name", "plimsoll"));
    let element = element.with_attribute(("tests", cases.to_string().as_str()));
    let element = element.with_attribute(("failures", failed.to_string().as_str()));
    element.with_attribute(("skipped", skipped.to_string().as_str())).write_inner_content(|xml| {
        write_suite_of_input_problems(xml, "incidents", &incidents, 0)?;
        write_suite_of_input_problems(xml, "could not be read", &report.unread, unread_redis.len())?;
        write_suite_of_input_problems(xml, "not judged", &report.not_judged, 0)?;
        for suite in &suites {
            write_suite(xml, suite, forecast, gate)?;
        }
        Ok(())
    })?;
    writeln!(xml.into_inner())
}

fn build_suites(report: &SavedReport) -> Vec<Suite<'_>> {
    let FindingsByWorkload { workloads, others } = report.group_findings_by_workload();
    let mut suites = Vec::with_capacity(workloads.len() + 1);
    let mut titles: HashMap<String, usize> = HashMap::new();
    for (workload, _) in &workloads {
        *titles.entry(workload.display_name()).or_default() += 1;
    }
    let mut names = UsedTestNames::default();
    for (workload, findings) in workloads {
        let (title, file) = (workload.display_name(), workload.file.as_deref());
        let name = match file {
            Some(file) if titles.get(&title) > Some(&1) => format!("{title} ({file})"),
            _ => title,
        };
        suites.push(Suite { name: names.make_unique_name(&name), file, findings });
    }
    if !others.is_empty() {
        suites.push(Suite { name: "exceptions".to_owned(), file: None, findings: others });
    }
    // Jenkins fails a step whose report has no test case.
    if suites.is_empty() && report.unread.is_empty() && report.not_judged.is_empty() {
        suites.push(Suite { name: "plimsoll".to_owned(), file: None, findings: Vec::new() });
    }
    suites
}

fn classify_finding(finding: &SavedFinding, gate: Gate) -> TestCaseOutcome {
    if !finding.counts() || finding.is_unknown() {
        TestCaseOutcome::Skipped
    } else if finding.fails_run(gate) {
        TestCaseOutcome::Failed
    } else {
        TestCaseOutcome::Passed
    }
}

fn count_outcomes(outcomes: &[TestCaseOutcome], wanted: TestCaseOutcome) -> String {
    outcomes.iter().filter(|outcome| **outcome == wanted).count().to_string()
}

fn write_suite(xml: &mut XmlWriter, suite: &Suite, forecast: &WebhookForecast, gate: Gate) -> io::Result<()> {
    let outcomes: Vec<TestCaseOutcome> = suite.findings.iter().map(|finding| classify_finding(finding, gate)).collect();
    let name = replace_invalid_xml_characters(&suite.name);
    let element = xml.create_element("testsuite").with_attribute(("name", name.as_str()));
    let element = element.with_attribute(("tests", outcomes.len().max(1).to_string().as_str()));
    let element = element.with_attribute(("failures", count_outcomes(&outcomes, TestCaseOutcome::Failed).as_str()));
    let element = element.with_attribute(("skipped", count_outcomes(&outcomes, TestCaseOutcome::Skipped).as_str()));
    element.write_inner_content(|xml| {
        // A workload without findings gets one passing test case, because an empty suite looks as if it was not
        // checked.
        if suite.findings.is_empty() {
            let case = xml.create_element("testcase").with_attribute(("name", "nothing found"));
            case.with_attribute(("classname", name.as_str())).write_empty()?;
        }
        let mut names = UsedTestNames::default();
        for (finding, outcome) in suite.findings.iter().zip(outcomes) {
            let name = names.make_unique_name(&format!("{} ({})", finding.rule, finding.subject));
            write_test_case(xml, suite, &name, forecast, finding, outcome)?;
        }
        Ok(())
    })?;
    Ok(())
}

/// Writes a suite with one test case for each input that has no findings to show, such as an unreadable file. The first
/// `failing_count` cases fail, as they fail the run, and the others are skipped.
fn write_suite_of_input_problems(
    xml: &mut XmlWriter,
    suite_name: &str,
    unread: &[SavedUnread],
    failing_count: usize,
) -> io::Result<()> {
    if unread.is_empty() {
        return Ok(());
    }
    let count = unread.len().to_string();
    let element = xml.create_element("testsuite").with_attribute(("name", suite_name));
    let element = element.with_attribute(("tests", count.as_str()));
    let element = element.with_attribute(("failures", failing_count.to_string().as_str()));
    let element = element.with_attribute(("skipped", (unread.len() - failing_count).to_string().as_str()));
    element.write_inner_content(|xml| {
        let mut names = UsedTestNames::default();
        for (index, unread) in unread.iter().enumerate() {
            let name = names.make_unique_name(unread.file.as_deref().unwrap_or("cluster"));
            let case = xml.create_element("testcase").with_attribute(("name", name.as_str()));
            let case = case.with_attribute(("classname", suite_name));
            case.write_inner_content(|xml| {
                let why = replace_invalid_xml_characters(&unread.text());
                let outcome = if index < failing_count { "failure" } else { "skipped" };
                xml.create_element(outcome).with_attribute(("message", why.as_str())).write_empty()?;
                Ok(())
            })?;
        }
        Ok(())
    })?;
    Ok(())
}

fn write_test_case(
    xml: &mut XmlWriter,
    suite: &Suite,
    case_name: &str,
    forecast: &WebhookForecast,
    finding: &SavedFinding,
    outcome: TestCaseOutcome,
) -> io::Result<()> {
    let mut case = xml.create_element("testcase").with_attribute(("name", case_name));
    case = case.with_attribute(("classname", suite.name.as_str()));
    if let Some(file) = finding.file.as_deref().or(suite.file) {
        case = case.with_attribute(("file", replace_invalid_xml_characters(file).as_str()));
    }
    if let Some(line) = finding.line {
        case = case.with_attribute(("line", line.to_string().as_str()));
    }
    let message = replace_invalid_xml_characters(&finding.message);
    let advice = forecast.format_advice_with_outcome(finding).map_or(String::new(), |advice| format!("\n{advice}"));
    let severity = finding.severity.name();
    let details =
        replace_invalid_xml_characters(&format!("{severity}: {}\n{}{advice}", finding.message, finding.place()));
    case.write_inner_content(|xml| {
        match outcome {
            TestCaseOutcome::Failed => {
                let failure = xml.create_element("failure").with_attribute(("type", severity));
                failure.with_attribute(("message", message.as_str())).write_text_content(BytesText::new(&details))?;
            }
            TestCaseOutcome::Skipped => {
                let by = finding
                    .suppressed_by
                    .as_ref()
                    .map(|by| replace_invalid_xml_characters(&format!("suppressed by {by}")));
                let why = by.as_deref().unwrap_or(&message);
                xml.create_element("skipped").with_attribute(("message", why)).write_empty()?;
            }
            TestCaseOutcome::Passed => {
                xml.create_element("system-out").write_text_content(BytesText::new(&details))?;
            }
        }
        Ok(())
    })?;
    Ok(())
}

/// Replaces the characters that XML 1.0 does not allow, even in escaped form.
fn replace_invalid_xml_characters(text: &str) -> String {
    to_printable_text_keeping_line_feeds(text).replace(['\u{fffe}', '\u{ffff}'], " ")
}
