//! Renders Helm jobs, and collects the resulting manifests, the releases, and the errors of the jobs that fail.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde_json::{Value, json};

use super::chart::Chart;
use super::environment::Environment;
use super::helm_invocation::HelmInvocation;
use super::job::{INSTALLERS, Job, advise, folder_of_job, is_external, list_remote_charts, may_install};
use super::left_out::LeftOut;
use super::missing_values::MissingValues;
use super::random_keys::{list_random_keys, may_have_random_password};
use super::rendered_again::HelmRelease;
use super::unrelated::{Unrelated, UnrelatedCharts, may_have_unmarked_client};
use crate::manifests::assumption::Assumption;
use crate::manifests::parallel::map_in_batches;
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::gitops::unapplied::name_release;
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::options::RenderOptions;
use crate::manifests::render::reach::trail::Trail;
use crate::manifests::render::sources::bundled::{is_public_name, turns_off};
use crate::manifests::render::sources::signs::{Sign, is_turned_off};
use crate::manifests::render::tools::command::Tools;
use crate::manifests::render::unrendered::Unrendered;
use crate::manifests::set::ManifestSet;
use crate::manifests::workload::ManifestWorkload;
use crate::rules::ruleset::should_render_charts_with_missing_values;
use crate::yaml::Diagnostic;

pub(crate) struct Renderer<'a> {
    options: &'a RenderOptions,
    pub(crate) tools: Tools,
    pub(crate) renderings: Vec<(ManifestSet, Trail)>,
    pub(crate) unrendered: Vec<Unrendered>,
    /// The notes on releases that were rendered without some fields of their Flux or Argo CD object.
    pub(crate) unapplied: Vec<(Diagnostic, Trail)>,
    pub(crate) releases: Vec<HelmRelease>,
    /// The folders of the charts with a release that can't be rendered.
    pub(crate) failed: BTreeSet<PathBuf>,
    /// The jobs that run no Redis server but may run a Redis client. They are deferred until all servers are known.
    spared: Vec<(Job, Unrelated)>,
    /// The cached output of Helm, by the cache key of each invocation.
    texts: BTreeMap<String, Result<String, Obstacle>>,
}

impl<'a> Renderer<'a> {
    pub(crate) fn new(options: &'a RenderOptions, tools: Tools) -> Self {
        Self {
            options,
            tools,
            renderings: Vec::new(),
            unrendered: Vec::new(),
            unapplied: Vec::new(),
            releases: Vec::new(),
            failed: BTreeSet::new(),
            spared: Vec::new(),
            texts: BTreeMap::new(),
        }
    }

    pub(crate) fn render(&mut self, mut jobs: Vec<Job>) {
        let mut scan_caches = BTreeMap::new();
        for job in &mut jobs {
            let invoked = job.release.invocation.iter_mut().map(|invocation| &mut invocation.chart);
            for chart in invoked.chain(&mut job.release.chart) {
                chart.share_facts(&mut scan_caches);
            }
            // Default values get no workarounds: if they fail and the chart has environments, they are assumed not to
            // be deployed.
            let is_deployed = job.environment.as_ref().is_none_or(|guess| !guess.files.is_empty()) && !job.is_replaced;
            if job.release.weigh().is_likely()
                && is_deployed
                && should_render_charts_with_missing_values(self.options.ruleset)
                && !may_install(job)
                && let Ok(invocation) = &mut job.release.invocation
            {
                invocation.may_lack_values = invocation.local_chart().is_some();
            }
        }
        self.tools.prefetch(jobs.iter().filter(|job| job.release.invocation.is_ok()).flat_map(list_remote_charts));
        self.add_signs_of_remote_charts(&mut jobs);
        drop_faint_guesses(&mut jobs);
        let jobs = self.spare_unrelated(jobs);
        self.render_weighed(jobs);
    }

    /// Renders the deferred jobs if they may contain a client of a known Redis server. Otherwise completes them without
    /// running Helm.
    pub(crate) fn finish_spared(&mut self, plain_manifests: &ManifestSet) {
        let sets = self.renderings.iter().map(|(set, _)| set);
        let may_be_clients = !self.spared.is_empty() && sets.chain([plain_manifests]).any(may_have_unmarked_client);
        let mut jobs = Vec::new();
        for (mut job, redis_free_chart) in std::mem::take(&mut self.spared) {
            if !may_be_clients {
                self.settle(&mut job, redis_free_chart);
            }
            jobs.push(job);
        }
        self.render_weighed(jobs);
    }

