//! The list of all inputs that may contain Redis but are not judged.

use std::collections::BTreeSet;

use super::chart_entry::SettingsChartEntry;
use crate::yaml::Diagnostic;

/// An overlay, chart, release, file or object that is not judged.
#[derive(Debug, Clone)]
pub(crate) struct UnjudgedInput {
    pub(crate) diagnostic: Diagnostic,
    pub(crate) evidence: RedisEvidence,
    pub(crate) cause: UnjudgedCause,
    pub(crate) level: MessageLevel,
    /// True if reports list the input. If false, the input only gets a line on standard error and fails no run.
    pub(crate) is_reported: bool,
    /// The plimsoll.toml entry that would let Plimsoll judge the input; `None` if no such entry is known.
    pub(crate) entry: Option<SettingsChartEntry>,
    /// The title of an overlay, chart or release, which distinguishes it from others in the same file; `None` for other
    /// inputs.
    pub(crate) title: Option<String>,
    /// True for a release whose chart is available, so that the evidence for Redis comes from more than its values.
    pub(crate) has_chart: bool,
}

/// The strength of the evidence that an input contains Redis.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RedisEvidence {
    Absent,
    /// The input mentions Redis only as a client would.
    Client,
    Mention,
    /// The input likely runs a Redis server.
    Server,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UnjudgedCause {
    Failed,
    NeedsTool,
    NeedsDownload,
    Unsupported,
}

/// The severity of an unjudged input's message on standard error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MessageLevel {
    /// No change affects the input. The comparison counts it in one summary line, and it fails a run only under
    /// `--strict`.
    Unchanged,
    /// The input has no message of its own, because another input's message counts it.
    Folded,
    Skipped,
    Note,
    Warning,
    /// Reports list the input as unreadable, which fails every run.
    Error,
}

/// All unjudged inputs of a project.
#[derive(Debug, Default)]
pub(crate) struct UnjudgedInputs {
    pub(super) all: Vec<UnjudgedInput>,
}

impl UnjudgedInput {
    /// Returns the record for a likely Redis server in a format that Plimsoll does not read.
    pub(crate) fn for_redis_in_unsupported_format(diagnostic: Diagnostic) -> Self {
        Self {
            diagnostic,
            evidence: RedisEvidence::Server,
            cause: UnjudgedCause::Unsupported,
            level: MessageLevel::Warning,
            is_reported: true,
            entry: None,
            title: None,
            has_chart: false,
        }
    }

    pub(crate) fn is_unaffected_by_change(&self) -> bool {
        self.level == MessageLevel::Unchanged
    }

    pub(crate) fn is_likely_redis_server(&self) -> bool {
        self.evidence == RedisEvidence::Server
    }
}

impl UnjudgedInputs {
    pub(super) fn add(&mut self, mut input: UnjudgedInput, is_affected_by_change: bool) {
        if !is_affected_by_change {
            input.level = MessageLevel::Unchanged;
        }
        self.all.push(input);
    }

    /// Lists the files of the likely Redis servers that no change affects.
    pub(crate) fn list_files_of_unaffected_servers(&self) -> Vec<String> {
        let inputs = self.all.iter().filter(|input| input.is_unaffected_by_change() && input.is_likely_redis_server());
        let files: BTreeSet<&str> = inputs.filter_map(|input| input.diagnostic.file.as_deref()).collect();
        files.into_iter().map(|file| file.trim_start_matches("./").to_owned()).collect()
    }

    /// Lists the title and message of each affected release whose chart mentions Redis, but that fails no run.
    pub(crate) fn list_releases_that_only_mention_redis(&self) -> Vec<(&str, &Diagnostic)> {
        let mut releases = Vec::new();
        for input in &self.all {
            if input.has_chart && input.evidence == RedisEvidence::Mention && input.level == MessageLevel::Note {
                releases.extend(input.title.as_deref().map(|title| (title, &input.diagnostic)));
            }
        }
        releases
    }

    /// Counts the inputs with this title that have any evidence of Redis.
    pub(crate) fn count_redis_inputs_with_title(&self, title: &str) -> usize {
        let is_counted =
            |input: &&UnjudgedInput| input.title.as_deref() == Some(title) && input.evidence > RedisEvidence::Absent;
        self.all.iter().filter(is_counted).count()
    }

    /// Excludes the inputs that are only Redis clients from reports and exit codes.
    pub(super) fn exclude_redis_clients_from_reports(&mut self) {
        for input in &mut self.all {
            if input.evidence == RedisEvidence::Client {
                input.is_reported = false;
            }
        }
    }

    pub(crate) fn has_message_of_level(&self, level: MessageLevel) -> bool {
        self.all.iter().any(|input| input.level == level)
    }

    pub(crate) fn has_input_to_report(&self) -> bool {
        self.all.iter().any(|input| input.is_reported)
    }

    /// Returns true if an input that may contain Redis could be judged after a download.
    pub(crate) fn has_redis_input_that_needs_download(&self) -> bool {
        self.all
            .iter()
            .filter(|input| !input.is_unaffected_by_change())
            .any(|input| input.cause == UnjudgedCause::NeedsDownload && input.evidence >= RedisEvidence::Mention)
    }

    /// Lists the inputs that a report shows as not judged.
    pub(crate) fn list_reported_inputs_except_errors(&self) -> Vec<UnjudgedInput> {
        let mut inputs = self.all.clone();
        inputs.retain(|input| input.is_reported && input.level != MessageLevel::Error);
        inputs
    }

    /// Lists the files of the inputs that appear in reports.
    pub(super) fn list_reported_files(&self) -> impl Iterator<Item = &str> {
        self.all.iter().filter(|input| input.is_reported).filter_map(|input| input.diagnostic.file.as_deref())
    }

    pub(super) fn is_file_reported(&self, file: &str) -> bool {
        self.list_reported_files().any(|named| named == file)
    }

    /// Lists the messages with the given levels, in the order of `levels`.
    pub(crate) fn list_messages(&self, levels: &[MessageLevel]) -> Vec<Diagnostic> {
        let mut messages = Vec::new();
        for level in levels {
            let inputs = self.all.iter().filter(|input| input.level == *level);
            messages.extend(inputs.map(|input| input.diagnostic.clone()));
        }
        messages
    }

    /// Returns the messages of level `Note`. Several inputs that are only Redis clients share one summary message.
    pub(crate) fn list_notes_with_clients_summarized(&self) -> Vec<Diagnostic> {
        self.summarize_messages_by_evidence(
            MessageLevel::Note,
            RedisEvidence::Client,
            "seem to be only clients of Redis",
        )
    }

    /// Returns the messages of level `Skipped`. Several inputs without evidence of Redis share one summary message.
    pub(crate) fn summarize_skipped_inputs(&self) -> Vec<Diagnostic> {
        self.summarize_messages_by_evidence(MessageLevel::Skipped, RedisEvidence::Absent, "show no sign of Redis")
    }

    fn summarize_messages_by_evidence(
        &self,
        level: MessageLevel,
        summarized_evidence: RedisEvidence,
        summary_text: &str,
    ) -> Vec<Diagnostic> {
        let mut messages = Vec::new();
        let mut count = 0;
        for input in self.all.iter().filter(|input| input.level == level) {
            if input.evidence == summarized_evidence {
                count += 1;
            } else {
                messages.push(input.diagnostic.clone());
            }
        }
        if count < 2 {
            return self.list_messages(&[level]);
        }
        let message = format!("{count} overlays, charts or releases can't be rendered, and {summary_text}");
        messages.push(Diagnostic { message, ..Diagnostic::default() }.with_help("`check --all` lists them"));
        messages
    }
}
