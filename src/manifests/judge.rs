//! Judges a workload among manifests, with all that its repository declares about it.

use std::borrow::Cow;
use std::fs;
use std::path::PathBuf;
use std::sync::{Arc, LazyLock};

use super::parallel::map_in_parallel;
use super::purposes::gather_purpose_evidence;
use super::subchart::RenderedChart;
use super::workload::{MODELS, ManifestWorkload};
use crate::engine::{self, FixTrust, FixableFinding, Judged, Provenance, ResourceComponent};
use crate::kubernetes::{Place, Pointer};
use crate::policy::{IgnoredRule, Policies};
use crate::purpose::KnownPurpose;

/// Judges the workloads in parallel, and returns the findings of each in the same order.
pub(crate) fn judge_workloads(policies: &Policies, workloads: &[ManifestWorkload]) -> Vec<Vec<Judged>> {
    let mut judged = map_in_parallel(workloads, |workload| workload.judge(policies));
    let mut start = 0;
    for same_document in workloads.chunk_by(|first, second| std::ptr::eq(first.document, second.document)) {
        let components = same_document
            .iter()
            .filter(|workload| workload.component().is_some_and(|component| !component.is_twin))
            .count();
        engine::deduplicate_unused_ignore_findings(judged.get_mut(start..start + components).unwrap_or_default());
        start += same_document.len();
    }
    judged
}

