//! The ways in which a rendering may differ from what the cluster gets.

use serde_json::{Value, json};

use super::signs::Sign;
use crate::manifests::set::ManifestSet;
use crate::yaml::{Diagnostic, Location};

/// Begins the comment that an empty chart prints in place of a missing dependency.
const LEFT_OUT: &str = "# plimsoll left out: ";

#[derive(Debug, Clone, Default)]
pub(super) struct Caveats {
    /// Each completes "assuming …". Every finding of the rendering rests on them.
    pub(super) assumptions: Vec<String>,
    /// Sentences on differences that rarely change a finding.
    pub(super) notes: Vec<String>,
}

impl Caveats {
    /// Adds them to a rendering, if it has a Redis. `title` names the release, chart or overlay.
    pub(super) fn add_to(mut self, set: &mut ManifestSet, title: &str, location: &Location) {
        if (self.assumptions.is_empty() && self.notes.is_empty()) || set.workloads().is_empty() {
            return;
        }
        self.assumptions.sort();
        self.assumptions.dedup();
        if !self.assumptions.is_empty() {
            let assuming = format!("assuming {}", self.assumptions.join(", and "));
            self.notes.push(format!("it is judged {assuming}"));
            set.assuming = Some(assuming);
        }
        for note in self.notes {
            let diagnostic = Diagnostic { message: format!("{title}: {note}"), ..Diagnostic::default() };
            set.notes.push(diagnostic.with_location(&location.file, location.span));
        }
    }
}

/// A dependency that is turned on, and was not at hand.
pub(super) struct LeftOut {
    /// The chart's name and version.
    pub(super) title: String,
    pub(super) sign: Sign,
}

impl LeftOut {
    /// Returns the files of an empty chart. Helm decides whether it is turned on, and merges its values.
    pub(super) fn make_empty_chart(name: &str, title: &str) -> [(&'static str, String); 2] {
        let chart = json!({"apiVersion": "v2", "name": name, "version": "0.0.0", "description": title});
        let template = format!("{LEFT_OUT}{{{{ toJson (list .Chart.Description .Values) }}}}\n");
        [("Chart.yaml", chart.to_string()), ("templates/left-out.yaml", template)]
    }

    /// Lists those of a rendering, the likeliest to hold Redis first.
    pub(super) fn list(rendering: &str) -> Vec<Self> {
        let mut all = Vec::new();
        for comment in rendering.lines().filter_map(|line| line.strip_prefix(LEFT_OUT)) {
            let Ok((title, mut values)) = serde_json::from_str::<(String, Value)>(comment) else { continue };
            if let Some(fields) = values.as_object_mut() {
                fields.remove("global");
            }
            all.push(Self { sign: Sign::of_name(&title).max(Sign::of_values(&values)), title });
        }
        all.sort_by_key(|one| std::cmp::Reverse(one.sign));
        all
    }
}
