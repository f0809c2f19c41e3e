//! The look-ups that a review still needs.

use std::collections::BTreeSet;

use super::kind::RequestKind;
use super::needs::{self, LookupNeeds};
use super::prior::{
    describe_unreadable_claim, last_pod_or_revision_lookups, prior_state_lookups, request_for_component,
    unscheduled_pod_lookups,
};
use super::related::{self, RelatedWorkload};
use super::review::Review;
use super::sentinels::OtherWorkloads;
use crate::engine::capacity::lookups::{
    namespace_capacity_lookups, quota_lookup_for_growing_update, scheduling_lookups,
};
use crate::engine::capacity::namespace::quota_check_lookups;
use crate::engine::mutate::pod::new_pod_lookups;
use crate::engine::operator::preserve::PreservedResource;
use crate::engine::resize::resize_lookups;
use crate::engine::resource::{ComponentModel, expand_components, find_component};
use crate::engine::validate::small_replicas::{master_lookups, small_replica_lookups};
use crate::engine::verdict::Hook;
use crate::kubernetes::{Inventory, Kind, KindRole, Lookup, ObjectRef, Seen, has_cluster_bus_port};
use crate::patch::ownership::{MEMORY_LIMIT_PATH, Update};
use crate::patch::resource::{FieldMark, remove_values_not_owned_in_stored};
use crate::policy::{Mode, Policies, Target};
use crate::rules::{Context, Derivation, Door, Lifecycle, Scene};

