//! One request with all that it touches, each read once: what has to be looked up, and the verdict.

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::intent::Intent;
use super::kind::RequestKind;
use super::maker::{Maker, as_its_maker_leaves_it};
use super::marks::RequestMarks;
use super::options::{CachedReads, PriorSource, ReviewOptions};
use super::past::{Past, find_last_run, has_orphan, has_pending_pod, request_for};
use super::related::{self, RelatedWorkload};
use super::sentinels::OtherWorkloads;
use crate::engine::assess::assessor::{Assessor, Compared, LastRun, Owned, Room};
use crate::engine::findings::evaluate::Scope;
use crate::engine::resource::{Part, Resource, expand_parts};
use crate::engine::verdict::{Hook, Operation, Request};
use crate::kubernetes::{Lookup, ObjectRef, is_being_deleted, json};
use crate::operators::{Operator, operator_of, same_meaning};
use crate::patch::ownership::{MarkedObject, ParsedMark, Update};
use crate::patch::resource::Marked;
use crate::policy::{Policies, Policy, Target, WriteTo};
use crate::rules::{Lifecycle, ruleset};
use crate::workload::{Reading, Surroundings, Workload};

/// One request with all that it touches, as far as an inventory holds it.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Review<'a> {
    pub(crate) hook: Hook,
    pub(crate) request: &'a Request,
    pub(crate) surroundings: Surroundings<'a>,
    pub(crate) kind: RequestKind,
    /// Who made the object under review from another one.
    pub(crate) maker: Option<Maker>,
    /// The operator whose resource is under review.
    pub(crate) operator: Option<&'static dyn Operator>,
    /// The components of the object under review; none if it runs no Redis.
    pub(crate) new: Vec<Part>,
    /// Those of the object before. A patch of a Pod template depends on them only at a rollout.
    pub(crate) old: Vec<Part>,
    /// The workloads that a ConfigMap, Service or claim belongs to.
    pub(crate) related: Vec<RelatedWorkload>,
    /// Whether more may belong to it, which could not be listed or were too many.
    pub(crate) has_unread: bool,
    /// The controllers of a Pod, the nearest first.
    pub(crate) owners: Vec<ObjectRef>,
    /// What was there before.
    pub(crate) past: Past,
    pub(crate) marks: RequestMarks,
    /// The mark of the object in `past`. After a create over running Pods, that object is not one of the request's.
    pub(crate) prior_mark: Option<Arc<ParsedMark>>,
    /// The time of the request; `None` if the door passes none.
    pub(crate) now: Option<Timestamp>,
    /// For a mutation, what an update does to owned values.
    pub(crate) update: Option<Update>,
    /// The wishes of an update about the owned values.
    pub(crate) intent: Intent,
    /// For a create over old data, what ran on it.
    pub(super) last_runs: Vec<LastRun>,
    /// What has to be seen to know whether the objects are Redis workloads.
    pub(super) undecided: Vec<Lookup>,
    /// The look-ups that tell how many Sentinels other workloads add.
    pub(super) sentinel_lookups: Vec<Lookup>,
    /// Whether it is a dry run of an apply, which may change other objects too.
    pub(crate) is_dry_run: bool,
    /// True if a person edits this one object, so that no other object of a release follows it.
    pub(crate) is_lone_edit: bool,
    /// The rules that a validation runs. A simulation needs fewer than a user does.
    pub(crate) scope: Scope<'a>,
    /// Whether nothing that could be seen changes the verdict: it passes.
    pub(crate) passes: bool,
}