    fn render_weighed(&mut self, mut jobs: Vec<Job>) {
        for job in jobs.extract_if(.., |job| job.release.sign == Sign::Absent) {
            self.releases.extend(HelmRelease::new(&job.title, &job.location, &job.release, None));
        }
        self.run_helm(&jobs);
        let rendered = map_in_batches(&jobs, 1, |job| self.read_rendering(job));
        for (job, result) in jobs.iter().zip(rendered) {
            let is_replaced =
                job.is_replaced || jobs.iter().any(|other| job.is_replaced_by(other) && self.text_of(other).is_ok());
            self.add_result(job, result, is_replaced);
        }
        self.render_defaults_of_failed(&jobs);
    }

    /// Avoids running Helm for the jobs whose only evidence of Redis is that their charts have dependencies. Returns
    /// the jobs that are not deferred.
    fn spare_unrelated(&mut self, jobs: Vec<Job>) -> Vec<Job> {
        let (mut charts, mut kept) = (UnrelatedCharts::default(), Vec::new());
        for mut job in jobs {
            let redis_free_chart = match &job.release.invocation {
                Ok(invocation) if job.release.sign == Sign::Faint && !self.options.is_off => {
                    charts.find(invocation, &self.tools)
                }
                _ => None,
            };
            match redis_free_chart {
                Some(redis_free_chart) if redis_free_chart.is_always_incomplete => {
                    self.settle(&mut job, redis_free_chart);
                    kept.push(job);
                }
                // A job is not deferred if only changed files are checked, because the servers in unchanged files then
                // stay unknown.
                Some(redis_free_chart) if self.options.changed.is_none() => self.spared.push((job, redis_free_chart)),
                _ => kept.push(job),
            }
        }
        kept
    }

    /// Records the result that Helm would give for a chart without Redis: an error for its missing dependency, or else
    /// no evidence of Redis.
    fn settle(&mut self, job: &mut Job, redis_free_chart: Unrelated) {
        if let (Ok(invocation), Some(missing)) = (&job.release.invocation, redis_free_chart.missing) {
            self.texts.insert(invocation.identify(), Err(missing));
        } else {
            job.release.sign = Sign::Absent;
        }
    }

    /// Stores the rendering or the error of a job. `is_replaced` is true if the job comes from a chart's default
    /// values, and an environment has the same release.
    fn add_result(&mut self, job: &Job, result: Result<ManifestSet, Obstacle>, is_replaced: bool) {
        // Default values that fail to render are assumed not to be deployed, so the failure is not reported.
        if is_replaced && matches!(result, Err(Obstacle::Failed(_) | Obstacle::Unsupported(_))) {
            return;
        }
        self.releases.extend(HelmRelease::new(&job.title, &job.location, &job.release, result.as_ref().ok()));
        let mut set = match result {
            Ok(set) => set,
            Err(error) => return self.add_unrendered(job, job.release.sign, error),
        };
        if set.objects == 0 && !is_replaced {
            set.notes.extend(job.note_empty());
        }
        self.unapplied.extend(name_release(job, &set).map(|note| (note, job.trail.clone())));
        set.mark_reached(|_| job.trail.is_changed);
        if let Some(assumption) = find_empty_stand_in(&set) {
            let subject = format!("assuming {assumption} gives no Redis, so that chart");
            self.add_unrendered(job, Sign::Implied, Obstacle::Download(subject));
        }
        self.renderings.push((set, job.trail.clone()));
        // The rendered objects are judged, but an omitted dependency may be a Redis too and must be reported.
        let omitted = self.text_of(job).map(|text| LeftOut::list(text)).unwrap_or_default();
        if let Some(first) = omitted.first().filter(|first| first.sign == Sign::Server) {
            self.add_unrendered(job, first.sign, Obstacle::Download(format!("chart {}", first.title)));
        }
    }

