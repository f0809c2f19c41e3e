//! One request with all that it touches, each read once: what has to be looked up, and the verdict.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::kind::RequestKind;
use super::maker::{Maker, as_its_maker_leaves_it};
use super::needs::{self, LookupNeeds};
use super::past::{Past, past_lookups};
use super::related::{self, RelatedWorkload};
use super::sentinels::OtherWorkloads;
use crate::engine::capacity::lookups::{capacity_lookups, shortage_lookup};
use crate::engine::verdict::{Hook, Operation, Request};
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Seen, is_being_deleted, json};
use crate::patch::Mark;
use crate::patch::ownership::{self, Update};
use crate::policy::{Mode, Policies, Policy, Target};
use crate::rules::{Existing, Lifecycle};
use crate::workload::{Reading, Surroundings, Workload};

/// One request with all that it touches, as far as an inventory holds it.
pub(crate) struct Review<'a> {
    pub(crate) hook: Hook,
    pub(crate) request: &'a Request,
    pub(crate) surroundings: Surroundings<'a>,
    pub(crate) kind: RequestKind,
    /// Who made the object under review from another one.
    pub(crate) maker: Option<Maker>,
    /// The model of the object under review; `None` if it is not a Redis workload.
    pub(crate) new: Option<Arc<Workload>>,
    /// The model of the object before. A patch depends on what it means only where the Pods are rolled out.
    pub(crate) old: Option<Arc<Workload>>,
    /// The workloads that a ConfigMap, Service or claim belongs to.
    pub(crate) related: Vec<RelatedWorkload>,
    /// Whether more may belong to it, which could not be listed or were too many.
    pub(crate) has_unread: bool,
    /// The controllers of a Pod, the nearest first.
    pub(crate) owners: Vec<ObjectRef>,
    /// What was there before.
    pub(crate) past: Past,
    /// Whether a data set may be running behind the object under review.
    pub(crate) lifecycle: Lifecycle,
    /// When it was asked. The core has no clock: nothing where nobody says it.
    pub(crate) now: Option<Timestamp>,
    /// For a mutation, what an update does to owned values.
    pub(crate) update: Option<Update>,
    /// What has to be seen to know whether the objects are Redis workloads.
    undecided: Vec<Lookup>,
    /// The look-ups that tell how many Sentinels other workloads add.
    sentinel_lookups: Vec<Lookup>,
    /// Whether it is a dry run of an apply, which may change other objects too.
    pub(crate) is_dry_run: bool,
    /// Whether nothing that could be seen changes the verdict: it passes.
    pub(crate) passes: bool,
}

/// Results of an earlier reading of this request that no look-up changes; empty by default.
#[derive(Default)]
pub(crate) struct Earlier<'a> {
    /// The workloads that say the name of a ConfigMap, Service or claim.
    pub(crate) candidates: Option<&'a [Arc<Value>]>,
    /// For a mutation, what an update does to owned values.
    pub(crate) update: Option<Update>,
    /// When it was asked.
    pub(crate) now: Option<Timestamp>,
}

impl<'a> Review<'a> {
    /// Reads all that the request touches, as far as the surroundings hold it.
    pub(crate) fn read(hook: Hook, request: &'a Request, surroundings: Surroundings<'a>, earlier: Earlier<'_>) -> Self {
        let candidates = earlier.candidates;
        let mut review = Self::begin(hook, request, surroundings, earlier);
        if review.passes {
            return review;
        }
        if review.kind.is_workload() {
            review.new = review.read_workload(&request.object);
            if hook == Hook::Validate || matches!(review.update, Some(Update::Rollout(_))) {
                review.old = review.read_old();
            }
            if hook == Hook::Validate && matches!(review.kind, RequestKind::Workload | RequestKind::Scale) {
                review.count_other_sentinels();
            }
        } else if let Some(candidates) = candidates {
            (review.related, review.has_unread) = related::related(review.kind, request, surroundings, candidates);
        }
        if review.kind == RequestKind::Child {
            review.owners = related::owners(request, &surroundings);
        }
        review
    }

    /// The same for a workload whose model was read before from these surroundings.
    pub(crate) fn with_model(
        hook: Hook,
        request: &'a Request,
        surroundings: Surroundings<'a>,
        model: Arc<Workload>,
    ) -> Self {
        Self { new: Some(model), ..Self::begin(hook, request, surroundings, Earlier::default()) }
    }

