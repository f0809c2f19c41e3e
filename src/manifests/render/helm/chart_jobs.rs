//! Chooses the values for the charts that no release installs: the values that the user passes, or else the values
//! files that look like the chart's environments.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::chart::{ChartSource, LocalChart};
use super::environment::GuessedEnvironment;
use super::helm_invocation::{HelmInvocation, ValuesArgument};
use super::job::HelmJob;
use super::loose_values::ValuesFilesByChart;
use crate::manifests::render::options::{RenderOptions, UserChartValues};
use crate::manifests::render::sources::paths::ReadablePath;

pub(crate) struct StandaloneChartPlanner<'a> {
    pub(crate) options: &'a RenderOptions,
    /// The folders of the local charts that a HelmRelease, Application or other release in the repository installs.
    pub(crate) installed_chart_folders: &'a BTreeSet<PathBuf>,
}

impl StandaloneChartPlanner<'_> {
    /// Lists the Helm jobs for a chart that renders no GitOps releases: one for each guessed environment, unless the
    /// user or a release supplies values.
    pub(crate) fn list_jobs_guessing_values_files_if_none_given(
        &self,
        chart: &LocalChart,
        values_files_by_chart: &ValuesFilesByChart,
    ) -> Vec<HelmJob> {
        let command_line = &self.options.command_line_values;
        let has_values = !command_line.files.is_empty()
            || !command_line.set.is_empty()
            || self.installed_chart_folders.contains(&chart.folder.canonical)
            || self.options.charts.iter().any(|(folder, _)| *folder == chart.folder.canonical);
        let external_files =
            values_files_by_chart.get(&chart.folder.canonical).map_or(&[] as &[ReadablePath], Vec::as_slice);
        if !has_values && !chart.is_library && (!external_files.is_empty() || !self.is_in_vendored_folder(chart)) {
            let environments = GuessedEnvironment::list_for_non_app_of_apps_chart(chart, external_files);
            if !environments.is_empty() {
                let (release, namespace) = (command_line.release.clone(), command_line.namespace.clone());
                let values = UserChartValues { release, namespace, ..UserChartValues::default() };
                return self.build_helm_job(chart, values).build_job_per_environment(environments);
            }
        }
        self.list_jobs_with_user_or_default_values(std::slice::from_ref(chart))
    }

    /// Lists the Helm jobs that render `charts` with the values that the user passes, or else with their default
    /// values.
    pub(crate) fn list_jobs_with_user_or_default_values(&self, charts: &[LocalChart]) -> Vec<HelmJob> {
        let mut jobs = Vec::new();
        for chart in charts.iter().filter(|chart| !chart.is_library) {
            for values in self.list_value_sets_from_cli_settings_or_defaults(chart) {
                jobs.push(self.build_helm_job(chart, values));
            }
        }
        jobs
    }

    fn build_helm_job(&self, chart: &LocalChart, values: UserChartValues) -> HelmJob {
        let release = values.release.as_ref().unwrap_or(&chart.name);
        let namespace = values.namespace.as_deref().or(self.options.namespace.as_deref());
        let mut invocation =
            HelmInvocation::new(ChartSource::Local(chart.clone()), release, namespace.unwrap_or_default());
        let files = values.files.iter().filter_map(|file| ReadablePath::new(file, &self.options.boundary));
        invocation.values.extend(files.map(ValuesArgument::File));
        invocation.values.extend(values.set.iter().map(|assignment| ValuesArgument::from_set_flag(assignment)));
        invocation.capabilities = values.capabilities;
        HelmJob::for_standalone_chart(chart, invocation)
    }

    fn is_in_vendored_folder(&self, chart: &LocalChart) -> bool {
        self.options.vendored.iter().any(|folder| chart.folder.canonical.starts_with(folder))
    }

    /// Lists the sets of values to render a chart with. `--values` replaces the values from plimsoll.toml, and `--set`
    /// adds to them.
    fn list_value_sets_from_cli_settings_or_defaults(&self, chart: &LocalChart) -> Vec<UserChartValues> {
        let command_line = &self.options.command_line_values;
        let configured = self.options.charts.iter().filter(|(folder, _)| *folder == chart.folder.canonical);
        let mut value_sets: Vec<UserChartValues> = configured.map(|(_, values)| values.clone()).collect();
        if value_sets.is_empty() && self.is_in_vendored_folder(chart) {
            return value_sets;
        }
        let is_installed = self.installed_chart_folders.contains(&chart.folder.canonical);
        if !command_line.files.is_empty() || (value_sets.is_empty() && (!is_installed || !command_line.set.is_empty()))
        {
            value_sets = vec![UserChartValues { files: command_line.files.clone(), ..UserChartValues::default() }];
        }
        for values in &mut value_sets {
            values.set.extend(command_line.set.iter().cloned());
            values.release = command_line.release.clone().or(values.release.take());
            values.namespace = command_line.namespace.clone().or(values.namespace.take());
        }
        value_sets
    }
}
