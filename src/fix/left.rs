//! The findings that `fix` holds back or leaves, each with the manual step or the decision that it requires.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use anstyle::Style;
use serde_json::Value;

use super::apply::list_objects_created_by_edits;
use super::danger::Danger;
use super::finding_id::FindingId;
use super::selection::FixSelection;
use super::server::DeployedServer;
use super::withheld::WithheldRiskyFix;
use crate::engine::{FixTrust, FixableFinding};
use crate::kubernetes::{ObjectRef, to_printable_line};
use crate::manifests::ManifestWorkload;
use crate::patch::stages::is_missing_limit;
use crate::report::{FirstStep, Page};
use crate::rules::advice::lines::AdviceSnippet;
use crate::rules::{self, Precaution};
use crate::yaml::format_as_block_yaml;

const BOLD: Style = Style::new().bold();

#[derive(PartialEq)]
pub(crate) struct UnfixedFinding {
    pub(super) server: DeployedServer,
    pub(super) rule: String,
    advice: String,
    reason: UnfixedReason,
    /// The danger for which the change is withheld.
    pub(super) danger: Option<Danger>,
    /// Another way on, which follows the description of the danger.
    remark: &'static str,
    /// The steps that come before a withheld suggestion.
    pub(super) precautions: Vec<Precaution>,
    /// True if `fix --new` writes the change once the user has taken the printed manual step.
    pub(super) has_manual_step: bool,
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
    fn heading(self) -> &'static str {
        match self {
            Self::NotWritten => "Not written; make these changes yourself:",
            Self::Precaution => "The changes that are held back:",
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
            server: DeployedServer { workload: finding.workload.clone(), source: file.into() },
            rule: finding.rule.to_string(),
            advice: finding.advice().unwrap_or_else(|| finding.message()),
            reason,
            lines: fixable.lines.clone(),
            danger: None,
            remark: "",
            precautions: fixable.suggestions().next().map(|first| first.precautions.clone()).unwrap_or_default(),
            has_manual_step: reason == UnfixedReason::Precaution,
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
        if !selection.follows_advice || !rules::entry(&fixable.finding.rule)?.info.is_always_listed {
            return None;
        }
        Some(Self {
            reason: UnfixedReason::Decision,
            has_manual_step: false,
            is_in_values: false,
            ..Self::new(fixable, file, selection)
        })
    }

    /// Returns advice that a withheld fix waits for, in a run that follows no advice.
    pub(super) fn awaited(fixable: &FixableFinding, file: &str) -> Self {
        Self::new(fixable, file, &FixSelection::default())
    }

    pub(super) fn withheld_for_danger(
        fixable: &FixableFinding,
        file: &str,
        danger: &Danger,
        selection: &FixSelection,
    ) -> Self {
        let (remark, has_manual_step) = match danger {
            Danger::Harm { is_refused: true, .. } if !selection.fails_check(fixable) => {
                ("; leave it, since the finding does not fail `check`", false)
            }
            // A larger limit makes other findings worse, such as that of a small volume.
            Danger::NewFinding(new)
                if selection.memory.is_some()
                    && is_missing_limit(&fixable.finding)
                    && rules::entry(&new.rule).is_some_and(|entry| entry.info.group == "memory") =>
            {
                ("; a larger size in --memory may avoid that", false)
            }
            // The eviction policy gets no follow-up command of its own. It is added to the command that writes the
            // maxmemory.
            Danger::EvictionPolicyWithoutMaxmemory => ("", false),
            _ => ("", danger.can_be_written_after_manual_step()),
        };
        let mut unfixed = Self::new(fixable, file, selection);
        if fixable.automatic_fix().is_some_and(|fix| selection.accepts_trust_level_of(fix)) {
            unfixed.precautions.clear();
        }
        let (reason, danger) = (UnfixedReason::Precaution, Some(danger.clone()));
        Self { reason, danger, remark, has_manual_step, objects: Vec::new(), ..unfixed }
    }

    /// Withholds the fix of a Service that no workload names, because the fix changes the immutable `clusterIP`.
    pub(super) fn withheld_for_cluster_ip_change(fixable: &FixableFinding, file: &str) -> Self {
        let danger = Danger::Harm {
            id: FindingId::from_finding(&fixable.finding),
            message: "the API server refuses to change a Service's clusterIP".to_owned(),
            step: "delete the Service".to_owned(),
            is_refused: true,
        };
        Self {
            reason: UnfixedReason::Precaution,
            danger: Some(danger),
            precautions: Vec::new(),
            has_manual_step: true,
            ..Self::new(fixable, file, &FixSelection::default())
        }
    }

