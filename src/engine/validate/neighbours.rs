//! Judges a ConfigMap, Service or claim by the findings of the workloads that use it, before and after the request.

use std::sync::Arc;

use serde_json::Value;

use super::bad_config_map::is_in_reviewed_config_map;
use super::ratchet::RequestFindings;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::bound::find_maxmemory;
use crate::engine::findings::charts::ChartMessages;
use crate::engine::findings::evaluate::{Scope, findings_for_unreferenced_object};
use crate::engine::history::{ComparisonBase, History};
use crate::engine::mutate::denied_maxmemory::{find_excessive_external_maxmemory, is_denied_by_policy};
use crate::engine::request::kind::RequestKind;
use crate::engine::request::related::{RelatedWorkload, list_exposed_custom_resources};
use crate::engine::request::review::Review;
use crate::engine::request::sender::Client;
use crate::engine::resource::{ComponentModel, Resource, expand_components};
use crate::engine::verdict::Operation;
use crate::kubernetes::{Kind, Layered, Lookup, ObjectRef, Place, Pointer, scalar_to_string};
use crate::patch::{Key, ownership};
use crate::policy::{Policies, Target};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Door, Fix, RESTART_RULE, WorkloadBeforeChange};
use crate::workload::{Surroundings, Workload};

/// Returns the findings on the workloads that use a ConfigMap, Service or claim, before and after the request.
pub(super) fn collect_findings_of_related_workloads<'a>(
    policies: &'a Policies,
    review: &Review,
) -> RequestFindings<'a> {
    let mut before = inventory_before_request(review);
    let mut after = Layered::with(review.surroundings.inventory, Arc::clone(&review.request.object));
    if review.kind == RequestKind::Service {
        // This request is not responsible for findings that other Services cause.
        let services = Lookup::All(&Kind::SERVICE, review.request.target.namespace.clone());
        (before, after) = (
            before.answer_list_with_only_replacement_object(services.clone()),
            after.answer_list_with_only_replacement_object(services),
        );
    }
    let before = review.surroundings.with(&before);
    let mut findings = RequestFindings::default();
    if review.related.is_empty() && review.prior.object.is_none() {
        findings.current =
            findings_for_unreferenced_object(policies, &review.request.target.namespace, &review.request.object);
        findings.current.retain(|assessment| !assessment.has_safe_fix());
    }
    for RelatedWorkload { workload, object } in &review.related {
        let components = [ComponentModel::from_plain_workload(Arc::clone(workload))];
        let assessor = Assessor {
            policy: Some(policies.of(&Target::workload(workload, object))),
            history: History { old_components: &components, ..History::running() },
            service_is_new: review.request.operation == Operation::Create,
            ..Assessor::new(policies, review.surroundings.with(&after))
        };
        let resource = Resource { object, components: &components };
        let mut assessments = assessor.assess(resource);
        // The ConfigMap's author should learn of a line that redis-server may reject. Other unknown facts are dropped.
        assessments.retain(|assessment| {
            assessment.finding.needs.is_none()
                || (assessment.finding.fact.is_none() && is_in_reviewed_config_map(review, assessment))
        });
        if review.kind == RequestKind::ConfigMap
            && let Some(without_owned_values) = strip_owned_values(object)
        {
            let mut hidden = assess_overridden_maxmemory(&assessor, &without_owned_values);
            hidden.retain(|assessment| !assessments.iter().any(|other| other.finding.is_same(&assessment.finding)));
            assessments.extend(hidden);
            let prior_assessments =
                assess_overridden_maxmemory(&Assessor { surroundings: before, ..assessor }, &without_owned_values);
            findings.prior.in_stored_objects.extend(prior_assessments.into_iter().map(Assessment::into_finding));
        }
        ChartMessages::rewrite_all_advice_as_helm_values(&assessor, resource, &mut assessments);
        replace_maxmemory_fixes_with_advice(review, &mut assessments);
        findings.current.extend(assessments);
        let prior_components = Vec::from_iter(before.read_workload(object).map(ComponentModel::from_plain_workload));
        let prior = Resource { object, components: &prior_components };
        let prior_assessments = Assessor { surroundings: before, ..assessor }.assess(prior);
        findings.prior.in_stored_objects.extend(prior_assessments.into_iter().map(Assessment::into_finding));
        if review.kind == RequestKind::ConfigMap && workload.operator.is_none() {
            add_findings_of_config_map_edit(review, &assessor, before, [prior, resource], &mut findings);
        }
    }
    add_findings_of_resources_behind_service(policies, review, before, review.surroundings.with(&after), &mut findings);
    findings
}

