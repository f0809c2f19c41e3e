//! The possible differences between Plimsoll's rendering of a chart or overlay and the objects that the cluster gets.

use std::collections::BTreeSet;

use crate::manifests::assumption::RenderAssumption;
use crate::manifests::set::{Caveat, ManifestSet};
use crate::manifests::workload::ManifestWorkload;
use crate::yaml::{Diagnostic, Location};

#[derive(Debug, Clone, Default)]
pub(super) struct RenderCaveats {
    /// The assumptions on which every finding of the rendering depends. Each text follows the word "assuming" in a
    /// message.
    pub(super) assumptions: Vec<String>,
    /// Notes about differences from the real rendering that rarely change a finding.
    pub(super) notes: Vec<String>,
    /// One assumption for each chart that was rendered in place of an unavailable chart: that both render the same
    /// objects.
    pub(super) substitute_chart_assumptions: Vec<RenderAssumption>,
}

impl RenderCaveats {
    /// Attaches the assumptions to a rendered set, and adds the notes if the set has a Redis. `source_title` names the
    /// release, chart or overlay.
    pub(super) fn attach_to_manifest_set(mut self, set: &mut ManifestSet, source_title: &str, location: &Location) {
        set.assumptions = self.substitute_chart_assumptions;
        set.assumptions
            .extend(self.assumptions.into_iter().map(|text| RenderAssumption { text, ..RenderAssumption::default() }));
        if set.assumptions.is_empty() && self.notes.is_empty() {
            return;
        }
        let clauses: BTreeSet<Option<String>> =
            set.redis_workloads().iter().map(ManifestWorkload::format_rendering_assumptions).collect();
        if clauses.is_empty() {
            return;
        }
        let subject = if clauses.len() == 1 { "it" } else { "a part of it" };
        for assuming in clauses.into_iter().flatten() {
            self.notes.push(format!("{subject} is judged {assuming}"));
        }
        for topic in self.notes {
            let diagnostic = Diagnostic { message: format!("{source_title}: {topic}"), ..Diagnostic::default() };
            set.caveats.push(Caveat { note: diagnostic.with_location(&location.file, location.span), topic });
        }
    }
}
