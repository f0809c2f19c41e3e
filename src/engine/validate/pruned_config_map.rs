//! The messages for an update whose stored workload needs a ConfigMap that is gone. Argo CD deletes a generated ConfigMap
//! before it sends the workload that names the next one.

use super::ratchet::component_at_last_rollout;
use crate::engine::message::warning::object_name_or_kind;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::engine::unread_config::format_adopt_command;
use crate::kubernetes::to_printable_line;
use crate::rules::{self, ChangeHarm, Finding, has_no_maxmemory};

pub(super) fn name_pruned_config_maps(review: &Review) -> Option<String> {
    let (stored, old) = review.prior_plain_workload()?;
    let names = old.list_missing_config_maps(stored.object, review.surroundings.inventory);
    let is_update = review.kind == RequestKind::Workload && review.request.old.is_some();
    (is_update && !names.is_empty()).then(|| names.join(" and "))
}

/// Returns the line that ends any denial of such an update.
pub(super) fn explain_denial_after_pruning(review: &Review) -> Option<String> {
    let names = name_pruned_config_maps(review)?;
    Some(to_printable_line(&format!(
        "The old ConfigMap {names} is gone, so no new Pod can start until an update passes. Then delete any Pod that still \
         waits for it. Under Argo CD, the sync option `PruneLast=true` keeps the old ConfigMap until then"
    )))
}

/// Returns the clauses of the first warning, if the update may cost what the old configuration had secured.
pub(super) fn describe_risk_after_pruning(review: &Review, warned: &[&Finding]) -> Option<Vec<String>> {
    let names = name_pruned_config_maps(review)?;
    let target = &review.request.target;
    let name = object_name_or_kind(target);
    let may_not_load = warned.iter().any(|finding| {
        rules::entry(&finding.rule).is_some_and(|entry| entry.info.change_harm == Some(ChangeHarm::NotLoaded))
    });
    if may_not_load {
        return Some(vec![
            format!("{name} may be OOMKilled at every start, because its data may not fit the lower limit"),
            format!("its old ConfigMap {names} is gone, so that can't be ruled out"),
        ]);
    }
    // With a record, the loss of a maxmemory is known, and has its own warning.
    let is_unknown = component_at_last_rollout(review).is_none()
        && review.old.first()?.model.servers().any(|server| !has_no_maxmemory(server));
    (is_unknown && review.new.first()?.model.servers().any(has_no_maxmemory)).then(|| {
        vec![
            format!("{name} has no maxmemory now, and can be OOMKilled"),
            format!("its old ConfigMap {names} is gone, and may have set one"),
            format!("once it runs, bound it with {}", format_adopt_command(target)),
        ]
    })
}
