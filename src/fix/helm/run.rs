//! Fixes all Helm releases of a project.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use serde_json::Value;

use super::attempt::ReleaseSources;
use super::drafts::SourceFileCache;
use super::keys::ValuesKeyFinder;
use super::prover::{EditVerifier, VerifiedEdits};
use super::search::{EditSearch, RefusedEdit, VerifiedFix, list_fixes_for_current_findings};
use super::state::{RenderedFix, RenderedRelease};
use super::tree::{find_non_null_value, set_value_creating_parents};
use super::unwritable::UnwritableReason;
use super::value_edits::convert_edit_to_assignment;
use super::values::{LayeredValues, format_dotted_key};
use crate::fix::danger::Danger;
use crate::fix::file::EditedFile;
use crate::fix::finding_id::FindingId;
use crate::fix::left::UnfixedFinding;
use crate::fix::plan::AppliedFileFix;
use crate::fix::run::FixRunOutcome;
use crate::fix::selection::FixSelection;
use crate::fix::unwritten::UnwrittenReleaseFixes;
use crate::fix::verdict::{ReachedServers, add_reached_servers};
use crate::kubernetes::ObjectRef;
use crate::manifests::{HelmRelease, ManifestSet, Project};
use crate::patch::stages::is_missing_limit;
use crate::policy::Policies;
use crate::rules::Edit;
use crate::workload::HelmValueEdit;

/// Computes the edited values files and templates, without writing to disk, and replaces the affected renderings in
/// `project`. `editable_paths` contains the canonical paths of the files that may be edited. A rehearsal starts from
/// the edits that the renderings already show, and leaves the renderings as they are.
pub(crate) fn fix_releases(
    project: &mut Project,
    editable_paths: &BTreeSet<PathBuf>,
    rehearses_after: Option<&[EditedFile]>,
    policies: &Policies,
    selection: &FixSelection,
) -> FixRunOutcome {
    let (mut progress, rendered) = (VerifiedEdits::default(), project.releases.locate_renderings(&project.renderings));
    for (index, position) in &rendered {
        let Some(set) = project.renderings.get_mut(*position) else { continue };
        progress
            .releases
            .insert(*index, Some(Rc::new(RenderedRelease::plan_fixes_for_rendering(set, policies, selection, None))));
    }
    if !selection.follows_advice
        && rendered.keys().all(|index| list_fixes_for_current_findings(&progress, *index).is_empty())
    {
        return FixRunOutcome::default();
    }
    project.releases.add_hypothetical_releases_of_local_charts();
    let files = SourceFileCache::new(editable_paths);
    progress.drafts = files.start_drafts(rehearses_after.unwrap_or_default());
    let prover = EditVerifier::new(&project.releases, &files, policies, selection);
    let (mut made, searches) =
        search_edits_for_all_releases(&prover, &mut progress, rendered.keys().copied().collect());
    let Some(edited) = files.list_edited_files(&progress.drafts) else { return FixRunOutcome::default() };
    let mut outcome = FixRunOutcome { files: edited, added_memory: progress.added_memory, ..FixRunOutcome::default() };
    let (mut reached, mut annotations) = (BTreeMap::<_, ReachedServers>::new(), Vec::new());
    for (index, set) in progress.changed_renderings.iter().filter(|(index, _)| rendered.contains_key(index)) {
        for verdict in prover.judge_against_unedited_release(*index, set, |_| Vec::new()) {
            let workload = verdict.server.workload.clone();
            annotations.extend(verdict.accepting_annotation.map(|value| (workload.clone(), value)));
            add_reached_servers(
                reached.entry((*index, workload)).or_default(),
                [(verdict.server, Some(verdict.effect))],
            );
        }
    }
    let with_effect = |index: usize, applied: AppliedFileFix| {
        let servers = reached.get(&(index, applied.fixable.finding.workload.clone())).cloned().unwrap_or_default();
        AppliedFileFix { servers, ..applied }
    };
    made.retain(|made| rendered.contains_key(&made.release));
    outcome.applied = made
        .iter()
        .filter_map(|made| Some(with_effect(made.release, convert_to_summary_entry(made, &progress)?)))
        .collect();
    let suggestions = searches.iter().flat_map(|(index, search)| {
        search.written_suggestions.iter().map(|applied| with_effect(*index, applied.clone()))
    });
    outcome.applied = insert_after_fixes_of_same_file_and_workload(outcome.applied, suggestions);
    for (index, search) in &searches {
        let anchor =
            rendered.get(index).and_then(|position| project.renderings.get(*position)?.rendering_source_file());
        let withheld = list_changes_withheld_as_harmful(search, &progress, *index);
        record_withheld_changes(&mut outcome, withheld, anchor, selection);
        outcome.unrecommended_fixes.extend(list_fixes_blocked_by_ignored_resources(&prover, &progress, *index));
        let Some(release) = project.releases.list().get(*index) else { continue };
        outcome.unwritten.extend(report_unwritten_fixes(release, search, &progress, *index));
    }
    ask_to_annotate_releases(&mut outcome.applied, &annotations);
    let changed = if rehearses_after.is_some() { BTreeMap::new() } else { progress.changed_renderings };
    replace_changed_renderings(&mut project.renderings, changed, &rendered);
    outcome
}