impl Review<'_> {
    /// Lists the look-ups that are still needed to decide this review; they may run concurrently. Only objects that can
    /// affect this webhook's verdict under `policies` are listed. The results may lead to further look-ups.
    pub(crate) fn list_missing_lookups(&self, policies: &Policies) -> Vec<Lookup> {
        if self.is_allowed_unchanged || (self.hook == Hook::Mutate && !self.may_apply_new_fixes(policies)) {
            return Vec::new();
        }
        let mut wanted: BTreeSet<Lookup> =
            self.undecided_lookups.iter().chain(&self.sentinel_lookups).cloned().collect();
        if self.kind.is_workload() {
            for component in &self.new {
                self.add_component_lookups(policies, component, &mut wanted);
                wanted.extend(master_lookups(policies, self, component));
            }
            if self.kind == RequestKind::Workload {
                for old in &self.old {
                    wanted.extend(self.assessor(policies).list_lookups_for_first_limit(&self.request.object, old));
                }
            }
            if self.operator.is_some() {
                self.add_operator_field_lookups(policies, &mut wanted);
            } else if self.hook == Hook::Validate {
                wanted.extend(small_replica_lookups(policies, self));
            }
        } else if self.kind.is_judged_by_effect_on_workloads() {
            self.add_related_workload_lookups(policies, &mut wanted);
        }
        wanted.remove(&Lookup::Object(ObjectRef::of(&self.request.object)));
        wanted.retain(|lookup| matches!(self.surroundings.look(lookup), Seen::Unknown(_)));
        if self.hook == Hook::Mutate && !wanted.is_empty() {
            wanted.extend(self.governing_service_lookup(policies));
        }
        wanted.into_iter().collect()
    }

    /// Returns the look-up of a new StatefulSet's governing Service. The mutation fetches the Service so that the
    /// validation can reuse the result and save a round.
    fn governing_service_lookup(&self, policies: &Policies) -> Option<Lookup> {
        if self.kind != RequestKind::Workload || self.request.old.is_some() || self.operator.is_some() {
            return None;
        }
        let mut references = self.new.first()?.model.references.iter();
        let lookup = references.find(|lookup| lookup.kind() == Some(&Kind::SERVICE))?.clone();
        let needs =
            LookupNeeds::for_hook(Hook::Validate, policies, self.policy(policies)?, self.request, self.received());
        (needs.includes_lookup(&lookup) && matches!(self.surroundings.look(&lookup), Seen::Unknown(_)))
            .then_some(lookup)
    }

    /// Returns true if the mutation may apply new fixes, beyond restoring owned values.
    fn may_apply_new_fixes(&self, policies: &Policies) -> bool {
        let request = self.request;
        if !needs::may_be_patched(self.kind, request, policies) {
            return false;
        }
        let Some(operator) = self.operator else { return true };
        let (stored, received) = (self.marks.stored(request), self.received());
        // On reinvocation the object contains Plimsoll's own patch, which is then computed again.
        PreservedResource::new(operator, stored, received).has_fixable_fields()
            || stored.is_some_and(|stored| remove_values_not_owned_in_stored(operator, received, stored).is_some())
    }

    fn add_component_lookups(&self, policies: &Policies, component: &ComponentModel, wanted: &mut BTreeSet<Lookup>) {
        let (inventory, request) = (self.surroundings.inventory, request_for_component(component, self.request));
        let policy = component.policy(policies, &self.request.object);
        let mut needs = LookupNeeds::for_hook(self.hook, policies, policy, self.request, self.received());
        match self.hook {
            _ if self.kind == RequestKind::Resize => wanted.extend(resize_lookups(self)),
            Hook::Mutate => {
                wanted.extend(self.owners.iter().cloned().map(Lookup::Object).chain(new_pod_lookups(policies, self)));
            }
            Hook::Validate => wanted.extend(quota_lookup_for_growing_update(self.kind, self.request)),
        }
        if self.hook == Hook::Mutate
            && policies.effective_mode_of_policy(policy) != Mode::Enforce
            && !self.has_owned_values()
        {
            // Outside `enforce`, only owned values are written. They may come from the Pod's owner, or from the
            // revision of orphaned Pods that still run.
            if self.kind == RequestKind::Workload && self.operator.is_none() {
                needs.claims = false;
                wanted.extend(prior_state_lookups(&request, inventory, &needs));
            }
            return;
        }
        let old = find_component(&self.old, component.name());
        for component in old.into_iter().chain([component]) {
            wanted.extend(component.list_lookups(inventory, |lookup| needs.includes_lookup(lookup)));
        }
        wanted.extend(needs.list_lookups_for_kinds_read_by_rules(&request.target.namespace));
        if self.kind != RequestKind::Workload {
            return;
        }
        wanted.extend(prior_state_lookups(&request, inventory, &needs));
        if needs.services && self.has_server_without_password(component) {
            wanted.insert(Lookup::All(&Kind::SERVICE, request.target.namespace.clone()));
        }
        if self.hook == Hook::Mutate && component.model.has_sentinels_but_too_few_to_survive_losing_one() {
            wanted.extend(OtherWorkloads::read(&component.model.object, self.surroundings).unseen);
        }
        if self.may_need_limit_range_default() || self.claims_new_limit() {
            wanted.insert(Lookup::All(&Kind::LIMIT_RANGE, request.target.namespace.clone()));
        }
        if self.intent.lowers_request {
            wanted.extend(unscheduled_pod_lookups(&request, inventory));
        }
        // Until all claims are looked up, any workload may have existing data.
        let are_claims_read = || describe_unreadable_claim(&request, inventory).is_none();
        if needs.claims && self.is_recreated_over_existing_data() && are_claims_read() {
            wanted.extend(last_pod_or_revision_lookups(&request, inventory));
            let references = self.last_runs.iter().flat_map(|run| &run.model.references);
            wanted.extend(references.filter(|lookup| is_configuration_lookup(lookup)).cloned());
        }
        if self.operator.is_some() && self.request.old.is_none() && needs.pods {
            wanted.insert(Lookup::Object(request.target.clone())); // The child may have outlived a deleted resource.
        }
        if !matches!(self.update, Some(Update::Unchanged(_))) && needs::fixes_requests_or_limits(policy) {
            let lookups = namespace_capacity_lookups(self, &request, &component.model);
            let lists_workloads = lookups.iter().filter_map(Lookup::kind).any(|kind| kind.template.is_some());
            if lists_workloads {
                wanted.insert(Lookup::All(&Kind::ALL_DEPLOYMENTS, request.target.namespace.clone()));
            }
            wanted.extend(lookups);
            wanted.extend(scheduling_lookups(policies, self, component));
        }
    }

    /// Returns true if the update may be a rollout and the mark lists a limit that was copied from a LimitRange's
    /// default. The model then has no reference to a LimitRange, so the look-up must be added.
    fn may_need_limit_range_default(&self) -> bool {
        let mut objects = self.stored().into_iter().chain([self.received()]);
        !matches!(self.update, Some(Update::Unchanged(_)))
            && objects.any(|object| object.all_mark_entries().has_limit_from_limit_range())
    }

    /// Returns true for a reinvocation after a patch that gave a limit back. The first call is repeated without that limit.
    fn claims_new_limit(&self) -> bool {
        let Some(stored) = self.stored().filter(|_| self.hook == Hook::Mutate) else { return false };
        let mut claimed = self.received().mark.owned.entries.keys();
        claimed.any(|key| key.path == MEMORY_LIMIT_PATH && !stored.mark.owned.entries.contains_key(key))
    }

    fn has_server_without_password(&self, component: &ComponentModel) -> bool {
        let context = Context::new(Door::Admission, Lifecycle::Creating, Derivation::default());
        Scene::new(&context, &component.model, component.object(&self.request.object), self.surroundings.inventory)
            .has_server_without_password()
    }

    /// Adds the look-ups for the owned fields of an operator's resource.
    fn add_operator_field_lookups(&self, policies: &Policies, wanted: &mut BTreeSet<Lookup>) {
        let request = self.request;
        let marked = FieldMark::from_marked_object(self.marks.stored(request).unwrap_or(self.received()));
        let received = FieldMark::from_marked_object(self.received());
        // An owned amount is taken out and fixed again, so the components as received don't tell what is raised.
        if marked
            .owned
            .keys()
            .chain(received.owned.keys())
            .any(|field| field.directive_name_or_path_in_block().starts_with("resources."))
        {
            wanted.extend(quota_check_lookups(&request.target.namespace, self.surroundings.inventory));
        }
        if self.hook == Hook::Mutate {
            wanted.extend(self.assessor(policies).list_lookups_for_live_maxmemory(&marked));
        } else {
            wanted.extend(self.assessor(policies).list_lookups_for_lowered_limit(&self.new));
        }
    }

    fn add_related_workload_lookups(&self, policies: &Policies, wanted: &mut BTreeSet<Lookup>) {
        wanted.extend(related::workload_lookups(&self.request.target.namespace));
        for RelatedWorkload { workload, object } in &self.related {
            let policy = policies.of(&Target::workload(workload, object));
            let needs = LookupNeeds::for_hook(self.hook, policies, policy, self.request, self.received());
            wanted.extend(workload.references.iter().filter(|lookup| needs.includes_lookup(lookup)).cloned());
        }
        if self.hook == Hook::Mutate {
            if self.kind == RequestKind::Service && has_cluster_bus_port(&self.request.object) {
                wanted.insert(Lookup::All(&Kind::SERVICE, self.request.target.namespace.clone()));
            }
            return;
        }
        let inventory = self.surroundings.inventory;
        for name in related::list_exposed_custom_resources(self.request, &self.related) {
            for component in inventory
                .object(&name)
                .found()
                .map_or_else(Vec::new, |resource| expand_components(resource, self.surroundings))
            {
                wanted.extend(component.list_lookups(inventory, is_configuration_lookup));
            }
            wanted.insert(Lookup::Object(name));
        }
    }
}

fn is_configuration_lookup(lookup: &Lookup) -> bool {
    lookup.kind().is_some_and(|kind| kind.role == KindRole::Configuration)
}
