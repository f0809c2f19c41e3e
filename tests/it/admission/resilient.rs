//! `derive: resilient` and the directives that come with it: what is written where, and how it follows a workload's life.

use std::fs;
use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::Seen;
use plimsoll::policy::{Mode, Policies};
use plimsoll::workload::Workload;
use serde_json::{Value, json};

use crate::servers::live::servers_at_hand;
use crate::support::command::{fix_stream, piped, root};
use crate::support::namespace::{Namespace, warns_of};
use crate::support::operators::{edited, resource};
use crate::support::policy::policies_with_only;
use crate::support::redis::Redis;
use crate::support::releases::documents;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, config_map, in_namespace, statefulset};

const RULES: [&str; 4] =
    ["maxmemory-missing", "replica-buffer-not-sized", "subscriber-buffer-not-sized", "snapshot-not-kept"];
const DIRECTIVES: [&str; 4] =
    ["maxmemory", "client-output-buffer-limit replica", "client-output-buffer-limit pubsub", "save"];
const CONTAINER: &str = "/spec/template/spec/containers/0";
/// A cache with all that this file is about.
const EVERYTHING: &str = "maxmemory: {derive: resilient}";

fn namespace(profile: &str, spec: &str) -> Namespace {
    let mut namespace = Namespace {
        policies: policies_with_only(profile, &RULES, spec),
        ..Namespace::new(TestSettings::profile("baseline"))
    };
    namespace.snapshot.insert_object(Arc::new(in_namespace(config_map("conf", "hz 10\n"), "shop")));
    namespace
}

fn set(limit: &str) -> StatefulSet {
    statefulset("cache").namespace("shop").limit(limit)
}

fn with_file(set: StatefulSet) -> StatefulSet {
    set.volume("conf", "/conf", json!({"configMap": {"name": "conf"}}))
}

fn with_claim(set: StatefulSet) -> StatefulSet {
    set.claim("data", "/data", "4Gi")
}

