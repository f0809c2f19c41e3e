//! A Helm job: one chart to render, either for a release or on its own.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::chart::{ChartSource, LocalChart};
use super::environment::{ChartKind, GuessedEnvironment};
use super::helm_invocation::{HelmInvocation, ValuesArgument};
use super::missing_values::list_possibly_missing_value_keys_from_helm_error;
use crate::manifests::boundary::PathBoundary;
use crate::manifests::chart_entry::SettingsChartEntry;
use crate::manifests::document::ManifestDocument;
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::gitops::deployer::locate_object_in_original_file;
use crate::manifests::render::gitops::release::{ChartInstaller, DeclaredRelease};
use crate::manifests::render::gitops::{application_set, argo, flux};
use crate::manifests::render::obstacle::{HELM_EXECUTION_ERROR_PREFIX, RenderError};
use crate::manifests::render::reach::trail::ChangeStatus;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::trace::origin::layer_from_document;
use crate::manifests::set::ManifestSet;
use crate::workload::UndefinedVariable;
use crate::yaml::{Diagnostic, Location};

/// The title of a job that renders a chart which no release installs.
pub(crate) const STANDALONE_CHART_TITLE: &str = "the chart";

pub(crate) const CHART_INSTALLER_KINDS: [&str; 4] = ["HelmRelease", "HelmChart", "Application", "ApplicationSet"];

pub(crate) struct HelmJob {
    pub(crate) title: String,
    pub(crate) location: Location,
    pub(crate) release: DeclaredRelease,
    /// The values files, guessed to form an environment such as production, that this job renders or whose rendering
    /// declared this job's release; `None` if no values were guessed.
    pub(crate) environment: Option<GuessedEnvironment>,
    /// True if the release comes from the default values of an "app of apps" chart, and an environment declares the
    /// same release.
    pub(crate) is_replaced: bool,
    pub(crate) trail: ChangeStatus,
}

impl HelmJob {
    pub(super) fn new(
        title: String,
        location: Location,
        release: DeclaredRelease,
        environment: Option<GuessedEnvironment>,
    ) -> Self {
        Self { title, location, release, environment, is_replaced: false, trail: ChangeStatus::default() }
    }

    pub(crate) fn for_standalone_chart(chart: &LocalChart, invocation: HelmInvocation) -> Self {
        Self::new(
            STANDALONE_CHART_TITLE.to_owned(),
            chart.chart_yaml_file().first_line_location(),
            DeclaredRelease::new("", &[], Ok(invocation)),
            None,
        )
    }

    /// Returns a job for each guessed environment of an "app of apps" chart that was given no values.
    pub(crate) fn list_jobs_for_app_of_apps_environments(&self) -> Vec<Self> {
        let chart = self.release.chart.as_ref().and_then(ChartSource::as_local);
        self.build_job_per_environment(chart.map(GuessedEnvironment::list_for_app_of_apps_chart).unwrap_or_default())
    }

    pub(crate) fn build_job_per_environment(&self, environments: Vec<GuessedEnvironment>) -> Vec<Self> {
        let Ok(invocation) = &self.release.invocation else { return Vec::new() };
        let mut jobs = Vec::new();
        for environment in environments {
            let mut invocation = invocation.clone();
            invocation.values = environment.files.iter().cloned().map(ValuesArgument::File).collect();
            invocation.caveats.notes.extend(environment.format_note_on_assumed_values_files());
            let release = DeclaredRelease::new("", &[], Ok(invocation));
            let location =
                environment.files.last().map_or_else(|| self.location.clone(), ReadablePath::first_line_location);
            jobs.push(Self::new(self.title.clone(), location, release, Some(environment)));
        }
        jobs
    }

    /// Returns true if it is a guess that the job's values files are deployed. A copy of a third party's chart is
    /// deployed only with them.
    pub(crate) fn has_guessed_values(&self) -> bool {
        self.environment
            .as_ref()
            .is_some_and(|guess| guess.kind != ChartKind::ThirdPartyCopy && !guess.files.is_empty())
    }

    /// Returns true if the job renders a chart of the repository in place of the published one.
    pub(super) fn has_substitute_chart(&self) -> bool {
        self.release
            .invocation
            .as_ref()
            .is_ok_and(|invocation| !invocation.caveats.substitute_chart_assumptions.is_empty())
    }