/// Adds the findings that only the edit of a ConfigMap shows. The resources are the workload before and after it.
fn add_findings_of_config_map_edit<'a>(
    review: &Review,
    assessor: &Assessor<'a, '_>,
    before: Surroundings,
    [prior, resource]: [Resource; 2],
    findings: &mut RequestFindings<'a>,
) {
    // The edit may remove a file or a key that the Pods need to start.
    let start = Assessor { door: Door::Files, scope: Scope::FailedStart, ..*assessor };
    let mut failed_starts = start.assess(resource);
    ChartMessages::rewrite_all_advice_as_helm_values(assessor, resource, &mut failed_starts);
    add_or_replace(&mut findings.current, failed_starts);
    let prior_assessments = Assessor { surroundings: before, ..start }.assess(prior);
    findings.prior.in_stored_objects.extend(prior_assessments.into_iter().map(Assessment::into_finding));
    // A create doesn't show what the running servers have loaded.
    if review.request.operation == Operation::Update
        && let Some(old) = prior.components.first()
    {
        let comparison_base =
            ComparisonBase::Given(WorkloadBeforeChange::new(&old.model, prior.object, before.inventory));
        let history = History { comparison_base, ..assessor.history };
        let update = Assessor { scope: Scope::ConfigMapUpdate, history, ..*assessor };
        let mut changes = update.assess(resource);
        // A line that the edit removes has no place of its own.
        for Assessment { finding, .. } in
            changes.iter_mut().filter(|change| change.finding.rule.as_str() == RESTART_RULE)
        {
            if finding.at.object.kind != "ConfigMap" {
                finding.at = Place::new(review.request.target.clone(), Pointer::new("/data"));
            }
        }
        add_or_replace(&mut findings.current, changes);
    }
}

fn add_or_replace<'a>(assessments: &mut Vec<Assessment<'a>>, new: Vec<Assessment<'a>>) {
    assessments.retain(|old| !new.iter().any(|new| new.finding.is_same(&old.finding)));
    assessments.extend(new);
}

/// Adds the findings on the operators' resources whose Pods the Service under review exposes.
fn add_findings_of_resources_behind_service<'a>(
    policies: &'a Policies,
    review: &Review,
    before: Surroundings,
    after: Surroundings,
    findings: &mut RequestFindings<'a>,
) {
    for name in list_exposed_custom_resources(review.request, &review.related) {
        let Some(object) = review.surroundings.inventory.object(&name).found() else { continue };
        let components = expand_components(object, review.surroundings);
        let resource = Resource { object, components: &components };
        let assessor = Assessor { history: History::running(), ..Assessor::new(policies, after) };
        findings
            .current
            .extend(assessor.assess(resource).into_iter().filter(|assessment| assessment.finding.needs.is_none()));
        let prior_assessments = Assessor { surroundings: before, ..assessor }.assess(resource);
        findings.prior.in_stored_objects.extend(prior_assessments.into_iter().map(Assessment::into_finding));
    }
}

