//! The answers to the deploys after which a server's own configuration is unknown.

use serde_json::{Value, json};

use super::site::{Image, Manifest, Memory, Site, Unread};
use crate::support::api_in_memory::{ApiInMemory, Call};
use crate::support::command::piped;
use crate::support::settings::TestSettings;

const DEFAULTS: Memory = Memory { limit: Some(512), request: Some(512), maxmemory: Some(238) };
const OVERRIDES: &str = "the added maxmemory 238mb overrides any in the configuration of container redis";

fn with_file() -> Manifest {
    Manifest { unread: Unread::File, ..Manifest::default() }
}

/// A server with a file from a Secret, as 0.9.0 stored it.
fn patched_despite_file() -> Site {
    let mut site = Site::running(TestSettings::recommended(), "workload", with_file());
    site.stored = serde_json::from_str(include_str!("../../../fixtures/unread/patched-by-0.9.0.json")).unwrap();
    site.set_ready_pods(1);
    site
}

fn audit(workload: &Value) -> String {
    let flags = TestSettings::recommended().flags();
    let mut words = vec!["audit", "-A", "--from-dump", "-"];
    words.extend(flags.iter().map(String::as_str));
    piped(&words, workload.to_string()).out
}

#[test]
fn new_server_with_an_unread_file_is_refused_for_its_limit() {
    let api = ApiInMemory::new(TestSettings::recommended().policies());
    let denial = api.admit(&with_file().build(), Call::default()).denial.unwrap();
    assert!(denial.contains("memory-limit-missing") && denial.contains("can't read its configuration"), "{denial}");
    let api = ApiInMemory::new(TestSettings::profile("baseline").policies());
    let admitted = api.admit(&with_file().build(), Call::default());
    assert_eq!((admitted.denial, &admitted.object["spec"]), (None, &with_file().build()["spec"]));
    assert!(admitted.warnings[0].contains("cart gets no memory limit and no maxmemory"), "{:?}", admitted.warnings);
}

#[test]
fn values_that_were_written_or_adopted_despite_a_file_stay() {
    for mut site in [patched_despite_file(), Site::adopted("workload", with_file())] {
        let before = site.stored["spec"].clone();
        for tool in ["kubectl-client-side-apply", "helm"] {
            assert_eq!(site.apply(with_file(), tool).denial, None);
            assert_eq!((site.replace(tool).denial, &site.stored["spec"]), (None, &before));
        }
        assert_eq!(Memory::of(&site.next_pod()).maxmemory, Some(238));
        assert!(audit(&site.stored).contains(OVERRIDES), "{}", audit(&site.stored));
        for patch_release in [1, 2] {
            let answer = site.apply(Manifest { patch_release, ..with_file() }, "helm");
            assert!(answer.denial.is_none() && answer.warnings.join("\n").contains(OVERRIDES), "{answer:?}");
            assert_eq!(Memory::of(&site.stored["spec"]["template"]), DEFAULTS);
        }
        let warnings = site.restart().warnings;
        assert!(warnings[0].contains(OVERRIDES), "{warnings:?}");
    }
}

#[test]
fn audit_of_many_workloads_names_those_that_are_overridden() {
    let mut other = Manifest::store(1024).build();
    other["metadata"]["name"] = "other".into();
    for write_to in ["workload", "pods"] {
        for site in [patched_despite_file(), Site::adopted(write_to, with_file())] {
            let printed = audit(&json!({"apiVersion": "v1", "kind": "List", "items": [site.stored, other]}));
            assert!(printed.contains("The added maxmemory of StatefulSet shop/cart (238mb) overrides"), "{printed}");
        }
    }
}

#[test]
fn higher_limit_brings_no_advice_to_raise_the_overriding_value() {
    let mut site = patched_despite_file();
    let warnings = site.apply(Manifest { limit: Some(3072), ..with_file() }, "helm").warnings.join("\n");
    assert!(warnings.contains("then loses its keys") && !warnings.contains("fixed-while"), "{warnings}");
}

#[test]
fn opt_out_hands_the_maxmemory_over_for_good() {
    let mut site = Site::adopted("workload", with_file());
    site.apply(Manifest { limit: Some(3072), ..with_file() }, "helm");
    assert_eq!(Memory::of(&site.next_pod()).maxmemory, Some(238));
    assert_eq!(site.annotate("kubectl-annotate", &json!({"plimsoll.dev/opt-out": "true"})).denial, None);
    assert_eq!(Memory::of(&site.next_pod()).maxmemory, None);
    site.annotate("kubectl-annotate", &json!({"plimsoll.dev/opt-out": null}));
    assert_eq!(site.restart().denial, None);
    assert_eq!(Memory::of(&site.next_pod()).maxmemory, None);
    assert!(!audit(&site.stored).contains("overrides"));
}

#[test]
fn adoption_does_not_return_after_the_owner_has_had_a_maxmemory() {
    let mut site = Site::adopted("workload", Manifest::store(1024));
    site.apply(Manifest { maxmemory: Some(700), ..Manifest::store(1024) }, "helm");
    for patch_release in [0, 1] {
        let answer = site.apply(Manifest { unread: Unread::File, patch_release, ..Manifest::store(1024) }, "helm");
        assert_eq!((answer.denial, Memory::of(&site.next_pod()).maxmemory), (None, None));
    }
}

