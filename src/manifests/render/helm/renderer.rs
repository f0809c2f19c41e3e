//! Renders Helm jobs, and collects the resulting manifests, the releases, and the errors of the jobs that fail.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde_json::{Value, json};

use super::chart::LocalChart;
use super::environment::GuessedEnvironment;
use super::helm_invocation::HelmInvocation;
use super::job::{
    CHART_INSTALLER_KINDS, HelmJob, append_advice_to_helm_error, find_local_chart_folder,
    has_remote_chart_or_cannot_be_rendered, list_charts_that_job_must_download,
    may_job_render_applications_or_helm_releases,
};
use super::left_out::OmittedDependency;
use super::missing_values::MissingValueWorkarounds;
use super::random_keys::{is_argo_deployed_redis_using_rendered_secret, list_secret_keys_regenerated_on_sync};
use super::rendered_again::HelmRelease;
use super::unrelated::{RedisFreeChart, RedisFreeChartCache, has_redis_service_not_named_after_redis};
use crate::manifests::assumption::RenderAssumption;
use crate::manifests::parallel::map_in_parallel_batches;
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::gitops::unapplied::report_unapplied_fields_of_redis_release;
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::options::RenderOptions;
use crate::manifests::render::reach::trail::ChangeStatus;
use crate::manifests::render::sources::bundled::{is_public_chart_with_redis, values_disable_or_replace_bundled_redis};
use crate::manifests::render::sources::signs::{RedisLikelihood, is_redis_section_disabled};
use crate::manifests::render::tools::command::RenderTools;
use crate::manifests::render::unrendered::UnrenderedInput;
use crate::manifests::set::ManifestSet;
use crate::manifests::workload::ManifestWorkload;
use crate::yaml::Diagnostic;

pub(crate) struct HelmRenderer<'a> {
    options: &'a RenderOptions,
    pub(crate) tools: RenderTools,
    pub(crate) renderings: Vec<(ManifestSet, ChangeStatus)>,
    pub(crate) unrendered: Vec<UnrenderedInput>,
    /// The notes on releases that were rendered without some fields of their Flux or Argo CD object.
    pub(crate) unapplied_field_notes: Vec<(Diagnostic, ChangeStatus)>,
    pub(crate) releases: Vec<HelmRelease>,
    /// The folders of the local charts for which a GitOps release failed to render.
    pub(crate) failed_chart_folders: BTreeSet<PathBuf>,
    /// The jobs that run no Redis server but may run a Redis client. They are deferred until all servers are known.
    deferred_jobs: Vec<(HelmJob, RedisFreeChart)>,
    /// The cached output of Helm, by the cache key of each invocation.
    helm_outputs: BTreeMap<String, Result<String, RenderError>>,
}

impl<'a> HelmRenderer<'a> {
    pub(crate) fn new(options: &'a RenderOptions, tools: RenderTools) -> Self {
        Self {
            options,
            tools,
            renderings: Vec::new(),
            unrendered: Vec::new(),
            unapplied_field_notes: Vec::new(),
            releases: Vec::new(),
            failed_chart_folders: BTreeSet::new(),
            deferred_jobs: Vec::new(),
            helm_outputs: BTreeMap::new(),
        }
    }

    pub(crate) fn render_or_defer_jobs_that_may_have_redis(&mut self, mut jobs: Vec<HelmJob>) {
        let mut scan_caches = BTreeMap::new();
        for job in &mut jobs {
            let invoked = job.release.invocation.iter_mut().map(|invocation| &mut invocation.chart);
            for chart in invoked.chain(&mut job.release.chart) {
                chart.share_scan_cache_with_charts_of_same_folder(&mut scan_caches);
            }
            // A job with only default values gets no workarounds for missing values: if it fails and the chart has
            // per-environment values files, the defaults are probably not deployed.
            let is_deployed = job.environment.as_ref().is_none_or(|guess| !guess.files.is_empty()) && !job.is_replaced;
            if job.release.compute_and_cache_redis_likelihood().is_server_likely()
                && is_deployed
                && !may_job_render_applications_or_helm_releases(job)
                && let Ok(invocation) = &mut job.release.invocation
            {
                invocation.tolerates_missing_values = invocation.local_chart().is_some();
            }
        }
        self.tools.prefetch_charts(
            jobs.iter().filter(|job| job.release.invocation.is_ok()).flat_map(list_charts_that_job_must_download),
        );
        self.add_redis_evidence_from_remote_charts(&mut jobs);
        keep_first_environment_if_redis_is_unlikely(&mut jobs);
        let jobs = self.defer_redis_free_jobs_and_return_rest(jobs);
        self.render_jobs_with_redis_evidence(jobs);
    }

