//! Rehearses the follow-up commands for Helm releases. Those are planned on a rendering, which does not show whether the
//! chart can take their changes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::helm::fix_releases;
use super::run::FixRunOutcome;
use super::selection::{FixSelection, format_workload_argument};
use super::server::DeployedServer;
use crate::manifests::{ManifestSet, Project};
use crate::policy::Policies;
use crate::rules::GivenMemory;
use crate::yaml::Diagnostic;

/// Replaces each command that would write nothing by its reason, and by the values that the owner has to set.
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
    for ((memory, writes_advice, rules), servers) in groups {
        let mut later = FixSelection {
            rules: Vec::from_iter(rules),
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
            fix_releases(project, editable_files, &outcome.files, resized.as_ref().unwrap_or(policies), &later);
        for server in servers {
            if !rehearsed
                .applied
                .iter()
                .any(|fix| fix.fixable.finding.workload == server.workload && fix.file == server.source)
                && let Some(run) = outcome.next_runs.0.get_mut(&server)
            {
                let message = explain_refusal(&rehearsed, &server);
                run.file_refusal = Some(Diagnostic { message, ..Diagnostic::default() });
            }
        }
    }
}

fn explain_refusal(rehearsed: &FixRunOutcome, server: &DeployedServer) -> String {
    let mut sentences =
        vec!["no edit of the chart or its values can be proved, so make the changes by hand".to_owned()];
    for release in rehearsed.unwritten.iter().filter(|release| release.file == server.source) {
        sentences.extend(release.reasons.iter().map(|(change, reason)| format!("{change}: {reason}")));
    }
    sentences.join(". ")
}
