//! A ConfigMap, a Service or a claim, judged by the workloads around it: with it as it will be, and as it was.

use std::sync::Arc;

use serde_json::Value;

use super::bad_config_map::is_in_config_map;
use super::ratchet::Findings;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::charts::ChartWording;
use crate::engine::findings::evaluate::{Scope, unnamed_findings};
use crate::engine::mutate::bounds::bound_of;
use crate::engine::mutate::overruled::{find_unfit_maxmemory, is_denied};
use crate::engine::request::kind::RequestKind;
use crate::engine::request::related::{RelatedWorkload, exposed_resources};
use crate::engine::request::review::Review;
use crate::engine::resource::{Part, Resource, expand_parts};
use crate::engine::verdict::Operation;
use crate::kubernetes::{Kind, Layered, Lookup, ObjectRef, plain};
use crate::patch::{Key, ownership};
use crate::policy::{Policies, Target};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Door, Fix, Lifecycle};
use crate::workload::Workload;

/// The findings on the workloads around a ConfigMap, Service or claim, with it as it will be and as it was.
pub(super) fn neighbour_findings<'a>(policies: &'a Policies, review: &Review) -> Findings<'a> {
    let mut before = before_request(review);
    let mut after = Layered::with(review.surroundings.inventory, Arc::clone(&review.request.object));
    if review.kind == RequestKind::Service {
        // The other Services are not this request's doing.
        let services = Lookup::All(&Kind::SERVICE, review.request.target.namespace.clone());
        (before, after) = (before.alone_in(services.clone()), after.alone_in(services));
    }
    let before = review.surroundings.with(&before);
    let mut findings = Findings::default();
    if review.related.is_empty() && review.past.object.is_none() {
        findings.now = unnamed_findings(policies, &review.request.target.namespace, &review.request.object);
        findings.now.retain(|one| !one.is_safe());
    }
    for RelatedWorkload { workload, object } in &review.related {
        let parts = [Part::plain(Arc::clone(workload))];
        let assessor = Assessor {
            policy: Some(policies.of(&Target::workload(workload, object))),
            lifecycle: Lifecycle::MayHoldData,
            old: &parts,
            service_is_new: review.request.operation == Operation::Create,
            ..Assessor::new(policies, review.surroundings.with(&after))
        };
        let resource = Resource { object, parts: &parts };
        let mut seen = assessor.assess(resource);
        // A line that redis-server may refuse is news to the ConfigMap's author; other unknown facts are not.
        seen.retain(|one| {
            one.violation.needs.is_none() || (one.violation.fact.is_none() && is_in_config_map(review, one))
        });
        if review.kind == RequestKind::ConfigMap
            && let Some(bare) = without_owned(object)
        {
            let mut hidden = find_hidden(&assessor, &bare);
            hidden.retain(|one| !seen.iter().any(|other| other.violation.is_same(&one.violation)));
            seen.extend(hidden);
            let found = find_hidden(&Assessor { surroundings: before, ..assessor }, &bare);
            findings.before.found.extend(found.into_iter().map(Assessment::into_finding));
        }
        ChartWording::rewrite_all(&assessor, resource, &mut seen);
        reword_added_maxmemory(review, &mut seen);
        findings.now.extend(seen);
        let earlier = Vec::from_iter(before.read_workload(object).map(Part::plain));
        let found = Assessor { surroundings: before, ..assessor }.assess(Resource { object, parts: &earlier });
        findings.before.found.extend(found.into_iter().map(Assessment::into_finding));
        if review.kind == RequestKind::ConfigMap && workload.operator.is_none() {
            // An edit may take away a file or a key that the Pods need.
            let assessor = Assessor { door: Door::Files, scope: Scope::FailedStart, ..assessor };
            findings.now.extend(assessor.assess(resource));
            let found = Assessor { surroundings: before, ..assessor }.assess(Resource { object, parts: &earlier });
            findings.before.found.extend(found.into_iter().map(Assessment::into_finding));
        }
    }
    for name in exposed_resources(review.request, &review.related) {
        let Some(object) = review.surroundings.inventory.object(&name).found() else { continue };
        let parts = expand_parts(object, review.surroundings);
        let resource = Resource { object, parts: &parts };
        let assessor =
            Assessor { lifecycle: Lifecycle::MayHoldData, ..Assessor::new(policies, review.surroundings.with(&after)) };
        findings.now.extend(assessor.assess(resource).into_iter().filter(|one| one.violation.needs.is_none()));
        let found = Assessor { surroundings: before, ..assessor }.assess(resource);
        findings.before.found.extend(found.into_iter().map(Assessment::into_finding));
    }
    findings
}

