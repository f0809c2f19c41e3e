//! Updates of a resource: nothing restarts because of Plimsoll, and running servers lose no keys.

use plimsoll::engine::{Hook, Request};
use plimsoll::patch::MARK_ANNOTATION;
use serde_json::{Value, json};

use super::{RULES, Shop};
use crate::support::operators::{edited, resource};
use crate::support::policy::policies_with_only;

const DYNAMIC: &str = "/spec/redisConfig/dynamicConfig";
const NEW_IMAGE: &str = "spec: {kubernetesConfig: {image: 'quay.io/opstree/redis:v7.2.7'}}";

fn limit_of(block: &str, limit: &str) -> String {
    format!("spec: {{{block}: {{resources: {{limits: {{memory: {limit}}}}}}}}}")
}

#[test]
fn maxmemory_in_the_command_follows_the_limit() {
    for (limit, maxmemory) in [("2Gi", "1536mb"), ("512Mi", "384mb")] {
        let mut shop = Shop::new("baseline");
        let applied = shop.change("failover", &limit_of("redis", limit));
        let command = json!(["redis-server", "/redis/redis.conf", "--maxmemory", maxmemory]);
        assert_eq!(*applied.at("/spec/redis/command"), command);
        assert_eq!(applied.at("/spec/redis/resources/requests/memory"), limit);
        let stored = shop.create(&resource("failover")).stored;
        assert_eq!(shop.admit(&edited(&stored, &limit_of("redis", limit)), Some(&stored)).stored, applied.stored);
    }
}

#[test]
fn a_live_maxmemory_rises_only_when_all_pods_have_the_limit() {
    let raised = Shop::new("baseline").change("single", &limit_of("kubernetesConfig", "2Gi"));
    assert_eq!(*raised.at(DYNAMIC), json!(["maxmemory 768mb"]));
    assert_eq!(raised.at("/spec/kubernetesConfig/resources/requests/memory"), "2Gi");
    raised.warns("single: maxmemory is 768mb, not 1536mb: spec.redisConfig.dynamicConfig reaches the old Pods at once");
    assert!(!raised.warnings.contains("maxmemory-fixed-while-limit-changes"), "{}", raised.warnings);
    let own = edited(&resource("single"), "spec: {redisConfig: {dynamicConfig: [maxmemory 700mb]}}");
    let advised = Shop::new("baseline").admit(&edited(&own, &limit_of("kubernetesConfig", "2Gi")), Some(&own));
    advised.warns("set maxmemory to 1536mb when all Pods have the new limit");
    let next = edited(&raised.stored, &limit_of("kubernetesConfig", "4Gi"));
    for (limit, updated, maxmemory) in [("2Gi", 1, "1536mb"), ("2Gi", 0, "768mb"), ("1Gi", 1, "768mb")] {
        let mut shop = Shop::new("baseline").with(&[child(limit, updated, 1)]);
        assert_eq!(*shop.admit(&next, Some(&raised.stored)).at(DYNAMIC), json!([format!("maxmemory {maxmemory}")]));
        let again = shop.admit(&raised.stored, Some(&raised.stored));
        assert_eq!(*again.at(DYNAMIC), json!([format!("maxmemory {maxmemory}")]));
        assert_eq!(again.is_patched, maxmemory != "768mb");
    }
}

/// The StatefulSet of the resource `single`, with one Pod.
fn child(limit: &str, updated: u64, ready: u64) -> Value {
    let server = json!({"name": "single", "resources": {"limits": {"memory": limit}}});
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "single", "namespace": "shop"},
        "spec": {"template": {"spec": {"containers": [server]}}},
        "status": {"replicas": 1, "updatedReplicas": updated, "readyReplicas": ready}})
}

#[test]
fn the_earlier_manifest_restores_the_earlier_maxmemory() {
    for (name, change) in [
        ("nodes", "spec: {resources: {limits: {memory: SIZE}}}".to_owned()),
        ("single", limit_of("kubernetesConfig", "SIZE")),
        ("scripted", limit_of("redis", "SIZE")),
        ("failover", limit_of("redis", "SIZE")),
    ] {
        for mode in ["enforce", "warn"] {
            for limits in [&["900Mi"][..], &["512Mi", "300Mi"], &["2Gi"], &["512Mi", "2Gi"]] {
                let mut stored = Shop::new("baseline").create(&resource(name)).stored;
                let mut shop = Shop::under(policies_with_only("baseline", &RULES, &format!("mode: {mode}")));
                for limit in limits {
                    let changed = edited(&resource(name), &change.replace("SIZE", limit));
                    stored = shop.admit(&changed, Some(&stored)).stored;
                }
                let back = shop.admit(&resource(name), Some(&stored));
                assert!(back.at("/spec").to_string().contains("768mb"), "{name} {mode} {limits:?}: {back:?}");
                assert_eq!(back.denial, None);
            }
        }
    }
}

