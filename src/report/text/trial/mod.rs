//! The text output of `plimsoll try`: the heading of each stage, the result of each object, and the next steps.

mod object;

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use anstyle::Style;

use self::object::{ERROR_STYLE, write_apply_result};
use super::wrapping::write_wrapped;
use crate::report::format::ToText;
use crate::report::page::{BOLD, Page};
use crate::report::trial::{TrialCounts, TrialEvent, TrialInput, TrialStage, TrialWithSettings};

impl ToText for TrialWithSettings<'_> {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        self.trial.events.iter().try_for_each(|event| write_event(page, self, event))
    }
}

fn write_event(page: &mut Page<'_>, trial_text: &TrialWithSettings, event: &TrialEvent) -> io::Result<()> {
    match event {
        TrialEvent::Problem(diagnostic) => write_wrapped(page, 2, ERROR_STYLE, &diagnostic.to_string()),
        TrialEvent::NothingToTry => write_paragraph(page, "Nothing to try: no Kubernetes object could be read."),
        TrialEvent::WebhookStarted(address) => write_paragraph(
            page,
            &format!(
                "This is the webhook that `plimsoll serve` runs, on {address} with a temporary certificate, called as an API server would call it. Nothing is installed, no cluster is touched."
            ),
        ),
        TrialEvent::Stage(stage) => write_stage_introduction(page, stage),
        TrialEvent::Object(object) => write_apply_result(page, object),
        TrialEvent::PassedUnchanged(number) => write_paragraph(page, &format!("{number} objects pass as they are.")),
        TrialEvent::KeptAway(reasons) => write_counts_of_unsent_objects(page, reasons),
        TrialEvent::NotReviewed(kinds) => write_counts_of_unreviewed_kinds(page, kinds),
        TrialEvent::Counted(counts) => write_counts(page, *counts),
        TrialEvent::Ended { tried, reviews, took } => {
            write_next_steps_and_duration(page, *tried, trial_text.options, *reviews, *took)
        }
    }
}

fn write_paragraph(page: &mut Page<'_>, text: &str) -> io::Result<()> {
    write_wrapped(page, 0, Style::new(), text)
}

fn write_heading(page: &mut Page<'_>, text: &str) -> io::Result<()> {
    writeln!(page.out, "\n{BOLD}{text}{BOLD:#}")
}

fn write_stage_introduction(page: &mut Page<'_>, stage: &TrialStage) -> io::Result<()> {
    match stage {
        TrialStage::Manifests(settings) => {
            write_heading(page, &format!("Your manifests, in the order that Helm uses ({settings})"))
        }
        TrialStage::Release(settings) => {
            write_heading(page, &format!("1. You install an ordinary Redis ({settings})"))?;
            write_paragraph(page, "A Warning is what kubectl and helm print. A diff is what the webhook changes.")
        }
        TrialStage::Edited => write_heading(page, "2. You make a typo in its ConfigMap: maxmemory-policy volatile-lur"),
        TrialStage::Applied => write_heading(page, "3. You repair the line: maxmemory-policy volatile-lru"),
        TrialStage::AppliedAgain => write_heading(page, "4. You apply everything again, as the next deployment does"),
    }
}

fn write_counts_of_unsent_objects(page: &mut Page<'_>, counts_by_reason: &BTreeMap<String, usize>) -> io::Result<()> {
    let number: usize = counts_by_reason.values().sum();
    let counts_by_reason: Vec<String> =
        counts_by_reason.iter().map(|(reason, count)| format!("{count} since {reason}")).collect();
    write_paragraph(page, &format!("{number} objects are not sent: {}.", counts_by_reason.join(", ")))
}

fn write_counts_of_unreviewed_kinds(page: &mut Page<'_>, counts_by_kind: &BTreeMap<String, usize>) -> io::Result<()> {
    let secrets = if counts_by_kind.contains_key("Secret") { " Secrets are discarded unread." } else { "" };
    let counts_by_kind: Vec<String> = counts_by_kind.iter().map(|(kind, count)| format!("{count} {kind}")).collect();
    write_paragraph(
        page,
        &format!("Not sent, since the webhook is not called for them: {}.{secrets}", counts_by_kind.join(", ")),
    )
}

fn write_counts(page: &mut Page<'_>, counts: TrialCounts) -> io::Result<()> {
    let TrialCounts { reviewed, changed, warned, refused } = counts;
    let objects = if reviewed == 1 { "object" } else { "objects" };
    let summary =
        format!("{reviewed} {objects} reviewed: {changed} changed, {warned} with warnings, {refused} refused.");
    write_paragraph(page, &summary)
}

/// Writes the suggested next commands, and the time that the admission reviews took.
fn write_next_steps_and_duration(
    page: &mut Page<'_>,
    input: TrialInput,
    check_options: &str,
    review_count: usize,
    duration: Duration,
) -> io::Result<()> {
    write_heading(page, "Next steps")?;
    let check = format!("plimsoll check PATH...{check_options}");
    let steps: &[(&str, &str)] = match input {
        TrialInput::Release => &[
            ("plimsoll audit -A", "the servers at risk in your cluster; only reads"),
            ("plimsoll try PATH...", "yours: files, folders, helm template … | plimsoll try -"),
            ("plimsoll check PATH...", "every finding with its line, and an exit code for CI"),
        ],
        TrialInput::Manifests => &[(&check, "every finding with its line")],
    };
    for (command, purpose) in steps.iter().chain(&[("docs/install.md", "installs the webhook in a cluster")]) {
        writeln!(page.out, "  {BOLD}{command:<22}{BOLD:#}  {purpose}")?;
    }
    let duration = duration.as_secs_f64() * 1000.0;
    write_paragraph(page, &format!("{review_count} reviews over TLS took {duration:.0} ms."))
}
