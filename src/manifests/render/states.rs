//! Reads a project, or two checkouts of a project for comparison. If the changed files are known, only the affected
//! Helm releases and their related releases are rendered.

use std::collections::BTreeSet;
use std::fs;

use super::helm::job::{Job, folder_of_job, is_external, list_remote_charts};
use super::options::RenderOptions;
use super::project::Project;
use super::reach::neighbours::{Neighbours, SharedFacts};
use super::reach::trail::Identities;
use super::run::Run;
use super::sources::find::Sources;
use super::survey::Survey;
use super::tools::command::Tools;
use crate::manifests::document::Document;

/// Reads and renders the sources, and records the inputs that may contain a Redis which no rendering shows.
pub(crate) fn read_project(sources: Sources, options: &RenderOptions) -> Project {
    let survey = Survey::new(&sources);
    let mut run = Run::start(sources, options);
    if options.changed.is_some() {
        render_for_named(&mut run);
    }
    let mut project = run.finish(None);
    survey.add_to(&mut project, options);
    project.unjudged.all.retain(|input| !input.is_unchanged());
    project
}

/// Reads and renders the new and the old checkout of a project, and returns the projects in that order.
pub(crate) fn read_both(
    sources: [Sources; 2],
    new_options: &RenderOptions,
    mut old_options: RenderOptions,
) -> [Project; 2] {
    let [new_survey, old_survey] = sources.each_ref().map(Survey::new);
    let [new_sources, old_sources] = sources;
    let mut new = Run::start(new_sources, new_options);
    // `helm dependency build` writes charts that are not in git, so the old checkout takes them from the new one.
    let rendered =
        new.renderer.releases.iter().filter_map(|release| Some(&release.invocation.local_chart()?.folder.real));
    let charts: BTreeSet<_> = rendered.chain(new.waiting.iter().filter_map(folder_of_job)).cloned().collect();
    old_options.store.add_dependencies(charts);
    let mut old = Run::start(old_sources, &old_options);
    let [new_identities, old_identities] = render_for_both(&mut new, &mut old);
    new.render_waiting(fails_at_once);
    for job in &new.waiting {
        new.renderer.name_missing_dependency(job);
    }
    let (mut new, mut old) = (new.finish(Some(&old_identities)), old.finish(Some(&new_identities)));
    new_survey.add_to(&mut new, new_options);
    old_survey.add_to(&mut old, &old_options);
    [new, old]
}

fn render_for_named(run: &mut Run) {
    let folders = loop {
        while render_reached(run, None) {}
        let facts = gather_facts(run, false);
        let neighbours = Neighbours::between(&facts, &SharedFacts::default());
        if !run.render_waiting(|job, _| neighbours.has(job)) {
            break facts.folders;
        }
    };
    let is_deployed = |document: &Document| {
        folders.iter().any(|folder| fs::canonicalize(&*document.file).is_ok_and(|file| file.starts_with(folder)))
    };
    for set in run.renderer.renderings.iter_mut().map(|(set, _)| set).chain([&mut run.plain]) {
        set.mark_reached(is_deployed);
    }
}

/// Renders the affected and related releases of both checkouts. Returns the input identities of the new checkout, then
/// of the old.
fn render_for_both(new: &mut Run, old: &mut Run) -> [Identities; 2] {
    loop {
        let (new_identities, old_identities) = (new.identities.clone(), old.identities.clone());
        let mut has_rendered = render_reached(new, Some(&old_identities));
        has_rendered |= render_reached(old, Some(&new_identities));
        if !has_rendered && !new.waiting.is_empty() {
            let neighbours = Neighbours::between(&gather_facts(new, true), &gather_facts(old, true));
            has_rendered |= new.render_waiting(|job, _| neighbours.has(job));
            has_rendered |= old.render_waiting(|job, _| neighbours.has(job));
        }
        if !has_rendered {
            return [new_identities, old_identities];
        }
    }
}

/// Renders the postponed jobs that a change affects, and marks the objects of affected renderings. Returns false if no
/// job was rendered.
fn render_reached(run: &mut Run, other_checkout: Option<&Identities>) -> bool {
    let has_rendered = run.render_waiting(|job, _| job.trail.is_reached(other_checkout));
    for (set, _) in
        run.renderer.renderings.iter_mut().filter(|(_, change_status)| change_status.is_reached(other_checkout))
    {
        set.mark_reached(|_| true);
    }
    has_rendered
}

fn gather_facts(run: &Run, is_compared: bool) -> SharedFacts {
    let mut facts = SharedFacts::default();
    for set in run.sets() {
        facts.add(set, is_compared, &run.options.boundary);
    }
    facts
}

/// Returns true if a job is known to be unrenderable without running Helm or downloading a chart.
fn fails_at_once(job: &Job, tools: &Tools) -> bool {
    job.release.invocation.is_err()
        || (is_external(job)
            && !tools.allows_download
            && list_remote_charts(job).iter().any(|chart| tools.pull(chart).is_err()))
}
