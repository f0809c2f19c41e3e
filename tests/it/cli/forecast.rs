//! What the webhook will do to running workloads: every format says the same, and advises only what works.

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};

use crate::support::command::{Answer, conforms, piped, plimsoll, root};
use crate::support::policy::{file_with_only, only, policy_file};
use crate::support::releases::documents;
use crate::support::statefulset::statefulset;

const MISSING: &str = "maxmemory-missing";
const REQUEST: &str = "memory-request-below-limit";
const FIXED: &str = "fixed at the next rollout";

/// Returns a stored StatefulSet without maxmemory that requests 256Mi of its 1Gi.
fn running(namespace: &str) -> Value {
    let mut set = statefulset("cart").namespace(namespace).request("256Mi").build();
    set["metadata"]["uid"] = json!(namespace);
    set
}

fn adopted(mut object: Value) -> Value {
    object["metadata"]["annotations"]["plimsoll.dev/adopt"] = json!("true");
    object
}

fn namespace(name: &str, labels: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}})
}

fn audit(objects: &Value, format: &str) -> Answer {
    let policy = file_with_only("baseline", &[MISSING, REQUEST]);
    piped(&["audit", "--from-dump", "-", "--policy", &policy, "-o", format], objects.to_string())
}

#[test]
fn rollout_fix_is_forecast_only_for_adopted_workloads_in_every_format() {
    let folder = tempfile::tempdir().unwrap();
    let saved = folder.path().join("saved.json");
    let mut without_uid = running("shop");
    without_uid["metadata"].as_object_mut().unwrap().remove("uid");
    for (object, is_fixed) in [(running("shop"), false), (without_uid, false), (adopted(running("shop")), true)] {
        let objects = json!([object]);
        assert_eq!(audit(&objects, "text").out.contains("patched by maxmemory-missing"), is_fixed);
        fs::write(&saved, audit(&objects, "json").out).unwrap();
        for format in ["html", "markdown", "sarif", "junit", "csv", "github", "gitlab"] {
            for out in [audit(&objects, format).out, plimsoll(&["report", saved.to_str().unwrap(), "-o", format]).out] {
                assert_eq!(out.contains(FIXED), is_fixed, "{format}: {out}");
                assert_eq!(out.contains("plimsoll.dev/adopt=true"), !is_fixed, "{format}: {out}");
            }
        }
    }
}

#[test]
fn request_fix_exceeding_the_quota_is_unsafe_and_names_the_quota() {
    for (hard, fits) in [("4Gi", true), ("512Mi", false)] {
        let bound = json!({"requests.memory": hard});
        let quota = json!({
            "apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "team", "namespace": "shop"},
            "spec": {"hard": bound}, "status": {"hard": bound, "used": {"requests.memory": "256Mi"}},
        });
        let manifest = statefulset("cart").namespace("shop").request("256Mi").build();
        let checked = piped(&["check", "-", "-o", "json"], json!([manifest, quota]).to_string());
        for report in [audit(&json!([adopted(running("shop")), quota]), "json").json(), checked.json()] {
            let fix = &report["findings"].as_array().unwrap().iter().find(|one| one["rule"] == REQUEST).unwrap()["fix"];
            assert_eq!(fix["applicability"], if fits { "safe" } else { "unsafe" }, "{fix}");
            assert_eq!(fix["description"].as_str().unwrap().contains("ResourceQuota team allows"), !fits, "{fix}");
        }
    }
}

#[test]
fn request_lowered_for_a_quota_is_forecast_as_a_patch() {
    const LOWERED: &str = "its memory request goes back to yours";
    let stored = fs::read_to_string(root().join("tests/fixtures/stored/shop.yaml")).unwrap();
    for (quota, is_lowered) in [("4Gi", false), ("1Gi", true)] {
        let audit = |format| piped(&["audit", "--from-dump", "-", "-o", format], stored.replace("4Gi", quota));
        let report = audit("json").json();
        conforms(&report, "check.schema.json");
        let cart = report["rollouts"].as_array().unwrap().iter().find(|one| one["workload"]["name"] == "cart").unwrap();
        assert_eq!(cart["outcome"], if is_lowered { "patched" } else { "unchanged" });
        assert_eq!(report["loweredRequests"][0] == cart["workload"], is_lowered);
        assert_eq!(report["namespaces"][0]["added_bytes"].as_i64().unwrap() < 0, is_lowered);
        let saved = tempfile::NamedTempFile::new().unwrap();
        fs::write(&saved, report.to_string()).unwrap();
        let saved_page = plimsoll(&["report", saved.path().to_str().unwrap(), "-o", "html"]);
        for answer in [audit("text"), audit("html"), saved_page] {
            assert_eq!(answer.out.contains(LOWERED), is_lowered, "{}", answer.out);
        }
    }
}

