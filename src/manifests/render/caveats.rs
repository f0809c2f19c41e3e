//! The ways in which a rendering may differ from what the cluster gets.

use crate::manifests::set::{Caveat, ManifestSet};
use crate::yaml::{Diagnostic, Location};

#[derive(Debug, Clone, Default)]
pub(super) struct Caveats {
    /// Each completes "assuming …". Every finding of the rendering rests on them.
    pub(super) assumptions: Vec<String>,
    /// Sentences on differences that rarely change a finding.
    pub(super) notes: Vec<String>,
    /// True if one of the assumptions is that another chart renders the same.
    pub(super) has_stand_in: bool,
}

impl Caveats {
    /// Adds them to a rendering, if it has a Redis. `title` names the release, chart or overlay.
    pub(super) fn add_to(mut self, set: &mut ManifestSet, title: &str, location: &Location) {
        if (self.assumptions.is_empty() && self.notes.is_empty()) || set.workloads().is_empty() {
            return;
        }
        set.has_stand_in = self.has_stand_in;
        self.assumptions.sort();
        self.assumptions.dedup();
        if !self.assumptions.is_empty() {
            let assuming = format!("assuming {}", self.assumptions.join(", and "));
            self.notes.push(format!("it is judged {assuming}"));
            set.assuming = Some(assuming);
        }
        for topic in self.notes {
            let diagnostic = Diagnostic { message: format!("{title}: {topic}"), ..Diagnostic::default() };
            set.caveats.push(Caveat { note: diagnostic.with_location(&location.file, location.span), topic });
        }
    }
}