/// Replaces each fix that would add maxmemory as an argument, which a request for a ConfigMap can't do.
fn replace_maxmemory_fixes_with_advice(review: &Review, findings: &mut [Assessment]) {
    for assessment in findings.iter_mut().filter(|assessment| assessment.missing_directive() == Some(MAXMEMORY)) {
        if is_in_reviewed_config_map(review, assessment) && assessment.finding.when_loaded.is_some() {
            assessment.replace_fix(Fix::display("correct the line"));
        } else if review.kind == RequestKind::ConfigMap && review.client == Client::LoneEdit {
            assessment.replace_fix(Fix::display("keep the maxmemory line"));
        }
    }
}

/// Warns of each directive that this request changes in a ConfigMap, but that an owned directive overrides.
pub(super) fn warn_of_edits_overridden_by_owned_values(policies: &Policies, review: &Review) -> Vec<String> {
    let before = inventory_before_request(review);
    let after = Layered::with(review.surroundings.inventory, Arc::clone(&review.request.object));
    let (before, after) = (review.surroundings.with(&before), review.surroundings.with(&after));
    let mut warnings = Vec::new();
    for RelatedWorkload { workload, object } in &review.related {
        let Some(without_owned_values) = strip_owned_values(object) else { continue };
        let (old, new) = (before.read_workload(&without_owned_values), after.read_workload(&without_owned_values));
        let policy = Some(policies.of(&Target::workload(workload, object)));
        let unfit = assess_overridden_maxmemory(
            &Assessor { policy, scope: Scope::Staged, ..Assessor::new(policies, after) },
            &without_owned_values,
        );
        let ObjectRef { kind, name, .. } = &workload.object;
        for (key, entry) in ownership::still_owned(object).entries {
            let value = read_directive_value(new.as_deref(), &key);
            if entry.via.is_none()
                || value == read_directive_value(old.as_deref(), &key)
                || value == read_directive_value(Some(workload), &key)
            {
                continue;
            }
            let is_denied = unfit.iter().any(|assessment| {
                assessment.finding.subject == key.container && is_denied_by_policy(policies, assessment)
            });
            let lacks_maxmemory = find_maxmemory(new.as_deref(), &key.container).is_none();
            warnings.push(if key.path == MAXMEMORY && (is_denied || lacks_maxmemory) {
                format!(
                    "{kind}/{name} keeps Plimsoll's maxmemory {} until this ConfigMap has one that fits its limit",
                    scalar_to_string(&entry.set)
                )
            } else {
                format!("{} takes effect at the next rollout of {kind}/{name}", key.path)
            });
        }
    }
    warnings
}

/// Returns a workload without its owned values, as at the start of its next rollout; `None` if it has no owned
/// directive.
fn strip_owned_values(object: &Value) -> Option<Arc<Value>> {
    let owned = ownership::still_owned(object);
    let has_directives = owned.entries.values().any(|entry| entry.via.is_some());
    has_directives.then(|| Arc::new(ownership::roll_out(object, owned).object))
}

/// Lists the findings on the user's maxmemory, which an owned maxmemory may override and so hide.
fn assess_overridden_maxmemory<'p>(
    assessor: &Assessor<'p, '_>,
    without_owned_values: &Arc<Value>,
) -> Vec<Assessment<'p>> {
    let Some(model) = assessor.surroundings.read_workload(without_owned_values) else { return Vec::new() };
    find_excessive_external_maxmemory(assessor, without_owned_values, &model)
}

/// Returns the inventory as it was before the request.
pub(super) fn inventory_before_request<'a>(review: &Review<'a>) -> Layered<'a> {
    match &review.request.old {
        Some(old) => Layered::with(review.surroundings.inventory, Arc::clone(old)),
        None => Layered::without(review.surroundings.inventory, ObjectRef::of(&review.request.object)),
    }
}

/// Returns the value of a directive in a server; `None` if the value is unset or unknown.
fn read_directive_value(workload: Option<&Workload>, key: &Key) -> Option<String> {
    let server = workload?.servers().find(|server| server.name == key.container)?;
    let setting = server.config.as_ref()?.directive(&key.path);
    Some(setting.value()?.value.clone())
}
