//! Reads the plain manifests of a run and renders the rest. Each rendering is a set of its own, since two overlays may
//! give one name to different objects.

use std::collections::{BTreeSet, HashSet};
use std::fs;
use std::path::{Path, PathBuf};

use super::chart::{Chart, ChartSource};
use super::obstacle::Obstacle;
use super::origin::layer_of;
use super::overlay::Overlay;
use super::patches::Patches;
use super::paths::Named;
use super::plan::{Plan, Values};
use super::release::{Installer, Release};
use super::signs::Sign;
use super::sources::{Sources, list_resources};
use super::tools::Tools;
use super::unrendered::{Gaps, Unrendered};
use super::{argo, flux};
use crate::kubernetes::ObjectRef;
use crate::manifests::boundary::Boundary;
use crate::manifests::document::Document;
use crate::manifests::parallel::map_in_batches;
use crate::manifests::set::ManifestSet;
use crate::yaml::{Location, Position, Span};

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
}

#[derive(Debug, Default)]
pub(crate) struct RenderOptions {
    /// The namespace of objects that name none.
    pub(crate) namespace: Option<String>,
    pub(crate) boundary: Boundary,
    pub(crate) allows_download: bool,
    /// True if no program may be started.
    pub(crate) is_off: bool,
    /// From the command line, for every chart.
    pub(crate) typed: ChartValues,
    /// From the settings, by the canonical folder of a chart; a chart may have several.
    pub(crate) charts: Vec<(PathBuf, ChartValues)>,
    /// Canonical paths. If given, renderings that depend on none of them are left out.
    pub(crate) changed: Option<BTreeSet<PathBuf>>,
}

impl RenderOptions {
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
    pub(crate) gaps: Gaps,
    pub(crate) patches: Patches,
    /// True if there were overlays or charts, rendered or not.
    pub(crate) has_sources: bool,
}

