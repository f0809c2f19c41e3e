//! The patch of a request: applies Safe fixes in stages and keeps owned values.

pub(super) mod bounds;
pub(super) mod config_map;
mod kept;
mod owned;
pub(super) mod patched;
pub(super) mod pod;
mod record;
mod service;
mod template;
mod workload;

use super::request::brought_back::is_restored_pod;
use super::request::kind::{RequestKind, is_by_operator, why_never_patched};
use super::request::review::Review;
use super::verdict::{Operation, Verdict};
use crate::policy::Policies;

pub(crate) fn mutate(policies: &Policies, review: Review) -> Verdict {
    let request = review.request;
    let is_created = request.operation == Operation::Create;
    match review.kind {
        // The template of a Pod that exists can't be changed.
        RequestKind::Workload if request.target.kind == "Pod" && !is_created => Verdict::default(),
        RequestKind::Workload if is_restored_pod(&request.object) => Verdict::default(),
        RequestKind::Workload if why_never_patched(&request.target).is_some() => Verdict::default(),
        RequestKind::Workload => workload::patch_once(policies, review),
        RequestKind::Child if is_created && review.operator.is_none() => pod::patch_pod(policies, &review),
        RequestKind::ConfigMap => config_map::patch_config_map(policies, &review),
        RequestKind::Service if is_created && !is_by_operator(request) => service::patch_service(policies, &review),
        _ => Verdict::default(),
    }
}
