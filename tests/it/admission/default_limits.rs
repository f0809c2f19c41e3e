//! A request that is written from a LimitRange's default comes with that limit, and both outlive the default.

use std::sync::Arc;

use plimsoll::engine::Verdict;
use plimsoll::patch::Mark;
use serde_json::{Value, json};

use crate::support::namespace::{Namespace, without_record};
use crate::support::operators::{edited, resource};
use crate::support::plans::as_run;
use crate::support::policy::policies_with_only;
use crate::support::statefulset::statefulset;

const RULES: [&str; 4] =
    ["memory-limit-missing", "memory-request-below-limit", "maxmemory-missing", "memory-limit-below-data"];

/// A workload or a resource without a limit, with the places of its resources and its image.
struct Subject {
    manifest: Value,
    resources: &'static str,
    image: &'static str,
    spec: &'static str,
}

fn subjects() -> Vec<Subject> {
    let mut subjects = Vec::new();
    for resources in [json!({}), json!({"requests": {"memory": "128Mi"}})] {
        for spec in ["", "writeTo: pods"] {
            let set = statefulset("cart").namespace("shop").claim("data", "/data", "8Gi");
            subjects.push(Subject {
                manifest: set.container("resources", resources.clone()).build(),
                resources: "/spec/template/spec/containers/0/resources",
                image: "/spec/template/spec/containers/0/image",
                spec,
            });
        }
        let mut manifest = resource("single");
        manifest["spec"]["kubernetesConfig"]["resources"] = resources;
        let (resources, image) = ("/spec/kubernetesConfig/resources", "/spec/kubernetesConfig/image");
        subjects.push(Subject { manifest, resources, image, spec: "" });
    }
    subjects
}

/// A subject that was created under a default of 1Gi.
struct Life {
    subject: Subject,
    namespace: Namespace,
    stored: Arc<Value>,
}

fn lives(profile: &str) -> impl Iterator<Item = Life> {
    subjects().into_iter().map(move |subject| {
        let mut namespace = Namespace::with_only(profile, &RULES);
        namespace.policies = policies_with_only(profile, &RULES, subject.spec);
        set_range(&mut namespace, &default_of("1Gi"));
        let (stored, _) = namespace.apply(&subject.manifest, None);
        let life = Life { subject, namespace, stored };
        life.assert_memory("1Gi", "1Gi");
        life
    })
}

fn default_of(memory: &str) -> Value {
    json!({"type": "Container", "default": {"memory": memory}, "defaultRequest": {"memory": "64Mi"}})
}

fn set_range(namespace: &mut Namespace, entry: &Value) {
    let metadata = json!({"name": "sizes", "namespace": "shop"});
    let range = json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": metadata, "spec": {"limits": [entry]}});
    namespace.snapshot = plimsoll::kubernetes::Snapshot::complete([&Arc::new(range)]);
}

impl Life {
    fn send(&mut self, object: &Value) -> Verdict {
        let (stored, verdict) = self.namespace.apply(object, Some(&self.stored));
        if verdict.denial.is_none() {
            self.stored = stored;
        }
        verdict
    }

    /// Rolls out another image, by the manifest or by an edit of the stored object.
    fn roll_out(&mut self, by_edit: bool, image: &str) -> Verdict {
        *self.subject.manifest.pointer_mut(self.subject.image).unwrap() = json!(image);
        let mut object = if by_edit { Value::clone(&self.stored) } else { self.subject.manifest.clone() };
        *object.pointer_mut(self.subject.image).unwrap() = json!(image);
        self.send(&object)
    }

    fn resources(&self) -> Value {
        as_run(&self.namespace, &self.stored).pointer(self.subject.resources).cloned().unwrap_or_default()
    }

    #[track_caller]
    fn assert_memory(&self, request: &str, limit: &str) {
        let expected = json!({"requests": {"memory": request}, "limits": {"memory": limit}});
        assert_eq!(self.resources(), expected, "{}", self.stored);
    }

    #[track_caller]
    fn assert_apply_changes_nothing(&mut self) {
        let before = Arc::clone(&self.stored);
        assert_eq!(self.send(&self.subject.manifest.clone()).denial, None);
        assert_eq!(self.stored["spec"], before["spec"]);
    }

    /// Makes the stored object one of 0.6.0, which wrote no limit.
    fn forget_limit(&mut self) {
        let mut stored = without_record(&self.stored);
        stored.pointer_mut(self.subject.resources).unwrap().as_object_mut().unwrap().remove("limits");
        let mut mark = Mark::of(&stored);
        mark.entries.retain(|key, _| key.path != "resources.limits.memory");
        mark.write(&mut stored);
        self.stored = Arc::new(stored);
    }
}

