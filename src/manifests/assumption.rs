//! An assumption that was needed to render a chart or a Kustomize overlay, and the objects to which it applies.

use std::fmt;

use super::document::ManifestDocument;

#[derive(Debug, Clone, Default)]
pub(super) struct RenderAssumption {
    /// The text of the assumption, which follows the word "assuming" in a message.
    pub(super) text: String,
    /// True if the assumption is that a substitute chart renders the same objects as the requested chart.
    pub(super) is_about_substitute_chart: bool,
    /// How to get the requested chart; `None` unless the substitute is too unlike it to prove an edit.
    pub(super) way_to_real_chart: Option<&'static str>,
    /// The number of the entry in a Kustomize overlay's `helmCharts` to which the assumption is limited; `None` for no
    /// such limit.
    pub(super) chart_number: Option<usize>,
    /// The name and aliases of the chart dependency to which the assumption is limited; empty for no such limit.
    pub(super) dependency_names: Vec<String>,
}

impl RenderAssumption {
    pub(super) fn that_substitute_chart_renders_the_same(
        text: String,
        way_to_real_chart: Option<&'static str>,
    ) -> Self {
        Self { text, is_about_substitute_chart: true, way_to_real_chart, ..Self::default() }
    }

    pub(super) fn applies_to(&self, document: &ManifestDocument) -> bool {
        if self.chart_number.is_some() && self.chart_number != document.find_number_of_helm_charts_entry_that_rendered()
        {
            return false;
        }
        let Some(template) = document.find_helm_template_path().filter(|_| !self.dependency_names.is_empty()) else {
            return true;
        };
        self.dependency_names.iter().any(|name| template.contains(&format!("/charts/{name}/")))
    }

    /// Joins the assumptions into one clause that begins with "assuming"; `None` if there are no assumptions.
    pub(super) fn join_into_clause_for_message<'a>(assumptions: impl Iterator<Item = &'a Self>) -> Option<String> {
        let mut texts: Vec<&str> = assumptions.map(|assumption| assumption.text.as_str()).collect();
        texts.sort_unstable();
        texts.dedup();
        (!texts.is_empty()).then(|| format!("assuming {}", texts.join(", and ")))
    }
}

impl fmt::Display for RenderAssumption {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}
