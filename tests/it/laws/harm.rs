//! What we mend does no harm: no limit below what the configuration may use, no more asked for than the Pod has, no
//! maxmemory without a word on what happens when it is full, nothing put where nobody reads it, and the mark stands when
//! the API server asks again.

use std::sync::Arc;

use plimsoll::engine::{Hook, Verdict};
use plimsoll::kubernetes::ObjectRef;
use plimsoll::kubernetes::Quantity;
use plimsoll::patch::MARK_ANNOTATION;
use plimsoll::workload::{Container, Fact, Workload};
use serde_json::{Value, json};

use super::{RECOMMENDED, STRICT, for_each_workload_and_case, is_owned, is_pod};
use crate::support::left_out::first_or_all;
use crate::support::namespace::{Namespace, without_record};
use crate::support::settings::TestSettings;

const SETTINGS: [TestSettings; 3] = [RECOMMENDED, STRICT, TestSettings::profile("cache")];
const MIB: u64 = 1 << 20;

/// The servers of an object, before and after.
fn servers(namespace: &Namespace, object: &Value, patched: &Value) -> Vec<(Container, Container)> {
    let read = |object: &Value| Workload::read(object, &namespace.snapshot).unwrap();
    let (before, after) = (read(object), read(patched));
    let pairs = before.servers().zip(after.servers());
    pairs.map(|(before, after)| (before.clone(), after.clone())).collect()
}

/// What the mutating webhook makes of a request.
fn mutated(namespace: &mut Namespace, object: &Value, old: Option<&Arc<Value>>) -> (Value, Verdict) {
    let verdict = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(object.clone()), old));
    let mut patched = object.clone();
    json_patch::patch(&mut patched, &verdict.patch).unwrap();
    (patched, verdict)
}

#[test]
fn added_memory_limit_always_fits_the_configured_maxmemory() {
    for settings in SETTINGS {
        for_each_workload_and_case(settings, |name, namespace, object| {
            let (patched, _) = mutated(namespace, object, None);
            for (before, after) in servers(namespace, object, &patched) {
                let limit = match (&before.memory.limit, &after.memory.limit) {
                    (None, Some(limit)) => limit.bytes,
                    _ => continue,
                };
                match before.config.unwrap().maxmemory {
                    Fact::Unknown(needs) => panic!("{name}: a limit while maxmemory needs {needs}"),
                    Fact::Set(set) => {
                        // The ratio is 0.75 in each profile.
                        let holds = limit * 3 >= set.value * 4 && limit >= set.value + set.value / 10 + 12 * MIB;
                        assert!(set.value == 0 || holds, "{name}: maxmemory {} in {limit}", set.value);
                    }
                    Fact::Unset => {}
                }
            }
        });
    }
}

/// The sum of what the containers of a template ask for, in bytes, as Kubernetes counts it for a Pod with memory of its own.
fn asked(workload: &Workload) -> u64 {
    let amounts = workload.containers.iter().map(|container| &container.memory);
    amounts.map(|memory| memory.request.as_ref().or(memory.limit.as_ref()).map_or(0, |amount| amount.bytes)).sum()
}

#[test]
fn containers_get_only_a_first_limit_that_their_pods_request_holds() {
    for pod in [
        json!({"requests": {"memory": "1Gi"}}),
        json!({"limits": {"memory": "2Gi"}}),
        json!({"requests": {"memory": "512Mi"}, "limits": {"memory": "64Gi"}}),
        json!({"requests": {"memory": "64Gi"}, "limits": {"memory": "64Gi"}}),
    ] {
        for_each_workload_and_case(RECOMMENDED, |name, namespace, object| {
            let mut object = object.clone();
            let spec = if is_pod(&object) { "/spec" } else { "/spec/template/spec" };
            object.pointer_mut(spec).unwrap()["resources"] = pod.clone();
            let (patched, _) = mutated(namespace, &object, None);
            let [before, after] =
                [&object, &patched].map(|object| Workload::read(object, &namespace.snapshot).unwrap());
            if asked(&before) != asked(&after) {
                let request = patched.pointer(spec).unwrap()["resources"]["requests"]["memory"].as_str().unwrap();
                let request = Quantity::parse(request).unwrap().bytes().unwrap();
                assert!(asked(&after) <= request, "{name}: {pod}");
            }
            for (before, after) in before.containers.iter().zip(&after.containers) {
                assert_eq!(before.memory.request, after.memory.request, "{name}: {pod}");
                if before.memory.limit.is_some() || pod.get("limits").is_some() {
                    assert_eq!(before.memory, after.memory, "{name}: {pod}");
                }
            }
        });
    }
}

