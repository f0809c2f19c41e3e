//! The overlays, charts and releases that were not rendered, and how much each of them matters.

use std::collections::BTreeMap;

use super::obstacle::Obstacle;
use super::signs::Sign;
use crate::manifests::set::ManifestSet;
use crate::yaml::{Diagnostic, Location};

/// One of them.
pub(super) struct Unrendered {
    /// Such as `the overlay` or `HelmRelease queue/redis`.
    pub(super) title: String,
    pub(super) location: Location,
    pub(super) sign: Sign,
    pub(super) obstacle: Obstacle,
    /// The advice for a failure that other values may mend.
    pub(super) advice: Option<String>,
    /// True for a release whose chart is not in the repository.
    pub(super) is_external: bool,
    /// True if it only mentions Redis as a client does.
    pub(super) is_client: bool,
}

/// The messages about all of them.
#[derive(Debug, Default)]
pub(crate) struct Gaps {
    /// Those that probably hold Redis, and fail every run.
    pub(crate) errors: Vec<Diagnostic>,
    /// The others that probably hold Redis.
    pub(crate) warnings: Vec<Diagnostic>,
    /// Those that only mention it.
    pub(crate) notes: Vec<Diagnostic>,
    /// Those without a sign of it.
    pub(crate) skipped: Vec<Diagnostic>,
    /// One for each of the warnings and notes that fails the run under `--strict`.
    pub(crate) passed_over: Vec<Diagnostic>,
    /// One for each of the other warnings. Release 0.2 did not name these, so only ruleset 0.3 fails for them.
    pub(crate) suspected: Vec<Diagnostic>,
    /// How many of `passed_over` and `suspected` probably hold Redis.
    pub(crate) servers: usize,
    /// The servers that release 0.3 did not name, so that only ruleset 0.4 fails for them. They are in no other list.
    pub(crate) newly_named: Vec<Diagnostic>,
    /// Those of `passed_over` that are mere clients.
    pub(crate) clients: Vec<Diagnostic>,
    /// How many may hold Redis and wait for a download.
    pub(crate) downloads: usize,
}

impl Gaps {
    pub(super) fn new(unrendered: &[Unrendered]) -> Self {
        let mut gaps = Self::default();
        let mut by_tool: BTreeMap<&str, Vec<&Unrendered>> = BTreeMap::new();
        for one in unrendered {
            let is_related = one.sign >= Sign::Implied;
            if is_related && !one.is_error() {
                let list = if one.sign == Sign::Implied { &mut gaps.suspected } else { &mut gaps.passed_over };
                list.push(one.describe(0));
                gaps.servers += usize::from(one.sign.is_likely());
            }
            if one.is_client {
                gaps.clients.push(one.describe(0));
            } else if is_related && matches!(one.obstacle, Obstacle::Download(_)) {
                gaps.downloads += 1;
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
            if let Some(worst) = waiting.iter().rev().max_by_key(|one| (one.sign.is_likely(), one.sign)) {
                gaps.add(worst, worst.describe(waiting.len() - 1));
            }
        }
        gaps
    }

    fn add(&mut self, unrendered: &Unrendered, diagnostic: Diagnostic) {
        let list = match unrendered.sign {
            _ if unrendered.is_error() => &mut self.errors,
            sign if sign.is_likely() => &mut self.warnings,
            Sign::Mention => &mut self.notes,
            _ => &mut self.skipped,
        };
        list.push(diagnostic);
    }

    /// Adds the releases that release 0.3 did not see.
    pub(super) fn add_newly_unrendered(&mut self, unrendered: &[Unrendered]) {
        let added = Self::new(unrendered);
        self.newly_named.extend(added.errors.into_iter().chain(added.warnings));
        self.notes.extend(added.notes);
        self.clients.extend(added.clients);
        self.skipped.extend(added.skipped);
        self.downloads += added.downloads;
    }

    /// Takes over the gaps in a rendering that release 0.3 did not make.
    pub(super) fn take_from(&mut self, set: &mut ManifestSet) {
        self.newly_named.extend(set.list_passed_over());
        set.unjudged.retain(|object| !object.is_passed_over());
        self.newly_named.extend(set.diagnostics.drain(..std::mem::take(&mut set.unread_redis)));
        set.notes.append(&mut set.diagnostics);
    }

    /// Adds servers that no rendering would hold.
    pub(super) fn add_suspected(&mut self, found: Vec<Diagnostic>) {
        self.servers += found.len();
        self.warnings.extend_from_slice(&found);
        self.suspected.extend(found);
    }

    /// Returns true if a file is named as not judged.
    pub(super) fn names(&self, file: &str) -> bool {
        self.list_named().any(|named| named == file)
    }

    /// Lists the files that are named as not judged.
    pub(super) fn list_named(&self) -> impl Iterator<Item = &str> {
        let lists = [&self.errors, &self.passed_over, &self.suspected, &self.newly_named];
        lists.into_iter().flatten().filter_map(|gap| gap.file.as_deref())
    }

    /// Keeps the mere clients out of reports and exit codes.
    pub(crate) fn skip_clients(&mut self) {
        self.passed_over.retain(|gap| !self.clients.contains(gap));
    }

    /// Returns the notes, with one line for all mere clients.
    pub(crate) fn fold_notes(&self) -> Vec<Diagnostic> {
        let mut notes = self.notes.clone();
        notes.retain(|note| !self.clients.contains(note));
        let count = self.notes.len() - notes.len();
        if count < 2 {
            return self.notes.clone();
        }
        let message =
            format!("{count} overlays, charts or releases can't be rendered, and seem to be only clients of Redis");
        notes.push(Diagnostic { message, ..Diagnostic::default() }.with_help("`check --all` lists them"));
        notes
    }

    /// Returns one line for all that show no sign of Redis.
    pub(crate) fn count_skipped(&self) -> Vec<Diagnostic> {
        if self.skipped.len() < 2 {
            return self.skipped.clone();
        }
        let count = self.skipped.len();
        let message = format!("{count} overlays, charts or releases can't be rendered, and show no sign of Redis");
        vec![Diagnostic { message, ..Diagnostic::default() }.with_help("`check --all` lists them")]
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
            Obstacle::Download(what) if what.starts_with("chart ") => {
                (format!("{what} must be downloaded"), Some("pass --allow-download or --charts DIR"))
            }
            Obstacle::Download(what) => (format!("{what} must be downloaded"), Some("pass --allow-download")),
            Obstacle::MissingSource(source) => {
                (format!("{source} is not among the files"), Some("name its file too, and pass --allow-download"))
            }
            Obstacle::Outside(what) => (
                format!("{what} leads out of the repository"),
                Some("name that folder on the command line too; without git, name the top of the project"),
            ),
            Obstacle::Unsupported(why) => {
                (why.clone(), self.advice.as_deref().or(Some("pipe its rendering to `plimsoll check -`")))
            }
            Obstacle::Failed(why) => (why.clone(), self.advice.as_deref()),
        };
        let more = if others == 0 { String::new() } else { format!(" (and {others} more)") };
        let verdict = match self.sign {
            Sign::Server | Sign::Implied | Sign::ImpliedMention => "may run Redis and is not judged",
            Sign::Mention => "mentions Redis and is not judged",
            Sign::Faint | Sign::Absent => "shows no sign of Redis and is skipped",
        };
        let message = format!("{}{more} {verdict}: {reason}", self.title);
        let diagnostic = Diagnostic { message, help: help.map(str::to_owned), ..Diagnostic::default() };
        diagnostic.with_location(&self.location.file, self.location.span)
    }
}
