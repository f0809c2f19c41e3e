//! The fields that a new resource gets, for each operator.

use plimsoll::engine::Hook;
use plimsoll::patch::MARK_ANNOTATION;
use plimsoll::policy::Policies;
use serde_json::{Value, json};

use super::{RULES, Shop};
use crate::support::operators::{edited, resource};
use crate::support::policy::{only, policies_with_only};

#[test]
fn spotahome_gets_options_in_its_command() {
    let created = Shop::new("cache").create(&resource("failover"));
    let command = ["redis-server", "/redis/redis.conf", "--maxmemory", "768mb", "--maxmemory-policy", "allkeys-lru"];
    assert_eq!(*created.at("/spec/redis/command"), json!(command));
    assert_eq!(created.at("/spec/redis/resources/requests/memory"), "1Gi");
    assert_eq!(created.at("/spec/sentinel/resources/requests/memory"), "128Mi");
    assert_eq!(created.at("/spec/redis/customReadinessProbe/timeoutSeconds"), 5);
    assert!(created.at("/spec/redis/customConfig").is_null() && created.at("/metadata/labels").is_null());
    created.warns("maxmemory 768mb (maxmemory-missing)");
    created.warns("cost: failover: a save risks an OOM kill above");
    let mark: Value = serde_json::from_str(created.mark().as_str().unwrap()).unwrap();
    assert_eq!((&mark["v"], &mark["spec.sentinel/resources.requests.memory"]["was"]), (&json!(1), &json!("64Mi")));
}

#[test]
fn the_default_command_follows_the_engine() {
    let created = Shop::new("baseline").create(&edited(&resource("failover"), "spec: {engine: Valkey}"));
    assert_eq!(created.at("/spec/redis/command/0"), "valkey-server");
}

#[test]
fn a_probe_that_spotahome_writes_itself_gets_advice() {
    let policy = only("baseline", &RULES, "") + "    probe-timeout-short: {action: mutate, params: {minimum: 8}}\n";
    let created =
        Shop::under(Policies::parse(&[("only.yaml".to_owned(), policy)]).unwrap()).create(&resource("failover"));
    assert_eq!(created.at("/spec/redis/customReadinessProbe/timeoutSeconds"), 8);
    assert!(created.at("/spec/redis/customLivenessProbe").is_null());
    created.warns("write spec.redis.customLivenessProbe whole, with its handler");
}

#[test]
fn a_shell_command_gets_custom_config_below_the_ceiling_of_freshworks() {
    let created = Shop::new("baseline").create(&resource("scripted"));
    assert_eq!(*created.at("/spec/redis/customConfig"), json!(["maxmemory 768mb"]));
    assert_eq!(*created.at("/spec/redis/command"), resource("scripted")["spec"]["redis"]["command"]);
    let reserved = edited(&resource("scripted"), "spec: {redis: {reservedPodMemoryPercent: 30}}");
    let unlabelled = edited(&resource("scripted"), "metadata: {labels: null}");
    let low_request = Shop::under(policies_with_only("baseline", &["maxmemory-missing"], "")).create(&unlabelled);
    let reserved = Shop::new("baseline").create(&reserved);
    for (refused, why) in [(reserved, "Freshworks' operator refuses over"), (low_request, "Plimsoll writes at most")] {
        assert!(refused.at("/spec/redis/customConfig").is_null());
        refused.warns(why);
    }
}

#[test]
fn opstree_gets_dynamic_config_a_version_warning_and_ignore_annotations() {
    let created = Shop::new("baseline").create(&resource("replicated"));
    assert_eq!(*created.at("/spec/redisConfig/dynamicConfig"), json!(["hz 20", "maxmemory 768mb"]));
    assert_eq!(created.at("/spec/kubernetesConfig/resources/limits/memory"), "1Gi");
    assert_eq!(created.at("/spec/sentinel/resources/requests/memory"), "128Mi");
    assert_eq!(*created.at("/spec/livenessProbe"), json!({"timeoutSeconds": 5, "initialDelaySeconds": 5}));
    assert_eq!(*created.at("/spec/kubernetesConfig/ignoreAnnotations"), json!(["example.com/owner", MARK_ANNOTATION]));
    created.warns("dynamicConfig was changed, but operators before v0.26.0 ignore it");
    created.warns("a save risks an OOM kill above about 4000 writes/s");
}

