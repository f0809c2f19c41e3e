//! The overlays, charts and releases that were not rendered, and how much each of them matters.

use std::collections::BTreeMap;

use super::obstacle::Obstacle;
use super::signs::Sign;
use crate::yaml::{Diagnostic, Location};

/// One of them.
pub(super) struct Unrendered {
    /// Such as `the overlay` or `HelmRelease queue/redis`.
    pub(super) title: String,
    pub(super) location: Location,
    pub(super) sign: Sign,
    pub(super) obstacle: Obstacle,
    /// True for a release whose chart is not in the repository.
    pub(super) is_external: bool,
}

/// The messages about all of them.
#[derive(Debug, Default)]
pub(crate) struct Gaps {
    /// Those that probably hold Redis: they fail the run.
    pub(crate) errors: Vec<Diagnostic>,
    /// The others.
    pub(crate) notes: Vec<Diagnostic>,
    /// One for each of the others that fails the run under `--strict`.
    pub(crate) passed_over: Vec<Diagnostic>,
}

impl Gaps {
    pub(super) fn new(unrendered: &[Unrendered]) -> Self {
        let mut gaps = Self::default();
        let mut by_tool: BTreeMap<&str, Vec<&Unrendered>> = BTreeMap::new();
        for one in unrendered {
            let is_related = one.sign >= Sign::Mention;
            if is_related && !one.is_error() {
                gaps.passed_over.push(one.describe(0));
            }
            match &one.obstacle {
                Obstacle::MissingTool(tool) if is_related => by_tool.entry(*tool).or_default().push(one),
                Obstacle::MissingTool(_) => {}
                // A repository has many releases, and most have nothing to do with Redis.
                _ if one.is_expected() && !is_related => {}
                _ => gaps.add(one, one.describe(0)),
            }
        }
        for waiting in by_tool.into_values() {
            if let Some(worst) = waiting.iter().rev().max_by_key(|one| one.sign) {
                gaps.add(worst, worst.describe(waiting.len() - 1));
            }
        }
        gaps
    }

    fn add(&mut self, unrendered: &Unrendered, diagnostic: Diagnostic) {
        if unrendered.is_error() { self.errors.push(diagnostic) } else { self.notes.push(diagnostic) }
    }
}

impl Unrendered {
    /// A release that can't be rendered offline is normal, like a resource of an unsupported operator.
    fn is_expected(&self) -> bool {
        self.is_external && !matches!(self.obstacle, Obstacle::MissingTool(_) | Obstacle::Failed(_))
    }

    fn is_error(&self) -> bool {
        self.sign == Sign::Server && !self.is_expected()
    }

    fn describe(&self, others: usize) -> Diagnostic {
        let (reason, help) = match &self.obstacle {
            Obstacle::MissingTool(tool) => (format!("{tool} was not found on PATH"), Some("install it")),
            Obstacle::Download(what) => (format!("{what} must be downloaded"), Some("pass --allow-download")),
            Obstacle::MissingSource(source) => {
                (format!("{source} is not among the files"), Some("name its file too, and pass --allow-download"))
            }
            Obstacle::Outside(what) => (
                format!("{what} leads out of the repository"),
                Some("name that folder on the command line too; without git, name the top of the project"),
            ),
            Obstacle::Unsupported(why) => (why.clone(), Some("pipe its rendering to `plimsoll check -`")),
            Obstacle::Failed(why) => (why.clone(), None),
        };
        let more = if others == 0 { String::new() } else { format!(" (and {others} more)") };
        let verdict = match self.sign {
            Sign::Server => "may run Redis and is not judged",
            Sign::Mention => "mentions Redis and is not judged",
            Sign::Faint | Sign::Absent => "shows no sign of Redis and is skipped",
        };
        let message = format!("{}{more} {verdict}: {reason}", self.title);
        let diagnostic = Diagnostic { message, help: help.map(str::to_owned), ..Diagnostic::default() };
        diagnostic.with_location(&self.location.file, self.location.span)
    }
}