fn ask_to_annotate_releases(fixes: &mut [AppliedFileFix], annotations: &[(ObjectRef, String)]) {
    let mut first = BTreeMap::new();
    for fix in fixes {
        first.entry(fix.fixable.finding.workload.clone()).or_insert(fix);
    }
    for (workload, value) in annotations {
        if let Some(fix) = first.get_mut(workload) {
            fix.ask_to_annotate_release(value);
        }
    }
}

fn insert_after_fixes_of_same_file_and_workload(
    fixes: Vec<AppliedFileFix>,
    added: impl Iterator<Item = AppliedFileFix>,
) -> Vec<AppliedFileFix> {
    let key_of = |fix: &AppliedFileFix| (Arc::clone(&fix.file), fix.fixable.finding.workload.clone());
    let mut last: BTreeMap<_, usize> = fixes.iter().map(key_of).zip(0..).collect();
    let mut groups: Vec<Vec<AppliedFileFix>> = fixes.into_iter().map(|fix| vec![fix]).collect();
    for fix in added {
        let position = *last.entry(key_of(&fix)).or_insert(groups.len());
        match groups.get_mut(position) {
            Some(group) => group.push(fix),
            None => groups.push(vec![fix]),
        }
    }
    groups.into_iter().flatten().collect()
}

fn record_withheld_changes(
    outcome: &mut FixRunOutcome,
    withheld: Vec<(&AppliedFileFix, &Danger)>,
    anchor: Option<&str>,
    selection: &FixSelection,
) {
    for (applied, danger) in withheld {
        outcome.unfixed.push(UnfixedFinding::withheld_for_danger(
            &applied.fixable,
            anchor.unwrap_or(&applied.file),
            danger,
            selection,
        ));
        outcome
            .unrecommended_fixes
            .push((Arc::clone(&applied.file), FindingId::from_finding(&applied.fixable.finding)));
    }
}

/// Replaces the renderings of the changed releases. `positions` maps a release's index to its place in `renderings`.
fn replace_changed_renderings(
    renderings: &mut [ManifestSet],
    changed: BTreeMap<usize, Rc<ManifestSet>>,
    positions: &BTreeMap<usize, usize>,
) {
    for (index, set) in changed {
        let old = positions.get(&index).and_then(|position| renderings.get_mut(*position));
        if let Some((old, new)) = old.zip(Rc::into_inner(set)) {
            *old = new;
        }
    }
}

/// Searches for edits until no release gets another fix. Returns the fixes that were made, sorted by release, and the
/// last search of each release.
fn search_edits_for_all_releases(
    prover: &EditVerifier,
    progress: &mut VerifiedEdits,
    mut pending: Vec<usize>,
) -> (Vec<VerifiedFix>, BTreeMap<usize, EditSearch>) {
    let (mut made, mut searches) = (Vec::new(), BTreeMap::<usize, EditSearch>::new());
    // The chart's defaults come last, or a release would inherit a limit from them and keep its request apart.
    pending.sort_by_key(|index| !prover.load_release_values(*index).is_some_and(LayeredValues::has_own_document));
    loop {
        let count = made.len();
        for index in std::mem::take(&mut pending) {
            let (Some(release), Some(Some(state))) = (prover.releases.list().get(index), progress.releases.get(&index))
            else {
                continue;
            };
            if state.fixes.is_empty() && state.suggestions.is_empty() {
                continue;
            }
            let Some(values) = prover.load_release_values(index) else { continue };
            let owns_chart = prover.releases.is_chart_maintained_by_user(release) && !state.is_public_chart;
            let sources = ReleaseSources {
                files: prover.files,
                values,
                selection: prover.selection,
                chart: prover.releases.find_or_download_chart_folder(release),
                owns_chart,
            };
            let mut search = EditSearch::apply_fixes_and_suggestions(prover, progress, index, &sources);
            made.append(&mut search.verified_fixes);
            pending.extend(search.waits_for_others.then_some(index));
            if let Some(earlier) = searches.remove(&index) {
                search.written_suggestions.splice(..0, earlier.written_suggestions);
            }
            searches.insert(index, search);
        }
        if made.len() == count {
            made.sort_by_key(|verified| (verified.release, verified.fix.applied.owner, verified.fix.id.clone()));
            return (made, searches);
        }
    }
}

