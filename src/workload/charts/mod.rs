//! Recognises the Helm chart that made a workload, and knows which of its values set what.

mod directives;
mod foreign;
mod ignored;
mod keys;
mod named;
mod presets;
mod table;
#[cfg(test)]
mod tests;

use serde_json::Value;

pub(crate) use self::directives::{DirectiveEdit, DirectiveForm, Directives};
pub(crate) use self::foreign::{ForeignValue, Intent, ReleaseValues};
use self::keys::Selector;
pub(crate) use self::keys::{Chart, Mode, ParentChart, Section, ValueEdit, ValueSetting};
pub(crate) use self::presets::find_preset;
use self::table::CHARTS;
use crate::kubernetes::{field, json, text};

/// A workload of a known chart.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChartRelease {
    pub(crate) chart: &'static Chart,
    /// The keys of the workload's server.
    server: &'static Section,
}

impl ChartRelease {
    /// Recognises the chart of a workload whose server runs in this container.
    pub(crate) fn of(object: &Value, server: &str) -> Option<Self> {
        Self::find(object, server, None)
    }

    /// Guesses the chart of a dependency with an alias, which Helm puts in the place of the chart's name.
    pub(crate) fn of_alias(object: &Value, server: &str, alias: &str) -> Option<Self> {
        Self::find(object, server, Some(alias))
    }

    fn find(object: &Value, server: &str, alias: Option<&str>) -> Option<Self> {
        let made_by = label(object, "helm.sh/chart").or_else(|| label(object, "chart"))?;
        let spec = object.get("spec")?;
        for chart in CHARTS {
            let product = chart.name.split('-').next().unwrap_or_default();
            if alias.is_some() && (chart.signs.is_empty() || !json::mentions(spec, product)) {
                continue;
            }
            let is_in_range =
                version_of(made_by, alias.unwrap_or(chart.name)).is_some_and(|version| version >= chart.since);
            if !is_in_range || !chart.signs.iter().all(|sign| json::mentions(spec, sign)) {
                continue;
            }
            if let Some(server) = chart.servers.iter().find(|section| selects(section.selector, object, server)) {
                return Some(Self { chart, server });
            }
        }
        None
    }

    /// Returns the keys of the server, or of the Sentinel beside it.
    pub(crate) fn section(self, is_sentinel: bool) -> Option<&'static Section> {
        if is_sentinel { self.chart.sentinel.as_ref() } else { Some(self.server) }
    }

    /// Returns false if the user has replaced the chart's ConfigMap with this one: the chart's keys for lines do nothing then.
    pub(crate) fn makes_config_map(self, workload: &str, config_map: &str) -> bool {
        let Some(ending) = self.chart.config_map else { return true };
        config_map.strip_suffix(ending).is_some_and(|release| workload.starts_with(release))
    }
}

/// Returns the section of the values that takes a container's resources and whole probes.
pub(super) fn whole_fields_section(object: &Value, container: &str) -> Option<&'static str> {
    let release = ChartRelease::of(object, container).filter(|release| release.chart.takes_whole_probes)?;
    release.section(container == "sentinel")?.resources.strip_suffix(".resources")
}

fn label<'a>(object: &'a Value, key: &str) -> Option<&'a str> {
    field(object, "/metadata/labels", key)
}

/// Returns major and minor of a label such as `redis-23.1.1`; `None` if it names another chart. Harbor writes no version.
fn version_of(label: &str, chart: &str) -> Option<(u32, u32)> {
    let rest = label.strip_prefix(chart)?;
    if rest.is_empty() {
        return Some((0, 0));
    }
    let mut numbers = rest.strip_prefix('-')?.split('.');
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

fn selects(selector: Selector, object: &Value, container: &str) -> bool {
    match selector {
        Selector::Any => true,
        Selector::Component(component) => {
            label(object, "app.kubernetes.io/component").or_else(|| label(object, "component")) == Some(component)
        }
        Selector::NameEnd(ending) => text(object, "/metadata/name").ends_with(ending),
        Selector::Kind(kind) => text(object, "/kind") == kind,
        Selector::Container(name) => container == name,
    }
}
