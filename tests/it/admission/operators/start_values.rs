//! The maxmemory with which an operator's Pods start, and the values that an adoption or a percentage brings.

use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::{Inventory as _, Lookup, Snapshot};
use serde_json::{Value, json};

use super::Shop;
use crate::support::command::piped;
use crate::support::namespace::{Namespace, resolve};
use crate::support::operators::edited;
use crate::support::plans::child_of;
use crate::support::settings::TestSettings;

const OPSTREE: &str = "redis.redis.opstreelabs.in/v1beta2";
const IMAGE: &str = "quay.io/opstree/redis:v7.0.15";
const LARGER: &str = "spec: {kubernetesConfig: {resources: {limits: {memory: 512Mi}, requests: {memory: 512Mi}}}}";
const STARTS_LOWER: &str = "a restarted container may start lower";

fn shop() -> Shop {
    Shop::under(TestSettings::recommended().policies())
}

fn opstree(kind: &str, change: &str) -> Value {
    let config = json!({"image": IMAGE, "resources": {"limits": {"memory": "256Mi"}, "requests": {"memory": "256Mi"}}});
    let metadata = json!({"name": "cart", "namespace": "shop"});
    edited(
        &json!({"apiVersion": OPSTREE, "kind": kind, "metadata": metadata, "spec": {"kubernetesConfig": config}}),
        change,
    )
}

fn sending(lines: &str) -> Value {
    opstree("Redis", &format!("spec: {{redisConfig: {{dynamicConfig: [{lines}]}}}}"))
}

fn failover(change: &str) -> Value {
    let redis = json!({"image": "redis:7.2.4", "resources": {"limits": {"memory": "256Mi"}}});
    let metadata = json!({"name": "cart", "namespace": "shop"});
    let resource = json!({"apiVersion": "databases.spotahome.com/v1", "kind": "RedisFailover", "metadata": metadata,
        "spec": {"redis": redis}});
    edited(&resource, change)
}

/// Returns an object whose server in `container` was given 116mb, with a first limit of 256Mi.
fn adopted(object: &Value, container: &str) -> Value {
    let measured = json!({"v": 1, "time": "2030-01-01T00:00:00Z", "data": {container: 1 << 20}, "limits": {container: 256 << 20},
        "set": [{"pod": "cart-0", "container": container, "run": "1", "bytes": 116 << 20}]});
    let mut object = object.clone();
    object["metadata"]["annotations"]["plimsoll.dev/adopt"] = "true".into();
    object["metadata"]["annotations"]["plimsoll.dev/measured"] = measured.to_string().into();
    object
}

fn made_by(owner: &Value, name: &str, container: &Value) -> Value {
    let mut server = json!({"resources": {"limits": {"memory": "256Mi"}}});
    json_patch::merge(&mut server, container);
    let reference =
        json!({"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": "cart", "controller": true});
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet",
        "metadata": {"name": name, "namespace": "shop", "ownerReferences": [reference]},
        "spec": {"replicas": 1, "template": {"metadata": {}, "spec": {"containers": [server]}}},
        "status": {"replicas": 1, "readyReplicas": 1, "updatedReplicas": 1}})
}

fn opstree_child(resource: &Value) -> Value {
    made_by(resource, "cart", &json!({"name": "cart", "image": IMAGE}))
}

fn child_with_limit(resource: &Value, limit: &str) -> Value {
    made_by(resource, "cart", &json!({"name": "cart", "image": IMAGE, "resources": {"limits": {"memory": limit}}}))
}

#[track_caller]
fn first_start_line(resource: &Value, limit: &str) -> String {
    NewPod::admit(&shop(), &child_with_limit(resource, limit), &[resource]).start_lines()[0].to_owned()
}

fn failover_child(resource: &Value) -> Value {
    made_by(resource, "rfr-cart", &json!({"name": "redis", "image": "redis:7.2.4", "command": ["redis-server"]}))
}

struct NewPod {
    object: Value,
    is_patched: bool,
    lookups: Vec<Lookup>,
}

