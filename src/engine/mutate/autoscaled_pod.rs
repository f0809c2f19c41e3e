//! Keeps the memory limit of a new Pod from falling below what its maxmemory needs.
//!
//! A VerticalPodAutoscaler sets the request to little more than the recent use, and keeps the template's ratio of limit
//! to request. Its request stays, so it has no reason to evict the Pod again.

use serde_json::Value;

use crate::engine::adoption::read_enforced_adoption;
use crate::engine::bound::find_maxmemory;
use crate::engine::capacity::namespace::does_namespace_admit_raised_pod;
use crate::engine::capacity::scheduling::find_vertical_pod_autoscaler;
use crate::engine::request::intent::is_opted_out;
use crate::engine::request::review::Review;
use crate::kubernetes::capacity::{list_limit_ranges_in_namespace_of_workload, parse_quantity_as_bytes};
use crate::patch::ownership::{self, MEMORY_REQUEST_PATH};
use crate::patch::{self, Entry, Key, Mark, plan};
use crate::policy::{Mode, Policies, Policy};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::workload::{Container, Memory, Workload};

/// A new Pod whose resources an autoscaler may have changed.
pub(super) struct NewPod<'a> {
    pub(super) policies: &'a Policies,
    pub(super) policy: &'a Policy,
    pub(super) review: &'a Review<'a>,
    pub(super) model: &'a Workload,
    pub(super) owner: &'a Value,
    /// The values that Plimsoll wrote into the Pod's template or plan.
    pub(super) mark: Mark,
}

impl NewPod<'_> {
    /// Returns true if a container in `object`, which is this Pod, got a higher limit.
    pub(super) fn raise_autoscaled_limits(&self, object: &mut Value) -> bool {
        let Review { owners, surroundings, .. } = self.review;
        let Some(workload) = owners.last().filter(|_| self.model.pod_memory.is_unset()) else { return false };
        let mut is_changed = false;
        for redis in self.model.redis_containers() {
            let autoscaler = find_vertical_pod_autoscaler(owners, &redis.name, surroundings.inventory);
            if !autoscaler.is_some_and(|autoscaler| autoscaler.scales_limit) {
                continue;
            }
            for limit in self.list_higher_limits(redis) {
                let mut raised = object.clone();
                let Some(field) = raised.pointer_mut(redis.at.join("resources/limits/memory").as_str()) else { break };
                *field = size::format_mi_rounded_up(limit).into();
                if does_namespace_admit_raised_pod(workload, object, &raised, surroundings.inventory) {
                    *object = raised;
                    is_changed = true;
                    break;
                }
            }
        }
        is_changed
    }

    /// Lists the limits that a container should have in place of an autoscaler's, the highest first.
    pub(super) fn list_higher_limits(&self, redis: &Container) -> Vec<u64> {
        let Some(present) = &redis.memory.limit else { return Vec::new() };
        let mut limits = Vec::from_iter(self.find_floor(redis));
        limits.extend(self.scale_limit_by_users_ratio(redis));
        limits.retain(|limit| *limit > present.bytes);
        limits.sort_unstable_by(|one, other| other.cmp(one));
        limits
    }

    /// Returns the maxmemory entry as the workload has it. The Pod's own plan has already followed its limit.
    pub(super) fn find_owned_maxmemory(&self, server: &Container) -> Option<Entry> {
        let mut mark =
            plan::read_planned_values(self.controller()?).unwrap_or_else(|| ownership::still_owned(self.owner));
        mark.entries.remove(&Key::directive(&server.name, MAXMEMORY))
    }

    /// Returns the StatefulSet or ReplicaSet from whose template the Pod is made.
    fn controller(&self) -> Option<&Value> {
        self.review.surroundings.inventory.object(self.review.owners.first()?).found()
    }

    /// Returns the smallest limit for the server's maxmemory, but at most the limit of its template.
    fn find_floor(&self, server: &Container) -> Option<u64> {
        let owned = self.find_owned_maxmemory(server);
        let maxmemory = match &owned {
            Some(entry) => entry.maxmemory_bytes()?,
            None if self.policies.effective_mode_of_policy(self.policy) != Mode::Enforce => return None,
            None if is_opted_out(self.owner) => return None,
            None => self.find_adopted_maxmemory(server).or_else(|| find_maxmemory(Some(self.model), &server.name))?,
        };
        let needed = self.policy.derivation.smallest_limit_for_server(self.model, server, maxmemory);
        let earlier = self.find_template_limit(server).or_else(|| owned?.limit_bytes()).or_else(|| {
            let ranges = list_limit_ranges_in_namespace_of_workload(self.owner, self.review.surroundings.inventory);
            Memory::from_limit_range_defaults(ranges).limit_bytes()
        });
        Some(earlier.map_or(needed, |earlier| earlier.min(needed)))
    }

    /// Returns `None` if the template has a maxmemory. The Pod can't tell, because a first call may have given it one.
    fn find_adopted_maxmemory(&self, server: &Container) -> Option<u64> {
        let adoption = read_enforced_adoption(self.policies, self.policy, self.owner)?;
        let template = self.review.surroundings.read_draft(self.controller()?);
        match find_maxmemory(template.as_deref(), &server.name) {
            Some(_) => None,
            None => adoption.highest_maxmemory_set(&server.name),
        }
    }

    pub(super) fn find_template_limit(&self, server: &Container) -> Option<u64> {
        let controller = self.controller()?;
        let at = patch::container_at(controller, &server.name)?.join("resources/limits/memory");
        parse_quantity_as_bytes(at.find(controller)?)
    }

    /// Returns the limit that the autoscaler would have chosen if Plimsoll had not raised the template's request.
    fn scale_limit_by_users_ratio(&self, redis: &Container) -> Option<u64> {
        let limit = redis.memory.limit.as_ref()?.bytes;
        let raised = self.mark.entries.get(&Key::directive(&redis.name, MEMORY_REQUEST_PATH))?;
        let template_limit = parse_quantity_as_bytes(&raised.set)?;
        let users_request = parse_quantity_as_bytes(raised.was.as_ref()?)?;
        let had_no_limit = self.mark.entries.contains_key(&Key::directive(&redis.name, ownership::MEMORY_LIMIT_PATH));
        if had_no_limit || limit == template_limit || redis.memory.request.as_ref()?.bytes != limit {
            return None;
        }
        u64::try_from((u128::from(limit) * u128::from(template_limit)).checked_div(u128::from(users_request))?).ok()
    }
}
