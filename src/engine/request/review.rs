//! Reads an admission request and the objects that it affects into a [`Review`], from which the look-ups and the
//! verdict are derived.

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::intent::Intent;
use super::kind::RequestKind;
use super::maker::{Maker, with_operator_settings_unknown};
use super::marks::RequestMarks;
use super::options::{CachedReads, PriorSource, ReviewOptions};
use super::prior::{
    PriorState, find_last_pod_or_revision, has_orphaned_workload, last_pod_or_revision_lookups,
    may_have_unscheduled_pod, request_for_component,
};
use super::related::{self, RelatedWorkload};
use super::sender::Client;
use super::sentinels::OtherWorkloads;
use crate::engine::assess::assessor::{Assessor, CapacityCheck, OwnedValueSource};
use crate::engine::findings::evaluate::Scope;
use crate::engine::history::{ComparisonBase, History, LeftoverModel};
use crate::engine::resource::{ComponentModel, Resource, expand_components};
use crate::engine::verdict::{Hook, Operation, Request};
use crate::kubernetes::capacity::is_rolling_out;
use crate::kubernetes::{Lookup, ObjectRef, Seen, is_being_deleted, json};
use crate::operators::{
    ResourceOperator, are_equal_ignoring_quantity_format_and_zero_values, find_operator_of_resource,
};
use crate::patch::ownership::{EarlierRevision, MarkedObject, ParsedMark, Record, Update};
use crate::patch::resource::FieldMark;
use crate::policy::{FixDestination, Mode, Policies, Policy, Target};
use crate::rules::Lifecycle;
use crate::workload::{Reading, Surroundings, Workload};

/// An admission request with the objects that it affects, as far as the inventory contains them.
pub(crate) struct Review<'a> {
    pub(crate) hook: Hook,
    pub(crate) request: &'a Request,
    pub(crate) surroundings: Surroundings<'a>,
    pub(crate) kind: RequestKind,
    /// The controller or operator that created the object under review from another object.
    pub(crate) maker: Option<Maker>,
    /// The operator whose resource is under review.
    pub(crate) operator: Option<&'static dyn ResourceOperator>,
    /// The components of the received object; empty if the object runs no Redis.
    pub(crate) new: Vec<ComponentModel>,
    /// The components of the prior object. The mutation of a plain workload reads them only for a rollout.
    pub(crate) old: Vec<ComponentModel>,
    /// The Redis workloads that use the ConfigMap, Service or claim under review.
    pub(crate) related: Vec<RelatedWorkload>,
    /// True if `related` may be incomplete, because the workloads could not be listed or were too many to read.
    pub(crate) has_unread_related: bool,
    /// The chain of a Pod's owners, starting with the direct owner.
    pub(crate) owners: Vec<ObjectRef>,
    /// The state of the workload before this request.
    pub(crate) prior: PriorState,
    pub(crate) marks: RequestMarks,
    /// The mark of `prior.object`. For a create over orphaned Pods, that object is rebuilt from their revision and is
    /// not in the request.
    pub(crate) prior_mark: Option<Arc<ParsedMark>>,
    /// The time of the request; `None` if the door passes none.
    pub(crate) now: Option<Timestamp>,
    /// For a mutation, the effect of the update on the owned values.
    pub(crate) update: Option<Update>,
    /// The changes to owned values that the user intends with an update.
    pub(crate) intent: Intent,
    /// For a create over existing data, the models of the deleted workloads that last ran on that data.
    pub(super) last_runs: Vec<LeftoverModel>,
    /// The look-ups that are needed to determine whether the received and prior objects run Redis.
    pub(super) undecided_lookups: Vec<Lookup>,
    /// The look-ups that are needed to count the Sentinels of other workloads.
    pub(super) sentinel_lookups: Vec<Lookup>,
    /// True for the dry run of an apply, which may change other objects too.
    pub(crate) is_dry_run: bool,
    pub(crate) client: Client,
    /// The rules that a validation runs. A simulation needs fewer rules than a real request.
    pub(crate) scope: Scope<'a>,
    /// True if the request is allowed unchanged, regardless of any look-up.
    pub(crate) is_allowed_unchanged: bool,
}

