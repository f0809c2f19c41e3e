//! A Helm job: one chart to render, either for a release or on its own.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::chart::{Chart, ChartSource};
use super::environment::{ChartKind, Environment};
use super::helm_invocation::{HelmInvocation, Values};
use super::missing_values::list_keys;
use crate::manifests::boundary::Boundary;
use crate::manifests::chart_entry::ChartEntry;
use crate::manifests::document::Document;
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::gitops::deployer::locate;
use crate::manifests::render::gitops::release::{Installer, Release};
use crate::manifests::render::gitops::{application_set, argo, flux};
use crate::manifests::render::obstacle::{CHART_REFUSES, Obstacle};
use crate::manifests::render::reach::trail::Trail;
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::trace::origin::layer_of;
use crate::manifests::set::ManifestSet;
use crate::rules::Ruleset;
use crate::workload::UndefinedVariable;
use crate::yaml::{Diagnostic, Location};

/// The title of a job that renders a chart which no release installs.
pub(crate) const CHART_TITLE: &str = "the chart";

pub(crate) const INSTALLERS: [&str; 4] = ["HelmRelease", "HelmChart", "Application", "ApplicationSet"];

pub(crate) struct Job {
    pub(crate) title: String,
    pub(crate) location: Location,
    pub(crate) release: Release,
    /// The guessed environment that this job renders, or whose rendering declared this job's release.
    pub(crate) environment: Option<Environment>,
    /// True if the release comes from the default values of an "app of apps" chart, and an environment declares the
    /// same release.
    pub(crate) is_replaced: bool,
    pub(crate) trail: Trail,
}

impl Job {
    pub(super) fn new(title: String, location: Location, release: Release, environment: Option<Environment>) -> Self {
        Self { title, location, release, environment, is_replaced: false, trail: Trail::default() }
    }

    pub(crate) fn of_chart(chart: &Chart, invocation: HelmInvocation) -> Self {
        Self::new(CHART_TITLE.to_owned(), chart.file().start(), Release::new("", &[], Ok(invocation)), None)
    }

    /// Returns a job for each guessed environment of an "app of apps" chart that was given no values.
    pub(crate) fn list_environments(&self, keeps_defaults: bool) -> Vec<Self> {
        let chart = self.release.chart.as_ref().and_then(ChartSource::local);
        self.in_environments(chart.map(|chart| Environment::list(chart, keeps_defaults)).unwrap_or_default())
    }

    pub(crate) fn in_environments(&self, environments: Vec<Environment>) -> Vec<Self> {
        let Ok(invocation) = &self.release.invocation else { return Vec::new() };
        let mut jobs = Vec::new();
        for environment in environments {
            let mut invocation = invocation.clone();
            invocation.values = environment.files.iter().cloned().map(Values::File).collect();
            invocation.caveats.notes.extend(environment.describe());
            let mut release = Release::new("", &[], Ok(invocation));
            if !environment.files.is_empty() && environment.kind != ChartKind::Copy {
                release.since = Some(Ruleset::V0_4);
            }
            let location = environment.files.last().map_or_else(|| self.location.clone(), Named::start);
            jobs.push(Self::new(self.title.clone(), location, release, Some(environment)));
        }
        jobs
    }

    /// Returns true if the job renders the user's own chart with the values files of a guessed environment.
    pub(crate) fn is_guess(&self) -> bool {
        self.environment.as_ref().is_some_and(|guess| guess.kind == ChartKind::Own && !guess.files.is_empty())
    }

    /// Returns a job that renders the same local chart with only its default values.
    pub(crate) fn with_defaults(&self) -> Option<Self> {
        let HelmInvocation { chart, release, namespace, .. } = self.release.invocation.as_ref().ok()?;
        let job = Self::of_chart(chart.local()?, HelmInvocation::new(chart.clone(), release, namespace));
        Some(Self { trail: self.trail.clone(), ..job })
    }

    /// Lists the canonical paths by which plimsoll.toml may refer to a chart that no release installs: its `Chart.yaml`
    /// and its last values file.
    pub(crate) fn list_other_names(&self) -> Vec<PathBuf> {
        let (Ok(invocation), None) = (&self.release.invocation, &self.release.installer) else { return Vec::new() };
        let chart = invocation.local_chart().map(Chart::file);
        chart.iter().chain(invocation.list_files().last()).map(|file| file.real.clone()).collect()
    }

    /// Returns a `[[chart]]` entry for plimsoll.toml that sets the values whose absence made Helm fail. The user fills
    /// in the values.
    pub(crate) fn draft_entry(&self, render_error: &Obstacle) -> Option<ChartEntry> {
        let (Obstacle::Failed(error), Ok(invocation), None) =
            (render_error, &self.release.invocation, &self.release.installer)
        else {
            return None;
        };
        if !invocation.may_lack_values {
            return None;
        }
        let chart = invocation.local_chart()?;
        let set: Vec<String> = list_keys(error, &chart.folder.real).iter().map(|key| format!("{key}=VALUE")).collect();
        let entry = ChartEntry::new(&chart.folder.label(), invocation.list_files().map(Named::label));
        (!set.is_empty()).then_some(ChartEntry { set, ..entry })
    }

