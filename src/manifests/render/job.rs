//! A chart to render, for a release or on its own.

use std::path::PathBuf;

use super::chart::{Chart, ChartSource};
use super::obstacle::{CHART_REFUSES, Obstacle};
use super::origin::layer_of;
use super::paths::Named;
use super::plan::Plan;
use super::release::{Installer, Release};
use super::remote_chart::RemoteChart;
use super::{application_set, argo, flux};
use crate::manifests::boundary::Boundary;
use crate::manifests::document::Document;
use crate::manifests::set::ManifestSet;
use crate::workload::UndefinedVariable;
use crate::yaml::{Location, Position, Span};

/// The title of a job that no release asks for.
pub(super) const CHART_TITLE: &str = "the chart";

pub(super) struct Job {
    pub(super) title: String,
    pub(super) location: Location,
    pub(super) release: Release,
}

pub(super) fn list_remote_charts(job: &Job) -> Vec<RemoteChart> {
    job.release.chart.as_ref().map(ChartSource::list_remote).unwrap_or_default()
}

/// Adds to an error of Helm the option that mends it.
pub(super) fn advise(obstacle: Obstacle, job: &Job) -> Obstacle {
    let Obstacle::Failed(error) = &obstacle else { return obstacle };
    let advice = if error.contains("requires kubeVersion") {
        "name your cluster's version with --kube-version"
    } else if !error.contains(CHART_REFUSES) && !error.contains("nil pointer evaluating") {
        return obstacle;
    } else if job.title == CHART_TITLE {
        "give it values with --set KEY=VALUE, --values FILE or [[chart]] in plimsoll.toml, and APIs with --api-versions"
    } else {
        "give it values in the release, or check the chart's folder with --set KEY=VALUE; give it APIs with --api-versions"
    };
    Obstacle::Failed(format!("{}; {advice}", error.trim_end_matches('.')))
}

pub(super) fn may_install(job: &Job) -> bool {
    job.release.chart.as_ref().and_then(ChartSource::local).is_some_and(Chart::may_install)
}

pub(super) fn folder_of_job(job: &Job) -> Option<&PathBuf> {
    Some(&job.release.chart.as_ref()?.local()?.folder.real)
}

pub(super) fn is_external(job: &Job) -> bool {
    job.release.plan.as_ref().ok().and_then(Plan::local_chart).is_none()
}

/// Reads the charts that an object installs; none if it is of another API group.
pub(super) fn read_releases(
    document: &Document,
    set: &ManifestSet,
    sets: &[&ManifestSet],
    boundary: &Boundary,
    unbuilt: &[Named],
) -> Vec<Job> {
    let object = layer_of(document, set.origin());
    let start = Position { line: document.line, ..Position::START };
    let traced = set.origin().and_then(|_| object.locate(&["kind".to_owned()], None));
    let location = traced.unwrap_or_else(|| Location { file: document.file.clone(), span: Span::at(start) });
    let installer = Installer { name: &document.name, object, location, sets, boundary, unbuilt };
    let releases = match (document.name.group(), document.name.kind.as_str()) {
        ("helm.toolkit.fluxcd.io" | "helm.fluxcd.io", "HelmRelease") => vec![flux::read_helm_release(&installer)],
        ("helm.cattle.io", "HelmChart") => vec![flux::read_k3s_chart(&installer)],
        ("argoproj.io", "Application") => argo::read_application(&installer, &installer.object),
        ("argoproj.io", "ApplicationSet") => application_set::read_application_set(&installer),
        _ => Vec::new(),
    };
    let mut jobs = Vec::with_capacity(releases.len());
    let is_templated = set.origin().is_some_and(|origin| origin.chart.is_some());
    for mut release in releases {
        release.installer = Some(installer.object.clone());
        release.has_hidden_variables = set.facts.has_hidden_variables;
        release.is_newly_judged |= set.is_newly_judged;
        for variable in set.facts.undefined_variables.iter().filter(|variable| variable.is_in(&document.name)) {
            release.undefined_variables.push(UndefinedVariable { name: variable.name.clone(), object: None });
        }
        // One template makes the releases of many charts, and would be the place of all their findings.
        if is_templated && let Ok(plan) = &mut release.plan {
            plan.anchor = plan.local_chart().map(|chart| chart.file().start());
        }
        jobs.push(Job { title: document.name.to_string(), location: installer.location.clone(), release });
    }
    jobs
}