    /// Renders the deferred jobs if they may contain a client of a known Redis server. Otherwise completes them without
    /// running Helm.
    pub(crate) fn render_deferred_jobs_if_possible_clients(&mut self, plain_manifests: &ManifestSet) {
        let sets = self.renderings.iter().map(|(set, _)| set);
        let may_be_clients = !self.deferred_jobs.is_empty()
            && sets.chain([plain_manifests]).any(has_redis_service_not_named_after_redis);
        let mut jobs = Vec::new();
        for (mut job, redis_free_chart) in std::mem::take(&mut self.deferred_jobs) {
            if !may_be_clients {
                self.record_redis_free_result_without_helm(&mut job, redis_free_chart);
            }
            jobs.push(job);
        }
        self.render_jobs_with_redis_evidence(jobs);
    }

    fn render_jobs_with_redis_evidence(&mut self, mut jobs: Vec<HelmJob>) {
        for job in jobs.extract_if(.., |job| job.release.redis_evidence == RedisLikelihood::Absent) {
            self.releases.extend(HelmRelease::from_declared_release(&job.title, &job.location, &job.release, None));
        }
        self.run_helm_and_cache_outputs(&jobs);
        let rendered = map_in_parallel_batches(&jobs, 1, |job| self.parse_cached_rendering(job));
        for (job, result) in jobs.iter().zip(rendered) {
            let is_replaced = job.is_replaced
                || jobs.iter().any(|other| {
                    job.is_same_release_but_with_default_values(other) && self.find_cached_helm_output(other).is_ok()
                });
            self.record_job_result(job, result, is_replaced);
        }
        self.render_defaults_if_all_environments_failed(&jobs);
    }

    /// Defers the jobs whose chart and dependencies contain no Redis, to avoid running Helm for them. Returns the other
    /// jobs.
    fn defer_redis_free_jobs_and_return_rest(&mut self, jobs: Vec<HelmJob>) -> Vec<HelmJob> {
        let (mut charts, mut kept) = (RedisFreeChartCache::default(), Vec::new());
        for mut job in jobs {
            let redis_free_chart = match &job.release.invocation {
                Ok(invocation)
                    if job.release.redis_evidence == RedisLikelihood::Faint && !self.options.is_rendering_disabled =>
                {
                    charts.check_if_redis_free(invocation, &self.tools)
                }
                _ => None,
            };
            match redis_free_chart {
                Some(redis_free_chart) if redis_free_chart.is_always_incomplete => {
                    self.record_redis_free_result_without_helm(&mut job, redis_free_chart);
                    kept.push(job);
                }
                // A job is not deferred if only changed files are checked, because the servers in unchanged files then
                // stay unknown.
                Some(redis_free_chart) if self.options.changed.is_none() => {
                    self.deferred_jobs.push((job, redis_free_chart));
                }
                _ => kept.push(job),
            }
        }
        kept
    }

    /// Records the result that Helm would give for a chart without Redis: an error for its missing dependency, or else
    /// no evidence of Redis.
    fn record_redis_free_result_without_helm(&mut self, job: &mut HelmJob, redis_free_chart: RedisFreeChart) {
        if let (Ok(invocation), Some(missing)) = (&job.release.invocation, redis_free_chart.missing_dependency) {
            self.helm_outputs.insert(invocation.cache_key(), Err(missing));
        } else {
            job.release.redis_evidence = RedisLikelihood::Absent;
        }
    }

