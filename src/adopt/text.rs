//! A plan for people: each workload with its next step and its servers, and then what holds for several of them.

use std::collections::BTreeMap;
use std::io;

use anstyle::Style;

use super::decide::Step;
use super::plan::{Entry, Plan};
use super::rollout::Outlook;
use super::server::Server;
use crate::kubernetes::{Quantity, printable, shell_word};
use crate::report::{Page, ToText, counted};
use crate::rules::maxmemory::size;

const BOLD: Style = Style::new().bold();
/// Workloads that a closing note names; of more it gives the number.
const MAX_NAMED: usize = 3;

impl ToText for Plan {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        let entries = self.in_order();
        if entries.is_empty() {
            let none = if self.is_undo { "No workload has an adoption to undo." } else { "No Redis server was found." };
            return page.wrapped(none, 0);
        }
        let servers = entries.iter().flat_map(|entry| &entry.servers);
        let width = servers.map(|server| server.pod.len()).max().unwrap_or(0);
        for entry in &entries {
            self.write_entry(page, entry, width)?;
        }
        if !self.is_undo {
            writeln!(page.out)?;
            page.wrapped(&summarise(&entries), 0)?;
        }
        let mut notes: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for entry in &entries {
            let note = if self.is_undo { note_on_undo(entry) } else { note_on_rollout(entry) };
            if let Some(note) = note {
                notes.entry(note).or_default().push(entry.subject.name().to_string());
            }
        }
        for (note, names) in notes {
            let names = if names.len() > MAX_NAMED { counted(names.len(), "workload") } else { names.join(", ") };
            writeln!(page.out)?;
            page.wrapped(&format!("{names}: {note}"), 0)?;
        }
        Ok(())
    }
}

impl Plan {
    fn write_entry(&self, page: &mut Page<'_>, entry: &Entry, width: usize) -> io::Result<()> {
        let name = printable(&entry.subject.name().to_string());
        let heading = format!("{BOLD}{name}{BOLD:#}: {}", printable(&entry.decision.message));
        if !self.is_undo && page.fits(&heading) {
            writeln!(page.out, "{heading}")?;
        } else {
            writeln!(page.out, "{BOLD}{name}{BOLD:#}")?;
            if !self.is_undo {
                page.wrapped(&entry.decision.message, 2)?;
            }
        }
        for server in &entry.servers {
            writeln!(
                page.out,
                "  {:width$}  {}",
                printable(&server.pod),
                printable(&self.describe_server(entry, server))
            )?;
        }
        if !entry.changes.is_empty() {
            page.wrapped(&format!("done: {}", entry.changes.join("; ")), 2)?;
        }
        for (label, lines) in [("skipped", &entry.skipped), ("failed", &entry.failures)] {
            for line in lines {
                page.wrapped(&format!("{label}: {line}"), 2)?;
            }
        }
        for line in entry.lines_for_repository().iter().filter(|_| !self.is_undo) {
            let place =
                entry.subject.workload.gitops.map_or("to keep it".to_owned(), |tool| format!("in Git ({tool})"));
            page.wrapped(&format!("{place}: {line}"), 2)?;
        }
        Ok(())
    }

    fn describe_server(&self, entry: &Entry, server: &Server) -> String {
        let limit = entry.subject.limit_of(server).map_or("none".to_owned(), |it| Quantity::of_bytes(it).to_string());
        let container = if entry.subject.workload.servers().count() > 1 {
            format!("  ({})", server.container)
        } else {
            String::new()
        };
        let Ok(sample) = &server.sample else {
            return format!("data {:>6}  peak {:>6}  limit {limit:>6}{container}", "?", "?");
        };
        let mut maxmemory = if sample.maxmemory == 0 { "none".to_owned() } else { size::directive(sample.maxmemory) };
        match entry.planned(server).filter(|bytes| *bytes != sample.maxmemory && !self.is_undo) {
            Some(bytes) if entry.decision.step.fits() => {
                maxmemory = format!("{maxmemory} -> {}", size::directive(bytes));
            }
            Some(bytes) => maxmemory = format!("{maxmemory} (would be {})", size::directive(bytes)),
            None => {}
        }
        let (data, peak) = (size::about(sample.data), size::about(sample.peak));
        let role = if sample.is_replica { "  replica" } else { "" };
        format!("data {data:>6}  peak {peak:>6}  limit {limit:>6}  maxmemory {maxmemory}{role}{container}")
    }
}

fn summarise(entries: &[&Entry]) -> String {
    let groups: [(&[Step], &str); 7] = [
        (&[Step::AdoptNow, Step::AdoptAtRollout], "to adopt"),
        (&[Step::RollOut], "adopted but not yet bounded"),
        (&[Step::RaiseLimit, Step::NeedsLimit], "waiting for a limit"),
        (&[Step::Configure], "to configure"),
        (&[Step::CannotAsk], "not asked"),
        (&[Step::Excluded], "left alone"),
        (&[Step::Adopted, Step::Bounded], "bounded"),
    ];
    let mut parts = Vec::new();
    for (steps, words) in groups {
        let count = entries.iter().filter(|entry| steps.contains(&entry.decision.step)).count();
        if count > 0 {
            parts.push(format!("{count} {words}"));
        }
    }
    let is_open = entries.iter().any(|entry| entry.decision.step == Step::AdoptNow && entry.failures.is_empty());
    let hint = if is_open { " With --apply --now, those that fit get their maxmemory without a restart." } else { "" };
    format!("{}: {}.{hint}", counted(entries.len(), "workload"), parts.join(", "))
}

/// Says what a restart and the next rollout do to a workload that is adopted, or can be.
fn note_on_rollout(entry: &Entry) -> Option<String> {
    let namespace = shell_word(&entry.subject.name().namespace);
    let restart = format!(
        "a server that restarts has no maxmemory again; `plimsoll adopt -n {namespace} --apply --now` sets it anew"
    );
    match &entry.subject.rollout.outlook {
        _ if !entry.decision.step.fits() => None,
        Outlook::Configured => None,
        Outlook::Kept => {
            Some(format!("once adopted, the webhook writes maxmemory at the next rollout. Until then, {restart}."))
        }
        Outlook::Lost(why) => Some(format!(
            "the next rollout will NOT keep maxmemory, because {why}. Write it into the configuration. Until then, {restart}."
        )),
        Outlook::Unknown(why) => {
            Some(format!("it is unknown whether the next rollout keeps maxmemory: {why}. Until one does, {restart}."))
        }
    }
}

fn note_on_undo(entry: &Entry) -> Option<String> {
    (entry.subject.rollout.outlook == Outlook::Configured).then(|| {
        format!(
            "maxmemory is in the configuration by now, and stays. If the webhook wrote it, `kubectl -n {} rollout undo` \
             takes it away, with a restart (docs/lifecycle.md).",
            shell_word(&entry.subject.name().namespace)
        )
    })
}
