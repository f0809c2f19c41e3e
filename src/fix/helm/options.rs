//! Lists the candidate edits of the user's files that may implement one fix, the most likely first.

use super::attempt::{HelmEditAttempt, ReleaseSources};
use super::drafts::EditedTexts;
use super::keys::ValuesKeyFinder;
use super::opstree::list_assignments_for_opstree_chart;
use super::own_chart::ChartEdit;
use super::purpose::find_purpose_annotation_set_by_fix;
use super::state::{RenderedContainer, RenderedFix};
use super::template::{EditTarget, list_edit_targets_for_change};
use super::tree::FieldChange;
use super::unwritable::UnwritableReason;
use super::value_edits::{apply_value_edits, replace_users_directive_line};
use super::values::format_dotted_key;
use crate::kubernetes::Pointer;
use crate::workload::HelmValueEdit;

impl ReleaseSources<'_> {
    /// Returns the candidate edit number `index` (from 0) for a fix; `None` if there are no more.
    pub(super) fn build_nth_attempt_for_fix(
        &self,
        fix: &RenderedFix,
        drafts: &EditedTexts,
        index: usize,
    ) -> Option<HelmEditAttempt> {
        if self.owns_chart && self.depends_on_release_specific_purpose(fix, drafts) {
            return ReleaseSources { owns_chart: false, chart: self.chart.clone(), ..*self }
                .build_nth_attempt_for_fix(fix, drafts, index);
        }
        let changes = FieldChange::list_between(&fix.old, &fix.new);
        let merged = self.values.merge_with_chart_defaults(drafts);
        let keys = ValuesKeyFinder { fix, merged_values: &merged };
        let size_place = self.find_size_place_for_fix(fix, drafts);
        let start = HelmEditAttempt { drafts: drafts.clone(), size_place, ..HelmEditAttempt::default() };
        if let Some(purpose) = find_purpose_annotation_set_by_fix(fix) {
            let mut attempts = Vec::new();
            if self.owns_chart
                && let [change] = changes.as_slice()
            {
                attempts = self.list_attempts_for_change(fix, &start, change);
                attempts.truncate(1);
            }
            attempts.extend(self.list_attempts_to_annotate_purpose(fix, &start, &merged, purpose));
            return attempts.into_iter().nth(index);
        }
        if let Some(reason) = keys.find_ignored_resources_blocker().or_else(|| keys.find_ignored_directive_blocker()) {
            return (index == 0).then(|| HelmEditAttempt { blocker: Some(reason), ..start });
        }
        let mut known_chart_attempts = Vec::new();
        // An umbrella chart's defaults count as values that are passed to its subchart.
        let given =
            if fix.template.is_some() { self.values.merge_without_chart_defaults(drafts) } else { merged.clone() };
        for assignments in
            [keys.find_assignments_for_dedicated_key(&given), keys.find_assignments_for_known_chart(&changes)]
                .into_iter()
                .flatten()
                .chain(list_assignments_for_opstree_chart(fix, &changes, &merged))
        {
            self.add_attempts_that_set_values(
                &mut known_chart_attempts,
                &HelmEditAttempt { is_from_known_chart: true, ..start.clone() },
                &merged,
                &assignments,
                self.find_reason_not_to_hardcode_size_in_published_chart(fix).as_ref(),
            );
        }
        let Some(index) = index.checked_sub(known_chart_attempts.len()) else {
            return known_chart_attempts.into_iter().nth(index);
        };
        let (mut attempt, mut max_option_count) = (Some(start), 0);
        for change in &changes {
            let options = attempt
                .map(|base_attempt| self.list_attempts_for_change(fix, &base_attempt, change))
                .unwrap_or_default();
            max_option_count = max_option_count.max(options.len());
            attempt = options.into_iter().take(index + 1).next_back();
        }
        attempt.filter(|_| index < max_option_count)
    }

    /// Lists the candidate edits that set the values of a suggestion: in the user's existing line for the directive, or
    /// under the chart's keys.
    pub(super) fn list_attempts_for_value_edits(
        &self,
        edits: &[HelmValueEdit],
        container: Option<&RenderedContainer>,
        drafts: &EditedTexts,
    ) -> Vec<HelmEditAttempt> {
        let merged = self.values.merge_with_chart_defaults(drafts);
        let size_place = self.find_size_place_for_suggestion(edits, container, drafts);
        let start = HelmEditAttempt { drafts: drafts.clone(), size_place, ..HelmEditAttempt::default() };
        let Some(wanted) = apply_value_edits(&merged, edits) else {
            return vec![HelmEditAttempt { blocker: Some(UnwritableReason::OtherType), ..start }];
        };
        let mut attempts = Vec::new();
        let own_line = replace_users_directive_line(&self.values.merge_without_chart_defaults(drafts), edits);
        self.add_attempts_that_set_values(&mut attempts, &start, &merged, own_line.as_slice(), None);
        self.add_attempts_that_set_values(&mut attempts, &start, &merged, &[(Pointer::root(), wanted)], None);
        if let (Some((at, _)), [HelmValueEdit::Directive(edit)]) = (&own_line, edits) {
            for attempt in attempts.iter_mut().filter(|attempt| attempt.values == own_line.as_slice()) {
                attempt.description = Some(format!("set `{} {}` in {}", edit.name, edit.value, format_dotted_key(at)));
            }
        }
        attempts
    }

    /// Lists the candidate edits that add `change` to `base_attempt`.
    fn list_attempts_for_change(
        &self,
        fix: &RenderedFix,
        base_attempt: &HelmEditAttempt,
        change: &FieldChange,
    ) -> Vec<HelmEditAttempt> {
        let merged = self.values.merge_with_chart_defaults(&base_attempt.drafts);
        let keys = ValuesKeyFinder { fix, merged_values: &merged };
        let edit = ChartEdit::new(self, &keys, base_attempt, change);
        let mut options = Vec::new();
        for assignment in keys.find_assignments_for_app_template(change) {
            edit.add_attempts_for_assignment(&mut options, assignment);
        }
        if let Some(template) = fix.template.as_deref().and_then(|path| self.open_chart_file(path)) {
            for target in list_edit_targets_for_change(base_attempt.drafts.current_text(&template), &fix.new, change) {
                match target {
                    EditTarget::Values(at) => {
                        if let Some(assignment) = keys.make_assignment_for_change(at, change) {
                            edit.add_attempts_for_assignment(&mut options, assignment);
                        }
                    }
                    EditTarget::Literal(text) if self.owns_chart => {
                        options.push(edit.make_template_edit_attempt(&template, &text));
                    }
                    EditTarget::File(path) if self.owns_chart => {
                        options.extend(edit.make_included_file_edit_attempt(&path));
                    }
                    EditTarget::Literal(_) | EditTarget::File(_) => {}
                }
            }
        }
        let mut guesses = keys.find_assignments_by_rendered_value(change);
        if options.is_empty() && guesses.is_empty() {
            guesses = keys.guess_assignments_at_conventional_keys(change);
        }
        for assignment in guesses {
            edit.add_attempts_for_assignment(&mut options, assignment);
        }
        // Prefer a maxmemory that the template computes from the limit, because it is right for every release.
        options.sort_by_key(|option| !option.follows_limit);
        options
    }
}
