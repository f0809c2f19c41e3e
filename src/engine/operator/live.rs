//! Bounds on fields that the operator applies to running servers. A lower maxmemory evicts at once, and a higher one reaches
//! the old Pods before their limit is raised.

use serde_json::Value;

use crate::engine::assess::assessment::{Assessment, Write};
use crate::engine::assess::assessor::Assessor;
use crate::engine::assess::hold::Hold;
use crate::engine::mutate::bounds::{Bound, bound_of, derive};
use crate::engine::resource::{Part, Resource, find_readers};
use crate::kubernetes::capacity::{bytes, count_updated};
use crate::kubernetes::{Lookup, ObjectRef, json, shell_word};
use crate::operators::Field;
use crate::patch::resource::Marked;
use crate::patch::{self, earlier_maxmemory};
use crate::policy::Action;
use crate::rules::maxmemory::headroom::most_data_under;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, Buffer, Derivation, Derived, Edit};

impl Assessor<'_, '_> {
    /// Bounds the fix of a finding by what runs, or withholds it.
    pub(super) fn bound_live_field(&self, one: &mut Assessment, resource: Resource, marked: &Marked) {
        let Some(write) = one.writes.first().filter(|write| write.field.is_live()).cloned() else { return };
        // A limit on an output buffer evicts nothing.
        if self.is_new() || !one.is_delivered() || Buffer::of_directive(write.field.name()).is_some() {
            return;
        }
        if !one.is_safe() {
            for hold in &mut one.holds {
                if let Hold::Risk(withheld) = hold {
                    withheld.is_adoptable = false;
                }
            }
            return;
        }
        let bounded = match write.maxmemory() {
            Some(_) => self.bound_maxmemory(&write, resource, one.policy.derivation, marked),
            None => self
                .stored_value()
                .filter(|old| write.field.get(old).as_ref() == Some(&write.value))
                .map(|_| write.clone()),
        };
        let Some(bounded) = bounded.filter(|bounded| write.field.get(resource.object).as_ref() != Some(&bounded.value))
        else {
            one.withhold("it would reach running servers at once", false);
            return;
        };
        if let Some((kept, wanted)) = bounded.maxmemory().zip(write.maxmemory()).filter(|(kept, wanted)| kept < wanted)
        {
            let [kept, wanted] = [kept, wanted].map(size::directive);
            let target = ObjectRef::of(resource.object);
            one.hold(Hold::KeptLower(format!(
                "{name}: maxmemory is {kept}, not {wanted}: {} reaches the old Pods at once. After the rollout, \
                 run: kubectl patch {} {name} -n {} --type=merge -p '{{}}'",
                write.field.path(),
                target.kind.to_lowercase(),
                shell_word(&target.namespace),
                name = shell_word(&target.name),
            )));
        }
        if let Some(fix) = &mut one.violation.fix
            && let [Edit::Directive { value, .. }] = fix.edits.as_mut_slice()
            && let Some(bytes) = bounded.maxmemory()
        {
            *value = size::directive(bytes);
        }
        one.writes = vec![bounded];
    }

    /// Returns true if the finding is about a live maxmemory that should follow the limit, and Plimsoll itself holds it back.
    pub(super) fn holds_back(one: &Assessment, resource: Resource, marked: &Marked) -> bool {
        find_following_field(one, resource).is_some_and(|field| marked.owned.contains_key(&field))
    }

    /// Returns true if such a maxmemory must not change together with the limit.
    pub(super) fn is_early(&self, one: &Assessment, resource: Resource) -> bool {
        find_following_field(one, resource).is_some_and(|field| !self.lowers_limit(resource, &field))
    }

