//! Rehearses the follow-up commands for Helm releases. Those are planned on a rendering, which does not show whether the
//! chart can take their changes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::helm::fix_releases;
use super::next_run::propose_first_limit;
use super::run::FixRunOutcome;
use super::selection::{FixSelection, format_workload_argument};
use super::server::DeployedServer;
use super::unwritten::UnwrittenReleaseFixes;
use crate::manifests::{ManifestSet, Project};
use crate::policy::Policies;
use crate::rules::{GivenMemory, rule_adds_limit};
use crate::yaml::Diagnostic;

/// Takes out of each command what it would not write. One that would write nothing gives way to the values and the reasons.
pub(crate) fn refuse_commands_that_write_nothing(
    outcome: &mut FixRunOutcome,
    project: &mut Project,
    editable_files: &BTreeSet<PathBuf>,
    (policies, selection): (&Policies, &FixSelection),
) {
    let positions = project.releases.locate_renderings(&project.renderings);
    let renderings = positions.values().filter_map(|position| project.renderings.get(*position));
    let sources: BTreeSet<&str> = renderings.filter_map(ManifestSet::rendering_source_file).collect();
    // The commands with the same options share one run.
    let mut groups: BTreeMap<_, Vec<DeployedServer>> = BTreeMap::new();
    for (server, run) in &outcome.next_runs.0 {
        if sources.contains(&*server.source) && run.file_refusal.is_none() && !run.rules.is_empty() {
            groups.entry((run.memory, run.writes_advice, run.rules.clone())).or_default().push(server.clone());
        }
    }
    let mut pending = Vec::from_iter(groups);
    while let Some(((memory, writes_advice, rules), servers)) = pending.pop() {
        let mut later = FixSelection {
            rules: rules.iter().cloned().collect(),
            workloads: servers.iter().map(|server| format_workload_argument(&server.workload)).collect(),
            follows_advice: selection.follows_advice || writes_advice,
            is_new: true,
            memory: memory.or(selection.memory.filter(|_| selection.resizes)),
            ..selection.clone()
        };
        let resized = later.memory.map(|bytes| policies.with_given_memory(GivenMemory::Resize(bytes)));
        later.resizes = resized.is_some();
        if later.resizes {
            later.add_rules_of_resize();
        }
        let rehearsed =
            fix_releases(project, editable_files, Some(&outcome.files), resized.as_ref().unwrap_or(policies), &later);
        for server in servers {
            let Some(run) = outcome.next_runs.0.get_mut(&server) else { continue };
            let mut own = rehearsed.applied.iter().filter(|fix| fix.file == server.source);
            let unwritten: Vec<_> =
                rehearsed.unwritten.iter().filter(|release| release.file == server.source).collect();
            let refused: BTreeSet<&String> = unwritten.iter().flat_map(|release| &release.rules).collect();
            if !later.resizes && refused.iter().any(|rule| rule_adds_limit(rule)) {
                // A chart takes a first limit in its defaults if the command names the size.
                pending.push(((Some(propose_first_limit(policies)), writes_advice, rules.clone()), vec![server]));
            } else if own.any(|fix| fix.fixable.finding.workload == server.workload) {
                run.memory = memory;
                run.unwritable_rules.extend(run.rules.extract_if(.., |rule| refused.contains(rule)));
            } else {
                run.file_refusal = Some(Diagnostic { message: explain_refusal(&unwritten), ..Diagnostic::default() });
            }
        }
    }
}

fn explain_refusal(unwritten: &[&UnwrittenReleaseFixes]) -> String {
    let mut sentences =
        vec!["no edit of the chart or its values can be proved, so make the changes by hand".to_owned()];
    for release in unwritten {
        sentences.extend(release.reasons.iter().map(|(change, reason)| format!("{change}: {reason}")));
    }
    sentences.join(". ")
}
