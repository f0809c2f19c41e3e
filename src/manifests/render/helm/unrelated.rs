//! Finds the releases that need no rendering, because neither their charts nor the charts' dependencies can produce an
//! object that the rules check.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::chart::{Chart, list_dependencies};
use super::helm_invocation::HelmInvocation;
use crate::engine::list_all_service_names;
use crate::manifests::render::chart_store::archive_limits::{check_archive, is_packaged_subchart};
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::sources::signs::Sign;
use crate::manifests::render::tools::command::Tools;
use crate::manifests::render::tools::vetted_copy::{ChartFile, ChartFiles};
use crate::manifests::set::ManifestSet;

/// Substrings of the `apiVersion` of the Argo CD, Flux and k3s objects that deploy other objects.
const GITOPS_API_VERSIONS: [&str; 3] = ["argoproj.io/v1", "fluxcd.io/v", "helm.cattle.io/v"];
/// The line that declares a Namespace. A chart with this line is rendered, because a Namespace's labels may select the
/// policy of another release.
const NAMESPACE_KIND_LINE: &str = "kind: Namespace";

/// A chart whose files and dependencies neither mention Redis nor render a GitOps release.
#[derive(Clone, Default)]
pub(crate) struct Unrelated {
    /// The error for the first dependency that is not available locally.
    pub(crate) missing: Option<Obstacle>,
    /// True if an unavailable dependency can't be disabled by any values. A rendering that lacks a dependency and has
    /// no Redis server is never used.
    pub(crate) is_always_incomplete: bool,
}

/// The cached results of checking charts for Redis, by each chart's canonical folder.
#[derive(Default)]
pub(crate) struct UnrelatedCharts(BTreeMap<PathBuf, Option<Unrelated>>);

impl UnrelatedCharts {
    /// Returns `Some` if the release certainly runs no Redis; `None` if only a run of Helm can show that.
    pub(crate) fn find(&mut self, invocation: &HelmInvocation, tools: &Tools) -> Option<Unrelated> {
        let chart = invocation.local_chart()?;
        if [&invocation.release, &invocation.namespace, &invocation.read_values()].iter().any(|text| may_matter(text)) {
            return None;
        }
        self.0.entry(chart.folder.real.clone()).or_insert_with(|| search_chart(chart, tools)).clone()
    }
}

/// Returns true if a Redis server has a Service with a name such as `cache`, so that a client can connect without
/// mentioning Redis.
pub(crate) fn may_have_unmarked_client(set: &ManifestSet) -> bool {
    set.workloads().iter().any(|server| {
        let services = list_all_service_names(&server.workload, server.object(), server.inventory());
        services.iter().any(|name| Sign::from_text(name) == Sign::Absent)
    })
}

fn search_chart(top_chart: &Chart, tools: &Tools) -> Option<Unrelated> {
    let (mut pending, mut visited) = (vec![top_chart.clone()], BTreeSet::new());
    let mut redis_free_chart = Unrelated::default();
    while let Some(chart) = pending.pop() {
        if !visited.insert(chart.folder.real.clone()) {
            continue;
        }
        pending.extend(search_files(&chart, tools)?);
        pending.extend(chart.local_dependencies().into_iter().map(Chart::read));
        for remote in chart.remote_dependencies() {
            match tools.pull(remote) {
                Ok(pulled) => pending.push(Chart::read(pulled.folder)),
                Err(Obstacle::Download(_)) => {
                    redis_free_chart
                        .missing
                        .get_or_insert_with(|| Obstacle::Download(format!("chart {}", remote.title())));
                    redis_free_chart.is_always_incomplete |= is_always_on(top_chart, &remote.name);
                }
                Err(_) => return None,
            }
        }
    }
    Some(redis_free_chart)
}

fn is_always_on(chart: &Chart, dependency: &str) -> bool {
    list_dependencies(chart).iter().any(|declaration| {
        declaration.text("name") == dependency
            && declaration.below("condition").is_none()
            && declaration.below("tags").is_none()
    })
}

/// Unpacks and returns the packaged subcharts of a chart; `None` if any other file may be relevant to Redis, or a file
/// can't be read.
fn search_files(chart: &Chart, tools: &Tools) -> Option<Vec<Chart>> {
    let listed = ChartFiles::list(&chart.folder, &[]);
    if listed.refusal.is_some() || chart.lacks_local_dependency() || chart.may_install() {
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
            check_archive(&file.real).ok()?;
            packaged.push(Chart::read(tools.unpack(file).ok()?));
        } else if file.read().is_some_and(|text| may_matter(&text) || text.contains(NAMESPACE_KIND_LINE)) {
            return None;
        }
    }
    Some(packaged)
}

fn may_matter(text: &str) -> bool {
    Sign::from_text(text) > Sign::Absent || GITOPS_API_VERSIONS.iter().any(|version| text.contains(version))
}
