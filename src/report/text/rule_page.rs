//! Prints the page of a rule or of a notice. On a terminal, headings and code are styled; elsewhere the output is
//! Markdown.

use std::io::{self, Write};

use anstyle::{AnsiColor, Style};

use super::examples::expand_yaml_examples_in_page;
use super::rules::describe_profile_action;
use crate::policy::Policies;
use crate::report::format::ToText;
use crate::report::page::{BOLD, DIM, Page};
use crate::report::rule_table::RulePage;
use crate::report::topics::ExplainPage;
use crate::rules::{Doors, FixSafety, IGNORE, Notice, RuleInfo, Strongest};

const HEADING: Style = Style::new().bold().underline();
const CODE: Style = AnsiColor::Cyan.on_default();

impl ToText for RulePage {
    fn write_text(&self, out: &mut Page<'_>) -> io::Result<()> {
        page(out.out, self.rule, &self.profiles, out.width)?;
        writeln!(out.out)?;
        write_markdown(out.out, &describe_how_to_suppress(self.rule), out.width)
    }
}

impl ToText for ExplainPage {
    fn write_text(&self, out: &mut Page<'_>) -> io::Result<()> {
        write_markdown(out.out, &self.0, out.width)
    }
}

/// Returns a Markdown section on how to suppress the rule's findings, at each entry point where the rule runs.
fn describe_how_to_suppress(rule: &RuleInfo) -> String {
    let id = rule.id;
    let mut paragraphs = Vec::new();
    let is_in_files = rule.doors.files || crate::rules::entry(id).is_some_and(|entry| entry.info.change_harm.is_some());
    if is_in_files {
        paragraphs.push(format!(
            "In your files, add this to plimsoll.toml. Without `paths` it holds everywhere.\n\
             ```toml\n[[ignore]]\nrule = \"{id}\"\nreason = \"WHY\"\npaths = [\"FILE\"]\n```"
        ));
    }
    if rule.doors.cluster {
        paragraphs.push(format!("In an audit, annotate the workload with `{IGNORE}: {id}`."));
    }
    if rule.doors.admission != Strongest::Never {
        paragraphs
            .push("The webhook follows only policies and exceptions: see `plimsoll exception create -h`.".to_owned());
    }
    format!("## How to silence it\n{}", paragraphs.join("\n\n"))
}

impl ToText for Notice {
    fn write_text(&self, out: &mut Page<'_>) -> io::Result<()> {
        notice_page(out.out, self, out.width)
    }
}

/// Prints the page of a rule. `width` is the width of the terminal; with `None`, plain Markdown is printed.
///
/// # Errors
/// Fails if writing to `out` fails.
pub fn page(
    out: &mut dyn Write,
    rule: &RuleInfo,
    profiles: &[(&str, Policies)],
    width: Option<usize>,
) -> io::Result<()> {
    let actions = profiles.iter().map(|(name, policies)| format!("{name} {}", describe_profile_action(rule, policies)));
    let facts = format!(
        "severity {}; {}; checked {}; actions: {}",
        rule.severity,
        describe_fix_safety(rule.fix),
        describe_where_rule_is_checked(rule),
        actions.collect::<Vec<_>>().join(", ")
    );
    write_page_header(out, &RulePageHeader { id: rule.id, summary: rule.summary, facts: &facts }, width)?;
    write_markdown(out, &expand_yaml_examples_in_page(rule.page), width)
}

/// Prints the page of a notice, which is a finding that no rule produces. The layout is that of a rule's page.
///
/// # Errors
/// Fails if writing to `out` fails.
pub fn notice_page(out: &mut dyn Write, notice: &Notice, width: Option<usize>) -> io::Result<()> {
    let doors = describe_doors(notice.doors);
    let facts = format!("severity {}; checked {doors}; reported, whatever the policy", notice.severity);
    write_page_header(out, &RulePageHeader { id: notice.id, summary: notice.summary, facts: &facts }, width)?;
    write_markdown(out, &expand_yaml_examples_in_page(notice.page), width)
}

fn describe_fix_safety(fix: FixSafety) -> &'static str {
    match fix {
        FixSafety::Safe => "safe fix",
        FixSafety::SafeOnCreate => "safe fix for a new workload or a value that Plimsoll set",
        FixSafety::Unsafe => "unsafe fix",
        FixSafety::Display => "no automatic fix",
    }
}

