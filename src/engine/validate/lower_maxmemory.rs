//! Warns of an update that lowers a maxmemory, whether Plimsoll or the user wrote the value.

use super::ratchet::component_at_last_rollout;
use crate::command::{AdoptAction, Scope, format_adopt_in_message};
use crate::engine::bound::find_maxmemory;
use crate::engine::message::warning::{object_name_or_kind, pack_clauses_into_warnings};
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::engine::resource::{ComponentModel, find_component};
use crate::patch::ownership;
use crate::patch::ownership::ParsedMark;
use crate::policy::{Action, Policies};
use crate::rules::maxmemory::size;
use crate::workload::{Container, Fact};

/// Warns of each server whose maxmemory the update lowers.
pub(super) fn warn_of_lower_maxmemory(policies: &Policies, review: &Review) -> Vec<String> {
    let request = review.request;
    let mut warnings = Vec::new();
    let (Some(stored), Some(policy)) = (review.stored(), review.policy(policies)) else {
        return warnings;
    };
    let may_fall = review.operator.is_some() || !ownership::have_same_pod_template(stored.object, &request.object);
    if review.kind != RequestKind::Workload
        || !may_fall
        || policies.effective_mode_of_policy(policy).cap() < Action::Warn
    {
        return warnings;
    }
    // The same apply may have just changed a ConfigMap, so the old maxmemory comes from the last rollout.
    let at_rollout = component_at_last_rollout(review);
    for component in &review.new {
        let Some(old) = at_rollout.as_ref().or(find_component(&review.old, component.name())) else { continue };
        for server in component.model.servers() {
            if let Some(old_maxmemory) = read_maxmemory_from_config_or_mark(stored.mark, old, server)
                && let Some(new_maxmemory) =
                    read_maxmemory_from_config_or_mark(review.received().mark, component, server)
                && new_maxmemory < old_maxmemory
            {
                let new_maxmemory = size::format_redis_size(new_maxmemory);
                let clauses = vec![
                    format!(
                        "maxmemory falls from {} to {new_maxmemory}, and a server that holds more {}",
                        size::format_redis_size(old_maxmemory),
                        describe_behaviour_above_maxmemory(server)
                    ),
                    format!(
                        "{} measures the data",
                        format_adopt_in_message(Scope::namespace(&request.target.namespace), AdoptAction::Show)
                    ),
                    "the earlier manifest restores maxmemory".to_owned(),
                ];
                let opening = format!("cost: {}", object_name_or_kind(&request.target));
                warnings.extend(pack_clauses_into_warnings(&opening, clauses));
            }
        }
    }
    warnings
}

/// Returns a server's maxmemory in bytes, from the mark if the configuration can't be read.
fn read_maxmemory_from_config_or_mark(
    mark: &ParsedMark,
    component: &ComponentModel,
    server: &Container,
) -> Option<u64> {
    find_maxmemory(Some(&component.model), &server.name)
        .or_else(|| Some(mark.owned.owned_values().maxmemory(&server.name)?.bytes))
}

/// Describes what a server does when its data exceeds its maxmemory.
fn describe_behaviour_above_maxmemory(server: &Container) -> &'static str {
    const REFUSES: &str = "refuses every write";
    match server.config.as_ref().map(|config| &config.maxmemory_policy) {
        Some(Fact::Unset) => REFUSES,
        Some(Fact::Set(policy)) if policy.value == "noeviction" => REFUSES,
        Some(Fact::Set(policy)) if policy.value.starts_with("allkeys-") => "evicts keys",
        _ => "evicts keys or refuses writes",
    }
}