#[test]
fn owned_limit_is_kept_when_the_limit_range_default_falls_or_is_removed() {
    for entry in [default_of("1Gi"), default_of("256Mi"), json!({"type": "Container"})] {
        for mut life in lives("baseline").chain(lives("resilient")) {
            set_range(&mut life.namespace, &entry);
            life.assert_apply_changes_nothing();
            for (by_edit, image) in [(true, "redis:7.2"), (false, "redis:8.0"), (true, "redis:8.2")] {
                assert_eq!(life.roll_out(by_edit, image).denial, None);
                life.assert_memory("1Gi", "1Gi");
                life.assert_apply_changes_nothing();
            }
        }
    }
}

#[test]
fn owned_limit_follows_a_raised_limit_range_default_at_the_next_rollout() {
    for by_edit in [true, false] {
        for mut life in lives("baseline") {
            set_range(&mut life.namespace, &default_of("2Gi"));
            life.assert_apply_changes_nothing();
            life.roll_out(by_edit, "redis:8.0");
            life.assert_memory("2Gi", "2Gi");
        }
    }
}

#[test]
fn request_owned_by_an_older_release_gets_a_limit_at_the_next_rollout() {
    for (default, mode, by_edit) in [
        ("1Gi", "enforce", true),
        ("1Gi", "enforce", false),
        ("256Mi", "enforce", true),
        ("256Mi", "enforce", false),
        ("256Mi", "warn", true),
        ("1Gi", "warn", false),
    ] {
        for mut life in lives("resilient").filter(|life| life.subject.spec.is_empty()) {
            life.forget_limit();
            life.namespace.policies = policies_with_only("resilient", &RULES, &format!("mode: {mode}"));
            set_range(&mut life.namespace, &default_of(default));
            life.assert_apply_changes_nothing();
            assert_eq!(life.roll_out(by_edit, "redis:8.0").denial, None);
            life.assert_memory("1Gi", "1Gi");
        }
    }
}

#[test]
fn user_limit_replaces_the_owned_default_limit() {
    for mut life in lives("baseline") {
        life.subject.manifest.pointer_mut(life.subject.resources).unwrap()["limits"] = json!({"memory": "900Mi"});
        life.send(&life.subject.manifest.clone());
        let resources = life.resources();
        assert_eq!(resources["limits"]["memory"], "900Mi");
        assert!([Value::Null, json!("900Mi")].contains(&resources["requests"]["memory"]), "{resources}");
        assert!(Mark::of(&life.stored).entries.keys().all(|key| key.path != "resources.limits.memory"));
    }
}

#[test]
fn opt_out_removes_the_owned_limit_unless_the_policy_requires_the_request() {
    for profile in ["baseline", "resilient"] {
        for mut life in lives(profile) {
            set_range(&mut life.namespace, &default_of("768Mi"));
            life.send(&edited(&life.stored, "metadata: {annotations: {plimsoll.dev/opt-out: 'true'}}"));
            if profile == "resilient" {
                life.assert_memory("1Gi", "1Gi");
                continue;
            }
            let (resources, written) =
                (life.resources(), life.subject.manifest.pointer(life.subject.resources).unwrap());
            for amounts in ["requests", "limits"] {
                assert_eq!(resources[amounts]["memory"], written[amounts]["memory"], "{}", life.stored);
            }
        }
    }
}

#[test]
fn denial_under_a_lowered_limit_range_default_names_both_remedies() {
    // The default request is the limit, so Plimsoll writes neither.
    let mut life = lives("resilient").next().unwrap();
    set_range(&mut life.namespace, &json!({"type": "Container", "default": {"memory": "1Gi"}}));
    life.stored = life.namespace.apply(&life.subject.manifest, None).0;
    set_range(&mut life.namespace, &json!({"type": "Container", "default": {"memory": "256Mi"}}));
    let denial = life.roll_out(true, "redis:8.0").denial.unwrap();
    let ways = "default of LimitRange sizes: raise that to 1Gi, or write the limit 1Gi into the manifest";
    assert!(denial.contains("\nmemory-limit-below-data: ") && denial.contains(ways), "{denial}");
    life.subject.manifest.pointer_mut(life.subject.resources).unwrap()["limits"] = json!({"memory": "1Gi"});
    assert_eq!(life.roll_out(false, "redis:8.0").denial, None);
}

#[test]
fn owned_limit_yields_to_a_lower_limit_range_maximum() {
    let mut entry = default_of("256Mi");
    entry["max"] = json!({"memory": "512Mi"});
    for mut life in lives("baseline") {
        set_range(&mut life.namespace, &entry);
        life.roll_out(true, "redis:8.0");
        life.assert_memory("256Mi", "256Mi");
    }
    let mut life = lives("resilient").next().unwrap();
    set_range(&mut life.namespace, &entry);
    let denial = life.roll_out(true, "redis:8.0").denial.unwrap();
    assert!(denial.contains("LimitRange sizes: have the namespace allow 1Gi"), "{denial}");
}
