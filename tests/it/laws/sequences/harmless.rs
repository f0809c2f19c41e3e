//! The part of the law that says that Plimsoll causes no outage: a manifest applied twice stores one object, nothing is
//! refused for Plimsoll's own patch or for its lack, and there is a way back.

use std::sync::Arc;

use jiff::Timestamp;
use plimsoll::engine::Hook;
use plimsoll::kubernetes::{Lookup, ObjectRef, Seen};
use plimsoll::patch::{MARK_ANNOTATION, Mark};
use plimsoll::policy::Mode;
use serde_json::{Value, json};

use super::subject::{CLAIM, Subject, read_maxmemory};
use super::{Revision, Walk};
use crate::support::namespace::Namespace;
use crate::support::plans::{as_run, bare_template, plan_of, with_plan_of};

const NOW: &str = "2026-01-01T12:00:00Z";

/// The remains of a workload that was deleted.
#[derive(Debug, Clone, Copy)]
pub(super) struct Remains {
    pub(super) has_old_claim: bool,
    pub(super) has_terminating_pod: bool,
}

impl Walk<'_> {
    /// Sends a manifest that was just stored a second time.
    pub(super) fn apply_again(&mut self, manifest: &Value, stored: &Arc<Value>) -> Result<(), String> {
        let (again, verdict) =
            self.namespace.apply(&with_plan_of(&with_mark_of(manifest, stored), stored), Some(stored));
        let changes = plimsoll::patch::diff(stored, &again);
        match verdict.denial {
            None if changes.is_empty() => Ok(()),
            denial => Err(format!("the same manifest again is {denial:?}, with {changes:?}")),
        }
    }

    /// Fails if a workload with a plan has another Pod template than its user wrote, or a rollout took the wrong way.
    pub(super) fn check_way(&self, sent: &Value, stored: &Value) -> Result<(), String> {
        let (before, has_plan) = (&self.running.stored, plan_of(stored).is_some());
        let is_rollout = stored["spec"]["template"] != before["spec"]["template"];
        let is_planned = if is_rollout { self.write_to == "pods" } else { plan_of(before).is_some() };
        if has_plan && !is_planned && plan_of(before).is_none() {
            return Err("it got a plan that no policy asks for".to_owned());
        }
        let drift = plimsoll::patch::diff(&bare_template(sent), &bare_template(stored));
        if is_planned && !drift.is_empty() {
            return Err(format!("the planned template drifts by {drift:?}"));
        }
        Ok(())
    }

    /// Fails if an update that was refused would pass as the user wrote it.
    pub(super) fn check_refusal(&mut self, object: &Value, denial: &str) -> Result<(), String> {
        let request = Namespace::request(&Arc::new(object.clone()), Some(&self.running.stored));
        match self.namespace.decide(Hook::Validate, &request).denial {
            Some(_) => Ok(()),
            None => Err(format!("it is refused only with the patch: {denial}")),
        }
    }

    /// Deletes the workload, and creates it from its manifest, as `kubectl replace --force` does.
    pub(super) fn create_again(&mut self, remains: Remains) -> Result<(), String> {
        let manifest = self.subject.render(self.running.template);
        let (as_new, first_verdict) = self.namespace.apply(&manifest, None);
        if self.mode != Mode::Enforce || first_verdict.denial.is_some() {
            return Ok(());
        }
        let ran_with = read_maxmemory(&self.namespace, &self.running.stored, &self.subject.server);
        let left = self.leave(remains);
        let (stored, verdict) = self.namespace.apply(&manifest, None);
        for lookup in left {
            self.namespace.snapshot.insert(lookup, Seen::Absent);
        }
        if let Some(denial) = verdict.denial {
            return Err(format!("a new workload is admitted, and this one is not: {denial}"));
        }
        let maxmemory = read_maxmemory(&self.namespace, &stored, &self.subject.server);
        let is_users = read_maxmemory(&self.namespace, &manifest, &self.subject.server).is_some();
        let is_right = match remains {
            Remains { has_old_claim: false, .. } => maxmemory.is_some(),
            _ if is_users => true,
            Remains { has_terminating_pod: true, .. } if ran_with.is_some() => maxmemory >= ran_with,
            Remains { has_terminating_pod: true, .. } => maxmemory.is_none(),
            _ if maxmemory.is_none() => {
                verdict.warnings.first().is_some_and(|first| first.contains("stays without a maxmemory"))
            }
            _ => maxmemory == read_maxmemory(&self.namespace, &as_new, &self.subject.server),
        };
        if !is_right {
            return Err(format!("it ran with {ran_with:?}, and is created with {maxmemory:?}"));
        }
        let (template, configured) = (self.running.template, self.configured);
        self.running = Revision { template, configured, stored, maxmemory, is_recorded: true, is_seen: true };
        (self.earlier, self.unbounded, self.ran_without_us, self.is_adopted) = (Vec::new(), Vec::new(), false, false);
        Ok(())
    }

    /// Stores the remains, and returns their look-ups.
    fn leave(&mut self, remains: Remains) -> Vec<Lookup> {
        let now: Timestamp = NOW.parse().unwrap();
        self.namespace.policies = self.namespace.policies.clone().at(now);
        let stored = &self.running.stored;
        let name = ObjectRef::of(stored);
        let made = if remains.has_old_claim { "2026-01-01T11:00:00Z" } else { NOW };
        let claim = json!({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim", "status": {"phase": "Bound"},
            "metadata": {"name": CLAIM, "namespace": name.namespace, "creationTimestamp": made,
                "annotations": {"volume.kubernetes.io/selected-node": "node"}},
        });
        let mut found = vec![(Lookup::Object(ObjectRef::of(&claim)), claim)];
        if remains.has_terminating_pod {
            let mut pod = pod_of(&as_run(&self.namespace, stored), &format!("{}-0", name.name));
            pod["metadata"]["deletionTimestamp"] = json!(NOW);
            let selected = stored["spec"]["selector"]["matchLabels"].as_object().into_iter().flatten();
            let mut labels: Vec<_> =
                selected.map(|(key, value)| (key.clone(), value.as_str().unwrap().to_owned())).collect();
            labels.sort();
            found.push((Lookup::Pods(name.namespace, labels), pod.clone()));
            found.push((Lookup::Object(ObjectRef::of(&pod)), pod));
        }
        let mut left = Vec::new();
        for (lookup, object) in found {
            self.namespace.snapshot.insert(lookup.clone(), Seen::Found(vec![Arc::new(object)]));
            left.push(lookup);
        }
        left
    }

    /// Opts out with one annotation. Only the values that the policy demands may stay.
    pub(super) fn check_way_back(&mut self, demands_values: bool) -> Result<(), String> {
        let stored = Arc::clone(&self.running.stored);
        let mut annotated = Value::clone(&stored);
        annotated["metadata"]["annotations"]["plimsoll.dev/opt-out"] = json!("true");
        let (after, verdict) = self.namespace.apply(&annotated, Some(&stored));
        if let Some(denial) = verdict.denial {
            // The opt-out restarts the Pods, which would load a ConfigMap whose own rollout was just refused.
            let loads_refused = self.configured != self.running.configured && denial.contains("is already stored");
            return if loads_refused { Ok(()) } else { Err(format!("the opt-out is refused: {denial}")) };
        }
        let owned = plimsoll::patch::ownership::still_owned(&as_run(&self.namespace, &after)).entries;
        if owned.is_empty() || (demands_values && self.mode == Mode::Enforce) {
            Ok(())
        } else {
            Err(format!("the opt-out leaves {owned:?}"))
        }
    }
}

