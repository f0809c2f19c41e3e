//! The lines that `fix --suggested --details` prints for a decision. `node::rehearsals` follows them on running servers.

use std::fs;

use serde_json::{Value, json};

use crate::support::command::{plimsoll, root};
use crate::support::repository::Repository;

const SETTINGS: &str = "profile = \"production\"\nthreshold = \"info\"\n";

const RESTRICTED: &str = r#"apiVersion: v1
kind: Namespace
metadata:
  name: web
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: cache, namespace: web}
spec:
  serviceName: cache
  selector: {matchLabels: {app: cache}}
  template:
    metadata: {labels: {app: cache}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 999, fsGroup: 999, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: redis
          image: redis:8.2.9
          args: [--appendonly, "yes", --maxmemory, 512mb, --maxmemory-policy, noeviction]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: "1", memory: 1Gi}, limits: {cpu: "1", memory: 1Gi}}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 5Gi}}}
"#;

/// Returns the lines below the headings, without the command that creates a Secret and the warning of a restart.
fn list_lines(repository: &Repository, rule: &str) -> Vec<String> {
    let printed = repository.plimsoll(&format!("fix . --suggested --details --rule {rule}")).out;
    let lines = printed.lines().filter_map(|line| line.strip_prefix("      "));
    lines
        .filter(|line| !line.starts_with("kubectl create secret") && !line.starts_with("First "))
        .map(str::to_owned)
        .collect()
}

#[test]
fn explain_shows_the_lines_that_fix_prints() {
    for rule in [
        "auth-missing",
        "exporter-missing",
        "network-policy-missing",
        "no-handover-on-stop",
        "readiness-ignores-sync",
        "sentinel-identity-lost",
    ] {
        let page = plimsoll(&["explain", rule]).out;
        let example = |title: &str| page.split_once(title).unwrap().1.split("```").nth(1).unwrap().to_owned();
        let fails = example("## Fails").replacen("yaml\n", "---\n", 1);
        // Only a first policy is printed.
        let fails = fails.split("---\napiVersion: networking").next().unwrap();
        let fixed = example("## Fixed");
        let lines = list_lines(&Repository::new(&[("plimsoll.toml", SETTINGS), ("redis.yaml", fails)]), rule);
        assert!(!lines.is_empty(), "{rule} prints no lines");
        for line in lines {
            // The page writes maps on one line.
            for part in line.trim().trim_start_matches("- ").split(": ") {
                let part = part.trim_matches(['"', '\'', '|', '-', ':']);
                assert!(fixed.contains(part), "the page of {rule} lacks `{part}`");
            }
        }
    }
}

#[test]
fn suggested_lines_warn_of_data_loss_on_restart_except_for_a_cache() {
    for (purpose, is_warned) in [("store", true), ("cache", false)] {
        let pod = format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: a, annotations: {{plimsoll.dev/purpose: {purpose}}}}}\n\
             spec: {{containers: [{{name: redis, image: 'redis:7.4'}}]}}"
        );
        let repository = Repository::new(&[("plimsoll.toml", SETTINGS), ("redis.yaml", &pod)]);
        for rule in ["auth-missing", "exporter-missing"] {
            let printed = repository.plimsoll(&format!("fix . --suggested --details --rule {rule}")).out;
            assert!(printed.contains("name: REDIS_PASSWORD"), "{printed}");
            assert_eq!(printed.contains("the restart loses them"), is_warned, "{printed}");
        }
    }
}

fn print_decision(files: &[(&str, &str)], rule: &str) -> String {
    let repository = Repository::new(&[&[("plimsoll.toml", SETTINGS)], files].concat());
    repository.plimsoll(&format!("fix . --suggested --details --rule {rule}")).out
}

#[test]
fn password_advice_for_sentinels_asks_for_a_planned_stop_and_prints_no_yaml() {
    for shape in ["lookup", "sentinel", "sidecars"] {
        let manifest = fs::read_to_string(root().join(format!("tests/node/rehearsals/{shape}.yaml"))).unwrap();
        let printed = print_decision(&[("redis.yaml", &manifest)], "auth-missing");
        let words = printed.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(
            words.contains("note that a password needs a planned stop") && words.contains("`auth-pass`"),
            "{printed}"
        );
        assert!(!words.contains("secretKeyRef") && !words.contains("kubectl create"), "{printed}");
    }
}

