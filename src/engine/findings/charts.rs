//! Rewrites findings on a release of a known chart, whose user edits values and not manifests.

use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::resource::Resource;
use crate::rules::maxmemory::size;
use crate::rules::{self, Advice, Applicability, ChartFix, Context, Harm, Remark, Severity, Violation};
use crate::workload::{ChartRelease, FactName, ParentChart, Workload};

/// A workload with the chart that made it.
pub(crate) struct ChartWording<'a> {
    context: Context<'a>,
    object: &'a Value,
    workload: &'a Workload,
    release: ChartRelease,
    parent: Option<&'a ParentChart>,
}

impl<'a> ChartWording<'a> {
    /// Returns `None` unless the resource is a workload of a known chart.
    pub(crate) fn of(
        assessor: &Assessor<'_, 'a>,
        resource: Resource<'a>,
        parent: Option<&'a ParentChart>,
    ) -> Option<Self> {
        // An operator copies the labels of its own chart to the workloads that it makes.
        let part = resource.parts.first().filter(|part| part.expanded.is_none() && part.model.operator.is_none())?;
        let release = ChartRelease::of(resource.object, &part.model.servers().next()?.name)?;
        let context = assessor.context(resource.object, part);
        Some(Self { context, object: resource.object, workload: &part.model, release, parent })
    }

    /// Rewrites all findings on a resource, if it is of a known chart.
    pub(crate) fn rewrite_all(assessor: &Assessor<'_, 'a>, resource: Resource<'a>, found: &mut [Assessment]) {
        if !found.is_empty()
            && let Some(chart) = Self::of(assessor, resource, None)
        {
            for one in found {
                chart.rewrite(&mut one.violation);
            }
        }
    }

    /// Names the values to set in a finding that Plimsoll does not fix.
    pub(crate) fn rewrite(&self, finding: &mut Violation) {
        if finding.fact == Some(FactName::MaxmemoryBytes)
            && let Some(hint) = self.hidden_maxmemory()
        {
            finding.remarks.push(Remark::Detail(hint));
        }
        self.name_preset(finding);
        match self.advice(finding) {
            Some(Advice::Set { words, remedies }) => {
                finding.drop_explanations();
                finding.advise_values(words);
                finding.remedies = remedies;
            }
            Some(Advice::Note(note)) => finding.remarks.push(Remark::Caveat(note)),
            None => {}
        }
        if !finding.lines.is_empty() {
            finding.lines = self.chart_fix(finding).map(|fix| fix.list_lines()).unwrap_or_default();
        }
    }

    /// Names the values that do the same as a fix that admission applies, with that fix's reasons.
    pub(crate) fn rewrite_applied(&self, finding: &mut Violation) {
        self.name_preset(finding);
        let Some(Advice::Set { words: values, .. }) = self.advice(finding) else { return };
        if finding.fix.as_ref().is_some_and(|fix| fix.applicability != Applicability::Safe) {
            finding.drop_explanations();
        }
        finding.advise_values(values);
    }

    /// Says first that a server's size is the chart's default, since the advice would fit it to that size.
    fn name_preset(&self, finding: &mut Violation) {
        let is_about_memory = rules::entry(&finding.rule)
            .is_some_and(|entry| entry.info.group == "memory" && entry.traits.harm != Some(Harm::FailedStart));
        if is_about_memory
            && finding.severity == Severity::High
            && let Some(preset) = self.chart_fix(finding).and_then(|fix| fix.preset())
        {
            finding.remarks.push(Remark::Preset(preset));
        }
    }

    /// Returns the advice on a finding in terms of the chart's values.
    pub(crate) fn advice(&self, finding: &Violation) -> Option<Advice> {
        rules::entry(&finding.rule)?.in_values(&self.chart_fix(finding)?)
    }

    fn chart_fix<'f>(&'f self, finding: &'f Violation) -> Option<ChartFix<'f>> {
        ChartFix::new(&self.context, self.object, self.workload, self.release, self.parent, finding)
    }

    /// Says how to set maxmemory in a chart whose configuration can never be read.
    fn hidden_maxmemory(&self) -> Option<String> {
        let release = Some(self.release).filter(|release| release.chart.hides_config)?;
        let server = self.workload.servers().next()?;
        let bytes = self.context.maxmemory_for(self.workload, server, server.memory.limit_bytes()?)?;
        let assignment =
            release.section(false)?.directives?.assignment(self.prefix(), size::MAXMEMORY, &size::directive(bytes));
        Some(format!("if it has no maxmemory, set {assignment} (Helm values of {})", self.installed_chart()))
    }

    /// Names the values of a release that its chart ignores, in a finding that they were meant to prevent.
    pub(crate) fn name_ignored_values(&self, finding: &mut Violation, values: &Value, unread_keys: &[&str]) {
        let Some(entry) = rules::entry(&finding.rule) else { return };
        if finding.container.as_ref() != self.workload.servers().next().map(|server| &server.name) {
            return;
        }
        let prefix = self.prefix();
        let own = prefix.split_terminator('.').fold(values, |values, key| &values[key]);
        if let Some(directive) = entry.info.adds_directive
            && let Some(ignored) = self.release.find_ignored_directive(own, directive)
        {
            finding.remarks.push(Remark::IgnoredValue(format!("{prefix}{ignored}")));
        }
        if !entry.traits.follows_resources {
            return;
        }
        let Some(ignored) = self.release.find_ignored_size(values, prefix, unread_keys) else { return };
        if finding.severity == Severity::High {
            finding.remarks.push(Remark::IgnoredValue(ignored.key.clone()));
        }
        // Amounts that fit the chart's default would shrink the server.
        let chart = self.installed_chart();
        finding.remedies.clear();
        finding.remarks.retain(|remark| !remark.is_about_fix());
        finding.advise_values(format!("first move `{}` to {} (Helm values of {chart})", ignored.key, ignored.home));
    }

    fn prefix(&self) -> &str {
        self.parent.map_or("", |parent| &parent.prefix)
    }

    fn installed_chart(&self) -> &str {
        self.parent.map_or(self.release.chart.name, |parent| &parent.name)
    }
}
