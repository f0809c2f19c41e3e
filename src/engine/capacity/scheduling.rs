//! Withholds the memory fixes with which a Pod could not run: it would fit no node, or a VerticalPodAutoscaler sets its
//! memory. The autoscaler keeps the template's ratio of limit to request, so equal ones leave a server no room to grow.

use std::borrow::Cow;

use serde_json::Value;

use super::nodes::{Nodes, node_lookup};
use super::wants_more_memory;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::{Assessor, Room};
use crate::engine::assess::hold::Hold;
use crate::engine::findings::derivation::derivation_for;
use crate::engine::resource::{Part, Resource, find_part};
use crate::kubernetes::capacity::{Pods, bytes};
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, plain, text};
use crate::patch::ownership::REQUEST;
use crate::patch::{self, Mark};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Edit, Existing, MemoryScaler, Remark, SettingGroup, settings_of};

pub(crate) fn autoscaler_lookup(namespace: &str) -> Lookup {
    Lookup::All(&Kind::VERTICAL_POD_AUTOSCALER, namespace.to_owned())
}

/// Finds the autoscaler that sets the memory of a container in one of these workloads.
pub(crate) fn find_autoscaler<'a>(
    workloads: &[ObjectRef],
    container: &str,
    inventory: &'a dyn Inventory,
) -> Option<MemoryScaler<'a>> {
    let autoscalers = inventory.look(&autoscaler_lookup(&workloads.first()?.namespace)).found()?;
    MemoryScaler::find(autoscalers, workloads, container)
}

