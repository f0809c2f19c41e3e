//! Renders a release from a local chart folder if the release installs the published version of that same chart.

use super::chart::{ChartSource, LocalChart, read_declared_dependency_entries};
use super::helm_invocation::HelmInvocation;
use super::loose_values::count_keys_unknown_to_chart;
use super::public_charts::is_third_party_chart;
use crate::manifests::assumption::RenderAssumption;
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::chart_store::store::{ChartMatchQuality, list_publishers_from_chart_yaml_urls};
use crate::manifests::render::chart_store::version::{VersionRange, parse_version};
use crate::manifests::render::gitops::release::DeclaredRelease;
use crate::manifests::render::options::RenderOptions;
use crate::manifests::render::sources::bundled::is_public_chart_with_redis;
use crate::manifests::render::trace::layer::YamlLayer;

/// Replaces a release's remote chart with the repository's only chart of that name, unless the published chart is
/// available locally or can be downloaded.
pub(crate) fn replace_unavailable_remote_chart_with_its_source(
    release: &mut DeclaredRelease,
    charts: &[LocalChart],
    options: &RenderOptions,
) {
    let (Ok(invocation), Some(ChartSource::Remote(remote))) = (&mut release.invocation, &release.chart) else { return };
    let namesakes: Vec<&LocalChart> = charts.iter().filter(|chart| chart.name == remote.chart_name()).collect();
    let &[chart] = namesakes.as_slice() else { return };
    let is_available = (options.allows_download && remote.source_object_name_if_absent_from_manifests().is_none())
        || options
            .store
            .choose_stored_chart_closest_to_request(remote)
            .is_some_and(|choice| choice.fit != ChartMatchQuality::SameNameOnly);
    let Some(fields) = YamlLayer::read_documents(&chart.chart_yaml_file()).pop() else { return };
    if is_available || !is_source_of_published_chart(chart, &fields, remote, invocation) {
        return;
    }
    // The message omits the version if both versions are equal, so that it stays comparable across a commit that raises
    // both.
    let title = if fields.scalar_text_at("version") == remote.version {
        chart.name.clone()
    } else {
        remote.format_name_and_version()
    };
    let text = format!("that chart {title} renders like its source in this repository");
    let way =
        if is_requested_version_and_publisher(&fields, remote) { None } else { Some(remote.describe_way_to_get_it()) };
    invocation
        .caveats
        .substitute_chart_assumptions
        .push(RenderAssumption::that_substitute_chart_renders_the_same(text, way));
    invocation.chart = ChartSource::Local(chart.clone());
    release.chart = Some(invocation.chart.clone());
}

/// Returns true if a chart has a version that `remote` accepts, and names no other publisher.
fn is_requested_version_and_publisher(chart_yaml: &YamlLayer, remote: &RemoteChart) -> bool {
    let version = parse_version(&chart_yaml.scalar_text_at("version"));
    let publishers = list_publishers_from_chart_yaml_urls(chart_yaml);
    VersionRange::parse(&remote.version).zip(version).is_some_and(|(range, version)| range.allows(&version))
        && (publishers.is_empty() || remote.address_names_any_of_publishers(&publishers))
}

/// Returns true if `chart` is the source of the published chart `remote`, rather than a wrapper of it or an unrelated
/// chart of the same name.
fn is_source_of_published_chart(
    chart: &LocalChart,
    chart_yaml: &YamlLayer,
    remote: &RemoteChart,
    invocation: &HelmInvocation,
) -> bool {
    if chart.is_library
        || is_third_party_chart(chart)
        || read_declared_dependency_entries(chart)
            .iter()
            .any(|dependency| dependency.scalar_text_at("name") == chart.name)
    {
        return false;
    }
    if remote.address_names_any_of_publishers(&list_publishers_from_chart_yaml_urls(chart_yaml)) {
        return true;
    }
    !is_public_chart_with_redis(&chart.name)
        && invocation.read_user_values_as_yaml_maps().iter().all(|layer| {
            count_keys_unknown_to_chart(chart, &layer.value) * 4
                <= layer.value.as_object().map_or(0, serde_json::Map::len)
        })
}