    /// Returns true if the job renders the user's own chart with the values files of a guessed environment.
    pub(crate) fn is_guessed_environment_of_user_chart(&self) -> bool {
        self.environment.as_ref().is_some_and(|guess| guess.kind == ChartKind::UserChart && !guess.files.is_empty())
    }

    /// Returns a job that renders the same local chart with only its default values; `None` if the chart is remote or
    /// the release can't be rendered.
    pub(crate) fn with_only_default_values(&self) -> Option<Self> {
        let HelmInvocation { chart, release, namespace, .. } = self.release.invocation.as_ref().ok()?;
        let job = Self::for_standalone_chart(chart.as_local()?, HelmInvocation::new(chart.clone(), release, namespace));
        Some(Self { trail: self.trail.clone(), ..job })
    }

    /// Lists the canonical paths by which plimsoll.toml may refer to a chart that no release installs: its `Chart.yaml`
    /// and its last values file.
    pub(crate) fn list_chart_yaml_and_last_values_if_standalone(&self) -> Vec<PathBuf> {
        let (Ok(invocation), None) = (&self.release.invocation, &self.release.installer) else { return Vec::new() };
        let chart = invocation.local_chart().map(LocalChart::chart_yaml_file);
        chart.iter().chain(invocation.list_values_files().last()).map(|file| file.canonical.clone()).collect()
    }

    /// Returns a `[[chart]]` entry for plimsoll.toml with a `KEY=VALUE` to fill in for each value whose absence made
    /// Helm fail; `None` if the error names no such value, or if a release installs the chart.
    pub(crate) fn suggest_chart_entry_that_sets_missing_values(
        &self,
        render_error: &RenderError,
    ) -> Option<SettingsChartEntry> {
        let (RenderError::Failed(error), Ok(invocation), None) =
            (render_error, &self.release.invocation, &self.release.installer)
        else {
            return None;
        };
        if !invocation.tolerates_missing_values {
            return None;
        }
        let chart = invocation.local_chart()?;
        let set: Vec<String> = list_possibly_missing_value_keys_from_helm_error(error, &chart.folder.canonical)
            .iter()
            .map(|key| format!("{key}=VALUE"))
            .collect();
        let entry = SettingsChartEntry::new(
            &chart.folder.display_name(),
            invocation.list_values_files().map(ReadablePath::display_name),
        );
        (!set.is_empty()).then_some(SettingsChartEntry { set, ..entry })
    }

    /// Returns a note that an "app of apps" chart rendered no release; `None` for any other kind of job.
    pub(crate) fn format_no_releases_note_if_app_of_apps_chart(&self) -> Option<Diagnostic> {
        if self.title != STANDALONE_CHART_TITLE || self.environment.as_ref()?.kind != ChartKind::AppOfApps {
            return None;
        }
        let note = Diagnostic::of_file(&self.location.file, "the chart makes no release with these values".to_owned());
        Some(note.with_help(self.environment.as_ref()?.format_advice_to_name_values_files_in_settings()))
    }

    /// Returns true if this job comes from a chart's default values, and `environment_job` is the same release in a
    /// guessed environment.
    pub(crate) fn is_same_release_but_with_default_values(&self, environment_job: &Self) -> bool {
        let (Some(own), Some(others)) = (&self.environment, &environment_job.environment) else { return false };
        if !own.files.is_empty() || others.files.is_empty() {
            return false;
        }
        let is_same = self.title == environment_job.title
            || find_local_chart_folder(self)
                .is_some_and(|folder| find_local_chart_folder(environment_job) == Some(folder));
        is_same && own.chart.canonical == others.chart.canonical
    }
}