/// Returns `None` if a later edit has replaced the values of the fix.
fn convert_to_summary_entry(made: &VerifiedFix, progress: &VerifiedEdits) -> Option<AppliedFileFix> {
    let VerifiedFix { fix, attempt, release } = made;
    let rendering = &progress.releases.get(release)?.as_ref()?.proof.before;
    if !rendering.shows_fix(&fix.applied) {
        return None;
    }
    let mut applied = fix.applied.clone();
    // The request beside a new limit may have been left as it was.
    applied.chosen.edits.retain(|edit| rendering.shows_edit(&fix.applied, edit));
    if let [Edit::Set { value: Value::String(limit), .. }] = applied.chosen.edits.as_slice()
        && fix.edits().len() > 1
    {
        applied.chosen.description = format!("set the memory limit to {limit}");
    }
    applied.fixable.alternatives.clear(); // The values are already written, so the summary need not suggest any.
    applied.changed_file = attempt.file.clone().unwrap_or(applied.changed_file);
    // The values may deliver the directive in another place than the fix's description names.
    if let [Edit::Directive { name, value, .. }] = fix.edits()
        && !attempt.values.is_empty()
    {
        applied.chosen.description = format!("set `{name} {value}`");
    }
    // Without a request, Kubernetes takes the limit for it.
    if let [(at, Value::String(limit))] = attempt.values.as_slice()
        && is_missing_limit(&fix.applied.fixable.finding)
        && at.as_str().ends_with("/limits/memory")
    {
        applied.chosen.description = format!("set the memory limit to {limit}");
    }
    let keys = attempt.values.iter().map(|(at, _)| at);
    let shared = attempt
        .values
        .first()
        .and_then(|(first, _)| first.ancestors().find(|above| keys.clone().all(|at| at.is_within(above))));
    if let Some(key) = shared.as_ref().map(format_dotted_key).filter(|key| !key.is_empty()) {
        applied.chosen.description = match attempt.values.as_slice() {
            // Report the number that was set, because the chart may derive the rendered numbers from it.
            [(_, number @ Value::Number(_))] => format!("set {key} to {number}"),
            _ => format!("{}, with {key}", applied.chosen.description),
        };
    }
    if fix.sets_maxmemory() {
        if attempt.follows_limit {
            applied.note = Some("the template computes it from the limit, so it follows other values".to_owned());
        } else if !attempt.values.is_empty() {
            applied.note =
                Some("if another values file changes the memory limit, change maxmemory there too".to_owned());
        }
    }
    Some(applied)
}

/// Lists a release's unapplied fixes that are based on the chart's default size, because the chart ignores the
/// resources that the user set.
fn list_fixes_blocked_by_ignored_resources(
    prover: &EditVerifier,
    progress: &VerifiedEdits,
    release_index: usize,
) -> Vec<(Arc<str>, FindingId)> {
    let (Some(Some(state)), Some(values)) =
        (progress.releases.get(&release_index), prover.load_release_values(release_index))
    else {
        return Vec::new();
    };
    let merged = &values.merge_with_chart_defaults(&progress.drafts);
    let blocked_fixes = state
        .fixes
        .iter()
        .filter(|fix| ValuesKeyFinder { fix, merged_values: merged }.find_ignored_resources_blocker().is_some());
    blocked_fixes.map(|fix| (Arc::clone(&fix.applied.file), fix.id.clone())).collect()
}

/// Lists the fixes and suggestions that are withheld because deploying them would harm the running release.
fn list_changes_withheld_as_harmful<'a>(
    search: &'a EditSearch,
    progress: &'a VerifiedEdits,
    release_index: usize,
) -> Vec<(&'a AppliedFileFix, &'a Danger)> {
    let Some(Some(state)) = progress.releases.get(&release_index) else { return Vec::new() };
    let mut withheld = Vec::new();
    let refusals = search.refusals.iter().map(|(id, refusal)| (id, &refusal.reason));
    for (id, reason) in refusals.chain(search.unwritten_suggestions.iter().map(|(id, reason)| (id, reason))) {
        if let UnwritableReason::Harmful(danger) = reason {
            let applied = state
                .list_planned_fixes_and_suggestions()
                .find(|applied| FindingId::from_finding(&applied.fixable.finding) == *id);
            withheld.extend(applied.map(|applied| (applied, &**danger)));
        }
    }
    withheld
}