impl NewPod {
    /// Admits a Pod of `child`. A second call has to leave it alone.
    #[track_caller]
    fn admit(shop: &Shop, child: &Value, others: &[&Value]) -> Self {
        let objects: Vec<Arc<Value>> =
            others.iter().chain([&child]).map(|object| Arc::new((*object).clone())).collect();
        let snapshot = Snapshot::complete(&objects);
        let mut object = child_of(child);
        object["metadata"]["ownerReferences"][0]["name"] = child["metadata"]["name"].clone();
        let mut lookups = Vec::new();
        let request = Namespace::request(&Arc::new(object.clone()), None);
        let first = resolve(&shop.0.policies, Hook::Mutate, request, &mut |lookup| {
            lookups.push(lookup.clone());
            snapshot.answer(lookup)
        });
        json_patch::patch(&mut object, &first.patch).unwrap();
        let request = Namespace::request(&Arc::new(object.clone()), None);
        assert_eq!(resolve(&shop.0.policies, Hook::Mutate, request, &mut |lookup| snapshot.answer(lookup)).patch, []);
        Self { object, is_patched: !first.patch.is_empty(), lookups }
    }

    fn start_lines(&self) -> Vec<&str> {
        self.object["metadata"]["annotations"]["plimsoll.dev/start-conf"].as_str().unwrap_or_default().lines().collect()
    }

    fn args(&self) -> String {
        let server = &self.object["spec"]["containers"][0];
        let words = ["command", "args"].into_iter().filter_map(|key| server[key].as_array()).flatten();
        words.map(|word| word.as_str().unwrap()).collect::<Vec<_>>().join(" ")
    }
}

#[test]
fn an_opstree_pod_starts_with_the_derived_maxmemory_and_the_resources_policy() {
    let resource = shop().create(&sending("maxmemory-policy allkeys-lru")).stored;
    let pod = NewPod::admit(&shop(), &opstree_child(&resource), &[&resource]);
    let lines = pod.start_lines();
    assert_eq!(lines[..2], ["maxmemory 116mb", "maxmemory-policy allkeys-lru"]);
    assert!(lines.iter().any(|line| line.starts_with("client-output-buffer-limit pubsub 25mb")), "{lines:?}");
    assert_eq!(pod.object["spec"]["containers"][0]["env"][0]["name"], "EXTERNAL_CONFIG_FILE");
    assert_eq!(pod.args(), "");

    let higher = sending("maxmemory 200mb");
    assert_eq!(NewPod::admit(&shop(), &opstree_child(&higher), &[&higher]).start_lines()[0], "maxmemory 200mb");
}

#[test]
fn a_pod_with_a_raised_limit_starts_with_the_value_that_its_resource_gets_later() {
    let raised = shop().admit(&opstree("Redis", LARGER), Some(&shop().create(&opstree("Redis", "{}")).stored));
    assert!(raised.at("/spec/redisConfig/dynamicConfig").to_string().contains("maxmemory 116mb"), "{raised:?}");
    assert_eq!(first_start_line(&raised.stored, "512Mi"), "maxmemory 238mb");

    let child = [child_with_limit(&raised.stored, "512Mi")];
    let followed = shop().with(&child).admit(&raised.stored, Some(&raised.stored));
    assert!(followed.at("/spec/redisConfig/dynamicConfig").to_string().contains("maxmemory 238mb"), "{followed:?}");
    assert!(!followed.warnings.contains(STARTS_LOWER), "{}", followed.warnings);
}

#[test]
fn a_percentage_is_kept_at_the_start() {
    let asking =
        |percent: u8| opstree("Redis", &format!("spec: {{redisConfig: {{maxMemoryPercentOfLimit: {percent}}}}}"));
    let gate_on = |resource: &Value| {
        let init = "{name: init-config, env: [{name: REDIS_MAX_MEMORY, value: '67108864'}]}";
        edited(&opstree_child(resource), &format!("spec: {{template: {{spec: {{initContainers: [{init}]}}}}}}"))
    };
    let created = shop().create(&asking(25)).stored;
    for child in [gate_on(&created), opstree_child(&created)] {
        assert_eq!(NewPod::admit(&shop(), &child, &[&created]).start_lines()[0], "maxmemory 64mb");
    }
    for older in [asking(25), adopted(&asking(25), "cart")] {
        assert!(!NewPod::admit(&shop(), &gate_on(&older), &[&older]).is_patched, "{older}");
    }
    assert_eq!(first_start_line(&shop().create(&asking(90)).stored, "256Mi"), "maxmemory 192mb");
    let large = edited(&asking(40), &LARGER.replace("512Mi", "2Gi"));
    assert_eq!(first_start_line(&shop().create(&large).stored, "2Gi"), "maxmemory 819mb");
}

