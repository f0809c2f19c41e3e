//! Reads and renders a project in order: the plain manifests and overlays, then the Helm releases that they define,
//! then the remaining charts.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::{Path, PathBuf};

use super::gitops::fields::ruleset_of_application;
use super::gitops::owners::Owners;
use super::helm::chart::{Chart, ChartSource};
use super::helm::chart_jobs::ChartJobs;
use super::helm::helm_invocation::HelmInvocation;
use super::helm::helmfile::PlainReleases;
use super::helm::job::{INSTALLERS, Job, drop_repeats, folder_of_job, mark_replaced, read_releases};
use super::helm::loose_values::pair_with_charts;
use super::helm::published::use_own_chart;
use super::helm::random_keys::add_random_keys_of_overlays;
use super::helm::renderer::Renderer;
use super::kustomize::builds::{Builder, Found};
use super::kustomize::built::{Built, Overlays};
use super::kustomize::kustomization::Role;
use super::kustomize::overlay::Overlay;
use super::options::RenderOptions;
use super::reach::overlays::OverlayReach;
use super::reach::trail::Identities;
use super::sources::find::Sources;
use super::sources::paths::Named;
use super::tools::command::Tools;
use crate::kubernetes::ObjectRef;
use crate::manifests::base_checkout::name_from_here;
use crate::manifests::document::Document;
use crate::manifests::set::ManifestSet;
use crate::rules::ruleset::should_render_helmfiles;
use crate::yaml::Diagnostic;

/// The maximum depth of releases that install other releases, as in Argo CD's app of apps.
const MAX_NESTING: usize = 4;

pub(super) struct Run<'a> {
    pub(super) options: &'a RenderOptions,
    pub(super) renderer: Renderer<'a>,
    pub(super) plain: ManifestSet,
    pub(super) overlays: Overlays,
    charts: Vec<Chart>,
    pub(super) links_out: Vec<Diagnostic>,
    pub(super) has_sources: bool,
    /// The folders of the charts that releases install.
    installed: BTreeSet<PathBuf>,
    /// The release objects that were handled at earlier nesting levels. They are skipped later, because an app of apps
    /// may list itself.
    installers: HashSet<ObjectRef>,
    /// The kustomization files that are not built, but may still generate the values of a release.
    unbuilt: Vec<Named>,
    pub(super) inputs: BTreeSet<PathBuf>,
    pub(super) helmfile_releases: PlainReleases,
    /// The Helm jobs that are postponed. Each is rendered only if a change affects it or a related release.
    pub(super) waiting: Vec<Job>,
    pub(super) identities: Identities,
    /// Caches, for each chart folder, true if the chart may define further releases.
    installing: BTreeMap<PathBuf, bool>,
}

impl<'a> Run<'a> {
    /// Reads and renders all sources, except for the Helm jobs that can be postponed.
    pub(super) fn start(sources: Sources, options: &'a RenderOptions) -> Self {
        let Sources {
            files,
            overlays,
            inner,
            charts,
            public_chart_copies: copies,
            tool_files,
            errors,
            links_out,
            absent,
            ..
        } = sources;
        let has_sources = !overlays.is_empty() || !charts.is_empty();
        let tools = options.tools();
        let builder = Builder {
            tools: &tools,
            namespace: options.namespace.as_deref(),
            boundary: &options.boundary,
            changed: options.changed.as_deref(),
            wants_releases: options.allows_download,
            is_off: options.is_off,
        };
        let (mut plain, mut built, overlays) = builder.build(Found { files, errors, outermost: overlays, inner });
        plain.absent = absent;
        add_random_keys_of_overlays(&mut built, &plain, &tools, options);
        let mut run = Self {
            options,
            renderer: Renderer::new(options, tools),
            plain,
            unbuilt: list_kustomizations(overlays.skipped.iter().map(|overlay| &**overlay)),
            overlays,
            charts: charts.clone(),
            links_out,
            has_sources,
            installed: BTreeSet::new(),
            installers: HashSet::new(),
            inputs: BTreeSet::new(),
            helmfile_releases: PlainReleases::default(),
            waiting: Vec::new(),
            identities: Identities::new(),
            installing: BTreeMap::new(),
        };
        let helmfile_jobs = run.read_helmfiles(&tool_files);
        run.mark_plain();
        run.add_overlays(built);
        // Releases are rendered first, so that a chart that a release installs is not also rendered with its defaults.
        run.render(helmfile_jobs);
        let next = run.render_nested(0);
        let (installing, others): (Vec<Chart>, Vec<Chart>) = charts.into_iter().partition(Chart::may_install);
        let declared_releases = run.installers.clone();
        run.render_installing(&installing);
        let next = run.render_nested(next);
        let next = run.render_unreached(&installing, declared_releases, next);
        run.render_others(&others, &copies, &tool_files);
        run.render_stored();
        run.render_nested(next);
        run.renderer.finish_spared(&run.plain);
        run
    }