    /// Returns what identifies the finding in another plan.
    pub(super) fn key(&self) -> (DeployedServer, String) {
        (self.server.clone(), self.rule.clone())
    }

    pub(super) fn is_held_back(&self) -> bool {
        self.reason == UnfixedReason::Precaution
    }

    /// Returns true if the API server refuses the change, and `check` passes without it.
    pub(super) fn is_best_left(&self) -> bool {
        !self.has_manual_step && self.danger.as_ref().is_some_and(Danger::is_rejected_by_api_server)
    }

    /// Returns true if the change is only postponed until another change is made.
    pub(super) fn is_postponed(&self) -> bool {
        self.danger.as_ref().is_some_and(Danger::only_waits_for_another_change)
    }

    pub(super) fn describe_harm(&self) -> Option<String> {
        Some(format!("{}{}", self.danger.as_ref()?.describe_harm(), self.remark))
    }
}

/// Lists the step that comes before each fix that is held back or left to the user.
pub(super) fn list_first_steps(unfixed: &[UnfixedFinding], withheld: &[WithheldRiskyFix]) -> Vec<FirstStep> {
    let mut steps = Vec::new();
    for UnfixedFinding { server, rule, danger, .. } in unfixed {
        if let Some(danger) = danger {
            let (workload, source) = (server.workload.clone(), Arc::clone(&server.source));
            steps.push(FirstStep { workload, source, rule: rule.clone(), step: danger.describe_step_with_cause() });
        }
    }
    for WithheldRiskyFix { workload, source, rule, risk, .. } in withheld {
        let (workload, source) = (workload.clone(), Arc::clone(source));
        steps.push(FirstStep { workload, source, rule: rule.clone(), step: risk.describe_step().to_owned() });
    }
    steps
}

pub(super) fn takes_new_objects(workload: &ManifestWorkload) -> bool {
    !workload.is_rendered() && !workload.file().ends_with(".json")
}

/// Prints each piece of advice that is not held back once, with the workloads that share it.
pub(super) fn write_unfixed_grouped_by_advice(page: &mut Page<'_>, unfixed: &[UnfixedFinding]) -> io::Result<()> {
    let all_files = index_files_by_workload(unfixed);
    for reason in [UnfixedReason::NotWritten, UnfixedReason::Decision] {
        let mut findings: Vec<&UnfixedFinding> = unfixed.iter().filter(|finding| finding.reason == reason).collect();
        findings.sort_by_key(|finding| &finding.advice);
        if !findings.is_empty() {
            writeln!(page.out)?;
            page.write_wrapped(reason.heading(), 0)?;
        }
        for group in findings.chunk_by(|first, second| first.advice == second.advice) {
            let text = group.first().map_or("", |finding| &finding.advice);
            let rules: BTreeSet<&str> = group.iter().map(|finding| finding.rule.as_str()).collect();
            page.write_wrapped(&format!("{}: {text}", Vec::from_iter(rules).join(", ")), 2)?;
            let group_files = index_files_by_workload(group.iter().copied());
            let mut names = BTreeSet::new();
            for UnfixedFinding { server: DeployedServer { workload, source: file }, .. } in group {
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
        files.entry(&finding.server.workload).or_default().insert(&finding.server.source);
    }
    files
}

pub(super) fn write_unfixed_by_workload(page: &mut Page<'_>, unfixed: &[UnfixedFinding]) -> io::Result<()> {
    for reason in [UnfixedReason::NotWritten, UnfixedReason::Decision, UnfixedReason::Precaution] {
        let mut findings: Vec<&UnfixedFinding> = unfixed.iter().filter(|finding| finding.reason == reason).collect();
        findings.dedup();
        if !findings.is_empty() {
            writeln!(page.out)?;
            page.write_wrapped(reason.heading(), 0)?;
        }
        let mut previous = None;
        for UnfixedFinding { server, rule, advice, danger, remark, objects, lines, .. } in findings {
            let DeployedServer { workload, source: file } = server;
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
                page.write_wrapped(&format!("held: {danger}{remark}"), 4)?;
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
