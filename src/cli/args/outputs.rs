//! The arguments that choose the formats and destinations of findings, shared by every command that reports findings.

use std::ffi::OsStr;
use std::fs;
use std::io::{self, Write as _};
use std::path::PathBuf;

use clap::builder::{PossibleValue, TypedValueParser};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Args, Command, Error, ValueEnum as _};
use jiff::Timestamp;

use super::formats::FormatArgs;
use super::links::reject_symlink_in_report_path;
use crate::check::SourceDetail;
use crate::cli::failure::CliError;
use crate::cli::output::{print_escaped, stderr};
use crate::cli::progress;
use crate::report::{
    ChangesSinceReport, CombinedReport, Difference, DifferenceFormat, Escape, Findings, FindingsFormat, FormatOptions,
    Gate, LogSafe, Overview, Page, ReportText, RunReport, SavedReport, ShortText, ToText,
};
use crate::rules::Severity;

/// The name of the text format that prints one line per finding.
const SHORT: &str = "short";

/// The formats of findings.
#[derive(Debug, Args)]
pub(crate) struct OutputArgs {
    /// How findings are printed, or with `FORMAT=FILE` written to a file; may be repeated.
    #[arg(short, long, value_name = "FORMAT[=FILE]", value_parser = OutputParser, default_value = "text")]
    output: Vec<OutputTarget>,
    /// Write to this file what would be printed.
    #[arg(long, value_name = "FILE")]
    output_file: Option<PathBuf>,
    /// Show `audit` findings of low and info in the text output, instead of counting them; and all findings of an
    /// audit of several workloads, instead of one line for each workload.
    #[arg(long)]
    all: bool,
    /// Show each finding with its source lines, the reasons for its fix, and the webhook's action.
    ///
    /// In an audit of several workloads, it implies `--all`.
    #[arg(long)]
    details: bool,
    #[command(flatten)]
    formats: FormatArgs,
}

/// The formats of a difference.
#[derive(Debug, Args)]
pub(crate) struct DifferenceOutputArgs {
    /// How the difference is printed, or with `FORMAT=FILE` written to a file; may be repeated.
    ///
    /// HTML shows the later report and what has changed. The formats short, csv, junit, github and gitlab list only the
    /// findings that are new or worse.
    #[arg(short, long, value_name = "FORMAT[=FILE]", value_parser = OutputParser, default_value = "text")]
    output: Vec<OutputTarget>,
    #[command(flatten)]
    formats: FormatArgs,
}

/// One output format with its destination.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct OutputTarget {
    format: FindingsFormat,
    /// True for the `short` format, which is a variant of `FindingsFormat::Text`.
    is_short: bool,
    /// The file to write; `None` for standard output.
    file: Option<PathBuf>,
}

/// The validated formats and destinations of a run. At most one format goes to standard output.
pub(crate) struct Outputs {
    targets: Vec<OutputTarget>,
    pub(crate) shows_all: bool,
    shows_details: bool,
    options: FormatOptions,
}

impl OutputArgs {
    /// Validates the outputs before any work is done. Fails if two formats would go to standard output, or a file would
    /// be written through a symbolic link.
    pub(crate) fn validate_into_outputs(&self) -> Result<Outputs, CliError> {
        let printed: Vec<&OutputTarget> = self.output.iter().filter(|output| output.file.is_none()).collect();
        if let [_, second, ..] = printed.as_slice() {
            let name = if second.is_short { SHORT.to_owned() } else { cli_name_of_format(second.format) };
            let message = format!("only one format can be printed; write the other to a file: `-o {name}=FILE`");
            return Err(CliError::Usage(message));
        }
        let mut outputs = self.output.clone();
        match outputs.iter_mut().find(|output| output.file.is_none()) {
            Some(printed) => printed.file.clone_from(&self.output_file),
            None if self.output_file.is_some() => {
                return Err(CliError::Usage(
                    "--output-file needs a format that names no file: add `-o FORMAT`".to_owned(),
                ));
            }
            None => {}
        }
        outputs.iter().filter_map(|output| output.file.as_ref()).try_for_each(reject_symlink_in_report_path)?;
        Ok(Outputs {
            targets: outputs,
            shows_all: self.all,
            shows_details: self.details,
            options: self.formats.to_format_options(),
        })
    }
}

