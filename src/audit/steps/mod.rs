//! The next steps of an audit: which workloads get one, in what order, and which share it.

mod commands;
mod cures;
mod memory;
mod ranking;
mod workload;

pub(crate) use self::commands::{LocalPasswordSource, SuggestedCommandBuilder};

use self::ranking::choose_next_steps;
use self::workload::TriagedWorkload;
use crate::report::RunReport;

/// Adds the next steps, and the commands that show the logs of incidents, to a report that is sorted by risk.
pub(crate) fn add_next_steps(report: &mut RunReport, commands: &SuggestedCommandBuilder) {
    let Some(triage) = &mut report.triage else { return };
    for incident in triage.assessments.iter_mut().flat_map(|assessment| &mut assessment.incidents) {
        incident.log_command = commands.format_kubectl_logs_command(incident);
    }
    let shown = report.workloads.iter().zip(&triage.assessments).filter(|(_, assessment)| assessment.is_shown);
    let triaged: Vec<TriagedWorkload> =
        shown.map(|(checked, assessment)| TriagedWorkload { checked, assessment }).collect();
    triage.steps = choose_next_steps(&triaged, commands);
    for step in triage.steps.iter_mut().filter(|step| commands.would_repeat_audit(step, &triage.rules)) {
        step.command.clear();
    }
}