#[test]
fn a_store_starts_with_no_more_than_its_operator_sends_later() {
    let small = opstree("Redis", &LARGER.replace("512Mi", "128Mi"));
    let created = shop().create(&edited(&small, "metadata: {annotations: {plimsoll.dev/purpose: store}}"));
    assert!(created.at("/spec/redisConfig/dynamicConfig").to_string().contains("maxmemory 55mb"), "{created:?}");
    assert_eq!(first_start_line(&created.stored, "128Mi"), "maxmemory 55mb");
}

#[test]
fn a_pod_starts_with_the_recorded_values_that_an_old_crd_has_dropped() {
    let prune = |resource: &Value| edited(resource, "spec: {redisConfig: null}");
    let cache = opstree("Redis", "metadata: {annotations: {plimsoll.dev/purpose: cache}}");
    let stored = prune(&shop().create(&cache).stored);
    let pod = NewPod::admit(&shop(), &opstree_child(&stored), &[&stored]);
    assert_eq!(pod.start_lines()[..2], ["maxmemory 116mb", "maxmemory-policy allkeys-lru"]);

    let applied_again = prune(&shop().admit(&cache, Some(&stored)).stored);
    assert_eq!(first_start_line(&applied_again, "256Mi"), "maxmemory 116mb");
    for (limit, lines) in [
        ("128Mi", ["maxmemory 55mb", "client-output-buffer-limit replica 32mb 0 0"]),
        ("512Mi", ["maxmemory 238mb", "client-output-buffer-limit replica 128mb 0 0"]),
    ] {
        let change = format!("spec: {{kubernetesConfig: {{resources: {{limits: {{memory: {limit}}}}}}}}}");
        let resized = edited(&stored, &change);
        let pod = NewPod::admit(&shop(), &child_with_limit(&resized, limit), &[&resized]);
        assert!(lines.iter().all(|line| pod.start_lines().contains(line)), "{:?}", pod.start_lines());
    }

    let image = "quay.io/opstree/redis:v6.2.14";
    let older = edited(&stored, &format!("spec: {{kubernetesConfig: {{image: '{image}'}}}}"));
    let pod = NewPod::admit(&shop(), &made_by(&older, "cart", &json!({"name": "cart", "image": image})), &[&older]);
    assert_eq!(pod.start_lines()[..2], ["maxmemory 116mb", "maxmemory-policy allkeys-lru"]);

    // This CRD keeps the list, so the server may have run without the recorded value.
    let own_list = edited(&stored, "spec: {redisConfig: {dynamicConfig: [hz 20]}}");
    assert!(!NewPod::admit(&shop(), &opstree_child(&own_list), &[&own_list]).is_patched);
}

#[test]
fn under_an_old_crd_the_audit_misses_a_maxmemory_only_while_a_pod_lacks_it() {
    let created = shop().create(&opstree("Redis", "spec: {kubernetesConfig: {resources: null}}")).stored;
    let stored = edited(&created, "spec: {redisConfig: null}");
    let child = child_with_limit(&stored, "512Mi");
    let started = NewPod::admit(&shop(), &child, &[&stored]);
    assert_eq!(started.start_lines()[0], "maxmemory 238mb");
    let mut older = edited(&child_of(&child), "metadata: {name: cart-1}");
    older["metadata"]["ownerReferences"][0]["name"] = json!("cart");

    for (pods, is_missing) in [(vec![&started.object], false), (vec![&started.object, &older], true), (vec![], true)] {
        let items = [vec![&stored, &child], pods].concat();
        let dump = json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string();
        let report = piped(&["audit", "-A", "-o", "json", "--from-dump", "-"], dump).json();
        let findings = report["findings"].as_array().unwrap();
        assert_eq!(findings.iter().any(|finding| finding["rule"] == "maxmemory-missing"), is_missing, "{report:#}");
    }
}

