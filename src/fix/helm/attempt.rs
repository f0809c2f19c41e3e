//! Lists the edits of the user's files that may make one fix, the most likely first.

use std::rc::Rc;
use std::sync::Arc;

use super::drafts::{Drafts, SourceFile, SourceFiles};
use super::keys::Keys;
use super::state::Step;
use super::template::{Trace, trace};
use super::tree::{Assignment, Change, change_words};
use super::values::{Placement, ReleaseValues, list_leaves};
use crate::manifests::ChartFolder;

/// An edit of the drafts.
#[derive(Clone, Default)]
pub(super) struct Attempt {
    pub(super) drafts: Drafts,
    /// A file that it changes.
    pub(super) file: Option<Arc<str>>,
    pub(super) values: Vec<Assignment>,
    /// True if it changes a template.
    pub(super) is_literal: bool,
    /// The reason why it can't be written.
    pub(super) obstacle: Option<String>,
}

/// The sources of one release.
pub(super) struct Sources<'a> {
    pub(super) files: &'a SourceFiles<'a>,
    pub(super) values: &'a ReleaseValues,
    pub(super) chart: Option<ChartFolder>,
    /// True if the chart's files are the user's to edit.
    pub(super) owns_chart: bool,
}

impl Sources<'_> {
    /// Returns the attempt with this number; `None` after the last.
    pub(super) fn attempt(&self, step: &Step, drafts: &Drafts, number: usize) -> Option<Attempt> {
        let changes = Change::list(&step.old, &step.new);
        let start = Attempt { drafts: drafts.clone(), ..Attempt::default() };
        let merged = self.values.merged(drafts);
        let keys = Keys { step, merged: &merged };
        if let Some(why) = keys.describe_ignored_resources() {
            return (number == 0).then(|| Attempt { obstacle: Some(why), ..start });
        }
        if keys.follows_assumed_preset() {
            let why = "the memory limit is a preset of the chart that stands in, and yours may have another or none; \
                set `resources` in the values, or give --charts the release's own version";
            return (number == 0).then(|| Attempt { obstacle: Some(why.to_owned()), ..start });
        }
        let mut known = Vec::new();
        // An umbrella's defaults are given to its dependency.
        let given = if step.template.is_some() { self.values.given(drafts) } else { merged.clone() };
        for assignments in [keys.find_named(&given), keys.find_in_table(&changes)].into_iter().flatten() {
            self.add_values(&mut known, &start, &keys, &assignments);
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

    /// Lists the ways to add one change to an attempt.
    fn list_options(&self, step: &Step, so_far: &Attempt, change: &Change) -> Vec<Attempt> {
        let merged = self.values.merged(&so_far.drafts);
        let keys = Keys { step, merged: &merged };
        let mut options = Vec::new();
        for assignment in keys.find_in_controllers(change) {
            self.add_values(&mut options, so_far, &keys, &[assignment]);
        }
        let template = step.template.as_deref().and_then(|path| self.open(path));
        let traces = template.as_ref().map(|file| trace(so_far.drafts.text(file), &step.new, change));
        for found in traces.unwrap_or_default() {
            match found {
                Trace::Values(at) => self.add_values(&mut options, so_far, &keys, keys.assign(at, change).as_slice()),
                Trace::Literal(text) => {
                    options.extend(template.as_ref().and_then(|file| self.edit(so_far, file, &text)));
                }
                Trace::File(path) => options.extend(self.edit_included(so_far, &path, change)),
            }
        }
        let mut guesses = keys.find_rendered(change);
        if options.is_empty() && guesses.is_empty() {
            guesses = keys.guess(change);
        }
        for assignment in guesses {
            self.add_values(&mut options, so_far, &keys, &[assignment]);
        }
        options
    }

    fn open(&self, path: &str) -> Option<Rc<SourceFile>> {
        self.files.open(&self.chart.as_ref()?.find(path)?)
    }

    /// Adds the attempts that write these values: beside their like, and where they override all others.
    fn add_values(&self, options: &mut Vec<Attempt>, so_far: &Attempt, keys: &Keys, assignments: &[Assignment]) {
        let Some(leaves) = list_leaves(keys.merged, assignments).filter(|_| !assignments.is_empty()) else { return };
        for placement in [Placement::Nearest, Placement::Last, Placement::Apart] {
            let mut option = so_far.clone();
            option.values.extend(leaves.iter().cloned());
            match self.values.write(&so_far.drafts, &leaves, (placement, self.owns_chart)) {
                Ok((drafts, file)) => (option.drafts, option.file) = (drafts, file.or(option.file)),
                Err(why) => option.obstacle = Some(why),
            }
            if !options.iter().any(|known| known.drafts == option.drafts && known.values == option.values) {
                options.push(option);
            }
        }
    }

    fn edit(&self, so_far: &Attempt, file: &SourceFile, text: &str) -> Option<Attempt> {
        let mut option = Attempt { file: Some(Arc::clone(&file.name)), is_literal: true, ..so_far.clone() };
        match so_far.drafts.with(file, text) {
            Ok(drafts) => option.drafts = drafts,
            Err(why) => option.obstacle = Some(why),
        }
        self.owns_chart.then_some(option)
    }

    fn edit_included(&self, so_far: &Attempt, path: &str, change: &Change) -> Option<Attempt> {
        let (file, (old, new)) = (self.open(path)?, change.texts()?);
        self.edit(so_far, &file, &change_words(old, new, so_far.drafts.text(&file))?)
    }
}
