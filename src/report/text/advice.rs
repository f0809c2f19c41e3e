//! The closing lines of `check`: advice on unknown facts, unjudged inputs, available fixes and missing downloads.

use std::collections::BTreeSet;
use std::io;

use anstyle::AnsiColor;

use crate::kubernetes::to_printable_line;
use crate::report::RunReport;
use crate::report::page::{BOLD, Page, format_count_with_noun};
use crate::report::run::FixDryRun;
use crate::rules::{Applicability, Finding};
use crate::workload::{FactName, Needs, Workload, is_known_server_or_sentinel_image};

impl Page<'_> {
    /// Writes advice on how to resolve the unknown facts in files, once for each kind of cause.
    pub(super) fn write_advice_on_unknown_facts(&mut self, report: &RunReport) -> io::Result<()> {
        let mut sentences = BTreeSet::new();
        for checked in report.workloads.iter().filter(|checked| checked.spot.is_some()) {
            for unknown in
                checked.findings.iter().filter(|finding| finding.is_unsuppressed() && finding.is_unknown_fact())
            {
                sentences.extend(find_advice_for_unknown_fact(unknown.finding(), &checked.workload));
            }
        }
        for sentence in &sentences {
            self.write_wrapped(sentence, 2)?;
        }
        if sentences.is_empty() { Ok(()) } else { writeln!(self.out) }
    }

    /// Writes a failure if inputs that may run Redis were not judged, and so are missing from the totals.
    pub(super) fn write_unjudged_inputs_warning(&mut self, report: &RunReport) -> io::Result<()> {
        let message = match report.unjudged.iter().filter(|input| report.may_miss_redis_server_in(input)).count() {
            0 => return Ok(()),
            1 => "1 input that may run Redis was not judged".to_owned(),
            count => format!("{count} inputs that may run Redis were not judged"),
        };
        writeln!(self.out, "{0}Failed: {message}.{0:#}", AnsiColor::Red.on_default().bold())
    }

    /// Writes the `plimsoll fix` command to run, with the number of findings that it repairs if that is known.
    pub(super) fn write_fix_command_hint(&mut self, report: &RunReport) -> io::Result<()> {
        let command = format!("plimsoll fix{}", to_printable_line(&report.fix_arguments));
        let findings =
            report.workloads.iter().flat_map(|checked| &checked.findings).filter(|finding| finding.is_unsuppressed());
        let is_held = findings.clone().any(|finding| finding.first_step.is_some());
        let tried: Vec<Applicability> = findings.filter_map(|finding| finding.tried_fix).collect();
        match &report.rehearsal {
            Some(FixDryRun { count: 0, .. }) if is_held => {
                writeln!(self.out, "`{command}` prints the steps for deployed servers; add --new if none runs yet.")
            }
            Some(FixDryRun { count: 0, .. }) => Ok(()),
            Some(FixDryRun { count, needs_suggested_flag, data_losses, .. }) => {
                let option = if *needs_suggested_flag { " --suggested" } else { "" };
                writeln!(self.out, "`{command}{option}` repairs {}.", format_count_with_noun(*count, "finding"))?;
                for (workload, effect) in data_losses {
                    self.write_wrapped(&format!("{workload}: applying that {effect}."), 2)?;
                }
                Ok(())
            }
            None if tried.is_empty() => Ok(()),
            None => {
                let option = if tried.contains(&Applicability::Safe) { "" } else { " --unsafe" };
                writeln!(self.out, "`{command}{option} --diff` shows what it can repair.")
            }
        }
    }

    pub(super) fn write_download_command_hint(&mut self, report: &RunReport) -> io::Result<()> {
        let Some(command) = &report.download_command else { return Ok(()) };
        writeln!(self.out, "Servers wait for a download. If you trust these files, run `{BOLD}{command}{BOLD:#}`.")
    }
}

/// Returns advice on how to resolve an unknown fact; `None` if this finding or a related one already has that advice.
fn find_advice_for_unknown_fact(finding: &Finding, workload: &Workload) -> Option<&'static str> {
    let container = workload.containers.iter().find(|container| finding.at.at.is_within(&container.at));
    let mut problems =
        container.iter().filter_map(|container| container.config.as_ref()).flat_map(|config| &config.problems);
    if problems.any(|problem| problem.certain) {
        return None;
    }
    Some(match (finding.needs.as_ref()?, finding.fact) {
        (Needs::Lookup(_) | Needs::Absent(_) | Needs::Reported(_), _) => {
            "Add a missing object to the files, overlay or chart of its workload, or let `plimsoll audit` read the cluster."
        }
        (_, Some(FactName::Memory)) => return None,
        (_, None) => "An image with a full version, and lines without placeholders, show what the server accepts.",
        _ if container.is_some_and(|container| !is_known_server_or_sentinel_image(&container.image)) => {
            "If a private image is a copy of a public one, add `[[image]]` with `match = \"IMAGE\"` and `like = \"redis\"` to \
             plimsoll.toml, as `plimsoll init` offers, or pass `--image-like IMAGE=redis`."
        }
        _ => "For values that only exist at startup, `plimsoll audit --live` asks the running server.",
    })
}
