//! The findings that `fix --suggested` does not fix, each with the manual step or the decision that it requires.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use anstyle::Style;
use serde_json::Value;

use super::apply::list_objects_created_by_edits;
use super::danger::Danger;
use super::selection::FixSelection;
use crate::engine::{FixTrust, FixableFinding};
use crate::kubernetes::{ObjectRef, to_printable_line};
use crate::manifests::ManifestWorkload;
use crate::patch::stages::is_missing_limit;
use crate::report::Page;
use crate::rules;
use crate::rules::lines::AdviceSnippet;
use crate::yaml::format_as_block_yaml;

const BOLD: Style = Style::new().bold();

#[derive(PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct UnfixedFinding {
    pub(super) workload: ObjectRef,
    file: Arc<str>,
    pub(super) rule: String,
    advice: String,
    reason: UnfixedReason,
    /// The harm for which the change is withheld, with the manual step that prevents the harm.
    danger: Option<String>,
    /// True if `fix --new` writes the change once the user has taken the printed manual step.
    pub(super) has_manual_step: bool,
    /// True if the change is only postponed until another change is made.
    pub(super) is_postponed: bool,
    /// True if the change restarts Sentinels, and must wait until their servers are deployed.
    pub(super) waits_for_server_rollout: bool,
    /// True if a rollout of the change may leave no master.
    pub(super) needs_planned_stop: bool,
    pub(super) lacks_limit: bool,
    /// True if the chosen suggestion changes a chart's values.
    pub(super) is_in_values: bool,
    /// The objects that the user has to add.
    objects: Vec<Value>,
    lines: Vec<AdviceSnippet>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum UnfixedReason {
    Precaution,
    NotWritten,
    Decision,
}

impl UnfixedReason {
    const ALL: [Self; 3] = [Self::Precaution, Self::NotWritten, Self::Decision];

    fn heading(self) -> &'static str {
        match self {
            Self::NotWritten => "Not written; make these changes yourself:",
            Self::Precaution => "Held back for the sake of a deployed server:",
            Self::Decision => "Left for you to decide:",
        }
    }
}

impl UnfixedFinding {
    pub(super) fn new(fixable: &FixableFinding, file: &str, selection: &FixSelection) -> Self {
        let finding = &fixable.finding;
        let chosen = selection.choose_suggestion(fixable);
        let reason = match fixable.suggestions().next() {
            _ if chosen.is_some() => UnfixedReason::NotWritten,
            Some(first) if first.trust == FixTrust::Suggested => UnfixedReason::Precaution,
            _ => UnfixedReason::Decision,
        };
        Self {
            workload: finding.workload.clone(),
            file: file.into(),
            rule: finding.rule.to_string(),
            advice: finding.fix.as_ref().map_or(&finding.message, |fix| &fix.description).clone(),
            reason,
            lines: fixable.lines.clone(),
            danger: None,
            has_manual_step: reason == UnfixedReason::Precaution,
            is_postponed: false,
            waits_for_server_rollout: false,
            needs_planned_stop: false,
            is_in_values: chosen.is_some_and(|chosen| !chosen.values.is_empty()),
            lacks_limit: is_missing_limit(finding),
            objects: chosen.iter().flat_map(|chosen| list_objects_created_by_edits(&chosen.edits)).cloned().collect(),
        }
    }

    /// Like [`Self::new`], but offers no command for a suggestion whose new objects have no place in the files.
    pub(super) fn in_workload(fixable: &FixableFinding, workload: &ManifestWorkload, selection: &FixSelection) -> Self {
        let mut unfixed = Self::new(fixable, workload.source_file(), selection);
        let objects =
            fixable.suggestions().next().map(|first| list_objects_created_by_edits(&first.edits)).unwrap_or_default();
        if unfixed.has_manual_step && !objects.is_empty() && !takes_new_objects(workload) {
            unfixed.reason = UnfixedReason::NotWritten;
            unfixed.has_manual_step = false;
            unfixed.objects = objects.into_iter().cloned().collect();
        }
        unfixed
    }

    /// Returns a decision for a finding that does not fail `check`; `None` unless its rule asks to be listed.
    pub(super) fn if_always_listed(fixable: &FixableFinding, file: &str, selection: &FixSelection) -> Option<Self> {
        if selection.suggestions.is_none() || !rules::entry(&fixable.finding.rule)?.info.is_always_listed {
            return None;
        }
        Some(Self {
            reason: UnfixedReason::Decision,
            has_manual_step: false,
            is_in_values: false,
            ..Self::new(fixable, file, selection)
        })
    }

