//! Finds the releases that need no rendering: their charts have dependencies, but none of these can add anything to judge.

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

/// Parts of the versions of objects that deploy something.
const DEPLOYERS: [&str; 3] = ["argoproj.io/v1", "fluxcd.io/v", "helm.cattle.io/v"];
/// Its labels may choose the policy of another release.
const NAMESPACE: &str = "kind: Namespace";

/// A chart whose files and dependencies neither mention Redis nor make a release.
#[derive(Clone, Default)]
pub(crate) struct Unrelated {
    /// The first dependency that is not at hand.
    pub(crate) missing: Option<Obstacle>,
    /// True if no values turn such a dependency off. A rendering without it and without a server is never used.
    pub(crate) is_always_incomplete: bool,
}

/// The result for each chart so far, by its folder.
#[derive(Default)]
pub(crate) struct UnrelatedCharts(BTreeMap<PathBuf, Option<Unrelated>>);

impl UnrelatedCharts {
    /// Returns `None` if only Helm can tell.
    pub(crate) fn find(&mut self, invocation: &HelmInvocation, tools: &Tools) -> Option<Unrelated> {
        let chart = invocation.local_chart()?;
        if [&invocation.release, &invocation.namespace, &invocation.read_values()].iter().any(|text| may_matter(text)) {
            return None;
        }
        self.0.entry(chart.folder.real.clone()).or_insert_with(|| search_chart(chart, tools)).clone()
    }
}

/// Returns true if a server has a Service such as `cache`, which a client can name without a word of Redis.
pub(crate) fn may_have_unmarked_client(set: &ManifestSet) -> bool {
    set.workloads().iter().any(|server| {
        let services = list_all_service_names(&server.workload, server.object(), server.inventory());
        services.iter().any(|name| Sign::of_text(name) == Sign::Absent)
    })
}

fn search_chart(top: &Chart, tools: &Tools) -> Option<Unrelated> {
    let (mut waiting, mut seen) = (vec![top.clone()], BTreeSet::new());
    let mut unrelated = Unrelated::default();
    while let Some(chart) = waiting.pop() {
        if !seen.insert(chart.folder.real.clone()) {
            continue;
        }
        waiting.extend(search_files(&chart, tools)?);
        waiting.extend(chart.local_dependencies().into_iter().map(Chart::read));
        for remote in chart.remote_dependencies() {
            match tools.pull(remote) {
                Ok(pulled) => waiting.push(Chart::read(pulled.folder)),
                Err(Obstacle::Download(_)) => {
                    unrelated.missing.get_or_insert_with(|| Obstacle::Download(format!("chart {}", remote.title())));
                    unrelated.is_always_incomplete |= is_always_on(top, &remote.name);
                }
                Err(_) => return None,
            }
        }
    }
    Some(unrelated)
}

fn is_always_on(chart: &Chart, dependency: &str) -> bool {
    list_dependencies(chart).iter().any(|written| {
        written.text("name") == dependency && written.below("condition").is_none() && written.below("tags").is_none()
    })
}

/// Returns the packaged charts among a chart's files; `None` if another file may matter, or one can't be read.
fn search_files(chart: &Chart, tools: &Tools) -> Option<Vec<Chart>> {
    let listed = ChartFiles::list(&chart.folder, &[]);
    if listed.refusal.is_some() || chart.lacks_local_dependency() || chart.may_install() {
        return None;
    }
    let mut packaged = Vec::new();
    for ChartFile { path, file } in &listed.files {
        let name = path.to_string_lossy();
        // The values of an environment count only for the release that names them.
        if name.ends_with(".md") || name.starts_with("values-") {
            continue;
        }
        if is_packaged_subchart(path) {
            check_archive(&file.real).ok()?;
            packaged.push(Chart::read(tools.unpack(file).ok()?));
        } else if file.read().is_some_and(|text| may_matter(&text) || text.contains(NAMESPACE)) {
            return None;
        }
    }
    Some(packaged)
}

fn may_matter(text: &str) -> bool {
    Sign::of_text(text) > Sign::Absent || DEPLOYERS.iter().any(|version| text.contains(version))
}