impl<'a> Review<'a> {
    /// Reads the request and the objects that it affects, as far as `surroundings` contains them.
    pub(crate) fn read(
        hook: Hook,
        request: &'a Request,
        surroundings: Surroundings<'a>,
        options: ReviewOptions<'a>,
        cached: CachedReads<'_>,
    ) -> Self {
        let (candidates, model) = (cached.candidates, cached.model.cloned());
        let mut review = Self::new_without_models(hook, request, surroundings, &options, cached);
        let is_new = matches!(options.prior, PriorSource::NewWorkload);
        if !review.is_allowed_unchanged {
            if review.operator.is_some() {
                review.read_operator_components(is_new);
            } else if let Some(model) = model {
                review.new = vec![ComponentModel::from_plain_workload(model)];
            } else if review.kind.is_workload() {
                review.read_plain_workload();
            } else if let Some(candidates) = candidates {
                (review.related, review.has_unread_related) =
                    related::read_related_workloads(review.kind, request, surroundings, candidates);
            }
            if review.kind == RequestKind::Workload && !is_new {
                review.prior.assume_data_if_volume_has_no_claim(&request.object, &review.new);
            }
            review.read_models_of_deleted_workloads();
        }
        match options.prior {
            PriorSource::Inventory | PriorSource::NewWorkload => {}
            PriorSource::InventoryWithLifecycle(lifecycle) => review.prior.lifecycle = lifecycle,
            PriorSource::Simulated(prior) => {
                let may_have_unknown_pods = has_orphaned_workload(&review.new, surroundings.inventory);
                review.prior = PriorState { may_have_unknown_pods, ..prior };
            }
        }
        review
    }

    /// Builds a review with the fields that don't depend on any model.
    fn new_without_models(
        hook: Hook,
        request: &'a Request,
        surroundings: Surroundings<'a>,
        options: &ReviewOptions<'a>,
        cached: CachedReads<'_>,
    ) -> Self {
        let kind = RequestKind::from_request(request);
        let operator = find_operator_of_resource(&request.target);
        let marks = cached.marks.unwrap_or_else(|| RequestMarks::read(request));
        let intent = cached.intent.unwrap_or_else(|| Intent::read(request, &marks, None, None));
        let prior = match operator {
            _ if matches!(options.prior, PriorSource::NewWorkload) => PriorState::for_new_workload(),
            Some(_) if request.operation == Operation::Create => PriorState::for_new_workload(), // Set with the components.
            _ => PriorState::read(request, surroundings.inventory, options.now),
        };
        let prior_mark = match (&prior.object, request.operation) {
            (None, _) => None,
            (Some(_), Operation::Update) => marks.stored.clone(),
            (Some(object), _) => Some(Arc::new(ParsedMark::read(object))),
        };
        let update = match (cached.update, prior.object.as_ref().zip(prior_mark.as_ref())) {
            (None, Some((old, mark)))
                if hook == Hook::Mutate && kind == RequestKind::Workload && operator.is_none() =>
            {
                Some(intent.classify_update(mark.with_object(old), marks.received(request)))
            }
            (known, _) => known,
        };
        // Most updates change neither the Pod template nor any owned value.
        let is_unchanged = matches!(&update, Some(Update::Unchanged(kept)) if json::equal(kept, &request.object));
        Self {
            hook,
            request,
            surroundings,
            kind,
            maker: if kind == RequestKind::Child {
                Maker::from_owner_and_user(&request.object, &request.user)
            } else {
                None
            },
            operator,
            new: Vec::new(),
            old: Vec::new(),
            related: Vec::new(),
            has_unread_related: kind.is_judged_by_effect_on_workloads(),
            owners: Vec::new(),
            prior,
            marks,
            prior_mark,
            now: options.now,
            update,
            intent,
            last_runs: Vec::new(),
            undecided_lookups: Vec::new(),
            sentinel_lookups: Vec::new(),
            is_dry_run: options.is_dry_run,
            client: options.client,
            scope: options.scope,
            is_allowed_unchanged: is_unchanged
                || is_part_of_deletion(request)
                || (operator.is_some() && is_subresource_or_finalizer_update(request)),
        }
    }

