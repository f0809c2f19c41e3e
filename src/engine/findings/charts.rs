//! Rewrites the findings for a release of a known Helm chart, because its user edits Helm values and not manifests.

use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::resource::Resource;
use crate::rules::OperatorChartMessages;
use crate::rules::maxmemory::size;
use crate::rules::{self, Applicability, ChartFix, Context, Finding, Harm, HelmAdvice, Severity, ViolationRemark};
use crate::workload::{ChartRelease, FactName, ParentChart, Workload};

/// Formats the advice for a workload's findings in terms of the Helm chart that rendered the workload.
pub(crate) struct ChartMessages<'a> {
    context: Context<'a>,
    object: &'a Value,
    workload: &'a Workload,
    release: ChartRelease,
    is_release_name_guessed: bool,
    parent: Option<&'a ParentChart>,
}

impl<'a> ChartMessages<'a> {
    /// Returns `None` unless the resource is a workload of a known chart.
    pub(crate) fn for_resource(
        assessor: &Assessor<'_, 'a>,
        resource: Resource<'a>,
        parent: Option<&'a ParentChart>,
    ) -> Option<Self> {
        // An operator's workloads are skipped, because an operator copies the labels of its own chart to them.
        let component = resource
            .components
            .first()
            .filter(|component| component.expanded.is_none() && component.model.operator.is_none())?;
        let release = ChartRelease::recognise_from_workload(resource.object, &component.model.servers().next()?.name)?;
        let context = assessor.build_rule_context(resource.object, component);
        let is_release_name_guessed = assessor.rendering.is_some_and(|facts| facts.guessed_name.is_some());
        Some(Self {
            context,
            object: resource.object,
            workload: &component.model,
            release,
            is_release_name_guessed,
            parent,
        })
    }

    /// Rewrites the advice of all `assessments` as Helm values, if the resource comes from a known chart.
    pub(crate) fn rewrite_all_advice_as_helm_values(
        assessor: &Assessor<'_, 'a>,
        resource: Resource<'a>,
        assessments: &mut [Assessment],
    ) {
        if let Some(chart) = OperatorChartMessages::for_resource(resource.object, None, None) {
            for assessment in assessments {
                chart.rewrite(&mut assessment.finding);
            }
        } else if !assessments.is_empty()
            && let Some(chart) = Self::for_resource(assessor, resource, None)
        {
            for assessment in assessments {
                chart.rewrite_unfixed_advice_as_helm_values(&mut assessment.finding);
            }
        }
    }

    /// Rewrites the advice of a finding that Plimsoll does not fix, so that it names the Helm values to set.
    pub(crate) fn rewrite_unfixed_advice_as_helm_values(&self, finding: &mut Finding) {
        if finding.fact == Some(FactName::MaxmemoryBytes)
            && let Some(hint) = self.maxmemory_hint_for_unreadable_config()
        {
            finding.remarks.push(ViolationRemark::Detail(hint));
        }
        self.add_resource_preset_remark(finding);
        match self.advice_as_helm_values(finding) {
            Some(HelmAdvice::SetValues { message: words, remedies }) => {
                finding.drop_remarks_explaining_fix();
                finding.set_helm_values_advice(words, remedies);
            }
            Some(HelmAdvice::Note(note)) => finding.remarks.push(ViolationRemark::Caveat(note)),
            None => {}
        }
        if !finding.lines.is_empty() {
            finding.lines =
                self.build_chart_fix(finding).map(|fix| fix.build_helm_values_snippets()).unwrap_or_default();
        }
    }

    /// Rewrites the advice of a finding that admission fixes, so that it names the equivalent Helm values. A safe fix
    /// keeps its explanations.
    pub(crate) fn rewrite_applied_fix_as_helm_values(&self, finding: &mut Finding) {
        self.add_resource_preset_remark(finding);
        let Some(HelmAdvice::SetValues { message: values, .. }) = self.advice_as_helm_values(finding) else { return };
        if finding.fix.as_ref().is_some_and(|fix| fix.applicability != Applicability::Safe) {
            finding.drop_remarks_explaining_fix();
        }
        finding.set_helm_values_advice(values, finding.options().to_vec());
    }