    /// Warns of a maxmemory that reaches the old Pods at once, and that their limit can't hold.
    pub(crate) fn warn_of_early_raise(&self, resource: &Value) -> Option<String> {
        let stored = self.stored_value()?;
        for old in self.old {
            let Some(memory) = old.server().map(|server| &server.memory) else { continue };
            let fields = old.directive_fields(resource, MAXMEMORY);
            let Some(field) = fields.iter().find(|field| field.is_live()) else { continue };
            let [before, now] = [stored, resource].map(|object| size::of_directive(field.get(object)?.as_str()?));
            let is_reported = self.policies.mode(self.policy_of(resource, old)).cap() >= Action::Warn;
            if is_reported && now > before && memory.limit_bytes().is_some_and(|limit| now >= Some(limit)) {
                let ending = if Marked::of(resource).owned.contains_key(field) {
                    "a Pod that fills up before the rollout replaces it can be OOM-killed"
                } else {
                    "raise the limit first, and maxmemory after the rollout"
                };
                return Some(format!(
                    "maxmemory {} in {} reaches the running Pods of {} at once, and their memory limit is {}; {ending}",
                    field.get(resource)?.as_str()?,
                    field.path(),
                    old.name(),
                    memory.limit_text()?
                ));
            }
        }
        None
    }

    /// Lists the workloads that tell whether an owned maxmemory may catch up with its limit, or go back.
    pub(crate) fn lookups_for_live(&self, marked: &Marked) -> Vec<Lookup> {
        let Some(stored) = self.stored else { return Vec::new() };
        let mut lookups = Vec::new();
        for (field, entry) in marked.owned.iter().filter(|(field, _)| field.is_live() && field.name() == MAXMEMORY) {
            let readers = find_readers(stored.object, self.old, field);
            if lowest_limit(&readers) > entry.limit_bytes() || earlier_maxmemory::read(stored, field).is_some() {
                lookups.extend(readers.iter().flat_map(|(_, part)| part.children()).map(Lookup::Object));
            }
        }
        lookups
    }

    /// Returns true if an update lowers the memory limit under which a field's directive runs.
    pub(super) fn lowers_limit(&self, resource: Resource, field: &Field) -> bool {
        let before = self.stored_value().and_then(|stored| lowest_limit(&find_readers(stored, self.old, field)));
        lowest_limit(&find_readers(resource.object, resource.parts, field))
            .is_some_and(|now| before.is_none_or(|before| now < before))
    }

    /// Returns the maxmemory nearest to `write` that is safe for running servers; `None` if they have none.
    fn bound_maxmemory(&self, write: &Write, new: Resource, derivation: Derivation, marked: &Marked) -> Option<Write> {
        let (field, wanted) = (&write.field, write.maxmemory()?);
        let old = find_readers(self.stored_value()?, self.old, field);
        let bounds: Option<Vec<u64>> =
            old.iter().map(|(_, part)| Some(bound_of(Some(&part.model), &part.server()?.name)?.0)).collect();
        let running = bounds?.into_iter().max()?;
        if wanted == running || (wanted < running && self.lowers_limit(new, field)) {
            return Some(write.clone());
        }
        if (wanted > running || !marked.owned.contains_key(field))
            && let Some(earlier) = self.return_to_earlier(write, running)
        {
            return Some(earlier);
        }
        let is_settled =
            old.iter().all(|(_, part)| part.children().iter().all(|child| self.is_rolled_out(part, child)));
        let held = derive_lowest(&old, derivation, field).filter(|held| is_settled && held.maxmemory() > Some(running));
        match held.filter(|_| wanted > running) {
            Some(held) if held.maxmemory() < Some(wanted) => Some(held),
            Some(_) => Some(write.clone()),
            None => {
                // A limit above the earlier one ends the shortage too.
                let earlier = earlier_maxmemory::read(self.stored?, field).unwrap_or(0).min(wanted).max(running);
                let back = self.return_to_earlier(&hold_at(earlier, field, marked), running);
                Some(back.unwrap_or_else(|| hold_at(running, field, marked)))
            }
        }
    }