/// Keeps only the first job of a release that is identical in several environments.
pub(crate) fn drop_duplicate_environment_jobs(jobs: &mut Vec<HelmJob>) {
    let mut indices = BTreeMap::new();
    for job in std::mem::take(jobs) {
        let index = match (&job.environment, &job.release.invocation) {
            (Some(_), Ok(invocation)) => {
                *indices.entry((job.title.clone(), invocation.cache_key())).or_insert(jobs.len())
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

pub(crate) fn flag_default_values_jobs_replaced_by_environments(jobs: &mut [HelmJob]) {
    let is_replaced = |job: &HelmJob| {
        jobs.iter().any(|other| {
            job.is_same_release_but_with_default_values(other) && !other.is_guessed_environment_of_user_chart()
        })
    };
    let flags: Vec<bool> = jobs.iter().map(is_replaced).collect();
    for (job, is_replaced) in jobs.iter_mut().zip(flags) {
        job.is_replaced = is_replaced;
    }
}

pub(crate) fn list_charts_that_job_must_download(job: &HelmJob) -> Vec<RemoteChart> {
    job.release.chart.as_ref().map(ChartSource::list_charts_to_download).unwrap_or_default()
}

/// Appends to a Helm error the Plimsoll option that would resolve it, such as `--kube-version` or `--set`. Other errors
/// are returned unchanged.
pub(crate) fn append_advice_to_helm_error(render_error: RenderError, job: &HelmJob) -> RenderError {
    let RenderError::Failed(error) = &render_error else { return render_error };
    let advice = if error.contains("requires kubeVersion") {
        "name your cluster's version with --kube-version"
    } else if job
        .environment
        .as_ref()
        .is_some_and(|guess| guess.kind == ChartKind::AppOfApps || !guess.files.is_empty())
        || (!error.contains(HELM_EXECUTION_ERROR_PREFIX) && !error.contains("nil pointer evaluating"))
    {
        return render_error;
    } else if job.title == STANDALONE_CHART_TITLE {
        "give it values with --set KEY=VALUE, --values FILE or [[chart]] in plimsoll.toml, and APIs with --api-versions"
    } else {
        "give it values in the release, or check the chart's folder with --set KEY=VALUE; give it APIs with --api-versions"
    };
    RenderError::Failed(format!("{}; {advice}", error.trim_end_matches('.')))
}

pub(crate) fn may_job_render_applications_or_helm_releases(job: &HelmJob) -> bool {
    job.release
        .chart
        .as_ref()
        .and_then(ChartSource::as_local)
        .is_some_and(LocalChart::may_render_applications_or_helm_releases)
}

pub(crate) fn find_local_chart_folder(job: &HelmJob) -> Option<&PathBuf> {
    Some(&job.release.chart.as_ref()?.as_local()?.folder.canonical)
}

pub(crate) fn has_remote_chart_or_cannot_be_rendered(job: &HelmJob) -> bool {
    job.release.invocation.as_ref().ok().and_then(HelmInvocation::local_chart).is_none()
}

/// Returns a Helm job for each chart that a Flux, Argo CD or k3s object installs. The list is empty for any other
/// object.
pub(crate) fn read_helm_jobs_for_charts_that_object_installs(
    document: &ManifestDocument,
    set: &ManifestSet,
    sets: &[&ManifestSet],
    boundary: &PathBoundary,
    unbuilt_kustomizations: &[ReadablePath],
) -> Vec<HelmJob> {
    let object = layer_from_document(document, set.origin());
    let location = locate_object_in_original_file(document, set);
    let installer = ChartInstaller { name: &document.name, object, location, sets, boundary, unbuilt_kustomizations };
    let releases = match (document.name.group(), document.name.kind.as_str()) {
        ("helm.toolkit.fluxcd.io" | "helm.fluxcd.io", "HelmRelease") => vec![flux::read_helm_release(&installer)],
        ("helm.cattle.io", "HelmChart") => vec![flux::read_k3s_helm_chart(&installer)],
        ("argoproj.io", "Application") => argo::read_helm_releases_of_application(&installer, &installer.object),
        ("argoproj.io", "ApplicationSet") => application_set::read_helm_releases_of_application_set(&installer),
        _ => Vec::new(),
    };
    let mut jobs = Vec::with_capacity(releases.len());
    let is_templated = set.origin().is_some_and(|origin| origin.chart.is_some());
    for mut release in releases {
        release.installer = Some(installer.object.clone());
        release.has_hidden_variables = set.facts.has_hidden_variables;
        for variable in
            set.facts.undefined_variables.iter().filter(|variable| variable.is_referenced_in_object(&document.name))
        {
            release.undefined_variables.push(UndefinedVariable { name: variable.name.clone(), object: None });
        }
        // One template may render the releases of many charts. A finding without a precise location is reported at its
        // release's `Chart.yaml`, or all such findings would point at that one template.
        if is_templated && let Ok(invocation) = &mut release.invocation {
            invocation.fallback_location =
                invocation.local_chart().map(|chart| chart.chart_yaml_file().first_line_location());
        }
        let environment = set.origin().and_then(|origin| origin.environment.clone());
        let application = release.application.as_ref().map(|name| format!(" ({name})")).unwrap_or_default();
        let title = format!("{}{application}", document.name);
        jobs.push(HelmJob::new(title, installer.location.clone(), release, environment));
    }
    jobs
}