/// Creates a bare Pod with the template of a subject, and applies it again. The API server refuses any other spec.
pub(super) fn apply_pod_twice(subject: &Subject, namespace: &mut Namespace) -> Result<(), String> {
    let manifest = pod_of(&subject.manifest, "bare");
    let (stored, _) = namespace.apply(&manifest, None);
    for again in [with_mark_of(&manifest, &stored), manifest] {
        let (after, _) = namespace.apply(&again, Some(&stored));
        if after["spec"] != stored["spec"] || Mark::of(&after) != Mark::of(&stored) {
            return Err(format!("a bare Pod changes by {:?}", plimsoll::patch::diff(&stored, &after)));
        }
    }
    Ok(())
}

fn pod_of(workload: &Value, name: &str) -> Value {
    let template = &workload["spec"]["template"];
    let mut pod =
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"], "spec": template["spec"]});
    pod["metadata"]["name"] = json!(name);
    pod["metadata"]["namespace"] = json!(ObjectRef::of(workload).namespace);
    pod
}

/// Returns the manifest as a merge leaves it: with the annotation that Plimsoll wrote.
pub(super) fn with_mark_of(manifest: &Value, stored: &Value) -> Value {
    let mut merged = manifest.clone();
    let mark = &stored["metadata"]["annotations"][MARK_ANNOTATION];
    if !mark.is_null() {
        merged["metadata"]["annotations"][MARK_ANNOTATION] = mark.clone();
    }
    merged
}
