//! The shared state of the search for unrendered Redis: the files that are not manifests, and what is known about
//! charts and values files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use crate::manifests::files::{CHART, has_extension, parent_folder};
use crate::manifests::render::helm::actions::{ACTION_MASK, overwrite_go_template_actions_with_filler};
use crate::manifests::render::helm::chart::{ChartSource, LocalChart};
use crate::manifests::render::helm::helm_invocation::{HelmInvocation, ValuesArgument};
use crate::manifests::render::helm::rendered_again::HelmRelease;
use crate::manifests::render::options::RenderOptions;
use crate::manifests::render::project::Project;
use crate::manifests::render::sources::bundled::{
    has_dependency_with_enabled_bundled_redis, has_enabled_bundled_redis, parse_chart_name,
    values_disable_or_replace_bundled_redis,
};
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::sources::signs::RedisLikelihood;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::manifests::set::ManifestSet;
use crate::yaml::Location;

/// The maximum size of a file that is searched for Redis. A larger file is taken to contain data.
pub(super) const MAX_SEARCHED_FILE_BYTES: u64 = 1 << 20;

pub(super) struct UnrenderedRedisSearch<'a> {
    pub(super) project: &'a Project,
    pub(super) options: &'a RenderOptions,
    pub(super) charts: &'a [LocalChart],
    pub(super) files: Vec<ReadablePath>,
    /// The canonical paths of the values files that a release uses.
    pub(super) used_values_files: BTreeSet<PathBuf>,
    /// The helmfile and Terraform releases that install a chart of the repository.
    pub(super) local_chart_releases: Vec<HelmRelease>,
    pub(super) tool_values: ValuesFilesByHelmfileOrTerraformFile,
}

/// Maps each helmfile or Terraform file to the values files of its releases that may run Redis. All paths are
/// canonical.
#[derive(Default)]
pub(super) struct ValuesFilesByHelmfileOrTerraformFile(pub(super) BTreeMap<PathBuf, BTreeSet<PathBuf>>);

impl ValuesFilesByHelmfileOrTerraformFile {
    pub(super) fn add_values_files_of(&mut self, release: &HelmfileOrTerraformRelease) {
        let files = release.files.iter().map(|values| values.canonical.clone());
        self.0.entry(release.file.canonical.clone()).or_default().extend(files);
    }
}

/// A Helm release that is defined for helmfile or Terraform, which Plimsoll does not run.
pub(super) struct HelmfileOrTerraformRelease<'a> {
    /// The file that defines the release.
    pub(super) file: &'a ReadablePath,
    /// The address or path of the chart; the name of the release if the chart is computed.
    pub(super) chart: String,
    pub(super) files: Vec<ReadablePath>,
    pub(super) inline: Vec<YamlLayer>,
    /// True if Helm receives exactly `files` and then `inline` as values, without templating or other inputs.
    pub(super) is_literal: bool,
}

impl<'a> UnrenderedRedisSearch<'a> {
    pub(super) fn new(
        project: &'a Project,
        options: &'a RenderOptions,
        charts: &'a [LocalChart],
        non_manifest_files: &[PathBuf],
    ) -> Self {
        let mut files = Vec::new();
        for path in non_manifest_files.iter().filter(|path| !has_extension(path, &["json"])) {
            if fs::metadata(path).is_ok_and(|metadata| metadata.is_file() && metadata.len() <= MAX_SEARCHED_FILE_BYTES)
            {
                files.extend(ReadablePath::new(path, &options.boundary));
            }
        }
        files.sort_by(|first, second| first.display_path.cmp(&second.display_path));
        Self {
            project,
            options,
            charts,
            files,
            used_values_files: project.inputs.clone(),
            local_chart_releases: Vec::new(),
            tool_values: ValuesFilesByHelmfileOrTerraformFile::default(),
        }
    }

    pub(super) fn parent_folder_of(&self, file: &ReadablePath) -> Option<ReadablePath> {
        ReadablePath::new(&parent_folder(&file.display_path), &self.options.boundary)
    }

    /// Lists the values files that no release uses.
    pub(super) fn list_unused_values_files(&self) -> impl Iterator<Item = &ReadablePath> {
        self.files.iter().filter(|file| {
            has_extension(&file.display_path, &["yaml", "yml"]) && !self.used_values_files.contains(&file.canonical)
        })
    }

