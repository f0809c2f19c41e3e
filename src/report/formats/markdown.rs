//! Markdown as GitHub and GitLab show it, for comments on a change and for the summary of a run.

use std::io::{self, Write};

use crate::kubernetes::is_unprintable;
use crate::report::difference::{DiffStatus, Difference};
use crate::report::page::counted;
use crate::report::saved::{SavedFinding, SavedReport};
use crate::rules::Severity;

/// What joins two characters without a width: behind it neither a name nor a number is a mention or a link.
const WORD_JOINER: char = '\u{2060}';

/// Bytes for the workloads: a comment on GitHub holds 65,536 characters.
const MAX_BYTES: usize = 50_000;
/// Unseen facts and unread files that are listed.
const MAX_LISTED: usize = 50;

pub(super) fn write(out: &mut dyn Write, report: &SavedReport) -> io::Result<()> {
    writeln!(out, "## Plimsoll: {}", format_headline(report))?;
    let (workloads, others) = report.by_workload();
    let (mut room, mut left_out) = (MAX_BYTES, 0);
    for reported in workloads {
        let shown: Vec<&SavedFinding> = reported.findings.into_iter().filter(|finding| is_shown(finding)).collect();
        if shown.is_empty() {
            continue;
        }
        let mut section = Vec::new();
        writeln!(section, "\n### {}\n", escape_markdown(&reported.workload.title()))?;
        write_table(&mut section, &shown)?;
        match room.checked_sub(section.len()) {
            Some(left) => {
                room = left;
                out.write_all(&section)?;
            }
            None => left_out += 1,
        }
    }
    if left_out > 0 {
        writeln!(out, "\nThere is no room here for {} more; `-o html` shows all.", counted(left_out, "workload"))?;
    }
    let others: Vec<&SavedFinding> = others.into_iter().filter(|finding| is_shown(finding)).collect();
    if !others.is_empty() {
        writeln!(out, "\n### Exceptions\n")?;
        write_table(out, &others)?;
    }
    write_unread(out, report)?;
    write_unseen(out, report)
}

/// What has changed between two reports: what is new first, what is unchanged as a number.
pub(super) fn write_difference(out: &mut dyn Write, difference: &Difference) -> io::Result<()> {
    let mut counts = Vec::new();
    for status in DiffStatus::ALL {
        let count = difference.of(status).count();
        counts.extend((count > 0).then(|| format!("{count} {}", status.name())));
    }
    let counts = if counts.is_empty() { "nothing found in either".to_owned() } else { counts.join(", ") };
    writeln!(out, "## Plimsoll: {counts}")?;
    for status in DiffStatus::ALL.into_iter().filter(|status| *status != DiffStatus::Unchanged) {
        let findings: Vec<&SavedFinding> = difference.of(status).collect();
        if findings.is_empty() {
            continue;
        }
        writeln!(out, "\n### {}\n\n| Severity | Rule | Workload | What is wrong |\n|---|---|---|---|", status.title())?;
        for finding in findings {
            let (rule, workload) = (escape_markdown(&finding.rule), escape_markdown(&finding.workload.to_string()));
            writeln!(out, "| {} | {rule} | {workload} | {} |", finding.severity, escape_markdown(&finding.message))?;
        }
    }
    Ok(())
}

fn is_shown(finding: &SavedFinding) -> bool {
    finding.counts() && !finding.is_unknown()
}

/// `2 high, 1 low on 3 Redis workloads`.
fn format_headline(report: &SavedReport) -> String {
    let mut parts = Vec::new();
    for severity in Severity::ALL.into_iter().rev() {
        let count = report.counted().filter(|finding| !finding.is_unknown() && finding.severity == severity).count();
        if count > 0 {
            parts.push(format!("{count} {severity}"));
        }
    }
    let summary = &report.summary;
    if parts.is_empty() {
        parts.push("nothing found".to_owned());
    }
    parts.extend(summary.others());
    format!("{} on {}", parts.join(", "), counted(summary.workloads, "Redis workload"))
}

fn write_table(out: &mut dyn Write, findings: &[&SavedFinding]) -> io::Result<()> {
    writeln!(out, "| Severity | Rule | What is wrong | Where | At admission |\n|---|---|---|---|---|")?;
    for finding in findings {
        let advice = finding.advice().map_or(String::new(), |advice| format!("<br>{}", escape_markdown(&advice)));
        let (rule, message) = (escape_markdown(&finding.rule), escape_markdown(&finding.message));
        let (severity, place, action) = (finding.severity, escape_markdown(&finding.place()), finding.action.name());
        writeln!(out, "| {severity} | {rule} | {message}{advice} | {place} | {action} |")?;
    }
    Ok(())
}

fn write_unread(out: &mut dyn Write, report: &SavedReport) -> io::Result<()> {
    if report.unread.is_empty() {
        return Ok(());
    }
    writeln!(out, "\n### Could not be read\n")?;
    for unread in report.unread.iter().take(MAX_LISTED) {
        writeln!(out, "- {}", escape_markdown(&unread.text()))?;
    }
    Ok(())
}

/// What could not be seen, folded away: it is neither right nor wrong.
fn write_unseen(out: &mut dyn Write, report: &SavedReport) -> io::Result<()> {
    let unseen: Vec<&SavedFinding> = report.counted().filter(|finding| finding.is_unknown()).collect();
    if unseen.is_empty() {
        return Ok(());
    }
    writeln!(out, "\n<details><summary>{} could not be determined</summary>\n", counted(unseen.len(), "fact"))?;
    for finding in unseen.into_iter().take(MAX_LISTED) {
        writeln!(out, "- {}: {}", escape_markdown(&finding.workload.to_string()), escape_markdown(&finding.message))?;
    }
    writeln!(out, "\n</details>")
}

/// Text that is nothing but text: no markup, no HTML, no link, no mention, no end of a table's cell.
fn escape_markdown(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for (at, letter) in text.char_indices() {
        match letter {
            '\\' | '`' | '*' | '_' | '[' | ']' | '<' | '>' | '|' | '~' | '&' | '$' => escaped.extend(['\\', letter]),
            // `http://…` and `www.…` are links by themselves.
            ':' if text.get(at..).is_some_and(|rest| rest.starts_with("://")) => escaped.push_str("\\:"),
            '.' if escaped.ends_with("www") => escaped.push_str("\\."),
            '@' | '#' | '!' => escaped.extend(['\\', letter, WORD_JOINER]),
            letter if is_unprintable(letter) => escaped.push(' '),
            letter => escaped.push(letter),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stays_text() {
        for (text, written) in [
            ("a|b\nc", "a\\|b c"),
            ("<img src=x>", "\\<img src=x\\>"),
            ("[a](http://b)", "\\[a\\](http\\://b)"),
            ("www.a.b", "www\\.a.b"),
            ("@all #1", "\\@\u{2060}all \\#\u{2060}1"),
            ("memory-request 1.5Gi (limit)", "memory-request 1.5Gi (limit)"),
        ] {
            assert_eq!(escape_markdown(text), written);
        }
    }
}