    /// Returns true for a simulation: no user reads its warnings or its denial, and its object is never stored.
    pub(crate) fn is_simulation(&self) -> bool {
        self.scope != Scope::All
    }

    /// Returns the workload's policy, or the namespace's if the object runs no Redis.
    pub(crate) fn policy_of_workload_or_namespace<'p>(&self, policies: &'p Policies) -> &'p Policy {
        self.policy(policies).unwrap_or_else(|| policies.of(&Target::namespace(&self.request.target.namespace)))
    }

    /// Returns true if the object gets no new fix. Terraform fails if it gets back other values than it sent, and then
    /// destroys a new object at its next apply.
    pub(crate) fn must_stay_as_sent(&self) -> bool {
        self.client == Client::Terraform
    }

    /// Returns true if more look-ups are needed to determine whether the objects run Redis.
    pub(crate) fn needs_lookups_to_detect_redis(&self) -> bool {
        !self.undecided_lookups.is_empty()
    }

    /// Returns the object under review with its mark.
    pub(crate) fn received(&self) -> MarkedObject<'_> {
        self.marks.received(self.request)
    }

    /// Returns the prior object with its mark: the stored object, or for a create the deleted workload whose Pods still
    /// run.
    pub(crate) fn stored(&self) -> Option<MarkedObject<'_>> {
        Some(self.prior_mark.as_ref()?.with_object(self.prior.object.as_ref()?))
    }

    /// Returns true if the prior workload has an unfinished rollout, or a Pod that is not ready.
    pub(crate) fn is_rollout_unfinished(&self) -> bool {
        self.prior.object.as_deref().is_some_and(|stored| is_rolling_out(stored, stored["spec"]["replicas"].as_u64()))
    }

    /// Finds the revision that the update of a plain workload rolls back to. Under `enforce`, the bound goes back with it
    /// only if the rollout is unfinished: the Pods that survived then stay, and one that is Pending is freed.
    pub(crate) fn find_rollback(&self, policies: &Policies) -> Option<EarlierRevision> {
        let stored = self.stored().filter(|_| self.operator.is_none())?;
        let mut revision = Record::find_rollback_target(stored, &self.request.object)?;
        let mode = policies.effective_mode_of_policy(self.policy_of_workload_or_namespace(policies));
        revision.keeps_bound = mode == Mode::Enforce && !self.is_rollout_unfinished();
        Some(revision)
    }

    /// Returns true if the stored object's mark lists any value. For a new custom resource, the received mark counts
    /// instead.
    pub(crate) fn has_owned_values(&self) -> bool {
        match self.operator {
            Some(_) => !FieldMark::from_marked_object(self.stored().unwrap_or(self.received())).owned.is_empty(),
            None => self.stored().is_some_and(|stored| !stored.all_mark_entries().entries.is_empty()),
        }
    }

    pub(crate) fn resource(&self) -> Resource<'_> {
        Resource { object: &self.request.object, components: &self.new }
    }

    /// Returns the policy of the first component; `None` if the object runs no Redis.
    pub(crate) fn policy<'p>(&self, policies: &'p Policies) -> Option<&'p Policy> {
        Some(self.new.first()?.policy(policies, &self.request.object))
    }

    /// Returns true if the policy stores this object's fixes in a plan. Bare Pods and custom resources never have a
    /// plan.
    pub(crate) fn should_write_plan(&self, policies: &Policies) -> bool {
        self.operator.is_none()
            && self.request.target.kind != "Pod"
            && self.policy(policies).is_some_and(|policy| policy.write_to == FixDestination::Pods)
    }

    /// Returns the prior object and its model; `None` unless it is a plain workload, because only a plain workload's
    /// mark records rollouts.
    pub(crate) fn prior_plain_workload(&self) -> Option<(MarkedObject<'_>, &Workload)> {
        let old = self.old.first().filter(|old| old.expanded.is_none())?;
        Some((self.stored()?, &old.model))
    }

    /// Reads `request` as the mutating webhook would, with the time and the look-ups of this review. Another `client` or
    /// `prior` shows what a sender that takes patches, or a new workload, would get.
    pub(crate) fn repeat_as_mutation<'r>(
        &'r self,
        request: &'r Request,
        client: Client,
        prior: PriorSource,
        cached: CachedReads<'_>,
    ) -> Review<'r> {
        let options = ReviewOptions { scope: Scope::All, now: self.now, is_dry_run: false, client, prior };
        Review::read(Hook::Mutate, request, self.surroundings, options, cached)
    }

    pub(crate) fn history(&self) -> History<'_> {
        History {
            lifecycle: self.prior.lifecycle,
            leftover: self.prior.leftover.as_deref(),
            has_only_volume: self.prior.has_only_volume,
            leftover_models: &self.last_runs,
            stored: self.stored(),
            old_components: &self.old,
            comparison_base: if self.request.old.is_some() { ComparisonBase::Stored } else { ComparisonBase::Nothing },
            rollback_revision: None,
            keeps_stored_memory_requests: self.kind == RequestKind::Workload,
            accepts_lowered_memory_request: self.lowers_request_for_pending_pod(),
        }
    }

    /// Returns the [`Assessor`] that evaluates the findings of the object under review.
    pub(crate) fn assessor<'p>(&self, policies: &'p Policies) -> Assessor<'p, '_> {
        Assessor {
            // The workload's current policy also applies to its prior states, even if their labels were different.
            policy: if self.operator.is_none() { self.policy(policies) } else { None },
            scope: self.scope,
            history: self.history(),
            owned: OwnedValueSource::ParsedEntries(self.received().all_mark_entries()),
            capacity_check: match self.request.old {
                _ if self.kind != RequestKind::Workload => CapacityCheck::Unchecked,
                Some(_) => CapacityCheck::ForRollout,
                None => CapacityCheck::ForNewPods,
            },
            ..Assessor::new(policies, self.surroundings)
        }
    }

    /// Returns true if the user lowers an owned memory request while a Pod may be waiting for a node.
    pub(crate) fn lowers_request_for_pending_pod(&self) -> bool {
        let is_pending = |request: &Request| may_have_unscheduled_pod(request, self.surroundings.inventory);
        self.intent.lowers_request
            && match self.operator {
                Some(_) => self.new.iter().any(|component| is_pending(&request_for_component(component, self.request))),
                None => is_pending(self.request),
            }
    }

    /// Returns true for a create over existing data when the deleted workload's object is unknown.
    pub(super) fn is_recreated_over_existing_data(&self) -> bool {
        let PriorState { object, lifecycle, .. } = &self.prior;
        self.request.operation == Operation::Create && object.is_none() && *lifecycle == Lifecycle::MayHoldData
    }

    fn read_models_of_deleted_workloads(&mut self) {
        if !self.is_recreated_over_existing_data() {
            return;
        }
        for component in &self.new {
            let (request, inventory) = (request_for_component(component, self.request), self.surroundings.inventory);
            for lookup in last_pod_or_revision_lookups(&request, inventory) {
                self.prior.has_only_volume &= !matches!(inventory.look(&lookup), Seen::Unknown(_));
            }
            let last_run = find_last_pod_or_revision(&request, inventory);
            let model = last_run.and_then(|last_run| self.surroundings.read_workload(&last_run));
            self.last_runs.extend(model.map(|model| LeftoverModel { component: component.name().to_owned(), model }));
        }
        if !self.last_runs.is_empty() {
            self.prior.recovery = Some("it ran before".to_owned());
            self.prior.has_only_volume = false;
        }
    }

    fn read_operator_components(&mut self, assume_new_workload: bool) {
        let Self { request, surroundings, .. } = *self;
        self.new = expand_components(&request.object, surroundings);
        self.is_allowed_unchanged = self.new.is_empty();
        if let Some(stored) = &request.old {
            self.old = expand_components(stored, surroundings);
        } else if !assume_new_workload {
            self.prior = PriorState::read_for_custom_resource(request, &self.new, surroundings.inventory, self.now);
        }
    }

    fn read_plain_workload(&mut self) {
        let request = self.request;
        self.new = Vec::from_iter(self.read_workload(&request.object).map(ComponentModel::from_plain_workload));
        if (self.hook == Hook::Validate || matches!(self.update, Some(Update::Rollout(_))))
            && let Some(old) = self.prior.object.clone()
        {
            self.old = Vec::from_iter(self.read_workload(&old).map(ComponentModel::from_plain_workload));
        }
        match self.kind {
            RequestKind::Workload | RequestKind::Scale if self.hook == Hook::Validate => {
                self.add_sentinels_from_rest_of_namespace();
            }
            RequestKind::Child | RequestKind::Resize => {
                self.owners = related::list_owner_chain(request, &self.surroundings);
            }
            _ => {}
        }
    }

    fn read_workload(&mut self, object: &Arc<Value>) -> Option<Arc<Workload>> {
        match self.surroundings.read(object) {
            Reading::Workload(workload) if self.maker == Some(Maker::Operator) => {
                Some(Arc::new(with_operator_settings_unknown(&workload, object).into_owned()))
            }
            Reading::Workload(workload) => Some(workload),
            Reading::NotRedis => None,
            Reading::Undecided(needed) => {
                self.undecided_lookups.extend(needed);
                None
            }
        }
    }

    /// Adds the Sentinels of the namespace's other workloads to the models, but only if this workload has too few of
    /// its own.
    fn add_sentinels_from_rest_of_namespace(&mut self) {
        let Some(new) = self.new.first().filter(|new| new.model.has_sentinels_but_too_few_to_survive_losing_one())
        else {
            return;
        };
        let others = OtherWorkloads::read(&new.model.object, self.surroundings);
        for component in self.new.iter_mut().chain(&mut self.old) {
            others.add_sentinels_to(&mut component.model);
        }
        self.sentinel_lookups = others.unseen;
    }
}