    /// Stores the rendering or the error of a job. `is_superseded_by_environment` is true if the job uses a chart's
    /// default values, and an environment's values file gives the same release.
    fn record_job_result(
        &mut self,
        job: &HelmJob,
        result: Result<ManifestSet, RenderError>,
        is_superseded_by_environment: bool,
    ) {
        // Default values that fail to render are probably not deployed, so the failure is not reported.
        if is_superseded_by_environment && matches!(result, Err(RenderError::Failed(_) | RenderError::Unsupported(_))) {
            return;
        }
        self.releases.extend(HelmRelease::from_declared_release(
            &job.title,
            &job.location,
            &job.release,
            result.as_ref().ok(),
        ));
        let mut set = match result {
            Ok(set) => set,
            Err(error) => return self.record_unrendered_job(job, job.release.redis_evidence, error),
        };
        if set.object_count == 0 && !is_superseded_by_environment {
            set.notes.extend(job.format_no_releases_note_if_app_of_apps_chart());
        }
        self.unapplied_field_notes
            .extend(report_unapplied_fields_of_redis_release(job, &set).map(|note| (note, job.trail.clone())));
        set.mark_affected_by_change(|_| job.trail.is_changed);
        if let Some(assumption) = find_substitute_chart_missing_expected_redis(&set) {
            let subject = format!("assuming {assumption} gives no Redis, so that chart");
            self.record_unrendered_job(job, RedisLikelihood::Implied, RenderError::NeedsDownload(subject));
        }
        self.renderings.push((set, job.trail.clone()));
        // The rendered objects are judged, but an omitted dependency may be a Redis too and must be reported.
        let omitted = self
            .find_cached_helm_output(job)
            .map(|text| OmittedDependency::list_in_rendering(text))
            .unwrap_or_default();
        if let Some(first) = omitted.first().filter(|first| first.redis_evidence == RedisLikelihood::Server) {
            self.record_unrendered_job(
                job,
                first.redis_evidence,
                RenderError::NeedsDownload(format!("chart {}", first.title)),
            );
        }
    }

    fn record_unrendered_job(&mut self, job: &HelmJob, evidence: RedisLikelihood, error: RenderError) {
        if job.release.installer.is_some() {
            self.failed_chart_folders.extend(find_local_chart_folder(job).cloned());
        }
        let entry = job
            .suggest_chart_entry_that_sets_missing_values(&error)
            .map(|entry| format!("give it the missing value: {}", entry.format_advice_to_add_entry()));
        let error = if entry.is_some() { error } else { append_advice_to_helm_error(error, job) };
        let has_chart = match &job.release.invocation {
            _ if self.options.is_rendering_disabled => false,
            Ok(invocation) => invocation.chart.find_or_download_chart_folder(&self.tools).is_ok(),
            Err(_) => find_local_chart_folder(job).is_some(),
        };
        self.unrendered.push(UnrenderedInput {
            has_chart,
            is_guessed: job.has_guessed_values() || job.has_substitute_chart(),
            advice: entry.or_else(|| {
                job.environment.as_ref().map(GuessedEnvironment::format_advice_to_name_values_files_in_settings)
            }),
            is_external: self.options.is_rendering_disabled || has_remote_chart_or_cannot_be_rendered(job),
            is_client: evidence == RedisLikelihood::Mention
                && job.release.local_chart_mentions_redis_but_enables_no_server(),
            ..UnrenderedInput::new(&job.title, job.location.clone(), evidence, error, job.trail.clone())
        });
    }

    /// Records a job as unrendered if its chart needs a remote chart with an enabled Redis that is not available
    /// offline.
    pub(crate) fn report_missing_redis_dependency(&mut self, job: &HelmJob) {
        let (Ok(invocation), false) = (&job.release.invocation, self.tools.allows_download) else { return };
        for remote in
            list_charts_that_job_must_download(job).iter().filter(|remote| is_public_chart_with_redis(&remote.name))
        {
            let Err(error) = self.tools.find_or_download_chart(remote) else { continue };
            let values = invocation
                .build_origin_for_tracing_findings_to_files(job.location.clone())
                .merge_chart_values()
                .unwrap_or_default();
            if !is_redis_section_disabled(&values[&remote.name])
                && !values_disable_or_replace_bundled_redis(&values[&remote.name])
            {
                return self.record_unrendered_job(job, RedisLikelihood::Implied, error);
            }
        }
    }

