//! Reads the plain manifests of a run and renders the rest. Each rendering is a set of its own, since two overlays may
//! give one name to different objects.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs;
use std::path::{Path, PathBuf};

use super::builds::{Builder, Found};
use super::built::{Built, Overlays};
use super::capabilities::Capabilities;
use super::chart::{Chart, ChartSource};
use super::download::Downloads;
use super::environment::Environment;
use super::fields::ruleset_of_application;
use super::helm_invocation::{HelmInvocation, Values};
use super::job::{
    Job, advise, drop_repeats, folder_of_job, is_external, list_remote_charts, may_install, read_releases,
};
use super::kustomization::{Drafts, Role};
use super::left_out::LeftOut;
use super::obstacle::Obstacle;
use super::overlay::Overlay;
use super::patches::Patches;
use super::paths::Named;
use super::random_keys::{add_random_keys_of_overlays, list_random_keys, may_have_random_password};
use super::remote_chart::RemoteChart;
use super::rendered_again::{HelmRelease, HelmReleases};
use super::signs::Sign;
use super::sources::Sources;
use super::store::ChartStore;
use super::tools::Tools;
use super::unapplied::{name_deployers, name_release};
use super::unrendered::{Unrendered, list_unrendered};
use crate::kubernetes::ObjectRef;
use crate::manifests::boundary::Boundary;
use crate::manifests::document::Document;
use crate::manifests::parallel::map_in_batches;
use crate::manifests::set::ManifestSet;
use crate::manifests::unjudged_inputs::{MessageLevel, UnjudgedInput, UnjudgedInputs};
use crate::rules::{Ruleset, ruleset};
use crate::yaml::Diagnostic;

/// The levels of releases that other releases install, as in Argo CD's app of apps.
const MAX_NESTING: usize = 4;
const INSTALLERS: [&str; 4] = ["HelmRelease", "HelmChart", "Application", "ApplicationSet"];

/// The values that a chart is rendered with.
#[derive(Debug, Clone, Default)]
pub(crate) struct ChartValues {
    pub(crate) files: Vec<PathBuf>,
    /// Arguments of `--set`.
    pub(crate) set: Vec<String>,
    pub(crate) release: Option<String>,
    pub(crate) namespace: Option<String>,
    pub(crate) capabilities: Capabilities,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct RenderOptions {
    /// The namespace of objects that name none.
    pub(crate) namespace: Option<String>,
    pub(crate) boundary: Boundary,
    pub(crate) allows_download: bool,
    pub(crate) downloads: Downloads,
    pub(crate) store: ChartStore,
    /// The canonical folders whose charts are only there for releases and dependencies.
    pub(crate) vendored: Vec<PathBuf>,
    /// True if no program may be started.
    pub(crate) is_off: bool,
    /// The newest ruleset that is named.
    pub(crate) ruleset: Option<Ruleset>,
    /// From the command line, for every chart.
    pub(crate) typed: ChartValues,
    /// From the settings, by the canonical folder of a chart; a chart may have several.
    pub(crate) charts: Vec<(PathBuf, ChartValues)>,
    /// Canonical paths. If given, renderings that depend on none of them are left out.
    pub(crate) changed: Option<BTreeSet<PathBuf>>,
}

impl RenderOptions {
    fn tools(&self) -> Tools {
        Tools::new(self.allows_download, self.downloads, self.store.clone(), self.typed.capabilities.clone())
    }

    /// Returns true if only what is deployed is judged.
    pub(crate) fn follows_deployments(&self) -> bool {
        ruleset::follows_deployments(self.ruleset)
    }

