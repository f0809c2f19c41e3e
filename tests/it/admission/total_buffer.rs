//! `maxmemory-clients` under the default settings: who gets it, how it follows the limit, and when it is taken out again.

use std::sync::Arc;

use plimsoll::kubernetes::Seen;
use plimsoll::policy::Mode;
use plimsoll::workload::Workload;
use serde_json::{Value, json};

use crate::servers::live::servers_at_hand;
use crate::support::namespace::Namespace;
use crate::support::operators::{edited, resource};
use crate::support::plans::{as_run, writing_to};
use crate::support::redis::Redis;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, config_map, in_namespace, statefulset};

const DIRECTIVE: &str = "maxmemory-clients";
const RULE: &str = "total-buffer-not-sized";
const REDIS_6: &str = "redis:6.2.14";

fn shop_with(spec: Value) -> Namespace {
    let mut shop = Namespace::under(TestSettings::recommended().policies_with(spec));
    shop.snapshot.insert_object(Arc::new(in_namespace(config_map("conf", "hz 10\n"), "shop")));
    shop
}

fn shop() -> Namespace {
    shop_with(json!({}))
}

fn set(limit: &str) -> StatefulSet {
    statefulset("cart").namespace("shop").limit(limit).claim("data", "/data", "8Gi")
}

fn with_file(set: StatefulSet) -> StatefulSet {
    set.volume("conf", "/conf", json!({"configMap": {"name": "conf"}}))
}

/// Returns a server that gets its directives in `args`, one in its script, and one in an overlay.
fn deliveries(limit: &str) -> [StatefulSet; 3] {
    [
        set(limit),
        set(limit).command(&["sh", "-c", "exec redis-server --hz 10"]),
        with_file(set(limit)).command(&["sh", "-c", "exec redis-server /conf/redis.conf"]),
    ]
}

/// Returns the value that a Pod of the workload starts with; `-` if it has none.
fn read_total(shop: &Namespace, workload: &Value) -> String {
    let model = Workload::read(&as_run(shop, workload), &shop.snapshot).unwrap();
    let config = model.servers().next().unwrap().config.as_ref().unwrap();
    config.directive(DIRECTIVE).value().map_or("-".to_owned(), |setting| setting.value.clone())
}

fn has_directive(object: &Value) -> bool {
    object["spec"].to_string().contains(DIRECTIVE)
}

#[test]
fn it_follows_the_limit_and_leaves_with_the_image() {
    for (place, mode) in [("workload", Mode::Enforce), ("workload", Mode::Warn), ("pods", Mode::Enforce)] {
        for (first, larger) in deliveries("64Mi").into_iter().zip(deliveries("256Mi")) {
            let mut shop = Namespace { policies: writing_to(TestSettings::recommended(), place), ..shop() };
            let (created, _) = shop.apply(&first.build(), None);
            assert_eq!(read_total(&shop, &created), "20mb", "{created}");
            shop.policies = shop.policies.clone().capped(mode);
            let (raised, _) = shop.apply(&larger.clone().build(), Some(&created));
            assert_eq!(read_total(&shop, &raised), "92mb", "{place} {mode:?} {raised}");

            // `kubectl set image` sends the owned values along, and an apply does not.
            let mut in_place = Value::clone(&raised);
            in_place["spec"]["template"]["spec"]["containers"][0]["image"] = json!(REDIS_6);
            for older in [in_place, larger.image(REDIS_6).build()] {
                let (stored, verdict) = shop.apply(&older, Some(&raised));
                let run = as_run(&shop, &stored);
                assert!(
                    !has_directive(&run) && run["spec"].to_string().contains("maxmemory"),
                    "{place} {mode:?} {run}"
                );
                assert!(!verdict.denial.unwrap_or_default().contains("config-not-accepted"));
            }
        }
    }
}

#[test]
fn it_leaves_with_the_image_although_the_configuration_is_unread() {
    let manifest = with_file(set("256Mi")).args(&["/conf/redis.conf"]);
    for (image, stays) in [("redis:7.4.11", true), (REDIS_6, false), ("redis:latest", false)] {
        let mut shop = shop();
        let (created, _) = shop.apply(&manifest.clone().build(), None);
        shop.snapshot = plimsoll::kubernetes::Snapshot::new();
        let (updated, _) = shop.apply(&manifest.clone().image(image).build(), Some(&created));
        assert_eq!(has_directive(&updated), stays, "{updated}");
    }
}