    /// Renders a user's chart with its default values if Helm failed in every guessed environment of that chart.
    fn render_defaults_if_all_environments_failed(&mut self, jobs: &[HelmJob]) {
        for chart_jobs in
            jobs.chunk_by(|first, second| find_local_chart_folder(first) == find_local_chart_folder(second))
        {
            if chart_jobs.iter().all(|job| {
                job.is_guessed_environment_of_user_chart()
                    && matches!(self.find_cached_helm_output(job), Err(RenderError::Failed(_)))
            }) && let Some(mut defaults) = chart_jobs.first().and_then(HelmJob::with_only_default_values)
            {
                defaults.release.compute_and_cache_redis_likelihood();
                self.run_helm_and_cache_outputs(std::slice::from_ref(&defaults));
                self.record_job_result(&defaults, self.parse_cached_rendering(&defaults), true);
            }
        }
    }

    /// Raises the Redis evidence of a job if its remote chart or a dependency is available and bundles a Redis, or if
    /// its chart renders GitOps releases.
    fn add_redis_evidence_from_remote_charts(&self, jobs: &mut [HelmJob]) {
        let is_undecided = |job: &&mut HelmJob| {
            job.release.redis_evidence < RedisLikelihood::Mention && !self.options.is_rendering_disabled
        };
        let mut undecided_jobs: Vec<&mut HelmJob> = jobs.iter_mut().filter(is_undecided).collect();
        let charts: BTreeSet<RemoteChart> =
            undecided_jobs.iter().flat_map(|job| list_charts_that_job_must_download(job)).collect();
        let charts: Vec<RemoteChart> = charts.into_iter().collect();
        let evidence_by_chart =
            map_in_parallel_batches(&charts, 1, |chart| match self.tools.find_or_download_chart(chart) {
                Ok(pulled)
                    if LocalChart::from_folder(pulled.folder.clone()).cached_redis_likelihood()
                        == RedisLikelihood::Server =>
                {
                    RedisLikelihood::Mention
                }
                // The job is rendered anyway, since only a rendering proves that the chart has no Redis, or reports the
                // failed download.
                Ok(_) | Err(RenderError::Failed(_)) if self.options.allows_download => RedisLikelihood::Faint,
                _ => RedisLikelihood::Absent,
            });
        let evidence_by_chart: BTreeMap<&RemoteChart, RedisLikelihood> = charts.iter().zip(evidence_by_chart).collect();
        for job in &mut undecided_jobs {
            let chart_evidence = list_charts_that_job_must_download(job)
                .iter()
                .filter_map(|chart| evidence_by_chart.get(chart).copied())
                .max();
            job.release.redis_evidence = job.release.redis_evidence.max(chart_evidence.unwrap_or_default());
            if job.release.redis_evidence == RedisLikelihood::Absent
                && may_job_render_applications_or_helm_releases(job)
            {
                job.release.redis_evidence = RedisLikelihood::Faint;
            }
        }
    }

    /// Runs Helm in parallel for the invocations that are not cached yet, and caches the outputs.
    pub(crate) fn run_helm_and_cache_outputs(&mut self, jobs: &[HelmJob]) {
        if self.options.is_rendering_disabled {
            return;
        }
        let invocations = jobs.iter().filter_map(|job| job.release.invocation.as_ref().ok());
        let mut invocations: BTreeMap<String, &HelmInvocation> =
            invocations.map(|invocation| (invocation.cache_key(), invocation)).collect();
        invocations.retain(|key, _| !self.helm_outputs.contains_key(key));
        let invocations: Vec<(String, &HelmInvocation)> = invocations.into_iter().collect();
        let texts = map_in_parallel_batches(&invocations, 1, |(key, invocation)| {
            (key.clone(), self.run_helm_or_reuse_other_checkout_output(invocation, 1))
        });
        self.helm_outputs.extend(texts);
    }

    fn run_helm_or_reuse_other_checkout_output(
        &self,
        invocation: &HelmInvocation,
        run_number: u8,
    ) -> Result<String, RenderError> {
        match &self.options.changed {
            Some(changed) => changed.run_helm_cached(invocation, &self.tools, run_number),
            None => invocation.run_helm_template(&self.tools),
        }
    }

    fn find_cached_helm_output(&self, job: &HelmJob) -> Result<&String, RenderError> {
        let invocation = job.release.invocation.as_ref().map_err(RenderError::clone)?;
        let text = self.helm_outputs.get(&invocation.cache_key());
        text.ok_or_else(|| RenderError::Unsupported("rendering is turned off".to_owned()))?
            .as_ref()
            .map_err(RenderError::clone)
    }