impl<'a> Review<'a> {
    /// Reads all that the request touches, as far as the surroundings hold it.
    pub(crate) fn read(
        hook: Hook,
        request: &'a Request,
        surroundings: Surroundings<'a>,
        options: ReviewOptions<'a>,
        cached: CachedReads<'_>,
    ) -> Self {
        let (candidates, model) = (cached.candidates, cached.model.cloned());
        let mut review = Self::begin(hook, request, surroundings, &options, cached);
        if !review.passes {
            review.read_models(model, candidates, matches!(options.prior, PriorSource::NewWorkload));
        }
        match options.prior {
            PriorSource::Inventory | PriorSource::NewWorkload => review,
            PriorSource::InventoryWithLifecycle(lifecycle) => {
                Self { past: Past { lifecycle, ..review.past }, ..review }
            }
            PriorSource::Simulated(past) => {
                let is_unseen = has_orphan(&review.new, surroundings.inventory);
                Self { past: Past { is_unseen, ..past }, ..review }
            }
        }
    }

    /// Reads the models of the object under review, or of the workloads that it belongs to.
    fn read_models(&mut self, model: Option<Arc<Workload>>, candidates: Option<&[Arc<Value>]>, is_new: bool) {
        let Self { request, surroundings, .. } = *self;
        if self.operator.is_some() {
            self.read_components(is_new);
        } else if let Some(model) = model {
            self.new = vec![Part::plain(model)];
        } else if self.kind.is_workload() {
            self.read_template();
        } else if let Some(candidates) = candidates {
            (self.related, self.has_unread) = related::related(self.kind, request, surroundings, candidates);
        }
        if self.kind == RequestKind::Workload && !is_new {
            self.past.assume_data_on_volumes(&request.object, &self.new);
        }
        self.read_last_runs();
    }

    /// What can be decided before any model is read.
    fn begin(
        hook: Hook,
        request: &'a Request,
        surroundings: Surroundings<'a>,
        options: &ReviewOptions<'a>,
        cached: CachedReads<'_>,
    ) -> Self {
        let kind = RequestKind::of(request);
        let operator = operator_of(&request.target);
        let marks = cached.marks.unwrap_or_else(|| RequestMarks::read(request));
        let intent = cached.intent.unwrap_or_else(|| Intent::read(request, &marks, None));
        let past = match operator {
            _ if matches!(options.prior, PriorSource::NewWorkload) => Past::nothing(),
            Some(_) if request.operation == Operation::Create => Past::nothing(), // Its components tell.
            _ => Past::read(request, surroundings.inventory, options.now),
        };
        let prior_mark = match (&past.object, request.operation) {
            (None, _) => None,
            (Some(_), Operation::Update) => marks.stored.clone(),
            (Some(object), _) => Some(Arc::new(ParsedMark::read(object))),
        };
        let update = match (cached.update, past.object.as_ref().zip(prior_mark.as_ref())) {
            (None, Some((old, mark)))
                if hook == Hook::Mutate && kind == RequestKind::Workload && operator.is_none() =>
            {
                Some(intent.update(mark.on(old), marks.received(request)))
            }
            (known, _) => known,
        };
        // Most updates change neither the Pod template nor any owned value.
        let is_kept = matches!(&update, Some(Update::Unchanged(kept)) if json::equal(kept, &request.object));
        Self {
            hook,
            request,
            surroundings,
            kind,
            maker: if kind == RequestKind::Child { Maker::of(&request.object, &request.user) } else { None },
            operator,
            new: Vec::new(),
            old: Vec::new(),
            related: Vec::new(),
            has_unread: kind.is_judged_by_workloads(),
            owners: Vec::new(),
            past,
            marks,
            prior_mark,
            now: options.now,
            update,
            intent,
            last_runs: Vec::new(),
            undecided: Vec::new(),
            sentinel_lookups: Vec::new(),
            is_dry_run: options.is_dry_run,
            is_lone_edit: options.is_lone_edit,
            scope: options.scope,
            passes: is_kept || is_part_of_deletion(request) || (operator.is_some() && is_bookkeeping(request)),
        }
    }

    /// Returns true for a simulation: no user reads its warnings or its denial, and its object is never stored.
    pub(crate) fn is_simulation(&self) -> bool {
        self.scope != Scope::All
    }