impl Project {
    pub(crate) fn read(sources: Sources, options: &RenderOptions) -> Self {
        let Sources { mut files, overlays, charts, errors, mut links_out, absent } = sources;
        let has_sources = !overlays.is_empty() || !charts.is_empty();
        let signs = map_in_batches(&overlays, 1, |overlay| overlay.sign(options.allows_download));
        let (unrelated, related): (Vec<_>, Vec<_>) =
            overlays.iter().zip(signs).partition(|(_, sign)| *sign == Sign::Absent);
        // They need no build, but may hold a Namespace or a HelmRepository that others depend on.
        files.extend(list_resources(unrelated.iter().map(|(overlay, _)| *overlay)));
        let mut plain = ManifestSet::read_listed(&files, errors, options.namespace.as_deref());
        plain.absent = absent;
        let mut run = Run {
            options,
            tools: Tools::new(options.allows_download),
            plain,
            renderings: Vec::new(),
            unrendered: Vec::new(),
            installed: BTreeSet::new(),
            installers: HashSet::new(),
        };
        run.build_overlays(&related);
        // Releases come first: a chart that one installs is not rendered with its defaults too.
        let mut next = run.renderings.len() + 1;
        run.render_releases(0);
        run.render_charts(&charts);
        for _ in 0..MAX_NESTING {
            let first = std::mem::replace(&mut next, run.renderings.len() + 1);
            run.render_releases(first);
        }
        let sets = std::iter::once(&run.plain).chain(run.renderings.iter().map(|(set, _)| set));
        let patches = Patches::read(sets, &options.boundary);
        let affected = run.renderings.into_iter().filter(|(_, is_affected)| *is_affected);
        let renderings = affected.map(|(set, _)| set).collect();
        let mut gaps = Gaps::new(&run.unrendered);
        links_out.retain(|link| link.file.as_deref().is_some_and(|file| options.is_changed(Path::new(file))));
        gaps.errors.extend(links_out);
        Self { plain: run.plain, renderings, gaps, patches, has_sources }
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

/// A chart to render.
struct Job {
    title: String,
    location: Location,
    release: Release,
}

struct Run<'a> {
    options: &'a RenderOptions,
    tools: Tools,
    plain: ManifestSet,
    /// Each with whether a changed file affects it.
    renderings: Vec<(ManifestSet, bool)>,
    unrendered: Vec<Unrendered>,
    /// The folders of the charts that releases install.
    installed: BTreeSet<PathBuf>,
    /// The releases of earlier levels: an app of apps may list itself.
    installers: HashSet<ObjectRef>,
}

impl Run<'_> {
    fn build_overlays(&mut self, overlays: &[(&Overlay, Sign)]) {
        let (tools, namespace) = (&self.tools, self.options.namespace.as_deref());
        let built = map_in_batches(overlays, 1, |(overlay, _)| {
            overlay.build(tools).map(|text| ManifestSet::of_rendering(&text, overlay.origin(), namespace))
        });
        for ((overlay, sign), result) in overlays.iter().zip(built) {
            let mut inputs = overlay.scan.inputs.iter().map(|input| &input.file).chain(&overlay.scan.charts);
            let is_affected = inputs.any(|input| self.options.is_changed(&input.real));
            match result {
                Ok(set) => self.renderings.push((set, is_affected)),
                Err(obstacle) if is_affected => {
                    let (title, location) = ("the overlay".to_owned(), overlay.file.start());
                    self.unrendered.push(Unrendered { title, location, sign: *sign, obstacle, is_external: false });
                }
                Err(_) => {}
            }
        }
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
                for job in read_releases(document, set, &nearest, &self.options.boundary) {
                    let chart = job.release.plan.as_ref().ok().and_then(Plan::local_chart);
                    self.installed.extend(chart.map(|chart| chart.folder.real.clone()));
                    if *is_affected || is_changed(self.options, &job) {
                        jobs.push(job);
                    }
                }
            }
        }
        self.installers.extend(names);
        self.render(jobs);
    }

    fn render_charts(&mut self, charts: &[Chart]) {
        let mut jobs = Vec::new();
        for chart in charts.iter().filter(|chart| !chart.is_library) {
            for values in self.list_values(chart) {
                let release = values.release.as_ref().unwrap_or(&chart.name);
                let namespace = values.namespace.as_deref().or(self.options.namespace.as_deref());
                let mut plan = Plan::new(ChartSource::Local(chart.clone()), release, namespace.unwrap_or_default());
                let files = values.files.iter().filter_map(|file| Named::new(file, &self.options.boundary));
                plan.values.extend(files.map(Values::File));
                plan.values.extend(values.set.iter().map(|assignment| Values::of_flag(assignment)));
                let release = Release::new("", &[], Ok(plan));
                jobs.push(Job { title: "the chart".to_owned(), location: chart.file().start(), release });
            }
        }
        jobs.retain(|job| is_changed(self.options, job));
        self.render(jobs);
    }

    /// Lists the sets of values that a chart is rendered with. `--values` replaces the settings; `--set` adds to them.
    fn list_values(&self, chart: &Chart) -> Vec<ChartValues> {
        let typed = &self.options.typed;
        let written = self.options.charts.iter().filter(|(folder, _)| *folder == chart.folder.real);
        let mut all: Vec<ChartValues> = written.map(|(_, values)| values.clone()).collect();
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
        // Only a download can show that somebody else's chart holds no Redis.
        jobs.retain(|job| job.release.sign > Sign::Absent || (is_external(job) && self.options.allows_download));
        let (tools, is_off) = (&self.tools, self.options.is_off);
        let rendered = map_in_batches(&jobs, 1, |job| -> Result<ManifestSet, Obstacle> {
            let plan = job.release.plan.as_ref().map_err(Obstacle::clone)?;
            if is_off {
                return Err(Obstacle::Unsupported("rendering is turned off".to_owned()));
            }
            let text = plan.render(tools)?;
            Ok(ManifestSet::of_rendering(&text, plan.origin(job.location.clone()), Some(&plan.namespace)))
        });
        for (job, result) in jobs.into_iter().zip(rendered) {
            match result {
                Ok(set) => self.renderings.push((set, true)),
                Err(obstacle) => {
                    let (is_external, sign) = (is_off || is_external(&job), job.release.sign);
                    let Job { title, location, .. } = job;
                    self.unrendered.push(Unrendered { title, location, sign, obstacle, is_external });
                }
            }
        }
    }
}

fn is_external(job: &Job) -> bool {
    job.release.plan.as_ref().ok().and_then(Plan::local_chart).is_none()
}

fn is_changed(options: &RenderOptions, job: &Job) -> bool {
    options.is_changed(Path::new(&*job.location.file))
        || job.release.plan.as_ref().is_ok_and(|plan| plan.inputs().iter().any(|input| options.is_changed(input)))
}

/// Reads the charts that an object installs; none if it is of another API group.
fn read_releases(document: &Document, set: &ManifestSet, sets: &[&ManifestSet], boundary: &Boundary) -> Vec<Job> {
    let object = layer_of(document, set.origin());
    let start = Position { line: document.line, ..Position::START };
    let traced = set.origin().and_then(|_| object.locate(&["kind".to_owned()], None));
    let location = traced.unwrap_or_else(|| Location { file: document.file.clone(), span: Span::at(start) });
    let installer = Installer { name: &document.name, object, location, sets, boundary };
    let releases = match (document.name.group(), document.name.kind.as_str()) {
        ("helm.toolkit.fluxcd.io" | "helm.fluxcd.io", "HelmRelease") => vec![flux::read_helm_release(&installer)],
        ("helm.cattle.io", "HelmChart") => vec![flux::read_k3s_chart(&installer)],
        ("argoproj.io", "Application") => argo::read_application(&installer, &installer.object),
        ("argoproj.io", "ApplicationSet") => argo::read_application_set(&installer),
        _ => Vec::new(),
    };
    let mut jobs = Vec::with_capacity(releases.len());
    for release in releases {
        jobs.push(Job { title: document.name.to_string(), location: installer.location.clone(), release });
    }
    jobs
}