    pub(crate) fn parse_cached_rendering(&self, job: &HelmJob) -> Result<ManifestSet, RenderError> {
        let (text, invocation) =
            (self.find_cached_helm_output(job)?, job.release.invocation.as_ref().map_err(RenderError::clone)?);
        let mut origin = invocation.build_origin_for_tracing_findings_to_files(job.location.clone());
        origin.ignored = job.release.list_ignored_rules();
        origin.purpose = job.release.read_declared_purpose();
        origin.other_names = job.list_chart_yaml_and_last_values_if_standalone();
        origin.environment.clone_from(&job.environment);
        let mut set = invocation.parse_rendering_and_add_common_metadata(text, origin);
        let mut caveats = invocation.list_possible_differences_from_cluster(&self.tools, text);
        let omitted = OmittedDependency::list_in_rendering(text);
        if let Some(first) = omitted.first() {
            let has_releases = CHART_INSTALLER_KINDS.iter().any(|kind| set.documents_of_kind(kind).next().is_some());
            if !has_releases && set.redis_workloads().is_empty() {
                return Err(RenderError::NeedsDownload(format!("chart {}", first.title)));
            }
            let titles: Vec<&str> = omitted.iter().map(|dependency| dependency.title.as_str()).collect();
            caveats
                .notes
                .push(format!("it is judged without {}; pass --charts or --allow-download", titles.join(", ")));
        }
        if let Some(assumption) = invocation.chart.list_assumptions_about_substitute_charts(&self.tools).first()
            && job.release.redis_evidence == RedisLikelihood::Server
            && set.redis_workloads().is_empty()
        {
            return Err(RenderError::NeedsDownload(format!("assuming {assumption} gives no Redis, so that chart")));
        }
        if let Some(missing) = MissingValueWorkarounds::parse_from_last_comment_of_rendering(text)
            .filter(|missing| !missing.files.is_empty())
        {
            // A general-purpose template builds its workloads from the values alone, so an omitted template may have
            // been the Redis.
            if set.redis_workloads().is_empty()
                && RedisLikelihood::from_chart_values(&merge_values_of_rendering(&set)).is_server_likely()
            {
                return Err(RenderError::Failed(missing.error));
            }
            set.is_partial = true;
        }
        caveats.attach_to_manifest_set(&mut set, &job.title, &job.location);
        set.facts.undefined_variables.clone_from(&job.release.undefined_variables);
        let is_guessed = job.release.installer.is_none() && invocation.release == invocation.chart.name();
        set.facts.guessed_name = is_guessed.then(|| invocation.release.clone());
        set.facts.has_hidden_variables = job.release.has_hidden_variables;
        if let Some(installer) = &job.release.installer
            && is_argo_deployed_redis_using_rendered_secret(&installer.value, &set)
            && let Ok(second) = self.run_helm_or_reuse_other_checkout_output(invocation, 2)
        {
            set.facts.random_keys = list_secret_keys_regenerated_on_sync(&installer.value, text, &second);
        }
        Ok(set)
    }
}

/// Finds a chart that was substituted for a dependency and rendered no Redis server, although the dependency's values
/// enable a server.
fn find_substitute_chart_missing_expected_redis(set: &ManifestSet) -> Option<&RenderAssumption> {
    set.assumptions.iter().filter(|assumption| !assumption.dependency_names.is_empty()).find(|assumption| {
        let values = merge_values_of_rendering(set);
        assumption
            .dependency_names
            .iter()
            .any(|name| RedisLikelihood::from_chart_values(&json!({"dependency": values[name]})).is_server_likely())
            && !set.redis_workloads().iter().any(ManifestWorkload::is_rendered_with_substitute_chart)
    })
}

fn merge_values_of_rendering(set: &ManifestSet) -> Value {
    set.origin().and_then(|origin| origin.merge_chart_values()).unwrap_or_default()
}

/// Keeps only the first guessed environment of each chart that has only faint evidence of Redis.
fn keep_first_environment_if_redis_is_unlikely(jobs: &mut Vec<HelmJob>) {
    let mut charts = BTreeSet::new();
    jobs.retain(|job| {
        job.release.redis_evidence != RedisLikelihood::Faint
            || !job.is_guessed_environment_of_user_chart()
            || charts.insert(find_local_chart_folder(job).cloned())
    });
}