fn report_unwritten_fixes(
    release: &HelmRelease,
    search: &EditSearch,
    progress: &VerifiedEdits,
    release_index: usize,
) -> Option<UnwrittenReleaseFixes> {
    let is_withheld = |reason: &UnwritableReason| matches!(reason, UnwritableReason::Harmful(_));
    let mut reasons: Vec<_> = search
        .unwritten_suggestions
        .iter()
        .filter(|(_, reason)| !is_withheld(reason))
        .map(|(id, reason)| (id.rule.clone(), reason.to_string()))
        .collect();
    let mut rules: BTreeSet<String> = reasons.iter().map(|(rule, _)| rule.clone()).collect();
    let mut values = Value::Null;
    for fix in list_fixes_for_current_findings(progress, release_index) {
        // No later run finds the maxmemory of a raised limit, so it is always named.
        let no_key = fix
            .applied
            .fixable
            .finding
            .is_resize
            .then(|| RefusedEdit { reason: UnwritableReason::NoKey, values: Vec::new() });
        let Some(refusal) =
            search.refusals.get(&fix.id).or(no_key.as_ref()).filter(|refusal| !is_withheld(&refusal.reason))
        else {
            continue;
        };
        let label = fix.applied.fixable.label();
        let label = match fix.edits() {
            _ if !refusal.values.is_empty() || refusal.reason.puts_amount_in_doubt() => label.to_owned(),
            [Edit::Directive { name, value, .. }] => format!("{label} ({name} {value})"),
            [Edit::Set { at, value: Value::String(amount), .. }, ..] if at.as_str().ends_with("/memory") => {
                format!("{label} ({amount})")
            }
            _ => label.to_owned(),
        };
        rules.insert(fix.id.rule.clone());
        reasons.push((label, refusal.reason.to_string()));
        for (at, value) in &refusal.values {
            let joined = merge_appended_lines_or_items(find_non_null_value(&values, at), value);
            set_value_creating_parents(&mut values, at, joined);
        }
    }
    if let Some(Some(state)) = progress.releases.get(&release_index) {
        for fix in state.fixes.iter().filter(|fix| !state.proof.before.has_finding(&fix.id)) {
            add_dependent_directive_to_values(&mut values, fix);
        }
    }
    let (title, file) = (release.title.clone(), Arc::clone(&release.location.file));
    (!reasons.is_empty()).then_some(UnwrittenReleaseFixes { title, file, rules, reasons, values })
}

/// Merges two values for the same key, each of which appends its own lines or items to a common prefix.
fn merge_appended_lines_or_items(earlier: Option<&Value>, later: &Value) -> Value {
    match (earlier, later) {
        (Some(Value::String(earlier)), Value::String(later)) if later.contains('\n') => {
            let added =
                later.lines().skip(earlier.lines().zip(later.lines()).take_while(|(old, new)| old == new).count());
            earlier.lines().chain(added).flat_map(|line| [line, "\n"]).collect::<String>().into()
        }
        (Some(Value::Array(earlier)), Value::Array(later)) => {
            let shared = earlier.iter().zip(later).take_while(|(old, new)| old == new).count();
            // Keep the option name of the added items, since two buffer limits begin with the same option.
            let is_option = |item: &Value| item.as_str().is_some_and(|word| word.starts_with("--"));
            let start = later.iter().take(shared + 1).rposition(is_option).unwrap_or(shared);
            earlier.iter().chain(later.iter().skip(start)).cloned().collect()
        }
        _ => later.clone(),
    }
}

/// Adds a directive to the `values` that are printed for the user to paste. The directive only becomes necessary once
/// those values are set.
fn add_dependent_directive_to_values(values: &mut Value, fix: &RenderedFix) -> Option<()> {
    let [Edit::Directive { name, value, .. }] = fix.edits() else { return None };
    let keys = fix.container.as_ref()?.section?.directives?;
    let prefix: String = fix.subchart_prefix.segments().map(|key| key + ".").collect();
    let (at, lines) = convert_edit_to_assignment(
        values,
        &HelmValueEdit::Directive(keys.build_directive_edit(&prefix, name, value, &[])),
    )?;
    find_non_null_value(values, &at).filter(|earlier| earlier.is_string())?;
    set_value_creating_parents(values, &at, lines).map(drop)
}