    /// Adds a remark to a high-severity memory finding if the container's resources come from a preset of the chart,
    /// because the advice would otherwise fit the server to that default size without saying so.
    fn add_resource_preset_remark(&self, finding: &mut Finding) {
        let is_about_memory = rules::entry(&finding.rule)
            .is_some_and(|entry| entry.info.group == "memory" && entry.info.harm != Some(Harm::FailedStart));
        if is_about_memory
            && finding.severity == Severity::High
            && let Some(preset) = self.build_chart_fix(finding).and_then(|fix| fix.find_resources_preset())
        {
            finding.remarks.push(ViolationRemark::Preset(preset));
        }
    }

    /// Returns the advice on a finding in terms of the chart's values.
    pub(crate) fn advice_as_helm_values(&self, finding: &Finding) -> Option<HelmAdvice> {
        rules::entry(&finding.rule)?.advise_chart_values(&self.build_chart_fix(finding)?)
    }

    fn build_chart_fix<'f>(&'f self, finding: &'f Finding) -> Option<ChartFix<'f>> {
        let mut fix = ChartFix::new(&self.context, self.object, self.workload, self.release, self.parent, finding)?;
        fix.is_release_name_guessed = self.is_release_name_guessed;
        Some(fix)
    }

    /// Returns a hint on how to set maxmemory in Helm values, if Plimsoll can never read the chart's Redis
    /// configuration.
    fn maxmemory_hint_for_unreadable_config(&self) -> Option<String> {
        let release = Some(self.release).filter(|release| release.chart.hides_config)?;
        let server = self.workload.servers().next()?;
        let bytes = self.context.maxmemory_for(self.workload, server, server.memory.limit_bytes()?)?;
        let assignment = release.values_section_of_server_or_sentinel(false)?.directives?.format_assignment_for_advice(
            self.subchart_values_prefix(),
            size::MAXMEMORY,
            &size::format_redis_size(bytes),
        );
        Some(format!("if it has no maxmemory, set {assignment} (Helm values of {})", self.installed_chart_name()))
    }

    /// Adds a remark to `finding` if the user set a Helm value that was meant to prevent it, but that the chart
    /// ignores.
    pub(crate) fn remark_on_helm_values_chart_ignores(
        &self,
        finding: &mut Finding,
        values: &Value,
        ineffective_keys: &[&str],
    ) {
        let Some(entry) = rules::entry(&finding.rule) else { return };
        if finding.container.as_ref() != self.workload.servers().next().map(|server| &server.name) {
            return;
        }
        let prefix = self.subchart_values_prefix();
        let chart_values = prefix.split_terminator('.').fold(values, |values, key| &values[key]);
        if let Some(directive) = entry.info.adds_directive
            && let Some(ignored) = self.release.find_ignored_key_setting_directive(chart_values, directive)
        {
            finding.remarks.push(ViolationRemark::IgnoredValue(format!("{prefix}{ignored}")));
        }
        if !entry.info.follows_resources {
            return;
        }
        let Some(ignored) = self.release.find_resources_under_key_the_chart_ignores(values, prefix, ineffective_keys)
        else {
            return;
        };
        if finding.severity == Severity::High {
            finding.remarks.push(ViolationRemark::IgnoredValue(ignored.key.clone()));
        }
        // The usual advice fits the chart's default size and would shrink the server, so advise moving the ignored
        // value first.
        let chart = self.installed_chart_name();
        finding.remarks.retain(|remark| !remark.is_about_fix());
        let advice = format!("first move `{}` to {} (Helm values of {chart})", ignored.key, ignored.correct_key);
        finding.set_helm_values_advice(advice, Vec::new());
    }

    fn subchart_values_prefix(&self) -> &str {
        self.parent.map_or("", |parent| &parent.prefix)
    }

    fn installed_chart_name(&self) -> &str {
        self.parent.map_or(self.release.chart.name, |parent| &parent.name)
    }
}