/// A server for each delivery, by the start of its name in the mark.
fn deliveries(limit: &str) -> [(&'static str, StatefulSet); 4] {
    [
        ("args", set(limit)),
        ("env:", set(limit).image("valkey/valkey:9.0.0")),
        ("overlay:", with_file(set(limit)).command(&["sh", "-c", "exec redis-server /conf/redis.conf"])),
        ("script", set(limit).command(&["sh", "-c", "exec redis-server --hz 10"])),
    ]
}

/// The values of `DIRECTIVES` that the server starts with; `-` where one is unset.
fn effective(namespace: &Namespace, object: &Value) -> String {
    let workload = Workload::read(object, &namespace.snapshot).unwrap();
    let config = workload.servers().next().unwrap().config.as_ref().unwrap();
    let values = DIRECTIVES.map(|name| config.directive(name).value().map_or("-".to_owned(), |set| set.value.clone()));
    values.join(" | ")
}

fn args(object: &Value) -> Vec<&str> {
    object.pointer(CONTAINER).unwrap()["args"].as_array().unwrap().iter().map(|word| word.as_str().unwrap()).collect()
}

fn restarted(object: &Value) -> Value {
    edited(object, "spec: {template: {metadata: {annotations: {restarted: now}}}}")
}

fn fix(text: &str, options: &[&str]) -> Vec<Value> {
    let answer = fix_stream(options, text);
    assert_eq!(answer.code, 0, "{}", answer.err);
    assert_eq!(fix_stream(options, answer.out.as_str()).out, answer.out, "fixed twice");
    documents(&answer.out)
}

fn fixture(name: &str) -> String {
    fs::read_to_string(root().join("tests/fixtures/survival").join(name)).unwrap()
}

#[test]
fn real_servers_apply_the_maxmemory_and_buffers_from_fix_and_webhook() {
    let servers = servers_at_hand("real_servers_apply_the_maxmemory_and_buffers_from_fix_and_webhook");
    for (limit, maxmemory, replica, subscriber) in
        [("64Mi", 24_u64, 16_u64, 6_u64), ("128Mi", 55, 32, 12), ("256Mi", 116, 64, 25), ("1Gi", 481, 256, 32)]
    {
        // Every server starts with the values for the oldest.
        let manifest = with_claim(set(limit)).image("redis:6.2.14").build();
        let (stored, _) = Namespace::with_only("resilient", &RULES).apply(&manifest, None);
        let fixed = fix(&serde_saphyr::to_string(&manifest).unwrap(), &["--profile", "resilient"]);
        assert_eq!(args(&fixed[0]), args(&stored));
        for (name, program) in &servers {
            let redis = Redis::start_as(program, &args(&stored), "");
            assert_eq!(redis.info("maxmemory"), (maxmemory << 20).to_string(), "{name}");
            let buffers = redis.cli(&["config", "get", "client-output-buffer-limit"]);
            let wanted = format!("slave {} 0 0 pubsub {} {} 60", replica << 20, subscriber << 20, subscriber << 18);
            assert!(buffers.contains(&wanted), "{name} {limit}: {buffers}");
        }
    }
}

#[test]
fn cache_without_persistent_storage_gets_snapshots_disabled() {
    let text = fixture("saves-to-nowhere.yaml");
    let fixed = fix(&text, &["--profile", "cache"]);
    let added = &args(&fixed[1])[2..];
    assert_eq!(added, ["--save", "", "--maxmemory", "384mb", "--maxmemory-policy", "allkeys-lru"]);
    for (name, program) in servers_at_hand("cache_without_persistent_storage_gets_snapshots_disabled") {
        assert_eq!(Redis::start_as(&program, added, "").cli(&["config", "get", "save"]).trim(), "save", "{name}");
    }
    for (profile, stops_saving) in [("baseline", true), ("production", false)] {
        assert_eq!(args(&fix(&text, &["--profile", profile])[1]).contains(&"--save"), stops_saving, "{profile}");
    }
    assert!(piped(&["check", "-", "--profile", "cache"], text).out.contains("queues can lose jobs"));
}

#[test]
fn a_master_and_its_replica_get_a_buffer_that_fits() {
    let text = fixture("replica-buffer.yaml");
    // Only its replica shows that the second master forks.
    let diskless = text.replacen("args: [", "args: [--save, '', ", 1);
    for text in [text, diskless] {
        for set in fix(&text, &["--profile", "resilient"]).iter().filter(|object| object["kind"] == "StatefulSet") {
            let words = args(set).join(" ");
            assert!(words.contains("--maxmemory 116mb") && words.contains("limit replica 64mb 0 0"), "{words}");
        }
    }
}

#[test]
fn the_webhook_expects_replicas_of_a_master_by_its_name() {
    for (name, maxmemory) in [("cart", "152mb"), ("cart-master", "116mb")] {
        let manifest = statefulset(name).namespace("shop").limit("256Mi").args(&["--save", ""]).build();
        let (stored, _) = namespace("resilient", "").apply(&manifest, None);
        assert!(args(&stored).contains(&maxmemory), "{stored}");
    }
}

#[test]
fn all_values_follow_the_limit_through_every_delivery_and_mode() {
    for mode in [Mode::Enforce, Mode::Warn] {
        for (index, (via, manifest)) in deliveries("256Mi").into_iter().enumerate() {
            let (mut namespace, manifest) = (namespace("cache", EVERYTHING), manifest.build());
            let (first, _) = namespace.apply(&manifest, None);
            assert_eq!(effective(&namespace, &first), "152mb | 64mb 0 0 | 25mb 6400kb 60 | ", "{via}");
            let mark = plimsoll::patch::ownership::still_owned(&first);
            assert_eq!(mark.entries.values().filter(|it| it.via.as_ref().unwrap().starts_with(via)).count(), 4);
            namespace.policies = namespace.policies.clone().capped(mode);
            assert_eq!(namespace.apply(&manifest, Some(&first)).0, first, "{via}: the same manifest");

            let limited = |limit: &str| deliveries(limit)[index].1.clone().build();
            let (small, _) = namespace.apply(&limited("128Mi"), Some(&first));
            assert_eq!(effective(&namespace, &small), "72mb | 32mb 0 0 | 12mb 3mb 60 | ", "{via} {mode:?}");
            let (large, _) = namespace.apply(&limited("1Gi"), Some(&small));
            assert!(effective(&namespace, &large).ends_with("mb | 256mb 0 0 | - | "), "{via} {mode:?}");

            let mut undo = Value::clone(&large);
            undo["spec"]["template"] = first["spec"]["template"].clone();
            for back in [&manifest, &undo] {
                let (back, _) = namespace.apply(back, Some(&large));
                assert_eq!(effective(&namespace, &back), effective(&namespace, &first), "{via} {mode:?}");
            }
        }
    }
}

#[test]
fn fix_writes_maxmemory_and_buffer_limits_through_every_delivery() {
    let conf = in_namespace(config_map("conf", "hz 10\n"), "shop");
    for (via, manifest) in deliveries("128Mi") {
        let text = [&manifest.build(), &conf].map(|object| serde_saphyr::to_string(object).unwrap()).join("---\n");
        for (options, wanted) in [
            (["--profile", "resilient"], "55mb | 32mb 0 0 | 12mb 3mb 60 | -"),
            (["--profile", "baseline"], "96mb | - | - | "),
        ] {
            let (fixed, mut namespace) = (fix(&text, &options), namespace("baseline", ""));
            namespace.snapshot.insert_object(Arc::new(fixed[1].clone()));
            assert_eq!(effective(&namespace, &fixed[0]), wanted, "{via} {options:?}");
        }
    }
}

#[test]
fn a_config_map_gets_the_buffers_with_its_maxmemory() {
    let mut namespace = namespace("resilient", "delivery: configmap");
    let reader = with_file(set("128Mi")).args(&["/conf/redis.conf"]).build();
    namespace.snapshot.insert_workloads("shop", &Seen::Found(vec![Arc::new(reader)]));
    let manifest = in_namespace(config_map("conf", "hz 10\n"), "shop");
    let (stored, _) = namespace.apply(&manifest, None);
    let lines = "hz 10\nclient-output-buffer-limit pubsub 12mb 3mb 60\nclient-output-buffer-limit replica 32mb 0 0\n\
                 maxmemory 55mb\n";
    assert_eq!(stored["data"]["redis.conf"], lines);
    assert_eq!(namespace.apply(&manifest, Some(&stored)).0, stored);
}

#[test]
fn user_buffer_class_is_kept_and_the_other_class_is_still_patched() {
    let own = ["--client-output-buffer-limit", "slave", "0", "0", "0"];
    let mut namespace = namespace("resilient", "");
    let (first, _) = namespace.apply(&set("256Mi").build(), None);
    let manifest = set("256Mi").args(&own).build();
    let (stored, _) = namespace.apply(&manifest, Some(&first));
    assert_eq!(effective(&namespace, &stored), "116mb | 0 0 0 | 25mb 6400kb 60 | -");
    assert_eq!(namespace.apply(&manifest, Some(&stored)).0, stored);
    let (crowded, _) = namespace.apply(&set("256Mi").args(&["--maxmemory", "190mb"]).build(), Some(&first));
    assert_eq!(effective(&namespace, &crowded), "190mb | - | 25mb 6400kb 60 | -", "no room for a replica's buffer");
}

#[test]
fn switching_to_resilient_causes_no_restart_and_lowers_no_maxmemory() {
    let manifest = |limit: &str| with_claim(set(limit)).build();
    let (stored, _) = namespace("production", "").apply(&manifest("256Mi"), None);
    let mut namespace = namespace("resilient", "");
    assert_eq!(namespace.apply(&manifest("256Mi"), Some(&stored)).0, stored);
    for (update, wanted) in [
        (restarted(&manifest("256Mi")), "192mb | - | - | -"),
        (manifest("300Mi"), "192mb | - | - | -"),
        (manifest("512Mi"), "238mb | 128mb 0 0 | - | -"),
    ] {
        let (updated, _) = namespace.apply(&update, Some(&stored));
        assert_eq!(effective(&namespace, &updated), wanted);
    }
}

#[test]
fn an_unseen_configuration_lowers_no_maxmemory_and_keeps_the_buffers() {
    let manifest = with_file(set("256Mi")).args(&["/conf/redis.conf", "--save", ""]).build();
    let mut namespace = namespace("resilient", "");
    let (stored, _) = namespace.apply(&manifest, None);
    namespace.snapshot = plimsoll::kubernetes::Snapshot::new();
    let (updated, _) = namespace.apply(&restarted(&manifest), Some(&stored));
    let [mut before, mut after] = [args(&stored), args(&updated)];
    assert!(before.contains(&"152mb"), "{before:?}");
    before.sort_unstable();
    after.sort_unstable();
    assert_eq!(after, before);
}

#[test]
fn snapshots_stay_enabled_on_running_servers_and_mounted_volumes() {
    let mut namespace = namespace("cache", "");
    let running = Arc::new(set("128Mi").build());
    let (updated, verdict) = namespace.apply(&restarted(&running), Some(&running));
    assert_eq!((effective(&namespace, &updated).as_str(), verdict.warnings.len()), ("96mb | - | - | -", 0));

    let on_empty_dir = set("1Gi").volume("data", "/data", json!({"emptyDir": {}})).build();
    let (stored, verdict) = namespace.apply(&on_empty_dir, None);
    assert!(effective(&namespace, &stored).ends_with("| -") && warns_of(&verdict, "snapshot-not-kept"));

    let (first, _) = namespace.apply(&set("1Gi").build(), None);
    let claimed = set("1Gi").volume("data", "/data", json!({"persistentVolumeClaim": {"claimName": "data"}}));
    let unseen = claimed.clone().args(&["/etc/unseen.conf"]);
    for mode in [Mode::Enforce, Mode::Warn] {
        namespace.policies = namespace.policies.clone().capped(mode);
        for manifest in [claimed.clone().build(), unseen.clone().build()] {
            let (updated, _) = namespace.apply(&manifest, Some(&first));
            assert!(args(&first).contains(&"--save") && !args(&updated).contains(&"--save"), "{mode:?} {updated}");
        }
    }
}

#[test]
fn child_pod_buffer_limits_follow_its_memory_limit() {
    let mut namespace = namespace("resilient", "");
    let (stored, _) = namespace.apply(&set("128Mi").build(), None);
    let owner = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "cache", "controller": true});
    let mut pod = set("256Mi").args(&args(&stored)).build_pod();
    pod["metadata"]["ownerReferences"] = json!([owner]);
    let patch = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(pod.clone()), None)).patch;
    json_patch::patch(&mut pod, &patch).unwrap();
    assert_eq!(effective(&namespace, &pod), "116mb | 64mb 0 0 | 25mb 6400kb 60 | -");
}