    fn add_unrendered(&mut self, job: &Job, evidence: Sign, error: Obstacle) {
        if job.release.installer.is_some() {
            self.failed.extend(folder_of_job(job).cloned());
        }
        let entry = job.draft_entry(&error).map(|entry| format!("give it the missing value: {}", entry.advise()));
        let error = if entry.is_some() { error } else { advise(error, job) };
        let has_chart = match &job.release.invocation {
            _ if self.options.is_off => false,
            Ok(invocation) => invocation.chart.folder(&self.tools).is_ok(),
            Err(_) => folder_of_job(job).is_some(),
        };
        self.unrendered.push(Unrendered {
            has_chart,
            since: job.release.since,
            advice: entry.or_else(|| job.environment.as_ref().map(Environment::advise)),
            is_external: self.options.is_off || is_external(job),
            is_client: evidence == Sign::Mention && job.release.is_client(),
            ..Unrendered::new(&job.title, job.location.clone(), evidence, error, job.trail.clone())
        });
    }

    /// Reports a job that is not rendered, if its chart depends on a Redis chart that is not available locally.
    pub(crate) fn name_missing_dependency(&mut self, job: &Job) {
        let (Ok(invocation), false) = (&job.release.invocation, self.tools.allows_download) else { return };
        for remote in list_remote_charts(job).iter().filter(|remote| is_public_name(&remote.name)) {
            let Err(error) = self.tools.pull(remote) else { continue };
            let values = invocation.origin(job.location.clone()).merge_values().unwrap_or_default();
            if !is_turned_off(&values[&remote.name]) && !turns_off(&values[&remote.name]) {
                return self.add_unrendered(job, Sign::Implied, error);
            }
        }
    }

    /// Renders a user's chart with its default values if Helm failed in every guessed environment of that chart.
    fn render_defaults_of_failed(&mut self, jobs: &[Job]) {
        for chart_jobs in jobs.chunk_by(|first, second| folder_of_job(first) == folder_of_job(second)) {
            if chart_jobs.iter().all(|job| job.is_guess() && matches!(self.text_of(job), Err(Obstacle::Failed(_))))
                && let Some(mut defaults) = chart_jobs.first().and_then(Job::with_defaults)
            {
                defaults.release.weigh();
                self.run_helm(std::slice::from_ref(&defaults));
                self.add_result(&defaults, self.read_rendering(&defaults), true);
            }
        }
    }

    /// Raises the Redis evidence of a job if its remote chart or a dependency is available and bundles a Redis, or if
    /// its chart renders GitOps releases.
    fn add_signs_of_remote_charts(&self, jobs: &mut [Job]) {
        let is_undecided = |job: &&mut Job| job.release.sign < Sign::Mention && !self.options.is_off;
        let mut undecided_jobs: Vec<&mut Job> = jobs.iter_mut().filter(is_undecided).collect();
        let charts: BTreeSet<RemoteChart> = undecided_jobs.iter().flat_map(|job| list_remote_charts(job)).collect();
        let charts: Vec<RemoteChart> = charts.into_iter().collect();
        let evidence_by_chart = map_in_batches(&charts, 1, |chart| match self.tools.pull(chart) {
            Ok(pulled) if Chart::read(pulled.folder.clone()).sign() == Sign::Server => Sign::Mention,
            // The job is rendered anyway, since only a rendering proves that the chart has no Redis, or reports the
            // failed download.
            Ok(_) | Err(Obstacle::Failed(_)) if self.options.allows_download => Sign::Faint,
            _ => Sign::Absent,
        });
        let evidence_by_chart: BTreeMap<&RemoteChart, Sign> = charts.iter().zip(evidence_by_chart).collect();
        for job in &mut undecided_jobs {
            let chart_evidence =
                list_remote_charts(job).iter().filter_map(|chart| evidence_by_chart.get(chart).copied()).max();
            job.release.sign = job.release.sign.max(chart_evidence.unwrap_or_default());
            if job.release.sign == Sign::Absent && may_install(job) {
                job.release.sign = Sign::Faint;
            }
        }
    }

    /// Runs Helm in parallel for the invocations that are not cached yet, and caches the outputs.
    pub(crate) fn run_helm(&mut self, jobs: &[Job]) {
        if self.options.is_off {
            return;
        }
        let invocations = jobs.iter().filter_map(|job| job.release.invocation.as_ref().ok());
        let mut invocations: BTreeMap<String, &HelmInvocation> =
            invocations.map(|invocation| (invocation.identify(), invocation)).collect();
        invocations.retain(|key, _| !self.texts.contains_key(key));
        let invocations: Vec<(String, &HelmInvocation)> = invocations.into_iter().collect();
        let texts = map_in_batches(&invocations, 1, |(key, invocation)| (key.clone(), self.run_once(invocation, 1)));
        self.texts.extend(texts);
    }

