//! One edit of the user's files, and the sources of a release that it is made in.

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

/// The fields of a Chart.yaml that are written for other people.
const PUBLISHED_FIELDS: [&str; 4] = ["home", "sources", "maintainers", "icon"];

/// An edit of the drafts.
#[derive(Clone, Default)]
pub(super) struct Attempt {
    pub(super) drafts: Drafts,
    /// A file that it changes.
    pub(super) file: Option<Arc<str>>,
    pub(super) values: Vec<Assignment>,
    /// True if it makes a template compute maxmemory from the limit.
    pub(super) follows_limit: bool,
    /// Words for it, if it is not made where the advice says.
    pub(super) words: Option<String>,
    /// A value beside it that the chart ignores.
    pub(super) note: Option<Unwritable>,
    /// The reason why it can't be written.
    pub(super) obstacle: Option<Unwritable>,
}

impl Attempt {
    /// Returns the attempt with a new text of a file.
    pub(super) fn with_text(mut self, file: &SourceFile, text: &str) -> Self {
        match self.drafts.with(file, text) {
            Ok(drafts) => self.drafts = drafts,
            Err(why) => self.obstacle = Some(why),
        }
        self
    }
}

/// The sources of one release.
pub(super) struct Sources<'a> {
    pub(super) files: &'a SourceFiles<'a>,
    pub(super) values: &'a ReleaseValues,
    pub(super) selection: &'a Selection,
    pub(super) chart: Option<ChartFolder>,
    /// True if the chart's files are the user's to edit.
    pub(super) owns_chart: bool,
}

impl Sources<'_> {
    pub(super) fn open(&self, path: &str) -> Option<Rc<SourceFile>> {
        self.files.open(&self.chart.as_ref()?.find(path)?)
    }

    /// Returns the reason to keep a directive that suits one limit out of the defaults of a published chart.
    pub(super) fn veto_fixed_size(&self, fix: &RenderedFix) -> Option<Unwritable> {
        let [Edit::Directive { name, derived: Some(_), .. }] = fix.edits() else { return None };
        let fields = parse(&self.open("Chart.yaml").filter(|_| self.owns_chart)?.text)?;
        let is_published = PUBLISHED_FIELDS.iter().any(|field| !fields[field].is_null())
            || fields["annotations"].to_string().contains("artifacthub.io/");
        is_published.then(|| Unwritable::FixedSize(name.clone()))
    }

    /// Adds the attempts that write these values: beside their like, and where they override all others.
    /// `veto` is the reason to keep them out of the chart's defaults.
    pub(super) fn add_values(
        &self,
        options: &mut Vec<Attempt>,
        so_far: &Attempt,
        merged: &Value,
        assignments: &[Assignment],
        veto: Option<&Unwritable>,
    ) {
        if assignments.is_empty() {
            return;
        }
        let Some(leaves) = list_leaves(merged, assignments) else { return };
        for placement in [Placement::Nearest, Placement::Last, Placement::Apart] {
            let mut option = so_far.clone();
            option.values.extend(leaves.iter().cloned());
            match self.values.write(&so_far.drafts, &leaves, (placement, self.owns_chart && veto.is_none())) {
                Ok((drafts, file)) => (option.drafts, option.file) = (drafts, file.or(option.file)),
                Err(why) => option.obstacle = Some(veto.cloned().unwrap_or(why)),
            }
            if !options.iter().any(|known| known.drafts == option.drafts && known.values == option.values) {
                options.push(option);
            }
        }
    }
}
