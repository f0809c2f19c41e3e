//! Where an SRE looks while nothing is denied or patched: docs/monitoring.md shows what a real API server and the webhook say.

use std::fs;

use serde_json::{Value, json};

use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::policy::{file_with_only, only, policy_file};
use crate::support::statefulset::{StatefulSet, statefulset};
use crate::support::webhook::{Serve, Webhook, root, with_controllers};

const RULE: &str = "memory-request-below-limit";

/// The blocks of a page in a language.
fn blocks(page: &str, language: &str) -> Vec<String> {
    let start = format!("```{language}\n");
    let parts = page.split(&start).skip(1);
    parts.map(|part| part.split("```").next().unwrap().to_owned()).collect()
}

/// Without what differs from one review to the next.
fn steady(mut line: Value) -> Value {
    line.as_object_mut().unwrap().remove("timestamp");
    for field in ["uid", "micros"] {
        assert!(line["fields"].as_object_mut().unwrap().remove(field).is_some(), "{line}");
    }
    line
}

#[test]
fn observe_mode_log_metrics_and_audit_log_match_the_docs() {
    let Some(cluster) = with_controllers("observe_mode_log_metrics_and_audit_log_match_the_docs") else { return };
    let policy = file_with_only("baseline", &[RULE]);
    let webhook = Webhook::start(cluster, "observing", Serve::policy(&policy).flags(&["--mode", "observe"]));
    let namespace = cluster.namespace("shop");
    webhook.label(&namespace);
    let set = |name: &str| statefulset(name).replicas(0).request("256Mi").build().to_string();
    wait_until("the API server to ask both hooks", PATIENCE, || {
        cluster.kubectl(&["create", "--dry-run=server", "-n", &namespace, "-f", "-"], &set("probe")).done();
        let asked = ["mutate", "validate"].map(|hook| webhook.reviews(&[&format!("hook=\"{hook}\"")]));
        if asked.iter().all(|asked| *asked > 0) { Ok(()) } else { Err(format!("{asked:?}")) }
    });
    assert!(!webhook.metrics().contains("plimsoll_findings_total{"), "dry runs are not counted");
    let before = webhook.reviews(&["hook=\"validate\"", "result=\"allowed\""]);
    let created = cluster.kubectl(&["create", "-n", &namespace, "-f", "-"], &set("cache"));
    assert!(created.ok && created.stderr.is_empty(), "nobody is warned: {}", created.stderr);

    let page = fs::read_to_string(root().join("docs/monitoring.md")).unwrap();
    let (text, json) = (blocks(&page, "text"), blocks(&page, "json"));
    let shown: Value = serde_json::from_str(&json[0]).unwrap();
    let lines = webhook.log();
    let told = lines.iter().find(|line| line["fields"]["name"] == "cache").expect("a line of the review");
    assert_eq!(steady(told.clone()), steady(shown));

    let metrics = webhook.metrics();
    let mut counts = text[0].lines();
    let (reviews, _) = counts.next_back().unwrap().rsplit_once(' ').unwrap();
    for count in counts {
        assert!(metrics.lines().any(|line| line == count), "{count}: {metrics}");
    }
    assert!(metrics.contains(&format!("{reviews} {}\n", before + 1)), "{reviews}: {metrics}");

    let shown: Value = serde_json::from_str(&json[1]).unwrap();
    let audit = wait_until("the audit event", PATIENCE, || {
        let log = fs::read_to_string(cluster.folder().join("audit.log")).map_err(|error| error.to_string())?;
        let mut events = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let of_create = |event: &Value| {
            event["objectRef"]["name"] == "cache"
                && event["objectRef"]["namespace"] == json!(namespace)
                && !event["requestURI"].as_str().unwrap_or_default().contains("dryRun")
        };
        events.find(of_create).ok_or_else(|| "none yet".to_owned())
    });
    let annotations = audit["annotations"].as_object().unwrap().iter();
    let ours: serde_json::Map<String, Value> = annotations
        .filter(|(key, _)| key.split('/').next().is_some_and(|prefix| prefix.ends_with("plimsoll.dev")))
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect();
    assert_eq!(Value::Object(ours), shown, "{audit}");
}

/// A set that `production` patches, one that it denies, and one without a finding.
fn sets() -> [StatefulSet; 3] {
    let sound = |name: &str| statefulset(name).request("1Gi").args(&["--maxmemory", "700mb"]);
    [
        statefulset("small").request("256Mi"),
        statefulset("large").request("1Gi").args(&["--maxmemory", "2gb"]),
        sound("sound"),
    ]
}

#[test]
fn preview_matches_enforce_and_counts_a_create_once() {
    let Some(cluster) = with_controllers("preview_matches_enforce_and_counts_a_create_once") else { return };
    let rules = [RULE, "maxmemory-missing", "maxmemory-above-ratio"];
    let enforcing = file_with_only("production", &rules);
    let warning = policy_file("production-warning", &only("production", &rules, "mode: warn"));
    let runs = [
        ("previewed-by-flag", enforcing.as_str(), "observe"),
        ("previewed-by-policy", warning.as_str(), "enforce"),
        ("not-previewed", enforcing.as_str(), "enforce"),
    ];
    for (name, policy, mode) in runs {
        let webhook = Webhook::start(cluster, name, Serve::policy(policy).mode(mode));
        let namespace = cluster.namespace(name);
        webhook.label(&namespace);
        wait_until("the API server to ask both hooks", PATIENCE, || {
            let probe = statefulset("probe").build().to_string();
            cluster.kubectl(&["create", "--dry-run=server", "-n", &namespace, "-f", "-"], &probe).done();
            let asked = ["mutate", "validate"].map(|hook| webhook.reviews(&[&format!("hook=\"{hook}\"")]));
            if asked.iter().all(|asked| *asked > 0) { Ok(()) } else { Err(format!("{asked:?}")) }
        });
        let created =
            sets().map(|set| cluster.kubectl(&["create", "-n", &namespace, "-f", "-"], &set.build().to_string()).ok);
        let pod = wait_until("the Pod", PATIENCE, || cluster.try_get("pod", &namespace, "small-0"));
        let request = &pod["spec"]["containers"][0]["resources"]["requests"]["memory"];
        let metrics = webhook.metrics();
        let mut previews: Vec<&str> =
            metrics.lines().filter_map(|line| line.strip_prefix("plimsoll_preview")).collect();
        previews.retain(|line| !line.ends_with(" 0"));
        previews.sort_unstable();
        if name == "not-previewed" {
            assert_eq!((created, request, previews), ([true, false, true], &json!("1Gi"), Vec::new()));
            continue;
        }
        assert_eq!((created, request), ([true; 3], &json!("256Mi")));
        let finding =
            |rule, action| format!(r#"_findings_total{{rule="{rule}",action="{action}",namespace="{name}"}} 1"#);
        let expected = [
            finding("maxmemory-above-ratio", "deny"),
            finding("maxmemory-missing", "mutate"),
            finding(RULE, "mutate"),
            r#"s_total{result="denied"} 1"#.to_owned(),
            r#"s_total{result="patched"} 1"#.to_owned(),
        ];
        assert_eq!(previews, expected, "{name}");
        let log = webhook.log();
        let logged: Vec<&Value> = log.iter().filter_map(|line| line["fields"].get("preview_result")).collect();
        assert_eq!(logged, [&json!("patched"), &json!("denied")]);
    }
}