#[test]
fn a_running_server_gets_it_only_at_a_rollout_and_under_the_newest_pin() {
    let manifest = set("256Mi");
    let mut pinned = shop_with(json!({"ruleset": "0.11"}));
    let (stored, verdict) = pinned.apply(&manifest.clone().build(), None);
    assert!(!has_directive(&stored) && verdict.denial.is_none());
    assert!(verdict.warnings.concat().contains(RULE), "{verdict:?}");

    let mut shop = shop();
    assert_eq!(shop.apply(&manifest.clone().build(), Some(&stored)).0["spec"], stored["spec"]);
    let (rolled, _) = shop.apply(&manifest.image("redis:7.4.11").build(), Some(&stored));
    assert_eq!(read_total(&shop, &rolled), "92mb");
}

#[test]
fn the_value_of_the_owner_stays() {
    let mut shop = shop();
    let (created, _) = shop.apply(&set("256Mi").build(), None);
    for own in ["0", "5%"] {
        let manifest = set("256Mi").args(&["--maxmemory-clients", own]).build();
        let (stored, _) = shop.apply(&manifest, Some(&created));
        assert_eq!(read_total(&shop, &stored), own);
    }
}

#[test]
fn it_cuts_no_subscriber_buffer_of_the_owner_that_the_limit_holds() {
    for (buffer, total) in [("pubsub 256mb 0 0", "-"), ("pubsub 128mb 0 0", "188mb"), ("pubsub 1gb 0 0", "188mb")] {
        let manifest = set("512Mi").args(&["--maxmemory", "40mb", "--client-output-buffer-limit", buffer]);
        let mut shop = shop();
        let (stored, _) = shop.apply(&manifest.build(), None);
        assert_eq!(read_total(&shop, &stored), total, "{buffer}");
    }
}

#[test]
fn a_private_image_gets_it_only_if_it_is_declared_like_a_known_one() {
    let manifest = set("256Mi").image("registry.example.com/team/redis:7.4.2").args(&["redis-server"]).build();
    assert!(!has_directive(&shop().apply(&manifest, None).0));
    let images = json!([{"match": "registry.example.com/team/redis", "like": "redis"}]);
    assert!(has_directive(&shop_with(json!({"images": images})).apply(&manifest, None).0));
}

#[test]
fn a_config_map_never_gets_it() {
    let mut shop = shop_with(json!({"delivery": "configmap"}));
    let reader = with_file(set("128Mi")).args(&["/conf/redis.conf"]).build();
    shop.snapshot.insert_workloads("shop", &Seen::Found(vec![Arc::new(reader)]));
    let (stored, _) = shop.apply(&in_namespace(config_map("conf", "hz 10\n"), "shop"), None);
    let text = stored["data"]["redis.conf"].as_str().unwrap();
    assert!(text.contains("maxmemory 55mb") && !text.contains(DIRECTIVE), "{text}");
}

#[test]
fn an_operator_sends_it_only_to_servers_that_accept_it() {
    let with_tag = |tag: &str| {
        edited(&resource("single"), &format!("spec: {{kubernetesConfig: {{image: 'quay.io/opstree/redis:{tag}'}}}}"))
    };
    let mut shop = shop();
    let mut stored = None;
    // The change from 6 to 7 would reach the Pods that still run 6.
    for (tag, has_it) in [("v7.0.15", true), ("v6.2.14", false), ("v7.0.15", false), ("v7.2.4", true)] {
        let (updated, _) = shop.apply(&with_tag(tag), stored.as_ref());
        assert_eq!(has_directive(&updated), has_it, "{tag}: {updated}");
        stored = Some(updated);
    }
    // The default image of this operator was Redis 6 for a long time.
    assert!(!has_directive(&shop.apply(&resource("scripted"), None).0));
}

#[test]
fn each_real_server_starts_with_what_its_image_gets() {
    for (name, program) in servers_at_hand("each_real_server_starts_with_what_its_image_gets") {
        let (product, version) = name.split_once('-').unwrap();
        let image = if product == "valkey" { format!("valkey/valkey:{version}") } else { format!("redis:{version}") };
        let mut shop = shop();
        let (created, _) = shop.apply(&set("64Mi").build(), None);
        let changed = set("64Mi").image(&image).command(&[&format!("{product}-server")]);
        let (stored, _) = shop.apply(&changed.build(), Some(&created));
        let args = stored["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
        let args: Vec<&str> = args.iter().map(|word| word.as_str().unwrap()).collect();
        let total = Redis::start_as(&program, &args, "").cli(&["config", "get", DIRECTIVE]);
        assert_eq!(total.contains(&(20 << 20).to_string()), !version.starts_with('6'), "{name}: {total}");
    }
}