fn describe_where_rule_is_checked(rule: &RuleInfo) -> String {
    let doors = describe_doors(rule.doors);
    match crate::rules::entry(rule.id).and_then(|entry| entry.info.change_harm) {
        None => doors,
        Some(_) if doors.is_empty() => "by `check --before`".to_owned(),
        Some(_) => format!("{doors}, by `check --before`"),
    }
}

fn describe_doors(doors: Doors) -> String {
    let admission = match doors.admission {
        Strongest::Never => None,
        Strongest::Audit | Strongest::Warn => Some("at admission (never denied)"),
        Strongest::Deny => Some("at admission"),
    };
    let places = [admission, doors.files.then_some("in files"), doors.cluster.then_some("in clusters")];
    places.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// The header of a rule's or a notice's page.
struct RulePageHeader<'a> {
    id: &'a str,
    summary: &'a str,
    facts: &'a str,
}

fn write_page_header(
    out: &mut dyn Write,
    RulePageHeader { id, summary, facts }: &RulePageHeader,
    width: Option<usize>,
) -> io::Result<()> {
    let summary = summary.trim();
    let Some(width) = width else { return writeln!(out, "# {id}\n\n{summary}\n\n{facts}\n") };
    let (summary, facts) = (textwrap::fill(summary, width), textwrap::fill(facts, width));
    writeln!(out, "{BOLD}{id}{BOLD:#}\n\n{summary}\n{DIM}{facts}{DIM:#}\n")
}

fn write_markdown(out: &mut dyn Write, markdown: &str, width: Option<usize>) -> io::Result<()> {
    let mut in_code = false;
    let mut paragraph: Vec<&str> = Vec::new();
    for line in markdown.trim().lines() {
        let Some(width) = width else {
            writeln!(out, "{line}")?;
            continue;
        };
        let is_text = !in_code && !line.is_empty() && !line.starts_with(['#', '`', '-', '|', '*']);
        if is_text {
            paragraph.push(line);
            continue;
        }
        flush_paragraph(out, &mut paragraph, width)?;
        if line.starts_with("```") {
            in_code = !in_code;
        } else if in_code {
            writeln!(out, "    {CODE}{line}{CODE:#}")?;
        } else if let Some(heading) = line.strip_prefix("## ") {
            writeln!(out, "{HEADING}{heading}{HEADING:#}")?;
        } else {
            paragraph.push(line);
        }
        if line.is_empty() && !in_code {
            flush_paragraph(out, &mut paragraph, width)?;
        }
    }
    flush_paragraph(out, &mut paragraph, width.unwrap_or(80))
}

/// Prints the collected lines as one wrapped paragraph with styled inline code, and clears `paragraph`.
fn flush_paragraph(out: &mut dyn Write, paragraph: &mut Vec<&str>, width: usize) -> io::Result<()> {
    if paragraph.is_empty() {
        return Ok(());
    }
    let text = std::mem::take(paragraph).join(" ");
    let options = textwrap::Options::new(width).word_splitter(textwrap::WordSplitter::NoHyphenation);
    let mut in_code = false;
    for line in textwrap::wrap(&text, options) {
        for (index, piece) in line.split('`').enumerate() {
            in_code ^= index > 0;
            if in_code { write!(out, "{CODE}{piece}{CODE:#}")? } else { write!(out, "{piece}")? }
        }
        writeln!(out)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::policy::{PROFILE_NAMES, Policies};

    fn assert_fits_and_has_all_words(page: &[u8], markdown: &str) {
        let page = anstream::adapter::strip_str(std::str::from_utf8(page).unwrap()).to_string();
        let text = page.replace(char::is_whitespace, "");
        for word in markdown.split_whitespace().filter(|word| !word.starts_with("```") && *word != "##") {
            assert!(text.contains(&word.replace('`', "")), "{word} is not in {page}");
        }
        let long = page.lines().find(|line| line.chars().count() > 80 && !line.starts_with("    "));
        assert_eq!(long, None, "{page}");
    }

    #[test]
    fn wraps_pages_to_the_terminal_without_losing_words() {
        let profiles: Vec<_> = PROFILE_NAMES.iter().map(|name| (*name, Policies::profile(name).unwrap())).collect();
        for rule in crate::rules::all() {
            let mut page = Vec::new();
            super::page(&mut page, &rule, &profiles, Some(80)).unwrap();
            assert_fits_and_has_all_words(&page, &super::expand_yaml_examples_in_page(rule.page));
        }
        for notice in crate::rules::NOTICES {
            let mut page = Vec::new();
            super::notice_page(&mut page, &notice, Some(80)).unwrap();
            assert_fits_and_has_all_words(&page, notice.page);
        }
    }
}