impl DifferenceOutputArgs {
    pub(crate) fn validate_into_outputs(&self) -> Result<Outputs, CliError> {
        let (output, formats) = (self.output.clone(), self.formats.clone());
        OutputArgs { output, output_file: None, all: false, details: false, formats }.validate_into_outputs()
    }
}

impl Outputs {
    /// Returns how much detail the check must compute for the chosen formats.
    pub(crate) fn required_detail(&self) -> SourceDetail {
        let shows_edits = self
            .targets
            .iter()
            .any(|output| matches!(output.format, FindingsFormat::Json | FindingsFormat::Sarif | FindingsFormat::Html));
        match (shows_edits, self.targets.iter().any(OutputTarget::is_full_text)) {
            (false, false) => SourceDetail::Places,
            (true, false) => SourceDetail::Edits,
            (false, true) => SourceDetail::Excerpts,
            (true, true) => SourceDetail::All,
        }
    }

    /// Returns true if any output includes advice, which all formats but `short` do.
    pub(crate) fn shows_advice(&self) -> bool {
        self.targets.iter().any(|output| !output.is_short)
    }

    pub(crate) fn has_full_text_output(&self) -> bool {
        self.targets.iter().any(OutputTarget::is_full_text)
    }

    /// Returns true if the full text format goes to standard output.
    pub(crate) fn prints_full_text_to_stdout(&self) -> bool {
        self.targets.iter().any(|output| output.is_full_text() && output.file.is_none())
    }

    /// Returns true if the text format only counts minor findings. `--all` and `--threshold info` list them instead.
    fn hides_minor_findings(&self, gate: Gate) -> bool {
        !self.shows_all && gate != Gate::Severity(Severity::Info)
    }

    pub(crate) fn writes_only_text_without_minor_findings(&self, gate: Gate) -> bool {
        self.hides_minor_findings(gate)
            && !self.shows_details
            && self.targets.iter().all(|output| output.is_short || output.is_full_text())
    }

    /// Writes the report to every output.
    pub(crate) fn write_findings(&self, report: &RunReport, gate: Gate) -> Result<(), CliError> {
        // `--details` implies `--all` for an audit of several workloads, because its table can't show details.
        let is_folded = self.hides_minor_findings(gate) && !(self.shows_details && report.has_workload_table());
        let text = ReportText { report, is_collapsed: is_folded, is_brief: !self.shows_details, gate };
        if self.targets.iter().all(OutputTarget::is_full_text) {
            self.write_to_each_target(|_, page| text.write_text(page))?;
        } else {
            let saved = SavedReport::from_run_report(report, Timestamp::now());
            let findings = Findings { text: &text, saved: &saved, gate, trend: &[] };
            self.write_to_each_target(|output, page| output.write_findings(&findings, &self.options, page))?;
        }
        if let Some(note) = report.explain_failures_that_webhook_would_admit(gate) {
            let _ = writeln!(stderr(), "plimsoll: {note}");
        }
        Ok(())
    }

    /// Writes a saved report to every output. `previous` is the preceding report, against which progress is shown.
    pub(crate) fn write_saved_report(
        &self,
        overview: &Overview,
        previous: Option<&SavedReport>,
    ) -> Result<(), CliError> {
        let mut options = self.options.with_team_label_of(&overview.by);
        options.progress =
            previous.map(|previous| ChangesSinceReport::new(&Difference::new(previous, overview.report)));
        let gate = overview.report.sections.gate.unwrap_or_default().to_gate();
        let findings = Findings { text: overview, saved: overview.report, gate, trend: overview.trend };
        self.write_to_each_target(|output, page| output.write_findings(&findings, &options, page))
    }

    /// Writes a report of several clusters to every output. Writes nothing if a format can hold only one cluster.
    pub(crate) fn write_combined_report(&self, combined: &CombinedReport) -> Result<(), CliError> {
        if self.targets.iter().any(|output| output.is_short || !CombinedReport::FORMATS.contains(&output.format)) {
            let message = "--combine needs -o text, markdown, csv or html; the other formats hold one cluster, so write them from each file";
            return Err(CliError::Usage(message.to_owned()));
        }
        self.write_to_each_target(|output, page| combined.write(output.format, &self.options, page))
    }

    pub(crate) fn write_report_difference(&self, difference: &Difference, gate: Gate) -> Result<(), CliError> {
        self.write_to_each_target(|output, page| {
            if output.is_short {
                return ShortText(&difference.build_report_of_new_or_worse_findings()).write_text(page);
            }
            difference.write(output.difference_format(), gate, &self.options, page)
        })
    }