#[test]
fn a_raise_that_replaces_no_pod_gets_the_first_warning() {
    let custom = |line: &str| failover(&format!("spec: {{redis: {{customConfig: [{line}]}}}}"));
    let watched = |line: &str| {
        let sentinel = "{size: 3, image: 'quay.io/opstree/redis-sentinel:v7.2.6', resources: {limits: {memory: 64Mi}}}";
        let config = format!("{{dynamicConfig: [{line}, maxmemory-policy allkeys-lru]}}");
        opstree("RedisReplication", &format!("spec: {{clusterSize: 2, sentinel: {sentinel}, redisConfig: {config}}}"))
    };
    for (stored, new) in [
        (watched("maxmemory 20mb"), watched("maxmemory 50mb")),
        (sending("maxmemory 20mb"), sending("maxmemory 50mb")),
        (shop().create(&sending("maxmemory 20mb")).stored, sending("maxmemory 50mb")),
        (custom("maxmemory 20mb"), custom("maxmemory 50mb")),
    ] {
        let raised = shop().admit(&new, Some(&stored));
        let first = raised.warnings.lines().next().unwrap_or_default();
        assert!(
            first.contains("cart: maxmemory rises from 20mb to 50mb") && first.contains(STARTS_LOWER),
            "{raised:?}"
        );
    }
    let owned = shop().create(&opstree("Redis", "{}")).stored;
    shop().admit(&sending("maxmemory 150mb"), Some(&owned)).warns("rises from 116mb to 150mb");

    let rolled =
        edited(&sending("maxmemory 80mb"), "spec: {kubernetesConfig: {image: 'quay.io/opstree/redis:v7.4.0'}}");
    for new in [sending("maxmemory 20mb"), sending("maxmemory 50mb, hz 20"), rolled] {
        let updated = shop().admit(&new, Some(&sending("maxmemory 50mb")));
        assert!(!updated.warnings.contains(STARTS_LOWER), "{}", updated.warnings);
    }
}

#[test]
fn a_line_that_redis_refuses_never_reaches_the_start_file() {
    let resource = sending("maxmemory 100mb, \"maxmemory-policy allkeys-lru\\nport 1\"");
    let pod = NewPod::admit(&shop(), &opstree_child(&resource), &[&resource]);
    assert_eq!(pod.start_lines()[0], "maxmemory 116mb");
    assert!(pod.start_lines()[1..].iter().all(|line| line.starts_with("include ")), "{:?}", pod.start_lines());
}

#[test]
fn a_pod_stays_as_sent_unless_its_resource_is_read_and_has_a_maxmemory() {
    let bounded = sending("maxmemory 100mb");
    let opted_out = edited(&bounded, "metadata: {annotations: {plimsoll.dev/opt-out: 'true'}}");
    for resource in [opstree("Redis", "{}"), sending("maxmemory 0"), opted_out] {
        assert!(!NewPod::admit(&shop(), &opstree_child(&resource), &[&resource]).is_patched, "{resource}");
    }
    assert!(!NewPod::admit(&shop(), &opstree_child(&bounded), &[]).is_patched);
}

#[test]
fn only_an_operators_pod_needs_one_more_lookup() {
    let resource = sending("maxmemory 100mb");
    let child = opstree_child(&resource);
    let count = |child: &Value| NewPod::admit(&shop(), child, &[&resource]).lookups.len();
    assert_eq!((count(&edited(&child, "metadata: {ownerReferences: null}")), count(&child)), (1, 2));
}

#[test]
fn a_replacement_pod_gets_the_adoption_of_the_resource_and_never_that_of_a_child() {
    let resource = adopted(&opstree("Redis", "{}"), "cart");
    assert_eq!(NewPod::admit(&shop(), &opstree_child(&resource), &[&resource]).start_lines()[0], "maxmemory 116mb");

    let resource = failover("{}");
    let child = failover_child(&resource);
    assert_eq!(
        NewPod::admit(&shop(), &child, &[&adopted(&resource, "redis")]).args(),
        "redis-server --maxmemory 116mb"
    );
    assert!(!NewPod::admit(&shop(), &adopted(&child, "redis"), &[&resource]).is_patched);
}