impl ManifestWorkload<'_> {
    /// Returns all findings of the workload. Ignored findings are marked as suppressed.
    pub(crate) fn judge(&self, policies: &Policies) -> Vec<Judged> {
        self.judge_with_and_suppress_ignored_findings(policies, |policies, component| {
            engine::judge_component(policies, component, &self.inventory)
        })
    }

    /// Calls the engine function `judge` with everything that the repository declares about this workload, and marks
    /// ignored findings as suppressed.
    pub(crate) fn judge_with_and_suppress_ignored_findings(
        &self,
        policies: &Policies,
        judge: impl FnOnce(&Policies, ResourceComponent) -> Vec<Judged>,
    ) -> Vec<Judged> {
        let policies = &*self.policies_with_purpose_evidence(policies);
        let ignored = self.list_ignored_rules(policies);
        let chart = self.describe_chart_that_rendered_it();
        let rendering = self.inventory.manifest_set().collect_rendering_facts(self.document);
        let component = ResourceComponent {
            resource: self.written_object(),
            component: self.component(),
            workload: &self.workload,
            owner_relation: self.owner_relation,
            provenance: Provenance { rendering: Some(&rendering), ..self.build_provenance(&ignored, &chart) },
        };
        let mut decisions = judge(policies, component);
        for judged in &mut decisions {
            if judged.suppressed_by.is_none() {
                let ignored = self.find_ignore_setting_for_place(policies, &judged.finding.rule, &judged.finding.at);
                judged.suppressed_by = ignored.map(|ignored| ignored.origin_and_reason.clone());
            }
        }
        decisions
    }

    fn describe_chart_that_rendered_it(&self) -> RenderedChart {
        let Some(origin) = self.manifest_set().origin() else { return RenderedChart::default() };
        let chart = self.document.describe_chart_that_rendered_it(
            origin.origin_for_document(self.document).merge_chart_values(),
            self.manifest_set().list_redis_values_keys_ignored_by_chart(),
        );
        RenderedChart { assuming: self.format_rendering_assumptions(), ..chart }
    }

    fn build_provenance<'b>(&'b self, ignored: &'b [&'b IgnoredRule], chart: &'b RenderedChart) -> Provenance<'b> {
        Provenance {
            needed_version: if self.document.is_served { None } else { Some(&self.document.name.api_version) },
            assuming: chart.assuming.as_deref(),
            ignored,
            parent_chart: chart.parent.as_ref(),
            values: chart.values.as_ref(),
            unread_keys: &chart.unread_keys,
            models: Some(LazyLock::force(&MODELS)),
            ..Provenance::default()
        }
    }

    /// Returns the workload's purpose, such as cache or queue; `None` if it is unknown.
    pub(crate) fn find_purpose(&self, policies: &Policies) -> Option<KnownPurpose> {
        engine::find_purpose_outside_admission(
            &self.policies_with_purpose_evidence(policies),
            &self.workload,
            self.object(),
            self.inventory(),
        )
    }

    /// Returns the policies with the repository's evidence about this workload's purpose added.
    fn policies_with_purpose_evidence<'p>(&self, policies: &'p Policies) -> Cow<'p, Policies> {
        let Some(repository) = &policies.repository else { return Cow::Borrowed(policies) };
        let mut services = Vec::new();
        if !repository.clients.is_empty() {
            services = engine::list_all_service_names(&self.workload, self.object(), self.inventory());
        }
        Cow::Owned(policies.with_purpose_evidence(gather_purpose_evidence(
            repository,
            &self.inventory,
            self.document,
            &services,
        )))
    }

    /// Lists the rules that the workload's release or the repository's settings switch off for this workload.
    pub(crate) fn list_ignored_rules<'b>(&'b self, policies: &'b Policies) -> Vec<&'b IgnoredRule> {
        let origin = self.inventory.manifest_set().origin();
        let mut ignored_rules: Vec<&IgnoredRule> = origin.into_iter().flat_map(|origin| &origin.ignored).collect();
        let file = origin.map_or(&*self.document.file, |origin| &*origin.anchor().file);
        let has_paths = policies.ignored.iter().any(|ignored| !ignored.paths.is_empty());
        let canonical_file = if has_paths { fs::canonicalize(file).unwrap_or_default() } else { PathBuf::new() };
        for ignored in policies.ignored.iter() {
            let mut names = origin.into_iter().flat_map(|origin| &origin.other_names).chain([&canonical_file]);
            if ignored.paths.is_empty() || names.any(|name| ignored.is_file_under_any_listed_path(name)) {
                ignored_rules.push(ignored);
            }
        }
        ignored_rules
    }

    /// Finds the setting that switches `rule_id` off for the file in which `place` is written.
    fn find_ignore_setting_for_place<'p>(
        &self,
        policies: &'p Policies,
        rule_id: &str,
        place: &Place,
    ) -> Option<&'p IgnoredRule> {
        let is_of_rule = |ignored: &&IgnoredRule| {
            ignored.matches_finding_files && engine::ignore_item_matches_rule(&ignored.rule, rule_id)
        };
        let mut candidates = policies.ignored.iter().filter(is_of_rule).peekable();
        candidates.peek()?;
        let document = self.inventory.find_named_document_in_nearest_file(&place.object)?;
        let file = match self.manifest_set().origin() {
            Some(origin) if place.at == Pointer::root() => {
                origin.trace_place_to_source(document, &Place::new(place.object.clone(), place.at.key("kind"))).file
            }
            Some(origin) => origin.trace_place_to_source(document, place).file,
            None => Arc::clone(&document.file),
        };
        let file = fs::canonicalize(&*file).ok()?;
        candidates.find(|ignored| ignored.is_file_under_any_listed_path(&file))
    }

    /// Lists the findings with their fixes and suggestions that have at least `minimum_trust`. The first component of a
    /// custom resource returns the findings of all components.
    pub(crate) fn list_fixable_findings(&self, policies: &Policies, minimum_trust: FixTrust) -> Vec<FixableFinding> {
        if !self.is_plain_or_first_component() {
            return Vec::new();
        }
        let policies = &*self.policies_with_purpose_evidence(policies);
        let ignored = self.list_ignored_rules(policies);
        let chart = self.describe_chart_that_rendered_it();
        let rendering =
            (minimum_trust > FixTrust::Unsafe).then(|| self.manifest_set().collect_rendering_facts(self.document));
        let provenance = Provenance { rendering: rendering.as_ref(), ..self.build_provenance(&ignored, &chart) };
        let mut findings = engine::list_fixable_findings(
            policies,
            &self.workload,
            self.written_object(),
            &self.inventory,
            &provenance,
            minimum_trust,
        );
        findings.retain(|FixableFinding { finding, .. }| {
            self.find_ignore_setting_for_place(policies, &finding.rule, &finding.at).is_none()
        });
        for fixable in &mut findings {
            fixable.action.take_if(|_| !self.owner_relation.should_report_rule(&fixable.finding.rule));
        }
        findings
    }
}