#[test]
fn custom_resources_get_maxmemory_and_buffer_limits_in_their_fields() {
    for (name, block, field) in [
        ("failover", "redis", "/spec/redis/command"),
        ("scripted", "redis", "/spec/redis/customConfig"),
        ("single", "kubernetesConfig", "/spec/redisConfig/dynamicConfig"),
        ("nodes", "", "/spec/config"),
    ] {
        let limited = |limit: &str| {
            let amounts = format!("resources: {{requests: {{memory: {limit}}}, limits: {{memory: {limit}}}}}");
            let spec = if block.is_empty() { amounts } else { format!("{block}: {{{amounts}}}") };
            edited(&resource(name), &format!("spec: {{{spec}}}"))
        };
        let words = |object: &Value| {
            let text = object.pointer(field).unwrap().to_string();
            text.split(['"', ',', ':']).filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
        };
        let mut namespace = namespace("resilient", "");
        let (first, _) = namespace.apply(&limited("256Mi"), None);
        assert_eq!(namespace.apply(&limited("256Mi"), Some(&first)).0, first, "{name}");
        let fixed = fix(&serde_saphyr::to_string(&limited("256Mi")).unwrap(), &["--profile", "resilient"]);
        for part in ["maxmemory 116mb", "output-buffer-limit ", " replica 64mb 0 0", " pubsub 25mb 6400kb 60"] {
            assert!(words(&first).contains(part) && words(&fixed[0]).contains(part), "{name}: {first} {}", fixed[0]);
        }
        for mode in [Mode::Enforce, Mode::Warn] {
            namespace.policies = Policies::clone(&namespace.policies).capped(mode);
            let small = words(&namespace.apply(&limited("128Mi"), Some(&first)).0);
            for part in ["maxmemory 55mb", "output-buffer-limit ", " replica 32mb 0 0", " pubsub 12mb 3mb 60"] {
                assert!(small.contains(part) && !small.contains("64mb"), "{name} {mode:?}: {small}");
            }
        }
    }
}