#[test]
fn a_failover_pod_starts_with_the_maxmemory_that_its_operator_sends_later() {
    let resource = failover("spec: {redis: {customConfig: [maxmemory 100mb, maxmemory-policy allkeys-lfu]}}");
    let pod = NewPod::admit(&shop(), &failover_child(&resource), &[&resource]);
    assert_eq!(pod.args(), "redis-server --maxmemory 116mb --maxmemory-policy allkeys-lfu");
}

#[test]
fn a_pod_of_another_operator_follows_its_own_limit_only_if_it_starts_empty() {
    let owner = json!({"apiVersion": "hyperspike.io/v1", "kind": "Valkey"});
    let server = json!({"name": "redis", "image": "redis:7.4", "resources": {"limits": {"memory": "512Mi"}}});
    let empty = made_by(&owner, "cart", &server);
    assert!(!NewPod::admit(&shop(), &empty, &[]).is_patched);
    let pod = NewPod::admit(&shop(), &adopted(&empty, "redis"), &[]);
    assert_eq!((pod.args().as_str(), pod.start_lines()), ("--maxmemory 238mb", vec!["maxmemory 238mb"]));

    let mut with_data = empty;
    with_data["spec"]["template"]["spec"]["volumes"] =
        json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
    with_data["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] =
        json!([{"name": "data", "mountPath": "/data"}]);
    assert_eq!(NewPod::admit(&shop(), &adopted(&with_data, "redis"), &[]).args(), "--maxmemory 116mb");
}

#[test]
fn the_next_rollout_of_an_adopted_resource_writes_the_value_with_the_first_limit() {
    let ignoring =
        "spec: {kubernetesConfig: {resources: null, ignoreAnnotations: [plimsoll.dev/adopt, plimsoll.dev/measured]}}";
    let stored = adopted(&opstree("Redis", ignoring), "cart");
    assert!(!shop().admit(&stored, Some(&stored)).is_patched);
    let new = edited(&stored, "spec: {kubernetesConfig: {image: 'quay.io/opstree/redis:v7.4.0'}}");
    let rolled = shop().admit(&new, Some(&stored));
    assert_eq!(rolled.at("/spec/redisConfig/dynamicConfig/0"), "maxmemory 116mb");
    assert_eq!(rolled.at("/spec/kubernetesConfig/resources/limits/memory"), "256Mi");
}

#[test]
fn a_percentage_becomes_an_owned_maxmemory_that_follows_it_and_the_limit() {
    let asking =
        |percent: u8| opstree("Redis", &format!("spec: {{redisConfig: {{maxMemoryPercentOfLimit: {percent}}}}}"));
    let first_line = "/spec/redisConfig/dynamicConfig/0";
    assert_eq!(shop().create(&asking(90)).at(first_line), "maxmemory 192mb");
    let created = shop().create(&asking(50));
    assert_eq!(created.at(first_line), "maxmemory 128mb");
    assert!(!created.warnings.contains("operator-field-ignored"), "{}", created.warnings);

    let stored = created.stored;
    let smaller = edited(
        &asking(50),
        "spec: {kubernetesConfig: {resources: {limits: {memory: 240Mi}, requests: {memory: 240Mi}}}}",
    );
    let child = [opstree_child(&stored)];
    let gate_on = [edited(&child[0], "spec: {template: {spec: {initContainers: [{name: init-config}]}}}")];
    let new_image = edited(&asking(50), "spec: {kubernetesConfig: {image: 'quay.io/opstree/redis:v7.4.0'}}");
    for (manifest, children, expected) in [
        (new_image, &gate_on[..], "maxmemory 128mb"),
        (asking(50), &child, "maxmemory 128mb"),
        (asking(25), &child, "maxmemory 64mb"),
        (asking(25), &[], "maxmemory 64mb"),
        (asking(60), &child, "maxmemory 153mb"),
        (smaller, &child, "maxmemory 120mb"),
    ] {
        assert_eq!(shop().with(children).admit(&manifest, Some(&stored)).at(first_line), expected);
    }
}

#[test]
fn a_resource_whose_pods_can_get_no_start_value_is_told_so() {
    let own_file = "spec: {redisConfig: {additionalRedisConfig: own}}";
    let config = [json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "own", "namespace": "shop"},
        "data": {"redis-additional.conf": "timeout 1"}})];
    let resource = opstree("Redis", own_file);
    assert!(!shop().with(&config).create(&resource).warnings.contains("starts without maxmemory"));
    let old = edited(&resource, "spec: {kubernetesConfig: {image: 'quay.io/opstree/redis:v6.2.5'}}");
    assert!(!shop().with(&config).create(&old).warnings.contains("starts without maxmemory"));
    let from_secret = "spec: {env: [{name: EXTERNAL_CONFIG_FILE, valueFrom: {secretKeyRef: {name: a, key: b}}}]}";
    shop().create(&opstree("Redis", from_secret)).warns("a server starts without maxmemory");
}