#[test]
fn sentinels_that_look_up_a_protected_master_without_auth_pass_are_reported() {
    let manifest = fs::read_to_string(root().join("tests/node/rehearsals/lookup.yaml")).unwrap();
    let lacking = manifest.replace("[/conf/redis.conf]", "[/conf/redis.conf, --requirepass, a, --masterauth, a]");
    let given = lacking.replace("echo \"port 5000\"", "printf 'port 5000\\nsentinel auth-pass main a\\n'");
    for (manifest, findings) in [(manifest, 0), (lacking, 1), (given, 0)] {
        let repository = Repository::new(&[("plimsoll.toml", SETTINGS), ("redis.yaml", &manifest)]);
        assert_eq!(repository.places(".", "replication-cannot-authenticate").len(), findings, "{manifest}");
    }
}

#[test]
fn suggested_exporter_has_resources_and_passes_restricted_pod_security() {
    let repository = Repository::new(&[("plimsoll.toml", SETTINGS), ("redis.yaml", RESTRICTED)]);
    let lines: Value = serde_saphyr::from_str(&list_lines(&repository, "exporter-missing").join("\n")).unwrap();
    let exporter = &lines["containers"][0];
    assert_eq!(exporter["resources"]["limits"], json!({"cpu": "100m", "memory": "64Mi"}));
    assert_eq!(exporter["resources"]["requests"], exporter["resources"]["limits"]);
    repository
        .write("redis.yaml", &RESTRICTED.replace("containers:\n", &format!("containers:\n        - {exporter}\n")));
    for rule in ["pod-cannot-start", "exporter-missing"] {
        assert_eq!(repository.places(".", rule), [""; 0]);
    }
}

/// The signs of groundhog2k's redis, whose Sentinels take their password from a second Secret.
const TWO_SECRETS: &str = r#"apiVersion: apps/v1
kind: StatefulSet
metadata: {name: store, labels: {helm.sh/chart: redis-2.4.4}}
spec:
  replicas: 3
  template:
    spec:
      initContainers:
        - name: redis-init
          image: redis:8.2.9
          command: [sh, -c, "cat /secret/* > /data/redis.conf; echo sentinel monitor main $HOSTNAME 6379 2 > /data/s.conf"]
          volumeMounts: [&data {name: data, mountPath: /data}, {name: secret, mountPath: /secret}, {name: data, mountPath: /scripts/init.sh}]
      containers:
        - {name: redis-server, image: "redis:8.2.9", args: [/data/redis.conf], volumeMounts: [*data]}
        - {name: redis-sentinel, image: "redis:8.2.9", command: [redis-sentinel, /data/s.conf], volumeMounts: [*data]}
      volumes: [{name: data, emptyDir: {}}, {name: secret, secret: {secretName: "{{ .Values.extraSecretRedisConfigs }}"}}]
"#;

#[test]
fn chart_advice_covers_a_missing_sentinel_secret_and_pre_stop_hook() {
    let settings = format!("{SETTINGS}[[chart]]\npath = \"chart\"\nvalues = [\"values.yaml\"]\n");
    let files = [
        ("plimsoll.toml", settings.as_str()),
        ("values.yaml", "extraSecretRedisConfigs: lines\n"),
        ("chart/Chart.yaml", "{apiVersion: v2, name: redis, version: 2.4.4}"),
        ("chart/templates/all.yaml", TWO_SECRETS),
    ];
    let Some(repository) = Repository::with_tools("rules::a_chart_whose_sentinels_lack_their_secret", &files) else {
        return;
    };
    let report = repository.check(". -o json").json();
    for (rule, severity, words) in [
        ("replication-cannot-authenticate", "medium", "see extraSecretSentinelConfigs"),
        ("no-handover-on-stop", "info", "chart redis has no value for it"),
    ] {
        let finding = report["findings"].as_array().unwrap().iter().find(|finding| finding["rule"] == rule).unwrap();
        assert_eq!(finding["severity"], severity, "{finding}");
        assert!(finding["fix"]["description"].as_str().unwrap().contains(words), "{finding}");
    }
}