    /// What can be decided before any model is read.
    fn begin(hook: Hook, request: &'a Request, surroundings: Surroundings<'a>, earlier: Earlier<'_>) -> Self {
        let kind = RequestKind::of(request);
        let past = Past::read(request, surroundings.inventory, earlier.now);
        let update = match (earlier.update, &past.object) {
            (None, Some(old)) if hook == Hook::Mutate && kind == RequestKind::Workload => {
                Some(ownership::update(old, &request.object))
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
            new: None,
            old: None,
            related: Vec::new(),
            has_unread: kind.is_judged_by_workloads(),
            owners: Vec::new(),
            lifecycle: past.lifecycle,
            past,
            now: earlier.now,
            update,
            undecided: Vec::new(),
            sentinel_lookups: Vec::new(),
            is_dry_run: false,
            passes: is_kept || is_part_of_deletion(request),
        }
    }

    /// Whether something has to be seen before it is known what the objects run.
    pub(crate) fn is_undecided(&self) -> bool {
        !self.undecided.is_empty()
    }

    /// Whether the mark of the stored workload names any value.
    pub(crate) fn has_owned_values(&self) -> bool {
        self.past.object.as_deref().is_some_and(|stored| !Mark::of(stored).entries.is_empty())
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
        let Some(new) = self.new.as_ref().filter(|new| new.needs_more_sentinels()) else { return };
        let others = OtherWorkloads::read(&new.object, self.surroundings);
        for workload in self.new.iter_mut().chain(&mut self.old) {
            others.add_sentinels_to(workload);
        }
        self.sentinel_lookups = others.unseen;
    }

    /// The model of the object before.
    fn read_old(&mut self) -> Option<Arc<Workload>> {
        let old = self.past.object.clone()?;
        self.read_workload(&old)
    }

    /// What has to be looked up before this can be decided, all at once: nothing on which the verdict of this hook under
    /// these policies does not depend. What that tells may ask for more.
    pub(crate) fn missing(&self, policies: &Policies) -> Vec<Lookup> {
        let is_idle = self.hook == Hook::Mutate && !needs::may_be_patched(self.kind, self.request, policies);
        if self.passes || is_idle {
            return Vec::new();
        }
        let mut wanted: BTreeSet<Lookup> = self.undecided.iter().chain(&self.sentinel_lookups).cloned().collect();
        if self.kind.is_workload() {
            self.workload_lookups(policies, &mut wanted);
        } else if self.kind.is_judged_by_workloads() {
            self.neighbour_lookups(policies, &mut wanted);
        }
        wanted.remove(&Lookup::Object(ObjectRef::of(&self.request.object)));
        wanted.retain(|lookup| matches!(self.surroundings.look(lookup), Seen::Unknown(_)));
        wanted.into_iter().collect()
    }

    fn workload_lookups(&self, policies: &Policies, wanted: &mut BTreeSet<Lookup>) {
        let Some(new) = &self.new else { return };
        let policy = policies.of(&Target::workload(new, &self.request.object));
        let mut needs = LookupNeeds::of_hook(self.hook, policies, policy, self.request);
        if self.hook == Hook::Mutate && policies.mode(policy) != Mode::Enforce && !self.has_owned_values() {
            // Only owned values are written. An owner may have some, or the revision of Pods that still run.
            wanted.extend(self.owners.iter().cloned().map(Lookup::Object));
            if self.kind == RequestKind::Workload {
                needs.claims = false;
                wanted.extend(past_lookups(self.request, self.surroundings.inventory, &needs));
            }
            return;
        }
        let old = self.old.as_ref().filter(|_| self.hook == Hook::Validate || self.depends_on_old(policy, &needs));
        for model in [Some(new), old].into_iter().flatten() {
            wanted.extend(model.references.iter().filter(|lookup| needs.include(lookup)).cloned());
        }
        wanted.extend(needs.lists(&self.request.target.namespace));
        if self.kind == RequestKind::Workload {
            wanted.extend(past_lookups(self.request, self.surroundings.inventory, &needs));
        }
        let rolls_out = self.kind == RequestKind::Workload && !matches!(self.update, Some(Update::Unchanged(_)));
        if rolls_out && needs::fixes_amounts(policy) {
            wanted.extend(capacity_lookups(self.hook, self.request, new, self.surroundings.inventory));
        }
        if self.hook == Hook::Validate {
            wanted.extend(shortage_lookup(self.kind, self.request));
        }
        if self.hook == Hook::Mutate {
            wanted.extend(self.owners.iter().cloned().map(Lookup::Object));
        }
    }

    /// Whether a patch depends on what the workload had before: an owned directive waits until that is gone, or a new
    /// one may not be lower.
    fn depends_on_old(&self, policy: &Policy, needs: &LookupNeeds) -> bool {
        let waits = matches!(&self.update, Some(Update::Rollout(rollout)) if !rollout.waiting.entries.is_empty());
        waits || (needs.claims && policy.derivation.existing != Existing::Keep)
    }

    fn neighbour_lookups(&self, policies: &Policies, wanted: &mut BTreeSet<Lookup>) {
        wanted.extend(related::workload_lookups(&self.request.target.namespace));
        for RelatedWorkload { workload, object } in &self.related {
            let policy = policies.of(&Target::workload(workload, object));
            let needs = LookupNeeds::of_hook(self.hook, policies, policy, self.request);
            wanted.extend(workload.references.iter().filter(|lookup| needs.include(lookup)).cloned());
        }
    }
}

/// Whether an UPDATE has to pass whatever it holds: denying the removal of a finalizer would hang the deletion.
pub(crate) fn is_part_of_deletion(request: &Request) -> bool {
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
            assert_eq!(model.map(|model| model.to_json()), Some(read));
            let is_rolled_out = new["spec"]["template"] != old["spec"]["template"];
            assert_eq!(review(Hook::Mutate, &request, &snapshot).old.is_some(), is_rolled_out);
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
        assert_eq!(asked(Hook::Mutate, "{mode: warn}", &new, None), ["Pod"], "it may run with owned values");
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