#[test]
fn redis_cluster_gets_maxmemory_only_with_equal_limits_and_no_new_resources() {
    let small = edited(&resource("sharded"), "spec: {redisFollower: {resources: {requests: {memory: 256Mi}}}}");
    assert!(Shop::new("baseline").create(&small).at("/spec/redisConfig").is_null());
    let created = Shop::new("baseline").create(&resource("sharded"));
    assert!(created.at("/spec/redisConfig").is_null());
    created.warns("set `maxmemory 1536mb`; spec.redisConfig.dynamicConfig would set it for sharded-follower too");
    assert_eq!(created.at("/spec/redisLeader/resources/requests/memory"), "2Gi");
    assert_eq!(created.at("/spec/kubernetesConfig/resources/requests/memory"), "1Gi");
    assert!(created.at("/spec/redisFollower/resources").is_null());
    assert_eq!(created.at("/spec/redisFollower/readinessProbe/timeoutSeconds"), 5);
    let equal = Shop::new("baseline").create(&edited(&resource("sharded"), "spec: {redisLeader: null}"));
    assert_eq!(*equal.at("/spec/redisConfig/dynamicConfig"), json!(["maxmemory 768mb"]));
    equal.warns("only when the cluster becomes Ready");
}

#[test]
fn a_smaller_follower_does_not_lower_the_maxmemory_of_running_leaders() {
    let (mut shop, equal) = (Shop::new("baseline"), edited(&resource("sharded"), "spec: {redisLeader: null}"));
    let stored = shop.create(&equal).stored;
    let change = "spec: {kubernetesConfig: {image: 'quay.io/opstree/redis:v7.2.3'}, \
        redisFollower: {resources: {limits: {memory: 256Mi}}}}";
    let updated = shop.admit(&edited(&equal, change), Some(&stored));
    assert_eq!(*updated.at("/spec/redisConfig/dynamicConfig"), json!(["maxmemory 768mb"]));
}

#[test]
fn the_users_own_maxmemory_line_is_never_replaced() {
    for (lines, advice) in [
        (json!(["maxmemory 512Mi"]), "first correct spec.redisConfig.dynamicConfig[0]"),
        (json!(["hz 20", "databases 4", "maxmemory 100mb"]), "first correct spec.redisConfig.dynamicConfig[1]"),
        (json!(["maxmemory 0"]), "your own value in spec.redisConfig.dynamicConfig is not replaced"),
    ] {
        let single = edited(&resource("single"), &format!("spec: {{redisConfig: {{dynamicConfig: {lines}}}}}"));
        let created = Shop::new("baseline").create(&single);
        assert_eq!(*created.at("/spec/redisConfig/dynamicConfig"), lines);
        created.warns(advice);
    }
    let failover = edited(&resource("failover"), "spec: {redis: {customConfig: [databases 4, maxmemory 500mb]}}");
    let created = Shop::new("baseline").create(&failover);
    assert_eq!(*created.at("/spec/redis/customConfig"), json!(["databases 4", "maxmemory 500mb"]));
    created.warns("first correct spec.redis.customConfig[0]");
}

#[test]
fn shared_dynamic_config_does_not_override_a_roles_config_file() {
    let file = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "own", "namespace": "shop"},
        "data": {"redis-additional.conf": "maxmemory 1500mb"}});
    let cluster = edited(&resource("sharded"), "spec: {redisLeader: {redisConfig: {additionalRedisConfig: own}}}");
    let created = Shop::new("baseline").with(&[file]).create(&cluster);
    assert!(created.at("/spec/redisConfig").is_null());
    created.warns("spec.redisConfig.dynamicConfig would set it for sharded-leader too");
}

#[test]
fn possibly_set_maxmemory_is_not_overridden() {
    let single = edited(&resource("single"), "spec: {redisConfig: {additionalRedisConfig: later}}");
    for (profile, waits) in [("baseline", false), ("production", true)] {
        let created = Shop::new(profile).create(&single);
        assert!(created.at("/spec/redisConfig/dynamicConfig").is_null(), "{created:?}");
        assert_eq!(created.denial.map(|denial| denial.contains("apply ConfigMap later first")), waits.then_some(true));
    }
}

#[test]
fn maxmemory_is_not_appended_after_an_invalid_dynamic_config_line() {
    let single = edited(&resource("single"), "spec: {redisConfig: {dynamicConfig: [databases 4]}}");
    let created = Shop::new("baseline").create(&single);
    assert_eq!(*created.at("/spec/redisConfig/dynamicConfig"), json!(["databases 4"]));
    assert!(!created.warnings.contains("(maxmemory-missing)"), "{}", created.warnings);
}

#[test]
fn valkey_cluster_is_patched_in_config_and_the_effective_resources() {
    let created = Shop::new("baseline").create(&resource("nodes"));
    assert_eq!(*created.at("/spec/config"), json!({"maxmemory": "768mb"}));
    assert_eq!(created.at("/spec/resources/requests/memory"), "1Gi");
    assert_eq!(*created.at("/spec/containers"), json!([{"name": "server", "readinessProbe": {"timeoutSeconds": 5}}]));
    let merged = "spec: {containers: [{name: server, resources: {requests: {memory: 512Mi}}}]}";
    let created = Shop::new("baseline").create(&edited(&resource("nodes"), merged));
    assert_eq!(created.at("/spec/containers/0/resources/requests/memory"), "1Gi");
    assert_eq!(created.at("/spec/resources/requests/memory"), "256Mi");
}

