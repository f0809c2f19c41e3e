//! A model that is known is the model read again, whatever was changed in between.

use std::collections::BTreeSet;
use std::sync::Arc;

use plimsoll::kubernetes::{Lookup, Seen, Snapshot};
use plimsoll::workload::{ModelCache, Reading, Surroundings, Workload};
use serde_json::{Value, json};

use super::{RECOMMENDED, for_each_workload_of};
use crate::support::releases::{own_cases, own_releases};

/// Versions of an object, each with one thing changed that reviews see changed every day.
fn versions(object: &Value) -> Vec<Value> {
    let template = if object["kind"] == "Pod" { "/spec" } else { "/spec/template/spec" };
    let mut versions = vec![object.clone(), object.clone()];
    let mut change = |at: &str, value: Value| {
        let mut changed = object.clone();
        let Some(parent) = changed.pointer_mut(&format!("{template}/containers/0")) else { return };
        parent[at] = value;
        versions.push(changed);
    };
    change("resources", json!({"requests": {"memory": "3Gi"}, "limits": {"memory": "3Gi"}}));
    change("resources", json!({}));
    change("livenessProbe", json!({"tcpSocket": {"port": 6379}, "timeoutSeconds": 7}));
    change("livenessProbe", json!({"exec": {"command": ["redis-cli", "config", "set", "maxmemory", "7mb"]}}));
    change("readinessProbe", json!({"exec": {"command": ["sh", "-c", "/health/ping.sh 1"]}}));
    change("readinessProbe", json!({"exec": {"command": ["sh", "-c", "/health/ping.sh 5"]}}));
    change("args", json!(["--maxmemory", "9mb"]));
    change("env", json!([{"name": "REDIS_EXTRA_FLAGS", "value": "--maxmemory 11mb"}]));
    change("image", json!("redis:6.0"));
    change("securityContext", json!({"readOnlyRootFilesystem": true, "runAsUser": 7}));
    change("volumeMounts", json!([]));
    let mut renamed = object.clone();
    renamed["metadata"]["name"] = json!("with-the-same-scripts");
    versions.push(renamed);
    let mut marked = object.clone();
    marked["metadata"]["annotations"]["plimsoll.dev/applied"] = json!(r#"{"v":1}"#);
    marked["metadata"]["uid"] = json!("u");
    versions.push(marked);
    let mut relabelled = object.clone();
    relabelled["metadata"]["labels"]["example.com/team"] = json!("a");
    relabelled["metadata"]["resourceVersion"] = json!("17");
    versions.push(relabelled);
    versions
}

/// The same objects, each time with another answer to one look-up.
fn neighbourhoods(workload: &Workload, snapshot: &Snapshot) -> Vec<Snapshot> {
    let mut all = Vec::new();
    for lookup in &workload.references {
        for seen in [Seen::Absent, Seen::Unknown(lookup.needs()), changed(snapshot, lookup)] {
            let mut other = snapshot.clone();
            other.insert(lookup.clone(), seen);
            all.push(other);
        }
    }
    all
}

/// What a look-up saw, with another line in each text.
fn changed(snapshot: &Snapshot, lookup: &Lookup) -> Seen<Vec<Arc<Value>>> {
    let Seen::Found(objects) = plimsoll::kubernetes::Inventory::answer(snapshot, lookup) else { return Seen::Absent };
    let mut changed = Vec::new();
    for object in objects {
        let mut object = Value::clone(&object);
        for text in object["data"].as_object_mut().into_iter().flat_map(serde_json::Map::values_mut) {
            *text = json!(format!("{}\nmaxmemory 5mb\n", text.as_str().unwrap_or_default()));
        }
        changed.push(Arc::new(object));
    }
    Seen::Found(changed)
}

/// A reading and, apart from it, what it names.
fn take_references(reading: Reading) -> (Reading, BTreeSet<Lookup>) {
    match reading {
        Reading::Workload(mut workload) => {
            let references = std::mem::take(&mut Arc::make_mut(&mut workload).references).into_iter().collect();
            (Reading::Workload(workload), references)
        }
        other => (other, BTreeSet::new()),
    }
}

#[test]
fn cached_model_equals_a_freshly_read_model() {
    let known = ModelCache::default();
    let mut releases = own_releases();
    releases.extend(own_cases());
    for_each_workload_of(&releases, RECOMMENDED, |name, namespace, object| {
        let workload = Workload::read(object, &namespace.snapshot).unwrap();
        let neighbourhoods = neighbourhoods(&workload, &namespace.snapshot);
        let beside_versions = versions(object).into_iter().map(|version| (version, &namespace.snapshot));
        let beside_others = neighbourhoods.iter().map(|neighbourhood| (object.clone(), neighbourhood));
        // As it was last: nothing of the versions in between may be left.
        for (version, neighbourhood) in
            beside_versions.chain(beside_others).chain([(object.clone(), &namespace.snapshot)])
        {
            let (read, asked) = take_references(Reading::of_object(&version, neighbourhood));
            let (recalled, known) =
                take_references(Surroundings::new(neighbourhood, &known).read(&Arc::new(version.clone())));
            assert_eq!(format!("{recalled:?}"), format!("{read:?}"), "{name}: {version:#}");
            // It may name a LimitRange that a container needed before it had a limit.
            assert!(asked.is_subset(&known), "{name}: {version:#}: {asked:?}");
        }
    });
}