#[test]
fn a_mirror_and_a_moving_tag_get_a_start_value_beside_the_owners_file() {
    let resource = sending("maxmemory 100mb");
    for image in [
        "registry.example.com/mirror/redis:v7.2.6",
        "registry.example.com/mirror/redis",
        "quay.io/opstree/redis:latest",
    ] {
        let mut child = made_by(&resource, "cart", &json!({"name": "cart", "image": image}));
        assert_eq!(NewPod::admit(&shop(), &child, &[&resource]).start_lines()[0], "maxmemory 116mb", "{image}");

        let spec = &mut child["spec"]["template"]["spec"];
        spec["volumes"] = json!([{"name": "own", "configMap": {"name": "own"}}]);
        spec["containers"][0]["volumeMounts"] = json!([{"name": "own", "mountPath": "/etc/redis/external.conf.d"}]);
        let pod = NewPod::admit(&shop(), &child, &[&resource]);
        assert_eq!(pod.start_lines(), ["maxmemory 116mb", "include /plimsoll-start/redis-additional.conf"], "{image}");
        assert_eq!(pod.object["spec"]["volumes"][1]["projected"]["sources"][1]["configMap"]["name"], "own");
    }
}

#[test]
fn a_public_image_gets_the_maxmemory_of_a_file_that_it_reads_only_with_the_gate() {
    let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "own", "namespace": "shop"},
        "data": {"redis-additional.conf": "maxmemory 55mb"}});
    for image in ["redis:7.2.4", "docker.io/valkey/valkey:8.1.4"] {
        let change =
            json!({"spec": {"kubernetesConfig": {"image": image}, "redisConfig": {"additionalRedisConfig": "own"}}});
        let resource = opstree("Redis", &change.to_string());
        let created = shop().with(std::slice::from_ref(&config)).create(&resource);
        assert!(created.at("/spec/redisConfig/dynamicConfig").to_string().contains("maxmemory 55mb"), "{created:?}");

        let gate_off = made_by(&resource, "cart", &json!({"name": "cart", "image": image}));
        let gate_on = edited(&gate_off, "spec: {template: {spec: {initContainers: [{name: init-config}]}}}");
        for (child, is_unbounded) in [(gate_off, true), (gate_on, false)] {
            let dump = json!({"apiVersion": "v1", "kind": "List", "items": [resource, config, child]});
            let audit = piped(&["audit", "-A", "--from-dump", "-", "-o", "json"], dump.to_string()).json();
            let findings = audit["findings"].to_string();
            assert_eq!(findings.contains("runs a Redis server without maxmemory"), is_unbounded, "{findings}");
            assert_eq!(findings.contains("reads no file while the operator runs without"), is_unbounded, "{findings}");
        }
    }
}

#[test]
fn an_empty_patch_is_advised_only_where_it_reaches_the_servers() {
    for (kind, step) in [("Redis", "kubectl patch redis cart"), ("RedisCluster", "It rises at the next one")] {
        let stored = shop().create(&opstree(kind, "{}")).stored;
        let raised = shop().admit(&opstree(kind, LARGER), Some(&stored));
        raised.warns(step);
        assert_eq!(raised.warnings.contains("kubectl patch"), kind == "Redis");
    }
}
