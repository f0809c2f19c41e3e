//! Builds the patch of the mutating webhook, which applies safe fixes in stages and keeps owned values.

mod adopted_pod;
mod autoscaled_pod;
pub(super) mod config_map;
mod default_limit;
pub(super) mod denied_maxmemory;
mod kept;
mod last_bound;
mod operator_pod;
mod order;
mod owned;
pub(super) mod patched;
pub(super) mod pod;
mod record;
mod resubmitted;
pub(super) mod service;
mod template;
mod unread_config;
mod workload;

use super::request::copy_origin::is_pod_restored_from_backup;
use super::request::kind::{RequestKind, is_sent_by_redis_operator, reason_kind_is_never_patched};
use super::request::review::Review;
use super::verdict::{Operation, Verdict};
use crate::engine::resize::keep_limit_floor;
use crate::patch::{self, ownership};
use crate::policy::Policies;

pub(crate) fn mutate(policies: &Policies, review: Review) -> Verdict {
    let request = review.request;
    let is_created = request.operation == Operation::Create;
    match review.kind {
        RequestKind::Workload if request.target.kind == "Pod" && !is_created => restore_owned_values_in_pod(&review),
        RequestKind::Workload if is_pod_restored_from_backup(&request.object) => Verdict::default(),
        RequestKind::Workload if reason_kind_is_never_patched(&request.target).is_some() => Verdict::default(),
        RequestKind::Workload => workload::mutate_workload(policies, review),
        RequestKind::Child if is_created && review.operator.is_none() => {
            pod::adjust_directives_to_limits_of_new_pod(policies, &review)
        }
        RequestKind::Resize => keep_limit_floor(policies, &review),
        RequestKind::ConfigMap => config_map::patch_config_map(policies, &review),
        RequestKind::Service if is_created && !is_sent_by_redis_operator(request) => {
            service::patch_new_service(policies, &review)
        }
        _ => Verdict::default(),
    }
}

/// Restores the owned values in an update of a bare Pod. A Pod's spec is immutable, so the API server would reject an
/// apply that lacks them.
fn restore_owned_values_in_pod(review: &Review) -> Verdict {
    let Some(stored) = review.marks.stored(review.request) else { return Verdict::default() };
    let restored = ownership::with_owned_values_restored(stored, review.received());
    Verdict { patch: patch::diff(&review.request.object, &restored), ..Verdict::default() }
}