#[test]
fn update_that_leaves_no_place_is_refused() {
    let copy = "`{match: registry.example.com/redis, like: redis}` to `images`";
    for (before, image, unread, way_out) in [
        (Image::BareRedis, Image::Copy, Unread::Nothing, copy),
        (Image::BareRedis, Image::HardenedCopy, Unread::Nothing, "{match: example/dhi-redis, like: "),
        (Image::Bitnami, Image::Bitnami, Unread::EnvFrom, "limit of your own"),
        (Image::Bitnami, Image::Bitnami, Unread::Variable, "limit of your own"),
    ] {
        let manifest = Manifest { image: before, ..Manifest::store(1024) };
        for mut site in [Site::created("workload", manifest), Site::adopted("workload", manifest)] {
            let denial = site.apply(Manifest { image, unread, ..manifest }, "helm").denial.unwrap_or_default();
            for words in ["its maxmemory 481mb", "plimsoll.dev/opt-out", way_out] {
                assert!(denial.contains(words), "{image:?} {unread:?}: {denial}");
            }
        }
    }
}

#[test]
fn each_way_out_of_that_refusal_is_admitted() {
    let bare = Manifest { image: Image::BareRedis, ..Manifest::default() };
    let moved = Manifest { image: Image::Copy, ..bare };
    let mut site = Site::created("workload", bare);
    let entry = json!({"images": [{"match": "registry.example.com/redis", "like": "redis"}]});
    site.api = ApiInMemory::new(TestSettings::recommended().policies_with(entry));
    assert_eq!((site.apply(moved, "helm").denial, Memory::of(&site.next_pod())), (None, DEFAULTS));

    let site = Site::created("workload", bare);
    let mut opted_out = Manifest { limit: Some(1024), ..moved }.build();
    opted_out["metadata"]["annotations"] = json!({"plimsoll.dev/opt-out": "true"});
    let mut removed = bare.build();
    removed["spec"]["template"]["spec"]["containers"][0]["image"] = "memcached:1.6".into();
    for manifest in [Manifest { maxmemory: Some(200), ..moved }.build(), opted_out, removed] {
        assert_eq!(site.api.admit(&manifest, Call::update(&site.stored, "helm")).denial, None, "{manifest}");
    }
}

#[test]
fn valkey_with_unread_flags_has_its_maxmemory_in_args() {
    let plain = Manifest { image: Image::Valkey, ..Manifest::store(1024) };
    let has_args = |site: &Site, maxmemory: &str| {
        let server = site.next_pod()["spec"]["containers"][0].clone();
        server["args"].to_string().contains(&format!(r#""--maxmemory","{maxmemory}""#))
            && !server["env"].to_string().contains("maxmemory")
    };
    for unread in [Unread::EnvFrom, Unread::Variable] {
        let manifest = Manifest { unread, ..plain };
        let mut site = Site::created("workload", manifest);
        assert!(has_args(&site, "481mb"), "{}", site.stored);
        let warnings = site.apply(Manifest { limit: Some(2048), request: Some(2048), ..manifest }, "helm").warnings;
        assert!(has_args(&site, "969mb") && !warnings.join("\n").contains("overrides"), "{warnings:?} {}", site.stored);
        // Its flags may hold a maxmemory above the default limit.
        let unlimited = Manifest { limit: None, request: None, ..manifest };
        assert!(site.api.admit(&unlimited.build(), Call::default()).denial.is_some());
    }
    let mut site = Site::created("workload", plain);
    assert_eq!(site.apply(Manifest { unread: Unread::EnvFrom, ..plain }, "helm").denial, None);
    assert!(has_args(&site, "481mb"), "{}", site.stored);
}

#[test]
fn valkey_with_flags_in_a_config_map_gets_args() {
    let mut manifest = Manifest { image: Image::Valkey, ..Manifest::store(1024) }.build();
    manifest["spec"]["template"]["spec"]["containers"][0]["envFrom"] = json!([{"configMapRef": {"name": "flags"}}]);
    for (flags, maxmemory) in [("--hz 20", Some(481)), ("--maxmemory 0", None)] {
        let api = ApiInMemory::new(TestSettings::recommended().policies());
        api.put(&json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "flags"},
            "data": {"VALKEY_EXTRA_FLAGS": flags}}));
        let admitted = api.admit(&manifest, Call::default());
        assert_eq!(Memory::of(&admitted.object["spec"]["template"]).maxmemory, maxmemory, "{flags}");
        assert_eq!(admitted.denial.is_none(), maxmemory.is_some(), "{admitted:?}");
    }
}

#[test]
fn adopted_pod_keeps_its_maxmemory_if_a_webhook_has_renamed_its_image() {
    for (image, is_deployment) in [(Image::BareRedis, false), (Image::BareRedis, true), (Image::Bitnami, false)] {
        let site = Site::adopted("workload", Manifest { is_deployment, image, ..Manifest::store(1024) });
        for (renamed, is_same) in [("registry.example.com/redis:7.4.11", true), ("example.com/other-redis:7", false)] {
            let rename = |mut pod: Value| {
                pod["spec"]["containers"][0]["image"] = renamed.into();
                pod
            };
            let expected = if is_same { site.next_pod() } else { site.pod_from_template() };
            assert_eq!(site.admit_pod(&rename(site.pod_from_template()))["spec"], rename(expected)["spec"]);
        }
    }
}

#[test]
fn adopted_pod_gets_nothing_over_a_config_map_that_is_missing_for_the_moment() {
    let mut site = Site::adopted("workload", Manifest { limit: Some(1024), ..with_file() });
    site.stored["spec"]["template"]["spec"]["volumes"] = json!([{"name": "settings", "configMap": {"name": "cart"}}]);
    site.api.put(&site.stored);
    assert_eq!(Memory::of(&site.next_pod()).maxmemory, None);
}