    /// Returns the set of plain manifests, followed by the set of each rendering.
    pub(super) fn sets(&self) -> impl Iterator<Item = &ManifestSet> {
        std::iter::once(&self.plain).chain(self.renderer.renderings.iter().map(|(set, _)| set))
    }

    /// Renders the postponed jobs for which `is_wanted` is true. Returns false if there was no such job.
    pub(super) fn render_waiting(&mut self, is_wanted: impl Fn(&Job, &Tools) -> bool) -> bool {
        let jobs: Vec<Job> = self.waiting.extract_if(.., |job| is_wanted(job, &self.renderer.tools)).collect();
        let (has_jobs, next) = (!jobs.is_empty(), self.renderer.renderings.len() + 1);
        self.renderer.render(jobs);
        self.render_nested(next);
        has_jobs
    }

    fn read_helmfiles(&mut self, tool_files: &[PathBuf]) -> Vec<Job> {
        let options = self.options;
        if options.is_off || !should_render_helmfiles(options.ruleset) {
            return Vec::new();
        }
        let mut jobs = self.helmfile_releases.read(self.plain.other_files.iter().chain(tool_files), &options.boundary);
        for job in &mut jobs {
            use_own_chart(&mut job.release, &self.charts, options);
            self.installed.extend(folder_of_job(job).cloned());
            if let Some(changed) = &options.changed {
                job.trail = changed.trace_job(job);
                // If two checkouts are compared, `identity` already shows whether the release's entry in the helmfile
                // has changed.
                job.trail.is_changed |= changed.are_named() && changed.has(Path::new(&*job.location.file));
                job.trail.identity += &changed.shorten(Path::new(&*job.location.file));
            }
        }
        self.has_sources |= !jobs.is_empty();
        jobs
    }

    fn mark_plain(&mut self) {
        let Some(changed) = &self.options.changed else { return };
        // Comparing only the plain manifests of two checkouts needs no marking, and there may be very many files.
        let has_releases = INSTALLERS.iter().any(|kind| self.plain.documents_of_kind(kind).next().is_some());
        if changed.are_named() || self.has_sources || has_releases {
            let mut files = BTreeMap::new();
            self.plain.mark_reached(|Document { file, .. }| {
                *files.entry(file.clone()).or_insert_with(|| changed.has(Path::new(&**file)))
            });
        }
    }

    fn add_overlays(&mut self, built: Vec<Built>) {
        let changed = self.options.changed.as_deref();
        for built in built {
            let change_status = changed.map(|changed| changed.trace_overlay(&built.overlay)).unwrap_or_default();
            let overlay_changes = changed.map(|changed| OverlayReach::new(changed, &built.overlay));
            self.identities.insert(change_status.identity.clone());
            self.renderer.unrendered.extend(built.list_unrendered(
                &self.renderer.tools,
                &change_status,
                overlay_changes.as_ref(),
            ));
            let Ok(mut set) = built.result else { continue };
            if let Some(overlay_changes) = &overlay_changes {
                set.mark_reached(|document| change_status.is_changed || overlay_changes.has_object(document));
            }
            self.renderer.renderings.push((set, change_status));
        }
    }

    /// Renders the releases in the manifest sets from `first_set_index` on, and the releases that those install.
    /// Returns the index of the first set that was not searched.
    fn render_nested(&mut self, mut first_set_index: usize) -> usize {
        for _ in 0..=MAX_NESTING {
            let next = self.renderer.renderings.len() + 1;
            self.render_releases(first_set_index);
            first_set_index = next;
        }
        first_set_index
    }

