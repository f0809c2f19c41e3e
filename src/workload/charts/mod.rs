//! Recognises the Helm chart that rendered a workload, and maps settings to the chart's values keys.

mod directives;
mod foreign;
mod ignored;
mod keys;
mod named;
mod opstree;
mod presets;
mod table;
#[cfg(test)]
mod tests;

use serde_json::Value;

pub(crate) use self::directives::{DirectiveEdit, DirectiveForm, HelmDirectiveKeys};
pub(crate) use self::foreign::{IntendedEffect, MisplacedValue, UserReleaseValues};
use self::keys::SectionSelector;
pub(crate) use self::keys::{ChartMode, ChartSection, HelmValueEdit, KnownChart, ParentChart, RequiredHelmValue};
pub(crate) use self::opstree::OpsTreeChart;
pub(crate) use self::presets::find_name_of_matching_bitnami_resources_preset;
use self::table::CHARTS;
use crate::kubernetes::{json, string_in_map, text_at};

/// A running workload does not show whether its chart was installed as a dependency of another.
pub(crate) const SUBCHART_HINT: &str = "If that chart is a subchart, put the values under its key, such as `redis`.";

/// The known Helm chart that rendered a workload, with the section of its values that configures the workload.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChartRelease {
    pub(crate) chart: &'static KnownChart,
    /// The Helm values keys of the workload's server container.
    server: &'static ChartSection,
}

impl ChartRelease {
    /// Recognises the Helm chart of a workload whose server runs in the container named `server_container`.
    pub(crate) fn recognise_from_workload(object: &Value, server_container: &str) -> Option<Self> {
        Self::find_in_known_charts(object, server_container, None)
    }

    /// Guesses the Helm chart of a workload that a subchart rendered under `alias`; `None` if no known chart fits. Helm
    /// writes the alias into the label `helm.sh/chart` instead of the chart's name.
    pub(crate) fn recognise_from_workload_of_aliased_subchart(
        object: &Value,
        server_container: &str,
        alias: &str,
    ) -> Option<Self> {
        Self::find_in_known_charts(object, server_container, Some(alias))
    }

    fn find_in_known_charts(object: &Value, server_container: &str, subchart_alias: Option<&str>) -> Option<Self> {
        let chart_label = get_label(object, "helm.sh/chart").or_else(|| get_label(object, "chart"))?;
        let spec = object.get("spec")?;
        for chart in CHARTS {
            let product = chart.name.split('-').next().unwrap_or_default();
            if subchart_alias.is_some() && (chart.spec_substrings.is_empty() || !json::mentions(spec, product)) {
                continue;
            }
            let is_in_range = parse_major_and_minor_from_chart_label(chart_label, subchart_alias.unwrap_or(chart.name))
                .is_some_and(|version| version >= chart.since);
            if !is_in_range || !chart.spec_substrings.iter().all(|substring| json::mentions(spec, substring)) {
                continue;
            }
            if let Some(server) = chart
                .servers
                .iter()
                .find(|section| section_selector_matches_workload(section.selector, object, server_container))
            {
                return Some(Self { chart, server });
            }
        }
        None
    }

    /// Returns the Helm values keys of the server container, or of the Sentinel container if `is_sentinel` is true.
    pub(crate) fn values_section_of_server_or_sentinel(self, is_sentinel: bool) -> Option<&'static ChartSection> {
        if is_sentinel { self.chart.sentinel.as_ref() } else { Some(self.server) }
    }

    /// Returns true if a ConfigMap is the chart's own. False means that the user supplied a replacement, so that the
    /// chart's keys for directives have no effect.
    pub(crate) fn is_config_map_presumably_rendered_by_chart(self, workload_name: &str, config_map_name: &str) -> bool {
        let Some(ending) = self.chart.config_map else { return true };
        config_map_name.strip_suffix(ending).is_some_and(|release| workload_name.starts_with(release))
    }
}

/// Returns the section of the Helm values, such as `master`, that accepts a container's resources and complete probes
/// (`customLivenessProbe`); `None` if the chart is unknown or has no such section.
pub(crate) fn find_values_section(object: &Value, container_name: &str) -> Option<&'static str> {
    let release = ChartRelease::recognise_from_workload(object, container_name)
        .filter(|release| release.chart.takes_whole_probes)?;
    release.values_section_of_server_or_sentinel(container_name == "sentinel")?.resources.strip_suffix(".resources")
}

/// Returns true if the labels show that some chart rendered the object, known or not.
pub(crate) fn is_from_helm_chart(object: &Value) -> bool {
    get_label(object, "app.kubernetes.io/managed-by") == Some("Helm") || get_label(object, "helm.sh/chart").is_some()
}

fn get_label<'a>(object: &'a Value, key: &str) -> Option<&'a str> {
    string_in_map(object, "/metadata/labels", key)
}

/// Parses the major and minor version from a label such as `redis-23.1.1`; `None` if the label names another chart. A
/// label without a version, such as Harbor's, gives `(0, 0)`.
fn parse_major_and_minor_from_chart_label(label: &str, chart_name: &str) -> Option<(u32, u32)> {
    let rest = label.strip_prefix(chart_name)?;
    if rest.is_empty() {
        return Some((0, 0));
    }
    let mut numbers = rest.strip_prefix('-')?.split('.');
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

fn section_selector_matches_workload(selector: SectionSelector, object: &Value, container_name: &str) -> bool {
    match selector {
        SectionSelector::Any => true,
        SectionSelector::Component(component) => {
            get_label(object, "app.kubernetes.io/component").or_else(|| get_label(object, "component"))
                == Some(component)
        }
        SectionSelector::NameEnd(ending) => text_at(object, "/metadata/name").ends_with(ending),
        SectionSelector::Kind(kind) => text_at(object, "/kind") == kind,
        SectionSelector::Container(name) => container_name == name,
    }
}
