//! A look-up that fails or is late is no evidence: a create is told to try again, or ends as it usually does.

use std::collections::BTreeSet;
use std::future::{pending, ready};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use plimsoll::admission::Reviewer;
use plimsoll::engine::{Hook, usual_user};
use plimsoll::kubernetes::{
    FailedLookup, Inventory as _, Lookup, LookupFuture, Lookups, ObjectRef, Seen, Snapshot, TryLookupFuture,
};
use plimsoll::policy::Policies;
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

use super::{RECOMMENDED, STRICT, for_each_workload};
use crate::support::left_out::is_test_all;
use crate::support::operators::resources_to_fix;
use crate::support::random::Random;
use crate::support::statefulset::{in_namespace, statefulset};

const HOOKS: [Hook; 2] = [Hook::Mutate, Hook::Validate];
const PASSING: [Fault; 2] = [Fault::Late, Fault::Failed];

#[derive(Debug, Clone, Copy)]
enum Fault {
    Late,
    Failed,
    Forbidden,
}

/// The look-ups of one replica.
#[derive(Default)]
struct Source {
    objects: Snapshot,
    asked: Mutex<BTreeSet<Lookup>>,
    /// The fault, and the look-up that meets it; `None` for all of them.
    fault: Mutex<Option<(Fault, Option<Lookup>)>>,
}

impl Lookups for Source {
    fn look(&self, lookup: Lookup) -> LookupFuture<'_> {
        Box::pin(ready(self.objects.answer(&lookup)))
    }

    fn try_look(&self, lookup: Lookup, _name: &str) -> TryLookupFuture<'_> {
        self.asked.lock().unwrap().insert(lookup.clone());
        let fault = self.fault.lock().unwrap().clone();
        match fault.filter(|(_, only)| only.as_ref().is_none_or(|only| *only == lookup)) {
            Some((Fault::Late, _)) => Box::pin(pending()),
            Some((Fault::Failed, _)) => Box::pin(ready(Err(FailedLookup("an answer".to_owned())))),
            Some((Fault::Forbidden, _)) => Box::pin(ready(Ok(Seen::Unknown("a permission".to_owned())))),
            None => Box::pin(ready(Ok(self.objects.answer(&lookup)))),
        }
    }
}

/// The `spec` that is stored, or the denial.
type Outcome = Result<Value, String>;

/// A replica for each hook, so that each makes all its own look-ups. Their clock is paused.
struct Replicas {
    sources: [Arc<Source>; 2],
    reviewers: [Reviewer; 2],
    runtime: Runtime,
    /// The fields that each request has beside the usual ones.
    extra: Value,
}

impl Replicas {
    fn new(policies: &Policies, objects: &Snapshot) -> Self {
        let sources = HOOKS.map(|_| Arc::new(Source { objects: objects.clone(), ..Source::default() }));
        let reviewers = sources.clone().map(|source| Reviewer::new(policies.clone(), source));
        let runtime = Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        Self { sources, reviewers, runtime, extra: json!({}) }
    }

    fn create(&self, object: &Value) -> Outcome {
        let (mut object, name) = (object.clone(), ObjectRef::of(object));
        let user = usual_user(&object).unwrap_or_else(|| "jane".to_owned());
        for (hook, reviewer) in HOOKS.into_iter().zip(&self.reviewers) {
            let mut review = json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": {
                "uid": "1", "operation": "CREATE", "namespace": name.namespace, "name": name.name,
                "kind": {"group": name.group(), "version": name.api_version.rsplit('/').next(), "kind": name.kind},
                "userInfo": {"username": user}, "object": object,
            }});
            json_patch::merge(&mut review["request"], &self.extra);
            let body = review.to_string();
            let answer = self.runtime.block_on(reviewer.answer(hook, body.as_bytes(), Duration::from_secs(3)));
            let response = serde_json::from_slice::<Value>(&answer.unwrap()).unwrap()["response"].take();
            if response["allowed"] == false {
                // Flux and kubectl answer Invalid and Conflict by deleting, if they are forced.
                let (status, message) = (&response["status"], response["status"]["message"].as_str().unwrap());
                let (code, reason) =
                    if message.starts_with("try again") { (429, "TooManyRequests") } else { (403, "Forbidden") };
                assert!(status["code"] == code && status["reason"] == reason, "{response}");
                return Err(message.to_owned());
            }
            if let Some(patch) = response["patch"].as_str() {
                let patch = base64::Engine::decode(&base64::prelude::BASE64_STANDARD, patch).unwrap();
                json_patch::patch(&mut object, &serde_json::from_slice::<json_patch::Patch>(&patch).unwrap()).unwrap();
            }
        }
        Ok(object["spec"].take())
    }

    /// Creates `object` while all look-ups of both hooks meet `fault`.
    fn create_under(&self, fault: Fault, object: &Value) -> Outcome {
        for source in &self.sources {
            *source.fault.lock().unwrap() = Some((fault, None));
        }
        self.create(object)
    }
}