    /// Lists the project's manifest sets that were rendered from `chart`.
    pub(super) fn list_renderings(&self, chart: &LocalChart) -> Vec<&'a ManifestSet> {
        let mut sets: Vec<&ManifestSet> = self.project.renderings.iter().collect();
        sets.retain(|set| {
            let folder = set.origin().and_then(|origin| origin.chart.as_ref());
            folder.is_some_and(|folder| folder.canonical == chart.folder.canonical)
        });
        sets
    }

    /// Converts a helmfile or Terraform release to a `HelmRelease`, so that `fix` also verifies its chart edits against
    /// this release; `None` unless the chart is in the repository.
    pub(super) fn to_helm_release_if_chart_is_local(
        &self,
        release: &HelmfileOrTerraformRelease,
        title: String,
        anchor: Location,
    ) -> Option<HelmRelease> {
        let chart = match self
            .parent_folder_of(release.file)?
            .join_existing(&release.chart)
            .filter(|folder| folder.join_existing(CHART).is_some())
        {
            Some(folder) => LocalChart::from_folder(folder),
            // If the chart's path is computed, only the chart's name is known.
            None if release.chart.contains(ACTION_MASK) || !release.chart.contains('/') => {
                let name = release.chart.rsplit('/').next()?;
                self.charts.iter().find(|chart| chart.folder.canonical.ends_with(name))?.clone()
            }
            None => return None,
        };
        let name = chart.name.clone();
        let mut invocation = HelmInvocation::new(ChartSource::Local(chart), &name, "");
        invocation.values.extend(release.files.iter().cloned().map(ValuesArgument::File));
        invocation.values.extend(
            release.inline.iter().map(|layer| ValuesArgument::Inline(YamlLayer::new(Arc::clone(&layer.value), None))),
        );
        Some(HelmRelease::new_unrendered(title, anchor, invocation, release.is_literal))
    }

    /// Returns true if the chart or the values of a helmfile or Terraform release suggest a Redis server.
    pub(super) fn may_run_redis(&self, release: &HelmfileOrTerraformRelease) -> bool {
        let mut values = release.inline.clone();
        values.extend(release.files.iter().flat_map(read_values_with_template_syntax_masked));
        if RedisLikelihood::from_chart_or_image_name(parse_chart_name(&release.chart)) == RedisLikelihood::Server
            || values.iter().any(|layer| RedisLikelihood::from_chart_values(&layer.value).is_server_likely())
        {
            return true;
        }
        let folder = self.parent_folder_of(release.file).and_then(|folder| folder.join_existing(&release.chart));
        let Some(chart) = folder.filter(|folder| folder.join_existing(CHART).is_some()).map(LocalChart::from_folder)
        else {
            return has_enabled_bundled_redis(&release.chart, &values);
        };
        let is_on = !values.iter().any(|layer| values_disable_or_replace_bundled_redis(&layer.value));
        // A skipped copy of a third-party chart has no rendering, so its files decide whether it has a Redis server.
        let is_skipped = self.charts.iter().all(|known_chart| known_chart.folder.canonical != chart.folder.canonical);
        let is_unaffected = self.options.changed.is_some() && self.list_renderings(&chart).is_empty();
        let has_server = ((is_skipped || is_unaffected) && chart.cached_redis_likelihood().is_server_likely())
            || self.list_renderings(&chart).into_iter().any(has_redis_workload_or_unjudged_object);
        has_dependency_with_enabled_bundled_redis(&chart, &values) || (is_on && has_server)
    }
}

pub(super) fn has_redis_workload_or_unjudged_object(set: &ManifestSet) -> bool {
    !set.unjudged.is_empty() || !set.redis_workloads().is_empty()
}

/// Reads a values file that may be a helmfile or Terraform template.
pub(super) fn read_values_with_template_syntax_masked(file: &ReadablePath) -> Vec<YamlLayer> {
    parse_values_with_template_syntax_masked(file, &file.read_text().unwrap_or_default())
}

pub(super) fn parse_values_with_template_syntax_masked(file: &ReadablePath, text: &str) -> Vec<YamlLayer> {
    let masked = overwrite_go_template_actions_with_filler(text);
    let lines: Vec<&str> =
        masked.lines().map(|line| if line.trim_start().starts_with("%{") { "" } else { line }).collect();
    YamlLayer::parse_documents(&lines.join("\n"), file.display_name())
}