    /// Returns true if a file, or anything in a folder, counts as changed.
    pub(crate) fn is_changed(&self, path: &Path) -> bool {
        let Some(changed) = &self.changed else { return true };
        fs::canonicalize(path).is_ok_and(|real| changed.iter().any(|file| file.starts_with(&real)))
    }
}

/// All manifests of a run.
pub(crate) struct Project {
    pub(crate) plain: ManifestSet,
    pub(crate) renderings: Vec<ManifestSet>,
    pub(crate) unjudged: UnjudgedInputs,
    pub(crate) patches: Patches,
    pub(crate) overlays: Overlays,
    pub(crate) releases: HelmReleases,
    /// True if there were overlays or charts, rendered or not.
    pub(crate) has_sources: bool,
    /// The canonical paths of the charts and values files of all releases, rendered or not.
    pub(super) inputs: BTreeSet<PathBuf>,
}

impl Project {
    pub(super) fn read(sources: Sources, options: &RenderOptions) -> Self {
        let Sources { files, overlays, inner, charts, errors, mut links_out, absent, .. } = sources;
        let has_sources = !overlays.is_empty() || !charts.is_empty();
        let tools = options.tools();
        let builder = Builder {
            tools: &tools,
            namespace: options.namespace.as_deref(),
            boundary: &options.boundary,
            wants_releases: options.allows_download,
            is_off: options.is_off,
        };
        let (mut plain, mut built, overlays) = builder.build(Found { files, errors, outermost: overlays, inner });
        plain.absent = absent;
        add_random_keys_of_overlays(&mut built, &plain, &tools, &options.boundary);
        let mut run = Run {
            options,
            tools,
            plain,
            renderings: Vec::new(),
            unrendered: Vec::new(),
            unapplied: Vec::new(),
            releases: Vec::new(),
            installed: BTreeSet::new(),
            failed: BTreeSet::new(),
            installers: HashSet::new(),
            unbuilt: list_kustomizations(overlays.skipped.iter().map(|overlay| &**overlay)),
            texts: BTreeMap::new(),
            inputs: BTreeSet::new(),
        };
        run.add_overlays(built);
        // Releases come first: a chart that one installs is not rendered with its defaults too.
        let next = run.render_nested(0);
        let (installing, others): (Vec<Chart>, Vec<Chart>) = charts.into_iter().partition(Chart::may_install);
        let written = run.installers.clone();
        run.render_installing(&installing);
        let next = run.render_nested(next);
        let next = run.render_unreached(&installing, written, next);
        run.render(run.list_jobs(&others));
        run.render_nested(next);
        let sets = std::iter::once(&run.plain).chain(run.renderings.iter().map(|(set, _)| set));
        let patches = Patches::read(sets, &overlays.applied, &options.boundary);
        let mut unjudged = run.take_unjudged();
        let affected = run.renderings.into_iter().filter(|(_, is_affected)| *is_affected);
        let renderings = affected.map(|(set, _)| set).collect();

        links_out.retain(|link| link.file.as_deref().is_some_and(|file| options.is_changed(Path::new(file))));
        for link in links_out {
            unjudged
                .all
                .push(UnjudgedInput { level: MessageLevel::Error, ..UnjudgedInput::unsupported(link, Ruleset::FIRST) });
        }
        let releases = HelmReleases { tools: run.tools, all: run.releases, vendored: options.vendored.clone() };
        Self { plain: run.plain, renderings, unjudged, patches, overlays, releases, has_sources, inputs: run.inputs }
    }

    /// Builds an overlay as if the drafts were written. The error is a sentence.
    pub(crate) fn build_again(&self, overlay: &Overlay, drafts: Drafts) -> Result<String, String> {
        overlay.with_drafts(drafts).build(&self.releases.tools).map(|built| built.text).map_err(|obstacle| {
            match obstacle {
                Obstacle::Failed(why) | Obstacle::Unsupported(why) => why,
                _ => "an input is missing".to_owned(),
            }
        })
    }

    /// Lists the plain set, then the renderings.
    pub(crate) fn sets(&self) -> impl Iterator<Item = &ManifestSet> {
        std::iter::once(&self.plain).chain(&self.renderings)
    }

