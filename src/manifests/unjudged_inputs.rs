//! The inputs that may hold Redis and are not judged, as one list.

use std::collections::BTreeSet;

use super::chart_entry::ChartEntry;
use crate::rules::ruleset::{Ruleset, fails_on_unjudged};
use crate::yaml::Diagnostic;

/// An overlay, chart, release, file or object that is not judged.
#[derive(Debug, Clone)]
pub(crate) struct UnjudgedInput {
    pub(crate) diagnostic: Diagnostic,
    pub(crate) evidence: RedisEvidence,
    pub(crate) cause: UnjudgedCause,
    /// The first ruleset under which it can fail a run, if only with `--strict`.
    pub(crate) since: Ruleset,
    pub(crate) level: MessageLevel,
    /// False if it is only a line on standard error, and fails no run.
    pub(crate) is_reported: bool,
    /// The entry of plimsoll.toml with which it would be judged.
    pub(crate) entry: Option<ChartEntry>,
    /// The title of an overlay, chart or release, which tells it from the others in its file.
    pub(crate) title: Option<String>,
    /// True for a release whose chart is at hand, so that more than its values mention Redis.
    pub(crate) has_chart: bool,
}

/// The evidence that an input holds Redis.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RedisEvidence {
    Absent,
    /// It mentions Redis only as a client does.
    Client,
    Mention,
    /// A server is likely.
    Server,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UnjudgedCause {
    Failed,
    NeedsTool,
    NeedsDownload,
    Unsupported,
}

/// The weight of an input's line on standard error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MessageLevel {
    /// No change reaches it. One line of the comparison counts it, and it fails only under `--strict`.
    Unchanged,
    /// Another line counts it.
    Folded,
    Skipped,
    Note,
    Warning,
    /// Reports list it as unreadable, which fails every run.
    Error,
}

/// Those of a project.
#[derive(Debug, Default)]
pub(crate) struct UnjudgedInputs {
    pub(super) all: Vec<UnjudgedInput>,
}

impl UnjudgedInput {
    /// Returns a likely server in a form that Plimsoll does not read.
    pub(crate) fn unsupported(diagnostic: Diagnostic, since: Ruleset) -> Self {
        Self {
            diagnostic,
            evidence: RedisEvidence::Server,
            cause: UnjudgedCause::Unsupported,
            since,
            level: MessageLevel::Warning,
            is_reported: true,
            entry: None,
            title: None,
            has_chart: false,
        }
    }

    pub(crate) fn is_unchanged(&self) -> bool {
        self.level == MessageLevel::Unchanged
    }

    pub(crate) fn is_server(&self) -> bool {
        self.evidence == RedisEvidence::Server
    }

    /// Returns the first ruleset under which a likely server fails `check` without `--strict`.
    pub(crate) fn ruleset_to_fail(&self) -> Ruleset {
        self.since.max(Ruleset::first_with(fails_on_unjudged))
    }
}

impl UnjudgedInputs {
    pub(super) fn add(&mut self, mut input: UnjudgedInput, is_reached: bool) {
        if !is_reached {
            input.level = MessageLevel::Unchanged;
        }
        self.all.push(input);
    }

    /// Lists the files of the likely servers that no change reaches.
    pub(crate) fn list_unchanged(&self) -> Vec<String> {
        let inputs = self.all.iter().filter(|input| input.is_unchanged() && input.is_server());
        let files: BTreeSet<&str> = inputs.filter_map(|input| input.diagnostic.file.as_deref()).collect();
        files.into_iter().map(|file| file.trim_start_matches("./").to_owned()).collect()
    }

    /// Lists the reached releases that fail no run, although their charts mention Redis, each with its title.
    pub(crate) fn list_doubtful_releases(&self) -> Vec<(&str, &Diagnostic)> {
        let mut releases = Vec::new();
        for input in &self.all {
            if input.has_chart && input.evidence == RedisEvidence::Mention && input.level == MessageLevel::Note {
                releases.extend(input.title.as_deref().map(|title| (title, &input.diagnostic)));
            }
        }
        releases
    }

    /// Counts those with a title that show any sign of Redis.
    pub(crate) fn count_releases(&self, title: &str) -> usize {
        let is_counted =
            |input: &&UnjudgedInput| input.title.as_deref() == Some(title) && input.evidence > RedisEvidence::Absent;
        self.all.iter().filter(is_counted).count()
    }

    /// Keeps the mere clients out of reports and exit codes.
    pub(super) fn skip_clients(&mut self) {
        for input in &mut self.all {
            if input.evidence == RedisEvidence::Client {
                input.is_reported = false;
            }
        }
    }

    pub(crate) fn has_level(&self, level: MessageLevel) -> bool {
        self.all.iter().any(|input| input.level == level)
    }

    pub(crate) fn has_reported(&self) -> bool {
        self.all.iter().any(|input| input.is_reported)
    }

    /// Returns true if one may hold Redis and waits for a download.
    pub(crate) fn needs_download(&self) -> bool {
        self.all
            .iter()
            .filter(|input| !input.is_unchanged())
            .any(|input| input.cause == UnjudgedCause::NeedsDownload && input.evidence >= RedisEvidence::Mention)
    }

    /// Lists those that a report names as not judged, by their rulesets.
    pub(crate) fn list_passed_over(&self) -> Vec<UnjudgedInput> {
        let mut inputs = self.all.clone();
        inputs.retain(|input| input.is_reported && input.level != MessageLevel::Error);
        inputs.sort_by_key(|input| input.since);
        inputs
    }

    /// Lists the files that a report names.
    pub(super) fn list_named(&self) -> impl Iterator<Item = &str> {
        self.all.iter().filter(|input| input.is_reported).filter_map(|input| input.diagnostic.file.as_deref())
    }

    pub(super) fn names(&self, file: &str) -> bool {
        self.list_named().any(|named| named == file)
    }

    /// Lists the lines of these levels, in this order.
    pub(crate) fn list_messages(&self, levels: &[MessageLevel]) -> Vec<Diagnostic> {
        let mut messages = Vec::new();
        for level in levels {
            let mut inputs: Vec<&UnjudgedInput> = self.all.iter().filter(|input| input.level == *level).collect();
            inputs.sort_by_key(|input| input.ruleset_to_fail());
            messages.extend(inputs.into_iter().map(|input| input.diagnostic.clone()));
        }
        messages
    }

    /// Returns the notes, with one line for all mere clients.
    pub(crate) fn fold_notes(&self) -> Vec<Diagnostic> {
        self.fold(MessageLevel::Note, RedisEvidence::Client, "seem to be only clients of Redis")
    }

    /// Returns one line for all that show no sign of Redis.
    pub(crate) fn fold_skipped(&self) -> Vec<Diagnostic> {
        self.fold(MessageLevel::Skipped, RedisEvidence::Absent, "show no sign of Redis")
    }

    fn fold(&self, level: MessageLevel, folded: RedisEvidence, verdict: &str) -> Vec<Diagnostic> {
        let mut messages = Vec::new();
        let mut count = 0;
        for input in self.all.iter().filter(|input| input.level == level) {
            if input.evidence == folded {
                count += 1;
            } else {
                messages.push(input.diagnostic.clone());
            }
        }
        if count < 2 {
            return self.list_messages(&[level]);
        }
        let message = format!("{count} overlays, charts or releases can't be rendered, and {verdict}");
        messages.push(Diagnostic { message, ..Diagnostic::default() }.with_help("`check --all` lists them"));
        messages
    }
}