    /// Renders the releases in the manifest sets from `first_set_index` on. The set of plain manifests has index 0.
    fn render_releases(&mut self, first_set_index: usize) {
        let rendered = self.renderer.renderings.iter().map(|(set, _)| set);
        let sets: Vec<&ManifestSet> = std::iter::once(&self.plain).chain(rendered).collect();
        let owners =
            LazyCell::new(|| Owners::new(&sets, &self.overlays, &self.renderer.releases, &self.options.boundary));
        let (mut jobs, mut names) = (Vec::new(), Vec::new());
        for set in sets.iter().skip(first_set_index) {
            let documents = INSTALLERS.iter().flat_map(|kind| set.documents_of_kind(kind));
            for document in documents.filter(|document| !self.installers.contains(&document.name)) {
                let nearest: Vec<&ManifestSet> = std::iter::once(*set).chain(sets.iter().copied()).collect();
                names.push(document.name.clone());
                for mut job in self.read_releases(document, set, &nearest) {
                    // If the ruleset is too old for this release's findings to fail a run, the chart must still be
                    // rendered with its defaults.
                    let is_assumed = job
                        .release
                        .invocation
                        .as_ref()
                        .is_ok_and(|invocation| !invocation.caveats.stand_ins.is_empty());
                    let since = if is_assumed {
                        job.release.since
                    } else {
                        set.since.max(ruleset_of_application(document.value()))
                    };
                    if since <= self.options.ruleset {
                        self.installed.extend(folder_of_job(&job).cloned());
                    }
                    if let Some(changed) = &self.options.changed {
                        job.trail = changed.trace_release(&job, document, &nearest);
                        if !changed.are_named() {
                            job.trail.identity += &changed.name_place(&owners, document, set);
                        }
                    }
                    jobs.push(job);
                }
            }
        }
        self.installers.extend(names);
        self.render(jobs);
    }

    /// Renders the charts that may define further releases. A chart that another of these charts installs is rendered
    /// only through that release.
    fn render_installing(&mut self, charts: &[Chart]) {
        let mut jobs = self.list_jobs(charts);
        if jobs.len() > 1 {
            self.renderer.run_helm(&jobs);
            let mut installed = BTreeSet::new();
            for job in &jobs {
                let chart_folder = folder_of_job(job);
                if chart_folder.is_none_or(|folder| installed.contains(folder)) {
                    continue;
                }
                let Ok(set) = self.renderer.read_rendering(job) else { continue };
                for document in INSTALLERS.iter().flat_map(|kind| set.documents_of_kind(kind)) {
                    let releases = self.read_releases(document, &set, &[&set, &self.plain]);
                    installed.extend(
                        releases
                            .iter()
                            .filter_map(folder_of_job)
                            .filter(|folder| Some(*folder) != chart_folder)
                            .cloned(),
                    );
                }
            }
            self.installed.extend(installed);
            let wanted: Vec<PathBuf> = self.list_jobs(charts).iter().filter_map(folder_of_job).cloned().collect();
            jobs.retain(|job| folder_of_job(job).is_some_and(|folder| wanted.contains(folder)));
        }
        let mut expanded_jobs = Vec::new();
        for job in jobs {
            let is_in_settings = self.options.charts.iter().any(|(folder, _)| folder_of_job(&job) == Some(folder));
            if is_in_settings || job.release.invocation.as_ref().is_ok_and(|invocation| !invocation.values.is_empty()) {
                expanded_jobs.push(job);
            } else {
                expanded_jobs.extend(job.list_environments(!self.options.follows_deployments()));
            }
        }
        self.render(expanded_jobs);
    }

    /// Renders each chart whose releases all failed with the values files of its environments, as is needed if a script
    /// gives a bootstrap chart its values. Of the releases seen so far, only `declared_releases` keep another release
    /// of the same name from being rendered. Returns the index of the next manifest set.
    fn render_unreached(
        &mut self,
        charts: &[Chart],
        declared_releases: HashSet<ObjectRef>,
        next_set_index: usize,
    ) -> usize {
        let mut jobs = Vec::new();
        for chart in charts.iter().filter(|chart| self.renderer.failed.contains(&chart.folder.real)) {
            let mut rendered = self.renderer.renderings.iter().filter_map(|(set, _)| set.origin()?.chart.as_ref());
            if rendered.all(|folder| folder.real != chart.folder.real) {
                let invocation = HelmInvocation::new(ChartSource::Local(chart.clone()), &chart.name, "");
                jobs.extend(Job::of_chart(chart, invocation).list_environments(false));
            }
        }
        jobs.retain(|job| job.release.since.is_some());
        let guessed = std::mem::replace(&mut self.installers, declared_releases);
        self.render(jobs);
        let next_set_index = self.render_nested(next_set_index);
        self.installers = guessed;
        next_set_index
    }