    /// Counts the Kubernetes objects of all sets.
    pub(crate) fn objects(&self) -> usize {
        self.sets().map(|set| set.objects).sum()
    }
}

struct Run<'a> {
    options: &'a RenderOptions,
    tools: Tools,
    plain: ManifestSet,
    /// Each with whether a changed file affects it.
    renderings: Vec<(ManifestSet, bool)>,
    unrendered: Vec<Unrendered>,
    /// The releases that are rendered without some of their fields.
    unapplied: Vec<Diagnostic>,
    releases: Vec<HelmRelease>,
    /// The folders of the charts that releases install.
    installed: BTreeSet<PathBuf>,
    /// Those of them with a release that can't be rendered.
    failed: BTreeSet<PathBuf>,
    /// The releases of earlier levels: an app of apps may list itself.
    installers: HashSet<ObjectRef>,
    /// The kustomizations that are not built, and may still generate the values of a release.
    unbuilt: Vec<Named>,
    /// The output of Helm for each invocation so far.
    texts: BTreeMap<String, Result<String, Obstacle>>,
    inputs: BTreeSet<PathBuf>,
}

impl Run<'_> {
    fn take_unjudged(&mut self) -> UnjudgedInputs {
        let mut inputs = list_unrendered(std::mem::take(&mut self.unrendered));
        for (set, is_affected) in &mut self.renderings {
            if *is_affected {
                inputs.all.extend(set.take_dated_inputs());
            }
        }
        let affected = self.renderings.iter().filter(|(_, is_affected)| *is_affected).map(|(set, _)| set);
        let sets: Vec<&ManifestSet> = affected.chain([&self.plain]).collect();
        let mut deployers = name_deployers(&sets, &self.options.boundary);
        deployers
            .retain(|deployer| deployer.file.as_deref().is_some_and(|file| self.options.is_changed(Path::new(file))));
        for diagnostic in self.unapplied.drain(..).chain(deployers) {
            if inputs.all.iter().all(|input| input.diagnostic != diagnostic) {
                inputs.all.push(UnjudgedInput::unsupported(diagnostic, Ruleset::V0_4));
            }
        }
        inputs
    }

    fn add_overlays(&mut self, built: Vec<Built>) {
        for Built { overlay, sign, result } in built {
            let is_affected = overlay.list_inputs().any(|input| self.options.is_changed(input));
            match result {
                Ok(set) => self.renderings.push((set, is_affected)),
                Err(obstacle) if is_affected => {
                    let (title, location) = ("the overlay".to_owned(), overlay.anchor.clone());
                    let is_client = sign == Sign::Mention;
                    self.unrendered.push(Unrendered {
                        title,
                        location,
                        sign,
                        advice: None,
                        obstacle,
                        is_external: false,
                        since: None,
                        is_client,
                    });
                }
                Err(_) => {}
            }
        }
    }

    /// Renders the releases in the sets from `first` on, and those that they install. Returns the number of the next set.
    fn render_nested(&mut self, mut first: usize) -> usize {
        for _ in 0..=MAX_NESTING {
            let next = self.renderings.len() + 1;
            self.render_releases(first);
            first = next;
        }
        first
    }

    /// Renders the releases in the sets from `first` on. The plain set is number 0.
    fn render_releases(&mut self, first: usize) {
        let rendered = self.renderings.iter().map(|(set, is_affected)| (set, *is_affected));
        let sets: Vec<(&ManifestSet, bool)> = std::iter::once((&self.plain, false)).chain(rendered).collect();
        let (mut jobs, mut names) = (Vec::new(), Vec::new());
        for (set, is_affected) in sets.iter().skip(first) {
            let documents = INSTALLERS.iter().flat_map(|kind| set.documents_of_kind(kind));
            for document in documents.filter(|document| !self.installers.contains(&document.name)) {
                let nearest: Vec<&ManifestSet> =
                    std::iter::once(*set).chain(sets.iter().map(|(set, _)| *set)).collect();
                names.push(document.name.clone());
                for job in self.read_releases(document, set, &nearest) {
                    // While their findings fail no run, those on the chart's defaults must stay.
                    let since = set.since.max(ruleset_of_application(document.value()));
                    if since <= self.options.ruleset {
                        self.installed.extend(folder_of_job(&job).cloned());
                    }
                    if *is_affected || is_changed(self.options, &job) {
                        jobs.push(job);
                    }
                }
            }
        }
        self.installers.extend(names);
        self.render(jobs);
    }

    /// Renders charts that may make releases. One that another of them installs is left to that release.
    fn render_installing(&mut self, charts: &[Chart]) {
        let mut jobs = self.list_jobs(charts);
        if jobs.len() > 1 {
            self.run_helm(&jobs);
            let mut installed = BTreeSet::new();
            for job in &jobs {
                let own = folder_of_job(job);
                let Some(Ok(set)) = own.filter(|own| !installed.contains(*own)).map(|_| self.read_rendering(job))
                else {
                    continue;
                };
                for document in INSTALLERS.iter().flat_map(|kind| set.documents_of_kind(kind)) {
                    let releases = self.read_releases(document, &set, &[&set, &self.plain]);
                    installed.extend(releases.iter().filter_map(folder_of_job).filter(|it| Some(*it) != own).cloned());
                }
            }
            self.installed.extend(installed);
            let wanted: Vec<PathBuf> = self.list_jobs(charts).iter().filter_map(folder_of_job).cloned().collect();
            jobs.retain(|job| folder_of_job(job).is_some_and(|folder| wanted.contains(folder)));
        }
        let mut all = Vec::new();
        for job in jobs {
            let is_in_settings = self.options.charts.iter().any(|(folder, _)| folder_of_job(&job) == Some(folder));
            if is_in_settings || job.release.invocation.as_ref().is_ok_and(|invocation| !invocation.values.is_empty()) {
                all.push(job);
            } else {
                all.extend(job.list_environments(!self.options.follows_deployments()));
            }
        }
        self.render(all);
    }

    /// Renders the environments of the charts whose releases all failed, as when a script gives a bootstrap chart its values.
    /// Only the `written` releases keep others of their names from being rendered. Returns the number of the next set.
    fn render_unreached(&mut self, charts: &[Chart], written: HashSet<ObjectRef>, next: usize) -> usize {
        let mut jobs = Vec::new();
        for chart in charts.iter().filter(|chart| self.failed.contains(&chart.folder.real)) {
            let mut rendered = self.renderings.iter().filter_map(|(set, _)| set.origin()?.chart.as_ref());
            if rendered.all(|folder| folder.real != chart.folder.real) {
                let invocation = HelmInvocation::new(ChartSource::Local(chart.clone()), &chart.name, "");
                jobs.extend(Job::of_chart(chart, invocation).list_environments(false));
            }
        }
        jobs.retain(|job| job.release.since.is_some());
        let guessed = std::mem::replace(&mut self.installers, written);
        self.render(jobs);
        let next = self.render_nested(next);
        self.installers = guessed;
        next
    }

    fn list_jobs(&self, charts: &[Chart]) -> Vec<Job> {
        let mut jobs = Vec::new();
        for chart in charts.iter().filter(|chart| !chart.is_library) {
            for values in self.list_values(chart) {
                let release = values.release.as_ref().unwrap_or(&chart.name);
                let namespace = values.namespace.as_deref().or(self.options.namespace.as_deref());
                let mut invocation =
                    HelmInvocation::new(ChartSource::Local(chart.clone()), release, namespace.unwrap_or_default());
                let files = values.files.iter().filter_map(|file| Named::new(file, &self.options.boundary));
                invocation.values.extend(files.map(Values::File));
                invocation.values.extend(values.set.iter().map(|assignment| Values::of_flag(assignment)));
                invocation.capabilities = values.capabilities;
                jobs.push(Job::of_chart(chart, invocation));
            }
        }
        jobs.retain(|job| is_changed(self.options, job));
        jobs
    }

    /// Lists the sets of values that a chart is rendered with. `--values` replaces the settings; `--set` adds to them.
    fn list_values(&self, chart: &Chart) -> Vec<ChartValues> {
        let typed = &self.options.typed;
        let written = self.options.charts.iter().filter(|(folder, _)| *folder == chart.folder.real);
        let mut all: Vec<ChartValues> = written.map(|(_, values)| values.clone()).collect();
        if all.is_empty() && self.options.vendored.iter().any(|folder| chart.folder.real.starts_with(folder)) {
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

    fn render(&mut self, mut jobs: Vec<Job>) {
        drop_repeats(&mut jobs);
        self.inputs.extend(
            jobs.iter().filter_map(|job| job.release.invocation.as_ref().ok()).flat_map(HelmInvocation::inputs),
        );
        self.tools.prefetch(jobs.iter().filter(|job| job.release.invocation.is_ok()).flat_map(list_remote_charts));
        self.add_signs_of_remote_charts(&mut jobs);
        for job in jobs.extract_if(.., |job| job.release.sign == Sign::Absent) {
            self.releases.extend(HelmRelease::new(&job.title, &job.location, &job.release, None));
        }
        self.run_helm(&jobs);
        let rendered = map_in_batches(&jobs, 1, |job| self.read_rendering(job));
        for (job, result) in jobs.iter().zip(rendered) {
            // Defaults that can't be rendered are not deployed.
            if matches!(result, Err(Obstacle::Failed(_) | Obstacle::Unsupported(_)))
                && jobs.iter().any(|other| job.is_replaced_by(other))
            {
                continue;
            }
            let (is_external, mut sign) = (self.options.is_off || is_external(job), job.release.sign);
            self.releases.extend(HelmRelease::new(&job.title, &job.location, &job.release, result.as_ref().ok()));
            let obstacle = match result {
                Ok(mut set) => {
                    if set.objects == 0 && !jobs.iter().any(|other| job.is_replaced_by(other)) {
                        set.notes.extend(job.note_empty());
                    }
                    self.unapplied.extend(name_release(job, &set));
                    self.renderings.push((set, true));
                    // The rest is judged, but a dependency that was left out may be a Redis too.
                    let left_out = self.text_of(job).map(|text| LeftOut::list(text)).unwrap_or_default();
                    let Some(first) = left_out.first().filter(|first| first.sign == Sign::Server) else { continue };
                    sign = first.sign;
                    Obstacle::Download(format!("chart {}", first.title))
                }
                Err(obstacle) => advise(obstacle, job),
            };
            if job.release.installer.is_some() {
                self.failed.extend(folder_of_job(job).cloned());
            }
            let is_client = sign == Sign::Mention && job.release.is_client();
            let advice = job.environment.as_ref().map(Environment::advise);
            self.unrendered.push(Unrendered {
                since: job.release.since,
                title: job.title.clone(),
                location: job.location.clone(),
                sign,
                advice,
                obstacle,
                is_external,
                is_client,
            });
        }
    }

    /// Raises the signs of the jobs whose chart, or one of its dependencies, is at hand and bundles a Redis, and of
    /// those whose chart makes releases.
    fn add_signs_of_remote_charts(&self, jobs: &mut [Job]) {
        let is_open = |job: &&mut Job| job.release.sign < Sign::Mention && !self.options.is_off;
        let mut open: Vec<&mut Job> = jobs.iter_mut().filter(is_open).collect();
        let charts: BTreeSet<RemoteChart> = open.iter().flat_map(|job| list_remote_charts(job)).collect();
        let charts: Vec<RemoteChart> = charts.into_iter().collect();
        let signs = map_in_batches(&charts, 1, |chart| match self.tools.pull(chart) {
            Ok(pulled) if Chart::read(pulled.folder.clone()).sign() == Sign::Server => Sign::Mention,
            // Only a rendering shows that it has no Redis, or reports the failed download.
            Ok(_) | Err(Obstacle::Failed(_)) if self.options.allows_download => Sign::Faint,
            _ => Sign::Absent,
        });
        let signs: BTreeMap<&RemoteChart, Sign> = charts.iter().zip(signs).collect();
        for job in &mut open {
            let own = list_remote_charts(job).iter().filter_map(|chart| signs.get(chart).copied()).max();
            job.release.sign = job.release.sign.max(own.unwrap_or_default());
            if job.release.sign == Sign::Absent && may_install(job) {
                job.release.sign = Sign::Faint;
            }
        }
    }

    /// Renders the invocations that no earlier job had, side by side.
    fn run_helm(&mut self, jobs: &[Job]) {
        let invocations =
            jobs.iter().filter_map(|job| job.release.invocation.as_ref().ok()).filter(|_| !self.options.is_off);
        let mut invocations: BTreeMap<String, &HelmInvocation> =
            invocations.map(|invocation| (invocation.identify(), invocation)).collect();
        invocations.retain(|key, _| !self.texts.contains_key(key));
        let invocations: Vec<(String, &HelmInvocation)> = invocations.into_iter().collect();
        let tools = &self.tools;
        self.texts.extend(map_in_batches(&invocations, 1, |(key, invocation)| (key.clone(), invocation.render(tools))));
    }

    fn text_of(&self, job: &Job) -> Result<&String, Obstacle> {
        let invocation = job.release.invocation.as_ref().map_err(Obstacle::clone)?;
        let text = self.texts.get(&invocation.identify());
        text.ok_or_else(|| Obstacle::Unsupported("rendering is turned off".to_owned()))?
            .as_ref()
            .map_err(Obstacle::clone)
    }

    fn read_rendering(&self, job: &Job) -> Result<ManifestSet, Obstacle> {
        let (text, invocation) = (self.text_of(job)?, job.release.invocation.as_ref().map_err(Obstacle::clone)?);
        let mut origin = invocation.origin(job.location.clone());
        origin.ignored = job.release.list_ignored();
        origin.purpose = job.release.purpose();
        origin.environment.clone_from(&job.environment);
        let mut set = invocation.read(text, origin);
        set.since = job.release.since;
        let mut caveats = invocation.list_caveats(&self.tools, text);
        let left_out = LeftOut::list(text);
        if let Some(first) = left_out.first() {
            let has_releases = INSTALLERS.iter().any(|kind| set.documents_of_kind(kind).next().is_some());
            if !has_releases && set.workloads().is_empty() {
                return Err(Obstacle::Download(format!("chart {}", first.title)));
            }
            let titles: Vec<&str> = left_out.iter().map(|one| one.title.as_str()).collect();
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
        caveats.add_to(&mut set, &job.title, &job.location);
        set.facts.undefined_variables.clone_from(&job.release.undefined_variables);
        set.facts.has_hidden_variables = job.release.has_hidden_variables;
        if let Some(installer) = &job.release.installer
            && may_have_random_password(&installer.value, &set)
            && let Ok(second) = invocation.render(&self.tools)
        {
            set.facts.random_keys = list_random_keys(&installer.value, text, &second);
        }
        Ok(set)
    }

    fn read_releases(&self, document: &Document, set: &ManifestSet, sets: &[&ManifestSet]) -> Vec<Job> {
        read_releases(document, set, sets, &self.options.boundary, &self.unbuilt)
    }
}

fn list_kustomizations<'a>(overlays: impl Iterator<Item = &'a Overlay>) -> Vec<Named> {
    let inputs = overlays.flat_map(|overlay| &overlay.scan.inputs).filter(|input| input.role == Role::Kustomization);
    let by_path: BTreeMap<&PathBuf, &Named> = inputs.map(|input| (&input.file.real, &input.file)).collect();
    by_path.into_values().cloned().collect()
}

fn is_changed(options: &RenderOptions, job: &Job) -> bool {
    options.is_changed(Path::new(&*job.location.file))
        || job
            .release
            .invocation
            .as_ref()
            .is_ok_and(|invocation| invocation.inputs().iter().any(|input| options.is_changed(input)))
}