    /// Returns true if the answer is the short one.
    pub(crate) fn answers_briefly(&self, policies: &Policies) -> bool {
        ruleset::answers_briefly(self.answering_policy(policies).ruleset)
    }

    /// Returns the policy whose ruleset decides the form of the answer.
    pub(crate) fn answering_policy<'p>(&self, policies: &'p Policies) -> &'p Policy {
        self.policy(policies).unwrap_or_else(|| policies.of(&Target::namespace(&self.request.target.namespace)))
    }

    /// Whether something has to be seen before it is known what the objects run.
    pub(crate) fn is_undecided(&self) -> bool {
        !self.undecided.is_empty()
    }

    /// Returns the object under review with its mark.
    pub(crate) fn received(&self) -> MarkedObject<'_> {
        self.marks.received(self.request)
    }

    /// Returns the prior object with its mark: the stored one, or for a create the one whose Pods still run.
    pub(crate) fn stored(&self) -> Option<MarkedObject<'_>> {
        Some(self.prior_mark.as_ref()?.on(self.past.object.as_ref()?))
    }

    /// Whether the mark of the stored object names any value. A new resource of an operator may bring its own.
    pub(crate) fn has_owned_values(&self) -> bool {
        match self.operator {
            Some(_) => !Marked::from_parsed(self.stored().unwrap_or(self.received())).owned.is_empty(),
            None => self.stored().is_some_and(|stored| !stored.listed().entries.is_empty()),
        }
    }

    pub(crate) fn resource(&self) -> Resource<'_> {
        Resource { object: &self.request.object, parts: &self.new }
    }

    /// Returns the policy of the first component; `None` if the object runs no Redis.
    pub(crate) fn policy<'p>(&self, policies: &'p Policies) -> Option<&'p Policy> {
        Some(self.new.first()?.policy(policies, &self.request.object))
    }

    /// Returns true if the policy wants the fixes of the object in a plan. Bare Pods and operators' resources have none.
    pub(crate) fn writes_to_pods(&self, policies: &Policies) -> bool {
        self.operator.is_none()
            && self.request.target.kind != "Pod"
            && self.policy(policies).is_some_and(|policy| policy.write_to == WriteTo::Pods)
    }

    /// Returns the object before and its model, if it has a Pod template: only there a mark records rollouts.
    pub(crate) fn old_template(&self) -> Option<(MarkedObject<'_>, &Workload)> {
        let old = self.old.first().filter(|old| old.expanded.is_none())?;
        Some((self.stored()?, &old.model))
    }

    /// Returns the assessor of the object under review.
    pub(crate) fn assessor<'p>(&self, policies: &'p Policies) -> Assessor<'p, '_> {
        let is_applied = self.kind == RequestKind::Workload;
        Assessor {
            // The policy of a workload also judges its earlier states, whatever their labels were.
            policy: if self.operator.is_none() { self.policy(policies) } else { None },
            scope: self.scope,
            lifecycle: self.past.lifecycle,
            leftover: self.past.leftover.as_deref(),
            stored: self.stored(),
            owned: Owned::Listed(self.received().listed()),
            old: &self.old,
            compared: if self.request.old.is_some() { Compared::Stored } else { Compared::Nothing },
            keeps_requests: is_applied,
            obeys_request: self.obeys_request(),
            last_runs: &self.last_runs,
            room: match self.request.old {
                _ if !is_applied => Room::Unchecked,
                Some(_) => Room::ForRollout,
                None => Room::ForNewPods,
            },
            ..Assessor::new(policies, self.surroundings)
        }
    }

    /// Returns true if the user lowers an owned request to get a Pod onto a node.
    pub(crate) fn obeys_request(&self) -> bool {
        let inventory = self.surroundings.inventory;
        self.intent.lowers_request
            && match self.operator {
                Some(_) => self.new.iter().any(|part| has_pending_pod(&request_for(part, self.request), inventory)),
                None => has_pending_pod(self.request, inventory),
            }
    }

    /// Returns true for a create over old data, of which no earlier object is known.
    pub(super) fn is_created_again(&self) -> bool {
        let Past { object, lifecycle, .. } = &self.past;
        self.request.operation == Operation::Create && object.is_none() && *lifecycle == Lifecycle::MayHoldData
    }

    fn read_last_runs(&mut self) {
        if !self.is_created_again() {
            return;
        }
        for part in &self.new {
            let ran = find_last_run(&request_for(part, self.request), self.surroundings.inventory);
            let model = ran.and_then(|ran| self.surroundings.read_workload(&ran));
            self.last_runs.extend(model.map(|model| LastRun { part: part.name().to_owned(), model }));
        }
        if !self.last_runs.is_empty() {
            self.past.recovery.get_or_insert_with(|| "it ran before".to_owned());
        }
    }

    fn read_components(&mut self, is_new: bool) {
        let Self { request, surroundings, .. } = *self;
        self.new = expand_parts(&request.object, surroundings);
        self.passes = self.new.is_empty();
        if let Some(stored) = &request.old {
            self.old = expand_parts(stored, surroundings);
        } else if !is_new {
            self.past = Past::of_components(request, &self.new, surroundings.inventory, self.now);
        }
    }

    fn read_template(&mut self) {
        let request = self.request;
        self.new = Vec::from_iter(self.read_workload(&request.object).map(Part::plain));
        if (self.hook == Hook::Validate || matches!(self.update, Some(Update::Rollout(_))))
            && let Some(old) = self.past.object.clone()
        {
            self.old = Vec::from_iter(self.read_workload(&old).map(Part::plain));
        }
        match self.kind {
            RequestKind::Workload | RequestKind::Scale if self.hook == Hook::Validate => self.count_other_sentinels(),
            RequestKind::Child => self.owners = related::owners(request, &self.surroundings),
            _ => {}
        }
    }

    fn read_workload(&mut self, object: &Arc<Value>) -> Option<Arc<Workload>> {
        match self.surroundings.read(object) {
            Reading::Workload(workload) if self.maker == Some(Maker::Operator) => {
                Some(Arc::new(as_its_maker_leaves_it(&workload, object).into_owned()))
            }
            Reading::Workload(workload) => Some(workload),
            Reading::NotRedis => None,
            Reading::Undecided(needed) => {
                self.undecided.extend(needed);
                None
            }
        }
    }

    /// Reads the other workloads of the namespace, but only for Sentinels that are too few by themselves.
    fn count_other_sentinels(&mut self) {
        let Some(new) = self.new.first().filter(|new| new.model.needs_more_sentinels()) else { return };
        let others = OtherWorkloads::read(&new.model.object, self.surroundings);
        for part in self.new.iter_mut().chain(&mut self.old) {
            others.add_sentinels_to(&mut part.model);
        }
        self.sentinel_lookups = others.unseen;
    }
}