#[test]
fn html_for_manifests_forecasts_fixes_on_create_and_added_memory() {
    let set = |namespace| statefulset("cart").namespace(namespace).request("256Mi").replicas(3).build();
    let check = |format| piped(&["check", "-", "-o", format], json!([set("shop"), set("kube-system")]).to_string());
    let report = check("json").json();
    conforms(&report, "check.schema.json");
    let added = json!({"namespace": "shop", "added_bytes": 2304_u64 << 20, "for_each_node_bytes": 0, "quotas": []});
    assert_eq!(report["namespaces"], json!([added]));
    let page = check("html").out;
    assert!(page.contains("<strong>2.3 GiB</strong> more memory is requested"), "{page}");
    assert!(page.contains("<strong>2 findings</strong>: fixed when the workload is created"), "{page}");
    assert!(!page.contains(FIXED));
}

#[test]
fn check_and_policy_impact_agree_on_added_memory() {
    let mut unlimited = statefulset("unlimited").namespace("shop").args(&["--maxmemory", "900mb"]).build();
    unlimited["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({"requests": {"memory": "512Mi"}});
    let mut objects = vec![unlimited];
    for mut object in stored_fixtures() {
        object["metadata"].as_object_mut().unwrap().remove("uid");
        objects.push(object);
    }
    // Adopted, a workload gets at its rollout what it gets at its creation. A bare Pod is counted as it is created.
    let objects = json!(objects.into_iter().map(adopted).collect::<Vec<_>>()).to_string();
    let policy = file_with_only("baseline", &[REQUEST, "memory-request-missing", "memory-limit-missing"]);
    let added = |arguments: &[&str]| -> Vec<Value> {
        let report = piped(arguments, objects.clone()).json();
        let namespaces = report["namespaces"].as_array().unwrap().iter().filter(|one| one["added_bytes"] != 0);
        namespaces.map(|one| json!([one["namespace"], one["added_bytes"]])).collect()
    };
    let mut checked = added(&["check", "-", "--policy", &policy, "-o", "json"]);
    // Only a new workload is given a limit, 1200Mi here, and its request follows.
    assert_eq!(checked.pop(), Some(json!(["shop", 688 << 20])));
    assert!(checked.len() > 5);
    assert_eq!(checked, added(&["policy", "impact", &policy, "--old", "none", "-o", "json", "-"]));
}

/// Returns the namespaces whose next rollout is patched.
fn patched_namespaces(report: &Value) -> Vec<&str> {
    let patched = report["rollouts"].as_array().unwrap().iter().filter(|rollout| rollout["outcome"] == "patched");
    patched.map(|rollout| rollout["workload"]["namespace"].as_str().unwrap()).collect()
}

#[test]
fn nothing_is_patched_where_the_webhook_is_off() {
    let mut objects = ["shop", "paused", "kube-system", "plimsoll-system"].map(|name| adopted(running(name))).to_vec();
    objects.push(namespace("paused", &json!({"plimsoll.dev/mode": "off"})));
    let report = audit(&json!(objects), "json").json();
    conforms(&report, "check.schema.json");
    assert_eq!(patched_namespaces(&report), ["shop"]);
    assert_eq!(report["namespaces"].as_array().unwrap().len(), 1, "no memory is added elsewhere");
    assert_eq!(report["summary"]["bySeverity"]["high"], 8, "they are audited all the same");
    for finding in report["findings"].as_array().unwrap() {
        let is_reached = finding["workload"]["namespace"] == "shop" && finding["severity"] == "high";
        assert_eq!(finding["action"] != "audit", is_reached, "{finding}");
    }
    let text = audit(&json!(objects), "text").out;
    assert!(text.contains("namespace paused: nothing changes, as it is labelled plimsoll.dev/mode=off"), "{text}");
    assert_eq!(audit(&json!(objects), "html").out.matches(">webhook off<").count(), 3);
    let off = json!([running("paused"), objects[4]]);
    let text = audit(&off, "text").out;
    assert!(!text.contains("plimsoll.dev/adopt") && !text.contains("`plimsoll adopt`"), "{text}");
}

#[test]
fn forecast_follows_the_default_or_registered_namespace_selector() {
    let shipped = documents(&fs::read_to_string(root().join("deploy/manifests/webhooks.yaml")).unwrap()).remove(0);
    let mut narrowed = shipped.clone();
    for webhook in narrowed["webhooks"].as_array_mut().unwrap() {
        webhook["namespaceSelector"] = json!({"matchLabels": {"team": "jobs"}});
    }
    let mut objects = Vec::new();
    for name in ["shop", "jobs", "kube-system", "plimsoll-system"] {
        objects.push(adopted(running(name)));
        objects.push(namespace(name, &json!({"team": name, "kubernetes.io/metadata.name": name})));
    }
    for (registered, expected) in
        [(vec![], &["shop", "jobs"][..]), (vec![shipped], &["shop", "jobs"]), (vec![narrowed], &["jobs"])]
    {
        let report = audit(&json!([objects.clone(), registered].concat()), "json").json();
        assert_eq!(patched_namespaces(&report), expected);
    }
}

/// Returns the objects of all YAML files in some folders of fixtures, each file in its own namespace, as a cluster stores them.
fn stored_fixtures() -> Vec<Value> {
    let mut objects = Vec::new();
    for folder in ["releases", "operators", "harm"] {
        let files =
            fs::read_dir(root().join("tests/fixtures").join(folder)).unwrap().map(|entry| entry.unwrap().path());
        for file in files.filter(|file| file.extension().is_some_and(|extension| extension == "yaml")) {
            let namespace = format!("{folder}-{}", file.file_stem().unwrap().to_str().unwrap());
            for mut object in documents(&fs::read_to_string(&file).unwrap()) {
                if object["metadata"].is_object() && object["kind"] != "RedisPolicy" {
                    object["metadata"]["namespace"] = json!(namespace);
                    object["metadata"]["uid"] = json!("a");
                    objects.push(object);
                }
            }
        }
    }
    objects
}

#[test]
fn adopt_is_advised_exactly_where_it_gives_a_maxmemory() {
    let objects = stored_fixtures();
    let annotated: Vec<Value> = objects.iter().cloned().map(adopted).collect();
    let mut advised_in_all = 0;
    for (name, spec) in [("plain", ""), ("mode", "mode: warn"), ("delivery", "delivery: deny")] {
        for profile in ["baseline", "production"] {
            let policy =
                policy_file(&format!("adopt-{name}-{profile}"), &only(profile, &[MISSING, "too-few-sentinels"], spec));
            let audit = |objects: &[Value]| {
                piped(&["audit", "--from-dump", "-", "--policy", &policy, "-o", "json"], json!(objects).to_string())
                    .json()
            };
            let (before, after) = (audit(&objects), audit(&annotated));
            let advised = before["adoptable"].as_array().into_iter().flatten();
            let advised: BTreeSet<String> = advised.map(|one| one["workload"].to_string()).collect();
            let gained = &given_maxmemory(&after) - &given_maxmemory(&before);
            assert_eq!(advised, gained, "{name} {profile}");
            advised_in_all += advised.len();
        }
    }
    assert!(advised_in_all > 10);
}

fn given_maxmemory(report: &Value) -> BTreeSet<String> {
    let patched = report["rollouts"].as_array().unwrap().iter().filter(|rollout| rollout["outcome"] == "patched");
    let given = patched.filter(|rollout| rollout["patched"].as_array().unwrap().contains(&json!(MISSING)));
    given.map(|rollout| rollout["workload"].to_string()).collect()
}

#[test]
fn server_without_a_limit_is_advised_adopt_like_any_other() {
    let mut unlimited = running("shop");
    unlimited["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({});
    let text = audit(&json!([unlimited]), "text").out;
    assert!(text.contains("1 running workload gets no maxmemory, because its data may not fit"), "{text}");
    assert!(text.contains("plimsoll adopt sts/cart -n shop"), "{text}");
    let text = audit(&json!([running("shop"), running("web")]), "text").out;
    let advice = "2 running workloads get no maxmemory, because their data may not fit; `plimsoll adopt` measures it";
    assert!(text.contains(advice), "{text}");
}
