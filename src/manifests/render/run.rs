//! Reads and renders a project in order: the plain manifests and overlays, then the Helm releases that they define,
//! then the remaining charts.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::{Path, PathBuf};

use super::gitops::owners::DeployingObjects;
use super::helm::chart::{ChartSource, LocalChart};
use super::helm::chart_jobs::StandaloneChartPlanner;
use super::helm::helm_invocation::HelmInvocation;
use super::helm::helmfile::LiteralHelmfileReleases;
use super::helm::job::{
    CHART_INSTALLER_KINDS, HelmJob, drop_duplicate_environment_jobs, find_local_chart_folder,
    flag_default_values_jobs_replaced_by_environments, read_helm_jobs_for_charts_that_object_installs,
};
use super::helm::loose_values::pair_values_files_with_charts;
use super::helm::published::replace_unavailable_remote_chart_with_its_source;
use super::helm::random_keys::rebuild_overlays_to_record_random_secret_keys;
use super::helm::renderer::HelmRenderer;
use super::kustomize::builds::{DiscoveredInputs, OverlayBuilder};
use super::kustomize::built::{BuiltOverlay, ProjectOverlays};
use super::kustomize::kustomization::InputRole;
use super::kustomize::overlay::KustomizeOverlay;
use super::options::RenderOptions;
use super::reach::overlays::OverlayChanges;
use super::reach::trail::RenderInputIdentities;
use super::sources::find::ProjectSources;
use super::sources::paths::ReadablePath;
use super::tools::command::RenderTools;
use crate::kubernetes::ObjectRef;
use crate::manifests::base_checkout::make_relative_if_under_working_dir;
use crate::manifests::document::ManifestDocument;
use crate::manifests::set::ManifestSet;
use crate::yaml::Diagnostic;

/// The maximum depth of releases that install other releases, as in Argo CD's app of apps.
const MAX_RELEASE_NESTING: usize = 4;

pub(super) struct RenderRun<'a> {
    pub(super) options: &'a RenderOptions,
    pub(super) renderer: HelmRenderer<'a>,
    pub(super) plain: ManifestSet,
    pub(super) overlays: ProjectOverlays,
    charts: Vec<LocalChart>,
    pub(super) links_out: Vec<Diagnostic>,
    pub(super) has_sources: bool,
    /// The folders of the local charts that a release installs. Such charts are not also rendered with their defaults.
    installed_chart_folders: BTreeSet<PathBuf>,
    /// The release objects that were handled at earlier nesting levels. They are skipped later, because an app of apps
    /// may list itself.
    handled_releases: HashSet<ObjectRef>,
    /// The kustomization files that are not built, but may still generate the values of a release.
    unbuilt_kustomizations: Vec<ReadablePath>,
    pub(super) inputs: BTreeSet<PathBuf>,
    pub(super) helmfile_releases: LiteralHelmfileReleases,
    /// The Helm jobs that are postponed. Each is rendered only if a change affects it or a related release.
    pub(super) postponed_jobs: Vec<HelmJob>,
    pub(super) identities: RenderInputIdentities,
    /// Caches, for each chart folder, true if the chart may define further releases.
    defines_releases_cache: BTreeMap<PathBuf, bool>,
}

