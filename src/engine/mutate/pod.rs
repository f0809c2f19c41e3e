//! A Pod that a controller makes: an owned maxmemory follows a limit that somebody changed on the way (a
//! VerticalPodAutoscaler, a LimitRange), in every mode. Nothing else is ever touched, or the controller would fight.

use crate::engine::request::review::Review;
use crate::engine::verdict::{FIXED, Verdict};
use crate::kubernetes::Seen;
use crate::patch::{self, Mark, ownership};
use crate::policy::{Policies, Target};
use crate::rules::{self, maxmemory::size};

pub(crate) fn patch_pod(policies: &Policies, review: &Review) -> Verdict {
    let request = review.request;
    let Some(Seen::Found(owner)) = review.owners.last().map(|owner| review.surroundings.inventory.object(owner)) else {
        return Verdict::default();
    };
    let Some(pod) = review.new.first().map(|part| &part.model).filter(|pod| pod.operator.is_none()) else {
        return Verdict::default();
    };
    let policy = policies.of(&Target::workload(pod, &request.object));
    let mut object = (*request.object).clone();
    let followed = ownership::follow_limits(&mut object, &Mark::of(owner), &|key, derived_from| {
        let server = pod.servers().find(|server| server.name == key.container && key.path == size::MAXMEMORY)?;
        let limit = server.memory.limit_bytes().filter(|limit| *limit != derived_from)?;
        policy.derivation.maxmemory_for(pod, server, limit).map(size::directive)
    });
    let mut verdict = Verdict { patch: patch::diff(&request.object, &object), ..Verdict::default() };
    if followed {
        let following = rules::entries().filter(|entry| entry.info.follows_limit == Some(size::MAXMEMORY));
        let ids: Vec<&str> = following.map(|entry| entry.info.id).collect();
        verdict.audit_annotations.insert(FIXED.to_owned(), ids.join(","));
    }
    verdict
}
