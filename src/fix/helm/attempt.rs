//! A candidate edit of the user's files, and the chart and values of the Helm release that it applies to.

use std::rc::Rc;
use std::sync::Arc;

use serde_json::Value;

use super::document::parse;
use super::drafts::{Drafts, SourceFile, SourceFiles};
use super::state::RenderedFix;
use super::tree::Assignment;
use super::unwritable::Unwritable;
use super::values::{Placement, ReleaseValues, list_leaves};
use crate::fix::selection::Selection;
use crate::manifests::ChartFolder;
use crate::rules::Edit;

/// The fields of a Chart.yaml that indicate that the chart is published for other users.
const PUBLISHED_FIELDS: [&str; 4] = ["home", "sources", "maintainers", "icon"];

/// A candidate edit of a release's values or templates.
#[derive(Clone, Default)]
pub(super) struct Attempt {
    pub(super) drafts: Drafts,
    /// The name of one of the files that the edit changes.
    pub(super) file: Option<Arc<str>>,
    pub(super) values: Vec<Assignment>,
    /// True if the edit makes a template compute maxmemory from the memory limit.
    pub(super) follows_limit: bool,
    /// The description of the edit, if it is made in another place than the advice names.
    pub(super) description: Option<String>,
    /// A note about a related value of the user's that the chart ignores.
    pub(super) note: Option<Unwritable>,
    /// The reason why the edit can't be written, if any.
    pub(super) obstacle: Option<Unwritable>,
}

impl Attempt {
    /// Returns the attempt with `text` as the new content of `file`, or with a blocker if the file may not be edited.
    pub(super) fn with_text(mut self, file: &SourceFile, text: &str) -> Self {
        match self.drafts.with(file, text) {
            Ok(drafts) => self.drafts = drafts,
            Err(reason) => self.obstacle = Some(reason),
        }
        self
    }
}

/// The chart, values and files that one Helm release is rendered from.
pub(super) struct Sources<'a> {
    pub(super) files: &'a SourceFiles<'a>,
    pub(super) values: &'a ReleaseValues,
    pub(super) selection: &'a Selection,
    pub(super) chart: Option<ChartFolder>,
    /// True if the chart belongs to the user, so that its templates and defaults may be edited.
    pub(super) owns_chart: bool,
}

impl Sources<'_> {
    pub(super) fn open(&self, path_in_chart: &str) -> Option<Rc<SourceFile>> {
        self.files.open(&self.chart.as_ref()?.find(path_in_chart)?)
    }

    /// Returns a reason not to write a fix into the defaults of a published chart, if the fix sets a directive that is
    /// only right for the current memory limit.
    pub(super) fn veto_fixed_size(&self, fix: &RenderedFix) -> Option<Unwritable> {
        let [Edit::Directive { name, derived: Some(_), .. }] = fix.edits() else { return None };
        let fields = parse(&self.open("Chart.yaml").filter(|_| self.owns_chart)?.text)?;
        let is_published = PUBLISHED_FIELDS.iter().any(|field| !fields[field].is_null())
            || fields["annotations"].to_string().contains("artifacthub.io/");
        is_published.then(|| Unwritable::FixedSize(name.clone()))
    }

    /// Adds one attempt for each [`ValuePlacement`] of `assignments`, such as beside related keys or in the file that
    /// overrides all others. `defaults_blocker` is a reason not to write them into the chart's defaults.
    pub(super) fn add_values(
        &self,
        attempts: &mut Vec<Attempt>,
        base_attempt: &Attempt,
        merged_values: &Value,
        assignments: &[Assignment],
        defaults_blocker: Option<&Unwritable>,
    ) {
        if assignments.is_empty() {
            return;
        }
        let Some(leaves) = list_leaves(merged_values, assignments) else { return };
        let may_edit_defaults = self.owns_chart && defaults_blocker.is_none();
        for placement in [Placement::Nearest, Placement::Last, Placement::Apart] {
            let mut attempt = base_attempt.clone();
            attempt.values.extend(leaves.iter().cloned());
            match self.values.write(&base_attempt.drafts, &leaves, placement, may_edit_defaults) {
                Ok((drafts, file)) => (attempt.drafts, attempt.file) = (drafts, file.or(attempt.file)),
                Err(reason) => attempt.obstacle = Some(defaults_blocker.cloned().unwrap_or(reason)),
            }
            if !attempts.iter().any(|known| known.drafts == attempt.drafts && known.values == attempt.values) {
                attempts.push(attempt);
            }
        }
    }
}