impl<'a> RenderRun<'a> {
    /// Reads and renders all sources, except for the Helm jobs that can be postponed.
    pub(super) fn read_and_render(sources: ProjectSources, options: &'a RenderOptions) -> Self {
        let ProjectSources {
            files,
            overlays,
            included_overlays: inner,
            charts,
            public_chart_copies: copies,
            tool_files,
            errors,
            links_out,
            has_missing_path: absent,
            ..
        } = sources;
        let has_sources = !overlays.is_empty() || !charts.is_empty();
        let tools = options.create_tool_runner();
        let builder = OverlayBuilder {
            tools: &tools,
            namespace: options.namespace.as_deref(),
            boundary: &options.boundary,
            changed: options.changed.as_deref(),
            wants_releases: options.allows_download,
            is_rendering_disabled: options.is_rendering_disabled,
        };
        let (mut plain, mut built, overlays) = builder.build_overlays_and_read_plain_manifests(DiscoveredInputs {
            files,
            errors,
            outermost: overlays,
            inner,
        });
        plain.has_missing_path = absent;
        rebuild_overlays_to_record_random_secret_keys(&mut built, &plain, &tools, options);
        let mut run = Self {
            options,
            renderer: HelmRenderer::new(options, tools),
            plain,
            unbuilt_kustomizations: list_kustomization_files(overlays.skipped.iter().map(|overlay| &**overlay)),
            overlays,
            charts: charts.clone(),
            links_out,
            has_sources,
            installed_chart_folders: BTreeSet::new(),
            handled_releases: HashSet::new(),
            inputs: BTreeSet::new(),
            helmfile_releases: LiteralHelmfileReleases::default(),
            postponed_jobs: Vec::new(),
            identities: RenderInputIdentities::new(),
            defines_releases_cache: BTreeMap::new(),
        };
        let helmfile_jobs = run.read_helmfile_jobs(&tool_files);
        run.mark_changed_plain_manifests();
        run.add_built_overlays(built);
        // Releases are rendered first, so that a chart that a release installs is not also rendered with its defaults.
        run.render_or_postpone_jobs(helmfile_jobs);
        run.render_releases_and_charts(charts, &copies, &tool_files);
        run.renderer.render_deferred_jobs_if_possible_clients(&run.plain);
        run
    }

    fn render_releases_and_charts(
        &mut self,
        charts: Vec<LocalChart>,
        public_chart_copies: &[LocalChart],
        tool_files: &[PathBuf],
    ) {
        let next = self.render_releases_recursively_from_set(0);
        let (installing, others): (Vec<LocalChart>, Vec<LocalChart>) =
            charts.into_iter().partition(LocalChart::may_render_applications_or_helm_releases);
        let declared_releases = self.handled_releases.clone();
        self.render_charts_that_define_releases(&installing);
        let next = self.render_releases_recursively_from_set(next);
        let next = self.render_failed_charts_per_environment(&installing, declared_releases, next);
        self.render_charts_that_define_no_releases(&others, public_chart_copies, tool_files);
        self.render_configured_charts_outside_repository();
        self.render_releases_recursively_from_set(next);
    }

    /// Returns the set of plain manifests, followed by the set of each rendering.
    pub(super) fn manifest_sets(&self) -> impl Iterator<Item = &ManifestSet> {
        std::iter::once(&self.plain).chain(self.renderer.renderings.iter().map(|(set, _)| set))
    }

    /// Renders the postponed jobs for which `is_wanted` is true. Returns false if there was no such job.
    pub(super) fn render_matching_postponed_jobs_if_any(
        &mut self,
        is_wanted: impl Fn(&HelmJob, &RenderTools) -> bool,
    ) -> bool {
        let jobs: Vec<HelmJob> =
            self.postponed_jobs.extract_if(.., |job| is_wanted(job, &self.renderer.tools)).collect();
        let (has_jobs, next) = (!jobs.is_empty(), self.renderer.renderings.len() + 1);
        self.renderer.render_or_defer_jobs_that_may_have_redis(jobs);
        self.render_releases_recursively_from_set(next);
        has_jobs
    }

    fn read_helmfile_jobs(&mut self, helmfile_and_terraform_files: &[PathBuf]) -> Vec<HelmJob> {
        let options = self.options;
        if options.is_rendering_disabled {
            return Vec::new();
        }
        let mut jobs = self.helmfile_releases.record_releases_and_return_helm_jobs(
            self.plain.other_files.iter().chain(helmfile_and_terraform_files),
            &options.boundary,
        );
        for job in &mut jobs {
            replace_unavailable_remote_chart_with_its_source(&mut job.release, &self.charts, options);
            self.installed_chart_folders.extend(find_local_chart_folder(job).cloned());
            if let Some(changed) = &options.changed {
                job.trail = changed.change_status_of_job(job);
                // If two checkouts are compared, `identity` already shows whether the release's entry in the helmfile
                // has changed.
                job.trail.is_changed |= changed.is_explicit_list_rather_than_diff()
                    && changed.is_path_changed(Path::new(&*job.location.file));
                job.trail.identity += &changed.format_relative_to_checkout(Path::new(&*job.location.file));
            }
        }
        self.has_sources |= !jobs.is_empty();
        jobs
    }