#[test]
fn added_maxmemory_comes_with_an_eviction_policy_or_a_warning() {
    let mut given = 0;
    for settings in SETTINGS {
        for_each_workload_and_case(settings, |name, namespace, object| {
            let (patched, verdict) = mutated(namespace, object, None);
            let validated = namespace.decide(Hook::Validate, &Namespace::request(&Arc::new(patched.clone()), None));
            for (before, after) in servers(namespace, object, &patched) {
                let [before, after] = [before, after].map(|server| server.config.unwrap());
                let is_given = before.maxmemory.value().is_none_or(|set| set.value == 0)
                    && after.maxmemory.value().is_some_and(|set| set.value > 0);
                // A denial stores nothing, and comes without warnings.
                if !is_given || !after.maxmemory_policy.is_unset() || validated.denial.is_some() {
                    continue;
                }
                given += 1;
                let warnings = [verdict.warnings.as_slice(), &validated.warnings].concat().join("\n");
                // The server's purpose can keep the profile `cache` from making it evict.
                if settings.profile == "cache" {
                    let names_purpose = warnings.contains("(inferred from") || warnings.contains("which stops a queue");
                    assert!(names_purpose, "{name}: {warnings}");
                }
                assert!(
                    warnings.contains("allkeys-lru") || warnings.contains("a full server refuses writes"),
                    "{name}: {warnings}"
                );
            }
        });
    }
    assert!(given > 0);
}

/// As somebody would roll out a workload that is older than we are, or that we have marked.
fn rolled_out(object: &Value) -> Value {
    let mut object = object.clone();
    object["spec"]["template"]["metadata"]["annotations"]["restartedAt"] = json!("now");
    object
}

#[test]
fn webhook_reinvocation_keeps_the_patch_and_mark_of_an_update() {
    let mut marked = 0;
    for settings in first_or_all(SETTINGS) {
        for_each_workload_and_case(settings, |name, namespace, object| {
            if is_pod(object) || is_owned(object) {
                return;
            }
            let (ours, _) = namespace.apply(object, None);
            for stored in [Arc::new(object.clone()), ours] {
                for new in [rolled_out(object), rolled_out(&stored), raised(object), object.clone()] {
                    let (first, _) = mutated(namespace, &new, Some(&stored));
                    for again in [with_sidecar(&first), first] {
                        let (second, _) = mutated(namespace, &again, Some(&stored));
                        let unrecorded = [&again, &second].map(without_record);
                        assert_eq!(unrecorded[0], unrecorded[1], "{name}: {}", ObjectRef::of(object));
                        let (_, verdict) = mutated(namespace, &second, Some(&stored));
                        assert_eq!(verdict.patch, [], "{name}: {}", ObjectRef::of(object));
                        marked += u32::from(second["metadata"]["annotations"][MARK_ANNOTATION].is_string());
                    }
                }
            }
        });
    }
    assert!(marked > 0);
}

/// What a mesh makes of an object that is rolling out; any other as it is.
fn with_sidecar(object: &Value) -> Value {
    let mut object = object.clone();
    let template = &mut object["spec"]["template"];
    if template["metadata"]["annotations"]["restartedAt"].is_string() {
        let containers = template["spec"]["containers"].as_array_mut().unwrap();
        containers.push(json!({"name": "mesh", "image": "example.com/mesh/proxy:1"}));
    }
    object
}

/// The object with a larger memory limit in each container that has one.
fn raised(object: &Value) -> Value {
    let mut object = object.clone();
    let containers = object["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap();
    for container in containers.iter_mut().filter(|container| container["resources"]["limits"]["memory"].is_string()) {
        container["resources"]["limits"]["memory"] = json!("48Gi");
    }
    object
}

/// A mark proves nothing: what somebody else wrote is never taken out, whatever a mark in the request says of it.
#[test]
fn values_owned_by_a_copied_mark_are_left_unchanged() {
    for_each_workload_and_case(RECOMMENDED, |name, namespace, object| {
        if is_pod(object) || is_owned(object) {
            return;
        }
        let (copied, _) = namespace.apply(object, None);
        let stored = Arc::new(object.clone());
        let (patched, _) = mutated(namespace, &rolled_out(&copied), Some(&stored));
        let template = |object: &Value| object["spec"]["template"]["spec"].clone();
        assert_eq!(template(&patched), template(&copied), "{name}: {}", ObjectRef::of(object));
    });
}

#[test]
fn no_argument_is_appended_after_a_shell_script_that_ignores_it() {
    const SCRIPT: &str = "echo port 6379 > r.conf && fetch >> r.conf && exec redis-server r.conf";
    for_each_workload_and_case(RECOMMENDED, |name, namespace, object| {
        if is_pod(object) || is_owned(object) {
            return;
        }
        let (stored, _) = namespace.apply(object, None);
        let mut new = object.clone();
        for container in new["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap() {
            container["command"] = json!(["sh", "-c"]);
            container["args"] = json!([SCRIPT]);
        }
        let (patched, _) = mutated(namespace, &new, Some(&stored));
        for container in patched["spec"]["template"]["spec"]["containers"].as_array().unwrap() {
            // An option inside the script does reach it.
            let [script] = container["args"].as_array().unwrap().as_slice() else { panic!("{name}: {container}") };
            let added = script.as_str().unwrap().strip_prefix(SCRIPT).unwrap();
            assert!(
                added.is_empty()
                    || [" --maxmemory ", " --client-output-buffer-limit "]
                        .iter()
                        .any(|option| added.starts_with(option)),
                "{name}: {added}"
            );
        }
    });
}