    /// Returns a note that an "app of apps" chart rendered no release; `None` for any other kind of job.
    pub(crate) fn note_empty(&self) -> Option<Diagnostic> {
        if self.title != CHART_TITLE || self.environment.as_ref()?.kind != ChartKind::Installer {
            return None;
        }
        let note = Diagnostic::of_file(&self.location.file, "the chart makes no release with these values".to_owned());
        Some(note.with_help(self.environment.as_ref()?.advise()))
    }

    /// Returns true if this job comes from a chart's default values, and `other` is the same release in a guessed
    /// environment.
    pub(crate) fn is_replaced_by(&self, other: &Self) -> bool {
        let (Some(own), Some(others)) = (&self.environment, &other.environment) else { return false };
        if !own.files.is_empty() || others.files.is_empty() {
            return false;
        }
        let is_same =
            self.title == other.title || folder_of_job(self).is_some_and(|folder| folder_of_job(other) == Some(folder));
        is_same && own.chart.real == others.chart.real
    }
}

/// Keeps only the first job of a release that is identical in several environments.
pub(crate) fn drop_repeats(jobs: &mut Vec<Job>) {
    let mut indices = BTreeMap::new();
    for job in std::mem::take(jobs) {
        let index = match (&job.environment, &job.release.invocation) {
            (Some(_), Ok(invocation)) => {
                *indices.entry((job.title.clone(), invocation.identify())).or_insert(jobs.len())
            }
            _ => jobs.len(),
        };
        match jobs.get_mut(index) {
            // The first job may come from the chart's default values, but the duplicate shows that an environment
            // deploys it too.
            Some(first) => {
                first.environment = job.environment;
                first.trail.is_changed |= job.trail.is_changed;
            }
            None => jobs.push(job),
        }
    }
}

pub(crate) fn mark_replaced(jobs: &mut [Job]) {
    let is_replaced = |job: &Job| jobs.iter().any(|other| job.is_replaced_by(other) && !other.is_guess());
    let flags: Vec<bool> = jobs.iter().map(is_replaced).collect();
    for (job, is_replaced) in jobs.iter_mut().zip(flags) {
        job.is_replaced = is_replaced;
    }
}

pub(crate) fn list_remote_charts(job: &Job) -> Vec<RemoteChart> {
    job.release.chart.as_ref().map(ChartSource::list_remote).unwrap_or_default()
}

/// Appends to a Helm error the advice on which option would resolve it.
pub(crate) fn advise(render_error: Obstacle, job: &Job) -> Obstacle {
    let Obstacle::Failed(error) = &render_error else { return render_error };
    let advice = if error.contains("requires kubeVersion") {
        "name your cluster's version with --kube-version"
    } else if job
        .environment
        .as_ref()
        .is_some_and(|guess| guess.kind == ChartKind::Installer || !guess.files.is_empty())
        || (!error.contains(CHART_REFUSES) && !error.contains("nil pointer evaluating"))
    {
        return render_error;
    } else if job.title == CHART_TITLE {
        "give it values with --set KEY=VALUE, --values FILE or [[chart]] in plimsoll.toml, and APIs with --api-versions"
    } else {
        "give it values in the release, or check the chart's folder with --set KEY=VALUE; give it APIs with --api-versions"
    };
    Obstacle::Failed(format!("{}; {advice}", error.trim_end_matches('.')))
}

pub(crate) fn may_install(job: &Job) -> bool {
    job.release.chart.as_ref().and_then(ChartSource::local).is_some_and(Chart::may_install)
}

pub(crate) fn folder_of_job(job: &Job) -> Option<&PathBuf> {
    Some(&job.release.chart.as_ref()?.local()?.folder.real)
}

pub(crate) fn is_external(job: &Job) -> bool {
    job.release.invocation.as_ref().ok().and_then(HelmInvocation::local_chart).is_none()
}

/// Returns a Helm job for each chart that a Flux, Argo CD or k3s object installs. The list is empty for any other
/// object.
pub(crate) fn read_releases(
    document: &Document,
    set: &ManifestSet,
    sets: &[&ManifestSet],
    boundary: &Boundary,
    unbuilt_kustomizations: &[Named],
) -> Vec<Job> {
    let object = layer_of(document, set.origin());
    let location = locate(document, set);
    let installer = Installer { name: &document.name, object, location, sets, boundary, unbuilt_kustomizations };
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
        release.since = release.since.max(set.since);
        for variable in set.facts.undefined_variables.iter().filter(|variable| variable.is_used_in(&document.name)) {
            release.undefined_variables.push(UndefinedVariable { name: variable.name.clone(), object: None });
        }
        // One template may render the releases of many charts. Their findings point at each chart, or all would point
        // at that template.
        if is_templated && let Ok(invocation) = &mut release.invocation {
            invocation.anchor = invocation.local_chart().map(|chart| chart.file().start());
        }
        let environment = set.origin().and_then(|origin| origin.environment.clone());
        let application = release.application.as_ref().map(|name| format!(" ({name})")).unwrap_or_default();
        let title = format!("{}{application}", document.name);
        jobs.push(Job::new(title, installer.location.clone(), release, environment));
    }
    jobs
}