impl<'a> Assessor<'_, 'a> {
    /// Withholds such fixes of a component. A request that can't be raised stays as it ran.
    pub(crate) fn check_scheduling(&self, found: &mut [Assessment], resource: Resource, part: &Part) {
        if self.room == Room::Unchecked || !found.iter().any(wants_more_memory) {
            return;
        }
        let nodes = self.read_nodes(resource, part);
        let mut held = Cow::Borrowed(part.object(resource.object));
        let mut refused = Vec::new();
        for one in found.iter_mut().filter(|one| wants_more_memory(one)) {
            let refusal = match (self.refusal_by_autoscaler(one, part), &nodes) {
                (None, Some(nodes)) if one.is_safe() || self.owns_request() => {
                    self.fit_to_nodes(one, &mut held, part, nodes)
                }
                (refusal, _) => refusal,
            };
            if let Some(why) = refusal {
                one.hold(Hold::Unschedulable(why));
                refused.push(one.violation.subject.clone());
            }
        }
        // No maxmemory can be derived while the first limit is withheld.
        for one in found.iter_mut().filter(|one| one.added_directive() == Some(MAXMEMORY)) {
            let mut servers = part.model.servers().filter(|server| server.name == one.violation.subject);
            if servers.any(|it| it.memory.limit_bytes().is_none() && refused.contains(&it.name)) {
                one.hold(Hold::RanAsItIs);
            }
        }
    }

    /// Returns true if the owned request of a container has to go back to the user's.
    pub(crate) fn is_unschedulable(&self, resource: Resource, part: &Part, container: &str) -> bool {
        self.find_autoscaler(part, container).is_some()
            || self
                .read_nodes(resource, part)
                .is_some_and(|nodes| nodes.refusal(nodes.request_of(part.object(resource.object))).is_some())
    }

    /// Lists the look-ups for the fixes of a component. Pods are listed only if its request may grow beyond the stored one.
    pub(crate) fn scheduling_lookups(&self, resource: Resource, part: &Part) -> Vec<Lookup> {
        let mut lookups = vec![node_lookup(), autoscaler_lookup(&part.model.object.namespace)];
        let Some(nodes) = self.read_nodes(resource, part) else { return lookups };
        let object = part.object(resource.object);
        lookups.extend(Pods::read(object, self.surroundings.inventory).runtime_class().map(Lookup::Object));
        let existing = derivation_for(self.policy_of(resource.object, part), resource.object).existing;
        let is_owned = self.owns_request();
        if is_owned || existing == Existing::AtRollout {
            let mut most = nodes.request_of(object);
            for container in part.model.redis_containers() {
                let request = container.memory.request.as_ref().map(|request| request.bytes);
                most = most.saturating_add(match (container.memory.limit_bytes(), request) {
                    (Some(limit), Some(request)) => limit.saturating_sub(request),
                    (Some(_), None) if container.memory.limit.is_some() => 0,
                    (None, Some(_)) if is_owned => 0,
                    _ => u64::MAX,
                });
            }
            lookups.extend(nodes.lookups(most));
        }
        lookups
    }

    fn owns_request(&self) -> bool {
        self.stored.is_some_and(|stored| stored.listed().entries.keys().any(|key| key.path == REQUEST))
    }

    fn refusal_by_autoscaler(&self, one: &Assessment, part: &Part) -> Option<String> {
        let scaler = self.find_autoscaler(part, &one.violation.subject)?;
        let sets_limit = settings_of(&one.violation.rule) == Some(SettingGroup::Limit);
        let name = text(scaler.autoscaler, "/metadata/name");
        (scaler.moves_limit || !sets_limit).then(|| format!("VerticalPodAutoscaler {name} sets its memory"))
    }

    fn find_autoscaler(&self, part: &Part, container: &str) -> Option<MemoryScaler<'a>> {
        let mut workloads = part.children();
        workloads.extend(part.component().map(|component| component.resource.clone()));
        find_autoscaler(&workloads, container, self.surroundings.inventory)
    }

    /// Says why a fix fits no node, unless it can be cut down to the stored request. `held` has the fixes before it.
    fn fit_to_nodes(&self, one: &mut Assessment, held: &mut Cow<Value>, part: &Part, nodes: &Nodes) -> Option<String> {
        let stored = self.stored_object(part).and_then(|stored| request_in(stored, &one.violation.subject));
        let is_lowered = request_in(held, &one.violation.subject).and_then(bytes) < stored.and_then(bytes);
        // Memory may have become free since the mutation withheld this raise.
        if one.is_safe() && stored.is_some() && !is_lowered {
            one.hold(Hold::RanAsItIs);
        }
        let is_applied = one.is_allowed(self.policies);
        let why = try_fix(one, held, nodes, is_applied)?;
        let mut as_stored = one.clone();
        let can_be_cut = one.edits().len() == 1 || settings_of(&one.violation.rule) == Some(SettingGroup::Request);
        if let (Some(fix), Some(stored), true) = (&mut as_stored.violation.fix, stored, is_lowered && can_be_cut)
            && let [Edit::Set { value, .. }, ..] = fix.edits.as_mut_slice()
            && bytes(stored) < bytes(value)
        {
            value.clone_from(stored);
            fix.description = format!("raise the request to {}, with which it ran", plain(stored));
            as_stored.violation.remarks.retain(|remark| !matches!(remark, Remark::MoreToSchedule { .. }));
            if try_fix(&as_stored, held, nodes, is_applied).is_none() {
                *one = as_stored;
                return None;
            }
        }
        Some(why)
    }

    fn read_nodes<'n>(&'n self, resource: Resource<'n>, part: &'n Part) -> Option<Nodes<'n>> {
        let mut owners = part.children();
        for other in resource.parts.iter().filter(|other| other.name() != part.name()) {
            if other.limit_bytes() == part.limit_bytes() {
                owners.extend(other.children());
            }
        }
        Nodes::read(part.object(resource.object), self.stored_object(part), owners, self.surroundings.inventory)
    }

    fn stored_object(&self, part: &Part) -> Option<&'a Value> {
        let stored = self.stored_value()?;
        if part.expanded.is_some() { Some(find_part(self.old, part.name())?.object(stored)) } else { Some(stored) }
    }
}

/// Says why the Pods of `held` would fit no node after a fix. Otherwise a fix that `is_applied` is written into `held`.
fn try_fix(one: &Assessment, held: &mut Cow<Value>, nodes: &Nodes, is_applied: bool) -> Option<String> {
    let mut fixed = Value::clone(held);
    patch::apply_fix(&mut fixed, None, &one.violation).ok()?;
    let each = nodes.request_of(&fixed);
    let refusal = if each > nodes.request_of(held) { nodes.refusal(each) } else { None };
    if refusal.is_none() && is_applied {
        *held = Cow::Owned(fixed);
    }
    refusal
}

/// Returns the memory that a container asks for: without a request, its limit.
fn request_in<'v>(object: &'v Value, container: &str) -> Option<&'v Value> {
    let at = patch::container_at(object, container)?;
    ["resources/requests/memory", "resources/limits/memory"].iter().find_map(|path| at.join(path).find(object))
}