#[test]
fn generated_values_keep_the_order_of_the_arguments() {
    let manifest = set("128Mi").args(&["--requirepass", "hunter2"]).build();
    let (stored, _) = namespace("cache", EVERYTHING).apply(&manifest, None);
    let answer = piped(&["generate", "values", "-"], stored.to_string());
    let appended: Vec<&str> = answer.out.split('`').skip(1).step_by(2).collect();
    assert_eq!(appended.join(" ").replace("\"\"", ""), args(&stored)[2..].join(" "), "{}", answer.err);
    assert!(answer.code == 1 && answer.err.contains("maxmemory of StatefulSet shop/cache"), "{}", answer.err);
    assert!(!answer.out.contains("hunter2") && !answer.err.contains("hunter2"));
}

#[test]
fn generated_values_include_arguments_that_reference_a_password_variable() {
    let manifest = set("128Mi").args(&["--requirepass", "$(REDISCLI_AUTH)"]).build();
    let (stored, _) = namespace("cache", EVERYTHING).apply(&manifest, None);
    let answer = piped(&["generate", "values", "-"], stored.to_string());
    assert_eq!((answer.code, args(&documents(&answer.out)[0])), (0, args(&stored)), "{}", answer.err);
}

/// Returns the object that `kubectl apply` sends.
fn applied(manifest: &Value) -> Value {
    let mut object = manifest.clone();
    object["metadata"]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"] = manifest.to_string().into();
    object
}

