//! Chooses the values for the charts that no release installs: the values that the user passes, or else the values
//! files that look like the chart's environments.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::chart::{Chart, ChartSource};
use super::environment::Environment;
use super::helm_invocation::{HelmInvocation, Values};
use super::job::Job;
use super::loose_values::Pairs;
use crate::manifests::render::options::{ChartValues, RenderOptions};
use crate::manifests::render::sources::paths::Named;

pub(crate) struct ChartJobs<'a> {
    pub(crate) options: &'a RenderOptions,
    /// The folders of the charts that releases install.
    pub(crate) installed: &'a BTreeSet<PathBuf>,
}

impl ChartJobs<'_> {
    /// Lists the Helm jobs for a chart that renders no GitOps releases: one for each guessed environment, unless the
    /// user or a release supplies values.
    pub(crate) fn list_with_environments(&self, chart: &Chart, values_files_by_chart: &Pairs) -> Vec<Job> {
        let command_line = &self.options.typed;
        let has_values = !command_line.files.is_empty()
            || !command_line.set.is_empty()
            || self.installed.contains(&chart.folder.real)
            || self.options.charts.iter().any(|(folder, _)| *folder == chart.folder.real);
        let external_files = values_files_by_chart.get(&chart.folder.real).map_or(&[] as &[Named], Vec::as_slice);
        if !has_values && !chart.is_library && (!external_files.is_empty() || !self.is_stored(chart)) {
            let environments = Environment::list_plain(chart, external_files, !self.options.follows_deployments());
            if !environments.is_empty() {
                let (release, namespace) = (command_line.release.clone(), command_line.namespace.clone());
                let values = ChartValues { release, namespace, ..ChartValues::default() };
                return self.make_job(chart, values).in_environments(environments);
            }
        }
        self.list(std::slice::from_ref(chart))
    }

    /// Lists the Helm jobs that render `charts` with the values that the user passes, or else with their default
    /// values.
    pub(crate) fn list(&self, charts: &[Chart]) -> Vec<Job> {
        let mut jobs = Vec::new();
        for chart in charts.iter().filter(|chart| !chart.is_library) {
            for values in self.list_values(chart) {
                jobs.push(self.make_job(chart, values));
            }
        }
        jobs
    }

    fn make_job(&self, chart: &Chart, values: ChartValues) -> Job {
        let release = values.release.as_ref().unwrap_or(&chart.name);
        let namespace = values.namespace.as_deref().or(self.options.namespace.as_deref());
        let mut invocation =
            HelmInvocation::new(ChartSource::Local(chart.clone()), release, namespace.unwrap_or_default());
        let files = values.files.iter().filter_map(|file| Named::new(file, &self.options.boundary));
        invocation.values.extend(files.map(Values::File));
        invocation.values.extend(values.set.iter().map(|assignment| Values::of_flag(assignment)));
        invocation.capabilities = values.capabilities;
        Job::of_chart(chart, invocation)
    }

    fn is_stored(&self, chart: &Chart) -> bool {
        self.options.vendored.iter().any(|folder| chart.folder.real.starts_with(folder))
    }

    /// Lists the sets of values to render a chart with. `--values` replaces the values from plimsoll.toml, and `--set`
    /// adds to them.
    fn list_values(&self, chart: &Chart) -> Vec<ChartValues> {
        let command_line = &self.options.typed;
        let configured = self.options.charts.iter().filter(|(folder, _)| *folder == chart.folder.real);
        let mut value_sets: Vec<ChartValues> = configured.map(|(_, values)| values.clone()).collect();
        if value_sets.is_empty() && self.is_stored(chart) {
            return value_sets;
        }
        let is_installed = self.installed.contains(&chart.folder.real);
        if !command_line.files.is_empty() || (value_sets.is_empty() && (!is_installed || !command_line.set.is_empty()))
        {
            value_sets = vec![ChartValues { files: command_line.files.clone(), ..ChartValues::default() }];
        }
        for values in &mut value_sets {
            values.set.extend(command_line.set.iter().cloned());
            values.release = command_line.release.clone().or(values.release.take());
            values.namespace = command_line.namespace.clone().or(values.namespace.take());
        }
        value_sets
    }
}
