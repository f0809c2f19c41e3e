//! A maxmemory in a ConfigMap replaces an owned maxmemory at the next rollout, unless the policy would deny the
//! ConfigMap's value. In that case Plimsoll keeps the owned value if it overrides the configuration file. If it does
//! not, the validating webhook denies the rollout.

use std::sync::Arc;

use serde_json::Value;

use super::owned::RolloutContext;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::{Assessor, OwnedValueSource};
use crate::engine::bound::{Occasion, choose, find_maxmemory};
use crate::engine::findings::evaluate::Scope;
use crate::engine::request::review::Review;
use crate::patch::ownership::{Record, Rollout};
use crate::patch::{self, Key};
use crate::policy::{Action, Policies};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{OwnedValues, SettingGroup, setting_group_of_rule};
use crate::workload::{Container, Workload};

/// Lists the findings about a maxmemory that is too high and is set in another object, such as a ConfigMap. The object
/// `without_owned` must contain no owned maxmemory.
pub(crate) fn find_excessive_external_maxmemory<'p>(
    assessor: &Assessor<'p, '_>,
    without_owned: &Value,
    model: &Arc<Workload>,
) -> Vec<Assessment<'p>> {
    if !model.servers().any(|server| has_external_maxmemory(model, server)) {
        return Vec::new();
    }
    let no_owned_values = OwnedValues::default();
    let mut assessments = Assessor { owned: OwnedValueSource::InTemplate(&no_owned_values), ..*assessor }
        .assess_workload(without_owned, model);
    assessments.retain(|assessment| {
        let is_on_value = setting_group_of_rule(&assessment.finding.rule) == Some(SettingGroup::MaxmemoryValue);
        is_on_value && assessment.finding.at.object != model.object
    });
    assessments
}

/// Returns true if the policy's action for the finding is `deny`, regardless of the mode. A finding that is assumed or
/// has an exception is not denied.
pub(crate) fn is_denied_by_policy(policies: &Policies, assessment: &Assessment) -> bool {
    let is_proved = assessment.finding.assumed_fact.is_none() && assessment.find_exception_title(policies).is_none();
    is_proved && assessment.policy.action_and_fallback_for(&assessment.finding).0 == Action::Deny
}

/// Restores each owned maxmemory that would be replaced by a value which the policy denies. Returns a warning for each
/// restored value.
pub(super) fn keep_owned_maxmemory_over_denied_value(context: &RolloutContext, rollout: &mut Rollout) -> Vec<String> {
    let RolloutContext { policies, policy, review, .. } = *context;
    let mut warnings = Vec::new();
    let surroundings = review.surroundings;
    let mut owned = rollout.carried.entries.keys().filter(|key| key.path == MAXMEMORY);
    if !owned.any(|key| !rollout.mark.entries.contains_key(key)) {
        return warnings;
    }
    let Some(model) = surroundings.read_draft(&rollout.object) else { return warnings };
    let assessor = Assessor { policy: Some(policy), scope: Scope::Staged, ..Assessor::new(policies, surroundings) };
    for assessment in find_excessive_external_maxmemory(&assessor, &rollout.object, &model) {
        let key = Key::directive(&assessment.finding.subject, MAXMEMORY);
        let Some(server) = model.servers().find(|server| server.name == key.container) else { continue };
        if !rollout.carried.entries.contains_key(&key)
            || !is_denied_by_policy(policies, &assessment)
            || (review.is_rollout_unfinished() && is_rollback_to_same_external_maxmemory(review, &model, server))
        {
            continue;
        }
        let choice = choose(&context.read_facts(Occasion::Keep, rollout, &model, server));
        let Some(chosen) = choice.into_written() else { continue };
        let (bytes, derived) = (chosen.bytes, chosen.origin(server));
        let (mut object, mut mark) = (rollout.object.clone(), rollout.mark.clone());
        let kept = size::format_redis_size(bytes);
        // The error is ignored, because a directive that can't be written also fails the check below.
        let _ = patch::add_and_record_directive((&mut object, &mut mark), &model, &key, &kept, derived.as_ref());
        let effective = find_maxmemory(surroundings.read_draft(&object).as_deref(), &server.name);
        if effective == Some(bytes) {
            (rollout.object, rollout.mark) = (object, mark);
            warnings.extend(format_overridden_maxmemory_warning(&assessment, server, &kept));
        }
    }
    warnings
}

fn has_external_maxmemory(model: &Workload, server: &Container) -> bool {
    let maxmemory = server.config.as_ref().and_then(|config| config.maxmemory.value());
    maxmemory.is_some_and(|maxmemory| maxmemory.value > 0 && maxmemory.origin.object != model.object)
}

/// Returns true if the update rolls back to a revision that ran with the maxmemory that `server` reads from another
/// object.
fn is_rollback_to_same_external_maxmemory(review: &Review, model: &Workload, server: &Container) -> bool {
    let Some(stored) = review.stored() else { return false };
    let Some(record) = Record::from_mark(&stored.mark.content) else { return false };
    let facts = model.outside_facts();
    let Some(maxmemory) = facts.iter().find(|fact| fact.container == server.name && fact.name == MAXMEMORY) else {
        return false;
    };
    record
        .list_recorded_settings_for_pod_spec(stored, review.received())
        .iter()
        .any(|settings| settings.contains(maxmemory))
}

fn format_overridden_maxmemory_warning(
    assessment: &Assessment,
    server: &Container,
    kept_maxmemory: &str,
) -> Option<String> {
    let written = size::format_maxmemory_as_configured(server, server.config.as_ref()?.maxmemory.value()?.value);
    let source = &assessment.finding.at.object;
    Some(format!(
        "{}: Plimsoll keeps its maxmemory {kept_maxmemory} in container {}, which overrides {} {}: maxmemory {written} is too high \
         for the limit {}; lower it, or raise the limit",
        assessment.finding.rule,
        server.name,
        source.kind,
        source.name,
        server.memory.limit_text()?
    ))
}
