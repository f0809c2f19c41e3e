//! A ConfigMap's maxmemory replaces an owned one at the next rollout, unless the policy would deny it. Then the owned one
//! stays where it overrides the file. Anywhere else the validation denies the rollout.

use std::sync::Arc;

use serde_json::Value;

use super::bounds::{Bound, Bounds, bound_of};
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::{Assessor, Owned};
use crate::engine::findings::evaluate::Scope;
use crate::engine::request::review::Review;
use crate::patch::ownership::{Record, Rollout};
use crate::patch::{self, Key};
use crate::policy::{Action, Policies};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{OwnedValues, SettingGroup, settings_of};
use crate::workload::{Container, Workload};

/// Lists the findings on a maxmemory that is too high and comes from another object. `bare` holds no owned one.
pub(crate) fn find_unfit_maxmemory<'p>(
    assessor: &Assessor<'p, '_>,
    bare: &Value,
    model: &Arc<Workload>,
) -> Vec<Assessment<'p>> {
    if !model.servers().any(|server| has_external_maxmemory(model, server)) {
        return Vec::new();
    }
    let none = OwnedValues::default();
    let mut found = Assessor { owned: Owned::InTemplate(&none), ..*assessor }.assess_workload(bare, model);
    found.retain(|one| {
        let is_on_value = settings_of(&one.violation.rule) == Some(SettingGroup::MaxmemoryValue);
        is_on_value && one.violation.at.object != model.object
    });
    found
}

/// Returns true if the policy denies a finding in a workload, in whatever mode.
pub(crate) fn is_denied(policies: &Policies, one: &Assessment) -> bool {
    let is_proved = one.assumed.is_none() && one.exception(policies).is_none();
    is_proved && one.policy.action_on(&one.violation).0 == Action::Deny
}

/// Writes each owned maxmemory again that a denied one would replace, and returns the warnings that say so.
pub(super) fn overrule_denied(
    policies: &Policies,
    review: &Review,
    bounds: &Bounds,
    rollout: &mut Rollout,
) -> Vec<String> {
    let mut warnings = Vec::new();
    let surroundings = review.surroundings;
    let mut owned = rollout.carried.entries.keys().filter(|key| key.path == MAXMEMORY);
    if !owned.any(|key| !rollout.mark.entries.contains_key(key)) {
        return warnings;
    }
    let Some(model) = surroundings.read_draft(&rollout.object) else { return warnings };
    let assessor =
        Assessor { policy: Some(bounds.policy), scope: Scope::Staged, ..Assessor::new(policies, surroundings) };
    for one in find_unfit_maxmemory(&assessor, &rollout.object, &model) {
        let key = Key::directive(&one.violation.subject, MAXMEMORY);
        let Some(server) = model.servers().find(|server| server.name == key.container) else { continue };
        if !rollout.carried.entries.contains_key(&key) || !is_denied(policies, &one) || has_run(review, &model, server)
        {
            continue;
        }
        let Some(Bound { bytes, derived }) = bounds.to_keep(rollout, &model, server) else { continue };
        let (mut object, mut mark) = (rollout.object.clone(), rollout.mark.clone());
        let kept = size::directive(bytes);
        // A directive that has no place fails the next check too.
        let _ = patch::deliver_directive((&mut object, &mut mark), &model, &key, &kept, derived.as_ref());
        let effective = bound_of(surroundings.read_draft(&object).as_deref(), &server.name);
        if effective.is_some_and(|(effective, _)| effective == bytes) {
            (rollout.object, rollout.mark) = (object, mark);
            warnings.extend(describe_overruled(&one, server, &kept));
        }
    }
    warnings
}

fn has_external_maxmemory(model: &Workload, server: &Container) -> bool {
    let maxmemory = server.config.as_ref().and_then(|config| config.maxmemory.value());
    maxmemory.is_some_and(|maxmemory| maxmemory.value > 0 && maxmemory.origin.object != model.object)
}

/// Returns true if the update goes back to a revision that ran with this server's maxmemory.
fn has_run(review: &Review, model: &Workload, server: &Container) -> bool {
    let Some(stored) = review.stored() else { return false };
    let Some(record) = Record::from_mark(&stored.mark.content) else { return false };
    let facts = model.outside_facts();
    let Some(maxmemory) = facts.iter().find(|fact| fact.container == server.name && fact.name == MAXMEMORY) else {
        return false;
    };
    record.settings_that_ran(stored, review.received()).iter().any(|settings| settings.contains(maxmemory))
}

fn describe_overruled(one: &Assessment, server: &Container, kept: &str) -> Option<String> {
    let written = size::as_written(server, server.config.as_ref()?.maxmemory.value()?.value);
    let source = &one.violation.at.object;
    Some(format!(
        "{}: Plimsoll keeps its maxmemory {kept} in container {}, which overrides {} {}: maxmemory {written} is too high \
         for the limit {}; lower it, or raise the limit",
        one.violation.rule,
        server.name,
        source.kind,
        source.name,
        server.memory.limit_text()?
    ))
}
