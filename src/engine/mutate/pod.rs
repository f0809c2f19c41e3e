//! A Pod that a controller makes: an owned maxmemory or buffer size follows a limit that somebody changed on the way (a
//! VerticalPodAutoscaler, a LimitRange), in every mode. Nothing else is ever touched, or the controller would fight.
//!
//! A server that loads data at its start would refuse writes under a maxmemory below that data, and nobody sees the
//! warnings on a controller's Pod. So there it is only raised.

use serde_json::Value;

use crate::engine::capacity::scheduling::{autoscaler_lookup, find_autoscaler};
use crate::engine::request::review::Review;
use crate::engine::verdict::{FIXED, Verdict};
use crate::kubernetes::Lookup;
use crate::patch::{self, Key, Mark, ownership, plan};
use crate::policy::{Policies, Target};
use crate::rules::maxmemory::headroom::most_data_under;
use crate::rules::{self, Buffer, Derivation, maxmemory::size};
use crate::workload::{Container, Fact, Topology, VolumeSource, Workload};

pub(crate) fn patch_pod(policies: &Policies, review: &Review) -> Verdict {
    let request = review.request;
    let Some((pod, owner)) = find_pod_and_owner(review) else { return Verdict::default() };
    let derivation = policies.of(&Target::workload(pod, &request.object)).derivation;
    let (mut object, mark) = ((*request.object).clone(), read_mark(review, owner));
    let followed = ownership::follow_limits(&mut object, &mark, &|key, _| {
        if let Some(buffer) = Buffer::of_directive(&key.path) {
            let server = pod.servers().find(|server| server.name == key.container)?;
            return server.memory.limit_bytes().map(|limit| buffer.value(limit));
        }
        let server = find_resized(pod, &mark, key)?;
        let owned = mark.entries.get(key)?.maxmemory_bytes()?;
        choose_maxmemory(review, derivation, pod, server, owned).map(size::directive)
    });
    let mut verdict = Verdict { patch: patch::diff(&request.object, &object), ..Verdict::default() };
    if followed {
        let following = rules::entries().filter(|entry| entry.info.follows_limit == Some(size::MAXMEMORY));
        let ids: Vec<&str> = following.map(|entry| entry.info.id).collect();
        verdict.audit_annotations.insert(FIXED.to_owned(), ids.join(","));
    }
    verdict
}

/// Returns the look-up of the autoscalers, if the Pod's limit was changed and its server may load data.
pub(crate) fn resize_lookup(review: &Review) -> Option<Lookup> {
    let (pod, owner) = find_pod_and_owner(review)?;
    let mark = read_mark(review, owner);
    let mut resized = mark.entries.keys().filter_map(|key| find_resized(pod, &mark, key));
    resized.any(|server| may_load_data(pod, server)).then(|| autoscaler_lookup(&review.request.target.namespace))
}

fn find_pod_and_owner<'r>(review: &'r Review) -> Option<(&'r Workload, &'r Value)> {
    let owner = review.surroundings.inventory.object(review.owners.last()?).found()?;
    let pod = &*review.new.first()?.model;
    pod.operator.is_none().then_some((pod, owner))
}

/// Returns the mark of a Pod's plan, which is that of its own revision, or else the owner's.
fn read_mark(review: &Review, owner: &Value) -> Mark {
    if plan::is_unfolded(&review.request.object) { review.received().listed().clone() } else { Mark::of(owner) }
}

/// Finds the server of an owned maxmemory, if that was derived from another limit than the server has.
fn find_resized<'w>(pod: &'w Workload, mark: &Mark, key: &Key) -> Option<&'w Container> {
    let server = pod.servers().find(|server| server.name == key.container && key.path == size::MAXMEMORY)?;
    (server.memory.limit_bytes()? != mark.entries.get(key)?.limit_bytes()?).then_some(server)
}

fn choose_maxmemory(
    review: &Review,
    derivation: Derivation,
    pod: &Workload,
    server: &Container,
    owned: u64,
) -> Option<u64> {
    let limit = server.memory.limit_bytes()?;
    let derived = derivation.maxmemory_for(pod, server, limit)?;
    if !may_load_data(pod, server) {
        return Some(derived);
    }
    // An earlier Pod may have had more than the template. The autoscaler's request covers what that one used.
    let used = match find_autoscaler(&review.owners, &server.name, review.surroundings.inventory) {
        Some(_) => server.memory.request.as_ref().map_or(limit, |request| request.bytes).min(most_data_under(limit)),
        None => 0,
    };
    Some(derived.max(used)).filter(|bytes| *bytes > owned)
}

/// Returns false if a server is known to start empty: it has no master, and no volume that outlives a Pod.
fn may_load_data(pod: &Workload, server: &Container) -> bool {
    let is_empty = match server.storage.as_ref().map(|storage| &storage.volume) {
        Some(Fact::Set(volume)) => matches!(volume.source, VolumeSource::EmptyDir | VolumeSource::Memory),
        Some(Fact::Unset) => true,
        Some(Fact::Unknown(_)) | None => false,
    };
    !is_empty || pod.topology != Topology::Standalone
}