    fn mark_changed_plain_manifests(&mut self) {
        let Some(changed) = &self.options.changed else { return };
        // Changed documents are not marked if only plain manifests of two checkouts are compared: no marks are needed
        // then, and there may be very many files.
        let has_releases = CHART_INSTALLER_KINDS.iter().any(|kind| self.plain.documents_of_kind(kind).next().is_some());
        if changed.is_explicit_list_rather_than_diff() || self.has_sources || has_releases {
            let mut files = BTreeMap::new();
            self.plain.mark_affected_by_change(|ManifestDocument { file, .. }| {
                *files.entry(file.clone()).or_insert_with(|| changed.is_path_changed(Path::new(&**file)))
            });
        }
    }

    fn add_built_overlays(&mut self, built: Vec<BuiltOverlay>) {
        let changed = self.options.changed.as_deref();
        for built in built {
            let change_status =
                changed.map(|changed| changed.change_status_of_overlay(&built.overlay)).unwrap_or_default();
            let overlay_changes = changed.map(|changed| OverlayChanges::new(changed, &built.overlay));
            self.identities.insert(change_status.identity.clone());
            self.renderer.unrendered.extend(built.list_build_failure_or_missing_inputs(
                &self.renderer.tools,
                &change_status,
                overlay_changes.as_ref(),
            ));
            let Ok(mut set) = built.result else { continue };
            if let Some(overlay_changes) = &overlay_changes {
                set.mark_affected_by_change(|document| {
                    change_status.is_changed || overlay_changes.affects_object(document)
                });
            }
            self.renderer.renderings.push((set, change_status));
        }
    }

    /// Renders the releases in the manifest sets from `first_set_index` on, and the releases that those install.
    /// Returns the index of the first set that was not searched.
    fn render_releases_recursively_from_set(&mut self, mut first_set_index: usize) -> usize {
        for _ in 0..=MAX_RELEASE_NESTING {
            let next = self.renderer.renderings.len() + 1;
            self.render_releases_in_sets(first_set_index);
            first_set_index = next;
        }
        first_set_index
    }

    /// Renders the releases in the manifest sets from `first_set_index` on. The set of plain manifests has index 0.
    fn render_releases_in_sets(&mut self, first_set_index: usize) {
        let rendered = self.renderer.renderings.iter().map(|(set, _)| set);
        let sets: Vec<&ManifestSet> = std::iter::once(&self.plain).chain(rendered).collect();
        let owners = LazyCell::new(|| {
            DeployingObjects::new(&sets, &self.overlays, &self.renderer.releases, &self.options.boundary)
        });
        let (mut jobs, mut names) = (Vec::new(), Vec::new());
        for set in sets.iter().skip(first_set_index) {
            let documents = CHART_INSTALLER_KINDS.iter().flat_map(|kind| set.documents_of_kind(kind));
            for document in documents.filter(|document| !self.handled_releases.contains(&document.name)) {
                let nearest: Vec<&ManifestSet> = std::iter::once(*set).chain(sets.iter().copied()).collect();
                names.push(document.name.clone());
                for mut job in self.read_release_jobs(document, set, &nearest) {
                    self.installed_chart_folders.extend(find_local_chart_folder(&job).cloned());
                    if let Some(changed) = &self.options.changed {
                        job.trail = changed.change_status_of_release(&job, document, &nearest);
                        if !changed.is_explicit_list_rather_than_diff() {
                            job.trail.identity +=
                                &changed.format_deployer_chains_for_comparison(&owners, document, set);
                        }
                    }
                    jobs.push(job);
                }
            }
        }
        self.handled_releases.extend(names);
        self.render_or_postpone_jobs(jobs);
    }

