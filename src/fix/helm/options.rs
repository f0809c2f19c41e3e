//! Lists the edits of the user's files that may make one fix, the most likely first.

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
    /// Returns the attempt with this number; `None` after the last.
    pub(super) fn attempt(&self, step: &RenderedFix, drafts: &Drafts, number: usize) -> Option<Attempt> {
        if self.owns_chart && self.is_for_this_release_only(step, drafts) {
            return Sources { owns_chart: false, chart: self.chart.clone(), ..*self }.attempt(step, drafts, number);
        }
        let changes = Change::list(&step.old, &step.new);
        let merged = self.values.merged(drafts);
        let keys = Keys { step, merged: &merged };
        let start = Attempt { drafts: drafts.clone(), note: keys.describe_ignored_maxmemory(), ..Attempt::default() };
        if let Some(purpose) = annotated_purpose(step) {
            let mut attempts = Vec::new();
            if self.owns_chart
                && let [change] = changes.as_slice()
            {
                attempts = self.list_options(step, &start, change);
                attempts.truncate(1);
            }
            attempts.extend(self.list_annotations(step, &start, &merged, purpose));
            return attempts.into_iter().nth(number);
        }
        if let Some(why) = keys.describe_ignored_resources() {
            return (number == 0).then(|| Attempt { obstacle: Some(why), ..start });
        }
        if keys.follows_assumed_preset() {
            return (number == 0).then(|| Attempt { obstacle: Some(Unwritable::AssumedPreset), ..start });
        }
        let mut known = Vec::new();
        // An umbrella's defaults are given to its dependency.
        let given = if step.template.is_some() { self.values.given(drafts) } else { merged.clone() };
        for assignments in [keys.find_named(&given), keys.find_in_table(&changes)].into_iter().flatten() {
            self.add_values(&mut known, &start, &merged, &assignments, self.veto_fixed_size(step).as_ref());
        }
        let Some(number) = number.checked_sub(known.len()) else { return known.into_iter().nth(number) };
        let (mut attempt, mut most) = (Some(start), 0);
        for change in &changes {
            let options = attempt.map(|so_far| self.list_options(step, &so_far, change)).unwrap_or_default();
            most = most.max(options.len());
            attempt = options.into_iter().take(number + 1).next_back();
        }
        attempt.filter(|_| number < most)
    }

    /// Lists the ways to set the values of a suggestion: in the user's own line of the directive, or under the chart's keys.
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
                attempt.words = Some(format!("set `{} {}` in {}", edit.name, edit.value, name_key(at)));
            }
        }
        attempts
    }

    /// Lists the ways to add one change to an attempt.
    fn list_options(&self, step: &RenderedFix, so_far: &Attempt, change: &Change) -> Vec<Attempt> {
        let merged = self.values.merged(&so_far.drafts);
        let keys = Keys { step, merged: &merged };
        let edit = ChartEdit::new(self, &keys, so_far, change);
        let mut options = Vec::new();
        for assignment in keys.find_in_controllers(change) {
            edit.add_values(&mut options, assignment);
        }
        if let Some(template) = step.template.as_deref().and_then(|path| self.open(path)) {
            for way in trace(so_far.drafts.text(&template), &step.new, change) {
                match way {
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
        // A maxmemory that follows the limit is right for every release.
        options.sort_by_key(|option| !option.follows_limit);
        options
    }
}