#[test]
fn a_limit_above_the_earlier_one_restores_the_earlier_maxmemory() {
    let mut shop = Shop::new("baseline");
    let lowered = shop.change("single", &limit_of("kubernetesConfig", "900Mi")).stored;
    let raised = shop.admit(&edited(&resource("single"), &limit_of("kubernetesConfig", "2Gi")), Some(&lowered));
    assert_eq!(*raised.at(DYNAMIC), json!(["maxmemory 768mb"]));
}

#[test]
fn the_earlier_manifest_replaces_the_users_own_live_maxmemory() {
    for own in ["100mb", "800mb"] {
        let mut shop = Shop::new("baseline");
        let changed = shop.change("nodes", &format!("spec: {{config: {{maxmemory: {own}}}}}"));
        assert_eq!(shop.admit(&resource("nodes"), Some(&changed.stored)).at("/spec/config/maxmemory"), "768mb");
    }
}

#[test]
fn rollback_caps_live_maxmemory_at_what_ready_pods_can_hold() {
    for (limit, ready, maxmemory) in [("900Mi", 1, "768mb"), ("512Mi", 0, "768mb"), ("512Mi", 1, "454mb")] {
        let lowered = Shop::new("baseline").change("single", &limit_of("kubernetesConfig", limit)).stored;
        let back = Shop::new("baseline").with(&[child(limit, 1, ready)]).admit(&resource("single"), Some(&lowered));
        assert_eq!(*back.at(DYNAMIC), json!([format!("maxmemory {maxmemory}")]));
        assert_eq!(back.warnings.contains("can be OOM-killed"), ready == 0, "{}", back.warnings);
        let during = Shop::new("baseline").with(&[child("1Gi", 0, 1)]).admit(&back.stored, Some(&back.stored));
        assert_eq!(during.at(DYNAMIC), back.at(DYNAMIC), "an old Pod still runs");
        let later = Shop::new("baseline").with(&[child("1Gi", 1, 1)]).admit(&back.stored, Some(&back.stored));
        assert_eq!(*later.at(DYNAMIC), json!(["maxmemory 768mb"]));
    }
}

#[test]
fn a_live_maxmemory_falls_only_with_the_limit() {
    let lowered = Shop::new("baseline").change("nodes", "spec: {resources: {limits: {memory: 512Mi}}}");
    assert_eq!(lowered.at("/spec/config/maxmemory"), "384mb");
    let stored = Shop::new("baseline").create(&resource("single")).stored;
    let mut stricter = Shop::under(policies_with_only("baseline", &RULES, "maxmemory: {ratio: 0.5, override: true}"));
    assert_eq!(*stricter.admit(&edited(&stored, NEW_IMAGE), Some(&stored)).at(DYNAMIC), json!(["maxmemory 768mb"]));
}

#[test]
fn user_maxmemory_raise_warns_if_it_exceeds_the_limit_of_old_pods() {
    for (maxmemory, is_warned) in [("900mb", false), ("3gb", true)] {
        let change = format!("spec: {{config: {{maxmemory: {maxmemory}}}, resources: {{limits: {{memory: 4Gi}}}}}}");
        let raised = Shop::new("production").change("nodes", &change);
        assert_eq!((raised.at("/spec/config/maxmemory").as_str(), &raised.denial), (Some(maxmemory), &None));
        assert_eq!(
            raised.warnings.contains("at once, and their memory limit is 1Gi"),
            is_warned,
            "{}",
            raised.warnings
        );
    }
}

#[test]
fn an_operators_config_map_is_never_denied() {
    let owner = json!([{"apiVersion": "valkey.io/v1alpha1", "kind": "ValkeyCluster", "name": "a", "controller": true}]);
    let metadata = json!({"name": "valkey-a", "namespace": "shop", "ownerReferences": owner});
    let server = json!({"name": "server", "image": "valkey/valkey:9.0.0", "command": ["valkey-server", "/config/valkey.conf"],
        "volumeMounts": [{"name": "conf", "mountPath": "/config"}]});
    let pod = json!({"containers": [server], "volumes": [{"name": "conf", "configMap": {"name": "valkey-a"}}]});
    let set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": {"template": {"spec": pod}}});
    let file = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"valkey.conf": "maxmemory 1Gi"}});
    let mut shop = Shop::under(policies_with_only("production", &["config-not-accepted"], "")).with(&[set]);
    let by_operator = shop.create(&file);
    assert!(by_operator.denial.is_none());
    by_operator.warns("config-not-accepted");
    let by_user = Request { user: "jane".to_owned(), ..Shop::request(&file, None) };
    assert!(shop.0.decide(Hook::Validate, &by_user).denial.is_some());
}

