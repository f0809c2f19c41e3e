//! A ConfigMap, a Service or a claim, judged by the workloads around it: with it as it will be, and as it was.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::action::is_safe;
use super::ratchet::Findings;
use crate::engine::findings::charts::ChartWording;
use crate::engine::findings::derivation::derivation_for;
use crate::engine::findings::evaluate::{evaluate, unnamed_findings};
use crate::engine::request::related::RelatedWorkload;
use crate::engine::request::review::Review;
use crate::engine::verdict::Operation;
use crate::kubernetes::{Layered, ObjectRef};
use crate::patch::ownership;
use crate::policy::{Policies, Target};
use crate::rules::{Context, Door, Lifecycle, Scene};
use crate::workload::{Container, Workload};

/// The findings on the workloads around a ConfigMap, Service or claim, with it as it will be and as it was.
pub(super) fn neighbour_findings<'a>(policies: &'a Policies, review: &Review) -> Findings<'a> {
    let before = before_request(review);
    let before = review.surroundings.with(&before);
    let after = Layered::with(review.surroundings.inventory, Arc::clone(&review.request.object));
    let mut findings = Findings::default();
    if review.related.is_empty() && review.past.object.is_none() {
        let policy = policies.of(&Target::namespace(&review.request.target.namespace));
        let reported = unnamed_findings(policy, &review.request.object).into_iter().filter(|finding| !is_safe(finding));
        findings.now.extend(reported.map(|finding| (policy, finding)));
    }
    for RelatedWorkload { workload, object } in &review.related {
        let policy = policies.of(&Target::workload(workload, object));
        let context = Context::new(Door::Admission, Lifecycle::MayHoldData, derivation_for(policy, object))
            .owned(ownership::owned_values(object))
            .old(Some(workload))
            .service_is_new(review.request.operation == Operation::Create);
        let mut seen = evaluate(policy, &Scene::new(&context, workload, object, &after));
        seen.retain(|finding| finding.needs.is_none());
        ChartWording::new(&context, workload, object).rewrite(&mut seen);
        findings.now.extend(seen.into_iter().map(|finding| (policy, finding)));
        if let Some(workload) = before.read_workload(object) {
            findings.before.found.extend(evaluate(policy, &Scene::new(&context, &workload, object, before.inventory)));
        }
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