#[test]
fn adopted_server_gets_options_in_the_same_order_as_fix() {
    let adopted = "{metadata: {annotations: {plimsoll.dev/adopt: 'true'}}}";
    for manifest in [set("256Mi"), set("128Mi").command(&["sh", "-c", "exec redis-server --hz 10"])] {
        let running = Arc::new(edited(&with_claim(manifest).build(), adopted));
        let (stored, _) = Namespace::with_only("resilient", &RULES).apply(&restarted(&running), Some(&running));
        let fixed = fix(&running.to_string(), &["--profile", "resilient"]).remove(0);
        assert!(fixed.to_string().contains("pubsub") && fixed.to_string().contains("replica"));
        for field in ["command", "args"] {
            assert_eq!(stored.pointer(CONTAINER).unwrap()[field], fixed.pointer(CONTAINER).unwrap()[field]);
        }
    }
}

#[test]
fn env_and_script_deliveries_keep_the_stored_option_order() {
    let subscriber = " --client-output-buffer-limit pubsub 25mb 6400kb 60";
    let replica = " --client-output-buffer-limit replica 64mb 0 0";
    for (_, manifest) in deliveries("256Mi").into_iter().filter(|(via, _)| ["env:", "script"].contains(via)) {
        let (manifest, mut namespace) = (with_claim(manifest).build(), namespace("resilient", ""));
        let created = namespace.apply(&manifest, None).0.to_string();
        let older = created.replace(&format!("{subscriber}{replica}"), &format!("{replica}{subscriber}"));
        assert_ne!(older, created);
        let older: Arc<Value> = Arc::new(serde_json::from_str(&older).unwrap());
        let mut own = manifest.clone();
        own["spec"] = serde_json::from_str::<Value>(&created).unwrap()["spec"].take();
        let (first, _) = namespace.apply(&applied(&own), Some(&older));
        assert_eq!(first["spec"], older["spec"]);
        assert_eq!(namespace.apply(&applied(&own), Some(&first)).0, first);
    }
}

#[test]
fn taking_over_values_in_another_order_causes_no_restart() {
    let mut namespace = namespace("resilient", "");
    let (created, _) = namespace.apply(&with_claim(set("256Mi")).build(), None);
    let written = args(&created);
    let manifest = with_claim(set("256Mi")).args(&written).build();
    // Release 0.5.0 gave an adopted server the two buffer limits in this order.
    let mut older = Value::clone(&created);
    older.pointer_mut(CONTAINER).unwrap()["args"] = json!([&written[..2], &written[7..], &written[2..7]].concat());
    let older = Arc::new(older);

    let (first, _) = namespace.apply(&applied(&manifest), Some(&older));
    assert_eq!(first["spec"], older["spec"]);
    let (second, _) = namespace.apply(&applied(&manifest), Some(&first));
    assert_eq!(second, first);
    let told =
        namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(applied(&manifest)), Some(&first))).warnings;
    assert!(told[0].ends_with("replica, --client-output-buffer-limit pubsub"), "{told:?}");
    let (rolled, _) = namespace.apply(&applied(&restarted(&manifest)), Some(&second));
    assert_eq!(args(&rolled), written);
}

#[test]
fn size_offers_the_buffers_in_place_of_a_larger_limit() {
    let size =
        |data: &str| piped(&["size", "--data", data, "--topology", "replication", "--profile", "production"], "").out;
    let offer = "A limit of 152Mi is enough with `client-output-buffer-limit replica 38mb 0 0` and \
                 `client-output-buffer-limit pubsub 15mb 3840kb 60`";
    assert!(size("51Mi").contains(offer), "{}", size("51Mi"));
    assert!(!size("4Gi").contains("resilient"));
}

#[test]
fn an_own_maxmemory_is_denied_only_above_the_ratio() {
    const RULE: &str = "maxmemory-above-ratio";
    let namespace = || Namespace::with_only("resilient", &[RULE, "maxmemory-missing"]);
    let with = |args: &[&str]| with_claim(set("2Gi")).args(args).build();
    let guide = with(&["--maxmemory", "1536mb"]);
    let (stored, verdict) = namespace().apply(&guide, None);
    assert!(verdict.denial.is_none() && warns_of(&verdict, RULE), "{verdict:?}");
    assert_eq!(args(&namespace().apply(&with(&[]), None).0), ["--maxmemory", "969mb"]);
    // Without snapshots the excess over the advised value shrinks, which must not excuse it.
    let above = with(&["--maxmemory", "1537mb", "--save", ""]);
    for old in [None, Some(&stored)] {
        assert!(namespace().apply(&above, old).1.denial.is_some_and(|denial| denial.contains("allows 1536mb")));
    }
}