/// Returns true for a request on a subresource, and for the update by which an operator adds or removes its finalizer.
fn is_bookkeeping(request: &Request) -> bool {
    let Some(stored) = &request.old else { return request.subresource.is_some() };
    let is_same = |at| {
        let [old, new] = [stored, &request.object].map(|object| json::at(object, at).unwrap_or(&Value::Null));
        same_meaning(old, new)
    };
    request.subresource.is_some()
        || (!is_same("/metadata/finalizers")
            && ["/spec", "/metadata/annotations", "/metadata/labels"].into_iter().all(is_same))
}

/// Whether an UPDATE has to pass whatever it holds: denying the removal of a finalizer would hang the deletion.
fn is_part_of_deletion(request: &Request) -> bool {
    request.operation == Operation::Update
        && request.old.iter().chain([&request.object]).any(|one| is_being_deleted(one))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::engine::testing::{request, review};
    use crate::kubernetes::Snapshot;
    use crate::rules;

    fn set() -> Value {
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
    fn the_stored_object_is_understood_as_if_it_were_read() {
        let new = set();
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
            assert_eq!(model.first().map(|part| part.model.to_json()), Some(read));
            let is_rolled_out = new["spec"]["template"] != old["spec"]["template"];
            assert_eq!(review(Hook::Mutate, &request, &snapshot).old.len(), usize::from(is_rolled_out));
        }
    }

    /// The kinds of what is looked up for a new set, sorted.
    fn asked(hook: Hook, policy: &str, object: &Value, old: Option<&Value>) -> Vec<String> {
        let spec =
            format!("apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {{name: mine}}\nspec: {policy}\n");
        let policies = Policies::parse(&[("mine.yaml".to_owned(), spec)]).unwrap();
        let request = request(object, old);
        let mut asked: Vec<String> = review(hook, &request, &Snapshot::new())
            .missing(&policies)
            .iter()
            .map(|lookup| lookup.kind().unwrap().name.to_owned())
            .collect();
        asked.sort_unstable();
        asked.dedup();
        asked
    }

    /// The spec of a policy in which this rule alone is on.
    fn only(rule: &str, action: &str, mode: &str) -> String {
        let others = rules::entries().map(|entry| entry.info.id).filter(|id| *id != rule);
        let off: String = others.map(|id| format!("{id}: off, ")).collect();
        format!("{{mode: {mode}, rules: {{{off}{rule}: {action}}}}}")
    }

    #[test]
    fn a_mutation_looks_up_what_its_fixes_depend_on() {
        let new = set();
        let mut changed = set();
        changed["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:8");
        let on_create = only("maxmemory-missing", "mutate", "enforce");
        assert_eq!(asked(Hook::Mutate, &on_create, &new, None), ["ConfigMap", "PersistentVolumeClaim", "Pod"]);
        assert_eq!(asked(Hook::Mutate, &on_create, &changed, Some(&new)), ["ConfigMap"]);
        assert_eq!(asked(Hook::Mutate, &on_create, &new, Some(&new)), [""; 0], "nothing is put back");
        let always = only("probe-timeout-short", "mutate", "enforce");
        assert_eq!(asked(Hook::Mutate, &always, &new, None), ["ConfigMap", "Pod"], "old data is no matter");
        assert_eq!(asked(Hook::Mutate, "{mode: warn}", &new, None), ["Pod", "Service"], "it may run with owned values");
    }

    #[test]
    fn a_validation_looks_up_what_its_findings_depend_on() {
        let asked = |rule, action, mode| asked(Hook::Validate, &only(rule, action, mode), &set(), None);
        assert_eq!(asked("governing-service-missing", "deny", "enforce"), ["ConfigMap", "Pod", "Service"]);
        assert_eq!(asked("governing-service-missing", "deny", "warn"), ["ConfigMap", "Service"], "nothing is denied");
        assert_eq!(asked("volume-too-small", "warn", "enforce"), ["ConfigMap", "PersistentVolumeClaim"]);
        assert_eq!(asked("maxmemory-above-ratio", "warn", "enforce"), ["ConfigMap"]);
    }

    #[test]
    fn a_neighbour_is_looked_around_only_where_it_may_be_patched_or_judged() {
        let config_map =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": "shop"}});
        let workloads = ["CloneSet", "DaemonSet", "Deployment", "DeploymentConfig", "Rollout", "StatefulSet"];
        assert_eq!(asked(Hook::Mutate, "{}", &config_map, None), [""; 0]);
        assert_eq!(asked(Hook::Mutate, "{delivery: configmap}", &config_map, None), workloads);
        assert_eq!(asked(Hook::Validate, "{}", &config_map, None), workloads);
        let mut claim = config_map.clone();
        claim["kind"] = json!("PersistentVolumeClaim");
        assert_eq!(asked(Hook::Mutate, "{}", &claim, None), [""; 0]);
        assert_eq!(asked(Hook::Validate, "{}", &claim, None), workloads);
    }
}