/// Returns true for a request on a subresource, and for the update by which an operator adds or removes its finalizer.
fn is_subresource_or_finalizer_update(request: &Request) -> bool {
    let Some(stored) = &request.old else { return request.subresource.is_some() };
    let is_same = |at| {
        let [old, new] = [stored, &request.object].map(|object| json::at(object, at).unwrap_or(&Value::Null));
        are_equal_ignoring_quantity_format_and_zero_values(old, new)
    };
    request.subresource.is_some()
        || (!is_same("/metadata/finalizers")
            && ["/spec", "/metadata/annotations", "/metadata/labels"].into_iter().all(is_same))
}

/// Returns true for an update of an object that is being deleted. Such an update is always allowed, because denying the
/// removal of a finalizer would block the deletion.
fn is_part_of_deletion(request: &Request) -> bool {
    request.operation == Operation::Update
        && request.old.iter().chain([&request.object]).any(|object| is_being_deleted(object))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::engine::testing::{request, review};
    use crate::kubernetes::Snapshot;
    use crate::rules;

    fn stateful_set() -> Value {
        json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a", "namespace": "shop"},
            "spec": {"replicas": 3, "serviceName": "other", "selector": {"matchLabels": {"app": "a"}}, "template": {"spec": {
                "containers": [{
                    "name": "redis", "image": "redis:7", "args": ["/conf/redis.conf"],
                    "volumeMounts": [{"name": "conf", "mountPath": "/conf"}, {"name": "data", "mountPath": "/data"}],
                    "resources": {"limits": {"memory": "1Gi"}},
                }],
                "volumes": [{"name": "conf", "configMap": {"name": "ours"}}],
            }}, "volumeClaimTemplates": [{"metadata": {"name": "data"}}]},
        })
    }

    #[test]
    fn model_of_stored_object_equals_a_fresh_read() {
        let new = stateful_set();
        let mut other = new.clone();
        other["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({"limits": {"memory": "2Gi"}});
        other["metadata"]["resourceVersion"] = json!("7");
        let mut more = other.clone();
        more["spec"]["replicas"] = json!(3);
        for old in [new.clone(), other, more] {
            let request = request(&new, Some(&old));
            let read = Workload::read(&old, &Snapshot::new()).unwrap().to_json();
            let snapshot = Snapshot::new();
            let model = review(Hook::Validate, &request, &snapshot).old;
            assert_eq!(model.first().map(|component| component.model.to_json()), Some(read));
            let is_rolled_out = new["spec"]["template"] != old["spec"]["template"];
            assert_eq!(review(Hook::Mutate, &request, &snapshot).old.len(), usize::from(is_rolled_out));
        }
    }

    /// Returns the sorted kinds that `hook` looks up in the first round for `object`.
    fn lookup_kinds(hook: Hook, policy: &str, object: &Value, old: Option<&Value>) -> Vec<String> {
        let spec =
            format!("apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {{name: mine}}\nspec: {policy}\n");
        let policies = Policies::parse(&[("mine.yaml".to_owned(), spec)]).unwrap();
        let request = request(object, old);
        let mut kinds: Vec<String> = review(hook, &request, &Snapshot::new())
            .list_missing_lookups(&policies)
            .iter()
            .map(|lookup| lookup.kind().unwrap().name.to_owned())
            .collect();
        kinds.sort_unstable();
        kinds.dedup();
        kinds
    }

    /// Returns the spec of a policy that enables only `rule`.
    fn policy_with_only_rule(rule: &str, action: &str, mode: &str) -> String {
        let others = rules::entries().map(|entry| entry.info.id).filter(|id| *id != rule);
        let off: String = others.map(|id| format!("{id}: off, ")).collect();
        format!("{{mode: {mode}, rules: {{{off}{rule}: {action}}}}}")
    }

    #[test]
    fn a_mutation_looks_up_what_its_fixes_depend_on() {
        let new = stateful_set();
        let mut changed = stateful_set();
        changed["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:8");
        let on_create = policy_with_only_rule("maxmemory-missing", "mutate", "enforce");
        assert_eq!(lookup_kinds(Hook::Mutate, &on_create, &new, None), ["ConfigMap", "PersistentVolumeClaim", "Pod"]);
        assert_eq!(lookup_kinds(Hook::Mutate, &on_create, &changed, Some(&new)), ["ConfigMap"]);
        assert_eq!(lookup_kinds(Hook::Mutate, &on_create, &new, Some(&new)), [""; 0], "nothing is put back");
        let always = policy_with_only_rule("probe-timeout-short", "mutate", "enforce");
        assert_eq!(lookup_kinds(Hook::Mutate, &always, &new, None), ["ConfigMap", "Pod"], "old data is no matter");
        assert_eq!(
            lookup_kinds(Hook::Mutate, "{mode: warn}", &new, None),
            ["Pod", "Service"],
            "it may run with owned values"
        );
    }

    #[test]
    fn a_validation_looks_up_what_its_findings_depend_on() {
        let lookup_kinds = |rule, action, mode| {
            lookup_kinds(Hook::Validate, &policy_with_only_rule(rule, action, mode), &stateful_set(), None)
        };
        assert_eq!(lookup_kinds("governing-service-missing", "deny", "enforce"), ["ConfigMap", "Pod", "Service"]);
        assert_eq!(
            lookup_kinds("governing-service-missing", "deny", "warn"),
            ["ConfigMap", "Service"],
            "nothing is denied"
        );
        assert_eq!(lookup_kinds("volume-too-small", "warn", "enforce"), ["ConfigMap", "PersistentVolumeClaim"]);
        assert_eq!(lookup_kinds("maxmemory-above-ratio", "warn", "enforce"), ["ConfigMap"]);
    }

    #[test]
    fn workloads_are_listed_only_if_a_config_map_or_claim_may_be_patched_or_judged() {
        let config_map =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": "shop"}});
        let workloads = ["CloneSet", "DaemonSet", "Deployment", "DeploymentConfig", "Rollout", "StatefulSet"];
        assert_eq!(lookup_kinds(Hook::Mutate, "{}", &config_map, None), [""; 0]);
        assert_eq!(lookup_kinds(Hook::Mutate, "{delivery: configmap}", &config_map, None), workloads);
        assert_eq!(lookup_kinds(Hook::Validate, "{}", &config_map, None), workloads);
        let mut claim = config_map.clone();
        claim["kind"] = json!("PersistentVolumeClaim");
        assert_eq!(lookup_kinds(Hook::Mutate, "{}", &claim, None), [""; 0]);
        assert_eq!(lookup_kinds(Hook::Validate, "{}", &claim, None), workloads);
    }
}
