//! A ConfigMap, a Service or a claim, judged by the workloads around it: with it as it will be, and as it was.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::ratchet::Findings;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::charts::ChartWording;
use crate::engine::findings::evaluate::unnamed_findings;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::related::{RelatedWorkload, exposed_resources};
use crate::engine::request::review::Review;
use crate::engine::resource::{Part, Resource, expand_parts};
use crate::engine::verdict::Operation;
use crate::kubernetes::{Kind, Layered, Lookup, ObjectRef};
use crate::patch::ownership;
use crate::policy::{Policies, Target};
use crate::rules::Lifecycle;
use crate::workload::{Container, Workload};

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
        seen.retain(|one| one.violation.needs.is_none());
        ChartWording::rewrite_all(&assessor, resource, &mut seen);
        findings.now.extend(seen);
        let earlier = Vec::from_iter(before.read_workload(object).map(Part::plain));
        let found = Assessor { surroundings: before, ..assessor }.assess(Resource { object, parts: &earlier });
        findings.before.found.extend(found.into_iter().map(Assessment::into_finding));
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

/// Warns about directives that a ConfigMap now sets, but that owned ones override until the next rollout.
pub(super) fn hidden_directives(review: &Review) -> Vec<String> {
    let before = before_request(review);
    let after = Layered::with(review.surroundings.inventory, Arc::clone(&review.request.object));
    let (before, after) = (review.surroundings.with(&before), review.surroundings.with(&after));
    let mut warnings = Vec::new();
    for RelatedWorkload { object, .. } in &review.related {
        let carried = ownership::still_owned(object);
        let entries = carried.entries.iter().filter(|(_, entry)| entry.via.is_some());
        let names: BTreeSet<String> = entries.map(|(key, _)| key.path.clone()).collect();
        if names.is_empty() {
            continue;
        }
        let bare = Arc::new(ownership::roll_out(object, carried).object);
        let (before, after) = (before.read_workload(&bare), after.read_workload(&bare));
        for name in
            names.iter().filter(|name| read_values(after.as_deref(), name) != read_values(before.as_deref(), name))
        {
            let object = ObjectRef::of(object);
            warnings.push(format!("{name} takes effect at the next rollout of {}/{}", object.kind, object.name));
        }
    }
    warnings
}

/// What there was before a request.
fn before_request<'a>(review: &Review<'a>) -> Layered<'a> {
    match &review.request.old {
        Some(old) => Layered::with(review.surroundings.inventory, Arc::clone(old)),
        None => Layered::without(review.surroundings.inventory, ObjectRef::of(&review.request.object)),
    }
}

/// The value of a directive in each server, as far as it can be seen.
fn read_values(workload: Option<&Workload>, directive: &str) -> Option<Vec<Option<String>>> {
    workload.map(|workload| workload.servers().map(|server| read_value(server, directive)).collect())
}

fn read_value(server: &Container, directive: &str) -> Option<String> {
    let setting = server.config.as_ref()?.directive(directive);
    Some(setting.value()?.value.clone())
}