    /// Renders the charts that may define further releases. A chart that another of these charts installs is rendered
    /// only through that release.
    fn render_charts_that_define_releases(&mut self, charts: &[LocalChart]) {
        let mut jobs = self.list_jobs_for_standalone_charts(charts);
        if jobs.len() > 1 {
            self.renderer.run_helm_and_cache_outputs(&jobs);
            let mut installed = BTreeSet::new();
            for job in &jobs {
                let chart_folder = find_local_chart_folder(job);
                if chart_folder.is_none_or(|folder| installed.contains(folder)) {
                    continue;
                }
                let Ok(set) = self.renderer.parse_cached_rendering(job) else { continue };
                for document in CHART_INSTALLER_KINDS.iter().flat_map(|kind| set.documents_of_kind(kind)) {
                    let releases = self.read_release_jobs(document, &set, &[&set, &self.plain]);
                    installed.extend(
                        releases
                            .iter()
                            .filter_map(find_local_chart_folder)
                            .filter(|folder| Some(*folder) != chart_folder)
                            .cloned(),
                    );
                }
            }
            self.installed_chart_folders.extend(installed);
            let wanted: Vec<PathBuf> = self
                .list_jobs_for_standalone_charts(charts)
                .iter()
                .filter_map(find_local_chart_folder)
                .cloned()
                .collect();
            jobs.retain(|job| find_local_chart_folder(job).is_some_and(|folder| wanted.contains(folder)));
        }
        let mut expanded_jobs = Vec::new();
        for job in jobs {
            let is_in_settings =
                self.options.charts.iter().any(|(folder, _)| find_local_chart_folder(&job) == Some(folder));
            if is_in_settings || job.release.invocation.as_ref().is_ok_and(|invocation| !invocation.values.is_empty()) {
                expanded_jobs.push(job);
            } else {
                expanded_jobs.extend(job.list_jobs_for_app_of_apps_environments());
            }
        }
        self.render_or_postpone_jobs(expanded_jobs);
    }

    /// Renders a chart with each environment's values file if all its releases failed, as happens if a script supplies
    /// a bootstrap chart's values. Only `declared_releases` count as already handled. Returns the index of the next
    /// manifest set.
    fn render_failed_charts_per_environment(
        &mut self,
        charts: &[LocalChart],
        declared_releases: HashSet<ObjectRef>,
        next_set_index: usize,
    ) -> usize {
        let mut jobs = Vec::new();
        for chart in charts.iter().filter(|chart| self.renderer.failed_chart_folders.contains(&chart.folder.canonical))
        {
            let mut rendered = self.renderer.renderings.iter().filter_map(|(set, _)| set.origin()?.chart.as_ref());
            if rendered.all(|folder| folder.canonical != chart.folder.canonical) {
                let invocation = HelmInvocation::new(ChartSource::Local(chart.clone()), &chart.name, "");
                jobs.extend(HelmJob::for_standalone_chart(chart, invocation).list_jobs_for_app_of_apps_environments());
            }
        }
        jobs.retain(HelmJob::has_guessed_values);
        let guessed = std::mem::replace(&mut self.handled_releases, declared_releases);
        self.render_or_postpone_jobs(jobs);
        let next_set_index = self.render_releases_recursively_from_set(next_set_index);
        self.handled_releases = guessed;
        next_set_index
    }

    /// Renders the charts that define no releases, and those `public_chart_copies` for which a values file was found.
    fn render_charts_that_define_no_releases(
        &mut self,
        charts: &[LocalChart],
        public_chart_copies: &[LocalChart],
        helmfile_and_terraform_files: &[PathBuf],
    ) {
        let files = [self.plain.other_files.as_slice(), helmfile_and_terraform_files].concat();
        let pairs = pair_values_files_with_charts(
            &files,
            &self.inputs,
            &[charts, public_chart_copies].concat(),
            &self.options.boundary,
        );
        let choice =
            StandaloneChartPlanner { options: self.options, installed_chart_folders: &self.installed_chart_folders };
        let mut jobs = Vec::new();
        for chart in
            charts.iter().chain(public_chart_copies.iter().filter(|copy| pairs.contains_key(&copy.folder.canonical)))
        {
            // If a release uses the chart, no values files are guessed.
            if self.inputs.contains(&chart.folder.canonical) {
                jobs.extend(choice.list_jobs_with_user_or_default_values(std::slice::from_ref(chart)));
            } else {
                jobs.extend(choice.list_jobs_guessing_values_files_if_none_given(chart, &pairs));
            }
        }
        self.render_or_postpone_jobs(jobs);
    }

