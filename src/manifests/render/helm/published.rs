//! Renders a release from a local chart folder if the release installs the published version of that same chart.

use super::chart::{Chart, ChartSource, list_dependencies};
use super::helm_invocation::HelmInvocation;
use super::loose_values::count_unknown_keys;
use super::public_charts::is_copy;
use crate::manifests::assumption::Assumption;
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::chart_store::store::{Fit, list_publishers};
use crate::manifests::render::gitops::release::Release;
use crate::manifests::render::options::RenderOptions;
use crate::manifests::render::sources::bundled::is_public_name;
use crate::manifests::render::trace::layer::Layer;
use crate::rules::Ruleset;

/// Replaces a release's remote chart with the repository's only chart of that name, unless the published chart is
/// available locally or can be downloaded.
pub(crate) fn use_own_chart(release: &mut Release, charts: &[Chart], options: &RenderOptions) {
    let (Ok(invocation), Some(ChartSource::Remote(remote))) = (&mut release.invocation, &release.chart) else { return };
    let namesakes: Vec<&Chart> = charts.iter().filter(|chart| chart.name == remote.chart_name()).collect();
    let &[chart] = namesakes.as_slice() else { return };
    let is_available = (options.allows_download && remote.unread_source().is_none())
        || options.store.choose(remote).is_some_and(|choice| choice.fit != Fit::Namesake);
    let Some(fields) = Layer::of_file(&chart.file()).pop() else { return };
    if is_available || !is_source_of(chart, &fields, remote, invocation) {
        return;
    }
    // The message omits the version if both versions are equal, so that it stays comparable across a commit that raises
    // both.
    let title = if fields.text("version") == remote.version { chart.name.clone() } else { remote.title() };
    let text = format!("that chart {title} renders like its source in this repository");
    invocation.caveats.stand_ins.push(Assumption::of_stand_in(text));
    invocation.chart = ChartSource::Local(chart.clone());
    release.chart = Some(invocation.chart.clone());
    release.since = release.since.max(Some(Ruleset::V0_4));
}

/// Returns true if `chart` is the source of the published chart `remote`, rather than a wrapper of it or an unrelated
/// chart of the same name.
fn is_source_of(chart: &Chart, chart_yaml: &Layer, remote: &RemoteChart, invocation: &HelmInvocation) -> bool {
    if chart.is_library
        || is_copy(chart)
        || list_dependencies(chart).iter().any(|dependency| dependency.text("name") == chart.name)
    {
        return false;
    }
    if remote.is_from(&list_publishers(chart_yaml)) {
        return true;
    }
    !is_public_name(&chart.name)
        && invocation.list_layers().iter().all(|layer| {
            count_unknown_keys(chart, &layer.value) * 4 <= layer.value.as_object().map_or(0, serde_json::Map::len)
        })
}