    /// Renders the charts that define no releases, and the `copies` of public charts for which a values file was found.
    fn render_others(&mut self, charts: &[Chart], copies: &[Chart], tool_files: &[PathBuf]) {
        let files = [self.plain.other_files.as_slice(), tool_files].concat();
        let pairs = pair_with_charts(&files, &self.inputs, &[charts, copies].concat(), &self.options.boundary);
        let choice = ChartJobs { options: self.options, installed: &self.installed };
        let mut jobs = Vec::new();
        for chart in charts.iter().chain(copies.iter().filter(|copy| pairs.contains_key(&copy.folder.real))) {
            // A release is better evidence than guessed values files, even if the ruleset does not count the release
            // yet.
            if self.inputs.contains(&chart.folder.real) {
                jobs.extend(choice.list(std::slice::from_ref(chart)));
            } else {
                jobs.extend(choice.list_with_environments(chart, &pairs));
            }
        }
        self.render(jobs);
    }

    /// Renders the `--charts` charts outside the repository that plimsoll.toml configures, either without values files
    /// or with a values file of this run.
    fn render_stored(&mut self) {
        let options = self.options;
        let mut folders = options.store.list_newest_folders();
        folders.retain(|folder| {
            let mut entries = options.charts.iter().filter(|(chart, _)| *chart == folder.real);
            !options.boundary.holds(&folder.real)
                && entries
                    .any(|(_, values)| values.files.is_empty() || values.files.iter().any(|file| self.has_read(file)))
        });
        let charts: Vec<Chart> = folders.into_iter().map(Chart::read).collect();
        self.render(self.list_jobs(&charts));
    }

    fn has_read(&self, values_file: &Path) -> bool {
        let name = name_from_here(values_file);
        self.plain.other_files.iter().any(|file| name_from_here(file) == name)
    }

    fn list_jobs(&self, charts: &[Chart]) -> Vec<Job> {
        ChartJobs { options: self.options, installed: &self.installed }.list(charts)
    }

    fn render(&mut self, mut jobs: Vec<Job>) {
        drop_repeats(&mut jobs);
        mark_replaced(&mut jobs);
        self.inputs.extend(
            jobs.iter().filter_map(|job| job.release.invocation.as_ref().ok()).flat_map(HelmInvocation::inputs),
        );
        if let Some(changed) = &self.options.changed {
            for job in &mut jobs {
                if job.release.installer.is_none() {
                    job.trail = changed.trace_job(job);
                }
                self.identities.insert(job.trail.identity.clone());
            }
            if !self.options.renders_all {
                self.waiting.extend(jobs.extract_if(.., |job| !may_make_releases(job, &mut self.installing)));
            }
        }
        self.renderer.render(jobs);
    }

    fn read_releases(&self, document: &Document, set: &ManifestSet, sets: &[&ManifestSet]) -> Vec<Job> {
        let mut jobs = read_releases(document, set, sets, &self.options.boundary, &self.unbuilt);
        for job in &mut jobs {
            use_own_chart(&mut job.release, &self.charts, self.options);
        }
        jobs
    }
}

fn list_kustomizations<'a>(overlays: impl Iterator<Item = &'a Overlay>) -> Vec<Named> {
    let inputs = overlays.flat_map(|overlay| &overlay.scan.inputs).filter(|input| input.role == Role::Kustomization);
    let by_path: BTreeMap<&PathBuf, &Named> = inputs.map(|input| (&input.file.real, &input.file)).collect();
    by_path.into_values().cloned().collect()
}

/// Returns true if the chart of a job may define further releases, which only rendering can confirm. `cache` stores the
/// result for each chart folder.
fn may_make_releases(job: &Job, cache: &mut BTreeMap<PathBuf, bool>) -> bool {
    let has_source = |text: String| text.contains("repoURL") || text.contains("sourceRef");
    let may_install = |folder: Named| {
        folder.join("values.yaml").and_then(|file| file.read()).is_some_and(has_source)
            || Chart::read(folder).may_install()
    };
    let chart = job.release.chart.as_ref().and_then(ChartSource::local);
    chart.is_some_and(|chart| {
        *cache
            .entry(chart.folder.real.clone())
            .or_insert_with(|| chart.list_local_folders().into_iter().any(may_install))
    }) || job.release.invocation.as_ref().is_ok_and(|invocation| has_source(invocation.read_values()))
}