#[test]
fn adoption_patches_startup_options_but_not_live_config() {
    let adopt = "metadata: {annotations: {plimsoll.dev/adopt: 'true'}}";
    let mut shop = Shop::new("cache");
    let live = shop.admit(&edited(&edited(&resource("single"), adopt), NEW_IMAGE), Some(&resource("single")));
    assert!(live.at(DYNAMIC).is_null());
    assert_eq!(live.at("/spec/kubernetesConfig/resources/requests/memory"), "1Gi");
    live.warns("not applied: it would reach running servers at once");
    let newer = edited(&edited(&resource("failover"), adopt), "spec: {redis: {image: 'redis:7.4'}}");
    let at_start = shop.admit(&newer, Some(&resource("failover")));
    assert_eq!(at_start.at("/spec/redis/command/3"), "768mb");
    assert_eq!(at_start.at("/spec/sentinel/resources/requests/memory"), "64Mi", "the Sentinels don't restart");
}

#[test]
fn a_change_that_restarts_nothing_gets_no_fix() {
    for (name, change) in [
        ("failover", "spec: {redis: {replicas: 5, customConfig: [hz 20], imagePullPolicy: Always}}"),
        ("failover", "spec: {sentinel: {image: 'redis:7.4', resources: {requests: {memory: 128Mi}}}}"),
        ("single", "spec: {redisConfig: {dynamicConfig: [hz 20]}, livenessProbe: {timeoutSeconds: 1}}"),
        ("sharded", "spec: {clusterSize: 5, redisExporter: {image: exporter}}"),
        ("nodes", "{metadata: {annotations: {a: b}}, spec: {shards: 5, config: {maxclients: '100'}}}"),
    ] {
        let updated = Shop::new("production").admit(&edited(&resource(name), change), Some(&resource(name)));
        assert!(!updated.is_patched && updated.denial.is_none(), "{change}: {updated:?}");
    }
}

#[test]
fn field_shared_with_a_role_that_does_not_restart_is_not_patched() {
    let both = edited(
        &resource("sharded"),
        "{metadata: {annotations: {plimsoll.dev/adopt: 'true'}}, spec: {redisLeader: null}}",
    );
    let moved = edited(&both, "spec: {redisLeader: {nodeSelector: {disk: fast}}}");
    let updated = Shop::new("baseline").admit(&moved, Some(&both));
    assert_eq!(updated.at("/spec/redisLeader/livenessProbe/timeoutSeconds"), 5);
    assert_eq!(updated.at("/spec/kubernetesConfig/resources/requests/memory"), "256Mi");
    assert!(updated.at("/spec/redisFollower").is_null());
}

#[test]
fn the_operators_own_update_passes_untouched() {
    let respelled = "{metadata: {finalizers: [redisFinalizer]}, spec: {redisExporter: {image: ''}, storage: \
        {volumeClaimTemplate: {metadata: {}, spec: {resources: {}}}}, kubernetesConfig: {resources: {requests: {cpu: 500m}}}}}";
    let unpatched = edited(&resource("single"), "spec: {kubernetesConfig: {resources: {requests: {memory: 256Mi}}}}");
    let patched = Shop::new("baseline").create(&resource("single")).stored;
    for (stored, sent) in [(resource("single"), unpatched), (patched.clone(), patched)] {
        let updated = Shop::new("production").admit(&edited(&sent, respelled), Some(&stored));
        assert!(!updated.is_patched && updated.denial.is_none() && updated.warnings.is_empty(), "{updated:?}");
    }
    let worse = "{metadata: {finalizers: [redisFinalizer]}, spec: {redisConfig: {dynamicConfig: [maxmemory 2gb]}}}";
    assert!(Shop::new("production").change("single", worse).denial.is_some(), "a finalizer excuses nothing");
}

#[test]
fn update_is_denied_only_if_the_finding_gets_worse() {
    let with = |maxmemory: &str| edited(&resource("nodes"), &format!("spec: {{config: {{maxmemory: {maxmemory}}}}}"));
    let mut shop = Shop::new("production");
    assert!(shop.create(&with("900mb")).denial.unwrap().contains("maxmemory-above-ratio"));
    let denied = ["850mb", "900mb", "950mb"].map(|size| shop.admit(&with(size), Some(&with("900mb"))).denial.is_some());
    assert_eq!(denied, [false, false, true]);
}