    fn run_once(&self, invocation: &HelmInvocation, run_number: u8) -> Result<String, Obstacle> {
        match &self.options.changed {
            Some(changed) => changed.run_helm(invocation, &self.tools, run_number),
            None => invocation.render(&self.tools),
        }
    }

    fn text_of(&self, job: &Job) -> Result<&String, Obstacle> {
        let invocation = job.release.invocation.as_ref().map_err(Obstacle::clone)?;
        let text = self.texts.get(&invocation.identify());
        text.ok_or_else(|| Obstacle::Unsupported("rendering is turned off".to_owned()))?
            .as_ref()
            .map_err(Obstacle::clone)
    }

    pub(crate) fn read_rendering(&self, job: &Job) -> Result<ManifestSet, Obstacle> {
        let (text, invocation) = (self.text_of(job)?, job.release.invocation.as_ref().map_err(Obstacle::clone)?);
        let mut origin = invocation.origin(job.location.clone());
        origin.ignored = job.release.list_ignored();
        origin.purpose = job.release.purpose();
        origin.other_names = job.list_other_names();
        origin.environment.clone_from(&job.environment);
        let mut set = invocation.read(text, origin);
        set.since = job.release.since;
        let mut caveats = invocation.list_caveats(&self.tools, text);
        let omitted = LeftOut::list(text);
        if let Some(first) = omitted.first() {
            let has_releases = INSTALLERS.iter().any(|kind| set.documents_of_kind(kind).next().is_some());
            if !has_releases && set.workloads().is_empty() {
                return Err(Obstacle::Download(format!("chart {}", first.title)));
            }
            let titles: Vec<&str> = omitted.iter().map(|dependency| dependency.title.as_str()).collect();
            caveats
                .notes
                .push(format!("it is judged without {}; pass --charts or --allow-download", titles.join(", ")));
        }
        if let Some(assumption) = invocation.chart.list_assumptions(&self.tools).first()
            && job.release.sign == Sign::Server
            && set.workloads().is_empty()
        {
            return Err(Obstacle::Download(format!("assuming {assumption} gives no Redis, so that chart")));
        }
        if let Some(missing) = MissingValues::read(text).filter(|missing| !missing.files.is_empty()) {
            // A general-purpose template builds its workloads from the values alone, so an omitted template may have
            // been the Redis.
            if set.workloads().is_empty() && Sign::of_values(&merge_values(&set)).is_likely() {
                return Err(Obstacle::Failed(missing.error));
            }
            set.is_partial = true;
        }
        caveats.add_to(&mut set, &job.title, &job.location);
        set.facts.undefined_variables.clone_from(&job.release.undefined_variables);
        let is_guessed = job.release.installer.is_none() && invocation.release == invocation.chart.name();
        set.facts.guessed_name = is_guessed.then(|| invocation.release.clone());
        set.facts.has_hidden_variables = job.release.has_hidden_variables;
        if let Some(installer) = &job.release.installer
            && may_have_random_password(&installer.value, &set)
            && let Ok(second) = self.run_once(invocation, 2)
        {
            set.facts.random_keys = list_random_keys(&installer.value, text, &second);
        }
        Ok(set)
    }
}

/// Finds a chart that was substituted for a dependency and rendered no Redis server, although the dependency's values
/// enable a server.
fn find_empty_stand_in(set: &ManifestSet) -> Option<&Assumption> {
    set.assumptions.iter().filter(|assumption| !assumption.dependency.is_empty()).find(|assumption| {
        let values = merge_values(set);
        assumption.dependency.iter().any(|name| Sign::of_values(&json!({"dependency": values[name]})).is_likely())
            && !set.workloads().iter().any(ManifestWorkload::has_stand_in)
    })
}

fn merge_values(set: &ManifestSet) -> Value {
    set.origin().and_then(|origin| origin.merge_values()).unwrap_or_default()
}

/// Keeps only the first guessed environment of each chart that has only faint evidence of Redis.
fn drop_faint_guesses(jobs: &mut Vec<Job>) {
    let mut charts = BTreeSet::new();
    jobs.retain(|job| job.release.sign != Sign::Faint || !job.is_guess() || charts.insert(folder_of_job(job).cloned()));
}