/// Replaces each fix that would add maxmemory as an argument, which a request for a ConfigMap can't do.
fn reword_added_maxmemory(review: &Review, findings: &mut [Assessment]) {
    for one in findings.iter_mut().filter(|one| one.added_directive() == Some(MAXMEMORY)) {
        if is_in_config_map(review, one) && one.violation.when_loaded.is_some() {
            one.replace_fix(Fix::display("correct the line").into());
        } else if review.kind == RequestKind::ConfigMap && review.is_lone_edit {
            one.replace_fix(Fix::display("keep the maxmemory line").into());
        }
    }
}

/// Warns about directives that a ConfigMap now sets, but that owned ones override.
pub(super) fn hidden_directives(policies: &Policies, review: &Review) -> Vec<String> {
    let before = before_request(review);
    let after = Layered::with(review.surroundings.inventory, Arc::clone(&review.request.object));
    let (before, after) = (review.surroundings.with(&before), review.surroundings.with(&after));
    let mut warnings = Vec::new();
    for RelatedWorkload { workload, object } in &review.related {
        let Some(bare) = without_owned(object) else { continue };
        let (old, new) = (before.read_workload(&bare), after.read_workload(&bare));
        let policy = Some(policies.of(&Target::workload(workload, object)));
        let unfit = find_hidden(&Assessor { policy, scope: Scope::Staged, ..Assessor::new(policies, after) }, &bare);
        let ObjectRef { kind, name, .. } = &workload.object;
        for (key, entry) in ownership::still_owned(object).entries {
            let value = read_value(new.as_deref(), &key);
            if entry.via.is_none()
                || value == read_value(old.as_deref(), &key)
                || value == read_value(Some(workload), &key)
            {
                continue;
            }
            let is_denied = unfit.iter().any(|one| one.violation.subject == key.container && is_denied(policies, one));
            let is_unbounded = bound_of(new.as_deref(), &key.container).is_none();
            warnings.push(if key.path == MAXMEMORY && (is_denied || is_unbounded) {
                format!(
                    "{kind}/{name} keeps Plimsoll's maxmemory {} until this ConfigMap has one that fits its limit",
                    plain(&entry.set)
                )
            } else {
                format!("{} takes effect at the next rollout of {kind}/{name}", key.path)
            });
        }
    }
    warnings
}

/// Returns a workload as its next rollout begins; `None` if it has no owned directive.
fn without_owned(object: &Value) -> Option<Arc<Value>> {
    let carried = ownership::still_owned(object);
    let has_directives = carried.entries.values().any(|entry| entry.via.is_some());
    has_directives.then(|| Arc::new(ownership::roll_out(object, carried).object))
}

/// Lists the findings on a maxmemory that an owned one may hide.
fn find_hidden<'p>(assessor: &Assessor<'p, '_>, bare: &Arc<Value>) -> Vec<Assessment<'p>> {
    let Some(model) = assessor.surroundings.read_workload(bare) else { return Vec::new() };
    find_unfit_maxmemory(assessor, bare, &model)
}

/// What there was before a request.
fn before_request<'a>(review: &Review<'a>) -> Layered<'a> {
    match &review.request.old {
        Some(old) => Layered::with(review.surroundings.inventory, Arc::clone(old)),
        None => Layered::without(review.surroundings.inventory, ObjectRef::of(&review.request.object)),
    }
}

/// The value of a directive in a server, as far as it can be seen.
fn read_value(workload: Option<&Workload>, key: &Key) -> Option<String> {
    let server = workload?.servers().find(|server| server.name == key.container)?;
    let setting = server.config.as_ref()?.directive(&key.path);
    Some(setting.value()?.value.clone())
}
