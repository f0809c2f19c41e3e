//! The findings that `fix --suggested` does not fix, each with the manual step or the decision that it requires.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use anstyle::Style;
use serde_json::Value;

use super::apply::list_new_objects;
use super::danger::Danger;
use super::selection::Selection;
use crate::engine::{FixTrust, FixableFinding};
use crate::kubernetes::{ObjectRef, to_printable_line};
use crate::patch::stages::stage_of_finding;
use crate::report::Page;
use crate::rules::Stage;
use crate::rules::lines::AdviceSnippet;
use crate::yaml::print_block;

const BOLD: Style = Style::new().bold();

#[derive(PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Left {
    pub(super) workload: ObjectRef,
    file: Arc<str>,
    pub(super) rule: String,
    advice: String,
    reason: Reason,
    /// The harm for which the change is withheld, with the manual step that prevents the harm.
    danger: Option<String>,
    /// True if `fix --new` writes the change once the user has taken the printed manual step.
    pub(super) has_step: bool,
    /// True if the change is only postponed until another change is made.
    pub(super) is_postponed: bool,
    /// True if the change restarts Sentinels, and must wait until their servers are deployed.
    pub(super) follows_servers: bool,
    pub(super) lacks_limit: bool,
    /// True if the chosen suggestion changes a chart's values.
    pub(super) is_in_values: bool,
    /// The objects that the user has to add.
    objects: Vec<Value>,
    lines: Vec<AdviceSnippet>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Reason {
    Precaution,
    NotWritten,
    Decision,
}

impl Reason {
    const ALL: [Self; 3] = [Self::Precaution, Self::NotWritten, Self::Decision];

    fn heading(self) -> &'static str {
        match self {
            Self::NotWritten => "Not written; make these changes yourself:",
            Self::Precaution => "Held back for the sake of a deployed server:",
            Self::Decision => "Left for you to decide:",
        }
    }
}

impl Left {
    pub(super) fn new(fixable: &FixableFinding, file: &str, selection: &Selection) -> Self {
        let finding = &fixable.finding;
        let chosen = selection.choose_suggestion(fixable);
        let reason = match fixable.suggestions().next() {
            _ if chosen.is_some() => Reason::NotWritten,
            Some(first) if first.trust == FixTrust::Suggested => Reason::Precaution,
            _ => Reason::Decision,
        };
        Self {
            workload: finding.workload.clone(),
            file: file.into(),
            rule: finding.rule.to_string(),
            advice: finding.fix.as_ref().map_or(&finding.message, |fix| &fix.description).clone(),
            reason,
            lines: fixable.lines.clone(),
            danger: None,
            has_step: reason == Reason::Precaution,
            is_postponed: false,
            follows_servers: false,
            is_in_values: chosen.is_some_and(|chosen| !chosen.values.is_empty()),
            lacks_limit: stage_of_finding(finding) == Some(Stage::Limit),
            objects: chosen.iter().flat_map(|chosen| list_new_objects(&chosen.edits)).cloned().collect(),
        }
    }

    pub(super) fn held(fixable: &FixableFinding, file: &str, danger: &Danger, selection: &Selection) -> Self {
        let (danger_message, has_step) = match danger {
            Danger::Harm { message, is_refused: true, .. } if !selection.wants_suggestion(fixable) => {
                (format!("{message}; leave it, since the finding does not fail `check`"), false)
            }
            Danger::NewFinding(_)
                if selection.memory.is_some() && stage_of_finding(&fixable.finding) == Some(Stage::Limit) =>
            {
                (format!("{danger}, or pass a larger size to --memory"), false)
            }
            // The eviction policy gets no follow-up command of its own. It is added to the command that writes the
            // maxmemory.
            Danger::IdlePolicy => (danger.to_string(), false),
            _ => (danger.to_string(), danger.has_step()),
        };
        let follows_servers = matches!(danger, Danger::WithServers(_));
        let unfixed = Self {
            has_step,
            follows_servers,
            is_postponed: danger.is_postponement(),
            ..Self::new(fixable, file, selection)
        };
        Self { reason: Reason::Precaution, danger: Some(danger_message), objects: Vec::new(), ..unfixed }
    }

