//! The shared state of the search for unrendered Redis: the files that are not manifests, and what is known about
//! charts and values files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use crate::manifests::files::{CHART, folder_of, has_ending};
use crate::manifests::render::helm::actions::{MASK, mask_actions};
use crate::manifests::render::helm::chart::{Chart, ChartSource};
use crate::manifests::render::helm::helm_invocation::{HelmInvocation, Values};
use crate::manifests::render::helm::rendered_again::HelmRelease;
use crate::manifests::render::options::RenderOptions;
use crate::manifests::render::project::Project;
use crate::manifests::render::sources::bundled::{bundles_server, depends_on_bundle, name_chart, turns_off};
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::sources::signs::Sign;
use crate::manifests::render::trace::layer::Layer;
use crate::manifests::set::ManifestSet;
use crate::yaml::Location;

/// The size limit for a searched file. A larger file is assumed to contain data.
pub(super) const MAX_BYTES: u64 = 1 << 20;

pub(super) struct Inventory<'a> {
    pub(super) project: &'a Project,
    pub(super) options: &'a RenderOptions,
    pub(super) charts: &'a [Chart],
    pub(super) files: Vec<Named>,
    /// The canonical paths of the values files that a release uses.
    pub(super) used: BTreeSet<PathBuf>,
    /// The helmfile and Terraform releases that install a chart of the repository.
    pub(super) readers: Vec<HelmRelease>,
    pub(super) tool_values: ToolValues,
}

/// Maps each helmfile or Terraform file to the values files of its releases that may run Redis. All paths are
/// canonical.
#[derive(Default)]
pub(super) struct ToolValues(pub(super) BTreeMap<PathBuf, BTreeSet<PathBuf>>);

impl ToolValues {
    pub(super) fn add(&mut self, release: &ToolRelease) {
        let files = release.files.iter().map(|values| values.real.clone());
        self.0.entry(release.file.real.clone()).or_default().extend(files);
    }
}

/// A Helm release that is defined for helmfile or Terraform, which Plimsoll does not run.
pub(super) struct ToolRelease<'a> {
    /// The file that defines the release.
    pub(super) file: &'a Named,
    /// The address or path of the chart; the name of the release if the chart is computed.
    pub(super) chart: String,
    pub(super) files: Vec<Named>,
    pub(super) inline: Vec<Layer>,
    /// True if Helm receives exactly `files` and then `inline` as values, without templating or other inputs.
    pub(super) is_literal: bool,
}

impl<'a> Inventory<'a> {
    pub(super) fn new(
        project: &'a Project,
        options: &'a RenderOptions,
        charts: &'a [Chart],
        paths: &[PathBuf],
    ) -> Self {
        let mut files = Vec::new();
        for path in paths.iter().filter(|path| !has_ending(path, &["json"])) {
            if fs::metadata(path).is_ok_and(|metadata| metadata.is_file() && metadata.len() <= MAX_BYTES) {
                files.extend(Named::new(path, &options.boundary));
            }
        }
        files.sort_by(|first, second| first.name.cmp(&second.name));
        Self {
            project,
            options,
            charts,
            files,
            used: project.inputs.clone(),
            readers: Vec::new(),
            tool_values: ToolValues::default(),
        }
    }

    pub(super) fn folder_of(&self, file: &Named) -> Option<Named> {
        Named::new(&folder_of(&file.name), &self.options.boundary)
    }

    /// Lists the values files that no release uses.
    pub(super) fn list_unused(&self) -> impl Iterator<Item = &Named> {
        self.files.iter().filter(|file| has_ending(&file.name, &["yaml", "yml"]) && !self.used.contains(&file.real))
    }

    /// Lists the renderings of a chart.
    pub(super) fn list_renderings(&self, chart: &Chart) -> Vec<&'a ManifestSet> {
        let mut sets: Vec<&ManifestSet> = self.project.renderings.iter().collect();
        sets.retain(|set| {
            let folder = set.origin().and_then(|origin| origin.chart.as_ref());
            folder.is_some_and(|folder| folder.real == chart.folder.real)
        });
        sets
    }

    /// Converts a helmfile or Terraform release to a `HelmRelease`, so that `fix` also verifies its chart edits against
    /// this release; `None` unless the chart is in the repository.
    pub(super) fn find_reader(&self, release: &ToolRelease, title: String, anchor: Location) -> Option<HelmRelease> {
        let chart =
            match self.folder_of(release.file)?.join(&release.chart).filter(|folder| folder.join(CHART).is_some()) {
                Some(folder) => Chart::read(folder),
                // If the chart's path is computed, only the chart's name is known.
                None if release.chart.contains(MASK) || !release.chart.contains('/') => {
                    let name = release.chart.rsplit('/').next()?;
                    self.charts.iter().find(|chart| chart.folder.real.ends_with(name))?.clone()
                }
                None => return None,
            };
        let name = chart.name.clone();
        let mut invocation = HelmInvocation::new(ChartSource::Local(chart), &name, "");
        invocation.values.extend(release.files.iter().cloned().map(Values::File));
        invocation
            .values
            .extend(release.inline.iter().map(|layer| Values::Inline(Layer::new(Arc::clone(&layer.value), None))));
        Some(HelmRelease::unrendered(title, anchor, invocation, release.is_literal))
    }

    /// Returns true if a release may run Redis.
    pub(super) fn is_suspect(&self, release: &ToolRelease) -> bool {
        let mut values = release.inline.clone();
        values.extend(release.files.iter().flat_map(read_values));
        if Sign::of_name(name_chart(&release.chart)) == Sign::Server
            || values.iter().any(|layer| Sign::of_values(&layer.value).is_likely())
        {
            return true;
        }
        let folder = self.folder_of(release.file).and_then(|folder| folder.join(&release.chart));
        let Some(chart) = folder.filter(|folder| folder.join(CHART).is_some()).map(Chart::read) else {
            return bundles_server(&release.chart, &values);
        };
        let is_on = !values.iter().any(|layer| turns_off(&layer.value));
        // A copy of a third-party chart is not rendered with its defaults.
        let is_skipped = self.options.follows_deployments()
            && self.charts.iter().all(|known_chart| known_chart.folder.real != chart.folder.real);
        let is_unaffected = self.options.changed.is_some() && self.list_renderings(&chart).is_empty();
        let has_server = ((is_skipped || is_unaffected) && chart.sign().is_likely())
            || self.list_renderings(&chart).into_iter().any(holds_redis);
        depends_on_bundle(&chart, &values) || (is_on && has_server)
    }
}

pub(super) fn holds_redis(set: &ManifestSet) -> bool {
    !set.unjudged.is_empty() || !set.workloads().is_empty()
}

/// Reads a values file that may be a helmfile or Terraform template.
pub(super) fn read_values(file: &Named) -> Vec<Layer> {
    parse_values(file, &file.read().unwrap_or_default())
}

pub(super) fn parse_values(file: &Named, text: &str) -> Vec<Layer> {
    let masked = mask_actions(text);
    let lines: Vec<&str> =
        masked.lines().map(|line| if line.trim_start().starts_with("%{") { "" } else { line }).collect();
    Layer::of_text(&lines.join("\n"), file.label())
}