    /// Renders the charts from `--charts` that are outside the repository and have an entry in plimsoll.toml. An entry
    /// with values files counts only if this run includes one of them.
    fn render_configured_charts_outside_repository(&mut self) {
        let options = self.options;
        let mut folders = options.store.list_newest_unpacked_folder_of_each_chart();
        folders.retain(|folder| {
            let mut entries = options.charts.iter().filter(|(chart, _)| *chart == folder.canonical);
            !options.boundary.allows_canonical_path(&folder.canonical)
                && entries.any(|(_, values)| {
                    values.files.is_empty() || values.files.iter().any(|file| self.is_values_file_among_inputs(file))
                })
        });
        let charts: Vec<LocalChart> = folders.into_iter().map(LocalChart::from_folder).collect();
        self.render_or_postpone_jobs(self.list_jobs_for_standalone_charts(&charts));
    }

    fn is_values_file_among_inputs(&self, values_file: &Path) -> bool {
        let name = make_relative_if_under_working_dir(values_file);
        self.plain.other_files.iter().any(|file| make_relative_if_under_working_dir(file) == name)
    }

    fn list_jobs_for_standalone_charts(&self, charts: &[LocalChart]) -> Vec<HelmJob> {
        StandaloneChartPlanner { options: self.options, installed_chart_folders: &self.installed_chart_folders }
            .list_jobs_with_user_or_default_values(charts)
    }

    fn render_or_postpone_jobs(&mut self, mut jobs: Vec<HelmJob>) {
        drop_duplicate_environment_jobs(&mut jobs);
        flag_default_values_jobs_replaced_by_environments(&mut jobs);
        self.inputs.extend(
            jobs.iter()
                .filter_map(|job| job.release.invocation.as_ref().ok())
                .flat_map(HelmInvocation::list_input_paths),
        );
        if let Some(changed) = &self.options.changed {
            for job in &mut jobs {
                if job.release.installer.is_none() {
                    job.trail = changed.change_status_of_job(job);
                }
                self.identities.insert(job.trail.identity.clone());
            }
            if !self.options.renders_all {
                self.postponed_jobs.extend(
                    jobs.extract_if(.., |job| !may_define_nested_releases(job, &mut self.defines_releases_cache)),
                );
            }
        }
        self.renderer.render_or_defer_jobs_that_may_have_redis(jobs);
    }

    fn read_release_jobs(
        &self,
        release_object: &ManifestDocument,
        own_set: &ManifestSet,
        all_sets: &[&ManifestSet],
    ) -> Vec<HelmJob> {
        let mut jobs = read_helm_jobs_for_charts_that_object_installs(
            release_object,
            own_set,
            all_sets,
            &self.options.boundary,
            &self.unbuilt_kustomizations,
        );
        for job in &mut jobs {
            replace_unavailable_remote_chart_with_its_source(&mut job.release, &self.charts, self.options);
        }
        jobs
    }
}

fn list_kustomization_files<'a>(overlays: impl Iterator<Item = &'a KustomizeOverlay>) -> Vec<ReadablePath> {
    let inputs =
        overlays.flat_map(|overlay| &overlay.scan.inputs).filter(|input| input.role == InputRole::Kustomization);
    let by_path: BTreeMap<&PathBuf, &ReadablePath> = inputs.map(|input| (&input.file.canonical, &input.file)).collect();
    by_path.into_values().cloned().collect()
}

/// Returns true if the chart of a job may define further releases, which only rendering can confirm. `cache` stores the
/// result for each chart folder.
fn may_define_nested_releases(job: &HelmJob, cache: &mut BTreeMap<PathBuf, bool>) -> bool {
    let has_source = |text: String| text.contains("repoURL") || text.contains("sourceRef");
    let may_install = |folder: ReadablePath| {
        folder.join_existing("values.yaml").and_then(|file| file.read_text()).is_some_and(has_source)
            || LocalChart::from_folder(folder).may_render_applications_or_helm_releases()
    };
    let chart = job.release.chart.as_ref().and_then(ChartSource::as_local);
    chart.is_some_and(|chart| {
        *cache
            .entry(chart.folder.canonical.clone())
            .or_insert_with(|| chart.list_own_and_local_dependency_folders().into_iter().any(may_install))
    }) || job
        .release
        .invocation
        .as_ref()
        .is_ok_and(|invocation| has_source(invocation.read_values_and_post_renderers_as_text()))
}
