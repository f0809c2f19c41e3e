//! Chooses the values for the charts that no release installs: those that the user names, or else the chart's environments.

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
    /// Lists the jobs of a chart that makes no releases.
    pub(crate) fn list_with_environments(&self, chart: &Chart, pairs: &Pairs) -> Vec<Job> {
        let typed = &self.options.typed;
        let has_values = !typed.files.is_empty()
            || !typed.set.is_empty()
            || self.installed.contains(&chart.folder.real)
            || self.options.charts.iter().any(|(folder, _)| *folder == chart.folder.real);
        let outside = pairs.get(&chart.folder.real).map_or(&[] as &[Named], Vec::as_slice);
        if !has_values && !chart.is_library && (!outside.is_empty() || !self.is_stored(chart)) {
            let environments = Environment::list_plain(chart, outside, !self.options.follows_deployments());
            if !environments.is_empty() {
                let (release, namespace) = (typed.release.clone(), typed.namespace.clone());
                let values = ChartValues { release, namespace, ..ChartValues::default() };
                return self.make_job(chart, values).in_environments(environments);
            }
        }
        self.list(std::slice::from_ref(chart))
    }

    /// Lists the jobs with the values that the user names, or else with the defaults.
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

    /// Lists the sets of values that a chart is rendered with. `--values` replaces the settings; `--set` adds to them.
    fn list_values(&self, chart: &Chart) -> Vec<ChartValues> {
        let typed = &self.options.typed;
        let written = self.options.charts.iter().filter(|(folder, _)| *folder == chart.folder.real);
        let mut all: Vec<ChartValues> = written.map(|(_, values)| values.clone()).collect();
        if all.is_empty() && self.is_stored(chart) {
            return all;
        }
        let is_installed = self.installed.contains(&chart.folder.real);
        if !typed.files.is_empty() || (all.is_empty() && (!is_installed || !typed.set.is_empty())) {
            all = vec![ChartValues { files: typed.files.clone(), ..ChartValues::default() }];
        }
        for values in &mut all {
            values.set.extend(typed.set.iter().cloned());
            values.release = typed.release.clone().or(values.release.take());
            values.namespace = typed.namespace.clone().or(values.namespace.take());
        }
        all
    }
}
