//! Single updates that would end a server's bound, or lose the keys of a declared queue or store.

use std::fs;

use serde_json::{Value, json};

use crate::support::api_in_memory::{Admitted, ApiInMemory, Call};
use crate::support::command::{piped, root};
use crate::support::plans::{child_of, writing_to};
use crate::support::releases::documents;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{config_map, headless_service, in_namespace, read_memory, statefulset};

const SERVER: &str = "/spec/template/spec/containers/0";

fn read_text(name: &str) -> String {
    fs::read_to_string(root().join(format!("tests/fixtures/last-bound/{name}.yaml"))).unwrap()
}

fn start() -> ApiInMemory {
    let api = ApiInMemory::new(writing_to(TestSettings::recommended(), "workload"));
    api.put(&headless_service("cart"));
    api
}

/// Stores a workload whose rollout has finished.
fn run(api: &ApiInMemory, mut workload: Value) -> Value {
    workload["status"] = json!({"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1, "readyReplicas": 1});
    workload["metadata"]["namespace"] = "shop".into();
    api.put(&workload);
    workload
}

#[track_caller]
fn admit(api: &ApiInMemory, manifest: &Value, stored: Option<&Value>) -> Value {
    let admitted = send(api, manifest, stored);
    assert_eq!(admitted.denial, None);
    run(api, admitted.object)
}

fn send(api: &ApiInMemory, manifest: &Value, stored: Option<&Value>) -> Admitted {
    api.admit(manifest, Call { old: stored, manager: Some("kubectl-replace"), ..Call::default() })
}

fn edit(workload: &Value, change: &Value) -> Value {
    let mut edited = workload.clone();
    json_patch::merge(edited.pointer_mut(SERVER).unwrap(), change);
    edited
}

fn annotate(object: &Value, annotations: &Value) -> Value {
    let mut annotated = object.clone();
    json_patch::merge(&mut annotated, &json!({"metadata": {"annotations": annotations}}));
    annotated
}

fn next_pod(api: &ApiInMemory, workload: &Value) -> [String; 3] {
    let mut pod = child_of(workload);
    pod["metadata"]["ownerReferences"][0]["name"] = workload["metadata"]["name"].clone();
    read_memory(&api.admit(&pod, Call::default()).object).map(str::to_owned)
}

fn memory_of(workload: &Value) -> [&str; 3] {
    read_memory(&workload["spec"]["template"])
}

#[test]
fn old_manifests_leave_each_server_bounded() {
    let (unfixed, fixed) = (documents(&read_text("unfixed")), documents(&read_text("fixed")));
    let api = start();
    let mut results = Vec::new();
    let mut files = None;
    for (old, new) in unfixed.iter().zip(&fixed) {
        if old["kind"] == "ConfigMap" {
            api.put(new);
            files = Some(old);
            continue;
        }
        let mut restarted = new.clone();
        restarted["spec"]["template"]["metadata"]["annotations"] = json!({"restarted": "1"});
        let stored = admit(&api, &restarted, Some(&run(&api, old.clone())));
        let stored = if let Some(files) = files.take() {
            api.put(files);
            stored
        } else {
            let answer = send(&api, old, Some(&stored));
            if answer.denial.is_some() { stored } else { run(&api, answer.object) }
        };
        results.push(format!("{} {}", old["metadata"]["name"].as_str().unwrap(), next_pod(&api, &stored).join(" ")));
    }
    assert_eq!(
        results,
        [
            "args-none 256Mi 256Mi 116mb",
            "args-high 256Mi 256Mi 100mb",
            "conf-none 256Mi 256Mi 116mb",
            "conf-high 256Mi 256Mi 192mb",
            "no-limit 512Mi 256Mi 100mb"
        ]
    );
}

#[test]
fn reverted_limit_comes_back_and_the_warning_names_both_ways_on() {
    let (api, first) = (start(), documents(&read_text("reverted-limit")).remove(0));
    let created = admit(&api, &first, None);
    let raised = admit(&api, &edit(&first, &json!({"resources": {"limits": {"memory": "2Gi"}}})), Some(&created));
    let reverted = send(&api, &first, Some(&raised));
    assert_eq!(memory_of(&reverted.object), memory_of(&raised));
    let warnings = reverted.warnings.join("\n");
    let raise = warnings.find("kubectl set resources deploy/redis -n shop -c redis --limits=memory=4Gi");
    let exception = warnings.find("--rule maxmemory-missing --rule memory-limit-missing");
    assert!(raise.is_some() && raise < exception, "{warnings}");

    let mut stuck = raised;
    stuck["status"]["readyReplicas"] = 0.into();
    assert_eq!(send(&api, &first, Some(&stuck)).object["spec"], created["spec"]);
}

#[test]
fn limit_that_comes_back_covers_the_request_and_the_maxmemory() {
    let api = start();
    let manifest = statefulset("cart").args(&["--maxmemory", "100mb"]).limit("1Gi").request("128Mi").build();
    let stored = run(&api, manifest.clone());
    for (change, expected) in [
        (json!({"resources": null}), ["1Gi", "128Mi", "100mb"]),
        (json!({"resources": {"limits": null, "requests": {"memory": "3Gi"}}}), ["3Gi", "3Gi", "100mb"]),
        (json!({"resources": {"limits": null}, "args": ["--maxmemory", "900mb"]}), ["1902Mi", "128Mi", "900mb"]),
        (json!({"resources": null, "args": null}), ["1Gi", "128Mi", "481mb"]),
    ] {
        let updated = admit(&api, &edit(&manifest, &change), Some(&stored));
        assert_eq!(memory_of(&updated), expected, "{change}");
        let next = admit(&api, &edit(&edit(&manifest, &change), &json!({"image": "redis:7.4.12"})), Some(&updated));
        assert_eq!(memory_of(&next)[0].replace("1024Mi", "1Gi"), expected[0], "{change}, and the next rollout");
    }
}

#[test]
fn values_that_the_off_switch_took_come_back() {
    let api = start();
    let manifest = statefulset("cart").args(&["--hz", "20"]).container("resources", json!({})).build();
    let created = admit(&api, &manifest, None);
    for lost in [json!({"args": ["--hz", "20"]}), json!({"args": ["--hz", "20"], "resources": null})] {
        let stored = run(&api, edit(&created, &lost));
        assert_eq!(next_pod(&api, &stored)[2], "238mb");
        let next = admit(&api, &edit(&stored, &json!({"image": "redis:7.4.12"})), Some(&stored));
        assert_eq!(memory_of(&next), ["512Mi", "-", "238mb"], "{lost}");
    }
}

#[test]
fn measured_maxmemory_of_a_config_map_bounds_new_pods_until_an_opt_out() {
    let api = start();
    api.put(&config_map("cart", "hz 20\n"));
    let set = statefulset("cart").limit("512Mi").args(&["/conf/redis.conf"]);
    let manifest = set.volume("conf", "/conf", json!({"configMap": {"name": "cart"}})).build();
    assert_eq!(next_pod(&api, &run(&api, manifest.clone()))[2], "-");
    let peak = json!({"time": "2020-01-01T00:00:00Z", "bytes": {"redis": 1}, "maxmemory": {"redis": 300 << 20}});
    let measured = json!({"v": 1, "time": "2020-01-01T00:00:00Z", "data": {}, "peak": peak});
    let stored = run(&api, annotate(&manifest, &json!({"plimsoll.dev/measured": measured.to_string()})));
    let replaced = admit(&api, &manifest, Some(&stored));
    assert_eq!(next_pod(&api, &replaced)[2], "300mb");
    assert_eq!(next_pod(&api, &run(&api, annotate(&replaced, &json!({"plimsoll.dev/opt-out": "true"}))))[2], "-");
}

#[test]
fn renamed_container_keeps_its_values() {
    for write_to in ["workload", "pods"] {
        let api = ApiInMemory::new(writing_to(TestSettings::recommended(), write_to));
        let manifest = statefulset("cart").limit("1Gi").request("128Mi").build();
        let created = admit(&api, &manifest, None);
        for change in [json!({"name": "cache"}), json!({"name": "cache", "image": "redis:7.4.12"})] {
            let renamed = admit(&api, &edit(&manifest, &change), Some(&created));
            assert_eq!(next_pod(&api, &renamed), ["1Gi", "1Gi", "481mb"], "{write_to} {change}");
            assert_eq!(admit(&api, &edit(&manifest, &change), Some(&renamed))["spec"], renamed["spec"]);
            assert_eq!(next_pod(&api, &admit(&api, &manifest, Some(&renamed))), ["1Gi", "1Gi", "481mb"]);
        }
    }
}

#[test]
fn unread_script_needs_a_limit_that_no_update_takes_away() {
    let api = start();
    let mut files = config_map("cart", "appendonly yes\n");
    files["data"]["start.sh"] =
        format!("{}exec redis-server /conf/redis.conf\n", "if [ -n \"$V\" ]; then echo step; fi\n".repeat(5000)).into();
    api.put(&files);
    let set = statefulset("cart").args(&["sh", "/conf/start.sh"]).container("resources", json!({}));
    let unlimited = set.volume("conf", "/conf", json!({"configMap": {"name": "cart"}})).build();
    let limited = edit(&unlimited, &json!({"resources": {"limits": {"memory": "1Gi"}}}));
    assert!(send(&api, &unlimited, None).denial.unwrap().contains("memory-limit-missing"));
    let warnings = send(&api, &limited, None).warnings;
    assert!(warnings[0].contains("cart may be unbounded"), "{warnings:?}");
    let manifests = [&files, &unlimited].map(|object| serde_saphyr::to_string(object).unwrap()).join("---\n");
    let fixed = piped(&["fix", "-", "--ruleset=0.13", "--memory=700Mi"], manifests);
    assert!(fixed.out.contains("memory: 700Mi"), "{}", fixed.err);

    let old = run(&api, unlimited.clone());
    let old = admit(&api, &edit(&unlimited, &json!({"image": "redis:7.4.12"})), Some(&old));
    let stored = admit(&api, &limited, Some(&old));
    for manifest in [&unlimited, &edit(&unlimited, &json!({"image": "redis:7.4.12"}))] {
        assert!(send(&api, manifest, Some(&stored)).denial.unwrap().contains("memory-limit-missing"));
    }
}

#[test]
fn script_that_polls_for_its_master_is_read() {
    let (api, objects) = (start(), documents(&read_text("long-script")));
    api.put(&objects[0]);
    let created = admit(&api, &objects[1], None);
    assert_eq!(memory_of(&created)[0], "512Mi");
    assert!(created["spec"].to_string().contains("maxmemory 238mb"), "{created}");
}

#[test]
fn costly_script_may_write_its_masters_address_on_one_branch() {
    let mut objects = documents(&read_text("long-script"));
    let script = objects[0]["data"]["start.sh"].as_str().unwrap().replace("head -n 1", "tr -d x");
    objects[0]["data"]["start.sh"] = script.replace("exec redis", "echo 'hz 20' >> /data/run.conf\nexec redis").into();
    let model = piped(&["inspect", "-"], json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string()).out;
    assert!(model.contains("maxmemory       unset"), "{model}");
}

fn store(arguments: &[&str]) -> Value {
    let set = statefulset("cart").args(arguments).limit("1Gi").claim("data", "/data", "8Gi").build();
    annotate(&set, &json!({"plimsoll.dev/purpose": "store"}))
}

#[test]
fn declared_store_loses_keys_only_with_consent_or_by_a_rollback() {
    let api = start();
    let first = store(&["--appendonly", "yes", "--save", ""]);
    let created = admit(&api, &first, None);
    for arguments in [
        &["--appendonly", "no", "--save", ""][..],
        &["--appendonly", "yes", "--save", "", "--appenddirname", "other"],
        &["--appendonly", "yes", "--save", "", "--dir", "/tmp"],
        &["--appendonly", "yes", "--save", "", "--maxmemory-policy", "allkeys-lru"],
    ] {
        let denial = send(&api, &store(arguments), Some(&created)).denial.unwrap_or_else(|| panic!("{arguments:?}"));
        assert!(denial.contains("`plimsoll.dev/ignore: data-left-behind`"), "{denial}");
        let consent = json!({"plimsoll.dev/ignore": "data-left-behind"});
        let accepted = annotate(&store(arguments), &consent);
        assert!(send(&api, &accepted, Some(&annotate(&created, &consent))).denial.is_some(), "an old annotation");
        assert_eq!(send(&api, &accepted, Some(&created)).denial, None, "{arguments:?}");
        let undeclared = annotate(&store(arguments), &json!({"plimsoll.dev/purpose": null}));
        assert_eq!(send(&api, &undeclared, Some(&created)).denial, None, "{arguments:?}");
    }
    let evicting = store(&["--maxmemory", "400mb", "--maxmemory-policy", "allkeys-lru"]);
    let mended = admit(&api, &store(&["--maxmemory", "400mb"]), Some(&run(&api, evicting.clone())));
    assert_eq!(send(&api, &evicting, Some(&mended)).denial, None);
}

#[test]
fn config_map_that_empties_a_declared_store_needs_its_own_consent() {
    let api = start();
    let files = in_namespace(config_map("cart", "save \"\"\nappendonly yes\n"), "shop");
    api.put(&files);
    let set = statefulset("cart").args(&["/conf/redis.conf"]).limit("1Gi").claim("data", "/data", "8Gi");
    let set = set.volume("conf", "/conf", json!({"configMap": {"name": "cart"}})).build();
    admit(&api, &annotate(&set, &json!({"plimsoll.dev/purpose": "store"})), None);
    let edited = config_map("cart", "save \"\"\n");
    assert!(send(&api, &edited, Some(&files)).denial.unwrap().contains("this ConfigMap's own annotations"));
    let accepted = annotate(&edited, &json!({"plimsoll.dev/ignore": "data-left-behind"}));
    assert_eq!(send(&api, &accepted, Some(&files)).denial, None);
}

#[test]
fn lower_limit_of_a_declared_store_waits_for_a_measurement() {
    let api = start();
    let created = admit(&api, &store(&[]), None);
    let lower =
        edit(&store(&[]), &json!({"resources": {"limits": {"memory": "600Mi"}, "requests": {"memory": "600Mi"}}}));
    let denial = send(&api, &lower, Some(&created)).denial.unwrap();
    assert!(denial.contains("lowers its maxmemory to 280mb") && denial.contains("plimsoll adopt"), "{denial}");
    let measured = |mib: u64| {
        let peak = json!({"time": jiff::Timestamp::now(), "bytes": {"redis": mib << 20}});
        let measured = json!({"v": 1, "time": jiff::Timestamp::now(), "data": {}, "peak": peak});
        annotate(&created, &json!({"plimsoll.dev/measured": measured.to_string()}))
    };
    assert!(send(&api, &lower, Some(&measured(300))).denial.is_some());
    assert_eq!(send(&api, &lower, Some(&measured(100))).denial, None);
    let mut stuck = created.clone();
    stuck["status"]["readyReplicas"] = 0.into();
    assert_eq!(send(&api, &lower, Some(&stuck)).denial, None);
    assert_eq!(send(&api, &annotate(&lower, &json!({"plimsoll.dev/purpose": null})), Some(&created)).denial, None);
}

#[test]
fn running_server_gets_no_advice_from_its_request() {
    let api = start();
    let manifest = statefulset("cart").container("resources", json!({"requests": {"memory": "128Mi"}})).build();
    let stored = run(&api, manifest.clone());
    let adopted =
        annotate(&edit(&manifest, &json!({"image": "redis:7.4.12"})), &json!({"plimsoll.dev/purpose": "store"}));
    let warnings = send(&api, &adopted, Some(&stored)).warnings.join("\n");
    assert!(warnings.contains("memory-limit-missing") && !warnings.contains("128Mi"), "{warnings}");
}

#[test]
fn first_warning_names_what_keeps_the_server_from_starting() {
    let (api, manifest) = (start(), documents(&read_text("cannot-start")).remove(0));
    let ping = json!({"exec": {"command": ["sh", "-c", "redis-cli -a other ping | grep -q PONG"]}});
    for (change, rule) in [
        (json!({}), "file-missing"),
        (json!({"args": ["--logfile", "/var/log/redis/server.log"]}), "file-missing"),
        (json!({"args": null, "command": ["bash", "-c", "exec redis-server"]}), "file-missing"),
        (
            json!({"args": null, "livenessProbe": {"exec": {"command": ["bash", "-c", "redis-cli ping"]}}}),
            "file-missing",
        ),
        (json!({"args": null, "volumeMounts": [{"name": "data", "mountPath": "/data"}]}), "pod-cannot-start"),
        (json!({"args": ["--requirepass", "example"], "readinessProbe": ping}), "password-mismatch"),
    ] {
        let admitted = send(&api, &edit(&manifest, &change), None);
        assert_eq!(admitted.denial, None, "{change}");
        assert!(admitted.warnings[0].starts_with(&format!("Plimsoll: {rule}: pages: ")), "{:?}", admitted.warnings);
    }
}

#[test]
fn probe_of_valkey_takes_its_port_from_a_variable_since_9_2() {
    let (api, manifest) = (start(), documents(&read_text("client-port")).remove(0));
    let wrong_port = json!({"env": [{"name": "VALKEYCLI_PORT", "value": "7001"}]});
    for (change, is_refused) in [
        (json!({}), false),
        (json!({"image": "valkey/valkey:9"}), false),
        (json!({"image": "valkey/valkey:9.1.0"}), true),
        (wrong_port, true),
    ] {
        let denial = send(&api, &edit(&manifest, &change), None).denial;
        assert_eq!(denial.is_some_and(|denial| denial.contains("probe-cannot-pass")), is_refused, "{change}");
    }
}

#[test]
fn check_names_a_server_in_a_cron_job_and_a_line_break_that_cat_drops() {
    let answer = piped(&["check", "-"], read_text("cronjob"));
    assert!((answer.out + &answer.err).contains("runs a Redis server, but a CronJob is not judged"));
    let with_break = read_text("line-break");
    assert!(piped(&["check", "-"], with_break.clone()).out.contains("which only the server drops"));
    assert!(!piped(&["check", "-"], with_break.replace("only\\n", "only")).out.contains("password-mismatch"));
}

#[test]
fn loss_that_no_patch_can_prevent_is_the_first_warning() {
    let api = start();
    let script = in_namespace(config_map("cart", "exec redis-server --maxmemory 300mb\n"), "shop");
    api.put(&script);
    let set = statefulset("cart").limit("1Gi").command(&["sh", "/conf/redis.conf"]);
    admit(&api, &set.volume("conf", "/conf", json!({"configMap": {"name": "cart"}})).build(), None);
    let edited = send(&api, &config_map("cart", "exec redis-server\n"), Some(&script));
    assert!(edited.warnings[0].contains("has no place to add one"), "{:?}", edited.warnings);

    let own = statefulset("cart").limit("1Gi").args(&["--maxmemory", "300mb"]).build();
    let created = admit(&api, &own, None);
    let variable = json!({"name": "START", "valueFrom": {"secretKeyRef": {"name": "cart", "key": "start"}}});
    let start = json!({"args": null, "command": ["sh", "-c", "eval \"$START\""], "env": [variable]});
    let unread = send(&api, &edit(&own, &start), Some(&created));
    assert!(
        unread.warnings.iter().any(|warning| warning.contains("can no longer read the maxmemory")),
        "{:?}",
        unread.warnings
    );
}