fn is_try_again(outcome: &Outcome) -> bool {
    outcome.as_ref().is_err_and(|denial| denial.starts_with("try again: "))
}

/// The denial, or how often the stored object sets a maxmemory. A recovery may lack other fixes.
fn bounds(outcome: &Outcome) -> Result<usize, &String> {
    outcome.as_ref().map(|spec| spec.to_string().matches("maxmemory").count())
}

/// Delays or fails each look-up of each hook in turn. Returns how often the answer was `try again`.
fn disturb_each_lookup(name: &str, replicas: &Replicas, object: &Value, random: &mut Random) -> usize {
    let usual = replicas.create(object);
    assert!(!is_try_again(&usual), "{name}: {usual:?}");
    let mut refused = 0;
    for (hook, source) in HOOKS.into_iter().zip(&replicas.sources) {
        let asked = source.asked.lock().unwrap().clone();
        for lookup in asked {
            let faults = if is_test_all() { PASSING.to_vec() } else { vec![random.pick(&PASSING)] };
            for fault in faults {
                let case = format!("{name}: {}: {hook:?}: {fault:?}: {}", ObjectRef::of(object), lookup.needs());
                *source.fault.lock().unwrap() = Some((fault, Some(lookup.clone())));
                let disturbed = replicas.create(object);
                *source.fault.lock().unwrap() = None;
                if usual_user(object).is_some() && disturbed.is_ok() {
                    continue; // A controller's child passes.
                }
                if is_try_again(&disturbed) {
                    refused += 1;
                    assert_eq!(replicas.create(object), usual, "the retry: {case}");
                } else {
                    assert_eq!(bounds(&disturbed), bounds(&usual), "{case}");
                }
            }
        }
    }
    refused
}

#[test]
fn a_disturbed_create_is_never_stored_unbounded_and_its_retry_ends_as_usual() {
    let mut random = Random::for_test(0x100c);
    for (settings, one_in) in [(RECOMMENDED, 4), (STRICT, 12)] {
        let mut refused = 0;
        for_each_workload(settings, |name, namespace, object| {
            if is_test_all() || random.below(one_in) == 0 {
                let replicas = Replicas::new(&namespace.policies, &namespace.snapshot);
                refused += disturb_each_lookup(name, &replicas, object, &mut random);
            }
        });
        assert!(refused > 0, "{settings:?}");
    }
    let mut refused = 0;
    for resource in resources_to_fix() {
        let replicas = Replicas::new(&RECOMMENDED.policies(), &Snapshot::complete([]));
        refused += disturb_each_lookup("operators", &replicas, &in_namespace(resource, "shop"), &mut random);
    }
    assert!(refused > 0);
}

#[test]
fn a_dead_api_server_stops_only_new_servers_in_enforce_mode() {
    let server = || statefulset("pages").namespace("shop").limit("1Gi");
    let (set, bare_pod) = (server().build(), server().build_pod());
    let mut child = bare_pod.clone();
    child["metadata"]["ownerReferences"] =
        json!([{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "pages", "uid": "1", "controller": true}]);
    let mut restored = set.clone();
    restored["metadata"]["labels"]["velero.io/restore-name"] = json!("nightly");
    let argo_diff = json!({"dryRun": true, "options": {"fieldManager": "argocd-controller"}});
    let velero = json!({"userInfo": {"username": "system:serviceaccount:velero:velero"}});
    let empty = Snapshot::complete([]);
    let enforcing = || Replicas::new(&RECOMMENDED.policies(), &empty);
    for fault in PASSING {
        assert!(is_try_again(&enforcing().create_under(fault, &set)));
        assert!(is_try_again(&enforcing().create_under(fault, &server().build_as("Deployment"))));
        enforcing().create_under(fault, &child).unwrap();
        Replicas { extra: velero.clone(), ..enforcing() }.create_under(fault, &restored).unwrap();
        Replicas { extra: argo_diff.clone(), ..enforcing() }.create_under(fault, &set).unwrap();
        for mode in ["observe", "warn"] {
            Replicas::new(&RECOMMENDED.policies_with(json!({"mode": mode})), &empty).create_under(fault, &set).unwrap();
        }
    }
    enforcing().create_under(Fault::Forbidden, &set).unwrap();
}