    /// Returns the maxmemory for an update that goes back to `write`; `None` if the servers never had that much.
    ///
    /// The old Pods get it at once, since they may refuse writes until then. Only Pods that all serve under a limit that is
    /// too low for it get less: as much as they can hold.
    pub(super) fn return_to_earlier(&self, write: &Write, running: u64) -> Option<Write> {
        let stored = self.stored?;
        let wanted = write.maxmemory()?;
        let earlier = earlier_maxmemory::read(stored, &write.field)?;
        if wanted > earlier || (wanted < running && wanted != earlier) {
            return None;
        }
        let old = find_readers(stored.object, self.old, &write.field);
        // The stored limit says nothing of the Pods that a raise has not replaced yet.
        let lags = Marked::from_parsed(stored)
            .owned
            .get(&write.field)
            .is_some_and(|entry| lowest_limit(&old) > entry.limit_bytes());
        if write.field.is_live() && lags && old.iter().any(|(_, part)| self.has_older_pods(part)) {
            return None;
        }
        let most = lowest_limit(&old).map_or(wanted, most_data_under).max(running);
        if write.field.is_live() && wanted > most && old.iter().all(|(_, part)| self.serves_under_stored_limit(part)) {
            return Some(hold_at(most, &write.field, &Marked::from_parsed(stored)));
        }
        Some(write.clone())
    }

    fn has_older_pods(&self, part: &Part) -> bool {
        let inventory = self.surroundings.inventory;
        part.children().iter().any(|name| inventory.object(name).found().is_some() && !self.is_rolled_out(part, name))
    }

    fn serves_under_stored_limit(&self, part: &Part) -> bool {
        for name in &part.children() {
            let Some(child) = self.surroundings.inventory.object(name).found() else { return false };
            let is_ready = json::at(child, "/status/readyReplicas") == json::at(child, "/status/replicas");
            if !is_ready || !self.is_rolled_out(part, name) {
                return false;
            }
        }
        true
    }

    /// Returns true if all Pods of a workload are known to have the memory limit of its stored component.
    fn is_rolled_out(&self, part: &Part, child: &ObjectRef) -> bool {
        let Some(child) = self.surroundings.inventory.object(child).found() else { return false };
        let Some(server) = part.server() else { return false };
        let limit = patch::container_at(child, &server.name).map(|at| at.join("resources/limits/memory"));
        limit.and_then(|at| bytes(at.find(child)?)) == server.memory.limit_bytes()
            && json::at(child, "/status/replicas").and_then(Value::as_u64) == Some(count_updated(child))
    }
}

/// Returns a maxmemory that still names its former limit, by which a later update sees that it lags.
fn hold_at(bytes: u64, field: &Field, marked: &Marked) -> Write {
    let entry = marked.owned.get(field);
    let derived = entry.and_then(|entry| Some(Derived { limit: entry.limit.clone()?, by: entry.derive.clone()? }));
    Write { field: field.clone(), value: size::directive(bytes).into(), derived }
}

/// Finds the live field of a maxmemory that a finding wants to follow the limit.
fn find_following_field(one: &Assessment, resource: Resource) -> Option<Field> {
    let name = rules::entry(&one.violation.rule)?.info.follows_limit?;
    let fields = resource.parts.get(one.part)?.directive_fields(resource.object, name);
    fields.into_iter().find(|field| field.is_live() && field.get(resource.object).is_some())
}

fn lowest_limit(readers: &[(usize, &Part)]) -> Option<u64> {
    readers.iter().filter_map(|(_, part)| part.limit_bytes()).min()
}

/// Derives the maxmemory that the limits of all these components hold.
pub(super) fn derive_lowest(readers: &[(usize, &Part)], derivation: Derivation, field: &Field) -> Option<Write> {
    derive_each(readers, derivation, field)?.into_iter().min_by_key(Write::maxmemory)
}

/// Derives the maxmemory of the component with the highest limit. A lower one would evict keys that it can hold.
pub(super) fn derive_highest(readers: &[(usize, &Part)], derivation: Derivation, field: &Field) -> Option<Write> {
    derive_each(readers, derivation, field)?.into_iter().max_by_key(Write::maxmemory)
}

fn derive_each(readers: &[(usize, &Part)], derivation: Derivation, field: &Field) -> Option<Vec<Write>> {
    let mut writes = Vec::new();
    for (_, part) in readers {
        let Bound { bytes, derived } = derive(derivation, &part.model, part.server()?)?;
        writes.push(Write { field: field.clone(), value: size::directive(bytes).into(), derived });
    }
    Some(writes)
}
