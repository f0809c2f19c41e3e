//! A candidate edit of the user's files, and the chart and values of the Helm release that it applies to.

use std::rc::Rc;
use std::sync::Arc;

use serde_json::Value;

use super::document::parse_single_yaml_document;
use super::drafts::{EditedTexts, HelmSourceFile, SourceFileCache};
use super::state::RenderedFix;
use super::tree::ValueAssignment;
use super::unwritable::UnwritableReason;
use super::values::{LayeredValues, SizePlace, ValuePlacement, reduce_to_changed_leaf_values};
use crate::fix::selection::FixSelection;
use crate::manifests::ChartFolder;
use crate::rules::Edit;

/// The fields of a Chart.yaml that indicate that the chart is published for other users.
const PUBLISHED_FIELDS: [&str; 4] = ["home", "sources", "maintainers", "icon"];

/// A candidate edit of a release's values or templates.
#[derive(Clone, Default)]
pub(super) struct HelmEditAttempt {
    pub(super) drafts: EditedTexts,
    /// The name of one of the files that the edit changes.
    pub(super) file: Option<Arc<str>>,
    pub(super) values: Vec<ValueAssignment>,
    /// True if only the edited template reads one of `values`.
    pub(super) adds_value: bool,
    /// True if the table of known charts gives `values`, so that they work although no rendering has proved them.
    pub(super) is_from_known_chart: bool,
    /// True if the edit makes a template compute maxmemory from the memory limit.
    pub(super) follows_limit: bool,
    pub(super) size_place: SizePlace,
    /// The description of the edit, if it is made in another place than the advice names.
    pub(super) description: Option<String>,
    /// The reason why the edit can't be written, if any.
    pub(super) blocker: Option<UnwritableReason>,
}

impl HelmEditAttempt {
    /// Returns the values that a user can set in place of this edit.
    pub(super) fn values_to_paste(&self) -> Vec<ValueAssignment> {
        if self.adds_value { Vec::new() } else { self.values.clone() }
    }

    /// Returns the attempt with `text` as the new content of `file`, or with a blocker if the file may not be edited.
    pub(super) fn with_file_text(mut self, file: &HelmSourceFile, text: &str) -> Self {
        match self.drafts.with_file_text(file, text) {
            Ok(drafts) => self.drafts = drafts,
            Err(reason) => self.blocker = Some(reason),
        }
        self
    }
}

/// The chart, values and files that one Helm release is rendered from.
pub(super) struct ReleaseSources<'a> {
    pub(super) files: &'a SourceFileCache<'a>,
    pub(super) values: &'a LayeredValues,
    pub(super) selection: &'a FixSelection,
    pub(super) chart: Option<ChartFolder>,
    /// True if the chart belongs to the user, so that its templates and defaults may be edited.
    pub(super) owns_chart: bool,
}

impl ReleaseSources<'_> {
    pub(super) fn open_chart_file(&self, path_in_chart: &str) -> Option<Rc<HelmSourceFile>> {
        self.files.read_cached(&self.chart.as_ref()?.display_name_if_file_exists(path_in_chart)?)
    }

    /// Returns a reason not to write a fix into the defaults of a published chart, if the fix sets a directive that is
    /// only right for the current memory limit.
    pub(super) fn find_reason_not_to_hardcode_size_in_published_chart(
        &self,
        fix: &RenderedFix,
    ) -> Option<UnwritableReason> {
        let [Edit::Directive { name, derived: Some(_), .. }] = fix.edits() else { return None };
        self.read_chart_fields_if_published().map(|_| UnwritableReason::FixedSize(name.clone()))
    }

    fn read_chart_fields_if_published(&self) -> Option<Value> {
        let fields = parse_single_yaml_document(&self.open_chart_file("Chart.yaml").filter(|_| self.owns_chart)?.text)?;
        let is_published = PUBLISHED_FIELDS.iter().any(|field| !fields[field].is_null())
            || fields["annotations"].to_string().contains("artifacthub.io/");
        is_published.then_some(fields)
    }

    /// Returns true if `leaves` would fix the resources of a dependency without maxmemory in the defaults of a published
    /// chart, which take no maxmemory.
    fn sizes_unbounded_dependency(&self, merged_values: &Value, leaves: &[ValueAssignment]) -> bool {
        let Some((at, _)) = leaves.iter().find(|(at, _)| at.segments().any(|key| key == "resources")) else {
            return false;
        };
        let (Some(key), Some(fields)) = (at.segments().next(), self.read_chart_fields_if_published()) else {
            return false;
        };
        let mut dependencies = fields["dependencies"].as_array().into_iter().flatten();
        dependencies.any(|dependency| dependency["name"] == key || dependency["alias"] == key)
            && !merged_values[&key].to_string().contains("maxmemory ")
    }

    /// Adds one attempt for each [`ValuePlacement`] of `assignments`, such as beside related keys or in the file that
    /// overrides all others. `defaults_blocker` is a reason not to write them into the chart's defaults.
    pub(super) fn add_attempts_that_set_values(
        &self,
        attempts: &mut Vec<HelmEditAttempt>,
        base_attempt: &HelmEditAttempt,
        merged_values: &Value,
        assignments: &[ValueAssignment],
        defaults_blocker: Option<&UnwritableReason>,
    ) {
        if assignments.is_empty() {
            return;
        }
        let Some(leaves) = reduce_to_changed_leaf_values(merged_values, assignments) else { return };
        let lone_limit =
            self.sizes_unbounded_dependency(merged_values, &leaves).then_some(UnwritableReason::LimitWithoutMaxmemory);
        let defaults_blocker = defaults_blocker.or(lone_limit.as_ref());
        let may_edit_defaults = self.owns_chart && defaults_blocker.is_none();
        for placement in [ValuePlacement::Nearest, ValuePlacement::Last, ValuePlacement::NearestKeepingAliases] {
            let mut attempt = base_attempt.clone();
            attempt.values.extend(leaves.iter().cloned());
            match self.values.write_assignments(
                &base_attempt.drafts,
                &leaves,
                placement,
                may_edit_defaults,
                base_attempt.size_place,
            ) {
                Ok((drafts, file)) => (attempt.drafts, attempt.file) = (drafts, file.or(attempt.file)),
                Err(reason) => attempt.blocker = Some(defaults_blocker.cloned().unwrap_or(reason)),
            }
            if !attempts.iter().any(|known| known.drafts == attempt.drafts && known.values == attempt.values) {
                attempts.push(attempt);
            }
        }
    }
}
