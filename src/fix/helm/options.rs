//! Lists the candidate edits of the user's files that may implement one fix, the most likely first.

use super::attempt::{Attempt, Sources};
use super::drafts::Drafts;
use super::keys::Keys;
use super::own_chart::ChartEdit;
use super::purpose::annotated_purpose;
use super::state::RenderedFix;
use super::template::{Trace, trace};
use super::tree::Change;
use super::unwritable::Unwritable;
use super::value_edits::{apply_value_edits, replace_own_line};
use super::values::name_key;
use crate::kubernetes::Pointer;
use crate::workload::ValueEdit;

impl Sources<'_> {
    /// Returns the candidate edit number `index` (from 0) for a fix; `None` if there are no more.
    pub(super) fn attempt(&self, fix: &RenderedFix, drafts: &Drafts, index: usize) -> Option<Attempt> {
        if self.owns_chart && self.is_for_this_release_only(fix, drafts) {
            return Sources { owns_chart: false, chart: self.chart.clone(), ..*self }.attempt(fix, drafts, index);
        }
        let changes = Change::list(&fix.old, &fix.new);
        let merged = self.values.merged(drafts);
        let keys = Keys { fix, merged: &merged };
        let start = Attempt { drafts: drafts.clone(), note: keys.describe_ignored_maxmemory(), ..Attempt::default() };
        if let Some(purpose) = annotated_purpose(fix) {
            let mut attempts = Vec::new();
            if self.owns_chart
                && let [change] = changes.as_slice()
            {
                attempts = self.list_options(fix, &start, change);
                attempts.truncate(1);
            }
            attempts.extend(self.list_annotations(fix, &start, &merged, purpose));
            return attempts.into_iter().nth(index);
        }
        if let Some(reason) = keys.describe_ignored_resources() {
            return (index == 0).then(|| Attempt { obstacle: Some(reason), ..start });
        }
        if keys.follows_assumed_preset() {
            return (index == 0).then(|| Attempt { obstacle: Some(Unwritable::AssumedPreset), ..start });
        }
        let mut known_chart_attempts = Vec::new();
        // An umbrella chart's defaults count as values that are passed to its subchart.
        let given = if fix.template.is_some() { self.values.given(drafts) } else { merged.clone() };
        for assignments in [keys.find_named(&given), keys.find_in_table(&changes)].into_iter().flatten() {
            self.add_values(
                &mut known_chart_attempts,
                &start,
                &merged,
                &assignments,
                self.veto_fixed_size(fix).as_ref(),
            );
        }
        let Some(index) = index.checked_sub(known_chart_attempts.len()) else {
            return known_chart_attempts.into_iter().nth(index);
        };
        let (mut attempt, mut max_option_count) = (Some(start), 0);
        for change in &changes {
            let options = attempt.map(|base_attempt| self.list_options(fix, &base_attempt, change)).unwrap_or_default();
            max_option_count = max_option_count.max(options.len());
            attempt = options.into_iter().take(index + 1).next_back();
        }
        attempt.filter(|_| index < max_option_count)
    }

    /// Lists the candidate edits that set the values of a suggestion: in the user's existing line for the directive, or
    /// under the chart's keys.
    pub(super) fn list_for_values(&self, edits: &[ValueEdit], drafts: &Drafts) -> Vec<Attempt> {
        let merged = self.values.merged(drafts);
        let start = Attempt { drafts: drafts.clone(), ..Attempt::default() };
        let Some(wanted) = apply_value_edits(&merged, edits) else {
            return vec![Attempt { obstacle: Some(Unwritable::OtherType), ..start }];
        };
        let mut attempts = Vec::new();
        let own_line = replace_own_line(&self.values.given(drafts), edits);
        self.add_values(&mut attempts, &start, &merged, own_line.as_slice(), None);
        self.add_values(&mut attempts, &start, &merged, &[(Pointer::root(), wanted)], None);
        if let (Some((at, _)), [ValueEdit::Directive(edit)]) = (&own_line, edits) {
            for attempt in attempts.iter_mut().filter(|attempt| attempt.values == own_line.as_slice()) {
                attempt.description = Some(format!("set `{} {}` in {}", edit.name, edit.value, name_key(at)));
            }
        }
        attempts
    }

    /// Lists the candidate edits that add `change` to `base_attempt`.
    fn list_options(&self, fix: &RenderedFix, base_attempt: &Attempt, change: &Change) -> Vec<Attempt> {
        let merged = self.values.merged(&base_attempt.drafts);
        let keys = Keys { fix, merged: &merged };
        let edit = ChartEdit::new(self, &keys, base_attempt, change);
        let mut options = Vec::new();
        for assignment in keys.find_in_controllers(change) {
            edit.add_values(&mut options, assignment);
        }
        if let Some(template) = fix.template.as_deref().and_then(|path| self.open(path)) {
            for target in trace(base_attempt.drafts.text(&template), &fix.new, change) {
                match target {
                    Trace::Values(at) => {
                        if let Some(assignment) = keys.assign(at, change) {
                            edit.add_values(&mut options, assignment);
                        }
                    }
                    Trace::Literal(text) if self.owns_chart => options.push(edit.write_template(&template, &text)),
                    Trace::File(path) if self.owns_chart => options.extend(edit.write_included(&path)),
                    Trace::Literal(_) | Trace::File(_) => {}
                }
            }
        }
        let mut guesses = keys.find_rendered(change);
        if options.is_empty() && guesses.is_empty() {
            guesses = keys.guess(change);
        }
        for assignment in guesses {
            edit.add_values(&mut options, assignment);
        }
        // Prefer a maxmemory that the template computes from the limit, because it is right for every release.
        options.sort_by_key(|option| !option.follows_limit);
        options
    }
}