    pub(super) fn withheld_for_danger(
        fixable: &FixableFinding,
        file: &str,
        danger: &Danger,
        selection: &FixSelection,
    ) -> Self {
        let (danger_message, has_step) = match danger {
            Danger::Harm { message, is_refused: true, .. } if !selection.should_apply_suggestion_for(fixable) => {
                (format!("{message}; leave it, since the finding does not fail `check`"), false)
            }
            Danger::NewFinding(_) if selection.memory.is_some() && is_missing_limit(&fixable.finding) => {
                (format!("{danger}, or pass a larger size to --memory"), false)
            }
            // The eviction policy gets no follow-up command of its own. It is added to the command that writes the
            // maxmemory.
            Danger::EvictionPolicyWithoutMaxmemory => (danger.to_string(), false),
            _ => (danger.to_string(), danger.can_be_written_after_manual_step()),
        };
        let follows_servers = matches!(danger, Danger::RestartsWithServers(_));
        let unfixed = Self {
            has_manual_step: has_step,
            waits_for_server_rollout: follows_servers,
            needs_planned_stop: matches!(danger, Danger::MayLeaveNoMaster),
            is_postponed: danger.only_waits_for_another_change(),
            ..Self::new(fixable, file, selection)
        };
        Self { reason: UnfixedReason::Precaution, danger: Some(danger_message), objects: Vec::new(), ..unfixed }
    }

    /// Withholds the fix of a Service that no workload names, because the fix changes the immutable `clusterIP`.
    pub(super) fn withheld_for_cluster_ip_change(fixable: &FixableFinding, file: &str) -> Self {
        let danger =
            Some("the API server refuses to change a Service's clusterIP; first delete the Service".to_owned());
        Self {
            reason: UnfixedReason::Precaution,
            danger,
            has_manual_step: true,
            ..Self::new(fixable, file, &FixSelection::default())
        }
    }

    pub(super) fn is_same_finding(&self, other: &Self) -> bool {
        (&self.workload, &self.file, &self.rule) == (&other.workload, &other.file, &other.rule)
    }
}

pub(super) fn takes_new_objects(workload: &ManifestWorkload) -> bool {
    !workload.is_rendered() && !workload.file().ends_with(".json")
}

/// Prints each danger and each piece of advice once, with the workloads that share it.
pub(super) fn write_unfixed_grouped_by_advice(page: &mut Page<'_>, unfixed: &[UnfixedFinding]) -> io::Result<()> {
    let all_files = index_files_by_workload(unfixed);
    for reason in UnfixedReason::ALL {
        let mut groups: BTreeMap<&String, Vec<&UnfixedFinding>> = BTreeMap::new();
        for finding in unfixed.iter().filter(|finding| finding.reason == reason) {
            groups.entry(finding.danger.as_ref().unwrap_or(&finding.advice)).or_default().push(finding);
        }
        if !groups.is_empty() {
            writeln!(page.out)?;
            page.write_wrapped(reason.heading(), 0)?;
        }
        for (text, group) in groups {
            let rules: BTreeSet<&str> = group.iter().map(|finding| finding.rule.as_str()).collect();
            page.write_wrapped(&format!("{}: {text}", Vec::from_iter(rules).join(", ")), 2)?;
            let group_files = index_files_by_workload(group.iter().copied());
            let mut names = BTreeSet::new();
            for UnfixedFinding { workload, file, .. } in group {
                // Workloads with the same name need their file only if the text does not apply to all of them.
                let is_for_all = group_files.get(workload) == all_files.get(workload);
                names.insert(if is_for_all { workload.to_string() } else { format!("{workload} in {file}") });
            }
            page.write_wrapped(&Vec::from_iter(names).join(", "), 4)?;
        }
    }
    Ok(())
}

/// Returns the files of these findings, by workload.
fn index_files_by_workload<'a>(
    findings: impl IntoIterator<Item = &'a UnfixedFinding>,
) -> BTreeMap<&'a ObjectRef, BTreeSet<&'a str>> {
    let mut files: BTreeMap<&ObjectRef, BTreeSet<&str>> = BTreeMap::new();
    for finding in findings {
        files.entry(&finding.workload).or_default().insert(&finding.file);
    }
    files
}

pub(super) fn write_unfixed_by_workload(page: &mut Page<'_>, unfixed: &[UnfixedFinding]) -> io::Result<()> {
    for reason in UnfixedReason::ALL {
        let mut findings: Vec<&UnfixedFinding> = unfixed.iter().filter(|finding| finding.reason == reason).collect();
        findings.dedup();
        if !findings.is_empty() {
            writeln!(page.out)?;
            page.write_wrapped(reason.heading(), 0)?;
        }
        let mut previous = None;
        for UnfixedFinding { workload, file, rule, advice, danger, objects, lines, .. } in findings {
            if previous.replace((workload, file)) != Some((workload, file)) {
                writeln!(
                    page.out,
                    "{BOLD}{}{BOLD:#}  {}",
                    to_printable_line(&workload.to_string()),
                    to_printable_line(file)
                )?;
            }
            page.write_wrapped(rule, 2)?;
            page.write_wrapped(advice, 4)?;
            if let Some(danger) = danger {
                page.write_wrapped(&format!("held: {danger}"), 4)?;
            }
            for object in objects {
                format_as_block_yaml(object, 2)
                    .lines()
                    .try_for_each(|line| writeln!(page.out, "      {}", to_printable_line(line)))?;
            }
            for AdviceSnippet { heading, body, .. } in lines {
                writeln!(page.out, "    {}:", to_printable_line(heading))?;
                let text = body.as_str().map_or_else(|| format_as_block_yaml(body, 2), str::to_owned);
                text.lines().try_for_each(|line| writeln!(page.out, "      {}", to_printable_line(line)))?;
            }
        }
    }
    Ok(())
}