    /// Calls `write_output` for every output. Files come first, so that they are written even if standard output is a
    /// pipe that closes early.
    fn write_to_each_target(
        &self,
        write_output: impl Fn(&OutputTarget, &mut Page<'_>) -> io::Result<()>,
    ) -> Result<(), CliError> {
        progress::remove_bar();
        for output in &self.targets {
            let Some(file) = &output.file else { continue };
            let mut plain = anstream::StripStream::new(Vec::new());
            // A job may print the file.
            let mut safe = Vec::new();
            let written = write_output(output, &mut Page::new(&mut plain, None))
                .and_then(|()| LogSafe::new(&mut safe, output.escape()).write_all(&plain.into_inner()))
                .and_then(|()| fs::write(file, safe));
            written.map_err(|error| CliError::Run(format!("{}: {error}", file.display())))?;
        }
        match self.targets.iter().find(|output| output.file.is_none()) {
            Some(output) => print_escaped(output.escape(), |page| write_output(output, page)),
            None => Ok(()),
        }
    }
}

impl OutputTarget {
    fn difference_format(&self) -> DifferenceFormat {
        match self.format {
            FindingsFormat::Text => DifferenceFormat::Text,
            FindingsFormat::Json => DifferenceFormat::Json,
            FindingsFormat::Sarif => DifferenceFormat::Sarif,
            FindingsFormat::Junit => DifferenceFormat::Junit,
            FindingsFormat::Markdown => DifferenceFormat::Markdown,
            FindingsFormat::Csv => DifferenceFormat::Csv,
            FindingsFormat::Html => DifferenceFormat::Html,
            FindingsFormat::Github => DifferenceFormat::Github,
            FindingsFormat::Gitlab => DifferenceFormat::Gitlab,
        }
    }

    fn escape(&self) -> Escape {
        match self.format {
            FindingsFormat::Junit | FindingsFormat::Html => Escape::Markup,
            FindingsFormat::Github => Escape::Github,
            _ => Escape::Text,
        }
    }

    fn is_full_text(&self) -> bool {
        self.format == FindingsFormat::Text && !self.is_short
    }

    fn write_findings(&self, findings: &Findings, options: &FormatOptions, page: &mut Page<'_>) -> io::Result<()> {
        if self.is_short {
            ShortText(findings.saved).write_text(page)
        } else {
            findings.write(self.format, options, page)
        }
    }
}

/// The clap parser for `FORMAT` and `FORMAT=FILE`. It also lists the formats for `--help` and shell completion.
#[derive(Debug, Clone, Copy)]
struct OutputParser;

impl TypedValueParser for OutputParser {
    type Value = OutputTarget;

    fn parse_ref(&self, command: &Command, argument: Option<&Arg>, value: &OsStr) -> Result<OutputTarget, Error> {
        let value = value.to_string_lossy();
        let (format, file) = value.split_once('=').map_or((&*value, None), |(format, file)| (format, Some(file)));
        let is_short = format == SHORT;
        match FindingsFormat::from_str(if is_short { "text" } else { format }, false) {
            Ok(format) if file != Some("") => Ok(OutputTarget { format, is_short, file: file.map(PathBuf::from) }),
            _ => Err(to_invalid_value_error(command, argument, &value)),
        }
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(possible_formats()))
    }
}

fn possible_formats() -> impl Iterator<Item = PossibleValue> {
    let short = PossibleValue::new(SHORT).help("For editors and grep: one line a finding");
    FindingsFormat::value_variants().iter().filter_map(FindingsFormat::to_possible_value).chain([short])
}

fn to_invalid_value_error(command: &Command, argument: Option<&Arg>, value: &str) -> Error {
    let mut error = Error::new(ErrorKind::InvalidValue).with_cmd(command);
    if let Some(argument) = argument {
        error.insert(ContextKind::InvalidArg, ContextValue::String(argument.to_string()));
    }
    error.insert(ContextKind::InvalidValue, ContextValue::String(value.to_owned()));
    let names = possible_formats().map(|format| format.get_name().to_owned()).collect();
    error.insert(ContextKind::ValidValue, ContextValue::Strings(names));
    error
}

fn cli_name_of_format(format: FindingsFormat) -> String {
    format.to_possible_value().map_or(String::new(), |value| value.get_name().to_owned())
}