#[test]
fn quota_check_counts_the_pods_of_all_components() {
    let request = |name: &str, hard: &str, at: &str| {
        let status = json!({"hard": {"requests.memory": hard}, "used": {"requests.memory": "0"}});
        let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "team", "namespace": "shop"},
            "spec": {"hard": {"requests.memory": hard}}, "status": status});
        Shop::new("baseline")
            .with(&[quota])
            .create(&resource(name))
            .at(&format!("{at}/resources/requests/memory"))
            .clone()
    };
    assert_eq!([request("nodes", "5Gi", "/spec"), request("nodes", "6Gi", "/spec")], ["256Mi", "1Gi"]);
    let followers = ["8Gi", "9Gi"].map(|hard| request("sharded", hard, "/spec/kubernetesConfig"));
    assert_eq!(followers, ["256Mi", "1Gi"]);
}

#[test]
fn resource_with_an_existing_pvc_gets_no_maxmemory() {
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "status": {"phase": "Bound"},
        "metadata": {"name": "single-single-0", "namespace": "shop"}});
    let stored = "spec: {storage: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 5Gi}}}}}}";
    let created = Shop::new("baseline").with(&[claim]).create(&edited(&resource("single"), stored));
    assert!(created.at("/spec/redisConfig").is_null());
    created.warns("not applied: claim single-single-0 is bound");
}

#[test]
fn resource_created_over_an_orphaned_statefulset_is_not_patched() {
    let server = json!({"name": "single", "resources": {"requests": {"memory": "256Mi"}, "limits": {"memory": "1Gi"}}});
    let orphan = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "single", "namespace": "shop"},
        "spec": {"template": {"spec": {"containers": [server]}}}});
    let created = Shop::new("production").with(&[orphan]).create(&resource("single"));
    assert!(!created.is_patched && created.denial.is_none(), "{created:?}");
}

#[test]
fn warn_mode_does_not_patch_and_a_denial_reports_a_missed_mutation() {
    let warned = Shop::under(policies_with_only("production", &RULES, "mode: warn")).create(&resource("nodes"));
    assert!(!warned.is_patched && warned.denial.is_none());
    warned.warns("add `maxmemory 768mb` to spec.config");
    let missed = Shop::new("production").0.decide(Hook::Validate, &Shop::request(&resource("nodes"), None));
    assert!(missed.denial.unwrap().contains("because the mutating webhook gave no answer"));
}

#[test]
fn exception_for_a_custom_resource_suppresses_fix_and_denial() {
    let exception = "---\napiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicyException\n\
        metadata: {name: a, namespace: platform, creationTimestamp: '2027-01-01T00:00:00Z'}\n\
        spec: {workload: {apiVersion: databases.spotahome.com/v1, kind: RedisFailover, namespace: shop, name: failover}, \
        rules: [maxmemory-missing], reason: a reason, expires: '2027-01-20'}\n";
    let text = only("production", &RULES, "exceptions: {namespaces: [platform], maxDays: 30}") + exception;
    let policies =
        Policies::parse(&[("only.yaml".to_owned(), text)]).unwrap().at("2027-01-02T00:00:00Z".parse().unwrap());
    let created = Shop::under(policies).create(&resource("failover"));
    assert!(created.at("/spec/redis/command").is_null() && created.denial.is_none(), "{created:?}");
}

#[test]
fn malformed_spec_is_reviewed_without_overwriting_scalar_fields() {
    let mut shop = Shop::new("cache");
    for (name, block) in
        [("failover", "redis"), ("single", "redisConfig"), ("sharded", "redisFollower"), ("nodes", "containers")]
    {
        let stored = shop.create(&resource(name)).stored;
        for change in [format!("spec: {{{block}: 7}}"), format!("spec: {{{block}: [a]}}"), "spec: [7]".to_owned()] {
            let object = edited(&resource(name), &change);
            let original = object.pointer(&format!("/spec/{block}")).unwrap_or(&Value::Null);
            for answer in [shop.create(&object), shop.admit(&object, Some(&stored))] {
                assert!(original.is_array() || answer.at(&format!("/spec/{block}")) == original, "{answer:?}");
            }
        }
    }
}

#[test]
fn the_default_user_of_a_newer_valkey_cluster_is_off_unless_it_is_declared() {
    for (spec, is_open) in [
        ("{replicas: 1}", true),
        ("{replicasPerShard: 1}", false),
        ("{acl: {users: [{name: default, password: {type: Any}}]}}", true),
        ("{acl: {users: [{name: default, state: Disabled, password: {type: Any}}]}}", false),
    ] {
        let cluster =
            format!("{{apiVersion: valkey.io/v1alpha1, kind: ValkeyCluster, metadata: {{name: grid}}, spec: {spec}}}");
        let findings = crate::support::command::piped(&["check", "-", "-o", "json"], cluster).out;
        assert_eq!(findings.contains("\"auth-missing\""), is_open, "{spec}");
    }
}
