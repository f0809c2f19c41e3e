//! Rewrites findings on a release of a known chart, whose user edits values and not manifests.

use serde_json::Value;

use crate::rules::maxmemory::size;
use crate::rules::{self, Advice, Applicability, ChartFix, Context, Finding};
use crate::workload::{ChartRelease, FactName, Workload};

/// A workload with the chart that made it.
pub(crate) struct ChartWording<'a> {
    context: &'a Context<'a>,
    workload: &'a Workload,
    release: Option<ChartRelease>,
}

impl<'a> ChartWording<'a> {
    pub(crate) fn new(context: &'a Context<'a>, workload: &'a Workload, object: &Value) -> Self {
        // An operator copies the labels of its own chart to the workloads that it makes.
        let server = workload.servers().next().filter(|_| workload.operator.is_none());
        Self { context, workload, release: server.and_then(|server| ChartRelease::of(object, &server.name)) }
    }

    /// Rewrites findings that Plimsoll does not fix: each names the values to set.
    pub(crate) fn rewrite(&self, findings: &mut [Finding]) {
        for finding in findings {
            if finding.fact == Some(FactName::MaxmemoryBytes)
                && !finding.is_assumed()
                && let Some(hint) = self.hidden_maxmemory()
            {
                finding.message.push_str(&hint);
            }
            let (Some(advice), Some(fix)) = (self.advice(finding), &mut finding.fix) else { continue };
            fix.description = match advice {
                Advice::Set(values) => values,
                Advice::Note(note) => format!("{}; {note}", fix.description),
            };
        }
    }

    /// Adds the values that do the same to a fix that admission applies.
    pub(crate) fn add_alternative(&self, finding: &mut Finding) {
        if let (Some(Advice::Set(values)), Some(fix)) = (self.advice(finding), &mut finding.fix) {
            let is_applied = fix.applicability == Applicability::Safe;
            fix.description = if is_applied { format!("{}; or {values}", fix.description) } else { values };
        }
    }

    /// Returns the values that do what the fix of a finding does; `None` if the chart is unknown or has none.
    pub(crate) fn values_for(&self, finding: &Finding) -> Option<String> {
        match self.advice(finding)? {
            Advice::Set(values) => Some(values),
            Advice::Note(_) => None,
        }
    }

    fn advice(&self, finding: &Finding) -> Option<Advice> {
        let fix = ChartFix::new(self.context, self.workload, self.release?, finding)?;
        rules::entry(&finding.rule)?.in_values(&fix)
    }

    /// Says how to set maxmemory in a chart whose configuration can never be read.
    fn hidden_maxmemory(&self) -> Option<String> {
        let release = self.release.filter(|release| release.chart.hides_config)?;
        let server = self.workload.servers().next()?;
        let bytes = self.context.maxmemory_for(self.workload, server, server.memory.limit_bytes()?)?;
        let assignment = release.section(false)?.directives?.assignment(size::MAXMEMORY, &size::directive(bytes));
        Some(format!("; if it has no maxmemory, set {assignment} (Helm values of {})", release.chart.name))
    }
}
