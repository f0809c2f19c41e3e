//! Finds the releases that need no rendering, because neither their charts nor the charts' dependencies can produce an
//! object that the rules check.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::chart::{LocalChart, read_declared_dependency_entries};
use super::helm_invocation::HelmInvocation;
use crate::engine::list_all_service_names;
use crate::manifests::render::chart_store::archive_limits::{check_archive_limits, is_packaged_subchart};
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::sources::signs::RedisLikelihood;
use crate::manifests::render::tools::command::RenderTools;
use crate::manifests::render::tools::vetted_copy::{ChartFile, ChartFiles};
use crate::manifests::set::ManifestSet;

/// Substrings of the `apiVersion` of the Argo CD, Flux and k3s objects that deploy other objects.
const GITOPS_API_VERSIONS: [&str; 3] = ["argoproj.io/v1", "fluxcd.io/v", "helm.cattle.io/v"];
/// The line that declares a Namespace. A chart with this line is rendered, because a Namespace's labels may select the
/// policy of another release.
const NAMESPACE_KIND_LINE: &str = "kind: Namespace";

/// A chart whose files and dependencies neither mention Redis nor render a GitOps release.
#[derive(Clone, Default)]
pub(crate) struct RedisFreeChart {
    /// The error for the chart's first dependency that would have to be downloaded; `None` if all are available.
    pub(crate) missing_dependency: Option<RenderError>,
    /// True if the chart has an unavailable dependency that no values can disable, so that running Helm is pointless.
    pub(crate) is_always_incomplete: bool,
}

/// The cached results of checking charts for Redis, by each chart's canonical folder.
#[derive(Default)]
pub(crate) struct RedisFreeChartCache(BTreeMap<PathBuf, Option<RedisFreeChart>>);

impl RedisFreeChartCache {
    /// Returns `Some` if the release certainly runs no Redis; `None` if only a run of Helm can show that.
    pub(crate) fn check_if_redis_free(
        &mut self,
        invocation: &HelmInvocation,
        tools: &RenderTools,
    ) -> Option<RedisFreeChart> {
        let chart = invocation.local_chart()?;
        if [&invocation.release, &invocation.namespace, &invocation.read_values_and_post_renderers_as_text()]
            .iter()
            .any(|text| mentions_redis_or_gitops_api(text))
        {
            return None;
        }
        self.0
            .entry(chart.folder.canonical.clone())
            .or_insert_with(|| check_chart_and_dependencies_are_redis_free(chart, tools))
            .clone()
    }
}

/// Returns true if a Redis server has a Service with a name such as `cache`, so that a client can connect without
/// mentioning Redis.
pub(crate) fn has_redis_service_not_named_after_redis(set: &ManifestSet) -> bool {
    set.redis_workloads().iter().any(|server| {
        let services = list_all_service_names(&server.workload, server.object(), server.inventory());
        services.iter().any(|name| RedisLikelihood::from_text(name) == RedisLikelihood::Absent)
    })
}

fn check_chart_and_dependencies_are_redis_free(top_chart: &LocalChart, tools: &RenderTools) -> Option<RedisFreeChart> {
    let (mut pending, mut visited) = (vec![top_chart.clone()], BTreeSet::new());
    let mut redis_free_chart = RedisFreeChart::default();
    while let Some(chart) = pending.pop() {
        if !visited.insert(chart.folder.canonical.clone()) {
            continue;
        }
        pending.extend(unpack_subcharts_if_files_are_redis_free(&chart, tools)?);
        pending.extend(chart.list_local_dependency_folders().into_iter().map(LocalChart::from_folder));
        for remote in chart.unvendored_remote_dependencies() {
            match tools.find_or_download_chart(remote) {
                Ok(pulled) => pending.push(LocalChart::from_folder(pulled.folder)),
                Err(RenderError::NeedsDownload(_)) => {
                    redis_free_chart.missing_dependency.get_or_insert_with(|| {
                        RenderError::NeedsDownload(format!("chart {}", remote.format_name_and_version()))
                    });
                    redis_free_chart.is_always_incomplete |= is_dependency_always_enabled(top_chart, &remote.name);
                }
                Err(_) => return None,
            }
        }
    }
    Some(redis_free_chart)
}

fn is_dependency_always_enabled(chart: &LocalChart, dependency: &str) -> bool {
    read_declared_dependency_entries(chart).iter().any(|declaration| {
        declaration.scalar_text_at("name") == dependency
            && declaration.subtree_at_path("condition").is_none()
            && declaration.subtree_at_path("tags").is_none()
    })
}

/// Unpacks and returns the packaged subcharts of a chart; `None` if any other file may be relevant to Redis, or a file
/// can't be read.
fn unpack_subcharts_if_files_are_redis_free(chart: &LocalChart, tools: &RenderTools) -> Option<Vec<LocalChart>> {
    let listed = ChartFiles::list_in_chart(&chart.folder, &[]);
    if listed.refusal.is_some() || chart.lacks_local_dependency() || chart.may_render_applications_or_helm_releases() {
        return None;
    }
    let mut packaged = Vec::new();
    for ChartFile { path, file } in &listed.files {
        let name = path.to_string_lossy();
        // An environment's values file is skipped here, since it affects only the release that uses it.
        if name.ends_with(".md") || name.starts_with("values-") {
            continue;
        }
        if is_packaged_subchart(path) {
            check_archive_limits(&file.canonical).ok()?;
            packaged.push(LocalChart::from_folder(tools.unpack_chart_if_archive(file).ok()?));
        } else if file
            .read_text()
            .is_some_and(|text| mentions_redis_or_gitops_api(&text) || text.contains(NAMESPACE_KIND_LINE))
        {
            return None;
        }
    }
    Some(packaged)
}

fn mentions_redis_or_gitops_api(text: &str) -> bool {
    RedisLikelihood::from_text(text) > RedisLikelihood::Absent
        || GITOPS_API_VERSIONS.iter().any(|version| text.contains(version))
}