    /// Withholds the fix of a Service that no workload names, because the fix changes the immutable `clusterIP`.
    pub(super) fn for_service(fixable: &FixableFinding, file: &str) -> Self {
        let danger =
            Some("the API server refuses to change a Service's clusterIP; first delete the Service".to_owned());
        Self { reason: Reason::Precaution, danger, has_step: true, ..Self::new(fixable, file, &Selection::default()) }
    }

    pub(super) fn is_same_finding(&self, other: &Self) -> bool {
        (&self.workload, &self.file, &self.rule) == (&other.workload, &other.file, &other.rule)
    }
}

/// Prints each danger and each piece of advice once, with the workloads that share it.
pub(super) fn write_left_once(page: &mut Page<'_>, unfixed: &[Left]) -> io::Result<()> {
    let all_files = index_files(unfixed);
    for reason in Reason::ALL {
        let mut groups: BTreeMap<&String, Vec<&Left>> = BTreeMap::new();
        for finding in unfixed.iter().filter(|finding| finding.reason == reason) {
            groups.entry(finding.danger.as_ref().unwrap_or(&finding.advice)).or_default().push(finding);
        }
        if !groups.is_empty() {
            writeln!(page.out)?;
            page.wrapped(reason.heading(), 0)?;
        }
        for (text, group) in groups {
            let rules: BTreeSet<&str> = group.iter().map(|finding| finding.rule.as_str()).collect();
            page.wrapped(&format!("{}: {text}", Vec::from_iter(rules).join(", ")), 2)?;
            let group_files = index_files(group.iter().copied());
            let mut names = BTreeSet::new();
            for Left { workload, file, .. } in group {
                // Workloads with the same name need their file only if the text does not apply to all of them.
                let is_for_all = group_files.get(workload) == all_files.get(workload);
                names.insert(if is_for_all { workload.to_string() } else { format!("{workload} in {file}") });
            }
            page.wrapped(&Vec::from_iter(names).join(", "), 4)?;
        }
    }
    Ok(())
}

/// Returns the files of these findings, by workload.
fn index_files<'a>(findings: impl IntoIterator<Item = &'a Left>) -> BTreeMap<&'a ObjectRef, BTreeSet<&'a str>> {
    let mut files: BTreeMap<&ObjectRef, BTreeSet<&str>> = BTreeMap::new();
    for finding in findings {
        files.entry(&finding.workload).or_default().insert(&finding.file);
    }
    files
}

pub(super) fn write_left(page: &mut Page<'_>, unfixed: &[Left]) -> io::Result<()> {
    for reason in Reason::ALL {
        let mut findings: Vec<&Left> = unfixed.iter().filter(|finding| finding.reason == reason).collect();
        findings.dedup();
        if !findings.is_empty() {
            writeln!(page.out)?;
            page.wrapped(reason.heading(), 0)?;
        }
        let mut previous = None;
        for Left { workload, file, rule, advice, danger, objects, lines, .. } in findings {
            if previous.replace((workload, file)) != Some((workload, file)) {
                writeln!(
                    page.out,
                    "{BOLD}{}{BOLD:#}  {}",
                    to_printable_line(&workload.to_string()),
                    to_printable_line(file)
                )?;
            }
            page.wrapped(rule, 2)?;
            page.wrapped(advice, 4)?;
            if let Some(danger) = danger {
                page.wrapped(&format!("held: {danger}"), 4)?;
            }
            for object in objects {
                print_block(object, 2)
                    .lines()
                    .try_for_each(|line| writeln!(page.out, "      {}", to_printable_line(line)))?;
            }
            for AdviceSnippet { heading, body, .. } in lines {
                writeln!(page.out, "    {}:", to_printable_line(heading))?;
                let text = body.as_str().map_or_else(|| print_block(body, 2), str::to_owned);
                text.lines().try_for_each(|line| writeln!(page.out, "      {}", to_printable_line(line)))?;
            }
        }
    }
    Ok(())
}
