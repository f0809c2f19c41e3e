//! Reads a project, or two checkouts of a project for comparison. If the changed files are known, only the affected
//! Helm releases and their related releases are rendered.

use std::collections::BTreeSet;
use std::fs;

use super::helm::job::{
    HelmJob, find_local_chart_folder, has_remote_chart_or_cannot_be_rendered, list_charts_that_job_must_download,
};
use super::options::RenderOptions;
use super::project::Project;
use super::reach::neighbours::{FactsAffectingOtherReleases, UnchangedReleasesToRender};
use super::reach::trail::RenderInputIdentities;
use super::run::RenderRun;
use super::sources::find::ProjectSources;
use super::survey::UnrenderedRedisSurvey;
use super::tools::command::RenderTools;
use crate::manifests::document::ManifestDocument;

/// Reads and renders the sources, and records the inputs that may contain a Redis which no rendering shows.
pub(crate) fn read_project(sources: ProjectSources, options: &RenderOptions) -> Project {
    let survey = UnrenderedRedisSurvey::new(&sources);
    let mut run = RenderRun::read_and_render(sources, options);
    if options.changed.is_some() {
        render_releases_affected_by_listed_changes(&mut run);
    }
    let mut project = run.into_project(None);
    survey.search_and_add_results_to_project(&mut project, options);
    project.unjudged.all.retain(|input| !input.is_unaffected_by_change());
    project
}

/// Reads and renders the new and the old checkout of a project, and returns the projects in that order.
pub(crate) fn read_new_and_old_project(
    sources: [ProjectSources; 2],
    new_options: &RenderOptions,
    mut old_options: RenderOptions,
) -> [Project; 2] {
    let [new_survey, old_survey] = sources.each_ref().map(UnrenderedRedisSurvey::new);
    let [new_sources, old_sources] = sources;
    let mut new = RenderRun::read_and_render(new_sources, new_options);
    // `helm dependency build` writes charts that are not in git, so the old checkout takes them from the new one.
    let rendered =
        new.renderer.releases.iter().filter_map(|release| Some(&release.invocation.local_chart()?.folder.canonical));
    let charts: BTreeSet<_> =
        rendered.chain(new.postponed_jobs.iter().filter_map(find_local_chart_folder)).cloned().collect();
    old_options.store.add_vendored_dependencies(charts);
    let mut old = RenderRun::read_and_render(old_sources, &old_options);
    let [new_identities, old_identities] = render_releases_affected_in_both_checkouts(&mut new, &mut old);
    new.render_matching_postponed_jobs_if_any(is_known_to_be_unrenderable);
    for job in &new.postponed_jobs {
        new.renderer.report_missing_redis_dependency(job);
    }
    let (mut new, mut old) = (new.into_project(Some(&old_identities)), old.into_project(Some(&new_identities)));
    new_survey.search_and_add_results_to_project(&mut new, new_options);
    old_survey.search_and_add_results_to_project(&mut old, &old_options);
    [new, old]
}

fn render_releases_affected_by_listed_changes(run: &mut RenderRun) {
    let folders = loop {
        while render_jobs_affected_by_change_if_any(run, None) {}
        let facts = collect_facts_affecting_other_releases(run, false);
        let neighbours =
            UnchangedReleasesToRender::from_differing_facts(&facts, &FactsAffectingOtherReleases::default());
        if !run.render_matching_postponed_jobs_if_any(|job, _| neighbours.includes_job(job)) {
            break facts.deployed_folders;
        }
    };
    let is_deployed = |document: &ManifestDocument| {
        folders.iter().any(|folder| fs::canonicalize(&*document.file).is_ok_and(|file| file.starts_with(folder)))
    };
    for set in run.renderer.renderings.iter_mut().map(|(set, _)| set).chain([&mut run.plain]) {
        set.mark_affected_by_change(is_deployed);
    }
}

/// Renders the affected and related releases of both checkouts. Returns the input identities of the new checkout, then
/// of the old.
fn render_releases_affected_in_both_checkouts(new: &mut RenderRun, old: &mut RenderRun) -> [RenderInputIdentities; 2] {
    loop {
        let (new_identities, old_identities) = (new.identities.clone(), old.identities.clone());
        let mut has_rendered = render_jobs_affected_by_change_if_any(new, Some(&old_identities));
        has_rendered |= render_jobs_affected_by_change_if_any(old, Some(&new_identities));
        if !has_rendered && !new.postponed_jobs.is_empty() {
            let neighbours = UnchangedReleasesToRender::from_differing_facts(
                &collect_facts_affecting_other_releases(new, true),
                &collect_facts_affecting_other_releases(old, true),
            );
            has_rendered |= new.render_matching_postponed_jobs_if_any(|job, _| neighbours.includes_job(job));
            has_rendered |= old.render_matching_postponed_jobs_if_any(|job, _| neighbours.includes_job(job));
        }
        if !has_rendered {
            return [new_identities, old_identities];
        }
    }
}

/// Renders the postponed jobs that a change affects, and marks the objects of affected renderings. Returns false if no
/// job was rendered.
fn render_jobs_affected_by_change_if_any(
    run: &mut RenderRun,
    identities_in_other_checkout: Option<&RenderInputIdentities>,
) -> bool {
    let has_rendered = run
        .render_matching_postponed_jobs_if_any(|job, _| job.trail.is_affected_by_change(identities_in_other_checkout));
    for (set, _) in run
        .renderer
        .renderings
        .iter_mut()
        .filter(|(_, change_status)| change_status.is_affected_by_change(identities_in_other_checkout))
    {
        set.mark_affected_by_change(|_| true);
    }
    has_rendered
}

fn collect_facts_affecting_other_releases(run: &RenderRun, compares_checkouts: bool) -> FactsAffectingOtherReleases {
    let mut facts = FactsAffectingOtherReleases::default();
    for set in run.manifest_sets() {
        facts.add_manifest_set(set, compares_checkouts, &run.options.boundary);
    }
    facts
}

/// Returns true if a job is known to be unrenderable without running Helm or downloading a chart.
fn is_known_to_be_unrenderable(job: &HelmJob, tools: &RenderTools) -> bool {
    job.release.invocation.is_err()
        || (has_remote_chart_or_cannot_be_rendered(job)
            && !tools.allows_download
            && list_charts_that_job_must_download(job).iter().any(|chart| tools.find_or_download_chart(chart).is_err()))
}
