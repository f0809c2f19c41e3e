//! Recognises the copies of public charts in a repository.

use super::chart::LocalChart;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::workload;

/// The names of folders that usually contain copies of third-party code.
pub(crate) const VENDOR_FOLDERS: [&str; 5] = ["vendor", "vendored", "third_party", "third-party", "upstream"];
/// Substrings of the URLs in the charts of Redis operators and Dragonfly, whose publishers are not in the table of
/// known charts.
const OTHER_PUBLISHERS: [&str; 3] = ["dragonflydb", "opstree", "ot-container-kit"];

/// Returns true if a chart in the repository is a copy of a third party's chart.
pub(crate) fn is_third_party_chart(chart: &LocalChart) -> bool {
    if chart.folder.display_path.iter().any(|folder| VENDOR_FOLDERS.iter().any(|vendor| folder == *vendor)) {
        return true;
    }
    let Some(fields) = YamlLayer::read_documents(&chart.chart_yaml_file()).pop() else { return false };
    // A user's wrapper chart is no copy, even if it repeats the home URL of the chart that it wraps.
    let is_wrapper = chart.folder.join_existing("templates").is_none()
        || fields
            .list_items_at("dependencies")
            .iter()
            .any(|dependency| chart.name.contains(&dependency.scalar_text_at("name")));
    let addresses = ["home", "sources", "maintainers"].map(|key| fields.value[key].to_string()).concat();
    let addresses = addresses.to_ascii_lowercase();
    let is_other = OTHER_PUBLISHERS.iter().any(|publisher| addresses.contains(publisher));
    !is_wrapper && (is_other || workload::KnownChart::mentions_known_publisher(&addresses))
}
