//! Rewrites findings on a release of a known chart, whose user edits values and not manifests.

use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::resource::Resource;
use crate::rules::maxmemory::size;
use crate::rules::{self, Advice, Applicability, ChartFix, Context, Finding};
use crate::workload::{ChartRelease, FactName, Workload};

/// A workload with the chart that made it.
pub(crate) struct ChartWording<'a> {
    context: Context<'a>,
    workload: &'a Workload,
    release: ChartRelease,
}

impl<'a> ChartWording<'a> {
    /// Returns `None` unless the resource is a workload of a known chart.
    pub(crate) fn of(assessor: &Assessor<'_, 'a>, resource: Resource<'a>) -> Option<Self> {
        // An operator copies the labels of its own chart to the workloads that it makes.
        let part = resource.parts.first().filter(|part| part.expanded.is_none() && part.model.operator.is_none())?;
        let release = ChartRelease::of(resource.object, &part.model.servers().next()?.name)?;
        Some(Self { context: assessor.context(resource.object, part), workload: &part.model, release })
    }

    /// Rewrites all findings on a resource, if it is of a known chart.
    pub(crate) fn rewrite_all(assessor: &Assessor<'_, 'a>, resource: Resource<'a>, found: &mut [Assessment]) {
        if !found.is_empty()
            && let Some(chart) = Self::of(assessor, resource)
        {
            for one in found {
                chart.rewrite(&mut one.finding);
            }
        }
    }

    /// Names the values to set in a finding that Plimsoll does not fix.
    pub(crate) fn rewrite(&self, finding: &mut Finding) {
        if finding.fact == Some(FactName::MaxmemoryBytes)
            && let Some(hint) = self.hidden_maxmemory()
        {
            finding.message.push_str(&hint);
        }
        let (Some(advice), Some(fix)) = (self.advice(finding), &mut finding.fix) else { return };
        fix.description = match advice {
            Advice::Set(values) => values,
            Advice::Note(note) => format!("{}; {note}", fix.description),
        };
    }

    /// Adds the values that do the same to a fix that admission applies.
    pub(crate) fn add_alternative(&self, finding: &mut Finding) {
        if let (Some(Advice::Set(values)), Some(fix)) = (self.advice(finding), &mut finding.fix) {
            let is_applied = fix.applicability == Applicability::Safe;
            fix.description = if is_applied { format!("{}; or {values}", fix.description) } else { values };
        }
    }

    /// Returns the values that do what the fix of a finding does; `None` if the chart has none.
    pub(crate) fn values_for(&self, finding: &Finding) -> Option<String> {
        match self.advice(finding)? {
            Advice::Set(values) => Some(values),
            Advice::Note(_) => None,
        }
    }

    fn advice(&self, finding: &Finding) -> Option<Advice> {
        let fix = ChartFix::new(&self.context, self.workload, self.release, finding)?;
        rules::entry(&finding.rule)?.in_values(&fix)
    }

    /// Says how to set maxmemory in a chart whose configuration can never be read.
    fn hidden_maxmemory(&self) -> Option<String> {
        let release = Some(self.release).filter(|release| release.chart.hides_config)?;
        let server = self.workload.servers().next()?;
        let bytes = self.context.maxmemory_for(self.workload, server, server.memory.limit_bytes()?)?;
        let assignment = release.section(false)?.directives?.assignment(size::MAXMEMORY, &size::directive(bytes));
        Some(format!("; if it has no maxmemory, set {assignment} (Helm values of {})", release.chart.name))
    }
}