#[test]
fn the_users_own_maxmemory_wins_without_a_restart() {
    let mut shop = Shop::new("baseline");
    let own = shop.change("failover", "spec: {redis: {customConfig: [maxmemory 500mb]}}");
    assert_eq!(own.at("/spec/redis/command/3"), "768mb", "taking it out would restart the Pods");
    let rolled = shop.admit(&edited(&own.stored, "spec: {redis: {image: 'redis:7.4'}}"), Some(&own.stored));
    assert!(rolled.at("/spec/redis/command").is_null());
    let back = shop.admit(&edited(&resource("failover"), "spec: {redis: {image: 'redis:8.0'}}"), Some(&rolled.stored));
    assert_eq!(back.at("/spec/redis/command/3"), "768mb");
    for lines in ["[maxmemory 700mb]", "[maxmemory 700mb, maxmemory 768mb]"] {
        let live = shop.change("single", &format!("spec: {{redisConfig: {{dynamicConfig: {lines}}}}}"));
        assert_eq!(*live.at(DYNAMIC), json!(["maxmemory 700mb"]));
    }
}

#[test]
fn removing_a_probe_also_removes_its_owned_timeout() {
    let mut shop = Shop::new("baseline");
    let stored = shop.create(&resource("failover")).stored;
    for change in ["null", "{exec: null}"] {
        let without = edited(&stored, &format!("spec: {{redis: {{customReadinessProbe: {change}}}}}"));
        assert!(shop.admit(&without, Some(&stored)).at("/spec/redis/customReadinessProbe").is_null(), "{change}");
    }
}

#[test]
fn owned_values_outlast_a_lower_mode_and_a_removed_limit() {
    let stored = Shop::new("cache").create(&resource("failover")).stored;
    let mut observing = Shop::under(policies_with_only("cache", &RULES, "mode: observe"));
    for (limit, request, maxmemory) in [("2Gi", "1Gi", "768mb"), ("512Mi", "512Mi", "384mb")] {
        let kept = observing.admit(&edited(&resource("failover"), &limit_of("redis", limit)), Some(&stored));
        assert_eq!(kept.at("/spec/redis/resources/requests/memory"), request);
        assert_eq!([kept.at("/spec/redis/command/3"), kept.at("/spec/redis/command/5")], [maxmemory, "allkeys-lru"]);
    }
    let unlimited = Shop::new("baseline").change("failover", "spec: {redis: {resources: null}}");
    assert_eq!(unlimited.at("/spec/redis/command/3"), "768mb");
}

#[test]
fn an_update_that_missed_the_mutation_is_refused() {
    let mut shop = Shop::new("baseline");
    let stored = shop.create(&resource("single")).stored;
    let exposed = edited(&stored, "spec: {kubernetesConfig: {ignoreAnnotations: null}}");
    for (sent, dropped) in [(resource("single"), "maxmemory"), (exposed, "ignoreAnnotations")] {
        let denial = shop.0.decide(Hook::Validate, &Shop::request(&sent, Some(&stored))).denial.unwrap();
        assert!(denial.starts_with("try again") && denial.contains(dropped), "{denial}");
    }
}

#[test]
fn mark_sent_in_a_request_does_not_confer_ownership() {
    let mark = json!({"v": 1, "spec.redisConfig/maxmemory": {"via": "dynamicConfig", "set": "10mb"}}).to_string();
    let mut sent =
        edited(&edited(&resource("single"), NEW_IMAGE), "spec: {redisConfig: {dynamicConfig: [maxmemory 10mb]}}");
    sent["metadata"]["annotations"] = json!({MARK_ANNOTATION: mark});
    let updated = Shop::new("baseline").admit(&sent, Some(&resource("single")));
    assert_eq!(*updated.at(DYNAMIC), json!(["maxmemory 10mb"]));
    assert!(!updated.mark().as_str().unwrap().contains("maxmemory"));
}

#[test]
fn status_updates_deletions_and_valkey_nodes_are_admitted_unchanged() {
    let (bare, mut shop) = (edited(&resource("nodes"), "spec: {resources: null}"), Shop::new("production"));
    let deleted: Value = edited(&bare, "metadata: {deletionTimestamp: '2027-01-01T00:00:00Z'}");
    for request in [
        Request { subresource: Some("status".to_owned()), ..Shop::request(&bare, Some(&resource("nodes"))) },
        Shop::request(&deleted, Some(&resource("nodes"))),
        Shop::request(&edited(&resource("nodes"), "kind: ValkeyNode"), None),
    ] {
        for verdict in [Hook::Mutate, Hook::Validate].map(|hook| shop.0.decide(hook, &request)) {
            assert!(verdict.patch.is_empty() && verdict.denial.is_none() && verdict.warnings.is_empty());
        }
    }
}
